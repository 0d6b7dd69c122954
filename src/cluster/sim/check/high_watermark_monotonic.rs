//! HighWatermarkMonotonic (`observer/rules/high_watermark_monotonic.rs`): checked whenever a
//! leader's high watermark changes, and from time to time for all replicas of a broker.

use crate::check::InvariantViolation;
use crate::world::{SimStepOutcome, World};
use kafkarium_engine::observe::EventKind;
use kafkarium_observer::rules::high_watermark_monotonic::{
    HighWatermarkChecker, RULE, check_epoch_start, check_within_log,
};
use kafkarium_protocol::ids::BrokerId;

/// One step in so many checks all replicas of its broker.
const FULL_CHECK_ONE_IN: usize = 16;
/// For each so many partitions, as many steps more pass between two such checks. So the cost of a
/// step does not grow with the cluster. A seed's run has fewer partitions.
const FULL_CHECK_PARTITIONS: usize = 500;

/// Checks that a leader's high watermark never falls and stays within its log.
#[derive(Debug, Clone, Default)]
pub(crate) struct SimHighWatermarkChecker {
    known: HighWatermarkChecker,
    steps: usize,
    /// The further steps before the next full check, in a large cluster.
    extra_steps: usize,
}

impl SimHighWatermarkChecker {
    pub(super) fn check(
        &mut self,
        world: &World,
        outcome: &SimStepOutcome,
    ) -> Result<(), InvariantViolation> {
        let Some(id) = outcome.stepped else { return Ok(()) };
        self.steps += 1;
        if self.steps == FULL_CHECK_ONE_IN + self.extra_steps {
            self.steps = 0;
            self.check_within_logs(world, id)?;
        }

        for event in &outcome.events {
            check_epoch_start(id, &event.kind)?;
            let EventKind::HighWatermark { partition, leader_epoch, offset } = event.kind else {
                continue;
            };
            self.known.check_leader(id, partition, leader_epoch, offset)?;

            let end = world.nodes[&id]
                .disk
                .partition_log(partition)
                .map_or(i64::MAX, |log| log.end_offset);
            if offset > end {
                let what = format!(
                    "{partition} in epoch {leader_epoch} on broker {id}: {offset} is beyond the \
                     log end {end}"
                );
                return Err(InvariantViolation::new(RULE, what));
            }
        }
        Ok(())
    }

    fn check_within_logs(&mut self, world: &World, id: BrokerId) -> Result<(), InvariantViolation> {
        let Some(broker) = &world.nodes[&id].broker else { return Ok(()) };
        let topics = broker.metadata_image().topics.values();
        let partitions: usize = topics.map(|topic| topic.partitions.len()).sum();
        self.extra_steps = partitions / FULL_CHECK_PARTITIONS * FULL_CHECK_ONE_IN;

        let replica = broker.replica_manager().find_high_watermark_beyond_log();
        replica.map_or(Ok(()), |replica| check_within_log(id, &replica))
    }
}
