//! The details of the selected link: its faults and its traffic.
//!
//! Invariants: each fault has a position on a scale, with its value beside it. A value that is not
//! counted is `–`. The controls are dim while an end is down, because they have no effect then.

use super::FaultsPane;
use super::layout::FaultsLayout;
use super::matrix::{dead_end, endpoint_name, is_down, is_link, selected_endpoints};
use crate::glyphs;
use crate::model::Model;
use crate::numbers::{UNKNOWN, format_bytes, format_duration, pluralize};
use crate::pen::{Pen, StyledText, styled, width};
use crate::theme::ColorRole;
use crate::widgets::panel::Panel;
use kafkarium_command::values::{ByteRate, ByteSize, format_duration_arg, format_link_end};
use kafkarium_faults::{CLIENTS, FaultKind, Link, LinkFaults};
use kafkarium_view::{BrokerId, ClusterView, NetworkLinkView};
use ratatui::layout::Rect;

/// Cells for a setting's label and for its value.
const LABEL_CELLS: u16 = 12;
const VALUE_CELLS: u16 = 13;
/// The ends of the scales: milliseconds, and bytes per second.
const SLOWEST_MS: u64 = 60_000;
const FASTEST_BYTES: u64 = 100_000_000;
/// The width that the drawing of both directions needs.
const DIRECTIONS_CELLS: u16 = 34;

pub(super) fn draw_link_panel(
    pen: &mut Pen<'_>,
    model: &Model,
    view: &ClusterView,
    panels: FaultsLayout,
) {
    let Some(ends) = selected_endpoints(model) else { return };
    let exists = is_link(view, ends);
    let is_editable = exists && view.host.can.faults && model.faults.pane == FaultsPane::Links;
    let area = Panel::new(link_title(view, ends))
        .with_keys(is_editable.then_some((glyphs::ENTER, "edit")))
        .draw(pen, panels.link);

    let (text, role) = match view.link.as_deref().filter(|link| link.ends == ends) {
        _ if ends.0 == ends.1 => ("No link: choose another column with h and l.", ColorRole::Dim),
        _ if !exists => ("No link: a dedicated controller has no clients.", ColorRole::Dim),
        Some(link) if panels.is_wide => return draw_fault_sliders(pen, view, link, area),
        Some(link) => return draw_summary(pen, view, link, area),
        None => ("Not known.", ColorRole::Lag),
    };
    pen.draw_text(area.x, area.y, area.width, text, pen.theme.fg(role));
}

/// `Link 1 → 2`, `Link 1 → controller 101`.
pub(super) fn link_title(view: &ClusterView, (from, to): Link) -> String {
    if from == to {
        return format!("{} with itself", endpoint_name(view, from));
    }

    let name = |end| match view.node_name(end) {
        node if node.is_dedicated_controller => node.to_string(),
        _ => format_link_end(end),
    };
    format!("Link {} → {}", name(from), name(to))
}

/// A fault of a link that has a quantity.
struct FaultSlider {
    label: &'static str,
    value: String,
    /// The position of the value on its scale, in thousandths.
    position: u64,
    is_set: bool,
}

/// The sliders of a link. Reordering is rare, so it has one only if it is set.
fn fault_sliders(faults: LinkFaults) -> Vec<FaultSlider> {
    let time = |label, sign: &str, duration: std::time::Duration| FaultSlider {
        label,
        value: format!("{sign}{}", format_duration_arg(duration)),
        position: log_scale_position(
            u64::try_from(duration.as_millis()).unwrap_or(u64::MAX),
            SLOWEST_MS,
        ),
        is_set: !duration.is_zero(),
    };
    let share = |label, per_million: u32| FaultSlider {
        label,
        value: format!("{} %", f64::from(per_million) / 10_000.0),
        position: log_scale_position(per_million.into(), 1_000_000),
        is_set: per_million > 0,
    };

    let mut sliders = vec![
        time("Latency", "+", faults.delay),
        time("Jitter", "±", faults.jitter),
        share("Loss", faults.loss_per_million),
    ];
    if faults.reordered_per_million > 0 {
        sliders.push(share("Reorder", faults.reordered_per_million));
    }

    let (value, position) = match faults.bytes_per_s {
        Some(rate) => {
            (ByteRate(ByteSize(rate)).to_string(), log_scale_position(rate, FASTEST_BYTES))
        }
        None => ("no limit".to_owned(), 1_000),
    };
    sliders.push(FaultSlider {
        label: "Rate",
        value,
        position,
        is_set: faults.bytes_per_s.is_some(),
    });
    sliders
}

/// The position of a value between 0 and `most`, in thousandths, on a logarithmic scale.
fn log_scale_position(value: u64, most: u64) -> u64 {
    let bits = |value: u64| u64::from(value.saturating_add(1).min(most).ilog2());
    if value == 0 { 0 } else { (bits(value) * 1_000 / bits(most).max(1)).clamp(30, 1_000) }
}

/// The states of the traffic: the present one is highlighted, unless an end is down.
fn traffic_state_badges(
    pen: &Pen<'_>,
    link: &NetworkLinkView,
    is_dead: bool,
) -> Vec<StyledText<'static>> {
    let NetworkLinkView { faults, held, .. } = *link;
    let theme = pen.theme;
    let chip = |text: String, lit: bool, role: ColorRole| {
        if lit && !is_dead {
            styled(format!(" {text} "), theme.badge_style(role))
        } else {
            styled(format!(" {text} "), theme.fg(ColorRole::Dim))
        }
    };

    let holds =
        if faults.is_held { format!("{} holds {held}", glyphs::HALTED) } else { "hold".to_owned() };
    let cut = if faults.is_cut { format!("{} cut", glyphs::DEAD) } else { "cut".to_owned() };
    vec![
        chip(cut, faults.is_cut, ColorRole::Dead),
        chip(holds, faults.is_held && !faults.is_cut, ColorRole::Lag),
        chip("deliver".to_owned(), !faults.is_blocked(), ColorRole::Sync),
    ]
}

/// The faults and the traffic in one line.
fn draw_summary(pen: &mut Pen<'_>, view: &ClusterView, link: &NetworkLinkView, area: Rect) {
    let theme = pen.theme;
    let dim = theme.fg(ColorRole::Dim);
    let down = dead_end(view, link.ends);

    let mut pieces = traffic_state_badges(pen, link, down.is_some());
    let fault_style = if down.is_some() { dim } else { theme.bold(ColorRole::Lag) };
    for FaultSlider { label, value, is_set, .. } in fault_sliders(link.faults) {
        if is_set {
            pieces.push(styled(format!("  {} {value}", label.to_lowercase()), fault_style));
        }
    }

    pieces.push(match down {
        Some(end) => {
            styled(format!("  {:#} is down.", view.node_name(end)), theme.fg(ColorRole::Text))
        }
        None => styled(format!("  {}", format_traffic(view, link.ends)), dim),
    });
    pen.draw_styled(area.x, area.y, area.width, &pieces);
}

/// Draws the state of a link, a slider for each fault, and a sentence about its traffic. A wide
/// area also shows both directions beside the sliders.
fn draw_fault_sliders(pen: &mut Pen<'_>, view: &ClusterView, link: &NetworkLinkView, area: Rect) {
    let theme = *pen.theme;
    let is_dead = dead_end(view, link.ends).is_some();
    let is_spacious = area.height >= 9;
    let mut y = area.y;
    let x = area.x + LABEL_CELLS;

    pen.draw_text(area.x, y, LABEL_CELLS, "Traffic", theme.fg(ColorRole::Dim));
    let mut pieces = traffic_state_badges(pen, link, is_dead);
    if link.faults.is_blocked() && !is_dead {
        let back = view.faults.iter().any(|fault| {
            let kinds = [FaultKind::LinkCut, FaultKind::LinkHold];
            fault.links.contains(&(link.ends.1, link.ends.0)) && kinds.contains(&fault.kind)
        });
        let note = if back { "   both directions" } else { "   this way only; the way back works" };
        pieces.push(styled(note, theme.fg(ColorRole::Dim)));
    }
    pen.draw_styled(x, y, area.right().saturating_sub(x), &pieces);
    y += 1 + u16::from(is_spacious);

    let has_directions = area.width >= LABEL_CELLS + VALUE_CELLS + DIRECTIONS_CELLS + 14;
    let available = area.width.saturating_sub(
        LABEL_CELLS + VALUE_CELLS + 2 + if has_directions { DIRECTIONS_CELLS } else { 0 },
    );
    let bar = available.clamp(6, 30);
    if has_directions {
        let at = x + bar + 2 + VALUE_CELLS + 1;
        draw_traffic_directions(
            pen,
            view,
            link,
            Rect { x: at, y, width: area.right().saturating_sub(at).min(44), height: 4 },
        );
    }

    for FaultSlider { label, value, position, is_set } in fault_sliders(link.faults) {
        if y >= area.bottom() {
            return;
        }
        pen.draw_text(area.x, y, LABEL_CELLS, label, theme.fg(ColorRole::Dim));

        let (scale_role, knob_role) = match (is_dead, is_set) {
            (true, _) => (ColorRole::Line, ColorRole::Dim),
            (false, true) => (ColorRole::Lag, ColorRole::Lag),
            (false, false) => (ColorRole::Line, ColorRole::Text),
        };
        let knob = u16::try_from(u64::from(bar - 1) * position / 1_000).unwrap_or(0);
        pen.draw_repeated_glyph(x, y, bar, "─", theme.fg(scale_role));
        pen.draw_text(x + knob, y, 1, glyphs::ALIVE, theme.fg(knob_role));

        let style = if is_dead { theme.fg(knob_role) } else { theme.bold(knob_role) };
        pen.draw_text(x + bar + 2, y, VALUE_CELLS, &value, style);
        y += 1;
    }

    y += u16::from(is_spacious);
    pen.draw_paragraph(area, y, &describe_traffic(view, link), theme.fg(ColorRole::Text));
}

/// Both directions with their traffic.
fn draw_traffic_directions(
    pen: &mut Pen<'_>,
    view: &ClusterView,
    link: &NetworkLinkView,
    area: Rect,
) {
    let (from, to) = link.ends;
    let back = view.faults.iter().find(|fault| fault.links.contains(&(to, from)));
    let is_back_cut = back.is_some_and(|fault| fault.kind == FaultKind::LinkCut);

    let (forward, backward) = if from == CLIENTS {
        ("requests", "answers")
    } else if to == CLIENTS {
        ("answers", "requests")
    } else if link.carries_records {
        ("records", "fetches")
    } else if link.from_controller {
        ("metadata", "heartbeats")
    } else if link.carries_fetches {
        ("fetches", "records")
    } else if link.to_controller {
        ("heartbeats", "metadata")
    } else {
        ("nothing yet", "nothing yet")
    };

    let is_dead = |end: BrokerId| is_down(view, end);
    let name = format_link_end(from);
    let other = format_link_end(to);
    let cells = width(&name).max(width(&other)) + 2;
    for (end, text, x) in [(from, &name, area.x), (to, &other, area.right().saturating_sub(cells))]
    {
        let (glyph, role) = if is_dead(end) {
            (glyphs::DEAD, ColorRole::Dead)
        } else {
            (glyphs::ALIVE, ColorRole::Sync)
        };
        let text = format!("{glyph} {text}");
        pen.draw_text(x, area.y, cells, &text, pen.theme.bold(role));
    }

    let line =
        Rect { x: area.x + cells + 1, width: area.width.saturating_sub(2 * cells + 2), ..area };
    let is_any_down = is_dead(from) || is_dead(to);
    draw_arrow(pen, line, forward, is_any_down || link.faults.is_blocked(), true);
    draw_arrow(pen, Rect { y: line.y + 2, ..line }, backward, is_any_down || is_back_cut, false);
}

/// `─── records ──►`, `◄── fetches ───`, with a cross if the link is stopped.
fn draw_arrow(pen: &mut Pen<'_>, line: Rect, label: &str, is_stopped: bool, is_forward: bool) {
    if line.width < width(label) + 6 {
        return;
    }
    let role = if is_stopped { ColorRole::Dead } else { ColorRole::Sync };
    let style = pen.theme.fg(role);
    pen.draw_repeated_glyph(line.x, line.y, line.width, "─", style);
    let x = line.x + (line.width - width(label) - 2) / 2;
    pen.draw_text(x, line.y, width(label) + 2, &format!(" {label} "), pen.theme.bold(role));
    let (head, at) = if is_forward { ("►", line.right() - 1) } else { ("◄", line.x) };
    pen.draw_text(at, line.y, 1, if is_stopped { glyphs::DEAD } else { head }, style);
}

/// `12 messages and 3.4 kB a second`.
fn format_traffic(view: &ClusterView, link: Link) -> String {
    let Some(traffic) = view.link_traffic.get(link) else { return UNKNOWN.to_owned() };
    let size = format!("{} a second", format_bytes(traffic.bytes_per_s()));
    match traffic.messages_per_s() {
        Some(messages) => format!("{} and {size}", pluralize(messages, "message")),
        None => size,
    }
}

/// What passes now, and what was lost.
fn describe_traffic(view: &ClusterView, link: &NetworkLinkView) -> String {
    let now = match dead_end(view, link.ends) {
        Some(end) => format!("Nothing passes: {} is down.", view.node_name(end)),
        None => format!("Passes now: {}.", format_traffic(view, link.ends)),
    };
    let lost = match (link.lost, link.since_ms) {
        (0, _) => String::new(),
        (lost, Some(since)) => {
            let ago = format_duration(view.at_ms.saturating_sub(since));
            format!(" {} lost in {ago}.", pluralize(lost, "message"))
        }
        (lost, None) => format!(" {} lost.", pluralize(lost, "message")),
    };
    format!("{now}{lost}")
}
