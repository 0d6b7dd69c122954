//! Records from CSV files, as spreadsheets save them.
//!
//! Invariants: if the separator is ambiguous, the command asks for it. A cell that is no part of a record is an error,
//! and is never left out. Every error names its line and, if possible, its column.
//!
//! An empty cell means no key, no headers, no partition, no timestamp, an empty value, and `null` in a JSON object.
//! Numbers and booleans keep their text in the object. Text that is no JSON number (`007`, `1,5`) stays text.
//!
//! Not here: rows and cells (`kafkarium_text`).

use super::records::{InputRecordParser, parse_headers_cell};
use bytes::Bytes;
use kafkarium_client::producer::ProducerRecord;
use kafkarium_command::decimal::Decimal;
use kafkarium_command::values::parse_timestamp;
use kafkarium_text::{ByteRecord, CsvRowReader, MixedCsvSeparatorPolicy, column_name};
use std::io::Read;

/// Numbers of so many digits are taken for seconds: as milliseconds they lie in the first months of 1970.
const SECONDS_DIGITS: usize = 10;

/// What a column holds.
#[derive(Debug, Clone, PartialEq, Eq)]
enum CsvColumnRole {
    Key,
    Value,
    Headers,
    Partition,
    Timestamp,
    /// A field of the value, with its name.
    Field(String),
    /// The header has no name: the column has to be empty.
    Unnamed,
}

/// The columns, and the line that names them.
struct CsvHeader {
    line: u64,
    columns: Vec<CsvColumnRole>,
}

/// Passes the record of each row to `on_record`, until that returns false.
///
/// # Errors
/// At the first row that is no record, with its place.
pub fn read_records(
    input: impl Read,
    parser: &InputRecordParser,
    now_ms: impl Fn() -> i64,
    mut on_record: impl FnMut(ProducerRecord) -> bool,
) -> Result<(), String> {
    let mut rows = CsvRowReader::open(input, parser.separator, MixedCsvSeparatorPolicy::Reject)?;
    let (mut row, mut header, mut number) = (ByteRecord::new(), None, 0);
    while let Some(line) = rows.read_row(&mut row)? {
        let with_line = |reason| format!("line {line}{reason}");
        let Some(header) = &header else {
            let columns = parse_header(&row, parser.is_object).map_err(with_line)?;
            header = Some(CsvHeader { line, columns });
            continue;
        };
        if row.iter().all(<[u8]>::is_empty) {
            continue;
        }
        let record = parse_row(&row, header, parser, number, now_ms()).map_err(with_line)?;
        number += 1;
        if !on_record(record) {
            return Ok(());
        }
    }
    Ok(())
}

/// `, column 3: `, counted from 1.
fn format_column_error(index: usize, reason: impl std::fmt::Display) -> String {
    format!(", column {}: {reason}", index + 1)
}

fn parse_header(row: &ByteRecord, is_object: bool) -> Result<Vec<CsvColumnRole>, String> {
    let mut columns: Vec<CsvColumnRole> = Vec::with_capacity(row.len());
    for (index, cell) in row.iter().enumerate() {
        let name = column_name(cell).map_err(|reason| format_column_error(index, reason))?;
        let found = match name.to_lowercase().as_str() {
            "" => CsvColumnRole::Unnamed,
            "key" => CsvColumnRole::Key,
            "value" if !is_object => CsvColumnRole::Value,
            "headers" => CsvColumnRole::Headers,
            "partition" => CsvColumnRole::Partition,
            "timestamp" => CsvColumnRole::Timestamp,
            _ => CsvColumnRole::Field(name.to_owned()),
        };
        if let Some(same) =
            columns.iter().position(|before| *before == found).filter(|_| found != CsvColumnRole::Unnamed)
        {
            return Err(format_column_error(index, format!("`{name}` is the name of column {} too", same + 1)));
        }
        columns.push(found);
    }
    let fields: Vec<&str> = columns
        .iter()
        .filter_map(|column| if let CsvColumnRole::Field(name) = column { Some(name.as_str()) } else { None })
        .collect();
    if let (Some(index), [first, ..]) = (columns.iter().position(|column| *column == CsvColumnRole::Value), &fields[..])
    {
        let reason = format!(
            "`value` is all of a record's value, and `{first}` would have no place beside it: with --object both are fields of the value"
        );
        return Err(format_column_error(index, reason));
    }
    Ok(columns)
}

fn parse_row(
    row: &ByteRecord,
    header: &CsvHeader,
    parser: &InputRecordParser,
    number: u64,
    now_ms: i64,
) -> Result<ProducerRecord, String> {
    let mut record = parser.default_record(number, now_ms);
    let mut object = String::new();
    for index in 0..row.len().max(header.columns.len()) {
        // Spreadsheets leave empty cells at the end of a row out.
        let cell = row.get(index).unwrap_or_default();
        let of_column = |reason| format_column_error(index, reason);
        let text = || kafkarium_text::decode_utf8(cell).map_err(of_column);
        match header.columns.get(index).unwrap_or(&CsvColumnRole::Unnamed) {
            CsvColumnRole::Value => record.value = parser.bytes_unless_null(cell),
            CsvColumnRole::Field(name) => {
                object.push(if object.is_empty() { '{' } else { ',' });
                object.push_str(&quote_json(name));
                object.push(':');
                object.push_str(&cell_to_json(text()?, parser.null.as_deref()));
            }
            _ if cell.is_empty() => {}
            CsvColumnRole::Key => record.key = parser.bytes_unless_null(cell),
            CsvColumnRole::Headers => record.headers.extend(parse_headers_cell(text()?).map_err(of_column)?),
            CsvColumnRole::Partition => record.partition = Some(parse_partition(text()?).map_err(of_column)?),
            CsvColumnRole::Timestamp => record.timestamp_ms = parse_timestamp_cell(text()?).map_err(of_column)?,
            CsvColumnRole::Unnamed => {
                let (cell, line) = (String::from_utf8_lossy(cell), header.line);
                return Err(of_column(format!("`{cell}` has no column name in the header, line {line}")));
            }
        }
    }
    if !object.is_empty() {
        object.push('}');
        record.value = Some(Bytes::from(object));
    }
    let checked = parser.encoders.encode(&mut record).and_then(|()| parser.check_size(&record));
    checked.map_err(|message| format!(": {message}"))?;
    Ok(record)
}

fn quote_json(text: &str) -> String {
    serde_json::to_string(text).expect("text is always JSON")
}

/// A cell as a value in JSON.
fn cell_to_json(cell: &str, null: Option<&str>) -> String {
    match cell {
        "" => "null".to_owned(),
        _ if null == Some(cell) => "null".to_owned(),
        // Spreadsheets write them in capitals.
        "true" | "false" | "TRUE" | "FALSE" => cell.to_lowercase(),
        _ if Decimal::parse(cell).is_some() => cell.to_owned(),
        _ => quote_json(cell),
    }
}

fn parse_partition(cell: &str) -> Result<i32, String> {
    let number = cell.parse().ok().filter(|number| *number >= 0);
    number.ok_or_else(|| format!("`{cell}` is not the number of a partition"))
}

fn parse_timestamp_cell(cell: &str) -> Result<i64, String> {
    let is_number = cell.bytes().all(|byte| byte.is_ascii_digit());
    if is_number && cell.len() == SECONDS_DIGITS {
        return Err(format!("`{cell}` looks like seconds since 1970: write {cell}000, which is milliseconds"));
    }
    let at = if is_number { cell.parse().ok() } else { parse_timestamp(cell) };
    at.ok_or_else(|| format!("`{cell}` is not a time: write milliseconds since 1970, or 2026-01-31T12:00:00Z"))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Key and value of each record, as text.
    type KeyValues = Vec<(Option<String>, Option<String>)>;

    fn records_of(table: &str, parser: &InputRecordParser) -> Result<Vec<ProducerRecord>, String> {
        let mut records = Vec::new();
        read_records(
            table.as_bytes(),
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
        let text = |bytes: Option<Bytes>| bytes.map(|bytes| String::from_utf8(bytes.to_vec()).expect("text"));
        let pair = |record: ProducerRecord| (text(record.key), text(record.value));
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
        let value =
            r#"{"id":12345678901234567890123,"name":"Zoë \"Z\"","price":1.10,"zip":"007","sold":true,"note":null}"#;
        let second = r#"{"id":1e2,"name":-3,"price":"1,5","zip":".5","sold":false,"note":0}"#;
        assert_eq!(key_values(table), Ok(vec![some("k", value), (None, Some(second.to_owned()))]));
        let parser = InputRecordParser { is_object: true, ..InputRecordParser::default() };
        let measured = key_values_with("sensor,value\na,1.50\n", &parser);
        assert_eq!(measured, Ok(vec![(None, Some(r#"{"sensor":"a","value":1.50}"#.to_owned()))]));
    }

    #[test]
    fn a_row_sets_partition_timestamp_and_headers() {
        let table = "value;headers;partition;timestamp\na;x=1,y=;2;1604188800000\nb;\"{\"\"z\"\":[1, 2]}\";;2020-11-01 02:00:00+02:00\nc;;;\n";
        let records = records_of(table, &InputRecordParser { partition: Some(7), ..InputRecordParser::default() })
            .expect("records");
        let with_line: Vec<_> = records.iter().map(|record| (record.partition, record.timestamp_ms)).collect();
        assert_eq!(with_line, [(Some(2), 1_604_188_800_000), (Some(7), 1_604_188_800_000), (Some(7), 5)]);
        let header = |name: &str, value: &str| (name.to_owned(), Some(Bytes::from(value.to_owned())));
        assert_eq!(records[0].headers, [header("x", "1"), header("y", "")]);
        assert_eq!(records[1].headers, [header("z", "[1, 2]")]);
        let null = InputRecordParser {
            null: Some(String::new()),
            key: Some("k%n".to_owned()),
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
            ("value,timestamp\n\"a\nb\",1\nc,1604188800\n", "line 4, column 2: `1604188800` looks like seconds"),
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
        let refused =
            read_records(latin.as_slice(), &InputRecordParser::default(), || 5, |_| true).expect_err("Latin-1");
        assert_eq!(refused, "line 2, column 2: it is not UTF-8 text: save it as UTF-8");
    }
}
