//! DescribeConfigs (key 32): the configurations of topics, groups, this broker, the dynamic
//! defaults of all brokers, and subscriptions of client metrics.
//!
//! As in Kafka, a broker describes only itself, and clients send the request to that broker. There
//! are no loggers, so their list is empty.

use crate::api::{BrokerMetadataContext, MetadataBackedRequestHandler};
use crate::controller::config_entries::{self, ConfigEntry};
use crate::controller::image::MetadataImage;
use crate::controller::record::ConfigResource;
use kafka_protocol::messages::describe_configs_request::DescribeConfigsResource;
use kafka_protocol::messages::describe_configs_response::{
    DescribeConfigsResourceResult, DescribeConfigsResult, DescribeConfigsSynonym,
};
use kafka_protocol::messages::{DescribeConfigsRequest, DescribeConfigsResponse};
use kafka_protocol::protocol::StrBytes;
use kafkarium_base::config::ClusterConfig;
use kafkarium_protocol::codec::{RequestHeader, Response};
use kafkarium_protocol::error::ErrorCode;
use kafkarium_protocol::ids::BrokerId;
use kafkarium_protocol::requests::{
    BROKER_LOGGER_RESOURCE, BROKER_RESOURCE, CLIENT_METRICS_RESOURCE, GROUP_RESOURCE,
    TOPIC_RESOURCE,
};
use kafkarium_protocol::topic_names;
use std::collections::BTreeSet;

impl MetadataBackedRequestHandler for DescribeConfigsRequest {
    /// Lists the requested settings of each resource, or the error for that resource.
    fn handle(
        &BrokerMetadataContext { image, config, broker, .. }: &BrokerMetadataContext,
        header: &RequestHeader,
        request: &Self,
    ) -> Response {
        let with_docs = header.version >= 3 && request.include_documentation;

        // Each resource once: a response may be thousands of times as large as the request.
        let mut unique = BTreeSet::new();
        let distinct_resources = request.resources.iter().filter(|resource| {
            unique.insert((resource.resource_type, resource.resource_name.as_str()))
        });
        let results = distinct_resources.map(|resource| {
            let result = DescribeConfigsResult::default()
                .with_resource_type(resource.resource_type)
                .with_resource_name(resource.resource_name.clone());
            match resource_config_entries(image, config, broker, resource) {
                Ok(entries) => {
                    // An empty list requests all keys, like a missing one.
                    let keys = resource.configuration_keys.as_ref().filter(|keys| !keys.is_empty());
                    let is_requested = |entry: &ConfigEntry| {
                        keys.is_none_or(|keys| keys.iter().any(|key| key.as_str() == entry.name))
                    };
                    let requested = entries.into_iter().filter(is_requested);
                    result.with_configs(
                        requested
                            .map(|entry| entry_to_wire(entry, request.include_synonyms, with_docs))
                            .collect(),
                    )
                }
                Err((error, message)) => result
                    .with_error_code(error.code())
                    .with_error_message(Some(StrBytes::from_string(message))),
            }
        });

        Response::DescribeConfigs(
            DescribeConfigsResponse::default().with_results(results.collect()),
        )
    }
}

/// All settings of a resource as `broker` sees them, or Kafka's error for the resource.
fn resource_config_entries(
    image: &MetadataImage,
    config: &ClusterConfig,
    broker: BrokerId,
    resource: &DescribeConfigsResource,
) -> Result<Vec<ConfigEntry>, (ErrorCode, String)> {
    let name = resource.resource_name.as_str();
    match resource.resource_type {
        TOPIC_RESOURCE if name.is_empty() => {
            Err((ErrorCode::InvalidRequest, "Topic name must not be empty".to_owned()))
        }
        TOPIC_RESOURCE => {
            topic_names::validate_name(name)
                .map_err(|reason| (ErrorCode::InvalidTopicException, reason))?;
            if !image.topic_ids.contains_key(name) {
                let message = "This server does not host this topic-partition.";
                return Err((ErrorCode::UnknownTopicOrPartition, message.to_owned()));
            }

            let own = image
                .configs
                .get(&ConfigResource::Topic(name.to_owned()))
                .cloned()
                .unwrap_or_default();
            Ok(config_entries::topic_entries(image, config, Some(broker), &own))
        }
        BROKER_RESOURCE if name.is_empty() => Ok(config_entries::cluster_entries(image)),
        BROKER_RESOURCE if name == broker.to_string() => {
            Ok(config_entries::broker_entries(image, config, broker))
        }
        BROKER_RESOURCE => {
            let message = format!(
                "Unexpected broker id, expected {broker} or empty string, but received {name}"
            );
            Err((ErrorCode::InvalidRequest, message))
        }
        BROKER_LOGGER_RESOURCE if name.is_empty() => {
            Err((ErrorCode::InvalidRequest, "Broker id must not be empty".to_owned()))
        }
        BROKER_LOGGER_RESOURCE if name == broker.to_string() => Ok(Vec::new()),
        BROKER_LOGGER_RESOURCE => {
            let message = format!("Unexpected broker id, expected {broker} but received {name}");
            Err((ErrorCode::InvalidRequest, message))
        }
        GROUP_RESOURCE if name.is_empty() => {
            Err((ErrorCode::InvalidRequest, "Group name must not be empty".to_owned()))
        }
        GROUP_RESOURCE => Ok(config_entries::group_entries(image, config, name)),
        CLIENT_METRICS_RESOURCE if name.is_empty() => Err((
            ErrorCode::InvalidRequest,
            "Client metrics subscription name must not be empty".to_owned(),
        )),
        CLIENT_METRICS_RESOURCE => Ok(config_entries::client_metrics_entries(image, name)),
        other => Err((ErrorCode::InvalidRequest, format!("Unsupported resource type: {other}"))),
    }
}

fn entry_to_wire(
    entry: ConfigEntry,
    with_synonyms: bool,
    with_docs: bool,
) -> DescribeConfigsResourceResult {
    let documentation = match entry.def {
        Some(def) if with_docs => Some(StrBytes::from_static_str(def.doc)),
        _ => None,
    };
    let synonyms = if with_synonyms { entry.synonyms } else { Vec::new() };
    let synonyms = synonyms.into_iter().map(|(name, value, source)| {
        DescribeConfigsSynonym::default()
            .with_name(StrBytes::from_string(name))
            .with_value(value.map(StrBytes::from_string))
            .with_source(source as i8)
    });

    DescribeConfigsResourceResult::default()
        .with_name(StrBytes::from_string(entry.name))
        .with_value(entry.value.map(StrBytes::from_string))
        .with_read_only(entry.is_read_only)
        .with_is_sensitive(entry.is_sensitive)
        .with_config_source(entry.source as i8)
        .with_synonyms(synonyms.collect())
        .with_config_type(entry.def.map_or(0, |def| def.kind as i8))
        .with_documentation(documentation)
}
