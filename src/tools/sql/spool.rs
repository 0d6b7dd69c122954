//! Keeps a topic that a join reads repeatedly in a temporary database: the cluster is read once,
//! and an index finds keys.
//!
//! Invariant: the memory is bounded, because SQLite uses a file, which is deleted at the end.

use super::decoding::{KeyOrValue, SqlRecordRow, SqlValueDecoder};
use super::topic_reader::TopicScanReader;
use bytes::Bytes;
use rusqlite::types::Value;
use rusqlite::{Connection, params};
use std::collections::BTreeSet;

/// Rows that are fetched at once.
const PAGE_ROWS: usize = 500;

/// A topic's records in a temporary database, for joins that read them repeatedly.
#[derive(Debug)]
pub(super) struct SqlJoinTopicCache {
    db: Connection,
    /// The columns that have an index.
    indexed: BTreeSet<&'static str>,
}

/// The position of a reader.
#[derive(Debug)]
pub(super) struct SqlTopicCacheCursor {
    /// Only records whose key can equal this value.
    pub key: Option<Value>,
    /// The last row that was read.
    pub row: i64,
}

fn temp_file_error(error: rusqlite::Error) -> String {
    format!("a temporary file: {error}")
}

impl SqlJoinTopicCache {
    /// Stores all records of a reader.
    ///
    /// # Errors
    /// Why the topic cannot be read, or the file not written.
    pub(crate) fn from_reader(
        topic: &str,
        mut reader: TopicScanReader,
        decoder: &SqlValueDecoder,
    ) -> Result<SqlJoinTopicCache, String> {
        // Without a name it is a private temporary file.
        let db = Connection::open("").map_err(temp_file_error)?;
        let make = "pragma journal_mode = off; pragma synchronous = off;
            create table record (key text, partition, offset, timestamp, raw_key, raw_value, \
                    headers, key_id, value_id, key_number numeric as (key)); begin";
        db.execute_batch(make).map_err(temp_file_error)?;

        let insert = "insert into record values (?1, ?2, ?3, ?4, ?5, ?6, ?7, ?8, ?9)";
        while let Some((partition, records)) = reader.next_records()? {
            let mut statement = db.prepare_cached(insert).map_err(temp_file_error)?;
            for record in records {
                let raw_key = record.key.as_deref();
                let raw_value = record.value.as_deref();
                let key = decoder.decode_part(topic, KeyOrValue::Key, &record)?;
                let headers = super::decoding::headers_to_json(&record.headers);
                let id_headers = super::decoding::id_headers(&record);
                let [key_id, value_id] = id_headers.each_ref().map(Option::as_deref);
                let row = params![
                    key,
                    partition,
                    record.offset,
                    record.timestamp,
                    raw_key,
                    raw_value,
                    headers,
                    key_id,
                    value_id
                ];
                statement.execute(row).map_err(temp_file_error)?;
            }
        }

        db.execute_batch("commit").map_err(temp_file_error)?;
        Ok(SqlJoinTopicCache { db, indexed: BTreeSet::new() })
    }

    /// Returns the next rows after a cursor, and advances it.
    ///
    /// # Errors
    /// If the file cannot be read.
    pub(crate) fn next_page(
        &mut self,
        position: &mut SqlTopicCacheCursor,
    ) -> Result<Vec<SqlRecordRow>, String> {
        self.read_page(position).map_err(temp_file_error)
    }

    /// Reads up to [`PAGE_ROWS`] rows after a cursor. The first lookup of a key creates the index.
    fn read_page(
        &mut self,
        position: &mut SqlTopicCacheCursor,
    ) -> rusqlite::Result<Vec<SqlRecordRow>> {
        // SQLite compares a key with a column of numbers by value, so that `007` equals 7. It
        // checks each row again, and drops those that another kind of comparison does not take.
        let is_number = matches!(position.key, Some(Value::Integer(_) | Value::Real(_)));
        let column = if is_number { "key_number" } else { "key" };
        if position.key.is_some() && self.indexed.insert(column) {
            self.db.execute_batch(&format!("create index by_{column} on record ({column})"))?;
        }

        let condition = match position.key {
            Some(_) => format!("{column} = ?2 and"),
            None => "?2 is null and".to_owned(),
        };
        let columns =
            "rowid, partition, offset, timestamp, raw_key, raw_value, headers, key_id, value_id";
        let sql = format!(
            "select {columns} from record where {condition} rowid > ?1 order by rowid limit \
             {PAGE_ROWS}"
        );
        let mut statement = self.db.prepare_cached(&sql)?;
        let mut rows = statement.query(params![position.row, position.key])?;

        let mut page = Vec::new();
        while let Some(row) = rows.next()? {
            position.row = row.get(0)?;
            let bytes = |column| {
                Ok::<_, rusqlite::Error>(row.get::<_, Option<Vec<u8>>>(column)?.map(Bytes::from))
            };
            page.push(SqlRecordRow {
                partition: row.get(1)?,
                offset: row.get(2)?,
                timestamp: row.get(3)?,
                key: bytes(4)?,
                value: bytes(5)?,
                headers: row.get(6)?,
                id_headers: [bytes(7)?, bytes(8)?],
            });
        }
        Ok(page)
    }
}
