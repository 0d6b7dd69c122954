//! DescribeTopicPartitions (key 75, KIP-966): topics with ISR and ELR, in pages.
//!
//! Invariant: pages have no gaps and no repetitions as long as topics do not change. Topics are
//! ordered by name, partitions by number, and the cursor is the first partition of the next page.

use crate::api::{BrokerMetadataContext, MetadataBackedRequestHandler, visible};
use crate::controller::configs;
use crate::controller::image::{MetadataImage, TopicImage};
use crate::controller::record::PartitionState;
use kafka_protocol::messages::describe_topic_partitions_response::{
    Cursor, DescribeTopicPartitionsResponsePartition, DescribeTopicPartitionsResponseTopic,
};
use kafka_protocol::messages::{
    BrokerId as WireBrokerId, DescribeTopicPartitionsRequest, DescribeTopicPartitionsResponse,
    TopicName,
};
use kafka_protocol::protocol::StrBytes;
use kafkarium_protocol::codec::{RequestHeader, Response};
use kafkarium_protocol::error::ErrorCode;
use kafkarium_protocol::topic_names;
use std::collections::BTreeSet;

impl MetadataBackedRequestHandler for DescribeTopicPartitionsRequest {
    /// Returns one page of partitions from the request's cursor on, and the cursor of the next
    /// page.
    fn handle(
        &BrokerMetadataContext { image, config, broker, .. }: &BrokerMetadataContext,
        _header: &RequestHeader,
        request: &Self,
    ) -> Response {
        // A page has at least one partition, and no more than the client and the broker allow.
        let limit =
            configs::broker_config_value(image, config, broker, "max.request.partition.size.limit");
        let limit = limit.and_then(|limit| limit.parse::<i32>().ok()).unwrap_or(2_000);
        let limit =
            usize::try_from(request.response_partition_limit.min(limit)).unwrap_or(0).max(1);

        let requested: BTreeSet<&str> = if request.topics.is_empty() {
            image.topic_ids.keys().map(String::as_str).collect()
        } else {
            request.topics.iter().map(|topic| topic.name.0.as_str()).collect()
        };
        let start = request
            .cursor
            .as_ref()
            .map(|cursor| (cursor.topic_name.0.as_str(), cursor.partition_index));
        if start.is_some_and(|(_, number)| number < 0) {
            return invalid_cursor_response(&requested);
        }

        let mut page = TopicPartitionsPage { image, remaining: limit, topics: Vec::new() };
        let mut next = None;
        for name in
            requested.into_iter().filter(|name| start.is_none_or(|(first, _)| *name >= first))
        {
            let first = start.filter(|(topic, _)| *topic == name).map_or(0, |(_, number)| number);
            if page.remaining == 0 {
                next = Some((name, first));
                break;
            }
            if let Some(number) = page.add_topic(name, first) {
                next = Some((name, number));
                break;
            }
        }

        let cursor = next.map(|(name, number)| {
            let name = TopicName(StrBytes::from_string(name.to_owned()));
            Cursor::default().with_topic_name(name).with_partition_index(number)
        });
        let response = DescribeTopicPartitionsResponse::default()
            .with_topics(page.topics)
            .with_next_cursor(cursor);
        Response::DescribeTopicPartitions(response)
    }
}

/// The response to a cursor with a negative partition number.
fn invalid_cursor_response(requested: &BTreeSet<&str>) -> Response {
    let topics = requested
        .iter()
        .map(|name| {
            DescribeTopicPartitionsResponseTopic::default()
                .with_name(Some(TopicName(StrBytes::from_string((*name).to_owned()))))
                .with_error_code(ErrorCode::InvalidRequest.code())
        })
        .collect();
    Response::DescribeTopicPartitions(
        DescribeTopicPartitionsResponse::default().with_topics(topics),
    )
}

struct TopicPartitionsPage<'a> {
    image: &'a MetadataImage,
    remaining: usize,
    topics: Vec<DescribeTopicPartitionsResponseTopic>,
}

impl TopicPartitionsPage<'_> {
    /// Adds a topic from partition `first` on, and returns the first partition that did not fit.
    fn add_topic(&mut self, name: &str, first: i32) -> Option<i32> {
        let described = DescribeTopicPartitionsResponseTopic::default()
            .with_name(Some(TopicName(StrBytes::from_string(name.to_owned()))));
        let Some(topic) = self.image.topic_by_name(name) else {
            let error = if topic_names::is_valid_name(name) {
                ErrorCode::UnknownTopicOrPartition
            } else {
                ErrorCode::InvalidTopicException
            };
            let operations = visible::TOPIC_OPERATIONS;
            self.topics.push(
                described
                    .with_error_code(error.code())
                    .with_topic_authorized_operations(operations),
            );
            return None;
        };

        let (partitions, rest) = self.describe_partitions(topic, first);
        self.remaining -= partitions.len();
        self.topics.push(
            described
                .with_topic_id(topic.id.0)
                .with_is_internal(topic_names::is_internal(name))
                .with_partitions(partitions)
                .with_topic_authorized_operations(visible::TOPIC_OPERATIONS),
        );
        rest
    }

    fn describe_partitions(
        &self,
        topic: &TopicImage,
        first: i32,
    ) -> (Vec<DescribeTopicPartitionsResponsePartition>, Option<i32>) {
        let mut rest = topic.partitions.range(first..);
        let described = rest
            .by_ref()
            .take(self.remaining)
            .map(|(number, state)| self.describe_partition(*number, state))
            .collect();
        (described, rest.next().map(|(number, _)| *number))
    }

    fn describe_partition(
        &self,
        number: i32,
        state: &PartitionState,
    ) -> DescribeTopicPartitionsResponsePartition {
        let leader = visible::visible_leader(self.image, state);
        DescribeTopicPartitionsResponsePartition::default()
            .with_partition_index(number)
            .with_leader_id(WireBrokerId(leader.map_or(-1, |leader| leader.0)))
            .with_leader_epoch(state.leader_epoch)
            .with_replica_nodes(visible::to_wire_ids(&state.replicas))
            .with_isr_nodes(visible::to_wire_ids(&state.isr))
            .with_eligible_leader_replicas(Some(visible::to_wire_ids(&state.elr)))
            .with_last_known_elr(Some(visible::to_wire_ids(&state.last_known_elr)))
            .with_offline_replicas(visible::offline_replicas(self.image, state))
    }
}
