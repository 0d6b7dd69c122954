//! Changes of configurations: IncrementalAlterConfigs (KIP-339), AlterConfigs, and the validation of a new topic's configuration
//! (`ConfigurationControlManager`, `ConfigAdminManager`).
//!
//! Invariants: configurations in the image are valid by the table. A resource is changed completely or not at all. If `min.insync.replicas` of a
//! topic changes, the ELR of its partitions is cleared *before* the new value applies, because these replicas are only known to have every record
//! that was acknowledged with the old value (KIP-966).
//!
//! Deviation: Kafka also clears the ELR of a partition without ISR, which then cannot have a leader. No record is acknowledged there, so the eligible
//! replicas stay complete, and they are kept.

use crate::controller::configs::{self, DynamicConfigs};
use crate::controller::decision_builder::ControllerDecisionBuilder;
use crate::controller::image::ELIGIBLE_LEADER_REPLICAS;
use crate::controller::record::{ConfigResource, MetadataRecord};
use crate::observe::{EventKind, FailoverDifference};
use crate::telemetry::subscriptions;
use kafka_protocol::messages::{
    AlterConfigsRequest, AlterConfigsResponse, IncrementalAlterConfigsRequest, IncrementalAlterConfigsResponse,
    alter_configs_response, incremental_alter_configs_response,
};
use kafka_protocol::protocol::StrBytes;
use kafkarium_base::config_def::{ConfigScope, ConfigType, ConfigUpdateMode};
use kafkarium_base::config_table;
use kafkarium_protocol::error::ErrorCode;
use kafkarium_protocol::ids::{BrokerId, PartitionId};
use kafkarium_protocol::topic_names;
use std::collections::{BTreeMap, BTreeSet};

/// An error code and its message.
pub(super) type ApiError = (ErrorCode, String);

const MIN_ISR: &str = "min.insync.replicas";

/// IncrementalAlterConfigs (key 44).
pub(super) fn alter_incremental(
    draft: &mut ControllerDecisionBuilder,
    request: &IncrementalAlterConfigsRequest,
) -> IncrementalAlterConfigsResponse {
    let requested = request
        .resources
        .iter()
        .map(|requested| ((requested.resource_type, requested.resource_name.clone()), requested));
    let results = alter_resources(draft, requested.collect(), request.validate_only, |requested, resource, before| {
        let mut after = before.clone();
        let mut names = BTreeSet::new();
        for config in &requested.configs {
            let name = config.name.as_str();
            if !names.insert(name) {
                return Err((ErrorCode::InvalidRequest, format!("Error due to duplicate config keys : {name}")));
            }
            let value = config.value.as_ref().map(StrBytes::as_str);
            apply_operation(&mut after, resource, name, config.config_operation, value)?;
        }
        Ok(after)
    });
    let response = |((kind, name), error, message): AlterConfigResult| {
        incremental_alter_configs_response::AlterConfigsResourceResponse::default()
            .with_resource_type(kind)
            .with_resource_name(name)
            .with_error_code(error.code())
            .with_error_message(message)
    };
    IncrementalAlterConfigsResponse::default().with_responses(results.into_iter().map(response).collect())
}

/// AlterConfigs (key 33): unsets what a request omits.
pub(super) fn alter_legacy(
    draft: &mut ControllerDecisionBuilder,
    request: &AlterConfigsRequest,
) -> AlterConfigsResponse {
    let requested = request
        .resources
        .iter()
        .map(|requested| ((requested.resource_type, requested.resource_name.clone()), requested));
    let results = alter_resources(draft, requested.collect(), request.validate_only, |requested, _, _| {
        let mut after = BTreeMap::new();
        for config in &requested.configs {
            let name = config.name.as_str();
            let Some(value) = &config.value else {
                return Err((ErrorCode::InvalidRequest, format!("Null value not supported for : {name}")));
            };
            if after.insert(name.to_owned(), value.as_str().to_owned()).is_some() {
                return Err((ErrorCode::InvalidRequest, format!("Error due to duplicate config keys : {name}")));
            }
        }
        Ok(after)
    });
    let response = |((kind, name), error, message): AlterConfigResult| {
        alter_configs_response::AlterConfigsResourceResponse::default()
            .with_resource_type(kind)
            .with_resource_name(name)
            .with_error_code(error.code())
            .with_error_message(message)
    };
    AlterConfigsResponse::default().with_responses(results.into_iter().map(response).collect())
}

type ConfigResourceKey = (i8, StrBytes);
type ConfigValues = BTreeMap<String, String>;
/// The result for one resource. A successful change has no message.
type AlterConfigResult = (ConfigResourceKey, ErrorCode, Option<StrBytes>);

/// Changes the named resources, each completely or not at all. `values` returns a resource's new values.
fn alter_resources<T>(
    draft: &mut ControllerDecisionBuilder,
    requested: Vec<(ConfigResourceKey, T)>,
    validate_only: bool,
    values: impl Fn(&T, &ConfigResource, &ConfigValues) -> Result<ConfigValues, ApiError>,
) -> Vec<AlterConfigResult> {
    let duplicates = find_duplicate_resources(requested.iter().map(|(key, _)| key.clone()));
    let mut changes = UnwrittenConfigRecords::default();
    let mut results = Vec::with_capacity(requested.len());
    for (key, requested) in requested {
        let outcome = resolve_resource(draft, &key, &duplicates).and_then(|resource| {
            let before = draft.image.configs.get(&resource).cloned().unwrap_or_default();
            let after = values(&requested, &resource, &before)?;
            changes.add(draft, resource, &before, after)
        });
        results.push(match outcome {
            Ok(()) => (key, ErrorCode::None, None),
            Err((error, message)) => (key, error, Some(StrBytes::from_string(message))),
        });
    }
    if !validate_only {
        changes.write_records(draft);
    }
    results
}

/// The resources that a request names more than once: it changes none of them.
fn find_duplicate_resources(named: impl Iterator<Item = ConfigResourceKey>) -> BTreeSet<ConfigResourceKey> {
    let mut seen = BTreeSet::new();
    named.filter(|key| !seen.insert(key.clone())).collect()
}

/// The resource with this type and name, if it exists and can be changed.
fn resolve_resource(
    draft: &ControllerDecisionBuilder,
    key: &ConfigResourceKey,
    duplicates: &BTreeSet<ConfigResourceKey>,
) -> Result<ConfigResource, ApiError> {
    let kind = key.0;
    let name = key.1.as_str();
    if duplicates.contains(key) {
        return Err((ErrorCode::InvalidRequest, "Each resource must appear at most once.".to_owned()));
    }
    match kind {
        2 if name.is_empty() => Err((ErrorCode::InvalidRequest, "Default topic resources are not allowed.".to_owned())),
        2 => {
            topic_names::validate_name(name).map_err(|reason| (ErrorCode::InvalidTopicException, reason))?;
            if !draft.image.topic_ids.contains_key(name) {
                let message = format!("The topic '{name}' does not exist.");
                return Err((ErrorCode::UnknownTopicOrPartition, message));
            }
            Ok(ConfigResource::Topic(name.to_owned()))
        }
        4 if name.is_empty() => Ok(ConfigResource::Cluster),
        4 => {
            let id = name
                .parse()
                .map_err(|_| (ErrorCode::InvalidRequest, format!("Node id must be an integer, but it is: {name}")))?;
            if !draft.image.brokers.contains_key(&BrokerId(id)) {
                return Err((ErrorCode::BrokerIdNotRegistered, format!("No broker with id {id} found.")));
            }
            Ok(ConfigResource::Broker(BrokerId(id)))
        }
        32 if name.is_empty() => {
            Err((ErrorCode::InvalidRequest, "Default group resources are not allowed.".to_owned()))
        }
        32 => Ok(ConfigResource::Group(name.to_owned())),
        16 if name.is_empty() => Err((ErrorCode::InvalidRequest, "Subscription name can't be empty".to_owned())),
        16 => Ok(ConfigResource::ClientMetrics(name.to_owned())),
        // Kafka's message for an unknown logger.
        8 => Err((ErrorCode::InvalidConfig, format!("Broker {name} has no logger of that name."))),
        other => Err((ErrorCode::InvalidRequest, format!("Unexpected resource type {other}."))),
    }
}

/// One operation of IncrementalAlterConfigs: SET 0, DELETE 1, APPEND 2, SUBTRACT 3.
fn apply_operation(
    values: &mut BTreeMap<String, String>,
    resource: &ConfigResource,
    name: &str,
    operation: i8,
    value: Option<&str>,
) -> Result<(), ApiError> {
    let given = || value.ok_or_else(|| (ErrorCode::InvalidRequest, format!("Null value not supported for : {name}")));
    match operation {
        0 => {
            values.insert(name.to_owned(), given()?.to_owned());
        }
        1 => {
            values.remove(name);
        }
        2 | 3 => {
            let given = given()?;
            let def = config_table::find_config_def(config_scope_of(resource), name)
                .filter(|def| def.kind == ConfigType::List);
            let Some(def) = def else {
                let verb = if operation == 2 { "APPEND" } else { "SUBTRACT" };
                let message = format!("Can't {verb} to key {name} because its type is not LIST.");
                return Err((ErrorCode::InvalidConfig, message));
            };
            let before = values.get(name).map(String::as_str).or(def.default).unwrap_or_default();
            let mut elements: Vec<&str> = config_table::split_list(before).collect();
            for element in config_table::split_list(given) {
                let position = elements.iter().position(|existing| *existing == element);
                match (operation, position) {
                    (2, None) => elements.push(element),
                    (3, Some(index)) => {
                        elements.remove(index);
                    }
                    _ => {}
                }
            }
            let joined = elements.join(",");
            values.insert(name.to_owned(), joined);
        }
        other => {
            return Err((ErrorCode::InvalidRequest, format!("Unknown operation type id {other} for config {name}.")));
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
    values: &BTreeMap<String, String>,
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

fn validate_configs(
    draft: &ControllerDecisionBuilder,
    resource: &ConfigResource,
    before: &BTreeMap<String, String>,
    after: &BTreeMap<String, String>,
) -> Result<(), ApiError> {
    match resource {
        ConfigResource::Topic(_) => return validate_topic_configs(draft, after),
        ConfigResource::Group(_) => {
            return configs::validate_group_configs(draft.config, after)
                .map_err(|reason| (ErrorCode::InvalidConfig, reason));
        }
        ConfigResource::ClientMetrics(_) => {
            return subscriptions::validate(after).map_err(|reason| (ErrorCode::InvalidConfig, reason));
        }
        ConfigResource::Broker(_) | ConfigResource::Cluster => {}
    }
    for (name, value) in after {
        // As in Kafka, unknown names are kept: plugins have their own.
        let Some(def) = config_table::find_config_def(ConfigScope::Broker, name) else { continue };
        if def.update == ConfigUpdateMode::ReadOnly {
            let message = format!("Cannot update these configs dynamically: Set({name})");
            return Err((ErrorCode::InvalidRequest, message));
        }
        def.validate(value).map_err(|reason| (ErrorCode::InvalidConfig, reason))?;
    }
    let has_elr = draft.image.feature_level(ELIGIBLE_LEADER_REPLICAS) >= 1;
    let refused = |what: &str| Err((ErrorCode::InvalidConfig, format!("{what} while ELR is enabled.")));
    if has_elr && *resource != ConfigResource::Cluster && before.get(MIN_ISR) != after.get(MIN_ISR) {
        return refused("Broker-level min.insync.replicas cannot be altered");
    }
    if has_elr && *resource == ConfigResource::Cluster && before.contains_key(MIN_ISR) && !after.contains_key(MIN_ISR) {
        return refused("Cluster-level min.insync.replicas cannot be removed");
    }
    Ok(())
}

/// Changes that were accepted and are not written yet.
#[derive(Default)]
struct UnwrittenConfigRecords {
    records: Vec<MetadataRecord>,
    after: BTreeMap<ConfigResource, BTreeMap<String, String>>,
}

impl UnwrittenConfigRecords {
    fn add(
        &mut self,
        draft: &ControllerDecisionBuilder,
        resource: ConfigResource,
        before: &BTreeMap<String, String>,
        after: BTreeMap<String, String>,
    ) -> Result<(), ApiError> {
        validate_configs(draft, &resource, before, &after)?;
        let set = after.iter().filter(|(name, value)| before.get(*name) != Some(*value));
        let set = set.map(|(name, value)| (name, Some(value.clone())));
        let unset = before.keys().filter(|name| !after.contains_key(*name)).map(|name| (name, None));
        for (key, value) in set.chain(unset) {
            let resource = resource.clone();
            let key = key.clone();
            self.records.push(MetadataRecord::Config { resource, key, value });
        }
        self.after.insert(resource, after);
        Ok(())
    }

    fn write_records(self, draft: &mut ControllerDecisionBuilder) {
        let touches_min_isr =
            |record: &MetadataRecord| matches!(record, MetadataRecord::Config { key, .. } if key == MIN_ISR);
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
            let id = PartitionId::new(topic.id, *number);
            match (&partition.elr[..], &partition.isr[..]) {
                ([], _) => {}
                // Without a leader the high watermark cannot rise, so the eligible replicas stay complete.
                (_, []) => draft.emit_event(EventKind::KafkaDiffers {
                    partition: id,
                    difference: FailoverDifference::EligibleReplicasKept,
                }),
                _ => _ = draft.change_partition(id, rules, |change| change.clears_elr = true),
            }
        }
    }
}

#[cfg(test)]
mod tests;
