//! Writes and reads records of a [`Cluster`], without a Kafka client.

use crate::{Cluster, Error, on_own_thread};
use kafkarium_command::{DisplayRecord, RawRecordFields};
use kafkarium_view::record_access::{
    RecordAccessError, RecordPosition, RecordQuery, RecordToProduce,
};
use std::time::Duration;

/// How long [`Cluster::consume`] waits for partitions without a leader.
const CONSUME_TIMEOUT: Duration = Duration::from_secs(10);

/// A record for [`Cluster::produce`]. A text converts to a record with that value.
///
/// ```
/// # use kafkarium_kit::NewRecord;
/// let order = NewRecord::new(r#"{"total": 120}"#).key("alice").header("source", "web");
/// ```
#[derive(Debug, Clone, PartialEq, Eq)]
#[must_use]
pub struct NewRecord(RecordToProduce);

/// A record that was read.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct Record {
    /// The number of its partition.
    pub partition: i32,
    /// Its offset in that partition.
    pub offset: i64,
    /// Milliseconds since 1970 UTC.
    pub timestamp_ms: i64,
    /// The key as text: JSON if it has a schema of the cluster's registry, and `\xNN` for bytes
    /// that are not UTF-8.
    pub key: Option<String>,
    /// The value as text, like the key; `None` for a tombstone.
    pub value: Option<String>,
    /// The key's bytes in the log.
    pub key_bytes: Option<Vec<u8>>,
    /// The value's bytes in the log.
    pub value_bytes: Option<Vec<u8>>,
    /// Names and values as text, in their order.
    pub headers: Vec<(String, String)>,
    /// The same headers with their bytes in the log; `None` for a null value.
    pub header_bytes: Vec<(String, Option<Vec<u8>>)>,
}

impl NewRecord {
    /// A record with this value, and without a key.
    pub fn new(value: impl Into<Vec<u8>>) -> NewRecord {
        let fields = RawRecordFields { value: Some(value.into()), ..RawRecordFields::default() };
        NewRecord(RecordToProduce { fields, ..RecordToProduce::default() })
    }

    /// A record without a value, which deletes its key in a compacted topic.
    pub fn tombstone(key: impl Into<Vec<u8>>) -> NewRecord {
        NewRecord(RecordToProduce::default()).key(key)
    }

    /// Sets the key.
    pub fn key(mut self, key: impl Into<Vec<u8>>) -> NewRecord {
        self.0.fields.key = Some(key.into());
        self
    }

    /// Adds a header.
    pub fn header(mut self, name: impl Into<String>, value: impl Into<Vec<u8>>) -> NewRecord {
        self.0.fields.headers.push((name.into(), Some(value.into())));
        self
    }

    /// Sets the partition. By default the key chooses it, as in Kafka's Java client.
    pub fn partition(mut self, partition: i32) -> NewRecord {
        self.0.partition = Some(partition);
        self
    }

    /// Sets the timestamp, in milliseconds since 1970 UTC. The default is now.
    pub fn timestamp_ms(mut self, timestamp_ms: i64) -> NewRecord {
        self.0.timestamp_ms = Some(timestamp_ms);
        self
    }
}

impl From<&str> for NewRecord {
    fn from(value: &str) -> NewRecord {
        NewRecord::new(value)
    }
}

impl From<String> for NewRecord {
    fn from(value: String) -> NewRecord {
        NewRecord::new(value)
    }
}

impl Record {
    fn from_display(record: DisplayRecord) -> Record {
        let RawRecordFields { key: key_bytes, value: value_bytes, headers: header_bytes } =
            record.original_bytes();
        let DisplayRecord { partition, offset, timestamp_ms, key, value, headers, .. } = record;
        Record {
            partition,
            offset,
            timestamp_ms,
            key,
            value,
            key_bytes,
            value_bytes,
            headers,
            header_bytes,
        }
    }
}

impl Cluster {
    /// Writes up to 100,000 records with `acks=all`, and returns the position of each:
    /// `kafka.produce("orders", ["tea", "coffee"])`.
    ///
    /// # Errors
    /// [`Error::Refused`] if a broker rejects a record, and [`Error::TimedOut`] after 30 seconds.
    /// Other records may be written.
    pub fn produce(
        &self,
        topic: &str,
        records: impl IntoIterator<Item = impl Into<NewRecord>>,
    ) -> Result<Vec<RecordPosition>, Error> {
        let records = records.into_iter().map(|record| record.into().0).collect();
        let written = on_own_thread(|| self.running_cluster().api.produce_records(topic, records));
        self.flag_if_error(written.map_err(|error| to_error(format!("produce {topic}"), &error)))
    }

    /// Reads the committed records of a topic that match a condition, ordered by partition and
    /// offset.
    ///
    /// `condition` is a filter as for `kafkarium consume --where`: `"value.total > 100"`. An empty
    /// one matches every record.
    ///
    /// # Errors
    /// [`Error::Refused`] if there is no such topic, the condition is invalid, or more than 100,000
    /// records or 64 MiB match. [`Error::TimedOut`] if a partition has no leader for 10 seconds.
    pub fn consume(&self, topic: &str, condition: &str) -> Result<Vec<Record>, Error> {
        self.wait_for_records(topic, condition, 0, CONSUME_TIMEOUT)
    }

    /// Waits until at least `count` committed records match, also for the topic itself. Returns all
    /// that match, as [`Cluster::consume`] does.
    ///
    /// # Errors
    /// [`Error::TimedOut`] with the number of matching records after `within`, and
    /// [`Error::Refused`] as for [`Cluster::consume`].
    pub fn wait_for_records(
        &self,
        topic: &str,
        condition: &str,
        count: usize,
        within: Duration,
    ) -> Result<Vec<Record>, Error> {
        let query = RecordQuery {
            topic: topic.to_owned(),
            condition: condition.to_owned(),
            count,
            timeout: within,
        };
        let read = on_own_thread(|| self.running_cluster().api.consume_records(query));
        let records =
            self.flag_if_error(read.map_err(|error| to_error(format!("consume {topic}"), &error)))?;
        Ok(records.into_iter().map(Record::from_display).collect())
    }
}

fn to_error(line: String, error: &RecordAccessError) -> Error {
    let reason = error.to_string();
    match error {
        RecordAccessError::TimedOut(_) => Error::TimedOut { line, reason },
        RecordAccessError::Refused(_) | RecordAccessError::Unsupported => {
            Error::Refused { line, reason }
        }
    }
}
