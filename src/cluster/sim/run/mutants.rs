//! Finds planted bugs: runs one seed after another until one of the expected rules fails. The
//! results are a table, and a test reads it to run each bug on its recorded seed.
//!
//! Invariant: a bug counts as found only by one of its expected rules. Other broken rules and
//! failed assertions of the engine are counted separately.

use crate::run::{self, SimOptions};
use kafkarium_base::mutant::{MUTANTS, Mutant};
use std::collections::BTreeMap;
use std::fmt::Write;

/// How many seeds a mutant may take at most.
pub const SEEDS_MAX: u64 = 2_000;

/// The table's text if nothing was found.
const NOT_FOUND: &str = "not found";

/// The result of a search for a seed that detects a mutant.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct MutantSearchResult {
    /// The planted bug.
    pub mutant: Mutant,
    /// The seed and the rule that found it.
    pub found: Option<(u64, &'static str)>,
    /// How many seeds were run.
    pub seeds: u64,
    /// How often other rules broke; an assertion of the engine counts under its own name.
    pub other_violations: BTreeMap<&'static str, u64>,
}

/// Runs seeds with the options `template` until their planted mutant is found.
///
/// # Panics
/// If none is planted.
pub fn find_detecting_seed(
    template: SimOptions,
    seeds: impl IntoIterator<Item = u64>,
) -> MutantSearchResult {
    let mutant = template.mutant.expect("a mutant is planted");
    let mut result =
        MutantSearchResult { mutant, found: None, seeds: 0, other_violations: BTreeMap::new() };

    for seed in seeds {
        result.seeds += 1;
        let report = run::run_seed(SimOptions { seed, ..template });
        match report.failure.map(|failure| failure.violation.rule) {
            Some(rule) if mutant.info().checkers.contains(&rule) => {
                result.found = Some((seed, rule));
                return result;
            }
            Some(rule) => *result.other_violations.entry(rule).or_default() += 1,
            None => {}
        }
    }
    result
}

/// Renders the results as the Markdown table of `docs/contributing/mutants.md`.
pub fn render_table(results: &[MutantSearchResult]) -> String {
    let mut text = String::from(TABLE_HEADER);
    for info in MUTANTS {
        let Some(result) = results.iter().find(|result| result.mutant == info.mutant) else {
            continue;
        };
        let (seed, checker) = match result.found {
            Some((seed, checker)) => (seed.to_string(), checker),
            None => (NOT_FOUND.to_owned(), ""),
        };

        let name = info.name;
        let breaks = info.breaks;
        let source = info.source;
        let seeds = result.seeds;
        writeln!(text, "| `{name}` | {breaks} | {source} | {checker} | {seed} | {seeds} |")
            .expect("a string takes what is written");
    }
    text
}

const TABLE_HEADER: &str = "# Mutants\n\n\
    Bugs from the history of Kafka and other systems. The [simulator](simulator.md#planted-bugs) plants one at a time in a\n\
    simulated cluster, and has to find each by the rule that it breaks. A bug is a value of `src/foundation/base/mutant.rs`, planted at\n\
    the line that prevents it. A live cluster cannot have one. `kafkarium sim --mutants --write docs/contributing/mutants.md` runs seeds from\n\
    1 on until each is found, and writes this page. A bug that shows only on an idle cluster gets\n\
    [idle seeds](simulator.md#idle-seeds).\n\n\
    | mutant | what it breaks | source | found by | seed | seeds it took |\n\
    |---|---|---|---|---:|---:|\n";

/// A table's entry for a mutant.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct MutantTableRow {
    /// The seed that found it; `None` if none did.
    pub seed: Option<u64>,
    /// How many seeds were run.
    pub seeds: u64,
}

/// What a table records, by mutant.
pub fn parse_table(table: &str) -> BTreeMap<Mutant, MutantTableRow> {
    let mut found = BTreeMap::new();
    for line in table.lines() {
        let cells: Vec<&str> = line.split('|').map(str::trim).collect();
        let name = cells.get(1).map(|name| name.trim_matches('`')).and_then(Mutant::by_name);
        let seeds = cells.get(6).and_then(|seeds| seeds.parse().ok());
        if let (Some(mutant), Some(seed), Some(seeds)) = (name, cells.get(5), seeds) {
            found.insert(mutant, MutantTableRow { seed: seed.parse().ok(), seeds });
        }
    }
    found
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_table_that_was_written_is_read_again() {
        let found = Mutant::AckBeforeIsr;
        let missed = Mutant::NoPreVote;
        let results = [
            MutantSearchResult {
                mutant: found,
                found: Some((17, "NoCommittedRecordLost")),
                seeds: 17,
                other_violations: BTreeMap::new(),
            },
            MutantSearchResult {
                mutant: missed,
                found: None,
                seeds: 2_000,
                other_violations: BTreeMap::new(),
            },
        ];
        let expected = [
            (found, MutantTableRow { seed: Some(17), seeds: 17 }),
            (missed, MutantTableRow { seed: None, seeds: 2_000 }),
        ];
        assert_eq!(parse_table(&render_table(&results)), BTreeMap::from(expected));
    }
}
