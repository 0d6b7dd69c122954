//! Metadata (key 3): brokers, topics, leaders, from the image that this broker has applied.
//!
//! `auto_create.rs` decides whether a requested topic that does not exist is created. Every broker
//! forwards requests to the controller, so the controller id is always that of a broker.

use crate::api::{BrokerMetadataContext, BrokerWideRequestHandler, RequestContext, visible};
use crate::broker::Broker;
use crate::controller::image::{MetadataImage, TopicImage};
use crate::controller::record::PartitionState;
use crate::io::Ctx;
use kafka_protocol::messages::metadata_request::MetadataRequestTopic;
use kafka_protocol::messages::metadata_response::{
    MetadataResponseBroker, MetadataResponsePartition, MetadataResponseTopic,
};
use kafka_protocol::messages::{
    BrokerId as WireBrokerId, MetadataRequest, MetadataResponse, TopicName,
};
use kafka_protocol::protocol::StrBytes;
use kafkarium_protocol::codec::{RequestHeader, Response};
use kafkarium_protocol::error::ErrorCode;
use kafkarium_protocol::ids::{BrokerId, TopicId};
use kafkarium_protocol::topic_names;
use std::collections::BTreeSet;

impl BrokerWideRequestHandler for MetadataRequest {
    /// Responds, and requests the creation of missing topics where that is allowed.
    fn handle(broker: &mut Broker, cx: &mut Ctx, caller: RequestContext, request: Self) {
        let response = build_response(&broker.metadata_context(), &caller.header, &request);
        broker.auto_create_topics(cx, &caller.header, &request);
        cx.respond(caller.token, response);
    }
}

/// The topics that a request names; `None` for all. Version 0 has no null: an empty list means all.
pub(crate) fn requested_topics(
    request: &MetadataRequest,
    version: i16,
) -> Option<&[MetadataRequestTopic]> {
    request.topics.as_deref().filter(|topics| version > 0 || !topics.is_empty())
}

/// The response with the visible brokers, and with the requested topics or else all of them.
pub(crate) fn build_response(
    view: &BrokerMetadataContext,
    header: &RequestHeader,
    request: &MetadataRequest,
) -> Response {
    let &BrokerMetadataContext { image, config, controller, .. } = view;
    let brokers = visible::visible_brokers(image).map(|(id, broker)| {
        MetadataResponseBroker::default()
            .with_node_id(id.into())
            .with_host(StrBytes::from_string(broker.host.clone()))
            .with_port(i32::from(broker.port))
            .with_rack(broker.rack.clone().map(StrBytes::from_string))
    });

    let describer = MetadataResponseTopicBuilder {
        image,
        version: header.version,
        operations: if request.include_topic_authorized_operations {
            visible::TOPIC_OPERATIONS
        } else {
            visible::OPERATIONS_OMITTED
        },
    };
    let topics = match requested_topics(request, header.version) {
        Some(requested) => {
            // Each topic once, as in Kafka: a response may be thousands of times as large as the
            // request.
            let mut unique = BTreeSet::new();
            let new =
                requested.iter().filter(|requested| unique.insert(describer.topic_key(requested)));
            new.map(|requested| describer.describe_requested(requested)).collect()
        }
        None => {
            image.topic_ids.values().map(|id| describer.describe_topic(&image.topics[id])).collect()
        }
    };

    let cluster_operations = if request.include_cluster_authorized_operations && header.version >= 8
    {
        visible::CLUSTER_OPERATIONS
    } else {
        visible::OPERATIONS_OMITTED
    };
    let response = MetadataResponse::default()
        .with_brokers(brokers.collect())
        .with_cluster_id(Some(StrBytes::from_string(config.cluster_id.clone())))
        .with_controller_id(WireBrokerId(controller.map_or(-1, |controller| controller.0)))
        .with_topics(topics)
        .with_cluster_authorized_operations(cluster_operations);
    Response::Metadata(response)
}

struct MetadataResponseTopicBuilder<'a> {
    image: &'a MetadataImage,
    version: i16,
    operations: i32,
}

impl MetadataResponseTopicBuilder<'_> {
    /// The name of a topic that is requested by name or id; the id if it does not exist.
    fn topic_key<'a>(&'a self, requested: &'a MetadataRequestTopic) -> (&'a str, TopicId) {
        let id = TopicId(requested.topic_id);
        match self.image.topics.get(&id) {
            Some(topic) => (&topic.name, TopicId::NONE),
            None => (requested.name.as_ref().map_or("", |name| name.0.as_str()), id),
        }
    }

    fn describe_requested(&self, requested: &MetadataRequestTopic) -> MetadataResponseTopic {
        let id = TopicId(requested.topic_id);
        let error_topic = |error| self.error_topic(requested, error);

        // A request by id leaves the name empty, or null.
        if !id.is_none() {
            return match self.image.topics.get(&id) {
                Some(topic) => self.describe_topic(topic),
                None => error_topic(ErrorCode::UnknownTopicId),
            };
        }

        match &requested.name {
            Some(name) if topic_names::is_valid_name(name.0.as_str()) => {
                match self.image.topic_by_name(name.0.as_str()) {
                    Some(topic) => self.describe_topic(topic),
                    None => error_topic(ErrorCode::UnknownTopicOrPartition),
                }
            }
            _ => error_topic(ErrorCode::InvalidTopicException),
        }
    }

    fn error_topic(
        &self,
        requested: &MetadataRequestTopic,
        error: ErrorCode,
    ) -> MetadataResponseTopic {
        // Topics that are requested by name have their operations, even after an error.
        let (name, operations) = if TopicId(requested.topic_id).is_none() {
            (requested.name.clone(), self.operations)
        } else {
            (None, visible::OPERATIONS_OMITTED)
        };
        // A null name is valid from version 12 on.
        let name = if self.version < 12 { Some(name.unwrap_or_default()) } else { name };

        MetadataResponseTopic::default()
            .with_error_code(error.code())
            .with_name(name)
            .with_topic_id(requested.topic_id)
            .with_topic_authorized_operations(operations)
    }

    fn describe_topic(&self, topic: &TopicImage) -> MetadataResponseTopic {
        let partitions =
            topic.partitions.iter().map(|(number, state)| self.describe_partition(*number, state));
        MetadataResponseTopic::default()
            .with_name(Some(TopicName(StrBytes::from_string(topic.name.clone()))))
            .with_topic_id(topic.id.0)
            .with_is_internal(topic_names::is_internal(&topic.name))
            .with_partitions(partitions.collect())
            .with_topic_authorized_operations(self.operations)
    }

    fn describe_partition(&self, number: i32, state: &PartitionState) -> MetadataResponsePartition {
        let leader = visible::visible_leader(self.image, state);
        let mut replicas = visible::to_wire_ids(&state.replicas);
        let mut isr = visible::to_wire_ids(&state.isr);
        let mut error = leader.err();

        if self.version == 0 {
            // The oldest clients assume that they can reach all listed replicas.
            let before = replicas.len();
            replicas
                .retain(|replica| visible::is_broker_visible(self.image, BrokerId::from(*replica)));
            isr.retain(|member| visible::is_broker_visible(self.image, BrokerId::from(*member)));
            if replicas.len() < before {
                error = error.or(Some(ErrorCode::ReplicaNotAvailable));
            }
        }

        MetadataResponsePartition::default()
            .with_error_code(error.unwrap_or(ErrorCode::None).code())
            .with_partition_index(number)
            .with_leader_id(WireBrokerId(leader.map_or(-1, |leader| leader.0)))
            .with_leader_epoch(state.leader_epoch)
            .with_replica_nodes(replicas)
            .with_isr_nodes(isr)
            .with_offline_replicas(visible::offline_replicas(self.image, state))
    }
}

#[cfg(test)]
mod tests;
