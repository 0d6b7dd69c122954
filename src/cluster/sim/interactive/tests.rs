//! Tests of an interactive simulation: its clock, commands and views.

use super::*;
use kafkarium_view::TailStart;
use std::assert_matches;

fn loaded_sim(seed: u64) -> InteractiveSim {
    let mut sim = InteractiveSim::new(SimRun::interactive(seed, 3), seed);
    execute_line(&mut sim, "demo");
    sim
}

fn execute_line(sim: &mut InteractiveSim, line: &str) -> Reply {
    sim.execute(parse_line(line).expect("a command"))
}

/// Advances real time in small parts, as a thread does.
fn advance(sim: &mut InteractiveSim, seconds: u64) {
    for _ in 0..seconds * 100 {
        while sim.advance(Duration::ZERO) {}
        sim.advance(Duration::from_millis(10));
    }
}

#[test]
#[ignore = "slow"]
fn virtual_time_passes_with_real_time_times_the_speed_and_not_while_paused() {
    let mut sim = loaded_sim(1);
    advance(&mut sim, 1);
    assert_eq!(sim.timeline().now().as_millis(), 1_001);
    assert!(execute_line(&mut sim, "speed 0.01").is_success());
    advance(&mut sim, 1);
    assert_eq!(sim.timeline().now().as_millis(), 1_011);
    assert!(execute_line(&mut sim, "speed 10").is_success());
    advance(&mut sim, 1);
    assert_eq!(sim.timeline().now().as_millis(), 11_011);
    assert!(execute_line(&mut sim, "pause").is_success());
    advance(&mut sim, 1);
    assert_eq!((sim.timeline().now().as_millis(), sim.time_to_next_event()), (11_011, None));
    assert!(!execute_line(&mut sim, "speed 0.001").is_success());
    assert!(!execute_line(&mut sim, "speed 1001").is_success());
}

#[test]
#[ignore = "slow"]
fn the_same_history_gives_the_same_view_however_often_it_is_viewed() {
    let request = ViewRequest::default();
    let final_view = |is_viewed: bool| {
        let mut sim = loaded_sim(7);
        advance(&mut sim, 2);
        assert!(execute_line(&mut sim, "kill leader of orders-0").is_success());
        for _ in 0..10 {
            advance(&mut sim, 1);
            let _ = is_viewed.then(|| sim.view(&request));
        }
        let mut view = (*sim.view(&request)).clone();
        // These charts depend on when a view was requested.
        view.timeline.bytes_in.clear();
        view.timeline.stalls.clear();
        (view.rows, view.ledger, view.timeline.events, view.faults, view.host)
    };
    assert_eq!(final_view(false), final_view(true));
}

#[test]
#[ignore = "slow"]
fn a_killed_broker_is_shown_dead_and_the_ledger_loses_nothing() {
    let mut sim = loaded_sim(3);
    advance(&mut sim, 2);
    let id =
        resolve_brokers(sim.timeline().world(), &"leader of orders-0".parse().expect("a broker"))
            .expect("a leader")[0];
    assert!(execute_line(&mut sim, "kill leader of orders-0").is_success());
    advance(&mut sim, 3);
    let view = sim.view(&ViewRequest::default());
    let card = view.brokers.iter().find(|card| card.id == id).expect("a card");
    assert!(card.state.is_dead(), "{:?}", card.state);
    let row = view.rows.rows.iter().find(|row| row.name.to_string() == "orders-0").expect("a row");
    assert!(row.leader.is_some_and(|leader| leader != id));
    let ledger = view.ledger.expect("producers");
    assert!(ledger.acked > 100 && ledger.lost == 0 && ledger.readable > 100, "{ledger:?}");
    assert!(execute_line(&mut sim, "undo").is_success());
    advance(&mut sim, 3);
    let view = sim.view(&ViewRequest::default());
    assert!(view.faults.is_empty() && view.brokers.iter().all(|card| !card.state.is_dead()));
    assert!(execute_line(&mut sim, "undo").is_success(), "the load can be taken back too");
    assert!(!execute_line(&mut sim, "undo").is_success(), "nothing is left to undo");
}

#[test]
fn undo_drops_the_entry_of_an_ended_client_and_undoes_nothing_else() {
    let mut sim = loaded_sim(3);
    for line in [
        "clock skew 1 +1s",
        "topic create t",
        "produce t --rate 1/s",
        "consume orders --group g --name r",
        "consume kill r",
        "topic delete t",
    ] {
        assert!(execute_line(&mut sim, line).is_success(), "{line}");
    }

    for client in ["reader", "load"] {
        let reply = execute_line(&mut sim, "undo");
        let says_so = format!("{reply:?}").contains(&format!("The {client} has ended already"));
        assert!(reply.is_success() && says_so, "{reply:?}");
    }
    let reply = execute_line(&mut sim, "undo");
    assert!(format!("{reply:?}").contains("clock skew 1"), "{reply:?}");
}

fn position(sim: &InteractiveSim) -> (u64, u64, u64) {
    (
        sim.timeline().now().as_millis(),
        sim.timeline().step_count(),
        sim.timeline().world().trace.hash(),
    )
}

#[test]
#[ignore = "slow"]
fn stepping_and_rewinding_return_to_the_same_state() {
    let mut sim = loaded_sim(5);
    advance(&mut sim, 3);
    assert!(execute_line(&mut sim, "step 10").is_success());
    let there = position(&sim);
    assert!(execute_line(&mut sim, "step --back").is_success());
    assert_eq!(position(&sim).1, there.1 - 1);
    assert!(execute_line(&mut sim, "step").is_success());
    assert_eq!(position(&sim), there);
    assert!(execute_line(&mut sim, "rewind 2s").is_success());
    assert!(position(&sim).0 < there.0 - 1_900);
    assert_matches!(
        sim.view(&ViewRequest::default()).clock,
        ViewTimeMode::Rewound { behind_ms: 1_900.. }
    );
    assert!(execute_line(&mut sim, "rewind --end").is_success());
    assert_eq!(position(&sim), there);
    assert!(
        !execute_line(&mut sim, "rewind --end").is_success(),
        "this is the latest moment already"
    );
    assert!(!execute_line(&mut sim, "branch").is_success(), "nothing comes after it");
    assert!(!execute_line(&mut sim, "rewind --violation").is_success(), "every rule holds");
}

#[test]
#[ignore = "slow"]
fn a_command_in_the_past_and_branch_forget_what_came_after() {
    let mut sim = loaded_sim(5);
    advance(&mut sim, 2);
    assert!(execute_line(&mut sim, "kill leader of orders-0").is_success());
    advance(&mut sim, 2);
    assert!(execute_line(&mut sim, "rewind --to 1500ms").is_success());
    assert_eq!(sim.timeline().commands().len(), 2, "the demo load and the kill");
    assert!(execute_line(&mut sim, "branch").is_success());
    assert_eq!((sim.timeline().branch_count(), sim.timeline().commands().len()), (1, 1));
    assert!(execute_line(&mut sim, "run 2s").is_success());
    assert_eq!(position(&sim).0, 3_500);
    assert!(
        sim.timeline()
            .world()
            .nodes
            .values()
            .all(|node| node.power == crate::world::SimProcessState::On)
    );
    assert!(execute_line(&mut sim, "run until log-end orders-0 > 100").is_success());
    let mut quiet = InteractiveSim::new(SimRun::interactive(5, 3), 5);
    assert!(!execute_line(&mut quiet, "run until alive = 1").is_success(), "nobody dies");
}

#[test]
#[ignore = "slow"]
fn a_form_writes_and_a_tail_reads_without_changing_the_world() {
    let mut sim = loaded_sim(6);
    advance(&mut sim, 2);
    let request = |topic: &str, from| TopicTailRequest {
        topic: topic.to_owned(),
        from,
        ..TopicTailRequest::default()
    };
    let tail = sim.open_tail_reader(&request("orders", TailStart::Last(3)));
    let before = position(&sim);
    let read = sim.poll_tail(tail, 100).records;
    assert!(
        (3..=18).contains(&read.len()),
        "three of each of six partitions at most: {}",
        read.len()
    );
    assert_eq!((position(&sim), sim.poll_tail(tail, 100).records.len()), (before, 0));
    let draft = ProduceFormInput {
        topic: "orders".into(),
        partition: Some(1),
        count: 2,
        ..ProduceFormInput::default()
    };
    sim.produce(&draft);
    let done =
        |reply: &ConsoleCommandReply| matches!(reply.outcome, ConsoleCommandOutcome::Done { .. });
    assert!(sim.take_replies().iter().all(done));
    advance(&mut sim, 1);
    let read = sim.poll_tail(tail, 10_000).records;
    assert_eq!(
        read.iter().filter(|record| record.value.is_none() && record.partition == 1).count(),
        2
    );
    assert!(execute_line(&mut sim, "rewind 2500ms").is_success());
    assert!(sim.poll_tail(tail, 10_000).records.is_empty(), "nothing is newer than what was read");
    sim.close_tail(tail);
    let nothing = sim.open_tail_reader(&request("nothing", TailStart::Start));
    assert_eq!(sim.poll_tail(nothing, 1).problem, "there is no topic nothing");
}

#[test]
#[ignore = "slow"]
fn records_that_compaction_removes_before_the_ledger_reads_them_are_not_lost() {
    let mut sim = InteractiveSim::new(SimRun::interactive(1, 3), 1);
    for line in [
        "topic create profiles --partitions 1 --set cleanup.policy=compact --set segment.ms=200",
        "fail Fetch NOT_LEADER_OR_FOLLOWER --client kafkarium-profiles-reader --for 10m",
        "produce profiles --rate 50/s --key user",
        "wait acked >= 200 --within 60s",
        "heal",
        "wait readable >= 1 --within 60s",
        "expect readable < 150",
        "expect lost = 0",
    ] {
        let reply = execute_line(&mut sim, line);
        assert!(reply.is_success(), "{line}: {reply:?}");
    }
}
