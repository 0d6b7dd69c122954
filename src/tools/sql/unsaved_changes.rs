//! Refuses statements whose change nothing saves: one of a CSV file, of a table without a database
//! file, or of the table of a topic. A later statement that reads the result makes it useful.
//!
//! Invariant: it decides by the text, so that a refusal comes before any statement has run.

use super::QueryError;
use super::catalog::TableCatalog;
use super::name_clashes::TOPIC_SCHEMA;
use super::statement::{is_any_of, reads_table, tokenize, unquote};
use kafkarium_command::quote_word;
use rusqlite::Connection;
use std::collections::BTreeMap;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum ChangeKind {
    Create,
    /// `insert`, `replace`, `update` or `delete`.
    Rows,
    Alter,
    Drop,
}

/// What a statement does to a table or view.
#[derive(Debug, PartialEq, Eq)]
struct TableChange {
    kind: ChangeKind,
    /// In lower case, if the statement names it.
    schema: Option<String>,
    table: String,
    /// The name after the change.
    result: String,
}

/// Where a table is.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum TablePlace {
    /// In a database file. A table that does not exist counts too, because SQLite reports it.
    Database,
    /// It ends with the command.
    Temporary,
    File,
    Topic,
}

/// Fails at the first change that is neither saved nor read later. Returns a warning for each file
/// whose changes only later statements see. `has_file` is whether the database is one.
pub(super) fn check_changes(
    sql: &str,
    db: &Connection,
    has_file: bool,
    catalog: &mut TableCatalog,
) -> Result<Vec<String>, QueryError> {
    let tokens = tokenize(sql);
    let statements = Vec::from_iter(tokens.split(|token| *token == ";"));
    let main = if has_file { TablePlace::Database } else { TablePlace::Temporary };

    let mut warnings = Vec::new();
    // The tables that earlier statements have created or renamed, by their names in lower case.
    let mut known = BTreeMap::new();
    for (index, statement) in statements.iter().enumerate() {
        let Some(change) = parse_change(statement) else { continue };
        let TableChange { kind, table, result, .. } = &change;
        let place = match change.schema.as_deref() {
            Some("main") => main,
            Some("temp") => TablePlace::Temporary,
            Some(TOPIC_SCHEMA) => TablePlace::Topic,
            Some(_) => TablePlace::Database,
            None if *kind == ChangeKind::Create => main,
            None => match known.get(&table.to_ascii_lowercase()) {
                Some(place) => *place,
                None if db.table_exists(Some("main"), table.as_str())? => main,
                None if catalog.means_file(table)? => TablePlace::File,
                None if *kind != ChangeKind::Rows
                    && !is_created(table, &statements[index + 1..])
                    && catalog.is_topic(table) =>
                {
                    TablePlace::Topic
                }
                None => TablePlace::Database,
            },
        };
        if *kind == ChangeKind::Create || table != result {
            known.insert(result.to_ascii_lowercase(), place);
        }

        let is_useful = match (place, kind) {
            // The table of a topic writes new rows, and refuses other changes of rows itself.
            (TablePlace::Database, _) | (TablePlace::Topic, ChangeKind::Rows) => continue,
            (TablePlace::Temporary, ChangeKind::Drop) => continue,
            (_, ChangeKind::Drop) => is_created(table, &statements[index + 1..]),
            _ => is_read_later(result, &statements, index),
        };
        let (loss, remedy) = describe_loss(&change, place);
        if !is_useful {
            return Err(format!("{loss}: {remedy}").into());
        }
        if place == TablePlace::File && *kind != ChangeKind::Drop {
            warnings.push(loss);
        }
    }
    Ok(warnings)
}

/// What is lost, and what the user can do instead.
fn describe_loss(change: &TableChange, place: TablePlace) -> (String, String) {
    let table = &change.table;
    match (place, change.kind) {
        (TablePlace::File, ChangeKind::Drop) => (
            format!("{table} is a file, which a query does not delete"),
            "delete it in the shell".to_owned(),
        ),
        (TablePlace::File, _) => (
            format!("{table} is a file and no topic, so the changes of its table are not saved"),
            "select the rows that you want, and write a file with --output csv, or insert them \
             into a topic"
                .to_owned(),
        ),
        (TablePlace::Topic, ChangeKind::Drop) => (
            format!("{table} is a topic, which a query does not delete"),
            format!("use `kafkarium topics delete {}`", quote_word(table)),
        ),
        (TablePlace::Topic, _) => (
            format!("{table} is a topic, so the changes of its table are not saved"),
            "`kafkarium topics alter` changes its settings, and `kafkarium copy --rename` copies \
             it under another name"
                .to_owned(),
        ),
        _ => (
            format!("{table} is not saved, and no later statement reads it"),
            "keep it in a database with --db FILE and without `temp`, or create a topic with \
             `kafkarium topics create` and insert into that"
                .to_owned(),
        ),
    }
}

/// The change that the tokens of a statement make, unless it is one of an index or a trigger.
fn parse_change(statement: &[&str]) -> Option<TableChange> {
    let (verb, mut rest) = without_common_tables(statement).split_first()?;
    let mut schema = None;
    let kind = match verb.to_ascii_lowercase().as_str() {
        "insert" | "replace" | "update" | "delete" => {
            // As in `insert or ignore`.
            if skip_word(&mut rest, &["or"]) {
                rest = rest.get(1..)?;
            }
            skip_word(&mut rest, &["into", "from"]);
            ChangeKind::Rows
        }
        "create" => ChangeKind::Create,
        "alter" => ChangeKind::Alter,
        "drop" => ChangeKind::Drop,
        _ => return None,
    };

    if kind != ChangeKind::Rows {
        if skip_word(&mut rest, &["temp", "temporary"]) {
            schema = Some("temp".to_owned());
        }
        skip_word(&mut rest, &["virtual"]);
        if !skip_word(&mut rest, &["table", "view"]) {
            return None;
        }
        if skip_word(&mut rest, &["if"]) {
            skip_word(&mut rest, &["not"]);
            skip_word(&mut rest, &["exists"]);
        }
    }
    if let [name, ".", behind @ ..] = rest {
        schema = Some(unquote(name).to_ascii_lowercase());
        rest = behind;
    }

    let (table, mut rest) = rest.split_first()?;
    let is_renamed = skip_word(&mut rest, &["rename"]) && skip_word(&mut rest, &["to"]);
    let result = if is_renamed { rest.first()? } else { table };
    Some(TableChange { kind, schema, table: unquote(table).into(), result: unquote(result).into() })
}

/// Removes the first token if it is one of these words, and returns whether it was.
fn skip_word(tokens: &mut &[&str], words: &[&str]) -> bool {
    let is_found = tokens.first().is_some_and(|first| is_any_of(first, words));
    if is_found {
        *tokens = &tokens[1..];
    }
    is_found
}

/// A statement without the `with` clause at its beginning.
fn without_common_tables<'a>(statement: &'a [&'a str]) -> &'a [&'a str] {
    if !statement.first().is_some_and(|first| is_any_of(first, &["with"])) {
        return statement;
    }

    let verbs = ["select", "values", "insert", "replace", "update", "delete"];
    let mut depth = 0_u32;
    for (index, token) in statement.iter().enumerate() {
        match *token {
            "(" => depth += 1,
            ")" => depth = depth.saturating_sub(1),
            _ if depth == 0 && is_any_of(token, &verbs) => return &statement[index..],
            _ => {}
        }
    }
    &[]
}

/// Whether one of the statements creates a table or view of this name.
fn is_created(name: &str, statements: &[&[&str]]) -> bool {
    let mut changes = statements.iter().filter_map(|statement| parse_change(statement));
    changes
        .any(|change| change.kind == ChangeKind::Create && change.table.eq_ignore_ascii_case(name))
}

/// Whether a statement after the one at `index` may read a table, also through a view or under a
/// new name.
fn is_read_later(table: &str, statements: &[&[&str]], index: usize) -> bool {
    let mut names = vec![table.to_owned()];
    for (at, statement) in statements.iter().enumerate() {
        let has_word = |words: &[&str]| {
            statement.iter().any(|token| is_any_of(unquote(token).as_ref(), words))
        };
        let is_defining = |kind| statement.iter().take(3).any(|token| is_any_of(token, &[kind]));
        let is_read = names.iter().any(|name| reads_table(statement, name));

        // These see every table, and a trigger can pass on the rows of its own.
        let reads_all = has_word(&["vacuum", "sqlite_schema", "sqlite_master"]);
        if (at > index && (is_read || reads_all)) || (is_defining("trigger") && has_word(&[table]))
        {
            return true;
        }

        let Some(change) = parse_change(statement) else { continue };
        if (is_read && is_defining("view")) || change.table.eq_ignore_ascii_case(table) {
            names.push(change.result);
        }
    }
    false
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_changed_table_is_found_in_each_form_of_a_statement() {
        for (sql, expected) in [
            ("UPDATE OR IGNORE 'x.csv' set a = 1", Some("Rows x.csv x.csv")),
            ("with n(a) as (select 1) delete from \"t\" where a in n", Some("Rows t t")),
            ("replace into Main.t values (1)", Some("Rows main.t t")),
            ("create temp view if not exists v as select 1", Some("Create temp.v v")),
            ("drop table if exists topic.t", Some("Drop topic.t t")),
            ("alter table t rename to u", Some("Alter t u")),
            ("alter table t rename a to b", Some("Alter t t")),
            ("with n as (select 1) select replace(a, 'b', 'c') from n", None),
            ("explain delete from t", None),
            ("create index i on t (a)", None),
        ] {
            let found = parse_change(&tokenize(sql)).map(|change| {
                let schema = change.schema.map(|schema| schema + ".").unwrap_or_default();
                format!("{:?} {schema}{} {}", change.kind, change.table, change.result)
            });
            assert_eq!(found.as_deref(), expected, "{sql}");
        }
    }
}
