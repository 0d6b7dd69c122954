//! Schemas at and beyond each limit, and seeded changes of valid schemas.

use crate::registry::{RegisterSchemaRequest, RegistryState};
use crate::{Json, ParsedSchema, RawSchema, SchemaCompatibilityOptions, SchemaType};
use proptest::prelude::*;
use proptest::sample::Index;
use std::assert_matches;
use std::sync::Arc;

fn raw(kind: SchemaType, schema: &str) -> RawSchema {
    RawSchema {
        kind,
        schema: schema.to_owned(),
        references: Vec::new(),
        metadata: None,
        rule_set: None,
    }
}

fn parse(kind: SchemaType, schema: &str) -> Result<ParsedSchema, String> {
    ParsedSchema::parse(&mut raw(kind, schema), &[], false)
}

fn join(count: usize, separator: &str, item: impl Fn(usize) -> String) -> String {
    (0..count).map(item).collect::<Vec<_>>().join(separator)
}

fn incompatibilities(reader: &ParsedSchema, writer: &ParsedSchema) -> Vec<String> {
    let options = SchemaCompatibilityOptions { reader: "new", writer: "old", is_lenient: false };
    reader.incompatibilities(writer, options).iter().map(ToString::to_string).collect()
}

#[track_caller]
fn assert_exceeds<T>(result: Result<T, impl ToString>, name: &str) {
    let reason = result.err().expect("it is refused").to_string();
    assert!(reason.contains(&format!("the limit `{name}`")), "{reason:.300}");
}

fn register(kind: SchemaType, schema: &str) -> Result<(), String> {
    let body = Json::from_fields([("schemaType", kind.name().into()), ("schema", schema.into())]);
    let request = RegisterSchemaRequest::from_json(&body, false);
    request
        .and_then(|request| RegistryState::default().plan_register("a", request))
        .map(drop)
        .map_err(|error| {
            assert_matches!(error.code, 413 | 42201);
            error.message
        })
}

fn record(name: &str, fields: &str) -> String {
    format!(r#"{{"type":"record","name":"{name}","fields":[{fields}]}}"#)
}

#[test]
fn a_new_schema_beyond_a_limit_is_refused_with_its_name() {
    for (kind, bytes) in [
        (SchemaType::Avro, 2_000_001),
        (SchemaType::Json, 2_000_001),
        (SchemaType::Protobuf, 6_000_001),
    ] {
        assert_exceeds(register(kind, &"x".repeat(bytes)), "schema size");
    }
    let reserved = join(3_000, ",", |n| (n + 20_000).to_string());
    let fields = join(10_000, "", |n| format!("optional int32 f{n} = {};", n + 1));
    for (schema, name) in [
        ("message A {".repeat(33), "declaration depth"),
        (format!("option {} = 1;", ["a"; 40].join(".")), "declaration depth"),
        (format!("option a = {{{}", "[".repeat(64)), "option depth"),
        (format!("package {};", "a".repeat(1_025)), "name length"),
        (format!("package {0}; message {0} {{}}", "a".repeat(600)), "name length"),
        (";".repeat((1 << 20) + 1), "number of tokens"),
        (join(1_001, "", |n| format!("import '{n}';")), "number of references"),
        (format!("message A {{ reserved {reserved}; {fields} }}"), "parsing work"),
    ] {
        assert_exceeds(register(SchemaType::Protobuf, &schema), name);
    }
    assert_exceeds(register(SchemaType::Avro, &record(&"a".repeat(1_025), "")), "name length");
}

#[test]
#[ignore = "slow"]
fn a_stored_schema_with_too_many_types_is_still_used() {
    let avro = format!("[{}]", join(10_001, ",", |n| record(&format!("R{n}"), "")));
    let chain = join(10_001, "", |n| format!("message M{n} {{ optional M{} next = 1; }}", n + 1))
        + "message M10001 {}";
    for (kind, text, decoded) in
        [(SchemaType::Avro, avro, r#"{"R0":{}}"#), (SchemaType::Protobuf, chain, "{}")]
    {
        let schema = parse(kind, &text).expect("it loads");
        assert_exceeds(schema.registration_error(false).map_or(Ok(()), Err), "number of types");
        assert_eq!(schema.decode_to_json(&[0]).as_deref(), Ok(decoded));
        assert_eq!(incompatibilities(&schema, &schema), [""; 0]);
    }
}

#[test]
fn defaults_that_double_at_each_level_are_not_expanded() {
    let text = (1..36).fold(record("R0", ""), |inner, level| {
        let field =
            |name, kind: &str| format!(r#"{{"name":"{name}","type":{kind},"default":{{}}}}"#);
        record(
            &format!("R{level}"),
            &format!("{},{}", field("a", &inner), field("b", &format!("\"R{}\"", level - 1))),
        )
    });
    assert_exceeds(register(SchemaType::Avro, &text), "work for defaults");
    let stored = parse(SchemaType::Avro, &text).expect("it loads");
    assert_exceeds(stored.encode(&Json::from_fields([])), "work for defaults");
}

/// Records that each contain the one before, in `arrays` arrays.
fn avro_chain(length: usize, arrays: usize) -> String {
    let open = r#"{"type":"array","items":"#.repeat(arrays);
    let close = "}".repeat(arrays);
    let link = |n: usize| {
        record(&format!("R{}", n + 1), &format!(r#"{{"name":"a","type":{open}"R{n}"{close}}}"#))
    };
    format!("[{},{}]", record("R0", ""), join(length, ",", link))
}

#[test]
fn a_chain_of_referenced_avro_types_does_not_overflow_the_stack() {
    for (length, arrays) in [(5_000, 0), (190, 100)] {
        let others =
            [("chain".to_owned(), Arc::new(raw(SchemaType::Avro, &avro_chain(length, arrays))))];
        let mut last = raw(SchemaType::Avro, &format!("\"R{length}\""));
        let schema = ParsedSchema::parse(&mut last, &others, false).expect("it loads");
        assert_exceeds(
            Err::<(), _>(incompatibilities(&schema, &schema).concat()),
            "comparison depth",
        );
        assert!(ParsedSchema::inline_references(&last, &others, false).is_some());
    }
}

#[test]
fn a_comparison_ends_at_its_limit() {
    // All have the same simple name, and none can read another.
    let union = |namespace: &str, kind: &str| {
        let one =
            |n| record(&format!("{namespace}{n}.R"), &format!(r#"{{"name":"a","type":"{kind}"}}"#));
        parse(SchemaType::Avro, &format!("[{}]", join(400, ",", one))).expect("a union")
    };
    assert_exceeds(
        Err::<(), _>(incompatibilities(&union("a", "int"), &union("b", "string")).concat()),
        "comparison work",
    );
}

#[test]
fn a_short_record_does_not_decode_to_endless_text() {
    let fields = join(200, "", |n| format!("bool {}{n} = {};", "f".repeat(500), n + 2));
    let schema = parse(
        SchemaType::Protobuf,
        &format!("syntax = 'proto3'; message A {{ repeated A all = 1; {fields} }}"),
    );
    let bytes = [vec![0], [10, 0].repeat(1_000)].concat();
    assert_exceeds(schema.expect("a schema").decode_to_json(&bytes), "decoded size");
}

#[test]
fn the_references_of_a_foreign_registry_are_limited() {
    let linked = |version: i32, bytes: usize| RawSchema {
        references: vec![crate::SchemaReference {
            name: "a".to_owned(),
            subject: "a".to_owned(),
            version,
        }],
        ..raw(SchemaType::Avro, &" ".repeat(bytes))
    };
    for (bytes, name) in [(1, "number of references"), (1 << 20, "size with references")] {
        assert_exceeds(
            linked(1, 1).resolve_references(|it| Ok(Arc::new(linked(it.version + 1, bytes)))),
            name,
        );
    }
}

const SEEDS: [(SchemaType, &str); 4] = [
    (SchemaType::Avro, include_str!("../../../../fuzz/seeds/avro/order.avsc")),
    (SchemaType::Protobuf, include_str!("../../../../fuzz/seeds/proto/proto2.proto")),
    (SchemaType::Protobuf, include_str!("../../../../fuzz/seeds/proto/proto3.proto")),
    (SchemaType::Protobuf, include_str!("../../../../fuzz/seeds/proto/edition.proto")),
];

#[test]
fn the_seeds_of_the_fuzzers_are_valid() {
    SEEDS.iter().for_each(|(kind, text)| assert_eq!(register(*kind, text), Ok(())));
}

proptest! {
    #![proptest_config(ProptestConfig { failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn a_changed_schema_is_refused_or_reads_its_own_records(
        (kind, text) in proptest::sample::select(&SEEDS[..]),
        copies in proptest::collection::vec(any::<(Index, Index)>(), 1..3),
        bytes in proptest::collection::vec(0..40_u8, 0..12),
    ) {
        let mut words: Vec<&str> = text.split_inclusive(' ').collect();
        for (from, to) in copies {
            let word = *from.get(&words);
            let to = to.index(words.len());
            words[to] = word;
        }
        let Ok(schema) = parse(kind, &words.concat()) else { return Ok(()) };
        prop_assert_eq!(incompatibilities(&schema, &schema), [""; 0]);
        if let Ok(text) = schema.decode_to_json(&[vec![0], bytes].concat()) {
            prop_assert!(Json::parse(&text).is_ok(), "{}", text);
        }
    }
}
