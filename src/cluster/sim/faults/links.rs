//! Plans faults of links, messages, clocks and the whole process from a seed: long delays, loss,
//! messages that are held and released together, low throughput, faults between brokers and
//! clients, lost requests and responses of one API, jumping wall clocks, and a kill of all brokers.
//!
//! Invariants: each seed leaves out some kinds, and half of the seeds all. A random generator of
//! its own keeps the other faults of a seed unchanged. A link between brokers fails only where a
//! cut is allowed. Messages between brokers are lost, never changed. Data of clients is never lost,
//! because TCP sends it again. A message arrives twice only if the sender has repeated it on a new
//! connection.
//!
//! Not here: the effect on a message (`faults/links.rs`), cuts and constant delays (`faults`), and
//! links that reorder (`repeated`).

use crate::faults::{FaultPlan, SimFault, has_complete_replica_without};
use crate::world::World;
use kafka_protocol::messages::ApiKey;
use kafkarium_base::prng::Prng;
use kafkarium_base::time::Instant;
use kafkarium_faults::{CLIENTS, Fault, FaultEdit, FaultTarget, Link};
use kafkarium_protocol::ids::BrokerId;
use std::collections::BTreeSet;
use std::time::Duration;

/// Time between two faults, in milliseconds.
const INTERVAL_MS_MIN: u64 = 200;
const INTERVAL_MS_MAX: u64 = 5_000;
/// How long one lasts, in milliseconds.
const DURATION_MS_MIN: u64 = 20;
const DURATION_MS_MAX: u64 = 4_000;
/// The least extra delay on a late link.
pub(crate) const MIN_EXTRA_DELAY: Duration = Duration::from_millis(1);
/// The most extra delay, in microseconds.
const DELAY_US_MIN: u64 = 10_000;
const DELAY_US_MAX: u64 = 1_500_000;
/// The throughput of a narrow link, in bytes per second.
const BANDWIDTH_MIN: u64 = 2_000;
const BANDWIDTH_MAX: u64 = 200_000;
/// How many of a million messages are lost.
const LOSS_MIN: u64 = 10_000;
const LOSS_MAX: u64 = 500_000;
/// How far a wall clock is off at most, in milliseconds.
const SKEW_MS_MAX: i64 = 120_000;
/// APIs whose requests and responses are lost.
const DROPPED_APIS: [ApiKey; 8] = [
    ApiKey::Produce,
    ApiKey::Produce,
    ApiKey::Fetch,
    ApiKey::Metadata,
    ApiKey::InitProducerId,
    ApiKey::AddPartitionsToTxn,
    ApiKey::EndTxn,
    ApiKey::FindCoordinator,
];

/// A fault of one direction of a link, or its end.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum SimLinkFault {
    /// Nothing passes to or from a client; it waits in the connection.
    Stop,
    /// Everything is late, by so many microseconds at most.
    Late(u64),
    /// So many of a million messages are lost.
    Lose(u32),
    /// So many of a million messages are overtaken by those that follow them.
    Reorder(u32),
    /// Messages are held until the link heals, and then arrive in a burst.
    Hold,
    /// So many bytes per second pass.
    Narrow(u64),
    /// Ends the fault: between brokers a [`SimFault::HealOneWay`] is planned.
    Heal,
}

/// The classes of these faults that a seed may turn off.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct EnabledLinkFaults {
    /// Late messages.
    pub late: bool,
    /// Lost messages.
    pub lossy: bool,
    /// Messages that are held back.
    pub held: bool,
    /// Narrow links.
    pub narrow: bool,
    /// The links to clients, with the classes above that are on.
    pub clients: bool,
    /// Lost requests and responses of one API.
    pub drops: bool,
    /// Wall clocks that jump.
    pub clocks: bool,
    /// All brokers killed at once.
    pub process_kills: bool,
}

impl EnabledLinkFaults {
    /// A seed's choice.
    pub fn random(rng: &mut Prng) -> EnabledLinkFaults {
        let is_enabled = rng.chance(1, 2);
        let mut on = || is_enabled && rng.chance(1, 2);
        EnabledLinkFaults {
            late: on(),
            lossy: on(),
            held: on(),
            narrow: on(),
            clients: on(),
            drops: on(),
            clocks: on(),
            process_kills: on(),
        }
    }
}

/// A kind of fault that the planner can choose.
#[derive(Clone, Copy)]
enum PlannableFaultKind {
    Link(SimLinkFault),
    Clients(SimLinkFault),
    Drop,
    Clock,
    ProcessKill,
}

/// Adds faults of the enabled classes to a plan, at random intervals. Each one ends by `until`.
pub(crate) fn plan_faults(
    plan: &mut FaultPlan,
    mut rng: Prng,
    brokers: &[BrokerId],
    swarm: EnabledLinkFaults,
    from: Instant,
    until: Instant,
) {
    let mut at = from;
    loop {
        at = at.plus_millis(rng.next_between(INTERVAL_MS_MIN, INTERVAL_MS_MAX));
        let possible = candidate_faults(swarm, &mut rng);
        let Some(&kind) = rng.choose(&possible) else { return };
        if at >= until {
            return;
        }

        let broker = *rng.choose(brokers).expect("a cluster has brokers");
        let other = *rng.choose(brokers).expect("a cluster has brokers");
        let back = at.plus_millis(rng.next_between(DURATION_MS_MIN, DURATION_MS_MAX)).min(until);
        match kind {
            PlannableFaultKind::Link(fault) if broker != other => {
                plan.faults.push((at, SimFault::Link(broker, other, fault)));
                plan.faults.push((back, SimFault::HealOneWay(broker, other)));
            }
            PlannableFaultKind::Link(_) => {}
            PlannableFaultKind::Clients(fault) => {
                let (from, to) =
                    if rng.chance(1, 2) { (CLIENTS, broker) } else { (broker, CLIENTS) };
                plan.faults.push((at, SimFault::Link(from, to, fault)));
                plan.faults.push((back, SimFault::Link(from, to, SimLinkFault::Heal)));
            }
            PlannableFaultKind::Drop => {
                let api = *rng.choose(&DROPPED_APIS).expect("an API");
                let of_responses = rng.chance(3, 4);
                plan.faults.push((at, SimFault::DropNext { broker, api, of_responses }));
            }
            PlannableFaultKind::Clock => {
                let range = SKEW_MS_MAX.unsigned_abs() * 2;
                let skew_ms =
                    i64::try_from(rng.next_between(0, range)).expect("a few minutes") - SKEW_MS_MAX;
                plan.faults.extend([
                    (at, SimFault::Skew(broker, skew_ms)),
                    (back, SimFault::Skew(broker, 0)),
                ]);
            }
            PlannableFaultKind::ProcessKill => {
                plan.faults.push((at, SimFault::KillAll));
                for id in brokers {
                    // Most return soon, each at its own time, some after every session has expired.
                    let pause_ms = if rng.chance(2, 3) {
                        rng.next_between(20, 600)
                    } else {
                        rng.next_between(600, 5_000)
                    };
                    plan.faults.push((at.plus_millis(pause_ms).min(until), SimFault::Start(*id)));
                }
            }
        }
    }
}

/// The faults that a seed's classes allow.
fn candidate_faults(swarm: EnabledLinkFaults, rng: &mut Prng) -> Vec<PlannableFaultKind> {
    let late = SimLinkFault::Late(rng.next_between(DELAY_US_MIN, DELAY_US_MAX));
    let lossy = SimLinkFault::Lose(
        u32::try_from(rng.next_between(LOSS_MIN, LOSS_MAX)).expect("less than a million"),
    );
    let narrow = SimLinkFault::Narrow(rng.next_between(BANDWIDTH_MIN, BANDWIDTH_MAX));
    let links = [
        (swarm.late, late),
        (swarm.lossy, lossy),
        (swarm.held, SimLinkFault::Hold),
        (swarm.narrow, narrow),
    ];
    let links = links.into_iter().filter(|(on, _)| *on).map(|(_, fault)| fault);

    let mut kinds: Vec<PlannableFaultKind> = links.clone().map(PlannableFaultKind::Link).collect();
    if swarm.clients {
        kinds.push(PlannableFaultKind::Clients(SimLinkFault::Stop));
        kinds.extend(links.map(PlannableFaultKind::Clients));
    }

    let others = [
        (swarm.drops, PlannableFaultKind::Drop),
        (swarm.clocks, PlannableFaultKind::Clock),
        (swarm.process_kills, PlannableFaultKind::ProcessKill),
    ];
    kinds.extend(others.into_iter().filter(|(on, _)| *on).map(|(_, kind)| kind));
    kinds
}

/// Whether Kafka's guarantees survive a link fault now: a broker without a connection can soon
/// leave ISRs.
pub(crate) fn is_allowed(world: &mut World, (from, to): Link, fault: SimLinkFault) -> bool {
    let is_harmless = fault == SimLinkFault::Heal || from == CLIENTS || to == CLIENTS;
    is_harmless
        || (has_complete_replica_without(world, from) && has_complete_replica_without(world, to))
}

/// Whether a link between brokers has a fault that can keep messages from arriving.
pub(crate) fn any_link_broken(world: &World) -> bool {
    world.network.has_cuts()
        || world.links.faulty_links().any(|((from, to), _)| from != CLIENTS && to != CLIENTS)
}

/// Heals the links between brokers.
pub(crate) fn heal_peer_links(world: &mut World) {
    heal_targets(
        world,
        |target| matches!(target, FaultTarget::Link((from, to)) if *from != CLIENTS && *to != CLIENTS),
    );
}

/// Ends every fault, except that brokers are down or suspended.
pub(crate) fn heal_all(world: &mut World) {
    heal_targets(world, |_| true);
}

fn heal_targets(world: &mut World, is_healed: fn(&FaultTarget) -> bool) {
    world.network.heal();
    let targets: BTreeSet<FaultTarget> =
        world.faults.injected().map(Fault::target).filter(is_healed).collect();
    for target in targets {
        world.edit_faults(FaultEdit::Heal(target));
    }
    world.observe_faults();
}

/// Its name in a run's summary.
pub(crate) fn summary_label((from, to): Link, fault: SimLinkFault) -> &'static str {
    let is_clients = from == CLIENTS || to == CLIENTS;
    match (fault, is_clients) {
        (SimLinkFault::Stop, _) => "clients' links stopped",
        (SimLinkFault::Late(_), false) => "late links",
        (SimLinkFault::Late(_), true) => "clients' links late",
        (SimLinkFault::Lose(_), false) => "lossy links",
        (SimLinkFault::Lose(_), true) => "clients' links lossy",
        (SimLinkFault::Reorder(_), false) => "reordering links",
        (SimLinkFault::Reorder(_), true) => "clients' links reordering",
        (SimLinkFault::Hold, false) => "held links",
        (SimLinkFault::Hold, true) => "clients' links held",
        (SimLinkFault::Narrow(_), false) => "narrow links",
        (SimLinkFault::Narrow(_), true) => "clients' links narrow",
        (SimLinkFault::Heal, _) => "links healed",
    }
}
