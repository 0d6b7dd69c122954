//! The input of an exactly-once processor's transaction, and what a rebalance means for it
//! (KIP-447). Continuous queries and the simulator's processors share this rule.

use crate::consumer::ConsumerRecord;
use crate::member::{GroupMember, GroupMemberClientEvent, OffsetAndEpoch};
use crate::metadata::TopicPartition;
use std::collections::BTreeMap;

/// The records whose results are in one transaction.
#[derive(Debug, Clone)]
pub struct TransactionInput {
    /// The generation in which the member has begun the transaction.
    pub generation: i32,
    /// The offsets that the transaction commits.
    pub positions: BTreeMap<TopicPartition, OffsetAndEpoch>,
    /// Whether the member has given up any of these partitions since.
    has_lost_partitions: bool,
}

impl TransactionInput {
    /// The input of a transaction that begins now. The records of each partition are in order.
    pub fn new(generation: i32, records: &[ConsumerRecord]) -> TransactionInput {
        let mut positions = BTreeMap::new();
        for read in records {
            let position =
                OffsetAndEpoch { offset: read.record.offset + 1, leader_epoch: read.leader_epoch };
            positions.insert(read.partition.clone(), position);
        }
        TransactionInput { generation, positions, has_lost_partitions: false }
    }

    /// Handles an event of the member while the transaction is open. Returns whether the processor
    /// has to restart from the committed offsets.
    ///
    /// It has to if it has given up partitions of the transaction, and is back in the same
    /// generation: the transaction could still commit, although the member reads its records again.
    /// In any other generation the coordinator refuses the offsets.
    #[must_use]
    pub fn needs_restart_after(
        &mut self,
        event: &GroupMemberClientEvent,
        member: &GroupMember,
    ) -> bool {
        self.has_lost_partitions |= self.positions.keys().any(|partition| event.revokes(partition));

        let is_back = match event {
            GroupMemberClientEvent::Joined { generation, .. } => *generation == self.generation,
            // Not every member gets a join event: a new coordinator may still know it.
            GroupMemberClientEvent::Assigned(assigned) => {
                member.generation() == self.generation
                    && assigned.keys().any(|partition| self.positions.contains_key(partition))
            }
            _ => false,
        };
        is_back && self.has_lost_partitions
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::member::GroupMemberClientOptions;
    use kafkarium_protocol::records::Record;

    #[test]
    fn only_a_return_to_the_generation_after_a_lost_partition_needs_a_restart() {
        let member = GroupMember::new(GroupMemberClientOptions::new("billing", &[]));
        let record =
            Record { offset: 7, timestamp: 0, key: None, value: None, headers: Vec::new() };
        let read = [ConsumerRecord {
            partition: TopicPartition::new("orders", 0),
            record,
            leader_epoch: 1,
        }];

        for (lost, generation, expected) in [(0, 5, true), (0, 6, false), (1, 5, false)] {
            let mut input = TransactionInput::new(5, &read);
            let loss = GroupMemberClientEvent::Lost([TopicPartition::new("orders", lost)].into());
            assert!(!input.needs_restart_after(&loss, &member));

            let join = GroupMemberClientEvent::Joined { generation, partitions: 1 };
            assert_eq!(input.needs_restart_after(&join, &member), expected, "{lost} {generation}");
        }
    }
}
