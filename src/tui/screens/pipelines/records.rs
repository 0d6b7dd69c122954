//! The last records that an application has read, and what it wrote for each.
//!
//! Of two JSON objects, the second shows only its new fields.
//!
//! Not here: which records are shown (the command `pipelines APPLICATION --records`).

use super::SelectablePipelineNode;
use super::state::PipelineSamplePaneState;
use crate::model::Model;
use crate::pen::{Pen, to_single_line, truncate_at_word_boundary, truncate_middle, width};
use crate::screens::records::format_timestamp;
use crate::theme::ColorRole;
use crate::widgets::json;
use kafkarium_view::ClusterView;
use kafkarium_view::record_pairs::{PipelineRecordPair, PipelineRecordSample, SampledPipelineRecord};
use ratatui::layout::Rect;
use serde_json::Value;

/// Cells of a key, at most.
const KEY_CELLS: u16 = 14;
/// The text if no record was read or written.
const NO_RECORD: &str = "–";

/// The topics that are read and written, for the title.
pub(super) fn format_topics(sampling: &PipelineSamplePaneState, name: &str) -> String {
    match sampling.result_for(name) {
        Some(Ok(tap)) if !tap.reads.is_empty() && !tap.writes.is_empty() => {
            format!("{} ► {}", tap.reads.join(", "), tap.writes.join(", "))
        }
        Some(Ok(tap)) => tap.reads.iter().chain(&tap.writes).cloned().collect::<Vec<_>>().join(", "),
        _ => String::new(),
    }
}

/// Draws them, the newest first.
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
        Some(Err(reason)) => return draw_notice(pen, reason, ColorRole::Lag, area),
        None => return draw_notice(pen, "Its last records are being read.", ColorRole::Dim, area),
    };
    let mut rows = area;
    if let Some(note) = tap.notes.first().filter(|_| area.height > 2) {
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
        return draw_notice(pen, "None of its records is still in a topic.", ColorRole::Dim, rows);
    }
    draw_table(pen, view, tap, rows);
}

fn draw_notice(pen: &mut Pen<'_>, text: &str, role: ColorRole, area: Rect) {
    pen.draw_paragraph(area, area.y, text, pen.theme.fg(role));
}

fn draw_table(pen: &mut Pen<'_>, view: &ClusterView, tap: &PipelineRecordSample, area: Rect) {
    let theme = pen.theme;
    let one_of =
        |passage: &PipelineRecordPair| passage.before.clone().or_else(|| passage.after.clone()).unwrap_or_default();
    let time_and_key = |passage: &PipelineRecordPair| {
        let record = one_of(passage);
        // The records are recent, so hours and minutes are known.
        let time = format_timestamp(view, record.timestamp).rsplit(':').next().unwrap_or_default().to_owned();
        (time, record.key.as_deref().map_or_else(|| NO_RECORD.to_owned(), to_single_line))
    };
    let rows: Vec<(String, String)> = tap.passages.iter().take(area.height.into()).map(time_and_key).collect();
    let widest = |cells: fn(&(String, String)) -> &String| rows.iter().map(|row| width(cells(row))).max().unwrap_or(0);
    let time_cells = widest(|row| &row.0).max(4);
    let key_cells = widest(|row| &row.1).clamp(3, KEY_CELLS);
    let key_at = area.x + time_cells + 2;
    let before_at = key_at + key_cells + 2;
    let is_split = !tap.reads.is_empty() && !tap.writes.is_empty();
    let room = area.right().saturating_sub(before_at);
    let cells = if is_split { room.saturating_sub(3) / 2 } else { room };
    let after_at = if is_split { before_at + cells + 3 } else { before_at };
    let heads = [(area.x, "TIME"), (key_at, "KEY"), (before_at, "READ"), (after_at, "WRITTEN")];
    for (x, head) in
        heads.into_iter().filter(|(x, head)| is_split || *x != before_at || (*head == "READ") == tap.writes.is_empty())
    {
        pen.draw_text(x, area.y, area.right().saturating_sub(x), head, theme.fg(ColorRole::Faint));
    }
    for ((passage, (time, key)), y) in tap.passages.iter().zip(&rows).zip(area.y + 1..area.bottom()) {
        pen.draw_text(area.x, y, time_cells, time, theme.fg(ColorRole::Dim));
        pen.draw_text(key_at, y, key_cells, &truncate_middle(key, key_cells), theme.fg(ColorRole::Client));
        if is_split || tap.writes.is_empty() {
            let before = passage
                .before
                .as_ref()
                .map_or_else(|| NO_RECORD.to_owned(), |record| format_value(record.value.as_deref()));
            pen.draw_text(before_at, y, cells, &truncate_text(&before, cells), theme.fg(ColorRole::Text));
        }
        if is_split {
            pen.draw_text(after_at - 2, y, 1, "►", theme.fg(ColorRole::Focus));
        }
        if !tap.writes.is_empty() {
            let (text, role) = match (&passage.before, &passage.after) {
                (_, None) => (NO_RECORD.to_owned(), ColorRole::Dim),
                (before, Some(after)) => (format_output_record(before.as_ref(), after), ColorRole::Text),
            };
            pen.draw_text(after_at, y, cells, &truncate_text(&text, cells), theme.fg(role));
        }
    }
}

/// The part of a text that fits.
fn truncate_text(text: &str, cells: u16) -> String {
    if width(text) <= cells {
        return text.to_owned();
    }
    let mut short = String::new();
    for letter in text.chars() {
        if width(&short) + width(letter.encode_utf8(&mut [0; 4])) >= cells {
            break;
        }
        short.push(letter);
    }
    short + "…"
}

/// The new record: all of it, or only its new fields if both are JSON objects.
fn format_output_record(before: Option<&SampledPipelineRecord>, after: &SampledPipelineRecord) -> String {
    let object = |record: &SampledPipelineRecord| match serde_json::from_str(record.value.as_deref()?) {
        Ok(Value::Object(fields)) => Some(fields),
        _ => None,
    };
    let value = after.value.as_deref();
    if before.is_some_and(|before| before.value.as_deref() == value) {
        return "the same".to_owned();
    }
    let (Some(old), Some(new)) = (before.and_then(object), object(after)) else { return format_value(value) };
    let shares_fields = new.iter().any(|(name, value)| old.get(name) == Some(value));
    if !shares_fields {
        return format_value(value);
    }
    let changed = new.iter().filter(|(name, value)| old.get(*name) != Some(value));
    let gone =
        old.keys().filter(|name| !new.contains_key(*name)).map(|name| format!("without {}", to_single_line(name)));
    let parts: Vec<String> = changed.map(|(name, value)| format_field(name, value)).chain(gone).collect();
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
    model.pipelines.sampling.as_ref().filter(|_| model.past.is_none()).map(|sampling| (sampling, &**name))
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
            (r#"{"total":2}"#, r#"{"total":2,"country":"NL","tier":3}"#, r#"… country: "NL", tier: 3"#),
            (r#"{"total":2,"card":"4"}"#, r#"{"total":2}"#, "… without card"),
            (r#"{"total":2}"#, r#"{ "total": 2 }"#, "the same"),
            (r#"{"total":2}"#, r#"{"sum":2,"of":[1]}"#, "{sum: 2, of: [1]}"),
            ("a", "a", "the same"),
            ("a", "A\n", r"A\n"),
            (r#"{"total":2}"#, "2", "2"),
        ] {
            assert_eq!(format_output_record(Some(&record(before)), &record(after)), expected, "{before} {after}");
        }
        assert_eq!(format_output_record(None, &record(r#"{"a":1}"#)), "{a: 1}");
        assert_eq!(format_output_record(None, &SampledPipelineRecord::default()), "– tombstone");
        assert_eq!((truncate_text("abcdef", 4), truncate_text("abcd", 4)), ("abc…".to_owned(), "abcd".to_owned()));
    }
}
