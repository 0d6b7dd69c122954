//! Kafka's terms in the help: those of the lesson so far, and those that the user searches for.
//!
//! Not here: their definitions (`kafkarium_lessons`).

use crate::search::matches_search;
use kafkarium_lessons::{GLOSSARY, GlossaryTerm};
use kafkarium_view::LessonView;
use kafkarium_view::lesson_model::ShownLessonPart;

/// The terms in the present scene of a lesson, so far.
pub(super) fn lesson_terms(lesson: &LessonView) -> Vec<&'static GlossaryTerm> {
    let text = |passage: &ShownLessonPart| match passage {
        ShownLessonPart::Text(paragraph) => paragraph.text(),
        ShownLessonPart::Question(question) => question
            .choices
            .iter()
            .fold(question.text.clone(), |text, choice| text + "\n" + &choice.text),
        ShownLessonPart::LessonScene(title) => title.clone(),
        ShownLessonPart::Command { .. } => String::new(),
    };
    let text: Vec<String> = lesson.pages.iter().map(|page| text(&page.part)).collect();
    let text = text.join("\n");
    GLOSSARY.iter().filter(|term| term.find_in(&text).is_some()).collect()
}

/// The terms that match the typed text.
pub(super) fn search(typed: &str) -> Vec<&'static GlossaryTerm> {
    GLOSSARY.iter().filter(|term| matches_search(typed, &[term.name, term.sentence])).collect()
}

/// A term, and its sentence with the lesson that explains it.
pub(super) fn describe_term(term: &GlossaryTerm) -> (String, String) {
    (term.name.to_owned(), format!("{} Lesson: {}", term.sentence, term.lesson_title()))
}
