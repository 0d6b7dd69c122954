//! Every form of the language, its descriptor, and invalid files.

use super::*;
use prost_reflect::prost_types::FieldOptions;

fn file(source: &str) -> FileDescriptorProto {
    parse("a.proto", source).unwrap_or_else(|reason| panic!("{source}\n{reason}")).proto
}

/// The fields of a file's first message: name, number, label, type or its name.
fn fields(source: &str) -> Vec<String> {
    let file = file(source);
    let message = file.message_type.first().expect("a message");
    let describe = |field: &FieldDescriptorProto| {
        let kind =
            if field.r#type.is_some() { format!("{:?}", field.r#type()) } else { String::new() };
        let default =
            field.default_value.as_ref().map(|default| format!(" {default}")).unwrap_or_default();
        format!(
            "{:?} {kind}{} {} {}{default}",
            field.label(),
            field.type_name(),
            field.name(),
            field.number()
        )
    };
    message.field.iter().map(describe).collect()
}

#[test]
fn every_kind_of_declaration_is_parsed() {
    let file = file(
        r#"// What the shop sells.
        syntax = "proto3"; ;
        package shop.orders;
        import "a.proto"; import public 'b.proto'; import weak "c" ".proto";
        option java_package = "org.\x73hop\041"; option (owner).team.size = -3; option (.shop.limit) = 1.5;
        /* A message. */ message Order { ; message Line { int32 n = 1; } enum Kind { NEW = 0; OLD = -1 [deprecated = true]; reserved 5, 7
            to max; reserved "GONE"; }
            oneof paid { option (x) = 1; string card = 1; Line cash = 2; } map<string, .shop.Line> lines_by_id = 3; optional int32 count = 4;
            reserved 9, 20 to 30, 1000 to max; reserved "a", "b"; option deprecated = true; repeated Line message = 5 [json_name = "m",
                (check) = { min: 1 list: [ "}" ] }]; }
        service Shop { option deprecated = true; rpc Buy(Order) returns (stream .shop.Answer); rpc Ask(stream stream) returns (Order) {
            option idempotency_level = NO_SIDE_EFFECTS; ; } }
        extend google.protobuf.FieldOptions { string purpose = 50001; }"#,
    );
    assert_eq!((file.package(), file.syntax()), ("shop.orders", "proto3"));
    assert_eq!(file.dependency, ["a.proto", "b.proto", "c.proto"]);
    assert_eq!(
        (file.public_dependency.as_slice(), file.weak_dependency.as_slice()),
        (&[1][..], &[2][..])
    );
    let options = &file.options.as_ref().expect("options").uninterpreted_option;
    assert_eq!(options[0].string_value(), b"org.shop!");
    assert_eq!((options[1].negative_int_value(), options[1].name.len()), (-3, 3));
    assert_eq!(
        (options[2].double_value(), options[2].name[0].name_part.as_str()),
        (1.5, ".shop.limit")
    );
    let order = &file.message_type[0];
    assert_eq!(
        order.nested_type.iter().map(DescriptorProto::name).collect::<Vec<_>>(),
        ["Line", "LinesByIdEntry"]
    );
    assert_eq!(order.reserved_name, ["a", "b"]);
    assert_eq!(
        order.reserved_range.iter().map(|range| (range.start(), range.end())).collect::<Vec<_>>(),
        [(9, 10), (20, 31), (1000, 1 << 29)]
    );
    assert_eq!(
        order.oneof_decl.iter().map(OneofDescriptorProto::name).collect::<Vec<_>>(),
        ["paid", "_count"]
    );
    assert_eq!(
        order.field.iter().map(|field| field.oneof_index).collect::<Vec<_>>(),
        [Some(0), Some(0), None, Some(1), None]
    );
    let last = order.field.last().expect("fields");
    assert_eq!((last.name(), last.json_name()), ("message", "m"));
    let check = &last.options.as_ref().expect("an option").uninterpreted_option[0];
    assert_eq!(check.aggregate_value(), r#"min: 1 list: [ "}" ]"#);
    let kind = &order.enum_type[0];
    assert_eq!(
        kind.value.iter().map(EnumValueDescriptorProto::number).collect::<Vec<_>>(),
        [0, -1]
    );
    assert_eq!(
        kind.reserved_range.iter().map(|range| (range.start(), range.end())).collect::<Vec<_>>(),
        [(5, 5), (7, i32::MAX)]
    );
    let methods = &file.service[0].method;
    assert_eq!((methods[0].server_streaming(), methods[0].output_type()), (true, ".shop.Answer"));
    assert_eq!((methods[1].client_streaming(), methods[1].input_type()), (true, "stream"));
    assert_eq!(file.extension[0].extendee(), "google.protobuf.FieldOptions");
}

#[test]
fn proto2_has_labels_defaults_groups_and_extensions() {
    let source = r#"message A { required int32 a = 0x1 [default = -0x10]; optional string b = 2 [default = "a\"b" 'c'];
        optional bytes c = 03 [default = "\001\xff\\"]; optional double d = 4 [default = -inf]; optional float e = 5 [default = 1e3];
        repeated group Line = 6 { optional int32 n = 1; } optional Kind f = 7 [default = NEW]; optional optional.Type g = 8; extensions 100
            to 199, 500 [verification = UNVERIFIED]; }"#;
    assert_eq!(
        fields(source),
        [
            "Required Int32 a 1 -16",
            "Optional String b 2 a\"bc",
            "Optional Bytes c 3 \\001\\377\\\\",
            "Optional Double d 4 -inf",
            "Optional Float e 5 1000",
            "Repeated GroupLine line 6",
            "Optional Kind f 7 NEW",
            "Optional optional.Type g 8",
        ]
    );
    let message = &file(source).message_type[0];
    assert_eq!(
        message
            .extension_range
            .iter()
            .map(|range| (range.start(), range.end()))
            .collect::<Vec<_>>(),
        [(100, 200), (500, 501)]
    );
}

#[test]
fn edition_features_become_labels_and_options() {
    let explicit = "edition = \"2023\"; message A { int32 a = 1; B b = 2; repeated int32 c = 3; repeated int32 d = 4 \
        [features.repeated_field_encoding = EXPANDED];
        int32 e = 5 [features.field_presence = LEGACY_REQUIRED, default = 7]; reserved x, y; }";
    let read = file(explicit);
    assert_eq!((read.syntax(), read.message_type[0].reserved_name.len()), ("", 2));
    let options = |file: &FileDescriptorProto| -> Vec<Option<FieldOptions>> {
        file.message_type[0].field.iter().map(|field| field.options.clone()).collect()
    };
    assert_eq!(
        options(&read)[2].as_ref().and_then(|options| options.packed),
        Some(true),
        "proto2 needs the option explicitly"
    );
    assert!(
        options(&read)[3].as_ref().is_some_and(
            |options| options.packed.is_none() && options.uninterpreted_option.is_empty()
        )
    );
    assert_eq!(read.message_type[0].field[4].label(), Label::Required);
    let mixed = "edition = \"2023\"; option features = { field_presence: IMPLICIT, utf8_validation: NONE }; message A { int32 a = 1; int32 \
        b = 2 [features.field_presence = EXPLICIT]; oneof c { int32 d = 3; } }";
    let read = file(mixed);
    assert_eq!(read.syntax(), "proto3");
    assert_eq!(
        read.message_type[0]
            .field
            .iter()
            .map(|field| (field.proto3_optional(), field.oneof_index))
            .collect::<Vec<_>>(),
        [(false, None), (true, Some(1)), (false, Some(0))]
    );
    let delimited = "edition = \"2023\"; option features.message_encoding = DELIMITED; message A { A a = 1; E e = 2; } enum E { X = 0; }";
    assert_eq!(fields(delimited), ["Optional GroupA a 1", "Optional E e 2"]);
    assert!(parse("a", "edition = \"2023\"; option features.field_presence = SOME;").is_err());
    assert!(
        parse("a", "edition = \"2024\"; import option \"a.proto\"; export message A { local enum B { C = 0; } }")
            .is_ok()
    );
}

#[test]
fn a_syntax_error_has_line_and_column() {
    for (source, expected) in [
        (
            "message A {\n  string = 1;\n}",
            "line 2, column 3: `optional`, `required` or `repeated` is expected, not `string`",
        ),
        ("syntax = \"proto3\";\nmessage Ä", "line 2, column 9: a name is expected, not `Ä`"),
        (
            "syntax = \"proto3\";\nmessage A { int32 a = 0; }",
            "line 2, column 23: 0 is not between 1 and 536870911",
        ),
        (
            "syntax = \"proto3\"; message A { required int32 a = 1; }",
            "line 1, column 32: proto3 has no required fields",
        ),
        (
            "syntax = \"proto4\";",
            "line 1, column 10: proto4 is unknown: proto2, proto3 and the editions 2023 and 2024 are known",
        ),
        ("message A {", "line 1, column 12: `}` is expected, not the end of the file"),
        ("/* a", "line 1, column 1: this comment has no end"),
        ("import \"a\n\";", "line 1, column 8: this string has no end in its line"),
        ("import \"\\q\";", "line 1, column 9: there is no such escape sequence"),
        (
            "syntax = \"proto3\"; message A { map<double, int32> a = 1; }",
            "line 1, column 36: a map's keys are whole numbers, truth values or strings",
        ),
        ("option a = 1z;", "line 1, column 12: this is not a number"),
    ] {
        assert_eq!(parse("a.proto", source).expect_err(source), expected, "{source}");
    }
    let deep = "message A {".repeat(10_000);
    assert!(parse("a.proto", &deep).expect_err("too deep").contains("declaration depth"));
    let open = format!("option a = {{{}", "[".repeat(100_000));
    assert!(parse("a.proto", &open).is_err());
}

#[test]
fn comments_and_whitespace_are_ignored() {
    let long = "// Hi.\nmessage A { /* all */\n  optional int32 a = 1; // one\n}\n";
    let short = "message A{optional int32 a=1;}";
    assert_eq!(normalize_source(long), normalize_source(short));
    assert_ne!(normalize_source(long), normalize_source("message A{optional int32 a=2;}"));
    assert!(normalize_source("\"").is_err());
}
