//! The wrapped lines of the shown record, their scroll position, and the search in them.

use super::formats::RecordDisplayFormat;
use super::window::RecordId;
use crate::numbers::{format_count, pluralize};
use crate::widgets::json::StyledJsonLine;
use crate::widgets::panel::inside;
use ratatui::layout::Rect;
use tui_input::Input;

/// The lines that are not cached: the time above the others, and the replicas and groups below
/// them.
pub(super) const LINES_ABOVE: usize = 1;

pub(super) const LINES_BELOW: usize = 2;

/// The state of the shown record.
#[derive(Debug, Clone, Default)]
pub struct RecordDetail {
    /// It gets the keys, not the list.
    pub is_focused: bool,
    /// It has the whole screen.
    pub is_expanded: bool,
    pub first_line: usize,
    /// The text to search for, while it is typed.
    pub search_input: Option<Input>,
    pub search: String,
    /// The lines of key, headers and value.
    pub lines: Vec<StyledJsonLine>,
    /// `lines` has only the start of the value.
    pub(super) is_cut: bool,
    /// The record, the width and the format of `lines`.
    pub(super) wrapped_for: Option<(RecordId, u16, RecordDisplayFormat, bool)>,
    /// The indexes in `lines` at which a match begins.
    pub(super) matches: Vec<usize>,
    /// The index in `matches` of the one that was shown last.
    shown_match: Option<usize>,
}

impl RecordDetail {
    /// The ids of records begin again.
    pub(super) fn forget_record(&mut self) {
        *self = RecordDetail {
            is_focused: self.is_focused && !self.is_expanded,
            ..RecordDetail::default()
        };
    }

    /// The first line when the last one is visible.
    pub(super) fn max_first_line(&self, area: Rect) -> usize {
        (LINES_ABOVE + self.lines.len() + LINES_BELOW).saturating_sub(inside(area).height.into())
    }

    pub(super) fn set_search(&mut self, text: &str) {
        text.trim().clone_into(&mut self.search);
        self.find_matches();
    }

    /// Blanks are ignored, so that a match may continue on the next line.
    pub(super) fn find_matches(&mut self) {
        let squeeze = |text: &str| text.to_lowercase().split_whitespace().collect::<String>();
        let wanted = squeeze(&self.search);
        self.matches.clear();
        self.shown_match = None;
        if wanted.is_empty() {
            return;
        }

        let mut text = String::new();
        let mut line_ends = Vec::new();
        for line in &self.lines {
            text.extend(line.iter().map(|(_, piece)| squeeze(piece)));
            line_ends.push(text.len());
        }
        self.matches.extend(
            text.match_indices(&wanted).map(|(at, _)| line_ends.partition_point(|end| *end <= at)),
        );
        self.matches.dedup();
    }

    pub(super) fn has_matches(&self) -> bool {
        !self.matches.is_empty()
    }

    /// Scrolls to the next match, and after the last to the first.
    pub(super) fn show_next_match(&mut self) {
        if self.has_matches() {
            let next = self.shown_match.map_or(0, |shown| (shown + 1) % self.matches.len());
            self.shown_match = Some(next);
            self.first_line = self.matches[next];
        }
    }

    pub(super) fn search_status(&self) -> String {
        match (self.shown_match, self.matches.len() as u64) {
            _ if self.search.is_empty() => String::new(),
            (_, 0) => format!("/{}: not found", self.search),
            (Some(shown), count) => {
                format!("/{}: line {} of {}", self.search, shown + 1, format_count(count))
            }
            (None, count) => format!("/{}: {}", self.search, pluralize(count, "line")),
        }
    }
}
