//! A lesson for an audience: its whole text, the keys of a remote, and clicks.

use crate::support::console::lesson::LessonConsole;
use font8x8::{BASIC_FONTS, UnicodeFonts};
use kafkarium_tui::input::{
    KeyCode, KeyEvent, KeyModifiers, MouseButton, MouseEvent, MouseEventKind,
};
use kafkarium_tui::model::Screen;
use kafkarium_tui::msg::Msg;
use kafkarium_tui::screenshot;
use kafkarium_tui::theme::ThemeName;
use kafkarium_view::LessonState;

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
