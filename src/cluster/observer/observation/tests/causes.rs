//! Tests the explanation of each kind of headline, from the first cause to the expected recovery,
//! also for the past.

use super::*;
use crate::observation::recorder::{ClusterStateRecorder, LIMITS};
use kafkarium_faults::{ActiveFault, FaultSet, LinkFaultTable, fault_edits};

#[test]
fn an_outage_is_explained_from_the_kill_to_the_new_leaders_and_isrs() {
    let mut host = FakeHost::new(6);
    host.kill_2();
    host.report_snapshots();
    let steps = host.explain(ExplanationSubject::Headline);
    assert_eq!(steps[..2], ["Why does orders-1 have no leader?", "Broker 2 was killed (kill −9)."]);
    assert!(steps[2].contains("the controller fences 2") && steps.len() == 3, "{steps:?}");
    host.fail_over();
    let steps = host.explain(ExplanationSubject::Headline);
    assert!(
        steps[2].starts_with("The controller received no heartbeat from broker 2"),
        "the detection is missing: {steps:?}"
    );
    assert_eq!(steps[3..5], ["2 partitions have new leaders.", "ISR of 6 partitions shrank."]);
    assert_eq!(
        steps[5],
        "6 partitions of orders accepted no writes with acks=all for up to 600 ms. 2 had no leader, \
         and 4 waited for broker 2, which was still in their ISR."
    );
    assert!(steps[6].contains("so none is lost") && steps.len() == 7, "{steps:?}");
}

/// A live cluster without a console takes few snapshots, so its metadata can miss a whole restart.
#[test]
fn a_controlled_shutdown_is_no_outage_before_the_metadata_shows_it() {
    let mut host = FakeHost::new(1);
    host.observer.set_broker_state(broker_id(2), BrokerState::Stopping, None);
    let isr = vec![broker_id(1), broker_id(3)];
    let left =
        observe::EventKind::IsrChanged { partition: orders(0), isr, elr: Vec::new(), shrunk: true };
    host.event(broker_id(1), None, left);

    host.observer.set_broker_state(broker_id(2), BrokerState::Stopped, None);
    host.observer.set_broker_state(broker_id(2), BrokerState::Starting, None);
    assert!(!host.observer.has_open_outage());

    host.observer.set_broker_state(broker_id(3), BrokerState::Killed, None);
    assert!(host.observer.has_open_outage());
}

/// The event of a fencing arrives before the metadata with it.
#[test]
fn a_reported_fencing_is_not_expected_any_more() {
    let mut host = FakeHost::new(6);
    host.kill_2();
    host.advance(600);
    host.event(
        broker_id(1),
        None,
        observe::EventKind::BrokerFenced {
            broker: broker_id(2),
            reason: observe::FencingReason::SessionExpired,
        },
    );
    host.report_snapshots();
    let death = host.view().health.last_outage.expect("2 died");
    assert_eq!(death.fence_at_ms, None);
    host.fail_over();
    let steps = host.explain(ExplanationSubject::Headline);
    assert!(steps.iter().all(|step| !step.contains("If nothing changes")), "{steps:?}");
    assert!(
        steps
            .iter()
            .any(|step| step.starts_with("The controller received no heartbeat from broker 2")),
        "{steps:?}"
    );
}

#[test]
fn after_recovery_the_latest_outage_is_explained_to_its_end() {
    let mut host = FakeHost::new(6);
    assert!(
        host.observer
            .view(&ViewRequest {
                explain: Some(ExplanationSubject::Headline),
                ..ViewRequest::default()
            })
            .explanation
            .is_none()
    );
    host.kill_2();
    host.fail_over();
    host.advance(500);
    host.observer.set_broker_state(broker_id(2), BrokerState::Starting, None);
    host.observer.set_broker_state(broker_id(2), BrokerState::Running, None);
    host.down.clear();
    host.fence(broker_id(2), false);
    for number in 0..6 {
        host.change(orders(number), |state| state.isr.push(broker_id(2)));
    }
    for _ in 0..3 {
        host.advance(500);
        host.report_snapshots();
    }
    let steps = host.explain(ExplanationSubject::Headline);
    assert_eq!(
        steps[..2],
        ["What did the loss of broker 2 lead to?", "Broker 2 was killed (kill −9)."]
    );
    assert!(steps.iter().any(|step| step.contains("so none is lost")), "{steps:?}");
    let end = &steps[steps.len() - 2..];
    assert_eq!(end[0], "It came back, copied what it missed, and is in sync again.");
    assert!(end[1].contains("elect preferred"), "{steps:?}");
}

#[test]
fn a_lost_controller_is_explained_with_its_successor() {
    let mut host = FakeHost::new(6);
    host.advance(100);
    host.observer.set_broker_state(broker_id(1), BrokerState::Killed, None);
    host.down.push(broker_id(1));
    host.controller = broker_id(9);
    host.advance(400);
    host.report_snapshots();
    host.controller = broker_id(3);
    let became = observe::EventKind::QuorumRole {
        from: Role::Candidate,
        to: Role::Leader,
        epoch: 2,
        leader: Some(broker_id(3)),
        reason: "",
    };
    host.event(broker_id(3), None, became);
    host.report_snapshots();
    let steps = host.explain(ExplanationSubject::Broker(broker_id(1)));
    assert_eq!(steps[1], "Broker 1 was killed (kill −9).");
    assert!(steps.iter().any(|step| step == "No controller: 1 no longer leads."), "{steps:?}");
    assert!(steps.iter().any(|step| step == "3 is the controller, epoch 2."), "{steps:?}");
}

#[test]
fn a_restarted_broker_is_explained_with_its_remaining_lag() {
    let mut host = FakeHost::new(6);
    host.kill_2();
    host.fail_over();
    for number in 0..6 {
        host.ends.extend(
            (1..=3).map(|id| ((broker_id(id), orders(number)), if id == 2 { 60 } else { 100 })),
        );
    }
    host.observer.set_broker_state(broker_id(2), BrokerState::Starting, None);
    host.observer.set_broker_state(broker_id(2), BrokerState::Running, None);
    host.down.clear();
    host.fence(broker_id(2), false);
    host.advance(500);
    host.report_snapshots();
    host.report_snapshots();
    let steps = host.explain(ExplanationSubject::Headline);
    assert_eq!(steps[..2], ["Why is 2 not in sync in orders-0?", "Broker 2 was killed (kill −9)."]);
    let last = steps.last().expect("something is expected");
    assert_eq!(
        last,
        "2 fetches what it lacks, 40 records now, and joins the ISR when it has caught up."
    );
}

#[test]
fn a_past_explanation_ends_where_it_did_then() {
    let mut host = FakeHost::new(6);
    let mut recorder = ClusterStateRecorder::new(LIMITS);
    host.kill_2();
    host.report_snapshots();
    recorder.record_if_due(&host.observer);
    let died_ms = host.now_ms;
    let then = host.explain(ExplanationSubject::Headline);
    host.fail_over();
    recorder.record_if_due(&host.observer);
    let led_ms = host.now_ms;
    let later = host.explain(ExplanationSubject::Headline);
    host.observer.set_broker_state(broker_id(2), BrokerState::Starting, None);
    host.observer.set_broker_state(broker_id(2), BrokerState::Running, None);
    host.down.clear();
    host.fence(broker_id(2), false);
    for _ in 0..3 {
        host.advance(500);
        host.report_snapshots();
        recorder.record_if_due(&host.observer);
    }
    assert_ne!(host.explain(ExplanationSubject::Headline)[0], then[0]);
    for (at_ms, steps) in [(died_ms, then), (led_ms, later)] {
        let request = ViewRequest {
            explain: Some(ExplanationSubject::Headline),
            at_ms: Some(at_ms),
            ..ViewRequest::default()
        };
        let explanation = recorder
            .view_at(&mut host.observer, &request, at_ms)
            .and_then(|view| view.explanation)
            .expect("it was requested");
        let question = std::iter::once(explanation.question);
        assert_eq!(
            question.chain(explanation.steps.into_iter().map(|step| step.text)).collect::<Vec<_>>(),
            steps
        );
    }
}

#[test]
fn a_record_that_an_old_report_has_caught_on_its_way_is_no_stall() {
    let mut host = FakeHost::new(3);
    host.ends.insert((broker_id(1), orders(0)), 1);
    host.stalled.insert(orders(0), host.now_ms);
    host.report_snapshots();

    // It is committed at once. Much later, a follower reports before the leader.
    host.ends.extend([((broker_id(2), orders(0)), 1), ((broker_id(3), orders(0)), 1)]);
    host.stalled.clear();
    host.advance(5_000);
    host.observer.apply_snapshot(&host.snapshot_of(broker_id(2)));
    assert_eq!(host.view().totals.stalled, 0);
}

#[test]
fn a_stalled_high_watermark_names_the_slow_replica_until_it_moves() {
    let mut host = FakeHost::new(3);
    host.ends.extend([((broker_id(1), orders(0)), 40), ((broker_id(2), orders(0)), 40)]);
    host.stalled.insert(orders(0), host.now_ms);
    host.advance(100);
    host.report_snapshots();
    assert_eq!(host.view().totals.stalled, 0, "a tenth of a second is a fetch");
    host.advance(300);
    host.report_snapshots();
    let view = host.view();
    assert_eq!((view.totals.stalled, view.rows.rows[0].reason.as_str()), (1, "waits for 3"));
    assert_eq!(view.health.worst[0].waits_for, Some(broker_id(3)));
    let explanation = host.explain(ExplanationSubject::Partition(PartitionName::new("orders", 0)));
    assert_eq!(explanation[1], "orders-0's high watermark waits for broker 3.");
    assert!(
        explanation[2].ends_with("One of these is at fault: broker 3, link 1 ⇄ 3."),
        "{explanation:?}"
    );
    assert_eq!(
        explanation.len(),
        3,
        "a follower that is only slow may stay in the ISR: {explanation:?}"
    );
    host.stalled.clear();
    host.advance(100);
    host.report_snapshots();
    let view = host.view();
    assert_eq!(view.totals.stalled, 0);
    assert!(view.timeline.events.iter().all(|event| !event.ongoing), "{:?}", view.timeline.events);
    assert!(view.timeline.stalls.contains(&1));
}

fn active_faults(lines: &[&str], at_ms: u64) -> Vec<ActiveFault> {
    let now = kafkarium_base::time::Instant::from_millis(at_ms);
    let mut faults = FaultSet::default();
    for line in lines {
        faults.apply(&fault_edits(&line.parse().expect("a command")).expect("a fault"), now);
    }
    faults.list(&LinkFaultTable::default(), now)
}

#[test]
fn a_full_disk_is_named_before_the_crash_and_a_start_is_predicted_to_fail() {
    let mut host = FakeHost::new(6);
    host.advance(100);
    host.observer.set_faults(active_faults(&["disk full 2"], host.now_ms));
    host.advance(100);
    host.event(
        broker_id(2),
        None,
        observe::EventKind::StorageFailed { reason: "no space left".into() },
    );
    host.observer.set_broker_state(
        broker_id(2),
        BrokerState::Crashed { message: "no space left".into() },
        None,
    );
    host.down.push(broker_id(2));
    host.report_snapshots();
    let steps = host.explain(ExplanationSubject::Broker(broker_id(2)));
    assert_eq!(
        steps[1], "Broker 2 has ended: its disk failed. The error: no space left.",
        "{steps:?}"
    );
    assert!(steps[2].to_lowercase().contains("crashed"), "{steps:?}");
    assert!(host.view().brokers[1].cannot_start());
    for line in ["start 2", "restart 2"] {
        let (severity, text) = host.predict(line);
        assert!(
            severity == CommandEffectSeverity::Notice && text.contains("disk heal 2"),
            "{line}: {text}"
        );
    }
}

#[test]
fn tolerated_faults_are_each_explained_with_their_effect() {
    let mut host = FakeHost::new(6);
    host.observer.set_faults(active_faults(&["clock skew 2 +5s", "link cut 1 3"], 0));
    let about = ExplanationSubject::Headline;
    let steps = host.explain(about);
    assert_eq!(steps[0], "What do the 2 active faults do?");
    assert!(steps[1].starts_with("Clock of 2 +5 s: it stamps records"), "{steps:?}");
    assert!(steps[2].starts_with("Link 1 ⇄ 3 cut: messages over it are lost"), "{steps:?}");
}

#[test]
fn the_elections_of_a_start_make_no_leader_new_and_a_later_one_does() {
    let mut host = FakeHost::new(1);
    let elect = |host: &mut FakeHost, leader| {
        host.advance(100);
        host.change(orders(0), |state| {
            state.leader = Some(broker_id(leader));
            state.leader_epoch += 1;
        });
        host.report_snapshots();
        host.view().rows.rows[0].leader_changed_ms
    };

    host.observer.set_broker_state(broker_id(1), BrokerState::Starting, None);
    assert_eq!(elect(&mut host, 2), None, "broker 2 is the first to start");
    host.observer.set_broker_state(broker_id(1), BrokerState::Running, None);
    assert_eq!(elect(&mut host, 1), None, "the preferred leader returns");

    assert_eq!(elect(&mut host, 2), Some(host.now_ms));
    assert_eq!(elect(&mut host, 1), Some(host.now_ms));
}
