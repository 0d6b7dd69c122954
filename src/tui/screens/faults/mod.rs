//! The Faults screen: the faults of every link, the details of one link, all active faults, and the effect of each action.

mod help;
mod keys;
mod link;
mod matrix;
mod side_panel;
mod state;
mod update;
mod view;

pub use state::{FaultsPane, FaultsScreen};

pub(crate) use update::open_save_form;

use super::{ScreenSpec, defaults};
use crate::keymap::{KeyTable, key};
use crate::layout::TimelineShare;
use kafkarium_observer::view::FaultsRequest;

/// What the screen brings.
pub const PARTS: ScreenSpec = ScreenSpec {
    name: "Faults",
    tab: key("7", "links and faults", update::open),
    keys: KeyTable(keys::KEYS),
    help: help::PARAGRAPHS,
    share: TimelineShare::Usual,
    request: |model, want| {
        want.faults = Some(FaultsRequest { link: view::selected_ends(model), line: view::forecast_command(model) });
    },
    on_view: defaults::on_view,
    on_cluster_change: |model| model.faults = FaultsScreen::default(),
    on_key: defaults::on_key,
    on_paste: defaults::on_paste,
    filter_prompt: defaults::filter_prompt,
    on_move: update::on_move,
    on_click: update::on_click,
    on_wheel: update::on_wheel,
    headline: defaults::headline,
    draw: view::draw,
    draw_hints: view::draw_hints,
};
