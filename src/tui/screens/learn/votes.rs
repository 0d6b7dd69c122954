//! Counts hands in a class: the presenter presses `#` at a question and types the number for each
//! answer. The class's answer is the one with the most hands. The bars stay beside the answers when
//! the lesson continues.
//!
//! Invariant: while hands are counted, digits do not open other screens.

use crate::input::KeyCode;
use crate::msg::Cmd;
use crate::pen::{Pen, width};
use crate::theme::ColorRole;
use kafkarium_view::{LessonReaderAction, LessonView};
use ratatui::layout::Rect;
use std::collections::BTreeMap;

/// The most votes for one choice.
const VOTES_MAX: u32 = 99_999;

/// A question: the step, and the number of pages.
type QuizQuestionId = (usize, usize);

/// The choice whose hands are being counted.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct QuizHandCountField {
    question: QuizQuestionId,
    choice: usize,
    /// Nothing was typed yet: the first digit replaces an earlier count.
    is_fresh: bool,
}

/// The votes of a class for the answers of each question, and the count that the presenter is
/// typing.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct QuizVotes {
    counts: BTreeMap<QuizQuestionId, Vec<u32>>,
    counting: Option<QuizHandCountField>,
}

fn question_id(lesson: &LessonView) -> QuizQuestionId {
    (lesson.scene, lesson.pages.len())
}

impl QuizVotes {
    /// The hands for each choice of the last question; `None` if they were not counted.
    pub fn counts(&self, lesson: &LessonView) -> Option<&[u32]> {
        self.counts.get(&question_id(lesson)).map(Vec::as_slice)
    }

    /// The choice that is being counted.
    pub fn choice_being_counted(&self, lesson: &LessonView) -> Option<usize> {
        self.counting
            .filter(|counting| counting.question == question_id(lesson))
            .map(|counting| counting.choice)
    }

    /// A key at a question with this many choices; `None` if it is not for the count.
    pub(crate) fn on_key(
        &mut self,
        lesson: &LessonView,
        choices: usize,
        code: KeyCode,
    ) -> Option<Vec<Cmd>> {
        let question = question_id(lesson);
        let choice = self.choice_being_counted(lesson);

        // The choice that is counted after this key. `None` ends the count.
        let to = match (choice, code) {
            (None, KeyCode::Char('#')) => {
                self.counts.insert(question, vec![0; choices]);
                Some(0)
            }
            (None, _) => return None,
            (Some(choice), KeyCode::Enter | KeyCode::Down | KeyCode::Tab) => {
                Some(choice + 1).filter(|next| *next < choices)
            }
            (Some(choice), KeyCode::Up | KeyCode::BackTab) => Some(choice.saturating_sub(1)),
            (Some(_), KeyCode::Esc | KeyCode::Char('#')) => None,
            (Some(choice), KeyCode::Char(letter @ 'a'..='z')) => {
                let named = usize::from(letter as u8 - b'a');
                Some(if named < choices { named } else { choice })
            }
            (Some(_), KeyCode::Char(_) | KeyCode::Backspace) => {
                self.edit_count(code);
                return Some(Vec::new());
            }
            (Some(_), _) => return None,
        };

        self.counting = to.map(|choice| QuizHandCountField { question, choice, is_fresh: true });
        Some(if to.is_none() { self.choose_winner(question) } else { Vec::new() })
    }

    /// Applies a digit or Backspace to the count that is being typed.
    fn edit_count(&mut self, code: KeyCode) {
        let Some(counting) = &mut self.counting else { return };
        let Some(votes) = self.counts.get_mut(&counting.question) else { return };
        let Some(count) = votes.get_mut(counting.choice) else { return };

        match code {
            KeyCode::Backspace => *count /= 10,
            KeyCode::Char(letter) => {
                let Some(digit) = letter.to_digit(10) else { return };
                let typed = if counting.is_fresh { digit } else { *count * 10 + digit };
                if typed <= VOTES_MAX {
                    *count = typed;
                }
            }
            _ => return,
        }
        counting.is_fresh = false;
    }

    /// The class's answer: the choice with the most hands. If two are equal, the presenter chooses.
    fn choose_winner(&mut self, question: QuizQuestionId) -> Vec<Cmd> {
        let votes = self.counts.get(&question).map_or(&[][..], Vec::as_slice);
        let most = votes.iter().copied().max().unwrap_or(0);
        if most == 0 {
            self.counts.remove(&question);
            return Vec::new();
        }

        let mut first =
            votes.iter().enumerate().filter(|(_, count)| **count == most).map(|(choice, _)| choice);
        match (first.next(), first.next()) {
            (Some(choice), None) => vec![Cmd::Lesson(LessonReaderAction::Choose(choice))],
            _ => Vec::new(),
        }
    }

    /// A row with the hands for a choice: a bar as long as its share of the class, and the number.
    pub(crate) fn draw_bar(
        &self,
        pen: &mut Pen<'_>,
        lesson: &LessonView,
        choice: usize,
        row: Rect,
        role: ColorRole,
    ) {
        let Some(votes) = self.counts(lesson) else { return };
        let count = votes[choice];
        let all = votes.iter().sum::<u32>();
        let is_counted = self.choice_being_counted(lesson) == Some(choice);
        let theme = pen.theme;
        let number = match (is_counted, count) {
            (true, 0) => " ▏ how many hands?".to_owned(),
            (true, count) => format!(" {count}▏"),
            (false, 1) => " 1 hand".to_owned(),
            (false, count) => format!(" {count} hands"),
        };

        let room = u32::from(row.width.saturating_sub(width(&number)));
        let bar = u16::try_from(room * count / all.max(1)).unwrap_or(row.width);
        pen.draw_repeated_glyph(row.x, row.y, bar, "▆", theme.fg(role));
        let role = if is_counted { ColorRole::Focus } else { role };
        pen.draw_text(row.x + bar, row.y, row.width.saturating_sub(bar), &number, theme.bold(role));
    }
}
