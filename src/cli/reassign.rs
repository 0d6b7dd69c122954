//! `kafkarium drain` and `spread`: move partitions of any Kafka-compatible cluster, and wait until
//! all have moved.
//!
//! Not here: where partitions go, and the next step (`kafkarium_admin::reassignment`).

use super::connection::ConnectionArgs;
use super::exit::CliResult;
use super::output::OutputFormat;
use clap::Args;
use kafkarium_command::{BrokerSelector, Command, ReassignOptions};

/// What the verbs have in common.
#[derive(Debug, Args)]
struct ReassignCommonArgs {
    #[command(flatten)]
    cluster: ConnectionArgs,
    /// The format of the result
    #[arg(long, value_enum, value_name = "FORMAT", default_value_t = OutputFormat::Text, global = true)]
    #[arg(help_heading = "Output")]
    output: OutputFormat,
}

/// Arguments of `drain`.
#[derive(Debug, Args)]
pub(crate) struct DrainArgs {
    #[command(flatten)]
    place: ReassignCommonArgs,
    /// Which brokers.
    #[command(flatten)]
    who: BrokerSelector,
    /// Only leaders: its copies stay and follow
    #[arg(long)]
    leaders: bool,
    /// How its copies move.
    #[command(flatten)]
    moving: ReassignOptions,
}

/// Arguments of `spread`.
#[derive(Debug, Args)]
pub(crate) struct ReassignSpreadArgs {
    #[command(flatten)]
    place: ReassignCommonArgs,
    /// Which topics; none means all
    #[arg(value_name = "TOPIC")]
    topics: Vec<String>,
    /// How they move.
    #[command(flatten)]
    moving: ReassignOptions,
}

impl DrainArgs {
    /// Runs the command.
    pub(crate) fn run(&self) -> CliResult {
        let DrainArgs { place, who, leaders, moving } = self;
        let command =
            Command::Drain { who: who.clone(), leaders: *leaders, moving: moving.clone() };
        place.cluster.execute_command(&command, place.output)
    }
}

impl ReassignSpreadArgs {
    /// Runs the command.
    pub(crate) fn run(&self) -> CliResult {
        let command = Command::Spread { topics: self.topics.clone(), moving: self.moving.clone() };
        self.place.cluster.execute_command(&command, self.place.output)
    }
}
