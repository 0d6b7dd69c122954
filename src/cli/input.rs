//! Reads text files. Asks for confirmations.
//!
//! Not here: encodings (`kafkarium_text`) and the meaning of the text.

use super::exit::{CliError, ExitStatus};
pub use kafkarium_text::{BomDecodingReader, decode_utf8};

use kafkarium_text::{TextFile, escape};
use std::fs::File;
use std::io::{self, Read, Write};
use std::path::Path;

/// Opens a file to be read.
///
/// # Errors
/// If it is not there, or cannot be read.
pub fn open(path: &Path) -> Result<File, CliError> {
    File::open(path).map_err(|error| {
        let exit = if error.kind() == io::ErrorKind::NotFound { ExitStatus::NoInput } else { ExitStatus::Io };
        CliError::at_path(exit, path, error)
    })
}

/// Prints a question to standard error, and returns whether the answer on standard input is `yes`.
///
/// # Errors
/// If one of the streams fails.
pub fn confirm(question: &str) -> io::Result<bool> {
    escape::sanitized_stderr().write_all(question.as_bytes())?;
    let mut answer = String::new();
    io::stdin().read_line(&mut answer)?;
    Ok(answer.trim() == "yes")
}

/// Reads a whole file of text.
///
/// # Errors
/// If there is none, or it holds no text: then with the line.
pub fn read_text_file(path: &Path) -> Result<TextFile, CliError> {
    let mut input = BomDecodingReader::new(open(path)?);
    let mut bytes = Vec::new();
    let failed = |exit, reason: String| CliError::at_path(exit, path, reason);
    input.read_to_end(&mut bytes).map_err(|error| failed(ExitStatus::Io, error.to_string()))?;
    TextFile::from_bytes(bytes, input.encoding()).map_err(|reason| failed(ExitStatus::Usage, reason))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn utf16(text: &str, bytes: fn(u16) -> [u8; 2]) -> Vec<u8> {
        text.encode_utf16().flat_map(bytes).collect()
    }

    #[test]
    fn a_file_is_saved_as_it_was() {
        let folder = tempfile::tempdir().expect("a temporary folder");
        let path = folder.path().join("page");
        for saved in [
            b"a\nb\n".to_vec(),
            b"a\r\nb\r\n".to_vec(),
            b"a\rb\r".to_vec(),
            b"\xEF\xBB\xBFa\r\nb\r\n".to_vec(),
            utf16("\u{FEFF}a\r\nb\r\n", u16::to_le_bytes),
        ] {
            std::fs::write(&path, &saved).expect("written");
            let file = read_text_file(&path).unwrap_or_else(|failure| panic!("{}", failure.reason));
            assert_eq!((file.text.as_str(), file.encode_text("a\nb\n")), ("a\nb\n", saved));
        }
        std::fs::write(&path, b"caf\xC3\xA9\ncaf\xE9\n").expect("written");
        let failure = read_text_file(&path).expect_err("half of it is Latin-1");
        assert!(failure.reason.ends_with("page: line 2 is not UTF-8 text: save the file as UTF-8"), "{failure:?}");
        assert_eq!(
            read_text_file(&folder.path().join("none")).map_err(|failure| failure.status),
            Err(ExitStatus::NoInput)
        );
    }
}
