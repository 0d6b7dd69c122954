//! The right side of the Faults screen: the actions on a broker, their effects now, and the active faults.
//!
//! Invariants: unknown effects are named in the colour of a warning.

use super::FaultsPane;
use super::matrix::fault_glyph;
use super::update::ACTIVE;
use crate::glyphs;
use crate::list::{Cell, Column, List, ListFocus};
use crate::model::Model;
use crate::numbers::{format_count, format_duration};
use crate::overlays::palette;
use crate::pen::{Pen, styled, width, wrap};
use crate::theme::ColorRole;
use crate::update::changes;
use crate::widgets::panel::Panel;
use kafkarium_command::{Command, DiskFaultCommand, parse_line};
use kafkarium_view::{
    ActiveFault, BrokerId, BrokerState, ClusterView, CommandEffectSeverity, CommandForecastItem, FaultKind,
    PredictedFaultEffectKind,
};
use ratatui::layout::Rect;

/// Cells for a key and for its word.
const KEY_CELLS: u16 = 3;
const LABEL_CELLS: u16 = 13;

/// A broker's active fault of a kind.
pub(super) fn broker_fault(view: &ClusterView, broker: BrokerId, kind: FaultKind) -> Option<&ActiveFault> {
    view.faults.iter().find(|fault| fault.kind == kind && fault.acts_on(broker))
}

/// The keys for a broker, each with its specific effect.
pub(super) fn draw_broker_actions(pen: &mut Pen<'_>, model: &Model, view: &ClusterView, area: Rect) {
    let theme = pen.theme;
    let Some(card) = view.nodes().find(|card| Some(card.id) == model.cluster.broker) else {
        pen.draw_text(area.x, area.y, area.width, "Tab, then h and l choose one.", theme.fg(ColorRole::Dim));
        return;
    };
    let is_frozen = card.state == BrokerState::Suspended;
    let short = |long: &str, short: &str| if area.width >= 44 { long.to_owned() } else { short.to_owned() };
    let (suspend, note) = if is_frozen {
        ("resume", short("continues where it stopped", "resumes"))
    } else {
        ("suspend", short("frozen, sockets stay open", "sockets stay open"))
    };
    let (restart, again) = if card.state.is_dead() {
        ("start", short("same id, port and log", "with its log"))
    } else {
        ("restart", short("clean stop, then start", "stop, then start"))
    };
    let slow = broker_fault(view, card.id, FaultKind::DiskSlow);
    let full = broker_fault(view, card.id, FaultKind::DiskFull).map_or("appends fail", |_| "full now: F heals it");
    let rows: [(&str, &str, String, bool); 8] = [
        ("K", "kill −9", short("process ends, cache stays", "the cache stays"), true),
        ("O", "power loss", short("unsynced records go too", "loses unsynced data"), true),
        ("S", suspend, note, true),
        ("R", restart, again, true),
        (
            "W",
            "slow disk",
            slow.map_or("each write +200 ms".into(), |fault| format!("each write {} now", fault.label)),
            false,
        ),
        ("F", "disk full", full.into(), false),
        ("C", "corrupt tail", short("flip a byte at the end", "flip a byte"), false),
        ("T", "clock skew", "+5 s, or behind".into(), false),
    ];
    let mut y = area.y;
    let is_spacious = area.height >= 16 && area.width >= 44;
    for (at, (key, word, note, ends)) in rows.into_iter().enumerate() {
        if y >= area.bottom() {
            return;
        }
        let is_disabled = card.state.is_dead() && matches!(key, "K" | "O" | "S" | "F" | "W");
        let role = if ends && key != "R" { ColorRole::Dead } else { ColorRole::Focus };
        pen.draw_text(area.x, y, KEY_CELLS, key, if is_disabled { theme.fg(ColorRole::Dim) } else { theme.bold(role) });
        let style = if is_disabled { theme.fg(ColorRole::Dim) } else { theme.bold(ColorRole::Text) };
        pen.draw_text(area.x + KEY_CELLS, y, LABEL_CELLS, word, style);
        let x = area.x + KEY_CELLS + LABEL_CELLS;
        pen.draw_text(x, y, area.right().saturating_sub(x), &note, theme.fg(ColorRole::Dim));
        if !is_disabled {
            pen.record_key(Rect { y, height: 1, ..area }, key);
        }
        y += 1 + u16::from(is_spacious && at == 3);
    }
    y += u16::from(is_spacious);
    if y + 1 < area.bottom() {
        draw_forecast(pen, model, view, Rect { y, height: area.bottom() - y, ..area });
    }
}

/// `If you kill 3 now`.
fn forecast_title(line: &str) -> String {
    use Command::{Disk, Kill, Powerloss, Restart, Resume, Start, Stop, Suspend, Wipe};
    match parse_line(line) {
        Ok(
            Kill { .. } | Suspend { .. } | Restart { .. } | Start { .. } | Resume { .. } | Stop { .. } | Wipe { .. },
        ) => format!("If you {line} now"),
        Ok(Powerloss { who, .. }) => format!("If {who} loses power now"),
        Ok(Disk(DiskFaultCommand::Full { who })) => format!("If the disk of {who} fills now"),
        _ => format!("If you do it now: {line}"),
    }
}

/// The effect of a line, point by point, under its heading.
pub(super) fn draw_forecast(pen: &mut Pen<'_>, model: &Model, view: &ClusterView, area: Rect) {
    let theme = pen.theme;
    let Some(line) = command_to_forecast(model) else {
        pen.draw_heading(area, area.y, "If you do it now", &[]);
        let text = "Choose a broker to see what killing it would do.";
        pen.draw_paragraph(area, area.y + 1, text, theme.fg(ColorRole::Dim));
        return;
    };
    pen.draw_heading(area, area.y, forecast_title(&line), &[]);
    let outlook = view.link_faults.as_ref().and_then(|faults| faults.impact.as_ref());
    let mut y = area.y + 1;
    let Some(outlook) = outlook.filter(|outlook| outlook.line == line) else {
        pen.draw_paragraph(area, y, &format!("{} not known", glyphs::ATTENTION), theme.fg(ColorRole::Lag));
        return;
    };
    let available = usize::from(area.bottom().saturating_sub(y));
    // If not all fit, the worst points stay.
    let mut points: Vec<&CommandForecastItem> = outlook.points.iter().collect();
    while points.len() > available.max(1) {
        let least =
            points.iter().enumerate().min_by_key(|(_, point)| impact_priority(point.kind)).map_or(0, |(at, _)| at);
        points.remove(least);
    }
    for (point, rows) in points.iter().zip(impact_item_heights(&points, area.width, available)) {
        y = draw_impact_item(pen, point, Rect { y, height: rows, ..area });
        if y >= area.bottom() {
            return;
        }
    }
}

/// The rows of each point: one each, and the others in turn, the worst point first.
fn impact_item_heights(points: &[&CommandForecastItem], width: u16, available: usize) -> Vec<u16> {
    let wanted: Vec<u16> =
        points.iter().map(|point| u16::try_from(wrap_impact_item(point, width).len()).unwrap_or(1).max(1)).collect();
    let mut rows = vec![1; points.len()];
    let mut order: Vec<usize> = (0..points.len()).collect();
    order.sort_by_key(|at| std::cmp::Reverse(impact_priority(points[*at].kind)));
    let mut left = available.saturating_sub(points.len());
    while let Some(at) = order.iter().copied().filter(|at| rows[*at] < wanted[*at]).min_by_key(|at| rows[*at])
        && left > 0
    {
        rows[at] += 1;
        left -= 1;
    }
    rows
}

/// The number before the text of a point.
fn format_count_prefix(point: &CommandForecastItem) -> String {
    point.count.map(|number| format!("{} ", format_count(number))).unwrap_or_default()
}

fn wrap_impact_item(point: &CommandForecastItem, cells: u16) -> Vec<String> {
    wrap(&point.text, cells.saturating_sub(3 + width(&format_count_prefix(point))))
}

/// The severity of a point, of 100.
fn impact_priority(kind: PredictedFaultEffectKind) -> u8 {
    match kind {
        PredictedFaultEffectKind::Offline | PredictedFaultEffectKind::NoQuorum => 100,
        PredictedFaultEffectKind::Other(CommandEffectSeverity::Refused | CommandEffectSeverity::Severe) => 95,
        PredictedFaultEffectKind::BelowMin => 90,
        PredictedFaultEffectKind::AtRisk => 80,
        PredictedFaultEffectKind::Unknown => 70,
        PredictedFaultEffectKind::NewLeader => 60,
        PredictedFaultEffectKind::Other(CommandEffectSeverity::Notice) => 50,
        PredictedFaultEffectKind::Quorum => 40,
        PredictedFaultEffectKind::FewerReplicas => 30,
        PredictedFaultEffectKind::Other(CommandEffectSeverity::Harmless) => 10,
    }
}

fn draw_impact_item(pen: &mut Pen<'_>, point: &CommandForecastItem, area: Rect) -> u16 {
    let theme = *pen.theme;
    let (glyph, role, text) = match point.kind {
        PredictedFaultEffectKind::NewLeader => (glyphs::LEADER, ColorRole::Lead, ColorRole::Text),
        PredictedFaultEffectKind::Offline | PredictedFaultEffectKind::NoQuorum => {
            (glyphs::DEAD, ColorRole::Dead, ColorRole::Dead)
        }
        PredictedFaultEffectKind::BelowMin | PredictedFaultEffectKind::AtRisk => {
            (glyphs::ATTENTION, ColorRole::Lag, ColorRole::Text)
        }
        PredictedFaultEffectKind::FewerReplicas => (glyphs::OUT_OF_SYNC, ColorRole::Lag, ColorRole::Text),
        PredictedFaultEffectKind::Quorum => (glyphs::CONTROLLER, ColorRole::Lead, ColorRole::Text),
        PredictedFaultEffectKind::Unknown => (glyphs::ATTENTION, ColorRole::Lag, ColorRole::Lag),
        PredictedFaultEffectKind::Other(severity) => {
            let (role, glyph) = palette::severity_color_and_glyph(severity);
            (glyph, role, role)
        }
    };
    let number = format_count_prefix(point);
    let head = 2 + width(&number);
    pen.draw_text(area.x, area.y, 2, glyph, theme.bold(role));
    pen.draw_text(area.x + 2, area.y, head, &number, theme.bold(role));
    let mut lines = wrap_impact_item(point, area.width);
    let rows = usize::from(area.height);
    if lines.len() > rows && rows > 0 {
        lines[rows - 1].push('…');
    }
    let mut y = area.y;
    for line in lines.iter().take(rows) {
        pen.draw_text(area.x + head, y, area.width.saturating_sub(head), line, theme.fg(text));
        y += 1;
    }
    y.max(area.y + 1)
}

/// The active faults, the newest first.
pub(super) fn fault_list<'a>(model: &'a Model, view: &'a ClusterView) -> List<'a, &'a ActiveFault> {
    let columns = vec![
        Column::name("", |fault: &&'a ActiveFault| {
            let (glyph, role) = fault_glyph(fault.kind.glyph());
            Cell::new(&*fault.text, ColorRole::Text).with_glyph(glyph, role)
        }),
        Column::number("", |fault: &&ActiveFault| {
            Cell::new(format!("{} ago", format_duration(view.at_ms.saturating_sub(fault.since_ms))), ColorRole::Dim)
        })
        .priority(1),
    ];
    List::new(columns, &view.faults).arranged(&model.faults.active, |fault| fault.ids.clone())
}

pub(super) fn draw_active_faults(pen: &mut Pen<'_>, model: &Model, view: &ClusterView, area: Rect) {
    let theme = pen.theme;
    let keys =
        [("u", "undo"), ("H", "heal all")].into_iter().filter(|_| view.host.can.faults && !view.faults.is_empty());
    let list = fault_list(model, view)
        .interactive(&ACTIVE, ListFocus::focused_or(model.faults.pane == FaultsPane::Active, ListFocus::Unfocused))
        .titled(Panel::new("Active faults").with_keys(keys))
        .if_empty("none", ColorRole::Dim);
    let y = area.y.saturating_add(list.full_height()).saturating_add(1);
    list.draw(pen, area);

    // The last row is for the whole text of a selected fault.
    if !view.faults.is_empty() && y.saturating_add(2) < area.bottom() {
        let dim = theme.fg(ColorRole::Dim);
        let save = [styled("Save what was done as a demo: ", dim), styled(":save", theme.bold(ColorRole::Text))];
        pen.draw_styled(area.x + 1, y, area.width - 2, &save);
        if let Some(world) = view.host.world {
            pen.draw_text(area.x + 1, y + 1, area.width - 2, &format!("Seed {} replays it exactly.", world.seed), dim);
        }
    }
}

/// The line of the forecast: the one that waits for a second key press, else the kill (or start) of the broker.
pub(super) fn command_to_forecast(model: &Model) -> Option<String> {
    if let Some(pending) = &model.pending_confirm {
        return Some(pending.forecast.line.clone());
    }
    changes::selected_broker(model).map(|card| changes::kill_or_start_command(&card))
}
