//! Plans the loss of synced data from a seed: a record in a log, a part of the journal with votes,
//! a batch that is damaged when it is read, or everything; on one broker, or on one of several that
//! were killed at the same time. The nemesis decides when a voter loses its votes.
//!
//! Invariants: a third of all seeds have such damage, and each leaves out some kinds. A random
//! generator of its own keeps the other faults of a seed unchanged. Only data that all other
//! replicas have is damaged, batches only on one broker per seed, and votes of one voter at a time.
//!
//! Not here: the simulated disk (`disk/damage/mod.rs`), and incomplete writes after a power loss
//! (`faults/disks`).

use crate::faults::{
    FaultPlan, SimDiskFault, SimFault, can_elect_without, is_healthy_except, links,
};
use crate::world::disk::DiskDamageKind;
use crate::world::{SimBroker, SimProcessState, World};
use kafkarium_base::prng::Prng;
use kafkarium_base::time::Instant;
use kafkarium_protocol::ids::{BrokerId, DirectoryId};

/// Time between two, in milliseconds.
const INTERVAL_MS_MIN: u64 = 1_500;
const INTERVAL_MS_MAX: u64 = 8_000;
/// How long a broker is down, in milliseconds.
const DOWN_MS_MIN: u64 = 20;
const DOWN_MS_MAX: u64 = 2_000;
/// How much later than the first the others start, in milliseconds: each may be the last to
/// register.
const START_DELAY_MS_MAX: u64 = 900;
/// How long a restarted broker runs before it is killed again, in milliseconds: this interrupts its
/// recovery.
const SHORT_RUN_MS_MAX: u64 = 400;

/// Adds damage to a plan, with the stops and starts of the brokers around it.
pub(crate) fn plan_faults(
    plan: &mut FaultPlan,
    mut rng: Prng,
    brokers: &[BrokerId],
    from: Instant,
    until: Instant,
) {
    if !rng.chance(1, 3) {
        return;
    }

    let mut on = || rng.chance(2, 3);
    let kinds = [
        (DiskDamageKind::Record, on()),
        (DiskDamageKind::Stretch, on()),
        (DiskDamageKind::Everything, on()),
        (DiskDamageKind::Batch, on()),
    ];
    let kinds: Vec<DiskDamageKind> =
        kinds.into_iter().filter(|(_, on)| *on).map(|(damage, _)| damage).collect();
    let with_batches = *rng.choose(brokers).expect("a cluster has brokers");

    let mut at = from;
    loop {
        at = at.plus_millis(rng.next_between(INTERVAL_MS_MIN, INTERVAL_MS_MAX));
        let Some(&damage) = rng.choose(&kinds) else { return };
        if at >= until {
            return;
        }

        let position = u32::try_from(rng.next_between(0, u64::from(u32::MAX))).expect("32 bits");
        let kills_all = rng.chance(1, 2);
        let broker = match damage {
            DiskDamageKind::Batch => with_batches,
            _ => *rng.choose(brokers).expect("a cluster has brokers"),
        };
        let loss = SimFault::Disk(broker, SimDiskFault::Damage(damage, position));

        // Only a batch can be damaged while its broker runs.
        if damage == DiskDamageKind::Batch && rng.chance(1, 2) {
            plan.faults.push((at, loss));
            continue;
        }

        let back = at.plus_millis(rng.next_between(DOWN_MS_MIN, DOWN_MS_MAX)).min(until);
        if !kills_all && rng.chance(1, 4) {
            // After a controlled shutdown, if it is complete by then.
            plan.faults.extend([
                (at, SimFault::Stop(broker)),
                (back, loss),
                (back, SimFault::Start(broker)),
            ]);
            continue;
        }

        let end = if kills_all { SimFault::KillAll } else { SimFault::Kill(broker) };
        plan.faults.extend([(at, end), (at, loss)]);
        let mut started = None;
        for &down in brokers.iter().filter(|other| kills_all || **other == broker) {
            let start_at = back.plus_millis(rng.next_between(0, START_DELAY_MS_MAX)).min(until);
            plan.faults.push((start_at, SimFault::Start(down)));
            if down == broker {
                started = Some(start_at);
            }
        }

        // A second kill interrupts the recovery of the damaged broker.
        if let Some(started) = started
            && rng.chance(1, 3)
        {
            let end = started.plus_millis(rng.next_between(1, SHORT_RUN_MS_MAX));
            let again = end.plus_millis(rng.next_between(1, 100)).min(until);
            plan.faults.extend([
                (end.min(until), SimFault::Kill(broker)),
                (again, SimFault::Start(broker)),
            ]);
        }
    }
}

/// Whether all other replicas have the lost data.
pub(crate) fn is_allowed(world: &World, broker: BrokerId, damage: DiskDamageKind) -> bool {
    let is_down = |node: &SimBroker| node.power == SimProcessState::Off;
    if damage == DiskDamageKind::Quorum {
        return world.nodes.get(&broker).is_some_and(is_down) && other_votes_intact(world, broker);
    }
    if damage != DiskDamageKind::Batch && !world.nodes.get(&broker).is_some_and(is_down) {
        return false;
    }

    let died_healthy =
        |node: &SimBroker| is_down(node) && node.killed_in_sync_at == Some(world.now);
    let are_healthy = || {
        !links::any_link_broken(world)
            && is_healthy_except(world, &[broker])
            && can_elect_without(world, broker)
    };
    world.nodes.values().all(died_healthy) || are_healthy()
}

/// Whether all other voters have their votes: then one may lose its own, if another that voted
/// returns.
fn other_votes_intact(world: &World, broker: BrokerId) -> bool {
    world.nodes.iter().all(|(id, node)| {
        let has_its_disk = |voter: &DirectoryId| *voter == node.config.directory;
        *id == broker
            || (!node.has_lost_records
                && node.config.initial_voters.get(id).is_none_or(has_its_disk))
    })
}

pub(crate) fn inject(world: &mut World, broker: BrokerId, damage: DiskDamageKind, position: u32) {
    let Some(node) = world.nodes.get_mut(&broker) else { return };
    let is_down = node.power == SimProcessState::Off;
    if !node.disk.inject_damage(damage, position, is_down) {
        return;
    }

    node.has_lost_records |= is_down;
    if is_down && damage != DiskDamageKind::Quorum {
        node.power_losses += 1;
    } else {
        // The broker and its data are unaffected until it finds the damage.
        *world.counts.entry(summary_label(damage)).or_default() += 1;
    }
}

/// Its name in a run's summary.
pub(crate) fn summary_label(damage: DiskDamageKind) -> &'static str {
    match damage {
        DiskDamageKind::Record => "records damaged",
        DiskDamageKind::Stretch => "stretches damaged",
        DiskDamageKind::Quorum => "promises forgotten",
        DiskDamageKind::Batch => "batches damaged",
        DiskDamageKind::Everything => "stores lost",
    }
}

/// The names in a plan.
const NAMES: [(&str, DiskDamageKind); 5] = [
    ("record", DiskDamageKind::Record),
    ("stretch", DiskDamageKind::Stretch),
    ("quorum", DiskDamageKind::Quorum),
    ("batch", DiskDamageKind::Batch),
    ("everything", DiskDamageKind::Everything),
];

/// A line of a plan: the command language has no command for it.
pub(crate) fn format_line(broker: BrokerId, damage: DiskDamageKind, position: u32) -> String {
    let (token, _) =
        NAMES.iter().find(|(_, named)| *named == damage).expect("every kind has a name");
    format!("damage {broker} {token} {position}")
}

/// Reads [`format_line()`].
pub(crate) fn parse_line(line: &str) -> Option<SimFault> {
    let mut tokens = line.strip_prefix("damage ")?.split(' ');
    let broker = BrokerId(tokens.next()?.parse().ok()?);
    let token = tokens.next()?;
    let (_, damage) = NAMES.iter().find(|(name, _)| *name == token)?;
    let position = tokens.next()?.parse().ok()?;
    if tokens.next().is_some() {
        return None;
    }
    Some(SimFault::Disk(broker, SimDiskFault::Damage(*damage, position)))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::run::{self, SimOptions};

    fn has_damage(seed: u64) -> bool {
        let brokers = [BrokerId(1), BrokerId(2), BrokerId(3)];
        let from = Instant::from_millis(1_000);
        let until = Instant::from_millis(20_000);
        let mut plan = FaultPlan::default();
        plan_faults(&mut plan, Prng::new(seed).fork("damages"), &brokers, from, until);
        !plan.faults.is_empty()
    }

    /// `DAMAGED_SEEDS=100` runs more of them.
    #[test]
    #[ignore = "slow"]
    fn seeds_with_damaged_disks_keep_every_rule() {
        let seed_count = std::env::var("DAMAGED_SEEDS")
            .ok()
            .map_or(2, |count| count.parse().expect("a number of seeds"));
        let mut counts = std::collections::BTreeMap::new();
        for seed in (1..).filter(|seed| has_damage(*seed)).take(seed_count) {
            let report = run::run_seed(SimOptions::for_seed(seed));
            assert!(report.failure.is_none(), "seed {seed}: {}", report.failure.expect("one"));
            for (name, count) in report.counts {
                *counts.entry(name).or_insert(0) += count;
            }
        }
        assert!(counts.contains_key("damaged logs"), "{counts:?}");
    }
}
