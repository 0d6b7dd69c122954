//! The Quorum screen: voters and observers, the leader, each voter's metadata log, and elections.

pub(crate) mod headline;
mod help;
mod keys;
mod lanes;
mod lists;
mod state;
mod update;
mod view;

pub use state::QuorumScreen;

use super::{ScreenSpec, defaults};
use crate::keymap::{KeyTable, key};
use crate::layout::TimelineShare;

/// What the screen brings.
pub const PARTS: ScreenSpec = ScreenSpec {
    name: "Quorum",
    tab: key("6", "the metadata quorum", update::open),
    keys: KeyTable(keys::KEYS),
    help: help::PARAGRAPHS,
    share: TimelineShare::Usual,
    request: |_, want| want.quorum = true,
    on_view: defaults::on_view,
    // Every cluster has votes and records.
    on_cluster_change: defaults::on_cluster_change,
    on_key: defaults::on_key,
    on_paste: defaults::on_paste,
    filter_prompt: defaults::filter_prompt,
    on_move: update::on_move,
    on_click: update::on_click,
    on_wheel: defaults::on_wheel,
    headline: headline::healthy,
    draw: view::draw,
    draw_hints: view::draw_hints,
};
