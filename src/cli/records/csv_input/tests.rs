//! Tables and their records, with and without schemas.

use super::*;
use crate::cli::records::format::DecimalSign;
use crate::cli::records::format::{KeyValueSerializers, template_of};
use kafkarium_schemas::local::LocalSchema;
use kafkarium_schemas::{KeyOrValue, TopicSchemaFile, TopicSchemas};
use std::io::{Cursor, Write};
use std::time::Duration;

/// Key and value of each record, as text.
type KeyValues = Vec<(Option<String>, Option<String>)>;

fn records_of(table: &str, parser: &InputRecordParser) -> Result<Vec<OutgoingRecord>, String> {
    let mut records = Vec::new();
    read_records(
        Cursor::new(table.to_owned()),
        parser,
        || 5,
        |record| {
            records.push(record);
            true
        },
    )?;
    Ok(records)
}

fn key_values_with(table: &str, parser: &InputRecordParser) -> Result<KeyValues, String> {
    let text =
        |bytes: Option<Bytes>| bytes.map(|bytes| String::from_utf8(bytes.to_vec()).expect("text"));
    let pair = |record: OutgoingRecord| (text(record.key), text(record.value));
    Ok(records_of(table, parser)?.into_iter().map(pair).collect())
}

fn key_values(table: &str) -> Result<KeyValues, String> {
    key_values_with(table, &InputRecordParser::default())
}

fn some(key: &str, value: &str) -> (Option<String>, Option<String>) {
    (Some(key.to_owned()), Some(value.to_owned()))
}

#[test]
fn every_csv_dialect_gives_the_same_records() {
    let expected = Ok(vec![some("1", "a, b"), some("2", "")]);
    for table in [
        "key,value\n1,\"a, b\"\n2,\n",
        "\"key\",\"value\"\r\n\"1\",\"a, b\"\r\n\"2\",\"\"\r\n",
        "key;value\r\n1;a, b\r\n2;\r\n",
        "Key \tVALUE\n1\ta, b\n2",
        "sep=;\r\nkey;value\r\n1;a, b\r\n2;",
        "value,key\n\"a, b\",1\n,2\n",
        "\n\nkey, value,\n1, \"a, b\",\n,,\n\n  \n2,,\n",
        "key,value\r1,\"a, b\"\r2,\r",
    ] {
        assert_eq!(key_values(table), expected, "{table:?}");
    }
}

#[test]
fn the_other_columns_are_the_fields_of_an_object() {
    let table = "id,key,name,price,zip,sold,note\n12345678901234567890123,k,\"Zoë \"\"Z\"\"\",1.10,007,TRUE,\n1e2,,-3,\"1,5\",.5,false,0\n";
    let value = r#"{"id":12345678901234567890123,"name":"Zoë \"Z\"","price":1.10,"zip":"007","sold":true,"note":null}"#;
    let second = r#"{"id":1e2,"name":-3,"price":"1,5","zip":".5","sold":false,"note":0}"#;
    assert_eq!(key_values(table), Ok(vec![some("k", value), (None, Some(second.to_owned()))]));
    let parser = InputRecordParser { is_object: true, ..InputRecordParser::default() };
    let measured = key_values_with("sensor,value\na,1.50\n", &parser);
    assert_eq!(measured, Ok(vec![(None, Some(r#"{"sensor":"a","value":1.50}"#.to_owned()))]));
}

#[test]
fn a_row_sets_partition_timestamp_and_headers() {
    let table = "value;headers;partition;timestamp\na;x=1,y=;2;1604188800000\nb;\"{\"\"z\"\":[1, 2]}\";;2020-11-01 02:00:00+02:00\nc;;;\n";
    let records = records_of(
        table,
        &InputRecordParser {
            template: template_of("--partition 7"),
            ..InputRecordParser::default()
        },
    )
    .expect("records");
    let with_line: Vec<_> =
        records.iter().map(|record| (record.partition, record.timestamp_ms)).collect();
    assert_eq!(
        with_line,
        [(Some(2), 1_604_188_800_000), (Some(7), 1_604_188_800_000), (Some(7), 5)]
    );
    let header = |name: &str, value: &str| (name.to_owned(), Some(Bytes::from(value.to_owned())));
    assert_eq!(records[0].headers, [header("x", "1"), header("y", "")]);
    assert_eq!(records[1].headers, [header("z", "[1, 2]")]);
    let null = InputRecordParser {
        null: Some(String::new()),
        template: template_of("--key k%n"),
        ..InputRecordParser::default()
    };
    assert_eq!(
        key_values_with("key,value\na,\n,b\n", &null),
        Ok(vec![(Some("a".to_owned()), None), some("k1", "b")])
    );
}

#[test]
fn invalid_cells_are_rejected_with_line_and_column() {
    for (table, reason) in [
        ("key,value\na,b\nc,d,e\n", "line 3, column 3: `e` has no column name in the header"),
        ("Report,,\n\nid,name,age\n", "line 3, column 2: `name` has no column name in the header"),
        ("id,name,id\n", "line 1, column 3: `id` is the name of column 1 too"),
        ("key,a;b\n", "line 1: both ; and , are in the header"),
        (
            "a,value\n",
            "line 1, column 2: `value` is all of a record's value, and `a` would have no place beside it",
        ),
        ("value,partition\n\na,-1\n", "line 3, column 2: `-1` is not the number of a partition"),
        (
            "value,timestamp\n\"a\nb\",1\nc,1604188800\n",
            "line 4, column 2: `1604188800` looks like seconds",
        ),
        ("value,timestamp\na,01/02/2024\n", "line 2, column 2: `01/02/2024` is not a time"),
        ("value,headers\na,x\n", "line 2, column 2: `x` is not a header"),
        ("sep=,\nvalue\n\"a\n", "line 3: a quote is opened and never closed"),
        ("v\0a\0\n", "line 1, column 1: zero bytes"),
    ] {
        let refused = key_values(table).expect_err(table);
        assert!(refused.starts_with(reason), "{refused}");
    }
    let mut latin = b"key,name\n1,caf".to_vec();
    latin.push(0xE9);
    let refused = read_records(Cursor::new(latin), &InputRecordParser::default(), || 5, |_| true)
        .expect_err("Latin-1");
    assert_eq!(refused, "line 2, column 2: it is not UTF-8 text: save it as UTF-8");
}

/// The values of a table, with spaces between them.
fn values_with(table: &str, parser: &InputRecordParser) -> Result<String, String> {
    Ok(key_values_with(table, parser)?
        .into_iter()
        .filter_map(|(_, value)| value)
        .collect::<Vec<_>>()
        .join(" "))
}

#[test]
fn a_column_has_the_decimal_sign_that_sql_reads() {
    for (table, expected) in [
        ("a;\n12,5\n1.200\n", r#"{"a":12.5} {"a":1200}"#),
        ("a;\n1.200\n7\n-1.234,50\n", r#"{"a":1200} {"a":7} {"a":-1234.50}"#),
        ("a\t\n1.200\n12,5\n", r#"{"a":1200} {"a":12.5}"#),
        ("a;\n1.200\n1.200.000\n", r#"{"a":1200} {"a":1200000}"#),
        ("a;b\n1.200;2,5\n3.75;\n", r#"{"a":1.200,"b":2.5} {"a":3.75,"b":null}"#),
        ("a\t\n1.200\n", r#"{"a":1.200}"#),
        ("a\t\n1,200\n", r#"{"a":"1,200"}"#),
        ("a;\n1,5\nyes, no\n", r#"{"a":"1,5"} {"a":"yes, no"}"#),
        ("a\n\"12,5\"\n1.200\n", r#"{"a":"12,5"} {"a":1.200}"#),
        ("value;\n12,5\n1.200\n", "12,5 1.200"),
    ] {
        assert_eq!(
            values_with(table, &InputRecordParser::default()).as_deref(),
            Ok(expected),
            "{table:?}"
        );
    }
    let with_null =
        InputRecordParser { null: Some("n/a".to_owned()), ..InputRecordParser::default() };
    assert_eq!(values_with("a;\nn/a\n2,5\n", &with_null).as_deref(), Ok(r#"{"a":null} {"a":2.5}"#));
}

#[test]
fn an_ambiguous_number_is_refused_unless_the_option_decides() {
    for (table, place) in [
        ("a;b\n12,5;1.200\n", "line 2, column 2"),
        ("a;\n12,5\n1.200\n3.75\n", "line 3, column 1"),
        ("a;\n1.200\n12,5\nn/a\n", "line 2, column 1"),
        ("a\t\n1,200\n1.200\n", "line 3, column 1"),
    ] {
        let refused = key_values(table).expect_err(table);
        assert!(
            refused.starts_with(&format!("{place}: `1.200` is 1200 with a decimal comma, and")),
            "{refused}"
        );
    }
    for (sign, expected) in [
        (DecimalSign::Comma, r#"{"a":12.5,"b":1200}"#),
        (DecimalSign::Point, r#"{"a":"12,5","b":1.200}"#),
    ] {
        let parser = InputRecordParser { decimal_sign: Some(sign), ..InputRecordParser::default() };
        assert_eq!(values_with("a;b\n12,5;1.200\n", &parser).as_deref(), Ok(expected));
    }
}

#[test]
fn a_pipe_that_pauses_gets_its_records_and_keeps_their_decimal_sign() {
    let (input, mut pipe) = std::io::pipe().expect("a pipe");
    pipe.write_all(b"a\tb\n1.200\tx\n").expect("written");
    let parser = InputRecordParser {
        lookahead_timeout: Some(Duration::ZERO),
        ..InputRecordParser::default()
    };
    let refused = read_records(input, &parser, || 5, |_| pipe.write_all(b"12,5\tx\n").is_ok())
        .expect_err("two signs");
    assert!(
        refused.starts_with("line 3, column 1: `12,5` does not fit the decimal sign"),
        "{refused}"
    );
}

/// What a consumer reads of a table that is written with a schema for keys or for values.
fn read_with_schema(
    part: KeyOrValue,
    name: &str,
    schema: &str,
    table: &str,
) -> Result<String, String> {
    let folder = tempfile::tempdir().expect("a folder");
    std::fs::write(folder.path().join(name), schema).expect("written");
    let schema = LocalSchema::load(&folder.path().join(name), None, &[]).expect("a schema");
    let schemas = TopicSchemas {
        registry: None,
        files: vec![TopicSchemaFile::new("*".to_owned(), part, schema)],
    };
    let serializer = |part| schemas.file_serializer("t", part).cloned();
    let encoders = KeyValueSerializers {
        key: serializer(KeyOrValue::Key),
        value: serializer(KeyOrValue::Value),
    };
    let records =
        records_of(table, &InputRecordParser { encoders, ..InputRecordParser::default() })?;
    let decode = |record: OutgoingRecord| {
        let bytes = if part == KeyOrValue::Key { record.key } else { record.value };
        schemas
            .decode("t", part, &bytes.expect("not null"), None)
            .expect("a schema")
            .expect("valid")
    };
    Ok(records.into_iter().map(decode).collect::<Vec<_>>().join(" "))
}

#[test]
fn the_schema_decides_the_type_of_a_cell_in_every_format() {
    let avro = r#"{"type":"record","name":"R","fields":[{"name":"zip","type":["null","string"]},{"name":"code","type":"string"},
        {"name":"word","type":"string"},{"name":"note","type":"string"},{"name":"n","type":"long"},{"name":"total","type":"double"},
        {"name":"paid","type":"boolean"},{"name":"tags","type":{"type":"array","items":"int"}},{"name":"timestamp","type":"long","default":0}]}"#;
    let proto = r#"syntax = "proto3"; import "google/protobuf/wrappers.proto"; message R { google.protobuf.StringValue zip = 1; string code = 2;
        string word = 3; string note = 4; int64 n = 5; double total = 6; bool paid = 7; repeated int32 tags = 8; int64 timestamp = 9; }"#;
    let json = r##"{"$defs":{"text":{"type":"string"}},"additionalProperties":{"$ref":"#/$defs/text"},"properties":{"n":{"type":"integer"},
        "zip":{"pattern":"^[0-9]+$"},"total":{"type":"number"},"paid":{"type":"boolean"},"tags":{"type":"array"},"timestamp":{"type":"integer"}}}"##;
    let table = "zip;code;word;note;n;total;paid;tags;timestamp\n8001;1.200;TRUE;;007;1.200,5;True;[1,2];5\n";
    let expected = r#"{"zip":"8001","code":"1.200","word":"TRUE","note":"","n":7,"total":1200.5,"paid":true,"tags":[1,2],"timestamp":5}"#;
    for (name, schema) in [("r.avsc", avro), ("r.proto", proto), ("r.json", json)] {
        assert_eq!(
            read_with_schema(KeyOrValue::Value, name, schema, table).as_deref(),
            Ok(expected),
            "{name}"
        );
    }
}

#[test]
fn the_schema_decides_about_decimals_defaults_and_whole_keys() {
    let field = |kind: &str| {
        format!(r#"{{"type":"record","name":"R","fields":[{{"name":"a","type":{kind}}}]}}"#)
    };
    let value =
        |kind: &str, table| read_with_schema(KeyOrValue::Value, "r.avsc", &field(kind), table);
    let decimal = r#"["null",{"type":"fixed","name":"D","size":5,"logicalType":"decimal","precision":9,"scale":2}]"#;
    assert_eq!(
        value(decimal, "a;\n1.200\n12,50\n").as_deref(),
        Ok(r#"{"a":"1200.00"} {"a":"12.50"}"#)
    );
    assert_eq!(value(r#""int","default":5"#, "key,a\nk,\n").as_deref(), Ok(r#"{"a":5}"#));
    assert_eq!(value(r#""long""#, "a\n12.0\n7\n").as_deref(), Ok(r#"{"a":12} {"a":7}"#));
    assert!(value(r#""long""#, "a\n12.5\n").is_err());
    assert_eq!(
        value(r#"["int","string"]"#, "a\n7\n1.10\n").as_deref(),
        Ok(r#"{"a":7} {"a":"1.10"}"#)
    );
    for (kind, table, cause) in [
        (r#""int""#, "a;\n1.000\n", "line 2, column 1: `1.000` is 1000 with a decimal comma"),
        (r#""double""#, "a\t\n1,200\n", "line 2, column 1: `1,200` is 1.200 with a decimal comma"),
        (r#""int""#, "a\nx\n", "line 2: the value does not fit its schema: a: found a string"),
        (
            r#"{"type":"array","items":"int"}"#,
            "a;\n[1],\"b\":[2]\n",
            "line 2, column 1: the cell is not JSON",
        ),
    ] {
        let refused = value(kind, table).expect_err(table);
        assert!(refused.starts_with(cause), "{refused}");
    }
    let key =
        |schema| read_with_schema(KeyOrValue::Key, "k.avsc", schema, "key;value\n1.200;x\n2,5;y\n");
    assert_eq!(key(r#""double""#).as_deref(), Ok("1200.0 2.5"));
    assert_eq!(key(r#""string""#).as_deref(), Ok(r#""1.200" "2,5""#));
}
