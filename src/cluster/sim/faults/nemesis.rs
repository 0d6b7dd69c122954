//! Faults at critical moments: just after a vote, an election, a registration or a write. Random
//! faults would need a hundred thousand seeds for what these find in a few dozen.
//!
//! Invariants: each seed leaves out some kinds. The seed determines everything. A fault starts
//! after the step that triggered it, at a whole microsecond, so that the written plan repeats it
//! exactly. Every fault ends with the phase of faults, and is injected only if Kafka's contract
//! survives it.
//!
//! Not here: the choice of brokers (`faults/mod.rs`), and sequences of several faults
//! (`scenarios.rs`).

use crate::faults::injector::{FaultInjector, instant_after_micros};
use crate::faults::scenarios::FaultScenario;
use crate::faults::{FaultPlan, SimDiskFault, SimFault};
use crate::world::disk::DiskDamageKind;
use crate::world::{SimProcessState, SimStepOutcome, World};
use kafkarium_base::prng::Prng;
use kafkarium_base::time::Instant;
use kafkarium_engine::controller::record::PartitionState;
use kafkarium_engine::observe::{BrokerSnapshotScope, EventKind};
use kafkarium_protocol::ids::{BrokerId, LogId, PartitionId};

/// Which kinds of triggered faults a seed has.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
struct NemesisFaultKinds {
    /// A voter fails after its vote, before it knows the leader; another candidate has the same
    /// epoch.
    voters: bool,
    /// A broker that has just registered reaches the controller, but no other broker.
    new_brokers: bool,
    /// A follower's machine loses power just when its records were committed.
    power_losses: bool,
    /// A new leader is cut off from its followers, and soon fails.
    new_leaders: bool,
    /// A follower fails while it writes records to its disk.
    writers: bool,
    /// A leader fails while a replica outside the ISR has almost caught up, and its last high
    /// watermark is unknown.
    catching_up: bool,
    /// A replaced leader reaches the controller, but gets nothing from it.
    one_way_leaders: bool,
    /// The controller fails just after a decision.
    controllers: bool,
    /// Scenarios of several phases.
    scenarios: bool,
}

/// Injects faults at critical moments: just after a vote, an election, a registration or a write.
#[derive(Debug, Clone)]
pub(crate) struct Nemesis {
    rng: Prng,
    until: Instant,
    kinds: NemesisFaultKinds,
    /// The votes of the newest epoch with votes: voter and candidate.
    votes: Vec<(BrokerId, BrokerId)>,
    voting_epoch: i32,
    scenario: Option<FaultScenario>,
    /// When the next scenario may begin, or the next fault of some other kinds.
    cooldown_until: Instant,
    /// Draws the one voter per run that forgets a commit. Its own generator keeps the seed's other
    /// choices unchanged.
    vote_loss: Option<Prng>,
}

impl Nemesis {
    /// Draws the fault kinds of a seed; a third of the seeds have none. Independently, in an eighth
    /// a voter loses its vote.
    pub(crate) fn random(mut rng: Prng, mut vote_loss: Prng, until: Instant) -> Nemesis {
        let is_enabled = rng.chance(2, 3);
        let mut on = || is_enabled && rng.chance(1, 3);
        let kinds = NemesisFaultKinds {
            voters: on(),
            new_brokers: on(),
            power_losses: on(),
            new_leaders: on(),
            writers: on(),
            catching_up: on(),
            one_way_leaders: on(),
            controllers: on(),
            scenarios: on(),
        };

        let vote_loss = vote_loss.chance(1, 8).then_some(vote_loss);
        Nemesis {
            rng,
            until,
            kinds,
            votes: Vec::new(),
            voting_epoch: 0,
            scenario: None,
            cooldown_until: Instant::ZERO,
            vote_loss,
        }
    }

    /// Schedules the faults that the events of a step trigger, and adds them to the plan.
    pub(crate) fn on_step(
        &mut self,
        world: &mut World,
        plan: &mut FaultPlan,
        outcome: &SimStepOutcome,
    ) {
        let Some(broker) = outcome.stepped else { return };
        if world.now >= self.until {
            return;
        }

        for event in &outcome.events {
            let mut injector = FaultInjector { rng: &mut self.rng, world, plan, until: self.until };
            if let Some(scenario) = &mut self.scenario
                && scenario.on_event(&mut injector, broker, &event.kind)
            {
                self.scenario = None;
                self.cooldown_until = world.now.plus_millis(1_000);
                continue;
            }

            match event.kind {
                EventKind::Voted { epoch, candidate } if self.kinds.voters => {
                    if epoch > self.voting_epoch {
                        self.votes.clear();
                        self.voting_epoch = epoch;
                    }
                    if epoch == self.voting_epoch {
                        self.votes.push((broker, candidate));
                        inject_voter_restart(&mut injector, &mut self.votes);
                    }
                }
                EventKind::Registered { .. } if self.kinds.new_brokers => {
                    isolate_new_broker(&mut injector, broker)
                }
                EventKind::BecameLeader { partition, leader_epoch, .. }
                    if self.kinds.new_leaders && leader_epoch > 0 && self.scenario.is_none() =>
                {
                    maybe_kill_new_leader(&mut injector, broker, partition);
                }
                EventKind::LeaderElected { .. }
                | EventKind::IsrChanged { .. }
                | EventKind::TopicCreated { .. }
                    if self.kinds.controllers && injector.rng.chance(1, 12) =>
                {
                    let recover_ms = injector.rng.next_between(50, 3_000);
                    let at_us = injector.rng.next_between(0, 1_500);
                    injector.kill_and_restart(at_us, broker, recover_ms);
                }
                EventKind::Appended { partition, .. } => {
                    self.on_append(world, plan, broker, partition)
                }
                EventKind::MetadataCommitted { offset, .. } => {
                    let Some(rng) = &mut self.vote_loss else { continue };
                    let mut injector = FaultInjector { rng, world, plan, until: self.until };
                    if inject_vote_loss(&mut injector, broker, offset) {
                        self.vote_loss = None;
                    }
                }
                _ => {}
            }
        }
    }

    /// May begin one fault or scenario against a partition whose leader has just appended records.
    fn on_append(
        &mut self,
        world: &mut World,
        plan: &mut FaultPlan,
        leader: BrokerId,
        partition: PartitionId,
    ) {
        let NemesisFaultKinds {
            writers,
            power_losses,
            catching_up,
            one_way_leaders,
            scenarios,
            ..
        } = self.kinds;
        let is_cooled_down = world.now >= self.cooldown_until;
        let mut injector = FaultInjector { rng: &mut self.rng, world, plan, until: self.until };
        let Some(state) = injector.partition_state(leader, partition) else { return };

        if catching_up && is_cooled_down && state.isr.len() < state.replicas.len() {
            if kill_leader_during_follower_catch_up(&mut injector, leader, partition, &state) {
                self.cooldown_until = world.now.plus_millis(1_500);
            }
            return;
        }

        let followers: Vec<BrokerId> =
            state.replicas.iter().copied().filter(|id| *id != leader).collect();
        let Some(follower) = injector.rng.choose(&followers).copied() else { return };
        if power_losses && injector.rng.chance(1, 100) {
            let at_us = injector.rng.next_between(500, 30_000);
            let recover_ms = injector.rng.next_between(30, 400);
            injector.schedule_with_recovery(
                at_us,
                SimFault::PowerLoss(follower),
                recover_ms,
                SimFault::Start(follower),
            );
        } else if writers && injector.rng.chance(1, 400) {
            let at_us = injector.rng.next_between(60, 900);
            let recover_ms = injector.rng.next_between(20, 1_500);
            injector.kill_and_restart(at_us, follower, recover_ms);
        } else if one_way_leaders && is_cooled_down && injector.rng.chance(1, 60) {
            cut_leader_from_controller(&mut injector, leader);
            self.cooldown_until = world.now.plus_millis(4_000);
        } else if scenarios
            && is_cooled_down
            && self.scenario.is_none()
            && injector.rng.chance(1, 20)
        {
            self.scenario = FaultScenario::begin(&mut injector, leader, partition, &state);
            self.cooldown_until = world.now.plus_millis(6_000);
        } else if self.scenario.is_some() && is_cooled_down {
            // The next phase did not come in time.
            self.scenario = None;
        }
    }
}

/// Two candidates have the same epoch, and a voter has its vote for one of them on disk. The
/// elected candidate is cut off, and the voter restarts before the other candidate asks it again.
fn inject_voter_restart(injector: &mut FaultInjector, votes: &mut Vec<(BrokerId, BrokerId)>) {
    let candidates: Vec<BrokerId> = votes
        .iter()
        .filter(|(voter, candidate)| voter == candidate)
        .map(|(voter, _)| *voter)
        .collect();
    let Some((voter, elected)) = votes
        .iter()
        .copied()
        .find(|(voter, candidate)| voter != candidate && !candidates.contains(voter))
    else {
        return;
    };
    let Some(rival) = candidates.into_iter().find(|rival| *rival != elected) else { return };
    votes.clear();

    let end_ms = injector.rng.next_between(200, 500);
    injector.schedule_with_recovery(0, SimFault::Cut(elected, rival), end_ms, SimFault::HealLinks);
    injector.schedule_with_recovery(
        0,
        SimFault::CutOneWay(elected, voter),
        end_ms,
        SimFault::HealLinks,
    );

    let paused_ms = injector.rng.next_between(5, 9);
    injector.cut_one_way(0, rival, voter, paused_ms + 1);

    let end =
        if injector.rng.chance(1, 2) { SimFault::Kill(voter) } else { SimFault::PowerLoss(voter) };
    injector.schedule_with_recovery(4_000, end, paused_ms, SimFault::Start(voter));
}

/// A metadata record is committed, and the voters without it are a majority together with one that
/// forgets it. All brokers are killed, and that voter's disk is damaged. The brokers with the
/// record return last, or the old leader reaches only the voter that forgot, which cannot answer.
/// Returns whether this was done.
fn inject_vote_loss(injector: &mut FaultInjector, leader: BrokerId, committed: i64) -> bool {
    let world = &*injector.world;
    let Some(image) = world.nodes[&leader].broker.as_ref().map(|broker| broker.metadata_image())
    else {
        return false;
    };

    let has_all = |id: &BrokerId| {
        world.nodes[id].disk.log(LogId::METADATA).is_some_and(|log| log.end_offset >= committed)
    };
    let (with_record, without_record): (Vec<BrokerId>, Vec<BrokerId>) =
        image.voters.keys().copied().filter(|id| *id != leader).partition(has_all);
    let is_majority = without_record.len() + 1 > image.voters.len() / 2;
    let Some(&damaged_voter) = with_record.first() else { return false };
    if !is_majority || !injector.rng.chance(1, 8) {
        return false;
    }

    let position =
        u32::try_from(injector.rng.next_between(0, u64::from(u32::MAX))).expect("32 bits");
    let soon_ms = injector.random_ms(20, 300);
    let late_ms = injector.random_ms(1_000, 2_500);
    let is_cut_off = injector.rng.chance(1, 2);
    if is_cut_off {
        let reconnect_ms = injector.random_ms(4_000, 8_000);
        for id in &without_record {
            injector.cut_one_way(0, leader, *id, reconnect_ms);
        }
        injector.cut_one_way(0, damaged_voter, leader, reconnect_ms);
    }

    injector.schedule_with_recovery(0, SimFault::KillAll, soon_ms, SimFault::Start(damaged_voter));
    let damage =
        SimFault::Disk(damaged_voter, SimDiskFault::Damage(DiskDamageKind::Quorum, position));
    injector.schedule_with_recovery(
        0,
        damage,
        if is_cut_off { soon_ms } else { late_ms },
        SimFault::Start(leader),
    );

    let others: Vec<BrokerId> = injector
        .world
        .nodes
        .keys()
        .copied()
        .filter(|id| *id != leader && *id != damaged_voter)
        .collect();
    for id in others {
        let recover_ms = if with_record.contains(&id) { late_ms } else { soon_ms };
        let back = instant_after_micros(injector.world.now, recover_ms * 1_000).min(injector.until);
        injector.schedule(back, SimFault::Start(id));
    }
    true
}

/// In half of the cases, lets a broker that has just registered reach only the controller.
fn isolate_new_broker(injector: &mut FaultInjector, broker: BrokerId) {
    let Some(controller) = injector.controller() else { return };
    let others: Vec<BrokerId> = injector
        .world
        .nodes
        .keys()
        .copied()
        .filter(|id| *id != broker && *id != controller)
        .collect();
    if !injector.rng.chance(1, 2) {
        return;
    }

    let recover_ms = injector.rng.next_between(100, 1_500);
    for other in others {
        injector.schedule_with_recovery(
            0,
            SimFault::CutOneWay(broker, other),
            recover_ms,
            SimFault::HealLinks,
        );
    }
}

/// In a third of the cases, cuts a new leader off from some of its followers, and soon kills it.
fn maybe_kill_new_leader(injector: &mut FaultInjector, broker: BrokerId, partition: PartitionId) {
    if !injector.rng.chance(1, 3) {
        return;
    }

    let end_ms = injector.rng.next_between(20, 700);
    let Some(state) = injector.partition_state(broker, partition) else { return };
    for follower in state.replicas.into_iter().filter(|id| *id != broker) {
        if injector.rng.chance(2, 3) {
            injector.schedule_with_recovery(
                0,
                SimFault::CutOneWay(broker, follower),
                end_ms,
                SimFault::HealLinks,
            );
        }
    }

    let recover_ms = end_ms + injector.rng.next_between(500, 3_000);
    injector.kill_and_restart(end_ms * 1_000, broker, recover_ms);
}

/// If a replica outside the ISR has almost caught up, cuts the leader off from its successor and
/// kills it. Returns whether it did.
fn kill_leader_during_follower_catch_up(
    injector: &mut FaultInjector,
    leader: BrokerId,
    partition: PartitionId,
    state: &PartitionState,
) -> bool {
    let world = &*injector.world;
    let is_up = |id: &BrokerId| world.nodes[id].power == SimProcessState::On;
    let end = |id: &BrokerId| {
        world.nodes[id].disk.partition_log(partition).map_or(0, |log| log.end_offset)
    };
    let successor = state.isr.iter().copied().find(|id| *id != leader && is_up(id));
    let lagging = state.replicas.iter().copied().find(|id| !state.isr.contains(id) && is_up(id));
    let (Some(successor), Some(lagging)) = (successor, lagging) else { return false };

    let behind = end(&lagging);
    let own_end = end(&leader);
    if behind >= own_end || behind < high_watermark(world, successor, partition) {
        return false;
    }

    let at_us = injector.rng.next_between(300, 4_000);
    let recover_ms = injector.rng.next_between(1_500, 4_000);
    injector.schedule_with_recovery(
        0,
        SimFault::CutOneWay(leader, successor),
        recover_ms,
        SimFault::HealLinks,
    );
    injector.kill_and_restart(at_us, leader, recover_ms);
    true
}

/// A leader and the controller are cut off until the leader is replaced. Then the leader reaches
/// the controller, but still gets nothing.
fn cut_leader_from_controller(injector: &mut FaultInjector, leader: BrokerId) {
    let Some(controller) = injector.controller().filter(|controller| *controller != leader) else {
        return;
    };

    let reconnect_ms = injector.rng.next_between(650, 1_000);
    let end_ms = reconnect_ms + injector.rng.next_between(500, 1_800);
    injector.cut_one_way(0, leader, controller, reconnect_ms);
    injector.cut_one_way(0, controller, leader, end_ms);
}

fn high_watermark(world: &World, broker: BrokerId, partition: PartitionId) -> i64 {
    let node = &world.nodes[&broker];
    let scope =
        BrokerSnapshotScope { partitions: Some(vec![partition]), ..BrokerSnapshotScope::default() };
    let snapshot =
        node.broker.as_ref().and_then(|broker| broker.replica_manager().snapshot(&scope).pop());
    snapshot.map_or(i64::MAX, |replica| replica.high_watermark)
}
