//! Brokers that do not answer an attached console, each case beside a real outage.

use super::consoles::ObservedSimulation;
use crate::assessment_tests::console::POLL_MS;
use kafkarium_tui::headline::cluster_headline;
use kafkarium_view::assessment::{Finding, assess, check_readiness};
use kafkarium_view::{BrokerId, ClusterView, TimelineEventKind as Kind};

fn healthy_cluster() -> ObservedSimulation {
    let mut simulation = ObservedSimulation::new(7, false);
    simulation.execute("topic create t --assignment 1:2:3,2:3:1,3:1:2\nproduce t --count 9");
    simulation.run_for(6_000);
    simulation
}

fn view_after(simulation: &mut ObservedSimulation, lines: &str) -> ClusterView {
    simulation.execute(lines);
    simulation.run_for(20_000);
    simulation.attached_view()
}

fn finding_kinds(view: &ClusterView) -> Vec<&'static str> {
    assess(view).iter().map(Finding::kind).collect()
}

fn count_events(view: &ClusterView, kind: Kind) -> usize {
    view.timeline.events.iter().filter(|event| event.kind == kind).count()
}

#[test]
#[ignore = "slow"]
fn a_blocked_broker_keeps_its_partitions_until_it_is_fenced() {
    // One of them is the controller.
    for id in 1..=3 {
        let mut simulation = healthy_cluster();
        let view = view_after(&mut simulation, &format!("link cut {id} clients"));
        assert_eq!(finding_kinds(&view), ["broker_silent"], "{id}");
        assert!(cluster_headline(&view).to_text().ends_with("and it leads 1 partition."));
        assert_eq!((view.totals.all_in_sync, count_events(&view, Kind::BrokerDied)), (3, 0));
        assert!(check_readiness(&assess(&view)).is_err());

        let led = view.rows.rows.iter().find(|row| row.leader == Some(BrokerId(id)));
        assert_eq!(led.expect("it leads").high_watermark, None, "the last one is old");

        let view = view_after(&mut simulation, &format!("kill {id}"));
        assert_eq!(finding_kinds(&view)[0], "node_down", "{id}");
        assert_eq!((view.totals.missing_copy, count_events(&view, Kind::BrokerDied)), (3, 1));
    }
}

#[test]
#[ignore = "slow"]
fn a_lost_network_kills_no_broker() {
    let mut simulation = healthy_cluster();
    let view = view_after(&mut simulation, "link cut 1,2,3 clients");
    assert_eq!(finding_kinds(&view), ["no_response"]);

    let view = view_after(&mut simulation, "heal");
    let kinds = [Kind::BrokerSilent, Kind::BrokerDied, Kind::ControllerLost];
    assert_eq!(kinds.map(|kind| count_events(&view, kind)), [3, 0, 0]);
    assert_eq!(cluster_headline(&view).chip, "HEALTHY");

    let view = view_after(&mut simulation, "kill 1 2 3");
    assert_eq!(count_events(&view, Kind::BrokerDied), 3);
}

#[test]
#[ignore = "slow"]
fn without_a_controller_the_metadata_keeps_no_leader_alive() {
    for fault in ["kill 2 3", "suspend 2 3"] {
        let view = view_after(&mut healthy_cluster(), fault);
        assert!(view.health.silent_brokers.is_empty(), "{fault}");
        assert_eq!((finding_kinds(&view)[0], view.totals.no_leader), ("no_controller", 2));
    }
}

#[test]
#[ignore = "slow"]
fn isrs_that_no_controller_updates_do_not_prove_that_all_replicas_are_in_sync() {
    let uncertain = "at least 0: no controller can remove a dead broker from the ISRs";
    for (fault, holds, count) in
        [("kill 2 3", false, uncertain), ("link cut 2 clients", true, "0"), ("kill 2", false, "3")]
    {
        let mut simulation = healthy_cluster();
        view_after(&mut simulation, fault);

        let result = simulation.console.evaluate("under-replicated = 0");
        assert_eq!(result.observed, format!("under-replicated is {count}"), "{fault}");
        assert_eq!(result.holds, holds, "{fault}");
    }
}

#[test]
#[ignore = "slow"]
fn a_console_is_connecting_until_its_requests_have_results() {
    for (fault, last) in [("", "HEALTHY"), ("kill 2", "BROKER 2 DOWN"), ("kill 1 2 3", "NO ANSWER")]
    {
        let mut simulation = healthy_cluster();
        view_after(&mut simulation, fault);
        simulation.attach_again();

        let mut chips = Vec::new();
        for _ in 0..100 {
            let view = simulation.attached_view();
            assert_eq!(view.totals.no_leader, 0, "{fault}");
            chips.push(cluster_headline(&view).chip);
            simulation.run_for(POLL_MS);
        }
        assert_eq!([&chips[0], &chips[99]], ["CONNECTING", last]);
        assert!(!chips.iter().any(|chip| chip == "NO BROKER" || chip == "STARTING"), "{chips:?}");
    }
}
