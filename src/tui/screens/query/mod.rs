//! The SQL editor with its result. It replaces the Topics screen while it is open.

mod completion;
mod help;
mod keys;
mod result;
mod state;
mod update;
mod view;

pub(crate) use state::SqlScreen;

pub(crate) use update::{open_and_run, open_saved_queries_menu, open_topic_query, run_saved_query};

use super::ScreenSpec;
use crate::key_binding::ScreenKeymap;
use crate::layout::TimelineHeight;

/// The parts of a screen; it has no tab of its own.
pub(crate) const SPEC: ScreenSpec = ScreenSpec {
    name: "SQL",
    tab: super::Screen::Topics.spec().tab,
    keys: ScreenKeymap(keys::KEYS),
    help: help::PARAGRAPHS,
    timeline_height: TimelineHeight::Less,
    on_cluster_change: |model| model.query = None,
    on_key: update::on_key,
    on_paste: update::on_paste,
    typing_keys: update::typing_keys,
    on_move: update::on_move,
    on_click: update::on_click,
    draw: view::draw,
    ..super::DEFAULTS
};
