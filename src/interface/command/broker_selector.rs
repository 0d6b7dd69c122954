//! BROKER: the brokers that a command applies to.
//!
//! Invariants: `FromStr` and `Display` are inverse. The words of a line are joined before parsing,
//! so `kill leader of orders-0` needs no quotes.
//!
//! Not here: the brokers that a selector means when the command runs (`selector_resolution.rs`).

use super::values::{PartitionArg, RackBrokersArg, join_ids, parse_broker_id, split_rack};
use crate::quoting::{phrase_word, split_phrase};
use kafkarium_protocol::ids::BrokerId;
use std::fmt;
use std::num::NonZeroUsize;
use std::str::FromStr;

/// The brokers that a command applies to: by id, or by their role when the command runs.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum BrokerSelector {
    /// By id: `2`, `1 3`, `1,3`. At least one, each once.
    Ids(Vec<BrokerId>),
    /// `leader of orders-0`: its leader when the command runs.
    LeaderOf(PartitionArg),
    /// `follower of orders-0`, `followers of orders-0`, `replica 2 of orders-0`.
    ReplicasOf(ReplicaSelector, PartitionArg),
    /// `nodes`: every broker and every dedicated controller.
    Nodes,
    /// `controller`: the active controller when the command runs.
    Controller,
    /// `controllers`: every voter of the metadata quorum.
    Controllers,
    /// `coordinator of NAME`: the coordinator of a group or a transactional id when the command
    /// runs.
    CoordinatorOf(String),
    /// `rack a`, `outside rack a`.
    Rack(RackBrokersArg),
    /// `killed` or `stopped`: every broker that does not run, however it went down.
    Killed,
    /// `suspended`: every broker that `suspend` has frozen.
    Suspended,
}

/// Some replicas of a partition.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ReplicaSelector {
    /// The first follower that runs. Those in the ISR come first.
    Follower,
    /// Every replica but the leader.
    Followers,
    /// A position in the list of replicas, counted from 1. A failover does not change its broker.
    Position(NonZeroUsize),
    /// The leader that the metadata names, also if it does not answer: see
    /// [`BrokerSelector::for_resume`].
    MetadataLeader,
}

impl fmt::Display for ReplicaSelector {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            ReplicaSelector::Follower => f.write_str("follower"),
            ReplicaSelector::Followers => f.write_str("followers"),
            ReplicaSelector::MetadataLeader => f.write_str("leader"),
            ReplicaSelector::Position(position) => write!(f, "replica {position}"),
        }
    }
}

impl BrokerSelector {
    /// Its brokers; `None` if it names them by their role.
    pub fn ids(&self) -> Option<&[BrokerId]> {
        match self {
            BrokerSelector::Ids(ids) => Some(ids),
            _ => None,
        }
    }

    /// The selector as `resume` interprets it. Other commands wait for the successor of a suspended
    /// leader, but `resume` needs that leader itself.
    #[must_use]
    pub fn for_resume(&self) -> BrokerSelector {
        match self {
            BrokerSelector::LeaderOf(partition) => {
                BrokerSelector::ReplicasOf(ReplicaSelector::MetadataLeader, partition.clone())
            }
            other => other.clone(),
        }
    }

    /// The broker, if the selector is exactly one id. That holds for `--broker` after
    /// [`resolve_selector`](crate::resolve_selector).
    pub fn single_id(&self) -> Option<BrokerId> {
        self.ids().filter(|ids| ids.len() == 1).map(|ids| ids[0])
    }
}

impl From<BrokerId> for BrokerSelector {
    fn from(id: BrokerId) -> BrokerSelector {
        BrokerSelector::Ids(vec![id])
    }
}

impl FromStr for BrokerSelector {
    type Err = String;
    /// Parses a rack, a role such as `leader of orders-0`, or a list of broker ids. An error shows
    /// how to write it.
    fn from_str(text: &str) -> Result<BrokerSelector, String> {
        let words = split_phrase(text);
        let words = Vec::from_iter(words.iter().map(String::as_str));
        if let Some((rack, [])) = split_rack(&words) {
            return Ok(BrokerSelector::Rack(rack));
        }

        match words.as_slice() {
            ["rack" | "outside", ..] => {
                Err("name one rack: write rack a, or outside rack a".to_owned())
            }
            [] => Err("the broker is missing: write 2, leader of orders-0, controller, rack a or \
                       killed"
                .to_owned()),
            ["controller"] => Ok(BrokerSelector::Controller),
            ["controllers"] => Ok(BrokerSelector::Controllers),
            ["killed" | "stopped"] => Ok(BrokerSelector::Killed),
            ["suspended"] => Ok(BrokerSelector::Suspended),
            ["nodes"] => Ok(BrokerSelector::Nodes),
            ["all"] | ["all", "brokers" | "nodes"] => Err(
                "`all` is not a broker: write nodes for all of them, killed for those that are \
                     down, or suspended, as in `kill nodes` and `start killed`"
                    .to_owned(),
            ),
            ["follower", "of", partition] => {
                Ok(BrokerSelector::ReplicasOf(ReplicaSelector::Follower, partition.parse()?))
            }
            ["followers", "of", partition] => {
                Ok(BrokerSelector::ReplicasOf(ReplicaSelector::Followers, partition.parse()?))
            }
            ["replica", position, "of", partition] => {
                let position = position
                    .parse()
                    .map_err(|_| "replicas count from 1: write replica 1 of orders-0")?;
                Ok(BrokerSelector::ReplicasOf(
                    ReplicaSelector::Position(position),
                    partition.parse()?,
                ))
            }
            ["replica", ..] => {
                Err("a replica needs its number and partition: write replica 1 of orders-0"
                    .to_owned())
            }
            ["leader", "of", partition] => partition.parse().map(BrokerSelector::LeaderOf),
            ["coordinator", "of", group] => Ok(BrokerSelector::CoordinatorOf((*group).to_owned())),
            ["coordinator", ..] => Err("the group or transactional id is missing: write \
                                        coordinator of GROUP"
                .to_owned()),
            [role @ ("leader" | "follower" | "followers"), ..] => {
                Err(format!("the partition is missing: write {role} of orders-0"))
            }
            ["broker" | "brokers", ids @ ..] | ids => {
                let mut brokers = Vec::new();
                for id in ids.iter().flat_map(|word| word.split(',')).filter(|id| !id.is_empty()) {
                    let id = parse_broker_id(id).map_err(|_| {
                        format!(
                            "`{id}` is not a broker: write 2, 1 3, leader of orders-0, \
                             controller, rack a or killed"
                        )
                    })?;
                    if !brokers.contains(&id) {
                        brokers.push(id);
                    }
                }

                if brokers.is_empty() {
                    return Err("the broker is missing: write 2, leader of orders-0, controller, \
                                rack a or killed"
                        .to_owned());
                }
                Ok(BrokerSelector::Ids(brokers))
            }
        }
    }
}

impl fmt::Display for BrokerSelector {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            BrokerSelector::Ids(ids) => f.write_str(&join_ids(ids)),
            BrokerSelector::LeaderOf(partition) => write!(f, "leader of {partition}"),
            BrokerSelector::Controller => f.write_str("controller"),
            BrokerSelector::ReplicasOf(replicas, partition) => {
                write!(f, "{replicas} of {partition}")
            }
            BrokerSelector::Nodes => f.write_str("nodes"),
            BrokerSelector::CoordinatorOf(group) => {
                write!(f, "coordinator of {}", phrase_word(group))
            }
            BrokerSelector::Rack(rack) => rack.fmt(f),
            BrokerSelector::Controllers => f.write_str("controllers"),
            BrokerSelector::Killed => f.write_str("killed"),
            BrokerSelector::Suspended => f.write_str("suspended"),
        }
    }
}
