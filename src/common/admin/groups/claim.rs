//! An exclusive lock on topics: the process that works on them is a member of a group, and no other process gets them
//! meanwhile.
//!
//! The group's leader assigns each topic as a whole to one member, and does not move it to another one. The coordinator
//! removes members without heartbeats. Offsets that are committed with the membership are refused after it has ended
//! (KIP-447), so a suspended process cannot do harm when it resumes.
//!
//! Not here: the work on the topics.

use super::super::remote::Remote;
use super::super::{Ask, Trouble, answer_to, text};
use super::{coordinator, group_id};
use crate::client::Target;
use crate::client::metadata::TopicPartition;
use crate::common::admin::dial::access::Access;
use crate::protocol::codec::{Request, Response};
use crate::protocol::consumer_protocol::{
    Partitions, Subscription, decode_assignment, decode_subscription, encode_assignment, encode_subscription,
};
use crate::protocol::error::ErrorCode;
use crate::protocol::ids::BrokerId;
use crate::sorted::{SortedMap, SortedSet, Sorting};
use kafka_protocol::messages::join_group_request::JoinGroupRequestProtocol;
use kafka_protocol::messages::leave_group_request::MemberIdentity;
use kafka_protocol::messages::sync_group_request::SyncGroupRequestAssignment;
use kafka_protocol::messages::{
    HeartbeatRequest, JoinGroupRequest, JoinGroupResponse, LeaveGroupRequest, SyncGroupRequest,
};
use std::sync::{Arc, Condvar, Mutex, MutexGuard, PoisonError};
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

/// The protocol type, with which Kafka's own tools describe the group.
const PROTOCOL_TYPE: &str = "consumer";
/// The protocol of its members.
const PROTOCOL: &str = "kafkarium-claims";
/// A claim ends after this long without a heartbeat, in milliseconds: Kafka's default of `group.min.session.timeout.ms`.
const SESSION_MS: i32 = 6_000;
/// The most where a cluster requires more.
const SESSION_MS_MAX: i32 = 60_000;
/// How long a rebalance waits for the other members, in milliseconds.
const REBALANCE_MS: i32 = 10_000;
/// Pause between two heartbeats.
const BEAT: Duration = Duration::from_millis(1_000);
/// How long attempts to get a claim are repeated.
const PATIENCE: Duration = Duration::from_secs(45);
const LOOK_AGAIN: Duration = Duration::from_millis(250);

/// The identity with which a member commits offsets.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Seat {
    pub member: String,
    /// The generation of the group.
    pub generation: i32,
}

impl Default for Seat {
    /// No member.
    fn default() -> Seat {
        Seat { member: String::new(), generation: -1 }
    }
}

/// The state of a claim.
#[derive(Debug, Clone, PartialEq, Eq)]
enum Standing {
    /// Not decided yet.
    Open,
    Held(Seat),
    /// Others have some topics.
    Taken,
    /// It has ended, or could not begin: why.
    Over(Seat, String),
}

/// The state shared by the claim and the thread that sends its heartbeats.
#[derive(Debug)]
struct Desk {
    standing: Standing,
    /// The claim has to leave the group.
    is_leaving: bool,
}

#[derive(Debug)]
struct Shared {
    desk: Mutex<Desk>,
    changed: Condvar,
}

impl Shared {
    fn desk(&self) -> MutexGuard<'_, Desk> {
        self.desk.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn stands(&self, standing: Standing) {
        self.desk().standing = standing;
        self.changed.notify_all();
    }

    /// Waits; true if the claim has to leave the group.
    fn rests(&self, pause: Duration) -> bool {
        let waited = self.changed.wait_timeout_while(self.desk(), pause, |desk| !desk.is_leaving);
        waited.unwrap_or_else(PoisonError::into_inner).0.is_leaving
    }
}

/// Why there is no claim.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Refusal {
    /// Another process works on them.
    Taken,
    /// Any other reason.
    Trouble(String),
}

/// See the module. Dropping it releases the topics.
#[derive(Debug)]
pub struct Claim {
    shared: Arc<Shared>,
    thread: Option<JoinHandle<()>>,
}

impl Claim {
    /// Claims partitions with a group, and waits for the decision. If a process with some of them has died, this takes some seconds.
    ///
    /// # Errors
    /// If other members have some of their topics, or the group cannot be joined.
    pub fn lay(access: Access, group: &str, partitions: &[TopicPartition]) -> Result<Claim, Refusal> {
        let desk = Desk { standing: Standing::Open, is_leaving: false };
        let shared = Arc::new(Shared { desk: Mutex::new(desk), changed: Condvar::new() });
        let claimant = Claimant {
            group: group.to_owned(),
            wants: partitions.iter().map(|at| (at.topic.clone(), at.partition)).collect(),
            seat: Seat::default(),
            is_held: false,
            session_ms: SESSION_MS,
        };
        let theirs = Arc::clone(&shared);
        let thread = std::thread::Builder::new().name("claim".to_owned());
        let thread = thread.spawn(move || claimant.run(&access, &theirs));
        let thread = thread.map_err(|error| Refusal::Trouble(error.to_string()))?;
        let claim = Claim { shared, thread: Some(thread) };
        let is_open = |desk: &mut Desk| desk.standing == Standing::Open;
        let waited = claim.shared.changed.wait_while(claim.shared.desk(), is_open);
        let standing = waited.unwrap_or_else(PoisonError::into_inner).standing.clone();
        match standing {
            Standing::Open | Standing::Held(_) => Ok(claim),
            Standing::Taken => Err(Refusal::Taken),
            Standing::Over(_, reason) => Err(Refusal::Trouble(reason)),
        }
    }

    /// Whether it is held, as far as is known.
    pub fn holds(&self) -> bool {
        matches!(self.shared.desk().standing, Standing::Held(_))
    }

    /// The identity for commits. After the end of the claim the coordinator refuses it.
    pub fn seat(&self) -> Seat {
        match &self.shared.desk().standing {
            Standing::Held(seat) | Standing::Over(seat, _) => seat.clone(),
            Standing::Open | Standing::Taken => Seat::default(),
        }
    }
}

impl Drop for Claim {
    fn drop(&mut self) {
        self.shared.desk().is_leaving = true;
        self.shared.changed.notify_all();
        // The next process does not have to wait for the timeout.
        self.thread.take().map(JoinHandle::join);
    }
}

/// A member of the group.
#[derive(Debug, Clone)]
struct Claimant {
    group: String,
    wants: Partitions,
    /// Its member id can be known before it is in a generation.
    seat: Seat,
    /// It got its partitions once, and sends heartbeats since.
    is_held: bool,
    session_ms: i32,
}

/// The result of a request to the coordinator.
#[derive(Debug, PartialEq, Eq)]
enum Turn {
    Done,
    /// The group begins a new generation.
    Anew,
    /// The coordinator has removed this member.
    Forgotten,
}

impl Claimant {
    /// Joins, and sends heartbeats until it has to leave or is removed.
    fn run(mut self, access: &Access, shared: &Shared) {
        let began = Instant::now();
        loop {
            let mut remote = match Remote::open(access.clone()) {
                Ok(remote) => remote,
                Err(error) => return shared.stands(Standing::Over(self.seat, error.to_string())),
            };
            match self.take_part(&mut remote, shared) {
                Ok(end) => return shared.stands(end),
                // A member with a claim keeps trying: the coordinator may have moved.
                Err(_) if self.is_held => {}
                Err(trouble) if (trouble.passes || trouble.is_silence) && began.elapsed() < PATIENCE => {}
                Err(trouble) => return shared.stands(Standing::Over(self.seat, trouble.told(&remote))),
            }
            if shared.rests(LOOK_AGAIN) {
                return;
            }
        }
    }

    /// Takes part through one coordinator. Returns the final state.
    fn take_part(&mut self, ask: &mut dyn Ask, shared: &Shared) -> Result<Standing, Trouble> {
        let to = coordinator(&self.group, ask)?;
        loop {
            let members = match self.join(to, ask)? {
                Ok(members) => members,
                Err(Turn::Forgotten) if self.is_held => return Ok(self.lost()),
                Err(_) => continue,
            };
            match self.sync(&members, to, ask)? {
                Ok(true) => shared.stands(Standing::Held(self.seat.clone())),
                Ok(false) => {
                    self.leave(to, ask);
                    return Ok(Standing::Taken);
                }
                Err(_) => continue,
            }
            self.is_held = true;
            loop {
                if shared.rests(BEAT) {
                    self.leave(to, ask);
                    return Ok(self.lost());
                }
                match self.beat(to, ask)? {
                    Turn::Done => {}
                    Turn::Anew => break,
                    Turn::Forgotten => return Ok(self.lost()),
                }
            }
        }
    }

    fn lost(&self) -> Standing {
        Standing::Over(self.seat.clone(), "the cluster heard nothing of this process for a while".to_owned())
    }

    /// Joins the next generation. Returns the members, if this one is their leader.
    fn join(&mut self, to: BrokerId, ask: &mut dyn Ask) -> Result<Result<Vec<(String, Subscription)>, Turn>, Trouble> {
        let topics: SortedSet<&String> = self.wants.iter().map(|(topic, _)| topic).collect();
        let says = Subscription {
            topics: topics.into_iter().cloned().collect(),
            owned: self.wants.clone(),
            generation: if self.is_held { self.seat.generation } else { -1 },
        };
        let protocol = JoinGroupRequestProtocol::default().with_name(text(PROTOCOL));
        let request = JoinGroupRequest::default()
            .with_group_id(group_id(&self.group))
            .with_session_timeout_ms(self.session_ms)
            .with_rebalance_timeout_ms(REBALANCE_MS)
            .with_member_id(text(&self.seat.member))
            .with_protocol_type(text(PROTOCOL_TYPE))
            .with_protocols(vec![protocol.with_metadata(encode_subscription(&says))]);
        let response: JoinGroupResponse = answer_to!(ask, Target::Coordinator(to), JoinGroup, request)?;
        match ErrorCode::from_code(response.error_code) {
            ErrorCode::None => {}
            // KIP-394: so that a lost response does not leave an unused member behind.
            ErrorCode::MemberIdRequired => {
                self.seat.member = response.member_id.to_string();
                return Ok(Err(Turn::Anew));
            }
            ErrorCode::InvalidSessionTimeout if self.session_ms < SESSION_MS_MAX => {
                self.session_ms *= 2;
                return Ok(Err(Turn::Anew));
            }
            ErrorCode::UnknownMemberId => {
                if !self.is_held {
                    self.seat.member.clear();
                }
                return Ok(Err(Turn::Forgotten));
            }
            error => return Err(Trouble::kafka(&self.group, error, None)),
        }
        self.seat = Seat { member: response.member_id.to_string(), generation: response.generation_id };
        let says = |metadata| decode_subscription(metadata).unwrap_or_default();
        let members = response.members.into_iter();
        Ok(Ok(members.map(|member| (member.member_id.to_string(), says(member.metadata))).collect()))
    }

    /// Gets the assignment, or sends it as the leader. Returns whether this member has its partitions.
    fn sync(
        &self,
        members: &[(String, Subscription)],
        to: BrokerId,
        ask: &mut dyn Ask,
    ) -> Result<Result<bool, Turn>, Trouble> {
        let assignment = |(member, given): (&str, Partitions)| {
            let assignment = SyncGroupRequestAssignment::default().with_member_id(text(member));
            assignment.with_assignment(encode_assignment(&given))
        };
        let request = SyncGroupRequest::default()
            .with_group_id(group_id(&self.group))
            .with_generation_id(self.seat.generation)
            .with_member_id(text(&self.seat.member))
            .with_protocol_type(Some(text(PROTOCOL_TYPE)))
            .with_protocol_name(Some(text(PROTOCOL)))
            .with_assignments(shared_out(members).into_iter().map(assignment).collect());
        let response = answer_to!(ask, Target::Coordinator(to), SyncGroup, request)?;
        Ok(match self.verdict(response.error_code)? {
            Turn::Done => Ok(decode_assignment(response.assignment).is_some_and(|given| !given.is_empty())),
            turn => Err(turn),
        })
    }

    fn beat(&self, to: BrokerId, ask: &mut dyn Ask) -> Result<Turn, Trouble> {
        let request = HeartbeatRequest::default()
            .with_group_id(group_id(&self.group))
            .with_generation_id(self.seat.generation)
            .with_member_id(text(&self.seat.member));
        match ask.ask_briefly(Target::Coordinator(to), Request::Heartbeat(request)) {
            Ok(Response::Heartbeat(response)) => self.verdict(response.error_code),
            Ok(_) => Err(Trouble::of("the answer to Heartbeat is of another kind")),
            Err(reason) => Err(Trouble::silence(reason)),
        }
    }

    fn verdict(&self, code: i16) -> Result<Turn, Trouble> {
        match ErrorCode::from_code(code) {
            ErrorCode::None => Ok(Turn::Done),
            ErrorCode::RebalanceInProgress | ErrorCode::IllegalGeneration => Ok(Turn::Anew),
            ErrorCode::UnknownMemberId => Ok(Turn::Forgotten),
            error => Err(Trouble::kafka(&self.group, error, None)),
        }
    }

    /// Leaves the group, so that no timeout is needed.
    fn leave(&self, to: BrokerId, ask: &mut dyn Ask) {
        let member = text(&self.seat.member);
        let request = LeaveGroupRequest::default()
            .with_group_id(group_id(&self.group))
            .with_members(vec![MemberIdentity::default().with_member_id(member)]);
        let _ = ask.ask_briefly(Target::Coordinator(to), Request::LeaveGroup(request));
    }
}

/// Assigns each member all its partitions, or none. Members with a claim come first, then the others by their ids.
fn shared_out(members: &[(String, Subscription)]) -> SortedMap<&str, Partitions> {
    let mut order: Vec<&(String, Subscription)> = members.iter().collect();
    order.order_by_key(|(id, says)| (says.generation < 0, says.generation, id));
    let mut taken: SortedSet<&str> = SortedSet::new();
    let mut given = SortedMap::new();
    for (id, says) in order {
        let is_free = !says.topics.iter().any(|topic| taken.contains(topic.as_str()));
        if is_free {
            taken.extend(says.topics.iter().map(String::as_str));
        }
        given.insert(id.as_str(), if is_free { says.owned.clone() } else { Vec::new() });
    }
    given
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_topic_stays_with_who_has_it_and_others_are_free() {
        let member = |id: &str, generation: i32, topics: &[&str]| {
            let owned = topics.iter().map(|topic| ((*topic).to_owned(), 0)).collect();
            let topics = topics.iter().map(|topic| (*topic).to_owned()).collect();
            (id.to_owned(), Subscription { topics, owned, generation })
        };
        let winners = |members: &[(String, Subscription)]| -> Vec<String> {
            let given = shared_out(members);
            given.iter().filter(|(_, given)| !given.is_empty()).map(|(id, _)| (*id).to_owned()).collect()
        };
        let (old, new) = (member("z", 3, &["orders"]), member("a", -1, &["orders", "payments"]));
        assert_eq!(winners(&[new.clone(), old.clone()]), ["z"], "who has it keeps it");
        assert_eq!(winners(&[old.clone(), member("a", -1, &["payments"])]), ["a", "z"], "other topics are free");
        assert_eq!(winners(&[member("b", -1, &["orders"]), new]), ["a"], "of two that come at once one gets it");
    }
}
