//! One replica: its log, its role, and the metadata that was applied to it.
//!
//! Invariants: `log start <= high watermark <= log end`. The high watermark decreases only with a truncation below it.
//! The leader epoch never decreases. Decisions are in `leader.rs` and `isr.rs` for leaders, and in `follower.rs` for
//! followers.

use super::leader::LeaderState;
use super::maintenance::LogDeadlines;
use super::session::PartitionWatcher;
use super::verification::VerificationGuards;
use crate::config::TopicConfig;
use crate::controller::topics::is_internal;
use crate::log::PartitionLog;
use kafkarium_protocol::error::ErrorCode;
use kafkarium_protocol::ids::BrokerId;
use std::collections::BTreeSet;
use std::sync::Arc;

/// The role of a replica.
#[derive(Debug, Clone)]
pub(crate) enum Role {
    /// Nothing is known of its partition yet.
    Idle,
    /// It follows [`Replica::leader`].
    Follower,
    Leader(Box<LeaderState>),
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
    pub role: Role,
    /// The leader, by the metadata applied.
    pub leader: Option<BrokerId>,
    /// The leader epoch applied; −1 before any.
    pub leader_epoch: i32,
    /// The partition epoch applied; −1 before any.
    pub partition_epoch: i32,
    /// Records below are on every in-sync replica.
    pub high_watermark: i64,
    /// Consumers' fetches that are notified of changes here.
    pub readers: BTreeSet<PartitionWatcher>,
    /// Transactions that are about to begin here.
    pub guards: VerificationGuards,
    /// When its log is checked again.
    pub deadlines: LogDeadlines,
    /// The last step that wrote to the log, by its persist sequence number: a step notes each replica once.
    pub last_write_seq: u64,
}

impl Replica {
    /// A replica that does nothing yet.
    pub fn new(log: PartitionLog, topic: Arc<str>, config: Arc<TopicConfig>, high_watermark: i64) -> Replica {
        let high_watermark = high_watermark.max(log.start_offset()).min(log.end_offset());
        Replica {
            log,
            is_internal: is_internal(&topic),
            topic,
            config,
            role: Role::Idle,
            leader: None,
            leader_epoch: -1,
            partition_epoch: -1,
            high_watermark,
            readers: BTreeSet::new(),
            guards: VerificationGuards::default(),
            deadlines: LogDeadlines::default(),
            last_write_seq: 0,
        }
    }

    /// Its state as the leader, if it leads.
    pub fn as_leader(&self) -> Option<&LeaderState> {
        match &self.role {
            Role::Leader(leader) => Some(leader),
            Role::Follower | Role::Idle => None,
        }
    }

    /// The same, to change it.
    pub fn as_leader_mut(&mut self) -> Option<&mut LeaderState> {
        match &mut self.role {
            Role::Leader(leader) => Some(leader),
            Role::Follower | Role::Idle => None,
        }
    }

    /// Whether it leads.
    pub fn is_leader(&self) -> bool {
        self.as_leader().is_some()
    }

    /// Fences by leader epoch (KIP-320): −1 means that the sender does not know it.
    ///
    /// # Errors
    /// `FENCED_LEADER_EPOCH` for an older one, `UNKNOWN_LEADER_EPOCH` for a newer one.
    pub fn check_epoch(&self, current_leader_epoch: i32) -> Result<(), ErrorCode> {
        match current_leader_epoch {
            epoch if epoch < 0 || epoch == self.leader_epoch => Ok(()),
            epoch if epoch < self.leader_epoch => Err(ErrorCode::FencedLeaderEpoch),
            _ => Err(ErrorCode::UnknownLeaderEpoch),
        }
    }

    /// Where consumers stop: at the high watermark, or at the last stable offset for readers of committed transactions.
    pub fn readable_end(&self, read_committed: bool) -> i64 {
        if read_committed { self.log.last_stable_offset(self.high_watermark) } else { self.high_watermark }
    }
}
