//! [`ReloadState`]: what a reload keeps besides the address.
//!
//! The page stores it in its entry of the browser's history, so a link that is passed on has none
//! of it.

use kafkarium_command::redact_line;
use kafkarium_player::{QuizAnswers, parse_lesson};
use kafkarium_sim::interactive::{RunLink, SimOrigin};
use kafkarium_view::LessonView;
use kafkarium_view::lesson_model::{Lesson, ShownLessonPart};
use serde::{Deserialize, Serialize};

/// The user's own state, which the link of a lesson lacks.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub(crate) struct ReloadState {
    /// The link of the user's cluster, while a lesson covers it.
    pub cluster: Option<String>,
    /// The open lesson, if it is the user's own. The address does not follow it.
    pub own_lesson: Option<OwnLesson>,
    /// The name of the open lesson, if the user has played it from its first page.
    pub played_lesson: Option<String>,
    /// The predictions in the open lesson.
    pub answers: QuizAnswers,
    pub is_presenting: bool,
    /// The presenter's choice of large or small letters.
    pub is_large: Option<bool>,
}

/// A lesson or an incident that is not built in, and the reader's place in it.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub(crate) struct OwnLesson {
    file: String,
    /// Its Markdown; `None` if that has a password, which the browser must not store.
    text: Option<String>,
    page: usize,
}

impl OwnLesson {
    /// `None` for a built-in lesson.
    pub(crate) fn of(lesson: &Lesson, page: usize) -> Option<OwnLesson> {
        if kafkarium_lessons::is_builtin(lesson) {
            return None;
        }

        let has_password = lesson.source.lines().any(|line| redact_line(line) != line);
        let text = (!has_password).then(|| lesson.source.clone());
        Some(OwnLesson { file: lesson.file.clone(), text, page })
    }

    /// The link that opens it again, and a warning if that loses the reader's progress. The limits
    /// of a link do not apply, because the user has opened this text before.
    ///
    /// # Errors
    /// Why it cannot be opened, as a warning.
    pub(crate) fn to_link(&self) -> Result<(RunLink, Option<String>), String> {
        let OwnLesson { file, text, page } = self;
        let Some(source) = text else {
            return Err(format!("{file} has a password, so it was not kept: open it again."));
        };
        // Another version of the page may have stored it.
        let lesson = parse_lesson(file, source).map_err(|error| error.to_string())?;

        let warning = lesson.incident.is_some().then(|| {
            format!("{file} starts again: the progress in an incident of your own is not kept.")
        });
        let origin = SimOrigin::Lesson { name: file.clone(), text: text.clone(), page: *page };
        Ok((RunLink::new(origin), warning))
    }
}

impl ReloadState {
    /// Parses what the page has stored. Any other text is an empty state.
    pub(crate) fn from_json(json: &str) -> ReloadState {
        serde_json::from_str(json).unwrap_or_default()
    }

    pub(crate) fn to_json(&self) -> String {
        serde_json::to_string(self).expect("its keys are numbers and names")
    }
}

/// Records the answer to a lesson's present question, and forgets those from which the reader has
/// gone back.
pub(crate) fn record_answer(answers: &mut QuizAnswers, lesson: &LessonView) {
    let (played, _) = lesson.progress;
    answers.retain(|question, _| *question < played);
    if let Some(page) = lesson.pages.last()
        && let (ShownLessonPart::Question(_), Some(choice)) = (&page.part, page.chosen)
    {
        answers.insert(played, choice);
    }
}
