//! [`ValueTypes`]: the types that a schema allows for a value or a field. They decide whether
//! `8001` without quotes is a number or a text.
//!
//! Not here: validation. A value of an allowed type can still be invalid.

use super::{Json, ParsedSchema};
use std::ops::{BitAnd, BitOr};

/// A set of types of JSON values.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ValueTypes(u16);

impl ValueTypes {
    pub const NONE: ValueTypes = ValueTypes(0);
    /// What a value without a schema can be.
    pub const ANY: ValueTypes = ValueTypes(0xFF);
    pub const NULL: ValueTypes = ValueTypes(1);
    pub const BOOLEAN: ValueTypes = ValueTypes(1 << 1);
    pub(crate) const INTEGER: ValueTypes = ValueTypes(1 << 2);
    /// Integers and fractions.
    pub const NUMBER: ValueTypes = ValueTypes(0b11 << 2);
    /// Text of a certain form, which is never empty: a symbol of an enum, a time.
    pub(crate) const FORMATTED_TEXT: ValueTypes = ValueTypes(1 << 4);
    /// Any text, also an empty one.
    pub const TEXT: ValueTypes = ValueTypes(0b11 << 4);
    pub const LIST: ValueTypes = ValueTypes(1 << 6);
    pub const OBJECT: ValueTypes = ValueTypes(1 << 7);
    /// A number in quotes: Avro's `decimal`.
    pub const DECIMAL: ValueTypes = ValueTypes(1 << 8);

    /// The type of a value. `1.0` is no integer for Avro.
    pub(crate) fn of(value: &Json) -> ValueTypes {
        match value {
            Json::Null => ValueTypes::NULL,
            Json::Bool(_) => ValueTypes::BOOLEAN,
            Json::Number(number) if !number.as_str().contains(['.', 'e', 'E']) => {
                ValueTypes::INTEGER
            }
            Json::Number(_) => ValueTypes::NUMBER,
            Json::Text(text) if text.is_empty() => ValueTypes::TEXT,
            Json::Text(_) => ValueTypes::FORMATTED_TEXT,
            Json::List(_) => ValueTypes::LIST,
            Json::Object(_) => ValueTypes::OBJECT,
        }
    }

    /// Whether it has all of these types.
    pub fn contains(self, types: ValueTypes) -> bool {
        self & types == types
    }

    /// Whether it has one of these types.
    pub fn intersects(self, types: ValueTypes) -> bool {
        self & types != ValueTypes::NONE
    }
}

impl BitOr for ValueTypes {
    type Output = ValueTypes;

    fn bitor(self, other: ValueTypes) -> ValueTypes {
        ValueTypes(self.0 | other.0)
    }
}

impl BitAnd for ValueTypes {
    type Output = ValueTypes;

    fn bitand(self, other: ValueTypes) -> ValueTypes {
        ValueTypes(self.0 & other.0)
    }
}

/// What a schema allows for a field of its objects.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct FieldTypes {
    pub types: ValueTypes,
    /// Whether the schema has the field by its name, and not as any key of a map.
    pub is_named: bool,
}

impl FieldTypes {
    /// The field in a schema that is one of two alternatives.
    pub(crate) fn or(self, other: FieldTypes) -> FieldTypes {
        FieldTypes { types: self.types | other.types, is_named: self.is_named || other.is_named }
    }
}

impl ParsedSchema {
    /// The types of its values.
    pub(crate) fn value_types(&self) -> ValueTypes {
        match self {
            ParsedSchema::Avro(schema) => schema.value_types(),
            ParsedSchema::Json(schema) => schema.value_types(),
            ParsedSchema::Protobuf(schema) => {
                schema.first_message().map_or(ValueTypes::NONE, |it| it.value_types())
            }
        }
    }

    /// The types of a field of its values. `None`: it has no rule for the field.
    pub(crate) fn field_types(&self, name: &str) -> Option<FieldTypes> {
        match self {
            ParsedSchema::Avro(schema) => schema.field_types(name),
            ParsedSchema::Json(schema) => schema.field_types(name),
            ParsedSchema::Protobuf(schema) => schema.first_message()?.field_types(name),
        }
    }
}
