//! The options of a simulated cluster besides the seed. `sim` and `replay` share them, so `replay`
//! opens every run that `sim` reports.
//!
//! Not here: the seed and the fault plan, which each command defines itself.

use super::mutant_search;
use crate::cli::common::input::read_text_file;
use crate::cli::exit::{CliError, CliResult, ExitStatus};
use clap::Args;
use kafkarium_base::config::DEDICATED_CONTROLLERS_MAX;
use kafkarium_base::mutant::Mutant;
use kafkarium_sim::run::plan_file::FaultPlanFile;
use kafkarium_sim::run::{BROKER_COUNTS, FAULT_SECONDS, IDLE_BROKER_COUNTS, SimOptions};
use kafkarium_text::FileSizeLimit;
use std::path::Path;

/// The options of a simulated cluster besides the seed.
#[derive(Debug, Clone, Copy, Args)]
pub(crate) struct SimWorldArgs {
    /// Number of brokers, 3 to 9, or from 1 with --idle [default: chosen by the seed]
    #[arg(long, value_name = "N", value_parser = parse_broker_count, help_heading = "Simulated cluster")]
    pub brokers: Option<i32>,
    /// Number of further nodes that are only controllers [default: chosen by the seed; 0 with
    /// --brokers]
    #[arg(long, value_name = "N", help_heading = "Simulated cluster")]
    #[arg(value_parser = clap::value_parser!(u8).range(0..=i64::from(DEDICATED_CONTROLLERS_MAX)))]
    pub dedicated_controllers: Option<u8>,
    /// How long faults are injected, in virtual seconds [default: 20]
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u64).range(FAULT_SECONDS), help_heading = "Simulated cluster")]
    pub seconds: Option<u64>,
    /// Run clients that transfer amounts in transactions with every seed, not only with some
    #[arg(long, help_heading = "Simulated cluster")]
    pub transfers: bool,
    /// Run clients that read as a share group with every seed, not only with some
    #[arg(long, help_heading = "Simulated cluster")]
    pub shares: bool,
    /// Give each broker several log directories (JBOD) with every seed, not only with some, and
    /// move replicas between them
    #[arg(long, help_heading = "Simulated cluster")]
    pub jbod: bool,
    /// Run an idle cluster instead: no steady load, a few faults that last, and long pauses
    #[arg(long, help_heading = "Simulated cluster")]
    pub idle: bool,
    /// Encode and decode every client message; the hashes stay the same
    #[arg(long, help_heading = "Simulated cluster")]
    pub codec: bool,
    /// Plant a historical bug in every broker; without --seed, `sim` runs seeds until a rule finds
    /// it
    #[arg(long, value_name = "NAME", value_parser = mutant_search::parse_mutant, help_heading = "Simulated cluster")]
    pub mutant: Option<Mutant>,
}

impl SimWorldArgs {
    /// The same simulated cluster with the options of the command line.
    pub(crate) fn apply_to(&self, options: SimOptions) -> SimOptions {
        SimOptions {
            brokers: self.brokers.or(options.brokers),
            dedicated_controllers: self.dedicated_controllers.or(options.dedicated_controllers),
            seconds: self.seconds.or(options.seconds),
            has_transfers: self.transfers || options.has_transfers,
            has_shares: self.shares || options.has_shares,
            has_log_dirs: self.jbod || options.has_log_dirs,
            is_idle: self.idle || options.is_idle,
            uses_codec: self.codec || options.uses_codec,
            mutant: self.mutant.or(options.mutant),
            ..options
        }
    }

    /// The command-line options that select this world, each after a space.
    pub(crate) fn to_flags(self) -> String {
        let flags = [
            self.brokers.map(|brokers| format!(" --brokers {brokers}")),
            self.dedicated_controllers.map(|count| format!(" --dedicated-controllers {count}")),
            self.seconds.map(|seconds| format!(" --seconds {seconds}")),
            self.transfers.then(|| " --transfers".to_owned()),
            self.shares.then(|| " --shares".to_owned()),
            self.jbod.then(|| " --jbod".to_owned()),
            self.idle.then(|| " --idle".to_owned()),
            self.codec.then(|| " --codec".to_owned()),
            self.mutant.map(|mutant| format!(" --mutant {}", mutant.name())),
        ];
        flags.into_iter().flatten().collect()
    }
}

/// Reads the fault plan in a file.
///
/// # Errors
/// If the file is missing, or is not a fault plan.
pub(crate) fn read_fault_plan(path: &Path) -> Result<FaultPlanFile, CliError> {
    let page = read_text_file(path, FileSizeLimit::COMMANDS)?;
    FaultPlanFile::parse(&page.text)
        .map_err(|reason| CliError::at_path(ExitStatus::Usage, path, reason))
}

/// Checks that the options of a run fit its family of seeds.
///
/// # Errors
/// A usage error if they do not.
pub(crate) fn check_family(options: SimOptions) -> CliResult {
    if options.runs_idle() && options.has_load_options() {
        return Err(CliError::usage(
            "an idle run has no load: it takes no --seconds, --transfers, --shares or --jbod",
        ));
    }

    let is_too_small = |count: i32| u64::from(count.unsigned_abs()) < *BROKER_COUNTS.start();
    if !options.runs_idle() && options.brokers.is_some_and(is_too_small) {
        return Err(CliError::usage(broker_counts_error()));
    }
    Ok(())
}

fn parse_broker_count(text: &str) -> Result<i32, String> {
    let count = text.parse::<u64>().ok().filter(|count| IDLE_BROKER_COUNTS.contains(count));
    count.and_then(|count| i32::try_from(count).ok()).ok_or_else(broker_counts_error)
}

fn broker_counts_error() -> String {
    format!(
        "a seed's topics have three replicas: it takes {} to {} brokers, or from {} with --idle",
        BROKER_COUNTS.start(),
        BROKER_COUNTS.end(),
        IDLE_BROKER_COUNTS.start()
    )
}
