//! [`TerminalScreen`]: draws the console, and returns the changed rows for xterm.js. The backends of ratatui need a real terminal.

use crate::messages::{TerminalFrame, Viewport};
use kafkarium_tui::draw::draw_console;
use kafkarium_tui::model::Model;
use kafkarium_tui::screen::Screen;
use kafkarium_tui::screens::learn::visible_picture_area;
use kafkarium_tui::screenshot::row_to_ansi;
use ratatui::buffer::{Buffer, Cell};
use ratatui::layout::Rect;
use std::fmt::Write;

/// The most columns and rows.
const SIZE_MAX: u16 = 500;
/// The rows of the console on a phone while only a lesson's picture is shown. The picture then has 14.
const COMPACT_LESSON_ROWS: u16 = 44;

/// The cells that the terminal shows.
#[derive(Debug, Default)]
pub(crate) struct TerminalScreen {
    /// The part of the console that they are.
    area: Rect,
    cells: Vec<Cell>,
}

fn shows_only_picture(model: &Model, viewport: Viewport) -> bool {
    let is_lesson = model.view.lesson.as_ref().is_some_and(|lesson| lesson.incident.is_none());
    viewport.is_compact
        && is_lesson
        && model.screen == Screen::Learn
        && model.overlays.is_empty()
        && !model.is_presenting
}

/// The columns and rows that the console needs now.
pub(crate) fn console_size(model: &Model, viewport: Viewport) -> (u16, u16) {
    let rows = if shows_only_picture(model, viewport) { COMPACT_LESSON_ROWS } else { viewport.rows };
    (viewport.columns.clamp(1, SIZE_MAX), rows.clamp(1, SIZE_MAX))
}

impl TerminalScreen {
    /// The row of the console at the top of the terminal.
    pub(crate) fn first_row(&self) -> u16 {
        self.area.y
    }

    /// Makes the next frame complete.
    pub(crate) fn invalidate(&mut self) {
        self.cells.clear();
    }

    /// `None` if no cell has changed.
    pub(crate) fn draw(&mut self, model: &Model, viewport: Viewport) -> Option<TerminalFrame> {
        let mut buffer = Buffer::empty(model.area);
        draw_console(model, &model.view, &model.theme, model.area, &mut buffer);
        let area = visible_picture_area(model).filter(|_| shows_only_picture(model, viewport)).unwrap_or(model.area);
        let area = Rect { x: 0, width: model.area.width, ..area };
        if std::mem::replace(&mut self.area, area) != area {
            self.invalidate();
        }
        let width = usize::from(area.width);
        let mut cells = buffer.content;
        cells.truncate(width * usize::from(area.bottom()));
        cells.drain(..width * usize::from(area.y));
        let (mut ansi, mut shown) = (String::new(), self.cells.chunks(width));
        for (number, row) in (1..).zip(cells.chunks(width)) {
            if shown.next() != Some(row) {
                let _ = write!(ansi, "\x1b[{number}H{}", row_to_ansi(row));
            }
        }
        self.cells = cells;
        (!ansi.is_empty()).then_some(TerminalFrame { columns: area.width, rows: area.height, ansi })
    }
}
