//! The duration of a lesson, and the sentence to remember.
//!
//! Invariant: both are derived from the lesson's text.

use kafkarium_view::lesson_model::{Lesson, LessonSceneElement, QuizQuestion};

/// The reading speed for a new topic, in words per minute.
const WORDS_PER_MINUTE: usize = 150;
/// The time to think about a question, in seconds.
const QUESTION_SECONDS: usize = 12;
/// The time to watch the effect of a block of commands, in seconds.
const BLOCK_SECONDS: usize = 6;
/// The beginning of a lesson's last paragraph.
const TAKEAWAY_PREFIX: &str = "Remember: ";

/// The duration for a reader to whom the topic is new, in minutes.
pub fn duration_minutes(lesson: &Lesson) -> usize {
    let parts = || lesson.scenes.iter().flat_map(|scene| &scene.parts);
    let seconds = |part: &LessonSceneElement| match part {
        LessonSceneElement::Text(paragraph) => reading_seconds(&paragraph.text()),
        LessonSceneElement::Question(question) => {
            QUESTION_SECONDS + reading_seconds(&question_text(question))
        }
        LessonSceneElement::Commands(_) => BLOCK_SECONDS,
        LessonSceneElement::HiddenCommands(_) => 0,
    };
    parts().map(seconds).sum::<usize>().div_ceil(60).max(1)
}

/// The sentence to remember; `None` if the last paragraph has none.
pub fn takeaway(lesson: &Lesson) -> Option<String> {
    let last = lesson.scenes.last()?.parts.iter().rev().find_map(|part| match part {
        LessonSceneElement::Text(paragraph) => Some(paragraph.text()),
        LessonSceneElement::Question(_)
        | LessonSceneElement::Commands(_)
        | LessonSceneElement::HiddenCommands(_) => None,
    })?;

    let remembered = last.strip_prefix(TAKEAWAY_PREFIX)?;
    let end = remembered.find(". ").map_or(remembered.len(), |at| at + 1);
    let mut letters = remembered[..end].chars();
    let first = letters.next()?;

    // Settings keep Kafka's spelling.
    let is_word =
        letters.clone().next().is_some_and(|letter| letter.is_lowercase() || letter == ' ');
    let is_setting =
        remembered.split(' ').next().is_some_and(|word| word.contains(['.', '=', '_']));
    let first =
        if is_word && !is_setting { first.to_uppercase().to_string() } else { first.to_string() };
    Some(format!("{first}{}", letters.as_str()))
}

fn reading_seconds(text: &str) -> usize {
    text.split_whitespace().count() * 60 / WORDS_PER_MINUTE
}

fn question_text(question: &QuizQuestion) -> String {
    let choices = question
        .choices
        .iter()
        .flat_map(|choice| [choice.text.as_str(), choice.explanation.as_str()]);
    std::iter::once(question.text.as_str()).chain(choices).collect::<Vec<_>>().join(" ")
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::lessons;

    fn lesson_ending_with(end: &str) -> Lesson {
        let source =
            format!("---\ntitle: a\nteaches: b\n---\nText.\n\n```kafkarium\nrun 1s\n```\n{end}\n");
        crate::parse_lesson("a.md", &source).unwrap_or_else(|mistake| panic!("{mistake}"))
    }

    #[test]
    fn the_takeaway_is_the_first_sentence_of_what_to_remember() {
        let takeaway_of = |end: &str| takeaway(&lesson_ending_with(end));
        assert_eq!(
            takeaway_of("**Remember:** brokers keep bytes. More.").as_deref(),
            Some("Brokers keep bytes.")
        );
        assert_eq!(
            takeaway_of("**Remember:** a log of `a.b` ends.").as_deref(),
            Some("A log of a.b ends.")
        );
        assert_eq!(
            takeaway_of("**Remember:** `acks=all` waits.").as_deref(),
            Some("acks=all waits.")
        );
        assert_eq!(takeaway_of("Nothing to remember."), None);
    }

    #[test]
    fn every_lesson_has_a_sentence_that_a_class_can_read() {
        for lesson in lessons() {
            let sentence = takeaway(lesson).unwrap_or_default();
            assert!((1..=90).contains(&sentence.chars().count()), "{}: {sentence}", lesson.name);
        }
    }

    #[test]
    fn a_longer_text_takes_longer() {
        assert_eq!(duration_minutes(&lesson_ending_with("")), 1);
        assert_eq!(duration_minutes(&lesson_ending_with(&"word ".repeat(300))), 3);
        let longest =
            lessons().iter().max_by_key(|lesson| duration_minutes(lesson)).expect("a lesson");
        assert!(
            duration_minutes(longest) <= 10,
            "{} takes {} minutes",
            longest.name,
            duration_minutes(longest)
        );
    }
}
