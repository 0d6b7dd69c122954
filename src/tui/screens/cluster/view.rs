//! Draws the Cluster screen: brokers as columns, partitions as rows, with the end of each replica's log.
//!
//! ```text
//! 28 partitions       ╭ ● broker 1 ★ ╮ ╭ ✕ broker 2 ☆ ╮ ╭ ● broker 3 ☆ ╮
//! ✕ 1 no leader       │ ◆ 8  ● 9     │ ╎  DEAD  2.4 s ╎ │ ◆ 8  ● 10    │
//! PARTITION      ISR           behind           behind           behind        HW
//! Needs attention ────────────────────────────────────────────────────────────── 7
//! ▍○ orders-0    2/3  ● ▆▆▆▆▆▆▆·    2  ✕ ▆▆▆▆▆▆▆·   20  ◆ ▆▆▆▆▆▆▆▂ lead   12,866
//! Healthy ───────────────────────────────────────────────────────────────────── 21
//! ```
//! Invariants: the cost depends on the visible rows, also with 10,000 partitions. Healthy rows are dimmed, below those
//! that need attention.

use super::{ClusterPane, keys, welcome};
use crate::glyphs;
use crate::key_binding::ScreenKeymap;
use crate::layout::{
    ClusterScreenLayout, ClusterScreenLayoutInput, HeightBreakpoint, PartitionTableLine, ScreenLayout, WidthBreakpoint,
    build_table_lines,
};
use crate::model::Model;
use crate::numbers::{UNKNOWN, format_bytes, format_bytes_narrow, format_count, format_duration, format_offset};
use crate::pen::{Pen, StyledText, styled, truncate_partition_name, width};
use crate::screens::FilterPrompt;
use crate::screens::confirm_hint::draw_confirm_hint;
use crate::theme::{ColorRole, ThemeBackgroundRole};
use crate::widgets::{broker_card, logbar, mark};
use kafkarium_observer::view::{
    BrokerId, ClusterView, PartitionName, PartitionRow, PartitionRowOrder, PartitionSeverity,
};
use ratatui::layout::Rect;
use ratatui::style::Modifier;

/// How long a new leader's glyph flashes, in turns of 150 ms.
const FLASH_MS: u64 = 450;

/// The layout for what the model shows now.
pub fn layout(model: &Model, view: &ClusterView, frame: ScreenLayout) -> ClusterScreenLayout {
    ClusterScreenLayout::new(frame, build_layout_input(model, view))
}

fn build_layout_input<'a>(model: &Model, view: &'a ClusterView) -> ClusterScreenLayoutInput<'a> {
    let selected = model.cluster.list.selected.as_ref();
    ClusterScreenLayoutInput {
        brokers: &view.brokers,
        selected_broker: model.cluster.broker,
        selected_row: selected.and_then(|name| view.rows.rows.iter().find(|row| row.name == *name)),
        dense: model.cluster.dense,
        legend: model.legend,
    }
}

/// The lines of the table.
fn visible_table_lines(layout: &ClusterScreenLayout, model: &Model, view: &ClusterView) -> Vec<PartitionTableLine> {
    let rows = &view.rows;
    build_table_lines(
        model.cluster.list.first,
        rows.total,
        rows.attention_total,
        layout.table.height,
        shows_first_heading(layout),
    )
}

/// Whether the first group has a heading: not if rows are scarce.
pub fn shows_first_heading(layout: &ClusterScreenLayout) -> bool {
    layout.frame.height != HeightBreakpoint::Short
}

/// Draws the screen into the frame's body.
pub(super) fn draw(pen: &mut Pen<'_>, model: &Model, view: &ClusterView, frame: ScreenLayout) {
    if model.shows_welcome_page() {
        return welcome::draw(pen, view, frame.body);
    }
    let layout = layout(model, view, frame);
    draw_totals_and_brokers(pen, &layout, model, view);
    if let Some(y) = layout.headings {
        draw_headings(pen, &layout, model, y);
    }
    draw_partition_table(pen, &layout, model, view);
    if let Some(y) = layout.legend {
        draw_legend(pen, &layout, view, y);
    }
}

fn draw_totals_and_brokers(pen: &mut Pen<'_>, layout: &ClusterScreenLayout, model: &Model, view: &ClusterView) {
    if layout.has_broker_cards() {
        draw_totals(pen, layout, view);
    } else {
        draw_short_totals(pen, layout, view);
    }
    for column in &layout.columns {
        let card = &view.brokers[column.index];
        let selected = model.cluster.broker == Some(card.id) && model.cluster.pane == ClusterPane::Matrix;
        if layout.has_broker_cards() {
            broker_card::draw(pen, layout.card_area(column), view, card, selected);
        } else {
            let area = Rect { width: layout.column_stride(), ..layout.card_area(column) };
            broker_card::draw_compact(pen, area, view, card, selected);
        }
    }
    if layout.hidden > 0 {
        let text = format!("+{} ›", layout.hidden);
        let end = layout.frame.area.right();
        pen.draw_text_right(end.saturating_sub(6), end, layout.cards_area.y, &text, pen.theme.bold(ColorRole::Focus));
    }
}

fn draw_totals(pen: &mut Pen<'_>, layout: &ClusterScreenLayout, view: &ClusterView) {
    let theme = pen.theme;
    let (x, mut y) = (layout.cards_area.x + 1, layout.cards_area.y);
    let cells = layout.columns.first().map_or(18, |column| column.x.saturating_sub(x + 1));
    let totals = &view.totals;
    let all = u64::from(totals.partitions);
    let word = if all == 1 { " partition" } else { " partitions" };
    pen.draw_styled(
        x,
        y,
        cells,
        &[styled(format_count(all), theme.bold(ColorRole::Text)), styled(word, theme.fg(ColorRole::Text))],
    );
    let kinds = [
        (PartitionSeverity::NoLeader, totals.no_leader),
        (PartitionSeverity::Stalled, totals.stalled),
        (PartitionSeverity::MissingCopy, totals.missing_copy),
        (PartitionSeverity::Healthy, totals.all_in_sync),
    ];
    let bottom = layout.cards_area.bottom();
    for (severity, number) in kinds {
        let mark = mark::partition_health_indicator(severity);
        if number == 0 || y + 1 >= bottom {
            continue;
        }
        y += 1;
        let is_short = cells < width(mark.label) + 3 + width(&format_count(u64::from(number)));
        let word = if is_short && severity == PartitionSeverity::MissingCopy { "URP" } else { mark.label };
        pen.draw_styled(
            x,
            y,
            cells,
            &[
                styled(format!("{} {}", mark.glyph, format_count(u64::from(number))), theme.bold(mark.role)),
                styled(format!(" {word}"), theme.fg(ColorRole::Dim)),
            ],
        );
    }
    if y + 1 < bottom {
        let (Some(bytes_in), Some(bytes_out)) = (totals.bytes_in_per_s, totals.bytes_out_per_s) else {
            let rate = format!("{}/s", format_count(totals.records_in_per_s));
            let pieces = [styled("records ", theme.fg(ColorRole::Dim)), styled(rate, theme.bold(ColorRole::Text))];
            pen.draw_styled(x, bottom - 1, cells, &pieces);
            return;
        };
        let narrow = layout.frame.width < WidthBreakpoint::Full;
        let short = |rate| if narrow { format_bytes_narrow(rate) } else { format_bytes(rate) };
        let (bytes_in, bytes_out) = (short(bytes_in), short(bytes_out));
        let unit = if width(&bytes_in) + width(&bytes_out) + 10 <= cells { "/s" } else { "" };
        pen.draw_styled(
            x,
            bottom - 1,
            cells,
            &[
                styled("in ", theme.fg(ColorRole::Dim)),
                styled(bytes_in, theme.bold(ColorRole::Text)),
                styled(" out ", theme.fg(ColorRole::Dim)),
                styled(bytes_out, theme.bold(ColorRole::Text)),
                styled(unit, theme.fg(ColorRole::Dim)),
            ],
        );
    }
}

fn draw_short_totals(pen: &mut Pen<'_>, layout: &ClusterScreenLayout, view: &ClusterView) {
    let theme = pen.theme;
    let (x, y) = (layout.cards_area.x + 1, layout.cards_area.y);
    let cells = layout.columns.first().map_or(18, |column| column.x.saturating_sub(x + 1));
    let totals = &view.totals;
    pen.draw_styled(
        x,
        y,
        cells,
        &[
            styled(format_count(u64::from(totals.partitions)), theme.bold(ColorRole::Text)),
            styled(if totals.partitions == 1 { " partition" } else { " partitions" }, theme.fg(ColorRole::Dim)),
        ],
    );
    let mut pieces = Vec::new();
    for (severity, number) in [
        (PartitionSeverity::NoLeader, totals.no_leader),
        (PartitionSeverity::Stalled, totals.stalled),
        (PartitionSeverity::MissingCopy, totals.missing_copy),
        (PartitionSeverity::Healthy, totals.all_in_sync),
    ] {
        if number > 0 {
            let mark = mark::partition_health_indicator(severity);
            pieces.push(styled(format!("{}{} ", mark.glyph, format_count(u64::from(number))), theme.fg(mark.role)));
        }
    }
    pen.draw_styled(x, y + 1, cells, &pieces);
}

fn draw_headings(pen: &mut Pen<'_>, layout: &ClusterScreenLayout, model: &Model, y: u16) {
    let theme = pen.theme;
    let style = theme.fg(ColorRole::Faint);
    let left = layout.frame.area.x;
    let by = match model.cluster.sort {
        PartitionRowOrder::WorstFirst => "PARTITION",
        PartitionRowOrder::Name => "PARTITION ↓",
        PartitionRowOrder::RecordsBehind => "BY BEHIND ↓",
        PartitionRowOrder::Rate => "BY RATE ↓",
    };
    pen.draw_text(left + 1, y, 14, by, style);
    if let Some(end) = layout.epoch_end {
        pen.draw_text_right(left, left + end, y, "EPOCH", style);
    }
    pen.draw_text(left + layout.isr, y, 3, "ISR", style);
    let behind = if layout.shape.long_labels { "lag in records" } else { "lag" };
    for column in &layout.columns {
        pen.draw_text_right(column.x, column.x + layout.shape.width, y, behind, style);
    }
    if let Some((end, rate)) = layout.high_watermark {
        let (word, end) =
            if layout.frame.width >= WidthBreakpoint::Full { ("HIGH WATERMARK", rate + 5) } else { ("HW", end) };
        pen.draw_text_right(left, end, y, word, style);
    }
}

fn draw_partition_table(pen: &mut Pen<'_>, layout: &ClusterScreenLayout, model: &Model, view: &ClusterView) {
    let theme = pen.theme;
    let area = layout.table;
    let end = area.right().saturating_sub(u16::from(layout.frame.width >= WidthBreakpoint::Medium));
    let rows = &view.rows;
    if rows.total == 0 && area.height > 0 {
        let filter = model.cluster.list.active_filter();
        let text = match (filter.is_empty(), view.brokers.iter().any(|card| card.state.is_responsive())) {
            (false, _) => format!("No partition matches {filter}."),
            (true, true) => "No partitions.".into(),
            (true, false) => "No broker answers. Partitions appear when one is up.".into(),
        };
        let x = pen.draw_text(area.x + 3, area.y + area.height / 3, area.width, &text, theme.fg(ColorRole::Text));
        if !filter.is_empty() {
            let y = area.y + area.height / 3;
            let keys = theme.styled_key_hint("  Esc", " clears the filter");
            pen.draw_styled(x, y, area.right().saturating_sub(x), &keys);
        }
        return;
    }
    for (y, line) in (area.y..area.bottom()).zip(visible_table_lines(layout, model, view)) {
        match line {
            PartitionTableLine::AttentionHeading => {
                let title = [styled(" Needs attention", theme.fg(ColorRole::Dead))];
                let details = [styled(format_count(rows.attention_total as u64), theme.fg(ColorRole::Dim))];
                pen.draw_titled_rule(area.x, end, y, &title, &details);
            }
            PartitionTableLine::HealthyHeading => {
                let title = [styled(" Healthy", theme.fg(ColorRole::Sync))];
                let details =
                    [styled(format_count((rows.total - rows.attention_total) as u64), theme.fg(ColorRole::Dim))];
                pen.draw_titled_rule(area.x, end, y, &title, &details);
            }
            PartitionTableLine::Row(index) => {
                if let Some(row) = index.checked_sub(rows.first).and_then(|position| rows.rows.get(position)) {
                    draw_partition_row(pen, layout, model, view, row, y);
                }
            }
            PartitionTableLine::More(hidden) => {
                let kind =
                    if rows.total.saturating_sub(hidden) >= rows.attention_total { "more healthy" } else { "more" };
                let text = format!("… {} {kind}", format_count(hidden as u64));
                let x = pen.draw_text(area.x + 3, y, area.width, &text, theme.fg(ColorRole::Faint));
                if !model.cluster.dense {
                    let keys = theme.styled_key_hint("   z", " show all");
                    pen.draw_styled(x, y, area.right().saturating_sub(x), &keys);
                }
            }
        }
    }
}

fn draw_partition_row(
    pen: &mut Pen<'_>,
    layout: &ClusterScreenLayout,
    model: &Model,
    view: &ClusterView,
    row: &PartitionRow,
    y: u16,
) {
    let theme = pen.theme;
    let area = layout.table;
    let selected = model.cluster.list.selected.as_ref() == Some(&row.name);
    if selected {
        pen.draw_selection(area, area.x, y, ThemeBackgroundRole::Selection);
    }
    if row.folded.partitions > 0 {
        return draw_folded_topic(pen, area, row, selected, y);
    }
    let healthy = row.severity == PartitionSeverity::Healthy;
    let mark = mark::partition_health_indicator(row.severity);
    let role = if healthy { mark.role.dimmed() } else { mark.role };
    pen.draw_text(area.x + 1, y, 1, mark.glyph, theme.fg(role));
    let name = row.name.to_string();
    let name_style = if healthy && !selected { theme.fg(ColorRole::Dim) } else { theme.bold(ColorRole::Text) };
    pen.draw_text(area.x + 3, y, layout.name_cells, &truncate_partition_name(&name, layout.name_cells), name_style);
    if let Some(end) = layout.epoch_end {
        pen.draw_text_right(area.x, area.x + end, y, &format!("e{}", row.leader_epoch), theme.fg(ColorRole::Dim));
    }
    let short = row.is_under_replicated;
    if short || layout.frame.width >= WidthBreakpoint::Medium {
        let style = if short { theme.bold(ColorRole::Lag) } else { theme.fg(ColorRole::Dim) };
        pen.draw_text(area.x + layout.isr, y, 5, &format!("{}/{}", row.isr.len(), row.replicas.len()), style);
    }
    for column in &layout.columns {
        let Some(replica) = row.replicas.iter().find(|replica| replica.broker == column.broker) else { continue };
        let flash = row.leader == Some(column.broker) && is_leader_flashing(model, view, row);
        logbar::draw_replica(pen, column.x, y, layout.shape, row, replica, flash);
    }
    draw_high_watermark(pen, layout, view, row, y, healthy && !selected);
}

/// `● __consumer_offsets  50 partitions, all in sync  ↵ opens it`: one of Kafka's own topics.
fn draw_folded_topic(pen: &mut Pen<'_>, area: Rect, row: &PartitionRow, selected: bool, y: u16) {
    let theme = pen.theme;
    let mark = mark::partition_health_indicator(row.severity);
    let is_healthy = row.severity == PartitionSeverity::Healthy;
    let name = if selected || !is_healthy { theme.bold(ColorRole::Text) } else { theme.fg(ColorRole::Dim) };
    let role = if is_healthy { mark.role.dimmed() } else { mark.role };
    let mut pieces = vec![
        styled(format!("{} ", mark.glyph), theme.fg(role)),
        styled(row.name.to_string(), name),
        styled(format!("  {}", mark::format_collapsed_topic(row.folded)), theme.fg(ColorRole::Dim)),
    ];
    if selected {
        pieces.extend(theme.styled_key_hint("  ↵", " opens it"));
    }
    pen.draw_styled(area.x + 1, y, area.width.saturating_sub(2), &pieces);
}

/// Whether the symbol of the leader is inverted now: the leader is new, and this is an even turn of 150 ms.
fn is_leader_flashing(model: &Model, view: &ClusterView, row: &PartitionRow) -> bool {
    let since = view.at_ms.saturating_sub(row.leader_since_ms);
    row.leader_since_ms > 0 && !model.theme.reduced_motion && since < FLASH_MS && (since / 150).is_multiple_of(2)
}

fn draw_high_watermark(
    pen: &mut Pen<'_>,
    layout: &ClusterScreenLayout,
    view: &ClusterView,
    row: &PartitionRow,
    y: u16,
    is_dimmed: bool,
) {
    let theme = pen.theme;
    let Some((end, rate)) = layout.high_watermark else { return };
    let text = row.high_watermark.map_or(UNKNOWN.to_string(), format_offset);
    let style = if is_dimmed { theme.fg(ColorRole::Dim) } else { theme.bold(ColorRole::Text) };
    pen.draw_text_right(end.saturating_sub(13), end, y, &text, style);
    let available = layout.frame.area.right().saturating_sub(rate);
    let short = layout.frame.width < WidthBreakpoint::Full;
    let (text, style) = match (row.severity, row.stalled_since_ms) {
        (PartitionSeverity::NoLeader, _) if short => (glyphs::HALTED.to_string(), theme.bold(ColorRole::Dead)),
        (PartitionSeverity::NoLeader, _) => (format!("{} offline", glyphs::HALTED), theme.bold(ColorRole::Dead)),
        (_, Some(_)) if short => (glyphs::HALTED.to_string(), theme.bold(ColorRole::Lag)),
        (_, Some(since)) => {
            let stood = format_duration(view.at_ms.saturating_sub(since));
            (format!("{} {stood}", glyphs::HALTED), theme.bold(ColorRole::Lag))
        }
        _ if short => return,
        _ => match row.records_per_s {
            Some(0) => (String::new(), theme.fg(ColorRole::Dim)),
            Some(rate) if layout.frame.width == WidthBreakpoint::Wide => {
                (format!("+{} rec/s", format_count(rate)), theme.fg(ColorRole::Dim))
            }
            Some(rate) => (format!("+{}/s", format_count(rate)), theme.fg(ColorRole::Dim)),
            None => (UNKNOWN.to_string(), theme.fg(ColorRole::Faint)),
        },
    };
    pen.draw_text(rate, y, available, &text, style);
}

fn draw_legend(pen: &mut Pen<'_>, layout: &ClusterScreenLayout, view: &ClusterView, y: u16) {
    let theme = pen.theme;
    let narrow = layout.frame.width == WidthBreakpoint::Narrow;
    let gap = if narrow { " " } else { "   " };
    // A letter that replaces a symbol needs a blank before the word.
    let glue = if narrow && !theme.ascii { "" } else { " " };
    let dim = theme.fg(ColorRole::Dim);
    let signs = [
        (glyphs::LEADER, ColorRole::Lead, "leader"),
        (glyphs::ALIVE, ColorRole::Sync, "in sync"),
        (glyphs::OUT_OF_SYNC, ColorRole::Lag, if narrow { "lagging" } else { "out of sync" }),
        (glyphs::DEAD, ColorRole::Dead, "dead"),
        (glyphs::LAST_COPY, ColorRole::Dead, "eligible leader"),
        (glyphs::CONTROLLER, ColorRole::Lead, "controller"),
    ];
    let shown = match layout.frame.width {
        WidthBreakpoint::Narrow => 4,
        WidthBreakpoint::Medium => 5,
        _ => 6,
    };
    let mut bars = Vec::new();
    if layout.frame.width >= WidthBreakpoint::Full {
        bars.push(styled(format!("   {}:  ", format_bar_scales(view)), theme.fg(ColorRole::Faint)));
    }
    let above = if narrow { "not yet" } else { "above HW" };
    for (glyph, word) in [(glyphs::COMMITTED, "committed"), (glyphs::ABOVE_HW, above), (glyphs::MISSING, "missing")] {
        bars.push(styled(glyph, theme.fg(ColorRole::Text).remove_modifier(Modifier::BOLD)));
        if !narrow {
            bars.push(styled(glyph, theme.fg(ColorRole::Text)));
        }
        bars.push(styled(format!("{glue}{word}{}", if narrow { " " } else { "  " }), dim));
    }
    let cells = |pieces: &[StyledText<'_>]| pieces.iter().map(|piece| width(&piece.0)).sum::<u16>();
    let mut left = layout.frame.area.width.saturating_sub(1 + cells(&bars));
    let mut pieces = vec![styled(" ", dim)];
    for (glyph, role, word) in signs.into_iter().take(shown) {
        let word = format!("{glue}{word}{gap}");
        let sign = [styled(glyph, theme.fg(role)), styled(word, dim)];
        // A symbol that does not fit is left out with its word: `?` lists them all.
        let Some(rest) = left.checked_sub(cells(&sign)) else { break };
        left = rest;
        pieces.extend(sign);
    }
    pieces.extend(bars);
    pen.draw_styled(layout.frame.area.x, y, layout.frame.area.width, &pieces);
}

/// `newest 64 to 4,096 records`: the scales of the bars in view.
fn format_bar_scales(view: &ClusterView) -> String {
    let scales = view.rows.rows.iter().map(logbar::lag_scale);
    let least = scales.clone().min().unwrap_or(64);
    let most = scales.max().unwrap_or(64);
    if least == most {
        format!("newest {} records", format_offset(least as i64))
    } else {
        format!("newest {} to {} records", format_offset(least as i64), format_offset(most as i64))
    }
}

/// The target of a click.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum ClusterClickTarget {
    /// A partition, and the broker of the column if one is there.
    Row(PartitionName, Option<BrokerId>),
    /// A broker's card.
    Card(BrokerId),
    /// The `… more` line.
    More,
    /// Nothing that reacts.
    Nothing,
}

/// The target at (`x`, `y`).
pub(super) fn hit_test(model: &Model, view: &ClusterView, frame: ScreenLayout, x: u16, y: u16) -> ClusterClickTarget {
    let layout = layout(model, view, frame);
    if (layout.cards_area.top()..layout.cards_area.bottom()).contains(&y) {
        return layout
            .column_at(x)
            .map_or(ClusterClickTarget::Nothing, |column| ClusterClickTarget::Card(column.broker));
    }
    if (layout.table.top()..layout.table.bottom()).contains(&y) {
        let line = visible_table_lines(&layout, model, view).get(usize::from(y - layout.table.y)).copied();
        return match line {
            Some(PartitionTableLine::Row(index)) => {
                let row = index.checked_sub(view.rows.first).and_then(|position| view.rows.rows.get(position));
                let broker = layout.column_at(x).map(|column| column.broker);
                row.map_or(ClusterClickTarget::Nothing, |row| ClusterClickTarget::Row(row.name.clone(), broker))
            }
            Some(PartitionTableLine::More(_)) => ClusterClickTarget::More,
            _ => ClusterClickTarget::Nothing,
        };
    }
    ClusterClickTarget::Nothing
}

/// The filter while it is typed.
pub(super) fn filter_prompt(model: &Model) -> Option<FilterPrompt<'_>> {
    let input = model.cluster.list.filter_input.as_ref()?;
    Some(FilterPrompt { input, match_count: model.view.rows.total, escape_hint: " show all   ! inverts" })
}

/// The hint row. On a narrow terminal the effect of a key takes all of it.
pub(super) fn draw_hints(pen: &mut Pen<'_>, model: &Model, _: &ClusterView, frame: ScreenLayout) {
    let theme = pen.theme;
    let (x, y, end) = (frame.area.x + 1, frame.hints, frame.area.right().saturating_sub(1));
    if let Some(pending) = model.pending_confirm.as_ref().filter(|_| frame.width == WidthBreakpoint::Narrow) {
        return draw_confirm_hint(pen, pending, x, end, y);
    }
    let command = if frame.width >= WidthBreakpoint::Medium { " command" } else { "" };
    let tail = [
        styled("  :", theme.bold(ColorRole::Focus)),
        styled(command, theme.fg(ColorRole::Dim)),
        styled("  ?", theme.bold(ColorRole::Focus)),
        styled(" help", theme.fg(ColorRole::Dim)),
    ];
    let until = pen.draw_styled_right(x, end, y, &tail);
    if let Some(pending) = &model.pending_confirm {
        return draw_confirm_hint(pen, pending, x, until, y);
    }
    let mut at = x;
    let filter = &model.cluster.list.filter;
    if !filter.is_empty() {
        at = pen.draw_text(at, y, 24, &format!(" /{filter} "), theme.badge_style(ColorRole::Focus)) + 2;
    }
    let most = if frame.height == HeightBreakpoint::Short { 7 } else { 9 };
    let hints = ScreenKeymap(keys::KEYS).hints(model).into_iter().take(most);
    // The other keys have no effect in an empty cluster.
    for (key, word) in hints.filter(|(key, _)| !model.shows_welcome_page() || ["K", "R", "n", "Space"].contains(key)) {
        let cells = width(key) + width(word) + 3;
        if at + cells > until {
            continue;
        }
        at = pen.draw_text(at, y, cells, key, theme.bold(ColorRole::Focus));
        at = pen.draw_text(at, y, cells, &format!(" {word}"), theme.fg(ColorRole::Dim)) + 2;
    }
    // The tabs of a narrow terminal have no names, so users would not find the lessons.
    if frame.width == WidthBreakpoint::Narrow && at + 10 <= until {
        let lessons = theme.styled_key_hint("9", " lessons");
        pen.draw_styled(at, y, until - at, &lessons);
    }
}
