//! A filter for records, as typed on the Records screen: `value.total > 100 and key ~ "eu-"`.
//!
//! ```text
//! condition = all { "or" all }        all = one { "and" one }        one = [ "not" ] test | TEXT
//! test      = place operator operand  operator = "=" "!=" "<" "<=" ">" ">=" "~" (contains) "!~"
//! place     = "key" | "value" | "header" "." NAME | "partition" | "offset" | "time", the first two with a JSON path: value.items[0].sku
//! ```
//! A text may be in single or double quotes. `==` is `=`, and `<>` is `!=`.
//!
//! Invariants: a condition is pure, because a relative time such as `time > -10m` becomes a fixed
//! one when the condition is parsed. A test of a field that the record does not have is false, and
//! its negation is true: `not value.x = 1` matches records without `x`. Numbers are compared as
//! numbers, with all their digits, and everything else as text.
//!
//! Not here: reading records.

mod parse;

use super::decimal::Decimal;
use crate::DisplayRecord;
use crate::time::TimeArg;
use serde_json::Value;
use serde_json::value::RawValue;
use std::collections::HashMap;
use std::convert::identity;

pub use parse::parse_record_filter;

/// A condition on records; the default is true of every record.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct RecordFilter {
    /// The filter matches if all clauses of one alternative match. Without alternatives it matches
    /// every record.
    alternatives: Vec<Vec<RecordFilterClause>>,
    warnings: Vec<String>,
}

/// The fields and headers of a filter that no record has had so far. They may be misspelt.
#[derive(Debug, Clone)]
pub struct UnseenFields(Vec<RecordFilterField>);

impl UnseenFields {
    /// Forgets those that a record has.
    pub fn observe(&mut self, record: &DisplayRecord) {
        let lacks = |text: &Option<String>, path: &[JsonPathStep]| {
            matches!(value_at_path(text.as_deref(), path), FilterFieldValue::Missing)
        };
        self.0.retain(|field| match field {
            RecordFilterField::Key(path) => lacks(&record.key, path),
            RecordFilterField::Value(path) => lacks(&record.value, path),
            RecordFilterField::Header(name) => record.headers.iter().all(|(key, _)| key != name),
            _ => false,
        });
    }

    /// The sentence that names the first of them, after at least one record.
    pub fn warning(&self) -> Option<String> {
        let step = |step: &JsonPathStep| match step {
            JsonPathStep::Field(name) => format!(".{name}"),
            JsonPathStep::Index(index) => format!("[{index}]"),
        };
        let name = match self.0.first()? {
            RecordFilterField::Key(path) => {
                format!("key{}", String::from_iter(path.iter().map(step)))
            }
            RecordFilterField::Value(path) => {
                format!("value{}", String::from_iter(path.iter().map(step)))
            }
            RecordFilterField::Header(name) => format!("header.{name}"),
            _ => return None,
        };
        Some(format!("the condition tests {name}, which none of the records has"))
    }
}

#[derive(Debug, Clone, PartialEq, Eq)]
struct RecordFilterClause {
    is_negated: bool,
    part: RecordFilterField,
    operator: FilterOperator,
    operand: FilterOperand,
}

/// The part of a record that a test compares.
#[derive(Debug, Clone, PartialEq, Eq)]
enum RecordFilterField {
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
enum FilterOperator {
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
enum FilterOperand {
    Null,
    Text(String),
    Number(Decimal),
    /// Milliseconds since 1970 UTC, and how they were typed.
    Time(i64, Option<TimeArg>),
}

/// The value of a record at the part that a test names.
enum FilterFieldValue {
    Missing,
    Null,
    Text(String),
    Number(Decimal),
}

impl RecordFilter {
    /// Whether its result depends on the key of a record.
    pub fn reads_key(&self) -> bool {
        self.fields()
            .any(|field| matches!(field, RecordFilterField::Anywhere | RecordFilterField::Key(_)))
    }

    /// Whether its result depends on the value of a record.
    pub fn reads_value(&self) -> bool {
        self.fields()
            .any(|field| matches!(field, RecordFilterField::Anywhere | RecordFilterField::Value(_)))
    }

    fn fields(&self) -> impl Iterator<Item = &RecordFilterField> {
        self.alternatives.iter().flatten().map(|clause| &clause.part)
    }

    /// Whether every record matches the filter.
    pub fn is_match_all(&self) -> bool {
        self.alternatives.is_empty()
    }

    /// Where the condition probably does not mean what its author thinks.
    pub fn warnings(&self) -> &[String] {
        &self.warnings
    }

    /// All of its fields, before the first record.
    pub fn unseen_fields(&self) -> UnseenFields {
        UnseenFields(self.fields().cloned().collect())
    }

    /// Its times, as they were typed.
    pub fn times(&self) -> impl Iterator<Item = TimeArg> {
        self.alternatives.iter().flatten().filter_map(|clause| match clause.operand {
            FilterOperand::Time(_, time) => time,
            _ => None,
        })
    }

    /// Whether a record matches the filter.
    pub fn matches(&self, record: &DisplayRecord) -> bool {
        self.alternatives.is_empty()
            || self.alternatives.iter().any(|all| all.iter().all(|test| test.matches(record)))
    }
}

impl RecordFilterClause {
    fn matches(&self, record: &DisplayRecord) -> bool {
        let found = match &self.part {
            RecordFilterField::Anywhere => {
                let FilterOperand::Text(text) = &self.operand else { return false };
                let has = |field: &Option<String>| {
                    field.as_ref().is_some_and(|field| contains_text(field, text))
                };
                return (has(&record.key) || has(&record.value)) != self.is_negated;
            }
            RecordFilterField::Key(path) => value_at_path(record.key.as_deref(), path),
            RecordFilterField::Value(path) => value_at_path(record.value.as_deref(), path),
            RecordFilterField::Header(name) => {
                return self.matches_headers(record, name) != self.is_negated;
            }
            RecordFilterField::Partition => {
                FilterFieldValue::Number(i64::from(record.partition).into())
            }
            RecordFilterField::Offset => FilterFieldValue::Number(record.offset.into()),
            RecordFilterField::Time => FilterFieldValue::Number(record.timestamp_ms.into()),
        };
        self.matches_value(&found) != self.is_negated
    }

    /// Whether any header of a name matches. `!=` and `!~` have to hold for all of them.
    fn matches_headers(&self, record: &DisplayRecord, name: &str) -> bool {
        let is_null = |index: usize| {
            record.original.as_ref().is_some_and(|bytes| bytes.headers[index].1.is_none())
        };

        let named = record.headers.iter().enumerate().filter(|(_, (key, _))| key == name);
        let value = |(index, (_, text)): (usize, &(String, String))| match is_null(index) {
            // A null header also equals the empty text.
            true if self.operand == FilterOperand::Null => FilterFieldValue::Null,
            _ => FilterFieldValue::Text(text.clone()),
        };
        let mut results = named.map(|header| self.matches_value(&value(header))).peekable();

        match self.operator {
            FilterOperator::NotEqual | FilterOperator::ContainsNot => {
                results.peek().is_some() && results.all(identity)
            }
            _ => results.any(identity),
        }
    }

    /// Compares a field with the operand: as numbers if both are numbers, and otherwise as texts. A
    /// missing field never matches.
    fn matches_value(&self, found: &FilterFieldValue) -> bool {
        use FilterOperator::{Contains, ContainsNot, Equal, NotEqual};
        match (found, &self.operand, self.operator) {
            (FilterFieldValue::Missing, ..) => false,
            (FilterFieldValue::Null, FilterOperand::Null, operator) => operator == Equal,
            (_, FilterOperand::Null, operator) => operator == NotEqual,
            (FilterFieldValue::Null, _, operator) => operator == NotEqual,

            (found, operand, operator @ (Contains | ContainsNot)) => {
                contains_text(&found.to_text(), &operand.to_text()) == (operator == Contains)
            }
            (found, operand, operator) => {
                let order = match (found.to_number(), operand) {
                    (Some(number), FilterOperand::Number(operand)) => number.compare(operand),
                    (Some(number), FilterOperand::Time(epoch_ms, _)) => {
                        number.compare(&(*epoch_ms).into())
                    }
                    (_, operand) => found.to_text().cmp(&operand.to_text()),
                };
                operator.accepts_ordering(order)
            }
        }
    }
}

impl FilterOperator {
    fn accepts_ordering(self, order: std::cmp::Ordering) -> bool {
        match self {
            FilterOperator::Equal => order.is_eq(),
            FilterOperator::NotEqual => order.is_ne(),
            FilterOperator::Less => order.is_lt(),
            FilterOperator::LessOrEqual => order.is_le(),
            FilterOperator::Greater => order.is_gt(),
            FilterOperator::GreaterOrEqual => order.is_ge(),
            FilterOperator::Contains | FilterOperator::ContainsNot => false,
        }
    }
}

impl FilterFieldValue {
    fn to_text(&self) -> String {
        match self {
            FilterFieldValue::Missing | FilterFieldValue::Null => String::new(),
            FilterFieldValue::Text(text) => text.clone(),
            FilterFieldValue::Number(number) => number.to_string(),
        }
    }

    fn to_number(&self) -> Option<Decimal> {
        match self {
            FilterFieldValue::Number(number) => Some(number.clone()),
            FilterFieldValue::Text(text) => Decimal::parse_lenient(text.trim()),
            FilterFieldValue::Missing | FilterFieldValue::Null => None,
        }
    }
}

impl FilterOperand {
    fn to_text(&self) -> String {
        match self {
            FilterOperand::Null => "null".to_owned(),
            FilterOperand::Text(text) => text.clone(),
            FilterOperand::Number(number) => number.to_string(),
            FilterOperand::Time(epoch_ms, _) => epoch_ms.to_string(),
        }
    }
}

/// Whether a text contains another one, also in JSON that spells it with escapes.
fn contains_text(text: &str, wanted: &str) -> bool {
    fn json_contains(json: &Value, wanted: &str) -> bool {
        match json {
            // A string may be JSON again.
            Value::String(text) => contains_text(text, wanted),
            Value::Array(items) => items.iter().any(|item| json_contains(item, wanted)),
            Value::Object(fields) => {
                fields.iter().any(|(name, one)| name.contains(wanted) || json_contains(one, wanted))
            }
            _ => false,
        }
    }
    let parsed =
        || if text.contains('\\') { serde_json::from_str::<Value>(text).ok() } else { None };
    text.contains(wanted)
        || parsed()
            .is_some_and(|json| json_contains(&json, wanted) || json.to_string().contains(wanted))
}

/// The value at a JSON path in a record's key or value.
fn value_at_path(field: Option<&str>, path: &[JsonPathStep]) -> FilterFieldValue {
    let Some(field) = field else {
        return if path.is_empty() { FilterFieldValue::Null } else { FilterFieldValue::Missing };
    };
    if path.is_empty() {
        return FilterFieldValue::Text(field.to_owned());
    }

    let Some(found) =
        serde_json::from_str(field).ok().and_then(|json| raw_json_at_path(json, path))
    else {
        return FilterFieldValue::Missing;
    };

    match found.get() {
        "null" => FilterFieldValue::Null,
        text if text.starts_with('"') => {
            serde_json::from_str(text).map_or(FilterFieldValue::Missing, FilterFieldValue::Text)
        }
        text => Decimal::parse(text)
            .map_or_else(|| FilterFieldValue::Text(compact_json(text)), FilterFieldValue::Number),
    }
}

/// The JSON value at a path. A field's name may contain dots.
fn raw_json_at_path<'j>(json: &'j RawValue, path: &[JsonPathStep]) -> Option<&'j RawValue> {
    match path {
        [] => Some(json),
        [JsonPathStep::Index(index), rest @ ..] => {
            let items: Vec<&RawValue> = serde_json::from_str(json.get()).ok()?;
            raw_json_at_path(items.get(*index)?, rest)
        }
        [JsonPathStep::Field(first), ..] => {
            let fields: HashMap<String, &RawValue> = serde_json::from_str(json.get()).ok()?;

            // For the path a.b.c, this tries the names a, a.b and a.b.c in turn.
            let mut name = first.clone();
            for position in 1.. {
                if let Some(found) =
                    fields.get(&name).and_then(|inner| raw_json_at_path(inner, &path[position..]))
                {
                    return Some(found);
                }
                let Some(JsonPathStep::Field(next)) = path.get(position) else { break };
                name = format!("{name}.{next}");
            }
            None
        }
    }
}

/// Removes the whitespace outside of the strings in a JSON text.
fn compact_json(json: &str) -> String {
    let mut is_text = false;
    let mut is_escaped = false;
    let mut compact = String::with_capacity(json.len());
    for character in json.chars() {
        is_text ^= character == '"' && !is_escaped;
        is_escaped = is_text && character == '\\' && !is_escaped;
        if is_text || !character.is_ascii_whitespace() {
            compact.push(character);
        }
    }
    compact
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::time::LocalTimeZone;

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
        parse_record_filter(text, 1_600_000, &LocalTimeZone::UTC).expect(text).matches(&record())
    }

    #[test]
    fn every_field_can_be_filtered() {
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
            "time > 11m ago and time < 1970-01-01 00:17",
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
    fn single_quotes_count_only_around_a_whole_value() {
        for (text, key) in [
            ("key == 'a b' and key<>'c'", "a b"),
            ("key = '' or key = 'c'", ""),
            ("key = O'Brien", "O'Brien"),
            ("key = 'O'Brien'", "O'Brien"),
            ("key = 'O'' Brien'", "O' Brien"),
            ("key = '90s", "'90s"),
            ("key = \"'a'\"", "'a'"),
            ("key = 'null'", "null"),
            ("key != '7' and key = 7", "07"),
        ] {
            let filter = parse_record_filter(text, 0, &LocalTimeZone::UTC).expect(text);
            assert!(filter.matches(&DisplayRecord { key: Some(key.into()), ..record() }), "{text}");
        }
    }

    #[test]
    fn records_that_differ_do_not_match() {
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
        assert!(
            parse_record_filter("value = null", 0, &LocalTimeZone::UTC)
                .expect("a query")
                .matches(&tombstone)
        );
        assert!(
            !parse_record_filter("value ~ a", 0, &LocalTimeZone::UTC)
                .expect("a query")
                .matches(&tombstone)
        );
    }

    #[test]
    fn escapes_in_json_and_repeated_headers_are_searched() {
        let record = DisplayRecord {
            value: Some(
                r#"{"name":"M\u00fcller \u0026 S\u00f6hne","url":"a\/b","tags":["\ud83d\ude00"]}"#
                    .into(),
            ),
            headers: vec![("hop".into(), "a".into()), ("hop".into(), "b".into())],
            ..DisplayRecord::default()
        };
        let holds = |text: &str| {
            parse_record_filter(text, 0, &LocalTimeZone::UTC).expect(text).matches(&record)
        };
        for text in [
            "Müller",
            "value ~ \"r & Sö\"",
            "a/b",
            "value.tags ~ 😀",
            "header.hop = a",
            "header.hop = b",
        ] {
            assert!(holds(text), "{text}");
        }
        for text in
            ["Möller", "value !~ Müller", "header.hop != b", "not header.hop = b", "header.hop = c"]
        {
            assert!(!holds(text), "{text}");
        }
    }

    #[test]
    fn a_parse_error_names_the_invalid_text() {
        for (text, expected) in [
            ("value.total >", "`value.total >` needs a value"),
            ("key ~", "`key ~` needs a value"),
            ("price > 1", "price"),
            ("time > soon", "soon"),
            ("partition = x", "x"),
            ("value.items[x] = 1", "[x]"),
            ("key = \"eu", "quote"),
            ("key = a and", "`and` needs a condition"),
            ("key = a b", "`b`"),
            ("header = a", "header.NAME"),
        ] {
            let error = parse_record_filter(text, 0, &LocalTimeZone::UTC).expect_err(text);
            assert!(error.contains(expected), "{text}: {error}");
        }
    }

    proptest::proptest! {
        #![proptest_config(proptest::test_runner::Config {
            failure_persistence: None,
            ..Default::default()
        })]

        #[test]
        fn any_condition_is_applied_or_refused(
            text in r#"((not )?(key|value|header|offset|time)[.\[\]a0ß]{0,4} ?[=!<>~]{1,2} ?[-+:.0-9emTß"]{1,20}( and | or )?){1,3}"#,
        ) {
            match parse_record_filter(&text, 1_600_000, &LocalTimeZone::UTC) {
                Ok(filter) => _ = filter.matches(&record()),
                Err(reason) => proptest::prop_assert!(!reason.is_empty()),
            }
        }
    }
}
