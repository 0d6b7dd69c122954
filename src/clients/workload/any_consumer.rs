//! The client of a job that reads, and of a background reader: a consumer, or a group member.
//!
//! Invariant: a member commits a record only after the caller has reported it as processed.
//!
//! Not here: the output, and when reading ends.

use crate::job_outcome::JobFailure;
use crate::share_member::WorkloadShareConsumer;
use kafkarium_client::consumer::{
    Consumer, ConsumerOptions, ConsumerRecord, OffsetResetStrategy, ReadGap,
};
use kafkarium_client::group::GroupConsumer;
use kafkarium_client::member::assignor::ClientSideAssignor;
use kafkarium_client::member::{
    GroupMemberClientEvent, GroupMemberClientOptions, GroupProtocolChoice,
};
use kafkarium_client::{Client, ClientRequestResult, ClientStateMachineOutput, ConsumerError};
use kafkarium_command::{
    AcknowledgeTypeArg, AutoOffsetReset, ConsumeOptions, GroupMembershipArgs, GroupProtocolArg,
};
use std::hash::{BuildHasher, Hasher, RandomState};

/// Between two commits of what was read, in milliseconds.
const COMMIT_INTERVAL_MS: u64 = 1_000;
/// How long the others wait for a member that does not join again, in milliseconds.
const REBALANCE_TIMEOUT_MS: u32 = 60_000;
/// How long a member may take to commit and to leave, in milliseconds: as long as Java's consumer.
/// A member that does not leave keeps its partitions until its session ends, and a busy cluster may
/// take seconds to write a commit.
pub const LEAVE_TIMEOUT_MS: u64 = 30_000;

/// An id that no other member has.
pub fn new_member_id() -> String {
    let random = || RandomState::new().build_hasher().finish();
    uuid::Builder::from_random_bytes(
        (u128::from(random()) << 64 | u128::from(random())).to_be_bytes(),
    )
    .into_uuid()
    .to_string()
}

/// A consumer without a group, in a consumer group, or in a share group.
#[derive(Debug, Clone)]
pub enum AnyConsumer {
    /// Reads without a group.
    Standalone(Box<Consumer>),
    /// Reads the partitions that its group assigns.
    Group(Box<GroupConsumer>),
    /// Reads in a share group.
    Share(Box<WorkloadShareConsumer>),
}

impl AnyConsumer {
    /// The consumer of a background reader, which waits for records without end.
    pub fn for_background(
        consume: &ConsumeOptions,
        member_id: impl FnOnce() -> String,
    ) -> AnyConsumer {
        let options = ConsumerOptions {
            read_committed: consume.read_committed,
            rack: consume.rack.clone(),
            follows: true,
            ..ConsumerOptions::default()
        };
        AnyConsumer::new(&consume.topic, &consume.membership, options, member_id)
    }

    /// A consumer of a topic. In a group, `options.reset` does not count. `member_id` gives an id
    /// that no other member has.
    pub(crate) fn new(
        topic: &str,
        membership: &GroupMembershipArgs,
        options: ConsumerOptions,
        member_id: impl FnOnce() -> String,
    ) -> AnyConsumer {
        let topics = [topic.to_owned()];
        let GroupMembershipArgs { group, reset, instance_id, session_timeout, protocol } =
            membership;

        let Some(group) = group else {
            return AnyConsumer::Standalone(Box::new(Consumer::new(&topics, options)));
        };
        if *protocol == GroupProtocolArg::Share {
            return AnyConsumer::Share(Box::new(WorkloadShareConsumer::new(
                topic,
                group,
                member_id(),
                options.max_wait_ms,
            )));
        }

        let reset = match reset {
            AutoOffsetReset::Earliest => OffsetResetStrategy::Earliest,
            AutoOffsetReset::Latest => OffsetResetStrategy::Latest,
            AutoOffsetReset::None => OffsetResetStrategy::Fail,
        };

        let defaults = GroupMemberClientOptions::new(group, &topics);
        let assignors = match protocol {
            GroupProtocolArg::Cooperative => vec![ClientSideAssignor::CooperativeSticky],
            _ => defaults.assignors.clone(),
        };
        let protocol = match protocol {
            GroupProtocolArg::Classic | GroupProtocolArg::Cooperative => {
                GroupProtocolChoice::Classic
            }
            _ => GroupProtocolChoice::Consumer { member_id: member_id() },
        };

        let session_timeout_ms = u32::try_from(session_timeout.as_millis()).unwrap_or(u32::MAX);
        let member = GroupMemberClientOptions {
            protocol,
            assignors,
            instance_id: instance_id.clone(),
            session_timeout_ms,
            heartbeat_interval_ms: (session_timeout_ms / 10).clamp(100, 3_000),
            rebalance_timeout_ms: REBALANCE_TIMEOUT_MS,
            auto_commit_interval_ms: Some(COMMIT_INTERVAL_MS),
            ..defaults
        };

        AnyConsumer::Group(Box::new(GroupConsumer::new(
            member,
            ConsumerOptions { reset, ..options },
        )))
    }

    /// The generation or epoch of its group that it is in, if it is in one.
    pub fn generation(&self) -> Option<i32> {
        match self {
            AnyConsumer::Standalone(_) => None,
            AnyConsumer::Group(consumer) => {
                Some(consumer.member().generation()).filter(|generation| *generation >= 0)
            }
            AnyConsumer::Share(member) => {
                member.consumer().epoch_and_partition_count().map(|(epoch, _)| epoch)
            }
        }
    }

    /// Sets how many records it processes per second; `None`: no limit.
    pub fn set_rate(&mut self, records_per_s: Option<u32>) {
        if let AnyConsumer::Share(member) = self {
            member.set_rate(records_per_s);
        }
    }

    /// How it acknowledges records from now on. False if it is in no share group.
    pub fn set_acknowledgement(&mut self, acknowledgement: AcknowledgeTypeArg) -> bool {
        let AnyConsumer::Share(member) = self else { return false };
        member.set_acknowledgement(acknowledgement);
        true
    }

    /// At most `limit` records, in the order of each partition.
    pub fn take_records(&mut self, limit: usize) -> Vec<ConsumerRecord> {
        match self {
            AnyConsumer::Standalone(consumer) => {
                let mut records = consumer.take_records();
                records.truncate(limit);
                records
            }
            AnyConsumer::Group(consumer) => consumer.take_records(limit),
            AnyConsumer::Share(member) => member.take_records(limit),
        }
    }

    /// Marks the last records that were taken as processed.
    pub fn mark_processed(&mut self) {
        match self {
            AnyConsumer::Standalone(_) => {}
            AnyConsumer::Group(consumer) => consumer.mark_processed(),
            AnyConsumer::Share(member) => member.acknowledge_taken(),
        }
    }

    /// What happened in its group since the last time.
    pub fn take_group_events(&mut self) -> Vec<GroupMemberClientEvent> {
        match self {
            AnyConsumer::Standalone(_) | AnyConsumer::Share(_) => Vec::new(),
            AnyConsumer::Group(consumer) => consumer.take_events(),
        }
    }

    /// Permanent errors since the last call.
    pub fn take_errors(&mut self) -> Vec<ConsumerError> {
        match self {
            AnyConsumer::Standalone(consumer) => consumer.take_errors(),
            AnyConsumer::Group(consumer) => {
                let mut errors = consumer.take_errors();
                errors.extend(consumer.member().fatal_error().cloned());
                errors
            }
            AnyConsumer::Share(member) => member.take_errors(),
        }
    }

    /// The gaps since the last call. A share group has no positions, and so none.
    pub(crate) fn take_gaps(&mut self) -> Vec<ReadGap> {
        match self {
            AnyConsumer::Standalone(consumer) => consumer.take_gaps(),
            AnyConsumer::Group(consumer) => consumer.take_gaps(),
            AnyConsumer::Share(_) => Vec::new(),
        }
    }

    /// Whether everything that it reads was read to the end.
    pub fn is_at_end(&self) -> bool {
        match self {
            AnyConsumer::Standalone(consumer) => consumer.is_at_end(),
            AnyConsumer::Group(consumer) => consumer.is_at_end(),
            AnyConsumer::Share(member) => member.is_at_end(),
        }
    }

    /// Whether it is a member without partitions, because others have them all.
    pub fn has_empty_assignment(&self) -> bool {
        match self {
            // The members of a share group share partitions, so each gets some in the end.
            AnyConsumer::Standalone(_) | AnyConsumer::Share(_) => false,
            // Unknown until it has its assignment.
            AnyConsumer::Group(consumer) => {
                consumer.member().owned_partitions_generation().is_some()
                    && consumer.member().owned_partitions().is_empty()
            }
        }
    }

    /// What a member of `group` waits for before it can read a record.
    pub(crate) fn group_wait(&self, group: &str) -> Option<JobFailure> {
        let has_coordinator = match self {
            AnyConsumer::Standalone(_) => return None,
            AnyConsumer::Group(consumer) => consumer.member().coordinator().is_some(),
            AnyConsumer::Share(member) => member.consumer().has_coordinator(),
        };
        if !has_coordinator {
            return Some(JobFailure::NoCoordinator(group.to_owned()));
        }

        if let AnyConsumer::Share(member) = self {
            let has_partitions =
                matches!(member.consumer().epoch_and_partition_count(), Some((_, 1..)));
            return (!has_partitions).then(|| JobFailure::NoAssignment(group.to_owned()));
        }

        let AnyConsumer::Group(consumer) = self else { return None };
        let awaits_assignment = consumer.member().owned_partitions_generation().is_none();
        awaits_assignment.then(|| JobFailure::Rebalancing(group.to_owned()))
    }

    /// Commits what was processed and leaves the group. It has left when
    /// [`has_left`](AnyConsumer::has_left) is true.
    pub fn leave(&mut self, now_ms: u64) {
        match self {
            AnyConsumer::Standalone(_) => {}
            AnyConsumer::Group(consumer) => consumer.leave(now_ms, LEAVE_TIMEOUT_MS),
            AnyConsumer::Share(member) => member.leave(),
        }
    }

    /// Whether the offsets of all processed records are committed. A reader without a group has
    /// nothing to commit.
    pub fn all_offsets_committed(&self) -> bool {
        match self {
            AnyConsumer::Standalone(_) => true,
            AnyConsumer::Group(consumer) => consumer.member().has_committed_all(),
            AnyConsumer::Share(member) => member.all_acks_confirmed(),
        }
    }

    /// Whether it is in no group, or not any more.
    pub fn has_left(&self) -> bool {
        match self {
            AnyConsumer::Standalone(_) => true,
            AnyConsumer::Group(consumer) => consumer.member().has_left_or_failed(),
            AnyConsumer::Share(member) => member.consumer().has_left(),
        }
    }
}

impl Client for AnyConsumer {
    fn poll(&mut self, now_ms: u64) -> ClientStateMachineOutput {
        match self {
            AnyConsumer::Standalone(consumer) => consumer.poll(now_ms),
            AnyConsumer::Group(consumer) => consumer.poll(now_ms),
            AnyConsumer::Share(member) => member.poll(now_ms),
        }
    }

    fn on_result(&mut self, now_ms: u64, call: u64, result: ClientRequestResult) {
        match self {
            AnyConsumer::Standalone(consumer) => consumer.on_result(now_ms, call, result),
            AnyConsumer::Group(consumer) => consumer.on_result(now_ms, call, result),
            AnyConsumer::Share(member) => member.on_result(now_ms, call, result),
        }
    }
}
