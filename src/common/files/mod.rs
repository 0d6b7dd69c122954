//! Files and pipes from users, as editors, Windows and spreadsheets write them: text ([`DecodingReader`]) and rows of tables ([`CsvRows`]).
//!
//! All code that reads a user's file uses this module, so a file that works in one place works everywhere.
//!
//! Not here: the meaning of the text.

mod csv_normalizer;
mod csv_rows;
mod encoding;
mod json;
pub mod saved_queries;

pub use csv::ByteRecord;
pub use csv_rows::{CsvRows, MixedSeparators, column_name};
pub use encoding::{DecodingReader, Encoding, as_utf8};
pub use json::{OrderedFields, from_hex};
