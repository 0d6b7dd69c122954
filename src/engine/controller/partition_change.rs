//! Computes one change of a partition: from what has happened (a fenced broker, a leader's request,
//! a reassignment) to the next state, by Kafka's rules (`PartitionChangeBuilder`): the leader, the
//! eligible leaders (KIP-966), and the epochs. The election is in `elect_leader`.
//!
//! Invariants of every result: the leader is in the ISR. ISR and ELR are disjoint and have only
//! replicas. The ELR is empty unless the ISR is smaller than the effective `min.insync.replicas`.
//! The partition epoch rises by one. The leader epoch rises by one exactly if the leader has
//! changed or was elected from outside the ISR, a replica was removed, or a damaged replica
//! restarts on a running broker.
//!
//! It does not decide what to change, and has no access to brokers and topics: the caller passes a
//! predicate for possible leaders.

use crate::controller::last_resort::{leader_after_total_loss, leader_of_last_resort};
use crate::controller::record::{DamagedReplica, PartitionState};
use crate::mutate::Mutate;
use crate::observe::PartitionElectionReason;
use kafkarium_base::mutant::Mutant;
use kafkarium_protocol::ids::BrokerId;

/// How a leader may be chosen.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum LeaderElectionType {
    /// The current leader, else the first in-sync replica.
    InSync,
    /// The preferred leader before the current one.
    Preferred,
    /// As [`LeaderElectionType::InSync`], but rather a replica that is not in sync than none.
    Unclean,
}

/// The rules for a partition, from the topic's configuration and the features.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct PartitionElectionRules {
    pub min_insync_replicas: i32,
    /// `unclean.leader.election.enable`.
    pub unclean_election: bool,
    /// The feature `eligible.leader.replicas.version` is on (KIP-966).
    pub has_elr: bool,
    /// The planted bug, if there is one.
    pub mutant: Option<Mutant>,
}

/// A partition's next state, with the reasons.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct PartitionChangeResult {
    /// The state, with raised epochs.
    pub state: PartitionState,
    /// Why the leader has changed; `None` if it has not.
    pub election: Option<PartitionElectionReason>,
    /// A reassignment is complete.
    pub is_reassigned: bool,
}

/// What a change shows about the partition's leader.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum LeaderActivity {
    /// Nothing: it may be dead without the controller knowing.
    Unknown,
    /// Its session has outlasted that of a follower, so it continues without that follower.
    OutlivedFollower,
    /// It has requested the ISR. So it continues without the others, and has also accepted its own
    /// log, which ends the damage of that log.
    RequestedIsr,
}

/// A change in progress. The methods `on_…` record what has happened, and
/// [`PartitionChangeBuilder::build`] derives the next state, with an election if one is needed.
pub(super) struct PartitionChangeBuilder<'a> {
    before: &'a PartitionState,
    rules: PartitionElectionRules,
    may_lead: &'a dyn Fn(BrokerId) -> bool,
    election: LeaderElectionType,

    // These begin as the fields of `before`, and become those of the next state.
    replicas: Vec<BrokerId>,
    isr: Vec<BrokerId>,
    elr: Vec<BrokerId>,
    last_in_sync: Vec<BrokerId>,
    adding: Vec<BrokerId>,
    removing: Vec<BrokerId>,
    damaged: Vec<DamagedReplica>,
    is_recovering: bool,

    /// Replicas that may have lost acknowledged records: they are no longer eligible.
    unclean: Vec<BrokerId>,
    /// Replicas with a new disk: not even the leader of last resort.
    wiped: Vec<BrokerId>,
    /// Replicas of unregistered brokers: the partition does not wait for their records.
    unregistered: Vec<BrokerId>,
    /// Replicas that leave the ISR together with all other members: no leader continues without
    /// them.
    left_together: Vec<BrokerId>,
    leader_activity: LeaderActivity,
    /// The leader epoch rises even if the leader and the replicas stay.
    bumps_leader_epoch: bool,
    /// No replica stays eligible.
    clears_elr: bool,
}

impl<'a> PartitionChangeBuilder<'a> {
    /// No change yet.
    pub(crate) fn new(
        before: &'a PartitionState,
        rules: PartitionElectionRules,
        may_lead: &'a dyn Fn(BrokerId) -> bool,
    ) -> PartitionChangeBuilder<'a> {
        PartitionChangeBuilder {
            before,
            rules,
            may_lead,
            election: if rules.unclean_election {
                LeaderElectionType::Unclean
            } else {
                LeaderElectionType::InSync
            },
            replicas: before.replicas.clone(),
            isr: before.isr.clone(),
            elr: before.elr.clone(),
            last_in_sync: before.last_in_sync.clone(),
            adding: before.adding.clone(),
            removing: before.removing.clone(),
            damaged: before.damaged.clone(),
            is_recovering: before.is_recovering,
            unclean: Vec::new(),
            wiped: Vec::new(),
            unregistered: Vec::new(),
            left_together: Vec::new(),
            leader_activity: LeaderActivity::Unknown,
            bumps_leader_epoch: false,
            clears_elr: false,
        }
    }

    /// A broker is fenced, or shuts down. It leaves the ISR, but keeps its records, so it can stay
    /// eligible.
    pub(crate) fn on_broker_fenced(&mut self, broker: BrokerId) {
        self.isr.retain(|member| *member != broker);
    }

    /// The session of a broker has expired, at the same time as those of all in `expired`.
    pub(crate) fn on_session_expired(&mut self, broker: BrokerId, expired: &[BrokerId]) {
        self.on_broker_fenced(broker);

        if self.before.isr.iter().all(|member| expired.contains(member)) {
            self.left_together.push(broker);
        } else if self.before.leader.is_some_and(|leader| !expired.contains(&leader)) {
            self.leader_activity = LeaderActivity::OutlivedFollower;
        }
    }

    /// A broker may have lost the end of its log (KIP-966). It leaves both the ISR and the ELR.
    pub(crate) fn on_unclean_shutdown(&mut self, broker: BrokerId) {
        self.on_broker_fenced(broker);
        self.unclean.push(broker);
    }

    /// A broker has returned with an empty disk, so it is no leader of last resort.
    pub(crate) fn on_disk_replaced(&mut self, broker: BrokerId) {
        self.wiped.push(broker);
    }

    /// A broker has left the cluster. It leaves ISR and ELR, and no election waits for its records.
    pub(crate) fn on_broker_unregistered(&mut self, broker: BrokerId) {
        self.on_unclean_shutdown(broker);
        self.unregistered.push(broker);
    }

    /// The leader requests an ISR (AlterPartition). `is_recovering` is whether it still recovers
    /// from an unclean election.
    pub(crate) fn on_leader_request(&mut self, isr: Vec<BrokerId>, is_recovering: bool) {
        self.isr = isr;
        self.is_recovering = is_recovering;
        self.leader_activity = LeaderActivity::RequestedIsr;
    }

    /// A replica lacks records that it once had. It leaves ISR and ELR.
    pub(crate) fn on_replica_damaged(&mut self, replica: DamagedReplica) {
        self.on_replica_intact(replica.broker);
        self.on_unclean_shutdown(replica.broker);
        self.damaged.push(replica);
    }

    /// A broker no longer reports its replica as damaged.
    pub(crate) fn on_replica_intact(&mut self, broker: BrokerId) {
        self.damaged.retain(|damaged| damaged.broker != broker);
    }

    /// A replica restarts on a running broker. That takes a new leader epoch, so that what it has
    /// reported to its leader in this one no longer counts.
    pub(crate) fn on_replica_restarted(&mut self) {
        self.bumps_leader_epoch = true;
    }

    /// A reassignment to the replicas `target` starts, and replaces one that is in progress.
    pub(crate) fn on_reassignment_started(&mut self, target: &[BrokerId]) {
        let original = original_replicas(self.before);
        self.adding =
            target.iter().copied().filter(|replica| !original.contains(replica)).collect();
        self.removing =
            self.replicas.iter().copied().filter(|replica| !target.contains(replica)).collect();
        self.adding.sort();
        self.removing.sort();

        // The old replicas stay until the new ones are in sync.
        self.replicas = target.iter().chain(&self.removing).copied().collect();
    }

    /// The reassignment is cancelled: the partition returns to the replicas that it had before.
    pub(crate) fn on_reassignment_cancelled(&mut self) {
        self.replicas = original_replicas(self.before);
        self.isr.retain(|member| self.replicas.contains(member));
        self.adding.clear();
        self.removing.clear();
    }

    /// An election of this type is requested, in place of the one that the topic's rules allow.
    pub(crate) fn on_election_requested(&mut self, election: LeaderElectionType) {
        self.election = election;
    }

    /// `min.insync.replicas` or the feature changes. The eligible replicas are known to have all
    /// committed records only under the old rule, so none stays eligible.
    pub(crate) fn on_elr_rule_changed(&mut self) {
        self.clears_elr = true;
    }

    /// The next state, with the election and the changes of the ELR that follow from what has
    /// happened; `None` if nothing changes.
    pub(crate) fn build(mut self) -> Option<PartitionChangeResult> {
        let is_reassigned = self.complete_reassignment();
        let min_isr = usize::try_from(self.rules.min_insync_replicas)
            .unwrap_or(0)
            .clamp(1, self.replicas.len().max(1));
        self.update_elr(min_isr);
        self.update_last_in_sync(min_isr);

        // A leader from outside the ISR starts a new epoch, even if the same broker has led before.
        let (leader, reason) = self.elect_leader();
        let is_from_isr =
            matches!(reason, PartitionElectionReason::InSync | PartitionElectionReason::Preferred);
        let has_new_leader = leader != self.before.leader || (leader.is_some() && !is_from_isr);
        if let Some(leader) = leader {
            self.add_elected_leader_to_isr(leader, reason, min_isr);
        }

        if self.isr.is_empty() && !self.rules.has_elr {
            // Without ELR the last member of the ISR stays in it, alive or not: only it is known to
            // have all records.
            let stays =
                |member: &BrokerId| self.replicas.contains(member) && !self.is_damaged(*member);
            self.isr = self.before.isr.iter().copied().filter(stays).collect();
        }
        if !self.needs_elr(min_isr) {
            self.elr.clear();
        }

        let has_lost_replica =
            self.before.replicas.iter().any(|replica| !self.replicas.contains(replica));
        let bumps_leader_epoch = has_new_leader || has_lost_replica || self.bumps_leader_epoch;
        let last_known_elr = self.last_known_elr(leader);
        let damaged = self.still_damaged_replicas(leader);
        let mut last_in_sync = self.last_in_sync;
        last_in_sync.retain(|replica| !self.isr.contains(replica) && !self.elr.contains(replica));

        // The partition epoch is raised only after the comparison has shown a change.
        let state = PartitionState {
            replicas: self.replicas,
            isr: self.isr,
            elr: self.elr,
            last_known_elr,
            adding: self.adding,
            removing: self.removing,
            leader,
            leader_epoch: self.before.leader_epoch + i32::from(bumps_leader_epoch),
            partition_epoch: self.before.partition_epoch,
            is_recovering: self.is_recovering,
            last_in_sync,
            damaged,
        };
        if state == *self.before {
            return None;
        }

        let reason = if is_reassigned && reason == PartitionElectionReason::InSync {
            PartitionElectionReason::Reassignment
        } else {
            reason
        };
        let state = PartitionState { partition_epoch: state.partition_epoch + 1, ..state };
        Some(PartitionChangeResult {
            state,
            election: has_new_leader.then_some(reason),
            is_reassigned,
        })
    }

    /// Makes a leader that was elected from outside the ISR its only member.
    fn add_elected_leader_to_isr(
        &mut self,
        leader: BrokerId,
        reason: PartitionElectionReason,
        min_isr: usize,
    ) {
        match reason {
            PartitionElectionReason::EligibleLeaderReplica => {
                self.isr = vec![leader];
                self.elr.retain(|replica| *replica != leader);
                if self.isr.len() >= min_isr {
                    // It may continue alone, so all others are behind it.
                    self.last_in_sync.clear();
                }
            }
            PartitionElectionReason::LastKnownLeader | PartitionElectionReason::Unclean => {
                self.isr = vec![leader];
                self.elr.clear();
                self.is_recovering = true;
            }
            _ => {}
        }
    }

    /// Completes a reassignment when the added replicas are in sync, and removes the old ones. A
    /// lower replication factor needs all remaining replicas in sync
    /// (`PartitionReassignmentReplicas`).
    ///
    /// Returns whether it has completed one.
    fn complete_reassignment(&mut self) -> bool {
        if self.adding.is_empty() && self.removing.is_empty() {
            return false;
        }

        let stays = |replica: &BrokerId| !self.removing.contains(replica);
        let replicas: Vec<BrokerId> = self.replicas.iter().copied().filter(stays).collect();
        let isr: Vec<BrokerId> = self.isr.iter().copied().filter(stays).collect();
        let required =
            if self.adding.len() < self.removing.len() { &replicas } else { &self.adding };
        if isr.is_empty() || !required.iter().all(|replica| isr.contains(replica)) {
            return false;
        }

        self.replicas = replicas;
        self.isr = isr;
        self.adding.clear();
        self.removing.clear();
        true
    }

    /// Whether the partition has eligible replicas: only with the feature, and while the ISR is
    /// below the minimum.
    fn needs_elr(&self, min_isr: usize) -> bool {
        let needs_elr = self.rules.has_elr && self.isr.len() < min_isr;
        self.rules
            .mutant
            .mutate(Mutant::EligibleReplicasNotCleared, needs_elr, || self.rules.has_elr)
    }

    /// A replica that leaves an ISR below the minimum stays eligible: the high watermark does not
    /// rise until the ISR is large enough again, so the replica has every committed record.
    fn update_elr(&mut self, min_isr: usize) {
        if self.clears_elr || !self.needs_elr(min_isr) {
            self.elr.clear();
            return;
        }

        for replica in &self.before.isr {
            if !self.elr.contains(replica) {
                self.elr.push(*replica);
            }
        }

        let isr = &self.isr;
        let unclean = &self.unclean;
        let replicas = &self.replicas;
        self.elr.retain(|replica| {
            !isr.contains(replica) && !unclean.contains(replica) && replicas.contains(replica)
        });
        self.elr.sort();
    }

    /// Whether a replica can lead without a loss: its broker is active, and it is in sync, or
    /// eligible while none is in sync.
    fn is_valid_leader(&self, replica: BrokerId) -> bool {
        let is_complete =
            self.isr.contains(&replica) || (self.isr.is_empty() && self.elr.contains(&replica));
        is_complete && (self.may_lead)(replica)
    }

    /// Chooses the leader, with the reason. It tries a clean election, then the leader of last
    /// resort, then an unclean election.
    fn elect_leader(&self) -> (Option<BrokerId>, PartitionElectionReason) {
        // A clean election takes the preferred replica if requested, else the current leader, else
        // the first valid one.
        let from_elr = self.isr.is_empty();
        let clean_reason = if from_elr {
            PartitionElectionReason::EligibleLeaderReplica
        } else {
            PartitionElectionReason::InSync
        };
        if self.election == LeaderElectionType::Preferred
            && let Some(preferred) =
                self.replicas.first().copied().filter(|replica| self.is_valid_leader(*replica))
        {
            return (
                Some(preferred),
                if from_elr { clean_reason } else { PartitionElectionReason::Preferred },
            );
        }
        if let Some(leader) = self.before.leader.filter(|leader| self.is_valid_leader(*leader)) {
            return (Some(leader), clean_reason);
        }
        if let Some(first) =
            self.replicas.iter().copied().find(|replica| self.is_valid_leader(*replica))
        {
            return (Some(first), clean_reason);
        }

        if self.needs_last_resort_leader() {
            if let Some(last_known) = self.last_resort_leader() {
                return (Some(last_known), PartitionElectionReason::LastKnownLeader);
            }
            let survivor = leader_after_total_loss(
                self.last_complete_replicas(),
                &self.replicas,
                &self.damaged,
                self.may_lead,
            );
            if survivor.is_some() {
                return (survivor, PartitionElectionReason::Unclean);
            }
        }

        // An unclean election takes a damaged replica only if there is no other kind.
        let is_unclean_allowed = self.election == LeaderElectionType::Unclean;
        let is_unclean_allowed =
            self.rules.mutant.mutate(Mutant::LeaderOutsideIsr, is_unclean_allowed, || true);

        let are_all_damaged = self.replicas.iter().all(|replica| self.is_damaged(*replica));
        let is_unclean_candidate = |replica: &BrokerId| {
            (self.may_lead)(*replica) && (are_all_damaged || !self.is_damaged(*replica))
        };
        if is_unclean_allowed
            && let Some(any) = self.replicas.iter().copied().find(is_unclean_candidate)
        {
            return (Some(any), PartitionElectionReason::Unclean);
        }

        (None, PartitionElectionReason::NoneEligible)
    }

    /// The replicas that count as damaged in an election.
    fn effective_damaged_replicas(&self) -> &[DamagedReplica] {
        self.rules.mutant.mutate(Mutant::DamagedLeaderFirst, &self.damaged[..], || &[])
    }

    /// Whether no replica is in sync or eligible, and the last leader is absent or damaged.
    fn needs_last_resort_leader(&self) -> bool {
        let is_lost = |broker: BrokerId| {
            self.effective_damaged_replicas().iter().any(|damaged| damaged.broker == broker)
        };
        self.allows_last_resort_leader()
            && self.isr.is_empty()
            && self.elr.is_empty()
            && self.before.leader.is_none_or(is_lost)
    }

    /// The replicas last known to be complete: the last leader, then those that left last.
    fn last_complete_replicas(&self) -> impl Iterator<Item = BrokerId> {
        let led_last = self.before.last_known_elr.first().filter(|last| !self.wiped.contains(last));
        led_last.into_iter().chain(self.last_in_sync.iter().rev()).copied()
    }

    /// The leader of last resort, if it may lead now.
    fn last_resort_leader(&self) -> Option<BrokerId> {
        leader_of_last_resort(
            self.last_complete_replicas(),
            &self.replicas,
            self.effective_damaged_replicas(),
        )
        .filter(|last| (self.may_lead)(*last))
    }

    /// Whether there can be a leader of last resort. Without ELR, there is one only if a replica is
    /// damaged.
    fn allows_last_resort_leader(&self) -> bool {
        self.rules.has_elr || !self.damaged.is_empty()
    }

    /// The last leader of a partition that has none now, as the leader of last resort. Empty if
    /// there is a `leader`.
    fn last_known_elr(&self, leader: Option<BrokerId>) -> Vec<BrokerId> {
        if leader.is_some() || !self.allows_last_resort_leader() {
            return Vec::new();
        }

        let mut last_known = match self.before.leader {
            Some(last_leader) if self.isr.is_empty() => vec![last_leader],
            _ => self.before.last_known_elr.clone(),
        };
        last_known
            .retain(|replica| self.replicas.contains(replica) && !self.wiped.contains(replica));
        last_known
    }

    fn is_damaged(&self, replica: BrokerId) -> bool {
        self.damaged.iter().any(|damaged| damaged.broker == replica)
    }

    /// Records the replicas that left ISR or ELR without known damage, including those that leave
    /// now, until a leader continues without them.
    fn update_last_in_sync(&mut self, min_isr: usize) {
        let has_leader_continued =
            self.leader_activity != LeaderActivity::Unknown && self.isr.len() >= min_isr;
        if has_leader_continued {
            self.last_in_sync.clear();
            return;
        }

        // The list is in order of leaving, so a replica that is already in it moves to the end.
        let mut last_in_sync = std::mem::take(&mut self.last_in_sync);
        let was_complete = |replica: &&BrokerId| {
            self.before.isr.contains(replica) || self.before.elr.contains(replica)
        };
        for replica in self.unclean.iter().chain(&self.left_together).filter(was_complete) {
            last_in_sync.retain(|known| known != replica);
            last_in_sync.push(*replica);
        }

        last_in_sync.retain(|replica| {
            let is_lost = self.wiped.contains(replica) || self.unregistered.contains(replica);
            self.replicas.contains(replica) && !is_lost && !self.is_damaged(*replica)
        });
        self.last_in_sync = last_in_sync;
    }

    /// The replicas that stay damaged: those not in sync, and a leader that is alone in its ISR,
    /// until it requests an ISR.
    fn still_damaged_replicas(&self, leader: Option<BrokerId>) -> Vec<DamagedReplica> {
        let has_requested_isr = self.leader_activity == LeaderActivity::RequestedIsr;
        let is_sole_leader = |replica: BrokerId| {
            leader == Some(replica) && self.isr == [replica] && !has_requested_isr
        };
        let mut damaged = self.damaged.clone();
        damaged.retain(|DamagedReplica { broker, .. }| {
            self.replicas.contains(broker)
                && (!self.isr.contains(broker) || is_sole_leader(*broker))
        });
        damaged
    }
}

/// The replicas without those that a reassignment is adding.
pub(super) fn original_replicas(partition: &PartitionState) -> Vec<BrokerId> {
    partition
        .replicas
        .iter()
        .copied()
        .filter(|replica| !partition.adding.contains(replica))
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    const RULES: PartitionElectionRules = PartitionElectionRules {
        min_insync_replicas: 2,
        unclean_election: false,
        has_elr: true,
        mutant: None,
    };

    fn ids(numbers: &[i32]) -> Vec<BrokerId> {
        numbers.iter().copied().map(BrokerId).collect()
    }

    fn three_replicas() -> PartitionState {
        PartitionState::new(ids(&[1, 2, 3]), ids(&[1, 2, 3]))
    }

    fn change(
        before: &PartitionState,
        rules: PartitionElectionRules,
        alive: &[i32],
        isr: &[i32],
    ) -> Option<PartitionChangeResult> {
        let alive = ids(alive);
        let may_lead = |replica: BrokerId| alive.contains(&replica);
        let mut change = PartitionChangeBuilder::new(before, rules, &may_lead);
        change.isr = ids(isr);
        change.build()
    }

    #[test]
    fn a_change_that_changes_nothing_is_none() {
        assert_eq!(change(&three_replicas(), RULES, &[1, 2, 3], &[1, 2, 3]), None);
    }

    #[test]
    fn an_isr_that_shrinks_raises_the_partition_epoch_only() {
        let changed = change(&three_replicas(), RULES, &[1, 2, 3], &[1, 3]).expect("it shrank");
        assert_eq!((changed.state.leader_epoch, changed.state.partition_epoch), (0, 1));
        assert_eq!((changed.state.isr, changed.state.elr), (ids(&[1, 3]), vec![]));
        assert_eq!(changed.election, None);
    }

    #[test]
    fn the_first_in_sync_replica_in_replica_order_takes_over() {
        let mut before = three_replicas();
        before.isr = ids(&[3, 2, 1]);
        let changed = change(&before, RULES, &[2, 3], &[3, 2]).expect("the leader is gone");
        assert_eq!(changed.state.leader, Some(BrokerId(2)));
        assert_eq!((changed.state.leader_epoch, changed.state.partition_epoch), (1, 1));
        assert_eq!(changed.election, Some(PartitionElectionReason::InSync));
    }

    #[test]
    fn a_replica_that_leaves_an_isr_below_the_minimum_stays_eligible() {
        let one_left = change(&three_replicas(), RULES, &[1, 2], &[1, 2]).expect("3 left").state;
        assert!(one_left.elr.is_empty(), "two are enough");
        let two_left = change(&one_left, RULES, &[1], &[1]).expect("2 left").state;
        assert_eq!((&two_left.isr, &two_left.elr), (&ids(&[1]), &ids(&[2])));
        let all_left = change(&two_left, RULES, &[], &[]).expect("1 left").state;
        assert_eq!((&all_left.isr, &all_left.elr), (&vec![], &ids(&[1, 2])));
        assert_eq!((all_left.leader, &all_left.last_known_elr), (None, &ids(&[1])));
    }

    #[test]
    fn an_eligible_replica_leads_only_when_the_isr_is_empty() {
        let before = PartitionState { isr: ids(&[1]), elr: ids(&[2]), ..three_replicas() };
        let changed = change(&before, RULES, &[2, 3], &[]).expect("the leader is gone");
        assert_eq!(changed.state.leader, Some(BrokerId(2)));
        assert_eq!((changed.state.isr, changed.state.elr), (ids(&[2]), ids(&[1])));
        assert_eq!(changed.election, Some(PartitionElectionReason::EligibleLeaderReplica));
        assert!(!changed.state.is_recovering, "it has every acknowledged record");
        // While an unreachable replica is in sync, the eligible one does not lead.
        let unreachable = change(&before, RULES, &[2, 3], &[1]).expect("the leader is gone");
        assert_eq!(unreachable.state.leader, None);
    }

    #[test]
    fn the_elr_is_cleared_as_soon_as_the_isr_is_large_enough() {
        let before = PartitionState { isr: ids(&[1]), elr: ids(&[2]), ..three_replicas() };
        let changed = change(&before, RULES, &[1, 2, 3], &[1, 3]).expect("3 joined");
        assert!(changed.state.elr.is_empty());
    }

    #[test]
    fn a_replica_that_stopped_uncleanly_leaves_isr_and_elr() {
        let before =
            PartitionState { isr: vec![], elr: ids(&[1, 2]), leader: None, ..three_replicas() };
        let may_lead = |_| false;
        let mut change = PartitionChangeBuilder::new(&before, RULES, &may_lead);
        change.on_unclean_shutdown(BrokerId(1));
        let changed = change.build().expect("1 lost its place");
        assert_eq!(changed.state.elr, ids(&[2]));
    }

    #[test]
    fn without_eligible_replicas_the_last_known_leader_returns_and_recovers() {
        let before = PartitionState {
            isr: vec![],
            leader: None,
            last_known_elr: ids(&[1]),
            ..three_replicas()
        };
        assert_eq!(change(&before, RULES, &[2, 3], &[]), None, "others do not");
        let changed = change(&before, RULES, &[1, 2], &[]).expect("it is back");
        assert_eq!(changed.state.leader, Some(BrokerId(1)));
        assert_eq!(changed.election, Some(PartitionElectionReason::LastKnownLeader));
        assert!(changed.state.is_recovering && changed.state.last_known_elr.is_empty());
        assert_eq!(changed.state.isr, ids(&[1]));
    }

    #[test]
    fn an_unclean_election_needs_to_be_allowed_and_empties_the_elr() {
        let before =
            PartitionState { isr: vec![], elr: ids(&[1]), leader: None, ..three_replicas() };
        assert_eq!(change(&before, RULES, &[3], &[]), None);
        let changed =
            change(&before, PartitionElectionRules { unclean_election: true, ..RULES }, &[3], &[])
                .expect("3 may");
        assert_eq!(changed.state.leader, Some(BrokerId(3)));
        assert_eq!((changed.state.isr, changed.state.elr), (ids(&[3]), vec![]));
        assert_eq!(changed.election, Some(PartitionElectionReason::Unclean));
        assert!(changed.state.is_recovering);
    }

    #[test]
    fn without_elr_the_last_member_of_the_isr_stays_in_it() {
        let before = PartitionState { isr: ids(&[1]), ..three_replicas() };
        let changed =
            change(&before, PartitionElectionRules { has_elr: false, ..RULES }, &[2, 3], &[])
                .expect("nobody leads");
        assert_eq!((changed.state.isr, changed.state.leader), (ids(&[1]), None));
        assert!(changed.state.elr.is_empty());
    }

    #[test]
    fn a_minimum_above_the_number_of_replicas_counts_as_all_of_them() {
        let before = PartitionState::new(ids(&[1]), ids(&[1]));
        let rules = PartitionElectionRules { min_insync_replicas: 3, ..RULES };
        assert_eq!(before.effective_min_isr(3), 1);
        assert_eq!(change(&before, rules, &[1], &[1]), None);
    }

    #[test]
    fn a_preferred_election_picks_the_in_sync_preferred_leader() {
        let before = PartitionState { leader: Some(BrokerId(2)), ..three_replicas() };
        let may_lead = |_| true;
        let mut change = PartitionChangeBuilder::new(&before, RULES, &may_lead);
        change.on_election_requested(LeaderElectionType::Preferred);
        let changed = change.build().expect("1 is in sync");
        assert_eq!(changed.state.leader, Some(BrokerId(1)));
        assert_eq!(changed.election, Some(PartitionElectionReason::Preferred));
    }

    #[test]
    fn a_reassignment_ends_when_every_target_is_in_sync_and_moves_the_leader_if_it_goes() {
        let before = PartitionState {
            replicas: ids(&[2, 3, 4, 1]),
            adding: ids(&[4]),
            removing: ids(&[1]),
            ..three_replicas()
        };
        let waiting = change(&before, RULES, &[1, 2, 3, 4], &[1, 2]).expect("the ISR shrank");
        assert!(!waiting.is_reassigned);
        let done = change(&before, RULES, &[1, 2, 3, 4], &[1, 2, 3, 4]).expect("4 is in sync");
        assert!(done.is_reassigned);
        assert_eq!((done.state.replicas, done.state.isr), (ids(&[2, 3, 4]), ids(&[2, 3, 4])));
        assert_eq!((done.state.leader, done.state.leader_epoch), (Some(BrokerId(2)), 1));
        assert_eq!(done.election, Some(PartitionElectionReason::Reassignment));
        assert!(
            done.state.elr.is_empty()
                && done.state.adding.is_empty()
                && done.state.removing.is_empty()
        );
    }

    #[test]
    fn without_elr_a_cancelled_reassignment_leaves_no_added_replica_in_the_isr() {
        let before = PartitionState {
            adding: ids(&[2, 3]),
            removing: ids(&[1]),
            ..PartitionState::new(ids(&[2, 3, 1]), ids(&[2]))
        };
        let rules = PartitionElectionRules { unclean_election: true, has_elr: false, ..RULES };
        let may_lead = |replica: BrokerId| replica == BrokerId(2);
        let mut change = PartitionChangeBuilder::new(&before, rules, &may_lead);
        change.on_reassignment_cancelled();
        let state = change.build().expect("the replicas change").state;
        assert_eq!((state.replicas, state.isr, state.leader), (ids(&[1]), vec![], None));
    }

    #[test]
    fn a_replica_that_is_taken_away_raises_the_leader_epoch_though_the_leader_stays() {
        let before = PartitionState { removing: ids(&[3]), ..three_replicas() };
        let done = change(&before, RULES, &[1, 2, 3], &[1, 2]).expect("3 goes");
        assert_eq!((done.state.leader, done.state.leader_epoch), (Some(BrokerId(1)), 1));
        assert_eq!(done.election, None);
    }
}
