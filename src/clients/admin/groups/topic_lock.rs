//! An exclusive lock on topics: the process that works on them is a member of a group, and no other
//! process gets them meanwhile.
//!
//! The group's leader assigns each topic as a whole to one member, and does not move it to another
//! one. The coordinator removes members without heartbeats. Offsets that are committed with the
//! membership are refused after it has ended (KIP-447), so a suspended process cannot do harm when
//! it resumes.
//!
//! Not here: the work on the topics, and the thread that sends the heartbeats
//! (`net/topic_lock.rs`).

use super::super::{AdminError, Transport, send_request, str_bytes};
use super::{find_coordinator, to_group_id};
use kafka_protocol::messages::join_group_request::JoinGroupRequestProtocol;
use kafka_protocol::messages::leave_group_request::MemberIdentity;
use kafka_protocol::messages::sync_group_request::SyncGroupRequestAssignment;
use kafka_protocol::messages::{
    HeartbeatRequest, JoinGroupRequest, JoinGroupResponse, LeaveGroupRequest, SyncGroupRequest,
};
use kafkarium_client::DestinationBroker;
use kafkarium_client::metadata::TopicPartition;
use kafkarium_protocol::codec::{Request, Response};
use kafkarium_protocol::consumer_protocol::{
    ConsumerSubscription, TopicPartitionList, decode_assignment, decode_subscription,
    encode_assignment, encode_subscription,
};
use kafkarium_protocol::error::ErrorCode;
use kafkarium_protocol::ids::BrokerId;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

/// The protocol type, with which Kafka's own tools describe the group.
const PROTOCOL_TYPE: &str = "consumer";
/// The protocol of its members.
const PROTOCOL: &str = "kafkarium-claims";
/// A lock is lost after this long without a heartbeat, in milliseconds: Kafka's default of
/// `group.min.session.timeout.ms`.
const SESSION_TIMEOUT_MS: i32 = 6_000;
/// The most where a cluster requires more.
const SESSION_TIMEOUT_MS_MAX: i32 = 60_000;
/// How long a rebalance waits for the other members, in milliseconds.
const REBALANCE_TIMEOUT_MS: i32 = 10_000;
/// Pause between two heartbeats.
const HEARTBEAT_INTERVAL: Duration = Duration::from_millis(1_000);

/// The member id and the group generation with which a member commits offsets.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct MemberIdAndGeneration {
    pub member_id: String,
    /// The generation of the group.
    pub generation: i32,
}

impl Default for MemberIdAndGeneration {
    /// No member.
    fn default() -> MemberIdAndGeneration {
        MemberIdAndGeneration { member_id: String::new(), generation: -1 }
    }
}

/// Whether the lock is held.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum TopicLockStatus {
    /// Not decided yet.
    Pending,
    Held(MemberIdAndGeneration),
    /// Others have some topics.
    HeldByOthers,
    /// The lock was lost or could not be acquired, with the reason.
    Ended(MemberIdAndGeneration, String),
}

/// A member of the group.
#[derive(Debug, Clone)]
pub struct TopicLockGroupMember {
    group: String,
    partitions: TopicPartitionList,
    /// Its member id can be known before it is in a generation.
    pub membership: MemberIdAndGeneration,
    /// It got its partitions once, and sends heartbeats since.
    pub is_held: bool,
    session_ms: i32,
}

/// The result of a request to the coordinator.
#[derive(Debug, PartialEq, Eq)]
enum CoordinatorRequestOutcome {
    Done,
    /// The group begins a new generation.
    Rejoin,
    /// The coordinator has removed this member.
    UnknownMember,
}

impl TopicLockGroupMember {
    /// A member that has not joined yet.
    pub fn new(group: &str, partitions: &[TopicPartition]) -> TopicLockGroupMember {
        TopicLockGroupMember {
            group: group.to_owned(),
            partitions: partitions.iter().map(|at| (at.topic.clone(), at.partition)).collect(),
            membership: MemberIdAndGeneration::default(),
            is_held: false,
            session_ms: SESSION_TIMEOUT_MS,
        }
    }

    /// Joins through one coordinator, and sends heartbeats. Calls `on_held` in each generation that
    /// holds the lock. `wait_for_release` waits between heartbeats, and returns true to leave the
    /// group. Returns the final status.
    ///
    /// # Errors
    /// If the coordinator refuses a request or does not respond.
    pub fn run_membership(
        &mut self,
        transport: &mut dyn Transport,
        on_held: impl Fn(MemberIdAndGeneration),
        wait_for_release: impl Fn(Duration) -> bool,
    ) -> Result<TopicLockStatus, AdminError> {
        let to = find_coordinator(&self.group, transport)?;
        let mut was_refused = false;
        loop {
            let members = match self.join(to, transport)? {
                Ok(members) => members,
                Err(CoordinatorRequestOutcome::UnknownMember) if self.is_held => {
                    return Ok(self.session_expired_status());
                }
                Err(_) => continue,
            };

            match self.sync(&members, to, transport)? {
                Ok(true) => on_held(self.membership.clone()),
                Ok(false) => {
                    self.leave(to, transport);
                    if self.is_held || was_refused {
                        return Ok(TopicLockStatus::HeldByOthers);
                    }

                    // The holder may have joined this generation and died before this process
                    // started. Only a living holder joins the next one too.
                    was_refused = true;
                    self.membership = MemberIdAndGeneration::default();
                    continue;
                }
                Err(_) => continue,
            }

            self.is_held = true;
            loop {
                if wait_for_release(HEARTBEAT_INTERVAL) {
                    self.leave(to, transport);
                    return Ok(self.session_expired_status());
                }
                match self.heartbeat(to, transport)? {
                    CoordinatorRequestOutcome::Done => {}
                    CoordinatorRequestOutcome::Rejoin => break,
                    CoordinatorRequestOutcome::UnknownMember => {
                        return Ok(self.session_expired_status());
                    }
                }
            }
        }
    }

    fn session_expired_status(&self) -> TopicLockStatus {
        TopicLockStatus::Ended(
            self.membership.clone(),
            "the coordinator got no heartbeat from this process in time".to_owned(),
        )
    }

    /// Joins the next generation. Returns the members, if this one is their leader.
    fn join(
        &mut self,
        coordinator: BrokerId,
        transport: &mut dyn Transport,
    ) -> Result<Result<Vec<(String, ConsumerSubscription)>, CoordinatorRequestOutcome>, AdminError>
    {
        let topics: BTreeSet<&String> = self.partitions.iter().map(|(topic, _)| topic).collect();
        let subscription = ConsumerSubscription {
            topics: topics.into_iter().cloned().collect(),
            owned: self.partitions.clone(),
            generation: if self.is_held { self.membership.generation } else { -1 },
        };
        let protocol = JoinGroupRequestProtocol::default().with_name(str_bytes(PROTOCOL));
        let request = JoinGroupRequest::default()
            .with_group_id(to_group_id(&self.group))
            .with_session_timeout_ms(self.session_ms)
            .with_rebalance_timeout_ms(REBALANCE_TIMEOUT_MS)
            .with_member_id(str_bytes(&self.membership.member_id))
            .with_protocol_type(str_bytes(PROTOCOL_TYPE))
            .with_protocols(vec![protocol.with_metadata(encode_subscription(&subscription))]);
        let response: JoinGroupResponse = send_request!(
            transport,
            DestinationBroker::Coordinator(coordinator),
            JoinGroup,
            request
        )?;

        match ErrorCode::from_code(response.error_code) {
            ErrorCode::None => {}
            // KIP-394: so that a lost response does not leave an unused member behind.
            ErrorCode::MemberIdRequired => {
                self.membership.member_id = response.member_id.to_string();
                return Ok(Err(CoordinatorRequestOutcome::Rejoin));
            }
            ErrorCode::InvalidSessionTimeout if self.session_ms < SESSION_TIMEOUT_MS_MAX => {
                self.session_ms *= 2;
                return Ok(Err(CoordinatorRequestOutcome::Rejoin));
            }
            ErrorCode::UnknownMemberId => {
                if !self.is_held {
                    self.membership.member_id.clear();
                }
                return Ok(Err(CoordinatorRequestOutcome::UnknownMember));
            }
            error => return Err(AdminError::from_code(&self.group, error, None)),
        }

        self.membership = MemberIdAndGeneration {
            member_id: response.member_id.to_string(),
            generation: response.generation_id,
        };
        let subscription = |metadata| decode_subscription(metadata).unwrap_or_default();
        let members = response.members.into_iter();
        Ok(Ok(members
            .map(|member| (member.member_id.to_string(), subscription(member.metadata)))
            .collect()))
    }

    /// Gets the assignment, or sends it as the leader. Returns whether this member has its
    /// partitions.
    fn sync(
        &self,
        members: &[(String, ConsumerSubscription)],
        coordinator: BrokerId,
        transport: &mut dyn Transport,
    ) -> Result<Result<bool, CoordinatorRequestOutcome>, AdminError> {
        let request = SyncGroupRequest::default()
            .with_group_id(to_group_id(&self.group))
            .with_generation_id(self.membership.generation)
            .with_member_id(str_bytes(&self.membership.member_id))
            .with_protocol_type(Some(str_bytes(PROTOCOL_TYPE)))
            .with_protocol_name(Some(str_bytes(PROTOCOL)))
            .with_assignments(
                assign_all_or_none(members)
                    .into_iter()
                    .map(|(member, assigned)| {
                        let assignment =
                            SyncGroupRequestAssignment::default().with_member_id(str_bytes(member));
                        assignment.with_assignment(encode_assignment(&assigned))
                    })
                    .collect(),
            );
        let response = send_request!(
            transport,
            DestinationBroker::Coordinator(coordinator),
            SyncGroup,
            request
        )?;

        Ok(match self.classify_error(response.error_code)? {
            CoordinatorRequestOutcome::Done => {
                Ok(decode_assignment(response.assignment)
                    .is_some_and(|assigned| !assigned.is_empty()))
            }
            outcome => Err(outcome),
        })
    }

    fn heartbeat(
        &self,
        coordinator: BrokerId,
        transport: &mut dyn Transport,
    ) -> Result<CoordinatorRequestOutcome, AdminError> {
        let request = HeartbeatRequest::default()
            .with_group_id(to_group_id(&self.group))
            .with_generation_id(self.membership.generation)
            .with_member_id(str_bytes(&self.membership.member_id));
        match transport.send_best_effort(
            DestinationBroker::Coordinator(coordinator),
            Request::Heartbeat(request),
        ) {
            Ok(Response::Heartbeat(response)) => self.classify_error(response.error_code),
            Ok(_) => Err(AdminError::new("the response to Heartbeat has an unexpected type")),
            Err(reason) => Err(AdminError::no_response(reason)),
        }
    }

    fn classify_error(&self, code: i16) -> Result<CoordinatorRequestOutcome, AdminError> {
        match ErrorCode::from_code(code) {
            ErrorCode::None => Ok(CoordinatorRequestOutcome::Done),
            ErrorCode::RebalanceInProgress | ErrorCode::IllegalGeneration => {
                Ok(CoordinatorRequestOutcome::Rejoin)
            }
            ErrorCode::UnknownMemberId => Ok(CoordinatorRequestOutcome::UnknownMember),
            error => Err(AdminError::from_code(&self.group, error, None)),
        }
    }

    /// Leaves the group, so that no timeout is needed.
    fn leave(&self, coordinator: BrokerId, transport: &mut dyn Transport) {
        let member = str_bytes(&self.membership.member_id);
        let request = LeaveGroupRequest::default()
            .with_group_id(to_group_id(&self.group))
            .with_members(vec![MemberIdentity::default().with_member_id(member)]);
        let _ = transport.send_best_effort(
            DestinationBroker::Coordinator(coordinator),
            Request::LeaveGroup(request),
        );
    }
}

/// Assigns each member all its partitions, or none. Members that hold a lock come first, then the
/// others by their ids.
fn assign_all_or_none(
    members: &[(String, ConsumerSubscription)],
) -> BTreeMap<&str, TopicPartitionList> {
    let mut order: Vec<&(String, ConsumerSubscription)> = members.iter().collect();
    order.sort_by_key(|(id, subscription)| {
        (subscription.generation < 0, subscription.generation, id)
    });
    let mut taken: BTreeSet<&str> = BTreeSet::new();
    let mut assigned = BTreeMap::new();
    for (id, subscription) in order {
        let is_free = !subscription.topics.iter().any(|topic| taken.contains(topic.as_str()));
        if is_free {
            taken.extend(subscription.topics.iter().map(String::as_str));
        }
        assigned.insert(id.as_str(), if is_free { subscription.owned.clone() } else { Vec::new() });
    }
    assigned
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_topic_stays_with_its_holder_and_others_are_free() {
        let member = |id: &str, generation: i32, topics: &[&str]| {
            let owned = topics.iter().map(|topic| ((*topic).to_owned(), 0)).collect();
            let topics = topics.iter().map(|topic| (*topic).to_owned()).collect();
            (id.to_owned(), ConsumerSubscription { topics, owned, generation })
        };
        let winners = |members: &[(String, ConsumerSubscription)]| -> Vec<String> {
            let assigned = assign_all_or_none(members);
            assigned
                .iter()
                .filter(|(_, assigned)| !assigned.is_empty())
                .map(|(id, _)| (*id).to_owned())
                .collect()
        };
        let old = member("z", 3, &["orders"]);
        let new = member("a", -1, &["orders", "payments"]);
        assert_eq!(winners(&[new.clone(), old.clone()]), ["z"], "who has it keeps it");
        assert_eq!(
            winners(&[old.clone(), member("a", -1, &["payments"])]),
            ["a", "z"],
            "other topics are free"
        );
        assert_eq!(
            winners(&[member("b", -1, &["orders"]), new]),
            ["a"],
            "of two that come at once one gets it"
        );
    }
}
