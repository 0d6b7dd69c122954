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
        (
            "int32 a = 1; int32 b = 2;",
            "oneof c { int32 a = 1; int32 b = 2; }",
            &["MULTIPLE_FIELDS_MOVED_TO_ONEOF"],
        ),
        ("int32 a = 1;", "oneof c { int32 a = 1; int32 b = 2; }", &[]),
        (
            "oneof c { int32 a = 1; int32 b = 2; }",
            "oneof c { int32 a = 1; }",
            &["ONEOF_FIELD_REMOVED"],
        ),
        ("oneof c { int32 a = 1; int32 b = 2; }", "", &[]),
        (
            "message Line { int32 n = 1; } Line a = 1;",
            "message Line { string n = 1; } Line a = 1;",
            &["FIELD_SCALAR_KIND_CHANGED"],
        ),
        ("message Line { } ", "", &["MESSAGE_REMOVED"]),
        (
            "Order next = 1; int32 a = 2;",
            "Order next = 1; string a = 2;",
            &["FIELD_SCALAR_KIND_CHANGED"],
        ),
    ] {
        let old = schema(&message(written));
        let new = schema(&message(read));
        let found = new.incompatibilities(
            &old,
            SchemaCompatibilityOptions {
                reader: "the new schema",
                writer: "version 1",
                is_lenient: false,
            },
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
    let line = order
        .file
        .messages()
        .next()
        .expect("Order")
        .child_messages()
        .position(|inner| inner.name() == "Line");
    let index = u8::try_from(2 * line.expect("it is there")).expect("small");
    assert_eq!(order.decode_to_json(&[4, 0, index, 8, 5]).as_deref(), Ok(r#"{"n":5}"#));
    assert!(
        encoded(&order, r#"{"town":1}"#).expect_err("no such field").to_string().contains("town")
    );
    assert!(order.decode_to_json(&[]).is_ok(), "an empty message without indexes");
    for wrong in [&[2, 8][..], &[0, 0xff], &[0xff; 12], &[0x7e, 0]] {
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
    let order =
        "syntax = \"proto3\"; import \"customer.proto\"; message Order { Customer by = 1; }";
    let (order, _) =
        ProtobufSchema::parse(order, &[("customer.proto", customer)]).expect("a schema");
    let text = r#"{"by":{"name":"Anna"}}"#;
    assert_eq!(
        encoded(&order, text).and_then(|bytes| order.decode_to_json(&bytes)).as_deref(),
        Ok(text)
    );
    let same_name =
        ProtobufSchema::parse("import 'schema.proto'; message A {}", &[(MAIN_FILE_NAME, customer)]);
    assert!(same_name.expect("a schema").0.file.parent_pool().get_message_by_name("A").is_some());
    assert!(ProtobufSchema::parse("syntax = \"proto3\"; import \"none.proto\";", &[]).is_err());
    assert!(
        ProtobufSchema::parse("message", &[]).is_err() && ProtobufSchema::parse("", &[]).is_err()
    );
}

fn from_hex(digits: &str) -> Vec<u8> {
    (0..digits.len())
        .step_by(2)
        .map(|at| u8::from_str_radix(&digits[at..at + 2], 16).expect("hexadecimal"))
        .collect()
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
        (
            "000a044265726e120c0a05782f612e4212030a0131",
            r#"{"city":"Bern","payload":{"@type":"x/a.B","value":"CgEx"}"#,
        ),
        // The time 2^62 s after 1970, and one with a negative fraction.
        (
            "001a0a08808080808080808040",
            r#"{"city":"","at":{"seconds":4611686018427387904,"nanos":0}"#,
        ),
        ("001a0208012203089c01", r#"{"city":"","at":"1970-01-01T00:00:01Z","took":"156s""#),
        ("002a070a0561625f6364", r#"{"city":"","mask":"abCd""#),
        ("002a050a03616243", r#"{"city":"","mask":{"paths":["abC"]}"#),
        ("0032021a00", r#"{"city":"","value":"""#),
        ("003a020805", r#"{"city":"","count":5"#),
        (
            "0042070a034348461002",
            r#"{"city":"","price":{"currency_code":"CHF","units":2,"nanos":0}"#,
        ),
    ] {
        let bytes = from_hex(bytes);
        let text = format!("{text}{rest}");
        assert_eq!(event.decode_to_json(&bytes), Ok(text.clone()));
        assert_eq!(encoded(&event, &text).and_then(|bytes| event.decode_to_json(&bytes)), Ok(text));
    }
    let numbers = r#"{"city":"","share":0.1,"names":{"-1":"b","2":"a"},"id":18446744073709551615}"#;
    assert_eq!(
        encoded(&event, numbers).and_then(|bytes| event.decode_to_json(&bytes)).as_deref(),
        Ok(numbers)
    );
    assert_eq!(
        encoded(&event, r#"{"id":"7","share":"NaN"}"#)
            .and_then(|bytes| event.decode_to_json(&bytes))
            .as_deref(),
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
    let event = schema(
        "syntax = \"proto3\"; import \"google/protobuf/any.proto\"; message A { google.protobuf.Any a = 1; }",
    );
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

/// Each text follows a `syntax` or `edition`. protoc 35 refuses all of them.
#[test]
fn what_protoc_refuses_cannot_be_registered_but_stays_usable() {
    let proto2 = "";
    let proto3 = "syntax = 'proto3';";
    let edition = "edition = '2024';";
    for (head, body, rule) in [
        (proto3, "reserved 'a'; int32 a = 1;", "the name a is reserved"),
        (proto3, "reserved 1 to 5, 3;", "overlap"),
        (proto3, "repeated map<int32, int32> a = 1;", "a map has no label"),
        (proto3, "oneof o { map<int32, int32> a = 1; }", "a oneof has no maps"),
        (proto3, "string a = 1 [packed = true];", "can be packed"),
        (proto3, "int32 a = 1 [lazy = true];", "can be lazy"),
        (proto3, "int32 a = 1 [jstype = JS_STRING];", "jstype"),
        (proto3, "int32 a_b = 1; int32 aB = 2;", "the same name in JSON"),
        (proto3, "enum E { E_A = 0; A = 1; }", "as a prefix"),
        (proto3, "enum E { option allow_alias = true; A = 0; }", "allow_alias has no effect"),
        (
            proto3,
            "int32 a = 1 [features.field_presence = IMPLICIT];",
            "only editions have features",
        ),
        (proto3, "/* a /* b */", "this comment contains"),
        (proto2, "optional int32 a = 1 [default = '1'];", "does not fit"),
        (proto2, "repeated int32 a = 1 [default = 1];", "has no default"),
        (proto2, "optional group myGroup = 1 {}", "capital letter"),
        (proto2, "extensions 1; extend M { required int32 a = 1; }", "cannot be required"),
        (
            proto2,
            "extensions 1; extend M { optional int32 a = 1; optional int32 b = 1; }",
            "has its number",
        ),
        (edition, "repeated string a = 1 [packed = false];", "editions have no option packed"),
        (
            edition,
            "repeated int32 a = 1 [features.field_presence = EXPLICIT];",
            "cannot have features.field_presence",
        ),
        (
            edition,
            "int32 a = 1 [features.field_presence = IMPLICIT, default = 1];",
            "has no default",
        ),
        (edition, "enum E { A = 1; }", "open enum"),
        (
            edition,
            "M a = 1 [features.field_presence = IMPLICIT];",
            "a message has no implicit presence",
        ),
        (
            edition,
            "repeated string a = 1 [features.repeated_field_encoding = PACKED];",
            "can be PACKED",
        ),
        (edition, "map<int32, int32> a = 1 [features.utf8_validation = NONE];", "only strings"),
        (
            edition,
            "enum E { option features.enum_type = CLOSED; A = 0; } E a = 1 [features.field_presence = IMPLICIT];",
            "a closed enum has no implicit presence",
        ),
        (proto3, "int32 a = 1 [json_name = 'b']; int32 b = 2;", "the same name in JSON"),
        (
            proto2,
            "optional int32 a = 1 [json_name = 'c']; optional int32 b = 2 [json_name = 'c'];",
            "name in JSON",
        ),
        (edition, "int32 BadName = 1;", "lower_snake_case"),
    ] {
        let reason = schema(&format!("{head} message M {{ {body} }}"))
            .registration_error()
            .unwrap_or_default();
        assert!(reason.contains(rule), "{body}: {reason}");
    }
}

#[test]
fn what_protoc_accepts_is_accepted() {
    for text in [
        "syntax = 'proto3';",
        "message A { optional int32 a = 1 [json_name = 'b']; optional int32 b = 2; }",
        "/*/ a */ message A { optional int32 a_b = 1; optional int32 aB = 2; }",
        r"message A { optional string a = 1 [default = '\ud83d\ude00']; }",
        "edition = '2023'; import 'google/protobuf/cpp_features.proto'; option features.(pb.cpp).string_type = VIEW;",
        "import 'google/protobuf/descriptor.proto'; option (share) = inf;
         extend google.protobuf.FileOptions { optional float share = 995 [feature_support.edition_introduced = EDITION_2024]; }",
    ] {
        assert_eq!(schema(text).registration_error(), None, "{text}");
    }
    let similar =
        "syntax = \"proto3\";\nmessage A {\n  string user_name = 1;\n  string username = 2;\n}\n";
    assert_eq!(
        ProtobufSchema::parse(&schema(similar).descriptor_base64(), &[]).expect("a schema").1,
        similar
    );
}

/// protoc 35 gives the same verdicts.
#[test]
fn options_fit_their_types_and_targets() {
    let declared = "package shop; import 'google/protobuf/descriptor.proto'; import 'google/protobuf/any.proto';
        enum Level { LOW = 0; } message Id { required int32 id = 1; }
        message Rule { optional uint32 count = 1; optional string text = 2; repeated Rule all = 3; optional Level level = 4;
            oneof bound { float min = 5; bool open = 6; } optional Id id = 7; optional google.protobuf.Any any = 8;
            optional int32 width = 9 [targets = TARGET_TYPE_FIELD]; reserved 'old'; extensions 100; }
        extend Rule { optional int32 more = 100; }
        extend google.protobuf.MessageOptions { optional Rule rule = 5000; optional int32 tag = 5001 [targets = TARGET_TYPE_ENUM]; }";
    let error = |option: &str| {
        schema(&format!("{declared} message M {{ option {option}; }}")).registration_error()
    };
    let valid =
        "(rule) = { count: 1, text: 'a' /* b */ 'c'; all [{ min: -inf }, < open: t >] all {} level: 0 old { a: [1] }
        id { id: -1 } any { [type.googleapis.com/shop.Id] { id: 1 } } [more]: 1 }";
    assert_eq!(error(valid), None);
    for (option, reason) in [
        (
            "(rule) = { all { cuont: 1 } }",
            "the option rule of shop.M: shop.Rule has no field cuont",
        ),
        ("(rule) = { [less]: 1 }", "has no field less"),
        ("(rule) = { count: -1 }", "does not fit"),
        ("(rule) = { level: 1 }", "does not fit"),
        ("(rule) = { text: ['a'] }", "does not fit"),
        ("(rule) = { count 1 }", "expected `:`"),
        ("(rule) = { count: 1 count: 1 }", "count is set twice"),
        ("(rule) = { min: 1 open: true }", "bound is set twice"),
        ("(rule).id = {}", "required field shop.Id.id"),
        ("(rule) = { width: 1 }", "the targets of width"),
        ("(rule).width = 1", "the targets of width"),
        ("(tag) = 1", "the targets of shop.tag"),
    ] {
        let found = error(option).unwrap_or_default();
        assert!(found.contains(reason), "{option}: {found}");
    }
}

#[test]
fn a_descriptor_keeps_the_option_that_allows_equal_names_in_json() {
    let legacy = "syntax = 'proto3'; message A { option deprecated_legacy_json_field_conflicts = true; int32 a_b = 1; int32 aB = 2; }";
    assert_eq!(schema(&schema(legacy).descriptor_base64()).registration_error(), None);
}

#[test]
fn a_json_name_that_is_another_fields_name_keeps_both_values() {
    let swapped = schema(
        "message A { optional int32 value = 1 [json_name = 'old']; optional int32 new = 2 [json_name = 'value']; }",
    );
    let record = encoded(&swapped, r#"{"old": 1, "value": 2}"#).expect("it fits");
    assert_eq!(record, [0, 8, 1, 16, 2]);
    assert_eq!(swapped.decode_to_json(&record).expect("it fits"), r#"{"old":1,"new":2}"#);
}

#[test]
fn a_required_zero_is_written_beside_fields_without_presence() {
    let mixed = schema(
        "edition = '2023'; option features.field_presence = IMPLICIT;
         message A { int32 a = 1; int32 b = 2 [features.field_presence = LEGACY_REQUIRED]; }",
    );
    assert_eq!(encoded(&mixed, r#"{"a": 0, "b": 0}"#).expect("it fits"), [0, 16, 0]);
}

#[test]
fn a_schema_can_declare_a_well_known_type() {
    let declared = |fields| {
        schema(&format!(
            "syntax = 'proto3'; package google.protobuf; message Timestamp {{ {fields} }}"
        ))
    };
    let text = r#""1970-01-01T00:00:01Z""#;
    assert_eq!(
        declared("int64 seconds = 1; int32 nanos = 2;").decode_to_json(&[0, 8, 1]).as_deref(),
        Ok(text)
    );
    assert!(
        encoded(&declared("string seconds = 1;"), text).is_err(),
        "it has no special notation with other fields"
    );
}

#[test]
fn public_imports_are_followed_to_any_depth() {
    let imports =
        |count: usize| (0..count).map(|n| format!("import public '{n}';")).collect::<String>();
    // Each file imports all before it, so the paths double with each.
    let mut files: Vec<_> =
        (0..60).map(|n| (n.to_string(), format!("{} message M{n} {{}}", imports(n)))).collect();
    files.push(("all".to_owned(), "import public '59';".to_owned()));
    let files: Vec<(&str, &str)> =
        files.iter().map(|(name, text)| (name.as_str(), text.as_str())).collect();
    let (found, _) =
        ProtobufSchema::parse("import 'all'; message A { optional M0 a = 1; }", &files)
            .expect("a schema");
    let bytes = BASE64_STANDARD.decode(found.descriptor_base64()).expect("Base64");
    assert_eq!(
        FileDescriptorProto::decode(bytes.as_slice()).expect("a descriptor").dependency,
        ["all"]
    );
}

#[test]
fn files_that_the_pool_cannot_handle_are_refused() {
    let unknown =
        FileDescriptorProto { syntax: Some("proto4".to_owned()), ..FileDescriptorProto::default() };
    for (text, reason) in [
        ("import public 'schema.proto';", "imports itself"),
        (
            "message A { repeated B b = 1; } message B { option map_entry = true; }",
            "no valid key and value",
        ),
        (&BASE64_STANDARD.encode(unknown.encode_to_vec()), "is unknown"),
    ] {
        assert!(ProtobufSchema::parse(text, &[]).expect_err(text).contains(reason), "{text}");
    }
}

#[test]
fn a_descriptor_can_have_an_edition() {
    // `edition = "2023"; message A { int32 a = 1 [features.field_presence = IMPLICIT]; int32 b = 2;
    // }`
    let fields = "12100a01611801200128054205aa0102080212090a0162180220012805";
    let bytes = from_hex(&format!("22200a0141{fields}620865646974696f6e7370e807"));
    assert_eq!(
        schema(&BASE64_STANDARD.encode(bytes)).decode_to_json(&[0]).as_deref(),
        Ok(r#"{"a":0}"#)
    );
}

const EXTENDED: &str = "import 'google/protobuf/any.proto'; import 'google/protobuf/struct.proto';
    message M { repeated E list = 1; map<string, E> by = 2; optional google.protobuf.Any any = 3;
        repeated google.protobuf.NullValue nulls = 4; extensions 10 to 11; }
    enum E { NEW = 0; PAID = 1; } extend M { optional E one = 10; repeated E many = 11; }";

#[test]
fn a_repeated_extension_or_type_url_is_refused() {
    let extended = schema(EXTENDED);
    for (wrong, reason) in [
        (r#"{"[one]":"NEW","[one]":"PAID"}"#, "the field [one] is there twice"),
        (r#"{"[many]":["NEW"],"[many]":[]}"#, "the field [many] is there twice"),
        (r#"{"any":{"@type":"x/M","@type":"x/N"}}"#, "any: the field @type is there twice"),
    ] {
        let json = Json::parse_with_duplicates(wrong).expect("JSON");
        assert_eq!(extended.encode(&json).expect_err(wrong).to_string(), reason);
    }

    let both = encoded(&extended, r#"{"[one]":"PAID","[many]":["NEW"]}"#);
    assert_eq!(both, Ok(vec![0, 80, 1, 88, 0]));
}

#[test]
fn null_is_not_the_first_value_of_an_enum() {
    let extended = schema(EXTENDED);
    for (wrong, path) in [
        (r#"{"list":["PAID",null]}"#, "list.1"),
        (r#"{"by":{"a":null}}"#, "by.a"),
        (r#"{"[many]":[null]}"#, "[many].0"),
    ] {
        let error = encoded(&extended, wrong).expect_err(wrong);
        assert_eq!(error.to_string(), format!("{path}: null is none of NEW, PAID"));
    }

    assert_eq!(encoded(&extended, r#"{"list":null,"[one]":null,"[many]":null}"#), Ok(vec![0]));
    assert_eq!(encoded(&extended, r#"{"nulls":[null]}"#), Ok(vec![0, 32, 0]));
}

#[test]
fn message_indexes_are_read_with_and_without_map_entries() {
    let order = schema(&message(
        "map<string, int32> counts = 1; message A { int32 a = 1; }
         message B { string b = 1; int32 n = 2; message C { int32 c = 1; } }",
    ));
    for (bytes, text) in [
        // With the entry, A is at [0, 1] and B at [0, 2].
        (&[4, 0, 2, 8, 5][..], r#"{"a":5}"#),
        (&[4, 0, 4, 16, 7], r#"{"b":"","n":7}"#),
        (&[6, 0, 4, 0, 8, 5], r#"{"c":5}"#),
        // Without it, A is at [0, 0] and B at [0, 1].
        (&[4, 0, 0, 8, 5], r#"{"a":5}"#),
        (&[4, 0, 2, 10, 1, b'x'], r#"{"b":"x","n":0}"#),
        (&[4, 0, 2, 16, 7], r#"{"b":"","n":7}"#),
        (&[6, 0, 2, 0, 8, 5], r#"{"c":5}"#),
        // The entry counts if both messages fit, or neither.
        (&[4, 0, 2], r#"{"a":0}"#),
        (&[4, 0, 2, 24, 1], r#"{"a":0}"#),
    ] {
        assert_eq!(order.decode_to_json(bytes).as_deref(), Ok(text), "{bytes:?}");
    }
    assert!(order.decode_to_json(&[4, 0, 6]).is_err());
}

/// protoc refuses this form, but Confluent's serializer for Java sends it for a generated class.
#[test]
fn a_map_can_be_declared_by_its_entry() {
    let entry = "message CountsEntry { option map_entry = true; string key = 1; int32 value = 2; }";
    let order = schema(&message(&format!("repeated .shop.Order.CountsEntry counts = 1; {entry}")));
    assert_eq!(order.registration_error(), None);
    assert_eq!(encoded(&order, r#"{"counts":{"a":1}}"#), Ok(vec![0, 10, 5, 10, 1, b'a', 16, 1]));

    let extended = schema(
        "message M { extensions 1; } extend M { repeated E e = 1; }
         message E { option map_entry = true; optional string key = 1; optional int32 value = 2; }",
    );
    assert!(extended.registration_error().is_some_and(|reason| reason.contains("cannot be a map")));
}
