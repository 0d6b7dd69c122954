//! Decodes the bytes of records to text for SQL, also with schemas.

use super::lock;
use super::monitor::QueryMonitor;
use bytes::Bytes;
use kafkarium_schemas::cache::SchemaCache;
use kafkarium_schemas::wire;
use rusqlite::ToSql;
use rusqlite::types::{Assign, ValueRef};
use serde_json::json;
use std::borrow::Cow;
use std::fmt::Debug;
use std::sync::{Arc, Mutex};

/// A part of a record that is bytes to Kafka.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum RecordPart {
    Key,
    Value,
}

/// What a key or a value is in a table.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Cell<'a> {
    /// There is none: a tombstone, or a record without a key.
    Null,
    /// Text, which may be JSON.
    Text(Cow<'a, str>),
    /// Bytes that are no text.
    Blob(Cow<'a, [u8]>),
}

impl ToSql for Cell<'_> {
    fn to_sql(&self, to: Assign<'_>) -> rusqlite::Result<()> {
        let value = match self {
            Cell::Null => ValueRef::Null,
            Cell::Text(text) => ValueRef::Text(text.as_bytes()),
            Cell::Blob(bytes) => ValueRef::Blob(bytes),
        };
        value.to_sql(to)
    }
}

/// Decodes the keys and values of records into cells.
pub trait Decoder: Debug + Send + Sync {
    /// What this part of a record of a topic is.
    fn decode<'a>(&self, topic: &str, part: RecordPart, bytes: &'a [u8]) -> Cell<'a>;

    /// How many values name a schema that cannot decode them, and the first error.
    fn schema_errors(&self) -> Option<(u64, String)> {
        None
    }
}

/// UTF-8 is text, and everything else bytes.
#[derive(Debug, Clone, Copy, Default)]
pub struct PlainDecoder;

impl Decoder for PlainDecoder {
    fn decode<'a>(&self, _topic: &str, _part: RecordPart, bytes: &'a [u8]) -> Cell<'a> {
        match std::str::from_utf8(bytes) {
            Ok(text) => Cell::Text(Cow::Borrowed(text)),
            Err(_) => Cell::Blob(Cow::Borrowed(bytes)),
        }
    }
}

/// Data that names a schema becomes JSON. Everything else is as in [`PlainDecoder`], also data that does not fit its schema: it stays the same if it
/// is written to another topic.
#[derive(Debug)]
pub struct SchemaDecoder {
    schemas: Arc<SchemaCache>,
    schema_errors: Mutex<Option<(u64, String)>>,
}

impl Decoder for SchemaDecoder {
    fn decode<'a>(&self, topic: &str, part: RecordPart, bytes: &'a [u8]) -> Cell<'a> {
        match self.schemas.decode(bytes) {
            Some(Ok(text)) => return Cell::Text(Cow::Owned(text)),
            // A key may be a number that begins like that.
            Some(Err(reason)) if part == RecordPart::Value => {
                lock(&self.schema_errors).get_or_insert((0, reason)).0 += 1
            }
            _ => {}
        }
        PlainDecoder.decode(topic, part, bytes)
    }

    fn schema_errors(&self) -> Option<(u64, String)> {
        lock(&self.schema_errors).clone()
    }
}

/// A decoder that uses a schema registry if there is one.
pub fn decoder_for(schemas: Option<Arc<SchemaCache>>) -> Arc<dyn Decoder> {
    let by_schema = |schemas| Arc::new(SchemaDecoder { schemas, schema_errors: Mutex::default() }) as Arc<dyn Decoder>;
    schemas.map_or_else(|| Arc::new(PlainDecoder) as Arc<dyn Decoder>, by_schema)
}

/// Headers as a JSON object in their order, each value as text, or as `{"hex": …}` where it is none. A name may come more than once.
pub(super) fn headers_to_json(headers: &[(String, Option<Bytes>)]) -> Option<String> {
    let entry = |(name, value): &(String, Option<Bytes>)| {
        let value = match value.as_deref().map(|bytes| (bytes, std::str::from_utf8(bytes))) {
            None => json!(null),
            Some((_, Ok(text))) => json!(text),
            Some((bytes, Err(_))) => {
                json!({"hex": bytes.iter().map(|byte| format!("{byte:02x}")).collect::<String>()})
            }
        };
        format!("{}:{value}", json!(name))
    };
    (!headers.is_empty()).then(|| format!("{{{}}}", headers.iter().map(entry).collect::<Vec<_>>().join(",")))
}

/// Counts a value that `->` and `->>` can read nothing from.
pub(super) fn check_json(cell: &Cell<'_>, monitor: &QueryMonitor) {
    let (is_json, bytes) = match cell {
        Cell::Null => (true, &[][..]),
        Cell::Text(text) => (serde_json::from_str::<serde::de::IgnoredAny>(text).is_ok(), text.as_bytes()),
        Cell::Blob(bytes) => (false, &**bytes),
    };
    if wire::split_header(bytes).is_some() {
        monitor.count_schema_value();
    }
    monitor.count_value(is_json);
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn bytes_that_are_text_are_text() {
        assert_eq!(PlainDecoder.decode("t", RecordPart::Value, b"{\"a\":1}"), Cell::Text("{\"a\":1}".into()));
        assert_eq!(PlainDecoder.decode("t", RecordPart::Key, b"\xff\x00"), Cell::Blob(Cow::Borrowed(b"\xff\x00")));
    }

    #[test]
    fn headers_keep_their_order_and_all_of_their_values() {
        let header = |name: &str, value: Option<&'static [u8]>| (name.to_owned(), value.map(Bytes::from_static));
        let some = [header("b", Some(b"1")), header("a", None), header("b", Some(b"\xff")), header("\"", Some(b""))];
        assert_eq!(headers_to_json(&some).as_deref(), Some(r#"{"b":"1","a":null,"b":{"hex":"ff"},"\"":""}"#));
        assert_eq!(headers_to_json(&[]), None);
    }
}
