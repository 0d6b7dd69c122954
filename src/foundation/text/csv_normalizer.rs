//! Normalises the bytes of a CSV table to RFC 4180: no spaces around cells, lines that end with
//! `\n`, closed quotes.
//!
//! Invariants: line numbers stay those of the file, so an empty line becomes a row of empty cells.
//! Text in quotes does not change.

use std::io::{self, BufRead, Read};

/// The longest quoted cell, in bytes, so that a missing quote does not read everything.
const CELL_BYTES_MAX: usize = 64 << 20;

/// The place of the next byte.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum CsvParseState {
    /// Before the first character of a cell.
    Start,
    /// In a cell without quotes.
    Plain,
    Quoted,
    /// After a closing quote, or the first half of an escaped one.
    Quote,
    /// After the closing quote and a blank.
    Closed,
}

/// A reader that normalises a CSV table to RFC 4180.
pub(crate) struct CsvNormalizer<R> {
    input: R,
    separator: u8,
    state: CsvParseState,
    /// Blanks that belong to the cell only if more text follows.
    blanks: usize,
    /// The quoted cell's length, in bytes.
    length: usize,
    /// Whether the last byte was the `\r` of `\r\n`.
    is_return: bool,
    line: u64,
    /// Whether this line is empty so far.
    is_blank: bool,
    /// The line of the last opening quote.
    quote_line: u64,
    output: Vec<u8>,
    consumed: usize,
}

impl<R: BufRead> CsvNormalizer<R> {
    /// A table whose first line is `line` of its file.
    pub(crate) fn new(input: R, separator: u8, line: u64) -> CsvNormalizer<R> {
        CsvNormalizer {
            input,
            separator,
            state: CsvParseState::Start,
            blanks: 0,
            length: 0,
            is_return: false,
            line,
            is_blank: true,
            quote_line: line,
            output: Vec::new(),
            consumed: 0,
        }
    }

    /// Adds a byte to the output, without the spaces around cells and with `\n` at the end of each
    /// row. It fails at text after a closing quote, and in a quoted cell that is too long.
    fn push_byte(&mut self, byte: u8) -> Result<(), String> {
        let was_return = std::mem::replace(&mut self.is_return, byte == b'\r');
        self.line += u64::from(was_return || byte == b'\n');

        // Within quotes, separators and line ends are text.
        if self.state == CsvParseState::Quoted {
            self.length += 1;
            if self.length > CELL_BYTES_MAX {
                return Err(self.unclosed_quote_error());
            }
            self.output.push(byte);
            if byte == b'"' {
                self.state = CsvParseState::Quote;
            }
            return Ok(());
        }

        if byte == b'\n' && was_return {
            return Ok(());
        }
        let is_end = b"\r\n".contains(&byte);
        if byte == self.separator || is_end {
            if is_end && self.is_blank {
                self.output.push(self.separator);
            }
            self.output.push(if is_end { b'\n' } else { byte });
            self.state = CsvParseState::Start;
            self.blanks = 0;
            self.is_blank = is_end;
            return Ok(());
        }

        self.is_blank &= byte == b' ';
        match (self.state, byte) {
            (CsvParseState::Start | CsvParseState::Closed, b' ') => {}
            (CsvParseState::Quote, b' ') => self.state = CsvParseState::Closed,
            // These spaces are written only if more text of the cell follows.
            (CsvParseState::Plain, b' ') => self.blanks += 1,
            (CsvParseState::Start, b'"') => {
                self.state = CsvParseState::Quoted;
                self.length = 0;
                self.quote_line = self.line;
                self.output.push(byte);
            }

            // A second quote makes the first one text.
            (CsvParseState::Quote, b'"') => {
                self.state = CsvParseState::Quoted;
                self.output.push(byte);
            }
            (CsvParseState::Quote | CsvParseState::Closed, _) => {
                let line = self.line;
                return Err(format!(
                    "line {line}: text after a closing quote: a quote inside of quotes is written \
                     twice"
                ));
            }
            _ => {
                self.state = CsvParseState::Plain;
                self.output.extend(std::iter::repeat_n(b' ', std::mem::take(&mut self.blanks)));
                self.output.push(byte);
            }
        }
        Ok(())
    }

    fn unclosed_quote_error(&self) -> String {
        format!("line {}: a quote is opened and never closed", self.quote_line)
    }
}

impl<R: BufRead> Read for CsvNormalizer<R> {
    fn read(&mut self, into: &mut [u8]) -> io::Result<usize> {
        while self.consumed == self.output.len() {
            self.output.clear();
            self.consumed = 0;
            let chunk = self.input.fill_buf()?.to_vec();
            if chunk.is_empty() {
                return if self.state == CsvParseState::Quoted {
                    Err(io::Error::other(self.unclosed_quote_error()))
                } else {
                    Ok(0)
                };
            }

            self.input.consume(chunk.len());
            chunk.iter().try_for_each(|byte| self.push_byte(*byte)).map_err(io::Error::other)?;
        }

        let count = into.len().min(self.output.len() - self.consumed);
        into[..count].copy_from_slice(&self.output[self.consumed..self.consumed + count]);
        self.consumed += count;
        Ok(count)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn cells_of(table: &str, chunk: usize) -> Result<String, String> {
        let input = io::BufReader::with_capacity(chunk, table.as_bytes());
        io::read_to_string(CsvNormalizer::new(input, b',', 1)).map_err(|error| error.to_string())
    }

    #[test]
    fn blanks_count_in_quotes_alone() {
        for chunk in [1, 3, 100] {
            let read = |table| cells_of(table, chunk);
            assert_eq!(read("a , b c ,  \" d \" ,e\r\n"), Ok("a,b c,\" d \",e\n".to_owned()));
            assert_eq!(
                read("\"a \"\"b\"\"\",\"\"\rc\r"),
                Ok("\"a \"\"b\"\"\",\"\"\nc\n".to_owned())
            );
            assert_eq!(
                read("a\r\n\r\n  \n\"b\r\nc\"\n5\" pipe"),
                Ok("a\n,\n,\n\"b\r\nc\"\n5\" pipe".to_owned())
            );
        }
    }

    #[test]
    fn a_quote_is_closed_and_ends_its_cell() {
        let error_of = |table| cells_of(table, 100).expect_err("refused");
        assert_eq!(error_of("a\r\n\"b\r\nc\r\n"), "line 2: a quote is opened and never closed");
        assert!(error_of("a\n\"b\" c\n").starts_with("line 2: text after a closing quote"));
        assert!(error_of("\"b\" \"c\"\n").starts_with("line 1: text after a closing quote"));
    }
}
