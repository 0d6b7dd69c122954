//! NoCommittedRecordLost: a record that was acknowledged was committed at the returned offset, and
//! at the end every leader still has all committed records (`NoCommittedRecordLostGlobally`). A
//! response that no correct cluster returns is reported here too.

use crate::check::{CommittedBatchHistory, InvariantViolation, SimCommittedBatch};
use crate::clients::{SimClient, SimClientId};
use crate::world::World;
use kafkarium_protocol::ids::PartitionId;
use std::collections::BTreeMap;

const RULE: &str = "NoCommittedRecordLost";

/// How many acknowledgements of each client were checked.
#[derive(Debug, Clone, Default)]
pub(crate) struct RecordLossChecker {
    checked: BTreeMap<SimClientId, usize>,
}

impl RecordLossChecker {
    /// Checks that each batch which was acknowledged to the client since the last call is committed
    /// at the returned offset.
    pub(super) fn check(
        &mut self,
        history: &CommittedBatchHistory,
        client: &SimClient,
    ) -> Result<(), InvariantViolation> {
        let id = client.id();
        if let Some(violation) = client.violation() {
            return Err(violation.with_prefix(&format!("client {}: ", id.0)));
        }

        let Some(producer) = client.as_producer() else { return Ok(()) };
        let checked = self.checked.entry(id).or_default();
        for acked in &producer.acked[*checked..] {
            let topic = &producer.config().topic;
            let partition = acked.partition;
            let offset = acked.base_offset;

            // The topic may have been deleted since, and another one may have its name.
            let mut topics =
                history.topic_ids_by_name(topic).map(|id| PartitionId::new(id, partition));
            let matches = |batch: &SimCommittedBatch| batch.header.crc == acked.crc;
            let is_known = topics.any(|id| history.batch_at(id, offset).is_some_and(matches));
            if !is_known && !history.was_committed_and_removed(topic, partition, offset) {
                let what = format!(
                    "client {}: acknowledged at {offset} of {topic}-{partition}, never committed \
                     there",
                    id.0
                );
                return Err(InvariantViolation::new(RULE, what));
            }
        }

        *checked = producer.acked.len();
        Ok(())
    }
}

/// After healing: every leader has all records.
pub(super) fn check_final(
    history: &CommittedBatchHistory,
    world: &World,
) -> Result<(), InvariantViolation> {
    let Some(image) =
        world.nodes.values().find_map(|node| Some(node.broker.as_ref()?.metadata_image()))
    else {
        return Ok(());
    };

    for (partition, committed) in history.partitions() {
        let Some(leader) = image.partition(*partition).and_then(|state| state.leader) else {
            continue;
        };
        let log = world.nodes[&leader].disk.partition_log(*partition);

        // Earlier records were deleted; DeletedAsAsked checks whether that was allowed.
        let start_offset = log.map_or(0, |log| log.start_offset);
        let mut required =
            committed.iter().filter(|batch| batch.header.next_offset() > start_offset);
        let lost = required.find(|batch| !history.is_in_log(*partition, log, batch));
        if let Some(batch) = lost {
            let what = format!(
                "{partition}: committed at {}, gone from broker {leader}",
                batch.header.base_offset
            );
            return Err(InvariantViolation::new(RULE, what));
        }
    }
    Ok(())
}
