//! Turns Metadata responses into an image, and compares a broker's metadata with it.
//!
//! Not here: whose metadata counts (`poller/metadata_source`).

use super::reassignments::end_finished_reassignment;
use super::{BROKER_EPOCH, PolledBroker, PolledClusterState, to_broker_id, to_broker_ids};
use kafka_protocol::messages::metadata_response::{
    MetadataResponsePartition, MetadataResponseTopic,
};
use kafka_protocol::messages::{DescribeClusterResponse, MetadataResponse};
use kafkarium_admin::permissions::{RequiredAcl, RequiredAclResource};
use kafkarium_cluster::published_incident::CLUSTER_ID_PREFIX;
use kafkarium_engine::controller::image::{BrokerImage, TopicImage};
use kafkarium_engine::controller::record::PartitionState;
use kafkarium_protocol::error::ErrorCode;
use kafkarium_protocol::ids::{BrokerId, DirectoryId, PartitionId, TopicId};
use kafkarium_view::AttachedClusterDataKind;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use uuid::Uuid;

/// How the cluster id of Redpanda begins.
const REDPANDA_ID_PREFIX: &str = "redpanda.";

/// How a broker's metadata differs from the known one.
#[derive(Debug, Default)]
pub(crate) struct MetadataComparison {
    /// The brokers that it lists as alive.
    pub(crate) listed: BTreeSet<BrokerId>,
    /// It has a higher leader epoch for some partition.
    pub(crate) is_ahead: bool,
    /// It has a lower one.
    pub(crate) is_behind: bool,
    /// The partitions that it leads by that metadata and that have a later leader, each with its
    /// old leader epoch.
    pub(crate) stale_leaderships: BTreeMap<PartitionId, i32>,
}

/// Whether a topic without an id is another one than the known topic of that name. The metadata of
/// one broker never goes back, so this only holds if both are from the same broker.
fn is_recreated(known: &TopicImage, reported: &MetadataResponseTopic) -> bool {
    let has_lower_epoch = |partition: &MetadataResponsePartition| {
        let known = known.partitions.get(&partition.partition_index);
        known.is_some_and(|known| (0..known.leader_epoch).contains(&partition.leader_epoch))
    };

    reported.partitions.iter().any(has_lower_epoch)
        || (1..known.partitions.len()).contains(&reported.partitions.len())
}

/// Whether a partition has a leader but no ISR, as at Azure Event Hubs.
fn hides_replicas(reported: &MetadataResponsePartition) -> bool {
    reported.leader_id.0 >= 0 && reported.isr_nodes.is_empty()
}

/// A partition from metadata. Fields that only other responses contain keep their known values.
fn to_partition_state(
    reported: &MetadataResponsePartition,
    known: Option<&PartitionState>,
    is_down: impl Fn(BrokerId) -> bool,
) -> PartitionState {
    let leader = to_broker_id(reported.leader_id);
    let epoch = match known {
        // If the response has no epochs, each new leader counts as one.
        Some(known) if reported.leader_epoch < 0 => {
            known.leader_epoch + i32::from(known.leader != leader)
        }
        _ => reported.leader_epoch.max(0),
    };
    if let Some(known) = known
        && epoch < known.leader_epoch
    {
        return known.clone();
    }

    let mut replicas = to_broker_ids(&reported.replica_nodes);
    let mut isr = to_broker_ids(&reported.isr_nodes);
    if let Some(leader) = leader {
        // A service may name only the leader, which has a replica and is in sync by definition.
        if hides_replicas(reported) {
            replicas = vec![leader];
            isr = vec![leader];
        }
        // Kafka takes a broker out of its ISRs when it fences it. Redpanda's ISR always has all
        // replicas (its issue 1928).
        isr.retain(|broker| *broker == leader || !is_down(*broker));
    }

    let previous = |list: fn(&PartitionState) -> &Vec<BrokerId>| {
        known.map(|known| list(known).clone()).unwrap_or_default()
    };

    let mut state = PartitionState {
        elr: previous(|known| &known.elr)
            .into_iter()
            .filter(|broker| !isr.contains(broker))
            .collect(),
        last_known_elr: Vec::new(),
        adding: previous(|known| &known.adding),
        removing: previous(|known| &known.removing),
        replicas,
        isr,
        leader,
        leader_epoch: epoch,
        partition_epoch: 0,
        is_recovering: false,
        last_in_sync: Vec::new(),
        damaged: Vec::new(),
    };

    // Only a controller lists reassignments, so one may be over while the last list still has it.
    end_finished_reassignment(&mut state);
    state
}

impl PolledClusterState {
    /// The known topic of a response. Clusters before 2.8 have no topic ids, so there the name
    /// decides.
    fn known_topic(&self, reported: &MetadataResponseTopic) -> Option<&TopicImage> {
        let topic = if reported.topic_id.is_nil() {
            self.image.topic_by_name(reported.name.as_ref()?.0.as_str())?
        } else {
            self.image.topics.get(&TopicId(reported.topic_id))?
        };
        Some(topic)
    }

    /// Compares the metadata of a broker with the known one.
    pub(crate) fn compare_metadata(
        &self,
        broker: BrokerId,
        response: &MetadataResponse,
    ) -> MetadataComparison {
        let listed =
            response.brokers.iter().filter_map(|listed| to_broker_id(listed.node_id)).collect();
        let mut comparison = MetadataComparison { listed, ..MetadataComparison::default() };

        for topic in &response.topics {
            let Some(known) = self.known_topic(topic) else { continue };
            if self.is_new_topic(Some(broker), known, topic) {
                continue;
            }

            for reported in topic.partitions.iter().filter(|reported| reported.leader_epoch >= 0) {
                let Some(state) = known.partitions.get(&reported.partition_index) else { continue };
                let is_behind = reported.leader_epoch < state.leader_epoch;
                comparison.is_behind |= is_behind;
                comparison.is_ahead |= reported.leader_epoch > state.leader_epoch;

                if is_behind
                    && to_broker_id(reported.leader_id) == Some(broker)
                    && state.leader != Some(broker)
                {
                    let id = PartitionId::new(known.id, reported.partition_index);
                    comparison.stale_leaderships.insert(id, reported.leader_epoch);
                }
            }
        }
        comparison
    }

    /// Notes the topics in a broker's metadata whose ids are not known.
    pub(crate) fn record_foreign_topics(&mut self, broker: BrokerId, response: &MetadataResponse) {
        let foreign = response
            .topics
            .iter()
            .filter(|topic| !topic.topic_id.is_nil() && self.known_topic(topic).is_none())
            .filter_map(|topic| {
                Some((topic.name.as_ref()?.0.to_string(), TopicId(topic.topic_id)))
            });
        self.foreign_topics.insert(broker, foreign.collect());
    }

    /// Whether a broker has another topic of this name, because its metadata or ours is old.
    /// ListOffsets has no topic ids, so the broker answers for that one.
    pub(super) fn has_other_topic(&self, broker: BrokerId, name: &str) -> bool {
        let own_id = self.foreign_topics.get(&broker).and_then(|topics| topics.get(name));
        own_id.is_some() && own_id != self.image.topic_ids.get(name)
    }

    fn is_new_topic(
        &self,
        from: Option<BrokerId>,
        known: &TopicImage,
        reported: &MetadataResponseTopic,
    ) -> bool {
        reported.topic_id.is_nil()
            && from.is_some()
            && from == self.metadata_source
            && is_recreated(known, reported)
    }

    /// Adopts the Metadata response of a broker, or of a bootstrap server. `is_full`: it lists all
    /// topics.
    pub(crate) fn on_metadata(
        &mut self,
        now_ms: u64,
        from: Option<BrokerId>,
        response: &MetadataResponse,
        is_full: bool,
    ) {
        self.metadata_ms = Some(now_ms);
        if is_full {
            self.updated_brokers.append(&mut self.returning_brokers);
        }
        self.runs_incident =
            response.cluster_id.as_ref().is_some_and(|id| id.starts_with(CLUSTER_ID_PREFIX));
        self.is_redpanda =
            response.cluster_id.as_ref().is_some_and(|id| id.starts_with(REDPANDA_ID_PREFIX));
        self.controller = to_broker_id(response.controller_id);

        if response.topics.iter().flat_map(|topic| &topic.partitions).any(hides_replicas) {
            self.mark_data_unavailable(
                AttachedClusterDataKind::Replicas,
                "the cluster names only leaders",
                "",
            );
        } else if is_full {
            self.mark_data_available(AttachedClusterDataKind::Replicas);
        }

        for node in self.nodes.values_mut() {
            node.is_listed = false;
        }
        self.nodes.extend(listed_nodes(response));
        self.expire_elrs(now_ms);
        self.update_topics(from, response, is_full);
        self.update_broker_images();
        self.metadata_source = from;
    }

    /// Adds the brokers of metadata that is not adopted. They are known from now on, but not listed
    /// as alive.
    pub(crate) fn learn_addresses(&mut self, response: &MetadataResponse) {
        let new: Vec<_> =
            listed_nodes(response).filter(|(id, _)| !self.nodes.contains_key(id)).collect();
        if !new.is_empty() {
            self.nodes.extend(
                new.into_iter().map(|(id, node)| (id, PolledBroker { is_listed: false, ..node })),
            );
            self.update_broker_images();
        }
    }

    /// Adds the fenced brokers that have replicas (KIP-1073). One without any may be
    /// decommissioned, and only still registered.
    pub(crate) fn on_describe_cluster(&mut self, response: &DescribeClusterResponse) {
        for broker in &response.brokers {
            let Some(id) = to_broker_id(broker.broker_id) else { continue };
            if !self.hosts_without_address.contains(&id) {
                continue;
            }

            let node = PolledBroker {
                host: broker.host.to_string(),
                port: u16::try_from(broker.port).unwrap_or(0),
                rack: broker.rack.as_ref().map(ToString::to_string),
                is_listed: false,
            };
            self.nodes.insert(id, node);
        }
        self.update_broker_images();
    }

    /// Forgets a broker that is no member of the cluster any more.
    pub(crate) fn forget_broker(&mut self, id: BrokerId) {
        self.nodes.remove(&id);
        self.stale_leaderships.remove(&id);
        self.foreign_topics.remove(&id);
        self.limits_min_isr.remove(&id);
        self.replica_logs.remove(&id);
        self.ends_polled_ms.remove(&id);
        self.groups.remove(&id);
        self.transactions.remove(&id);
        self.disks.remove(&id);
        self.failed_log_dirs.remove(&id);
        self.cordoned.remove(&id);
        self.update_broker_images();
    }

    /// Applies the topics of a response to the image. `is_full`: a topic that it omits is deleted.
    fn update_topics(
        &mut self,
        from: Option<BrokerId>,
        response: &MetadataResponse,
        is_full: bool,
    ) {
        self.clear_denial_if(AttachedClusterDataKind::Topics, |denied| {
            let RequiredAclResource::Topic(denied) = denied else { return false };
            let granted = response.topics.iter().filter(|topic| topic.error_code == 0);
            let mut names = granted.filter_map(|topic| topic.name.as_ref());
            names.any(|name| name.0.as_str() == denied.as_str())
        });

        let mut changed: Vec<TopicImage> = Vec::new();
        let mut removed: BTreeSet<String> = match is_full {
            true => self.image.topic_ids.keys().cloned().collect(),
            false => BTreeSet::new(),
        };

        for topic in &response.topics {
            let Some(name) = topic.name.as_ref().map(|name| name.0.to_string()) else { continue };
            match ErrorCode::from_code(topic.error_code) {
                ErrorCode::None | ErrorCode::LeaderNotAvailable => {
                    removed.remove(&name);
                    changed.extend(self.topic_if_changed(from, &name, topic));
                }
                ErrorCode::UnknownTopicOrPartition => {
                    removed.insert(name);
                }
                error => {
                    let right = || RequiredAcl::new("Describe", RequiredAclResource::Topic(name));
                    let hint = "Describe on the topics shows them";
                    self.check_success_with_acl(
                        AttachedClusterDataKind::Topics,
                        error.code(),
                        right,
                        hint,
                    );
                }
            }
        }

        removed.retain(|name| self.image.topic_ids.contains_key(name));
        if changed.is_empty() && removed.is_empty() {
            return;
        }

        // A topic that was created again does not have the settings of its predecessor.
        for topic in &changed {
            if self.image.topic_ids.get(&topic.name) != Some(&topic.id) {
                self.forget_topic_configs(&topic.name);
            }
        }

        self.update_image(|image| {
            // Another topic may have the name of a changed one by now.
            let renewed = changed.iter().map(|topic| topic.name.as_str());
            for name in removed.iter().map(String::as_str).chain(renewed) {
                if let Some(id) = image.topic_ids.remove(name) {
                    image.topics.remove(&id);
                }
            }
            for topic in changed {
                image.topic_ids.insert(topic.name.clone(), topic.id);
                image.topics.insert(topic.id, Arc::new(topic));
            }
        });

        let hosts = self.image.partitions().flat_map(|(.., state)| &state.replicas);
        self.hosts_without_address =
            hosts.filter(|id| !self.nodes.contains_key(id)).copied().collect();
    }

    /// A topic from metadata, if it differs from the known one.
    fn topic_if_changed(
        &mut self,
        from: Option<BrokerId>,
        name: &str,
        reported: &MetadataResponseTopic,
    ) -> Option<TopicImage> {
        let known =
            self.known_topic(reported).filter(|known| !self.is_new_topic(from, known, reported));
        let is_down = |broker| {
            !self.is_listed(broker) || (self.is_redpanda && self.silent_brokers.contains(&broker))
        };
        let partition = |reported: &MetadataResponsePartition| {
            let number = reported.partition_index;
            let before = known.and_then(|known| known.partition(number));
            (number, Arc::new(to_partition_state(reported, before, is_down)))
        };
        let partitions = reported.partitions.iter().map(partition).collect();

        let id = match known {
            Some(known) if known.partitions == partitions => return None,
            Some(known) => known.id,
            None if reported.topic_id.is_nil() => {
                self.invented_topic_ids += 1;
                TopicId(Uuid::from_u64_pair(u64::MAX, self.invented_topic_ids))
            }
            None => TopicId(reported.topic_id),
        };
        Some(TopicImage { name: name.to_owned(), id, partitions })
    }

    fn update_broker_images(&mut self) {
        self.hosts_without_address.retain(|id| !self.nodes.contains_key(id));

        let image = |node: &PolledBroker| BrokerImage {
            broker_epoch: BROKER_EPOCH,
            incarnation: Uuid::nil(),
            directory: DirectoryId(Uuid::nil()),
            host: node.host.clone(),
            port: node.port,
            rack: node.rack.clone(),
            fenced: !node.is_listed,
            in_controlled_shutdown: false,
            is_controller: false,
        };
        let brokers: BTreeMap<BrokerId, BrokerImage> =
            self.nodes.iter().map(|(id, node)| (*id, image(node))).collect();
        if brokers != self.image.brokers {
            self.update_image(|image| image.brokers = brokers);
        }
    }
}

fn listed_nodes(response: &MetadataResponse) -> impl Iterator<Item = (BrokerId, PolledBroker)> {
    response.brokers.iter().filter_map(|broker| {
        let node = PolledBroker {
            host: broker.host.to_string(),
            port: u16::try_from(broker.port).unwrap_or(0),
            rack: broker.rack.as_ref().map(ToString::to_string),
            is_listed: true,
        };
        Some((to_broker_id(broker.node_id)?, node))
    })
}
