//! The faults of a run, planned in advance from its seed. Each seed disables whole classes of
//! faults (swarm testing), so that rare combinations of the others occur.
//!
//! The plan never exceeds what Kafka survives by its contract. Only one broker at a time loses
//! power, and only while every partition has its complete ISR and every other broker runs and is
//! connected, or while its disk has all its records, which makes the power failure equal to a kill.
//! A plan written by hand can remove this limit (`may-lose-records`).

pub(crate) mod commands;
pub(crate) mod corruption;
pub(crate) mod disks;
pub(crate) mod idle;
mod injector;
pub(crate) mod links;
pub(crate) mod nemesis;
pub(crate) mod network_partitions;
pub(crate) mod repeated;
mod scenarios;

use crate::faults::disks::EnabledDiskFaults;
use crate::faults::links::{EnabledLinkFaults, SimLinkFault};
use crate::world::disk::{DiskDamageKind, DiskFailureMode};
use crate::world::{self, ScheduledSimEvent, SimBroker, SimProcessState, SimStepOutcome, World};
use kafka_protocol::messages::ApiKey;
use kafkarium_base::prng::Prng;
use kafkarium_base::time::Instant;
use kafkarium_engine::broker::Broker;
use kafkarium_faults::{FaultEdit, FaultTarget, Link, LinkFaults, fault_edits};
use kafkarium_protocol::ids::{BrokerId, DirectoryId};
use std::sync::Arc;
use std::time::Duration;

/// A step of a plan: it begins or ends faults, on several links or brokers at once, or damages
/// data.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum SimFault {
    /// kill −9.
    Kill(BrokerId),
    /// The machine loses power.
    PowerLoss(BrokerId),
    /// The disk is replaced.
    Wipe(BrokerId),
    /// A controlled shutdown.
    Stop(BrokerId),
    /// SIGSTOP.
    Suspend(BrokerId),
    /// SIGCONT.
    Resume(BrokerId),
    /// Start again.
    Start(BrokerId),
    /// No message passes from the first to the second.
    CutOneWay(BrokerId, BrokerId),
    /// No message passes between the two.
    Cut(BrokerId, BrokerId),
    /// A broker is cut off from all others.
    Isolate(BrokerId),
    /// One direction becomes slow: by so many microseconds at most.
    Slow(BrokerId, BrokerId, u64),
    /// Heals the direction from the first to the second.
    HealOneWay(BrokerId, BrokerId),
    /// Heals all links between brokers.
    HealLinks,
    /// A broker's disk has a fault, or heals.
    Disk(BrokerId, SimDiskFault),
    /// The link from the first to the second has a fault, or heals; `CLIENTS` means all clients.
    Link(BrokerId, BrokerId, SimLinkFault),
    /// The next request of an API to a broker is lost, or the next response.
    DropNext {
        /// The broker of the request or the response.
        broker: BrokerId,
        api: ApiKey,
        /// Responses, or requests.
        of_responses: bool,
    },
    /// A wall clock is ahead by so many milliseconds from now on.
    Skew(BrokerId, i64),
    /// kill −9 of the process that all brokers run in.
    KillAll,
}

/// A disk fault, or its end.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum SimDiskFault {
    /// Every write takes so many microseconds longer.
    Slow(u64),
    /// No space left.
    Full,
    /// Every read and write is refused.
    Fail,
    /// The last record on the disk of a broker that is down is damaged.
    DamageTail,
    /// Synced data is damaged; the number determines the place.
    Damage(DiskDamageKind, u32),
    /// The disk is fast, works and has space again.
    Heal,
}

/// The classes of faults that a seed may turn off.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Swarm {
    /// kill −9 and restart.
    pub kills: bool,
    /// Power loss and restart.
    pub power_losses: bool,
    /// Orderly stop and restart.
    pub stops: bool,
    /// Suspend and resume.
    pub suspends: bool,
    /// Cuts and heals.
    pub cuts: bool,
    pub slow_links: bool,
    pub disks: EnabledDiskFaults,
    /// Links, single messages, clocks, and the whole process.
    pub links: EnabledLinkFaults,
}

impl Swarm {
    /// A seed's choice.
    pub fn random(rng: &mut Prng) -> Swarm {
        let mut on = || rng.chance(1, 2);
        Swarm {
            kills: on(),
            power_losses: on(),
            stops: on(),
            suspends: on(),
            cuts: on(),
            slow_links: on(),
            disks: EnabledDiskFaults::default(),
            links: EnabledLinkFaults::default(),
        }
    }
}

/// The faults of a run, each with its moment, in the order in which they were drawn.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct FaultPlan {
    pub faults: Vec<(Instant, SimFault)>,
}

impl FaultPlan {
    /// Draws faults from one moment to another.
    pub fn random(
        mut rng: Prng,
        brokers: &[BrokerId],
        swarm: Swarm,
        from: Instant,
        until: Instant,
    ) -> FaultPlan {
        let mut plan = FaultPlan::default();
        let mut at = from;
        loop {
            at = at.plus_millis(rng.next_between(50, 2_500));
            if at >= until {
                return plan;
            }

            let broker = *rng.choose(brokers).expect("a cluster has brokers");
            let other = *rng.choose(brokers).expect("a cluster has brokers");
            let back = at.plus_millis(rng.next_between(20, 4_000)).min(until);
            let slow_us = rng.next_between(1_000, 60_000);
            let possible = candidate_faults(swarm, broker, other, slow_us);
            let Some((fault, recovery)) = rng.choose(&possible).copied() else { return plan };
            plan.faults.extend([(at, fault), (back, recovery)]);
        }
    }

    /// Adds replaced disks, in a quarter of all seeds.
    pub(crate) fn plan_wipes(
        &mut self,
        mut rng: Prng,
        brokers: &[BrokerId],
        from: Instant,
        until: Instant,
    ) {
        if !rng.chance(1, 4) {
            return;
        }

        let mut at = from;
        loop {
            at = at.plus_millis(rng.next_between(1_000, 8_000));
            if at >= until {
                return;
            }

            let broker = *rng.choose(brokers).expect("a cluster has brokers");
            let back = at.plus_millis(rng.next_between(20, 4_000)).min(until);
            self.faults.extend([(at, SimFault::Wipe(broker)), (back, SimFault::Start(broker))]);
        }
    }

    /// Schedules it in a simulated cluster.
    pub fn schedule(&self, world: &mut World) {
        for (at, fault) in &self.faults {
            world.schedule(*at, ScheduledSimEvent::Fault(Arc::new(*fault)));
        }
    }
}

/// What a seed's classes allow, each fault with what ends it.
fn candidate_faults(
    swarm: Swarm,
    broker: BrokerId,
    other: BrokerId,
    slow_us: u64,
) -> Vec<(SimFault, SimFault)> {
    let is_pair = broker != other;
    let kinds = [
        (swarm.kills, SimFault::Kill(broker), SimFault::Start(broker)),
        (swarm.power_losses, SimFault::PowerLoss(broker), SimFault::Start(broker)),
        (swarm.stops, SimFault::Stop(broker), SimFault::Start(broker)),
        (swarm.suspends, SimFault::Suspend(broker), SimFault::Resume(broker)),
        (swarm.cuts && is_pair, SimFault::Cut(broker, other), SimFault::HealLinks),
        (swarm.cuts && is_pair, SimFault::CutOneWay(broker, other), SimFault::HealLinks),
        (swarm.cuts, SimFault::Isolate(broker), SimFault::HealLinks),
        (swarm.slow_links && is_pair, SimFault::Slow(broker, other, slow_us), SimFault::HealLinks),
    ];
    kinds
        .into_iter()
        .filter(|(on, _, _)| *on)
        .map(|(_, fault, recovery)| (fault, recovery))
        .collect()
}

impl world::SimFaultInjector for SimFault {
    fn inject(&self, world: &mut World) -> SimStepOutcome {
        inject_if_allowed(world, self)
    }
}

/// Whether Kafka's guarantees survive a fault now.
fn is_allowed(world: &mut World, fault: &SimFault) -> bool {
    match fault {
        SimFault::PowerLoss(broker) => {
            is_cluster_healthy(world)
                || (!has_unsynced_data(world, *broker)
                    && has_complete_replica_without(world, *broker))
        }
        SimFault::Wipe(broker) => is_cluster_healthy(world) && can_elect_without(world, *broker),
        SimFault::Kill(broker)
        | SimFault::Stop(broker)
        | SimFault::Suspend(broker)
        | SimFault::Isolate(broker) => has_complete_replica_without(world, *broker),
        SimFault::Cut(a, b) | SimFault::CutOneWay(a, b) => {
            has_complete_replica_without(world, *a) && has_complete_replica_without(world, *b)
        }
        SimFault::Disk(broker, fault) => disks::is_allowed(world, *broker, *fault),
        SimFault::Link(from, to, fault) => links::is_allowed(world, (*from, *to), *fault),
        SimFault::KillAll => !any_lost_records(world),
        SimFault::DropNext { .. } | SimFault::Skew(..) => true,
        SimFault::Start(_)
        | SimFault::Resume(_)
        | SimFault::Slow(..)
        | SimFault::HealOneWay(..)
        | SimFault::HealLinks => true,
    }
}

/// Applies a fault, or refuses it if it could lose records and the plan does not permit that.
fn inject_if_allowed(world: &mut World, fault: &SimFault) -> SimStepOutcome {
    let is_allowed = is_allowed(world, fault) || world.may_lose_records;
    inject_or_refuse(world, fault, is_allowed, apply_fault)
}

/// Gives an allowed fault its effect with `apply`. Both results are traced and counted.
fn inject_or_refuse(
    world: &mut World,
    fault: &SimFault,
    is_allowed: bool,
    apply: fn(&mut World, &SimFault) -> SimStepOutcome,
) -> SimStepOutcome {
    let line = commands::format_fault(*fault, world.node_counts());
    if !is_allowed {
        world.trace.add_line(world.now, format_args!("refused {line}"));
        *world.counts.entry("faults refused").or_default() += 1;
        return SimStepOutcome::default();
    }

    world.trace.add_line(world.now, format_args!("fault {line}"));
    let before = SimFaultStateSnapshot::capture(world);
    let outcome = apply(world, fault);

    // Faults without an effect do not count; a dropped message takes effect only later.
    if matches!(fault, SimFault::DropNext { .. }) || before != SimFaultStateSnapshot::capture(world)
    {
        *world.counts.entry(summary_label(fault)).or_default() += 1;
    }
    outcome
}

/// What faults change.
#[derive(PartialEq)]
struct SimFaultStateSnapshot {
    brokers: Vec<SimBrokerFaultSnapshot>,
    network: Vec<(Link, bool, u64)>,
    links: Vec<(Link, LinkFaults)>,
}

#[derive(PartialEq)]
struct SimBrokerFaultSnapshot {
    power: SimProcessState,
    incarnation: u32,
    is_shutting_down: bool,
    directory: DirectoryId,
    power_losses: u32,
    skew_ms: i64,
    write_delay: Duration,
    disk: Option<DiskFailureMode>,
}

impl SimFaultStateSnapshot {
    fn capture(world: &World) -> SimFaultStateSnapshot {
        let broker = |node: &SimBroker| SimBrokerFaultSnapshot {
            power: node.power,
            incarnation: node.incarnation,
            is_shutting_down: node.broker.as_ref().is_some_and(Broker::is_shutting_down),
            directory: node.config.directory,
            power_losses: node.power_losses,
            skew_ms: node.skew_ms,
            write_delay: node.write_delay,
            disk: node.disk.fault(),
        };
        SimFaultStateSnapshot {
            brokers: world.nodes.values().map(broker).collect(),
            network: world
                .network
                .faulty_links()
                .map(|(ends, link)| (ends, link.is_cut, link.delay_us_max))
                .collect(),
            links: world.links.faulty_links().collect(),
        }
    }
}

/// Makes a fault take effect. Only a stop or a start is a step of a broker, and has an outcome.
fn apply_fault(world: &mut World, fault: &SimFault) -> SimStepOutcome {
    match *fault {
        SimFault::Kill(broker) => world.kill_broker(broker),
        SimFault::PowerLoss(broker) => world.cut_power(broker, false),
        SimFault::Wipe(broker) => world.wipe_disk(broker),
        SimFault::Stop(broker) => return world.stop_broker(broker),
        SimFault::Suspend(broker) => world.suspend_broker(broker),
        SimFault::Resume(broker) => world.resume_broker(broker),
        SimFault::Start(broker) => return world.start_broker(broker),
        SimFault::CutOneWay(from, to) => world.network.link_mut(from, to).is_cut = true,
        SimFault::Cut(a, b) => world.network.set_cut(a, b, true),
        SimFault::Isolate(broker) => {
            let others: Vec<BrokerId> =
                world.nodes.keys().copied().filter(|other| *other != broker).collect();
            for other in others {
                world.network.set_cut(broker, other, true);
            }
        }
        SimFault::Slow(from, to, delay_us_max) => {
            let link = world.network.link_mut(from, to);
            link.delay_us_max = delay_us_max.max(link.delay_us_min);
        }
        SimFault::HealOneWay(from, to) => {
            world.network.link_mut(from, to).is_cut = false;
            world.edit_faults(FaultEdit::Heal(FaultTarget::Link((from, to))));
        }
        SimFault::HealLinks => links::heal_peer_links(world),
        SimFault::Disk(broker, SimDiskFault::DamageTail) => disks::damage_tail(world, broker),
        SimFault::Disk(broker, SimDiskFault::Damage(damage, position)) => {
            corruption::inject(world, broker, damage, position)
        }
        // These have the effect of their commands.
        SimFault::Disk(..)
        | SimFault::Link(..)
        | SimFault::DropNext { .. }
        | SimFault::Skew(..) => apply_as_command(world, fault),
        SimFault::KillAll => {
            let has_all_voters = world.nodes.keys().all(|id| can_elect_without(world, *id));
            let died_healthy_at =
                (has_all_voters && is_cluster_healthy(world)).then_some(world.now);
            for node in world.nodes.values_mut() {
                node.killed_in_sync_at = died_healthy_at;
            }

            let ids: Vec<BrokerId> = world.nodes.keys().copied().collect();
            for id in ids {
                world.kill_broker(id);
            }
        }
    }

    world.observe_faults();
    if matches!(fault, SimFault::Cut(..) | SimFault::Isolate(_))
        && let Some(shape) = network_partitions::topology_label(world)
    {
        *world.counts.entry(shape).or_default() += 1;
    }
    SimStepOutcome::default()
}

/// Gives a fault the effect of its command.
fn apply_as_command(world: &mut World, fault: &SimFault) {
    let edits = fault_edits(&commands::to_command(*fault, world.node_counts()));
    for edit in edits.into_iter().flatten() {
        world.edit_faults(edit);
    }
}

/// Whether a replica with all records remains without a broker for a while, although others in the
/// ISR may have lost theirs. A broker that serves clients has registered again: its losses no
/// longer matter.
pub(crate) fn has_complete_replica_without(world: &mut World, broker: BrokerId) -> bool {
    let mut without = refresh_brokers_missing_records(world);
    without.retain(|id| *id != broker);
    // A broker that is cut off can soon leave the ISR, so the one with all records has to be
    // connected.
    without.is_empty()
        || (!links::any_link_broken(world)
            && is_healthy_except(world, &without)
            && !has_unapplied_metadata(world))
}

/// Whether the metadata log has records that no broker has applied: they may fence a broker that
/// still counts as in sync.
fn has_unapplied_metadata(world: &World) -> bool {
    let brokers = || world.nodes.values().filter_map(|node| node.broker.as_ref());
    brokers().map(|broker| broker.quorum().log_end()).max()
        > brokers().map(|broker| broker.metadata_image().end_offset).max()
}

/// Whether the others can continue without a broker after healing: none of them has lost records,
/// or is shutting down.
pub(crate) fn can_recover_without(world: &mut World, broker: BrokerId) -> bool {
    let lost = refresh_brokers_missing_records(world);
    let stays =
        |node: &SimBroker| node.broker.as_ref().is_none_or(|broker| !broker.is_shutting_down());
    lost.iter().all(|id| *id == broker)
        && can_elect_without(world, broker)
        && world.nodes.iter().all(|(id, node)| *id == broker || stays(node))
}

/// Whether a majority of the voters has its disk without a broker: a voter with a replaced disk
/// votes again only after the others have added it (KIP-853).
pub(crate) fn can_elect_without(world: &World, broker: BrokerId) -> bool {
    let images =
        world.nodes.values().filter_map(|node| Some(node.broker.as_ref()?.metadata_image()));
    let Some(image) = images.max_by_key(|image| image.end_offset) else { return false };
    let has_its_disk = |(id, directory): &(&BrokerId, &DirectoryId)| {
        **id != broker
            && world.nodes.get(*id).is_some_and(|node| node.config.directory == **directory)
    };
    image.voters.iter().filter(has_its_disk).count() > image.voters.len() / 2
}

/// Whether recovering voters and a broker that is down leave no majority. A voter that has voted
/// despite its loss counts as back, but recovers again if it restarts before it has stored the end
/// of its recovery.
pub(crate) fn lacks_majority_for_recovery(world: &World, down: BrokerId) -> bool {
    let running = || world.nodes.iter().filter_map(|(id, node)| Some((*id, node.broker.as_ref()?)));
    let images = running().map(|(_, broker)| broker.metadata_image());
    let Some(image) = images.max_by_key(|image| image.end_offset) else { return false };

    let is_recovering = |id: BrokerId| {
        running().any(|(other, broker)| other == id && broker.quorum().is_recovering())
    };
    let recovering = image.voters.iter().filter(|(id, _)| is_recovering(**id)).count();
    let available = image.voters.iter().filter(|(id, _)| **id != down).count() - recovering;
    recovering > 0 && available <= image.voters.len() / 2
}

fn has_unsynced_data(world: &World, broker: BrokerId) -> bool {
    world.nodes.get(&broker).is_some_and(|node| node.disk.has_unsynced_data())
}

fn refresh_brokers_missing_records(world: &mut World) -> Vec<BrokerId> {
    for node in world.nodes.values_mut() {
        // A recovering voter is no voter yet.
        let is_back = |broker: &Broker| broker.has_joined() && !broker.quorum().is_recovering();
        if node.power == SimProcessState::On && node.broker.as_ref().is_some_and(is_back) {
            node.has_lost_records = false;
        }
    }
    world.nodes.iter().filter(|(_, node)| node.has_lost_records).map(|(id, _)| *id).collect()
}

fn any_lost_records(world: &mut World) -> bool {
    !refresh_brokers_missing_records(world).is_empty()
}

/// Whether every broker runs, is connected and serves clients, and sees a complete ISR for every
/// partition. (A broker that has just lost power stays in ISRs, without all of its records, until
/// it registers.)
fn is_cluster_healthy(world: &World) -> bool {
    !links::any_link_broken(world) && is_healthy_except(world, &[])
}

/// [`is_cluster_healthy`] for all brokers but `without`, which may be down or have lost records.
pub(crate) fn is_healthy_except(world: &World, without: &[BrokerId]) -> bool {
    world.nodes.iter().filter(|(id, _)| !without.contains(id)).all(|(_, node)| {
        let Some(broker) = &node.broker else { return false };
        let works = node.power == SimProcessState::On && node.disk.fault().is_none();
        // A broker in controlled shutdown counts as stopped.
        if !works || broker.is_shutting_down() || !broker.has_joined() {
            return false;
        }

        let topics = broker.metadata_image().topics.values();
        topics.flat_map(|topic| topic.partitions.values()).all(|state| {
            state.replicas.iter().all(|id| state.isr.contains(id) || without.contains(id))
        })
    })
}

fn summary_label(fault: &SimFault) -> &'static str {
    match fault {
        SimFault::Kill(_) => "kills",
        SimFault::PowerLoss(_) => "power losses",
        SimFault::Wipe(_) => "wipes",
        SimFault::Stop(_) => "stops",
        SimFault::Suspend(_) => "suspends",
        SimFault::Resume(_) => "resumes",
        SimFault::Start(_) => "restarts",
        SimFault::CutOneWay(..) => "one-way cuts",
        SimFault::Cut(..) => "cuts",
        SimFault::Isolate(_) => "isolations",
        SimFault::Slow(..) => "slow links",
        SimFault::HealOneWay(..) => "one-way heals",
        SimFault::HealLinks => "heals",
        SimFault::Disk(_, fault) => disks::summary_label(*fault),
        SimFault::Link(from, to, fault) => links::summary_label((*from, *to), *fault),
        SimFault::DropNext { of_responses: false, .. } => "requests dropped",
        SimFault::DropNext { of_responses: true, .. } => "answers dropped",
        SimFault::Skew(_, 0) => "clocks set right",
        SimFault::Skew(..) => "clock steps",
        SimFault::KillAll => "process kills",
    }
}
