//! Decides which broker gets which replica: pure functions of the present assignment, for commands that move partitions and for their previews.
//!
//! Invariants: as few replicas as possible move; if the assignment is already as requested, none does. A partition keeps its replication factor
//! unless another one is requested. No two replicas of a partition are placed in one rack while there is a rack without any.
//!
//! Not here: requests to a cluster (`admin::moves`).

mod balance;
mod plan;
#[cfg(test)]
mod tests;

pub use plan::bytes;
pub use plan::{Move, Plan, reassign_options};

use super::language::values::count;
use super::language::{Command, Moving, Partition, ReassignCommand, TopicCommand, Who};
use crate::protocol::ids::BrokerId;
use crate::sorted::{SortedMap, SortedSet, Sorting};
use balance::Table;

/// The present state of a partition.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Placed {
    /// Its name.
    pub partition: Partition,
    /// The replicas after the current moves, the preferred leader first.
    pub replicas: Vec<BrokerId>,
    pub in_sync: Vec<BrokerId>,
    pub leader: Option<BrokerId>,
    /// The size of a replica, in bytes, if it is known.
    pub size_bytes: Option<u64>,
}

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Ground {
    /// The running brokers, and their racks.
    pub brokers: SortedMap<BrokerId, Option<String>>,
    /// Every partition, ordered by name.
    pub partitions: Vec<Placed>,
}

/// The wanted assignment.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Wish<'a> {
    /// Evenly over some brokers, or over all that run; no topics means all.
    Spread {
        topics: &'a [String],
        /// Only these brokers.
        over: Option<&'a [BrokerId]>,
    },
    /// No replicas on some brokers.
    Drain {
        brokers: &'a [BrokerId],
        /// Only leaders move.
        only_leaders: bool,
    },
    /// A replication factor.
    Copies { topic: &'a str, count: usize },
    /// These replicas.
    To { partitions: &'a [Partition], to: &'a [BrokerId] },
}

impl Wish<'_> {
    /// The assignment that a command wants; `None` if it moves nothing, or does not name the brokers yet.
    pub fn of(command: &Command) -> Option<(Wish<'_>, &Moving)> {
        let wish = match command {
            Command::Spread { topics, .. } => Wish::Spread { topics, over: None },
            Command::Drain { who: Who::Ids(brokers), leaders, .. } => Wish::Drain { brokers, only_leaders: *leaders },
            Command::Topic(TopicCommand::Replicate { name, replicas, .. }) => {
                Wish::Copies { topic: name, count: usize::from(*replicas) }
            }
            Command::Reassign(ReassignCommand::Topic { topics, to, .. }) => Wish::Spread { topics, over: Some(to) },
            Command::Reassign(ReassignCommand::Start { partitions, to, .. }) => Wish::To { partitions, to },
            _ => return None,
        };
        Some((wish, command.moving()?))
    }
}

impl Ground {
    fn of_topic(&self, name: &str) -> Result<Vec<&Placed>, String> {
        let held: Vec<&Placed> = self.partitions.iter().filter(|placed| placed.partition.topic == name).collect();
        if held.is_empty() { Err(format!("there is no topic {name}")) } else { Ok(held) }
    }

    /// The moves to a wanted assignment, if any.
    ///
    /// # Errors
    /// Why it is impossible.
    pub fn plan(&self, wish: &Wish<'_>) -> Result<Vec<Move>, String> {
        let placed: Vec<(&Placed, Vec<BrokerId>)> = match wish {
            Wish::Spread { topics, over } => self.spread(topics, *over)?,
            Wish::Drain { brokers, only_leaders } => self.drained(brokers, *only_leaders)?,
            Wish::Copies { topic, count } => self.with_copies(topic, *count)?,
            Wish::To { partitions, to } => {
                let holds = |id: &BrokerId| self.partitions.iter().any(|placed| placed.replicas.contains(id));
                if let Some(unknown) = to.iter().find(|id| !self.brokers.contains_key(id) && !holds(id)) {
                    return Err(format!("there is no broker {unknown}"));
                }
                if let Some((_, twice)) = to.iter().enumerate().find(|(place, id)| to[..*place].contains(id)) {
                    return Err(format!("broker {twice} is named twice: it can hold one copy"));
                }
                let find = |named: &Partition| {
                    let found = self.partitions.iter().find(|placed| placed.partition == *named);
                    found.map(|placed| (placed, to.to_vec())).ok_or_else(|| format!("there is no partition {named}"))
                };
                partitions.iter().map(find).collect::<Result<_, _>>()?
            }
        };
        let moves = placed.into_iter().filter(|(held, to)| held.replicas != *to);
        Ok(moves.map(|(held, to)| Move { held: held.clone(), to }).collect())
    }

    fn spread(&self, topics: &[String], over: Option<&[BrokerId]>) -> Result<Vec<(&Placed, Vec<BrokerId>)>, String> {
        let mut held: Vec<&Placed> = Vec::new();
        for name in topics {
            held.extend(self.of_topic(name)?);
        }
        if topics.is_empty() {
            held.extend(&self.partitions);
        }
        held.order_by(|a, b| a.partition.cmp(&b.partition));
        held.dedup_by(|a, b| a.partition == b.partition);
        let allowed: SortedSet<BrokerId> = match over {
            Some(over) => over.iter().copied().collect(),
            None => self.brokers.keys().copied().collect(),
        };
        if allowed.is_empty() {
            return Err("no broker runs".to_owned());
        }
        let mut table = Table::new(self, &held, allowed);
        if over.is_some() {
            let most = held.iter().max_by_key(|placed| placed.replicas.len());
            if let Some(most) = most.filter(|most| most.replicas.len() > table.allowed.len()) {
                let (replicas, brokers) = (count(most.replicas.len(), "replica"), count(table.allowed.len(), "broker"));
                let topic = &most.partition.topic;
                return Err(format!("{topic} has {replicas} of each partition: {brokers} cannot hold them"));
            }
            table.gather();
        }
        table.part_racks();
        table.even_out();
        Ok(held.into_iter().zip(table.places).collect())
    }

    /// In-sync replicas take over from drained leaders before data is copied: remaining replicas come first.
    fn drained(&self, brokers: &[BrokerId], only_leaders: bool) -> Result<Vec<(&Placed, Vec<BrokerId>)>, String> {
        let holds = |id: &BrokerId| self.partitions.iter().any(|placed| placed.replicas.contains(id));
        if let Some(unknown) = brokers.iter().find(|id| !self.brokers.contains_key(id) && !holds(id)) {
            return Err(format!("there is no broker {unknown}"));
        }
        let others: SortedSet<BrokerId> = self.brokers.keys().copied().filter(|id| !brokers.contains(id)).collect();
        if others.is_empty() {
            return Err("no other broker runs that could take over".to_owned());
        }
        let all: Vec<&Placed> = self.partitions.iter().collect();
        let mut table = Table::new(self, &all, others);
        let is_touched = |placed: &Placed| placed.replicas.iter().any(|replica| brokers.contains(replica));
        let mut leads = SortedMap::new();
        for leader in all.iter().filter(|placed| !is_touched(placed)).filter_map(|placed| placed.leader) {
            *leads.entry(leader).or_default() += 1;
        }
        let touched: Vec<usize> = (0..all.len()).filter(|place| is_touched(all[*place])).collect();
        let without = |place: usize| (all[place], table.without(place, all[place], !only_leaders, &mut leads));
        Ok(touched.into_iter().map(without).collect())
    }

    fn with_copies(&self, topic: &str, wanted: usize) -> Result<Vec<(&Placed, Vec<BrokerId>)>, String> {
        self.of_topic(topic)?;
        let all: Vec<&Placed> = self.partitions.iter().collect();
        let mut table = Table::new(self, &all, self.brokers.keys().copied().collect());
        let mut placed = Vec::new();
        for (place, held) in all.iter().enumerate().filter(|(_, held)| held.partition.topic == topic) {
            table.fill(place, wanted);
            if table.places[place].len() < wanted {
                let (replicas, brokers) = (count(wanted, "replica"), count(self.brokers.len(), "broker"));
                let run = if self.brokers.len() == 1 { "runs" } else { "run" };
                return Err(format!("{replicas} need as many brokers, and {brokers} {run}"));
            }
            table.thin_out(place, held, wanted);
            placed.push((*held, table.places[place].clone()));
        }
        Ok(placed)
    }
}
