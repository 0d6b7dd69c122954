//! `kafkarium drain` and `spread`: move partitions of any Kafka-compatible cluster, and wait until
//! all have moved.
//!
//! Not here: where partitions go, and the next step (`kafkarium_admin::reassignment`).

use crate::cli::common::output::OutputFormat;
use crate::cli::exit::CliResult;
use crate::cli::remote::connection::ConnectionArgs;
use clap::Args;
use kafkarium_command::{BrokerSelector, Command, ReassignOptions};

/// The options that `drain` and `spread` share.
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
    /// The brokers.
    #[command(flatten)]
    who: BrokerSelector,
    /// Move the leaders only; the replicas stay and follow
    #[arg(long)]
    leaders: bool,
    /// The throttle and batch size of the moves.
    #[command(flatten)]
    moving: ReassignOptions,
}

/// Arguments of `spread`.
#[derive(Debug, Args)]
pub(crate) struct ReassignSpreadArgs {
    #[command(flatten)]
    place: ReassignCommonArgs,
    /// Topics to spread; the default is all
    #[arg(value_name = "TOPIC")]
    topics: Vec<String>,
    /// The throttle and batch size of the moves.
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
