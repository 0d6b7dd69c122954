//! Applications of the scripted cluster: a shop, a job that enriches its orders and is too slow,
//! and its readers.

use kafkarium_view::{
    PipelineApplication, PipelineBottleneck, PipelineEdge, PipelineGraph, PipelineTopic, Rate,
};
use std::sync::Arc;

fn edge(topic: &str, records_per_s: u64, waits: Option<u64>, age_ms: Option<u64>) -> PipelineEdge {
    let bytes_per_s = Some(records_per_s * 120);
    PipelineEdge {
        topic: Arc::from(topic),
        records_per_s: Some(Rate::per_second(records_per_s)),
        bytes_per_s,
        waits: waits.into(),
        age_ms,
        ..PipelineEdge::default()
    }
}

/// An application with one group of its name, if it reads.
fn application(
    name: &str,
    reads: Vec<PipelineEdge>,
    writes: Vec<PipelineEdge>,
) -> PipelineApplication {
    let group = (!reads.is_empty()).then(|| Arc::from(name));
    PipelineApplication {
        name: Arc::from(name),
        members: if group.is_some() { 2 } else { 0 },
        groups: group.into_iter().collect(),
        software: vec![Arc::from("librdkafka 2.12.1")],
        history: (0..16).map(|sample| 300 + sample * 7 % 50).collect(),
        reads,
        writes,
        ..PipelineApplication::default()
    }
}

/// The applications and topics of the scripted cluster, with its bottleneck.
pub(crate) fn view() -> PipelineGraph {
    let topic = |(name, partitions, records_per_s): (&str, usize, u64)| PipelineTopic {
        name: Arc::from(name),
        partitions,
        records_per_s: Rate::per_second(records_per_s),
        history: (0..16).map(|sample| records_per_s + sample * 5 % 20).collect(),
        ..PipelineTopic::default()
    };
    PipelineGraph {
        applications: vec![
            application("crm-import", vec![], vec![edge("customers", 12, None, None)]),
            application("dashboard", vec![edge("big-orders", 410, Some(3), Some(40))], vec![]),
            application(
                "enrich",
                vec![
                    edge("customers", 12, Some(0), Some(15)),
                    edge("orders", 410, Some(8_980), Some(14_000)),
                ],
                vec![edge("big-orders", 410, None, Some(14_400))],
            ),
            application(
                "hourly",
                vec![edge("returns", 44, Some(2), Some(20))],
                vec![edge("returns-hourly", 3, None, Some(90))],
            ),
            application("orders-app", vec![], vec![edge("orders", 620, None, None)]),
            application("shop-web", vec![], vec![edge("returns", 44, None, None)]),
        ],
        topics: [
            ("big-orders", 6, 410),
            ("customers", 1, 12),
            ("orders", 6, 620),
            ("returns", 1, 44),
            ("returns-hourly", 1, 3),
        ]
        .map(topic)
        .into(),
        bottleneck: Some(PipelineBottleneck {
            behind_ms: 36_000,
            application: Arc::from("enrich"),
            topic: Arc::from("orders"),
            waits: 8_980,
            takes_per_s: Rate::per_second(410),
            offered_per_s: Rate::per_second(620),
        }),
    }
}
