//! The Topics screen: all topics, those with problems first, and the settings of one. Its records have their own screen (`records`).

mod help;
mod keys;
mod state;
mod update;
mod view;

pub(crate) use state::TopicsScreen;

use super::ScreenSpec;
use crate::key_binding::{ScreenKeymap, key_binding};
use crate::screen::Screen;
use kafkarium_view::TopicsViewRequest;

/// The name, keys and handlers of the Topics screen.
pub(crate) const SPEC: ScreenSpec = ScreenSpec {
    name: "Topics",
    tab: key_binding("5", "topics and their settings", |model| super::show_screen(model, Screen::Topics)),
    keys: ScreenKeymap(keys::KEYS),
    help: help::PARAGRAPHS,
    request: |model, want| {
        let TopicsScreen { list, internal, sort, .. } = &model.topics;
        want.topics = Some(TopicsViewRequest {
            first_row: list.first,
            row_count: want.row_count,
            selected: list.selected.clone(),
            internal: *internal,
            filter: list.active_filter().to_owned(),
            sort: *sort,
            spark_samples: 16,
        });
    },
    on_view: update::on_view,
    on_cluster_change: |model| (model.topics, model.records, model.query) = (TopicsScreen::default(), None, None),
    on_key: |model, key| model.topics.list.on_filter_key(key).then(Vec::new),
    on_paste: |model, text| model.topics.list.on_filter_paste(text),
    filter_prompt: view::filter_prompt,
    on_move: update::on_move,
    on_click: update::on_click,
    draw: view::draw,
    ..super::DEFAULTS
};
