//! The errors of the client state machines. Callers decide by the kind, and show the message.

use kafkarium_protocol::error::ErrorCode;
use std::fmt::Display;

/// Why a request has no response.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{message}")]
pub struct ClientRequestError {
    pub kind: ClientRequestErrorKind,
    pub message: String,
    /// Whether a broker may have received the request, and so may have carried it out.
    pub may_have_arrived: bool,
    /// Whether an admin command may try again.
    pub is_retriable: bool,
    /// Whether a thread of the broker may still wait for ZooKeeper with this request. Each
    /// repetition would block another thread.
    pub may_wait_for_zookeeper: bool,
}

/// The cause of a [`ClientRequestError`].
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ClientRequestErrorKind {
    /// The host has answered, and nothing listens on the port. A retry may succeed.
    ConnectionRefused,
    /// The connection was reset or timed out, or the response was unreadable. A retry may succeed.
    Connection,
    /// The broker refused the login.
    Authentication,
    /// The source of tokens for the login has failed. A retry may succeed.
    NoToken,
    /// The broker supports no version of the API that this client supports.
    UnsupportedApi,
    /// The newest version that both sides support lacks a field that the request uses.
    UnsupportedField,
    /// The request would change a cluster that is configured as read-only.
    ReadOnly,
    /// The broker at an advertised address is not in the cluster of the bootstrap server.
    OtherCluster,
}

impl ClientRequestErrorKind {
    /// Whether a later request may succeed.
    pub fn is_temporary(self) -> bool {
        matches!(self, Self::ConnectionRefused | Self::Connection | Self::NoToken)
    }
}

impl ClientRequestError {
    pub fn new(kind: ClientRequestErrorKind, message: impl Into<String>) -> ClientRequestError {
        ClientRequestError {
            kind,
            message: message.into(),
            may_have_arrived: kind == ClientRequestErrorKind::Connection,
            is_retriable: kind.is_temporary(),
            may_wait_for_zookeeper: false,
        }
    }

    /// The error for a request that has no broker to go to, so that a retry is useless.
    pub fn no_such_broker(message: impl Into<String>) -> ClientRequestError {
        ClientRequestError {
            may_have_arrived: false,
            is_retriable: false,
            ..ClientRequestError::connection_failed(message)
        }
    }

    /// An error of the kind [`ClientRequestErrorKind::Connection`].
    pub fn connection_failed(message: impl Into<String>) -> ClientRequestError {
        ClientRequestError::new(ClientRequestErrorKind::Connection, message)
    }
}

/// A permanent error of a consumer or of its group membership.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{message}")]
pub struct ConsumerError {
    pub kind: ConsumerErrorKind,
    /// The topic, partition or group that a broker has refused. The message begins with it.
    pub resource: Option<String>,
    pub message: String,
}

/// The cause of a [`ConsumerError`].
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ConsumerErrorKind {
    /// A broker returned this error code.
    Broker(ErrorCode),
    /// A fetched batch cannot be decoded, so its records are unknown.
    CorruptBatch,
    /// Offsets are in tiered storage, and the broker keeps answering without their records.
    RemoteStorageTimeout,
    Other,
}

impl ConsumerError {
    /// The error code, if a broker has returned one.
    pub fn code(&self) -> Option<ErrorCode> {
        if let ConsumerErrorKind::Broker(code) = self.kind { Some(code) } else { None }
    }

    /// A broker's error code for a topic, partition or group.
    pub(crate) fn from_code(resource: impl Display, code: ErrorCode) -> ConsumerError {
        ConsumerError {
            kind: ConsumerErrorKind::Broker(code),
            resource: Some(resource.to_string()),
            message: format!("{resource}: {code}"),
        }
    }

    /// The error for a batch whose records cannot be decoded.
    pub fn corrupt_batch(
        partition: impl Display,
        base_offset: i64,
        cause: impl Display,
    ) -> ConsumerError {
        ConsumerError {
            kind: ConsumerErrorKind::CorruptBatch,
            resource: None,
            message: format!("{partition} at {base_offset}: {cause}"),
        }
    }

    pub(crate) fn other(message: String) -> ConsumerError {
        ConsumerError { kind: ConsumerErrorKind::Other, resource: None, message }
    }
}

impl From<ClientRequestError> for String {
    fn from(error: ClientRequestError) -> String {
        error.message
    }
}
