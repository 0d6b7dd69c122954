//! The Pipelines screen: the flow of data from applications through topics to others, derived from
//! the requests of clients.

mod canvas;
mod details;
mod headline;
mod help;
mod keys;
mod layout;
mod layout_cache;
mod list;
mod records;
mod state;
mod update;
mod view;

pub(crate) use state::{
    PipelineSamplePaneState, PipelineSampleRequest, PipelinesScreen, SelectablePipelineNode,
};

pub(crate) use update::{on_sample_reply, request_sample};

use super::ScreenSpec;
use crate::key_binding::{ScreenKeymap, key_binding};
use crate::layout::TimelineHeight;

/// How many samples the histories have: as many cells as a box shows.
const SAMPLES: usize = 16;

/// The name, keys and handlers of the Pipelines screen.
pub(crate) const SPEC: ScreenSpec = ScreenSpec {
    name: "Pipelines",
    tab: key_binding("8", "pipelines", update::open_graph),
    keys: ScreenKeymap(keys::KEYS),
    help: help::PARAGRAPHS,
    timeline_height: TimelineHeight::Less,
    request: |_, want| want.pipelines = Some(SAMPLES),
    on_cluster_change: |model| model.pipelines = PipelinesScreen::default(),
    on_view: update::on_view,
    match_count: |model| Some(update::matching_nodes(model).len()),
    on_move: update::on_move,
    on_click: update::on_click,
    headline: headline::pipelines_headline,
    resolve_selection: update::resolve_selection,
    draw: view::draw,
    ..super::DEFAULTS
};
