//! Tests internal topics: one row each, until a user opens them or clients wait for one of their partitions.

use super::*;
use crate::view::FoldedPartitions;
use std::collections::BTreeSet;

fn names(world: &mut FakeHost, opened: &[&str], filter: &str) -> Vec<String> {
    let opened: BTreeSet<Arc<str>> = opened.iter().map(|name| Arc::from(*name)).collect();
    let request = ViewRequest { opened: Some(opened), filter: filter.to_owned(), ..ViewRequest::default() };
    let rows = world.observer.view(&request).rows;
    assert_eq!(rows.total, rows.rows.len());
    rows.rows
        .iter()
        .map(|row| match row.folded {
            FoldedPartitions { partitions: 0, .. } => row.name.to_string(),
            FoldedPartitions { partitions, under_replicated: 0 } => format!("{} ×{partitions}", row.name),
            FoldedPartitions { partitions, under_replicated } => {
                format!("{} ×{partitions}, {under_replicated} short", row.name)
            }
        })
        .collect()
}

#[test]
fn an_internal_topic_is_one_row_that_can_be_opened_selected_and_searched() {
    let mut world = FakeHost::new(2);
    world.add_topic("__consumer_offsets", 7, 3);
    world.report_snapshots();
    assert_eq!(names(&mut world, &[], ""), ["orders-0", "orders-1", "__consumer_offsets ×3"]);
    let all = ["orders-0", "orders-1", "__consumer_offsets-0", "__consumer_offsets-1", "__consumer_offsets-2"];
    assert_eq!(names(&mut world, &["__consumer_offsets"], ""), all);
    assert_eq!(names(&mut world, &[], "offsets-1"), ["__consumer_offsets-1"], "who names it finds it");
    assert_eq!(names(&mut world, &[], "!__"), ["orders-0", "orders-1"]);
    assert_eq!(world.view().rows.total, 5, "without a word on it every partition has a row");
    let selected = Some(PartitionName::all_of_topic(&Arc::from("__consumer_offsets")));
    let request = ViewRequest { opened: Some(BTreeSet::new()), selected, ..ViewRequest::default() };
    assert_eq!(world.observer.view(&request).rows.selected_index, Some(2));
}

#[test]
fn what_misses_a_copy_moves_the_row_up_and_what_has_no_leader_leaves_it() {
    let mut world = FakeHost::new(1);
    world.add_topic("__consumer_offsets", 7, 3);
    world.report_snapshots();
    assert_eq!(names(&mut world, &[], ""), ["orders-0", "__consumer_offsets ×3"]);
    let second = PartitionId::new(TopicId(Uuid::from_u128(7)), 1);
    world.change(second, |state| state.isr.retain(|broker| *broker != b(1)));
    world.advance(500);
    world.report_snapshots();
    assert_eq!(names(&mut world, &[], ""), ["__consumer_offsets ×3, 1 short", "orders-0"]);
    let leader = world.observer.view(&ViewRequest::default()).rows.rows[0].leader;
    world.change(second, |state| state.leader = None);
    world.advance(500);
    world.report_snapshots();
    assert_eq!(names(&mut world, &[], ""), ["__consumer_offsets-1", "orders-0", "__consumer_offsets ×2"]);
    world.change(second, |state| {
        state.leader = leader;
        state.isr.push(b(1));
    });
    world.advance(500);
    world.report_snapshots();
    assert_eq!(names(&mut world, &[], ""), ["orders-0", "__consumer_offsets ×3"]);
}
