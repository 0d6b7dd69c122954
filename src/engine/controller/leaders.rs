//! Changes partitions when a broker leaves or returns (`ReplicationControlManager.generateLeaderAndIsrUpdates`):
//! removes the broker from ISRs and elects other leaders, or lets it lead partitions without a leader.
//!
//! This can concern thousands of partitions, and heartbeats must not wait. So each step changes a part of them, and the
//! rest is a [`LeaderAndIsrSweep`].
//!
//! Invariants: after a sweep with any cause except [`BulkPartitionChangeCause::BrokerUnfenced`] and [`BulkPartitionChangeCause::Leaderless`] the brokers lead
//! nothing and are in no ISR (without ELR they stay in an ISR that would be empty). A broker is fenced when it has left
//! the last ISR, and counts as absent from the start. The next controller repeats an unfinished sweep, with the same
//! cause or as [`BulkPartitionChangeCause::Leaderless`].
//!
//! Not here: elections on request ([`super::elections`]).

use crate::controller::decision_builder::{BulkPartitionChangeCause, ControllerDecisionBuilder, LeaderAndIsrSweep};
use crate::controller::partition_change::{LeaderElectionType, PartitionElectionRules};
use crate::controller::record::{MetadataRecord, PartitionState};
use crate::observe::{EventKind, FailoverDifference};
use kafkarium_base::mutant::Mutant;
use kafkarium_protocol::ids::{BrokerId, PartitionId};

impl LeaderAndIsrSweep {
    /// A sweep from the first partition on.
    pub(crate) fn new(cause: BulkPartitionChangeCause) -> LeaderAndIsrSweep {
        LeaderAndIsrSweep { cause, fences_brokers: false, resume_at: None }
    }

    /// The same, for brokers that are fenced at its end.
    pub(crate) fn with_fencing(cause: BulkPartitionChangeCause) -> LeaderAndIsrSweep {
        LeaderAndIsrSweep { fences_brokers: true, ..LeaderAndIsrSweep::new(cause) }
    }

    pub(crate) fn brokers(&self) -> &[BrokerId] {
        match &self.cause {
            BulkPartitionChangeCause::BrokerLeft(broker)
            | BulkPartitionChangeCause::UncleanRestart { broker, .. }
            | BulkPartitionChangeCause::BrokerUnfenced(broker) => std::slice::from_ref(broker),
            BulkPartitionChangeCause::SessionsExpired { brokers, .. } => brokers,
            BulkPartitionChangeCause::Leaderless | BulkPartitionChangeCause::UncleanElection => &[],
        }
    }

    /// Whether its brokers are fenced at its end.
    pub(crate) fn fences_brokers(&self) -> bool {
        self.fences_brokers
    }

    /// The brokers that count as absent until it is complete.
    pub(crate) fn leaving_brokers(&self) -> &[BrokerId] {
        if matches!(self.cause, BulkPartitionChangeCause::BrokerUnfenced(_)) { &[] } else { self.brokers() }
    }

    /// Changes the next batch of partitions. Returns whether that was the last one; if not, a later step continues.
    pub(crate) fn run_batch(mut self, draft: &mut ControllerDecisionBuilder) -> bool {
        let is_done = self.advance_one_batch(draft);
        if self.fences_brokers && (is_done || draft.config.has_mutant(Mutant::FencedBeforeItHasLeft)) {
            self.brokers().iter().for_each(|broker| write_fencing_record(draft, *broker));
        }
        if !is_done {
            draft.defer_sweep(self);
        }
        is_done
    }

    /// The same for a broker that registers. If that was all, the same decision registers it as fenced. If not, its old registration is fenced at the end.
    pub(crate) fn run_before_registration(mut self, draft: &mut ControllerDecisionBuilder, is_unfenced: bool) -> bool {
        let is_done = self.advance_one_batch(draft);
        if !is_done {
            self.fences_brokers = is_unfenced;
            draft.defer_sweep(self);
        }
        is_done
    }

    fn advance_one_batch(&mut self, draft: &mut ControllerDecisionBuilder) -> bool {
        let is_unfenced = matches!(self.cause, BulkPartitionChangeCause::BrokerUnfenced(_));
        // A broker that was back when the sweep began may have left since.
        for broker in self.brokers().iter().filter(|_| !is_unfenced || self.resume_at.is_none()) {
            draft.set_broker_active(*broker, is_unfenced);
        }
        self.resume_at = self.change_partitions(draft);
        self.resume_at.is_none()
    }

    fn change_partitions(&self, draft: &mut ControllerDecisionBuilder) -> Option<PartitionId> {
        match &self.cause {
            BulkPartitionChangeCause::BrokerLeft(broker) => draft.change_partition_batch(
                self.resume_at,
                |partition| partition.isr.contains(broker),
                |draft, id, rules| {
                    draft.change_partition(id, rules, |change| change.isr.retain(|member| member != broker));
                },
            ),
            BulkPartitionChangeCause::SessionsExpired { brokers, unclean } => draft.change_partition_batch(
                self.resume_at,
                |partition| brokers.iter().any(|broker| partition.isr.contains(broker)),
                |draft, id, rules| remove_expired_from_isr(draft, id, rules, brokers, unclean),
            ),
            BulkPartitionChangeCause::UncleanRestart { broker, is_wiped } => {
                remove_unclean_broker_replicas(draft, self.resume_at, *broker, *is_wiped)
            }
            BulkPartitionChangeCause::BrokerUnfenced(broker) => draft.change_partition_batch(
                self.resume_at,
                |partition| partition.leader.is_none() && partition.replicas.contains(broker),
                |draft, id, rules| _ = draft.change_partition(id, rules, |_| ()),
            ),
            BulkPartitionChangeCause::Leaderless => draft.change_partition_batch(
                self.resume_at,
                |partition| partition.leader.is_none(),
                |draft, id, rules| {
                    _ = draft.change_partition(id, rules, |change| change.election = LeaderElectionType::InSync)
                },
            ),
            // A change starts with the election that the topic's rules allow.
            BulkPartitionChangeCause::UncleanElection => draft.change_partition_batch(
                self.resume_at,
                |partition| partition.leader.is_none(),
                |draft, id, rules| _ = draft.change_partition(id, rules, |_| ()),
            ),
        }
    }
}

/// Removes silent brokers from an ISR. The states in between are never visible.
fn remove_expired_from_isr(
    draft: &mut ControllerDecisionBuilder,
    id: PartitionId,
    rules: PartitionElectionRules,
    expired: &[BrokerId],
    unclean: &[BrokerId],
) {
    draft.merge_partition_changes(id, |draft| {
        let expired = draft.partition(id).map_or_else(Vec::new, |partition| isr_removal_order(partition, expired));
        for (position, broker) in expired.iter().enumerate() {
            for (other, expired) in expired.iter().enumerate() {
                draft.set_broker_active(*expired, other > position);
            }
            let Some(before) = draft.partition(id).filter(|before| before.isr.contains(broker)).cloned() else {
                continue;
            };
            draft.change_partition(id, rules, |change| {
                change.isr.retain(|member| member != broker);
                if unclean.contains(broker) {
                    change.unclean.push(*broker);
                }
                if before.isr.iter().all(|member| expired.contains(member)) {
                    change.left_together.push(*broker);
                } else {
                    change.leader_continues = before.leader.is_some_and(|leader| !expired.contains(&leader));
                }
            });
        }
    });
}

/// The leader has at least the records of the others: it leaves last, and is the first to lead again. Preferred ones leave just before it.
fn isr_removal_order(partition: &PartitionState, expired: &[BrokerId]) -> Vec<BrokerId> {
    let followers = partition.replicas.iter().rev().filter(|replica| partition.leader != Some(**replica));
    followers.chain(&partition.leader).copied().filter(|replica| expired.contains(replica)).collect()
}

fn remove_unclean_broker_replicas(
    draft: &mut ControllerDecisionBuilder,
    from: Option<PartitionId>,
    broker: BrokerId,
    is_wiped: bool,
) -> Option<PartitionId> {
    let keeps_elr = draft.config.has_mutant(Mutant::UncleanReplicaStaysEligible);
    let is_affected = |partition: &PartitionState| {
        partition.isr.contains(&broker)
            || (partition.elr.contains(&broker) && !keeps_elr)
            || (is_wiped && partition.last_known_elr.contains(&broker))
    };
    draft.change_partition_batch(from, is_affected, |draft, id, rules| {
        if is_wiped && draft.partition(id).is_some_and(|partition| partition.last_known_elr.contains(&broker)) {
            draft.emit_event(EventKind::KafkaDiffers {
                partition: id,
                difference: FailoverDifference::EmptyLeaderExcluded(broker),
            });
        }
        draft.change_partition(id, rules, |change| {
            change.isr.retain(|member| *member != broker);
            if !keeps_elr {
                change.unclean.push(broker);
            }
            if is_wiped {
                change.wiped.push(broker);
            }
        });
    })
}

/// Fences a broker that has left the ISRs.
fn write_fencing_record(draft: &mut ControllerDecisionBuilder, broker: BrokerId) {
    let Some(registration) = draft.image.brokers.get(&broker).filter(|registration| !registration.fenced) else {
        return;
    };
    draft.push_record(MetadataRecord::BrokerRegistrationChange {
        broker,
        broker_epoch: registration.broker_epoch,
        fenced: Some(true),
        in_controlled_shutdown: None,
    });
}

/// The broker is no longer part of the cluster.
pub(super) fn on_broker_unregistered(draft: &mut ControllerDecisionBuilder, broker: BrokerId) {
    draft.set_broker_active(broker, false);
    draft.change_all_partitions(
        |partition| [&partition.isr, &partition.elr, &partition.last_in_sync].iter().any(|list| list.contains(&broker)),
        |_, change| {
            change.isr.retain(|member| *member != broker);
            change.unclean.push(broker);
            change.unregistered.push(broker);
        },
    );
}
