//! The list of all events that the observer keeps. It has no tab: it replaces the Cluster screen,
//! and `Esc` returns to the screen from which it was opened.

mod keys;
mod state;
mod update;
mod view;

pub(crate) use state::EventListPage;
pub(crate) use update::{open, sync_with_view};

use super::ScreenSpec;
use crate::key_binding::ScreenKeymap;
use crate::layout::TimelineHeight;

/// The key that opens it on every screen.
pub(crate) const OPEN_KEY: &str = "A";

/// The parts of a screen.
pub(crate) const SPEC: ScreenSpec = ScreenSpec {
    name: "Events",
    tab: super::Screen::Cluster.spec().tab,
    keys: ScreenKeymap(keys::KEYS),
    help: &[
        "The last 10,000 events, the newest first: faults, what the cluster did about them, \
         problems that began or ended, and changes of topics and settings.",
        "A filter finds the events that have all its words in their sentence or their kind. With ! \
         in front, it finds all others.",
    ],
    timeline_height: TimelineHeight::Least,
    request: update::add_to_request,
    match_count: |model| Some(model.view.event_list.as_ref()?.total),
    draw: view::draw,
    ..super::DEFAULTS
};
