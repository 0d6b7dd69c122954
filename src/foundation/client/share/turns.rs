//! Lets the leaders take turns, for a member that needs only a certain number of records. A record
//! that it acquired and released would use up one of its deliveries.
//!
//! Invariants: one fetch is in flight, unless its leader has stopped answering. A leader may hold a
//! fetch only if every available leader has answered without records since the member last got
//! some.

use super::responses::ShareFetchOutcome;
use super::{ShareConsumer, ShareConsumerRequestKind};
use crate::ClientStateMachineOutput;
use crate::metadata::TopicPartition;
use kafkarium_protocol::ids::BrokerId;
use std::collections::{BTreeMap, BTreeSet};

/// The shortest time for which a leader waits for records in its turn, in milliseconds.
const TURN_WAIT_MIN_MS: u32 = 50;
/// A response that is this late no longer holds up the other leaders, in milliseconds.
const OVERDUE_MS: u64 = 2_000;

/// Whose turn it is, and which leaders have had no records.
#[derive(Debug, Clone, Default)]
pub(super) struct LeaderTurns {
    /// The turn is that of the first available leader from this id on; `None` before the first one.
    next: Option<BrokerId>,
    /// The leaders that can be asked now.
    available: Vec<BrokerId>,
    /// The leaders that have answered without records since the member last got some.
    without_records: BTreeSet<BrokerId>,
}

impl LeaderTurns {
    /// How long the leader in turn may hold its fetch, in milliseconds: not at all until each has
    /// been asked, and then for its share of `round_ms`.
    pub(super) fn max_wait_ms(&self, round_ms: u32) -> u32 {
        let is_idle = self.available.iter().all(|leader| self.without_records.contains(leader));
        if !is_idle {
            return 0;
        }

        let leader_count = u32::try_from(self.available.len()).unwrap_or(u32::MAX).max(1);
        (round_ms / leader_count).max(TURN_WAIT_MIN_MS)
    }

    /// A leader keeps its turn while it has records, or passes aborted ones.
    pub(super) fn on_response(&mut self, leader: BrokerId, outcome: ShareFetchOutcome) {
        if outcome == ShareFetchOutcome::Records {
            self.without_records.clear();
        } else {
            self.without_records.insert(leader);
        }

        let keeps_turn = matches!(outcome, ShareFetchOutcome::Records | ShareFetchOutcome::Early);
        self.next = Some(if keeps_turn { leader } else { BrokerId(leader.0.saturating_add(1)) });
    }
}

impl ShareConsumer {
    /// Makes it ask one leader at a time, so that it never acquires more than `max_records`.
    /// Brokers before Kafka 4.2 still complete the last batch.
    pub fn enable_leader_turns(&mut self) {
        self.turns.get_or_insert_default();
    }

    /// The leader that may get a fetch now, if the leaders take turns.
    pub(super) fn leader_in_turn(
        &mut self,
        now_ms: u64,
        output: &mut ClientStateMachineOutput,
        by_leader: &BTreeMap<BrokerId, BTreeSet<TopicPartition>>,
    ) -> Option<BrokerId> {
        let turns = self.turns.as_mut()?;

        for pending in self.calls.pending.values() {
            if let ShareConsumerRequestKind::Session { requested_ms, max_wait_ms, .. } = pending {
                let overdue_ms = requested_ms + u64::from(*max_wait_ms) + OVERDUE_MS;
                if now_ms < overdue_ms {
                    output.wake_at(overdue_ms);
                    return None;
                }
            }
        }

        let is_available = |leader: &BrokerId| {
            let session = self.sessions.get(leader);
            session.is_none_or(|session| !session.is_in_flight && now_ms >= session.not_before_ms)
        };
        turns.available = by_leader.keys().copied().filter(is_available).collect();

        let position = match turns.next {
            Some(next) => turns.available.partition_point(|leader| *leader < next),
            // Each member begins at another leader, so that a busy one does not starve the others.
            None => self.options.member_id.bytes().map(usize::from).sum(),
        };
        Some(turns.available[position.checked_rem(turns.available.len())?])
    }
}
