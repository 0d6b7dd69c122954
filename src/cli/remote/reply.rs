//! The last step of a command: its reply becomes text or JSON, and an exit code.

use crate::cli::common::output::{self, OutputFormat};
use crate::cli::exit::{CliError, CliResult, ExitStatus};
use clap::Args;
use kafkarium_command::{CommandReplyJson, Entrance};

// clap would show a doc comment in place of each command's summary.
#[derive(Debug, Args)]
#[group(skip)]
pub(crate) struct OutputArgs {
    /// The format of the result
    #[arg(long, value_enum, value_name = "FORMAT", default_value_t, global = true)]
    #[arg(help_heading = "Output")]
    pub(crate) output: OutputFormat,
}

/// Prints replies in the way of an entrance.
#[derive(Debug, Clone, Copy)]
pub(crate) struct ReplyPrinter {
    pub(crate) entrance: Entrance,
    pub(crate) format: OutputFormat,
}

impl ReplyPrinter {
    /// Prints a reply, and returns its failure.
    pub(crate) fn print(self, reply: impl Into<CommandReplyJson>) -> CliResult {
        let reply = reply.into();
        let status = ExitStatus::from_code(reply.exit_code);
        match self.format {
            OutputFormat::Json if self.entrance.defaults().wraps_json => {
                output::print_json(&reply)?
            }
            _ if !reply.ok => {
                match self.format {
                    OutputFormat::Json if !reply.data.is_null() => output::print_json(&reply.data)?,
                    _ => output::print_text(&reply.partial_text)?,
                }
                let line_break = if reply.hint.is_empty() { "" } else { "\n" };
                let reason = format!("{}{line_break}{}", reply.text, reply.hint);
                return Err(CliError::new(status, reason).with_code(reply.error_code));
            }
            OutputFormat::Json => output::print_json(&reply.data)?,
            OutputFormat::Text => output::print_text(&reply.text)?,
        }

        output::print_warnings(&reply.warnings);

        // The reason is part of what was printed.
        if status == ExitStatus::Done { Ok(()) } else { Err(CliError::new(status, "")) }
    }
}
