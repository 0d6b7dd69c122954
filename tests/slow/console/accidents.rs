//! Nothing changes by accident, for every command at `:` and the first item of every menu.

use kafkarium_command::{command_docs, parse_line};
use kafkarium_sim::interactive::InteractiveSim;
use kafkarium_sim::run::SimRun;
use kafkarium_tui::commands;
use kafkarium_tui::driver::{CmdDispatchOutcome, execute_on_backend};
use kafkarium_tui::input::{KeyCode, KeyEvent, KeyModifiers};
use kafkarium_tui::model::{Model, Screen};
use kafkarium_tui::msg::{Cmd, Msg};
use kafkarium_tui::overlays::Dialog;
use kafkarium_tui::theme::{Theme, ThemeName};
use kafkarium_tui::update::update;
use kafkarium_view::{ConsoleBackend, GroupsViewParameters, TopicsViewRequest, ViewRequest};
use ratatui::layout::Rect;
use std::collections::{BTreeSet, VecDeque};
use std::sync::Arc;
use std::time::Duration;

/// A simulated cluster with a load and a group, and a console whose keys really act on it.
struct SimConsole {
    stage: InteractiveSim,
    model: Model,
    /// All changes of the cluster, a file or the console itself.
    changes: Vec<Cmd>,
}

impl SimConsole {
    fn new(columns: u16, rows: u16) -> SimConsole {
        let stage = InteractiveSim::new(SimRun::interactive(7, 3), 7);
        let palette = Arc::from(commands::palette_commands(stage.command_docs()));
        let model =
            Model::new(Theme::new(ThemeName::Dark), palette, Rect::new(0, 0, columns, rows));
        let mut world = SimConsole { stage, model, changes: Vec::new() };
        for line in [
            "topic create orders --partitions 3 --replicas 3",
            "produce orders --rate 20/s",
            "consume orders --group billing --name reader",
            "link delay 1 2 5ms",
        ] {
            let reply = world.stage.execute(parse_line(line).expect("a command"));
            assert!(reply.is_success(), "{line}: {reply:?}");
        }
        world.stage.advance(Duration::from_millis(3_000));
        while world.stage.advance(Duration::ZERO) {}
        world.refresh();
        world
    }

    fn refresh(&mut self) {
        for _ in 0..2 {
            let view = self.stage.view(&self.model.view_request());
            update(&mut self.model, Msg::View(view));
        }
    }

    fn send(&mut self, msg: Msg) {
        let mut queue = VecDeque::from([msg]);
        while let Some(msg) = queue.pop_front() {
            for cmd in update(&mut self.model, msg) {
                let acts = match &cmd {
                    Cmd::Submit(line) => {
                        !parse_line(line).is_ok_and(|command| command.is_read_only())
                    }
                    Cmd::Produce(_)
                    | Cmd::Quit
                    | Cmd::SaveLesson { .. }
                    | Cmd::SaveRecording(_)
                    | Cmd::Record(_) => true,
                    _ => false,
                };
                self.changes.extend(acts.then(|| cmd.clone()));
                if let CmdDispatchOutcome::Handled(response) =
                    execute_on_backend(&mut self.stage, cmd)
                {
                    queue.extend(response);
                }
            }
        }
        drop(self.stage.take_replies());
    }

    fn press(&mut self, code: KeyCode) {
        self.send(Msg::Key(KeyEvent::new(code, KeyModifiers::NONE)));
    }

    /// Everything that a command could change, as text. The cluster's time is paused meanwhile.
    fn cluster_state(&mut self) -> String {
        let request = ViewRequest {
            row_count: 200,
            groups: Some(GroupsViewParameters { row_count: 50, ..GroupsViewParameters::default() }),
            topics: Some(TopicsViewRequest { row_count: 50, ..TopicsViewRequest::default() }),
            ..ViewRequest::default()
        };
        let view = self.stage.view(&request);
        let brokers: Vec<_> =
            view.brokers.iter().map(|card| (card.id, &card.state, &card.faults)).collect();
        format!(
            "{} {brokers:?} {:?} {:?} {:?} {:?}",
            view.at_ms, view.faults, view.rows, view.topics, view.groups
        )
    }
}

/// Every prefix of the name of a command, and of each word in it.
fn command_prefixes() -> BTreeSet<String> {
    let names = command_docs().into_iter().map(|doc| doc.name);
    let words = names.flat_map(|name| {
        name.split(' ').map(str::to_owned).chain([name.clone()]).collect::<Vec<_>>()
    });
    words
        .flat_map(|word| (1..=word.len()).map(|end| word[..end].to_owned()).collect::<Vec<_>>())
        .collect()
}

#[test]
fn an_incomplete_command_runs_nothing() {
    let mut world = SimConsole::new(80, 24);
    let before = world.cluster_state();
    let prefixes: Vec<String> =
        command_prefixes().into_iter().filter(|text| parse_line(text).is_err()).collect();
    assert!(prefixes.len() > 300, "only {} beginnings", prefixes.len());
    for text in prefixes {
        world.model.overlays.clear();
        world.press(KeyCode::Char(':'));
        // As it is typed: a paste gives the same line in one piece.
        world.send(Msg::Paste(text.clone()));
        world.press(KeyCode::Enter);
        assert_eq!(world.changes, [], "{text}");
        assert!(
            !matches!(world.model.overlays.last(), Some(Dialog::Confirm(_))),
            "{text} is asked for"
        );
    }
    assert_eq!(world.cluster_state(), before);
}

#[test]
fn the_first_item_of_every_menu_is_harmless_or_shows_a_preview() {
    let mut world = SimConsole::new(80, 24);
    let before = world.cluster_state();
    let mut menus = BTreeSet::new();
    for &screen in Screen::ALL {
        for tabs in 0..3 {
            for opens in [KeyCode::Enter, KeyCode::Char('x'), KeyCode::Char('X')] {
                if (screen, opens) == (Screen::Faults, KeyCode::Char('X')) {
                    // There it opens no menu: it cuts the selected link.
                    continue;
                }
                world.model.screen = screen;
                world.refresh();
                world.press(opens);
                if matches!(world.model.overlays.last(), Some(Dialog::Menu(_))) {
                    menus.insert((screen, tabs, format!("{opens:?}")));
                    world.press(KeyCode::Enter);
                }
                assert_eq!(world.changes, [], "{} {tabs} {opens:?}", screen.name());
                world.model.overlays.clear();
                // The preview is discarded: a second `↵` would run the action.
                world.model.pending_confirm = None;
            }
            world.press(KeyCode::Tab);
        }
    }
    assert!(menus.len() > 8, "{menus:?}");
    assert_eq!(world.cluster_state(), before);
}
