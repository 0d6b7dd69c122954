//! The cluster's metadata at an offset of the metadata log. Every broker has an image up to the
//! offset that it has applied. Only [`MetadataImage::apply`] changes it. Topics and the
//! states of their partitions are shared by `Arc`, so a change of a copy duplicates only pointers.
//!
//! Invariants: `topics` and `topic_ids` have the same topics. Epochs of a partition only rise. The
//! image depends only on the records that were applied.
//!
//! It does not validate: the controller that wrote a record has decided that the change is allowed.
//! A record that cannot be applied is a broken invariant, and panics.

use crate::access::image::SecurityImage;
use crate::controller::record::{ConfigResource, MetadataRecord, PartitionState};
use crate::quota::image::QuotaImage;
use bytes::Bytes;
use kafkarium_protocol::ids::{BrokerId, DirectoryId, PartitionId, TopicId};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use uuid::Uuid;

/// Eligible leader replicas (KIP-966).
pub(crate) const ELIGIBLE_LEADER_REPLICAS: &str = "eligible.leader.replicas.version";

/// The metadata at an offset.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct MetadataImage {
    /// The offset after the last record applied.
    pub end_offset: i64,
    /// The epoch of the last record applied.
    pub epoch: i32,
    /// Registered brokers.
    pub brokers: BTreeMap<BrokerId, BrokerImage>,
    /// The last log directory of each broker that was unregistered while it had replicas.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub unregistered_directories: BTreeMap<BrokerId, DirectoryId>,
    pub topics: BTreeMap<TopicId, Arc<TopicImage>>,
    /// Topic ids by name.
    pub topic_ids: BTreeMap<String, TopicId>,
    /// Configurations that were set.
    #[serde(with = "crate::controller::record::pairs")]
    pub configs: BTreeMap<ConfigResource, BTreeMap<String, String>>,
    /// Feature levels.
    pub features: BTreeMap<String, i16>,
    /// The voters of the quorum (KIP-853).
    pub voters: BTreeMap<BrokerId, DirectoryId>,
    /// The next free producer id.
    pub next_producer_id: i64,
    /// ACLs, passwords and delegation tokens.
    #[serde(default, skip_serializing_if = "SecurityImage::is_empty")]
    pub access: Arc<SecurityImage>,
    /// Quotas of clients.
    #[serde(default, skip_serializing_if = "QuotaImage::has_no_quotas")]
    pub quotas: Arc<QuotaImage>,
}

/// A registered broker.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct BrokerImage {
    /// The offset of its registration.
    pub broker_epoch: i64,
    /// A new id for each start.
    pub incarnation: Uuid,
    /// Its log directory.
    pub directory: DirectoryId,
    /// The advertised address.
    pub host: String,
    /// The advertised port.
    pub port: u16,
    pub rack: Option<String>,
    /// Fenced brokers lead no partition, and clients do not see them.
    pub fenced: bool,
    /// It is handing over its leaderships.
    pub in_controlled_shutdown: bool,
    /// It is a voter of the quorum too.
    pub is_controller: bool,
}

/// A topic with the state of each partition.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct TopicImage {
    pub name: String,
    pub id: TopicId,
    /// By number. Images that share a state also compare it by its address alone.
    pub partitions: BTreeMap<i32, Arc<PartitionState>>,
}

impl TopicImage {
    /// A partition's state.
    pub fn partition(&self, number: i32) -> Option<&PartitionState> {
        self.partitions.get(&number).map(Arc::as_ref)
    }
}

impl MetadataImage {
    /// A partition's state.
    pub fn partition(&self, id: PartitionId) -> Option<&PartitionState> {
        self.topics.get(&id.topic)?.partition(id.partition)
    }

    pub fn topic_by_name(&self, name: &str) -> Option<&Arc<TopicImage>> {
        self.topics.get(self.topic_ids.get(name)?)
    }

    /// Whether a broker is registered, unfenced and not stopping: it may lead and join an ISR.
    pub(crate) fn is_broker_active(&self, broker: BrokerId) -> bool {
        self.brokers.get(&broker).is_some_and(|registration| {
            !registration.fenced && !registration.in_controlled_shutdown
        })
    }

    /// The value that is set for a resource itself (no defaults, no inheritance).
    pub(crate) fn config_override(&self, resource: &ConfigResource, key: &str) -> Option<&str> {
        self.configs.get(resource)?.get(key).map(String::as_str)
    }

    /// The finalized level of a feature; 0 if it is off.
    pub fn feature_level(&self, name: &str) -> i16 {
        self.features.get(name).copied().unwrap_or(0)
    }

    /// Every partition, in order of topic id and number, with its topic.
    pub fn partitions(&self) -> impl Iterator<Item = (PartitionId, &TopicImage, &PartitionState)> {
        self.topics.values().flat_map(|topic| {
            topic
                .partitions
                .iter()
                .map(|(number, state)| (PartitionId::new(topic.id, *number), &**topic, &**state))
        })
    }

    /// Applies the record at an offset, and records the changes in `delta`.
    ///
    /// # Panics
    /// If records are applied out of order, or a record contradicts the image: the log's order
    /// makes both impossible.
    pub fn apply(
        &mut self,
        offset: i64,
        epoch: i32,
        record: &MetadataRecord,
        delta: &mut MetadataDelta,
    ) {
        assert!(
            offset >= self.end_offset,
            "record at {offset} applied again: the image ends at {}",
            self.end_offset
        );
        assert!(epoch >= self.epoch, "record of epoch {epoch} after one of epoch {}", self.epoch);
        self.end_offset = offset + 1;
        self.epoch = epoch;

        match record {
            MetadataRecord::LeaderChange { .. } | MetadataRecord::NoOp => {}
            MetadataRecord::Voters { voters } => {
                self.voters.clone_from(voters);
                delta.has_new_voters = true;
            }
            MetadataRecord::Feature { name, level } => {
                if *level == 0 {
                    self.features.remove(name);
                } else {
                    self.features.insert(name.clone(), *level);
                }
                delta.has_new_features = true;
            }
            MetadataRecord::RegisterBroker {
                broker,
                incarnation,
                directory,
                broker_epoch,
                host,
                port,
                rack,
                is_controller,
            } => {
                let registration = BrokerImage {
                    broker_epoch: *broker_epoch,
                    incarnation: *incarnation,
                    directory: *directory,
                    host: host.clone(),
                    port: *port,
                    rack: rack.clone(),
                    fenced: true,
                    in_controlled_shutdown: false,
                    is_controller: *is_controller,
                };
                self.register_broker(*broker, registration, delta);
            }
            MetadataRecord::UnregisterBroker { broker, broker_epoch } => {
                delta.brokers.insert(*broker);
                self.unregister_broker(*broker, *broker_epoch);
            }
            MetadataRecord::BrokerRegistrationChange {
                broker,
                broker_epoch,
                fenced,
                in_controlled_shutdown,
            } => {
                delta.brokers.insert(*broker);
                self.change_registration(*broker, *broker_epoch, *fenced, *in_controlled_shutdown);
            }
            MetadataRecord::Topic { name, id } => self.add_topic(name, *id),
            MetadataRecord::RemoveTopic { id } => self.remove_topic(*id, delta),
            MetadataRecord::Partition { topic, partition, state } => {
                delta.partitions.insert(PartitionId::new(*topic, *partition));
                let state = Arc::new(state.clone());
                let before = self.topic_mut(*topic).partitions.insert(*partition, state);
                assert!(before.is_none(), "a partition is made once");
            }
            MetadataRecord::PartitionChange { topic, partition, state } => {
                delta.partitions.insert(PartitionId::new(*topic, *partition));
                self.change_partition(*topic, *partition, state);
            }
            MetadataRecord::Config { resource, key, value } => {
                self.set_config(resource, key, value.as_ref());
                delta.configs.insert(resource.clone());
            }
            MetadataRecord::AccessControlEntry { .. }
            | MetadataRecord::RemoveAccessControlEntry { .. }
            | MetadataRecord::UserScramCredential { .. }
            | MetadataRecord::RemoveUserScramCredential { .. }
            | MetadataRecord::DelegationToken { .. }
            | MetadataRecord::RemoveDelegationToken { .. } => {
                Arc::make_mut(&mut self.access).apply(record)
            }
            MetadataRecord::ClientQuota { .. } => Arc::make_mut(&mut self.quotas).apply(record),
            MetadataRecord::ProducerIds { next, .. } => {
                assert!(*next > self.next_producer_id, "producer ids are given away once");
                self.next_producer_id = *next;
            }
        }
    }

    fn register_broker(
        &mut self,
        broker: BrokerId,
        registration: BrokerImage,
        delta: &mut MetadataDelta,
    ) {
        delta.brokers.insert(broker);
        let broker_epoch = registration.broker_epoch;
        let before = self.brokers.insert(broker, registration);
        assert!(
            before.is_none_or(|before| before.broker_epoch < broker_epoch),
            "broker epochs rise"
        );
        self.unregistered_directories.remove(&broker);
    }

    /// Removes a registration, and remembers its log directory. The directories of unregistered
    /// brokers without replicas are forgotten, which limits their number.
    fn unregister_broker(&mut self, broker: BrokerId, broker_epoch: i64) {
        let removed = self.brokers.remove(&broker).expect("an unregistered broker was registered");
        assert_eq!(
            removed.broker_epoch, broker_epoch,
            "the registration that ends is the current one"
        );

        let with_replicas: BTreeSet<BrokerId> =
            self.partitions().flat_map(|(_, _, state)| &state.replicas).copied().collect();
        self.unregistered_directories.insert(broker, removed.directory);
        self.unregistered_directories.retain(|broker, _| with_replicas.contains(broker));
    }

    /// Sets those flags of a broker's registration that are `Some`.
    fn change_registration(
        &mut self,
        broker: BrokerId,
        broker_epoch: i64,
        fenced: Option<bool>,
        in_controlled_shutdown: Option<bool>,
    ) {
        let registration = self.brokers.get_mut(&broker).expect("a changed broker is registered");
        assert_eq!(
            registration.broker_epoch, broker_epoch,
            "the changed registration is the current one"
        );

        if let Some(fenced) = fenced {
            registration.fenced = fenced;
        }
        if let Some(in_controlled_shutdown) = in_controlled_shutdown {
            registration.in_controlled_shutdown = in_controlled_shutdown;
        }
    }

    fn add_topic(&mut self, name: &str, id: TopicId) {
        let topic = TopicImage { name: name.to_owned(), id, partitions: BTreeMap::new() };
        assert!(self.topics.insert(id, Arc::new(topic)).is_none(), "a topic id is used once");
        assert!(
            self.topic_ids.insert(name.to_owned(), id).is_none(),
            "one topic has a name at a time"
        );
    }

    /// Removes a topic with its partitions and its configuration.
    fn remove_topic(&mut self, id: TopicId, delta: &mut MetadataDelta) {
        let topic = self.topics.remove(&id).expect("a removed topic was there");
        self.topic_ids.remove(&topic.name);

        let resource = ConfigResource::Topic(topic.name.clone());
        if self.configs.remove(&resource).is_some() {
            delta.configs.insert(resource);
        }

        // Earlier records of the same delta may have changed its partitions, which no longer exist.
        delta.partitions.retain(|partition| partition.topic != id);
        delta.removed_topics.insert(id, topic);
    }

    fn change_partition(&mut self, topic: TopicId, partition: i32, state: &PartitionState) {
        let before = self.topic_mut(topic).partitions.insert(partition, Arc::new(state.clone()));
        let before = before.expect("a changed partition was there");
        assert!(before.partition_epoch < state.partition_epoch, "partition epochs rise");
        assert!(before.leader_epoch <= state.leader_epoch, "leader epochs do not fall");
    }

    /// Sets or removes one value. A resource without values has no entry.
    fn set_config(&mut self, resource: &ConfigResource, key: &str, value: Option<&String>) {
        let values = self.configs.entry(resource.clone()).or_default();
        match value {
            Some(value) => values.insert(key.to_owned(), value.clone()),
            None => values.remove(key),
        };
        if values.is_empty() {
            self.configs.remove(resource);
        }
    }

    /// A topic to change. It is copied first if another image shares it.
    fn topic_mut(&mut self, id: TopicId) -> &mut TopicImage {
        Arc::make_mut(self.topics.get_mut(&id).expect("a partition's topic is there"))
    }

    /// The image as a snapshot's bytes (JSON, so that a person can read it).
    pub(crate) fn to_snapshot_bytes(&self) -> Bytes {
        Bytes::from(serde_json::to_vec(self).expect("an image has nothing that JSON cannot hold"))
    }

    /// Reads what [`MetadataImage::to_snapshot_bytes`] wrote.
    ///
    /// # Errors
    /// If the bytes are no image that this release knows.
    pub(crate) fn from_snapshot_bytes(
        bytes: &[u8],
    ) -> Result<MetadataImage, MetadataSnapshotDecodeError> {
        Ok(serde_json::from_slice(bytes)?)
    }

    /// What changes when a snapshot replaces the image.
    pub fn diff(before: &MetadataImage, after: &MetadataImage) -> MetadataDelta {
        let mut delta = MetadataDelta {
            is_snapshot: true,
            has_new_voters: before.voters != after.voters,
            has_new_features: before.features != after.features,
            brokers: differing_keys(&before.brokers, &after.brokers),
            configs: differing_keys(&before.configs, &after.configs),
            ..MetadataDelta::default()
        };

        let no_partitions = BTreeMap::new();
        for id in differing_keys(&before.topics, &after.topics) {
            let old = before.topics.get(&id);
            let Some(topic) = after.topics.get(&id) else {
                delta.removed_topics.extend(old.map(|old| (id, Arc::clone(old))));
                continue;
            };

            let old_partitions = old.map_or(&no_partitions, |old| &old.partitions);
            let changed = differing_keys(old_partitions, &topic.partitions);
            delta.partitions.extend(changed.into_iter().map(|number| PartitionId::new(id, number)));
        }
        delta
    }
}

/// A snapshot that cannot be read: of a newer release, or damaged.
#[derive(Debug, thiserror::Error)]
#[error("unreadable metadata snapshot: {0}")]
pub struct MetadataSnapshotDecodeError(#[from] serde_json::Error);

/// The keys whose values are not the same in both maps.
fn differing_keys<K: Ord + Clone, V: PartialEq>(
    a: &BTreeMap<K, V>,
    b: &BTreeMap<K, V>,
) -> BTreeSet<K> {
    // Both maps are sorted, so one pass over them finds all.
    let mut differing = BTreeSet::new();
    let mut old = a.iter().peekable();
    for (key, value) in b {
        while let Some((removed, _)) = old.next_if(|(old_key, _)| *old_key < key) {
            differing.insert(removed.clone());
        }
        if old.next_if(|(old_key, _)| *old_key == key) != Some((key, value)) {
            differing.insert(key.clone());
        }
    }
    differing.extend(old.map(|(removed, _)| removed.clone()));
    differing
}

/// What records changed, so that readers of the image need not compare all of it.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct MetadataDelta {
    /// Partitions that are new or changed.
    pub partitions: BTreeSet<PartitionId>,
    /// Topics that were deleted, with the partitions they had.
    pub removed_topics: BTreeMap<TopicId, Arc<TopicImage>>,
    /// Brokers that registered, were fenced, unfenced, began to stop or left.
    pub brokers: BTreeSet<BrokerId>,
    /// Resources whose configuration changed.
    pub configs: BTreeSet<ConfigResource>,
    /// The voters of the quorum changed.
    pub has_new_voters: bool,
    /// The level of a feature changed.
    pub has_new_features: bool,
    /// A snapshot replaced the image: everything may have changed.
    pub is_snapshot: bool,
}

#[cfg(test)]
mod tests {
    use super::*;

    fn broker(n: i32) -> BrokerId {
        BrokerId(n)
    }

    #[test]
    fn keys_differ_if_they_are_removed_added_or_have_another_value() {
        let before = BTreeMap::from([(1, 'a'), (2, 'b'), (4, 'd'), (5, 'e'), (7, 'g')]);
        let after = BTreeMap::from([(2, 'b'), (3, 'c'), (4, 'x'), (5, 'e')]);
        assert_eq!(differing_keys(&before, &after), [1, 3, 4, 7].into());
        assert_eq!(differing_keys(&after, &before), [1, 3, 4, 7].into());
    }

    fn sample() -> (MetadataImage, Vec<MetadataRecord>) {
        let topic = TopicId(Uuid::from_u128(5));
        let state = PartitionState::new(vec![broker(1), broker(2)], vec![broker(1), broker(2)]);
        let shrunk = PartitionState { isr: vec![broker(1)], partition_epoch: 1, ..state.clone() };
        let records = vec![
            MetadataRecord::LeaderChange { leader: broker(1), epoch: 1 },
            MetadataRecord::Voters {
                voters: BTreeMap::from([(broker(1), DirectoryId(Uuid::from_u128(11)))]),
            },
            MetadataRecord::Feature { name: "metadata.version".to_owned(), level: 27 },
            MetadataRecord::RegisterBroker {
                broker: broker(1),
                incarnation: Uuid::from_u128(1),
                directory: DirectoryId(Uuid::from_u128(11)),
                broker_epoch: 3,
                host: "localhost".to_owned(),
                port: 9092,
                rack: Some("a".to_owned()),
                is_controller: true,
            },
            MetadataRecord::BrokerRegistrationChange {
                broker: broker(1),
                broker_epoch: 3,
                fenced: Some(false),
                in_controlled_shutdown: None,
            },
            MetadataRecord::Topic { name: "orders".to_owned(), id: topic },
            MetadataRecord::Config {
                resource: ConfigResource::Topic("orders".to_owned()),
                key: "retention.ms".to_owned(),
                value: Some("1000".to_owned()),
            },
            MetadataRecord::Partition { topic, partition: 0, state },
            MetadataRecord::PartitionChange { topic, partition: 0, state: shrunk },
            MetadataRecord::ProducerIds { broker: broker(1), broker_epoch: 3, next: 1000 },
        ];
        let mut image = MetadataImage::default();
        for (offset, record) in (0..).zip(&records) {
            image.apply(offset, 1, record, &mut MetadataDelta::default());
        }
        (image, records)
    }

    #[test]
    fn a_snapshot_reads_back_as_the_same_image() {
        let (image, _) = sample();
        assert_eq!(
            MetadataImage::from_snapshot_bytes(&image.to_snapshot_bytes())
                .expect("it was just written"),
            image
        );
        assert!(MetadataImage::from_snapshot_bytes(b"{\"end_offset\":").is_err());
    }

    #[test]
    fn applying_the_same_records_gives_the_same_image_and_a_delta() {
        let (image, records) = sample();
        let mut again = MetadataImage::default();
        let mut delta = MetadataDelta::default();
        for (offset, record) in (0..).zip(&records) {
            again.apply(offset, 1, record, &mut delta);
        }
        assert_eq!(again, image);
        assert_eq!(again.end_offset, 10);
        assert!(again.is_broker_active(broker(1)));
        assert_eq!(delta.partitions.len(), 1);
        assert!(
            delta.brokers.contains(&broker(1)) && delta.has_new_voters && delta.has_new_features
        );
    }

    #[test]
    fn removing_a_topic_takes_its_configuration_and_its_partitions_along() {
        let (mut image, _) = sample();
        let id = image.topic_ids["orders"];
        let mut delta = MetadataDelta::default();
        image.apply(10, 1, &MetadataRecord::RemoveTopic { id }, &mut delta);
        assert!(image.topics.is_empty() && image.topic_ids.is_empty() && image.configs.is_empty());
        assert_eq!(delta.removed_topics[&id].name, "orders");
        assert!(delta.configs.contains(&ConfigResource::Topic("orders".to_owned())));
    }

    #[test]
    fn a_topic_that_comes_and_goes_within_one_delta_leaves_no_partition_in_it() {
        let (image, _) = sample();
        let id = image.topic_ids["orders"];
        let mut delta = MetadataDelta {
            partitions: BTreeSet::from([PartitionId::new(id, 0)]),
            ..Default::default()
        };
        image.clone().apply(10, 1, &MetadataRecord::RemoveTopic { id }, &mut delta);
        assert!(delta.partitions.is_empty());
    }

    #[test]
    fn the_difference_of_two_images_names_what_changed_and_nothing_else() {
        let (image, _) = sample();
        assert!(MetadataImage::diff(&image, &image).partitions.is_empty());
        let delta = MetadataImage::diff(&MetadataImage::default(), &image);
        assert!(delta.is_snapshot && delta.partitions.len() == 1 && delta.configs.len() == 1);
        let removed = MetadataImage::diff(&image, &MetadataImage::default());
        assert_eq!(removed.removed_topics.len(), 1);
        assert_eq!(removed.brokers, BTreeSet::from([broker(1)]));
    }

    #[test]
    fn a_change_of_a_copy_leaves_the_original_and_shares_its_other_partitions() {
        let (mut original, _) = sample();
        let topic = original.topic_ids["orders"];
        let state = PartitionState::new(vec![broker(1)], vec![broker(1)]);
        let added = MetadataRecord::Partition { topic, partition: 1, state: state.clone() };
        original.apply(10, 1, &added, &mut MetadataDelta::default());

        let mut copy = original.clone();
        let changed = PartitionState { partition_epoch: 1, ..state.clone() };
        let change =
            MetadataRecord::PartitionChange { topic, partition: 1, state: changed.clone() };
        copy.apply(11, 1, &change, &mut MetadataDelta::default());

        let [before, after] = [&original, &copy].map(|image| &image.topics[&topic]);
        assert_eq!((before.partition(1), after.partition(1)), (Some(&state), Some(&changed)));
        assert!(Arc::ptr_eq(&before.partitions[&0], &after.partitions[&0]));

        // An image from a snapshot shares nothing, and has the same difference.
        let restored = MetadataImage::from_snapshot_bytes(&original.to_snapshot_bytes());
        for before in [original, restored.expect("it was just written")] {
            let delta = MetadataImage::diff(&before, &copy);
            assert_eq!(delta.partitions, [PartitionId::new(topic, 1)].into());
        }
    }

    #[test]
    #[should_panic(expected = "applied again")]
    fn a_record_is_never_applied_twice() {
        let (mut image, records) = sample();
        image.apply(0, 1, &records[0], &mut MetadataDelta::default());
    }
}
