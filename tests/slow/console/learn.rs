//! Lessons in the console: the screen at each size, and every lesson played to its end.

use super::lesson_pictures::PictureCheck;
use crate::support::console::assert_shows;
use crate::support::console::lesson::LessonConsole;
use crate::support::{on_all_cores, sample};
use kafkarium_lessons::lessons;
use kafkarium_player::LessonBackend;
use kafkarium_sim::interactive::InteractiveSim;
use kafkarium_sim::run::SimRun;
use kafkarium_tui::draw::draw_console;
use kafkarium_tui::driver::execute_on_backend;
use kafkarium_tui::input::{
    KeyCode, KeyEvent, KeyModifiers, MouseButton, MouseEvent, MouseEventKind,
};
use kafkarium_tui::model::Screen;
use kafkarium_tui::msg::{Cmd, Msg};
use kafkarium_tui::screens::learn::is_echo;
use kafkarium_tui::screens::learn::lesson_panes;
use kafkarium_tui::screens::learn::text::RenderedLesson;
use kafkarium_tui::screens::learn::votes::QuizVotes;
use kafkarium_tui::screenshot;
use kafkarium_tui::theme::{Theme, ThemeName};
use kafkarium_tui::update::update;
use kafkarium_view::lesson_model::{LessonSceneElement, ShownLessonPart};
use kafkarium_view::{ConsoleBackend, LessonPage, LessonReaderAction, LessonState, LessonView};
use ratatui::buffer::Buffer;
use ratatui::layout::Rect;
use std::sync::Arc;

#[test]
fn a_question_at_every_size() {
    for (columns, rows) in [(80, 24), (120, 36), (160, 45), (200, 60)] {
        let mut reader =
            LessonConsole::new("acks-all-is-not-enough", ThemeName::Dark, columns, rows);
        reader.advance_until(|state| *state == LessonState::Asking);
        reader.press(KeyCode::Char('b'));
        let text = reader.snapshot();
        assert!(
            !text.contains("accepts writes") && !text.contains("writes accepted"),
            "the picture has the answer:\n{text}"
        );
        assert_shows(&text, &["Predict", "a–c predict"]);
        if columns == 120 {
            insta::assert_snapshot!("learn_asks_120x36", text);
        }
    }
}

#[test]
fn an_answer_in_every_theme() {
    for theme in [ThemeName::Light, ThemeName::HighContrast, ThemeName::Mono] {
        let mut reader = LessonConsole::new("leader-failover", theme, 120, 36);
        reader.model.theme.ascii = theme == ThemeName::Mono;
        reader.advance_until(|state| *state == LessonState::Asking);
        reader.press(KeyCode::Char('a'));
        reader.press(KeyCode::Enter);
        assert_eq!(reader.state(), LessonState::Waiting);
        assert_shows(&reader.snapshot(), &[" of 1 right"]);
    }
}

#[test]
fn other_pictures_than_a_partition_and_large_letters() {
    let mut reader = LessonConsole::new("one-to-four-consumers", ThemeName::Dark, 160, 45);
    reader.advance_until(|state| *state == LessonState::Asking);
    assert_shows(&reader.snapshot(), &["Group ", "COMMITTED"]);
    reader.press(KeyCode::Char('P'));
    insta::assert_snapshot!("learn_presenter_160x45", reader.snapshot());
    let mut reader = LessonConsole::new("split-vote", ThemeName::Dark, 160, 45);
    reader.advance_until(|state| *state == LessonState::Asking);
    assert_shows(&reader.snapshot(), &["The quorum", "Metadata log"]);
}

#[test]
fn the_copies_beside_a_lesson_are_large_and_say_what_they_have() {
    let mut reader = LessonConsole::new("wiped-disk", ThemeName::Dark, 160, 45);
    while reader.model.view.lesson.as_ref().expect("a lesson").scene < 2 {
        reader.press(KeyCode::Enter);
        reader.wait_for_step();
    }
    assert_shows(&reader.snapshot(), &["OFFSET", "broker 1", "broker 2", "broker 3"]);
    reader.press(KeyCode::Char('P'));
    assert_shows(&reader.snapshot(), &["OFFSET", "broker 1", "leave presenter"]);
}

#[test]
fn a_leader_that_comes_back_cuts_off_what_nobody_copied() {
    let mut reader = LessonConsole::new("leader-failover", ThemeName::Dark, 160, 45);
    for scene in [5, 6] {
        while reader.model.view.lesson.as_ref().expect("a lesson").scene < scene {
            reader.press(KeyCode::Enter);
            reader.wait_for_step();
        }
        reader.press(KeyCode::Enter);
        reader.wait_for_step();
        assert_shows(&reader.snapshot(), &[&format!(" {} / ", scene + 1), "orders"]);
    }
}

#[test]
fn the_view_follows_to_a_partition_that_is_created_later() {
    let mut reader = LessonConsole::new("leader-epochs", ThemeName::Dark, 160, 45);
    let shown = |reader: &LessonConsole| {
        reader.model.view.partition_detail.as_ref().map(|xray| xray.name.to_string())
    };
    reader.advance_until(|state| *state == LessonState::Asking);
    assert_eq!(shown(&reader).as_deref(), Some("orders-0"));
    reader.advance_until(|state| *state == LessonState::Finished);
    reader.refresh();
    assert_eq!(shown(&reader).as_deref(), Some("load-0"));
}

#[test]
fn a_class_raises_its_hands() {
    let mut reader = LessonConsole::new("one-to-four-consumers", ThemeName::Dark, 160, 45);
    reader.advance_until(|state| *state == LessonState::Asking);
    reader.press(KeyCode::Char('#'));
    assert_eq!(reader.model.learn.votes, QuizVotes::default(), "only a presenter counts");
    reader.press(KeyCode::Char('P'));
    // The first is counted wrong, and again.
    for key in "#4\n18\n0\n".chars().chain("#12\n17\n3\n".chars()) {
        reader.press(if key == '\n' { KeyCode::Enter } else { KeyCode::Char(key) });
    }
    assert_eq!(reader.model.screen, Screen::Learn, "digits are counts");
    let lesson = Arc::clone(&reader.model.view).lesson.clone().expect("a lesson");
    assert_eq!(reader.model.learn.votes.counts(&lesson), Some(&[12, 17, 3][..]));
    assert_eq!(lesson.pages.last().and_then(|page| page.chosen), Some(1), "the answer of most");
    reader.press(KeyCode::Enter);
    assert_shows(&reader.snapshot(), &[" 12", " 17", " 3"]);
}

#[test]
fn the_list_of_lessons_and_what_was_read_of_it() {
    let mut reader = LessonConsole::new("leader-failover", ThemeName::Dark, 120, 36);
    reader.advance_until(|state| *state == LessonState::Finished);
    assert!(reader.snapshot().contains("The end"));
    let home = InteractiveSim::new(SimRun::interactive(1, 3), 1);
    let mut backend = LessonBackend::new(home);
    let view = backend.view(&reader.model.view_request());
    update(&mut reader.model, Msg::View(view));
    let mut buffer = Buffer::empty(reader.model.area);
    draw_console(
        &reader.model,
        &reader.model.view,
        &reader.model.theme,
        reader.model.area,
        &mut buffer,
    );
    assert_shows(&screenshot::to_text(&buffer), &["✓ The leader dies", "Lessons"]);
    // A double click opens what is under it.
    let row = screenshot::to_text(&buffer)
        .lines()
        .position(|line| line.contains("The leader dies"))
        .expect("a row");
    let press = MouseEvent {
        kind: MouseEventKind::Down(MouseButton::Left),
        column: 12,
        row: u16::try_from(row).expect("a row"),
        modifiers: KeyModifiers::NONE,
    };
    update(&mut reader.model, Msg::Mouse(press));
    let cmds = update(&mut reader.model, Msg::Mouse(press));
    assert_eq!(cmds, [Cmd::Lesson(LessonReaderAction::Open("leader-failover".into()))]);
}

#[test]
fn the_last_page_is_in_view_before_the_next_lesson_opens() {
    let mut reader = LessonConsole::new("kill-the-controller", ThemeName::Dark, 80, 24);
    reader.advance_until(|state| *state == LessonState::Finished);
    let mut pages = vec![reader.snapshot()];
    while !pages.last().expect("a page").contains("Next: Lose the quorum") && pages.len() < 10 {
        reader.press(KeyCode::Enter);
        pages.push(reader.snapshot());
    }
    assert!(
        pages.len() < 10 && pages.iter().any(|page| page.contains("Remember: ")),
        "{}",
        pages.join("\n")
    );
}

/// The texts of a scene, and those in view while the lesson waited.
#[derive(Default)]
struct SceneText {
    written: Vec<String>,
    visible: Vec<String>,
}

/// The rows of a lesson's text, without its current state.
fn text_rows(lesson: &LessonView, width: u16) -> Vec<String> {
    // The echo of a command gives way to the explanation.
    let pages = lesson.pages.iter().filter(|page| !is_echo(lesson, page)).cloned().collect();
    let lesson = LessonView { state: LessonState::Waiting, pages, ..lesson.clone() };
    let rows = RenderedLesson::new(&lesson, &Theme::new(ThemeName::Dark), width).rows;
    let texts = rows
        .iter()
        .map(|row| row.iter().map(|(text, _)| &**text).collect::<String>().trim().to_owned());
    texts.filter(|text| !text.is_empty()).collect()
}

/// A reader who only presses `↵` sees every line of a lesson, no pane covers another, and the
/// smallest picture shows what its page names.
#[test]
fn each_lesson_passes_and_shows_every_line_and_subject() {
    let cases = lessons().iter().flat_map(|lesson| [(lesson, 80, 24), (lesson, 160, 45)]);
    on_all_cores(&sample(cases, 15), |(definition, columns, rows)| {
        let mut pictures = PictureCheck::default();
        let mut unseen = Vec::new();
        let mut reader = LessonConsole::new(&definition.name, ThemeName::Dark, *columns, *rows);
        let [_, Rect { width, .. }, ..] = lesson_panes(&reader.model).expect("a lesson");
        let mut scenes: Vec<SceneText> =
            definition.scenes.iter().map(|_| SceneText::default()).collect();
        for _ in 0..400 {
            while matches!(reader.state(), LessonState::Running(_)) {
                // The key skips the waiting of a step.
                reader.press(KeyCode::Enter);
            }
            if *columns == 80 {
                pictures.check_new_pages(&mut reader);
            }
            let panes = lesson_panes(&reader.model).expect("a lesson");
            for (index, pane) in panes.iter().enumerate() {
                assert!(
                    panes[..index].iter().all(|other| other.intersection(*pane).is_empty()),
                    "{}: {panes:?}",
                    definition.name
                );
            }
            let lesson = reader.model.view.lesson.clone().expect("a lesson");
            let scene = &mut scenes[lesson.scene];
            scene.written = text_rows(&lesson, width);
            scene.visible.extend(
                screenshot::to_text(&reader.buffer()).lines().map(|line| line.trim().to_owned()),
            );
            let is_read = scene
                .written
                .iter()
                .all(|row| scene.visible.iter().any(|line| line.contains(row.as_str())));
            if lesson.state == LessonState::Finished && is_read {
                break;
            }
            reader.press(KeyCode::Enter);
        }
        assert_eq!(reader.state(), LessonState::Finished, "{}", definition.name);
        assert!(pictures.problems.is_empty(), "{}", pictures.problems.join("\n"));
        for (scene, SceneText { written, visible }) in definition.scenes.iter().zip(scenes) {
            // Includes texts that were replaced at once.
            let paragraphs = scene.parts.iter().filter_map(|part| match part {
                LessonSceneElement::Text(paragraph) => Some(LessonPage {
                    part: ShownLessonPart::Text(paragraph.clone()),
                    chosen: None,
                    is_revealed: false,
                }),
                _ => None,
            });
            let lesson = reader.model.view.lesson.clone().expect("a lesson");
            let all_rows = text_rows(&LessonView { pages: paragraphs.collect(), ..lesson }, width);
            for line in written.iter().chain(&all_rows) {
                if !visible.iter().any(|row| row.contains(line.as_str())) {
                    unseen.push(format!("{}, {}: {line}", definition.name, scene.title));
                }
            }
        }
        assert!(unseen.is_empty(), "{} lines:\n{}", unseen.len(), unseen.join("\n"));
    });
}

#[test]
fn commands_change_a_lesson_cluster_only_after_try_out() {
    let mut reader = LessonConsole::new("leader-failover", ThemeName::Dark, 120, 36);
    reader.advance_until(|state| *state == LessonState::Asking);
    let line = |reader: &mut LessonConsole, line: &str| {
        for _ in 0..2 {
            for cmd in
                update(&mut reader.model, Msg::Key(KeyEvent::new(KeyCode::Esc, KeyModifiers::NONE)))
            {
                execute_on_backend(&mut reader.stage, cmd);
            }
        }
        execute_on_backend(&mut reader.stage, Cmd::Submit(line.to_owned()));
        reader.refresh();
    };
    let living = |reader: &LessonConsole| {
        reader.model.view.brokers.iter().filter(|card| !card.state.is_dead()).count()
    };
    line(&mut reader, "kill 2");
    assert_eq!(living(&reader), 3, "the world is the lesson's");
    reader.model.overlays.clear();
    reader.press(KeyCode::Char('t'));
    assert!(reader.snapshot().contains("You can inject faults now."));
    line(&mut reader, "kill 2");
    assert_eq!(living(&reader), 2);
    assert!(reader.snapshot().contains("returns to the lesson"));
    reader.model.overlays.clear();
    reader.press(KeyCode::Enter);
    assert_eq!((living(&reader), reader.state()), (3, LessonState::Asking));
}
