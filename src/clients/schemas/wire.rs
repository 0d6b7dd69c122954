//! How a record names its schema. Its prefix is a zero byte and the schema's id in four bytes,
//! followed by the value. A header can have the same instead, or a one and the schema's GUID
//! (Confluent's `SchemaId`).

use bytes::Bytes;
use std::fmt;
use uuid::Uuid;

/// The first byte.
const MAGIC: u8 = 0;
/// The first byte of a header with a GUID.
const GUID_MAGIC: u8 = 1;
/// The bytes before the value.
const HEADER_LEN: usize = 5;

/// The key or the value of a record.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum KeyOrValue {
    Key,
    Value,
}

impl KeyOrValue {
    /// The key and the value.
    pub const BOTH: [KeyOrValue; 2] = [KeyOrValue::Key, KeyOrValue::Value];

    /// `key` or `value`.
    pub fn name(self) -> &'static str {
        match self {
            KeyOrValue::Key => "key",
            KeyOrValue::Value => "value",
        }
    }
}

/// The id of a record's schema, and its value. `None`: it has no such prefix. No schema has the id
/// 0, so small integers of eight bytes have none.
pub fn split_schema_id(bytes: &[u8]) -> Option<(i32, &[u8])> {
    let (head, value) = bytes.split_at_checked(HEADER_LEN)?;
    let id = i32::from_be_bytes(head[1..].try_into().expect("four bytes"));
    (head[0] == MAGIC && id > 0).then_some((id, value))
}

/// The name of a schema in a registry.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum SchemaId {
    Number(i32),
    Guid(Uuid),
}

impl fmt::Display for SchemaId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            SchemaId::Number(id) => id.fmt(f),
            SchemaId::Guid(guid) => guid.fmt(f),
        }
    }
}

/// The header that names the schema of a record's key or value.
pub fn id_header(headers: &[(String, Option<Bytes>)], part: KeyOrValue) -> Option<&Bytes> {
    let name = id_header_name(part);
    headers.iter().rev().find(|(other, _)| other == name)?.1.as_ref()
}

/// The name of that header.
pub fn id_header_name(part: KeyOrValue) -> &'static str {
    match part {
        KeyOrValue::Key => "__key_schema_id",
        KeyOrValue::Value => "__value_schema_id",
    }
}

/// The schema in a header, and the bytes that follow it in a prefix: Protobuf's message indexes.
pub(crate) fn split_id_header(header: &[u8]) -> Option<(SchemaId, &[u8])> {
    match header.split_first()? {
        (&GUID_MAGIC, rest) => rest
            .split_first_chunk()
            .map(|(guid, rest)| (SchemaId::Guid(Uuid::from_bytes(*guid)), rest)),
        _ => split_schema_id(header).map(|(id, rest)| (SchemaId::Number(id), rest)),
    }
}

/// The bytes of a value with the id of its schema.
pub(crate) fn prepend_schema_id(id: i32, value: &[u8]) -> Vec<u8> {
    let mut bytes = Vec::with_capacity(HEADER_LEN + value.len());
    bytes.push(MAGIC);
    bytes.extend_from_slice(&id.to_be_bytes());
    bytes.extend_from_slice(value);
    bytes
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_record_begins_with_its_schema() {
        assert_eq!(split_schema_id(&prepend_schema_id(258, b"x")), Some((258, &b"x"[..])));
        assert_eq!(prepend_schema_id(258, b"x"), [0, 0, 0, 1, 2, b'x']);
        for other in [&b""[..], b"\0\0\0\0", b"{\"a\":1}", b"\0\xff\0\0\0", b"\0\0\0\0\0\0\0\x07"] {
            assert_eq!(split_schema_id(other), None);
        }
    }
}
