//! Keeps text of clients from acting as a command: on a terminal, and in a spreadsheet.
//!
//! Invariants: all output but that of the console and of `kit` goes through [`sanitized_stdout`],
//! [`sanitized_stderr`] or [`escape_controls`] (`tests/slow/tidy.rs` checks it). A terminal gets no
//! control character but line feed and tab from them. Pipes and files get the bytes unchanged.
//!
//! Not here: the screens of the console, whose buffer drops control characters.

use std::fmt::Write as _;
use std::io::{self, IsTerminal, Stderr, Stdout, Write};
use std::sync::LazyLock;

/// A standard stream that escapes control characters if it is a terminal. Each write has to end
/// with a whole character.
#[derive(Debug)]
pub struct TerminalSanitizingWriter<W> {
    stream: W,
    is_terminal: bool,
}

/// Standard output.
pub fn sanitized_stdout() -> TerminalSanitizingWriter<Stdout> {
    static IS_TERMINAL: LazyLock<bool> = LazyLock::new(|| io::stdout().is_terminal());
    TerminalSanitizingWriter { stream: io::stdout(), is_terminal: *IS_TERMINAL }
}

/// Standard error.
pub fn sanitized_stderr() -> TerminalSanitizingWriter<Stderr> {
    TerminalSanitizingWriter { stream: io::stderr(), is_terminal: io::stderr().is_terminal() }
}

impl<W> TerminalSanitizingWriter<W> {
    /// The stream, to wait until it takes output.
    pub fn get_ref(&self) -> &W {
        &self.stream
    }
}

impl<W: Write> Write for TerminalSanitizingWriter<W> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        if !self.is_terminal {
            return self.stream.write(bytes);
        }
        self.stream.write_all(escape_controls(bytes).as_bytes()).map(|()| bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        self.stream.flush()
    }
}

/// Whether a terminal interprets a character: C0 except line feed and tab, DEL, C1, and Unicode's
/// `Bidi_Control`.
pub fn is_control(character: char) -> bool {
    match character {
        '\n' | '\t' => false,
        '\u{61c}' | '\u{200e}' | '\u{200f}' | '\u{202a}'..='\u{202e}' | '\u{2066}'..='\u{2069}' => {
            true
        }
        _ => character.is_control(),
    }
}

/// Escapes control characters as JSON does (`\u001b`), so that JSON keeps its meaning. Invalid
/// UTF-8 becomes `\xff`.
pub fn escape_controls(bytes: &[u8]) -> String {
    let mut text = String::with_capacity(bytes.len());
    for chunk in bytes.utf8_chunks() {
        for character in chunk.valid().chars() {
            match character {
                '\r' => text.push_str("\\r"),
                _ if is_control(character) => {
                    write!(text, "\\u{:04x}", u32::from(character))
                        .expect("a string takes everything");
                }
                _ => text.push(character),
            }
        }
        for byte in chunk.invalid() {
            write!(text, "\\x{byte:02x}").expect("a string takes everything");
        }
    }
    text
}

/// Whether a spreadsheet would run the text of a CSV cell: it begins with `=` or `@`, or with `+`
/// or `-` and contains a letter. Numbers such as `-1e5` and phone numbers are no formulas.
pub fn is_csv_formula(cell: &[u8]) -> bool {
    // Spreadsheets skip tabs and line breaks before a formula.
    let start =
        cell.iter().position(|byte| !matches!(byte, b'\t' | b'\r' | b'\n')).unwrap_or(cell.len());
    match cell.get(start) {
        Some(b'=' | b'@') => true,
        Some(b'+' | b'-') => {
            let text = String::from_utf8_lossy(&cell[start..]);
            text.contains(char::is_alphabetic) && !text.parse::<f64>().is_ok_and(f64::is_finite)
        }
        _ => false,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn written(is_terminal: bool, bytes: &[u8]) -> Vec<u8> {
        let mut out = TerminalSanitizingWriter { stream: Vec::new(), is_terminal };
        out.write_all(bytes).expect("a vector takes everything");
        out.stream
    }

    #[test]
    fn a_terminal_gets_controls_as_text_and_a_pipe_gets_the_bytes() {
        let bytes = ["\x1b]0;title\x07\r\x7f\u{9b}\u{202e}\u{2066}\té👩‍🔬\n".as_bytes(), b"\x9b\xc2"]
            .concat();
        let escaped = "\\u001b]0;title\\u0007\\r\\u007f\\u009b\\u202e\\u2066\té👩‍🔬\n\\x9b\\xc2";
        assert_eq!(written(true, &bytes), escaped.as_bytes());
        assert_eq!(written(false, &bytes), bytes);
    }

    #[test]
    fn escaped_json_has_the_same_value() {
        let value = serde_json::json!({"\u{9b}": "\x1b\x7f\\\u{202e}"});
        let escaped = written(true, value.to_string().as_bytes());
        assert!(escaped.is_ascii());
        assert_eq!(serde_json::from_slice::<serde_json::Value>(&escaped).expect("JSON"), value);
    }

    #[test]
    fn formulas_differ_from_numbers_and_phone_numbers() {
        for cell in
            ["=1+1", "@SUM(A1)", "+A1", "-2+cmd|' /C calc'!A0", "\t=1", "\r@x", "-inf", "+é"]
        {
            assert!(is_csv_formula(cell.as_bytes()), "{cell}");
        }
        for cell in ["", "\t", "-", "-5", "-1.5E-7", "+49 (30) 123-456", "a=b", "me@example.org"] {
            assert!(!is_csv_formula(cell.as_bytes()), "{cell}");
        }
    }
}
