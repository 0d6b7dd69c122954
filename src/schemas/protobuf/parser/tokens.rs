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
            if comment[..length].contains("/*") {
                violation
                    .get_or_insert_with(|| syntax_error(source, at, "this comment contains `/*`"));
            }
            length + 4
        } else {
            return Ok(at);
        };
    }
}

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
    // Rust also parses words such as `inf`, and C allows a suffix `f`.
    let is_decimal = hex.is_none() && !is_octal && !text.contains('_');
    let float =
        text.strip_suffix(['f', 'F']).unwrap_or(text).parse().ok().filter(|_| is_decimal)?;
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
        let escaped = rest[at..].chars().next().ok_or((0, NO_END))?;
        let unknown = (begin, "there is no such escape sequence");
        // Reads up to `most` digits of a number system.
        let mut code = |skipped: usize, most: usize, radix: u32| {
            let digits = &rest[at + skipped..];
            let length = digits
                .bytes()
                .take(most)
                .take_while(|digit| char::from(*digit).is_digit(radix))
                .count();
            at += skipped + length;
            u32::from_str_radix(&digits[..length], radix)
                .map(|code| (code, length))
                .map_err(|_| unknown)
        };
        match escaped {
            // protoc drops the ninth bit.
            '0'..='7' => text.push(code(0, 3, 8)?.0.to_le_bytes()[0]),
            'x' | 'X' => text.push(u8::try_from(code(1, 2, 16)?.0).expect("two digits")),
            'u' | 'U' => {
                let most = if escaped == 'u' { 4 } else { 8 };
                let ch = code(1, most, 16).ok().filter(|(_, length)| *length == most);
                let mut code = ch.ok_or(unknown)?.0;
                // A pair of UTF-16.
                let low = rest[at..]
                    .strip_prefix("\\u")
                    .and_then(|low| u32::from_str_radix(low.get(..4)?, 16).ok());
                if let (0xD800..0xDC00, Some(low @ 0xDC00..0xE000)) = (code, low) {
                    code = 0x10000 + ((code - 0xD800) << 10) + (low - 0xDC00);
                    at += 6;
                }
                let ch = char::from_u32(code).ok_or(unknown)?;
                text.extend_from_slice(ch.encode_utf8(&mut [0; 4]).as_bytes());
            }
            other => {
                const PLAIN: [(char, u8); 11] = [
                    ('a', 7),
                    ('b', 8),
                    ('f', 12),
                    ('n', b'\n'),
                    ('r', b'\r'),
                    ('t', b'\t'),
                    ('v', 11),
                    ('?', b'?'),
                    ('\\', b'\\'),
                    ('\'', b'\''),
                    ('"', b'"'),
                ];
                let plain = PLAIN.iter().find(|(name, _)| *name == other).ok_or(unknown)?;
                text.push(plain.1);
                at += 1;
            }
        }
    }
}
