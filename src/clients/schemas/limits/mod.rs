//! The limits of schemas, with the names that errors use.
//!
//! A limit that applies at registration leaves stored schemas usable. The other limits protect the
//! process, so they apply to every schema, also from another registry.

use std::fmt;

/// The highest allowed value of a quantity. It prints as the error for a schema or record beyond
/// it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct SchemaLimit {
    name: &'static str,
    pub max: usize,
    unit: &'static str,
}

const fn limit(name: &'static str, max: usize, unit: &'static str) -> SchemaLimit {
    SchemaLimit { name, max, unit }
}

/// At registration: an Avro or JSON schema with its metadata, rules and names of references.
pub(crate) const SCHEMA_SIZE: SchemaLimit = limit("schema size", 2_000_000, "bytes");
/// The same for Protobuf, whose files keep their comments. `compute.proto` of googleapis has 4 MB.
pub(crate) const PROTOBUF_SIZE: SchemaLimit = limit("schema size", 6_000_000, "bytes");
/// At registration: records, enums and fixed types of Avro, or messages and enums of a Protobuf
/// file.
pub(crate) const TYPES: SchemaLimit = limit("number of types", 10_000, "types");
/// The schemas that one needs, directly and indirectly.
pub(crate) const REFERENCES: SchemaLimit = limit("number of references", 1_000, "schemas");
/// The texts of a schema and all that it needs.
pub(crate) const TOTAL_SIZE: SchemaLimit = limit("size with references", 16 << 20, "bytes");
/// A name with its namespace or package, which each of its members repeats.
pub(crate) const NAME_LENGTH: SchemaLimit = limit("name length", 1_024, "bytes");
/// Names, numbers, strings and symbols of a `.proto` file.
pub(crate) const TOKENS: SchemaLimit = limit("number of tokens", 1 << 20, "tokens");
/// Protobuf messages that are declared in each other, and parts of an option's name.
pub(crate) const DECLARATION_DEPTH: SchemaLimit = limit("declaration depth", 32, "levels");
/// Braces in the value of a Protobuf option.
pub(crate) const OPTION_DEPTH: SchemaLimit = limit("option depth", 64, "levels");
/// Resolving the names of a schema and its references. A step is about one byte that is copied or
/// compared.
pub(crate) const PARSING_WORK: SchemaLimit = limit("parsing work", 100_000_000, "steps");
/// Comparing two schemas. A step is a pair of types or fields, or a byte of the report.
pub(crate) const COMPARISON_WORK: SchemaLimit = limit("comparison work", 5_000_000, "steps");
/// Avro types in each other during a comparison. A record counts three levels, as it takes more of
/// the stack.
pub(crate) const COMPARISON_DEPTH: SchemaLimit = limit("comparison depth", 1_000, "levels");
/// Expanding Avro defaults: all of a schema at registration, or those of a record. A step is a
/// value or a byte.
pub(crate) const DEFAULTS_WORK: SchemaLimit = limit("work for defaults", 2 << 20, "steps");
/// Avro values in each other: JSON parsers accept no more.
pub(crate) const VALUE_DEPTH: SchemaLimit = limit("value depth", 100, "levels");
/// The JSON of a record. An array of a billion nulls takes no bytes in Avro.
pub(crate) const DECODED_SIZE: SchemaLimit = limit("decoded size", 8 << 20, "bytes");
/// What each byte of a record adds to [`DECODED_SIZE`], and each of its values to
/// [`DEFAULTS_WORK`].
pub(crate) const RECORD_ALLOWANCE: usize = 256;

impl SchemaLimit {
    /// # Errors
    /// The limit's name and value, if `amount` is beyond it.
    pub(crate) fn check(self, amount: usize) -> Result<(), String> {
        if amount > self.max { Err(self.to_string()) } else { Ok(()) }
    }

    /// The same limit for a record with this many bytes or values.
    pub(crate) fn for_record(self, size: usize) -> SchemaLimit {
        SchemaLimit { max: self.max.saturating_add(size.saturating_mul(RECORD_ALLOWANCE)), ..self }
    }

    /// The result of a comparison that this limit has ended.
    pub(crate) fn to_incompatibility(self) -> crate::SchemaIncompatibility {
        crate::SchemaIncompatibility {
            kind: "LIMIT_EXCEEDED",
            path: "/".to_owned(),
            reason: self.to_string(),
        }
    }
}

impl fmt::Display for SchemaLimit {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "it exceeds the limit `{}` of {} {}", self.name, self.max, self.unit)
    }
}

#[cfg(test)]
mod tests;
