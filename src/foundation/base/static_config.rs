//! The static configuration by Kafka's names: `--set KEY=VALUE` writes it, and DescribeConfigs
//! reads it. Some names have a typed field in [`ClusterConfig`]; the others are stored as text.
//!
//! Invariant: every accepted value is valid by the table, and is read with the meaning that it was
//! set with. A typed field returns it in its plain form, and a secret is hidden.
//!
//! Not here: values of a single broker (its id, address, rack), which the cluster assigns.

use crate::acl::BrokerAuthConfig;
use crate::config::ServerSideAssignor;
use crate::config::{ClusterConfig, GroupMigrationPolicy};
use crate::config_def::{ConfigDef, ConfigScope, ConfigType};
use crate::config_ignored::IGNORED_CONFIGS;
use crate::config_table::{self, AUTHORIZER, BROKER_CONFIGS, RACK_SELECTOR};
use crate::secret_keys::DelegationSecretKey;
use crate::secrets::HIDDEN_VALUE;
use crate::spelling::nearest_within;

/// Why a setting was refused.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum StaticConfigError {
    /// The name is unknown.
    #[error("no broker configuration is named {name:?}{}", format_suggestion(.nearest))]
    UnknownName {
        /// The requested name.
        name: String,
        /// The most similar name.
        nearest: Option<&'static str>,
    },
    /// It is a configuration of Kafka without effect here.
    #[error("{name} is a setting of Kafka that has no effect here")]
    NoEffect { name: &'static str },
    /// The cluster assigns it.
    #[error("{name} is given by the cluster and cannot be set")]
    Reserved { name: &'static str },
    /// The value is not allowed.
    #[error("{0}")]
    InvalidValue(String),
    /// Two values contradict each other.
    #[error("{0}")]
    Contradiction(String),
}

fn format_suggestion(nearest: &Option<&'static str>) -> String {
    nearest.map_or_else(String::new, |name| format!("; did you mean {name}?"))
}

/// What the cluster assigns to each broker.
const RESERVED_NAMES: &[&str] = &[
    "advertised.listeners",
    "broker.id",
    "broker.rack",
    "listeners",
    "log.dir",
    "log.dirs",
    "node.id",
    "process.roles",
];

/// A name that has a field of its own.
struct NumericBrokerConfigAccessor {
    name: &'static str,
    get: fn(&ClusterConfig) -> i64,
    set: fn(&mut ClusterConfig, i64),
}

macro_rules! number_fields {
    ($($name:literal => $($field:ident).+;)*) => {
        &[$(NumericBrokerConfigAccessor {
            name: $name,
            get: |config| i64::try_from(config.$($field).+).unwrap_or(i64::MAX),
            // The table's range check comes first, so the value fits.
            set: |config, value| config.$($field).+ = value.try_into().expect("a value within the table's range"),
        },)*]
    };
}

static NUMBER_FIELDS: &[NumericBrokerConfigAccessor] = number_fields! {
    "broker.heartbeat.interval.ms" => broker_heartbeat_interval_ms;
    "broker.session.timeout.ms" => broker_session_timeout_ms;
    "connections.max.reauth.ms" => access.connections_max_reauth_ms;
    "controller.quorum.election.backoff.max.ms" => quorum_election_backoff_max_ms;
    "controller.quorum.election.timeout.ms" => quorum_election_timeout_ms;
    "controller.quorum.fetch.timeout.ms" => quorum_fetch_timeout_ms;
    "controller.quorum.fetch.wait.max.ms" => quorum_fetch_wait_max_ms;
    "controller.quorum.request.timeout.ms" => quorum_request_timeout_ms;
    "controller.quota.window.num" => clients.controller_quota.count;
    "controller.quota.window.size.seconds" => clients.controller_quota.seconds;
    "default.replication.factor" => default_replication_factor;
    "delegation.token.expiry.check.interval.ms" => clients.tokens.expiry_check_interval_ms;
    "delegation.token.expiry.time.ms" => clients.tokens.expiry_time_ms;
    "delegation.token.max.lifetime.ms" => clients.tokens.max_lifetime_ms;
    "fetch.max.bytes" => fetch_max_bytes;
    "group.consumer.heartbeat.interval.ms" => group_consumer_heartbeat_interval_ms;
    "group.consumer.max.heartbeat.interval.ms" => group_consumer_max_heartbeat_interval_ms;
    "group.consumer.max.session.timeout.ms" => group_consumer_max_session_timeout_ms;
    "group.consumer.max.size" => group_consumer_max_size;
    "group.consumer.min.heartbeat.interval.ms" => group_consumer_min_heartbeat_interval_ms;
    "group.consumer.min.session.timeout.ms" => group_consumer_min_session_timeout_ms;
    "group.consumer.session.timeout.ms" => group_consumer_session_timeout_ms;
    "group.initial.rebalance.delay.ms" => group_initial_rebalance_delay_ms;
    "group.max.session.timeout.ms" => group_max_session_timeout_ms;
    "group.max.size" => group_max_size;
    "group.min.session.timeout.ms" => group_min_session_timeout_ms;
    "group.share.delivery.count.limit" => share.delivery_count_limit;
    "group.share.heartbeat.interval.ms" => share.heartbeat_interval_ms;
    "group.share.max.share.sessions" => share.max_sessions;
    "group.share.max.size" => share.max_size;
    "group.share.max.heartbeat.interval.ms" => share.bounds.max_heartbeat_interval_ms;
    "group.share.max.session.timeout.ms" => share.bounds.max_session_timeout_ms;
    "group.share.min.heartbeat.interval.ms" => share.bounds.min_heartbeat_interval_ms;
    "group.share.min.session.timeout.ms" => share.bounds.min_session_timeout_ms;
    "group.share.partition.max.record.locks" => share.max_record_locks;
    "group.share.record.lock.duration.ms" => share.record_lock_ms;
    "group.share.session.timeout.ms" => share.session_timeout_ms;
    "group.streams.heartbeat.interval.ms" => streams.heartbeat_interval_ms;
    "group.streams.initial.rebalance.delay.ms" => streams.initial_rebalance_delay_ms;
    "group.streams.max.heartbeat.interval.ms" => streams.bounds.max_heartbeat_interval_ms;
    "group.streams.max.session.timeout.ms" => streams.bounds.max_session_timeout_ms;
    "group.streams.min.heartbeat.interval.ms" => streams.bounds.min_heartbeat_interval_ms;
    "group.streams.min.session.timeout.ms" => streams.bounds.min_session_timeout_ms;
    "group.streams.max.size" => streams.max_size;
    "group.streams.max.standby.replicas" => streams.max_standby_replicas;
    "group.streams.num.standby.replicas" => streams.num_standby_replicas;
    "group.streams.session.timeout.ms" => streams.session_timeout_ms;
    "leader.imbalance.per.broker.percentage" => elections.imbalance_percentage;
    "log.cleaner.backoff.ms" => cleaner_backoff_ms;
    "max.incremental.fetch.session.cache.slots" => fetch_session_slots;
    "metadata.log.max.record.bytes.between.snapshots" => metadata_snapshot_bytes;
    "min.insync.replicas" => min_insync_replicas;
    "num.partitions" => num_partitions;
    "offset.metadata.max.bytes" => offset_metadata_max_bytes;
    "offsets.commit.timeout.ms" => offsets_commit_timeout_ms;
    "offsets.retention.check.interval.ms" => offsets_retention_check_interval_ms;
    "offsets.retention.minutes" => offsets_retention_minutes;
    "offsets.topic.num.partitions" => offsets_topic_num_partitions;
    "offsets.topic.replication.factor" => offsets_topic_replication_factor;
    "offsets.topic.segment.bytes" => offsets_topic_segment_bytes;
    "producer.id.expiration.ms" => producer_id_expiration_ms;
    "quota.window.num" => clients.quota.count;
    "quota.window.size.seconds" => clients.quota.seconds;
    "replica.fetch.backoff.ms" => replica_fetch_backoff_ms;
    "replica.fetch.max.bytes" => replica_fetch_max_bytes;
    "replica.fetch.response.max.bytes" => replica_fetch_response_max_bytes;
    "replica.fetch.wait.max.ms" => replica_fetch_wait_max_ms;
    "replica.lag.time.max.ms" => replica_lag_time_max_ms;
    "replica.socket.timeout.ms" => peer_request_timeout_ms;
    "share.coordinator.state.topic.min.isr" => share.topic_min_isr;
    "share.coordinator.state.topic.num.partitions" => share.topic_num_partitions;
    "share.coordinator.state.topic.replication.factor" => share.topic_replication_factor;
    "share.coordinator.state.topic.segment.bytes" => share.topic_segment_bytes;
    "telemetry.max.bytes" => clients.telemetry_max_bytes;
    "transaction.abort.timed.out.transaction.cleanup.interval.ms" => transaction_sweep_interval_ms;
    "transaction.max.timeout.ms" => transaction_max_timeout_ms;
    "transaction.state.log.min.isr" => transaction_topic_min_isr;
    "transaction.state.log.num.partitions" => transaction_topic_num_partitions;
    "transaction.state.log.replication.factor" => transaction_topic_replication_factor;
    "transaction.state.log.segment.bytes" => transaction_topic_segment_bytes;
    "transactional.id.expiration.ms" => transactional_id_expiration_ms;
};

/// Fields that need a conversion: booleans, other units, or two fields for one name.
static CONVERTED_FIELDS: &[NumericBrokerConfigAccessor] = &[
    NumericBrokerConfigAccessor {
        name: "log.retention.check.interval.ms",
        get: |config| i64::try_from(config.retention_check_interval_ms).unwrap_or(i64::MAX),
        set: |config, value| {
            let interval_ms = u64::try_from(value).expect("a value within the table's range");
            config.retention_check_interval_ms = interval_ms;
            // An explicit interval applies to every topic.
            config.own_retention_check_interval_ms = interval_ms;
        },
    },
    NumericBrokerConfigAccessor {
        name: "log.cleaner.enable",
        get: |config| i64::from(config.cleaner_enabled),
        set: |config, value| config.cleaner_enabled = value == 1,
    },
    NumericBrokerConfigAccessor {
        name: "allow.everyone.if.no.acl.found",
        get: |config| i64::from(config.access.allow_everyone_if_no_acl_found),
        set: |config, value| config.access.allow_everyone_if_no_acl_found = value == 1,
    },
    NumericBrokerConfigAccessor {
        name: "auto.create.topics.enable",
        get: |config| i64::from(config.auto_create_topics_enable),
        set: |config, value| config.auto_create_topics_enable = value == 1,
    },
    NumericBrokerConfigAccessor {
        name: "auto.leader.rebalance.enable",
        get: |config| i64::from(config.auto_leader_rebalance_enable),
        set: |config, value| config.auto_leader_rebalance_enable = value == 1,
    },
    NumericBrokerConfigAccessor {
        name: "leader.imbalance.check.interval.seconds",
        get: |config| {
            match config.leader_imbalance_check_interval_ms {
                // The conversion to milliseconds has saturated.
                u64::MAX => i64::MAX,
                interval_ms => (interval_ms / 1_000).cast_signed(),
            }
        },
        set: |config, value| {
            let seconds = u64::try_from(value).expect("a value within the table's range");
            config.leader_imbalance_check_interval_ms = seconds.saturating_mul(1_000);
        },
    },
];

/// A name that has a field of its own with text as its value.
struct StringConfigAccessor {
    name: &'static str,
    get: fn(&ClusterConfig) -> String,
    set: fn(&mut ClusterConfig, &str),
}

static TEXT_FIELDS: &[StringConfigAccessor] = &[
    StringConfigAccessor {
        name: "authorizer.class.name",
        get: |config| if config.has_authorizer { AUTHORIZER } else { "" }.to_owned(),
        set: |config, value| config.has_authorizer = !value.is_empty(),
    },
    StringConfigAccessor {
        name: "delegation.token.secret.key",
        get: |config| {
            if config.clients.tokens.key.is_some() { HIDDEN_VALUE } else { "" }.to_owned()
        },
        set: |config, value| config.clients.tokens.key = DelegationSecretKey::new(value),
    },
    StringConfigAccessor {
        name: "group.consumer.assignors",
        get: |config| {
            config
                .group_consumer_assignors
                .iter()
                .map(|assignor| assignor.name())
                .collect::<Vec<_>>()
                .join(",")
        },
        set: |config, value| {
            config.group_consumer_assignors = value
                .split(',')
                .filter_map(|name| ServerSideAssignor::from_name(name.trim()))
                .collect();
        },
    },
    StringConfigAccessor {
        name: "group.consumer.migration.policy",
        get: |config| config.group_consumer_migration_policy.name().to_owned(),
        set: |config, value| {
            config.group_consumer_migration_policy =
                GroupMigrationPolicy::from_name(value).unwrap_or_default();
        },
    },
    StringConfigAccessor {
        name: "replica.selector.class",
        get: |config| if config.clients.selects_by_rack { RACK_SELECTOR } else { "" }.to_owned(),
        set: |config, value| config.clients.selects_by_rack = !value.is_empty(),
    },
    StringConfigAccessor {
        name: "ssl.principal.mapping.rules",
        get: |config| config.ssl_principal_mapping_rules.clone(),
        set: |config, value| value.clone_into(&mut config.ssl_principal_mapping_rules),
    },
    StringConfigAccessor {
        name: "super.users",
        get: |config| {
            config.access.super_users.iter().map(String::as_str).collect::<Vec<_>>().join(";")
        },
        set: |config, value| {
            config.access.super_users =
                BrokerAuthConfig::parse_super_users(value).unwrap_or_default()
        },
    },
];

fn find_text_field(name: &str) -> Option<&'static StringConfigAccessor> {
    TEXT_FIELDS.iter().find(|field| field.name == name)
}

fn find_number_field(name: &str) -> Option<&'static NumericBrokerConfigAccessor> {
    NUMBER_FIELDS.iter().chain(CONVERTED_FIELDS).find(|field| field.name == name)
}

/// Sets a broker configuration by Kafka's name for the whole cluster.
///
/// # Errors
/// If the name is unknown (with the nearest one there is), given by the cluster, or the value is
/// not allowed.
pub fn set_static_config(
    config: &mut ClusterConfig,
    name: &str,
    value: &str,
) -> Result<(), StaticConfigError> {
    let name = name.trim();
    let Some(def) = config_table::find_config_def(ConfigScope::Broker, name) else {
        // A topic's name instead of the brokers': retention.ms for log.retention.ms.
        let synonym = config_table::find_config_def(ConfigScope::Topic, name)
            .and_then(|def| def.synonyms.first());
        let nearest = synonym.map(|synonym| synonym.name).or_else(|| nearest_config_name(name));
        return Err(StaticConfigError::UnknownName { name: name.to_owned(), nearest });
    };

    if RESERVED_NAMES.contains(&def.name) {
        return Err(StaticConfigError::Reserved { name: def.name });
    }
    // Accepting a certificate or a limit would suggest that it works.
    if IGNORED_CONFIGS.iter().any(|ignored| ignored.name == def.name) {
        return Err(StaticConfigError::NoEffect { name: def.name });
    }

    let value = value.trim();
    def.validate(value).map_err(StaticConfigError::InvalidValue)?;

    if let Some(text_field) = find_text_field(def.name) {
        (text_field.set)(config, value);
        return Ok(());
    }
    match find_number_field(def.name) {
        Some(field) => (field.set)(config, parse_number(def, value)),
        None => {
            config.properties.insert(def.name.to_owned(), value.to_owned());
        }
    }
    Ok(())
}

fn parse_number(def: &ConfigDef, value: &str) -> i64 {
    match def.kind {
        ConfigType::Boolean => i64::from(value.eq_ignore_ascii_case("true")),
        _ => value.parse().expect("the table has checked that it is a number"),
    }
}

/// Whether a setting is accepted and has no effect: itself, or all topic settings whose default it
/// is.
pub fn has_no_effect(def: &ConfigDef) -> bool {
    let is_default_of =
        |topic: &&ConfigDef| topic.synonyms.iter().any(|synonym| synonym.name == def.name);
    let mut of_topics = config_table::TOPIC_CONFIGS.iter().filter(is_default_of).peekable();
    !def.has_effect
        || (def.scope == ConfigScope::Broker
            && of_topics.peek().is_some()
            && of_topics.all(|topic| !topic.has_effect))
}

/// The static value of a broker configuration, if it is not the default.
pub fn static_value(config: &ClusterConfig, name: &str) -> Option<String> {
    if let Some(text_field) = find_text_field(name) {
        let default = config_table::find_config_def(ConfigScope::Broker, name)
            .and_then(|def| def.default)
            .unwrap_or_default();
        return Some((text_field.get)(config)).filter(|value| value != default);
    }

    let Some(field) = find_number_field(name) else { return config.properties.get(name).cloned() };
    let def = config_table::find_config_def(ConfigScope::Broker, name)
        .expect("every field is in the table");
    let number = (field.get)(config);
    let value = if def.kind == ConfigType::Boolean {
        (number == 1).to_string()
    } else {
        number.to_string()
    };
    Some(value).filter(|value| Some(value.as_str()) != def.default)
}

/// The value of a setting that has a numeric field.
pub fn get_number(config: &ClusterConfig, name: &str) -> u64 {
    (find_number_field(name).expect("a numeric setting").get)(config).unsigned_abs()
}

/// Sets a timeout that has a numeric field.
pub fn set_number(config: &mut ClusterConfig, name: &str, value: u64) {
    (find_number_field(name).expect("a numeric setting").set)(
        config,
        i64::try_from(value).unwrap_or(i64::MAX),
    );
}

/// The most similar name in the table, if it is similar enough.
fn nearest_config_name(name: &str) -> Option<&'static str> {
    nearest_within(name, BROKER_CONFIGS.iter().map(|def| def.name), name.len() / 3 + 1)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::config::Timing;

    fn kafka_config() -> ClusterConfig {
        ClusterConfig::for_timing(Timing::Kafka, "test", 1)
    }

    #[test]
    fn descriptions_name_the_settings_without_effect() {
        for def in [
            BROKER_CONFIGS,
            config_table::TOPIC_CONFIGS,
            config_table::GROUP_CONFIGS,
            IGNORED_CONFIGS,
        ]
        .concat()
        {
            assert_eq!(def.doc.contains("without effect here"), !def.has_effect, "{}", def.name);
        }
    }

    #[test]
    fn every_broker_configuration_can_be_set_to_its_default_and_read_back() {
        for def in BROKER_CONFIGS.iter().filter(|def| !RESERVED_NAMES.contains(&def.name)) {
            let mut config = kafka_config();
            let Some(default) = def.default else { continue };
            set_static_config(&mut config, def.name, default).expect(def.name);
            let read = static_value(&config, def.name);
            assert!(read.is_none() || read.as_deref() == Some(default), "{}", def.name);
        }
    }

    #[test]
    fn an_interval_of_retention_that_is_set_holds_for_every_topic() {
        let mut config = ClusterConfig::for_timing(Timing::Lab, "test", 1);
        assert_eq!(
            (config.retention_check_interval_ms, config.own_retention_check_interval_ms),
            (300_000, 1_000)
        );
        set_static_config(&mut config, "log.retention.check.interval.ms", "60000").expect("valid");
        assert_eq!(
            (config.retention_check_interval_ms, config.own_retention_check_interval_ms),
            (60_000, 60_000)
        );
    }

    #[test]
    fn typed_names_change_their_field_and_others_are_kept() {
        let mut config = kafka_config();
        set_static_config(&mut config, "broker.session.timeout.ms", " 700 ").expect("valid");
        set_static_config(&mut config, "auto.create.topics.enable", "false").expect("valid");
        set_static_config(&mut config, "leader.imbalance.check.interval.seconds", "7")
            .expect("valid");
        set_static_config(&mut config, "log.retention.hours", "1").expect("valid");
        assert_eq!(config.broker_session_timeout_ms, 700);
        assert!(!config.auto_create_topics_enable);
        assert_eq!(config.leader_imbalance_check_interval_ms, 7_000);
        assert_eq!(static_value(&config, "log.retention.hours").as_deref(), Some("1"));
        assert_eq!(static_value(&config, "auto.create.topics.enable").as_deref(), Some("false"));
    }

    #[test]
    fn every_field_stands_in_the_table_and_takes_the_ends_of_its_range() {
        for field in NUMBER_FIELDS {
            let def =
                config_table::find_config_def(ConfigScope::Broker, field.name).expect(field.name);
            for value in ["0", "1", "2147483647", "9223372036854775807", "-1"] {
                // Refused or set: never a panic.
                let _ = def
                    .validate(value)
                    .map(|()| set_static_config(&mut kafka_config(), field.name, value));
            }
        }
    }

    #[test]
    fn unknown_names_come_with_the_nearest_one() {
        let error = |name| {
            set_static_config(&mut kafka_config(), name, "1").expect_err("unknown").to_string()
        };
        assert!(
            error("broker.sesion.timeout.ms").ends_with("did you mean broker.session.timeout.ms?")
        );
        assert!(error("retention.ms").ends_with("did you mean log.retention.ms?"));
        assert!(!error("zzz").contains("did you mean"));
    }

    #[test]
    fn reserved_names_and_invalid_values_are_rejected() {
        assert_eq!(
            set_static_config(&mut kafka_config(), "node.id", "1"),
            Err(StaticConfigError::Reserved { name: "node.id" })
        );
        let error =
            set_static_config(&mut kafka_config(), "kafka.metrics.polling.interval.secs", "9")
                .expect_err("nothing queues")
                .to_string();
        assert_eq!(
            error,
            "kafka.metrics.polling.interval.secs is a setting of Kafka that has no effect here"
        );
        let error = set_static_config(&mut kafka_config(), "num.partitions", "0")
            .expect_err("too few")
            .to_string();
        assert_eq!(
            error,
            "Invalid value 0 for configuration num.partitions: Value must be at least 1"
        );
    }
}
