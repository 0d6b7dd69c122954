//! [`TerminalScreen`]: draws the console, and returns the changed rows for xterm.js. The backends
//! of ratatui need a real terminal.

use crate::messages::TerminalFrame;
use kafkarium_tui::draw::draw_console;
use kafkarium_tui::model::Model;
use kafkarium_tui::screenshot::row_to_ansi;
use ratatui::buffer::Buffer;
use std::fmt::Write;

/// The cells that the terminal shows.
#[derive(Debug, Default)]
pub(crate) struct TerminalScreen {
    shown: Buffer,
}

impl TerminalScreen {
    /// Makes the next frame complete.
    pub(crate) fn invalidate(&mut self) {
        self.shown = Buffer::default();
    }

    /// `None` if no cell has changed.
    pub(crate) fn draw(&mut self, model: &Model) -> Option<TerminalFrame> {
        let mut buffer = Buffer::empty(model.area);
        draw_console(model, &model.view, &model.theme, model.area, &mut buffer);
        if self.shown.area != buffer.area {
            self.invalidate();
        }
        let width = usize::from(model.area.width);
        let mut ansi = String::new();
        let mut shown = self.shown.content.chunks(width);
        for (number, row) in (1..).zip(buffer.content.chunks(width)) {
            if shown.next() != Some(row) {
                let _ = write!(ansi, "\x1b[{number}H{}", row_to_ansi(row));
            }
        }
        self.shown = buffer;
        (!ansi.is_empty()).then_some(TerminalFrame {
            columns: model.area.width,
            rows: model.area.height,
            ansi,
        })
    }
}
