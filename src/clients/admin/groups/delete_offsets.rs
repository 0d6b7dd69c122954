//! `group delete-offsets`: a group forgets one topic (KIP-496, and KIP-932 for share groups).

use super::{GroupOffsets, describe, find_coordinator, to_group_id};
use crate::{AdminError, Transport, check_change_error, send_change, with_retries};
use kafka_protocol::messages::delete_share_group_offsets_request::DeleteShareGroupOffsetsRequestTopic;
use kafka_protocol::messages::offset_delete_request::{
    OffsetDeleteRequestPartition, OffsetDeleteRequestTopic,
};
use kafka_protocol::messages::{DeleteShareGroupOffsetsRequest, OffsetDeleteRequest};
use kafkarium_base::format::format_counted_noun;
use kafkarium_base::groups::SHARE_GROUP_TYPE;
use kafkarium_client::DestinationBroker;
use kafkarium_client::metadata::to_topic_name;
use kafkarium_command::Reply;
use kafkarium_protocol::error::ErrorCode;
use serde_json::json;

/// The offsets that the command deletes, and its result.
pub(super) struct TopicOffsets<'a> {
    group: &'a str,
    is_share: bool,
    topic: &'a str,
    partitions: Vec<i32>,
}

/// Deletes the offsets of a group in a topic. It is an error if there are none.
pub(super) fn delete_offsets<'a>(
    group: &'a str,
    topic: &'a str,
    transport: &mut dyn Transport,
) -> Result<TopicOffsets<'a>, AdminError> {
    let offsets =
        with_retries(transport, |transport| TopicOffsets::fetch(group, topic, transport))?;
    if offsets.partitions.is_empty() {
        let reason = format!("{group} has committed no offsets for {topic}");
        return Err(AdminError::from_code_and_reason(ErrorCode::UnknownTopicOrPartition, reason));
    }

    with_retries(transport, |transport| offsets.delete(transport))?;
    Ok(offsets)
}

impl<'a> TopicOffsets<'a> {
    fn fetch(
        group: &'a str,
        topic: &'a str,
        transport: &mut dyn Transport,
    ) -> Result<TopicOffsets<'a>, AdminError> {
        let coordinator = find_coordinator(group, transport)?;
        let is_share = describe::describe_group(group, coordinator, transport)?.protocol_type
            == SHARE_GROUP_TYPE;

        let offsets = GroupOffsets::fetch(group, is_share, coordinator, transport)?;
        let of_topic = offsets.partitions().filter(|(name, _)| name == topic);
        Ok(TopicOffsets {
            group,
            is_share,
            topic,
            partitions: of_topic.map(|(_, number)| *number).collect(),
        })
    }

    fn delete(&self, transport: &mut dyn Transport) -> Result<(), AdminError> {
        let to = DestinationBroker::Broker(find_coordinator(self.group, transport)?);
        let group_id = to_group_id(self.group);
        let name = to_topic_name(self.topic);

        if self.is_share {
            let topic = DeleteShareGroupOffsetsRequestTopic::default().with_topic_name(name);
            let request = DeleteShareGroupOffsetsRequest::default()
                .with_group_id(group_id)
                .with_topics(vec![topic]);
            let response = send_change!(transport, to, DeleteShareGroupOffsets, request)?;
            check_change_error(self.group, response.error_code, response.error_message.as_ref())?;
            return response.responses.iter().try_for_each(|topic| {
                check_change_error(self.topic, topic.error_code, topic.error_message.as_ref())
            });
        }

        let partition =
            |number: &i32| OffsetDeleteRequestPartition::default().with_partition_index(*number);
        let topic = OffsetDeleteRequestTopic::default()
            .with_name(name)
            .with_partitions(self.partitions.iter().map(partition).collect());
        let request =
            OffsetDeleteRequest::default().with_group_id(group_id).with_topics(vec![topic]);
        let response = send_change!(transport, to, OffsetDelete, request)?;
        check_change_error(self.group, response.error_code, None)?;
        let mut results = response.topics.iter().flat_map(|topic| &topic.partitions);
        results.try_for_each(|partition| check_change_error(self.topic, partition.error_code, None))
    }
}

impl From<TopicOffsets<'_>> for Reply {
    fn from(TopicOffsets { group, topic, partitions, .. }: TopicOffsets<'_>) -> Reply {
        let count = format_counted_noun(partitions.len(), "partition");
        Reply::success_with_data(
            format!("The offsets of {group} in {count} of {topic} are deleted."),
            json!({"group": group, "topic": topic, "partitions": partitions}),
        )
    }
}
