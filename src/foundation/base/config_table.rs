//! The table of configurations: all topic configurations of Kafka 4, those of groups, the broker
//! configurations with an effect here, and others that tools read. Each has its name, type, default
//! and allowed values, whether it can change while brokers run, and a description.
//!
//! Invariants: names are unique within a scope and sorted. Every default is valid. Every synonym of
//! a topic configuration is a broker configuration of the table.
//!
//! The defaults are Kafka's. Different values of this program (timeouts, replication factors) are
//! static configuration, and reported as such. Most configurations for security and tiered storage
//! are missing, because they would have no effect.
//!
//! Deviation: `segment.bytes` can be as small as 14 bytes, as up to Kafka 3.9 (KIP-1030 raised it
//! to 1 MiB), so that you can watch retention.

use crate::config_def::{
    BrokerConfigFallback, ConfigDef, ConfigScope, ConfigType, ConfigUpdateMode, ConfigValidator,
};
use crate::config_ignored::IGNORED_CONFIGS;
use ConfigType::{Boolean, Double, Int, List, Long, Password, Short};
use ConfigUpdateMode::{ClusterWide, PerBroker, ReadOnly};
use ConfigValidator::{
    Any, AnyOf, AtLeast, Between, Level, ListOf, MappingRules, OneOf, Principals, Ratio, Replicas,
};

const fn define_synonym(name: &'static str) -> BrokerConfigFallback {
    BrokerConfigFallback { name, factor: 1 }
}

const fn define_scaled_synonym(name: &'static str, factor: i64) -> BrokerConfigFallback {
    BrokerConfigFallback { name, factor }
}

const fn define_topic_config(
    name: &'static str,
    kind: ConfigType,
    default: &'static str,
    validator: ConfigValidator,
    synonyms: &'static [BrokerConfigFallback],
    doc: &'static str,
) -> ConfigDef {
    let default = Some(default);
    ConfigDef {
        name,
        kind,
        default,
        scope: ConfigScope::Topic,
        update: ClusterWide,
        validator,
        synonyms,
        doc,
        has_effect: true,
    }
}

const fn define_broker_config(
    name: &'static str,
    kind: ConfigType,
    default: &'static str,
    validator: ConfigValidator,
    update: ConfigUpdateMode,
    doc: &'static str,
) -> ConfigDef {
    ConfigDef {
        name,
        kind,
        default: Some(default),
        scope: ConfigScope::Broker,
        update,
        validator,
        synonyms: &[],
        doc,
        has_effect: true,
    }
}

const fn define_group_config(
    name: &'static str,
    default: &'static str,
    synonyms: &'static [BrokerConfigFallback],
    doc: &'static str,
) -> ConfigDef {
    let kind = Int;
    let default = Some(default);
    ConfigDef {
        name,
        kind,
        default,
        scope: ConfigScope::Group,
        update: ClusterWide,
        validator: AtLeast(1),
        synonyms,
        doc,
        has_effect: true,
    }
}

/// How long Kafka waits before it assigns.
const fn define_assignment_interval_config(
    name: &'static str,
    default: &'static str,
    synonyms: &'static [BrokerConfigFallback],
) -> ConfigDef {
    let doc = "How long Kafka gathers changes before it assigns; without effect here: kafkarium \
               assigns at once.";
    ConfigDef { validator: AtLeast(0), ..define_group_config(name, default, synonyms, doc) }
        .without_effect()
}

const fn define_client_metrics_config(
    name: &'static str,
    kind: ConfigType,
    default: &'static str,
    validator: ConfigValidator,
    doc: &'static str,
) -> ConfigDef {
    let scope = ConfigScope::ClientMetrics;
    let update = ClusterWide;
    let default = Some(default);
    ConfigDef {
        name,
        kind,
        default,
        scope,
        update,
        validator,
        synonyms: &[],
        doc,
        has_effect: true,
    }
}

const fn define_group_string_config(
    name: &'static str,
    default: &'static str,
    validator: ConfigValidator,
    doc: &'static str,
) -> ConfigDef {
    let kind = ConfigType::String;
    let default = Some(default);
    ConfigDef {
        name,
        kind,
        default,
        scope: ConfigScope::Group,
        update: ClusterWide,
        validator,
        synonyms: &[],
        doc,
        has_effect: true,
    }
}

const fn define_without_default(
    name: &'static str,
    kind: ConfigType,
    validator: ConfigValidator,
    update: ConfigUpdateMode,
    doc: &'static str,
) -> ConfigDef {
    ConfigDef {
        name,
        kind,
        default: None,
        scope: ConfigScope::Broker,
        update,
        validator,
        synonyms: &[],
        doc,
        has_effect: true,
    }
}

const HOUR_MS: i64 = 3_600_000;
const MINUTE_MS: i64 = 60_000;
const I32_MAX: &str = "2147483647";
const I64_MAX: &str = "9223372036854775807";
const CODECS: &[&str] = &["uncompressed", "zstd", "lz4", "snappy", "gzip", "producer"];
const TIMESTAMPS: &[&str] = &["CreateTime", "LogAppendTime"];
const ISOLATIONS: &[&str] = &["read_committed", "read_uncommitted"];
const POLICIES: &[&str] = &["compact", "delete"];
const ASSIGNORS: &[&str] = &["uniform", "range"];
/// The authorizer that checks ACLs.
pub const AUTHORIZER: &str = "org.apache.kafka.metadata.authorizer.StandardAuthorizer";
/// The class that lets consumers read from the replica in their rack.
pub const RACK_SELECTOR: &str = "org.apache.kafka.common.replica.RackAwareReplicaSelector";
const MIGRATIONS: &[&str] = <crate::config::GroupMigrationPolicy as strum::VariantNames>::VARIANTS;

/// The configurations of topics, by name.
#[rustfmt::skip]
pub static TOPIC_CONFIGS: &[ConfigDef] = &[
    define_topic_config("cleanup.policy", List, "delete", AnyOf(POLICIES), &[define_synonym("log.cleanup.policy")],
        "What happens to old records: deleted by age and size, or compacted to the last one of each key."),
    define_topic_config("compression.gzip.level", Int, "-1", Level(9), &[define_synonym("compression.gzip.level")],
        "The level that Kafka uses if compression.type is gzip; without effect here.").without_effect(),
    define_topic_config("compression.lz4.level", Int, "9", Between(1, 17), &[define_synonym("compression.lz4.level")],
        "The level that Kafka uses if compression.type is lz4; without effect here.").without_effect(),
    define_topic_config("compression.type", ConfigType::String, "producer", OneOf(CODECS), &[define_synonym("compression.type")],
        "The codec with which Kafka stores batches; without effect here: batches keep the producer's compression.").without_effect(),
    define_topic_config("compression.zstd.level", Int, "3", Between(-131_072, 22), &[define_synonym("compression.zstd.level")],
        "The level that Kafka uses if compression.type is zstd; without effect here.").without_effect(),
    define_topic_config("delete.retention.ms", Long, "86400000", AtLeast(0), &[define_synonym("log.cleaner.delete.retention.ms")],
        "How long tombstones stay in a compacted topic."),
    define_topic_config("file.delete.delay.ms", Long, "60000", AtLeast(0), &[define_synonym("log.segment.delete.delay.ms")],
        "How long Kafka waits before it removes a file; without effect here.").without_effect(),
    define_topic_config("flush.messages", Long, I64_MAX, AtLeast(1), &[define_synonym("log.flush.interval.messages")],
        "After how many records a replica syncs its log to the disk."),
    define_topic_config("flush.ms", Long, I64_MAX, AtLeast(0),
        &[define_synonym("log.flush.interval.ms"), define_synonym("log.flush.scheduler.interval.ms")],
        "After how long Kafka syncs; without effect here: --durability decides.").without_effect(),
    define_topic_config("follower.replication.throttled.replicas", List, "", Replicas, &[],
        "Followers that are throttled while they are not in sync: partition:broker, or * for all."),
    define_topic_config("index.interval.bytes", Int, "4096", AtLeast(0), &[define_synonym("log.index.interval.bytes")],
        "How often Kafka adds an entry to its offset index; without effect here.").without_effect(),
    define_topic_config("leader.replication.throttled.replicas", List, "", Replicas, &[],
        "Leaders that are throttled towards replicas that are not in sync: partition:broker, or * for all."),
    define_topic_config("local.retention.bytes", Long, "-2", AtLeast(-2), &[define_synonym("log.local.retention.bytes")],
        "Tiered storage's local size; without effect here.").without_effect(),
    define_topic_config("local.retention.ms", Long, "-2", AtLeast(-2), &[define_synonym("log.local.retention.ms")],
        "Tiered storage's local age; without effect here.").without_effect(),
    define_topic_config("max.compaction.lag.ms", Long, I64_MAX, AtLeast(1), &[define_synonym("log.cleaner.max.compaction.lag.ms")],
        "The longest time a record stays uncompacted."),
    define_topic_config("max.message.bytes", Int, "1048588", AtLeast(0), &[define_synonym("message.max.bytes")],
        "The largest record batch, compressed."),
    define_topic_config("message.timestamp.after.max.ms", Long, "3600000", AtLeast(0), &[define_synonym("log.message.timestamp.after.max.ms")],
        "How far a record's time may lie in the future."),
    define_topic_config("message.timestamp.before.max.ms", Long, I64_MAX, AtLeast(0), &[define_synonym("log.message.timestamp.before.max.ms")],
        "How far a record's time may lie in the past."),
    define_topic_config("message.timestamp.type", ConfigType::String, "CreateTime", OneOf(TIMESTAMPS),
        &[define_synonym("log.message.timestamp.type")],
        "The timestamp of a record: the producer's time, or the leader's at the append."),
    define_topic_config("min.cleanable.dirty.ratio", Double, "0.5", Ratio, &[define_synonym("log.cleaner.min.cleanable.ratio")],
        "How much of a log must be uncompacted before it is compacted."),
    define_topic_config("min.compaction.lag.ms", Long, "0", AtLeast(0), &[define_synonym("log.cleaner.min.compaction.lag.ms")],
        "The shortest time a record stays uncompacted."),
    define_topic_config("min.insync.replicas", Int, "1", AtLeast(1), &[define_synonym("min.insync.replicas")],
        "The smallest ISR that commits records and accepts acks=all, which waits for the whole ISR."),
    define_topic_config("preallocate", Boolean, "false", Any, &[define_synonym("log.preallocate")],
        "Whether Kafka reserves a segment's file; without effect here.").without_effect(),
    define_topic_config("remote.log.copy.disable", Boolean, "false", Any, &[],
        "Tiered storage's switch for copies; without effect here.").without_effect(),
    define_topic_config("remote.log.delete.on.disable", Boolean, "false", Any, &[],
        "Tiered storage's clean-up; without effect here.").without_effect(),
    define_topic_config("remote.storage.enable", Boolean, "false", OneOf(&["false"]), &[],
        "Tiered storage; there is none here."),
    define_topic_config("retention.bytes", Long, "-1", Any, &[define_synonym("log.retention.bytes")],
        "The size a partition may reach before its oldest segments are deleted; -1 for no limit."),
    define_topic_config("retention.ms", Long, "604800000", AtLeast(-1),
        &[define_synonym("log.retention.ms"), define_scaled_synonym("log.retention.minutes", MINUTE_MS), define_scaled_synonym("log.retention.hours", HOUR_MS)],
        "The age at which segments are deleted; -1 for never."),
    define_topic_config("segment.bytes", Int, "1073741824", AtLeast(14), &[define_synonym("log.segment.bytes")],
        "The size of a segment: retention and compaction work on whole ones."),
    define_topic_config("segment.index.bytes", Int, "10485760", AtLeast(4), &[define_synonym("log.index.size.max.bytes")],
        "The size of Kafka's index files; without effect here.").without_effect(),
    define_topic_config("segment.jitter.ms", Long, "0", AtLeast(0),
        &[define_synonym("log.roll.jitter.ms"), define_scaled_synonym("log.roll.jitter.hours", HOUR_MS)],
        "Spreads the rolling of segments; without effect here.").without_effect(),
    define_topic_config("segment.ms", Long, "604800000", AtLeast(1), &[define_synonym("log.roll.ms"), define_scaled_synonym("log.roll.hours", HOUR_MS)],
        "The age at which a segment is closed and the next begun."),
    define_topic_config("unclean.leader.election.enable", Boolean, "false", Any, &[define_synonym("unclean.leader.election.enable")],
        "Whether a replica that lacks acknowledged records may lead when no other can."),
];

/// The configurations of brokers, by name.
#[rustfmt::skip]
pub static BROKER_CONFIGS: &[ConfigDef] = &[
    define_without_default("advertised.listeners", List, Any, ReadOnly,
        "The address that clients connect to."),
    define_broker_config("allow.everyone.if.no.acl.found", Boolean, "false", Any, ReadOnly,
        "Whether a resource that no ACL covers is open to everybody; else only to super users."),
    define_broker_config("authorizer.class.name", ConfigType::String, "", OneOf(&["", AUTHORIZER]), ReadOnly,
        "The authorizer: the standard one checks ACLs. Without an authorizer every client may do everything."),
    define_broker_config("auto.create.topics.enable", Boolean, "true", Any, ReadOnly,
        "Whether asking for a topic's metadata creates the topic."),
    define_broker_config("auto.leader.rebalance.enable", Boolean, "true", Any, ReadOnly,
        "Whether preferred leaders get their partitions back after a while."),
    define_broker_config("background.threads", Int, "10", AtLeast(1), ClusterWide,
        "Kafka's threads for background work; without effect here.").without_effect(),
    define_broker_config("broker.heartbeat.interval.ms", Int, "2000", AtLeast(1), ReadOnly,
        "How often a broker sends a heartbeat to the controller."),
    define_broker_config("broker.id", Int, "-1", Any, ReadOnly,
        "The broker's id."),
    define_without_default("broker.rack", ConfigType::String, Any, ReadOnly,
        "The broker's rack: replicas are spread over racks."),
    define_broker_config("broker.session.timeout.ms", Int, "9000", AtLeast(1), ReadOnly,
        "A broker is fenced after this long without a heartbeat."),
    define_broker_config("compressed.records.validation.enable", Boolean, "true", Any, ClusterWide,
        "Whether compressed batches are unpacked and checked before they are accepted. Kafka has no such setting: it always checks."),
    define_broker_config("compression.gzip.level", Int, "-1", Level(9), ClusterWide,
        "The default for topics."),
    define_broker_config("compression.lz4.level", Int, "9", Between(1, 17), ClusterWide,
        "The default for topics."),
    define_broker_config("compression.type", ConfigType::String, "producer", OneOf(CODECS), ClusterWide,
        "The default for topics."),
    define_broker_config("compression.zstd.level", Int, "3", Between(-131_072, 22), ClusterWide,
        "The default for topics."),
    define_broker_config("connections.max.idle.ms", Long, "600000", Any, ReadOnly,
        "After this long an idle connection is closed."),
    define_broker_config("connections.max.reauth.ms", Long, "0", AtLeast(0), ReadOnly,
        "How long a login holds before the client has to log in again; 0 for as long as its connection."),
    define_broker_config("controlled.shutdown.enable", Boolean, "true", Any, ReadOnly,
        "Whether a broker that stops hands its leaderships over first; without effect here: it always does.").without_effect(),
    define_broker_config("controller.quorum.append.linger.ms", Int, "25", AtLeast(0), ReadOnly,
        "How long Kafka's quorum leader gathers records; without effect here: it writes at once.").without_effect(),
    define_broker_config("controller.quorum.election.backoff.max.ms", Int, "1000", AtLeast(0), ReadOnly,
        "The longest a voter waits after a lost election."),
    define_broker_config("controller.quorum.election.timeout.ms", Int, "1000", AtLeast(1), ReadOnly,
        "How long an election may take before the next begins."),
    define_broker_config("controller.quorum.fetch.timeout.ms", Int, "2000", AtLeast(1), ReadOnly,
        "After this long without the quorum's leader, a voter calls an election."),
    define_broker_config("controller.quorum.fetch.wait.max.ms", Int, "500", AtLeast(1), ReadOnly,
        "How long the quorum's leader holds an idle Fetch. Kafka has no such setting: it is built in."),
    define_broker_config("controller.quorum.request.timeout.ms", Int, "2000", AtLeast(1), ReadOnly,
        "After this long an unanswered request within the quorum counts as lost."),
    define_broker_config("controller.quota.window.num", Int, "11", AtLeast(1), ReadOnly,
        "Over how many windows created and deleted partitions are counted for quotas."),
    define_broker_config("controller.quota.window.size.seconds", Int, "1", AtLeast(1), ReadOnly,
        "How long each of these windows is."),
    define_broker_config("default.replication.factor", Int, "1", Between(1, 32_767), ReadOnly,
        "The replication factor of a topic that is created without one."),
    define_broker_config("delegation.token.expiry.check.interval.ms", Long, "3600000", AtLeast(1), ReadOnly,
        "How often the controller removes expired delegation tokens."),
    define_broker_config("delegation.token.expiry.time.ms", Long, "86400000", AtLeast(1), ReadOnly,
        "After this long a delegation token has to be renewed."),
    define_broker_config("delegation.token.max.lifetime.ms", Long, "604800000", AtLeast(1), ReadOnly,
        "After this long a delegation token cannot be renewed."),
    define_without_default("delegation.token.secret.key", Password, Any, ReadOnly,
        "The key that signs delegation tokens; without it they are disabled. --secure generates one."),
    define_broker_config("delete.topic.enable", Boolean, "true", Any, ReadOnly,
        "Whether topics can be deleted."),
    define_broker_config("fetch.max.bytes", Int, "57671680", AtLeast(1024), ReadOnly,
        "The largest response to a client's Fetch."),
    define_broker_config("follower.replication.throttled.rate", Long, I64_MAX, AtLeast(0), PerBroker,
        "How many bytes a second a broker receives for its throttled replicas, all together."),
    define_broker_config("group.consumer.assignors", List, "uniform,range", ListOf(ASSIGNORS), ReadOnly,
        "The assignors of consumer groups; the first is the default."),
    define_broker_config("group.consumer.heartbeat.interval.ms", Int, "5000", AtLeast(1), ReadOnly,
        "How often members of consumer groups (KIP-848) send heartbeats."),
    define_broker_config("group.consumer.max.heartbeat.interval.ms", Int, "15000", AtLeast(1), ReadOnly,
        "The largest heartbeat interval a consumer group may have."),
    define_broker_config("group.consumer.max.session.timeout.ms", Int, "60000", AtLeast(1), ReadOnly,
        "The largest session timeout a consumer group may have."),
    define_broker_config("group.consumer.max.size", Int, I32_MAX, AtLeast(1), ReadOnly,
        "The most members a consumer group may have."),
    define_broker_config("group.consumer.migration.policy", ConfigType::String, "bidirectional", OneOf(MIGRATIONS), ReadOnly,
        "Which groups may change their protocol while members work: to consumer groups, to classic ones, both, none."),
    define_broker_config("group.consumer.min.heartbeat.interval.ms", Int, "5000", AtLeast(1), ReadOnly,
        "The smallest heartbeat interval a consumer group may have."),
    define_broker_config("group.consumer.min.session.timeout.ms", Int, "45000", AtLeast(1), ReadOnly,
        "The smallest session timeout a consumer group may have."),
    define_broker_config("group.consumer.session.timeout.ms", Int, "45000", AtLeast(1), ReadOnly,
        "After this long, a silent member is removed from its consumer group."),
    define_broker_config("group.initial.rebalance.delay.ms", Int, "3000", AtLeast(0), ReadOnly,
        "How long a new classic group waits for more members."),
    define_broker_config("group.max.session.timeout.ms", Int, "1800000", AtLeast(0), ReadOnly,
        "The largest session timeout a classic member may ask for."),
    define_broker_config("group.max.size", Int, I32_MAX, AtLeast(1), ReadOnly,
        "The most members a classic group may have."),
    define_broker_config("group.min.session.timeout.ms", Int, "6000", AtLeast(0), ReadOnly,
        "The smallest session timeout a classic member may ask for."),
    define_broker_config("group.share.delivery.count.limit", Int, "5", Between(2, 10), ReadOnly,
        "How often a record is delivered to a share group (KIP-932) before the group gives it up."),
    define_broker_config("group.share.heartbeat.interval.ms", Int, "5000", AtLeast(1), ReadOnly,
        "How often members of share groups send heartbeats."),
    define_broker_config("group.share.max.heartbeat.interval.ms", Int, "15000", AtLeast(1), ReadOnly,
        "The largest heartbeat interval a share group may have."),
    define_broker_config("group.share.max.session.timeout.ms", Int, "60000", AtLeast(1), ReadOnly,
        "The largest session timeout a share group may have."),
    define_broker_config("group.share.max.share.sessions", Int, "2000", AtLeast(1), ReadOnly,
        "The most members of share groups that read from one broker."),
    define_broker_config("group.share.max.size", Int, "200", Between(1, 1_000), ReadOnly,
        "The most members a share group may have."),
    define_broker_config("group.share.min.heartbeat.interval.ms", Int, "5000", AtLeast(1), ReadOnly,
        "The smallest heartbeat interval a share group may have."),
    define_broker_config("group.share.min.session.timeout.ms", Int, "45000", AtLeast(1), ReadOnly,
        "The smallest session timeout a share group may have."),
    define_broker_config("group.share.partition.max.record.locks", Int, "2000", Between(100, 10_000), ReadOnly,
        "How many records of a partition members of a share group may have at a time."),
    define_broker_config("group.share.record.lock.duration.ms", Int, "30000", Between(1_000, 3_600_000), ReadOnly,
        "How long a member of a share group has a record before another may get it."),
    define_broker_config("group.share.session.timeout.ms", Int, "45000", AtLeast(1), ReadOnly,
        "After this long, a silent member is removed from its share group."),
    define_broker_config("group.streams.heartbeat.interval.ms", Int, "5000", AtLeast(1), ReadOnly,
        "How often members of Streams groups send heartbeats."),
    define_broker_config("group.streams.initial.rebalance.delay.ms", Int, "3000", AtLeast(0), ReadOnly,
        "How long a new Streams group waits for more members before it assigns tasks."),
    define_broker_config("group.streams.max.heartbeat.interval.ms", Int, "15000", AtLeast(1), ReadOnly,
        "The largest heartbeat interval a Streams group may have."),
    define_broker_config("group.streams.max.session.timeout.ms", Int, "60000", AtLeast(1), ReadOnly,
        "The largest session timeout a Streams group may have."),
    define_broker_config("group.streams.max.size", Int, I32_MAX, AtLeast(1), ReadOnly,
        "Members that a Streams group can have."),
    define_broker_config("group.streams.max.standby.replicas", Int, "2", AtLeast(0), ReadOnly,
        "The most standbys each task of a Streams group may have."),
    define_broker_config("group.streams.min.heartbeat.interval.ms", Int, "5000", AtLeast(1), ReadOnly,
        "The smallest heartbeat interval a Streams group may have."),
    define_broker_config("group.streams.min.session.timeout.ms", Int, "45000", AtLeast(1), ReadOnly,
        "The smallest session timeout a Streams group may have."),
    define_broker_config("group.streams.num.standby.replicas", Int, "0", AtLeast(0), ReadOnly,
        "The number of standby replicas of each stateful task."),
    define_broker_config("group.streams.session.timeout.ms", Int, "45000", AtLeast(1), ReadOnly,
        "After this long, a silent member is removed from a Streams group."),
    define_broker_config("leader.imbalance.check.interval.seconds", Long, "300", AtLeast(1), ReadOnly,
        "How often preferred leaders get their partitions back."),
    define_broker_config("leader.imbalance.per.broker.percentage", Int, "10", AtLeast(0), ReadOnly,
        "The imbalance that a broker may have; without effect here: as in Kafka, every preferred leader is restored.").without_effect(),
    define_broker_config("leader.replication.throttled.rate", Long, I64_MAX, AtLeast(0), PerBroker,
        "How many bytes a second a leader sends to throttled replicas, all together."),
    define_broker_config("listeners", List, "PLAINTEXT://:9092", Any, ReadOnly,
        "The address that the broker listens on."),
    define_broker_config("log.cleaner.backoff.ms", Long, "15000", AtLeast(0), ClusterWide,
        "How long the log cleaner waits when there is nothing to compact."),
    define_broker_config("log.cleaner.delete.retention.ms", Long, "86400000", AtLeast(0), ClusterWide,
        "Default of delete.retention.ms."),
    define_broker_config("log.cleaner.enable", Boolean, "true", Any, ReadOnly,
        "Whether topics are compacted."),
    define_broker_config("log.cleaner.max.compaction.lag.ms", Long, I64_MAX, AtLeast(1), ClusterWide,
        "Default of max.compaction.lag.ms."),
    define_broker_config("log.cleaner.min.cleanable.ratio", Double, "0.5", Ratio, ClusterWide,
        "Default of min.cleanable.dirty.ratio."),
    define_broker_config("log.cleaner.min.compaction.lag.ms", Long, "0", AtLeast(0), ClusterWide,
        "Default of min.compaction.lag.ms."),
    define_broker_config("log.cleaner.threads", Int, "1", AtLeast(0), ClusterWide,
        "Kafka's threads for compaction; without effect here.").without_effect(),
    define_broker_config("log.cleanup.policy", List, "delete", AnyOf(POLICIES), ClusterWide,
        "Default of cleanup.policy."),
    define_broker_config("log.dir", List, "/tmp/kafka-logs", Any, ReadOnly,
        "Where Kafka keeps its logs; kafkarium has its data folder."),
    define_without_default("log.dirs", List, Any, ReadOnly,
        "The log directories of a broker, as AlterReplicaLogDirs names them; --log-dirs sets their number."),
    define_broker_config("log.flush.interval.messages", Long, I64_MAX, AtLeast(1), ClusterWide,
        "Default of flush.messages."),
    define_without_default("log.flush.interval.ms", Long, AtLeast(0), ClusterWide,
        "Default of flush.ms."),
    define_broker_config("log.flush.scheduler.interval.ms", Long, I64_MAX, AtLeast(0), ReadOnly,
        "Default of flush.ms where log.flush.interval.ms is not set."),
    define_broker_config("log.index.interval.bytes", Int, "4096", AtLeast(0), ClusterWide,
        "Default of index.interval.bytes."),
    define_broker_config("log.index.size.max.bytes", Int, "10485760", AtLeast(4), ClusterWide,
        "Default of segment.index.bytes."),
    define_broker_config("log.local.retention.bytes", Long, "-2", AtLeast(-2), ClusterWide,
        "Default of local.retention.bytes."),
    define_broker_config("log.local.retention.ms", Long, "-2", AtLeast(-2), ClusterWide,
        "Default of local.retention.ms."),
    define_broker_config("log.message.timestamp.after.max.ms", Long, "3600000", AtLeast(0), ClusterWide,
        "Default of message.timestamp.after.max.ms."),
    define_broker_config("log.message.timestamp.before.max.ms", Long, I64_MAX, AtLeast(0), ClusterWide,
        "Default of message.timestamp.before.max.ms."),
    define_broker_config("log.message.timestamp.type", ConfigType::String, "CreateTime", OneOf(TIMESTAMPS), ClusterWide,
        "Default of message.timestamp.type."),
    define_broker_config("log.preallocate", Boolean, "false", Any, ClusterWide,
        "Default of preallocate."),
    define_broker_config("log.retention.bytes", Long, "-1", Any, ClusterWide,
        "Default of retention.bytes."),
    define_broker_config("log.retention.check.interval.ms", Long, "300000", AtLeast(1), ReadOnly,
        "How often old segments are looked for."),
    define_broker_config("log.retention.hours", Int, "168", Any, ReadOnly,
        "Default of retention.ms, in hours, where nothing finer is set."),
    define_without_default("log.retention.minutes", Int, Any, ReadOnly,
        "Default of retention.ms, in minutes, where log.retention.ms is not set."),
    define_without_default("log.retention.ms", Long, AtLeast(-1), ClusterWide,
        "Default of retention.ms."),
    define_broker_config("log.roll.hours", Int, "168", AtLeast(1), ReadOnly,
        "Default of segment.ms, in hours, where log.roll.ms is not set."),
    define_broker_config("log.roll.jitter.hours", Int, "0", AtLeast(0), ReadOnly,
        "Default of segment.jitter.ms, in hours, where log.roll.jitter.ms is not set."),
    define_without_default("log.roll.jitter.ms", Long, AtLeast(0), ClusterWide,
        "Default of segment.jitter.ms."),
    define_without_default("log.roll.ms", Long, AtLeast(1), ClusterWide,
        "Default of segment.ms."),
    define_broker_config("log.segment.bytes", Int, "1073741824", AtLeast(14), ClusterWide,
        "Default of segment.bytes."),
    define_broker_config("log.segment.delete.delay.ms", Long, "60000", AtLeast(0), ClusterWide,
        "Default of file.delete.delay.ms."),
    define_broker_config("max.connection.creation.rate", Int, I32_MAX, AtLeast(0), PerBroker,
        "New connections a second at most; without effect here.").without_effect(),
    define_broker_config("max.connections", Int, I32_MAX, AtLeast(0), PerBroker,
        "The most connections a broker accepts; without effect here: the limit of open files decides.").without_effect(),
    define_broker_config("max.connections.per.ip", Int, I32_MAX, AtLeast(0), ClusterWide,
        "Connections of one address at most; without effect here.").without_effect(),
    define_broker_config("max.incremental.fetch.session.cache.slots", Int, "1000", AtLeast(0), ReadOnly,
        "The most fetch sessions a broker keeps."),
    define_broker_config("max.request.partition.size.limit", Int, "2000", AtLeast(1), ReadOnly,
        "The most partitions in one DescribeTopicPartitions response."),
    define_broker_config("message.max.bytes", Int, "1048588", AtLeast(0), ClusterWide,
        "Default of max.message.bytes."),
    define_broker_config("metadata.log.max.record.bytes.between.snapshots", Long, "20971520", AtLeast(1), ReadOnly,
        "After how many bytes of metadata a snapshot is written; earlier if the last one was small."),
    define_broker_config("metadata.log.max.snapshot.interval.ms", Long, "3600000", AtLeast(0), ReadOnly,
        "After how long Kafka writes a snapshot anyway; without effect here.").without_effect(),
    define_broker_config("metadata.max.idle.interval.ms", Int, "500", AtLeast(0), ReadOnly,
        "How often Kafka's idle controller writes a no-op; without effect here.").without_effect(),
    define_broker_config("min.insync.replicas", Int, "1", AtLeast(1), ClusterWide,
        "The default for topics."),
    define_broker_config("node.id", Int, "-1", Any, ReadOnly,
        "The broker's id."),
    define_broker_config("num.io.threads", Int, "8", AtLeast(1), ClusterWide,
        "Kafka's threads for requests; without effect here: each broker has one.").without_effect(),
    define_broker_config("num.network.threads", Int, "3", AtLeast(1), ClusterWide,
        "Kafka's threads for sockets; without effect here.").without_effect(),
    define_broker_config("num.partitions", Int, "1", AtLeast(1), ReadOnly,
        "Partitions of a topic that is created without a number."),
    define_broker_config("num.recovery.threads.per.data.dir", Int, "2", AtLeast(1), ClusterWide,
        "Kafka's threads for recovery; without effect here.").without_effect(),
    define_broker_config("num.replica.fetchers", Int, "1", AtLeast(1), ClusterWide,
        "Kafka's threads for replication; without effect here.").without_effect(),
    define_broker_config("offset.metadata.max.bytes", Int, "4096", AtLeast(0), ReadOnly,
        "The largest metadata that goes with a committed offset."),
    define_broker_config("offsets.commit.timeout.ms", Int, "5000", AtLeast(1), ReadOnly,
        "How long a commit may wait for the replicas."),
    define_broker_config("offsets.retention.check.interval.ms", Long, "600000", AtLeast(1), ReadOnly,
        "How often expired offsets are looked for."),
    define_broker_config("offsets.retention.minutes", Int, "10080", AtLeast(1), ReadOnly,
        "How long offsets of an empty group are kept."),
    define_broker_config("offsets.topic.num.partitions", Int, "50", AtLeast(1), ReadOnly,
        "Partitions of __consumer_offsets."),
    define_broker_config("offsets.topic.replication.factor", Short, "3", AtLeast(1), ReadOnly,
        "Replicas of __consumer_offsets."),
    define_broker_config("offsets.topic.segment.bytes", Int, "104857600", AtLeast(1), ReadOnly,
        "The size of a segment of __consumer_offsets."),
    define_broker_config("process.roles", List, "broker,controller", Any, ReadOnly,
        "Whether the node is a broker, a voter of the quorum, or both."),
    define_broker_config("producer.id.expiration.ms", Int, "86400000", AtLeast(1), ClusterWide,
        "How long a leader remembers a producer that is silent."),
    define_broker_config("queued.max.requests", Int, "500", AtLeast(1), ReadOnly,
        "Requests that may wait for Kafka's threads; without effect here.").without_effect(),
    define_broker_config("quota.window.num", Int, "11", AtLeast(1), ReadOnly,
        "Over how many windows the usage of clients is counted for quotas."),
    define_broker_config("quota.window.size.seconds", Int, "1", AtLeast(1), ReadOnly,
        "How long each of these windows is."),
    define_broker_config("replica.alter.log.dirs.io.max.bytes.per.second", Long, I64_MAX, AtLeast(0), PerBroker,
        "How many bytes a second a broker copies when replicas move between its log directories."),
    define_broker_config("replica.fetch.backoff.ms", Int, "1000", AtLeast(0), ReadOnly,
        "How long a follower waits after a failed Fetch."),
    define_broker_config("replica.fetch.max.bytes", Int, "1048576", AtLeast(0), ReadOnly,
        "How much of one partition a follower fetches at once."),
    define_broker_config("replica.fetch.min.bytes", Int, "1", AtLeast(0), ReadOnly,
        "How much a follower waits for; without effect here: always 1.").without_effect(),
    define_broker_config("replica.fetch.response.max.bytes", Int, "10485760", AtLeast(0), ReadOnly,
        "How much a follower fetches at once."),
    define_broker_config("replica.fetch.wait.max.ms", Int, "500", AtLeast(0), ReadOnly,
        "How long a leader holds a follower's Fetch when there is nothing new."),
    define_broker_config("replica.lag.time.max.ms", Long, "30000", AtLeast(1), ReadOnly,
        "A follower leaves the ISR if it has not caught up for this long."),
    define_without_default("replica.selector.class", ConfigType::String, OneOf(&["", RACK_SELECTOR]), ReadOnly,
        "With this class, consumers read from the replica in their rack, and without it from the leader; --racks sets it."),
    define_broker_config("replica.socket.timeout.ms", Int, "30000", AtLeast(1), ReadOnly,
        "After this long an unanswered request between brokers counts as lost. A follower's fetch may take longer."),
    define_broker_config("request.timeout.ms", Int, "30000", AtLeast(1), ReadOnly,
        "How long Kafka's brokers wait for a response; without effect here: replica.socket.timeout.ms decides.").without_effect(),
    define_broker_config("sasl.oauthbearer.clock.skew.seconds", Int, "30", AtLeast(0), ReadOnly,
        "The tolerance for the times of a signed token."),
    define_without_default("sasl.oauthbearer.expected.audience", List, Any, ReadOnly,
        "A signed token has to name one of these audiences; without the setting it must name none."),
    define_without_default("sasl.oauthbearer.expected.issuer", ConfigType::String, Any, ReadOnly,
        "A signed token has to name this issuer."),
    define_broker_config("sasl.oauthbearer.jwks.endpoint.refresh.ms", Long, "3600000", AtLeast(1), ReadOnly,
        "How often the keys of the identity provider are fetched again."),
    define_without_default("sasl.oauthbearer.jwks.endpoint.url", ConfigType::String, Any, ReadOnly,
        "The public keys of the identity provider (JWKS); without them tokens are unsecured."),
    define_without_default("sasl.oauthbearer.sub.claim.name", ConfigType::String, Any, ReadOnly,
        "The claim with the user's name, instead of sub."),
    define_broker_config("sasl.server.max.receive.size", Int, "524288", AtLeast(1), ReadOnly,
        "The largest request before a client has logged in."),
    define_broker_config("share.coordinator.state.topic.min.isr", Short, "2", AtLeast(1), ReadOnly,
        "min.insync.replicas of __share_group_state."),
    define_broker_config("share.coordinator.state.topic.num.partitions", Int, "50", AtLeast(1), ReadOnly,
        "Partitions of __share_group_state."),
    define_broker_config("share.coordinator.state.topic.replication.factor", Short, "3", AtLeast(1), ReadOnly,
        "Replicas of __share_group_state."),
    define_broker_config("share.coordinator.state.topic.segment.bytes", Int, "104857600", AtLeast(1), ReadOnly,
        "The size of a segment of __share_group_state."),
    define_broker_config("socket.receive.buffer.bytes", Int, "102400", Any, ReadOnly,
        "A socket's receive buffer; without effect here.").without_effect(),
    define_broker_config("socket.request.max.bytes", Int, "104857600", AtLeast(1), ReadOnly,
        "The largest request; without effect here: always 100 MiB.").without_effect(),
    define_broker_config("socket.send.buffer.bytes", Int, "102400", Any, ReadOnly,
        "A socket's send buffer; without effect here.").without_effect(),
    define_broker_config("ssl.principal.mapping.rules", ConfigType::String, "DEFAULT", MappingRules, ReadOnly,
        "Which user a client's certificate belongs to."),
    define_broker_config("super.users", ConfigType::String, "", Principals, ReadOnly,
        "Users that may do everything, regardless of ACLs: User:admin;User:root."),
    define_broker_config("telemetry.max.bytes", Int, "1048576", AtLeast(1), ReadOnly,
        "The largest push of a client's metrics."),
    define_broker_config("transaction.abort.timed.out.transaction.cleanup.interval.ms", Int, "10000", AtLeast(1), ReadOnly,
        "How often the coordinator checks for transactions that have timed out."),
    define_broker_config("transaction.max.timeout.ms", Int, "900000", AtLeast(1), ReadOnly,
        "The longest a transaction may take."),
    define_broker_config("transaction.partition.verification.enable", Boolean, "true", Any, ClusterWide,
        "Whether leaders ask the coordinator before they take a transaction's records."),
    define_broker_config("transaction.state.log.min.isr", Int, "2", AtLeast(1), ReadOnly,
        "min.insync.replicas of __transaction_state."),
    define_broker_config("transaction.state.log.num.partitions", Int, "50", AtLeast(1), ReadOnly,
        "Partitions of __transaction_state."),
    define_broker_config("transaction.state.log.replication.factor", Short, "3", AtLeast(1), ReadOnly,
        "Replicas of __transaction_state."),
    define_broker_config("transaction.state.log.segment.bytes", Int, "104857600", AtLeast(1), ReadOnly,
        "The size of a segment of __transaction_state."),
    define_broker_config("transactional.id.expiration.ms", Int, "604800000", AtLeast(1), ReadOnly,
        "How long a transactional id is remembered."),
    define_broker_config("unclean.leader.election.enable", Boolean, "false", Any, ClusterWide,
        "The default for topics."),
    define_broker_config("unclean.leader.election.interval.ms", Long, "300000", AtLeast(1), ReadOnly,
        "How often leaderless partitions are looked at."),
];

/// Every group configuration (KIP-848, KIP-932; `GroupConfig`), by name.
#[rustfmt::skip]
pub static GROUP_CONFIGS: &[ConfigDef] = &[
    define_assignment_interval_config("consumer.assignment.interval.ms", "1000", &[define_synonym("group.consumer.assignment.interval.ms")]),
    define_group_config("consumer.heartbeat.interval.ms", "5000", &[define_synonym("group.consumer.heartbeat.interval.ms")],
        "How often members of the group send heartbeats."),
    define_group_config("consumer.session.timeout.ms", "45000", &[define_synonym("group.consumer.session.timeout.ms")],
        "After this long, a silent member is removed from the group."),
    define_assignment_interval_config("share.assignment.interval.ms", "1000", &[define_synonym("group.share.assignment.interval.ms")]),
    define_group_string_config("share.auto.offset.reset", "latest", ConfigValidator::ShareReset,
        "Where a share group begins in a partition: earliest, latest, or by_duration:PT1H for the last hour."),
    define_group_config("share.delivery.count.limit", "5", &[define_synonym("group.share.delivery.count.limit")],
        "How many times a record is delivered before the share group archives it."),
    define_group_config("share.heartbeat.interval.ms", "5000", &[define_synonym("group.share.heartbeat.interval.ms")],
        "How often members of the share group send heartbeats."),
    define_group_string_config("share.isolation.level", "read_uncommitted", OneOf(ISOLATIONS),
        "Whether a share group reads records of aborted transactions."),
    define_group_config("share.partition.max.record.locks", "2000", &[define_synonym("group.share.partition.max.record.locks")],
        "How many records of a partition may be in flight, counted from the first unfinished one."),
    define_group_config("share.record.lock.duration.ms", "30000", &[define_synonym("group.share.record.lock.duration.ms")],
        "How long a record stays locked for one member before another may get it."),
    ConfigDef { kind: Boolean,
        ..define_group_string_config("share.renew.acknowledge.enable", "true", Any, "Whether members may renew their lock on a record.") },
    define_group_config("share.session.timeout.ms", "45000", &[define_synonym("group.share.session.timeout.ms")],
        "After this long, a silent member is removed from the share group."),
    define_assignment_interval_config("streams.assignment.interval.ms", "1000", &[define_synonym("group.streams.assignment.interval.ms")]),
    define_group_config("streams.heartbeat.interval.ms", "5000", &[define_synonym("group.streams.heartbeat.interval.ms")],
        "How often members of the Streams group send heartbeats."),
    ConfigDef { validator: AtLeast(0),
        ..define_group_config("streams.initial.rebalance.delay.ms", "3000", &[define_synonym("group.streams.initial.rebalance.delay.ms")],
        "How long the Streams group waits for more members before it assigns tasks.") },
    ConfigDef { validator: AtLeast(0),
        ..define_group_config("streams.num.standby.replicas", "0", &[define_synonym("group.streams.num.standby.replicas")],
        "The number of standby replicas of each stateful task.") },
    define_group_config("streams.session.timeout.ms", "45000", &[define_synonym("group.streams.session.timeout.ms")],
        "After this long, a silent member is removed from the Streams group."),
];

/// Every configuration of a subscription of clients' metrics (KIP-714; `ClientMetricsConfigs`), by
/// name.
#[rustfmt::skip]
pub static CLIENT_METRICS_CONFIGS: &[ConfigDef] = &[
    define_client_metrics_config("interval.ms", Int, "300000", Between(100, HOUR_MS),
        "How often clients push their metrics."),
    define_client_metrics_config("match", List, "", Any,
        "Which clients are asked: all, or those with client_id=PATTERN and the like."),
    define_client_metrics_config("metrics", List, "", Any,
        "How the names of the metrics begin that clients are asked for; * for all."),
];

/// A configuration by name.
pub fn find_config_def(scope: ConfigScope, name: &str) -> Option<&'static ConfigDef> {
    let table = match scope {
        ConfigScope::Topic => TOPIC_CONFIGS,
        ConfigScope::Broker => BROKER_CONFIGS,
        ConfigScope::Group => GROUP_CONFIGS,
        ConfigScope::ClientMetrics => CLIENT_METRICS_CONFIGS,
    };

    let found = |table: &'static [ConfigDef]| {
        table.binary_search_by(|def| def.name.cmp(name)).ok().map(|index| &table[index])
    };
    match found(table) {
        None if scope == ConfigScope::Broker => found(IGNORED_CONFIGS),
        def => def,
    }
}

/// The elements of a list value.
pub fn split_list(value: &str) -> impl Iterator<Item = &str> {
    value.split(',').map(str::trim).filter(|element| !element.is_empty())
}

/// Whether one value of a setting for retention or compaction can delete something that another
/// value of it keeps.
pub fn deletes_more(value: &str, other: &str) -> bool {
    // A negative number means no limit.
    let limit = |text: &str| {
        text.parse::<f64>().ok().map(|number| if number < 0.0 { f64::INFINITY } else { number })
    };
    if let Some((value, other)) = limit(value).zip(limit(other)) {
        return value < other;
    }

    // The rest are cleanup policies, and the switch of the cleaner.
    let has = |list: &str, word: &str| split_list(list).any(|item| item.eq_ignore_ascii_case(word));
    ["delete", "compact", "true"].iter().any(|word| has(value, word) && !has(other, word))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_are_sorted_and_unique_and_every_default_is_valid() {
        for table in [TOPIC_CONFIGS, BROKER_CONFIGS, GROUP_CONFIGS, CLIENT_METRICS_CONFIGS] {
            assert!(table.array_windows().all(|[a, b]| a.name < b.name), "sorted");
            for def in table {
                if let Some(default) = def.default {
                    assert_eq!(def.validate(default), Ok(()), "{}", def.name);
                }
                assert_eq!(find_config_def(def.scope, def.name), Some(def));
            }
        }
    }

    #[test]
    fn every_synonym_of_a_topics_configuration_is_a_brokers_and_yields_its_default() {
        for def in TOPIC_CONFIGS {
            for synonym in def.synonyms {
                let broker =
                    find_config_def(ConfigScope::Broker, synonym.name).expect(synonym.name);
                assert!(synonym.factor > 1 || broker.kind == def.kind, "{}", def.name);
            }
            let defaults = def.synonyms.iter().filter_map(|synonym| {
                let default = find_config_def(ConfigScope::Broker, synonym.name)?.default?;
                let converted = || {
                    default.parse::<i64>().ok().map(|number| (number * synonym.factor).to_string())
                };
                if synonym.factor == 1 { Some(default.to_owned()) } else { converted() }
            });
            if let Some(first) = defaults.into_iter().next() {
                assert_eq!(Some(first.as_str()), def.default, "{}", def.name);
            }
        }
    }
}
