//! Prints rows as a table, as JSON or as CSV.
//!
//! Invariants: a record cannot send control sequences to a terminal, nor formulas to a spreadsheet.
//! A column with bytes is called `NAME_hex` in JSON, as in `consume`.

use super::progress::Ticker;
use crate::cli::formulas::Formulas;
use crate::cli::output;
use crate::cluster::sql::cell::shown;
use crate::cluster::sql::{Rows, ValueRef};
use crate::common::escape::{self, Escaping};
use crate::common::language::values::count;
use std::io::{self, BufWriter, Stdout, Write};
use unicode_width::UnicodeWidthStr;

/// The number of rows that determine the widths of columns.
const MEASURED: usize = 1_000;

/// Buffered standard output without the progress line.
pub(super) struct Out<'a> {
    ticker: &'a Ticker,
    stdout: BufWriter<Escaping<Stdout>>,
}

impl<'a> Out<'a> {
    pub fn new(ticker: &'a Ticker) -> Out<'a> {
        Out { ticker, stdout: BufWriter::with_capacity(1 << 16, escape::stdout()) }
    }

    /// Writes, after the progress line was cleared.
    pub fn write(&mut self, bytes: &[u8]) -> io::Result<()> {
        if self.stdout.buffer().is_empty() {
            self.ticker.make_way();
        }
        self.stdout.write_all(bytes)
    }

    pub fn flush(&mut self) -> io::Result<()> {
        self.stdout.flush()
    }
}

fn hex(bytes: &[u8]) -> String {
    bytes.iter().map(|byte| format!("{byte:02x}")).collect()
}

pub(super) fn written(records: u64) {
    output::narrate(&format!("{} written.", count(usize::try_from(records).unwrap_or(usize::MAX), "record")));
}

/// A table in columns. The first rows determine their widths.
pub(super) struct Table<'a> {
    out: Out<'a>,
    widths: Vec<usize>,
    /// Columns of numbers, which are aligned to the right.
    are_numbers: Vec<bool>,
    waiting: Vec<Vec<String>>,
    is_measured: bool,
}

impl<'a> Table<'a> {
    pub fn new(ticker: &'a Ticker) -> Table<'a> {
        let (widths, are_numbers, waiting) = (Vec::new(), Vec::new(), Vec::new());
        Table { out: Out::new(ticker), widths, are_numbers, waiting, is_measured: false }
    }

    fn line(&self, cells: &[String]) -> String {
        let mut line = String::new();
        for (place, cell) in cells.iter().enumerate() {
            let gap = " ".repeat(self.widths[place].saturating_sub(cell.width()));
            line.push_str(if place == 0 { "" } else { "  " });
            let (before, after) = if self.are_numbers[place] { (gap.as_str(), "") } else { ("", gap.as_str()) };
            line.extend([before, cell.as_str(), after]);
        }
        line.truncate(line.trim_end().len());
        line.push('\n');
        line
    }

    fn measure(&mut self) -> io::Result<()> {
        self.is_measured = true;
        for row in &self.waiting {
            for (width, cell) in self.widths.iter_mut().zip(row) {
                *width = (*width).max(cell.width());
            }
        }
        for row in std::mem::take(&mut self.waiting) {
            let line = self.line(&row);
            self.out.write(line.as_bytes())?;
        }
        Ok(())
    }
}

impl Rows for Table<'_> {
    fn begin(&mut self, columns: &[String]) -> io::Result<()> {
        (self.widths, self.are_numbers) = (vec![0; columns.len()], vec![true; columns.len()]);
        (self.waiting, self.is_measured) = (vec![columns.to_vec()], false);
        Ok(())
    }

    fn row(&mut self, cells: &[ValueRef<'_>]) -> io::Result<()> {
        let row: Vec<String> = cells.iter().map(|cell| shown(*cell)).collect();
        if self.is_measured {
            let line = self.line(&row);
            return self.out.write(line.as_bytes());
        }
        for (is_number, cell) in self.are_numbers.iter_mut().zip(cells) {
            *is_number &= !matches!(cell, ValueRef::Text(_) | ValueRef::Blob(_));
        }
        self.waiting.push(row);
        if self.waiting.len() > MEASURED { self.measure() } else { Ok(()) }
    }

    fn end(&mut self) -> io::Result<()> {
        if !self.is_measured {
            self.measure()?;
        }
        self.out.flush()
    }

    fn written(&mut self, records: u64) {
        written(records);
    }
}

/// An object a row, its fields in the order of the columns.
pub(super) struct Json<'a> {
    out: Out<'a>,
    columns: Vec<String>,
}

impl<'a> Json<'a> {
    pub fn new(ticker: &'a Ticker) -> Json<'a> {
        Json { out: Out::new(ticker), columns: Vec::new() }
    }
}

/// A row as an object.
fn object(columns: &[String], cells: &[ValueRef<'_>]) -> String {
    let text = |text: &str| serde_json::to_string(text).expect("text is always JSON");
    let field = |(name, cell): (&String, &ValueRef<'_>)| match cell {
        ValueRef::Null => format!("{}:null", text(name)),
        ValueRef::Integer(number) => format!("{}:{number}", text(name)),
        ValueRef::Real(number) => format!("{}:{}", text(name), serde_json::json!(number)),
        ValueRef::Text(bytes) if std::str::from_utf8(bytes).is_ok() => {
            format!("{}:{}", text(name), text(&String::from_utf8_lossy(bytes)))
        }
        ValueRef::Text(bytes) | ValueRef::Blob(bytes) => {
            format!("{}:{}", text(&format!("{name}_hex")), text(&hex(bytes)))
        }
    };
    format!("{{{}}}", columns.iter().zip(cells).map(field).collect::<Vec<_>>().join(","))
}

impl Rows for Json<'_> {
    fn begin(&mut self, columns: &[String]) -> io::Result<()> {
        self.columns = columns.to_vec();
        Ok(())
    }

    fn row(&mut self, cells: &[ValueRef<'_>]) -> io::Result<()> {
        let line = object(&self.columns, cells) + "\n";
        self.out.write(line.as_bytes())
    }

    fn end(&mut self) -> io::Result<()> {
        self.out.flush()
    }

    fn written(&mut self, records: u64) {
        written(records);
    }
}

/// Values with commas between, as RFC 4180 has it, but for the ends of lines.
pub(super) struct Csv<'a> {
    out: Out<'a>,
    formulas: &'a mut Formulas,
}

impl<'a> Csv<'a> {
    pub fn new(ticker: &'a Ticker, formulas: &'a mut Formulas) -> Csv<'a> {
        Csv { out: Out::new(ticker), formulas }
    }

    fn line<'c>(&mut self, cells: impl Iterator<Item = ValueRef<'c>>) -> io::Result<()> {
        let cells = cells.map(|cell| match cell {
            ValueRef::Null => (&b""[..]).into(),
            ValueRef::Text(bytes) | ValueRef::Blob(bytes) => self.formulas.escape(bytes),
            number => shown(number).into_bytes().into(),
        });
        let mut writer = csv::Writer::from_writer(Vec::new());
        writer.write_record(cells).map_err(io::Error::other)?;
        let line = writer.into_inner().map_err(|error| io::Error::other(error.to_string()))?;
        self.out.write(&line)
    }
}

impl Rows for Csv<'_> {
    fn begin(&mut self, columns: &[String]) -> io::Result<()> {
        self.line(columns.iter().map(|name| ValueRef::Text(name.as_bytes())))
    }

    fn row(&mut self, cells: &[ValueRef<'_>]) -> io::Result<()> {
        self.line(cells.iter().copied())
    }

    fn end(&mut self) -> io::Result<()> {
        self.out.flush()
    }

    fn written(&mut self, records: u64) {
        written(records);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_object_keeps_the_order_of_columns() {
        let columns = ["z", "a", "b"].map(str::to_owned);
        let cells = [ValueRef::Text(b"\"x\""), ValueRef::Real(2.5), ValueRef::Blob(b"\xff")];
        assert_eq!(object(&columns, &cells), r#"{"z":"\"x\"","a":2.5,"b_hex":"ff"}"#);
    }
}
