//! `kafkarium ctl COMMAND …`: sends one command to a running kafkarium.
//!
//! Invariants: the commands are those of the command language. They are parsed here first, so that a mistake is reported without a cluster. The exit
//! code is that of the reply.
//!
//! Not here: the protocol of the control socket (`hosts::control_socket`).

use super::exit::{CliError, CliResult, ExitStatus};
use super::output::{self, OutputFormat};
use clap::Args;
use kafkarium_cluster::control_socket::ControlSocketClient;
use kafkarium_cluster::data_dir;
use kafkarium_command::{Command, CommandReplyJson, ConsoleCommand, Reply};
use kafkarium_observer::observation::file;
use serde_json::json;
use std::io;
use std::path::{Path, PathBuf};

/// Arguments of `ctl`.
#[derive(Debug, Args)]
pub struct CtlArgs {
    /// The control socket of the cluster
    #[arg(long, value_name = "PATH", env = "KAFKARIUM_SOCKET", global = true, help_heading = "Connection")]
    socket: Option<PathBuf>,
    /// The data folder of the cluster [default: the only cluster that runs]
    #[arg(long, value_name = "DIR", env = "KAFKARIUM_DATA", global = true, help_heading = "Connection")]
    data: Option<PathBuf>,
    /// The format of the result
    #[arg(long, value_enum, value_name = "FORMAT", default_value_t = OutputFormat::Text, global = true)]
    #[arg(help_heading = "Output")]
    output: OutputFormat,
    /// What to do.
    #[command(subcommand)]
    command: Command,
}

impl CtlArgs {
    /// Sends the command and prints the reply.
    pub fn run(&self) -> CliResult {
        if let Command::Console(ConsoleCommand::Keep { file }) = &self.command {
            return self.save_recording(file);
        }
        if self.command.is_console_local() {
            return Err(CliError::new(ExitStatus::Unavailable, self.command.console_only_error()));
        }
        let response = self.connect()?.execute(&self.command.to_string());
        self.print_response(&response.map_err(|error| CliError::new(ExitStatus::Unreachable, error.to_string()))?)
    }

    fn connect(&self) -> Result<ControlSocketClient, CliError> {
        let path = self.socket_path()?;
        ControlSocketClient::connect(&path).map_err(|error| match error.kind() {
            io::ErrorKind::NotFound | io::ErrorKind::ConnectionRefused => {
                CliError::new(ExitStatus::Unreachable, format!("no kafkarium answers at {}", path.display()))
            }
            _ => CliError::at_path(ExitStatus::Unreachable, &path, error),
        })
    }

    /// Fetches the cluster's recording, and writes it to a file.
    fn save_recording(&self, path: &Path) -> CliResult {
        let response = self.connect()?.fetch_recording(&self.command.to_string());
        let recording = match response.map_err(|error| CliError::new(ExitStatus::Unreachable, error.to_string()))? {
            Ok(recording) => recording,
            Err(refused) => return self.print_response(&refused),
        };
        let saved = file::write_new_file(path, &recording);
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
        if let Some(path) = &self.socket {
            return Ok(path.clone());
        }
        if let Some(folder) = &self.data {
            return data_dir::control_socket_of(folder).ok_or_else(|| {
                CliError::new(ExitStatus::Unreachable, format!("no kafkarium runs on {}", folder.display()))
            });
        }
        let mut running = data_dir::running_control_sockets();
        match running.len() {
            1 => Ok(running.remove(0)),
            0 => Err(CliError::new(
                ExitStatus::Unreachable,
                "no kafkarium runs: start one with `kafkarium` or `kafkarium serve`, or use --socket",
            )),
            _ => {
                let list = running.iter().map(|path| format!("\n  --socket {}", path.display())).collect::<String>();
                Err(CliError::usage(format!("several kafkariums run, choose one:{list}")))
            }
        }
    }
}
