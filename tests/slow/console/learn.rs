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
use kafkarium_tui::screens::learn::votes::QuizVotes;
use kafkarium_tui::screenshot;
use kafkarium_tui::theme::ThemeName;
use kafkarium_tui::update::update;
use kafkarium_view::{ConsoleBackend, LessonReaderAction, LessonState};
use ratatui::buffer::Buffer;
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
    assert_shows(&reader.snapshot(), &["app", "COMMITTED"]);
    reader.press(KeyCode::Char('P'));
    assert!(!reader.text().contains(['▛', '▙', '▜', '▟']), "letters of blocks need a request");
    reader.send(Msg::Key(KeyEvent::new(KeyCode::Up, KeyModifiers::CONTROL)));
    insta::assert_snapshot!("learn_presenter_160x45", reader.snapshot());
    let mut reader = LessonConsole::new("split-vote", ThemeName::Dark, 160, 45);
    reader.advance_until(|state| *state == LessonState::Asking);
    assert_shows(&reader.snapshot(), &["Metadata log"]);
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
    for (heading, title) in [("Failover", "What Kafka is for"), ("Producers", "I cannot connect")] {
        let text = screenshot::to_text(&buffer);
        assert!(text.lines().any(|row| row.contains(heading) && row.contains(title)), "{text}");
    }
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

/// A reader or a class that only turns the pages sees every paragraph whole. The picture shows what
/// its page names, and only a question changes its size.
#[test]
fn each_lesson_passes_and_shows_every_line_and_subject() {
    let letters = |text: &str| String::from_iter(text.chars().filter(char::is_ascii_alphanumeric));
    let cases = lessons().iter().flat_map(|lesson| [(lesson, false), (lesson, true)]);
    on_all_cores(&sample(cases, 11), |(definition, is_presenting)| {
        let mut reader = LessonConsole::new(&definition.name, ThemeName::Dark, 80, 24);
        reader.model.is_presenting = *is_presenting;
        let usual = reader.page().layout;

        let mut pictures = PictureCheck::default();
        let mut screens = Vec::new();
        loop {
            let screen = reader.text();
            assert!(reader.page().layout == usual || screen.contains("Predict"), "{screen}");
            screens.push(letters(&screen));
            pictures.check_new_pages(&mut reader);
            if !reader.turn_page() {
                break;
            }
        }

        assert!(pictures.problems.is_empty(), "{}", pictures.problems.join("\n"));
        for paragraph in definition.prose() {
            let text = letters(&paragraph.text());
            assert!(
                screens.iter().any(|screen| screen.contains(&text)),
                "{}: {}",
                definition.name,
                paragraph.text()
            );
        }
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

#[test]
fn the_other_screens_of_a_lesson_offer_changes_only_after_try_out() {
    let source =
        "Look.\n```kafkarium\ntopic create t --assignment 2:3:1\nkill 3\nrun 2s\n```\nDone.\n";
    let lesson = kafkarium_lessons::parse_lesson("a.md", source).expect("a lesson");
    let mut reader = LessonConsole::with_lesson(lesson.into(), ThemeName::Dark, 160, 45);
    reader.advance_until(|state| *state == LessonState::Finished);
    let offers = |reader: &mut LessonConsole| {
        let mut text = String::new();
        for screen in "12345678".chars() {
            reader.press(KeyCode::Char(screen));
            text += &reader.text();
        }
        reader.press(KeyCode::Char('1'));
        reader.press(KeyCode::Char('x'));
        text += &reader.text();
        reader.press(KeyCode::Esc);

        ["K kill", "K to kill", "u undo", "R starts", "H heal", "n new topic", "p produce"]
            .into_iter()
            .chain([":start 3", "suspend"])
            .filter(|offer| text.contains(offer))
            .collect::<Vec<_>>()
    };

    assert_eq!(offers(&mut reader), [""; 0]);
    reader.press(KeyCode::Char('u'));
    assert!(reader.text().contains("t on screen 9 lets you change it."), "{}", reader.text());

    reader.press(KeyCode::Char('9'));
    reader.press(KeyCode::Char('t'));
    let offered = offers(&mut reader);
    assert!(offered.contains(&"K kill") && offered.contains(&"u undo"), "{offered:?}");
}
