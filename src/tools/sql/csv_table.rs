//! CSV files as tables, with commas, semicolons or tabs. The first line has the names of the
//! columns.
//!
//! Invariant: a cell is a number only if no digit is lost. The code `1E3` and the version `1.10`
//! stay text, and so does the rest of their column, which is then compared and sorted by value
//! ([`DIGITS_COLLATION`]). An empty cell is null, and everything else is text, such as `007`.
//!
//! A column with numbers has the type `integer` if that changes no cell. SQLite then compares it
//! with text, such as the keys of a topic, by value.
//!
//! If a comma is not the separator, it can be the decimal sign, in a column that has only such
//! numbers.
//!
//! Not here: rows and decimal signs (`kafkarium_text`).

use super::statement::{quote_identifier, sqlite_error_message};
use kafkarium_command::decimal::Decimal;
use kafkarium_text::{
    ByteRecord, CsvNumberStats, CsvRowReader, MixedCsvSeparatorPolicy, column_name, decode_utf8,
    normalize_decimal_comma,
};
use rusqlite::types::Value;
use rusqlite::{Connection, params_from_iter};
use std::borrow::Cow;
use std::cmp::Ordering;
use std::fs::File;
use std::path::Path;

/// Compares text that is a number by its value, and before all other text.
const DIGITS_COLLATION: &str = "digits";

/// What the cells of a column have in common.
#[derive(Debug, Clone, Copy, Default)]
struct CsvColumnStats {
    numbers: CsvNumberStats,
    /// Some cells would lose digits as numbers.
    loses_digits: bool,
    has_cells: bool,
    /// Some cells are numbers.
    has_numbers: bool,
    /// The type `integer` would change some cells.
    changes_as_integer: bool,
}

/// How the cells of a column are converted.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum CsvCellConversion {
    /// Each cell is converted separately.
    PerCell,
    /// As numbers whose decimal sign is a comma
    DecimalComma,
    /// The cells stay text, so that no digit is lost.
    Digits { is_comma: bool },
}

impl CsvColumnStats {
    fn observe(&mut self, cell: &str) {
        if cell.is_empty() {
            return;
        }

        self.has_cells = true;
        self.numbers.observe(cell);
        let is_point = self.numbers.fits_decimal_point();
        let number = if is_point {
            Some(Cow::Borrowed(cell))
        } else {
            normalize_decimal_comma(cell).map(Cow::Owned)
        };
        self.loses_digits |= number.is_some_and(|number| parse_lossless_number(&number).is_none());

        // SQLite turns whole reals into integers, and all text that looks like a number too.
        let value = parse_lossless_number(cell);
        self.has_numbers |= value.is_some();
        self.changes_as_integer |= match value {
            Some(Value::Real(number)) => number.fract() == 0.0,
            Some(_) => false,
            None => {
                cell.trim().parse::<f64>().is_ok() && cell.bytes().any(|byte| byte.is_ascii_digit())
            }
        };
    }

    fn cell_conversion(self, separator: u8) -> CsvCellConversion {
        let is_comma = self.numbers.uses_decimal_comma(separator);
        match (self.loses_digits, is_comma) {
            (true, true) => CsvCellConversion::Digits { is_comma },
            (true, false) if self.numbers.fits_decimal_point() => {
                CsvCellConversion::Digits { is_comma }
            }
            (false, true) => CsvCellConversion::DecimalComma,
            _ => CsvCellConversion::PerCell,
        }
    }
}

/// The SQLite number that prints as exactly this text.
fn parse_lossless_number(cell: &str) -> Option<Value> {
    Decimal::parse(cell)?;
    let integer =
        cell.parse::<i64>().ok().filter(|number| number.to_string() == cell).map(Value::Integer);
    let real =
        || cell.parse::<f64>().ok().filter(|number| format!("{number:?}") == cell).map(Value::Real);
    integer.or_else(real)
}

fn cell_value(cell: &str, column_type: CsvCellConversion) -> Value {
    let number = match column_type {
        CsvCellConversion::DecimalComma | CsvCellConversion::Digits { is_comma: true } => {
            normalize_decimal_comma(cell).map(Cow::Owned)
        }
        _ => None,
    };
    let number = number.unwrap_or(Cow::Borrowed(cell));

    match column_type {
        _ if cell.is_empty() => Value::Null,
        CsvCellConversion::Digits { .. } => Value::Text(number.into_owned()),
        _ => parse_lossless_number(&number).unwrap_or_else(|| Value::Text(number.into_owned())),
    }
}

/// Puts a file into a temporary table.
///
/// # Errors
/// Why it cannot be read, with the line.
pub(super) fn load_csv(db: &Connection, name: &str, path: &Path) -> Result<(), String> {
    let open = || {
        CsvRowReader::open(
            File::open(path).map_err(|error| error.to_string())?,
            None,
            MixedCsvSeparatorPolicy::UseMostFrequent,
        )
    };

    // The file is read twice, because the conversion of a cell depends on its whole column.
    let mut rows = open()?;
    let separator = rows.separator();
    let (titles, stats) = scan_columns(&mut rows)?;

    // Spreadsheets end lines with separators behind which there is nothing.
    let is_used: Vec<bool> = titles
        .iter()
        .zip(&stats)
        .map(|(title, column)| !title.is_empty() || column.has_cells)
        .collect();
    let column_types: Vec<CsvCellConversion> =
        stats.iter().map(|column| column.cell_conversion(separator)).collect();
    let declared: Vec<String> = (0..titles.len())
        .filter(|column| is_used[*column])
        .map(|column| declare_column(column, &titles[column], stats[column], column_types[column]))
        .collect();

    let failed = |error: rusqlite::Error| sqlite_error_message(&error);
    db.create_collation(DIGITS_COLLATION, compare_numeric).map_err(failed)?;
    let table = quote_identifier(name);
    db.execute_batch(&format!("create temp table {table} ({})", declared.join(", ")))
        .map_err(failed)?;

    let placeholders = vec!["?"; declared.len()].join(", ");
    let mut insert =
        db.prepare(&format!("insert into temp.{table} values ({placeholders})")).map_err(failed)?;
    let mut row: Vec<Value> = Vec::with_capacity(declared.len());
    for_each_cell(&mut open()?, |position, cell| {
        if position.title.is_none() && is_used[position.column] {
            row.push(cell_value(cell, column_types[position.column]));
            if row.len() == declared.len() {
                insert.execute(params_from_iter(row.drain(..))).map_err(failed)?;
            }
        }
        Ok(())
    })
}

/// Reads all rows, and returns the titles of the columns and what their cells have in common.
fn scan_columns(
    rows: &mut CsvRowReader<File>,
) -> Result<(Vec<String>, Vec<CsvColumnStats>), String> {
    let mut titles: Vec<String> = Vec::new();
    let mut stats: Vec<CsvColumnStats> = Vec::new();
    for_each_cell(rows, |position, cell| {
        if let Some(title) = position.title {
            titles.push(column_name(title.as_bytes())?.to_owned());
            stats.push(CsvColumnStats::default());
            return Ok(());
        }

        // A first line with mostly empty cells is probably a heading above the table.
        let nameless = titles.iter().filter(|title| title.is_empty()).count();
        if !cell.is_empty() && titles[position.column].is_empty() && 2 * nameless > titles.len() {
            return Err(format!(
                "`{cell}` has no column name: the first line has to name the columns, without a \
                 title before it"
            ));
        }
        stats[position.column].observe(cell);
        Ok(())
    })?;

    if titles.is_empty() {
        return Err(
            "it is empty, and its first line should have the names of its columns".to_owned()
        );
    }
    Ok((titles, stats))
}

/// The definition of a column in `create table`. One without a title is named by its position.
fn declare_column(
    index: usize,
    title: &str,
    stats: CsvColumnStats,
    conversion: CsvCellConversion,
) -> String {
    let name = if title.is_empty() {
        quote_identifier(&format!("column{}", index + 1))
    } else {
        quote_identifier(title)
    };
    match conversion {
        CsvCellConversion::Digits { .. } => format!("{name} text collate {DIGITS_COLLATION}"),
        CsvCellConversion::PerCell if stats.has_numbers && !stats.changes_as_integer => {
            format!("{name} integer")
        }
        _ => name,
    }
}

/// A cell's column.
struct CsvCellColumn<'a> {
    column: usize,
    /// The cell, if it is the name of a column.
    title: Option<&'a str>,
}

/// Passes on each cell of each row: as many as there are names.
fn for_each_cell(
    rows: &mut CsvRowReader<File>,
    mut visit: impl FnMut(CsvCellColumn<'_>, &str) -> Result<(), String>,
) -> Result<(), String> {
    let mut row = ByteRecord::new();
    let mut width = 0;
    while let Some(line) = rows.read_row(&mut row)? {
        let is_header = width == 0;
        if is_header {
            width = row.len();
        } else if row.iter().all(<[u8]>::is_empty) {
            continue;
        }

        for column in 0..width.max(row.len()) {
            let with_position =
                |reason: String| format!("line {line}, column {}: {reason}", column + 1);
            // Spreadsheets leave empty cells at the end of a row out, and add some.
            let cell = decode_utf8(row.get(column).unwrap_or_default()).map_err(with_position)?;
            if column < width {
                visit(CsvCellColumn { column, title: is_header.then_some(cell) }, cell)
                    .map_err(with_position)?;
            } else if !cell.is_empty() {
                return Err(with_position(format!("`{cell}` has no column name in the header")));
            }
        }
    }
    Ok(())
}

fn compare_numeric(one: &str, other: &str) -> Ordering {
    match (Decimal::parse_lenient(one), Decimal::parse_lenient(other)) {
        (Some(one), Some(other)) => one.compare(&other),
        (Some(_), None) => Ordering::Less,
        (None, Some(_)) => Ordering::Greater,
        (None, None) => one.cmp(other),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Loads a table and runs a query on it.
    fn query_csv(saved: &[u8], sql: &str) -> Result<String, String> {
        let db = Connection::open_in_memory().expect("a database");
        let folder = tempfile::tempdir().expect("a folder");
        let path = folder.path().join("t.csv");
        std::fs::write(&path, saved).expect("written");
        load_csv(&db, "t", &path)?;
        db.query_row(sql, [], |row| row.get(0)).map_err(|error| error.to_string())
    }

    #[test]
    fn every_encoding_and_separator_gives_the_same_table() {
        let utf16: Vec<u8> =
            "\u{feff}city;zip;people\r\nBerlin;007;3700000\r\n\"Zürich, CH\";8001;4.5\r\n"
                .encode_utf16()
                .flat_map(u16::to_le_bytes)
                .collect();
        for saved in [
            "city,zip,people\nBerlin,007,3700000\n\"Zürich, CH\",8001,4.5\n".as_bytes(),
            "\u{feff}city;zip;people\r\nBerlin;007;3700000\r\n\"Zürich, CH\";8001;4.5\r\n".as_bytes(),
            "sep=;\r\ncity;zip;people\r\nBerlin; 007; 3700000\r\n\r\n\"Zürich, CH\" ;8001;4.5;;\r\n".as_bytes(),
            "city\tzip\tpeople\nBerlin\t007\t3700000\nZürich, CH\t8001\t4,5\n".as_bytes(),
            &utf16,
        ] {
            let sql = "select group_concat(city || typeof(zip) || typeof(people), '|') from t";
            let expected = Ok("Berlintextinteger|Zürich, CHintegerreal");
            assert_eq!(query_csv(saved, sql).as_deref(), expected, "{}", String::from_utf8_lossy(saved));
        }
    }

    #[test]
    fn numeric_text_keeps_its_digits_and_compares_by_value() {
        let all = "select group_concat(a, ' ') from t";
        assert_eq!(query_csv(b"a\n1E3\n1.10\n0805\n", all).as_deref(), Ok("1E3 1.10 0805"));
        let prices = b"a\n10.50\n9.25\n1.10\n";
        assert_eq!(
            query_csv(prices, "select group_concat(a, ' ') from (select a from t order by a)")
                .as_deref(),
            Ok("1.10 9.25 10.50")
        );
        assert_eq!(
            query_csv(prices, "select group_concat(a, ' ') from t where a > 2").as_deref(),
            Ok("10.50 9.25")
        );
        assert_eq!(
            query_csv(
                prices,
                "select max(a) || ' ' || sum(a) || ' ' || count(*) from t where a = 10.5 or a < 1.2"
            )
            .as_deref(),
            Ok("10.50 11.6 2")
        );
        assert_eq!(query_csv(b"a\nNaN\n1.5\ninf\n", all).as_deref(), Ok("NaN 1.5 inf"));
        assert_eq!(
            query_csv(
                b"a,,b,\n1,x,2,\n",
                "select a || column2 || b || (select count(*) from pragma_table_info('t')) from t"
            )
            .as_deref(),
            Ok("1x23")
        );
        assert_eq!(
            query_csv(b"a\n1234567890123456789012\n7\n", all).as_deref(),
            Ok("1234567890123456789012 7")
        );
    }

    #[test]
    fn numbers_equal_their_text_if_the_type_integer_changes_no_cell() {
        let sql = "select group_concat(quote(a), ' ') || ': ' || \
                   (select count(*) from t where a = cast(1 as text)) from t";
        for (cells, expected) in [
            ("1\n2\nA3\n1.5\ninf", "1 2 'A3' 1.5 'inf': 1"),
            ("1\n0815\nA3", "1 '0815' 'A3': 0"),
            ("1\n2.0", "1 2.0: 0"),
            ("1\n+2\nA3", "1 '+2' 'A3': 0"),
            ("1\n\" 2\"\nA3", "1 ' 2' 'A3': 0"),
            ("1\n1e999\nA3", "1 '1e999' 'A3': 0"),
        ] {
            assert_eq!(query_csv(format!("a\n{cells}").as_bytes(), sql).as_deref(), Ok(expected));
        }
    }

    #[test]
    fn a_comma_is_a_decimal_sign_where_it_does_not_separate() {
        let sum = "select cast(sum(a) as text) from t";
        assert_eq!(query_csv("a;b\n1,75;x\n2,5;y\n".as_bytes(), sum).as_deref(), Ok("4.25"));
        assert_eq!(query_csv("a;b\n1.000,50;x\n2;y\n".as_bytes(), sum).as_deref(), Ok("1002.5"));
        assert_eq!(
            query_csv("a;b\n1,5;x\nyes, no;y\n".as_bytes(), "select group_concat(a, '|') from t")
                .as_deref(),
            Ok("1,5|yes, no")
        );
    }

    #[test]
    fn an_unreadable_file_is_rejected_with_line_and_column() {
        let all = "select count(*) from t";
        for (saved, reason) in [
            (&b"a,b\n1,\"x\n"[..], "line 2: a quote is opened and never closed"),
            (b"a,b\n1,caf\xE9\n", "line 2, column 2: it is not UTF-8 text: save it as UTF-8"),
            (b"a,b\n1,2,3\n", "line 2, column 3: `3` has no column name in the header"),
            (
                b"Report,,\na,b,c\n",
                "line 2, column 2: `b` has no column name: the first line has to name the columns, without a title before it",
            ),
            (b"", "it is empty, and its first line should have the names of its columns"),
            (
                b"a,b;c\n",
                "line 1: ; and , stand in the header: a line `sep=;` before it names the separator",
            ),
        ] {
            assert_eq!(query_csv(saved, all), Err(reason.to_owned()));
        }
    }
}
