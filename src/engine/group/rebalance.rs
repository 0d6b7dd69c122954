//! Joining a classic group, and the rebalance that follows (KIP-62, KIP-134, KIP-345, KIP-394,
//! KIP-814; Kafka's `GroupMetadataManager.classicGroupJoin` and the methods that it calls).
//!
//! Invariants: a generation starts only when every member has joined or its timeout has passed. A
//! JoinGroup request gets one response. Of two clients with the same `group.instance.id` the
//! earlier one is fenced.

use crate::coordinator::DeferredResponse;
use crate::group::classic::{ClassicGroup, ClassicGroupTimer};
use crate::group::member::{JoinGroupParams, WaitingGroupRequest};
use crate::group::outcome::{ClassicGroupEnv, GroupOperationResult, GroupWriteFollowUp};
use crate::group::responses::{self, JoinGroupResult, join_error_response};
use crate::group::state::ClassicGroupState;
use crate::io::RequestToken;
use crate::observe::GroupCoordinatorEvent;
use bytes::Bytes;
use kafka_protocol::messages::JoinGroupResponse;
use kafkarium_protocol::error::ErrorCode;
use std::collections::BTreeMap;
use std::sync::Arc;

/// A new member sends no heartbeats before its first generation: its JoinGroup may wait this long,
/// in milliseconds (`classicGroupNewMemberJoinTimeoutMs`).
const NEW_MEMBER_JOIN_TIMEOUT_MS: u64 = 300_000;
/// From this version on, a client gets a member id before it joins (KIP-394).
const MEMBER_ID_REQUIRED_FROM: i16 = 4;
/// From this version on, JoinGroup can ask the leader to keep the assignment (KIP-814).
const SKIPS_ASSIGNMENT_FROM: i16 = 9;

/// The shortest wait for static members to rejoin, in milliseconds, because their rebalance timeout
/// may be 0.
const MIN_STATIC_REJOIN_WAIT_MS: u64 = 100;

impl ClassicGroup {
    /// Handles a JoinGroup. The group exists, or was just created.
    pub fn join(
        &mut self,
        env: &ClassicGroupEnv,
        join: JoinGroupParams,
        out: &mut GroupOperationResult,
    ) {
        let reject = |out: &mut GroupOperationResult, member: &str, error: ErrorCode| {
            out.respond(join.request.token, join_error_response(join.request, member, error));
        };

        if !self.has_capacity_for(&join.member, env.config.group_max_size) {
            self.take_member(&join.member);
            reject(out, "", ErrorCode::GroupMaxSizeReached);
            return;
        }
        if !self.supports_protocols(&join.protocol_type, &join.protocols) {
            reject(out, &join.member, ErrorCode::InconsistentGroupProtocol);
            return;
        }

        if join.member.is_empty() {
            self.join_new_member(env, &join, out);
            return;
        }
        if self.pending_members.contains_key(&join.member) {
            let id = Arc::clone(&join.member);
            self.add_member_and_rebalance(env, &id, &join, out);
            return;
        }
        if let Err(error) = self.check_member(&join.member, join.instance.as_deref()) {
            reject(out, &join.member, error);
            return;
        }
        self.rejoin(env, &join, out);
    }

    fn join_new_member(
        &mut self,
        env: &ClassicGroupEnv,
        join: &JoinGroupParams,
        out: &mut GroupOperationResult,
    ) {
        let id = Arc::clone(&join.new_member);
        match &join.instance {
            Some(instance) => match self.static_members.get(instance).cloned() {
                Some(old) => self.replace_static_member(env, &old, join, out),
                None => self.add_member_and_rebalance(env, &id, join, out),
            },
            None if join.request.version >= MEMBER_ID_REQUIRED_FROM => {
                self.add_pending_member(&id, env.now.plus_millis(join.session_timeout_ms));
                out.respond(
                    join.request.token,
                    join_error_response(join.request, &id, ErrorCode::MemberIdRequired),
                );
            }
            None => self.add_member_and_rebalance(env, &id, join, out),
        }
    }

    /// Handles the JoinGroup of a known member. It gets the current generation again if nothing has
    /// to change, and otherwise takes part in a rebalance.
    fn rejoin(
        &mut self,
        env: &ClassicGroupEnv,
        join: &JoinGroupParams,
        out: &mut GroupOperationResult,
    ) {
        let member = &self.members[&join.member];
        let has_same_protocols = member.protocols == join.protocols;
        let reason = join.reason.as_deref().unwrap_or("not given");

        match self.state {
            ClassicGroupState::Empty => {
                let error = ErrorCode::UnknownMemberId;
                out.respond(
                    join.request.token,
                    join_error_response(join.request, &join.member, error),
                );
            }
            ClassicGroupState::PreparingRebalance => {
                self.update_member_and_rebalance(env, join, String::new(), out)
            }
            // It may not have received the response to its first JoinGroup.
            ClassicGroupState::CompletingRebalance if has_same_protocols => {
                out.respond(
                    join.request.token,
                    self.join_response(join.request, &join.member, false),
                );
            }
            ClassicGroupState::Stable if has_same_protocols && !self.is_leader(&join.member) => {
                out.respond(
                    join.request.token,
                    self.join_response(join.request, &join.member, false),
                );
            }
            ClassicGroupState::Stable if self.is_leader(&join.member) => {
                let cause =
                    format!("the leader {} joined again; its reason: {reason}", join.member);
                self.update_member_and_rebalance(env, join, cause, out);
            }
            ClassicGroupState::CompletingRebalance | ClassicGroupState::Stable => {
                let cause =
                    format!("{} subscribes to something else; its reason: {reason}", join.member);
                self.update_member_and_rebalance(env, join, cause, out);
            }
        }
    }

    fn add_member_and_rebalance(
        &mut self,
        env: &ClassicGroupEnv,
        id: &Arc<str>,
        join: &JoinGroupParams,
        out: &mut GroupOperationResult,
    ) {
        if self.state == ClassicGroupState::PreparingRebalance && self.was_empty {
            self.has_new_member = true;
        }
        self.add_member(id, join);
        self.set_member_deadline(id, env.now.plus_millis(NEW_MEMBER_JOIN_TIMEOUT_MS));
        self.rebalance_or_complete_join(env, format!("{id} joined"), out);
    }

    fn update_member_and_rebalance(
        &mut self,
        env: &ClassicGroupEnv,
        join: &JoinGroupParams,
        cause: String,
        out: &mut GroupOperationResult,
    ) {
        self.update_member(&Arc::clone(&join.member), join, out);
        self.rebalance_or_complete_join(env, cause, out);
    }

    /// Updates a member from its new JoinGroup. An earlier JoinGroup that still waits gets an
    /// error.
    fn update_member(
        &mut self,
        id: &Arc<str>,
        join: &JoinGroupParams,
        out: &mut GroupOperationResult,
    ) {
        let Some(member) = self.members.get_mut(id) else { return };
        member.protocols.clone_from(&join.protocols);
        member.rebalance_timeout_ms = join.rebalance_timeout_ms;
        member.session_timeout_ms = join.session_timeout_ms;
        if let Some(earlier) = member.joining.replace(join.request) {
            out.respond(
                earlier.token,
                join_error_response(earlier, id, ErrorCode::RebalanceInProgress),
            );
        }
    }

    /// A static member rejoins without its id. It gets a new one, and the client with the old id is
    /// fenced.
    fn replace_static_member(
        &mut self,
        env: &ClassicGroupEnv,
        old: &Arc<str>,
        join: &JoinGroupParams,
        out: &mut GroupOperationResult,
    ) {
        let new = Arc::clone(&join.new_member);
        let old_leader = self.leader.clone().unwrap_or_else(|| Arc::from(""));
        self.fence_static_member(old, out);
        self.change_member_id(old, &new);
        if let Some(member) = self.members.get_mut(&new) {
            // It is not new: while its JoinGroup waits, its session cannot expire.
            member.is_new = false;
        }
        self.renew_session(&new, env.now);
        self.update_member(&new, join, out);

        let reason = join.reason.as_deref().unwrap_or("not given");
        match self.state {
            ClassicGroupState::Stable
                if self.protocol.is_some() && self.protocol == self.choose_protocol() =>
            {
                let can_skip = join.request.version >= SKIPS_ASSIGNMENT_FROM;
                let response = if can_skip {
                    self.join_response(join.request, &new, self.is_leader(&new))
                } else {
                    // An older client gets the old leader's id: as the leader it would compute a
                    // new assignment.
                    self.join_response_without_members(join.request, &new, &old_leader)
                };

                out.records.push(self.to_record(&self.member_assignments()));
                let group = Arc::clone(&self.id);
                let old = Arc::clone(old);
                out.follow_ups.push(GroupWriteFollowUp::StaticMemberReplaced {
                    group,
                    old,
                    new,
                    token: join.request.token,
                    response: response.into(),
                });
            }
            ClassicGroupState::Stable => {
                let cause =
                    format!("static member {new} speaks other protocols; its reason: {reason}");
                self.rebalance_or_complete_join(env, cause, out);
            }
            // The leader may already be computing an assignment for the old id.
            ClassicGroupState::CompletingRebalance => {
                let cause = format!("static member {new} came back; its reason: {reason}");
                self.prepare_rebalance(env, cause, out);
            }
            ClassicGroupState::PreparingRebalance | ClassicGroupState::Empty => {
                self.maybe_complete_join(env, out)
            }
        }
    }

    /// Fails the waiting requests of a static member that another client has replaced.
    fn fence_static_member(&mut self, old: &Arc<str>, out: &mut GroupOperationResult) {
        let Some(member) = self.members.get_mut(old) else { return };
        if let Some(request) = member.joining.take() {
            out.respond(
                request.token,
                join_error_response(request, old, ErrorCode::FencedInstanceId),
            );
        }
        if let Some(request) = member.syncing.take() {
            let response = responses::sync_response(
                request.version,
                ErrorCode::FencedInstanceId,
                None,
                None,
                Bytes::new(),
            );
            out.respond(request.token, response);
        }
    }

    /// The record of a replaced static member is committed, or its write failed. Answers the
    /// JoinGroup if it still waits. After a failure the member gets its old id back.
    pub(crate) fn on_member_replacement_written(
        &mut self,
        env: &ClassicGroupEnv,
        (old, new): (&Arc<str>, &Arc<str>),
        (token, response): (RequestToken, DeferredResponse),
        result: Result<(), ErrorCode>,
        out: &mut GroupOperationResult,
    ) {
        let waits = self
            .members
            .get(new)
            .and_then(|member| member.joining)
            .is_some_and(|request| request.token == token);
        if !waits {
            return;
        }

        if let Some(member) = self.members.get_mut(new) {
            member.joining = None;
        }
        if result.is_ok() {
            // Its session may have ended while it waited.
            self.renew_session(new, env.now);
        } else {
            self.change_member_id(new, old);
            self.renew_session(old, env.now);
        }
        out.respond(token, response.into_response(result));
    }

    pub(super) fn rebalance_or_complete_join(
        &mut self,
        env: &ClassicGroupEnv,
        cause: String,
        out: &mut GroupOperationResult,
    ) {
        if self.state == ClassicGroupState::PreparingRebalance {
            self.maybe_complete_join(env, out);
        } else {
            self.prepare_rebalance(env, cause, out);
        }
    }

    /// Starts a rebalance: all members have to rejoin.
    pub(super) fn prepare_rebalance(
        &mut self,
        env: &ClassicGroupEnv,
        cause: String,
        out: &mut GroupOperationResult,
    ) {
        if self.state == ClassicGroupState::CompletingRebalance {
            self.reset_assignment(env, ErrorCode::RebalanceInProgress, out);
        }
        self.clear_sync_deadline();

        let is_first = self.state == ClassicGroupState::Empty;
        if is_first {
            let delay_ms = env.config.group_initial_rebalance_delay_ms;
            self.initial_delay_left_ms = self.rebalance_timeout_ms().saturating_sub(delay_ms);
            self.set_join_deadline(env.now.plus_millis(delay_ms), ClassicGroupTimer::InitialDelay);
        }

        self.transition_to(env, ClassicGroupState::PreparingRebalance);
        let group = self.id.to_string();
        let generation = self.generation;
        out.events.push(GroupCoordinatorEvent::Rebalancing {
            group,
            generation,
            cause: cause.clone(),
        });
        self.record_rebalance(env, cause);
        if !is_first {
            self.complete_join_or_wait(env, out);
        }
    }

    fn has_all_joined(&self) -> bool {
        self.pending_members.is_empty()
            && self.members.values().all(|member| member.joining.is_some())
    }

    fn complete_join_or_wait(&mut self, env: &ClassicGroupEnv, out: &mut GroupOperationResult) {
        self.clear_join_deadline();
        if self.has_all_joined() {
            self.complete_join(env, out);
        } else {
            self.set_join_deadline(
                env.now.plus_millis(self.rebalance_timeout_ms()),
                ClassicGroupTimer::Join,
            );
        }
    }

    /// Ends the wait for members if all have joined. A new group still waits for its initial delay.
    pub(super) fn maybe_complete_join(
        &mut self,
        env: &ClassicGroupEnv,
        out: &mut GroupOperationResult,
    ) {
        if self.state == ClassicGroupState::PreparingRebalance
            && !self.was_empty
            && self.has_all_joined()
        {
            self.complete_join(env, out);
        }
    }

    /// The initial delay of a new group is over. New members extend it, up to the longest rebalance
    /// timeout.
    pub(super) fn on_initial_delay_due(
        &mut self,
        env: &ClassicGroupEnv,
        out: &mut GroupOperationResult,
    ) {
        if self.has_new_member && self.initial_delay_left_ms != 0 {
            self.has_new_member = false;
            let delay_ms =
                env.config.group_initial_rebalance_delay_ms.min(self.initial_delay_left_ms);
            self.initial_delay_left_ms = self.initial_delay_left_ms.saturating_sub(delay_ms);
            self.set_join_deadline(env.now.plus_millis(delay_ms), ClassicGroupTimer::InitialDelay);
        } else {
            self.complete_join(env, out);
        }
    }

    /// Starts the next generation with the members that have joined, and with all static members.
    pub(super) fn complete_join(&mut self, env: &ClassicGroupEnv, out: &mut GroupOperationResult) {
        // Members that have not joined in time are removed, unless they are static.
        self.clear_join_deadline();
        let is_late = |member: &&crate::group::member::ClassicGroupMember| {
            member.joining.is_none() && member.instance.is_none()
        };
        let late: Vec<Arc<str>> =
            self.members.values().filter(is_late).map(|member| Arc::clone(&member.id)).collect();
        for id in late {
            self.take_member(&id);
        }

        if !self.elect_leader() && !self.members.is_empty() {
            // Only static members are left and none has joined: waits until they join or their
            // sessions expire.
            let pause_ms = self.rebalance_timeout_ms().max(MIN_STATIC_REJOIN_WAIT_MS);
            self.set_join_deadline(env.now.plus_millis(pause_ms), ClassicGroupTimer::Join);
            return;
        }

        self.generation += 1;
        self.pending_sync.clear();
        self.has_new_member = false;
        if self.members.is_empty() {
            self.protocol = None;
            self.subscribed_topics = None;
            self.transition_to(env, ClassicGroupState::Empty);
            out.records.push(self.to_record(&BTreeMap::new()));
            out.events.push(GroupCoordinatorEvent::Empty {
                group: self.id.to_string(),
                generation: self.generation,
            });
            return;
        }

        self.protocol = self.choose_protocol();
        self.subscribed_topics = self.decode_subscribed_topics();
        self.transition_to(env, ClassicGroupState::CompletingRebalance);

        let ids: Vec<Arc<str>> = self.members.keys().cloned().collect();
        for id in ids {
            if let Some(request) =
                self.members.get_mut(&id).and_then(|member| member.joining.take())
            {
                out.respond(request.token, self.join_response(request, &id, false));
            }
            if let Some(member) = self.members.get_mut(&id) {
                member.is_new = false;
            }
            self.renew_session(&id, env.now);
            self.pending_sync.insert(id);
        }

        self.set_sync_deadline(env.now.plus_millis(self.rebalance_timeout_ms()));
    }

    /// Makes sure that the leader is a member that has joined.
    fn elect_leader(&mut self) -> bool {
        let Some(leader) = &self.leader else { return false };
        if self.members.get(leader).is_some_and(|member| member.joining.is_some()) {
            return true;
        }
        let joined = self
            .members
            .values()
            .find(|member| member.joining.is_some())
            .map(|member| Arc::clone(&member.id));
        let has_found = joined.is_some();
        self.leader = joined.or_else(|| self.leader.take());
        has_found
    }

    /// The JoinGroup response with the current generation.
    fn join_response(
        &self,
        request: WaitingGroupRequest,
        member: &str,
        skip_assignment: bool,
    ) -> JoinGroupResponse {
        let leader = self.leader.as_deref().unwrap_or_default();
        let members = if self.is_leader(member) {
            self.join_response_members(request.version)
        } else {
            Vec::new()
        };
        let result = JoinGroupResult {
            member,
            leader,
            members,
            skip_assignment,
            ..self.default_join_result()
        };
        responses::join_response(request, result)
    }

    fn join_response_without_members(
        &self,
        request: WaitingGroupRequest,
        member: &str,
        leader: &str,
    ) -> JoinGroupResponse {
        responses::join_response(
            request,
            JoinGroupResult { member, leader, ..self.default_join_result() },
        )
    }

    fn default_join_result(&self) -> JoinGroupResult<'_> {
        JoinGroupResult {
            generation: self.generation,
            protocol_type: self.protocol_type.as_deref(),
            protocol: self.protocol.as_deref(),
            ..JoinGroupResult::default()
        }
    }
}
