//! Notices that elections of the controller fail because this machine's disk is too slow for the
//! timeouts.
//!
//! The candidate and then a voter sync their votes within one election timeout. All other nodes
//! sync the new epoch to the same disk, so each failed election delays the next one.
//!
//! Invariant: neither slow syncs alone nor repeated elections alone cause a warning.

use kafkarium_config::options::TOLERANT_TIMEOUTS_MS;

/// So many elections in a row are more than a split vote explains.
const ELECTIONS_MIN: u32 = 4;
/// An election repeats the previous one if it begins within this many timeouts and syncs.
const REPEAT_ROUNDS_MAX: u64 = 4;
/// The default of `controller.quorum.election.timeout.ms` in Kafka.
const KAFKA_ELECTION_TIMEOUT_MS: u64 = 1_000;

/// A vote in an election. Its times are those of the cluster's clock.
#[derive(Debug, Clone, Copy)]
pub(crate) struct TimedVote {
    pub epoch: i32,
    pub at_ms: u64,
    /// How long the voter's previous sync took.
    pub sync_ms: u64,
    pub election_timeout_ms: u64,
}

impl TimedVote {
    /// The option that helps next.
    fn remedy(&self) -> &'static str {
        let is_tolerant_longer = TOLERANT_TIMEOUTS_MS.iter().any(|(key, timeout_ms)| {
            *key == "controller.quorum.election.timeout.ms"
                && *timeout_ms > self.election_timeout_ms
        });
        if is_tolerant_longer {
            "--timing tolerant"
        } else if self.election_timeout_ms < KAFKA_ELECTION_TIMEOUT_MS {
            "--timing kafka"
        } else {
            "--ephemeral"
        }
    }

    /// The advice in the console's header.
    pub(crate) fn notice(&self) -> String {
        format!("slow disk: use {}", self.remedy())
    }

    /// The advice with its reason.
    pub(crate) fn warning(&self) -> String {
        format!(
            "elections time out on this disk, so start with {}: a sync takes {} ms, and an \
             election needs two within {} ms",
            self.remedy(),
            self.sync_ms,
            self.election_timeout_ms
        )
    }
}

/// Counts consecutive elections with slow syncs.
#[derive(Debug, Default)]
pub(crate) struct SlowElectionDetector {
    /// The first slow vote of the last such election.
    last: Option<TimedVote>,
    count: u32,
}

impl SlowElectionDetector {
    /// Returns whether the user needs a warning, which is true once for each series of elections.
    pub(crate) fn record(&mut self, vote: TimedVote) -> bool {
        let is_slow = vote.sync_ms.saturating_mul(2) >= vote.election_timeout_ms.max(1);
        if !is_slow || self.last.is_some_and(|last| last.epoch == vote.epoch) {
            return false;
        }

        let gap_max_ms = REPEAT_ROUNDS_MAX * (vote.election_timeout_ms + vote.sync_ms);
        let is_repeat = self.last.is_some_and(|last| vote.at_ms <= last.at_ms + gap_max_ms);
        self.count = if is_repeat { self.count.saturating_add(1) } else { 1 };
        self.last = Some(vote);
        self.count == ELECTIONS_MIN
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The notices during elections with three votes each.
    fn notices(elections: u8, gap_ms: u64, sync_ms: u64, election_timeout_ms: u64) -> Vec<String> {
        let mut detector = SlowElectionDetector::default();
        let votes = (0..elections).flat_map(|epoch| {
            let at_ms = u64::from(epoch) * gap_ms;
            [TimedVote { epoch: epoch.into(), at_ms, sync_ms, election_timeout_ms }; 3]
        });
        votes.filter(|vote| detector.record(*vote)).map(|vote| vote.notice()).collect()
    }

    #[test]
    fn repeated_slow_elections_name_the_next_longer_timing_once() {
        assert_eq!(notices(20, 300, 270, 150), ["slow disk: use --timing tolerant"]);
        assert_eq!(notices(20, 900, 900, 400), ["slow disk: use --timing kafka"]);
    }

    #[test]
    fn other_elections_do_not_blame_the_disk() {
        assert!(notices(20, 300, 5, 150).is_empty(), "a fast disk");
        assert!(notices(20, 5_000, 270, 150).is_empty(), "each has succeeded");
        assert!(notices(2, 300, 270, 150).is_empty(), "a split vote");
    }
}
