//! Network partitions, chosen by a seed: two sides without a connection, two sides with a bridge,
//! and a ring in which each broker reaches only its two neighbours.
//!
//! Invariants: a partition consists of cuts between two brokers, so the shrinker can find that
//! fewer are enough, and each cut has to be allowed. The random generator is separate.
//!
//! Not here: slow and lossy links (`faults/links`), single cuts and isolated brokers (`faults`).

use crate::faults::{FaultPlan, SimFault};
use crate::world::World;
use kafkarium_base::prng::Prng;
use kafkarium_base::time::Instant;
use kafkarium_protocol::ids::BrokerId;
use std::collections::BTreeSet;

/// Time between two network partitions, in milliseconds.
const INTERVAL_MS_MIN: u64 = 500;
const INTERVAL_MS_MAX: u64 = 6_000;
/// How long a network partition lasts, in milliseconds.
const DURATION_MS_MIN: u64 = 100;
const DURATION_MS_MAX: u64 = 6_000;

/// Adds such partitions of the cluster to a plan, in a third of all seeds.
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

    let mut at = from;
    loop {
        at = at.plus_millis(rng.next_between(INTERVAL_MS_MIN, INTERVAL_MS_MAX));
        let heal_at = at.plus_millis(rng.next_between(DURATION_MS_MIN, DURATION_MS_MAX)).min(until);
        if at >= until {
            return;
        }

        let cuts = random_links_to_cut(&mut rng, brokers);
        plan.faults.extend(cuts.into_iter().map(|(one, other)| (at, SimFault::Cut(one, other))));
        plan.faults.push((heal_at, SimFault::HealLinks));
    }
}

/// The pairs of brokers to disconnect.
fn random_links_to_cut(rng: &mut Prng, brokers: &[BrokerId]) -> Vec<(BrokerId, BrokerId)> {
    let mut order = brokers.to_vec();
    rng.shuffle(&mut order);

    let count = order.len();
    let shape = rng.next_between(0, 2);
    // It takes two positions in that order, the lower one first.
    let is_cut = |one: usize, other: usize| match shape {
        // Two sides.
        0 => one < count / 2 && other >= count / 2,
        // Two sides, and the last broker as their bridge.
        1 => {
            let bridge = count - 1;
            other != bridge && one < bridge / 2 && other >= bridge / 2
        }
        // A ring.
        _ => other - one > 1 && other - one < count - 1,
    };

    let pairs = (0..count).flat_map(|one| (one + 1..count).map(move |other| (one, other)));
    pairs
        .filter(|&(one, other)| is_cut(one, other))
        .map(|(one, other)| (order[one], order[other]))
        .collect()
}

/// The present shape of a cluster, by the cuts between its brokers; `None` if all are connected.
pub(crate) fn topology_label(world: &World) -> Option<&'static str> {
    let ids: Vec<BrokerId> = world.nodes.keys().copied().collect();
    let are_connected = |one: BrokerId, other: BrokerId| {
        !world.network.is_cut(one, other) && !world.network.is_cut(other, one)
    };
    let neighbours = |one: BrokerId| {
        ids.iter().copied().filter(move |other| *other != one && are_connected(one, *other))
    };
    if ids.iter().all(|id| neighbours(*id).count() == ids.len() - 1) {
        return None;
    }

    // The side of the first broker has all that it reaches, also through others.
    let mut side = BTreeSet::from([ids[0]]);
    let mut next = vec![ids[0]];
    while let Some(id) = next.pop() {
        for other in neighbours(id) {
            if side.insert(other) {
                next.push(other);
            }
        }
    }
    if side.len() < ids.len() {
        let is_one_alone = ids.iter().any(|id| neighbours(*id).count() == 0);
        return Some(if is_one_alone { "one broker apart" } else { "two sides apart" });
    }

    let is_bridge = |id: &BrokerId| neighbours(*id).count() == ids.len() - 1;
    match ids.iter().filter(|id| is_bridge(id)).count() {
        1 => Some("sides with a bridge"),
        0 if ids.iter().all(|id| neighbours(*id).count() == 2) => Some("rings"),
        _ => Some("other gaps"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use kafkarium_base::config::Timing;

    #[test]
    fn each_shape_is_drawn_and_known_by_its_cuts() {
        let mut seen = BTreeSet::new();
        for seed in 0..200 {
            let mut rng = Prng::new(seed);
            let mut world =
                World::new(seed, 3 + i32::try_from(seed % 3).expect("small"), Timing::Lab);
            let ids: Vec<BrokerId> = world.nodes.keys().copied().collect();
            assert_eq!(topology_label(&world), None);
            for (one, other) in random_links_to_cut(&mut rng, &ids) {
                world.network.set_cut(one, other, true);
            }
            seen.insert(topology_label(&world));
        }
        let named = ["one broker apart", "two sides apart", "sides with a bridge", "rings"];
        assert!(named.iter().all(|shape| seen.contains(&Some(*shape))), "{seen:?}");
        assert!(!seen.contains(&Some("other gaps")), "{seen:?}");
    }

    #[test]
    fn two_disconnected_sides_of_five_are_recognized() {
        let mut world = World::new(1, 5, Timing::Lab);
        for (one, other) in [(1, 3), (1, 4), (1, 5), (2, 3), (2, 4), (2, 5)] {
            world.network.set_cut(BrokerId(one), BrokerId(other), true);
        }
        assert_eq!(topology_label(&world), Some("two sides apart"));
        world.network.set_cut(BrokerId(1), BrokerId(2), true);
        assert_eq!(topology_label(&world), Some("one broker apart"));
        world.network.heal();
        world.network.set_cut(BrokerId(1), BrokerId(2), true);
        assert_eq!(topology_label(&world), Some("other gaps"));
    }
}
