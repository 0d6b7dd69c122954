//! One record with all its parts, below the list or on the whole screen.
//!
//! Invariants: nothing of a key, header or value is cut off once the record has the keys; until
//! then a long value has only its start. Its lines are wrapped once, and not for every frame.
//! Control characters never reach the terminal.

use super::detail_state::{LINES_ABOVE, LINES_BELOW};
use super::formats::{RecordDisplayFormat, RecordPart};
use super::state::RecordsScreen;
use crate::glyphs;
use crate::list::draw_scrollbar;
use crate::numbers::{format_age, format_count, format_offset, format_timestamp, pluralize};
use crate::pen::{
    Pen, StyledText, escape_unprintable, split_to_width, styled, styled_width,
    truncate_partition_name, width,
};
use crate::theme::{ColorRole, ThemeBackgroundRole};
use crate::widgets::json::StyledJsonLine;
use crate::widgets::panel::{Panel, inside};
use kafkarium_command::{DisplayRecord, RecordTransaction};
use kafkarium_view::{ClusterView, PartitionCommittedOffsetsView, ReplicaSyncStatus};
use ratatui::layout::Rect;

/// The cells of the title's row that neither the title nor the status has.
const TITLE_MARGIN_CELLS: u16 = 5;

/// The cells of the labels before the time, the key and the headers.
const LABEL_CELLS: usize = 9;

/// The least bytes of a value that are formatted while the list has the keys.
const PREVIEW_BYTES_MIN: usize = 4_096;

/// Wraps the shown record again, if it or its width has changed, or if the user can now scroll
/// beyond its start.
pub(super) fn rewrap(screen: &mut RecordsScreen, view: &ClusterView, area: Rect) {
    let cells = inside(area).width;
    let Some((id, record)) = screen.selected_entry() else { return };
    let was_lost = selected_partition(screen, view).is_some_and(|partition| {
        partition.lost_offsets.iter().any(|offsets| offsets.contains(&record.offset))
    });
    let wrapped_for = Some((id, cells, screen.format, was_lost));
    let needs_all = screen.detail.is_focused || screen.detail.is_expanded;
    if screen.detail.wrapped_for == wrapped_for && !(needs_all && screen.detail.is_cut) {
        return;
    }

    let preview_bytes = PREVIEW_BYTES_MIN.max(usize::from(cells) * usize::from(area.height));
    let value = RecordPart::value(record).start(if needs_all { usize::MAX } else { preview_bytes });
    let is_cut = value.is_cut;
    let mut lines = Vec::new();
    if was_lost {
        let text = (ColorRole::Dead, "This offset belonged to a lost record before.".to_owned());
        push_wrapped(&mut lines, vec![label("offset"), text], LABEL_CELLS, cells);
    }
    lines.extend(record_lines(record, value, screen.format, cells));
    screen.detail.lines = lines;
    screen.detail.is_cut = is_cut;
    screen.detail.wrapped_for = wrapped_for;
    screen.detail.find_matches();
}

/// The partition of the selected record, once the view has it.
fn selected_partition<'a>(
    screen: &RecordsScreen,
    view: &'a ClusterView,
) -> Option<&'a PartitionCommittedOffsetsView> {
    let name = screen.selected_partition()?;
    view.partition.as_ref().filter(|partition| partition.row.name == name)
}

fn label(text: &str) -> (ColorRole, String) {
    (ColorRole::Dim, format!("{text:<LABEL_CELLS$}"))
}

fn record_lines(
    record: &DisplayRecord,
    value: RecordPart<'_>,
    format: RecordDisplayFormat,
    cells: u16,
) -> Vec<StyledJsonLine> {
    let mut lines = Vec::new();
    let key = match format.format_whole(RecordPart::key(record)) {
        Some(key) => (ColorRole::Client, key),
        None => (ColorRole::Dim, "– (none)".to_owned()),
    };
    push_wrapped(&mut lines, vec![label("key"), key], LABEL_CELLS, cells);

    for (index, (name, _)) in record.headers.iter().enumerate() {
        let name = (ColorRole::Focus, format!("{} ", escape_unprintable(name)));
        let value = match format.format_whole(RecordPart::header(record, index)) {
            Some(value) => (ColorRole::Text, value),
            None => (ColorRole::Dim, "∅ null".to_owned()),
        };
        let label = label(if index == 0 { "headers" } else { "" });
        push_wrapped(&mut lines, vec![label, name, value], LABEL_CELLS + 2, cells);
    }

    for line in format.value_lines(value, cells) {
        let escaped = line.into_iter().map(|(role, text)| (role, escape_unprintable(&text)));
        push_wrapped(&mut lines, escaped.collect(), 0, cells);
    }
    lines
}

/// Adds the pieces of a line as lines of at most `cells` cells. Those after the first are indented.
fn push_wrapped(
    lines: &mut Vec<StyledJsonLine>,
    pieces: StyledJsonLine,
    indent: usize,
    cells: u16,
) {
    let blank = || vec![(ColorRole::Text, " ".repeat(indent))];
    let indented_cells = cells.saturating_sub(indent as u16).max(1);
    let mut line = Vec::new();
    let mut room = cells;

    for (role, text) in &pieces {
        for (index, paragraph) in text.split('\n').enumerate() {
            let first =
                if index == 0 && room > 1 { split_to_width(paragraph, room)[0] } else { "" };
            room = room.saturating_sub(width(first));
            line.push((*role, first.to_owned()));

            if index > 0 || first.len() < paragraph.len() {
                for part in split_to_width(&paragraph[first.len()..], indented_cells) {
                    lines.push(std::mem::replace(&mut line, blank()));
                    line.push((*role, part.to_owned()));
                    room = indented_cells.saturating_sub(width(part));
                }
            }
        }
    }
    lines.push(line);
}

/// Draws the shown record with its title.
pub(super) fn draw(pen: &mut Pen<'_>, screen: &RecordsScreen, view: &ClusterView, area: Rect) {
    let theme = pen.theme;
    let Some(record) = screen.selected_record() else { return };
    let detail = &screen.detail;
    let rows = inside(area);
    let first = detail.first_line.min(detail.max_first_line(area));
    let total = LINES_ABOVE + detail.lines.len() + LINES_BELOW;
    let visible = first..total.min(first + usize::from(rows.height));

    let hidden = (total - visible.end) as u64;
    let status = match detail.search_status() {
        search if !search.is_empty() => search,
        _ if detail.is_cut => format!("{} shows all", glyphs::ENTER),
        _ if hidden > 0 => format!("{} more", pluralize(hidden, "line")),
        _ => String::new(),
    };
    let position = format!("-{} @ {}", record.partition, format_offset(record.offset));
    let name_cells =
        area.width.saturating_sub(width(&position) + width(&status) + TITLE_MARGIN_CELLS);
    Panel::new(format!("{}{position}", truncate_partition_name(&screen.topic, name_cells)))
        .with_note(screen.format.name())
        .with_keys([("v", screen.format.next().name())])
        .with_status(vec![styled(status, theme.fg(ColorRole::Dim))])
        .focused(detail.is_focused)
        .draw(pen, area);
    draw_scrollbar(pen, Rect { x: rows.right(), width: 1, ..rows }, &visible, total);

    let partition = selected_partition(screen, view);
    for (index, y) in visible.zip(rows.y..) {
        let Some(index) = index.checked_sub(LINES_ABOVE) else {
            pen.draw_styled(rows.x, y, rows.width, &time_text(pen, record, view));
            continue;
        };
        if detail.matches.binary_search(&index).is_ok() {
            pen.set_background(Rect { y, height: 1, ..rows }, ThemeBackgroundRole::Selection);
        }

        let pieces = match (detail.lines.get(index), partition) {
            (Some(line), _) => {
                line.iter().map(|(role, text)| styled(text.as_str(), theme.fg(*role))).collect()
            }
            (None, Some(partition)) if index == detail.lines.len() => {
                replicas_text(pen, partition, record.offset)
            }
            (None, Some(partition)) => {
                consumed_by_groups_text(pen, partition, record.offset, rows.width)
            }
            (None, None) => Vec::new(),
        };
        pen.draw_styled(rows.x, y, rows.width, &pieces);
    }
}

/// `time     12-02 09:14:03.120 JST   29 d ago   epoch 3   aborted`
fn time_text(
    pen: &Pen<'_>,
    record: &DisplayRecord,
    view: &ClusterView,
) -> Vec<StyledText<'static>> {
    let theme = pen.theme;
    let mut time = format_timestamp(view, record.timestamp_ms);
    let mut notes = String::new();
    if record.timestamp_ms >= 0 {
        if view.host.world.is_none() {
            time += &format!(" {}", view.time_zone.abbreviation(record.timestamp_ms));
        }
        if let Ok(age_ms) = u64::try_from(view.wall_ms.saturating_sub(record.timestamp_ms)) {
            notes += &format!("   {} ago", format_age(age_ms));
        }
    }
    if record.leader_epoch >= 0 {
        notes += &format!("   epoch {}", record.leader_epoch);
    }

    let (transaction, role) = match record.transaction {
        RecordTransaction::None => ("", ColorRole::Dim),
        RecordTransaction::Committed => ("   committed transaction", ColorRole::Dim),
        RecordTransaction::Aborted => ("   aborted transaction", ColorRole::Dead),
        RecordTransaction::Open { .. } => ("   open transaction", ColorRole::Lag),
    };
    vec![
        styled(label("time").1, theme.fg(ColorRole::Dim)),
        styled(time, theme.fg(ColorRole::Text)),
        styled(notes, theme.fg(ColorRole::Dim)),
        styled(transaction, theme.fg(role)),
    ]
}

/// The brokers that have the record.
fn replicas_text(
    pen: &Pen<'_>,
    partition: &PartitionCommittedOffsetsView,
    record: i64,
) -> Vec<StyledText<'static>> {
    let theme = pen.theme;
    let mut pieces = vec![styled("replicas ", theme.fg(ColorRole::Dim))];
    for replica in &partition.row.replicas {
        // It was read, so it is committed: every in-sync replica has it, even if its last known log
        // end is older.
        let is_down =
            matches!(replica.role, ReplicaSyncStatus::Dead | ReplicaSyncStatus::LastComplete);
        let is_in_log =
            replica.log_end.is_some_and(|end| end > record) && replica.log_start <= record;
        let has = is_in_log || (replica.in_isr && !is_down && replica.log_start <= record);

        let (glyph, role) = match replica.role {
            _ if !has => (glyphs::DEAD, ColorRole::Dead),
            ReplicaSyncStatus::Leader => (glyphs::LEADER, ColorRole::Lead),
            _ if is_down => (glyphs::LAST_COPY, ColorRole::Dead),
            ReplicaSyncStatus::Suspended => (glyphs::HALTED, ColorRole::Lag),
            _ if replica.in_isr => (glyphs::ALIVE, ColorRole::Sync),
            _ => (glyphs::OUT_OF_SYNC, ColorRole::Lag),
        };

        let text = match (has, is_down) {
            (false, _) => format!("{glyph} {} does not have it   ", replica.broker),
            (true, true) => format!("{glyph} {} is down   ", replica.broker),
            (true, false) => format!("{glyph} {}   ", replica.broker),
        };
        pieces.push(styled(text, theme.fg(role)));
    }
    pieces
}

/// The groups that have committed an offset after the record, and those that have not. They are
/// counted if their names do not fit.
fn consumed_by_groups_text(
    pen: &Pen<'_>,
    partition: &PartitionCommittedOffsetsView,
    record: i64,
    cells: u16,
) -> Vec<StyledText<'static>> {
    let theme = pen.theme;
    let mut pieces = vec![styled(label("read by").1, theme.fg(ColorRole::Dim))];
    if partition.groups.is_empty() {
        pieces.push(styled("no group that commits", theme.fg(ColorRole::Dim)));
    }
    for (group, committed) in &partition.groups {
        let (text, role) = if *committed > record {
            (format!("{group} {}   ", glyphs::DONE), ColorRole::Sync)
        } else {
            (format!("{group} not yet   "), ColorRole::Lag)
        };
        pieces.push(styled(text, theme.fg(role)));
    }

    if styled_width(&pieces) > cells + 3 {
        let done =
            partition.groups.iter().filter(|(_, committed)| *committed > record).count() as u64;
        let all = pluralize(partition.groups.len() as u64, "group");
        pieces.truncate(1);
        pieces.push(styled(format!("{} of {all}", format_count(done)), theme.fg(ColorRole::Text)));
    }
    pieces
}
