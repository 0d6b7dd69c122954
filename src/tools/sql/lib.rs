//! SQL on topics: SQLite reads a topic from the cluster, as a table, while a query runs.
//!
//! `catalog.rs` creates the tables that a statement names, and `context.rs` has the state that they
//! share. `json_operators.rs` evaluates `->` and `->>`, and `projection.rs` finds the fields that a
//! statement reads. `writer.rs` writes inserted rows to topics, and `held_records.rs` keeps those
//! that have to wait. `unsaved_changes.rs` and `text_cells.rs` refuse statements that would succeed
//! without an effect, or with a wrong result.
//!
//! SQLite blocks and a client does not, so a query runs on a thread of its caller, and the
//! [`SqlSession`] has another thread for its clients.
//!
//! Invariants: a query sees each topic as it was when the query started, and only records of
//! committed transactions. Data that is read ahead, kept for a join or waiting to be written is
//! bounded or in a file. Values are passed to SQLite as values, so the content of a record is never
//! parsed as SQL.
//!
//! Not here: the output of results.
#![deny(unsafe_code)]
// Only the pure core bans clocks, threads and hash tables.
#![allow(clippy::disallowed_types, clippy::disallowed_methods)]

mod catalog;
pub mod cell;
mod context;
mod csv_table;
pub mod decoding;
pub mod follow;
mod functions;
mod held_records;
mod hints;
mod joins;
mod json_each;
mod json_index;
mod json_operators;
mod key_comparisons;
mod math;
mod monitor;
mod name_clashes;
mod projection;
mod range;
pub mod repeating_query;
mod spool;
mod statement;
mod system_tables;
mod system_vtab;
mod table;
mod text_cells;
mod topic_reader;
mod unsaved_changes;
mod writer;

pub use monitor::{QueryProgress, SqlQueryProgressHandle};
pub use rusqlite::types::ValueRef;

use catalog::TableCatalog;
use context::SqlContext;
use decoding::SqlValueDecoder;
use joins::SqlTemporaryTopicTables;
use kafkarium_net::config::ConnectionConfig;
use kafkarium_net::tcp_transport::TcpTransport;
use rusqlite::config::DbConfig;
use rusqlite::fallible_iterator::FallibleIterator;
use rusqlite::vtab::Module;
use rusqlite::{Batch, Connection, Statement};
use statement::{count_rollbacks, sqlite_error_message, tokenize};
use std::io;
use std::panic::AssertUnwindSafe;
use std::path::Path;
use std::sync::Arc;
use system_tables::EventRowsFn;
use system_vtab::SystemTableCache;
use table::TopicVirtualTable;
use tokio::runtime::Runtime;

/// A topic as a module of SQLite.
const TOPIC_MODULE: Module<TopicVirtualTable> = Module::update_module();

/// Why an insert is refused before a `rollback`.
const ROLLBACK_REFUSAL: &str = "a rollback follows, which cannot take back the records of a topic";

/// Receives the rows of a result.
pub trait RowSink {
    /// A result with these columns begins.
    ///
    /// # Errors
    /// If it cannot be shown.
    fn begin(&mut self, columns: &[String]) -> io::Result<()>;

    /// A row of it.
    ///
    /// # Errors
    /// If it cannot be shown.
    fn write_row(&mut self, cells: &[ValueRef<'_>]) -> io::Result<()>;

    /// Ends a result.
    ///
    /// # Errors
    /// If it cannot be shown.
    fn end(&mut self) -> io::Result<()>;

    /// Reports how many records were written to topics.
    fn on_records_written(&mut self, records: u64);
}

/// Why a query failed.
#[derive(Debug, thiserror::Error)]
pub enum QueryError {
    /// A message about the query, a file or the cluster.
    #[error("{0}")]
    Query(String),
    /// No broker returns the topics, for this reason.
    #[error("{0}")]
    Unreachable(String),
    /// Its result cannot be shown.
    #[error(transparent)]
    Output(#[from] io::Error),
}

impl From<String> for QueryError {
    fn from(reason: String) -> QueryError {
        QueryError::Query(reason)
    }
}

impl From<rusqlite::Error> for QueryError {
    fn from(error: rusqlite::Error) -> QueryError {
        let message = sqlite_error_message(&error);
        QueryError::Query(if message.contains("malformed JSON") {
            format!(
                "{message}: not every value is JSON. Add `where json_valid(value)`, or write \
                 value->>'FIELD', which gives null for others"
            )
        } else {
            message
        })
    }
}

/// A database with the topics of a cluster.
pub struct SqlSession {
    catalog: TableCatalog,
    db: Connection,
    shared: Arc<SqlContext>,
    system_tables: Arc<SystemTableCache>,
    /// Why no statement may insert into a topic, if none may.
    insert_refusal: Option<String>,
    /// Whether the database is a file that outlasts the session.
    has_file: bool,
    // Dropped last: the other fields have tasks on it.
    _runtime: Runtime,
}

impl SqlSession {
    /// Opens a database in a file, or in a temporary one. It sends no request to the cluster yet.
    ///
    /// # Errors
    /// If the file is no database, or cannot be opened.
    pub fn open(
        config: ConnectionConfig,
        file: Option<&Path>,
        decoder: Arc<SqlValueDecoder>,
        monitor: Arc<SqlQueryProgressHandle>,
    ) -> Result<SqlSession, String> {
        let failed = |error: io::Error| error.to_string();
        let runtime = tokio::runtime::Builder::new_multi_thread()
            .worker_threads(1)
            .enable_all()
            .build()
            .map_err(failed)?;
        let transport =
            TcpTransport::from_config(config.clone()).map_err(failed)?.with_failover_timeout();
        let system_tables = Arc::new(SystemTableCache::new(config.clone(), Arc::clone(&monitor)));
        let shared = Arc::new(SqlContext::new(config, runtime.handle().clone(), decoder, monitor));

        let open = || {
            let db = Connection::open(file.unwrap_or(Path::new("")))?;
            // Otherwise a misspelt "column" becomes text.
            db.set_db_config(DbConfig::SQLITE_DBCONFIG_DQS_DML, false)?;
            db.set_db_config(DbConfig::SQLITE_DBCONFIG_DQS_DDL, false)?;

            math::register(&db)?;
            db.create_module(c"topic", &TOPIC_MODULE, Some(AssertUnwindSafe(Arc::clone(&shared))))?;
            functions::register(&db, &shared)?;
            json_operators::register(&db, &shared.json_indexes)?;
            json_each::register(&db)?;
            system_vtab::register(&db, &system_tables)?;

            // Fails at once if it is no database.
            db.query_row("select count(*) from sqlite_schema", [], |_| Ok(()))?;
            Ok(db)
        };
        let db = open().map_err(|error: rusqlite::Error| match file {
            Some(file) => format!("{}: {}", file.display(), sqlite_error_message(&error)),
            None => sqlite_error_message(&error),
        })?;

        Ok(SqlSession {
            catalog: TableCatalog::new(transport, Arc::clone(&shared)),
            db,
            shared,
            system_tables,
            insert_refusal: None,
            has_file: file.is_some(),
            _runtime: runtime,
        })
    }

    /// Sets the source of the table `kafkarium_facts`.
    pub fn set_event_source(&mut self, event_source: EventRowsFn) {
        self.system_tables.set_event_source(event_source);
    }

    /// Makes every insert into a topic fail with a reason, before it writes.
    pub fn refuse_inserts(&mut self, reason: String) {
        self.insert_refusal = Some(reason);
    }

    /// Writes inserted records only after the last statement has succeeded, unless the statements
    /// read their topics.
    pub fn hold_inserts(&mut self) {
        self.shared.state.lock().holds_inserts = true;
    }

    /// Lets inserts write rows that are older than the retention of their topic.
    pub fn allow_old_records(&mut self) {
        self.shared.state.lock().allows_old_records = true;
    }

    /// [`SqlSession::run`] for the only statements of a session.
    ///
    /// # Errors
    /// Also, before any statement runs, if a change is neither saved nor read by a later one.
    pub fn run_script(&mut self, sql: &str, rows: &mut dyn RowSink) -> Result<(), QueryError> {
        let sql = &self.catalog.qualify_insert_targets(&self.db, sql)?;
        for warning in
            unsaved_changes::check_changes(sql, &self.db, self.has_file, &mut self.catalog)?
        {
            self.shared.monitor.warn(warning);
        }
        self.run_if_allowed(sql, rows, |_| true)
    }

    /// Runs statements one after another and shows their results. Its [`SqlQueryProgressHandle`]
    /// can end it early, with a partial result.
    ///
    /// # Errors
    /// Why the first one that failed did.
    pub fn run(&mut self, sql: &str, rows: &mut dyn RowSink) -> Result<(), QueryError> {
        let sql = &self.catalog.qualify_insert_targets(&self.db, sql)?;
        self.run_if_allowed(sql, rows, |_| true)
    }

    /// The same, but it refuses statements that change something.
    ///
    /// # Errors
    /// Why the first one that failed did.
    pub(crate) fn run_read_only(
        &mut self,
        sql: &str,
        rows: &mut dyn RowSink,
    ) -> Result<(), QueryError> {
        self.run_if_allowed(sql, rows, |statement| statement.readonly())
    }

    /// Runs the statements in turn, and commits the inserts of each. Stops at the first one that
    /// fails or that `may_run` refuses, and after a cancellation.
    fn run_if_allowed(
        &mut self,
        sql: &str,
        rows: &mut dyn RowSink,
        may_run: fn(&Statement<'_>) -> bool,
    ) -> Result<(), QueryError> {
        let mut batch = Batch::new(&self.db, sql);
        let mut rollbacks_left = count_rollbacks(sql);
        // An earlier run that has failed may have left some.
        self.shared.state.lock().held = None;

        while !self.shared.monitor.is_result_partial() {
            self.system_tables.clear();
            let Some(mut statement) =
                prepare_next_statement(&mut batch, &self.db, sql, &mut self.catalog)?
            else {
                break;
            };
            if !may_run(&statement) {
                return Err(QueryError::Query(
                    "this query is read-only: `kafkarium sql` writes to topics and tables"
                        .to_owned(),
                ));
            }

            self.shared.begin_statement(sql);
            self.catalog.refresh_offsets().map_err(QueryError::Query)?;
            let mut text = statement.expanded_sql().unwrap_or_default();
            self.catalog.check_calculations(&text)?;
            if let Some(changed) = self.catalog.compare_keys_as_text(&text) {
                statement = self.db.prepare(&changed)?;
                text = changed;
            }
            if !statement.readonly() {
                self.shared.state.lock().source_topics =
                    self.catalog.source_topics(&self.db, &text)?;
            }

            rollbacks_left = rollbacks_left.saturating_sub(count_rollbacks(&text));
            let rollback_refusal = (rollbacks_left > 0).then(|| ROLLBACK_REFUSAL.to_owned());
            self.shared.state.lock().insert_refusal =
                self.insert_refusal.clone().or(rollback_refusal);
            self.shared.state.lock().projected_fields =
                projection::projected_fields(&self.db, &text)?;
            let mut materialized = SqlTemporaryTopicTables::materialize_for_statement(
                &self.db,
                &self.shared,
                self.catalog.topic_tables(),
                &text,
            )?;

            let is_read_only = statement.readonly();
            let mut result = execute(statement, rows);
            let gaps = self.shared.monitor.take_gaps();
            materialized.restore_virtual_tables(&self.db)?;
            if result.is_err() {
                // Uncommitted records must not be committed later.
                let written = self.shared.abandon_inserts();
                if let (Err(QueryError::Query(reason)), Some(written)) = (&mut result, written) {
                    *reason += &format!("; {written}");
                }
            }

            // A closed pipe is no failure only for statements that do nothing but print.
            if let Err(QueryError::Output(error)) = &result
                && (!is_read_only || has_write(&mut batch, &self.db, sql, &mut self.catalog)?)
            {
                return Err(QueryError::Query(format!(
                    "the output has failed before a statement that writes had run: {error}"
                )));
            }
            result?;

            if !self.may_hold_longer(sql) {
                self.commit_inserts(rows)?;
            }
            if let Some(gaps) = gaps {
                return Err(QueryError::Query(format!("the result is incomplete: {gaps}")));
            }
        }
        self.commit_inserts(rows)
    }

    /// Whether inserted records wait for later statements, none of which can miss them.
    fn may_hold_longer(&self, sql: &str) -> bool {
        let state = self.shared.state.lock();
        let (true, Some(held)) = (state.holds_inserts, &state.held) else { return false };

        let tokens = tokenize(sql);
        let is_read = |name: &str| name_clashes::names_apart_from_inserts(&tokens, name);
        !held.topics.iter().any(|topic| is_read(topic))
            && !system_tables::table_names().any(is_read)
    }

    fn commit_inserts(&self, rows: &mut dyn RowSink) -> Result<(), QueryError> {
        if let Some(written) = self.shared.commit_inserts()? {
            rows.on_records_written(written);
        }
        Ok(())
    }
}

/// Whether one of the remaining statements changes something. It runs none of them.
fn has_write<'db>(
    batch: &mut Batch<'db, '_>,
    db: &'db Connection,
    sql: &str,
    catalog: &mut TableCatalog,
) -> Result<bool, QueryError> {
    while let Some(statement) = prepare_next_statement(batch, db, sql, catalog)? {
        if !statement.readonly() {
            return Ok(true);
        }
    }
    Ok(false)
}

/// The next statement, once every table that it names is there.
fn prepare_next_statement<'db>(
    batch: &mut Batch<'db, '_>,
    db: &'db Connection,
    sql: &str,
    catalog: &mut TableCatalog,
) -> Result<Option<Statement<'db>>, QueryError> {
    loop {
        match batch.next() {
            Ok(statement) => return Ok(statement),
            Err(error) => catalog.add_missing_table(db, sql, &error)?,
        }
    }
}

/// Runs a statement, and passes on its rows. One without columns has no result to show.
fn execute(mut statement: Statement<'_>, out: &mut dyn RowSink) -> Result<(), QueryError> {
    let columns: Vec<String> = statement.column_names().map(str::to_owned).collect();
    if !columns.is_empty() {
        out.begin(&columns)?;
    }

    let mut rows = statement.query([])?;
    while let Some(row) = rows.next()? {
        let cells: rusqlite::Result<Vec<ValueRef<'_>>> =
            (0..columns.len()).map(|index| row.get_ref(index)).collect();
        out.write_row(&cells?)?;
    }

    if !columns.is_empty() {
        out.end()?;
    }
    Ok(())
}
