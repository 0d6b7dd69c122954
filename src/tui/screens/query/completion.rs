//! Suggestions at the cursor: topics, fields of recent records, columns, functions and keywords of
//! SQL.
//!
//! Invariant: the inserted text is valid, with the quotes that a name needs.

use kafkarium_command::DisplayRecord;
use kafkarium_text::saved_queries::CLUSTER_TABLES;
use serde_json::Value;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// The columns of every topic.
const COLUMNS: [&str; 7] = ["partition", "offset", "timestamp", "key", "value", "headers", "topic"];
const FUNCTIONS: [&str; 12] = [
    "count(*)",
    "sum(",
    "avg(",
    "min(",
    "max(",
    "ago('",
    "datetime(",
    "round(",
    "substr(",
    "lower(",
    "coalesce(",
    "json_each(",
];
const KEYWORDS: [&str; 24] = [
    "select",
    "from",
    "where",
    "group by",
    "order by",
    "limit",
    "desc",
    "and",
    "or",
    "not",
    "is null",
    "like",
    "in",
    "between",
    "join",
    "left join",
    "on",
    "having",
    "distinct",
    "as",
    "case when",
    "with",
    "union all",
    "end",
];
const AGO_SPANS: [&str; 4] = ["1 min", "5 min", "1h", "24h"];
/// The most suggestions at once.
const SUGGESTIONS_MAX: usize = 30;
/// The most known fields, and their greatest depth.
const FIELDS_MAX: usize = 500;
const DEPTH_MAX: usize = 8;

/// The known names of fields, by the path of their object.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct JsonFieldCompletions {
    by_path: BTreeMap<Vec<String>, BTreeSet<String>>,
    count: usize,
}

impl JsonFieldCompletions {
    /// Finds the fields of a record.
    pub(crate) fn add_record_fields(&mut self, record: &DisplayRecord) {
        for (column, text) in [("key", &record.key), ("value", &record.value)] {
            let json = text.as_deref().filter(|text| text.starts_with(['{', '[']));
            if let Some(json) = json.and_then(|text| serde_json::from_str(text).ok()) {
                self.collect_fields(&json, vec![column.to_owned()]);
            }
        }
        for (name, _) in &record.headers {
            self.add_field(vec!["headers".to_owned()], name);
        }
    }

    fn collect_fields(&mut self, json: &Value, path: Vec<String>) {
        let below = |step: &str| path.iter().cloned().chain([step.to_owned()]).collect::<Vec<_>>();
        match json {
            _ if path.len() > DEPTH_MAX => {}
            Value::Object(fields) => {
                for (name, value) in fields {
                    self.add_field(path.clone(), name);
                    self.collect_fields(value, below(name));
                }
            }
            // The first item stands for all.
            Value::Array(items) => {
                items.iter().take(1).for_each(|item| self.collect_fields(item, below("0")))
            }
            _ => {}
        }
    }

    fn add_field(&mut self, path: Vec<String>, name: &str) {
        if self.count < FIELDS_MAX && self.by_path.entry(path).or_default().insert(name.to_owned())
        {
            self.count += 1;
        }
    }

    fn fields_at(&self, path: &[String]) -> Vec<&str> {
        let known = self.by_path.get(path).into_iter().flatten();
        known.map(String::as_str).collect()
    }
}

/// Suggestions, and the position from which they replace the text before the cursor.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct SqlSuggestions {
    /// A place in the text, in characters.
    pub from: usize,
    pub items: Vec<String>,
}

/// The suggestions for the end of a text, which is the part before the cursor.
pub(crate) fn suggest(
    before: &str,
    topics: &[Arc<str>],
    fields: &JsonFieldCompletions,
) -> SqlSuggestions {
    let start_of = |suffix: &str| before.chars().count() - suffix.chars().count();

    if let Some(quote) = find_unclosed_quote(before) {
        // Inside a string: a field, or a time span.
        let head = before[..quote].trim_end();
        let typed = &before[quote + 1..];
        let items = if head.ends_with("ago(") {
            starting_with(typed, AGO_SPANS.iter().map(|ago| format!("{ago}')")))
        } else {
            let known =
                json_path_before(head).map(|path| fields.fields_at(&path)).unwrap_or_default();
            starting_with(
                typed,
                known.into_iter().map(|name| format!("{}'", name.replace('\'', "''"))),
            )
        };
        return SqlSuggestions { from: start_of(typed), items };
    }

    // After `->` or `->>` comes a field.
    if let Some(path) = json_path_before(before.trim_end()) {
        let known = fields
            .fields_at(&path)
            .into_iter()
            .map(|name| format!("'{}'", name.replace('\'', "''")));
        return SqlSuggestions {
            from: before.chars().count(),
            items: known.take(SUGGESTIONS_MAX).collect(),
        };
    }

    let is_of_word =
        |character: char| character.is_alphanumeric() || ['_', '.', '-', '"'].contains(&character);
    let typed = &before[before.trim_end_matches(is_of_word).len()..];
    let head = before[..before.len() - typed.len()].trim_end();
    let previous_word = head
        .rsplit(|character: char| !character.is_alphanumeric())
        .next()
        .unwrap_or_default()
        .to_lowercase();

    // After `from` or `join` and a blank comes a table.
    let has_blank = head.len() < before.len() - typed.len();
    if matches!(&*previous_word, "from" | "join") && has_blank {
        let names = topics
            .iter()
            .map(|name| quote_table_name(name))
            .chain(CLUSTER_TABLES.map(str::to_owned));
        return SqlSuggestions {
            from: start_of(typed),
            items: starting_with(typed.trim_matches('"'), names),
        };
    }

    if typed.is_empty() {
        return SqlSuggestions { from: before.chars().count(), items: Vec::new() };
    }
    let items = COLUMNS.iter().chain(&KEYWORDS).chain(&FUNCTIONS).map(|word| (*word).to_owned());
    let mut items = starting_with(typed, items);
    // A complete word needs no suggestion.
    items.retain(|word| word != typed);
    SqlSuggestions { from: start_of(typed), items }
}

/// The first candidates that start with a text, ignoring case and opening quotes.
fn starting_with(typed: &str, candidates: impl Iterator<Item = String>) -> Vec<String> {
    let typed = typed.to_lowercase();
    let is_match =
        |word: &String| word.trim_start_matches(['"', '\'']).to_lowercase().starts_with(&typed);
    candidates.filter(is_match).take(SUGGESTIONS_MAX).collect()
}

/// A topic's name in SQL.
pub(crate) fn quote_table_name(name: &str) -> String {
    let is_plain = |character: char| character.is_ascii_alphanumeric() || character == '_';
    let is_word = KEYWORDS.contains(&&*name.to_lowercase())
        || ["table", "order", "group", "index", "values"].contains(&&*name.to_lowercase());
    if name.chars().all(is_plain)
        && !name.starts_with(|character: char| character.is_ascii_digit())
        && !is_word
    {
        name.to_owned()
    } else {
        format!("\"{}\"", name.replace('"', "\"\""))
    }
}

/// The start of a string in single quotes that has no end.
fn find_unclosed_quote(text: &str) -> Option<usize> {
    let mut open = None;
    let mut is_name = false;
    for (at, character) in text.char_indices() {
        match character {
            '"' if open.is_none() => is_name = !is_name,
            '\'' if !is_name => open = if open.is_some() { None } else { Some(at) },
            _ => {}
        }
    }
    open
}

/// The path that `value->'items'->0->>` leads to: `value`, `items`, `0`.
fn json_path_before(text: &str) -> Option<Vec<String>> {
    let mut rest = text.strip_suffix("->>").or_else(|| text.strip_suffix("->"))?.trim_end();

    // The steps are read from right to left.
    let mut path = Vec::new();
    loop {
        let step = if let Some(quoted) = rest.strip_suffix('\'') {
            let from = quoted.rfind('\'')?;
            rest = rest[..from].trim_end();
            quoted[from + 1..].to_owned()
        } else {
            let head = rest.trim_end_matches(|character: char| {
                character.is_alphanumeric() || character == '_'
            });
            let word = rest[head.len()..].to_owned();
            rest = head.trim_end();
            word
        };
        if step.is_empty() {
            return None;
        }

        // The first item stands for all.
        path.push(if step.parse::<i64>().is_ok() { "0".to_owned() } else { step });
        match rest.strip_suffix("->") {
            Some(before) => rest = before.trim_end(),
            None => break,
        }
    }

    path.reverse();
    Some(path)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn suggested(before: &str) -> (usize, Vec<String>) {
        let mut fields = JsonFieldCompletions::default();
        fields.add_record_fields(&DisplayRecord {
            value: Some(
                r#"{"city":"Bern","items":[{"sku":1,"it's":2}],"customer":{"name":"x"}}"#
                    .to_owned(),
            ),
            headers: vec![("trace".to_owned(), "1".to_owned())],
            ..DisplayRecord::default()
        });
        let topics = ["orders", "orders-dlq", "payments"].map(Arc::from);
        let SqlSuggestions { from, items } = suggest(before, &topics, &fields);
        (from, items)
    }

    #[test]
    fn fields_are_suggested_by_their_path() {
        let words =
            |words: &[&str]| words.iter().map(|word| (*word).to_owned()).collect::<Vec<_>>();
        assert_eq!(suggested("select value->>'c"), (16, words(&["city'", "customer'"])));
        assert_eq!(suggested("select value->>"), (15, words(&["'city'", "'customer'", "'items'"])));
        assert_eq!(suggested("select value->'customer'->>'").1, ["name'"]);
        assert_eq!(suggested("select value -> 'items' -> 3 ->> ").1, ["'it''s'", "'sku'"]);
        assert_eq!(suggested("select headers->>'").1, ["trace'"]);
        assert_eq!(suggested("where timestamp > ago('5").1, ["5 min')"]);
        assert_eq!(suggested("where key = 'it").1, [""; 0], "a text of one's own");
    }

    #[test]
    fn topics_are_suggested_with_the_quotes_that_they_need() {
        assert_eq!(
            suggested("select * from ord"),
            (14, vec!["orders".to_owned(), "\"orders-dlq\"".to_owned()])
        );
        assert_eq!(suggested("select * from \"orders-").1, ["\"orders-dlq\""]);
        assert!(suggested("select * from ").1.len() == 8);
        assert_eq!(suggested("select count(*) from orders wh").1, ["where"]);
        assert_eq!(suggested("sel").1, ["select"]);
        assert_eq!(suggested("select ").1, [""; 0]);
        assert_eq!(quote_table_name("order"), "\"order\"");
    }
}
