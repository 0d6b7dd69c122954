//! Splits a source file into tokens with their positions, without comments and white space.

use crate::limits;
use std::fmt;

/// The smallest unit of the syntax.
#[derive(Debug, Clone, PartialEq)]
pub(in super::super) enum ProtoToken<'a> {
    /// A name or a keyword: any keyword can be a name, too.
    Ident(&'a str),
    /// An integer without its sign.
    Integer(u64),
    /// Any other number, or an integer beyond 64 bits.
    Float(f64),
    /// The value of a string in quotes.
    Text(Vec<u8>),
    /// Anything else.
    Symbol(char),
    /// The end of the file.
    End,
}

/// The text of a token in errors.
impl fmt::Display for ProtoToken<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            ProtoToken::Ident(name) => write!(f, "`{name}`"),
            ProtoToken::Integer(number) => write!(f, "{number}"),
            ProtoToken::Float(number) => write!(f, "{number}"),
            ProtoToken::Text(text) => write!(f, "\"{}\"", text.escape_ascii()),
            ProtoToken::Symbol(ch) => write!(f, "`{ch}`"),
            ProtoToken::End => f.write_str("the end of the file"),
        }
    }
}

/// An error with its line and column, both from 1 on.
pub(super) fn syntax_error(source: &str, at: usize, reason: impl fmt::Display) -> String {
    let before = &source[..at];
    let line = 1 + before.matches('\n').count();
    let column = 1 + before.rsplit('\n').next().unwrap_or_default().chars().count();
    format!("line {line}, column {column}: {reason}")
}

/// Tokens with the positions of their first bytes; the last one is [`ProtoToken::End`].
pub(in super::super) type ProtoTokens<'a> = Vec<(ProtoToken<'a>, usize)>;

/// All tokens, and the first comment that protoc refuses.
///
/// # Errors
/// The first invalid token, with its position.
pub(in super::super) fn tokenize(
    source: &str,
) -> Result<(ProtoTokens<'_>, Option<String>), String> {
    let mut found = Vec::new();
    let mut at = 0;
    let mut violation = None;
    loop {
        at = skip_trivia(source, at, &mut violation)?;
        let rest = &source[at..];
        let Some(first) = rest.chars().next() else {
            found.push((ProtoToken::End, at));
            return Ok((found, violation));
        };

        let is_number = first.is_ascii_digit()
            || (first == '.' && rest[1..].starts_with(|next: char| next.is_ascii_digit()));
        let (token, length) = if first.is_ascii_alphabetic() || first == '_' {
            let length = rest
                .find(|ch: char| !ch.is_ascii_alphanumeric() && ch != '_')
                .unwrap_or(rest.len());
            (ProtoToken::Ident(&rest[..length]), length)
        } else if is_number {
            lex_number(rest).ok_or_else(|| syntax_error(source, at, "this is not a number"))?
        } else if matches!(first, '"' | '\'') {
            let (text, length) = lex_string(rest, first)
                .map_err(|(offset, reason)| syntax_error(source, at + offset, reason))?;
            (ProtoToken::Text(text), length)
        } else {
            (ProtoToken::Symbol(first), first.len_utf8())
        };

        found.push((token, at));
        limits::TOKENS.check(found.len())?;
        at += length;
    }
}

/// The start of the next token, after white space and comments.
fn skip_trivia(
    source: &str,
    mut at: usize,
    violation: &mut Option<String>,
) -> Result<usize, String> {
    loop {
        let rest =
            source[at..].trim_start_matches([' ', '\t', '\r', '\n', '\u{b}', '\u{c}', '\u{feff}']);
        at = source.len() - rest.len();

        at += if rest.starts_with("//") {
            rest.find('\n').unwrap_or(rest.len())
        } else if let Some(comment) = rest.strip_prefix("/*") {
            let length = comment
                .find("*/")
                .ok_or_else(|| syntax_error(source, at, "this comment has no end"))?;
            if violation.is_none() && comment[..length].contains("/*") {
                *violation = Some(syntax_error(source, at, "this comment contains `/*`"));
            }
            length + "/**/".len()
        } else {
            return Ok(at);
        };
    }
}

/// The number at the start of a text, and its length in bytes. `None` if it is invalid.
fn lex_number(rest: &str) -> Option<(ProtoToken<'static>, usize)> {
    let is_exponent =
        |at: usize| matches!(rest.as_bytes()[at - 1], b'e' | b'E') && !rest.starts_with("0x");
    let length = rest
        .char_indices()
        .find(|(at, ch)| {
            let is_part = ch.is_ascii_alphanumeric() || matches!(ch, '.' | '_');
            !(is_part || (matches!(ch, '+' | '-') && *at > 0 && is_exponent(*at)))
        })
        .map_or(rest.len(), |(at, _)| at);
    let text = &rest[..length];

    let hex = text.strip_prefix("0x").or_else(|| text.strip_prefix("0X"));
    let is_octal =
        text.len() > 1 && text.starts_with('0') && text.bytes().all(|digit| digit.is_ascii_digit());
    let integer = match hex {
        Some(digits) => u64::from_str_radix(digits, 16).ok(),
        None if is_octal => u64::from_str_radix(text, 8).ok(),
        None => text.parse().ok(),
    };
    if let Some(integer) = integer {
        return Some((ProtoToken::Integer(integer), length));
    }

    if hex.is_some() || is_octal || text.contains('_') {
        return None;
    }
    // As in C, a float can have the suffix `f`.
    let float = text.strip_suffix(['f', 'F']).unwrap_or(text).parse().ok()?;
    Some((ProtoToken::Float(float), length))
}

/// The value of a string, and its length with quotes; or an error and its position.
fn lex_string(rest: &str, quote: char) -> Result<(Vec<u8>, usize), (usize, &'static str)> {
    const NO_END: &str = "this string has no end in its line";
    let mut text = Vec::new();
    let mut at = 1;
    loop {
        let ch = rest[at..].chars().next().filter(|ch| *ch != '\n').ok_or((0, NO_END))?;
        let begin = at;
        at += ch.len_utf8();
        if ch == quote {
            return Ok((text, at));
        }
        if ch != '\\' {
            text.extend_from_slice(&rest.as_bytes()[begin..at]);
            continue;
        }

        if at == rest.len() {
            return Err((0, NO_END));
        }
        at += lex_escape(&rest[at..], &mut text)
            .ok_or((begin, "there is no such escape sequence"))?;
    }
}

/// Appends the value of an escape sequence to `text`, and returns its length in bytes. `rest`
/// begins after the backslash. `None` if the sequence is invalid.
fn lex_escape(rest: &str, text: &mut Vec<u8>) -> Option<usize> {
    let (byte, length) = match *rest.as_bytes().first()? {
        b'0'..=b'7' => {
            let (code, digits) = lex_digits(rest, 3, 8)?;
            // protoc drops the ninth bit.
            (code.to_le_bytes()[0], digits)
        }
        b'x' | b'X' => {
            let (code, digits) = lex_digits(&rest[1..], 2, 16)?;
            (u8::try_from(code).expect("two digits"), 1 + digits)
        }
        b'u' | b'U' => {
            let (ch, length) = lex_unicode_escape(rest)?;
            text.extend_from_slice(ch.encode_utf8(&mut [0; 4]).as_bytes());
            return Some(length);
        }
        b'a' => (0x07, 1),
        b'b' => (0x08, 1),
        b'f' => (0x0c, 1),
        b'n' => (b'\n', 1),
        b'r' => (b'\r', 1),
        b't' => (b'\t', 1),
        b'v' => (0x0b, 1),
        literal @ (b'?' | b'\\' | b'\'' | b'"') => (literal, 1),
        _ => return None,
    };

    text.push(byte);
    Some(length)
}

/// The character of `u` with four digits or `U` with eight, and the length of that text.
fn lex_unicode_escape(rest: &str) -> Option<(char, usize)> {
    let expected_digits = if rest.starts_with('u') { 4 } else { 8 };
    let (mut code, digits) = lex_digits(&rest[1..], expected_digits, 16)?;
    if digits != expected_digits {
        return None;
    }
    let mut length = 1 + digits;

    // A second escape sequence can complete a surrogate pair of UTF-16.
    let low = rest[length..]
        .strip_prefix("\\u")
        .and_then(|low| u32::from_str_radix(low.get(..4)?, 16).ok());
    if let (0xD800..0xDC00, Some(low @ 0xDC00..0xE000)) = (code, low) {
        code = 0x10000 + ((code - 0xD800) << 10) + (low - 0xDC00);
        length += "\\uDC00".len();
    }
    Some((char::from_u32(code)?, length))
}

/// The value of up to `most` digits at the start of a text, and their count. `None` without any.
fn lex_digits(rest: &str, most: usize, radix: u32) -> Option<(u32, usize)> {
    let count =
        rest.bytes().take(most).take_while(|digit| char::from(*digit).is_digit(radix)).count();
    Some((u32::from_str_radix(&rest[..count], radix).ok()?, count))
}
