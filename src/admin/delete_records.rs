//! `topic delete-records` and `topic empty`.
//!
//! Invariant: the first error is returned with the name of its partition. Records that other
//! leaders have deleted before it stay deleted, and the error names their partitions.

use super::{
    AdminError, TIMEOUT_MS, Transport, check_error, format_counted_noun, send_request, with_retries,
};
use kafka_protocol::messages::DeleteRecordsRequest;
use kafka_protocol::messages::delete_records_request::{
    DeleteRecordsPartition, DeleteRecordsTopic,
};
use kafka_protocol::messages::metadata_response::MetadataResponsePartition;
use kafkarium_client::DestinationBroker;
use kafkarium_client::metadata::to_topic_name;
use kafkarium_command::{PartitionArg, PartitionTarget, Reply};
use kafkarium_protocol::error::ErrorCode;
use kafkarium_protocol::ids::BrokerId;
use serde_json::json;
use std::collections::BTreeMap;

/// The offset in DeleteRecords that stands for the high watermark.
const HIGH_WATERMARK: i64 = -1;

/// The result of `topic delete-records`.
pub(super) struct TrimmedPartition {
    partition: PartitionArg,
    pub(super) log_start: i64,
}

impl From<TrimmedPartition> for Reply {
    fn from(TrimmedPartition { partition, log_start }: TrimmedPartition) -> Reply {
        let data = json!({"partition": partition.to_string(), "log_start_offset": log_start});
        Reply::success_with_data(format!("{partition} begins at offset {log_start} now."), data)
    }
}

/// The result of `topic empty`.
pub(super) struct EmptiedTopic {
    name: String,
    /// By the number of the partition.
    log_starts: BTreeMap<i32, i64>,
}

impl From<EmptiedTopic> for Reply {
    fn from(EmptiedTopic { name, log_starts }: EmptiedTopic) -> Reply {
        let partitions = log_starts
            .iter()
            .map(|(number, start)| json!({"partition": number, "log_start_offset": start}));
        let data = json!({"name": name, "partitions": Vec::from_iter(partitions)});
        let count = format_counted_noun(log_starts.len(), "partition");
        Reply::success_with_data(format!("Deleted the records of {name} in {count}."), data)
    }
}

/// Deletes the records of a partition below an offset, or all.
pub(super) fn delete_records(
    partition: &PartitionArg,
    before: Option<i64>,
    transport: &mut dyn Transport,
) -> Result<TrimmedPartition, AdminError> {
    let topic = super::topics::fetch_current_topic(&partition.topic, transport)?;
    let found = topic.partitions.iter().find(|part| part.partition_index == partition.partition);
    let found =
        found.ok_or_else(|| AdminError::new(format!("there is no partition {partition}")))?;

    let before = before.unwrap_or(HIGH_WATERMARK);
    let mut starts = BTreeMap::new();
    raise_log_starts(
        &partition.topic,
        std::slice::from_ref(found),
        before,
        &mut starts,
        transport,
    )?;
    Ok(TrimmedPartition { partition: partition.clone(), log_start: starts[&partition.partition] })
}

/// Deletes the records of all partitions of a topic.
pub(super) fn empty_topic(
    name: &str,
    transport: &mut dyn Transport,
) -> Result<EmptiedTopic, AdminError> {
    // An attempt can fail before it reaches the partitions that an earlier one has emptied.
    let mut log_starts = BTreeMap::new();
    let result = with_retries(transport, |transport| {
        let topic = super::topics::fetch_current_topic(name, transport)?;
        raise_log_starts(name, &topic.partitions, HIGH_WATERMARK, &mut log_starts, transport)
    });

    match result {
        Ok(()) => Ok(EmptiedTopic { name: name.to_owned(), log_starts }),
        Err(error) if log_starts.is_empty() => Err(error),
        Err(error) => {
            let emptied =
                Vec::from_iter(log_starts.keys().map(|number| format!("{name}-{number}")));
            let progress =
                format!("the deletion has stopped after emptying {}", emptied.join(", "));
            Err(error.with_progress(&progress, transport))
        }
    }
}

/// Deletes the records below an offset, and adds each new log start offset to `starts`, even if
/// another partition fails. Nothing is deleted if one of them has no leader.
fn raise_log_starts(
    topic: &str,
    partitions: &[MetadataResponsePartition],
    before: i64,
    starts: &mut BTreeMap<i32, i64>,
    transport: &mut dyn Transport,
) -> Result<(), AdminError> {
    let name_of = |number: i32| format!("{topic}-{number}");

    let mut by_leader: BTreeMap<BrokerId, Vec<DeleteRecordsPartition>> = BTreeMap::new();
    for partition in partitions {
        let number = partition.partition_index;
        if partition.leader_id.0 < 0 {
            return Err(AdminError::from_code(
                &name_of(number),
                ErrorCode::LeaderNotAvailable,
                None,
            ));
        }
        let requested =
            DeleteRecordsPartition::default().with_partition_index(number).with_offset(before);
        by_leader.entry(BrokerId(partition.leader_id.0)).or_default().push(requested);
    }

    for (leader, partitions) in by_leader {
        let requested = DeleteRecordsTopic::default()
            .with_name(to_topic_name(topic))
            .with_partitions(partitions);
        let request = DeleteRecordsRequest::default()
            .with_timeout_ms(TIMEOUT_MS)
            .with_topics(vec![requested]);
        let response =
            send_request!(transport, DestinationBroker::Broker(leader), DeleteRecords, request)?;

        let results = response.topics.iter().flat_map(|topic| &topic.partitions);
        let deleted = results.clone().filter(|result| result.error_code == ErrorCode::None.code());
        starts.extend(deleted.map(|result| (result.partition_index, result.low_watermark)));

        for result in results {
            // The response has no message.
            let is_compacted = result.error_code == ErrorCode::PolicyViolation.code();
            let reason = is_compacted.then(|| "its cleanup.policy does not include delete".into());
            check_error(&name_of(result.partition_index), result.error_code, reason.as_ref())?;
        }
    }

    match partitions.iter().find(|partition| !starts.contains_key(&partition.partition_index)) {
        Some(missing) => {
            Err(AdminError::new(format!("the response lacks {}", name_of(missing.partition_index))))
        }
        None => Ok(()),
    }
}

/// Fails if the name of a partition is also that of a topic, or if that is unknown.
pub(super) fn refuse_ambiguous(
    target: &PartitionTarget,
    transport: &mut dyn Transport,
) -> Result<(), AdminError> {
    if target.is_explicit || !transport.reports_changes() {
        return Ok(());
    }
    match super::lookup::topic_exists(&target.partition.to_string(), transport) {
        Ok(true) => Err(AdminError::new(target.ambiguity_error())),
        Ok(false) => Ok(()),
        // A user who may not describe that topic cannot mean it.
        Err(error) if error.code == Some(ErrorCode::TopicAuthorizationFailed) => Ok(()),
        // With the number of the partition, the name can be too long for a topic.
        Err(error) if error.code == Some(ErrorCode::InvalidTopicException) => Ok(()),
        Err(error) => Err(error),
    }
}
