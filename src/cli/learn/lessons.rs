//! `kafkarium lessons`: lists the lessons, courses of lessons, and Kafka's terms.
//!
//! Invariant: text fits the width of a page; JSON has one object per line.
//!
//! Not here: playing a lesson (`play`).

use crate::cli::common::output;
use crate::cli::exit::CliResult;
use clap::Args;
use kafkarium_lessons::course::{COURSES, Course, CourseItem, CourseItemKind};
use kafkarium_lessons::{GLOSSARY, incidents, lesson_subject, lessons};
use kafkarium_view::lesson_model::{Lesson, LessonAudience};
use serde_json::{Value, json};
use std::fmt::Write;
use textwrap::{WordSeparator, WordSplitter};

/// The width of lists.
const WIDTH: usize = 100;

/// Arguments of `lessons`.
#[derive(Debug, Args)]
pub(crate) struct LessonsArgs {
    /// List Kafka's terms, with the lesson that explains each
    #[arg(long, conflicts_with = "course")]
    terms: bool,
    /// List only the incidents
    #[arg(long, conflicts_with_all = ["terms", "course"])]
    incidents: bool,
    /// Print a course for a class, of 45 minutes or three hours: what to show, what to ask, and the
    /// tempting wrong answers
    #[arg(long, value_name = "LENGTH", value_parser = clap::builder::PossibleValuesParser::new(COURSES.each_ref().map(|course| course.name)))]
    course: Option<String>,
    /// The format of the list
    #[arg(long, value_enum, value_name = "FORMAT", default_value_t = output::OutputFormat::Text, help_heading = "Output")]
    output: output::OutputFormat,
}

impl LessonsArgs {
    /// Lists the built-in lessons, the terms, or the items of a course.
    pub(crate) fn run(&self) -> CliResult {
        if let Some(course) = self.course.as_deref().and_then(Course::by_name) {
            return match self.output {
                output::OutputFormat::Text => output::print_text(&format_course(course)),
                output::OutputFormat::Json => {
                    course.items.iter().try_for_each(|item| output::print_json(&item_to_json(item)))
                }
            };
        }

        if self.incidents {
            return incidents().iter().try_for_each(|one| match self.output {
                output::OutputFormat::Text => output::print_text(&format!("{:<24}  {}", one.name, one.title)),
                output::OutputFormat::Json => output::print_json(
                    &json!({ "name": one.name, "title": one.title, "brokers": one.brokers, "level": one.level.map(LessonAudience::name) }),
                ),
            });
        }

        match (self.terms, self.output) {
            (false, output::OutputFormat::Text) => output::print_text(&format_lessons()),
            (true, output::OutputFormat::Text) => output::print_text(&format_glossary()),
            (false, output::OutputFormat::Json) => lessons().iter().try_for_each(|lesson| {
                output::print_json(&json!({
                    "name": lesson.name, "title": lesson.title, "teaches": lesson.teaches, "brokers": lesson.brokers, "live": lesson.is_live,
                    "level": lesson.level.map(LessonAudience::name), "minutes": kafkarium_lessons::duration_minutes(lesson),
                    "remember": kafkarium_lessons::takeaway(lesson),
                }))
            }),
            (true, output::OutputFormat::Json) => GLOSSARY.iter().try_for_each(|term| {
                output::print_json(&json!({ "term": term.name, "sentence": term.sentence, "lesson": term.lesson }))
            }),
        }
    }
}

fn format_lessons() -> String {
    let mut text = String::new();
    let width = lessons().iter().map(|lesson| lesson.name.len()).max().unwrap_or(0);
    for &level in LessonAudience::ALL {
        let of_level = Vec::from_iter(lessons().iter().filter(|one| one.level == Some(level)));
        let minutes: usize =
            of_level.iter().map(|lesson| kafkarium_lessons::duration_minutes(lesson)).sum();
        writeln!(text, "For {}, {minutes} minutes in all:", level.name())
            .expect("a string takes everything");
        let describe = |lesson: &Lesson| {
            format!(
                "{:>2} min  {}: {}",
                kafkarium_lessons::duration_minutes(lesson),
                lesson.title,
                lesson.teaches
            )
        };
        let subject = |lesson: &Lesson| lesson_subject(&lesson.name).unwrap_or_default();
        for section in of_level.chunk_by(|one, next| subject(one) == subject(next)) {
            writeln!(text, "\n{}:", subject(section[0])).expect("a string takes everything");
            let rows = section.iter().map(|lesson| (lesson.name.as_str(), describe(lesson)));
            text.push_str(&format_definition_list(rows, width, "min  ".len() + 3));
        }
        text.push('\n');
    }

    text.push_str("Incidents, from easy to hard. You find the hidden cause, and repair it:\n");
    let rows = incidents().iter().map(|incident| (incident.name.as_str(), incident.title.clone()));
    text + &format_definition_list(rows, width, 0)
        + "\n`kafkarium play NAME` plays one. `kafkarium lessons --terms` explains Kafka's \
           terms.\n`kafkarium lessons --course 45m`, or `3h`, prints a course, and `kafkarium \
           handout` its handout."
}

fn format_glossary() -> String {
    let rows =
        GLOSSARY.iter().map(|term| (term.name, format!("{} [{}]", term.sentence, term.lesson)));
    let width = GLOSSARY.iter().map(|term| term.name.len()).max().unwrap_or(0);
    format!(
        "{}\n`kafkarium play NAME` plays the lesson that explains a term. Its name is in brackets.",
        format_definition_list(rows, width, 0)
    )
}

/// A course, with the start time of each part.
fn format_course(course: &Course) -> String {
    let mut text = String::from(
        "`kafkarium play NAME --present` shows a lesson to a class, and `#` counts hands.\n",
    );

    let mut start_minute = 0;
    let options = wrapping_options("        ");
    for item in course.items {
        let time = format!("\n{}:{:02}  ", start_minute / 60, start_minute % 60);
        start_minute += item.minutes;
        let lines = match (&item.content, item.lesson_and_question()) {
            (CourseItemKind::Other(what), _) => vec![(*what).to_owned()],
            (CourseItemKind::Lesson { .. }, None) => Vec::new(),
            (CourseItemKind::Lesson { name, .. }, Some((lesson, question, usual))) => {
                let right =
                    question.choices.iter().find(|choice| choice.is_right).expect("one is right");
                vec![
                    format!("{name}: {}", lesson.title),
                    format!("Ask: {}", question.text),
                    format!(
                        "A tempting wrong answer: {}. {}",
                        question.choices[usual].text, question.choices[usual].explanation
                    ),
                    format!("The right answer: {}. {}", right.text, right.explanation),
                    format!(
                        "To take home: {}",
                        kafkarium_lessons::takeaway(lesson).unwrap_or_default()
                    ),
                ]
            }
        };

        text.push_str(&time);
        for (index, line) in lines.iter().enumerate() {
            let indent = if index == 0 { "" } else { "      " };
            text.push_str(&textwrap::fill(&format!("{indent}{line}"), &options));
            text.push('\n');
        }
    }

    write!(text, "\n{}:{:02}  The end", start_minute / 60, start_minute % 60)
        .expect("a string takes everything");
    text
}

fn item_to_json(item: &CourseItem) -> Value {
    match (&item.content, item.lesson_and_question()) {
        (CourseItemKind::Lesson { name, .. }, Some((lesson, question, usual))) => json!({
            "minutes": item.minutes, "lesson": name, "title": lesson.title, "ask": question.text,
            "usual": question.choices[usual].text,
            "right": question.choices.iter().find(|choice| choice.is_right).map(|choice| choice.text.as_str()),
            "remember": kafkarium_lessons::takeaway(lesson),
        }),
        (CourseItemKind::Other(what), _) => json!({ "minutes": item.minutes, "title": what }),
        (CourseItemKind::Lesson { name, .. }, None) => {
            json!({ "minutes": item.minutes, "lesson": name })
        }
    }
}

/// Words stay whole: `under-replicated` is one.
fn wrapping_options(indent: &str) -> textwrap::Options<'_> {
    textwrap::Options::new(WIDTH)
        .word_splitter(WordSplitter::NoHyphenation)
        .word_separator(WordSeparator::AsciiSpace)
        .subsequent_indent(indent)
}

/// Names, each with a text beside it. `width` is that of the longest name, `hanging_indent` the
/// further indentation of following lines.
fn format_definition_list<'a>(
    rows: impl Iterator<Item = (&'a str, String)>,
    width: usize,
    hanging_indent: usize,
) -> String {
    let indent = " ".repeat(width + 2 + hanging_indent);
    rows.map(|(name, text)| {
        textwrap::fill(&format!("{name:width$}  {text}"), wrapping_options(&indent)) + "\n"
    })
    .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_line_fits_the_page_width() {
        let courses = COURSES.iter().map(format_course);
        for text in [format_lessons(), format_glossary()].into_iter().chain(courses) {
            let longest = text.lines().max_by_key(|line| line.chars().count()).expect("a line");
            assert!(longest.chars().count() <= WIDTH, "{longest}");
        }
        assert!(
            format_lessons().contains("\nwhat-kafka-is-for ")
                && format_glossary().contains("\nISR ")
        );
    }

    #[test]
    fn each_level_has_headings_by_subject() {
        let text = format_lessons();
        assert_eq!(text.matches(" minutes in all:\n\nFailover:\n").count(), 3, "{text}");
        assert!(text.contains("\n\nProducers:\ncannot-connect "), "{text}");
    }
}
