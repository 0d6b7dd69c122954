//! Joins on an expression other than the key: `on p.value->>'order' = o.value->>'id'`. A topic that
//! would be read again for every row of another table is copied into a temporary table with an
//! index on that expression.
//!
//! SQLite's query plan shows which indexes it would use: they are tried on empty tables. The
//! statement itself does not change.
//!
//! Invariant: a topic that a statement writes to is never replaced.

use super::QueryError;
use super::context::SqlContext;
use super::decoding::{self, KeyOrValue};
use super::range::TopicScanRange;
use super::statement::{
    QueryPlanStep, query_plan, quote_identifier, sqlite_error_message, tokenize,
};
use super::topic_reader::TopicScanReader;
use rusqlite::{Connection, Statement, params};
use std::collections::BTreeSet;

/// Columns that a join may compare, beside fields of JSON.
const PLAIN_COLUMNS: [&str; 3] = ["key", "partition, offset", "timestamp"];
/// Fields of JSON that are tried.
const FIELDS_MAX: usize = 30;
/// The prefix of an index's name, before its number.
const INDEX_PREFIX: &str = "kafkarium_join_";
const COLUMNS: &str = "partition integer, offset integer, timestamp integer, key text, value \
                       text, headers text, topic text";

/// The topic that a step reads from the cluster without a key:
/// `SCAN p VIRTUAL TABLE INDEX 0:p= payments`.
fn scanned_topic(step: &QueryPlanStep) -> Option<&str> {
    let (_, index) = step.detail.split_once(" VIRTUAL TABLE INDEX ")?;
    let (codes, rest) = index.split_once(':')?.1.split_once(' ')?;
    if codes.contains("k=") { None } else { rest.split(' ').next() }
}

/// The topics that a plan scans more than once.
fn rescanned_topics(plan: &[QueryPlanStep], topics: &BTreeSet<String>) -> BTreeSet<String> {
    let is_loop = |step: &QueryPlanStep| {
        step.detail.starts_with("SCAN ") || step.detail.starts_with("SEARCH ")
    };

    // A step repeats if it is in a correlated subquery, or follows another loop of its join.
    let is_inner = |position: usize| {
        let step = &plan[position];
        let mut above = step.parent;
        while let Some(parent) = plan.iter().find(|other| other.id == above) {
            if parent.detail.starts_with("CORRELATED ") {
                return true;
            }
            above = parent.parent;
        }
        plan[..position].iter().any(|before| before.parent == step.parent && is_loop(before))
    };

    let found = (0..plan.len())
        .filter(|position| is_inner(*position))
        .filter_map(|position| scanned_topic(&plan[position]));
    found.filter(|topic| topics.contains(*topic)).map(str::to_owned).collect()
}

/// The fields of JSON that a statement names, as expressions: `value ->> 'order'`.
fn json_field_exprs(tokens: &[&str]) -> Vec<String> {
    let is = |position: usize, word: &str| {
        tokens.get(position).is_some_and(|token| token.eq_ignore_ascii_case(word))
    };

    let mut found = Vec::new();
    for position in 0..tokens.len() {
        if !["key", "value", "headers"].iter().any(|column| is(position, column)) {
            continue;
        }

        let is_step = |at: usize| {
            tokens[at].starts_with("->")
                && tokens.get(at + 1).is_some_and(|step| {
                    step.starts_with(|character: char| {
                        character == '\'' || character.is_ascii_digit()
                    })
                })
        };
        let mut end = position + 1;
        while end < tokens.len() && is_step(end) {
            end += 2;
        }
        if end == position + 1 {
            continue;
        }

        let field = tokens[position..end].join(" ");
        let is_text = is(end, "as") && is(end + 1, "text") && is(end + 2, ")");
        let field = if is_text { format!("cast({field} as text)") } else { field };
        if !found.contains(&field) && found.len() < FIELDS_MAX {
            found.push(field);
        }
    }
    found
}

/// Whether a statement writes to a table.
fn writes_to_table(tokens: &[&str], name: &str) -> bool {
    let is_name = |token: &str| token.trim_matches(['"', '`']).eq_ignore_ascii_case(name);
    let writes = |word: &str| ["into", "update"].iter().any(|verb| word.eq_ignore_ascii_case(verb));
    let is_deleted = |at: usize| at > 1 && tokens[at - 2].eq_ignore_ascii_case("delete");
    (1..tokens.len()).any(|at| is_name(tokens[at]) && (writes(tokens[at - 1]) || is_deleted(at)))
}

/// Replaces the virtual table of a topic by an empty table, with an index on each candidate.
fn create_indexed_table(
    db: &Connection,
    topic: &str,
    candidates: &[String],
) -> rusqlite::Result<()> {
    let table = quote_identifier(topic);
    db.execute_batch(&format!("drop table temp.{table}; create temp table {table} ({COLUMNS})"))?;
    for (number, what) in candidates.iter().enumerate() {
        // What cannot have an index is left to SQLite.
        let _ = db.execute_batch(&format_create_index(topic, number, what));
    }
    Ok(())
}

fn format_create_index(topic: &str, number: usize, expression: &str) -> String {
    format!(
        "create index temp.{} on {} ({expression})",
        quote_identifier(&format!("{INDEX_PREFIX}{number}_{topic}")),
        quote_identifier(topic)
    )
}

/// Fills the temporary table of a topic with all its records, in one transaction.
fn copy_topic_into_table(
    db: &Connection,
    shared: &SqlContext,
    topic: &str,
) -> Result<(), QueryError> {
    let mut insert = db.prepare(&format!(
        "insert into temp.{} values (?1, ?2, ?3, ?4, ?5, ?6, ?7)",
        quote_identifier(topic)
    ))?;
    let mut reader = shared.open_reader(topic, &TopicScanRange::default());

    // The transaction has to end after an error too.
    db.execute_batch("begin")?;
    let copied = insert_records(&mut insert, &mut reader, shared, topic);
    db.execute_batch("commit")?;
    copied.map_err(QueryError::Query)
}

/// Decodes each record of a reader, and runs `insert` with its [`COLUMNS`].
fn insert_records(
    insert: &mut Statement<'_>,
    reader: &mut TopicScanReader,
    shared: &SqlContext,
    topic: &str,
) -> Result<(), String> {
    while let Some((partition, records)) = reader.next_records()? {
        for record in &records {
            let key = shared.decoder.decode_part(topic, KeyOrValue::Key, record)?;
            let value = shared.decoder.decode_part(topic, KeyOrValue::Value, record)?;
            shared.monitor.count_record();
            shared.count_value_format(&value);

            let headers = decoding::headers_to_json(&record.headers);
            let row =
                params![partition, record.offset, record.timestamp, key, value, headers, topic];
            insert.execute(row).map_err(|error| sqlite_error_message(&error))?;
        }
    }
    Ok(())
}

/// The topics that are copied into temporary tables while a statement runs.
#[derive(Debug, Default)]
pub(super) struct SqlTemporaryTopicTables(Vec<String>);

impl SqlTemporaryTopicTables {
    /// Copies topics into tables if a statement would read them repeatedly.
    ///
    /// # Errors
    /// If a topic cannot be read.
    pub(crate) fn materialize_for_statement(
        db: &Connection,
        shared: &SqlContext,
        topics: &BTreeSet<String>,
        sql: &str,
    ) -> Result<SqlTemporaryTopicTables, QueryError> {
        let mut materialized = SqlTemporaryTopicTables::default();
        // The user could roll this back with an open transaction.
        if topics.is_empty() || !db.is_autocommit() {
            return Ok(materialized);
        }

        if let Err(error) = materialized.materialize(db, shared, topics, sql) {
            materialized.restore_virtual_tables(db)?;
            return Err(error);
        }
        Ok(materialized)
    }

    /// Replaces each topic that the statement would scan repeatedly by a table with its records,
    /// and with the indexes that the new plan uses.
    fn materialize(
        &mut self,
        db: &Connection,
        shared: &SqlContext,
        topics: &BTreeSet<String>,
        sql: &str,
    ) -> Result<(), QueryError> {
        // A statement that is itself an `explain` has no plan.
        let Ok(mut steps) = query_plan(db, sql) else { return Ok(()) };
        let mut slow = rescanned_topics(&steps, topics);
        if slow.is_empty() {
            return Ok(());
        }

        let tokens = tokenize(sql);
        let candidates: Vec<String> =
            PLAIN_COLUMNS.map(str::to_owned).into_iter().chain(json_field_exprs(&tokens)).collect();

        // If one is a table, SQLite may begin with it and read another one repeatedly.
        while let Some(topic) =
            slow.iter().find(|topic| !self.0.contains(topic) && !writes_to_table(&tokens, topic))
        {
            create_indexed_table(db, topic, &candidates)?;
            self.0.push(topic.clone());
            steps = query_plan(db, sql)?;
            slow = rescanned_topics(&steps, topics);
        }

        for topic in &self.0 {
            let name = |number: usize| format!("{INDEX_PREFIX}{number}_{topic}");
            let is_used = |number: &usize| {
                steps.iter().any(|step| step.detail.contains(&format!(" {} ", name(*number))))
            };
            let used: Vec<usize> = (0..candidates.len()).filter(is_used).collect();

            // The table is filled without indexes, and then gets only those that are used.
            for number in 0..candidates.len() {
                db.execute_batch(&format!(
                    "drop index if exists temp.{}",
                    quote_identifier(&name(number))
                ))?;
            }
            copy_topic_into_table(db, shared, topic)?;
            for number in used {
                db.execute_batch(&format_create_index(topic, number, &candidates[number]))?;
            }
        }
        Ok(())
    }

    /// Replaces the tables by topics again, after the statement.
    pub(crate) fn restore_virtual_tables(&mut self, db: &Connection) -> rusqlite::Result<()> {
        self.0.drain(..).try_for_each(|topic| {
            let table = quote_identifier(&topic);
            db.execute_batch(&format!(
                "drop table temp.{table}; create virtual table temp.{table} using topic"
            ))
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_fields_of_a_statement_are_found() {
        let sql = "select o.value ->> 'city' -- value->>'x'\n from orders o join payments p on p.value->'a'->0->>'b' = o.value->>'id' \
            and cast(p.value->>'c' as text) = o.key and o.value ->> 'it''s' = 1";
        let expected = [
            "value ->> 'city'",
            "value -> 'a' -> 0 ->> 'b'",
            "value ->> 'id'",
            "cast(value ->> 'c' as text)",
        ];
        assert_eq!(json_field_exprs(&tokenize(sql))[..4], expected);
    }

    #[test]
    fn written_tables_are_detected() {
        let tokens = tokenize(
            "insert into \"big-orders\" (key) select o.key from orders o join \"big-orders\" b using (offset)",
        );
        assert_eq!(
            ["big-orders", "orders", "BIG-ORDERS"].map(|name| writes_to_table(&tokens, name)),
            [true, false, true]
        );
        assert!(writes_to_table(&super::tokenize("delete from orders"), "orders"));
    }

    #[test]
    fn the_plan_shows_which_topics_are_rescanned() {
        let step =
            |id, parent, detail: &str| QueryPlanStep { id, parent, detail: detail.to_owned() };
        let topics = ["orders", "payments"].map(str::to_owned).into_iter().collect();
        let found = |plan: &[QueryPlanStep]| {
            rescanned_topics(plan, &topics).into_iter().collect::<Vec<_>>()
        };
        let orders = || step(1, 0, "SCAN o VIRTUAL TABLE INDEX 0: orders");
        assert_eq!(
            found(&[orders(), step(2, 0, "SCAN p VIRTUAL TABLE INDEX 0:p= payments LEFT-JOIN")]),
            ["payments"]
        );
        assert!(
            found(&[orders(), step(2, 0, "SCAN p VIRTUAL TABLE INDEX 0:k= payments")]).is_empty(),
            "by its key"
        );
        assert!(
            found(&[orders(), step(2, 0, "SCAN j VIRTUAL TABLE INDEX 1:")]).is_empty(),
            "json_each"
        );
        let below = step(3, 2, "SCAN p VIRTUAL TABLE INDEX 0: payments");
        assert_eq!(
            found(&[orders(), step(2, 0, "CORRELATED SCALAR SUBQUERY 1"), below]),
            ["payments"]
        );
    }
}
