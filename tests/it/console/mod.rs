//! The console on a scripted cluster: the screen at every breakpoint and theme, and the commands
//! that keys send to the cluster; its loop in a pseudo-terminal ([`terminal`]); and the program
//! with brokers of its own ([`end_to_end`]).

mod access;
mod accidents;
mod attached;
mod busy_sim;
mod end_to_end;
mod faults;
mod groups;
mod habits;
mod held_keys;
mod learn;
mod partition;
mod past;
mod pipelines;
mod plain;
mod prompt;
mod query;
mod quorum;
mod simulated;
mod terminal;
mod topics;
mod wire;

use crate::support::console::fake::Scenario;
use crate::support::console::{FakeConsole, assert_shows, patch_view, theme};
use kafkarium_tui::headline::sentence::HeadlineSeverity;
use kafkarium_tui::input::{
    KeyCode, KeyEvent, KeyModifiers, MouseButton, MouseEvent, MouseEventKind,
};
use kafkarium_tui::model::Screen;
use kafkarium_tui::msg::{Cmd, Msg};
use kafkarium_tui::overlays::Dialog;
use kafkarium_tui::overlays::toast::Toast;
use kafkarium_tui::screenshot;
use kafkarium_tui::theme::{ColorDepth, Theme, ThemeName};
use kafkarium_view::{
    BrokerCard, BrokerId, BrokerState, ConsoleBackend, ExplanationSubject, PartitionName,
};
use ratatui::buffer::Buffer;
use ratatui::layout::Rect;
use ratatui::style::Color;
use std::assert_matches;

/// Runs a line in the palette.
fn run_in_palette(console: &mut FakeConsole, line: &str) {
    console.keys(":");
    console.send(Msg::Paste(line.into()));
    console.press(KeyCode::Enter);
}

/// The events of a recording: code and data. Every line is checked by the format's definition
/// (asciicast v3).
fn parse_asciicast(text: &str) -> Vec<(String, String)> {
    let mut lines = text
        .lines()
        .map(|line| serde_json::from_str::<serde_json::Value>(line).expect("a line of JSON"));
    let header = lines.next().expect("a header");
    assert_eq!(header["version"], 3);
    assert!(
        header["term"]["cols"].as_u64() > Some(0) && header["term"]["rows"].as_u64() > Some(0),
        "{header}"
    );
    let event = |line: serde_json::Value| {
        let interval = line[0].as_f64();
        let code = line[1].as_str();
        let data = line[2].as_str();
        assert!(line.as_array().map(Vec::len) == Some(3) && interval >= Some(0.0), "{line}");
        let code =
            code.filter(|code| ["o", "i", "m", "r", "x"].contains(code)).expect("a kind of event");
        (code.to_owned(), data.expect("data").to_owned())
    };
    lines.map(event).collect()
}

#[test]
fn the_first_screen_in_a_failover() {
    insta::assert_snapshot!(
        "failover_80x24",
        FakeConsole::dark(Scenario::Failover, 80, 24).snapshot()
    );
    insta::assert_snapshot!(
        "failover_160x45",
        FakeConsole::dark(Scenario::Failover, 160, 45).snapshot()
    );
}

#[test]
fn every_theme_shows_the_same_text_readably_with_the_colours_that_the_terminal_has() {
    let dark = theme(ThemeName::Dark);
    let limited =
        [ColorDepth::Ansi16, ColorDepth::Ansi256].map(|depth| dark.with_color_depth(depth));
    let ascii = Theme { ascii: true, ..theme(ThemeName::Mono) };

    for keys in ["1", "2", "3", "4", "5", "6", "7", "8", "9", "0", "n", "x", "?", ":ki", "D"] {
        let mut console = FakeConsole::dark(Scenario::Failover, 120, 36);
        console.keys(keys);
        let expected = console.text();

        for theme in
            [theme(ThemeName::Light), theme(ThemeName::HighContrast)].into_iter().chain(limited)
        {
            console.model.theme = theme;
            assert_eq!(console.text(), expected, "{keys}");
            for cell in console.buffer().content {
                let is_readable = cell.fg != cell.bg || cell.fg == Color::Reset;
                assert!(
                    is_readable || !cell.symbol().contains(char::is_alphanumeric),
                    "{keys} {theme:?} {cell:?}"
                );

                let has_rgb =
                    [cell.fg, cell.bg].iter().any(|color| matches!(color, Color::Rgb(..)));
                assert!(!has_rgb || !limited.contains(&theme), "{keys} {cell:?}");
            }
        }

        console.model.theme = ascii;
        assert!(console.text().is_ascii(), "{}", console.text());
        assert!(
            console.buffer().content.iter().all(|cell| [cell.fg, cell.bg] == [Color::Reset; 2]),
            "{keys}"
        );
    }
}

/// `R` restarts the selected broker, which may be a healthy one.
#[test]
fn a_key_is_offered_only_for_the_selected_broker() {
    for (columns, rows) in [(120, 36), (160, 45)] {
        let mut console = FakeConsole::dark(Scenario::Failover, columns, rows);
        assert_shows(&console.text(), &[":start 2"]);
        assert!(!console.text().contains("R starts"), "{}", console.text());

        console.keys("l");
        assert_shows(&console.text(), &["R starts"]);
        console.keys("R");
        assert_eq!(console.cluster.submitted, ["start 2"]);
    }
}

#[test]
fn an_empty_cluster_shows_each_broker_the_selection_and_an_address_that_works() {
    let mut console = FakeConsole::dark(Scenario::Empty, 80, 24);
    assert_shows(&console.text(), &["[● broker 1]"]);

    patch_view(&mut console, |view| {
        let first = view.brokers[0].clone();
        let card = |id| BrokerCard { id: BrokerId(id), port: 9091 + id as u16, ..first.clone() };
        view.brokers = (1..=12).map(card).collect();
        view.brokers[0].state = BrokerState::Stopped;
    });
    let screen = console.text();
    assert_shows(&screen, &["stopped", "● 12", ":9103", "bootstrap.servers=localhost:9093"]);
}

#[test]
fn each_state_of_the_cluster_is_named() {
    for (scenario, texts) in [
        (Scenario::Healthy, &["HEALTHY  28 partitions, all replicas in sync."][..]),
        (Scenario::BeforeFencing, &["BROKER 2 DOWN", "The election is in 800 ms.", ":start 2"]),
        (Scenario::CatchingUp, &["STALLED  Writes with acks=all wait in payments-2."]),
        (Scenario::NoBroker, &["NO BROKER", "crashed", ":resume "]),
        (Scenario::NoController, &["NO CONTROLLER", "1 of 3 voters"]),
        (Scenario::Starting, &["STARTING", "The partitions appear as soon as one does."]),
        (Scenario::Empty, &["READY", "New topic", "bootstrap.servers=localhost:9092"]),
    ] {
        assert_shows(&FakeConsole::dark(scenario, 120, 36).text(), texts);
    }
    assert_shows(
        &FakeConsole::dark(Scenario::Healthy, 52, 14).text(),
        &["Too small", "needs 60 × 16", "q quit"],
    );
}

#[test]
fn dialogs() {
    for (name, keys) in [
        ("palette_80x24", ":ki"),
        ("help_80x24", "?"),
        ("actions_80x24", "x"),
        ("delete_80x24", "D"),
        ("new_topic_80x24", "norders2"),
    ] {
        let mut console = FakeConsole::dark(Scenario::Failover, 80, 24);
        console.keys(keys);
        insta::assert_snapshot!(name, console.snapshot());
    }
}

#[test]
fn a_search_of_the_help_runs_no_key() {
    let mut console = FakeConsole::dark(Scenario::Failover, 80, 24);
    console.keys("?quorum Hu");
    assert_matches!(console.model.overlays[..], [Dialog::Help(_)], "{}", console.text());
    assert!(console.cluster.submitted.is_empty() && console.terminal_cmds.is_empty());
}

#[test]
fn esc_with_a_key_is_alt_only_where_a_text_field_has_a_use_for_it() {
    let after_escape = |code| Msg::Key(KeyEvent::new(code, KeyModifiers::AFTER_ESCAPE));
    let mut console = FakeConsole::dark(Scenario::Failover, 80, 24);
    console.keys(":topic create invoices");
    console.send(after_escape(KeyCode::Left));
    console.send(after_escape(KeyCode::Char('b')));
    console.send(after_escape(KeyCode::Char('d')));
    console.keys("describe");
    assert_shows(&console.text(), &["topic describe invoices"]);

    console.send(after_escape(KeyCode::Char('5')));
    assert!(console.model.overlays.is_empty() && console.model.screen == Screen::Topics);
}

#[test]
fn a_topic_is_created_with_the_mouse_but_for_its_name() {
    let mut console = FakeConsole::dark(Scenario::Failover, 80, 24);
    let click = |console: &mut FakeConsole, text: &str| {
        let screen = console.text();
        let (row, before) = (0..)
            .zip(screen.lines())
            .find_map(|(row, line)| Some((row, line.split_once(text)?.0)))
            .expect(text);
        let kind = MouseEventKind::Down(MouseButton::Left);
        console.send(Msg::Mouse(MouseEvent {
            kind,
            column: before.chars().count() as u16,
            row,
            modifiers: KeyModifiers::NONE,
        }));
    };

    click(&mut console, "new topic");
    console.keys("invoices");
    click(&mut console, "partitions  ");
    console.keys("3");
    click(&mut console, "cleanup.policy");
    click(&mut console, "( ) compact ");
    click(&mut console, "Create ]");
    let line = console.cluster.submitted.last().expect("a command");
    assert_shows(line, &["topic create invoices --partitions 3 ", "cleanup.policy=compact"]);
}

#[test]
fn a_port_that_is_taken() {
    use kafkarium_tui::pen::Pen;
    use kafkarium_tui::screens::error_pages::{PortInUseErrorPage, draw_port_in_use};
    let page = PortInUseErrorPage {
        port: 9092,
        holder: Some("java (pid 4121), probably another Kafka".into()),
        free: Some((19092, 19094)),
    };
    let area = Rect::new(0, 0, 80, 24);
    let mut buffer = Buffer::empty(area);
    let theme = theme(ThemeName::Dark);
    draw_port_in_use(&mut Pen::new(&mut buffer, &theme), area, &page);
    let text = screenshot::to_text(&buffer);
    for part in
        ["Port 9092 is taken", "java (pid 4121)", "use 19092 to 19094", "kafkarium --port 19092"]
    {
        assert!(text.contains(part), "{part} is missing in\n{text}");
    }
    for columns in 1..40 {
        for rows in 1..20 {
            let area = Rect::new(0, 0, columns, rows);
            let mut buffer = Buffer::empty(area);
            draw_port_in_use(&mut Pen::new(&mut buffer, &theme), area, &page);
        }
    }
}

#[test]
fn a_kill_takes_one_press_because_its_effect_is_always_shown() {
    let mut console = FakeConsole::dark(Scenario::Healthy, 120, 36);
    assert!(console.text().contains("K to kill 1"), "{}", console.text());
    console.keys("K");
    assert_eq!(console.cluster.submitted, ["kill 1"]);

    console.keys("l");
    assert!(console.text().contains("4 partitions get new leaders."), "{}", console.text());
    console.keys("KK");
    assert_eq!(
        console.cluster.submitted,
        ["kill 1", "kill 2"],
        "a second press from habit does nothing"
    );

    console.send(Msg::Tick(60_000));
    console.keys("K");
    assert_eq!(console.cluster.submitted.len(), 2);
    assert!(console.text().contains("Broker 2 is dead already."), "{}", console.text());
}

#[test]
fn what_can_be_undone_acts_at_once() {
    let mut console = FakeConsole::dark(Scenario::Healthy, 120, 36);
    console.keys("SHu");
    assert_eq!(console.cluster.submitted, ["suspend 1", "heal", "undo"]);
    console.keys("llO");
    assert_eq!(console.cluster.submitted.len(), 3, "a power loss loses records: it is told first");
    console.keys("O");
    assert_eq!(console.cluster.submitted[3], "powerloss 3");
}

#[test]
fn a_preview_expires() {
    let mut console = FakeConsole::dark(Scenario::Healthy, 120, 36);
    console.keys("O");
    console.send(Msg::Tick(60_000));
    console.keys("O");
    assert!(console.cluster.submitted.is_empty());
}

#[test]
fn restart_starts_what_is_dead() {
    let mut console = FakeConsole::dark(Scenario::Failover, 120, 36);
    console.keys("R");
    assert_eq!(console.cluster.submitted, ["restart 1"]);
    console.keys("lR");
    assert_eq!(console.cluster.submitted, ["restart 1", "start 2"]);
}

#[test]
fn a_link_is_cut_by_two_keys() {
    let mut console = FakeConsole::dark(Scenario::Healthy, 120, 36);
    console.keys("X3");
    assert_eq!(console.cluster.submitted, ["link cut 1 3"]);
    assert!(console.model.overlays.is_empty());
}

#[test]
fn the_world_is_paused_slowed_and_run() {
    let mut console = FakeConsole::dark(Scenario::Healthy, 120, 36);
    console.keys("-");
    console.keys(" ");
    assert!(console.text().contains("PAUSED"));
    console.keys(" ");
    assert_eq!(console.cluster.submitted, ["speed 0.5", "pause", "run"]);
    assert!(!console.text().contains("PAUSED"));
}

#[test]
fn deleting_a_topic_needs_confirmation_and_keeps_it_by_default() {
    let mut console = FakeConsole::dark(Scenario::Failover, 120, 36);
    console.select("orders", 0);
    console.keys("D");
    let text = console.text();
    assert!(text.contains("Delete topic orders?") && text.contains("610 MB"), "{text}");
    console.press(KeyCode::Enter);
    console.press(KeyCode::Esc);
    assert!(console.cluster.submitted.is_empty());
    console.keys("DD");
    assert_eq!(console.cluster.submitted, ["topic delete orders"]);
}

#[test]
fn a_destructive_command_needs_confirmation_in_every_spelling() {
    for (line, question, meant) in [
        ("topic rm orders", "Delete topic orders?", "topic delete orders"),
        ("topic  delete orders", "Delete topic orders?", "topic delete orders"),
        ("brokers remove 3", "broker remove 3?", "broker remove 3"),
        (
            "group reset billing orders --to earliest --execute",
            "group reset billing orders --to earliest --execute?",
            "group reset billing orders --to earliest --execute",
        ),
    ] {
        let mut console = FakeConsole::dark(Scenario::Failover, 120, 36);
        run_in_palette(&mut console, line);
        assert!(
            console.cluster.submitted.is_empty() && console.text().contains(question),
            "{line}: {}",
            console.text()
        );
        console.keys("D");
        assert_eq!(console.cluster.submitted, [meant]);
    }
}

#[test]
fn the_palette_completes_before_it_runs() {
    let mut console = FakeConsole::dark(Scenario::Failover, 120, 36);
    console.keys(":kil");
    console.press(KeyCode::Enter);
    assert!(console.cluster.submitted.is_empty(), "kill needs to know whom");
    console.keys("3");
    console.press(KeyCode::Enter);
    assert_eq!(console.cluster.submitted, ["kill 3"]);
    assert!(console.model.overlays.is_empty());
    // Up in an empty palette brings the last line back.
    console.keys(":");
    console.press(KeyCode::Up);
    console.press(KeyCode::Enter);
    assert_eq!(console.cluster.submitted, ["kill 3", "kill 3"]);
}

/// An empty argument must never be filled in and run by one key: the highlighted broker would die.
#[test]
fn enter_after_a_bare_verb_kills_no_broker() {
    let mut console = FakeConsole::dark(Scenario::Failover, 120, 36);
    console.keys(":kill ");
    console.press(KeyCode::Enter);
    assert!(console.cluster.submitted.is_empty());
}

#[test]
fn enter_takes_the_highlighted_value_and_then_runs_the_line() {
    let mut console = FakeConsole::dark(Scenario::Failover, 120, 36);
    console.keys(":kill");
    for key in [KeyCode::Enter, KeyCode::Down, KeyCode::Down, KeyCode::Enter] {
        console.press(key);
    }
    assert!(
        console.cluster.submitted.is_empty() && console.text().contains("kill 3"),
        "{}",
        console.text()
    );
    console.press(KeyCode::Enter);
    assert_eq!(console.cluster.submitted, ["kill 3"]);
}

#[test]
fn every_command_of_the_language_is_in_the_palette() {
    let console = FakeConsole::dark(Scenario::Failover, 120, 36);
    for doc in console.cluster.command_docs() {
        assert!(console.model.commands.iter().any(|known| known.name == doc.name), "{}", doc.name);
    }
    let mut names: Vec<_> = console.model.commands.iter().map(|doc| doc.name.clone()).collect();
    names.sort();
    let count = names.len();
    names.dedup();
    assert_eq!(names.len(), count, "a verb stands in the palette twice");
}

#[test]
fn console_commands_change_only_the_console() {
    let mut console = FakeConsole::dark(Scenario::Failover, 120, 36);
    run_in_palette(&mut console, "theme light");
    assert_eq!(console.model.theme.name, ThemeName::Light);
    run_in_palette(&mut console, "filter payments");
    assert_eq!(console.model.view.rows.total, 5);
    run_in_palette(&mut console, "screenshot here.svg");
    run_in_palette(&mut console, "record here.cast");
    run_in_palette(&mut console, "record off");
    let expected = [
        Cmd::Screenshot("here.svg".into()),
        Cmd::Record(Some("here.cast".into())),
        Cmd::Record(None),
    ];
    assert_eq!(console.terminal_cmds, expected);
    console.terminal_cmds.clear();
    console.send(Msg::Key(KeyEvent::new(KeyCode::Char('s'), KeyModifiers::CONTROL)));
    let named = |path: &std::path::Path| path.to_string_lossy().starts_with("kafkarium-cluster-");
    assert_matches!(&console.terminal_cmds[..], [Cmd::Screenshot(path)] if named(path));
    run_in_palette(&mut console, "theme pink");
    assert!(console.text().contains("There is no theme"), "{}", console.text());
    assert!(console.cluster.submitted.is_empty(), "none of it concerns the cluster");
}

#[test]
fn a_filter_narrows_while_it_is_typed_and_escape_clears_it() {
    let mut console = FakeConsole::dark(Scenario::Failover, 120, 36);
    console.keys("/pay");
    assert_eq!(console.model.view.rows.total, 5);
    console.press(KeyCode::Enter);
    console.keys("j");
    assert_eq!(console.model.view.rows.total, 5);
    console.press(KeyCode::Esc);
    assert!(console.text().contains("clicks-0"), "{}", console.text());
    console.keys("/nothing");
    console.press(KeyCode::Enter);
    assert!(console.text().contains("No partition matches nothing."), "{}", console.text());
}

#[test]
fn the_cluster_screen_is_found_as_it_was_left() {
    let mut console = FakeConsole::dark(Scenario::Failover, 120, 36);
    console.keys("/orders");
    console.press(KeyCode::Enter);
    console.keys("51");
    assert_eq!(console.model.cluster.list.filter, "orders");
    console.keys("1");
    assert_eq!(console.model.cluster.list.filter, "", "there it goes one step up");
}

#[test]
fn a_message_leads_to_its_partition_from_every_screen() {
    for screen in ["1", "2", "4", "5", "7"] {
        let mut console = FakeConsole::dark(Scenario::Failover, 120, 36);
        console.keys(screen);
        let partition = PartitionName::new("payments", 2);
        console.model.toasts.push(Toast {
            level: HeadlineSeverity::Notice,
            title: "payments-2 has no leader".into(),
            body: String::new(),
            partition: Some(partition.clone()),
            broker: None,
            event: None,
            shown_at_ms: 0,
        });
        console.keys("'");
        assert_eq!(
            (console.model.screen, &console.model.cluster.list.selected),
            (Screen::Cluster, &Some(partition))
        );
    }
}

/// The selection is a name: it stays on its partition while rows change places around it.
#[test]
fn the_selection_stays_with_its_partition() {
    let mut console = FakeConsole::dark(Scenario::Failover, 120, 36);
    console.select("orders", 0);
    let selected = console.model.cluster.list.selected.clone();
    assert_eq!(selected.as_ref().map(ToString::to_string).as_deref(), Some("orders-0"));
    console.keys("/orders");
    console.press(KeyCode::Enter);
    assert_eq!(console.model.cluster.list.selected, selected);
    assert_eq!(console.model.cluster.list.index, 1);
}

/// With 10,000 partitions a key press and a frame cost what is in view.
#[test]
fn ten_thousand_partitions_cost_what_is_in_view() {
    let mut console = FakeConsole::dark(Scenario::Large, 160, 45);
    console.cluster.rows_built = 0;
    console.keys("G");
    assert!(console.text().contains("big-9999"), "{}", console.text());
    console.keys("kkkg");
    assert!(console.text().contains("big-0 "), "{}", console.text());
    let frames = 5 * 3;
    assert!(
        console.cluster.rows_built <= frames * 45,
        "{} rows for {frames} pictures",
        console.cluster.rows_built
    );
}

#[test]
fn errors_stay_until_they_are_dismissed_and_successes_expire() {
    let mut console = FakeConsole::dark(Scenario::Healthy, 120, 36);
    console.keys("S");
    assert!(console.text().contains("suspend 1: done"));
    console.send(Msg::Tick(7_000));
    assert!(!console.text().contains("suspend 1: done"));
    console.keys(":start 4");
    console.press(KeyCode::Enter);
    console.send(Msg::Tick(60_000));
    assert!(console.text().contains("Broker 4 is up already"), "{}", console.text());
    console.press(KeyCode::Esc);
    assert!(!console.text().contains("Broker 4 is up already"));
}

#[test]
fn output_of_a_command_gets_a_page() {
    let mut console = FakeConsole::dark(Scenario::Healthy, 120, 36);
    console.keys(":topic list");
    console.press(KeyCode::Enter);
    assert_matches!(console.model.overlays.last(), Some(Dialog::Output(_)), "{}", console.text());
    console.press(KeyCode::Esc);
    assert!(console.model.overlays.is_empty());
}

#[test]
fn quitting_needs_confirmation_only_if_data_would_be_lost() {
    let mut console = FakeConsole::dark(Scenario::Healthy, 120, 36);
    console.keys("q");
    assert_eq!(console.terminal_cmds, [Cmd::Quit]);
    let mut console = FakeConsole::dark(Scenario::Large, 120, 36);
    console.keys("q");
    assert!(console.terminal_cmds.is_empty());
    assert!(console.text().contains("The data of this run is removed."));
    let control_c = KeyEvent::new(KeyCode::Char('c'), KeyModifiers::CONTROL);
    console.send(Msg::Key(control_c));
    assert_eq!(console.terminal_cmds, [Cmd::Quit]);
}

#[test]
fn y_copies_the_bootstrap_servers() {
    let mut console = FakeConsole::dark(Scenario::Empty, 120, 36);
    console.keys("y");
    assert_eq!(
        console.terminal_cmds,
        [Cmd::Copy("localhost:9092,localhost:9093,localhost:9094".into())]
    );
}

#[test]
fn a_record_is_produced_by_hand() {
    let mut console = FakeConsole::dark(Scenario::Failover, 120, 36);
    console.select("orders", 0);
    console.keys("p");
    console.keys("hello: world?");
    console.press(KeyCode::Tab);
    console.keys("eu-1");
    console.press(KeyCode::Enter);
    let draft = &console.cluster.produced[0];
    assert_eq!(
        (&draft.topic[..], draft.record.key.clone(), draft.record.value.clone()),
        ("orders", Some("eu-1".into()), Some("hello: world?".into()))
    );
    assert!(console.text().contains("Sent 1 record to orders-3"));
    assert_matches!(
        console.model.overlays.last(),
        Some(Dialog::Form(_)),
        "the form stays for the next record"
    );
}

#[test]
fn the_mouse_selects_opens_and_scrolls() {
    let mut console = FakeConsole::dark(Scenario::Failover, 120, 36);
    let lines: Vec<String> = console.text().lines().map(str::to_string).collect();
    let row = lines.iter().position(|line| line.contains("payments-0")).unwrap() as u16;
    let mouse = |kind, column, row| {
        Msg::Mouse(MouseEvent { kind, column, row, modifiers: KeyModifiers::NONE })
    };
    let press = MouseEventKind::Down(MouseButton::Left);
    console.send(mouse(press, 70, row));
    assert_eq!(
        console.model.cluster.list.selected.as_ref().map(ToString::to_string).as_deref(),
        Some("payments-0")
    );
    assert_eq!(console.model.cluster.broker.map(|id| id.0), Some(3));
    console.send(mouse(press, 70, row));
    assert_eq!(console.model.screen, Screen::Partition, "a double click opens");
    console.press(KeyCode::Esc);
    console.send(mouse(MouseEventKind::ScrollDown, 5, row));
    assert_eq!(
        console.model.cluster.list.selected.as_ref().map(ToString::to_string).as_deref(),
        Some("payments-1")
    );
    console.send(mouse(press, 100, 2));
    assert_matches!(
        console.model.overlays.last(),
        Some(Dialog::Explain(..)),
        "the headline tells why"
    );
}

#[test]
fn the_events_of_the_timeline_can_be_walked() {
    let mut console = FakeConsole::dark(Scenario::Failover, 160, 45);
    console.keys("{{");
    assert!(
        console.text().contains("the controller fenced broker 2  1.2 s ago"),
        "{}",
        console.text()
    );
    console.press(KeyCode::End);
    assert!(!console.text().contains("1.2 s ago"));
}

/// `w` explains the selection: a fact of the timeline, and after that the selected partition again.
#[test]
fn an_event_is_explained_only_while_it_is_selected() {
    let explained = |console: &mut FakeConsole| {
        console.keys("w");
        match console.model.overlays.pop() {
            Some(Dialog::Explain(ExplanationSubject::Partition(partition), _)) => {
                partition.to_string()
            }
            other => panic!("{other:?}"),
        }
    };
    let select_event = || {
        let mut console = FakeConsole::dark(Scenario::Failover, 160, 45);
        console.select("payments", 2);
        console.keys("kj{{{{");
        assert_eq!(explained(&mut console), "clicks-1");
        console
    };
    let mut console = select_event();
    console.press(KeyCode::Tab);
    console.press(KeyCode::Tab);
    console.press(KeyCode::Tab);
    assert_eq!(explained(&mut console), "payments-2", "Tab leaves the timeline");
    let mut console = select_event();
    console.keys("kj");
    assert_eq!(explained(&mut console), "payments-2", "another row is selected");
    let mut console = select_event();
    let row =
        console.text().lines().position(|line| line.contains("▲ payments-2")).expect("it is shown")
            as u16;
    let press = MouseEventKind::Down(MouseButton::Left);
    console.send(Msg::Mouse(MouseEvent {
        kind: press,
        column: 5,
        row,
        modifiers: KeyModifiers::NONE,
    }));
    assert_eq!(explained(&mut console), "payments-2", "a row is clicked");
    let mut console = select_event();
    console.press(KeyCode::Enter);
    assert_eq!(explained(&mut console), "payments-2", "it is looked into");
}

/// Nothing but the theme names a colour, so that every theme reaches every cell.
#[test]
fn colours_are_named_in_the_theme_only() {
    fn walk(folder: &std::path::Path, found: &mut Vec<String>) {
        for entry in std::fs::read_dir(folder).expect("the sources are there").flatten() {
            let path = entry.path();
            let name = path.file_name().unwrap_or_default().to_string_lossy().to_string();
            if path.is_dir() {
                walk(&path, found);
            } else if !matches!(&name[..], "theme.rs" | "screenshot.rs") {
                let source = std::fs::read_to_string(&path).expect("a source is text");
                if source.contains("Color::") {
                    found.push(name);
                }
            }
        }
    }
    let mut found = Vec::new();
    walk(&std::path::Path::new(env!("CARGO_MANIFEST_DIR")).join("src/tui"), &mut found);
    assert!(found.is_empty(), "colours are named in {found:?}");
}
