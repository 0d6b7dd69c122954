//! A classic group between two rebalances: assignments, heartbeats, leaving members, and session
//! timeouts (Kafka's `classicGroupSync`, `classicGroupHeartbeat`, `classicGroupLeave` and the
//! expirations).
//!
//! Invariant: the coordinator that writes an assignment returns it only when it is committed, so a
//! later coordinator has it too. A new coordinator returns the last assignment in its log without
//! waiting for the high watermark.

use crate::group::classic::{ClassicGroup, ClassicGroupTimer};
use crate::group::member::WaitingGroupRequest;
use crate::group::outcome::{ClassicGroupEnv, GroupOperationResult, GroupWriteFollowUp};
use crate::group::responses::{self, join_error_response};
use crate::group::state::ClassicGroupState;
use crate::observe::GroupCoordinatorEvent;
use bytes::Bytes;
use kafka_protocol::messages::SyncGroupResponse;
use kafkarium_base::format::format_duration;
use kafkarium_protocol::error::ErrorCode;
use std::collections::BTreeMap;
use std::sync::Arc;

/// A SyncGroup request.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SyncGroupParams {
    /// The request to answer.
    pub request: WaitingGroupRequest,
    pub member: Arc<str>,
    /// Its `group.instance.id`, if it is a static member.
    pub instance: Option<Arc<str>>,
    pub generation: i32,
    /// Its protocol type, from version 5 on.
    pub protocol_type: Option<Arc<str>>,
    /// Its protocol, from version 5 on.
    pub protocol: Option<Arc<str>>,
    /// From the leader: the assignment of each member.
    pub assignment: BTreeMap<Arc<str>, Bytes>,
}

impl ClassicGroup {
    /// Handles a SyncGroup. Its response waits until the leader's assignment is committed.
    pub fn sync(
        &mut self,
        env: &ClassicGroupEnv,
        sync: SyncGroupParams,
        out: &mut GroupOperationResult,
    ) {
        let request = sync.request;
        let checked = self
            .check_member(&sync.member, sync.instance.as_deref())
            .and_then(|()| self.check_sync(&sync));
        if let Err(error) = checked {
            reject_sync(request, error, out);
            return;
        }

        match self.state {
            ClassicGroupState::Empty => reject_sync(request, ErrorCode::UnknownMemberId, out),
            ClassicGroupState::PreparingRebalance => {
                reject_sync(request, ErrorCode::RebalanceInProgress, out)
            }
            ClassicGroupState::CompletingRebalance => {
                self.mark_synced(&sync.member);
                if let Some(member) = self.members.get_mut(&sync.member)
                    && let Some(earlier) = member.syncing.replace(request)
                {
                    reject_sync(earlier, ErrorCode::RebalanceInProgress, out);
                }
                if self.is_leader(&sync.member) {
                    self.store_assignment(sync.assignment, out);
                }
            }
            ClassicGroupState::Stable => {
                self.mark_synced(&sync.member);
                let assignment = self.members[&sync.member].assignment.clone();
                let response = self.sync_response(request, assignment);
                out.respond(request.token, response);
                self.renew_session(&sync.member, env.now);
            }
        }
    }

    fn check_sync(&self, sync: &SyncGroupParams) -> Result<(), ErrorCode> {
        if sync.generation != self.generation {
            return Err(ErrorCode::IllegalGeneration);
        }
        // The next generation may use another protocol, and all members have to rejoin anyway.
        if self.state == ClassicGroupState::PreparingRebalance {
            return Ok(());
        }
        let differs = |requested: &Option<Arc<str>>, ours: &Option<Arc<str>>| {
            requested.is_some() && requested != ours
        };
        if differs(&sync.protocol_type, &self.protocol_type)
            || differs(&sync.protocol, &self.protocol)
        {
            return Err(ErrorCode::InconsistentGroupProtocol);
        }
        Ok(())
    }

    fn mark_synced(&mut self, member: &str) {
        self.pending_sync.remove(member);
        if self.pending_sync.is_empty() {
            self.clear_sync_deadline();
        }
    }

    /// Writes the leader's assignment. Members that it omits get an empty one.
    fn store_assignment(
        &mut self,
        requested: BTreeMap<Arc<str>, Bytes>,
        out: &mut GroupOperationResult,
    ) {
        let assignment: BTreeMap<Arc<str>, Bytes> = self
            .members
            .keys()
            .map(|id| (Arc::clone(id), requested.get(id).cloned().unwrap_or_default()))
            .collect();
        out.records.push(self.to_record(&assignment));
        let group = Arc::clone(&self.id);
        let generation = self.generation;
        out.follow_ups.push(GroupWriteFollowUp::SendAssignments { group, generation, assignment });
    }

    /// The assignment of a generation is committed, or its write failed.
    pub(crate) fn on_assignment_committed(
        &mut self,
        env: &ClassicGroupEnv,
        generation: i32,
        outcome: Result<BTreeMap<Arc<str>, Bytes>, ErrorCode>,
        out: &mut GroupOperationResult,
    ) {
        // Another rebalance may have started meanwhile: the assignment is obsolete.
        if self.state != ClassicGroupState::CompletingRebalance || self.generation != generation {
            return;
        }

        match outcome {
            Ok(mut assignment) => {
                for member in self.members.values_mut() {
                    member.assignment = assignment.remove(&member.id).unwrap_or_default();
                }
                self.transition_to(env, ClassicGroupState::Stable);
                let members = self.members.len();
                out.events.push(GroupCoordinatorEvent::Stable {
                    group: self.id.to_string(),
                    generation,
                    members,
                });
                self.answer_waiting_syncs(env, ErrorCode::None, out);
            }
            Err(error) => {
                self.reset_assignment(env, error, out);
                self.rebalance_or_complete_join(
                    env,
                    format!("the assignment could not be written: {error}"),
                    out,
                );
            }
        }
    }

    /// Clears all assignments and answers waiting SyncGroup requests with an error.
    pub(super) fn reset_assignment(
        &mut self,
        env: &ClassicGroupEnv,
        error: ErrorCode,
        out: &mut GroupOperationResult,
    ) {
        for member in self.members.values_mut() {
            member.assignment = Bytes::new();
        }
        self.answer_waiting_syncs(env, error, out);
    }

    fn answer_waiting_syncs(
        &mut self,
        env: &ClassicGroupEnv,
        error: ErrorCode,
        out: &mut GroupOperationResult,
    ) {
        let ids: Vec<Arc<str>> = self.members.keys().cloned().collect();
        for id in ids {
            let Some(member) = self.members.get_mut(&id) else { continue };
            let Some(request) = member.syncing.take() else { continue };

            let assignment = member.assignment.clone();
            let response = match error {
                ErrorCode::None => self.sync_response(request, assignment),
                error => responses::sync_response(request.version, error, None, None, Bytes::new()),
            };
            out.respond(request.token, response);
            // Its session may have expired while it waited.
            self.renew_session(&id, env.now);
        }
    }

    fn sync_response(&self, request: WaitingGroupRequest, assignment: Bytes) -> SyncGroupResponse {
        let kind = self.protocol_type.as_deref();
        let protocol = self.protocol.as_deref();
        responses::sync_response(request.version, ErrorCode::None, kind, protocol, assignment)
    }

    /// Handles a Heartbeat.
    ///
    /// # Errors
    /// The error for the member: `REBALANCE_IN_PROGRESS`, `ILLEGAL_GENERATION`, `UNKNOWN_MEMBER_ID`
    /// or `FENCED_INSTANCE_ID`.
    pub fn heartbeat(
        &mut self,
        env: &ClassicGroupEnv,
        member: &Arc<str>,
        instance: Option<&str>,
        generation: i32,
    ) -> Result<(), ErrorCode> {
        self.check_member(member, instance)?;
        if generation != self.generation {
            return Err(ErrorCode::IllegalGeneration);
        }

        match self.state {
            ClassicGroupState::Empty => Err(ErrorCode::UnknownMemberId),
            ClassicGroupState::PreparingRebalance => {
                self.renew_session(member, env.now);
                Err(ErrorCode::RebalanceInProgress)
            }
            ClassicGroupState::CompletingRebalance | ClassicGroupState::Stable => {
                self.renew_session(member, env.now);
                Ok(())
            }
        }
    }

    /// Removes one member for LeaveGroup, by member id or, from version 3 on, by instance id (for
    /// administrators). [`ClassicGroup::on_members_left`] starts the rebalance.
    ///
    /// # Errors
    /// `UNKNOWN_MEMBER_ID` or `FENCED_INSTANCE_ID`.
    pub fn leave(
        &mut self,
        member: &str,
        instance: Option<&str>,
        out: &mut GroupOperationResult,
    ) -> Result<(), ErrorCode> {
        if self.remove_pending_member(member) {
            return Ok(());
        }

        let id = match instance {
            Some(instance) if member.is_empty() => {
                self.static_members.get(instance).cloned().ok_or(ErrorCode::UnknownMemberId)?
            }
            _ => {
                self.check_member(member, instance)?;
                Arc::from(member)
            }
        };
        self.remove_member(&id, out);
        Ok(())
    }

    /// Members have left: rebalances if necessary.
    pub(crate) fn on_members_left(
        &mut self,
        env: &ClassicGroupEnv,
        cause: String,
        out: &mut GroupOperationResult,
    ) {
        match self.state {
            ClassicGroupState::Empty => {}
            ClassicGroupState::PreparingRebalance => self.maybe_complete_join(env, out),
            ClassicGroupState::CompletingRebalance | ClassicGroupState::Stable => {
                self.prepare_rebalance(env, cause, out)
            }
        }
    }

    fn remove_member(&mut self, id: &str, out: &mut GroupOperationResult) {
        let Some(member) = self.take_member(id) else { return };
        let error = ErrorCode::UnknownMemberId;
        if let Some(request) = member.joining {
            out.respond(request.token, join_error_response(request, "", error));
        }
        if let Some(request) = member.syncing {
            out.respond(
                request.token,
                responses::sync_response(request.version, error, None, None, Bytes::new()),
            );
        }
    }

    /// Handles all timers that have expired.
    pub(crate) fn on_due(&mut self, env: &ClassicGroupEnv, out: &mut GroupOperationResult) {
        while let Some((due_at, _)) = self.timers.first() {
            if *due_at > env.now {
                break;
            }

            let (_, due) = self.timers.pop_first().expect("just seen");
            match due {
                ClassicGroupTimer::InitialDelay => {
                    self.join_due = None;
                    self.on_initial_delay_due(env, out);
                }
                ClassicGroupTimer::Join => {
                    self.join_due = None;
                    self.complete_join(env, out);
                }
                ClassicGroupTimer::Sync => {
                    self.sync_due = None;
                    self.remove_unsynced_members(env, out);
                }
                ClassicGroupTimer::Member(id) => self.expire_member(env, &id, out),
            }
        }
    }

    fn expire_member(
        &mut self,
        env: &ClassicGroupEnv,
        id: &Arc<str>,
        out: &mut GroupOperationResult,
    ) {
        if self.pending_members.remove(id).is_some() {
            self.maybe_complete_join(env, out);
            return;
        }
        let Some(member) = self.members.get_mut(id) else { return };
        member.expires_at = None;
        if member.has_waiting_request() && !member.is_new {
            return;
        }
        let session = format_duration(member.session_timeout_ms);
        self.remove_member(id, out);
        self.on_members_left(env, format!("{id} was silent for {session}"), out);
    }

    /// Removes members that joined but never sent SyncGroup.
    fn remove_unsynced_members(&mut self, env: &ClassicGroupEnv, out: &mut GroupOperationResult) {
        if !matches!(self.state, ClassicGroupState::CompletingRebalance | ClassicGroupState::Stable)
            || self.pending_sync.is_empty()
        {
            return;
        }
        let expired = std::mem::take(&mut self.pending_sync);
        for id in &expired {
            self.remove_member(id, out);
        }
        let names: Vec<&str> = expired.iter().map(|id| &**id).collect();
        self.prepare_rebalance(
            env,
            format!("{} did not ask for an assignment", names.join(", ")),
            out,
        );
    }

    /// The broker is no longer the coordinator: answers waiting requests, so that their clients
    /// look for the new one.
    pub(crate) fn fail_waiting_requests(
        &mut self,
        error: ErrorCode,
        out: &mut GroupOperationResult,
    ) {
        for (id, member) in &mut self.members {
            if let Some(request) = member.joining.take() {
                out.respond(request.token, join_error_response(request, id, error));
            }
            if let Some(request) = member.syncing.take() {
                out.respond(
                    request.token,
                    responses::sync_response(request.version, error, None, None, Bytes::new()),
                );
            }
        }
    }
}

fn reject_sync(request: WaitingGroupRequest, error: ErrorCode, out: &mut GroupOperationResult) {
    out.respond(
        request.token,
        responses::sync_response(request.version, error, None, None, Bytes::new()),
    );
}
