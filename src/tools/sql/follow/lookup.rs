//! A compacted topic as a table with the latest value of each key, which follows the topic.
//!
//! Not here: earlier values. A record is joined with the table in its present state.

use super::super::context::SqlContext;
use super::super::decoding::{self, KeyOrValue};
use super::super::monitor::SqlQueryProgressHandle;
use super::super::range::TopicScanRange;
use super::super::statement::{quote_identifier, sqlite_error_message};
use super::super::topic_reader::PartitionOffsetRanges;
use kafkarium_client::consumer::{ConsumerOptions, ConsumerRecord, StartOffset};
use kafkarium_net::config::ConnectionConfig;
use kafkarium_protocol::records::Record;
use kafkarium_tasks::transfer::reader::PartitionReader;
use rusqlite::{Connection, ToSql, params};
use std::sync::Arc;
use tokio::sync::mpsc;
use tokio::task::AbortHandle;

/// The most fetch responses that are buffered.
const CHANNEL_CAPACITY: usize = 4;

/// A table with the latest value of each key of a compacted topic.
#[derive(Debug)]
pub(crate) struct CompactedTopicTable {
    topic: String,
    updates: mpsc::Receiver<Result<Vec<ConsumerRecord>, String>>,
    task: AbortHandle,
}

impl Drop for CompactedTopicTable {
    fn drop(&mut self) {
        self.task.abort();
    }
}

/// Sends the records that follow `ends`, until an error occurs or the receiver is dropped.
async fn follow_topic_updates(
    config: ConnectionConfig,
    ends: PartitionOffsetRanges,
    updates: mpsc::Sender<Result<Vec<ConsumerRecord>, String>>,
    monitor: Arc<SqlQueryProgressHandle>,
) {
    let options = ConsumerOptions {
        read_committed: true,
        follows: true,
        reports_gaps: true,
        ..ConsumerOptions::default()
    };
    let mut reader = PartitionReader::new(options, config);
    for (partition, (_, end)) in ends {
        reader.consumer().assign(partition, StartOffset::Offset(end), -1);
    }

    loop {
        let result = reader.step().await.map(|gaps| monitor.add_gaps(gaps));
        let records = reader.consumer().take_records();
        let update = match result {
            Err(failure) => Err(failure.to_text()),
            Ok(()) if records.is_empty() => continue,
            Ok(()) => Ok(records),
        };

        let is_over = update.is_err();
        if updates.send(update).await.is_err() || is_over {
            return;
        }
    }
}

impl CompactedTopicTable {
    /// Creates the table, and fills it with the existing records.
    ///
    /// # Errors
    /// If the topic cannot be read.
    pub(crate) fn create_and_load(
        db: &Connection,
        shared: &SqlContext,
        topic: &str,
    ) -> Result<CompactedTopicTable, String> {
        let columns = "partition integer, offset integer, timestamp integer, key text primary \
                       key, value text, headers text, topic text";
        let make = format!("create temp table {} ({columns})", quote_identifier(topic));
        db.execute_batch(&make).map_err(|error| sqlite_error_message(&error))?;

        // The task starts at the offsets at which the reader below ends.
        let (sender, updates) = mpsc::channel(CHANNEL_CAPACITY);
        let task = shared
            .runtime
            .spawn(follow_topic_updates(
                shared.config.clone(),
                shared.offset_bounds(topic),
                sender,
                Arc::clone(&shared.monitor),
            ))
            .abort_handle();
        let lookup = CompactedTopicTable { topic: topic.to_owned(), updates, task };

        let mut reader = shared.open_reader(topic, &TopicScanRange::default());
        while let Some((partition, records)) = reader.next_records()? {
            for record in &records {
                lookup.upsert(db, shared, partition, record)?;
            }
        }
        Ok(lookup)
    }

    /// Applies new records.
    ///
    /// # Errors
    /// If the topic cannot be read any more.
    pub(crate) fn apply_updates(
        &mut self,
        db: &Connection,
        shared: &SqlContext,
    ) -> Result<(), String> {
        while let Ok(updates) = self.updates.try_recv() {
            for ConsumerRecord { partition, record, .. } in updates? {
                self.upsert(db, shared, partition.partition, &record)?;
            }
        }
        Ok(())
    }

    /// Replaces the row of a record's key, or deletes it for a tombstone.
    fn upsert(
        &self,
        db: &Connection,
        shared: &SqlContext,
        partition: i32,
        record: &Record,
    ) -> Result<(), String> {
        let run = |sql: &str, row: &[&dyn ToSql]| {
            let changed = db.prepare_cached(sql).and_then(|mut statement| statement.execute(row));
            changed.map(drop).map_err(|error| sqlite_error_message(&error))
        };

        let table = quote_identifier(&self.topic);
        let key = shared.decoder.decode_part(&self.topic, KeyOrValue::Key, record)?;
        if record.value.is_none() {
            return run(&format!("delete from temp.{table} where key = ?1"), params![key]);
        }

        let value = shared.decoder.decode_part(&self.topic, KeyOrValue::Value, record)?;
        let headers = decoding::headers_to_json(&record.headers);
        let row =
            params![partition, record.offset, record.timestamp, key, value, headers, self.topic];
        run(&format!("replace into temp.{table} values (?1, ?2, ?3, ?4, ?5, ?6, ?7)"), row)
    }
}
