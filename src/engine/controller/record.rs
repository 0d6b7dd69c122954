//! The records of the metadata log. The active controller decides them, the quorum replicates them,
//! and every broker applies them (Kafka's `metadata/src/main/resources/common/metadata`). They are
//! JSON values in ordinary record batches, so that people can read the log. A new field needs a
//! default.

use crate::access::delegation::DelegationToken;
use crate::access::scram::ScramCredential;
use crate::quota::limit::{QuotaEntity, QuotaLimit, QuotaType};
use bytes::Bytes;
use kafkarium_base::acl::Acl;
use kafkarium_protocol::ids::{BrokerId, DirectoryId, TopicId};
use kafkarium_protocol::sasl::SaslMechanism;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use uuid::Uuid;

/// A map whose keys are not strings, as a list of pairs, because of JSON.
pub mod pairs {
    use serde::{Deserialize, Deserializer, Serialize, Serializer};
    use std::collections::BTreeMap;

    /// Writes the pairs.
    pub fn serialize<K: Serialize, V: Serialize, S: Serializer>(
        map: &BTreeMap<K, V>,
        serializer: S,
    ) -> Result<S::Ok, S::Error> {
        serializer.collect_seq(map)
    }

    /// Reads the pairs.
    pub fn deserialize<'de, K, V, D>(deserializer: D) -> Result<BTreeMap<K, V>, D::Error>
    where
        K: Deserialize<'de> + Ord,
        V: Deserialize<'de>,
        D: Deserializer<'de>,
    {
        Ok(Vec::<(K, V)>::deserialize(deserializer)?.into_iter().collect())
    }
}

/// One change.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "type")]
#[expect(missing_docs, reason = "the fields are named as in Kafka's records of the same name")]
pub enum MetadataRecord {
    /// A new leader of the quorum has begun its epoch (control record LeaderChange).
    LeaderChange { leader: BrokerId, epoch: i32 },
    /// The voters of the quorum from here on (KIP-853).
    Voters {
        // An internally tagged enum cannot read numbers that JSON made strings of, as the keys of a
        // map.
        #[serde(with = "crate::controller::record::pairs")]
        voters: BTreeMap<BrokerId, DirectoryId>,
    },
    /// The level of a feature (`metadata.version`, …).
    Feature { name: String, level: i16 },
    /// A broker has registered; its broker epoch is this record's offset. It starts fenced.
    RegisterBroker {
        broker: BrokerId,
        incarnation: Uuid,
        directory: DirectoryId,
        broker_epoch: i64,
        host: String,
        port: u16,
        rack: Option<String>,
        is_controller: bool,
    },
    /// A broker is no longer part of the cluster.
    UnregisterBroker { broker: BrokerId, broker_epoch: i64 },
    /// A registered broker was fenced, unfenced, or began a controlled shutdown: only what is
    /// `Some` changes.
    BrokerRegistrationChange {
        broker: BrokerId,
        broker_epoch: i64,
        fenced: Option<bool>,
        in_controlled_shutdown: Option<bool>,
    },
    /// A topic without partitions yet.
    Topic { name: String, id: TopicId },
    /// A topic and its partitions are gone.
    RemoveTopic { id: TopicId },
    /// A new partition.
    Partition { topic: TopicId, partition: i32, state: PartitionState },
    /// A partition's new state, with raised epochs (Kafka's PartitionChangeRecord, but complete).
    PartitionChange { topic: TopicId, partition: i32, state: PartitionState },
    /// A configuration value, or its removal.
    Config { resource: ConfigResource, key: String, value: Option<String> },
    /// Producer ids below `next` have been given to brokers.
    ProducerIds { broker: BrokerId, broker_epoch: i64, next: i64 },
    /// A new ACL.
    AccessControlEntry { acl: Acl },
    /// An ACL was removed.
    RemoveAccessControlEntry { acl: Acl },
    /// A user can log in with this password.
    UserScramCredential { user: String, mechanism: SaslMechanism, credential: ScramCredential },
    /// The user can no longer log in with it.
    RemoveUserScramCredential { user: String, mechanism: SaslMechanism },
    /// A quota, or its removal.
    ClientQuota { entity: QuotaEntity, key: QuotaType, value: Option<QuotaLimit> },
    /// A new delegation token, or another expiry time of one.
    DelegationToken { token: DelegationToken },
    /// The token was removed.
    RemoveDelegationToken { id: String },
    /// No change: lets the high watermark rise.
    NoOp,
}

/// A record that cannot be read: of a newer release, or damaged.
#[derive(Debug, thiserror::Error)]
#[error("unreadable metadata record: {0}")]
pub struct MetadataDecodeError(#[from] serde_json::Error);

/// A record as the value of a Kafka record.
pub fn encode(record: &MetadataRecord) -> Bytes {
    Bytes::from(
        serde_json::to_vec(record).expect("a metadata record has nothing that JSON cannot hold"),
    )
}

/// How the most frequent records of [`encode`] start.
const PARTITION_CHANGE_PREFIX: &[u8] = br#"{"type":"PartitionChange","#;
const PARTITION_PREFIX: &[u8] = br#"{"type":"Partition","#;

/// The fields of both.
#[derive(Deserialize)]
struct PartitionRecordFields {
    topic: TopicId,
    partition: i32,
    state: PartitionState,
}

/// Reads what [`encode`] wrote.
///
/// # Errors
/// If the bytes are no record that this release knows.
pub fn decode(bytes: &[u8]) -> Result<MetadataRecord, MetadataDecodeError> {
    let is_change = bytes.starts_with(PARTITION_CHANGE_PREFIX);
    if !is_change && !bytes.starts_with(PARTITION_PREFIX) {
        return Ok(serde_json::from_slice(bytes)?);
    }

    // With a known type, the JSON is parsed only once.
    let PartitionRecordFields { topic, partition, state } = serde_json::from_slice(bytes)?;
    Ok(if is_change {
        MetadataRecord::PartitionChange { topic, partition, state }
    } else {
        MetadataRecord::Partition { topic, partition, state }
    })
}

/// What a configuration belongs to.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(tag = "kind", content = "name")]
pub enum ConfigResource {
    /// Every broker (the cluster-wide default).
    Cluster,
    Broker(BrokerId),
    /// A topic, by name.
    Topic(String),
    /// A group, by name (KIP-848); it need not exist.
    Group(String),
    /// A subscription of clients' metrics (KIP-714).
    ClientMetrics(String),
}

/// The state of a partition as the controller decides it (Kafka's `PartitionRegistration`).
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct PartitionState {
    /// The replicas in order of preference.
    pub replicas: Vec<BrokerId>,
    pub isr: Vec<BrokerId>,
    /// Eligible leader replicas (KIP-966).
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub elr: Vec<BrokerId>,
    /// The leader of last resort when ISR and ELR are empty.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub last_known_elr: Vec<BrokerId>,
    /// Replicas that a reassignment adds.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub adding: Vec<BrokerId>,
    /// Replicas that a reassignment removes at its end.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub removing: Vec<BrokerId>,
    /// The leader; `None` while no replica can lead.
    pub leader: Option<BrokerId>,
    /// Rises with every new leader.
    pub leader_epoch: i32,
    /// Rises with every change.
    pub partition_epoch: i32,
    /// The leader was elected uncleanly and has not confirmed its ISR yet
    /// (`LeaderRecoveryState.RECOVERING`).
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_recovering: bool,
    /// Replicas that were in sync or eligible until an unclean shutdown, or until the complete ISR
    /// was lost at once, in that order: the last one has at least the records of the others. One of
    /// them leads if no replica is in sync or eligible and the last leader is damaged. Emptied when
    /// a leader continues.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub last_in_sync: Vec<BrokerId>,
    /// Replicas that have lost some of their records, until they are in sync again. The leader is
    /// one of them while it leads with the records that it has left.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub damaged: Vec<DamagedReplica>,
}

/// A replica that lacks records which it once had.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct DamagedReplica {
    pub broker: BrokerId,
    /// It has all records before this offset; −1 if its records are unknown.
    pub end_offset: i64,
}

impl PartitionState {
    /// A new partition: the first in-sync replica leads, all epochs are 0.
    ///
    /// # Panics
    /// If `isr` is empty.
    pub fn new(replicas: Vec<BrokerId>, isr: Vec<BrokerId>) -> PartitionState {
        let leader = Some(*isr.first().expect("a new partition has a replica in sync"));
        PartitionState {
            replicas,
            isr,
            elr: Vec::new(),
            last_known_elr: Vec::new(),
            adding: Vec::new(),
            removing: Vec::new(),
            leader,
            leader_epoch: 0,
            partition_epoch: 0,
            is_recovering: false,
            last_in_sync: Vec::new(),
            damaged: Vec::new(),
        }
    }

    /// Whether a reassignment is in progress.
    pub fn is_reassigning(&self) -> bool {
        !self.adding.is_empty() || !self.removing.is_empty()
    }

    /// Whether a replica lacks records that it once had.
    pub(crate) fn is_replica_damaged(&self, broker: BrokerId) -> bool {
        self.damaged.iter().any(|damaged| damaged.broker == broker)
    }

    /// The preferred leader: the first replica.
    pub fn preferred_leader(&self) -> Option<BrokerId> {
        self.replicas.first().copied()
    }

    /// How many replicas have to be in sync for acks=all: `min.insync.replicas`, but never more
    /// than there are replicas (`getTopicEffectiveMinIsr` in Kafka's controller, `effectiveMinIsr`
    /// in its leaders: both must agree).
    pub fn effective_min_isr(&self, min_insync_replicas: i32) -> usize {
        usize::try_from(min_insync_replicas).unwrap_or(0).clamp(1, self.replicas.len().max(1))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use kafkarium_base::acl::{Operation, PatternType, Permission, ResourceType};
    use kafkarium_protocol::sasl::ScramHash;
    use uuid::Uuid;

    fn acl() -> Acl {
        Acl {
            resource: ResourceType::Topic,
            name: "orders".to_owned(),
            pattern: PatternType::Prefixed,
            principal: "User:app".to_owned(),
            host: "*".to_owned(),
            operation: Operation::Read,
            permission: Permission::Allow,
        }
    }

    fn quotas() -> [MetadataRecord; 2] {
        let entity =
            QuotaEntity { user: Some("app".to_owned()), client_id: Some(String::new()), ip: None };
        let key = QuotaType::RequestPercentage;
        let value = QuotaLimit::from_wire(12.5);
        let removed = QuotaType::ProducerByteRate;
        [
            MetadataRecord::ClientQuota { entity, key, value },
            MetadataRecord::ClientQuota {
                entity: QuotaEntity::default(),
                key: removed,
                value: None,
            },
        ]
    }

    fn tokens() -> [MetadataRecord; 2] {
        let token = DelegationToken {
            id: "7c0a".to_owned(),
            owner: "User:app".to_owned(),
            requester: "User:admin".to_owned(),
            renewers: vec!["User:reader".to_owned()],
            issued_ms: 1,
            expires_ms: 2,
            max_ms: 3,
        };
        [
            MetadataRecord::RemoveDelegationToken { id: token.id.clone() },
            MetadataRecord::DelegationToken { token },
        ]
    }

    #[test]
    fn every_kind_of_record_round_trips() {
        let state = PartitionState {
            elr: vec![BrokerId(3)],
            is_recovering: true,
            last_in_sync: vec![BrokerId(3)],
            damaged: vec![DamagedReplica { broker: BrokerId(1), end_offset: 7 }],
            ..PartitionState::new(vec![BrokerId(1), BrokerId(3)], vec![BrokerId(1)])
        };
        let topic = TopicId(Uuid::from_u128(7));
        let directory = DirectoryId(Uuid::from_u128(8));
        let records = [
            MetadataRecord::LeaderChange { leader: BrokerId(1), epoch: 4 },
            MetadataRecord::Voters {
                voters: BTreeMap::from([(BrokerId(1), directory), (BrokerId(2), directory)]),
            },
            MetadataRecord::Feature { name: "metadata.version".to_owned(), level: 27 },
            MetadataRecord::RegisterBroker {
                broker: BrokerId(1),
                incarnation: Uuid::from_u128(9),
                directory,
                broker_epoch: 12,
                host: "localhost".to_owned(),
                port: 9092,
                rack: None,
                is_controller: true,
            },
            MetadataRecord::UnregisterBroker { broker: BrokerId(1), broker_epoch: 12 },
            MetadataRecord::BrokerRegistrationChange {
                broker: BrokerId(1),
                broker_epoch: 12,
                fenced: Some(false),
                in_controlled_shutdown: None,
            },
            MetadataRecord::Topic { name: "orders".to_owned(), id: topic },
            MetadataRecord::RemoveTopic { id: topic },
            MetadataRecord::Partition { topic, partition: 0, state: state.clone() },
            MetadataRecord::PartitionChange { topic, partition: 0, state },
            MetadataRecord::Config {
                resource: ConfigResource::Broker(BrokerId(2)),
                key: "retention.ms".to_owned(),
                value: None,
            },
            MetadataRecord::Config {
                resource: ConfigResource::Cluster,
                key: "min.insync.replicas".to_owned(),
                value: Some("2".to_owned()),
            },
            MetadataRecord::Config {
                resource: ConfigResource::Group("billing".to_owned()),
                key: "consumer.session.timeout.ms".to_owned(),
                value: Some("50000".to_owned()),
            },
            MetadataRecord::ProducerIds { broker: BrokerId(1), broker_epoch: 12, next: 3000 },
            MetadataRecord::AccessControlEntry { acl: acl() },
            MetadataRecord::RemoveAccessControlEntry { acl: acl() },
            MetadataRecord::UserScramCredential {
                user: "app".to_owned(),
                mechanism: SaslMechanism::ScramSha512,
                credential: ScramCredential::from_salted_password(
                    ScramHash::Sha512,
                    b"salted",
                    b"salt",
                    4_096,
                ),
            },
            MetadataRecord::RemoveUserScramCredential {
                user: "app".to_owned(),
                mechanism: SaslMechanism::ScramSha512,
            },
            MetadataRecord::NoOp,
        ];
        for record in records.into_iter().chain(quotas()).chain(tokens()) {
            assert_eq!(decode(&encode(&record)).expect("it was just written"), record);
            let is_change = matches!(record, MetadataRecord::PartitionChange { .. });
            assert_eq!(
                encode(&record).starts_with(PARTITION_CHANGE_PREFIX),
                is_change,
                "{record:?}"
            );
            let is_partition = matches!(record, MetadataRecord::Partition { .. });
            assert_eq!(encode(&record).starts_with(PARTITION_PREFIX), is_partition, "{record:?}");
        }
    }

    #[test]
    fn damaged_or_unknown_records_are_errors() {
        for bytes in [&b""[..], b"{}", b"{\"type\":\"Teleport\"}", b"\xff\xff"] {
            assert!(decode(bytes).is_err());
        }
    }
}
