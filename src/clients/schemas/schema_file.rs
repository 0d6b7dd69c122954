//! Reads one schema file, and has the error and the result that the loaders of all formats share.
//!
//! Not here: the search for the files that it needs (`local/neighbours.rs`, `protobuf/local.rs`).

use crate::RawSchema;
use kafkarium_text::{FileSizeLimit, TextFile, decoding_reader, read_file, read_whole};
use std::collections::BTreeMap;
use std::fmt::Display;
use std::fs::File;
use std::io;
use std::path::{Path, PathBuf};

/// The most names that an error lists.
const CHOICES_MAX: usize = 20;

/// Why a schema file, or a file that it imports, cannot be used.
#[derive(Debug, thiserror::Error)]
pub enum SchemaFileError {
    #[error("{}: {error}", path.display())]
    Unreadable { path: PathBuf, error: io::Error },
    /// It is not a schema, or lacks the wanted type.
    #[error("{}: {reason}", path.display())]
    Invalid { path: PathBuf, reason: String },
}

impl SchemaFileError {
    pub(crate) fn unreadable(path: &Path, error: io::Error) -> SchemaFileError {
        SchemaFileError::Unreadable { path: path.to_owned(), error }
    }

    fn from_read_error(path: &Path, error: io::Error) -> SchemaFileError {
        match error.kind() {
            io::ErrorKind::FileTooLarge => SchemaFileError::invalid(path, error),
            _ => SchemaFileError::unreadable(path, error),
        }
    }

    pub(crate) fn invalid(path: &Path, reason: impl Display) -> SchemaFileError {
        SchemaFileError::Invalid { path: path.to_owned(), reason: reason.to_string() }
    }
}

pub(crate) fn read_schema_bytes(path: &Path) -> Result<Vec<u8>, SchemaFileError> {
    read_file(path, FileSizeLimit::SCHEMA)
        .map_err(|error| SchemaFileError::from_read_error(path, error))
}

/// The text of a file in any usual encoding.
pub(crate) fn read_schema_text(path: &Path) -> Result<String, SchemaFileError> {
    let failed = |error| SchemaFileError::from_read_error(path, error);
    let input = decoding_reader(File::open(path).map_err(failed)?);
    let bytes = read_whole(input, FileSizeLimit::SCHEMA).map_err(failed)?;
    let file = TextFile::from_bytes(bytes);
    Ok(file.map_err(|reason| SchemaFileError::invalid(path, reason))?.text)
}

/// Names for an error, with commas between them.
pub(crate) fn format_choices<'a>(names: impl Iterator<Item = &'a str>) -> String {
    let names: Vec<&str> = names.collect();
    match names.split_at_checked(CHOICES_MAX) {
        Some((first, more @ [_, ..])) => format!("{} and {} more", first.join(", "), more.len()),
        _ => names.join(", "),
    }
}

/// A schema file and those that it needs, by their subjects. Their references can form a cycle.
pub(crate) struct UnorderedFiles {
    /// The subject of the file itself.
    pub root: String,
    pub files: BTreeMap<String, RawSchema>,
}
