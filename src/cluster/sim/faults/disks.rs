//! Plans disk faults from a seed: slow, full or failing disks, and a damaged end of the journal
//! after a power loss.
//!
//! Invariants: each seed leaves out some kinds, and a third of the seeds all. A random generator of
//! its own keeps the other faults of a seed unchanged. Data that only one replica may have is never
//! damaged. A full or failing disk ends its broker with the next write, so it is allowed only where
//! a kill is.
//!
//! Not here: the simulated disk (`disk`), and the broker's reaction (`world`).

use crate::faults::{
    FaultPlan, SimDiskFault, SimFault, corruption, has_complete_replica_without, is_healthy_except,
    links,
};
use crate::world::{SimProcessState, World};
use kafkarium_base::prng::Prng;
use kafkarium_base::time::Instant;
use kafkarium_protocol::ids::BrokerId;

/// Time between two disk faults, in milliseconds.
const INTERVAL_MS_MIN: u64 = 300;
const INTERVAL_MS_MAX: u64 = 6_000;
/// How long one lasts, in milliseconds.
const DURATION_MS_MIN: u64 = 20;
const DURATION_MS_MAX: u64 = 4_000;
/// How much longer a write takes on a slow disk, in microseconds.
const SLOW_US_MIN: u64 = 1_000;
const SLOW_US_MAX: u64 = 500_000;

/// The classes of disk faults that a seed may turn off.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct EnabledDiskFaults {
    /// Slow disks.
    pub slow: bool,
    /// Full disks.
    pub full: bool,
    /// Disks that refuse everything.
    pub failing: bool,
    /// Writes that are incomplete after a crash.
    pub torn_writes: bool,
    pub damaged_tails: bool,
}

impl EnabledDiskFaults {
    /// A seed's choice.
    pub fn random(rng: &mut Prng) -> EnabledDiskFaults {
        let is_enabled = rng.chance(2, 3);
        let mut on = || is_enabled && rng.chance(1, 2);
        EnabledDiskFaults {
            slow: on(),
            full: on(),
            failing: on(),
            torn_writes: on(),
            damaged_tails: on(),
        }
    }
}

/// Adds faults of disks to a plan.
pub(crate) fn plan_faults(
    plan: &mut FaultPlan,
    mut rng: Prng,
    brokers: &[BrokerId],
    swarm: EnabledDiskFaults,
    from: Instant,
    until: Instant,
) {
    let kinds = [
        (swarm.slow, SimDiskFault::Slow(rng.next_between(SLOW_US_MIN, SLOW_US_MAX))),
        (swarm.full, SimDiskFault::Full),
        (swarm.failing, SimDiskFault::Fail),
        (swarm.damaged_tails, SimDiskFault::DamageTail),
    ];
    let possible: Vec<SimDiskFault> =
        kinds.into_iter().filter(|(on, _)| *on).map(|(_, fault)| fault).collect();

    let mut at = from;
    loop {
        at = at.plus_millis(rng.next_between(INTERVAL_MS_MIN, INTERVAL_MS_MAX));
        let Some(&fault) = rng.choose(&possible) else { return };
        if at >= until {
            return;
        }

        let broker = *rng.choose(brokers).expect("a cluster has brokers");
        let back = at.plus_millis(rng.next_between(DURATION_MS_MIN, DURATION_MS_MAX)).min(until);
        let heal = SimFault::Disk(broker, SimDiskFault::Heal);
        let start = SimFault::Start(broker);
        match fault {
            SimDiskFault::DamageTail => {
                // After the power loss, so that the damage hits the last write that survived.
                let damage = SimFault::Disk(broker, fault);
                plan.faults.extend([
                    (at, SimFault::PowerLoss(broker)),
                    (at, damage),
                    (back, start),
                ]);
            }
            SimDiskFault::Slow(_) => {
                plan.faults.extend([(at, SimFault::Disk(broker, fault)), (back, heal)])
            }
            SimDiskFault::Full
            | SimDiskFault::Fail
            | SimDiskFault::Damage(..)
            | SimDiskFault::Heal => {
                plan.faults.extend([
                    (at, SimFault::Disk(broker, fault)),
                    (back, heal),
                    (back, start),
                ]);
            }
        }
    }
}

/// Whether Kafka's guarantees survive a fault now.
pub(crate) fn is_allowed(world: &mut World, broker: BrokerId, fault: SimDiskFault) -> bool {
    match fault {
        SimDiskFault::Full | SimDiskFault::Fail => has_complete_replica_without(world, broker),
        SimDiskFault::DamageTail => {
            let is_down =
                world.nodes.get(&broker).is_some_and(|node| node.power == SimProcessState::Off);
            is_down && !links::any_link_broken(world) && is_healthy_except(world, &[broker])
        }
        SimDiskFault::Damage(damage, _) => corruption::is_allowed(world, broker, damage),
        SimDiskFault::Slow(_) | SimDiskFault::Heal => true,
    }
}

/// Damages the last write of a broker that is down. A broker that runs has already read its disk.
pub(crate) fn damage_tail(world: &mut World, broker: BrokerId) {
    let Some(node) = world.nodes.get_mut(&broker) else { return };
    if node.power == SimProcessState::Off && node.damage_tail() == Some(true) {
        *world.counts.entry("synced tails lost").or_default() += 1;
    }
}

/// Its name in a run's summary.
pub(crate) fn summary_label(fault: SimDiskFault) -> &'static str {
    match fault {
        SimDiskFault::Slow(_) => "slow disks",
        SimDiskFault::Full => "full disks",
        SimDiskFault::Fail => "failing disks",
        SimDiskFault::DamageTail => "damaged tails",
        SimDiskFault::Damage(damage, _) => corruption::summary_label(damage),
        SimDiskFault::Heal => "disks healed",
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use kafkarium_base::config::Timing;

    const BROKERS: [BrokerId; 3] = [BrokerId(1), BrokerId(2), BrokerId(3)];

    fn planned_faults(swarm: EnabledDiskFaults) -> Vec<SimFault> {
        let mut plan = FaultPlan::default();
        plan_faults(
            &mut plan,
            Prng::new(1),
            &BROKERS,
            swarm,
            Instant::ZERO,
            Instant::from_millis(60_000),
        );
        plan.faults.into_iter().map(|(_, fault)| fault).collect()
    }

    #[test]
    fn a_class_that_is_off_is_not_drawn() {
        assert!(
            planned_faults(EnabledDiskFaults { torn_writes: true, ..EnabledDiskFaults::default() })
                .is_empty()
        );
        let slow = planned_faults(EnabledDiskFaults { slow: true, ..EnabledDiskFaults::default() });
        let is_slow = |fault: &SimFault| {
            matches!(fault, SimFault::Disk(_, SimDiskFault::Slow(_) | SimDiskFault::Heal))
        };
        assert!(!slow.is_empty() && slow.iter().all(is_slow));
        let full = planned_faults(EnabledDiskFaults { full: true, ..EnabledDiskFaults::default() });
        assert_eq!(
            full.iter()
                .filter(|fault| matches!(fault, SimFault::Disk(_, SimDiskFault::Full)))
                .count()
                * 3,
            full.len()
        );
    }

    #[test]
    fn a_tail_is_damaged_only_where_all_others_have_everything() {
        let mut world = World::new(1, 3, Timing::Lab);
        for broker in BROKERS {
            world.start_broker(broker);
        }
        while world.next_event_at().is_some_and(|at| at < Instant::from_millis(3_000)) {
            world.step();
        }
        let broker = BrokerId(2);
        assert!(!is_allowed(&mut world, broker, SimDiskFault::DamageTail), "it runs");
        world.kill_broker(broker);
        assert!(is_allowed(&mut world, broker, SimDiskFault::DamageTail));
        super::super::apply_fault(&mut world, &SimFault::Disk(BrokerId(3), SimDiskFault::Full));
        assert!(
            !is_allowed(&mut world, broker, SimDiskFault::DamageTail),
            "another is about to end"
        );
        super::super::apply_fault(&mut world, &SimFault::Disk(BrokerId(3), SimDiskFault::Heal));
        world.network.set_cut(BrokerId(1), BrokerId(3), true);
        assert!(
            !is_allowed(&mut world, broker, SimDiskFault::DamageTail),
            "the others do not hear each other"
        );
    }
}
