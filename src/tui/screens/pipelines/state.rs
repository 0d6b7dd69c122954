//! The state of the Pipelines screen.

use super::layout_cache::PipelineLayoutCache;
use crate::list::{ListCursor, ListState};
use kafkarium_command::Reply;
use kafkarium_view::record_pairs::PipelineRecordSample;
use kafkarium_view::{PipelineApplication, PipelineGraph};
use std::sync::Arc;

/// A selectable item.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub enum SelectablePipelineNode {
    /// An application, by its name.
    Application(Arc<str>),
    Topic(Arc<str>),
}

impl SelectablePipelineNode {
    pub fn name(&self) -> &Arc<str> {
        match self {
            SelectablePipelineNode::Application(name) | SelectablePipelineNode::Topic(name) => name,
        }
    }
}

/// Identifies a row of the list, where an application has one for each topic that it reads.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct PipelineRowKey {
    /// The item of the row.
    pub node: SelectablePipelineNode,
    /// The item from which it gets its records in this row.
    pub from: Option<SelectablePipelineNode>,
}

/// The state of the Pipelines screen: the selected node, the search, and the records of an
/// application.
#[derive(Debug, Clone, Default)]
pub struct PipelinesScreen {
    /// The user's selection; the present one is [`PipelinesScreen::selected_node`].
    pub chosen: Option<SelectablePipelineNode>,
    /// Another screen has selected a topic, and no view has shown yet whether the graph has it.
    pub is_choice_unchecked: bool,
    /// The position in the list, and its order; without one it is a tree. Its filter is a search:
    /// it selects the first match, and hides nothing.
    pub list: ListState<PipelineRowKey>,
    /// The order of the traffic below the graph.
    pub traffic: ListCursor,
    /// The search that has chosen the selection.
    pub searched: String,
    /// Records of the selected application, if they are shown.
    pub sampling: Option<PipelineSamplePaneState>,
    /// The page of an application replaces the screen (`↵`).
    pub application_page: Option<crate::screens::application::ApplicationPage>,
    /// The places of the items.
    pub(super) layout: PipelineLayoutCache,
}

/// Records before and after an application, requested repeatedly.
#[derive(Debug, Clone, Default)]
pub struct PipelineSamplePaneState {
    /// The last request.
    pub request: Option<PipelineSampleRequest>,
    /// The application of the last response, and the records or the error.
    response: Option<(Arc<str>, Result<PipelineRecordSample, String>)>,
}

/// A request for records.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PipelineSampleRequest {
    /// The application.
    pub name: Arc<str>,
    /// When it was sent, in real time.
    pub at_ms: u64,
    /// The same in cluster time.
    pub cluster_ms: u64,
    /// Whether it has a response.
    pub has_response: bool,
}

impl PipelineSamplePaneState {
    /// The last response for an application.
    pub(crate) fn result_for(&self, name: &str) -> Option<&Result<PipelineRecordSample, String>> {
        self.response.as_ref().filter(|(of, _)| **of == *name).map(|(_, result)| result)
    }

    /// Takes the response to the last request.
    pub fn on_response(&mut self, reply: Reply) {
        let Some(request) = &mut self.request else { return };
        request.has_response = true;
        let result = match reply {
            Reply::Done { data, .. } => {
                serde_json::from_value(data.into_value()).map_err(|error| error.to_string())
            }
            Reply::Failed { reason, .. } => Err(reason),
        };
        self.response = Some((Arc::clone(&request.name), result));
    }
}

impl PipelinesScreen {
    /// Selects a row of the list, and so its item.
    pub(super) fn choose_row(&mut self, row: Option<&PipelineRowKey>) {
        self.chosen = row.map(|row| row.node.clone());
        self.list.selected = row.cloned();
    }

    /// The index of the row that stands for an item: the one that the user has selected, or else
    /// its first.
    pub(super) fn row_index(
        &self,
        rows: &[PipelineRowKey],
        node: &SelectablePipelineNode,
    ) -> Option<usize> {
        let selected = self.list.selected.as_ref().filter(|row| row.node == *node);
        let index = rows.iter().position(|row| Some(row) == selected);
        index.or_else(|| rows.iter().position(|row| row.node == *node))
    }

    /// The selected item: that of the user if it exists, else the bottleneck, else the first
    /// application.
    pub fn selected_node(&self, pipelines: &PipelineGraph) -> Option<SelectablePipelineNode> {
        let is_there = |node: &&SelectablePipelineNode| match node {
            SelectablePipelineNode::Application(name) => pipelines.application(name).is_some(),
            SelectablePipelineNode::Topic(name) => {
                pipelines.topics.iter().any(|topic| topic.name == *name)
            }
        };
        let slow = pipelines.bottleneck.as_ref().map(|slow| &slow.application);
        // An application with only topics of its own has no place in the graph.
        let has_shared_topic = |application: &&PipelineApplication| {
            application.reads.iter().chain(&application.writes).any(|edge| !edge.own)
        };
        let first = || {
            slow.or_else(|| {
                pipelines
                    .applications
                    .iter()
                    .find(has_shared_topic)
                    .map(|application| &application.name)
            })
        };
        self.chosen
            .as_ref()
            .filter(is_there)
            .cloned()
            .or_else(|| first().cloned().map(SelectablePipelineNode::Application))
    }
}
