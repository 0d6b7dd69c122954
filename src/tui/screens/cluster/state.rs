//! The state of the Cluster screen.

use crate::list::ListState;
use kafkarium_observer::view::{BrokerId, PartitionName, PartitionRowOrder};
use std::collections::BTreeSet;
use std::sync::Arc;

/// The length of the timeline at the start, in milliseconds.
pub const WINDOW_MS: u64 = 60_000;

/// The pane that gets the keys.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum ClusterPane {
    /// Brokers and partitions.
    #[default]
    Matrix,
    Timeline,
}

/// The state of the Cluster screen: the selected partition, broker and event, the order of the rows, and the
/// timeline.
#[derive(Debug, Clone)]
pub struct ClusterScreen {
    pub list: ListState<PartitionName>,
    /// The user has selected the partition.
    pub is_chosen: bool,
    /// Kafka's own topics with a row for each partition.
    pub expanded_topics: BTreeSet<Arc<str>>,
    /// The broker of the selected column.
    pub broker: Option<BrokerId>,
    pub sort: PartitionRowOrder,
    /// Every row for partitions (`z`).
    pub dense: bool,
    /// Length of the timeline.
    pub window_ms: u64,
    /// The pane that gets the keys.
    pub pane: ClusterPane,
    /// The selected event.
    pub event: Option<u64>,
}

impl Default for ClusterScreen {
    fn default() -> ClusterScreen {
        ClusterScreen {
            list: ListState::default(),
            is_chosen: false,
            expanded_topics: BTreeSet::new(),
            broker: None,
            sort: PartitionRowOrder::default(),
            dense: false,
            window_ms: WINDOW_MS,
            pane: ClusterPane::default(),
            event: None,
        }
    }
}

impl ClusterScreen {
    /// Gives the keys back to the partitions. Until then `w` explains the selected event.
    pub fn focus_partitions(&mut self) {
        (self.pane, self.event) = (ClusterPane::Matrix, None);
    }
}
