//! The sentences of both consoles about groups that work off a backlog, are slow, or do not
//! advance.

use super::consoles::ObservedSimulation;
use super::lasting::{cluster_after, describe, execute, findings};

/// The findings of the cluster's own console and of the attached one, after some seconds.
fn shown_after(simulation: &mut ObservedSimulation, seconds: u64) -> [String; 2] {
    simulation.run_for(seconds * 1_000);
    findings(simulation).map(|findings| describe(&findings))
}

#[test]
#[ignore = "slow"]
fn a_consumer_that_works_off_a_backlog_is_no_finding() {
    let mut simulation = cluster_after(
        "topic create old --partitions 3\nproduce old --count 2400 --key k%n
        consume old --group billing --name worker --rate 50/s",
    );
    for _ in 0..16 {
        assert_eq!(shown_after(&mut simulation, 2), ["", ""]);
    }
    simulation.execute("expect lag billing > 100");
}

#[test]
#[ignore = "slow"]
fn a_slow_member_is_named_with_its_rates_and_is_the_bottleneck() {
    let mut simulation = cluster_after(
        "topic create views --partitions 4\nproduce views --rate 20/s --key k%n
        consume views --group billing --name fast\nconsume views --group billing --name slow",
    );
    simulation.execute("consume slow slow 2/s");

    let shown = shown_after(&mut simulation, 30);
    for shown in &shown {
        assert!(
            shown.contains("Its member slow takes 2") || shown.contains("slow takes 1."),
            "{shown}"
        );
        assert!(shown.contains("It has 2 members for 4 partitions"), "{shown}");
    }
    assert!(shown[0].contains("bottleneck: billing"), "{}", shown[0]);
    assert!(!simulation.attached_view().groups.expect("they are in view").rows[0].is_stuck);
}

#[test]
#[ignore = "slow"]
fn a_group_that_keeps_starting_over_is_a_finding() {
    let mut simulation = cluster_after("produce orders --count 2000\nREADER worker --rate 20/s");
    let again = "consume stop worker\nRUN\ngroup reset billing orders --to earliest --execute
        READER worker --rate 20/s";

    execute(&mut simulation, again);
    assert_eq!(shown_after(&mut simulation, 10), ["", ""], "one reset is routine");
    execute(&mut simulation, again);
    for shown in shown_after(&mut simulation, 6) {
        assert!(shown.starts_with("group_stuck: billing keeps starting over"), "{shown}");
    }
    assert_eq!(shown_after(&mut simulation, 28), ["", ""]);
}

#[test]
#[ignore = "slow"]
fn a_rebalance_names_the_member_for_which_it_waits() {
    let mut simulation = cluster_after("LOAD\nREADER crashed");
    execute(&mut simulation, "consume kill crashed\nREADER replacement");

    let [hosted, _] = shown_after(&mut simulation, 20);
    assert!(hosted.contains("It waits for crashed, which has not joined again."), "{hosted}");
    let [answer, _] = simulation.answers();
    assert!(answer.explanation.contains("waits for crashed"), "{answer:#?}");
}

#[test]
#[ignore = "slow"]
fn an_attached_console_measures_a_lag_up_to_the_last_stable_offset() {
    let mut simulation =
        cluster_after("produce orders --rate 20/s\nREADER worker --read-committed");

    // Each transaction lasts 5 s, and the next one begins before its end.
    simulation.execute("produce orders --open-transaction writer-0");
    for turn in 1..=8 {
        assert_eq!(shown_after(&mut simulation, 3), ["", ""]);
        simulation.execute(&format!("produce orders --open-transaction writer-{}", turn % 2));
        assert_eq!(shown_after(&mut simulation, 1), ["", ""]);
        simulation.execute(&format!("transaction abort writer-{}", 1 - turn % 2));
    }

    // The last one stays open.
    for shown in shown_after(&mut simulation, 26) {
        let lag = shown.lines().find(|line| line.starts_with("group_lag: billing"));
        assert!(lag.is_some_and(|line| line.contains("writer-0 has been open")), "{shown}");
    }
}
