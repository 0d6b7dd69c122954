//! The last changes of a partition's leader, which explain why acknowledged records were lost.
//!
//! Invariant: the cause of a change is fixed when it happens, so later faults do not alter the
//! explanation of a loss.

use serde::{Deserialize, Serialize};
use std::sync::Arc;

/// How many changes are kept.
const HANDOVERS_MAX: usize = 16;

/// Why a partition has a new leader.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum HandoverCause {
    /// The former leader was still running, or was stopped cleanly.
    Replaced,
    /// The process of the former leader had ended abruptly.
    LeaderDied,
    /// The new leader was neither in sync nor eligible.
    Unclean,
    /// No replica was eligible, and the last known leader returned.
    LastKnownLeader,
}

#[derive(Debug, Clone, Copy, Serialize, Deserialize)]
struct Handover {
    leader_epoch: i32,
    cause: HandoverCause,
    /// The log end of the new leader; `None` until it has taken over.
    start: Option<i64>,
}

/// The last changes of a partition's leader, the oldest first. Recorded states share them.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub(crate) struct Handovers(#[serde(with = "crate::once::option")] Option<Arc<Vec<Handover>>>);

impl Handovers {
    pub(crate) fn is_empty(&self) -> bool {
        self.0.is_none()
    }

    pub(crate) fn record_election(&mut self, leader_epoch: i32, cause: HandoverCause) {
        let known = Arc::make_mut(self.0.get_or_insert_default());
        if known.len() == HANDOVERS_MAX {
            known.remove(0);
        }
        known.push(Handover { leader_epoch, cause, start: None });
    }

    /// Notes the offset at which the winner of an election has taken over.
    pub(crate) fn record_start(&mut self, leader_epoch: i32, start: i64) {
        let known = self.0.as_mut().into_iter().flat_map(|known| Arc::make_mut(known).iter_mut());
        if let Some(handover) =
            known.filter(|handover| handover.leader_epoch <= leader_epoch).last()
        {
            handover.start.get_or_insert(start);
        }
    }

    /// The cause of the change that has lost the record at an offset: the first of those that have
    /// begun nearest below it.
    pub(crate) fn cause_of_loss(&self, offset: i64) -> Option<HandoverCause> {
        let known = self.0.as_deref()?.iter();
        let below = known.filter_map(|handover| {
            Some((handover.start.filter(|start| *start <= offset)?, handover.cause))
        });
        below.min_by_key(|(start, _)| offset - start).map(|(_, cause)| cause)
    }

    /// The same for a record of a known leader epoch. Unless an unclean election has dropped it,
    /// what counts is how its own leader has ended.
    pub(crate) fn cause_of_loss_in_epoch(
        &self,
        offset: i64,
        leader_epoch: i32,
    ) -> Option<HandoverCause> {
        let is_clean = |cause| matches!(cause, HandoverCause::Replaced | HandoverCause::LeaderDied);
        let mut later =
            self.0.as_deref()?.iter().filter(|handover| handover.leader_epoch > leader_epoch);
        let next = later.clone().next()?.cause;
        let dropped_by = later
            .find(|handover| handover.start.is_some_and(|start| start <= offset))
            .map_or(next, |handover| handover.cause);
        Some(if is_clean(dropped_by) && is_clean(next) { next } else { dropped_by })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_records_of_a_zombie_are_not_lost_by_the_death_of_its_successor() {
        let mut handovers = Handovers::default();
        for (epoch, cause, start) in
            [(1, HandoverCause::Replaced, 43), (2, HandoverCause::LeaderDied, 69)]
        {
            handovers.record_election(epoch, cause);
            handovers.record_start(epoch, start);
        }

        assert_eq!(handovers.cause_of_loss_in_epoch(69, 0), Some(HandoverCause::Replaced));
        assert_eq!(handovers.cause_of_loss_in_epoch(69, 1), Some(HandoverCause::LeaderDied));
    }

    #[test]
    fn a_later_fault_does_not_change_the_cause_of_a_loss() {
        let mut handovers = Handovers::default();
        for (epoch, cause, start) in [
            (1, HandoverCause::Unclean, 10),
            (2, HandoverCause::Replaced, 50),
            (3, HandoverCause::LeaderDied, 50),
            (4, HandoverCause::LeaderDied, 90),
        ] {
            handovers.record_election(epoch, cause);
            handovers.record_start(epoch, start);
        }

        assert_eq!(handovers.cause_of_loss(50), Some(HandoverCause::Replaced));
        assert_eq!(handovers.cause_of_loss(90), Some(HandoverCause::LeaderDied));
        assert_eq!(handovers.cause_of_loss(9), None);
    }
}
