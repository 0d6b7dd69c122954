//! A topic as a virtual table of SQLite:
//! `partition, offset, timestamp, key, value, headers, topic`.
//!
//! A query that reads the topic once gets its records directly from the cluster. For a join that
//! reads it repeatedly, they are stored ([`spool`](super::spool)). Inserted rows are written as
//! records ([`writer`](super::writer)).
#![expect(unsafe_code, reason = "the traits of virtual tables are unsafe")]

use super::context::SqlContext;
use super::decoding::{DecodedSqlValue, KeyOrValue, SqlRecordRow};
use super::range::{self, OFFSET_COLUMN, PARTITION_COLUMN, TIMESTAMP_COLUMN, TopicScanRange};
use super::spool::{SqlJoinTopicCache, SqlTopicCacheCursor};
use super::topic_reader::TopicScanReader;
use kafkarium_protocol::records::Record;
use parking_lot::Mutex;
use rusqlite::fallible_streaming_iterator::FallibleStreamingIterator;
use rusqlite::types::{Value, ValueRef};
use rusqlite::vtab::{
    Context, CreateVTab, Filters, IndexConstraintOp, IndexInfo, Inserts, UpdateVTab, Updates, VTab,
    VTabConnection, VTabCursor, VTabKind,
};
use rusqlite::{Error, Result, ffi};
use std::borrow::Cow;
use std::cell::OnceCell;
use std::ffi::{CStr, c_int};
use std::panic::AssertUnwindSafe;
use std::sync::Arc;

/// The columns, in the order of the numbers below.
const DECLARATION: &CStr = c"create table topic (\"partition\" integer, \"offset\" integer, \"timestamp\" integer, \"key\" text, \"value\" text, \
    \"headers\" text, \"topic\" text)";
const KEY_COLUMN: i32 = 3;
const VALUE_COLUMN: i32 = 4;
const HEADERS_COLUMN: i32 = 5;
/// Marks a condition on the key, whose value another table of a join gives.
const BY_KEY: [char; 2] = ['k', '='];
/// Replaces the operator in the code of a condition with `in`, whose value is a list.
const IN_LIST: char = '*';
/// The flag that headers are wanted.
const NEEDS_HEADERS: c_int = 1;

fn module_error(reason: impl Into<String>) -> Error {
    Error::ModuleError(reason.into())
}

#[repr(C)]
pub(super) struct TopicVirtualTable {
    /// SQLite's own part; it has to be the first.
    base: ffi::sqlite3_vtab,
    topic: Arc<str>,
    shared: Arc<SqlContext>,
    /// Whether it is in the schema `temp`. Only those tables apply a
    /// [`projection`](super::projection).
    is_temporary: bool,
}

// SAFETY: the pointers in SQLite's part are its own, and go where the connection goes, which is on
// one thread at a time.
unsafe impl Send for TopicVirtualTable {}

// SAFETY: the struct is `repr(C)` and begins with `sqlite3_vtab`, as the trait wants it.
unsafe impl VTab for TopicVirtualTable {
    type Aux = AssertUnwindSafe<Arc<SqlContext>>;
    type Cursor<'a> = SqlTopicTableCursor;

    fn connect(
        _db: &mut VTabConnection,
        shared: Option<&AssertUnwindSafe<Arc<SqlContext>>>,
        _module: &str,
        database: &str,
        table: &str,
        _arguments: &[&str],
    ) -> Result<(Cow<'static, CStr>, TopicVirtualTable)> {
        let shared = Arc::clone(shared.expect("the module is registered with it"));
        let base = ffi::sqlite3_vtab::default();
        let is_temporary = database == "temp";
        Ok((
            Cow::Borrowed(DECLARATION),
            TopicVirtualTable { base, topic: table.into(), shared, is_temporary },
        ))
    }

    /// Chooses the conditions that narrow a scan, and estimates its rows and cost. The cursor gets
    /// their values, and an index string with two characters for each.
    fn best_index(&self, info: &mut IndexInfo) -> Result<bool> {
        // A topic may be empty when a continuous query is prepared.
        let mut rows = self.shared.row_estimate(&self.topic).max(1_000) as f64;
        let mut cost = rows + 1_000.0;
        let constraints: Vec<(usize, i32, IndexConstraintOp)> = info
            .constraints()
            .enumerate()
            .filter(|(_, condition)| condition.is_usable())
            .map(|(index, condition)| (index, condition.column(), condition.operator()))
            .collect();

        let mut codes = String::new();
        let mut arguments = 0;
        for (index, column, operator) in constraints {
            let is_equal = operator == IndexConstraintOp::SQLITE_INDEX_CONSTRAINT_EQ;
            let is_in = is_equal && info.is_in_constraint(index)?;
            let mut code = range::encode_constraint(column, &operator);
            // A known key is compared while reading; the key of a join needs an index.
            if column == KEY_COLUMN
                && is_equal
                && !is_in
                && !codes.contains(BY_KEY[0])
                && info.rhs_value(index)?.is_none()
            {
                code = (info.collation(index)? == "BINARY").then_some(BY_KEY);
            }
            let Some(mut code) = code else { continue };
            if is_in {
                info.set_in_constraint(index, true)?;
                code[1] = IN_LIST;
            }

            (rows, cost) = match code {
                BY_KEY => ((rows / 1_000.0).max(1.0), 20.0),
                ['o', '='] => (1.0, cost.min(1_000.0)),
                _ => (rows / 3.0, cost / 3.0 + 500.0),
            };
            codes.extend(code);
            arguments += 1;
            info.constraint_usage(index).set_argv_index(arguments);
        }

        // `joins` reads the topic from this string, because a plan can name the table by an alias.
        info.set_idx_str(&format!("{codes} {}", self.topic))?;
        let needs_headers = info.col_used() & (1 << HEADERS_COLUMN) != 0;
        info.set_idx_num(if needs_headers { NEEDS_HEADERS } else { 0 });
        info.set_estimated_rows((rows as i64).max(1));
        info.set_estimated_cost(cost);
        Ok(true)
    }

    fn open(&self) -> Result<SqlTopicTableCursor> {
        let projected_fields = self.shared.state.lock().projected_fields.clone();
        Ok(SqlTopicTableCursor {
            base: ffi::sqlite3_vtab_cursor::default(),
            topic: Arc::clone(&self.topic),
            shared: Arc::clone(&self.shared),
            source: SqlTopicRowSource::Empty,
            needs_headers: false,
            projected_fields: if self.is_temporary { projected_fields } else { None },
            scan_count: 0,
            rows: Vec::new(),
            row: None,
            value_text: OnceCell::new(),
        })
    }
}

impl CreateVTab for TopicVirtualTable {
    const KIND: VTabKind = VTabKind::Default;
}

impl UpdateVTab for TopicVirtualTable {
    fn delete(&mut self, _row: ValueRef<'_>) -> Result<()> {
        Err(module_error(format!(
            "records of {} cannot be deleted one by one: insert a null value for their key",
            self.topic
        )))
    }

    fn insert(&mut self, values: &Inserts<'_>) -> Result<i64> {
        // Behind the old and the new row number come the columns.
        let cells: Vec<ValueRef<'_>> = values.iter().skip(2).collect();
        self.shared.insert_row(&self.topic, &cells).map_err(module_error)?;
        Ok(0)
    }

    fn update(&mut self, _values: &Updates<'_>) -> Result<()> {
        Err(module_error(format!("records of {} do not change: insert new ones", self.topic)))
    }
}

/// Where rows come from.
#[derive(Debug)]
enum SqlTopicRowSource {
    Empty,
    Cluster(TopicScanReader),
    Spooled(Arc<Mutex<SqlJoinTopicCache>>, SqlTopicCacheCursor),
}

/// A cursor over the records of a topic.
#[repr(C)]
pub(super) struct SqlTopicTableCursor {
    /// SQLite's own part; it has to be the first.
    base: ffi::sqlite3_vtab_cursor,
    topic: Arc<str>,
    shared: Arc<SqlContext>,
    source: SqlTopicRowSource,
    needs_headers: bool,
    /// The fields of `value` that the statement reads, if it does not need the rest.
    projected_fields: Option<Vec<String>>,
    /// How many scans this cursor has started.
    scan_count: u32,
    /// Rows that were read and not returned yet, the last first.
    rows: Vec<SqlRecordRow>,
    row: Option<SqlRecordRow>,
    /// The value of `row` if it is text. SQLite requests a column again for each expression that
    /// names it.
    value_text: OnceCell<Option<String>>,
}

impl SqlTopicTableCursor {
    /// The range of the topic that the constraints select, and the key that a join looks up.
    fn parse_constraints(
        codes: &str,
        values: &Filters<'_>,
    ) -> Result<(TopicScanRange, Option<Value>)> {
        let mut range = TopicScanRange::default();
        let mut key = None;
        let signs: Vec<char> = codes.split(' ').next().unwrap_or_default().chars().collect();

        for (index, &code) in signs.as_chunks::<2>().0.iter().enumerate() {
            if code == BY_KEY {
                key = Some(values.get::<Value>(index)?);
            } else if code[1] == IN_LIST {
                let mut numbers = Vec::new();
                let mut each = values.in_values(index)?;
                let mut all_integers = true;
                while let Some(value) = each.next()? {
                    match value.get_raw() {
                        ValueRef::Integer(number) => numbers.push(number),
                        ValueRef::Null => {}
                        _ => all_integers = false,
                    }
                }

                // A real or a text can equal an integer too, so such a list narrows nothing.
                if all_integers {
                    range.apply_in_constraint(code[0], &numbers);
                }
            } else {
                let value = values.iter().nth(index).unwrap_or(ValueRef::Null);
                range.apply_constraint(code, value).map_err(module_error)?;
            }
        }
        Ok((range, key))
    }

    /// The value of a row as the statement needs it; `None` if it is null or stays in bytes.
    fn decode_value(&self, row: &SqlRecordRow) -> Result<Option<String>> {
        let value = self
            .shared
            .decoder
            .decode(
                &self.topic,
                KeyOrValue::Value,
                row.value.as_deref(),
                row.id_headers[1].as_ref(),
            )
            .map_err(module_error)?;
        self.shared.count_value_format(&value);
        let DecodedSqlValue::Text(text) = value else { return Ok(None) };

        if let Some(fields) = &self.projected_fields
            && let Some(index) = self.shared.json_indexes.lock().get(&text)
            && let Some(projected) = index.project(fields)
        {
            return Ok(Some(projected));
        }
        Ok(Some(text.into_owned()))
    }

    fn load_next_rows(&mut self) -> std::result::Result<(), String> {
        let needs_headers = self.needs_headers;
        self.rows = match &mut self.source {
            SqlTopicRowSource::Empty => Vec::new(),
            SqlTopicRowSource::Cluster(reader) => match reader.next_records()? {
                Some((partition, records)) => records
                    .into_iter()
                    .map(|record| SqlRecordRow::from_record(partition, record, needs_headers))
                    .collect(),
                None => Vec::new(),
            },
            SqlTopicRowSource::Spooled(spool, position) => spool.lock().next_page(position)?,
        };
        self.rows.reverse();
        Ok(())
    }
}

// SAFETY: the struct is `repr(C)` and begins with `sqlite3_vtab_cursor`, as the trait wants it.
unsafe impl VTabCursor for SqlTopicTableCursor {
    /// Starts a scan, and moves to its first row. A lookup by key and a repeated scan read a stored
    /// copy of the topic, and a continuous query reads its current batch.
    fn filter(&mut self, flags: c_int, codes: Option<&CStr>, values: &Filters<'_>) -> Result<()> {
        let codes = codes.map(CStr::to_str).transpose()?;
        let (range, key) =
            SqlTopicTableCursor::parse_constraints(codes.unwrap_or_default(), values)?;

        self.needs_headers = flags & NEEDS_HEADERS != 0;
        self.scan_count += 1;
        self.rows.clear();

        self.source = match self.shared.records_override(&self.topic) {
            Some(records) => {
                let row = |(partition, record): &(i32, Record)| {
                    SqlRecordRow::from_record(*partition, record.clone(), self.needs_headers)
                };
                self.rows = records.iter().rev().map(row).collect();
                SqlTopicRowSource::Empty
            }
            None if key == Some(Value::Null) => SqlTopicRowSource::Empty,
            None if key.is_some() || self.scan_count > 1 => SqlTopicRowSource::Spooled(
                self.shared.cache_topic_for_join(&self.topic).map_err(module_error)?,
                SqlTopicCacheCursor { key, row: 0 },
            ),
            None => SqlTopicRowSource::Cluster(self.shared.open_reader(&self.topic, &range)),
        };
        self.next()
    }

    fn next(&mut self) -> Result<()> {
        if self.rows.is_empty() {
            self.load_next_rows().map_err(module_error)?;
        }

        self.row = self.rows.pop();
        self.value_text.take();
        if self.row.is_some() {
            self.shared.monitor.count_record();
        }
        Ok(())
    }

    fn eof(&self) -> bool {
        self.row.is_none()
    }

    fn column(&self, context: &mut Context, column: c_int) -> Result<()> {
        let Some(row) = &self.row else { return context.set_result(rusqlite::types::Null) };
        match column {
            PARTITION_COLUMN => context.set_result(row.partition),
            OFFSET_COLUMN => context.set_result(row.offset),
            TIMESTAMP_COLUMN => context.set_result(row.timestamp),
            KEY_COLUMN => context.set_result(
                self.shared
                    .decoder
                    .decode(
                        &self.topic,
                        KeyOrValue::Key,
                        row.key.as_deref(),
                        row.id_headers[0].as_ref(),
                    )
                    .map_err(module_error)?,
            ),
            VALUE_COLUMN => {
                if self.value_text.get().is_none() {
                    let text = self.decode_value(row)?;
                    self.value_text.get_or_init(|| text);
                }
                match self.value_text.get() {
                    Some(Some(text)) => context.set_result(text),
                    _ => context.set_result(row.value.as_deref()),
                }
            }
            HEADERS_COLUMN => context.set_result(row.headers.as_deref()),
            _ => context.set_result(&*self.topic),
        }
    }

    fn rowid(&self) -> Result<i64> {
        let row_id = |row: &SqlRecordRow| (i64::from(row.partition) << 44) ^ row.offset;
        Ok(self.row.as_ref().map_or(0, row_id))
    }
}
