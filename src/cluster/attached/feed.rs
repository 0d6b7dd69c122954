//! Feeds the observer of an attached cluster: responses become reports of its brokers, and the
//! differences between two responses become events.
//!
//! Invariants: an event is reported before the metadata that contains it, as brokers do, so both
//! count as one event. A cause was observed (a leader that did not answer before it was replaced),
//! never guessed.
//!
//! Not here: the resulting view (`observation`).

use super::coverage;
use super::leader_logs::{UnconfirmedElection, UnconfirmedElections};
use super::poller::{ClusterPoller, FailureCheck, INITIAL_POLL_BROKERS_MAX};
use super::remote_state::{BROKER_EPOCH, PolledClusterState};
use crate::remote_state::{ABSENT_MS, PolledQuorum};
use kafkarium_base::time::Instant;
use kafkarium_engine::controller::image::MetadataImage;
use kafkarium_engine::controller::record::PartitionState;
use kafkarium_engine::group::classic::RebalanceStart;
use kafkarium_engine::io_metrics::BrokerIoMetrics;
use kafkarium_engine::observe::{
    BrokerEvent, BrokerSnapshot, CausalEventId, EventKind, FencingReason, GroupCoordinatorEvent,
    PartitionElectionReason, QuorumRole, ReplicaLogOutline, ReplicaStateReport,
};
use kafkarium_net::address::format_host_port;
use kafkarium_observer::observation::{
    BrokerContact, ClusterTime, HostEventDescription, Observer, PolledBrokerStatus,
};
use kafkarium_protocol::ids::{BrokerId, PartitionId};
use kafkarium_view::{
    AttachedClusterDataKind, BrokerState, TimelineEventKind as TimelineKind, ViewTimeMode,
};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// A client that was given no port.
const NO_PORT: u16 = 0;
/// A new leader proves for this long that there is a controller, also if DescribeQuorum fails, in
/// milliseconds.
const ELECTION_EVIDENCE_MS: u64 = 5_000;
/// Two responses with metadata that are at most this far apart, in milliseconds, leave too little
/// time for a whole ISR to fail, an unclean election, and the return of a member to the ISR.
const CLOSE_RESPONSES_MS: u64 = 5_000;

/// Turns the poller's responses into snapshots and events for the observer, and remembers what it
/// has reported.
#[derive(Debug, Default)]
pub(super) struct PolledClusterEventEmitter {
    image: Arc<MetadataImage>,
    /// When the reported metadata was received.
    metadata_ms: Option<u64>,
    /// Up to when that metadata is known to be complete: a broker also answers while it is cut off
    /// from the controller.
    complete_until_ms: Option<u64>,
    /// The successor of the reported controller is elected after this time, in milliseconds.
    controller_confirmed_ms: Option<u64>,
    /// The reported state of each broker.
    states: BTreeMap<BrokerId, BrokerState>,
    /// When each broker that answers was reported as running.
    responsive_since_ms: BTreeMap<BrokerId, u64>,
    /// What the node command has done to nodes. It is their state while they do not answer.
    pub(super) known_states: BTreeMap<BrokerId, BrokerState>,
    /// The nodes that have answered again after an outage.
    returned: BTreeSet<BrokerId>,
    /// The events of brokers that fell silent.
    unresponsive_events: BTreeMap<BrokerId, CausalEventId>,
    /// Brokers that have been silent since the first response of the cluster.
    pub(super) unresponsive_from_start: BTreeSet<BrokerId>,
    controller: Option<(BrokerId, i32)>,
    /// When a partition was last seen to get a new leader.
    election_ms: Option<u64>,
    pub(super) unconfirmed_elections: UnconfirmedElections,
    /// The newest reported rebalance of each group, in milliseconds.
    rebalances: BTreeMap<Arc<str>, u64>,
}

/// Why a new leader was elected, derived from the previous state of the partition.
/// `is_recent`: that state is at most [`CLOSE_RESPONSES_MS`] old. `forbids_unclean`: the topic is
/// known to have `unclean.leader.election.enable=false`.
fn election_reason(
    before: &PartitionState,
    after: &PartitionState,
    is_recent: bool,
    forbids_unclean: bool,
    is_silent: impl Fn(BrokerId) -> bool,
) -> PartitionElectionReason {
    let Some(leader) = after.leader else { return PartitionElectionReason::NoneEligible };
    let had_live_leader = before.leader.is_some_and(|old| !is_silent(old) && old != leader);
    let is_old_leader_removed = before.leader.is_some_and(|old| !after.replicas.contains(&old));

    // An unclean election leaves its winner alone in the ISR. So if a follower has stayed in it,
    // the new leader has joined first, as when a broker returns just before the next one stops.
    let has_stayed =
        |broker: &BrokerId| Some(*broker) != before.leader && after.isr.contains(broker);
    let has_joined_isr = is_recent && before.leader.is_some() && before.isr.iter().any(has_stayed);

    // If the topic forbids unclean elections, only a user can request one, for a partition without
    // a leader. That takes two epochs, and the old leader has to be gone.
    let is_old_leader_in_isr = before.leader.is_some_and(|old| after.isr.contains(&old));
    let may_be_requested = before.leader.is_none()
        || (after.leader_epoch > before.leader_epoch + 1 && !is_old_leader_in_isr);

    if before.isr.contains(&leader) || has_joined_isr {
        if had_live_leader && after.preferred_leader() == Some(leader) {
            PartitionElectionReason::Preferred
        } else {
            PartitionElectionReason::InSync
        }
    } else if before.elr.contains(&leader) {
        PartitionElectionReason::EligibleLeaderReplica
    } else if before.leader.is_none() && before.isr.is_empty() {
        // It may have been the last replica in sync, and have come back since.
        PartitionElectionReason::LastKnownLeader
    } else if !before.replicas.contains(&leader) || is_old_leader_removed {
        // A new replica joins the ISR in the change that completes its move (KAFKA-19212).
        PartitionElectionReason::Reassignment
    } else if is_recent && forbids_unclean && !may_be_requested {
        // It has joined the ISR just before the old leader stopped, as in a rolling restart.
        PartitionElectionReason::InSync
    } else {
        PartitionElectionReason::Unclean
    }
}

/// The state of a dedicated controller by the description of the quorum; `None`: that omits it.
fn polled_controller_state(remote: &PolledClusterState, id: BrokerId) -> Option<BrokerState> {
    // Only the active controller reports the others.
    if remote.lacks_controller() || remote.is_quorum_outdated {
        return Some(BrokerState::Unknown);
    }

    let member = remote.quorum.as_ref()?.members.get(&id)?;
    if member.is_absent {
        Some(BrokerState::Silent { reason: "it fetches no metadata".to_owned() })
    } else {
        Some(BrokerState::Running)
    }
}

/// The state of a broker by the results of requests; `None`: they do not show it yet.
fn polled_broker_state(poller: &ClusterPoller, id: BrokerId) -> Option<BrokerState> {
    match poller.failure_check(id) {
        Some(FailureCheck::Starting { .. }) => return Some(BrokerState::Starting),
        Some(FailureCheck::AwaitsMetadata | FailureCheck::AwaitsProbe { .. }) => return None,
        None => {}
    }

    let remote = &poller.remote;
    if let Some(failure) = poller.unresponsive.get(&id) {
        let message = &failure.error.message;
        let reason = match remote.nodes.get(&id) {
            // The bootstrap address has answered, and this one never has.
            Some(node) if node.is_listed && failure.last_response_ms.is_none() => {
                let address = format_host_port(&node.host, node.port);
                format!("{message} at its advertised address {address}")
            }
            _ => message.clone(),
        };
        return Some(BrokerState::Silent { reason });
    }

    // The metadata from before its return may still name it as a leader.
    if remote.returning_brokers.contains(&id) {
        let has_restarted = poller.ended_brokers.contains(&id) && remote.is_listed(id);
        return has_restarted.then_some(BrokerState::Starting);
    }
    if poller.responding.contains_key(&id) {
        return Some(BrokerState::Running);
    }

    match remote.nodes.get(&id) {
        None if poller.is_locating_brokers() => None,
        None => Some(BrokerState::Silent { reason: BrokerState::NOT_LISTED.to_owned() }),
        // There are too many to ask at once, and the metadata omits the fenced ones.
        Some(node) if node.is_listed && remote.nodes.len() > INITIAL_POLL_BROKERS_MAX => {
            Some(BrokerState::Running)
        }
        Some(_) => None,
    }
}

impl PolledClusterEventEmitter {
    /// The reported state of a node.
    pub(super) fn state_of(&self, node: BrokerId) -> Option<&BrokerState> {
        self.states.get(&node)
    }

    /// Whether an outage of a node has ended since [`Self::forget_return`].
    pub(super) fn has_returned(&self, node: BrokerId) -> bool {
        self.returned.contains(&node)
    }

    pub(super) fn forget_return(&mut self, node: BrokerId) {
        self.returned.remove(&node);
    }

    /// Reports new responses to the observer.
    pub(super) fn report_changes(
        &mut self,
        poller: &mut ClusterPoller,
        observer: &mut Observer,
        now_ms: u64,
        wall_ms: i64,
    ) {
        let clock = ViewTimeMode::Live { speed_permille: 1_000 };
        observer.set_real_time(ClusterTime { at_ms: now_ms, wall_ms, clock });
        self.report_nodes(&poller.remote, observer);
        let reported_count = self.states.len();
        self.report_liveness(poller, observer);

        observer.set_unlimited_min_isr(poller.remote.has_unlimited_min_isr());
        coverage::report_responses(poller, observer, now_ms);
        let is_correction = std::mem::take(&mut poller.remote.is_metadata_corrected);
        let has_changed = self.report_metadata_if_new(poller, observer, now_ms, is_correction);
        self.report_controller_change(&poller.remote, observer, now_ms);
        for text in std::mem::take(&mut poller.remote.config_changes) {
            observer.record_host_event(HostEventDescription {
                kind: TimelineKind::ConfigChanged,
                text,
                broker: None,
                cause: None,
                is_ongoing: false,
            });
        }

        observer.refresh_detail_range();
        let mut updated = std::mem::take(&mut poller.remote.updated_brokers);
        if has_changed || self.states.len() > reported_count {
            // Includes brokers that were not asked yet: a broker without a snapshot counts as
            // starting.
            updated.extend(self.states.keys());
        }
        self.report_snapshots(poller, observer, &updated, now_ms);
        self.unconfirmed_elections.check(&poller.remote, observer, now_ms);
        observer.set_without_quotas(poller.remote.is_without_quotas);

        if self.is_controller_missing(poller, now_ms) {
            observer.on_controller_missing(self.controller.map(|(id, _)| id));
        }
        // What was reported above can show that the controller is missing, or is back.
        self.report_broker_statuses(poller, observer);

        for broker in updated {
            if let Some(disk) = poller.remote.disks.get(&broker) {
                observer.set_disk_usage(broker, *disk);
            }
            observer.set_failed_log_dirs(
                broker,
                poller.remote.failed_log_dirs.get(&broker).map_or(&[], Vec::as_slice),
            );
            observer.set_cordoned(broker, poller.remote.cordoned.contains(&broker));

            let claimed =
                poller.remote.stale_leaderships.get(&broker).into_iter().flat_map(BTreeMap::keys);
            observer.set_stale_leaderships(broker, claimed.copied().collect());
        }

        if has_changed {
            poller.remote.prune_stale_replicas();
            poller.poll_faster_temporarily(now_ms);
        }
    }

    fn is_controller_missing(&self, poller: &ClusterPoller, now_ms: u64) -> bool {
        let is_down = |id| {
            self.states
                .get(&id)
                .is_some_and(|state| state.is_dead() || *state == BrokerState::Suspended)
        };
        !poller.has_lost_contact()
            && poller.remote.has_lost_controller(now_ms, is_down)
            && self.election_ms.is_none_or(|at_ms| now_ms >= at_ms + ELECTION_EVIDENCE_MS)
    }

    /// Reports for each broker whether it answers, and what the metadata says of it.
    fn report_broker_statuses(&self, poller: &ClusterPoller, observer: &mut Observer) {
        let is_confirmed = poller.has_current_metadata() && !observer.is_controller_missing();
        let brokers = observer.nodes().filter(|(_, is_controller_only)| !is_controller_only);

        for (id, _) in Vec::from_iter(brokers) {
            let status = PolledBrokerStatus {
                contact: poller.contact_with(id),
                listing: poller.listing_of(id, is_confirmed),
            };
            // A broker that answers has its place in the quorum in its snapshot.
            let has_snapshots = self.states.get(&id).is_some_and(BrokerState::is_responsive);
            let quorum = if has_snapshots { None } else { poller.reported_quorum_status(id) };
            observer.set_polled_status(id, status, quorum);
        }
    }

    /// Reports the rebalances and the snapshots of those `updated` brokers that answer.
    fn report_snapshots(
        &mut self,
        poller: &ClusterPoller,
        observer: &mut Observer,
        updated: &BTreeSet<BrokerId>,
        now_ms: u64,
    ) {
        let remote = &poller.remote;
        let is_responding =
            |broker: &BrokerId| self.states.get(broker).is_some_and(BrokerState::is_responsive);
        let responding: Vec<BrokerId> = updated.iter().copied().filter(is_responding).collect();

        for broker in &responding {
            self.report_rebalances(remote, observer, *broker);
        }
        self.forget_deleted_groups(remote);

        // The offsets in a snapshot are as old as the responses that had them.
        let groups = responding.iter().filter_map(|broker| remote.groups.get(broker)).flatten();
        let offset_times =
            groups.filter_map(|(name, group)| Some((Arc::clone(name), group.offsets_ms?)));
        observer.set_offsets_reported_at(offset_times.collect());
        observer.set_ends_reported_at(remote.ends_polled_ms.clone());

        let mut snapshots = Vec::new();
        for &broker in &responding {
            let (replicas, known) = remote.replica_snapshots(broker);
            observer.set_known_log_values(broker, known);
            snapshots.push(self.build_broker_snapshot(remote, broker, replicas, now_ms));
        }
        if let Some(broker) = responding.first() {
            observer.set_offsets_period_ms(poller.offsets_period_ms(*broker, now_ms));
        }
        observer.apply_snapshots(&snapshots);
    }

    /// Reports brokers in the metadata or with replicas, and controllers that are not brokers.
    fn report_nodes(&mut self, remote: &PolledClusterState, observer: &mut Observer) {
        let known: BTreeSet<BrokerId> = observer.nodes().map(|(id, _)| id).collect();
        for (id, node) in &remote.nodes {
            if !known.contains(id) {
                observer.add_broker(*id, node.port);
            }
            observer.set_broker_port(*id, node.port);
        }

        // The quorum's response can come after the metadata.
        let voters: BTreeSet<BrokerId> =
            remote.quorum.iter().flat_map(PolledQuorum::voters).copied().collect();
        let has_former_voter = observer
            .nodes()
            .any(|(id, is_controller_only)| is_controller_only && !voters.contains(&id));
        if Arc::ptr_eq(&remote.image, &self.image) && voters.is_subset(&known) && !has_former_voter
        {
            return;
        }

        let hosts: BTreeSet<BrokerId> = remote
            .image
            .partitions()
            .flat_map(|(_, _, state)| state.replicas.iter().copied())
            .collect();
        for id in hosts.iter().filter(|id| !known.contains(id) && !remote.nodes.contains_key(id)) {
            observer.add_broker(*id, NO_PORT);
        }
        for id in &voters {
            if !known.contains(id) && !remote.nodes.contains_key(id) && !hosts.contains(id) {
                observer.add_controller_only_node(*id, None);
            }
        }

        // A node that the node command has taken down stays, so that it can be started.
        for id in known {
            let is_member =
                remote.nodes.contains_key(&id) || hosts.contains(&id) || voters.contains(&id);
            if !is_member && !self.known_states.contains_key(&id) {
                self.report_removal(id, observer);
            }
        }
    }

    fn report_removal(&mut self, node: BrokerId, observer: &mut Observer) {
        self.states.remove(&node);
        self.responsive_since_ms.remove(&node);
        self.returned.remove(&node);
        self.unresponsive_events.remove(&node);
        self.unresponsive_from_start.remove(&node);

        observer.remove_broker(node);
        observer.record_host_event(HostEventDescription {
            kind: TimelineKind::ConfigChanged,
            text: format!("node {node} is not a member of the cluster any more"),
            broker: None,
            cause: None,
            is_ongoing: false,
        });
    }

    /// Reports which brokers answer.
    fn report_liveness(&mut self, poller: &ClusterPoller, observer: &mut Observer) {
        let silent = poller.unresponsive.keys().copied();
        let refusing = silent.filter(|id| poller.contact_with(*id) == BrokerContact::Refuses);
        observer.set_refusing_brokers(refusing.collect());
        self.report_broker_statuses(poller, observer);

        let members: Vec<(BrokerId, bool)> = observer.nodes().collect();
        for (id, is_controller_only) in members {
            let mut state = self.changed_state(poller, id, is_controller_only);
            if state.is_none() && observer.has_unreported_death(id) {
                state = polled_broker_state(poller, id);
            }
            if let Some(state) = state {
                self.report_state(poller, observer, id, is_controller_only, state);
            }
        }
    }

    /// The new state of a node; `None`: the reported one stays.
    fn changed_state(
        &self,
        poller: &ClusterPoller,
        id: BrokerId,
        is_controller_only: bool,
    ) -> Option<BrokerState> {
        let before = self.states.get(&id);
        let polled = if is_controller_only {
            polled_controller_state(&poller.remote, id)?
        } else if before == Some(&BrokerState::Unknown) {
            // A broker that was known only as a voter has registered, and may have yet to answer.
            polled_broker_state(poller, id).unwrap_or(BrokerState::Starting)
        } else {
            polled_broker_state(poller, id)?
        };
        let state = match self.known_states.get(&id) {
            Some(known) if !polled.is_responsive() => known.clone(),
            _ => polled,
        };
        let Some(before) = before else {
            // Until a broker runs, the console shows that it connects.
            let is_early = state == BrokerState::Running
                && poller.remote.awaits_first_reassignments(poller.now_ms);
            return (!is_early).then_some(state);
        };

        // A broker with another error is in the same outage. A controller changes its reason when
        // the quorum returns.
        let is_same =
            if is_controller_only { *before == state } else { before.name() == state.name() };
        if is_same {
            return None;
        }

        // A node that a command has failed to bring back keeps the outage that it had.
        let is_known_outage =
            matches!(before, BrokerState::Killed | BrokerState::Stopped | BrokerState::Suspended);
        if is_known_outage && !state.is_responsive() && !self.known_states.contains_key(&id) {
            return None;
        }
        Some(state)
    }

    /// Reports the new state of a node. An outage is remembered as the cause of later events.
    fn report_state(
        &mut self,
        poller: &ClusterPoller,
        observer: &mut Observer,
        id: BrokerId,
        is_controller_only: bool,
        state: BrokerState,
    ) {
        let is_first_report = !self.states.contains_key(&id);
        let was_silent = self.unresponsive_events.contains_key(&id);

        let last_response_ms = match poller.unresponsive.get(&id) {
            Some(failure) => failure.last_response_ms,
            None => poller.responding.get(&id).copied(),
        };
        let earliest_ms = if is_first_report {
            None
        } else if is_controller_only {
            // The previous description of the quorum has the last fetch up to this long ago.
            let age_ms = if state.is_responsive() { 0 } else { ABSENT_MS };
            Some(self.controller_confirmed_ms.unwrap_or(0).saturating_sub(age_ms))
        } else {
            last_response_ms.or(self.metadata_ms)
        };

        observer.set_earliest_event_time(earliest_ms);
        let event = observer.set_broker_state(id, state.clone(), None);
        if matches!(state, BrokerState::Starting | BrokerState::Unknown) {
            // Neither is an outage, or the cause of an election.
        } else if !state.is_responsive() {
            self.unresponsive_events.insert(id, event);
            if is_first_report {
                self.unresponsive_from_start.insert(id);
            }
        } else if was_silent {
            self.unresponsive_events.remove(&id);
            self.unresponsive_from_start.remove(&id);
            self.returned.insert(id);
            if is_controller_only || poller.remote.is_listed(id) {
                self.emit_event(
                    observer,
                    CausalEventId::HOST,
                    None,
                    EventKind::BrokerUnfenced { broker: id },
                );
            }
        }
        observer.set_earliest_event_time(None);

        if state.is_responsive() {
            self.responsive_since_ms.insert(id, observer.time().at_ms);
        } else {
            self.responsive_since_ms.remove(&id);
        }
        self.states.insert(id, state);
    }

    fn emit_event(
        &self,
        observer: &mut Observer,
        source: BrokerId,
        cause: Option<CausalEventId>,
        kind: EventKind,
    ) {
        let id = observer.allocate_event_id(source);
        let at = Instant::from_millis(observer.time().at_ms);
        observer.apply_event(&BrokerEvent { id, cause, at, kind });
    }

    /// Reports the events between the previous and the newest metadata, then the metadata. Returns
    /// whether it is new. `is_correction`: they only differ because they are from two brokers.
    fn report_metadata_if_new(
        &mut self,
        poller: &ClusterPoller,
        observer: &mut Observer,
        now_ms: u64,
        is_correction: bool,
    ) -> bool {
        let remote = &poller.remote;
        let before = std::mem::replace(&mut self.image, Arc::clone(&remote.image));
        let metadata_ms = std::mem::replace(&mut self.metadata_ms, remote.metadata_ms);
        let complete_until_ms = self.complete_until_ms;
        if metadata_ms != self.metadata_ms {
            self.complete_until_ms = match remote.controller_seen_ms {
                Some(seen_ms) => self.metadata_ms.min(Some(seen_ms)),
                // A cluster that does not describe its quorum gives no better evidence than its
                // metadata.
                None if remote.unavailable.contains_key(&AttachedClusterDataKind::Quorum) => {
                    self.metadata_ms
                }
                None => None,
            };
        }

        if Arc::ptr_eq(&before, &self.image) || remote.metadata_ms.is_none() {
            return false;
        }

        // What the first metadata contains happened before it.
        if metadata_ms.is_some() && !is_correction {
            let earliest_ms = complete_until_ms.unwrap_or(0);
            observer.set_earliest_event_time((earliest_ms < now_ms).then_some(earliest_ms));
            let is_recent = metadata_ms.is_some_and(|at_ms| now_ms <= at_ms + CLOSE_RESPONSES_MS);
            self.report_metadata_changes(&before, is_recent, poller, observer);
            observer.set_earliest_event_time(None);
        }

        observer.set_metadata_image(Arc::clone(&self.image));
        true
    }

    /// Reports how topics, brokers and partitions differ from the metadata `before`. `is_recent`:
    /// it is at most [`CLOSE_RESPONSES_MS`] old.
    fn report_metadata_changes(
        &mut self,
        before: &MetadataImage,
        is_recent: bool,
        poller: &ClusterPoller,
        observer: &mut Observer,
    ) {
        let after = &self.image;
        let delta = MetadataImage::diff(before, after);

        for topic in
            delta.removed_topics.values().filter(|topic| !after.topic_ids.contains_key(&topic.name))
        {
            self.emit_event(
                observer,
                CausalEventId::HOST,
                None,
                EventKind::TopicDeleted { topic: topic.name.clone() },
            );
        }

        let new = after.topics.iter().filter(|(id, _)| !before.topics.contains_key(id));
        for (id, topic) in new {
            let partitions = i32::try_from(topic.partitions.len()).unwrap_or(i32::MAX);
            let kind = EventKind::TopicCreated { topic: topic.name.clone(), id: *id, partitions };
            self.emit_event(observer, CausalEventId::HOST, None, kind);
        }
        self.report_fencing(before, observer);

        let both = |id: &PartitionId| Some((*id, before.partition(*id)?, after.partition(*id)?));
        let changed: Vec<_> = delta.partitions.iter().filter_map(both).collect();
        if changed.iter().any(|(_, old, new)| old.leader_epoch != new.leader_epoch) {
            observer.on_controller_decision();
            self.election_ms = self.metadata_ms;
        }

        // New leaders are reported before replicas out of sync.
        for (id, old, new) in &changed {
            let election = self.report_leader_change(*id, old, new, is_recent, poller, observer);
            if let Some(election) = election {
                self.unconfirmed_elections.insert(*id, election);
            }
        }
        for (id, old, new) in &changed {
            self.report_replica_changes(*id, old, new, observer);
        }
    }

    /// The event that a broker fell silent, if it did.
    fn unresponsive_event_id(&self, broker: &BrokerId) -> Option<CausalEventId> {
        self.unresponsive_events.get(broker).copied()
    }

    /// Reports the brokers that were fenced or unfenced while they kept answering. The others have
    /// the events of their outage.
    fn report_fencing(&self, before: &MetadataImage, observer: &mut Observer) {
        for (&broker, now) in &self.image.brokers {
            let has_changed =
                before.brokers.get(&broker).is_some_and(|before| before.fenced != now.fenced);
            let has_answered_before = self
                .responsive_since_ms
                .get(&broker)
                .is_some_and(|since_ms| *since_ms < observer.time().at_ms);
            if !has_changed || !has_answered_before {
                continue;
            }

            // Clients cannot see the reason, and no text depends on it.
            let fenced = EventKind::BrokerFenced { broker, reason: FencingReason::SessionExpired };
            let kind = if now.fenced { fenced } else { EventKind::BrokerUnfenced { broker } };
            self.emit_event(observer, CausalEventId::HOST, None, kind);
        }
    }

    /// Reports a partition's new leader, if it has one. Returns the election if the leader is from
    /// outside the ISR, so that its log may lack committed records.
    fn report_leader_change(
        &self,
        partition: PartitionId,
        old: &PartitionState,
        new: &PartitionState,
        is_recent: bool,
        poller: &ClusterPoller,
        observer: &mut Observer,
    ) -> Option<UnconfirmedElection> {
        // The epoch also rises without an election, as when a replica is removed.
        if old.leader == new.leader {
            return None;
        }

        let is_silent = |broker: BrokerId| {
            self.unresponsive_events.contains_key(&broker)
                || poller.unresponsive.contains_key(&broker)
        };
        let topic = self.image.topics.get(&partition.topic);
        let forbids_unclean =
            topic.is_some_and(|topic| poller.remote.forbids_unclean_election(&topic.name));
        let reason = election_reason(old, new, is_recent, forbids_unclean, is_silent);

        let cause = old.leader.as_ref().and_then(|leader| self.unresponsive_event_id(leader));
        let leader_epoch = new.leader_epoch;
        let kind = EventKind::LeaderElected { partition, leader: new.leader, leader_epoch, reason };
        self.emit_event(observer, CausalEventId::HOST, cause, kind);

        // The observer's high watermark falls if the old leader returns a truncated log first.
        Some(UnconfirmedElection {
            leader: new.leader.filter(|leader| !old.isr.contains(leader))?,
            leader_epoch,
            committed: poller.remote.high_watermark_before(partition, leader_epoch)?,
            seen_ms: self.metadata_ms?,
        })
    }

    /// Reports changes of a partition's replicas and its ISR.
    fn report_replica_changes(
        &self,
        partition: PartitionId,
        old: &PartitionState,
        new: &PartitionState,
        observer: &mut Observer,
    ) {
        let same = |one: &[BrokerId], other: &[BrokerId]| {
            one.len() == other.len() && one.iter().all(|broker| other.contains(broker))
        };

        if !same(&old.isr, &new.isr) {
            let mut left = old.isr.iter().filter(|broker| !new.isr.contains(broker));
            let cause = left.find_map(|broker| self.unresponsive_event_id(broker));
            let isr = new.isr.clone();
            let elr = new.elr.clone();
            let shrunk = old.isr.iter().any(|broker| !new.isr.contains(broker));
            self.emit_event(
                observer,
                CausalEventId::HOST,
                cause,
                EventKind::IsrChanged { partition, isr, elr, shrunk },
            );
        }

        let was_cancelled = old.adding.iter().any(|broker| !new.replicas.contains(broker));
        if old.is_reassigning()
            && !new.is_reassigning()
            && !was_cancelled
            && !same(&old.replicas, &new.replicas)
        {
            let replicas = new.replicas.clone();
            self.emit_event(
                observer,
                CausalEventId::HOST,
                None,
                EventKind::ReassignmentDone { partition, replicas },
            );
        }
    }

    /// Reports a new controller.
    fn report_controller_change(
        &mut self,
        remote: &PolledClusterState,
        observer: &mut Observer,
        now_ms: u64,
    ) {
        let Some(quorum) = &remote.quorum else { return };
        let Some(leader) = quorum.leader else { return };
        let epoch = quorum.epoch;
        let before = self.controller.replace((leader, epoch));
        let seen_ms = self.controller_confirmed_ms;
        self.controller_confirmed_ms = seen_ms.max(quorum.confirmed_ms);

        if before.is_some_and(|before| before != (leader, epoch)) {
            observer.set_earliest_event_time(seen_ms.filter(|seen_ms| *seen_ms < now_ms));
            let kind = EventKind::QuorumRole {
                from: QuorumRole::Follower,
                to: QuorumRole::Leader,
                epoch,
                leader: Some(leader),
                reason: "seen from outside",
            };
            self.emit_event(observer, leader, None, kind);
            observer.set_earliest_event_time(None);
        }
    }

    /// Reports rebalances between two responses about a group.
    ///
    /// A classic group that is still rebalancing, or is stable again, has had one rebalance. A
    /// group of the consumer protocol has one for each new epoch that a poll shows. A static member
    /// restarts without any.
    fn report_rebalances(
        &mut self,
        remote: &PolledClusterState,
        observer: &mut Observer,
        broker: BrokerId,
    ) {
        for (name, group) in remote.groups.get(&broker).into_iter().flatten() {
            let reported_ms = self.rebalances.get(name).copied().unwrap_or(0);
            let new = group
                .snapshot
                .rebalances
                .iter()
                .filter(|rebalance| rebalance.at.as_millis() > reported_ms);

            for RebalanceStart { at, cause, .. } in new {
                observer.set_earliest_event_time(group.before_rebalance_ms);
                let event = GroupCoordinatorEvent::Rebalancing {
                    group: name.to_string(),
                    generation: group.snapshot.generation,
                    cause: cause.clone(),
                };
                let id = observer.allocate_event_id(broker);
                observer.apply_event(&BrokerEvent {
                    id,
                    cause: None,
                    at: *at,
                    kind: EventKind::Group(event),
                });
                observer.set_earliest_event_time(None);
                self.rebalances.insert(Arc::clone(name), at.as_millis());
            }
        }
    }

    /// Drops the rebalances of groups that no broker has, once there are more of them than groups.
    fn forget_deleted_groups(&mut self, remote: &PolledClusterState) {
        if self.rebalances.len() > remote.groups.values().map(BTreeMap::len).sum() {
            self.rebalances
                .retain(|name, _| remote.groups.values().any(|groups| groups.contains_key(name)));
        }
    }

    /// A broker's snapshot, as far as clients can request it.
    fn build_broker_snapshot(
        &self,
        remote: &PolledClusterState,
        broker: BrokerId,
        replicas: Vec<ReplicaStateReport>,
        now_ms: u64,
    ) -> BrokerSnapshot {
        let log_detail = remote.producers.as_ref().filter(|(id, _)| {
            remote.image.partition(*id).is_some_and(|state| state.leader == Some(broker))
        });
        let log_detail = log_detail.map(|(partition, producers)| ReplicaLogOutline {
            partition: *partition,
            last_stable_offset: -1,
            from: 0,
            batches: Vec::new(),
            epochs: Vec::new(),
            producers: producers.clone(),
            producer_count: producers.len(),
        });

        // A fenced broker does not learn that other coordinators have ended its transactions.
        let transactions =
            if remote.is_listed(broker) { remote.transactions.get(&broker) } else { None };

        BrokerSnapshot {
            broker,
            at: Instant::from_millis(now_ms),
            broker_epoch: Some(BROKER_EPOCH),
            is_fenced: false,
            serves_clients: true,
            is_shutting_down: false,
            quorum: remote.quorum_node_status(broker),
            sessions: Vec::new(),
            image: Arc::clone(&remote.image),
            bytes_in: 0,
            records_in: 0,
            bytes_out: 0,
            replicas,
            log_detail,
            groups: remote
                .groups
                .get(&broker)
                .into_iter()
                .flatten()
                .map(|(_, group)| group.snapshot.clone())
                .collect(),
            requested_groups: None,
            shares: Vec::new(),
            stored_shares: Vec::new(),
            transactions: transactions.into_iter().flatten().map(|(_, one)| one.clone()).collect(),
            parked_requests: 0,
            io: BrokerIoMetrics::default(),
            next_wake: None,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_rebalances_of_deleted_groups_are_dropped() {
        let rebalances = [(Arc::from("billing"), 1_000)].into();
        let mut emitter =
            PolledClusterEventEmitter { rebalances, ..PolledClusterEventEmitter::default() };
        emitter.forget_deleted_groups(&PolledClusterState::default());
        assert!(emitter.rebalances.is_empty());
    }
}
