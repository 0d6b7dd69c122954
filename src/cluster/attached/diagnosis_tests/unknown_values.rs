//! What an attached console does not know is unknown in all of its outputs, and in its recording.

use super::consoles::ObservedSimulation;
use crate::assessment_tests::console::POLL_MS;
use kafkarium_cluster::recorded::PlaybackBackend;
use kafkarium_command::PartitionArg;
use kafkarium_command::predicate::{ClusterFacts, PartitionMetric};
use kafkarium_observer::observation::Observer;
use kafkarium_observer::observation::file::ClusterStateRecording;
use kafkarium_protocol::codec::Response;
use kafkarium_protocol::error::ErrorCode;
use kafkarium_sim::assessment::AssessedConsole;
use kafkarium_view::cluster_api::{ClusterReport, ClusterReportScope, ReportItemSelection};
use kafkarium_view::{
    ClusterView, ConsoleBackend, GroupsViewParameters, Measured, PartitionDetailRequest,
    PartitionName, PartitionRowOrder, TopicsViewRequest, ViewRequest,
};
use std::collections::BTreeSet;

/// Every part that can have unknown values, with the partitions that match a filter.
fn request(filter: &str) -> ViewRequest {
    let partition = PartitionName::new("orders", 0);
    ViewRequest {
        filter: filter.to_owned(),
        sort: PartitionRowOrder::Name,
        row_count: 4,
        groups: Some(GroupsViewParameters { row_count: 4, ..GroupsViewParameters::default() }),
        topics: Some(TopicsViewRequest {
            row_count: 4,
            filter: "orders".to_owned(),
            ..TopicsViewRequest::default()
        }),
        partition: Some(partition.clone()),
        partition_detail: Some(PartitionDetailRequest { partition, from: 0, to: 0 }),
        ..ViewRequest::default()
    }
}

/// Refuses the sizes of logs, and fails to describe groups and to list the offsets of `orders`.
fn withhold_values(response: &mut Response) {
    match response {
        Response::DescribeLogDirs(sizes) => {
            sizes.error_code = ErrorCode::ClusterAuthorizationFailed.code();
        }
        Response::ListOffsets(listed) => listed.topics.retain(|topic| &*topic.name.0 != "orders"),
        Response::DescribeGroups(described) => described.groups.clear(),
        Response::ConsumerGroupDescribe(described) => described.groups.clear(),
        _ => {}
    }
}

/// Lets values be awaited, current, old and refused. `check` gets the console's observer, and its
/// view with the request, after each poll.
fn observe(mut check: impl FnMut(&Observer, &ViewRequest, &ClusterView)) -> ObservedSimulation {
    let mut simulation = ObservedSimulation::new(7, true);
    // With this many partitions, only those in view are polled.
    simulation.execute(
        "topic create orders --assignment 1:2:3
        topic create wide --partitions 300 --replicas 1
        produce orders --count 50
        produce wide --count 600 --key k%n
        topic delete-records orders-0 --before 20
        produce orders --rate 5/s
        consume orders --group billing --name worker",
    );
    simulation.timeline.run_to_time(simulation.timeline.now().plus_millis(2_000));

    let mut show = |simulation: &mut ObservedSimulation, request: &ViewRequest, seconds: u64| {
        for _ in 0..seconds * 1_000 / POLL_MS {
            simulation.timeline.run_to_time(simulation.timeline.now().plus_millis(POLL_MS));
            simulation.console.on_step(&mut simulation.timeline.run_mut().world);
            let view = simulation.console.view(simulation.timeline.world(), request);
            check(&simulation.console.state.observer, request, &view);
        }
    };

    simulation.console.edit_response = withhold_values;
    show(&mut simulation, &request("wide-1"), 3);
    simulation.console.edit_response = |_| {};
    show(&mut simulation, &request("orders"), 14);
    show(&mut simulation, &ViewRequest { groups: None, ..request("wide-2") }, 12);
    show(&mut simulation, &request("wide-1"), 2);
    simulation.execute("link cut clients 1");
    show(&mut simulation, &request("orders"), 12);
    simulation
}

/// The kinds of values that a view has, or lacks.
fn kinds_of_values(view: &ClusterView) -> BTreeSet<&'static str> {
    let mut kinds = BTreeSet::new();
    for row in &view.rows.rows {
        kinds.insert(row.high_watermark.map_or("no high watermark", |_| "high watermark"));
        kinds
            .extend(row.replicas.iter().map(|one| one.log_end.map_or("no log end", |_| "log end")));
    }
    for row in view.topics.iter().flat_map(|topics| &topics.rows) {
        kinds.insert(row.bytes.map_or("no size", |_| "size"));
        kinds.insert(row.records.map_or("no record count", |_| "record count"));
    }
    for row in view.groups.iter().flat_map(|groups| &groups.rows) {
        kinds.insert(row.members.current().map_or("no members", |_| "members"));
        kinds.insert(match row.lag {
            Measured::Old { .. } => "old lag",
            Measured::Awaited | Measured::Unknown => "no lag",
            _ => "lag",
        });
    }
    if view.host.attached.as_ref().is_some_and(|attached| !attached.missing.is_empty()) {
        kinds.insert("refusal");
    }
    kinds
}

/// Each of the six values is known and unknown, a lag is old, and some data is refused.
const KIND_COUNT: usize = 14;

#[test]
#[ignore = "slow"]
fn the_view_of_a_recording_is_the_view_at_that_time() {
    let mut shown = Vec::new();
    let simulation = observe(|_, request, view| shown.push((request.clone(), view.clone())));

    let file = simulation.console.state.build_recording().to_bytes().expect("a file");
    let recording = ClusterStateRecording::from_reader(&file[..]).expect("a recording");
    let mut playback = PlaybackBackend::open(recording, "simulated");

    let mut kinds = BTreeSet::new();
    for (request, then) in shown {
        let at_ms = then.at_ms;
        let played = playback.view(&ViewRequest { at_ms: Some(at_ms), ..request });
        if played.at_ms != at_ms {
            continue;
        }

        assert_eq!(played.rows, then.rows, "at {at_ms}");
        assert_eq!(played.topics, then.topics, "at {at_ms}");
        assert_eq!(played.groups, then.groups, "at {at_ms}");
        assert_eq!(played.partition, then.partition, "at {at_ms}");
        assert_eq!(played.partition_detail, then.partition_detail, "at {at_ms}");
        assert_eq!(played.health, then.health, "at {at_ms}");

        let gaps = |view: &ClusterView| {
            let status = view.host.attached.clone().expect("it is attached");
            (status.missing, status.unmeasured_groups, status.stale_groups)
        };
        assert_eq!(gaps(&played), gaps(&then), "at {at_ms}");
        kinds.extend(kinds_of_values(&played));
    }
    assert_eq!(kinds.len(), KIND_COUNT, "{kinds:?}");
}

fn assert_partitions_agree(observer: &Observer, view: &ClusterView, report: &ClusterReport) {
    for row in &view.rows.rows {
        let PartitionName { topic, partition } = &row.name;
        let at = format!("{} at {}", row.name, view.at_ms);
        let mut reports = report.partitions.iter();
        let reported = reports.find(|one| (&one.topic, one.partition) == (topic, *partition));
        let reported = reported.expect("the report has every partition");
        let named = PartitionArg { topic: topic.to_string(), partition: *partition };
        let metric = |metric, on| observer.partition_metric(metric, &named, on);

        assert_eq!(reported.high_watermark, row.high_watermark, "{at}");
        assert_eq!(metric(PartitionMetric::HighWatermark, None), row.high_watermark, "{at}");
        for (replica, reported) in row.replicas.iter().zip(&reported.replicas) {
            let log_end = metric(PartitionMetric::LogEndOffset, Some(replica.broker));
            assert_eq!([reported.log_end, log_end], [replica.log_end; 2], "{at}");
        }

        // The log of `orders` never starts at 0, and never has 0 bytes.
        if **topic == *"orders" {
            let starts = [reported.log_start, metric(PartitionMetric::LogStartOffset, None)];
            assert!(starts.iter().flatten().all(|start| *start == 20), "{at}: {starts:?}");
            assert!(reported.replicas.iter().all(|replica| replica.bytes != Some(0)), "{at}");
        }
    }
}

fn assert_groups_agree(observer: &Observer, view: &ClusterView, report: &ClusterReport) {
    let Some(groups) = &view.groups else { return };
    let Some((row, detail)) = groups.rows.first().zip(groups.detail.as_ref()) else { return };
    let at_ms = view.at_ms;
    let reported = &report.groups[0];

    let members = reported.members.as_ref().map(|members| members.len() as u64);
    assert_eq!(members, row.members.current(), "at {at_ms}");
    // A lower bound of 0 is drawn as unknown.
    let lag = if row.lag == Measured::AtLeast(0) { None } else { row.lag.lower_bound() };
    assert_eq!(reported.lag, lag, "at {at_ms}");
    let committed = Vec::from_iter(detail.partitions.iter().filter_map(|one| one.committed));
    assert_eq!(Vec::from_iter(reported.offsets.iter().map(|one| one.committed)), committed);

    // Conditions know nothing of a group without a coordinator.
    let Some(values) = observer.group_metrics(&row.name) else { return };
    assert_eq!(values.members.map(|count| count as u64), members, "at {at_ms}");
    assert_eq!(Vec::from_iter(values.committed.iter().map(|(_, offset)| *offset)), committed);
    if !matches!(row.lag, Measured::AtLeast(_)) {
        assert_eq!(values.lag.map(i64::unsigned_abs), row.lag.current(), "at {at_ms}");
    }
}

#[test]
#[ignore = "slow"]
fn the_view_the_report_and_conditions_agree_on_what_is_unknown() {
    let scope = ClusterReportScope {
        partitions: ReportItemSelection::All,
        groups: ReportItemSelection::All,
    };
    let mut kinds = BTreeSet::new();
    observe(|observer, _, view| {
        // The HTTP API reads such a copy.
        let report = observer.clone_for_recording().cluster_report(&scope);
        assert_partitions_agree(observer, view, &report);
        assert_groups_agree(observer, view, &report);
        kinds.extend(kinds_of_values(view));
    });
    assert_eq!(kinds.len(), KIND_COUNT, "{kinds:?}");
}
