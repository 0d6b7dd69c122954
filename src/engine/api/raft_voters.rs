//! AddRaftVoter (key 80, version 0) and RemoveRaftVoter (81, version 0): the leader of the metadata
//! quorum adds or removes a voter (KIP-853, `AddVoterHandler`, `RemoveVoterHandler`).
//!
//! Only the initial voters of the cluster can be voters. A removed voter that runs is added again
//! as soon as it has fetched the log, as with Kafka's `controller.quorum.auto.join.enable`, so it
//! stays removed only while it is stopped.
//!
//! A leader that is to be removed first hands over the leadership, and the next leader handles the
//! request. In Kafka it leads until the change is committed.

use crate::active_controller::{ControllerRequestOrigin, ReadyControllerReply};
use crate::api::admin_handler::ToErrorResponse;
use crate::broker::Broker;
use crate::io::Ctx;
use crate::quorum::{Quorum, VoterChangeError};
use kafka_protocol::messages::{
    AddRaftVoterRequest, AddRaftVoterResponse, RemoveRaftVoterRequest, RemoveRaftVoterResponse,
};
use kafka_protocol::protocol::StrBytes;
use kafkarium_protocol::codec::Response;
use kafkarium_protocol::error::ErrorCode;
use kafkarium_protocol::ids::{BrokerId, DirectoryId};

/// A change of the voters.
pub(crate) trait VoterChangeApiRequest: ToErrorResponse {
    /// The cluster id in the request, if there is one.
    fn cluster_id(&self) -> Option<&str>;
    /// Starts the change, and returns the offset of its record.
    ///
    /// # Errors
    /// If the change is invalid, or not possible now.
    fn start_change(&self, quorum: &mut Quorum, cx: &mut Ctx) -> Result<i64, VoterChangeError>;
    /// The response.
    fn build_response(error: ErrorCode, message: Option<StrBytes>) -> Response;
}

impl VoterChangeApiRequest for AddRaftVoterRequest {
    fn cluster_id(&self) -> Option<&str> {
        self.cluster_id.as_deref()
    }

    fn start_change(&self, quorum: &mut Quorum, cx: &mut Ctx) -> Result<i64, VoterChangeError> {
        quorum.add_voter(cx, BrokerId(self.voter_id), DirectoryId(self.voter_directory_id))
    }

    fn build_response(error: ErrorCode, message: Option<StrBytes>) -> Response {
        AddRaftVoterResponse::default()
            .with_error_code(error.code())
            .with_error_message(message)
            .into()
    }
}

impl VoterChangeApiRequest for RemoveRaftVoterRequest {
    fn cluster_id(&self) -> Option<&str> {
        self.cluster_id.as_deref()
    }

    fn start_change(&self, quorum: &mut Quorum, cx: &mut Ctx) -> Result<i64, VoterChangeError> {
        quorum.remove_voter(cx, BrokerId(self.voter_id), DirectoryId(self.voter_directory_id))
    }

    fn build_response(error: ErrorCode, message: Option<StrBytes>) -> Response {
        RemoveRaftVoterResponse::default()
            .with_error_code(error.code())
            .with_error_message(message)
            .into()
    }
}

/// The error code for a refused change.
fn voter_change_error_code(error: VoterChangeError) -> ErrorCode {
    match error {
        VoterChangeError::NotLeader => ErrorCode::NotLeaderOrFollower,
        VoterChangeError::NoChange => ErrorCode::DuplicateVoter,
        VoterChangeError::NoSuchVoter => ErrorCode::VoterNotFound,
        VoterChangeError::LastVoter => ErrorCode::InvalidRequest,
        // Later it may go.
        VoterChangeError::NotCommitted
        | VoterChangeError::NotCaughtUp
        | VoterChangeError::NoIntactMajority
        | VoterChangeError::IsLeader => ErrorCode::RequestTimedOut,
    }
}

impl Broker {
    /// Changes the voters, as the leader of the quorum.
    pub(super) fn change_voters<R: VoterChangeApiRequest>(
        &mut self,
        cx: &mut Ctx,
        origin: ControllerRequestOrigin,
        request: &R,
    ) {
        if request.cluster_id().is_some_and(|requested| requested != self.config.cluster.cluster_id)
        {
            let message = StrBytes::from_static_str("The request is for another cluster.");
            self.send_admin_response(
                cx,
                origin,
                R::build_response(ErrorCode::InconsistentClusterId, Some(message)),
            );
            return;
        }

        match request.start_change(&mut self.quorum, cx) {
            Ok(offset) => {
                if let Some(controller) = &mut self.controller {
                    controller.defer_response(
                        offset + 1,
                        origin,
                        R::build_response(ErrorCode::None, None),
                    );
                }
            }
            Err(VoterChangeError::IsLeader) => {
                // The request is retried, and then reaches the next leader.
                self.quorum.hand_over_leadership(cx, &mut self.rpc);
                self.deliver_controller_response(cx, ReadyControllerReply { origin, reply: None });
            }
            Err(error) => {
                let message = StrBytes::from_string(error.to_string());
                self.send_admin_response(
                    cx,
                    origin,
                    R::build_response(voter_change_error_code(error), Some(message)),
                );
            }
        }
    }
}
