//! Reads and writes the fields of coordinators' records, like Kafka's generated classes.

use bytes::{Buf, BufMut, Bytes, BytesMut};
pub(crate) use kafkarium_protocol::varint::put_varint;
use kafkarium_protocol::varint::take_u32;
use std::sync::Arc;

/// A record that does not match its type and version.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("a coordinator's record is malformed")]
pub struct CoordinatorDecodeError;

/// A compact length: the number plus one.
pub(crate) fn put_compact_length(to: &mut BytesMut, length: usize) {
    put_varint(to, u32::try_from(length + 1).expect("what comes from the wire is below 2 GiB"));
}

/// A text with a compact length.
pub(crate) fn put_compact_string(to: &mut BytesMut, text: &str) {
    put_compact_length(to, text.len());
    to.put_slice(text.as_bytes());
}

/// Reads fields one after another. Each fails if its bytes are not there.
#[derive(Debug)]
pub(crate) struct CoordinatorRecordFieldReader<'a> {
    bytes: &'a [u8],
    is_flexible: bool,
}

impl<'a> CoordinatorRecordFieldReader<'a> {
    /// A key, which is never flexible.
    pub(crate) fn for_key(bytes: &'a [u8]) -> CoordinatorRecordFieldReader<'a> {
        CoordinatorRecordFieldReader { bytes, is_flexible: false }
    }

    /// The version of a value, and a reader for the rest. From a version on, lengths are compact
    /// and fields may be tagged (KIP-482).
    ///
    /// # Errors
    /// If the version is negative or truncated.
    pub(crate) fn for_value(
        bytes: &'a [u8],
        flexible_from: i16,
    ) -> Result<(i16, CoordinatorRecordFieldReader<'a>), CoordinatorDecodeError> {
        let mut from = CoordinatorRecordFieldReader { bytes, is_flexible: false };
        let version = from.read_i16()?;
        // A later version may only add tagged fields (KIP-915).
        if version < 0 {
            return Err(CoordinatorDecodeError);
        }
        from.is_flexible = version >= flexible_from;
        Ok((version, from))
    }

    /// The bytes of a tagged field.
    pub(crate) fn for_tagged_field(bytes: &'a [u8]) -> CoordinatorRecordFieldReader<'a> {
        CoordinatorRecordFieldReader { bytes, is_flexible: true }
    }

    /// One byte.
    pub(crate) fn read_i8(&mut self) -> Result<i8, CoordinatorDecodeError> {
        self.bytes.try_get_i8().map_err(|_| CoordinatorDecodeError)
    }

    /// Two bytes.
    pub(crate) fn read_i16(&mut self) -> Result<i16, CoordinatorDecodeError> {
        self.bytes.try_get_i16().map_err(|_| CoordinatorDecodeError)
    }

    /// Four bytes.
    pub(crate) fn read_i32(&mut self) -> Result<i32, CoordinatorDecodeError> {
        self.bytes.try_get_i32().map_err(|_| CoordinatorDecodeError)
    }

    /// Eight bytes.
    pub(crate) fn read_i64(&mut self) -> Result<i64, CoordinatorDecodeError> {
        self.bytes.try_get_i64().map_err(|_| CoordinatorDecodeError)
    }

    fn read_varint(&mut self) -> Result<u32, CoordinatorDecodeError> {
        take_u32(&mut self.bytes).map_err(|_| CoordinatorDecodeError)
    }

    /// A length; `None` for null.
    fn read_length(&mut self, is_string: bool) -> Result<Option<usize>, CoordinatorDecodeError> {
        let length = match (self.is_flexible, is_string) {
            (true, _) => i64::from(self.read_varint()?) - 1,
            (false, true) => i64::from(self.read_i16()?),
            (false, false) => i64::from(self.read_i32()?),
        };
        match length {
            -1 => Ok(None),
            length => usize::try_from(length).map(Some).map_err(|_| CoordinatorDecodeError),
        }
    }

    /// The number of elements; `None` for null.
    pub(crate) fn read_array_length(&mut self) -> Result<Option<usize>, CoordinatorDecodeError> {
        self.read_length(false)
    }

    /// The next `length` bytes.
    pub(crate) fn take_slice(&mut self, length: usize) -> Result<&'a [u8], CoordinatorDecodeError> {
        self.bytes.split_off(..length).ok_or(CoordinatorDecodeError)
    }

    /// A text, or null.
    pub(crate) fn read_nullable_string(
        &mut self,
    ) -> Result<Option<Arc<str>>, CoordinatorDecodeError> {
        let Some(length) = self.read_length(true)? else { return Ok(None) };
        std::str::from_utf8(self.take_slice(length)?)
            .map(|text| Some(Arc::from(text)))
            .map_err(|_| CoordinatorDecodeError)
    }

    /// A text.
    pub(crate) fn read_string(&mut self) -> Result<Arc<str>, CoordinatorDecodeError> {
        self.read_nullable_string()?.ok_or(CoordinatorDecodeError)
    }

    /// Bytes with their length.
    pub(crate) fn read_bytes(&mut self) -> Result<Bytes, CoordinatorDecodeError> {
        let length = self.read_array_length()?.ok_or(CoordinatorDecodeError)?;
        Ok(Bytes::copy_from_slice(self.take_slice(length)?))
    }

    /// Skips the tagged fields.
    pub(crate) fn skip_tagged_fields(&mut self) -> Result<(), CoordinatorDecodeError> {
        self.read_tagged_fields().map(|_| ())
    }

    /// The tagged fields: number and bytes.
    pub(crate) fn read_tagged_fields(
        &mut self,
    ) -> Result<Vec<(u32, &'a [u8])>, CoordinatorDecodeError> {
        let mut fields = Vec::new();
        if self.is_flexible {
            for _ in 0..self.read_varint()? {
                let tag = self.read_varint()?;
                let size =
                    usize::try_from(self.read_varint()?).map_err(|_| CoordinatorDecodeError)?;
                fields.push((tag, self.take_slice(size)?));
            }
        }
        Ok(fields)
    }
}

/// A text with a length of two bytes, as in keys and in versions that are not flexible.
pub(crate) fn put_legacy_string(to: &mut BytesMut, text: &str) {
    to.put_i16(
        i16::try_from(text.len()).expect("names come from the wire, where they are as short"),
    );
    to.put_slice(text.as_bytes());
}

/// The key of a record about a group, or about one part of it: a member, or a regular expression of
/// its subscription.
pub(crate) fn encode_group_key(kind: i16, group: &str, name: Option<&Arc<str>>) -> Bytes {
    let mut to = BytesMut::with_capacity(64);
    to.put_i16(kind);
    put_legacy_string(&mut to, group);
    if let Some(name) = name {
        put_legacy_string(&mut to, name);
    }
    to.freeze()
}
