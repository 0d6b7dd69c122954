//! The list of records: its columns, and how a row is selected.

use super::formats::RecordPart;
use super::state::RecordsScreen;
use crate::glyphs;
use crate::list::{Cell, Column, List, ListFocus, ListSpec};
use crate::numbers::{UNKNOWN, format_offset, format_timestamp};
use crate::theme::ColorRole;
use kafkarium_command::{DisplayRecord, RecordTransaction};
use kafkarium_view::{ClusterView, FieldEncoding};

pub(super) static RECORDS: ListSpec = ListSpec {
    cursor: |model| Some(&mut model.records.as_mut()?.list),
    select: |model, index| {
        if let Some(screen) = &mut model.records {
            screen.detail.is_focused = false;
            screen.select(index);
        }
        Vec::new()
    },
};

/// The list of the records in the window, with a text that explains why it is empty.
pub(super) fn record_list<'a>(
    screen: &'a RecordsScreen,
    view: &'a ClusterView,
) -> List<'a, &'a DisplayRecord> {
    let format = screen.format;
    let key_encoding = screen.encodings.as_ref().and_then(|found| found.key.as_deref());
    let value_encoding = screen.encodings.as_ref().and_then(|found| found.value.as_deref());
    let shown_ms = screen.selected_record().map_or(view.wall_ms, |record| record.timestamp_ms);
    let time_heading = match view.host.world {
        Some(_) => "TIME".to_owned(),
        None => format!("TIME ({})", view.time_zone.abbreviation(shown_ms)),
    };

    let columns = vec![
        Column::number("PARTITION", |record: &&DisplayRecord| {
            Cell::new(record.partition.to_string(), ColorRole::Dim)
        }),
        Column::number("OFFSET", |record: &&DisplayRecord| {
            Cell::new(format_offset(record.offset), ColorRole::Text)
        }),
        Column::word(time_heading, |record: &&DisplayRecord| {
            Cell::new(format_timestamp(view, record.timestamp_ms), ColorRole::Dim)
        }),
        Column::data("KEY", 5, move |record: &&DisplayRecord| {
            let key = format.format_single_line(RecordPart::key(record));
            let cell = Cell::new(key.unwrap_or_else(|| UNKNOWN.to_owned()), ColorRole::Client);
            mark_missing_encoding(cell, key_encoding, record)
        })
        .preferring(18),
        Column::data("VALUE", 9, move |record: &&DisplayRecord| {
            let cell = match format.format_single_line(RecordPart::value(record)) {
                Some(value) if record.transaction == RecordTransaction::Aborted => {
                    Cell::new(value, ColorRole::Dim)
                }
                Some(value) => Cell::new(value, ColorRole::Text),
                None => Cell::new("∅ tombstone", ColorRole::Dim),
            };
            match record.transaction {
                RecordTransaction::Aborted => cell.with_glyph("aborted", ColorRole::Dead),
                RecordTransaction::Open { .. } => cell.with_glyph("open", ColorRole::Lag),
                RecordTransaction::None | RecordTransaction::Committed => {
                    mark_missing_encoding(cell, value_encoding, record)
                }
            }
        })
        .preferring(80),
    ];

    let empty_text = if screen.until_ms.is_some() {
        "The records of this moment were not recorded, because none was read then."
    } else if screen.is_topic_missing() {
        "The topic does not exist."
    } else if screen.is_searching() {
        "No record meets the condition so far."
    } else if screen.is_loading() {
        "Reading…"
    } else if screen.is_filtered() {
        "No record meets the condition. / changes it, and o and t go to an offset or a time."
    } else {
        "No record from here on yet. p sends one, and f shows the newest."
    };

    List::new(columns, screen.iter_in_list_order().map(|(_, record)| record))
        .with_cursor(&screen.list, screen.selected_index())
        .interactive(&RECORDS, ListFocus::focused_or(!screen.detail.is_focused, ListFocus::Parent))
        .if_empty(empty_text, ColorRole::Dim)
}

/// Marks a key or value that the consumers of its topic cannot decode.
fn mark_missing_encoding<'a>(
    cell: Cell<'a>,
    encoding: Option<&dyn FieldEncoding>,
    record: &DisplayRecord,
) -> Cell<'a> {
    match encoding {
        Some(encoding) if encoding.is_missing_in(record) => cell
            .with_glyph(format!("{} not {}", glyphs::ATTENTION, encoding.name()), ColorRole::Lag),
        _ => cell,
    }
}
