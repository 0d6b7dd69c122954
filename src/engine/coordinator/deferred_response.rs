//! Responses that wait for a coordinator's records to be committed, and their errors.

use kafka_protocol::messages::{
    AddOffsetsToTxnResponse, ConsumerGroupHeartbeatResponse, EndTxnResponse, HeartbeatResponse,
    InitProducerIdResponse, JoinGroupResponse, LeaveGroupResponse, OffsetCommitResponse,
    OffsetDeleteResponse, ShareGroupHeartbeatResponse, SyncGroupResponse, TxnOffsetCommitResponse,
};
use kafkarium_protocol::codec::Response;
use kafkarium_protocol::error::ErrorCode;
use kafkarium_protocol::messages::StreamsGroupHeartbeatResponse;

/// A successful response that can become an error response.
pub(crate) trait FallibleResponse {
    /// Sets the error, and clears fields that are only valid on success.
    fn set_error(&mut self, error: ErrorCode);
}

macro_rules! define_deferred_responses {
    ($($name:ident, $response:ident;)*) => {
        /// A response that waits for the write of its records.
        #[derive(Debug, Clone, PartialEq)]
        pub enum DeferredResponse { $($name(Box<$response>),)* }

        $(impl From<$response> for DeferredResponse {
            fn from(response: $response) -> DeferredResponse {
                DeferredResponse::$name(Box::new(response))
            }
        })*

        impl DeferredResponse {
            /// The response after the records were committed, or their write failed.
            pub fn into_response(self, result: Result<(), ErrorCode>) -> Response {
                match self {
                    $(DeferredResponse::$name(mut response) => {
                        if let Err(error) = result {
                            response.set_error(error);
                        }
                        Response::$name(*response)
                    })*
                }
            }
        }
    };
}
define_deferred_responses! {
    OffsetCommit, OffsetCommitResponse;
    JoinGroup, JoinGroupResponse;
    Heartbeat, HeartbeatResponse;
    LeaveGroup, LeaveGroupResponse;
    SyncGroup, SyncGroupResponse;
    InitProducerId, InitProducerIdResponse;
    AddOffsetsToTxn, AddOffsetsToTxnResponse;
    EndTxn, EndTxnResponse;
    TxnOffsetCommit, TxnOffsetCommitResponse;
    OffsetDelete, OffsetDeleteResponse;
    ConsumerGroupHeartbeat, ConsumerGroupHeartbeatResponse;
    ShareGroupHeartbeat, ShareGroupHeartbeatResponse;
    StreamsGroupHeartbeat, StreamsGroupHeartbeatResponse;
}

/// The error for clients when a write failed (`CoordinatorOperationExceptionHelper`,
/// `OffsetMetadataManager`): whether to retry, to look for the coordinator, or to give up.
pub(crate) fn map_write_error(error: ErrorCode) -> ErrorCode {
    match error {
        ErrorCode::UnknownTopicOrPartition
        | ErrorCode::NotEnoughReplicas
        | ErrorCode::RequestTimedOut => ErrorCode::CoordinatorNotAvailable,
        ErrorCode::NotLeaderOrFollower | ErrorCode::KafkaStorageError => ErrorCode::NotCoordinator,
        ErrorCode::MessageTooLarge
        | ErrorCode::RecordListTooLarge
        | ErrorCode::InvalidFetchSize => ErrorCode::UnknownServerError,
        error => error,
    }
}
