//! The typed configuration of a broker, with Kafka's names in the documentation. Values that are
//! set by name go through the table in `static_config.rs`. There are two presets for timeouts
//! (`lab` and `kafka`). All other defaults are Kafka's, except the replication factors and
//! `min.insync.replicas`, which depend on the number of brokers, so that a new cluster is safe.

use crate::acl::BrokerAuthConfig;
use crate::mutant::Mutant;
use crate::secret_keys::DelegationSecretKey;
use crate::secret_keys::SecureRandomKey;
use kafkarium_protocol::ids::BrokerId;
use serde::{Deserialize, Serialize};

/// A preset for timeouts.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum Timing {
    /// Short timeouts: a failover takes less than a second.
    #[default]
    Lab,
    /// Kafka's defaults.
    Kafka,
}

impl Timing {
    /// Selects one of two times, in milliseconds.
    fn pick(self, lab_ms: u64, kafka_ms: u64) -> u64 {
        match self {
            Timing::Lab => lab_ms,
            Timing::Kafka => kafka_ms,
        }
    }
}

/// The allowed changes of a group's protocol while it has members (KIP-848).
#[derive(
    Debug,
    Clone,
    Copy,
    PartialEq,
    Eq,
    Default,
    Serialize,
    Deserialize,
    strum::EnumString,
    strum::IntoStaticStr,
    strum::VariantNames,
)]
#[strum(serialize_all = "lowercase", ascii_case_insensitive)]
pub enum GroupMigrationPolicy {
    /// From classic to consumer groups and back.
    #[default]
    Bidirectional,
    /// From classic to consumer groups.
    Upgrade,
    /// From consumer to classic groups.
    Downgrade,
    /// None.
    Disabled,
}

impl GroupMigrationPolicy {
    /// The policy with a name, in any case.
    pub fn from_name(name: &str) -> Option<GroupMigrationPolicy> {
        name.parse().ok()
    }

    pub fn name(self) -> &'static str {
        self.into()
    }
}

/// An assignor of the coordinator, for groups with the consumer protocol (KIP-848).
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum ServerSideAssignor {
    /// Balanced and sticky.
    Uniform,
    /// Adjacent partitions, with the same numbers in all topics.
    Range,
}

impl ServerSideAssignor {
    pub fn from_name(name: &str) -> Option<ServerSideAssignor> {
        [ServerSideAssignor::Uniform, ServerSideAssignor::Range]
            .into_iter()
            .find(|assignor| assignor.name() == name)
    }

    pub fn name(self) -> &'static str {
        match self {
            ServerSideAssignor::Uniform => "uniform",
            ServerSideAssignor::Range => "range",
        }
    }
}

/// The windows in which usage is measured.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct QuotaWindows {
    /// `quota.window.num`, with the current window.
    pub count: u64,
    /// `quota.window.size.seconds`.
    pub seconds: u64,
}

impl Default for QuotaWindows {
    fn default() -> QuotaWindows {
        QuotaWindows { count: 11, seconds: 1 }
    }
}

impl QuotaWindows {
    /// The length of a window, in milliseconds.
    pub fn window_size_ms(self) -> u64 {
        self.seconds.saturating_mul(1_000)
    }

    /// The length of all windows, in milliseconds.
    pub fn total_span_ms(self) -> u64 {
        self.window_size_ms().saturating_mul(self.count)
    }
}

/// `delegation.token.*`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct DelegationTokenConfig {
    /// `delegation.token.secret.key`; `None`: delegation tokens are disabled. Not in recordings.
    #[serde(skip)]
    pub key: Option<DelegationSecretKey>,
    /// `delegation.token.max.lifetime.ms`.
    pub max_lifetime_ms: u64,
    /// `delegation.token.expiry.time.ms`.
    pub expiry_time_ms: u64,
    /// `delegation.token.expiry.check.interval.ms`.
    pub expiry_check_interval_ms: u64,
}

impl Default for DelegationTokenConfig {
    fn default() -> DelegationTokenConfig {
        DelegationTokenConfig {
            key: None,
            max_lifetime_ms: 604_800_000,
            expiry_time_ms: 86_400_000,
            expiry_check_interval_ms: 3_600_000,
        }
    }
}

/// The brokers' settings about clients: quotas, telemetry, replica selection and tokens.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct BrokerClientHandlingConfig {
    /// `quota.window.num` and `quota.window.size.seconds`.
    pub quota: QuotaWindows,
    /// `controller.quota.window.num` and `controller.quota.window.size.seconds`.
    pub controller_quota: QuotaWindows,
    /// `telemetry.max.bytes`: for one push of metrics.
    pub telemetry_max_bytes: i32,
    /// Whether `replica.selector.class` is the RackAwareReplicaSelector: consumers read from the
    /// replica in their rack (KIP-392).
    pub selects_by_rack: bool,
    /// `delegation.token.*`.
    pub tokens: DelegationTokenConfig,
    /// Makes nonces and the ids of delegation tokens unpredictable. Not in recordings.
    #[serde(skip)]
    pub random_key: SecureRandomKey,
}

impl Default for BrokerClientHandlingConfig {
    fn default() -> BrokerClientHandlingConfig {
        BrokerClientHandlingConfig {
            quota: QuotaWindows::default(),
            controller_quota: QuotaWindows::default(),
            telemetry_max_bytes: 1_048_576,
            selects_by_rack: false,
            tokens: DelegationTokenConfig::default(),
            random_key: SecureRandomKey::default(),
        }
    }
}

/// Limits for the timeouts of groups: `group.share.min.heartbeat.interval.ms` and similar ones.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct GroupTimeoutBounds {
    /// `max.heartbeat.interval.ms`.
    pub max_heartbeat_interval_ms: u64,
    /// `max.session.timeout.ms`.
    pub max_session_timeout_ms: u64,
    /// `min.heartbeat.interval.ms`.
    pub min_heartbeat_interval_ms: u64,
    /// `min.session.timeout.ms`.
    pub min_session_timeout_ms: u64,
}

impl GroupTimeoutBounds {
    fn for_timing(timing: Timing) -> GroupTimeoutBounds {
        GroupTimeoutBounds {
            max_heartbeat_interval_ms: 15_000,
            max_session_timeout_ms: 60_000,
            min_heartbeat_interval_ms: timing.pick(100, 5_000),
            min_session_timeout_ms: timing.pick(1_000, 45_000),
        }
    }
}

impl Default for GroupTimeoutBounds {
    fn default() -> GroupTimeoutBounds {
        GroupTimeoutBounds::for_timing(Timing::default())
    }
}

/// `group.share.*` and `share.coordinator.state.topic.*` (KIP-932).
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct ShareGroupConfig {
    /// The limits for a group's timeouts.
    pub bounds: GroupTimeoutBounds,
    /// `group.share.delivery.count.limit`.
    pub delivery_count_limit: u64,
    /// `group.share.heartbeat.interval.ms`.
    pub heartbeat_interval_ms: u64,
    /// `group.share.max.share.sessions`: on one broker.
    pub max_sessions: usize,
    /// `group.share.max.size`.
    pub max_size: usize,
    /// `group.share.partition.max.record.locks`.
    pub max_record_locks: u64,
    /// `group.share.record.lock.duration.ms`.
    pub record_lock_ms: u64,
    /// `group.share.session.timeout.ms`.
    pub session_timeout_ms: u64,
    /// `share.coordinator.state.topic.min.isr`.
    pub topic_min_isr: i32,
    /// `share.coordinator.state.topic.num.partitions`.
    pub topic_num_partitions: i32,
    /// `share.coordinator.state.topic.replication.factor`.
    pub topic_replication_factor: i16,
    /// `share.coordinator.state.topic.segment.bytes`.
    pub topic_segment_bytes: u64,
}

impl ShareGroupConfig {
    fn for_timing(timing: Timing, brokers: usize) -> ShareGroupConfig {
        ShareGroupConfig {
            bounds: GroupTimeoutBounds::for_timing(timing),
            delivery_count_limit: 5,
            heartbeat_interval_ms: timing.pick(500, 5_000),
            max_sessions: 2_000,
            max_size: 200,
            max_record_locks: 2_000,
            record_lock_ms: 30_000,
            session_timeout_ms: timing.pick(10_000, 45_000),
            topic_min_isr: if brokers >= 3 { 2 } else { 1 },
            topic_num_partitions: 50,
            topic_replication_factor: i16::try_from(brokers.min(3)).expect("at most three"),
            topic_segment_bytes: 104_857_600,
        }
    }
}

impl Default for ShareGroupConfig {
    fn default() -> ShareGroupConfig {
        ShareGroupConfig::for_timing(Timing::default(), 3)
    }
}

/// `group.streams.*` (KIP-1071).
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct StreamsGroupConfig {
    /// The limits for a group's timeouts.
    pub bounds: GroupTimeoutBounds,
    /// `group.streams.heartbeat.interval.ms`.
    pub heartbeat_interval_ms: u64,
    /// `group.streams.session.timeout.ms`.
    pub session_timeout_ms: u64,
    /// `group.streams.max.size`.
    pub max_size: usize,
    /// `group.streams.initial.rebalance.delay.ms`.
    pub initial_rebalance_delay_ms: u64,
    /// `group.streams.max.standby.replicas`.
    pub max_standby_replicas: usize,
    /// `group.streams.num.standby.replicas`.
    pub num_standby_replicas: usize,
}

impl StreamsGroupConfig {
    fn for_timing(timing: Timing) -> StreamsGroupConfig {
        StreamsGroupConfig {
            bounds: GroupTimeoutBounds::for_timing(timing),
            heartbeat_interval_ms: timing.pick(500, 5_000),
            session_timeout_ms: timing.pick(10_000, 45_000),
            max_size: 2_147_483_647,
            initial_rebalance_delay_ms: timing.pick(0, 3_000),
            max_standby_replicas: 2,
            num_standby_replicas: 0,
        }
    }
}

impl Default for StreamsGroupConfig {
    fn default() -> StreamsGroupConfig {
        StreamsGroupConfig::for_timing(Timing::default())
    }
}

/// When the controller starts elections of partition leaders by itself.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct LeaderElectionConfig {
    /// Whether enabling unclean elections starts one at once. Kafka waits for
    /// `unclean.leader.election.interval.ms`.
    pub unclean_at_once: bool,
    /// `leader.imbalance.per.broker.percentage`.
    pub imbalance_percentage: u32,
}

/// The configuration of all brokers in a cluster. A field without a comment is Kafka's setting of
/// the same name.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct ClusterConfig {
    pub cluster_id: String,
    pub broker_heartbeat_interval_ms: u64,
    pub broker_session_timeout_ms: u64,
    /// `controller.quorum.election.timeout.ms`.
    pub quorum_election_timeout_ms: u64,
    /// `controller.quorum.fetch.timeout.ms`.
    pub quorum_fetch_timeout_ms: u64,
    /// `controller.quorum.election.backoff.max.ms`.
    pub quorum_election_backoff_max_ms: u64,
    /// `controller.quorum.request.timeout.ms`.
    pub quorum_request_timeout_ms: u64,
    /// How long the leader delays an empty metadata Fetch (`MAX_FETCH_WAIT_MS` in Kafka). Well
    /// below the fetch timeout.
    pub quorum_fetch_wait_max_ms: u64,
    /// Metadata bytes after which a snapshot is written
    /// (`metadata.log.max.record.bytes.between.snapshots`).
    pub metadata_snapshot_bytes: u64,
    pub replica_lag_time_max_ms: u64,
    pub replica_fetch_wait_max_ms: u64,
    /// `replica.fetch.max.bytes`: for one partition.
    pub replica_fetch_max_bytes: u32,
    /// `replica.fetch.response.max.bytes`: for one response.
    pub replica_fetch_response_max_bytes: u32,
    pub replica_fetch_backoff_ms: u64,
    /// The timeout of requests to other brokers.
    pub peer_request_timeout_ms: u64,
    /// `fetch.max.bytes`: for one response to a client.
    pub fetch_max_bytes: u32,
    /// `max.incremental.fetch.session.cache.slots`.
    pub fetch_session_slots: usize,
    /// `log.retention.check.interval.ms`.
    pub retention_check_interval_ms: u64,
    /// The interval if retention is set explicitly, for the topic or for the brokers, so that a
    /// short one takes effect soon.
    pub own_retention_check_interval_ms: u64,
    /// The maximum number of partitions that a broker or the controller handles in one step, so
    /// that heartbeats are not delayed. It is lower in simulated clusters.
    #[serde(rename = "portion")]
    pub partitions_per_step: usize,
    /// How many log directories each broker has (`log.dirs`).
    pub log_dirs: u8,
    /// `log.cleaner.backoff.ms` at the start: how long the cleaner waits if no log needs
    /// compaction. It can change while brokers run.
    pub cleaner_backoff_ms: u64,
    /// `log.cleaner.enable`.
    pub cleaner_enabled: bool,
    /// `leader.imbalance.check.interval.seconds`, in milliseconds.
    pub leader_imbalance_check_interval_ms: u64,
    pub auto_leader_rebalance_enable: bool,
    pub elections: LeaderElectionConfig,
    pub auto_create_topics_enable: bool,
    pub num_partitions: i32,
    pub default_replication_factor: i16,
    pub min_insync_replicas: i32,
    /// `producer.id.expiration.ms` at the start. It can change while brokers run.
    pub producer_id_expiration_ms: u64,
    /// How often expired producers are looked for. Only the simulator changes it.
    pub producer_id_expiration_check_interval_ms: u64,
    /// `group.consumer.assignors`, the first being the default.
    pub group_consumer_assignors: Vec<ServerSideAssignor>,
    pub group_consumer_heartbeat_interval_ms: u64,
    pub group_consumer_max_heartbeat_interval_ms: u64,
    pub group_consumer_max_session_timeout_ms: u64,
    pub group_consumer_max_size: usize,
    pub group_consumer_migration_policy: GroupMigrationPolicy,
    pub group_consumer_min_heartbeat_interval_ms: u64,
    pub group_consumer_min_session_timeout_ms: u64,
    pub group_consumer_session_timeout_ms: u64,
    pub group_initial_rebalance_delay_ms: u64,
    pub group_min_session_timeout_ms: u64,
    pub group_max_session_timeout_ms: u64,
    pub group_max_size: usize,
    pub offset_metadata_max_bytes: usize,
    /// `offsets.commit.timeout.ms`: for all writes of a group coordinator.
    pub offsets_commit_timeout_ms: u64,
    pub offsets_retention_check_interval_ms: u64,
    pub offsets_retention_minutes: u64,
    pub offsets_topic_num_partitions: i32,
    pub offsets_topic_replication_factor: i16,
    pub offsets_topic_segment_bytes: u64,
    /// `transaction.abort.timed.out.transaction.cleanup.interval.ms`: how often coordinators look
    /// for transactions after their timeout, and for expired transactional ids.
    pub transaction_sweep_interval_ms: u64,
    pub transaction_max_timeout_ms: u64,
    /// `transaction.state.log.min.isr`.
    pub transaction_topic_min_isr: i32,
    /// `transaction.state.log.num.partitions`.
    pub transaction_topic_num_partitions: i32,
    /// `transaction.state.log.replication.factor`.
    pub transaction_topic_replication_factor: i16,
    /// `transaction.state.log.segment.bytes`.
    pub transaction_topic_segment_bytes: u64,
    pub transactional_id_expiration_ms: u64,
    pub share: ShareGroupConfig,
    /// Groups of Kafka Streams.
    pub streams: StreamsGroupConfig,
    /// The settings for clients.
    pub clients: BrokerClientHandlingConfig,
    /// Settings without a field, by Kafka's name: the brokers' static configuration.
    /// DescribeConfigs returns them, and topics inherit them where the broker's key is a topic
    /// key's default.
    pub properties: std::collections::BTreeMap<String, String>,
    /// Settings of topics, by name, that each new topic gets as its own in place of the brokers'
    /// static value. That value then applies only to the topics that exist already.
    #[serde(skip)]
    pub new_topic_configs: std::collections::BTreeMap<String, String>,
    /// `authorizer.class.name`: whether ACLs are checked.
    pub has_authorizer: bool,
    /// `super.users`, `allow.everyone.if.no.acl.found` and `connections.max.reauth.ms`.
    pub access: BrokerAuthConfig,
    pub ssl_principal_mapping_rules: String,
    /// A planted bug, in a simulated cluster: see [`ClusterConfig::with_mutant`].
    #[serde(skip)]
    pub(crate) mutant: Option<Mutant>,
}

/// The values for settings that a recording of an older version does not have.
impl Default for ClusterConfig {
    fn default() -> ClusterConfig {
        ClusterConfig::for_timing(Timing::default(), "", 3)
    }
}

impl ClusterConfig {
    /// The defaults of a cluster. `timing` chooses between short timeouts and Kafka's, and the
    /// number of brokers limits the replication factors.
    pub fn for_timing(timing: Timing, cluster_id: &str, brokers: usize) -> ClusterConfig {
        ClusterConfig {
            cluster_id: cluster_id.to_owned(),
            broker_heartbeat_interval_ms: timing.pick(100, 2_000),
            broker_session_timeout_ms: timing.pick(600, 9_000),
            quorum_election_timeout_ms: timing.pick(150, 1_000),
            quorum_fetch_timeout_ms: timing.pick(300, 2_000),
            quorum_election_backoff_max_ms: timing.pick(100, 1_000),
            quorum_request_timeout_ms: timing.pick(300, 2_000),
            quorum_fetch_wait_max_ms: timing.pick(100, 500),
            metadata_snapshot_bytes: 20 * 1024 * 1024,

            replica_lag_time_max_ms: timing.pick(1_000, 30_000),
            replica_fetch_wait_max_ms: timing.pick(100, 500),
            replica_fetch_max_bytes: 1024 * 1024,
            replica_fetch_response_max_bytes: 10 * 1024 * 1024,
            replica_fetch_backoff_ms: timing.pick(50, 1_000),
            peer_request_timeout_ms: timing.pick(1_000, 30_000),
            fetch_max_bytes: 55 * 1024 * 1024,
            fetch_session_slots: 1_000,

            retention_check_interval_ms: 300_000,
            own_retention_check_interval_ms: timing.pick(1_000, 300_000),
            partitions_per_step: 100,
            log_dirs: 1,
            cleaner_backoff_ms: timing.pick(1_000, 15_000),
            cleaner_enabled: true,

            leader_imbalance_check_interval_ms: 300_000,
            auto_leader_rebalance_enable: true,
            elections: LeaderElectionConfig {
                unclean_at_once: timing == Timing::Lab,
                imbalance_percentage: 10,
            },
            auto_create_topics_enable: true,
            num_partitions: 1,
            default_replication_factor: i16::try_from(brokers.min(3)).expect("at most three"),
            min_insync_replicas: if brokers >= 3 { 2 } else { 1 },
            producer_id_expiration_ms: 86_400_000,
            producer_id_expiration_check_interval_ms: 600_000,

            group_consumer_assignors: vec![ServerSideAssignor::Uniform, ServerSideAssignor::Range],
            group_consumer_heartbeat_interval_ms: timing.pick(500, 5_000),
            group_consumer_max_heartbeat_interval_ms: 15_000,
            group_consumer_max_session_timeout_ms: 60_000,
            group_consumer_max_size: 2_147_483_647,
            group_consumer_migration_policy: GroupMigrationPolicy::Bidirectional,
            group_consumer_min_heartbeat_interval_ms: timing.pick(100, 5_000),
            group_consumer_min_session_timeout_ms: timing.pick(1_000, 45_000),
            group_consumer_session_timeout_ms: timing.pick(10_000, 45_000),
            group_initial_rebalance_delay_ms: timing.pick(0, 3_000),
            group_min_session_timeout_ms: timing.pick(1_000, 6_000),
            group_max_session_timeout_ms: 1_800_000,
            group_max_size: 2_147_483_647,

            offset_metadata_max_bytes: 4_096,
            offsets_commit_timeout_ms: 5_000,
            offsets_retention_check_interval_ms: 600_000,
            offsets_retention_minutes: 10_080,
            offsets_topic_num_partitions: 50,
            offsets_topic_replication_factor: i16::try_from(brokers.min(3)).expect("at most three"),
            offsets_topic_segment_bytes: 104_857_600,

            transaction_sweep_interval_ms: timing.pick(500, 10_000),
            transaction_max_timeout_ms: 900_000,
            transaction_topic_min_isr: if brokers >= 3 { 2 } else { 1 },
            transaction_topic_num_partitions: 50,
            transaction_topic_replication_factor: i16::try_from(brokers.min(3))
                .expect("at most three"),
            transaction_topic_segment_bytes: 104_857_600,
            transactional_id_expiration_ms: 604_800_000,

            share: ShareGroupConfig::for_timing(timing, brokers),
            streams: StreamsGroupConfig::for_timing(timing),
            clients: BrokerClientHandlingConfig::default(),
            properties: std::collections::BTreeMap::new(),
            new_topic_configs: std::collections::BTreeMap::new(),
            has_authorizer: false,
            access: BrokerAuthConfig::default(),
            ssl_principal_mapping_rules: "DEFAULT".to_owned(),
            mutant: None,
        }
    }
}

impl ClusterConfig {
    /// The defaults of brokers that serve other programs. They differ from those of the simulator,
    /// whose clients need no delay before the first rebalance.
    pub fn for_live_brokers(timing: Timing, cluster_id: &str, brokers: usize) -> ClusterConfig {
        let mut config = ClusterConfig::for_timing(timing, cluster_id, brokers);
        // kafka-python can lose its assignment if it has joined before it has the topic's metadata.
        config.group_initial_rebalance_delay_ms = timing.pick(300, 3_000);
        config
    }

    /// The configuration with a planted bug, only for simulated clusters: no setting leads here,
    /// and a live host never calls it (a test checks the source for that).
    pub fn with_mutant(self, mutant: Option<Mutant>) -> ClusterConfig {
        ClusterConfig { mutant, ..self }
    }

    /// The planted bug, if there is one.
    pub fn mutant(&self) -> Option<Mutant> {
        self.mutant
    }

    /// Whether this bug is planted.
    pub fn has_mutant(&self, mutant: Mutant) -> bool {
        self.mutant == Some(mutant)
    }
}

/// The most dedicated controllers of a cluster.
pub const DEDICATED_CONTROLLERS_MAX: u8 = 9;

/// The ids that dedicated controllers get, in rising order. They leave the low ones to brokers that
/// are added later.
pub fn dedicated_controller_ids() -> impl Iterator<Item = BrokerId> {
    (101..).map(BrokerId)
}

/// The timestamps of a topic's records (`message.timestamp.type`).
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum TimestampType {
    /// The producer's time.
    #[default]
    CreateTime,
    /// The leader's time of the append.
    LogAppendTime,
}

/// The replicas of a topic that a broker throttles as their leader or as their follower, and the
/// limit (`leader.replication.throttled.replicas`, `follower.replication.throttled.replicas`,
/// `….rate`).
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ThrottledReplicas {
    /// The partitions; `None` for all.
    pub partitions: Option<Vec<i32>>,
    /// Bytes per second.
    pub rate: u64,
}

/// A topic's resolved configuration: the topic's own value, else the brokers' dynamic one, else
/// their static one, else Kafka's default (`LogConfig`). `controller::configs::topic_config`
/// creates it. A field without a comment is Kafka's setting of the same name.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TopicConfig {
    pub min_insync_replicas: i32,
    pub unclean_leader_election_enable: bool,
    /// `retention.ms`; `None` for −1.
    pub retention_ms: Option<u64>,
    /// `retention.bytes`; `None` for −1.
    pub retention_bytes: Option<u64>,
    /// Whether one of the two is set explicitly, for the topic or for the brokers.
    pub has_own_retention: bool,
    pub segment_bytes: u64,
    pub segment_ms: u64,
    pub flush_messages: u64,
    pub max_message_bytes: u32,
    pub message_timestamp_type: TimestampType,
    /// `message.timestamp.before.max.ms`.
    pub timestamp_before_max_ms: u64,
    /// `message.timestamp.after.max.ms`.
    pub timestamp_after_max_ms: u64,
    /// Whether `cleanup.policy` contains `delete`.
    pub cleanup_delete: bool,
    /// Whether `cleanup.policy` contains `compact`.
    pub cleanup_compact: bool,
    pub delete_retention_ms: u64,
    pub min_compaction_lag_ms: u64,
    pub max_compaction_lag_ms: u64,
    /// `min.cleanable.dirty.ratio`, in millionths.
    pub min_cleanable_dirty_millionths: u64,
    /// `compression.type` is stored and returned, but batches keep the producer's compression.
    pub compression_type: String,
    /// `compressed.records.validation.enable`, a configuration of brokers.
    pub validates_compressed_records: bool,
    /// How the leader of a partition throttles it; `None` if it does not.
    pub leader_throttle: Option<ThrottledReplicas>,
    /// How a follower of a partition throttles it; `None` if it does not.
    pub follower_throttle: Option<ThrottledReplicas>,
}

impl Default for TopicConfig {
    fn default() -> TopicConfig {
        TopicConfig {
            min_insync_replicas: 1,
            unclean_leader_election_enable: false,
            retention_ms: Some(604_800_000),
            retention_bytes: None,
            has_own_retention: false,
            segment_bytes: 1024 * 1024 * 1024,
            segment_ms: 604_800_000,
            flush_messages: i64::MAX.cast_unsigned(),
            max_message_bytes: 1_048_588,
            message_timestamp_type: TimestampType::CreateTime,
            timestamp_before_max_ms: u64::MAX,
            timestamp_after_max_ms: 3_600_000,
            cleanup_delete: true,
            cleanup_compact: false,
            delete_retention_ms: 86_400_000,
            min_compaction_lag_ms: 0,
            max_compaction_lag_ms: i64::MAX.cast_unsigned(),
            min_cleanable_dirty_millionths: 500_000,
            compression_type: "producer".to_owned(),
            validates_compressed_records: true,
            leader_throttle: None,
            follower_throttle: None,
        }
    }
}
