//! ExactlyOnce: for each record that a group processes in transactions, a consumer with read_committed sees exactly one
//! result; at the end for every record (KIP-98, KIP-447).

use crate::sim::check::{CommitHistory, Violation};
use crate::sim::clients::{CheckedRecord, ClientRole, SimClient, SimClientId};
use crate::sim::world::World;
use std::collections::{BTreeMap, BTreeSet};

const RULE: &str = "ExactlyOnce";

/// Checks that each input record has exactly one committed result.
#[derive(Debug, Clone, Default)]
pub struct ExactlyOnce {
    checked: BTreeMap<SimClientId, usize>,
    processed: BTreeMap<SimClientId, BTreeSet<(i32, i64)>>,
}

impl ExactlyOnce {
    pub(super) fn check(&mut self, client: &SimClient) -> Result<(), Violation> {
        let ClientRole::Consumer(reading) = &client.role else { return Ok(()) };
        if reading.committed_topic().is_none() {
            return Ok(());
        }
        let checked = self.checked.entry(client.id()).or_default();
        for (partition, offset, piece) in &reading.checked_records[*checked..] {
            let CheckedRecord::Processed(done) = piece else { continue };
            if !self.processed.entry(client.id()).or_default().insert((done.partition, done.offset)) {
                let what = format!(
                    "the record at {} of partition {} is processed again at {offset} of partition {partition}",
                    done.offset, done.partition
                );
                return Err(Violation { rule: RULE, what });
            }
        }
        *checked = reading.checked_records.len();
        Ok(())
    }

    /// After healing, when every reader has read to the end.
    pub(super) fn check_final(&self, history: &CommitHistory, world: &World) -> Result<(), Violation> {
        let processed =
            world.clients.values().filter_map(|client| client.as_group_member().filter(|one| one.is_processor()));
        let input: Option<&String> = processed.flat_map(|membership| membership.config.topics.first()).next();
        let Some(input) = input else { return Ok(()) };
        let images = world.nodes.values().filter_map(|node| Some(node.broker.as_ref()?.image()));
        let Some(topic) = images.flat_map(|image| image.topic_ids.get(input.as_str()).copied()).next() else {
            return Ok(());
        };
        for done in self.processed.values() {
            for (partition, batches) in history.partitions().filter(|(partition, _)| partition.topic == topic) {
                let offsets = batches.iter().flat_map(|batch| batch.header.base_offset..batch.header.next_offset());
                let missing = offsets.into_iter().find(|offset| !done.contains(&(partition.partition, *offset)));
                if let Some(offset) = missing {
                    let what = format!("nothing was made of the record at {offset} of {input}-{}", partition.partition);
                    return Err(Violation { rule: RULE, what });
                }
            }
        }
        Ok(())
    }
}
