//! The outcomes of jobs as text and JSON. They are the same on every host.

use super::produce::WrittenPartition;
use super::{
    ConsumeJob, JobFailure, JobOutcome, ProduceJob, ProduceProgress, RecordSink, RecordSource,
};
use crate::commands::format_auto_created;
use kafkarium_base::format::format_counted_noun;
use kafkarium_client::producer::DeliveryError;
use kafkarium_command::limits::REPLY_BYTES;
use kafkarium_command::values::format_duration_arg;
use kafkarium_command::{DisplayRecord, PartialResult, Reply, ReplyData};
use kafkarium_protocol::error::ErrorCode;
use kafkarium_view::{PartitionName, RecordPosition};
use serde_json::{Value, json};
use std::fmt::Write;

/// The most partitions that a sentence names.
const NAMED_PARTITIONS_MAX: usize = 10;

impl JobFailure {
    /// The cause for people, without the topic.
    pub fn to_text(&self) -> String {
        match self {
            JobFailure::Interrupted => "interrupted".to_owned(),
            JobFailure::TimedOut(timeout) => {
                format!("not finished in {}", format_duration_arg(*timeout))
            }
            JobFailure::External(reason) | JobFailure::Gap(reason) => reason.clone(),
            JobFailure::Delivery(failed) => failed.error.to_string(),
            JobFailure::UnknownTopic => "there is no such topic".to_owned(),
            JobFailure::Consumer(error) => error.message.clone(),
            JobFailure::NoLeader => "no leader answers".to_owned(),
            JobFailure::NoCoordinator(group) => {
                format!("no coordinator of {group} answers (COORDINATOR_NOT_AVAILABLE)")
            }
            JobFailure::Rebalancing(group) => {
                format!("{group} still waits for its other members (REBALANCE_IN_PROGRESS)")
            }
            JobFailure::NoAssignment(group) => format!("{group} has assigned no partition yet"),
            JobFailure::SinkFull => {
                format!("{}: use --max, or `kafkarium consume`", REPLY_BYTES.refusal())
            }
        }
    }

    fn to_reply(&self, reason: String, partial: Option<PartialResult>) -> Reply {
        let is_timeout = matches!(self, JobFailure::TimedOut(_));
        Reply::Failed {
            reason,
            exit_code: if is_timeout { Reply::TIMED_OUT } else { Reply::FAILED },
            error_code: self.code(),
            partial: partial.map(Box::new),
        }
    }
}

/// The end of a sentence about how far a job has got; empty without partitions.
fn format_unfinished(topic: &str, partitions: &[i32]) -> String {
    if partitions.is_empty() {
        return String::new();
    }
    let named = partitions.iter().take(NAMED_PARTITIONS_MAX);
    let names = Vec::from_iter(named.map(|partition| format!("{topic}-{partition}"))).join(", ");
    match partitions.len().saturating_sub(NAMED_PARTITIONS_MAX) {
        0 => format!(", but could not finish {names}"),
        more => format!(", but could not finish {names} and {more} more"),
    }
}

fn in_parentheses(detail: Option<&str>) -> String {
    detail.map(|detail| format!(" ({detail})")).unwrap_or_default()
}

impl ProduceProgress {
    fn to_text(&self, topic: &str) -> String {
        match (self.written, self.partitions.first_key_value()) {
            (1, Some((partition, WrittenPartition { last_offset: Some(offset), .. }))) => {
                format!("Sent 1 record to {topic}-{partition} at offset {offset}")
            }
            (1, Some((partition, _))) => format!("Sent 1 record to {topic}-{partition}"),
            (count, _) => {
                let partitions = format_counted_noun(self.partitions.len(), "partition");
                format!("Sent {count} records to {partitions} of {topic}")
            }
        }
    }

    fn to_json(&self, topic: &str) -> Value {
        let partitions = self.partitions.iter().map(|(partition, written)| {
            json!({
                "topic": topic, "partition": partition,
                "records": written.records, "last_offset": written.last_offset,
            })
        });
        json!({ "records": self.written, "partitions": Value::from_iter(partitions) })
    }
}

/// The record that a reply of `produce` reports; of several, the last one of a partition. `None`
/// after a failure, and with `acks=0`.
pub fn sent_record_of(reply: &Reply) -> Option<RecordPosition> {
    let Reply::Done { data, .. } = reply else { return None };
    let written = data["partitions"].as_array()?.last()?;
    let number = i32::try_from(written["partition"].as_i64()?).ok()?;

    Some(RecordPosition {
        partition: PartitionName::new(written["topic"].as_str()?, number),
        offset: written["last_offset"].as_i64()?,
    })
}

impl<S: RecordSource> ProduceJob<S> {
    /// The reply of the command. `last_error` is that of the driver's connections.
    pub fn to_reply(&self, last_error: Option<&str>) -> Reply {
        let topic = self.topic();
        let progress = self.progress();
        let (partitions, failure) = match self.outcome() {
            Some(JobOutcome::Complete | JobOutcome::AtLimit) => {
                let sent = progress.to_text(topic);
                let text = if self.is_new_topic {
                    format!("{sent}. {}", format_auto_created(topic))
                } else {
                    sent
                };
                return Reply::success_with_data(text, progress.to_json(topic));
            }
            Some(JobOutcome::Incomplete { partitions, cause }) => (partitions.as_slice(), cause),
            None => (&[][..], &JobFailure::Interrupted),
        };

        let is_unanswered = match failure {
            JobFailure::Delivery(failed) => failed.error == DeliveryError::TimedOut(None),
            _ => false,
        };
        let cause = match failure {
            JobFailure::TimedOut(timeout) => {
                let detail = in_parentheses(last_error.or(self.last_error().map(ErrorCode::name)));
                format!("{topic}: not acknowledged in {}{detail}", format_duration_arg(*timeout))
            }
            _ if is_unanswered => {
                format!("{topic}: {}{}", failure.to_text(), in_parentheses(last_error))
            }
            _ => format!("{topic}: {}", failure.to_text()),
        };

        // The error explains everything if all records have got it.
        if progress.written == 0 && !is_unanswered && *failure != JobFailure::Interrupted {
            return failure.to_reply(cause, None);
        }

        let written = match self.source.total() {
            Some(total) => {
                format!("{} of {}", progress.written, format_counted_noun(total, "record"))
            }
            None => format_counted_noun(progress.written, "record"),
        };
        let reason = format!("{cause}; wrote {written}{}", format_unfinished(topic, partitions));
        let partial = PartialResult {
            text: String::new(),
            data: progress.to_json(topic).into(),
            cause,
            missing_partitions: partitions.to_vec(),
        };
        failure.to_reply(reason, Some(partial))
    }
}

impl<K: RecordSink> ConsumeJob<K> {
    /// The reply of the command, with the `records` that its sink has kept. `last_error` is that
    /// of the driver's connections.
    pub fn to_reply(&self, records: Vec<DisplayRecord>, last_error: Option<&str>) -> Reply {
        let topic = self.topic();
        let (partitions, failure) = match self.outcome() {
            Some(JobOutcome::Complete | JobOutcome::AtLimit) => {
                let text = if records.is_empty() {
                    "no records".to_owned()
                } else {
                    format_records(topic, &records)
                };
                return Reply::success_with_records(text, records).with_warnings(self.warnings());
            }
            Some(JobOutcome::Incomplete { partitions, cause }) => (partitions.as_slice(), cause),
            None => (&[][..], &JobFailure::Interrupted),
        };

        let text = failure.to_text();
        let cause = match failure {
            JobFailure::UnknownTopic => format!("there is no topic {topic}"),
            JobFailure::Gap(_) => text,
            JobFailure::Consumer(_) if self.has_stalled => text,
            JobFailure::Consumer(error) if error.resource.as_deref() == Some(topic) => text,
            _ => format!("{topic}: {text}"),
        };

        let (has_progress, detail) = match failure {
            JobFailure::NoLeader => (true, last_error),
            JobFailure::Interrupted | JobFailure::TimedOut(_) | JobFailure::Gap(_) => (true, None),
            _ if self.has_stalled => (true, None),
            JobFailure::SinkFull => (false, None),
            _ => (self.selected_count() > 0, None),
        };
        if !has_progress {
            return failure.to_reply(cause, None);
        }

        let read = format_counted_noun(self.selected_count(), "record");
        let unfinished = match failure {
            JobFailure::Gap(_) => String::new(),
            _ => format_unfinished(topic, partitions),
        };
        let detail = detail.map(|error| format!(". Last error: {error}")).unwrap_or_default();
        let reason = format!("{cause}; read {read}{unfinished}{detail}");

        // Lessons compare the cause, so it leaves out what differs between runs.
        let cause = match failure {
            JobFailure::Gap(_) => format!("{topic}: records were deleted during the read"),
            _ if self.has_stalled => format!("{topic}: {}", JobFailure::NoLeader.to_text()),
            _ => cause,
        };
        let partial = PartialResult {
            text: format_records(topic, &records),
            data: ReplyData::from_records(records),
            cause,
            missing_partitions: partitions.to_vec(),
        };
        failure.to_reply(reason, Some(partial))
    }
}

/// A line for each record.
fn format_records(topic: &str, records: &[DisplayRecord]) -> String {
    let mut text = String::new();
    for record in records {
        if !text.is_empty() {
            text.push('\n');
        }
        write!(text, "{topic}-{}@{} ", record.partition, record.offset).expect("a string grows");
        if let Some(key) = &record.key {
            text.extend([key, "  "]);
        }
        text.push_str(record.value.as_deref().unwrap_or("(tombstone)"));
    }
    text
}
