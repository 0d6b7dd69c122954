//! Schema files in a temporary folder, and records without a registry.

use super::*;
use crate::{KeyOrValue, TopicSchemaFile, TopicSchemas};
use kafkarium_text::FileSizeLimit;
use prost_reflect::prost::Message;
use prost_reflect::prost_types::field_descriptor_proto::Type;
use prost_reflect::prost_types::{
    DescriptorProto, FieldDescriptorProto, FileDescriptorProto, FileDescriptorSet,
};
use std::fs::File;
use tempfile::TempDir;

const ORDER: &str = r#"syntax = "proto3"; package shop; import "shop/customer.proto"; import "google/type/money.proto";
    message Order { int64 id = 1; Customer customer = 2; google.type.Money total = 3; } message OrderKey { string id = 1; }"#;
const CUSTOMER: &str = r#"syntax = "proto3"; package shop; import "google/protobuf/timestamp.proto";
    message Customer { string zip = 1; google.protobuf.Timestamp since = 2; }"#;
const AVRO: &str = r#"[{"type":"record","name":"shop.Key","fields":[{"name":"id","type":"long"}]},
    {"type":"record","name":"shop.Order","fields":[{"name":"key","type":"Key"},{"name":"city","type":"string"}]}]"#;

fn folder_with<B: AsRef<[u8]>>(files: &[(&str, B)]) -> TempDir {
    let folder = tempfile::tempdir().expect("a folder");
    for (name, content) in files {
        let path = folder.path().join(name);
        std::fs::create_dir_all(path.parent().expect("a parent")).expect("created");
        std::fs::write(path, content).expect("written");
    }
    folder
}

/// The schemas of a cluster whose topics have this file for their values.
fn load(folder: &TempDir, name: &str, message: Option<&str>) -> Result<TopicSchemas, String> {
    let schema =
        LocalSchema::load(&folder.path().join(name), message, &[folder.path().join("vendor")]);
    let file = TopicSchemaFile::new(
        "*".to_owned(),
        KeyOrValue::Value,
        schema.map_err(|error| error.to_string())?,
    );
    Ok(TopicSchemas { registry: None, files: vec![file] })
}

fn decode(schemas: &TopicSchemas, bytes: &[u8]) -> Result<String, String> {
    schemas.decode("orders", KeyOrValue::Value, bytes, None).expect("a schema")
}

fn encode(schemas: &TopicSchemas, json: &str) -> Result<Vec<u8>, String> {
    schemas
        .file_serializer("orders", KeyOrValue::Value)
        .expect("a schema")
        .serialize(json.as_bytes())
}

#[test]
fn a_proto_file_finds_its_imports_in_any_encoding() {
    let utf16: Vec<u8> =
        format!("\u{feff}{CUSTOMER}\r\n").encode_utf16().flat_map(u16::to_le_bytes).collect();
    let json = r#"{"id":7,"customer":{"zip":"8001"}}"#;
    let bytes = b"\x08\x07\x12\x06\x0a\x048001";
    for (root, import) in [("api/shop/order.proto", "api/shop"), ("schema.proto", "vendor/shop")] {
        let folder =
            folder_with(&[(root, ORDER.as_bytes()), (&format!("{import}/customer.proto"), &utf16)]);
        let schemas = load(&folder, root, Some("Order")).expect(root);
        assert_eq!(encode(&schemas, json).as_deref(), Ok(&bytes[..]));
        for prefix in [&b""[..], b"\0\0\0\0\x09\0", b"\0\0\0\0\x09\x02\0", b"\0\0\0\0\x09"] {
            assert_eq!(decode(&schemas, &[prefix, bytes].concat()).as_deref(), Ok(json));
        }
    }
}

#[test]
fn fields_that_the_file_lacks_are_reported_and_never_dropped() {
    let folder = folder_with(&[("shop/order.proto", ORDER), ("shop/customer.proto", CUSTOMER)]);
    let schemas = load(&folder, "shop/order.proto", Some("shop.Order")).expect("a schema");
    let newer = decode(&schemas, b"\x08\x07\x12\x02\x28\x01\x48\x01").expect("an order");
    assert_eq!(newer, r#"{"id":7,"customer":{"zip":""},"@unknown_fields":["9","customer.5"]}"#);
    assert!(encode(&schemas, &newer).is_err_and(|reason| reason.ends_with("would be lost")));
    let other = decode(&schemas, b"\x48\x01");
    assert_eq!(
        other,
        Err("order.proto: it is not a valid shop.Order: it has only unknown fields: 9".to_owned())
    );
    assert!(decode(&schemas, br#"{"id":7}"#).is_err());
}

#[test]
fn a_descriptor_set_needs_its_imports_in_any_order() {
    let file = |name: &str, message: &str, imports: &[&str], field: FieldDescriptorProto| {
        FileDescriptorProto {
            name: Some(name.to_owned()),
            dependency: imports.iter().map(|import| (*import).to_owned()).collect(),
            message_type: vec![DescriptorProto {
                name: Some(message.to_owned()),
                field: vec![field],
                ..Default::default()
            }],
            ..Default::default()
        }
    };
    let field = |name: &str, kind: Type, type_name: Option<&str>| FieldDescriptorProto {
        name: Some(name.to_owned()),
        number: Some(1),
        label: Some(1),
        r#type: Some(kind.into()),
        type_name: type_name.map(str::to_owned),
        ..Default::default()
    };
    let order =
        file("schema.proto", "Order", &["b.proto"], field("key", Type::Message, Some(".Key")));
    let key = file("b.proto", "Key", &[], field("id", Type::Int64, None));
    let set = |file| FileDescriptorSet { file }.encode_to_vec();
    let folder =
        folder_with(&[("all.desc", set(vec![order.clone(), key])), ("part.pb", set(vec![order]))]);
    let read =
        |message, bytes| decode(&load(&folder, "all.desc", message).expect("a schema"), bytes);
    assert_eq!(read(None, b"\x0a\x02\x08\x07").as_deref(), Ok(r#"{"key":{"id":7}}"#));
    assert_eq!(read(Some("Key"), b"\x08\x07").as_deref(), Ok(r#"{"id":7}"#));
    let refused = load(&folder, "part.pb", None).expect_err("an import is missing");
    assert!(
        refused.ends_with("the import b.proto is not in it: run protoc with --include_imports"),
        "{refused}"
    );
}

#[test]
fn an_avro_value_is_read_with_and_without_a_prefix() {
    let schemas =
        load(&folder_with(&[("shop.avsc", AVRO)]), "shop.avsc", Some("Order")).expect("a schema");
    let json = r#"{"key":{"id":0},"city":"Bern"}"#;
    let bytes = b"\0\x08Bern";
    assert_eq!(encode(&schemas, json).as_deref(), Ok(&bytes[..]));
    for prefix in [&b""[..], b"\0\0\0\0\x09", b"\xC3\x0112345678"] {
        assert_eq!(decode(&schemas, &[prefix, bytes].concat()).as_deref(), Ok(json));
    }
    assert_eq!(
        decode(&schemas, b"\0\x08B"),
        Err("shop.avsc: city: it needs 4 bytes, and 1 are left".to_owned())
    );
}

#[test]
fn the_closest_pattern_selects_the_file() {
    let folder = folder_with(&[
        ("long.avsc", r#""long""#),
        ("bool.avsc", r#""boolean""#),
        ("any.json", "{}"),
    ]);
    let files = [("orders", "long.avsc"), ("orders*", "bool.avsc"), ("o*", "any.json")].map(
        |(topics, name)| {
            let schema = LocalSchema::load(&folder.path().join(name), None, &[]).expect(name);
            TopicSchemaFile::new(topics.to_owned(), KeyOrValue::Key, schema)
        },
    );
    let schemas = TopicSchemas { registry: None, files: files.to_vec() };
    let key = |topic| schemas.decode(topic, KeyOrValue::Key, b"\x01", None).map(Result::ok);
    assert_eq!(
        (key("orders"), key("orders-eu")),
        (Some(Some("-1".to_owned())), Some(Some("true".to_owned())))
    );
    assert_eq!((key("other"), key("clicks")), (Some(None), None));
    assert_eq!(schemas.decode("orders", KeyOrValue::Value, b"\x01", None), None);
}

#[test]
fn an_unusable_file_is_refused_with_the_cause() {
    let folder = folder_with(&[
        ("shop/order.proto", ORDER),
        ("shop/customer.proto", CUSTOMER),
        ("lost.proto", r#"import "none.proto"; message A { optional B b = 1; }"#),
        ("up.proto", r#"import "../a.proto"; message A {}"#),
        ("a.proto", r#"import "b.proto"; message A {}"#),
        ("b.proto", r#"import "a.proto"; message B {}"#),
        ("outer.proto", r#"import "broken.proto"; message A {}"#),
        ("broken.proto", "message {"),
        ("enum.proto", "enum E { A = 0; }"),
        ("shop.avsc", AVRO),
        ("order.txt", ORDER),
    ]);
    File::create(folder.path().join("huge.avsc"))
        .and_then(|file| file.set_len(FileSizeLimit::SCHEMA.bytes() as u64 + 1))
        .expect("written");
    for (name, message, cause) in [
        ("shop/order.proto", None, "choose a message with FILE:MESSAGE: shop.Order, shop.OrderKey"),
        (
            "shop/order.proto",
            Some("Ordre"),
            "it has no message Ordre, but shop.Order, shop.OrderKey",
        ),
        ("lost.proto", None, "lost.proto: the import none.proto is not found"),
        ("up.proto", None, "has to be a relative path"),
        ("a.proto", None, "imports form a cycle: a.proto, b.proto"),
        ("outer.proto", None, "broken.proto: "),
        ("enum.proto", None, "it declares no message"),
        ("shop.avsc", Some("Ordre"), "it has no type Ordre, but shop.Key, shop.Order"),
        ("order.txt", None, "it is not a descriptor set"),
        ("huge.avsc", None, "at most 16 MiB"),
    ] {
        let refused = load(&folder, name, message).expect_err(name);
        assert!(refused.contains(cause), "{refused}");
    }
}

#[test]
fn the_indexes_of_a_prefix_or_a_header_choose_the_message() {
    let source = r#"syntax = "proto3"; import "buf/validate/validate.proto";
        message Created { int64 total = 1 [(buf.validate.field).int64.gt = 0]; }
        message Cancelled { int64 reason = 1; message Note { int64 page = 1; } }"#;
    let schemas = load(&folder_with(&[("events.proto", source)]), "events.proto", Some("Created"))
        .expect("a schema");
    let missing = Err("events.proto: its schema has no message [2]");
    for (indexes, expected) in [
        (&b"\0"[..], Ok(r#"{"total":3}"#)),
        (b"", Ok(r#"{"total":3}"#)),
        (b"\x02\x02", Ok(r#"{"reason":3}"#)),
        (b"\x04\x02\0", Ok(r#"{"page":3}"#)),
        (b"\x02\x04", missing),
    ] {
        let expected = expected.map(str::to_owned).map_err(str::to_owned);
        assert_eq!(decode(&schemas, &[b"\0\0\0\0\x09", indexes, b"\x08\x03"].concat()), expected);
        let header = [&[1; 17], indexes].concat().into();
        assert_eq!(
            schemas.decode("orders", KeyOrValue::Value, b"\x08\x03", Some(&header)),
            Some(expected)
        );
    }
}

#[test]
fn an_avro_file_has_comments_and_the_types_of_its_neighbours() {
    let record = |name: &str, field: &str, kind: &str| {
        format!(
            r#"/* {name} */ {{"type":"record","name":"{name}","namespace":"shop", // fields
            "fields":[{{"name":"{field}","type":{kind}}}]}}"#
        )
    };
    let mut files = vec![
        ("avro/orders/order.avsc", record("Order", "customer", r#""Customer""#)),
        ("avro/orders/broken.avsc", "{".to_owned()),
        (
            "avro/orders/people/customer.avsc",
            record("Customer", "to", r#"["shop.Address", "Order"]"#),
        ),
        ("avro/common/address.avsc", record("Address", "city", r#""string""#)),
        ("avro/orders/lost.avsc", record("Lost", "id", r#""shop.Id""#)),
    ];
    let folder = folder_with(&files);
    let read = decode(&load(&folder, files[0].0, None).expect("a schema"), b"\0\x08Oslo")
        .expect("an order");
    assert_eq!(read, r#"{"customer":{"to":{"shop.Address":{"city":"Oslo"}}}}"#);
    let for_registry = SchemaFiles::load(&folder.path().join(files[0].0), None, &[]).expect("read");
    assert!(for_registry.imports.is_empty() && for_registry.parse().is_ok());
    assert!(
        load(&folder, files[4].0, None).is_err_and(|reason| reason.contains("declares shop.Id"))
    );
    files.push(("avro/old/address.avsc", record("Address", "zip", r#""int""#)));
    assert!(
        load(&folder_with(&files), files[0].0, None)
            .is_err_and(|reason| reason.contains("shop.Address differently"))
    );
}

#[test]
fn a_json_schema_finds_its_references_by_path_and_by_id() {
    let mut files = vec![
        (
            "order.json",
            r#"{"properties":{"to":{"$ref":"common/address.json"},"total":{"$ref":"https://shop.example/money"}}}"#,
        ),
        ("common/address.json", r##"{"properties":{"zip":{"$ref":"../types.json#/$defs/zip"}}}"##),
        ("types.json", r#"{"$defs":{"zip":{"type":"string"}}}"#),
        ("common/m.json", r#"{"$id":"https://shop.example/money","type":"number"}"#),
        ("remote.json", r#"{"$ref":"https://shop.example/missing.json"}"#),
    ];
    let folder = folder_with(&files);
    let schemas = load(&folder, "order.json", None).expect("a schema");
    assert!(encode(&schemas, r#"{"to":{"zip":"8001"},"total":1}"#).is_ok());
    assert!(
        [r#"{"to":{"zip":8001}}"#, r#"{"total":"1"}"#]
            .iter()
            .all(|wrong| encode(&schemas, wrong).is_err())
    );
    let for_registry =
        SchemaFiles::load(&folder.path().join("order.json"), None, &[]).expect("read");
    let subjects: Vec<&str> =
        for_registry.imports.iter().map(|(subject, _)| subject.as_str()).collect();
    assert_eq!(subjects, ["https://shop.example/money", "types.json", "common/address.json"]);
    assert!(
        for_registry
            .parse()
            .expect("valid")
            .encode(&Json::parse(r#"{"to":{"zip":1}}"#).expect("JSON"))
            .is_err()
    );
    assert!(
        load(&folder, "remote.json", None).is_err_and(|reason| reason.contains("missing.json"))
    );
    files[2].1 = r#"{"$defs":{"zip":{"items":{"$ref":"order.json"}}}}"#;
    let cyclic = folder_with(&files);
    assert!(
        encode(
            &load(&cyclic, "order.json", None).expect("a schema"),
            r#"{"to":{"zip":[{"total":"1"}]}}"#
        )
        .is_err()
    );
    assert!(SchemaFiles::load(&cyclic.path().join("order.json"), None, &[]).is_err());
}
