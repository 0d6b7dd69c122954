//! Finds the brokers that an argument such as `leader of orders-0` means.
//!
//! Invariant: a leader that does not answer counts as no leader.

use super::Observer;
use crate::observation::brokers::ObservedBrokers;
use crate::observation::brokers::controller::ObservedController;
use crate::observation::clients::coordinator_snapshots::CoordinatorSnapshots;
use crate::observation::groups::ObservedGroups;
use crate::observation::partition::LivenessByBroker;
use crate::observation::partitions::ObservedPartitions;
use kafkarium_command::predicate::ClusterPredicateValueSource;
use kafkarium_command::{BrokerSelector, CoordinatorLookup, choose_coordinator};
use kafkarium_engine::controller::image::MetadataImage;
use kafkarium_engine::group::partition_of;
use kafkarium_engine::txn::TransactionCoordinators;
use kafkarium_protocol::ids::{BrokerId, PartitionId};
use kafkarium_view::BrokerState;

/// Resolves BROKER arguments.
pub(crate) struct BrokerResolver<'a> {
    brokers: &'a ObservedBrokers,
    liveness: &'a LivenessByBroker,
    controller: &'a ObservedController,
    image: &'a MetadataImage,
    partitions: &'a ObservedPartitions,
    coordinated: &'a CoordinatorSnapshots,
    groups: &'a ObservedGroups,
    predicate_values: &'a dyn ClusterPredicateValueSource,
}

impl<'a> BrokerResolver<'a> {
    pub(crate) fn new(observer: &'a Observer) -> BrokerResolver<'a> {
        BrokerResolver {
            brokers: &observer.brokers,
            liveness: observer.brokers.liveness(),
            controller: &observer.controller,
            image: observer.metadata.image(),
            partitions: &observer.partitions,
            coordinated: observer.coordinators.snapshots(),
            groups: observer.coordinators.groups(),
            predicate_values: observer,
        }
    }

    /// The brokers that a BROKER argument means now. An error is a sentence.
    pub(crate) fn resolve_brokers(
        &self,
        selector: &BrokerSelector,
    ) -> Result<Vec<BrokerId>, String> {
        match selector {
            BrokerSelector::Ids(ids) => match ids.iter().find(|id| !self.brokers.contains(**id)) {
                Some(unknown) => Err(format!("there is no broker {unknown}")),
                None => Ok(ids.clone()),
            },
            BrokerSelector::LeaderOf(partition) => {
                let Some(known) = self.partitions.find(partition) else {
                    return Err(format!("there is no partition {partition}"));
                };
                match known.active_leader(self.liveness) {
                    Some(leader) => Ok(vec![leader]),
                    None => Err(format!("{partition} has no leader")),
                }
            }
            BrokerSelector::Controller => match self.controller.active() {
                Some(broker) => Ok(vec![broker]),
                None => Err("there is no controller now".to_owned()),
            },
            BrokerSelector::CoordinatorOf(name) => {
                self.find_coordinator(name).map(|broker| vec![broker])
            }
            BrokerSelector::Rack(rack) => {
                rack.select(self.brokers.ids().map(|id| (id, self.brokers.rack_of(id, self.image))))
            }
            BrokerSelector::ReplicasOf(replicas, partition) => {
                replicas.select(partition, self.predicate_values)
            }
            BrokerSelector::Nodes => Ok(self.brokers.ids().collect()),
            BrokerSelector::Controllers => Ok(self.brokers.voters(self.image)),
            BrokerSelector::Suspended => {
                let suspended = self
                    .brokers
                    .iter()
                    .filter(|broker| broker.host_state == BrokerState::Suspended);
                let ids: Vec<BrokerId> = suspended.map(|broker| broker.id).collect();
                if ids.is_empty() { Err("no broker is suspended".to_owned()) } else { Ok(ids) }
            }
            BrokerSelector::Killed => {
                let down = self.brokers.iter().filter(|broker| broker.host_state.is_dead());
                Ok(down.map(|broker| broker.id).collect())
            }
        }
    }

    fn find_coordinator(&self, name: &str) -> Result<BrokerId, String> {
        let look_up = |partition: Option<PartitionId>, is_known: bool| {
            let Some(partition) = partition.and_then(|id| self.partitions.get(id)) else {
                return CoordinatorLookup::NoTopic;
            };
            match partition.reachable_leader(self.liveness) {
                Some(leader) if is_known => CoordinatorLookup::Known(leader),
                Some(leader) => CoordinatorLookup::Unknown(leader),
                None => CoordinatorLookup::NoLeader,
            }
        };
        let is_transactional_id = self.coordinated.transaction(self.liveness, name).is_some();

        let group = look_up(partition_of(self.image, name), self.groups.contains(name));
        let transaction =
            look_up(TransactionCoordinators::partition_of(self.image, name), is_transactional_id);
        choose_coordinator(name, group, transaction)
    }
}
