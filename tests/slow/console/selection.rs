//! A key acts on what is highlighted. The tests read the highlight from the drawn frame, as a user
//! does, and not from the model.

use crate::support::console::simulated::SimulatedConsole;
use crate::support::console::{assert_shows, dark};
use crate::support::sweep_size;
use kafkarium_base::prng::Prng;
use kafkarium_command::parse_line;
use kafkarium_sim::interactive::InteractiveSim;
use kafkarium_sim::run::SimRun;
use kafkarium_tui::driver::{CmdDispatchOutcome, execute_on_backend};
use kafkarium_tui::input::{KeyCode, KeyModifiers, MouseButton, MouseEvent, MouseEventKind};
use kafkarium_tui::model::Screen;
use kafkarium_tui::msg::{Cmd, Msg};
use kafkarium_tui::overlays::Dialog;
use kafkarium_tui::update::update;
use kafkarium_view::{ClusterView, ConsoleBackend};
use std::collections::BTreeSet;
use std::sync::Arc;

/// How many topics and idle groups there are, and how many consumers, users and faults.
const MANY: u64 = 26;
const FEW: u64 = 3;

/// The lines that create and remove an item of each kind. No name is a part of another.
fn item_commands(number: u64) -> [[String; 2]; 5] {
    let few = number % FEW;
    [
        [
            format!("topic create topic{number:02} --partitions 2 --replicas 2"),
            format!("topic delete topic{number:02}"),
        ],
        [
            format!("group reset group{number:02} work --to earliest --execute"),
            format!("group delete group{number:02}"),
        ],
        [
            format!("consume work --group crew --name reader{few}"),
            format!("consume stop reader{few}"),
        ],
        [
            format!("quota set --user user{few} producer_byte_rate=9000"),
            format!("quota remove producer_byte_rate --user user{few}"),
        ],
        [format!("clock skew {} +1s", few + 1), format!("clock skew {} +0s", few + 1)],
    ]
}

fn empty_console() -> SimulatedConsole {
    SimulatedConsole::on(InteractiveSim::new(SimRun::interactive(3, 4), 3), dark(), 120, 35)
}

fn console_with(count: u64) -> SimulatedConsole {
    let mut console = empty_console();
    console.execute("topic create work --partitions 3 --replicas 2");
    for number in 0..count {
        let kinds = if number < FEW { usize::MAX } else { 2 };
        for [create, _] in item_commands(number).iter().take(kinds) {
            console.execute(create);
        }
    }
    console.advance(4_000);
    console
}

fn key(character: char) -> Msg {
    let code = match character {
        '\n' => KeyCode::Enter,
        '\t' => KeyCode::Tab,
        '<' => KeyCode::BackTab,
        '~' => KeyCode::Esc,
        other => KeyCode::Char(other),
    };
    Msg::Key(code.into())
}

fn click(button: MouseButton, row: usize) -> Msg {
    let kind = MouseEventKind::Down(button);
    Msg::Mouse(MouseEvent { kind, column: 5, row: row as u16, modifiers: KeyModifiers::NONE })
}

/// Clicks the first row below the headline that has a name.
fn click_on(console: &mut SimulatedConsole, button: MouseButton, name: &str) {
    let screen = console.text();
    let row = screen.lines().enumerate().skip(3).find(|(_, row)| row.contains(name));
    console.send(click(button, row.unwrap_or_else(|| panic!("no {name} in\n{screen}")).0));
    console.refresh();
}

/// Sends a message, and returns the commands that it leads to instead of running them.
fn intercept(console: &mut SimulatedConsole, msg: Msg) -> Vec<String> {
    let mut lines = Vec::new();
    let mut queue = vec![msg];
    while let Some(msg) = queue.pop() {
        for cmd in update(&mut console.model, msg) {
            if let Cmd::Submit(line) = cmd {
                lines.push(line);
            } else if let CmdDispatchOutcome::Handled(response) =
                execute_on_backend(&mut console.stage, cmd)
            {
                queue.extend(response);
            }
        }
    }
    lines
}

fn commands_of(console: &mut SimulatedConsole, keys: &str) -> Vec<String> {
    keys.chars().flat_map(|character| intercept(console, key(character))).collect()
}

/// What a frame marks as selected: rows, brokers in brackets, and titles that name one item.
fn highlights(screen: Screen, frame: &str) -> String {
    let mut marked = Vec::new();
    for row in frame.lines().skip(3) {
        marked.extend(row.split_once('▍').map(|(_, rest)| rest));
        marked.extend(row.split_once("‹ ").and_then(|(_, rest)| rest.split(' ').next()));
        if screen == Screen::Cluster {
            marked
                .extend(row.find('[').zip(row.find(']')).and_then(|(from, to)| row.get(from..=to)));
        }
        if row.contains('─') {
            marked.extend(row.find("Broker ").and_then(|from| row[from..].split('─').next()));
        }
    }
    marked.join("\n").to_lowercase()
}

/// The kind of item that a command acts on, and the texts of which one has to be highlighted.
fn target_of(line: &str) -> Option<(&str, Vec<String>)> {
    match Vec::from_iter(line.split(' '))[..] {
        ["kill" | "restart" | "suspend" | "powerloss", id] => {
            Some(("broker", vec![format!("broker {id}"), format!("{id}]")]))
        }
        [kind @ ("topic" | "group" | "consume"), _, name, ..] | [kind @ "quota", .., name] => {
            let shown = if kafkarium_view::is_internal(name) { "internal" } else { name };
            Some((kind, vec![name.to_owned(), shown.to_owned()]))
        }
        ["clock", "skew", id, _] => Some(("fault", vec![format!("clock of {id}")])),
        _ => None,
    }
}

/// A user who acts at random, while items come and go and views arrive late.
struct RandomUser {
    console: SimulatedConsole,
    rng: Prng,
    /// The highlights of the last frame without a dialog, or the row that was clicked in it.
    highlighted: String,
    late_view: Option<Arc<ClusterView>>,
    /// The seed and the steps, for the message of a failure.
    history: Vec<String>,
    /// The screens and kinds of the commands that were checked.
    checked: BTreeSet<String>,
}

impl RandomUser {
    fn step(&mut self) {
        const PLACES: [&str; 11] =
            ["1", "1<", "1<jjj", "2", "4", "4g\t", "5", "5\t", "0<", "7<", "1b"];
        const MOVES: [&str; 14] =
            ["j", "jj", "k", "g", "G", "l", "h", "\t", "s", "I", "/1\n", "/r\n", "/none\n", "~"];
        const ACTIONS: [&str; 10] = ["K", "S", "Q", "R", "OO", "DD", "ED", "xDD", "xK", "xe"];

        self.type_one_of(&PLACES);
        for _ in 0..4 {
            match self.rng.next_below(6) {
                0 => self.click(MouseButton::Left),
                1 => self.click(MouseButton::Right),
                2 => {
                    let columns = self.rng.next_between(100, 130) as u16;
                    let rows = self.rng.next_between(20, 40) as u16;
                    self.history.push(format!("{columns}x{rows}"));
                    self.input(Msg::Resize(columns, rows));
                }
                3 => {}
                _ => self.type_one_of(&MOVES),
            }
            self.type_one_of(&ACTIONS);
            self.console.model.overlays.clear();
        }
    }

    fn type_one_of(&mut self, series: &[&str]) {
        for character in self.rng.choose(series).expect("a series").chars() {
            self.history.push(format!("{character:?}"));
            self.input(key(character));
        }
    }

    fn click(&mut self, button: MouseButton) {
        let frame = self.console.text();
        let is_item = |row: &str| {
            let start: String = row.chars().take(12).collect();
            !row.contains('─')
                && ["topic", "group", "reader", "user"]
                    .iter()
                    .any(|kind| (0..3).any(|digit| start.contains(&format!("{kind}{digit}"))))
        };
        let rows = Vec::from_iter(
            frame.lines().enumerate().filter(|(_, row)| is_item(row) && !row.contains('‹')),
        );
        let Some((index, row)) = self.rng.choose(&rows).copied() else { return };

        self.history.push(format!("{button:?} click on {}", row.trim()));
        intercept(&mut self.console, click(button, index));
        self.highlighted =
            format!("{row}\n{}", highlights(self.console.model.screen, &frame.replace('▍', " ")));
        self.let_cluster_act();
    }

    fn input(&mut self, msg: Msg) {
        let screen = self.console.model.screen;
        let frame = self.console.text();
        if self.console.model.overlays.is_empty() {
            self.highlighted = highlights(screen, &frame);
        }

        for line in intercept(&mut self.console, msg) {
            let Some((kind, texts)) = target_of(&line) else { continue };
            assert!(
                texts.iter().any(|text| self.highlighted.contains(text)),
                "`{line}` is not about\n{}\nin\n{frame}\nafter {}",
                self.highlighted,
                self.history.join(" ")
            );
            self.checked.insert(format!("{screen:?} {kind}"));
        }

        // A form shows its own target, and would take the next keys as text.
        self.console.model.overlays.retain(|dialog| !matches!(dialog, Dialog::Form(_)));
        self.let_cluster_act();
    }

    /// Between two inputs an item can appear or vanish, and the view can be new, old or missing.
    fn let_cluster_act(&mut self) {
        if self.rng.chance(1, 8) {
            let all = Vec::from_iter((0..MANY).flat_map(item_commands));
            let is_highlighted = |[_, remove]: &&[String; 2]| {
                target_of(remove).is_some_and(|(_, texts)| self.highlighted.contains(&texts[0]))
            };
            let line = match all.iter().find(is_highlighted) {
                Some([_, remove]) if self.rng.chance(1, 3) => remove,
                _ => &self.rng.choose(&all).expect("an item")[0],
            };

            // It fails if the item exists already, or is gone already.
            self.history.push(format!("`{line}`"));
            self.console.stage.execute(parse_line(line).expect("a command"));
            self.console.advance(300);
        }

        self.console.send(Msg::Tick(self.console.model.now_ms + 1_000));
        if self.rng.chance(1, 4) {
            self.history.push("late".to_owned());
            let view = self.console.stage.view(&self.console.model.view_request());
            if let Some(older) = self.late_view.replace(view) {
                self.console.send(Msg::View(older));
            }
        } else {
            self.late_view = None;
            self.console.refresh();
        }
    }
}

#[test]
fn every_command_names_what_the_last_frame_highlighted_or_what_was_clicked() {
    let mut checked = BTreeSet::new();
    for seed in 0..sweep_size(2, 20) {
        let mut user = RandomUser {
            console: console_with(MANY),
            rng: Prng::new(seed),
            highlighted: String::new(),
            late_view: None,
            history: vec![format!("seed {seed}:")],
            checked,
        };
        (0..60).for_each(|_| user.step());
        checked = user.checked;
    }

    let on_cluster = ["Cluster broker", "Cluster topic", "Cluster group", "Cluster consume"];
    for case in on_cluster.into_iter().chain([
        "Partition broker",
        "Groups group",
        "Topics topic",
        "Access quota",
    ]) {
        assert!(checked.contains(case), "no command of {case} among {checked:?}");
    }
}

#[test]
fn a_right_click_offers_the_actions_of_its_row() {
    let mut console = console_with(FEW);
    for (tab, kind) in [("1", "group"), ("4", "group"), ("5", "topic")] {
        console.keys(tab);
        click_on(&mut console, MouseButton::Right, &format!("{kind}01"));
        assert_eq!(commands_of(&mut console, "DD"), [format!("{kind} delete {kind}01")]);
    }
}

#[test]
fn the_neighbour_follows_a_client_and_after_the_last_one_a_key_only_shows_its_effect() {
    for (harmful, line) in [("K", "kill 1"), ("S", "suspend 1"), ("R", "restart 1")] {
        let mut console = console_with(2);
        click_on(&mut console, MouseButton::Left, "reader0");
        for name in ["reader0", "reader1"] {
            assert_eq!(commands_of(&mut console, "K"), [format!("consume kill {name}")]);
            console.execute(&format!("consume kill {name}"));
            console.send(Msg::Tick(console.model.now_ms + 2_000));
            console.advance(500);
        }

        assert_eq!(commands_of(&mut console, harmful), [""; 0]);
        assert_shows(&console.text(), &["The selection has moved", line]);
        assert_eq!(commands_of(&mut console, harmful), [line]);
    }
}

#[test]
fn a_confirmation_or_a_menu_ends_with_its_item_and_the_neighbour_is_selected() {
    for (tab, kind, row) in [
        ("1", "topic", "topic01-1"),
        ("1", "group", "group01"),
        ("4", "group", "group01"),
        ("5", "topic", "topic01"),
    ] {
        let mut console = console_with(FEW);
        console.send(Msg::Resize(120, 50));
        console.keys(tab);
        click_on(&mut console, MouseButton::Left, row);
        console.keys(if tab == "5" { "x" } else { "D" });

        console.execute(&format!("{kind} delete {kind}00"));
        console.advance(1_000);
        assert_eq!(console.model.overlays.len(), 1, "another item does not end it");

        console.execute(&format!("{kind} delete {kind}01"));
        console.advance(1_000);
        assert_shows(&console.text(), &[&format!("The {kind} {kind}01 is no longer listed")]);
        assert_eq!(commands_of(&mut console, "D"), [""; 0]);
        assert_shows(&console.text(), &[&format!("Delete {kind} {kind}02?")]);
    }
}

#[test]
fn the_selected_row_stays_visible_when_groups_take_its_room() {
    let mut console = empty_console();
    (0..MANY).for_each(|number| console.execute(&item_commands(number)[0][0]));
    console.execute("topic create work --partitions 1");
    console.advance(500);
    console.keys("G");

    (0..4).for_each(|number| console.execute(&item_commands(number)[1][0]));
    console.advance(1_000);
    assert_shows(&console.text(), &["group03", "▍▸ work"]);
}

#[test]
fn a_tab_opens_its_list_and_a_success_leaves_escape_to_the_screen() {
    let mut console = console_with(1);
    for way_back in ["5", "15"] {
        console.type_line("1c");
        assert!(console.model.records.is_some());
        console.keys(way_back);
        assert_shows(&console.text(), &["PARTITIONS", "topic00", "work"]);
    }

    for is_ok in [true, false] {
        console.keys("b");
        console.send(Msg::Notice { is_ok, text: "A result".into() });
        console.press(KeyCode::Esc);
        assert_eq!(console.model.records.is_none(), is_ok);
    }
}

#[test]
fn only_the_user_selects_the_topic_of_the_schema_registry() {
    for tab in ["1", "5"] {
        let mut console = empty_console();
        console.execute("topic create _schemas --partitions 1");
        console.advance(500);
        console.keys(tab);
        assert_eq!(commands_of(&mut console, "DD"), [""; 0]);

        console.execute("topic create work --partitions 1");
        console.advance(500);
        assert_eq!(commands_of(&mut console, "DD"), ["topic delete work"]);
        console.keys("g");
        assert_eq!(commands_of(&mut console, "DD"), ["topic delete _schemas"]);
    }
}
