//! ElectionSafety (`observer/rules/election_safety.rs`); and no voter of the quorum votes twice in
//! an epoch, also after restarts (Raft §5.2).
//!
//! A vote counts when it is synced on the voter's disk, because only then the voter responds.

use crate::check::InvariantViolation;
use crate::world::{SimStepOutcome, World};
use kafkarium_engine::observe::EventKind;
use kafkarium_observer::rules::election_safety::{ElectionSafetyChecker, RULE};
use kafkarium_protocol::ids::{BrokerId, DirectoryId};
use std::collections::BTreeMap;

/// The votes of so many epochs are kept in a run without an end.
const EPOCHS_RETAINED: i32 = 64;

/// Leaders and votes.
#[derive(Debug, Clone, Default)]
pub(crate) struct QuorumElectionChecker {
    leaders: ElectionSafetyChecker,
    /// The candidate of each directory in each epoch.
    votes: BTreeMap<(DirectoryId, i32), BrokerId>,
    /// Unsynced votes, by voter.
    unsynced_votes: BTreeMap<BrokerId, Vec<SimUnsyncedQuorumVote>>,
}

#[derive(Debug, Clone, Copy)]
struct SimUnsyncedQuorumVote {
    epoch: i32,
    candidate: BrokerId,
    /// The number of its write.
    step: u64,
}

impl QuorumElectionChecker {
    pub(super) fn check(
        &mut self,
        world: &World,
        outcome: &SimStepOutcome,
    ) -> Result<(), InvariantViolation> {
        let Some(broker) = outcome.stepped else { return Ok(()) };
        for event in &outcome.events {
            match event.kind {
                EventKind::Started { .. } => {
                    self.unsynced_votes.remove(&broker);
                }
                EventKind::Voted { epoch, candidate } => {
                    let vote = SimUnsyncedQuorumVote {
                        epoch,
                        candidate,
                        step: world.nodes[&broker].disk.last_ended_step(),
                    };
                    self.unsynced_votes.entry(broker).or_default().push(vote);
                }
                _ => self.leaders.check_event(broker, &event.kind)?,
            }
        }

        self.check_votes_persisted(world, broker)
    }

    /// Forgets the votes of old epochs.
    pub(super) fn forget_old_votes(&mut self) {
        let newest = self.votes.keys().map(|(_, epoch)| *epoch).max().unwrap_or(0);
        self.votes.retain(|(_, epoch), _| *epoch >= newest - EPOCHS_RETAINED);
    }

    fn check_votes_persisted(
        &mut self,
        world: &World,
        broker: BrokerId,
    ) -> Result<(), InvariantViolation> {
        let Some(waiting) = self.unsynced_votes.get_mut(&broker) else { return Ok(()) };
        let node = &world.nodes[&broker];
        let persisted = node.disk.last_persisted_step();
        let safe: Vec<SimUnsyncedQuorumVote> =
            waiting.extract_if(.., |vote| vote.step <= persisted).collect();

        for SimUnsyncedQuorumVote { epoch, candidate, .. } in safe {
            let first = *self.votes.entry((node.config.directory, epoch)).or_insert(candidate);
            if first != candidate {
                let what = format!(
                    "broker {broker} votes for {first} and for {candidate} in epoch {epoch}"
                );
                return Err(InvariantViolation::new(RULE, what));
            }
        }
        Ok(())
    }
}
