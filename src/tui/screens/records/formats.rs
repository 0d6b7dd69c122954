//! The formats in which the Records screen shows keys, values and headers: JSON, text, hexadecimal,
//! and numbers.

use crate::pen::{escape_unprintable, to_single_line};
use crate::theme::ColorRole;
use crate::widgets::json::{self, StyledJsonLine};
use kafkarium_command::DisplayRecord;
use serde::Deserialize;
use serde_json::value::RawValue;

/// The most bytes that are shown on one line.
const INLINE_BYTES_MAX: usize = 100;
/// The most bytes of text that are formatted for one line: more than any terminal is wide.
const INLINE_TEXT_BYTES_MAX: usize = 1_024;

/// How the bytes of a record are shown.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum RecordDisplayFormat {
    /// As text, and a JSON value with indentation. A row has only the payload of Kafka Connect's
    /// JSON.
    #[default]
    Json,
    Text,
    Hex,
    /// As Kafka's serializers for numbers write them.
    Numbers,
}

impl RecordDisplayFormat {
    pub(super) fn name(self) -> &'static str {
        match self {
            RecordDisplayFormat::Json => "json",
            RecordDisplayFormat::Text => "text",
            RecordDisplayFormat::Hex => "hex",
            RecordDisplayFormat::Numbers => "numbers",
        }
    }

    /// The format that `v` selects.
    pub(super) fn next(self) -> RecordDisplayFormat {
        match self {
            RecordDisplayFormat::Json => RecordDisplayFormat::Text,
            RecordDisplayFormat::Text => RecordDisplayFormat::Hex,
            RecordDisplayFormat::Hex => RecordDisplayFormat::Numbers,
            RecordDisplayFormat::Numbers => RecordDisplayFormat::Json,
        }
    }

    /// The beginning of a key or value on one line; `None` for null.
    pub(super) fn format_single_line(self, part: RecordPart<'_>) -> Option<String> {
        let bytes = part.bytes?;
        let start = &bytes[..bytes.len().min(INLINE_BYTES_MAX)];
        let single_line = |text| to_single_line(start_of(text, INLINE_TEXT_BYTES_MAX));
        Some(match self {
            RecordDisplayFormat::Json => {
                single_line(connect_payload(part.text).unwrap_or(part.text))
            }
            RecordDisplayFormat::Text => single_line(part.text),
            RecordDisplayFormat::Hex => format_hex(start),
            RecordDisplayFormat::Numbers => format_bytes_as_numbers(start),
        })
    }

    /// A whole key or header on as many lines as it has line ends; `None` for null.
    pub(super) fn format_whole(self, part: RecordPart<'_>) -> Option<String> {
        let bytes = part.bytes?;
        Some(match self {
            RecordDisplayFormat::Json | RecordDisplayFormat::Text => escape_unprintable(part.text),
            RecordDisplayFormat::Hex => format_hex(bytes),
            RecordDisplayFormat::Numbers => format_bytes_as_numbers(bytes),
        })
    }

    /// The lines of a whole value. Those of a hex dump fit into `cells` cells.
    pub(super) fn value_lines(self, value: RecordPart<'_>, cells: u16) -> Vec<StyledJsonLine> {
        let Some(bytes) = value.bytes else {
            let text = "∅ tombstone: deletes this key when the topic is compacted";
            return vec![vec![(ColorRole::Dim, text.to_owned())]];
        };

        let structured = match self {
            RecordDisplayFormat::Json => json::pretty_lines(value.text, value.is_cut),
            RecordDisplayFormat::Hex => Some(hex_dump(bytes, if cells >= 73 { 16 } else { 8 })),
            RecordDisplayFormat::Text | RecordDisplayFormat::Numbers => None,
        };
        structured.unwrap_or_else(|| {
            let text = self.format_whole(value).unwrap_or_default();
            text.split('\n').map(|line| vec![(ColorRole::Text, line.to_owned())]).collect()
        })
    }
}

/// The key, the value or a header's value of a record.
#[derive(Debug, Clone, Copy)]
pub(super) struct RecordPart<'a> {
    text: &'a str,
    /// `None` for null.
    bytes: Option<&'a [u8]>,
    /// It is only the start of a longer one.
    pub(super) is_cut: bool,
}

impl<'a> RecordPart<'a> {
    fn new(text: Option<&'a str>, original: Option<&'a Option<Vec<u8>>>) -> RecordPart<'a> {
        let bytes = original.map_or(text.map(str::as_bytes), Option::as_deref);
        RecordPart { text: text.unwrap_or_default(), bytes, is_cut: false }
    }

    /// Its first bytes, at most so many.
    pub(super) fn start(self, bytes_max: usize) -> RecordPart<'a> {
        let text = start_of(self.text, bytes_max);
        let bytes = self.bytes.map(|bytes| &bytes[..bytes.len().min(bytes_max)]);
        let is_cut =
            text.len() < self.text.len() || bytes.map(<[u8]>::len) < self.bytes.map(<[u8]>::len);
        RecordPart { text, bytes, is_cut }
    }

    pub(super) fn key(record: &'a DisplayRecord) -> RecordPart<'a> {
        RecordPart::new(record.key.as_deref(), record.original.as_ref().map(|bytes| &bytes.key))
    }

    pub(super) fn value(record: &'a DisplayRecord) -> RecordPart<'a> {
        RecordPart::new(record.value.as_deref(), record.original.as_ref().map(|bytes| &bytes.value))
    }

    pub(super) fn header(record: &'a DisplayRecord, index: usize) -> RecordPart<'a> {
        let original = record.original.as_ref().and_then(|bytes| bytes.headers.get(index));
        RecordPart::new(Some(&record.headers[index].1), original.map(|(_, value)| value))
    }
}

/// The whole characters in the first bytes of a text.
fn start_of(text: &str, bytes_max: usize) -> &str {
    &text[..text.floor_char_boundary(bytes_max)]
}

/// What Kafka Connect's JSON converter writes with `schemas.enable`.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct ConnectEnvelope<'a> {
    #[serde(borrow)]
    schema: &'a RawValue,
    #[serde(borrow)]
    payload: &'a RawValue,
}

/// The payload of such an envelope, as it is written; `None` for any other text.
fn connect_payload(text: &str) -> Option<&str> {
    // serde would also read a list of two values as the struct.
    if !text.starts_with('{') {
        return None;
    }

    let ConnectEnvelope { schema, payload } = serde_json::from_str(text).ok()?;
    (schema.get().starts_with('{') || schema.get() == "null").then(|| payload.get())
}

fn format_hex(bytes: &[u8]) -> String {
    bytes.iter().map(|byte| format!("{byte:02x}")).collect::<Vec<_>>().join(" ")
}

/// Lines with the position, the bytes, and those of them that are ASCII.
fn hex_dump(bytes: &[u8], per_line: usize) -> Vec<StyledJsonLine> {
    let line = |(index, bytes): (usize, &[u8])| {
        let ascii =
            bytes.iter().map(|byte| if byte.is_ascii_graphic() { char::from(*byte) } else { '.' });
        vec![
            (ColorRole::Dim, format!("{:06x}  ", index * per_line)),
            (ColorRole::Text, format!("{:<1$} ", format_hex(bytes), 3 * per_line)),
            (ColorRole::Dim, ascii.collect()),
        ]
    };
    bytes.chunks(per_line).enumerate().map(line).collect()
}

/// The big-endian numbers that have this many bytes, or else each byte.
fn format_bytes_as_numbers(bytes: &[u8]) -> String {
    if let Ok(bytes) = bytes.try_into() {
        format!("{} (long)  {:?} (double)", i64::from_be_bytes(bytes), f64::from_be_bytes(bytes))
    } else if let Ok(bytes) = bytes.try_into() {
        format!("{} (int)  {:?} (float)", i32::from_be_bytes(bytes), f32::from_be_bytes(bytes))
    } else if let Ok(bytes) = bytes.try_into() {
        format!("{} (short)", i16::from_be_bytes(bytes))
    } else {
        format!("{} (bytes)", bytes.iter().map(u8::to_string).collect::<Vec<_>>().join(" "))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use kafkarium_command::RawRecordFields;

    #[test]
    fn a_row_has_the_payload_of_connect_and_all_of_any_other_json() {
        let row = |format: RecordDisplayFormat, text| {
            format.format_single_line(RecordPart::new(Some(text), None)).unwrap_or_default()
        };
        let envelope = r#"{"schema": {"type": "struct"}, "payload": {"b": 1.50, "a": null}}"#;
        assert_eq!(row(RecordDisplayFormat::Json, envelope), r#"{"b": 1.50, "a": null}"#);
        assert_eq!(row(RecordDisplayFormat::Text, envelope), envelope);

        for other in [
            r#"{"payload":1}"#,
            r#"{"schema":"v2","payload":1}"#,
            r#"{"schema":{},"payload":1,"id":7}"#,
            "[{},1]",
        ] {
            assert_eq!(row(RecordDisplayFormat::Json, other), other);
        }
    }

    #[test]
    fn a_long_key_and_a_null_header_are_visible_in_every_format() {
        let headers = vec![("none".to_owned(), None)];
        let original = RawRecordFields {
            key: Some(42_i64.to_be_bytes().to_vec()),
            value: Some(vec![0xff, b'a']),
            headers,
        };
        let record = DisplayRecord {
            key: Some("\0\0\0\0\0\0\0*".to_owned()),
            value: Some(r"\xffa".to_owned()),
            headers: vec![("none".to_owned(), String::new())],
            original: Some(Box::new(original)),
            ..DisplayRecord::default()
        };
        for (format, key, value) in [
            (RecordDisplayFormat::Text, r"\x00\x00\x00\x00\x00\x00\x00*", r"\xffa"),
            (RecordDisplayFormat::Hex, "00 00 00 00 00 00 00 2a", "ff 61"),
            (RecordDisplayFormat::Numbers, "42 (long)  2.08e-322 (double)", "-159 (short)"),
        ] {
            let parts = [
                RecordPart::key(&record),
                RecordPart::value(&record),
                RecordPart::header(&record, 0),
            ];
            let expected = [Some(key.to_owned()), Some(value.to_owned()), None];
            assert_eq!(parts.map(|part| format.format_single_line(part)), expected);
            assert_eq!(parts.map(|part| format.format_whole(part)), expected);
        }
    }
}
