//! `kafkarium drain`, `spread` and `reassign`: move partitions of any Kafka-compatible cluster, and wait until all have
//! moved.
//!
//! Invariant: the process can end at any time. Moves in progress still complete, and the same command moves the rest.
//!
//! Not here: where partitions go, and the next step (`kafkarium_admin::reassignment`).

use super::connection::ConnectionArgs;
use super::exit::{CliError, CliResult};
use super::output::{self, OutputFormat};
use clap::Args;
use kafkarium_admin::Transport;
use kafkarium_admin::reassignment::{Reassigner, ReassignmentOutcome};
use kafkarium_command::{BrokerSelector, Command, ReassignCommand, ReassignOptions};
use std::time::Duration;

/// The pause between two checks of the moves.
const POLL_INTERVAL: Duration = Duration::from_secs(1);

/// What the verbs have in common.
#[derive(Debug, Args)]
struct CommonArgs {
    #[command(flatten)]
    cluster: ConnectionArgs,
    /// The format of the result
    #[arg(long, value_enum, value_name = "FORMAT", default_value_t = OutputFormat::Text, global = true)]
    #[arg(help_heading = "Output")]
    output: OutputFormat,
}

/// Arguments of `drain`.
#[derive(Debug, Args)]
pub struct DrainArgs {
    #[command(flatten)]
    place: CommonArgs,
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
pub struct SpreadArgs {
    #[command(flatten)]
    place: CommonArgs,
    /// Which topics; none means all
    #[arg(value_name = "TOPIC")]
    topics: Vec<String>,
    /// How they move.
    #[command(flatten)]
    moving: ReassignOptions,
}

/// Arguments of `reassign`.
#[derive(Debug, Args)]
pub struct ReassignArgs {
    #[command(flatten)]
    place: CommonArgs,
    /// What to do.
    #[command(subcommand)]
    verb: ReassignCommand,
}

impl DrainArgs {
    /// Runs the command.
    pub fn run(&self) -> CliResult {
        let DrainArgs { place, who, leaders, moving } = self;
        let command = Command::Drain { who: who.clone(), leaders: *leaders, moving: moving.clone() };
        place.cluster.execute(&command, place.output)
    }
}

impl SpreadArgs {
    /// Runs the command.
    pub fn run(&self) -> CliResult {
        let command = Command::Spread { topics: self.topics.clone(), moving: self.moving.clone() };
        self.place.cluster.execute(&command, self.place.output)
    }
}

impl ReassignArgs {
    /// Runs the subcommand.
    pub fn run(&self) -> CliResult {
        self.place.cluster.execute(&Command::Reassign(self.verb.clone()), self.place.output)
    }
}

/// Waits until all moves have ended, and prints the progress to standard error.
pub(super) fn await_moves(mut mover: Reassigner, transport: &mut dyn Transport) -> CliResult {
    let mut reported = None;
    let mut polls = 0_u32;
    loop {
        let progress = mover.progress();
        if !mover.is_watching() && reported != Some(progress) {
            reported = Some(progress);
            output::print_notice(&progress.to_string());
        }
        if let [first, ..] = mover.still_throttled_brokers() {
            output::print_notice(&format!(
                "broker {first} is down and keeps its throttle: `reassign list` removes it later"
            ));
        }
        if mover.removed_stale_throttles() {
            output::print_notice("an earlier move had left its throttles: they are removed");
        }
        match &mover.outcome {
            Some(ReassignmentOutcome::Done) => return Ok(()),
            Some(ReassignmentOutcome::Cancelled) => {
                return Err(CliError::failed("the moves were called off"));
            }
            Some(ReassignmentOutcome::Failed(reason)) => return Err(CliError::failed(reason)),
            None if mover.waits_for_others() => {
                output::print_notice(
                    "others move partitions still: `reassign list` removes throttles once they have ended",
                );
                return Ok(());
            }
            None => {}
        }
        // Most often there is nothing to tidy up after moves that were called off.
        if !mover.is_watching() || polls > 0 {
            std::thread::sleep(POLL_INTERVAL);
        }
        polls += 1;
        mover = mover.poll(transport);
    }
}
