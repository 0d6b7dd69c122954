//! The Groups screen: consumer groups, their partitions and lag.

pub(crate) mod headline;
mod help;
mod keys;
mod layout;
mod member;
mod partitions;
mod paused;
mod share_group;
mod state;
mod tasks;
mod transactions;
mod update;
mod view;

pub use state::{GroupsPane, GroupsScreen};
pub(crate) use view::state_glyph;

use super::ScreenSpec;
use crate::key_binding::{ScreenKeymap, key_binding};
use crate::screen::Screen;
use kafkarium_view::GroupsViewParameters;

/// The name, keys and handlers of the Groups screen.
pub(crate) const SPEC: ScreenSpec = ScreenSpec {
    name: "Groups",
    tab: key_binding("4", "consumer groups", |model| super::show_screen(model, Screen::Groups)),
    keys: ScreenKeymap(keys::KEYS),
    help: help::PARAGRAPHS,
    request: |model, want| {
        let GroupsScreen { list, by_lag, .. } = &model.groups;
        want.groups = Some(GroupsViewParameters {
            filter: list.active_filter().to_owned(),
            by_lag: *by_lag,
            first_row: list.first,
            row_count: want.row_count,
            selected: list.selected.clone(),
            spark_samples: 24,
        });
    },
    on_view: update::on_view,
    on_cluster_change: |model| model.groups = GroupsScreen::default(),
    on_key: |model, key| model.groups.list.on_filter_key(key).then(Vec::new),
    on_paste: |model, text| model.groups.list.on_filter_paste(text),
    filter_prompt: view::filter_prompt,
    on_move: update::on_move,
    on_click: update::on_click,
    on_wheel: update::on_wheel,
    draw: view::draw,
    draw_hints: view::draw_hints,
    ..super::DEFAULTS
};
