//! The last row of a screen: its keys, each with a word, as many as fit.
//!
//! ```text
//!  j k topic  e edit  Space pause                                     : command  ? help
//! ```
//! Not here: the actions, and the row's content while the user types or confirms.

use crate::layout::ScreenLayout;
use crate::pen::{Pen, styled, width};
use crate::theme::ColorRole;

/// The rest of a hint row beside `:` and `?`.
#[derive(Debug, Clone, Copy)]
pub(crate) struct KeyHintRow {
    /// The first cell.
    pub x: u16,
    /// The row.
    pub y: u16,
    /// The cell after the last.
    pub until: u16,
}

impl KeyHintRow {
    /// Begins a screen's hint row.
    pub(crate) fn draw_global_keys(pen: &mut Pen<'_>, frame: ScreenLayout) -> KeyHintRow {
        let theme = pen.theme;
        let x = frame.area.x + 1;
        let y = frame.hints;
        let end = frame.area.right().saturating_sub(1);
        let tail = [
            styled(":", theme.bold(ColorRole::Focus)),
            styled(" command  ", theme.fg(ColorRole::Dim)),
            styled("?", theme.bold(ColorRole::Focus)),
            styled(" help", theme.fg(ColorRole::Dim)),
        ];
        KeyHintRow { x, y, until: pen.draw_styled_right(x, end, y, &tail) }
    }

    /// Draws keys with their words, the most useful first, as many as fit.
    pub(crate) fn draw_keys(self, pen: &mut Pen<'_>, keys: &[(&str, &str)]) {
        let theme = pen.theme;
        let mut at = self.x;
        for (key, word) in keys {
            let cells = pen.text_width(key) + width(word) + 3;
            if at + cells > self.until {
                break;
            }
            at = pen.draw_text(at, self.y, cells, key, theme.bold(ColorRole::Focus));
            at = pen.draw_text(at, self.y, cells, &format!(" {word}"), theme.fg(ColorRole::Dim)) + 2;
        }
    }
}
