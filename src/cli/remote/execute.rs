//! Executes a command of the language on any Kafka-compatible cluster, and waits for the moves
//! that it starts.
//!
//! Not here: the requests (`kafkarium_admin`).

use super::connection::ConnectionArgs;
use super::{attached, name_hints};
use crate::cli::common::output::{self, OutputFormat};
use crate::cli::exit::{CliError, CliResult, ExitStatus};
use kafkarium_admin::Transport;
use kafkarium_admin::reassignment::{self, ReassignmentOutcome, ReassignmentStateMachine};
use kafkarium_command::{Command, Reply};
use std::time::Duration;

/// The pause between two checks of the moves.
const POLL_INTERVAL: Duration = Duration::from_secs(1);

impl ConnectionArgs {
    /// Executes a command of the language on the cluster, and waits for the moves that it has
    /// started.
    pub(crate) fn execute_command(&self, command: &Command, format: OutputFormat) -> CliResult {
        if !command.is_query() {
            self.check_writable()?;
        }

        let mut transport = self.connect()?;
        let command = &attached::resolve_roles(self, command)?;
        if command.deletes_data() {
            self.print_cluster();
        }

        let (reply, rest) = match reassignment::start_command(command, &mut transport) {
            Some(started) => started,
            None => (
                kafkarium_admin::run(command, &mut transport).expect("a command for any cluster"),
                None,
            ),
        };
        let failure = match reply {
            Reply::Done { .. } => output::print_reply(reply, format).map(|()| None)?,
            Reply::Failed { reason, exit_code, .. } => {
                let failure = CliError::new(ExitStatus::from_code(exit_code), reason);
                Some(self.explain_names(failure, &name_hints::names_in(command)))
            }
        };

        let Some(reassigner) = rest else {
            if failure.is_none()
                && command.reassign_options().is_none()
                && !matches!(command, Command::Reassign(_))
            {
                reassignment::fetch_stale_throttles_note(&mut transport)
                    .iter()
                    .for_each(|left| output::print_notice(left));
            }
            return failure.map_or(Ok(()), Err);
        };
        // The other partitions move in spite of the failure.
        failure.iter().for_each(|failure| output::print_notice(&failure.reason));
        await_reassignment(reassigner, &mut transport)?;
        failure.map_or(Ok(()), |failure| Err(CliError::new(failure.status, "")))
    }
}

/// Waits until all moves have ended, and prints the progress to standard error.
///
/// The process can end at any time. Moves in progress still complete, and the same command moves
/// the rest.
fn await_reassignment(
    mut reassigner: ReassignmentStateMachine,
    transport: &mut dyn Transport,
) -> CliResult {
    let mut reported = None;
    let mut polls = 0_u32;
    loop {
        let progress = reassigner.progress();
        if !reassigner.is_watch_only() && reported != Some(progress) {
            reported = Some(progress);
            output::print_notice(&progress.to_string());
        }
        if let [first, ..] = reassigner.still_throttled_brokers() {
            output::print_notice(&format!(
                "broker {first} is down and keeps its throttle: `reassign list` removes it later"
            ));
        }
        if reassigner.has_removed_stale_throttles() {
            output::print_notice("an earlier move had left its throttles: they are removed");
        }

        match &reassigner.outcome {
            Some(ReassignmentOutcome::Done) => return Ok(()),
            Some(ReassignmentOutcome::Cancelled) => {
                return Err(CliError::failed("the moves were cancelled"));
            }
            Some(ReassignmentOutcome::Failed(reason)) => return Err(CliError::failed(reason)),
            None if reassigner.has_other_moves() => {
                output::print_notice(
                    "other partitions are still moving: `reassign list` removes throttles once they \
                     have ended",
                );
                return Ok(());
            }
            None => {}
        }
        // Cancelled moves usually leave nothing to clean up, so the first poll does not wait.
        if !reassigner.is_watch_only() || polls > 0 {
            std::thread::sleep(POLL_INTERVAL);
        }
        polls += 1;
        reassigner = reassigner.poll(transport);
    }
}
