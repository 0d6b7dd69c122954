//! A broker's card: six rows, five rows, or the two rows of a short terminal.
//!
//! ```text
//! ╭ ● broker 1 ★ ─ 9092 ╮      ╭ ✕ broker 2 ☆ ╌ 9093 ╮      ● 1 ★ ◆8
//! │ ◆ 8 leads  ● 9      │      ╎  DEAD  2.4 s        ╎      ▃▅▂▆▄ 0.9M
//! │ in  ▆▂▂▆▄▆     0.9M │      ╎ kill −9    12:04:29 ╎
//! │ out ▃▄▂▅▂▄     1.9M │      ╎ fenced at +2.0 s    ╎
//! │ disk ▆▆▁▁▁▁    41 % │      ╎ R starts it         ╎
//! ╰─────────────────────╯      ╰╌╌╌╌╌╌╌╌╌╌╌╌╌╌╌╌╌╌╌╌╌╯
//! ```
//! Invariant: a broker that does not respond has a dashed border, and a text with its state.

use super::{mark, sparkline};
use crate::glyphs;
use crate::numbers::{
    UNKNOWN, format_bytes, format_bytes_narrow, format_cluster_time, format_count, format_duration, format_lag,
};
use crate::pen::{Pen, StyledText, styled, truncate_middle, width};
use crate::theme::ColorRole;
use kafkarium_observer::view::{BrokerCard, BrokerState, ClusterView, ViewTimeMode};
use ratatui::layout::Rect;
use ratatui::style::{Modifier, Style};

/// A rack's name has at least this many letters, or none.
const RACK_CELLS_MIN: u16 = 3;

/// Draws a card. `selected`: keys act on this broker.
pub fn draw(pen: &mut Pen<'_>, area: Rect, view: &ClusterView, card: &BrokerCard, selected: bool) {
    let theme = pen.theme;
    let mark = mark::broker_indicator(card);
    let silent = !card.state.is_responsive();
    let border = match (selected, mark.role) {
        (true, _) => theme.fg(ColorRole::Focus),
        (false, role @ (ColorRole::Dead | ColorRole::Lag)) if silent => theme.fg(role),
        _ => theme.fg(ColorRole::Line),
    };
    let mut title = vec![styled(format!("{} broker {}", mark.glyph, card.id), theme.bold(mark.role))];
    if let Some(quorum) = mark::quorum_role_indicator(card.quorum) {
        title.push(styled(format!(" {}", quorum.glyph), theme.fg(quorum.role)));
    }
    let port = [styled(card.port.to_string(), theme.fg(ColorRole::Faint))];
    // A simulated broker has no port.
    let has_port = area.width >= 20 && view.host.world.is_none();
    let details: &[StyledText<'_>] = if has_port { &port } else { &[] };
    let inside = pen.draw_border(area, border, silent, &title, details);
    let inside = Rect { x: inside.x + 1, width: inside.width.saturating_sub(2), ..inside };
    let after = if silent { draw_unresponsive(pen, inside, view, card) } else { draw_running(pen, inside, card) };
    if let Some(rack) = &card.rack {
        let shown = truncate_rack(rack, inside.right().saturating_sub(after + 2));
        pen.draw_text_right(after, inside.right(), inside.y, &shown, theme.fg(ColorRole::Dim));
    }
    // At full speed it would flicker.
    let slow = !matches!(view.clock, ViewTimeMode::Live { speed_permille } if speed_permille > 250);
    if let Some(wake) = card.next_wake.as_ref().filter(|_| slow && selected && area.height >= 6 && !silent) {
        let text = format!(" {} in {} ", wake.why, format_duration(wake.at_ms.saturating_sub(view.at_ms) / 50 * 50));
        if width(&text) + 2 <= area.width {
            pen.draw_text_right(area.x + 1, area.right() - 1, area.bottom() - 1, &text, theme.fg(ColorRole::Faint));
        }
    }
}

/// A rack's name in this many cells.
fn truncate_rack(rack: &str, cells: u16) -> String {
    let named = format!("rack {rack}");
    match cells {
        cells if width(&named) <= cells => named,
        RACK_CELLS_MIN.. => truncate_middle(rack, cells).into_owned(),
        _ => String::new(),
    }
}

/// Draws the card of a running broker; returns the end of its first row.
fn draw_running(pen: &mut Pen<'_>, inside: Rect, card: &BrokerCard) -> u16 {
    let theme = pen.theme;
    let (x, end, mut y) = (inside.x, inside.right(), inside.y);
    let long = inside.width >= 17;
    let suffix = if long { " leads" } else { "" };
    let leads = [
        styled(glyphs::LEADER, theme.fg(ColorRole::Lead)),
        styled(format!(" {}", card.leaders), theme.bold(ColorRole::Text)),
        styled(suffix, theme.fg(ColorRole::Dim)),
        styled(format!("  {} ", glyphs::ALIVE), theme.fg(ColorRole::Sync)),
        styled(card.replicas.saturating_sub(card.leaders).to_string(), theme.bold(ColorRole::Text)),
    ];
    let after = pen.draw_styled(x, y, inside.width, &leads);
    y += 1;
    let wide = inside.width >= 26;
    let in_bytes = |rate: u64| if wide { format!("{}/s", format_bytes(rate)) } else { format_bytes_narrow(rate) };
    // Clients cannot measure bytes, but offsets show the number of records.
    let records = card.records_in_per_s;
    let in_records = || if wide { format!("{}/s", format_count(records)) } else { format_lag(records) };
    let rate_in = card.bytes_in_per_s.map_or_else(in_records, in_bytes);
    let rate_out = card.bytes_out_per_s.map_or_else(|| UNKNOWN.to_owned(), in_bytes);
    let label = if card.bytes_in_per_s.is_some() { "in  " } else { "rec " };
    let rates = [
        (label, &card.in_history, rate_in, ColorRole::Sync),
        ("out ", &card.out_history, rate_out, ColorRole::SyncLow),
    ];
    let shown = if inside.height >= 4 { 2 } else { 1 };
    for (label, history, unit, role) in rates.into_iter().take(shown) {
        let from = if shown == 2 { pen.draw_text(x, y, 4, label, theme.fg(ColorRole::Dim)) } else { x };
        // The cells of the number, and a gap.
        let cells = end.saturating_sub(from + if wide { 10 } else { 6 });
        if unit != UNKNOWN {
            sparkline::draw(pen, from, y, cells, history, theme.fg(role));
        }
        pen.draw_text_right(from, end, y, &unit, theme.fg(ColorRole::Text));
        y += 1;
    }
    draw_disk_or_fault(pen, Rect { y, height: 1, ..inside }, card, shown == 2);
    after
}

/// The last row: the disk usage, or the first fault.
fn draw_disk_or_fault(pen: &mut Pen<'_>, row: Rect, card: &BrokerCard, labelled: bool) {
    let theme = pen.theme;
    let (mut x, end, y) = (row.x, row.right(), row.y);
    if labelled {
        x = pen.draw_text(x, y, 5, "disk ", theme.fg(ColorRole::Dim));
    }
    let chips: Vec<String> =
        card.faults.iter().map(|chip| format!("{} {}", mark::fault_indicator(chip.kind).glyph, chip.text)).collect();
    if let Some(first) = chips.first() {
        let more = if chips.len() > 1 { format!(" +{}", chips.len() - 1) } else { String::new() };
        let text = format!("{first}{more}");
        let style = theme.bold(mark::fault_indicator(card.faults[0].kind).role);
        if labelled {
            pen.draw_text_right(x, end, y, &text, style)
        } else {
            pen.draw_text(x, y, row.width, &text, style)
        };
        return;
    }
    match card.disk_used_permille {
        Some(used) => {
            let share = if labelled { format!("{} %", used / 10) } else { format!("{}%", used / 10) };
            let cells = end.saturating_sub(x + 5);
            let full = (u32::from(used.min(1_000)) * u32::from(cells)).div_ceil(1_000) as u16;
            let at = pen.draw_repeated_glyph(x, y, full, glyphs::COMMITTED, theme.fg(ColorRole::Dim));
            pen.draw_repeated_glyph(at, y, cells - full, glyphs::SPARK[0], theme.fg(ColorRole::Line));
            pen.draw_text_right(x, end, y, &share, theme.fg(ColorRole::Text));
        }
        None => {
            if !labelled {
                pen.draw_text(x, y, 5, "disk ", theme.fg(ColorRole::Dim));
            }
            let size = card.disk_bytes.map_or_else(|| UNKNOWN.to_owned(), format_bytes);
            pen.draw_text_right(x, end, y, &size, theme.fg(ColorRole::Text));
        }
    }
}

/// Draws the card of a broker that does not respond.
fn draw_unresponsive(pen: &mut Pen<'_>, inside: Rect, view: &ClusterView, card: &BrokerCard) -> u16 {
    let theme = pen.theme;
    let mark = mark::broker_indicator(card);
    let ago = format_duration(view.at_ms.saturating_sub(card.since_ms));
    let (x, mut y, cells) = (inside.x, inside.y, inside.width);
    let chip = format!(" {} ", mark.label.to_uppercase());
    // A broker that never responded has been down for an unknown time.
    let was_never_up =
        view.host.attached.as_ref().is_some_and(|attached| attached.silent_from_start.contains(&card.id));
    let since = if was_never_up { String::new() } else { format!(" {ago}") };
    let first =
        pen.draw_styled(x, y, cells, &[styled(chip, theme.badge_style(mark.role)), styled(since, theme.fg(mark.role))]);
    y += 1;
    let cause = match &card.state {
        BrokerState::Crashed { message } | BrokerState::Silent { reason: message } => message.as_str(),
        _ => card.cause.as_str(),
    };
    let after = pen.draw_text(x, y, cells, cause, theme.fg(ColorRole::Dim));
    if after + 9 <= inside.right() && !cause.is_empty() && !was_never_up {
        pen.draw_text_right(
            after + 1,
            inside.right(),
            y,
            &format_cluster_time(view, card.since_ms, 0),
            theme.fg(ColorRole::Dim),
        );
    }
    y += 1;
    if inside.height >= 4 {
        match card.fenced_at_ms {
            Some(at) if at > view.at_ms => {
                let text = format!("fenced in {}", format_duration(at - view.at_ms));
                pen.draw_text(x, y, cells, &text, theme.fg(ColorRole::Lag));
            }
            Some(at) => {
                let text = format!("fenced at +{}", format_duration(at.saturating_sub(card.since_ms)));
                pen.draw_text(x, y, cells, &text, theme.fg(ColorRole::Dim));
            }
            None => {}
        }
        y += 1;
    }
    let (key, word) = match card.state {
        BrokerState::Suspended => ("S", " resumes it"),
        BrokerState::Starting => return first,
        _ if card.cannot_start() => ("H", " heals its disk"),
        _ => ("R", " starts it"),
    };
    if view.host.can.faults {
        pen.draw_styled(x, y, cells, &theme.styled_key_hint(key, word));
    }
    first
}

/// The two heading rows of a short terminal.
pub fn draw_compact(pen: &mut Pen<'_>, area: Rect, view: &ClusterView, card: &BrokerCard, selected: bool) {
    let theme = pen.theme;
    let mark = mark::broker_indicator(card);
    let (x, y, cells) = (area.x, area.y, area.width);
    let mut name = theme.bold(mark.role);
    if selected {
        name = name.add_modifier(Modifier::UNDERLINED);
    }
    let quorum = mark::quorum_role_indicator(card.quorum);
    let head: [StyledText<'_>; 4] = [
        styled(mark.glyph, theme.bold(mark.role)),
        styled(" ", Style::new()),
        styled(card.id.to_string(), name),
        quorum.map_or(styled("", Style::new()), |q| styled(format!(" {}", q.glyph), theme.fg(q.role))),
    ];
    let at = pen.draw_styled(x, y, cells, &head);
    let leads = format!(" {}{}", glyphs::LEADER, card.leaders);
    let after = pen.draw_text(at, y, (x + cells).saturating_sub(at), &leads, theme.fg(ColorRole::Dim));
    if let Some(rack) = &card.rack {
        let end = x + cells.saturating_sub(1);
        let shown = truncate_rack(rack, end.saturating_sub(after + 1));
        // A part of a name is useless here.
        let shown = if shown.ends_with(rack.as_str()) { shown } else { String::new() };
        pen.draw_text_right(after, end, y, &shown, theme.fg(ColorRole::Dim));
    }
    if !card.state.is_responsive() {
        let ago = format_duration(view.at_ms.saturating_sub(card.since_ms));
        let was_never_up =
            view.host.attached.as_ref().is_some_and(|attached| attached.silent_from_start.contains(&card.id));
        let text = if was_never_up { mark.label.to_owned() } else { format!("{} {ago}", mark.label) };
        pen.draw_text(x, y + 1, cells.saturating_sub(1), &text, theme.fg(mark.role));
        return;
    }
    if let Some(chip) = card.faults.first() {
        let fault = mark::fault_indicator(chip.kind);
        pen.draw_text(
            x,
            y + 1,
            cells.saturating_sub(1),
            &format!("{} {}", fault.glyph, chip.text),
            theme.fg(fault.role),
        );
        return;
    }
    let end = x + cells.saturating_sub(1);
    let rate = card.bytes_in_per_s.map_or_else(|| format_lag(card.records_in_per_s), format_bytes_narrow);
    let spark_cells = cells.saturating_sub(7);
    sparkline::draw(pen, x, y + 1, spark_cells, &card.in_history, theme.fg(ColorRole::SyncLow));
    pen.draw_text_right(x + spark_cells, end, y + 1, &rate, theme.fg(ColorRole::Dim));
}
