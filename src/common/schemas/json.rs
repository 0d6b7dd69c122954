//! JSON with the original order of fields and all digits of numbers, because the text of a schema is its identity.
//!
//! The values of `serde_json` store numbers with a point or more than 64 bits as floats.

use crate::common::language::number::Number;
use crate::sorted::Sorting;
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
    Number(Number),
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
        Json::read(text, true)
    }

    /// Parses a text that must not lose anything: it keeps repeated fields.
    ///
    /// # Errors
    /// Why it is not JSON, with the position.
    pub fn parse_all(text: &str) -> Result<Json, String> {
        Json::read(text, false)
    }

    fn read(text: &str, is_once: bool) -> Result<Json, String> {
        let mut parser = Parser { text, at: 0, is_once, depth: 0 };
        let value = parser.value();
        let value = value.and_then(|value| {
            parser.skip_blanks();
            if parser.at == text.len() { Ok(value) } else { Err("there is more after its end") }
        });
        value.map_err(|why| {
            let before = &text[..parser.at];
            let column = before.rsplit('\n').next().unwrap_or_default().chars().count() + 1;
            format!("{why} at line {} column {column}", before.matches('\n').count() + 1)
        })
    }

    /// The name of a repeated field of an object.
    pub fn twice(&self) -> Option<&str> {
        let mut seen = HashSet::new();
        self.fields().iter().find_map(|(name, _)| (!seen.insert(name.as_str())).then_some(name.as_str()))
    }

    pub fn object<const N: usize>(fields: [(&str, Json); N]) -> Json {
        Json::Object(fields.into_iter().map(|(name, value)| (name.to_owned(), value)).collect())
    }

    pub fn list<T: Into<Json>>(items: impl IntoIterator<Item = T>) -> Json {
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
    pub fn text(&self) -> Option<&str> {
        if let Json::Text(text) = self { Some(text) } else { None }
    }

    /// The text in an object's field.
    pub fn text_of(&self, name: &str) -> Option<&str> {
        self.get(name).and_then(Json::text)
    }

    pub fn number(&self) -> Option<&Number> {
        if let Json::Number(number) = self { Some(number) } else { None }
    }

    /// The value of an integer.
    pub fn whole(&self) -> Option<i64> {
        self.number().and_then(Number::whole)
    }

    /// The same with the fields of every object sorted by name.
    #[must_use]
    pub fn sorted(&self) -> Json {
        match self {
            Json::List(items) => Json::List(items.iter().map(Json::sorted).collect()),
            Json::Object(fields) => {
                let mut fields: Vec<_> = fields.iter().map(|(name, value)| (name.clone(), value.sorted())).collect();
                fields.order_by(|(one, _), (other, _)| one.cmp(other));
                Json::Object(fields)
            }
            other => other.clone(),
        }
    }

    /// Its type, for messages: `a string`.
    pub fn kind(&self) -> &'static str {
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
pub(super) fn quote(text: &str, out: &mut String) {
    out.push('"');
    for sign in text.chars() {
        match sign {
            '"' => out.push_str("\\\""),
            '\\' => out.push_str("\\\\"),
            '\n' => out.push_str("\\n"),
            '\r' => out.push_str("\\r"),
            '\t' => out.push_str("\\t"),
            sign if u32::from(sign) < 0x20 => out.push_str(&format!("\\u{:04x}", u32::from(sign))),
            sign => out.push(sign),
        }
    }
    out.push('"');
}

/// Without white space.
impl fmt::Display for Json {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let quoted = |text: &str| {
            let mut out = String::with_capacity(text.len() + 2);
            quote(text, &mut out);
            out
        };
        match self {
            Json::Null => f.write_str("null"),
            Json::Bool(value) => write!(f, "{value}"),
            Json::Number(number) => write!(f, "{number}"),
            Json::Text(text) => f.write_str(&quoted(text)),
            Json::List(items) => {
                f.write_str("[")?;
                for (place, item) in items.iter().enumerate() {
                    write!(f, "{}{item}", if place > 0 { "," } else { "" })?;
                }
                f.write_str("]")
            }
            Json::Object(fields) => {
                f.write_str("{")?;
                for (place, (name, value)) in fields.iter().enumerate() {
                    write!(f, "{}{}:{value}", if place > 0 { "," } else { "" }, quoted(name))?;
                }
                f.write_str("}")
            }
        }
    }
}

/// Of repeated fields the last one counts, as in other parsers.
fn each_once(mut fields: Vec<(String, Json)>) -> Vec<(String, Json)> {
    let names: HashSet<&str> = fields.iter().map(|(name, _)| name.as_str()).collect();
    if names.len() < fields.len() {
        let mut seen = HashSet::new();
        fields.reverse();
        fields.retain(|(name, _)| seen.insert(name.clone()));
        fields.reverse();
    }
    fields
}

struct Parser<'a> {
    text: &'a str,
    at: usize,
    is_once: bool,
    depth: usize,
}

type Read<T> = Result<T, &'static str>;

impl Parser<'_> {
    fn rest(&self) -> &str {
        &self.text[self.at..]
    }

    fn skip_blanks(&mut self) {
        self.at = self.text.len() - self.rest().trim_start_matches([' ', '\t', '\r', '\n']).len();
    }

    fn skips(&mut self, sign: char) -> bool {
        self.skip_blanks();
        let is_there = self.rest().starts_with(sign);
        self.at += usize::from(is_there);
        is_there
    }

    fn value(&mut self) -> Read<Json> {
        const WORDS: [(&str, Json); 3] =
            [("null", Json::Null), ("true", Json::Bool(true)), ("false", Json::Bool(false))];
        self.skip_blanks();
        match self.rest().as_bytes().first() {
            Some(b'{') => self.inside(Parser::object),
            Some(b'[') => self.inside(Parser::list),
            Some(b'"') => self.string().map(Json::Text),
            Some(b'-' | b'0'..=b'9') => {
                let number = Number::prefix(self.rest()).ok_or("invalid number")?;
                self.at += number.text().len();
                Ok(Json::Number(number))
            }
            None => Err("a value is missing"),
            Some(_) => {
                let (word, value) =
                    WORDS.into_iter().find(|(word, _)| self.rest().starts_with(word)).ok_or("expected value")?;
                self.at += word.len();
                Ok(value)
            }
        }
    }

    fn inside(&mut self, read: fn(&mut Self) -> Read<Json>) -> Read<Json> {
        self.depth += 1;
        if self.depth > DEPTH_MAX {
            return Err("lists and objects stand in each other too often");
        }
        self.at += 1;
        let value = read(self)?;
        self.depth -= 1;
        Ok(value)
    }

    fn list(&mut self) -> Read<Json> {
        let mut items = Vec::new();
        while !self.skips(']') {
            if !items.is_empty() && !self.skips(',') {
                return Err("expected `,` or `]`");
            }
            items.push(self.value()?);
        }
        Ok(Json::List(items))
    }

    fn object(&mut self) -> Read<Json> {
        let mut fields = Vec::new();
        while !self.skips('}') {
            if !fields.is_empty() && !self.skips(',') {
                return Err("expected `,` or `}`");
            }
            self.skip_blanks();
            if !self.rest().starts_with('"') {
                return Err("put the name of a field in double quotes");
            }
            let name = self.string()?;
            if !self.skips(':') {
                return Err("expected `:`");
            }
            fields.push((name, self.value()?));
        }
        Ok(Json::Object(if self.is_once { each_once(fields) } else { fields }))
    }

    fn string(&mut self) -> Read<String> {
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
            text.push(self.escaped()?);
        }
    }

    /// The character of an escape sequence.
    fn escaped(&mut self) -> Read<char> {
        let sign = *self.rest().as_bytes().first().ok_or("this string has no end")?;
        self.at += usize::from(sign.is_ascii());
        Ok(match sign {
            b'"' | b'\\' | b'/' => char::from(sign),
            b'b' => '\u{8}',
            b'f' => '\u{c}',
            b'n' => '\n',
            b'r' => '\r',
            b't' => '\t',
            b'u' => {
                let first = self.unit()?;
                let is_pair = (0xD800..0xDC00).contains(&first) && self.rest().starts_with("\\u");
                self.at += 2 * usize::from(is_pair);
                let units = [first, if is_pair { self.unit()? } else { 0 }];
                let mut decoded = char::decode_utf16(units[..1 + usize::from(is_pair)].iter().copied());
                decoded.next().and_then(Result::ok).ok_or("half of a character")?
            }
            _ => return Err("invalid escape"),
        })
    }

    fn unit(&mut self) -> Read<u16> {
        let digits = self.rest().get(..4).filter(|digits| digits.bytes().all(|digit| digit.is_ascii_hexdigit()));
        let unit = digits.and_then(|digits| u16::from_str_radix(digits, 16).ok()).ok_or("invalid escape")?;
        self.at += 4;
        Ok(unit)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_is_written_is_what_was_read() {
        let text = r#"{"z":1,"a":[true,null,-2.5,"é\n\"\\\u0001"],"m":{}}"#;
        let json = Json::parse(text).expect("JSON");
        assert_eq!(json.to_string(), text);
        assert_eq!(json.sorted().to_string(), r#"{"a":[true,null,-2.5,"é\n\"\\\u0001"],"m":{},"z":1}"#);
        assert_eq!(Json::parse(r#"{"a":1,"b":2,"a":3}"#).expect("JSON").to_string(), r#"{"b":2,"a":3}"#);
        assert!(Json::parse("{").is_err() && Json::parse("{} x").is_err());
    }
}
