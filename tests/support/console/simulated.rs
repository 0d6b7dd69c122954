//! Consoles without a terminal on a simulated cluster, whose state after a seed and some commands
//! is the same on every machine.

use super::style_grid;
use kafkarium_command::{ConsoleCommandOutcome, ProduceFormInput, parse_line};
use kafkarium_sim::interactive::InteractiveSim;
use kafkarium_sim::run::SimRun;
use kafkarium_sim::world::NodeCounts;
use kafkarium_tui::draw::draw_console;
use kafkarium_tui::driver::{CmdDispatchOutcome, OpenTails, execute_on_backend};
use kafkarium_tui::input::{KeyCode, KeyEvent, KeyModifiers};
use kafkarium_tui::model::Model;
use kafkarium_tui::msg::{Cmd, Msg};
use kafkarium_tui::numbers::format_count;
use kafkarium_tui::theme::{Theme, ThemeName};
use kafkarium_tui::update::update;
use kafkarium_tui::{commands, screenshot};
use kafkarium_view::{
    ConsoleBackend, ConsoleCommandReply, PartitionName, TailDirection, TruncationStage,
};
use ratatui::buffer::Buffer;
use ratatui::layout::Rect;
use std::sync::Arc;
use std::time::Duration;

/// A simulated cluster with a steady load, on consoles of two sizes.
pub struct SimConsoles {
    pub stage: InteractiveSim,
    pub consoles: Vec<Model>,
    now_ms: u64,
}

impl SimConsoles {
    pub fn new(seed: u64) -> SimConsoles {
        SimConsoles::with_controllers(seed, 0)
    }

    pub fn with_controllers(seed: u64, dedicated_controllers: u8) -> SimConsoles {
        let stage = InteractiveSim::new(
            SimRun::interactive(seed, NodeCounts { brokers: 3, dedicated_controllers }),
            seed,
        );
        let console = |(columns, rows)| {
            let palette = Arc::from(commands::palette_commands(stage.command_docs()));
            Model::new(Theme::new(ThemeName::Dark), palette, Rect::new(0, 0, columns, rows))
        };
        let consoles = [(80, 24), (160, 45)].into_iter().map(console).collect();
        let mut sim = SimConsoles { stage, consoles, now_ms: 0 };
        sim.execute("topic create orders --partitions 3 --replicas 3");
        sim.execute("produce orders --rate 50/s");
        sim.advance(4_000);
        sim
    }

    pub fn execute(&mut self, line: &str) -> String {
        let reply = self.stage.execute(parse_line(line).expect("a command"));
        assert!(reply.is_success(), "{line}: {reply:?}");
        format!("{reply:?}")
    }

    /// The text of the open explanation.
    pub fn explanation(&self) -> String {
        format!("{:?}", self.consoles[0].view.explanation)
    }

    /// Real time passes in small pieces, and pictures are drawn as they are for a user.
    pub fn advance(&mut self, milliseconds: u64) {
        for _ in 0..milliseconds / 50 {
            self.stage.advance(Duration::from_millis(50));
            while self.stage.advance(Duration::ZERO) {}
            self.now_ms += 50;
            self.refresh();
        }
    }

    pub fn refresh(&mut self) {
        for model in &mut self.consoles {
            update(model, Msg::Tick(self.now_ms));
            refresh_view(model, &mut self.stage);
        }
    }

    /// The leader of a partition on the screen.
    pub fn leader_of(&mut self, topic: &str, partition: i32) -> i32 {
        self.refresh();
        let name = PartitionName::new(topic, partition);
        let rows = &self.consoles[0].view.rows.rows;
        rows.iter().find(|row| row.name == name).and_then(|row| row.leader).expect("a leader").0
    }

    /// Presses one key a character on every console.
    pub fn keys(&mut self, text: &str) {
        for character in text.chars() {
            for model in &mut self.consoles {
                update(
                    model,
                    Msg::Key(KeyEvent::new(KeyCode::Char(character), KeyModifiers::NONE)),
                );
            }
            self.refresh();
        }
    }

    /// Closes what is open on every console.
    pub fn press_escape(&mut self) {
        for model in &mut self.consoles {
            update(model, Msg::Key(KeyEvent::new(KeyCode::Esc, KeyModifiers::NONE)));
        }
        self.refresh();
    }

    /// Looks inside a partition on every console.
    pub fn open_partition(&mut self, topic: &str, partition: i32) {
        for model in &mut self.consoles {
            model.cluster.list.selected = Some(PartitionName::new(topic, partition));
        }
        self.keys("2");
    }

    /// Passes time until a truncation of the displayed partition reaches a stage.
    pub fn advance_to_stage(&mut self, stage: TruncationStage) {
        for _ in 0..600 {
            let xray = self.consoles[0].view.partition_detail.as_ref();
            let truncation = xray.and_then(|xray| xray.truncation.as_ref());
            if truncation.is_some_and(|truncation| truncation.stage == stage) {
                return;
            }
            self.advance(50);
        }
        panic!("no {stage:?}:\n{}", self.screens());
    }

    /// The moment that is shown.
    pub fn at_ms(&mut self) -> u64 {
        self.refresh();
        self.consoles[0].view.at_ms
    }

    /// The pictures, the small one first.
    pub fn screens(&mut self) -> String {
        self.refresh();
        let render = |model: &Model| {
            let mut buffer = Buffer::empty(model.area);
            draw_console(model, &model.view, &model.theme, model.area, &mut buffer);
            // The number of events does not belong to the picture.
            let steps = kafkarium_tui::numbers::format_count(
                model.view.host.world.map_or(0, |world| world.steps),
            );
            let text = screenshot::to_text(&buffer);
            text.replace(
                &format!("step {steps} "),
                &format!("step {} ", "n".repeat(steps.chars().count())),
            )
        };
        self.consoles.iter().map(render).collect::<Vec<_>>().join("\n")
    }
}

/// Gives a console the present view. A view can change the selection, and so the request.
pub fn refresh_view(model: &mut Model, stage: &mut InteractiveSim) {
    for _ in 0..3 {
        let request = model.view_request();
        update(model, Msg::View(stage.view(&request)));
        if model.view_request() == request {
            break;
        }
    }
}

/// A console on a simulated cluster.
pub struct SimulatedConsole {
    pub stage: InteractiveSim,
    pub model: Model,
    pub terminal_cmds: Vec<Cmd>,
    /// The replies to the commands that the console has submitted.
    pub replies: Vec<ConsoleCommandReply>,
    tails: OpenTails,
}

impl SimulatedConsole {
    /// A simulated cluster with three brokers, four topics and some load, on the Topics screen.
    pub fn new(theme: Theme, columns: u16, rows: u16) -> SimulatedConsole {
        let mut world = SimulatedConsole::on(
            InteractiveSim::new(SimRun::interactive(11, 3), 11),
            theme,
            columns,
            rows,
        );
        world.execute("topic create orders --partitions 6 --replicas 3 --config min.insync.replicas=2 --config retention.ms=3600000");
        world.execute(
            "topic create customers --partitions 3 --replicas 3 --config cleanup.policy=compact",
        );
        world.execute(
            "topic create clicks --partitions 4 --replicas 2 --config min.insync.replicas=1",
        );
        world.execute("topic create audit.log --partitions 1 --replicas 1");
        world.execute("produce orders --rate 60/s");
        world.execute("produce clicks --rate 25/s");
        world.advance(6_000);
        world.keys("5");
        world
    }

    pub fn on(stage: InteractiveSim, theme: Theme, columns: u16, rows: u16) -> SimulatedConsole {
        let model = new_model(&stage, theme, columns, rows);
        SimulatedConsole {
            stage,
            model,
            terminal_cmds: Vec::new(),
            replies: Vec::new(),
            tails: OpenTails::default(),
        }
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
        assert!(
            replies.iter().all(|reply| matches!(reply.outcome, ConsoleCommandOutcome::Done { .. })),
            "{replies:?}"
        );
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
            self.poll_tails();
        }
    }

    /// Passes on the records that the viewer has requested.
    pub fn poll_tails(&mut self) {
        for direction in TailDirection::BOTH {
            if let Some(batch) = self.tails.poll(&mut self.stage, &self.model, direction) {
                self.send(Msg::Tail(batch));
            }
        }
    }

    /// Executes a request of the console, and returns the response if there is one at once.
    pub fn dispatch(&mut self, cmd: Cmd) -> Option<Msg> {
        match execute_on_backend(&mut self.stage, cmd) {
            CmdDispatchOutcome::Handled(response) => response,
            CmdDispatchOutcome::Unhandled(cmd) => {
                self.terminal_cmds.extend(self.tails.execute(&mut self.stage, cmd));
                None
            }
        }
    }

    pub fn send(&mut self, msg: Msg) {
        let mut queue = vec![msg];
        while let Some(msg) = queue.pop() {
            for cmd in update(&mut self.model, msg) {
                queue.extend(self.dispatch(cmd));
            }
        }
        for reply in self.stage.take_replies() {
            self.replies.push(reply.clone());
            self.send(Msg::Reply(reply));
        }
        if let Some((line, reply)) = self.stage.reader().poll_read_only_reply() {
            self.send(Msg::QueryReply(line, reply));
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
        draw_console(
            &self.model,
            &self.model.view,
            &self.model.theme,
            self.model.area,
            &mut buffer,
        );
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
        let text = text.replace(
            &format!("step {steps} "),
            &format!("step {} ", "n".repeat(steps.chars().count())),
        );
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
