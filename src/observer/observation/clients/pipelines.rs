//! The applications that write and read topics, from an observer's data.
//!
//! Not here: how clients become applications (`observer/pipelines`).

use super::super::Observer;
use crate::client_counters::ConnectionTrafficReport;
use crate::pipelines::client_traffic::{LocalProcess, ObservedClientTraffic};
use crate::pipelines::{PipelineGraphInput, build_pipelines};
use kafkarium_protocol::ids::ConnectionId;
use kafkarium_view::PipelineGraph;

/// The period over which rates are averaged, in milliseconds.
const RATE_WINDOW_MS: u64 = 1_000;

impl Observer {
    /// Applies the brokers' counts of their clients since the last call. `process_of` finds the process of a connection.
    pub fn apply_client_counts(
        &mut self,
        connections: &[ConnectionTrafficReport],
        process_of: impl Fn(ConnectionId) -> Option<LocalProcess>,
    ) {
        self.flows.forget_deleted_groups(self.groups.len(), |group| self.groups.contains(group));
        self.flows.apply_counts(connections, process_of, &self.time);
    }

    /// Replaces the counts of clients by those of another observer.
    pub fn set_client_traffic(&mut self, flows: ObservedClientTraffic) {
        self.flows = flows;
    }

    /// Whether clients have been counted for long enough to know their rates.
    pub fn has_client_rates(&self) -> bool {
        self.flows.counted_since_ms().is_some_and(|since_ms| since_ms + RATE_WINDOW_MS <= self.time.at_ms)
    }

    /// The applications and their topics, with this many samples in each history.
    pub fn pipeline_graph(&self, samples: usize) -> PipelineGraph {
        let groups = self.groups.pipeline_group_inputs(self.time.at_ms, &self.group_data_source());
        let topic = |name: &str| self.partitions.pipeline_topic(name, samples);
        build_pipelines(&PipelineGraphInput {
            moment: self.time,
            flows: &self.flows,
            image: &self.image,
            groups: &groups,
            topic: &topic,
            samples,
        })
    }
}
