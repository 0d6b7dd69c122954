//! Tests random runs with crashes, power losses, cut links, lost messages and slow disks: first for
//! safety, then, without faults, for liveness.

use super::world::{QuorumProcess, World};
use crate::testing::sweep_size;
use kafkarium_base::prng::Prng;
use kafkarium_protocol::ids::{BrokerId, DirectoryId};

/// Each seed omits some classes of faults, so that rare combinations occur.
struct SwarmConfig {
    crashes: bool,
    cuts: bool,
    one_way: bool,
    loss: bool,
    slow_disks: bool,
    snapshots: bool,
    wipes: bool,
    /// Voters skip pre-votes: safety must not depend on them.
    skips_pre_votes: bool,
    /// A response holds one batch.
    small_fetches: bool,
}

fn run_seed(seed: u64) -> World {
    let mut rng = Prng::new(seed);
    let mut flip = || rng.chance(1, 2);
    let swarm = SwarmConfig {
        crashes: flip(),
        cuts: flip(),
        one_way: flip(),
        loss: flip(),
        slow_disks: flip(),
        snapshots: flip(),
        wipes: flip(),
        skips_pre_votes: flip(),
        small_fetches: flip(),
    };
    let voters = [1, 2, 3, 3, 3, 5][usize::try_from(rng.next_below(6)).expect("an index")];
    let mut world = World::new(seed, voters, i32::from(rng.chance(1, 3)));
    if swarm.snapshots {
        world.config.metadata_snapshot_bytes = 600;
    }
    if swarm.small_fetches {
        world.fixture.fetch_max_bytes = 1;
    }
    world.start_all();
    for _ in 0..40 {
        inject_fault(&mut world, &swarm, &mut rng);
        if swarm.skips_pre_votes && rng.chance(1, 4) {
            start_competing_elections(&mut world, &swarm, &mut rng);
        }
        for _ in 0..rng.next_between(1, 3) {
            let leaders: Vec<_> =
                world.ids().into_iter().filter(|id| is_leader(&world, *id)).collect();
            for leader in leaders {
                world.write(leader);
            }
            world.advance(rng.next_between(1, 40));
        }
    }
    heal_and_check(&mut world);
    world
}

fn is_leader(world: &World, id: BrokerId) -> bool {
    world.nodes[&id].process.as_ref().is_some_and(|process| process.quorum.is_leader())
}

fn inject_fault(world: &mut World, swarm: &SwarmConfig, rng: &mut Prng) {
    let ids = world.ids();
    let a = *rng.choose(&ids).expect("there are brokers");
    let b = *rng.choose(&ids).expect("there are brokers");
    let is_up = world.is_up(a);
    match rng.next_below(9) {
        0 if swarm.crashes && is_up => world.power_loss(a),
        1 if swarm.crashes && is_up => world.kill(a),
        2 | 3 if !is_up => world.start(a),
        4 if swarm.cuts => {
            world.cut_links.insert((a, b));
            if !swarm.one_way {
                world.cut_links.insert((b, a));
            }
        }
        5 if swarm.cuts => world.isolate(a),
        6 => world.heal(),
        7 if swarm.loss => world.latency().loss_percent = rng.next_below(30),
        8 if swarm.slow_disks => world.latency().persist_us = rng.next_between(100, 40_000),
        _ if swarm.wipes => wipe_if_safe(world, a),
        _ => {}
    }
}

/// Two voters that cannot reach each other start elections at once. A voter whose vote is being
/// written, or was just written, loses power and restarts.
fn start_competing_elections(world: &mut World, swarm: &SwarmConfig, rng: &mut Prng) {
    let mut ids = world.ids();
    rng.shuffle(&mut ids);
    let can_be_candidate =
        |process: &QuorumProcess| process.quorum.is_voter() && !process.quorum.is_leader();
    let can = |id: &&BrokerId| world.nodes[*id].process.as_ref().is_some_and(can_be_candidate);
    let candidates: Vec<BrokerId> = ids.iter().filter(can).take(2).copied().collect();
    let [a, b] = candidates[..] else { return };
    if rng.chance(3, 4) {
        world.heal();
        world.cut_links.extend([(a, b), (b, a)]);
    }
    let start_election = |world: &mut World, id: BrokerId| {
        if world.nodes[&id].process.as_ref().is_some_and(can_be_candidate) {
            world.step(id, |process, cx| process.quorum.become_candidate(cx, "rash"));
        }
    };
    start_election(world, a);
    let is_later = rng.chance(1, 2);
    if !is_later {
        start_election(world, b);
    }
    ids.retain(|id| *id != b && *id != a);
    for victim in ids.into_iter().take(usize::try_from(rng.next_below(3)).expect("a count")) {
        world.advance(rng.next_between(0, 5));
        if rng.chance(1, 2) {
            // It does not learn of the new leader.
            world.cut_links.insert((a, victim));
        }
        if swarm.crashes && world.is_up(victim) {
            world.power_loss(victim);
            world.start(victim);
        } else if swarm.wipes {
            wipe_if_safe(world, victim);
        }
    }
    if is_later {
        start_election(world, b);
    }
    world.advance(rng.next_between(0, 40));
}

/// A wiped broker has lost its votes and records. The quorum tolerates one at a time: all other
/// voters are intact and know it, which the command `wipe` requires too.
fn wipe_if_safe(world: &mut World, id: BrokerId) {
    let is_intact = |other: BrokerId| {
        let Some(process) = &world.nodes[&other].process else { return false };
        let end = process.quorum.voters.last_change_offset().unwrap_or(0);
        let has_voter = |(voter, directory): (&BrokerId, &DirectoryId)| {
            world.nodes[voter].directory == *directory && world.nodes[voter].synced_end > end
        };
        process.quorum.voters().len() >= 3 && process.quorum.voters().iter().all(has_voter)
    };
    if world.ids().into_iter().all(is_intact) && world.quorum(id).is_voter() {
        world.power_loss(id);
        world.wipe(id);
        world.start(id);
    }
}

fn heal_and_check(world: &mut World) {
    world.heal();
    world.latency().persist_us = 3_000;
    world.start_all();
    world.run_until(10_000, "a leader is elected", |world| world.leader().is_some());
    // This may be an old leader that does not know of a newer epoch yet.
    world.advance(1_000);
    world.run_until(10_000, "a leader stays", |world| world.leader().is_some());
    let leader = world.leader().expect("it was just there");
    assert!(world.write(leader));
    let end = world.quorum(leader).log_end();
    world.run_until(5_000, "all brokers commit and vote", |world| {
        world.ids().iter().all(|id| world.quorum(*id).high_watermark() >= end)
            && world
                .quorum(leader)
                .voters()
                .iter()
                .all(|(id, directory)| world.nodes[id].directory == *directory)
    });
    world.check_log_matching();
    let image = &world.process(leader).image;
    for node in world.nodes.values() {
        let theirs = &node.process.as_ref().expect("it runs").image;
        assert!(
            theirs.end_offset != image.end_offset || theirs == image,
            "the same log gives the same image"
        );
    }
}

#[test]
#[ignore = "slow"]
fn random_runs_keep_all_invariants_and_recover() {
    for seed in (0..u64::from(sweep_size(400))).chain([12_855]) {
        let outcome = std::panic::catch_unwind(|| run_seed(seed));
        if let Err(panic) = outcome {
            eprintln!("seed {seed}");
            std::panic::resume_unwind(panic);
        }
    }
}

#[test]
fn a_seed_repeats_its_world_step_by_step() {
    let a = run_seed(7);
    let b = run_seed(7);
    assert_eq!((a.steps, a.now, &a.fixture.committed), (b.steps, b.now, &b.fixture.committed));
}
