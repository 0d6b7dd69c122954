//! An exclusive lock on topics: the process that works on them is a member of a group, and no other process gets them
//! meanwhile.
//!
//! The group's leader assigns each topic as a whole to one member, and does not move it to another one. The coordinator
//! removes members without heartbeats. Offsets that are committed with the membership are refused after it has ended
//! (KIP-447), so a suspended process cannot do harm when it resumes.
//!
//! Not here: the work on the topics.

use super::super::tcp_transport::TcpTransport;
use super::super::{AdminError, Transport, send_request, text};
use super::{coordinator, group_id};
use crate::net::config::ConnectionConfig;
use kafka_protocol::messages::join_group_request::JoinGroupRequestProtocol;
use kafka_protocol::messages::leave_group_request::MemberIdentity;
use kafka_protocol::messages::sync_group_request::SyncGroupRequestAssignment;
use kafka_protocol::messages::{
    HeartbeatRequest, JoinGroupRequest, JoinGroupResponse, LeaveGroupRequest, SyncGroupRequest,
};
use kafkarium_client::RequestTarget;
use kafkarium_client::metadata::TopicPartition;
use kafkarium_protocol::codec::{Request, Response};
use kafkarium_protocol::consumer_protocol::{
    Subscription, TopicPartitionList, decode_assignment, decode_subscription, encode_assignment, encode_subscription,
};
use kafkarium_protocol::error::ErrorCode;
use kafkarium_protocol::ids::BrokerId;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Condvar, Mutex, MutexGuard, PoisonError};
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

/// The protocol type, with which Kafka's own tools describe the group.
const PROTOCOL_TYPE: &str = "consumer";
/// The protocol of its members.
const PROTOCOL: &str = "kafkarium-claims";
/// A claim ends after this long without a heartbeat, in milliseconds: Kafka's default of `group.min.session.timeout.ms`.
const SESSION_TIMEOUT_MS: i32 = 6_000;
/// The most where a cluster requires more.
const SESSION_TIMEOUT_MS_MAX: i32 = 60_000;
/// How long a rebalance waits for the other members, in milliseconds.
const REBALANCE_TIMEOUT_MS: i32 = 10_000;
/// Pause between two heartbeats.
const HEARTBEAT_INTERVAL: Duration = Duration::from_millis(1_000);
/// How long attempts to get a claim are repeated.
const ACQUIRE_TIMEOUT: Duration = Duration::from_secs(45);
const RETRY_BACKOFF: Duration = Duration::from_millis(250);

/// The identity with which a member commits offsets.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct GroupMembership {
    pub member: String,
    /// The generation of the group.
    pub generation: i32,
}

impl Default for GroupMembership {
    /// No member.
    fn default() -> GroupMembership {
        GroupMembership { member: String::new(), generation: -1 }
    }
}

/// The state of a claim.
#[derive(Debug, Clone, PartialEq, Eq)]
enum LockStatus {
    /// Not decided yet.
    Pending,
    Held(GroupMembership),
    /// Others have some topics.
    HeldByOthers,
    /// It has ended, or could not begin: why.
    Ended(GroupMembership, String),
}

/// The state shared by the claim and the thread that sends its heartbeats.
#[derive(Debug)]
struct LockState {
    status: LockStatus,
    /// The claim has to leave the group.
    is_leaving: bool,
}

#[derive(Debug)]
struct SharedLockState {
    state: Mutex<LockState>,
    changed: Condvar,
}

impl SharedLockState {
    fn state(&self) -> MutexGuard<'_, LockState> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn set_status(&self, status: LockStatus) {
        self.state().status = status;
        self.changed.notify_all();
    }

    /// Waits; true if the claim has to leave the group.
    fn wait_for_release(&self, pause: Duration) -> bool {
        let waited = self.changed.wait_timeout_while(self.state(), pause, |state| !state.is_leaving);
        waited.unwrap_or_else(PoisonError::into_inner).0.is_leaving
    }
}

/// Why there is no claim.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum TopicLockError {
    /// Another process works on them.
    HeldByOthers,
    /// Any other reason.
    Other(String),
}

/// An exclusive lock on topics, held through membership in a group. Dropping it releases the topics.
#[derive(Debug)]
pub struct TopicLock {
    shared: Arc<SharedLockState>,
    thread: Option<JoinHandle<()>>,
}

impl TopicLock {
    /// Claims partitions with a group, and waits for the decision. If a process with some of them has died, this takes some seconds.
    ///
    /// # Errors
    /// If other members have some of their topics, or the group cannot be joined.
    pub fn acquire(
        access: ConnectionConfig,
        group: &str,
        partitions: &[TopicPartition],
    ) -> Result<TopicLock, TopicLockError> {
        let state = LockState { status: LockStatus::Pending, is_leaving: false };
        let shared = Arc::new(SharedLockState { state: Mutex::new(state), changed: Condvar::new() });
        let member = LockMember {
            group: group.to_owned(),
            partitions: partitions.iter().map(|at| (at.topic.clone(), at.partition)).collect(),
            membership: GroupMembership::default(),
            is_held: false,
            session_ms: SESSION_TIMEOUT_MS,
        };
        let theirs = Arc::clone(&shared);
        let thread = std::thread::Builder::new().name("claim".to_owned());
        let thread = thread.spawn(move || member.run(&access, &theirs));
        let thread = thread.map_err(|error| TopicLockError::Other(error.to_string()))?;
        let lock = TopicLock { shared, thread: Some(thread) };
        let is_open = |state: &mut LockState| state.status == LockStatus::Pending;
        let waited = lock.shared.changed.wait_while(lock.shared.state(), is_open);
        let status = waited.unwrap_or_else(PoisonError::into_inner).status.clone();
        match status {
            LockStatus::Pending | LockStatus::Held(_) => Ok(lock),
            LockStatus::HeldByOthers => Err(TopicLockError::HeldByOthers),
            LockStatus::Ended(_, reason) => Err(TopicLockError::Other(reason)),
        }
    }

    /// Whether it is held, as far as is known.
    pub fn is_held(&self) -> bool {
        matches!(self.shared.state().status, LockStatus::Held(_))
    }

    /// The identity for commits. After the end of the claim the coordinator refuses it.
    pub fn membership(&self) -> GroupMembership {
        match &self.shared.state().status {
            LockStatus::Held(membership) | LockStatus::Ended(membership, _) => membership.clone(),
            LockStatus::Pending | LockStatus::HeldByOthers => GroupMembership::default(),
        }
    }
}

impl Drop for TopicLock {
    fn drop(&mut self) {
        self.shared.state().is_leaving = true;
        self.shared.changed.notify_all();
        // The next process does not have to wait for the timeout.
        self.thread.take().map(JoinHandle::join);
    }
}

/// A member of the group.
#[derive(Debug, Clone)]
struct LockMember {
    group: String,
    partitions: TopicPartitionList,
    /// Its member id can be known before it is in a generation.
    membership: GroupMembership,
    /// It got its partitions once, and sends heartbeats since.
    is_held: bool,
    session_ms: i32,
}

/// The result of a request to the coordinator.
#[derive(Debug, PartialEq, Eq)]
enum CoordinatorOutcome {
    Done,
    /// The group begins a new generation.
    Rejoin,
    /// The coordinator has removed this member.
    UnknownMember,
}

impl LockMember {
    /// Joins, and sends heartbeats until it has to leave or is removed.
    fn run(mut self, access: &ConnectionConfig, shared: &SharedLockState) {
        let began = Instant::now();
        loop {
            let mut transport = match TcpTransport::open(access.clone()) {
                Ok(transport) => transport,
                Err(error) => return shared.set_status(LockStatus::Ended(self.membership, error.to_string())),
            };
            match self.run_membership(&mut transport, shared) {
                Ok(end) => return shared.set_status(end),
                // A member with a claim keeps trying: the coordinator may have moved.
                Err(_) if self.is_held => {}
                Err(failure)
                    if (failure.is_retriable || failure.is_no_response) && began.elapsed() < ACQUIRE_TIMEOUT => {}
                Err(failure) => {
                    return shared.set_status(LockStatus::Ended(self.membership, failure.into_message(&transport)));
                }
            }
            if shared.wait_for_release(RETRY_BACKOFF) {
                return;
            }
        }
    }

    /// Takes part through one coordinator. Returns the final state.
    fn run_membership(
        &mut self,
        transport: &mut dyn Transport,
        shared: &SharedLockState,
    ) -> Result<LockStatus, AdminError> {
        let to = coordinator(&self.group, transport)?;
        loop {
            let members = match self.join(to, transport)? {
                Ok(members) => members,
                Err(CoordinatorOutcome::UnknownMember) if self.is_held => return Ok(self.lost_status()),
                Err(_) => continue,
            };
            match self.sync(&members, to, transport)? {
                Ok(true) => shared.set_status(LockStatus::Held(self.membership.clone())),
                Ok(false) => {
                    self.leave(to, transport);
                    return Ok(LockStatus::HeldByOthers);
                }
                Err(_) => continue,
            }
            self.is_held = true;
            loop {
                if shared.wait_for_release(HEARTBEAT_INTERVAL) {
                    self.leave(to, transport);
                    return Ok(self.lost_status());
                }
                match self.heartbeat(to, transport)? {
                    CoordinatorOutcome::Done => {}
                    CoordinatorOutcome::Rejoin => break,
                    CoordinatorOutcome::UnknownMember => return Ok(self.lost_status()),
                }
            }
        }
    }

    fn lost_status(&self) -> LockStatus {
        LockStatus::Ended(self.membership.clone(), "the cluster heard nothing of this process for a while".to_owned())
    }

    /// Joins the next generation. Returns the members, if this one is their leader.
    fn join(
        &mut self,
        to: BrokerId,
        transport: &mut dyn Transport,
    ) -> Result<Result<Vec<(String, Subscription)>, CoordinatorOutcome>, AdminError> {
        let topics: BTreeSet<&String> = self.partitions.iter().map(|(topic, _)| topic).collect();
        let subscription = Subscription {
            topics: topics.into_iter().cloned().collect(),
            owned: self.partitions.clone(),
            generation: if self.is_held { self.membership.generation } else { -1 },
        };
        let protocol = JoinGroupRequestProtocol::default().with_name(text(PROTOCOL));
        let request = JoinGroupRequest::default()
            .with_group_id(group_id(&self.group))
            .with_session_timeout_ms(self.session_ms)
            .with_rebalance_timeout_ms(REBALANCE_TIMEOUT_MS)
            .with_member_id(text(&self.membership.member))
            .with_protocol_type(text(PROTOCOL_TYPE))
            .with_protocols(vec![protocol.with_metadata(encode_subscription(&subscription))]);
        let response: JoinGroupResponse = send_request!(transport, RequestTarget::Coordinator(to), JoinGroup, request)?;
        match ErrorCode::from_code(response.error_code) {
            ErrorCode::None => {}
            // KIP-394: so that a lost response does not leave an unused member behind.
            ErrorCode::MemberIdRequired => {
                self.membership.member = response.member_id.to_string();
                return Ok(Err(CoordinatorOutcome::Rejoin));
            }
            ErrorCode::InvalidSessionTimeout if self.session_ms < SESSION_TIMEOUT_MS_MAX => {
                self.session_ms *= 2;
                return Ok(Err(CoordinatorOutcome::Rejoin));
            }
            ErrorCode::UnknownMemberId => {
                if !self.is_held {
                    self.membership.member.clear();
                }
                return Ok(Err(CoordinatorOutcome::UnknownMember));
            }
            error => return Err(AdminError::from_code(&self.group, error, None)),
        }
        self.membership =
            GroupMembership { member: response.member_id.to_string(), generation: response.generation_id };
        let subscription = |metadata| decode_subscription(metadata).unwrap_or_default();
        let members = response.members.into_iter();
        Ok(Ok(members.map(|member| (member.member_id.to_string(), subscription(member.metadata))).collect()))
    }

    /// Gets the assignment, or sends it as the leader. Returns whether this member has its partitions.
    fn sync(
        &self,
        members: &[(String, Subscription)],
        to: BrokerId,
        transport: &mut dyn Transport,
    ) -> Result<Result<bool, CoordinatorOutcome>, AdminError> {
        let assignment = |(member, given): (&str, TopicPartitionList)| {
            let assignment = SyncGroupRequestAssignment::default().with_member_id(text(member));
            assignment.with_assignment(encode_assignment(&given))
        };
        let request = SyncGroupRequest::default()
            .with_group_id(group_id(&self.group))
            .with_generation_id(self.membership.generation)
            .with_member_id(text(&self.membership.member))
            .with_protocol_type(Some(text(PROTOCOL_TYPE)))
            .with_protocol_name(Some(text(PROTOCOL)))
            .with_assignments(assign_topics(members).into_iter().map(assignment).collect());
        let response = send_request!(transport, RequestTarget::Coordinator(to), SyncGroup, request)?;
        Ok(match self.classify_error(response.error_code)? {
            CoordinatorOutcome::Done => {
                Ok(decode_assignment(response.assignment).is_some_and(|given| !given.is_empty()))
            }
            outcome => Err(outcome),
        })
    }

    fn heartbeat(&self, to: BrokerId, transport: &mut dyn Transport) -> Result<CoordinatorOutcome, AdminError> {
        let request = HeartbeatRequest::default()
            .with_group_id(group_id(&self.group))
            .with_generation_id(self.membership.generation)
            .with_member_id(text(&self.membership.member));
        match transport.send_best_effort(RequestTarget::Coordinator(to), Request::Heartbeat(request)) {
            Ok(Response::Heartbeat(response)) => self.classify_error(response.error_code),
            Ok(_) => Err(AdminError::new("the answer to Heartbeat is of another kind")),
            Err(reason) => Err(AdminError::no_response(reason)),
        }
    }

    fn classify_error(&self, code: i16) -> Result<CoordinatorOutcome, AdminError> {
        match ErrorCode::from_code(code) {
            ErrorCode::None => Ok(CoordinatorOutcome::Done),
            ErrorCode::RebalanceInProgress | ErrorCode::IllegalGeneration => Ok(CoordinatorOutcome::Rejoin),
            ErrorCode::UnknownMemberId => Ok(CoordinatorOutcome::UnknownMember),
            error => Err(AdminError::from_code(&self.group, error, None)),
        }
    }

    /// Leaves the group, so that no timeout is needed.
    fn leave(&self, to: BrokerId, transport: &mut dyn Transport) {
        let member = text(&self.membership.member);
        let request = LeaveGroupRequest::default()
            .with_group_id(group_id(&self.group))
            .with_members(vec![MemberIdentity::default().with_member_id(member)]);
        let _ = transport.send_best_effort(RequestTarget::Coordinator(to), Request::LeaveGroup(request));
    }
}

/// Assigns each member all its partitions, or none. Members with a claim come first, then the others by their ids.
fn assign_topics(members: &[(String, Subscription)]) -> BTreeMap<&str, TopicPartitionList> {
    let mut order: Vec<&(String, Subscription)> = members.iter().collect();
    order.sort_by_key(|(id, subscription)| (subscription.generation < 0, subscription.generation, id));
    let mut taken: BTreeSet<&str> = BTreeSet::new();
    let mut given = BTreeMap::new();
    for (id, subscription) in order {
        let is_free = !subscription.topics.iter().any(|topic| taken.contains(topic.as_str()));
        if is_free {
            taken.extend(subscription.topics.iter().map(String::as_str));
        }
        given.insert(id.as_str(), if is_free { subscription.owned.clone() } else { Vec::new() });
    }
    given
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_topic_stays_with_its_holder_and_others_are_free() {
        let member = |id: &str, generation: i32, topics: &[&str]| {
            let owned = topics.iter().map(|topic| ((*topic).to_owned(), 0)).collect();
            let topics = topics.iter().map(|topic| (*topic).to_owned()).collect();
            (id.to_owned(), Subscription { topics, owned, generation })
        };
        let winners = |members: &[(String, Subscription)]| -> Vec<String> {
            let given = assign_topics(members);
            given.iter().filter(|(_, given)| !given.is_empty()).map(|(id, _)| (*id).to_owned()).collect()
        };
        let (old, new) = (member("z", 3, &["orders"]), member("a", -1, &["orders", "payments"]));
        assert_eq!(winners(&[new.clone(), old.clone()]), ["z"], "who has it keeps it");
        assert_eq!(winners(&[old.clone(), member("a", -1, &["payments"])]), ["a", "z"], "other topics are free");
        assert_eq!(winners(&[member("b", -1, &["orders"]), new]), ["a"], "of two that come at once one gets it");
    }
}
