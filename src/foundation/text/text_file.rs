//! [`TextFile`]: a whole file with its line endings, which it keeps when it is written back.

/// A whole file of text.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TextFile {
    /// Its lines, each ended by `\n` alone.
    pub text: String,
    /// How its lines end in the file.
    line_ending: &'static str,
}

impl TextFile {
    /// Takes what a `decoding_reader` has read.
    ///
    /// # Errors
    /// If it is not UTF-8 text, with the line.
    pub fn from_bytes(bytes: Vec<u8>) -> Result<TextFile, String> {
        let text = String::from_utf8(bytes).map_err(|error| {
            let before = &error.as_bytes()[..error.utf8_error().valid_up_to()];
            let line = 1 + before.iter().filter(|byte| **byte == b'\n').count();
            format!("line {line} is not UTF-8 text: save the file as UTF-8")
        })?;
        Ok(TextFile::new(&text))
    }

    /// Takes a text with the line endings of any system.
    pub fn new(text: &str) -> TextFile {
        let line_ending = match text.find(['\r', '\n']).map(|at| &text[at..]) {
            Some(rest) if rest.starts_with("\r\n") => "\r\n",
            // Classic Mac OS ended lines like this, and some programs still do.
            Some(rest) if rest.starts_with('\r') && !text.contains('\n') => "\r",
            _ => "\n",
        };
        let text =
            if line_ending == "\r" { text.replace('\r', "\n") } else { text.replace("\r\n", "\n") };
        TextFile { text, line_ending }
    }

    /// Encodes a text as UTF-8, with the line endings of this file.
    pub fn encode_text(&self, text: &str) -> Vec<u8> {
        text.replace('\n', self.line_ending).into_bytes()
    }
}
