//! Projection pushdown: finds the fields of `value` that a statement reads, so that a topic passes
//! only those to SQLite.
//!
//! For `group by` and windows SQLite sorts whole columns, through a temporary file, and evaluates
//! `sum(value->>'total')` afterwards. Without a projection it would sort the whole topic.
//!
//! Invariant: a projection never changes a result. A statement that might use `value` in any other
//! way has none.

use super::json_index::JsonPathStep;
use super::json_operators::split_first_step;
use super::statement::{tokenize, unquote};
use rusqlite::Connection;

/// The top-level fields of `value` that a statement reads from the topics in the schema `temp`;
/// `None` if it needs whole values, or does not sort them.
pub(super) fn projected_fields(
    db: &Connection,
    sql: &str,
) -> rusqlite::Result<Option<Vec<String>>> {
    let tokens = tokenize(sql);
    let sorts = tokens.iter().any(|token| is_any_of(token, &["group", "over"]));
    if !sorts {
        return Ok(None);
    }
    let Some(fields) = named_fields(&tokens) else { return Ok(None) };

    // Views, triggers and other virtual tables can read a topic too, but only those of its own
    // schema.
    let other_readers = "select 1 from temp.sqlite_schema where type in ('view', 'trigger') \
        or rootpage = 0 and sql not like '% using topic' and sql not like '% using told'";
    Ok((!db.prepare(other_readers)?.exists([])?).then_some(fields))
}

fn is_any_of(token: &str, words: &[&str]) -> bool {
    words.iter().any(|word| token.eq_ignore_ascii_case(word))
}

/// The fields in all `value->>'field'` of a statement; `None` if it may read the column in another
/// way too.
fn named_fields(tokens: &[&str]) -> Option<Vec<String>> {
    // In `insert into totals (key, value) select` no column is read before `select`.
    let is_insert = is_any_of(tokens.first()?, &["insert"]);
    let start =
        if is_insert { tokens.iter().position(|token| is_any_of(token, &["select"]))? } else { 0 };

    let mut fields = Vec::new();
    for (position, token) in tokens.iter().enumerate().skip(start) {
        let before = &tokens[..position];
        let behind = &tokens[position + 1..];
        let follows =
            |words: &[&str]| before.last().is_some_and(|previous| is_any_of(previous, words));

        let reads_unnamed_columns = is_any_of(token, &["natural"])
            || (*token == "*" && follows(&["select", "distinct", "all", "returning", ",", "."]))
            || (*token != "(" && follows(&["in"]));
        if reads_unnamed_columns {
            return None;
        }

        // SQLite accepts a string as the name of a column in `o.'value'` and
        // `using (key, 'value')`.
        let may_be_column = !token.starts_with('\'') || follows(&[".", "(", ","]);
        if may_be_column && unquote(token).eq_ignore_ascii_case("value") {
            fields.push(field_of_column(before, behind)?);
        }
    }

    fields.sort();
    fields.dedup();
    Some(fields)
}

/// The field that is read from a column between these tokens.
fn field_of_column(mut before: &[&str], behind: &[&str]) -> Option<String> {
    while let [rest @ .., _table, "."] = before {
        before = rest;
    }

    // These operators have the precedence of `->>`, so the column is their operand. A sign binds
    // more tightly, but it gives the same for a whole object as for a part of it.
    if matches!(before.last(), Some(&("|" | "->" | "->>"))) {
        return None;
    }

    let ["->" | "->>", path, rest @ ..] = behind else { return None };
    let is_string = path.starts_with('\'') && rest.first() != Some(&".");
    match split_first_step(&unquote(path)) {
        Some((JsonPathStep::Name(name), _)) if is_string => Some(name.to_owned()),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn fields(db: &Connection, sql: &str) -> Option<String> {
        projected_fields(db, sql).expect("a schema").map(|fields| fields.join(" "))
    }

    #[test]
    fn a_statement_that_reads_only_fields_has_a_projection() {
        let db = Connection::open_in_memory().expect("a database");
        for (sql, expected) in [
            (
                "select value->>'city', count(*), sum(VALUE ->> 'total' * 2) from t group by 1",
                "city total",
            ),
            (
                "select o.\"value\"->'a'->>'b', max([value]->>'$.c[0].d') from t o group by value->>'a'",
                "a c",
            ),
            (
                "select sum(value->>'value') over (order by value->>'it''s') from t where key in ('a')",
                "it's value",
            ),
            (
                "insert into u (key, value) select key, sum(value->>'a' - value->>'b') from t group by 1",
                "a b",
            ),
        ] {
            assert_eq!(fields(&db, sql).as_deref(), Some(expected), "{sql}");
        }
        assert_eq!(fields(&db, "select value->>'city' from t"), None, "nothing is sorted");
    }

    #[test]
    fn any_other_use_of_the_column_prevents_it() {
        let db = Connection::open_in_memory().expect("a database");
        for other in [
            "length(value) from t",
            "`Value` from t",
            "t.'value' from t",
            "1 [it's], value, 2 [it's] from t",
            "1 /*/ ' */, value /* ' */ from t",
            "* from t",
            "t.* from t",
            "1 from (select distinct * from t)",
            "1 from t natural join u",
            "1 from t join u using ('value')",
            "(1, 2, 3, 4, 5, 6, 7) in t from u",
            "key || temp.\"t\"\"\".value ->> 'b' from t",
            "key ->> value ->> 'b' from t",
            "value->>key from t",
            "value->>\"key\" from t",
            "value->>'t'.key from t",
            "value->>0 from t",
            "value->'$' from t",
            "value->>'$.\"b\"' from t",
        ] {
            assert_eq!(
                fields(&db, &format!("select value->>'a', {other} group by 1")),
                None,
                "{other}"
            );
        }
    }

    #[test]
    fn a_view_prevents_it() {
        let db = Connection::open_in_memory().expect("a database");
        db.execute_batch(
            "create temp table t (value); create temp view v as select length(value) n from t",
        )
        .expect("a view");
        assert_eq!(fields(&db, "select n from v group by 1"), None);
    }
}
