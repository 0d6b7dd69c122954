//! Decides which broker gets which replica: pure functions of the present assignment, for commands
//! that move partitions and for their previews.
//!
//! Invariants: as few replicas as possible move; if the assignment is already as requested, none
//! does. A partition keeps its replication factor unless another one is requested. No two replicas
//! of a partition are placed in one rack while there is a rack without any. A replica on a broker
//! that is down stays unless its removal is requested. So does one on a cordoned broker, which gets
//! no new replica. Only explicit replicas redirect a move in progress.
//!
//! Not here: requests to a cluster (`admin::reassignment`).

mod balance;
mod plan;
#[cfg(test)]
mod property_tests;
#[cfg(test)]
mod tests;

pub use plan::{
    PartitionMove, ReassignmentPlan, THROTTLED_REPLICAS_BYTES_MAX, describe_cordons,
    format_kafka_reassign_flags, format_partition_names,
};

use crate::{
    BrokerSelector, Command, PartitionArg, ReassignCommand, ReassignOptions, TopicCommand,
};
use balance::{Drain, ReplicaBalancer};
use kafkarium_base::format::format_counted_noun;
use kafkarium_protocol::ids::BrokerId;
use std::collections::{BTreeMap, BTreeSet};
use std::iter;

/// The present state of a partition.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct CurrentPartitionPlacement {
    /// Its name.
    pub partition: PartitionArg,
    /// The replicas after the current moves, the preferred leader first.
    pub replicas: Vec<BrokerId>,
    /// The replicas that a move in progress adds. They are part of `replicas`.
    pub adding: Vec<BrokerId>,
    /// The replicas that a move in progress removes.
    pub removing: Vec<BrokerId>,
    pub in_sync: Vec<BrokerId>,
    pub leader: Option<BrokerId>,
    /// The size of a replica, in bytes, if it is known.
    pub size_bytes: Option<u64>,
}

impl CurrentPartitionPlacement {
    /// Whether a move is in progress.
    pub fn is_moving(&self) -> bool {
        !self.adding.is_empty() || !self.removing.is_empty()
    }

    /// The replicas without those that a move in progress adds, and with those that it removes.
    pub fn original_replicas(&self) -> Vec<BrokerId> {
        let staying = self.replicas.iter().filter(|broker| !self.adding.contains(broker));
        self.removing.iter().chain(staying).copied().collect()
    }

    /// Whether the preferred replica is in sync, and another one leads.
    fn has_other_leader(&self) -> bool {
        let preferred = self.replicas.first();
        self.leader.is_some()
            && self.leader.as_ref() != preferred
            && preferred.is_some_and(|preferred| self.in_sync.contains(preferred))
    }
}

/// The running brokers and the current replica assignment, from which moves are planned.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct ClusterReplicaPlacement {
    /// The running brokers, and their racks.
    pub brokers: BTreeMap<BrokerId, Option<String>>,
    /// Those of them whose log directories are all cordoned (KIP-1066).
    pub cordoned: BTreeSet<BrokerId>,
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

/// What a goal means for one partition.
enum Decision {
    /// It gets these replicas. It may have them already, or be moving to them.
    Assign(Vec<BrokerId>),
    /// It is left alone, because its move in progress has another target.
    MovesElsewhere,
    /// It is left alone, because the rack of a broker that is down is unknown.
    HasDeadBroker,
}

/// The partitions that a goal concerns.
type Decisions<'a> = Vec<(&'a CurrentPartitionPlacement, Decision)>;

/// Whether two lists hold the same brokers.
pub fn same_brokers(one: &[BrokerId], other: &[BrokerId]) -> bool {
    one.len() == other.len() && one.iter().all(|broker| other.contains(broker))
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

    /// The plan that reaches a wanted assignment.
    ///
    /// # Errors
    /// Why it is impossible.
    pub fn plan(
        &self,
        goal: &ReassignmentGoal<'_>,
        options: &ReassignOptions,
    ) -> Result<ReassignmentPlan, PlacementError> {
        let decisions = match goal {
            ReassignmentGoal::Spread { topics, over } => {
                self.plan_even_spread(topics, over.as_deref())?
            }
            ReassignmentGoal::Drain { brokers, only_leaders } => {
                self.plan_drain(brokers, *only_leaders)?
            }
            ReassignmentGoal::ReplicationFactor { topic, count } => {
                self.plan_replication_factor(topic, *count)?
            }
            ReassignmentGoal::Explicit { partitions, to } => self.plan_explicit(partitions, to)?,
        };

        let is_elected = |current: &CurrentPartitionPlacement| match goal {
            ReassignmentGoal::Spread { over, .. } => over.is_none(),
            ReassignmentGoal::Drain { brokers, .. } => {
                current.leader.is_some_and(|leader| brokers.contains(&leader))
            }
            _ => false,
        };
        let mut plan = ReassignmentPlan {
            may_redirect: matches!(goal, ReassignmentGoal::Explicit { .. }),
            cordoned: self.cordoned.clone(),
            ..ReassignmentPlan::default()
        };
        for (current, decision) in decisions {
            let name = || current.partition.clone();
            match decision {
                Decision::Assign(to) => {
                    if current.has_other_leader() && is_elected(current) {
                        plan.elections.push(name());
                    }
                    if current.replicas != to || current.is_moving() {
                        plan.moves.push(PartitionMove { current: current.clone(), to });
                    }
                }
                Decision::MovesElsewhere => plan.moving_elsewhere.push(name()),
                Decision::HasDeadBroker => plan.on_dead_brokers.push(name()),
            }
        }
        Ok(plan.with_options(options).with_detected_obstacles(self))
    }

    /// Fails for a broker that neither runs nor has a replica.
    fn require_known(&self, brokers: &[BrokerId]) -> Result<(), PlacementError> {
        let holds = |id: &BrokerId| {
            let mut all = self.partitions.iter();
            all.any(|placed| placed.replicas.contains(id) || placed.removing.contains(id))
        };
        match brokers.iter().find(|id| !self.brokers.contains_key(id) && !holds(id)) {
            Some(unknown) => {
                Err(PlacementError::Impossible(format!("there is no broker {unknown}")))
            }
            None => Ok(()),
        }
    }

    /// The error for a goal that needs a new replica on a cordoned broker.
    fn cordon_error(&self, partition: &PartitionArg) -> PlacementError {
        let cordons = describe_cordons(&self.cordoned);
        PlacementError::Impossible(format!("{partition} cannot get its new replicas: {cordons}"))
    }

    fn plan_explicit(
        &self,
        partitions: &[PartitionArg],
        to: &[BrokerId],
    ) -> Result<Decisions<'_>, PlacementError> {
        self.require_known(to)?;
        if let Some((_, twice)) =
            to.iter().enumerate().find(|(index, id)| to[..*index].contains(id))
        {
            return Err(PlacementError::Impossible(format!(
                "broker {twice} is named twice, but can have only one replica of a partition"
            )));
        }

        let assign = |named: &PartitionArg| {
            let found = self.partitions.iter().find(|placed| placed.partition == *named);
            let placed = found.ok_or_else(|| PlacementError::UnknownPartition(named.clone()))?;

            let is_new = |id| !placed.replicas.contains(id) && !placed.removing.contains(id);
            if to.iter().any(|id| self.cordoned.contains(id) && is_new(id)) {
                return Err(self.cordon_error(named));
            }
            Ok((placed, Decision::Assign(to.to_vec())))
        };
        partitions.iter().map(assign).collect()
    }

    /// The replicas of each partition of `topics` after an even spread over the brokers of `over`.
    /// No topics means all topics, and no `over` all running brokers.
    fn plan_even_spread(
        &self,
        topics: &[String],
        over: Option<&[BrokerId]>,
    ) -> Result<Decisions<'_>, PlacementError> {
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
        }

        let has_racks = self.brokers.values().any(Option::is_some);
        let has_unknown_rack = |placed: &CurrentPartitionPlacement| {
            let stays = |broker: &&BrokerId| over.is_none_or(|over| over.contains(broker));
            has_racks
                && placed.replicas.iter().filter(stays).any(|id| !self.brokers.contains_key(id))
        };
        let unknown_racks = Vec::from_iter(current.iter().map(|placed| has_unknown_rack(placed)));
        let is_moving = Vec::from_iter(current.iter().map(|placed| placed.is_moving()));
        let mut spread = |frozen: &[bool]| {
            balancer.frozen = frozen.to_vec();
            if over.is_some() {
                balancer.move_to_allowed_brokers();
            }
            iter::zip(&mut balancer.frozen, &unknown_racks).for_each(|(one, more)| *one |= more);
            balancer.spread_across_racks();
            balancer.balance();
            balancer.assignments.clone()
        };

        // The other partitions are placed around the moves in progress. Such a move has another
        // target only if the result can still be improved by changing it.
        let assignments = spread(&is_moving);
        if let Some((placed, _)) =
            iter::zip(&current, &assignments).find(|(placed, to)| to.len() < placed.replicas.len())
        {
            return Err(self.cordon_error(&placed.partition));
        }
        let ideal = is_moving.contains(&true).then(|| spread(&vec![false; current.len()]));

        let decide = |(index, to): (usize, Vec<BrokerId>)| {
            let placed = current[index];
            let is_ideal = ideal.as_ref().is_none_or(|ideal| same_brokers(&ideal[index], &to));
            let decision = if placed.is_moving() && !is_ideal {
                Decision::MovesElsewhere
            } else if unknown_racks[index] && to == placed.replicas {
                Decision::HasDeadBroker
            } else {
                Decision::Assign(to)
            };
            (placed, decision)
        };
        Ok(assignments.into_iter().enumerate().map(decide).collect())
    }

    /// The new replicas of each partition on the drained `brokers`. The remaining replicas come
    /// first, so that one in sync can lead before any data is copied.
    fn plan_drain(
        &self,
        brokers: &[BrokerId],
        only_leaders: bool,
    ) -> Result<Decisions<'_>, PlacementError> {
        self.require_known(brokers)?;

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
            placed.replicas.iter().chain(&placed.removing).any(|replica| brokers.contains(replica))
        };

        let mut leader_counts = BTreeMap::new();
        for leader in
            all.iter().filter(|placed| !is_touched(placed)).filter_map(|placed| placed.leader)
        {
            *leader_counts.entry(leader).or_default() += 1;
        }

        let mut decisions = Decisions::new();
        for (index, current) in all.iter().copied().enumerate().filter(|(_, one)| is_touched(one)) {
            let drain = Drain { brokers, moves_replicas: !only_leaders };
            let to = balancer.replicas_after_drain(index, current, drain, &mut leader_counts);

            // The order of a move in progress matters only if it makes a drained broker the leader.
            let is_on_course = || {
                let is_drained_first = |replicas: &[BrokerId]| brokers.contains(&replicas[0]);
                same_brokers(&to, &current.replicas)
                    && (is_drained_first(&to) || !is_drained_first(&current.replicas))
            };
            if !current.is_moving() {
                decisions.push((current, Decision::Assign(to)));
            } else if !is_on_course() {
                decisions.push((current, Decision::MovesElsewhere));
            } else if !only_leaders {
                decisions.push((current, Decision::Assign(current.replicas.clone())));
            }
        }
        Ok(decisions)
    }

    fn plan_replication_factor(
        &self,
        topic: &str,
        wanted: usize,
    ) -> Result<Decisions<'_>, PlacementError> {
        self.topic_partitions(topic)?;

        let all: Vec<&CurrentPartitionPlacement> = self.partitions.iter().collect();
        let mut balancer = ReplicaBalancer::new(self, &all, self.brokers.keys().copied().collect());

        let mut placed = Vec::new();
        for (index, current) in
            all.iter().enumerate().filter(|(_, current)| current.partition.topic == topic)
        {
            if current.is_moving() {
                if current.replicas.len() != wanted {
                    placed.push((*current, Decision::MovesElsewhere));
                } else if current.original_replicas().len() != wanted {
                    placed.push((*current, Decision::Assign(current.replicas.clone())));
                }
                continue;
            }

            balancer.add_replicas(index, wanted);
            if balancer.assignments[index].len() < wanted {
                if wanted <= self.brokers.len() {
                    return Err(self.cordon_error(&current.partition));
                }

                let replicas = format_counted_noun(wanted, "replica");
                let brokers = format_counted_noun(self.brokers.len(), "broker");
                let run = if self.brokers.len() == 1 { "runs" } else { "run" };
                return Err(PlacementError::Impossible(format!(
                    "{replicas} need as many brokers, and {brokers} {run}"
                )));
            }

            balancer.remove_replicas(index, current, wanted);
            placed.push((*current, Decision::Assign(balancer.assignments[index].clone())));
        }
        Ok(placed)
    }
}
