//! `json_each` and `json_tree` of SQLite, except that a value that is not JSON has no rows instead
//! of ending the query.
//!
//! For JSON they return SQLite's own result, from a second connection.
#![expect(unsafe_code, reason = "the traits of virtual tables are unsafe")]

use parking_lot::Mutex;
use rusqlite::types::Value;
use rusqlite::vtab::{
    Context, Filters, IndexConstraintOp, IndexInfo, Module, VTab, VTabConnection, VTabCursor,
};
use rusqlite::{Connection, Result, ffi, params};
use std::borrow::Cow;
use std::ffi::{CStr, c_int};
use std::sync::Arc;

/// The functions.
const NAMES: [&CStr; 2] = [c"json_each", c"json_tree"];
const MODULE: Module<JsonEachTable> = Module::eponymous_only_module();
const DECLARATION: &CStr =
    c"create table each (key, value, type, atom, id, parent, fullkey, path, json hidden, root hidden)";
/// How many columns a result has; the arguments follow them.
const COLUMNS: usize = 8;
/// The column that is the JSON, and the one that is the path to where it begins.
const JSON_COLUMN: c_int = 8;
const ROOT_COLUMN: c_int = 9;

/// Registers both functions with a connection.
pub(super) fn register(db: &Connection) -> Result<()> {
    NAMES.into_iter().try_for_each(|name| db.create_module(name, &MODULE, None::<()>))
}

/// The virtual table of `json_each` or `json_tree`.
#[repr(C)]
struct JsonEachTable {
    /// SQLite's own part; it has to be the first.
    base: ffi::sqlite3_vtab,
    sql: String,
    builtin_db: Arc<Mutex<Connection>>,
}

// SAFETY: the pointers in SQLite's part are its own, and go where the connection goes, which is on
// one thread at a time.
unsafe impl Send for JsonEachTable {}

// SAFETY: the struct is `repr(C)` and begins with `sqlite3_vtab`, as the trait wants it.
unsafe impl VTab for JsonEachTable {
    type Aux = ();
    type Cursor<'a> = JsonEachCursor;

    fn connect(
        _db: &mut VTabConnection,
        _aux: Option<&()>,
        module: &str,
        _database: &str,
        _table: &str,
        _arguments: &[&str],
    ) -> Result<(Cow<'static, CStr>, JsonEachTable)> {
        let sql = format!(
            "select key, value, type, atom, id, parent, fullkey, path from {module}(?1, ?2)"
        );
        let builtin_db = Arc::new(Mutex::new(Connection::open_in_memory()?));
        Ok((
            Cow::Borrowed(DECLARATION),
            JsonEachTable { base: ffi::sqlite3_vtab::default(), sql, builtin_db },
        ))
    }

    /// Passes the arguments of the function to the cursor. SQLite presents them as conditions on
    /// the hidden columns, and a plan in which one is not known yet is refused.
    fn best_index(&self, info: &mut IndexInfo) -> Result<bool> {
        let mut json = None;
        let mut root = None;
        for (index, condition) in info
            .constraints()
            .enumerate()
            .filter(|(_, condition)| condition.column() >= JSON_COLUMN)
        {
            if !condition.is_usable() {
                return Ok(false);
            }
            if condition.operator() == IndexConstraintOp::SQLITE_INDEX_CONSTRAINT_EQ {
                if condition.column() == ROOT_COLUMN {
                    root = Some(index);
                } else {
                    json = Some(index);
                }
            }
        }

        for (count, index) in json.into_iter().chain(root).enumerate() {
            let mut usage = info.constraint_usage(index);
            usage.set_argv_index(c_int::try_from(count + 1).expect("two at most"));
            usage.set_omit(true);
        }

        // Without JSON there is nothing to go through.
        info.set_estimated_cost(if json.is_some() { 10.0 } else { 1e9 });
        info.set_idx_num(c_int::from(json.is_some()));
        Ok(true)
    }

    fn open(&self) -> Result<JsonEachCursor> {
        Ok(JsonEachCursor {
            base: ffi::sqlite3_vtab_cursor::default(),
            sql: self.sql.clone(),
            builtin_db: Arc::clone(&self.builtin_db),
            arguments: [Value::Null, Value::Null],
            rows: Vec::new(),
            at: 0,
        })
    }
}

/// The rows of one call.
#[repr(C)]
struct JsonEachCursor {
    /// SQLite's own part; it has to be the first.
    base: ffi::sqlite3_vtab_cursor,
    sql: String,
    builtin_db: Arc<Mutex<Connection>>,
    arguments: [Value; 2],
    rows: Vec<[Value; COLUMNS]>,
    at: usize,
}

// SAFETY: the struct is `repr(C)` and begins with `sqlite3_vtab_cursor`, as the trait wants it.
unsafe impl VTabCursor for JsonEachCursor {
    /// Runs SQLite's own function with the arguments, and keeps all its rows.
    fn filter(
        &mut self,
        has_json: c_int,
        _codes: Option<&CStr>,
        values: &Filters<'_>,
    ) -> Result<()> {
        self.at = 0;
        self.rows = Vec::new();
        if has_json == 0 {
            return Ok(());
        }

        let root = if values.len() > 1 { values.get(1)? } else { Value::Text("$".to_owned()) };
        self.arguments = [values.get(0)?, root];
        let builtin_db = self.builtin_db.lock();
        let mut statement = builtin_db.prepare_cached(&self.sql)?;
        let mut rows = statement.query(params![self.arguments[0], self.arguments[1]])?;

        loop {
            match rows.next() {
                Ok(None) => return Ok(()),
                Ok(Some(row)) => {
                    let mut cells = std::array::from_fn(|_| Value::Null);
                    for (index, cell) in cells.iter_mut().enumerate() {
                        *cell = row.get(index)?;
                    }
                    self.rows.push(cells);
                }
                Err(error) if error.to_string().contains("malformed JSON") => return Ok(()),
                Err(error) => return Err(error),
            }
        }
    }

    fn next(&mut self) -> Result<()> {
        self.at += 1;
        Ok(())
    }

    fn eof(&self) -> bool {
        self.at >= self.rows.len()
    }

    fn column(&self, context: &mut Context, column: c_int) -> Result<()> {
        let index = usize::try_from(column).unwrap_or(0);
        context.set_result(
            self.rows[self.at].get(index).unwrap_or_else(|| &self.arguments[index - COLUMNS]),
        )
    }

    fn rowid(&self) -> Result<i64> {
        Ok(i64::try_from(self.at).unwrap_or(i64::MAX))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_value_that_is_not_json_has_no_rows() {
        let db = Connection::open_in_memory().expect("a database");
        register(&db).expect("known");
        let query = |sql: &str| {
            db.query_row(sql, [], |row| row.get::<_, String>(0)).map_err(|error| error.to_string())
        };
        let from = r#"from (select '{"items":["a",{"b":1.5}]}' v union all select 'no JSON' union all select null union all select '{"items":["c"]}') t"#;
        let each = format!(
            "select group_concat(e.value || e.fullkey, ' ') {from}, json_each(t.v, '$.items') e"
        );
        assert_eq!(query(&each).as_deref(), Ok(r#"a$.items[0] {"b":1.5}$.items[1] c$.items[0]"#));
        let tree = format!(
            "select group_concat(e.atom, ' ') {from}, json_tree(v) e where e.atom is not null"
        );
        assert_eq!(query(&tree).as_deref(), Ok("a 1.5 c"));
        assert_eq!(
            query("select group_concat(key || type) from json_each('{\"a\":1,\"b\":null}')")
                .as_deref(),
            Ok("ainteger,bnull")
        );
        assert!(query("select * from json_each('{}', 'x')").is_err(), "a path that is none");
    }
}
