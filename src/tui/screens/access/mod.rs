//! The Access screen: ACLs, users with a SCRAM password, and quotas.

mod help;
mod keys;
mod lists;
mod state;
mod update;
mod view;

pub(crate) use state::{AccessPane, AccessScreen};
pub(crate) use update::{on_command_reply, on_list_response, request_lists_if_due};

use super::ScreenSpec;
use crate::key_binding::{ScreenKeymap, key_binding};
use crate::layout::TimelineHeight;
use crate::screen::Screen;

/// The name, keys and handlers of the Access screen.
pub(crate) const SPEC: ScreenSpec = ScreenSpec {
    name: "Access",
    tab: key_binding("0", "ACLs, users, quotas", |model| super::show_screen(model, Screen::Access)),
    keys: ScreenKeymap(keys::KEYS),
    help: help::PARAGRAPHS,
    timeline_height: TimelineHeight::Least,
    on_cluster_change: |model| model.access = AccessScreen::default(),
    resolve_selection: update::resolve_selection,
    draw: view::draw,
    ..super::DEFAULTS
};
