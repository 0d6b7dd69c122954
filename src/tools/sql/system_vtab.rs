//! The tables about the cluster (`system_tables`) as virtual tables, which send their requests
//! once, when a statement reads them.
//!
//! Invariant: a statement about one group or topic requests only that one; a statement about many
//! requests all at once.
#![expect(unsafe_code, reason = "the traits of virtual tables are unsafe")]

use super::SqlQueryProgressHandle;
use super::system_tables::{EventRowsFn, SystemTable, SystemTableSources, TABLES};
use kafkarium_admin::unknown_offsets_warning;
use kafkarium_net::config::ConnectionConfig;
use kafkarium_net::tcp_transport::TcpTransport;
use kafkarium_workload::COMMAND_TIMEOUT;
use parking_lot::Mutex;
use rusqlite::types::{Null, Value as Cell};
use rusqlite::vtab::{
    Context, CreateVTab, Filters, IndexConstraintOp, IndexInfo, Module, VTab, VTabConnection,
    VTabCursor, VTabKind,
};
use rusqlite::{Connection, Error, Result, ffi};
use serde_json::Value;
use std::borrow::Cow;
use std::collections::BTreeMap;
use std::ffi::{CStr, CString, c_int};
use std::fmt;
use std::panic::AssertUnwindSafe;
use std::sync::Arc;

const MODULE: Module<SystemVirtualTable> = Module::read_only_module();
/// After this many single requests, one request for all is cheaper.
const SINGLE_REQUESTS_MAX: usize = 20;

/// Rows as the cluster returns them.
type JsonRows = Arc<Vec<Value>>;

/// Fetches the rows of system tables, and caches them for one statement.
pub(super) struct SystemTableCache {
    config: ConnectionConfig,
    monitor: Arc<SqlQueryProgressHandle>,
    event_source: Mutex<EventRowsFn>,
    connection: Mutex<Option<TcpTransport>>,
    /// The cached rows, by table and filter value.
    responses: Mutex<BTreeMap<(&'static str, Option<String>), JsonRows>>,
}

impl fmt::Debug for SystemTableCache {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Teller").finish_non_exhaustive()
    }
}

impl SystemTableCache {
    pub(crate) fn new(
        config: ConnectionConfig,
        monitor: Arc<SqlQueryProgressHandle>,
    ) -> SystemTableCache {
        let event_source: EventRowsFn =
            Arc::new(|_| Err("kafkarium_facts: no console has recorded this cluster".to_owned()));
        SystemTableCache {
            config,
            monitor,
            event_source: Mutex::new(event_source),
            connection: Mutex::default(),
            responses: Mutex::default(),
        }
    }

    /// Sets the source of the cluster's events.
    pub(crate) fn set_event_source(&self, event_source: EventRowsFn) {
        *self.event_source.lock() = event_source;
    }

    /// Clears the cached responses for the next statement.
    pub(crate) fn clear(&self) {
        self.responses.lock().clear();
    }

    /// The rows of a table, from the cache or the cluster: at least those with `filter_value`, and
    /// possibly all.
    fn get_or_fetch_rows(
        &self,
        table: &'static SystemTable,
        filter_value: Option<String>,
    ) -> std::result::Result<JsonRows, String> {
        let mut responses = self.responses.lock();
        let has_many_requests =
            responses.keys().filter(|(name, _)| *name == table.name).count() >= SINGLE_REQUESTS_MAX;
        let filter_value = if has_many_requests { None } else { filter_value };
        let found = responses
            .get(&(table.name, None))
            .or_else(|| responses.get(&(table.name, filter_value.clone())));
        if let Some(rows) = found {
            return Ok(Arc::clone(rows));
        }

        let mut connection = self.connection.lock();
        if connection.is_none() {
            *connection = Some(
                TcpTransport::from_config(self.config.clone())
                    .map_err(|error| error.to_string())?,
            );
        }
        let transport = connection.as_mut().expect("just opened");

        transport.restart_timeout(COMMAND_TIMEOUT);

        let events = &self.event_source.lock();
        let mut sources = SystemTableSources { transport, events, unknown_partitions: Vec::new() };
        let rows = Arc::new((table.fetch_rows)(&mut sources, filter_value.as_deref())?);

        let mut unknown = sources.unknown_partitions;
        unknown.sort();
        unknown.dedup();
        if let Some(warning) = unknown_offsets_warning("offsets", &unknown) {
            self.monitor.warn(format!("{} has nulls: {warning}", table.name));
        }

        responses.insert((table.name, filter_value), Arc::clone(&rows));
        Ok(rows)
    }
}

/// Makes the tables known to a connection: [`add_table`] adds one.
pub(super) fn register(db: &Connection, cache: &Arc<SystemTableCache>) -> Result<()> {
    db.create_module(c"told", &MODULE, Some(AssertUnwindSafe(Arc::clone(cache))))
}

/// Adds the table of a name; nothing if there is none.
pub(super) fn add_table(db: &Connection, name: &str) -> Result<()> {
    match TABLES.iter().find(|table| table.name.eq_ignore_ascii_case(name)) {
        Some(table) => {
            db.execute_batch(&format!("create virtual table temp.{} using told", table.name))
        }
        None => Ok(()),
    }
}

/// The virtual table of a system table.
#[repr(C)]
struct SystemVirtualTable {
    /// SQLite's own part; it has to be the first.
    base: ffi::sqlite3_vtab,
    table: &'static SystemTable,
    cache: Arc<SystemTableCache>,
}

// SAFETY: the pointers in SQLite's part are its own, and go where the connection goes, which is on
// one thread at a time.
unsafe impl Send for SystemVirtualTable {}

// SAFETY: the struct is `repr(C)` and begins with `sqlite3_vtab`, as the trait wants it.
unsafe impl VTab for SystemVirtualTable {
    type Aux = AssertUnwindSafe<Arc<SystemTableCache>>;
    type Cursor<'a> = SystemTableCursor;

    /// Declares the columns of the system table with this name.
    fn connect(
        _db: &mut VTabConnection,
        cache: Option<&AssertUnwindSafe<Arc<SystemTableCache>>>,
        _module: &str,
        _database: &str,
        name: &str,
        _arguments: &[&str],
    ) -> Result<(Cow<'static, CStr>, SystemVirtualTable)> {
        let table = TABLES.iter().find(|table| table.name == name);
        let table =
            table.ok_or_else(|| Error::ModuleError(format!("no table has the name {name}")))?;

        let columns = table
            .columns
            .iter()
            .map(|column| format!("\"{column}\""))
            .collect::<Vec<_>>()
            .join(", ");
        let declaration = CString::new(format!("create table told ({columns})"))
            .expect("no name has a zero in it");

        let cache = Arc::clone(cache.expect("the module is registered with it"));
        Ok((
            Cow::Owned(declaration),
            SystemVirtualTable { base: ffi::sqlite3_vtab::default(), table, cache },
        ))
    }

    /// Passes the value of an equality on the table's filter column to the cursor, if there is one.
    fn best_index(&self, info: &mut IndexInfo) -> Result<bool> {
        let filter_index = self
            .table
            .filter_column
            .and_then(|name| self.table.columns.iter().position(|column| *column == name));
        let is_filter_column =
            |column: c_int| filter_index.is_some_and(|index| usize::try_from(column) == Ok(index));
        let constraint = info.constraints().position(|condition| {
            let is_equal = condition.operator() == IndexConstraintOp::SQLITE_INDEX_CONSTRAINT_EQ;
            condition.is_usable() && is_equal && is_filter_column(condition.column())
        });

        if let Some(index) = constraint {
            info.constraint_usage(index).set_argv_index(1);
        }
        info.set_estimated_cost(if constraint.is_some() { 100.0 } else { 10_000.0 });
        info.set_estimated_rows(if constraint.is_some() { 10 } else { 1_000 });
        Ok(true)
    }

    fn open(&self) -> Result<SystemTableCursor> {
        let table = self.table;
        let cache = Arc::clone(&self.cache);
        Ok(SystemTableCursor {
            base: ffi::sqlite3_vtab_cursor::default(),
            table,
            cache,
            rows: JsonRows::default(),
            at: 0,
        })
    }
}

impl CreateVTab for SystemVirtualTable {
    const KIND: VTabKind = VTabKind::Default;
}

/// A position in the rows.
#[repr(C)]
struct SystemTableCursor {
    /// SQLite's own part; it has to be the first.
    base: ffi::sqlite3_vtab_cursor,
    table: &'static SystemTable,
    cache: Arc<SystemTableCache>,
    rows: JsonRows,
    at: usize,
}

/// A cell as `->>` gives it.
fn json_to_cell(value: &Value) -> Cell {
    match value {
        Value::Null => Cell::Null,
        Value::Bool(value) => Cell::Integer((*value).into()),
        Value::Number(number) => match number.as_i64() {
            Some(number) => Cell::Integer(number),
            None => Cell::Real(number.as_f64().unwrap_or_default()),
        },
        Value::String(text) => Cell::Text(text.clone()),
        other => Cell::Text(other.to_string()),
    }
}

// SAFETY: the struct is `repr(C)` and begins with `sqlite3_vtab_cursor`, as the trait wants it.
unsafe impl VTabCursor for SystemTableCursor {
    fn filter(
        &mut self,
        _number: c_int,
        _codes: Option<&CStr>,
        values: &Filters<'_>,
    ) -> Result<()> {
        // Only a text narrows the request. SQLite checks the condition on every row anyway.
        let filter_value = if !values.is_empty()
            && let Ok(Cell::Text(text)) = values.get(0)
        {
            Some(text)
        } else {
            None
        };

        self.rows =
            self.cache.get_or_fetch_rows(self.table, filter_value).map_err(Error::ModuleError)?;
        self.at = 0;
        Ok(())
    }

    fn next(&mut self) -> Result<()> {
        self.at += 1;
        Ok(())
    }

    fn eof(&self) -> bool {
        self.at >= self.rows.len()
    }

    fn column(&self, context: &mut Context, column: c_int) -> Result<()> {
        let name = usize::try_from(column).ok().and_then(|index| self.table.columns.get(index));
        match name.and_then(|name| self.rows[self.at].get(name)) {
            Some(value) => context.set_result(json_to_cell(value)),
            None => context.set_result(Null),
        }
    }

    fn rowid(&self) -> Result<i64> {
        Ok(i64::try_from(self.at).unwrap_or(i64::MAX))
    }
}
