//! The page of an application: what has become of its writes, how its groups read, and what it is.
//! It replaces the Cluster screen or Pipelines, on which it was opened.

mod charts;
mod keys;
mod lines;
mod state;
mod update;
mod view;

pub(crate) use state::ApplicationPage;
pub(crate) use update::{client_actions, open};

use super::ScreenSpec;
use crate::key_binding::ScreenKeymap;
use crate::layout::TimelineHeight;

/// The parts of a screen; it has no tab of its own.
pub(crate) const SPEC: ScreenSpec = ScreenSpec {
    name: "Application",
    tab: super::Screen::Pipelines.spec().tab,
    keys: ScreenKeymap(keys::KEYS),
    help: &[
        "One application since it was first seen: its acknowledged, lost and failed records, its \
         latency and its errors, and the lag and the rebalances of its groups. The charts have the \
         axis of the timeline, on which ✕ marks a fault.",
        "The brokers measure the latency of another program's records from their timestamps. They \
         do not see what it gives up or still holds, so ≥ marks a lower bound.",
    ],
    timeline_height: TimelineHeight::Less,
    request: update::add_to_request,
    actions: update::actions,
    resolve_selection: update::resolve_selection,
    draw: view::draw,
    ..super::DEFAULTS
};
