//! [`ProtobufMessageType`]: one message type, for records that do not name theirs, with the
//! [`ValueTypes`] of its fields.

use super::{ProtobufSchema, builtin, format_error_chain, from_json, split_message_type, to_json};
use crate::{FieldTypes, Json, SchemaMismatchError, ValueTypes};
use prost_reflect::prost::Message;
use prost_reflect::{DynamicMessage, FieldDescriptor, Kind, MessageDescriptor, Value};
use std::collections::BTreeSet;

/// The JSON field with the numbers of fields that a record has and its message type lacks.
const UNKNOWN_FIELDS_KEY: &str = "@unknown_fields";

/// A message type with the types that it uses.
#[derive(Debug, Clone)]
pub(crate) struct ProtobufMessageType(pub(super) MessageDescriptor);

impl ProtobufSchema {
    /// The message type that [`ProtobufSchema::encode`] writes.
    pub(crate) fn first_message(&self) -> Option<ProtobufMessageType> {
        self.message_defining_file().messages().next().map(ProtobufMessageType)
    }
}

impl ProtobufMessageType {
    /// A message without a prefix, as JSON. Fields that the type lacks are listed, because they
    /// show a wrong or old file.
    pub(crate) fn decode_to_json(&self, bytes: &[u8]) -> Result<String, SchemaMismatchError> {
        let invalid = |reason| {
            SchemaMismatchError::new(format!("it is not a valid {}: {reason}", self.0.full_name()))
        };
        let message = DynamicMessage::decode(self.0.clone(), bytes);
        let message = message.map_err(|error| invalid(format_error_chain(&error)))?;

        let mut unknown = BTreeSet::new();
        collect_unknown_fields(&message, &mut Vec::new(), &mut unknown);
        if !unknown.is_empty()
            && message.fields().next().is_none()
            && message.extensions().next().is_none()
        {
            return Err(invalid(format!(
                "it has only unknown fields: {}",
                Vec::from_iter(unknown).join(", ")
            )));
        }

        let mut text = to_json::to_json(&message, bytes.len()).map_err(SchemaMismatchError::new)?;
        if !unknown.is_empty() && text.ends_with('}') {
            text.pop();
            text.push_str(&format!(",\"{UNKNOWN_FIELDS_KEY}\":{}}}", Json::from_items(unknown)));
        }
        Ok(text)
    }

    /// The same for what follows a schema's id: its indexes choose a message in the file of this
    /// one.
    pub(crate) fn decode_after_schema_id(
        &self,
        bytes: &[u8],
    ) -> Result<String, SchemaMismatchError> {
        let (message, bytes) =
            split_message_type(&self.0.parent_file(), Some(self.0.clone()), bytes)?;
        ProtobufMessageType(message).decode_to_json(bytes)
    }

    /// The bytes of a message, without a prefix.
    pub(crate) fn encode(&self, value: &Json) -> Result<Vec<u8>, SchemaMismatchError> {
        if value.get(UNKNOWN_FIELDS_KEY).is_some() {
            let reason = format!(
                "the record had fields that {} lacks, which would be lost",
                self.0.full_name()
            );
            return Err(SchemaMismatchError::new(reason).with_parent_field(UNKNOWN_FIELDS_KEY));
        }
        Ok(from_json::parse_message(&self.0, value)?.encode_to_vec())
    }

    pub(crate) fn value_types(&self) -> ValueTypes {
        types_of(&Kind::Message(self.0.clone()))
    }

    pub(crate) fn field_types(&self, name: &str) -> Option<FieldTypes> {
        let field = from_json::field_for_key(&self.0, name)?;
        let types = match (field.is_list(), field.is_map()) {
            (true, _) => ValueTypes::LIST,
            (_, true) => ValueTypes::OBJECT,
            _ => types_of(&field.kind()),
        };
        // Null leaves a field unset.
        Some(FieldTypes { types: types | ValueTypes::NULL, is_named: true })
    }
}

/// Whether the bytes are a valid message of this type, without unknown fields.
pub(super) fn fits_exactly(descriptor: &MessageDescriptor, bytes: &[u8]) -> bool {
    let Ok(message) = DynamicMessage::decode(descriptor.clone(), bytes) else { return false };

    let mut unknown = BTreeSet::new();
    collect_unknown_fields(&message, &mut Vec::new(), &mut unknown);
    unknown.is_empty()
}

/// Collects the unknown fields of a message and of those in it, as `7` and `customer.7`. `path`
/// leads to the message.
fn collect_unknown_fields(
    message: &DynamicMessage,
    path: &mut Vec<FieldDescriptor>,
    found: &mut BTreeSet<String>,
) {
    for field in message.unknown_fields() {
        let parents: String = path.iter().flat_map(|parent| [parent.name(), "."]).collect();
        found.insert(format!("{parents}{}", field.number()));
    }

    for (field, value) in message.fields() {
        path.push(field);
        let items = value
            .as_list()
            .into_iter()
            .flatten()
            .chain(value.as_map().into_iter().flat_map(|map| map.values()));
        for inner in items.chain([value]).filter_map(Value::as_message) {
            collect_unknown_fields(inner, path, found);
        }
        path.pop();
    }
}

/// The types that `from_json` takes for a field's type.
fn types_of(kind: &Kind) -> ValueTypes {
    match kind {
        Kind::Double | Kind::Float => ValueTypes::NUMBER,
        Kind::Bool => ValueTypes::BOOLEAN,
        Kind::String | Kind::Bytes => ValueTypes::TEXT,
        Kind::Enum(_) => ValueTypes::FORMATTED_TEXT | ValueTypes::INTEGER,
        Kind::Message(message) => match builtin::well_known_name(message).unwrap_or_default() {
            "Value" => ValueTypes::ANY,
            "ListValue" => ValueTypes::LIST,
            "Timestamp" | "Duration" | "FieldMask" => {
                ValueTypes::FORMATTED_TEXT | ValueTypes::OBJECT
            }
            "DoubleValue" | "FloatValue" => ValueTypes::NUMBER,
            "Int64Value" | "UInt64Value" | "Int32Value" | "UInt32Value" => ValueTypes::INTEGER,
            "BoolValue" => ValueTypes::BOOLEAN,
            "StringValue" | "BytesValue" => ValueTypes::TEXT,
            _ => ValueTypes::OBJECT,
        },
        _ => ValueTypes::INTEGER,
    }
}
