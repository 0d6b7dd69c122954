//! The state of the Topics screen.

use crate::list::ListState;
use kafkarium_view::{TopicDetail, TopicSort};
use std::sync::Arc;

/// The state of the Topics screen: the selected topic and setting, the order, and the focused pane.
#[derive(Debug, Clone, Default)]
pub struct TopicsScreen {
    /// The topics.
    pub list: ListState<Arc<str>>,
    /// Kafka's own topics are shown too.
    pub internal: bool,
    pub sort: TopicSort,
    /// The settings get the keys, not the list.
    pub is_settings_focused: bool,
    /// The form for the selected topic opens when the view has its settings.
    pub is_edit_pending: bool,
    /// The settings of the topic.
    pub settings: ListState<&'static str>,
    /// A topic that the user has created and that no view has had yet, and until when the selection waits for it, in
    /// milliseconds of real time.
    pub created: Option<(Arc<str>, u64)>,
}

impl TopicsScreen {
    /// The index of the selected setting.
    pub(crate) fn selected_setting_index(&self, detail: &TopicDetail) -> usize {
        self.settings.selected_index_in(detail.settings.iter().map(|setting| &setting.name))
    }
}
