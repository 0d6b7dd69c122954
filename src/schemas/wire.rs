//! The prefix of a record with a schema: a zero byte and the schema's id in four bytes, followed by the value.

/// The first byte.
const MAGIC: u8 = 0;
/// The bytes before the value.
const HEADER_LEN: usize = 5;

/// The id of a record's schema, and its value. `None`: it has no such prefix. No schema has the id 0, so small integers of eight bytes have
/// none.
pub fn split_schema_id(bytes: &[u8]) -> Option<(i32, &[u8])> {
    let (head, value) = bytes.split_at_checked(HEADER_LEN)?;
    let id = i32::from_be_bytes(head[1..].try_into().expect("four bytes"));
    (head[0] == MAGIC && id > 0).then_some((id, value))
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
