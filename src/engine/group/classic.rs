//! A classic group (Kafka's `ClassicGroup`): its members, state, generation and timers.
//!
//! This file has the state. `rebalance.rs` (joining) and `session.rs` (syncing, heartbeats,
//! leaving, timeouts) have the transitions.
//!
//! The image has the durable part: the last generation with its members and assignment. Joins in
//! progress and session timers are lost with the coordinator, as in Kafka: the next one starts a
//! session for each member of the last generation.
//!
//! A group is never in the state `Dead`, because deleted groups are removed.

use crate::group::member::{ClassicGroupMember, JoinGroupParams};
use crate::group::outcome::ClassicGroupEnv;
use crate::group::record::{ClassicGroupMemberRecord, ClassicGroupMetadata, GroupRecord};
pub use crate::group::state::{ClassicGroupState, RebalanceStart};
use bytes::{Buf, Bytes};
use kafka_protocol::messages::join_group_response::JoinGroupResponseMember;
use kafkarium_base::time::Instant;
use kafkarium_protocol::error::ErrorCode;
use kafkarium_protocol::messages::to_str_bytes;
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;

/// The protocol type of consumers, whose subscriptions the coordinator can read.
pub const CONSUMER_PROTOCOL_TYPE: &str = "consumer";
/// How many rebalances are remembered, with their causes.
const MAX_RECENT_REBALANCES: usize = 8;

/// A timer of a group.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum ClassicGroupTimer {
    /// The initial rebalance delay of a new group is over. It is extended if members joined
    /// meanwhile.
    InitialDelay,
    /// The time for members to rejoin is over.
    Join,
    /// The time for members to send SyncGroup is over.
    Sync,
    /// A member's session has expired, or a client did not use its new id in time.
    Member(Arc<str>),
}

/// A group with the classic protocol (JoinGroup and SyncGroup): its members, state, generation and
/// timers.
#[derive(Debug, Clone)]
pub struct ClassicGroup {
    pub(super) id: Arc<str>,
    pub(super) state: ClassicGroupState,
    pub(super) was_empty: bool,
    pub(super) state_since_ms: Option<i64>,
    pub(super) generation: i32,
    pub(super) protocol_type: Option<Arc<str>>,
    pub(super) protocol: Option<Arc<str>>,
    pub(super) leader: Option<Arc<str>>,
    pub(super) members: BTreeMap<Arc<str>, ClassicGroupMember>,
    pub(super) static_members: BTreeMap<Arc<str>, Arc<str>>,
    /// Member ids that were assigned but have not joined yet, with their expiry.
    pub(super) pending_members: BTreeMap<Arc<str>, Instant>,
    /// Members of this generation that have not sent SyncGroup yet.
    pub(super) pending_sync: BTreeSet<Arc<str>>,
    /// A member joined during the initial delay of a new group.
    pub(super) has_new_member: bool,
    /// How much longer the initial delay may last, in milliseconds.
    pub(super) initial_delay_left_ms: u64,
    /// Topics of consumers; `None` if the subscriptions cannot be read.
    pub(super) subscribed_topics: Option<BTreeSet<String>>,
    pub(super) join_due: Option<(Instant, ClassicGroupTimer)>,
    pub(super) sync_due: Option<Instant>,
    pub(super) timers: BTreeSet<(Instant, ClassicGroupTimer)>,
    pub(super) rebalances: VecDeque<RebalanceStart>,
}

impl ClassicGroup {
    /// A group without members.
    pub fn new(id: Arc<str>) -> ClassicGroup {
        ClassicGroup {
            id,
            state: ClassicGroupState::Empty,
            was_empty: false,
            state_since_ms: None,
            generation: 0,
            protocol_type: None,
            protocol: None,
            leader: None,
            members: BTreeMap::new(),
            static_members: BTreeMap::new(),
            pending_members: BTreeMap::new(),
            pending_sync: BTreeSet::new(),
            has_new_member: false,
            initial_delay_left_ms: 0,
            subscribed_topics: None,
            join_due: None,
            sync_due: None,
            timers: BTreeSet::new(),
            rebalances: VecDeque::new(),
        }
    }

    /// The group of a loaded generation: its members' sessions start now.
    pub fn load(id: Arc<str>, metadata: &ClassicGroupMetadata, now: Instant) -> ClassicGroup {
        let mut group = ClassicGroup::new(id);
        let protocol = metadata.protocol.clone().unwrap_or_else(|| Arc::from(""));
        group.state_since_ms = metadata.state_since_ms;
        group.generation = metadata.generation;
        group.protocol_type =
            Some(Arc::clone(&metadata.protocol_type)).filter(|kind| !kind.is_empty());
        group.protocol.clone_from(&metadata.protocol);
        group.leader.clone_from(&metadata.leader);

        for member in &metadata.members {
            let id = Arc::clone(&member.member);
            if let Some(instance) = &member.instance {
                group.static_members.insert(Arc::clone(instance), Arc::clone(&id));
            }
            group.members.insert(Arc::clone(&id), member_from_metadata(member, &protocol));
            group.renew_session(&id, now);
        }

        group.state = if group.members.is_empty() {
            ClassicGroupState::Empty
        } else {
            ClassicGroupState::Stable
        };
        group.subscribed_topics = group.decode_subscribed_topics();
        group
    }

    /// Its name.
    pub fn id(&self) -> &Arc<str> {
        &self.id
    }

    pub fn state(&self) -> ClassicGroupState {
        self.state
    }

    pub fn generation(&self) -> i32 {
        self.generation
    }

    /// Its protocol type; `None` before the first member.
    pub fn protocol_type(&self) -> Option<&Arc<str>> {
        self.protocol_type.as_ref()
    }

    /// The protocol that was chosen for this generation.
    pub fn protocol(&self) -> Option<&Arc<str>> {
        self.protocol.as_ref()
    }

    /// The member that computes the assignment.
    pub fn leader(&self) -> Option<&Arc<str>> {
        self.leader.as_ref()
    }

    /// Its members, by id.
    pub fn members(&self) -> impl Iterator<Item = &ClassicGroupMember> {
        self.members.values()
    }

    /// The last rebalances, the latest last.
    pub(crate) fn recent_rebalances(&self) -> impl Iterator<Item = &RebalanceStart> {
        self.rebalances.iter()
    }

    /// The latest time at which its current state ends.
    pub fn state_ends_at(&self) -> Option<Instant> {
        match self.state {
            ClassicGroupState::PreparingRebalance => self.join_due.as_ref().map(|(at, _)| *at),
            ClassicGroupState::CompletingRebalance => self.sync_due,
            ClassicGroupState::Empty | ClassicGroupState::Stable => None,
        }
    }

    /// When its next timer expires.
    pub(crate) fn next_due(&self) -> Option<Instant> {
        self.timers.first().map(|(at, _)| *at)
    }

    /// Since when it has been in its state, in milliseconds of wall time.
    pub(crate) fn state_since_ms(&self) -> Option<i64> {
        self.state_since_ms
    }

    /// Whether its members are consumers that read a topic. `true` too if they are consumers and
    /// their subscriptions cannot be read.
    pub(crate) fn is_subscribed_to(&self, topic: &str) -> bool {
        match &self.subscribed_topics {
            Some(topics) => topics.contains(topic),
            None => {
                self.protocol_type.as_deref() == Some(CONSUMER_PROTOCOL_TYPE)
                    && !self.members.is_empty()
            }
        }
    }

    /// Whether no client has a member id that it has not used yet.
    pub(crate) fn has_no_pending_members(&self) -> bool {
        self.pending_members.is_empty()
    }

    /// The topics that its consumers read, if that is known.
    pub(crate) fn subscribed_topics(&self) -> Option<&BTreeSet<String>> {
        self.subscribed_topics.as_ref()
    }

    /// The group's current state with an assignment, as a record.
    pub fn to_record(&self, assignment: &BTreeMap<Arc<str>, Bytes>) -> GroupRecord {
        let protocol = self.protocol.as_deref().unwrap_or_default();

        let value = ClassicGroupMetadata {
            protocol_type: self.protocol_type.clone().unwrap_or_else(|| Arc::from("")),
            generation: self.generation,
            protocol: self.protocol.clone(),
            leader: self.leader.clone(),
            state_since_ms: self.state_since_ms,
            members: self
                .members
                .values()
                .map(|member| member_to_record(member, protocol, assignment))
                .collect(),
        };
        GroupRecord::Group { group: Arc::clone(&self.id), value: Some(value) }
    }

    /// The assignment of each member.
    pub(super) fn member_assignments(&self) -> BTreeMap<Arc<str>, Bytes> {
        self.members
            .iter()
            .map(|(id, member)| (Arc::clone(id), member.assignment.clone()))
            .collect()
    }

    pub(super) fn is_leader(&self, member: &str) -> bool {
        self.leader.as_deref() == Some(member)
    }

    pub(super) fn transition_to(&mut self, env: &ClassicGroupEnv, state: ClassicGroupState) {
        self.was_empty = self.state == ClassicGroupState::Empty;
        self.state = state;
        self.state_since_ms = Some(env.wall_ms);
    }

    pub(super) fn record_rebalance(&mut self, env: &ClassicGroupEnv, cause: String) {
        if self.rebalances.len() == MAX_RECENT_REBALANCES {
            self.rebalances.pop_front();
        }
        self.rebalances.push_back(RebalanceStart {
            at: env.now,
            generation: self.generation,
            cause,
        });
    }

    /// The longest rebalance timeout of all members, in milliseconds.
    pub(super) fn rebalance_timeout_ms(&self) -> u64 {
        self.members.values().map(|member| member.rebalance_timeout_ms).max().unwrap_or(0)
    }

    /// Whether a member with these protocols can join.
    pub(super) fn supports_protocols(
        &self,
        protocol_type: &str,
        protocols: &[(Arc<str>, Bytes)],
    ) -> bool {
        if protocol_type.is_empty() || protocols.is_empty() {
            return false;
        }
        if self.state == ClassicGroupState::Empty {
            return true;
        }
        self.protocol_type.as_deref() == Some(protocol_type)
            && !self
                .common_protocols(protocols.iter().map(|(name, _)| &**name).collect())
                .is_empty()
    }

    /// The protocols among these that every member supports.
    fn common_protocols<'a>(&'a self, mut names: BTreeSet<&'a str>) -> BTreeSet<&'a str> {
        for member in self.members.values() {
            names = member
                .protocols
                .iter()
                .map(|(name, _)| &**name)
                .filter(|name| names.contains(name))
                .collect();
        }
        names
    }

    /// The protocol that all members support and most prefer.
    pub(super) fn choose_protocol(&self) -> Option<Arc<str>> {
        let first = self.members.values().next()?;
        let common =
            self.common_protocols(first.protocols.iter().map(|(name, _)| &**name).collect());
        let mut votes: BTreeMap<&Arc<str>, usize> = BTreeMap::new();
        for member in self.members.values() {
            if let Some((name, _)) =
                member.protocols.iter().find(|(name, _)| common.contains(&**name))
            {
                *votes.entry(name).or_default() += 1;
            }
        }
        votes.into_iter().max_by_key(|(_, count)| *count).map(|(name, _)| Arc::clone(name))
    }

    /// Whether a request may act for a member: the member exists, and a static one has this id
    /// (KIP-345).
    ///
    /// # Errors
    /// `UNKNOWN_MEMBER_ID` or `FENCED_INSTANCE_ID`.
    pub fn check_member(&self, member: &str, instance: Option<&str>) -> Result<(), ErrorCode> {
        match instance {
            None if self.members.contains_key(member) => Ok(()),
            None => Err(ErrorCode::UnknownMemberId),
            Some(instance) => match self.static_members.get(instance) {
                None => Err(ErrorCode::UnknownMemberId),
                Some(known) if **known == *member => Ok(()),
                Some(_) => Err(ErrorCode::FencedInstanceId),
            },
        }
    }

    /// Whether one more member fits (`group.max.size`); an existing member always does.
    pub(super) fn has_capacity_for(&self, member: &str, max_size: usize) -> bool {
        match self.state {
            ClassicGroupState::Empty => true,
            ClassicGroupState::PreparingRebalance => {
                let is_joining = |member: &ClassicGroupMember| member.joining.is_some();
                self.members.get(member).is_some_and(is_joining)
                    || self.members.values().filter(|member| is_joining(member)).count() < max_size
            }
            ClassicGroupState::CompletingRebalance | ClassicGroupState::Stable => {
                self.members.contains_key(member) || self.members.len() < max_size
            }
        }
    }

    pub(super) fn add_member(&mut self, id: &Arc<str>, join: &JoinGroupParams) {
        if self.members.is_empty() {
            self.protocol_type = Some(Arc::clone(&join.protocol_type));
        }
        if let Some(instance) = &join.instance {
            self.static_members.insert(Arc::clone(instance), Arc::clone(id));
        }
        self.leader.get_or_insert_with(|| Arc::clone(id));
        self.remove_pending_member(id);
        self.members.insert(Arc::clone(id), ClassicGroupMember::new(Arc::clone(id), join));
    }

    /// Removes a member and its timer. Returns it with its waiting requests.
    pub(super) fn take_member(&mut self, id: &str) -> Option<ClassicGroupMember> {
        self.cancel_member_timer(id);
        let member = self.members.remove(id)?;
        self.pending_sync.remove(id);
        if let Some(instance) = &member.instance
            && self.static_members.get(instance).is_some_and(|known| **known == *id)
        {
            self.static_members.remove(instance);
        }
        if self.is_leader(id) {
            self.leader = self.members.keys().next().cloned();
        }
        Some(member)
    }

    /// A static member gets another member id.
    pub(super) fn change_member_id(&mut self, old: &Arc<str>, new: &Arc<str>) {
        self.cancel_member_timer(old);
        let Some(mut member) = self.members.remove(old) else { return };
        member.id = Arc::clone(new);
        if let Some(instance) = &member.instance {
            self.static_members.insert(Arc::clone(instance), Arc::clone(new));
        }
        if self.is_leader(old) {
            self.leader = Some(Arc::clone(new));
        }
        if self.pending_sync.remove(old) {
            self.pending_sync.insert(Arc::clone(new));
        }
        self.members.insert(Arc::clone(new), member);
    }

    /// A member has sent a request: restarts its session.
    pub(crate) fn renew_session(&mut self, id: &Arc<str>, now: Instant) {
        let Some(session_ms) = self.members.get(id).map(|member| member.session_timeout_ms) else {
            return;
        };
        self.set_member_deadline(id, now.plus_millis(session_ms));
    }

    pub(super) fn set_member_deadline(&mut self, id: &Arc<str>, at: Instant) {
        self.cancel_member_timer(id);
        if let Some(member) = self.members.get_mut(id) {
            member.expires_at = Some(at);
            self.timers.insert((at, ClassicGroupTimer::Member(Arc::clone(id))));
        }
    }

    /// Cancels a member's timer.
    fn cancel_member_timer(&mut self, id: &str) {
        if let Some(at) = self.members.get_mut(id).and_then(|member| member.expires_at.take()) {
            self.timers.remove(&(at, ClassicGroupTimer::Member(Arc::from(id))));
        }
    }

    pub(super) fn add_pending_member(&mut self, id: &Arc<str>, until: Instant) {
        self.pending_members.insert(Arc::clone(id), until);
        self.timers.insert((until, ClassicGroupTimer::Member(Arc::clone(id))));
    }

    pub(super) fn remove_pending_member(&mut self, id: &str) -> bool {
        let Some(until) = self.pending_members.remove(id) else { return false };
        self.timers.remove(&(until, ClassicGroupTimer::Member(Arc::from(id))));
        true
    }

    pub(super) fn set_join_deadline(&mut self, at: Instant, due: ClassicGroupTimer) {
        self.clear_join_deadline();
        self.timers.insert((at, due.clone()));
        self.join_due = Some((at, due));
    }

    pub(super) fn clear_join_deadline(&mut self) {
        if let Some(due) = self.join_due.take() {
            self.timers.remove(&due);
        }
    }

    pub(super) fn set_sync_deadline(&mut self, at: Instant) {
        self.clear_sync_deadline();
        self.timers.insert((at, ClassicGroupTimer::Sync));
        self.sync_due = Some(at);
    }

    pub(super) fn clear_sync_deadline(&mut self) {
        if let Some(at) = self.sync_due.take() {
            self.timers.remove(&(at, ClassicGroupTimer::Sync));
        }
    }

    /// The members, as the JoinGroup response to the leader lists them.
    pub(super) fn join_response_members(&self, version: i16) -> Vec<JoinGroupResponseMember> {
        let protocol = self.protocol.as_deref().unwrap_or_default();
        self.members
            .values()
            .map(|member| {
                let entry = JoinGroupResponseMember::default()
                    .with_member_id(to_str_bytes(&member.id))
                    .with_metadata(member.protocol_metadata(protocol));
                match &member.instance {
                    Some(instance) if version >= 5 => {
                        entry.with_group_instance_id(Some(to_str_bytes(instance)))
                    }
                    _ => entry,
                }
            })
            .collect()
    }

    /// The topics of all members, if they are consumers and their subscriptions can be read.
    pub(super) fn decode_subscribed_topics(&self) -> Option<BTreeSet<String>> {
        if self.protocol_type.as_deref() != Some(CONSUMER_PROTOCOL_TYPE) {
            return None;
        }
        let protocol = self.protocol.as_deref()?;
        let mut topics = BTreeSet::new();
        for member in self.members.values() {
            topics.extend(decode_subscription_topics(&member.protocol_metadata(protocol))?);
        }
        Some(topics)
    }
}

fn member_to_record(
    member: &ClassicGroupMember,
    protocol: &str,
    assignment: &BTreeMap<Arc<str>, Bytes>,
) -> ClassicGroupMemberRecord {
    ClassicGroupMemberRecord {
        member: Arc::clone(&member.id),
        instance: member.instance.clone(),
        client_id: Arc::clone(&member.client_id),
        client_host: Arc::clone(&member.client_host),
        rebalance_timeout_ms: i32::try_from(member.rebalance_timeout_ms).unwrap_or(i32::MAX),
        session_timeout_ms: i32::try_from(member.session_timeout_ms).unwrap_or(i32::MAX),
        subscription: member.protocol_metadata(protocol),
        assignment: assignment.get(&member.id).cloned().unwrap_or_default(),
    }
}

/// The topics of a consumer's subscription (`ConsumerProtocolSubscription`): they come first in
/// every version.
fn decode_subscription_topics(mut subscription: &[u8]) -> Option<Vec<String>> {
    let _version = subscription.try_get_i16().ok()?;
    let count = subscription.try_get_i32().ok()?;
    let mut topics = Vec::new();
    for _ in 0..count {
        let length = usize::try_from(subscription.try_get_i16().ok()?).ok()?;
        topics.push(String::from_utf8(subscription.split_off(..length)?.to_vec()).ok()?);
    }
    Some(topics)
}

fn member_from_metadata(
    member: &ClassicGroupMemberRecord,
    protocol: &Arc<str>,
) -> ClassicGroupMember {
    ClassicGroupMember {
        id: Arc::clone(&member.member),
        instance: member.instance.clone(),
        client_id: Arc::clone(&member.client_id),
        client_host: Arc::clone(&member.client_host),
        rebalance_timeout_ms: u64::try_from(member.rebalance_timeout_ms).unwrap_or(0),
        session_timeout_ms: u64::try_from(member.session_timeout_ms).unwrap_or(0),
        protocols: vec![(Arc::clone(protocol), member.subscription.clone())],
        assignment: member.assignment.clone(),
        is_new: false,
        joining: None,
        syncing: None,
        expires_at: None,
    }
}
