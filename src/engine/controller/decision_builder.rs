//! A decision in progress: its records and events, and the parts of the resulting state that later
//! steps of the same decision need (partitions and active brokers). So a decision that changes a
//! partition twice, or fences two brokers, is consistent when its records are applied in order.
//!
//! It does not copy the whole image, because a copy of 10,000 partitions for each heartbeat would
//! be too slow.

use crate::controller::image::{ELIGIBLE_LEADER_REPLICAS, MetadataImage};
use crate::controller::partition_change::{
    PartitionChangeBuilder, PartitionChangeResult, PartitionElectionRules,
};
use crate::controller::record::{MetadataRecord, PartitionState};
use crate::controller::{ControllerDecision, ControllerDecisionResponse, configs};
use crate::observe::{EventKind, PartitionElectionReason};
use kafkarium_base::config::ClusterConfig;
use kafkarium_protocol::ids::{BrokerId, PartitionId, TopicId};
use std::collections::{BTreeMap, VecDeque};

/// The event that requires a change of many partitions.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum BulkPartitionChangeCause {
    /// The broker is fenced, stops or leaves: it keeps its place among the eligible replicas,
    /// because it keeps its records.
    BrokerLeft(BrokerId),
    /// The sessions of these brokers expired at the same time. They leave one by one, the leader
    /// last. If they are the complete ISR, no other replica leads without them, and they are
    /// remembered as complete.
    SessionsExpired {
        brokers: Vec<BrokerId>,
        /// Those that have returned and may have lost the end of their logs: they do not become
        /// eligible.
        unclean: Vec<BrokerId>,
    },
    /// The broker returned and may have lost the end of its logs (KIP-966): it is no longer
    /// eligible. With a new disk it has lost everything and is not even the leader of last resort.
    UncleanRestart {
        broker: BrokerId,
        /// With a new disk.
        is_wiped: bool,
    },
    /// The broker may lead again: a leaderless partition may wait for it.
    BrokerUnfenced(BrokerId),
    /// A partition may be leaderless although a replica can lead it cleanly: the last controller
    /// did not finish its decision.
    Leaderless,
    /// Leaderless partitions get a leader that may lack records, if
    /// `unclean.leader.election.enable` allows it.
    UncleanElection,
}

/// A change of many partitions that is spread over several steps, with the position at which it
/// continues.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct LeaderAndIsrSweep {
    pub(super) cause: BulkPartitionChangeCause,
    /// The brokers are fenced at its end.
    pub(super) fences_brokers: bool,
    /// The partition to continue with.
    pub(super) resume_at: Option<PartitionId>,
}

/// A complete decision, with the sweeps that it leaves for later ones.
pub(super) struct FinishedDecision {
    pub(super) decision: ControllerDecision,
    pub(super) deferred_sweeps: Vec<LeaderAndIsrSweep>,
}

/// Collects the records and events of one decision of the controller, and tracks the resulting
/// partitions and active brokers.
pub(super) struct ControllerDecisionBuilder<'a> {
    /// The image at the end of the log, before this decision.
    pub image: &'a MetadataImage,
    /// The static configuration.
    pub config: &'a ClusterConfig,
    /// The offset of this decision's first record.
    next_offset: i64,
    /// The partitions that this decision has changed, in their new state.
    partitions: BTreeMap<PartitionId, PartitionState>,
    /// Whether a broker is active, for those brokers for which this overrides the image.
    active: BTreeMap<BrokerId, bool>,
    /// The sweeps that earlier decisions have left.
    pending_sweeps: &'a VecDeque<LeaderAndIsrSweep>,
    records: Vec<MetadataRecord>,
    events: Vec<EventKind>,
    /// The sweeps that this decision leaves for later ones.
    deferred_sweeps: Vec<LeaderAndIsrSweep>,
}

impl<'a> ControllerDecisionBuilder<'a> {
    /// An empty decision. Brokers that are about to leave count as absent.
    pub(crate) fn new(
        image: &'a MetadataImage,
        pending_sweeps: &'a VecDeque<LeaderAndIsrSweep>,
        config: &'a ClusterConfig,
        next_offset: i64,
    ) -> ControllerDecisionBuilder<'a> {
        let leaving = pending_sweeps.iter().flat_map(LeaderAndIsrSweep::leaving_brokers);
        ControllerDecisionBuilder {
            image,
            config,
            next_offset,
            partitions: BTreeMap::new(),
            active: leaving.map(|broker| (*broker, false)).collect(),
            pending_sweeps,
            records: Vec::new(),
            events: Vec::new(),
            deferred_sweeps: Vec::new(),
        }
    }

    /// Whether a broker is leaving the ISRs, and has not left all of them.
    pub(crate) fn is_leaving_isrs(&self, broker: BrokerId) -> bool {
        self.sweeps_removing_broker(broker).next().is_some()
    }

    /// Whether a broker is leaving the ISRs, and is fenced when it has left the last one.
    pub(crate) fn is_being_fenced(&self, broker: BrokerId) -> bool {
        self.sweeps_removing_broker(broker).any(|sweep| sweep.fences_brokers)
    }

    fn sweeps_removing_broker(&self, broker: BrokerId) -> impl Iterator<Item = &LeaderAndIsrSweep> {
        let all = self.pending_sweeps.iter().chain(&self.deferred_sweeps);
        all.filter(move |sweep| sweep.leaving_brokers().contains(&broker))
    }

    /// Leaves the rest of a sweep to later decisions.
    pub(crate) fn defer_sweep(&mut self, sweep: LeaderAndIsrSweep) {
        self.deferred_sweeps.push(sweep);
    }

    /// The offset that the next record will get.
    pub(crate) fn next_offset(&self) -> i64 {
        self.next_offset + i64::try_from(self.records.len()).expect("a decision has few records")
    }

    /// Adds a record that changes neither a partition nor which brokers are active.
    pub(crate) fn push_record(&mut self, record: MetadataRecord) {
        self.records.push(record);
    }

    /// Adds an event to report.
    pub(crate) fn emit_event(&mut self, event: EventKind) {
        self.events.push(event);
    }

    /// Whether a broker may lead and be in sync, after this decision.
    pub(crate) fn is_broker_active(&self, broker: BrokerId) -> bool {
        self.active.get(&broker).copied().unwrap_or_else(|| self.image.is_broker_active(broker))
    }

    /// From here on the broker counts as active, or not.
    pub(crate) fn set_broker_active(&mut self, broker: BrokerId, is_active: bool) {
        self.active.insert(broker, is_active);
    }

    /// A partition's state after this decision.
    pub(crate) fn partition(&self, id: PartitionId) -> Option<&PartitionState> {
        self.partitions.get(&id).or_else(|| self.image.partition(id))
    }

    /// The rules for the partitions of a topic.
    pub(crate) fn election_rules(&self, topic: &str) -> PartitionElectionRules {
        PartitionElectionRules {
            min_insync_replicas: configs::min_insync_replicas(self.image, self.config, topic),
            unclean_election: configs::allows_unclean_election(self.image, self.config, topic),
            has_elr: self.has_elr(),
            mutant: self.config.mutant(),
        }
    }

    /// Whether the feature `eligible.leader.replicas.version` is on (KIP-966).
    pub(crate) fn has_elr(&self) -> bool {
        self.image.feature_level(ELIGIBLE_LEADER_REPLICAS) >= 1
    }

    /// Changes a partition as `edit` requests, with all consequences. The new state, or `None` if
    /// nothing changes.
    pub(crate) fn change_partition(
        &mut self,
        id: PartitionId,
        rules: PartitionElectionRules,
        edit: impl FnOnce(&mut PartitionChangeBuilder),
    ) -> Option<&PartitionState> {
        let before = self.partition(id)?;
        let may_lead = |broker| self.is_broker_active(broker);
        let mut change = PartitionChangeBuilder::new(before, rules, &may_lead);
        edit(&mut change);
        let changed = change.build()?;

        let before = before.clone();
        self.record_change(id, &before, changed);
        self.partitions.get(&id)
    }

    /// Reports how a partition has changed: its leader, its ISR or ELR, and the end of a
    /// reassignment.
    fn emit_change_events(
        &mut self,
        id: PartitionId,
        before: &PartitionState,
        changed: &PartitionChangeResult,
    ) {
        let after = &changed.state;
        if let Some(reason) = changed.election {
            let reason =
                if after.leader.is_none() { PartitionElectionReason::NoneEligible } else { reason };
            let leader = after.leader;
            let leader_epoch = after.leader_epoch;
            self.events.push(EventKind::LeaderElected {
                partition: id,
                leader,
                leader_epoch,
                reason,
            });
        }

        if before.isr != after.isr || before.elr != after.elr {
            let shrunk = before.isr.iter().any(|member| !after.isr.contains(member));
            let isr = after.isr.clone();
            let elr = after.elr.clone();
            self.events.push(EventKind::IsrChanged { partition: id, isr, elr, shrunk });
        }

        if changed.is_reassigned {
            self.events.push(EventKind::ReassignmentDone {
                partition: id,
                replicas: after.replicas.clone(),
            });
        }
    }

    /// Runs `apply`, which may change this partition several times and nothing else. The changes
    /// become one record, in which each epoch rises at most once.
    pub(crate) fn merge_partition_changes(
        &mut self,
        id: PartitionId,
        apply: impl FnOnce(&mut ControllerDecisionBuilder),
    ) {
        let Some(before) = self.partition(id).cloned() else { return };
        let first_record = self.records.len();
        let first_event = self.events.len();
        apply(self);
        let change_count = self.records.len() - first_record;
        if change_count <= 1 {
            return;
        }

        let after = self.partition(id).expect("it was just changed").clone();
        let has_new_leader = after.leader != before.leader;
        let state = PartitionState {
            leader_epoch: before.leader_epoch + i32::from(has_new_leader),
            partition_epoch: before.partition_epoch + 1,
            ..after
        };

        // The records and events of the single changes are replaced. Only the reason of the last
        // election is kept.
        let mut last_reason = None;
        for event in self.events.drain(first_event..) {
            if let EventKind::LeaderElected { reason, .. } = event {
                last_reason = Some(reason);
            }
        }
        let election = if has_new_leader { last_reason } else { None };
        self.records.truncate(first_record);
        self.record_change(
            id,
            &before,
            PartitionChangeResult { state, election, is_reassigned: false },
        );
    }

    /// Adds the record and the events for a partition's new state, which later steps of this
    /// decision then see.
    fn record_change(
        &mut self,
        id: PartitionId,
        before: &PartitionState,
        changed: PartitionChangeResult,
    ) {
        self.emit_change_events(id, before, &changed);
        let topic = id.topic;
        let partition = id.partition;
        self.records.push(MetadataRecord::PartitionChange {
            topic,
            partition,
            state: changed.state.clone(),
        });
        self.partitions.insert(id, changed.state);
    }

    /// Calls `apply` for the partitions that `affected` selects, from `from` on, but for at most
    /// `partitions_per_step` of them. Returns the partition to continue with, or `None` if none is
    /// left.
    pub(crate) fn change_partition_batch(
        &mut self,
        from: Option<PartitionId>,
        affected: impl Fn(&PartitionState) -> bool,
        apply: impl Fn(&mut ControllerDecisionBuilder, PartitionId, PartitionElectionRules),
    ) -> Option<PartitionId> {
        self.change_partitions_up_to(self.config.partitions_per_step, from, affected, apply)
    }

    /// Calls `apply` for at most `limit` affected partitions, in order of topic id and number.
    /// Returns the first affected partition that is left.
    ///
    /// Without ELR, only partitions that change count. The last member of an ISR stays in it, so
    /// its partitions stay affected, and too many of them would keep it from ever registering.
    fn change_partitions_up_to(
        &mut self,
        limit: usize,
        from: Option<PartitionId>,
        affected: impl Fn(&PartitionState) -> bool,
        apply: impl Fn(&mut ControllerDecisionBuilder, PartitionId, PartitionElectionRules),
    ) -> Option<PartitionId> {
        let image = self.image;
        let mut remaining = limit;
        let from = from.unwrap_or(PartitionId::new(TopicId::NONE, i32::MIN));

        for topic in image.topics.range(from.topic..).map(|(_, topic)| topic) {
            // The rules are resolved only for topics that have an affected partition.
            let mut topic_rules = None;
            let first = if topic.id == from.topic { from.partition } else { i32::MIN };
            for (number, in_image) in topic.partitions.range(first..) {
                let id = PartitionId::new(topic.id, *number);
                let current = self.partitions.get(&id).unwrap_or(in_image);
                if !affected(current) {
                    continue;
                }
                if remaining == 0 {
                    return Some(id);
                }

                let rules = *topic_rules.get_or_insert_with(|| self.election_rules(&topic.name));
                let record_count = self.records.len();
                apply(self, id, rules);
                if rules.has_elr || self.records.len() > record_count {
                    remaining -= 1;
                }
            }
        }
        None
    }

    /// Changes every partition that `affected` selects.
    pub(crate) fn change_all_partitions(
        &mut self,
        affected: impl Fn(&PartitionState) -> bool,
        edit: impl Fn(&PartitionState, &mut PartitionChangeBuilder),
    ) {
        let rest = self.change_partitions_up_to(usize::MAX, None, affected, |draft, id, rules| {
            let Some(before) = draft.partition(id).cloned() else { return };
            draft.change_partition(id, rules, |change| edit(&before, change));
        });
        assert_eq!(rest, None, "there is no limit");
    }

    /// Completes the decision with its response.
    pub(crate) fn finish(self, reply: Option<ControllerDecisionResponse>) -> FinishedDecision {
        let decision = ControllerDecision {
            records: self.records,
            reply,
            events: self.events,
            responds_at_once: false,
        };
        FinishedDecision { decision, deferred_sweeps: self.deferred_sweeps }
    }
}
