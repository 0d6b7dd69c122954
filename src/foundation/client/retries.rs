//! Which errors of writes and reads a client retries. Every reader decides by this table.
//!
//! The rules are those of Kafka's Java client, except that every API also retries the errors of
//! [`is_retriable`] that it does not name.

use crate::producer::is_retriable;
use kafka_protocol::ResponseError;
use kafkarium_protocol::error::ErrorCode;

/// A request that reads from the leader of a partition.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ReadApi {
    Fetch,
    ShareFetch,
    ListOffsets,
    OffsetForLeaderEpoch,
}

/// Whether the same batch is sent again (`Sender.canRetry`).
pub(crate) fn retries_produce(error: ErrorCode) -> bool {
    let known = ResponseError::try_from_code(error.code());
    let is_retriable_in_java = known.is_some_and(|known| known.is_retriable());
    is_retriable(error) || is_retriable_in_java
}

/// Whether a read is repeated after an error of a partition, or of the whole response
/// (`FetchCollector.handleInitializeErrors`, `OffsetFetcherUtils.handleListOffsetResponse`).
pub fn retries_read(api: ReadApi, error: ErrorCode) -> bool {
    use ErrorCode as Code;
    use ReadApi::{Fetch, ListOffsets, OffsetForLeaderEpoch, ShareFetch};

    match (api, error) {
        // A new session replaces the one that the broker lacks.
        (
            Fetch,
            Code::FetchSessionIdNotFound
            | Code::InvalidFetchSessionEpoch
            | Code::FetchSessionTopicIdError,
        )
        | (
            ShareFetch,
            Code::ShareSessionNotFound
            | Code::InvalidShareSessionEpoch
            | Code::ShareSessionLimitReached,
        ) => true,
        // The leader reads the group's state from a coordinator, and chooses the offset itself.
        (
            ShareFetch,
            Code::CoordinatorNotAvailable
            | Code::CoordinatorLoadInProgress
            | Code::NotCoordinator
            | Code::FencedStateEpoch
            | Code::GroupIdNotFound
            | Code::OffsetOutOfRange,
        ) => true,

        (_, Code::TopicAuthorizationFailed | Code::UnsupportedForMessageFormat) => false,
        (ListOffsets | OffsetForLeaderEpoch, _) => true,
        (Fetch | ShareFetch, Code::UnknownServerError | Code::InconsistentTopicId) => true,
        // The broker cannot read its own log.
        (Fetch | ShareFetch, Code::CorruptMessage) => false,
        (Fetch | ShareFetch, _) => is_retriable(error),
    }
}
