//! A lesson as lines of text, for screen readers and logs.
//!
//! Invariants: no text refers to a position on a screen. An answer is on its own line, before its
//! explanation. Answers have the letters of the console, and their numbers work too.
//!
//! Not here: playing the lesson, and reading answers (the command line).

use super::symbols_to_words;
use crate::pen::{styled, width};
use crate::screens::learn::text::choice_letter;
use crate::widgets::styled_text::StyledLine;
use crate::widgets::text_table::table_rows;
use kafkarium_view::lesson_model::{
    LessonTextSpan, Paragraph, ParagraphKind, QuizQuestion, ShownLessonPart,
};
use ratatui::style::Style;
use std::fmt::Write;
use textwrap::{Options, WordSeparator, WordSplitter};

/// The width of the text.
const WIDTH: u16 = 80;

/// How lessons describe the picture of a log, and what it means without the picture.
const VISUAL_PHRASES: [(&str, &str); 6] = [
    ("Look to the right of the line", "Above the high watermark"),
    ("to the right of the line", "above the high watermark"),
    ("to the left of the line", "below the high watermark"),
    ("high watermark. To the left of it", "high watermark. Below it"),
    ("high watermark. Left of it", "high watermark. Below it"),
    ("orders right of the line", "orders above the high watermark"),
];

/// The text for readers without the picture: descriptions of it are replaced by their meaning.
fn remove_visual_references(text: &str) -> String {
    VISUAL_PHRASES
        .iter()
        .fold(text.to_owned(), |text, (phrase, replacement)| text.replace(phrase, replacement))
}

/// Words are not split at hyphens: `under-replicated` is one.
pub(crate) fn text_wrapping_options<'a>(width: usize) -> Options<'a> {
    Options::new(width)
        .word_splitter(WordSplitter::NoHyphenation)
        .word_separator(WordSeparator::AsciiSpace)
}

/// The rows of a text. Each line keeps its indentation.
fn wrap_lines(text: &str, cells: u16) -> Vec<String> {
    let mut rows = Vec::new();
    for line in remove_visual_references(text).split('\n').map(symbols_to_words) {
        let indent = &line[..line.len() - line.trim_start().len()];
        // An address stays in one piece, so that it can be copied.
        let options =
            text_wrapping_options(usize::from(cells)).break_words(false).subsequent_indent(indent);
        rows.extend(textwrap::wrap(&line, options).into_iter().map(String::from));
    }
    rows
}

fn wrap_plain_text(text: &str) -> String {
    wrap_lines(text, WIDTH).join("\n")
}

/// A passage as text, with an empty line after each paragraph.
pub fn format_lesson_part(passage: &ShownLessonPart) -> String {
    match passage {
        ShownLessonPart::LessonScene(title) => format!("\n## {title}\n"),
        ShownLessonPart::Text(paragraph) => format_paragraph(paragraph),
        ShownLessonPart::Command { line, output } if output.is_empty() => {
            format!("  $ {}", line.text)
        }
        ShownLessonPart::Command { line, output } => {
            format!("  $ {}\n{}", line.text, textwrap::indent(output, "  "))
        }
        ShownLessonPart::Question(question) => format_question(question),
    }
}

/// A paragraph as wrapped lines, each after the margin of its list or quotation.
fn format_paragraph(paragraph: &Paragraph) -> String {
    let (first, rest) = paragraph.margins("- ", "> ");
    let cells = WIDTH.saturating_sub(width(&rest)).max(WIDTH / 2);

    let rows = match &paragraph.kind {
        ParagraphKind::Prose => wrap_lines(&paragraph.text(), cells),
        ParagraphKind::Code => {
            paragraph.text().split('\n').map(|line| format!("    {line}")).collect()
        }
        ParagraphKind::Table(alignments) => {
            let cell = |spans: &[LessonTextSpan]| -> StyledLine {
                spans
                    .iter()
                    .map(|span| styled(symbols_to_words(span.text()), Style::new()))
                    .collect()
            };
            let table: Vec<Vec<StyledLine>> =
                paragraph.table_cells().map(|row| row.map(cell).collect()).collect();
            let rows = table_rows(&table, alignments, cells, ("-", Style::new()));
            rows.iter().map(|row| row.iter().map(|(text, _)| &**text).collect::<String>()).collect()
        }
        ParagraphKind::Rule => vec!["---".to_owned()],
    };

    let margins = std::iter::once(&first).chain(std::iter::repeat(&rest));
    margins
        .zip(rows)
        .map(|(margin, row)| format!("{margin}{row}").trim_end().to_owned() + "\n")
        .collect()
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
    let is_chosen = |index: &usize| {
        word == choice_letter(*index).to_string() || word == (index + 1).to_string()
    };
    (0..question.choices.len()).find(is_chosen)
}

/// The right answer, and after it the reason.
pub fn format_correct_answer(question: &QuizQuestion, chosen: Option<usize>) -> String {
    let right = question.choices.iter().position(|choice| choice.is_right).unwrap_or(0);
    let mut paragraphs = Vec::new();
    let wrong =
        chosen.filter(|chosen| *chosen != right).and_then(|chosen| question.choices.get(chosen));
    if let Some(choice) = wrong {
        paragraphs.push("Not quite.".to_owned());
        paragraphs.push(wrap_plain_text(&choice.explanation));
    }

    let begins = if chosen == Some(right) { "Right" } else { "The answer is" };
    paragraphs.push(wrap_plain_text(&format!(
        "{begins} {}: {}",
        choice_letter(right),
        question.choices[right].text
    )));
    paragraphs.push(wrap_plain_text(&question.choices[right].explanation));
    paragraphs.retain(|paragraph| !paragraph.is_empty());
    format!("{}\n", paragraphs.join("\n\n"))
}

#[cfg(test)]
mod tests {
    use super::*;
    use kafkarium_lessons::lessons;
    use kafkarium_view::lesson_model::QuizChoice;

    fn question() -> QuizQuestion {
        let choice = |text: &str, is_right, sentence: &str| QuizChoice {
            text: text.to_owned(),
            is_right,
            explanation: sentence.to_owned(),
        };
        QuizQuestion {
            line: 1,
            text: "Who leads?".to_owned(),
            choices: vec![
                choice("Broker 1.", false, "It is dead."),
                choice("Broker 3.", true, "It was in sync."),
            ],
        }
    }

    #[test]
    fn an_answer_is_a_letter_or_a_number_and_is_printed_apart_from_its_reason() {
        let question = question();
        let parsed =
            ["a", " B) ", "2", "", "c", "3", "ab"].map(|line| parse_choice(line, &question));
        assert_eq!(parsed, [Some(0), Some(1), Some(1), None, None, None, None]);
        assert!(format_question(&question).contains("\n  a: Broker 1.\n  b: Broker 3.\n"));
        assert_eq!(
            format_correct_answer(&question, Some(1)),
            "Right b: Broker 3.\n\nIt was in sync.\n"
        );
        assert_eq!(
            format_correct_answer(&question, None),
            "The answer is b: Broker 3.\n\nIt was in sync.\n"
        );
        let wrong = format_correct_answer(&question, Some(0));
        assert_eq!(
            wrong,
            "Not quite.\n\nIt is dead.\n\nThe answer is b: Broker 3.\n\nIt was in sync.\n"
        );
    }

    /// A description that [`VISUAL_PHRASES`] lacks would stay.
    #[test]
    fn no_text_refers_to_a_position_on_the_screen() {
        let paragraphs =
            lessons().iter().flat_map(|lesson| &lesson.scenes).flat_map(|scene| scene.paragraphs());
        for text in
            paragraphs.map(|paragraph| remove_visual_references(&paragraph.text()).to_lowercase())
        {
            let visual_words = ["left of ", "right of ", "white line", "in the picture"];
            assert!(!visual_words.iter().any(|words| text.contains(words)), "{text}");
        }
        assert_eq!(wrap_plain_text("Nothing is left of it."), "Nothing is left of it.");
    }
}
