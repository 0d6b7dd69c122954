//! Files and pipes from users, in any encoding that editors, Windows and spreadsheets usually
//! write: text ([`decoding_reader`]) and rows of tables ([`CsvRowReader`]). `csv_numbers.rs`
//! finds the decimal sign of a column.
//!
//! All code that reads a user's file uses this crate, so a file that works in one place works
//! everywhere. Every input that is read into memory goes through [`read_whole`], with a limit from
//! `whole_file.rs`. All output to a terminal goes through [`escape`], which escapes control
//! characters, and formulas in tables. [`replace_file()`] writes every file that may exist.
//!
//! Not here: the meaning of the text.
#![forbid(unsafe_code)]
// Only the pure core bans clocks, threads and hash tables.
#![allow(clippy::disallowed_types, clippy::disallowed_methods)]

mod csv_normalizer;
mod csv_numbers;
mod csv_rows;
mod encoding;
pub mod escape;
mod json;
mod replace_file;
pub mod saved_queries;
mod text_file;
mod whole_file;

pub use csv::ByteRecord;
pub use csv_numbers::{CsvNumberStats, normalize_decimal_comma};
pub use csv_rows::{CsvRowReader, MixedCsvSeparatorPolicy, column_name};
pub use encoding::{DecodingLineReader, DecodingReader, decode_utf8, decoding_reader};
pub use json::{OrderedJsonFields, decode_hex};
pub use replace_file::{regular_file_path, replace_file};
pub use text_file::TextFile;
pub use whole_file::{FileSizeLimit, read_file, read_utf8_file, read_whole, read_whole_utf8};
