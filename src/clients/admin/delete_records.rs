//! `topic delete-records` and `topic empty`.
//!
//! Invariant: the first error is returned with the name of its partition. Records that other
//! leaders have deleted before it stay deleted, and the error names their partitions. No retry
//! deletes records that were written since the command began: it deletes up to the high watermarks
//! that it has read first.

use super::{
    AdminError, AdminOutcome, TIMEOUT_MS, TopicEffect, Transport, check_change_error,
    format_counted_noun, topics, unpack_response, with_retries,
};
use kafka_protocol::messages::delete_records_request::{
    DeleteRecordsPartition, DeleteRecordsTopic,
};
use kafka_protocol::messages::metadata_response::MetadataResponseTopic;
use kafka_protocol::messages::{DeleteRecordsRequest, DeleteRecordsResponse};
use kafkarium_client::metadata::to_topic_name;
use kafkarium_command::{PartitionArg, PartitionTarget, Reply};
use kafkarium_protocol::codec::{Request, Response};
use kafkarium_protocol::error::ErrorCode;
use kafkarium_protocol::ids::{BrokerId, TopicId};
use kafkarium_protocol::requests::LATEST_TIMESTAMP;
use serde_json::json;
use std::collections::{BTreeMap, BTreeSet};

/// The offset in DeleteRecords that stands for the high watermark.
const HIGH_WATERMARK: i64 = -1;

/// The result of `topic delete-records`.
pub(super) struct TrimmedPartition {
    partition: PartitionArg,
    log_start: i64,
}

impl From<TrimmedPartition> for AdminOutcome {
    fn from(trimmed: TrimmedPartition) -> AdminOutcome {
        let topic = trimmed.partition.topic.clone();
        let log_starts = BTreeMap::from([(trimmed.partition.partition, trimmed.log_start)]);
        AdminOutcome::with_effect(TopicEffect::RecordsDeleted { topic, log_starts }, trimmed)
    }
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

impl From<EmptiedTopic> for AdminOutcome {
    fn from(emptied: EmptiedTopic) -> AdminOutcome {
        let topic = emptied.name.clone();
        let log_starts = emptied.log_starts.clone();
        AdminOutcome::with_effect(TopicEffect::RecordsDeleted { topic, log_starts }, emptied)
    }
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
    let mut deletion = RecordDeletion::new(&partition.topic, before.unwrap_or(HIGH_WATERMARK));
    with_retries(transport, |transport| {
        let mut topic = topics::fetch_current_topic(&partition.topic, transport)?;
        topic.partitions.retain(|part| part.partition_index == partition.partition);
        if topic.partitions.is_empty() {
            return Err(AdminError::new(format!("there is no partition {partition}")));
        }
        deletion.attempt(&topic, transport)
    })?;

    let log_start = deletion.log_starts[&partition.partition];
    Ok(TrimmedPartition { partition: partition.clone(), log_start })
}

/// Deletes the records of all partitions of a topic.
pub(super) fn empty_topic(
    name: &str,
    transport: &mut dyn Transport,
) -> Result<EmptiedTopic, AdminError> {
    let mut deletion = RecordDeletion::new(name, HIGH_WATERMARK);
    let result = with_retries(transport, |transport| {
        deletion.attempt(&topics::fetch_current_topic(name, transport)?, transport)
    });

    let log_starts = deletion.log_starts;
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

/// The deletion of the records below an offset, over all of its attempts.
struct RecordDeletion<'a> {
    topic: &'a str,
    before: i64,
    /// The new log start offset of each partition that is done.
    log_starts: BTreeMap<i32, i64>,
    /// The partitions whose leader may have deleted records without confirming it.
    unconfirmed: BTreeSet<i32>,
    /// The high watermarks that it has read first, and the id of their topic.
    ends: BTreeMap<i32, i64>,
    topic_id: Option<TopicId>,
}

impl RecordDeletion<'_> {
    fn new(topic: &str, before: i64) -> RecordDeletion<'_> {
        RecordDeletion {
            topic,
            before,
            log_starts: BTreeMap::new(),
            unconfirmed: BTreeSet::new(),
            ends: BTreeMap::new(),
            topic_id: None,
        }
    }

    fn name_of(&self, number: i32) -> String {
        format!("{}-{number}", self.topic)
    }

    /// Deletes records in the partitions that are not done. Nothing is deleted if one of them has
    /// no leader.
    fn attempt(
        &mut self,
        topic: &MetadataResponseTopic,
        transport: &mut dyn Transport,
    ) -> Result<(), AdminError> {
        let id = TopicId(topic.topic_id);
        if *self.topic_id.get_or_insert(id) != id {
            let reason =
                format!("another topic has the name {} now, and keeps its records", self.topic);
            return Err(AdminError::new(reason));
        }

        if self.before == HIGH_WATERMARK {
            self.read_ends(topic, transport)?;
        }

        let mut by_leader: BTreeMap<BrokerId, Vec<i32>> = BTreeMap::new();
        for partition in &topic.partitions {
            let number = partition.partition_index;
            if self.log_starts.contains_key(&number) {
                continue;
            }
            if partition.leader_id.0 < 0 {
                let name = self.name_of(number);
                return Err(AdminError::from_code(&name, ErrorCode::LeaderNotAvailable, None));
            }
            by_leader.entry(BrokerId(partition.leader_id.0)).or_default().push(number);
        }

        let requests = by_leader.iter().map(|(leader, numbers)| (*leader, self.request(numbers)));
        let mut first_error = None;
        for (leader, result) in transport.send_all(requests.collect(), has_error) {
            let result =
                unpack_response!(DeleteRecords, result.map_err(AdminError::unanswered_change));
            for &number in &by_leader[&leader] {
                let response = result.as_ref().map_err(AdminError::clone);
                match response.and_then(|response| self.find_log_start(response, number)) {
                    Ok(log_start) => _ = self.log_starts.insert(number, log_start),
                    Err(error) => {
                        self.unconfirmed.extend(error.may_have_changed.then_some(number));
                        first_error.get_or_insert(error);
                    }
                }
            }
        }

        let Some(error) = first_error else { return Ok(()) };
        Err(AdminError { may_have_changed: !self.unconfirmed.is_empty(), ..error })
    }

    /// Reads the high watermarks that are not known yet, and fails unless all are.
    fn read_ends(
        &mut self,
        topic: &MetadataResponseTopic,
        transport: &mut dyn Transport,
    ) -> Result<(), AdminError> {
        let mut unread = topic.clone();
        unread.partitions.retain(|partition| !self.ends.contains_key(&partition.partition_index));
        let listed = topics::list_offsets(&unread, LATEST_TIMESTAMP, transport);
        self.ends.extend(&listed.offsets);

        for partition in &unread.partitions {
            let name = self.name_of(partition.partition_index);
            if partition.leader_id.0 < 0 {
                return Err(AdminError::from_code(&name, ErrorCode::LeaderNotAvailable, None));
            }
            listed.require(
                partition.partition_index,
                &format!("{name} has no leader that answers"),
            )?;
        }
        Ok(())
    }

    fn request(&self, numbers: &[i32]) -> Request {
        let partitions = numbers.iter().map(|number| {
            let before = self.ends.get(number).copied().unwrap_or(self.before);
            DeleteRecordsPartition::default().with_partition_index(*number).with_offset(before)
        });
        let topic = DeleteRecordsTopic::default()
            .with_name(to_topic_name(self.topic))
            .with_partitions(partitions.collect());
        Request::DeleteRecords(
            DeleteRecordsRequest::default().with_timeout_ms(TIMEOUT_MS).with_topics(vec![topic]),
        )
    }

    /// The new log start offset of a partition in a response, or its error.
    fn find_log_start(
        &self,
        response: &DeleteRecordsResponse,
        number: i32,
    ) -> Result<i64, AdminError> {
        let name = self.name_of(number);
        let mut results = response.topics.iter().flat_map(|topic| &topic.partitions);
        let Some(result) = results.find(|result| result.partition_index == number) else {
            return Err(AdminError::new(format!("the response lacks {name}")));
        };

        // The high watermark of a new leader can be below that of its predecessor for a moment.
        let code = ErrorCode::from_code(result.error_code);
        if code == ErrorCode::OffsetOutOfRange && self.ends.contains_key(&number) {
            return Err(AdminError::new_retriable(format!("{name}: {code}")));
        }

        // The response has no message.
        let is_compacted = result.error_code == ErrorCode::PolicyViolation.code();
        let reason = is_compacted.then(|| "its cleanup.policy does not include delete".into());
        check_change_error(&name, result.error_code, reason.as_ref())?;
        Ok(result.low_watermark)
    }
}

fn has_error(response: &Response) -> bool {
    let Response::DeleteRecords(response) = response else { return true };
    response.topics.iter().flat_map(|topic| &topic.partitions).any(|one| one.error_code != 0)
}

/// Fails if the name of a partition is also that of a topic, or if that is unknown.
pub(super) fn refuse_ambiguous(
    target: &PartitionTarget,
    transport: &mut dyn Transport,
) -> Result<(), AdminError> {
    if target.is_explicit {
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
