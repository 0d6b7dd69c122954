//! Pipelines: the graph of applications and topics, derived from the requests of clients.
//!
//! Invariant: a pure function: the same input gives the same graph, in the same order.
//!
//! Not here: counting (`client_counters`), and drawing.

pub mod client_traffic;
mod first_fetches;
mod graph;
mod names;
#[cfg(test)]
mod tests;

pub use graph::{GroupTopicLag, PipelineConsumerGroup, PipelineGraphInput, build_pipelines};
pub(crate) use names::{application_of_client, is_default_client_id, is_observer_client};
