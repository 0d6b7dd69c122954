//! Configurations in responses (DescribeConfigs, CreateTopics from version 5 on): each with its
//! value, its source, and the values that would apply without it.
//!
//! Invariant: a secret has no value in any response (`ConfigHelper.createBrokerConfigEntry`).

use crate::config::log_dir_path;
use crate::controller::configs::{ConfigLayerValue, ConfigSource, resolve_layers};
use crate::controller::image::MetadataImage;
use crate::controller::record::ConfigResource;
use crate::telemetry::subscriptions;
use kafkarium_base::config::ClusterConfig;
use kafkarium_base::config_def::{ConfigDef, ConfigScope, ConfigType, ConfigUpdateMode};
use kafkarium_base::config_ignored::IGNORED_CONFIGS;
use kafkarium_base::config_table::{
    self, BROKER_CONFIGS, CLIENT_METRICS_CONFIGS, GROUP_CONFIGS, TOPIC_CONFIGS,
};
use kafkarium_base::secrets;
use kafkarium_protocol::ids::{BrokerId, LogDirNumber};
use std::collections::BTreeMap;

/// One configuration in a response.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ConfigEntry {
    pub name: String,
    /// Its value; `None` for null.
    pub value: Option<String>,
    /// Where the value comes from.
    pub source: ConfigSource,
    /// Whether it cannot be changed while brokers run.
    pub is_read_only: bool,
    /// Whether it is a secret, which is returned without its value.
    pub is_sensitive: bool,
    /// All its values, the effective one first.
    pub synonyms: Vec<(String, Option<String>, ConfigSource)>,
    /// Its definition; `None` for a name that is not Kafka's.
    pub def: Option<&'static ConfigDef>,
}

impl ConfigEntry {
    /// The entry for a configuration with these values, the effective one first.
    fn new(
        def: &'static ConfigDef,
        is_read_only: bool,
        layers: &[ConfigLayerValue],
    ) -> ConfigEntry {
        // The synonyms are the topic's own value, and then the others from the first one that Kafka
        // lists.
        let is_own = |layer: &&ConfigLayerValue| layer.source == ConfigSource::Topic;
        let inherited =
            layers.iter().skip_while(|layer| is_own(layer) || is_omitted_synonym(def, layer));
        let synonyms = layers.iter().take_while(is_own).chain(inherited);

        let effective = layers.first();
        let is_sensitive = def.kind == ConfigType::Password;
        let redact = |value: Option<String>| if is_sensitive { None } else { value };
        ConfigEntry {
            name: def.name.to_owned(),
            value: redact(effective.and_then(ConfigLayerValue::scaled_value)),
            source: effective.map_or(ConfigSource::Default, |layer| layer.source),
            is_read_only,
            is_sensitive,
            synonyms: synonyms
                .map(|layer| (layer.name.to_owned(), redact(layer.value.clone()), layer.source))
                .collect(),
            def: Some(def),
        }
    }

    /// A dynamic configuration of one broker, or of all.
    fn from_dynamic(name: &str, value: &str, source: ConfigSource) -> ConfigEntry {
        let is_sensitive = secrets::is_secret(name);
        let value = (!is_sensitive).then(|| value.to_owned());
        let synonyms = vec![(name.to_owned(), value.clone(), source)];
        ConfigEntry {
            name: name.to_owned(),
            value,
            source,
            is_read_only: false,
            is_sensitive,
            synonyms,
            def: None,
        }
    }
}

/// Whether Kafka omits a default from the synonyms: it lists only that of the first synonym (for
/// `retention.ms`, not that of `log.retention.hours`; `ConfigHelper.configSynonyms`).
fn is_omitted_synonym(def: &ConfigDef, value: &ConfigLayerValue) -> bool {
    let first_synonym = def.synonyms.first().map(|synonym| synonym.name);
    let scope_omits_defaults = matches!(def.scope, ConfigScope::Topic | ConfigScope::ClientMetrics);
    scope_omits_defaults
        && value.source == ConfigSource::Default
        && first_synonym != Some(value.name)
}

/// A topic's configurations on a broker; `own` are those set for the topic.
pub fn topic_entries(
    image: &MetadataImage,
    cluster: &ClusterConfig,
    broker: Option<BrokerId>,
    own: &BTreeMap<String, String>,
) -> Vec<ConfigEntry> {
    let entry = |def: &'static ConfigDef| {
        let own = own.get(def.name).map(String::as_str);
        ConfigEntry::new(def, false, &resolve_layers(&image.configs, cluster, broker, own, def))
    };
    TOPIC_CONFIGS.iter().map(entry).collect()
}

/// A group's configurations, whether or not it exists (`ConfigHelper.createGroupConfigEntry`).
pub(crate) fn group_entries(
    image: &MetadataImage,
    cluster: &ClusterConfig,
    group: &str,
) -> Vec<ConfigEntry> {
    let own = image.configs.get(&ConfigResource::Group(group.to_owned()));
    let entry = |def: &'static ConfigDef| {
        let own = own.and_then(|own| own.get(def.name)).map(String::as_str);
        ConfigEntry::new(def, false, &resolve_layers(&image.configs, cluster, None, own, def))
    };
    GROUP_CONFIGS.iter().map(entry).collect()
}

/// The configurations of a subscription of clients' metrics.
pub(crate) fn client_metrics_entries(image: &MetadataImage, name: &str) -> Vec<ConfigEntry> {
    let entry = |def: &'static ConfigDef| {
        let is_own = image
            .config_override(&ConfigResource::ClientMetrics(name.to_owned()), def.name)
            .is_some();
        let source = if is_own { ConfigSource::ClientMetrics } else { ConfigSource::Default };
        let value = Some(subscriptions::config_value(image, name, def.name));
        ConfigEntry::new(
            def,
            false,
            &[ConfigLayerValue { name: def.name, value, source, factor: 1 }],
        )
    };
    CLIENT_METRICS_CONFIGS.iter().map(entry).collect()
}

/// A broker's configurations, including its id, address and rack.
pub(crate) fn broker_entries(
    image: &MetadataImage,
    cluster: &ClusterConfig,
    broker: BrokerId,
) -> Vec<ConfigEntry> {
    let identity = broker_identity_configs(image, cluster, broker);
    let mut entries: Vec<ConfigEntry> =
        Vec::with_capacity(BROKER_CONFIGS.len() + IGNORED_CONFIGS.len());
    for def in BROKER_CONFIGS.iter().chain(IGNORED_CONFIGS) {
        let mut layers = resolve_layers(&image.configs, cluster, Some(broker), None, def);
        if let Some(value) = identity.get(def.name) {
            let value = Some(value.clone());
            layers.insert(
                0,
                ConfigLayerValue { name: def.name, value, source: ConfigSource::Static, factor: 1 },
            );
        }
        entries.push(ConfigEntry::new(def, def.update == ConfigUpdateMode::ReadOnly, &layers));
    }

    // Dynamic values can have names that no table has. The broker's own value hides that of the
    // cluster.
    let dynamic_sources = [
        (ConfigResource::Broker(broker), ConfigSource::Broker),
        (ConfigResource::Cluster, ConfigSource::Cluster),
    ];
    for (resource, source) in dynamic_sources {
        for (name, value) in image.configs.get(&resource).into_iter().flatten() {
            let is_listed = entries.iter().any(|entry| entry.name == *name);
            if !is_listed {
                entries.push(ConfigEntry::from_dynamic(name, value, source));
            }
        }
    }
    entries
}

/// Only what is set dynamically for all brokers.
pub(crate) fn cluster_entries(image: &MetadataImage) -> Vec<ConfigEntry> {
    let set = image.configs.get(&ConfigResource::Cluster).into_iter().flatten();
    set.map(|(name, value)| ConfigEntry {
        def: config_table::find_config_def(ConfigScope::Broker, name),
        ..ConfigEntry::from_dynamic(name, value, ConfigSource::Cluster)
    })
    .collect()
}

/// The values that differ from broker to broker: its id, listeners, roles, rack and log
/// directories.
fn broker_identity_configs(
    image: &MetadataImage,
    config: &ClusterConfig,
    broker: BrokerId,
) -> BTreeMap<&'static str, String> {
    let mut assigned =
        BTreeMap::from([("broker.id", broker.to_string()), ("node.id", broker.to_string())]);

    if let Some(registration) = image.brokers.get(&broker) {
        // As Kafka writes it: an IPv6 address in brackets.
        let is_ipv6 = registration.host.contains(':');
        let host =
            if is_ipv6 { format!("[{}]", registration.host) } else { registration.host.clone() };
        let listener = format!("PLAINTEXT://{host}:{}", registration.port);

        let roles = if registration.is_controller { "broker,controller" } else { "broker" };
        assigned.insert("advertised.listeners", listener.clone());
        assigned.insert("listeners", listener);
        assigned.insert("process.roles", roles.to_owned());
        if let Some(rack) = &registration.rack {
            assigned.insert("broker.rack", rack.clone());
        }
    }

    let log_dirs = LogDirNumber::first_n(config.log_dirs).map(|dir| log_dir_path(broker, dir));
    assigned.insert("log.dirs", log_dirs.collect::<Vec<_>>().join(","));
    assigned
}
