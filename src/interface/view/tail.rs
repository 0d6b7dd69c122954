//! A tail reads the records of a topic for the console, with its partitions merged by time, in one
//! direction.
//!
//! Invariants: a tail skips no record, however slowly it is polled. The records of a partition keep
//! the order of their offsets, even if their timestamps have another one.

use kafkarium_command::record_filter::RecordFilter;
use kafkarium_command::{DisplayRecord, RecordTransaction};
use std::collections::BTreeMap;
use std::path::PathBuf;

/// Where a tail begins.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Default)]
pub enum TailStart {
    /// After the newest record.
    #[default]
    End,
    /// At the oldest record.
    Start,
    /// This many records before the end of each partition.
    Last(u32),
    /// At an offset, or the first one kept after it.
    Offset(i64),
    /// At the first record of this timestamp or a later one, in milliseconds since 1970 UTC.
    Time(i64),
}

/// Which records a tail reads, seen from its start.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Default)]
pub enum TailDirection {
    /// Those from the start on, the oldest first. At the end it waits for new ones.
    #[default]
    Forward,
    /// Those before the start, the newest first.
    Backward,
}

impl TailDirection {
    pub const BOTH: [TailDirection; 2] = [TailDirection::Forward, TailDirection::Backward];

    #[must_use]
    pub fn opposite(self) -> TailDirection {
        match self {
            TailDirection::Forward => TailDirection::Backward,
            TailDirection::Backward => TailDirection::Forward,
        }
    }
}

/// What a tail reads.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct TopicTailRequest {
    pub topic: String,
    /// Where to begin in the partitions that `offsets` does not have.
    pub from: TailStart,
    /// The offset at which each partition begins.
    pub offsets: BTreeMap<i32, i64>,
    pub direction: TailDirection,
    /// The partitions to read; all if empty.
    pub partitions: Vec<i32>,
    /// The records to return.
    pub query: RecordFilter,
    /// The records of aborted transactions are left out.
    pub hides_aborted: bool,
}

impl TopicTailRequest {
    /// Whether a record that was read is returned.
    pub fn matches(&self, record: &DisplayRecord) -> bool {
        !self.hides(record) && self.query.matches(record)
    }

    /// Whether a record is left out, whatever the query is.
    pub fn hides(&self, record: &DisplayRecord) -> bool {
        self.hides_aborted && record.transaction == RecordTransaction::Aborted
    }
}

/// Identifies an open tail.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct TailId(pub u64);

/// The end of a transaction in a partition.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct TransactionMarker {
    pub partition: i32,
    pub offset: i64,
    pub producer_id: i64,
    pub is_commit: bool,
}

/// Whether the topic of a tail exists, by the last metadata.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum TailTopicState {
    #[default]
    Unknown,
    Missing,
    /// With its id, which is 0 if the cluster has no topic ids.
    Exists(u128),
}

/// The next records of a tail, and its state.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct TailUpdate {
    pub direction: TailDirection,
    /// The records that match, in the order of the direction.
    pub records: Vec<DisplayRecord>,
    /// The markers among them. They decide records that were returned as
    /// [`RecordTransaction::Open`].
    pub markers: Vec<TransactionMarker>,
    /// The offsets at which partitions have begun. Each is reported once.
    pub start_offsets: Vec<(i32, i64)>,
    /// The log start offset of each partition whose first records were deleted. Records below it
    /// can still be returned, if they were fetched before.
    pub log_start_offsets: BTreeMap<i32, i64>,
    pub topic: TailTopicState,
    /// Why some records do not arrive: `orders-0 has no leader that answers`. Empty if there is no
    /// problem.
    pub problem: String,
    /// Records that were read since the last call, whether they match or not.
    pub read: u64,
    /// The offsets that remain in this direction; markers and compacted records have offsets too.
    /// `None` until every partition has begun, or has failed to.
    pub left: Option<u64>,
}

/// A format of `consume --output`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum RecordFileFormat {
    /// The value of each record on a line.
    Text,
    /// An object on each line.
    Json,
}

/// Asks for a file with the records of a forward tail, up to the present end of the topic.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SaveRecordsRequest {
    pub records: TopicTailRequest,
    pub format: RecordFileFormat,
    pub path: PathBuf,
}

impl SaveRecordsRequest {
    /// The notice while it runs, which is also the line of its reply.
    pub fn progress_text(&self) -> String {
        format!("Saving the records to {}…", self.path.display())
    }
}
