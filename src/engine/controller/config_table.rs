//! The table of configurations: all topic configurations of Kafka 4, those of groups, the broker configurations with an
//! effect here, and others that tools read. Each has its name, type, default and allowed values, whether it can change
//! while brokers run, and a description.
//!
//! Invariants: names are unique within a scope and sorted. Every default is valid. Every synonym of a topic
//! configuration is a broker configuration of the table.
//!
//! The defaults are Kafka's. Different values of this program (timeouts, replication factors) are static configuration,
//! and reported as such. Most configurations for security and tiered storage are missing, because they would have no
//! effect.
//!
//! Deviation: `segment.bytes` can be as small as 14 bytes, as up to Kafka 3.9 (KIP-1030 raised it to 1 MiB), so that
//! you can watch retention.

use crate::controller::config_def::{
    ConfigDef, ConfigScope, ConfigSynonym, ConfigType, ConfigUpdateMode, ConfigValidator,
};
use crate::controller::config_ignored::IGNORED_CONFIGS;
use ConfigType::{Boolean, Double, Int, List, Long, Password, Short};
use ConfigUpdateMode::{ClusterWide, PerBroker, ReadOnly};
use ConfigValidator::{Any, AnyOf, AtLeast, Between, Level, ListOf, MappingRules, OneOf, Principals, Ratio, Replicas};

const fn alias(name: &'static str) -> ConfigSynonym {
    ConfigSynonym { name, factor: 1 }
}

const fn scaled(name: &'static str, factor: i64) -> ConfigSynonym {
    ConfigSynonym { name, factor }
}

const fn topic(
    name: &'static str,
    kind: ConfigType,
    default: &'static str,
    validator: ConfigValidator,
    synonyms: &'static [ConfigSynonym],
    doc: &'static str,
) -> ConfigDef {
    let default = Some(default);
    ConfigDef { name, kind, default, scope: ConfigScope::Topic, update: ClusterWide, validator, synonyms, doc }
}

const fn broker(
    name: &'static str,
    kind: ConfigType,
    default: &'static str,
    validator: ConfigValidator,
    update: ConfigUpdateMode,
    doc: &'static str,
) -> ConfigDef {
    ConfigDef { name, kind, default: Some(default), scope: ConfigScope::Broker, update, validator, synonyms: &[], doc }
}

const fn group(
    name: &'static str,
    default: &'static str,
    synonyms: &'static [ConfigSynonym],
    doc: &'static str,
) -> ConfigDef {
    let (kind, default) = (Int, Some(default));
    ConfigDef {
        name,
        kind,
        default,
        scope: ConfigScope::Group,
        update: ClusterWide,
        validator: AtLeast(1),
        synonyms,
        doc,
    }
}

/// How long Kafka waits before it assigns.
const fn assignment_interval(
    name: &'static str,
    default: &'static str,
    synonyms: &'static [ConfigSynonym],
) -> ConfigDef {
    let doc = "How long Kafka gathers changes before it assigns; without effect here: kafkarium assigns at once.";
    ConfigDef { validator: AtLeast(0), ..group(name, default, synonyms, doc) }
}

const fn client_metrics(
    name: &'static str,
    kind: ConfigType,
    default: &'static str,
    validator: ConfigValidator,
    doc: &'static str,
) -> ConfigDef {
    let (scope, update, default) = (ConfigScope::ClientMetrics, ClusterWide, Some(default));
    ConfigDef { name, kind, default, scope, update, validator, synonyms: &[], doc }
}

const fn group_string(
    name: &'static str,
    default: &'static str,
    validator: ConfigValidator,
    doc: &'static str,
) -> ConfigDef {
    let (kind, default) = (ConfigType::String, Some(default));
    ConfigDef { name, kind, default, scope: ConfigScope::Group, update: ClusterWide, validator, synonyms: &[], doc }
}

const fn no_default(
    name: &'static str,
    kind: ConfigType,
    validator: ConfigValidator,
    update: ConfigUpdateMode,
    doc: &'static str,
) -> ConfigDef {
    ConfigDef { name, kind, default: None, scope: ConfigScope::Broker, update, validator, synonyms: &[], doc }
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
const MIGRATIONS: &[&str] = &crate::config::GroupMigrationPolicy::NAMES;

/// The configurations of topics, by name.
#[rustfmt::skip]
pub static TOPIC_CONFIGS: &[ConfigDef] = &[
    topic("cleanup.policy", List, "delete", AnyOf(POLICIES), &[alias("log.cleanup.policy")],
        "What happens to old records: deleted by age and size, or compacted to the last one of each key."),
    topic("compression.gzip.level", Int, "-1", Level(9), &[alias("compression.gzip.level")],
        "The gzip level, if the topic is kept as gzip; -1 is the default level."),
    topic("compression.lz4.level", Int, "9", Between(1, 17), &[alias("compression.lz4.level")],
        "The lz4 level, if the topic is kept as lz4."),
    topic("compression.type", ConfigType::String, "producer", OneOf(CODECS), &[alias("compression.type")],
        "How the topic is compressed; kafkarium keeps batches as the producer made them."),
    topic("compression.zstd.level", Int, "3", Between(-131_072, 22), &[alias("compression.zstd.level")],
        "The zstd level, if the topic is kept as zstd."),
    topic("delete.retention.ms", Long, "86400000", AtLeast(0), &[alias("log.cleaner.delete.retention.ms")],
        "How long tombstones stay in a compacted topic."),
    topic("file.delete.delay.ms", Long, "60000", AtLeast(0), &[alias("log.segment.delete.delay.ms")],
        "How long Kafka waits before it removes a file; kafkarium does not wait."),
    topic("flush.messages", Long, I64_MAX, AtLeast(1), &[alias("log.flush.interval.messages")],
        "After how many records Kafka syncs; kafkarium's durability mode decides instead."),
    topic("flush.ms", Long, I64_MAX, AtLeast(0),
        &[alias("log.flush.interval.ms"), alias("log.flush.scheduler.interval.ms")],
        "After how long Kafka syncs; kafkarium's durability mode decides instead."),
    topic("follower.replication.throttled.replicas", List, "", Replicas, &[],
        "Followers whose replication is throttled; without effect here: their leaders are throttled."),
    topic("index.interval.bytes", Int, "4096", AtLeast(0), &[alias("log.index.interval.bytes")],
        "How often Kafka adds an entry to its offset index; without effect here."),
    topic("leader.replication.throttled.replicas", List, "", Replicas, &[],
        "Leaders that are throttled towards replicas that are not in sync: partition:broker, or * for all."),
    topic("local.retention.bytes", Long, "-2", AtLeast(-2), &[alias("log.local.retention.bytes")],
        "Tiered storage's local size; without effect here."),
    topic("local.retention.ms", Long, "-2", AtLeast(-2), &[alias("log.local.retention.ms")],
        "Tiered storage's local age; without effect here."),
    topic("max.compaction.lag.ms", Long, I64_MAX, AtLeast(1), &[alias("log.cleaner.max.compaction.lag.ms")],
        "The longest time a record stays uncompacted."),
    topic("max.message.bytes", Int, "1048588", AtLeast(0), &[alias("message.max.bytes")],
        "The largest record batch, compressed."),
    topic("message.timestamp.after.max.ms", Long, "3600000", AtLeast(0), &[alias("log.message.timestamp.after.max.ms")],
        "How far a record's time may lie in the future."),
    topic("message.timestamp.before.max.ms", Long, I64_MAX, AtLeast(0), &[alias("log.message.timestamp.before.max.ms")],
        "How far a record's time may lie in the past."),
    topic("message.timestamp.type", ConfigType::String, "CreateTime", OneOf(TIMESTAMPS),
        &[alias("log.message.timestamp.type")],
        "The timestamp of a record: the producer's time, or the leader's at the append."),
    topic("min.cleanable.dirty.ratio", Double, "0.5", Ratio, &[alias("log.cleaner.min.cleanable.ratio")],
        "How much of a log must be uncompacted before it is compacted."),
    topic("min.compaction.lag.ms", Long, "0", AtLeast(0), &[alias("log.cleaner.min.compaction.lag.ms")],
        "The shortest time a record stays uncompacted."),
    topic("min.insync.replicas", Int, "1", AtLeast(1), &[alias("min.insync.replicas")],
        "How many replicas must have a record before acks=all is answered."),
    topic("preallocate", Boolean, "false", Any, &[alias("log.preallocate")],
        "Whether Kafka reserves a segment's file; without effect here."),
    topic("remote.log.copy.disable", Boolean, "false", Any, &[],
        "Tiered storage's switch for copies; without effect here."),
    topic("remote.log.delete.on.disable", Boolean, "false", Any, &[],
        "Tiered storage's clean-up; without effect here."),
    topic("remote.storage.enable", Boolean, "false", OneOf(&["false"]), &[],
        "Tiered storage; there is none here."),
    topic("retention.bytes", Long, "-1", Any, &[alias("log.retention.bytes")],
        "The size a partition may grow to before its oldest segments go; -1 for no limit."),
    topic("retention.ms", Long, "604800000", AtLeast(-1),
        &[alias("log.retention.ms"), scaled("log.retention.minutes", MINUTE_MS), scaled("log.retention.hours", HOUR_MS)],
        "The age at which segments go; -1 for never."),
    topic("segment.bytes", Int, "1073741824", AtLeast(14), &[alias("log.segment.bytes")],
        "The size of a segment: retention and compaction work on whole ones."),
    topic("segment.index.bytes", Int, "10485760", AtLeast(4), &[alias("log.index.size.max.bytes")],
        "The size of Kafka's index files; without effect here."),
    topic("segment.jitter.ms", Long, "0", AtLeast(0),
        &[alias("log.roll.jitter.ms"), scaled("log.roll.jitter.hours", HOUR_MS)],
        "Spreads the rolling of segments; without effect here."),
    topic("segment.ms", Long, "604800000", AtLeast(1), &[alias("log.roll.ms"), scaled("log.roll.hours", HOUR_MS)],
        "The age at which a segment is closed and the next begun."),
    topic("unclean.leader.election.enable", Boolean, "false", Any, &[alias("unclean.leader.election.enable")],
        "Whether a replica that lacks acknowledged records may lead when no other can."),
];

/// The configurations of brokers, by name.
#[rustfmt::skip]
pub static BROKER_CONFIGS: &[ConfigDef] = &[
    no_default("advertised.listeners", List, Any, ReadOnly,
        "The address that clients connect to."),
    broker("allow.everyone.if.no.acl.found", Boolean, "false", Any, ReadOnly,
        "Whether a resource that no ACL covers is open to everybody; else only to super users."),
    broker("authorizer.class.name", ConfigType::String, "", OneOf(&["", AUTHORIZER]), ReadOnly,
        "The authorizer: the standard one checks ACLs. Without an authorizer every client may do everything."),
    broker("auto.create.topics.enable", Boolean, "true", Any, ReadOnly,
        "Whether asking for a topic's metadata creates the topic."),
    broker("auto.leader.rebalance.enable", Boolean, "true", Any, ReadOnly,
        "Whether preferred leaders get their partitions back after a while."),
    broker("background.threads", Int, "10", AtLeast(1), ClusterWide,
        "Kafka's threads for background work; without effect here."),
    broker("broker.heartbeat.interval.ms", Int, "2000", AtLeast(1), ReadOnly,
        "How often a broker sends a heartbeat to the controller."),
    broker("broker.id", Int, "-1", Any, ReadOnly,
        "The broker's id."),
    no_default("broker.rack", ConfigType::String, Any, ReadOnly,
        "The broker's rack: replicas are spread over racks."),
    broker("broker.session.timeout.ms", Int, "9000", AtLeast(1), ReadOnly,
        "After this long, a silent broker is fenced."),
    broker("compressed.records.validation.enable", Boolean, "true", Any, ClusterWide,
        "Whether compressed batches are unpacked and checked before they are accepted. Kafka has no such setting: it always checks."),
    broker("compression.gzip.level", Int, "-1", Level(9), ClusterWide,
        "The default for topics."),
    broker("compression.lz4.level", Int, "9", Between(1, 17), ClusterWide,
        "The default for topics."),
    broker("compression.type", ConfigType::String, "producer", OneOf(CODECS), ClusterWide,
        "The default for topics."),
    broker("compression.zstd.level", Int, "3", Between(-131_072, 22), ClusterWide,
        "The default for topics."),
    broker("connections.max.idle.ms", Long, "600000", Any, ReadOnly,
        "After this long an idle connection is closed."),
    broker("connections.max.reauth.ms", Long, "0", AtLeast(0), ReadOnly,
        "How long a login holds before the client has to log in again; 0 for as long as its connection."),
    broker("controlled.shutdown.enable", Boolean, "true", Any, ReadOnly,
        "Whether a broker that stops hands its leaderships over first."),
    broker("controller.quorum.append.linger.ms", Int, "25", AtLeast(0), ReadOnly,
        "How long Kafka's quorum leader gathers records; kafkarium writes at once."),
    broker("controller.quorum.election.backoff.max.ms", Int, "1000", AtLeast(0), ReadOnly,
        "The longest a voter waits after a lost election."),
    broker("controller.quorum.election.timeout.ms", Int, "1000", AtLeast(1), ReadOnly,
        "How long an election may take before the next begins."),
    broker("controller.quorum.fetch.timeout.ms", Int, "2000", AtLeast(1), ReadOnly,
        "After this long without the quorum's leader, a voter calls an election."),
    broker("controller.quorum.fetch.wait.max.ms", Int, "500", AtLeast(1), ReadOnly,
        "How long the quorum's leader holds an idle Fetch. Kafka has no such setting: it is built in."),
    broker("controller.quorum.request.timeout.ms", Int, "2000", AtLeast(1), ReadOnly,
        "After this long an unanswered request within the quorum counts as lost."),
    broker("controller.quota.window.num", Int, "11", AtLeast(1), ReadOnly,
        "Over how many windows created and deleted partitions are counted for quotas."),
    broker("controller.quota.window.size.seconds", Int, "1", AtLeast(1), ReadOnly,
        "How long each of these windows is."),
    broker("default.replication.factor", Int, "1", Between(1, 32_767), ReadOnly,
        "Replicas of a topic that is created without a number."),
    broker("delegation.token.expiry.check.interval.ms", Long, "3600000", AtLeast(1), ReadOnly,
        "How often the controller removes expired delegation tokens."),
    broker("delegation.token.expiry.time.ms", Long, "86400000", AtLeast(1), ReadOnly,
        "After this long a delegation token has to be renewed."),
    broker("delegation.token.max.lifetime.ms", Long, "604800000", AtLeast(1), ReadOnly,
        "After this long a delegation token cannot be renewed."),
    no_default("delegation.token.secret.key", Password, Any, ReadOnly,
        "What delegation tokens are signed with; without it there are none. --secure makes one."),
    broker("delete.topic.enable", Boolean, "true", Any, ReadOnly,
        "Whether topics can be deleted."),
    broker("fetch.max.bytes", Int, "57671680", AtLeast(1024), ReadOnly,
        "The largest response to a client's Fetch."),
    broker("follower.replication.throttled.rate", Long, I64_MAX, AtLeast(0), PerBroker,
        "Followers' throttle in bytes a second; without effect here: their leaders are throttled."),
    broker("group.consumer.assignors", List, "uniform,range", ListOf(ASSIGNORS), ReadOnly,
        "The assignors of consumer groups; the first is the default."),
    broker("group.consumer.heartbeat.interval.ms", Int, "5000", AtLeast(1), ReadOnly,
        "How often members of consumer groups (KIP-848) send heartbeats."),
    broker("group.consumer.max.heartbeat.interval.ms", Int, "15000", AtLeast(1), ReadOnly,
        "The largest heartbeat interval a consumer group may have."),
    broker("group.consumer.max.session.timeout.ms", Int, "60000", AtLeast(1), ReadOnly,
        "The largest session timeout a consumer group may have."),
    broker("group.consumer.max.size", Int, I32_MAX, AtLeast(1), ReadOnly,
        "The most members a consumer group may have."),
    broker("group.consumer.migration.policy", ConfigType::String, "bidirectional", OneOf(MIGRATIONS), ReadOnly,
        "Which groups may change their protocol while members work: to consumer groups, to classic ones, both, none."),
    broker("group.consumer.min.heartbeat.interval.ms", Int, "5000", AtLeast(1), ReadOnly,
        "The smallest heartbeat interval a consumer group may have."),
    broker("group.consumer.min.session.timeout.ms", Int, "45000", AtLeast(1), ReadOnly,
        "The smallest session timeout a consumer group may have."),
    broker("group.consumer.session.timeout.ms", Int, "45000", AtLeast(1), ReadOnly,
        "After this long, a silent member is removed from its consumer group."),
    broker("group.initial.rebalance.delay.ms", Int, "3000", AtLeast(0), ReadOnly,
        "How long a new classic group waits for more members."),
    broker("group.max.session.timeout.ms", Int, "1800000", AtLeast(0), ReadOnly,
        "The largest session timeout a classic member may ask for."),
    broker("group.max.size", Int, I32_MAX, AtLeast(1), ReadOnly,
        "The most members a classic group may have."),
    broker("group.min.session.timeout.ms", Int, "6000", AtLeast(0), ReadOnly,
        "The smallest session timeout a classic member may ask for."),
    broker("group.share.delivery.count.limit", Int, "5", Between(2, 10), ReadOnly,
        "How often a record is delivered to a share group (KIP-932) before the group gives it up."),
    broker("group.share.heartbeat.interval.ms", Int, "5000", AtLeast(1), ReadOnly,
        "How often members of share groups send heartbeats."),
    broker("group.share.max.heartbeat.interval.ms", Int, "15000", AtLeast(1), ReadOnly,
        "The largest heartbeat interval a share group may have."),
    broker("group.share.max.session.timeout.ms", Int, "60000", AtLeast(1), ReadOnly,
        "The largest session timeout a share group may have."),
    broker("group.share.max.share.sessions", Int, "2000", AtLeast(1), ReadOnly,
        "The most members of share groups that read from one broker."),
    broker("group.share.max.size", Int, "200", Between(1, 1_000), ReadOnly,
        "The most members a share group may have."),
    broker("group.share.min.heartbeat.interval.ms", Int, "5000", AtLeast(1), ReadOnly,
        "The smallest heartbeat interval a share group may have."),
    broker("group.share.min.session.timeout.ms", Int, "45000", AtLeast(1), ReadOnly,
        "The smallest session timeout a share group may have."),
    broker("group.share.partition.max.record.locks", Int, "2000", Between(100, 10_000), ReadOnly,
        "How many records of a partition members of a share group may have at a time."),
    broker("group.share.record.lock.duration.ms", Int, "30000", Between(1_000, 3_600_000), ReadOnly,
        "How long a member of a share group has a record before another may get it."),
    broker("group.share.session.timeout.ms", Int, "45000", AtLeast(1), ReadOnly,
        "After this long, a silent member is removed from its share group."),
    broker("group.streams.heartbeat.interval.ms", Int, "5000", AtLeast(1), ReadOnly,
        "How often members of Streams groups send heartbeats."),
    broker("group.streams.initial.rebalance.delay.ms", Int, "3000", AtLeast(0), ReadOnly,
        "How long a new Streams group waits for more members before it assigns tasks."),
    broker("group.streams.max.heartbeat.interval.ms", Int, "15000", AtLeast(1), ReadOnly,
        "The largest heartbeat interval a Streams group may have."),
    broker("group.streams.max.session.timeout.ms", Int, "60000", AtLeast(1), ReadOnly,
        "The largest session timeout a Streams group may have."),
    broker("group.streams.max.size", Int, I32_MAX, AtLeast(1), ReadOnly,
        "Members that a Streams group can have."),
    broker("group.streams.max.standby.replicas", Int, "2", AtLeast(0), ReadOnly,
        "The most standbys each task of a Streams group may have."),
    broker("group.streams.min.heartbeat.interval.ms", Int, "5000", AtLeast(1), ReadOnly,
        "The smallest heartbeat interval a Streams group may have."),
    broker("group.streams.min.session.timeout.ms", Int, "45000", AtLeast(1), ReadOnly,
        "The smallest session timeout a Streams group may have."),
    broker("group.streams.num.standby.replicas", Int, "0", AtLeast(0), ReadOnly,
        "Standbys of each task with state."),
    broker("group.streams.session.timeout.ms", Int, "45000", AtLeast(1), ReadOnly,
        "After this long, a silent member is removed from a Streams group."),
    broker("leader.imbalance.check.interval.seconds", Long, "300", AtLeast(1), ReadOnly,
        "How often preferred leaders get their partitions back."),
    broker("leader.imbalance.per.broker.percentage", Int, "10", AtLeast(0), ReadOnly,
        "Shown only: like Kafka's controller, kafkarium restores every preferred leader."),
    broker("leader.replication.throttled.rate", Long, I64_MAX, AtLeast(0), PerBroker,
        "How many bytes a second a leader sends to throttled replicas, all together."),
    broker("listeners", List, "PLAINTEXT://:9092", Any, ReadOnly,
        "The address that the broker listens on."),
    broker("log.cleaner.backoff.ms", Long, "15000", AtLeast(0), ClusterWide,
        "How long the compactor rests when there is nothing to compact."),
    broker("log.cleaner.delete.retention.ms", Long, "86400000", AtLeast(0), ClusterWide,
        "Default of delete.retention.ms."),
    broker("log.cleaner.enable", Boolean, "true", Any, ReadOnly,
        "Whether topics are compacted."),
    broker("log.cleaner.max.compaction.lag.ms", Long, I64_MAX, AtLeast(1), ClusterWide,
        "Default of max.compaction.lag.ms."),
    broker("log.cleaner.min.cleanable.ratio", Double, "0.5", Ratio, ClusterWide,
        "Default of min.cleanable.dirty.ratio."),
    broker("log.cleaner.min.compaction.lag.ms", Long, "0", AtLeast(0), ClusterWide,
        "Default of min.compaction.lag.ms."),
    broker("log.cleaner.threads", Int, "1", AtLeast(0), ClusterWide,
        "Kafka's threads for compaction; without effect here."),
    broker("log.cleanup.policy", List, "delete", AnyOf(POLICIES), ClusterWide,
        "Default of cleanup.policy."),
    broker("log.dir", List, "/tmp/kafka-logs", Any, ReadOnly,
        "Where Kafka keeps its logs; kafkarium has its data folder."),
    no_default("log.dirs", List, Any, ReadOnly,
        "The log directories of a broker, as AlterReplicaLogDirs names them; --log-dirs sets their number."),
    broker("log.flush.interval.messages", Long, I64_MAX, AtLeast(1), ClusterWide,
        "Default of flush.messages."),
    no_default("log.flush.interval.ms", Long, AtLeast(0), ClusterWide,
        "Default of flush.ms."),
    broker("log.flush.scheduler.interval.ms", Long, I64_MAX, AtLeast(0), ReadOnly,
        "Default of flush.ms where log.flush.interval.ms is not set."),
    broker("log.index.interval.bytes", Int, "4096", AtLeast(0), ClusterWide,
        "Default of index.interval.bytes."),
    broker("log.index.size.max.bytes", Int, "10485760", AtLeast(4), ClusterWide,
        "Default of segment.index.bytes."),
    broker("log.local.retention.bytes", Long, "-2", AtLeast(-2), ClusterWide,
        "Default of local.retention.bytes."),
    broker("log.local.retention.ms", Long, "-2", AtLeast(-2), ClusterWide,
        "Default of local.retention.ms."),
    broker("log.message.timestamp.after.max.ms", Long, "3600000", AtLeast(0), ClusterWide,
        "Default of message.timestamp.after.max.ms."),
    broker("log.message.timestamp.before.max.ms", Long, I64_MAX, AtLeast(0), ClusterWide,
        "Default of message.timestamp.before.max.ms."),
    broker("log.message.timestamp.type", ConfigType::String, "CreateTime", OneOf(TIMESTAMPS), ClusterWide,
        "Default of message.timestamp.type."),
    broker("log.preallocate", Boolean, "false", Any, ClusterWide,
        "Default of preallocate."),
    broker("log.retention.bytes", Long, "-1", Any, ClusterWide,
        "Default of retention.bytes."),
    broker("log.retention.check.interval.ms", Long, "300000", AtLeast(1), ReadOnly,
        "How often old segments are looked for."),
    broker("log.retention.hours", Int, "168", Any, ReadOnly,
        "Default of retention.ms, in hours, where nothing finer is set."),
    no_default("log.retention.minutes", Int, Any, ReadOnly,
        "Default of retention.ms, in minutes, where log.retention.ms is not set."),
    no_default("log.retention.ms", Long, AtLeast(-1), ClusterWide,
        "Default of retention.ms."),
    broker("log.roll.hours", Int, "168", AtLeast(1), ReadOnly,
        "Default of segment.ms, in hours, where log.roll.ms is not set."),
    broker("log.roll.jitter.hours", Int, "0", AtLeast(0), ReadOnly,
        "Default of segment.jitter.ms, in hours, where log.roll.jitter.ms is not set."),
    no_default("log.roll.jitter.ms", Long, AtLeast(0), ClusterWide,
        "Default of segment.jitter.ms."),
    no_default("log.roll.ms", Long, AtLeast(1), ClusterWide,
        "Default of segment.ms."),
    broker("log.segment.bytes", Int, "1073741824", AtLeast(14), ClusterWide,
        "Default of segment.bytes."),
    broker("log.segment.delete.delay.ms", Long, "60000", AtLeast(0), ClusterWide,
        "Default of file.delete.delay.ms."),
    broker("max.connection.creation.rate", Int, I32_MAX, AtLeast(0), PerBroker,
        "New connections a second at most; without effect here."),
    broker("max.connections", Int, I32_MAX, AtLeast(0), PerBroker,
        "The most connections a broker accepts."),
    broker("max.connections.per.ip", Int, I32_MAX, AtLeast(0), ClusterWide,
        "Connections of one address at most; without effect here."),
    broker("max.incremental.fetch.session.cache.slots", Int, "1000", AtLeast(0), ReadOnly,
        "The most fetch sessions a broker keeps."),
    broker("max.request.partition.size.limit", Int, "2000", AtLeast(1), ReadOnly,
        "The most partitions in one DescribeTopicPartitions response."),
    broker("message.max.bytes", Int, "1048588", AtLeast(0), ClusterWide,
        "Default of max.message.bytes."),
    broker("metadata.log.max.record.bytes.between.snapshots", Long, "20971520", AtLeast(1), ReadOnly,
        "After how many bytes of metadata a snapshot is written; earlier if the last one was small."),
    broker("metadata.log.max.snapshot.interval.ms", Long, "3600000", AtLeast(0), ReadOnly,
        "After how long Kafka writes a snapshot anyway; without effect here."),
    broker("metadata.max.idle.interval.ms", Int, "500", AtLeast(0), ReadOnly,
        "How often Kafka's idle controller writes a no-op; without effect here."),
    broker("min.insync.replicas", Int, "1", AtLeast(1), ClusterWide,
        "The default for topics."),
    broker("node.id", Int, "-1", Any, ReadOnly,
        "The broker's id."),
    broker("num.io.threads", Int, "8", AtLeast(1), ClusterWide,
        "Kafka's threads for requests; without effect here: each broker has one."),
    broker("num.network.threads", Int, "3", AtLeast(1), ClusterWide,
        "Kafka's threads for sockets; without effect here."),
    broker("num.partitions", Int, "1", AtLeast(1), ReadOnly,
        "Partitions of a topic that is created without a number."),
    broker("num.recovery.threads.per.data.dir", Int, "2", AtLeast(1), ClusterWide,
        "Kafka's threads for recovery; without effect here."),
    broker("num.replica.fetchers", Int, "1", AtLeast(1), ClusterWide,
        "Kafka's threads for replication; without effect here."),
    broker("offset.metadata.max.bytes", Int, "4096", AtLeast(0), ReadOnly,
        "The largest metadata that goes with a committed offset."),
    broker("offsets.commit.timeout.ms", Int, "5000", AtLeast(1), ReadOnly,
        "How long a commit may wait for the replicas."),
    broker("offsets.retention.check.interval.ms", Long, "600000", AtLeast(1), ReadOnly,
        "How often expired offsets are looked for."),
    broker("offsets.retention.minutes", Int, "10080", AtLeast(1), ReadOnly,
        "How long offsets of an empty group are kept."),
    broker("offsets.topic.num.partitions", Int, "50", AtLeast(1), ReadOnly,
        "Partitions of __consumer_offsets."),
    broker("offsets.topic.replication.factor", Short, "3", AtLeast(1), ReadOnly,
        "Replicas of __consumer_offsets."),
    broker("offsets.topic.segment.bytes", Int, "104857600", AtLeast(1), ReadOnly,
        "The size of a segment of __consumer_offsets."),
    broker("process.roles", List, "broker,controller", Any, ReadOnly,
        "Whether the node is a broker, a voter of the quorum, or both."),
    broker("producer.id.expiration.ms", Int, "86400000", AtLeast(1), ClusterWide,
        "How long a leader remembers a producer that is silent."),
    broker("queued.max.requests", Int, "500", AtLeast(1), ReadOnly,
        "Requests that may wait for a broker before its sockets are left unread."),
    broker("quota.window.num", Int, "11", AtLeast(1), ReadOnly,
        "Over how many windows the usage of clients is counted for quotas."),
    broker("quota.window.size.seconds", Int, "1", AtLeast(1), ReadOnly,
        "How long each of these windows is."),
    broker("replica.alter.log.dirs.io.max.bytes.per.second", Long, I64_MAX, AtLeast(0), PerBroker,
        "How many bytes a second a broker copies when replicas move between its log directories."),
    broker("replica.fetch.backoff.ms", Int, "1000", AtLeast(0), ReadOnly,
        "How long a follower rests after a failed Fetch."),
    broker("replica.fetch.max.bytes", Int, "1048576", AtLeast(0), ReadOnly,
        "How much of one partition a follower fetches at once."),
    broker("replica.fetch.min.bytes", Int, "1", AtLeast(0), ReadOnly,
        "How much a follower waits for; without effect here: always 1."),
    broker("replica.fetch.response.max.bytes", Int, "10485760", AtLeast(0), ReadOnly,
        "How much a follower fetches at once."),
    broker("replica.fetch.wait.max.ms", Int, "500", AtLeast(0), ReadOnly,
        "How long a leader holds a follower's Fetch when there is nothing new."),
    broker("replica.lag.time.max.ms", Long, "30000", AtLeast(1), ReadOnly,
        "After this long behind, a follower leaves the ISR."),
    no_default("replica.selector.class", ConfigType::String, OneOf(&["", RACK_SELECTOR]), ReadOnly,
        "Which replica a consumer reads from: the one in its rack, or without a class the leader; --racks sets it."),
    broker("replica.socket.timeout.ms", Int, "30000", AtLeast(1), ReadOnly,
        "After this long an unanswered request between brokers counts as lost."),
    broker("request.timeout.ms", Int, "30000", AtLeast(1), ReadOnly,
        "After this long a broker gives up on the controller's answer."),
    broker("sasl.oauthbearer.clock.skew.seconds", Int, "30", AtLeast(0), ReadOnly,
        "The tolerance for the times of a signed token."),
    no_default("sasl.oauthbearer.expected.audience", List, Any, ReadOnly,
        "A signed token has to name one of these audiences; without the setting it must name none."),
    no_default("sasl.oauthbearer.expected.issuer", ConfigType::String, Any, ReadOnly,
        "A signed token has to name this issuer."),
    broker("sasl.oauthbearer.jwks.endpoint.refresh.ms", Long, "3600000", AtLeast(1), ReadOnly,
        "How often the keys of the identity provider are fetched again."),
    no_default("sasl.oauthbearer.jwks.endpoint.url", ConfigType::String, Any, ReadOnly,
        "The public keys of the identity provider (JWKS); without them tokens are unsecured."),
    no_default("sasl.oauthbearer.sub.claim.name", ConfigType::String, Any, ReadOnly,
        "The claim with the user's name, instead of sub."),
    broker("sasl.server.max.receive.size", Int, "524288", AtLeast(1), ReadOnly,
        "The largest request before a client has logged in."),
    broker("share.coordinator.state.topic.min.isr", Short, "2", AtLeast(1), ReadOnly,
        "min.insync.replicas of __share_group_state."),
    broker("share.coordinator.state.topic.num.partitions", Int, "50", AtLeast(1), ReadOnly,
        "Partitions of __share_group_state."),
    broker("share.coordinator.state.topic.replication.factor", Short, "3", AtLeast(1), ReadOnly,
        "Replicas of __share_group_state."),
    broker("share.coordinator.state.topic.segment.bytes", Int, "104857600", AtLeast(1), ReadOnly,
        "The size of a segment of __share_group_state."),
    broker("socket.receive.buffer.bytes", Int, "102400", Any, ReadOnly,
        "A socket's receive buffer; -1 for the system's."),
    broker("socket.request.max.bytes", Int, "104857600", AtLeast(1), ReadOnly,
        "The largest request."),
    broker("socket.send.buffer.bytes", Int, "102400", Any, ReadOnly,
        "A socket's send buffer; -1 for the system's."),
    broker("ssl.principal.mapping.rules", ConfigType::String, "DEFAULT", MappingRules, ReadOnly,
        "Which user a client's certificate belongs to."),
    broker("super.users", ConfigType::String, "", Principals, ReadOnly,
        "Users that may do everything, regardless of ACLs: User:admin;User:root."),
    broker("telemetry.max.bytes", Int, "1048576", AtLeast(1), ReadOnly,
        "The largest push of a client's metrics."),
    broker("transaction.abort.timed.out.transaction.cleanup.interval.ms", Int, "10000", AtLeast(1), ReadOnly,
        "How often transactions that timed out are looked for."),
    broker("transaction.max.timeout.ms", Int, "900000", AtLeast(1), ReadOnly,
        "The longest a transaction may take."),
    broker("transaction.partition.verification.enable", Boolean, "true", Any, ClusterWide,
        "Whether leaders ask the coordinator before they take a transaction's records."),
    broker("transaction.state.log.min.isr", Int, "2", AtLeast(1), ReadOnly,
        "min.insync.replicas of __transaction_state."),
    broker("transaction.state.log.num.partitions", Int, "50", AtLeast(1), ReadOnly,
        "Partitions of __transaction_state."),
    broker("transaction.state.log.replication.factor", Short, "3", AtLeast(1), ReadOnly,
        "Replicas of __transaction_state."),
    broker("transaction.state.log.segment.bytes", Int, "104857600", AtLeast(1), ReadOnly,
        "The size of a segment of __transaction_state."),
    broker("transactional.id.expiration.ms", Int, "604800000", AtLeast(1), ReadOnly,
        "How long a transactional id is remembered."),
    broker("unclean.leader.election.enable", Boolean, "false", Any, ClusterWide,
        "The default for topics."),
    broker("unclean.leader.election.interval.ms", Long, "300000", AtLeast(1), ReadOnly,
        "How often leaderless partitions are looked at."),
];

/// Every group configuration (KIP-848, KIP-932; `GroupConfig`), by name.
#[rustfmt::skip]
pub static GROUP_CONFIGS: &[ConfigDef] = &[
    assignment_interval("consumer.assignment.interval.ms", "1000", &[alias("group.consumer.assignment.interval.ms")]),
    group("consumer.heartbeat.interval.ms", "5000", &[alias("group.consumer.heartbeat.interval.ms")],
        "How often members of the group send heartbeats."),
    group("consumer.session.timeout.ms", "45000", &[alias("group.consumer.session.timeout.ms")],
        "After this long, a silent member is removed from the group."),
    assignment_interval("share.assignment.interval.ms", "1000", &[alias("group.share.assignment.interval.ms")]),
    group_string("share.auto.offset.reset", "latest", ConfigValidator::ShareReset,
        "Where a share group begins in a partition: earliest, latest, or by_duration:PT1H for the last hour."),
    group("share.delivery.count.limit", "5", &[alias("group.share.delivery.count.limit")],
        "How often a record is delivered before the share group gives it up."),
    group("share.heartbeat.interval.ms", "5000", &[alias("group.share.heartbeat.interval.ms")],
        "How often members of the share group send heartbeats."),
    group_string("share.isolation.level", "read_uncommitted", OneOf(ISOLATIONS),
        "Whether a share group reads records of aborted transactions."),
    group("share.partition.max.record.locks", "2000", &[alias("group.share.partition.max.record.locks")],
        "How many records of a partition members may have at a time."),
    group("share.record.lock.duration.ms", "30000", &[alias("group.share.record.lock.duration.ms")],
        "How long a member has a record before another may get it."),
    ConfigDef { kind: Boolean,
        ..group_string("share.renew.acknowledge.enable", "true", Any, "Whether members may have a record for longer.") },
    group("share.session.timeout.ms", "45000", &[alias("group.share.session.timeout.ms")],
        "After this long, a silent member is removed from the share group."),
    assignment_interval("streams.assignment.interval.ms", "1000", &[alias("group.streams.assignment.interval.ms")]),
    group("streams.heartbeat.interval.ms", "5000", &[alias("group.streams.heartbeat.interval.ms")],
        "How often members of the Streams group send heartbeats."),
    ConfigDef { validator: AtLeast(0),
        ..group("streams.initial.rebalance.delay.ms", "3000", &[alias("group.streams.initial.rebalance.delay.ms")],
        "How long the Streams group waits for more members before it assigns tasks.") },
    ConfigDef { validator: AtLeast(0),
        ..group("streams.num.standby.replicas", "0", &[alias("group.streams.num.standby.replicas")],
        "Standbys of each task with state.") },
    group("streams.session.timeout.ms", "45000", &[alias("group.streams.session.timeout.ms")],
        "After this long, a silent member is removed from the Streams group."),
];

/// Every configuration of a subscription of clients' metrics (KIP-714; `ClientMetricsConfigs`), by name.
#[rustfmt::skip]
pub static CLIENT_METRICS_CONFIGS: &[ConfigDef] = &[
    client_metrics("interval.ms", Int, "300000", Between(100, HOUR_MS),
        "How often clients push their metrics."),
    client_metrics("match", List, "", Any,
        "Which clients are asked: all, or those with client_id=PATTERN and the like."),
    client_metrics("metrics", List, "", Any,
        "How the names of the metrics begin that clients are asked for; * for all."),
];

/// A configuration by name.
pub fn find(scope: ConfigScope, name: &str) -> Option<&'static ConfigDef> {
    let table = match scope {
        ConfigScope::Topic => TOPIC_CONFIGS,
        ConfigScope::Broker => BROKER_CONFIGS,
        ConfigScope::Group => GROUP_CONFIGS,
        ConfigScope::ClientMetrics => CLIENT_METRICS_CONFIGS,
    };
    let found =
        |table: &'static [ConfigDef]| table.binary_search_by(|def| def.name.cmp(name)).ok().map(|index| &table[index]);
    found(table).or_else(|| found(IGNORED_CONFIGS).filter(|_| scope == ConfigScope::Broker))
}

/// The elements of a list value.
pub fn split_list(value: &str) -> impl Iterator<Item = &str> {
    value.split(',').map(str::trim).filter(|element| !element.is_empty())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_are_sorted_and_unique_and_every_default_is_valid() {
        for table in [TOPIC_CONFIGS, BROKER_CONFIGS, GROUP_CONFIGS, CLIENT_METRICS_CONFIGS] {
            assert!(table.windows(2).all(|pair| pair[0].name < pair[1].name), "sorted");
            for def in table {
                if let Some(default) = def.default {
                    assert_eq!(def.validate(default), Ok(()), "{}", def.name);
                }
                assert_eq!(find(def.scope, def.name), Some(def));
            }
        }
    }

    #[test]
    fn every_synonym_of_a_topics_configuration_is_a_brokers_and_yields_its_default() {
        for def in TOPIC_CONFIGS {
            for synonym in def.synonyms {
                let broker = find(ConfigScope::Broker, synonym.name).expect(synonym.name);
                assert!(synonym.factor > 1 || broker.kind == def.kind, "{}", def.name);
            }
            let defaults = def.synonyms.iter().filter_map(|synonym| {
                let default = find(ConfigScope::Broker, synonym.name)?.default?;
                let converted = || default.parse::<i64>().ok().map(|number| (number * synonym.factor).to_string());
                if synonym.factor == 1 { Some(default.to_owned()) } else { converted() }
            });
            if let Some(first) = defaults.into_iter().next() {
                assert_eq!(Some(first.as_str()), def.default, "{}", def.name);
            }
        }
    }
}
