//! Resolves a [`BrokerSelector`] to broker ids, from the facts of a cluster.
//!
//! Not here: the syntax of selectors (`broker_selector.rs`).

use crate::broker_selector::{BrokerSelector, ReplicaSelector};
use crate::client_faults::{ClientFaultCommand, FailRequestsArgs};
use crate::predicate::{ClusterFacts, NodeActivity};
use crate::values::{LinkSelector, PartitionArg};
use crate::{
    Command, ConfigCommand, ConfigResourceArg, DropMessageCommand, LinkFaultCommand,
    ReassignCommand,
};
use kafkarium_protocol::ids::BrokerId;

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

/// The brokers that a selector means now; at least one.
///
/// # Errors
/// A message if there is none, or if an id is unknown.
pub fn resolve_brokers(
    cluster: &dyn ClusterFacts,
    selector: &BrokerSelector,
) -> Result<Vec<BrokerId>, String> {
    let ids = match selector {
        BrokerSelector::Ids(ids) => {
            let nodes = cluster.node_facts();
            if let Some(unknown) = ids.iter().find(|id| nodes.iter().all(|node| node.id != **id)) {
                return Err(format!("there is no broker {unknown}"));
            }
            ids.clone()
        }
        BrokerSelector::LeaderOf(partition) => match cluster.leader(partition) {
            Some(Some(leader)) => vec![leader],
            Some(None) => return Err(format!("{partition} has no leader")),
            None => return Err(format!("there is no partition {partition}")),
        },
        BrokerSelector::ReplicasOf(replicas, partition) => replicas.select(partition, cluster)?,
        BrokerSelector::Controller => {
            vec![cluster.controller().ok_or("there is no controller now")?]
        }
        BrokerSelector::Controllers => cluster.voters(),
        BrokerSelector::CoordinatorOf(name) => {
            vec![choose_coordinator(name, cluster.look_up_coordinators(name))?]
        }

        BrokerSelector::Rack(rack) => {
            rack.select(cluster.node_facts().iter().map(|node| (node.id, node.rack)))?
        }
        BrokerSelector::Nodes => cluster.node_facts().iter().map(|node| node.id).collect(),
        BrokerSelector::Suspended => nodes_with(cluster, NodeActivity::Suspended),
        BrokerSelector::Killed => nodes_with(cluster, NodeActivity::Ended),
    };

    match selector {
        _ if !ids.is_empty() => Ok(ids),
        BrokerSelector::Suspended => Err("no broker is suspended".to_owned()),
        BrokerSelector::Killed => Err("no broker is down".to_owned()),
        _ => Err("there is no such broker now".to_owned()),
    }
}

/// Whether a selector means a leader, controller or coordinator that is yet to be elected. A
/// command waits for that election.
pub fn awaits_election(cluster: &dyn ClusterFacts, selector: &BrokerSelector) -> bool {
    match selector {
        BrokerSelector::Controller => cluster.controller().is_none(),
        BrokerSelector::LeaderOf(partition) => cluster.leader(partition) == Some(None),
        BrokerSelector::CoordinatorOf(name) => {
            let lookups = cluster.look_up_coordinators(name);
            choose_coordinator(name, lookups).is_err()
                && lookups.contains(&CoordinatorLookup::NoLeader)
        }
        _ => false,
    }
}

fn nodes_with(cluster: &dyn ClusterFacts, activity: NodeActivity) -> Vec<BrokerId> {
    let nodes = cluster.node_facts().into_iter();
    nodes.filter(|node| node.activity == activity).map(|node| node.id).collect()
}

/// The broker that `coordinator of NAME` means. A name is that of a group, unless only a
/// transaction coordinator knows it. It fails if there is no such coordinator, or only a missing
/// leader could say which kind of name it is.
fn choose_coordinator(
    name: &str,
    [group, transaction]: [CoordinatorLookup; 2],
) -> Result<BrokerId, String> {
    use CoordinatorLookup::{Known, NoTopic, Unknown};
    match (group, transaction) {
        (Known(broker), _) | (_, Known(broker)) | (Unknown(broker), NoTopic | Unknown(_)) => {
            Ok(broker)
        }
        _ => Err(format!("{name} has no coordinator now")),
    }
}

impl ReplicaSelector {
    /// Returns the brokers that the selector means now, or an error if there is no such partition
    /// or replica.
    fn select(
        self,
        partition: &PartitionArg,
        cluster: &dyn ClusterFacts,
    ) -> Result<Vec<BrokerId>, String> {
        let facts = cluster
            .partition_facts(partition)
            .ok_or_else(|| format!("there is no partition {partition}"))?;
        let followers = facts.replicas.iter().copied().filter(|id| Some(*id) != facts.leader);

        let ids = match self {
            ReplicaSelector::Follower => {
                let down = nodes_with(cluster, NodeActivity::Ended);
                let running = followers.filter(|id| !down.contains(id));
                Vec::from_iter(running.min_by_key(|id| !facts.isr.contains(id)))
            }
            ReplicaSelector::Followers => followers.collect(),
            ReplicaSelector::MetadataLeader => Vec::from_iter(facts.metadata_leader),
            ReplicaSelector::Position(position) => {
                Vec::from_iter(facts.replicas.get(position.get() - 1).copied())
            }
        };

        if ids.is_empty() { Err(format!("{partition} has no {self} now")) } else { Ok(ids) }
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
