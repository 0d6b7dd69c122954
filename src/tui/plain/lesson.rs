//! A lesson as lines of text, for screen readers and logs.
//!
//! Invariants: no text refers to a position on a screen. An answer is on its own line, before its explanation. Answers
//! have the letters of the console, and their numbers work too.
//!
//! Not here: playing the lesson, and reading answers (the command line).

use super::symbols_to_words;
use crate::screens::learn::text::choice_letter;
use kafkarium_view::lesson_model::{Paragraph, QuizQuestion, ShownLessonPart};
use std::fmt::Write;
use textwrap::{Options, WordSeparator, WordSplitter};

/// The width of the text.
const WIDTH: usize = 80;

/// How lessons describe the picture of a log, and what it means without the picture. Longer texts come first.
const VISUAL_PHRASES: [(&str, &str); 13] = [
    ("The white line is the high watermark", "One offset of the log is the high watermark"),
    ("Look right of the white line", "Above the high watermark"),
    ("Look left of the white line", "Below the high watermark"),
    ("Look at the white line", "Think of the high watermark"),
    ("right of the white line", "above the high watermark"),
    ("left of the white line", "below the high watermark"),
    ("right of the line", "above the high watermark"),
    ("left of the line", "below the high watermark"),
    ("white line", "high watermark"),
    ("Right of it", "Above it"),
    ("Left of it", "Below it"),
    ("right of it", "above it"),
    ("left of it", "below it"),
];

/// Words that need the picture.
const VISUAL_WORDS: [&str; 4] = ["left of", "right of", "white line", "in the picture"];

/// The text for readers without the picture: descriptions of it are replaced by their meaning, and other sentences about it are left out.
fn remove_visual_references(text: &str) -> String {
    let plain =
        VISUAL_PHRASES.iter().fold(text.to_owned(), |text, (phrase, replacement)| text.replace(phrase, replacement));
    let is_visual = |sentence: &&str| VISUAL_WORDS.iter().any(|words| sentence.to_lowercase().contains(words));
    plain.split_inclusive(". ").filter(|sentence| !is_visual(sentence)).collect::<String>().trim_end().to_owned()
}

/// Words are not split at hyphens: `under-replicated` is one.
pub(crate) fn text_wrapping_options<'a>(width: usize) -> Options<'a> {
    Options::new(width).word_splitter(WordSplitter::NoHyphenation).word_separator(WordSeparator::AsciiSpace)
}

fn wrap_plain_text(text: &str) -> String {
    textwrap::fill(&symbols_to_words(&remove_visual_references(text)), text_wrapping_options(WIDTH))
}

/// A passage as text, with an empty line after each paragraph.
pub fn format_lesson_part(passage: &ShownLessonPart) -> String {
    match passage {
        ShownLessonPart::LessonScene(title) => format!("\n## {title}\n"),
        ShownLessonPart::Text(paragraph) => format_paragraph(paragraph),
        ShownLessonPart::Command { line, output } if output.is_empty() => format!("  $ {}", line.text),
        ShownLessonPart::Command { line, output } => format!("  $ {}\n{}", line.text, textwrap::indent(output, "  ")),
        ShownLessonPart::Question(question) => format_question(question),
    }
}

fn format_paragraph(paragraph: &Paragraph) -> String {
    let text = symbols_to_words(&remove_visual_references(&paragraph.text()));
    if text.is_empty() {
        return text;
    }
    let (first, rest) = if paragraph.is_item { ("- ", "  ") } else { ("", "") };
    let options = text_wrapping_options(WIDTH).initial_indent(first).subsequent_indent(rest);
    format!("{}\n", textwrap::fill(&text, options))
}

fn format_question(question: &QuizQuestion) -> String {
    let mut text = format!("{}\n", wrap_plain_text(&question.text));
    for (index, choice) in question.choices.iter().enumerate() {
        writeln!(text, "  {}: {}", choice_letter(index), symbols_to_words(&choice.text))
            .expect("a string takes everything");
    }
    text
}

/// The prompt for an answer.
pub fn format_answer_prompt(question: &QuizQuestion) -> String {
    let last = choice_letter(question.choices.len().saturating_sub(1));
    format!("Which one? Type a letter from a to {last}, or press Enter for the answer.")
}

/// The choice in a line: `b`, `B)`, or `2`. `None`: none.
pub fn parse_choice(line: &str, question: &QuizQuestion) -> Option<usize> {
    let word = line.trim().trim_end_matches([')', '.', ':']).to_lowercase();
    let is_chosen = |index: &usize| word == choice_letter(*index).to_string() || word == (index + 1).to_string();
    (0..question.choices.len()).find(is_chosen)
}

/// The right answer, and after it the reason.
pub fn format_correct_answer(question: &QuizQuestion, chosen: Option<usize>) -> String {
    let right = question.choices.iter().position(|choice| choice.is_right).unwrap_or(0);
    let mut paragraphs = Vec::new();
    let wrong = chosen.filter(|chosen| *chosen != right).and_then(|chosen| question.choices.get(chosen));
    if let Some(choice) = wrong {
        paragraphs.push("Not quite.".to_owned());
        paragraphs.push(wrap_plain_text(&choice.explanation));
    }
    let begins = if chosen == Some(right) { "Right" } else { "The answer is" };
    paragraphs.push(wrap_plain_text(&format!("{begins} {}: {}", choice_letter(right), question.choices[right].text)));
    paragraphs.push(wrap_plain_text(&question.choices[right].explanation));
    paragraphs.retain(|paragraph| !paragraph.is_empty());
    format!("{}\n", paragraphs.join("\n\n"))
}

#[cfg(test)]
mod tests {
    use super::*;
    use kafkarium_lessons::lessons;
    use kafkarium_view::lesson_model::{LessonSceneElement, QuizChoice};

    fn question() -> QuizQuestion {
        let choice = |text: &str, is_right, sentence: &str| QuizChoice {
            text: text.to_owned(),
            is_right,
            explanation: sentence.to_owned(),
        };
        QuizQuestion {
            line: 1,
            text: "Who leads?".to_owned(),
            choices: vec![choice("Broker 1.", false, "It is dead."), choice("Broker 3.", true, "It was in sync.")],
        }
    }

    #[test]
    fn an_answer_is_a_letter_or_a_number_and_is_printed_apart_from_its_reason() {
        let question = question();
        let parsed = ["a", " B) ", "2", "", "c", "3", "ab"].map(|line| parse_choice(line, &question));
        assert_eq!(parsed, [Some(0), Some(1), Some(1), None, None, None, None]);
        assert!(format_question(&question).contains("\n  a: Broker 1.\n  b: Broker 3.\n"));
        assert_eq!(format_correct_answer(&question, Some(1)), "Right b: Broker 3.\n\nIt was in sync.\n");
        assert_eq!(format_correct_answer(&question, None), "The answer is b: Broker 3.\n\nIt was in sync.\n");
        let wrong = format_correct_answer(&question, Some(0));
        assert_eq!(wrong, "Not quite.\n\nIt is dead.\n\nThe answer is b: Broker 3.\n\nIt was in sync.\n");
    }

    #[test]
    fn no_text_refers_to_a_position_on_the_screen() {
        let plain = remove_visual_references(
            "Look right of the white line: these orders are on broker 2 only. No shop knows them.",
        );
        assert_eq!(plain, "Above the high watermark: these orders are on broker 2 only. No shop knows them.");
        assert_eq!(remove_visual_references("It is there. The bar left of broker 2 is short."), "It is there.");
    }

    /// Plain text has as many sentences as the console: a description that [`VISUAL_PHRASES`] lacks would lose one.
    #[test]
    fn no_sentence_of_a_lesson_is_lost() {
        let texts = lessons().iter().flat_map(|lesson| &lesson.scenes).flat_map(|scene| &scene.parts);
        let paragraphs = texts.filter_map(|part| match part {
            LessonSceneElement::Text(paragraph) => Some(paragraph.text()),
            _ => None,
        });
        for text in paragraphs {
            let (before, plain) = (text.trim().matches(". ").count(), remove_visual_references(&text));
            assert_eq!(plain.matches(". ").count(), before, "{text}\n{plain}");
            assert!(!plain.is_empty(), "{text}");
        }
    }
}
