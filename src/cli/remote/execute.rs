//! Executes a command of the language from a shell: through the control socket, on an attached
//! cluster, or with admin requests.
//!
//! Invariant: only [`Command::route`], the entrance and the chosen cluster decide between these.
//!
//! Not here: the requests (`kafkarium_admin`).

use super::choice::{ChosenCluster, DefaultCluster};
use super::connection::ConnectionArgs;
use super::names::NameSource;
use super::own_clusters::OwnCluster;
use super::reply::ReplyPrinter;
use super::status::StatusConnectionArgs;
use super::{attached, control, name_hints};
use crate::cli::common::output::{self, OutputFormat};
use crate::cli::common::signals::InterruptNotice;
use crate::cli::exit::{CliError, CliResult, ExitStatus};
use kafkarium_admin::Transport;
use kafkarium_admin::reassignment::{self, ReassignmentOutcome, ReassignmentStateMachine};
use kafkarium_command::{Command, CommandRoute, ConsoleCommand, Entrance};
use std::time::Duration;

/// The pause between two checks of the moves.
const POLL_INTERVAL: Duration = Duration::from_secs(1);

impl ConnectionArgs {
    /// Executes a command on the chosen cluster, and prints its reply.
    pub(crate) fn execute(&self, command: &Command, printer: ReplyPrinter) -> CliResult {
        match command {
            Command::Status(options) => {
                return StatusConnectionArgs::default().run(self, *options, printer);
            }
            Command::Console(ConsoleCommand::Keep { .. }) => {}
            _ if command.is_console_local() => {
                return Err(CliError::new(ExitStatus::Unavailable, command.console_only_error()));
            }
            _ => {}
        }

        let names = name_hints::names_in(command);
        match (self.route(command, printer.entrance)?, command.route()) {
            (Some(host), _) => {
                let source = NameSource::Host(host.socket.clone());
                let reply = control::send(&host, command, printer.format)?;
                printer.print(reply).map_err(|failure| name_hints::explain(failure, &names, source))
            }
            (None, CommandRoute::Requests) => self.send_requests(command, printer),
            (None, CommandRoute::Observation) => {
                let reply = attached::execute_observation(self, command)?;
                printer.print(reply).map_err(|failure| self.explain_names(failure, &names))
            }
            (None, CommandRoute::Host) => Err(no_host_error(command, &self.servers()?)),
        }
    }

    /// Executes a command that is made for a kafkarium cluster.
    pub(crate) fn execute_on_host(&self, command: &Command, format: OutputFormat) -> CliResult {
        self.execute(command, ReplyPrinter { entrance: Entrance::ShellToHost, format })
    }

    /// Chooses the cluster of a command. Returns its host if the command goes to the control
    /// socket, and `None` if it goes to the brokers.
    pub(super) fn route(
        &self,
        command: &Command,
        entrance: Entrance,
    ) -> Result<Option<OwnCluster>, CliError> {
        let needs_host = command.route() == CommandRoute::Host;
        let default = match entrance {
            Entrance::Shell => DefaultCluster::PortFirst,
            Entrance::ShellToHost if !needs_host => DefaultCluster::OwnFirst,
            Entrance::ShellToHost | Entrance::Language => DefaultCluster::OwnOnly,
        };

        // `keep` changes only a file.
        let is_change = !command.is_read_only() && !command.is_console_local();
        let chosen = self.choose(default, is_change)?;
        if is_change {
            self.check_writable()?;
        }

        // The control socket has every right, so it would ignore a login.
        let has_login = command.route() == CommandRoute::Requests && self.has_client_settings();
        Ok(match chosen {
            _ if entrance != Entrance::Shell && !has_login => self.host_of(chosen),
            ChosenCluster::Named(own) | ChosenCluster::Found(own) if own.is_simulated() => {
                Some(own.clone())
            }
            _ => None,
        })
    }

    /// Sends the admin requests of a command, and waits for the moves that it has started.
    fn send_requests(&self, command: &Command, printer: ReplyPrinter) -> CliResult {
        let mut transport = self.connect()?;
        // The lookups of roles and names have clients of their own.
        transport.release_connections();
        let command = &attached::resolve_roles(self, command)?;
        if command.deletes_data() {
            self.print_cluster();
        }
        if let Some(source) = self.names_from_brokers() {
            name_hints::warn_of_names(command, source);
        }

        let (reply, reassigner) = match reassignment::start_command(command, &mut transport) {
            Some(started) => started,
            None => (
                kafkarium_admin::run(command, &mut transport).expect("a command for any cluster"),
                None,
            ),
        };
        let names = name_hints::names_in(command);
        transport.release_connections();
        let failure = printer.print(reply).err().map(|error| self.explain_names(error, &names));

        let Some(reassigner) = reassigner else {
            if failure.is_none()
                && !command.is_read_only()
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

/// The error for a command that needs the process of the brokers, on another program's cluster.
fn no_host_error(command: &Command, servers: &str) -> CliError {
    let line = command.clone().redacted();
    let reason = format!(
        "{servers} is not a broker of your kafkarium, and `{line}` needs the process that runs the \
         brokers: `kafkarium attach {servers}` opens that cluster, and `kafkarium ctl {line}` runs \
         the command on yours"
    );
    CliError::new(ExitStatus::Unreachable, reason)
}

/// Waits until all moves have ended, and prints the progress to standard error.
///
/// The process can end at any time. Moves in progress still complete, and the same command moves
/// the rest.
fn await_reassignment(
    mut reassigner: ReassignmentStateMachine,
    transport: &mut dyn Transport,
) -> CliResult {
    let state = |progress| {
        format!(
            "{progress}; moves in progress still complete, and the same command starts the rest"
        )
    };
    let interrupt = InterruptNotice::register(state(reassigner.progress()))?;
    let mut reported = None;
    let mut polls = 0_u32;
    loop {
        let progress = reassigner.progress();
        interrupt.update(state(progress));
        if !reassigner.is_watch_only() && reported != Some(progress) {
            reported = Some(progress);
            output::print_notice(&progress.to_string());
        }
        if let Some(notice) = reassigner.throttle_notice() {
            output::print_notice(&notice);
        }

        match &reassigner.outcome {
            Some(ReassignmentOutcome::Done) => return Ok(()),
            Some(ReassignmentOutcome::Cancelled) => {
                return Err(CliError::failed("the moves were cancelled"));
            }
            Some(ReassignmentOutcome::Failed(reason)) => return Err(CliError::failed(reason)),
            None if reassigner.awaits_other_moves() => return Ok(()),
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
