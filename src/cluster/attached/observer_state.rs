//! [`AttachedObserverState`]: what is known of an attached cluster, which data is requested next,
//! and the views that follow from it.
//!
//! Not here: the handle and its task (`handle`), and the requests (`poller`).

use super::change_log::ChangeLog;
use super::feed::PolledClusterEventEmitter;
use super::injected_faults::InjectedFaults;
use super::leader_logs::LoadLogChecks;
use super::node_command::NodeCommand;
use super::node_faults::NodeObservation;
use super::poller::{AttachedClusterPollScope, AwaitedPredicate, ClusterPoller};
use super::remote_state::{AttachedClusterGroup, MIN_ISR, PolledBroker};
use kafkarium_admin::permissions::RequiredAcl;
use kafkarium_base::config::{ClusterConfig, Timing};
use kafkarium_base::time::Instant;
use kafkarium_client::{ClientRequestError, ClientRequestErrorKind};
use kafkarium_command::ClusterPredicate;
use kafkarium_engine::controller::image::MetadataImage;
use kafkarium_faults::LinkFaultTable;
use kafkarium_net::address::format_host_port;
use kafkarium_net::wall_ms;
use kafkarium_observer::observation::file::ClusterStateRecording;
use kafkarium_observer::observation::recorder::ClusterStateRecorder;
use kafkarium_observer::observation::{HostEventDescription, ObservedClusterInfo, Observer};
use kafkarium_protocol::ids::{BrokerId, PartitionId};
use kafkarium_tasks::WorkloadTasks;
use kafkarium_view::{
    AttachedClusterDataKind, AttachedClusterStatus, BrokerState, ClusterReplacement, ClusterView,
    GroupDetail, GroupRow, GroupSort, GroupState, GroupSummaryOrder, HostCapabilities, Measured,
    PartitionName, ReplicaSyncStatus, ReplicaView, TimelineEventKind, TopicConfigRow,
    TopicConfigSourceView, TopicListView, TopicSort, ViewRequest,
};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// The view is old after this long without any response, in milliseconds.
pub(super) const STALE_MS: u64 = 8_000;
/// At most this many partitions are polled to count the records of the topics in view.
const COUNTED_PARTITIONS_MAX: usize = 1_000;
/// At most this many partitions are polled because a lesson has created them.
const LESSON_PARTITIONS_MAX: usize = 300;

/// Which data the poller has received so far, and other state that the observer does not hold.
#[derive(Default)]
pub(super) struct AttachedClusterPollStatus {
    /// The connection status that the console shows.
    pub(super) attached: AttachedClusterStatus,
    /// The right that would show a part that is missing.
    pub(super) missing_rights: BTreeMap<AttachedClusterDataKind, RequiredAcl>,
    /// When a broker last answered.
    pub(super) last_response_ms: Option<u64>,
    pub(super) settings: BTreeMap<String, Arc<[TopicConfigRow]>>,
    /// Groups whose members are known.
    pub(super) described_groups: BTreeSet<Arc<str>>,
    /// Those of them whose description is too old for the present.
    outdated_groups: BTreeSet<Arc<str>>,
    /// Groups whose committed offsets are known, or that have none.
    pub(super) groups_with_offsets: BTreeSet<Arc<str>>,
    /// Every coordinator has listed its groups since groups came into view.
    pub(super) knows_groups: bool,
    /// A broker has returned the list of topics.
    pub(super) knows_topics: bool,
    /// The cluster runs an incident for a class.
    pub(super) runs_incident: bool,
    /// Where clients reach each broker.
    pub(super) addresses: BTreeMap<BrokerId, String>,
    /// Every leader of a log in view has returned its log start offset.
    pub(super) knows_start_offsets: bool,
    /// The partitions whose offsets are requested.
    polled_partitions: Vec<PartitionId>,
    /// The partitions that have left the view, until their offsets have been returned again.
    outdated_partitions: BTreeSet<PartitionId>,
    /// The partitions in view whose leader has not returned a high watermark lately.
    outdated_high_watermarks: BTreeSet<PartitionId>,
    /// The replicas whose broker counts as running, but has not returned their log end lately.
    outdated_log_ends: BTreeSet<(PartitionId, BrokerId)>,
    /// Topics in view whose log sizes are not known.
    unsized_topics: BTreeSet<String>,
    /// The records of each topic in view whose offsets are all known.
    record_counts: BTreeMap<String, u64>,
    /// How many requests were sent.
    pub(super) request_count: u64,
    /// Every broker in the metadata has answered once, or counts as silent.
    pub(super) is_complete: bool,
    /// The metadata is that of the best source among the brokers that answer.
    pub(super) has_compared_brokers: bool,
    /// Every broker that answers has reported its disks, if it can, and the settings of topics were
    /// requested.
    pub(super) knows_disks: bool,
    /// The offsets of the partitions in the scope have been requested.
    pub(super) knows_offsets: bool,
    /// Since when a partition may be stalled. Its next high watermark decides that.
    pub(super) unconfirmed_stall_ms: Option<u64>,
    /// DescribeQuorum has a result, is denied, or keeps timing out.
    pub(super) knows_quorum: bool,
    /// No broker that answers reaches a controller, or none answers.
    pub(super) lacks_controller: bool,
    pub(super) has_responding_broker: bool,
    /// A login waits for its token.
    pub(super) awaits_token: bool,
    /// When a connection that is being set up has last received something.
    pub(super) connection_progress_ms: u64,
    /// Every address has failed: no broker answers there, or none accepts us.
    pub(super) is_unreachable: bool,
}

impl AttachedClusterPollStatus {
    /// Whether the cluster refuses this kind of data, or cannot return it.
    pub(super) fn is_missing(&self, kind: AttachedClusterDataKind) -> bool {
        self.attached.missing.iter().any(|missing| missing.kind == kind)
    }

    /// Notes whose offsets are no longer requested, and whose are current again. `polled` is
    /// sorted.
    fn note_polled_partitions(&mut self, polled: &[PartitionId], image: &MetadataImage) {
        let is_polled = |id: &PartitionId| polled.binary_search(id).is_ok();
        if self.polled_partitions != polled {
            let before = std::mem::replace(&mut self.polled_partitions, polled.to_vec());
            self.outdated_partitions.retain(|id| image.partition(*id).is_some());
            self.outdated_partitions.extend(before.into_iter().filter(|id| !is_polled(id)));
        }

        if !self.attached.is_loading && !self.outdated_partitions.is_empty() {
            for id in polled {
                self.outdated_partitions.remove(id);
            }
        }
    }
}

/// The observer, its recorded past, and which data is wanted next.
pub(super) struct AttachedObserverState {
    servers: String,
    pub(super) observer: Observer,
    recorder: ClusterStateRecorder,
    pub(super) feed: PolledClusterEventEmitter,
    pub(super) coverage: AttachedClusterPollStatus,
    pub(super) scope: AttachedClusterPollScope,
    pub(super) faults: InjectedFaults,
    pub(super) change_log: ChangeLog,
    load_checks: LoadLogChecks,
    /// The groups in view are those with the greatest lag.
    sorts_by_lag: bool,
    /// The rates of whole topics are in view.
    shows_topic_rates: bool,
    /// Everything is counted, in view or not: another program may ask.
    pub(super) polls_everything: bool,
    /// All groups are requested until then: the user may delete what they use.
    pub(super) all_groups_until_ms: u64,
    /// Everything in view has to be requested at once.
    pub(super) needs_refresh: bool,
    /// Predicates that callers wait for: their data is requested, in view or not.
    predicates: Vec<AwaitedPredicate>,
    last_predicate_id: u64,
}

pub(super) fn build_observer_config(name: &str, bootstrap_servers: String) -> ObservedClusterInfo {
    let capabilities = HostCapabilities {
        pause: true,
        recall: true,
        refresh: true,
        sql: true,
        ..HostCapabilities::default()
    };
    ObservedClusterInfo {
        name: name.to_owned(),
        bootstrap_servers,
        can: capabilities,
        quit_loses: None,
        // The settings that a broker returns replace these.
        cluster: ClusterConfig::for_timing(Timing::Kafka, "", 1),
        brokers: Vec::new(),
    }
}

impl AttachedObserverState {
    /// The state before the first response from the cluster at `servers`.
    pub(super) fn new(
        name: &str,
        servers: String,
        attached: AttachedClusterStatus,
    ) -> AttachedObserverState {
        AttachedObserverState {
            observer: Observer::for_attached(build_observer_config(name, servers.clone())),
            servers,
            recorder: ClusterStateRecorder::default(),
            feed: PolledClusterEventEmitter::default(),
            coverage: AttachedClusterPollStatus {
                attached,
                ..AttachedClusterPollStatus::default()
            },
            scope: AttachedClusterPollScope::default(),
            faults: InjectedFaults::default(),
            change_log: ChangeLog::default(),
            load_checks: LoadLogChecks::default(),
            sorts_by_lag: false,
            shows_topic_rates: false,
            polls_everything: false,
            all_groups_until_ms: 0,
            needs_refresh: false,
            predicates: Vec::new(),
            last_predicate_id: 0,
        }
    }

    /// Begins again for a cluster that has replaced the observed one. What callers have requested
    /// stays, and so does the list of what this run has left in the old cluster.
    pub(super) fn forget_cluster(&mut self, name: &str, replacement: ClusterReplacement) {
        let before = &self.coverage.attached;
        let status = AttachedClusterStatus {
            is_locked: before.is_locked,
            is_insecure: before.is_insecure,
            needs_config: before.needs_config,
            replacement: Some(replacement),
            ..AttachedClusterStatus::default()
        };
        let new = AttachedObserverState::new(name, self.servers.clone(), status);
        let old = std::mem::replace(self, new);

        self.observer.continue_after(&old.observer);
        self.scope.is_continuous = old.scope.is_continuous;
        self.polls_everything = old.polls_everything;
        self.predicates = old.predicates;
        self.last_predicate_id = old.last_predicate_id;

        self.change_log = old.change_log;
        self.change_log.own_groups.clear();
        self.faults.running = old.faults.running;
        self.faults.restart = old.faults.restart;
    }

    /// Applies new responses, and the results of our own loads.
    pub(super) fn update(
        &mut self,
        poller: &mut ClusterPoller,
        workload: &WorkloadTasks,
        now_ms: u64,
    ) {
        poller.remote.set_generations(&workload.group_generations());
        if self.faults.node_command.is_some() {
            self.refresh_faults(now_ms);
        }
        self.feed.report_changes(poller, &mut self.observer, now_ms, wall_ms());

        while let Some(text) = workload.take_reassignment_notice() {
            self.observer.record_host_event(HostEventDescription {
                kind: TimelineEventKind::ConfigChanged,
                text,
                broker: None,
                cause: None,
                is_ongoing: false,
            });
        }

        self.observer.set_own_clients(workload.own_clients());
        self.observer.set_load_accounts(workload.with_ledger(|ledger| ledger.load_accounts()));
        self.observer.sample_charts();
        let deleted = self.observer.take_deleted_topics();
        if deleted.is_empty() {
            let awaits_log_end = workload.with_ledger(|ledger| {
                self.load_checks.check(ledger, &poller.remote, &self.observer, now_ms)
            });
            self.observer.set_awaits_log_end(awaits_log_end);

            let mut compacted = BTreeMap::new();
            self.observer.set_ledger_report(workload.ledger_report(|partition, _| {
                let is_compacted =
                    |topic: &String| poller.remote.topic_config(topic).cleanup_compact;
                *compacted.entry(partition.topic.clone()).or_insert_with_key(is_compacted)
            }));
        }
        for topic in &deleted {
            workload.on_topic_deleted(topic);
        }

        self.change_log.learn_topic_ids(self.observer.metadata_image());
        self.recorder.record_if_due(&self.observer);
        self.update_coverage(poller, now_ms);
    }

    /// Updates the faults of nodes from what the cluster shows, and passes all active faults to the
    /// observer.
    pub(super) fn refresh_faults(&mut self, now_ms: u64) {
        let now = Instant::from_millis(now_ms);
        let awaits_quorum = self.awaits_quorum();
        let faults = &mut self.faults;

        faults.nodes.update(now_ms, |node| {
            let is_responsive = self.feed.state_of(node).is_some_and(BrokerState::is_responsive);
            let has_returned = self.feed.has_returned(node);
            (!faults.running.contains_key(&node)).then_some(NodeObservation {
                is_responsive,
                has_returned,
                awaits_quorum,
            })
        });

        faults
            .active
            .set_observed(faults.nodes.down().map(|(_, fault)| fault.clone()).collect(), now);
        self.observer.set_faults(faults.active.list(&LinkFaultTable::default(), now));
        self.observer.set_machine_notice(faults.slow_command_notice(now_ms));
        self.feed.known_states = faults.known_states(now_ms);
    }

    pub(super) fn is_responsive(&self, node: BrokerId) -> bool {
        self.feed.state_of(node).is_some_and(BrokerState::is_responsive)
    }

    /// Whether nodes that the node command has taken down may be why there is no controller.
    /// Without one no broker starts, and no dedicated controller is reported.
    pub(super) fn awaits_quorum(&self) -> bool {
        self.coverage.lacks_controller && self.faults.nodes.down().next().is_some()
    }

    /// Notes which data the poller has received, and which brokers do not answer.
    pub(super) fn update_coverage(&mut self, poller: &ClusterPoller, now_ms: u64) {
        let scope = self.compute_poll_scope(now_ms);
        self.coverage.attached.is_loading = !poller.has_polled_scope(&scope);

        self.update_connection_status(poller, now_ms);
        self.update_cluster_coverage(poller);
        self.update_log_coverage(poller, &scope, now_ms);
        self.update_group_coverage(poller, now_ms);
    }

    /// Notes when a broker has last answered, and if that is long ago, why none does.
    fn update_connection_status(&mut self, poller: &ClusterPoller, now_ms: u64) {
        let remote = &poller.remote;
        let coverage = &mut self.coverage;

        // The view stays old until a broker that answers again has also returned the metadata.
        let responses = poller
            .responding
            .iter()
            .filter(|(id, _)| !remote.returning_brokers.contains(id))
            .map(|(_, at_ms)| *at_ms);
        coverage.last_response_ms =
            responses.chain(remote.metadata_ms).chain(coverage.last_response_ms).max();
        coverage.request_count = poller.request_count;
        coverage.is_unreachable = coverage.last_response_ms.is_none() && poller.is_unreachable();
        coverage.attached.silent_from_start =
            self.feed.unresponsive_from_start.iter().copied().collect();

        let is_silent = poller.has_lost_contact()
            || coverage
                .last_response_ms
                .is_none_or(|last_response_ms| last_response_ms + STALE_MS < now_ms);
        let errors =
            if is_silent { unresponsive_brokers(poller, &self.servers) } else { Vec::new() };
        coverage.attached.is_login_refused =
            errors.iter().any(|(_, error)| error.kind == ClientRequestErrorKind::Authentication);
        if !is_silent || !errors.is_empty() || remote.returning_brokers.is_empty() {
            coverage.attached.connection_errors =
                errors.into_iter().map(|(address, error)| (address, error.message)).collect();
        }
    }

    /// Notes what is known of the brokers, the controller and the settings, and what is refused.
    fn update_cluster_coverage(&mut self, poller: &ClusterPoller) {
        let remote = &poller.remote;
        let coverage = &mut self.coverage;

        coverage.attached.missing = poller.missing_data();
        coverage.attached.has_no_quorum = remote.is_zookeeper;
        coverage.missing_rights.clone_from(&remote.missing_rights);

        let is_known =
            |id: &_| poller.responding.contains_key(id) || poller.unresponsive.contains_key(id);
        let is_unavailable = |kind| remote.unavailable.contains_key(&kind);
        coverage.knows_quorum = remote.quorum.is_some()
            || remote.lacks_controller()
            || is_unavailable(AttachedClusterDataKind::Quorum);
        coverage.has_compared_brokers = poller.has_compared_brokers();

        // Only a controller lists reassignments.
        let has_list =
            remote.reassignment_count.is_some() && remote.first_reassignment_check_ms().is_none();
        let knows_reassignments = has_list
            || remote.lacks_controller()
            || is_unavailable(AttachedClusterDataKind::Reassignments);
        coverage.is_complete = remote.metadata_ms.is_some()
            && remote.nodes.keys().all(is_known)
            && coverage.knows_quorum
            && coverage.has_compared_brokers
            && knows_reassignments;

        coverage.has_responding_broker = !poller.responding.is_empty();
        coverage.lacks_controller = remote.lacks_controller() || !coverage.has_responding_broker;
        coverage.attached.is_controller_silent = remote.lacks_controller();
        coverage.knows_disks |= coverage.is_complete && poller.has_polled_disks_and_settings();
        coverage.settings.clone_from(&remote.settings);
        coverage.knows_topics = remote.metadata_ms.is_some();
        coverage.runs_incident = remote.runs_incident;

        if self.polls_everything {
            let address = |(id, node): (&BrokerId, &PolledBroker)| {
                (*id, format_host_port(&node.host, node.port))
            };
            coverage.addresses = remote.nodes.iter().map(address).collect();
            coverage.knows_start_offsets = remote.knows_start_offsets();
        }
    }

    /// Notes which offsets and sizes of logs are unknown or old, and counts the records of the
    /// topics in view.
    fn update_log_coverage(
        &mut self,
        poller: &ClusterPoller,
        scope: &AttachedClusterPollScope,
        now_ms: u64,
    ) {
        let remote = &poller.remote;
        let coverage = &mut self.coverage;

        coverage.note_polled_partitions(&scope.partitions, &remote.image);
        coverage.knows_offsets = poller.scope == *scope && poller.has_polled_offsets();
        coverage.unconfirmed_stall_ms = remote.oldest_unconfirmed_stall_ms();

        let in_view = self.observer.partitions_to_poll().into_iter();
        coverage.outdated_high_watermarks =
            in_view.filter(|id| poller.is_high_watermark_outdated(*id, now_ms)).collect();

        let unpolled_leaders = coverage
            .outdated_high_watermarks
            .iter()
            .filter_map(|id| Some((*id, remote.leader_without_log_end(*id)?)));
        let outdated = remote.outdated_log_ends.iter().copied().chain(unpolled_leaders);
        coverage.outdated_log_ends =
            outdated.filter(|(_, broker)| poller.responding.contains_key(broker)).collect();

        let is_current = |id: PartitionId| {
            let is_polled = scope.partitions.binary_search(&id).is_ok()
                && !coverage.outdated_partitions.contains(&id);
            is_polled && !poller.is_high_watermark_outdated(id, now_ms)
        };
        let record_count =
            |name: &String| Some((name.clone(), remote.count_records(name, is_current)?));
        coverage.record_counts = self.scope.topics.iter().filter_map(record_count).collect();

        let without_sizes = self.scope.topics.iter().filter(|name| !remote.knows_log_sizes(name));
        coverage.unsized_topics = without_sizes.cloned().collect();
    }

    /// Notes of which groups the members and the offsets are known, and which of those are old.
    fn update_group_coverage(&mut self, poller: &ClusterPoller, now_ms: u64) {
        let coverage = &mut self.coverage;
        let groups = || poller.remote.groups.values().flatten();
        coverage.knows_groups = poller.has_listed_all_groups();

        let described = groups().filter(|(_, group)| group.described_ms.is_some());
        coverage.described_groups = described.map(|(name, _)| Arc::clone(name)).collect();
        let outdated = groups()
            .filter(|(_, group)| group.described_ms.is_some_and(|at_ms| at_ms + STALE_MS < now_ms));
        coverage.outdated_groups = outdated.map(|(name, _)| Arc::clone(name)).collect();

        let awaits_offsets = |group: &AttachedClusterGroup| {
            group.offsets_ms.is_none() && poller.can_fetch_offsets(group.kind)
        };
        let measured = groups().filter(|(_, group)| !awaits_offsets(group));
        coverage.groups_with_offsets = measured.map(|(name, _)| Arc::clone(name)).collect();
        coverage.attached.unmeasured_groups =
            groups().filter(|(_, group)| awaits_offsets(group)).count();

        let lags = coverage.groups_with_offsets.iter().map(|name| self.observer.group_lag(name));
        coverage.attached.stale_groups =
            lags.filter(|lag| matches!(lag, Measured::Old { .. })).count();
    }

    /// Polls the data that decides a predicate from now on. Returns an id for `unwatch_predicate`.
    pub(super) fn watch_predicate(&mut self, predicate: ClusterPredicate) -> u64 {
        self.last_predicate_id += 1;
        self.predicates.push(AwaitedPredicate { id: self.last_predicate_id, predicate });
        // No response has arrived since.
        self.coverage.attached.is_loading = true;
        self.last_predicate_id
    }

    /// Stops polling for a predicate of `watch_predicate`.
    pub(super) fn unwatch_predicate(&mut self, id: u64) {
        self.predicates.retain(|watched| watched.id != id);
    }

    /// The data that is wanted now: what is in view, and what predicates, a restart or a lesson
    /// need.
    pub(super) fn compute_poll_scope(&mut self, now_ms: u64) -> AttachedClusterPollScope {
        if self.polls_everything {
            let partitions = self.observer.partition_ids();
            let groups = Some(self.observer.group_names(usize::MAX));
            return AttachedClusterPollScope {
                partitions,
                stable_ends: self.observer.partitions_with_risen_lag(groups.iter().flatten()),
                groups,
                quorum: true,
                predicates: self.predicates.clone(),
                ..self.scope.clone()
            };
        }

        if now_ms < self.all_groups_until_ms {
            self.scope.groups = Some(self.observer.group_names(usize::MAX));
            self.scope.transactions = true;
        }

        let mut partitions = self.observer.partitions_to_poll();
        partitions.extend(
            self.predicates
                .iter()
                .filter_map(|watched| self.observer.partition_id(watched.predicate.partition()?)),
        );
        partitions
            .extend(self.faults.restart.iter().flat_map(|restart| &restart.measured_partitions));
        // A lesson asks for the log ends of a broker that it has killed, also in a cluster that is
        // too large to poll as a whole.
        partitions.extend(
            self.change_log
                .created_partitions(self.observer.metadata_image())
                .take(LESSON_PARTITIONS_MAX),
        );
        partitions.extend(self.feed.unconfirmed_elections.partitions());
        partitions.extend(self.load_checks.partitions(now_ms));
        partitions.extend(self.partitions_of_topics_in_view());
        partitions.sort();
        partitions.dedup();

        let mut groups = self.scope.groups.clone();
        for group in self.predicates.iter().filter_map(|watched| watched.predicate.group()) {
            let groups = groups.get_or_insert_default();
            if !groups.iter().any(|known| **known == *group) {
                groups.push(group.into());
                groups.sort();
            }
        }

        // The order by lag also depends on the groups that are not in view.
        let offscreen =
            if self.sorts_by_lag { self.observer.group_names(usize::MAX) } else { Vec::new() };
        let offscreen_groups: Vec<Arc<str>> = offscreen
            .into_iter()
            .filter(|name| !groups.iter().flatten().any(|shown| shown == name))
            .collect();

        let ends = if offscreen_groups.is_empty() && !self.shows_topic_rates {
            self.observer.partitions_read_by(groups.as_deref().unwrap_or(&[]))
        } else {
            // The greatest lag and the rates of topics follow only from the ends of all logs.
            self.observer.partition_ids()
        };

        let polled_groups = groups.iter().flatten().chain(&offscreen_groups);
        AttachedClusterPollScope {
            partitions,
            ends,
            stable_ends: self.observer.partitions_with_risen_lag(polled_groups),
            groups,
            offscreen_groups,
            predicates: self.predicates.clone(),
            ..self.scope.clone()
        }
    }

    /// The partitions of as many topics in view as fit into [`COUNTED_PARTITIONS_MAX`], the
    /// selected one first.
    fn partitions_of_topics_in_view(&self) -> Vec<PartitionId> {
        let image = self.observer.metadata_image();
        let mut ids = Vec::new();
        for name in &self.scope.topics {
            let Some((id, topic)) = image.topic_ids.get(name).zip(image.topic_by_name(name)) else {
                continue;
            };
            if ids.len() + topic.partitions.len() <= COUNTED_PARTITIONS_MAX {
                ids.extend(topic.partitions.keys().map(|number| PartitionId::new(*id, *number)));
            }
        }
        ids
    }

    /// The recording up to now.
    pub(super) fn build_recording(&self) -> ClusterStateRecording {
        self.recorder.to_recording(&self.observer)
    }

    /// The view of the present, or of the requested moment of the recording, without the values
    /// that are unknown or old. What a view of the present shows is polled from now on.
    pub(super) fn build_view(&mut self, request: &ViewRequest, now_ms: u64) -> ClusterView {
        let past = request
            .at_ms
            .and_then(|at_ms| self.recorder.view_at(&mut self.observer, request, at_ms));
        let is_present = past.is_none();
        let mut view = past.unwrap_or_else(|| {
            let recorded = self.recorder.range_until_now();
            ClusterView { recorded, ..self.observer.view(request) }
        });

        if is_present {
            self.record_data_in_view(request, &view);
            self.mask_outdated_offsets(&mut view);
            for row in view.topics.iter_mut().flat_map(|topics| &mut topics.rows) {
                row.records = self.coverage.record_counts.get(&*row.name).copied();
            }
        }

        let summaries = view
            .group_summaries
            .iter_mut()
            .flat_map(|groups| &mut groups.rows)
            .map(|group| &mut group.row);
        self.mask_unknown_group_values(
            view.groups.iter_mut().flat_map(|groups| &mut groups.rows).chain(summaries),
            is_present,
        );
        if is_present
            && let Some(groups) = &mut view.groups
            && let Some(detail) = &mut groups.detail
        {
            self.mask_outdated_commits(detail);
        }

        if !can_poll_all_ends(&view) {
            for row in view.rows.rows.iter_mut().filter(|row| row.summary.is_some()) {
                row.records_per_s = None;
            }
        }
        if let Some(topics) = &mut view.topics {
            self.mask_unknown_topic_values(topics);
        }
        if let Some(detail) = &mut view.partition_detail {
            // If the cluster does not return `min.insync.replicas`, it counts as 0.
            let setting = self.topic_setting(&detail.name.topic, MIN_ISR);
            let min_isr = setting.and_then(|value| value.parse::<usize>().ok()).unwrap_or(0);
            let limit = detail.replicas.len().max(detail.min_isr as usize);
            detail.min_isr = u32::try_from(min_isr.min(limit)).unwrap_or(0);
        }

        let last_response_age_ms = self
            .coverage
            .last_response_ms
            .map(|last_response_ms| now_ms.saturating_sub(last_response_ms));
        view.host.can.faults = self.faults.node_command.is_some();
        view.host.attached = Some(AttachedClusterStatus {
            last_response_age_ms,
            cuts_links: self.faults.node_command.as_ref().is_some_and(NodeCommand::cuts_links),
            restart_progress: self
                .faults
                .restart
                .as_ref()
                .and_then(|restart| restart.progress.clone()),
            fault_prompt: self.faults.prompt().cloned(),
            ..self.coverage.attached.clone()
        });
        view
    }

    /// The value that the cluster has last returned for a setting of a topic.
    pub(super) fn topic_setting(&self, topic: &str, name: &str) -> Option<&str> {
        let settings = self.coverage.settings.get(topic)?;
        settings.iter().find(|setting| setting.name == name)?.value.as_deref()
    }

    /// The groups that a view shows; `None`: it has no part with groups. They are sorted by name,
    /// because a new order in the view is no reason to ask again.
    fn groups_in_view(&self, request: &ViewRequest, view: &ClusterView) -> Option<Vec<Arc<str>>> {
        if view.groups.is_none() && request.pipelines.is_none() && view.group_summaries.is_none() {
            return None;
        }

        let mut names = BTreeSet::new();
        if let Some(groups) = &view.groups {
            names.extend(groups.detail.iter().map(|detail| Arc::clone(&detail.name)));
            names.extend(groups.rows.iter().map(|row| Arc::clone(&row.name)));
        } else if request.pipelines.is_some() {
            names.extend(self.observer.group_names(usize::MAX));
        }
        if let Some(worst) = &view.group_summaries {
            names.extend(worst.rows.iter().map(|group| Arc::clone(&group.row.name)));
        }
        Some(names.into_iter().collect())
    }

    /// Remembers what is in view, so that it is requested.
    fn record_data_in_view(&mut self, request: &ViewRequest, view: &ClusterView) {
        let groups = self.groups_in_view(request, view);

        // An open transaction can be the cause of a lag, and is a finding of its own.
        let transactions = groups.is_some()
            || !view.health.lagging.is_empty()
            || !view.health.stuck.is_empty()
            || view.health.long_transaction.is_some();

        let sorts_topics_by_offsets = request.topics.as_ref().is_some_and(|request| {
            matches!(request.sort, TopicSort::Records | TopicSort::Lag | TopicSort::Rate)
        });
        self.shows_topic_rates = (request.group_summaries.is_some() || sorts_topics_by_offsets)
            && can_poll_all_ends(view);
        self.sorts_by_lag = self.shows_topic_rates
            || request.group_summary_order != GroupSummaryOrder::default()
            || request
                .groups
                .as_ref()
                .is_some_and(|request| matches!(request.sort, GroupSort::Lag | GroupSort::Members));

        let topics = view.topics.iter().flat_map(|topics| {
            let detail = topics.detail.iter().map(|detail| detail.row.name.to_string());
            detail.chain(topics.rows.iter().map(|row| row.name.to_string()))
        });
        let scope = AttachedClusterPollScope {
            partitions: Vec::new(),
            ends: Vec::new(),
            stable_ends: Vec::new(),
            offscreen_groups: Vec::new(),
            detail: request.partition_detail.as_ref().and_then(|request| {
                let named = kafkarium_command::PartitionArg {
                    topic: request.partition.topic.to_string(),
                    partition: request.partition.partition,
                };
                self.observer.partition_id(&named)
            }),
            transactions,
            groups,
            topics: topics.collect(),
            quorum: request.quorum,
            is_continuous: self.scope.is_continuous,
            predicates: Vec::new(),
        };

        // What is requested from now on is not answered yet.
        self.coverage.attached.is_loading |= self.scope != scope;
        self.scope = scope;
    }

    /// Removes the offsets that their broker no longer returns, and those of partitions that have
    /// come back into view: they are from the last time that those were shown.
    fn mask_outdated_offsets(&self, view: &mut ClusterView) {
        let image = self.observer.metadata_image();
        let coverage = &self.coverage;
        let id_of = |name: &PartitionName| {
            image.topic_ids.get(&*name.topic).map(|topic| PartitionId::new(*topic, name.partition))
        };
        let lacks_high_watermark = |id: PartitionId| {
            coverage.outdated_partitions.contains(&id)
                || coverage.outdated_high_watermarks.contains(&id)
        };
        // The last log end of a broker that starts is from before its outage.
        let is_starting = |broker| self.feed.state_of(broker) == Some(&BrokerState::Starting);
        let lacks_log_end = |id: PartitionId, broker: BrokerId| {
            view.health.is_only_silent(broker)
                || is_starting(broker)
                || coverage.outdated_partitions.contains(&id)
                || coverage.outdated_log_ends.contains(&(id, broker))
        };

        for row in &mut view.rows.rows {
            let Some(id) = id_of(&row.name) else { continue };
            if lacks_high_watermark(id) {
                row.high_watermark = None;
                row.records_per_s = None;
            }
            for replica in
                row.replicas.iter_mut().filter(|replica| lacks_log_end(id, replica.broker))
            {
                *replica = ReplicaView {
                    role: without_progress(replica.role),
                    log_end: None,
                    behind: 0,
                    // A replica that had caught up since would be in the ISR.
                    last_caught_up: if replica.in_isr { None } else { replica.last_caught_up },
                    to_truncate: 0,
                    ..*replica
                };
            }
        }

        let of_scene = view
            .scene
            .iter_mut()
            .flat_map(|scene| &mut scene.partitions)
            .map(|(partition, _)| partition);
        for detail in view.partition_detail.as_deref_mut().into_iter().chain(of_scene) {
            let Some(id) = id_of(&detail.name) else { continue };
            if lacks_high_watermark(id) {
                detail.high_watermark = None;
                detail.records_per_s = None;
            }
            for replica in
                detail.replicas.iter_mut().filter(|replica| lacks_log_end(id, replica.broker))
            {
                replica.role = without_progress(replica.role);
                replica.log_end = None;
                replica.behind = 0;
                replica.last_caught_up.take_if(|_| replica.in_isr);
                replica.diverges_at = None;
            }
        }
    }

    /// Removes the committed offsets of a group that has come back into view. Without a coordinator
    /// they stay, beside that mark.
    fn mask_outdated_commits(&self, detail: &mut GroupDetail) {
        if detail.state != GroupState::NoCoordinator
            && self.observer.has_stale_offsets(&detail.name)
        {
            for partition in &mut detail.partitions {
                partition.committed = None;
                partition.age_ms = Measured::Unknown;
            }
        }
    }

    /// Removes unknown values of groups, which would show as zeros.
    fn mask_unknown_group_values<'a>(
        &self,
        rows: impl Iterator<Item = &'a mut GroupRow>,
        is_present: bool,
    ) {
        let is_available = !self.coverage.is_missing(AttachedClusterDataKind::Groups)
            && !self.coverage.is_missing(AttachedClusterDataKind::Offsets);

        for row in rows {
            // No response is to be expected without a coordinator, or without the right to it.
            let has_coordinator = row.state != GroupState::NoCoordinator;
            let missing = if is_present && is_available && has_coordinator {
                Measured::Awaited
            } else {
                Measured::Unknown
            };

            if is_present {
                row.lag = match self.observer.group_lag(&row.name) {
                    old @ Measured::Old { .. } => old,
                    Measured::Awaited => missing,
                    _ if !self.coverage.groups_with_offsets.contains(&row.name) => missing,
                    lag => lag,
                };
            }

            let is_outdated =
                is_present && has_coordinator && self.coverage.outdated_groups.contains(&row.name);
            if is_outdated || !self.coverage.described_groups.contains(&row.name) {
                row.members = missing;
            }
        }
    }

    /// Removes unknown values of topics, and adds the settings that the cluster returns.
    fn mask_unknown_topic_values(&self, topics: &mut TopicListView) {
        let has_sizes = !self.coverage.is_missing(AttachedClusterDataKind::Sizes);
        let is_sized = |name: &str| has_sizes && !self.coverage.unsized_topics.contains(name);

        let details = topics.detail.iter_mut().map(|detail| &mut detail.row);
        for row in topics.rows.iter_mut().chain(details) {
            if !is_sized(&row.name) {
                row.bytes = None;
            }

            let settings = self.coverage.settings.get(&*row.name);
            row.has_settings = settings.is_some();
            let own = settings.into_iter().flat_map(|settings| settings.iter());
            let own = own.filter(|setting| setting.set_by == TopicConfigSourceView::Topic).count();
            row.changed = u32::try_from(own).unwrap_or(u32::MAX);
        }

        // A total would be too small without the size of one topic.
        if !has_sizes || topics.rows.iter().any(|row| row.bytes.is_none()) {
            topics.own.bytes = None;
            topics.internal.bytes = None;
        }

        if let Some(detail) = &mut topics.detail {
            detail.settings = match self.coverage.settings.get(&*detail.row.name) {
                Some(settings) => settings.to_vec(),
                None => Vec::new(),
            };
        }
    }
}

/// The status of a replica whose log end is too old to show that it fetches.
fn without_progress(status: ReplicaSyncStatus) -> ReplicaSyncStatus {
    if status == ReplicaSyncStatus::CatchingUp { ReplicaSyncStatus::OutOfSync } else { status }
}

/// Whether the ends of all logs can be requested every few seconds. In a larger cluster that would
/// delay the rows in view.
fn can_poll_all_ends(view: &ClusterView) -> bool {
    const PARTITIONS_MAX: u32 = 15_000;
    const BROKERS_MAX: usize = 20;
    view.totals.partitions <= PARTITIONS_MAX && view.brokers.len() <= BROKERS_MAX
}

/// The brokers that do not answer, and why.
fn unresponsive_brokers(
    poller: &ClusterPoller,
    servers: &str,
) -> Vec<(String, ClientRequestError)> {
    let of_broker = |(id, node): (&BrokerId, &PolledBroker)| {
        let silence = poller.unresponsive.get(id)?;
        Some((format_host_port(&node.host, node.port), silence.error.clone()))
    };
    let mut all: Vec<_> = poller.remote.nodes.iter().filter_map(of_broker).collect();

    if all.is_empty()
        && let Some(reason) = poller.login_error.as_ref().or(poller.bootstrap_error.as_ref())
    {
        all.push((servers.to_owned(), reason.clone()));
    }
    all
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::poller::BrokerPollFailure;
    use kafka_protocol::messages as m;
    use kafka_protocol::messages::metadata_response::MetadataResponseBroker;
    use kafka_protocol::protocol::StrBytes;

    #[test]
    fn the_ipv6_address_of_an_unresponsive_broker_has_brackets() {
        let broker = MetadataResponseBroker::default()
            .with_node_id(m::BrokerId(1))
            .with_host(StrBytes::from_static_str("::1"))
            .with_port(9092);
        let mut poller = ClusterPoller::new(20);
        poller.remote.learn_addresses(&m::MetadataResponse::default().with_brokers(vec![broker]));

        let error = ClientRequestError::connection_failed("connection refused");
        let failure = BrokerPollFailure {
            error,
            since_ms: 0,
            last_response_ms: None,
            refused_since_ms: None,
            has_disconnected: true,
            check: None,
        };
        poller.unresponsive.insert(BrokerId(1), failure);
        assert_eq!(unresponsive_brokers(&poller, "")[0].0, "[::1]:9092");
    }
}
