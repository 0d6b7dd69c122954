//! A part of a screen under a rule with its title, and how such parts share the height.
//!
//! Invariant: every screen has this one look. Only dialogs and the items of pictures have boxes.

use crate::pen::{KeyLabel, Pen, StyledText, styled, styled_width, truncate_middle, width};
use crate::theme::ColorRole;
use ratatui::layout::{Margin, Rect};
use std::borrow::Cow;

/// The blank cells between the parts at the right of a title.
const GAP: u16 = 3;

/// `Title ──────── details   k key   status`. If there is no room, the details leave first, and the
/// status never.
#[derive(Debug, Clone, Default)]
pub(crate) struct Panel<'a> {
    title: Cow<'a, str>,
    details: Vec<StyledText<'a>>,
    note: Cow<'a, str>,
    keys: Vec<KeyLabel<'a>>,
    status: Vec<StyledText<'a>>,
    is_focused: bool,
}

impl<'a> Panel<'a> {
    pub(crate) fn new(title: impl Into<Cow<'a, str>>) -> Panel<'a> {
        Panel { title: title.into(), ..Panel::default() }
    }

    #[must_use]
    pub(crate) fn with_details(self, details: impl Into<Vec<StyledText<'a>>>) -> Panel<'a> {
        Panel { details: details.into(), ..self }
    }

    /// Details that are one dim text.
    #[must_use]
    pub(crate) fn with_note(self, note: impl Into<Cow<'a, str>>) -> Panel<'a> {
        Panel { note: note.into(), ..self }
    }

    #[must_use]
    pub(crate) fn with_keys(self, keys: impl IntoIterator<Item = KeyLabel<'a>>) -> Panel<'a> {
        Panel { keys: Vec::from_iter(keys), ..self }
    }

    #[must_use]
    pub(crate) fn with_status(self, status: Vec<StyledText<'a>>) -> Panel<'a> {
        Panel { status, ..self }
    }

    /// Shows that the panel gets the keys.
    #[must_use]
    pub(crate) fn focused(self, is_focused: bool) -> Panel<'a> {
        Panel { is_focused, ..self }
    }

    /// Draws the title into the first row of an area. Returns [`inside`].
    pub(crate) fn draw(mut self, pen: &mut Pen<'_>, area: Rect) -> Rect {
        let theme = pen.theme;
        let row = area.inner(Margin::new(1, 0));
        if row.is_empty() {
            return inside(area);
        }

        let mut end = pen.draw_styled_right(row.x, row.right(), row.y, &self.status);
        let title = truncate_middle(
            &self.title,
            (end - row.x).saturating_sub(GAP * u16::from(end < row.right())),
        );
        let title_role = if self.is_focused { ColorRole::Focus } else { ColorRole::Text };
        let start = pen.draw_text(row.x, row.y, width(&title), &title, theme.bold(title_role)) + 1;

        let before = |end: u16| if end < row.right() { end.saturating_sub(GAP) } else { end };
        if !self.keys.is_empty() && start + pen.keys_width(&self.keys) < before(end) {
            end = pen.draw_keys_right(start, before(end), row.y, &self.keys);
        }
        self.details.push(styled(self.note, theme.fg(ColorRole::Dim)));
        if (1..before(end).saturating_sub(start)).contains(&styled_width(&self.details)) {
            end = pen.draw_styled_right(start, before(end), row.y, &self.details);
        }

        let rule_cells = end.saturating_sub(start + u16::from(end < row.right()));
        let rule_role = if self.is_focused { ColorRole::Focus } else { ColorRole::Line };
        pen.draw_repeated_glyph(start, row.y, rule_cells, "─", theme.fg(rule_role));
        inside(area)
    }
}

/// The area of a panel below its title, without its margins.
pub(crate) fn inside(area: Rect) -> Rect {
    Rect {
        x: area.x + 1,
        y: area.y + 1,
        width: area.width.saturating_sub(2),
        height: area.height.saturating_sub(1),
    }
}

/// Divides an area into `N` panels from top to bottom. Each step lets the panel at an index grow up
/// to a height, as long as rows are left.
pub(crate) fn stack<const N: usize>(
    area: Rect,
    steps: impl IntoIterator<Item = (usize, u16)>,
) -> [Rect; N] {
    let mut heights = [0_u16; N];
    let mut spare = area.height;
    for (index, height) in steps {
        let growth = height.saturating_sub(heights[index]).min(spare);
        heights[index] += growth;
        spare -= growth;
    }

    let mut y = area.y;
    heights.map(|height| {
        y += height;
        Rect { y: y - height, height, ..area }
    })
}
