//! `kafkarium handout`: lessons, incidents or a course as one HTML file for printing.
//!
//! Invariants: the file loads nothing. Its pictures come from playing the lesson. Answers, hints
//! and solutions are only in the last section, which starts on a new page.
//!
//! No template engine: the page has few kinds of element, and every text goes through `escape_xml`.
//! Addresses are text.

use super::{incident, lesson_source};
use crate::cli::common::output;
use crate::cli::exit::{CliError, CliResult};
use clap::Args;
use kafkarium_command::quote_word;
use kafkarium_lessons::course::{COURSES, Course};
use kafkarium_player::build_forward_only_sim;
use kafkarium_tui::driver::ConsoleModelDriver;
use kafkarium_tui::model::{Model, Screen};
use kafkarium_tui::screens::learn::{is_echo, lesson_picture_svg};
use kafkarium_tui::screenshot::escape_xml;
use kafkarium_tui::theme::{Theme, ThemeName};
use kafkarium_view::lesson_model::{
    ColumnAlignment, Incident, Lesson, LessonCommandBlock, LessonTextSpan, Paragraph,
    ParagraphContainer, ParagraphKind, QuizQuestion, ShownLessonPart,
};
use kafkarium_view::{LessonPage, LessonReaderAction, LessonState, LessonView};
use std::sync::Arc;

/// The columns and the most rows of a picture.
const PICTURE_SIZE: (u16, u16) = (100, 18);

const STYLE: &str = "\
body { font: 11pt/1.4 system-ui, sans-serif; color: #111; max-width: 46em; margin: 2em auto; \
                     padding: 0 1em }
section + section { break-before: page }
h1, h2, h3 { break-after: avoid; line-height: 1.2 }
h2 { font-size: 13pt; margin-bottom: 0.3em }
p { margin: 0.45em 0 }
p, li { white-space: pre-wrap; overflow-wrap: break-word }
pre, code { font-family: ui-monospace, Menlo, Consolas, 'DejaVu Sans Mono', monospace; font-size: \
                     9pt }
pre { margin: 0; padding: 0.1em 0.8em; border-left: 3px solid #bbb; white-space: pre-wrap; \
                     break-inside: avoid }
figure { margin: 0.6em 0; break-inside: avoid; break-before: avoid }
svg { width: 100%; height: auto; border: 1px solid #ccc }
ul, ol { margin: 0; padding-left: 1.8em }
.continued { list-style: none }
blockquote { display: flow-root; margin: 0; padding-left: 0.8em; border-left: 3px solid #ddd }
.code { margin: 0.45em 0; padding: 0.4em 0.8em; border: 0; background: #f3f3f3; overflow-wrap: \
                     anywhere }
table { margin: 0.6em 0; border-collapse: collapse }
th, td { padding: 0.15em 0.6em; border: 1px solid #ccc; vertical-align: top }
.question { border: 1px solid #888; padding: 0.2em 0.8em; margin: 0.8em 0; break-inside: avoid }
.question ol { list-style: lower-alpha; margin: 0.3em 0; padding-left: 2.7em }
@page { margin: 18mm }
@media print { body { margin: 0; padding: 0; max-width: none } }";

/// Arguments of `handout`.
#[derive(Debug, Args)]
#[command(after_help = "Example: kafkarium handout leader-failover > handout.html")]
pub(crate) struct HandoutArgs {
    /// Lessons or incidents, by name (see `kafkarium lessons`) or by file
    #[arg(value_name = "LESSON", required_unless_present = "course")]
    lessons: Vec<String>,
    /// Begin with the lessons of a course
    #[arg(long, value_name = "LENGTH", value_parser = clap::builder::PossibleValuesParser::new(COURSES.each_ref().map(|course| course.name)))]
    course: Option<String>,
    /// The seed of incidents, as for `play` and `serve` [default: a new one]
    #[arg(long, value_name = "N")]
    seed: Option<u64>,
}

impl HandoutArgs {
    /// Plays the lessons, and prints the page.
    pub(crate) fn run(&self) -> CliResult {
        let mut names: Vec<&str> = self
            .course
            .as_deref()
            .and_then(Course::by_name)
            .into_iter()
            .flat_map(Course::lesson_names)
            .collect();
        names.extend(self.lessons.iter().map(String::as_str));
        let lessons = names
            .into_iter()
            .map(lesson_source::find_lesson)
            .collect::<Result<Vec<Lesson>, CliError>>()?;
        lessons.iter().try_for_each(lesson_source::check_simulated)?;

        let title = if let [only] = &lessons[..] {
            escape_xml(&only.title)
        } else {
            "A Kafka course".to_owned()
        };

        let mut handout = HandoutPage::default();
        for lesson in lessons {
            let seed = if lesson.incident.is_some() { self.seed } else { None };
            handout.add_section(incident::with_seed(lesson, seed)?)?;
        }
        if !handout.answers.is_empty() {
            handout.body.push(format!(
                "<section>\n<h1>Answers</h1>\n{}\n</section>",
                handout.answers.join("\n")
            ));
        }

        output::print_text(&format!(
            "<!doctype html>\n<html lang=\"en\">\n<meta \
             charset=\"utf-8\">\n<title>{title}</title>\n<style>\n{STYLE}\n</style>\n{}\n</html>",
            handout.body.join("\n")
        ))
    }
}

/// The elements of a handout, as HTML.
#[derive(Default)]
struct HandoutPage {
    body: Vec<String>,
    answers: Vec<String>,
    question_count: usize,
}

impl HandoutPage {
    fn add_section(&mut self, lesson: Lesson) -> CliResult {
        self.body.push(format!("<section>\n<h1>{}</h1>", escape_xml(&lesson.title)));
        match &lesson.incident {
            Some(incident) => self.add_incident(&lesson, incident),
            None => self.add_lesson(Arc::new(lesson))?,
        }
        self.body.push("</section>".to_owned());
        Ok(())
    }

    /// Plays a lesson, with a picture after the commands of each step.
    fn add_lesson(&mut self, lesson: Arc<Lesson>) -> CliResult {
        let mut sim = build_forward_only_sim(lesson);
        let mut console = ConsoleModelDriver::new(
            &sim,
            Theme::new(ThemeName::Light),
            PICTURE_SIZE.0,
            PICTURE_SIZE.1,
        );
        console.model.screen = Screen::Learn;
        console.model.is_presenting = true;
        console.model.theme.reduced_motion = true;

        // A view has all pages of its scene so far, of which the handout already has some.
        let mut scene = 0;
        let mut added_pages = 0;
        let mut last_picture = String::new();
        loop {
            console.refresh_view(&mut sim);
            let view = console.model.view.lesson.clone().expect("the simulation has a lesson");
            if !matches!(view.state, LessonState::Running(_)) {
                let first_new = if view.scene == scene { added_pages } else { 0 };
                let pages = &view.pages[first_new..];
                scene = view.scene;
                added_pages = view.pages.len();

                let last_command = pages
                    .iter()
                    .rposition(|page| matches!(page.part, ShownLessonPart::Command { .. }));
                for (index, page) in pages.iter().enumerate() {
                    self.add_part(&view, page);
                    if last_command == Some(index) {
                        self.add_picture(&console.model, &mut last_picture);
                    }
                }
            }

            match view.state {
                LessonState::Finished => return Ok(()),
                LessonState::Broken(reason) => return Err(CliError::failed(reason)),
                _ => sim.handle_lesson_action(&LessonReaderAction::Next),
            }
        }
    }

    /// Adds the picture of this moment, unless the last one is the same.
    fn add_picture(&mut self, model: &Model, last: &mut String) {
        let picture = lesson_picture_svg(model);
        if picture != *last {
            self.body.push(format!("<figure>{picture}</figure>"));
            *last = picture;
        }
    }

    fn add_part(&mut self, view: &LessonView, page: &LessonPage) {
        match &page.part {
            ShownLessonPart::LessonScene(title)
                if view.scene == 0 && *title == view.lesson.title => {}
            ShownLessonPart::LessonScene(title) => {
                self.body.push(format!("<h2>{}</h2>", escape_xml(title)))
            }
            ShownLessonPart::Text(paragraph) => self.body.push(paragraph_html(paragraph)),
            ShownLessonPart::Question(question) => self.add_question(question),
            ShownLessonPart::Command { line, output } => {
                let Some(typed) = line.typed_command() else { return };
                let output = if is_echo(view, page) { "" } else { output };
                let lines = format!("<b>$ {}</b>\n{}", escape_xml(typed), escape_xml(output));
                self.body.push(format!("<pre>{}</pre>", lines.trim_end()));
            }
        }
    }

    fn add_question(&mut self, question: &QuizQuestion) {
        self.question_count += 1;
        let heading = format!(
            "<p><b>Question {}.</b> {}</p>",
            self.question_count,
            escape_xml(&question.text)
        );

        let choices: Vec<String> = question
            .choices
            .iter()
            .map(|choice| format!("<li>{}</li>", escape_xml(&choice.text)))
            .collect();
        self.body
            .push(format!("<div class=\"question\">{heading}<ol>{}</ol></div>", choices.concat()));

        let answers = question.choices.iter().map(|choice| {
            let text = escape_xml(choice.text.trim_end_matches('.'));
            let explanation = escape_xml(&choice.explanation);
            if choice.is_right {
                format!("<li><b>Right: {text}.</b> {explanation}</li>")
            } else {
                format!("<li>Wrong: {text}. {explanation}</li>")
            }
        });
        self.answers.push(format!(
            "<div class=\"question\">{heading}<ol>{}</ol></div>",
            answers.collect::<String>()
        ));
    }

    /// Adds the symptom and the questions of an incident to the page, and its evidence, hints,
    /// repair and checks to the answers.
    fn add_incident(&mut self, lesson: &Lesson, incident: &Incident) {
        self.body.push(format!(
            "<pre><b>$ kafkarium play {} --seed {}</b></pre>",
            escape_xml(&quote_word(&lesson.name)),
            lesson.seed
        ));
        self.body.extend(lesson.scenes[0].paragraphs().map(paragraph_html));
        if let Some(evidence) = &incident.evidence {
            self.body.push(
                "<p><b>Where is the cause?</b> Name a broker, partition, group or client.</p>"
                    .to_owned(),
            );
            self.answers.push(format!("<h3>Evidence</h3>\n{}", paragraph_html(&evidence.text)));
        }

        self.add_question(&incident.question);
        self.answers.push("<h3>Hints</h3>".to_owned());
        self.answers.extend(
            incident
                .hints
                .iter()
                .chain(&incident.repair_hints)
                .map(|hint| paragraph_html(&Paragraph { is_item: true, ..hint.clone() })),
        );

        self.answers.push(format!(
            "<h3>Repair</h3>\n{}\n<h3>Checks</h3>",
            commands_html(&incident.solution)
        ));
        let constraints =
            incident.constraints.iter().map(|constraint| constraint.requirement.as_str());
        let general: Vec<&str> = constraints
            .chain(incident.standard_checks.iter().map(|one| one.requirement()))
            .collect();
        self.answers.push(format!("<p>{}</p>", escape_xml(&general.join(" "))));

        let checks = incident.symptom.iter().chain(&incident.checks);
        self.answers.extend(checks.map(|check| {
            format!("<p>{}</p>{}", escape_xml(&check.requirement), commands_html(&check.commands))
        }));
        for scene in &lesson.scenes[1..] {
            self.answers.push(format!("<h3>{}</h3>", escape_xml(&scene.title)));
            self.answers.extend(scene.paragraphs().map(paragraph_html));
        }
    }
}

fn commands_html(block: &LessonCommandBlock) -> String {
    let lines: Vec<String> = block.lines.iter().map(|line| escape_xml(&line.text)).collect();
    format!("<pre>{}</pre>", lines.join("\n"))
}

/// A paragraph inside its own lists and quotes, which the style joins to those of its neighbours.
fn paragraph_html(paragraph: &Paragraph) -> String {
    let mut html = match &paragraph.kind {
        ParagraphKind::Prose => format!("<p>{}</p>", spans_html(&paragraph.spans)),
        ParagraphKind::Code => {
            format!("<pre class=\"code\">{}</pre>", escape_xml(&paragraph.text()))
        }
        ParagraphKind::Table(alignments) => table_html(paragraph, alignments),
        ParagraphKind::Rule => "<hr>".to_owned(),
    };

    let lone_item = (paragraph.is_item && paragraph.containers.is_empty())
        .then_some(ParagraphContainer::Item(None));
    for (index, container) in
        paragraph.containers.iter().copied().chain(lone_item).rev().enumerate()
    {
        html = match (container, index == 0 && paragraph.is_item) {
            (ParagraphContainer::Quote, _) => format!("<blockquote>{html}</blockquote>"),
            (ParagraphContainer::Item(Some(number)), true) => {
                format!("<ol start=\"{number}\"><li>{html}</li></ol>")
            }
            (ParagraphContainer::Item(None), true) => format!("<ul><li>{html}</li></ul>"),
            (ParagraphContainer::Item(_), false) => {
                format!("<ul class=\"continued\"><li>{html}</li></ul>")
            }
        };
    }
    html
}

fn table_html(table: &Paragraph, alignments: &[ColumnAlignment]) -> String {
    let mut rows = Vec::new();
    for row in table.table_cells() {
        let tag = if rows.is_empty() { "th" } else { "td" };
        let cells = row.zip(alignments).map(|(spans, alignment)| {
            let side = match alignment {
                ColumnAlignment::Left => "left",
                ColumnAlignment::Center => "center",
                ColumnAlignment::Right => "right",
            };
            format!("<{tag} style=\"text-align: {side}\">{}</{tag}>", spans_html(spans))
        });
        rows.push(format!("<tr>{}</tr>", cells.collect::<String>()));
    }
    format!("<table>{}</table>", rows.concat())
}

fn spans_html(spans: &[LessonTextSpan]) -> String {
    spans
        .iter()
        .map(|span| match span {
            LessonTextSpan::Plain(_) | LessonTextSpan::CellBreak => escape_xml(span.text()),
            LessonTextSpan::Strong(text) => format!("<b>{}</b>", escape_xml(text)),
            LessonTextSpan::Code(text) => format!("<code>{}</code>", escape_xml(text)),
            LessonTextSpan::Claim(_, text) => escape_xml(text),
            LessonTextSpan::LineBreak => "<br>".to_owned(),
        })
        .collect()
}
