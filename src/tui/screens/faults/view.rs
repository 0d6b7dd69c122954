//! Draws the Faults screen: the matrix of links, the selected link, the actions on a broker, and
//! the active faults.
//!
//! ```text
//!  Links ──────────── a row sends to a column    Broker 1 ───────────────────
//!  FROM      │ broker 1 │ broker 2 │ clients     K  kill −9   the cache stays
//!  broker 1  │          │▍✕ cut    │ 9.0 kB/s    O  power loss
//!  Link 1 → 2 ───────────────────────── ↵ edit   Active faults ──────────────
//! ```
//! Invariants: a link has one direction. Only links with a fault or a dead end have a colour.
//!
//! Not here: the latency of healthy links, which is not measured.

use super::layout::FaultsLayout;
use super::{FaultsPane, link, matrix, side_panel};
use crate::layout::ScreenLayout;
use crate::model::Model;
use crate::pen::Pen;
use crate::widgets::panel::Panel;
use kafkarium_view::ClusterView;

/// Draws the screen into the frame's body.
pub(super) fn draw(pen: &mut Pen<'_>, model: &Model, view: &ClusterView, frame: ScreenLayout) {
    let panels = FaultsLayout::new(frame, view);
    matrix::draw_link_matrix(pen, model, view, panels.links);
    if panels.link.height > 1 {
        link::draw_link_panel(pen, model, view, panels);
    }

    let card = view.nodes().find(|card| Some(card.id) == model.cluster.broker);
    let title = card
        .map_or("No broker selected".to_owned(), |card| format!("{:#}", view.node_name(card.id)));
    let area =
        Panel::new(title).focused(model.faults.pane == FaultsPane::Broker).draw(pen, panels.broker);
    side_panel::draw_broker_actions(pen, model, view, area);
    side_panel::draw_active_faults(pen, model, view, panels.active);
}
