//! Tests of the rule on series of offsets, with a sample in each second.

use super::*;
use std::ops::Range;

/// The length of a series, and the second in which a sick one gets its trouble.
const LENGTH_S: i64 = 2_400;
const ONSET_S: i64 = 720;

/// A group in one second.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum GroupStatus {
    Healthy,
    Grows(Growth),
    Stuck,
    StartsOver,
}

/// A partition with a leader and a member, and without markers.
fn at(committed: i64, end: i64) -> PartitionSample {
    PartitionSample {
        committed: Some(committed),
        end,
        transactional_end: Some(0),
        available_since_ms: Some(0),
        has_member: true,
        ..PartitionSample::default()
    }
}

/// A group with one reader, unless `owners` names several.
#[derive(Default)]
struct Group {
    histories: Vec<CommitHistory>,
    owners: &'static [&'static str],
    has_had_members: bool,
}

impl Group {
    fn sample(&mut self, second: i64, samples: &[PartitionSample]) -> GroupStatus {
        let at_ms = second.unsigned_abs() * 1_000;
        if self.histories.is_empty() {
            self.histories
                .extend(samples.iter().map(|one| CommitHistory::new(one.committed, one.end)));
        }
        self.has_had_members |= samples[0].has_member;

        let has_lost_members = self.has_had_members && !samples[0].has_member;
        let group = GroupSample { at_ms, has_lost_members, regular_since_ms: Some(0) };
        let mut partitions = Vec::new();
        for (index, history) in self.histories.iter_mut().enumerate() {
            let owner = self.owners.get(index).copied();
            partitions.push(ReadPartition { owner, sample: samples[index], history });
        }
        let interval_ms = judge(group, &mut partitions).commit_interval_ms;

        let all = &self.histories;
        if let Some(growth) = all.iter().find_map(CommitHistory::growth) {
            GroupStatus::Grows(growth)
        } else if samples[0].has_member && all.iter().any(|one| one.is_stuck(interval_ms, at_ms)) {
            GroupStatus::Stuck
        } else if all.iter().any(|one| one.start_over_period_ms(at_ms).is_some()) {
            GroupStatus::StartsOver
        } else {
            GroupStatus::Healthy
        }
    }

    fn play(mut self, series: impl Fn(i64) -> Vec<PartitionSample>) -> Vec<GroupStatus> {
        (0..LENGTH_S).map(|second| self.sample(second, &series(second))).collect()
    }
}

fn play(series: impl Fn(i64) -> Vec<PartitionSample>) -> Vec<GroupStatus> {
    Group::default().play(series)
}

/// The seconds with a finding, which must have no gap.
fn alarm(seen: &[GroupStatus]) -> Option<Range<i64>> {
    let first = seen.iter().position(|one| *one != GroupStatus::Healthy)?;
    let last = seen.iter().rposition(|one| *one != GroupStatus::Healthy)?;
    let gap = seen[first..last].iter().position(|one| *one == GroupStatus::Healthy);
    assert_eq!(gap, None, "the finding from second {first} to {last} has a gap");
    Some(first as i64..last as i64 + 1)
}

/// The partitions in a second, given the second of the last commit.
type Series = fn(i64, i64) -> Vec<PartitionSample>;

/// The records until a second, if their rate changes at the onset.
fn count(second: i64, before: i64, after: i64) -> i64 {
    second.min(ONSET_S) * before + (second - ONSET_S).max(0) * after
}

const HEALTHY: &[(&str, Series)] = &[
    ("keeps up", |now, commit| vec![at(commit * 10, now * 10)]),
    ("stays far behind", |now, commit| vec![at(commit * 10, 5_000 + now * 10)]),
    ("reads a filled topic", |_, commit| vec![at(commit.min(1_000) * 10, 10_000)]),
    ("catches up", |now, commit| {
        vec![at((commit * 20).min(9_000 + commit * 10), 9_000 + now * 10)]
    }),
    ("works off one partition after the other", |_, commit| {
        Vec::from_iter((0..3).map(|turn| at((commit * 10 - turn * 7_000).clamp(0, 7_000), 7_000)))
    }),
    ("commits the offset of its last record", |now, commit| {
        vec![at(count(commit, 10, 0), count(now, 10, 0) + 1)]
    }),
    ("reads overlapping transactions", |now, commit| {
        let stable = |second: i64| (second - 4).max(0) / 3 * 30;
        let open_transaction_offset = Some(stable(now));
        vec![PartitionSample { open_transaction_offset, ..at(stable(commit), now * 10 + 1) }]
    }),
    ("reads transactions of 15 s", |now, commit| {
        let stable = |second: i64| (second + 10) / 15 * 150;
        let open_transaction_offset = Some(stable(now));
        vec![PartitionSample { open_transaction_offset, ..at(stable(commit), now * 10 + 101) }]
    }),
    ("is reset once", |now, commit| {
        let again = ((commit - ONSET_S) * 30).min(commit * 10);
        vec![at(if commit < ONSET_S { commit * 10 } else { again }, now * 10)]
    }),
    ("commits without members", |now, commit| {
        vec![PartitionSample { has_member: false, ..at(commit * 10, now * 10) }]
    }),
    ("has no leader for a while", |now, commit| {
        let outage = ONSET_S..ONSET_S + 540;
        let available_since_ms = (!outage.contains(&now)).then_some(0);
        let (commit, now) =
            if outage.contains(&now) { (ONSET_S, ONSET_S + 5) } else { (commit, now) };
        vec![PartitionSample { available_since_ms, ..at(commit * 10, now * 10) }]
    }),
];

/// Each with the verdict at the end, and the commit intervals after which it has a finding.
const SICK: &[(&str, GroupStatus, i64, Series)] = &[
    ("takes half", GroupStatus::Grows(Growth::Slow), 3, |now, commit| {
        vec![at(count(commit, 10, 5), now * 10)]
    }),
    ("takes four of five", GroupStatus::Grows(Growth::Slow), 3, |now, commit| {
        vec![at(count(commit, 10, 8), now * 10)]
    }),
    ("gets a hot partition", GroupStatus::Grows(Growth::Slow), 3, |now, commit| {
        vec![at(commit * 10, count(now, 10, 30)), at(commit * 10, now * 10)]
    }),
    ("hangs", GroupStatus::Grows(Growth::Stuck), 3, |now, commit| {
        vec![at(count(commit, 10, 0), now * 10)]
    }),
    ("hangs, and the writes stop", GroupStatus::Stuck, 3, |now, commit| {
        vec![at(count(commit, 10, 0), now.min(ONSET_S + 3) * 10)]
    }),
    ("leaves out one partition", GroupStatus::Stuck, 7, |now, commit| {
        vec![at(commit * 10, now * 10), at(0, if now > ONSET_S { 5 } else { 0 })]
    }),
    ("loses its members", GroupStatus::Grows(Growth::Stuck), 0, |now, commit| {
        vec![PartitionSample { has_member: now <= ONSET_S, ..at(count(commit, 10, 0), now * 10) }]
    }),
    ("waits at a transaction", GroupStatus::Grows(Growth::Blocked), 3, |now, commit| {
        let open_transaction_offset = (now > ONSET_S).then_some(ONSET_S * 10);
        vec![PartitionSample { open_transaction_offset, ..at(count(commit, 10, 0), now * 10) }]
    }),
];

const INTERVALS_S: [i64; 4] = [1, 5, 30, 180];

fn play_with_interval(series: Series, interval: i64) -> Vec<GroupStatus> {
    let mut seen = play(|second| series(second, second / interval * interval));
    // It takes two commits to know an interval that is longer than the timeout without one.
    if interval > 90 {
        seen[..=2 * interval as usize].fill(GroupStatus::Healthy);
    }
    seen
}

#[test]
fn a_healthy_group_never_has_a_finding() {
    for (name, series) in HEALTHY {
        for interval in INTERVALS_S {
            let seen = play_with_interval(*series, interval);
            let first = seen.iter().enumerate().find(|(_, one)| **one != GroupStatus::Healthy);
            assert_eq!(first, None, "{name}, and commits every {interval} s");
        }
    }
}

#[test]
fn a_sick_group_is_found_and_stays_so() {
    for (name, verdict, intervals, series) in SICK {
        for interval in INTERVALS_S {
            let seen = play_with_interval(*series, interval);
            let alarm = alarm(&seen).unwrap_or_default();

            // At 80 %, it takes half a minute to be 6 s behind.
            let deadline = ONSET_S + intervals * interval + 40;
            let name = format!("{name}, and commits every {interval} s: {alarm:?}");
            assert!((ONSET_S..deadline).contains(&alarm.start), "{name}");
            assert_eq!(seen.last(), Some(verdict), "{name}");
        }
    }
}

#[test]
fn a_group_that_is_found_at_a_transaction_falls_behind_after_ten_seconds() {
    let seen = play(|now| {
        vec![PartitionSample { open_transaction_offset: Some(50), ..at(50, 900 + now * 10) }]
    });
    assert_eq!(alarm(&seen), Some(10..LENGTH_S));
}

#[test]
fn the_rates_are_those_between_the_marks() {
    let mut group = Group::default();
    for second in 0..100 {
        group.sample(second, &[at(second / 30 * 150, second * 10)]);
    }
    let [taken, written] = [5, 10].map(kafkarium_view::Rate::per_second);
    assert_eq!(group.histories[0].rates(), Some(LagRates { taken, written }));
}

#[test]
fn a_member_that_catches_up_does_not_hide_a_slow_one() {
    let group = Group { owners: &["fast", "slow"], ..Group::default() };
    let seen = group.play(|now| vec![at(now * 100, 900_000), at(now * 5, now * 10)]);
    assert_eq!(alarm(&seen), Some(17..LENGTH_S));
}

#[test]
fn the_growth_of_a_stuck_reader_outlasts_its_commit_until_the_lag_falls() {
    let seen = play(|now| {
        let taken = now.min(100) * 10 + (now - 200).max(0) * 20;
        vec![at(taken.min(now * 10), now * 10)]
    });
    assert_eq!(alarm(&seen), Some(109..205));
}

#[test]
fn a_group_without_members_has_no_finding_once_the_writes_stop() {
    let seen = play(|now| {
        vec![PartitionSample { has_member: now <= 100, ..at(now.min(100) * 10, now.min(200) * 10) }]
    });
    assert_eq!(alarm(&seen), Some(109..230));
}

#[test]
fn a_group_starts_over_for_twice_the_time_between_two_moves_back() {
    let with_period = |period: i64| {
        alarm(&play(|now| {
            let since = if now < 2 * period { now % period } else { now - 2 * period };
            vec![at(since * 10, 100_000)]
        }))
    };
    assert_eq!([with_period(20), with_period(121)], [Some(40..80), None]);
}

#[test]
fn commits_during_a_gap_in_the_samples_show_neither_a_lag_nor_an_interval() {
    let mut group = Group::default();
    for second in (0..=21).chain([320, 650, 980]) {
        let seen = group.sample(second, &[at(second / 5 * 49, second * 10)]);
        assert!(second < 320 || seen == GroupStatus::Healthy, "{second}: {seen:?}");
    }
    assert_eq!(group.histories[0].interval_ms(), Some(5_000));
}

/// How long a member has let records wait after these samples, each with its second.
fn waited_s(samples: &[(i64, PartitionSample)]) -> u64 {
    let mut group = Group::default();
    for (second, sample) in samples {
        group.sample(*second, &[*sample]);
    }
    group.histories[0].waited_ms(0) / 1_000
}

#[test]
fn a_few_offsets_wait_only_if_none_can_be_a_marker() {
    let waits = |end, transactional_end| {
        let sample = PartitionSample { transactional_end, ..at(20, end) };
        waited_s(&[(1, sample), (9, sample)]) > 0
    };

    assert!(waits(22, Some(0)) && waits(28, Some(20)) && waits(31, None));
    assert!(!waits(28, Some(21)) && !waits(28, None) && !waits(21, Some(0)));
}

#[test]
fn the_time_behind_a_marker_or_an_open_transaction_does_not_count() {
    assert_eq!(waited_s(&[(1, at(20, 21)), (60, at(20, 40)), (62, at(20, 40))]), 2);

    let behind = |first| {
        let sample = PartitionSample { open_transaction_offset: Some(first), ..at(20, 90) };
        waited_s(&[(1, sample), (59, sample), (60, at(20, 91)), (62, at(20, 91))])
    };
    assert_eq!([20, 19, 50].map(behind), [2, 61, 61]);
}

#[test]
fn a_wait_is_the_sum_of_the_times_in_which_a_commit_was_possible() {
    let possible = at(20, 90);
    let without_member = PartitionSample { has_member: false, ..possible };
    let after_failover = PartitionSample { available_since_ms: Some(49_000), ..possible };
    let samples = [
        (1, possible),
        (4, possible),
        (5, without_member),
        (30, possible),
        (32, possible),
        (50, after_failover),
    ];
    assert_eq!(waited_s(&samples), 3 + 2 + 1);
}

#[test]
fn only_the_first_change_of_owners_restarts_a_wait() {
    let mut group = Group::default();
    for second in [1, 6, 11, 16] {
        group.histories.iter_mut().for_each(|one| one.on_new_owners(second * 1_000));
        group.sample(second.cast_signed(), &[at(20, 90)]);
    }
    assert_eq!(group.histories[0].waited_ms(0), 10_000);
}

#[test]
fn two_close_commits_keep_the_interval_of_a_regular_group() {
    let mut group = Group::default();
    for second in 0..=81 {
        let offset = second / 20 + second / 81;
        group.sample(second, &[at(offset, offset + 20)]);
    }
    assert_eq!(group.histories[0].interval_ms(), Some(20_000));
}
