//! Calls the node command for single actions, notes their results, and waits until the cluster
//! shows their effects.
//!
//! Invariants: each node has one command at a time, and no fault begins after the user has left.
//!
//! Not here: which actions a command takes (`faults`, `restart`), and the process of the shell
//! (`node_command`).

use super::change_log::CLOSED_REFUSAL;
use super::handle::AttachedCluster;
use super::node_command::{NodeAction, NodeCommand, NodeCommandError};
use super::node_faults::{NODE_STATE_TIMEOUT_MS, fault_of};
use super::observer_state::AttachedObserverState;
use kafkarium_command::{ClusterPredicate, Command, Reply};
use kafkarium_faults::Fault;
use kafkarium_protocol::ids::BrokerId;
use serde_json::json;
use std::time::Duration;

/// How long the node command may take in the console. A JVM on a busy machine starts slowly.
pub(super) const NODE_COMMAND_TIMEOUT: Duration = Duration::from_mins(3);
/// How long the cluster may take to show that a node is down, or is back.
const NODE_STATE_TIMEOUT: Duration = Duration::from_millis(NODE_STATE_TIMEOUT_MS);

/// A call of the node command that is listed as running.
pub(super) struct NodeCommandCall {
    command: NodeCommand,
    action: NodeAction,
    has_terminal: bool,
}

impl AttachedCluster {
    /// Runs the node command for each action, and then waits until the cluster shows the effects.
    /// Nodes start together, because one alone may have no quorum, and then would not answer.
    pub(super) fn change_processes(&self, actions: &[NodeAction]) -> Result<(), String> {
        self.for_each_action(actions, |action| {
            self.change_process(action)?;
            self.wait_for_node(action.node(), fault_of(action))
        })
    }

    /// Checks that all actions fit the states of their nodes, and then runs `step` for all of them
    /// at the same time.
    pub(super) fn for_each_action(
        &self,
        actions: &[NodeAction],
        step: impl Fn(NodeAction) -> Result<(), String> + Sync,
    ) -> Result<(), String> {
        actions.iter().try_for_each(|action| self.check_process_state(*action))?;

        std::thread::scope(|scope| {
            let threads: Vec<_> =
                actions.iter().map(|action| scope.spawn(|| step(*action))).collect();
            let errors: Vec<String> = threads
                .into_iter()
                .filter_map(|thread| thread.join().expect("it does not panic").err())
                .collect();
            if errors.is_empty() { Ok(()) } else { Err(errors.join("; ")) }
        })
    }

    /// Refuses an action that does not fit the state of its node, such as starting one that runs.
    fn check_process_state(&self, action: NodeAction) -> Result<(), String> {
        let observed = self.inner.lock_state();
        let node = action.node();
        let problem = match (action, observed.faults.nodes.fault(node)) {
            (NodeAction::Start(_), Some(Fault::Suspended(_))) => {
                "is suspended: `resume` continues it"
            }
            (NodeAction::Start(_), None) if observed.is_responsive(node) => "runs already",
            (NodeAction::Resume(_), Some(Fault::Down(..))) => "is not suspended",
            (NodeAction::Resume(_), None) if observed.is_responsive(node) => "is not suspended",
            (NodeAction::Suspend(_) | NodeAction::Stop(_), Some(Fault::Suspended(_))) => {
                "is suspended"
            }
            (
                NodeAction::Kill(_) | NodeAction::Stop(_) | NodeAction::Suspend(_),
                Some(Fault::Down(..)),
            ) => "is down already",
            _ => return Ok(()),
        };
        Err(format!("broker {node} {problem}"))
    }

    /// Runs the node command for a process, and notes its result.
    pub(super) fn change_process(&self, action: NodeAction) -> Result<(), String> {
        let node = action.node();
        let fault = fault_of(action);
        if fault.is_some() {
            self.refresh_log_ends(node);
        }

        let call = self.begin_node_command(action, |observed| {
            let before = (observed.faults.nodes.fault(node).cloned(), observed.is_responsive(node));
            observed.feed.forget_return(node);
            if let Some(fault) = fault.clone() {
                observed.faults.nodes.set_down(node, fault, self.inner.now_ms());
            }
            before
        });
        let (call, (earlier_fault, was_responsive)) =
            call.map_err(|error| describe_error(action, &error))?;

        let result = self.finish_node_command(call, |observed, result| {
            let now_ms = self.inner.now_ms();
            let nodes = &mut observed.faults.nodes;
            match (result, fault, earlier_fault) {
                (Ok(()), None, _) => nodes.set_recovering(node, now_ms),
                (Err(_), None, _) => nodes.set_not_recovered(node, now_ms),
                (Ok(()) | Err(NodeCommandError::TimedOut), Some(_), _) => {}
                (Err(_), Some(_), Some(earlier)) => nodes.set_down(node, earlier, now_ms),
                // The connection to the node's machine can break after the signal was sent.
                (Err(_), Some(fault), None) if was_responsive => {
                    nodes.set_unconfirmed(node, fault, now_ms)
                }
                (Err(_), Some(_), None) => nodes.forget(node),
            }
        });
        self.request_refresh();
        result.map_err(|error| describe_error(action, &error))
    }

    /// Registers a call of the node command, and runs `before` under the same lock. Each node has
    /// one command at a time.
    pub(super) fn begin_node_command<T>(
        &self,
        action: NodeAction,
        before: impl FnOnce(&mut AttachedObserverState) -> T,
    ) -> Result<(NodeCommandCall, T), NodeCommandError> {
        let mut observed = self.inner.lock_state();
        let is_fault = fault_of(action).is_some() || matches!(action, NodeAction::Cut { .. });
        if is_fault && observed.change_log.is_closed {
            return Err(NodeCommandError::Closed);
        }
        if observed.poll_status.attached.replacement.is_some() {
            return Err(NodeCommandError::ClusterReplaced);
        }
        if let Some((other, _)) = observed.faults.running.get(&action.node()) {
            return Err(NodeCommandError::Busy(*other));
        }

        let faults = &mut observed.faults;
        faults.running.insert(action.node(), (action, self.inner.now_ms()));
        faults.has_run = true;
        let call = NodeCommandCall {
            command: faults.node_command.clone().expect("the caller has checked it"),
            action,
            has_terminal: faults.has_terminal,
        };
        Ok((call, before(&mut observed)))
    }

    /// Runs a registered call. `after` notes the result under the lock that ends the call, so that
    /// a list of faults has one or the other.
    pub(super) fn finish_node_command(
        &self,
        call: NodeCommandCall,
        after: impl FnOnce(&mut AttachedObserverState, &Result<(), NodeCommandError>),
    ) -> Result<(), NodeCommandError> {
        let timeout = (!call.has_terminal).then_some(NODE_COMMAND_TIMEOUT);
        let result = call.command.run(call.action, timeout);

        let mut observed = self.inner.lock_state();
        observed.faults.running.remove(&call.action.node());
        after(&mut observed, &result);
        result
    }

    /// Waits until the cluster shows that a node with a new fault does not answer, or that one
    /// without it does.
    pub(super) fn wait_for_node(&self, node: BrokerId, fault: Option<Fault>) -> Result<(), String> {
        let has_effect = |observed: &mut AttachedObserverState| match fault {
            Some(_) => !observed.is_responsive(node) || observed.change_log.is_closed,
            None => observed.is_responsive(node) || observed.awaits_quorum(),
        };
        if self.inner.wait_until(NODE_STATE_TIMEOUT, has_effect) {
            return Ok(());
        }

        let state = match fault {
            Some(fault) => {
                self.inner.lock_state().faults.nodes.set_unconfirmed(
                    node,
                    fault,
                    self.inner.now_ms(),
                );
                "still answers"
            }
            None => "does not answer",
        };
        let waited_s = NODE_STATE_TIMEOUT.as_secs();
        Err(format!("the node command has succeeded, but broker {node} {state} after {waited_s} s"))
    }

    /// Requests the log end offsets of a broker once more: the console shows them while it is down,
    /// and cannot ask for them then.
    fn refresh_log_ends(&self, broker: BrokerId) {
        let observed = self.inner.lock_state();
        let image = observed.observer.metadata_image();
        let hosted = image.partitions().find(|(_, topic, state)| {
            state.replicas.contains(&broker) && !kafkarium_view::is_internal(&topic.name)
        });
        let condition = hosted.map(|(id, topic, _)| {
            format!("log-end {}-{} on {broker} >= 0", topic.name, id.partition)
        });
        let answers = observed.is_responsive(broker);
        drop(observed);

        if answers
            && let Some(text) = condition
            && let Ok(predicate) = text.parse::<ClusterPredicate>()
        {
            self.execute_command(Command::Expect { predicate });
        }
    }

    /// The action that brings a node back.
    pub(super) fn recovery_action(&self, node: BrokerId) -> NodeAction {
        match self.inner.lock_state().faults.nodes.fault(node) {
            Some(Fault::Suspended(_)) => NodeAction::Resume(node),
            _ => NodeAction::Start(node),
        }
    }
}

/// The reply of a command that has acted on these nodes.
pub(super) fn done_on(text: &str, nodes: &[BrokerId]) -> Reply {
    Reply::success_with_data(
        text,
        json!({ "brokers": Vec::from_iter(nodes.iter().map(|id| id.0)) }),
    )
}

pub(super) fn describe_error(action: NodeAction, error: &NodeCommandError) -> String {
    let call = format!("the node command for `{} {}`", action.verb(), action.node());
    match error {
        NodeCommandError::Failed(reason) => format!("{call} failed: {reason}"),
        NodeCommandError::TimedOut => {
            format!(
                "{call} was ended after {} s, and its effect is unknown",
                NODE_COMMAND_TIMEOUT.as_secs()
            )
        }
        NodeCommandError::Closed => CLOSED_REFUSAL.to_owned(),
        NodeCommandError::ClusterReplaced => {
            format!("{call} has not run, because another cluster has replaced this one")
        }
        NodeCommandError::Busy(other) => {
            format!(
                "{call} cannot run yet: that for `{} {}` is still running",
                other.verb(),
                other.node()
            )
        }
    }
}
