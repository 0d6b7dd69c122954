//! The Groups screen: consumer groups, their partitions and lag.

mod assignment;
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

pub use state::{GroupsPane, GroupsScreen};
pub(crate) use update::selected_topic;
pub(crate) use view::state_glyph;

use super::ScreenSpec;
use crate::key_binding::{ScreenKeymap, key_binding};
use crate::layout::TimelineHeight;
use crate::screen::Screen;
use kafkarium_view::GroupsViewParameters;

/// The name, keys and handlers of the Groups screen.
pub(crate) const SPEC: ScreenSpec = ScreenSpec {
    name: "Groups",
    tab: key_binding("4", "consumer groups", |model| super::show_screen(model, Screen::Groups)),
    keys: ScreenKeymap(keys::KEYS),
    help: help::PARAGRAPHS,
    timeline_height: TimelineHeight::Less,
    request: |model, want| {
        let GroupsScreen { list, pane, .. } = &model.groups;
        let total = model.view.groups.as_ref().map_or(0, |groups| groups.total);
        let (by_lag, is_reversed) = view::host_order(list.order.as_ref());
        want.groups = Some(GroupsViewParameters {
            filter: list.filter.clone(),
            by_lag,
            is_reversed,
            lists_all_transactions: *pane == GroupsPane::Transactions,
            first_row: list.window_start(want.row_count, total),
            row_count: want.row_count,
            selected: list.selected.clone(),
            spark_samples: 24,
        });
    },
    on_view: update::on_view,
    on_cluster_change: |model| model.groups = GroupsScreen::default(),
    actions: update::actions,
    draw: view::draw,
    ..super::DEFAULTS
};
