//! A broker's last report of its replica, and where two such logs diverge.
//!
//! Invariant: the leader epochs and the end of a log are from the same moment. Whether two logs
//! diverge follows from their epochs, as in the brokers (KIP-101, KIP-279), and not from their
//! ends, because two brokers never report at the same moment.

use kafkarium_engine::log::StoredLog;
use kafkarium_engine::observe::{ReplicaRole, ReplicaStateReport};
use kafkarium_protocol::ids::BrokerId;
use kafkarium_view::epoch_at;
use serde::{Deserialize, Serialize};
use std::sync::Arc;

/// A follower catches up for this long after its log has last grown, in milliseconds, or for two
/// polls if that is longer.
const CATCHING_UP_MS: u64 = 1_500;

/// Leader epochs with their first offsets, the oldest first. Recorded states share them.
pub(crate) type LogEpochs = Arc<Vec<(i32, i64)>>;

/// A broker's last report of its replica.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct ObservedReplica {
    pub(crate) broker: BrokerId,
    pub(crate) role: ReplicaRole,
    pub(crate) leader_epoch: i32,
    pub(crate) log_start: i64,
    pub(crate) log_end: i64,
    pub(crate) persisted_end: i64,
    pub(crate) high_watermark: i64,
    pub(crate) size_bytes: u64,
    /// See [`ReplicaStateReport::transactional_end`].
    #[serde(skip)]
    pub(crate) transactional_end: Option<i64>,
    /// It is out of sync, and has fetched records lately.
    #[serde(rename = "gains")]
    pub(crate) is_catching_up: bool,
    /// When it was last seen to fetch, while it catches up.
    #[serde(skip)]
    fetched_at_ms: u64,
    /// `None` for an empty log, in an attached cluster, and in older recordings.
    #[serde(default, skip_serializing_if = "Option::is_none", with = "crate::once::option")]
    pub(crate) epochs: Option<LogEpochs>,
}

impl ObservedReplica {
    /// From a broker's report. `before` is its previous one.
    pub(super) fn from_report(
        broker: BrokerId,
        report: &ReplicaStateReport,
        before: Option<&ObservedReplica>,
    ) -> ObservedReplica {
        let known = before
            .and_then(|before| before.epochs.clone())
            .filter(|known| **known == report.epochs);
        let new = || (!report.epochs.is_empty()).then(|| Arc::new(report.epochs.clone()));
        ObservedReplica {
            broker,
            role: report.role,
            leader_epoch: report.leader_epoch,
            log_start: report.log_start,
            log_end: report.log_end,
            persisted_end: report.persisted_end,
            high_watermark: report.high_watermark,
            size_bytes: report.size_bytes,
            transactional_end: report.transactional_end,
            is_catching_up: false,
            fetched_at_ms: 0,
            epochs: known.or_else(new),
        }
    }

    /// From the store of a broker that has ended before it could report the replica.
    pub(super) fn from_store(
        broker: BrokerId,
        leader_epoch: i32,
        log_start: i64,
        log_end: i64,
    ) -> ObservedReplica {
        ObservedReplica {
            broker,
            role: ReplicaRole::Idle,
            leader_epoch,
            log_start,
            log_end,
            persisted_end: log_end,
            high_watermark: log_start,
            size_bytes: 0,
            transactional_end: None,
            is_catching_up: false,
            fetched_at_ms: 0,
            epochs: None,
        }
    }

    /// Decides whether a replica outside the ISR catches up. Only a log that grows proves that it
    /// reaches its leader.
    pub(super) fn measure_progress(
        &mut self,
        before: &ObservedReplica,
        at_ms: u64,
        poll_period_ms: u64,
    ) {
        if self.role != ReplicaRole::Follower {
            return;
        }

        let has_followed =
            before.role == ReplicaRole::Follower && before.leader_epoch == self.leader_epoch;
        let has_grown = has_followed && self.log_end > before.log_end;
        let is_recent = before.is_catching_up
            && at_ms < before.fetched_at_ms + CATCHING_UP_MS.max(2 * poll_period_ms);
        if has_grown || is_recent {
            self.is_catching_up = true;
            self.fetched_at_ms = if has_grown { at_ms } else { before.fetched_at_ms };
        }
    }

    /// Forgets the role that it had in an earlier process.
    pub(super) fn reset_role(&mut self) {
        self.role = ReplicaRole::Idle;
        self.is_catching_up = false;
    }

    /// Whether its log is the stored one.
    pub(crate) fn has_log(&self, log: &StoredLog) -> bool {
        let epochs = self.epochs.as_deref().map_or(&[][..], Vec::as_slice);
        (self.log_start, self.log_end) == (log.start_offset, log.end_offset) && log.epochs == epochs
    }

    /// Replaces its log with the stored one.
    pub(super) fn set_log(&mut self, log: &StoredLog) {
        self.log_start = log.start_offset;
        self.log_end = log.end_offset;
        self.persisted_end = self.persisted_end.min(log.end_offset);
        self.epochs = (!log.epochs.is_empty()).then(|| Arc::new(log.epochs.clone()));
    }

    /// Notes that it has truncated its log to match the leader's.
    pub(super) fn truncate(&mut self, log_end: i64) {
        self.log_end = self.log_end.min(log_end);
        self.persisted_end = self.persisted_end.min(log_end);
    }

    /// Notes that it has become the leader, and that its epoch begins at `log_end`.
    pub(super) fn begin_epoch(&mut self, leader_epoch: i32, log_end: i64) {
        if leader_epoch <= self.leader_epoch {
            return;
        }

        self.role = ReplicaRole::Leader;
        self.leader_epoch = leader_epoch;
        self.log_end = log_end;
        let earlier = self
            .epochs
            .iter()
            .flat_map(|epochs| epochs.iter())
            .filter(|(_, start)| *start < log_end);
        self.epochs = Some(Arc::new(earlier.copied().chain([(leader_epoch, log_end)]).collect()));
    }

    /// The offset up to which its log is the same as the leader's; `None` if the epochs of one are
    /// unknown.
    pub(super) fn common_end_with(&self, leader: &ObservedReplica) -> Option<i64> {
        let own = self.epochs.as_ref()?;
        let common_end =
            common_prefix_end(own, self.log_end, leader.epochs.as_ref()?, leader.log_end);

        // Records of the leader's own epoch only seem to be beyond its end, because this report is
        // the newer one.
        let is_ahead_only =
            common_end == leader.log_end && epoch_at(own, common_end) >= Some(leader.leader_epoch);
        Some(if is_ahead_only { self.log_end } else { common_end })
    }
}

/// The offset up to which two logs are the same, by their leader epochs.
fn common_prefix_end(
    own: &[(i32, i64)],
    own_end: i64,
    leader: &[(i32, i64)],
    leader_end: i64,
) -> i64 {
    // Two logs are equal as far as both have their newest common epoch. Older epochs can begin at
    // different offsets after a compaction.
    let end_of = |epochs: &[(i32, i64)], log_end: i64, epoch: i32| {
        let index = epochs.iter().position(|(known, _)| *known == epoch)?;
        Some(epochs.get(index + 1).map_or(log_end, |(_, next_start)| log_end.min(*next_start)))
    };
    let in_both = |(epoch, _): &(i32, i64)| {
        Some(end_of(own, own_end, *epoch)?.min(end_of(leader, leader_end, *epoch)?))
    };
    if let Some(end) = own.iter().rev().find_map(in_both) {
        return end;
    }

    let end = own_end.min(leader_end);
    let mut borders: Vec<i64> =
        own.iter().chain(leader).map(|(_, start)| *start).filter(|start| *start < end).collect();
    borders.sort();

    let differ = |offset: &i64| match (epoch_at(own, *offset), epoch_at(leader, *offset)) {
        (Some(own), Some(leader)) => own != leader,
        // Older than the kept epochs of either log.
        _ => false,
    };
    borders.into_iter().find(differ).unwrap_or(end)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn logs_diverge_where_their_epochs_do() {
        let old = [(6, 604), (7, 772)];
        let new = [(6, 604), (7, 772), (8, 840)];
        assert_eq!(
            common_prefix_end(&old, 854, &new, 873),
            840,
            "fourteen that no other replica has"
        );
        assert_eq!(common_prefix_end(&old, 830, &new, 873), 830, "behind, and the same");
        assert_eq!(common_prefix_end(&new, 866, &new, 873), 866);
        assert_eq!(
            common_prefix_end(&old, 854, &new, 840),
            840,
            "the new leader has written nothing yet"
        );
        assert_eq!(common_prefix_end(&[(7, 772), (9, 850)], 854, &new, 873), 840);
    }

    #[test]
    fn discarded_epochs_cause_no_divergence() {
        assert_eq!(common_prefix_end(&[(5, 10), (7, 772)], 800, &[(7, 790)], 873), 800);
        assert_eq!(common_prefix_end(&[], 800, &[(7, 790)], 873), 800);
        assert_eq!(
            common_prefix_end(&[(4, 0), (6, 90)], 304, &[(0, 0), (4, 7), (6, 90)], 304),
            304,
            "compacted"
        );
    }

    fn replica(
        role: ReplicaRole,
        leader_epoch: i32,
        log_end: i64,
        epochs: &[(i32, i64)],
    ) -> ObservedReplica {
        let epochs = Some(Arc::new(epochs.to_vec()));
        ObservedReplica {
            role,
            epochs,
            ..ObservedReplica::from_store(BrokerId(1), leader_epoch, 0, log_end)
        }
    }

    #[test]
    fn only_records_of_an_older_epoch_diverge() {
        let leader = replica(ReplicaRole::Leader, 2, 100, &[(0, 0), (2, 60)]);

        let newer_report = replica(ReplicaRole::Follower, 2, 104, &[(0, 0), (2, 60)]);
        assert_eq!(newer_report.common_end_with(&leader), Some(104));

        let without_metadata = replica(ReplicaRole::Idle, -1, 97, &[(0, 0), (2, 60)]);
        assert_eq!(without_metadata.common_end_with(&leader), Some(97));

        let cut_off_follower = replica(ReplicaRole::Follower, 2, 75, &[(0, 0)]);
        assert_eq!(cut_off_follower.common_end_with(&leader), Some(60));
    }

    #[test]
    fn a_follower_catches_up_only_while_its_log_grows() {
        let mut before = replica(ReplicaRole::Follower, 1, 10, &[]);
        let mut states = Vec::new();
        for (at_ms, log_end) in [(100, 10), (200, 20), (1_000, 20), (1_800, 20), (1_900, 21)] {
            let mut now = replica(ReplicaRole::Follower, 1, log_end, &[]);
            now.measure_progress(&before, at_ms, 100);
            states.push(now.is_catching_up);
            before = now;
        }
        assert_eq!(states, [false, true, true, false, true]);

        let mut zombie = replica(ReplicaRole::Leader, 0, 30, &[]);
        zombie.measure_progress(&replica(ReplicaRole::Leader, 0, 20, &[]), 100, 100);
        assert!(!zombie.is_catching_up);
    }
}
