//! A consumer that is a member of a group: it reads its assigned partitions, and commits the
//! offsets of processed records.
//!
//! Invariants: a record is returned only while its partition is assigned. A commit never exceeds
//! the records that the caller has reported as processed ([`GroupConsumer::mark_processed`]), so a
//! record can be read twice. It is skipped only by a reset of the position, or with an error if its
//! batch cannot be decoded. A start position without a committed offset is committed too, so that
//! the next member starts there as well.
//!
//! Not here: the group protocol (`member`) and reading (`consumer`).

use crate::consumer::{
    Consumer, ConsumerOptions, ConsumerRecord, OffsetResetStrategy, ReadGap, StartOffset,
};
use crate::member::{
    GroupMember, GroupMemberClientEvent, GroupMemberClientOptions, OffsetAndEpoch,
};
use crate::metadata::TopicPartition;
use crate::{Client, ClientRequestResult, ClientStateMachineOutput, ConsumerError};
use std::collections::{BTreeMap, VecDeque};

/// A consumer in a group: it fetches the partitions that are assigned to its member, and commits
/// processed offsets.
#[derive(Debug, Clone)]
pub struct GroupConsumer {
    member: GroupMember,
    consumer: Consumer,
    reset: OffsetResetStrategy,
    /// Read, and not handed out yet.
    buffered: VecDeque<ConsumerRecord>,
    /// The positions after the records that the caller has taken, to commit them when they are
    /// processed.
    returned_positions: BTreeMap<TopicPartition, OffsetAndEpoch>,
    events: Vec<GroupMemberClientEvent>,
    errors: Vec<ConsumerError>,
    gaps: Vec<ReadGap>,
    is_paused: bool,
}

impl GroupConsumer {
    /// A member of a group that reads with these options; `options.start` and `options.partitions`
    /// do not count.
    pub fn new(member: GroupMemberClientOptions, options: ConsumerOptions) -> GroupConsumer {
        GroupConsumer {
            reset: options.reset,
            member: GroupMember::new(member),
            consumer: Consumer::new_unassigned(options),
            buffered: VecDeque::new(),
            returned_positions: BTreeMap::new(),
            events: Vec::new(),
            errors: Vec::new(),
            gaps: Vec::new(),
            is_paused: false,
        }
    }

    /// While paused, it requests no more records, but stays a member. Earlier requests still return
    /// records.
    pub fn set_paused(&mut self, is_paused: bool) {
        self.is_paused = is_paused;
    }

    /// Returns records up to a limit, in order within a partition. Call
    /// [`GroupConsumer::mark_processed`] for earlier ones first.
    pub fn take_records(&mut self, limit: usize) -> Vec<ConsumerRecord> {
        let records = self.pop_records(limit);
        self.store_positions();
        records
    }

    /// The same for a caller that takes few records at a time. They can be committed only after
    /// [`GroupConsumer::store_positions`], which looks at all buffered records.
    pub fn pop_records(&mut self, limit: usize) -> Vec<ConsumerRecord> {
        self.buffered.extend(self.consumer.take_records());
        self.buffered.drain(..limit.min(self.buffered.len())).collect()
    }

    /// Notes the positions after the returned records, for [`GroupConsumer::mark_processed`].
    pub fn store_positions(&mut self) {
        self.buffered.extend(self.consumer.take_records());

        // A partition with buffered records is processed only up to the first of them.
        let mut ahead: BTreeMap<&TopicPartition, OffsetAndEpoch> = BTreeMap::new();
        for waiting in self.buffered.iter().rev() {
            let position = OffsetAndEpoch {
                offset: waiting.record.offset,
                leader_epoch: waiting.leader_epoch,
            };
            ahead.insert(&waiting.partition, position);
        }

        for partition in self.member.owned_partitions() {
            let read = self.consumer.position(partition);
            let end = read.map(|(offset, leader_epoch)| OffsetAndEpoch { offset, leader_epoch });
            if let Some(position) = ahead.get(partition).copied().or(end) {
                self.returned_positions.insert(partition.clone(), position);
            }
        }
    }

    /// Sets whether the caller is still processing returned records. A rebalance waits for them,
    /// for half of its timeout at most.
    pub fn set_processing(&mut self, is_processing: bool) {
        self.member.set_processing(is_processing);
    }

    /// See [`Consumer::take_gaps`].
    pub fn take_gaps(&mut self) -> Vec<ReadGap> {
        std::mem::take(&mut self.gaps)
    }

    /// Marks the records from the last call as processed, so that they can be committed.
    pub fn mark_processed(&mut self) {
        for (partition, position) in std::mem::take(&mut self.returned_positions) {
            self.member.mark_processed(&partition, position);
        }
    }

    /// Keeps [`GroupConsumer::mark_processed`] from counting the returned records of a partition.
    pub fn forget_returned(&mut self, partition: &TopicPartition) {
        self.returned_positions.remove(partition);
    }

    /// The events of its membership since the last call, in order.
    pub fn take_events(&mut self) -> Vec<GroupMemberClientEvent> {
        std::mem::take(&mut self.events)
    }

    /// Permanent errors since the last call.
    pub fn take_errors(&mut self) -> Vec<ConsumerError> {
        let mut errors = std::mem::take(&mut self.errors);
        errors.extend(self.consumer.take_errors());
        errors
    }

    /// Leaves the group; see [`GroupMember::leave`].
    pub fn leave(&mut self, now_ms: u64, within_ms: u64) {
        self.member.leave(now_ms, within_ms);
    }

    /// Looks for the coordinator again if JoinGroup or SyncGroup has no response for this long.
    pub fn limit_request_timeout(&mut self, timeout_ms: u64) {
        self.member.request_timeout_max_ms = timeout_ms;
    }

    /// The membership.
    pub fn member(&self) -> &GroupMember {
        &self.member
    }

    /// The assigned partitions with their positions: see [`Consumer::positions`].
    pub fn positions(&self) -> impl Iterator<Item = (&TopicPartition, Option<i64>, i64)> {
        self.consumer.positions()
    }

    /// Whether the assigned partitions were read to their last known end, and all records were
    /// returned.
    pub fn is_at_end(&self) -> bool {
        let known = self.consumer.positions().count();
        self.buffered.is_empty()
            && known > 0
            && known == self.member.owned_partitions().len()
            && self.consumer.is_at_end()
    }

    /// Whether the leaders of all assigned partitions have reported, since a time in milliseconds,
    /// that no transaction is open.
    pub fn is_transaction_free_since(&self, at_ms: u64) -> bool {
        self.consumer.is_transaction_free_since(at_ms)
    }

    /// Takes the consumer's gaps. No offset of a deleted topic is committed for its successor.
    fn handle_gaps(&mut self) {
        for gap in self.consumer.take_gaps() {
            if let ReadGap::TopicRecreated(topic) = &gap {
                self.buffered.extend(self.consumer.take_records());
                for read in self.buffered.iter().filter(|read| read.partition.topic == *topic) {
                    self.consumer.rewind_previous_position(&read.partition, read.record.offset);
                }
                self.buffered.retain(|read| read.partition.topic != *topic);
                self.returned_positions.retain(|partition, _| partition.topic != *topic);
                self.member.forget_offsets(topic);
            }
            self.gaps.push(gap);
        }
    }

    fn handle_member_events(&mut self) {
        for event in self.member.take_events() {
            match &event {
                GroupMemberClientEvent::Assigned(assigned) => self.assign_partitions(assigned),
                GroupMemberClientEvent::Revoked(partitions)
                | GroupMemberClientEvent::Lost(partitions) => {
                    self.buffered.extend(self.consumer.take_records());
                    self.buffered.retain(|read| !partitions.contains(&read.partition));
                    partitions.iter().for_each(|partition| self.consumer.revoke(partition));
                }
                GroupMemberClientEvent::Joined { .. } | GroupMemberClientEvent::Warning(_) => {}
            }
            self.events.push(event);
        }
    }

    fn assign_partitions(&mut self, assigned: &BTreeMap<TopicPartition, Option<OffsetAndEpoch>>) {
        for (partition, committed) in assigned {
            // Records that were taken before the partition was revoked do not count.
            self.returned_positions.remove(partition);
            let leader_epoch = committed.map_or(-1, |position| position.leader_epoch);
            let start = match (committed, self.reset) {
                (Some(position), _) => StartOffset::Offset(position.offset),
                (None, OffsetResetStrategy::Earliest) => StartOffset::Earliest,
                (None, OffsetResetStrategy::Latest) => StartOffset::Latest,
                (None, OffsetResetStrategy::Fail) => {
                    self.errors.push(ConsumerError::other(format!(
                        "{partition}: no offset is committed for it, and no start is given"
                    )));
                    continue;
                }
            };
            self.consumer.assign(partition.clone(), start, leader_epoch);
        }
    }
}

impl Client for GroupConsumer {
    fn poll(&mut self, now_ms: u64) -> ClientStateMachineOutput {
        let mut output = self.member.poll(now_ms);
        self.handle_member_events();
        let mut reading = if self.is_paused {
            ClientStateMachineOutput::default()
        } else {
            self.consumer.poll(now_ms)
        };
        // Each has numbers of its own for its calls: even ones are the member's.
        output.requests.iter_mut().for_each(|call| call.id *= 2);
        reading.requests.iter_mut().for_each(|call| call.id = call.id * 2 + 1);
        output.merge(reading);
        output
    }

    fn on_result(&mut self, now_ms: u64, call: u64, result: ClientRequestResult) {
        if call.is_multiple_of(2) {
            self.member.on_result(now_ms, call / 2, result);
            self.handle_member_events();
        } else {
            self.consumer.on_result(now_ms, call / 2, result);
            self.handle_gaps();
        }
    }
}
