//! The text of SQL statements, and SQLite's plans and errors for them.

use rusqlite::vtab::escape_double_quote;
use rusqlite::{Connection, Error};
use std::borrow::Cow;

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
    let step = |row: &rusqlite::Row<'_>| {
        Ok(QueryPlanStep { id: row.get(0)?, parent: row.get(1)?, detail: row.get(3)? })
    };
    plan.query_map([], step)?.collect()
}

/// The tokens of a statement: words, quoted names, strings and operators, without comments.
pub(super) fn tokenize(sql: &str) -> Vec<&str> {
    let is_of_word = |character: char| {
        character.is_ascii_alphanumeric() || !character.is_ascii() || matches!(character, '_' | '$')
    };
    let is_space = |character: char| character.is_whitespace() || character == '\u{feff}';

    let mut tokens = Vec::new();
    let mut rest = sql.trim_start_matches(is_space);
    while let Some(character) = rest.chars().next() {
        let end = match character {
            '\'' | '"' | '`' => quoted_len(rest, character),
            '[' => rest.find(']').map_or(rest.len(), |end| end + 1),
            '-' if rest.starts_with("--") => rest.find('\n').unwrap_or(rest.len()),
            '/' if rest.starts_with("/*") => rest[2..].find("*/").map_or(rest.len(), |end| end + 4),
            '-' if rest.starts_with("->>") => 3,
            '-' if rest.starts_with("->") => 2,
            _ if is_of_word(character) => {
                rest.find(|character| !is_of_word(character)).unwrap_or(rest.len())
            }
            _ => character.len_utf8(),
        };

        let (token, behind) = rest.split_at(end);
        if !token.starts_with("--") && !token.starts_with("/*") {
            tokens.push(token);
        }
        rest = behind.trim_start_matches(is_space);
    }
    tokens
}

/// Whether a token is one of these keywords or signs.
pub(super) fn is_any_of(token: &str, words: &[&str]) -> bool {
    words.iter().any(|word| token.eq_ignore_ascii_case(word))
}

/// Whether the tokens of a statement have a name at a place where a table can be read.
pub(super) fn reads_table(tokens: &[&str], name: &str) -> bool {
    (1..tokens.len()).any(|at| {
        let is_qualified = tokens[at - 1] == "." && at > 2;
        let before = tokens[if is_qualified { at - 3 } else { at - 1 }];
        is_any_of(before, &["from", "join", "in", ",", "("])
            && unquote(tokens[at]).eq_ignore_ascii_case(name)
    })
}

/// How many of the statements are a `rollback`, also to a savepoint.
pub(super) fn count_rollbacks(sql: &str) -> usize {
    let tokens = tokenize(sql);
    let first_words = tokens.split(|token| *token == ";").filter_map(<[&str]>::first);
    first_words.filter(|word| word.eq_ignore_ascii_case("rollback")).count()
}

/// The length in bytes of the quoted token that a text begins with. A doubled quote does not end
/// it.
fn quoted_len(text: &str, quote: char) -> usize {
    let mut end = 0;
    while text[end..].starts_with(quote) {
        end = text[end + 1..].find(quote).map_or(text.len(), |length| end + length + 2);
    }
    end
}

/// The name or string that a token stands for.
pub(super) fn unquote(token: &str) -> Cow<'_, str> {
    let between = |open, close| token.strip_prefix(open)?.strip_suffix(close);
    let unescape =
        |quote: &'static str| Some(between(quote, quote)?.replace(&quote.repeat(2), quote));
    match ["'", "\"", "`"].into_iter().find_map(unescape) {
        Some(text) => text.into(),
        None => between("[", "]").unwrap_or(token).into(),
    }
}
