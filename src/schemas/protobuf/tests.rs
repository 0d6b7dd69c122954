//! Compatible schemas, and values as JSON and back.

use super::*;
use crate::SchemaCompatibilityOptions;

fn schema(text: &str) -> ProtobufSchema {
    ProtobufSchema::parse(text, &[]).unwrap_or_else(|reason| panic!("{text}: {reason}")).0
}

fn encoded(schema: &ProtobufSchema, text: &str) -> Result<Vec<u8>, SchemaMismatchError> {
    schema.encode(&Json::parse(text).expect("JSON"))
}

fn message(lines: &str) -> String {
    format!(
        "syntax = \"proto3\"; package shop; message Order {{ {lines} }} message Card {{ int32 no = 1; }} message Cash {{ }}"
    )
}

/// The lines of two messages, and whether the second can read records of the first.
#[test]
fn compatibility_follows_confluents_rules() {
    for (written, read, kinds) in [
        ("int32 id = 1;", "int32 id = 1; string city = 2;", &[][..]),
        ("int32 id = 1; string city = 2;", "int32 id = 1;", &[]),
        ("int32 id = 1;", "int32 number = 1;", &[]),
        ("int32 id = 1;", "int64 id = 1;", &[]),
        ("int32 id = 1;", "bool id = 1;", &[]),
        ("int32 id = 1;", "sint32 id = 1;", &["FIELD_SCALAR_KIND_CHANGED"]),
        ("int32 id = 1;", "string id = 1;", &["FIELD_SCALAR_KIND_CHANGED"]),
        ("string id = 1;", "bytes id = 1;", &[]),
        ("string id = 1;", "repeated string id = 1;", &[]),
        ("optional int32 id = 1;", "repeated int32 id = 1;", &["FIELD_NUMERIC_LABEL_CHANGED"]),
        ("int32 id = 1;", "Card id = 1;", &["FIELD_KIND_CHANGED"]),
        ("Card paid = 1;", "Cash paid = 1;", &["FIELD_NAMED_TYPE_CHANGED"]),
        ("map<string, int32> a = 1;", "map<string, int64> a = 1;", &[]),
        ("map<string, int32> a = 1;", "map<string, string> a = 1;", &["FIELD_SCALAR_KIND_CHANGED"]),
        ("int32 a = 1; int32 b = 2;", "oneof c { int32 a = 1; int32 b = 2; }", &["MULTIPLE_FIELDS_MOVED_TO_ONEOF"]),
        ("int32 a = 1;", "oneof c { int32 a = 1; int32 b = 2; }", &[]),
        ("oneof c { int32 a = 1; int32 b = 2; }", "oneof c { int32 a = 1; }", &["ONEOF_FIELD_REMOVED"]),
        ("oneof c { int32 a = 1; int32 b = 2; }", "", &[]),
        (
            "message Line { int32 n = 1; } Line a = 1;",
            "message Line { string n = 1; } Line a = 1;",
            &["FIELD_SCALAR_KIND_CHANGED"],
        ),
        ("message Line { } ", "", &["MESSAGE_REMOVED"]),
        ("Order next = 1; int32 a = 2;", "Order next = 1; string a = 2;", &["FIELD_SCALAR_KIND_CHANGED"]),
    ] {
        let (old, new) = (schema(&message(written)), schema(&message(read)));
        let found = new.incompatibilities(
            &old,
            SchemaCompatibilityOptions { reader: "the new schema", writer: "version 1", is_lenient: false },
        );
        assert_eq!(
            found.iter().map(|difference| difference.kind).collect::<Vec<_>>(),
            kinds,
            "{written} read as {read}"
        );
    }
    let moved = message("").replace("shop", "store");
    let found = schema(&moved).incompatibilities(
        &schema(&message("")),
        SchemaCompatibilityOptions { reader: "new", writer: "old", is_lenient: false },
    );
    assert_eq!(found.first().map(|difference| difference.kind), Some("PACKAGE_CHANGED"));
}

#[test]
fn values_are_decoded_to_readable_json() {
    let order = "syntax = \"proto3\"; import \"google/protobuf/timestamp.proto\";
        message Order { int64 id = 1; optional string city = 2; google.protobuf.Timestamp at = 3; map<string, int32> counts = 4;
            enum Kind { NEW = 0; PAID = 1; } Kind kind = 5; message Line { int32 n = 1; } repeated Line lines = 6; }";
    let order = schema(order);
    let text = r#"{"id":7,"city":"Bern","at":"2026-01-31T12:00:00Z","counts":{"a":1},"kind":"PAID","lines":[{"n":1},{"n":0}]}"#;
    let bytes = encoded(&order, text).unwrap_or_else(|error| panic!("{error}"));
    assert_eq!(order.decode_to_json(&bytes).as_deref(), Ok(text));
    // A nested message of the first one: two indexes in zigzag encoding.
    let line = order.file.messages().next().expect("Order").child_messages().position(|inner| inner.name() == "Line");
    let index = u8::try_from(2 * line.expect("it is there")).expect("small");
    assert_eq!(order.decode_to_json(&[4, 0, index, 8, 5]).as_deref(), Ok(r#"{"n":5}"#));
    assert!(encoded(&order, r#"{"town":1}"#).expect_err("no such field").to_string().contains("town"));
    for wrong in [&[][..], &[2, 8], &[0, 0xff], &[0xff; 12], &[0x7e, 0]] {
        assert!(order.decode_to_json(wrong).is_err(), "{wrong:?}");
    }
}

#[test]
fn a_descriptor_is_written_as_source() {
    let source = "syntax = \"proto3\";\npackage shop;\noption java_package = \"org.shop\";\nmessage Order {\n  message Line {\n    int32 n = 1;\n  }\n  \
                  int64 id = 1;\n  optional string city = 2;\n  map<string, int32> counts = 3;\n  repeated .shop.Order.Line lines = 4;\n  oneof paid {\n    \
                  string card = 5;\n    bool cash = 6;\n  }\n}\nenum Kind {\n  NEW = 0;\n}\n";
    let (file, text) = ProtobufSchema::parse(source, &[]).expect("a schema");
    assert_eq!(text, source, "its own text stays");
    let (again, text) = ProtobufSchema::parse(&file.descriptor_base64(), &[]).expect("the same");
    assert_eq!(text, source, "{}", file.descriptor_base64());
    assert_eq!(again.descriptor_base64(), file.descriptor_base64());
}

#[test]
fn imports_resolve_to_the_references() {
    let customer = "syntax = \"proto3\"; message Customer { string name = 1; }";
    let order = "syntax = \"proto3\"; import \"customer.proto\"; message Order { Customer by = 1; }";
    let (order, _) = ProtobufSchema::parse(order, &[("customer.proto", customer)]).expect("a schema");
    let text = r#"{"by":{"name":"Anna"}}"#;
    assert_eq!(encoded(&order, text).and_then(|bytes| order.decode_to_json(&bytes)).as_deref(), Ok(text));
    assert!(ProtobufSchema::parse("syntax = \"proto3\"; import \"none.proto\";", &[]).is_err());
    assert!(ProtobufSchema::parse("message", &[]).is_err() && ProtobufSchema::parse("", &[]).is_err());
}

fn from_hex(digits: &str) -> Vec<u8> {
    (0..digits.len()).step_by(2).map(|at| u8::from_str_radix(&digits[at..at + 2], 16).expect("hexadecimal")).collect()
}

/// A value without a special notation is shown by its fields, and encoded to the same bytes.
#[test]
fn every_record_decodes_to_json() {
    let event = schema(
        "syntax = \"proto3\"; package shop; import \"google/protobuf/any.proto\"; import \"google/protobuf/timestamp.proto\";
         import \"google/protobuf/duration.proto\"; import \"google/protobuf/field_mask.proto\"; import \"google/protobuf/struct.proto\";
         import \"google/protobuf/wrappers.proto\"; import \"google/type/money.proto\";
         message Event { string city = 1; google.protobuf.Any payload = 2; google.protobuf.Timestamp at = 3; google.protobuf.Duration took = 4;
           google.protobuf.FieldMask mask = 5; google.protobuf.Value value = 6; google.protobuf.Int64Value count = 7; google.type.Money price = 8;
           double share = 9; map<int32, string> names = 10; uint64 id = 11; }",
    );
    let rest = r#","share":0.0,"names":{},"id":0}"#;
    for (bytes, text) in [
        ("000a044265726e120c0a05782f612e4212030a0131", r#"{"city":"Bern","payload":{"@type":"x/a.B","value":"CgEx"}"#),
        // The time 2^62 s after 1970, and one with a negative fraction.
        ("001a0a08808080808080808040", r#"{"city":"","at":{"seconds":4611686018427387904,"nanos":0}"#),
        ("001a0208012203089c01", r#"{"city":"","at":"1970-01-01T00:00:01Z","took":"156s""#),
        ("002a070a0561625f6364", r#"{"city":"","mask":"abCd""#),
        ("002a050a03616243", r#"{"city":"","mask":{"paths":["abC"]}"#),
        ("0032021a00", r#"{"city":"","value":"""#),
        ("003a020805", r#"{"city":"","count":5"#),
        ("0042070a034348461002", r#"{"city":"","price":{"currency_code":"CHF","units":2,"nanos":0}"#),
    ] {
        let (bytes, text) = (from_hex(bytes), format!("{text}{rest}"));
        assert_eq!(event.decode_to_json(&bytes), Ok(text.clone()));
        assert_eq!(encoded(&event, &text).and_then(|bytes| event.decode_to_json(&bytes)), Ok(text));
    }
    let numbers = r#"{"city":"","share":0.1,"names":{"-1":"b","2":"a"},"id":18446744073709551615}"#;
    assert_eq!(encoded(&event, numbers).and_then(|bytes| event.decode_to_json(&bytes)).as_deref(), Ok(numbers));
    assert_eq!(
        encoded(&event, r#"{"id":"7","share":"NaN"}"#).and_then(|bytes| event.decode_to_json(&bytes)).as_deref(),
        Ok(r#"{"city":"","share":"NaN","names":{},"id":7}"#)
    );
    for (wrong, reason) in [
        (r#"{"id":1.5}"#, "id: found a number, expected uint64"),
        (r#"{"id":1,"id":2}"#, "the field id is there twice"),
        (r#"{"price":{"units":"x"}}"#, "price.units: found a string, expected int64"),
        (r#"{"at":"soon"}"#, "at: soon is not a time, as 2026-01-31T12:00:00Z"),
    ] {
        let json = Json::parse_with_duplicates(wrong).expect("JSON");
        assert_eq!(event.encode(&json).expect_err(wrong).to_string(), reason);
    }
}

/// Each `Any` contains another one: cost and stack are limited.
#[test]
fn decoding_hostile_records_terminates() {
    let event =
        schema("syntax = \"proto3\"; import \"google/protobuf/any.proto\"; message A { google.protobuf.Any a = 1; }");
    let field = |tag: u8, bytes: &[u8]| {
        let mut length = bytes.len();
        let mut all = vec![tag];
        while length >= 0x80 {
            all.push((length & 0x7f) as u8 | 0x80);
            length >>= 7;
        }
        all.push(length as u8);
        [all, bytes.to_vec()].concat()
    };
    let mut inner = Vec::new();
    for _ in 0..2_000 {
        inner = field(10, &[field(10, b"x/A"), field(18, &inner)].concat());
    }
    assert!(event.decode_to_json(&[vec![0], inner].concat()).is_ok());
}

#[test]
fn options_and_extensions_are_written_as_source_too() {
    let source = "syntax = \"proto3\";\npackage shop;\nimport \"google/protobuf/descriptor.proto\";\nimport \"confluent/meta.proto\";\n\
                  message Sale {\n  option deprecated = true;\n  string city = 1 [(.confluent.field_meta).doc = \"where\", \
                      (.confluent.field_meta).tags = \"A\", \
                  (.confluent.field_meta).tags = \"B\", (.shop.purpose) = \"x\\\"y\"];\n}\nextend .google.protobuf.FieldOptions {\n  string \
                      purpose = 50001;\n}\n";
    let (file, _) = ProtobufSchema::parse(source, &[]).unwrap_or_else(|reason| panic!("{reason}"));
    let (_, text) = ProtobufSchema::parse(&file.descriptor_base64(), &[]).expect("the same");
    assert_eq!(text, source);
}
