//! ListConfigResources (key 74, KIP-1142): the resources with a configuration. Version 0 returns
//! the subscriptions of client metrics.

use crate::api::{BrokerMetadataContext, MetadataBackedRequestHandler};
use crate::controller::record::ConfigResource as ImageResource;
use crate::telemetry::subscriptions;
use kafka_protocol::messages::list_config_resources_response::ConfigResource;
use kafka_protocol::messages::{ListConfigResourcesRequest, ListConfigResourcesResponse};
use kafka_protocol::protocol::StrBytes;
use kafkarium_protocol::codec::{RequestHeader, Response};
use kafkarium_protocol::error::ErrorCode;
use kafkarium_protocol::requests::{
    BROKER_LOGGER_RESOURCE, BROKER_RESOURCE, CLIENT_METRICS_RESOURCE, GROUP_RESOURCE,
    TOPIC_RESOURCE,
};

const KINDS: [i8; 5] = [
    TOPIC_RESOURCE,
    BROKER_RESOURCE,
    BROKER_LOGGER_RESOURCE,
    CLIENT_METRICS_RESOURCE,
    GROUP_RESOURCE,
];

impl MetadataBackedRequestHandler for ListConfigResourcesRequest {
    /// Lists the configurable resources of the requested types, or of all types if none is named.
    fn handle(
        &BrokerMetadataContext { image, .. }: &BrokerMetadataContext,
        header: &RequestHeader,
        request: &Self,
    ) -> Response {
        let kinds = match &request.resource_types[..] {
            _ if header.version == 0 => &[CLIENT_METRICS_RESOURCE][..],
            [] => &KINDS,
            requested => requested,
        };
        let response = ListConfigResourcesResponse::default();
        if kinds.iter().any(|kind| !KINDS.contains(kind)) {
            let code = ErrorCode::UnsupportedVersion.code();
            return Response::ListConfigResources(response.with_error_code(code));
        }

        let mut resources = Vec::new();
        for kind in KINDS.into_iter().filter(|kind| kinds.contains(kind)) {
            match kind {
                TOPIC_RESOURCE => resources
                    .extend(image.topic_ids.keys().map(|name| resource(kind, name.clone()))),
                BROKER_RESOURCE | BROKER_LOGGER_RESOURCE => {
                    resources.extend(image.brokers.keys().map(|id| resource(kind, id.to_string())));
                }
                GROUP_RESOURCE => {
                    resources.extend(image.configs.keys().filter_map(|owner| match owner {
                        ImageResource::Group(name) => Some(resource(kind, name.clone())),
                        _ => None,
                    }))
                }
                CLIENT_METRICS_RESOURCE => {
                    resources.extend(
                        subscriptions::subscription_names(image)
                            .into_iter()
                            .map(|name| resource(kind, name)),
                    );
                }
                _ => {}
            }
        }

        Response::ListConfigResources(response.with_config_resources(resources))
    }
}

fn resource(kind: i8, name: String) -> ConfigResource {
    ConfigResource::default()
        .with_resource_type(kind)
        .with_resource_name(StrBytes::from_string(name))
}
