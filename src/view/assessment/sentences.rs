//! The words of a finding, and its JSON.
//!
//! Invariant: a sentence states only what the finding holds.

use super::{Finding, Problem, Remedy};
use crate::{
    AttachedClusterDataKind, BrokerId, BrokerState, NodeName, QuorumOutage, StaleLeader, UncleanElection,
    UnhealthyPartition,
};
use kafkarium_base::format::{format_counted_noun, format_duration};
use kafkarium_command::values::join_ids;
use serde::ser::{Serialize, SerializeMap, Serializer};

fn format_records(count: u64, noun: &str) -> String {
    format_counted_noun(usize::try_from(count).unwrap_or(usize::MAX), noun)
}

/// `broker 3`, or `brokers 3,4`.
fn format_ids(role: &str, ids: &[BrokerId]) -> String {
    format!("{role}{} {}", if ids.len() == 1 { "" } else { "s" }, join_ids(ids))
}

fn ids_of(nodes: &[NodeName]) -> Vec<BrokerId> {
    nodes.iter().map(|node| node.id).collect()
}

impl Finding {
    /// The problem, then its cause, then what ends it.
    pub fn sentences(&self) -> Vec<String> {
        if let Some(diagnosis) = self.any_diagnosis() {
            return diagnosis.sentences().collect();
        }
        let mut sentences = vec![self.symptom()];
        sentences.extend(self.reasons());
        sentences.extend(self.remedy_sentence());
        sentences
    }

    /// The problem in one sentence.
    pub fn symptom(&self) -> String {
        match &self.problem {
            Problem::NoResponse | Problem::NoBroker { .. } => "No broker answers.".to_owned(),
            Problem::RuleBroken(broken) => format!("{} does not hold: {}.", broken.rule, broken.what),
            Problem::RecordsLost(lost) => {
                format!("The cluster has lost {}.", format_records(lost.count, "acknowledged record"))
            }
            Problem::DiskLoss(loss) => format!(
                "{} {} records on broker {}.",
                loss.name,
                if loss.is_certain { "lacks" } else { "may lack" },
                loss.broker
            ),
            Problem::UncleanElection(UncleanElection { name, lost_offsets: 0, .. }) => {
                format!("{name} {} an unclean election.", if self.is_certain { "has had" } else { "may have had" })
            }
            Problem::UncleanElection(election) => format!("{} lost records in an unclean election.", election.name),
            Problem::NoController { .. } if self.is_certain => "There is no controller.".to_owned(),
            Problem::NoController { .. } => "No controller answers.".to_owned(),
            Problem::NodeDown { node, state: BrokerState::Silent { reason }, .. } => {
                format!("{node:#} does not answer: {reason}.")
            }
            Problem::NodeDown { node, state, .. } => format!("{node:#} is down: {}.", state.description()),
            Problem::NotServing { node, is_fenced: true } => format!("{node:#} is fenced."),
            Problem::NotServing { node, .. } if self.is_certain => format!("{node:#} is starting."),
            Problem::NotServing { node, .. } => format!("{node:#} has not answered yet."),
            Problem::NoLeader { partition, .. } => format!("{} has no leader.", partition.name),
            Problem::StaleLeader(StaleLeader { name, broker }) => {
                format!("Broker {broker} still acts as the leader of {name}.")
            }
            Problem::CatchingUp(one) if self.is_certain => {
                format!("Broker {} is back, and fetches what it missed.", one.broker)
            }
            Problem::CatchingUp(one) => format!("Broker {} is back, and has to fetch what it missed.", one.broker),
            Problem::Stalled { count, .. } => format!("{}: acks=all waits.", count.with_verb("stalls", "stall")),
            Problem::UnderReplicated { count, .. } if !self.is_certain => {
                format!("{} under-replicated in the metadata of one broker.", count.with_verb("is", "are"))
            }
            Problem::UnderReplicated { count, .. } => format!("{} under-replicated.", count.with_verb("is", "are")),
            Problem::Reassigning(count) => {
                format!("The controller reassigns {}.", format_counted_noun(*count as usize, "partition"))
            }
            Problem::Diagnosed(diagnosis) => diagnosis.symptom.clone(),
            Problem::GroupLag(lagging) => lagging.diagnosis.symptom.clone(),
            Problem::GroupStuck(stuck) => format!(
                "{} has committed nothing in {} for {}.",
                stuck.name,
                stuck.partition,
                format_duration(stuck.stalled_ms / 1_000 * 1_000)
            ),
            Problem::CommitIntervalUnknown { group, records } => {
                format!("{group} has not committed {} yet.", format_records(*records, "record"))
            }
            Problem::NotObserved(AttachedClusterDataKind::Quorum) => "The state of the quorum is unknown.".to_owned(),
            Problem::NotObserved(kind) => format!("The state of the {} is unknown.", kind.label()),
        }
    }

    /// The cause and further effects, a sentence each.
    pub fn reasons(&self) -> Vec<String> {
        let reason = match &self.problem {
            Problem::NoLeader { partition, .. } => return self.leaderless_reasons(partition),
            Problem::NoController { election, .. } => {
                return vec![quorum_reason(election.as_ref()), "No partition can get a new leader.".to_owned()];
            }
            Problem::RecordsLost(lost) => {
                format!("The first is offset {} of {}: {}.", lost.first_offset, lost.name, lost.rule)
            }
            Problem::DiskLoss(loss) => format!("Broker {}'s disk is damaged.", loss.broker),
            Problem::UncleanElection(UncleanElection { leader, lost_offsets: 0, .. }) => {
                format!("Its leader {leader} was last seen out of sync.")
            }
            Problem::UncleanElection(UncleanElection { leader, lost_offsets, .. }) => format!(
                "Its new leader {leader} lacked at least {}.",
                format_records(*lost_offsets, "committed offset")
            ),
            Problem::NotServing { is_fenced: true, .. } => {
                "It runs, but the controller lets it lead no partition.".to_owned()
            }
            Problem::StaleLeader(_) => "It is replaced, so records that it accepts with acks=1 can be lost.".to_owned(),
            Problem::CommitIntervalUnknown { .. } => {
                "Its commit interval is not known yet: `status --why --for 2m` observes it.".to_owned()
            }
            _ => return Vec::new(),
        };
        vec![reason]
    }

    fn leaderless_reasons(&self, partition: &UnhealthyPartition) -> Vec<String> {
        let candidates = &partition.candidates;
        let replicas = [&candidates.eligible[..], &candidates.ineligible].concat();
        let mut reasons = vec![match (&self.remedy, &replicas[..]) {
            (Remedy::Wait, _) if self.cause.is_some() => {
                "An eligible replica runs, but no controller can elect it.".to_owned()
            }
            (Remedy::Wait, _) => "The controller has yet to elect one.".to_owned(),
            (Remedy::Start(_), [only]) => format!("It has only one replica, on broker {only}."),
            _ if candidates.eligible.is_empty() => "No replica is known to have every record.".to_owned(),
            _ => format!("Only {} can have every record.", format_ids("broker", &candidates.eligible)),
        }];
        if matches!(self.remedy, Remedy::Start(_))
            && !candidates.eligible.is_empty()
            && !candidates.ineligible.is_empty()
        {
            reasons.push(format!(
                "Only an unclean election can choose {}, and it can lose records.",
                format_ids("broker", &candidates.ineligible)
            ));
        }
        if &*partition.name.topic == "__consumer_offsets" {
            reasons.push("Its groups have no coordinator, so they cannot join or commit.".to_owned());
            reasons.extend(
                (replicas.len() == 1)
                    .then(|| "offsets.topic.replication.factor was 1, and `reassign` adds replicas.".to_owned()),
            );
        }
        reasons
    }

    /// What ends the problem, if an operator has to act.
    pub fn remedy_sentence(&self) -> Option<String> {
        match &self.remedy {
            Remedy::None | Remedy::Wait => None,
            Remedy::Start(nodes) => {
                let role = if nodes.iter().all(|node| node.is_dedicated_controller) { "controller" } else { "broker" };
                Some(format!("Bring {} back.", format_ids(role, &ids_of(nodes))))
            }
            Remedy::ElectUnclean(name) => Some(format!("`elect unclean {name}` ends it, and can lose records.")),
        }
    }
}

fn quorum_reason(election: Option<&QuorumOutage>) -> String {
    match election {
        None => "The brokers name no leader of the quorum, which needs a majority of its voters.".to_owned(),
        Some(QuorumOutage { up: 0, voters: 1, .. }) => "The only voter of the quorum is down.".to_owned(),
        Some(QuorumOutage { up, voters, needed, .. }) if up < needed => {
            format!("The quorum needs a majority of {needed}, and has {up} of its {voters} voters.")
        }
        Some(QuorumOutage { reachable, needed, .. }) if reachable < needed => {
            "No majority of the voters is connected.".to_owned()
        }
        Some(QuorumOutage { cut_off: Some((leader, _)), .. }) => {
            format!("The quorum's leader {leader} reaches no majority of the voters.")
        }
        Some(_) => "The voters have not elected one yet.".to_owned(),
    }
}

impl Serialize for Remedy {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let action = match self {
            Remedy::None => return serializer.serialize_none(),
            Remedy::Wait => "wait",
            Remedy::Start(_) => "start",
            Remedy::ElectUnclean(_) => "elect_unclean",
        };
        let mut map = serializer.serialize_map(None)?;
        map.serialize_entry("action", action)?;
        match self {
            Remedy::Start(nodes) => map.serialize_entry("nodes", &ids_of(nodes))?,
            Remedy::ElectUnclean(name) => map.serialize_entry("partition", &name.to_string())?,
            Remedy::None | Remedy::Wait => {}
        }
        map.end()
    }
}

impl Serialize for Finding {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let mut map = serializer.serialize_map(None)?;
        map.serialize_entry("kind", self.kind())?;
        map.serialize_entry("level", &self.level())?;
        map.serialize_entry("is_certain", &self.is_certain)?;
        map.serialize_entry("sentences", &self.sentences())?;
        map.serialize_entry("diagnosis", &self.any_diagnosis())?;
        map.serialize_entry("caused_by", &self.cause.as_ref().map(|cause| cause.kind()))?;
        map.serialize_entry("remedy", &self.remedy)?;
        map.end()
    }
}
