//! [`ReloadState`]: what a reload keeps besides the address.
//!
//! The page stores it in its entry of the browser's history, so a link that is passed on has none
//! of it.

use kafkarium_player::QuizAnswers;
use kafkarium_view::LessonView;
use kafkarium_view::lesson_model::ShownLessonPart;
use serde::{Deserialize, Serialize};

/// The user's own state, which the link of a lesson lacks.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub(crate) struct ReloadState {
    /// The link of the user's cluster, while a lesson covers it.
    pub cluster: Option<String>,
    /// The predictions in the open lesson.
    pub answers: QuizAnswers,
    pub is_presenting: bool,
    /// The presenter's choice of large or small letters.
    pub is_large: Option<bool>,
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
