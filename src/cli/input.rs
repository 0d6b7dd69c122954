//! Reads text files, and writes them back in their original encoding. Asks for confirmations.
//!
//! Not here: encodings (`kafkarium_text`) and the meaning of the text.

use super::exit::{CliError, ExitStatus};
pub use kafkarium_text::{BomDecodingReader, decode_utf8};

use kafkarium_text::{UnicodeEncoding, escape};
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

/// A whole file of text.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct InputTextFile {
    /// Its lines, each ended by `\n` alone.
    pub text: String,
    encoding: UnicodeEncoding,
    /// How its lines end in the file.
    line_ending: &'static str,
}

impl InputTextFile {
    /// Reads a file.
    ///
    /// # Errors
    /// If there is none, or it holds no text: then with the line.
    pub fn read(path: &Path) -> Result<InputTextFile, CliError> {
        let mut input = BomDecodingReader::new(open(path)?);
        let mut bytes = Vec::new();
        let failed = |exit, reason: String| CliError::at_path(exit, path, reason);
        input.read_to_end(&mut bytes).map_err(|error| failed(ExitStatus::Io, error.to_string()))?;
        InputTextFile::from_bytes(bytes, input.encoding()).map_err(|reason| failed(ExitStatus::Usage, reason))
    }

    fn from_bytes(bytes: Vec<u8>, encoding: UnicodeEncoding) -> Result<InputTextFile, String> {
        let text = String::from_utf8(bytes).map_err(|error| {
            let before = &error.as_bytes()[..error.utf8_error().valid_up_to()];
            let line = 1 + before.iter().filter(|byte| **byte == b'\n').count();
            format!("line {line} is not UTF-8 text: save the file as UTF-8")
        })?;
        let line_ending = match text.find(['\r', '\n']).map(|at| &text[at..]) {
            Some(rest) if rest.starts_with("\r\n") => "\r\n",
            // Macs of the last century, and programs that remember them.
            Some(rest) if rest.starts_with('\r') && !text.contains('\n') => "\r",
            _ => "\n",
        };
        let text = if line_ending == "\r" { text.replace('\r', "\n") } else { text.replace("\r\n", "\n") };
        Ok(InputTextFile { text, encoding, line_ending })
    }

    /// Encodes a text with the encoding and the line endings of this file.
    pub fn encode_text(&self, text: &str) -> Vec<u8> {
        let text = text.replace('\n', self.line_ending);
        let marked = || format!("\u{FEFF}{text}");
        match self.encoding {
            UnicodeEncoding::Plain => text.into_bytes(),
            UnicodeEncoding::Utf8Bom => marked().into_bytes(),
            UnicodeEncoding::Utf16Little => marked().encode_utf16().flat_map(u16::to_le_bytes).collect(),
            UnicodeEncoding::Utf16Big => marked().encode_utf16().flat_map(u16::to_be_bytes).collect(),
        }
    }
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
            let file = InputTextFile::read(&path).unwrap_or_else(|failure| panic!("{}", failure.reason));
            assert_eq!((file.text.as_str(), file.encode_text("a\nb\n")), ("a\nb\n", saved));
        }
        std::fs::write(&path, b"caf\xC3\xA9\ncaf\xE9\n").expect("written");
        let failure = InputTextFile::read(&path).expect_err("half of it is Latin-1");
        assert!(failure.reason.ends_with("page: line 2 is not UTF-8 text: save the file as UTF-8"), "{failure:?}");
        assert_eq!(
            InputTextFile::read(&folder.path().join("none")).map_err(|failure| failure.status),
            Err(ExitStatus::NoInput)
        );
    }
}
