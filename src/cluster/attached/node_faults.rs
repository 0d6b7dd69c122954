//! What the node command has done to each node, as far as is known.
//!
//! Invariant: a node that this program may have taken down is remembered until it answers again,
//! also if a command has failed.
//!
//! Not here: running the command (`node_actions`).

use super::node_command::NodeAction;
use kafkarium_faults::{BrokerExit, Fault};
use kafkarium_protocol::ids::BrokerId;
use kafkarium_view::BrokerState;
use std::collections::BTreeMap;

/// How long the cluster may take to show that a node is down, or is back, in milliseconds.
pub(super) const NODE_STATE_TIMEOUT_MS: u64 = 90_000;

/// The last thing that the node command has done to a node.
#[derive(Debug, Clone, PartialEq, Eq)]
enum NodeStatus {
    /// The command of this fault is running, has succeeded, or has failed after the node went down.
    Down(Fault),
    /// The command of this fault has failed, and the node still answers. It may be about to go down
    /// all the same.
    Unconfirmed(Fault),
    /// The command that starts or resumes it has succeeded, and it does not answer yet. It has this
    /// fault, if this program took it down.
    Recovering(Option<Fault>),
    /// It has this fault, and a start has not brought it back.
    NotRecovered(Fault),
}

/// What the cluster shows of a node.
#[derive(Debug, Clone, Copy)]
pub(super) struct NodeObservation {
    pub(super) is_responsive: bool,
    /// It has answered again after an outage, since the node command last ran for it.
    pub(super) has_returned: bool,
    /// It cannot answer, because other nodes that are down leave the cluster without a controller.
    pub(super) awaits_quorum: bool,
}

/// The status of each node that has one, and since when, in milliseconds.
#[derive(Debug, Default)]
pub(super) struct NodeFaults(BTreeMap<BrokerId, (NodeStatus, u64)>);

/// The fault that an action injects; `None`: it ends one, or is about a link.
pub(super) fn fault_of(action: NodeAction) -> Option<Fault> {
    match action {
        NodeAction::Kill(node) => Some(Fault::Down(node, BrokerExit::Killed)),
        NodeAction::Stop(node) => Some(Fault::Down(node, BrokerExit::Stopped)),
        NodeAction::Suspend(node) => Some(Fault::Suspended(node)),
        NodeAction::Resume(_)
        | NodeAction::Start(_)
        | NodeAction::Cut { .. }
        | NodeAction::Heal { .. } => None,
    }
}

impl NodeFaults {
    fn status(&self, node: BrokerId) -> Option<&NodeStatus> {
        self.0.get(&node).map(|(status, _)| status)
    }

    /// The fault that keeps a node down.
    pub(super) fn fault(&self, node: BrokerId) -> Option<&Fault> {
        match self.status(node)? {
            NodeStatus::Down(fault) | NodeStatus::NotRecovered(fault) => Some(fault),
            NodeStatus::Unconfirmed(_) | NodeStatus::Recovering(_) => None,
        }
    }

    /// The nodes that are down, each with its fault.
    pub(super) fn down(&self) -> impl Iterator<Item = (BrokerId, &Fault)> {
        self.0.keys().filter_map(|node| Some((*node, self.fault(*node)?)))
    }

    /// The nodes that were started or resumed, and do not answer yet.
    pub(super) fn recovering(&self) -> impl Iterator<Item = BrokerId> {
        self.0
            .keys()
            .copied()
            .filter(|node| matches!(self.status(*node), Some(NodeStatus::Recovering(_))))
    }

    /// The nodes that still answer after a command that should take them down has failed, each with
    /// the time of that failure.
    pub(super) fn unconfirmed(&self) -> impl Iterator<Item = (BrokerId, u64)> {
        let unconfirmed =
            self.0.iter().filter(|(_, (status, _))| matches!(status, NodeStatus::Unconfirmed(_)));
        unconfirmed.map(|(node, (_, since_ms))| (*node, *since_ms))
    }

    /// The state of each node for the time in which it does not answer.
    pub(super) fn known_states(&self) -> BTreeMap<BrokerId, BrokerState> {
        let state = |status: &NodeStatus| match status {
            NodeStatus::Down(Fault::Suspended(_)) => Some(BrokerState::Suspended),
            NodeStatus::Down(Fault::Down(_, BrokerExit::Stopped)) => Some(BrokerState::Stopped),
            NodeStatus::Down(_) => Some(BrokerState::Killed),
            NodeStatus::Recovering(Some(Fault::Suspended(_))) => None,
            NodeStatus::Recovering(_) => Some(BrokerState::Starting),
            NodeStatus::Unconfirmed(_) | NodeStatus::NotRecovered(_) => None,
        };
        self.0.iter().filter_map(|(node, (status, _))| Some((*node, state(status)?))).collect()
    }

    /// Notes that the command of a fault begins. The node can go silent before it has ended.
    pub(super) fn set_down(&mut self, node: BrokerId, fault: Fault, now_ms: u64) {
        self.0.insert(node, (NodeStatus::Down(fault), now_ms));
    }

    /// Notes that the command of a fault may have had no effect.
    pub(super) fn set_unconfirmed(&mut self, node: BrokerId, fault: Fault, now_ms: u64) {
        self.0.insert(node, (NodeStatus::Unconfirmed(fault), now_ms));
    }

    /// Notes that a node was down before the failed command of a fault, so this program is not the
    /// cause.
    pub(super) fn forget(&mut self, node: BrokerId) {
        self.0.remove(&node);
    }

    /// Notes that a node was started or resumed.
    pub(super) fn set_recovering(&mut self, node: BrokerId, now_ms: u64) {
        self.0.insert(node, (NodeStatus::Recovering(self.fault(node).cloned()), now_ms));
    }

    /// Notes that the command that starts a node has failed.
    pub(super) fn set_not_recovered(&mut self, node: BrokerId, now_ms: u64) {
        if let Some(fault @ Fault::Down(..)) = self.fault(node).cloned() {
            self.0.insert(node, (NodeStatus::NotRecovered(fault), now_ms));
        }
    }

    /// Applies what the cluster shows. `observe` returns `None` for a node whose command is
    /// running.
    pub(super) fn update(
        &mut self,
        now_ms: u64,
        observe: impl Fn(BrokerId) -> Option<NodeObservation>,
    ) {
        self.0.retain(|node, (status, since_ms)| {
            let Some(observed) = observe(*node) else { return true };
            let is_overdue = now_ms >= *since_ms + NODE_STATE_TIMEOUT_MS;

            match status {
                // It may be back without our help, for example by its service manager.
                NodeStatus::Down(_) => return !observed.has_returned,
                NodeStatus::Unconfirmed(fault) if !observed.is_responsive => {
                    *status = NodeStatus::Down(fault.clone())
                }
                NodeStatus::Unconfirmed(_) => return !is_overdue,
                NodeStatus::Recovering(_) | NodeStatus::NotRecovered(_)
                    if observed.is_responsive =>
                {
                    return false;
                }
                NodeStatus::Recovering(_) if observed.awaits_quorum => *since_ms = now_ms,
                NodeStatus::Recovering(Some(fault)) if is_overdue => {
                    *status = NodeStatus::NotRecovered(fault.clone())
                }
                NodeStatus::Recovering(_) => return !is_overdue,
                NodeStatus::NotRecovered(_) => {}
            }
            true
        });
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const NODE: BrokerId = BrokerId(2);
    const KILLED: Fault = Fault::Down(NODE, BrokerExit::Killed);
    const SILENT: NodeObservation =
        NodeObservation { is_responsive: false, has_returned: false, awaits_quorum: false };
    const ANSWERS: NodeObservation = NodeObservation { is_responsive: true, ..SILENT };

    #[test]
    fn a_node_that_goes_down_after_a_failed_command_is_listed_unless_that_was_long_ago() {
        for (silent_from_ms, expected) in
            [(5_000, Some(&KILLED)), (NODE_STATE_TIMEOUT_MS + 1, None)]
        {
            let mut nodes = NodeFaults::default();
            nodes.set_unconfirmed(NODE, KILLED, 0);
            nodes.update(silent_from_ms - 1, |_| Some(ANSWERS));
            assert_eq!(nodes.fault(NODE), None);

            nodes.update(silent_from_ms, |_| Some(SILENT));
            assert_eq!(nodes.fault(NODE), expected);
        }
    }

    #[test]
    fn a_started_node_is_starting_until_it_answers_or_is_overdue() {
        let mut nodes = NodeFaults::default();
        nodes.set_down(NODE, KILLED, 0);
        nodes.set_recovering(NODE, 0);
        nodes.update(NODE_STATE_TIMEOUT_MS, |_| {
            Some(NodeObservation { awaits_quorum: true, ..SILENT })
        });
        assert_eq!(
            (nodes.known_states().get(&NODE), nodes.fault(NODE)),
            (Some(&BrokerState::Starting), None)
        );

        nodes.update(2 * NODE_STATE_TIMEOUT_MS, |_| Some(SILENT));
        assert_eq!((nodes.known_states().get(&NODE), nodes.fault(NODE)), (None, Some(&KILLED)));

        nodes.update(3 * NODE_STATE_TIMEOUT_MS, |_| Some(ANSWERS));
        assert_eq!(nodes.down().count(), 0);
    }
}
