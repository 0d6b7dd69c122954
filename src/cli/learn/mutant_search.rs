//! `kafkarium sim --mutants`: plants each historical bug and runs seeds until its rule finds it;
//! lists the bugs, or writes the table of `docs/contributing/mutants.md`.

use crate::cli::common::output;
use crate::cli::exit::{CliError, CliResult, ExitStatus};
use kafkarium_base::mutant::{MUTANTS, Mutant};
use kafkarium_sim::run::SimOptions;
use kafkarium_sim::run::mutants::{self, MutantSearchResult};
use parking_lot::Mutex;
use std::fmt::Write as _;
use std::ops::Range;
use std::path::Path;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Instant;

/// A mutant by its name on the command line.
///
/// # Errors
/// If there is none of that name.
pub(crate) fn parse_mutant(name: &str) -> Result<Mutant, String> {
    Mutant::by_name(name)
        .ok_or_else(|| format!("there is no mutant {name}: `kafkarium sim --mutants` lists them"))
}

/// Every mutant with what it breaks.
pub(crate) fn list_mutants() -> CliResult {
    let width = MUTANTS.iter().map(|info| info.name.len()).max().unwrap_or(0);
    let mut text = String::new();
    for info in MUTANTS {
        writeln!(text, "{:width$}  {} ({})", info.name, info.breaks, info.source)
            .expect("a string takes it");
    }
    output::print_text(&text)
}

/// Searches these seeds for a failure of each mutant, with the options of `template`.
///
/// # Errors
/// If a mutant was not found, or the output is closed.
pub(crate) fn search_mutants(
    selected: &[Mutant],
    template: SimOptions,
    seeds: &Range<u64>,
    jobs: usize,
) -> Result<Vec<MutantSearchResult>, CliError> {
    // A failed assertion of the engine is one more way to find a mutant, and need not be printed.
    std::panic::set_hook(Box::new(|_| {}));

    let next = AtomicUsize::new(0);
    let done = Mutex::new(Vec::new());
    let worker = || -> CliResult {
        while let Some(mutant) = selected.get(next.fetch_add(1, Ordering::Relaxed)) {
            let started_at = Instant::now();
            let result = mutants::find_detecting_seed(
                SimOptions { mutant: Some(*mutant), ..template },
                seeds.clone(),
            );
            print_result(&result, started_at)?;
            done.lock().push(result);
        }
        Ok(())
    };

    std::thread::scope(|scope| {
        let workers: Vec<_> =
            (0..jobs.max(1).min(selected.len())).map(|_| scope.spawn(worker)).collect();
        workers.into_iter().try_for_each(|worker| worker.join().expect("no search thread panics"))
    })?;
    Ok(done.into_inner())
}

/// Searches a failing seed for every mutant, and writes the table.
pub(crate) fn search_all_mutants(
    template: SimOptions,
    seeds: &Range<u64>,
    jobs: usize,
    table: &Path,
) -> CliResult {
    let results = search_mutants(&Mutant::all().collect::<Vec<_>>(), template, seeds, jobs)?;
    kafkarium_text::replace_file(table, mutants::render_table(&results)).map(drop).map_err(
        |error| {
            CliError::new(ExitStatus::Io, format!("{} cannot be written: {error}", table.display()))
        },
    )?;
    check_all_found(&results)
}

/// Fails if one was not found.
pub(crate) fn check_all_found(results: &[MutantSearchResult]) -> CliResult {
    let missed: Vec<&str> = results
        .iter()
        .filter(|result| result.found.is_none())
        .map(|result| result.mutant.name())
        .collect();
    if missed.is_empty() {
        return Ok(());
    }
    Err(CliError::failed(format!("{} mutants were not found: {}", missed.len(), missed.join(", "))))
}

fn print_result(result: &MutantSearchResult, started_at: Instant) -> CliResult {
    let name = result.mutant.name();
    let seeds = result.seeds;
    let seconds = started_at.elapsed().as_secs_f64();
    let others = if result.other_violations.is_empty() {
        String::new()
    } else {
        format!("; before: {:?}", result.other_violations)
    };
    output::print_text(&match result.found {
        Some((seed, rule)) => {
            format!(
                "{name}: found by {rule} on seed {seed} after {seeds} seeds, {seconds:.1} s{others}"
            )
        }
        None => format!("{name}: not found in {seeds} seeds, {seconds:.1} s{others}"),
    })
}
