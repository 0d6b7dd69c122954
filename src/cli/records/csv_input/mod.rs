//! Records from CSV files, as spreadsheets save them.
//!
//! Invariants: if the separator is ambiguous, the command asks for it. A cell that is no part of a
//! record is an error, and is never left out. Every error names its line and, if possible, its
//! column.
//!
//! An empty cell means no key, no headers, no partition, no timestamp, an empty value, and `null`
//! in a JSON object. Numbers and booleans keep their digits in the object. Text that is no JSON
//! number (`007`) stays text. With a schema, the type of a field decides (`cells`).
//!
//! The meaning of `1.200` depends on the rest of its column, so a row with such a cell waits for
//! later rows, within [`LOOKAHEAD_BYTES_MAX`].
//!
//! Not here: rows and cells (`kafkarium_text`).

mod cells;

use crate::cli::common::output;
use crate::cli::records::format::{InputRecordParser, parse_headers_cell};
use bytes::Bytes;
use cells::{CellConverter, quote_json};
use kafkarium_client::producer::OutgoingRecord;
use kafkarium_command::values::parse_timestamp;
use kafkarium_schemas::{SchemaSerializer, ValueTypes};
use kafkarium_text::{ByteRecord, CsvRowReader, MixedCsvSeparatorPolicy, column_name};
use std::io::Read;
use std::sync::mpsc::{self, Receiver, RecvTimeoutError};
use std::time::Instant;

/// A timestamp with this many digits is probably in seconds: as milliseconds it would lie in the
/// first months of 1970.
const SECONDS_DIGITS: usize = 10;
/// The most memory for rows that wait for the decimal sign of a column, in bytes.
const LOOKAHEAD_BYTES_MAX: usize = 64 << 20;
/// About the memory of a row without its cells, in bytes.
const ROW_OVERHEAD_BYTES: usize = 128;
/// The most rows between the thread that reads them and the one that converts them.
const ROWS_QUEUED_MAX: usize = 256;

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

/// A column, and how its cells are converted.
struct CsvColumn {
    role: CsvColumnRole,
    /// Its name in JSON, if it is a field of the value.
    field: Option<String>,
    cells: CellConverter,
}

/// A row with its line.
type CsvRow = (u64, ByteRecord);

/// Converts the rows below a header to records.
struct CsvRecordBuilder<'a> {
    parser: &'a InputRecordParser,
    header_line: u64,
    separator: u8,
    columns: Vec<CsvColumn>,
    /// The number of the next record.
    number: u64,
    /// Whether the notice about an assumed decimal point was printed.
    is_point_reported: bool,
}

/// Passes the record of each row to `on_record`, until that returns false.
///
/// # Errors
/// At the first row that is no record, with its place.
pub(crate) fn read_records(
    input: impl Read + Send + 'static,
    parser: &InputRecordParser,
    now_ms: impl Fn() -> i64,
    mut on_record: impl FnMut(OutgoingRecord) -> bool,
) -> Result<(), String> {
    let mut rows = CsvRowReader::open(input, parser.separator, MixedCsvSeparatorPolicy::Reject)?;
    let mut row = ByteRecord::new();
    let Some(line) = rows.read_row(&mut row)? else { return Ok(()) };

    let builder = CsvRecordBuilder::new(parser, line, &row, rows.separator());
    let mut builder = builder.map_err(|reason| format!("line {line}{reason}"))?;

    if !builder.columns.iter().any(|column| column.cells.detects_sign()) {
        while let Some(line) = rows.read_row(&mut row)? {
            if builder.build(line, &row, now_ms())?.is_some_and(|record| !on_record(record)) {
                break;
            }
        }
        return Ok(());
    }

    // A row may have to wait for later ones that show the decimal sign of its columns.
    let rows = spawn_row_reader(rows)?;
    loop {
        let (observed, has_more) = builder.observe_rows(&rows);
        for (line, row) in observed {
            if builder.build(line, &row, now_ms())?.is_some_and(|record| !on_record(record)) {
                return Ok(());
            }
        }
        if !has_more? {
            return Ok(());
        }
    }
}

/// Reads rows in a thread, so that the wait for one can have a timeout.
fn spawn_row_reader(
    mut rows: CsvRowReader<impl Read + Send + 'static>,
) -> Result<Receiver<Result<CsvRow, String>>, String> {
    let (send, receive) = mpsc::sync_channel(ROWS_QUEUED_MAX);
    let read = move || {
        let mut row = ByteRecord::new();
        while let Some(next) = rows.read_row(&mut row).transpose() {
            let is_last = next.is_err();
            // A copy has only the capacity that it needs.
            if send.send(next.map(|line| (line, row.iter().collect()))).is_err() || is_last {
                break;
            }
        }
    };

    std::thread::Builder::new()
        .name("csv".to_owned())
        .spawn(read)
        .map_err(|error| error.to_string())?;
    Ok(receive)
}

/// `, column 3: `, counted from 1.
fn format_column_error(index: usize, reason: impl std::fmt::Display) -> String {
    format!(", column {}: {reason}", index + 1)
}

/// The role of each column, by its name. With `is_object`, `value` is a field like any other. Fails
/// if a name is repeated, or if there are fields beside a whole value.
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
        if found != CsvColumnRole::Unnamed
            && let Some(same) = columns.iter().position(|before| *before == found)
        {
            return Err(format_column_error(
                index,
                format!("`{name}` is the name of column {} too", same + 1),
            ));
        }
        columns.push(found);
    }

    let fields: Vec<&str> = columns
        .iter()
        .filter_map(|column| {
            if let CsvColumnRole::Field(name) = column { Some(name.as_str()) } else { None }
        })
        .collect();
    if let (Some(index), [first, ..]) =
        (columns.iter().position(|column| *column == CsvColumnRole::Value), &fields[..])
    {
        let reason = format!(
            "`value` is all of a record's value, and `{first}` would have no place beside it: \
             with --object both are fields of the value"
        );
        return Err(format_column_error(index, reason));
    }
    Ok(columns)
}

impl<'a> CsvRecordBuilder<'a> {
    /// Finds the role of each column in the header, and the types that the schemas allow in its
    /// cells.
    fn new(
        parser: &'a InputRecordParser,
        header_line: u64,
        header: &ByteRecord,
        separator: u8,
    ) -> Result<Self, String> {
        let roles = parse_header(header, parser.is_object)?;
        let has_fields = roles.iter().any(|role| matches!(role, CsvColumnRole::Field(_)));
        let keys = parser.encoders.key.as_ref();
        let values = parser.encoders.value.as_ref();

        let column = |(role, title): (CsvColumnRole, &[u8])| {
            let name = column_name(title).unwrap_or_default();
            let declared = values.and_then(|schema| schema.field_types(name));
            // A field `timestamp` of the schema would get its default if the column were only the
            // record's timestamp.
            let is_field = matches!(role, CsvColumnRole::Field(_))
                || (has_fields && declared.is_some_and(|it| it.is_named));
            let whole = |schema: Option<&SchemaSerializer>| {
                schema.map_or(ValueTypes::TEXT, SchemaSerializer::value_types)
            };
            let types = match role {
                _ if is_field => declared.map_or(ValueTypes::ANY, |declared| declared.types),
                CsvColumnRole::Key => whole(keys),
                CsvColumnRole::Value => whole(values),
                _ => ValueTypes::TEXT,
            };
            let cells = CellConverter::new(types, separator, parser.decimal_sign);
            CsvColumn { role, field: is_field.then(|| quote_json(name)), cells }
        };
        let columns = roles.into_iter().zip(header).map(column).collect();

        Ok(CsvRecordBuilder {
            parser,
            header_line,
            separator,
            columns,
            number: 0,
            is_point_reported: false,
        })
    }

    /// Observes the next row. If later rows can change how it is read, it observes those too, up to
    /// the limits. Returns the rows, and whether more follow.
    fn observe_rows(
        &mut self,
        rows: &Receiver<Result<CsvRow, String>>,
    ) -> (Vec<CsvRow>, Result<bool, String>) {
        let mut observed = Vec::new();
        let mut bytes = 0;
        let mut deadline = None::<Instant>;
        while bytes < LOOKAHEAD_BYTES_MAX {
            let next = match deadline {
                Some(deadline) => {
                    rows.recv_timeout(deadline.saturating_duration_since(Instant::now()))
                }
                None => rows.recv().map_err(RecvTimeoutError::from),
            };
            let next = match next {
                Ok(next) => next.and_then(|(line, row)| Ok((self.observe(line, &row)?, line, row))),
                Err(end) => return (observed, Ok(end == RecvTimeoutError::Timeout)),
            };
            let (must_wait, line, row) = match next {
                Ok(next) => next,
                Err(reason) => return (observed, Err(reason)),
            };

            bytes += ROW_OVERHEAD_BYTES + row.as_slice().len() + row.len() * size_of::<usize>();
            observed.push((line, row));
            if observed.len() == 1 {
                if !must_wait {
                    break;
                }
                deadline = self.parser.lookahead_timeout.map(|timeout| Instant::now() + timeout);
            }
        }
        (observed, Ok(true))
    }

    /// Whether later rows can change how this one is read.
    fn observe(&mut self, line: u64, row: &ByteRecord) -> Result<bool, String> {
        let mut must_wait = false;
        for (index, (column, cell)) in self.columns.iter_mut().zip(row).enumerate() {
            // `build` reports a cell that is not text.
            let cell = std::str::from_utf8(cell).unwrap_or_default();
            if !cell.is_empty() && self.parser.null.as_deref() != Some(cell) {
                let failed = |reason| format!("line {line}{}", format_column_error(index, reason));
                must_wait |= column.cells.observe(cell).map_err(failed)?;
            }
        }
        Ok(must_wait)
    }

    /// The record of a row. `None`: the row is empty.
    fn build(
        &mut self,
        line: u64,
        row: &ByteRecord,
        now_ms: i64,
    ) -> Result<Option<OutgoingRecord>, String> {
        if row.iter().all(<[u8]>::is_empty) {
            return Ok(None);
        }

        let mut record = self.parser.template.without_value(self.number, now_ms);
        let has_commas = self.columns.iter().any(|column| column.cells.has_decimal_commas());
        let mut object = String::new();
        for index in 0..row.len().max(self.columns.len()) {
            // Spreadsheets leave empty cells at the end of a row out.
            let added = self.add_cell(
                index,
                row.get(index).unwrap_or_default(),
                has_commas,
                &mut record,
                &mut object,
            );
            added.map_err(|reason| format!("line {line}{}", format_column_error(index, reason)))?;
        }

        if self.columns.iter().any(|column| column.field.is_some()) {
            record.value = Some(Bytes::from(format!("{{{object}}}")));
        }

        let checked = self.parser.encode(&mut record, &[]);
        checked.map_err(|message| format!("line {line}: {message}"))?;
        self.number += 1;
        self.report_assumed_point(line, row);
        Ok(Some(record))
    }

    /// Adds a cell to its record, and to the fields of the value in `object`.
    fn add_cell(
        &mut self,
        index: usize,
        cell: &[u8],
        has_commas: bool,
        record: &mut OutgoingRecord,
        object: &mut String,
    ) -> Result<(), String> {
        let parser = self.parser;
        let text = || kafkarium_text::decode_utf8(cell);
        let Some(column) =
            self.columns.get_mut(index).filter(|column| column.role != CsvColumnRole::Unnamed)
        else {
            let cell = String::from_utf8_lossy(cell);
            let line = self.header_line;
            return if cell.is_empty() {
                Ok(())
            } else {
                Err(format!("`{cell}` has no column name in the header, line {line}"))
            };
        };

        if let Some(name) = &column.field {
            let is_null = parser.null.as_deref() == Some(text()?);
            let json = if is_null {
                Some("null".to_owned())
            } else {
                column.cells.convert(text()?, has_commas)?
            };
            if let Some(json) = json {
                object.extend([if object.is_empty() { "" } else { "," }, name, ":", &json]);
            }
        }

        // With a schema, a whole key or value can be a number too.
        let mut whole = || {
            let bytes = parser.bytes_unless_null(Bytes::copy_from_slice(cell));
            let text = match text() {
                Ok(text) if bytes.is_some() && column.field.is_none() => text,
                _ => return Ok(bytes),
            };
            Ok::<_, String>(column.cells.read_number(text, has_commas)?.map(Bytes::from).or(bytes))
        };

        match column.role {
            CsvColumnRole::Value => record.value = whole()?,
            _ if cell.is_empty() => {}
            CsvColumnRole::Key => record.key = whole()?,
            CsvColumnRole::Headers => record.headers.extend(parse_headers_cell(text()?)?),
            CsvColumnRole::Partition => record.partition = Some(parse_partition(text()?)?),
            CsvColumnRole::Timestamp => record.timestamp_ms = parse_timestamp_cell(text()?)?,
            CsvColumnRole::Field(_) | CsvColumnRole::Unnamed => {}
        }
        Ok(())
    }

    /// Prints once that `1.200` is read as a fraction: semicolons usually come with decimal commas.
    fn report_assumed_point(&mut self, line: u64, row: &ByteRecord) {
        if self.separator != b';' || self.is_point_reported || self.parser.is_trial {
            return;
        }
        if let Some((_, cell)) =
            self.columns.iter().zip(row).find(|(column, _)| column.cells.has_assumed_point())
        {
            self.is_point_reported = true;
            output::print_notice(&format!(
                "Line {line}: {} is read with a decimal point. If the point separates thousands, \
                 use --decimal-sign comma",
                String::from_utf8_lossy(cell)
            ));
        }
    }
}

fn parse_partition(cell: &str) -> Result<i32, String> {
    let number = cell.parse().ok().filter(|number| *number >= 0);
    number.ok_or_else(|| format!("`{cell}` is not the number of a partition"))
}

fn parse_timestamp_cell(cell: &str) -> Result<i64, String> {
    let is_number = cell.bytes().all(|byte| byte.is_ascii_digit());
    if is_number && cell.len() == SECONDS_DIGITS {
        return Err(format!(
            "`{cell}` looks like seconds since 1970: write {cell}000, which is milliseconds"
        ));
    }
    let at = if is_number { cell.parse().ok() } else { parse_timestamp(cell) };
    at.ok_or_else(|| {
        format!("`{cell}` is not a time: write milliseconds since 1970, or 2026-01-31T12:00:00Z")
    })
}

#[cfg(test)]
mod tests;
