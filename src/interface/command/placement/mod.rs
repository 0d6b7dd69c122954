//! Decides which broker gets which replica: pure functions of the present assignment, for commands
//! that move partitions and for their previews.
//!
//! Invariants: as few replicas as possible move; if the assignment is already as requested, none
//! does. A partition keeps its replication factor unless another one is requested. No two replicas
//! of a partition are placed in one rack while there is a rack without any.
//!
//! Not here: requests to a cluster (`admin::reassignment`).

mod balance;
mod plan;
#[cfg(test)]
mod tests;

pub use plan::{PartitionMove, ReassignmentPlan, format_kafka_reassign_flags};

use crate::{
    BrokerSelector, Command, PartitionArg, ReassignCommand, ReassignOptions, TopicCommand,
};
use balance::ReplicaBalancer;
use kafkarium_base::format::format_counted_noun;
use kafkarium_protocol::ids::BrokerId;
use std::collections::{BTreeMap, BTreeSet};

/// The present state of a partition.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct CurrentPartitionPlacement {
    /// Its name.
    pub partition: PartitionArg,
    /// The replicas after the current moves, the preferred leader first.
    pub replicas: Vec<BrokerId>,
    pub in_sync: Vec<BrokerId>,
    pub leader: Option<BrokerId>,
    /// The size of a replica, in bytes, if it is known.
    pub size_bytes: Option<u64>,
}

/// The running brokers and the current replica assignment, from which moves are planned.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct ClusterReplicaPlacement {
    /// The running brokers, and their racks.
    pub brokers: BTreeMap<BrokerId, Option<String>>,
    /// Every partition, ordered by name.
    pub partitions: Vec<CurrentPartitionPlacement>,
}

/// The wanted assignment.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ReassignmentGoal<'a> {
    /// Evenly over some brokers, or over all that run; no topics means all.
    Spread {
        topics: &'a [String],
        /// Only these brokers.
        over: Option<Vec<BrokerId>>,
    },
    /// No replicas on some brokers.
    Drain {
        brokers: &'a [BrokerId],
        /// Only leaders move.
        only_leaders: bool,
    },
    ReplicationFactor {
        topic: &'a str,
        count: usize,
    },
    /// These replicas.
    Explicit {
        partitions: &'a [PartitionArg],
        to: Vec<BrokerId>,
    },
}

impl ReassignmentGoal<'_> {
    /// The assignment that a command asks for. `None` if it moves nothing, or if its brokers are
    /// not resolved yet.
    pub fn from_command(command: &Command) -> Option<(ReassignmentGoal<'_>, &ReassignOptions)> {
        let ids_of = |to: &[BrokerSelector]| {
            Some(to.iter().map(BrokerSelector::ids).collect::<Option<Vec<_>>>()?.concat())
        };

        let goal = match command {
            Command::Spread { topics, .. } => ReassignmentGoal::Spread { topics, over: None },
            Command::Drain { who: BrokerSelector::Ids(brokers), leaders, .. } => {
                ReassignmentGoal::Drain { brokers, only_leaders: *leaders }
            }
            Command::Topic(TopicCommand::Replicate { name, replicas, .. }) => {
                ReassignmentGoal::ReplicationFactor { topic: name, count: usize::from(*replicas) }
            }
            Command::Reassign(ReassignCommand::Topic { topics, to, .. }) => {
                ReassignmentGoal::Spread { topics, over: Some(ids_of(to)?) }
            }
            Command::Reassign(ReassignCommand::Start { partitions, to, .. }) => {
                ReassignmentGoal::Explicit { partitions, to: ids_of(to)? }
            }
            _ => return None,
        };
        Some((goal, command.reassign_options()?))
    }
}

/// Why no moves can be planned.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum PlacementError {
    #[error("there is no topic {0}")]
    UnknownTopic(String),
    #[error("there is no partition {0}")]
    UnknownPartition(PartitionArg),
    /// The brokers cannot hold the replicas, for this reason.
    #[error("{0}")]
    Impossible(String),
}

impl ClusterReplicaPlacement {
    fn topic_partitions(
        &self,
        name: &str,
    ) -> Result<Vec<&CurrentPartitionPlacement>, PlacementError> {
        let current: Vec<&CurrentPartitionPlacement> =
            self.partitions.iter().filter(|placed| placed.partition.topic == name).collect();
        if current.is_empty() {
            Err(PlacementError::UnknownTopic(name.to_owned()))
        } else {
            Ok(current)
        }
    }

    /// The moves to a wanted assignment, if any.
    ///
    /// # Errors
    /// Why it is impossible.
    pub fn plan_moves(
        &self,
        goal: &ReassignmentGoal<'_>,
    ) -> Result<Vec<PartitionMove>, PlacementError> {
        let placed: Vec<(&CurrentPartitionPlacement, Vec<BrokerId>)> = match goal {
            ReassignmentGoal::Spread { topics, over } => {
                self.plan_even_spread(topics, over.as_deref())?
            }
            ReassignmentGoal::Drain { brokers, only_leaders } => {
                self.plan_drain(brokers, *only_leaders)?
            }
            ReassignmentGoal::ReplicationFactor { topic, count } => {
                self.plan_replication_factor(topic, *count)?
            }
            ReassignmentGoal::Explicit { partitions, to } => {
                let holds = |id: &BrokerId| {
                    self.partitions.iter().any(|placed| placed.replicas.contains(id))
                };
                if let Some(unknown) =
                    to.iter().find(|id| !self.brokers.contains_key(id) && !holds(id))
                {
                    return Err(PlacementError::Impossible(format!(
                        "there is no broker {unknown}"
                    )));
                }
                if let Some((_, twice)) =
                    to.iter().enumerate().find(|(index, id)| to[..*index].contains(id))
                {
                    return Err(PlacementError::Impossible(format!(
                        "broker {twice} is named twice, but can have only one replica of a partition"
                    )));
                }

                partitions
                    .iter()
                    .map(|named| {
                        let found =
                            self.partitions.iter().find(|placed| placed.partition == *named);
                        found
                            .map(|placed| (placed, to.clone()))
                            .ok_or_else(|| PlacementError::UnknownPartition(named.clone()))
                    })
                    .collect::<Result<_, _>>()?
            }
        };

        let moves = placed.into_iter().filter(|(current, to)| current.replicas != *to);
        Ok(moves.map(|(current, to)| PartitionMove { current: current.clone(), to }).collect())
    }

    /// The replicas of each partition of `topics` after an even spread over the brokers of `over`.
    /// No topics means all topics, and no `over` all running brokers.
    fn plan_even_spread(
        &self,
        topics: &[String],
        over: Option<&[BrokerId]>,
    ) -> Result<Vec<(&CurrentPartitionPlacement, Vec<BrokerId>)>, PlacementError> {
        let mut current: Vec<&CurrentPartitionPlacement> = Vec::new();
        for name in topics {
            current.extend(self.topic_partitions(name)?);
        }
        if topics.is_empty() {
            current.extend(&self.partitions);
        }
        current.sort_by(|a, b| a.partition.cmp(&b.partition));
        current.dedup_by(|a, b| a.partition == b.partition);

        let allowed: BTreeSet<BrokerId> = match over {
            Some(over) => over.iter().copied().collect(),
            None => self.brokers.keys().copied().collect(),
        };
        if allowed.is_empty() {
            return Err(PlacementError::Impossible("no broker runs".to_owned()));
        }

        let mut balancer = ReplicaBalancer::new(self, &current, allowed);
        if over.is_some() {
            let widest = current.iter().max_by_key(|placed| placed.replicas.len());
            if let Some(widest) =
                widest.filter(|widest| widest.replicas.len() > balancer.allowed.len())
            {
                let replicas = format_counted_noun(widest.replicas.len(), "replica");
                let brokers = format_counted_noun(balancer.allowed.len(), "broker");
                let topic = &widest.partition.topic;
                return Err(PlacementError::Impossible(format!(
                    "{topic} has {replicas} of each partition: {brokers} cannot hold them"
                )));
            }
            balancer.move_to_allowed_brokers();
        }

        balancer.spread_across_racks();
        balancer.balance();
        Ok(current.into_iter().zip(balancer.assignments).collect())
    }

    /// The new replicas of each partition on the drained `brokers`. The remaining replicas come
    /// first, so that one in sync can lead before any data is copied.
    fn plan_drain(
        &self,
        brokers: &[BrokerId],
        only_leaders: bool,
    ) -> Result<Vec<(&CurrentPartitionPlacement, Vec<BrokerId>)>, PlacementError> {
        let holds =
            |id: &BrokerId| self.partitions.iter().any(|placed| placed.replicas.contains(id));
        if let Some(unknown) =
            brokers.iter().find(|id| !self.brokers.contains_key(id) && !holds(id))
        {
            return Err(PlacementError::Impossible(format!("there is no broker {unknown}")));
        }

        let others: BTreeSet<BrokerId> =
            self.brokers.keys().copied().filter(|id| !brokers.contains(id)).collect();
        if others.is_empty() {
            return Err(PlacementError::Impossible(
                "no other broker runs that could take over".to_owned(),
            ));
        }

        let all: Vec<&CurrentPartitionPlacement> = self.partitions.iter().collect();
        let mut balancer = ReplicaBalancer::new(self, &all, others);
        let is_touched = |placed: &CurrentPartitionPlacement| {
            placed.replicas.iter().any(|replica| brokers.contains(replica))
        };

        let mut leader_counts = BTreeMap::new();
        for leader in
            all.iter().filter(|placed| !is_touched(placed)).filter_map(|placed| placed.leader)
        {
            *leader_counts.entry(leader).or_default() += 1;
        }

        let touched: Vec<usize> = (0..all.len()).filter(|index| is_touched(all[*index])).collect();
        Ok(touched
            .into_iter()
            .map(|index| {
                (
                    all[index],
                    balancer.replicas_after_drain(
                        index,
                        all[index],
                        !only_leaders,
                        &mut leader_counts,
                    ),
                )
            })
            .collect())
    }

    fn plan_replication_factor(
        &self,
        topic: &str,
        wanted: usize,
    ) -> Result<Vec<(&CurrentPartitionPlacement, Vec<BrokerId>)>, PlacementError> {
        self.topic_partitions(topic)?;

        let all: Vec<&CurrentPartitionPlacement> = self.partitions.iter().collect();
        let mut balancer = ReplicaBalancer::new(self, &all, self.brokers.keys().copied().collect());

        let mut placed = Vec::new();
        for (index, current) in
            all.iter().enumerate().filter(|(_, current)| current.partition.topic == topic)
        {
            balancer.add_replicas(index, wanted);
            if balancer.assignments[index].len() < wanted {
                let replicas = format_counted_noun(wanted, "replica");
                let brokers = format_counted_noun(self.brokers.len(), "broker");
                let run = if self.brokers.len() == 1 { "runs" } else { "run" };
                return Err(PlacementError::Impossible(format!(
                    "{replicas} need as many brokers, and {brokers} {run}"
                )));
            }

            balancer.remove_replicas(index, current, wanted);
            placed.push((*current, balancer.assignments[index].clone()));
        }
        Ok(placed)
    }
}
