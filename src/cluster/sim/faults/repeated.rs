//! Repeated faults: a broker that is killed at each start, many clients that repeat their requests
//! at once after an outage, and reordered messages, so that a repeated request arrives twice, the
//! older one last.
//!
//! Invariants: each kind occurs in a fifth of all seeds, independently. A random generator of its
//! own keeps the other faults of a seed unchanged. Each fault can be refused and shrunk on its own.
//!
//! Not here: the clients (`run/clients`), and the effect on a message (`faults/links.rs`).

use crate::faults::links::SimLinkFault;
use crate::faults::{FaultPlan, SimFault};
use kafkarium_base::prng::Prng;
use kafkarium_base::time::Instant;
use kafkarium_faults::{CLIENTS, Link};
use kafkarium_protocol::ids::BrokerId;

/// Time between two repeated faults, in milliseconds.
const INTERVAL_MS_MIN: u64 = 1_000;
const INTERVAL_MS_MAX: u64 = 10_000;
/// How many of a million messages are overtaken.
const REORDERED_MIN: u64 = 5_000;
const REORDERED_MAX: u64 = 200_000;
/// How long a link reorders, in milliseconds.
const REORDERING_MS_MIN: u64 = 500;
const REORDERING_MS_MAX: u64 = 8_000;
/// How often a broker restarts in a crash loop.
const RESTARTS_MIN: u64 = 4;
const RESTARTS_MAX: u64 = 12;
/// How long it runs each time, in milliseconds: it is killed before it registers, or while it
/// catches up.
const UPTIME_MS_MIN: u64 = 2;
const UPTIME_MS_MAX: u64 = 900;
/// How long an outage lasts before all clients retry, in milliseconds.
const OUTAGE_MS_MIN: u64 = 400;
const OUTAGE_MS_MAX: u64 = 4_000;

/// Which kinds of repeated faults a seed has.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) struct RepeatedFaults {
    /// Links that reorder, between brokers and to clients.
    pub reordering: bool,
    /// A broker that is killed whenever it is up.
    pub crash_loops: bool,
    /// Outages, and many clients with short retry backoffs.
    pub retry_storms: bool,
}

impl RepeatedFaults {
    /// Draws the kinds of a seed.
    pub(crate) fn random(rng: &mut Prng) -> RepeatedFaults {
        let mut on = || rng.chance(1, 5);
        RepeatedFaults { reordering: on(), crash_loops: on(), retry_storms: on() }
    }
}

/// Adds the repeated faults to a plan.
pub(crate) fn plan_faults(
    plan: &mut FaultPlan,
    mut rng: Prng,
    brokers: &[BrokerId],
    repeated: RepeatedFaults,
    from: Instant,
    until: Instant,
) {
    type Planner = fn(&mut FaultPlan, &mut Prng, &[BrokerId], Instant, Instant);
    let kinds: [(bool, Planner); 3] = [
        (repeated.reordering, plan_reordering),
        (repeated.crash_loops, plan_crash_loop),
        (repeated.retry_storms, plan_cluster_outage),
    ];

    for (_, plan_one) in kinds.into_iter().filter(|(on, _)| *on) {
        let mut at = from;
        loop {
            at = at.plus_millis(rng.next_between(INTERVAL_MS_MIN, INTERVAL_MS_MAX));
            if at >= until {
                break;
            }
            plan_one(plan, &mut rng, brokers, at, until);
        }
    }
}

/// A link reorders for a while.
fn plan_reordering(
    plan: &mut FaultPlan,
    rng: &mut Prng,
    brokers: &[BrokerId],
    at: Instant,
    until: Instant,
) {
    let (from, to) = random_link(rng, brokers);
    let share =
        u32::try_from(rng.next_between(REORDERED_MIN, REORDERED_MAX)).expect("less than a million");
    let recover_at =
        at.plus_millis(rng.next_between(REORDERING_MS_MIN, REORDERING_MS_MAX)).min(until);

    let is_clients = from == CLIENTS || to == CLIENTS;
    let recovery = if is_clients {
        SimFault::Link(from, to, SimLinkFault::Heal)
    } else {
        SimFault::HealOneWay(from, to)
    };
    plan.faults.extend([
        (at, SimFault::Link(from, to, SimLinkFault::Reorder(share))),
        (recover_at, recovery),
    ]);
}

/// Two brokers, or a broker and its clients.
fn random_link(rng: &mut Prng, brokers: &[BrokerId]) -> Link {
    let broker = *rng.choose(brokers).expect("a cluster has brokers");
    let others: Vec<BrokerId> =
        brokers.iter().copied().filter(|other| *other != broker).chain([CLIENTS]).collect();
    let other = *rng.choose(&others).expect("clients at least");
    if rng.chance(1, 2) { (broker, other) } else { (other, broker) }
}

/// Restarts a broker several times, and kills it each time.
fn plan_crash_loop(
    plan: &mut FaultPlan,
    rng: &mut Prng,
    brokers: &[BrokerId],
    at: Instant,
    until: Instant,
) {
    let broker = *rng.choose(brokers).expect("a cluster has brokers");
    let mut at = at;
    for _ in 0..rng.next_between(RESTARTS_MIN, RESTARTS_MAX) {
        let recover_at = at.plus_millis(rng.next_between(1, 100));
        if recover_at >= until {
            return;
        }
        plan.faults.extend([(at, SimFault::Kill(broker)), (recover_at, SimFault::Start(broker))]);
        at = recover_at.plus_millis(rng.next_between(UPTIME_MS_MIN, UPTIME_MS_MAX));
    }
}

/// Clients get no responses for a while: all brokers are down, or all their links to clients are
/// stopped.
fn plan_cluster_outage(
    plan: &mut FaultPlan,
    rng: &mut Prng,
    brokers: &[BrokerId],
    at: Instant,
    until: Instant,
) {
    let recover_at = at.plus_millis(rng.next_between(OUTAGE_MS_MIN, OUTAGE_MS_MAX)).min(until);
    if rng.chance(1, 2) {
        plan.faults.push((at, SimFault::KillAll));
        plan.faults.extend(brokers.iter().map(|broker| (recover_at, SimFault::Start(*broker))));
        return;
    }

    for broker in brokers {
        for (from, to) in [(CLIENTS, *broker), (*broker, CLIENTS)] {
            plan.faults.push((at, SimFault::Link(from, to, SimLinkFault::Stop)));
            plan.faults.push((recover_at, SimFault::Link(from, to, SimLinkFault::Heal)));
        }
    }
}
