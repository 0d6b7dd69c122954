//! The page with the output of a command.

use super::{
    FRAME_COLUMNS, FRAME_ROWS, dialog_rect, draw_dialog_frame, draw_scrolled_lines, scroll_for_key,
};
use crate::input::{KeyCode, KeyEvent};
use crate::msg::{Cmd, DialogResponse};
use crate::pen::{Pen, split_to_width, styled, width};
use crate::theme::ColorRole;
use ratatui::layout::Rect;

/// The least width of the page.
const CELLS_MIN: u16 = 50;

/// The output of a command.
#[derive(Debug, Clone)]
pub struct CommandOutputDialog {
    /// The line that was run.
    pub line: String,
    /// Its output.
    pub lines: Vec<String>,
    /// The first visible row: a line that is wider than the page has several.
    pub scroll: usize,
}

impl CommandOutputDialog {
    /// The lines that take several rows on a terminal with this many columns.
    pub fn lines_wider_than(&self, columns: u16) -> impl Iterator<Item = &str> {
        let cells = columns.saturating_sub(FRAME_COLUMNS);
        self.lines.iter().map(String::as_str).filter(move |line| width(line) > cells)
    }

    /// The width of the page on a terminal with this many columns, and its rows.
    fn width_and_rows(&self, columns: u16) -> (u16, Vec<&str>) {
        let longest = self.lines.iter().map(|line| width(line)).max().unwrap_or(0);
        let cells = longest.saturating_add(FRAME_COLUMNS).max(CELLS_MIN).min(columns);
        (
            cells,
            self.lines
                .iter()
                .flat_map(|line| split_to_width(line, cells.saturating_sub(FRAME_COLUMNS)))
                .collect(),
        )
    }

    pub(crate) fn on_key(&mut self, key: &KeyEvent, area: Rect) -> DialogResponse {
        let code = match key.code {
            KeyCode::Esc | KeyCode::Enter | KeyCode::Char('q') => return DialogResponse::close(),
            KeyCode::Char('y') => {
                return DialogResponse::stay_open_with(Cmd::Copy(self.lines.join("\n")));
            }
            KeyCode::Char(' ') => KeyCode::PageDown,
            KeyCode::Char('g') => KeyCode::Home,
            KeyCode::Char('G') => KeyCode::End,
            _ => super::vim_keys_as_arrows(key).code,
        };

        let rows = self.width_and_rows(area.width).1.len();
        let visible_rows = area.height.saturating_sub(FRAME_ROWS);
        self.scroll =
            scroll_for_key(self.scroll, &code.into(), rows, visible_rows).unwrap_or(self.scroll);
        DialogResponse::stay_open()
    }

    pub fn draw(&self, pen: &mut Pen<'_>, area: Rect) {
        let (cells, rows) = self.width_and_rows(area.width);
        let height = u16::try_from(rows.len()).unwrap_or(u16::MAX).saturating_add(FRAME_ROWS);
        let inside =
            draw_dialog_frame(pen, dialog_rect(area, cells, height), ColorRole::Focus, &self.line);

        let lines: Vec<_> =
            rows.into_iter().map(|row| vec![styled(row, pen.theme.fg(ColorRole::Text))]).collect();
        draw_scrolled_lines(pen, inside, &lines, self.scroll);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lines_wider_than_the_page_wrap_and_all_rows_scroll() {
        let line = format!("orders-0   leader 1   {}offsets 0 to 1234", " ".repeat(60));
        let lines = vec![line.clone(), "end".into()];
        let mut output =
            CommandOutputDialog { line: "topic describe orders".into(), lines, scroll: 0 };
        let (cells, rows) = output.width_and_rows(80);
        assert_eq!((cells, rows.len()), (80, 3));
        assert_eq!(rows[..2].concat(), line, "nothing is left out, blanks neither");

        output.on_key(&KeyCode::End.into(), Rect::new(0, 0, 80, 3));
        assert_eq!(output.scroll, 2);
        // On a wider terminal there are fewer rows.
        output.on_key(&KeyCode::Up.into(), Rect::new(0, 0, 200, 3));
        assert_eq!(output.scroll, 0);
    }
}
