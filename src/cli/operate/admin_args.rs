//! Commands of `kafkarium` whose subcommands are those of the command language, for any
//! Kafka-compatible cluster: `topics`, `config`, `reassign`, `elect`, `quorum`, `transaction`,
//! `quotas`.
//!
//! Not here: the requests (`kafkarium_admin`).

use crate::cli::common::output::OutputFormat;
use crate::cli::exit::CliResult;
use crate::cli::remote::connection::ConnectionArgs;
use clap::{Args, Subcommand};
use kafkarium_command::Command;

/// The arguments of one of these commands.
#[derive(Debug, Args)]
pub(crate) struct AdminCommandArgs<V: Subcommand> {
    #[command(flatten)]
    pub(crate) cluster: ConnectionArgs,
    /// The format of the result
    #[arg(long, value_enum, value_name = "FORMAT", default_value_t = OutputFormat::Text, global = true)]
    #[arg(help_heading = "Output")]
    pub(crate) output: OutputFormat,
    /// The subcommand.
    #[command(subcommand)]
    pub(crate) verb: V,
}

impl<V: Subcommand + Clone> AdminCommandArgs<V> {
    /// Runs the subcommand, which `noun` makes a command of the language.
    pub(crate) fn run_as_command(&self, noun: fn(V) -> Command) -> CliResult {
        self.cluster.execute_command(&noun(self.verb.clone()), self.output)
    }
}
