//! The applications that write and read topics, from an observer's data.
//!
//! Not here: how clients become applications (`observer/pipelines`).

use super::super::Observer;
use crate::client_counters::ConnectionReport;
use crate::pipelines::client_traffic::{ClientTraffic, LocalProcess};
use crate::pipelines::{GraphInput, build_pipelines};
use crate::view::Pipelines;
use kafkarium_protocol::ids::ConnectionId;

/// The period over which rates are averaged, in milliseconds.
const RATES_MS: u64 = 1_000;

impl Observer {
    /// Takes in the brokers' counts of their clients since the last call. `process_of` finds the process of a connection.
    pub fn apply_client_counts(
        &mut self,
        connections: &[ConnectionReport],
        process_of: impl Fn(ConnectionId) -> Option<LocalProcess>,
    ) {
        self.flows.apply_counts(connections, process_of, &self.moment);
    }

    /// Replaces the counts of clients by those of another observer.
    pub fn set_client_traffic(&mut self, flows: ClientTraffic) {
        self.flows = flows;
    }

    /// Whether clients have been counted for long enough to know their rates.
    pub fn has_client_rates(&self) -> bool {
        self.flows.counted_since_ms().is_some_and(|since_ms| since_ms + RATES_MS <= self.moment.at_ms)
    }

    /// The applications and their topics, with this many samples in each history.
    pub fn pipelines(&self, samples: usize) -> Pipelines {
        let groups = self.groups.pipeline_inputs(&self.group_context());
        let topic = |name: &str| self.partitions.topic_flow(name, samples);
        build_pipelines(&GraphInput {
            moment: self.moment,
            flows: &self.flows,
            image: &self.image,
            groups: &groups,
            topic: &topic,
            samples,
        })
    }
}
