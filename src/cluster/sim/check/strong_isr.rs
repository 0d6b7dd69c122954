//! StrongIsr: below a leader's high watermark every member of the controller's ISR has identical
//! records (`StrongIsrChecker` of the Kafka replication model). A member that has lost power since
//! it joined is exempt: it registers as unclean and is removed from the ISR (KIP-966).

use crate::check::committed_metadata::NewestAppliedMetadata;
use crate::check::history::SimNewlyCommittedBatches;
use crate::check::{CommittedBatchHistory, InvariantViolation};
use crate::world::{SimStepOutcome, World};
use kafkarium_engine::observe::EventKind;
use kafkarium_protocol::ids::{BrokerId, PartitionId};
use std::collections::BTreeMap;

/// How many power losses a broker had before it joined each ISR.
#[derive(Debug, Clone, Default)]
pub(crate) struct StrongIsrChecker {
    joined_after: BTreeMap<(PartitionId, BrokerId), u32>,
    /// How many power losses a broker had before it registered.
    registered_after: BTreeMap<BrokerId, u32>,
}

impl StrongIsrChecker {
    /// Notes registrations and new members of ISRs, and checks that each member has the batches
    /// that were just committed.
    pub(super) fn check(
        &mut self,
        metadata: &NewestAppliedMetadata,
        history: &CommittedBatchHistory,
        world: &World,
        outcome: &SimStepOutcome,
        new_commits: &[SimNewlyCommittedBatches],
    ) -> Result<(), InvariantViolation> {
        for event in &outcome.events {
            if let (EventKind::Registered { .. }, Some(broker)) = (&event.kind, outcome.stepped) {
                self.registered_after.insert(broker, world.nodes[&broker].power_losses);
            }
            if let EventKind::IsrChanged { partition, isr, shrunk: false, .. } = &event.kind {
                for member in isr {
                    // A broker that joins by a fetch from before its power loss is removed when it
                    // registers.
                    let registered_after =
                        self.registered_after.get(member).copied().unwrap_or_default();
                    self.joined_after.insert((*partition, *member), registered_after);
                }
            }
        }

        for SimNewlyCommittedBatches { partition, leader, from } in new_commits {
            let isr =
                metadata.partition(*partition).map(|state| state.isr.clone()).unwrap_or_default();
            for member in isr {
                let node = &world.nodes[&member];
                if self.lost_power_since_join(world, *partition, member) {
                    continue;
                }

                // A member may have deleted records on a request that a new leader has forgotten.
                let log = node.disk.partition_log(*partition);
                let start_offset = log.map_or(0, |log| log.start_offset);
                let missing = history.batches(*partition).iter_from(*from).find(|batch| {
                    batch.header.next_offset() > start_offset
                        && !history.is_in_log(*partition, log, batch)
                });
                if let Some(batch) = missing {
                    let offset = batch.header.base_offset;
                    let what = format!(
                        "{partition}: committed at {offset} by broker {leader}, but {member} in \
                         the ISR lacks it"
                    );
                    return Err(InvariantViolation::new("StrongIsr", what));
                }
            }
        }
        Ok(())
    }

    /// Forgets the partitions of deleted topics.
    pub(super) fn forget_deleted(&mut self, metadata: &NewestAppliedMetadata) {
        self.joined_after.retain(|(partition, _), _| metadata.partition(*partition).is_some());
    }

    /// Whether a broker lost power since it joined the ISR: it may have lost records.
    pub(super) fn lost_power_since_join(
        &self,
        world: &World,
        partition: PartitionId,
        member: BrokerId,
    ) -> bool {
        let joined_after = self.joined_after.get(&(partition, member)).copied().unwrap_or(0);
        joined_after < world.nodes[&member].power_losses
    }
}
