//! Draws the list of events.
//!
//! ```text
//!  Events ───────────────────────────────────────────────────── 2 of 214
//!  TIME        KIND           EVENT
//!  12:04:29.7  ◆ new leaders  5 partitions have new leaders
//! ▍12:04:29.1  ✕ down         kill −9 broker 2 (ended after 48.2 s)
//! ```

use super::update::{EVENTS, selected_event};
use crate::layout::ScreenLayout;
use crate::list::{Cell, Column, List, ListFocus};
use crate::model::Model;
use crate::numbers::format_event_time;
use crate::pen::{Pen, to_single_line, wrap};
use crate::theme::ColorRole;
use crate::widgets::event_list::{describe, describe_end};
use crate::widgets::mark::event_indicator;
use crate::widgets::panel::Panel;
use kafkarium_view::{ClusterView, TimelineEvent};
use ratatui::layout::Rect;

/// The cells of the longest kind with its symbol, so that the sentences do not move.
const KIND_CELLS: u16 = 15;
/// The cells that a sentence gets before the kind gets any.
const SENTENCE_CELLS_MIN: u16 = 28;
/// The rows for the whole sentence of the selected event, and the height from which it has them.
const SENTENCE_ROWS: u16 = 2;
const WITH_SENTENCE_FROM_ROWS: u16 = 10;

fn sentence(view: &ClusterView, event: &TimelineEvent) -> String {
    to_single_line(&(describe(view, event) + &describe_end(event)))
}

pub(super) fn draw(pen: &mut Pen<'_>, model: &Model, view: &ClusterView, frame: ScreenLayout) {
    let Some(page) = model.event_list_page() else { return };
    let Some(events) = view.event_list.as_deref() else {
        Panel::new("Events").draw(pen, frame.body);
        return;
    };

    let columns = vec![
        Column::word("TIME", |event: &&TimelineEvent| {
            Cell::new(format_event_time(view, event), ColorRole::Dim)
        }),
        Column::word("KIND", |event: &&TimelineEvent| {
            let kind = event_indicator(event.kind);
            Cell::new(event.kind.label(), ColorRole::Dim).with_glyph(kind.glyph, kind.role)
        })
        .at_least(KIND_CELLS)
        .priority(1),
        Column::data("EVENT", SENTENCE_CELLS_MIN, |event: &&TimelineEvent| {
            Cell::new(sentence(view, event), ColorRole::Text)
        })
        .preferring(SENTENCE_CELLS_MIN),
    ];

    let rows = if frame.body.height >= WITH_SENTENCE_FROM_ROWS { SENTENCE_ROWS } else { 0 };
    let list_area = Rect { height: frame.body.height - rows, ..frame.body };
    let note = if events.is_truncated { "older ones are no longer kept" } else { "" };
    List::new(columns, &events.rows)
        .window(events.first_row, events.total)
        .with_state(&page.list, |event| &event.id)
        .interactive(&EVENTS, ListFocus::Focused)
        .titled(Panel::new("Events").with_note(note))
        .if_empty("Nothing has happened yet.", ColorRole::Dim)
        .draw(pen, list_area);

    let Some(event) = selected_event(model) else { return };
    let cells = frame.body.width.saturating_sub(2);
    let lines = wrap(&sentence(view, event), cells);
    for (line, y) in lines.iter().zip(list_area.bottom()..frame.body.bottom()) {
        pen.draw_text(frame.body.x + 1, y, cells, line, pen.theme.fg(ColorRole::Dim));
    }
}
