//! The faults of an attached cluster: those of nodes and links, through the node command, and those
//! of the program's own consumers.
//!
//! Invariants: the node command runs only after the user has confirmed the cluster's name, and
//! injects no fault after the user has left. A fault is listed from the moment that its command
//! starts, and stays listed if that command hangs or fails after it has had its effect.
//!
//! Not here: the list of faults (`injected_faults`), single calls of the command (`node_actions`),
//! rolling restarts (`restart`), and how the user is asked (`tui`, `cli`).

use super::change_log::CLOSED_REFUSAL;
use super::handle::AttachedCluster;
use super::injected_faults::Confirmation;
use super::node_actions::{NODE_COMMAND_TIMEOUT, describe_error, done_on};
use super::node_command::{NodeAction, NodeCommand, NodeCommandError};
use super::observer_state::AttachedObserverState;
use super::permission::ChangePermission;
use kafkarium_base::time::Instant;
use kafkarium_command::{
    BrokerSelector, Command, ConsumeCommand, LinkFaultCommand, Reply, parse_line, parse_words,
};
use kafkarium_faults::{
    CLIENTS, Fault, FaultCategory, FaultEdit, FaultId, FaultTarget, Link, LinkFault, fault_edits,
};
use kafkarium_protocol::ids::BrokerId;
use kafkarium_view::FaultPrompt;
use kafkarium_workload::commands::{WorkloadLauncher, execute_consume};
use std::time::Duration;

/// How long a fault waits for the user's confirmation.
const CONFIRMATION_TIMEOUT: Duration = Duration::from_mins(10);
/// How many commands `undo` can revert.
const UNDO_DEPTH_MAX: usize = 100;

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
            if !links.contains(&(to, from)) {
                lines.push(format!("link cut {from} to {to}"));
            } else if from < to {
                lines.push(format!("link cut {from} {to}"));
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
            Command::Restart { who, down_for } => {
                return self.restart(&self.known_nodes(who)?, *down_for);
            }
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
        match ids.find(|id| observed.observer.nodes().all(|(known, _)| known != *id)) {
            Some(unknown) => Err(format!("there is no broker {unknown}")),
            None => Ok(()),
        }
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

    /// Cuts or heals the links of a command, up to the first failure. The new cuts become one event
    /// of the timeline.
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

        let call = self.begin_node_command(action, |observed| {
            if !is_cut {
                return Vec::new();
            }
            observed.faults.active.apply(&cut, now).began.iter().map(|entry| entry.id).collect()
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

            let is_healed = !is_cut && result.is_ok();
            if is_failed_cut || is_healed {
                faults.active.apply(&[FaultEdit::Heal(FaultTarget::Link(link))], now);
            } else {
                began.extend(ids);
            }
        });
        result.map_err(|error| describe_error(action, &error))
    }

    /// Ends every fault that this program has injected, and a rolling restart. One that cannot be
    /// ended does not keep the others.
    fn heal(&self) -> Result<Reply, String> {
        // The restart first starts the broker that it has stopped.
        let was_restarting = self.cancel_restart();
        let has_ended = |observed: &mut AttachedObserverState| observed.faults.restart.is_none();
        while !self.inner.wait_until(NODE_COMMAND_TIMEOUT, has_ended) {}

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
        let mut errors = Vec::new();
        for link in links {
            if let Err(error) = self.change_link(link, false, &mut Vec::new()) {
                errors.push(error);
            }
        }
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

    /// Remembers how to revert a fault, and forgets the entries that the command makes obsolete.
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
        if is_fault {
            undo.extend(command.undo_command());
        }
        undo.drain(..undo.len().saturating_sub(UNDO_DEPTH_MAX));
    }

    /// Ends the fault of these words, or else the last one.
    fn undo(&self, fault: &[String]) -> Reply {
        let opposite = match fault {
            [] => self.inner.lock_state().faults.undo.last().cloned(),
            [line] => parse_line(line).ok().and_then(|fault| fault.undo_command()),
            words => parse_words(words).ok().and_then(|fault| fault.undo_command()),
        };
        match opposite {
            Some(opposite) => self.execute_command(opposite),
            None => Reply::failed("there is no such fault to undo"),
        }
    }

    /// Executes `consume …`, and updates the faults of the background consumers.
    pub(super) fn execute_consume(&self, command: &ConsumeCommand) -> Reply {
        let mut clients = &self.inner.workload;
        let reply = execute_consume(&mut clients, command, &Default::default());

        let now = Instant::from_millis(self.inner.now_ms());
        let observed = &mut *self.inner.lock_state();
        let faults = &mut observed.faults.active;
        let mut names = faults.faulty_consumers();
        faults.apply(&fault_edits(&Command::Consume(command.clone())).unwrap_or_default(), now);
        names.extend(faults.faulty_consumers());

        // Each consumer that had a fault, or has one now, gets its present faults.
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
