//! Finds the group coordinator, and interprets its errors.
//!
//! Invariant: an error code has the same meaning for every request. The code that handles the
//! response decides what follows.

use super::{GroupMember, GroupMemberRequestKind, RETRY_BACKOFF_MS};
use crate::{ClientStateMachineOutput, ConsumerError, DestinationBroker};
use kafka_protocol::messages::FindCoordinatorResponse;
use kafkarium_protocol::codec::{Request, Response};
use kafkarium_protocol::error::ErrorCode;
use kafkarium_protocol::ids::BrokerId;
use kafkarium_protocol::requests::{GROUP_KEY, find_coordinator_request};

/// The meaning of a coordinator's response.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum CoordinatorResponseStatus {
    /// It is done.
    Success,
    /// The coordinator is not ready: retry the request.
    Retry,
    /// The member's epoch is old, and the next heartbeat returns the new one (KIP-848).
    StaleEpoch,
    /// Another broker is the coordinator.
    NotCoordinator,
    /// The group rebalances: join again.
    Rejoin,
    /// The group has continued without this member, which may rejoin under the same id.
    Fenced,
    /// The coordinator does not know this member: it needs a new id.
    UnknownMember,
    /// A permanent error.
    Fatal(ErrorCode),
}

impl CoordinatorResponseStatus {
    pub(super) fn from_code(code: i16) -> CoordinatorResponseStatus {
        match ErrorCode::from_code(code) {
            ErrorCode::None => CoordinatorResponseStatus::Success,
            ErrorCode::CoordinatorLoadInProgress | ErrorCode::UnstableOffsetCommit => {
                CoordinatorResponseStatus::Retry
            }
            ErrorCode::StaleMemberEpoch => CoordinatorResponseStatus::StaleEpoch,
            ErrorCode::NotCoordinator
            | ErrorCode::CoordinatorNotAvailable
            | ErrorCode::RequestTimedOut
            | ErrorCode::NetworkException => CoordinatorResponseStatus::NotCoordinator,
            ErrorCode::RebalanceInProgress => CoordinatorResponseStatus::Rejoin,
            ErrorCode::IllegalGeneration | ErrorCode::FencedMemberEpoch => {
                CoordinatorResponseStatus::Fenced
            }
            // A former coordinator with old metadata returns this for a group that was created
            // elsewhere.
            ErrorCode::UnknownMemberId | ErrorCode::GroupIdNotFound => {
                CoordinatorResponseStatus::UnknownMember
            }
            error => CoordinatorResponseStatus::Fatal(error),
        }
    }
}

impl GroupMember {
    /// Looks for the coordinator if it is unknown; returns whether it is known.
    pub(super) fn ensure_coordinator_known(
        &mut self,
        now_ms: u64,
        output: &mut ClientStateMachineOutput,
    ) -> bool {
        if self.coordinator.is_some() {
            return true;
        }

        if !self.has_in_flight(|pending| *pending == GroupMemberRequestKind::Coordinator) {
            if now_ms < self.not_before_ms {
                output.wake_at(self.not_before_ms);
            } else {
                let request = find_coordinator_request(GROUP_KEY, &self.options.group);
                self.send_request(
                    output,
                    DestinationBroker::Any,
                    Request::FindCoordinator(request),
                    GroupMemberRequestKind::Coordinator,
                );
            }
        }
        false
    }

    pub(super) fn on_find_coordinator(&mut self, now_ms: u64, response: Option<Response>) {
        self.not_before_ms = now_ms + RETRY_BACKOFF_MS;
        let Some(Response::FindCoordinator(FindCoordinatorResponse { coordinators, .. })) =
            response
        else {
            return;
        };
        let Some(found) = coordinators.into_iter().next() else { return };

        match CoordinatorResponseStatus::from_code(found.error_code) {
            CoordinatorResponseStatus::Success => {
                let broker = BrokerId(found.node_id.0);
                let port = u16::try_from(found.port).unwrap_or(0);
                self.addresses.push((broker, found.host.to_string(), port));
                self.coordinator = Some(broker);
                self.not_before_ms = now_ms;
            }
            CoordinatorResponseStatus::Fatal(error) => {
                self.fail(ConsumerError::from_code(&self.options.group, error))
            }
            _ => {}
        }
    }

    /// The broker is no longer the coordinator, or does not respond.
    pub(super) fn mark_coordinator_unknown(&mut self, now_ms: u64) {
        self.coordinator = None;
        self.classic.on_coordinator_lost();
        self.not_before_ms = now_ms + RETRY_BACKOFF_MS;
    }

    /// Handles the meaning of any response of the coordinator. True if it is a success.
    pub(super) fn handle_response_status(
        &mut self,
        now_ms: u64,
        outcome: CoordinatorResponseStatus,
    ) -> bool {
        match outcome {
            CoordinatorResponseStatus::Success => return true,
            CoordinatorResponseStatus::Retry => self.not_before_ms = now_ms + RETRY_BACKOFF_MS,
            CoordinatorResponseStatus::StaleEpoch => self.reconciling.mark_epoch_stale(),
            CoordinatorResponseStatus::NotCoordinator => self.mark_coordinator_unknown(now_ms),
            CoordinatorResponseStatus::Fenced | CoordinatorResponseStatus::UnknownMember
                if self.uses_consumer_protocol() =>
            {
                self.reset_membership(now_ms)
            }
            CoordinatorResponseStatus::Rejoin if self.uses_consumer_protocol() => {
                self.not_before_ms = now_ms + RETRY_BACKOFF_MS
            }
            CoordinatorResponseStatus::Rejoin => self.rejoin(now_ms),
            CoordinatorResponseStatus::Fenced => self.rejoin_as_new(now_ms),
            CoordinatorResponseStatus::UnknownMember => {
                self.member_id.clear();
                self.rejoin_as_new(now_ms);
            }
            CoordinatorResponseStatus::Fatal(error) => {
                self.fail(ConsumerError::from_code(&self.options.group, error))
            }
        }
        false
    }
}
