//! `--node-command` of `attach` and `play`: where the command comes from, and what happens to its faults when the user leaves.
//!
//! Invariant: the command comes from the command line or from `clusters.toml`, and from nowhere else.
//!
//! Not here: how it runs (`kafkarium_attached`).

use super::connection::ConnectionArgs;
use super::exit::{CliError, CliResult};
use super::input::read_stdin_line;
use super::output;
use kafkarium_attached::{AttachedCluster, NodeCommand};
use kafkarium_command::{Command, Reply};

/// The node command of the option, or else that of the cluster's entry.
pub(super) fn choose_node_command(
    option: Option<&NodeCommand>,
    cluster: &ConnectionArgs,
) -> Result<Option<NodeCommand>, CliError> {
    if option.is_some() {
        return Ok(option.cloned());
    }

    let parse = |text: &str| {
        text.parse().map_err(|reason| CliError::config(format!("node-command in clusters.toml: {reason}")))
    };
    cluster.node_command()?.map(parse).transpose()
}

/// Asks for the cluster's name on standard input, before the first fault of a lesson without a console.
pub(super) fn confirm_on_stdin(cluster: &AttachedCluster) -> CliResult {
    let name = cluster.name();
    output::print_notice(&format!(
        "The lesson runs your node command on the real servers of {name}. Type {name} to continue:"
    ));
    if read_stdin_line()?.is_none_or(|answer| answer.trim() != name) {
        return Err(CliError::failed("that is not the cluster's name, so nothing was changed"));
    }

    cluster.confirm_faults(true);
    Ok(())
}

/// Lists the faults that are still active after the console has closed, and offers to heal them if `can_ask`. Returns whether none is left.
///
/// # Errors
/// If healing fails.
pub(super) fn offer_to_heal(cluster: &AttachedCluster, can_ask: bool) -> Result<bool, CliError> {
    let faults = cluster.close_faults();
    if faults.is_empty() {
        return Ok(true);
    }

    output::print_notice(&format!("These faults are still active on {}:\n  {}", cluster.name(), faults.join("\n  ")));
    if can_ask {
        output::print_notice("Heal them now? [Y/n]");
    }
    let is_yes = |answer: String| ["", "y", "yes"].contains(&answer.trim().to_lowercase().as_str());
    if !can_ask || !read_stdin_line()?.is_some_and(is_yes) {
        output::print_notice("They stay. In the next console, `start`, `resume` and `link heal` end them.");
        return Ok(false);
    }

    match cluster.execute_command(Command::Heal) {
        Reply::Done { text, .. } => output::print_notice(&text),
        Reply::Failed { reason, .. } => return Err(CliError::failed(reason)),
    }
    Ok(true)
}
