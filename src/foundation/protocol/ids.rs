//! The ids in messages and between the layers. All are `Copy`, ordered and printable, for
//! `BTreeMap` keys and traces.

use serde::{Deserialize, Serialize};
use std::fmt;
use uuid::Uuid;

/// A broker's id (`node.id`), also its id as a voter or observer of the metadata quorum.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(transparent)]
pub struct BrokerId(pub i32);

impl fmt::Display for BrokerId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

impl From<BrokerId> for kafka_protocol::messages::BrokerId {
    fn from(id: BrokerId) -> Self {
        kafka_protocol::messages::BrokerId(id.0)
    }
}

impl From<kafka_protocol::messages::BrokerId> for BrokerId {
    fn from(id: kafka_protocol::messages::BrokerId) -> Self {
        BrokerId(id.0)
    }
}

/// A topic's id (KIP-516). A topic that is deleted and created again gets another one.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(transparent)]
pub struct TopicId(pub Uuid);

impl TopicId {
    /// No id, as in a request by name.
    pub const NONE: TopicId = TopicId(Uuid::nil());
    /// The metadata log's own topic (`Uuid.METADATA_TOPIC_ID` in Kafka).
    pub const METADATA: TopicId = TopicId(Uuid::from_u128(1));

    /// Whether this is [`TopicId::NONE`].
    pub fn is_none(self) -> bool {
        self == TopicId::NONE
    }
}

impl fmt::Debug for TopicId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.simple().fmt(f)
    }
}

impl fmt::Display for TopicId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.simple().fmt(f)
    }
}

/// One partition of one topic.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct PartitionId {
    pub topic: TopicId,
    /// The partition's number in it, from 0.
    pub partition: i32,
}

impl PartitionId {
    /// The metadata log (`__cluster_metadata-0`).
    pub const METADATA: PartitionId = PartitionId { topic: TopicId::METADATA, partition: 0 };

    pub fn new(topic: TopicId, partition: i32) -> PartitionId {
        PartitionId { topic, partition }
    }
}

impl fmt::Debug for PartitionId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}-{}", self.topic, self.partition)
    }
}

impl fmt::Display for PartitionId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}-{}", self.topic, self.partition)
    }
}

/// A log directory's id (KIP-858, KIP-853): a broker whose disk was replaced keeps its id and has a
/// new directory.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(transparent)]
pub struct DirectoryId(pub Uuid);

/// The id of a client's connection to a broker, unique for the life of the host.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct ConnectionId(pub u64);

/// One incarnation of an idempotent or transactional producer (KIP-98). A higher epoch fences the
/// lower ones with the same id.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ProducerIdAndEpoch {
    pub id: i64,
    pub epoch: i16,
}

/// The number of one of a broker's log directories (`log.dirs`), from 1. The first one also has the
/// metadata log.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct LogDirNumber(pub u8);

impl LogDirNumber {
    pub const FIRST: LogDirNumber = LogDirNumber(1);
    /// The most that a broker can have.
    pub const MAX: u8 = 8;

    /// The first directories, in order.
    pub fn first_n(count: u8) -> impl Iterator<Item = LogDirNumber> {
        (1..=count).map(LogDirNumber)
    }

    /// Its index among a broker's log directories, from 0.
    pub fn index(self) -> usize {
        usize::from(self.0) - 1
    }
}

/// The id of a log in a broker's store: a number that the engine chooses, and never uses twice, and
/// the log's directory. In the first directory it is the number alone.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(transparent)]
pub struct LogId(pub u64);

impl LogId {
    pub const METADATA: LogId = LogId(0);
    /// Where the directory begins. Programs that read JSON numbers as floating point keep all
    /// digits.
    const DIR_SHIFT: u32 = 48;

    /// The id of a log with a number in a directory.
    pub fn new(dir: LogDirNumber, number: u64) -> LogId {
        LogId(u64::from(dir.0 - 1) << LogId::DIR_SHIFT | number)
    }

    /// The directory of the log. Ids that no broker assigns count as ids in the last one.
    pub fn dir(self) -> LogDirNumber {
        let index = u8::try_from(self.0 >> LogId::DIR_SHIFT).unwrap_or(u8::MAX);
        LogDirNumber(index.min(LogDirNumber::MAX - 1) + 1)
    }

    /// Its number: of two logs, the later one has the higher.
    pub fn number(self) -> u64 {
        self.0 & ((1 << LogId::DIR_SHIFT) - 1)
    }
}

/// The end of a leader epoch in a log: `epoch` is the largest one that is not above the requested
/// one, `end_offset` the first offset after it (KIP-279; Kafka's
/// `LeaderEpochFileCache.endOffsetFor`).
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct EpochEnd {
    /// The leader epoch.
    pub epoch: i32,
    /// The offset after its last record.
    pub end_offset: i64,
}

/// The leader of a partition and its epoch. Errors contain it, so that a client need not request
/// metadata (KIP-951).
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct CurrentLeaderHint {
    /// The leader; `None` if there is none.
    pub broker: Option<BrokerId>,
    /// Its leader epoch.
    pub epoch: i32,
}
