//! Decodes text files and pipes from editors, Windows and spreadsheets.
//!
//! Invariants: a byte-order mark selects UTF-8 or UTF-16 and is never part of the text. Bytes
//! without one pass unchanged. A pipe is read only until its first line is complete before the
//! encoding is decided.

use std::io::{self, Read};

/// The encoding of a text.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum UnicodeEncoding {
    /// UTF-8, or bytes of any kind.
    Plain,
    /// UTF-8 with a byte-order mark.
    Utf8Bom,
    /// UTF-16 with a byte-order mark, the low byte first.
    Utf16Little,
    /// UTF-16 with a byte-order mark, the high byte first.
    Utf16Big,
}

/// Every byte-order mark.
const BYTE_ORDER_MARKS: [(&[u8], UnicodeEncoding); 3] = [
    (&[0xEF, 0xBB, 0xBF], UnicodeEncoding::Utf8Bom),
    (&[0xFF, 0xFE], UnicodeEncoding::Utf16Little),
    (&[0xFE, 0xFF], UnicodeEncoding::Utf16Big),
];

/// How much UTF-16 is read at once, in bytes.
const CHUNK: usize = 1 << 14;

/// An input without its byte-order mark, and UTF-16 as UTF-8.
pub struct BomDecodingReader<R> {
    input: R,
    /// `None` until the first bytes are read.
    encoding: Option<UnicodeEncoding>,
    /// Decoded bytes; those from `consumed` on are not returned yet.
    ready: Vec<u8>,
    consumed: usize,
    /// The first bytes of an incomplete UTF-16 character.
    partial: Vec<u8>,
}

impl<R: Read> BomDecodingReader<R> {
    /// A new input, not read yet.
    pub fn new(input: R) -> BomDecodingReader<R> {
        BomDecodingReader {
            input,
            encoding: None,
            ready: Vec::new(),
            consumed: 0,
            partial: Vec::new(),
        }
    }

    /// Its encoding, known after the first read.
    pub fn encoding(&self) -> UnicodeEncoding {
        self.encoding.unwrap_or(UnicodeEncoding::Plain)
    }

    /// Reads byte by byte while a mark is possible: one typed line has to be enough.
    fn detect_encoding(&mut self) -> io::Result<UnicodeEncoding> {
        let mut prefix = Vec::new();
        loop {
            if let Some((_, encoding)) = BYTE_ORDER_MARKS.iter().find(|(mark, _)| *mark == prefix) {
                return Ok(*encoding);
            }

            let mut byte = [0];
            let may_come = BYTE_ORDER_MARKS.iter().any(|(mark, _)| mark.starts_with(&prefix));
            if !may_come || read_some(&mut self.input, &mut byte)? == 0 {
                self.ready = prefix;
                return Ok(UnicodeEncoding::Plain);
            }
            prefix.extend(byte);
        }
    }

    /// Decodes the next chunk of UTF-16; `ready` is empty at the end of the input.
    fn decode_utf16_chunk(&mut self, unit: fn([u8; 2]) -> u16) -> io::Result<()> {
        self.ready.clear();
        self.consumed = 0;

        while self.ready.is_empty() {
            let mut chunk = [0; CHUNK];
            let count = read_some(&mut self.input, &mut chunk)?;
            self.partial.extend(&chunk[..count]);

            // The first half of a surrogate pair waits for the next chunk, as an odd byte does.
            let mut units: Vec<u16> =
                self.partial.chunks_exact(2).map(|pair| unit([pair[0], pair[1]])).collect();
            if count > 0 && units.last().is_some_and(|last| (0xD800..0xDC00).contains(last)) {
                units.pop();
            }
            self.partial.drain(..2 * units.len());

            // The input has ended in the middle of a unit.
            if count == 0 && !self.partial.is_empty() {
                self.partial.clear();
                units.push(
                    u16::try_from(u32::from(char::REPLACEMENT_CHARACTER)).expect("it has 16 bits"),
                );
            }

            let characters =
                char::decode_utf16(units).map(|each| each.unwrap_or(char::REPLACEMENT_CHARACTER));
            self.ready = characters.collect::<String>().into_bytes();
            if count == 0 {
                return Ok(());
            }
        }
        Ok(())
    }
}

fn read_some(input: &mut impl Read, into: &mut [u8]) -> io::Result<usize> {
    loop {
        match input.read(into) {
            Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
            read => return read,
        }
    }
}

impl<R: Read> Read for BomDecodingReader<R> {
    fn read(&mut self, into: &mut [u8]) -> io::Result<usize> {
        let encoding = match self.encoding {
            Some(encoding) => encoding,
            None => {
                let encoding = self.detect_encoding()?;
                self.encoding = Some(encoding);
                encoding
            }
        };

        if self.consumed == self.ready.len() {
            match encoding {
                UnicodeEncoding::Plain | UnicodeEncoding::Utf8Bom => return self.input.read(into),
                UnicodeEncoding::Utf16Little => self.decode_utf16_chunk(u16::from_le_bytes)?,
                UnicodeEncoding::Utf16Big => self.decode_utf16_chunk(u16::from_be_bytes)?,
            }
        }

        let count = into.len().min(self.ready.len() - self.consumed);
        into[..count].copy_from_slice(&self.ready[self.consumed..self.consumed + count]);
        self.consumed += count;
        Ok(count)
    }
}

/// Bytes as UTF-8 text.
///
/// # Errors
/// If they are not UTF-8, with a solution.
pub fn decode_utf8(bytes: &[u8]) -> Result<&str, String> {
    std::str::from_utf8(bytes).map_err(|_| "it is not UTF-8 text: save it as UTF-8".to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns one byte per read, then an error: this detects a reader that reads more than it
    /// needs.
    struct ByteByByteReader<'a>(&'a [u8], bool);

    impl Read for ByteByByteReader<'_> {
        fn read(&mut self, into: &mut [u8]) -> io::Result<usize> {
            if self.0.is_empty() && self.1 {
                return Err(io::Error::other("nobody has typed more"));
            }
            self.0.read(&mut into[..1])
        }
    }

    fn utf16(text: &str, bytes: fn(u16) -> [u8; 2]) -> Vec<u8> {
        text.encode_utf16().flat_map(bytes).collect()
    }

    #[test]
    fn every_encoding_gives_the_same_text() {
        let text = "näme,💡\nx\n";
        for saved in [
            text.as_bytes().to_vec(),
            [&b"\xEF\xBB\xBF"[..], text.as_bytes()].concat(),
            utf16(&format!("\u{FEFF}{text}"), u16::to_le_bytes),
            utf16(&format!("\u{FEFF}{text}"), u16::to_be_bytes),
        ] {
            let mut read = String::new();
            BomDecodingReader::new(ByteByByteReader(&saved, false))
                .read_to_string(&mut read)
                .expect("text");
            assert_eq!(read, text, "{saved:?}");
        }
        let cut = &utf16("\u{FEFF}ab", u16::to_le_bytes)[..5];
        assert_eq!(io::read_to_string(BomDecodingReader::new(cut)).expect("text"), "a\u{FFFD}");
    }

    #[test]
    fn bytes_without_a_mark_pass_as_they_are() {
        for bytes in [&b""[..], b"\xEF", b"\xEF\xBBx", b"\xFF\xFF\x00", b"a\x00b\x00", b"\xE9t\xE9"]
        {
            let mut read = Vec::new();
            BomDecodingReader::new(bytes).read_to_end(&mut read).expect("read");
            assert_eq!(read, bytes);
        }
    }

    #[test]
    fn a_typed_line_is_returned_without_waiting_for_the_next() {
        let mut input = BomDecodingReader::new(ByteByByteReader(b"\n", true));
        assert_eq!(input.read(&mut [0; 8]).expect("what was typed"), 1);
    }
}
