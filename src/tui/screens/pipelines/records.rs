//! The last records that an application has read, and what it wrote for each.
//!
//! Of two JSON objects, the second shows only its new fields.
//!
//! Not here: which records are shown (the command `pipelines APPLICATION --records`).

use super::SelectablePipelineNode;
use super::state::PipelineSamplePaneState;
use crate::list::{Cell, Column, List};
use crate::model::Model;
use crate::numbers::format_timestamp;
use crate::pen::{Pen, to_single_line, truncate_at_word_boundary};
use crate::theme::ColorRole;
use crate::widgets::json;
use kafkarium_view::ClusterView;
use kafkarium_view::record_pairs::{
    PipelineRecordPair, PipelineRecordSample, SampledPipelineRecord,
};
use ratatui::layout::{Margin, Rect};
use serde_json::Value;

/// The text if no record was read or written.
const NO_RECORD: &str = "–";

/// The topics that are read and written, for the title.
pub(super) fn format_topics(sampling: &PipelineSamplePaneState, name: &str) -> String {
    match sampling.result_for(name) {
        Some(Ok(tap)) if !tap.reads.is_empty() && !tap.writes.is_empty() => {
            format!("{} ► {}", tap.reads.join(", "), tap.writes.join(", "))
        }
        Some(Ok(tap)) => {
            tap.reads.iter().chain(&tap.writes).cloned().collect::<Vec<_>>().join(", ")
        }
        _ => String::new(),
    }
}

/// Draws the sampled records of an application, the newest first, or the reason why there are none.
pub(super) fn draw_sampled_records(
    pen: &mut Pen<'_>,
    view: &ClusterView,
    sampling: &PipelineSamplePaneState,
    name: &str,
    area: Rect,
) {
    let theme = pen.theme;
    let tap = match sampling.result_for(name) {
        Some(Ok(tap)) => tap,
        Some(Err(reason)) => {
            draw_notice(pen, reason, ColorRole::Lag, area);
            return;
        }
        None => {
            draw_notice(pen, "Its last records are being read.", ColorRole::Dim, area);
            return;
        }
    };

    let mut rows = area;
    if area.height > 2
        && let Some(note) = tap.notes.first()
    {
        pen.draw_text(
            area.x,
            area.y,
            area.width,
            &truncate_at_word_boundary(note, area.width),
            theme.fg(ColorRole::Dim),
        );
        rows = Rect { y: area.y + 1, height: area.height - 1, ..area };
    }

    if tap.passages.is_empty() {
        draw_notice(pen, "None of its records is still in a topic.", ColorRole::Dim, rows);
    } else {
        draw_table(pen, view, tap, rows);
    }
}

fn draw_notice(pen: &mut Pen<'_>, text: &str, role: ColorRole, area: Rect) {
    pen.draw_paragraph(area, area.y, text, pen.theme.fg(role));
}

/// Draws a row for each pair of a record that was read and the one that was written for it.
fn draw_table(pen: &mut Pen<'_>, view: &ClusterView, tap: &PipelineRecordSample, area: Rect) {
    fn first_record(pair: &PipelineRecordPair) -> Option<&SampledPipelineRecord> {
        pair.before.as_ref().or(pair.after.as_ref())
    }
    let text_or_dash =
        |text: Option<String>, role| Cell::new(text.unwrap_or_else(|| NO_RECORD.to_owned()), role);

    let mut columns = vec![
        Column::word("TIME", move |pair: &&PipelineRecordPair| {
            // The records are recent, so hours and minutes are known.
            let time = first_record(pair).map(|record| format_timestamp(view, record.timestamp));
            text_or_dash(
                time.and_then(|time| time.rsplit(':').next().map(str::to_owned)),
                ColorRole::Dim,
            )
        }),
        Column::text("KEY", 3, move |pair: &&PipelineRecordPair| {
            text_or_dash(
                first_record(pair).and_then(|record| record.key.clone()),
                ColorRole::Client,
            )
        })
        .preferring(14),
    ];

    if !tap.reads.is_empty() || tap.writes.is_empty() {
        columns.push(Column::text("READ", 8, move |pair: &&PipelineRecordPair| {
            text_or_dash(
                pair.before.as_ref().map(|record| format_value(record.value.as_deref())),
                ColorRole::Text,
            )
        }));
    }
    if !tap.writes.is_empty() {
        columns.push(Column::text("WRITTEN", 8, move |pair: &&PipelineRecordPair| {
            text_or_dash(
                pair.after.as_ref().map(|after| format_output_record(pair.before.as_ref(), after)),
                ColorRole::Text,
            )
        }));
    }

    // A sample has no end, so its other rows are not counted.
    let newest = tap.passages.iter().take(area.height.saturating_sub(1).max(1).into());
    List::new(columns, newest).draw(pen, area.outer(Margin::new(1, 0)));
}

/// The new record: all of it, or only its new fields if both are JSON objects.
fn format_output_record(
    before: Option<&SampledPipelineRecord>,
    after: &SampledPipelineRecord,
) -> String {
    let object =
        |record: &SampledPipelineRecord| match serde_json::from_str(record.value.as_deref()?) {
            Ok(Value::Object(fields)) => Some(fields),
            _ => None,
        };

    let value = after.value.as_deref();
    if before.is_some_and(|before| before.value.as_deref() == value) {
        return "the same".to_owned();
    }

    let (Some(old), Some(new)) = (before.and_then(object), object(after)) else {
        return format_value(value);
    };
    let shares_fields = new.iter().any(|(name, value)| old.get(name) == Some(value));
    if !shares_fields {
        return format_value(value);
    }

    let changed = new.iter().filter(|(name, value)| old.get(*name) != Some(value));
    let gone = old
        .keys()
        .filter(|name| !new.contains_key(*name))
        .map(|name| format!("without {}", to_single_line(name)));
    let parts: Vec<String> =
        changed.map(|(name, value)| format_field(name, value)).chain(gone).collect();
    if parts.is_empty() { "the same".to_owned() } else { format!("… {}", parts.join(", ")) }
}

fn format_field(name: &str, value: &Value) -> String {
    format!("{}: {}", to_single_line(name), format_value(Some(&value.to_string())))
}

fn format_value(value: Option<&str>) -> String {
    let Some(value) = value else { return "– tombstone".to_owned() };
    to_single_line(&json::format_inline(value).unwrap_or_else(|| value.to_owned()))
}

/// The application whose records are shown, if any. The past has none.
pub(super) fn sampled_application<'a>(
    model: &'a Model,
    selected: &'a SelectablePipelineNode,
) -> Option<(&'a PipelineSamplePaneState, &'a str)> {
    let SelectablePipelineNode::Application(name) = selected else { return None };
    if model.past.is_some() {
        return None;
    }
    Some((model.pipelines.sampling.as_ref()?, name))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn record(value: &str) -> SampledPipelineRecord {
        SampledPipelineRecord { value: Some(value.to_owned()), ..SampledPipelineRecord::default() }
    }

    #[test]
    fn json_shows_only_changed_fields_and_other_values_show_in_full() {
        for (before, after, expected) in [
            (
                r#"{"total":2}"#,
                r#"{"total":2,"country":"NL","tier":3}"#,
                r#"… country: "NL", tier: 3"#,
            ),
            (r#"{"total":2,"card":"4"}"#, r#"{"total":2}"#, "… without card"),
            (r#"{"total":2}"#, r#"{ "total": 2 }"#, "the same"),
            (r#"{"total":2}"#, r#"{"sum":2,"of":[1]}"#, "{sum: 2, of: [1]}"),
            ("a", "a", "the same"),
            ("a", "A\n", r"A\n"),
            (r#"{"total":2}"#, "2", "2"),
        ] {
            assert_eq!(
                format_output_record(Some(&record(before)), &record(after)),
                expected,
                "{before} {after}"
            );
        }
        assert_eq!(format_output_record(None, &record(r#"{"a":1}"#)), "{a: 1}");
        assert_eq!(format_output_record(None, &SampledPipelineRecord::default()), "– tombstone");
    }
}
