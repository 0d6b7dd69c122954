//! JSON with the original order of fields and all digits of numbers, because the text of a schema
//! is its identity.
//!
//! The values of `serde_json` store numbers with a point or more than 64 bits as floats, and sort
//! fields. Its features `arbitrary_precision` and `preserve_order` would change that for the whole
//! program, so this module has a parser of its own.

use kafkarium_command::decimal::Decimal;
use std::collections::HashSet;
use std::fmt;

/// The most levels of nested lists and objects.
const DEPTH_MAX: usize = 128;

/// A value of JSON.
#[derive(Debug, Clone, PartialEq)]
pub enum Json {
    Null,
    /// `true` or `false`
    Bool(bool),
    Number(Decimal),
    /// A string
    Text(String),
    /// An array
    List(Vec<Json>),
    /// An object: its fields in their order.
    Object(Vec<(String, Json)>),
}

impl Json {
    /// Parses a text. Of repeated fields the last one counts, as in other parsers.
    ///
    /// # Errors
    /// Why it is not JSON, with the position.
    pub fn parse(text: &str) -> Result<Json, String> {
        JsonParser::new(text).parse_document()
    }

    /// The same for a text that may have the comments of Java, as Avro's parser allows.
    ///
    /// # Errors
    /// Why it is not JSON, with the position.
    pub(crate) fn parse_with_comments(text: &str) -> Result<Json, String> {
        JsonParser { allows_comments: true, ..JsonParser::new(text) }.parse_document()
    }

    /// Parses a text that must not lose anything: it keeps repeated fields.
    ///
    /// # Errors
    /// Why it is not JSON, with the position.
    pub(crate) fn parse_with_duplicates(text: &str) -> Result<Json, String> {
        JsonParser { dedups_fields: false, ..JsonParser::new(text) }.parse_document()
    }

    /// The name of a repeated field of an object.
    pub(crate) fn find_duplicate_key(&self) -> Option<&str> {
        let mut seen = HashSet::new();
        self.fields()
            .iter()
            .find_map(|(name, _)| (!seen.insert(name.as_str())).then_some(name.as_str()))
    }

    pub fn from_fields<const N: usize>(fields: [(&str, Json); N]) -> Json {
        Json::Object(fields.into_iter().map(|(name, value)| (name.to_owned(), value)).collect())
    }

    pub fn from_items<T: Into<Json>>(items: impl IntoIterator<Item = T>) -> Json {
        Json::List(items.into_iter().map(Into::into).collect())
    }

    /// An object's field.
    pub fn get(&self, name: &str) -> Option<&Json> {
        self.fields().iter().rev().find_map(|(field, value)| (field == name).then_some(value))
    }

    /// The fields of an object; other values have none.
    pub fn fields(&self) -> &[(String, Json)] {
        if let Json::Object(fields) = self { fields } else { &[] }
    }

    /// The items of a list; other values have none.
    pub fn items(&self) -> &[Json] {
        if let Json::List(items) = self { items } else { &[] }
    }

    /// A string's text.
    pub fn as_str(&self) -> Option<&str> {
        if let Json::Text(text) = self { Some(text) } else { None }
    }

    /// The text in an object's field.
    pub fn get_str(&self, name: &str) -> Option<&str> {
        self.get(name).and_then(Json::as_str)
    }

    pub(crate) fn as_number(&self) -> Option<&Decimal> {
        if let Json::Number(number) = self { Some(number) } else { None }
    }

    /// The value of an integer.
    pub fn as_i64(&self) -> Option<i64> {
        self.as_number().and_then(Decimal::to_i64)
    }

    /// The same with the fields of every object sorted by name.
    #[must_use]
    pub(crate) fn with_sorted_keys(&self) -> Json {
        match self {
            Json::List(items) => Json::List(items.iter().map(Json::with_sorted_keys).collect()),
            Json::Object(fields) => {
                let mut fields: Vec<_> = fields
                    .iter()
                    .map(|(name, value)| (name.clone(), value.with_sorted_keys()))
                    .collect();
                fields.sort_by(|(one, _), (other, _)| one.cmp(other));
                Json::Object(fields)
            }
            other => other.clone(),
        }
    }

    /// Its type, for messages: `a string`.
    pub(crate) fn type_name(&self) -> &'static str {
        match self {
            Json::Null => "null",
            Json::Bool(_) => "a truth value",
            Json::Number(_) => "a number",
            Json::Text(_) => "a string",
            Json::List(_) => "a list",
            Json::Object(_) => "an object",
        }
    }
}

impl From<&str> for Json {
    fn from(text: &str) -> Json {
        Json::Text(text.to_owned())
    }
}

impl From<String> for Json {
    fn from(text: String) -> Json {
        Json::Text(text)
    }
}

impl From<i32> for Json {
    fn from(number: i32) -> Json {
        Json::Number(i64::from(number).into())
    }
}

impl From<bool> for Json {
    fn from(value: bool) -> Json {
        Json::Bool(value)
    }
}

/// Writes a string in quotes.
pub(super) fn write_quoted(text: &str, out: &mut String) {
    out.push('"');
    for ch in text.chars() {
        match ch {
            '"' => out.push_str("\\\""),
            '\\' => out.push_str("\\\\"),
            '\n' => out.push_str("\\n"),
            '\r' => out.push_str("\\r"),
            '\t' => out.push_str("\\t"),
            ch if u32::from(ch) < 0x20 => out.push_str(&format!("\\u{:04x}", u32::from(ch))),
            ch => out.push(ch),
        }
    }
    out.push('"');
}

/// Without white space.
impl fmt::Display for Json {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let quoted = |text: &str| {
            let mut out = String::with_capacity(text.len() + 2);
            write_quoted(text, &mut out);
            out
        };

        match self {
            Json::Null => f.write_str("null"),
            Json::Bool(value) => write!(f, "{value}"),
            Json::Number(number) => write!(f, "{number}"),
            Json::Text(text) => f.write_str(&quoted(text)),
            Json::List(items) => {
                f.write_str("[")?;
                for (index, item) in items.iter().enumerate() {
                    write!(f, "{}{item}", if index > 0 { "," } else { "" })?;
                }
                f.write_str("]")
            }
            Json::Object(fields) => {
                f.write_str("{")?;
                for (index, (name, value)) in fields.iter().enumerate() {
                    write!(f, "{}{}:{value}", if index > 0 { "," } else { "" }, quoted(name))?;
                }
                f.write_str("}")
            }
        }
    }
}

/// Of repeated fields the last one counts, as in other parsers.
fn dedup_fields(mut fields: Vec<(String, Json)>) -> Vec<(String, Json)> {
    let names: HashSet<&str> = fields.iter().map(|(name, _)| name.as_str()).collect();
    if names.len() < fields.len() {
        let mut seen = HashSet::new();
        fields.reverse();
        fields.retain(|(name, _)| seen.insert(name.clone()));
        fields.reverse();
    }
    fields
}

struct JsonParser<'a> {
    text: &'a str,
    at: usize,
    dedups_fields: bool,
    allows_comments: bool,
    depth: usize,
}

type ParseResult<T> = Result<T, &'static str>;

impl JsonParser<'_> {
    fn rest(&self) -> &str {
        &self.text[self.at..]
    }

    fn new(text: &str) -> JsonParser<'_> {
        JsonParser { text, at: 0, dedups_fields: true, allows_comments: false, depth: 0 }
    }

    fn parse_document(mut self) -> Result<Json, String> {
        let value = self.parse_value().and_then(|value| {
            self.skip_whitespace();
            if self.at == self.text.len() { Ok(value) } else { Err("there is more after its end") }
        });

        value.map_err(|reason| {
            let before = &self.text[..self.at];
            let column = before.rsplit('\n').next().unwrap_or_default().chars().count() + 1;
            format!("{reason} at line {} column {column}", before.matches('\n').count() + 1)
        })
    }

    fn skip_whitespace(&mut self) {
        loop {
            self.at =
                self.text.len() - self.rest().trim_start_matches([' ', '\t', '\r', '\n']).len();
            if !self.allows_comments {
                return;
            }

            let Some(length) = self.comment_length() else { return };
            self.at += length;
        }
    }

    /// The length in bytes of the comment that begins here. `None` if there is none, or it has no
    /// end.
    fn comment_length(&self) -> Option<usize> {
        let (opening, rest) = self.rest().split_at_checked(2)?;
        let length = match opening {
            "//" => rest.find(['\n', '\r']).unwrap_or(rest.len()),
            "/*" => rest.find("*/")? + "*/".len(),
            _ => return None,
        };
        Some(opening.len() + length)
    }

    fn consume_char(&mut self, ch: char) -> bool {
        self.skip_whitespace();
        let is_there = self.rest().starts_with(ch);
        if is_there {
            self.at += 1;
        }
        is_there
    }

    /// Parses the next value, whose first character decides its type.
    fn parse_value(&mut self) -> ParseResult<Json> {
        const LITERALS: [(&str, Json); 3] =
            [("null", Json::Null), ("true", Json::Bool(true)), ("false", Json::Bool(false))];

        self.skip_whitespace();
        match self.rest().as_bytes().first() {
            Some(b'{') => self.parse_nested(JsonParser::parse_object),
            Some(b'[') => self.parse_nested(JsonParser::parse_array),
            Some(b'"') => self.parse_string().map(Json::Text),
            Some(b'-' | b'0'..=b'9') => {
                let number = Decimal::parse_prefix(self.rest()).ok_or("invalid number")?;
                self.at += number.as_str().len();
                Ok(Json::Number(number))
            }
            None => Err("a value is missing"),
            Some(_) => {
                let (literal, value) = LITERALS
                    .into_iter()
                    .find(|(literal, _)| self.rest().starts_with(literal))
                    .ok_or("expected value")?;
                self.at += literal.len();
                Ok(value)
            }
        }
    }

    fn parse_nested(&mut self, read: fn(&mut Self) -> ParseResult<Json>) -> ParseResult<Json> {
        self.depth += 1;
        if self.depth > DEPTH_MAX {
            return Err("lists and objects exceed the limit on depth (128 levels)");
        }

        self.at += 1;
        let value = read(self)?;
        self.depth -= 1;
        Ok(value)
    }

    fn parse_array(&mut self) -> ParseResult<Json> {
        let mut items = Vec::new();
        while !self.consume_char(']') {
            if !items.is_empty() && !self.consume_char(',') {
                return Err("expected `,` or `]`");
            }
            items.push(self.parse_value()?);
        }
        Ok(Json::List(items))
    }

    fn parse_object(&mut self) -> ParseResult<Json> {
        let mut fields = Vec::new();
        while !self.consume_char('}') {
            if !fields.is_empty() && !self.consume_char(',') {
                return Err("expected `,` or `}`");
            }

            self.skip_whitespace();
            if !self.rest().starts_with('"') {
                return Err("put the name of a field in double quotes");
            }
            let name = self.parse_string()?;

            if !self.consume_char(':') {
                return Err("expected `:`");
            }
            fields.push((name, self.parse_value()?));
        }

        Ok(Json::Object(if self.dedups_fields { dedup_fields(fields) } else { fields }))
    }

    fn parse_string(&mut self) -> ParseResult<String> {
        self.at += 1;
        let mut text = String::new();
        loop {
            let length = self.rest().find(['"', '\\']).ok_or("this string has no end")?;
            let plain = &self.text[self.at..self.at + length];
            if plain.bytes().any(|byte| byte < 0x20) {
                return Err("a string has a control character that is not escaped");
            }

            text.push_str(plain);
            self.at += length + 1;
            if self.text.as_bytes()[self.at - 1] == b'"' {
                return Ok(text);
            }
            text.push(self.parse_escape()?);
        }
    }

    /// The character of an escape sequence.
    fn parse_escape(&mut self) -> ParseResult<char> {
        let ch = *self.rest().as_bytes().first().ok_or("this string has no end")?;
        // The position of an error has to stay at the boundary of a character.
        if ch.is_ascii() {
            self.at += 1;
        }

        Ok(match ch {
            b'"' | b'\\' | b'/' => char::from(ch),
            b'b' => '\u{8}',
            b'f' => '\u{c}',
            b'n' => '\n',
            b'r' => '\r',
            b't' => '\t',
            b'u' => self.parse_unicode_escape()?,
            _ => return Err("invalid escape"),
        })
    }

    /// The character after `\u`: one code unit of UTF-16, or a surrogate pair in two escapes.
    fn parse_unicode_escape(&mut self) -> ParseResult<char> {
        let first = self.parse_code_unit()?;
        let is_high_surrogate = (0xD800..0xDC00).contains(&first);

        let decoded = if is_high_surrogate && self.rest().starts_with("\\u") {
            self.at += 2;
            char::decode_utf16([first, self.parse_code_unit()?]).next()
        } else {
            char::decode_utf16([first]).next()
        };
        decoded.and_then(Result::ok).ok_or("half of a character")
    }

    fn parse_code_unit(&mut self) -> ParseResult<u16> {
        let digits = self
            .rest()
            .get(..4)
            .filter(|digits| digits.bytes().all(|digit| digit.is_ascii_hexdigit()));
        let unit = digits
            .and_then(|digits| u16::from_str_radix(digits, 16).ok())
            .ok_or("invalid escape")?;
        self.at += 4;
        Ok(unit)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn parsed_json_prints_unchanged() {
        let text = r#"{"z":1,"a":[true,null,-2.5,"é\n\"\\\u0001"],"m":{}}"#;
        let json = Json::parse(text).expect("JSON");
        assert_eq!(json.to_string(), text);
        assert_eq!(
            json.with_sorted_keys().to_string(),
            r#"{"a":[true,null,-2.5,"é\n\"\\\u0001"],"m":{},"z":1}"#
        );
        assert_eq!(
            Json::parse(r#"{"a":1,"b":2,"a":3}"#).expect("JSON").to_string(),
            r#"{"b":2,"a":3}"#
        );
        assert!(Json::parse("{").is_err() && Json::parse("{} x").is_err());
    }

    #[test]
    fn too_deep_a_value_is_refused_with_the_limit() {
        let nested = |depth: usize| Json::parse(&("[".repeat(depth) + &"]".repeat(depth)));
        assert!(nested(DEPTH_MAX).is_ok());
        assert!(
            nested(DEPTH_MAX + 1)
                .is_err_and(|reason| reason.contains(&format!("depth ({DEPTH_MAX} levels)")))
        );
    }
}
