//! Which errors of Produce, Fetch and ListOffsets a client retries.
//!
//! The rules are those of Kafka's Java client, except that every API also retries the errors of
//! [`is_retriable`] that it does not name.

use crate::producer::is_retriable;
use kafka_protocol::ResponseError;
use kafkarium_protocol::error::ErrorCode;

/// What a client runs on.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum ClientEnvironment {
    /// Sockets to any Kafka cluster.
    #[default]
    Tcp,
    /// The simulator. Users' lessons compare replies and depend on the times of requests, so a
    /// client retries exactly the errors of [`is_retriable`], and every error of ListOffsets.
    Simulated,
}

impl ClientEnvironment {
    /// Whether the same batch is sent again (`Sender.canRetry`).
    pub(crate) fn retries_produce(self, error: ErrorCode) -> bool {
        let known = ResponseError::try_from_code(error.code());
        let is_retriable_in_java = known.is_some_and(|known| known.is_retriable());
        is_retriable(error) || (self == ClientEnvironment::Tcp && is_retriable_in_java)
    }

    /// Whether the same offset is fetched again (`FetchCollector.handleInitializeErrors`).
    pub fn retries_fetch(self, error: ErrorCode) -> bool {
        match error {
            _ if self == ClientEnvironment::Simulated => is_retriable(error),
            ErrorCode::UnknownServerError | ErrorCode::InconsistentTopicId => true,
            // The broker cannot read its own log.
            ErrorCode::CorruptMessage => false,
            _ => is_retriable(error),
        }
    }

    /// Whether an offset is looked up again (`OffsetFetcherUtils.handleListOffsetResponse`).
    pub fn retries_list_offsets(self, error: ErrorCode) -> bool {
        let is_final = matches!(
            error,
            ErrorCode::TopicAuthorizationFailed | ErrorCode::UnsupportedForMessageFormat
        );
        self == ClientEnvironment::Simulated || !is_final
    }
}
