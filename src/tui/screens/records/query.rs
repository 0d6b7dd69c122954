//! The query of the Records screen: which records it lists, and where it begins.

use kafkarium_view::{TailStart, TopicTailRequest};

/// Where the list begins.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum RecordsStart {
    /// At the newest record, with the older ones below it.
    Newest,
    /// At the oldest record, because there is a condition.
    Search,
    /// At a position that the user has chosen. Records before it are read only on request.
    At(TailStart),
}

/// What the user has asked for.
#[derive(Debug, Clone)]
pub struct RecordsQuery {
    /// The topic, its partitions and the filter. Each tail has its own start and direction.
    pub request: TopicTailRequest,
    /// The condition, as the user typed it.
    pub condition: String,
    pub start: RecordsStart,
}
