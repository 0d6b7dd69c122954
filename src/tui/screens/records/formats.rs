//! The formats in which the Records screen shows keys, values and headers: JSON, text, hexadecimal, and numbers.

use crate::pen::{escape_unprintable, to_single_line, wrap};
use crate::theme::ColorRole;
use crate::widgets::json::{self, StyledJsonLine};
use kafkarium_command::DisplayRecord;

/// The most bytes that are shown on one line.
const INLINE_BYTES_MAX: usize = 100;

/// How the bytes of a record are shown.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum RecordDisplayFormat {
    /// As text, and a JSON value with indentation.
    #[default]
    Json,
    Text,
    Hex,
    /// As Kafka's serializers for numbers write them.
    Numbers,
}

/// Key, value and header values of a record, each on one line. `None`: null.
pub(super) struct SingleLineRecordText {
    pub(super) key: Option<String>,
    pub(super) value: Option<String>,
    pub(super) headers: Vec<Option<String>>,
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

    pub(super) fn format_single_line(self, record: &DisplayRecord) -> SingleLineRecordText {
        let original = record.original.as_deref();
        let part = |text: Option<&String>, bytes: Option<&Option<Vec<u8>>>| {
            let bytes = bytes.map_or(text.map(String::as_bytes), Option::as_deref)?;
            let start = &bytes[..bytes.len().min(INLINE_BYTES_MAX)];
            Some(match self {
                RecordDisplayFormat::Json | RecordDisplayFormat::Text => to_single_line(text?),
                RecordDisplayFormat::Hex => format_hex(start),
                RecordDisplayFormat::Numbers => format_bytes_as_numbers(start),
            })
        };
        let headers = record.headers.iter().enumerate();
        SingleLineRecordText {
            key: part(record.key.as_ref(), original.map(|bytes| &bytes.key)),
            value: part(record.value.as_ref(), original.map(|bytes| &bytes.value)),
            headers: headers
                .map(|(at, (_, text))| part(Some(text), original.map(|bytes| &bytes.headers[at].1)))
                .collect(),
        }
    }

    /// The whole value in lines of at most `cells` cells.
    pub(super) fn value_lines(self, record: &DisplayRecord, cells: u16) -> Vec<StyledJsonLine> {
        let Some(text) = &record.value else {
            return vec![vec![(
                ColorRole::Dim,
                "∅ tombstone: deletes this key when the topic is compacted".to_owned(),
            )]];
        };
        let bytes = record.original.as_ref().and_then(|bytes| bytes.value.as_deref()).unwrap_or(text.as_bytes());
        let wrapped = |text: &str| wrap(text, cells).into_iter().map(|line| vec![(ColorRole::Text, line)]).collect();
        match self {
            RecordDisplayFormat::Json => json::pretty_lines(text).unwrap_or_else(|| wrapped(&escape_unprintable(text))),
            RecordDisplayFormat::Text => wrapped(&escape_unprintable(text)),
            RecordDisplayFormat::Hex => hex_dump(bytes, if cells >= 73 { 16 } else { 8 }),
            RecordDisplayFormat::Numbers => wrapped(&format_bytes_as_numbers(bytes)),
        }
    }
}

fn format_hex(bytes: &[u8]) -> String {
    bytes.iter().map(|byte| format!("{byte:02x}")).collect::<Vec<_>>().join(" ")
}

/// Lines with the position, the bytes, and those of them that are ASCII.
fn hex_dump(bytes: &[u8], per_line: usize) -> Vec<StyledJsonLine> {
    let line = |(index, bytes): (usize, &[u8])| {
        let ascii = bytes.iter().map(|byte| if byte.is_ascii_graphic() { char::from(*byte) } else { '.' });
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
    fn a_long_key_and_a_null_header_are_visible_in_every_format() {
        let headers = vec![("none".to_owned(), None)];
        let original =
            RawRecordFields { key: Some(42_i64.to_be_bytes().to_vec()), value: Some(vec![0xff, b'a']), headers };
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
            let shown = format.format_single_line(&record);
            assert_eq!(
                (shown.key.as_deref(), shown.value.as_deref(), shown.headers),
                (Some(key), Some(value), vec![None])
            );
        }
    }
}
