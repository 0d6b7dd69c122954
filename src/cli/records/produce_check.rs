//! Checks all records of a `produce` before the first one is written.
//!
//! A `produce` that a guard refuses is run again with other options, and a line of `--init` that
//! fails runs again at the next start. Their first records would be there twice.
//!
//! Not here: the format, schema and size of a record, which its source checks (`format`).

use super::produce_guards::RecordGuards;
use super::produce_input::ShellRecordSource;
use crate::cli::exit::{CliError, CliResult};
use crate::cli::remote::name_hints::unknown_partition;
use kafkarium_admin::{configs, topic_copy};
use kafkarium_client::producer::OutgoingRecord;
use kafkarium_net::config::ConnectionConfig;
use kafkarium_net::tcp_transport::TcpTransport;
use kafkarium_net::wall_ms;
use kafkarium_workload::job::{NextRecord, RecordSource};
use std::time::Duration;

/// The pause while the thread that reads the input has nothing yet.
const INPUT_POLL_INTERVAL: Duration = Duration::from_millis(1);

/// What the brokers demand of the records of a topic, as far as it is known.
struct TopicRules<'a> {
    topic: &'a str,
    /// 0: the topic is still being created.
    partition_count: usize,
    is_compacted: bool,
    /// How far a timestamp may be in the past, and in the future, in milliseconds.
    before_max_ms: Option<i64>,
    after_max_ms: Option<i64>,
}

impl<'a> TopicRules<'a> {
    fn fetch(topic: &'a str, config: &ConnectionConfig) -> Result<TopicRules<'a>, CliError> {
        let transport = TcpTransport::from_config(config.clone()).map_err(CliError::internal)?;
        let transport = &mut transport.with_failover_timeout();
        let topics = topic_copy::describe_cluster(transport).map_err(CliError::failed)?.topics;
        let settings = topic_copy::fetch_topic_configs(&[topic.to_owned()], transport);
        let settings = settings.unwrap_or_default().remove(topic).unwrap_or_default();

        let mut time_limit = |key| {
            if settings.uses_append_time {
                return None;
            }
            configs::fetch_topic_number(topic, key, transport)
        };
        Ok(TopicRules {
            topic,
            partition_count: topics.get(topic).map_or(0, |known| known.leaders.len()),
            is_compacted: settings.is_compacted,
            before_max_ms: time_limit("message.timestamp.before.max.ms"),
            after_max_ms: time_limit("message.timestamp.after.max.ms"),
        })
    }

    /// Fails with the reason for which the brokers would refuse a record.
    fn check(&self, record: &OutgoingRecord, now_ms: i64) -> Result<(), String> {
        let TopicRules { topic, partition_count, .. } = *self;
        if let Some(number) = record.partition
            && (1..=number.unsigned_abs() as usize).contains(&partition_count)
        {
            return Err(unknown_partition(topic, number, partition_count));
        }
        if self.is_compacted && record.key.is_none() {
            return Err(format!("it has no key, and {topic} is compacted"));
        }

        // A negative timestamp means that there is none.
        let ahead_ms = if record.timestamp_ms < 0 { 0 } else { record.timestamp_ms - now_ms };
        for (limit_ms, distance_ms, side) in
            [(self.before_max_ms, -ahead_ms, "before"), (self.after_max_ms, ahead_ms, "after")]
        {
            if limit_ms.is_some_and(|limit_ms| distance_ms > limit_ms) {
                return Err(format!(
                    "its timestamp is beyond the message.timestamp.{side}.max.ms of {topic}"
                ));
            }
        }
        Ok(())
    }
}

/// Takes all records of a source, and passes each to `check`, with the present time in milliseconds
/// since 1970.
fn take_all(
    mut source: ShellRecordSource,
    check: impl Fn(&OutgoingRecord, i64) -> Result<(), String>,
) -> Result<(), String> {
    let mut number = 0_u64;
    loop {
        let now_ms = wall_ms();
        match source.next_record(now_ms)? {
            NextRecord::Ready(record) => {
                number += 1;
                check(&record, now_ms).map_err(|reason| format!("record {number}: {reason}"))?;
            }
            NextRecord::Pending => std::thread::sleep(INPUT_POLL_INTERVAL),
            NextRecord::End => return Ok(()),
        }
    }
}

fn nothing_written(reason: &str) -> CliError {
    CliError::failed(format!("{reason}; no record is written"))
}

/// Fails if any record of a source could not be written to a topic.
pub(super) fn check_writable(
    source: ShellRecordSource,
    topic: &str,
    config: &ConnectionConfig,
) -> CliResult {
    let rules = TopicRules::fetch(topic, config)?;
    take_all(source, |record, now_ms| rules.check(record, now_ms))
        .map_err(|reason| nothing_written(&reason))
}

/// Fails if the guards of a source refuse one of its records. An invalid line only ends the check,
/// because the records before it are written.
pub(super) fn check_guards(source: ShellRecordSource, guards: &RecordGuards) -> CliResult {
    match take_all(source, |_, _| Ok(())) {
        Err(reason) if guards.has_refused() => Err(nothing_written(&reason)),
        _ => Ok(()),
    }
}
