//! The record that the produce form sends again.
//!
//! Invariant: a key, value or header that the user does not edit is sent with its bytes, also if
//! text cannot show them.

use crate::pen::{escape_unprintable, to_single_line};
use kafkarium_command::{DisplayRecord, RawRecordFields, split_first_word};

/// A header with its name and its value, which may be null.
type RecordHeader = (String, Option<Vec<u8>>);

/// The key or the value of the record.
#[derive(Debug, Clone, Default)]
pub(super) struct EditableResendKeyOrValue {
    /// The first text of its field.
    pub(super) text: String,
    pub(super) bytes: Option<Vec<u8>>,
}

impl EditableResendKeyOrValue {
    fn new(text: Option<&str>, bytes: Option<Vec<u8>>) -> EditableResendKeyOrValue {
        let text = text.unwrap_or_default();
        let has_only_whitespace_controls =
            text.split(['\t', '\r']).all(|part| escape_unprintable(part) == part);
        EditableResendKeyOrValue {
            text: if has_only_whitespace_controls {
                text.to_owned()
            } else {
                escape_unprintable(text)
            },
            bytes,
        }
    }

    pub(super) fn is_unchanged(&self, typed: &str) -> bool {
        self.text.trim() == typed
    }

    /// Whether its text is not its bytes, so that an edited text would not be what the user means.
    pub(super) fn is_binary(&self) -> bool {
        self.bytes.as_deref().unwrap_or_default() != self.text.as_bytes()
    }
}

/// The record, with the text of each part.
#[derive(Debug, Clone, Default)]
pub(super) struct ResendFormRecord {
    pub(super) key: EditableResendKeyOrValue,
    pub(super) value: EditableResendKeyOrValue,
    /// Each as `name=value`; a null one is its name alone.
    headers: Vec<(String, RecordHeader)>,
}

impl ResendFormRecord {
    pub(super) fn new(record: &DisplayRecord) -> ResendFormRecord {
        let RawRecordFields { key, value, headers } = record.original_bytes();
        let with_text = |((name, text), header): (&(String, String), RecordHeader)| {
            let word = if header.1.is_some() { format!("{name}={text}") } else { name.clone() };
            (to_single_line(word.trim()), header)
        };
        ResendFormRecord {
            key: EditableResendKeyOrValue::new(record.key.as_deref(), key),
            value: EditableResendKeyOrValue::new(record.value.as_deref(), value),
            headers: record.headers.iter().zip(headers).map(with_text).collect(),
        }
    }

    /// Its key and value as they were read.
    pub(super) fn key_and_value(&self) -> RawRecordFields {
        RawRecordFields {
            key: self.key.bytes.clone(),
            value: self.value.bytes.clone(),
            headers: Vec::new(),
        }
    }

    /// The first text of the field for the headers.
    pub(super) fn headers_text(&self) -> String {
        self.headers.iter().map(|(text, _)| text.as_str()).collect::<Vec<_>>().join(" ")
    }

    /// The headers of a typed text: those of the record that it still has, and new ones, which
    /// are quoted as in a command.
    ///
    /// # Errors
    /// A word that is no `NAME=VALUE`, or whose quote is not closed.
    pub(super) fn parse_headers<'t>(&self, typed: &'t str) -> Result<Vec<RecordHeader>, &'t str> {
        let mut unused = self.headers.clone();
        if typed == self.headers_text().trim() {
            return Ok(unused.into_iter().map(|(_, header)| header).collect());
        }

        let mut rest = typed;
        let mut headers = Vec::new();
        while let Some(word) = rest.split_whitespace().next() {
            // A header of the record may contain blanks, so its whole text is compared.
            let is_next = |text: &str| {
                rest.strip_prefix(text)
                    .is_some_and(|after| after.is_empty() || after.starts_with(' '))
            };
            if let Some(index) = unused.iter().position(|(text, _)| is_next(text)) {
                let (text, header) = unused.remove(index);
                headers.push(header);
                rest = rest[text.len()..].trim_start();
            } else {
                let (header, after) = split_first_word(rest).ok_or(word)?;
                let (name, value) = header.split_once('=').ok_or(word)?;
                headers.push((name.into(), Some(value.into())));
                rest = after.trim_start();
            }
        }
        Ok(headers)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn headers_keep_their_bytes_when_another_one_is_edited() {
        let headers: Vec<RecordHeader> = vec![
            ("trace id".into(), Some(vec![0xff, b' ', 0])),
            ("none".into(), None),
            ("try".into(), Some("1".into())),
        ];
        let texts = [("trace id", "\\xff \0"), ("none", ""), ("try", "1")]
            .map(|(name, text)| (name.into(), text.into()));
        let original = Some(Box::new(RawRecordFields {
            headers: headers.clone(),
            ..RawRecordFields::default()
        }));
        let resend = ResendFormRecord::new(&DisplayRecord {
            headers: texts.to_vec(),
            original,
            ..DisplayRecord::default()
        });
        assert_eq!(resend.headers_text(), r"trace id=\xff \x00 none try=1");
        let edited = [&headers[..2], &[("try".into(), Some("2".into()))]].concat();
        assert_eq!(resend.parse_headers(r"trace id=\xff \x00 none try=2"), Ok(edited));
        assert_eq!(resend.parse_headers("none other"), Err("other"));
    }

    #[test]
    fn a_quoted_header_keeps_its_blanks() {
        let form = ResendFormRecord::default();
        let header = |name: &str, value: &str| (name.to_owned(), Some(value.into()));
        let expected = vec![header("a", "x y=z"), header("b", "1  2")];
        assert_eq!(form.parse_headers(r#"a="x y=z" 'b=1  2'"#), Ok(expected));
        assert_eq!(form.parse_headers("a='x y=z"), Err("a='x"));
    }
}
