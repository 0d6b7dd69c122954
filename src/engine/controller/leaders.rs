//! Changes partitions when a broker leaves or returns
//! (`ReplicationControlManager.generateLeaderAndIsrUpdates`): removes the broker from ISRs and
//! elects other leaders, or lets it lead partitions without a leader.
//!
//! This can concern thousands of partitions, and heartbeats must not wait. So each step changes a
//! part of them, and the rest is a [`LeaderAndIsrSweep`].
//!
//! Invariants: after a sweep with any cause except [`BulkPartitionChangeCause::BrokerUnfenced`] and
//! [`BulkPartitionChangeCause::Leaderless`] the brokers lead nothing and are in no ISR (without ELR
//! they stay in an ISR that would be empty). A broker counts as absent from the start of such a
//! sweep, and is fenced only when it has left the last ISR. The next controller repeats an
//! unfinished sweep if its cause still holds, and always runs one for
//! [`BulkPartitionChangeCause::Leaderless`].
//!
//! Not here: elections on request ([`super::elections`]).

use crate::controller::decision_builder::{
    BulkPartitionChangeCause, ControllerDecisionBuilder, LeaderAndIsrSweep,
};
use crate::controller::partition_change::{LeaderElectionType, PartitionElectionRules};
use crate::controller::record::{MetadataRecord, PartitionState};
use crate::mutate::Mutate;
use crate::observe::{EventKind, FailoverDifference};
use kafkarium_base::mutant::Mutant;
use kafkarium_protocol::ids::{BrokerId, PartitionId};

impl LeaderAndIsrSweep {
    /// A sweep from the first partition on.
    pub(crate) fn new(cause: BulkPartitionChangeCause) -> LeaderAndIsrSweep {
        LeaderAndIsrSweep { cause, fences_brokers: false, resume_at: None }
    }

    /// A sweep from the first partition on, whose brokers are fenced at its end.
    pub(crate) fn with_fencing(cause: BulkPartitionChangeCause) -> LeaderAndIsrSweep {
        LeaderAndIsrSweep { fences_brokers: true, ..LeaderAndIsrSweep::new(cause) }
    }

    /// The brokers that its cause names.
    pub(crate) fn brokers(&self) -> &[BrokerId] {
        match &self.cause {
            BulkPartitionChangeCause::BrokerLeft(broker)
            | BulkPartitionChangeCause::UncleanRestart { broker, .. }
            | BulkPartitionChangeCause::BrokerUnfenced(broker) => std::slice::from_ref(broker),
            BulkPartitionChangeCause::SessionsExpired { brokers, .. } => brokers,
            BulkPartitionChangeCause::Leaderless | BulkPartitionChangeCause::UncleanElection => &[],
        }
    }

    /// The brokers that count as absent until it is complete.
    pub(crate) fn leaving_brokers(&self) -> &[BrokerId] {
        if matches!(self.cause, BulkPartitionChangeCause::BrokerUnfenced(_)) {
            &[]
        } else {
            self.brokers()
        }
    }

    /// Changes the next batch of partitions. Returns whether that was the last one; if not, a later
    /// step continues.
    pub(crate) fn run_batch(mut self, draft: &mut ControllerDecisionBuilder) -> bool {
        let is_done = self.advance_one_batch(draft);
        let may_fence = is_done;
        let may_fence = draft.config.mutate(Mutant::FencedBeforeItHasLeft, may_fence, || true);

        if self.fences_brokers && may_fence {
            for broker in self.brokers() {
                write_fencing_record(draft, *broker);
            }
        }

        if !is_done {
            draft.defer_sweep(self);
        }
        is_done
    }

    /// Changes the first batch of partitions for a broker that registers. Returns whether that was
    /// the last one; then the new registration fences the broker. Otherwise later steps continue,
    /// and fence the old registration at the end.
    pub(crate) fn run_before_registration(
        mut self,
        draft: &mut ControllerDecisionBuilder,
        was_unfenced: bool,
    ) -> bool {
        let is_done = self.advance_one_batch(draft);
        if !is_done {
            self.fences_brokers = was_unfenced;
            draft.defer_sweep(self);
        }
        is_done
    }

    /// Changes the next batch of partitions, and notes where to continue. Returns whether none is
    /// left.
    fn advance_one_batch(&mut self, draft: &mut ControllerDecisionBuilder) -> bool {
        // An unfenced broker is marked as active only for the first batch, because it may have left
        // again since.
        let is_unfencing = matches!(self.cause, BulkPartitionChangeCause::BrokerUnfenced(_));
        let is_first_batch = self.resume_at.is_none();
        if !is_unfencing || is_first_batch {
            for broker in self.brokers() {
                draft.set_broker_active(*broker, is_unfencing);
            }
        }

        self.resume_at = self.change_partitions(draft);
        self.resume_at.is_none()
    }

    /// Changes one batch of the partitions that the cause affects. Returns the partition to
    /// continue with.
    fn change_partitions(&self, draft: &mut ControllerDecisionBuilder) -> Option<PartitionId> {
        match &self.cause {
            BulkPartitionChangeCause::BrokerLeft(broker) => draft.change_partition_batch(
                self.resume_at,
                |partition| partition.isr.contains(broker),
                |draft, id, rules| {
                    draft.change_partition(id, rules, |change| change.on_broker_fenced(*broker));
                },
            ),
            BulkPartitionChangeCause::SessionsExpired { brokers, unclean } => draft
                .change_partition_batch(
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
                elect_by_topic_rules,
            ),
            BulkPartitionChangeCause::Leaderless => draft.change_partition_batch(
                self.resume_at,
                |partition| partition.leader.is_none(),
                |draft, id, rules| {
                    draft.change_partition(id, rules, |change| {
                        change.on_election_requested(LeaderElectionType::InSync);
                    });
                },
            ),
            BulkPartitionChangeCause::UncleanElection => draft.change_partition_batch(
                self.resume_at,
                |partition| partition.leader.is_none(),
                elect_by_topic_rules,
            ),
        }
    }
}

/// Holds the election that the topic's rules allow. Every change includes it, so an empty one is
/// enough.
fn elect_by_topic_rules(
    draft: &mut ControllerDecisionBuilder,
    id: PartitionId,
    rules: PartitionElectionRules,
) {
    draft.change_partition(id, rules, |_| ());
}

/// Removes the `expired` brokers from an ISR, one after the other. The changes are merged, so the
/// states in between are never visible. Those in `unclean` do not become eligible.
fn remove_expired_from_isr(
    draft: &mut ControllerDecisionBuilder,
    id: PartitionId,
    rules: PartitionElectionRules,
    expired: &[BrokerId],
    unclean: &[BrokerId],
) {
    draft.merge_partition_changes(id, |draft| {
        let removal_order = draft
            .partition(id)
            .map_or_else(Vec::new, |partition| isr_removal_order(partition, expired));
        for (position, broker) in removal_order.iter().enumerate() {
            // Those that leave later still count as active in this step.
            for (other_position, other) in removal_order.iter().enumerate() {
                draft.set_broker_active(*other, other_position > position);
            }

            if !draft.partition(id).is_some_and(|partition| partition.isr.contains(broker)) {
                continue;
            }
            draft.change_partition(id, rules, |change| {
                change.on_session_expired(*broker, &removal_order);
                if unclean.contains(broker) {
                    change.on_unclean_shutdown(*broker);
                }
            });
        }
    });
}

/// The expired replicas in the order in which they leave the ISR. The leader has at least the
/// records of the others, so it leaves last and is the first to lead again. The preferred replicas
/// leave just before it.
fn isr_removal_order(partition: &PartitionState, expired: &[BrokerId]) -> Vec<BrokerId> {
    let followers =
        partition.replicas.iter().rev().filter(|replica| partition.leader != Some(**replica));
    followers
        .chain(&partition.leader)
        .copied()
        .filter(|replica| expired.contains(replica))
        .collect()
}

/// Removes a broker that may have lost records from ISR and ELR, in one batch of partitions. With a
/// new disk it is no leader of last resort either. Returns the partition to continue with.
fn remove_unclean_broker_replicas(
    draft: &mut ControllerDecisionBuilder,
    from: Option<PartitionId>,
    broker: BrokerId,
    is_wiped: bool,
) -> Option<PartitionId> {
    let leaves_elr = true;
    let leaves_elr = draft.config.mutate(Mutant::UncleanReplicaStaysEligible, leaves_elr, || false);
    let leaves_last_in_sync = is_wiped && draft.has_elr();
    let leaves_last_in_sync =
        draft.config.mutate(Mutant::WipedReplicaKeepsClaim, leaves_last_in_sync, || false);

    let is_affected = |partition: &PartitionState| {
        partition.isr.contains(&broker)
            || (leaves_elr && partition.elr.contains(&broker))
            || (is_wiped && partition.last_known_elr.contains(&broker))
            || (leaves_last_in_sync && partition.last_in_sync.contains(&broker))
    };

    draft.change_partition_batch(from, is_affected, |draft, id, rules| {
        if is_wiped
            && draft
                .partition(id)
                .is_some_and(|partition| partition.last_known_elr.contains(&broker))
        {
            draft.emit_event(EventKind::KafkaDiffers {
                partition: id,
                difference: FailoverDifference::EmptyLeaderExcluded(broker),
            });
        }

        draft.change_partition(id, rules, |change| {
            change.on_broker_fenced(broker);
            if leaves_elr {
                change.on_unclean_shutdown(broker);
            }
            if is_wiped {
                change.on_disk_replaced(broker);
            }
        });
    })
}

/// Fences a broker that has left the ISRs.
fn write_fencing_record(draft: &mut ControllerDecisionBuilder, broker: BrokerId) {
    let Some(registration) =
        draft.image.brokers.get(&broker).filter(|registration| !registration.fenced)
    else {
        return;
    };
    draft.push_record(MetadataRecord::BrokerRegistrationChange {
        broker,
        broker_epoch: registration.broker_epoch,
        fenced: Some(true),
        in_controlled_shutdown: None,
    });
}

/// Removes a broker that leaves the cluster from every ISR and ELR, and from the replicas that were
/// last in sync. It stays the last known leader, in case it returns with the same disk.
pub(super) fn on_broker_unregistered(draft: &mut ControllerDecisionBuilder, broker: BrokerId) {
    draft.set_broker_active(broker, false);
    draft.change_all_partitions(
        |partition| {
            [&partition.isr, &partition.elr, &partition.last_in_sync]
                .iter()
                .any(|list| list.contains(&broker))
        },
        |_, change| change.on_broker_unregistered(broker),
    );
}
