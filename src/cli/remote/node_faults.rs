//! `--node-command` of `attach` and `play`: where the command comes from, and what happens to its
//! faults when the user leaves.
//!
//! Invariants: the command comes from the command line or from `clusters.toml`, and from nowhere
//! else. Every way out lists the faults that are still active.
//!
//! Not here: how it runs (`kafkarium_attached`).

use super::connection::ConnectionArgs;
use crate::cli::common::input::{is_in_background, read_answer};
use crate::cli::common::output;
use crate::cli::common::signals::{ShutdownSignal, Urgency};
use crate::cli::exit::{CliError, CliResult, ExitStatus};
use kafkarium_attached::{AttachedCluster, NodeCommand};
use kafkarium_command::values::join_ids;
use kafkarium_command::{Command, Reply};
use std::io::{IsTerminal, stderr, stdin};
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::time::{Duration, Instant};
use tokio::signal::unix::SignalKind;

/// How long the question about healing waits after SIGTERM, whose sender expects the process to
/// end.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(10);

/// What happens to the faults that are still active when the user leaves.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum HealPolicy {
    /// The user is asked. Without an answer they stay, because the user has typed each of them.
    AskOrKeep,
    /// The user is asked. Without an answer they are healed.
    AskOrHeal,
    /// They are healed without a question.
    Heal,
    /// They stay without a question.
    Keep,
}

impl HealPolicy {
    /// The policy after a console or a lesson has ended with this result. If it has lost its output
    /// or has panicked, the user may never see a question.
    pub(crate) fn after<T>(self, result: &Result<T, CliError>) -> HealPolicy {
        // A closed pipe is an error with the status of a success.
        let is_unattended = result.as_ref().is_err_and(|error| {
            matches!(error.status, ExitStatus::Done | ExitStatus::Io | ExitStatus::Internal)
        });

        match self {
            HealPolicy::AskOrKeep if is_unattended => HealPolicy::Keep,
            HealPolicy::AskOrHeal if is_unattended => HealPolicy::Heal,
            policy => policy,
        }
    }
}

/// Runs a console. A panic becomes an error, so that the caller still leaves the cluster in order.
pub(crate) fn catch_panic(console: impl FnOnce() -> CliResult) -> CliResult {
    let result = catch_unwind(AssertUnwindSafe(console));
    result.unwrap_or_else(|_| Err(CliError::internal("the console has panicked")))
}

/// The node command of the option, or else that of the cluster's entry.
pub(crate) fn choose_node_command(
    option: Option<&NodeCommand>,
    cluster: &ConnectionArgs,
) -> Result<Option<NodeCommand>, CliError> {
    if option.is_some() {
        return Ok(option.cloned());
    }

    let parse = |text: &str| {
        text.parse()
            .map_err(|reason| CliError::config(format!("node-command in clusters.toml: {reason}")))
    };
    cluster.node_command()?.map(parse).transpose()
}

/// Asks for the cluster's name on standard input, before the first fault of a lesson without a
/// console.
pub(crate) fn confirm_on_stdin(cluster: &AttachedCluster) -> CliResult {
    let name = cluster.name();
    output::print_notice(&format!(
        "The lesson runs your node command on the real servers of {name}. Type {name} to continue:"
    ));
    if read_answer(|| cluster.is_closed())?.is_none_or(|answer| answer.trim() != name) {
        return Err(CliError::failed("that is not the cluster's name, so nothing was changed"));
    }

    cluster.confirm_faults(true);
    Ok(())
}

/// Lets a signal end all further faults of a cluster, and a second one list what is left there
/// before the process exits.
pub(crate) fn close_on_signal(cluster: &AttachedCluster, signal: &ShutdownSignal) {
    let closed = cluster.clone();
    signal.set_listener(move |urgency| {
        closed.close();
        if urgency == Urgency::AtOnce {
            print_unfinished(&closed);
        }
    });

    if signal.received().is_some() {
        cluster.close();
    }
}

/// Lists everything that a process leaves behind if it ends at once.
fn print_unfinished(cluster: &AttachedCluster) {
    print_active_faults(cluster);
    for pending in cluster.pending_node_commands() {
        output::print_notice(&format!("kafkarium has not waited for {pending}."));
    }
    print_remaining_resources(cluster);
}

/// Names the topics and groups of a lesson that are not removed.
pub(crate) fn print_remaining_resources(cluster: &AttachedCluster) {
    let created = cluster.created_resources();
    if !created.is_empty() {
        output::print_notice(&format!(
            "What the lesson has created stays: {}.",
            created.join(", ")
        ));
    }
}

/// Lists the active faults, and the nodes that are still starting. Returns whether there is a
/// fault.
fn print_active_faults(cluster: &AttachedCluster) -> bool {
    let faults = cluster.active_faults();
    if !faults.is_empty() {
        output::print_notice(&format!(
            "These faults are still active on {}:\n  {}",
            cluster.name(),
            faults.join("\n  ")
        ));
    }

    let starting = cluster.starting_nodes();
    if !starting.is_empty() {
        output::print_notice(&format!(
            "Node {} was started, and has not answered yet.",
            join_ids(&starting)
        ));
    }
    !faults.is_empty()
}

/// Ends all further faults, waits for the node commands that are running, lists the faults that are
/// still active, and heals them as `policy` says. Returns whether none is left.
///
/// # Errors
/// If healing fails.
pub(crate) fn leave_cluster(
    cluster: &AttachedCluster,
    signal: &ShutdownSignal,
    policy: HealPolicy,
) -> Result<bool, CliError> {
    cluster.close();
    for pending in cluster.pending_node_commands() {
        output::print_notice(&format!("Waiting for {pending}."));
    }
    cluster.wait_for_node_commands();
    let abandoned = cluster.abandoned_faults();
    if !abandoned.is_empty() {
        output::print_notice(&format!(
            "These faults stay in the cluster that {} first led to: {}.",
            cluster.name(),
            abandoned.join(", ")
        ));
        return Ok(false);
    }
    if !print_active_faults(cluster) {
        return Ok(true);
    }

    let asks = matches!(policy, HealPolicy::AskOrKeep | HealPolicy::AskOrHeal);
    let answer = if asks { ask_to_heal(signal) } else { None };
    if !answer.unwrap_or(matches!(policy, HealPolicy::AskOrHeal | HealPolicy::Heal)) {
        if answer.is_none()
            && let Some(reply) = cluster.finish_interrupted_restart()
        {
            output::print_notice(&super::attached::reply_text(&reply));
        }

        let remaining = cluster.active_faults();
        if !remaining.is_empty() {
            let advice = "In the next console, `start`, `resume` and `link heal` end them.";
            output::print_notice(&format!("These stay: {}. {advice}", remaining.join(", ")));
        }
        return Ok(remaining.is_empty());
    }

    output::print_notice("Healing them.");
    match cluster.execute_command(Command::Heal) {
        Reply::Done { text, .. } => output::print_notice(&text),
        Reply::Failed { reason, .. } => {
            print_active_faults(cluster);
            return Err(CliError::failed(reason));
        }
    }
    Ok(true)
}

/// Asks whether to heal the faults. `None`: there is no terminal, or no answer.
fn ask_to_heal(signal: &ShutdownSignal) -> Option<bool> {
    let has_hung_up = || signal.received() == Some(SignalKind::hangup());
    if !stdin().is_terminal() || !stderr().is_terminal() || is_in_background() || has_hung_up() {
        return None;
    }

    // A Ctrl-C in place of an answer ends the process at once.
    signal.set_ending(true);
    output::print_notice("Heal them now? [Y/n]");

    let asked_at = Instant::now();
    let is_overdue = || {
        signal.received() == Some(SignalKind::terminate()) && asked_at.elapsed() >= ANSWER_TIMEOUT
    };
    let answer = read_answer(|| has_hung_up() || is_overdue()).ok()??;
    Some(["", "y", "yes"].contains(&answer.trim().to_lowercase().as_str()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_question_follows_a_panic_or_a_closed_pipe() {
        let closed_pipe = Err(std::io::Error::from(std::io::ErrorKind::BrokenPipe).into());
        for result in [catch_panic(|| panic!("a bug")), closed_pipe] {
            assert_eq!(HealPolicy::AskOrHeal.after(&result), HealPolicy::Heal);
            assert_eq!(HealPolicy::AskOrKeep.after(&result), HealPolicy::Keep);
        }

        for result in [Ok(()), Err(CliError::failed("a condition does not hold"))] {
            assert_eq!(HealPolicy::AskOrHeal.after(&result), HealPolicy::AskOrHeal);
        }
    }
}
