//! The Topics screen: all topics, those with problems first, and the settings of one. Its records
//! have their own screen (`records`).

mod help;
mod keys;
mod settings;
mod state;
mod update;
mod view;

pub(crate) use state::TopicsScreen;
pub(crate) use update::show_topic;

use super::ScreenSpec;
use crate::key_binding::{ScreenKeymap, key_binding};
use crate::layout::TimelineHeight;
use kafkarium_view::TopicsViewRequest;

/// The name, keys and handlers of the Topics screen.
pub(crate) const SPEC: ScreenSpec = ScreenSpec {
    name: "Topics",
    tab: key_binding("5", "topics and their settings", update::open),
    keys: ScreenKeymap(keys::KEYS),
    help: help::PARAGRAPHS,
    timeline_height: TimelineHeight::Less,
    request: |model, want| {
        let TopicsScreen { list, internal, .. } = &model.topics;
        let total = model.view.topics.as_ref().map_or(0, |topics| topics.total);
        let (sort, is_reversed) = view::host_order(list.order.as_ref());
        want.topics = Some(TopicsViewRequest {
            first_row: list.window_start(want.row_count, total),
            row_count: want.row_count,
            selected: list.selected.clone(),
            internal: *internal,
            filter: list.filter.clone(),
            sort,
            is_reversed,
            spark_samples: 16,
        });
    },
    on_view: update::on_view,
    on_cluster_change: |model| {
        (model.topics, model.records, model.query) = (TopicsScreen::default(), None, None)
    },
    actions: update::actions,
    resolve_selection: update::resolve_selection,
    draw: view::draw,
    ..super::DEFAULTS
};
