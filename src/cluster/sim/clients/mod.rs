//! The clients of a simulated cluster: they create topics, write records at a steady rate, and read
//! everything. Each wraps one of the state machines of `client/`, which a live host drives over
//! TCP.
//!
//! Invariants: every record has a ledger tag and a unique value. Only guaranteed records are
//! tracked (`acks=all` with an idempotent producer). The number of records in flight is bounded. A
//! client is done when its time is over and all its requests have ended.
//!
//! Not here: connections (`connections`), the path of a message (`world/clients`), and the rules
//! for guarantees (`check`).

mod commanded;
pub(crate) mod connections;
mod consumer;
mod group_member;
mod operator;
mod pair;
mod processor;
mod producer;
mod random_committer;
mod share_member;
mod topic_creator;
mod transfer_producer;

pub(crate) use commanded::SimWorkloadClient;
pub(crate) use consumer::{SimConsumer, SimConsumerConfig, SimTxnTestRecord};
pub(crate) use group_member::{
    OwnedPartitions, RebalanceProtocol, SimGroupMember, SimMemberCommittedOffset, SimMemberConfig,
};
pub(crate) use operator::{SimAdminClient, SimAdminConfig};
pub(crate) use processor::SimProcessedRecordId;
pub(crate) use producer::{SimProducer, SimProducerConfig};
pub(crate) use random_committer::RandomOffsetCommitter;
pub(crate) use share_member::{SimShareMember, SimShareMemberConfig};
pub(crate) use topic_creator::{NewTopic, SimTopicCreator};
pub(crate) use transfer_producer::{BankTransferConfig, BankTransferLeg, BankTransferProducer};

use crate::clients::connections::SimConnectionPool;
use kafkarium_base::time::{Instant, WallTime};
use kafkarium_client::{Client, ClientRequestResult};
use kafkarium_observer::rules::InvariantViolation;
use kafkarium_protocol::ids::BrokerId;
use kafkarium_workload::ledger::Ledger;
use std::time::Duration;

/// The rule that is broken when a client gets an error that no fault explains.
const CLIENT_ERROR_RULE: &str = "IdempotentAppend";

/// The group of `RandomOffsetCommitter`: its offsets are committed and deleted at random, and only
/// have to match the log.
pub(crate) const RANDOM_COMMITS_GROUP: &str = "loose";

/// The group of the members that a seed draws: its offsets are never reset.
pub(crate) const READERS_GROUP: &str = "readers";

/// A client's id.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct SimClientId(pub u32);

/// What a client does.
#[derive(Debug, Clone)]
pub enum SimClientRole {
    /// Creates topics.
    TopicCreator(Box<SimTopicCreator>),
    /// Writes.
    Producer(Box<SimProducer>),
    /// Writes in transactions.
    TransferProducer(Box<BankTransferProducer>),
    Consumer(Box<SimConsumer>),
    /// Was started by a command.
    Command(SimWorkloadClient),
    /// Reads as a member of a group.
    GroupMember(Box<SimGroupMember>),
    /// Reads as a member of a share group.
    ShareMember(Box<SimShareMember>),
    /// Commits offsets at random.
    OffsetCommitter(Box<RandomOffsetCommitter>),
    /// Moves partitions, and deletes records and topics.
    Operator(Box<SimAdminClient>),
}

/// What a client knows of the simulated cluster when it is polled.
pub(crate) struct ClientContext<'a> {
    /// The virtual time.
    pub now: Instant,
    /// Wall time, for timestamps.
    pub wall: WallTime,
    /// Whether no client writes any more.
    pub is_quiet: bool,
    /// Whether only clients write that process the records of others.
    pub is_source_quiet: bool,
    /// Where it reports acknowledged and read records.
    pub ledger: &'a mut Ledger,
}

/// A client in a simulated cluster, with its role and its connections.
#[derive(Debug, Clone)]
pub struct SimClient {
    id: SimClientId,
    pub role: SimClientRole,
    pub connections: SimConnectionPool,
    /// Its process is paused; what arrives waits.
    pub is_paused: bool,
    /// The extra delay of all messages between it and the brokers.
    pub delay: Duration,
    /// It receives no responses, and repeats its requests.
    pub drops_responses: bool,
    pub(super) planned_wake: Option<Instant>,
}

impl SimClient {
    /// A client that has done nothing yet and knows some brokers.
    pub fn new(id: SimClientId, role: SimClientRole, bootstrap: Vec<BrokerId>) -> SimClient {
        SimClient {
            id,
            role,
            connections: SimConnectionPool::new(bootstrap),
            is_paused: false,
            delay: Duration::ZERO,
            drops_responses: false,
            planned_wake: None,
        }
    }

    pub fn id(&self) -> SimClientId {
        self.id
    }

    /// Its client id; clients that a seed draws have none.
    pub fn client_id(&self) -> Option<&str> {
        if let SimClientRole::Command(commanded) = &self.role {
            Some(commanded.client_id())
        } else {
            None
        }
    }

    /// The client of a command, if it is one.
    pub(crate) fn as_workload(&self) -> Option<&SimWorkloadClient> {
        if let SimClientRole::Command(commanded) = &self.role { Some(commanded) } else { None }
    }

    /// The same, to be changed.
    pub(crate) fn as_workload_mut(&mut self) -> Option<&mut SimWorkloadClient> {
        if let SimClientRole::Command(commanded) = &mut self.role { Some(commanded) } else { None }
    }

    /// The producer, if it is one.
    pub(crate) fn as_producer(&self) -> Option<&SimProducer> {
        match &self.role {
            SimClientRole::Producer(producer) => Some(producer),
            _ => None,
        }
    }

    /// The operator, if it is one.
    pub(crate) fn as_admin(&self) -> Option<&SimAdminClient> {
        match &self.role {
            SimClientRole::Operator(operator) => Some(operator),
            _ => None,
        }
    }

    /// The member of a group, if it is one.
    pub(crate) fn as_group_member(&self) -> Option<&SimGroupMember> {
        match &self.role {
            SimClientRole::GroupMember(member) => Some(member),
            _ => None,
        }
    }

    /// The member of a share group, if it is one.
    pub(crate) fn as_share_member(&self) -> Option<&SimShareMember> {
        match &self.role {
            SimClientRole::ShareMember(consumer) => Some(consumer),
            _ => None,
        }
    }

    /// Whether it is a member of a group and does not have to leave for good.
    pub(crate) fn is_staying_in_group(&self) -> bool {
        match &self.role {
            SimClientRole::GroupMember(member) => !member.must_leave(),
            SimClientRole::ShareMember(consumer) => !consumer.must_leave(),
            _ => false,
        }
    }

    /// Makes it leave its group for good, if it is in one.
    pub(crate) fn leave_permanently(&mut self) {
        match &mut self.role {
            SimClientRole::GroupMember(member) => member.leave_permanently(),
            SimClientRole::ShareMember(consumer) => consumer.leave_permanently(),
            _ => {}
        }
    }

    /// Whether it processes the records of others.
    pub(crate) fn is_processor(&self) -> bool {
        self.as_group_member().is_some_and(SimGroupMember::is_processor)
    }

    /// Whether a call is its producer's, which has connections of its own.
    pub(super) fn is_producer_request_id(&self, call: u64) -> bool {
        self.is_processor() && SimGroupMember::is_producer_request_id(call)
    }

    /// How long it stalls from now on, if it has just decided to.
    pub(super) fn take_stall_duration(&mut self) -> Option<Duration> {
        match &mut self.role {
            SimClientRole::GroupMember(member) => member.take_stall_duration(),
            _ => None,
        }
    }

    /// Whether it writes nothing any more, if it ever did.
    pub(crate) fn has_stopped_writing(&self, now: Instant) -> bool {
        match &self.role {
            SimClientRole::TopicCreator(_)
            | SimClientRole::Consumer(_)
            | SimClientRole::ShareMember(_)
            | SimClientRole::Command(_)
            | SimClientRole::Operator(_) => true,
            SimClientRole::Producer(_)
            | SimClientRole::TransferProducer(_)
            | SimClientRole::OffsetCommitter(_) => self.is_done(now),
            SimClientRole::GroupMember(member) => {
                !member.is_processor() || (member.must_leave() && member.is_done(now))
            }
        }
    }

    /// A response that no correct cluster returns.
    pub fn violation(&self) -> Option<InvariantViolation> {
        let what = match &self.role {
            SimClientRole::TopicCreator(_)
            | SimClientRole::OffsetCommitter(_)
            | SimClientRole::Command(_)
            | SimClientRole::Operator(_) => None,
            SimClientRole::Producer(producer) => return producer.violation.clone(),
            SimClientRole::TransferProducer(transfers) => transfers.violation(),
            SimClientRole::Consumer(consumer) => consumer.violation.clone(),
            SimClientRole::GroupMember(member) => member.violation.clone(),
            SimClientRole::ShareMember(consumer) => consumer.violation.clone(),
        };
        what.map(|what| InvariantViolation::new(CLIENT_ERROR_RULE, what))
    }

    /// Ends its time: from now on it only finishes its work.
    pub(crate) fn stop_new_work(&mut self, now: Instant) {
        match &mut self.role {
            SimClientRole::TopicCreator(_) | SimClientRole::Command(_) => {}
            SimClientRole::Producer(producer) => producer.load.until = producer.load.until.min(now),
            SimClientRole::TransferProducer(transfers) => {
                transfers.config.until = transfers.config.until.min(now);
            }
            SimClientRole::Consumer(consumer) => consumer.until = consumer.until.min(now),
            SimClientRole::OffsetCommitter(committer) => committer.until = committer.until.min(now),
            SimClientRole::Operator(operator) => {
                operator.config.until = operator.config.until.min(now)
            }
            SimClientRole::GroupMember(member) => {
                member.config.until = member.config.until.min(now)
            }
            SimClientRole::ShareMember(consumer) => {
                consumer.config.until = consumer.config.until.min(now)
            }
        }
    }

    /// What it still has to do; `None` when it is done.
    pub(crate) fn describe_pending_work(&self, now: Instant) -> Option<String> {
        match &self.role {
            SimClientRole::TopicCreator(topics) => {
                (!topics.is_done).then(|| "topics to make".to_owned())
            }
            SimClientRole::Producer(producer) => (!producer.is_done(now))
                .then(|| format!("{} unacknowledged records", producer.pending_count())),
            SimClientRole::TransferProducer(transfers) => {
                (!transfers.is_done(now)).then(|| "a transaction under way".to_owned())
            }
            SimClientRole::Consumer(consumer) => {
                (!consumer.is_done).then(|| "records to read".to_owned())
            }
            // The command that started it ends it.
            SimClientRole::Command(_) => None,
            SimClientRole::GroupMember(member) => member.describe_pending_work(now),
            SimClientRole::ShareMember(consumer) => consumer.describe_pending_work(now),
            SimClientRole::OffsetCommitter(committer) => {
                (!committer.is_done(now)).then(|| "a commit under way".to_owned())
            }
            SimClientRole::Operator(operator) => operator.describe_pending_work(),
        }
    }

    /// Whether it has nothing more to do.
    pub fn is_done(&self, now: Instant) -> bool {
        match &self.role {
            SimClientRole::TopicCreator(topics) => topics.is_done,
            SimClientRole::Producer(producer) => producer.is_done(now),
            SimClientRole::TransferProducer(transfers) => transfers.is_done(now),
            SimClientRole::Consumer(consumer) => consumer.is_done,
            SimClientRole::Command(commanded) => commanded.is_done(now),
            SimClientRole::GroupMember(member) => member.is_done(now),
            SimClientRole::ShareMember(consumer) => consumer.describe_pending_work(now).is_none(),
            SimClientRole::OffsetCommitter(committer) => committer.is_done(now),
            SimClientRole::Operator(operator) => operator.is_done(),
        }
    }

    /// Its state machine; `None` outside its time.
    pub(super) fn state_machine_mut(&mut self, now: Instant) -> Option<&mut dyn Client> {
        match &mut self.role {
            SimClientRole::TopicCreator(topics) => Some(&mut topics.admin),
            SimClientRole::Producer(producer) => Some(&mut producer.client),
            SimClientRole::TransferProducer(transfers) => Some(&mut transfers.producer),
            SimClientRole::Consumer(consumer) if now < consumer.begins_at || consumer.is_done => {
                None
            }
            SimClientRole::Consumer(consumer) => Some(&mut consumer.client),
            SimClientRole::Command(commanded) => commanded.client_mut(now),
            SimClientRole::GroupMember(member) => member.state_machine_mut(),
            SimClientRole::ShareMember(consumer) => consumer.state_machine_mut(),
            SimClientRole::OffsetCommitter(committer) => Some(committer.as_mut()),
            SimClientRole::Operator(operator) => Some(operator.as_mut()),
        }
    }

    /// Reports a closed connection to the client of a command. A seed's producers keep writing to a
    /// former leader, which tests the brokers.
    pub(super) fn on_disconnect(&mut self, now: Instant, broker: BrokerId) {
        if let SimClientRole::Command(commanded) = &mut self.role
            && let Some(inner) = commanded.client_mut(now)
        {
            inner.on_disconnect(broker);
        }
    }

    /// Passes the result of a call to the client, if it runs.
    pub(super) fn on_result(&mut self, now: Instant, call: u64, result: ClientRequestResult) {
        if let Some(inner) = self.state_machine_mut(now) {
            inner.on_result(now.as_millis(), call, result);
        }
    }

    /// Gives its client new work before it is polled.
    pub(super) fn feed_client(&mut self, cx: &ClientContext) {
        match &mut self.role {
            SimClientRole::TopicCreator(topics) => topics.feed_client(cx.now),
            SimClientRole::Producer(producer) => {
                producer.feed_client(cx.now, cx.wall, self.connections.next_deadline().is_some())
            }
            SimClientRole::TransferProducer(transfers) => transfers.feed_client(cx.now, cx.wall),
            SimClientRole::Consumer(_) => {}
            SimClientRole::Command(commanded) => commanded.feed_client(cx),
            SimClientRole::GroupMember(member) => member.feed_client(cx),
            SimClientRole::ShareMember(consumer) => consumer.feed_client(cx.now),
            SimClientRole::OffsetCommitter(committer) => committer.feed_client(cx.now),
            SimClientRole::Operator(operator) => operator.feed_client(cx.now),
        }
    }

    /// Collects the results after its client was polled; `trace` takes lines for the trace.
    pub(super) fn collect_results(
        &mut self,
        cx: &mut ClientContext,
        trace: &mut dyn FnMut(std::fmt::Arguments),
    ) {
        match &mut self.role {
            SimClientRole::TopicCreator(topics) => topics.collect_results(cx.now),
            SimClientRole::Producer(producer) => producer.collect_results(cx.ledger, trace),
            SimClientRole::TransferProducer(transfers) => transfers.collect_results(cx.now, trace),
            SimClientRole::Consumer(consumer) => consumer.collect_results(cx, trace),
            SimClientRole::Command(commanded) => commanded.collect_results(cx, trace),
            SimClientRole::GroupMember(member) => member.collect_results(cx, trace),
            SimClientRole::ShareMember(consumer) => consumer.collect_results(cx, trace),
            SimClientRole::OffsetCommitter(_) => {}
            SimClientRole::Operator(operator) => operator.collect_results(cx.now, trace),
        }
    }

    /// When it has to be polled next.
    pub(super) fn next_wake(&self) -> Option<Instant> {
        match &self.role {
            SimClientRole::TopicCreator(topics) => topics.next_wake(),
            SimClientRole::Producer(producer) => producer.next_wake(),
            SimClientRole::TransferProducer(transfers) => transfers.next_wake(),
            SimClientRole::Consumer(consumer) => consumer.next_wake(),
            SimClientRole::Command(commanded) => commanded.next_wake(),
            SimClientRole::GroupMember(member) => member.next_wake(),
            SimClientRole::ShareMember(consumer) => consumer.next_wake(),
            SimClientRole::OffsetCommitter(committer) => committer.next_wake(),
            SimClientRole::Operator(operator) => operator.next_wake(),
        }
    }
}
