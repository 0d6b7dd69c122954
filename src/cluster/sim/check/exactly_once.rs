//! ExactlyOnce: for each record that a group processes in transactions, a consumer with
//! read_committed sees exactly one result; at the end for every record (KIP-98, KIP-447).

use crate::check::{CommittedBatchHistory, InvariantViolation};
use crate::clients::{SimClient, SimClientId, SimClientRole, SimTxnTestRecord};
use crate::world::World;
use std::collections::{BTreeMap, BTreeSet};

const RULE: &str = "ExactlyOnce";

/// Checks that each input record has exactly one committed result.
#[derive(Debug, Clone, Default)]
pub(crate) struct ExactlyOnceChecker {
    checked: BTreeMap<SimClientId, usize>,
    processed: BTreeMap<SimClientId, BTreeSet<(i32, i64)>>,
}

impl ExactlyOnceChecker {
    pub(super) fn check(&mut self, client: &SimClient) -> Result<(), InvariantViolation> {
        let SimClientRole::Consumer(consumer) = &client.role else { return Ok(()) };
        if consumer.read_committed_topic().is_none() {
            return Ok(());
        }

        let checked = self.checked.entry(client.id()).or_default();
        for (partition, offset, checked_record) in &consumer.checked_records[*checked..] {
            let SimTxnTestRecord::Processed(done) = checked_record else { continue };
            if !self.processed.entry(client.id()).or_default().insert((done.partition, done.offset))
            {
                let what = format!(
                    "the record at {} of partition {} is processed again at {offset} of partition \
                     {partition}",
                    done.offset, done.partition
                );
                return Err(InvariantViolation::new(RULE, what));
            }
        }

        *checked = consumer.checked_records.len();
        Ok(())
    }

    /// Checks that each reader has seen a result for every committed input record. It runs after
    /// healing, when every reader has read to the end.
    pub(super) fn check_final(
        &self,
        history: &CommittedBatchHistory,
        world: &World,
    ) -> Result<(), InvariantViolation> {
        let mut processors = world
            .clients
            .values()
            .filter_map(|client| client.as_group_member().filter(|one| one.is_processor()));
        let input = processors.find_map(|membership| membership.config.topics.first());
        let Some(input) = input else { return Ok(()) };

        let images =
            world.nodes.values().filter_map(|node| Some(node.broker.as_ref()?.metadata_image()));
        let Some(topic) =
            images.flat_map(|image| image.topic_ids.get(input.as_str()).copied()).next()
        else {
            return Ok(());
        };

        for done in self.processed.values() {
            for (partition, batches) in
                history.partitions().filter(|(partition, _)| partition.topic == topic)
            {
                let offsets = batches
                    .iter()
                    .flat_map(|batch| batch.header.base_offset..batch.header.next_offset());
                let missing = offsets
                    .into_iter()
                    .find(|offset| !done.contains(&(partition.partition, *offset)));
                if let Some(offset) = missing {
                    let what = format!(
                        "nothing was made of the record at {offset} of {input}-{}",
                        partition.partition
                    );
                    return Err(InvariantViolation::new(RULE, what));
                }
            }
        }
        Ok(())
    }
}
