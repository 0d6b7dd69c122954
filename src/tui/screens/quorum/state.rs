//! The state of the Quorum screen. The selected voter is the broker of the Cluster screen.

/// The state of the Quorum screen: whether its list shows votes or metadata records.
#[derive(Debug, Clone, Copy, Default)]
pub struct QuorumScreen {
    /// The list shows votes, not records.
    pub shows_votes: bool,
}
