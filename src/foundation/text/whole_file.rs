//! Reads a file or a pipe into memory, up to a limit. `docs/reference/troubleshooting.md` states
//! the limits.
//!
//! Invariant: [`read_whole`] is the only function that reads a user's file or pipe to its end. It
//! counts the bytes that arrive, because pipes and devices have no size.
//!
//! Not here: inputs that are processed piece by piece, such as the records of `produce`, responses
//! over HTTP, and the files of a data folder and of `/proc`.

use crate::decoding_reader;
use std::fs::File;
use std::io::{self, ErrorKind, Read};
use std::path::Path;

/// The maximum size of a kind of input.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct FileSizeLimit {
    /// The kind, as the subject of a sentence.
    kind: &'static str,
    size_mib: usize,
}

impl FileSizeLimit {
    /// The file of `--init`, a lesson, an incident, a plan of faults, or a page of the manual.
    pub const COMMANDS: FileSizeLimit =
        FileSizeLimit { kind: "a lesson, plan or file of commands", size_mib: 64 };
    /// Statements from standard input, or a saved query.
    pub const SQL: FileSizeLimit = FileSizeLimit { kind: "a script of SQL", size_mib: 64 };
    /// The offsets that a group is reset to.
    pub const OFFSETS: FileSizeLimit = FileSizeLimit { kind: "a file of offsets", size_mib: 64 };
    /// A recording of a cluster, compressed.
    pub const RECORDING: FileSizeLimit = FileSizeLimit { kind: "a recording", size_mib: 64 };
    /// A schema as text, or a set of Protobuf descriptors.
    pub const SCHEMA: FileSizeLimit = FileSizeLimit { kind: "a schema file", size_mib: 16 };
    /// The values that `check` writes.
    pub const RECORD_VALUES: FileSizeLimit =
        FileSizeLimit { kind: "a file of values", size_mib: 16 };
    /// Settings, certificates, key stores, passwords and tokens.
    pub const SETTINGS: FileSizeLimit =
        FileSizeLimit { kind: "a file of settings or credentials", size_mib: 16 };
    /// The console's list of finished lessons.
    pub const CONSOLE_STATE: FileSizeLimit =
        FileSizeLimit { kind: "a file of the console's state", size_mib: 16 };

    /// The size of the largest input that is accepted.
    pub const fn bytes(self) -> usize {
        self.size_mib << 20
    }
}

/// Reads an input to its end.
///
/// # Errors
/// The error of the input, or [`ErrorKind::FileTooLarge`] with the limit. The caller adds the name
/// of the input.
pub fn read_whole(input: impl Read, limit: FileSizeLimit) -> io::Result<Vec<u8>> {
    let mut bytes = Vec::new();
    if input.take(limit.bytes() as u64 + 1).read_to_end(&mut bytes)? > limit.bytes() {
        let reason = format!("it is too large: {} has at most {} MiB", limit.kind, limit.size_mib);
        return Err(io::Error::new(ErrorKind::FileTooLarge, reason));
    }
    Ok(bytes)
}

/// Reads an input of text to its end, through a [`decoding_reader`].
///
/// # Errors
/// Those of [`read_whole`], and [`ErrorKind::InvalidData`] for other bytes.
pub fn read_whole_utf8(input: impl Read, limit: FileSizeLimit) -> io::Result<String> {
    String::from_utf8(read_whole(decoding_reader(input), limit)?)
        .map_err(|_| io::Error::new(ErrorKind::InvalidData, "it is not UTF-8 text"))
}

/// [`std::fs::read`] with a limit.
///
/// # Errors
/// Those of [`File::open`] and [`read_whole`].
pub fn read_file(path: &Path, limit: FileSizeLimit) -> io::Result<Vec<u8>> {
    read_whole(File::open(path)?, limit)
}

/// [`read_whole_utf8`] for a file.
///
/// # Errors
/// Those of [`File::open`] and [`read_whole_utf8`].
pub fn read_utf8_file(path: &Path, limit: FileSizeLimit) -> io::Result<String> {
    read_whole_utf8(File::open(path)?, limit)
}

#[cfg(test)]
mod tests {
    use super::*;

    const LIMIT: FileSizeLimit = FileSizeLimit { kind: "a list", size_mib: 1 };

    #[test]
    fn an_input_of_exactly_the_limit_is_read() {
        assert_eq!(read_whole(io::repeat(7).take(1 << 20), LIMIT).expect("it fits").len(), 1 << 20);
    }

    #[test]
    fn an_endless_input_is_refused_one_byte_after_the_limit() {
        let mut input = io::repeat(7).take(u64::MAX);
        let error = read_whole(&mut input, LIMIT).expect_err("it has no end");
        assert_eq!(error.kind(), ErrorKind::FileTooLarge);
        assert_eq!(error.to_string(), "it is too large: a list has at most 1 MiB");
        assert_eq!(u64::MAX - input.limit(), (1 << 20) + 1);
    }

    #[test]
    fn a_byte_order_mark_is_no_part_of_a_text() {
        for saved in [&b"\xEF\xBB\xBFpw"[..], b"\xFF\xFEp\0w\0"] {
            assert_eq!(read_whole_utf8(saved, LIMIT).expect("text"), "pw");
        }
    }
}
