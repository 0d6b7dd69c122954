//! The faults of an attached cluster: those of nodes and links, through the node command, and those of the program's own consumers.
//!
//! Invariants: the node command runs only after the user has confirmed the cluster's name. A fault is listed from the moment that
//! its command starts, and stays listed if that command hangs, so nothing is left behind unnoticed.
//!
//! Not here: how the command is run (`node_command`), and how the user is asked (`tui`, `cli`).

use super::handle::{AttachedCluster, AttachedObserverState};
use super::node_command::{NodeAction, NodeCommand, NodeCommandError};
use kafkarium_base::format::format_duration;
use kafkarium_base::time::Instant;
use kafkarium_command::values::join_ids;
use kafkarium_command::{
    BrokerSelector, ClusterPredicate, Command, ConsumeCommand, LinkFaultCommand, Reply, parse_line,
};
use kafkarium_faults::{
    BrokerExit, CLIENTS, Fault, FaultCategory, FaultEdit, FaultId, FaultSet, FaultTarget, Link, LinkFault,
    LinkFaultTable, fault_edits,
};
use kafkarium_protocol::ids::BrokerId;
use kafkarium_view::{BrokerState, FaultPrompt};
use kafkarium_workload::commands::{WorkloadLauncher, execute_consume};
use serde_json::json;
use std::collections::BTreeMap;
use std::time::Duration;

/// How long the node command may take in the console. A JVM on a busy machine starts slowly.
const NODE_COMMAND_TIMEOUT: Duration = Duration::from_secs(180);
/// The header shows a node command that has been running for this long, in milliseconds.
const SLOW_COMMAND_MS: u64 = 2_000;
/// How long the cluster may take to show that a node is down, or is back.
const NODE_STATE_TIMEOUT: Duration = Duration::from_secs(90);
/// How long `restart` waits until a broker is back in its ISRs.
const ISR_TIMEOUT: Duration = Duration::from_secs(30);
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

/// The faults that this program has injected, and the means to inject them.
#[derive(Default)]
pub(super) struct InjectedFaults {
    pub(super) node_command: Option<NodeCommand>,
    /// No console is open, so the node command may use the terminal.
    has_terminal: bool,
    confirmation: Confirmation,
    prompt_count: u64,
    /// The user has left, so that only commands that end faults may run.
    is_closed: bool,
    active: FaultSet,
    /// The nodes that were stopped, killed or suspended.
    down: BTreeMap<BrokerId, Fault>,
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

    /// The state of each node that the node command has taken down, for the time in which it does not answer.
    pub(super) fn known_states(&self) -> BTreeMap<BrokerId, BrokerState> {
        let state = |fault: &Fault| match fault {
            Fault::Suspended(_) => BrokerState::Suspended,
            Fault::Down(_, BrokerExit::Stopped) => BrokerState::Stopped,
            _ => BrokerState::Killed,
        };
        self.down.iter().map(|(id, fault)| (*id, state(fault))).collect()
    }

    /// The notice about a node command that takes long.
    pub(super) fn slow_command_notice(&self, now_ms: u64) -> Option<String> {
        let (action, since_ms) = self.running.values().min_by_key(|(_, since_ms)| *since_ms)?;
        let took_ms = now_ms.saturating_sub(*since_ms);
        let took = format_duration(took_ms / 1_000 * 1_000);
        (took_ms >= SLOW_COMMAND_MS).then(|| format!("{} {} has been running for {took}", action.verb(), action.node()))
    }

    fn cut_links(&self) -> Vec<Link> {
        let link = |fault: &Fault| if let Fault::Link(link, _) = fault { Some(*link) } else { None };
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
pub(super) fn node_fault_refusal(command: &Command, node_command: &NodeCommand) -> Option<&'static str> {
    let Command::Link(link) = command else { return None };
    let has_clients =
        link.link_selector().directed_links().into_iter().any(|(from, to)| from == CLIENTS || to == CLIENTS);

    if !node_command.cuts_links() {
        return Some("the node command has no {peer}, so it does not offer to cut links");
    }
    has_clients.then_some("a node command only cuts the links between nodes")
}

impl AttachedObserverState {
    /// Shows the active faults. A node that answers again without our help, for example after its service manager has restarted it,
    /// has no fault any more.
    pub(super) fn refresh_faults(&mut self, now_ms: u64) {
        let now = Instant::from_millis(now_ms);
        let faults = &mut self.faults;
        faults.down.retain(|id, _| faults.running.contains_key(id) || !self.feed.has_returned(*id));

        faults.active.set_observed(faults.down.values().cloned().collect(), now);
        self.observer.set_faults(faults.active.list(&LinkFaultTable::default(), now));
        self.observer.set_machine_notice(faults.slow_command_notice(now_ms));
        self.feed.known_states = faults.known_states();
    }

    fn is_responsive(&self, node: BrokerId) -> bool {
        self.feed.state_of(node).is_some_and(BrokerState::is_responsive)
    }
}

impl AttachedCluster {
    /// Lets commands stop and start nodes with a node command, once the user has confirmed that. `has_terminal`: no console is open, so
    /// the command may use the terminal, and has no timeout. It has no effect on a cluster that may not be changed.
    pub fn use_node_command(&self, node_command: NodeCommand, has_terminal: bool) {
        if self.inner.options.may_change {
            let faults = &mut self.inner.lock_state().faults;
            faults.node_command = Some(node_command);
            faults.has_terminal = has_terminal;
        }
    }

    /// Passes on whether the user has confirmed the cluster's name. Without that, the fault that waits is refused, and the next one asks again.
    pub fn confirm_faults(&self, is_confirmed: bool) {
        self.inner.lock_state().faults.confirmation =
            if is_confirmed { Confirmation::Given } else { Confirmation::NotAsked };
    }

    /// Refuses all further faults, and returns the commands that have injected those that are still active.
    pub fn close_faults(&self) -> Vec<String> {
        let faults = &mut self.inner.lock_state().faults;
        faults.is_closed = true;
        faults.confirmation =
            if faults.prompt().is_some() { Confirmation::NotAsked } else { faults.confirmation.clone() };

        // A link that is cut in both directions is listed once.
        let links = faults.cut_links();
        let describe = |&(from, to): &Link| match links.contains(&(to, from)) {
            true => (from < to).then(|| format!("link cut {from} {to}")),
            false => Some(format!("link cut {from} to {to}")),
        };
        let nodes = faults.down.values().map(|fault| fault.command().to_string());
        nodes.chain(links.iter().filter_map(describe)).collect()
    }

    /// The nodes that the node command has taken down.
    pub fn downed_nodes(&self) -> Vec<BrokerId> {
        self.inner.lock_state().faults.down.keys().copied().collect()
    }

    /// Executes a command of [`is_node_fault`] whose brokers are resolved to ids.
    pub(super) fn execute_node_fault(&self, command: &Command) -> Reply {
        let result = match command {
            Command::Heal => self.heal(),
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

    /// The ids in a resolved selector. No other id reaches the node command, where it may be part of a host name.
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
        let faults = &mut observed.faults;
        match faults.confirmation {
            _ if faults.is_closed => return Err("the console has closed".to_owned()),
            Confirmation::Given => return Ok(()),
            Confirmation::Asking(_) => return Err("another fault waits for its confirmation".to_owned()),
            Confirmation::NotAsked => {}
        }
        faults.prompt_count += 1;
        faults.confirmation = Confirmation::Asking(FaultPrompt { id: faults.prompt_count, line: command.to_string() });
        drop(observed);

        self.inner.wait_until(CONFIRMATION_TIMEOUT, |observed| observed.faults.prompt().is_none());
        let faults = &mut self.inner.lock_state().faults;
        if faults.confirmation == Confirmation::Given {
            return Ok(());
        }
        faults.confirmation = Confirmation::NotAsked;
        Err(format!("`{command}` was not confirmed, so nothing was changed"))
    }

    /// Runs the node command for each action, and then waits until the cluster shows the effects. Nodes start together, because one
    /// alone may have no quorum, and then would not answer.
    fn change_processes(&self, actions: &[NodeAction]) -> Result<(), String> {
        actions.iter().try_for_each(|action| self.check_process_state(*action))?;

        std::thread::scope(|scope| {
            let threads: Vec<_> = actions.iter().map(|action| scope.spawn(|| self.change_process(*action))).collect();
            let errors: Vec<String> =
                threads.into_iter().filter_map(|thread| thread.join().expect("it does not panic").err()).collect();
            if errors.is_empty() { Ok(()) } else { Err(errors.join("; ")) }
        })
    }

    fn check_process_state(&self, action: NodeAction) -> Result<(), String> {
        let observed = self.inner.lock_state();
        let node = action.node();
        let problem = match (action, observed.faults.down.get(&node)) {
            (NodeAction::Start(_), Some(Fault::Suspended(_))) => "is suspended: `resume` continues it",
            (NodeAction::Start(_), None) if observed.is_responsive(node) => "runs already",
            (NodeAction::Resume(_), Some(Fault::Down(..))) => "is not suspended",
            (NodeAction::Resume(_), None) if observed.is_responsive(node) => "is not suspended",
            (NodeAction::Suspend(_) | NodeAction::Stop(_), Some(Fault::Suspended(_))) => "is suspended",
            (NodeAction::Kill(_) | NodeAction::Stop(_) | NodeAction::Suspend(_), Some(Fault::Down(..))) => {
                "is down already"
            }
            _ => return Ok(()),
        };
        Err(format!("broker {node} {problem}"))
    }

    fn change_process(&self, action: NodeAction) -> Result<(), String> {
        let node = action.node();
        let fault = match action {
            NodeAction::Kill(_) => Some(Fault::Down(node, BrokerExit::Killed)),
            NodeAction::Stop(_) => Some(Fault::Down(node, BrokerExit::Stopped)),
            NodeAction::Suspend(_) => Some(Fault::Suspended(node)),
            _ => None,
        };
        let is_fault = fault.is_some();
        if is_fault {
            self.refresh_log_ends(node);
        }

        // The node can go silent before the command has ended.
        let mut before = None;
        let result = self.run_node_command(action, |observed| {
            observed.feed.forget_return(node);
            before = fault.and_then(|fault| observed.faults.down.insert(node, fault));
        });

        let mut observed = self.inner.lock_state();
        match (&result, before) {
            (Ok(()), _) if !is_fault => _ = observed.faults.down.remove(&node),
            (Err(NodeCommandError::Failed(_)), Some(before)) => _ = observed.faults.down.insert(node, before),
            (Err(NodeCommandError::Failed(_)), None) if is_fault => _ = observed.faults.down.remove(&node),
            _ => {}
        }
        drop(observed);
        result.map_err(|error| describe_error(action, &error))?;

        self.request_refresh();
        self.wait_for_node(node, !is_fault)
    }

    /// Runs the node command, after `before`. Each node has one command at a time.
    fn run_node_command(
        &self,
        action: NodeAction,
        before: impl FnOnce(&mut AttachedObserverState),
    ) -> Result<(), NodeCommandError> {
        let mut observed = self.inner.lock_state();
        let node_command = observed.faults.node_command.clone().expect("the caller has checked it");
        let timeout = (!observed.faults.has_terminal).then_some(NODE_COMMAND_TIMEOUT);
        if let Some((other, _)) = observed.faults.running.get(&action.node()) {
            return Err(NodeCommandError::Busy(*other));
        }
        observed.faults.running.insert(action.node(), (action, self.inner.now_ms()));
        before(&mut observed);
        drop(observed);

        let result = node_command.run(action, timeout);
        self.inner.lock_state().faults.running.remove(&action.node());
        result
    }

    /// Waits until the cluster shows that a node answers, or that it does not.
    fn wait_for_node(&self, node: BrokerId, answers: bool) -> Result<(), String> {
        // Without a quorum no broker starts, and no controller reports another.
        let has_effect = |observed: &mut AttachedObserverState| {
            observed.is_responsive(node) == answers
                || answers && !observed.faults.down.is_empty() && observed.coverage.lacks_controller
        };
        if self.inner.wait_until(NODE_STATE_TIMEOUT, has_effect) {
            return Ok(());
        }

        self.inner.lock_state().faults.down.remove(&node);
        let state = if answers { "does not answer" } else { "still answers" };
        Err(format!(
            "the node command has succeeded, but broker {node} {state} after {} s",
            NODE_STATE_TIMEOUT.as_secs()
        ))
    }

    /// Requests the log end offsets of a broker once more: the console shows them while it is down, and cannot ask for them then.
    fn refresh_log_ends(&self, broker: BrokerId) {
        let observed = self.inner.lock_state();
        let image = observed.observer.metadata_image();
        let hosted = image
            .partitions()
            .find(|(_, topic, state)| state.replicas.contains(&broker) && !kafkarium_view::is_internal(&topic.name));
        let condition =
            hosted.map(|(id, topic, _)| format!("log-end {}-{} on {broker} >= 0", topic.name, id.partition));
        let answers = observed.is_responsive(broker);
        drop(observed);

        if let Some(predicate) = condition.filter(|_| answers).and_then(|text| text.parse::<ClusterPredicate>().ok()) {
            self.execute_command(Command::Expect { predicate });
        }
    }

    /// Restarts brokers one after the other, each when the one before is back in its ISRs. Those that are down come first.
    fn restart(&self, nodes: &[BrokerId]) -> Result<Reply, String> {
        let (running, down): (Vec<BrokerId>, Vec<BrokerId>) =
            nodes.iter().partition(|id| self.inner.lock_state().is_responsive(**id));
        let mut lines = vec![format!("`restart {}` is done.", join_ids(nodes))];
        let mut await_isrs = |ids: &[BrokerId]| {
            if !self.wait_until_in_sync(ids) {
                lines.push(format!(
                    "warning: after {}s, broker {} was not back in every ISR",
                    ISR_TIMEOUT.as_secs(),
                    join_ids(ids)
                ));
            }
        };

        if !down.is_empty() {
            self.change_processes(&Vec::from_iter(down.iter().map(|id| self.recovery_action(*id))))?;
            if self.downed_nodes().is_empty() {
                await_isrs(&down);
            }
        }
        for node in running {
            self.change_processes(&[NodeAction::Stop(node)])?;
            self.change_processes(&[NodeAction::Start(node)])?;
            await_isrs(&[node]);
        }
        Ok(done_on(&lines.join("\n"), nodes))
    }

    /// Waits until these brokers are in the ISR of each of their partitions, whatever other replicas are missing. Returns whether they are.
    fn wait_until_in_sync(&self, brokers: &[BrokerId]) -> bool {
        self.request_refresh();
        self.wait_for_responses();

        self.inner.wait_until(ISR_TIMEOUT, |observed| {
            let mut partitions = observed.observer.metadata_image().partitions();
            partitions
                .all(|(.., state)| brokers.iter().all(|id| !state.replicas.contains(id) || state.isr.contains(id)))
        })
    }

    fn recovery_action(&self, node: BrokerId) -> NodeAction {
        match self.inner.lock_state().faults.down.get(&node) {
            Some(Fault::Suspended(_)) => NodeAction::Resume(node),
            _ => NodeAction::Start(node),
        }
    }

    fn change_links(&self, command: &Command, link_command: &LinkFaultCommand) -> Result<Reply, String> {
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
            observed.observer.record_fault_event(FaultCategory::LinkCut, command.to_string(), &nodes, began);
        }
        result.map(|()| Reply::success(format!("`{command}` is done.")))
    }

    /// Cuts or heals one direction of a link, and adds the id of a new fault to `began`.
    fn change_link(&self, link: Link, is_cut: bool, began: &mut Vec<FaultId>) -> Result<(), String> {
        let (peer, node) = link;
        let now = Instant::from_millis(self.inner.now_ms());
        let cut = [FaultEdit::Set(Fault::Link(link, LinkFault::Cut))];
        let action = if is_cut { NodeAction::Cut { node, peer } } else { NodeAction::Heal { node, peer } };

        let mut ids = Vec::new();
        let result = self.run_node_command(action, |observed| {
            if is_cut {
                ids.extend(observed.faults.active.apply(&cut, now).began.iter().map(|entry| entry.id));
            }
        });

        let is_open = if is_cut { matches!(result, Err(NodeCommandError::Failed(_))) } else { result.is_ok() };
        match is_open {
            true => _ = self.inner.lock_state().faults.active.apply(&[FaultEdit::Heal(FaultTarget::Link(link))], now),
            false => began.extend(ids),
        }
        result.map_err(|error| describe_error(action, &error))
    }

    /// Ends every fault that this program has injected. One that cannot be ended does not keep the others.
    fn heal(&self) -> Result<Reply, String> {
        let observed = self.inner.lock_state();
        let links = observed.faults.cut_links();
        let consumers = observed.faults.active.faulty_consumers();
        drop(observed);

        let nodes: Vec<NodeAction> = self.downed_nodes().into_iter().map(|node| self.recovery_action(node)).collect();
        if links.is_empty() && consumers.is_empty() && nodes.is_empty() {
            return Ok(Reply::success("This console has no active fault."));
        }

        for name in consumers {
            self.execute_consume(&ConsumeCommand::Resume { name });
        }
        let mut errors: Vec<String> =
            links.into_iter().filter_map(|link| self.change_link(link, false, &mut Vec::new()).err()).collect();
        errors.extend(self.change_processes(&nodes).err());
        if errors.is_empty() { Ok(Reply::success("Every fault has ended.")) } else { Err(errors.join("; ")) }
    }

    fn record_undo(&self, command: &Command) {
        let undo = &mut self.inner.lock_state().faults.undo;
        undo.retain(|opposite| *command != Command::Heal && opposite != command && !command.supersedes_undo(opposite));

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
        opposite
            .map_or_else(|| Reply::failed("there is no such fault to undo"), |opposite| self.execute_command(opposite))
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

fn done_on(text: &str, nodes: &[BrokerId]) -> Reply {
    Reply::success_with_data(text, json!({ "brokers": Vec::from_iter(nodes.iter().map(|id| id.0)) }))
}

fn describe_error(action: NodeAction, error: &NodeCommandError) -> String {
    let call = format!("the node command for `{} {}`", action.verb(), action.node());
    match error {
        NodeCommandError::Failed(reason) => format!("{call} failed: {reason}"),
        NodeCommandError::TimedOut => {
            format!("{call} was ended after {} s, and its effect is unknown", NODE_COMMAND_TIMEOUT.as_secs())
        }
        NodeCommandError::Busy(other) => {
            format!("{call} cannot run yet: that for `{} {}` is still running", other.verb(), other.node())
        }
    }
}
