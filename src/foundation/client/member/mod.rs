//! A member of a consumer group, with the classic protocol (`classic`) or the consumer protocol of
//! KIP-848 (`reconcile`). It finds its coordinator, joins, sends heartbeats and commits offsets. It
//! joins again by itself after its coordinator has died, the group has rebalanced, or the
//! coordinator no longer knows it. It reports its assigned partitions with their start offsets, and
//! the partitions that it has to revoke.
//!
//! Invariants: with automatic commits, offsets of processed records are committed before the member
//! gives up a partition or leaves, unless the coordinator refuses them or the time runs out. A
//! revocation waits for half the rebalance timeout, and [`GroupMember::leave`] has its own limit.
//! The member never commits offsets of partitions that it does not own. After `FENCED_INSTANCE_ID`
//! or another fatal error it ends with a reason.
//!
//! Not here: fetching (`client::group` connects this with the consumer), the assignment
//! (`assignor`), and static members that are away: they keep their partitions because they do not
//! leave.

pub mod assignor;
mod classic;
mod coordinator;
mod offsets;
mod reconcile;
#[cfg(test)]
mod tests;

use crate::metadata::TopicPartition;
use crate::{
    Client, ClientRequestResult, ClientStateMachineOutput, ConsumerError, DestinationBroker,
    InFlightRequests,
};
use assignor::ClientSideAssignor;
use classic::ClientClassicMemberState;
use kafkarium_protocol::codec::{Request, Response};
use kafkarium_protocol::ids::BrokerId;
use reconcile::ClientConsumerProtocolState;
use std::collections::{BTreeMap, BTreeSet};

/// The group protocol (`group.protocol`).
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum GroupProtocolChoice {
    /// The group's leader computes the assignment, and all members join again for another one.
    Classic,
    /// The coordinator decides, and each member moves there by itself (KIP-848).
    Consumer {
        /// The member's id, which the caller chooses, unique for each member.
        member_id: String,
    },
}

/// How a member works.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct GroupMemberClientOptions {
    pub group: String,
    /// The topics that it subscribes to.
    pub topics: Vec<String>,
    pub protocol: GroupProtocolChoice,
    /// `group.instance.id`: a static member, which keeps its partitions if it returns within the
    /// session timeout.
    pub instance_id: Option<String>,
    /// `partition.assignment.strategy`, the best first, in the classic protocol. Rebalances are
    /// cooperative only if all of these are.
    pub assignors: Vec<ClientSideAssignor>,
    /// After this time without a heartbeat the coordinator removes the member, in milliseconds
    /// (`session.timeout.ms`); in the protocol of KIP-848 the coordinator decides it.
    pub session_timeout_ms: u32,
    /// The time between two heartbeats, in milliseconds (`heartbeat.interval.ms`); in the protocol
    /// of KIP-848 until the coordinator returns another one.
    pub heartbeat_interval_ms: u32,
    /// How long the others wait for it in a rebalance, in milliseconds (`max.poll.interval.ms`).
    pub rebalance_timeout_ms: u32,
    /// The interval of commits, in milliseconds; `None`: only manual ones, and none in a rebalance
    /// or when it leaves.
    pub auto_commit_interval_ms: Option<u64>,
    /// How often the leader checks whether topics have changed, in milliseconds
    /// (`metadata.max.age.ms`).
    pub metadata_max_age_ms: u64,
}

impl GroupMemberClientOptions {
    /// Kafka's values, for a group and its topics, but with more frequent metadata requests.
    pub fn new(group: &str, topics: &[String]) -> GroupMemberClientOptions {
        GroupMemberClientOptions {
            group: group.to_owned(),
            topics: topics.to_vec(),
            protocol: GroupProtocolChoice::Classic,
            instance_id: None,
            assignors: vec![
                ClientSideAssignor::Range,
                ClientSideAssignor::RoundRobin,
                ClientSideAssignor::CooperativeSticky,
            ],
            session_timeout_ms: 45_000,
            heartbeat_interval_ms: 3_000,
            rebalance_timeout_ms: 300_000,
            auto_commit_interval_ms: Some(5_000),
            metadata_max_age_ms: 10_000,
        }
    }

    fn is_cooperative(&self) -> bool {
        self.assignors.iter().all(|assignor| assignor.is_cooperative())
    }
}

/// A position in a partition: the next offset to read, and the leader epoch of the record before
/// it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct OffsetAndEpoch {
    pub offset: i64,
    /// The leader epoch of the record before it; −1 if not known.
    pub leader_epoch: i32,
}

/// The events of a member.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum GroupMemberClientEvent {
    /// It is in a generation of the group; how many partitions it has in it.
    Joined {
        /// The generation; in the protocol of KIP-848 the member's epoch.
        generation: i32,
        partitions: usize,
    },
    /// New partitions, each with its committed offset.
    Assigned(BTreeMap<TopicPartition, Option<OffsetAndEpoch>>),
    /// Revoked partitions. Their processed offsets are committed before another member gets them.
    Revoked(BTreeSet<TopicPartition>),
    /// The member was removed, so other members may have these partitions already. Nothing can be
    /// committed for them.
    Lost(BTreeSet<TopicPartition>),
    /// A temporary error.
    Warning(String),
}

impl GroupMemberClientEvent {
    /// Whether it takes a partition away from the member.
    pub fn revokes(&self, partition: &TopicPartition) -> bool {
        match self {
            GroupMemberClientEvent::Revoked(revoked) | GroupMemberClientEvent::Lost(revoked) => {
                revoked.contains(partition)
            }
            _ => false,
        }
    }
}

impl std::fmt::Display for GroupMemberClientEvent {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            GroupMemberClientEvent::Joined { generation, partitions } => {
                write!(f, "joins generation {generation} with {partitions} partitions")
            }
            GroupMemberClientEvent::Assigned(partitions) => {
                write!(f, "is assigned {} partitions", partitions.len())
            }
            GroupMemberClientEvent::Revoked(partitions) => {
                write!(f, "revokes {} partitions", partitions.len())
            }
            GroupMemberClientEvent::Lost(partitions) => {
                write!(f, "loses {} partitions", partitions.len())
            }
            GroupMemberClientEvent::Warning(reason) => f.write_str(reason),
        }
    }
}

/// The purpose of a request.
#[derive(Debug, Clone, PartialEq, Eq)]
enum GroupMemberRequestKind {
    Coordinator,
    Join,
    /// The leader reads the topics to assign their partitions.
    Topics,
    Sync,
    Heartbeat {
        generation: i32,
    },
    /// In the protocol of KIP-848, with the partitions that it reports.
    ConsumerHeartbeat {
        epoch: i32,
        owned: Option<BTreeSet<TopicPartition>>,
    },
    /// The names of the topics in an assignment.
    TopicNames,
    OffsetFetch {
        generation: i32,
        partitions: BTreeSet<TopicPartition>,
    },
    Commit {
        generation: i32,
        positions: BTreeMap<TopicPartition, OffsetAndEpoch>,
    },
    /// The leader checks whether topics have changed.
    Watch {
        generation: i32,
    },
    /// A leader that came back asks what the members have.
    DescribeGroup {
        generation: i32,
    },
    Leave,
}

/// The progress of a member that leaves its group.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum GroupLeaveState {
    Staying,
    /// It is leaving, with the deadline in milliseconds.
    Until(u64),
    /// It has left, or cannot be a member.
    Left,
}

/// A member of a consumer group: it finds its coordinator, joins, sends heartbeats and commits
/// offsets.
#[derive(Debug, Clone)]
pub struct GroupMember {
    options: GroupMemberClientOptions,
    /// The longest timeout of a request, in milliseconds.
    pub(crate) request_timeout_max_ms: u64,
    calls: InFlightRequests<GroupMemberRequestKind>,
    coordinator: Option<BrokerId>,
    /// Before this nothing that failed is tried again.
    not_before_ms: u64,
    addresses: Vec<(BrokerId, String, u16)>,
    classic: ClientClassicMemberState,
    reconciling: ClientConsumerProtocolState,
    /// Empty until the coordinator gave one.
    member_id: String,
    /// −1 outside of any.
    generation: i32,
    owned: BTreeSet<TopicPartition>,
    /// Owned partitions whose committed offsets are not known yet.
    awaiting_offsets: BTreeSet<TopicPartition>,
    /// Revoked partitions whose offsets are not committed yet.
    revoking: BTreeSet<TopicPartition>,
    processed: BTreeMap<TopicPartition, OffsetAndEpoch>,
    committed: BTreeMap<TopicPartition, OffsetAndEpoch>,
    /// The committed offsets of the assigned partitions, from the coordinator.
    fetched_offsets: BTreeMap<TopicPartition, i64>,
    commit_at_ms: u64,
    is_commit_requested: bool,
    /// Whether the caller is still processing records that it has taken.
    is_processing: bool,
    leaving: GroupLeaveState,
    failure: Option<ConsumerError>,
    events: Vec<GroupMemberClientEvent>,
}

/// Wait before a repetition, in milliseconds (`retry.backoff.ms`).
const RETRY_BACKOFF_MS: u64 = 100;
/// How long to wait for a response, in milliseconds; a JoinGroup may take longer by a rebalance.
const TIMEOUT_MS: u64 = 5_000;

impl GroupMember {
    /// A member that is in no group yet.
    pub fn new(options: GroupMemberClientOptions) -> GroupMember {
        let member_id = match &options.protocol {
            GroupProtocolChoice::Classic => String::new(),
            GroupProtocolChoice::Consumer { member_id } => member_id.clone(),
        };

        GroupMember {
            request_timeout_max_ms: u64::MAX,
            options,
            calls: InFlightRequests::starting_after_id(0),
            coordinator: None,
            not_before_ms: 0,
            addresses: Vec::new(),
            classic: ClientClassicMemberState::default(),
            reconciling: ClientConsumerProtocolState::default(),
            member_id,
            generation: -1,
            owned: BTreeSet::new(),
            awaiting_offsets: BTreeSet::new(),
            revoking: BTreeSet::new(),
            processed: BTreeMap::new(),
            committed: BTreeMap::new(),
            fetched_offsets: BTreeMap::new(),
            commit_at_ms: 0,
            is_commit_requested: false,
            is_processing: false,
            leaving: GroupLeaveState::Staying,
            failure: None,
            events: Vec::new(),
        }
    }

    /// The events since the last call, in order.
    pub fn take_events(&mut self) -> Vec<GroupMemberClientEvent> {
        std::mem::take(&mut self.events)
    }

    /// Its partitions.
    pub fn owned_partitions(&self) -> &BTreeSet<TopicPartition> {
        &self.owned
    }

    /// Its id, once the coordinator gave it one.
    pub fn id(&self) -> &str {
        &self.member_id
    }

    /// Its `group.instance.id`, if it is a static member.
    pub fn instance_id(&self) -> Option<&str> {
        self.options.instance_id.as_deref()
    }

    /// The generation it is in, or its epoch in the protocol of KIP-848; −1 outside of any.
    pub fn generation(&self) -> i32 {
        self.generation
    }

    /// The generation of the partitions in `owned` (with KIP-848 the epoch); `None` if other
    /// members may already have them.
    pub fn owned_partitions_generation(&self) -> Option<i32> {
        self.is_in_generation().then_some(self.generation)
    }

    /// Whether it has yet to join, or has to join again because the group has removed it.
    pub fn is_outside_group(&self) -> bool {
        self.generation < 0
    }

    /// The group coordinator, if it is known.
    pub fn coordinator(&self) -> Option<BrokerId> {
        self.coordinator
    }

    /// Notes that the records before a position are processed. Ignored for partitions that it does
    /// not own.
    pub fn mark_processed(&mut self, partition: &TopicPartition, position: OffsetAndEpoch) {
        if self.owned.contains(partition) || self.revoking.contains(partition) {
            self.processed.insert(partition.clone(), position);
        }
    }

    /// While the caller processes records, a revocation waits for their offsets.
    pub(crate) fn set_processing(&mut self, is_processing: bool) {
        self.is_processing = is_processing;
    }

    /// Forgets the offsets of a deleted topic, which do not apply to a later one of its name.
    pub(crate) fn forget_offsets(&mut self, topic: &str) {
        self.processed.retain(|partition, _| partition.topic != topic);
        self.committed.retain(|partition, _| partition.topic != topic);
    }

    /// The committed offset that the coordinator returned last for a partition; −1: none is
    /// committed.
    pub fn last_fetched_committed_offset(&self, partition: &TopicPartition) -> Option<i64> {
        self.fetched_offsets.get(partition).copied()
    }

    /// The last known committed offsets of its partitions.
    pub fn committed_offsets(&self) -> impl Iterator<Item = (&TopicPartition, OffsetAndEpoch)> {
        self.committed.iter().map(|(partition, position)| (partition, *position))
    }

    /// Commits processed offsets as soon as possible.
    #[cfg(test)]
    pub(crate) fn request_commit(&mut self) {
        self.is_commit_requested = true;
    }

    /// Whether all processed offsets are committed.
    pub fn has_committed_all(&self) -> bool {
        !self.has_uncommitted()
            && !self.calls.any(|pending| matches!(pending, GroupMemberRequestKind::Commit { .. }))
    }

    /// Leaves the group: commits, unless the caller does, and sends a LeaveGroup request unless the
    /// member is static. It has ended when [`GroupMember::has_left_or_failed`] is true, after
    /// `within_ms` milliseconds at most.
    pub fn leave(&mut self, now_ms: u64, within_ms: u64) {
        if self.leaving == GroupLeaveState::Staying {
            self.leaving = GroupLeaveState::Until(now_ms + within_ms);
        }
    }

    /// Whether it has ended: it has left, or [`failure`](GroupMember::failure) has the reason why
    /// it cannot be a member.
    pub fn has_left_or_failed(&self) -> bool {
        self.leaving == GroupLeaveState::Left
    }

    /// Why it cannot be a member.
    pub fn fatal_error(&self) -> Option<&ConsumerError> {
        self.failure.as_ref()
    }

    fn send_request(
        &mut self,
        output: &mut ClientStateMachineOutput,
        to: DestinationBroker,
        request: Request,
        pending: GroupMemberRequestKind,
    ) {
        let timeout_ms = match pending {
            GroupMemberRequestKind::Join => {
                TIMEOUT_MS + u64::from(self.options.rebalance_timeout_ms)
            }
            GroupMemberRequestKind::Sync => {
                TIMEOUT_MS.max(u64::from(self.options.rebalance_timeout_ms))
            }
            _ => TIMEOUT_MS,
        };
        let timeout_ms = timeout_ms.min(self.request_timeout_max_ms);
        self.calls.send(output, to, request, timeout_ms, Some(pending));
    }

    fn has_in_flight(&self, predicate: impl Fn(&GroupMemberRequestKind) -> bool) -> bool {
        self.calls.any(predicate)
    }

    /// It cannot be a member, and why.
    fn fail(&mut self, error: ConsumerError) {
        self.lose_partitions();
        self.failure = Some(error);
        self.leaving = GroupLeaveState::Left;
    }

    /// Whether it uses the protocol of KIP-848.
    fn uses_consumer_protocol(&self) -> bool {
        matches!(self.options.protocol, GroupProtocolChoice::Consumer { .. })
    }

    /// Whether the coordinator accepts its commits and heartbeats.
    fn is_in_generation(&self) -> bool {
        if self.uses_consumer_protocol() {
            self.generation > 0 && !self.reconciling.has_stale_epoch()
        } else {
            self.is_in_classic_generation()
        }
    }

    /// Whether it still commits processed records before it continues.
    fn is_revoking(&self) -> bool {
        if self.uses_consumer_protocol() {
            self.reconciling.is_revoking()
        } else {
            self.is_revoking_before_rejoin()
        }
    }

    /// Forgets the revoked partitions.
    fn clear_revoked(&mut self) {
        for partition in std::mem::take(&mut self.revoking) {
            self.processed.remove(&partition);
            self.committed.remove(&partition);
        }
    }

    /// The latest time for the commit of processed offsets, in milliseconds.
    fn revocation_deadline_ms(&self, now_ms: u64) -> u64 {
        now_ms + u64::from(self.options.rebalance_timeout_ms / 2)
    }

    /// Stops reading partitions, whose processed offsets still have to be committed.
    fn revoke(&mut self, partitions: BTreeSet<TopicPartition>) {
        if partitions.is_empty() {
            return;
        }
        self.owned.retain(|owned| !partitions.contains(owned));
        self.awaiting_offsets.retain(|awaiting_offsets| !partitions.contains(awaiting_offsets));
        self.revoking.extend(partitions.iter().cloned());
        self.events.push(GroupMemberClientEvent::Revoked(partitions));
    }

    /// Commits processed offsets until a time in milliseconds; true when that is done or no longer
    /// possible.
    fn commit_before_revocation(
        &mut self,
        now_ms: u64,
        until_ms: u64,
        output: &mut ClientStateMachineOutput,
    ) -> bool {
        let commits = self.options.auto_commit_interval_ms.is_some() || self.is_commit_requested;
        if commits && (self.is_processing || !self.has_committed_all()) && now_ms < until_ms {
            output.wake_at(until_ms);
            self.commit_processed(now_ms, output);
            return false;
        }
        true
    }

    /// The group has continued without it.
    fn lose_partitions(&mut self) {
        self.generation = -1;
        let mut lost = std::mem::take(&mut self.owned);
        lost.append(&mut self.revoking);
        self.awaiting_offsets.clear();
        self.processed.clear();
        self.committed.clear();
        if !lost.is_empty() {
            self.events.push(GroupMemberClientEvent::Lost(lost));
        }
    }

    /// Takes the next step of leaving the group: the last commit, and then the request to leave. At
    /// `until_ms` it gives both up.
    fn advance_leave(&mut self, now_ms: u64, until_ms: u64, output: &mut ClientStateMachineOutput) {
        let commits = self.options.auto_commit_interval_ms.is_some() || self.is_commit_requested;
        let is_past_deadline = now_ms >= until_ms;
        if self.is_in_generation() && commits && !self.has_committed_all() && !is_past_deadline {
            output.wake_at(until_ms);
            self.commit_processed(now_ms, output);
            return;
        }

        // A static member of the classic protocol does not leave, so that it keeps its partitions.
        let must_send_leave = if self.uses_consumer_protocol() {
            self.generation >= 0
        } else {
            !self.member_id.is_empty() && self.options.instance_id.is_none()
        };
        match self.coordinator {
            Some(coordinator) if must_send_leave && !is_past_deadline => {
                output.wake_at(until_ms);
                if !self.has_in_flight(|pending| *pending == GroupMemberRequestKind::Leave) {
                    let request = if self.uses_consumer_protocol() {
                        self.build_leave_heartbeat()
                    } else {
                        self.build_leave_request()
                    };
                    self.send_request(
                        output,
                        DestinationBroker::Coordinator(coordinator),
                        request,
                        GroupMemberRequestKind::Leave,
                    );
                }
            }
            _ => self.finish_leave(),
        }
    }

    fn finish_leave(&mut self) {
        self.leaving = GroupLeaveState::Left;
        let mut owned = std::mem::take(&mut self.owned);
        owned.append(&mut self.revoking);
        if !owned.is_empty() {
            self.events.push(GroupMemberClientEvent::Revoked(owned));
        }
    }
}

impl Client for GroupMember {
    fn poll(&mut self, now_ms: u64) -> ClientStateMachineOutput {
        let mut output = ClientStateMachineOutput {
            addresses: std::mem::take(&mut self.addresses),
            ..ClientStateMachineOutput::default()
        };

        match self.leaving {
            GroupLeaveState::Left => return output,
            GroupLeaveState::Until(until_ms) => {
                self.ensure_coordinator_known(now_ms, &mut output);
                self.advance_leave(now_ms, until_ms, &mut output);
                return output;
            }
            GroupLeaveState::Staying => {}
        }
        if self.ensure_coordinator_known(now_ms, &mut output) {
            if self.uses_consumer_protocol() {
                self.reconcile(now_ms, &mut output);
            } else {
                self.poll_classic(now_ms, &mut output);
            }
            self.request_committed_offsets(now_ms, &mut output);
            self.commit_when_due(now_ms, &mut output);
        }
        output
    }

    /// Passes a response to the handler for its request. If a request to the coordinator has
    /// failed, the coordinator is looked up again.
    fn on_result(&mut self, now_ms: u64, call: u64, result: ClientRequestResult) {
        let Some(pending) = self.calls.pending.remove(&call) else { return };
        if self.has_left_or_failed() {
            return;
        }

        let response: Option<Response> = match result {
            ClientRequestResult::Response(response) => Some(*response),
            ClientRequestResult::Failed(_) => None,
        };
        let is_for_any_broker = matches!(
            pending,
            GroupMemberRequestKind::Coordinator
                | GroupMemberRequestKind::Topics
                | GroupMemberRequestKind::Watch { .. }
                | GroupMemberRequestKind::TopicNames
        );
        if response.is_none() && !is_for_any_broker {
            self.mark_coordinator_unknown(now_ms);
        }

        match pending {
            GroupMemberRequestKind::Coordinator => self.on_find_coordinator(now_ms, response),
            GroupMemberRequestKind::Join => self.on_join_response(now_ms, response),
            GroupMemberRequestKind::Topics => self.on_topic_metadata(now_ms, response),
            GroupMemberRequestKind::Sync => self.on_sync_response(now_ms, response),
            GroupMemberRequestKind::Heartbeat { generation } => {
                self.on_classic_heartbeat_response(now_ms, generation, response)
            }
            GroupMemberRequestKind::ConsumerHeartbeat { epoch, owned } => {
                self.on_consumer_heartbeat_response(now_ms, epoch, owned, response)
            }
            GroupMemberRequestKind::TopicNames => self.on_topic_names_response(now_ms, response),
            GroupMemberRequestKind::OffsetFetch { generation, partitions } => {
                self.on_offset_fetch_response(now_ms, generation, &partitions, response)
            }
            GroupMemberRequestKind::Commit { generation, positions } => {
                self.on_commit_response(now_ms, generation, positions, response)
            }
            GroupMemberRequestKind::Watch { generation } => {
                self.on_watched_topics_metadata(now_ms, generation, response)
            }
            GroupMemberRequestKind::DescribeGroup { generation } => {
                self.on_group_described(now_ms, generation, response)
            }
            GroupMemberRequestKind::Leave => self.finish_leave(),
        }
    }
}
