//! The simulator finds planted bugs, each by the checker that ought to, on the seed that
//! `docs/contributing/mutants.md` records: here a fixed sample. `.ci/full` looks for all of them,
//! and on new seeds too, with an optimised program; so does `MUTANT_SEEDS=50` here, on so many new
//! ones.
//!
//! A run ends at the first rule that breaks, and a hunt with the first run that shows its mutant.

use crate::support::on_all_cores;
use kafkarium_base::mutant::Mutant;
use kafkarium_sim::run::SimOptions;
use kafkarium_sim::run::mutants::{MutantTableRow, find_detecting_seed, parse_table};
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::fs;
use std::path::PathBuf;

/// New seeds begin here: no search for the recorded ones reaches them.
const FIRST_NEW_SEED: u64 = 1_000_000;
/// A mutant found with at most this many seeds is easy.
const EASILY_FOUND: u64 = 3;
/// How many easy ones may be missed: if seeds draw other numbers, they find other mutants.
const MISSED_MAX: usize = 1;

/// What is to be run for a mutant.
struct MutantSearch {
    mutant: Mutant,
    seeds: Vec<u64>,
    kind: SearchKind,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum SearchKind {
    /// It was found there.
    Recorded,
    /// It is found nearly everywhere.
    Easy,
    /// Reported, but not expected.
    Rare,
}

/// Of every fifth rule the mutant that breaks it soonest, if that is easily found.
fn representative_mutants(table: &str, recorded: &BTreeMap<Mutant, MutantTableRow>) -> Vec<Mutant> {
    let mut of_rule: BTreeMap<&str, (u64, Mutant)> = BTreeMap::new();
    for line in table.lines() {
        let cells: Vec<&str> = line.split('|').map(str::trim).collect();
        let mutant = cells.get(1).and_then(|name| Mutant::by_name(name.trim_matches('`')));
        let Some((mutant, found)) = mutant.and_then(|mutant| recorded.get_key_value(&mutant))
        else {
            continue;
        };
        if found.seeds <= EASILY_FOUND {
            let first = of_rule.entry(cells[4]).or_insert((found.seeds, *mutant));
            *first = (*first).min((found.seeds, *mutant));
        }
    }
    assert!(of_rule.len() > 10, "docs/contributing/mutants.md names the rules: {of_rule:?}");
    of_rule.into_values().step_by(5).map(|(_, mutant)| mutant).collect()
}

/// The recorded seeds first: those that take longest come before the short hunts on new ones.
fn plan_searches(
    recorded: &BTreeMap<Mutant, MutantTableRow>,
    representative: &[Mutant],
) -> Vec<MutantSearch> {
    let seed_count = std::env::var("MUTANT_SEEDS")
        .ok()
        .map(|count| count.parse().expect("MUTANT_SEEDS is a number"));
    let new: Vec<u64> = (FIRST_NEW_SEED..FIRST_NEW_SEED + seed_count.unwrap_or(0)).collect();
    let meant = recorded
        .iter()
        .filter(|(mutant, _)| seed_count.is_some() || representative.contains(mutant));
    let on_recorded = meant.map(|(mutant, found)| MutantSearch {
        mutant: *mutant,
        seeds: found.seed.into_iter().collect(),
        kind: SearchKind::Recorded,
    });
    let on_new = recorded.iter().map(|(mutant, found)| MutantSearch {
        mutant: *mutant,
        seeds: new.clone(),
        kind: if found.seeds <= EASILY_FOUND { SearchKind::Easy } else { SearchKind::Rare },
    });
    on_recorded.chain(on_new.filter(|_| seed_count.is_some())).collect()
}

#[test]
fn the_simulator_finds_mutants_by_their_checkers() {
    let path = PathBuf::from(env!("CARGO_MANIFEST_DIR")).join("docs/contributing/mutants.md");
    let table = fs::read_to_string(path).expect("docs/contributing/mutants.md can be read");
    let recorded = parse_table(&table);
    let unknown: Vec<&str> = Mutant::all()
        .filter(|mutant| !recorded.contains_key(mutant))
        .map(|mutant| mutant.name())
        .collect();
    assert!(unknown.is_empty(), "docs/contributing/mutants.md does not know {unknown:?}");
    let missed = Mutex::new(Vec::new());
    on_all_cores(&plan_searches(&recorded, &representative_mutants(&table, &recorded)), |errand| {
        let result = find_detecting_seed(
            SimOptions { mutant: Some(errand.mutant), ..SimOptions::for_seed(0) },
            errand.seeds.clone(),
        );
        if result.found.is_none() {
            let what = (errand.mutant.name(), result.other_violations);
            missed.lock().push((errand.kind, what));
        }
    });
    let missed = missed.into_inner();
    let of = |kind: SearchKind| -> Vec<_> {
        missed.iter().filter(|missed| missed.0 == kind).map(|missed| &missed.1).collect()
    };
    let on_recorded = of(SearchKind::Recorded);
    let on_new = of(SearchKind::Easy);
    println!("not found on new seeds, where that is rare: {:?}", of(SearchKind::Rare));
    assert!(
        on_recorded.is_empty(),
        "kafkarium sim --mutants --write docs/contributing/mutants.md records new seeds; not found: {on_recorded:?}"
    );
    assert!(on_new.len() <= MISSED_MAX, "not found on new seeds: {on_new:?}");
}
