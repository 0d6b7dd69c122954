//! The state of the Quorum screen. The selected voter is the broker of the Cluster screen.

use crate::model::Model;
use kafkarium_view::{BrokerId, QuorumMemberView, QuorumState, QuorumView};

/// The state of the Quorum screen: whether its list shows votes or metadata records.
#[derive(Debug, Clone, Copy, Default)]
pub struct QuorumScreen {
    /// The list shows votes, not records.
    pub shows_votes: bool,
}

/// Whether any member has reported its state. Until then the screen has no cards.
pub(super) fn has_reports(quorum: &QuorumView) -> bool {
    quorum.replicas.iter().any(|replica| replica.state != QuorumState::Unknown)
}

pub(super) fn voters(quorum: &QuorumView) -> impl Iterator<Item = &QuorumMemberView> {
    quorum.replicas.iter().filter(|replica| replica.is_voter)
}

/// The voter whose card is highlighted. There is none until a view has the quorum, or while the
/// selected broker is an observer.
pub(crate) fn selected_voter(model: &Model) -> Option<BrokerId> {
    let quorum = model.view.quorum.as_deref().filter(|quorum| has_reports(quorum))?;
    model.cluster.broker.filter(|id| voters(quorum).any(|voter| voter.broker == *id))
}
