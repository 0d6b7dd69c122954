//! Draws the page of an application.
//!
//! ```text
//!  checkout-api ───────────────────────────────────────────────────
//!                           −60 s ────────────────✕┴──────────────┃
//!                 writes, now 50/s ▆▆▆▆▆▆▆▆▆▆▆▆▆▆▆▁▇▆▆▆▆▆▆▆▆▆▆▆▆▆▆
//!             latency, up to 3.2 s ▂▂▂▂▂▂▂▂▂▂▂▂▂▂▂ ▇▂▂▂▂▂▂▂▂▂▂▂▂▂▂
//!  Writes
//!  acknowledged   4,120 records, with acks=all, idempotent
//!  lost           no record
//! ```

use super::charts;
use super::lines::{LABEL_CELLS, PageLine, page_lines};
use super::update::LINES;
use crate::layout::ScreenLayout;
use crate::list::{Cell, Column, List, ListFocus};
use crate::model::Model;
use crate::pen::{Pen, to_single_line};
use crate::theme::ColorRole;
use crate::widgets::panel::{Panel, stack};
use kafkarium_view::ClusterView;

/// The rows that the lines get before the charts.
const LINE_ROWS_MIN: u16 = 4;

pub(super) fn draw(pen: &mut Pen<'_>, model: &Model, view: &ClusterView, frame: ScreenLayout) {
    let Some(page) = model.application_page() else { return };
    let data = page.data(view);
    let chart_rows = match data.map_or(0, |data| charts::charts_of(data).len() as u16) {
        0 => 0,
        count => count + 1,
    };
    let [title, chart_area, list_area] =
        stack(frame.body, [(0, 1), (2, LINE_ROWS_MIN), (1, chart_rows), (2, u16::MAX)]);

    let kind = data.map_or("", |data| data.application.kind.label());
    Panel::new(format!("Application {}", to_single_line(&page.name)))
        .with_note(kind)
        .draw(pen, title);
    let Some(data) = data else { return };
    charts::draw(pen, view, data, chart_area);

    let cell = |line: &PageLine| {
        let text = Cell::new(line.text.clone(), line.role);
        match line.label {
            Some(label) => {
                let cells = usize::from(LABEL_CELLS);
                text.with_glyph(format!("{label:cells$}"), ColorRole::Dim)
            }
            None => text.bold_if(true),
        }
    };
    List::new(vec![Column::data("", LABEL_CELLS, cell)], page_lines(data, frame.area.width))
        .with_cursor(&page.lines, page.lines.index)
        .interactive(&LINES, ListFocus::Focused)
        .if_empty("No client of it is known at this time.", ColorRole::Dim)
        .draw(pen, list_area);
}
