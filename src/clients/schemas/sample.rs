//! An example value of a schema, for tests that need valid input.

use crate::json::Json;
use crate::{ParsedSchema, SchemaMismatchError};

/// Below this depth an example has no optional parts, so that recursive schemas end.
pub(crate) const OPTIONAL_DEPTH_MAX: usize = 3;
/// The most values in an example.
pub(crate) const VALUES_MAX: usize = 10_000;
/// The deepest value in an example.
pub(crate) const DEPTH_MAX: usize = 32;

impl ParsedSchema {
    /// A value with `text` for strings and 1 for numbers.
    ///
    /// # Errors
    /// If that does not fit the schema, which can have patterns and other constraints.
    pub fn sample(&self, source: &str) -> Result<Json, SchemaMismatchError> {
        let sample = match self {
            ParsedSchema::Avro(schema) => schema.sample()?,
            ParsedSchema::Protobuf(schema) => schema.sample(),
            ParsedSchema::Json(_) => {
                let root = Json::parse(source).map_err(SchemaMismatchError::new)?;
                let mut budget = VALUES_MAX;
                json_schema_sample(&root, &root, 0, &mut budget)
            }
        };

        self.encode(&sample)?;
        Ok(sample)
    }
}

/// An example for a subschema of `root`: a value that it names itself, or else one of its first
/// alternative or type. Null if it is too deep, or `budget` has no values left.
fn json_schema_sample(root: &Json, schema: &Json, depth: usize, budget: &mut usize) -> Json {
    if depth > DEPTH_MAX || *budget == 0 {
        return Json::Null;
    }
    *budget -= 1;

    let first = |keyword: &str| schema.get(keyword)?.items().first();
    if let Some(given) =
        schema.get("const").or(first("examples")).or(first("enum")).or(schema.get("default"))
    {
        return given.clone();
    }

    let pointer = schema.get_str("$ref").and_then(|reference| reference.strip_prefix("#/"));
    let target =
        pointer.and_then(|path| path.split('/').try_fold(root, |json, name| json.get(name)));
    if let Some(other) = target.or(first("oneOf")).or(first("anyOf")).or(first("allOf")) {
        return json_schema_sample(root, other, depth + 1, budget);
    }

    match schema.get_str("type").or(first("type").and_then(Json::as_str)).unwrap_or("object") {
        "null" => Json::Null,
        "boolean" => true.into(),
        "string" => "text".into(),
        "integer" | "number" => schema.get("minimum").cloned().unwrap_or(1.into()),
        "array" => match schema.get("items") {
            Some(item) if depth < OPTIONAL_DEPTH_MAX => {
                Json::List(vec![json_schema_sample(root, item, depth + 1, budget)])
            }
            _ => Json::List(Vec::new()),
        },
        _ => {
            let required = schema.get("required").map_or(&[][..], Json::items);
            let is_included =
                |name: &str| depth < OPTIONAL_DEPTH_MAX || required.contains(&name.into());
            let properties = schema.get("properties").map_or(&[][..], Json::fields);

            let mut members = Vec::new();
            for (name, property) in properties.iter().filter(|(name, _)| is_included(name)) {
                members.push((name.clone(), json_schema_sample(root, property, depth + 1, budget)));
            }
            Json::Object(members)
        }
    }
}

#[cfg(test)]
mod tests {
    use crate::{ParsedSchema, RawSchema, SchemaType};

    fn sample(kind: SchemaType, source: &str) -> Result<String, String> {
        let mut raw = RawSchema {
            kind,
            schema: source.to_owned(),
            references: Vec::new(),
            metadata: None,
            rule_set: None,
        };
        let sample = ParsedSchema::parse(&mut raw, &[], false)?.sample(source);
        sample.map(|json| json.to_string()).map_err(|error| error.to_string())
    }

    #[test]
    fn each_format_has_an_example_also_of_a_recursive_schema() {
        let avro = r#"{"type":"record","name":"A","fields":[{"name":"id","type":"long"},{"name":"next","type":["null","A"]}]}"#;
        assert_eq!(
            sample(SchemaType::Avro, avro).as_deref(),
            Ok(r#"{"id":1,"next":{"id":1,"next":null}}"#)
        );
        let proto = r#"syntax = "proto3"; message A { string id = 1; A next = 2; int32 n = 3; }"#;
        assert!(
            sample(SchemaType::Protobuf, proto)
                .is_ok_and(|json| json.starts_with(r#"{"id":"text","next":{"id""#))
        );
        let json = r##"{"properties":{"id":{"$ref":"#/$defs/id"},"n":{"type":"integer","minimum":5}},"$defs":{"id":{"enum":["a"]}}}"##;
        assert_eq!(sample(SchemaType::Json, json).as_deref(), Ok(r#"{"id":"a","n":5}"#));
        assert!(sample(SchemaType::Json, r#"{"type":"string","pattern":"^[0-9]+$"}"#).is_err());
        assert!(
            sample(
                SchemaType::Avro,
                r#"{"type":"record","name":"A","fields":[{"name":"a","type":"A"}]}"#
            )
            .is_err()
        );
    }
}
