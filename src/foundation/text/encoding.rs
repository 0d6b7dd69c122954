//! Decodes text files and pipes from editors, Windows and spreadsheets.
//!
//! Invariants: a byte-order mark selects UTF-8 or UTF-16 and is never part of the text. Bytes
//! without one pass unchanged.
//!
//! The page in a browser must not use these readers: they bring the tables of all encodings, for
//! which its budget has no room.

use encoding_rs_io::{DecodeReaderBytes, DecodeReaderBytesBuilder};
use std::io::{self, BufRead, BufReader, Read};

/// The result of [`decoding_reader`].
pub type DecodingReader<R> = DecodeReaderBytes<R, Vec<u8>>;

/// An input without its byte-order mark, and UTF-16 as UTF-8. Its first read waits for three bytes.
pub fn decoding_reader<R: Read>(input: R) -> DecodingReader<R> {
    DecodeReaderBytesBuilder::new().utf8_passthru(true).strip_bom(true).build(input)
}

/// A [`decoding_reader`] for lines that arrive one by one, of which the first may have less than
/// three bytes. No mark begins with ASCII, so such an input does not pass through that reader.
pub struct DecodingLineReader<R> {
    /// The input, until its first byte has arrived.
    unread: Option<BufReader<R>>,
    decoded: Box<dyn Read + Send>,
}

impl<R: Read> DecodingLineReader<R> {
    /// A new input, not read yet.
    pub fn new(input: R) -> DecodingLineReader<R> {
        DecodingLineReader { unread: Some(BufReader::new(input)), decoded: Box::new(io::empty()) }
    }
}

impl<R: Read + Send + 'static> Read for DecodingLineReader<R> {
    fn read(&mut self, into: &mut [u8]) -> io::Result<usize> {
        if let Some(input) = &mut self.unread {
            let Some(&first) = input.fill_buf()?.first() else { return Ok(0) };
            let input = self.unread.take().expect("it was just read");
            self.decoded =
                if first.is_ascii() { Box::new(input) } else { Box::new(decoding_reader(input)) };
        }
        self.decoded.read(into)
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

    /// A terminal or pipe on which a read would block.
    struct BlockedInput;

    impl Read for BlockedInput {
        fn read(&mut self, _: &mut [u8]) -> io::Result<usize> {
            Err(io::ErrorKind::WouldBlock.into())
        }
    }

    fn utf16(text: &str, bytes: fn(u16) -> [u8; 2]) -> Vec<u8> {
        text.encode_utf16().flat_map(bytes).collect()
    }

    /// Checks both readers, wherever the first read of the input ends.
    fn assert_decoded(saved: &[u8], expected: &[u8]) {
        for at in 0..=saved.len() {
            let part = |bytes: &[u8]| io::Cursor::new(bytes.to_vec());
            let input = || part(&saved[..at]).chain(part(&saved[at..]));
            let readers: [&mut dyn Read; 2] =
                [&mut decoding_reader(input()), &mut DecodingLineReader::new(input())];
            for reader in readers {
                let mut read = Vec::new();
                reader.read_to_end(&mut read).expect("read");
                assert_eq!(read, expected, "{saved:?}, divided at {at}");
            }
        }
    }

    #[test]
    fn every_encoding_gives_the_same_text() {
        for text in ["näme,💡\r\nx\n", "a", ""] {
            let marked = format!("\u{FEFF}{text}");
            assert_decoded(text.as_bytes(), text.as_bytes());
            assert_decoded(marked.as_bytes(), text.as_bytes());
            assert_decoded(&utf16(&marked, u16::to_le_bytes), text.as_bytes());
            assert_decoded(&utf16(&marked, u16::to_be_bytes), text.as_bytes());
        }
        assert_decoded(&utf16("\u{FEFF}ab", u16::to_le_bytes)[..5], "a\u{FFFD}".as_bytes());
    }

    #[test]
    fn bytes_that_are_not_utf8_pass_as_they_are() {
        for bytes in [&b"\xEF"[..], b"\xEF\xBBx", b"\xFF\xFF\x00", b"a\x00b\x00", b"\xE9t\xE9"] {
            assert_decoded(bytes, bytes);
            assert_decoded(&[b"\xEF\xBB\xBF", bytes].concat(), bytes);
        }
    }

    #[test]
    fn a_typed_line_is_returned_without_waiting_for_the_next() {
        for typed in ["\n", "q\n", "ä\n"] {
            let input = DecodingLineReader::new(typed.as_bytes().chain(BlockedInput));
            let mut line = String::new();
            BufReader::new(input).read_line(&mut line).expect("what was typed");
            assert_eq!(line, typed);
        }
    }
}
