//! Tests the rules of replication for live clusters.

use super::*;
use kafkarium_view::InvariantVerdict;
use kafkarium_view::assessment::{Finding, Problem};

#[test]
fn a_violation_is_reported_once_and_a_gap_makes_the_result_unknown() {
    let mut host = FakeHost::new(3);
    assert_eq!(host.view().verdict, InvariantVerdict::default());
    host.observer.record_event_gap();
    assert_eq!(host.view().verdict.unknown_since_ms, Some(host.now_ms));
    let kind = observe::EventKind::BecameLeader {
        partition: orders(0),
        leader_epoch: 7,
        log_end: 5,
        high_watermark: 5,
    };
    host.event(broker_id(1), None, kind.clone());
    assert_eq!(host.view().verdict.broken, None);
    host.event(broker_id(2), None, kind);
    let view = host.view();
    let broken = view.verdict.broken.expect("two lead in one epoch");
    assert_eq!((broken.rule, broken.at_ms), ("ElectionSafety", host.now_ms));
    assert!(view.timeline.events.iter().any(|event| event.kind == TimelineEventKind::RuleBroken));
}

#[test]
fn decisions_and_snapshots_are_checked_too() {
    let mut host = FakeHost::new(3);
    host.change(orders(1), |state| state.isr.retain(|broker| Some(*broker) != state.leader));
    host.report_snapshots();
    let broken = host.view().verdict.broken.expect("a leader outside the ISR");
    assert!(broken.rule == "LeaderInIsr" && broken.what.starts_with("orders-1: "), "{broken:?}");

    let mut host = FakeHost::new(3);
    (1..=3).for_each(|id| _ = host.ends.insert((broker_id(id), orders(0)), 9));
    host.report_snapshots();
    assert_eq!(host.view().verdict.broken, None);
    (1..=3).for_each(|id| _ = host.ends.insert((broker_id(id), orders(0)), 4));
    host.report_snapshots();
    assert_eq!(
        host.view().verdict.broken.map(|broken| broken.rule),
        Some("HighWatermarkMonotonic")
    );
}

#[test]
fn json_describes_a_violation_in_the_words_that_people_read() {
    let mut host = FakeHost::new(3);
    host.change(orders(1), |state| {
        state.leader = Some(broker_id(2));
        state.isr = vec![broker_id(1), broker_id(3)];
    });
    host.report_snapshots();
    let sentence = "orders-1: broker 2 leads and is not in the ISR (1, 3)";

    let events = host.observer.events_after(0).events;
    let event = events.iter().find(|event| event.json["event"] == "rule_broken").unwrap();
    assert_eq!(event.json["text"], format!("LeaderInIsr is broken: {sentence}"));
    assert_eq!(event.json["sentence"], format!("LeaderInIsr is broken: {sentence}"));
    assert!(host.observer.event_log_json().iter().any(|row| row["text"] == event.json["text"]));

    let finding = Finding::from(Problem::RuleBroken(host.view().verdict.broken.unwrap()));
    let json = serde_json::to_value(&finding).unwrap();
    assert_eq!(json["sentences"][0], format!("LeaderInIsr does not hold: {sentence}."));
    assert_eq!(json["sentence"], format!("LeaderInIsr does not hold: {sentence}."));
    assert_eq!(json["sentence"], finding.sentences()[0]);
}
