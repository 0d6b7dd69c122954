//! [`SchemaSerializer`]: encodes keys and values with a schema of a registry or of a file.
//!
//! Invariant: a value is written as it is, or refused. It never gets another type to fit the
//! schema, and is read back as the same value (`round_trip`).

use super::local::LocalSchema;
use super::round_trip::check_unchanged;
use super::{FieldTypes, Json, KeyOrValue, ParsedSchema, SchemaMismatchError, ValueTypes, wire};
use bytes::Bytes;
use std::sync::Arc;

#[derive(Debug, Clone)]
enum SerializerSchema {
    /// Values get its id as their prefix.
    Registered { id: i32, schema: Arc<ParsedSchema> },
    /// Values get no prefix.
    File(Arc<LocalSchema>),
}

/// Encodes values with a schema.
#[derive(Debug, Clone)]
pub struct SchemaSerializer {
    schema: SerializerSchema,
    value_types: ValueTypes,
}

impl SchemaSerializer {
    pub(crate) fn for_registry(id: i32, schema: ParsedSchema) -> SchemaSerializer {
        let value_types = schema.value_types();
        SchemaSerializer {
            schema: SerializerSchema::Registered { id, schema: Arc::new(schema) },
            value_types,
        }
    }

    /// A serializer that writes values without a prefix.
    pub(crate) fn for_file(schema: Arc<LocalSchema>) -> SchemaSerializer {
        SchemaSerializer {
            value_types: schema.value_types(),
            schema: SerializerSchema::File(schema),
        }
    }

    /// The types that the schema allows for a whole value.
    pub fn value_types(&self) -> ValueTypes {
        self.value_types
    }

    /// The types that the schema allows for a field of an object. `None`: it has no rule for the
    /// field.
    pub fn field_types(&self, name: &str) -> Option<FieldTypes> {
        match &self.schema {
            SerializerSchema::Registered { schema, .. } => schema.field_types(name),
            SerializerSchema::File(schema) => schema.field_types(name),
        }
    }

    /// The bytes of a value in JSON. Any other input is a text, so that it needs no quotes.
    ///
    /// # Errors
    /// What does not fit, and why.
    pub fn serialize(&self, value: &[u8]) -> Result<Vec<u8>, String> {
        let text = std::str::from_utf8(value).map_err(|_| "it is not UTF-8 text".to_owned())?;
        let parsed = match Json::parse_with_duplicates(text) {
            Err(reason) if text.trim_start().starts_with(['{', '[', '"']) => return Err(reason),
            parsed => parsed.ok(),
        };

        let as_text = || {
            let json = Json::from(text);
            self.encode(&json.to_string(), &json)
        };
        let bytes = match &parsed {
            None => as_text(),
            Some(json) if self.can_only_be_text(json) => {
                self.encode(text, json).or_else(|_| as_text())
            }
            Some(json) => self.encode(text, json),
        };
        bytes.map_err(|error| error.to_string())
    }

    /// Replaces a key or value by its encoding. Null stays null.
    ///
    /// # Errors
    /// Which of them does not fit, and why.
    pub fn serialize_in_place(
        &self,
        part: KeyOrValue,
        bytes: &mut Option<Bytes>,
    ) -> Result<(), String> {
        if let Some(bytes) = bytes {
            let mismatch =
                |reason| format!("the {} does not fit its schema: {reason}", part.name());
            *bytes = self.serialize(bytes).map_err(mismatch)?.into();
        }
        Ok(())
    }

    /// Whether the schema takes input that looks like this value only as a text: `8001` for a
    /// string.
    fn can_only_be_text(&self, value: &Json) -> bool {
        let allowed = self.value_types;
        match value {
            Json::Text(_) => false,
            // A schema that is a string holds any document.
            Json::List(_) | Json::Object(_) => {
                allowed.intersects(ValueTypes::TEXT)
                    && (ValueTypes::TEXT | ValueTypes::NULL).contains(allowed)
            }
            scalar => {
                allowed.intersects(ValueTypes::TEXT | ValueTypes::DECIMAL)
                    && !allowed.contains(ValueTypes::of(scalar))
            }
        }
    }

    /// Encodes a value with this JSON text, checks that it is read back unchanged, and adds the
    /// prefix of a registered schema.
    fn encode(&self, text: &str, value: &Json) -> Result<Vec<u8>, SchemaMismatchError> {
        let bytes = match &self.schema {
            SerializerSchema::Registered { schema, .. } => schema.encode_json_text(text, value)?,
            SerializerSchema::File(schema) => schema.encode_json_text(text, value)?,
        };

        // JSON Schema writes the text itself.
        if bytes != text.trim().as_bytes() {
            let decoded = match &self.schema {
                SerializerSchema::Registered { schema, .. } => schema.decode_to_json(&bytes),
                SerializerSchema::File(schema) => schema.decode_to_json(&bytes),
            };
            // The decoder has limits that other readers do not have.
            if let Some(read) =
                decoded.ok().and_then(|text| Json::parse_with_duplicates(&text).ok())
            {
                check_unchanged(value, &read)?;
            }
        }

        Ok(match &self.schema {
            SerializerSchema::Registered { id, .. } => wire::prepend_schema_id(*id, &bytes),
            SerializerSchema::File(_) => bytes,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::SchemaType::{Avro, Json as JsonSchema, Protobuf};
    use crate::{RawSchema, SchemaType};

    fn parse(kind: SchemaType, schema: &str) -> ParsedSchema {
        let mut raw = RawSchema {
            kind,
            schema: schema.into(),
            references: Vec::new(),
            metadata: None,
            rule_set: None,
        };
        ParsedSchema::parse(&mut raw, &[], false).expect(schema)
    }

    /// What a consumer reads of a value.
    fn write_and_read(kind: SchemaType, schema: &str, value: &str) -> Result<String, String> {
        let bytes =
            SchemaSerializer::for_registry(1, parse(kind, schema)).serialize(value.as_bytes())?;
        let (_, bytes) = wire::split_schema_id(&bytes).expect("a prefix");
        Ok(parse(kind, schema).decode_to_json(bytes).expect(value))
    }

    const RECORD_OR_STRING: &str =
        r#"["string",{"type":"record","name":"R","fields":[{"name":"city","type":"string"}]}]"#;
    const FIXED_DECIMAL: &str =
        r#"{"type":"fixed","name":"D","size":5,"logicalType":"decimal","precision":9,"scale":2}"#;
    const MESSAGE: &str = r#"syntax = "proto3"; import "google/protobuf/struct.proto";
        message M { float f = 1; double big_id = 2; google.protobuf.Struct s = 3; int64 n = 4; }"#;

    #[test]
    fn a_string_needs_no_quotes() {
        for (kind, schema) in [(Avro, r#""string""#), (JsonSchema, r#"{"type":"string"}"#)] {
            for value in ["Bern", "007", "7", "1.10", "true", "null", "[1]"] {
                assert_eq!(write_and_read(kind, schema, value), Ok(format!("\"{value}\"")));
            }
            assert_eq!(write_and_read(kind, schema, r#""Bern""#).as_deref(), Ok(r#""Bern""#));
            assert!(write_and_read(kind, schema, r#"{"a""#).is_err());
        }
        assert_eq!(write_and_read(Avro, r#"["int","string"]"#, "1.5").as_deref(), Ok(r#""1.5""#));
        assert_eq!(write_and_read(Avro, FIXED_DECIMAL, "12.5").as_deref(), Ok(r#""12.50""#));
    }

    #[test]
    fn a_value_that_does_not_fit_is_not_written_as_a_string() {
        for (kind, schema, value) in [
            (JsonSchema, r#"{"required":["city"]}"#, r#"{"town":"Bern"}"#),
            (JsonSchema, r#"{"type":["object","string"],"required":["city"]}"#, "{}"),
            (JsonSchema, r#"{"anyOf":[{"type":"string"},{"required":["city"]}]}"#, "{}"),
            (JsonSchema, r#"{"items":{"type":"integer"}}"#, "[true]"),
            (JsonSchema, r#"{"minimum":10}"#, "5"),
            (JsonSchema, r#"{"not":{"type":"null"}}"#, "null"),
            (Avro, RECORD_OR_STRING, r#"{"town":"Bern"}"#),
            (Avro, RECORD_OR_STRING, "[1]"),
            (Avro, r#"["string","long"]"#, r#"{"long":true}"#),
        ] {
            assert!(write_and_read(kind, schema, value).is_err(), "{value} in {schema}");
        }
    }

    #[test]
    fn a_value_that_would_be_read_as_another_one_is_refused() {
        let logical =
            |kind: &str, name: &str| format!(r#"{{"type":"{kind}","logicalType":"{name}"}}"#);
        for (kind, schema, value) in [
            (Avro, r#""float""#, "1e39"),
            (Avro, r#""float""#, "1e-50"),
            (Avro, r#"["float","long"]"#, "16777217"),
            (Avro, r#"{"type":"array","items":"double"}"#, "[9007199254740993]"),
            (Avro, &logical("int", "date"), "2026-01-31T12:00:00"),
            (Avro, &logical("int", "time-millis"), "12:00:00.0005"),
            (Avro, &logical("long", "timestamp-millis"), "2026-01-31T12:00:00.0005Z"),
            (Avro, &logical("long", "local-timestamp-millis"), "2026-01-31T12:00:00+02:00"),
            (Avro, FIXED_DECIMAL, r#""1.234""#),
            (Avro, FIXED_DECIMAL, "12,50"),
            (Protobuf, MESSAGE, r#"{"f":"1e999"}"#),
            (Protobuf, MESSAGE, r#"{"bigId":9007199254740993}"#),
            (Protobuf, MESSAGE, r#"{"s":{"id":9007199254740993}}"#),
        ] {
            let refused = write_and_read(kind, schema, value).expect_err(value);
            assert!(refused.contains("would be read as"), "{refused}");
        }
        for (kind, schema, value) in [
            (Avro, r#""float""#, "3.14159265358979"),
            (Avro, r#""float""#, "4294967296"),
            (Avro, r#""float""#, "6.02214076e23"),
            (Avro, r#""double""#, "100000000000000000000000"),
            (Avro, r#""double""#, "Infinity"),
            (Avro, r#"["float","long"]"#, r#"{"long":16777217}"#),
            (Avro, &logical("int", "date"), "20484"),
            (Avro, &logical("int", "date"), "2026-01-31T00:00:00"),
            (Avro, &logical("int", "time-millis"), "12:00"),
            (Avro, &logical("long", "timestamp-millis"), "2026-01-31 12:00:00.500+02:00"),
            (Protobuf, MESSAGE, r#"{"n":"007","f":0.1,"s":null}"#),
        ] {
            assert_eq!(write_and_read(kind, schema, value).err(), None, "{value}");
        }
    }

    #[test]
    fn a_property_has_the_types_of_all_rules_that_apply_to_it() {
        let schema = r##"{"$ref":"#/$defs/a","$defs":{"zip":{"type":"string"},"loop":{"anyOf":[{"$ref":"#/$defs/zip"},{"type":"null"}]},
            "a":{"allOf":[{"properties":{"zip":{"$ref":"#/$defs/zip"},"note":{"$ref":"#/$defs/loop"},"code":{"enum":["1","2"]}}}],
            "oneOf":[{"properties":{"n":{"type":"integer"}}},{"required":["zip"]}],"patternProperties":{"^x_":{"type":"boolean"}}}}}"##;
        let serializer = SchemaSerializer::for_registry(1, parse(JsonSchema, schema));
        for (name, types) in [
            ("zip", Some(ValueTypes::TEXT)),
            ("note", Some(ValueTypes::TEXT | ValueTypes::NULL)),
            ("code", Some(ValueTypes::FORMATTED_TEXT)),
            ("n", Some(ValueTypes::INTEGER)),
            ("x_1", Some(ValueTypes::BOOLEAN)),
            ("other", None),
        ] {
            assert_eq!(serializer.field_types(name).map(|field| field.types), types, "{name}");
        }
    }
}
