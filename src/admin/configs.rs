//! `config describe` and `config alter`.
//!
//! Invariant: requests for the settings of one broker go to that broker, as from Kafka's own tools.
//!
//! Not here: the settings and their valid values, which the brokers know.

use super::{AdminError, Transport, check_error, format_counted_noun, send_request, str_bytes};
use kafka_protocol::messages::describe_configs_request::DescribeConfigsResource;
use kafka_protocol::messages::incremental_alter_configs_request::{AlterConfigsResource, AlterableConfig};
use kafka_protocol::messages::{DescribeConfigsRequest, IncrementalAlterConfigsRequest};
use kafkarium_client::DestinationBroker;
use kafkarium_command::values::KeyValueArg;
use kafkarium_command::{ConfigResourceArg, Reply};
use serde_json::{Value, json};

/// Kafka's `ConfigResource.Type`.
pub(super) const TOPIC: i8 = 2;
pub(super) const BROKER: i8 = 4;
pub(super) const GROUP: i8 = 32;
const CLIENT_METRICS: i8 = 16;
/// Kafka's `AlterConfigOp.OpType`.
const SET: i8 = 0;
const DELETE: i8 = 1;
/// Kafka's `DescribeConfigsResponse.ConfigSource.DEFAULT_CONFIG`.
const DEFAULT_CONFIG: i8 = 5;
/// Its `DYNAMIC_TOPIC_CONFIG`.
const DYNAMIC_TOPIC_CONFIG: i8 = 1;

fn resolve_config_resource(entity: &ConfigResourceArg) -> (i8, String, DestinationBroker) {
    match entity {
        ConfigResourceArg::Topic(name) => (TOPIC, name.clone(), DestinationBroker::Any),
        ConfigResourceArg::Group(name) => (GROUP, name.clone(), DestinationBroker::Any),
        ConfigResourceArg::ClientMetrics(name) => (CLIENT_METRICS, name.clone(), DestinationBroker::Any),
        ConfigResourceArg::Broker(selector) => (
            BROKER,
            selector.to_string(),
            selector.single_id().map_or(DestinationBroker::Any, DestinationBroker::Broker),
        ),
        ConfigResourceArg::Brokers => (BROKER, String::new(), DestinationBroker::Any),
    }
}

/// Where a value comes from, in words (Kafka's `ConfigSource`).
fn config_source_name(code: i8) -> &'static str {
    match code {
        1 => "topic",
        2 => "broker",
        3 => "brokers",
        4 => "start-up",
        DEFAULT_CONFIG => "default",
        6 => "logger",
        7 => "subscription",
        8 => "group",
        _ => "unknown",
    }
}

pub(super) fn describe(
    entity: &ConfigResourceArg,
    all: bool,
    transport: &mut dyn Transport,
) -> Result<Reply, AdminError> {
    let (kind, name, to) = resolve_config_resource(entity);
    let resource = DescribeConfigsResource::default()
        .with_resource_type(kind)
        .with_resource_name(str_bytes(&name))
        .with_configuration_keys(None);
    let request = DescribeConfigsRequest::default().with_resources(vec![resource]);
    let response = send_request!(transport, to, DescribeConfigs, request)?;
    let mut lines = Vec::new();
    let mut data = Vec::new();
    for result in &response.results {
        check_error(&entity.to_string(), result.error_code, result.error_message.as_ref())?;
        let mut configs: Vec<_> =
            result.configs.iter().filter(|config| all || config.config_source != DEFAULT_CONFIG).collect();
        configs.sort_by(|a, b| a.name.cmp(&b.name));
        for config in configs {
            // A cluster may report secrets: they stay hidden.
            let value = config.value.as_ref().filter(|_| !config.is_sensitive).map(|value| value.to_string());
            let shown = match &value {
                _ if config.is_sensitive => "(hidden)",
                Some(value) => value,
                None => "(none)",
            };
            let fixed = if config.read_only { ", fixed" } else { "" };
            lines.push(format!("{} = {shown} ({}{fixed})", config.name, config_source_name(config.config_source)));
            data.push(json!({
                "name": config.name.to_string(),
                "value": value,
                "source": config_source_name(config.config_source),
                "read_only": config.read_only,
                "sensitive": config.is_sensitive,
            }));
        }
    }
    if lines.is_empty() {
        lines.push(format!("{entity}: nothing but defaults (--all shows them)"));
    }
    Ok(Reply::success_with_data(lines.join("\n"), Value::Array(data)))
}

/// The settings of a topic itself, by name.
pub(super) fn fetch_topic_overrides(
    topic: &str,
    transport: &mut dyn Transport,
) -> Result<Vec<KeyValueArg>, AdminError> {
    let resource = DescribeConfigsResource::default()
        .with_resource_type(TOPIC)
        .with_resource_name(str_bytes(topic))
        .with_configuration_keys(None);
    let request = DescribeConfigsRequest::default().with_resources(vec![resource]);
    let response = send_request!(transport, DestinationBroker::Any, DescribeConfigs, request)?;
    let mut overrides = Vec::new();
    for result in &response.results {
        check_error(topic, result.error_code, result.error_message.as_ref())?;
        let is_override =
            result.configs.iter().filter(|config| config.config_source == DYNAMIC_TOPIC_CONFIG && !config.is_sensitive);
        overrides.extend(is_override.filter_map(|config| {
            Some(KeyValueArg { key: config.name.to_string(), value: config.value.as_ref()?.to_string() })
        }));
    }
    overrides.sort_by(|a, b| a.key.cmp(&b.key));
    Ok(overrides)
}

pub(super) fn alter(
    entity: &ConfigResourceArg,
    changed: &[KeyValueArg],
    deleted: &[String],
    transport: &mut dyn Transport,
) -> Result<Reply, AdminError> {
    alter_entity(entity, changed, deleted, transport)?;
    let what = format_counted_noun(changed.len() + deleted.len(), "setting");
    let data = json!({"set": changed.len(), "deleted": deleted.len()});
    Ok(Reply::success_with_data(format!("{entity}: {what} changed."), data))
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
pub(super) fn alter_entities(changes: &[EntityConfigChange], transport: &mut dyn Transport) -> Result<(), AdminError> {
    let Some((first, ..)) = changes.first() else { return Ok(()) };
    let (.., to) = resolve_config_resource(first);
    let wire = |(entity, changed, deleted): &EntityConfigChange| {
        let (kind, name, _) = resolve_config_resource(entity);
        let set_ops = changed.iter().map(|setting| {
            let config = AlterableConfig::default().with_name(str_bytes(&setting.key)).with_config_operation(SET);
            config.with_value(Some(str_bytes(&setting.value)))
        });
        let delete = deleted.iter().map(|key| {
            AlterableConfig::default().with_name(str_bytes(key)).with_config_operation(DELETE).with_value(None)
        });
        let resource = AlterConfigsResource::default().with_resource_type(kind).with_resource_name(str_bytes(&name));
        resource.with_configs(set_ops.chain(delete).collect())
    };
    let request = IncrementalAlterConfigsRequest::default().with_resources(changes.iter().map(wire).collect());
    let response = send_request!(transport, to, IncrementalAlterConfigs, request)?;
    for result in &response.responses {
        let entity = changes.iter().map(|(entity, ..)| entity).find(|entity| {
            let (kind, name, _) = resolve_config_resource(entity);
            kind == result.resource_type && name == result.resource_name.as_str()
        });
        check_error(&entity.unwrap_or(first).to_string(), result.error_code, result.error_message.as_ref())?;
    }
    Ok(())
}
