//! The short course as a beginner sees it, at 80x24.

use crate::support::console::assert_shows;
use crate::support::console::lesson::LessonConsole;
use kafkarium_lessons::course::Course;
use kafkarium_lessons::{GLOSSARY, GlossaryTerm};
use kafkarium_tui::input::KeyCode;
use kafkarium_tui::msg::{Cmd, Msg};
use kafkarium_tui::theme::ThemeName;
use kafkarium_view::lesson_model::{LessonTextSpan, ShownLessonPart};
use std::collections::BTreeSet;

/// The labels of the first picture, whose lesson explains them one at a time.
const FIRST_LABELS: [&str; 5] = ["broker", "controller", "follower", "leader", "producer"];

fn lesson_names() -> Vec<String> {
    Course::by_name("45m").expect("a course").lesson_names().map(str::to_owned).collect()
}

fn open_in_course(name: &str, is_presenting: bool) -> LessonConsole {
    let mut reader = LessonConsole::new(name, ThemeName::Dark, 80, 24);
    reader.model.is_presenting = is_presenting;
    reader.model.learn.course = lesson_names();
    reader
}

/// A page may name a later lesson, whose title is in quotes.
fn without_titles(screen: &str) -> String {
    screen.split(['“', '”']).step_by(2).collect()
}

/// Whether the step has explained a term so far, which it does in bold.
fn has_explained(reader: &LessonConsole, term: &GlossaryTerm) -> bool {
    let pages = &reader.model.view.lesson.as_ref().expect("a lesson").pages;
    let mut spans = pages.iter().flat_map(|page| match &page.part {
        ShownLessonPart::Text(paragraph) => &paragraph.spans[..],
        _ => &[],
    });
    spans.any(|span| matches!(span, LessonTextSpan::Strong(text) if term.find_in(text) == Some(0)))
}

#[test]
fn no_page_or_picture_shows_a_term_before_its_explanation() {
    let mut explained = BTreeSet::new();
    let mut early = BTreeSet::new();
    let mut screens = String::new();
    for name in lesson_names() {
        let mut reader = open_in_course(&name, true);
        loop {
            let screen = reader.text();
            let words = without_titles(&screen);
            for term in GLOSSARY {
                if has_explained(&reader, term) {
                    explained.insert(term.name);
                }
                if !explained.contains(term.name) && term.find_in(&words).is_some() {
                    early.insert((name.clone(), term.name));
                }
            }
            screens += &screen;
            if !reader.turn_page() {
                break;
            }
        }
    }

    early.retain(|(lesson, term)| *lesson != lesson_names()[0] || !FIRST_LABELS.contains(term));
    assert!(early.is_empty(), "{early:?}");
    for term in ["log", "offset", "committed", "high watermark", "min.insync.replicas"] {
        assert!(explained.contains(term), "{term}");
    }
    assert_shows(&screens, &["--acks 1", "1 acknowledged record lost"]);
}

#[test]
fn only_the_last_page_says_that_the_course_is_over_and_how_to_leave() {
    let names = lesson_names();
    for is_presenting in [true, false] {
        let first = open_in_course(&names[0], is_presenting).remaining_pages().concat();
        assert!(!first.contains("of the course"), "{first}");

        let mut reader = open_in_course(names.last().expect("a lesson"), is_presenting);
        let page = reader.remaining_pages().pop().expect("a page");
        assert_shows(&page, &["The end", "last lesson of the course", "q to quit"]);
        assert!(!page.contains("Next: ") && !page.contains("next lesson"), "{page}");
        assert_eq!(reader.send(Msg::Key(KeyCode::Char('q').into())), [Cmd::Quit]);
    }
}
