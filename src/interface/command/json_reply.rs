//! Executes a line of the command language and returns the reply, for every interface of a cluster.
//!
//! Not here: the transport of lines and replies (`control_socket`, `http`).

use super::{Command, CommandParseError, Reply, ReplyData, advice_for_error, parse_line};
use kafkarium_protocol::error::ErrorCode;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

/// The reply to a command as other programs receive it.
#[derive(Debug, Clone, PartialEq, Default, Serialize, Deserialize, ToSchema)]
#[schema(as = Answer)]
pub struct CommandReplyJson {
    /// Whether the command succeeded.
    pub ok: bool,
    /// For people: the output, or the reason it failed.
    pub text: String,
    /// The result as JSON; `null` if there is none.
    #[schema(value_type = Value)]
    pub data: ReplyData,
    /// The exit code of a process that runs the command.
    pub exit_code: u8,
    /// The records that a failed `consume` has read, for people. `data` has them too.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub partial_text: String,
    /// The partitions that a failed `produce` or `consume` could not finish.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub missing_partitions: Vec<i32>,
    /// Where a successful command may not have done what its user meant.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub warnings: Vec<String>,
    /// What usually helps after this failure.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub hint: String,
    /// Kafka's error code for the failure. Only the control socket transmits it.
    #[serde(skip)]
    pub error_code: Option<ErrorCode>,
}

impl From<Reply> for CommandReplyJson {
    fn from(reply: Reply) -> CommandReplyJson {
        match reply {
            Reply::Done { text, data, warnings, .. } => {
                CommandReplyJson { ok: true, text, data, warnings, ..CommandReplyJson::default() }
            }
            Reply::Failed { reason, exit_code, error_code, partial } => {
                let hint = error_code.and_then(advice_for_error).unwrap_or_default().to_owned();
                let failed = CommandReplyJson {
                    text: reason,
                    exit_code,
                    hint,
                    error_code,
                    ..CommandReplyJson::default()
                };
                let Some(partial) = partial else { return failed };
                CommandReplyJson {
                    data: partial.data,
                    partial_text: partial.text,
                    missing_partitions: partial.missing_partitions,
                    ..failed
                }
            }
        }
    }
}

/// Parses and executes one line. Every interface of a cluster calls this.
pub fn execute_line(line: &str, execute: impl FnOnce(Command) -> Reply) -> Reply {
    match parse_line(line) {
        Ok(command) if command.is_console_local() => {
            Reply::unavailable(command.console_only_error())
        }
        Ok(command) => execute(command),
        Err(CommandParseError::Help(text)) => Reply::success(text),
        Err(error) => Reply::failed_with_exit_code(Reply::USAGE, error.to_string()),
    }
}
