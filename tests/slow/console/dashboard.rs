//! The first screen on a simulated cluster: its rows, where they lead, and headlines about what
//! clients get.

use crate::support::console::FakeConsole;
use crate::support::console::fake::Scenario;
use crate::support::console::lesson::LessonConsole;
use crate::support::console::simulated::SimConsoles;
use kafkarium_tui::input::KeyCode;
use kafkarium_tui::model::Screen;
use kafkarium_tui::theme::ThemeName;
use kafkarium_view::{GroupLagTrend, TimelineEventKind};
use std::assert_matches;

/// The rows of the small screen that contain a text.
fn rows_with(sim: &mut SimConsoles, text: &str) -> Vec<String> {
    sim.screens().lines().take(24).filter(|row| row.contains(text)).map(str::to_owned).collect()
}

/// Asserts that both headlines have a chip, and that the wide one, `w` and `status --why` have a
/// text.
fn assert_diagnosis(sim: &mut SimConsoles, chip: &str, text: &str) {
    let screens = sim.screens();
    let headlines: Vec<&str> =
        screens.lines().filter(|row| row.trim_start().starts_with(chip)).collect();
    assert!(headlines.len() == 2 && headlines[1].contains(text), "{chip}, {text}:\n{screens}");
    sim.keys("w");
    assert!(sim.explanation().contains(text), "{text}: {}", sim.explanation());
    sim.press_escape();
    let status = sim.execute("status --why");
    assert!(status.contains(text), "{text}: {status}");
}

#[test]
fn tabs_have_names_at_every_width() {
    for (columns, rows) in (60..=200).step_by(7).flat_map(|columns| [(columns, 24), (columns, 35)])
    {
        let text = FakeConsole::dark(Scenario::Failover, columns, rows).text();
        let tabs = text.lines().nth(1).expect("a row of tabs");
        assert!(
            ["1 Cluster", "4 Groups", "5 Topics", "9 Learn"].iter().all(|tab| tabs.contains(tab)),
            "{tabs}"
        );
        assert_ne!(tabs.contains("? more"), tabs.contains("0 Access"), "{tabs}");
    }
}

#[test]
fn a_failover_moves_no_row_and_counts_no_internal_partition() {
    let mut sim = SimConsoles::new(3);
    sim.execute("consume orders --group billing --name ann");
    sim.execute("produce orders --partition 2 --rate 50/s --name hot");
    sim.advance(3_000);
    let names = |sim: &mut SimConsoles| -> Vec<String> {
        let name =
            |row: &String| row.chars().take(13).filter(char::is_ascii_alphanumeric).collect();
        rows_with(sim, "/3 │").iter().map(name).collect()
    };
    assert_eq!(rows_with(&mut sim, "HEALTHY  3 partitions").len(), 1, "{}", sim.screens());
    assert!(rows_with(&mut sim, "/3 │").iter().all(|row| !row.contains('▆')), "no lag, no bar");
    let leader = sim.leader_of("orders", 0);
    sim.execute(&format!("kill {leader}"));
    for _ in 0..12 {
        assert_eq!(
            names(&mut sim),
            ["orders", "orders0", "orders1", "orders2"],
            "{}",
            sim.screens()
        );
        sim.advance(250);
    }
    assert_eq!(rows_with(&mut sim, "✓ 1 new leader").len(), 1, "{}", sim.screens());
    let rows = rows_with(&mut sim, "/3 │");
    let bars: Vec<usize> = rows.iter().map(|row| row.matches('▆').count()).collect();
    assert!(rows[1].contains("leader, new") && 0 < bars[1] && bars[1] < bars[3], "{rows:#?}");
}

#[test]
fn enter_leads_from_each_row_to_its_details() {
    let open = |keys: &str| {
        let mut console = FakeConsole::dark(Scenario::Failover, 160, 45);
        console.keys(keys);
        console.press(KeyCode::Enter);
        console
    };
    let mut topic = open("g");
    assert!(topic.text().contains("▍   audit-0"), "{}", topic.text());
    topic.keys("k");
    topic.press(KeyCode::Enter);
    assert_eq!(topic.model.screen, Screen::Topics);
    assert_eq!(open("gjj").model.screen, Screen::Partition);
    let group = open("Gjj").model;
    assert_eq!(
        (group.screen, group.groups.list.selected.as_deref()),
        (Screen::Groups, Some("email"))
    );
    let subject = open("Gjjjjjj").model.view_request().explain;
    assert_matches!(subject, Some(kafkarium_view::ExplanationSubject::ClientError(_)));
}

#[test]
fn writes_below_min_insync_replicas_are_named() {
    let mut sim = SimConsoles::new(3);
    sim.execute("config alter topic orders --set min.insync.replicas=3");
    sim.execute("stop 3");
    sim.advance(6_000);
    assert_diagnosis(&mut sim, "WRITES REFUSED", "min.insync.replicas is 3");
    assert!(sim.screens().contains("NOT_ENOUGH_REPLICAS"), "{}", sim.screens());
    sim.execute("start 3");
    sim.advance(15_000);
    assert_eq!(
        (rows_with(&mut sim, "HEALTHY").len(), rows_with(&mut sim, "NOT_ENOUGH").len()),
        (1, 0)
    );
}

fn trend_of_first_group(sim: &SimConsoles) -> GroupLagTrend {
    sim.consoles[0].view.group_summaries.as_ref().expect("the first screen lists groups").rows[0]
        .trend
}

#[test]
fn a_throttled_group_is_not_said_to_keep_up_between_its_rare_commits() {
    let mut sim = SimConsoles::new(3);
    sim.execute("consume orders --group billing --name ann");
    sim.advance(8_000);
    sim.execute("quotas set --client ann consumer_byte_rate=100");
    sim.advance(30_000);
    for _ in 0..60 {
        sim.advance(1_000);
        assert_ne!(trend_of_first_group(&sim), GroupLagTrend::KeepsUp, "{}", sim.screens());
    }
}

#[test]
fn a_replica_that_only_leaves_the_elr_does_not_make_the_isr_grow() {
    let mut sim = SimConsoles::with_controllers(3, 3);
    sim.execute("config alter topic orders --set min.insync.replicas=2");
    for command in ["kill 3", "kill 1", "kill 2"] {
        sim.execute(command);
        sim.advance(8_000);
    }

    // After a crash, broker 1 may lack records. So it is no longer eligible, and the partitions
    // wait for broker 2.
    let started_ms = sim.at_ms();
    sim.execute("start 1");
    sim.advance(5_000);
    let events = &sim.consoles[1].view.timeline.events;
    let kinds: Vec<_> =
        events.iter().filter(|event| event.at_ms >= started_ms).map(|event| event.kind).collect();
    assert!(kinds.contains(&TimelineEventKind::BrokerUp), "{kinds:?}");
    assert!(!kinds.contains(&TimelineEventKind::IsrExpanded), "{kinds:?}");
}

#[test]
fn a_group_without_a_member_is_named_and_then_its_deleted_records() {
    let mut sim = SimConsoles::new(3);
    sim.execute("consume orders --group billing --name ann");
    sim.advance(8_000);
    assert_eq!(trend_of_first_group(&sim), GroupLagTrend::KeepsUp, "{}", sim.screens());
    sim.execute("consume stop ann");
    sim.advance(16_000);
    assert_diagnosis(&mut sim, "LAG GROWS", "It has no member");
    assert!(
        rows_with(&mut sim, " billing   ")[0].contains("grows: no member"),
        "{}",
        sim.screens()
    );
    sim.execute("config alter topic orders --set retention.ms=2000 --set segment.ms=1000");
    sim.advance(10_000);
    assert_diagnosis(&mut sim, "DELETED", "of its unread records");
    sim.execute("consume orders --group billing --name ann");
    sim.advance(3_000);
    assert_diagnosis(&mut sim, "OUT OF RANGE", "ann got OFFSET_OUT_OF_RANGE");
}

#[test]
fn errors_and_slow_links_of_clients_are_named() {
    for (line, chip, text) in [
        ("link delay 2 clients 400ms", "SLOW LINK", "Link 2 ⇄ clients takes 400 ms"),
        (
            "config alter topic orders --set max.message.bytes=20",
            "TOO LARGE",
            "MESSAGE_TOO_LARGE on orders",
        ),
        (
            "fail Produce NOT_LEADER_OR_FOLLOWER --for 1m",
            "REQUESTS FAIL",
            "NOT_LEADER_OR_FOLLOWER on orders",
        ),
        ("fail Produce TOPIC_AUTHORIZATION_FAILED --for 1m", "ACCESS DENIED", "No ACL allows"),
    ] {
        let mut sim = SimConsoles::new(3);
        sim.execute(line);
        sim.advance(5_000);
        assert_diagnosis(&mut sim, chip, text);
    }
}

#[test]
fn a_failed_tls_handshake_is_named() {
    let mut reader = LessonConsole::new("expired-certificate", ThemeName::Dark, 80, 24);
    while !kafkarium_tui::headline::cluster_headline(&reader.model.view)
        .to_text()
        .contains("certificate expired")
    {
        assert_ne!(
            reader.state(),
            kafkarium_view::LessonState::Finished,
            "no headline has named it"
        );
        reader.press(KeyCode::Enter);
    }
}

#[test]
fn the_diagnosis_says_whether_a_group_without_commits_still_fetches() {
    let mut sim = SimConsoles::new(3);
    sim.execute("consume orders --group billing --name ann");
    sim.advance(5_000);
    sim.execute("fail OffsetCommit OFFSET_METADATA_TOO_LARGE --for 1m");
    sim.advance(15_000);
    let why = sim.execute("status --why");
    assert!(why.contains("has committed nothing") && why.contains("still fetch"), "{why}");
    sim.execute("fail Fetch NOT_LEADER_OR_FOLLOWER --for 1m");
    sim.advance(4_000);
    let why = sim.execute("status --why");
    assert!(why.contains("has committed nothing") && !why.contains("still fetch"), "{why}");
}

#[test]
fn a_large_lag_without_a_finding_has_the_first_row() {
    let mut sim = SimConsoles::new(3);
    sim.execute("topic create backlog");
    sim.execute("produce backlog --count 3000");
    sim.execute("consume orders --group app --name ann");
    sim.execute("consume backlog --group warehouse --name bob --rate 50/s");
    sim.advance(15_000);

    let groups = sim.consoles[1].view.group_summaries.as_ref().expect("the first screen");
    assert_eq!(Vec::from_iter(groups.rows.iter().map(|one| &*one.row.name)), ["warehouse", "app"]);
}

#[test]
fn a_failover_in_several_steps_is_one_event_with_one_cause() {
    let mut sim = SimConsoles::new(3);
    sim.execute("topic create big --partitions 300 --replicas 3");
    sim.advance(1_000);
    sim.execute("kill 2");
    sim.advance(3_000);

    sim.keys("w");
    assert!(sim.explanation().contains("101 partitions have new leaders"), "{}", sim.explanation());
    let events = sim.consoles[1].view.timeline.events.iter();
    assert_eq!(events.filter(|event| event.kind == TimelineEventKind::LeaderElected).count(), 1);
}
