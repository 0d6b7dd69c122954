//! Draws the Records screen: the filter, the records, and the selected one as a whole.
//!
//! ```text
//!  from last 50 of each   partitions all   where key ~ "eu-"   as json   ✓ 412 match of 71,204 read
//!  orders ───────────────────────────────────────────── newest first   ● following   1 of 412
//!  PARTITION  OFFSET  TIME          KEY      VALUE
//! ▍        0  12,844  12:04:31.332  eu-4412  {"id":88214,"total":…
//!  orders-0 @ 12,844 ─────────────────────────────────────────────────────────── json   v text
//!  key      eu-4412
//! ```
//! Invariants: only visible records are drawn. Control characters in data never reach the terminal.
//!
//! Not here: reading and filters (`cluster`), and keys (`update`).

use super::state::{RecordsQueryBarField, RecordsScreen, ValueLinesCache};
use super::update::RECORDS;
use crate::glyphs;
use crate::layout::ScreenLayout;
use crate::list::{Cell, Column, List, ListFocus};
use crate::model::Model;
use crate::numbers::{UNKNOWN, format_cluster_time, format_count, format_duration, format_offset, format_time_of_day};
use crate::pen::{Pen, StyledText, styled, to_single_line, truncate_middle, width, wrap};
use crate::text_input::draw_input;
use crate::theme::{ColorRole, ThemeBackgroundRole};
use crate::widgets::panel::{Panel, inside};
use kafkarium_command::DisplayRecord;
use kafkarium_view::{ClusterView, PartitionCommittedOffsetsView, ReplicaSyncStatus};
use ratatui::layout::Rect;

/// The rows of the body that stay visible above a form, and the least rows for the form.
const ROWS_ABOVE_FORM: u16 = 7;
const FORM_ROWS_MIN: u16 = 20;

/// With fewer rows there is no blank row between the parts of the record.
const GAP_ROWS: usize = 12;

/// The areas of the list and the record, below the query bar.
fn list_and_record_areas(frame: ScreenLayout) -> (Rect, Rect) {
    let body = Rect { y: frame.body.y + 1, height: frame.body.height.saturating_sub(1), ..frame.body };
    let rows = body.height * 3 / 5;
    (Rect { height: rows, ..body }, Rect { y: body.y + rows, height: body.height - rows, ..body })
}

/// The area for a form below the newest records on a tall terminal, so that both are visible.
pub fn form_area(frame: ScreenLayout) -> Option<Rect> {
    let y = frame.body.y + ROWS_ABOVE_FORM;
    let height = frame.message.y.checked_sub(y).filter(|rows| *rows >= FORM_ROWS_MIN)?;
    Some(Rect { y, height, ..frame.body })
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
    record_list(screen, view).titled(Panel::new(&*screen.topic).with_details(details)).draw(pen, list);
    if let Some(record) = screen.selected_record() {
        let title = format!("{}-{} @ {}", screen.topic, record.partition, format_offset(record.offset));
        let panel = Panel::new(title).with_note(screen.format.name()).with_keys([("v", screen.format.next().name())]);
        let area = panel.focused(screen.is_detail_focused).draw(pen, detail);
        draw_detail(pen, screen, record, view, area);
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
        x = draw_input(pen, x, y, cells, &prompt.input, true) + 1;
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

fn record_list<'a>(screen: &'a RecordsScreen, view: &'a ClusterView) -> List<'a, &'a DisplayRecord> {
    let text = |record: &DisplayRecord| screen.format.format_single_line(record);
    let columns = vec![
        Column::number("PARTITION", |record: &&DisplayRecord| Cell::new(record.partition.to_string(), ColorRole::Dim)),
        Column::number("OFFSET", |record: &&DisplayRecord| Cell::new(format_offset(record.offset), ColorRole::Text)),
        Column::word("TIME", |record: &&DisplayRecord| {
            Cell::new(format_timestamp(view, record.timestamp_ms), ColorRole::Dim)
        }),
        Column::text("KEY", 8, move |record: &&DisplayRecord| {
            Cell::new(text(record).key.unwrap_or_else(|| UNKNOWN.to_owned()), ColorRole::Client)
        })
        .preferring(18),
        Column::text("VALUE", 12, move |record: &&DisplayRecord| match text(record).value {
            Some(value) => Cell::new(value, ColorRole::Text),
            None => Cell::new("∅ tombstone", ColorRole::Dim),
        })
        .preferring(80),
    ];
    let empty_text = if screen.until_ms.is_some() {
        "The records of this moment were not recorded, because none was read then."
    } else if screen.is_searching() {
        "No record meets the condition so far: all records are read, the oldest first."
    } else if screen.is_filtered() {
        "No record meets the condition so far. / changes it, and o and t go to an offset or a time."
    } else {
        "No record yet. Records appear when they are committed. p sends one."
    };

    List::new(columns, screen.iter_in_list_order().map(|(_, record)| record))
        .with_cursor(&screen.list, screen.selected_index())
        .interactive(&RECORDS, ListFocus::focused_or(!screen.is_detail_focused, ListFocus::Parent))
        .if_empty(empty_text, ColorRole::Dim)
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
    let rows = usize::from(inside(list_and_record_areas(frame).1).height);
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
    let cells = inside(list_and_record_areas(frame).1).width;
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
