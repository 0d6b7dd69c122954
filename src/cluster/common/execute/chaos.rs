//! `chaos`: random faults for a while, determined by a seed.
//!
//! Invariants: the seed and the brokers determine the faults, their order and their durations. How
//! many fit into the time depends on how fast the cluster recovers. There is one fault at a time,
//! and the next one waits until every partition has a leader and all replicas in sync, so records
//! that all replicas had are never lost. At the end every fault is removed; `heal` ends it early.
//! The first fault is shortened if it does not fit, so there is at least one.
//!
//! As in the simulator, each seed leaves out some kinds of faults, so that rare combinations of the
//! others occur. Only the simulator can inject a fault within microseconds of a vote or a write
//! (`sim/faults`).

use super::undo::undo_fault;
use super::{
    ClusterCommandHost, CommandError, CommandResult, HostQueries, HostTime, execute, try_execute,
};
use kafkarium_base::prng::Prng;
use kafkarium_base::time::Instant;
use kafkarium_command::predicate::ClusterMetric;
use kafkarium_command::values::format_duration_arg;
use kafkarium_command::{Command, Reply, parse_line};
use kafkarium_protocol::ids::BrokerId;
use kafkarium_view::cluster_api::ClusterReportScope;
use serde_json::json;
use std::ops::RangeInclusive;
use std::time::Duration;

/// The faults, and the command that ends each: ONE broker, ANOTHER, and all OTHERS.
const FAULT_KINDS: [(&str, &str); 11] = [
    ("kill ONE", "start ONE"),
    ("stop ONE", "start ONE"),
    ("suspend ONE", "resume ONE"),
    ("link cut ONE OTHERS", "link heal ONE OTHERS"),
    ("link cut ONE ANOTHER", "link heal ONE ANOTHER"),
    ("link lose ONE ANOTHER 20%", "link heal ONE ANOTHER"),
    ("link delay ONE ANOTHER 100ms --jitter 200ms", "link heal ONE ANOTHER"),
    ("link cut ONE clients", "link heal ONE clients"),
    ("link delay ONE clients 100ms --jitter 200ms", "link heal ONE clients"),
    ("drop next response of Produce", "undo drop next response of Produce"),
    ("disk slow ONE 100ms", "disk heal ONE"),
];
/// The pause before each fault, in milliseconds.
const PAUSE_MS: RangeInclusive<u64> = 100..=1_500;
/// How long a fault lasts, in milliseconds.
const DURATION_MS: RangeInclusive<u64> = 200..=4_000;
/// How many faults of a seed are tried until the host accepts one.
const FIRST_FAULT_ATTEMPTS: usize = 100;
/// A cluster that has not recovered after this long never does: that is reported.
const RECOVERY_TIMEOUT: Duration = Duration::from_secs(30);
const POLL_INTERVAL: Duration = Duration::from_millis(50);
/// Random seeds have six digits at most: people read them out and type them again.
const RANDOM_SEED_MAX: u64 = 1_000_000;

/// A fault and its end.
#[derive(Debug, Clone, PartialEq, Eq)]
struct ChaosFault {
    pause: Duration,
    inject_command: String,
    duration: Duration,
    heal_command: String,
}

/// A fault that `chaos` has injected.
struct InjectedChaosFault {
    /// The time since the command began.
    at: Duration,
    line: String,
}

/// The faults of a seed for these brokers, without end.
fn fault_schedule(seed: u64, brokers: &[BrokerId]) -> impl Iterator<Item = ChaosFault> + use<> {
    let mut rng = Prng::new(seed);
    let possible: Vec<_> = FAULT_KINDS
        .into_iter()
        .filter(|(inject, _)| brokers.len() > 1 || !inject.contains("OTHER"))
        .collect();
    // A seed leaves out a third of the kinds, so that the others meet more often.
    let mut kinds = possible.clone();
    kinds.retain(|_| rng.chance(2, 3));
    let kinds = if kinds.is_empty() { possible } else { kinds };

    let brokers = brokers.to_vec();
    std::iter::from_fn(move || {
        let (inject, heal) = *rng.choose(&kinds)?;
        let one = *rng.choose(&brokers)?;
        let others: Vec<BrokerId> = brokers.iter().copied().filter(|other| *other != one).collect();
        let another = rng.choose(&others).map(ToString::to_string).unwrap_or_default();
        let others = others.iter().map(ToString::to_string).collect::<Vec<_>>().join(",");

        let fill_in = |line: &str| {
            line.replace("ANOTHER", &another)
                .replace("OTHERS", &others)
                .replace("ONE", &one.to_string())
        };
        let mut draw = |ms: RangeInclusive<u64>| {
            Duration::from_millis(rng.next_between(*ms.start(), *ms.end()))
        };
        Some(ChaosFault {
            pause: draw(PAUSE_MS),
            inject_command: fill_in(inject),
            duration: draw(DURATION_MS),
            heal_command: fill_in(heal),
        })
    })
}

/// Injects faults for this long.
pub(super) fn run_chaos(
    host: &mut impl ClusterCommandHost,
    seed: Option<u64>,
    total: Duration,
) -> CommandResult {
    let mut run = ChaosRun::new(host, seed, total);
    loop {
        if let Some(report) = run.next_fault(host)? {
            return Ok(report);
        }
    }
}

/// A `chaos` between two of its faults. A host without a thread for it runs one fault at a time.
pub struct ChaosRun {
    seed: u64,
    total: Duration,
    started_at: Instant,
    /// The count of `heal` at the start.
    heals: u64,
    schedule: Box<dyn Iterator<Item = ChaosFault> + Send>,
    /// How many faults of the schedule were tried.
    attempts: usize,
    injected: Vec<InjectedChaosFault>,
    /// The sum of the pauses and durations so far. It ends the run even if time is paused.
    planned: Duration,
    /// The least `total` into which all faults so far fit.
    needed: Duration,
    last_refusal: Option<String>,
}

impl ChaosRun {
    /// A run that begins now, and lasts for `total`.
    pub fn new(host: &mut impl ClusterCommandHost, seed: Option<u64>, total: Duration) -> ChaosRun {
        let started_at = host.cluster_time();
        // It is random on a live cluster. In a simulated cluster it is the same in every run.
        let seed = seed.unwrap_or(started_at.0 / 1_000 % RANDOM_SEED_MAX);
        ChaosRun {
            seed,
            total,
            started_at,
            schedule: Box::new(fault_schedule(seed, &host.node_ids())),
            heals: host.heal_count(),
            attempts: 0,
            injected: Vec::new(),
            planned: Duration::ZERO,
            needed: Duration::ZERO,
            last_refusal: None,
        }
    }

    /// Leaves time only for the faults so far. Returns the new duration, with which a `chaos` has
    /// the same faults from its start.
    pub fn shorten(&mut self) -> Duration {
        let needed_ms = u64::try_from(self.needed.as_nanos().div_ceil(1_000_000));
        self.total = self.total.min(Duration::from_millis(needed_ms.unwrap_or(u64::MAX)));
        self.total
    }

    /// Injects the next fault, removes it, and waits until the cluster has recovered. Returns the
    /// report if the run is over.
    ///
    /// # Errors
    /// If the cluster does not recover, a fault cannot be removed, or none can be injected.
    pub fn next_fault(
        &mut self,
        host: &mut impl ClusterCommandHost,
    ) -> Result<Option<Reply>, CommandError> {
        let ChaosRun { seed, heals, started_at, .. } = *self;
        if self.attempts == 0 {
            wait_for_recovery(host, heals, seed, "the beginning")?;
        }

        let elapsed = host.cluster_time().duration_since(started_at);
        let Some(fault) = self.take_fitting_fault(elapsed) else { return self.finish().map(Some) };
        let ChaosFault { pause, inject_command, duration, heal_command } = fault;
        if !host.sleep_unless_healed(pause, heals) {
            return Ok(Some(self.report()));
        }
        self.planned += pause + duration;

        let at = host.cluster_time().duration_since(started_at);
        if let Err(reason) = execute_line(host, &inject_command) {
            // The host has no disks, or another command has ended that broker.
            self.last_refusal = Some(reason);
            if self.injected.is_empty() {
                self.planned -= duration;
            }
            return Ok(None);
        }

        let is_interrupted = !host.sleep_unless_healed(duration, heals);
        let healed = heal_fault(host, &heal_command);
        self.injected.push(InjectedChaosFault { at, line: inject_command.clone() });
        if is_interrupted {
            // `heal` has ended the fault, so it does not matter whether its own end has failed.
            return Ok(Some(self.report()));
        }

        healed.map_err(|reason| {
            CommandError::Failed(format!(
                "seed {seed}: after `{inject_command}` `{heal_command}` failed: {reason}"
            ))
        })?;
        wait_for_recovery(host, heals, seed, &format!("`{inject_command}`"))?;
        Ok(None)
    }

    /// The next fault of the schedule, if it fits into the time that is left after `elapsed`.
    fn take_fitting_fault(&mut self, elapsed: Duration) -> Option<ChaosFault> {
        let mut fault = self.schedule.next()?;
        let used = elapsed.max(self.planned);
        let left = self.total.saturating_sub(used);
        let wanted = fault.pause + fault.duration;
        if wanted > left {
            if !self.injected.is_empty() || self.attempts >= FIRST_FAULT_ATTEMPTS {
                return None;
            }
            // The first fault is shortened, so that there is at least one.
            fault.pause = fault.pause.min(left / 4);
            fault.duration = fault.duration.min(left - fault.pause);
        }

        self.attempts += 1;
        self.needed = self.needed.max(used + wanted);
        Some(fault)
    }

    /// The report of a run whose time is up.
    fn finish(&self) -> CommandResult {
        match &self.last_refusal {
            Some(reason) if self.injected.is_empty() => Err(CommandError::Failed(format!(
                "seed {}: no fault could be injected: {reason}",
                self.seed
            ))),
            _ => Ok(self.report()),
        }
    }

    fn report(&self) -> Reply {
        build_report(self.seed, self.total, &self.injected)
    }
}

/// Executes the line that ends a fault. `undo FAULT` is a special case, because [`execute`] does
/// not handle it.
fn heal_fault(host: &mut impl ClusterCommandHost, line: &str) -> Result<(), String> {
    let command = parse_line(line).map_err(|error| error.to_string())?;
    let result = match &command {
        Command::Undo { fault } => undo_fault(host, &command, fault),
        _ => try_execute(host, &command),
    };

    match result {
        Ok(Reply::Done { .. }) => Ok(()),
        Ok(Reply::Failed { reason, .. }) => Err(reason),
        // Another command has ended the fault, or a rule has dropped its message and ended.
        Err(CommandError::NotActive(_) | CommandError::WrongProcessState(_)) => Ok(()),
        Err(error) => Err(error.to_string()),
    }
}

fn execute_line(host: &mut impl ClusterCommandHost, line: &str) -> Result<(), String> {
    let command = parse_line(line).map_err(|error| error.to_string())?;
    match execute(host, &command) {
        Reply::Done { .. } => Ok(()),
        Reply::Failed { reason, .. } => Err(reason),
    }
}

/// Waits until every partition has a leader and all replicas in sync, or a command heals the
/// cluster. `heals` is the count of `heal` at the start of `chaos`. `seed` and `after`, the last
/// fault, are for the error.
fn wait_for_recovery(
    host: &mut (impl HostQueries + HostTime),
    heals: u64,
    seed: u64,
    after: &str,
) -> Result<(), CommandError> {
    let started_at = host.cluster_time();
    let mut polls_left = RECOVERY_TIMEOUT.as_millis() / POLL_INTERVAL.as_millis();
    loop {
        let [leaderless, under_replicated] =
            host.query_state(&ClusterReportScope::BROKERS, |cluster| {
                [ClusterMetric::Leaderless, ClusterMetric::UnderReplicated]
                    .map(|metric| cluster.cluster_metric(metric))
            });
        if (leaderless, under_replicated) == (Some(0), Some(0)) {
            return Ok(());
        }

        // The polls end the wait if time is paused, so the error has the time that has really
        // passed.
        let waited = host.cluster_time().duration_since(started_at);
        if polls_left == 0 || waited >= RECOVERY_TIMEOUT {
            let count = |count: Option<u64>| {
                count.map_or("an unknown number".to_owned(), |count| count.to_string())
            };
            return Err(CommandError::TimedOut(format!(
                "seed {seed}: {} after {after} partitions still lack leaders or in-sync replicas \
                 ({} without a leader, {} under-replicated)",
                format_duration_arg(Duration::from_secs(waited.as_secs())),
                count(leaderless),
                count(under_replicated),
            )));
        }

        polls_left -= 1;
        if !host.sleep_unless_healed(POLL_INTERVAL, heals) {
            return Ok(());
        }
    }
}

fn build_report(seed: u64, total: Duration, injected: &[InjectedChaosFault]) -> Reply {
    let again = format!("chaos --seed {seed} --for {}", format_duration_arg(total));
    let count = injected.len();
    let faults = if count == 1 { "1 fault".to_owned() } else { format!("{count} faults") };
    let mut text = format!("{faults}, all removed. `{again}` repeats them.");

    let mut faults = Vec::new();
    for InjectedChaosFault { at, line } in injected {
        text.push_str(&format!("\n{:8.3} s  {line}", at.as_secs_f64()));
        let at_ms = u64::try_from(at.as_millis()).unwrap_or(u64::MAX);
        faults.push(json!({ "at_ms": at_ms, "line": line }));
    }
    Reply::success_with_data(text, json!({ "seed": seed, "faults": faults }))
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::collections::BTreeSet;

    fn three_brokers() -> Vec<BrokerId> {
        (1..=3).map(BrokerId).collect()
    }

    #[test]
    fn the_seed_determines_the_faults() {
        let plan = |seed| fault_schedule(seed, &three_brokers()).take(20).collect::<Vec<_>>();
        assert_eq!(plan(7), plan(7));
        assert_ne!(plan(7), plan(8));
    }

    #[test]
    fn every_line_is_a_command_and_seeds_together_have_every_kind() {
        let mut seen = BTreeSet::new();
        for seed in 0..60 {
            for fault in fault_schedule(seed, &three_brokers()).take(20) {
                for line in [&fault.inject_command, &fault.heal_command] {
                    parse_line(line).unwrap_or_else(|error| panic!("{line}: {error}"));
                }
                seen.insert(
                    fault
                        .inject_command
                        .split(|letter: char| letter.is_ascii_digit())
                        .next()
                        .map(str::to_owned),
                );
            }
        }
        // `link cut 1 …` is one of them in three forms, `link delay 1 …` in two.
        assert_eq!(seen.len(), FAULT_KINDS.len() - 3, "{seen:?}");
        assert!(
            fault_schedule(3, &[BrokerId(1)])
                .take(50)
                .all(|fault| !fault.inject_command.contains("OTHER"))
        );
    }
}
