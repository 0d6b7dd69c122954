//! Records as text: the input of `produce` and the output of `consume`.
//!
//! Invariants: a record that was written as JSON is read as the same record. Bytes that are not
//! UTF-8 are written unchanged in text, and as hexadecimal in JSON (`value_hex`). A value, key or
//! header that is JSON keeps its numbers, order and white space. A line of JSON that is not a
//! record is an error.
//!
//! Not here: tables (`csv_input`), encodings (`input`), sending and fetching.

use super::produce_guards::RecordGuards;
use crate::cli::common::input;
use bytes::{Buf, Bytes};
use clap::ValueEnum;
use kafkarium_client::consumer::ConsumerRecord;
use kafkarium_client::producer::OutgoingRecord;
use kafkarium_command::values::parse_timestamp;
use kafkarium_protocol::batch;
use kafkarium_schemas::{KeyOrValue, SchemaSerializer};
use kafkarium_text::{OrderedJsonFields, decode_hex};
use kafkarium_workload::job::RecordTemplate;
use serde::Deserialize;
use serde_json::value::RawValue;
use std::io::{self, Write};
use std::time::Duration;

/// How input is read.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, ValueEnum)]
pub(crate) enum ProduceInputFormat {
    /// Each line is a value
    #[default]
    Text,
    /// Each line is an object: {"key":…,"value":…,"headers":{…},"partition":…,"timestamp":…}
    Json,
    /// A table with a header line. Other columns than key, value, headers, partition and timestamp
    /// are fields of a JSON value
    Csv,
}

/// `--decimal-sign`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub(crate) enum DecimalSign {
    /// 1200.5
    #[value(alias = ".")]
    Point,
    /// 1200,5 or 1.200,5
    #[value(alias = ",")]
    Comma,
}

/// Parses the lines of an input into records, with the defaults for every record.
#[derive(Debug, Clone, Default)]
pub(crate) struct InputRecordParser {
    pub topic: String,
    /// How a line is read.
    pub format: ProduceInputFormat,
    /// In text, the separator between key and value.
    pub key_separator: Option<String>,
    /// The key and the partition of records without one, and the headers of every record.
    pub template: RecordTemplate,
    /// In text, whether every value is null.
    pub writes_tombstones: bool,
    /// In text and tables, the text that means null.
    pub null: Option<String>,
    /// In a table, the separator of cells; by default that of the header.
    pub separator: Option<u8>,
    /// In a table, the decimal sign; by default that of each column.
    pub decimal_sign: Option<DecimalSign>,
    /// How long a row of a table may wait for later rows, which show its decimal sign. `None` for a
    /// file, which never pauses.
    pub lookahead_timeout: Option<Duration>,
    /// In a table, a column `value` is a field as any other.
    pub is_object: bool,
    /// The encoders for keys and values with schemas.
    pub encoders: KeyValueSerializers,
    /// How many bytes a batch of the topic may have (`max.message.bytes`), where records are sent
    /// as they are.
    pub bytes_max: Option<usize>,
    /// The checks that refuse a valid record because of its topic.
    pub guards: RecordGuards,
    /// The records are only checked, and read again later. So nothing is printed about them.
    pub is_trial: bool,
}

/// Schemas for the keys and the values of records, where they have some.
#[derive(Debug, Clone, Default)]
pub(crate) struct KeyValueSerializers {
    /// For keys.
    pub key: Option<SchemaSerializer>,
    /// For values.
    pub value: Option<SchemaSerializer>,
}

impl KeyValueSerializers {
    /// Those of value and key that have no schema.
    pub(super) fn plain_parts(&self) -> impl Iterator<Item = KeyOrValue> {
        let parts = [(KeyOrValue::Value, &self.value), (KeyOrValue::Key, &self.key)];
        parts.into_iter().filter(|(_, schema)| schema.is_none()).map(|(part, _)| part)
    }

    /// Encodes the key and the value with their schemas.
    ///
    /// # Errors
    /// Which of them does not fit, and why.
    fn encode(&self, record: &mut OutgoingRecord) -> Result<(), String> {
        let parts = [
            (KeyOrValue::Key, &self.key, &mut record.key),
            (KeyOrValue::Value, &self.value, &mut record.value),
        ];
        parts.into_iter().try_for_each(|(part, serializer, bytes)| {
            serializer
                .as_ref()
                .map_or(Ok(()), |serializer| serializer.serialize_in_place(part, bytes))
        })
    }
}

impl InputRecordParser {
    /// Parses a line as the record with this number, from 0. `timestamp_ms` is the time of a record
    /// without a timestamp.
    ///
    /// # Errors
    /// Why the line is not a record.
    pub(crate) fn parse_line(
        &self,
        line: Bytes,
        number: u64,
        timestamp_ms: i64,
    ) -> Result<OutgoingRecord, String> {
        let mut record = self.template.without_value(number, timestamp_ms);
        let hex_parts = match self.format {
            ProduceInputFormat::Json => parse_json_line(&line, &mut record)?,
            ProduceInputFormat::Text | ProduceInputFormat::Csv => {
                self.parse_text_line(line, &mut record)?;
                Vec::new()
            }
        };
        self.encode(&mut record, &hex_parts)?;
        Ok(record)
    }

    /// Encodes a record with its schemas, and checks that it suits its topic. The input has named
    /// the bytes of `hex_parts`, so those are no text.
    ///
    /// # Errors
    /// If it does not fit a schema, a guard refuses it, or it is too large for any batch.
    pub(crate) fn encode(
        &self,
        record: &mut OutgoingRecord,
        hex_parts: &[KeyOrValue],
    ) -> Result<(), String> {
        self.encoders.encode(record)?;

        for part in self.encoders.plain_parts().filter(|part| !hex_parts.contains(part)) {
            self.guards.check_text(&self.topic, part, record)?;
        }
        self.guards.check_timestamp(record)?;

        let size = min_batch_size(record);
        match self.bytes_max.filter(|limit| size > *limit) {
            None => Ok(()),
            Some(limit) => Err(format!(
                "the record has {} bytes, and {} takes {} at most: raise its max.message.bytes",
                size, self.topic, limit
            )),
        }
    }

    fn parse_text_line(&self, mut line: Bytes, record: &mut OutgoingRecord) -> Result<(), String> {
        if let Some(separator) =
            self.key_separator.as_ref().map(String::as_bytes).filter(|between| !between.is_empty())
        {
            let at = line.windows(separator.len()).position(|window| window == separator);
            let at = at.ok_or_else(|| {
                format!(
                    "there is no separator `{}` between key and value",
                    separator.escape_ascii()
                )
            })?;
            record.key = self.bytes_unless_null(line.split_to(at));
            line.advance(separator.len());
        }
        if !self.writes_tombstones {
            record.value = self.bytes_unless_null(line);
        }
        Ok(())
    }

    /// The bytes, unless they mean null.
    pub(crate) fn bytes_unless_null(&self, bytes: Bytes) -> Option<Bytes> {
        let is_null = self.null.as_ref().is_some_and(|null| null.as_bytes() == bytes);
        (!is_null).then_some(bytes)
    }
}

/// The smallest size of a batch with only this record, in bytes.
fn min_batch_size(record: &OutgoingRecord) -> usize {
    /// Lengths and times take one byte or more each.
    const RECORD_LEAST: usize = 7;
    let of = |bytes: &Option<Bytes>| bytes.as_ref().map_or(0, Bytes::len);
    let headers =
        record.headers.iter().map(|(name, value)| 2 + name.len() + of(value)).sum::<usize>();
    batch::HEADER_SIZE + RECORD_LEAST + of(&record.key) + of(&record.value) + headers
}

/// The error of the JSON parser, without its own line numbers.
fn format_json_error(error: &serde_json::Error) -> String {
    let line = error.line();
    let column = error.column();
    let message = error.to_string();
    let message =
        message.strip_suffix(&format!(" at line {line} column {column}")).unwrap_or(&message);
    let place = if column > 0 { format!(" at character {column}") } else { String::new() };
    let message = match message {
        "expected value" | "expected ident" => {
            "a value is missing, or a text lacks its double quotes"
        }
        "key must be a string" => "the name of a field needs double quotes",
        "trailing characters" => "more text follows its end",
        _ if error.is_eof() => "it ends too early, and cannot continue on the next line",
        other => other,
    };
    format!("the JSON is invalid{place}: {message}")
}

fn deserialize_json<'a, T: Deserialize<'a>>(text: &'a str) -> Result<T, String> {
    serde_json::from_str(text).map_err(|error| format_json_error(&error))
}

/// Sets the parts of `record` that a line of `--format json` has, and returns those that are
/// hexadecimal there. An unknown field is an error.
fn parse_json_line(line: &[u8], record: &mut OutgoingRecord) -> Result<Vec<KeyOrValue>, String> {
    let line = input::decode_utf8(line)?;
    if !line.trim_start().starts_with('{') {
        let example = r#"{"key":"a","value":"b"}"#;
        return Err(format!("--format json needs an object such as {example} on each line"));
    }

    let OrderedJsonFields(fields) = deserialize_json(line)?;
    let mut hex_parts = Vec::new();
    for (name, field) in fields {
        match name.as_str() {
            "key" => record.key = json_value_to_bytes(field)?,
            "value" => record.value = json_value_to_bytes(field)?,
            "key_hex" => {
                record.key = Some(parse_hex(field)?);
                hex_parts.push(KeyOrValue::Key);
            }
            "value_hex" => {
                record.value = Some(parse_hex(field)?);
                hex_parts.push(KeyOrValue::Value);
            }
            "headers" => record.headers.extend(parse_headers(field)?),
            "partition" => {
                let partition = field.get().parse().ok().filter(|number| *number >= 0);
                record.partition =
                    Some(partition.ok_or("`partition` is not the number of a partition")?);
            }
            "timestamp" => {
                let text = serde_json::from_str::<String>(field.get()).ok();
                let at =
                    text.map_or_else(|| field.get().parse().ok(), |text| parse_timestamp(&text));
                record.timestamp_ms = at.ok_or(
                    "`timestamp` is neither milliseconds nor a time like 2026-01-31T12:00:00Z",
                )?;
            }
            // `consume` writes these fields too, and its output has to be readable.
            "topic" | "offset" | "leader_epoch" | "key_error" | "value_error" => {}
            other => {
                return Err(format!(
                    "`{other}` is not a part of a record: use key, value, headers, partition and \
                     timestamp, or leave out --format json to write each line as a value"
                ));
            }
        }
    }
    Ok(hex_parts)
}

/// The bytes of a string, nothing for null, and the unchanged JSON of any other value.
fn json_value_to_bytes(value: &RawValue) -> Result<Option<Bytes>, String> {
    match value.get() {
        "null" => Ok(None),
        text if text.starts_with('"') => {
            deserialize_json::<String>(text).map(|text| Some(Bytes::from(text)))
        }
        other => Ok(Some(Bytes::copy_from_slice(other.as_bytes()))),
    }
}

/// The headers that a JSON object or a list of pairs names.
fn parse_headers(value: &RawValue) -> Result<Vec<(String, Option<Bytes>)>, String> {
    match value.get().as_bytes().first() {
        Some(b'{') => {
            let OrderedJsonFields(fields) = deserialize_json(value.get())?;
            fields
                .into_iter()
                .map(|(name, value)| Ok((name, json_value_to_bytes(value)?)))
                .collect()
        }
        Some(b'[') => {
            deserialize_json::<Vec<&RawValue>>(value.get())?.into_iter().map(parse_header).collect()
        }
        _ => Err("`headers` is neither an object nor a list of pairs".to_owned()),
    }
}

fn parse_header(pair: &RawValue) -> Result<(String, Option<Bytes>), String> {
    let wrong = || "each header has to be a pair of name and value".to_owned();
    let (name, value) =
        serde_json::from_str::<(String, &RawValue)>(pair.get()).map_err(|_| wrong())?;
    if !value.get().starts_with('{') {
        return Ok((name, json_value_to_bytes(value)?));
    }
    match deserialize_json::<OrderedJsonFields<'_>>(value.get())?.0.as_slice() {
        [(key, hex)] if key == "hex" => Ok((name, Some(parse_hex(hex)?))),
        _ => Err(wrong()),
    }
}

/// Headers in a cell of a table: as JSON, or as `consume --with headers` writes them.
pub(crate) fn parse_headers_cell(cell: &str) -> Result<Vec<(String, Option<Bytes>)>, String> {
    if cell.starts_with(['{', '[']) {
        return parse_headers(deserialize_json(cell)?);
    }
    cell.split(',')
        .filter(|part| !part.trim().is_empty())
        .map(|part| match part.split_once('=') {
            Some((name, value)) => {
                Ok((name.trim().to_owned(), Some(Bytes::copy_from_slice(value.as_bytes()))))
            }
            None => Err(format!(
                "`{part}` is not a header: write NAME=VALUE, separated by commas, or a JSON object"
            )),
        })
        .collect()
}

fn parse_hex(value: &RawValue) -> Result<Bytes, String> {
    let digits = serde_json::from_str::<String>(value.get()).ok();
    digits
        .and_then(|digits| decode_hex(&digits))
        .ok_or_else(|| "a field for bytes is not hexadecimal text".to_owned())
}

/// A part of a record that `consume` shows beside the value.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub(crate) enum PrintedRecordField {
    /// The partition's number
    Partition,
    /// The offset
    Offset,
    /// Milliseconds since 1970 UTC
    Timestamp,
    /// The key
    Key,
    /// NAME=VALUE, with commas between
    Headers,
}

/// Writes a record as text: the parts asked for, in that order, and the value. No newline follows.
pub(crate) fn write_record_text(
    out: &mut impl Write,
    read: &ConsumerRecord,
    parts: &[PrintedRecordField],
    separator: &str,
) -> io::Result<()> {
    let record = &read.record;
    for part in parts {
        match part {
            PrintedRecordField::Partition => write!(out, "{}", read.partition.partition)?,
            PrintedRecordField::Offset => write!(out, "{}", record.offset)?,
            PrintedRecordField::Timestamp => write!(out, "{}", record.timestamp)?,
            PrintedRecordField::Key => out.write_all(record.key.as_deref().unwrap_or_default())?,
            PrintedRecordField::Headers => {
                for (index, (name, value)) in record.headers.iter().enumerate() {
                    write!(out, "{}{name}=", if index == 0 { "" } else { "," })?;
                    out.write_all(value.as_deref().unwrap_or_default())?;
                }
            }
        }
        out.write_all(separator.as_bytes())?;
    }
    out.write_all(record.value.as_deref().unwrap_or_default())
}

/// The template of `produce` with these options.
#[cfg(test)]
pub(super) fn template_of(options: &str) -> RecordTemplate {
    use kafkarium_command::{Command, Entrance, ProduceOrStopCommand};

    match format!("produce orders {options}").parse() {
        Ok(Command::Produce(ProduceOrStopCommand::Records(produce))) => {
            RecordTemplate::new(&produce, Entrance::Shell)
        }
        other => panic!("{other:?}"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use kafkarium_client::metadata::TopicPartition;
    use kafkarium_protocol::records::Record;
    use kafkarium_tasks::record_to_json;
    use proptest::prelude::*;

    fn parser(format: ProduceInputFormat) -> InputRecordParser {
        InputRecordParser { topic: "orders".to_owned(), format, ..InputRecordParser::default() }
    }

    impl InputRecordParser {
        fn parse(&self, line: &[u8], number: u64, at_ms: i64) -> Result<OutgoingRecord, String> {
            self.parse_line(Bytes::copy_from_slice(line), number, at_ms)
        }
    }

    fn record_to_text(
        record: &ConsumerRecord,
        parts: &[PrintedRecordField],
        separator: &str,
    ) -> Vec<u8> {
        let mut line = Vec::new();
        write_record_text(&mut line, record, parts, separator).unwrap();
        line
    }

    fn bytes(text: &str) -> Option<Bytes> {
        Some(Bytes::copy_from_slice(text.as_bytes()))
    }

    #[test]
    fn a_record_that_no_batch_takes_is_refused_with_size_and_setting() {
        let parser = InputRecordParser { bytes_max: Some(100), ..parser(ProduceInputFormat::Text) };
        assert!(parser.parse(&[b'x'; 32], 0, 0).is_ok());
        assert_eq!(
            parser.parse(&[b'x'; 33], 0, 0),
            Err("the record has 101 bytes, and orders takes 100 at most: raise its max.message.bytes".to_owned())
        );
    }

    #[test]
    fn text_is_a_value_or_key_and_value() {
        let plain = parser(ProduceInputFormat::Text);
        assert_eq!(
            plain.parse(b"a:b", 0, 5).map(|record| (record.key, record.value, record.timestamp_ms)),
            Ok((None, bytes("a:b"), 5))
        );
        let keyed = InputRecordParser { key_separator: Some("::".to_owned()), ..plain };
        assert_eq!(
            keyed.parse(b"k::v::w", 0, 5).map(|record| (record.key, record.value)),
            Ok((bytes("k"), bytes("v::w")))
        );
        assert!(keyed.parse(b"no key", 0, 5).is_err());
    }

    #[test]
    fn json_is_an_object_with_nothing_unknown() {
        let json = parser(ProduceInputFormat::Json);
        let record = json.parse(
            br#"{"key":"k","value":{"a":1},"headers":{"h":"x"},"partition":2,"timestamp":9}"#,
            0,
            5,
        );
        let record = record.expect("a record");
        assert_eq!((record.key, record.value), (bytes("k"), bytes(r#"{"a":1}"#)));
        assert_eq!((record.partition, record.timestamp_ms), (Some(2), 9));
        assert_eq!(record.headers, [("h".to_owned(), bytes("x"))]);
        for wrong in [
            "",
            "[]",
            "{",
            r#"{"kay":1}"#,
            r#"{"partition":-1}"#,
            r#"{"headers":3}"#,
            r#"{"headers":[["a"]]}"#,
            r#"{"key_hex":"abc"}"#,
            r#"{"value_hex":"zz"}"#,
            r#"{"value_hex":"é"}"#,
            r#"{"timestamp":"now"}"#,
        ] {
            assert!(json.parse(wrong.as_bytes(), 0, 5).is_err(), "{wrong}");
        }
    }

    #[test]
    fn json_values_are_kept_verbatim() {
        let json = parser(ProduceInputFormat::Json);
        for value in [
            "12345678901234567890123",
            "3.14159265358979323846",
            "1.10",
            "1e2",
            r#"{"z": 1, "a":[18446744073709551616]}"#,
            "true",
        ] {
            let line =
                format!(r#"{{"key": {value} ,"headers":{{"h":{value},"a":"é"}},"value":{value}}}"#);
            let record = json
                .parse(line.as_bytes(), 0, 5)
                .unwrap_or_else(|reason| panic!("{value}: {reason}"));
            assert_eq!((record.key, record.value), (bytes(value), bytes(value)));
            assert_eq!(
                record.headers,
                [("h".to_owned(), bytes(value)), ("a".to_owned(), bytes("é"))]
            );
        }
        let record = json.parse(
            br#"{"key":null,"value":null,"timestamp":"1970-01-01T01:00:01+01:00"}"#,
            0,
            5,
        );
        let record = record.expect("a record");
        assert_eq!((record.key, record.value, record.timestamp_ms), (None, None, 1_000));
    }

    #[test]
    fn errors_name_their_position() {
        let reason = |line: &[u8]| {
            parser(ProduceInputFormat::Json).parse(line, 0, 5).expect_err("no record")
        };
        assert_eq!(
            reason(b"[1]"),
            r#"--format json needs an object such as {"key":"a","value":"b"} on each line"#
        );
        assert_eq!(
            reason(b"{\"value\":1} x"),
            "the JSON is invalid at character 13: more text follows its end"
        );
        assert_eq!(reason(b"{\"value\":\"\xE9\"}"), "it is not UTF-8 text: save it as UTF-8");
    }

    #[test]
    fn keys_are_numbered_and_the_null_marker_means_null() {
        let expand_template = InputRecordParser {
            template: template_of("--key k%n"),
            ..parser(ProduceInputFormat::Text)
        };
        assert_eq!(
            expand_template.parse(b"%n", 7, 5).map(|record| (record.key, record.value)),
            Ok((bytes("k7"), bytes("%n")))
        );
        let null = Some("NULL".to_owned());
        let key_separator = Some(":".to_owned());
        let marked = InputRecordParser { null, key_separator, ..parser(ProduceInputFormat::Text) };
        let read = |line: &[u8]| marked.parse(line, 0, 5).map(|record| (record.key, record.value));
        assert_eq!(read(b"alice:NULL"), Ok((bytes("alice"), None)));
        assert_eq!(read(b"NULL:"), Ok((None, bytes(""))));
    }

    #[test]
    fn text_shows_the_requested_fields() {
        let record = ConsumerRecord {
            partition: TopicPartition::new("orders", 3),
            record: Record {
                offset: 7,
                timestamp: 9,
                key: bytes("k"),
                value: bytes("v"),
                headers: vec![("a".to_owned(), bytes("1")), ("b".to_owned(), None)],
            },
            leader_epoch: 0,
        };
        let all = [
            PrintedRecordField::Partition,
            PrintedRecordField::Offset,
            PrintedRecordField::Timestamp,
            PrintedRecordField::Key,
            PrintedRecordField::Headers,
        ];
        assert_eq!(record_to_text(&record, &all, "|"), b"3|7|9|k|a=1,b=|v");
        assert_eq!(record_to_text(&record, &[], "|"), b"v");
    }

    fn any_bytes() -> impl Strategy<Value = Option<Bytes>> {
        proptest::option::of(prop_oneof![
            proptest::collection::vec(any::<u8>(), 0..20).prop_map(Bytes::from),
            ".{0,10}".prop_map(Bytes::from)
        ])
    }

    proptest! {
        #[test]
        fn what_consume_writes_produce_reads(
            key in any_bytes(),
            value in any_bytes(),
            headers in proptest::collection::vec((".{0,5}", any_bytes()), 0..3),
            partition in 0..99_i32,
            timestamp in any::<i64>(),
        ) {
            let record = Record { offset: 7, timestamp, key, value, headers };
            let partition = TopicPartition::new("orders", partition);
            let written = ConsumerRecord { partition: partition.clone(), record: record.clone(), leader_epoch: 2 };
            let line = record_to_json(&written, None);
            let read = parser(ProduceInputFormat::Json).parse(line.to_string().as_bytes(), 0, 0).expect("a record");
            prop_assert_eq!((read.key, read.value, read.headers), (record.key, record.value, record.headers));
            prop_assert_eq!((read.partition, read.timestamp_ms), (Some(partition.partition), timestamp));
        }
    }
}
