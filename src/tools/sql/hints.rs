//! Adds a correction to SQLite's message about a statement that it cannot prepare.

use super::statement::{quote_identifier, tokenize, unquote};
use kafkarium_base::spelling::nearest_within;
use rusqlite::Connection;
use std::borrow::Cow;

/// The prefix of SQLite's error message for an unknown column.
const NO_SUCH_COLUMN: &str = "no such column: ";
/// What SQLite appends to it if the name is in double quotes.
const STRING_LITERAL_HINT: &str = " - should this be a string literal in single-quotes?";
/// The columns of a topic that may hold JSON.
const JSON_COLUMNS: [&str; 3] = ["key", "value", "headers"];
/// A typo changes at most one character in this many.
const CHARS_PER_TYPO: usize = 4;

/// The longest topic name that needs quotes, and that a statement has without them.
pub(super) fn unquoted_topic<'a>(
    sql: &str,
    topics: impl Iterator<Item = &'a String>,
) -> Option<&'a String> {
    let tokens = tokenize(sql);
    let is_unquoted = |name: &&String| {
        // SQLite reads `a--b` as one token and a comment.
        let parts = tokenize(name);
        let needs_quotes = parts.first().is_some_and(|first| first != name);
        needs_quotes
            && sql.contains(name.as_str())
            && tokens.windows(parts.len()).any(|window| window == parts)
    };
    topics.filter(is_unquoted).max_by_key(|name| name.len())
}

/// The message about an unknown column, with the column, text or JSON field that may be meant;
/// `None` for other messages.
pub(super) fn explain_unknown_column(
    db: &Connection,
    sql: &str,
    message: &str,
    has_topics: bool,
) -> Option<String> {
    let name = message.strip_prefix(NO_SUCH_COLUMN)?;
    let quoted = name
        .strip_suffix(STRING_LITERAL_HINT)
        .and_then(|name| name.strip_prefix('"')?.strip_suffix('"'));

    let tokens = tokenize(sql);
    let parts = match quoted {
        Some(name) => vec![name],
        None => name.split('.').collect(),
    };
    let (column, qualifiers) = parts.split_last()?;
    let columns = table_columns(db, &tokens).unwrap_or_default();

    let hint = if has_topics
        && let Some(position) = qualifiers.iter().position(|part| is_json_column(part))
    {
        field_hint(&parts[..=position].join("."), &parts[position + 1..])
    } else if columns.iter().any(|known| known.eq_ignore_ascii_case(column)) {
        // The column exists, so the name of its table is wrong, or the table is out of scope.
        return None;
    } else if let Some(nearest) = nearest_name(column, &columns) {
        format!("did you mean {}?", [qualifiers, &[&quote_if_needed(nearest)]].concat().join("."))
    } else if has_topics {
        // What follows the name of a table may be a path in the JSON of its values.
        let table = qualifiers.iter().rposition(|part| names_table(&tokens, part));
        let (table, path) = parts.split_at(table.map_or(0, |position| position + 1));
        let field = field_hint(&[table, &["value"]].concat().join("."), path);
        if quoted.is_some() { format!("text is in single quotes, and {field}") } else { field }
    } else {
        return None;
    };

    let name = quoted.map_or_else(|| name.to_owned(), quote_identifier);
    Some(format!("{NO_SUCH_COLUMN}{name}: {hint}"))
}

fn is_json_column(name: &str) -> bool {
    JSON_COLUMNS.iter().any(|column| name.eq_ignore_ascii_case(column))
}

/// Whether a qualifier is a table or an alias, which a statement also has without a dot behind it.
fn names_table(tokens: &[&str], name: &str) -> bool {
    (0..tokens.len()).any(|at| {
        unquote(tokens[at]).eq_ignore_ascii_case(name) && tokens.get(at + 1) != Some(&".")
    })
}

fn field_hint(column: &str, path: &[&str]) -> String {
    let arrow = |position: usize| if position + 1 == path.len() { "->>" } else { "->" };
    let step = |(position, name): (usize, &&str)| {
        format!("{}'{}'", arrow(position), name.replace('\'', "''"))
    };
    format!(
        "a field of a record's JSON is {column}{}",
        path.iter().enumerate().map(step).collect::<String>()
    )
}

/// The columns of the tables that a statement names.
fn table_columns(db: &Connection, tokens: &[&str]) -> rusqlite::Result<Vec<String>> {
    let mut tables = db.prepare("select name from pragma_table_list")?;
    let mut columns_of = db.prepare("select name from pragma_table_info(?1)")?;
    let mut columns = Vec::new();
    for table in tables.query_map([], |row| row.get::<_, String>(0))? {
        let table = table?;
        if names_table(tokens, &table) {
            columns.extend(
                columns_of
                    .query_map([table], |row| row.get(0))?
                    .collect::<Result<Vec<String>, _>>()?,
            );
        }
    }
    Ok(columns)
}

fn nearest_name<'a>(typo: &str, names: &'a [String]) -> Option<&'a str> {
    let edits_max = typo.chars().count().div_ceil(CHARS_PER_TYPO).min(2);
    nearest_within(typo, names.iter().map(String::as_str), edits_max)
}

fn quote_if_needed(name: &str) -> Cow<'_, str> {
    let is_plain = name.chars().all(|character| character.is_alphanumeric() || character == '_')
        && !name.starts_with(|character: char| character.is_ascii_digit());
    if is_plain { name.into() } else { quote_identifier(name).into() }
}

#[cfg(test)]
mod tests {
    use super::super::statement::sqlite_error_message;
    use super::*;
    use rusqlite::config::DbConfig;

    /// The explanation of SQLite's own error, without the prefix.
    fn explain(sql: &str, has_topics: bool) -> Option<String> {
        let db = Connection::open_in_memory().expect("a database");
        db.set_db_config(DbConfig::SQLITE_DBCONFIG_DQS_DML, false).expect("set");
        let tables = "create table orders (offset, timestamp, key, value, headers, topic); \
            create temp table \"prices.csv\" (city, \"unit price\")";
        db.execute_batch(tables).expect("tables");
        let message = sqlite_error_message(&db.prepare(sql).expect_err("an unknown column"));
        Some(
            explain_unknown_column(&db, sql, &message, has_topics)?
                .strip_prefix(NO_SUCH_COLUMN)?
                .to_owned(),
        )
    }

    #[test]
    fn a_misspelt_column_gets_the_nearest_one() {
        for (sql, expected) in [
            ("select \"vaule\" from orders", "\"vaule\": did you mean value?"),
            ("select o.[ofset] from orders o", "o.ofset: did you mean o.offset?"),
            (
                "select \"unit prise\" from 'prices.csv'",
                "\"unit prise\": did you mean \"unit price\"?",
            ),
        ] {
            assert_eq!(explain(sql, true).as_deref(), Some(expected));
        }
    }

    #[test]
    fn another_name_is_taken_for_a_field() {
        for (column, expected) in [
            ("city", "city: a field of a record's JSON is value->>'city'"),
            ("total", "total: a field of a record's JSON is value->>'total'"),
            ("o.\"city\"", "o.city: a field of a record's JSON is o.value->>'city'"),
            ("o.value.city", "o.value.city: a field of a record's JSON is o.value->>'city'"),
            ("value.a.b", "value.a.b: a field of a record's JSON is value->'a'->>'b'"),
            (
                "address.city",
                "address.city: a field of a record's JSON is value->'address'->>'city'",
            ),
            ("headers.topic", "headers.topic: a field of a record's JSON is headers->>'topic'"),
            (
                "\"a.b's\"",
                "\"a.b's\": text is in single quotes, and a field of a record's JSON is value->>'a.b''s'",
            ),
        ] {
            assert_eq!(
                explain(&format!("select {column} from orders o"), true).as_deref(),
                Some(expected)
            );
        }
    }

    #[test]
    fn the_message_stays_if_no_correction_is_known() {
        assert_eq!(explain("select x.value from orders o", true), None);
        assert_eq!(explain("select 1 from 'prices.csv' where city = \"Bern\"", false), None);
    }

    #[test]
    fn only_a_topic_outside_quotes_needs_them() {
        let topics = ["orders", "big-orders", "eu.big-orders", "a-b"].map(str::to_owned);
        let found = |sql| unquoted_topic(sql, topics.iter()).map(String::as_str);
        assert_eq!(found("select * from eu.big-orders"), Some("eu.big-orders"));
        assert_eq!(found("select a - b, 'of big-orders' from \"eu.big-orders\", orders"), None);
    }
}
