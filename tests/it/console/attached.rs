//! The console on a remote cluster: it always shows whether changes are allowed and which data is
//! missing, and no single key destroys anything.

use crate::support::console::fake::Scenario;
use crate::support::console::fake::attached::missing_sizes;
use crate::support::console::{FakeConsole, patch_view, theme};
use kafkarium_tui::input::KeyCode;
use kafkarium_tui::msg::Msg;
use kafkarium_tui::theme::ThemeName;
use kafkarium_view::{AttachedClusterStatus, ClusterView};

/// A console that is attached to the scripted cluster.
pub fn attached_console(scene: Scenario, may_change: bool, columns: u16, rows: u16) -> FakeConsole {
    let mut console = FakeConsole::new(scene, theme(ThemeName::Dark), columns, rows);
    console.cluster.attached = Some(AttachedClusterStatus {
        may_change,
        last_response_age_ms: Some(1_200),
        missing: vec![missing_sizes()],
        ..AttachedClusterStatus::default()
    });
    console.refresh();
    console
}

#[test]
fn a_failover_seen_from_outside() {
    insta::assert_snapshot!(
        "attached_120x36",
        attached_console(Scenario::Failover, false, 120, 36).snapshot()
    );
}

#[test]
fn the_access_mode_is_shown_at_every_size() {
    for (columns, rows) in [(60, 16), (80, 24), (100, 30), (120, 36), (200, 60)] {
        for (may_change, word) in [(false, "READ-ONLY prod-eu"), (true, "OPERATOR prod-eu")] {
            let first = attached_console(Scenario::Failover, may_change, columns, rows)
                .text()
                .lines()
                .next()
                .map(str::to_owned);
            assert!(
                first.as_ref().is_some_and(|first| first.contains(word)),
                "{columns}x{rows}: {first:?}"
            );
        }
    }
}

#[test]
fn the_address_is_shortened_only_if_the_header_has_no_room() {
    for (name, is_insecure, shown) in [
        ("127.0.0.1:9092", false, "READ-ONLY 127.0.0.1:9092"),
        ("kafka-1.prod-eu:9092", false, "READ-ONLY kafka-1.prod-eu:9092"),
        ("kafka-1.prod-eu.corp:9092", true, "READ-ONLY kafka-…092"),
    ] {
        let mut console = attached_console(Scenario::Failover, false, 80, 24);
        patch_view(&mut console, |view| {
            view.host.name = name.to_owned();
            view.host.attached.as_mut().expect("it is attached").is_insecure = is_insecure;
        });

        let text = console.text();
        assert!(text.lines().next().is_some_and(|header| header.contains(shown)), "{text}");
    }
}

#[test]
fn the_insecure_warning_is_shown_at_every_size() {
    for (columns, rows) in [(60, 16), (80, 24), (100, 30), (120, 36), (200, 60)] {
        let mut console = attached_console(Scenario::Failover, false, columns, rows);
        let first = |console: &FakeConsole| {
            console.text().lines().next().map(str::to_owned).unwrap_or_default()
        };
        assert!(!first(&console).contains("INSECURE"));
        console.cluster.attached.as_mut().expect("it is attached").is_insecure = true;
        console.refresh();
        let first = first(&console);
        assert!(
            first.contains("INSECURE") && first.contains("READ-ONLY"),
            "{columns}x{rows}: {first}"
        );
    }
}

#[test]
fn a_pending_value_looks_different_from_an_unknown_one() {
    let mut console = attached_console(Scenario::Healthy, false, 120, 36);
    console.keys("4");
    let row = |console: &mut FakeConsole| {
        console.refresh();
        console
            .text()
            .lines()
            .find(|line| line.contains("email"))
            .map(str::to_owned)
            .expect("the group is there")
    };
    assert!(row(&mut console).contains(" 12  "), "{}", console.text());
    console.cluster.attached.as_mut().expect("it is attached").is_loading = true;
    assert!(row(&mut console).contains(" …"), "{}", console.text());
}

#[test]
fn nothing_is_destroyed_before_its_name_is_typed() {
    let mut console = attached_console(Scenario::Healthy, true, 120, 36);
    console.keys("D");
    let text = console.text();
    for expected in [
        "You are changing a real cluster: prod-eu",
        "billing reads it: 2 members",
        "DeleteTopics",
        "kafka-topics.sh",
    ] {
        assert!(text.contains(expected), "{expected} is not in\n{text}");
    }
    console.keys("D");
    console.press(KeyCode::Enter);
    assert!(console.cluster.submitted.is_empty(), "a key alone does nothing");
    console.press(KeyCode::Backspace);
    let topic = console
        .model
        .cluster
        .list
        .selected
        .as_ref()
        .expect("a partition is selected")
        .topic
        .to_string();
    console.keys(&topic[..topic.len() - 1]);
    console.press(KeyCode::Enter);
    assert!(console.cluster.submitted.is_empty(), "nor does a part of the name");
    console.keys(&topic[topic.len() - 1..]);
    console.press(KeyCode::Enter);
    assert_eq!(console.cluster.submitted, [format!("topic delete {topic}")]);
}

#[test]
fn a_new_preview_replaces_the_last_one_in_a_confirmation() {
    use kafkarium_tui::msg::{CommandEffectPreview, Msg};
    use kafkarium_view::{CommandEffectSeverity, PredictedCommandEffect};

    let mut console = attached_console(Scenario::Healthy, true, 80, 24);
    super::run_in_palette(&mut console, "topic delete orders");
    for records in 1..=30 {
        let text = format!("This removes {records} records.");
        console.send(Msg::Forecast(CommandEffectPreview {
            line: "topic delete orders".to_owned(),
            effect: Some(PredictedCommandEffect::new(CommandEffectSeverity::Severe, text)),
            undo: None,
            preview: None,
        }));
    }

    let text = console.text();
    assert_eq!(text.matches("This removes").count(), 1, "{text}");
    assert!(text.contains("removes 30 records") && text.contains("cannot be undone"), "{text}");
}

#[test]
fn a_read_only_cluster_refuses_with_what_would_allow_it() {
    let mut console = attached_console(Scenario::Healthy, false, 120, 36);
    assert!(
        !console.text().contains("new topic"),
        "no key is offered that is refused: {}",
        console.text()
    );
    for key in ["D", "n", "p"] {
        console.keys(key);
        assert!(console.model.overlays.is_empty(), "{key} opens nothing");
        assert!(console.text().contains("prod-eu is read-only here."), "{key}: {}", console.text());
        console.press(KeyCode::Esc);
    }
    console.keys("lK");
    assert!(console.text().contains("That cannot be done to prod-eu."), "{}", console.text());
    assert!(console.cluster.submitted.is_empty());
}

#[test]
fn screens_without_remote_data_show_the_reason() {
    let mut console = attached_console(Scenario::Healthy, false, 120, 36);
    console.keys("3");
    assert!(
        console
            .text()
            .contains("Requests and responses are shown only for a cluster that kafkarium hosts.")
    );
    console.keys("7");
    assert!(console.text().contains("No faults here"));
}

#[test]
fn an_unreachable_cluster_shows_the_age_of_its_data() {
    let mut console = attached_console(Scenario::Healthy, false, 160, 45);
    let connection_errors = vec![("kafka-1:9092".to_owned(), "connection refused".to_owned())];
    console.cluster.attached = Some(AttachedClusterStatus {
        last_response_age_ms: Some(14_000),
        connection_errors: connection_errors.clone(),
        ..AttachedClusterStatus::default()
    });
    console.refresh();
    let text = console.text();
    assert!(
        text.contains("Nothing heard from prod-eu for 14.0 s. What you see is from 12:04:17"),
        "{text}"
    );
    console.cluster.attached =
        Some(AttachedClusterStatus { connection_errors, ..AttachedClusterStatus::default() });
    console.refresh();
    let text = console.text();
    assert!(
        text.contains("No broker has answered at prod-eu yet.")
            && text.contains("kafka-1:9092: connection refused"),
        "{text}"
    );
}

/// The dialog stays, because the rest of the name would otherwise be taken as keys.
#[test]
fn a_typed_confirmation_cannot_be_completed_after_its_topic_has_gone() {
    let mut console = attached_console(Scenario::Healthy, true, 120, 36);
    console.select("orders", 0);
    console.keys("Dord");

    let mut view = ClusterView::clone(&console.model.view);
    view.rows.rows.retain(|row| &*row.name.topic != "orders");
    view.rows.selected_index = None;
    console.send(Msg::View(view.into()));

    console.keys("ers");
    console.press(KeyCode::Enter);
    console.keys("D");
    assert!(console.text().contains("The topic orders is no longer listed"), "{}", console.text());
    assert!(console.cluster.submitted.is_empty());
}
