//! The Cluster screen: brokers, topics, replica lag, producers and groups, and a first page
//! for an empty cluster.

mod chart_scale;
pub(crate) mod client_commands;
mod client_rows;
mod clients;
pub(crate) mod headline;
mod help;
mod keys;
mod layout;
mod legend;
mod lists;
mod names;
mod own_clients;
mod partitions;
mod racks;
mod scene;
mod selection;
mod state;
mod update;
mod view;
mod welcome;

pub(crate) use chart_scale::ChartScale;
pub(crate) use layout::{spare_rows, table_capacity};
pub(crate) use own_clients::actions as own_client_actions;
pub(crate) use racks::column_order;
pub use state::ClusterPane;
pub(crate) use state::{ClusterScreen, WINDOW_MS};

pub(crate) use selection::{client_subject, selected_partition, topic_of_client_row};
pub(crate) use update::{select_adjacent_event, select_partition, sort_by};

use super::ScreenSpec;
use crate::key_binding::{ScreenKeymap, key_binding};
use crate::layout::TimelineHeight;

/// The name, keys and handlers of the Cluster screen.
pub(crate) const SPEC: ScreenSpec = ScreenSpec {
    name: "Cluster",
    tab: key_binding("1", "the cluster", update::open_or_go_back),
    keys: ScreenKeymap(keys::KEYS),
    help: help::PARAGRAPHS,
    timeline_height: TimelineHeight::More,
    // Every screen requests its partitions, because all act on the selected one.
    request: scene::add_to_request,
    on_view: update::on_new_view,
    on_cluster_change: |model| model.cluster = ClusterScreen::default(),
    match_count: |model| Some(model.view.rows.total),
    actions: selection::actions,
    on_move: update::on_navigation_key,
    on_click: update::on_click,
    resolve_selection: selection::resolve_selection,
    draw: view::draw,
    ..super::DEFAULTS
};
