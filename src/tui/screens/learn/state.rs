//! The state of the Learn screen.

use super::page::DividedPageCache;
use super::votes::QuizVotes;
use crate::list::ListCursor;
use crate::search::{lesson_matches, lesson_mentions};
use kafkarium_lessons::lessons_and_incidents;
use kafkarium_view::lesson_model::{Lesson, LessonFocus, ShownLessonPart};
use kafkarium_view::{IncidentPhase, LessonView};
use std::collections::BTreeMap;
use std::sync::Arc;

/// For each lesson the number of right predictions, and of all.
pub type LessonScores = BTreeMap<Arc<str>, (u32, u32)>;

/// The state of the Learn screen: the list of lessons, the scores, and the position in the open
/// lesson.
#[derive(Debug, Clone, Default)]
pub struct LearnScreen {
    /// The lessons that match the filter, by index.
    pub list: ListCursor,
    /// The finished lessons, with the number of right predictions and of all.
    pub scores: LessonScores,
    /// Whether the reader has been on the first page of the open lesson, so that its score counts.
    pub has_seen_start: bool,
    /// The index of the visible part of a page. One that is too high means the last part.
    pub part: usize,
    /// The parts of the page that was shown last.
    pub divided_page: DividedPageCache,
    /// The reader has asked for the previous page, which opens at its last part.
    pub is_going_back: bool,
    /// The first visible row of an incident's text.
    pub scroll: usize,
    /// The state of the text at the last view: the step, the number of pages, whether the answer
    /// was shown, and whether the lesson had failed.
    pub last_text_state: (usize, usize, bool, bool),
    /// The part that the lesson showed when the selections followed it.
    pub focus: Option<LessonFocus>,
    /// The phase of an incident at the last view.
    pub incident: Option<IncidentPhase>,
    /// Whether the presenter has asked for large letters or for small ones; `None` before that.
    pub is_large: Option<bool>,
    /// Whether the pages go into an animated SVG, which can enlarge text.
    pub is_for_svg: bool,
    /// The votes of a class.
    pub votes: QuizVotes,
    /// The names of the lessons that follow each other. The last one stays on its last page.
    pub course: Vec<String>,
    /// The title of the lesson that the command line names after this one. Its console opens when
    /// this one ends.
    pub next_title: Option<String>,
}

impl LearnScreen {
    /// The lessons that match the filter.
    pub fn matching_lessons(&self) -> Vec<&'static Lesson> {
        let filter = &self.list.filter;
        lessons_and_incidents()
            .map(|lesson| &**lesson)
            .filter(|lesson| lesson_matches(lesson, filter) || lesson_mentions(lesson, filter))
            .collect()
    }

    /// Filters the list of lessons.
    pub fn search(&mut self, text: &str) {
        self.list.set_filter(text);
    }

    /// The selected lesson; `None` if none matches the filter.
    pub fn selected_lesson(&self) -> Option<&'static Lesson> {
        let listed = self.matching_lessons();
        listed.get(self.list.index.min(listed.len().saturating_sub(1))).copied()
    }

    /// Selects a lesson, and removes the filter.
    pub(crate) fn select_lesson(&mut self, name: &str) {
        let index = lessons_and_incidents().position(|lesson| lesson.name == name);
        if let Some(index) = index {
            self.list.filter.clear();
            self.list.index = index;
        }
    }

    /// The number of choices of the last question.
    pub(crate) fn choice_count(&self, lesson: &LessonView) -> usize {
        match lesson.pages.last().map(|page| &page.part) {
            Some(ShownLessonPart::Question(question)) => question.choices.len(),
            _ => 0,
        }
    }

    /// Another lesson starts, or this one again: its text is new.
    pub(crate) fn reset_lesson_state(&mut self) {
        self.has_seen_start = false;
        self.focus = None;
        self.incident = None;
        self.votes = QuizVotes::default();
        self.scroll = 0;
        self.last_text_state = (0, 0, false, false);
        self.part = 0;
        self.is_going_back = false;
    }
}
