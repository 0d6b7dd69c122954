//! BROKER: the brokers that a command applies to.
//!
//! Invariants: `FromStr` and `Display` are inverse. The words of a line are joined before parsing,
//! so `kill leader of orders-0` needs no quotes.
//!
//! Not here: the broker at this moment, which the host finds when the command runs.

use super::values::{
    LinkSelector, PartitionArg, RackBrokersArg, join_ids, parse_broker_id, split_rack,
};
use super::{Command, ConfigCommand, ConfigResourceArg, LinkFaultCommand, ReassignCommand};
use crate::DropMessageCommand;
use crate::client_faults::{ClientFaultCommand, FailRequestsArgs};
use crate::predicate::{ClusterPredicateValueSource, ReplicaListKind};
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

/// The result of looking up a name at the group coordinators, or at the transaction coordinators.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum CoordinatorLookup {
    /// Their topic does not exist yet.
    NoTopic,
    /// The name's partition of that topic has no leader that answers.
    NoLeader,
    /// This broker would coordinate the name, and does not know it.
    Unknown(BrokerId),
    Known(BrokerId),
}

/// The broker that `coordinator of NAME` means. A name is that of a group, unless only a
/// transaction coordinator knows it.
///
/// # Errors
/// If there is no such coordinator, or only a missing leader could say which kind of name it is.
pub fn choose_coordinator(
    name: &str,
    group: CoordinatorLookup,
    transaction: CoordinatorLookup,
) -> Result<BrokerId, String> {
    use CoordinatorLookup::{Known, NoTopic, Unknown};
    match (group, transaction) {
        (Known(broker), _) | (_, Known(broker)) | (Unknown(broker), NoTopic | Unknown(_)) => {
            Ok(broker)
        }
        _ => Err(format!("{name} has no coordinator now")),
    }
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

impl ReplicaSelector {
    /// Returns the brokers that the selector means now.
    ///
    /// # Errors
    /// If there is no such partition or replica.
    pub fn select(
        self,
        partition: &PartitionArg,
        cluster: &dyn ClusterPredicateValueSource,
    ) -> Result<Vec<BrokerId>, String> {
        let list = |kind| {
            cluster
                .replica_list(kind, partition)
                .ok_or_else(|| format!("there is no partition {partition}"))
        };
        let replicas = list(ReplicaListKind::Replicas)?;
        let isr = list(ReplicaListKind::Isr)?;
        let leader = cluster.leader(partition).flatten();
        let followers = replicas.iter().copied().filter(|id| Some(*id) != leader);

        let ids = match self {
            ReplicaSelector::Follower => {
                let down = cluster.select_brokers(&BrokerSelector::Killed).unwrap_or_default();
                Vec::from_iter(
                    followers.filter(|id| !down.contains(id)).min_by_key(|id| !isr.contains(id)),
                )
            }
            ReplicaSelector::Followers => followers.collect(),
            ReplicaSelector::MetadataLeader => Vec::from_iter(cluster.metadata_leader(partition)),
            ReplicaSelector::Position(position) => {
                Vec::from_iter(replicas.get(position.get() - 1).copied())
            }
        };

        if ids.is_empty() { Err(format!("{partition} has no {self} now")) } else { Ok(ids) }
    }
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
    /// [`resolve_selector`].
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
        let words: Vec<&str> = text.split_whitespace().collect();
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
            BrokerSelector::CoordinatorOf(group) => write!(f, "coordinator of {group}"),
            BrokerSelector::Rack(rack) => rack.fmt(f),
            BrokerSelector::Controllers => f.write_str("controllers"),
            BrokerSelector::Killed => f.write_str("killed"),
            BrokerSelector::Suspended => f.write_str("suspended"),
        }
    }
}

fn link_selector_mut(command: &mut LinkFaultCommand) -> &mut LinkSelector {
    match command {
        LinkFaultCommand::Cut { link }
        | LinkFaultCommand::Delay { link, .. }
        | LinkFaultCommand::Lose { link, .. }
        | LinkFaultCommand::Reorder { link, .. }
        | LinkFaultCommand::Hold { link }
        | LinkFaultCommand::Release { link }
        | LinkFaultCommand::Throttle { link, .. }
        | LinkFaultCommand::Heal { link } => link,
    }
}

/// Replaces the command's selector with broker ids, so that a later undo applies to the same
/// brokers.
///
/// # Errors
/// The error of `resolve`.
pub fn resolve_selector(
    mut command: Command,
    mut resolve: impl FnMut(&BrokerSelector) -> Result<Vec<BrokerId>, String>,
) -> Result<Command, String> {
    if let Command::Resume { who } = &mut command {
        *who = who.for_resume();
    }

    if let Some(selector) = command.selector_mut() {
        *selector = BrokerSelector::Ids(resolve(selector)?);
    }

    if let Command::Drop(DropMessageCommand::Next { broker: Some(selector), .. })
    | Command::ClientFault(
        ClientFaultCommand::Disconnect { broker: Some(selector), .. }
        | ClientFaultCommand::Fail(FailRequestsArgs { broker: Some(selector), .. }),
    ) = &mut command
    {
        let ids = BrokerSelector::Ids(resolve(selector)?);
        *selector = ids
            .single_id()
            .ok_or_else(|| format!("--broker takes one broker, not `{selector}`"))?
            .into();
    }

    // These commands take ids that the host does not know: Kafka decides whether it has such a
    // broker.
    let mut resolve_role = |selector: &BrokerSelector| match selector {
        BrokerSelector::Ids(ids) => Ok(ids.clone()),
        role => resolve(role),
    };
    if let Command::Config(
        ConfigCommand::Describe { entity, .. } | ConfigCommand::Alter { entity, .. },
    ) = &mut command
        && let ConfigResourceArg::Broker(selector) = entity
    {
        let ids = BrokerSelector::Ids(resolve_role(selector)?);
        *selector = ids
            .single_id()
            .ok_or_else(|| format!("config takes one broker, not `{selector}`"))?
            .into();
    }

    if let Command::Reassign(
        ReassignCommand::Start { to, .. } | ReassignCommand::Topic { to, .. },
    ) = &mut command
    {
        let ids: Vec<Vec<BrokerId>> = to.iter().map(resolve_role).collect::<Result<_, _>>()?;
        *to = ids.into_iter().flatten().map(BrokerSelector::from).collect();
    }

    if let Command::Link(link) = &mut command {
        let LinkSelector { from, to, selectors, .. } = link_selector_mut(link);
        // A link to `nodes` isolates the first side, so it excludes the links within that side.
        let isolates = selectors[1] == Some(BrokerSelector::Nodes) && selectors[0] != selectors[1];
        for (side, selector) in [&mut *from, &mut *to].into_iter().zip(selectors) {
            if let Some(selector) = selector.take() {
                *side = resolve(&selector)?;
            }
        }
        if isolates {
            to.retain(|id| !from.contains(id));
        }
    }

    Ok(command)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_rack_stands_wherever_brokers_do() {
        let racks = || {
            ["a", "b", "c", "a"].into_iter().zip(1..).map(|(rack, id)| (BrokerId(id), Some(rack)))
        };
        let resolve = |line: &str| {
            let command = crate::parse_line(line).map_err(|error| error.to_string())?;
            assert_eq!(crate::parse_line(&command.to_string()).as_ref(), Ok(&command));
            let select = |selector: &BrokerSelector| match selector {
                BrokerSelector::Rack(rack) => rack.select(racks()),
                other => Err(other.to_string()),
            };
            resolve_selector(command, select).map(|command| command.to_string())
        };
        for (line, resolved) in [
            ("kill rack a", "kill 1,4"),
            ("disk slow outside rack a 1s", "disk slow 2,3 1s"),
            ("link cut rack a", "link cut 1,4 2,3"),
            ("link delay rack b 20ms", "link delay 2 1,3,4 20ms"),
            ("link cut rack a to rack c", "link cut 1,4 to 3"),
            ("link heal clients rack b", "link heal clients 2"),
            ("reassign start t-0 --to 'rack c,9,rack a'", "reassign start t-0 --to 3,9,1,4"),
            ("reassign topic t --to 'outside rack a'", "reassign topic t --to 2,3"),
            ("config describe broker rack b", "config describe broker 2"),
        ] {
            assert_eq!(resolve(line).as_deref(), Ok(resolved));
        }
        assert_eq!(
            resolve("config describe broker rack a"),
            Err("config takes one broker, not `rack a`".to_owned())
        );
        assert_eq!(
            resolve("kill rack d"),
            Err("there is no rack d: the racks are a, b, c".to_owned())
        );
        assert!(
            resolve("kill rack").is_err()
                && resolve("link cut rack").is_err()
                && resolve("link cut rack a to").is_err()
        );
    }
}
