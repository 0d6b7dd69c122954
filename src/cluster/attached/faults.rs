//! The faults of an attached cluster: those of nodes and links, through the node command, and those
//! of the program's own consumers.
//!
//! Invariants: the node command runs only after the user has confirmed the cluster's name, and
//! injects no fault after the user has left. A fault is listed from the moment that its command
//! starts, and stays listed if that command hangs or fails after it has had its effect.
//!
//! Not here: how the command is run (`node_command`), rolling restarts (`restart`), and how the
//! user is asked (`tui`, `cli`).

use super::consent::{CLOSED_REFUSAL, ChangePermission};
use super::handle::AttachedCluster;
use super::node_command::{NodeAction, NodeCommand, NodeCommandError};
use super::node_faults::{NODE_STATE_TIMEOUT_MS, NodeFaults, NodeObservation, fault_of};
use super::observer_state::AttachedObserverState;
use super::restart::RollingRestart;
use kafkarium_base::format::format_duration;
use kafkarium_base::time::Instant;
use kafkarium_command::{
    BrokerSelector, ClusterPredicate, Command, ConsumeCommand, LinkFaultCommand, Reply, parse_line,
};
use kafkarium_faults::{
    CLIENTS, Fault, FaultCategory, FaultEdit, FaultId, FaultSet, FaultTarget, Link, LinkFault,
    LinkFaultTable, fault_edits,
};
use kafkarium_protocol::ids::BrokerId;
use kafkarium_view::{BrokerState, FaultPrompt};
use kafkarium_workload::commands::{WorkloadLauncher, execute_consume};
use serde_json::json;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

/// How long the node command may take in the console. A JVM on a busy machine starts slowly.
const NODE_COMMAND_TIMEOUT: Duration = Duration::from_secs(180);
/// The header shows a node command that has been running for this long, in milliseconds.
const SLOW_COMMAND_MS: u64 = 2_000;
/// How long the cluster may take to show that a node is down, or is back.
const NODE_STATE_TIMEOUT: Duration = Duration::from_millis(NODE_STATE_TIMEOUT_MS);
/// After a failed command, a node has to keep answering for this long to count as unharmed, in
/// milliseconds. A suspended broker and a dedicated controller are noticed only after timeouts of
/// several seconds.
const FAILED_COMMAND_GRACE_MS: u64 = 10_000;
/// How long a fault waits for the user's confirmation.
const CONFIRMATION_TIMEOUT: Duration = Duration::from_secs(600);
/// How many commands `undo` can revert.
const UNDO_DEPTH_MAX: usize = 100;

/// Whether the user has allowed the node command to run.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
enum Confirmation {
    #[default]
    NotAsked,
    Asking(FaultPrompt),
    Given,
}

/// A call of the node command that is listed as running.
struct NodeCommandCall {
    command: NodeCommand,
    action: NodeAction,
    has_terminal: bool,
}

/// The faults that this program has injected, and the means to inject them.
#[derive(Default)]
pub(super) struct InjectedFaults {
    pub(super) node_command: Option<NodeCommand>,
    /// No console is open, so the node command may use the terminal.
    has_terminal: bool,
    confirmation: Confirmation,
    prompt_count: u64,
    active: FaultSet,
    pub(super) nodes: NodeFaults,
    /// The links whose `cut` has failed. No client can see whether they are cut all the same.
    unconfirmed_links: BTreeSet<Link>,
    /// The rolling restart that is running.
    pub(super) restart: Option<RollingRestart>,
    /// The node that a rolling restart had stopped, and not started again, when the user left.
    pub(super) interrupted_restart: Option<BrokerId>,
    /// The node command has been called at least once.
    has_run: bool,
    /// The node commands that are running, each with its start in milliseconds.
    running: BTreeMap<BrokerId, (NodeAction, u64)>,
    /// The commands that revert the last ones, the newest last.
    undo: Vec<Command>,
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
    fn known_states(&self, now_ms: u64) -> BTreeMap<BrokerId, BrokerState> {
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

    /// See [`AttachedCluster::pending_node_commands`].
    fn pending(&self, now_ms: u64) -> Vec<String> {
        let running = self.running.values().map(|(action, _)| {
            format!("the node command for `{} {}`", action.verb(), action.node())
        });
        let failed = self
            .nodes
            .unconfirmed()
            .filter(|(_, since_ms)| now_ms < since_ms + FAILED_COMMAND_GRACE_MS);
        running
            .chain(
                failed.map(|(node, _)| format!("the effect of the failed command on node {node}")),
            )
            .collect()
    }

    fn cut_links(&self) -> Vec<Link> {
        let link =
            |fault: &Fault| if let Fault::Link(link, _) = fault { Some(*link) } else { None };
        self.active.injected().filter_map(link).collect()
    }
}

/// Whether the node command executes a command, if there is one that offers it.
pub(super) fn is_node_fault(command: &Command) -> bool {
    matches!(
        command,
        Command::Kill { .. }
            | Command::Stop { .. }
            | Command::Suspend { .. }
            | Command::Resume { .. }
            | Command::Start { .. }
            | Command::Restart { .. }
            | Command::Link(LinkFaultCommand::Cut { .. } | LinkFaultCommand::Heal { .. })
            | Command::Heal
            | Command::Undo { .. }
    )
}

/// Why a node command cannot execute one of the commands of [`is_node_fault`].
pub(super) fn node_fault_refusal(
    command: &Command,
    node_command: &NodeCommand,
) -> Option<&'static str> {
    let Command::Link(link) = command else { return None };
    let has_clients = link
        .link_selector()
        .directed_links()
        .into_iter()
        .any(|(from, to)| from == CLIENTS || to == CLIENTS);

    if !node_command.cuts_links() {
        return Some("the node command has no {peer}, so it does not offer to cut links");
    }
    has_clients.then_some("a node command only cuts the links between nodes")
}

impl AttachedObserverState {
    /// Updates the faults of nodes from what the cluster shows, and passes all active faults to the
    /// observer.
    pub(super) fn refresh_faults(&mut self, now_ms: u64) {
        let now = Instant::from_millis(now_ms);
        let awaits_quorum = self.awaits_quorum();
        let faults = &mut self.faults;

        faults.nodes.update(now_ms, |node| {
            let is_responsive = self.feed.state_of(node).is_some_and(BrokerState::is_responsive);
            let has_returned = self.feed.has_returned(node);
            (!faults.running.contains_key(&node)).then_some(NodeObservation {
                is_responsive,
                has_returned,
                awaits_quorum,
            })
        });

        faults
            .active
            .set_observed(faults.nodes.down().map(|(_, fault)| fault.clone()).collect(), now);
        self.observer.set_faults(faults.active.list(&LinkFaultTable::default(), now));
        self.observer.set_machine_notice(faults.slow_command_notice(now_ms));
        self.feed.known_states = faults.known_states(now_ms);
    }

    pub(super) fn is_responsive(&self, node: BrokerId) -> bool {
        self.feed.state_of(node).is_some_and(BrokerState::is_responsive)
    }

    /// Whether nodes that the node command has taken down may be why there is no controller.
    /// Without one no broker starts, and no dedicated controller is reported.
    fn awaits_quorum(&self) -> bool {
        self.coverage.lacks_controller && self.faults.nodes.down().next().is_some()
    }
}

impl AttachedCluster {
    /// Lets commands stop and start nodes with a node command, once the user has confirmed that.
    /// `has_terminal`: no console is open, so the command may use the terminal, and has no timeout.
    /// It has no effect on a cluster that may not be changed.
    pub fn use_node_command(&self, node_command: NodeCommand, has_terminal: bool) {
        if self.inner.options.permission != ChangePermission::ReadOnly {
            let faults = &mut self.inner.lock_state().faults;
            faults.node_command = Some(node_command);
            faults.has_terminal = has_terminal;
        }
    }

    /// Passes on whether the user has confirmed the cluster's name. Without that, the fault that
    /// waits is refused, and the next one asks again.
    pub fn confirm_faults(&self, is_confirmed: bool) {
        self.inner.lock_state().faults.confirmation =
            if is_confirmed { Confirmation::Given } else { Confirmation::NotAsked };
    }

    /// What has to end before the active faults are known: the node commands that are running, and
    /// the observation of nodes whose command has just failed. Each is the object of a sentence.
    pub fn pending_node_commands(&self) -> Vec<String> {
        self.inner.lock_state().faults.pending(self.inner.now_ms())
    }

    /// Waits until [`AttachedCluster::pending_node_commands`] is empty.
    pub fn wait_for_node_commands(&self) {
        self.request_refresh();
        let has_ended = |observed: &mut AttachedObserverState| {
            observed.faults.pending(self.inner.now_ms()).is_empty()
                && observed.faults.restart.is_none()
        };
        while !self.inner.wait_until(NODE_COMMAND_TIMEOUT, has_ended) {}
    }

    /// The faults of the node command that are active or may be, each as the command that has
    /// injected it.
    pub fn active_faults(&self) -> Vec<String> {
        let faults = &self.inner.lock_state().faults;
        let mut lines: Vec<String> =
            faults.nodes.down().map(|(_, fault)| fault.command().to_string()).collect();

        // A link that is cut in both directions is listed once.
        let links = faults.cut_links();
        for &(from, to) in &links {
            match links.contains(&(to, from)) {
                true if from < to => lines.push(format!("link cut {from} {to}")),
                true => {}
                false => lines.push(format!("link cut {from} to {to}")),
            }
        }
        for (from, to) in &faults.unconfirmed_links {
            lines.push(format!(
                "link cut {from} to {to} (its command has failed, so the effect is unknown)"
            ));
        }
        lines
    }

    /// The nodes that the node command has taken down.
    pub fn downed_nodes(&self) -> Vec<BrokerId> {
        self.inner.lock_state().faults.nodes.down().map(|(node, _)| node).collect()
    }

    /// The nodes that the node command has started, and that do not answer yet.
    pub fn starting_nodes(&self) -> Vec<BrokerId> {
        self.inner.lock_state().faults.nodes.recovering().collect()
    }

    /// Whether the node command has been called.
    pub fn has_run_node_command(&self) -> bool {
        self.inner.lock_state().faults.has_run
    }

    /// Executes a command of [`is_node_fault`] whose brokers are resolved to ids.
    pub(super) fn execute_node_fault(&self, command: &Command) -> Reply {
        let result = match command {
            Command::Heal => self.heal(),
            // Loads are not among the commands that can be undone here.
            Command::Undo { fault } if *fault == [Command::LAST_FAULT] => {
                return self.execute_node_fault(&Command::Undo { fault: Vec::new() });
            }
            Command::Undo { fault } if fault.is_empty() && self.cancel_restart() => {
                return Reply::success("The restart is cancelled: it stops no further broker.");
            }
            Command::Undo { fault } => return self.undo(fault),
            command => self.await_confirmation(command).and_then(|()| self.inject(command)),
        };
        if result.is_ok() {
            self.record_undo(command);
        }
        result.unwrap_or_else(Reply::failed)
    }

    fn inject(&self, command: &Command) -> Result<Reply, String> {
        let (selector, action): (_, fn(BrokerId) -> NodeAction) = match command {
            Command::Kill { who } => (who, NodeAction::Kill),
            Command::Stop { who } => (who, NodeAction::Stop),
            Command::Suspend { who } => (who, NodeAction::Suspend),
            Command::Resume { who } => (who, NodeAction::Resume),
            Command::Start { who } => (who, NodeAction::Start),
            Command::Restart { who } => return self.restart(&self.known_nodes(who)?),
            Command::Link(link) => return self.change_links(command, link),
            other => unreachable!("`{other}` is no fault of a node"),
        };

        let nodes = self.known_nodes(selector)?;
        self.change_processes(&Vec::from_iter(nodes.iter().copied().map(action)))?;
        Ok(done_on(&format!("`{command}` is done."), &nodes))
    }

    /// The ids in a resolved selector. No other id reaches the node command, where it may be part
    /// of a host name.
    fn known_nodes(&self, selector: &BrokerSelector) -> Result<Vec<BrokerId>, String> {
        let ids = selector.ids().expect("the caller has resolved it");
        self.check_nodes_exist(ids.iter().copied()).map(|()| ids.to_vec())
    }

    fn check_nodes_exist(&self, mut ids: impl Iterator<Item = BrokerId>) -> Result<(), String> {
        let observed = self.inner.lock_state();
        let unknown = ids.find(|id| observed.observer.nodes().all(|(known, _)| known != *id));
        unknown.map_or(Ok(()), |id| Err(format!("there is no broker {id}")))
    }

    /// Waits until the user has confirmed the cluster's name, if this is the first fault.
    fn await_confirmation(&self, command: &Command) -> Result<(), String> {
        let mut observed = self.inner.lock_state();
        if observed.change_log.is_closed {
            return Err(CLOSED_REFUSAL.to_owned());
        }
        let faults = &mut observed.faults;
        match faults.confirmation {
            Confirmation::Given => return Ok(()),
            Confirmation::Asking(_) => {
                return Err("another fault waits for its confirmation".to_owned());
            }
            Confirmation::NotAsked => {}
        }
        faults.prompt_count += 1;
        faults.confirmation = Confirmation::Asking(FaultPrompt {
            id: faults.prompt_count,
            line: command.to_string(),
        });
        drop(observed);

        self.inner.wait_until(CONFIRMATION_TIMEOUT, |observed| observed.faults.prompt().is_none());
        let faults = &mut self.inner.lock_state().faults;
        if faults.confirmation == Confirmation::Given {
            return Ok(());
        }
        faults.confirmation = Confirmation::NotAsked;
        Err(format!("`{command}` was not confirmed, so nothing was changed"))
    }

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
    fn begin_node_command<T>(
        &self,
        action: NodeAction,
        before: impl FnOnce(&mut AttachedObserverState) -> T,
    ) -> Result<(NodeCommandCall, T), NodeCommandError> {
        let mut observed = self.inner.lock_state();
        let is_fault = fault_of(action).is_some() || matches!(action, NodeAction::Cut { .. });
        if is_fault && observed.change_log.is_closed {
            return Err(NodeCommandError::Closed);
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
    fn finish_node_command(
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

        if let Some(predicate) =
            condition.filter(|_| answers).and_then(|text| text.parse::<ClusterPredicate>().ok())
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

    fn change_links(
        &self,
        command: &Command,
        link_command: &LinkFaultCommand,
    ) -> Result<Reply, String> {
        let links = link_command.link_selector().directed_links();
        self.check_nodes_exist(links.iter().flat_map(|(from, to)| [*from, *to]))?;

        // A link that is not cut is healed all the same: an earlier console may have cut it.
        let is_cut = matches!(link_command, LinkFaultCommand::Cut { .. });
        let cut = self.inner.lock_state().faults.cut_links();
        let mut began = Vec::new();
        let mut changed = links.iter().filter(|link| !is_cut || !cut.contains(link));
        let result = changed.try_for_each(|link| self.change_link(*link, is_cut, &mut began));

        let mut observed = self.inner.lock_state();
        observed.refresh_faults(self.inner.now_ms());
        if !began.is_empty() {
            let nodes: Vec<BrokerId> = links.iter().flat_map(|(from, to)| [*from, *to]).collect();
            observed.observer.record_fault_event(
                FaultCategory::LinkCut,
                command.to_string(),
                &nodes,
                began,
            );
        }
        result.map(|()| Reply::success(format!("`{command}` is done.")))
    }

    /// Cuts or heals one direction of a link, and adds the id of a new fault to `began`.
    fn change_link(
        &self,
        link: Link,
        is_cut: bool,
        began: &mut Vec<FaultId>,
    ) -> Result<(), String> {
        let (peer, node) = link;
        let now = Instant::from_millis(self.inner.now_ms());
        let cut = [FaultEdit::Set(Fault::Link(link, LinkFault::Cut))];
        let action =
            if is_cut { NodeAction::Cut { node, peer } } else { NodeAction::Heal { node, peer } };

        let call = self.begin_node_command(action, |observed| match is_cut {
            true => {
                observed.faults.active.apply(&cut, now).began.iter().map(|entry| entry.id).collect()
            }
            false => Vec::new(),
        });
        let (call, ids) = call.map_err(|error| describe_error(action, &error))?;

        let result = self.finish_node_command(call, |observed, result| {
            let faults = &mut observed.faults;
            let is_failed_cut = is_cut && matches!(result, Err(NodeCommandError::Failed(_)));
            if is_failed_cut {
                faults.unconfirmed_links.insert(link);
            } else if result.is_ok() {
                faults.unconfirmed_links.remove(&link);
            }

            match is_failed_cut || (!is_cut && result.is_ok()) {
                true => _ = faults.active.apply(&[FaultEdit::Heal(FaultTarget::Link(link))], now),
                false => began.extend(ids),
            }
        });
        result.map_err(|error| describe_error(action, &error))
    }

    /// Ends every fault that this program has injected, and a rolling restart. One that cannot be
    /// ended does not keep the others.
    fn heal(&self) -> Result<Reply, String> {
        // The restart first starts the broker that it has stopped.
        let was_restarting = self.cancel_restart();
        while !self
            .inner
            .wait_until(NODE_COMMAND_TIMEOUT, |observed| observed.faults.restart.is_none())
        {
        }

        let observed = self.inner.lock_state();
        let mut links = observed.faults.cut_links();
        links.extend(&observed.faults.unconfirmed_links);
        let consumers = observed.faults.active.faulty_consumers();
        drop(observed);

        let nodes: Vec<NodeAction> =
            self.downed_nodes().into_iter().map(|node| self.recovery_action(node)).collect();
        if links.is_empty() && consumers.is_empty() && nodes.is_empty() {
            let text = if was_restarting {
                "The restart is cancelled."
            } else {
                "This console has no active fault."
            };
            return Ok(Reply::success(text));
        }

        for name in consumers {
            self.execute_consume(&ConsumeCommand::Resume { name });
        }
        let mut errors: Vec<String> = links
            .into_iter()
            .filter_map(|link| self.change_link(link, false, &mut Vec::new()).err())
            .collect();
        errors.extend(self.recover_nodes(&nodes).err());
        if errors.is_empty() {
            Ok(Reply::success("Every fault has ended."))
        } else {
            Err(errors.join("; "))
        }
    }

    /// Starts and resumes nodes, and waits for them only after all commands have ended, when a
    /// quorum is possible again.
    fn recover_nodes(&self, actions: &[NodeAction]) -> Result<(), String> {
        let started = self.for_each_action(actions, |action| self.change_process(action));
        let answered =
            self.starting_nodes().into_iter().try_for_each(|node| self.wait_for_node(node, None));
        started.and(answered)
    }

    fn record_undo(&self, command: &Command) {
        let undo = &mut self.inner.lock_state().faults.undo;
        undo.retain(|opposite| {
            *command != Command::Heal && opposite != command && !command.supersedes_undo(opposite)
        });

        let is_fault = matches!(
            command,
            Command::Kill { .. }
                | Command::Stop { .. }
                | Command::Suspend { .. }
                | Command::Link(LinkFaultCommand::Cut { .. })
        );
        undo.extend(command.undo_command().filter(|_| is_fault));
        undo.drain(..undo.len().saturating_sub(UNDO_DEPTH_MAX));
    }

    /// Ends the fault of these words, or else the last one.
    fn undo(&self, fault: &[String]) -> Reply {
        let opposite = match fault {
            [] => self.inner.lock_state().faults.undo.last().cloned(),
            words => parse_line(&words.join(" ")).ok().and_then(|fault| fault.undo_command()),
        };
        opposite.map_or_else(
            || Reply::failed("there is no such fault to undo"),
            |opposite| self.execute_command(opposite),
        )
    }

    /// Executes `consume …`, and updates the faults of the background consumers.
    pub(super) fn execute_consume(&self, command: &ConsumeCommand) -> Reply {
        let mut clients = &self.inner.workload;
        let reply = execute_consume(&mut clients, command);
        let now = Instant::from_millis(self.inner.now_ms());
        let observed = &mut *self.inner.lock_state();
        let faults = &mut observed.faults.active;
        let mut names = faults.faulty_consumers();
        faults.apply(&fault_edits(&Command::Consume(command.clone())).unwrap_or_default(), now);
        names.extend(faults.faulty_consumers());
        for name in names {
            let Some(group) = clients.consumer_group(&name) else {
                faults.apply(&[FaultEdit::Heal(FaultTarget::Consumer(name))], now);
                continue;
            };
            faults.set_consumer_group(&name, &group);
            let combined = faults.consumer_faults(&name);
            clients.set_consumer_faults(&name, combined.is_paused, combined.rate);
        }
        observed.refresh_faults(self.inner.now_ms());
        reply
    }
}

pub(super) fn done_on(text: &str, nodes: &[BrokerId]) -> Reply {
    Reply::success_with_data(
        text,
        json!({ "brokers": Vec::from_iter(nodes.iter().map(|id| id.0)) }),
    )
}

fn describe_error(action: NodeAction, error: &NodeCommandError) -> String {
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
        NodeCommandError::Busy(other) => {
            format!(
                "{call} cannot run yet: that for `{} {}` is still running",
                other.verb(),
                other.node()
            )
        }
    }
}
