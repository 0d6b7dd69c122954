//! CSV files as tables, with commas, semicolons or tabs. The first line has the names of the
//! columns.
//!
//! Invariant: a cell is a number only if no digit is lost. The code `1E3` and the version `1.10`
//! stay text, and so does the rest of their column, which is then compared and sorted by value
//! ([`DIGITS_COLLATION`]). A column with a code such as `007` is text too, whose cells equal only
//! the same text ([`CODES_COLLATION`]). An empty cell is null.
//!
//! A column with numbers has the type `integer` if that changes no cell. SQLite then compares it
//! with text, such as the keys of a topic, by value.
//!
//! If a comma is not the separator, it can be the decimal sign, in a column that has only such
//! numbers.
//!
//! Not here: rows and decimal signs (`kafkarium_text`), and calculations with text (`text_cells`).

use super::statement::{quote_identifier, sqlite_error_message};
use super::text_cells::ColumnTextCells;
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
/// The same order, in which `007` and `7` differ. So a join finds the same rows whichever of its
/// sides gives the collation.
const CODES_COLLATION: &str = "codes";

/// What the cells of a column have in common.
#[derive(Debug, Clone, Copy, Default)]
struct CsvColumnStats {
    numbers: CsvNumberStats,
    /// Some cells would lose digits as numbers.
    loses_digits: bool,
    /// Some cells are codes that SQLite could read as numbers, such as `007`, `+41` or `1E3`.
    has_codes: bool,
    /// Some cells are numbers with a point or a sign whose digits would change, such as `1.10`.
    has_amounts: bool,
    has_cells: bool,
    /// Some cells are numbers.
    has_numbers: bool,
    /// Some cells are reals that the type `integer` would change.
    has_whole_reals: bool,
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
    /// The cells stay text, and equal only the same text.
    Codes,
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

        match parse_lossless_number(cell) {
            Some(value) => {
                self.has_numbers = true;
                self.has_whole_reals |= matches!(value, Value::Real(real) if real.fract() == 0.0);
            }
            None if looks_like_number(cell) => {
                // An amount such as `1.10` or `1e-05` is compared by its value.
                let is_amount = Decimal::parse(cell).is_some() && cell.contains(['.', '-', '+']);
                self.has_codes |= !is_amount;
                self.has_amounts |= is_amount;
            }
            None => {}
        }
    }

    fn cell_conversion(self, separator: u8) -> CsvCellConversion {
        let is_comma = self.numbers.uses_decimal_comma(separator);
        match is_comma {
            true if self.loses_digits => CsvCellConversion::Digits { is_comma },
            true => CsvCellConversion::DecimalComma,
            false if self.has_codes => CsvCellConversion::Codes,
            false if self.has_amounts => CsvCellConversion::Digits { is_comma },
            false => CsvCellConversion::PerCell,
        }
    }
}

/// Whether SQLite reads a whole cell as a number where it needs one.
fn looks_like_number(cell: &str) -> bool {
    // Rust also reads `inf` and `nan`.
    cell.trim().parse::<f64>().is_ok() && cell.bytes().any(|byte| byte.is_ascii_digit())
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
        CsvCellConversion::Digits { .. } | CsvCellConversion::Codes => {
            Value::Text(number.into_owned())
        }
        _ => parse_lossless_number(&number).unwrap_or_else(|| Value::Text(number.into_owned())),
    }
}

/// What statements have to observe about the columns of a loaded file.
pub(super) struct LoadedCsvColumns {
    /// The name of each column, and its cells that are not numbers.
    pub text_cells: Vec<(String, ColumnTextCells)>,
    /// The names of those whose text is compared by its value.
    pub by_value_columns: Vec<String>,
}

/// Puts a file into a temporary table.
///
/// # Errors
/// Why it cannot be read, with the line.
pub(super) fn load_csv(
    db: &Connection,
    name: &str,
    path: &Path,
) -> Result<LoadedCsvColumns, String> {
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
    let compare_codes = |one: &str, other: &str| compare_numeric(one, other).then(one.cmp(other));
    db.create_collation(CODES_COLLATION, compare_codes).map_err(failed)?;
    let table = quote_identifier(name);
    db.execute_batch(&format!("create temp table {table} ({})", declared.join(", ")))
        .map_err(failed)?;

    let placeholders = vec!["?"; declared.len()].join(", ");
    let mut insert =
        db.prepare(&format!("insert into temp.{table} values ({placeholders})")).map_err(failed)?;
    let mut row: Vec<Value> = Vec::with_capacity(declared.len());
    let mut text_cells = vec![ColumnTextCells::default(); titles.len()];
    for_each_cell(&mut open()?, |position, cell| {
        if position.title.is_none() && is_used[position.column] {
            let value = cell_value(cell, column_types[position.column]);
            if let Value::Text(text) = &value
                && !looks_like_number(text)
            {
                text_cells[position.column].observe(position.line, text);
            }

            row.push(value);
            if row.len() == declared.len() {
                insert.execute(params_from_iter(row.drain(..))).map_err(failed)?;
            }
        }
        Ok(())
    })?;

    let names = titles.iter().enumerate().map(|(index, title)| name_column(index, title));
    let by_value_columns = (names.clone().zip(column_types))
        .filter(|(_, conversion)| matches!(conversion, CsvCellConversion::Digits { .. }))
        .map(|(name, _)| name)
        .collect();
    Ok(LoadedCsvColumns { text_cells: names.zip(text_cells).collect(), by_value_columns })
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

/// The name of a column. One without a title is named by its position.
fn name_column(index: usize, title: &str) -> String {
    if title.is_empty() { format!("column{}", index + 1) } else { title.to_owned() }
}

/// The definition of a column in `create table`.
fn declare_column(
    index: usize,
    title: &str,
    stats: CsvColumnStats,
    conversion: CsvCellConversion,
) -> String {
    let name = quote_identifier(&name_column(index, title));
    match conversion {
        CsvCellConversion::Digits { .. } => format!("{name} text collate {DIGITS_COLLATION}"),
        CsvCellConversion::Codes => format!("{name} text collate {CODES_COLLATION}"),
        CsvCellConversion::PerCell if stats.has_numbers && !stats.has_whole_reals => {
            format!("{name} integer")
        }
        _ => name,
    }
}

/// A cell's line and column.
struct CsvCellColumn<'a> {
    line: u64,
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
                visit(CsvCellColumn { line, column, title: is_header.then_some(cell) }, cell)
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
            let expected = Ok("Berlintextinteger|Zürich, CHtextreal");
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
    fn a_cell_equals_its_text_in_a_column_of_integers_and_in_one_of_codes() {
        let sql = "select group_concat(quote(a), ' ') || ': ' || \
                   (select count(*) from t where a = cast(1 as text)) from t";
        for (cells, expected) in [
            ("1\n2\nA3\n1.5\ninf", "1 2 'A3' 1.5 'inf': 1"),
            ("1\n0815\nA3", "'1' '0815' 'A3': 1"),
            ("1\n2.0", "1 2.0: 0"),
            ("1\n+2\nA3", "'1' '+2' 'A3': 1"),
            ("1\n\" 2\"\nA3", "'1' ' 2' 'A3': 1"),
            ("1\n1e999\nA3", "'1' '1e999' 'A3': 1"),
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
