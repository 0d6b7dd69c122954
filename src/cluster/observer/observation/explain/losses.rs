//! Explains a loss of acknowledged records: the election that caused it, why the new leader lacked
//! the records, where they were, and whether a replica still has them.
//!
//! Invariant: a loss is among the effects of its fault, however old it is.

use super::super::event_ring::ClusterEvent;
use super::super::losses::{Loss, LostRange, PartitionLoss};
use super::super::partition::ObservedPartition;
use super::super::partitions::handovers::{HandoverCause, HandoverElection};
use super::{Explainer, STEPS_MAX, observed_step};
use kafkarium_base::format::{format_counted_noun, format_thousands};
use kafkarium_command::quote_word;
use kafkarium_engine::observe::CausalEventId;
use kafkarium_protocol::ids::BrokerId;
use kafkarium_view::accounts::{LostOffsets, format_losses};
use kafkarium_view::assessment::format_nodes;
use kafkarium_view::{
    CausalExplanation, CausalExplanationStep, ExplanationSubject, LostRecords, Measured,
    TimelineEventKind as Kind, epoch_at,
};
use std::iter::successors;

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

        insert_by_time(&mut explanation, self.newest_follower_steps());
        let faults = Vec::from_iter(self.faults_in(&explanation).iter().map(|fault| fault.event));
        insert_by_time(&mut explanation, self.outage_steps(&faults));

        let mut texts = Vec::from_iter(describe_offsets(&lost.partitions));
        texts.push(describe_rule(lost));
        texts.extend(loss.and_then(|loss| self.describe_remains(loss.ranges.iter())));
        if lost.earlier > 0 {
            let earlier = format_counted_noun(lost.earlier, "record");
            texts.push(format!("Earlier elections have lost {earlier}."));
        }
        let steps = texts.into_iter().map(|text| self.present_step(Kind::RecordsLost, text));
        explanation.steps.extend(steps);
        explanation
    }

    /// Adds the records that the faults in an explanation have lost, unless it is about a loss
    /// already.
    pub(super) fn add_losses_of_faults(
        &self,
        about: &ExplanationSubject,
        explanation: &mut CausalExplanation,
    ) {
        let is_about_loss = explanation.steps.iter().any(|step| step.kind == Kind::RecordsLost);
        let only = match about {
            _ if is_about_loss => return,
            ExplanationSubject::Headline | ExplanationSubject::Broker(_) => None,
            ExplanationSubject::Partition(name) => Some((&*name.topic, name.partition)),
            _ => return,
        };
        let (Some(loss), Some(lost)) = (self.losses.newest(), self.health.lost_records()) else {
            return;
        };

        let faults = self.faults_in(explanation);
        let is_effect = |one: &&PartitionLoss| {
            only.is_none_or(|name| name == (one.offsets.topic.as_str(), one.offsets.partition))
                && self.follows_from(one.election, &faults)
        };
        let effects = loss.partitions.iter().chain(&loss.earlier_partitions).filter(is_effect);
        let offsets = Vec::from_iter(effects.map(|one| one.offsets.clone()));
        let Some(places) = describe_offsets(&offsets) else { return };

        // The followers and the rule are known for the first partition of the newest loss.
        let mut texts = vec![places];
        if loss.partitions.first().is_some_and(|first| is_effect(&first)) {
            insert_by_time(explanation, self.newest_follower_steps());
            texts.push(describe_rule(&lost));
        }

        let is_listed = |range: &&LostRange| {
            let Some(partition) = self.partitions.get(range.partition) else { return false };
            offsets.iter().any(|one| {
                (one.partition, one.topic.as_str())
                    == (partition.id.partition, &*partition.name.topic)
                    && (one.first_offset..=one.last_offset).contains(&range.first_offset)
            })
        };
        texts.extend(self.describe_remains(loss.all_ranges().filter(is_listed)));
        let steps = texts.into_iter().map(|text| self.present_step(Kind::RecordsLost, text));
        insert_by_time(explanation, steps.collect());
    }

    /// Whether one of the faults is among the causes of an event.
    fn follows_from(&self, event: Option<CausalEventId>, faults: &[&ClusterEvent]) -> bool {
        let entry =
            |event: Option<CausalEventId>| self.events.entry_or_nearest_cause(event?).ok()?;
        let mut chain = successors(entry(event), |effect| entry(effect.cause)).take(STEPS_MAX);
        chain.any(|cause| faults.iter().any(|fault| fault.id == cause.id))
    }

    /// Why the followers lacked the records of the newest loss, in its first partition.
    fn newest_follower_steps(&self) -> Vec<CausalExplanationStep> {
        let steps = self.losses.newest().and_then(|loss| {
            let partition = self.partitions.get(loss.ranges.first()?.partition)?;
            Some(self.follower_steps(loss, loss.handover()?.election?, partition))
        });
        steps.unwrap_or_default()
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

    /// Which replica still has lost records, and the command that shows them. An attached cluster
    /// does not report that.
    fn describe_remains<'r>(
        &self,
        mut ranges: impl Iterator<Item = &'r LostRange>,
    ) -> Option<String> {
        if self.is_attached {
            return None;
        }

        let holder = ranges.find_map(|range| {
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

        Some(match holder {
            Some((name, broker)) if self.setup.can.faults => format!(
                "Broker {broker} still has lost records: xray {} --records shows them.",
                quote_word(&name.to_string())
            ),
            Some((_, broker)) => format!("Broker {broker} still has lost records."),
            None => "No replica has the lost records any more: they are gone.".to_owned(),
        })
    }
}

/// The count and the offsets of each partition, in a sentence; `None` without any.
fn describe_offsets(losses: &[LostOffsets]) -> Option<String> {
    let count: u64 = losses.iter().map(|loss| loss.records).sum();
    let places = format_losses(losses);
    match count {
        0 => None,
        1 => Some(format!("1 acknowledged record is lost: {places}.")),
        _ => {
            let count = format_thousands(count.cast_signed());
            Some(format!("{count} acknowledged records are lost: {places}."))
        }
    }
}

fn describe_rule(lost: &LostRecords) -> String {
    format!("The rule that allows it: {}.", lost.rule)
}

/// Inserts the steps that an explanation lacks, each after the observed ones that are not later.
fn insert_by_time(explanation: &mut CausalExplanation, steps: Vec<CausalExplanationStep>) {
    for step in steps {
        if !explanation.steps.contains(&step) {
            let is_earlier = |one: &CausalExplanationStep| !one.expected && one.at_ms <= step.at_ms;
            let index = explanation.steps.iter().rposition(is_earlier).map_or(0, |last| last + 1);
            explanation.steps.insert(index, step);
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
