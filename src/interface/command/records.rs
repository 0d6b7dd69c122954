//! Records in the command language: those to write, their acknowledgement, and those that were
//! read.

use serde::{Deserialize, Serialize};

/// `produce` or `consume`: a verb that is followed by a topic or by a subcommand.
pub trait RecordsVerb: clap::Args {
    /// The verb.
    const NAME: &str;

    /// Adds the topic and the options, but not the subcommands.
    fn augment_options(command: clap::Command) -> clap::Command;
}

/// Kafka's `acks`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Default, Serialize, Deserialize)]
pub enum Acks {
    /// `acks=0`: send and forget.
    None,
    /// `acks=1`: the leader has it.
    Leader,
    /// `acks=all`: every in-sync replica has it.
    #[default]
    All,
}

/// The key, value and headers of a record, as they are in the log.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct RawRecordFields {
    /// `None` for no key, which is not the same as an empty one.
    pub key: Option<Vec<u8>>,
    /// `None` for a tombstone.
    pub value: Option<Vec<u8>>,
    /// In their order. A name may repeat, and a value may be null.
    pub headers: Vec<(String, Option<Vec<u8>>)>,
}

/// The records that a user has entered in the console's produce form.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct ProduceFormInput {
    pub topic: String,
    /// The partition. Without one it is chosen by the key, or else round-robin.
    pub partition: Option<i32>,
    pub record: RawRecordFields,
    /// Whether the topic has a schema. The form has applied it, so no schema file may encode the
    /// record again.
    pub has_schema: bool,
    /// How many acknowledgements to wait for.
    pub acks: Acks,
    /// How many times to send it.
    pub count: u32,
}

/// A record that was read, with its key, value and headers as text.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct DisplayRecord {
    pub partition: i32,
    pub offset: i64,
    /// Its timestamp, milliseconds since 1970 UTC.
    pub timestamp_ms: i64,
    /// The key, if it has one, as text; bytes that are no UTF-8 are shown as `\xNN`.
    pub key: Option<String>,
    /// The value, or `None` for a tombstone.
    pub value: Option<String>,
    pub headers: Vec<(String, String)>,
    /// The leader epoch of its batch; −1 if the response has none.
    pub leader_epoch: i32,
    /// Its bytes, if the text above is not the same: it has invalid UTF-8, a null header, or a
    /// schema.
    pub original: Option<Box<RawRecordFields>>,
    pub transaction: RecordTransaction,
}

/// The transaction of a record.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum RecordTransaction {
    /// It has none, or its reader does not track transactions.
    #[default]
    None,
    Committed,
    Aborted,
    /// No marker of this producer was read after it.
    Open {
        producer_id: i64,
    },
}

impl DisplayRecord {
    /// The bytes of its key, value and headers as text.
    pub fn text_size(&self) -> usize {
        let headers = self.headers.iter().flat_map(|(name, value)| [name, value]);
        self.key.iter().chain(&self.value).chain(headers).map(String::len).sum()
    }

    /// The bytes that were read.
    pub fn original_bytes(&self) -> RawRecordFields {
        let bytes = |text: &String| text.clone().into_bytes();
        self.original.as_deref().cloned().unwrap_or_else(|| RawRecordFields {
            key: self.key.as_ref().map(bytes),
            value: self.value.as_ref().map(bytes),
            headers: self
                .headers
                .iter()
                .map(|(name, value)| (name.clone(), Some(bytes(value))))
                .collect(),
        })
    }
}

/// A null header value, with `produce --escapes`.
pub const NULL_ESCAPE: &str = r"\N";

/// Bytes as `produce --escapes` reads them. `%` and `=` are escaped too: they have a meaning in its
/// options.
pub(crate) fn encode_byte_escapes(bytes: &[u8]) -> String {
    let escape = |byte: &u8| match byte {
        b' '..=b'~' if !br"\%=".contains(byte) => char::from(*byte).to_string(),
        _ => format!(r"\x{byte:02x}"),
    };
    bytes.iter().map(escape).collect()
}

/// Replaces each `\xNN` by its byte. Any other backslash stays.
pub fn decode_byte_escapes(text: &str) -> Vec<u8> {
    let mut parts = text.split(r"\x");
    let mut bytes = parts.next().unwrap_or_default().as_bytes().to_vec();
    for part in parts {
        let digits =
            part.get(..2).filter(|digits| digits.bytes().all(|digit| digit.is_ascii_hexdigit()));
        match digits.and_then(|digits| u8::from_str_radix(digits, 16).ok()) {
            Some(byte) => bytes.extend([byte].into_iter().chain(part[2..].bytes())),
            None => bytes.extend(br"\x".iter().copied().chain(part.bytes())),
        }
    }
    bytes
}
