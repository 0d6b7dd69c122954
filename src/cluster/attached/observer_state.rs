//! [`AttachedObserverState`]: the observer of an attached cluster, and which data is requested next
//! for its views and conditions.
//!
//! Not here: the handle and its task (`handle`), the requests (`poller`), and which values are
//! unknown (`coverage`).

use super::change_log::ChangeLog;
use super::coverage::OldOffsetTracker;
use super::feed::PolledClusterEventEmitter;
use super::injected_faults::InjectedFaults;
use super::leader_logs::LoadLogChecks;
use super::node_command::NodeCommand;
use super::node_faults::NodeObservation;
use super::poller::{AttachedClusterPollScope, AwaitedPredicate, ClusterPoller};
use super::remote_state::PolledBroker;
use kafkarium_admin::permissions::RequiredAcl;
use kafkarium_base::config::{ClusterConfig, Timing};
use kafkarium_base::time::Instant;
use kafkarium_client::{ClientRequestError, ClientRequestErrorKind};
use kafkarium_command::ClusterPredicate;
use kafkarium_command::predicate::GroupMetric;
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
    GroupSort, GroupSummaryOrder, HostCapabilities, TimelineEventKind, TopicSort, ViewRequest,
};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// The view is old after this long without any response, in milliseconds.
pub(super) const STALE_MS: u64 = 8_000;
/// At most this many partitions are polled to count the records of the topics in view.
const COUNTED_PARTITIONS_MAX: usize = 1_000;
/// At most this many partitions are polled because a lesson has created them.
const LESSON_PARTITIONS_MAX: usize = 300;

/// The state of the connection, and the responses that commands wait for.
#[derive(Default)]
pub(super) struct AttachedClusterPollStatus {
    /// The connection status that the console shows.
    pub(super) attached: AttachedClusterStatus,
    /// The right that would show a part that is missing.
    pub(super) missing_rights: BTreeMap<AttachedClusterDataKind, RequiredAcl>,
    /// When a broker last answered.
    pub(super) last_response_ms: Option<u64>,
    /// Every coordinator has listed its groups since groups came into view.
    pub(super) knows_groups: bool,
    /// A broker has returned the list of topics.
    pub(super) knows_topics: bool,
    /// The cluster runs an incident for a class.
    pub(super) runs_incident: bool,
    /// Where clients reach each broker.
    pub(super) addresses: BTreeMap<BrokerId, String>,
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
}

/// The observer, its recorded past, and which data is wanted next.
pub(super) struct AttachedObserverState {
    servers: String,
    pub(super) observer: Observer,
    recorder: ClusterStateRecorder,
    pub(super) feed: PolledClusterEventEmitter,
    pub(super) poll_status: AttachedClusterPollStatus,
    pub(super) scope: AttachedClusterPollScope,
    pub(super) faults: InjectedFaults,
    pub(super) change_log: ChangeLog,
    load_checks: LoadLogChecks,
    old_offsets: OldOffsetTracker,
    /// The cluster is small enough to poll the end of every log.
    can_poll_all_ends: bool,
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
            poll_status: AttachedClusterPollStatus {
                attached,
                ..AttachedClusterPollStatus::default()
            },
            scope: AttachedClusterPollScope::default(),
            faults: InjectedFaults::default(),
            change_log: ChangeLog::default(),
            load_checks: LoadLogChecks::default(),
            old_offsets: OldOffsetTracker::default(),
            can_poll_all_ends: true,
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
        let before = &self.poll_status.attached;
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
        self.finish_update(poller, now_ms);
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
        self.poll_status.lacks_controller && self.faults.nodes.down().next().is_some()
    }

    /// Notes which requests are answered and which offsets are old, and then records the state.
    pub(super) fn finish_update(&mut self, poller: &ClusterPoller, now_ms: u64) {
        let scope = self.compute_poll_scope(now_ms);
        let has_responses = poller.has_polled_scope(&scope);
        self.poll_status.attached.is_loading = !has_responses;
        self.poll_status.knows_offsets = poller.scope == scope && poller.has_polled_offsets();
        self.update_connection_status(poller, now_ms);
        self.update_poll_status(poller);

        self.old_offsets.set_polled(&scope.partitions, has_responses, &poller.remote.image);
        let in_view = if self.polls_everything {
            self.observer.partitions_to_poll()
        } else {
            scope.partitions
        };
        self.observer.set_old_offsets(self.old_offsets.old_offsets(poller, &in_view, now_ms));
        self.can_poll_all_ends = poller.can_poll_all_ends();
        self.observer.set_lacks_topic_rates(!self.can_poll_all_ends);

        self.recorder.record_if_due(&self.observer);
    }

    /// Notes when a broker has last answered, and if that is long ago, why none does.
    fn update_connection_status(&mut self, poller: &ClusterPoller, now_ms: u64) {
        let remote = &poller.remote;
        let status = &mut self.poll_status;

        // The view stays old until a broker that answers again has also returned the metadata.
        let responses = poller
            .responding
            .iter()
            .filter(|(id, _)| !remote.returning_brokers.contains(id))
            .map(|(_, at_ms)| *at_ms);
        status.last_response_ms =
            responses.chain(remote.metadata_ms).chain(status.last_response_ms).max();
        status.request_count = poller.request_count;
        status.is_unreachable = status.last_response_ms.is_none() && poller.is_unreachable();
        status.attached.silent_from_start =
            self.feed.unresponsive_from_start.iter().copied().collect();

        let is_silent = poller.has_lost_contact()
            || status
                .last_response_ms
                .is_none_or(|last_response_ms| last_response_ms + STALE_MS < now_ms);
        let errors =
            if is_silent { unresponsive_brokers(poller, &self.servers) } else { Vec::new() };
        status.attached.is_login_refused =
            errors.iter().any(|(_, error)| error.kind == ClientRequestErrorKind::Authentication);
        if !is_silent || !errors.is_empty() || remote.returning_brokers.is_empty() {
            status.attached.connection_errors =
                errors.into_iter().map(|(address, error)| (address, error.message)).collect();
        }
    }

    /// Notes what is known of the brokers, the controller and the groups, and what is refused.
    fn update_poll_status(&mut self, poller: &ClusterPoller) {
        let remote = &poller.remote;
        let status = &mut self.poll_status;

        status.attached.missing = poller.missing_data();
        status.attached.has_no_quorum = remote.is_zookeeper;
        status.missing_rights.clone_from(&remote.missing_rights);

        let is_known =
            |id: &_| poller.responding.contains_key(id) || poller.unresponsive.contains_key(id);
        let is_unavailable = |kind| remote.unavailable.contains_key(&kind);
        status.knows_quorum = remote.quorum.is_some()
            || remote.lacks_controller()
            || is_unavailable(AttachedClusterDataKind::Quorum);
        status.has_compared_brokers = poller.has_compared_brokers();

        // Only a controller lists reassignments.
        let has_list =
            remote.reassignment_count.is_some() && remote.first_reassignment_check_ms().is_none();
        let knows_reassignments = has_list
            || remote.lacks_controller()
            || is_unavailable(AttachedClusterDataKind::Reassignments);
        status.is_complete = remote.metadata_ms.is_some()
            && remote.nodes.keys().all(is_known)
            && status.knows_quorum
            && status.has_compared_brokers
            && knows_reassignments;

        status.has_responding_broker = !poller.responding.is_empty();
        status.lacks_controller = remote.lacks_controller() || !status.has_responding_broker;
        status.attached.is_controller_silent = remote.lacks_controller();
        status.knows_disks |= status.is_complete && poller.has_polled_disks_and_settings();
        status.knows_groups = poller.has_listed_all_groups();
        status.unconfirmed_stall_ms = remote.oldest_unconfirmed_stall_ms();
        status.knows_topics = remote.metadata_ms.is_some();
        status.runs_incident = remote.runs_incident;

        if self.polls_everything {
            let address = |(id, node): (&BrokerId, &PolledBroker)| {
                (*id, format_host_port(&node.host, node.port))
            };
            status.addresses = remote.nodes.iter().map(address).collect();
        }
    }

    /// Polls the data that decides a predicate from now on. Returns an id for `unwatch_predicate`.
    pub(super) fn watch_predicate(&mut self, predicate: ClusterPredicate) -> u64 {
        self.last_predicate_id += 1;
        self.predicates.push(AwaitedPredicate { id: self.last_predicate_id, predicate });
        // No response has arrived since.
        self.poll_status.attached.is_loading = true;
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
        partitions.extend(self.observer.partitions_read_by(&self.groups_that_need_log_starts()));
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

    /// The groups of the awaited predicates that compare committed offsets with the starts of logs.
    fn groups_that_need_log_starts(&self) -> Vec<Arc<str>> {
        let groups = self.predicates.iter().filter_map(|watched| match &watched.predicate {
            ClusterPredicate::GroupMetric { metric: GroupMetric::Expired, group, .. } => {
                Some(Arc::from(group.as_str()))
            }
            _ => None,
        });
        groups.collect()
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

    /// The view of the present, or of the requested moment of the recording. What a view of the
    /// present shows is polled from now on.
    pub(super) fn build_view(&mut self, request: &ViewRequest, now_ms: u64) -> ClusterView {
        let past = request
            .at_ms
            .and_then(|at_ms| self.recorder.view_at(&mut self.observer, request, at_ms));
        let mut view = past.unwrap_or_else(|| {
            let recorded = self.recorder.range_until_now();
            let view = ClusterView { recorded, ..self.observer.view(request) };
            self.record_data_in_view(request, &view);
            view
        });

        // The observer knows what was missing at the time of the view.
        let AttachedClusterStatus { missing, unmeasured_groups, stale_groups, .. } =
            view.host.attached.take().unwrap_or_default();
        let last_response_age_ms = self
            .poll_status
            .last_response_ms
            .map(|last_response_ms| now_ms.saturating_sub(last_response_ms));
        view.host.can.faults = self.faults.node_command.is_some();
        view.host.attached = Some(AttachedClusterStatus {
            missing,
            unmeasured_groups,
            stale_groups,
            last_response_age_ms,
            cuts_links: self.faults.node_command.as_ref().is_some_and(NodeCommand::cuts_links),
            restart_progress: self
                .faults
                .restart
                .as_ref()
                .and_then(|restart| restart.progress.clone()),
            fault_prompt: self.faults.prompt().cloned(),
            ..self.poll_status.attached.clone()
        });
        view
    }

    /// The value that the cluster has last returned for a setting of a topic.
    pub(super) fn topic_setting(&self, topic: &str, name: &str) -> Option<&str> {
        let settings = self.observer.topic_settings(topic)?;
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
            && self.can_poll_all_ends;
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
        self.poll_status.attached.is_loading |= self.scope != scope;
        self.scope = scope;
    }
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
