//! Sequences of faults, where each waits for the effect of the one before. They cause changes of
//! leaders that are faster than replication.
//!
//! Invariant: each part is a fault of the nemesis, planned and removed like any other. A sequence
//! that makes no progress is dropped.

use crate::faults::SimFault;
use crate::faults::injector::FaultInjector;
use kafkarium_engine::controller::record::PartitionState;
use kafkarium_engine::observe::EventKind;
use kafkarium_protocol::ids::{BrokerId, PartitionId};

/// How long a phase's faults last at most without the next phase, in milliseconds.
const PHASE_MS: u64 = 5_000;

/// A scenario against one partition, and what it waits for.
#[derive(Debug, Clone)]
pub(crate) enum FaultScenario {
    /// Three leaders in a row, each with records that the next does not have (KIP-279): the second
    /// is cut off and killed when it has become the leader.
    DivergentTails { partition: PartitionId, first: BrokerId },
    /// A follower is cut off with records that its leader then loses. The leader leads again when
    /// it reconnects (KIP-320).
    StaleFollower {
        partition: PartitionId,
        leader: BrokerId,
        follower: BrokerId,
        phase: StaleFollowerPhase,
    },
}

/// The phases of [`FaultScenario::StaleFollower`].
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum StaleFollowerPhase {
    /// Waits for another leader.
    NewLeader,
    /// Waits for the old leader in the ISR.
    Isr,
    /// Waits until the old leader leads again.
    OldLeader,
}

impl FaultScenario {
    /// Begins a scenario, if three replicas are in sync.
    pub(crate) fn begin(
        injector: &mut FaultInjector,
        leader: BrokerId,
        partition: PartitionId,
        state: &PartitionState,
    ) -> Option<FaultScenario> {
        if state.isr.len() < 3 {
            return None;
        }
        let mut others = state.replicas.iter().copied().filter(|id| *id != leader);
        let next = others.next()?;
        let last = others.next()?;

        if injector.rng.chance(1, 2) {
            return Some(begin_divergent_tails(injector, partition, leader, next));
        }

        // If possible, the follower that is cut off is not a voter.
        let is_voter =
            |id: &BrokerId| injector.world.nodes[id].config.initial_voters.contains_key(id);
        let (follower, other) =
            if is_voter(&last) && !is_voter(&next) { (next, last) } else { (last, next) };
        Some(begin_stale_follower(injector, partition, leader, follower, other))
    }

    /// Handles an event. Returns whether the scenario is over.
    pub(crate) fn on_event(
        &mut self,
        injector: &mut FaultInjector,
        broker: BrokerId,
        event: &EventKind,
    ) -> bool {
        let is_new_leader_of = |wanted: PartitionId| match event {
            EventKind::BecameLeader { partition, .. } => *partition == wanted,
            _ => false,
        };

        match *self {
            FaultScenario::DivergentTails { partition, first } => {
                if is_new_leader_of(partition) && broker != first {
                    cut_off_and_kill(injector, broker);
                    return true;
                }
            }
            FaultScenario::StaleFollower { partition, leader, follower, ref mut phase } => {
                match *phase {
                    StaleFollowerPhase::NewLeader => {
                        if is_new_leader_of(partition) && broker != leader {
                            *phase = StaleFollowerPhase::Isr;
                        }
                    }
                    StaleFollowerPhase::Isr => {
                        if let EventKind::IsrChanged { partition: changed, isr, .. } = event
                            && *changed == partition
                            && isr.contains(&leader)
                            && isr.len() > 1
                        {
                            *phase = StaleFollowerPhase::OldLeader;
                            stop_current_leader(injector, partition, leader, broker);
                        }
                    }
                    StaleFollowerPhase::OldLeader => {
                        if is_new_leader_of(partition) && broker == leader {
                            reconnect_follower(injector, leader, follower);
                            return true;
                        }
                    }
                }
            }
        }
        false
    }
}

/// The next leader does not get the last records of this one; the third does. (They are not
/// committed.)
fn begin_divergent_tails(
    injector: &mut FaultInjector,
    partition: PartitionId,
    leader: BrokerId,
    next: BrokerId,
) -> FaultScenario {
    let at_ms = injector.random_ms(60, 500);
    injector.cut_one_way(0, leader, next, at_ms + 1);

    let recover_ms = at_ms + injector.random_ms(1_500, PHASE_MS);
    injector.kill_and_restart(at_ms * 1_000, leader, recover_ms);
    FaultScenario::DivergentTails { partition, first: leader }
}

/// Lets a new leader append records that reach no other broker, and then kills it.
fn cut_off_and_kill(injector: &mut FaultInjector, leader: BrokerId) {
    let end_ms = injector.random_ms(60, 700);
    for id in other_brokers(injector, leader) {
        injector.cut_one_way(0, leader, id, end_ms + 300);
    }

    let recover_ms = end_ms + injector.random_ms(700, 1_800);
    injector.kill_and_restart(end_ms * 1_000, leader, recover_ms);
}

/// A follower gets the last records of its leader, another does not. The first is then cut off, and
/// the leader restarts.
fn begin_stale_follower(
    injector: &mut FaultInjector,
    partition: PartitionId,
    leader: BrokerId,
    follower: BrokerId,
    other: BrokerId,
) -> FaultScenario {
    let at_ms = injector.random_ms(60, 500);
    injector.cut_one_way(0, leader, other, at_ms + 1);

    for id in other_brokers(injector, follower) {
        injector.cut_one_way(at_ms * 1_000, id, follower, PHASE_MS);
        injector.cut_one_way(at_ms * 1_000, follower, id, PHASE_MS);
    }

    let recover_ms = at_ms + injector.random_ms(50, 400);
    injector.kill_and_restart(at_ms * 1_000 + 500, leader, recover_ms);
    FaultScenario::StaleFollower {
        partition,
        leader,
        follower,
        phase: StaleFollowerPhase::NewLeader,
    }
}

/// Stops or kills the present leader.
fn stop_current_leader(
    injector: &mut FaultInjector,
    partition: PartitionId,
    successor: BrokerId,
    source: BrokerId,
) {
    let Some(state) = injector.partition_state(source, partition) else { return };
    let Some(leader) = state.leader.filter(|leader| *leader != successor) else { return };

    let at_ms = injector.random_ms(20, 300);
    let is_controlled = injector.rng.chance(2, 3);
    let fault = if is_controlled { SimFault::Stop(leader) } else { SimFault::Kill(leader) };
    let recover_ms = at_ms + injector.random_ms(1_500, 3_000);
    injector.schedule_with_recovery(at_ms * 1_000, fault, recover_ms, SimFault::Start(leader));
}

/// Reconnects the follower to its old leader first, and to the others a little later.
fn reconnect_follower(injector: &mut FaultInjector, leader: BrokerId, follower: BrokerId) {
    let at_ms = injector.random_ms(2, 60);
    let all_ms = at_ms + injector.random_ms(80, 400);
    injector.schedule_with_recovery(
        at_ms * 1_000,
        SimFault::HealOneWay(leader, follower),
        all_ms,
        SimFault::HealLinks,
    );
    injector.schedule_with_recovery(
        at_ms * 1_000,
        SimFault::HealOneWay(follower, leader),
        all_ms,
        SimFault::HealLinks,
    );
}

fn other_brokers(injector: &FaultInjector, broker: BrokerId) -> Vec<BrokerId> {
    injector.world.nodes.keys().copied().filter(|id| *id != broker).collect()
}
