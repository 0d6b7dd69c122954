//! `kafkarium topics …`: the `topic` commands of the command language, for any Kafka-compatible cluster.
//!
//! Not here: the requests (`kafkarium_admin`).

use super::connection::ConnectionArgs;
use super::exit::CliResult;
use super::output::OutputFormat;
use clap::Args;
use kafkarium_command::{Command, TopicCommand};

/// Arguments of `topics`.
#[derive(Debug, Args)]
pub struct TopicsArgs {
    #[command(flatten)]
    cluster: ConnectionArgs,
    /// The format of the result
    #[arg(long, value_enum, value_name = "FORMAT", default_value_t = OutputFormat::Text, global = true)]
    #[arg(help_heading = "Output")]
    output: OutputFormat,
    /// What to do.
    #[command(subcommand)]
    verb: TopicCommand,
}

impl TopicsArgs {
    /// Runs the subcommand.
    pub fn run(&self) -> CliResult {
        self.cluster.execute(&Command::Topic(self.verb.clone()), self.output)
    }
}
