//! Decodes the bytes of records to text for SQL, also with schemas, and encodes inserted records
//! with schema files.
//!
//! Invariants: text is never inserted where the registry has a schema, because the topic's
//! consumers could not decode it. A statement fails if the registry does not return a schema.

use bytes::Bytes;
use kafkarium_client::producer::ProducerRecord;
use kafkarium_protocol::records::Record;
pub(super) use kafkarium_schemas::KeyOrValue;
use kafkarium_schemas::{PlainTextGuard, TextRefusal, TopicSchemas, wire};
use parking_lot::Mutex;
use rusqlite::ToSql;
use rusqlite::types::{Assign, ValueRef};
use serde_json::json;
use std::borrow::Cow;
use std::sync::Arc;

/// A record's key or value as an SQL value.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum DecodedSqlValue<'a> {
    /// There is none: a tombstone, or a record without a key.
    Null,
    /// Text, which may be JSON.
    Text(Cow<'a, str>),
    /// Bytes that are no text.
    Blob(&'a [u8]),
}

impl ToSql for DecodedSqlValue<'_> {
    fn to_sql(&self, to: Assign<'_>) -> rusqlite::Result<()> {
        let value = match self {
            DecodedSqlValue::Null => ValueRef::Null,
            DecodedSqlValue::Text(text) => ValueRef::Text(text.as_bytes()),
            DecodedSqlValue::Blob(bytes) => ValueRef::Blob(bytes),
        };
        value.to_sql(to)
    }
}

/// Decodes the keys and values of records into cells. The default has no schemas.
///
/// Data with a schema becomes JSON. Of everything else UTF-8 is text and the rest bytes, also of
/// data that does not fit its schema: it stays the same if it is written to another topic.
#[derive(Debug, Default)]
pub struct SqlValueDecoder {
    schemas: Option<Arc<TopicSchemas>>,
    schema_errors: Mutex<Option<(u64, String)>>,
    text_guard: Option<PlainTextGuard>,
}

impl SqlValueDecoder {
    /// A decoder that uses schemas if there are any.
    pub fn new(schemas: Option<Arc<TopicSchemas>>) -> SqlValueDecoder {
        let text_guard = schemas.clone().map(PlainTextGuard::new);
        SqlValueDecoder { schemas, text_guard, ..SqlValueDecoder::default() }
    }

    /// Decodes the key or the value of a record of a topic.
    ///
    /// # Errors
    /// If the registry does not return its schema.
    pub(super) fn decode_part<'a>(
        &self,
        topic: &str,
        part: KeyOrValue,
        record: &'a Record,
    ) -> Result<DecodedSqlValue<'a>, String> {
        let bytes = if part == KeyOrValue::Key { &record.key } else { &record.value };
        self.decode(topic, part, bytes.as_deref(), wire::id_header(&record.headers, part))
    }

    /// The same for its bytes, and the header that names their schema.
    pub(super) fn decode<'a>(
        &self,
        topic: &str,
        part: KeyOrValue,
        bytes: Option<&'a [u8]>,
        id_header: Option<&Bytes>,
    ) -> Result<DecodedSqlValue<'a>, String> {
        let Some(bytes) = bytes else { return Ok(DecodedSqlValue::Null) };
        if let Some(schemas) = &self.schemas {
            schemas
                .require_schema(topic, part, bytes, id_header)
                .map_err(|error| error.to_string())?;
        }

        let decoded =
            self.schemas.as_ref().and_then(|schemas| schemas.decode(topic, part, bytes, id_header));
        match decoded {
            Some(Ok(text)) => return Ok(DecodedSqlValue::Text(Cow::Owned(text))),
            // Errors of keys do not count: a binary number can begin like the prefix of a schema.
            Some(Err(reason)) if part == KeyOrValue::Value => {
                let mut errors = self.schema_errors.lock();
                let (count, _) = errors.get_or_insert((0, reason));
                *count += 1;
            }
            _ => {}
        }

        Ok(match std::str::from_utf8(bytes) {
            Ok(text) => DecodedSqlValue::Text(Cow::Borrowed(text)),
            Err(_) => DecodedSqlValue::Blob(bytes),
        })
    }

    /// Whether [`SqlValueDecoder::encode`] refuses text for a topic.
    pub(super) fn refuses_text(&self, topic: &str) -> bool {
        let Some(guard) = &self.text_guard else { return false };
        KeyOrValue::BOTH.into_iter().any(|part| guard.may_refuse(topic, part))
    }

    /// Encodes the key and the value of an inserted record with the schema files of its topic.
    /// `cells` are those of its row: a blob is encoded already.
    ///
    /// # Errors
    /// Which of them does not fit, and why, or is text although it has a registered schema.
    pub(super) fn encode(
        &self,
        record: &mut ProducerRecord,
        cells: &[ValueRef<'_>],
    ) -> Result<(), String> {
        let (Some(schemas), Some(text_guard), [_, _, _, key, value, ..]) =
            (&self.schemas, &self.text_guard, cells)
        else {
            return Ok(());
        };

        for (part, cell, bytes) in
            [(KeyOrValue::Key, key, &mut record.key), (KeyOrValue::Value, value, &mut record.value)]
        {
            if matches!(cell, ValueRef::Blob(_)) {
                continue;
            }
            text_guard
                .check(&record.topic, part, bytes.as_deref(), &record.headers)
                .map_err(|refusal| explain_refused_text(&refusal))?;
            schemas
                .encode_in_place(&record.topic, part, bytes)
                .map_err(|reason| format!("{}: {reason}", record.topic))?;
        }
        Ok(())
    }

    /// How many values have a schema that cannot decode them, and the first error.
    pub fn schema_errors(&self) -> Option<(u64, String)> {
        self.schema_errors.lock().clone()
    }
}

/// The error of an insert of text, with the options that help.
fn explain_refused_text(refusal: &TextRefusal) -> String {
    let remedy = match refusal {
        TextRefusal::HasSchema { .. } => {
            "with `--schema-registry none`, an insert copies the bytes of records, and `kafkarium \
             produce` encodes JSON with a registered schema"
        }
        TextRefusal::Unknown { .. } => "`--schema-registry none` writes without that check",
    };
    format!("{refusal}: {remedy}")
}

/// A record as a row, with the columns that a query needs.
#[derive(Debug)]
pub(super) struct SqlRecordRow {
    pub partition: i32,
    pub offset: i64,
    pub timestamp: i64,
    pub key: Option<Bytes>,
    pub value: Option<Bytes>,
    pub headers: Option<String>,
    /// The headers that name the schemas of the key and the value.
    pub id_headers: [Option<Bytes>; 2],
}

/// The headers that name the schemas of a record's key and value.
pub(super) fn id_headers(record: &Record) -> [Option<Bytes>; 2] {
    [KeyOrValue::Key, KeyOrValue::Value].map(|part| wire::id_header(&record.headers, part).cloned())
}

impl SqlRecordRow {
    pub(crate) fn from_record(partition: i32, record: Record, needs_headers: bool) -> SqlRecordRow {
        let headers = if needs_headers { headers_to_json(&record.headers) } else { None };
        let id_headers = id_headers(&record);
        let Record { offset, timestamp, key, value, .. } = record;
        SqlRecordRow { partition, offset, timestamp, key, value, headers, id_headers }
    }
}

/// Headers as a JSON object in their order, each value as text, or as `{"hex": …}` where it is
/// none. A name may come more than once.
pub(super) fn headers_to_json(headers: &[(String, Option<Bytes>)]) -> Option<String> {
    if headers.is_empty() {
        return None;
    }

    let entry = |(name, value): &(String, Option<Bytes>)| {
        let value = match value.as_deref().map(|bytes| (bytes, std::str::from_utf8(bytes))) {
            None => json!(null),
            Some((_, Ok(text))) => json!(text),
            Some((bytes, Err(_))) => json!({"hex": hex::encode(bytes)}),
        };
        format!("{}:{value}", json!(name))
    };
    Some(format!("{{{}}}", headers.iter().map(entry).collect::<Vec<_>>().join(",")))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn bytes_that_are_text_are_text() {
        let decoder = SqlValueDecoder::default();
        assert_eq!(
            decoder.decode("t", KeyOrValue::Value, Some(b"{\"a\":1}"), None),
            Ok(DecodedSqlValue::Text("{\"a\":1}".into()))
        );
        assert_eq!(
            decoder.decode("t", KeyOrValue::Key, Some(b"\xff\x00"), None),
            Ok(DecodedSqlValue::Blob(b"\xff\x00"))
        );
    }

    #[test]
    fn headers_keep_their_order_and_all_of_their_values() {
        let header = |name: &str, value: Option<&'static [u8]>| {
            (name.to_owned(), value.map(Bytes::from_static))
        };
        let some = [
            header("b", Some(b"1")),
            header("a", None),
            header("b", Some(b"\xff")),
            header("\"", Some(b"")),
        ];
        assert_eq!(
            headers_to_json(&some).as_deref(),
            Some(r#"{"b":"1","a":null,"b":{"hex":"ff"},"\"":""}"#)
        );
        assert_eq!(headers_to_json(&[]), None);
    }
}
