//! The fields of the query bar: a condition, an offset or a time.

use super::query::{RecordsQuery, RecordsStart};
use crate::numbers::{format_date_and_time, format_offset, format_timestamp};
use crate::typed_values::{ScreenClock, without_separators};
use kafkarium_command::record_filter::parse_record_filter;
use kafkarium_view::{ClusterView, TailStart};
use tui_input::Input;

/// The field in the query bar that the user edits.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum RecordsQueryBarField {
    /// Which records.
    Where,
    Offset,
    Time,
}

/// A field that the user edits.
#[derive(Debug, Clone)]
pub struct RecordsQueryFieldEdit {
    pub field: RecordsQueryBarField,
    pub input: Input,
}

impl RecordsQueryFieldEdit {
    /// The label of the field, and examples of its text.
    pub(super) fn label_and_examples(&self, view: &ClusterView) -> (&'static str, &'static str) {
        match self.field {
            RecordsQueryBarField::Where => (
                "where ",
                "key ~ \"eu-\" and value.total > 100, partition = 2, time > 5m ago, header.source \
                 = web, or just text",
            ),
            RecordsQueryBarField::Offset => {
                ("offset ", "12840 in every partition, 2:12840 in one, start, end")
            }
            RecordsQueryBarField::Time if view.host.world.is_some() => {
                ("time ", "10s ago, or T 4.2s")
            }
            RecordsQueryBarField::Time => ("time ", "10m ago, 7d ago, 12:04:31, or 01-31 09:00"),
        }
    }

    /// The query with the typed text. `view` has the time and the zone.
    ///
    /// # Errors
    /// Why the text is invalid, in a few words.
    pub(super) fn apply(
        &self,
        query: &RecordsQuery,
        view: &ClusterView,
    ) -> Result<RecordsQuery, String> {
        let text = self.input.value().trim();
        let mut query = query.clone();
        match self.field {
            RecordsQueryBarField::Where => {
                query.request.query = parse_record_filter(text, view.wall_ms, &view.time_zone)?;
                text.clone_into(&mut query.condition);

                // A search starts at the oldest record, unless the user has chosen a start.
                match (query.request.query.is_match_all(), &query.start) {
                    (false, RecordsStart::Newest | RecordsStart::At(TailStart::End)) => {
                        query.start = RecordsStart::Search
                    }
                    (true, RecordsStart::Search) => query.start = RecordsStart::Newest,
                    _ => {}
                }
            }
            RecordsQueryBarField::Offset => {
                let (partition, from) = parse_offset(text)?;
                query.request.partitions = Vec::from_iter(partition);
                query.start = RecordsStart::At(from);
            }
            RecordsQueryBarField::Time => {
                query.start = RecordsStart::At(TailStart::Time(ScreenClock::of(view).parse(text)?))
            }
        }
        Ok(query)
    }
}

/// `12,840` in every partition, `3:12840` in one, or `start`, `end`.
fn parse_offset(text: &str) -> Result<(Option<i32>, TailStart), String> {
    let (partition, offset) = match text.split_once([':', '@']) {
        Some((partition, offset)) => {
            let partition =
                partition.trim().parse::<i32>().ok().filter(|partition| *partition >= 0);
            (Some(partition.ok_or("write OFFSET, or PARTITION:OFFSET")?), offset)
        }
        None => (None, text),
    };

    let from = match offset.trim() {
        "start" => TailStart::Start,
        "end" => TailStart::End,
        number => {
            let number =
                without_separators(number).parse::<i64>().ok().filter(|number| *number >= 0);
            TailStart::Offset(number.ok_or("a number, start or end; 3:120 in partition 3")?)
        }
    };
    Ok((partition, from))
}

/// A start in words.
pub(super) fn format_start(start: RecordsStart, view: &ClusterView) -> String {
    match start {
        RecordsStart::Newest | RecordsStart::At(TailStart::Last(_)) => "the newest".to_owned(),
        RecordsStart::Search | RecordsStart::At(TailStart::Start) => "the start".to_owned(),
        RecordsStart::At(TailStart::End) => "now on".to_owned(),
        RecordsStart::At(TailStart::Offset(offset)) => format!("offset {}", format_offset(offset)),
        RecordsStart::At(TailStart::Time(time_ms)) if view.host.world.is_some() => {
            format_timestamp(view, time_ms)
        }
        RecordsStart::At(TailStart::Time(time_ms)) => {
            format!(
                "{} {}",
                format_date_and_time(view, time_ms, 0),
                view.time_zone.abbreviation(time_ms)
            )
        }
    }
}
