//! The obvious keys have the obvious effect: producing, creating a topic, pausing a consumer,
//! changing a retention.

use crate::support::console::simulated::SimulatedConsole;
use crate::support::console::theme;
use kafkarium_command::{ConsoleCommandOutcome, Reply};
use kafkarium_tui::input::KeyCode;
use kafkarium_tui::msg::Msg;
use kafkarium_tui::theme::ThemeName;
use kafkarium_view::{
    CommandEffectSeverity, ConsoleBackend, ConsoleCommandReply, SubmittedCommandId,
};
use std::assert_matches;

fn small_console() -> SimulatedConsole {
    SimulatedConsole::new(theme(ThemeName::Dark), 80, 24)
}

#[track_caller]
fn assert_shows(console: &SimulatedConsole, phrase: &str) {
    assert!(console.text().contains(phrase), "{phrase}\n{}", console.text());
}

fn selected_topics(console: &SimulatedConsole) -> [Option<&str>; 2] {
    [
        console.model.cluster.list.selected.as_ref().map(|name| &*name.topic),
        console.model.topics.list.selected.as_deref(),
    ]
}

#[test]
fn a_word_goes_to_the_new_topic_as_a_value() {
    let mut console = small_console();
    for (screen, topic) in [("1", "notes"), ("5", "__mine")] {
        console.keys(screen);
        console.type_line("/orders");
        console.type_line(&format!("n{topic}"));
        console.advance(1_000);
        assert_eq!(selected_topics(&console), [Some(topic); 2]);
        console.type_line("phello");
        assert_shows(&console, "tombstone");
        console.press(KeyCode::Esc);
        let read = console.stage.execute(
            format!("consume {topic} --from earliest --max 1").parse().expect("a command"),
        );
        assert_matches!(&read, Reply::Done { data, .. } if data[0]["value"] == "hello");
    }
}

#[test]
fn the_selection_waits_for_a_new_topic_until_the_user_moves_it() {
    let mut console = small_console();
    for (topic, keys) in [("late", ""), ("later", "j")] {
        let line = format!("topic create {topic}");
        let outcome = ConsoleCommandOutcome::done("");
        console.send(Msg::Reply(ConsoleCommandReply::new(
            SubmittedCommandId(0),
            line.clone(),
            outcome,
        )));
        console.refresh();
        console.keys(keys);
        console.execute(&line);
        console.advance(1_000);
        assert_eq!(selected_topics(&console).map(|name| name == Some(topic)), [keys.is_empty(); 2]);
        assert_eq!(console.model.topics.created, None);
    }
}

#[test]
fn a_paused_consumer_stays_listed_and_selected() {
    for names in [&["ann"][..], &["ann", "ben"]] {
        let mut console = small_console();
        for name in names {
            console
                .execute(&format!("consume clicks --group app --name {name} --session-timeout 3s"));
        }
        console.advance(5_000);
        console.keys("4");
        assert_shows(&console, "Rebalances");
        console.press(KeyCode::Tab);
        console.keys("p");
        assert_shows(&console, "press p to pause ann");
        console.keys("p");
        console.advance(6_000);
        console.execute(&format!("expect members app = {}", names.len() - 1));
        console.model.toasts.clear();
        assert_shows(&console, "evicted from the group");
        assert_shows(&console, "p resume");
        let has_row = |name: &&str| {
            console
                .text()
                .lines()
                .any(|row| row.trim_start_matches(|it: char| !it.is_alphabetic()).starts_with(name))
        };
        assert!(names.iter().all(has_row), "{}", console.text());
        console.keys("p");
        console.advance(5_000);
        console.execute(&format!("expect members app = {}", names.len()));
        assert_eq!(console.model.view.faults, []);
    }
}

#[test]
fn only_a_retention_that_deletes_records_has_a_warning() {
    let mut console = small_console();
    console.execute("topic alter clicks --config retention.ms=-1 --config retention.bytes=9000000");
    console.advance(1_000);
    for (line, deletes) in [
        ("topic alter orders --config retention.ms=7200000", false),
        ("topic alter orders --config retention.ms=1000", true),
        ("topic alter orders --config retention.ms=7200000 --config retention.bytes=9000000", true),
        ("topic alter orders --partitions 9 --config retention.ms=1000", true),
        ("topic alter orders --config cleanup.policy=compact", true),
        ("topic alter orders --config cleanup.policy=delete", false),
        ("topic alter customers --config cleanup.policy=delete", true),
        ("topic alter customers --config retention.ms=1000", false),
        ("config alter topic orders --delete retention.ms", false),
        ("config alter topic clicks --delete retention.ms", true),
        ("config alter topic clicks --set retention.ms=999999999999", true),
        ("config alter topic clicks --set retention.bytes=9000001", false),
        ("config alter brokers --set log.retention.ms=999999999999", false),
        ("config alter broker 2 --set log.retention.ms=600000", true),
    ] {
        let effect = console.stage.predict_effect(line).expect("an effect");
        assert_eq!(effect.severity == CommandEffectSeverity::Severe, deletes, "{line}: {effect:?}");
    }
    console.send(Msg::Line("topic alter orders --config retention.ms=7200000".into()));
    assert!(console.model.overlays.is_empty(), "{}", console.text());
    console.advance(1_000);
    console.send(Msg::Line("topic alter orders --config retention.ms=3600000".into()));
    assert_shows(&console, "deleted for good");
}
