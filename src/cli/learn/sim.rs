//! `kafkarium sim`: runs seeds of the simulator without a display, and prints for each failure the
//! command that repeats it.

use super::mutant_search;
use super::world::{SimWorldArgs, check_family, read_fault_plan};
use crate::cli::common::output;
use crate::cli::common::progress::CliProgressPrinter;
use crate::cli::common::signals::InterruptNotice;
use crate::cli::exit::{CliError, CliResult, ExitStatus};
use clap::Args;
use kafkarium_base::mutant::Mutant;
use kafkarium_command::quote_word;
use kafkarium_sim::run::mutants::SEEDS_MAX;
use kafkarium_sim::run::plan_file::FaultPlanFile;
use kafkarium_sim::run::{self, SimOptions, SimRunReport, shrink};
use kafkarium_view::ledger;
use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::mpsc;
use std::time::{Duration, Instant};

/// The most runs to shrink a plan.
const SHRINK_TRIES_MAX: usize = 200;

/// How often the progress is printed.
const PROGRESS_INTERVAL: Duration = Duration::from_millis(250);

/// The default number of seeds.
const SEEDS_DEFAULT: u64 = 100;

/// The options that conflict with `--mutants`.
const MUTANTS_CONFLICTS: [&str; 8] =
    ["mutant", "plan", "twice", "log", "hashes", "shrink", "emit_plan", "emit_lesson"];

/// Run simulated clusters with random faults, and check every rule after every step.
#[derive(Debug, Clone, Args)]
pub(crate) struct SimArgs {
    /// Number of seeds to run [default: 100; with --seed 1]
    #[arg(long, value_name = "N")]
    pub seeds: Option<u64>,
    /// The first seed; without --seeds the only one
    #[arg(long, value_name = "S")]
    pub seed: Option<u64>,
    #[command(flatten)]
    world: SimWorldArgs,
    /// Run each seed twice, and compare the hashes of both runs
    #[arg(long)]
    pub twice: bool,
    /// Check the console's findings and values against the simulated cluster, and count them by
    /// kind
    #[arg(long, conflicts_with_all = ["mutants", "plan", "shrink", "emit_plan", "emit_lesson"])]
    pub assess: bool,
    /// Number of seeds to run at the same time [default: the number of cores]
    #[arg(long, value_name = "J")]
    pub jobs: Option<usize>,
    /// Print every event, one per line
    #[arg(long)]
    pub log: bool,
    /// Print the hash of each run
    #[arg(long)]
    pub hashes: bool,
    /// Run the fault plan in this file instead of random faults
    #[arg(long, value_name = "FILE", conflicts_with_all = ["seed", "seeds", "brokers", "twice"])]
    pub plan: Option<PathBuf>,
    /// Reduce a failing run to the faults that it needs to fail, and print them
    #[arg(long)]
    pub shrink: bool,
    /// Write the fault plan of the first failing run, or of the only run, to this file
    #[arg(long, value_name = "FILE")]
    pub emit_plan: Option<PathBuf>,
    /// Write the first failing run, or the only run, to this file as a lesson, for `play` and
    /// `play --check`
    #[arg(long, value_name = "FILE")]
    pub emit_lesson: Option<PathBuf>,
    /// List the planted bugs (mutants); with --write, find a failing seed for each
    #[arg(long, conflicts_with_all = MUTANTS_CONFLICTS)]
    pub mutants: bool,
    /// Write the table of mutants and their failing seeds to this file
    #[arg(long, value_name = "FILE", requires = "mutants")]
    pub write: Option<PathBuf>,
}

impl SimArgs {
    /// Runs the seeds; fails if a rule was broken.
    pub(crate) fn run(&self) -> CliResult {
        let options = self.options_for_seed(0);
        check_family(options)?;
        if self.assess && options.runs_idle() {
            return Err(CliError::usage("--assess needs seeds with a load, and not idle ones"));
        }

        let seed_range = self.seed.unwrap_or(1)
            ..self.seed.unwrap_or(1).saturating_add(self.seeds.unwrap_or(SEEDS_MAX));
        match (&self.write, &self.plan, self.world.mutant) {
            (Some(table), ..) => {
                return mutant_search::search_all_mutants(
                    self.options_for_seed(0),
                    &seed_range,
                    self.thread_count(),
                    table,
                );
            }
            _ if self.mutants => return mutant_search::list_mutants(),
            (_, Some(file), _) => return self.run_plan(file),
            (_, _, Some(mutant)) if self.seed.is_none() => {
                return self.search_mutant(mutant, &seed_range);
            }
            _ => {}
        }

        let summary = run_seeds(self)?;
        match summary.failed.first() {
            None if self.seeds == Some(1) || self.seed.is_some() => {
                self.shrink_and_save_seed(summary.last, None)
            }
            None => Ok(()),
            Some(FailedSeed { seed, rule, .. }) => {
                self.shrink_and_save_seed(*seed, Some(rule))?;
                Err(CliError::failed(""))
            }
        }
    }

    fn options_for_seed(&self, seed: u64) -> SimOptions {
        self.world.apply_to(SimOptions { prints_trace: self.log, ..SimOptions::for_seed(seed) })
    }

    /// Runs seeds until a planted bug is found, and keeps the run that shows it.
    fn search_mutant(&self, mutant: Mutant, seeds: &std::ops::Range<u64>) -> CliResult {
        if self.twice || self.hashes {
            let reason = "--twice and --hashes are for seeds that are named: add --seed";
            return Err(CliError::usage(reason));
        }
        let results = mutant_search::search_mutants(&[mutant], self.options_for_seed(0), seeds, 1)?;
        if let Some((seed, rule)) = results.iter().find_map(|result| result.found) {
            output::print_text(&self.repro_commands(seed))?;
            self.shrink_and_save_seed(seed, Some(rule))?;
        }
        mutant_search::check_all_found(&results)
    }

    /// Runs the plan of a file.
    fn run_plan(&self, path: &Path) -> CliResult {
        let mut file = read_fault_plan(path)?;
        file.options = self.world.apply_to(SimOptions { prints_trace: self.log, ..file.options });
        check_family(file.options)?;
        let report = file.to_run().run_and_report();

        let mut text = format!(
            "seed {} hash {:016x} happenings {}\n",
            report.seed, report.hash, report.trace_lines
        );
        text.push_str(&format_event_counts(&report.counts));
        if file.options.may_lose_records {
            text.push_str(&report.ledger.as_ref().map(format_ledger_counts).unwrap_or_default());
        }

        let Some(failure) = report.failure else {
            output::print_text(&(text + "every rule held"))?;
            return self.shrink_and_save_plan(file, None);
        };
        output::print_text(&format!("{text}{failure}"))?;
        let path = quote_word(&path.to_string_lossy());
        let flags = self.world.to_flags();
        output::print_text(&format!(
            "look at it: kafkarium replay --plan {path}{flags} --at violation"
        ))?;
        self.shrink_and_save_plan(file, Some(failure.violation.rule))?;
        Err(CliError::failed(format!("{path}: {} is broken", failure.violation.rule)))
    }

    /// Shrinks the plan of a run and writes it, as the options request.
    fn shrink_and_save_plan(
        &self,
        mut file: FaultPlanFile,
        violated_rule: Option<&'static str>,
    ) -> CliResult {
        file.options.prints_trace = false;
        if self.shrink
            && let Some(rule) = violated_rule
        {
            let fails = |plan: &_| shrink::find_broken_rule(file.options, plan) == Some(rule);
            let started_at = Instant::now();
            let (small, tries) = shrink::shrink(&file.plan, SHRINK_TRIES_MAX, fails);
            let before = file.plan.faults.len();
            let after = small.faults.len();
            let seconds = started_at.elapsed().as_secs_f64();
            file.plan = small;
            let message =
                format!("{after} of {before} faults are needed ({tries} runs, {seconds:.1} s):\n");
            output::print_text(&(message + &file.to_text()))?;
        }

        let write = |path: &Path, text: String| {
            kafkarium_text::replace_file(path, text)
                .map(drop)
                .map_err(|error| CliError::at_path(ExitStatus::Io, path, error))
        };
        if let Some(path) = &self.emit_plan {
            write(path, file.to_text())?;
        }
        if let Some(path) = &self.emit_lesson {
            write(path, file.to_lesson(&file.to_run().run_and_report()))?;
        }
        Ok(())
    }

    /// Shrinks and saves the first failing seed, or the only one, as the options request.
    fn shrink_and_save_seed(&self, seed: u64, violated_rule: Option<&'static str>) -> CliResult {
        if !self.shrink && self.emit_plan.is_none() && self.emit_lesson.is_none() {
            return Ok(());
        }
        self.shrink_and_save_plan(
            FaultPlanFile::from_seed(SimOptions {
                prints_trace: false,
                ..self.options_for_seed(seed)
            }),
            violated_rule,
        )
    }

    fn thread_count(&self) -> usize {
        self.jobs.or_else(|| std::thread::available_parallelism().ok().map(Into::into)).unwrap_or(1)
    }

    /// The commands that repeat and show the run of a seed.
    fn repro_commands(&self, seed: u64) -> String {
        let flags = self.world.to_flags();
        format!(
            "run it again: kafkarium sim --seed {seed} --seeds 1{flags}\nlook at it:   kafkarium \
             replay {seed}{flags} --at violation\n"
        )
    }
}

/// Formats the event counts of runs, one kind per line.
fn format_event_counts(counts: &BTreeMap<&'static str, u64>) -> String {
    let mut text = String::new();
    for (what, count) in counts {
        writeln!(text, "{count:>10} {what}").expect("a string takes everything");
    }
    text
}

/// Formats the ledger's counts of the clients' records, for runs that may lose some.
fn format_ledger_counts(report: &ledger::LedgerReport) -> String {
    let counts = &report.counts;
    let lost = match &report.lost {
        None => "none lost".to_owned(),
        Some(loss) => {
            let count = loss.count;
            let partition = &loss.partition;
            let first = loss.first_offset;
            let last = loss.last_offset;
            format!("{count} lost, in {partition} from offset {first} to {last}")
        }
    };
    format!("{} records acknowledged, {} readable, {lost}\n", counts.acked, counts.readable)
}

/// A seed whose run has failed.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct FailedSeed {
    seed: u64,
    /// The rule that was broken.
    rule: &'static str,
    /// What was seen, in one line.
    what: String,
}

/// Formats a line for each failed seed, and then the list of all of them that scripts read.
fn format_failed_seeds(failed: &[FailedSeed]) -> String {
    let mut text = String::new();
    for FailedSeed { seed, rule, what } in failed {
        writeln!(text, "seed {seed} breaks {rule}: {what}").expect("a string takes everything");
    }

    let list: Vec<_> = failed.iter().map(|failed| (failed.seed, failed.rule)).collect();
    format!("{text}{} seeds failed: {list:?}", list.len())
}

/// The totals of all runs so far.
#[derive(Default)]
struct SimSummary {
    counts: BTreeMap<&'static str, u64>,
    done: u64,
    /// The last seed that was run.
    last: u64,
    failed: Vec<FailedSeed>,
    virtual_ms: u64,
    acked: usize,
    hash: u64,
}

impl SimSummary {
    /// Adds a run, and prints its failure; `is_deterministic`: a second run was the same.
    fn add_run(
        &mut self,
        args: &SimArgs,
        report: &SimRunReport,
        is_deterministic: bool,
    ) -> CliResult {
        self.done += 1;
        self.last = report.seed;
        self.virtual_ms += report.virtual_ms;
        self.acked += report.acked;
        self.hash = self.hash.wrapping_add(report.hash);
        for (what, count) in &report.counts {
            *self.counts.entry(what).or_default() += count;
        }

        let seed = report.seed;
        let event_count = report.trace_lines;
        if args.hashes || args.log {
            output::print_text(&format!(
                "seed {seed} hash {:016x} happenings {event_count}",
                report.hash
            ))?;
        }

        if !is_deterministic {
            output::print_text(&format!("seed {seed}: two runs differ"))?;
            let what = "two runs differ".to_owned();
            self.failed.push(FailedSeed { seed, rule: "determinism", what });
        }
        if let Some(failure) = &report.failure {
            let what = failure.violation.what.lines().next().unwrap_or_default().to_owned();
            self.failed.push(FailedSeed { seed, rule: failure.violation.rule, what });

            let again = if args.assess {
                format!("run it again: the same command with --seed {seed} --seeds 1")
            } else {
                args.repro_commands(seed)
            };
            output::print_text(&format!(
                "seed {seed} failed after {event_count} happenings:\n{failure}\n{again}\n"
            ))?;
        }
        Ok(())
    }

    /// The summary.
    fn to_text(&self, started_at: Instant) -> String {
        let seconds = started_at.elapsed().as_secs_f64();
        let per_minute = f64::from(u32::try_from(self.done).unwrap_or(u32::MAX)) * 60.0 / seconds;
        let per_second =
            f64::from(u32::try_from(self.virtual_ms / 1_000).unwrap_or(u32::MAX)) / seconds;
        let done = self.done;
        let acked = self.acked;
        let hash = self.hash;
        let verdict = match self.failed.as_slice() {
            [] => "every rule held".to_owned(),
            failed => format_failed_seeds(failed),
        };
        format!(
            "{}{done} seeds in {seconds:.1} s, {per_minute:.0} a minute, {per_second:.0} virtual \
             seconds a second, {acked} batches acknowledged, hash {hash:016x}\n{verdict}",
            format_event_counts(&self.counts)
        )
    }
}

/// Runs the seeds, and prints the results.
fn run_seeds(args: &SimArgs) -> Result<SimSummary, CliError> {
    let first = args.seed.unwrap_or(1);
    let count = args.seeds.unwrap_or(if args.seed.is_some() { 1 } else { SEEDS_DEFAULT });
    let started_at = Instant::now();
    let next = AtomicU64::new(first);
    let interrupt = InterruptNotice::register("no seed has ended".to_owned())?;
    let mut summary = SimSummary::default();

    std::thread::scope(|scope| {
        let (sender, reports) = mpsc::channel();
        for _ in 0..args.thread_count().max(1) {
            let sender = sender.clone();
            let next = &next;
            scope.spawn(move || {
                loop {
                    let seed = next.fetch_add(1, Ordering::Relaxed);
                    if seed >= first.saturating_add(count)
                        || sender.send(run_seed(args, seed)).is_err()
                    {
                        return;
                    }
                }
            });
        }
        drop(sender);

        let mut progress = CliProgressPrinter::new_terminal_only(PROGRESS_INTERVAL);
        for (report, is_deterministic) in sort_by_seed(first, reports) {
            if args.hashes || args.log || !is_deterministic || report.failure.is_some() {
                output::clear_progress();
            }
            summary.add_run(args, &report, is_deterministic)?;
            interrupt.update(format!(
                "the seeds {first} to {} have run, and {} failed",
                summary.last,
                summary.failed.len()
            ));
            progress.print_if_due(|elapsed| {
                let done = summary.done;
                let failed = summary.failed.len();
                let left = count.saturating_sub(done) * elapsed.as_secs() / done.max(1);
                format!("{done} of {count} seeds, {failed} failed, about {left} s to go")
            });
        }
        output::clear_progress();
        Ok::<(), CliError>(())
    })?;

    summary.failed.sort();
    summary.failed.dedup_by_key(|failed| failed.seed);
    output::print_text(&summary.to_text(started_at))?;
    Ok(summary)
}

/// Reports in the order of their seeds, whichever is done first.
fn sort_by_seed(
    first: u64,
    reports: impl IntoIterator<Item = (SimRunReport, bool)>,
) -> impl Iterator<Item = (SimRunReport, bool)> {
    let mut early: BTreeMap<u64, (SimRunReport, bool)> = BTreeMap::new();
    let mut next = first;
    reports.into_iter().flat_map(move |(report, is_deterministic)| {
        early.insert(report.seed, (report, is_deterministic));
        let mut due = Vec::new();
        while let Some(report) = early.remove(&next) {
            next += 1;
            due.push(report);
        }
        due
    })
}

/// Runs a seed, twice with `--twice`. Returns its report, and whether both runs were the same.
fn run_seed(args: &SimArgs, seed: u64) -> (SimRunReport, bool) {
    let run = |options| {
        if args.assess {
            kafkarium_sim::assessment::assess_seed(options, kafkarium_tui::scene::scene_log_cells)
        } else {
            run::run_seed(options)
        }
    };
    let report = run(args.options_for_seed(seed));
    let is_deterministic = !args.twice || run(args.options_for_seed(seed)).hash == report.hash;
    (report, is_deterministic)
}
