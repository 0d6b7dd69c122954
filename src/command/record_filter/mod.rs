//! A filter for records, as typed on the Records screen: `value.total > 100 and key ~ "eu-"`.
//!
//! ```text
//! condition = all { "or" all }        all = one { "and" one }        one = [ "not" ] test | TEXT
//! test      = place operator operand  operator = "=" "!=" "<" "<=" ">" ">=" "~" (contains) "!~"
//! place     = "key" | "value" | "header" "." NAME | "partition" | "offset" | "time", the first two with a JSON path: value.items[0].sku
//! ```
//! Invariants: a condition is pure, because a relative time such as `time > -10m` becomes a fixed one when the condition is parsed. A test of a field
//! that the record does not have is false, and its negation is true: `not value.x = 1` matches records without `x`. Numbers are compared as numbers,
//! with all their digits, and everything else as text.
//!
//! Not here: reading records.

mod parse;

use super::decimal::Decimal;
use crate::DisplayRecord;
use serde_json::value::RawValue;
use std::collections::HashMap;

pub use parse::{parse, parse_time};

/// A condition on records; the default is true of every record.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct RecordFilter {
    /// True if all tests of one of these are. Empty: true.
    alternatives: Vec<Vec<FieldTest>>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
struct FieldTest {
    is_negated: bool,
    part: RecordPart,
    operator: Operator,
    operand: Operand,
}

/// The part of a record that a test compares.
#[derive(Debug, Clone, PartialEq, Eq)]
enum RecordPart {
    /// The key or the value, whichever contains the text.
    Anywhere,
    Key(Vec<JsonPathStep>),
    Value(Vec<JsonPathStep>),
    Header(String),
    Partition,
    Offset,
    Time,
}

/// One step of a path into JSON.
#[derive(Debug, Clone, PartialEq, Eq)]
enum JsonPathStep {
    Field(String),
    Index(usize),
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Operator {
    Equal,
    NotEqual,
    Less,
    LessOrEqual,
    Greater,
    GreaterOrEqual,
    Contains,
    ContainsNot,
}

/// The value that a test compares with.
#[derive(Debug, Clone, PartialEq, Eq)]
enum Operand {
    Null,
    Text(String),
    Number(Decimal),
}

/// The value of a record at the part that a test names.
enum FieldValue {
    Missing,
    Null,
    Text(String),
    Number(Decimal),
}

impl RecordFilter {
    /// Whether every record meets it.
    pub fn matches_all(&self) -> bool {
        self.alternatives.is_empty()
    }

    /// Whether a record meets it.
    pub fn matches(&self, record: &DisplayRecord) -> bool {
        self.alternatives.is_empty() || self.alternatives.iter().any(|all| all.iter().all(|test| test.matches(record)))
    }
}

impl FieldTest {
    fn matches(&self, record: &DisplayRecord) -> bool {
        let found = match &self.part {
            RecordPart::Anywhere => {
                let Operand::Text(text) = &self.operand else { return false };
                let has = |field: &Option<String>| field.as_ref().is_some_and(|field| field.contains(text.as_str()));
                return (has(&record.key) || has(&record.value)) != self.is_negated;
            }
            RecordPart::Key(path) => value_at_path(record.key.as_deref(), path),
            RecordPart::Value(path) => value_at_path(record.value.as_deref(), path),
            RecordPart::Header(name) => {
                let header = record.headers.iter().find(|(key, _)| key == name);
                header.map_or(FieldValue::Missing, |(_, value)| FieldValue::Text(value.clone()))
            }
            RecordPart::Partition => FieldValue::Number(i64::from(record.partition).into()),
            RecordPart::Offset => FieldValue::Number(record.offset.into()),
            RecordPart::Time => FieldValue::Number(record.timestamp_ms.into()),
        };
        self.compare(&found) != self.is_negated
    }

    fn compare(&self, found: &FieldValue) -> bool {
        use Operator::{Contains, ContainsNot, Equal, NotEqual};
        match (found, &self.operand, self.operator) {
            (FieldValue::Missing, ..) => false,
            (FieldValue::Null, Operand::Null, operator) => operator == Equal,
            (_, Operand::Null, operator) => operator == NotEqual,
            (FieldValue::Null, _, operator) => operator == NotEqual,
            (found, operand, operator @ (Contains | ContainsNot)) => {
                found.text().contains(&operand.text()) == (operator == Contains)
            }
            (found, operand, operator) => {
                let order = match (found.number(), operand) {
                    (Some(number), Operand::Number(operand)) => number.compare(operand),
                    (_, operand) => found.text().cmp(&operand.text()),
                };
                operator.allows(order)
            }
        }
    }
}

impl Operator {
    fn allows(self, order: std::cmp::Ordering) -> bool {
        match self {
            Operator::Equal => order.is_eq(),
            Operator::NotEqual => order.is_ne(),
            Operator::Less => order.is_lt(),
            Operator::LessOrEqual => order.is_le(),
            Operator::Greater => order.is_gt(),
            Operator::GreaterOrEqual => order.is_ge(),
            Operator::Contains | Operator::ContainsNot => false,
        }
    }
}

impl FieldValue {
    fn text(&self) -> String {
        match self {
            FieldValue::Missing | FieldValue::Null => String::new(),
            FieldValue::Text(text) => text.clone(),
            FieldValue::Number(number) => number.to_string(),
        }
    }

    fn number(&self) -> Option<Decimal> {
        match self {
            FieldValue::Number(number) => Some(number.clone()),
            FieldValue::Text(text) => Decimal::parse_lenient(text.trim()),
            FieldValue::Missing | FieldValue::Null => None,
        }
    }
}

impl Operand {
    fn text(&self) -> String {
        match self {
            Operand::Null => "null".to_owned(),
            Operand::Text(text) => text.clone(),
            Operand::Number(number) => number.to_string(),
        }
    }
}

/// What stands in a key or value at the end of a path.
fn value_at_path(field: Option<&str>, path: &[JsonPathStep]) -> FieldValue {
    let Some(field) = field else { return if path.is_empty() { FieldValue::Null } else { FieldValue::Missing } };
    if path.is_empty() {
        return FieldValue::Text(field.to_owned());
    }
    let Some(found) = serde_json::from_str(field).ok().and_then(|json| follow_path(json, path)) else {
        return FieldValue::Missing;
    };
    match found.get() {
        "null" => FieldValue::Null,
        text if text.starts_with('"') => serde_json::from_str(text).map_or(FieldValue::Missing, FieldValue::Text),
        text => Decimal::parse(text).map_or_else(|| FieldValue::Text(compact_json(text)), FieldValue::Number),
    }
}

/// What stands in some JSON at the end of a path. A field's name may have dots in it, too.
fn follow_path<'j>(json: &'j RawValue, path: &[JsonPathStep]) -> Option<&'j RawValue> {
    match path {
        [] => Some(json),
        [JsonPathStep::Index(index), rest @ ..] => {
            let items: Vec<&RawValue> = serde_json::from_str(json.get()).ok()?;
            follow_path(items.get(*index)?, rest)
        }
        [JsonPathStep::Field(first), ..] => {
            let fields: HashMap<String, &RawValue> = serde_json::from_str(json.get()).ok()?;
            let mut name = first.clone();
            for position in 1.. {
                if let Some(found) = fields.get(&name).and_then(|inner| follow_path(inner, &path[position..])) {
                    return Some(found);
                }
                let Some(JsonPathStep::Field(next)) = path.get(position) else { break };
                name = format!("{name}.{next}");
            }
            None
        }
    }
}

/// A list or an object as short as it can be written.
fn compact_json(json: &str) -> String {
    let (mut is_text, mut is_escaped) = (false, false);
    let keep = |sign: &char| {
        is_text ^= *sign == '"' && !is_escaped;
        is_escaped = is_text && *sign == '\\' && !is_escaped;
        is_text || !sign.is_ascii_whitespace()
    };
    json.chars().filter(keep).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn record() -> DisplayRecord {
        DisplayRecord {
            partition: 3,
            offset: 12_844,
            timestamp_ms: 1_000_000,
            key: Some("eu-4412".into()),
            value: Some(
                r#"{"id":7,"total":271.4,"items":[{ "sku": "KB-104" }],"status":"paid","coupon":null,
                "long":1234567890123456788,"log.level":"warn","log":{"at":[1,2]}}"#
                    .into(),
            ),
            headers: vec![("source".into(), "web".into())],
            ..DisplayRecord::default()
        }
    }

    fn holds(text: &str) -> bool {
        parse(text, 1_600_000, 0).expect(text).matches(&record())
    }

    #[test]
    fn every_place_can_be_tested() {
        for text in [
            "",
            "eu-44",
            "KB-104",
            "key = eu-4412",
            "key ~ \"eu-\" and value.total > 100",
            "value.total >= 271.4 and value.total <= 271.4",
            "value.items[0].sku = \"KB-104\"",
            "value.status != open",
            "value.coupon = null",
            "value ~ paid",
            "value !~ open",
            "header.source = web",
            "partition = 3",
            "offset >= 12844 and offset < 12,845",
            "time > -11m and time < -9m",
            "time >= 00:16:40",
            "key = us or key ~ eu",
            "not value.status = open",
            "not value.nothing = 1",
            "value.long = 1234567890123456788 and value.long > 1234567890123456787 and value.long != 1234567890123456789",
            "value.log.level = warn and value.log.at[1] = 2",
            "value.items = [{\"sku\":\"KB-104\"}]",
            "value.id = 7 or partition = 9 and partition = 10",
        ] {
            assert!(holds(text), "{text}");
        }
    }

    #[test]
    fn what_is_not_so_is_not_found() {
        for text in [
            "us-",
            "key = eu",
            "value.total > 271.4",
            "value.total < 30",
            "value.nothing = 1",
            "value.nothing != 1",
            "value.items[1].sku = x",
            "value.coupon != null",
            "header.nothing = web",
            "partition != 3",
            "time > -1m",
            "not eu",
            "(nothing)",
        ] {
            assert!(!holds(text), "{text}");
        }
        let tombstone = DisplayRecord { value: None, ..record() };
        assert!(parse("value = null", 0, 0).expect("a query").matches(&tombstone));
        assert!(!parse("value ~ a", 0, 0).expect("a query").matches(&tombstone));
    }

    #[test]
    fn a_parse_error_names_the_invalid_text() {
        for (text, expected) in [
            ("value.total >", "`>` needs a value"),
            ("key ~", "`~` needs a value"),
            ("price > 1", "price"),
            ("time > soon", "soon"),
            ("partition = x", "x"),
            ("value.items[x] = 1", "[x]"),
            ("key = \"eu", "quote"),
            ("key = a and", "`and` needs a condition"),
            ("key = a b", "`b`"),
            ("header = a", "header.NAME"),
        ] {
            let error = parse(text, 0, 0).expect_err(text);
            assert!(error.contains(expected), "{text}: {error}");
        }
    }
}
