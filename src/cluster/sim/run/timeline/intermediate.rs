//! The states that a command passes through. A command runs to its end at once, so a lesson shows
//! it slowly from copies.
//!
//! Invariant: at most [`STATES_MAX`] copies are kept, and fewer of a cluster with many replicas.
//! They are evenly spread over the command's time.

use super::SimTimeline;
use super::checkpoints::copies_max;
use kafkarium_base::time::Instant;
use std::time::Duration;

/// Beyond this many copies, every second one is dropped.
const STATES_MAX: usize = 64;

/// The copies so far, and when the next one is due.
#[derive(Debug, Clone)]
pub(super) struct IntermediateStates {
    states: Vec<SimTimeline>,
    interval: Duration,
    next_at: Instant,
}

impl SimTimeline {
    /// Calls `run`, and returns copies of the states meanwhile, the oldest first, at least
    /// `interval` of virtual time apart. They are only for viewing: in them, the command never
    /// ends.
    pub fn with_intermediate_states(
        &mut self,
        interval: Duration,
        run: impl FnOnce(&mut SimTimeline),
    ) -> Vec<SimTimeline> {
        self.intermediate = Some(IntermediateStates {
            states: Vec::new(),
            interval,
            next_at: self.now() + interval,
        });
        run(self);
        self.intermediate.take().map(|kept| kept.states).unwrap_or_default()
    }

    /// Keeps a copy of this state if one is due.
    pub(super) fn keep_intermediate_state(&mut self) {
        let now = self.now();
        let Some(mut kept) = self.intermediate.take_if(|kept| now >= kept.next_at) else { return };

        if kept.states.len() >= copies_max(self.world(), STATES_MAX) {
            kept.states = kept.states.into_iter().step_by(2).collect();
            kept.interval *= 2;
        }
        kept.states.push(self.clone());
        kept.next_at = now + kept.interval;

        self.intermediate = Some(kept);
    }
}
