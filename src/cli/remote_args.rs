//! Commands of `kafkarium` whose subcommands are those of the command language, for any
//! Kafka-compatible cluster: `topics`, `config`, `reassign`, `elect`, `quorum`, `transaction`,
//! `quotas`.
//!
//! Not here: the requests (`kafkarium_admin`).

use super::connection::ConnectionArgs;
use super::exit::CliResult;
use super::output::OutputFormat;
use clap::{Args, Subcommand};
use kafkarium_command::Command;

/// The arguments of such a noun.
#[derive(Debug, Args)]
pub(crate) struct AdminCommandArgs<V: Subcommand> {
    #[command(flatten)]
    pub(super) cluster: ConnectionArgs,
    /// The format of the result
    #[arg(long, value_enum, value_name = "FORMAT", default_value_t = OutputFormat::Text, global = true)]
    #[arg(help_heading = "Output")]
    pub(super) output: OutputFormat,
    /// What to do.
    #[command(subcommand)]
    pub(super) verb: V,
}

impl<V: Subcommand + Clone> AdminCommandArgs<V> {
    /// Runs the subcommand, which `noun` makes a command of the language.
    pub(crate) fn run_as_command(&self, noun: fn(V) -> Command) -> CliResult {
        self.cluster.execute_command(&noun(self.verb.clone()), self.output)
    }
}
