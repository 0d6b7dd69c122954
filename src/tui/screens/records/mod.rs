//! The Records screen: the records of one topic. It replaces the Topics screen while it is open.

mod detail;
mod detail_state;
mod formats;
mod help;
mod keys;
mod list;
mod prompt;
mod query;
mod state;
mod update;
mod view;
mod window;

pub use query::RecordsStart;
pub use state::RecordsScreen;
pub use view::form_area;
pub use window::MAX_RECORDS;

pub(crate) use update::{
    after_update, on_record_sent, on_tail_update, on_view, open_records, open_topic_records,
};

use super::ScreenSpec;
use crate::key_binding::ScreenKeymap;
use crate::layout::TimelineHeight;

/// The parts of a screen; it has no tab of its own.
pub(crate) const SPEC: ScreenSpec = ScreenSpec {
    name: "Records",
    tab: super::Screen::Topics.spec().tab,
    keys: ScreenKeymap(keys::KEYS),
    help: help::PARAGRAPHS,
    timeline_height: TimelineHeight::Less,
    request: |model, want| {
        want.partition = model.records.as_ref().and_then(RecordsScreen::selected_partition)
    },
    on_view,
    resolve_selection: update::resolve_selection,
    on_cluster_change: |model| model.records = None,
    on_key: update::on_key,
    on_paste: update::on_paste,
    typing_keys: update::typing_keys,
    on_move: update::on_move,
    on_click: update::on_click,
    draw: view::draw,
    ..super::DEFAULTS
};

/// One of its records on the whole screen.
pub(crate) const RECORD_SPEC: ScreenSpec = ScreenSpec {
    name: "Record",
    keys: ScreenKeymap(keys::RECORD_KEYS),
    help: help::RECORD_PARAGRAPHS,
    ..SPEC
};
