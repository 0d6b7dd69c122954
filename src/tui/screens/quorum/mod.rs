//! The Quorum screen: voters and observers, the leader, each voter's metadata log, and elections.

pub(crate) mod headline;
mod help;
mod keys;
mod lists;
mod metadata_logs;
mod state;
mod update;
mod view;

pub(crate) use state::{QuorumScreen, selected_voter};

use super::ScreenSpec;
use crate::key_binding::{ScreenKeymap, key_binding};

/// The name, keys and handlers of the Quorum screen.
pub(crate) const SPEC: ScreenSpec = ScreenSpec {
    name: "Quorum",
    tab: key_binding("6", "the metadata quorum", update::open),
    keys: ScreenKeymap(keys::KEYS),
    help: help::PARAGRAPHS,
    request: |_, want| want.quorum = true,
    actions: update::actions,
    on_move: update::on_move,
    on_click: update::on_click,
    headline: headline::healthy,
    draw: view::draw,
    ..super::DEFAULTS
};
