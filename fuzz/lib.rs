//! What the targets for schemas share.

use kafkarium_schemas::{Json, ParsedSchema, RawSchema, SchemaCompatibilityOptions, SchemaType};

/// Parses the input up to its first zero byte as a schema, and decodes the rest as a record.
///
/// # Panics
/// If a schema changes when it is parsed again, cannot read its own records, or decodes a record to
/// invalid JSON.
pub fn check_schema_and_record(kind: SchemaType, input: &[u8]) {
    let mut parts = input.splitn(2, |byte| *byte == 0);
    let schema = String::from_utf8_lossy(parts.next().unwrap_or_default()).into_owned();
    let mut raw =
        RawSchema { kind, schema, references: Vec::new(), metadata: None, rule_set: None };
    raw.fingerprint();
    let Ok(parsed) = ParsedSchema::parse(&mut raw, &[], false) else { return };
    let again = ParsedSchema::parse(&mut raw, &[], false).expect("the stored text is valid");
    let options = SchemaCompatibilityOptions {
        reader: "the reader",
        writer: "the writer",
        is_lenient: false,
    };
    assert_eq!(again.incompatibilities(&parsed, options), []);
    let _ = parsed.sample(&raw.schema);
    if let Some(schema) = parsed.descriptor_base64() {
        let _ = ParsedSchema::parse(&mut RawSchema { schema, ..raw }, &[], false);
    }
    if let Ok(text) = parsed.decode_to_json(parts.next().unwrap_or_default()) {
        match Json::parse(&text) {
            Ok(value) => drop(parsed.encode(&value)),
            // Only its depth can prevent that it is read again.
            Err(reason) => assert!(text.matches(['[', '{']).count() > 128, "{text}: {reason}"),
        }
    }
}
