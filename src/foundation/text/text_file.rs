//! [`TextFile`]: a whole file with its encoding and its line endings, so that it can be written
//! back as it was saved.

use crate::UnicodeEncoding;

/// A whole file of text.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TextFile {
    /// Its lines, each ended by `\n` alone.
    pub text: String,
    encoding: UnicodeEncoding,
    /// How its lines end in the file.
    line_ending: &'static str,
}

impl TextFile {
    /// Takes what a `BomDecodingReader` has read.
    ///
    /// # Errors
    /// If it is not UTF-8 text, with the line.
    pub fn from_bytes(bytes: Vec<u8>, encoding: UnicodeEncoding) -> Result<TextFile, String> {
        let text = String::from_utf8(bytes).map_err(|error| {
            let before = &error.as_bytes()[..error.utf8_error().valid_up_to()];
            let line = 1 + before.iter().filter(|byte| **byte == b'\n').count();
            format!("line {line} is not UTF-8 text: save the file as UTF-8")
        })?;

        let line_ending = match text.find(['\r', '\n']).map(|at| &text[at..]) {
            Some(rest) if rest.starts_with("\r\n") => "\r\n",
            // Classic Mac OS ended lines like this, and some programs still do.
            Some(rest) if rest.starts_with('\r') && !text.contains('\n') => "\r",
            _ => "\n",
        };
        let text =
            if line_ending == "\r" { text.replace('\r', "\n") } else { text.replace("\r\n", "\n") };
        Ok(TextFile { text, encoding, line_ending })
    }

    /// Encodes a text with the encoding and the line endings of this file.
    pub fn encode_text(&self, text: &str) -> Vec<u8> {
        let text = text.replace('\n', self.line_ending);
        let marked = || format!("\u{FEFF}{text}");
        match self.encoding {
            UnicodeEncoding::Plain => text.into_bytes(),
            UnicodeEncoding::Utf8Bom => marked().into_bytes(),
            UnicodeEncoding::Utf16Little => {
                marked().encode_utf16().flat_map(u16::to_le_bytes).collect()
            }
            UnicodeEncoding::Utf16Big => {
                marked().encode_utf16().flat_map(u16::to_be_bytes).collect()
            }
        }
    }
}
