//! The applications that write and read topics, from an observer's data.
//!
//! Not here: how clients become applications (`observer/pipelines`).

use super::ClientReader;
use crate::pipelines::{PipelineConsumerGroup, PipelineGraphInput, build_pipelines};
use kafkarium_view::PipelineGraph;

impl ClientReader<'_> {
    /// The applications and their topics, with this many samples in each history.
    pub(crate) fn pipeline_graph(&self, samples: usize) -> PipelineGraph {
        self.pipeline_graph_with(None, samples)
    }

    /// The same with a group, even if that has no members.
    pub(crate) fn pipeline_graph_with(&self, group: Option<&str>, samples: usize) -> PipelineGraph {
        let mut groups = self.groups.pipeline_group_inputs(self.time.at_ms, &self.group_lookups());
        PipelineConsumerGroup::include_requested(&mut groups, group);

        let topic = |name: &str| self.partitions.pipeline_topic(name, samples);
        build_pipelines(&PipelineGraphInput {
            moment: self.time,
            flows: self.traffic,
            image: self.image,
            groups: &groups,
            topic: &topic,
            samples,
        })
    }
}
