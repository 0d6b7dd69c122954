//! The Faults screen: the faults of every link, the details of one link, the actions on a broker,
//! and all active faults.

mod help;
mod keys;
mod layout;
mod link;
mod matrix;
mod side_panel;
mod state;
mod update;
mod view;

pub(crate) use state::{FaultsPane, FaultsScreen};

use super::ScreenSpec;
use crate::key_binding::{ScreenKeymap, key_binding};

/// The name, keys and handlers of the Faults screen.
pub(crate) const SPEC: ScreenSpec = ScreenSpec {
    name: "Faults",
    tab: key_binding("7", "links and faults", update::open),
    keys: ScreenKeymap(keys::KEYS),
    help: help::PARAGRAPHS,
    request: |model, want| want.link = matrix::selected_endpoints(model),
    on_cluster_change: |model| model.faults = FaultsScreen::default(),
    actions: update::actions,
    on_move: update::on_move,
    on_click: update::on_click,
    on_wheel: update::on_wheel,
    resolve_selection: update::resolve_selection,
    draw: view::draw,
    ..super::DEFAULTS
};
