//! `config describe` and `config alter`.
//!
//! Invariant: requests for the settings of one broker go to that broker, as from Kafka's own tools.
//!
//! Not here: the settings and their valid values, which the brokers know.

use super::groups::find_coordinator;
use super::retry::repeat_at_any_broker;
use super::{
    AdminError, Transport, check_change_error, check_error, format_counted_noun, send_change,
    send_request, str_bytes, with_retries,
};
use kafka_protocol::messages::IncrementalAlterConfigsRequest;
use kafka_protocol::messages::describe_configs_response::DescribeConfigsResourceResult;
use kafka_protocol::messages::incremental_alter_configs_request::{
    AlterConfigsResource, AlterableConfig,
};
use kafkarium_base::config_def::ConfigScope;
use kafkarium_base::config_table::find_config_def;
use kafkarium_base::spelling::nearest_name;
use kafkarium_client::DestinationBroker;
use kafkarium_command::values::KeyValueArg;
use kafkarium_command::{ConfigResourceArg, Reply};
use kafkarium_protocol::requests::{
    BROKER_RESOURCE, CLIENT_METRICS_RESOURCE, GROUP_RESOURCE, TOPIC_RESOURCE,
    describe_configs_request,
};
use serde_json::{Value, json};
use std::time::Duration;

/// Kafka's `AlterConfigOp.OpType`.
const SET: i8 = 0;
const DELETE: i8 = 1;
/// Kafka's `DescribeConfigsResponse.ConfigSource.DEFAULT_CONFIG`.
const DEFAULT_CONFIG: i8 = 5;
/// The sources of the values that a resource has itself.
const DYNAMIC_TOPIC_CONFIG: i8 = 1;
const DYNAMIC_BROKER_CONFIG: i8 = 2;
const DYNAMIC_DEFAULT_BROKER_CONFIG: i8 = 3;
const DYNAMIC_CLIENT_METRICS_CONFIG: i8 = 7;
const DYNAMIC_GROUP_CONFIG: i8 = 8;

fn resolve_config_resource(entity: &ConfigResourceArg) -> (i8, String, DestinationBroker) {
    match entity {
        ConfigResourceArg::Topic(name) => (TOPIC_RESOURCE, name.clone(), DestinationBroker::Any),
        ConfigResourceArg::Group(name) => (GROUP_RESOURCE, name.clone(), DestinationBroker::Any),
        ConfigResourceArg::ClientMetrics(name) => {
            (CLIENT_METRICS_RESOURCE, name.clone(), DestinationBroker::Any)
        }
        ConfigResourceArg::Broker(selector) => (
            BROKER_RESOURCE,
            selector.to_string(),
            selector.single_id().map_or(DestinationBroker::Any, DestinationBroker::Broker),
        ),
        ConfigResourceArg::Brokers => (BROKER_RESOURCE, String::new(), DestinationBroker::Any),
    }
}

/// Where a value comes from, in words (Kafka's `ConfigSource`).
fn config_source_name(code: i8) -> &'static str {
    match code {
        DYNAMIC_TOPIC_CONFIG => "topic",
        DYNAMIC_BROKER_CONFIG => "broker",
        DYNAMIC_DEFAULT_BROKER_CONFIG => "brokers",
        4 => "start-up",
        DEFAULT_CONFIG => "default",
        6 => "logger",
        DYNAMIC_CLIENT_METRICS_CONFIG => "subscription",
        DYNAMIC_GROUP_CONFIG => "group",
        _ => "unknown",
    }
}

/// All settings of a resource, with the values that apply to it.
fn fetch_settings(
    entity: &ConfigResourceArg,
    transport: &mut dyn Transport,
) -> Result<Vec<DescribeConfigsResourceResult>, AdminError> {
    let (kind, name, to) = resolve_config_resource(entity);
    let request = describe_configs_request(kind, [name], None);
    let response = send_request!(transport, to, DescribeConfigs, request)?;

    let mut settings = Vec::new();
    for result in response.results {
        check_error(&entity.to_string(), result.error_code, result.error_message.as_ref())?;
        settings.extend(result.configs);
    }
    Ok(settings)
}

/// A setting, with the value that applies to its resource.
#[derive(Debug, Clone)]
pub struct DescribedSetting {
    pub name: String,
    /// `None` if it has none, or is a secret.
    pub value: Option<String>,
    /// Where the value is set: `topic`, `broker`, `default` and others.
    pub source: &'static str,
    pub is_read_only: bool,
    pub is_sensitive: bool,
}

impl DescribedSetting {
    /// Whether the value is set on the topic itself.
    pub fn is_topic_override(&self) -> bool {
        self.source == config_source_name(DYNAMIC_TOPIC_CONFIG)
    }

    fn to_text(&self) -> String {
        let missing = if self.is_sensitive { "(hidden)" } else { "(none)" };
        let fixed = if self.is_read_only { ", fixed" } else { "" };
        format!(
            "{} = {} ({}{fixed})",
            self.name,
            self.value.as_deref().unwrap_or(missing),
            self.source
        )
    }

    fn to_json(&self) -> Value {
        json!({
            "name": self.name,
            "value": self.value,
            "source": self.source,
            "read_only": self.is_read_only,
            "sensitive": self.is_sensitive,
        })
    }
}

/// The result of `config describe`.
pub(super) struct SettingList {
    entity: ConfigResourceArg,
    /// In the order of their names.
    pub(super) settings: Vec<DescribedSetting>,
}

impl SettingList {
    pub(super) fn to_text(&self) -> String {
        if self.settings.is_empty() {
            return format!("{}: nothing but defaults (--all shows them)", self.entity);
        }
        Vec::from_iter(self.settings.iter().map(DescribedSetting::to_text)).join("\n")
    }

    pub(super) fn to_json(&self) -> Value {
        self.settings.iter().map(DescribedSetting::to_json).collect()
    }
}

impl From<SettingList> for Reply {
    fn from(list: SettingList) -> Reply {
        Reply::success_with_data(list.to_text(), list.to_json())
    }
}

pub(super) fn describe(
    entity: &ConfigResourceArg,
    all: bool,
    transport: &mut dyn Transport,
) -> Result<SettingList, AdminError> {
    let mut configs = fetch_settings(entity, transport)?;
    configs.retain(|config| all || config.config_source != DEFAULT_CONFIG);
    Ok(SettingList { entity: entity.clone(), settings: to_described_settings(configs) })
}

/// All settings of each of these topics, after its name.
pub(super) fn describe_topics(
    names: &[String],
    transport: &mut dyn Transport,
) -> Result<Vec<(String, Vec<DescribedSetting>)>, AdminError> {
    let request = describe_configs_request(TOPIC_RESOURCE, names.iter().cloned(), None);
    let response = send_request!(transport, DestinationBroker::Any, DescribeConfigs, request)?;

    let mut topics = Vec::new();
    for result in response.results {
        let name = result.resource_name.to_string();
        let entity = ConfigResourceArg::Topic(name.clone());
        check_error(&entity.to_string(), result.error_code, result.error_message.as_ref())?;
        topics.push((name, to_described_settings(result.configs)));
    }
    Ok(topics)
}

/// The settings of a response, in the order of their names.
fn to_described_settings(mut configs: Vec<DescribeConfigsResourceResult>) -> Vec<DescribedSetting> {
    configs.sort_by(|a, b| a.name.cmp(&b.name));

    let settings = configs.into_iter().map(|config| DescribedSetting {
        name: config.name.to_string(),
        // A cluster may report secrets: they stay hidden.
        value: if config.is_sensitive { None } else { config.value.map(|value| value.to_string()) },
        source: config_source_name(config.config_source),
        is_read_only: config.read_only,
        is_sensitive: config.is_sensitive,
    });
    settings.collect()
}

/// Whether a group has settings of its own. A cluster that refuses the request, as before Kafka
/// 4.0, also refuses to change them.
pub(super) fn has_group_overrides(group: &str, transport: &mut dyn Transport) -> bool {
    let settings =
        fetch_settings(&ConfigResourceArg::Group(group.to_owned()), transport).unwrap_or_default();
    settings.iter().any(|setting| setting.config_source == DYNAMIC_GROUP_CONFIG)
}

/// The effective value of a numeric setting of a topic or a broker; `None` if it cannot be read.
fn fetch_number(
    to: DestinationBroker,
    (resource_type, name): (i8, &str),
    key: &str,
    transport: &mut dyn Transport,
) -> Option<i64> {
    let fetch = |transport: &mut dyn Transport| {
        let request = describe_configs_request(resource_type, [name], Some(&[key]));
        send_request!(transport, to, DescribeConfigs, request)
    };
    let response = repeat_at_any_broker(transport, to, fetch).ok()?;
    let mut configs = response.results.iter().flat_map(|result| &result.configs);
    configs.find(|config| config.name.as_str() == key)?.value.as_ref()?.parse().ok()
}

/// The effective value of a numeric setting of a topic; `None` if it cannot be read.
pub fn fetch_topic_number(topic: &str, key: &str, transport: &mut dyn Transport) -> Option<i64> {
    fetch_number(DestinationBroker::Any, (TOPIC_RESOURCE, topic), key, transport)
}

/// How long the coordinator of a group keeps its offsets; `None` if that cannot be read.
pub fn fetch_offsets_retention(group: &str, transport: &mut dyn Transport) -> Option<Duration> {
    let broker = with_retries(transport, |transport| find_coordinator(group, transport)).ok()?;
    let to = DestinationBroker::Broker(broker);
    let id = broker.to_string();
    let minutes = fetch_number(to, (BROKER_RESOURCE, &id), "offsets.retention.minutes", transport)?;
    Some(Duration::from_secs(u64::try_from(minutes).ok()?.saturating_mul(60)))
}

/// The settings of a topic itself, by name.
pub(super) fn fetch_topic_overrides(
    topic: &str,
    transport: &mut dyn Transport,
) -> Result<Vec<KeyValueArg>, AdminError> {
    let request = describe_configs_request(TOPIC_RESOURCE, [topic], None);
    let response = send_request!(transport, DestinationBroker::Any, DescribeConfigs, request)?;

    let mut overrides = Vec::new();
    for result in &response.results {
        check_error(topic, result.error_code, result.error_message.as_ref())?;
        let own = result
            .configs
            .iter()
            .filter(|config| config.config_source == DYNAMIC_TOPIC_CONFIG && !config.is_sensitive);
        overrides.extend(own.filter_map(|config| {
            Some(KeyValueArg {
                key: config.name.to_string(),
                value: config.value.as_ref()?.to_string(),
            })
        }));
    }
    overrides.sort_by(|a, b| a.key.cmp(&b.key));
    Ok(overrides)
}

/// What a change of settings has done.
pub(super) struct AlterOutcome {
    entity: ConfigResourceArg,
    pub(super) set_count: usize,
    deleted_count: usize,
    comparison: Comparison,
}

/// How the new settings compare with the earlier ones.
enum Comparison {
    /// The earlier values could not be read.
    Unknown,
    /// The names of the settings that had their new value, and of the deleted ones that had none.
    Known { same: Vec<String>, absent: Vec<String> },
}

impl AlterOutcome {
    /// `None` if the earlier values are unknown.
    pub(super) fn changed_count(&self) -> Option<usize> {
        let Comparison::Known { same, absent } = &self.comparison else { return None };
        Some(self.set_count + self.deleted_count - same.len() - absent.len())
    }

    /// `1 setting changed`, and why the others did not.
    pub(super) fn to_text(&self) -> String {
        let count = self.changed_count().unwrap_or(self.set_count + self.deleted_count);
        let settings = format_counted_noun(count, "setting");
        let (same, absent) = match &self.comparison {
            Comparison::Unknown => {
                return format!("{settings} applied; the earlier values are unknown");
            }
            Comparison::Known { same, absent } => (same, absent),
        };

        let changed =
            if count == 0 { "no change".to_owned() } else { format!("{settings} changed") };
        let same = same.iter().map(|key| format!("{key} had this value"));
        let unchanged =
            Vec::from_iter(same.chain(absent.iter().map(|key| format!("{key} was not set"))));
        if unchanged.is_empty() { changed } else { format!("{changed} ({})", unchanged.join(", ")) }
    }
}

impl From<AlterOutcome> for Reply {
    fn from(outcome: AlterOutcome) -> Reply {
        let data = json!({
            "set": outcome.set_count,
            "deleted": outcome.deleted_count,
            "changed": outcome.changed_count(),
        });
        Reply::success_with_data(format!("{}: {}.", outcome.entity, outcome.to_text()), data)
            .notice_if(outcome.changed_count() == Some(0))
    }
}

/// Changes settings, with retries, and compares them with their earlier values.
///
/// # Errors
/// If the cluster refuses the change, or a deleted name is no setting. Brokers accept such a
/// deletion, which would hide a typo.
pub(super) fn alter(
    entity: &ConfigResourceArg,
    set: &[KeyValueArg],
    deleted: &[String],
    transport: &mut dyn Transport,
) -> Result<AlterOutcome, AdminError> {
    let outcome = |comparison| AlterOutcome {
        entity: entity.clone(),
        set_count: set.len(),
        deleted_count: deleted.len(),
        comparison,
    };

    // Before the retries, because an attempt without a response may have changed them. A user may
    // lack the right to read them.
    let before = fetch_settings(entity, transport)
        .ok()
        .map(|settings| EarlierSettings::new(entity, settings));
    if let Some(reason) =
        before.as_ref().and_then(|before| deleted.iter().find_map(|key| before.refuse_unknown(key)))
    {
        return Err(AdminError::new(format!("{entity} has {reason}")));
    }

    // Also if nothing seems to change: the broker that has answered may lag behind the controller.
    with_retries(transport, |transport| alter_entity(entity, set, deleted, transport))?;

    let Some(before) = before else { return Ok(outcome(Comparison::Unknown)) };
    let same = set.iter().filter(|setting| before.has_value(setting));
    let absent = deleted.iter().filter(|key| before.find_own(key).is_none());
    Ok(outcome(Comparison::Known {
        same: same.map(|setting| setting.key.clone()).collect(),
        absent: absent.cloned().collect(),
    }))
}

/// The settings of a resource before a change.
struct EarlierSettings {
    settings: Vec<DescribeConfigsResourceResult>,
    scope: ConfigScope,
    /// The source of the values that a change of this resource sets and deletes.
    own_source: i8,
}

impl EarlierSettings {
    fn new(
        entity: &ConfigResourceArg,
        settings: Vec<DescribeConfigsResourceResult>,
    ) -> EarlierSettings {
        let (scope, own_source) = match entity {
            ConfigResourceArg::Topic(_) => (ConfigScope::Topic, DYNAMIC_TOPIC_CONFIG),
            ConfigResourceArg::Group(_) => (ConfigScope::Group, DYNAMIC_GROUP_CONFIG),
            ConfigResourceArg::ClientMetrics(_) => {
                (ConfigScope::ClientMetrics, DYNAMIC_CLIENT_METRICS_CONFIG)
            }
            ConfigResourceArg::Broker(_) => (ConfigScope::Broker, DYNAMIC_BROKER_CONFIG),
            ConfigResourceArg::Brokers => (ConfigScope::Broker, DYNAMIC_DEFAULT_BROKER_CONFIG),
        };
        EarlierSettings { settings, scope, own_source }
    }

    fn find_own(&self, key: &str) -> Option<&DescribeConfigsResourceResult> {
        self.settings
            .iter()
            .find(|own| own.name.as_str() == key && own.config_source == self.own_source)
    }

    /// Whether the resource itself had this value. A secret counts as changed, because it cannot be
    /// read.
    fn has_value(&self, setting: &KeyValueArg) -> bool {
        let value = self
            .find_own(&setting.key)
            .filter(|own| !own.is_sensitive)
            .and_then(|own| own.value.as_ref());
        value.is_some_and(|value| is_same_value(value, &setting.value))
    }

    /// `no setting NAME`, with the nearest name, if neither the cluster nor this program knows it.
    fn refuse_unknown(&self, key: &str) -> Option<String> {
        let names = || self.settings.iter().map(|setting| setting.name.as_str());
        // The default of all brokers lists only the settings that are set.
        let is_known =
            names().any(|name| name == key) || find_config_def(self.scope, key).is_some();
        if is_known || key.starts_with("listener.name.") {
            return None;
        }
        let hint = nearest_name(key, names())
            .map(|name| format!(": did you mean {name}?"))
            .unwrap_or_default();
        Some(format!("no setting {key}{hint}"))
    }
}

/// Whether two values are equal but for blanks around them and around the items of a list.
pub(super) fn is_same_value(one: &str, other: &str) -> bool {
    one.split(',').map(str::trim).eq(other.split(',').map(str::trim))
}

/// An entity, the settings to set, and those to reset to their defaults.
pub(super) type EntityConfigChange = (ConfigResourceArg, Vec<KeyValueArg>, Vec<String>);

/// Changes settings.
pub(super) fn alter_entity(
    entity: &ConfigResourceArg,
    changed: &[KeyValueArg],
    deleted: &[String],
    transport: &mut dyn Transport,
) -> Result<(), AdminError> {
    alter_entities(&[(entity.clone(), changed.to_vec(), deleted.to_vec())], transport)
}

/// Changes settings with one request: of one entity, or of several topics.
pub(super) fn alter_entities(
    changes: &[EntityConfigChange],
    transport: &mut dyn Transport,
) -> Result<(), AdminError> {
    let Some((first, ..)) = changes.first() else { return Ok(()) };
    let (.., to) = resolve_config_resource(first);
    let request = IncrementalAlterConfigsRequest::default()
        .with_resources(changes.iter().map(to_alter_resource).collect());
    let response = repeat_at_any_broker(transport, to, |transport| {
        send_change!(transport, to, IncrementalAlterConfigs, request.clone())
    })?;

    for result in &response.responses {
        let entity = changes.iter().map(|(entity, ..)| entity).find(|entity| {
            let (kind, name, _) = resolve_config_resource(entity);
            kind == result.resource_type && name == result.resource_name.as_str()
        });
        check_change_error(
            &entity.unwrap_or(first).to_string(),
            result.error_code,
            result.error_message.as_ref(),
        )?;
    }
    Ok(())
}

fn to_alter_resource((entity, changed, deleted): &EntityConfigChange) -> AlterConfigsResource {
    let (kind, name, _) = resolve_config_resource(entity);
    let set_ops = changed.iter().map(|setting| {
        let config = AlterableConfig::default()
            .with_name(str_bytes(&setting.key))
            .with_config_operation(SET);
        config.with_value(Some(str_bytes(&setting.value)))
    });
    let delete = deleted.iter().map(|key| {
        AlterableConfig::default()
            .with_name(str_bytes(key))
            .with_config_operation(DELETE)
            .with_value(None)
    });
    let resource = AlterConfigsResource::default()
        .with_resource_type(kind)
        .with_resource_name(str_bytes(&name));
    resource.with_configs(set_ops.chain(delete).collect())
}
