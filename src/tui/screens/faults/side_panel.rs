//! The right side of the Faults screen: the actions on a broker, and the active faults.

use super::FaultsPane;
use super::matrix::fault_glyph;
use super::update::ACTIVE;
use crate::list::{Cell, Column, List, ListFocus};
use crate::model::Model;
use crate::numbers::format_duration;
use crate::pen::{Pen, styled};
use crate::theme::ColorRole;
use crate::widgets::panel::Panel;
use kafkarium_view::{ActiveFault, BrokerId, BrokerState, ClusterView, FaultKind};
use ratatui::layout::Rect;

/// Cells for a key and for its word.
const KEY_CELLS: u16 = 3;
const LABEL_CELLS: u16 = 13;

/// A broker's active fault of a kind.
pub(super) fn broker_fault(
    view: &ClusterView,
    broker: BrokerId,
    kind: FaultKind,
) -> Option<&ActiveFault> {
    view.faults.iter().find(|fault| fault.kind == kind && fault.acts_on(broker))
}

/// The keys for a broker, each with its specific effect.
pub(super) fn draw_broker_actions(
    pen: &mut Pen<'_>,
    model: &Model,
    view: &ClusterView,
    area: Rect,
) {
    let theme = pen.theme;
    let Some(card) = view.nodes().find(|card| Some(card.id) == model.cluster.broker) else {
        pen.draw_text(
            area.x,
            area.y,
            area.width,
            "Tab, then h and l choose one.",
            theme.fg(ColorRole::Dim),
        );
        return;
    };
    let is_frozen = card.state == BrokerState::Suspended;
    let short =
        |long: &str, short: &str| if area.width >= 44 { long.to_owned() } else { short.to_owned() };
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
    let full = broker_fault(view, card.id, FaultKind::DiskFull)
        .map_or("appends fail", |_| "full now: F heals it");
    let rows: [(&str, &str, String, bool); 8] = [
        ("K", "kill −9", short("process ends, cache stays", "the cache stays"), true),
        ("O", "power loss", short("unsynced records go too", "loses unsynced data"), true),
        ("S", suspend, note, true),
        ("R", restart, again, true),
        (
            "W",
            "slow disk",
            slow.map_or("each write +200 ms".into(), |fault| {
                format!("each write {} now", fault.label)
            }),
            false,
        ),
        ("F", "disk full", full.into(), false),
        ("C", "corrupt tail", short("flip a byte at the end", "flip a byte"), false),
        ("T", "clock skew", "+5 s, or behind".into(), false),
    ];
    let mut y = area.y;
    let is_spacious = area.height >= 9 && area.width >= 44;
    for (at, (key, word, note, ends)) in rows.into_iter().enumerate() {
        if y >= area.bottom() {
            return;
        }
        let is_disabled = card.state.is_dead() && matches!(key, "K" | "O" | "S" | "F" | "W");
        let role = if ends && key != "R" { ColorRole::Dead } else { ColorRole::Focus };
        pen.draw_text(
            area.x,
            y,
            KEY_CELLS,
            key,
            if is_disabled { theme.fg(ColorRole::Dim) } else { theme.bold(role) },
        );
        let style =
            if is_disabled { theme.fg(ColorRole::Dim) } else { theme.bold(ColorRole::Text) };
        pen.draw_text(area.x + KEY_CELLS, y, LABEL_CELLS, word, style);
        let x = area.x + KEY_CELLS + LABEL_CELLS;
        pen.draw_text(x, y, area.right().saturating_sub(x), &note, theme.fg(ColorRole::Dim));
        if !is_disabled {
            pen.record_key(Rect { y, height: 1, ..area }, key);
        }
        y += 1 + u16::from(is_spacious && at == 3);
    }
}

/// The active faults, the newest first.
pub(super) fn fault_list<'a>(model: &'a Model, view: &'a ClusterView) -> List<'a, &'a ActiveFault> {
    let columns = vec![
        Column::name("", |fault: &&'a ActiveFault| {
            let (glyph, role) = fault_glyph(fault.kind.glyph());
            Cell::new(&*fault.text, ColorRole::Text).with_glyph(glyph, role)
        }),
        Column::number("", |fault: &&ActiveFault| {
            Cell::new(
                format!("{} ago", format_duration(view.at_ms.saturating_sub(fault.since_ms))),
                ColorRole::Dim,
            )
        })
        .priority(1),
    ];
    List::new(columns, &view.faults).arranged(&model.faults.active, |fault| fault.ids.clone())
}

pub(super) fn draw_active_faults(pen: &mut Pen<'_>, model: &Model, view: &ClusterView, area: Rect) {
    let theme = pen.theme;
    let keys = [("u", "undo"), ("H", "heal all")]
        .into_iter()
        .filter(|_| view.host.can.faults && !view.faults.is_empty());
    let list = fault_list(model, view)
        .interactive(
            &ACTIVE,
            ListFocus::focused_or(model.faults.pane == FaultsPane::Active, ListFocus::Unfocused),
        )
        .titled(Panel::new("Active faults").with_keys(keys))
        .if_empty("none", ColorRole::Dim);
    let y = area.y.saturating_add(list.full_height()).saturating_add(1);
    list.draw(pen, area);

    // The last row is for the whole text of a selected fault.
    if !view.faults.is_empty() && y.saturating_add(2) < area.bottom() {
        let dim = theme.fg(ColorRole::Dim);
        let save = [
            styled("Save what was done as a demo: ", dim),
            styled(":save", theme.bold(ColorRole::Text)),
        ];
        pen.draw_styled(area.x + 1, y, area.width - 2, &save);
        if let Some(world) = view.host.world {
            pen.draw_text(
                area.x + 1,
                y + 1,
                area.width - 2,
                &format!("Seed {} replays it exactly.", world.seed),
                dim,
            );
        }
    }
}
