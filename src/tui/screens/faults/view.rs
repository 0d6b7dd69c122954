//! Draws the Faults screen: the matrix of links, the selected link, the actions on a broker with their effects, and the
//! active faults.
//!
//! ```text
//! ╭─ Links ─────────────── row sends to column ─╮ ╭─ Broker 3 ──────────────────╮
//! │ FROM  TO ▸  broker 1   broker 2   clients   │ │ K kill −9   the cache stays │
//! │ broker 1       ╲        ✕ cut        ·      │ │ If you kill 3 now ───────── │
//! ╰─────────────────────────────────────────────╯ ╰─────────────────────────────╯
//! ╭─ Link 1 → 2 ────────────────────────────────╮ ╭─ Active faults ─────────────╮
//! ```
//! Invariants: a link has one direction. Only links with a fault are bright. The host predicts the effect of an action.
//! Unknown effects are marked as such.
//!
//! Not here: the latency of healthy links, which is not measured.

use super::{FaultsPane, keys, link, matrix, side_panel};
use crate::glyphs;
use crate::keymap::KeyTable;
use crate::layout::{FrameLayout, WidthClass};
use crate::model::Model;
use crate::pen::{Pen, StyledText, styled};
use crate::theme::ColorRole;
use crate::widgets::hints::HintRow;
use kafkarium_command::link_faults::CLIENTS;
use kafkarium_observer::view::{BrokerId, BrokerState, ClusterView, FaultKind};
use ratatui::layout::Rect;

pub(super) use side_panel::selected_fault as active_faults;

/// The rows that the panel of a link needs, with its border.
const LINK_ROWS: u16 = 8;
/// The rows that the panel of a link needs with blank rows between its parts.
const LINK_ROWS_SPACIOUS: u16 = 11;
/// The rows of a broker's actions, of the forecast's heading and of its points.
const BROKER_ROWS: u16 = 8 + 1 + 5 + 2;

/// The ends of links: the brokers in order, then the clients.
pub(super) fn link_ends(view: &ClusterView) -> Vec<BrokerId> {
    view.brokers.iter().map(|card| card.id).chain([CLIENTS]).collect()
}

/// The selected link, its sender first.
pub(super) fn selected_ends(model: &Model) -> Option<(BrokerId, BrokerId)> {
    let ends = link_ends(&model.view);
    let has = |end: Option<BrokerId>| end.filter(|end| ends.contains(end));
    let first = *ends.first().filter(|_| ends.len() > 1)?;
    Some((has(model.faults.from).unwrap_or(first), has(model.faults.to).unwrap_or(ends[1])))
}

/// The line of the forecast: the one that waits for a second key press, else the kill (or start) of the broker.
pub(super) fn forecast_command(model: &Model) -> Option<String> {
    if let Some(armed) = &model.pending_confirm {
        return Some(armed.forecast.line.clone());
    }
    let card = model.view.brokers.iter().find(|card| Some(card.id) == model.cluster.broker)?;
    Some(if card.state.is_dead() { format!("start {}", card.id) } else { format!("kill {}", card.id) })
}

/// The areas of the panels.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct FaultsLayout {
    /// The matrix, with its border if it has one.
    pub links: Rect,
    /// The selected link; without rows if there is no room.
    pub link: Rect,
    /// The actions on the broker, and their effects.
    pub broker: Rect,
    /// The list of active faults.
    pub active: Rect,
    /// Whether they have borders.
    pub framed: bool,
}

impl FaultsLayout {
    pub(super) fn new(frame: FrameLayout, view: &ClusterView) -> FaultsLayout {
        let body = frame.body;
        let ends = u16::try_from(view.brokers.len()).unwrap_or(u16::MAX).saturating_add(1);
        if frame.width < WidthClass::Medium {
            let inside = Rect { x: body.x + 1, width: body.width.saturating_sub(2), ..body };
            let links = Rect { height: (ends + 1).min(body.height.saturating_sub(9).max(3)), ..inside };
            let link =
                Rect { y: links.bottom(), height: 2.min(body.bottom().saturating_sub(links.bottom())), ..inside };
            let rest = body.bottom().saturating_sub(link.bottom());
            let broker = Rect { y: link.bottom(), height: rest.min((rest / 2).clamp(3, 5)), ..inside };
            let active = Rect { y: broker.bottom(), height: rest - broker.height, ..inside };
            return FaultsLayout { links, link, broker, active, framed: false };
        }
        let right = (body.width / 3).clamp(40, 54);
        let left = Rect { width: body.width - right - 1, ..body };
        let side = Rect { x: left.right() + 1, width: right, ..body };
        // Rows of height three, two or one: the highest that leave room for the link.
        let tall = |rows: u16, room: u16| (ends * rows + 3 + room <= body.height).then_some(ends * rows + 3);
        let height =
            tall(3, LINK_ROWS_SPACIOUS).or(tall(2, LINK_ROWS_SPACIOUS)).or(tall(2, LINK_ROWS)).or(tall(1, LINK_ROWS));
        let links =
            Rect { height: height.unwrap_or(body.height.saturating_sub(LINK_ROWS).max(6)).min(body.height), ..left };
        let link = Rect { y: links.bottom(), height: body.height - links.height, ..left };
        let upper = (BROKER_ROWS + 3 * u16::from(body.height > BROKER_ROWS + 10))
            .min((body.height * 2 / 3).max(body.height.saturating_sub(8)));
        let broker = Rect { height: upper, ..side };
        let active = Rect { y: broker.bottom(), height: side.height - upper, ..side };
        FaultsLayout { links, link, broker, active, framed: true }
    }
}

/// The target of a click.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Hit {
    /// A link of the matrix.
    Link(BrokerId, BrokerId),
    /// A fault of the list, by its text.
    Fault(String),
    /// Another place in a pane.
    Pane(FaultsPane),
    /// Nothing on this screen.
    Nothing,
}

/// The target at a cell.
pub(super) fn hit_test(model: &Model, view: &ClusterView, frame: FrameLayout, (x, y): (u16, u16)) -> Hit {
    let panels = FaultsLayout::new(frame, view);
    let is_in = |area: Rect| area.contains(ratatui::layout::Position { x, y });
    if is_in(panels.links) {
        let grid = matrix::LinkGrid::new(model, view, inner_area(panels, panels.links));
        return grid.link_at(x, y).map_or(Hit::Pane(FaultsPane::Links), |(from, to)| Hit::Link(from, to));
    }
    match () {
        () if is_in(panels.link) => Hit::Pane(FaultsPane::Links),
        () if is_in(panels.broker) => Hit::Pane(FaultsPane::Broker),
        () if is_in(panels.active) => {
            let area = inner_area(panels, panels.active);
            let first = if panels.framed { area.y } else { area.y + 1 };
            let rows = area.bottom().saturating_sub(first);
            let (skip, shown) = side_panel::visible_faults(model, view, rows);
            let row = y.checked_sub(first).map(usize::from);
            let fault = row.and_then(|row| view.faults.iter().skip(skip).take(shown).nth(row));
            fault.map_or(Hit::Pane(FaultsPane::Active), |fault| Hit::Fault(fault.text.clone()))
        }
        () => Hit::Nothing,
    }
}

/// The inside of a panel.
pub(super) fn inner_area(panels: FaultsLayout, area: Rect) -> Rect {
    if !panels.framed {
        return area;
    }
    Rect { x: area.x + 2, y: area.y + 1, width: area.width.saturating_sub(4), height: area.height.saturating_sub(2) }
}

/// Draws the screen into the frame's body.
pub(super) fn draw(pen: &mut Pen<'_>, model: &Model, view: &ClusterView, frame: FrameLayout) {
    let panels = FaultsLayout::new(frame, view);
    let border = |pane| if model.faults.pane == pane { ColorRole::Focus } else { ColorRole::Line };
    let name = |pane| if model.faults.pane == pane { ColorRole::Focus } else { ColorRole::Text };
    let theme = *pen.theme;
    if panels.framed {
        let facts = [styled("row sends to column", theme.fg(ColorRole::Dim))];
        let title = [styled("Links", theme.bold(name(FaultsPane::Links)))];
        pen.draw_border(panels.links, theme.fg(border(FaultsPane::Links)), false, &title, &facts);
    }
    matrix::draw(pen, model, view, inner_area(panels, panels.links));
    if panels.link.height > 1 {
        link::draw(pen, model, view, panels);
    }
    let (title, facts) = side_panel::broker_title(model, view, theme.bold(name(FaultsPane::Broker)), &theme);
    if panels.framed {
        pen.draw_border(panels.broker, theme.fg(border(FaultsPane::Broker)), false, &title, &facts);
        side_panel::draw_actions(pen, model, view, inner_area(panels, panels.broker));
    } else {
        side_panel::draw_forecast(pen, model, view, panels.broker);
    }
    if panels.active.height < 2 {
        return;
    }
    let is_short = panels.active.width < 44;
    let keys = match (model.faults.pane == FaultsPane::Active, is_short) {
        (true, false) => [("↵", " undo it   "), ("H", " heal all")],
        (false, false) => [("u", " undo last   "), ("H", " heal all")],
        (true, true) => [("↵", " undo  "), ("H", " all")],
        (false, true) => [("u", " undo  "), ("H", " all")],
    };
    let keys: Vec<StyledText<'_>> = keys
        .into_iter()
        .flat_map(|(key, word)| [styled(key, theme.bold(ColorRole::Focus)), styled(word, theme.fg(ColorRole::Dim))])
        .collect();
    let title = [styled("Active faults", theme.bold(name(FaultsPane::Active)))];
    let area = if panels.framed {
        pen.draw_border(panels.active, theme.fg(border(FaultsPane::Active)), false, &title, &keys);
        inner_area(panels, panels.active)
    } else {
        pen.draw_rule(panels.active.x, panels.active.right(), panels.active.y, &title, &keys);
        Rect { y: panels.active.y + 1, height: panels.active.height - 1, ..panels.active }
    };
    side_panel::draw_active_faults(pen, model, view, area);
}

/// `3`, `clients`: an end of a link as the matrix names it.
pub(super) fn end_name(end: BrokerId, is_long: bool) -> String {
    match (end == CLIENTS, is_long) {
        (true, _) => "clients".to_owned(),
        (false, true) => format!("broker {end}"),
        (false, false) => end.to_string(),
    }
}

/// The symbol and role of a kind of fault.
pub(super) fn fault_mark(kind: FaultKind) -> (&'static str, ColorRole) {
    match kind {
        FaultKind::Down | FaultKind::Cut | FaultKind::Disk | FaultKind::Access => (glyphs::DEAD, ColorRole::Dead),
        FaultKind::Suspended => (glyphs::HALTED, ColorRole::Lag),
        FaultKind::Slow | FaultKind::Clock => (glyphs::SLOW, ColorRole::Lag),
        FaultKind::Loss => (glyphs::LOSSY, ColorRole::Lag),
    }
}

/// Whether an end is down.
pub(super) fn is_down(view: &ClusterView, end: BrokerId) -> bool {
    view.brokers.iter().any(|card| card.id == end && card.state.is_dead())
}

/// Whether an end is suspended.
pub(super) fn is_suspended(view: &ClusterView, end: BrokerId) -> bool {
    view.brokers.iter().any(|card| card.id == end && card.state == BrokerState::Suspended)
}

/// The row of keys.
pub(super) fn draw_hints(pen: &mut Pen<'_>, model: &Model, _: &ClusterView, frame: FrameLayout) {
    HintRow::begin(pen, frame).draw_keys(pen, &KeyTable(keys::KEYS).hints(model));
}
