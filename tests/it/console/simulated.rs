//! The console on a simulated cluster is rewound and recorded.

use crate::support::console::simulated::SimConsoles;
use crate::support::kafkarium_command;
use crate::support::terminal::PtyTerminal;
use kafkarium_tui::input::{KeyCode, KeyEvent, KeyModifiers};
use kafkarium_tui::model::{Model, Screen};
use kafkarium_tui::msg::{Cmd, CommandEffectPreview, KeyCommand, Msg};
use kafkarium_tui::update::update;

#[test]
fn a_world_is_rewound_to_an_event_and_a_command_there_begins_another_history() {
    let mut sim = SimConsoles::new(7);
    sim.execute("kill 2");
    sim.advance(3_000);
    let press = |model: &mut Model, key| {
        let cmds = update(model, Msg::Key(KeyEvent::new(KeyCode::Char(key), KeyModifiers::NONE)));
        let line = |cmd: &Cmd| match cmd {
            Cmd::Submit(line) => Some(line.clone()),
            _ => None,
        };
        cmds.iter().find_map(line)
    };
    let now_ms = sim.at_ms();
    for model in &mut sim.consoles {
        model.screen = Screen::Cluster;
    }
    let line = press(&mut sim.consoles[1], '{').expect("a line");
    assert!(line.starts_with("rewind --to "), "{line}");
    sim.execute(&line);
    assert!(sim.at_ms() < now_ms, "the clock goes back");
    assert_eq!(press(&mut sim.consoles[1], '}').as_deref(), Some("rewind --end"));
    let forecast =
        CommandEffectPreview { line: "kill 1".into(), effect: None, undo: None, preview: None };
    let kill = KeyCommand { line: "kill 1".into(), key: "K", runs_unless_severe: false };
    update(&mut sim.consoles[1], Msg::KeyForecast(kill, forecast));
    assert!(sim.screens().contains("starts a new history"), "{}", sim.screens());
}

/// A recording plays what a console showed, with a marker at each command.
#[test]
fn a_console_is_recorded() {
    let home = tempfile::tempdir().expect("a folder");
    let first = home.path().join("first.cast");
    let second = home.path().join("second.cast");
    let mut command = kafkarium_command(home.path());
    command.args(["up", "--sim", "--seed", "7", "--record", &first.to_string_lossy()]);
    let mut terminal = PtyTerminal::start(command, 100, 30);
    // The cluster is healthy before the demo has created its topics.
    terminal.wait_for_text("▍   orders-0");
    terminal.keys(" ");
    terminal.wait_for_text("PAUSED");
    // Another recording begins in the middle, with a complete frame, and the first one ends.
    terminal.keys(&format!(":record {}\r", second.display()));
    terminal.wait_for_text("Records to");
    terminal.keys("q");
    assert_eq!(terminal.wait_exit(), 0);
    terminal.assert_restored();
    for file in [&first, &second] {
        let events = super::parse_asciicast(&std::fs::read_to_string(file).expect("a recording"));
        assert_eq!(events.last(), Some(&("x".into(), "0".into())));
        let mut screen =
            vt100::Parser::new(30.try_into().expect("rows"), 100.try_into().expect("columns"), 0);
        for (_, data) in events.iter().filter(|(code, _)| code == "o") {
            screen.process(data.as_bytes());
        }
        assert!(!screen.screen().hide_cursor(), "whoever plays it gets the cursor back");
        let shown = screen.screen().contents();
        assert!(
            shown.contains("PAUSED") && shown.contains("orders-0"),
            "{}:\n{shown}",
            file.display()
        );
        let is_marked = events.contains(&("m".into(), "pause".into()));
        assert_eq!(is_marked, *file == first, "{}: {events:?}", file.display());
    }
}
