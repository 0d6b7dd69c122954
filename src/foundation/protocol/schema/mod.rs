//! The structure of every supported message: names, types and versions of fields, as tables.
//!
//! The tables in `schema/` are generated from Kafka's message definitions by
//! `examples/generate_schema.rs`, whose header has the command; their own headers name the Kafka
//! release. Run it again after a change of `api.rs`. The tables only describe where a field starts
//! and ends: `walk.rs` uses them to check bytes before `kafka-protocol` decodes them, and
//! `field_tree.rs` to name fields. Nothing here encodes a message.

mod requests;
mod responses;

use crate::api::ApiKey;

/// One message.
#[derive(Debug, PartialEq)]
pub struct Schema {
    /// Kafka's name, such as `FetchRequest`.
    pub name: &'static str,
    /// The first version with compact lengths and tagged fields (KIP-482); `i16::MAX` if there is
    /// none.
    pub flexible_from: i16,
    /// Its fields, in the order of the wire; tagged ones stand among them.
    pub fields: &'static [Field],
}

/// One field of a message or of a structure in it.
#[derive(Debug, PartialEq)]
pub struct Field {
    /// Kafka's name.
    pub name: &'static str,
    /// What it holds.
    pub kind: FieldType,
    /// The first version that has it.
    pub since: i16,
    /// The last version that has it.
    pub until: i16,
    /// The first version in which it may be null; `i16::MAX` if it never may.
    pub nullable_since: i16,
    /// Its tag, if it is one of the tagged fields.
    pub tag: Option<u32>,
}

/// What a field holds.
#[derive(Debug, Clone, Copy, PartialEq)]
pub enum FieldType {
    /// One byte, zero or not.
    Bool,
    /// One byte.
    Int8,
    /// Two bytes.
    Int16,
    /// Two bytes, never negative.
    Uint16,
    /// Four bytes.
    Int32,
    /// Four bytes, never negative.
    Uint32,
    /// Eight bytes.
    Int64,
    /// Eight bytes, IEEE 754.
    Float64,
    /// Sixteen bytes.
    Uuid,
    /// A length and UTF-8.
    String,
    /// A length and bytes.
    Bytes,
    /// A length and record batches.
    Records,
    /// Fields one after another.
    Struct(&'static [Field]),
    /// A count and elements.
    Array(&'static FieldType),
}

impl FieldType {
    /// The size in bytes, where it does not depend on the value.
    pub fn fixed_size(self) -> Option<usize> {
        match self {
            FieldType::Bool | FieldType::Int8 => Some(1),
            FieldType::Int16 | FieldType::Uint16 => Some(2),
            FieldType::Int32 | FieldType::Uint32 => Some(4),
            FieldType::Int64 | FieldType::Float64 => Some(8),
            FieldType::Uuid => Some(16),
            FieldType::String
            | FieldType::Bytes
            | FieldType::Records
            | FieldType::Struct(_)
            | FieldType::Array(_) => None,
        }
    }
}

impl Field {
    /// Whether a version has it.
    pub fn is_in(&self, version: i16) -> bool {
        (self.since..=self.until).contains(&version)
    }

    /// Whether it may be null in a version.
    pub fn is_nullable(&self, version: i16) -> bool {
        version >= self.nullable_since
    }

    const fn from(mut self, version: i16) -> Field {
        self.since = version;
        self
    }

    const fn upto(mut self, version: i16) -> Field {
        self.until = version;
        self
    }

    const fn null(mut self, version: i16) -> Field {
        self.nullable_since = version;
        self
    }

    const fn tag(mut self, tag: u32) -> Field {
        self.tag = Some(tag);
        self
    }
}

/// A field of every version.
const fn field(name: &'static str, kind: FieldType) -> Field {
    Field { name, kind, since: 0, until: i16::MAX, nullable_since: i16::MAX, tag: None }
}

/// The shape of an API's request.
///
/// # Panics
/// If an API was added and the tables were not generated again; a test walks through all.
pub fn request(api: ApiKey) -> &'static Schema {
    requests::of(api.key()).expect("a table for every API: run examples/generate_schema.rs")
}

/// The shape of an API's response.
///
/// # Panics
/// As [`request`].
pub fn response(api: ApiKey) -> &'static Schema {
    responses::of(api.key()).expect("a table for every API: run examples/generate_schema.rs")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_api_has_both_tables_under_its_name() {
        for api in ApiKey::ALL {
            assert_eq!(request(*api).name, format!("{}Request", api.name()));
            assert_eq!(response(*api).name, format!("{}Response", api.name()));
        }
    }
}
