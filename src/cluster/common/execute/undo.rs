//! Records what `undo` can revert, and executes `undo`.

use super::faults::{apply_change, edit_json, edit_reply, execute_edits};
use super::{
    BrokerProcessRunState, ClusterCommandHost, CommandError, CommandResult, FaultEvent,
    HostClients, HostFaults, HostNodes, execute,
};
use kafkarium_command::{BrokerSelector, Command, Reply, parse_words, resolve_selector};
use kafkarium_faults::{FaultChange, FaultEdit, FaultEntry, UndoAction, UndoEntry, fault_edits};

/// The result of a user's command.
#[derive(Debug)]
pub struct ExecutedCommand {
    pub reply: Reply,
    /// The command that an `undo` has run. The history of commands has it in place of the `undo`.
    pub opposite: Option<Command>,
}

/// Executes a user's command, whose brokers are resolved to ids. `undo` can revert it if it
/// succeeds.
pub fn execute_undoable(host: &mut impl ClusterCommandHost, command: &Command) -> ExecutedCommand {
    let result = match (command, fault_edits(command)) {
        (Command::Undo { fault }, _) if fault.is_empty() || *fault == [Command::LAST_FAULT] => {
            match undo_last(host, !fault.is_empty()) {
                Ok(executed) => return executed,
                Err(error) => Err(error),
            }
        }
        (Command::Undo { fault }, _) => undo_fault(host, command, fault),
        (_, Some(edits)) => execute_undoable_edits(host, command, &edits),
        (_, None) => {
            let reply = execute(host, command);
            if reply.is_success() {
                host.with_undo_stack(|stack| stack.record_command(command));
            }
            Ok(reply)
        }
    };

    ExecutedCommand { reply: result.unwrap_or_else(Reply::from), opposite: None }
}

/// Executes a command that edits faults, and records its change for `undo`.
fn execute_undoable_edits(
    host: &mut (impl HostClients + HostFaults),
    command: &Command,
    edits: &[FaultEdit],
) -> CommandResult {
    let change = execute_edits(host, command, edits)?;
    host.with_undo_stack(|stack| stack.record_edits(command, edits, change));
    Ok(edit_reply(host, command, edits))
}

/// Reverts the newest command that still has something to revert. With `is_for_fault` it passes
/// over loads and readers.
fn undo_last(
    host: &mut impl ClusterCommandHost,
    is_for_fault: bool,
) -> Result<ExecutedCommand, CommandError> {
    let entry = loop {
        let entry = host
            .with_undo_stack(|stack| if is_for_fault { stack.pop_fault() } else { stack.pop() });
        let mut entry = entry.ok_or(CommandError::NothingToUndo)?;
        if retain_pending_brokers(host, &mut entry) {
            break entry;
        }
    };

    let (UndoEntry::Faults { command, .. } | UndoEntry::Opposite(command)) = &entry;
    if command.needs_running_clock() && host.is_paused() {
        host.with_undo_stack(|stack| stack.push(entry));
        return Err(CommandError::Paused);
    }

    let now = host.cluster_time();
    Ok(match host.with_faults(|faults| entry.action(faults, now)) {
        UndoAction::Execute(opposite) => execute_opposite(host, *opposite),
        UndoAction::Revert(command, change) => {
            ExecutedCommand { reply: revert(host, command, change)?, opposite: None }
        }
    })
}

/// Executes the command that reverts another one.
fn execute_opposite(host: &mut impl ClusterCommandHost, opposite: Command) -> ExecutedCommand {
    let reply = execute(host, &opposite);

    // The opposites of these commands fail only if their client has ended, by itself or with its
    // topic. The user has not meant an older entry, so this `undo` ends here.
    let client = match opposite {
        Command::Produce(_) if !reply.is_success() => "load",
        Command::Consume(_) if !reply.is_success() => "reader",
        _ => {
            return ExecutedCommand {
                reply: label_reply(&opposite, reply),
                opposite: Some(opposite),
            };
        }
    };
    let text = format!(
        "The {client} has ended already, so `{opposite}` is dropped. Nothing else is undone."
    );
    ExecutedCommand { reply: Reply::success(text), opposite: None }
}

/// Removes the brokers that a later command has started, ended or removed. Returns whether anything
/// is left to do.
fn retain_pending_brokers(host: &mut impl HostNodes, entry: &mut UndoEntry) -> bool {
    let (ids, state) = match entry {
        UndoEntry::Opposite(Command::Start { who: BrokerSelector::Ids(ids) }) => {
            (ids, BrokerProcessRunState::Ended)
        }
        UndoEntry::Opposite(Command::Resume { who: BrokerSelector::Ids(ids) }) => {
            (ids, BrokerProcessRunState::Suspended)
        }
        _ => return true,
    };
    ids.retain(|id| host.process_state(*id) == Some(state));
    !ids.is_empty()
}

/// Reverts the change that a command has made.
fn revert(
    host: &mut (impl HostClients + HostFaults),
    command: &Command,
    change: &FaultChange,
) -> CommandResult {
    let now = host.cluster_time();
    let reverted = host.with_faults(|faults| faults.revert(change, now));
    apply_change(host, &reverted, &reverted.targets())?;
    host.report_fault_event(FaultEvent::Ended { text: format!("undo {command}"), broker: None });

    // The values that the command had replaced are active again.
    for entry in reverted.began {
        let Some(category) = entry.fault.kind().category() else { continue };
        let text = entry.fault.command().to_string();
        let brokers = entry.fault.brokers();
        host.report_fault_event(FaultEvent::Began { category, text, brokers, ids: vec![entry.id] });
    }
    Ok(undone_reply(command))
}

/// Executes `undo FAULT`, where `words` are the command of an active fault.
pub(super) fn undo_fault(
    host: &mut (impl HostClients + HostFaults),
    undo: &Command,
    words: &[String],
) -> CommandResult {
    let command = parse_words(words).map_err(|error| CommandError::Usage(error.to_string()))?;
    let command = resolve_selector(command, |selector| host.resolve_brokers(selector))?;
    let removal = |edit| match edit {
        FaultEdit::Set(fault) => Some(FaultEdit::Remove(fault)),
        FaultEdit::Remove(_) | FaultEdit::Heal(_) => None,
    };
    let edits: Vec<FaultEdit> =
        fault_edits(&command).into_iter().flatten().filter_map(removal).collect();

    let now = host.cluster_time();
    let is_removed = |entry: &FaultEntry| edits.iter().any(|edit| edit.ends(&entry.fault));
    if !host.with_faults(|faults| faults.active(now).any(is_removed)) {
        return Err(CommandError::NotActive(command.redacted().to_string()));
    }

    if command.needs_running_clock() && host.is_paused() {
        return Err(CommandError::Paused);
    }

    execute_edits(host, undo, &edits)?;
    host.with_undo_stack(|stack| stack.forget_healed(&edits));
    Ok(undone_reply(&command))
}

/// The reply has the JSON of the reverted command.
fn undone_reply(command: &Command) -> Reply {
    let data = edit_json(command, &fault_edits(command).unwrap_or_default());
    Reply::success_with_data(format!("`{command}` is undone."), data)
}

/// Puts a command before its reply.
fn label_reply(command: &Command, mut reply: Reply) -> Reply {
    let (Reply::Done { text, .. } | Reply::Failed { reason: text, .. }) = &mut reply;
    *text = format!("`{command}`: {text}");
    reply
}

#[cfg(test)]
mod tests {
    use super::*;
    use kafkarium_protocol::error::ErrorCode;

    #[test]
    fn a_labelled_failure_keeps_its_codes() {
        let failure = |reason: &str| Reply::Failed {
            reason: reason.to_owned(),
            exit_code: Reply::TIMED_OUT,
            error_code: Some(ErrorCode::NotEnoughReplicas),
            partial: None,
        };
        assert_eq!(label_reply(&Command::Heal, failure("refused")), failure("`heal`: refused"));
    }
}
