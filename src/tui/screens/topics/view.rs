//! Draws the Topics screen: the topics, those with problems first, and the settings of the selected one.
//!
//! ```text
//! ╭─ Topics ───────────────────────────── 7 topics, 24 partitions, 10.5 GB   i shows 2 internal ─╮
//! │   TOPIC      PART  REPLICAS  MIN ISR  URP  IN/S              SIZE  CLEANUP  SET  HEALTH      │
//! │ ✕ clicks        4         2        1    1  1.6k  ▅▅▅▃▂▃  8.1 GB  delete     0  1 offline    │
//! ╰──────────────────────────────────────────────────────────────────────────────────────────────╯
//! ╭─ orders, settings ──────────────────────────────────────────────────── changed first   e edit ─╮
//! │ min.insync.replicas   2     topic     1      acks=all needs so many copies in sync.            │
//! ```
//! Invariants: the cost depends only on the visible topics and the settings of one.
//!
//! Not here: keys (`update`) and the form for changes (`overlays::form`).

use crate::glyphs;
use crate::layout::ScreenLayout;
use crate::list::{VisibleListRange, index_at_row, visible_range};
use crate::model::Model;
use crate::numbers::{
    UNKNOWN, format_bytes, format_count, format_duration_with_days, format_lag, format_offset, pluralize,
};
use crate::pen::{Pen, StyledText, styled, truncate_at_word_boundary, truncate_middle, wrap};
use crate::screens::FilterPrompt;
use crate::theme::{ColorRole, ThemeBackgroundRole};
use crate::widgets::panel::{draw_panel, has_borders};
use crate::widgets::sparkline;
use kafkarium_view::{
    ClusterView, PartitionSeverity, TopicConfigRow, TopicConfigSourceView, TopicDetail, TopicListView, TopicRow,
    TopicSort,
};
use ratatui::layout::Rect;

/// The content of a column.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum TopicsScreenColumn {
    Partitions,
    Replicas,
    MinIsr,
    UnderReplicated,
    Rate,
    Spark,
    Size,
    Cleanup,
    Changed,
}

/// All columns but the first and the last: content, heading, cells, and a rank. The highest rank is left out first if there is no room.
const COLUMNS: [(TopicsScreenColumn, &str, u16, u8); 9] = [
    (TopicsScreenColumn::Partitions, "PART", 6, 0),
    (TopicsScreenColumn::Replicas, "REPLICAS", 9, 0),
    (TopicsScreenColumn::MinIsr, "MIN ISR", 9, 2),
    (TopicsScreenColumn::UnderReplicated, "URP", 6, 1),
    (TopicsScreenColumn::Rate, "IN/S", 8, 0),
    (TopicsScreenColumn::Spark, "", 16, 5),
    (TopicsScreenColumn::Size, "SIZE", 10, 0),
    (TopicsScreenColumn::Cleanup, "CLEANUP", 16, 3),
    (TopicsScreenColumn::Changed, "SET", 5, 4),
];
/// The least cells of a name, with the symbol before it.
const NAME_CELLS: u16 = 20;
/// The least cells of the health.
const HEALTH_CELLS: u16 = 18;

/// The columns that fit, and the cells of the name.
fn fitting_columns(cells: u16) -> (Vec<(TopicsScreenColumn, &'static str, u16)>, u16) {
    let mut kept: Vec<_> = COLUMNS.to_vec();
    let sum = |kept: &[(TopicsScreenColumn, &str, u16, u8)]| kept.iter().map(|column| column.2).sum::<u16>();
    while sum(&kept) + NAME_CELLS + HEALTH_CELLS + 2 > cells {
        let Some(worst) = kept.iter().map(|column| column.3).max().filter(|rank| *rank > 0) else { break };
        kept.retain(|column| column.3 != worst);
    }
    let name = cells.saturating_sub(sum(&kept) + HEALTH_CELLS + 2).clamp(8, 44);
    (kept.into_iter().map(|(content, head, cells, _)| (content, head, cells)).collect(), name)
}

/// The area of the list with its border (none on a narrow terminal), and that of the settings.
fn list_and_settings_areas(topics: &TopicListView, frame: ScreenLayout) -> (Rect, Rect) {
    let edge = if has_borders(frame) { 3 } else { 2 };
    let wanted = u16::try_from(topics.total.max(1)).unwrap_or(u16::MAX).saturating_add(edge);
    let most = if has_borders(frame) { frame.body.height / 2 } else { frame.body.height * 3 / 5 };
    let list = Rect { height: wanted.min(most.max(edge + 1)).min(frame.body.height), ..frame.body };
    let below = Rect { y: list.bottom(), height: frame.body.bottom().saturating_sub(list.bottom()), ..frame.body };
    (list, below)
}

/// The number of topics in the list.
pub(super) fn list_capacity(topics: &TopicListView, frame: ScreenLayout) -> usize {
    usize::from(list_and_settings_areas(topics, frame).0.height.saturating_sub(if has_borders(frame) { 3 } else { 2 }))
}

/// The index of the topic in a row of the terminal.
pub(super) fn topic_index_at(model: &Model, topics: &TopicListView, frame: ScreenLayout, y: u16) -> Option<usize> {
    let list = list_and_settings_areas(topics, frame).0;
    let capacity = list_capacity(topics, frame);
    let shown = visible_topics(model, topics, capacity);
    index_at_row(usize::from(y.checked_sub(list.y + 2)?), shown.first, shown.count, topics.total)
}

/// The visible topics, with the selected one among them.
fn visible_topics(model: &Model, topics: &TopicListView, capacity: usize) -> VisibleListRange {
    visible_range(model.topics.list.first.max(topics.first_row), topics.selected_index, capacity, topics.total)
}

/// Draws the screen into the frame's body.
pub(super) fn draw(pen: &mut Pen<'_>, model: &Model, view: &ClusterView, frame: ScreenLayout) {
    let Some(topics) = &view.topics else { return };
    let (list, below) = list_and_settings_areas(topics, frame);
    let on_settings = model.topics.is_settings_focused;
    let details = summary_text(pen, model, topics, list.width >= 100);
    let inside = draw_panel(pen, list, "Topics", &details, !on_settings, frame);
    if topics.total == 0 {
        draw_empty_state(pen, model, topics, inside);
        return;
    }
    draw_list(pen, model, topics, inside);
    let Some(detail) = &topics.detail else { return };
    let title = format!("{}, settings", detail.row.name);
    let details = [
        styled("changed first   ", pen.theme.fg(ColorRole::Dim)),
        styled("e", pen.theme.bold(ColorRole::Focus)),
        styled(" edit", pen.theme.fg(ColorRole::Dim)),
    ];
    let details = if view.host.may_change_cluster() { &details[..] } else { &details[..1] };
    let inside = draw_panel(pen, below, &title, details, on_settings, frame);
    draw_settings(pen, model, detail, inside);
}

/// `7 topics, 24 partitions, 10.5 GB   i shows 2 internal`
fn summary_text(pen: &Pen<'_>, model: &Model, topics: &TopicListView, is_long: bool) -> Vec<StyledText<'static>> {
    let theme = pen.theme;
    let own = topics.own;
    let internal = topics.internal;
    let is_shown = model.topics.internal;
    let of = |number: fn(&kafkarium_view::AllTopicsTotals) -> u64| {
        number(&own) + if is_shown { number(&internal) } else { 0 }
    };
    let mut text = pluralize(of(|sums| u64::from(sums.topics)), "topic");
    if is_long {
        text.push_str(&format!(", {}", pluralize(of(|sums| u64::from(sums.partitions)), "partition")));
        if own.bytes.is_some() {
            text.push_str(&format!(", {}", format_bytes(of(|sums| sums.bytes.unwrap_or(0)))));
        }
    }
    let mut pieces = vec![styled(text, theme.fg(ColorRole::Dim))];
    if !model.topics.list.filter.is_empty() {
        pieces.push(styled(
            format!("   /{} {}", model.topics.list.filter, format_count(topics.total as u64)),
            theme.fg(ColorRole::Focus),
        ));
    }
    if internal.topics > 0 {
        let verb = if is_shown { "hides" } else { "shows" };
        pieces.extend(theme.styled_key_hint("   i", format!(" {verb} {} internal", internal.topics)));
    }
    pieces
}

fn draw_empty_state(pen: &mut Pen<'_>, model: &Model, topics: &TopicListView, area: Rect) {
    let theme = pen.theme;
    let text = if model.topics.list.active_filter().is_empty() {
        if topics.internal.topics > 0 {
            "Only Kafka's own topics so far: i shows them, n creates one."
        } else {
            "No topic yet: n creates one."
        }
    } else {
        "No topic matches: Esc shows all."
    };
    pen.draw_text(area.x, area.y, area.width, text, theme.fg(ColorRole::Dim));
}

/// The symbol, role and text of a topic's state.
fn topic_health(row: &TopicRow) -> (&'static str, ColorRole, String) {
    match row.severity {
        PartitionSeverity::NoLeader => (glyphs::DEAD, ColorRole::Dead, format!("{} without leader", row.no_leader)),
        PartitionSeverity::Stalled => (glyphs::ATTENTION, ColorRole::Lag, format!("stalled on {}", row.stalled)),
        PartitionSeverity::MissingCopy => {
            (glyphs::OUT_OF_SYNC, ColorRole::Lag, format!("{} under-replicated", row.under_replicated))
        }
        PartitionSeverity::Healthy if row.moving > 0 => {
            (glyphs::STARTING, ColorRole::Sync, format!("{} reassigning", row.moving))
        }
        PartitionSeverity::Healthy => (glyphs::ALIVE, ColorRole::Sync, "all in sync".to_owned()),
    }
}

fn draw_list(pen: &mut Pen<'_>, model: &Model, topics: &TopicListView, area: Rect) {
    let theme = pen.theme;
    let (columns, name_cells) = fitting_columns(area.width);
    let mut at = area.x + name_cells;
    let by_name = model.topics.sort == TopicSort::Name;
    let by_size = model.topics.sort == TopicSort::Size;
    pen.draw_text(
        area.x + 2,
        area.y,
        name_cells,
        if by_name { "TOPIC ↓" } else { "TOPIC" },
        theme.fg(ColorRole::Faint),
    );
    for (content, head, cells) in &columns {
        match content {
            TopicsScreenColumn::Cleanup => {
                pen.draw_text(at + 2, area.y, cells - 2, head, theme.fg(ColorRole::Faint));
            }
            TopicsScreenColumn::Size if by_size => {
                pen.draw_text_right(at, at + cells, area.y, "SIZE ↓", theme.fg(ColorRole::Faint));
            }
            _ => {
                pen.draw_text_right(at, at + cells, area.y, head, theme.fg(ColorRole::Faint));
            }
        }
        at += cells;
    }
    pen.draw_text(at + 2, area.y, HEALTH_CELLS, "HEALTH", theme.fg(ColorRole::Faint));
    let shown = visible_topics(model, topics, usize::from(area.height.saturating_sub(1)));
    let rows = topics.rows.iter().zip(topics.first_row..);
    let rows = rows.skip_while(|(_, index)| *index < shown.first).take(shown.count);
    pen.draw_hidden_row_count(area.x + 2, area.bottom().saturating_sub(1), area.width, shown.below);
    for (y, (row, index)) in (area.y + 1..).zip(rows) {
        let line = Rect { y, height: 1, ..area };
        draw_topic_row(pen, row, index == topics.selected_index, &columns, name_cells, line);
    }
}

fn draw_topic_row(
    pen: &mut Pen<'_>,
    row: &TopicRow,
    is_selected: bool,
    columns: &[(TopicsScreenColumn, &'static str, u16)],
    name_cells: u16,
    area: Rect,
) {
    let theme = pen.theme;
    let y = area.y;
    if is_selected {
        pen.draw_selection(area, area.x.saturating_sub(1), y, ThemeBackgroundRole::Selection);
    }
    let (glyph, role, health_text) = topic_health(row);
    pen.draw_text(area.x, y, 1, glyph, theme.bold(role));
    let style = match (is_selected, row.internal) {
        (true, _) => theme.bold(ColorRole::Text),
        (false, true) => theme.fg(ColorRole::Dim),
        (false, false) => theme.fg(ColorRole::Text),
    };
    let cells = name_cells.saturating_sub(3);
    pen.draw_text(area.x + 2, y, cells, &truncate_middle(&row.name, cells), style);
    let mut at = area.x + name_cells;
    for (content, _, cells) in columns {
        let (text, style) = match content {
            TopicsScreenColumn::Partitions => (row.partitions.to_string(), theme.fg(ColorRole::Text)),
            TopicsScreenColumn::Replicas => (row.replicas.to_string(), theme.fg(ColorRole::Text)),
            TopicsScreenColumn::MinIsr | TopicsScreenColumn::Changed if !row.has_settings => {
                (UNKNOWN.to_owned(), theme.fg(ColorRole::Dim))
            }
            TopicsScreenColumn::MinIsr => (row.min_isr.to_string(), theme.fg(ColorRole::Text)),
            TopicsScreenColumn::UnderReplicated if row.under_replicated > 0 => {
                (row.under_replicated.to_string(), theme.bold(ColorRole::Lag))
            }
            TopicsScreenColumn::UnderReplicated => ("0".to_owned(), theme.fg(ColorRole::Dim)),
            TopicsScreenColumn::Rate => (format_lag(row.records_per_s), theme.fg(ColorRole::Text)),
            TopicsScreenColumn::Size => {
                (row.bytes.map_or_else(|| UNKNOWN.to_owned(), format_bytes), theme.fg(ColorRole::Text))
            }
            TopicsScreenColumn::Changed => (row.changed.to_string(), theme.fg(ColorRole::Dim)),
            TopicsScreenColumn::Spark => {
                let style = theme.fg(if row.severity == PartitionSeverity::Healthy {
                    ColorRole::SyncLow
                } else {
                    role.dimmed()
                });
                sparkline::draw(pen, at + 2, y, cells - 2, &row.rate_history, style);
                at += cells;
                continue;
            }
            TopicsScreenColumn::Cleanup => {
                let cleanup = if row.has_settings { &row.cleanup } else { UNKNOWN };
                pen.draw_text(at + 2, y, cells - 2, cleanup, theme.fg(ColorRole::Text));
                at += cells;
                continue;
            }
        };
        pen.draw_text_right(at, at + cells, y, &text, style);
        at += cells;
    }
    pen.draw_text(at + 2, y, area.right().saturating_sub(at + 2), &health_text, theme.fg(role));
}

/// The origin of a value, in a word.
fn config_source_label(setting: &TopicConfigRow) -> &'static str {
    match setting.set_by {
        TopicConfigSourceView::Topic => "topic",
        TopicConfigSourceView::Brokers => "brokers",
        TopicConfigSourceView::Start => "start",
        TopicConfigSourceView::Default => "default",
    }
}

/// A value with units for times and sizes.
fn format_setting(name: &str, value: Option<&str>) -> String {
    let Some(value) = value else { return UNKNOWN.to_owned() };
    match value.parse::<i64>() {
        Ok(-1) if name.ends_with(".ms") || name.ends_with(".bytes") => "no limit".to_owned(),
        Ok(i64::MAX) => "no limit".to_owned(),
        Ok(ms) if name.ends_with(".ms") => {
            u64::try_from(ms).map_or_else(|_| format_offset(ms), format_duration_with_days)
        }
        Ok(number) => format_offset(number),
        Err(_) if value.is_empty() => "none".to_owned(),
        Err(_) => value.to_owned(),
    }
}

fn draw_settings(pen: &mut Pen<'_>, model: &Model, detail: &TopicDetail, area: Rect) {
    let theme = pen.theme;
    if area.height < 2 {
        return;
    }
    // The start of the description is beside each setting if there is room. That of the selected one is below, in full.
    let has_meaning = area.width >= 130;
    let (name_cells, value_cells, by_cells, default_cells) =
        if area.width >= 90 { (38, 22, 9, 22) } else { (36, 16, 9, 14) };
    let starts =
        [area.x, area.x + name_cells, area.x + name_cells + value_cells, area.x + name_cells + value_cells + by_cells];
    let meaning_at = starts[3] + if has_meaning { default_cells } else { 0 };
    for (x, word) in starts.into_iter().zip(["SETTING", "VALUE", "SET BY", "DEFAULT"]) {
        pen.draw_text(x, area.y, area.right().saturating_sub(x), word, theme.fg(ColorRole::Faint));
    }
    if has_meaning {
        pen.draw_text(meaning_at, area.y, 12, "MEANING", theme.fg(ColorRole::Faint));
    }
    let chosen = model.topics.selected_setting_index(detail);
    let meant = |setting: &TopicConfigRow| wrap(setting.doc, area.width).len();
    let longest = detail.settings.iter().map(meant).max().unwrap_or(0);
    // The same number of rows for every selection, so that the list does not move.
    let below = if area.height < 6 { 0 } else { longest.min(usize::from(area.height / 3)) as u16 + 1 };
    let capacity = usize::from(area.height.saturating_sub(1 + below));
    let visible = visible_range(0, chosen, capacity, detail.settings.len());
    pen.draw_hidden_row_count(area.x, area.y + u16::try_from(capacity).unwrap_or(0), area.width, visible.below);
    let listed = detail.settings.iter().enumerate().skip(visible.first).take(visible.count);
    for (y, (index, setting)) in (area.y + 1..).zip(listed) {
        let is_changed = setting.set_by != TopicConfigSourceView::Default;
        if model.topics.is_settings_focused && index == chosen {
            pen.draw_selection(area, area.x.saturating_sub(1), y, ThemeBackgroundRole::Selection);
        }
        let (name_style, value_style) = match setting.set_by {
            TopicConfigSourceView::Topic => (theme.bold(ColorRole::Text), theme.bold(ColorRole::Focus)),
            TopicConfigSourceView::Brokers | TopicConfigSourceView::Start => {
                (theme.fg(ColorRole::Text), theme.fg(ColorRole::Text))
            }
            TopicConfigSourceView::Default => (theme.fg(ColorRole::Dim), theme.fg(ColorRole::Dim)),
        };
        pen.draw_text(starts[0], y, name_cells - 1, &truncate_middle(setting.name, name_cells - 1), name_style);
        let value = format_setting(setting.name, setting.value.as_deref());
        pen.draw_text(starts[1], y, value_cells - 1, &truncate_middle(&value, value_cells - 1), value_style);
        pen.draw_text(starts[2], y, by_cells - 1, config_source_label(setting), theme.fg(ColorRole::Dim));
        let default = if is_changed { format_setting(setting.name, setting.default) } else { String::new() };
        pen.draw_text(
            starts[3],
            y,
            default_cells - 1,
            &truncate_middle(&default, default_cells - 1),
            theme.fg(ColorRole::Dim),
        );
        if has_meaning {
            let cells = area.right().saturating_sub(meaning_at);
            pen.draw_text(
                meaning_at,
                y,
                cells,
                &truncate_at_word_boundary(setting.doc, cells),
                theme.fg(ColorRole::Dim),
            );
        }
    }
    if below > 0
        && let Some(setting) = detail.settings.get(chosen)
    {
        let y = area.bottom() - below;
        pen.draw_heading(area, y, setting.name, &[]);
        pen.draw_paragraph(area, y + 1, setting.doc, theme.fg(ColorRole::Text));
    }
}

/// The filter while it is typed.
pub(super) fn filter_prompt(model: &Model) -> Option<FilterPrompt<'_>> {
    let match_count = model.view.topics.as_ref().map_or(0, |topics| topics.total);
    Some(FilterPrompt { input: model.topics.list.filter_input.as_ref()?, match_count, escape_hint: " show all" })
}
