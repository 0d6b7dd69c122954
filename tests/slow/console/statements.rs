//! What the console reports after overlapping faults, and where the brokers differ from Kafka.

use crate::support::console::simulated::SimulatedConsole;
use crate::support::console::{assert_shows, dark};
use kafkarium_command::parse_line;
use kafkarium_sim::interactive::InteractiveSim;
use kafkarium_sim::run::SimRun;
use kafkarium_sim::world::NodeCounts;

/// A console on three brokers. The lines of `script` run with `pause_ms` after each.
fn console_after(dedicated_controllers: u8, pause_ms: u64, script: &[&str]) -> SimulatedConsole {
    let run = SimRun::interactive(3, NodeCounts { brokers: 3, dedicated_controllers });
    let mut console = SimulatedConsole::on(InteractiveSim::new(run, 3), dark(), 160, 45);
    for line in script {
        console.execute(line);
        console.advance(pause_ms);
    }
    console
}

fn headline(console: &SimulatedConsole) -> String {
    console.text().lines().nth(2).expect("a headline").to_owned()
}

#[test]
fn a_consumer_that_dies_during_an_outage_is_a_finding() {
    let start = [
        "topic create t --assignment 1:2:3,2:3:1,3:1:2",
        "produce t --rate 20/s",
        "consume t --group g --name c",
    ];
    let mut console = console_after(0, 5_000, &start);
    assert!(headline(&console).contains("HEALTHY"), "{}", console.text());

    for (line, pause_ms) in
        [("kill 2", 5_500), ("kill 3", 2_000), ("consume kill c", 30_000), ("heal", 30_000)]
    {
        console.execute(line);
        console.advance(pause_ms);
    }
    assert!(headline(&console).contains("LAG GROWS"), "{}", console.text());
}

#[test]
fn an_election_that_is_not_committed_is_not_reported() {
    let mut console =
        console_after(0, 2_000, &["topic create t --assignment 3:2:1", "expect controller = 1"]);
    for (line, warns) in [("link delay 1 2 100ms", false), ("link delay 1 2 200ms", true)] {
        let reply = format!("{:?}", console.stage.execute(parse_line(line).expect("a command")));
        assert_eq!(reply.contains("The quorum cannot use this link"), warns, "{reply}");
    }

    console.advance(5_000);
    console.execute("kill 3");
    console.advance(10_000);
    assert_shows(&console.text(), &["CANNOT COMMIT"]);
    assert!(!console.text().contains("new leader"), "{}", console.text());
}

#[test]
fn the_preview_of_a_second_kill_begins_with_the_controller() {
    let console =
        console_after(0, 3_000, &["topic create t --partitions 6 --replicas 3", "kill 3"]);
    assert_shows(&console.text(), &["Leaves 1 of 3 voters: no controller.", "lose their leaders"]);
}

/// Asserts that the timeline has an event with this text.
fn assert_event(console: &SimulatedConsole, text: &str) {
    let timeline = format!("{:?}", console.model.view.timeline);
    assert!(timeline.contains(text), "no `{text}` in\n{}", console.text());
}

#[test]
fn a_marker_that_waits_for_a_leader_is_reported() {
    let script =
        ["topic create t --assignment 3", "produce t --value half --open-transaction tx", "kill 3"];
    let mut console = console_after(1, 2_000, &script);
    let abort = console.stage.execute(parse_line("transaction abort tx").expect("a command"));
    assert!(!abort.is_success(), "the transaction cannot end without its marker");
    console.advance(100);
    assert_event(&console, "Kafka would end this transaction without a marker in t-0");
}

#[test]
fn offsets_of_a_topic_that_is_deleted_without_a_coordinator_are_reported() {
    let script = [
        "topic create t --assignment 1:2:3",
        "produce t --count 3",
        "group reset g t --to 3 --execute",
    ];
    let mut console = console_after(1, 2_000, &script);
    console.execute("kill coordinator of g");
    console.execute("topic delete t");
    console.execute("topic create t --partitions 1 --replicas 2");
    console.advance(2_000);
    assert_event(&console, "Kafka would keep offsets of the deleted topic");
}

#[test]
fn a_share_group_beyond_the_end_of_a_log_is_reported() {
    let script = [
        "topic create t --assignment 2:3 --set unclean.leader.election.enable=true --set min.insync.replicas=1",
        "config alter group g --set share.auto.offset.reset=earliest",
        "consume t --group g --protocol share --name c",
        "produce t --count 3",
        "kill 3",
        "produce t --count 3",
        "kill 2",
        "start 3",
    ];
    assert_event(
        &console_after(1, 5_000, &script),
        "Kafka would keep a share group beyond the end of t-0",
    );
}

#[test]
fn a_throttled_link_is_slow_and_not_down() {
    let script = [
        "topic create t --assignment 1:2:3",
        "produce t --rate 200/s --size 2000 --acks 1",
        "link throttle 1 3 30KiB/s",
    ];
    let mut console = console_after(0, 1_000, &script);

    let mut findings = String::new();
    for _ in 0..10 {
        console.advance(1_000);
        findings +=
            &format!("{:?}", console.stage.execute(parse_line("status --why").expect("a command")));
    }
    assert!(findings.contains("slow_link") && !findings.contains("link_down"), "{findings}");
}

#[test]
fn records_that_only_a_dead_replica_has_are_not_hatched() {
    let script = [
        "topic create t --assignment 1:2:3",
        "produce t --rate 20/s",
        "kill 1",
        "kill 2",
        "wipe 3",
    ];
    let mut console = console_after(3, 3_000, &script);
    console.keys("2");
    console.advance(500);

    let text = console.text();
    assert_shows(&text, &["‹ t-0 ›", "LEO 0"]);
    assert!(!text.contains('╱'), "{text}");
}
