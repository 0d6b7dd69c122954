//! The types in an Avro schema: their names, and the [`ValueTypes`] that `encode` takes for the
//! schema and its fields.

use super::fixed::AvroFixedLogicalType;
use super::logical_type::AvroLogicalType;
use super::{AvroNamedKind, AvroSchema, AvroType};
use crate::{FieldTypes, ValueTypes};

impl AvroSchema {
    /// The full names of its records, enums and fixed types.
    pub(crate) fn type_names(&self) -> impl Iterator<Item = &str> {
        self.names.iter().map(|named| named.name.as_str())
    }

    pub(crate) fn value_types(&self) -> ValueTypes {
        self.types_of(&self.root)
    }

    pub(crate) fn field_types(&self, name: &str) -> Option<FieldTypes> {
        self.field_types_in(&self.root, name)
    }

    fn field_types_in(&self, kind: &AvroType, name: &str) -> Option<FieldTypes> {
        match kind {
            AvroType::Map(values) => {
                Some(FieldTypes { types: self.types_of(values), is_named: false })
            }
            AvroType::Union(branches) => branches
                .iter()
                .filter_map(|branch| self.field_types_in(branch, name))
                .reduce(FieldTypes::or),
            AvroType::Named(index) => {
                let AvroNamedKind::Record(fields) = &self.named_type(*index).kind else {
                    return None;
                };
                let field = fields.iter().find(|field| field.name == name)?;
                Some(FieldTypes { types: self.types_of(&field.kind), is_named: true })
            }
            _ => None,
        }
    }

    /// The JSON types that the encoder accepts for an Avro type.
    fn types_of(&self, kind: &AvroType) -> ValueTypes {
        match kind {
            AvroType::Null => ValueTypes::NULL,
            AvroType::Boolean => ValueTypes::BOOLEAN,
            AvroType::Int | AvroType::Long => ValueTypes::INTEGER,
            AvroType::Float | AvroType::Double => ValueTypes::NUMBER,
            AvroType::Bytes | AvroType::String => ValueTypes::TEXT,
            AvroType::Array(_) => ValueTypes::LIST,
            AvroType::Map(_) => ValueTypes::OBJECT,
            AvroType::Union(branches) => branches
                .iter()
                .fold(ValueTypes::NONE, |types, branch| types | self.types_of(branch)),
            AvroType::Logical(AvroLogicalType::Decimal { .. }) => ValueTypes::DECIMAL,
            AvroType::Logical(_) => ValueTypes::FORMATTED_TEXT | ValueTypes::INTEGER,
            AvroType::Named(index) => match &self.named_type(*index).kind {
                AvroNamedKind::Record(_) => ValueTypes::OBJECT,
                AvroNamedKind::Fixed {
                    logical_type: AvroFixedLogicalType::Decimal { .. }, ..
                } => ValueTypes::DECIMAL,
                AvroNamedKind::Enum { .. } | AvroNamedKind::Fixed { .. } => {
                    ValueTypes::FORMATTED_TEXT
                }
            },
        }
    }
}
