//! The errors that clients receive, and what each one means.
//!
//! Not here: how they are counted (`observer`).

use super::{BrokerId, DiagnosisCause};
use kafkarium_protocol::error::ErrorCode;
use serde::{Deserialize, Serialize};
use std::sync::Arc;

/// The name in the errors of a client whose client id is empty.
pub const UNNAMED_CLIENT: &str = "a client";

/// What a client has received.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum ClientErrorKind {
    /// An error code in a response.
    Response(i16),
    /// A TLS handshake has failed. The reason is a clause about the client:
    /// `it speaks no TLS on a port of TLS`.
    TlsHandshake(Arc<str>),
    /// A broker has closed the connection, because it does not serve the version of a request.
    UnsupportedVersion,
}

/// What a failed request was about.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum ClientErrorResource {
    Topic(Arc<str>),
    Group(Arc<str>),
    Transaction(Arc<str>),
    Broker(BrokerId),
    /// An API in one version, on any broker: `ListOffsets version 0`.
    Request(Arc<str>),
}

/// Identifies a series of errors.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct ClientErrorKey {
    /// The client id, or the address of a client that has sent no request.
    pub client: Arc<str>,
    pub kind: ClientErrorKind,
    pub resource: ClientErrorResource,
}

impl ClientErrorKey {
    /// Whether the errors went to a client with this id, which may be empty.
    pub fn is_of_client(&self, client_id: &str) -> bool {
        *self.client == *client_id || (client_id.is_empty() && *self.client == *UNNAMED_CLIENT)
    }
}

/// A series of equal errors.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ClientError {
    pub key: ClientErrorKey,
    /// The partition of the last one.
    pub partition: Option<i32>,
    pub count: u64,
    pub first_ms: u64,
    pub last_ms: u64,
    /// The errors have ended, and the client has written or read records since.
    #[serde(skip)]
    pub has_recovered: bool,
}

/// When an error is a problem.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum ClientErrorSeverity {
    /// One is enough: a retry gets the same error.
    Final,
    /// Clients retry it, so it is a problem only while it repeats.
    Retriable,
    /// Clients also get it once when they first use a topic or a coordinator.
    UsualAtStart,
}

/// The meaning of an error.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ClientErrorMeaning {
    pub cause: DiagnosisCause,
    pub severity: ClientErrorSeverity,
    /// Why brokers return it, in a sentence.
    pub reason: &'static str,
    /// What helps, or what the client does next, in a sentence.
    pub advice: &'static str,
}

impl ClientError {
    /// `orders-1`, `group billing`, `broker 2`.
    pub fn location(&self) -> String {
        match (&self.key.resource, self.partition) {
            (ClientErrorResource::Topic(topic), Some(partition)) => format!("{topic}-{partition}"),
            (ClientErrorResource::Topic(topic), None) => topic.to_string(),
            (ClientErrorResource::Group(group), _) => format!("group {group}"),
            (ClientErrorResource::Transaction(id), _) => format!("transaction {id}"),
            (ClientErrorResource::Broker(broker), _) => format!("broker {broker}"),
            (ClientErrorResource::Request(request), _) => request.to_string(),
        }
    }
}

impl ClientErrorKind {
    /// Kafka's name of the error.
    pub fn name(&self) -> &'static str {
        match self {
            ClientErrorKind::Response(code) => ErrorCode::from_code(*code).name(),
            ClientErrorKind::TlsHandshake(_) => "TLS handshake failure",
            ClientErrorKind::UnsupportedVersion => ErrorCode::UnsupportedVersion.name(),
        }
    }

    /// Its row in the table of errors; `None` if it has none.
    pub fn known_meaning(&self) -> Option<ClientErrorMeaning> {
        let error = match self {
            ClientErrorKind::Response(code) => ErrorCode::from_code(*code),
            ClientErrorKind::TlsHandshake(_) => return Some(TLS_HANDSHAKE),
            ClientErrorKind::UnsupportedVersion => return Some(UNSUPPORTED_VERSION),
        };
        MEANINGS.iter().find(|(errors, _)| errors.contains(&error)).map(|(_, meaning)| *meaning)
    }

    pub fn meaning(&self) -> ClientErrorMeaning {
        self.known_meaning().unwrap_or(OTHER_ERROR)
    }
}

const TLS_HANDSHAKE: ClientErrorMeaning = ClientErrorMeaning {
    cause: DiagnosisCause::TlsHandshakeFailed,
    severity: ClientErrorSeverity::Final,
    reason: "The client cannot connect.",
    advice: "Open connections continue. Check the broker's certificate, and the client's \
             truststore and security.protocol.",
};

const UNSUPPORTED_VERSION: ClientErrorMeaning = ClientErrorMeaning {
    cause: DiagnosisCause::UnsupportedVersion,
    severity: ClientErrorSeverity::Final,
    reason: "Brokers do not serve that version, and close the connection.",
    advice: "Kafka 4 has removed old versions (KIP-896). Upgrade the client, or correct the \
             Kafka version in its settings.",
};

const OTHER_ERROR: ClientErrorMeaning = ClientErrorMeaning {
    cause: DiagnosisCause::RequestsFail,
    severity: ClientErrorSeverity::Retriable,
    reason: "The broker refuses the request.",
    advice: "The Wire screen shows the request and its response.",
};

const MEANINGS: &[(&[ErrorCode], ClientErrorMeaning)] = &[
    (
        &[ErrorCode::NotEnoughReplicas, ErrorCode::NotEnoughReplicasAfterAppend],
        ClientErrorMeaning {
            cause: DiagnosisCause::RequestsFail,
            severity: ClientErrorSeverity::Retriable,
            reason: "The leader reports fewer in-sync replicas than min.insync.replicas.",
            advice: "Producers retry until delivery.timeout.ms.",
        },
    ),
    (
        &[ErrorCode::NotLeaderOrFollower, ErrorCode::FencedLeaderEpoch],
        ClientErrorMeaning {
            cause: DiagnosisCause::RequestsFail,
            severity: ClientErrorSeverity::Retriable,
            reason: "The broker does not lead the partition in the client's leader epoch.",
            advice: "The client refreshes its metadata, and retries.",
        },
    ),
    (
        &[
            ErrorCode::LeaderNotAvailable,
            ErrorCode::UnknownLeaderEpoch,
            ErrorCode::OffsetNotAvailable,
        ],
        ClientErrorMeaning {
            cause: DiagnosisCause::RequestsFail,
            severity: ClientErrorSeverity::UsualAtStart,
            reason: "The partition has no leader that is ready.",
            advice: "The client retries until an election ends.",
        },
    ),
    (
        &[ErrorCode::RequestTimedOut],
        ClientErrorMeaning {
            cause: DiagnosisCause::RequestsFail,
            severity: ClientErrorSeverity::Retriable,
            reason: "The in-sync replicas do not confirm the write in time.",
            advice: "The records may be in the log: only an idempotent producer retries without \
                     duplicates.",
        },
    ),
    (
        &[ErrorCode::KafkaStorageError],
        ClientErrorMeaning {
            cause: DiagnosisCause::RequestsFail,
            severity: ClientErrorSeverity::Retriable,
            reason: "The broker cannot write or read its log.",
            advice: "Check the broker's disk.",
        },
    ),
    (
        &[
            ErrorCode::CoordinatorNotAvailable,
            ErrorCode::CoordinatorLoadInProgress,
            ErrorCode::NotCoordinator,
        ],
        ClientErrorMeaning {
            cause: DiagnosisCause::RequestsFail,
            severity: ClientErrorSeverity::UsualAtStart,
            reason: "The coordinator is down, has moved, or loads its state.",
            advice: "The client looks for the coordinator again. It cannot commit until then.",
        },
    ),
    (
        &[ErrorCode::OutOfOrderSequenceNumber, ErrorCode::UnknownProducerId],
        ClientErrorMeaning {
            cause: DiagnosisCause::RequestsFail,
            severity: ClientErrorSeverity::Retriable,
            reason: "The leader lacks an earlier batch of this producer.",
            advice: "An idempotent producer sends its batches again in order.",
        },
    ),
    (
        &[ErrorCode::UnknownTopicOrPartition, ErrorCode::UnknownTopicId],
        ClientErrorMeaning {
            cause: DiagnosisCause::UnknownTopic,
            severity: ClientErrorSeverity::UsualAtStart,
            reason: "The broker knows no such topic or partition.",
            advice: "Create the topic, or correct its name in the client.",
        },
    ),
    (
        &[ErrorCode::MessageTooLarge, ErrorCode::RecordListTooLarge],
        ClientErrorMeaning {
            cause: DiagnosisCause::RecordTooLarge,
            severity: ClientErrorSeverity::Final,
            reason: "The batch is larger than max.message.bytes or segment.bytes.",
            advice: "Send smaller records, or raise the topic's limit.",
        },
    ),
    (
        &[ErrorCode::InvalidRecord, ErrorCode::CorruptMessage, ErrorCode::InvalidTimestamp],
        ClientErrorMeaning {
            cause: DiagnosisCause::InvalidRecord,
            severity: ClientErrorSeverity::Final,
            reason: "The leader refuses a record's key, timestamp or checksum.",
            advice: "A compacted topic needs a key in each record.",
        },
    ),
    (
        &[ErrorCode::OffsetOutOfRange],
        ClientErrorMeaning {
            cause: DiagnosisCause::OffsetOutOfRange,
            severity: ClientErrorSeverity::Final,
            reason: "The records at its offset were deleted, or the log ends before it.",
            advice: "The consumer continues as auto.offset.reset defines, and may skip records.",
        },
    ),
    (
        &[
            ErrorCode::TopicAuthorizationFailed,
            ErrorCode::GroupAuthorizationFailed,
            ErrorCode::TransactionalIdAuthorizationFailed,
            ErrorCode::ClusterAuthorizationFailed,
        ],
        ClientErrorMeaning {
            cause: DiagnosisCause::AccessDenied,
            severity: ClientErrorSeverity::Final,
            reason: "No ACL allows the request.",
            advice: "`acl list` shows the rules.",
        },
    ),
    (
        &[ErrorCode::SaslAuthenticationFailed, ErrorCode::UnsupportedSaslMechanism],
        ClientErrorMeaning {
            cause: DiagnosisCause::LoginFailed,
            severity: ClientErrorSeverity::Final,
            reason: "The broker refuses its credentials or its SASL mechanism.",
            advice: "Check the client's user, password and sasl.mechanism.",
        },
    ),
    (
        &[
            ErrorCode::UnknownMemberId,
            ErrorCode::IllegalGeneration,
            ErrorCode::FencedMemberEpoch,
            ErrorCode::StaleMemberEpoch,
        ],
        ClientErrorMeaning {
            cause: DiagnosisCause::MemberFenced,
            severity: ClientErrorSeverity::Retriable,
            reason: "The group has rebalanced without this member.",
            advice: "It joins again. Check session.timeout.ms and max.poll.interval.ms.",
        },
    ),
    (
        &[ErrorCode::FencedInstanceId, ErrorCode::UnreleasedInstanceId],
        ClientErrorMeaning {
            cause: DiagnosisCause::MemberFenced,
            severity: ClientErrorSeverity::Final,
            reason: "Another member has the same group.instance.id.",
            advice: "Give each instance its own id.",
        },
    ),
    (
        &[ErrorCode::ProducerFenced, ErrorCode::InvalidProducerEpoch],
        ClientErrorMeaning {
            cause: DiagnosisCause::ProducerFenced,
            severity: ClientErrorSeverity::Final,
            reason: "Its transaction has timed out, or a newer producer has its transactional.id.",
            advice: "Its open transaction is aborted. Give each instance its own id.",
        },
    ),
];
