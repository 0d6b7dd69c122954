//! The keys of the Pipelines screen.

use super::update;
use crate::keymap::{HostCapability, KeyBinding, help_only, key, pause_hint_at};
use crate::screens::back_to_cluster;

/// The key bindings of this screen.
pub(super) const KEYS: &[KeyBinding] = &[
    help_only("h j k l", "select").hint(1, "hjkl", |_| "step"),
    key("↵", "open the group or topic", update::open_selected).hint(2, "↵", update::open_hint),
    key("b", "browse the topic's records", update::browse_topic).requires(HostCapability::Cluster).present_only().hint(
        3,
        "b",
        update::browse_hint,
    ),
    key("t", "input and output records", update::toggle_sampling)
        .requires(HostCapability::Cluster)
        .present_only()
        .hint(4, "t", update::sampling_hint),
    key("/", "search", update::search).overrides_global().hint(5, "/", |_| "find"),
    pause_hint_at(6),
    key("Esc", "", back_to_cluster).hint(7, "Esc", |_| "cluster"),
];
