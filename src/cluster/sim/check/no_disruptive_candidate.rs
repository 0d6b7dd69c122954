//! NoDisruptiveCandidate: a voter that was cut off from the majority does not raise the epoch, so
//! its return does not depose the leader (KIP-996: pre-votes).

use crate::check::InvariantViolation;
use crate::world::{SimProcessState, SimStepOutcome, World};
use kafkarium_base::time::Instant;
use kafkarium_engine::observe::{EventKind, QuorumRole};
use kafkarium_protocol::ids::BrokerId;
use std::collections::BTreeMap;

/// How long pre-votes can still arrive after links were cut, in milliseconds: longer than an
/// election timeout and the slowest message.
const GRACE_MS: u64 = 1_500;

/// Since when each voter reaches no majority.
#[derive(Debug, Clone, Default)]
pub(crate) struct PreVoteChecker {
    isolated_since: BTreeMap<BrokerId, Instant>,
    /// The directions that were cut at the last check.
    cuts: Vec<(BrokerId, BrokerId)>,
}

impl PreVoteChecker {
    /// Fails if a voter becomes a candidate after it has reached no majority for [`GRACE_MS`].
    pub(super) fn check(
        &mut self,
        world: &World,
        outcome: &SimStepOutcome,
    ) -> Result<(), InvariantViolation> {
        let candidate_epoch = outcome.events.iter().find_map(|event| match event.kind {
            EventKind::QuorumRole { to: QuorumRole::Candidate, epoch, .. } => Some(epoch),
            _ => None,
        });
        let has_started =
            outcome.events.iter().any(|event| matches!(event.kind, EventKind::Started { .. }));

        // Links, processes and disks change in events without a broker or client.
        if (outcome.stepped.is_some() || outcome.client.is_some())
            && candidate_epoch.is_none()
            && !has_started
        {
            return Ok(());
        }
        self.update_isolation(world);

        let (Some(id), Some(epoch)) = (outcome.stepped, candidate_epoch) else { return Ok(()) };
        let Some(since) = self.isolated_since.get(&id) else { return Ok(()) };
        if since.plus_millis(GRACE_MS) > world.now {
            return Ok(());
        }

        let what = format!(
            "broker {id} raises the epoch to {epoch}, and has reached no majority since {since}"
        );
        Err(InvariantViolation::new("NoDisruptiveCandidate", what))
    }

    /// Notes since when each voter is isolated. The time restarts when one of its links opens.
    fn update_isolation(&mut self, world: &World) {
        // A request and its response pass their directions at different times, so those need never
        // be open together.
        for (from, to) in self.cuts.drain(..).filter(|(from, to)| !world.network.is_cut(*from, *to))
        {
            self.isolated_since.remove(&from);
            self.isolated_since.remove(&to);
        }
        self.cuts.extend(
            world.network.faulty_links().filter(|(_, link)| link.is_cut).map(|(ends, _)| ends),
        );

        for (id, node) in &world.nodes {
            // A suspended voter has not received earlier pre-votes yet: its time begins when it
            // resumes.
            if node.power != SimProcessState::Suspended && is_isolated(world, *id) {
                self.isolated_since.entry(*id).or_insert(world.now);
            } else {
                self.isolated_since.remove(id);
            }
        }
    }
}

/// Whether a broker reaches, in both directions, too few other voters for a majority. A suspended
/// voter counts as reached: it responds when it resumes.
fn is_isolated(world: &World, id: BrokerId) -> bool {
    let Some(broker) = world.nodes[&id].broker.as_ref() else { return true };
    let voters = broker.quorum().voters();
    let reaches = |voter: &&BrokerId| {
        world.nodes.get(voter).is_some_and(|node| node.power != SimProcessState::Off)
            && !world.network.is_cut(id, **voter)
            && !world.network.is_cut(**voter, id)
    };
    let reached = voters.keys().filter(|voter| **voter != id).filter(reaches).count();
    reached < voters.len() / 2
}
