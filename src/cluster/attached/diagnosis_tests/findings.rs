//! The answers of both consoles to an operator's questions about a failover.

use super::consoles::ObservedSimulation;
use kafkarium_view::assessment::{Finding, FindingGroup, check_readiness, group_findings};
use kafkarium_view::{BrokerId, ExplanationSubject, FaultSuspect, ViewRequest, ViewTimeMode};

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
    let mut simulation =
        observe(&["topic create t --assignment 2\nproduce t --count 1", "wipe 2", "start 2"]);
    simulation.run_for(3_000);
    assert_headlines(&mut simulation, "NO LEADER", "`elect unclean t-0`");
    for answer in simulation.answers() {
        assert!(answer.explanation.contains("may take a wiped replica"), "{answer:#?}");
    }
}

#[test]
#[ignore = "slow"]
fn brokers_that_answer_without_a_quorum_are_not_healthy() {
    let mut simulation =
        observe(&["topic create t --assignment 1:2:3", "link cut 1 2,3\nlink cut 2 3"]);
    simulation.run_for(9_000);
    // Timeouts alone do not show a client that there is no controller.
    assert_eq!(simulation.answers().map(|answer| answer.chip), ["NO CONTROLLER", "QUORUM UNKNOWN"]);
    simulation.run_for(30_000);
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
    assert!(
        healed.lost > 20
            && healed.acked == healed.readable + healed.lost
            && healed.unavailable == 0,
        "{healed:?}"
    );
    assert!(
        healed.unacked_found > 20 && healed.unacked_sent > healed.unacked_found + 20,
        "{healed:?}"
    );
    simulation.execute("kill 1 2 3");
    assert_eq!(ledger_of(&mut simulation).unavailable, healed.readable);
}

#[test]
#[ignore = "slow"]
fn without_a_quorum_the_own_link_is_a_suspect_unless_the_host_refuses_connections() {
    let mut simulation = observe(&[
        "topic create t --assignment 1:2:3",
        "link cut 1 2,3\nlink cut 2 3",
        "link cut 2 clients\nkill 3",
    ]);
    simulation.run_for(20_000);
    let [_, attached] = simulation.answers();
    let suspects: Vec<_> = attached.diagnoses.iter().flat_map(|one| &one.suspects).collect();
    let is_link_suspect =
        |id| suspects.contains(&&FaultSuspect::ClientLink { broker: BrokerId(id) });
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

/// The findings of the cluster's own console, and their text in `status --why`.
fn own_findings(simulation: &ObservedSimulation) -> (Vec<Finding>, String) {
    let findings = simulation.timeline.diagnosis_report().expect("it has an observer").findings;
    let text = group_findings(&findings)
        .iter()
        .flat_map(FindingGroup::sentences)
        .collect::<Vec<_>>()
        .join(" ");
    (findings, text)
}

#[test]
#[ignore = "slow"]
fn partitions_below_min_isr_are_counted_and_do_not_also_stall() {
    let mut simulation = observe(&[
        "topic create t --assignment 1:2,1:2,1:2,1:3 --set min.insync.replicas=2",
        "stop 2",
        "produce t --count 5 --partition 0 --acks 1",
    ]);
    assert_headlines(
        &mut simulation,
        "WRITES REFUSED",
        "3 partitions refuse writes with acks=all.",
    );

    let (findings, text) = own_findings(&simulation);
    assert!(
        text.contains("Consumers cannot read 5 records of t-0 yet.") && !text.contains("wait"),
        "{text}"
    );
    assert!(check_readiness(&findings).is_err());

    simulation.execute("start 2");
    simulation.run_for(6_000);
    assert_eq!(own_findings(&simulation).1, "");
}

#[test]
#[ignore = "slow"]
fn a_commit_beyond_the_log_end_is_a_finding_until_the_log_reaches_it() {
    let mut simulation = observe(&[
        "topic create t --assignment 2:3 --set min.insync.replicas=1\nproduce t --count 10\nconsume t --group billing --name worker",
        "stop 3\nproduce t --count 20",
        "",
        "consume stop",
        "kill 2\nstart 3",
        "elect unclean t-0\nstart 2",
    ]);
    let (_, text) = own_findings(&simulation);
    assert!(
        text.contains("billing has committed beyond the end of t-0. Its offset in t-0 is 30, but the log ends at 10."),
        "{text}"
    );

    simulation.execute("produce t --count 20");
    simulation.run_for(3_000);
    assert!(
        own_findings(&simulation).0.iter().all(|finding| finding.kind() != "commit_beyond_log_end")
    );
}

#[test]
#[ignore = "slow"]
fn a_group_without_members_is_not_explained_by_a_link() {
    let mut simulation = observe(&[
        "topic create t --assignment 1:2:3\nproduce t --rate 20/s\nconsume t --group billing",
        "consume stop",
        "link delay 1,2,3 clients 200ms",
    ]);
    simulation.run_for(18_000);

    let (findings, text) = own_findings(&simulation);
    let lag = findings
        .iter()
        .find(|finding| finding.kind() == "group_lag")
        .and_then(Finding::any_diagnosis);
    assert_eq!(lag.map(|diagnosis| &*diagnosis.summary), Some("It has no member."), "{text}");
}

#[test]
#[ignore = "slow"]
fn a_slow_link_is_not_dated_to_an_earlier_recovery() {
    let mut simulation = observe(&[
        "topic create t --assignment 1:2:3\nproduce t --rate 20/s",
        "kill 2",
        "heal",
        "",
    ]);
    let fault_ms = simulation.timeline.now().as_millis();
    simulation.execute("link delay 1 2,3 300ms");
    simulation.run_for(5_000);

    let request =
        ViewRequest { explain: Some(ExplanationSubject::Headline), ..ViewRequest::default() };
    let view =
        simulation.timeline.refresh_observer(ViewTimeMode::default(), &request).view(&request);
    let steps = view.explanation.expect("the link has a symptom").steps;
    assert!(steps.iter().any(|step| step.text.starts_with("Link")), "{steps:#?}");
    assert!(steps.iter().all(|step| step.at_ms + 500 >= fault_ms), "{steps:#?}");
}
