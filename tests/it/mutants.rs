//! The simulator finds planted bugs, each by the checker that ought to, on the seed that `docs/mutants.md` records: here one of
//! each rule that is easily broken. `.ci/run` looks for all of them, and on new seeds too, with an optimised program; so does `MUTANT_SEEDS=50`
//! here, on so many new ones.
//!
//! A run ends at the first rule that breaks, and a hunt with the first run that shows its mutant.

use crate::support::on_all_cores;
use kafkarium::cluster::hosts::sim::run::Options;
use kafkarium::cluster::hosts::sim::run::mutants::{Recorded, hunt, recorded};
use kafkarium::engine::mutant::Mutant;
use kafkarium::sorted::LargeMap;
use std::fs;
use std::path::PathBuf;
use std::sync::Mutex;

/// New seeds begin here: no search for the recorded ones reaches them.
const FIRST_NEW_SEED: u64 = 1_000_000;
/// A mutant found with at most this many seeds is easy.
const EASILY_FOUND: u64 = 3;
/// How many easy ones may be missed: if seeds draw other numbers, they find other mutants.
const MISSED_MAX: usize = 1;

/// What is to be run for a mutant.
struct Errand {
    mutant: Mutant,
    seeds: Vec<u64>,
    why: Why,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Why {
    /// It was found there.
    Recorded,
    /// It is found nearly everywhere.
    Easy,
    /// Reported, but not expected.
    Rare,
}

/// Of each rule the mutant that breaks it soonest, if that is easily found.
fn telling(table: &str, recorded: &LargeMap<Mutant, Recorded>) -> Vec<Mutant> {
    let mut of_rule: LargeMap<&str, (u64, Mutant)> = LargeMap::new();
    for line in table.lines() {
        let cells: Vec<&str> = line.split('|').map(str::trim).collect();
        let mutant = cells.get(1).and_then(|name| Mutant::by_name(name.trim_matches('`')));
        let Some((mutant, found)) = mutant.and_then(|mutant| recorded.get_key_value(&mutant)) else { continue };
        if found.seeds <= EASILY_FOUND {
            let first = of_rule.entry(cells[4]).or_insert((found.seeds, *mutant));
            *first = (*first).min((found.seeds, *mutant));
        }
    }
    assert!(of_rule.len() > 10, "docs/mutants.md names the rules: {of_rule:?}");
    of_rule.into_values().map(|(_, mutant)| mutant).collect()
}

/// The recorded seeds first: those that take longest come before the short hunts on new ones.
fn errands(recorded: &LargeMap<Mutant, Recorded>, telling: &[Mutant]) -> Vec<Errand> {
    let wanted = std::env::var("MUTANT_SEEDS").ok().map(|count| count.parse().expect("MUTANT_SEEDS is a number"));
    let new: Vec<u64> = (FIRST_NEW_SEED..FIRST_NEW_SEED + wanted.unwrap_or(0)).collect();
    let meant = recorded.iter().filter(|(mutant, _)| wanted.is_some() || telling.contains(mutant));
    let on_recorded = meant.map(|(mutant, found)| Errand {
        mutant: *mutant,
        seeds: found.seed.into_iter().collect(),
        why: Why::Recorded,
    });
    let on_new = recorded.iter().map(|(mutant, found)| Errand {
        mutant: *mutant,
        seeds: new.clone(),
        why: if found.seeds <= EASILY_FOUND { Why::Easy } else { Why::Rare },
    });
    on_recorded.chain(on_new.filter(|_| wanted.is_some())).collect()
}

#[test]
fn the_simulator_finds_mutants_by_their_checkers() {
    let path = PathBuf::from(env!("CARGO_MANIFEST_DIR")).join("docs/mutants.md");
    let table = fs::read_to_string(path).expect("docs/mutants.md can be read");
    let recorded = recorded(&table);
    let unknown: Vec<&str> =
        Mutant::all().filter(|mutant| !recorded.contains_key(mutant)).map(|mutant| mutant.name()).collect();
    assert!(unknown.is_empty(), "docs/mutants.md does not know {unknown:?}");
    let missed = Mutex::new(Vec::new());
    on_all_cores(&errands(&recorded, &telling(&table, &recorded)), |errand| {
        let hunt = hunt(Options { mutant: Some(errand.mutant), ..Options::of(0) }, errand.seeds.clone());
        if hunt.found.is_none() {
            let what = (errand.mutant.name(), hunt.others);
            missed.lock().expect("no hunter panics").push((errand.why, what));
        }
    });
    let missed = missed.into_inner().expect("no hunter panics");
    let of = |why: Why| -> Vec<_> { missed.iter().filter(|missed| missed.0 == why).map(|missed| &missed.1).collect() };
    let (on_recorded, on_new) = (of(Why::Recorded), of(Why::Easy));
    println!("not found on new seeds, where that is rare: {:?}", of(Why::Rare));
    assert!(
        on_recorded.is_empty(),
        "kafkarium sim --mutants --write docs/mutants.md records new seeds; not found: {on_recorded:?}"
    );
    assert!(on_new.len() <= MISSED_MAX, "not found on new seeds: {on_new:?}");
}
