//! Parses client configurations of Java (`client.properties`), or of librdkafka and kcat.
//!
//! Both have lines of `KEY=VALUE`, and comments after `#`. In Java's format a backslash escapes a
//! character or continues the line, and `:` or a space can replace `=` (`java.util.Properties`). In
//! librdkafka's format a backslash is a normal character. The keys determine the format.
//!
//! Invariants: unknown values are kept. A line that is no setting is an error with its number.
//!
//! Not here: the meaning of the keys.

use super::keys;
use encoding_rs::mem::decode_latin1;
use kafkarium_text::{FileSizeLimit, decoding_reader, read_whole};
use std::io::{self, Read};

/// A setting and its line.
#[derive(Clone, PartialEq, Eq)]
pub struct ClientPropertiesEntry {
    /// Its name.
    pub key: String,
    /// What it is set to.
    pub value: String,
    /// The line that it begins in, from 1.
    pub line: usize,
}

impl std::fmt::Debug for ClientPropertiesEntry {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        // The value may be a password.
        f.debug_struct("Setting")
            .field("key", &self.key)
            .field("line", &self.line)
            .finish_non_exhaustive()
    }
}

/// The text of a file: UTF-8, UTF-16 with a byte-order mark, or else Latin-1, as Java reads its
/// own.
///
/// # Errors
/// Those of [`read_whole`].
pub(crate) fn read_text(input: impl Read) -> io::Result<String> {
    let bytes = read_whole(decoding_reader(input), FileSizeLimit::SETTINGS)?;
    Ok(String::from_utf8(bytes).unwrap_or_else(|error| decode_latin1(error.as_bytes()).into()))
}

/// The settings in a text, in their order.
///
/// # Errors
/// The first invalid line.
pub(crate) fn parse(text: &str) -> Result<Vec<ClientPropertiesEntry>, String> {
    // Java also ends a line at a carriage return without a line feed.
    let text = &text.replace("\r\n", "\n").replace('\r', "\n");
    let plain = parse_librdkafka(text);
    let has =
        |keys: &[&str]| plain.iter().flatten().any(|setting| keys.contains(&setting.key.as_str()));
    if has(keys::LIBRDKAFKA_ONLY) && !has(keys::JAVA_ONLY) {
        plain.into_iter().collect()
    } else {
        parse_java(text)
    }
}

fn invalid_line_error(line: usize) -> String {
    // The line itself may contain a password.
    format!("line {line} is not a setting: write KEY=VALUE")
}

/// Reads lines without escapes.
fn parse_librdkafka(text: &str) -> Vec<Result<ClientPropertiesEntry, String>> {
    let lines = (1..).zip(text.lines()).map(|(number, line)| (number, line.trim()));
    let settings = lines.filter(|(_, line)| !line.is_empty() && !line.starts_with(['#', '!', ';']));
    settings
        .map(|(line, text)| {
            let (key, value) = text.split_once('=').ok_or_else(|| invalid_line_error(line))?;
            Ok(ClientPropertiesEntry {
                key: key.trim_end().to_owned(),
                value: value.trim_start().to_owned(),
                line,
            })
        })
        .collect()
}

/// Whether a line continues in the next: an odd number of backslashes at its end.
fn has_line_continuation(line: &str) -> bool {
    line.bytes().rev().take_while(|byte| *byte == b'\\').count() % 2 == 1
}

fn parse_java(text: &str) -> Result<Vec<ClientPropertiesEntry>, String> {
    let mut settings = Vec::new();
    let mut lines = (1..).zip(text.lines());
    while let Some((number, line)) = lines.next() {
        let mut logical_line = line.trim_start().to_owned();
        if logical_line.is_empty() || logical_line.starts_with(['#', '!']) {
            continue;
        }

        while has_line_continuation(&logical_line) {
            logical_line.pop();
            let Some((_, next)) = lines.next() else { break };
            logical_line.push_str(next.trim_start());
        }

        let (key, value) = split_key_value(&logical_line);
        let key = unescape(key, number)?;
        let value = unescape(value, number)?;
        if key.is_empty() || (value.is_empty() && !logical_line.contains(['=', ':'])) {
            return Err(invalid_line_error(number));
        }
        settings.push(ClientPropertiesEntry { key, value, line: number });
    }
    Ok(settings)
}

/// The value that Java reads if this text is written after a key. `None` if it has an invalid `\u`
/// escape.
pub fn unescape_property_value(text: &str) -> Option<String> {
    let lines = text
        .lines()
        .map(|line| if has_line_continuation(line) { &line[..line.len() - 1] } else { line });
    unescape(&lines.collect::<Vec<_>>().join("\n"), 1).ok()
}

/// Key and value of a line in Java's format, separated by the first `=`, `:` or blank that is not
/// escaped.
fn split_key_value(line: &str) -> (&str, &str) {
    let mut is_escaped = false;
    let end = line.find(|character: char| {
        let ends = !is_escaped && (matches!(character, '=' | ':') || character.is_whitespace());
        is_escaped = character == '\\' && !is_escaped;
        ends
    });
    let Some(end) = end else { return (line, "") };
    let rest = line[end..].trim_start();
    (&line[..end], rest.strip_prefix(['=', ':']).unwrap_or(rest).trim_start())
}

/// Resolves the backslash escapes of Java's properties. `line` is for the error message.
fn unescape(text: &str, line: usize) -> Result<String, String> {
    let mut result = String::with_capacity(text.len());
    let mut units = Vec::new();
    let mut characters = text.chars();
    while let Some(character) = characters.next() {
        if character != '\\' {
            result.push(character);
            continue;
        }

        match characters.next() {
            Some('t') => result.push('\t'),
            Some('n') => result.push('\n'),
            Some('r') => result.push('\r'),
            Some('f') => result.push('\u{c}'),
            Some('u') => {
                let digits: String = characters.by_ref().take(4).collect();
                let unit = match u16::from_str_radix(&digits, 16) {
                    Ok(unit) if digits.len() == 4 => unit,
                    _ => return Err(format!("line {line}: \\u needs four hexadecimal digits")),
                };
                units.push(unit);
                // Characters beyond 16 bits are two of these in a row.
                if !characters.as_str().starts_with("\\u") {
                    result.push_str(&String::from_utf16_lossy(&units));
                    units.clear();
                }
            }
            Some(other) => result.push(other),
            None => {}
        }
    }
    Ok(result)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn pairs(text: &str) -> Vec<(String, String, usize)> {
        let settings = parse(text).unwrap_or_else(|reason| panic!("{reason}"));
        settings.into_iter().map(|setting| (setting.key, setting.value, setting.line)).collect()
    }

    #[test]
    fn a_file_of_java_is_read_as_java_reads_it() {
        let text = "# Ada's\r\n! old\r\n\r\n  security.protocol : SASL_SSL\r\nsasl.mechanism PLAIN\r\n\
                    sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required \\\r\n    \
                    username=\"a\\\\b\" \\\r\n    password=\"\\u00e4\\=\";\r\nssl.endpoint.identification.algorithm=\r\n";
        let jaas = "org.apache.kafka.common.security.plain.PlainLoginModule required username=\"a\\b\" password=\"ä=\";";
        assert_eq!(
            pairs(text),
            [
                ("security.protocol".to_owned(), "SASL_SSL".to_owned(), 4),
                ("sasl.mechanism".to_owned(), "PLAIN".to_owned(), 5),
                ("sasl.jaas.config".to_owned(), jaas.to_owned(), 6),
                ("ssl.endpoint.identification.algorithm".to_owned(), String::new(), 9),
            ]
        );
    }

    #[test]
    fn a_backslash_is_literal_in_a_librdkafka_file() {
        let text = "metadata.broker.list = broker:9093\n#sasl.password=old\nsasl.password=a\\tb:c=d\\\nssl.ca.location=C:\\ca.pem";
        assert_eq!(
            pairs(text),
            [
                ("metadata.broker.list".to_owned(), "broker:9093".to_owned(), 1),
                ("sasl.password".to_owned(), "a\\tb:c=d\\".to_owned(), 3),
                ("ssl.ca.location".to_owned(), "C:\\ca.pem".to_owned(), 4),
            ]
        );
    }

    #[test]
    fn encodings_and_line_endings_of_every_system_are_read() {
        let utf16: Vec<u8> = [0xFF, 0xFE]
            .into_iter()
            .chain("a=ä".encode_utf16().flat_map(u16::to_le_bytes))
            .collect();
        for bytes in [b"\xEF\xBB\xBFa=\xC3\xA4".as_slice(), b"a=\xE4", &utf16] {
            assert_eq!(read_text(bytes).expect("text"), "a=ä", "{bytes:?}");
        }
    }

    #[test]
    fn an_invalid_line_is_reported_by_its_number_alone() {
        assert_eq!(
            parse("a=b\n\nhunter2"),
            Err("line 3 is not a setting: write KEY=VALUE".to_owned())
        );
        assert_eq!(
            parse("sasl.password=x\nhunter2"),
            Err("line 2 is not a setting: write KEY=VALUE".to_owned())
        );
        assert_eq!(parse("a=\\u12"), Err("line 1: \\u needs four hexadecimal digits".to_owned()));
        assert!(!format!("{:?}", parse("a=hunter2")).contains("hunter2"));
    }
}
