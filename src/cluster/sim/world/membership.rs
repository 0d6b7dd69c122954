//! The nodes of a simulated cluster: their ids, roles and racks.

use super::World;
use super::node::{SimBroker, build_broker_config};
use kafkarium_base::config::{ClusterConfig, Timing, dedicated_controller_ids};
use kafkarium_base::prng::Prng;
use kafkarium_command::racks::Racks;
use kafkarium_engine::config::BrokerConfig;
use kafkarium_protocol::ids::{BrokerId, DirectoryId};
use std::collections::BTreeMap;

/// How many brokers vote if there are no dedicated controllers.
const COMBINED_VOTERS_MAX: usize = 3;

/// The size of a new cluster.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct NodeCounts {
    pub brokers: i32,
    /// With 0, the first brokers are the voters.
    pub dedicated_controllers: u8,
}

impl From<i32> for NodeCounts {
    fn from(brokers: i32) -> NodeCounts {
        NodeCounts { brokers, dedicated_controllers: 0 }
    }
}

impl NodeCounts {
    /// The ids of all nodes, in rising order.
    pub(crate) fn ids(self) -> impl Iterator<Item = BrokerId> {
        (1..=self.brokers)
            .map(BrokerId)
            .chain(dedicated_controller_ids().take(self.dedicated_controllers.into()))
    }

    /// The nodes, with empty disks and without processes.
    pub(super) fn build_nodes(
        self,
        timing: Timing,
        rng: &mut Prng,
    ) -> BTreeMap<BrokerId, SimBroker> {
        let brokers = usize::try_from(self.brokers).expect("a few brokers");
        let mut ids = rng.fork("ids");
        let directories: Vec<(BrokerId, DirectoryId)> =
            self.ids().map(|id| (id, DirectoryId(ids.uuid()))).collect();
        let voters = match self.dedicated_controllers {
            0 => &directories[..brokers.min(COMBINED_VOTERS_MAX)],
            _ => &directories[brokers..],
        };

        let cluster = ClusterConfig::for_timing(timing, "simulated", brokers);
        let mut nodes = BTreeMap::new();
        for &(id, directory) in &directories {
            let mut config = build_broker_config(
                id,
                directory,
                ids.uuid(),
                voters.iter().copied().collect(),
                cluster.clone(),
            );
            config.is_dedicated_controller = id.0 > self.brokers;
            nodes.insert(id, SimBroker::new(config, rng.fork("broker")));
        }
        nodes
    }
}

impl World {
    /// The nodes that are brokers, by id.
    pub fn brokers(&self) -> impl Iterator<Item = (&BrokerId, &SimBroker)> {
        self.nodes.iter().filter(|(_, node)| !node.config.is_dedicated_controller)
    }

    /// The nodes that clients can connect to.
    pub(crate) fn broker_ids(&self) -> Vec<BrokerId> {
        self.brokers().map(|(id, _)| *id).collect()
    }

    pub(crate) fn node_counts(&self) -> NodeCounts {
        let brokers = self.brokers().count();
        NodeCounts {
            brokers: i32::try_from(brokers).expect("a few brokers"),
            dedicated_controllers: u8::try_from(self.nodes.len() - brokers)
                .expect("a few controllers"),
        }
    }

    /// Gives the nodes racks, before any of them has started; consumers read from the replica in
    /// theirs.
    pub(crate) fn set_racks(&mut self, racks: &Racks) {
        let (controllers, brokers): (Vec<_>, Vec<_>) =
            self.nodes.values_mut().partition(|node| node.config.is_dedicated_controller);
        for (index, node) in
            brokers.into_iter().enumerate().chain(controllers.into_iter().enumerate())
        {
            node.config.rack = racks.rack_for_broker_index(index).cloned();
            node.config.cluster.clients.selects_by_rack = node.config.rack.is_some();
        }
    }

    /// Adds a broker with an empty disk and without a process; it is no voter.
    pub fn add_broker(&mut self) -> BrokerId {
        let last = self.broker_ids().last().map_or(0, |id| id.0);
        let id = (last + 1..)
            .map(BrokerId)
            .find(|id| !self.nodes.contains_key(id))
            .expect("an unused id");

        let mut rng = self.rng.fork("new broker");
        let pattern = self.nodes.values().next_back().expect("a cluster has voters").config.clone();
        let rack = Racks::least_used(self.brokers().map(|(_, node)| node.config.rack.as_ref()));
        let config = build_broker_config(
            id,
            DirectoryId(rng.uuid()),
            rng.uuid(),
            pattern.initial_voters,
            pattern.cluster,
        );
        self.nodes.insert(id, SimBroker::new(BrokerConfig { rack, ..config }, rng));
        id
    }
}
