//! Prints rows as a table, as JSON or as CSV.
//!
//! Invariants: a record cannot send control sequences to a terminal, nor formulas to a spreadsheet.
//! A column with bytes is called `NAME_hex` in JSON, as in `consume`.

use super::progress::QueryProgressPrinter;
use crate::cli::common::formulas::CsvFormulaEscaper;
use crate::cli::common::output;
use kafkarium_base::format::format_counted_noun;
use kafkarium_sql::cell::format_cell;
use kafkarium_sql::{RowSink, ValueRef};
use kafkarium_text::escape::{self, TerminalSanitizingWriter};
use std::io::{self, BufWriter, Stdout, Write};
use unicode_width::UnicodeWidthStr;

/// The number of rows that determine the widths of columns.
const MEASURED_ROWS: usize = 1_000;

/// Buffered standard output without the progress line.
pub(super) struct SqlStdout<'a> {
    ticker: &'a QueryProgressPrinter,
    stdout: BufWriter<TerminalSanitizingWriter<Stdout>>,
}

impl<'a> SqlStdout<'a> {
    pub(crate) fn new(ticker: &'a QueryProgressPrinter) -> SqlStdout<'a> {
        SqlStdout { ticker, stdout: BufWriter::with_capacity(1 << 16, escape::sanitized_stdout()) }
    }

    /// Writes, after the progress line was cleared.
    pub(crate) fn write(&mut self, bytes: &[u8]) -> io::Result<()> {
        if self.stdout.buffer().is_empty() {
            self.ticker.clear_for_output();
        }
        self.stdout.write_all(bytes)
    }

    pub(crate) fn flush(&mut self) -> io::Result<()> {
        self.stdout.flush()
    }
}

pub(super) fn print_written_count(records: u64) {
    output::print_notice(&format!(
        "{} written.",
        format_counted_noun(usize::try_from(records).unwrap_or(usize::MAX), "record")
    ));
}

/// A table in columns. The first rows determine their widths.
pub(super) struct TableRowPrinter<'a> {
    out: SqlStdout<'a>,
    widths: Vec<usize>,
    /// Columns of numbers, which are aligned to the right.
    are_numbers: Vec<bool>,
    buffered: Vec<Vec<String>>,
    is_measured: bool,
}

impl<'a> TableRowPrinter<'a> {
    pub(crate) fn new(ticker: &'a QueryProgressPrinter) -> TableRowPrinter<'a> {
        let widths = Vec::new();
        let are_numbers = Vec::new();
        let buffered = Vec::new();
        TableRowPrinter {
            out: SqlStdout::new(ticker),
            widths,
            are_numbers,
            buffered,
            is_measured: false,
        }
    }

    fn format_line(&self, cells: &[String]) -> String {
        let mut line = String::new();
        for (index, cell) in cells.iter().enumerate() {
            let gap = " ".repeat(self.widths[index].saturating_sub(cell.width()));
            line.push_str(if index == 0 { "" } else { "  " });
            let (before, after) =
                if self.are_numbers[index] { (gap.as_str(), "") } else { ("", gap.as_str()) };
            line.extend([before, cell.as_str(), after]);
        }
        line.truncate(line.trim_end().len());
        line.push('\n');
        line
    }

    fn flush_buffered(&mut self) -> io::Result<()> {
        self.is_measured = true;
        for row in &self.buffered {
            for (width, cell) in self.widths.iter_mut().zip(row) {
                *width = (*width).max(cell.width());
            }
        }
        for row in std::mem::take(&mut self.buffered) {
            let line = self.format_line(&row);
            self.out.write(line.as_bytes())?;
        }
        Ok(())
    }
}

impl RowSink for TableRowPrinter<'_> {
    fn begin(&mut self, columns: &[String]) -> io::Result<()> {
        self.widths = vec![0; columns.len()];
        self.are_numbers = vec![true; columns.len()];
        self.buffered = vec![columns.to_vec()];
        self.is_measured = false;
        Ok(())
    }

    fn write_row(&mut self, cells: &[ValueRef<'_>]) -> io::Result<()> {
        let row: Vec<String> = cells.iter().map(|cell| format_cell(*cell)).collect();
        if self.is_measured {
            let line = self.format_line(&row);
            return self.out.write(line.as_bytes());
        }
        for (is_number, cell) in self.are_numbers.iter_mut().zip(cells) {
            *is_number &= !matches!(cell, ValueRef::Text(_) | ValueRef::Blob(_));
        }
        self.buffered.push(row);
        if self.buffered.len() > MEASURED_ROWS { self.flush_buffered() } else { Ok(()) }
    }

    fn end(&mut self) -> io::Result<()> {
        if !self.is_measured {
            self.flush_buffered()?;
        }
        self.out.flush()
    }

    fn on_records_written(&mut self, records: u64) {
        print_written_count(records);
    }
}

/// Prints each row as a JSON object, with its fields in the order of the columns.
pub(super) struct JsonRowPrinter<'a> {
    out: SqlStdout<'a>,
    columns: Vec<String>,
}

impl<'a> JsonRowPrinter<'a> {
    pub(crate) fn new(ticker: &'a QueryProgressPrinter) -> JsonRowPrinter<'a> {
        JsonRowPrinter { out: SqlStdout::new(ticker), columns: Vec::new() }
    }
}

/// The names of the columns, with a number after a repeated one: `value`, `value_2`. A reader of
/// JSON keeps one field of a name.
fn unique_field_names(columns: &[String]) -> Vec<String> {
    let mut names: Vec<String> = Vec::with_capacity(columns.len());
    for column in columns {
        let mut numbered = (2..).map(|number| format!("{column}_{number}"));
        let is_free = |name: &String| !columns.contains(name) && !names.contains(name);
        let name = if names.contains(column) { numbered.find(is_free) } else { None };
        names.push(name.unwrap_or_else(|| column.clone()));
    }
    names
}

/// A row as an object.
fn row_to_json(columns: &[String], cells: &[ValueRef<'_>]) -> String {
    let text = |text: &str| serde_json::to_string(text).expect("text is always JSON");
    let field = |(name, cell): (&String, &ValueRef<'_>)| match cell {
        ValueRef::Null => format!("{}:null", text(name)),
        ValueRef::Integer(number) => format!("{}:{number}", text(name)),
        ValueRef::Real(number) => format!("{}:{}", text(name), serde_json::json!(number)),
        ValueRef::Text(bytes) if std::str::from_utf8(bytes).is_ok() => {
            format!("{}:{}", text(name), text(&String::from_utf8_lossy(bytes)))
        }
        ValueRef::Text(bytes) | ValueRef::Blob(bytes) => {
            format!("{}:{}", text(&format!("{name}_hex")), text(&hex::encode(bytes)))
        }
    };
    format!("{{{}}}", columns.iter().zip(cells).map(field).collect::<Vec<_>>().join(","))
}

impl RowSink for JsonRowPrinter<'_> {
    fn begin(&mut self, columns: &[String]) -> io::Result<()> {
        self.columns = unique_field_names(columns);
        Ok(())
    }

    fn write_row(&mut self, cells: &[ValueRef<'_>]) -> io::Result<()> {
        let line = row_to_json(&self.columns, cells) + "\n";
        self.out.write(line.as_bytes())
    }

    fn end(&mut self) -> io::Result<()> {
        self.out.flush()
    }

    fn on_records_written(&mut self, records: u64) {
        print_written_count(records);
    }
}

/// Prints rows as CSV (RFC 4180, but with LF line endings).
pub(super) struct CsvRowPrinter<'a> {
    out: SqlStdout<'a>,
    formulas: &'a mut CsvFormulaEscaper,
}

impl<'a> CsvRowPrinter<'a> {
    pub(crate) fn new(
        ticker: &'a QueryProgressPrinter,
        formulas: &'a mut CsvFormulaEscaper,
    ) -> CsvRowPrinter<'a> {
        CsvRowPrinter { out: SqlStdout::new(ticker), formulas }
    }

    fn write_line<'c>(&mut self, cells: impl Iterator<Item = ValueRef<'c>>) -> io::Result<()> {
        let cells = cells.map(|cell| match cell {
            ValueRef::Null => (&b""[..]).into(),
            ValueRef::Text(bytes) | ValueRef::Blob(bytes) => self.formulas.escape(bytes),
            number => format_cell(number).into_bytes().into(),
        });
        let mut writer = csv::Writer::from_writer(Vec::new());
        writer.write_record(cells).map_err(io::Error::other)?;
        let line = writer.into_inner().map_err(|error| io::Error::other(error.to_string()))?;
        self.out.write(&line)
    }
}

impl RowSink for CsvRowPrinter<'_> {
    fn begin(&mut self, columns: &[String]) -> io::Result<()> {
        self.write_line(columns.iter().map(|name| ValueRef::Text(name.as_bytes())))
    }

    fn write_row(&mut self, cells: &[ValueRef<'_>]) -> io::Result<()> {
        self.write_line(cells.iter().copied())
    }

    fn end(&mut self) -> io::Result<()> {
        self.out.flush()
    }

    fn on_records_written(&mut self, records: u64) {
        print_written_count(records);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_repeated_column_gets_a_free_name() {
        let columns = ["value", "value", "value_2", "value"].map(str::to_owned);
        assert_eq!(unique_field_names(&columns), ["value", "value_3", "value_2", "value_4"]);
    }

    #[test]
    fn an_object_keeps_the_order_of_columns() {
        let columns = ["z", "a", "b"].map(str::to_owned);
        let cells = [ValueRef::Text(b"\"x\""), ValueRef::Real(2.5), ValueRef::Blob(b"\xff")];
        assert_eq!(row_to_json(&columns, &cells), r#"{"z":"\"x\"","a":2.5,"b_hex":"ff"}"#);
    }
}
