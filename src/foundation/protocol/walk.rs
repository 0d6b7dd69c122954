//! Checks the bytes of a message against its [`Schema`], field by field, before `kafka-protocol`
//! decodes them.
//!
//! The crate checks a claimed number of elements only against the remaining bytes, and an element
//! of one byte may take hundreds in memory. After this check every length and count is backed by
//! bytes, no required field is null, tagged fields have their claimed length, and the number of
//! elements is bounded, so decoding allocates a bounded multiple of the frame.
//!
//! [`validate`] allocates nothing. With a [`KafkaMessageFieldVisitor`], the same code returns the
//! position of each field (`field_tree.rs`). Values and record batches are not checked.

use crate::schema::{Field, FieldType, Schema};
use crate::varint::{self, VarintError};
use std::ops::Range;

/// The maximum number of elements in a request (of arrays of anything but numbers, and unknown
/// tagged fields). Each can take some 150 bytes in memory, however short it is in the message.
pub const MAX_REQUEST_ELEMENTS: usize = 1 << 18;
/// The maximum number of elements in a response: enough for the metadata of a million partitions.
pub(crate) const MAX_RESPONSE_ELEMENTS: usize = 1 << 22;

/// Why bytes do not match a schema.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum WireDecodeError {
    /// A field starts or continues after the end.
    #[error("{field} needs {needed} bytes where {remaining} are left")]
    Truncated {
        /// Kafka's name of the field.
        field: &'static str,
        /// What the field's type or length requires, in bytes; for an array the minimum for its
        /// elements.
        needed: usize,
        /// The remaining bytes.
        remaining: usize,
    },
    /// A length or count below −1.
    #[error("{field} has length {length}")]
    NegativeLength {
        /// Kafka's name of the field.
        field: &'static str,
        /// The claimed length.
        length: i64,
    },
    /// A string of more than 32,767 bytes, which only the flexible encoding can represent.
    #[error("{field} is a string of {length} bytes")]
    LongString {
        /// Kafka's name of the field.
        field: &'static str,
        /// The claimed length, in bytes.
        length: usize,
    },
    /// Null in a version in which the field is not nullable.
    #[error("{field} is null and may not be")]
    UnexpectedNull {
        /// Kafka's name of the field.
        field: &'static str,
    },
    /// A variable-length number of more than 32 bits.
    #[error("{field} has a length of more than 32 bits")]
    LongVarint {
        /// Kafka's name of the field.
        field: &'static str,
    },
    /// A tagged field whose content does not have the claimed length.
    #[error("the tagged field {field} is not as long as it says")]
    TagSize {
        /// Kafka's name of the field.
        field: &'static str,
    },
    /// More elements than a message may contain.
    #[error("the message has more than {0} elements")]
    TooManyElements(usize),
    /// Bytes after the last field.
    #[error("{0} bytes are left over")]
    TrailingBytes(usize),
}

/// The longest string, in bytes, in both encodings.
const MAX_STRING_BYTES: usize = 32_767;

/// Receives the fields during a walk. Positions are byte offsets in the walked bytes.
pub trait KafkaMessageFieldVisitor {
    /// A structure or an array starts, or one structure in an array (`index`).
    fn enter_container(
        &mut self,
        field: &'static str,
        index: Option<usize>,
        kind: FieldType,
        at: usize,
    );
    /// The structure or array that was opened last ends.
    fn exit_container(&mut self, at: usize);
    /// A value: the position of all its bytes, and of the part without its length; `None` if it is
    /// null.
    fn visit_value(
        &mut self,
        field: &'static str,
        index: Option<usize>,
        kind: FieldType,
        all: Range<usize>,
        content: Option<Range<usize>>,
    );
}

impl KafkaMessageFieldVisitor for () {
    fn enter_container(&mut self, _: &'static str, _: Option<usize>, _: FieldType, _: usize) {}
    fn exit_container(&mut self, _: usize) {}
    fn visit_value(
        &mut self,
        _: &'static str,
        _: Option<usize>,
        _: FieldType,
        _: Range<usize>,
        _: Option<Range<usize>>,
    ) {
    }
}

/// Checks that `bytes` are exactly one message of a version.
///
/// # Errors
/// If they are not, or have more than `elements` elements.
pub fn validate(
    bytes: &[u8],
    schema: &Schema,
    version: i16,
    elements: usize,
) -> Result<(), WireDecodeError> {
    walk(bytes, 0, schema, version, elements, &mut ())
}

/// Checks that `bytes` from `at` on are exactly one message of a version, and passes its fields to
/// `visit`.
///
/// # Errors
/// If they are not, or have more than `elements` elements; the fields before the error are valid.
pub fn walk(
    bytes: &[u8],
    at: usize,
    schema: &Schema,
    version: i16,
    elements: usize,
    visit: &mut impl KafkaMessageFieldVisitor,
) -> Result<(), WireDecodeError> {
    let is_flexible = version >= schema.flexible_from;
    let mut walker = KafkaMessageFieldWalker {
        bytes,
        at,
        version,
        is_flexible,
        elements_left: elements,
        elements,
        visit,
    };

    walker.walk_struct(schema.name, schema.fields)?;
    match walker.remaining() {
        0 => Ok(()),
        rest => Err(WireDecodeError::TrailingBytes(rest)),
    }
}

struct KafkaMessageFieldWalker<'a, V> {
    bytes: &'a [u8],
    at: usize,
    version: i16,
    is_flexible: bool,
    elements: usize,
    elements_left: usize,
    visit: &'a mut V,
}

impl<V: KafkaMessageFieldVisitor> KafkaMessageFieldWalker<'_, V> {
    fn remaining(&self) -> usize {
        self.bytes.len() - self.at
    }

    fn truncated_error(&self, field: &'static str, needed: usize) -> WireDecodeError {
        WireDecodeError::Truncated { field, needed, remaining: self.remaining() }
    }

    fn advance_by(
        &mut self,
        field: &'static str,
        size: usize,
    ) -> Result<Range<usize>, WireDecodeError> {
        if size > self.remaining() {
            return Err(self.truncated_error(field, size));
        }
        let range = self.at..self.at + size;
        self.at = range.end;
        Ok(range)
    }

    fn read_fixed_bytes<const N: usize>(
        &mut self,
        field: &'static str,
    ) -> Result<[u8; N], WireDecodeError> {
        let range = self.advance_by(field, N)?;
        Ok(self.bytes[range].try_into().expect("N bytes"))
    }

    /// A number of up to 32 bits in groups of seven. The crate stops after five bytes whatever the
    /// fifth contains, and drops bits that do not fit. Both are errors here.
    fn read_varint(&mut self, field: &'static str) -> Result<u32, WireDecodeError> {
        let mut rest = &self.bytes[self.at..];
        let value =
            varint::take_u64(&mut rest, varint::MAX_BYTES_32).map_err(|error| match error {
                VarintError::Truncated => {
                    WireDecodeError::Truncated { field, needed: 1, remaining: 0 }
                }
                VarintError::TooLong => WireDecodeError::LongVarint { field },
            })?;
        self.at = self.bytes.len() - rest.len();
        u32::try_from(value).map_err(|_| WireDecodeError::LongVarint { field })
    }

    /// A length or count; `None` for null.
    fn read_length(
        &mut self,
        field: &'static str,
        is_short: bool,
    ) -> Result<Option<usize>, WireDecodeError> {
        let length = if self.is_flexible {
            i64::from(self.read_varint(field)?) - 1
        } else if is_short {
            i64::from(i16::from_be_bytes(self.read_fixed_bytes(field)?))
        } else {
            i64::from(i32::from_be_bytes(self.read_fixed_bytes(field)?))
        };

        match length {
            -1 => Ok(None),
            _ => usize::try_from(length)
                .map(Some)
                .map_err(|_| WireDecodeError::NegativeLength { field, length }),
        }
    }

    fn consume_element_budget(&mut self, elements: usize) -> Result<(), WireDecodeError> {
        let left = self.elements_left.checked_sub(elements);
        self.elements_left = left.ok_or(WireDecodeError::TooManyElements(self.elements))?;
        Ok(())
    }

    fn walk_struct(
        &mut self,
        name: &'static str,
        fields: &'static [Field],
    ) -> Result<(), WireDecodeError> {
        let version = self.version;
        for field in fields.iter().filter(|field| field.tag.is_none() && field.is_in(version)) {
            self.walk_value(field.name, None, field.kind, field.is_nullable(version))?;
        }
        if self.is_flexible { self.walk_tagged_fields(name, fields) } else { Ok(()) }
    }

    /// Walks the tagged fields at the end of a structure. One that `fields` lacks in this version
    /// is visited as bytes.
    fn walk_tagged_fields(
        &mut self,
        name: &'static str,
        fields: &'static [Field],
    ) -> Result<(), WireDecodeError> {
        let count = usize::try_from(self.read_varint(name)?).expect("32 bits fit");
        // Each needs a tag and a size.
        if count > self.remaining() / 2 {
            return Err(self.truncated_error(name, count.saturating_mul(2)));
        }
        self.consume_element_budget(count)?;

        for _ in 0..count {
            let tag = self.read_varint(name)?;
            let size = usize::try_from(self.read_varint(name)?).expect("32 bits fit");
            if size > self.remaining() {
                return Err(self.truncated_error(name, size));
            }

            let end = self.at + size;
            match fields.iter().find(|field| field.tag == Some(tag) && field.is_in(self.version)) {
                // The crate ignores the size of a known field, so it has to be right.
                Some(field) => {
                    self.walk_value(field.name, None, field.kind, field.is_nullable(self.version))?;
                    if self.at != end {
                        return Err(WireDecodeError::TagSize { field: field.name });
                    }
                }
                None => {
                    let range = self.advance_by(name, size)?;
                    self.visit.visit_value(
                        "unknown tagged field",
                        None,
                        FieldType::Bytes,
                        range.clone(),
                        Some(range),
                    );
                }
            }
        }
        Ok(())
    }

    /// Checks the value at the present position, passes it to the visitor, and moves past it.
    /// `index` is its position if it is an element of an array.
    fn walk_value(
        &mut self,
        field: &'static str,
        index: Option<usize>,
        kind: FieldType,
        is_nullable: bool,
    ) -> Result<(), WireDecodeError> {
        let start = self.at;
        if let Some(size) = kind.fixed_size() {
            let range = self.advance_by(field, size)?;
            self.visit.visit_value(field, index, kind, range.clone(), Some(range));
            return Ok(());
        }

        let is_present = match kind {
            FieldType::Struct(fields) => {
                // A nullable structure begins with a byte: negative if it is null.
                if is_nullable && i8::from_be_bytes(self.read_fixed_bytes(field)?) < 0 {
                    false
                } else {
                    self.visit.enter_container(field, index, kind, start);
                    self.walk_struct(field, fields)?;
                    self.visit.exit_container(self.at);
                    true
                }
            }
            FieldType::Array(element) => match self.read_length(field, false)? {
                Some(count) => {
                    self.walk_array(field, *element, count, start)?;
                    true
                }
                None => false,
            },
            _ => match self.read_length(field, kind == FieldType::String)? {
                // The old encoding cannot represent longer ones, and Kafka has the same limit in
                // both.
                Some(length) if kind == FieldType::String && length > MAX_STRING_BYTES => {
                    return Err(WireDecodeError::LongString { field, length });
                }
                Some(length) => {
                    let content = self.advance_by(field, length)?;
                    self.visit.visit_value(field, index, kind, start..content.end, Some(content));
                    true
                }
                None => false,
            },
        };

        match (is_present, is_nullable) {
            (true, _) => Ok(()),
            (false, true) => {
                self.visit.visit_value(field, index, kind, start..self.at, None);
                Ok(())
            }
            (false, false) => Err(WireDecodeError::UnexpectedNull { field }),
        }
    }

    fn walk_array(
        &mut self,
        field: &'static str,
        element: FieldType,
        count: usize,
        start: usize,
    ) -> Result<(), WireDecodeError> {
        // Every element needs at least one byte, or its fixed size.
        let needed = count.saturating_mul(element.fixed_size().unwrap_or(1));
        if needed > self.remaining() {
            return Err(self.truncated_error(field, needed));
        }
        if element.fixed_size().is_none() {
            self.consume_element_budget(count)?;
        }

        self.visit.enter_container(field, None, FieldType::Array(&FieldType::Bytes), start);
        for index in 0..count {
            self.walk_value(field, Some(index), element, false)?;
        }
        self.visit.exit_container(self.at);
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::api::ApiKey;
    use crate::schema;
    use std::assert_matches;

    fn walk_error(api: ApiKey, version: i16, body: &[u8]) -> WireDecodeError {
        validate(body, schema::request(api), version, MAX_REQUEST_ELEMENTS)
            .expect_err("hostile bytes")
    }

    #[test]
    fn a_count_without_bytes_is_refused() {
        let error = walk_error(ApiKey::Metadata, 0, &[0x7F, 0xFF, 0xFF, 0xFF]);
        let claimed = usize::try_from(i32::MAX).expect("fits");
        assert_eq!(
            error,
            WireDecodeError::Truncated { field: "Topics", needed: claimed, remaining: 0 }
        );
        let error = walk_error(ApiKey::Metadata, 9, &[0xFF, 0xFF, 0xFF, 0xFF, 0x0F]);
        assert_matches!(error, WireDecodeError::Truncated { field: "Topics", .. }, "{error}");
    }

    #[test]
    fn a_flexible_string_has_the_length_limit_of_the_old_encoding() {
        // ConsumerGroupDescribe 0: one group id; lengths are one more than they are.
        let named = |length: usize| {
            let mut body = vec![2];
            let claimed = u32::try_from(length + 1).expect("short");
            body.extend(
                [claimed & 0x7F | 0x80, (claimed >> 7) & 0x7F | 0x80, claimed >> 14]
                    .map(|byte| byte as u8),
            );
            body.extend(vec![b'g'; length]);
            body.extend([0, 0]);
            body
        };
        let schema = schema::request(ApiKey::ConsumerGroupDescribe);
        assert_eq!(validate(&named(32_767), schema, 0, 10), Ok(()));
        let error = validate(&named(32_768), schema, 0, 10).expect_err("too long");
        assert_matches!(error, WireDecodeError::LongString { length: 32_768, .. }, "{error}");
    }

    #[test]
    fn lengths_nulls_and_tags_have_to_be_right() {
        assert_eq!(
            walk_error(ApiKey::Metadata, 0, &[0xFF, 0xFF, 0xFF, 0xFE]),
            WireDecodeError::NegativeLength { field: "Topics", length: -2 }
        );
        // Null topics: from version 1 on only.
        assert_eq!(
            walk_error(ApiKey::Metadata, 0, &[0xFF; 4]),
            WireDecodeError::UnexpectedNull { field: "Topics" }
        );
        assert_eq!(validate(&[0xFF; 4], schema::request(ApiKey::Metadata), 1, 1), Ok(()));
        assert_eq!(
            walk_error(ApiKey::Metadata, 9, &[0xFF; 6]),
            WireDecodeError::LongVarint { field: "Topics" }
        );
        assert_eq!(
            walk_error(ApiKey::Metadata, 9, &[0xFF, 0xFF, 0xFF, 0xFF, 0x1F]),
            WireDecodeError::LongVarint { field: "Topics" }
        );
        assert_eq!(
            walk_error(ApiKey::Metadata, 0, &[0, 0, 0, 0, 9]),
            WireDecodeError::TrailingBytes(1)
        );
        // ListConfigResources 0: an unknown tag with three bytes is valid, with four not.
        let schema = schema::request(ApiKey::ListConfigResources);
        assert_eq!(validate(&[1, 77, 3, 1, 2, 3], schema, 0, 1), Ok(()));
        assert_matches!(
            validate(&[1, 77, 4, 1, 2, 3], schema, 0, 1),
            Err(WireDecodeError::Truncated { .. })
        );
        assert_eq!(
            validate(&[1, 77, 3, 1, 2, 3], schema, 0, 0),
            Err(WireDecodeError::TooManyElements(0))
        );
    }

    #[test]
    fn a_known_tag_must_have_its_claimed_size() {
        // Fetch 12: everything zero and empty, and the cluster id as tag 0.
        let with_tag = |size: u8| {
            let mut body = vec![0; 4 + 4 + 4 + 4 + 1 + 4 + 4];
            body.extend([1, 1, 1]);
            body.extend([1, 0, size, 3, b'm', b'e']);
            body
        };
        let schema = schema::request(ApiKey::Fetch);
        assert_eq!(validate(&with_tag(3), schema, 12, 1), Ok(()));
        assert_eq!(
            validate(&with_tag(2), schema, 12, 1),
            Err(WireDecodeError::TagSize { field: "ClusterId" })
        );
    }
}
