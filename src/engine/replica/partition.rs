//! One replica: its log, its role, and the metadata that was applied to it.
//!
//! Invariants: `log start <= high watermark <= log end`. While the broker runs, the high watermark
//! decreases only with a truncation below it. The leader epoch never decreases. Decisions are in
//! `leader.rs` and `isr.rs` for leaders, and in `follower.rs` for followers.

use super::NO_LEADER_EPOCH;
use super::leader::PartitionLeaderState;
use super::session::PartitionChangeSubscriber;
use crate::log::{CleaningPriority, PartitionLog};
use kafkarium_base::config::TopicConfig;
use kafkarium_protocol::error::ErrorCode;
use kafkarium_protocol::ids::BrokerId;
use kafkarium_protocol::topic_names::is_internal;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// The guard of a producer whose transaction is being verified (`verification.rs`).
#[derive(Debug, Clone, Copy)]
pub(super) struct VerificationStateEntry {
    /// The epoch that the producer writes in.
    pub(super) epoch: i16,
    /// Identifies the guard among those of its replica.
    pub(super) number: u64,
    /// The round of the last request.
    pub(super) round: u64,
}

/// The guards of a replica, by producer.
#[derive(Debug, Clone, Default)]
pub(crate) struct VerificationGuards {
    pub(super) open: BTreeMap<i64, VerificationStateEntry>,
    /// The number of the latest guard.
    pub(super) last: u64,
    /// Rises each time that old guards are removed.
    pub(super) round: u64,
}

impl VerificationGuards {
    /// Whether the guard with this number is still the producer's, in this epoch.
    pub(super) fn has_guard(&self, producer_id: i64, epoch: i16, number: u64) -> bool {
        self.open.get(&producer_id).is_some_and(|open| (open.epoch, open.number) == (epoch, number))
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.open.is_empty()
    }

    /// Removes those without a request since the last call: their producers were refused, or have
    /// gone.
    pub(crate) fn remove_idle(&mut self) {
        self.open.retain(|_, open| open.round == self.round);
        self.round += 1;
    }
}

/// When the oldest records of a log expire.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct RetentionDeadline {
    /// Whether the topic has a retention of its own, which is checked in a separate round.
    pub(super) is_own: bool,
    /// In milliseconds of wall time.
    pub(super) due_ms: i64,
}

/// When a log is next due for retention and for compaction.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) struct LogCleanupDeadlines {
    /// Something has changed, and the others may be outdated.
    pub(super) is_touched: bool,
    pub(super) retention: Option<RetentionDeadline>,
    /// How much it is worth cleaning.
    pub(super) cleaning: Option<CleaningPriority>,
    /// When that may change, in milliseconds of wall time.
    pub(super) cleaning_check_ms: Option<i64>,
}

/// The role of a replica.
#[derive(Debug, Clone)]
pub(crate) enum ReplicaRoleState {
    /// Nothing is known of its partition yet.
    Idle,
    /// It follows [`Replica::leader`].
    Follower,
    Leader(Box<PartitionLeaderState>),
}

/// One replica on this broker.
#[derive(Debug, Clone)]
pub(crate) struct Replica {
    /// Its records.
    pub log: PartitionLog,
    /// The topic's name.
    pub topic: Arc<str>,
    /// The topic is internal: its coordinator has to know of changes here.
    pub is_internal: bool,
    pub config: Arc<TopicConfig>,
    pub role: ReplicaRoleState,
    /// The leader, by the metadata applied.
    pub leader: Option<BrokerId>,
    /// The leader epoch applied; −1 before any.
    pub leader_epoch: i32,
    /// The partition epoch applied; −1 before any.
    pub partition_epoch: i32,
    /// Records below are on every in-sync replica.
    pub high_watermark: i64,
    /// Consumers' fetches that are notified of changes here.
    pub readers: BTreeSet<PartitionChangeSubscriber>,
    /// Transactions that are about to begin here.
    pub guards: VerificationGuards,
    /// When its log is checked again.
    pub deadlines: LogCleanupDeadlines,
    /// The last step that wrote to the log, by its persist sequence number: a step records each
    /// replica once.
    pub last_write_seq: u64,
}

impl Replica {
    /// A replica without a role. The high watermark is moved into the log's range, because its
    /// checkpoint is written apart from the log.
    pub(crate) fn new(
        log: PartitionLog,
        topic: Arc<str>,
        config: Arc<TopicConfig>,
        high_watermark: i64,
    ) -> Replica {
        let high_watermark = high_watermark.max(log.start_offset()).min(log.end_offset());
        Replica {
            log,
            is_internal: is_internal(&topic),
            topic,
            config,
            role: ReplicaRoleState::Idle,
            leader: None,
            leader_epoch: NO_LEADER_EPOCH,
            partition_epoch: -1,
            high_watermark,
            readers: BTreeSet::new(),
            guards: VerificationGuards::default(),
            deadlines: LogCleanupDeadlines::default(),
            last_write_seq: 0,
        }
    }

    /// Its state as the leader, if it leads.
    pub(crate) fn as_leader(&self) -> Option<&PartitionLeaderState> {
        match &self.role {
            ReplicaRoleState::Leader(leader) => Some(leader),
            ReplicaRoleState::Follower | ReplicaRoleState::Idle => None,
        }
    }

    /// Whether it is a new leader whose high watermark may be below one that clients have seen.
    /// That lasts until it reaches the start of the leader's epoch (KIP-207).
    pub(crate) fn is_high_watermark_behind(&self) -> bool {
        // Not the last stable offset: a transaction may be open since an earlier epoch.
        self.as_leader().is_some_and(|leader| leader.epoch_start > self.high_watermark)
    }

    /// Its state as the leader, to change it.
    pub(crate) fn as_leader_mut(&mut self) -> Option<&mut PartitionLeaderState> {
        match &mut self.role {
            ReplicaRoleState::Leader(leader) => Some(leader),
            ReplicaRoleState::Follower | ReplicaRoleState::Idle => None,
        }
    }

    /// Whether it leads.
    pub(crate) fn is_leader(&self) -> bool {
        self.as_leader().is_some()
    }

    /// Fences by leader epoch (KIP-320): −1 means that the sender does not know it.
    ///
    /// # Errors
    /// `FENCED_LEADER_EPOCH` for an older one, `UNKNOWN_LEADER_EPOCH` for a newer one.
    pub(crate) fn check_leader_epoch(&self, current_leader_epoch: i32) -> Result<(), ErrorCode> {
        match current_leader_epoch {
            epoch if epoch < 0 || epoch == self.leader_epoch => Ok(()),
            epoch if epoch < self.leader_epoch => Err(ErrorCode::FencedLeaderEpoch),
            _ => Err(ErrorCode::UnknownLeaderEpoch),
        }
    }

    /// Where consumers stop: at the high watermark, or at the last stable offset for readers of
    /// committed transactions.
    pub(crate) fn readable_end(&self, read_committed: bool) -> i64 {
        if read_committed {
            self.log.last_stable_offset(self.high_watermark)
        } else {
            self.high_watermark
        }
    }
}
