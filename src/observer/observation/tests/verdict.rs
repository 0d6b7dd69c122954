//! Tests the rules of replication for live clusters.

use super::*;
use crate::view::RulesVerdict;

#[test]
fn a_violation_is_reported_once_and_a_gap_makes_the_result_unknown() {
    let mut world = FakeHost::new(3);
    assert_eq!(world.view().verdict, RulesVerdict::default());
    world.observer.record_event_gap();
    assert_eq!(world.view().verdict.unknown_since_ms, Some(world.now_ms));
    let kind =
        observe::EventKind::BecameLeader { partition: orders(0), leader_epoch: 7, log_end: 5, high_watermark: 5 };
    world.event(b(1), None, kind.clone());
    assert_eq!(world.view().verdict.broken, None);
    world.event(b(2), None, kind);
    let view = world.view();
    let broken = view.verdict.broken.expect("two lead in one epoch");
    assert_eq!((broken.rule, broken.at_ms), ("ElectionSafety", world.now_ms));
    assert!(view.timeline.events.iter().any(|event| event.kind == EventKind::RuleBroken));
}

#[test]
fn decisions_and_snapshots_are_checked_too() {
    let mut world = FakeHost::new(3);
    world.change(orders(1), |state| state.isr.retain(|broker| Some(*broker) != state.leader));
    world.report_snapshots();
    let broken = world.view().verdict.broken.expect("a leader outside the ISR");
    assert!(broken.rule == "LeaderInIsr" && broken.what.starts_with("orders-1: "), "{broken:?}");

    let mut world = FakeHost::new(3);
    (1..=3).for_each(|id| _ = world.ends.insert((b(id), orders(0)), 9));
    world.report_snapshots();
    assert_eq!(world.view().verdict.broken, None);
    (1..=3).for_each(|id| _ = world.ends.insert((b(id), orders(0)), 4));
    world.report_snapshots();
    assert_eq!(world.view().verdict.broken.map(|broken| broken.rule), Some("HighWatermarkMonotonic"));
}
