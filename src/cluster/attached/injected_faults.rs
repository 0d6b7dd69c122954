//! [`InjectedFaults`]: the faults that this program has injected into an attached cluster, and the
//! node commands, the confirmation and the restart that are under way.
//!
//! Not here: the commands that change this state (`faults`, `restart`, `node_actions`).

use super::node_command::{NodeAction, NodeCommand};
use super::node_faults::NodeFaults;
use kafkarium_base::format::format_duration;
use kafkarium_command::Command;
use kafkarium_faults::{Fault, FaultSet, Link};
use kafkarium_protocol::ids::{BrokerId, PartitionId};
use kafkarium_view::{BrokerState, FaultPrompt};
use std::collections::{BTreeMap, BTreeSet};

/// The header shows a node command that has been running for this long, in milliseconds.
const SLOW_COMMAND_MS: u64 = 2_000;
/// After a failed command, a node has to keep answering for this long to count as unharmed, in
/// milliseconds. A suspended broker and a dedicated controller are noticed only after timeouts of
/// several seconds.
const FAILED_COMMAND_GRACE_MS: u64 = 10_000;

/// The state of the restart that is running.
#[derive(Debug, Default)]
pub(super) struct RollingRestart {
    /// What it waits for, while it does.
    pub(super) progress: Option<String>,
    /// The partitions whose offsets are requested for the lag.
    pub(super) measured_partitions: Vec<PartitionId>,
    pub(super) is_cancelled: bool,
}

/// Whether the user has allowed the node command to run.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(super) enum Confirmation {
    #[default]
    NotAsked,
    Asking(FaultPrompt),
    Given,
}

/// The faults that this program has injected, and the means to inject them.
#[derive(Default)]
pub(super) struct InjectedFaults {
    pub(super) node_command: Option<NodeCommand>,
    /// No console is open, so the node command may use the terminal.
    pub(super) has_terminal: bool,
    pub(super) confirmation: Confirmation,
    pub(super) prompt_count: u64,
    pub(super) active: FaultSet,
    pub(super) nodes: NodeFaults,
    /// The links whose `cut` has failed. No client can see whether they are cut all the same.
    pub(super) unconfirmed_links: BTreeSet<Link>,
    /// The rolling restart that is running.
    pub(super) restart: Option<RollingRestart>,
    /// The node that a rolling restart had stopped, and not started again, when the user left.
    pub(super) interrupted_restart: Option<BrokerId>,
    /// The node command has been called at least once.
    pub(super) has_run: bool,
    /// The node commands that are running, each with its start in milliseconds.
    pub(super) running: BTreeMap<BrokerId, (NodeAction, u64)>,
    /// The commands that revert the last ones, the newest last.
    pub(super) undo: Vec<Command>,
}

impl InjectedFaults {
    /// The fault that waits for the user's confirmation.
    pub(super) fn prompt(&self) -> Option<&FaultPrompt> {
        if let Confirmation::Asking(prompt) = &self.confirmation { Some(prompt) } else { None }
    }

    /// Lets the fault that waits for its confirmation fail.
    pub(super) fn withdraw_prompt(&mut self) {
        if self.prompt().is_some() {
            self.confirmation = Confirmation::NotAsked;
        }
    }

    /// The state of each node that the node command has acted on, for the time in which it does not
    /// answer.
    pub(super) fn known_states(&self, now_ms: u64) -> BTreeMap<BrokerId, BrokerState> {
        let mut states = self.nodes.known_states();

        // Some commands return only when the node is ready. One that fails at once has started
        // nothing.
        for (node, (action, since_ms)) in &self.running {
            if matches!(action, NodeAction::Start(_)) && now_ms >= since_ms + SLOW_COMMAND_MS {
                states.insert(*node, BrokerState::Starting);
            }
        }
        states
    }

    /// The notice about a node command that takes long.
    pub(super) fn slow_command_notice(&self, now_ms: u64) -> Option<String> {
        let (action, since_ms) = self.running.values().min_by_key(|(_, since_ms)| *since_ms)?;
        let took_ms = now_ms.saturating_sub(*since_ms);
        let took = format_duration(took_ms / 1_000 * 1_000);
        (took_ms >= SLOW_COMMAND_MS)
            .then(|| format!("{} {} has been running for {took}", action.verb(), action.node()))
    }

    /// What has to end before the active faults are known, each as the object of a sentence.
    pub(super) fn pending(&self, now_ms: u64) -> Vec<String> {
        let mut pending = Vec::new();
        for (action, _) in self.running.values() {
            pending.push(format!("the node command for `{} {}`", action.verb(), action.node()));
        }
        for (node, since_ms) in self.nodes.unconfirmed() {
            if now_ms < since_ms + FAILED_COMMAND_GRACE_MS {
                pending.push(format!("the effect of the failed command on node {node}"));
            }
        }
        pending
    }

    pub(super) fn cut_links(&self) -> Vec<Link> {
        let link =
            |fault: &Fault| if let Fault::Link(link, _) = fault { Some(*link) } else { None };
        self.active.injected().filter_map(link).collect()
    }
}
