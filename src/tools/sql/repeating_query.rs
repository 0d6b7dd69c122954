//! A query that repeats while the console shows its result.
//!
//! Invariants: it changes nothing. The pause between two runs is several times as long as a run, so
//! that a large topic is not read all the time. An error is shown with the last result, and the
//! query repeats.

use super::cell::{format_cell, to_number};
use super::decoding::SqlValueDecoder;
use super::system_tables::EventRowsFn;
use super::{QueryError, QueryProgress, RowSink, SqlQueryProgressHandle, SqlSession, ValueRef};
use kafkarium_tasks::WorkloadTasks;
use kafkarium_tasks::console::RunningSqlQuery;
use kafkarium_view::{CONSOLE_CLIENT_ID, SqlCell, SqlQueryState, SqlResult};
use parking_lot::{Condvar, Mutex};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};
use std::{io, thread};

/// The most rows of a result; a file can have more.
pub const ROWS_MAX: usize = 1_000;
/// A longer cell is cut, in characters.
const CELL_MAX: usize = 2_000;
/// The pause is this many times as long as the last run.
const PAUSE_FACTOR: u32 = 4;

#[derive(Debug, Default)]
struct RepeatingQueryLatestResult {
    result: Option<Arc<SqlResult>>,
    result_count: u64,
    /// The progress when the current run started; `None`: it pauses.
    progress_at_start: Option<QueryProgress>,
}

#[derive(Debug)]
struct RepeatingQuerySharedState {
    monitor: Arc<SqlQueryProgressHandle>,
    is_cancelled: Arc<AtomicBool>,
    results: Mutex<RepeatingQueryLatestResult>,
    wakeup: Condvar,
}

/// A read-only query that a thread repeats until this handle is dropped.
#[derive(Debug)]
pub struct RepeatingQuery {
    shared: Arc<RepeatingQuerySharedState>,
}

impl RepeatingQuery {
    /// Runs the query, and again after `interval` or later. Known schemas decode the records, and
    /// `event_source` returns the events.
    pub fn start(
        workload: &WorkloadTasks,
        sql: &str,
        interval: Duration,
        event_source: EventRowsFn,
    ) -> Box<dyn RunningSqlQuery> {
        let config = workload.connection_config(CONSOLE_CLIENT_ID);
        let schemas = workload.schemas();
        let is_cancelled = Arc::new(AtomicBool::new(false));
        let monitor = Arc::new(SqlQueryProgressHandle::new(Arc::clone(&is_cancelled)));
        let shared = Arc::new(RepeatingQuerySharedState {
            monitor,
            is_cancelled,
            results: Mutex::default(),
            wakeup: Condvar::new(),
        });

        let thread_shared = Arc::clone(&shared);
        let sql = sql.to_owned();
        let decoding = Arc::new(SqlValueDecoder::new(schemas));
        let run = move || {
            let opened =
                SqlSession::open(config, None, decoding, Arc::clone(&thread_shared.monitor));
            match opened {
                Ok(mut session) => {
                    session.set_event_source(event_source);
                    thread_shared.run(&mut session, &sql, interval);
                }
                Err(problem) => {
                    thread_shared.publish_result(SqlResult { problem, ..SqlResult::default() })
                }
            }
        };

        let thread = thread::Builder::new().name("sql".to_owned()).spawn(run);
        if let Err(error) = thread {
            shared.publish_result(SqlResult { problem: error.to_string(), ..SqlResult::default() });
        }
        Box::new(RepeatingQuery { shared })
    }
}

impl RunningSqlQuery for RepeatingQuery {
    fn state(&self) -> SqlQueryState {
        let results = self.shared.results.lock();
        let percent = results.progress_at_start.map(|before| {
            let now = self.shared.monitor.progress();
            QueryProgress { done: now.done - before.done, total: now.total - before.total, ..now }
                .percent()
        });
        SqlQueryState {
            result: results.result.clone(),
            result_count: results.result_count,
            percent,
        }
    }
}

impl Drop for RepeatingQuery {
    fn drop(&mut self) {
        self.shared.is_cancelled.store(true, Ordering::Release);
        // The thread has seen the flag before its pause, or is woken.
        drop(self.shared.results.lock());
        self.shared.wakeup.notify_all();
    }
}

impl RepeatingQuerySharedState {
    /// Runs the query and publishes its result, again and again until it is cancelled.
    fn run(&self, session: &mut SqlSession, sql: &str, interval: Duration) {
        while !self.is_cancelled() {
            let started = Instant::now();
            let not_json = self.monitor.checked_and_non_json_counts().1;
            self.results.lock().progress_at_start = Some(self.monitor.progress());

            let mut result = SqlResult::default();
            let problem = match session.run_read_only(sql, &mut result) {
                // The output fails only when the result has reached its limit of rows.
                Err(QueryError::Output(_)) | Ok(()) => String::new(),
                Err(error) => error.to_string(),
            };
            if self.is_cancelled() {
                return;
            }

            result.not_json = self.monitor.checked_and_non_json_counts().1 - not_json;
            if !problem.is_empty() {
                let last = self.results.lock().result.as_deref().cloned();
                result = SqlResult { problem, ..last.unwrap_or_default() };
            }
            self.publish_result(result);
            self.sleep_unless_cancelled(interval.max(started.elapsed() * PAUSE_FACTOR));
        }
    }

    fn is_cancelled(&self) -> bool {
        self.is_cancelled.load(Ordering::Acquire)
    }

    fn publish_result(&self, result: SqlResult) {
        let mut results = self.results.lock();
        results.result = Some(Arc::new(result));
        results.progress_at_start = None;
        results.result_count += 1;
    }

    fn sleep_unless_cancelled(&self, time: Duration) {
        self.wakeup.wait_while_for(&mut self.results.lock(), |_| !self.is_cancelled(), time);
    }
}

impl RowSink for SqlResult {
    fn begin(&mut self, columns: &[String]) -> io::Result<()> {
        *self = SqlResult { columns: columns.to_vec(), ..SqlResult::default() };
        Ok(())
    }

    fn write_row(&mut self, cells: &[ValueRef<'_>]) -> io::Result<()> {
        if self.rows.len() == ROWS_MAX {
            self.has_more = true;
            return Err(io::Error::other("there are too many rows to show"));
        }

        let to_cell = |cell: &ValueRef<'_>| {
            let mut text = format_cell(*cell);
            if let Some((end, _)) = text.char_indices().nth(CELL_MAX) {
                text.truncate(end);
                text.push('…');
            }
            SqlCell { text, number: to_number(*cell) }
        };
        self.rows.push(cells.iter().map(to_cell).collect());
        Ok(())
    }

    fn end(&mut self) -> io::Result<()> {
        Ok(())
    }

    fn on_records_written(&mut self, _: u64) {}
}
