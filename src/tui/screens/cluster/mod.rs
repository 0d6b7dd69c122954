//! The Cluster screen: a column for each broker, a row for each partition, and a first page for an empty cluster.

pub(crate) mod headline;
mod help;
mod keys;
mod state;
mod update;
mod view;
mod welcome;

pub use state::{ClusterPane, ClusterScreen, WINDOW_MS};
pub use view::{layout, shows_first_heading};

pub(crate) use update::{select_adjacent_event, select_partition, sort_by};

use super::ScreenSpec;
use crate::key_binding::{ScreenKeymap, key_binding};

/// The name, keys and handlers of the Cluster screen.
pub const SPEC: ScreenSpec = ScreenSpec {
    name: "Cluster",
    tab: key_binding("1", "the cluster", update::open_or_go_back),
    keys: ScreenKeymap(keys::KEYS),
    help: help::PARAGRAPHS,
    // Every screen requests its rows, because all act on the selected one.
    request: |_, _| {},
    on_view: update::on_new_view,
    on_cluster_change: |model| model.cluster = ClusterScreen::default(),
    on_key: |model, key| model.cluster.list.on_filter_key(key).then(Vec::new),
    on_paste: |model, text| model.cluster.list.on_filter_paste(text),
    filter_prompt: view::filter_prompt,
    on_move: update::on_navigation_key,
    on_click: update::on_click,
    draw: view::draw,
    draw_hints: view::draw_hints,
    ..super::DEFAULTS
};
