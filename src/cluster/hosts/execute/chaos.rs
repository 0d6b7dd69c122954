//! `chaos`: random faults for a while, determined by a seed.
//!
//! Invariants: the seed and the brokers determine the faults, their order and their durations. How many fit into the
//! time depends on how fast the cluster recovers. There is one fault at a time, and the next one waits until every
//! partition has a leader and all replicas in sync, so records that all replicas had are never lost. At the end every
//! fault is removed; `heal` ends it early.
//!
//! As in the simulator, each seed leaves out some kinds of faults, so that rare combinations of the others occur. Only
//! the simulator can inject a fault within microseconds of a vote or a write (`sim/faults`).

use super::{Host, Outcome, execute};
use crate::common::language::predicate::Count;
use crate::common::language::values::duration_text;
use crate::common::language::{Reply, parse_line};
use crate::common::picture::census::Extent;
use crate::engine::prng::Prng;
use crate::protocol::ids::BrokerId;
use serde_json::json;
use std::time::Duration;

/// The faults, and the command that ends each: ONE broker, ANOTHER, and all OTHERS.
const KINDS: [(&str, &str); 11] = [
    ("kill ONE", "start ONE"),
    ("stop ONE", "start ONE"),
    ("suspend ONE", "resume ONE"),
    ("link cut ONE OTHERS", "link heal ONE OTHERS"),
    ("link cut ONE ANOTHER", "link heal ONE ANOTHER"),
    ("link lose ONE ANOTHER 20%", "link heal ONE ANOTHER"),
    ("link delay ONE ANOTHER 100ms --jitter 200ms", "link heal ONE ANOTHER"),
    ("link cut ONE clients", "link heal ONE clients"),
    ("link delay ONE clients 100ms --jitter 200ms", "link heal ONE clients"),
    ("drop next response of Produce", ""),
    ("disk slow ONE 100ms", "disk heal ONE"),
];
/// The pause before each fault, and its duration, in milliseconds.
const REST_MS: (u64, u64) = (100, 1_500);
const LASTS_MS: (u64, u64) = (200, 4_000);
/// A cluster that has not recovered after this long never does: that is reported.
const RECOVERS_WITHIN: Duration = Duration::from_secs(30);
const LOOK_EVERY: Duration = Duration::from_millis(50);
/// Random seeds have six digits at most: people read them out and type them again.
const ANY_SEED_MAX: u64 = 1_000_000;

/// A fault and its end.
#[derive(Debug, Clone, PartialEq, Eq)]
struct Bout {
    rest: Duration,
    begin: String,
    lasts: Duration,
    /// Empty: it ends by itself.
    end: String,
}

/// The faults of a seed for these brokers, without end.
fn bouts(seed: u64, brokers: &[BrokerId]) -> impl Iterator<Item = Bout> + use<> {
    let mut rng = Prng::new(seed);
    let possible = KINDS.into_iter().filter(|(begin, _)| brokers.len() > 1 || !begin.contains("OTHER"));
    let possible: Vec<_> = possible.collect();
    let mut kinds = possible.clone();
    kinds.retain(|_| rng.chance(2, 3));
    let (kinds, brokers) = (if kinds.is_empty() { possible } else { kinds }, brokers.to_vec());
    std::iter::from_fn(move || {
        let (begin, end) = *rng.pick(&kinds)?;
        let one = *rng.pick(&brokers)?;
        let others: Vec<BrokerId> = brokers.iter().copied().filter(|other| *other != one).collect();
        let another = rng.pick(&others).map(ToString::to_string).unwrap_or_default();
        let others = others.iter().map(ToString::to_string).collect::<Vec<_>>().join(",");
        let named =
            |line: &str| line.replace("ANOTHER", &another).replace("OTHERS", &others).replace("ONE", &one.to_string());
        let mut ms = |(low, high)| Duration::from_millis(rng.range(low, high));
        Some(Bout { rest: ms(REST_MS), begin: named(begin), lasts: ms(LASTS_MS), end: named(end) })
    })
}

/// Injects faults for this long.
pub(super) fn wreak(host: &mut impl Host, seed: Option<u64>, lasts: Duration) -> Outcome {
    let begun = host.moment();
    // It is random on a live cluster. In a simulated cluster it is the same in every run.
    let seed = seed.unwrap_or(begun.0 / 1_000 % ANY_SEED_MAX);
    let brokers: Vec<BrokerId> = host.list().iter().map(|broker| broker.id).collect();
    let (heals, mut done, mut planned) = (host.heals(), Vec::new(), Duration::ZERO);
    await_whole(host, heals, seed, "the beginning")?;
    for Bout { rest, begin, lasts: its, end } in bouts(seed, &brokers) {
        let passed = host.moment().since(begun);
        // It also ends where time is paused.
        if passed.max(planned) + rest + its > lasts || !host.pass(rest, heals) {
            break;
        }
        planned += rest + its;
        let at = host.moment().since(begun);
        if say(host, &begin).is_err() {
            // The host has no disks, or another command has ended that broker.
            continue;
        }
        let goes_on = host.pass(its, heals);
        let mended = if end.is_empty() { Ok(()) } else { say(host, &end) };
        done.push((at, begin));
        if !goes_on {
            break;
        }
        let last = &done[done.len() - 1].1;
        mended.map_err(|reason| Reply::failed(format!("seed {seed}: after `{last}` `{end}` failed: {reason}")))?;
        await_whole(host, heals, seed, &format!("`{last}`"))?;
    }
    Ok(told(seed, lasts, &done))
}

fn say(host: &mut impl Host, line: &str) -> Result<(), String> {
    let command = parse_line(line).map_err(|error| error.to_string())?;
    match execute(host, &command) {
        Ok(Reply::Done { .. }) => Ok(()),
        Ok(Reply::Failed { reason, .. }) | Err(Reply::Failed { reason, .. }) => Err(reason),
        Err(Reply::Done { text, .. }) => Err(text),
    }
}

/// Waits until every partition has a leader and all replicas in sync, or a command heals the cluster.
fn await_whole(host: &mut impl Host, heals: u64, seed: u64, after: &str) -> Result<(), Reply> {
    let looks = RECOVERS_WITHIN.as_millis() / LOOK_EVERY.as_millis();
    for _ in 0..looks {
        let counts = [Count::Leaderless, Count::UnderReplicated];
        let is_whole = host.facts(&Extent::BROKERS, |facts| counts.iter().all(|count| facts.count(*count) == Some(0)));
        if is_whole || !host.pass(LOOK_EVERY, heals) {
            return Ok(());
        }
    }
    let patience = duration_text(RECOVERS_WITHIN);
    Err(Reply::timed_out(format!(
        "seed {seed}: {patience} after {after} partitions still lack leaders or in-sync replicas"
    )))
}

fn told(seed: u64, lasts: Duration, done: &[(Duration, String)]) -> Reply {
    let again = format!("chaos --seed {seed} --for {}", duration_text(lasts));
    let count = done.len();
    let faults = if count == 1 { "1 fault".to_owned() } else { format!("{count} faults") };
    let mut text = format!("{faults}, all removed. `{again}` repeats them.");
    for (at, line) in done {
        text.push_str(&format!("\n{:8.3} s  {line}", at.as_secs_f64()));
    }
    let ms = |at: &Duration| u64::try_from(at.as_millis()).unwrap_or(u64::MAX);
    let faults: Vec<_> = done.iter().map(|(at, line)| json!({ "at_ms": ms(at), "line": line })).collect();
    Reply::told(text, json!({ "seed": seed, "faults": faults }))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::sorted::LargeSet;

    fn three() -> Vec<BrokerId> {
        (1..=3).map(BrokerId).collect()
    }

    #[test]
    fn a_seed_has_the_same_in_store_again_and_another_one_something_else() {
        let plan = |seed| bouts(seed, &three()).take(20).collect::<Vec<_>>();
        assert_eq!(plan(7), plan(7));
        assert_ne!(plan(7), plan(8));
    }

    #[test]
    fn every_line_is_a_command_and_seeds_together_have_every_kind() {
        let mut seen = LargeSet::new();
        for seed in 0..60 {
            for bout in bouts(seed, &three()).take(20) {
                for line in [&bout.begin, &bout.end].into_iter().filter(|line| !line.is_empty()) {
                    parse_line(line).unwrap_or_else(|error| panic!("{line}: {error}"));
                }
                seen.insert(bout.begin.split(|letter: char| letter.is_ascii_digit()).next().map(str::to_owned));
            }
        }
        // `link cut 1 …` is one of them in three forms, `link delay 1 …` in two.
        assert_eq!(seen.len(), KINDS.len() - 3, "{seen:?}");
        assert!(bouts(3, &[BrokerId(1)]).take(50).all(|bout| !bout.begin.contains("OTHER")));
    }
}
