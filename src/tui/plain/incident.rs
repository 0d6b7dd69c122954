//! An incident as lines of text: prints what is new on its page, and turns typed lines into
//! answers.
//!
//! Invariant: a letter always names a cause, also before the evidence is found. The evidence is
//! typed as words.
//!
//! Not here: reading lines, and the commands among them.

use super::lesson::{format_lesson_part, parse_choice};
use kafkarium_view::incident_model::EvidenceSubject;
use kafkarium_view::lesson_model::{Paragraph, ShownLessonPart};
use kafkarium_view::{IncidentPhase, LessonReaderAction, LessonView};

/// What a typed line means for an incident.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum IncidentLine {
    /// Apply them in order, and print what is new after each, so that a repeated answer gets its
    /// response again.
    Actions(Vec<LessonReaderAction>),
    /// Print this text.
    Message(&'static str),
    /// It is a command.
    Other,
}

fn subjects(view: &LessonView) -> &[EvidenceSubject] {
    let evidence = view.lesson.incident.as_ref().and_then(|incident| incident.evidence.as_ref());
    evidence.map_or(&[], |evidence| &evidence.subjects)
}

impl IncidentLine {
    /// Interprets a typed line. Once the cause is no longer concealed, every line is a command.
    pub fn parse(line: &str, view: &LessonView) -> IncidentLine {
        use LessonReaderAction::{Back, Choose, Hint, Next, PointAt, Restart, SkipEvidence};
        let Some(incident) = &view.lesson.incident else { return IncidentLine::Other };
        if !view.conceals_cause() {
            return IncidentLine::Other;
        }

        let is_cause_open = view.incident < Some(IncidentPhase::Repairing);
        if is_cause_open && let Some(choice) = parse_choice(line, &incident.question) {
            return IncidentLine::Actions(vec![SkipEvidence, Choose(choice), Next]);
        }
        if let Some(subject) =
            subjects(view).iter().position(|subject| subject.label.eq_ignore_ascii_case(line))
        {
            return IncidentLine::Actions(vec![Back, PointAt(subject)]);
        }

        match line {
            "check" if is_cause_open => {
                IncidentLine::Message("Name the cause first: type its letter.")
            }
            "check" => IncidentLine::Actions(vec![Next]),
            "hint" => IncidentLine::Actions(vec![Hint]),
            "restart" => IncidentLine::Actions(vec![Restart]),
            _ => IncidentLine::Other,
        }
    }
}

/// Remembers what it has printed of an incident's page.
#[derive(Debug, Default)]
pub struct IncidentPrinter {
    printed: Vec<String>,
}

impl IncidentPrinter {
    /// Whether there is an incident.
    pub(crate) fn has_printed(&self) -> bool {
        !self.printed.is_empty()
    }

    /// The paragraphs that the last page did not have. The first page has the title too.
    pub fn new_paragraphs(&mut self, view: &LessonView) -> Vec<String> {
        let format = |part: &ShownLessonPart| match part {
            ShownLessonPart::Question(_) if view.incident == Some(IncidentPhase::Locating) => {
                let labels: Vec<&str> =
                    subjects(view).iter().map(|subject| subject.label.as_str()).collect();
                let prompt = Paragraph::labelled(
                    "Where is the cause?",
                    &format!("Type one of: {}.", labels.join(", ")),
                );
                format_lesson_part(&ShownLessonPart::Text(prompt))
            }
            part => format_lesson_part(part),
        };

        let title = format!("## {} (seed {})\n", view.lesson.title, view.lesson.seed);
        let page: Vec<String> =
            [title].into_iter().chain(view.pages.iter().map(|page| format(&page.part))).collect();
        let new = page.iter().filter(|text| !self.printed.contains(text)).cloned().collect();
        self.printed = page;
        new
    }
}
