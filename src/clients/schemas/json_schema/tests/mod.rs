//! Compatible schemas, and invalid values.

mod limits;
mod properties;

use super::*;
use crate::SchemaCompatibilityOptions;

fn schema(text: &str) -> JsonSchema {
    JsonSchema::parse(&Json::parse(text).expect("JSON"), Vec::new())
        .unwrap_or_else(|reason| panic!("{text}: {reason}"))
}

/// Why a value is invalid; empty if it is valid.
fn error_of(schema: &JsonSchema, value: &str) -> String {
    schema.decode(value.as_bytes()).err().map(|error| error.to_string()).unwrap_or_default()
}

/// The kind of the first incompatibility; empty if there is none.
fn first_incompatibility(old: &JsonSchema, new: &JsonSchema) -> &'static str {
    let found = new.incompatibilities(
        old,
        SchemaCompatibilityOptions { reader: "new", writer: "old", is_lenient: false },
    );
    found.first().map_or("", |first| first.kind)
}

/// Two schemas, and whether all values of the first are valid for the second.
#[test]
fn compatibility_follows_confluents_rules() {
    const OPEN: &str = r#"{"type":"object","properties":{"a":{"type":"string"}}}"#;
    const CLOSED: &str =
        r#"{"type":"object","properties":{"a":{"type":"string"}},"additionalProperties":false}"#;
    const MORE: &str =
        r#"{"type":"object","properties":{"a":{"type":"string"},"b":{"type":"integer"}}}"#;
    const LIST: &str =
        r##"{"type":"object","properties":{"next":{"$ref":"#"},"value":{"type":"integer"}}}"##;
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
        (
            r#"{"oneOf":[{"type":"string"},{"type":"null"}]}"#,
            r#"{"oneOf":[{"type":"null"}]}"#,
            "TYPE_CHANGED",
        ),
        (r#"{"type":"string","maxLength":5}"#, r#"{"type":"string","maxLength":9}"#, ""),
        (
            r#"{"type":"string","maxLength":9}"#,
            r#"{"type":"string","maxLength":5}"#,
            "LIMIT_NARROWED",
        ),
        (r#"{"type":"string"}"#, r#"{"type":"string","pattern":"a"}"#, "PATTERN_ADDED"),
        (r#"{"enum":["a"]}"#, r#"{"enum":["b","a"]}"#, ""),
        (r#"{"enum":["a","b"]}"#, r#"{"enum":["a"]}"#, "ENUM_ARRAY_NARROWED"),
        (
            r#"{"type":"array","items":{"type":"integer"}}"#,
            r#"{"type":"array","items":{"type":"number"}}"#,
            "",
        ),
        (r#"{"type":"array"}"#, r#"{"type":"array","items":{"type":"number"}}"#, "TYPE_CHANGED"),
        (r#"{"type":"array"}"#, r#"{"type":"array","uniqueItems":true}"#, "UNIQUE_ITEMS_ADDED"),
        (LIST, &LIST.replace("integer", "number"), ""),
        (&LIST.replace("integer", "number"), LIST, "TYPE_NARROWED"),
    ] {
        let found = schema(read).incompatibilities(
            &schema(written),
            SchemaCompatibilityOptions {
                reader: "the new schema",
                writer: "version 1",
                is_lenient: false,
            },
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
        let error = order
            .decode(value.as_bytes())
            .map(|_| String::new())
            .unwrap_or_else(|failure| failure.to_string());
        assert_eq!(error, reason, "{value}");
    }
    assert_eq!(
        error_of(&schema(r#"{"additionalProperties":false}"#), r#"{"a":{"b":1}}"#),
        "there is no field a"
    );
    assert!(order.decode(b"{").is_err() && order.decode(b"\xff").is_err());
}

#[test]
fn self_referencing_schemas_terminate() {
    let endless = schema(r##"{"allOf":[{"$ref":"#"},{"$ref":"#"}]}"##);
    assert!(endless.decode(b"1").is_err());
    let _ = endless.incompatibilities(
        &endless,
        SchemaCompatibilityOptions { reader: "one", writer: "other", is_lenient: false },
    );
    let error_of = |text: &str| {
        JsonSchema::parse(&Json::parse(text).expect("JSON"), Vec::new()).expect_err(text)
    };
    assert!(error_of(r##"{"$ref":"#/definitions/none"}"##).contains("cannot be resolved"));
    assert!(
        error_of(r#"{"type":"text"}"#).contains("is not a type")
            && error_of("7").contains("is not a schema")
    );
}

#[test]
fn other_schemas_are_found_by_their_names() {
    let customer =
        Json::parse(r#"{"$id":"http://shop/customer","definitions":{"name":{"type":"string"}}}"#)
            .expect("JSON");
    for reference in [
        "customer.json#/definitions/name",
        "http://shop/customer#/definitions/name",
        "../customer#/definitions/name",
        "/customer#/definitions/name",
    ] {
        let order = format!(
            r#"{{"$id":"http://shop/orders/order","properties":{{"name":{{"$ref":"{reference}"}}}}}}"#
        );
        let order = Json::parse(&order).expect("JSON");
        let order = JsonSchema::parse(&order, vec![("customer.json".to_owned(), customer.clone())])
            .expect("a schema");
        assert!(
            order.decode(br#"{"name":"Anna"}"#).is_ok() && order.decode(br#"{"name":1}"#).is_err()
        );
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
    let old = schema(
        r#"{"type":"object","additionalProperties":false,"properties":{"a":{"type":"string","connect.index":0}}}"#,
    );
    let new = schema(
        r#"{"type":"object","additionalProperties":false,"properties":
                {"a":{"x-owner":{"b":1},"oneOf":[{"type":"null","title":"none"},{"type":"string"}]}}}"#,
    );
    assert_eq!(
        new.incompatibilities(
            &old,
            SchemaCompatibilityOptions { reader: "new", writer: "old", is_lenient: false }
        ),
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
    let exact = schema(r#"{"const":[0.10000000000000000001]}"#);
    assert!(exact.decode(b"[10000000000000000001e-20]").is_ok() && exact.decode(b"[0.1]").is_err());
    let thirds = schema(r#"{"multipleOf":3}"#);
    assert!(
        thirds.decode(b"3e999").is_ok()
            && thirds.decode(b"-0.0").is_ok()
            && thirds.decode(b"1e999").is_err()
    );
    let unique = schema(r#"{"uniqueItems":true}"#);
    assert_eq!(error_of(&unique, "[18446744073709551616,18446744073709551617]"), "");
    assert_eq!(error_of(&unique, "[1,1.0]"), "1.0 is there twice");
}

#[test]
fn a_lenient_policy_ignores_undeclared_fields() {
    let old = schema(r#"{"type":"object","properties":{"a":{"type":"string"}}}"#);
    let new =
        schema(r#"{"type":"object","properties":{"a":{"type":"string"},"b":{"type":"string"}}}"#);
    let found = |is_lenient| {
        new.incompatibilities(
            &old,
            SchemaCompatibilityOptions { reader: "new", writer: "old", is_lenient },
        )
        .len()
    };
    assert_eq!((found(false), found(true)), (1, 0));
    let narrowed = schema(r#"{"type":"object","additionalProperties":{"type":"number"}}"#);
    let lenient = SchemaCompatibilityOptions { reader: "new", writer: "old", is_lenient: true };
    assert_eq!(narrowed.incompatibilities(&schema(r#"{"type":"object"}"#), lenient), []);
}

#[test]
fn dependencies_negations_and_conditions_are_compared() {
    for (old, new, kind) in [
        (
            r#""type":"object""#,
            r#""type":"object","dependencies":{"a":["b"]}"#,
            "DEPENDENCY_ARRAY_ADDED",
        ),
        (
            r#""dependencies":{"a":["b"]}"#,
            r#""dependentRequired":{"a":["b","c"]}"#,
            "DEPENDENCY_ARRAY_EXTENDED",
        ),
        (r#""dependencies":{"a":["b","c"]}"#, r#""dependentRequired":{"a":["c"]}"#, ""),
        (
            r#""type":"object""#,
            r#""dependentSchemas":{"a":{"required":["b"]}}"#,
            "DEPENDENCY_SCHEMA_ADDED",
        ),
        (
            r#""dependencies":{"a":{"required":["b"]}}"#,
            r#""dependentSchemas":{"a":{"required":["b"]}}"#,
            "",
        ),
        (
            r#""dependencies":{"a":{"required":["b"]}}"#,
            r#""dependencies":{"a":{"required":["c"]}}"#,
            "DEPENDENCY_SCHEMA_CHANGED",
        ),
        (r#""not":{"type":["string","null"]}"#, r#""not":{"type":"null"}"#, ""),
        (r#""not":{"type":"integer"}"#, r#""not":{"type":"number"}"#, "NOT_TYPE_EXTENDED"),
        (r#""not":{"required":["a","b"]}"#, r#""not":{"required":["a"]}"#, "NOT_TYPE_EXTENDED"),
        (
            r#""if":{"const":1},"then":false"#,
            r#""if":{"const":2},"then":false"#,
            "CONDITION_CHANGED",
        ),
        (
            r#""if":{"const":1},"else":{"minimum":5}"#,
            r#""if":{"const":1},"else":{"minimum":4}"#,
            "",
        ),
        (
            r#""contains":{"const":1}"#,
            r#""contains":{"const":1},"minContains":2"#,
            "LIMIT_NARROWED",
        ),
        (r#""contains":{"const":1}"#, r#""contains":{"const":2}"#, "CONTAINS_CHANGED"),
        (
            r#""unevaluatedProperties":false"#,
            r#""properties":{"a":{"const":1}},"unevaluatedProperties":false"#,
            "",
        ),
        (
            r#""patternProperties":{"^a":{"type":"number"}}"#,
            r#""patternProperties":{"^a":{"type":"integer"}}"#,
            "TYPE_NARROWED",
        ),
        (r#""enum":[1.0]"#, r#""enum":[1]"#, ""),
        // The first alternative has to leave its first match to the second one.
        (r#""anyOf":[{"const":1},{"const":2}]"#, r#""anyOf":[{"enum":[1,2]},{"enum":[3,1]}]"#, ""),
    ] {
        let found =
            first_incompatibility(&schema(&format!("{{{old}}}")), &schema(&format!("{{{new}}}")));
        assert_eq!(found, kind, "{old} read as {new}");
    }
}

/// `b` is compatible only if `a` is, which the comparison assumes while it tries the first
/// alternative.
#[test]
fn a_wrong_assumption_about_a_recursive_schema_hides_nothing() {
    const TEXT: &str = r##"{"properties":{"x":{"anyOf":[{"$ref":"#/$defs/a"},{"type":"object"}]},"y":{"$ref":"#/$defs/b"}},
        "$defs":{"a":{"properties":{"b":{"$ref":"#/$defs/b"},"n":{"type":"number"}}},"b":{"properties":{"a":{"$ref":"#/$defs/a"}}}}}"##;
    let old = TEXT.replace(r#",{"type":"object"}"#, "");
    assert_eq!(
        first_incompatibility(&schema(&old), &schema(&TEXT.replace("number", "integer"))),
        "TYPE_NARROWED"
    );
}

#[test]
fn each_draft_has_its_rules() {
    const SIBLING: &str =
        r##""$ref":"#/definitions/any","definitions":{"any":{}},"type":"string""##;
    const CONTAINS: &str = r#""contains":{"const":1},"unevaluatedItems":false"#;
    for (draft, keywords, value, is_valid) in [
        ("draft-07", SIBLING, "1", true),
        ("draft/2019-09", SIBLING, "1", false),
        ("unknown", SIBLING, "1", false),
        ("draft-07", r#""unevaluatedProperties":false"#, r#"{"a":1}"#, true),
        (
            "draft/2020-12",
            r#""allOf":[{"properties":{"a":{}}}],"unevaluatedProperties":false"#,
            r#"{"a":1}"#,
            true,
        ),
        (
            "draft/2020-12",
            r#""allOf":[{"properties":{"a":{}}}],"unevaluatedProperties":false"#,
            r#"{"b":1}"#,
            false,
        ),
        ("draft/2019-09", CONTAINS, "[1]", false),
        ("draft/2020-12", CONTAINS, "[1]", true),
        ("draft-04", r#""minimum":1,"exclusiveMinimum":true"#, "1", false),
        ("unknown", r#""items":[{"type":"string"}],"additionalItems":false"#, r#"["a",1]"#, false),
        ("unknown", r#""required":true,"minLength":"2","format":"email""#, r#""a""#, true),
        ("draft-07", r#""$ref":"http://json-schema.org/draft-07/schema#""#, r#"{"type":1}"#, false),
    ] {
        let schema = schema(&format!(
            r#"{{"$schema":"http://json-schema.org/{draft}/schema#",{keywords}}}"#
        ));
        assert_eq!(schema.registration_error(), None, "{draft}: {keywords}");
        assert_eq!(error_of(&schema, value).is_empty(), is_valid, "{draft}: {keywords}: {value}");
    }
}

#[test]
fn a_reference_is_relative_to_the_nearest_id() {
    for text in [
        r##"{"$id":"http://shop/a/order","$ref":"../b/","$defs":{"zip":false,
            "folder":{"$id":"/b/","$ref":"address","$defs":{"address":{"$id":"address","$ref":"#/$defs/zip","$defs":{"zip":{"type":"string"}}}}}}}"##,
        // Generators write these: an `$id` on each schema with pointers from the root, and names
        // that are not URIs.
        r##"{"allOf":[{"$id":"part one","$ref":"#/definitions/List<Zip Code>"}],"definitions":{"List<Zip Code>":{"type":"string"}}}"##,
        r##"{"$id":"http://shop/order","$ref":"list","$defs":{"own":{"$dynamicAnchor":"item","type":"string"},
            "list":{"$id":"list","$dynamicRef":"#item","$defs":{"default":{"$dynamicAnchor":"item"}}}}}"##,
    ] {
        let zip = schema(text);
        assert_eq!(
            [error_of(&zip, r#""8001""#), error_of(&zip, "8001")],
            ["", "found a number, expected string"],
            "{text}"
        );
    }
}

#[test]
fn the_name_of_a_reference_is_relative_to_the_id() {
    let parse = |text: &str| Json::parse(text).expect("JSON");
    for (reference, name) in
        [("zip.json", "http://shop/zip.json"), ("http://shop/zip.json", "zip.json")]
    {
        let order = parse(&format!(r#"{{"$id":"http://shop/order.json","$ref":"{reference}"}}"#));
        let zip = parse(r#"{"$id":"http://post/zip","$ref":"http://post/text"}"#);
        let others =
            vec![("text".to_owned(), parse(r#"{"type":"string"}"#)), (name.to_owned(), zip)];
        let order = JsonSchema::parse(&order, others).expect("a schema");
        assert_eq!(error_of(&order, "1"), "found a number, expected string");
    }
}

#[test]
fn patterns_follow_ecma_262() {
    for (pattern, matching, other) in [
        (r"^\p{L}+$", "Zürich", "123"),
        ("^(?!test-)", "live-1", "test-1"),
        (r"^(a|b)\1$", "aa", "ab"),
        (r"^\d{1,4}$", "8001", "٨٠٠١"),
        (r"^[\w-\.]+@x$", "a-b.c@x", "a b@x"),
        (r"^\/a\-b\_$", "/a-b_", "a"),
        ("^{[a-z]+}$", "{id}", "id"),
        ("(?i)^abc$", "ABC", "abd"),
    ] {
        let pattern = Json::from(pattern);
        let values = schema(&format!(r#"{{"pattern":{pattern}}}"#));
        let names = schema(&format!(
            r#"{{"patternProperties":{{{pattern}:true}},"additionalProperties":false}}"#
        ));
        assert_eq!((values.registration_error(), names.registration_error()), (None, None));
        for (text, is_valid) in [(matching, true), (other, false)] {
            assert_eq!(
                error_of(&values, &format!(r#""{text}""#)).is_empty(),
                is_valid,
                "{pattern}: {text}"
            );
            assert_eq!(
                error_of(&names, &format!(r#"{{"{text}":1}}"#)).is_empty(),
                is_valid,
                "{pattern}: {text}"
            );
        }
    }
}

/// A stored schema with such a pattern still checks the records that do not need it.
#[test]
fn a_pattern_that_is_not_understood_is_never_ignored() {
    const REASON: &str = "the pattern (a is not a regular expression of ECMA-262";
    for (text, needing) in [
        (r#"{"not":{"not":{"pattern":"(a"}}}"#, r#""a""#),
        (r#"{"patternProperties":{"(a":true}}"#, r#"{"a":1}"#),
    ] {
        let stored = schema(text);
        assert_eq!(stored.registration_error().as_deref(), Some(REASON));
        assert_eq!(error_of(&stored, needing), format!("its schema cannot check it: {REASON}"));
        assert_eq!(error_of(&stored, "1"), "");
    }
}
