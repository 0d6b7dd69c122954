//! Notices that this machine is too slow for the timeouts: its stalls cause elections, or elections
//! of the controller fail because of its disk.
//!
//! The candidate and then a voter sync their votes within one election timeout. All other nodes
//! sync the new epoch to the same disk, so each failed election delays the next one.
//!
//! Invariant: neither slow syncs, stalls nor elections alone cause a warning.

use kafkarium_base::config::ClusterConfig;
use kafkarium_config::options::TOLERANT_TIMEOUTS_MS;
use kafkarium_observer::observation::HostDelays;

/// So many elections in a row are more than a split vote explains.
const ELECTIONS_MIN: u32 = 4;
/// An election repeats the previous one if it begins within this many timeouts and syncs.
const REPEAT_ROUNDS_MAX: u64 = 4;
/// The default of `controller.quorum.election.timeout.ms` in Kafka.
const KAFKA_ELECTION_TIMEOUT_MS: u64 = 1_000;
/// An election can follow its cause by this many times the timeouts that detect a dead broker.
const CAUSE_TIMEOUTS_MAX: u64 = 3;

/// The option with the next longer timeouts, if there is one.
pub(crate) fn longer_timing(election_timeout_ms: u64) -> Option<&'static str> {
    let is_tolerant_longer = TOLERANT_TIMEOUTS_MS.iter().any(|(key, timeout_ms)| {
        *key == "controller.quorum.election.timeout.ms" && *timeout_ms > election_timeout_ms
    });
    if is_tolerant_longer {
        Some("--timing tolerant")
    } else {
        (election_timeout_ms < KAFKA_ELECTION_TIMEOUT_MS).then_some("--timing kafka")
    }
}

/// The earliest cluster time of what may have caused an election at `now_ms`.
pub(crate) fn earliest_cause_ms(now_ms: u64, config: &ClusterConfig) -> u64 {
    let detection_ms = config.quorum_fetch_timeout_ms + config.broker_session_timeout_ms;
    now_ms.saturating_sub(CAUSE_TIMEOUTS_MAX * detection_ms)
}

/// Whether the machine has stalled since a time, and nothing else explains an election: no link or
/// disk, and no start, end or fault of a broker, the last of which was at `intervention_ms`.
pub(crate) fn is_stall_only_cause(
    since_ms: u64,
    delays: &HostDelays,
    intervention_ms: u64,
) -> bool {
    let mut others = delays.links.values().chain(delays.disks.values()).chain([&intervention_ms]);
    delays.machine_ms >= Some(since_ms) && others.all(|at_ms| *at_ms < since_ms)
}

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
        longer_timing(self.election_timeout_ms).unwrap_or("--ephemeral")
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
    /// Returns whether the vote begins a further election of a series that needs a warning.
    pub(crate) fn record(&mut self, vote: TimedVote) -> bool {
        let is_slow = vote.sync_ms.saturating_mul(2) >= vote.election_timeout_ms.max(1);
        if !is_slow || self.last.is_some_and(|last| last.epoch == vote.epoch) {
            return false;
        }

        let gap_max_ms = REPEAT_ROUNDS_MAX * (vote.election_timeout_ms + vote.sync_ms);
        let is_repeat = self.last.is_some_and(|last| vote.at_ms <= last.at_ms + gap_max_ms);
        self.count = if is_repeat { self.count.saturating_add(1) } else { 1 };
        self.last = Some(vote);
        self.count >= ELECTIONS_MIN
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use kafkarium_protocol::ids::BrokerId;

    /// The different notices during elections with three votes each.
    fn notices(elections: u8, gap_ms: u64, sync_ms: u64, election_timeout_ms: u64) -> Vec<String> {
        let mut detector = SlowElectionDetector::default();
        let votes = (0..elections).flat_map(|epoch| {
            let at_ms = u64::from(epoch) * gap_ms;
            [TimedVote { epoch: epoch.into(), at_ms, sync_ms, election_timeout_ms }; 3]
        });
        let mut notices: Vec<String> =
            votes.filter(|vote| detector.record(*vote)).map(|vote| vote.notice()).collect();
        notices.dedup();
        notices
    }

    #[test]
    fn a_stall_is_blamed_only_for_an_election_without_another_cause() {
        let stalled = HostDelays { machine_ms: Some(9_000), ..HostDelays::default() };
        assert!(is_stall_only_cause(8_000, &stalled, 0));
        assert!(!is_stall_only_cause(9_500, &stalled, 0), "an old stall");
        assert!(!is_stall_only_cause(8_000, &stalled, 8_500), "a kill");
        assert!(!is_stall_only_cause(8_000, &HostDelays::default(), 0), "no stall");

        let cut = HostDelays { links: [((BrokerId(1), BrokerId(2)), 8_500)].into(), ..stalled };
        assert!(!is_stall_only_cause(8_000, &cut, 0));
    }

    #[test]
    fn repeated_slow_elections_name_the_next_longer_timing() {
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
