//! Holds back the events of a controller's decisions until their records are committed.
//!
//! A controller reports a decision when it makes it, because a later controller may be the one that
//! commits it. Hosts pass the events of all brokers through one [`CommittedEventFilter`] before
//! anything shows them.

use crate::observe::{BrokerEvent, EventKind};
use kafkarium_protocol::ids::BrokerId;
use std::collections::VecDeque;

/// How many decisions wait for their commit at most. The oldest one is dropped for a further one.
const PENDING_MAX: usize = 10_000;

/// A decision whose records are in the log of one controller.
#[derive(Debug, Clone)]
struct PendingDecision {
    controller: BrokerId,
    epoch: i32,
    /// The offset after its last record.
    end_offset: i64,
    events: Vec<BrokerEvent>,
    /// How many events it has in all.
    event_count: usize,
}

/// What a commit means for a decision.
enum DecisionFate {
    Committed,
    Pending,
    /// The log of a later leader does not have its records.
    Replaced,
}

impl PendingDecision {
    /// `epochs` are those of the leader's log, each with its first offset.
    fn fate(&self, committed_end: i64, epochs: &[(i32, i64)]) -> DecisionFate {
        let Some((_, next_start)) = epochs.iter().find(|(epoch, _)| *epoch > self.epoch) else {
            let is_own_epoch = epochs.last().is_some_and(|(epoch, _)| *epoch == self.epoch);
            let is_committed = is_own_epoch && self.end_offset <= committed_end;
            return if is_committed { DecisionFate::Committed } else { DecisionFate::Pending };
        };

        // A leader commits all earlier records of its log with its first own one (Raft §5.4.2).
        let is_in_log =
            epochs.iter().any(|(epoch, _)| *epoch == self.epoch) && self.end_offset <= *next_start;
        if is_in_log { DecisionFate::Committed } else { DecisionFate::Replaced }
    }
}

/// Selects the state changes among the events of a cluster, and delays those of the controller
/// until their commit.
#[derive(Debug, Clone, Default)]
pub struct CommittedEventFilter {
    pending: VecDeque<PendingDecision>,
}

impl CommittedEventFilter {
    /// Takes the next event of a broker, and passes on the state changes that hold now. A delayed
    /// one gets the time of its commit.
    pub fn accept(&mut self, event: BrokerEvent, mut pass: impl FnMut(BrokerEvent)) {
        let reporter = event.id.broker;
        match event.kind {
            EventKind::DecisionAppended { epoch, end_offset, event_count } => {
                if self.pending.len() == PENDING_MAX {
                    self.pending.pop_front();
                }
                let events = Vec::with_capacity(event_count);
                self.pending.push_back(PendingDecision {
                    controller: reporter,
                    epoch,
                    end_offset,
                    events,
                    event_count,
                });
            }

            EventKind::MetadataCommitted { offset, ref epochs } => {
                for decision in std::mem::take(&mut self.pending) {
                    match decision.fate(offset, epochs) {
                        DecisionFate::Committed => {
                            for held in decision.events {
                                pass(BrokerEvent { at: event.at, ..held });
                            }
                        }
                        DecisionFate::Pending => self.pending.push_back(decision),
                        DecisionFate::Replaced => {}
                    }
                }
            }

            _ if !event.kind.is_state_change() => {}

            // The events of a decision follow its announcement, and are held until its commit.
            _ => match self.pending.iter_mut().rfind(|decision| decision.controller == reporter) {
                Some(decision) if decision.events.len() < decision.event_count => {
                    decision.events.push(event)
                }
                _ => pass(event),
            },
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::observe::CausalEventId;
    use kafkarium_base::time::Instant;

    /// The deleted topics that a filter reports, with their times. Each event has its index as its
    /// time.
    fn reported(events: Vec<(i32, EventKind)>) -> Vec<(String, u64)> {
        let mut filter = CommittedEventFilter::default();
        let mut passed = Vec::new();
        for (seq, (broker, kind)) in (0..).zip(events) {
            let id = CausalEventId { broker: BrokerId(broker), seq };
            filter.accept(
                BrokerEvent { id, cause: None, at: Instant::from_millis(seq), kind },
                |event| {
                    let EventKind::TopicDeleted { topic } = event.kind else {
                        panic!("{event:?} is no state change")
                    };
                    passed.push((topic, event.at.as_millis()));
                },
            );
        }
        passed
    }

    fn decision(end_offset: i64) -> (i32, EventKind) {
        (1, EventKind::DecisionAppended { epoch: 4, end_offset, event_count: 1 })
    }

    fn deleted(broker: i32, topic: &str) -> (i32, EventKind) {
        (broker, EventKind::TopicDeleted { topic: topic.to_owned() })
    }

    #[test]
    fn a_decision_is_reported_at_its_commit_and_delays_no_other_event() {
        let commit = |offset| (1, EventKind::MetadataCommitted { offset, epochs: vec![(4, 0)] });
        let events = vec![
            decision(10),
            deleted(2, "other"),
            deleted(1, "held"),
            deleted(1, "next"),
            commit(9),
            commit(10),
        ];
        assert_eq!(
            reported(events),
            [("other".to_owned(), 1), ("next".to_owned(), 3), ("held".to_owned(), 5)]
        );
    }

    #[test]
    fn a_later_controller_commits_only_the_decisions_in_its_log() {
        let commit =
            |offset| (2, EventKind::MetadataCommitted { offset, epochs: vec![(4, 0), (6, 10)] });
        let events = vec![
            decision(10),
            deleted(1, "copied"),
            decision(11),
            deleted(1, "lost"),
            commit(11),
            commit(12),
        ];
        assert_eq!(reported(events), [("copied".to_owned(), 4)]);
    }
}
