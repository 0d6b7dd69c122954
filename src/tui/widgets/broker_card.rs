//! A broker's card: six rows, or a title and a status on a shorter terminal.
//!
//! ```text
//! ╭ ● broker 1 ★ ─ 9092 ╮      ╭ ✕ broker 2 ☆ ╌ 9093 ╮      ● broker 1  controller
//! │ leads 8, follows 9  │      ╎  DEAD  2.4 s        ╎      leads 8 ▃▅▂▆▄ 0.9 MB/s
//! │ in  ▆▂▂▆▄▆     0.9M │      ╎ kill −9    12:04:29 ╎
//! │ out ▃▄▂▅▂▄     1.9M │      ╎ fenced              ╎
//! │ disk ▆▆▁▁▁▁    41 % │      ╎ R starts it         ╎
//! ╰─────────────────────╯      ╰╌╌╌╌╌╌╌╌╌╌╌╌╌╌╌╌╌╌╌╌╌╯
//! ```
//! Invariant: a broker that does not respond has a dashed border, and a text with its state.

use super::{fault_summary, mark, sparkline};
use crate::glyphs;
use crate::numbers::{
    UNKNOWN, format_bytes, format_bytes_narrow, format_cluster_time, format_count, format_duration,
    format_lag,
};
use crate::pen::{Pen, StyledText, longest_fitting, styled, styled_width, width};
use crate::regions::Target;
use crate::theme::{ColorRole, Theme};
use kafkarium_view::{
    BrokerCard, BrokerState, ClusterView, Measured, QuorumRoleView, ViewTimeMode,
};
use ratatui::layout::Rect;
use ratatui::style::Modifier;

/// A narrower status is only a symbol.
const STATUS_CELLS_MIN: u16 = 8;
/// From this width on, the rate in a status has a blank before its unit.
const WIDE_STATUS_CELLS: u16 = 19;

/// How the user can bring back a broker that does not respond.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum RecoveryHint {
    /// The keys act on this broker.
    Key,
    /// The keys act on something else, so it takes a command or a click.
    Command,
    /// The cluster cannot be changed now.
    None,
}

/// Draws a card.
pub(crate) fn draw(
    pen: &mut Pen<'_>,
    area: Rect,
    view: &ClusterView,
    card: &BrokerCard,
    selected: bool,
    hint: RecoveryHint,
) {
    let theme = pen.theme;
    let mark = mark::broker_indicator(card);
    let silent = !card.state.is_responsive();
    let border = match (selected, mark.role) {
        (true, _) => theme.fg(ColorRole::Focus),
        (false, role @ (ColorRole::Dead | ColorRole::Lag)) if silent => theme.fg(role),
        _ => theme.fg(ColorRole::Line),
    };

    let mut title =
        vec![styled_name(theme, card, area.width.saturating_sub(8), area.width, selected)];
    if let Some(quorum) = mark::quorum_role_indicator(card.quorum) {
        title.push(styled(format!(" {}", quorum.glyph), theme.fg(quorum.role)));
    }
    let port = [styled(card.port.to_string(), theme.fg(ColorRole::Faint))];
    // A simulated broker has no port.
    let has_port = area.width >= 20 && view.host.world.is_none();
    let details: &[StyledText<'_>] = if has_port { &port } else { &[] };

    let inside = pen.draw_border(area, border, silent, &title, details);
    let inside = Rect { x: inside.x + 1, width: inside.width.saturating_sub(2), ..inside };
    if silent {
        draw_unresponsive(pen, inside, view, card, hint);
    } else {
        draw_running(pen, inside, view, card);
    }

    // At full speed it would flicker.
    let slow = !matches!(view.clock, ViewTimeMode::Live { speed_permille } if speed_permille > 250);
    if slow
        && selected
        && !silent
        && let Some(wake) = &card.next_wake
    {
        let text = format!(
            " {} in {} ",
            wake.why,
            format_duration(wake.at_ms.saturating_sub(view.at_ms) / 50 * 50)
        );
        if width(&text) + 2 <= area.width {
            pen.draw_text_right(
                area.x + 1,
                area.right() - 1,
                area.bottom() - 1,
                &text,
                theme.fg(ColorRole::Faint),
            );
        }
    }
}

/// Draws the card of a running broker.
fn draw_running(pen: &mut Pen<'_>, inside: Rect, view: &ClusterView, card: &BrokerCard) {
    let (leaders, replicas) = user_partition_counts(view, card);
    let theme = pen.theme;
    let x = inside.x;
    let end = inside.right();
    let mut y = inside.y;

    let dim = theme.fg(ColorRole::Dim);
    let number = |count: u32| styled(format_count(count.into()), theme.bold(ColorRole::Text));
    let roles = [
        styled("leads ", dim),
        number(leaders),
        styled(", follows ", dim),
        number(replicas.saturating_sub(leaders)),
    ];
    let has_room = styled_width(&roles) <= inside.width;
    pen.draw_styled(x, y, inside.width, if has_room { &roles } else { &roles[..2] });
    y += 1;

    let wide = inside.width >= 26;
    let in_bytes = |rate: u64| {
        if wide { format!("{}/s", format_bytes(rate)) } else { format_bytes_narrow(rate) }
    };
    // Clients cannot measure bytes, but offsets show the number of records.
    let records = card.records_in_per_s;
    let in_records = || {
        if wide {
            format!("{}/s", records.format(format_count))
        } else {
            records.format(format_lag)
        }
    };
    let rate_in = card.bytes_in_per_s.map_or_else(in_records, in_bytes);
    let rate_out = card.bytes_out_per_s.map_or_else(|| UNKNOWN.to_owned(), in_bytes);
    let label = if card.bytes_in_per_s.is_some() { "in  " } else { "rec " };
    let rates = [
        (label, &card.in_history, rate_in, ColorRole::Sync),
        ("out ", &card.out_history, rate_out, ColorRole::SyncLow),
    ];

    for (label, history, unit, role) in rates {
        let from = pen.draw_text(x, y, 4, label, theme.fg(ColorRole::Dim));
        // The cells of the number, and a gap.
        let cells = end.saturating_sub(from + if wide { 10 } else { 6 });
        if unit != UNKNOWN {
            sparkline::draw(pen, from, y, cells, history, theme.fg(role));
        }
        pen.draw_text_right(from, end, y, &unit, theme.fg(ColorRole::Text));
        y += 1;
    }

    draw_disk_or_fault(pen, Rect { y, height: 1, ..inside }, view, card);
}

/// The last row: the faults, or else the disk usage.
fn draw_disk_or_fault(pen: &mut Pen<'_>, row: Rect, view: &ClusterView, card: &BrokerCard) {
    let theme = pen.theme;
    let end = row.right();
    let y = row.y;
    if let Some((text, role)) = fault_summary::in_one_line(view, card, row.width) {
        pen.draw_text(row.x, y, row.width, &text, theme.bold(role));
        return;
    }

    let x = pen.draw_text(row.x, y, 5, "disk ", theme.fg(ColorRole::Dim));
    match card.disk_used_permille {
        Some(used) => {
            let share = format!("{} %", used / 10);
            let cells = end.saturating_sub(x + 5);
            let full = (u32::from(used.min(1_000)) * u32::from(cells)).div_ceil(1_000) as u16;
            let at =
                pen.draw_repeated_glyph(x, y, full, glyphs::COMMITTED, theme.fg(ColorRole::Dim));
            pen.draw_repeated_glyph(
                at,
                y,
                cells - full,
                glyphs::SPARK[0],
                theme.fg(ColorRole::Line),
            );
            pen.draw_text_right(x, end, y, &share, theme.fg(ColorRole::Text));
        }
        None => {
            let size = card.disk_bytes.map_or_else(|| UNKNOWN.to_owned(), format_bytes);
            pen.draw_text_right(x, end, y, &size, theme.fg(ColorRole::Text));
        }
    }
}

/// Draws the card of a broker that does not respond: its state, the cause, its fencing, and the key
/// that brings it back.
fn draw_unresponsive(
    pen: &mut Pen<'_>,
    inside: Rect,
    view: &ClusterView,
    card: &BrokerCard,
    hint: RecoveryHint,
) {
    let theme = pen.theme;
    let mark = mark::broker_indicator(card);
    let is_attached = view.host.attached.is_some();
    let ago = format_time_in_state(view, card);
    let x = inside.x;
    let mut y = inside.y;
    let cells = inside.width;

    let chip = format!(" {} ", mark.label.to_uppercase());
    let was_never_up = was_never_up(view, card);
    let since = if was_never_up { String::new() } else { format!(" {ago}") };
    pen.draw_styled(
        x,
        y,
        cells,
        &[styled(chip, theme.badge_style(mark.role)), styled(since, theme.fg(mark.role))],
    );
    y += 1;

    let cause = match &card.state {
        BrokerState::Crashed { message } | BrokerState::Silent { reason: message } => {
            message.as_str()
        }
        _ => card.cause.as_str(),
    };
    let after = pen.draw_text(x, y, cells, cause, theme.fg(ColorRole::Dim));
    if after + 9 <= inside.right() && !cause.is_empty() && !was_never_up && !is_attached {
        pen.draw_text_right(
            after + 1,
            inside.right(),
            y,
            &format_cluster_time(view, card.since_ms, 0),
            theme.fg(ColorRole::Dim),
        );
    }
    y += 1;

    match card.fenced_at_ms {
        Some(at) if at > view.at_ms => {
            let text = format!("fenced in {}", format_duration(at - view.at_ms));
            pen.draw_text(x, y, cells, &text, theme.fg(ColorRole::Lag));
        }
        Some(_) => {
            pen.draw_text(x, y, cells, "fenced", theme.fg(ColorRole::Dim));
        }
        None => {}
    }
    y += 1;

    draw_recovery_hint(pen, Rect { y, ..inside }, view, card, hint);
}

/// How long a broker has been in its state. An attached console notices a change late, so its time
/// is a lower bound.
fn format_time_in_state(view: &ClusterView, card: &BrokerCard) -> String {
    let time_ms = view.at_ms.saturating_sub(card.since_ms);
    if view.host.attached.is_some() {
        Measured::AtLeast(time_ms)
    } else {
        Measured::Current(time_ms)
    }
    .format(format_duration)
}

/// A broker that never responded has been down for an unknown time.
fn was_never_up(view: &ClusterView, card: &BrokerCard) -> bool {
    view.host
        .attached
        .as_ref()
        .is_some_and(|attached| attached.silent_from_start.contains(&card.id))
}

/// Whether no broker can start now: a real one needs a running clock.
pub(crate) fn is_start_refused(view: &ClusterView) -> bool {
    view.host.world.is_none() && view.clock == ViewTimeMode::Paused { stale_ms: None }
}

fn draw_recovery_hint(
    pen: &mut Pen<'_>,
    row: Rect,
    view: &ClusterView,
    card: &BrokerCard,
    hint: RecoveryHint,
) {
    // `H` heals everything, whatever is selected, and so needs no command.
    let (key, labels, verb) = match card.state {
        _ if hint == RecoveryHint::None => return,
        BrokerState::Suspended => ("S", ["resumes it", "resumes"], Some("resume")),
        BrokerState::Starting | BrokerState::Unknown => return,
        _ if is_start_refused(view) => return,
        _ if card.cannot_start() => ("H", ["heals its disk", "heals"], None),
        _ => ("R", ["starts it", "starts"], Some("start")),
    };

    let end = match verb {
        Some(verb) if hint == RecoveryHint::Command => {
            // A part of the id would name another broker, so the command is whole or missing.
            let command = format!(":{verb} {}", card.id);
            let with_verb = format!("type {command}");
            let text = longest_fitting(&[&with_verb, &command, ""], row.width);
            pen.draw_text(row.x, row.y, row.width, text, pen.theme.fg(ColorRole::Dim))
        }
        _ => {
            let label = longest_fitting(&labels, row.width.saturating_sub(2));
            pen.draw_keys(row.x, row.y, row.width, &[(key, label)])
        }
    };

    // A click selects the broker, and then presses the key.
    pen.record(Rect { width: end - row.x, height: 1, ..row }, || Target::BrokerKey(card.id, key));
}

/// The partitions of users that a broker leads, and its replicas of them.
fn user_partition_counts(view: &ClusterView, card: &BrokerCard) -> (u32, u32) {
    let internal = view.internal.brokers.get(&card.id).copied().unwrap_or_default();
    (card.leaders.saturating_sub(internal.leaders), card.replicas.saturating_sub(internal.replicas))
}

/// `● broker 1`, or `● 1` in fewer `cells`, or only the id if that is more than `cells_max`.
/// Brackets around it show the selection without colours.
pub(crate) fn styled_name(
    theme: &Theme,
    card: &BrokerCard,
    cells: u16,
    cells_max: u16,
    is_selected: bool,
) -> StyledText<'static> {
    let mark = mark::broker_indicator(card);
    let long = format!("{} broker {}", mark.glyph, card.id);
    let short = format!("{} {}", mark.glyph, card.id);
    let id = card.id.to_string();
    let name = longest_fitting(&[&long, longest_fitting(&[&short, &id], cells_max)], cells);
    let style = theme.bold(mark.role);
    if is_selected {
        styled(format!("[{name}]"), style.add_modifier(Modifier::REVERSED))
    } else {
        styled(name.to_owned(), style)
    }
}

/// The first of two rows: name, and state or role. The bracket of a selected broker stands before
/// `row`.
pub(crate) fn draw_title(
    pen: &mut Pen<'_>,
    row: Rect,
    view: &ClusterView,
    card: &BrokerCard,
    is_selected: bool,
) {
    let theme = pen.theme;
    let mark = mark::broker_indicator(card);
    let name = styled_name(theme, card, row.width.saturating_sub(3), row.width, is_selected);
    let x = pen.draw_styled(row.x - u16::from(is_selected), row.y, row.width + 2, &[name])
        + 1
        + u16::from(!is_selected);

    let mut append = |labels: &[&str], role| {
        let cells = row.right().saturating_sub(x);
        pen.draw_text(x, row.y, cells, longest_fitting(labels, cells), theme.fg(role));
    };
    if card.state != BrokerState::Running {
        if was_never_up(view, card) {
            append(&[mark.label, ""], mark.role);
        } else {
            let with_time = format!("{} {}", mark.label, format_time_in_state(view, card));
            append(&[&with_time, mark.label, ""], mark.role);
        }
    } else if card.quorum == QuorumRoleView::Controller {
        append(&["controller", glyphs::CONTROLLER], ColorRole::Lead);
    }
}

/// The second of two rows: the key that brings a broker back, its faults, or its load.
pub(crate) fn draw_status(
    pen: &mut Pen<'_>,
    row: Rect,
    view: &ClusterView,
    card: &BrokerCard,
    hint: RecoveryHint,
) {
    let theme = pen.theme;
    let dim = pen.theme.fg(ColorRole::Dim);
    if row.width < STATUS_CELLS_MIN {
        let state = match card.faults.first() {
            Some(fault) if card.state.is_responsive() => mark::fault_indicator(fault.kind),
            _ => mark::broker_indicator(card),
        };
        pen.draw_text(row.x, row.y, 1, state.glyph, theme.fg(state.role));
        return;
    }

    if !card.state.is_responsive() {
        if hint == RecoveryHint::None {
            pen.draw_text(row.x, row.y, row.width, mark::broker_indicator(card).label, dim);
        }
        draw_recovery_hint(pen, row, view, card, hint);
        return;
    }

    if let Some((text, role)) = fault_summary::in_one_line(view, card, row.width) {
        pen.draw_text(row.x, row.y, row.width, &text, theme.fg(role));
        return;
    }

    let (leaders, _) = user_partition_counts(view, card);
    let count = format_count(leaders.into());
    let long = format!("leads {count}");
    let short = format!("{} {count}", glyphs::LEADER);
    let label = longest_fitting(&[&long, &short], row.width);
    let x = pen.draw_text(row.x, row.y, row.width, label, dim) + 1;

    let rate = match card.bytes_in_per_s {
        Some(bytes) if row.width < WIDE_STATUS_CELLS => format_bytes(bytes).replace(' ', ""),
        Some(bytes) => format_bytes(bytes),
        None => format!("{} rec", card.records_in_per_s.format(format_lag)),
    };
    sparkline::draw(
        pen,
        x,
        row.y,
        row.right().saturating_sub(x + 11),
        &card.in_history,
        theme.fg(ColorRole::SyncLow),
    );
    // Two numbers need more than one blank between them.
    pen.draw_styled_right(x + 1, row.right(), row.y, &[styled(format!("{rate}/s"), dim)]);
}
