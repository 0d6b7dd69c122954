//! Tests of groups: the reports of coordinators, and the resulting views.

use super::lag::PARTITION_SAMPLE_MS;
use super::*;
use kafkarium_engine::group::classic::RebalanceStart;
use kafkarium_engine::group::record::CommittedOffset;
use kafkarium_view::Measured;
use kafkarium_view::{GroupLagTrend, STUCK_AFTER_MS, StuckReason};
use kafkarium_view::{GroupSort, GroupSummaryOrder};
use std::cell::Cell;

/// Every partition ends at 100, and one broker coordinates all groups.
struct FixedOffsetSource(Cell<Option<i32>>);

impl ObservedGroupLookups for FixedOffsetSource {
    fn now_ms(&self) -> u64 {
        0
    }
    fn high_watermark(&self, _topic: &str, _partition: i32) -> Option<i64> {
        Some(100)
    }
    fn coordinator(&self, _partition: i32) -> Option<BrokerId> {
        self.0.get().map(BrokerId)
    }
}

/// Every partition ends at this offset.
struct GrowingOffsetSource(i64);

impl ObservedGroupLookups for GrowingOffsetSource {
    fn now_ms(&self) -> u64 {
        18_000
    }
    fn high_watermark(&self, _topic: &str, _partition: i32) -> Option<i64> {
        Some(self.0)
    }
    fn coordinator(&self, _partition: i32) -> Option<BrokerId> {
        Some(BrokerId(1))
    }
}

fn group(name: &str, state: Classic, members: &[(&str, i32)]) -> GroupSnapshot {
    let member = |(id, partition): &(&str, i32)| GroupMemberSnapshot {
        member: Arc::from(*id),
        instance: None,
        client_id: Arc::from("app"),
        expires_at: Some(Instant::from_millis(11_000)),
        host: Arc::from("/127.0.0.1"),
        subscribes: Vec::new(),
        rebalance_timeout_ms: 60_000,
        session_timeout_ms: 10_000,
        owns: vec![("orders".to_owned(), *partition)],
        progress: None,
        tasks: Vec::new(),
    };
    let committed = |offset| CommittedOffset {
        offset,
        leader_epoch: 0,
        metadata: Arc::from(""),
        committed_at_ms: 0,
        expires_at_ms: None,
        topic_id: kafkarium_protocol::ids::TopicId::NONE,
    };
    GroupSnapshot {
        group: Arc::from(name),
        partition: 7,
        state,
        state_ends_at: None,
        consumer: None,
        protocol_type: Some(Arc::from("consumer")),
        protocol: Some(Arc::from("range")),
        generation: 3,
        leader: None,
        members: members.iter().map(member).collect(),
        offsets: BTreeMap::from([(
            Arc::from("orders"),
            BTreeMap::from([(0, committed(90)), (1, committed(40))]),
        )]),
        rebalances: Vec::new(),
    }
}

fn request() -> GroupsViewParameters {
    GroupsViewParameters { row_count: 10, spark_samples: 8, ..GroupsViewParameters::default() }
}

#[test]
fn lag_owners_and_states_are_put_together() {
    let mut groups = ObservedGroups::default();
    let context = FixedOffsetSource(Cell::new(Some(1)));
    groups.apply_snapshots(
        BrokerId(1),
        1_000,
        &[group("a", Classic::Stable, &[("m1", 0), ("m2", 1)])],
        None,
        &context,
    );
    groups.apply_snapshots(
        BrokerId(1),
        2_000,
        &[group("a", Classic::PreparingRebalance, &[("m1", 0)])],
        None,
        &context,
    );
    let view = groups.view(&request(), &context);
    let row = &view.rows[0];
    assert_eq!(
        (row.state, row.members.current(), row.lag.current()),
        (GroupState::Preparing, Some(1), Some(70))
    );
    let detail = view.detail.expect("the first one");
    assert_eq!((detail.since_ms, detail.stable_until_ms), (2_000, Some(2_000)));
    let lags: Vec<_> = detail
        .partitions
        .iter()
        .map(|one| (one.name.partition, one.lag().current(), one.owner))
        .collect();
    assert_eq!(lags, [(0, Some(10), Some(0)), (1, Some(60), None)]);
}

#[test]
fn a_snapshot_of_one_group_leaves_the_others_unchanged() {
    let mut groups = ObservedGroups::default();
    let context = GrowingOffsetSource(90);
    let snapshot = ["a", "b", "c"].map(|name| group(name, Classic::Stable, &[("m1", 0)]));
    groups.apply_snapshots(BrokerId(1), 1_000, &snapshot, None, &context);
    let names = |groups: &ObservedGroups| groups.names(9).join(" ");
    groups.apply_snapshots(BrokerId(1), 2_000, &snapshot[1..2], Some(&[Arc::from("b")]), &context);
    assert_eq!(names(&groups), "a b c");
    groups.apply_snapshots(
        BrokerId(1),
        3_000,
        &[],
        Some(&[Arc::from("b"), Arc::from("d")]),
        &context,
    );
    assert_eq!(names(&groups), "a c", "b was requested, and is gone");
    groups.apply_snapshots(BrokerId(1), 4_000, &snapshot[..1], None, &context);
    assert_eq!(names(&groups), "a");
}

#[test]
fn a_group_without_a_coordinator_is_not_known() {
    let snapshot = group("a", Classic::Stable, &[("m1", 0)]);
    let lag = |state| Some(group_predicate_stats(&snapshot, state, |_, _| Some(100))?.lag);
    assert_eq!((lag(GroupState::Stable), lag(GroupState::NoCoordinator)), (Some(Some(70)), None));
}

#[test]
fn a_partition_without_a_commit_is_named_and_left_out_of_the_lag() {
    use crate::pipelines::client_traffic::ObservedClientTraffic;
    use kafkarium_protocol::ids::{PartitionId, TopicId};

    // Partition 8 is empty, and no member has partition 5.
    let snapshot = group("a", Classic::Stable, &[("m1", 0), ("m2", 7), ("m3", 8)]);
    let records_of = |_: &str, number| {
        let start = if matches!(number, 0 | 1 | 5 | 7) { 0 } else { 100 };
        (number <= 8).then_some(ReadableRecords {
            partition: PartitionId::new(TopicId::NONE, number),
            offsets: Some(start..100),
        })
    };
    let traffic = ObservedClientTraffic::default();

    let mut values = group_predicate_stats(&snapshot, GroupState::Stable, |_, _| Some(100))
        .expect("a coordinator");
    UncommittedPartitions::find(&snapshot, &GroupSubscriptions::default(), || &traffic, records_of)
        .apply_to(&mut values);
    assert_eq!(
        values.uncommitted,
        ["orders-5", "orders-7"].map(|name| name.parse().expect("a partition"))
    );
    assert_eq!(values.lag, Some(70));
}

#[test]
fn a_filter_and_an_order_decide_the_window() {
    let mut groups = ObservedGroups::default();
    let context = GrowingOffsetSource(90);
    let snapshot =
        ["app-a", "app-b", "other"].map(|name| group(name, Classic::Stable, &[("m1", 0)]));
    groups.apply_snapshots(BrokerId(1), 1_000, &snapshot[..1], None, &context);
    groups.apply_snapshots(BrokerId(1), 2_000, &snapshot, None, &GrowingOffsetSource(190));
    let names = |filter: &str, sort| {
        let view = groups
            .view(&GroupsViewParameters { filter: filter.to_owned(), sort, ..request() }, &context);
        let names: Vec<String> = view.rows.iter().map(|row| row.name.to_string()).collect();
        (names.join(" "), view.total, view.known)
    };
    assert_eq!(names("", GroupSort::Name), ("app-a app-b other".to_owned(), 3, 3));
    assert_eq!(
        names("APP", GroupSort::Name),
        ("app-a app-b".to_owned(), 2, 3),
        "letters of any case"
    );
    assert_eq!(names("!app", GroupSort::Name), ("other".to_owned(), 1, 3));
    assert_eq!(names("none", GroupSort::Lag), (String::new(), 0, 3));
}

#[test]
fn the_effect_of_a_rebalance_is_reported_when_the_group_is_stable() {
    let mut groups = ObservedGroups::default();
    let context = FixedOffsetSource(Cell::new(Some(1)));
    groups.apply_snapshots(
        BrokerId(1),
        1_000,
        &[group("a", Classic::Stable, &[("m1", 0), ("m1", 1)])],
        None,
        &context,
    );
    let started = RebalanceStart {
        at: Instant::from_millis(2_000),
        generation: 3,
        cause: "m2 joined".to_owned(),
    };
    let mut snapshot = group("a", Classic::PreparingRebalance, &[("m1", 0), ("m1", 1)]);
    snapshot.rebalances.push(started.clone());
    groups.apply_snapshots(BrokerId(1), 2_100, &[snapshot], None, &context);
    let in_progress = groups.view(&request(), &context).detail.expect("the first one");
    assert_eq!(in_progress.rebalances[0].effect, None);
    assert!(!in_progress.reads_during_rebalance, "range takes everything back first");
    let mut snapshot = group("a", Classic::Stable, &[("m1", 0), ("m2", 1)]);
    snapshot.rebalances.push(started);
    groups.apply_snapshots(BrokerId(1), 2_500, &[snapshot], None, &context);
    let after = groups.view(&request(), &context).detail.expect("the first one");
    assert_eq!(
        after.rebalances[0].effect,
        Some(RebalanceOutcome { took_ms: Some(500), moved: 1, members: 2 })
    );
}

#[test]
fn the_time_lag_counts_from_when_the_offset_was_the_end() {
    let mut groups = ObservedGroups::default();
    let mut context = GrowingOffsetSource(90);
    for second in 0..10 {
        groups.apply_snapshots(
            BrokerId(1),
            second * 2_000,
            &[group("a", Classic::Stable, &[("m1", 0)])],
            None,
            &context,
        );
        context.0 += 10;
    }
    let detail = groups.view(&request(), &context).detail.expect("the first one");
    let behind: Vec<_> =
        detail.partitions.iter().map(|one| (one.lag().current(), one.age_ms)).collect();
    assert_eq!(
        behind,
        [(Some(100), Measured::Current(16_000)), (Some(150), Measured::AtLeast(18_000))],
        "the second was there before the first sample"
    );
    assert_eq!(detail.partitions[0].lag_history.last(), Some(&90));
}

/// The trend in each second of a group whose partition gets ten records a second. `committed` gives
/// its offset in a second.
fn trends_by_second(committed: impl Fn(i64) -> Option<i64>) -> Vec<GroupLagTrend> {
    let mut groups = ObservedGroups::default();
    let trend_at = |second: i64| {
        let context = GrowingOffsetSource(second * 10);
        let mut snapshot = group("a", Classic::Stable, &[("m1", 0)]);
        let offsets = snapshot.offsets.values_mut().next().expect("it has committed");
        offsets.retain(|partition, _| *partition == 0 && committed(second).is_some());
        offsets.values_mut().for_each(|one| one.offset = committed(second).unwrap_or(0));
        let at_ms = second.unsigned_abs() * 1_000;
        groups.apply_snapshots(BrokerId(1), at_ms, &[snapshot], None, &context);
        let view = groups.view(&request(), &context);
        let is_stalled = view.detail.expect("the first one").stuck_summary(at_ms).is_some();
        assert_eq!(is_stalled, view.rows[0].is_stuck, "the list shows it too");
        assert_eq!(is_stalled, groups.stuck_groups(&context).next().is_some());
        groups.summaries(1, GroupSummaryOrder::default(), at_ms, &context).rows[0].trend
    };
    (0..480).map(trend_at).collect()
}

/// The second of the first alarm, which has to last.
fn first_alarm(trends: &[GroupLagTrend]) -> Option<i64> {
    let first = trends.iter().position(|trend| *trend <= GroupLagTrend::Stuck)?;
    assert!(
        trends[first..].iter().all(|trend| *trend <= GroupLagTrend::Stuck),
        "it flickers: {:?}",
        &trends[first..]
    );
    i64::try_from(first).ok()
}

#[test]
fn a_group_that_commits_regularly_never_lags() {
    for interval in [1, 5, 15, 20, 30, 60] {
        let trends = trends_by_second(|second| {
            (second >= interval).then_some(second / interval * interval * 10)
        });
        assert!(
            trends.iter().all(|trend| *trend >= GroupLagTrend::KeepsUp),
            "every {interval} s: {trends:?}"
        );
        assert_eq!(trends.last(), Some(&GroupLagTrend::KeepsUp));
    }
}

#[test]
fn a_frozen_or_slow_member_is_named_within_three_of_its_intervals() {
    for interval in [5, 20, 60] {
        for records_per_s in [0, 2] {
            let processed =
                |second: i64| second.min(180) * 10 + (second - 180).max(0) * records_per_s;
            let first = first_alarm(&trends_by_second(|second| {
                Some(processed(second / interval * interval))
            }));
            assert!(
                first > Some(180) && first <= Some(180 + 3 * interval),
                "{interval} s, {records_per_s}/s: {first:?}"
            );
        }
    }
}

#[test]
fn a_group_without_a_first_commit_gets_a_notice_after_90_seconds() {
    let trends = trends_by_second(|_| None);
    assert_eq!(trends[1], GroupLagTrend::NoCommitYet);
    assert_eq!(first_alarm(&trends), Some(92));
}

#[test]
fn only_the_console_consumer_may_never_commit() {
    let reason = |name: &str| {
        let mut groups = ObservedGroups::default();
        let mut snapshot = [group(name, Classic::Stable, &[("m1", 0)])];
        snapshot[0].offsets.clear();
        for second in 0..100_i64 {
            let at_ms = second.unsigned_abs() * 1_000;
            let context = GrowingOffsetSource(second * 10);
            groups.apply_snapshots(BrokerId(1), at_ms, &snapshot, None, &context);
        }
        assert!(!groups.is_lag_growing(name) && groups.without_commit_interval().count() == 0);
        groups.stuck_groups(&GrowingOffsetSource(1_000)).next().map(|stuck| stuck.reason)
    };
    assert_eq!(reason("console-consumer-4711"), None);
    assert_eq!(reason("console-consumer-app"), Some(StuckReason::NeverCommitted));
}

/// An attached cluster that is asked for the offsets of groups from time to time.
struct PolledOffsetSource {
    end: i64,
    reported_ms: u64,
}

impl ObservedGroupLookups for PolledOffsetSource {
    fn now_ms(&self) -> u64 {
        0
    }
    fn high_watermark(&self, _topic: &str, _partition: i32) -> Option<i64> {
        Some(self.end)
    }
    fn coordinator(&self, _partition: i32) -> Option<BrokerId> {
        Some(BrokerId(1))
    }
    fn offsets_reported_ms(&self, _group: &str) -> Option<u64> {
        Some(self.reported_ms)
    }
}

#[test]
fn a_group_that_is_not_polled_is_not_reported_as_stuck() {
    // Its partition grows by ten records a second. Returns the seconds in which it is reported as
    // stuck.
    let stuck_seconds = |commits: bool, is_polled: fn(u64) -> bool| {
        let mut groups = ObservedGroups::default();
        let mut context = PolledOffsetSource { end: 90, reported_ms: 0 };
        let mut committed = 90;
        let mut stuck_seconds = Vec::new();
        for second in 0..60 {
            if is_polled(second) {
                context.reported_ms = second * 1_000;
                committed = if commits || second < 4 { context.end } else { committed };
            }
            let mut snapshot = group("a", Classic::Stable, &[("m1", 0)]);
            let offsets = snapshot.offsets.values_mut().next().expect("it has committed");
            offsets.retain(|partition, _| *partition == 0);
            offsets.values_mut().for_each(|one| one.offset = committed);
            groups.apply_snapshots(BrokerId(1), second * 1_000, &[snapshot], None, &context);
            let row = &groups.view(&request(), &context).rows[0];
            assert!(
                !commits || row.lag == Measured::Current(0),
                "its lag is that of its last report: {:?}",
                row.lag
            );
            stuck_seconds.extend(row.is_stuck.then_some(second));
            context.end += 10;
        }
        stuck_seconds
    };
    assert_eq!(
        stuck_seconds(true, |second| !(5..=40).contains(&second)),
        [0_u64; 0],
        "it commits all the time"
    );
    let stuck = stuck_seconds(false, |second| second < 30);
    assert!(
        stuck.len() > 10 && stuck.last() == Some(&39),
        "after ten seconds it is unknown: {stuck:?}"
    );
}

#[test]
fn a_gap_in_polling_does_not_count_as_a_stall() {
    let mut groups = ObservedGroups::default();
    let mut context = PolledOffsetSource { end: 90, reported_ms: 0 };
    for second in 0..60 {
        // It commits every five seconds, as most groups do.
        let reported_s = if (10..46).contains(&second) { 9 } else { second };
        context.reported_ms = reported_s * 1_000;
        let mut snapshot = group("a", Classic::Stable, &[("m1", 0)]);
        let offsets = snapshot.offsets.values_mut().next().expect("it has committed");
        offsets.retain(|partition, _| *partition == 0);
        offsets
            .values_mut()
            .for_each(|one| one.offset = 90 + i64::try_from(reported_s).expect("small") / 5 * 50);
        groups.apply_snapshots(BrokerId(1), second * 1_000, &[snapshot], None, &context);
        let detail = groups.view(&request(), &context).detail.expect("the first one");
        assert!(
            detail.partitions[0].stalled_ms < STUCK_AFTER_MS,
            "in second {second}: {:?}",
            detail.partitions[0]
        );
        context.end += 10;
    }
}

#[test]
fn a_group_outlives_its_coordinator_until_another_reports_it() {
    let mut groups = ObservedGroups::default();
    let context = FixedOffsetSource(Cell::new(Some(1)));
    let snapshot = [group("a", Classic::Stable, &[("m1", 0)])];
    groups.apply_snapshots(BrokerId(1), 1_000, &snapshot, None, &context);
    context.0.set(None);
    assert_eq!(groups.view(&request(), &context).rows[0].state, GroupState::NoCoordinator);
    context.0.set(Some(2));
    groups.apply_snapshots(BrokerId(1), 2_000, &[], None, &context);
    groups.apply_snapshots(BrokerId(2), 2_000, &snapshot, None, &context);
    let detail = groups.view(&request(), &context).detail.expect("still there");
    assert_eq!((detail.coordinator, detail.coordinator_before), (BrokerId(2), Some(BrokerId(1))));
    assert_eq!(detail.rebalances[0].cause, "coordinator moved 1 → 2");
    assert_eq!(detail.rebalances[0].effect.and_then(|effect| effect.took_ms), Some(1_000));
    groups.apply_snapshots(BrokerId(2), 3_000, &[], None, &context);
    assert_eq!(
        groups.view(&request(), &context).total,
        0,
        "its current coordinator no longer reports it"
    );
}

#[test]
fn a_group_without_members_is_idle_after_ten_minutes() {
    use kafkarium_view::GroupLagTrend::{Grows, Idle};
    let trend_after = |seconds: i64, first_end: i64| {
        let mut groups = ObservedGroups::default();
        for second in 0..=seconds {
            let at_ms = second.unsigned_abs() * 1_000;
            let context = GrowingOffsetSource(first_end + second * 50);
            groups.apply_snapshots(
                BrokerId(1),
                at_ms,
                &[group("a", Classic::Empty, &[])],
                None,
                &context,
            );
        }
        groups
            .summaries(
                1,
                GroupSummaryOrder::default(),
                seconds.unsigned_abs() * 1_000,
                &GrowingOffsetSource(0),
            )
            .rows[0]
            .trend
    };
    assert_eq!(
        [trend_after(20, 100), trend_after(500, 100), trend_after(610, 100)],
        [Grows, Grows, Idle]
    );
    assert_eq!(
        trend_after(20, 1_000_000),
        Idle,
        "its lag was hours old when it was first observed"
    );
}

#[test]
fn a_rate_below_one_record_a_second_is_not_zero() {
    let mut groups = ObservedGroups::default();
    for sample in 0..20_i64 {
        let at_ms = sample.unsigned_abs() * PARTITION_SAMPLE_MS;
        let context = GrowingOffsetSource(100 + sample);
        groups.apply_snapshots(
            BrokerId(1),
            at_ms,
            &[group("a", Classic::Empty, &[])],
            None,
            &context,
        );
    }
    let trend = &groups.lag_trends("a")[0];
    assert_eq!((trend.written_per_min, trend.lag, trend.behind_ms), (30, 29, Some(58_000)));
}

#[test]
fn a_recording_knows_which_leaders_have_stopped_returning_offsets() {
    let mut groups = ObservedGroups::default();
    groups.set_ends_reported_at(BTreeMap::from([(BrokerId(1), 2_000), (BrokerId(2), 9_000)]));

    let stored = serde_json::to_string(&groups.clone_for_recording()).expect("it can be stored");
    let recorded: ObservedGroups = serde_json::from_str(&stored).expect("it can be read");
    assert!(!recorded.has_reported_ends_since(BrokerId(1), 5_000));
    assert!(recorded.has_reported_ends_since(BrokerId(2), 5_000));
}
