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
    /// When its last few bursts began, without the first one, the newest last. In a burst, errors
    /// follow each other as closely as retries do.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub later_bursts_ms: Vec<u64>,
    /// How many errors came before the last burst.
    #[serde(default)]
    pub earlier_count: u64,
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
        &[ErrorCode::NotEnoughReplicas],
        ClientErrorMeaning {
            cause: DiagnosisCause::RequestsFail,
            severity: ClientErrorSeverity::Retriable,
            reason: "The leader reports fewer in-sync replicas than min.insync.replicas.",
            advice: "Producers retry until delivery.timeout.ms.",
        },
    ),
    (
        &[ErrorCode::NotEnoughReplicasAfterAppend],
        ClientErrorMeaning {
            cause: DiagnosisCause::RequestsFail,
            severity: ClientErrorSeverity::Retriable,
            reason: "The ISR fell below min.insync.replicas after the leader had written the \
                     records.",
            advice: "The records are in its log: only an idempotent producer retries without \
                     duplicates.",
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
        &[ErrorCode::LeaderNotAvailable],
        ClientErrorMeaning {
            cause: DiagnosisCause::RequestsFail,
            severity: ClientErrorSeverity::UsualAtStart,
            reason: "The partition has no leader that is ready.",
            advice: "The client retries until an election ends.",
        },
    ),
    (
        &[ErrorCode::UnknownLeaderEpoch],
        ClientErrorMeaning {
            cause: DiagnosisCause::RequestsFail,
            severity: ClientErrorSeverity::UsualAtStart,
            reason: "The client knows a newer leader epoch than the broker.",
            advice: "The client retries until the broker has the new metadata.",
        },
    ),
    (
        &[ErrorCode::OffsetNotAvailable],
        ClientErrorMeaning {
            cause: DiagnosisCause::RequestsFail,
            severity: ClientErrorSeverity::UsualAtStart,
            reason: "The new leader's high watermark has not reached the start of its epoch.",
            advice: "The client retries until the followers have fetched from that leader.",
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
        &[ErrorCode::CoordinatorNotAvailable],
        ClientErrorMeaning {
            cause: DiagnosisCause::RequestsFail,
            severity: ClientErrorSeverity::UsualAtStart,
            reason: "The coordinator is down, or cannot write its state.",
            advice: "The client looks for the coordinator again. It cannot commit until then.",
        },
    ),
    (
        &[ErrorCode::CoordinatorLoadInProgress],
        ClientErrorMeaning {
            cause: DiagnosisCause::RequestsFail,
            severity: ClientErrorSeverity::UsualAtStart,
            reason: "The coordinator is still loading its state.",
            advice: "The client retries with the same broker. It cannot commit until then.",
        },
    ),
    (
        &[ErrorCode::NotCoordinator],
        ClientErrorMeaning {
            cause: DiagnosisCause::RequestsFail,
            severity: ClientErrorSeverity::UsualAtStart,
            reason: "The coordinator has moved to another broker.",
            advice: "The client looks for the coordinator again. It cannot commit until then.",
        },
    ),
    (
        &[ErrorCode::UnstableOffsetCommit],
        ClientErrorMeaning {
            cause: DiagnosisCause::OpenTransaction,
            severity: ClientErrorSeverity::UsualAtStart,
            reason: "An open transaction has committed offsets of the group.",
            advice: "The consumer waits until that transaction ends: `transaction list` shows \
                     the open ones.",
        },
    ),
    (
        &[ErrorCode::OutOfOrderSequenceNumber],
        ClientErrorMeaning {
            cause: DiagnosisCause::RequestsFail,
            severity: ClientErrorSeverity::Retriable,
            reason: "The leader lacks an earlier batch of this producer.",
            advice: "An idempotent producer sends its batches again in order.",
        },
    ),
    (
        &[ErrorCode::UnknownProducerId],
        ClientErrorMeaning {
            cause: DiagnosisCause::RequestsFail,
            severity: ClientErrorSeverity::Retriable,
            reason: "The leader has no state of this producer: it has expired, or its records \
                     are deleted.",
            advice: "An idempotent producer starts a new epoch. Check producer.id.expiration.ms.",
        },
    ),
    (
        &[ErrorCode::UnknownTopicOrPartition],
        ClientErrorMeaning {
            cause: DiagnosisCause::UnknownTopic,
            severity: ClientErrorSeverity::UsualAtStart,
            reason: "The broker knows no such topic or partition.",
            advice: "Create the topic, or correct its name in the client.",
        },
    ),
    (
        &[ErrorCode::UnknownTopicId],
        ClientErrorMeaning {
            cause: DiagnosisCause::UnknownTopic,
            severity: ClientErrorSeverity::UsualAtStart,
            reason: "The broker knows no topic with that id: it was deleted, or is new to the \
                     broker.",
            advice: "The client refreshes its metadata. A topic that is created again has \
                     another id.",
        },
    ),
    (
        &[ErrorCode::MessageTooLarge],
        ClientErrorMeaning {
            cause: DiagnosisCause::RecordTooLarge,
            severity: ClientErrorSeverity::Final,
            reason: "The batch is larger than max.message.bytes.",
            advice: "Send smaller records, or raise the topic's limit.",
        },
    ),
    (
        &[ErrorCode::RecordListTooLarge],
        ClientErrorMeaning {
            cause: DiagnosisCause::RecordTooLarge,
            severity: ClientErrorSeverity::Final,
            reason: "The batch is larger than segment.bytes.",
            advice: "Send smaller batches, or raise the topic's segment.bytes.",
        },
    ),
    (
        &[ErrorCode::InvalidRecord],
        ClientErrorMeaning {
            cause: DiagnosisCause::InvalidRecord,
            severity: ClientErrorSeverity::Final,
            reason: "The leader refuses a record without a key, or a malformed batch.",
            advice: "A compacted topic needs a key in each record.",
        },
    ),
    (
        &[ErrorCode::CorruptMessage],
        ClientErrorMeaning {
            cause: DiagnosisCause::InvalidRecord,
            severity: ClientErrorSeverity::Final,
            reason: "The checksum or the size of a batch is wrong.",
            advice: "Check the client library, and any proxy between it and the broker.",
        },
    ),
    (
        &[ErrorCode::InvalidTimestamp],
        ClientErrorMeaning {
            cause: DiagnosisCause::InvalidRecord,
            severity: ClientErrorSeverity::Final,
            reason: "A record's timestamp is too far from the leader's clock.",
            advice: "Check the clocks of producer and broker, and the limits \
                     message.timestamp.after.max.ms and message.timestamp.before.max.ms.",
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
        &[ErrorCode::SaslAuthenticationFailed],
        ClientErrorMeaning {
            cause: DiagnosisCause::LoginFailed,
            severity: ClientErrorSeverity::Final,
            reason: "The broker refuses its credentials.",
            advice: "Check the client's user, password and sasl.mechanism.",
        },
    ),
    (
        &[ErrorCode::UnsupportedSaslMechanism],
        ClientErrorMeaning {
            cause: DiagnosisCause::LoginFailed,
            severity: ClientErrorSeverity::Final,
            reason: "The broker does not offer its SASL mechanism.",
            advice: "Set the client's sasl.mechanism to one that the broker has enabled.",
        },
    ),
    (
        &[ErrorCode::UnknownMemberId, ErrorCode::IllegalGeneration, ErrorCode::FencedMemberEpoch],
        ClientErrorMeaning {
            cause: DiagnosisCause::MemberFenced,
            severity: ClientErrorSeverity::Retriable,
            reason: "The group has rebalanced without this member.",
            advice: "It joins again. Check session.timeout.ms and max.poll.interval.ms.",
        },
    ),
    (
        &[ErrorCode::StaleMemberEpoch],
        ClientErrorMeaning {
            cause: DiagnosisCause::MemberFenced,
            severity: ClientErrorSeverity::Retriable,
            reason: "The member's epoch has risen since it sent the request.",
            advice: "It stays in the group, and retries after its next heartbeat.",
        },
    ),
    (
        &[ErrorCode::FencedInstanceId],
        ClientErrorMeaning {
            cause: DiagnosisCause::MemberFenced,
            severity: ClientErrorSeverity::Final,
            reason: "Another member has the same group.instance.id.",
            advice: "Give each instance its own id.",
        },
    ),
    (
        &[ErrorCode::UnreleasedInstanceId],
        ClientErrorMeaning {
            cause: DiagnosisCause::MemberFenced,
            severity: ClientErrorSeverity::Final,
            reason: "A member with the same group.instance.id has not left the group.",
            advice: "Give each instance its own id. After a crash, the id is free when the old \
                     member's session ends.",
        },
    ),
    (
        &[ErrorCode::ProducerFenced],
        ClientErrorMeaning {
            cause: DiagnosisCause::ProducerFenced,
            severity: ClientErrorSeverity::Final,
            reason: "Its transaction has timed out, or a newer producer has its \
                     transactional.id.",
            advice: "Its open transaction is aborted. Give each instance its own id.",
        },
    ),
    (
        &[ErrorCode::InvalidProducerEpoch],
        ClientErrorMeaning {
            cause: DiagnosisCause::ProducerFenced,
            severity: ClientErrorSeverity::Final,
            reason: "Its epoch is old: its transaction has timed out or was aborted, or a newer \
                     producer has its transactional.id.",
            advice: "It has to abort the transaction. Check transaction.timeout.ms, and give \
                     each instance its own id.",
        },
    ),
];

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_advice_for_a_refused_record_fits_its_code() {
        let advice = |error: ErrorCode| ClientErrorKind::Response(error.code()).meaning().advice;
        assert!(advice(ErrorCode::InvalidRecord).contains("key"));
        assert!(advice(ErrorCode::InvalidTimestamp).contains("message.timestamp.after.max.ms"));
        assert!(advice(ErrorCode::RecordListTooLarge).contains("segment.bytes"));
        for error in [ErrorCode::InvalidTimestamp, ErrorCode::CorruptMessage] {
            assert!(!advice(error).contains("key"), "{error}");
        }
    }
}
