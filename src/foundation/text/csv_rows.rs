//! The rows of a CSV table, as spreadsheets save it.
//!
//! Invariants: the separator comes from the header line, or from a first line such as `sep=;`.
//! Spaces around a cell are ignored unless they are in quotes. Each row and each error has its line
//! number in the file.

use super::csv_normalizer::CsvNormalizer;
use super::{DecodingReader, decode_utf8, decoding_reader};
use csv::ByteRecord;
use std::io::{BufRead, BufReader, Chain, Cursor, Read};

/// The possible separators of cells.
const SEPARATORS: [u8; 3] = *b"\t;,";
/// The longest first line that is searched for a separator, in bytes.
const HEADER_BYTES_MAX: u64 = 1 << 20;

/// What to do if a header contains both semicolons and commas.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum MixedCsvSeparatorPolicy {
    /// Return an error: the user has to choose.
    Reject,
    /// Use the more frequent one.
    UseMostFrequent,
}

/// The bytes read to find the separator, and the rest.
type PeekedInput<R> = Chain<Cursor<Vec<u8>>, BufReader<DecodingReader<R>>>;

/// Reads the rows of a CSV table with their line numbers, and detects the separator.
pub struct CsvRowReader<R> {
    rows: csv::Reader<CsvNormalizer<BufReader<PeekedInput<R>>>>,
    separator: u8,
    /// Lines before the first row.
    skipped: u64,
}

impl<R: Read> CsvRowReader<R> {
    /// Opens a table. `separator` is the user's choice, if there is one.
    ///
    /// # Errors
    /// If it cannot be read, or its separator is unknown.
    pub fn open(
        input: R,
        separator: Option<u8>,
        mixed: MixedCsvSeparatorPolicy,
    ) -> Result<CsvRowReader<R>, String> {
        let mut input = BufReader::with_capacity(1 << 16, decoding_reader(input));
        let mut first = read_line(&mut input)?;
        let mut skipped = 0;
        while !first.is_empty() && first.trim_ascii().is_empty() {
            first = read_line(&mut input)?;
            skipped += 1;
        }

        let mut separator = separator;
        // A line for Excel, which some programs write.
        if let [hint, end @ ..] = first.strip_prefix(b"sep=").unwrap_or_default()
            && end.iter().all(|byte| b"\r\n".contains(byte))
        {
            separator = separator.or(Some(*hint));
            first = read_line(&mut input)?;
            skipped += 1;
        }
        let separator = match separator {
            Some(separator) => separator,
            None => detect_separator(&first, mixed)
                .map_err(|reason| format!("line {}: {reason}", 1 + skipped))?,
        };

        let cells = CsvNormalizer::new(
            BufReader::new(Cursor::new(first).chain(input)),
            separator,
            1 + skipped,
        );
        let rows = csv::ReaderBuilder::new()
            .delimiter(separator)
            .has_headers(false)
            .flexible(true)
            .from_reader(cells);
        Ok(CsvRowReader { rows, separator, skipped })
    }

    /// The separator of its cells.
    pub fn separator(&self) -> u8 {
        self.separator
    }

    /// Replaces `row` by the next row, and returns its line. `None`: there are no more.
    ///
    /// # Errors
    /// What is wrong with the row, and its line.
    pub fn read_row(&mut self, row: &mut ByteRecord) -> Result<Option<u64>, String> {
        let is_there = self.rows.read_byte_record(row).map_err(|error| match error.kind() {
            // The message of `CsvNormalizer`, without the text that the library adds.
            csv::ErrorKind::Io(error) => error.to_string(),
            _ => error.to_string(),
        })?;
        Ok(is_there.then(|| self.skipped + row.position().map_or(0, csv::Position::line)))
    }
}

fn read_line(input: &mut impl BufRead) -> Result<Vec<u8>, String> {
    let mut line = Vec::new();
    input.take(HEADER_BYTES_MAX).read_until(b'\n', &mut line).map_err(|error| error.to_string())?;
    Ok(line)
}

/// The separator of a header.
fn detect_separator(line: &[u8], mixed: MixedCsvSeparatorPolicy) -> Result<u8, String> {
    let mut is_quoted = false;
    let mut counts = [0_usize; SEPARATORS.len()];
    for byte in line.iter().take_while(|byte| **byte != b'\r') {
        is_quoted ^= *byte == b'"';
        if !is_quoted && let Some(index) = SEPARATORS.iter().position(|separator| separator == byte)
        {
            counts[index] += 1;
        }
    }

    let [tabs, semicolons, commas] = counts;
    match mixed {
        // Names do not contain tabs.
        _ if tabs > 0 => Ok(b'\t'),
        _ if semicolons == 0 => Ok(b','),
        _ if commas == 0 => Ok(b';'),
        MixedCsvSeparatorPolicy::UseMostFrequent if semicolons != commas => {
            Ok(if semicolons > commas { b';' } else { b',' })
        }
        MixedCsvSeparatorPolicy::UseMostFrequent => {
            Err("; and , stand in the header: a line `sep=;` before it names the separator"
                .to_owned())
        }
        MixedCsvSeparatorPolicy::Reject => {
            Err("both ; and , are in the header: name the separator with --separator".to_owned())
        }
    }
}

/// A cell of a header as a name.
///
/// # Errors
/// If it is not text.
pub fn column_name(cell: &[u8]) -> Result<&str, String> {
    let name = decode_utf8(cell)?.trim();
    if name.contains('\0') {
        return Err(
            "zero bytes: if it is UTF-16 without a byte-order mark, save it as UTF-8".to_owned()
        );
    }
    Ok(name)
}
