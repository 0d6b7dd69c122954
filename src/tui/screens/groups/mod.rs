//! The Groups screen: consumer groups, their partitions and lag.

mod assignment;
mod columns;
pub(crate) mod headline;
mod help;
mod keys;
mod member;
mod partitions;
mod paused;
mod rebalances;
mod share_group;
mod state;
mod transactions;
mod update;
mod view;

pub(crate) use paused::paused_consumers;
pub use state::{GroupsPane, GroupsScreen};
pub(crate) use update::{
    delete_command, group_actions, selected_group, selected_topic, show_group,
};

use super::ScreenSpec;
use crate::key_binding::{ScreenKeymap, key_binding};
use crate::layout::TimelineHeight;
use kafkarium_view::GroupsViewParameters;

/// The name, keys and handlers of the Groups screen.
pub(crate) const SPEC: ScreenSpec = ScreenSpec {
    name: "Groups",
    tab: key_binding("4", "consumer groups", update::open_sorted),
    keys: ScreenKeymap(keys::KEYS),
    help: help::PARAGRAPHS,
    timeline_height: TimelineHeight::Less,
    request: |model, want| {
        let GroupsScreen { list, ranks, pane, .. } = &model.groups;
        let total = model.view.groups.as_ref().map_or(0, |groups| groups.total);
        let ranks = if list.is_order_frozen { ranks.clone() } else { None };
        want.groups = Some(GroupsViewParameters {
            filter: list.filter.clone(),
            wants_ranks: ranks.is_none(),
            ranks,
            lists_all_transactions: *pane == GroupsPane::Transactions,
            first_row: list.window_start(want.row_count, total),
            row_count: want.row_count,
            selected: list.selected.clone(),
            spark_samples: 24,
            ..view::host_order(list.order.as_ref())
        });
    },
    on_view: update::on_view,
    on_cluster_change: |model| model.groups = GroupsScreen::default(),
    actions: update::actions,
    resolve_selection: update::resolve_selection,
    draw: view::draw,
    ..super::DEFAULTS
};
