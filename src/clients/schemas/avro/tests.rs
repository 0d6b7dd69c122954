//! Compatible and invalid schemas, and hostile schemas and records.

use super::*;
use crate::{CompatibilityLevel, ParsedSchema, RawSchema, SchemaCompatibilityOptions, SchemaType};
use proptest::prelude::*;

fn schema(text: &str) -> ParsedSchema {
    let mut text = RawSchema {
        kind: SchemaType::Avro,
        schema: text.to_owned(),
        references: Vec::new(),
        metadata: None,
        rule_set: None,
    };
    ParsedSchema::parse(&mut text, &[], false)
        .unwrap_or_else(|reason| panic!("{}: {reason}", text.schema))
}

fn canonical(text: &str, normalize: bool) -> String {
    AvroSchema::canonical_text(&Json::parse(text).expect("JSON"), normalize)
}

fn record(fields: &str) -> String {
    format!(r#"{{"type":"record","name":"Order","fields":[{fields}]}}"#)
}

/// Two schemas, and whether the second can read records of the first.
#[test]
fn compatibility_follows_the_avro_rules() {
    const ID: &str = r#"{"name":"id","type":"long"}"#;
    let of = |more: &str| record(&format!("{ID},{more}"));
    let enumeration = |symbols: &str, more: &str| {
        format!(r#"{{"type":"enum","name":"E","symbols":[{symbols}]{more}}}"#)
    };
    let fixed =
        |name: &str, size: u8| format!(r#"{{"type":"fixed","name":"{name}","size":{size}}}"#);
    let plain = |text: &str| text.to_owned();
    let list = |kind: &str| {
        record(&format!(
            r#"{{"name":"value","type":"{kind}"}},{{"name":"next","type":["null","Order"]}}"#
        ))
    };
    for (written, read, kinds) in [
        (
            record(ID),
            of(r#"{"name":"note","type":"string"}"#),
            &["READER_FIELD_MISSING_DEFAULT_VALUE"][..],
        ),
        (record(ID), of(r#"{"name":"note","type":"string","default":""}"#), &[]),
        (of(r#"{"name":"note","type":"string"}"#), record(ID), &[]),
        (
            record(r#"{"name":"number","type":"long"}"#),
            record(ID),
            &["READER_FIELD_MISSING_DEFAULT_VALUE"],
        ),
        (
            record(r#"{"name":"number","type":"long"}"#),
            record(r#"{"name":"id","aliases":["number"],"type":"long"}"#),
            &[],
        ),
        (record(ID), record(ID).replace("Order", "shop.Order"), &[]),
        (record(ID), record(ID).replace("Order", "Offer"), &["NAME_MISMATCH"]),
        (record(ID), record(ID).replace("\"Order\"", "\"Offer\",\"aliases\":[\"Order\"]"), &[]),
        (plain("\"int\""), plain("\"long\""), &[]),
        (plain("\"int\""), plain("\"double\""), &[]),
        (plain("\"long\""), plain("\"float\""), &[]),
        (plain("\"long\""), plain("\"int\""), &["TYPE_MISMATCH"]),
        (plain("\"double\""), plain("\"float\""), &["TYPE_MISMATCH"]),
        (plain("\"string\""), plain("\"bytes\""), &[]),
        (plain("\"bytes\""), plain("\"string\""), &[]),
        (plain("\"string\""), plain("\"int\""), &["TYPE_MISMATCH"]),
        (plain("\"long\""), plain(r#"{"type":"long","logicalType":"timestamp-millis"}"#), &[]),
        (plain("\"string\""), plain(r#"["null","string"]"#), &[]),
        (plain(r#"["null","string"]"#), plain("\"string\""), &["TYPE_MISMATCH"]),
        (plain(r#"["int","string"]"#), plain(r#"["string","long"]"#), &[]),
        (plain(r#"["null","string"]"#), plain(r#"["string","int"]"#), &["MISSING_UNION_BRANCH"]),
        (plain("\"boolean\""), plain(r#"["string","int"]"#), &["MISSING_UNION_BRANCH"]),
        (enumeration("\"A\"", ""), enumeration("\"B\",\"A\"", ""), &[]),
        (enumeration("\"A\",\"B\"", ""), enumeration("\"A\"", ""), &["MISSING_ENUM_SYMBOLS"]),
        (enumeration("\"A\",\"B\"", ""), enumeration("\"A\"", ",\"default\":\"A\""), &[]),
        (fixed("F", 4), fixed("F", 4), &[]),
        (fixed("F", 4), fixed("F", 8), &["FIXED_SIZE_MISMATCH"]),
        (fixed("F", 4), fixed("G", 8), &["NAME_MISMATCH", "FIXED_SIZE_MISMATCH"]),
        (
            plain(r#"{"type":"array","items":"int"}"#),
            plain(r#"{"type":"array","items":"long"}"#),
            &[],
        ),
        (
            plain(r#"{"type":"map","values":"long"}"#),
            plain(r#"{"type":"map","values":"int"}"#),
            &["TYPE_MISMATCH"],
        ),
        (
            plain(r#"{"type":"map","values":"int"}"#),
            plain(r#"{"type":"array","items":"int"}"#),
            &["TYPE_MISMATCH"],
        ),
        (list("int"), list("long"), &[]),
        (list("long"), list("int"), &["TYPE_MISMATCH"]),
    ] {
        let found = CompatibilityLevel::Backward.find_incompatibilities(
            &schema(&read),
            &schema(&written),
            "version 1",
            false,
        );
        let found: Vec<&str> = found.iter().map(|difference| difference.kind).collect();
        assert_eq!(found, kinds, "{written} read as {read}");
        // In the other direction the same pair has the same result.
        let forward = CompatibilityLevel::Forward.find_incompatibilities(
            &schema(&written),
            &schema(&read),
            "version 1",
            false,
        );
        assert_eq!(forward.len(), kinds.len(), "{written} read as {read}");
        let full = CompatibilityLevel::Full.find_incompatibilities(
            &schema(&read),
            &schema(&written),
            "version 1",
            false,
        );
        assert!(full.len() >= kinds.len());
        assert!(
            CompatibilityLevel::None
                .find_incompatibilities(&schema(&read), &schema(&written), "version 1", false)
                .is_empty()
        );
    }
}

#[test]
fn an_incompatibility_names_its_path_and_schemas() {
    let old = record(r#"{"name":"total","type":"double"}"#);
    let new = record(r#"{"name":"sum","type":"double"}"#);
    let found = CompatibilityLevel::Backward.find_incompatibilities(
        &schema(&new),
        &schema(&old),
        "version 3",
        false,
    );
    assert_eq!(
        found.iter().map(ToString::to_string).collect::<Vec<_>>(),
        [
            "READER_FIELD_MISSING_DEFAULT_VALUE at /fields/0: the new schema requires the field sum, which version 3 lacks, and has no \
          default for it"
        ]
    );
}

/// Each record contains the next one twice: the cost must not double with each.
#[test]
fn hostile_schemas_are_compared_in_time() {
    const LENGTH: usize = 100;
    let chain = |last: &str| {
        let record = |name: usize, kind: &str| {
            let fields = format!(
                r#"{{"name":"a","type":["null",{kind}]}},{{"name":"b","type":["null",{kind}]}}"#
            );
            Json::parse(&format!(r#"{{"type":"record","name":"R{name}","fields":[{fields}]}}"#))
                .expect("JSON")
        };
        let mut records = vec![record(0, last)];
        records.extend((1..LENGTH).map(|name| record(name, &format!("\"R{}\"", name - 1))));
        let (schema, others) = records.split_last().expect("some");
        AvroSchema::parse(schema, &others.iter().collect::<Vec<_>>()).expect("a schema")
    };
    let context = SchemaCompatibilityOptions { reader: "one", writer: "other", is_lenient: false };
    assert!(chain("\"int\"").incompatibilities(&chain("\"int\""), context).is_empty());
    assert!(!chain("\"int\"").incompatibilities(&chain("\"string\""), context).is_empty());
}

#[test]
fn an_invalid_schema_is_rejected_with_a_reason() {
    let error_of =
        |text: &str| AvroSchema::parse(&Json::parse(text).expect("JSON"), &[]).expect_err(text);
    for (text, expected) in [
        ("\"text\"", "Undefined name"),
        ("7", "is not a type"),
        (r#"{"type":"record","name":"a"}"#, "has no fields"),
        (r#"{"type":"record","name":"a-b","fields":[]}"#, "Illegal character"),
        (r#"{"type":"record","fields":[]}"#, "No name"),
        (r#"{"type":"record","name":"a","fields":[{"name":"x"}]}"#, "No field type"),
        (
            r#"{"type":"record","name":"a","fields":[{"name":"x","type":"int"},{"name":"x","type":"int"}]}"#,
            "Duplicate field",
        ),
        (r#"{"type":"enum","name":"a","symbols":["A","A"]}"#, "Duplicate enum symbol"),
        (r#"{"type":"enum","name":"a","symbols":["A"],"default":"B"}"#, "not in the enum"),
        (r#"{"type":"fixed","name":"a","size":-1}"#, "Invalid or no size"),
        (r#"["int",["string"]]"#, "Nested union"),
        (r#"["int","int"]"#, "Duplicate in union"),
        (r#"{"type":"array"}"#, "`items` is missing"),
    ] {
        assert!(error_of(text).contains(expected), "{}", error_of(text));
    }
}

#[test]
fn the_same_schema_has_one_text() {
    let one = r#" { "fields": [ {"type": {"type": "string"}, "name": "a", "order": "ascending"} ],
                    "name": "shop.Order", "doc": "d", "type": "record" } "#;
    let expected = r#"{"type":"record","name":"Order","namespace":"shop","doc":"d","fields":[{"name":"a","type":"string"}]}"#;
    assert_eq!(canonical(one, false), expected);
    assert_eq!(canonical(expected, false), expected);
    // Unknown fields keep their order, unless `normalize` ignores it.
    let own = r#"{"type":"string","b":1,"a":2}"#;
    assert_eq!(
        (canonical(own, false).as_str(), canonical(own, true).as_str()),
        (own, r#"{"type":"string","a":2,"b":1}"#)
    );
    // This applies at any depth; aliases come before unknown fields in a field, and after them in a
    // type.
    let field = r#"{"type":"record","name":"R","fields":[{"name":"a","type":"int","aliases":["b"],"own":{"d":1,"c":2}}],"own":1,"aliases":["S"]}"#;
    assert_eq!(canonical(field, false), field);
    assert_eq!(canonical(field, true), field.replace(r#"{"d":1,"c":2}"#, r#"{"c":2,"d":1}"#));
    let inner = r#"{"type":"record","name":"a.A","fields":[{"name":"x","type":["null","a.A"]},{"name":"y","type":"b.B"}]}"#;
    let short = r#"{"type":"record","name":"A","namespace":"a","fields":[{"name":"x","type":["null","A"]},{"name":"y","type":"b.B"}]}"#;
    assert_eq!(canonical(inner, false), short);
}

#[test]
fn values_are_decoded_to_readable_json() {
    let order = record(
        r#"{"name":"id","type":"long"},
           {"name":"city","type":["null","string"],"default":null},
           {"name":"at","type":{"type":"long","logicalType":"timestamp-millis"}},
           {"name":"total","type":{"type":"bytes","logicalType":"decimal","precision":9,"scale":2}},
           {"name":"paid","type":[{"type":"record","name":"Card","fields":[{"name":"no","type":"int"}]},
                                  {"type":"record","name":"Cash","fields":[]}]},
           {"name":"tags","type":{"type":"map","values":{"type":"array","items":"boolean"}}}"#,
    );
    let order = schema(&order);
    let text = r#"{"id":-7,"city":"Bern","at":"2026-01-31T12:00:00Z","total":"12.34","paid":{"Card":{"no":1}},"tags":{"a":[true,false],"b":[]}}"#;
    let bytes =
        order.encode(&Json::parse(text).expect("JSON")).unwrap_or_else(|error| panic!("{error}"));
    assert_eq!(order.decode_to_json(&bytes).as_deref(), Ok(text));
    // Avro's own JSON names the type of each value of a union.
    let own = text.replace("\"Bern\"", r#"{"string":"Bern"}"#);
    assert_eq!(order.encode(&Json::parse(&own).expect("JSON")), Ok(bytes));
}

#[test]
fn a_schema_error_names_the_field_path() {
    let order = schema(&record(
        r#"{"name":"id","type":"long"},{"name":"lines","type":{"type":"array","items":{"type":"record","name":"Line",
           "fields":[{"name":"count","type":"int"}]}},"default":[]}"#,
    ));
    let error_of =
        |text: &str| order.encode(&Json::parse(text).expect("JSON")).expect_err(text).to_string();
    assert_eq!(
        error_of(r#"{"id":1,"lines":[{"count":1},{"count":"x"}]}"#),
        "lines.1.count: found a string, expected int"
    );
    assert_eq!(error_of(r#"{"id":1,"number":2}"#), "Order has no field number");
    assert_eq!(error_of("{}"), "Order requires the field id");
    assert_eq!(error_of(r#"{"id":1.5}"#), "id: found a number, expected long");
    let bytes =
        order.encode(&Json::parse(r#"{"id":1}"#).expect("JSON")).expect("the default fills in");
    assert_eq!(bytes, [2, 0]);
    let wrong = |bytes: &[u8]| order.decode_to_json(bytes).expect_err("no order").to_string();
    assert_eq!(wrong(&[2]), "lines: it needs 1 byte, and 0 are left");
    assert_eq!(wrong(&[2, 0, 9]), "1 bytes are left after its end");
}

/// A schema contains defaults in encoded form, and each field of a value counts.
#[test]
fn defaults_come_from_the_schema_and_nothing_is_lost() {
    let paid = r#"{"name":"paid","type":{"type":"bytes","logicalType":"decimal","precision":10,"scale":2},"default":"\u0001\u0000"}"#;
    let day = r#"{"name":"day","type":["null",{"type":"int","logicalType":"date"}],"default":1}"#;
    let id = r#"{"name":"u","type":{"type":"fixed","name":"U","size":16,"logicalType":"uuid"},"default":"0123456789abcdef"}"#;
    let schema = schema(&record(&format!("{paid},{day},{id}")));
    let round_trip = |text: &str| {
        let bytes = schema
            .encode(&Json::parse_with_duplicates(text).expect("JSON"))
            .map_err(|error| error.to_string())?;
        schema.decode_to_json(&bytes).map_err(|error| error.to_string())
    };
    let uuid = "30313233-3435-3637-3839-616263646566";
    assert_eq!(
        round_trip("{}"),
        Ok(format!(r#"{{"paid":"2.56","day":"1970-01-02","u":"{uuid}"}}"#))
    );
    let own = format!(r#"{{"paid":"10.50","day":null,"u":"{uuid}"}}"#);
    assert_eq!(round_trip(&own), Ok(own.clone()));
    assert_eq!(
        round_trip(&own.replace("\"10.50\"", "10.500")),
        Ok(own),
        "a number keeps its digits"
    );
    assert_eq!(round_trip(r#"{"paid":"1","paid":"2"}"#), Err("paid is there twice".to_owned()));
}

/// Bytes with endless content: a billion nulls, and a list that contains itself.
#[test]
fn decoding_hostile_records_terminates() {
    let nulls = schema(r#"{"type":"array","items":"null"}"#);
    assert!(
        nulls.decode_to_json(&[0xfe, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0x7f, 0]).is_err()
    );
    let list = schema(&record(r#"{"name":"next","type":["null","Order"]}"#));
    assert!(
        list.decode_to_json(&[2; 100_000])
            .expect_err("too deep")
            .to_string()
            .contains("value depth")
    );
    let never = schema(&record(r#"{"name":"self","type":"Order"}"#));
    assert!(never.decode_to_json(&[]).is_err() && never.encode(&Json::Null).is_err());
}

#[test]
fn an_inlined_type_without_a_namespace_stays_without_one() {
    let order = |first: &str| {
        let fields = format!(r#"{{"name":"a","type":{first}}},{{"name":"b","type":"Id"}}"#);
        record(&fields).replace("Order", "shop.Order")
    };
    let inheriting = r#"{"type":"fixed","name":"Id","size":1}"#;
    let without_namespace = r#"{"type":"fixed","name":"Id","namespace":"","size":1}"#;
    let referenced = Json::parse(inheriting).expect("JSON");

    for (first, expected) in [
        (r#""Id""#, without_namespace),
        (without_namespace, without_namespace),
        // The schema's own type hides the referenced one in the second field.
        (inheriting, inheriting),
    ] {
        let json = Json::parse(&order(first)).expect("JSON");
        let inlined = AvroSchema::inline_references(&json, &[&referenced], false);
        assert_eq!(inlined, canonical(&order(expected), false), "{first}");
    }
}

fn any_type() -> impl Strategy<Value = String> {
    let simple = prop_oneof![
        Just("\"boolean\""),
        Just("\"int\""),
        Just("\"long\""),
        Just("\"double\""),
        Just("\"string\""),
        Just("\"bytes\""),
        Just(r#"["null","long","string"]"#),
        Just(r#"{"type":"int","logicalType":"date"}"#),
        Just(r#"{"type":"long","logicalType":"timestamp-micros"}"#),
        Just(r#"{"type":"bytes","logicalType":"decimal","precision":20,"scale":3}"#),
    ];
    simple.prop_map(str::to_owned).prop_recursive(3, 12, 3, |inner| {
        prop_oneof![
            inner.clone().prop_map(|inner| format!(r#"{{"type":"array","items":{inner}}}"#)),
            inner.prop_map(|inner| format!(r#"{{"type":"map","values":{inner}}}"#)),
        ]
    })
}

proptest! {
    /// For any bytes: if they are a valid value, its JSON gives the same value.
    #[test]
    fn decoded_values_round_trip(kind in any_type(), bytes in proptest::collection::vec(any::<u8>(), 0..40)) {
        let schema = schema(&kind);
        if let Ok(text) = schema.decode_to_json(&bytes) {
            let value = Json::parse(&text).expect("JSON");
            let again = schema.encode(&value).map_err(|error| TestCaseError::fail(format!("{text}: {error}")))?;
            let again = schema.decode_to_json(&again).map_err(|error| TestCaseError::fail(format!("{text}: {error}")))?;
            prop_assert_eq!(Json::parse(&again), Ok(value));
        }
    }
}
