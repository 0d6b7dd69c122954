//! Draws the Records screen: the filter, the records, and the selected one as a whole.
//!
//! ```text
//!  from last 50 of each   partitions all   where key ~ "eu-"   as json             ✓ 412 match of 71,204 read
//! ╭─ orders ────────────────────── newest first   ● following ─╮ ╭─ orders-0 @ 12,844 ──────── json   v text ───────╮
//! │     P   OFFSET  TIME          KEY       VALUE               │ │ key      eu-4412                                │
//! │ ●   0   12,844  12:04:31.332  eu-4412   {"id":88214,"total" │ │ time     12:04:31.332   3.2 s ago               │
//! ╰─────────────────────────────────────────────────────────────╯ ╰─────────────────────────────────────────────────╯
//! ```
//! Invariants: only visible records are drawn. Control characters in data never reach the terminal.
//!
//! Not here: reading and filters (`cluster`), and keys (`update`).

use super::keys;
use super::state::{RecordsQueryBarField, RecordsScreen, ValueLinesCache};
use crate::key_binding::ScreenKeymap;
use crate::layout::{ScreenLayout, WidthBreakpoint};
use crate::list::{index_at_row, visible_range};
use crate::model::Model;
use crate::numbers::{format_cluster_time, format_count, format_duration, format_offset, format_time_of_day};
use crate::pen::{Pen, StyledText, styled, to_single_line, truncate_middle, width, wrap};
use crate::theme::{ColorRole, ThemeBackgroundRole};
use crate::widgets::hints::KeyHintRow;
use crate::widgets::panel::{draw_panel, has_borders};
use crate::{glyphs, overlays};
use kafkarium_command::DisplayRecord;
use kafkarium_view::{ClusterView, PartitionCommittedOffsetsView, ReplicaSyncStatus};
use ratatui::layout::Rect;

/// A record whose value is null.
const TOMBSTONE: &str = "∅";

/// With fewer rows there is no blank row between the parts of the record.
const GAP_ROWS: usize = 12;

/// The areas of the list and the record, below the query bar.
fn list_and_record_areas(frame: ScreenLayout) -> (Rect, Rect) {
    let body = Rect { y: frame.body.y + 1, height: frame.body.height.saturating_sub(1), ..frame.body };
    if frame.width >= WidthBreakpoint::Full {
        let cells = body.width * 57 / 100;
        let detail = Rect { x: body.x + cells, width: body.width - cells, ..body };
        (Rect { width: cells, ..body }, detail)
    } else {
        let rows = body.height * 3 / 5;
        (Rect { height: rows, ..body }, Rect { y: body.y + rows, height: body.height - rows, ..body })
    }
}

/// The number of records in the list.
pub(super) fn visible_row_count(frame: ScreenLayout) -> usize {
    usize::from(list_and_record_areas(frame).0.height.saturating_sub(if has_borders(frame) { 3 } else { 2 }))
}

/// The index of the record in a row of the terminal; `None` outside the list.
pub(super) fn record_index_at(screen: &RecordsScreen, frame: ScreenLayout, (x, y): (u16, u16)) -> Option<usize> {
    let list = list_and_record_areas(frame).0;
    let capacity = visible_row_count(frame);
    let row = usize::from(y.checked_sub(list.y + 2).filter(|_| x < list.right())?);
    index_at_row(row, first_visible_row(screen, capacity), capacity, screen.records.len())
}

fn first_visible_row(screen: &RecordsScreen, capacity: usize) -> usize {
    visible_range(0, screen.selected_index(), capacity, screen.listed_count()).first
}

/// The area for a form beside the list on a wide terminal, so that both are visible.
pub fn form_area(frame: ScreenLayout) -> Option<Rect> {
    (frame.width >= WidthBreakpoint::Full).then(|| list_and_record_areas(frame).1)
}

/// Draws the screen into the frame's body.
pub(super) fn draw(pen: &mut Pen<'_>, model: &Model, view: &ClusterView, frame: ScreenLayout) {
    let theme = pen.theme;
    let Some(screen) = &model.records else { return };
    let validation = draw_query_bar(pen, screen, view, Rect { height: 1, ..frame.body });
    let (list, detail) = list_and_record_areas(frame);
    let (glyph, role, word) = match (screen.is_following(), screen.list.selected, screen.remaining_capacity()) {
        _ if screen.is_stopped => (glyphs::HALTED, ColorRole::Lag, "stopped: f follows"),
        (true, None, _) => (glyphs::ALIVE, ColorRole::Sync, "following"),
        (true, Some(_), _) => (glyphs::HALTED, ColorRole::Lag, "held"),
        (false, _, 0) => (glyphs::HALTED, ColorRole::Lag, "full: o continues"),
        (false, ..) => (glyphs::ALIVE, ColorRole::Sync, "reading"),
    };
    let order = if screen.is_following() { "newest first   " } else { "oldest first   " };
    let details = [styled(order, theme.fg(ColorRole::Dim)), styled(format!("{glyph} {word}"), theme.fg(role))];
    let inside = draw_panel(pen, list, &screen.topic, &details, !screen.is_detail_focused, frame);
    draw_list(pen, screen, view, inside);
    if let Some(record) = screen.selected_record() {
        draw_record_panel(pen, screen, record, view, detail, frame);
    }
    if let Some((text, role)) = validation {
        draw_input_feedback(
            pen,
            &text,
            role,
            Rect { y: frame.body.y + 1, height: frame.body.height.saturating_sub(1), ..frame.body },
        );
    }
}

/// The verdict on the typed text, if it does not fit beside it: below the bar, over the list.
fn draw_input_feedback(pen: &mut Pen<'_>, text: &str, role: ColorRole, area: Rect) {
    for (line, y) in wrap(text, area.width.saturating_sub(2)).iter().zip(area.y..area.bottom()) {
        pen.clear(Rect { y, height: 1, ..area }, ThemeBackgroundRole::Raised);
        pen.draw_text(area.x + 1, y, area.width.saturating_sub(2), line, pen.theme.fg(role));
    }
}

/// The shown record.
fn draw_record_panel(
    pen: &mut Pen<'_>,
    screen: &RecordsScreen,
    record: &DisplayRecord,
    view: &ClusterView,
    area: Rect,
    frame: ScreenLayout,
) {
    let theme = pen.theme;
    let title = format!("{}-{} @ {}", screen.topic, record.partition, format_offset(record.offset));
    let now = format!("{}   ", screen.format.name());
    let other = format!(" {}", screen.format.next().name());
    let details = [
        styled(now, theme.fg(ColorRole::Dim)),
        styled("v", theme.bold(ColorRole::Focus)),
        styled(other, theme.fg(ColorRole::Dim)),
    ];
    let inside = draw_panel(pen, area, &title, &details, screen.is_detail_focused, frame);
    draw_detail(pen, screen, record, view, inside);
}

/// The request, or the edited field with its verdict. Returns the verdict if there is no room for it in the bar.
fn draw_query_bar(
    pen: &mut Pen<'_>,
    screen: &RecordsScreen,
    view: &ClusterView,
    area: Rect,
) -> Option<(String, ColorRole)> {
    let theme = pen.theme;
    pen.set_background(area, ThemeBackgroundRole::Raised);
    let mut x = area.x + 1;
    let y = area.y;
    let end = area.right().saturating_sub(1);
    if let Some(prompt) = &screen.prompt {
        let (label, help) = match prompt.field {
            RecordsQueryBarField::Where => (
                "where ",
                "key ~ \"eu-\" and value.total > 100, partition = 2, time > -5m, header.source = web, or just text",
            ),
            RecordsQueryBarField::Offset => ("offset ", "12840 in every partition, 2:12840 in one, start, end"),
            RecordsQueryBarField::Time if view.host.world.is_some() => ("time ", "10s ago, or T 4.2s"),
            RecordsQueryBarField::Time => ("time ", "10m ago, or 12:04:31"),
        };
        x = pen.draw_text(x, y, end.saturating_sub(x), label, theme.bold(ColorRole::Focus));
        let cells = (area.width / 2).min(end.saturating_sub(x));
        x = overlays::draw_input(pen, x, y, cells, &prompt.input, true) + 1;
        let (text, role) = match screen.parse_prompt_input(prompt, view) {
            _ if prompt.input.value().trim().is_empty() => (help.to_owned(), ColorRole::Dim),
            Ok(_) => (format!("{} {} reads", glyphs::DONE, glyphs::ENTER), ColorRole::Sync),
            Err(reason) => (format!("{} {reason}", glyphs::DEAD), ColorRole::Dead),
        };
        if x + width(&text) > end {
            return Some((text, role));
        }
        pen.draw_text(x, y, end.saturating_sub(x), &text, theme.fg(role));
        return None;
    }
    let (role, status) = format_read_progress(screen);
    let status = [styled(status, theme.fg(role))];
    let until = pen.draw_styled_right(x, end, y, &status).saturating_sub(2);
    let partitions = match &screen.request.partitions[..] {
        [] => "all".to_owned(),
        some => some.iter().map(i32::to_string).collect::<Vec<_>>().join(","),
    };
    let condition = if screen.condition.is_empty() { "everything" } else { &screen.condition };
    let view_as = screen.format.name();
    for (label, value) in
        [("from ", &*screen.start_label), ("partitions ", &*partitions), ("where ", condition), ("as ", view_as)]
    {
        if x + width(label) + 3 > until {
            break;
        }
        x = pen.draw_text(x, y, until - x, label, theme.fg(ColorRole::Focus));
        x = pen.draw_text(
            x,
            y,
            until.saturating_sub(x),
            &truncate_middle(value, until.saturating_sub(x)),
            theme.bold(ColorRole::Text),
        ) + 3;
    }
    None
}

/// `412 match of 71,204 read`, or why there are no records.
fn format_read_progress(screen: &RecordsScreen) -> (ColorRole, String) {
    if !screen.error.is_empty() {
        return (ColorRole::Dead, format!("{} {}", glyphs::ATTENTION, screen.error));
    }
    let read = format_count(screen.read);
    let mut text = if screen.is_filtered() {
        format!("{} {} match of {read} read", glyphs::DONE, format_count(screen.matched))
    } else {
        format!("{} {read} read", glyphs::DONE)
    };
    if screen.is_searching() {
        text.push_str(&format!(", {} %   Esc stops", screen.percent_read()));
    } else if screen.is_stopped {
        text.push_str(&format!(", stopped at {} %", screen.percent_read()));
    }
    if screen.skipped > 0 {
        text.push_str(&format!(", {} came too fast", format_count(screen.skipped)));
    }
    (if screen.skipped > 0 { ColorRole::Lag } else { ColorRole::Sync }, text)
}

fn draw_list(pen: &mut Pen<'_>, screen: &RecordsScreen, view: &ClusterView, area: Rect) {
    let theme = pen.theme;
    if area.height == 0 {
        return;
    }
    let key_cells = (area.width / 6).clamp(8, 20);
    let heads = [(2, 4, "PART"), (6, 12, "OFFSET")];
    for (at, cells, head) in heads {
        pen.draw_text_right(area.x + at, area.x + at + cells, area.y, head, theme.fg(ColorRole::Faint));
    }
    let time_at = area.x + 20;
    let key_at = area.x + 34;
    let value_at = key_at + key_cells + 2;
    for (x, head) in [(time_at, "TIME"), (key_at, "KEY"), (value_at, "VALUE")] {
        pen.draw_text(x, area.y, area.right().saturating_sub(x), head, theme.fg(ColorRole::Faint));
    }
    if screen.is_empty() {
        let text = if screen.until_ms.is_some() {
            "The records of this moment were not recorded, because none was read then."
        } else if screen.is_searching() {
            "No record meets the condition so far: all records are read, the oldest first."
        } else if screen.is_filtered() {
            "No record meets the condition so far. / changes it, and o and t go to an offset or a time."
        } else {
            "No record yet. Records appear when they are committed. p sends one."
        };
        pen.draw_text(area.x, area.y + 1, area.width, text, theme.fg(ColorRole::Dim));
        return;
    }
    let rows = usize::from(area.height - 1);
    let chosen = screen.selected_index();
    let shown = visible_range(0, chosen, rows, screen.listed_count());
    let listed = screen.iter_in_list_order().enumerate().skip(shown.first).take(shown.count);
    pen.draw_hidden_row_count(area.x + 2, area.bottom() - 1, area.width, shown.below);
    for (y, (index, (_, record))) in (area.y + 1..).zip(listed) {
        if index == chosen {
            pen.draw_selection(area, area.x.saturating_sub(1), y, ThemeBackgroundRole::Selection);
        }
        let (glyph, role) = match record.value {
            Some(_) => (glyphs::ALIVE, ColorRole::SyncLow),
            None => (TOMBSTONE, ColorRole::Dim),
        };
        pen.draw_text(area.x, y, 1, glyph, theme.fg(role));
        pen.draw_text_right(area.x + 2, area.x + 6, y, &record.partition.to_string(), theme.fg(ColorRole::Dim));
        pen.draw_text_right(area.x + 6, area.x + 18, y, &format_offset(record.offset), theme.bold(ColorRole::Text));
        pen.draw_text(time_at, y, 12, &format_timestamp(view, record.timestamp_ms), theme.fg(ColorRole::Dim));
        let inline = screen.format.format_single_line(record);
        let key = inline.key.unwrap_or_else(|| "–".to_owned());
        pen.draw_text(key_at, y, key_cells, &truncate_middle(&key, key_cells), theme.fg(ColorRole::Client));
        let value = inline.value.unwrap_or_else(|| "– tombstone".to_owned());
        let style = theme.fg(if record.value.is_some() { ColorRole::Text } else { ColorRole::Dim });
        pen.draw_text(value_at, y, area.right().saturating_sub(value_at), &value, style);
    }
}

/// A record's time in the format of the header: in a simulated cluster the time since its start.
pub(in crate::screens) fn format_timestamp(view: &ClusterView, timestamp_ms: i64) -> String {
    let since = timestamp_ms
        .saturating_sub(view.wall_ms)
        .checked_add_unsigned(view.at_ms)
        .and_then(|ms| u64::try_from(ms).ok());
    match since {
        Some(at_ms) if view.host.world.is_some() => format_cluster_time(view, at_ms, 3),
        _ => format_time_of_day(timestamp_ms, view.utc_offset_s, 3),
    }
}

/// The first line of the record when its last one is visible.
pub(super) fn max_scroll(screen: &RecordsScreen, view: &ClusterView, frame: ScreenLayout) -> usize {
    let Some(record) = screen.selected_record() else { return 0 };
    let rows =
        usize::from(list_and_record_areas(frame).1.height.saturating_sub(if has_borders(frame) { 2 } else { 1 }));
    detail_line_count(screen, record, view, rows).saturating_sub(rows)
}

/// The number of lines of the record, if this many rows show it.
fn detail_line_count(screen: &RecordsScreen, record: &DisplayRecord, view: &ClusterView, rows: usize) -> usize {
    let gap = usize::from(rows >= GAP_ROWS);
    let replica_rows = if selected_partition_view(screen, view).is_some() { gap + 2 } else { 0 };
    2 + usize::from(!record.headers.is_empty()) + gap + screen.formatted.lines.len() + replica_rows
}

/// The replicas of the record's partition, if the view has them.
fn selected_partition_view<'view>(
    screen: &RecordsScreen,
    view: &'view ClusterView,
) -> Option<&'view PartitionCommittedOffsetsView> {
    view.partition.as_ref().filter(|partition| screen.selected_partition().as_ref() == Some(&partition.row.name))
}

fn draw_detail(pen: &mut Pen<'_>, screen: &RecordsScreen, record: &DisplayRecord, view: &ClusterView, area: Rect) {
    let theme = pen.theme;
    let mut lines: Vec<Vec<StyledText<'static>>> = Vec::new();
    let labelled = |label: &str, text: String, style| {
        vec![styled(format!("{label:<9}"), theme.fg(ColorRole::Dim)), styled(text, style)]
    };
    let inline = screen.format.format_single_line(record);
    let key = inline.key.unwrap_or_else(|| "– (none)".to_owned());
    lines.push(labelled("key", key, theme.bold(ColorRole::Client)));
    let age = u64::try_from(view.wall_ms.saturating_sub(record.timestamp_ms)).unwrap_or(0);
    let mut time = labelled("time", format_timestamp(view, record.timestamp_ms), theme.fg(ColorRole::Text));
    time.push(styled(format!("   {} ago", format_duration(age)), theme.fg(ColorRole::Dim)));
    if record.leader_epoch >= 0 {
        time.push(styled("   epoch ", theme.fg(ColorRole::Dim)));
        time.push(styled(record.leader_epoch.to_string(), theme.fg(ColorRole::Text)));
    }
    lines.push(time);
    if !record.headers.is_empty() {
        let mut headers = vec![styled("headers  ", theme.fg(ColorRole::Dim))];
        for ((name, _), value) in record.headers.iter().zip(&inline.headers) {
            headers.push(styled(format!("{} ", to_single_line(name)), theme.fg(ColorRole::Focus)));
            let role = if value.is_some() { ColorRole::Text } else { ColorRole::Dim };
            headers.push(styled(format!("{}   ", value.as_deref().unwrap_or("∅ null")), theme.fg(role)));
        }
        lines.push(headers);
    }
    // With few rows there is no blank row.
    let gap = usize::from(area.height) >= GAP_ROWS;
    lines.extend(gap.then(Vec::new));
    // Only the visible lines of the value are converted: it may have thousands.
    let before = lines.len();
    let value = &screen.formatted.lines;
    if let Some(partition) = selected_partition_view(screen, view) {
        lines.extend(gap.then(Vec::new));
        lines.push(replicas_text(pen, partition, record.offset));
        lines.push(consumed_by_groups_text(pen, partition, record.offset));
    }
    let all = lines.len() + value.len();
    debug_assert_eq!(all, detail_line_count(screen, record, view, usize::from(area.height)));
    let skip = screen.detail_line.min(all.saturating_sub(usize::from(area.height)));
    for (y, partition) in (area.y..area.bottom()).zip(skip..all) {
        match partition.checked_sub(before).and_then(|partition| value.get(partition)) {
            Some(line) => {
                let pieces = line.iter().map(|(role, text)| styled(to_single_line(text), theme.fg(*role)));
                pen.draw_styled(area.x, y, area.width, &pieces.collect::<Vec<_>>())
            }
            None if partition < before => pen.draw_styled(area.x, y, area.width, &lines[partition]),
            None => pen.draw_styled(area.x, y, area.width, &lines[partition - value.len()]),
        };
    }
    let left = all - skip;
    if left > usize::from(area.height) && area.height > 3 {
        let text = format!(" … {} more lines ", left - usize::from(area.height) + 1);
        let y = area.bottom() - 1;
        pen.draw_repeated_glyph(area.x, y, area.width, " ", theme.fg(ColorRole::Dim));
        pen.draw_text(area.x, y, area.width, &text, theme.fg(ColorRole::Dim));
    }
}

/// Breaks the shown value into lines again, if it or its width has changed.
pub(super) fn rewrap_value(screen: &mut RecordsScreen, frame: ScreenLayout) {
    let cells = list_and_record_areas(frame).1.width.saturating_sub(if has_borders(frame) { 4 } else { 2 });
    let Some((position, record)) = screen.selected_entry() else { return };
    let cache_key = Some((*position, cells, screen.format));
    if screen.formatted.cache_key != cache_key {
        screen.formatted = ValueLinesCache { cache_key, lines: screen.format.value_lines(record, cells) };
    }
}

/// The brokers that have the record.
fn replicas_text(pen: &Pen<'_>, partition: &PartitionCommittedOffsetsView, record: i64) -> Vec<StyledText<'static>> {
    let theme = pen.theme;
    let mut pieces = vec![styled("replicas ", theme.fg(ColorRole::Dim))];
    for replica in &partition.row.replicas {
        // It was read, so it is committed: every in-sync replica has it, even if its last known log end is older.
        let is_down = matches!(replica.role, ReplicaSyncStatus::Dead | ReplicaSyncStatus::LastComplete);
        let is_in_log = replica.log_end.is_some_and(|end| end > record) && replica.log_start <= record;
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

/// The groups that have read the record.
fn consumed_by_groups_text(
    pen: &Pen<'_>,
    partition: &PartitionCommittedOffsetsView,
    record: i64,
) -> Vec<StyledText<'static>> {
    let theme = pen.theme;
    let mut pieces = vec![styled("read by  ", theme.fg(ColorRole::Dim))];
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
    pieces
}

/// The hint row of this screen.
pub(super) fn draw_hints(pen: &mut Pen<'_>, model: &Model, _: &ClusterView, frame: ScreenLayout) {
    let row = KeyHintRow::draw_global_keys(pen, frame);
    if model.records.as_ref().is_some_and(|screen| screen.prompt.is_some()) {
        return row.draw_keys(pen, &[(glyphs::ENTER, "read"), ("Esc", "leave it")]);
    }
    row.draw_keys(pen, &ScreenKeymap(keys::KEYS).hints(model));
}
