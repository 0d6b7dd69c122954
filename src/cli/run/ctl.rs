//! `kafkarium ctl COMMAND …`: sends one command to a running kafkarium.
//!
//! Invariants: the commands are those of the command language. They are parsed here first, so that
//! a mistake is reported without a cluster. The exit code is that of the reply.
//!
//! Not here: the protocol of the control socket (`cluster::control_socket`).

use crate::cli::common::output::{self, OutputFormat};
use crate::cli::common::progress::with_wait_notice;
use crate::cli::exit::{CliError, CliResult, ExitStatus};
use crate::cli::remote::name_hints;
use crate::cli::remote::own_clusters::{self, BrokerPorts};
use clap::Args;
use kafkarium_cluster::control_socket::ControlSocketClient;
use kafkarium_command::{Command, CommandReplyJson, ConsoleCommand, Reply};
use kafkarium_config::data_dir;
use serde_json::json;
use std::io;
use std::path::{Path, PathBuf};
use std::time::Duration;

/// The timeout of the query that explains what a slow command waits for.
const REASON_TIMEOUT: Duration = Duration::from_millis(700);

/// Arguments of `ctl`.
#[derive(Debug, Args)]
pub(crate) struct CtlArgs {
    /// The control socket of the cluster [default: that of KAFKARIUM_SOCKET]
    #[arg(long, value_name = "PATH", global = true, help_heading = "Connection")]
    socket: Option<PathBuf>,
    /// The data folder of the cluster [default: that of KAFKARIUM_DATA, or the only cluster that
    /// runs]
    #[arg(long, value_name = "DIR", global = true, help_heading = "Connection")]
    data: Option<PathBuf>,
    /// A broker of the cluster
    #[arg(
        long = "bootstrap-server",
        short = 'b',
        value_name = "HOST:PORT",
        global = true,
        hide = true
    )]
    servers: Option<String>,
    /// The format of the result
    #[arg(long, value_enum, value_name = "FORMAT", default_value_t = OutputFormat::Text, global = true)]
    #[arg(help_heading = "Output")]
    output: OutputFormat,
    /// The command.
    #[command(subcommand)]
    pub(crate) command: Command,
}

/// Without the word `ctl`, a command goes to the same cluster as the program's other commands.
pub(crate) fn with_bootstrap_variable(ctl: clap::Command) -> clap::Command {
    ctl.mut_arg("servers", |servers| servers.env("KAFKARIUM_BOOTSTRAP"))
}

impl CtlArgs {
    /// Sends the command and prints the reply.
    pub(crate) fn run(&self) -> CliResult {
        if let Command::Console(ConsoleCommand::Keep { file }) = &self.command {
            return self.save_recording(file);
        }
        if self.command.is_console_local() {
            return Err(CliError::new(ExitStatus::Unavailable, self.command.console_only_error()));
        }

        let socket = self.socket_path()?;
        let mut client = connect(&socket)?;
        if self.command.deletes_data() {
            let cluster = match BrokerPorts::fetch(&socket) {
                Some(ports) if ports.is_simulated() => {
                    format!("simulated, at {}", socket.display())
                }
                Some(ports) => ports.servers(),
                None => socket.display().to_string(),
            };
            own_clusters::print_cluster(&cluster);
        }

        let response = with_wait_notice(
            || self.describe_wait(&socket),
            || client.execute(&self.command.to_string()),
        );

        let query = |command: &Command| own_clusters::query(&socket, &command.to_string());
        self.print_response(
            &response.map_err(|error| CliError::new(ExitStatus::Unreachable, error.to_string()))?,
        )
        .map_err(|failure| {
            name_hints::explain(failure, &name_hints::names_in(&self.command), query)
        })
    }

    /// The value of the command's condition, or else the state of the cluster.
    fn describe_wait(&self, socket: &Path) -> String {
        let query = match &self.command {
            Command::Wait { predicate, .. } => Command::Expect { predicate: predicate.clone() },
            _ => Command::Status { why: false },
        };
        let reply = own_clusters::query_within(socket, &query.to_string(), REASON_TIMEOUT);
        let state = reply.map_or_else(
            || format!("no answer at {}", socket.display()),
            |reply| reply.text.replace('\n', "; "),
        );
        format!("`{}` has not ended ({state})", self.command.clone().redacted())
    }

    /// Fetches the cluster's recording, and writes it to a file.
    fn save_recording(&self, path: &Path) -> CliResult {
        let response = connect(&self.socket_path()?)?.fetch_recording(&self.command.to_string());
        let recording = match response
            .map_err(|error| CliError::new(ExitStatus::Unreachable, error.to_string()))?
        {
            Ok(recording) => recording,
            Err(refused) => return self.print_response(&refused),
        };
        let saved = kafkarium_view::write_recording_file(path, &recording);
        let data = json!({ "file": path.to_string_lossy(), "bytes": recording.len() });
        self.print_response(&CommandReplyJson::from(
            saved.map_or_else(Reply::failed, |text| Reply::success_with_data(text, data)),
        ))
    }

    fn print_response(&self, response: &CommandReplyJson) -> CliResult {
        match self.output {
            OutputFormat::Json => output::print_json(response)?,
            OutputFormat::Text if response.ok => output::print_text(&response.text)?,
            OutputFormat::Text => {}
        }
        if response.ok {
            return Ok(());
        }
        let reason = if self.output == OutputFormat::Json { "" } else { &response.text };
        Err(CliError::new(ExitStatus::from_code(response.exit_code), reason))
    }

    fn socket_path(&self) -> Result<PathBuf, CliError> {
        let named = own_clusters::named_cluster(self.socket.as_deref(), self.data.as_deref())?;
        let sockets = named.map_or_else(data_dir::running_control_sockets, |socket| vec![socket]);
        let Some(servers) = &self.servers else { return only_socket(sockets) };
        let has_broker = |socket: &PathBuf| {
            BrokerPorts::fetch(socket).is_some_and(|ports| ports.has_any(servers))
        };
        sockets.into_iter().find(has_broker).ok_or_else(|| {
            let reason = format!(
                "{servers} is not a broker of your kafkarium: `kafkarium status -b {servers}` \
                 shows that cluster, and `kafkarium ctl {}` runs the command on yours",
                self.command.clone().redacted()
            );
            CliError::new(ExitStatus::Unreachable, reason)
        })
    }
}

fn connect(socket: &Path) -> Result<ControlSocketClient, CliError> {
    ControlSocketClient::connect(socket).map_err(|error| match error.kind() {
        io::ErrorKind::NotFound | io::ErrorKind::ConnectionRefused => CliError::new(
            ExitStatus::Unreachable,
            format!("no kafkarium answers at {}", socket.display()),
        ),
        _ => CliError::at_path(ExitStatus::Unreachable, socket, error),
    })
}

fn only_socket(mut running: Vec<PathBuf>) -> Result<PathBuf, CliError> {
    match running.len() {
        1 => Ok(running.remove(0)),
        0 => Err(CliError::new(
            ExitStatus::Unreachable,
            "no kafkarium runs: start one with `kafkarium` or `kafkarium serve`, or use --socket",
        )),
        _ => {
            let list = running
                .iter()
                .map(|path| format!("\n  --socket {}", path.display()))
                .collect::<String>();
            Err(CliError::usage(format!("several kafkariums run, choose one:{list}")))
        }
    }
}
