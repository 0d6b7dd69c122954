//! Tests which topics have one row, and which list their partitions.

use super::*;
use kafkarium_view::{CollapsedPartitions, PartitionRowOrder};
use std::collections::BTreeSet;

fn names(host: &mut FakeHost, opened: &[&str], filter: &str) -> Vec<String> {
    let opened: BTreeSet<Arc<str>> = opened.iter().map(|name| Arc::from(*name)).collect();
    let request =
        ViewRequest { opened: Some(opened), filter: filter.to_owned(), ..ViewRequest::default() };
    let rows = host.observer.view(&request).rows;
    assert_eq!(rows.total, rows.rows.len());
    rows.rows
        .iter()
        .map(|row| match row.folded {
            CollapsedPartitions { partitions: 0, .. } => row.name.to_string(),
            CollapsedPartitions { partitions, under_replicated: 0 } => {
                format!("{} ×{partitions}", row.name)
            }
            CollapsedPartitions { partitions, under_replicated } => {
                format!("{} ×{partitions}, {under_replicated} short", row.name)
            }
        })
        .collect()
}

#[test]
fn an_internal_topic_is_one_row_that_can_be_opened_selected_and_searched() {
    let mut host = FakeHost::new(2);
    host.add_topic("__consumer_offsets", 7, 3);
    host.report_snapshots();
    assert_eq!(names(&mut host, &[], ""), ["orders-0", "orders-1", "__consumer_offsets ×3"]);
    let all = [
        "orders-0",
        "orders-1",
        "__consumer_offsets-0",
        "__consumer_offsets-1",
        "__consumer_offsets-2",
    ];
    assert_eq!(names(&mut host, &["__consumer_offsets"], ""), all);
    assert_eq!(
        names(&mut host, &[], "offsets-1"),
        ["__consumer_offsets-1"],
        "a filter finds it by name"
    );
    assert_eq!(names(&mut host, &[], "!__"), ["orders-0", "orders-1"]);
    assert_eq!(host.view().rows.total, 5, "by default every partition has a row");
    let selected = Some(PartitionName::all_of_topic(&Arc::from("__consumer_offsets")));
    let request = ViewRequest { opened: Some(BTreeSet::new()), selected, ..ViewRequest::default() };
    assert_eq!(host.observer.view(&request).rows.selected_index, Some(2));
}

#[test]
fn an_under_replicated_partition_moves_the_row_up_and_a_leaderless_one_gets_its_own() {
    let mut host = FakeHost::new(1);
    host.add_topic("__consumer_offsets", 7, 3);
    host.report_snapshots();
    assert_eq!(names(&mut host, &[], ""), ["orders-0", "__consumer_offsets ×3"]);
    let second = PartitionId::new(TopicId(Uuid::from_u128(7)), 1);
    host.change(second, |state| state.isr.retain(|broker| *broker != broker_id(1)));
    host.advance(500);
    host.report_snapshots();
    assert_eq!(names(&mut host, &[], ""), ["__consumer_offsets ×3, 1 short", "orders-0"]);
    let leader = host.observer.view(&ViewRequest::default()).rows.rows[0].leader;
    host.change(second, |state| state.leader = None);
    host.advance(500);
    host.report_snapshots();
    assert_eq!(
        names(&mut host, &[], ""),
        ["__consumer_offsets-1", "orders-0", "__consumer_offsets ×2"]
    );
    host.change(second, |state| {
        state.leader = leader;
        state.isr.push(broker_id(1));
    });
    host.advance(500);
    host.report_snapshots();
    assert_eq!(names(&mut host, &[], ""), ["orders-0", "__consumer_offsets ×3"]);
}

#[test]
fn topics_keep_their_order_and_the_unhealthy_one_gets_the_rows() {
    let mut host = FakeHost::new(2);
    host.add_topic("payments", 6, 2);
    host.add_topic("__consumer_offsets", 7, 3);
    host.add_topic("__transaction_state", 8, 3);
    host.report_snapshots();
    let sort = PartitionRowOrder::Topic;
    let selected = Some(PartitionName::new("payments", 1));
    let request = ViewRequest {
        sort,
        selected,
        opened: Some(BTreeSet::new()),
        table_rows: 5,
        ..ViewRequest::default()
    };
    let shown = |host: &mut FakeHost| {
        let rows = host.observer.view(&request).rows;
        (
            rows.rows.iter().map(|row| row.name.to_string()).collect::<Vec<_>>().join(" "),
            rows.selected_index,
        )
    };
    assert_eq!(
        shown(&mut host),
        ("orders orders-0 orders-1 payments __consumer_offsets".to_owned(), Some(3))
    );
    for topic in [6, 8] {
        host.change(PartitionId::new(TopicId(Uuid::from_u128(topic)), 1), |state| {
            state.isr.retain(|id| *id != broker_id(1))
        });
    }
    host.advance(500);
    host.report_snapshots();
    assert_eq!(
        shown(&mut host),
        ("orders payments payments-0 payments-1 __consumer_offsets".to_owned(), Some(3))
    );
    let view = host.observer.view(&request);
    let internal = view.rows.rows[4].summary.as_ref().expect("the row of a topic");
    let first_broker = internal.brokers[&broker_id(1)];
    assert_eq!(
        (internal.in_sync, first_broker.replicas, first_broker.out_of_sync),
        (kafkarium_view::InSyncCount { running: 2, listed: 2, replicas: 3 }, 6, 1)
    );
    assert_eq!(
        [view.totals, view.user_totals()].map(|totals| (totals.partitions, totals.missing_copy)),
        [(10, 2), (4, 1)]
    );
}

#[test]
#[ignore = "slow"]
fn a_window_in_a_large_topic_costs_only_its_rows() {
    let mut host = FakeHost::new(10_000);
    let request = ViewRequest {
        sort: PartitionRowOrder::Topic,
        first_row: 9_000,
        row_count: 30,
        ..ViewRequest::default()
    };
    host.observer.view(&request);
    let before = host.observer.partitions.rows_touched;
    let rows = host
        .observer
        .view(&ViewRequest { opened: Some(BTreeSet::from(["orders".into()])), ..request })
        .rows;
    assert_eq!((rows.total, rows.rows[0].name.partition), (10_001, 8_999));
    assert_eq!(host.observer.partitions.rows_touched - before, 30);
}
