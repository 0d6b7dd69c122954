//! 500 topics behind the console's door, those of a failover, or none.

use super::Scenario;
use kafkarium_view::*;
use std::sync::Arc;

/// Topics while a broker is dead, the worst first: name, partitions, copies, without leader,
/// stalled, short a copy, records a second and megabytes.
const FAILOVER_TOPICS: [(&str, [u32; 5], [u64; 2]); 7] = [
    ("clicks", [4, 2, 1, 0, 1], [1_612, 8_100]),
    ("payments", [4, 3, 0, 1, 1], [367, 610]),
    ("orders", [6, 3, 0, 0, 3], [1_236, 1_400]),
    ("inventory", [2, 3, 0, 0, 1], [61, 18]),
    ("audit", [3, 3, 0, 0, 0], [30, 240]),
    ("email", [2, 3, 0, 0, 0], [18, 12]),
    ("metrics", [3, 3, 0, 0, 0], [41, 77]),
];

/// Name, value, default and meaning; the first is the topic's own.
const SETTINGS: [(&str, &str, &str, &str); 10] = [
    ("retention.ms", "3600000", "604800000", "How old a record may grow before its segment goes."),
    (
        "cleanup.policy",
        "delete",
        "delete",
        "What happens to old records: deleted by age and size, or compacted by key.",
    ),
    ("compression.type", "producer", "producer", "How the topic is compressed."),
    ("max.message.bytes", "1048588", "1048588", "The largest record batch, compressed."),
    ("message.timestamp.type", "CreateTime", "CreateTime", "Whose time a record bears."),
    (
        "min.cleanable.dirty.ratio",
        "0.5",
        "0.5",
        "How much of a log must be uncompacted before it is compacted.",
    ),
    (
        "min.insync.replicas",
        "2",
        "1",
        "How many replicas must have a record before acks=all is answered.",
    ),
    (
        "retention.bytes",
        "-1",
        "-1",
        "The size a partition may grow to before its oldest segments go.",
    ),
    (
        "segment.bytes",
        "1073741824",
        "1073741824",
        "The size of a segment: retention works on whole ones.",
    ),
    (
        "unclean.leader.election.enable",
        "false",
        "false",
        "Whether a replica out of sync may lead when nobody else is left.",
    ),
];

fn setting(
    (name, value, default, doc): (&'static str, &str, &'static str, &'static str),
) -> TopicConfigRow {
    let set_by = match (name, value == default) {
        (_, true) => TopicConfigSourceView::Default,
        ("min.insync.replicas", _) => TopicConfigSourceView::Brokers,
        _ => TopicConfigSourceView::Topic,
    };
    TopicConfigRow { name, value: Some(value.into()), set_by, default: Some(default), doc }
}

fn failover_row(index: usize, request: &TopicsViewRequest) -> TopicRow {
    let (
        name,
        [partitions, replicas, no_leader, stalled, under_replicated],
        [records_per_s, megabytes],
    ) = FAILOVER_TOPICS[index];
    let severity = match (no_leader, stalled, under_replicated) {
        (1.., ..) => PartitionSeverity::NoLeader,
        (_, 1.., _) => PartitionSeverity::Stalled,
        (.., 1..) => PartitionSeverity::MissingCopy,
        _ => PartitionSeverity::Healthy,
    };
    let wave = |sample: u64| records_per_s * (7 + (sample * 5 + index as u64) % 4) / 10;
    TopicRow {
        records: Some(12_840),
        lag: Measured::Unknown,
        name: Arc::from(name),
        internal: false,
        severity,
        partitions,
        replicas,
        min_isr: 2,
        no_leader,
        stalled,
        under_replicated,
        moving: 0,
        records_per_s: Rate::per_second(records_per_s),
        rate_history: (0..request.spark_samples as u64).map(wave).collect(),
        bytes: Some(megabytes * 1_000_000),
        cleanup: "delete".into(),
        changed: u32::from(index < 3),
        has_settings: true,
    }
}

/// The requested window.
pub(crate) fn view(request: &TopicsViewRequest, scene: Scenario) -> TopicListView {
    let total = match scene {
        Scenario::Large => 500,
        Scenario::Failover => FAILOVER_TOPICS.len(),
        _ => 0,
    };
    let one_of_many = |index: usize| TopicRow {
        name: Arc::from(format!("team-{index:03}")),
        internal: false,
        severity: PartitionSeverity::Healthy,
        partitions: 20,
        replicas: 3,
        min_isr: 2,
        no_leader: 0,
        stalled: 0,
        under_replicated: 0,
        moving: 0,
        records_per_s: Rate::per_second(17 * index as u64),
        rate_history: (0..request.spark_samples as u64)
            .map(|sample| sample * 7 % 5 * index as u64)
            .collect(),
        bytes: Some(1_000_003 * index as u64),
        records: Some(4_100 * index as u64),
        lag: Measured::Unknown,
        cleanup: "delete".into(),
        changed: 0,
        has_settings: true,
    };
    let row = |index: usize| {
        if scene == Scenario::Failover { failover_row(index, request) } else { one_of_many(index) }
    };
    let selected = (0..total)
        .find(|index| request.selected.as_deref() == Some(&*row(*index).name))
        .unwrap_or(0);
    TopicListView {
        rows: (request.first_row..total.min(request.first_row + request.row_count))
            .map(row)
            .collect(),
        first_row: request.first_row,
        total,
        own: AllTopicsTotals {
            topics: total as u32,
            partitions: (0..total).map(|index| row(index).partitions).sum(),
            bytes: (0..total).map(|index| row(index).bytes).sum::<Option<u64>>(),
        },
        internal: AllTopicsTotals::default(),
        selected_index: selected,
        detail: (total > 0).then(|| {
            Box::new(TopicDetail { row: row(selected), settings: SETTINGS.map(setting).into() })
        }),
    }
}
