//! Explains the newest loss of acknowledged records: the election that caused it, why the new
//! leader lacked the records, and whether a replica still has them.

use super::super::event_ring::ClusterEvent;
use super::super::losses::Loss;
use super::super::partition::ObservedPartition;
use super::super::partitions::handovers::{HandoverCause, HandoverElection};
use super::{Explainer, observed_step};
use kafkarium_base::format::format_counted_noun;
use kafkarium_command::quote_word;
use kafkarium_protocol::ids::BrokerId;
use kafkarium_view::assessment::format_nodes;
use kafkarium_view::{
    CausalExplanation, CausalExplanationStep, LostRecords, Measured, TimelineEventKind as Kind,
    epoch_at,
};

/// Faults within this time count as one, such as those of one command. In milliseconds.
const SAME_MOMENT_MS: u64 = 300;

/// A follower, and the fault that kept it from fetching.
type Obstacle<'a> = (BrokerId, &'a ClusterEvent);

impl Explainer<'_> {
    pub(super) fn explain_loss(&self, lost: &LostRecords) -> CausalExplanation {
        let more = if lost.earlier > 0 { " more" } else { "" };
        let question = match lost.newest_count() {
            Measured::Current(1) => format!("Why is 1{more} acknowledged record lost?"),
            Measured::Current(count) => format!("Why are {count}{more} acknowledged records lost?"),
            _ => format!("Why are{more} acknowledged records lost?"),
        };

        // An older recording has only the cause that its timeline names.
        let loss = self.losses.newest();
        let election = loss.and_then(|loss| loss.handover()?.election);
        let event = match election {
            Some(election) => Some(election.event),
            None => {
                self.events.of_kind_since(Kind::RecordsLost, 0).last().and_then(|one| one.cause)
            }
        };
        let mut explanation = self.build_explanation(question, event, None);

        let partition = self.partitions.by_name(&lost.name.topic, lost.name.partition);
        if let (Some(loss), Some(election), Some(partition)) = (loss, election, partition) {
            for step in self.follower_steps(loss, election, partition) {
                if !explanation.steps.contains(&step) {
                    let index = explanation.steps.partition_point(|one| one.at_ms <= step.at_ms);
                    explanation.steps.insert(index, step);
                }
            }
        }

        let mut texts = vec![format!("The rule that allows it: {}.", lost.rule)];
        if !self.is_attached {
            texts.extend(loss.map(|loss| self.describe_remains(loss)));
        }
        if lost.earlier > 0 {
            let earlier = format_counted_noun(lost.earlier, "record");
            texts.push(format!("Earlier elections have lost {earlier}."));
        }
        let steps = texts.into_iter().map(|text| self.present_step(Kind::RecordsLost, text));
        explanation.steps.extend(steps);
        explanation
    }

    /// The faults that kept the records from the followers, and a sentence about them.
    fn follower_steps(
        &self,
        loss: &Loss,
        election: HandoverElection,
        partition: &ObservedPartition,
    ) -> Vec<CausalExplanationStep> {
        let HandoverElection { leader, former: Some(former), led_until_ms, .. } = election else {
            return Vec::new();
        };
        let faults = self.events.ongoing_at(led_until_ms);
        let followers = Vec::from_iter(partition.state.replicas.iter().filter(|id| **id != former));
        let find_obstacle = |id: &&BrokerId| {
            let fault = faults.iter().find(|fault| keeps_from_fetching(fault, former, **id))?;
            Some((**id, *fault))
        };
        let mut obstacles: Vec<Obstacle<'_>> = followers.iter().filter_map(find_obstacle).collect();

        // A follower whose fault began later than that of the new leader has some of the records.
        let of_leader = obstacles.iter().find(|(id, _)| *id == leader).map(|(_, one)| one.at_ms);
        if leader != former {
            obstacles
                .retain(|(_, one)| of_leader.is_some_and(|ms| one.at_ms <= ms + SAME_MOMENT_MS));
        }

        let is_replaced = loss.handover().is_some_and(|one| one.cause == HandoverCause::Replaced);
        let isolation = faults.iter().find(|fault| {
            fault.kind == Kind::LinkCut
                && fault.links.iter().any(|(from, to)| *from == former || *to == former)
        });
        let text = if followers.is_empty() {
            "The partition has no follower that could have had the records.".to_owned()
        } else if obstacles.len() == followers.len() {
            format!("No follower had the records: {}.", self.describe_obstacles(former, &obstacles))
        } else if leader == former {
            return Vec::new();
        } else if !obstacles.is_empty() {
            let reason = self.describe_obstacles(former, &obstacles);
            format!("The new leader {leader} did not have the records: {reason}.")
        } else if is_replaced && let Some(cut) = isolation {
            obstacles.push((former, cut));
            format!(
                "No follower had the records: they followed the new leader, while broker {former} \
                 was cut off and did not know of it."
            )
        } else {
            format!("The follower {leader} had not fetched the records from broker {former} yet.")
        };

        let mut steps = Vec::from_iter(obstacles.iter().map(|(_, fault)| self.event_step(fault)));
        steps.push(observed_step(election.at_ms, Kind::RecordsLost, text));
        steps
    }

    /// `broker 1 was cut off from brokers 2 and 3`, with a clause for each kind of fault.
    fn describe_obstacles(&self, former: BrokerId, obstacles: &[Obstacle<'_>]) -> String {
        let mut kinds = Vec::from_iter(obstacles.iter().map(|(_, fault)| fault.kind));
        kinds.sort();
        kinds.dedup();

        let clause = |kind: Kind| {
            let affected = obstacles.iter().filter(|(_, fault)| fault.kind == kind);
            let names = Vec::from_iter(affected.map(|(id, _)| self.brokers.name_of(*id)));
            let nodes = format_nodes(&names);
            let was = if names.len() == 1 { "was" } else { "were" };
            match kind {
                Kind::LinkCut => format!("broker {former} was cut off from {nodes}"),
                Kind::LinkSlow => format!("broker {former} had a slow link to {nodes}"),
                Kind::LinkLossy => {
                    format!("messages between broker {former} and {nodes} were lost")
                }
                Kind::DiskSlow => format!("{nodes} had a slow disk"),
                Kind::Suspended => format!("{nodes} {was} suspended"),
                Kind::BrokerStopped => format!("{nodes} {was} stopped"),
                Kind::BrokerStarting => format!("{nodes} {was} still starting"),
                _ => format!("{nodes} {was} down"),
            }
        };
        Vec::from_iter(kinds.into_iter().map(clause)).join(", and ")
    }

    /// Which replica still has lost records, and the command that shows them.
    fn describe_remains(&self, loss: &Loss) -> String {
        let holder = loss.ranges.iter().find_map(|range| {
            let partition = self.partitions.get(range.partition)?;
            let replica = partition.replica_reports.iter().find(|replica| {
                let offset = range.first_offset.max(replica.log_start);
                let is_same_record = match (range.leader_epoch, &replica.epochs) {
                    (Some(epoch), Some(epochs)) => epoch_at(epochs, offset) == Some(epoch),
                    _ => partition.end_shared_with_last_leader(replica) <= offset,
                };
                offset <= range.last_offset && offset < replica.log_end && is_same_record
            })?;
            Some((&partition.name, replica.broker))
        });

        match holder {
            Some((name, broker)) if self.setup.can.faults => format!(
                "Broker {broker} still has lost records: xray {} --records shows them.",
                quote_word(&name.to_string())
            ),
            Some((_, broker)) => format!("Broker {broker} still has lost records."),
            None => "No replica has the lost records any more: they are gone.".to_owned(),
        }
    }
}

/// Whether a fault keeps a follower from fetching the records of a leader, or delays that.
fn keeps_from_fetching(fault: &ClusterEvent, leader: BrokerId, follower: BrokerId) -> bool {
    match fault.kind {
        Kind::LinkCut | Kind::LinkSlow | Kind::LinkLossy => {
            fault.links.contains(&(leader, follower)) || fault.links.contains(&(follower, leader))
        }
        Kind::BrokerDied
        | Kind::BrokerStopped
        | Kind::BrokerStarting
        | Kind::Suspended
        | Kind::DiskSlow => fault.broker == Some(follower),
        _ => false,
    }
}
