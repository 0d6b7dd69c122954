//! The text of SQL statements, and SQLite's plans and errors for them.

use rusqlite::vtab::escape_double_quote;
use rusqlite::{Connection, Error};

/// SQLite's own message for an error.
pub(super) fn sqlite_error_message(error: &Error) -> String {
    match error {
        Error::SqliteFailure(_, Some(message)) => message.clone(),
        Error::SqlInputError { msg, .. } => msg.clone(),
        other => other.to_string(),
    }
}

/// Quotes a name as an SQL identifier.
pub(super) fn quote_identifier(name: &str) -> String {
    format!("\"{}\"", escape_double_quote(name))
}

/// A step of a plan.
pub(super) struct QueryPlanStep {
    pub id: i64,
    pub parent: i64,
    pub detail: String,
}

/// The steps of `explain query plan`.
pub(super) fn query_plan(db: &Connection, sql: &str) -> rusqlite::Result<Vec<QueryPlanStep>> {
    let mut plan = db.prepare(&format!("explain query plan {sql}"))?;
    let step =
        |row: &rusqlite::Row<'_>| Ok(QueryPlanStep { id: row.get(0)?, parent: row.get(1)?, detail: row.get(3)? });
    plan.query_map([], step)?.collect()
}

/// The tokens of a statement: words, quoted names, strings and operators, without comments.
pub(super) fn tokenize(sql: &str) -> Vec<&str> {
    let is_of_word = |character: char| character.is_alphanumeric() || character == '_';
    let (mut tokens, mut rest) = (Vec::new(), sql.trim_start());
    while let Some(character) = rest.chars().next() {
        let end = match character {
            '\'' | '"' | '`' => rest[1..].find(character).map_or(rest.len(), |end| end + 2),
            '-' if rest.starts_with("--") => rest.find('\n').unwrap_or(rest.len()),
            '/' if rest.starts_with("/*") => rest.find("*/").map_or(rest.len(), |end| end + 2),
            '-' if rest.starts_with("->>") => 3,
            '-' if rest.starts_with("->") => 2,
            _ if is_of_word(character) => rest.find(|character| !is_of_word(character)).unwrap_or(rest.len()),
            _ => character.len_utf8(),
        };
        let (token, behind) = rest.split_at(end);
        if !token.starts_with("--") && !token.starts_with("/*") {
            tokens.push(token);
        }
        rest = behind.trim_start();
    }
    tokens
}
