//! A key acts on what is highlighted. The tests read the highlight from the drawn frame, as a user
//! does, and not from the model.

use crate::support::console::simulated::SimulatedConsole;
use crate::support::console::{assert_shows, dark};
use crate::support::sweep_size;
use kafkarium_base::prng::Prng;
use kafkarium_command::parse_line;
use kafkarium_sim::interactive::InteractiveSim;
use kafkarium_sim::run::SimRun;
use kafkarium_tui::draw::draw_console;
use kafkarium_tui::input::{KeyCode, KeyModifiers, MouseButton, MouseEvent, MouseEventKind};
use kafkarium_tui::model::{Model, Screen};
use kafkarium_tui::msg::{Cmd, Msg};
use kafkarium_tui::overlays::Dialog;
use kafkarium_tui::screenshot::to_text;
use kafkarium_tui::theme::ColorRole;
use kafkarium_tui::update::update;
use kafkarium_view::{BrokerId, ClusterView, ConsoleBackend, ViewRequest};
use ratatui::buffer::Buffer;
use std::assert_matches;
use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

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

/// Sends a message, and returns the commands that it leads to instead of running them. Opening a
/// topic and copying a value have no command, and are returned as `read TOPIC` and `copy VALUE`.
fn intercept(console: &mut SimulatedConsole, msg: Msg) -> Vec<String> {
    let mut lines = Vec::new();
    let mut queue = vec![msg];
    while let Some(msg) = queue.pop() {
        for cmd in update(&mut console.model, msg) {
            match cmd {
                Cmd::Submit(line) => lines.push(line),
                Cmd::Copy(text) => lines.push(format!("copy {text}")),
                cmd => {
                    if let Cmd::Read(request) = &cmd
                        && console.model.screen == Screen::Topics
                    {
                        lines.push(format!("read {}", request.topic));
                    }
                    queue.extend(console.dispatch(cmd));
                }
            }
        }
    }
    lines
}

fn commands_of(console: &mut SimulatedConsole, keys: &str) -> Vec<String> {
    keys.chars().flat_map(|character| intercept(console, key(character))).collect()
}

fn draw(model: &Model) -> Buffer {
    let mut buffer = Buffer::empty(model.area);
    draw_console(model, &model.view, &model.theme, model.area, &mut buffer);
    buffer
}

/// The title and the first row of each box whose border has the colour of the focus.
fn focused_boxes(model: &Model, buffer: &Buffer) -> String {
    let focus = model.theme.fg(ColorRole::Focus).fg;
    let mut text = String::new();
    for corner in buffer.area.positions() {
        if buffer[corner].symbol() != "╭" || Some(buffer[corner].fg) != focus {
            continue;
        }
        for y in [corner.y, corner.y + 1] {
            let columns = (corner.x..buffer.area.right())
                .take_while(|x| buffer[(*x, corner.y)].symbol() != "╮");
            text.extend(columns.map(|x| buffer[(x, y)].symbol()));
        }
    }
    text
}

/// What a frame marks as selected: rows, brokers in brackets, and titles that name one item.
fn highlights(screen: Screen, frame: &str) -> String {
    let mut marked = Vec::new();
    for row in frame.lines().skip(3) {
        if let Some((_, rest)) = row.split_once('▍') {
            // The cards of all voters share a row, and a row of a pipeline names its neighbours
            // too.
            let words = match screen {
                Screen::Quorum => 3,
                Screen::Pipelines => 2,
                _ => usize::MAX,
            };
            let rest = rest.trim_start();
            marked
                .push(rest.match_indices(' ').nth(words - 1).map_or(rest, |(end, _)| &rest[..end]));
        }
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
fn target_of<'a>(line: &'a str, shown: &Model) -> Option<(&'a str, Vec<String>)> {
    match Vec::from_iter(line.split(' '))[..] {
        ["kill" | "restart" | "suspend" | "powerloss", id] => {
            Some(("broker", vec![format!("broker {id}"), format!("{id}]")]))
        }
        [kind @ ("topic" | "group" | "consume"), _, name, ..] | [kind @ "quota", .., name] => {
            let shown = if kafkarium_view::is_internal(name) { "internal" } else { name };
            Some((kind, vec![name.to_owned(), shown.to_owned()]))
        }
        ["clock", "skew", id, _] => Some(("fault", vec![format!("clock of {id}")])),
        ["read", topic] if shown.screen == Screen::Pipelines => {
            Some(("topic", vec![topic.to_owned()]))
        }
        ["copy", value] => Some(("record", vec![value.to_owned()])),
        ["message", _, id, ..] => {
            // A row has no id, but the time at which the message was sent.
            let messages = shown.view.wire.iter().flat_map(|wire| &wire.messages);
            let named = messages.filter(|message| message.id.to_string() == id);
            let times = named.map(|message| format!(".{:03}", message.sent_us / 1_000 % 1_000));
            Some(("message", times.collect()))
        }
        _ => None,
    }
}

/// The keys that lead to each list, or the command that does.
const PLACES: [&str; 15] = [
    "1",
    "1<",
    "1<jjj",
    "2",
    "3",
    "4",
    "4g\t",
    "5",
    "5\t",
    "6",
    "7<",
    "8",
    "0<",
    "1b",
    ":consume work --from earliest",
];

/// The keys that move the selection on the open screen, and those that act on it.
fn moves_and_actions(model: &Model) -> [&'static [&'static str]; 2] {
    match model.screen {
        Screen::Wire => [&["j", "k", "kk", "g", "G", "z"], &["d", "t", ">"]],
        Screen::Quorum => [&["h", "l", "g", "G", "v"], &["K", "S", "R", "OO", "xK"]],
        Screen::Pipelines => {
            [&["j", "k", "h", "l", "s", "I", "/work\n", "/topic\n"], &["b8", "hb8"]]
        }
        Screen::Topics if model.records.is_some() => {
            [&["j", "jj", "k", "g", "G", "f"], &["y", "xy"]]
        }
        _ => [
            &["j", "jj", "k", "g", "G", "l", "h", "\t", "s", "I", "/1\n", "/r\n", "/none\n", "~"],
            &["K", "S", "Q", "R", "OO", "DD", "ED", "xDD", "xK", "xe"],
        ],
    }
}

/// A user who acts at random, while items come and go and views arrive late.
struct RandomUser {
    console: SimulatedConsole,
    rng: Prng,
    /// The state of the last frame without a dialog. It is drawn only when a check needs it.
    shown: Model,
    /// The row that was clicked in that frame.
    clicked: Option<String>,
    /// The last view with its request, until the cluster changes. Building one is the slowest step.
    view: Option<(ViewRequest, Arc<ClusterView>)>,
    late_view: Option<Arc<ClusterView>>,
    /// The seed and the steps, for the message of a failure.
    history: Vec<String>,
    /// The screens and kinds of the commands that were checked.
    checked: BTreeSet<String>,
}

impl RandomUser {
    /// Goes to one of [`PLACES`], and there moves and acts several times.
    fn visit(&mut self, place: &str) {
        if place.starts_with(':') {
            self.history.push(place.to_owned());
            self.console.send(Msg::Line(place.to_owned()));
            self.run_cluster();
            self.let_cluster_act();
        } else {
            self.type_one_of(&[place]);
        }

        for _ in 0..4 {
            let [moves, actions] = moves_and_actions(&self.console.model);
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
                _ => self.type_one_of(moves),
            }
            self.type_one_of(actions);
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
        // These screens are pictures, whose rows are not items.
        if matches!(self.console.model.screen, Screen::Wire | Screen::Quorum | Screen::Pipelines) {
            return;
        }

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
        self.shown = self.console.model.clone();
        self.clicked = Some(row.to_owned());
        intercept(&mut self.console, click(button, index));
        self.let_cluster_act();
    }

    /// The highlights of the last frame without a dialog. A clicked row replaces the selected one.
    fn highlighted(&self) -> String {
        let buffer = draw(&self.shown);
        let frame = to_text(&buffer);
        let screen = self.shown.screen;
        match &self.clicked {
            Some(row) => format!("{row}\n{}", highlights(screen, &frame.replace('▍', " "))),
            None if matches!(screen, Screen::Quorum | Screen::Pipelines) => {
                highlights(screen, &frame) + &focused_boxes(&self.shown, &buffer)
            }
            None => highlights(screen, &frame),
        }
    }

    fn input(&mut self, msg: Msg) {
        if self.console.model.overlays.is_empty() {
            self.shown = self.console.model.clone();
            self.clicked = None;
        }

        for line in intercept(&mut self.console, msg) {
            let Some((kind, texts)) = target_of(&line, &self.shown) else { continue };
            let highlighted = self.highlighted();
            assert!(
                texts.iter().any(|text| highlighted.contains(text)),
                "`{line}` is not about\n{highlighted}\nin\n{}\nafter {}",
                to_text(&draw(&self.shown)),
                self.history.join(" ")
            );
            self.checked.insert(format!("{:?} {kind}", self.shown.screen));
        }

        // A form shows its own target, and would take the next keys as text.
        self.console.model.overlays.retain(|dialog| !matches!(dialog, Dialog::Form(_)));
        self.let_cluster_act();
    }

    /// Between two inputs an item can appear or vanish, and the view can be new, old or missing.
    fn let_cluster_act(&mut self) {
        if self.rng.chance(1, 8) {
            let line = self.random_change();

            // It fails if the item exists already, or is gone already.
            self.history.push(format!("`{line}`"));
            self.console.stage.execute(parse_line(&line).expect("a command"));
            self.run_cluster();
            self.refresh();
        }

        self.console.send(Msg::Tick(self.console.model.now_ms + 1_000));
        if self.rng.chance(1, 4) {
            self.history.push("late".to_owned());
            let view = self.present_view();
            if let Some(older) = self.late_view.replace(view) {
                self.console.send(Msg::View(older));
            }
        } else {
            self.late_view = None;
            self.refresh();
        }
    }

    /// A command that adds a record to the open ones, removes the highlighted item, or creates one.
    fn random_change(&mut self) -> String {
        if self.shown.screen == Screen::Topics && self.shown.records.is_some() {
            return format!("produce work --value value{:04}", self.history.len());
        }

        let all = Vec::from_iter((0..MANY).flat_map(item_commands));
        if self.rng.chance(1, 3) {
            let highlighted = self.highlighted();
            for [_, remove] in &all {
                if target_of(remove, &self.shown)
                    .is_some_and(|(_, texts)| highlighted.contains(&texts[0]))
                {
                    return remove.clone();
                }
            }
        }
        self.rng.choose(&all).expect("an item")[0].clone()
    }

    fn run_cluster(&mut self) {
        for _ in 0..2 {
            self.console.stage.advance(Duration::from_millis(50));
            while self.console.stage.advance(Duration::ZERO) {}
        }
        self.view = None;
    }

    fn present_view(&mut self) -> Arc<ClusterView> {
        let request = self.console.model.view_request();
        if let Some((known, view)) = &self.view
            && *known == request
        {
            return Arc::clone(view);
        }

        let view = self.console.stage.view(&request);
        self.view = Some((request, Arc::clone(&view)));
        view
    }

    /// Sends views until the console requests no other.
    fn refresh(&mut self) {
        for round in 0..3 {
            let view = self.present_view();
            if round > 0 && Arc::ptr_eq(&view, &self.console.model.view) {
                break;
            }
            self.console.send(Msg::View(view));
            self.console.poll_tails();
        }
    }
}

#[test]
fn every_command_names_what_the_last_frame_highlighted_or_what_was_clicked() {
    let mut checked = BTreeSet::new();
    for seed in 0..sweep_size(4, 20) {
        let mut console = console_with(MANY);
        console.execute("consume topic01 --group side --name watcher");
        for number in 0..6 {
            console.execute(&format!("produce work --value first{number}"));
        }
        console.advance(500);

        let mut user = RandomUser {
            shown: console.model.clone(),
            console,
            rng: Prng::new(seed),
            clicked: None,
            view: None,
            late_view: None,
            history: vec![format!("seed {seed}:")],
            checked,
        };
        let mut places = PLACES.repeat(3);
        user.rng.shuffle(&mut places);
        for place in places {
            user.visit(place);
        }
        checked = user.checked;
    }

    let on_cluster = ["Cluster broker", "Cluster topic", "Cluster group", "Cluster consume"];
    for case in on_cluster.into_iter().chain([
        "Partition broker",
        "Groups group",
        "Topics topic",
        "Access quota",
        "Wire message",
        "Quorum broker",
        "Pipelines topic",
        "Topics record",
    ]) {
        assert!(checked.contains(case), "no command of {case} among {checked:?}");
    }
}

#[test]
fn a_key_on_the_quorum_screen_acts_only_on_a_highlighted_voter() {
    let mut console = console_with(0);

    // No view arrives between these keys.
    assert_eq!(commands_of(&mut console, "6KKSSRROOX"), [""; 0]);
    assert!(console.model.overlays.is_empty());
    assert_shows(&console.text(), &["No voter was highlighted"]);

    // A link opens the screen without selecting a voter, and an observer has no card.
    console.model.cluster.broker = Some(BrokerId(4));
    console.refresh();
    assert_eq!(commands_of(&mut console, "KKSSRROO"), [""; 0]);

    assert_eq!(commands_of(&mut console, "lK"), ["kill 1"]);
    console.press(KeyCode::Enter);
    assert_shows(&console.text(), &["Voter 1"]);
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
fn a_typed_confirmation_ends_with_an_item_that_is_not_selected() {
    let mut console = console_with(FEW);
    let pass_time = |console: &mut SimulatedConsole| {
        console.advance(1_000);
        console.send(Msg::Tick(console.model.now_ms + 20_000));
        console.refresh();
    };
    let remove_quota = &*item_commands(2)[3][1];

    for (tab, typed, removal) in [
        ("5", "topic delete topic02", "topic delete topic02"),
        ("6", "topic empty topic01", "topic delete topic01"),
        ("6", "group delete group02", "group delete group02"),
        ("4", "group delete-offsets group01 work", "group delete group01"),
        ("0", remove_quota, remove_quota),
    ] {
        console.keys(tab);
        pass_time(&mut console);
        console.type_line(&format!(":{typed}"));
        pass_time(&mut console);
        assert_matches!(console.model.overlays[..], [Dialog::Confirm(_)], "{}", console.text());

        console.execute(removal);
        pass_time(&mut console);
        assert!(console.model.overlays.is_empty(), "{}", console.text());
        assert_shows(&console.text(), &["action is cancelled"]);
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

#[test]
fn the_selection_leaves_the_internal_topics_unless_the_user_has_chosen_them() {
    for (keys, expected) in [("", "orders-0"), ("g", "internal")] {
        let mut console = empty_console();
        for line in [
            "topic create work --partitions 1",
            "group reset crew work --to earliest --execute",
            "topic delete work",
        ] {
            console.execute(line);
        }
        console.advance(500);
        assert_shows(&highlights(Screen::Cluster, &console.text()), &["internal"]);
        console.keys(keys);

        // The demo's topics appear one by one, and `orders` is its main one.
        for topic in ["clicks", "orders"] {
            console.execute(&format!("topic create {topic} --partitions 2"));
            console.advance(500);
        }
        assert_shows(&highlights(Screen::Cluster, &console.text()), &[expected]);
    }
}
