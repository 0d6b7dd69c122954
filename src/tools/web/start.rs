//! The first screen: a small cluster as a scene, one button that breaks and heals it, and slow
//! motion for a failover.
//!
//! Invariant: it changes the cluster only by commands, so its link repeats the run.

use crate::messages::{KeyButton, StartScreen};
use kafkarium_command::parse_line;
use kafkarium_sim::interactive::{InteractiveSim, RunLink};
use kafkarium_view::{BrokerState, ClusterView, ViewTimeMode};

/// The controllers are dedicated, so the loss of two brokers shows `min.insync.replicas`, and not a
/// lost quorum.
const LINK: &str = "seed=7&dedicated-controllers=3&do=0+topic+create+orders+--assignment+2:3:1&\
                    do=0+produce+orders+--rate+3/s+--name+shop&\
                    do=2+consume+orders+--group+billing+--name+billing&screen=start";
/// How many times slower than real time a failover runs.
const SLOWDOWN: u32 = 8;
/// A failover that takes longer cannot end by itself, and continues in real time. In virtual
/// milliseconds.
const FAILOVER_MAX_MS: u64 = 1_500;
/// How long a new leader is shown slowly, in virtual milliseconds.
const NEW_LEADER_MS: u64 = 250;

/// The run that the page opens without a link.
pub(crate) fn link() -> RunLink {
    LINK.parse().expect("a valid link")
}

/// Whether the first screen has slowed the clock.
#[derive(Debug, Default)]
pub(crate) struct SlowMotion {
    is_on: bool,
}

impl SlowMotion {
    /// Changes the speed only when slow motion begins or ends, so the user's `speed` stays in
    /// between.
    pub(crate) fn set(&mut self, sim: &mut InteractiveSim, is_on: bool) {
        if std::mem::replace(&mut self.is_on, is_on) != is_on {
            let speed = 1.0 / f64::from(if is_on { SLOWDOWN } else { 1 });
            sim.execute(parse_line(&format!("speed {speed}")).expect("a valid command"));
        }
    }
}

/// Whether a partition of the scene is about to get a new leader, or has just got one.
pub(crate) fn is_failover(view: &ClusterView) -> bool {
    view.scene.iter().flat_map(|topic| &topic.partitions).any(|(partition, changed_ms)| {
        let is_lost =
            view.brokers.iter().filter(|card| Some(card.id) == partition.leader).any(|card| {
                let is_absent =
                    !card.state.is_responsive() && view.at_ms < card.since_ms + FAILOVER_MAX_MS;
                is_absent || card.fenced_at_ms.is_some_and(|at_ms| at_ms > view.at_ms)
            });
        is_lost || changed_ms.is_some_and(|at_ms| view.at_ms < at_ms + NEW_LEADER_MS)
    })
}

/// The button and the notice below the scene.
pub(crate) fn controls(view: &ClusterView, slow_motion: &SlowMotion) -> StartScreen {
    let is_live = matches!(view.clock, ViewTimeMode::Live { .. });
    let is_down = |state: &BrokerState| state.is_dead() || *state == BrokerState::Stopped;
    let down: Vec<_> =
        view.brokers.iter().filter(|card| is_down(&card.state)).map(|card| card.id).collect();
    let leader = view.partition_detail.as_ref().and_then(|partition| partition.leader);

    let button = match (&down[..], leader) {
        _ if !is_live => KeyButton::new("run", "Continue"),
        ([broker], _) => {
            KeyButton::new(format!("start {broker}"), format!("Start broker {broker} again"))
        }
        ([], Some(leader)) if view.faults.is_empty() => {
            KeyButton::new(format!("kill {leader}"), "Kill the leader")
        }
        _ => KeyButton::new("heal", "Heal everything"),
    };

    let clock_notice = match (is_live, slow_motion.is_on) {
        (false, _) => "Time is paused.".to_owned(),
        (true, true) => {
            format!("Slow motion: the failover runs {SLOWDOWN} times slower than in real time.")
        }
        (true, false) => String::new(),
    };

    let second_label = "Kill a second broker";
    let second_button = match leader {
        Some(leader) if is_live && down.len() == 1 && !down.contains(&leader) => {
            KeyButton::new(format!("kill {leader}"), second_label)
        }
        _ => KeyButton::disabled("", second_label),
    };

    StartScreen { button, second_button, clock_notice }
}
