//! Finds a name in the text of statements, for names that both a file and a topic have.
//!
//! If such a name ends as that of a table, it alone is the file, and `topic.NAME` is the topic. An
//! insert goes to the topic, so its target gets that schema before SQLite reads the text.

use super::statement::{is_any_of, tokenize, unquote};

/// The schema of the topics that a statement names with it.
pub(super) const TOPIC_SCHEMA: &str = "topic";

/// The tokens that name a table without a schema, after a token for which `is_before` holds.
fn bare_names_after(sql: &str, is_before: impl Fn(&str, &str) -> bool) -> Vec<&str> {
    let tokens = tokenize(sql);
    let is_bare = |index: &usize| tokens.get(index + 1) != Some(&".");
    let found = (1..tokens.len()).filter(is_bare).map(|index| (tokens[index - 1], tokens[index]));
    found.filter(|(before, token)| is_before(before, token)).map(|(_, token)| token).collect()
}

/// The targets of the inserts without a schema, each with its byte offset in the text. Tables that
/// the statements create themselves are left out.
pub(super) fn insert_targets(sql: &str) -> Vec<(usize, String)> {
    let created =
        bare_names_after(sql, |before, _| is_any_of(before, &["table", "view", "exists"]));
    let targets = bare_names_after(sql, |before, _| is_any_of(before, &["into"]));

    let offset_of = |token: &str| token.as_ptr().addr() - sql.as_ptr().addr();
    let named = targets.into_iter().map(|token| (offset_of(token), unquote(token).into_owned()));
    named.filter(|(_, name)| !created.iter().any(|own| unquote(own) == **name)).collect()
}

/// Whether the tokens have a name anywhere but as the target of an insert.
pub(super) fn names_apart_from_inserts(tokens: &[&str], name: &str) -> bool {
    let is_use = |[before, token]: &[&str; 2]| {
        !is_any_of(before, &["into"]) && unquote(token).eq_ignore_ascii_case(name)
    };
    tokens.array_windows().any(is_use)
}

/// Whether the statements may read a table of this name without a schema.
pub(super) fn reads_bare_name(sql: &str, name: &str) -> bool {
    // After a comma, single quotes are around a value.
    let is_before = |before: &str, token: &str| {
        is_any_of(before, &["from", "join", "update", "in"])
            || (before == "," && !token.starts_with('\''))
    };
    bare_names_after(sql, is_before).into_iter().any(|token| unquote(token) == name)
}
