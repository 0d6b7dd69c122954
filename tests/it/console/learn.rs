//! Lessons in the console: the screen at each size, and a complete lesson played by keys in a pseudo-terminal.

use super::{looks, terminal::Terminal};
use crate::support::on_all_cores;
use crossterm::event::{KeyCode, KeyEvent, KeyModifiers, MouseButton, MouseEvent, MouseEventKind};
use kafkarium::cluster::hosts::sim::run::Run;
use kafkarium::cluster::hosts::sim::stage::Stage;
use kafkarium::cluster::player::{LessonPort, staged};
use kafkarium::common::lessons::lessons;
use kafkarium::common::picture::story::{Part, Passage};
use kafkarium::common::picture::view::{ClusterPort, LessonState, LessonView, Page, Turn};
use kafkarium::tui::draw::draw;
use kafkarium::tui::model::{Model, Screen};
use kafkarium::tui::msg::{Cmd, Msg};
use kafkarium::tui::run::{Answer, ask};
use kafkarium::tui::screens::learn::text::Text;
use kafkarium::tui::screens::learn::votes::Votes;
use kafkarium::tui::theme::{Theme, ThemeName};
use kafkarium::tui::update::update;
use kafkarium::tui::{commands, screenshot};
use ratatui::buffer::Buffer;
use ratatui::layout::Rect;
use std::process::Command;
use std::sync::Arc;
use std::time::Duration;

/// A reader of a lesson. The test steps its cluster, so that every picture is the same on every machine.
struct Reader {
    model: Model,
    stage: Stage,
}

impl Reader {
    fn new(name: &str, theme: ThemeName, columns: u16, rows: u16) -> Reader {
        let demo = kafkarium::common::lessons::lessons().iter().find(|demo| demo.name == name).expect("it ships");
        let stage = staged(Arc::clone(demo));
        let palette = Arc::from(commands::palette(stage.commands()));
        let mut model = Model::new(Theme::new(theme), palette, Rect::new(0, 0, columns, rows));
        model.screen = Screen::Learn;
        let mut reader = Reader { model, stage };
        reader.look();
        reader
    }

    fn look(&mut self) {
        for _ in 0..3 {
            let view = self.stage.view(&self.model.view_request());
            update(&mut self.model, Msg::View(view));
        }
    }

    /// Runs a message's commands for the cluster; returns those for the terminal.
    fn take(&mut self, msg: Msg) -> Vec<Cmd> {
        let mut others = Vec::new();
        for cmd in update(&mut self.model, msg) {
            match ask(&mut self.stage, cmd) {
                Answer::Said(said) => drop(said.map(|said| update(&mut self.model, said))),
                Answer::NotMine(cmd) => others.push(cmd),
            }
        }
        self.look();
        others
    }

    fn key(&mut self, code: KeyCode) {
        self.take(Msg::Key(KeyEvent::new(code, KeyModifiers::NONE)));
    }

    fn state(&self) -> LessonState {
        self.model.view.lesson.as_ref().expect("a lesson").state.clone()
    }

    /// Real time passes until the lesson waits again.
    fn watch(&mut self) {
        while matches!(self.state(), LessonState::Runs(_)) {
            self.stage.pass(Duration::from_millis(50));
            self.look();
        }
    }

    /// Reads on until the lesson has a certain state.
    fn until(&mut self, is_wanted: impl Fn(&LessonState) -> bool) {
        for _ in 0..100 {
            if is_wanted(&self.state()) {
                return;
            }
            self.key(KeyCode::Enter);
            self.watch();
        }
        panic!("{:?}:\n{}", self.state(), self.picture());
    }

    fn buffer(&mut self) -> Buffer {
        self.look();
        let mut buffer = Buffer::empty(self.model.area);
        draw(&self.model, &self.model.view, &self.model.theme, self.model.area, &mut buffer);
        buffer
    }

    fn picture(&mut self) -> String {
        let buffer = self.buffer();
        format!("{}\n{}", screenshot::text(&buffer), looks(&buffer))
    }
}

/// A question of a lesson: the README shows it.
pub fn a_question() -> Buffer {
    let mut reader = Reader::new("leader-failover", ThemeName::Dark, 160, 45);
    reader.until(|state| *state == LessonState::Asks);
    reader.key(KeyCode::Enter);
    reader.until(|state| *state == LessonState::Asks);
    reader.key(KeyCode::Char('c'));
    reader.buffer()
}

/// The data flow in the simulated cluster of a lesson, and the last records: for the page about pipelines.
pub fn where_data_flow() -> Buffer {
    let mut reader = Reader::new("slow-not-dead", ThemeName::Dark, 120, 36);
    reader.until(|state| *state == LessonState::Asks);
    reader.key(KeyCode::Char('8'));
    reader.key(KeyCode::Char('l'));
    reader.key(KeyCode::Char('l'));
    reader.key(KeyCode::Char('t'));
    let (line, records) = reader.stage.tapped().expect("a world answers at once");
    reader.take(Msg::Tapped(line, records));
    reader.buffer()
}

#[test]
fn a_question_at_every_size() {
    for (columns, rows) in [(80, 24), (120, 36), (160, 45), (200, 60)] {
        let mut reader = Reader::new("acks-all-is-not-enough", ThemeName::Dark, columns, rows);
        reader.until(|state| *state == LessonState::Asks);
        reader.key(KeyCode::Char('b'));
        insta::assert_snapshot!(format!("learn_asks_{columns}x{rows}"), reader.picture());
    }
}

#[test]
fn an_answer_in_every_theme() {
    for theme in [ThemeName::Light, ThemeName::HighContrast, ThemeName::Mono] {
        let mut reader = Reader::new("leader-failover", theme, 120, 36);
        reader.model.theme.ascii = theme == ThemeName::Mono;
        reader.until(|state| *state == LessonState::Asks);
        reader.key(KeyCode::Char('a'));
        reader.key(KeyCode::Enter);
        assert_eq!(reader.state(), LessonState::Waits);
        insta::assert_snapshot!(format!("learn_shows_{}", theme.name()), reader.picture());
    }
}

#[test]
fn other_pictures_than_a_partition_and_large_letters() {
    let mut reader = Reader::new("one-to-four-consumers", ThemeName::Dark, 160, 45);
    reader.until(|state| *state == LessonState::Asks);
    insta::assert_snapshot!("learn_group_160x45", reader.picture());
    reader.key(KeyCode::Char('P'));
    insta::assert_snapshot!("learn_presenter_160x45", reader.picture());
    let mut reader = Reader::new("split-vote", ThemeName::Dark, 160, 45);
    reader.until(|state| *state == LessonState::Asks);
    insta::assert_snapshot!("learn_quorum_160x45", reader.picture());
}

#[test]
fn the_copies_beside_a_lesson_are_large_and_say_what_they_have() {
    let mut reader = Reader::new("wiped-disk", ThemeName::Dark, 160, 45);
    while reader.model.view.lesson.as_ref().expect("a lesson").scene < 2 {
        reader.key(KeyCode::Enter);
        reader.watch();
    }
    insta::assert_snapshot!("learn_copies_160x45", reader.picture());
    reader.key(KeyCode::Char('P'));
    insta::assert_snapshot!("learn_copies_presenter_160x45", reader.picture());
}

#[test]
fn a_leader_that_comes_back_cuts_off_what_nobody_copied() {
    let mut reader = Reader::new("leader-failover", ThemeName::Dark, 160, 45);
    for scene in [5, 6] {
        while reader.model.view.lesson.as_ref().expect("a lesson").scene < scene {
            reader.key(KeyCode::Enter);
            reader.watch();
        }
        reader.key(KeyCode::Enter);
        reader.watch();
        insta::assert_snapshot!(format!("learn_failover_{scene}_160x45"), reader.picture());
    }
}

#[test]
fn the_picture_follows_to_a_partition_that_is_made_later() {
    let mut reader = Reader::new("leader-epochs", ThemeName::Dark, 160, 45);
    let shown = |reader: &Reader| reader.model.view.xray.as_ref().map(|xray| xray.name.to_string());
    reader.until(|state| *state == LessonState::Asks);
    assert_eq!(shown(&reader).as_deref(), Some("orders-0"));
    reader.until(|state| *state == LessonState::Over);
    reader.look();
    assert_eq!(shown(&reader).as_deref(), Some("old-0"));
}

#[test]
fn a_class_raises_its_hands() {
    let mut reader = Reader::new("one-to-four-consumers", ThemeName::Dark, 160, 45);
    reader.until(|state| *state == LessonState::Asks);
    reader.key(KeyCode::Char('#'));
    assert_eq!(reader.model.learn.votes, Votes::default(), "only a presenter counts");
    reader.key(KeyCode::Char('P'));
    // The first is counted wrong, and again.
    for key in "#4\n18\n0\n".chars().chain("#12\n17\n3\n".chars()) {
        reader.key(if key == '\n' { KeyCode::Enter } else { KeyCode::Char(key) });
    }
    assert_eq!(reader.model.screen, Screen::Learn, "digits are counts");
    let lesson = Arc::clone(&reader.model.view).lesson.clone().expect("a lesson");
    assert_eq!(reader.model.learn.votes.hands(&lesson), Some(&[12, 17, 3][..]));
    assert_eq!(lesson.told.last().and_then(|page| page.chosen), Some(1), "the answer of most");
    reader.key(KeyCode::Enter);
    insta::assert_snapshot!("learn_votes_160x45", reader.picture());
}

#[test]
fn the_list_of_lessons_and_what_was_read_of_it() {
    let mut reader = Reader::new("leader-failover", ThemeName::Dark, 120, 36);
    reader.until(|state| *state == LessonState::Over);
    assert!(reader.picture().contains("The end"));
    let home = Stage::new(Run::open(1, 3), 1);
    let mut school = LessonPort::beside(home);
    let view = school.view(&reader.model.view_request());
    update(&mut reader.model, Msg::View(view));
    let mut buffer = Buffer::empty(reader.model.area);
    draw(&reader.model, &reader.model.view, &reader.model.theme, reader.model.area, &mut buffer);
    insta::assert_snapshot!("learn_list_120x36", format!("{}\n{}", screenshot::text(&buffer), looks(&buffer)));
    // A double click opens what is under it.
    let row = screenshot::text(&buffer).lines().position(|line| line.contains("The leader dies")).expect("a row");
    let press = MouseEvent {
        kind: MouseEventKind::Down(MouseButton::Left),
        column: 12,
        row: u16::try_from(row).expect("a row"),
        modifiers: KeyModifiers::NONE,
    };
    update(&mut reader.model, Msg::Mouse(press));
    let cmds = update(&mut reader.model, Msg::Mouse(press));
    assert_eq!(cmds, [Cmd::Turn(Turn::Open("leader-failover".into()))]);
}

#[test]
fn the_last_page_is_in_view_before_the_next_lesson_opens() {
    let mut reader = Reader::new("kill-the-controller", ThemeName::Dark, 80, 24);
    reader.until(|state| *state == LessonState::Over);
    let mut pages = vec![reader.picture()];
    while !pages.last().expect("a page").contains("Next: Lose the quorum") && pages.len() < 10 {
        reader.key(KeyCode::Enter);
        pages.push(reader.picture());
    }
    assert!(pages.len() < 10 && pages.iter().any(|page| page.contains("Remember: ")), "{}", pages.join("\n"));
}

/// The texts of a scene, and those in view while the lesson waited.
#[derive(Default)]
struct Scene {
    told: Vec<String>,
    seen: Vec<String>,
}

/// The rows of a lesson's text, without its current state.
fn rows_of(lesson: &LessonView) -> Vec<String> {
    let lesson = LessonView { state: LessonState::Waits, ..lesson.clone() };
    let rows = Text::of(&lesson, &Theme::new(ThemeName::Dark), 78).rows;
    let texts = rows.iter().map(|row| row.iter().map(|(text, _)| &**text).collect::<String>().trim().to_owned());
    texts.filter(|text| !text.is_empty()).collect()
}

/// On a small terminal, a reader who only presses `↵` sees every line of a lesson.
#[test]
fn no_line_of_a_lesson_goes_by_unseen_on_a_small_terminal() {
    on_all_cores(lessons(), |demo| {
        let mut unseen = Vec::new();
        let mut reader = Reader::new(&demo.name, ThemeName::Dark, 80, 24);
        let mut scenes: Vec<Scene> = demo.scenes.iter().map(|_| Scene::default()).collect();
        for _ in 0..400 {
            while matches!(reader.state(), LessonState::Runs(_)) {
                reader.stage.pass(Duration::from_millis(400));
                reader.look();
            }
            let lesson = reader.model.view.lesson.clone().expect("a lesson");
            let scene = &mut scenes[lesson.scene];
            scene.told = rows_of(&lesson);
            scene.seen.extend(screenshot::text(&reader.buffer()).lines().map(|line| line.trim().to_owned()));
            let is_read =
                scene.told.last().is_none_or(|last| scene.seen.iter().any(|line| line.contains(last.as_str())));
            if lesson.state == LessonState::Over && is_read {
                break;
            }
            reader.key(KeyCode::Enter);
        }
        assert_eq!(reader.state(), LessonState::Over, "{}", demo.name);
        for (scene, Scene { told, seen }) in demo.scenes.iter().zip(scenes) {
            // Includes texts that were replaced at once.
            let paragraphs = scene.parts.iter().filter_map(|part| match part {
                Part::Told(paragraph) => {
                    Some(Page { told: Passage::Text(paragraph.clone()), chosen: None, is_revealed: false })
                }
                _ => None,
            });
            let lesson = reader.model.view.lesson.clone().expect("a lesson");
            let whole = rows_of(&LessonView { told: paragraphs.collect(), ..lesson });
            for line in told.iter().chain(&whole) {
                if !seen.iter().any(|row| row.contains(line.as_str())) {
                    unseen.push(format!("{}, {}: {line}", demo.name, scene.title));
                }
            }
        }
        assert!(unseen.is_empty(), "{} lines:\n{}", unseen.len(), unseen.join("\n"));
    });
}

#[test]
fn what_is_tried_out_needs_to_be_asked_for() {
    let mut reader = Reader::new("leader-failover", ThemeName::Dark, 120, 36);
    reader.until(|state| *state == LessonState::Asks);
    let line = |reader: &mut Reader, line: &str| {
        for _ in 0..2 {
            for cmd in update(&mut reader.model, Msg::Key(KeyEvent::new(KeyCode::Esc, KeyModifiers::NONE))) {
                ask(&mut reader.stage, cmd);
            }
        }
        ask(&mut reader.stage, Cmd::Submit(line.to_owned()));
        reader.look();
    };
    let living = |reader: &Reader| reader.model.view.brokers.iter().filter(|card| !card.state.is_dead()).count();
    line(&mut reader, "kill 2");
    assert_eq!(living(&reader), 3, "the world is the lesson's");
    reader.model.overlays.clear();
    reader.key(KeyCode::Char('t'));
    line(&mut reader, "kill 2");
    assert_eq!(living(&reader), 2);
    assert!(reader.picture().contains("returns to the lesson"));
    reader.model.overlays.clear();
    reader.key(KeyCode::Enter);
    assert_eq!((living(&reader), reader.state()), (3, LessonState::Asks));
}

/// The program, a complete lesson by keys.
#[test]
fn a_whole_lesson_by_keys_in_a_terminal() {
    let mut command = Command::new(env!("CARGO_BIN_EXE_kafkarium"));
    command.args(["play", "leader-failover"]);
    let mut terminal = Terminal::start(command, 160, 45);
    terminal.shows("Every partition has one leader");
    terminal.shows("WAITS FOR YOU");
    terminal.keys("\r");
    terminal.shows("All three replicas are");
    terminal.keys("\r");
    terminal.shows("From which brokers");
    // A wrong guess first; then back, and the right one.
    terminal.keys("c\r");
    terminal.shows("0 of 1 predicted");
    terminal.keys("\x1b[D");
    terminal.until("the question again", |terminal| !terminal.text().contains("predicted"));
    terminal.keys("b\r");
    terminal.shows("1 of 1 predicted");
    // Look around, go back in time, and return to where the lesson was.
    terminal.keys("1");
    terminal.shows("PARTITION");
    terminal.keys("[");
    terminal.shows("REWOUND");
    terminal.keys("9");
    terminal.shows("You are elsewhere.");
    terminal.keys("\r");
    terminal.shows("WAITS FOR YOU");
    for _ in 0..40 {
        if terminal.text().contains("The end") {
            break;
        }
        let before = terminal.text();
        terminal.keys("\r");
        terminal.until("the lesson goes on", |terminal| terminal.text() != before);
    }
    terminal.shows("The end");
    terminal.keys("q");
    assert_eq!(terminal.ends(), 0);
    terminal.is_clean();
}
