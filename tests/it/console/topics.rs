//! The Topics screen on a simulated cluster: topics with settings, a broker that died, forms that change them; and on a scripted
//! cluster of many topics.

use super::fake::Scenario;
use super::{FakeConsole, dark, style_grid, theme};
use kafkarium_command::{ConsoleCommandOutcome, ProduceFormInput, parse_line};
use kafkarium_sim::interactive::InteractiveSim;
use kafkarium_sim::run::SimRun;
use kafkarium_tui::draw::draw_console;
use kafkarium_tui::driver::{CmdDispatchOutcome, execute_on_backend};
use kafkarium_tui::headline::sentence::HeadlineSeverity;
use kafkarium_tui::input::{KeyCode, KeyEvent, KeyModifiers};
use kafkarium_tui::model::Model;
use kafkarium_tui::msg::{Cmd, Msg};
use kafkarium_tui::numbers::format_count;
use kafkarium_tui::theme::{ColorDepth, Theme, ThemeName};
use kafkarium_tui::update::update;
use kafkarium_tui::{commands, screenshot};
use kafkarium_view::{ConsoleBackend, PartitionSeverity, TailId};
use ratatui::buffer::Buffer;
use ratatui::layout::Rect;
use std::sync::Arc;
use std::time::Duration;

/// A console on a simulated cluster.
pub struct SimulatedConsole {
    pub stage: InteractiveSim,
    pub model: Model,
    pub terminal_cmds: Vec<Cmd>,
    tail: Option<TailId>,
}

impl SimulatedConsole {
    /// A simulated cluster with three brokers, four topics and some load, on the Topics screen.
    pub fn new(theme: Theme, columns: u16, rows: u16) -> SimulatedConsole {
        let mut world = SimulatedConsole::on(InteractiveSim::new(SimRun::interactive(11, 3), 11), theme, columns, rows);
        world.execute("topic create orders --partitions 6 --replicas 3 --config min.insync.replicas=2 --config retention.ms=3600000");
        world.execute("topic create customers --partitions 3 --replicas 3 --config cleanup.policy=compact");
        world.execute("topic create clicks --partitions 4 --replicas 2 --config min.insync.replicas=1");
        world.execute("topic create audit.log --partitions 1 --replicas 1");
        world.execute("produce orders --rate 60/s");
        world.execute("produce clicks --rate 25/s");
        world.advance(6_000);
        world.keys("5");
        world
    }

    pub fn on(stage: InteractiveSim, theme: Theme, columns: u16, rows: u16) -> SimulatedConsole {
        let model = new_model(&stage, theme, columns, rows);
        SimulatedConsole { stage, model, terminal_cmds: Vec::new(), tail: None }
    }

    /// Another console on the same cluster at the same moment.
    pub fn reopen(self, theme: Theme, columns: u16, rows: u16) -> SimulatedConsole {
        let mut world = SimulatedConsole::on(self.stage, theme, columns, rows);
        world.refresh();
        world.keys("5");
        world.model.toasts.clear();
        world
    }

    pub fn execute(&mut self, line: &str) {
        let reply = self.stage.execute(parse_line(line).expect("a command"));
        assert!(reply.is_success(), "{line}: {reply:?}");
    }

    /// Sends a record by hand, as a form does.
    pub fn produce(&mut self, draft: &ProduceFormInput) {
        self.stage.produce(draft);
        let replies = self.stage.take_replies();
        assert!(replies.iter().all(|reply| matches!(reply.outcome, ConsoleCommandOutcome::Done { .. })), "{replies:?}");
    }

    pub fn advance(&mut self, milliseconds: u64) {
        for _ in 0..milliseconds / 50 {
            self.stage.advance(Duration::from_millis(50));
            while self.stage.advance(Duration::ZERO) {}
        }
        self.refresh();
    }

    /// Asks for pictures until the window is stable.
    pub fn refresh(&mut self) {
        for _ in 0..3 {
            let view = self.stage.view(&self.model.view_request());
            self.send(Msg::View(view));
            if let Some(tail) = self.tail {
                let batch = self.stage.poll_tail(tail, self.model.remaining_tail_capacity());
                self.send(Msg::Tail(batch));
            }
        }
    }

    pub fn send(&mut self, msg: Msg) {
        let mut queue = vec![msg];
        while let Some(msg) = queue.pop() {
            for cmd in update(&mut self.model, msg) {
                match execute_on_backend(&mut self.stage, cmd) {
                    CmdDispatchOutcome::Handled(response) => queue.extend(response),
                    CmdDispatchOutcome::Unhandled(Cmd::Read(request)) => {
                        self.tail = Some(self.stage.open_tail_reader(&request))
                    }
                    CmdDispatchOutcome::Unhandled(Cmd::CloseTail) => self.tail = None,
                    CmdDispatchOutcome::Unhandled(cmd) => self.terminal_cmds.push(cmd),
                }
            }
        }
        for reply in self.stage.take_replies() {
            self.send(Msg::Reply(reply));
        }
    }

    pub fn press(&mut self, code: KeyCode) {
        self.send(Msg::Key(KeyEvent::new(code, KeyModifiers::NONE)));
        self.refresh();
    }

    pub fn keys(&mut self, text: &str) {
        text.chars().for_each(|character| self.press(KeyCode::Char(character)));
    }

    pub fn buffer(&self) -> Buffer {
        let mut buffer = Buffer::empty(self.model.area);
        draw_console(&self.model, &self.model.view, &self.model.theme, self.model.area, &mut buffer);
        buffer
    }

    pub fn type_line(&mut self, text: &str) {
        self.keys(text);
        self.press(KeyCode::Enter);
    }

    /// Text and looks. How many happenings it took is none of the picture's business.
    pub fn snapshot(&self) -> String {
        let buffer = self.buffer();
        let steps = format_count(self.model.view.host.world.map_or(0, |world| world.steps));
        let text = screenshot::to_text(&buffer);
        let text = text.replace(&format!("step {steps} "), &format!("step {} ", "n".repeat(steps.chars().count())));
        format!("{text}\n{}", style_grid(&buffer))
    }

    pub fn text(&self) -> String {
        screenshot::to_text(&self.buffer())
    }
}

fn new_model(stage: &InteractiveSim, theme: Theme, columns: u16, rows: u16) -> Model {
    let palette = Arc::from(commands::palette_commands(stage.command_docs()));
    Model::new(theme, palette, Rect::new(0, 0, columns, rows))
}

/// The broker that leads `orders-0` is dead for three seconds.
fn after_leader_kill(theme: Theme, columns: u16, rows: u16) -> SimulatedConsole {
    let mut world = SimulatedConsole::new(theme, columns, rows);
    world.execute("kill leader of orders-0");
    world.advance(3_000);
    world.model.toasts.clear();
    world
}

macro_rules! assert_screen {
    ($name:literal, $world:expr) => {
        insta::assert_snapshot!($name, $world.snapshot());
    };
}

#[test]
fn topics_at_every_breakpoint_and_theme() {
    assert_screen!("topics_200x60", SimulatedConsole::new(dark(), 200, 60));
    let mut world = after_leader_kill(dark(), 80, 24);
    assert_screen!("topics_80x24", world);
    let ascii = Theme { ascii: true, ..theme(ThemeName::Mono) };
    for (name, theme, columns, rows) in [
        ("topics_120x36", dark(), 120, 36),
        ("topics_160x45", dark(), 160, 45),
        ("topics_light", theme(ThemeName::Light), 120, 36),
        ("topics_high_contrast", theme(ThemeName::HighContrast), 120, 36),
        ("topics_16_colours", dark().with_color_depth(ColorDepth::Ansi16), 120, 36),
        ("topics_no_colour_ascii", ascii, 80, 24),
    ] {
        world = world.reopen(theme, columns, rows);
        insta::assert_snapshot!(name, world.snapshot());
    }
}

#[test]
fn forms_of_topics_judge_and_preview() {
    let mut world = after_leader_kill(dark(), 160, 45);
    world.keys("n");
    world.keys("orders.eu");
    for keys in ["", "", "", "", "90m", "segment.bytes=ten"] {
        world.press(KeyCode::Tab);
        world.keys(keys);
    }
    let text = world.text();
    assert!(text.contains("create (fix settings)") && text.contains("1 h 30 m"), "{text}");
    assert_screen!("topics_new_160x45", world);
    let mut world = SimulatedConsole::new(dark(), 80, 24);
    world.keys("jj");
    world.keys("e");
    world.press(KeyCode::Backspace);
    world.keys("9");
    assert_screen!("topics_alter_80x24", world);
}

#[test]
fn a_topic_is_altered_by_the_form_and_the_screen_shows_it() {
    let mut world = SimulatedConsole::new(dark(), 120, 36);
    world.keys("gjj");
    let name = world.model.topics.list.selected.clone().expect("a topic is selected");
    assert_eq!(&*name, "customers");
    world.press(KeyCode::Char('e'));
    world.press(KeyCode::Backspace);
    world.keys("5");
    world.press(KeyCode::Enter);
    assert!(world.text().contains("partitions can't be taken away"), "{}", world.text());
    world.keys("D");
    world.advance(1_000);
    let detail = world.model.view.topics.as_ref().and_then(|topics| topics.detail.as_ref()).expect("a topic");
    assert_eq!((&detail.row.name, detail.row.partitions), (&name, 5));
    // A setting, from its row.
    world.press(KeyCode::Tab);
    world.keys("G");
    world.press(KeyCode::Char('e'));
    assert!(world.text().contains("clean.leader.election.enable=false"), "{}", world.text());
}

#[test]
fn a_setting_whose_field_is_emptied_is_the_clusters_again() {
    let mut world = SimulatedConsole::new(dark(), 120, 36);
    let own = |world: &SimulatedConsole| {
        let topics = world.model.view.topics.as_ref().expect("topics");
        topics.detail.as_ref().map(|detail| (detail.row.name.to_string(), detail.row.changed))
    };
    // The second one has no retention of its own to give back.
    for (name, before, after) in [("orders", 2, 1), ("customers", 1, 1)] {
        world.keys("g/");
        world.type_line(name);
        assert_eq!(own(&world), Some((name.to_owned(), before)));
        world.keys("e");
        (0..3).for_each(|_| world.press(KeyCode::Tab));
        (0..12).for_each(|_| world.press(KeyCode::Backspace));
        world.press(KeyCode::Enter);
        // The cluster's retention is not shorter, so there is no question.
        world.advance(1_000);
        assert!(world.model.overlays.is_empty(), "{}", world.text());
        assert!(
            world.model.toasts.iter().all(|toast| toast.level == HeadlineSeverity::Good),
            "{:?}",
            world.model.toasts
        );
        assert_eq!(own(&world), Some((name.to_owned(), after)));
        world.press(KeyCode::Esc);
        world.press(KeyCode::Esc);
    }
}

#[test]
fn no_size_is_too_odd_for_topics() {
    let mut world = SimulatedConsole::new(dark(), 60, 16);
    for (columns, rows) in [(60, 16), (61, 17), (70, 20), (99, 29), (100, 16), (140, 30), (300, 90)] {
        world = world.reopen(dark(), columns, rows);
        for keys in ["", "i", "j", "G"] {
            world.keys(keys);
            assert!(world.text().contains("TOPIC"), "{columns}x{rows}\n{}", world.text());
        }
        world.press(KeyCode::Tab);
        world.keys("G");
        world.keys("e");
        assert!(world.text().contains("Alter"), "{columns}x{rows}\n{}", world.text());
    }
}

#[test]
fn the_worst_topic_is_on_top_and_counts_are_the_metadatas() {
    let world = after_leader_kill(dark(), 120, 36);
    let topics = world.model.view.topics.as_ref().expect("topics");
    let orders = topics.rows.iter().find(|row| &*row.name == "orders").expect("orders");
    assert_eq!((orders.partitions, orders.replicas, orders.min_isr, orders.changed), (6, 3, 2, 2));
    assert_eq!(orders.under_replicated, 6, "every partition has a copy on each of three brokers");
    assert!(orders.bytes > Some(0) && orders.records_per_s > 30 && !orders.rate_history.is_empty(), "{orders:?}");
    assert!(topics.rows.is_sorted_by_key(|row| row.severity));
    assert_ne!(topics.rows[0].severity, PartitionSeverity::Healthy);
    assert_eq!(topics.own.partitions, topics.rows.iter().map(|row| row.partitions).sum::<u32>());
    assert_eq!(topics.rows.iter().find(|row| &*row.name == "customers").expect("it").cleanup, "compact");
}

#[test]
fn keys_of_the_screen_open_partitions_and_dialogs() {
    let mut world = SimulatedConsole::new(dark(), 120, 36);
    world.keys("/cust");
    assert_eq!(world.model.view.topics.as_ref().map(|topics| topics.total), Some(1));
    world.press(KeyCode::Enter);
    world.press(KeyCode::Enter);
    let text = world.text();
    assert!(text.contains("customers-2") && !text.contains("orders-0"), "its partitions on the Cluster screen\n{text}");
    world.keys("5D");
    assert!(world.text().contains("Delete topic customers?"), "{}", world.text());
    world.press(KeyCode::Esc);
    world.press(KeyCode::Esc);
    assert!(world.text().contains("orders"), "Esc first ends the filter\n{}", world.text());
    world.keys("p");
    assert!(world.text().contains("Produce"), "{}", world.text());
}

/// Keys come faster than pictures: what is done is done to the topic that was selected, not to the one that is still shown.
#[test]
fn keys_act_on_what_they_selected() {
    let typed = |keys: &str| {
        let mut world = SimulatedConsole::new(dark(), 120, 36);
        for key in keys.chars() {
            world.send(Msg::Key(KeyEvent::new(KeyCode::Char(key), KeyModifiers::NONE)));
        }
        world.refresh();
        world
    };
    let world = typed("jb");
    assert_eq!(world.model.records.as_ref().map(|messages| &*messages.topic), Some("clicks"));
    assert!(typed("jjD").text().contains("Delete topic customers?"));
    let text = typed("jje").text();
    assert!(text.contains("Alter customers"), "{text}");
}

#[test]
fn the_selection_goes_through_more_topics_than_fit_and_keeps_its_name() {
    let mut console = FakeConsole::new(Scenario::Large, dark(), 120, 36);
    console.keys("5G");
    console.refresh();
    assert_eq!(console.model.topics.list.selected.as_deref(), Some("team-499"));
    assert!(console.text().contains("team-499"));
    console.keys("gj");
    assert_eq!(console.model.topics.list.selected.as_deref(), Some("team-001"));
}
