//! A diagnosis: a symptom, its cause, and the part of the cluster at fault.
//!
//! Invariant: the JSON fields and the names of causes and suspects are an interface for programs.
//!
//! Not here: how a cause is found (`observation/diagnosis`).

use super::{BrokerId, PartitionName};
use crate::Measured;
use serde::{Deserialize, Serialize, Serializer};
use std::fmt;
use std::sync::Arc;

/// One problem and its cause.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct ClusterProblemDiagnosis {
    pub cause: DiagnosisCause,
    /// Whether every suspect is at fault. Otherwise at least one of them is, and none means that
    /// nothing is known.
    pub is_certain: bool,
    pub suspects: Vec<FaultSuspect>,
    /// The effect that users notice, in a sentence.
    pub symptom: String,
    /// The cause, in a sentence.
    pub summary: String,
    /// Further observations, and what helps, in a sentence each.
    pub details: Vec<String>,
    /// When it was first observed, in cluster time.
    #[serde(skip)]
    pub since_ms: u64,
    /// Whether it is a link that delivers nothing between the leader of a user's partition and a
    /// member of its ISR.
    #[serde(skip)]
    pub separates_isr: bool,
}

impl ClusterProblemDiagnosis {
    /// The suspects in a sentence, if the diagnosis cannot tell which of them is at fault.
    pub fn suspects_sentence(&self) -> Option<String> {
        let names: Vec<String> = self.suspects.iter().map(ToString::to_string).collect();
        (!self.is_certain && names.len() > 1)
            .then(|| format!("One of these is at fault: {}.", names.join(", ")))
    }

    /// Every sentence: symptom, cause, suspects and details.
    pub fn sentences(&self) -> impl Iterator<Item = String> {
        let first = [self.symptom.clone(), self.summary.clone()];
        first.into_iter().chain(self.suspects_sentence()).chain(self.details.iter().cloned())
    }

    /// Whether a suspect is this broker, its disk, or one of its links.
    pub fn involves_broker(&self, id: BrokerId) -> bool {
        self.suspects.iter().any(|suspect| suspect.involves_broker(id))
    }
}

/// The kinds of causes, the most severe first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum DiagnosisCause {
    /// A broker has ended because it cannot write or read.
    DiskFailed,
    /// A broker runs, and refuses records because its disk has no space.
    DiskFull,
    /// A broker's process has ended, is suspended, or does not answer.
    BrokerDown,
    /// A broker does not answer an attached console, although the cluster counts it as alive.
    BrokerUnreachable,
    /// A link between brokers delivers nothing.
    LinkDown,
    /// The requests of clients do not reach a broker.
    ClientLinkDown,
    LinkLosesMessages,
    SlowDisk,
    SlowLink,
    /// A log has lost records.
    DiskDamaged,
    /// A broker has returned, and fetches what it missed.
    CatchingUp,
    /// The host has paused real brokers.
    Paused,
    /// A partition has fewer in-sync replicas than `min.insync.replicas`.
    NotEnoughReplicas,
    /// Frames between a broker and its clients arrive late.
    SlowClientLink,
    TlsHandshakeFailed,
    LoginFailed,
    /// A client sends a request in a version that the brokers do not serve.
    UnsupportedVersion,
    AccessDenied,
    RecordTooLarge,
    InvalidRecord,
    UnknownTopic,
    /// A consumer fetches an offset that the log does not have.
    OffsetOutOfRange,
    ProducerFenced,
    MemberFenced,
    /// Requests keep failing, and no broker, disk or link explains that.
    RequestsFail,
    /// Records were deleted before a group read them.
    RecordsDeleted,
    /// A group cannot read a partition, because it has no leader.
    NoLeader,
    /// A group has no member.
    NoMember,
    /// A group rebalances instead of reading.
    Rebalances,
    /// Consumers with `read_committed` wait for a transaction.
    OpenTransaction,
    /// Brokers throttle a member.
    Quota,
    /// One partition gets far more records than the others.
    HotPartition,
    /// Members are in their group, and commit nothing.
    StuckConsumer,
    /// Members process fewer records than are written.
    SlowConsumer,
    /// The observations do not show the cause.
    Unknown,
}

impl DiagnosisCause {
    /// Whether clients get errors or slow responses from brokers that work.
    pub fn is_of_clients(self) -> bool {
        use DiagnosisCause as Cause;
        matches!(
            self,
            Cause::SlowClientLink
                | Cause::TlsHandshakeFailed
                | Cause::LoginFailed
                | Cause::UnsupportedVersion
                | Cause::AccessDenied
                | Cause::RecordTooLarge
                | Cause::InvalidRecord
                | Cause::UnknownTopic
                | Cause::OffsetOutOfRange
                | Cause::ProducerFenced
                | Cause::MemberFenced
                | Cause::RequestsFail
        )
    }

    /// Whether it is a measured fault of a disk, or of a link between nodes, which holds up
    /// replication.
    pub fn is_of_replication(self) -> bool {
        use DiagnosisCause as Cause;
        matches!(
            self,
            Cause::LinkDown | Cause::LinkLosesMessages | Cause::SlowDisk | Cause::SlowLink
        )
    }

    /// Its name for people.
    pub fn label(self) -> &'static str {
        match self {
            DiagnosisCause::DiskFailed => "disk failed",
            DiagnosisCause::DiskFull => "disk full",
            DiagnosisCause::BrokerDown => "broker down",
            DiagnosisCause::BrokerUnreachable => "unreachable",
            DiagnosisCause::LinkDown | DiagnosisCause::ClientLinkDown => "link down",
            DiagnosisCause::LinkLosesMessages => "lossy link",
            DiagnosisCause::SlowDisk => "slow disk",
            DiagnosisCause::SlowLink | DiagnosisCause::SlowClientLink => "slow link",
            DiagnosisCause::DiskDamaged => "disk damaged",
            DiagnosisCause::CatchingUp => "catching up",
            DiagnosisCause::Paused => "paused",
            DiagnosisCause::NotEnoughReplicas => "writes refused",
            DiagnosisCause::TlsHandshakeFailed => "TLS fails",
            DiagnosisCause::LoginFailed => "login fails",
            DiagnosisCause::UnsupportedVersion => "version refused",
            DiagnosisCause::AccessDenied => "access denied",
            DiagnosisCause::RecordTooLarge => "too large",
            DiagnosisCause::InvalidRecord => "invalid record",
            DiagnosisCause::UnknownTopic => "unknown topic",
            DiagnosisCause::OffsetOutOfRange => "out of range",
            DiagnosisCause::ProducerFenced => "producer fenced",
            DiagnosisCause::MemberFenced => "member fenced",
            DiagnosisCause::RequestsFail => "requests fail",
            DiagnosisCause::RecordsDeleted => "records deleted",
            DiagnosisCause::NoLeader => "no leader",
            DiagnosisCause::NoMember => "no member",
            DiagnosisCause::Rebalances => "rebalances",
            DiagnosisCause::OpenTransaction => "open transaction",
            DiagnosisCause::Quota => "quota",
            DiagnosisCause::HotPartition => "hot partition",
            DiagnosisCause::StuckConsumer => "stuck consumer",
            DiagnosisCause::SlowConsumer => "slow consumer",
            DiagnosisCause::Unknown => "cause unknown",
        }
    }
}

/// A part of the cluster, or a client, that is or may be at fault.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(tag = "kind", rename_all = "snake_case")]
pub enum FaultSuspect {
    /// A broker's process, machine or disk.
    Broker {
        broker: BrokerId,
    },
    /// A dedicated controller's process, machine or disk. JSON has one kind for all nodes.
    #[serde(rename = "broker")]
    Controller {
        broker: BrokerId,
    },
    Disk {
        broker: BrokerId,
    },
    /// The link between two brokers, in either direction. The lower id comes first.
    Link {
        brokers: [BrokerId; 2],
    },
    /// The network between clients and a broker.
    ClientLink {
        broker: BrokerId,
    },
    Partition {
        #[serde(serialize_with = "serialize_as_text")]
        partition: PartitionName,
    },
    Group {
        group: Arc<str>,
    },
    /// The application with this client id.
    Client {
        client: Arc<str>,
    },
    /// A quota that applies to the members of a group.
    Quota {
        group: Arc<str>,
    },
    Transaction {
        transactional_id: Arc<str>,
    },
}

fn serialize_as_text<S: Serializer>(
    name: &PartitionName,
    serializer: S,
) -> Result<S::Ok, S::Error> {
    serializer.collect_str(name)
}

impl FaultSuspect {
    /// The link between two brokers, in any order.
    pub fn link(one: BrokerId, other: BrokerId) -> FaultSuspect {
        FaultSuspect::Link { brokers: [one.min(other), one.max(other)] }
    }

    /// Whether it is this broker, its disk, or one of its links.
    pub fn involves_broker(&self, id: BrokerId) -> bool {
        match self {
            FaultSuspect::Broker { broker }
            | FaultSuspect::Controller { broker }
            | FaultSuspect::Disk { broker }
            | FaultSuspect::ClientLink { broker } => *broker == id,
            FaultSuspect::Link { brokers } => brokers.contains(&id),
            _ => false,
        }
    }
}

impl fmt::Display for FaultSuspect {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            FaultSuspect::Broker { broker } => write!(f, "broker {broker}"),
            FaultSuspect::Controller { broker } => write!(f, "controller {broker}"),
            FaultSuspect::Disk { broker } => write!(f, "broker {broker}'s disk"),
            FaultSuspect::Link { brokers: [one, other] } => write!(f, "link {one} ⇄ {other}"),
            FaultSuspect::ClientLink { broker } => write!(f, "link {broker} ⇄ clients"),
            FaultSuspect::Partition { partition } => write!(f, "{partition}"),
            FaultSuspect::Group { group } => write!(f, "group {group}"),
            FaultSuspect::Client { client } => write!(f, "client {client}"),
            FaultSuspect::Quota { group } => write!(f, "a quota on {group}'s members"),
            FaultSuspect::Transaction { transactional_id } => {
                write!(f, "transaction {transactional_id}")
            }
        }
    }
}

/// A group that falls behind, and why.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct GroupLagDiagnosis {
    pub group: Arc<str>,
    /// In records. It is old if the offsets cannot be read now, because a coordinator or a leader
    /// is missing.
    pub lag: Measured,
    /// The age of the oldest record that it has not committed, in milliseconds.
    pub age_ms: Measured,
    pub diagnosis: ClusterProblemDiagnosis,
}

/// The fields of a [`GroupLagDiagnosis`] in JSON.
#[derive(Serialize)]
struct GroupLagJson<'a> {
    group: &'a str,
    lag: u64,
    is_last_known: bool,
    behind_ms: Option<u64>,
    is_age_lower_bound: bool,
    #[serde(flatten)]
    diagnosis: &'a ClusterProblemDiagnosis,
}

impl Serialize for GroupLagDiagnosis {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let json = GroupLagJson {
            group: &self.group,
            lag: self.lag.value().unwrap_or(0),
            is_last_known: self.lag.current().is_none(),
            behind_ms: self.age_ms.value(),
            is_age_lower_bound: matches!(self.age_ms, Measured::AtLeast(_)),
            diagnosis: &self.diagnosis,
        };
        json.serialize(serializer)
    }
}
