//! The answers of both consoles to an operator's questions about a failover.

use super::consoles::ObservedSimulation;
use kafkarium_view::{BrokerId, FaultSuspect, ViewRequest, ViewTimeMode};

/// Runs each line, and lets both consoles observe its effect.
fn observe(lines: &[&str]) -> ObservedSimulation {
    let mut simulation = ObservedSimulation::new(7, false);
    for line in lines {
        simulation.execute(line);
        simulation.run_for(6_000);
    }
    simulation
}

fn assert_headlines(simulation: &mut ObservedSimulation, chip: &str, text: &str) {
    for answer in simulation.answers() {
        assert!(answer.chip == chip && answer.headline.contains(text), "{answer:#?}");
    }
}

#[test]
#[ignore = "slow"]
fn the_broker_that_can_lead_is_named_and_an_unclean_election_is_a_loss() {
    let mut simulation = observe(&[
        "topic create t --assignment 2:3 --set min.insync.replicas=1",
        "stop 3",
        "produce t --count 50",
        "kill 2\nstart 3",
    ]);
    simulation.run_for(6_000);
    for answer in simulation.answers() {
        assert!(answer.explanation.contains("Bring broker 2 back."), "{answer:#?}");
        assert!(answer.diagnoses.iter().all(|one| !one.summary.contains("fetches")), "{answer:#?}");
    }
    simulation.execute("elect unclean t-0");
    simulation.run_for(6_000);
    assert_headlines(&mut simulation, "RECORDS LOST", "50 ");
}

#[test]
fn a_wiped_last_replica_needs_an_unclean_election() {
    let mut simulation = observe(&["topic create t --assignment 2\nproduce t --count 1", "wipe 2", "start 2"]);
    simulation.run_for(3_000);
    assert_headlines(&mut simulation, "NO LEADER", "`elect unclean t-0`");
}

#[test]
#[ignore = "slow"]
fn brokers_that_answer_without_a_quorum_are_not_healthy() {
    let mut simulation = observe(&["topic create t --assignment 1:2:3", "link cut 1 2,3\nlink cut 2 3"]);
    simulation.run_for(9_000);
    assert_headlines(&mut simulation, "NO CONTROLLER", "voters");
    simulation.execute("heal");
    simulation.run_for(12_000);
    assert_headlines(&mut simulation, "HEALTHY", "in sync");
}

#[test]
#[ignore = "slow"]
fn the_ledger_tells_lost_from_unavailable_and_unacknowledged_records() {
    let load = "topic create t --assignment 1:2:3\nproduce t --rate 10/s --acks 1 --name one\nproduce t --rate 10/s --acks 0 --name zero";
    let mut simulation = observe(&[load, "link cut 1 2,3", "produce stop\nheal"]);
    let ledger_of = |simulation: &mut ObservedSimulation| {
        let request = ViewRequest::default();
        simulation
            .timeline
            .refresh_observer(ViewTimeMode::default(), &request)
            .view(&request)
            .ledger
            .expect("a load ran")
    };
    let healed = ledger_of(&mut simulation);
    assert!(healed.lost > 20 && healed.acked == healed.readable + healed.lost && healed.unavailable == 0, "{healed:?}");
    assert!(healed.unacked_found > 20 && healed.unacked_sent > healed.unacked_found + 20, "{healed:?}");
    simulation.execute("kill 1 2 3");
    assert_eq!(ledger_of(&mut simulation).unavailable, healed.readable);
}

#[test]
#[ignore = "slow"]
fn without_a_quorum_the_own_link_is_a_suspect_unless_the_host_refuses_connections() {
    let mut simulation =
        observe(&["topic create t --assignment 1:2:3", "link cut 1 2,3\nlink cut 2 3", "link cut 2 clients\nkill 3"]);
    simulation.run_for(20_000);
    let [_, attached] = simulation.answers();
    let suspects: Vec<_> = attached.diagnoses.iter().flat_map(|one| &one.suspects).collect();
    let is_link_suspect = |id| suspects.contains(&&FaultSuspect::ClientLink { broker: BrokerId(id) });
    assert_eq!([1, 2, 3].map(is_link_suspect), [false, true, false], "{attached:#?}");
}

#[test]
fn the_metadata_comes_from_a_broker_that_reaches_the_controller() {
    let mut simulation = observe(&["topic create t --assignment 2:3:1", "link cut 1 2,3"]);
    simulation.run_for(12_000);
    for answer in simulation.answers() {
        assert!(answer.diagnoses.iter().any(|one| one.involves_broker(BrokerId(1))), "{answer:#?}");
    }
}
