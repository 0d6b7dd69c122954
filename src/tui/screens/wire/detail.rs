//! The details of the selected message: its fields, its bytes, and its purpose.
//!
//! Invariants: the selected field is marked in the bytes.
//!
//! Not here: decoding (the host does it, for one message).

use super::messages::format_route;
use super::state::selected_message;
use crate::list::{Cell, Column, List, ListFocus, ListSpec};
use crate::model::Model;
use crate::numbers::format_count;
use crate::pen::{Pen, truncate_middle, width, wrap};
use crate::theme::ColorRole;
use kafkarium_view::{
    NetworkMessageDetail, NetworkMessageField, NetworkMessageRow, NetworkMessageState,
    NetworkMessagesView,
};
use ratatui::layout::{Margin, Rect};
use std::ops::Range;

/// Bytes in a row of the dump.
const BYTES_PER_ROW: usize = 8;

pub(super) static FIELDS: ListSpec = ListSpec {
    cursor: |model| Some(&mut model.wire.fields),
    select: |model, index| {
        select_field(model, index);
        Vec::new()
    },
};

pub(super) fn select_field(model: &mut Model, index: usize) {
    model.wire.is_detail_focused = true;
    model.wire.fields.index = index;
}

/// The title of the panel, and its details.
pub(crate) fn panel_titles(wire: &NetworkMessagesView) -> (String, String) {
    let Some(message) = decoded_message(wire) else { return ("Message".to_owned(), String::new()) };
    let version = message.version.map_or_else(String::new, |version| format!(" v{version}"));
    (format!("{}{version}", message.api), format!("{} bytes", format_count(message.size)))
}

fn decoded_message(wire: &NetworkMessagesView) -> Option<&NetworkMessageRow> {
    let detail = wire.detail.as_ref()?;
    wire.messages.iter().find(|message| message.id == detail.id)
}

/// The areas of the panel.
struct WireDetailPanelLayout {
    list: Rect,
    dump: Rect,
    meaning: Vec<String>,
}

impl WireDetailPanelLayout {
    fn new(detail: &NetworkMessageDetail, area: Rect) -> WireDetailPanelLayout {
        let mut meaning = wrap(detail.meaning, area.width);
        meaning.truncate(3);
        let rows = area.height.saturating_sub(3 + u16::try_from(meaning.len()).unwrap_or(3));
        let dump_rows = match detail.bytes.len().div_ceil(BYTES_PER_ROW) {
            0 => 0,
            wanted => (rows / 3).min(u16::try_from(wanted + 1).unwrap_or(u16::MAX)),
        };
        let list = Rect { y: area.y + 2, height: rows.saturating_sub(dump_rows), ..area };
        WireDetailPanelLayout {
            list,
            dump: Rect { y: list.bottom(), height: dump_rows, ..area },
            meaning,
        }
    }
}

/// The first visible row of bytes, without the heading.
fn first_hex_row(model: &Model, detail: &NetworkMessageDetail, height: u16) -> usize {
    let rows = usize::from(height.saturating_sub(1));
    let wanted = selected_byte_range(model, detail).map_or(0, |range| range.start / BYTES_PER_ROW);
    wanted
        .saturating_sub(rows / 2)
        .min(detail.bytes.len().div_ceil(BYTES_PER_ROW).saturating_sub(rows))
}

/// The bytes of the selected field.
fn selected_byte_range(model: &Model, detail: &NetworkMessageDetail) -> Option<Range<usize>> {
    if !model.wire.is_detail_focused {
        return None;
    }

    let at = model.wire.fields.index.min(detail.fields.len().saturating_sub(1));
    detail.fields.get(at)?.range.clone()
}

/// The innermost field with the byte at a cell.
pub(crate) fn field_at(
    model: &Model,
    wire: &NetworkMessagesView,
    area: Rect,
    x: u16,
    y: u16,
) -> Option<usize> {
    let detail = wire.detail.as_ref()?;
    let layout = WireDetailPanelLayout::new(detail, area);
    if !layout.dump.contains((x, y).into()) {
        return None;
    }

    let row = y.checked_sub(layout.dump.y + 1)?;
    let column = usize::from(x.checked_sub(layout.dump.x + 5)?) / 3;
    let row = first_hex_row(model, detail, layout.dump.height) + usize::from(row);
    let byte = row * BYTES_PER_ROW + column.min(BYTES_PER_ROW - 1);

    let has = |field: &NetworkMessageField| {
        field.range.as_ref().is_some_and(|range| range.contains(&byte))
    };
    detail.fields.iter().rposition(has)
}

/// Draws the selected message: its ends, its delivery, its fields, its bytes and its purpose. Draws
/// nothing until the host has decoded that message.
pub(crate) fn draw_message_detail(
    pen: &mut Pen<'_>,
    model: &Model,
    wire: &NetworkMessagesView,
    area: Rect,
) {
    let theme = pen.theme;
    let (Some(detail), Some(message)) = (&wire.detail, selected_message(model, wire)) else {
        return;
    };
    if detail.id != message.id {
        return;
    }

    let kind = if message.is_response { "answer" } else { "request" };
    let ends = format!("{}   {kind}", format_route(&model.view, message));
    let text = format!("{ends} {}", message.correlation_id);
    let text = if width(&text) <= area.width { text } else { ends };
    pen.draw_text(
        area.x,
        area.y,
        area.width,
        &truncate_middle(&text, area.width),
        theme.bold(ColorRole::Client),
    );
    let (text, role) = delivery_status(message);
    pen.draw_text(area.x, area.y + 1, area.width, &text, theme.fg(role));

    let WireDetailPanelLayout { list, dump: bytes, meaning } =
        WireDetailPanelLayout::new(detail, area);
    draw_fields(pen, model, detail, list);
    draw_hex_dump(pen, model, detail, bytes);
    let y = area.bottom().saturating_sub(u16::try_from(meaning.len()).unwrap_or(0));
    for (y, line) in (y..area.bottom()).zip(&meaning) {
        pen.draw_text(area.x, y, area.width, line, theme.fg(ColorRole::Dim));
    }
}

fn delivery_status(message: &NetworkMessageRow) -> (String, ColorRole) {
    let took = |at_us: u64| {
        let us = at_us.saturating_sub(message.sent_us);
        format!("{}.{} ms", us / 1_000, us / 100 % 10)
    };

    match (message.state, message.error) {
        (NetworkMessageState::Dropped(_, reason), _) => {
            (format!("never arrives: {reason}"), ColorRole::Dead)
        }
        (_, Some(error)) => (error.to_owned(), ColorRole::Dead),
        (NetworkMessageState::Delivered(at_us), None) => {
            (format!("arrived after {}", took(at_us)), ColorRole::Sync)
        }
        (NetworkMessageState::InFlight(Some(at_us)), None) => {
            (format!("in flight, arrives after {}", took(at_us)), ColorRole::Lag)
        }
        (NetworkMessageState::InFlight(None), None) => ("in flight".to_owned(), ColorRole::Lag),
        (NetworkMessageState::Held, None) => {
            ("held by the link until it is released".to_owned(), ColorRole::Lag)
        }
    }
}

fn draw_fields(pen: &mut Pen<'_>, model: &Model, detail: &NetworkMessageDetail, area: Rect) {
    let columns = vec![
        Column::text("FIELD", 14, |field: &&NetworkMessageField| {
            Cell::new(format!("{:1$}{2}", "", field.depth, field.name), ColorRole::Dim)
        })
        .preferring(24),
        Column::text("VALUE", 10, |field: &&NetworkMessageField| {
            Cell::new(format!("{} {}", field.value, field.note), ColorRole::Text)
        })
        .preferring(24),
        Column::number("BYTES", |field: &&NetworkMessageField| {
            let range = field.range.as_ref().map(|range| format!("{}–{}", range.start, range.end));
            Cell::new(range.unwrap_or_default(), ColorRole::Dim)
        })
        .priority(1),
    ];

    List::new(columns, &detail.fields)
        .with_cursor(&model.wire.fields, model.wire.fields.index)
        .interactive(
            &FIELDS,
            ListFocus::focused_or(model.wire.is_detail_focused, ListFocus::Unfocused),
        )
        .if_empty("It cannot be written as bytes.", ColorRole::Dim)
        .draw(pen, area.outer(Margin::new(1, 0)));
}

/// Draws the bytes around the selected field, each row with its offset, hex digits and ASCII.
fn draw_hex_dump(pen: &mut Pen<'_>, model: &Model, detail: &NetworkMessageDetail, area: Rect) {
    if area.height < 2 {
        return;
    }

    let theme = pen.theme;
    let marked = selected_byte_range(model, detail);
    pen.draw_text(area.x, area.y, area.width, "BYTES", theme.fg(ColorRole::Faint));

    let all = detail.bytes.len().div_ceil(BYTES_PER_ROW);
    let first = first_hex_row(model, detail, area.height);
    for (row, y) in (first..all).zip(area.y + 1..area.bottom()) {
        let from = row * BYTES_PER_ROW;
        let bytes = &detail.bytes[from..(from + BYTES_PER_ROW).min(detail.bytes.len())];
        let mut x =
            pen.draw_text(area.x, y, 5, &format!("{from:04x} "), theme.fg(ColorRole::Faint));
        for (index, byte) in bytes.iter().enumerate() {
            let is_marked = marked.as_ref().is_some_and(|range| range.contains(&(from + index)));
            let style =
                if is_marked { theme.bold(ColorRole::Focus) } else { theme.fg(ColorRole::Text) };
            x = pen.draw_text(x, y, 2, &format!("{byte:02x}"), style) + 1;
        }

        let text: String = bytes
            .iter()
            .map(|byte| if byte.is_ascii_graphic() { char::from(*byte) } else { '.' })
            .collect();
        let x = area.x + 6 + 3 * u16::try_from(BYTES_PER_ROW).unwrap_or(8);
        pen.draw_text(x, y, area.right().saturating_sub(x), &text, theme.fg(ColorRole::Dim));
    }
}
