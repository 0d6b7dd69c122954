//! The state of the Topics screen.

use crate::list::{HostSortKey, ListState};
use kafkarium_view::TopicSort;
use std::sync::Arc;

/// The heading of the order that the screen starts with.
pub(super) const HEALTH: &str = "HEALTH";

/// The state of the Topics screen: the selected topic and setting, the order, and the focused pane.
#[derive(Debug, Clone)]
pub struct TopicsScreen {
    /// The topics.
    pub list: ListState<Arc<str>>,
    /// Kafka's own topics are shown too.
    pub internal: bool,
    /// The settings get the keys, not the list.
    pub is_settings_focused: bool,
    /// The form for the selected topic opens when the view has its settings.
    pub is_edit_pending: bool,
    /// The settings of the topic.
    pub settings: ListState<&'static str>,
    /// A topic that the user has created and that no view has had yet, and until when the selection
    /// waits for it, in milliseconds of real time.
    pub created: Option<(Arc<str>, u64)>,
}

impl Default for TopicsScreen {
    fn default() -> TopicsScreen {
        TopicsScreen {
            list: ListState::sorted_by(
                HEALTH,
                false,
                Some(HostSortKey::Topics(TopicSort::WorstFirst)),
            ),
            internal: false,
            is_settings_focused: false,
            is_edit_pending: false,
            settings: ListState::default(),
            created: None,
        }
    }
}
