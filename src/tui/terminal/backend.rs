//! ratatui's backend for crossterm, with a workaround for emoji that end in U+FE0F, such as `⚠️`.
//!
//! ratatui 0.30.2 clears the second cell of such an emoji after it, without moving the cursor. On a
//! terminal that gives the emoji two cells, that shifts the rest of the row. This file can be
//! deleted with the first release that has ratatui#2686 and ratatui#2721.

use ratatui::backend::{Backend, ClearType, CrosstermBackend, WindowSize};
use ratatui::buffer::{Cell, CellWidth};
use ratatui::layout::{Position, Size};
use std::io::{self, Write};

/// A backend that clears the second cell of such an emoji first. The emoji then covers that cell or
/// leaves it blank, and the cursor is moved before and after it.
pub(super) struct EmojiSafeBackend<W: Write>(pub(super) CrosstermBackend<W>);

impl<W: Write> Backend for EmojiSafeBackend<W> {
    type Error = io::Error;

    fn draw<'a, I>(&mut self, content: I) -> io::Result<()>
    where
        I: Iterator<Item = (u16, u16, &'a Cell)>,
    {
        let mut cells = Vec::from_iter(content);
        for index in 1..cells.len() {
            let (x, y, cell) = cells[index - 1];
            let (next_x, next_y, _) = cells[index];
            let is_emoji = cell.symbol().contains('\u{FE0F}') && cell.cell_width() > 1;
            if is_emoji && (next_x, next_y) == (x + 1, y) {
                cells.swap(index - 1, index);
            }
        }
        self.0.draw(cells.into_iter())
    }

    fn hide_cursor(&mut self) -> io::Result<()> {
        self.0.hide_cursor()
    }

    fn show_cursor(&mut self) -> io::Result<()> {
        self.0.show_cursor()
    }

    fn get_cursor_position(&mut self) -> io::Result<Position> {
        self.0.get_cursor_position()
    }

    fn set_cursor_position<P: Into<Position>>(&mut self, position: P) -> io::Result<()> {
        self.0.set_cursor_position(position)
    }

    fn clear(&mut self) -> io::Result<()> {
        self.0.clear()
    }

    fn clear_region(&mut self, clear_type: ClearType) -> io::Result<()> {
        self.0.clear_region(clear_type)
    }

    fn size(&self) -> io::Result<Size> {
        self.0.size()
    }

    fn window_size(&mut self) -> io::Result<WindowSize> {
        self.0.window_size()
    }

    fn flush(&mut self) -> io::Result<()> {
        Backend::flush(&mut self.0)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use ratatui::buffer::Buffer;

    #[test]
    fn the_cursor_is_moved_after_an_emoji_whose_width_terminals_disagree_on() {
        let before = Buffer::with_lines(["<disk ok>"]);
        let after = Buffer::with_lines(["<⚠️full.>"]);
        let mut output = Vec::new();
        let mut backend = EmojiSafeBackend(CrosstermBackend::new(&mut output));
        backend.draw(before.diff(&after).into_iter()).expect("a vector takes all bytes");

        let output = String::from_utf8(output).expect("text");
        assert!(output.starts_with("\x1b[1;3H \x1b[1;2H⚠️\x1b[1;4Hfull."), "{output:?}");
    }
}
