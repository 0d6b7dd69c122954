//! A lesson for an audience: its whole text, the keys of a remote, and clicks.

use crate::support::console::lesson::LessonConsole;
use crate::support::{on_all_cores, sample};
use font8x8::{BASIC_FONTS, UnicodeFonts};
use kafkarium_tui::input::{
    KeyCode, KeyEvent, KeyModifiers, MouseButton, MouseEvent, MouseEventKind,
};
use kafkarium_tui::model::Screen;
use kafkarium_tui::msg::Msg;
use kafkarium_tui::screens::learn::text::RenderedLesson;
use kafkarium_tui::screenshot;
use kafkarium_tui::theme::ThemeName;
use kafkarium_view::LessonState;
use kafkarium_view::lesson_model::{LessonSceneElement, LessonScriptLine};
use std::sync::Arc;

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
fn large_letters_show_every_word_of_a_page() {
    let mut reader = LessonConsole::new("leader-failover", ThemeName::Dark, 120, 36);
    reader.model.is_presenting = true;
    let text = reader.page().prose().join(" ");
    reader.send(Msg::Key(KeyEvent::new(KeyCode::Up, KeyModifiers::CONTROL)));

    let mut screens = reader.text();
    while reader.page().has_next_part() {
        reader.turn_page();
        screens += &reader.text();
    }
    assert!(text.contains("ISR"), "{text}");
    assert_eq!(text.split(' ').find(|word| !has_large_word(&screens, word)), None, "{screens}");
}

#[test]
fn page_up_returns_through_the_same_pages() {
    let mut reader = LessonConsole::new("what-kafka-is-for", ThemeName::Dark, 60, 16);
    reader.model.is_presenting = true;
    let mut pages = vec![reader.page().prose()];
    while reader.turn_page() {
        pages.push(reader.page().prose());
    }

    for page in pages.into_iter().rev() {
        assert_eq!(reader.page().prose(), page);
        reader.press(KeyCode::PageUp);
    }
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

#[test]
fn space_turns_the_pages_of_a_talk_and_is_the_clock_again_after_t() {
    let open = || {
        let mut reader = LessonConsole::new("leader-failover", ThemeName::Dark, 120, 36);
        reader.model.is_presenting = true;
        reader
    };
    let [mut by_space, mut by_page_down] = [open(), open()];
    for _ in 0..8 {
        by_space.press(KeyCode::Char(' '));
        by_page_down.press(KeyCode::PageDown);
        assert_eq!(by_space.text(), by_page_down.text());
    }

    let mut speaker = open();
    speaker.press(KeyCode::Char('t'));
    speaker.press(KeyCode::Char(' '));
    assert!(
        !speaker.stage.is_paused() && !speaker.model.view.lesson.iter().any(|one| one.can_go_back)
    );
}

#[test]
fn a_class_sees_every_command_and_no_colon_leads_nowhere() {
    let named = ["unclean-election", "leaders-pile-up"].map(kafkarium_lessons::lesson);
    let mut lessons = sample(kafkarium_lessons::lessons(), 15);
    lessons.extend(named.into_iter().flatten());

    on_all_cores(&lessons, |lesson| {
        let mut reader = LessonConsole::with_lesson(Arc::clone(lesson), ThemeName::Dark, 120, 36);
        reader.model.is_presenting = true;

        let [mut in_terminal, mut in_page] = [String::new(), String::new()];
        loop {
            in_terminal += &reader.text();
            let view = reader.model.view.lesson.as_ref().expect("a lesson");
            let rows = RenderedLesson::unwrapped_for_class(&reader.model, view).rows;
            in_page.extend(rows.iter().flatten().map(|(text, _)| &**text));
            if !reader.turn_page() {
                break;
            }
        }

        // A terminal wraps a long command.
        let in_terminal = in_terminal.split_whitespace().collect::<Vec<_>>().join(" ");
        for command in lesson.command_lines().filter_map(LessonScriptLine::typed_command) {
            let shown = format!("$ {command}");
            assert!(in_page.contains(&shown), "{}: {command}", lesson.name);
            assert!(in_terminal.contains(&shown), "{}: {command}", lesson.name);
        }
    });

    for lesson in kafkarium_lessons::lessons() {
        for scene in &lesson.scenes {
            for (index, part) in scene.parts.iter().enumerate() {
                let LessonSceneElement::Text(paragraph) = part else { continue };
                let leads_on = match scene.parts.get(index + 1) {
                    Some(LessonSceneElement::Commands(block)) => {
                        block.lines.iter().any(|line| line.typed_command().is_some())
                    }
                    next => next.is_some(),
                };
                let text = paragraph.text();
                assert!(leads_on || !text.ends_with(':'), "{}: {text}", lesson.name);
            }
        }
    }
}
