//! The Partition screen: the replicas of one partition.

mod help;
mod keys;
mod layout;
mod state;
mod tables;
mod tracks;
mod truncation;
mod update;
mod view;

pub(crate) use state::PartitionScreen;

pub(crate) use update::{
    on_view, open, open_at_offset, print_records, selected_detail, selected_replica, update_axis,
};

use super::ScreenSpec;
use crate::key_binding::{ScreenKeymap, key_binding};
use crate::layout::TimelineHeight;
use crate::update::changes;

/// The name, keys and handlers of the Partition screen.
pub(crate) const SPEC: ScreenSpec = ScreenSpec {
    name: "Partition",
    tab: key_binding("2", "replicas of a partition", open).with_commands(&["xray"]),
    keys: ScreenKeymap(keys::KEYS),
    help: help::PARAGRAPHS,
    timeline_height: TimelineHeight::Less,
    request: |model, want| want.partition_detail = update::detail_request(model),
    on_view,
    on_cluster_change: |model| model.partition = PartitionScreen::default(),
    actions: changes::broker_and_partition_actions,
    on_move: update::on_move,
    on_click: update::on_click,
    on_wheel: update::on_wheel,
    resolve_selection: update::resolve_selection,
    draw: view::draw,
    ..super::DEFAULTS
};
