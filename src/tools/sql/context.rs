//! The state that the tables and functions of a session share: the offsets at which a statement
//! sees each topic, the topics that it has stored for joins, and the records that it inserts.

use super::decoding::{DecodedSqlValue, SqlValueDecoder};
use super::held_records::HeldRecords;
use super::json_index::JsonIndexCache;
use super::monitor::SqlQueryProgressHandle;
use super::range::TopicScanRange;
use super::spool::SqlJoinTopicCache;
use super::topic_reader::{PartitionOffsetRanges, TopicScanReader};
use super::writer::{self, InsertWriter};
use kafkarium_admin::{Transport, topic_copy};
use kafkarium_client::metadata::TopicPartition;
use kafkarium_client::producer::ProducerRecord;
use kafkarium_net::config::ConnectionConfig;
use kafkarium_net::tcp_transport::TcpTransport;
use kafkarium_net::wall_ms;
use kafkarium_protocol::records::Record;
use kafkarium_schemas::wire;
use kafkarium_tasks::retention_guard::RetentionGuard;
use parking_lot::Mutex;
use rusqlite::types::ValueRef;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicI64, Ordering};
use tokio::runtime::Handle;

/// Records that replace those of a topic, each with its partition.
pub(super) type TopicRecordsOverride = Arc<Vec<(i32, Record)>>;

/// Where inserted records go.
#[derive(Debug, Default)]
pub(super) enum SqlInsertDestination {
    /// Nothing was inserted yet.
    #[default]
    Empty,
    /// To the cluster, in transactions of their own.
    Cluster(InsertWriter),
    /// To the caller of the statement.
    Collected(Vec<ProducerRecord>),
}

/// The state of the running statement.
#[derive(Debug, Default)]
pub(super) struct RunningSqlStatementState {
    /// Where the partitions of each topic begin and end for the query.
    offset_bounds: BTreeMap<String, PartitionOffsetRanges>,
    spools: BTreeMap<String, Arc<Mutex<SqlJoinTopicCache>>>,
    /// Topics of which a query sees these records alone.
    pub overrides: BTreeMap<String, TopicRecordsOverride>,
    /// The fields of `value` that the statement reads, if it does not need the rest.
    pub projected_fields: Option<Vec<String>>,
    pub insert_target: SqlInsertDestination,
    /// Why the statement may not insert into a topic, if it may not.
    pub insert_refusal: Option<String>,
    /// Whether the inserts into all topics are held, and not only those into one with a schema.
    pub holds_inserts: bool,
    /// Inserted records that [`SqlContext::commit_inserts`] writes.
    pub held: Option<HeldRecords>,
    /// Whether a row may be older than the retention of its topic.
    pub allows_old_records: bool,
    /// The topics that the statement reads; empty if it reads another table too.
    pub source_topics: Vec<String>,
    /// The guard of each topic that the statement has given a timestamp, if one applies.
    retention_guards: BTreeMap<String, Option<RetentionGuard>>,
    /// Whether a row for a topic has arrived since the last commit.
    is_inserting: bool,
    /// Records that were inserted so far.
    inserted: u64,
}

/// The state that the tables and functions of a session share.
#[derive(Debug)]
pub(super) struct SqlContext {
    pub config: ConnectionConfig,
    pub runtime: Handle,
    pub decoder: Arc<SqlValueDecoder>,
    pub monitor: Arc<SqlQueryProgressHandle>,
    reads_json: AtomicBool,
    pub json_indexes: Arc<Mutex<JsonIndexCache>>,
    now_ms: AtomicI64,
    pub state: Mutex<RunningSqlStatementState>,
}

impl SqlContext {
    pub(super) fn new(
        config: ConnectionConfig,
        runtime: Handle,
        decoder: Arc<SqlValueDecoder>,
        monitor: Arc<SqlQueryProgressHandle>,
    ) -> SqlContext {
        SqlContext {
            config,
            runtime,
            decoder,
            monitor,
            reads_json: AtomicBool::new(false),
            json_indexes: Arc::default(),
            now_ms: AtomicI64::new(0),
            state: Mutex::default(),
        }
    }

    /// The moment at which the query began, in milliseconds since 1970.
    pub(super) fn query_start_ms(&self) -> i64 {
        self.now_ms.load(Ordering::Relaxed)
    }

    /// Counts a value for the monitor, as JSON or as one that `->` and `->>` cannot read, if the
    /// query reads fields.
    pub(super) fn count_value_format(&self, value: &DecodedSqlValue<'_>) {
        if !self.reads_json.load(Ordering::Relaxed) {
            return;
        }

        let (is_json, bytes) = match value {
            DecodedSqlValue::Null => (true, &[][..]),
            DecodedSqlValue::Text(text) => {
                (self.json_indexes.lock().is_json(text), text.as_bytes())
            }
            DecodedSqlValue::Blob(bytes) => (false, *bytes),
        };

        if !is_json && wire::split_schema_id(bytes).is_some() {
            self.monitor.count_undecoded_value();
        }
        self.monitor.count_json_check(is_json);
    }

    pub(super) fn reset_query_start(&self) {
        self.now_ms.store(wall_ms(), Ordering::Relaxed);
    }

    /// Prepares another statement.
    pub(super) fn begin_statement(&self, sql: &str) {
        self.reset_query_start();
        let reads_json = ["->", "json_each", "json_tree"]
            .iter()
            .any(|name| sql.to_ascii_lowercase().contains(name));
        self.reads_json.store(reads_json, Ordering::Relaxed);

        let mut state = self.state.lock();
        state.spools.clear();
        state.projected_fields = None;
        state.retention_guards.clear();
        state.insert_target = SqlInsertDestination::Empty;
    }

    pub(super) fn set_offset_bounds(
        &self,
        ends: impl Iterator<Item = (TopicPartition, (i64, i64))>,
    ) {
        let mut state = self.state.lock();
        for (partition, ends) in ends {
            state.offset_bounds.entry(partition.topic.clone()).or_default().insert(partition, ends);
        }
    }

    pub(super) fn offset_bounds(&self, topic: &str) -> PartitionOffsetRanges {
        self.state.lock().offset_bounds.get(topic).cloned().unwrap_or_default()
    }

    /// About how many records a topic has.
    pub(super) fn row_estimate(&self, topic: &str) -> i64 {
        self.offset_bounds(topic).values().map(|(first, end)| end - first).sum()
    }

    pub(super) fn records_override(&self, topic: &str) -> Option<TopicRecordsOverride> {
        self.state.lock().overrides.get(topic).cloned()
    }

    /// Starts to read a topic within a range.
    pub(super) fn open_reader(&self, topic: &str, range: &TopicScanRange) -> TopicScanReader {
        TopicScanReader::open(
            &self.runtime,
            self.config.clone(),
            &self.offset_bounds(topic),
            range,
            &self.monitor,
        )
    }

    /// The full topic, stored to be read repeatedly.
    pub(super) fn cache_topic_for_join(
        &self,
        topic: &str,
    ) -> Result<Arc<Mutex<SqlJoinTopicCache>>, String> {
        if let Some(spool) = self.state.lock().spools.get(topic) {
            return Ok(Arc::clone(spool));
        }

        let spool = SqlJoinTopicCache::from_reader(
            topic,
            self.open_reader(topic, &TopicScanRange::default()),
            &self.decoder,
        )?;
        let spool = Arc::new(Mutex::new(spool));
        self.state.lock().spools.insert(topic.to_owned(), Arc::clone(&spool));
        Ok(spool)
    }

    /// Checks and encodes a row that is inserted into a topic, and queues its record.
    pub(super) fn insert_row(&self, topic: &str, cells: &[ValueRef<'_>]) -> Result<(), String> {
        self.state.lock().is_inserting = true;
        let mut record = writer::row_to_record(topic, cells)?;
        self.decoder.encode(&mut record, cells)?;
        if writer::has_timestamp(cells) {
            self.check_retention(&record)?;
        }
        self.enqueue_insert(record)
    }

    /// Fails if the topic of a record would soon delete it, and keeps less than its source.
    fn check_retention(&self, record: &ProducerRecord) -> Result<(), String> {
        let mut state = self.state.lock();
        if state.allows_old_records {
            return Ok(());
        }
        if !state.retention_guards.contains_key(&record.topic) {
            let guard = self.fetch_retention_guard(&record.topic, &state.source_topics);
            state.retention_guards.insert(record.topic.clone(), guard);
        }

        match &state.retention_guards[&record.topic] {
            Some(guard) => guard.check(record.timestamp_ms, self.query_start_ms()),
            None => Ok(()),
        }
    }

    /// The guard for rows from these topics. `None` also if the settings cannot be read.
    fn fetch_retention_guard(&self, topic: &str, sources: &[String]) -> Option<RetentionGuard> {
        let mut transport =
            TcpTransport::from_config(self.config.clone()).ok()?.with_failover_timeout();
        // While ZooKeeper is down, the request would block a thread of the broker.
        if transport.may_use_zookeeper() {
            return None;
        }

        let mut names = vec![topic.to_owned()];
        names.extend(sources.iter().filter(|source| *source != topic).cloned());
        let settings = topic_copy::fetch_readable_configs(&names, &mut transport).ok()?;
        let guard = RetentionGuard::for_topic(topic, settings.get(topic)?)?;

        let applies = sources.is_empty()
            || sources.iter().any(|source| guard.applies_to_source(settings.get(source)));
        applies.then_some(guard)
    }

    /// Queues an inserted record for writing.
    fn enqueue_insert(&self, mut record: ProducerRecord) -> Result<(), String> {
        if self.config.is_read_only {
            return Err("the cluster is read-only: its entry in clusters.toml has read-only = \
                        true"
                .to_owned());
        }

        let partitions = i32::try_from(self.offset_bounds(&record.topic).len()).unwrap_or(i32::MAX);
        let refuses_text = self.decoder.refuses_text(&record.topic);
        let mut state = self.state.lock();
        if let Some(reason) = &state.insert_refusal {
            return Err(format!("nothing is inserted into {}: {reason}", record.topic));
        }
        writer::assign_partition(&mut record, partitions, state.inserted)?;
        state.inserted += 1;

        // A later row may be refused, and nothing must be written then. The caller that collects
        // records writes all of them or none.
        let is_collected = matches!(state.insert_target, SqlInsertDestination::Collected(_));
        if (refuses_text || state.holds_inserts) && !is_collected {
            let held = state.held.take().map_or_else(HeldRecords::new, Ok)?;
            return state.held.insert(held).push(record);
        }
        drop(state);
        self.write_record(record)
    }

    fn write_record(&self, record: ProducerRecord) -> Result<(), String> {
        let mut state = self.state.lock();
        if matches!(state.insert_target, SqlInsertDestination::Empty) {
            state.insert_target = SqlInsertDestination::Cluster(InsertWriter::open(
                &self.runtime,
                self.config.clone(),
            ));
        }
        let is_taken = match &mut state.insert_target {
            SqlInsertDestination::Cluster(writer) => writer.enqueue(record),
            SqlInsertDestination::Collected(records) => {
                records.push(record);
                true
            }
            SqlInsertDestination::Empty => true,
        };
        drop(state);

        // A writer that has failed returns the reason.
        if is_taken { Ok(()) } else { self.commit_inserts().map(drop) }
    }

    /// Waits until all inserted records are committed, and returns how many there were.
    pub(super) fn commit_inserts(&self) -> Result<Option<u64>, String> {
        let held = self.state.lock().held.take();
        if let Some(held) = held {
            held.release(|record| self.write_record(record))?;
        }

        self.state.lock().is_inserting = false;
        match std::mem::take(&mut self.state.lock().insert_target) {
            SqlInsertDestination::Empty | SqlInsertDestination::Collected(_) => Ok(None),
            SqlInsertDestination::Cluster(writer) => writer.finish(&self.runtime).map(Some),
        }
    }

    /// Drops the uncommitted records of a statement that has failed. If it has inserted into a
    /// topic, it returns the end of a sentence about the committed ones.
    pub(super) fn abandon_inserts(&self) -> Option<String> {
        let mut state = self.state.lock();
        let was_inserting = std::mem::take(&mut state.is_inserting);
        let target = std::mem::take(&mut state.insert_target);
        drop(state);

        let SqlInsertDestination::Cluster(writer) = target else {
            return was_inserting.then(|| "no record is written".to_owned());
        };
        Some(match writer.abandon(&self.runtime) {
            Ok(0) => "no record is written".to_owned(),
            Ok(1) => "1 record was written".to_owned(),
            Ok(written) => format!("{written} records were written"),
            Err(reason) => reason,
        })
    }
}
