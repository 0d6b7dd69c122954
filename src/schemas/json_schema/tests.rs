//! Compatible schemas, and invalid values.

use super::*;
use crate::SchemaCompatibilityOptions;

fn schema(text: &str) -> JsonSchema {
    JsonSchema::parse(&Json::parse(text).expect("JSON"), Vec::new()).unwrap_or_else(|reason| panic!("{text}: {reason}"))
}

/// Two schemas, and whether all values of the first are valid for the second.
#[test]
fn compatibility_follows_confluents_rules() {
    const OPEN: &str = r#"{"type":"object","properties":{"a":{"type":"string"}}}"#;
    const CLOSED: &str = r#"{"type":"object","properties":{"a":{"type":"string"}},"additionalProperties":false}"#;
    const MORE: &str = r#"{"type":"object","properties":{"a":{"type":"string"},"b":{"type":"integer"}}}"#;
    const LIST: &str = r##"{"type":"object","properties":{"next":{"$ref":"#"},"value":{"type":"integer"}}}"##;
    let closed_more = MORE.replace("}}}", "}},\"additionalProperties\":false}");
    let required = closed_more.replace("\"properties\"", "\"required\":[\"b\"],\"properties\"");
    for (written, read, kind) in [
        (OPEN, OPEN, ""),
        (OPEN, "{}", ""),
        ("{}", OPEN, "TYPE_CHANGED"),
        (OPEN, MORE, "PROPERTY_ADDED_TO_OPEN_CONTENT_MODEL"),
        (MORE, OPEN, ""),
        (CLOSED, &closed_more, ""),
        (&closed_more, CLOSED, "PROPERTY_REMOVED_FROM_CLOSED_CONTENT_MODEL"),
        (CLOSED, &required, "REQUIRED_PROPERTY_ADDED"),
        (&closed_more, &required, "REQUIRED_ATTRIBUTE_ADDED"),
        (OPEN, CLOSED, "ADDITIONAL_PROPERTIES_REMOVED"),
        (CLOSED, OPEN, ""),
        (r#"{"type":"integer"}"#, r#"{"type":"number"}"#, ""),
        (r#"{"type":"number"}"#, r#"{"type":"integer"}"#, "TYPE_NARROWED"),
        (r#"{"type":"string"}"#, r#"{"type":"integer"}"#, "TYPE_CHANGED"),
        (r#"{"type":"string"}"#, r#"{"type":["string","null"]}"#, ""),
        (r#"{"type":["string","null"]}"#, r#"{"type":"string"}"#, "TYPE_CHANGED"),
        (r#"{"type":["string","null"]}"#, r#"{"type":["null","string","integer"]}"#, ""),
        (r#"{"oneOf":[{"type":"string"},{"type":"null"}]}"#, r#"{"oneOf":[{"type":"null"}]}"#, "TYPE_CHANGED"),
        (r#"{"type":"string","maxLength":5}"#, r#"{"type":"string","maxLength":9}"#, ""),
        (r#"{"type":"string","maxLength":9}"#, r#"{"type":"string","maxLength":5}"#, "LIMIT_NARROWED"),
        (r#"{"type":"string"}"#, r#"{"type":"string","pattern":"a"}"#, "PATTERN_ADDED"),
        (r#"{"enum":["a"]}"#, r#"{"enum":["b","a"]}"#, ""),
        (r#"{"enum":["a","b"]}"#, r#"{"enum":["a"]}"#, "ENUM_ARRAY_NARROWED"),
        (r#"{"type":"array","items":{"type":"integer"}}"#, r#"{"type":"array","items":{"type":"number"}}"#, ""),
        (r#"{"type":"array"}"#, r#"{"type":"array","items":{"type":"number"}}"#, "TYPE_CHANGED"),
        (r#"{"type":"array"}"#, r#"{"type":"array","uniqueItems":true}"#, "UNIQUE_ITEMS_ADDED"),
        (LIST, &LIST.replace("integer", "number"), ""),
        (&LIST.replace("integer", "number"), LIST, "TYPE_NARROWED"),
    ] {
        let found = schema(read).incompatibilities(
            &schema(written),
            SchemaCompatibilityOptions { reader: "the new schema", writer: "version 1", is_lenient: false },
        );
        let first = found.first().map_or("", |difference| difference.kind);
        assert_eq!(first, kind, "{written} read as {read}: {found:?}");
    }
}

#[test]
fn a_schema_error_names_the_field_path() {
    let order = schema(
        r##"{"type":"object","required":["id"],"additionalProperties":false,"definitions":{"line":{"type":"object","properties":
            {"count":{"type":"integer","minimum":1}}}},"properties":{"id":{"type":"integer"},"city":{"type":["string","null"],"pattern":"^[A-Z]"},
            "lines":{"type":"array","items":{"$ref":"#/definitions/line"}},"kind":{"oneOf":[{"const":"a"},{"const":"b"}]}}}"##,
    );
    for (value, reason) in [
        (r#"{"id":1,"city":"Bern","lines":[{"count":2}],"kind":"b"}"#, ""),
        (r#"{"id":1,"city":null}"#, ""),
        (r#"{"city":"Bern"}"#, "the field id is missing"),
        (r#"{"id":"1"}"#, "id: found a string, expected integer"),
        (r#"{"id":1,"town":"Bern"}"#, "there is no field town"),
        (r#"{"id":1,"city":"bern"}"#, "city: \"bern\" does not match ^[A-Z]"),
        (r#"{"id":1,"lines":[{"count":1},{"count":0}]}"#, "lines.1.count: 0 is too small"),
        (r#"{"id":1,"kind":"c"}"#, "kind: it fits 0 of the schemas in oneOf, and should fit one"),
    ] {
        let error = order.decode(value.as_bytes()).map(|_| String::new()).unwrap_or_else(|failure| failure.to_string());
        assert_eq!(error, reason, "{value}");
    }
    assert!(order.decode(b"{").is_err() && order.decode(b"\xff").is_err());
}

#[test]
fn self_referencing_schemas_terminate() {
    let endless = schema(r##"{"allOf":[{"$ref":"#"},{"$ref":"#"}]}"##);
    assert!(endless.decode(b"1").is_err());
    let _ = endless
        .incompatibilities(&endless, SchemaCompatibilityOptions { reader: "one", writer: "other", is_lenient: false });
    let error_of = |text: &str| JsonSchema::parse(&Json::parse(text).expect("JSON"), Vec::new()).expect_err(text);
    assert!(error_of(r##"{"$ref":"#/definitions/none"}"##).contains("cannot be resolved"));
    assert!(error_of(r#"{"type":"text"}"#).contains("is not a type") && error_of("7").contains("is not a schema"));
}

#[test]
fn other_schemas_are_found_by_their_names() {
    let customer =
        Json::parse(r#"{"$id":"http://shop/customer","definitions":{"name":{"type":"string"}}}"#).expect("JSON");
    for reference in [
        "customer.json#/definitions/name",
        "http://shop/customer#/definitions/name",
        "../customer#/definitions/name",
        "/customer#/definitions/name",
    ] {
        let order = format!(r#"{{"$id":"http://shop/orders/order","properties":{{"name":{{"$ref":"{reference}"}}}}}}"#);
        let order = Json::parse(&order).expect("JSON");
        let order = JsonSchema::parse(&order, vec![("customer.json".to_owned(), customer.clone())]).expect("a schema");
        assert!(order.decode(br#"{"name":"Anna"}"#).is_ok() && order.decode(br#"{"name":1}"#).is_err());
    }
}

/// A schema that contains another one with its own `$id`.
#[test]
fn embedded_schemas_are_found_by_id() {
    let order = schema(
        r#"{"$id":"http://shop/order.json","properties":{"line":{"$ref":"line.json"}},"$defs":{"line":{"$id":"line.json","type":"integer"}}}"#,
    );
    assert!(order.decode(br#"{"line":1}"#).is_ok() && order.decode(br#"{"line":"x"}"#).is_err());
}

/// Extensions of Kafka Connect and of users describe the schema, not its values.
#[test]
fn annotation_keywords_do_not_affect_compatibility() {
    let (old, new) = (
        schema(
            r#"{"type":"object","additionalProperties":false,"properties":{"a":{"type":"string","connect.index":0}}}"#,
        ),
        schema(
            r#"{"type":"object","additionalProperties":false,"properties":
                {"a":{"x-owner":{"b":1},"oneOf":[{"type":"null","title":"none"},{"type":"string"}]}}}"#,
        ),
    );
    assert_eq!(
        new.incompatibilities(&old, SchemaCompatibilityOptions { reader: "new", writer: "old", is_lenient: false }),
        []
    );
}

#[test]
fn numbers_are_compared_to_their_last_digit() {
    let id = schema(r#"{"type":"integer","maximum":1234567890123456788,"multipleOf":4}"#);
    assert!(id.decode(b"1234567890123456788").is_ok());
    assert_eq!(
        id.decode(b"1234567890123456792").expect_err("one step more").to_string(),
        "1234567890123456792 is too large"
    );
    let price = schema(r#"{"type":"number","multipleOf":0.01}"#);
    assert!(price.decode(b"19.99").is_ok() && price.decode(b"19.999").is_err());
    let one = schema(r#"{"enum":[1.10]}"#);
    assert!(one.decode(b"1.1").is_ok() && one.decode(b"1.2").is_err());
}

#[test]
fn a_lenient_policy_ignores_undeclared_fields() {
    let old = schema(r#"{"type":"object","properties":{"a":{"type":"string"}}}"#);
    let new = schema(r#"{"type":"object","properties":{"a":{"type":"string"},"b":{"type":"string"}}}"#);
    let found = |is_lenient| {
        new.incompatibilities(&old, SchemaCompatibilityOptions { reader: "new", writer: "old", is_lenient }).len()
    };
    assert_eq!((found(false), found(true)), (1, 0));
}
