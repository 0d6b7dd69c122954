//! Changes of configurations: IncrementalAlterConfigs (KIP-339), AlterConfigs, and the validation
//! of a new topic's configuration (`ConfigurationControlManager`, `ConfigAdminManager`).
//!
//! Invariants: configurations in the image are valid by their definitions in
//! `src/foundation/base/config_table.rs`. As in Kafka, brokers can also have configurations without
//! a definition. A resource is changed completely or not at all. If `min.insync.replicas` of a
//! topic changes, the ELR of its partitions is cleared *before* the new value applies, because
//! these replicas are only known to have every record that was acknowledged with the old value
//! (KIP-966).
//!
//! Deviation: Kafka also clears the ELR of a partition without ISR, which then cannot have a
//! leader. No record is acknowledged there, so the eligible replicas stay complete, and they are
//! kept.

use crate::controller::configs::{self, DynamicConfigs};
use crate::controller::decision_builder::ControllerDecisionBuilder;
use crate::controller::image::ELIGIBLE_LEADER_REPLICAS;
use crate::controller::record::{ConfigResource, MetadataRecord};
use crate::observe::{EventKind, FailoverDifference};
use crate::telemetry::subscriptions;
use kafka_protocol::messages::alter_configs_request::AlterableConfig as LegacyConfig;
use kafka_protocol::messages::incremental_alter_configs_request::AlterableConfig as IncrementalConfig;
use kafka_protocol::messages::{
    AlterConfigsRequest, AlterConfigsResponse, IncrementalAlterConfigsRequest,
    IncrementalAlterConfigsResponse, alter_configs_response, incremental_alter_configs_response,
};
use kafka_protocol::protocol::StrBytes;
use kafkarium_base::config_def::{ConfigScope, ConfigType, ConfigUpdateMode};
use kafkarium_base::config_table;
use kafkarium_protocol::error::ErrorCode;
use kafkarium_protocol::ids::{BrokerId, PartitionId};
use kafkarium_protocol::requests::{
    BROKER_LOGGER_RESOURCE, BROKER_RESOURCE, CLIENT_METRICS_RESOURCE, GROUP_RESOURCE,
    TOPIC_RESOURCE,
};
use kafkarium_protocol::topic_names;
use std::collections::{BTreeMap, BTreeSet};

/// An error code and its message.
pub(super) type ApiError = (ErrorCode, String);

const MIN_ISR: &str = "min.insync.replicas";

// The operations of IncrementalAlterConfigs.
const SET: i8 = 0;
const DELETE: i8 = 1;
const APPEND: i8 = 2;
const SUBTRACT: i8 = 3;

/// The values that are set for one resource, by name.
type ConfigValues = BTreeMap<String, String>;

/// A resource as a request names it. It may not exist.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
struct ConfigResourceKey {
    resource_type: i8,
    name: StrBytes,
}

/// What a request has for one resource. `C` is the API's type for one configuration.
struct RequestedResource<'a, C> {
    key: ConfigResourceKey,
    configs: &'a [C],
}

/// The result for one resource.
struct AlterConfigResult {
    key: ConfigResourceKey,
    error: ErrorCode,
    /// A successful change has no message.
    message: Option<StrBytes>,
}

/// IncrementalAlterConfigs (key 44).
pub(super) fn alter_incremental(
    draft: &mut ControllerDecisionBuilder,
    request: &IncrementalAlterConfigsRequest,
) -> IncrementalAlterConfigsResponse {
    let requested = request.resources.iter().map(|resource| RequestedResource {
        key: ConfigResourceKey {
            resource_type: resource.resource_type,
            name: resource.resource_name.clone(),
        },
        configs: &resource.configs,
    });
    let results =
        alter_resources(draft, requested.collect(), request.validate_only, apply_operations);

    let responses = results.into_iter().map(|result| {
        incremental_alter_configs_response::AlterConfigsResourceResponse::default()
            .with_resource_type(result.key.resource_type)
            .with_resource_name(result.key.name)
            .with_error_code(result.error.code())
            .with_error_message(result.message)
    });
    IncrementalAlterConfigsResponse::default().with_responses(responses.collect())
}

/// The values of a resource after the operations of IncrementalAlterConfigs.
fn apply_operations(
    configs: &[IncrementalConfig],
    resource: &ConfigResource,
    before: &ConfigValues,
) -> Result<ConfigValues, ApiError> {
    let mut after = before.clone();
    let mut names = BTreeSet::new();
    for config in configs {
        let name = config.name.as_str();
        if !names.insert(name) {
            return Err((
                ErrorCode::InvalidRequest,
                format!("Error due to duplicate config keys : {name}"),
            ));
        }

        let value = config.value.as_ref().map(StrBytes::as_str);
        apply_operation(&mut after, resource, name, config.config_operation, value)?;
    }
    Ok(after)
}

/// AlterConfigs (key 33): unsets what a request omits.
pub(super) fn alter_legacy(
    draft: &mut ControllerDecisionBuilder,
    request: &AlterConfigsRequest,
) -> AlterConfigsResponse {
    let requested = request.resources.iter().map(|resource| RequestedResource {
        key: ConfigResourceKey {
            resource_type: resource.resource_type,
            name: resource.resource_name.clone(),
        },
        configs: &resource.configs,
    });
    let results =
        alter_resources(draft, requested.collect(), request.validate_only, |configs, _, _| {
            replacement_values(configs)
        });

    let responses = results.into_iter().map(|result| {
        alter_configs_response::AlterConfigsResourceResponse::default()
            .with_resource_type(result.key.resource_type)
            .with_resource_name(result.key.name)
            .with_error_code(result.error.code())
            .with_error_message(result.message)
    });
    AlterConfigsResponse::default().with_responses(responses.collect())
}

/// The values with which AlterConfigs replaces all those of a resource.
fn replacement_values(configs: &[LegacyConfig]) -> Result<ConfigValues, ApiError> {
    let mut values = BTreeMap::new();
    for config in configs {
        let name = config.name.as_str();
        let Some(value) = &config.value else {
            return Err((
                ErrorCode::InvalidRequest,
                format!("Null value not supported for : {name}"),
            ));
        };
        if values.insert(name.to_owned(), value.as_str().to_owned()).is_some() {
            return Err((
                ErrorCode::InvalidRequest,
                format!("Error due to duplicate config keys : {name}"),
            ));
        }
    }
    Ok(values)
}

/// Changes the named resources, each completely or not at all. `new_values` gets the requested
/// configurations, the resource and its current values.
fn alter_resources<C>(
    draft: &mut ControllerDecisionBuilder,
    requested: Vec<RequestedResource<C>>,
    validate_only: bool,
    new_values: impl Fn(&[C], &ConfigResource, &ConfigValues) -> Result<ConfigValues, ApiError>,
) -> Vec<AlterConfigResult> {
    let duplicates =
        find_duplicate_resources(requested.iter().map(|resource| resource.key.clone()));

    let mut changes = UnwrittenConfigRecords::default();
    let mut results = Vec::with_capacity(requested.len());
    for RequestedResource { key, configs } in requested {
        let outcome = resolve_resource(draft, &key, &duplicates).and_then(|resource| {
            let before = draft.image.configs.get(&resource).cloned().unwrap_or_default();
            let after = new_values(configs, &resource, &before)?;
            changes.validate_and_add(draft, resource, &before, after)
        });
        results.push(match outcome {
            Ok(()) => AlterConfigResult { key, error: ErrorCode::None, message: None },
            Err((error, message)) => {
                AlterConfigResult { key, error, message: Some(StrBytes::from_string(message)) }
            }
        });
    }

    if !validate_only {
        changes.write_records(draft);
    }
    results
}

/// The resources that a request names more than once: it changes none of them.
fn find_duplicate_resources(
    named: impl Iterator<Item = ConfigResourceKey>,
) -> BTreeSet<ConfigResourceKey> {
    let mut seen = BTreeSet::new();
    named.filter(|key| !seen.insert(key.clone())).collect()
}

/// The resource with this type and name, if it exists and can be changed.
fn resolve_resource(
    draft: &ControllerDecisionBuilder,
    key: &ConfigResourceKey,
    duplicates: &BTreeSet<ConfigResourceKey>,
) -> Result<ConfigResource, ApiError> {
    let invalid_request = |message: &str| Err((ErrorCode::InvalidRequest, message.to_owned()));
    if duplicates.contains(key) {
        return invalid_request("Each resource must appear at most once.");
    }

    let name = key.name.as_str();
    match key.resource_type {
        TOPIC_RESOURCE if name.is_empty() => {
            invalid_request("Default topic resources are not allowed.")
        }
        TOPIC_RESOURCE => {
            topic_names::validate_name(name)
                .map_err(|reason| (ErrorCode::InvalidTopicException, reason))?;
            if !draft.image.topic_ids.contains_key(name) {
                let message = format!("The topic '{name}' does not exist.");
                return Err((ErrorCode::UnknownTopicOrPartition, message));
            }
            Ok(ConfigResource::Topic(name.to_owned()))
        }
        BROKER_RESOURCE if name.is_empty() => Ok(ConfigResource::Cluster),
        BROKER_RESOURCE => {
            let Ok(id) = name.parse() else {
                return invalid_request(&format!("Node id must be an integer, but it is: {name}"));
            };
            if !draft.image.brokers.contains_key(&BrokerId(id)) {
                return Err((
                    ErrorCode::BrokerIdNotRegistered,
                    format!("No broker with id {id} found."),
                ));
            }
            Ok(ConfigResource::Broker(BrokerId(id)))
        }
        GROUP_RESOURCE if name.is_empty() => {
            invalid_request("Default group resources are not allowed.")
        }
        GROUP_RESOURCE => Ok(ConfigResource::Group(name.to_owned())),
        CLIENT_METRICS_RESOURCE if name.is_empty() => {
            invalid_request("Subscription name can't be empty")
        }
        CLIENT_METRICS_RESOURCE => Ok(ConfigResource::ClientMetrics(name.to_owned())),
        // Kafka's message for an unknown logger.
        BROKER_LOGGER_RESOURCE => {
            Err((ErrorCode::InvalidConfig, format!("Broker {name} has no logger of that name.")))
        }
        other => invalid_request(&format!("Unexpected resource type {other}.")),
    }
}

/// Applies one operation of IncrementalAlterConfigs to the values of a resource.
fn apply_operation(
    values: &mut ConfigValues,
    resource: &ConfigResource,
    name: &str,
    operation: i8,
    value: Option<&str>,
) -> Result<(), ApiError> {
    let required_value = || {
        value.ok_or_else(|| {
            (ErrorCode::InvalidRequest, format!("Null value not supported for : {name}"))
        })
    };

    match operation {
        SET => {
            values.insert(name.to_owned(), required_value()?.to_owned());
        }
        DELETE => {
            values.remove(name);
        }
        APPEND | SUBTRACT => {
            let operand = required_value()?;
            let def = config_table::find_config_def(config_scope_of(resource), name)
                .filter(|def| def.kind == ConfigType::List);
            let Some(def) = def else {
                let verb = if operation == APPEND { "APPEND" } else { "SUBTRACT" };
                let message = format!("Can't {verb} to key {name} because its type is not LIST.");
                return Err((ErrorCode::InvalidConfig, message));
            };

            // A list that is not set starts from its default.
            let before = values.get(name).map(String::as_str).or(def.default).unwrap_or_default();
            let mut elements: Vec<&str> = config_table::split_list(before).collect();
            for element in config_table::split_list(operand) {
                let position = elements.iter().position(|existing| *existing == element);
                match (operation, position) {
                    (APPEND, None) => elements.push(element),
                    (SUBTRACT, Some(index)) => {
                        elements.remove(index);
                    }
                    _ => {}
                }
            }

            let joined = elements.join(",");
            values.insert(name.to_owned(), joined);
        }
        other => {
            return Err((
                ErrorCode::InvalidRequest,
                format!("Unknown operation type id {other} for config {name}."),
            ));
        }
    }
    Ok(())
}

fn config_scope_of(resource: &ConfigResource) -> ConfigScope {
    match resource {
        ConfigResource::Topic(_) => ConfigScope::Topic,
        ConfigResource::Broker(_) | ConfigResource::Cluster => ConfigScope::Broker,
        ConfigResource::Group(_) => ConfigScope::Group,
        ConfigResource::ClientMetrics(_) => ConfigScope::ClientMetrics,
    }
}

/// Whether a topic may have these configurations.
///
/// # Errors
/// INVALID_CONFIG with Kafka's message.
pub(super) fn validate_topic_configs(
    draft: &ControllerDecisionBuilder,
    values: &ConfigValues,
) -> Result<(), ApiError> {
    for (name, value) in values {
        let Some(def) = config_table::find_config_def(ConfigScope::Topic, name) else {
            return Err((ErrorCode::InvalidConfig, format!("Unknown topic config name: {name}")));
        };
        def.validate(value).map_err(|reason| (ErrorCode::InvalidConfig, reason))?;
    }

    configs::validate_compaction_lags(&draft.image.configs, draft.config, values)
        .map_err(|reason| (ErrorCode::InvalidConfig, reason))
}

/// Whether a resource's values may change from `before` to `after`.
fn validate_configs(
    draft: &ControllerDecisionBuilder,
    resource: &ConfigResource,
    before: &ConfigValues,
    after: &ConfigValues,
) -> Result<(), ApiError> {
    let invalid_config = |reason| (ErrorCode::InvalidConfig, reason);
    match resource {
        ConfigResource::Topic(_) => validate_topic_configs(draft, after),
        ConfigResource::Group(_) => {
            configs::validate_group_configs(draft.config, after).map_err(invalid_config)
        }
        ConfigResource::ClientMetrics(_) => subscriptions::validate(after).map_err(invalid_config),
        ConfigResource::Broker(_) | ConfigResource::Cluster => {
            validate_broker_configs(draft, resource, before, after)
        }
    }
}

/// Whether the dynamic values of one broker, or of all, may change from `before` to `after`.
fn validate_broker_configs(
    draft: &ControllerDecisionBuilder,
    resource: &ConfigResource,
    before: &ConfigValues,
    after: &ConfigValues,
) -> Result<(), ApiError> {
    for (name, value) in after {
        // As in Kafka, unknown names are kept: plugins have their own.
        let Some(def) = config_table::find_config_def(ConfigScope::Broker, name) else { continue };
        if def.update == ConfigUpdateMode::ReadOnly {
            let message = format!("Cannot update these configs dynamically: Set({name})");
            return Err((ErrorCode::InvalidRequest, message));
        }
        def.validate(value).map_err(|reason| (ErrorCode::InvalidConfig, reason))?;
    }

    // With ELR, the controller and every leader have to use the same minimum (KIP-966), so it is
    // set only for the whole cluster or for a topic.
    let has_elr = draft.image.feature_level(ELIGIBLE_LEADER_REPLICAS) >= 1;
    let refused =
        |what: &str| Err((ErrorCode::InvalidConfig, format!("{what} while ELR is enabled.")));
    if has_elr && *resource != ConfigResource::Cluster && before.get(MIN_ISR) != after.get(MIN_ISR)
    {
        return refused("Broker-level min.insync.replicas cannot be altered");
    }
    if has_elr
        && *resource == ConfigResource::Cluster
        && before.contains_key(MIN_ISR)
        && !after.contains_key(MIN_ISR)
    {
        return refused("Cluster-level min.insync.replicas cannot be removed");
    }
    Ok(())
}

/// Changes that were accepted and are not written yet.
#[derive(Default)]
struct UnwrittenConfigRecords {
    records: Vec<MetadataRecord>,
    /// All values of each accepted resource, as they are after these records.
    after: BTreeMap<ConfigResource, ConfigValues>,
}

impl UnwrittenConfigRecords {
    /// Adds a record for each value that differs between `before` and `after`, unless the new
    /// values are invalid.
    fn validate_and_add(
        &mut self,
        draft: &ControllerDecisionBuilder,
        resource: ConfigResource,
        before: &ConfigValues,
        after: ConfigValues,
    ) -> Result<(), ApiError> {
        validate_configs(draft, &resource, before, &after)?;

        let record = |key: &String, value| MetadataRecord::Config {
            resource: resource.clone(),
            key: key.clone(),
            value,
        };
        for (name, value) in &after {
            if before.get(name) != Some(value) {
                self.records.push(record(name, Some(value.clone())));
            }
        }
        for name in before.keys() {
            if !after.contains_key(name) {
                self.records.push(record(name, None));
            }
        }

        self.after.insert(resource, after);
        Ok(())
    }

    fn write_records(self, draft: &mut ControllerDecisionBuilder) {
        // The ELR is cleared first: its replicas are only known to be complete under the old
        // minimum (KIP-966).
        let touches_min_isr = |record: &MetadataRecord| matches!(record, MetadataRecord::Config { key, .. } if key == MIN_ISR);
        if self.records.iter().any(touches_min_isr) {
            let mut dynamic = draft.image.configs.clone();
            dynamic.extend(self.after);
            clear_elr_on_min_isr_change(draft, &dynamic);
        }

        for record in self.records {
            draft.push_record(record);
        }
    }
}

/// Clears the ELR in the topics whose `min.insync.replicas` changes when the dynamic configurations
/// become `dynamic`.
fn clear_elr_on_min_isr_change(draft: &mut ControllerDecisionBuilder, dynamic: &DynamicConfigs) {
    let image = draft.image;
    for topic in image.topics.values() {
        let before = configs::min_insync_replicas(image, draft.config, &topic.name);
        let after = configs::resolve_min_insync_replicas(dynamic, draft.config, &topic.name);
        if before == after {
            continue;
        }

        let rules = draft.election_rules(&topic.name);
        for (number, partition) in &topic.partitions {
            if partition.elr.is_empty() {
                continue;
            }

            let id = PartitionId::new(topic.id, *number);
            if partition.isr.is_empty() {
                // Without a leader the high watermark cannot rise, so the eligible replicas stay
                // complete.
                let difference = FailoverDifference::EligibleReplicasKept;
                draft.emit_event(EventKind::KafkaDiffers { partition: id, difference });
            } else {
                draft.change_partition(id, rules, |change| change.on_elr_rule_changed());
            }
        }
    }
}

#[cfg(test)]
mod tests;
