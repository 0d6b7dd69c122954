//! `drain`: removes leaders, and unless `--leaders` is given replicas too, from brokers.
//!
//! Invariants: before replicas of a drained broker are copied, in-sync replicas elsewhere take over
//! as leaders. A drain fails if it has to leave a leader, or a partition that moves elsewhere.
//!
//! Not here: the new replicas (`placement`), and the reply (`results`).

use super::results::{DrainProgress, Moves};
use super::{StartedReassignment, fetch_placement, start_plan};
use crate::partitions::RejectedMoves;
use crate::{AdminError, Transport, partitions};
use kafkarium_command::placement::{
    ClusterReplicaPlacement, CurrentPartitionPlacement, ReassignmentGoal, ReassignmentPlan,
    same_brokers,
};
use kafkarium_command::{PartitionArg, ReassignOptions};
use kafkarium_protocol::error::ErrorCode;
use kafkarium_protocol::ids::BrokerId;
use std::collections::BTreeSet;
use std::time::Duration;

/// Pause between two checks whether moves have ended.
const POLL_INTERVAL: Duration = Duration::from_millis(100);

/// What a drain has to do.
pub(super) struct BrokerDrain<'a> {
    pub(super) brokers: &'a [BrokerId],
    pub(super) only_leaders: bool,
    /// Whether the reply waits for the replicas too, as long as there is time.
    pub(super) waits: bool,
}

impl BrokerDrain<'_> {
    /// Starts the moves of a drain, and waits until the drained brokers lead nothing. Returns the
    /// progress, and the reassigner if it still has work.
    pub(super) fn start(
        &self,
        layout: &ClusterReplicaPlacement,
        plan: ReassignmentPlan,
        transport: &mut dyn Transport,
    ) -> Result<StartedReassignment<'static>, AdminError> {
        if plan.batch_size < plan.moves.len() {
            // All leaders move at once; the replicas then move in batches.
            // Kafka refuses a new order with a cordoned broker, but not the moves away from it.
            if let Err(error) = self.reorder_replicas(layout, |_| true, transport)
                && error.code != Some(ErrorCode::InvalidReplicaAssignment)
            {
                return Err(error);
            }
            self.move_leaders_away(layout, transport);
        }

        let mut reassigner = start_plan(&plan, transport)?;
        self.move_leaders_away(layout, transport);
        let rejected = reassigner.as_ref().map(|one| one.rejected_moves().clone());
        let rejected = rejected.unwrap_or_default();
        let (now, copies) = self.wait_until_drained(&plan, &rejected, transport)?;

        let is_touched = |held: &&CurrentPartitionPlacement| {
            self.has_drained(&held.replicas) || self.has_drained(&held.removing)
        };
        let touched = layout.partitions.iter().filter(is_touched).count();
        let accepted =
            plan.moves.iter().filter(|one| !rejected.contains_key(&one.current.partition));
        let moved = accepted.filter(|planned| !self.has_drained(&planned.to)).count();
        let copies = if self.waits { copies } else { moved };
        let progress = DrainProgress {
            brokers: self.brokers.to_vec(),
            only_leaders: self.only_leaders,
            leads: self.led_partitions(&now).count(),
            stuck_leaders: self.find_stuck_leaders(&now, &plan, &rejected),
            moved,
            copies,
            kept: touched - moved - plan.moving_elsewhere.len() - rejected.len(),
        };

        // A reassigner stays for its later batches, its elections, and the removal of its
        // throttles.
        let is_copying = plan.new_replica_count() > 0 && (!self.waits || progress.leads > 0);
        reassigner.take_if(|reassigner| {
            copies == 0
                && !is_copying
                && reassigner.rejected_moves().is_empty()
                && !reassigner.has_set_throttles()
        });
        Ok((Moves::Drained(progress, plan), reassigner))
    }

    fn has_drained(&self, replicas: &[BrokerId]) -> bool {
        replicas.iter().any(|replica| self.brokers.contains(replica))
    }

    /// The partitions that the drained brokers lead.
    fn led_partitions<'a>(
        &self,
        layout: &'a ClusterReplicaPlacement,
    ) -> impl Iterator<Item = &'a CurrentPartitionPlacement> {
        layout.partitions.iter().filter(|held| self.has_drained(held.leader.as_slice()))
    }

    /// Makes other brokers the preferred leaders of the selected partitions, without copying any
    /// replica. Returns the partitions whose order has changed.
    fn reorder_replicas(
        &self,
        layout: &ClusterReplicaPlacement,
        is_selected: impl Fn(&CurrentPartitionPlacement) -> bool,
        transport: &mut dyn Transport,
    ) -> Result<Vec<PartitionArg>, AdminError> {
        let goal = ReassignmentGoal::Drain { brokers: self.brokers, only_leaders: true };
        let mut planned = layout.plan(&goal, &ReassignOptions::default())?.moves;
        planned.retain(|one| is_selected(&one.current));

        let moves: Vec<_> =
            planned.iter().map(|one| (&one.current.partition, Some(one.to.as_slice()))).collect();
        if !moves.is_empty() {
            partitions::alter_reassignments(&moves, &layout.cordoned, transport)?;
        }
        Ok(planned.into_iter().map(|one| one.current.partition).collect())
    }

    /// Elects other leaders where the planned ones have left the ISR. A broker that has just failed
    /// looks in sync until it is fenced, so a plan can choose it.
    fn replace_failed_successors(
        &self,
        now: &ClusterReplicaPlacement,
        plan: &ReassignmentPlan,
        transport: &mut dyn Transport,
    ) {
        // Old metadata of a partition that changes its brokers would bring the former ones back.
        let relocated =
            plan.moves.iter().filter(|one| !same_brokers(&one.to, &one.current.replicas));
        let relocated = BTreeSet::from_iter(relocated.map(|one| &one.current.partition));
        let lacks_successor = |held: &CurrentPartitionPlacement| {
            self.has_drained(held.leader.as_slice())
                && held.replicas.first().is_some_and(|first| !held.in_sync.contains(first))
                && !relocated.contains(&held.partition)
        };

        // If this fails, the reply names the leaders that are left.
        if now.partitions.iter().any(lacks_successor)
            && let Ok(reordered) = self.reorder_replicas(now, lacks_successor, transport)
        {
            partitions::try_elect_preferred(&reordered, transport);
        }
    }

    /// Elects the preferred leaders of their partitions, which are other brokers now.
    fn move_leaders_away(&self, layout: &ClusterReplicaPlacement, transport: &mut dyn Transport) {
        let led = self.led_partitions(layout).map(|held| held.partition.clone());
        partitions::try_elect_preferred(&Vec::from_iter(led), transport);
    }

    /// Waits, as long as there is time, until the drained brokers lead nothing and, if required,
    /// until their replicas are copied. Returns the placement, and the number of unfinished copies.
    /// It does not wait for the `rejected` moves.
    fn wait_until_drained(
        &self,
        plan: &ReassignmentPlan,
        rejected: &RejectedMoves,
        transport: &mut dyn Transport,
    ) -> Result<(ClusterReplicaPlacement, usize), AdminError> {
        loop {
            let now = fetch_placement(transport)?;
            let running = partitions::fetch_running_moves(transport)?;
            let leaving = running.values().filter(|running| self.has_drained(&running.removing));
            let copies = if self.only_leaders { 0 } else { leaving.count() };

            self.replace_failed_successors(&now, plan, transport);

            let has_handed_over =
                self.led_partitions(&now).all(|held| rejected.contains_key(&held.partition));
            let is_settled = has_handed_over && (copies == 0 || !self.waits);
            if is_settled || !transport.wait_before_retry(POLL_INTERVAL) {
                return Ok((now, copies));
            }
        }
    }

    /// The partitions whose leaders no running or planned move takes away.
    fn find_stuck_leaders(
        &self,
        now: &ClusterReplicaPlacement,
        plan: &ReassignmentPlan,
        rejected: &RejectedMoves,
    ) -> Vec<PartitionArg> {
        // A move that copies data ends with the election of its first replica.
        let handovers = plan.moves.iter().filter(|planned| {
            planned.added_replicas().next().is_some() && !self.has_drained(&planned.to[..1])
        });
        let mut planned = BTreeSet::from_iter(handovers.map(|planned| &planned.current.partition));
        planned.retain(|partition| !rejected.contains_key(partition));

        let is_stuck = |held: &&CurrentPartitionPlacement| {
            !planned.contains(&held.partition)
                && !held.leader.is_some_and(|leader| held.removing.contains(&leader))
        };
        self.led_partitions(now).filter(is_stuck).map(|held| held.partition.clone()).collect()
    }
}
