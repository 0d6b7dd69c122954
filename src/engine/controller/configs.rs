//! The effective value of a configuration: the topic's own, else the broker's dynamic one, else the
//! dynamic default of all brokers, else the static one, else Kafka's default (KIP-226;
//! `KafkaConfigSchema`, `LogConfig`).
//!
//! Invariant: the same image and static configuration give the same value on the controller and on
//! every broker, except where a broker has a dynamic value of its own. Such a value does not count
//! for `min.insync.replicas`, so the leader and the controller agree on it (KIP-966).
//!
//! Not here: the definitions (`src/foundation/base/config_table.rs`), the static values
//! (`src/foundation/base/static_config.rs`), which changes are allowed (`alter_configs`), and
//! responses (`config_entries`).

use crate::controller::image::MetadataImage;
use crate::controller::record::ConfigResource;
use crate::controller::timeouts::{KAFKA_GROUP_SESSION_MS, timeout_for_interval};
use kafkarium_base::config::{
    ClusterConfig, GroupTimeoutBounds, ThrottledReplicas, TimestampType, TopicConfig,
};
use kafkarium_base::config_def::{BrokerConfigFallback, ConfigDef, ConfigScope};
use kafkarium_base::{config_table, static_config};
use kafkarium_protocol::ids::BrokerId;
use std::collections::BTreeMap;

/// The dynamic configurations: [`MetadataImage::configs`], or its next state.
pub(super) type DynamicConfigs = BTreeMap<ConfigResource, BTreeMap<String, String>>;

const GROUP_HEARTBEAT: &str = "consumer.heartbeat.interval.ms";
const GROUP_SESSION: &str = "consumer.session.timeout.ms";
/// The same for Streams groups.
const STREAMS_HEARTBEAT: &str = "streams.heartbeat.interval.ms";
const STREAMS_SESSION: &str = "streams.session.timeout.ms";
const STREAMS_STANDBYS: &str = "streams.num.standby.replicas";

/// The timeouts of a consumer group (KIP-848).
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct GroupHeartbeatTimeouts {
    /// How often members send heartbeats, in milliseconds.
    pub heartbeat_interval_ms: u64,
    /// How long a silent member stays in the group, in milliseconds.
    pub session_timeout_ms: u64,
}

impl GroupHeartbeatTimeouts {
    /// These defaults with the values that a group sets. A session timeout that the group does not
    /// set follows its heartbeat interval.
    pub(crate) fn with_overrides(
        self,
        heartbeat_ms: Option<u64>,
        session_ms: Option<u64>,
    ) -> GroupHeartbeatTimeouts {
        let derived_session_ms = heartbeat_ms.map(|interval_ms| {
            timeout_for_interval(interval_ms, self.session_timeout_ms, KAFKA_GROUP_SESSION_MS)
        });
        GroupHeartbeatTimeouts {
            heartbeat_interval_ms: heartbeat_ms.unwrap_or(self.heartbeat_interval_ms),
            session_timeout_ms: session_ms
                .or(derived_session_ms)
                .unwrap_or(self.session_timeout_ms),
        }
    }

    /// The brokers' values for consumer groups.
    fn consumer_defaults(cluster: &ClusterConfig) -> GroupHeartbeatTimeouts {
        GroupHeartbeatTimeouts {
            heartbeat_interval_ms: cluster.group_consumer_heartbeat_interval_ms,
            session_timeout_ms: cluster.group_consumer_session_timeout_ms,
        }
    }

    /// The brokers' values for share groups.
    pub(crate) fn share_defaults(cluster: &ClusterConfig) -> GroupHeartbeatTimeouts {
        GroupHeartbeatTimeouts {
            heartbeat_interval_ms: cluster.share.heartbeat_interval_ms,
            session_timeout_ms: cluster.share.session_timeout_ms,
        }
    }

    /// The brokers' values for Streams groups.
    fn streams_defaults(cluster: &ClusterConfig) -> GroupHeartbeatTimeouts {
        GroupHeartbeatTimeouts {
            heartbeat_interval_ms: cluster.streams.heartbeat_interval_ms,
            session_timeout_ms: cluster.streams.session_timeout_ms,
        }
    }
}

/// Where a value comes from, with its number in DescribeConfigs.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[repr(i8)]
pub enum ConfigSource {
    /// Set for the topic.
    Topic = 1,
    /// Set for the subscription of clients' metrics.
    ClientMetrics = 7,
    /// Set for the group.
    Group = 8,
    /// Set for the broker while it runs.
    Broker = 2,
    /// Set for all brokers while they run.
    Cluster = 3,
    /// Given at the brokers' start.
    Static = 4,
    /// Kafka's default.
    Default = 5,
}

/// A value of the topic's configuration, or of a broker's that it falls back on.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ConfigLayerValue {
    /// The configuration that has it.
    pub name: &'static str,
    /// The value, in that configuration's own unit; `None` for null.
    pub value: Option<String>,
    /// Where it was found.
    pub source: ConfigSource,
    /// How many of the requested configuration's units one is.
    pub factor: i64,
}

impl ConfigLayerValue {
    /// The value in the unit of the requested configuration.
    pub(crate) fn scaled_value(&self) -> Option<String> {
        let value = self.value.clone()?;
        // A negative value stands for "no limit", in every unit.
        match (self.factor, value.trim().parse::<i64>()) {
            (2.., Ok(number)) if number >= 0 => {
                Some(number.saturating_mul(self.factor).to_string())
            }
            _ => Some(value),
        }
    }
}

/// All values of a configuration, the effective one first. That of a topic or group falls back on
/// its synonyms, all of a layer before the next layer; that of a broker on itself.
pub(super) fn resolve_layers(
    dynamic: &DynamicConfigs,
    cluster: &ClusterConfig,
    broker: Option<BrokerId>,
    own: Option<&str>,
    def: &'static ConfigDef,
) -> Vec<ConfigLayerValue> {
    let mut layers = Vec::new();
    if let Some(value) = own {
        let value = Some(value.to_owned());
        let source =
            if def.scope == ConfigScope::Group { ConfigSource::Group } else { ConfigSource::Topic };
        layers.push(ConfigLayerValue { name: def.name, value, source, factor: 1 });
    }

    let itself = [BrokerConfigFallback { name: def.name, factor: 1 }];
    let synonyms = if def.scope == ConfigScope::Broker { &itself[..] } else { def.synonyms };
    let mut add_layer = |source, value_of: &dyn Fn(&str) -> Option<String>| {
        for synonym in synonyms {
            if let Some(value) = value_of(synonym.name) {
                layers.push(ConfigLayerValue {
                    name: synonym.name,
                    value: Some(value),
                    source,
                    factor: synonym.factor,
                });
            }
        }
    };

    let dynamic_value =
        |resource: &ConfigResource, name: &str| dynamic.get(resource)?.get(name).cloned();
    if let Some(broker) = broker {
        let resource = ConfigResource::Broker(broker);
        add_layer(ConfigSource::Broker, &|name| dynamic_value(&resource, name));
    }
    add_layer(ConfigSource::Cluster, &|name| dynamic_value(&ConfigResource::Cluster, name));
    add_layer(ConfigSource::Static, &|name| static_config::static_value(cluster, name));
    add_layer(ConfigSource::Default, &|name| {
        config_table::find_config_def(ConfigScope::Broker, name)?.default.map(str::to_owned)
    });

    // Without a broker configuration to fall back on, its own default applies.
    if def.scope != ConfigScope::Broker && def.synonyms.is_empty() {
        let value = def.default.map(str::to_owned);
        layers.push(ConfigLayerValue {
            name: def.name,
            value,
            source: ConfigSource::Default,
            factor: 1,
        });
    }
    layers
}

/// All values of the topic configuration `name`, the effective one first. `own` has what is set for
/// the topic.
fn topic_layers(
    dynamic: &DynamicConfigs,
    cluster: &ClusterConfig,
    broker: Option<BrokerId>,
    own: Option<&BTreeMap<String, String>>,
    name: &str,
) -> Vec<ConfigLayerValue> {
    let def = config_table::find_config_def(ConfigScope::Topic, name)
        .expect("the requested configurations are in the table");
    resolve_layers(
        dynamic,
        cluster,
        broker,
        own.and_then(|own| own.get(name)).map(String::as_str),
        def,
    )
}

/// The effective value of the topic configuration `name`, in its own unit; empty for null.
fn topic_config_value(
    dynamic: &DynamicConfigs,
    cluster: &ClusterConfig,
    broker: Option<BrokerId>,
    own: Option<&BTreeMap<String, String>>,
    name: &str,
) -> String {
    let layers = topic_layers(dynamic, cluster, broker, own, name);
    // Spaces around a value do not count (`ConfigDef.parseType`).
    layers
        .first()
        .and_then(ConfigLayerValue::scaled_value)
        .map(|value| value.trim().to_owned())
        .unwrap_or_default()
}

/// Whether a topic takes the configuration `name` from the brokers' static configuration or from
/// Kafka's default. `own` has what is set for the topic.
pub fn inherits_static_value(
    image: &MetadataImage,
    cluster: &ClusterConfig,
    own: Option<&BTreeMap<String, String>>,
    name: &str,
) -> bool {
    let layers = topic_layers(&image.configs, cluster, None, own, name);
    let source = layers.first().map(|effective| effective.source);
    matches!(source, Some(ConfigSource::Static | ConfigSource::Default))
}

/// Whether `min.compaction.lag.ms` is at most `max.compaction.lag.ms`
/// (`LogConfig.validateTopicLogConfigValues`).
///
/// # Errors
/// Kafka's message.
pub(super) fn validate_compaction_lags(
    dynamic: &DynamicConfigs,
    cluster: &ClusterConfig,
    own: &BTreeMap<String, String>,
) -> Result<(), String> {
    const MIN_LAG: &str = "min.compaction.lag.ms";
    const MAX_LAG: &str = "max.compaction.lag.ms";

    let lag_ms = |name: &str| {
        topic_config_value(dynamic, cluster, None, Some(own), name).parse::<i64>().ok()
    };
    match (lag_ms(MIN_LAG), lag_ms(MAX_LAG)) {
        (Some(min_ms), Some(max_ms)) if min_ms > max_ms => Err(format!(
            "conflict topic config setting {MIN_LAG} ({min_ms}) > {MAX_LAG} ({max_ms})"
        )),
        _ => Ok(()),
    }
}

/// The configured `min.insync.replicas` of a topic. `PartitionState::effective_min_isr` is the
/// value for a partition.
pub fn min_insync_replicas(image: &MetadataImage, cluster: &ClusterConfig, topic: &str) -> i32 {
    resolve_min_insync_replicas(&image.configs, cluster, topic)
}

/// A topic's `min.insync.replicas` under these dynamic configurations, which need not be those of
/// an image yet.
pub(super) fn resolve_min_insync_replicas(
    dynamic: &DynamicConfigs,
    cluster: &ClusterConfig,
    topic: &str,
) -> i32 {
    let own = dynamic.get(&ConfigResource::Topic(topic.to_owned()));
    let value = topic_config_value(dynamic, cluster, None, own, "min.insync.replicas");
    value.parse().unwrap_or(cluster.min_insync_replicas)
}

/// `unclean.leader.election.enable` of a topic.
pub fn allows_unclean_election(
    image: &MetadataImage,
    cluster: &ClusterConfig,
    topic: &str,
) -> bool {
    let own = image.configs.get(&ConfigResource::Topic(topic.to_owned()));
    is_true(&topic_config_value(
        &image.configs,
        cluster,
        None,
        own,
        "unclean.leader.election.enable",
    ))
}

/// A topic's configuration on brokers without a dynamic configuration of their own.
pub fn topic_config(image: &MetadataImage, cluster: &ClusterConfig, topic: &str) -> TopicConfig {
    resolve_topic_config(image, cluster, None, topic)
}

/// A topic's configuration on one broker.
pub fn topic_config_for_broker(
    image: &MetadataImage,
    cluster: &ClusterConfig,
    broker: BrokerId,
    topic: &str,
) -> TopicConfig {
    resolve_topic_config(image, cluster, Some(broker), topic)
}

/// How often members of a consumer group send heartbeats, and how long a silent one stays, in
/// milliseconds: the group's own configuration, else the brokers'
/// (`GroupMetadataManager.consumerGroupSessionTimeoutMs`).
pub(crate) fn consumer_group_timeouts(
    image: &MetadataImage,
    cluster: &ClusterConfig,
    group: &str,
) -> GroupHeartbeatTimeouts {
    let own = if image.configs.is_empty() {
        None
    } else {
        image.configs.get(&ConfigResource::Group(group.to_owned()))
    };
    let value =
        |name: &str| own.and_then(|own| own.get(name)).and_then(|value| value.trim().parse().ok());
    GroupHeartbeatTimeouts::consumer_defaults(cluster)
        .with_overrides(value(GROUP_HEARTBEAT), value(GROUP_SESSION))
}

/// The settings of a Streams group.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ResolvedStreamsConfig {
    /// The timeouts of its members.
    pub timeouts: GroupHeartbeatTimeouts,
    /// How many standby replicas each stateful task has.
    pub standbys: usize,
    /// How long a new group waits for more members, in milliseconds.
    pub initial_delay_ms: u64,
}

/// The settings of a Streams group: its own configuration, else the brokers'.
pub(crate) fn streams_group_settings(
    image: &MetadataImage,
    cluster: &ClusterConfig,
    group: &str,
) -> ResolvedStreamsConfig {
    let own = if image.configs.is_empty() {
        None
    } else {
        image.configs.get(&ConfigResource::Group(group.to_owned()))
    };
    let value = |name: &str| {
        own.and_then(|own| own.get(name)).and_then(|value| value.trim().parse::<u64>().ok())
    };

    let defaults = GroupHeartbeatTimeouts::streams_defaults(cluster);
    let timeouts = defaults.with_overrides(value(STREAMS_HEARTBEAT), value(STREAMS_SESSION));
    let standbys = value(STREAMS_STANDBYS).and_then(|count| usize::try_from(count).ok());
    ResolvedStreamsConfig {
        timeouts,
        standbys: standbys.unwrap_or(cluster.streams.num_standby_replicas),
        initial_delay_ms: value("streams.initial.rebalance.delay.ms")
            .unwrap_or(cluster.streams.initial_rebalance_delay_ms),
    }
}

/// Whether a group may have these configurations (`GroupConfig.validate`).
///
/// # Errors
/// Kafka's message.
pub(super) fn validate_group_configs(
    cluster: &ClusterConfig,
    values: &BTreeMap<String, String>,
) -> Result<(), String> {
    for (name, value) in values {
        let Some(def) = config_table::find_config_def(ConfigScope::Group, name) else {
            return Err(format!("Unknown group config name: {name}"));
        };
        def.validate(value)?;

        // A share group has the same limits as the brokers.
        if name.starts_with("share.") {
            for synonym in def.synonyms {
                if let Some(broker_def) =
                    config_table::find_config_def(ConfigScope::Broker, synonym.name)
                {
                    broker_def.validate(value)?;
                }
            }
        }
    }

    let streams = &cluster.streams;
    let consumer_bounds = consumer_timeout_bounds(cluster);
    validate_timeouts(
        "consumer",
        GroupHeartbeatTimeouts::consumer_defaults(cluster),
        consumer_bounds,
        values,
    )?;
    validate_timeouts(
        "share",
        GroupHeartbeatTimeouts::share_defaults(cluster),
        cluster.share.bounds,
        values,
    )?;
    validate_timeouts(
        "streams",
        GroupHeartbeatTimeouts::streams_defaults(cluster),
        streams.bounds,
        values,
    )?;

    let standbys =
        values.get(STREAMS_STANDBYS).and_then(|value| value.trim().parse::<usize>().ok());
    if standbys.is_some_and(|standbys| standbys > streams.max_standby_replicas) {
        return Err(format!(
            "{STREAMS_STANDBYS} must be less than or equal to group.streams.max.standby.replicas"
        ));
    }
    Ok(())
}

fn consumer_timeout_bounds(cluster: &ClusterConfig) -> GroupTimeoutBounds {
    GroupTimeoutBounds {
        max_heartbeat_interval_ms: cluster.group_consumer_max_heartbeat_interval_ms,
        max_session_timeout_ms: cluster.group_consumer_max_session_timeout_ms,
        min_heartbeat_interval_ms: cluster.group_consumer_min_heartbeat_interval_ms,
        min_session_timeout_ms: cluster.group_consumer_min_session_timeout_ms,
    }
}

/// Whether a group's session timeout and heartbeat interval are within the brokers' bounds, and the
/// timeout is longer. `kind` is the prefix of their names, such as `consumer`. Unset values come
/// from `defaults`.
fn validate_timeouts(
    kind: &str,
    defaults: GroupHeartbeatTimeouts,
    bounds: GroupTimeoutBounds,
    values: &BTreeMap<String, String>,
) -> Result<(), String> {
    let own = |what: &str| {
        values.get(&format!("{kind}.{what}")).and_then(|value| value.trim().parse::<u64>().ok())
    };
    let heartbeat = "heartbeat.interval.ms";
    let session = "session.timeout.ms";

    for (what, min, max) in [
        (heartbeat, bounds.min_heartbeat_interval_ms, bounds.max_heartbeat_interval_ms),
        (session, bounds.min_session_timeout_ms, bounds.max_session_timeout_ms),
    ] {
        let Some(value) = own(what) else { continue };
        if value < min {
            return Err(format!(
                "{kind}.{what} must be greater than or equal to group.{kind}.min.{what}"
            ));
        }
        if value > max {
            return Err(format!(
                "{kind}.{what} must be less than or equal to group.{kind}.max.{what}"
            ));
        }
    }

    let resolved = defaults.with_overrides(own(heartbeat), own(session));
    if resolved.session_timeout_ms <= resolved.heartbeat_interval_ms {
        return Err(format!("{kind}.{session} must be greater than {kind}.{heartbeat}"));
    }
    Ok(())
}

/// A topic's effective configuration. With a `broker`, the dynamic values of that broker count too.
fn resolve_topic_config(
    image: &MetadataImage,
    cluster: &ClusterConfig,
    broker: Option<BrokerId>,
    topic: &str,
) -> TopicConfig {
    let own = image.configs.get(&ConfigResource::Topic(topic.to_owned()));
    let value = |name: &str| topic_config_value(&image.configs, cluster, broker, own, name);
    let unsigned = |name: &str| value(name).parse::<u64>().ok();
    let is_set = |name: &str| {
        let layers = topic_layers(&image.configs, cluster, broker, own, name);
        layers.first().is_some_and(|effective| effective.source != ConfigSource::Default)
    };

    let defaults = TopicConfig::default();
    let policies = value("cleanup.policy");
    let has_policy =
        |policy: &str| config_table::split_list(&policies).any(|element| element == policy);
    let validation = effective_broker_config_value(
        image,
        cluster,
        broker,
        "compressed.records.validation.enable",
    );

    TopicConfig {
        min_insync_replicas: min_insync_replicas(image, cluster, topic),
        unclean_leader_election_enable: is_true(&value("unclean.leader.election.enable")),
        // A negative value means "no limit".
        retention_ms: unsigned("retention.ms"),
        retention_bytes: unsigned("retention.bytes"),
        has_own_retention: is_set("retention.ms") || is_set("retention.bytes"),
        segment_bytes: unsigned("segment.bytes").unwrap_or(defaults.segment_bytes),
        segment_ms: unsigned("segment.ms").unwrap_or(defaults.segment_ms),
        flush_messages: unsigned("flush.messages").unwrap_or(defaults.flush_messages),
        max_message_bytes: value("max.message.bytes").parse().unwrap_or(defaults.max_message_bytes),
        message_timestamp_type: match value("message.timestamp.type").as_str() {
            "LogAppendTime" => TimestampType::LogAppendTime,
            _ => TimestampType::CreateTime,
        },
        timestamp_before_max_ms: unsigned("message.timestamp.before.max.ms")
            .unwrap_or(defaults.timestamp_before_max_ms),
        timestamp_after_max_ms: unsigned("message.timestamp.after.max.ms")
            .unwrap_or(defaults.timestamp_after_max_ms),
        cleanup_delete: has_policy("delete"),
        cleanup_compact: has_policy("compact"),
        delete_retention_ms: unsigned("delete.retention.ms")
            .unwrap_or(defaults.delete_retention_ms),
        min_compaction_lag_ms: unsigned("min.compaction.lag.ms")
            .unwrap_or(defaults.min_compaction_lag_ms),
        max_compaction_lag_ms: unsigned("max.compaction.lag.ms")
            .unwrap_or(defaults.max_compaction_lag_ms),
        min_cleanable_dirty_millionths: parse_millionths(&value("min.cleanable.dirty.ratio"))
            .unwrap_or(defaults.min_cleanable_dirty_millionths),
        compression_type: value("compression.type"),
        validates_compressed_records: validation.is_none_or(|value| is_true(&value)),
        leader_throttle: throttled_replicas(
            image,
            cluster,
            broker,
            LEADER_THROTTLE_RATE,
            &value("leader.replication.throttled.replicas"),
        ),
        follower_throttle: throttled_replicas(
            image,
            cluster,
            broker,
            FOLLOWER_THROTTLE_RATE,
            &value("follower.replication.throttled.replicas"),
        ),
    }
}

/// The setting of a broker that limits what it sends to throttled replicas.
pub(crate) const LEADER_THROTTLE_RATE: &str = "leader.replication.throttled.rate";
/// The setting of a broker that limits what it receives for throttled replicas.
pub(crate) const FOLLOWER_THROTTLE_RATE: &str = "follower.replication.throttled.rate";

/// A broker's value of one of these two settings, in bytes per second; `None` for no limit.
pub(crate) fn throttle_rate(
    image: &MetadataImage,
    cluster: &ClusterConfig,
    broker: BrokerId,
    rate_setting: &str,
) -> Option<u64> {
    let rate = broker_config_value(image, cluster, broker, rate_setting)?;
    let rate: u64 = rate.trim().parse().ok()?;
    let is_unlimited = rate >= i64::MAX.unsigned_abs();
    (!is_unlimited).then_some(rate)
}

/// A topic's throttle on this broker, from a list of throttled replicas (`0:1,3:2`, `*`).
fn throttled_replicas(
    image: &MetadataImage,
    cluster: &ClusterConfig,
    broker: Option<BrokerId>,
    rate_setting: &str,
    replicas: &str,
) -> Option<ThrottledReplicas> {
    let broker = broker?;
    if replicas.is_empty() {
        return None;
    }

    let rate = throttle_rate(image, cluster, broker, rate_setting)?;
    if replicas == "*" {
        return Some(ThrottledReplicas { partitions: None, rate });
    }

    let partition_on_this_broker = |replica: &str| {
        let (partition, replica_broker) = replica.split_once(':')?;
        if replica_broker.trim().parse() != Ok(broker.0) {
            return None;
        }
        partition.trim().parse().ok()
    };
    let partitions: Vec<i32> =
        config_table::split_list(replicas).filter_map(partition_on_this_broker).collect();
    (!partitions.is_empty()).then_some(ThrottledReplicas { partitions: Some(partitions), rate })
}

/// A broker configuration's value on a broker: dynamic, static or default; `None` for null and for
/// names the table does not have.
pub(crate) fn broker_config_value(
    image: &MetadataImage,
    cluster: &ClusterConfig,
    broker: BrokerId,
    name: &str,
) -> Option<String> {
    effective_broker_config_value(image, cluster, Some(broker), name)
}

/// `log.cleaner.backoff.ms` on a broker.
pub(crate) fn cleaner_backoff_ms(
    image: &MetadataImage,
    cluster: &ClusterConfig,
    broker: BrokerId,
) -> u64 {
    let value = broker_config_value(image, cluster, broker, "log.cleaner.backoff.ms");
    value.and_then(|value| value.trim().parse().ok()).unwrap_or(cluster.cleaner_backoff_ms)
}

/// `producer.id.expiration.ms` on a broker.
pub(crate) fn producer_id_expiration_ms(
    image: &MetadataImage,
    cluster: &ClusterConfig,
    broker: BrokerId,
) -> u64 {
    let value = broker_config_value(image, cluster, broker, "producer.id.expiration.ms");
    value.and_then(|value| value.trim().parse().ok()).unwrap_or(cluster.producer_id_expiration_ms)
}

/// The effective value of a broker configuration. Without a `broker`, only the values for all
/// brokers count.
fn effective_broker_config_value(
    image: &MetadataImage,
    cluster: &ClusterConfig,
    broker: Option<BrokerId>,
    name: &str,
) -> Option<String> {
    let def = config_table::find_config_def(ConfigScope::Broker, name)?;
    resolve_layers(&image.configs, cluster, broker, None, def).first()?.value.clone()
}

/// A decimal fraction in millionths, without further digits.
fn parse_millionths(text: &str) -> Option<u64> {
    let (integer, fraction) = text.trim().split_once('.').unwrap_or((text.trim(), ""));
    let integer = if integer.is_empty() { 0 } else { integer.parse::<u64>().ok()? };

    // The first six digits of the fraction, padded with zeros.
    let mut millionths = 0;
    for digit in fraction.bytes().chain(std::iter::repeat(b'0')).take(6) {
        millionths = millionths * 10 + char::from(digit).to_digit(10)?;
    }
    integer.checked_mul(1_000_000)?.checked_add(u64::from(millionths))
}

/// Reads a boolean, whatever its case.
pub(super) fn is_true(value: &str) -> bool {
    value.trim().eq_ignore_ascii_case("true")
}

#[cfg(test)]
mod tests {
    use super::*;
    use kafkarium_base::config::Timing;

    fn set(image: &mut MetadataImage, resource: ConfigResource, name: &str, value: &str) {
        image.configs.entry(resource).or_default().insert(name.to_owned(), value.to_owned());
    }

    #[test]
    fn without_anything_set_a_topic_has_kafkas_defaults() {
        let cluster = ClusterConfig::for_timing(Timing::Kafka, "test", 1);
        assert_eq!(topic_config(&MetadataImage::default(), &cluster, "orders"), {
            // As in Kafka, 2^63−1 means "no bound".
            TopicConfig {
                timestamp_before_max_ms: 9_223_372_036_854_775_807,
                ..TopicConfig::default()
            }
        });
    }

    #[test]
    fn precedence_is_topic_then_broker_then_cluster_then_static() {
        let mut cluster = ClusterConfig::for_timing(Timing::Kafka, "test", 3);
        let mut image = MetadataImage::default();
        let retention = |image: &MetadataImage, cluster: &ClusterConfig| {
            topic_config_for_broker(image, cluster, BrokerId(1), "orders").retention_ms
        };
        static_config::set_static_config(&mut cluster, "log.retention.hours", "2").expect("valid");
        assert_eq!(retention(&image, &cluster), Some(7_200_000));
        static_config::set_static_config(&mut cluster, "log.retention.minutes", "3")
            .expect("valid");
        assert_eq!(retention(&image, &cluster), Some(180_000), "the finer unit wins");
        set(&mut image, ConfigResource::Cluster, "log.retention.ms", "4");
        assert_eq!(retention(&image, &cluster), Some(4));
        set(&mut image, ConfigResource::Broker(BrokerId(1)), "log.retention.ms", "5");
        assert_eq!(retention(&image, &cluster), Some(5));
        assert_eq!(topic_config(&image, &cluster, "orders").retention_ms, Some(4), "of the others");
        set(&mut image, ConfigResource::Topic("orders".to_owned()), "retention.ms", "-1");
        assert_eq!(retention(&image, &cluster), None);
    }

    #[test]
    fn the_minimum_of_in_sync_replicas_follows_topic_cluster_and_static_value() {
        let cluster = ClusterConfig::for_timing(Timing::Lab, "test", 3);
        let mut image = MetadataImage::default();
        assert_eq!(min_insync_replicas(&image, &cluster, "orders"), 2);
        set(&mut image, ConfigResource::Cluster, "min.insync.replicas", "3");
        assert_eq!(min_insync_replicas(&image, &cluster, "orders"), 3);
        set(&mut image, ConfigResource::Topic("orders".to_owned()), "min.insync.replicas", "1");
        assert_eq!(topic_config(&image, &cluster, "orders").min_insync_replicas, 1);
    }

    #[test]
    fn a_group_has_its_own_times_within_the_brokers_bounds() {
        let cluster = ClusterConfig::for_timing(Timing::Kafka, "test", 3);
        let mut image = MetadataImage::default();
        let timeouts = |image: &MetadataImage| {
            let timeouts = consumer_group_timeouts(image, &cluster, "billing");
            (timeouts.heartbeat_interval_ms, timeouts.session_timeout_ms)
        };
        assert_eq!(timeouts(&image), (5_000, 45_000));
        set(&mut image, ConfigResource::Group("audit".to_owned()), GROUP_SESSION, "50000");
        assert_eq!(timeouts(&image), (5_000, 45_000), "another group's");
        set(&mut image, ConfigResource::Group("billing".to_owned()), GROUP_SESSION, "50000");
        assert_eq!(timeouts(&image), (5_000, 50_000));

        let error_message = |values: &[(&str, &str)]| {
            let values = values
                .iter()
                .map(|(name, value)| ((*name).to_owned(), (*value).to_owned()))
                .collect();
            validate_group_configs(&cluster, &values).err().unwrap_or_default()
        };
        assert_eq!(error_message(&[(GROUP_SESSION, "50000"), (GROUP_HEARTBEAT, "15000")]), "");
        assert_eq!(
            error_message(&[(GROUP_SESSION, "44999")]),
            "consumer.session.timeout.ms must be greater than or equal to group.consumer.min.session.timeout.ms"
        );
        assert_eq!(
            error_message(&[(GROUP_HEARTBEAT, "15001")]),
            "consumer.heartbeat.interval.ms must be less than or equal to group.consumer.max.heartbeat.interval.ms"
        );
        assert_eq!(error_message(&[("session", "1")]), "Unknown group config name: session");
        assert!(error_message(&[(GROUP_SESSION, "soon")]).contains("Not a number"));
        for kind in ["share", "streams"] {
            let [heartbeat, session] = ["heartbeat.interval.ms", "session.timeout.ms"]
                .map(|what| format!("{kind}.{what}"));
            assert_eq!(error_message(&[(&session, "50000"), (&heartbeat, "15000")]), "");
            assert!(
                error_message(&[(&session, "1")])
                    .ends_with(&format!("or equal to group.{kind}.min.session.timeout.ms"))
            );
            assert!(
                error_message(&[(&heartbeat, "15001")]).contains("must be less than or equal to")
            );
        }
        assert_eq!(error_message(&[(STREAMS_STANDBYS, "2")]), "");
        assert!(
            error_message(&[(STREAMS_STANDBYS, "3")])
                .ends_with("group.streams.max.standby.replicas")
        );
        let mut odd = cluster.clone();
        odd.group_consumer_min_session_timeout_ms = 1;
        let values = BTreeMap::from([(GROUP_SESSION.to_owned(), "5000".to_owned())]);
        let message =
            validate_group_configs(&odd, &values).expect_err("as long as a heartbeat's interval");
        assert_eq!(
            message,
            "consumer.session.timeout.ms must be greater than consumer.heartbeat.interval.ms"
        );
    }

    #[test]
    fn a_negative_number_of_hours_means_without_limit() {
        let mut cluster = ClusterConfig::for_timing(Timing::Kafka, "test", 1);
        static_config::set_static_config(&mut cluster, "log.retention.hours", "-1").expect("valid");
        assert_eq!(topic_config(&MetadataImage::default(), &cluster, "orders").retention_ms, None);
    }
}
