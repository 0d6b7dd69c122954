//! [`RetentionGuard`]: keeps `produce`, `copy` and the inserts of `sql` from writing records that
//! their topic would delete at its next check of the retention.

use kafkarium_admin::topic_copy::TopicConfigs;
use kafkarium_command::quote_word;
use kafkarium_command::time::TimeArg;
use kafkarium_command::values::format_duration_arg;
use std::time::Duration;

/// Checks the timestamps that a command takes from its input, for one topic.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RetentionGuard {
    topic: String,
    retention_ms: i64,
    /// The options that name the topic's cluster in a command, each after a space.
    cluster_options: String,
}

impl RetentionGuard {
    /// The guard of a topic. `None` if the topic deletes no record by the timestamp that it was
    /// sent with.
    pub fn for_topic(topic: &str, settings: &TopicConfigs) -> Option<RetentionGuard> {
        if settings.uses_append_time {
            return None;
        }
        let retention_ms = settings.retention_ms?;
        Some(RetentionGuard {
            topic: topic.to_owned(),
            retention_ms,
            cluster_options: String::new(),
        })
    }

    /// The same guard, whose error names the cluster with these options.
    pub fn with_cluster_options(self, options: &str) -> RetentionGuard {
        RetentionGuard { cluster_options: format!(" {options}"), ..self }
    }

    /// Whether it applies to records from a topic with these settings. It does not if that topic
    /// deletes them as soon, or if its settings cannot be read.
    pub fn applies_to_source(&self, source: Option<&TopicConfigs>) -> bool {
        source.is_some_and(|source| source.retention_ms.is_none_or(|ms| ms > self.retention_ms))
    }

    /// Checks a record's timestamp at a time, both in milliseconds since 1970.
    ///
    /// # Errors
    /// If the record is older than the retention. The text names the ways to write it.
    pub fn check(&self, timestamp_ms: i64, now_ms: i64) -> Result<(), String> {
        // A negative timestamp means that there is none.
        if timestamp_ms < 0 || now_ms - timestamp_ms <= self.retention_ms {
            return Ok(());
        }

        let RetentionGuard { topic, retention_ms, cluster_options } = self;
        Err(format!(
            "a record is from {}, and {topic} keeps records for {}, so it would soon be deleted: \
             `kafkarium topics alter {} --set retention.ms=-1{cluster_options}` keeps it, and \
             --yes writes it anyway",
            TimeArg::Timestamp(timestamp_ms),
            format_retention(*retention_ms),
            quote_word(topic)
        ))
    }
}

/// `7days (retention.ms)`.
pub fn format_retention(retention_ms: i64) -> String {
    let retention = Duration::from_millis(retention_ms.unsigned_abs());
    format!("{} (retention.ms)", format_duration_arg(retention))
}
