//! The last changes of a partition's leader, which explain why acknowledged records were lost.
//!
//! Invariant: the cause of a change is fixed when it happens, so later faults do not alter the
//! explanation of a loss.

use kafkarium_engine::observe::CausalEventId;
use kafkarium_protocol::ids::BrokerId;
use serde::{Deserialize, Serialize};
use std::cmp::Reverse;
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

/// The election behind a change of the leader.
#[derive(Debug, Clone, Copy, Serialize, Deserialize)]
pub(crate) struct HandoverElection {
    pub(crate) event: CausalEventId,
    pub(crate) at_ms: u64,
    pub(crate) leader: BrokerId,
    /// The last leader before, and when it failed or was replaced.
    pub(crate) former: Option<BrokerId>,
    pub(crate) led_until_ms: u64,
}

/// A change of a partition's leader.
#[derive(Debug, Clone, Copy, Serialize, Deserialize)]
pub(crate) struct Handover {
    leader_epoch: i32,
    pub(crate) cause: HandoverCause,
    /// `None` in older recordings.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) election: Option<HandoverElection>,
    /// The log end of the new leader; `None` until it has taken over.
    start: Option<i64>,
}

impl Handover {
    /// Whether the new leader had every committed record.
    pub(crate) fn is_clean(&self) -> bool {
        matches!(self.cause, HandoverCause::Replaced | HandoverCause::LeaderDied)
    }
}

/// The last changes of a partition's leader, the oldest first. Recorded states share them.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub(crate) struct Handovers(#[serde(with = "crate::once::option")] Option<Arc<Vec<Handover>>>);

impl Handovers {
    pub(crate) fn is_empty(&self) -> bool {
        self.0.is_none()
    }

    pub(crate) fn record_election(
        &mut self,
        leader_epoch: i32,
        cause: HandoverCause,
        election: Option<HandoverElection>,
    ) {
        let known = Arc::make_mut(self.0.get_or_insert_default());
        // A new controller can decide an epoch again that its predecessor has not committed.
        known.retain(|handover| handover.leader_epoch < leader_epoch);
        if known.len() == HANDOVERS_MAX {
            known.remove(0);
        }
        known.push(Handover { leader_epoch, cause, election, start: None });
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

    pub(crate) fn iter(&self) -> impl DoubleEndedIterator<Item = &Handover> + Clone {
        self.0.iter().flat_map(|known| known.iter())
    }

    /// The lowest offset above this one at which a leader has taken over.
    pub(crate) fn first_start_after(&self, offset: i64) -> Option<i64> {
        self.iter().filter_map(|handover| handover.start).filter(|start| *start > offset).min()
    }

    /// The change that has lost the record at an offset, which was written in `leader_epoch` if
    /// that is known.
    pub(crate) fn behind_loss(&self, offset: i64, leader_epoch: Option<i32>) -> Option<Handover> {
        let drops = |handover: &&Handover| handover.start.is_some_and(|start| start <= offset);
        let Some(leader_epoch) = leader_epoch else {
            // It is the first of those that have begun nearest below the record.
            return self.iter().filter(drops).min_by_key(|one| Reverse(one.start)).copied();
        };

        // Unless an unclean election has dropped the record, what counts is how its own leader has
        // ended. The loss can be found before the last leader has taken over.
        let later = self.iter().filter(|handover| handover.leader_epoch > leader_epoch);
        let next = later.clone().next()?;
        let pending = later.clone().next_back().filter(|last| last.start.is_none());
        let dropped_by = later.clone().find(drops).or(pending).unwrap_or(next);
        Some(if dropped_by.is_clean() && next.is_clean() { *next } else { *dropped_by })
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
            handovers.record_election(epoch, cause, None);
            handovers.record_start(epoch, start);
        }

        let cause = |epoch| handovers.behind_loss(69, Some(epoch)).map(|handover| handover.cause);
        assert_eq!(cause(0), Some(HandoverCause::Replaced));
        assert_eq!(cause(1), Some(HandoverCause::LeaderDied));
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
            handovers.record_election(epoch, cause, None);
            handovers.record_start(epoch, start);
        }

        let cause = |offset| handovers.behind_loss(offset, None).map(|handover| handover.cause);
        assert_eq!(cause(50), Some(HandoverCause::Replaced));
        assert_eq!(cause(90), Some(HandoverCause::LeaderDied));
        assert_eq!(cause(9), None);
    }
}
