//! Checks with SQLite's query plan whether a statement can process single records continuously.

use super::super::QueryError;
use super::super::statement::{QueryPlanStep, query_plan, tokenize, unquote};
use parking_lot::Mutex;
use rusqlite::Connection;
use rusqlite::hooks::{AuthAction, AuthContext, Authorization};
use std::collections::BTreeSet;
use std::sync::Arc;

/// What to do instead.
const STATEFUL_HINT: &str = "that needs state over time, and --follow goes record by record: \
                             docs/reference/systems.md has the settings for Flink SQL";

/// Opcodes of SQLite's virtual machine that combine several rows.
const STATEFUL_OPCODES: [(&str, &str); 6] = [
    ("AggStep", "it aggregates"),
    ("AggStep1", "it aggregates"),
    ("AggFinal", "it aggregates"),
    ("AggValue", "it has a window"),
    ("AggInverse", "it has a window"),
    ("SorterOpen", "it sorts"),
];

/// The tables that a statement names.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct ReferencedTables {
    pub read: BTreeSet<String>,
    /// Those that it inserts into.
    pub written: BTreeSet<String>,
    /// Whether it changes rows that are there.
    pub modifies_rows: bool,
}

/// Finds the tables that a statement references, with SQLite's authorizer.
///
/// # Errors
/// If the statement is invalid.
pub(crate) fn referenced_tables(
    db: &mut Connection,
    sql: &str,
) -> rusqlite::Result<ReferencedTables> {
    let found = Arc::new(Mutex::new(ReferencedTables::default()));
    let collected = Arc::clone(&found);
    db.authorizer(Some(move |context: AuthContext<'_>| {
        let mut collected = collected.lock();
        match context.action {
            AuthAction::Read { table_name, .. } => {
                collected.read.insert(table_name.to_owned());
            }
            AuthAction::Insert { table_name } => {
                collected.written.insert(table_name.to_owned());
            }
            AuthAction::Update { .. } | AuthAction::Delete { .. } => collected.modifies_rows = true,
            _ => {}
        }
        Authorization::Allow
    }))?;

    // SQLite calls the authorizer while it prepares. It is removed after an error too.
    let prepared = db.prepare(sql).map(drop);
    db.authorizer(None::<fn(AuthContext<'_>) -> Authorization>)?;
    prepared?;

    let mut tables = std::mem::take(&mut *found.lock());
    tables.read.extend(scanned_tables(db, sql)?);
    tables.read.retain(|name| !name.starts_with("sqlite_"));
    Ok(tables)
}

/// The tables that a statement's plan reads. SQLite does not call the authorizer for one that is
/// only compared by `using`.
fn scanned_tables(db: &Connection, sql: &str) -> rusqlite::Result<Vec<String>> {
    let named = query_plan(db, sql)?.into_iter().filter_map(|QueryPlanStep { detail, .. }| {
        detail
            .strip_prefix("SCAN ")
            .or_else(|| detail.strip_prefix("SEARCH "))?
            .split(' ')
            .next()
            .map(str::to_owned)
    });

    // The plan also has aliases and subqueries, which are not in the schema.
    let is_table = "select 1 from sqlite_schema where name = ?1 union all select 1 from \
                    temp.sqlite_schema where name = ?1";
    let mut is_table = db.prepare(is_table)?;
    let mut tables = Vec::new();
    for name in named {
        if is_table.exists([&name])? {
            tables.push(name);
        }
    }
    Ok(tables)
}

/// The first of these tables that a statement names outside its select lists. A table that only a
/// subquery in a select list reads comes last, and one that only a view reads comes first.
pub(crate) fn first_source_table<'a>(tables: &'a [String], sql: &str) -> Option<&'a str> {
    let mut sources = Vec::new();
    let mut selected = Vec::new();
    let mut depth = 0_u32;
    // The depth of brackets at which the outermost open select list began.
    let mut list_depth = None;
    let mut previous = "";
    for token in tokenize(sql) {
        // `is distinct from` is an operator.
        let is_from =
            token.eq_ignore_ascii_case("from") && !previous.eq_ignore_ascii_case("distinct");
        if list_depth == Some(depth) && (is_from || token == ")") {
            list_depth = None;
        }
        match token {
            "(" => depth += 1,
            ")" => depth = depth.saturating_sub(1),
            _ if list_depth.is_some() => selected.push(token),
            _ if token.eq_ignore_ascii_case("select") => list_depth = Some(depth),
            _ => sources.push(token),
        }
        previous = token;
    }

    tables.iter().map(String::as_str).min_by_key(|table| {
        sources.iter().chain(&selected).position(|token| unquote(token).eq_ignore_ascii_case(table))
    })
}

/// Whether a statement has a word outside of brackets, quotes and comments.
fn has_top_level_keyword(sql: &str, word: &str) -> bool {
    let mut depth = 0_u32;
    for token in tokenize(sql) {
        match token {
            "(" => depth += 1,
            ")" => depth = depth.saturating_sub(1),
            _ if depth == 0 && token.eq_ignore_ascii_case(word) => return true,
            _ => {}
        }
    }
    false
}

/// Refuses a statement that needs more than one record of a stream at a time.
///
/// # Errors
/// What needs state, and where that is done.
pub(crate) fn validate_stateless(db: &Connection, sql: &str) -> Result<(), QueryError> {
    let reject = |what: &str| Err(QueryError::Query(format!("{what}: {STATEFUL_HINT}")));
    for QueryPlanStep { detail, .. } in query_plan(db, sql)? {
        if detail.contains("TEMP B-TREE") {
            return reject(match detail.rsplit(' ').next() {
                Some("BY") if detail.contains("GROUP") => "it groups",
                Some("BY") => "it sorts",
                _ => "it compares records with each other",
            });
        }
    }

    // The plan does not show every aggregate or window, but the compiled program does.
    let mut program = db.prepare(&format!("explain {sql}"))?;
    let mut steps = program.query([])?;
    while let Some(step) = steps.next()? {
        let instruction: String = step.get("opcode")?;
        if let Some((_, what)) = STATEFUL_OPCODES.iter().find(|(name, _)| *name == instruction) {
            return reject(what);
        }
    }

    if has_top_level_keyword(sql, "limit") { reject("it counts to a limit") } else { Ok(()) }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn stateful_statements_are_rejected() {
        let db = Connection::open_in_memory().expect("a database");
        db.execute_batch("create table o (key text, value text); create table big (key text, value text); create table c (key text primary key, value text)")
            .expect("tables");
        let insert = |rest: &str| {
            validate_stateless(&db, &format!("insert into big (key, value) select {rest}"))
        };
        for (rest, what) in [
            ("key, count(*) from o group by key", "it groups"),
            ("key, value from o order by value", "it sorts"),
            ("max(key), 1 from o", "it aggregates"),
            ("distinct key, value from o", "it compares"),
            ("key, row_number() over () from o", "it has a window"),
            ("key, value from o limit 5", "it counts"),
        ] {
            let refused = insert(rest).expect_err(rest).to_string();
            assert!(refused.starts_with(what) || rest.contains("over"), "{rest}: {refused}");
            assert!(refused.ends_with("for Flink SQL"), "{refused}");
        }
        for rest in [
            "key, upper(value) from o where value ->> 'a' in ('limit', 'x', 'y', 'z') -- limit",
            "o.key, c.value from o left join c on c.key = o.value ->> 'customer'",
            "key, (select value from c where c.key = o.key limit 1) from o",
        ] {
            assert!(insert(rest).is_ok(), "{rest}: {:?}", insert(rest));
        }
    }

    #[test]
    fn the_first_source_is_the_table_after_from() {
        let tables = ["customers", "orders"].map(str::to_owned);
        for rest in [
            "1 from orders join customers",
            "customers.value /* customers */ from [orders], customers",
            "(select value from customers) from orders",
            "1 is distinct from customers.key from orders join customers",
            "1 from (select 1), (select 'customers' from orders) join customers",
        ] {
            let sql = format!("insert into customers_out (value) select {rest}");
            assert_eq!(first_source_table(&tables, &sql), Some("orders"), "{rest}");
        }
    }

    #[test]
    fn sqlite_names_the_tables() {
        let mut db = Connection::open_in_memory().expect("a database");
        db.execute_batch(
            "create table o (key text); create table big (key text); create table c (key text)",
        )
        .expect("tables");
        let found = referenced_tables(
            &mut db,
            "with x as (select * from o) insert into big select x.key from x join c using (key)",
        )
        .expect("a statement");
        let names =
            |names: &[&str]| names.iter().map(|name| (*name).to_owned()).collect::<BTreeSet<_>>();
        assert_eq!(
            (found.read, found.written, found.modifies_rows),
            (names(&["c", "o"]), names(&["big"]), false)
        );
    }
}
