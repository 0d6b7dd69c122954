//! The right side of the Faults screen: the actions on a broker, and the active faults.

use super::FaultsPane;
use super::matrix::fault_glyph;
use crate::list::{Cell, Column, List, ListFocus, ListSpec};
use crate::model::Model;
use crate::numbers::format_duration;
use crate::pen::{Pen, styled};
use crate::theme::ColorRole;
use crate::update::incident::unlock_advice;
use crate::widgets::panel::Panel;
use kafkarium_view::{ActiveFault, BrokerCard, BrokerId, BrokerState, ClusterView, FaultKind};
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

/// A key that acts on the selected broker.
struct BrokerKeyRow {
    key: &'static str,
    label: &'static str,
    /// Its effect in the broker's present state.
    note: String,
}

/// The keys for a broker's process, and then those for its disk and its clock.
fn broker_key_rows(view: &ClusterView, card: &BrokerCard, is_wide: bool) -> [BrokerKeyRow; 8] {
    let row = |key, label, note: &str| BrokerKeyRow { key, label, note: note.to_owned() };
    let fitting = |long, short| if is_wide { long } else { short };

    let suspend = if card.state == BrokerState::Suspended {
        row("S", "resume", fitting("continues where it stopped", "resumes"))
    } else {
        row("S", "suspend", fitting("frozen, sockets stay open", "sockets stay open"))
    };
    let restart = if card.state.is_dead() {
        row("R", "start", fitting("same id, port and log", "with its log"))
    } else {
        row("R", "restart", fitting("clean stop, then start", "stop, then start"))
    };

    let slow_note = match broker_fault(view, card.id, FaultKind::DiskSlow) {
        Some(fault) => format!("each write {} now", fault.label),
        None => "each write +200 ms".to_owned(),
    };
    let is_full = broker_fault(view, card.id, FaultKind::DiskFull).is_some();

    [
        row("K", "kill −9", fitting("process ends, cache stays", "the cache stays")),
        row("O", "power loss", fitting("unsynced records go too", "loses unsynced data")),
        suspend,
        restart,
        row("W", "slow disk", &slow_note),
        row("F", "disk full", if is_full { "full now: F heals it" } else { "appends fail" }),
        row("C", "corrupt tail", fitting("flip a byte at the end", "flip a byte")),
        row("T", "clock skew", "+5 s, or behind"),
    ]
}

/// Draws the keys for the selected broker. Those that need a running process are dim without one.
pub(super) fn draw_broker_actions(
    pen: &mut Pen<'_>,
    model: &Model,
    view: &ClusterView,
    area: Rect,
) {
    let theme = pen.theme;
    if view.host.is_locked_by_lesson() {
        let lines = ["This cluster belongs to the lesson.", unlock_advice(model)];
        for (line, y) in lines.into_iter().zip(area.y..area.bottom()) {
            pen.draw_text(area.x, y, area.width, line, theme.fg(ColorRole::Dim));
        }
        return;
    }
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

    let is_wide = area.width >= 44;
    let is_spacious = area.height >= 9 && is_wide;
    let mut y = area.y;
    for BrokerKeyRow { key, label, note } in broker_key_rows(view, card, is_wide) {
        if y >= area.bottom() {
            return;
        }

        let is_disabled = card.state.is_dead() && matches!(key, "K" | "O" | "S" | "F" | "W");
        let role = if matches!(key, "K" | "O" | "S") { ColorRole::Dead } else { ColorRole::Focus };
        pen.draw_text(
            area.x,
            y,
            KEY_CELLS,
            key,
            if is_disabled { theme.fg(ColorRole::Dim) } else { theme.bold(role) },
        );

        let style =
            if is_disabled { theme.fg(ColorRole::Dim) } else { theme.bold(ColorRole::Text) };
        pen.draw_text(area.x + KEY_CELLS, y, LABEL_CELLS, label, style);
        let x = area.x + KEY_CELLS + LABEL_CELLS;
        pen.draw_text(x, y, area.right().saturating_sub(x), &note, theme.fg(ColorRole::Dim));
        if !is_disabled {
            pen.record_key(Rect { y, height: 1, ..area }, key);
        }

        // A blank row follows the keys of the process.
        y += if is_spacious && key == "R" { 2 } else { 1 };
    }
}

pub(super) static ACTIVE: ListSpec = ListSpec {
    cursor: |model| Some(&mut model.faults.active),
    select: |model, index| {
        let ids = fault_list(model, &model.view).keys(|fault| fault.ids.clone());
        model.faults.active.select_among(ids, index);
        model.faults.pane = FaultsPane::Active;
        Vec::new()
    },
};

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

/// Draws the list of active faults, and below it how to save and replay them.
pub(super) fn draw_active_faults(pen: &mut Pen<'_>, model: &Model, view: &ClusterView, area: Rect) {
    let theme = pen.theme;
    let can_undo = view.host.can.faults && !view.faults.is_empty();
    let keys = if can_undo { vec![("u", "undo"), ("H", "heal all")] } else { Vec::new() };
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
