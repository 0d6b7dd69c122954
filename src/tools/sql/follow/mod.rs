//! Continuous queries: a statement filters, changes and enriches every new record of a topic, and
//! writes the result to another topic, exactly once, with any number of processes.
//!
//! The topic is read as a consumer group (`processor`). One batch at a time is the table while
//! SQLite runs the statement, and compacted topics are tables that are kept up to date (`lookup`).
//!
//! Not here: state over time; `checks` refuses statements that need it.

mod checks;
mod lookup;
mod processor;

use super::context::{SqlInsertDestination, TopicRecordsOverride};
use super::statement::quote_identifier;
use super::{QueryError, SqlSession};
use kafkarium_admin::topic_copy;
use kafkarium_base::format::format_counted_noun;
use kafkarium_client::consumer::OffsetResetStrategy;
use kafkarium_client::producer::ProducerRecord;
use kafkarium_workload::any_consumer::new_member_id;
use lookup::CompactedTopicTable;
use processor::{SqlTransactionalProcessor, StreamQueryPollResult};
use rusqlite::{Batch, Statement};
use std::sync::Arc;
use std::time::{Duration, Instant};

/// How long an open transaction may take once the user ends the query.
const DRAIN_TIMEOUT: Duration = Duration::from_secs(10);
/// The pause before a restart.
const RESTART_BACKOFF: Duration = Duration::from_millis(200);

/// The progress of a continuous query.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct StreamQueryProgress {
    /// Records of the stream that were processed.
    pub read: u64,
    /// Records that were written.
    pub written: u64,
}

/// The stream that a continuous query reads, and its lookup tables.
struct StreamQueryPlan {
    stream: String,
    lookups: Vec<CompactedTopicTable>,
}

impl SqlSession {
    /// Runs a statement for every existing and new record, as a member of a group, until the
    /// session's [`SqlQueryProgressHandle`](crate::SqlQueryProgressHandle) ends it.
    /// `on_progress` gets the progress, and errors that led to a restart.
    ///
    /// # Errors
    /// If the statement needs state over time, or the error is permanent.
    pub fn run_continuous(
        &mut self,
        sql: &str,
        group: &str,
        reset: OffsetResetStrategy,
        on_progress: &mut dyn FnMut(StreamQueryProgress, Option<&str>),
    ) -> Result<StreamQueryProgress, QueryError> {
        let sql = &self.catalog.qualify_insert_targets(&self.db, sql)?;
        let mut plan = self.plan_continuous(sql)?;
        self.catalog.check_calculations(sql)?;
        self.shared.begin_statement(sql);
        self.shared.state.lock().source_topics = vec![plan.stream.clone()];
        let changed = self.catalog.compare_keys_as_text(sql);
        let mut statement = self.db.prepare(changed.as_deref().unwrap_or(sql))?;
        let transactional_id = format!("{group}-{}", new_member_id());

        let mut progress = StreamQueryProgress::default();
        while !self.shared.monitor.should_stop() {
            let mut processor = SqlTransactionalProcessor::open(
                &self.shared.config,
                &plan.stream,
                group,
                reset,
                &transactional_id,
            );
            let ended = self.process_until_stopped(
                &mut processor,
                &mut plan,
                &mut statement,
                &mut progress,
                on_progress,
            );

            self.shared.runtime.block_on(processor.leave_group());
            let with_count = |reason| {
                let written = format_counted_noun(progress.written, "record");
                QueryError::Query(format!("{reason}; this run has written {written}"))
            };
            if let Some(reason) = ended.map_err(with_count)? {
                on_progress(progress, Some(&reason));
                std::thread::sleep(RESTART_BACKOFF);
            }
        }
        Ok(progress)
    }

    /// Processes until the user ends it, or a restart is needed: then it returns why.
    fn process_until_stopped(
        &self,
        processor: &mut SqlTransactionalProcessor,
        plan: &mut StreamQueryPlan,
        statement: &mut Statement<'_>,
        progress: &mut StreamQueryProgress,
        on_progress: &mut dyn FnMut(StreamQueryProgress, Option<&str>),
    ) -> Result<Option<String>, String> {
        let mut leaving = None;
        let mut in_flight = 0;
        loop {
            if self.shared.monitor.should_stop() {
                let since = *leaving.get_or_insert_with(Instant::now);
                if !processor.has_open_transaction() || since.elapsed() > DRAIN_TIMEOUT {
                    return Ok(None);
                }
            }

            match self.shared.runtime.block_on(processor.poll())? {
                StreamQueryPollResult::Continue => {}
                StreamQueryPollResult::Committed(count) => {
                    progress.read += count as u64;
                    progress.written += in_flight;
                }
                StreamQueryPollResult::Restart(reason) => return Ok(Some(reason)),
            }
            self.shared.monitor.add_gaps(processor.take_gaps());
            on_progress(*progress, None);

            // After the user has ended the query, only the open transaction is completed.
            if leaving.is_some() {
                continue;
            }
            let batch = processor.next_batch();
            if batch.is_empty() {
                continue;
            }

            let records =
                batch.iter().map(|read| (read.partition.partition, read.record.clone())).collect();
            for lookup in &mut plan.lookups {
                lookup.apply_updates(&self.db, &self.shared)?;
            }
            let outputs = self.process_batch(&plan.stream, Arc::new(records), statement)?;
            in_flight = outputs.len() as u64;
            processor.write_results(&outputs)?;
        }
    }

    /// The results of the statement for some records.
    fn process_batch(
        &self,
        stream: &str,
        records: TopicRecordsOverride,
        statement: &mut Statement<'_>,
    ) -> Result<Vec<ProducerRecord>, String> {
        self.shared.reset_query_start();
        {
            let mut state = self.shared.state.lock();
            state.overrides.insert(stream.to_owned(), records);
            state.insert_target = SqlInsertDestination::Collected(Vec::new());
        }

        statement.raw_execute().map_err(|error| super::sqlite_error_message(&error))?;
        match std::mem::take(&mut self.shared.state.lock().insert_target) {
            SqlInsertDestination::Collected(records) => Ok(records),
            _ => Ok(Vec::new()),
        }
    }

    /// Finds the stream that a statement follows, and creates tables for its lookups.
    fn plan_continuous(&mut self, sql: &str) -> Result<StreamQueryPlan, QueryError> {
        let reject = |reason: String| Err(QueryError::Query(reason));
        let mut count = 0;
        let mut batch = Batch::new(&self.db, sql);
        while super::prepare_next_statement(&mut batch, &self.db, sql, &mut self.catalog)?.is_some()
        {
            count += 1;
        }
        if count != 1 {
            return reject("--follow takes one statement".to_owned());
        }

        let named = checks::referenced_tables(&mut self.db, sql)?;
        let is_topic = |name: &&String| self.catalog.is_topic_table(name);
        let is_single_insert = named.written.len() == 1 && !named.modifies_rows;
        let target = if is_single_insert { named.written.iter().find(is_topic) } else { None };
        let Some(target) = target else {
            return reject(
                "--follow takes an insert into a topic: insert into big_orders (key, value) \
                 select …"
                    .to_owned(),
            );
        };

        let topics: Vec<String> =
            named.read.iter().filter(is_topic).filter(|name| *name != target).cloned().collect();
        if named.read.contains(target) {
            return reject(format!(
                "{target} would be read and written, for ever: insert into another topic"
            ));
        }
        let stream = self.choose_stream(&topics, sql)?;

        let mut lookups = Vec::new();
        for name in topics.iter().filter(|name| *name != stream) {
            if !self.catalog.topic_tables().contains(name) {
                return reject(format!("{name} can be looked up only where no file has its name"));
            }
            self.db.execute_batch(&format!("drop table temp.{}", quote_identifier(name)))?;
            lookups.push(CompactedTopicTable::create_and_load(&self.db, &self.shared, name)?);
        }

        checks::validate_stateless(&self.db, sql)?;
        Ok(StreamQueryPlan { stream: stream.to_owned(), lookups })
    }

    /// The topic to follow among those that a statement reads: the only one that is not compacted.
    fn choose_stream<'a>(
        &mut self,
        topics: &'a [String],
        sql: &str,
    ) -> Result<&'a str, QueryError> {
        let settings = topic_copy::fetch_topic_configs(topics, self.catalog.transport())
            .map_err(QueryError::Query)?;
        let is_compacted = |name: &&String| {
            let own = settings
                .get(*name)
                .map(|settings| settings.overrides.as_slice())
                .unwrap_or_default();
            own.iter()
                .any(|setting| setting.key == "cleanup.policy" && setting.value.contains("compact"))
        };
        let streams: Vec<&String> = topics.iter().filter(|name| !is_compacted(name)).collect();

        match streams[..] {
            [stream] => Ok(stream),
            // If all topics are compacted, the first one after `from` is the stream.
            [] => match checks::first_source_table(topics, sql) {
                Some(stream) => Ok(stream),
                None => Err(QueryError::Query("--follow needs a topic to read".to_owned())),
            },
            [one, other, ..] => Err(QueryError::Query(format!(
                "{one} and {other} are streams, and joining them needs state over time: \
                 docs/reference/systems.md has the settings for Flink SQL. A topic with \
                 cleanup.policy=compact can be looked up"
            ))),
        }
    }
}
