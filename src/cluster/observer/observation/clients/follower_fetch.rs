//! Consumers that read from a follower, because it is in their rack (KIP-392).
//!
//! Invariant: the partition's leader has sent the consumer there, which is valid as long as it
//! leads. A consumer that reads from the leader is left out.
//!
//! Not here: which replica is the nearest (`engine/api/fetch`).

use super::super::partition::ObservedPartition;
use super::ClientReader;
use crate::pipelines::client_traffic::ObservedClient;
use kafkarium_protocol::ids::BrokerId;
use kafkarium_view::{FollowerFetchConsumer, GroupDetail, GroupMember};

/// The follower that a client reads a partition from, if it is one.
fn follower_serving_client(
    client: &ObservedClient,
    partition: &ObservedPartition,
) -> Option<BrokerId> {
    let state = &partition.state;
    client
        .follower_for(partition.id, state.leader_epoch)
        .filter(|broker| state.leader != Some(*broker))
}

impl ClientReader<'_> {
    /// The consumers that read a partition from a follower, by client.
    pub(crate) fn follower_fetch_consumers(
        &self,
        partition: &ObservedPartition,
    ) -> Vec<FollowerFetchConsumer> {
        let readers = self.traffic.clients().filter_map(|(key, client)| {
            let broker = follower_serving_client(client, partition)?;
            let rack = self
                .image
                .brokers
                .get(&broker)
                .and_then(|broker| broker.rack.as_deref())
                .map(str::to_owned);
            let client = key.client_id.clone();
            let host = key.host.clone();
            Some(FollowerFetchConsumer { client, host, broker, rack })
        });
        readers.collect()
    }

    /// Adds the followers that members read from to the partitions of a group.
    pub(crate) fn fill_read_replicas(&self, group: &mut GroupDetail) {
        let clients = |member: &GroupMember| {
            self.traffic.by_id_and_host(&member.client, &member.host).collect()
        };
        let members: Vec<Vec<&ObservedClient>> = group.members.iter().map(clients).collect();

        for one in &mut group.partitions {
            let Some(owners) = one.owner.and_then(|owner| members.get(owner)) else { continue };
            let Some(partition) = self.partitions.by_name(&one.name.topic, one.name.partition)
            else {
                continue;
            };
            one.follower =
                owners.iter().find_map(|client| follower_serving_client(client, partition));
        }
    }
}
