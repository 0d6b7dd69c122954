//! A lesson for an audience: whole sentences, the keys of a remote, and clicks.

use crate::support::console::lesson::LessonConsole;
use crate::support::{on_all_cores, sample};
use font8x8::{BASIC_FONTS, UnicodeFonts};
use kafkarium_lessons::lessons;
use kafkarium_tui::input::{KeyCode, KeyModifiers, MouseButton, MouseEvent, MouseEventKind};
use kafkarium_tui::model::{Model, Screen};
use kafkarium_tui::msg::Msg;
use kafkarium_tui::screens::learn::visible_prose;
use kafkarium_tui::screenshot;
use kafkarium_tui::theme::ThemeName;
use kafkarium_view::lesson_model::ShownLessonPart;
use kafkarium_view::{LessonState, LessonView};
use ratatui::layout::Rect;
use std::collections::BTreeSet;

/// Whether the screen has the four rows of a word in large letters.
fn has_large_word(screen: &str, word: &str) -> bool {
    let quadrants = Vec::from_iter(" ▘▝▀▖▌▞▛▗▚▐▜▄▙▟█".chars());
    [0, 2, 4, 6].into_iter().all(|row| {
        let cells = word.chars().filter_map(|letter| BASIC_FONTS.get(letter)).flat_map(|points| {
            [0, 2, 4, 6].map(|shift| {
                quadrants
                    [usize::from(points[row] >> shift & 3 | (points[row + 1] >> shift & 3) << 2)]
            })
        });
        screen.contains(String::from_iter(cells).trim())
    })
}

/// The question with its answers, or the sentence that stands for the page.
fn expected_text(model: &Model, lesson: &LessonView) -> Option<String> {
    lesson.pages.iter().rev().find_map(|page| match &page.part {
        // The text before a question comes first.
        ShownLessonPart::Question(question)
            if visible_prose(model).last() == Some(&question.text) =>
        {
            Some(
                question
                    .choices
                    .iter()
                    .fold(question.text.clone(), |text, choice| text + " " + &choice.text),
            )
        }
        ShownLessonPart::Text(_) => visible_prose(model).pop(),
        _ => None,
    })
}

/// A picture that covered the text would remove words too.
#[test]
fn page_down_presents_each_lesson_in_whole_sentences() {
    on_all_cores(&sample(lessons(), 15), |definition| {
        let mut reader = LessonConsole::new(&definition.name, ThemeName::Dark, 160, 45);
        reader.model.is_presenting = true;
        for _ in 0..1000 {
            let lesson = reader.model.view.lesson.clone().expect("a lesson");
            if let Some(text) = expected_text(&reader.model, &lesson)
                .filter(|_| !matches!(lesson.state, LessonState::Running(_)))
            {
                for (columns, rows) in [(80, 24), (120, 36), (160, 45)] {
                    reader.model.area = Rect::new(0, 0, columns, rows);
                    let screen = screenshot::to_text(&reader.buffer());
                    // A page in the reader's layout scrolls, and has a test of its own.
                    let is_presented =
                        !screen.lines().next().is_some_and(|header| header.contains("kafkarium"));
                    let mut words = text.split(|letter: char| !letter.is_ascii_alphanumeric());
                    let missing = words.find(|word| {
                        is_presented && !screen.contains(word) && !has_large_word(&screen, word)
                    });
                    assert_eq!(missing, None, "{}: {text}\n{screen}", definition.name);
                }
            }
            if lesson.state == LessonState::Finished {
                return;
            }
            reader.press(KeyCode::PageDown);
        }
        panic!("{} does not end: {:?}", definition.name, reader.state());
    });
}

#[test]
fn a_click_in_the_key_bar_returns_to_the_lesson() {
    let mut reader = LessonConsole::new("leader-failover", ThemeName::Dark, 80, 24);
    reader.press(KeyCode::Char('2'));
    assert_ne!(reader.model.screen, Screen::Learn);
    let screen = screenshot::to_text(&reader.buffer());
    let (before, _) =
        screen.lines().last().and_then(|bar| bar.split_once("back to lesson")).expect(&screen);
    reader.send(Msg::Mouse(MouseEvent {
        kind: MouseEventKind::Down(MouseButton::Left),
        column: u16::try_from(before.chars().count()).expect("a column"),
        row: 23,
        modifiers: KeyModifiers::NONE,
    }));
    assert_eq!(reader.model.screen, Screen::Learn);
}

#[test]
fn the_text_before_a_question_is_a_page_and_the_picture_stays_in_place() {
    let mut reader = LessonConsole::new("leader-failover", ThemeName::Dark, 160, 45);
    reader.model.is_presenting = true;

    let mut pages = Vec::new();
    let mut picture_rows = BTreeSet::new();
    while reader.state() != LessonState::Finished {
        let screen = screenshot::to_text(&reader.buffer());
        picture_rows
            .extend(screen.lines().position(|row| row.contains("broker 1") && row.contains('╭')));
        assert!(
            screen.lines().filter(|row| row.contains(['▛', '▙', '▜', '▟'])).count() <= 15,
            "{screen}"
        );
        pages.extend(visible_prose(&reader.model).pop());
        reader.press(KeyCode::PageDown);
    }

    let defined = pages
        .iter()
        .position(|page| page.ends_with("all partitions: the controller."))
        .expect("a page");
    assert!(pages[defined + 1].ends_with("will the controller choose the next one?"), "{pages:?}");
    assert_eq!(picture_rows.len(), 1, "{picture_rows:?}");
}

#[test]
fn page_up_returns_from_a_question_to_its_text() {
    let mut reader = LessonConsole::new("leader-failover", ThemeName::Dark, 120, 36);
    reader.model.is_presenting = true;
    while reader.state() != LessonState::Asking {
        reader.press(KeyCode::PageDown);
    }

    let text = visible_prose(&reader.model);
    reader.press(KeyCode::PageDown);
    assert_ne!(visible_prose(&reader.model), text);
    reader.press(KeyCode::PageUp);
    assert_eq!((visible_prose(&reader.model), reader.state()), (text, LessonState::Asking));
}

#[test]
fn a_reader_sees_no_line_that_only_waits_or_checks() {
    let mut reader = LessonConsole::new("acks-all-is-not-enough", ThemeName::Dark, 160, 45);
    let mut screens = String::new();
    while reader.state() != LessonState::Finished {
        reader.press(KeyCode::Enter);
        screens += &screenshot::to_text(&reader.buffer());
    }

    assert!(screens.contains("$ produce tight --value precious"), "{screens}");
    assert_eq!(
        ["$ wait", "$ run", "$ expect", "$ !"].into_iter().find(|line| screens.contains(line)),
        None
    );
}
