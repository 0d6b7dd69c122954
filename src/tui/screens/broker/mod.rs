//! The page of a broker: its address, rack and role, its log directories, what it leads, and its
//! settings. It replaces the Cluster screen while it is open.

mod keys;
mod lists;
mod state;
mod update;
mod view;

pub(crate) use state::BrokerPage;
pub(crate) use update::{on_description, open, request_if_due};

use super::ScreenSpec;
use crate::key_binding::ScreenKeymap;
use crate::layout::TimelineHeight;
use crate::update::changes;

/// The parts of a screen; it has no tab of its own.
pub(crate) const SPEC: ScreenSpec = ScreenSpec {
    name: "Broker",
    tab: super::Screen::Cluster.spec().tab,
    keys: ScreenKeymap(keys::KEYS),
    help: &[
        "One broker with its address, rack and role, the lag of its replicas in time, its log \
             directories, the partitions that it leads, and its settings. A broker that does not \
             answer lacks the last three. x has its actions, and adds a broker.",
    ],
    timeline_height: TimelineHeight::Less,
    request: |model, request| request.replica_lag = model.cluster.broker,
    actions: changes::broker_actions,
    on_move: update::on_move,
    resolve_selection: update::resolve_selection,
    draw: view::draw,
    ..super::DEFAULTS
};
