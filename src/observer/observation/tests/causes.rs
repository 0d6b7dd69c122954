//! Tests the explanation of each kind of headline, from the first cause to the expected recovery, also for the past.

use super::*;
use crate::observation::active_faults::{self, FaultDescription};
use crate::observation::recorder::{LIMITS, Recorder};
use crate::view::FaultKind;

#[test]
fn an_outage_is_explained_from_the_kill_to_the_new_leaders_and_isrs() {
    let mut world = FakeHost::new(6);
    world.kill_2();
    world.report_snapshots();
    let steps = world.explain(ExplainSubject::Headline);
    assert_eq!(steps[..2], ["Why is broker 2 down?", "Broker 2 was killed (kill −9)."]);
    assert!(steps[2].contains("the controller fences 2") && steps.len() == 3, "{steps:?}");
    world.fail_over();
    let steps = world.explain(ExplainSubject::Headline);
    assert!(steps[2].starts_with("The controller received no heartbeat from broker 2"), "who noticed: {steps:?}");
    assert_eq!(steps[3..5], ["2 partitions have new leaders.", "ISR of 6 partitions shrank."]);
    assert!(steps[5].contains("so none is lost") && steps.len() == 6, "{steps:?}");
}

/// The event of a fencing arrives before the metadata with it.
#[test]
fn a_reported_fencing_is_not_expected_any_more() {
    let mut world = FakeHost::new(6);
    world.kill_2();
    world.advance(600);
    world.event(b(1), None, observe::EventKind::BrokerFenced { broker: b(2) });
    world.report_snapshots();
    let death = world.view().health.last_outage.expect("2 died");
    assert_eq!(death.fence_at_ms, None);
    world.fail_over();
    let steps = world.explain(ExplainSubject::Headline);
    assert!(steps.iter().all(|step| !step.contains("If nothing changes")), "{steps:?}");
    assert!(
        steps.iter().any(|step| step.starts_with("The controller received no heartbeat from broker 2")),
        "{steps:?}"
    );
}

#[test]
fn after_recovery_the_latest_outage_is_explained_to_its_end() {
    let mut world = FakeHost::new(6);
    assert!(
        world
            .observer
            .view(&ViewRequest { explain: Some(ExplainSubject::Headline), ..ViewRequest::default() })
            .explanation
            .is_none()
    );
    world.kill_2();
    world.fail_over();
    world.advance(500);
    world.observer.set_broker_state(b(2), BrokerState::Starting, None);
    world.observer.set_broker_state(b(2), BrokerState::Running, None);
    world.down.clear();
    world.fence(b(2), false);
    for number in 0..6 {
        world.change(orders(number), |state| state.isr.push(b(2)));
    }
    for _ in 0..3 {
        world.advance(500);
        world.report_snapshots();
    }
    let steps = world.explain(ExplainSubject::Headline);
    assert_eq!(steps[..2], ["What did the loss of broker 2 lead to?", "Broker 2 was killed (kill −9)."]);
    assert!(steps.iter().any(|step| step.contains("so none is lost")), "{steps:?}");
    let end = &steps[steps.len() - 2..];
    assert_eq!(end[0], "It came back, copied what it missed, and is in sync again.");
    assert!(end[1].contains("elect preferred"), "{steps:?}");
}

#[test]
fn a_lost_controller_is_explained_with_its_successor() {
    let mut world = FakeHost::new(6);
    world.advance(100);
    world.observer.set_broker_state(b(1), BrokerState::Killed, None);
    world.down.push(b(1));
    world.controller = b(9);
    world.advance(400);
    world.report_snapshots();
    world.controller = b(3);
    let became = observe::EventKind::QuorumRole {
        from: Role::Candidate,
        to: Role::Leader,
        epoch: 2,
        leader: Some(b(3)),
        reason: "",
    };
    world.event(b(3), None, became);
    world.report_snapshots();
    let steps = world.explain(ExplainSubject::Broker(b(1)));
    assert_eq!(steps[1], "Broker 1 was killed (kill −9).");
    assert!(steps.iter().any(|step| step == "No controller: 1 was it."), "{steps:?}");
    assert!(steps.iter().any(|step| step == "3 is the controller, epoch 2."), "{steps:?}");
}

#[test]
fn a_restarted_broker_is_explained_with_its_remaining_lag() {
    let mut world = FakeHost::new(6);
    world.kill_2();
    world.fail_over();
    for number in 0..6 {
        world.ends.extend((1..=3).map(|id| ((b(id), orders(number)), if id == 2 { 60 } else { 100 })));
    }
    world.observer.set_broker_state(b(2), BrokerState::Starting, None);
    world.observer.set_broker_state(b(2), BrokerState::Running, None);
    world.down.clear();
    world.fence(b(2), false);
    world.advance(500);
    world.report_snapshots();
    world.report_snapshots();
    let steps = world.explain(ExplainSubject::Headline);
    assert_eq!(steps[..2], ["Why is 2 not in sync in orders-0?", "Broker 2 was killed (kill −9)."]);
    let last = steps.last().expect("something is expected");
    assert_eq!(last, "2 fetches what it misses, 40 records now, and joins the ISR when it has caught up.");
}

#[test]
fn of_the_past_the_chain_ends_where_it_did_then() {
    let (mut world, mut recorder) = (FakeHost::new(6), Recorder::new(LIMITS));
    world.kill_2();
    world.report_snapshots();
    recorder.record(&world.observer);
    let (died_ms, then) = (world.now_ms, world.explain(ExplainSubject::Headline));
    world.fail_over();
    recorder.record(&world.observer);
    let (led_ms, later) = (world.now_ms, world.explain(ExplainSubject::Headline));
    world.observer.set_broker_state(b(2), BrokerState::Starting, None);
    world.observer.set_broker_state(b(2), BrokerState::Running, None);
    world.down.clear();
    world.fence(b(2), false);
    for _ in 0..3 {
        world.advance(500);
        world.report_snapshots();
        recorder.record(&world.observer);
    }
    assert_ne!(world.explain(ExplainSubject::Headline)[0], then[0]);
    for (at_ms, steps) in [(died_ms, then), (led_ms, later)] {
        let request =
            ViewRequest { explain: Some(ExplainSubject::Headline), at_ms: Some(at_ms), ..ViewRequest::default() };
        let why = recorder
            .view_at(&mut world.observer, &request, at_ms)
            .and_then(|view| view.explanation)
            .expect("it was asked");
        let question = std::iter::once(why.question);
        assert_eq!(question.chain(why.steps.into_iter().map(|step| step.text)).collect::<Vec<_>>(), steps);
    }
}

#[test]
fn a_stalled_high_watermark_names_the_slow_replica_until_it_moves() {
    let mut world = FakeHost::new(3);
    let slow = world.observer.record_host_event(HostNote {
        kind: EventKind::DiskSlow,
        text: "broker 3 disk +200 ms".into(),
        broker: Some(b(3)),
        cause: None,
        is_ongoing: true,
    });
    world.ends.extend([((b(1), orders(0)), 40), ((b(2), orders(0)), 40)]);
    world.stalled.insert(orders(0), world.now_ms);
    world.advance(100);
    world.report_snapshots();
    assert_eq!(world.view().totals.stalled, 0, "a tenth of a second is a fetch");
    world.advance(300);
    world.report_snapshots();
    let view = world.view();
    assert_eq!((view.totals.stalled, view.rows.rows[0].reason.as_str()), (1, "waits for 3"));
    assert_eq!(view.health.worst[0].waits_for, Some(b(3)));
    let why = world.explain(ExplainSubject::Partition(PartitionName::new("orders", 0)));
    assert_eq!(why[1], "Broker 3 disk +200 ms.");
    assert!(why[3].contains("leaves the ISR (replica.lag.time.max.ms: 1 s here, 30 s in Kafka)"), "{why:?}");
    world.stalled.clear();
    world.observer.end_event(slow);
    world.advance(100);
    world.report_snapshots();
    let view = world.view();
    assert_eq!(view.totals.stalled, 0);
    assert!(view.timeline.events.iter().all(|event| !event.ongoing), "{:?}", view.timeline.events);
    assert!(view.timeline.stalls.contains(&1));
}

#[test]
fn a_full_disk_is_named_before_the_crash_and_a_start_is_predicted_to_fail() {
    let mut world = FakeHost::new(6);
    world.advance(100);
    let full = FaultDescription::new(FaultKind::Disk, "disk of 2 full".into(), "disk heal 2").with_chip(b(2), "full");
    let full_ms = world.now_ms;
    world.observer.set_faults(active_faults::to_faults(vec![full], |_| full_ms));
    world.advance(100);
    world.observer.set_broker_state(b(2), BrokerState::Crashed { message: "no space left".into() }, None);
    world.down.push(b(2));
    world.report_snapshots();
    let steps = world.explain(ExplainSubject::Broker(b(2)));
    assert_eq!(steps[1], "Disk of 2 full: a write fails, and a broker that cannot write ends.", "{steps:?}");
    assert!(steps[2].to_lowercase().contains("crashed"), "{steps:?}");
    assert!(world.view().brokers[1].cannot_start());
    for line in ["start 2", "restart 2"] {
        let (weight, text) = world.predict(line);
        assert!(weight == Severity::Notice && text.contains("disk heal 2"), "{line}: {text}");
    }
}

#[test]
fn tolerated_faults_are_each_explained_with_their_effect() {
    let mut world = FakeHost::new(6);
    let skewed = FaultDescription::new(
        FaultKind::Clock,
        format!("clock of 2 {}", active_faults::format_signed_ms(5_000)),
        "clock skew 2 +0s",
    );
    let cut = FaultDescription::new(FaultKind::Cut, "link 1 ⇄ 3 cut".into(), "link heal 1 3");
    world.observer.set_faults(active_faults::to_faults(vec![skewed, cut], |text| u64::from(text.starts_with("link"))));
    for about in [ExplainSubject::Faults, ExplainSubject::Headline] {
        let steps = world.explain(about);
        assert_eq!(steps[0], "What do the 2 active faults do?");
        assert!(steps[1].starts_with("Clock of 2 +5 s: it stamps records"), "{steps:?}");
        assert!(steps[2].starts_with("Link 1 ⇄ 3 cut: messages over it are lost"), "{steps:?}");
    }
}
