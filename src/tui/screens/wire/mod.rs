//! The Wire screen: a sequence diagram of the messages between clients, brokers and controllers,
//! and the content of the selected one.

mod detail;
pub(crate) mod headline;
mod help;
mod keys;
mod messages;
mod sequence_diagram;
mod state;
mod update;
mod view;

pub(crate) use state::WireScreen;

use super::ScreenSpec;
use crate::key_binding::{ScreenKeymap, key_binding};
use crate::screen::Screen;
use kafkarium_view::NetworkMessagesRequest;

/// The name, keys and handlers of the Wire screen.
pub(crate) const SPEC: ScreenSpec = ScreenSpec {
    name: "Wire",
    tab: key_binding("3", "messages between brokers", |model| {
        model.wire.is_detail_focused = false;
        super::show_screen(model, Screen::Wire)
    }),
    keys: ScreenKeymap(keys::KEYS),
    help: help::PARAGRAPHS,
    request: |model, want| {
        let WireScreen { list, shows_routine, .. } = &model.wire;
        want.wire = Some(NetworkMessagesRequest {
            selected: list.selected,
            routine: *shows_routine,
            filter: list.filter.clone(),
        });
    },
    on_cluster_change: |model| model.wire = WireScreen::default(),
    match_count: |model| Some(model.view.wire.as_ref()?.messages.len()),
    actions: |model| update::actions(model).unwrap_or_default(),
    on_move: update::on_move,
    on_click: update::on_click,
    headline: headline::healthy_headline,
    resolve_selection: update::resolve_selection,
    draw: view::draw,
    ..super::DEFAULTS
};
