//! Sends a command to the control socket of a kafkarium cluster.
//!
//! Not here: the protocol of the socket (`cluster::control_socket`).

use super::own_clusters::{self, OwnCluster};
use crate::cli::common::output::OutputFormat;
use crate::cli::common::progress::with_wait_notice;
use crate::cli::common::signals::InterruptNotice;
use crate::cli::exit::{CliError, ExitStatus};
use kafkarium_cluster::control_socket::ControlSocketClient;
use kafkarium_command::{Command, CommandReplyJson, ConsoleCommand, Reply, StatusOptions};
use serde_json::json;
use std::io;
use std::path::Path;
use std::time::Duration;

/// The timeout of the query that explains what a slow command waits for.
const REASON_TIMEOUT: Duration = Duration::from_millis(700);

/// Sends a command, and waits for its reply. That has `data` only if the `format` is JSON.
pub(super) fn send(
    host: &OwnCluster,
    command: &Command,
    format: OutputFormat,
) -> Result<CommandReplyJson, CliError> {
    let mut client = connect(&host.socket)?;
    if command.deletes_data() {
        own_clusters::print_cluster(&host.describe());
    }

    let line = command.to_string();
    if matches!(
        command,
        Command::Chaos { .. }
            | Command::Restart { .. }
            | Command::Drain { .. }
            | Command::Produce(_)
    ) {
        InterruptNotice::register(format!("`{line}` may still continue inside the cluster"))?;
    }
    let reply = match command {
        Command::Console(ConsoleCommand::Keep { file }) => save_recording(&mut client, &line, file),
        _ => with_wait_notice(
            || describe_wait(command, &host.socket),
            || match format {
                OutputFormat::Text => client.execute_for_text(&line),
                OutputFormat::Json => client.execute(&line),
            },
        ),
    };
    reply.map_err(|error| CliError::new(ExitStatus::Unreachable, error.to_string()))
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

/// The value of the command's condition, or else the state of the cluster.
fn describe_wait(command: &Command, socket: &Path) -> String {
    let query = match command {
        Command::Wait { predicate, .. } => Command::Expect { predicate: predicate.clone() },
        _ => Command::Status(StatusOptions::default()),
    };
    let state = match own_clusters::query_within(socket, &query.to_string(), REASON_TIMEOUT) {
        Some(Ok(reply)) => reply.text.replace('\n', "; "),
        Some(Err(_)) | None => format!("no answer at {}", socket.display()),
    };
    format!("`{}` has not ended ({state})", command.clone().redacted())
}

/// Fetches the cluster's recording, and writes it to a file.
fn save_recording(
    client: &mut ControlSocketClient,
    line: &str,
    path: &Path,
) -> io::Result<CommandReplyJson> {
    let recording = match client.fetch_recording(line)? {
        Ok(recording) => recording,
        Err(refusal) => return Ok(refusal),
    };
    let saved = kafkarium_view::write_recording_file(path, &recording);
    let data = json!({ "file": path.to_string_lossy(), "bytes": recording.len() });
    Ok(saved.map_or_else(Reply::failed, |text| Reply::success_with_data(text, data)).into())
}
