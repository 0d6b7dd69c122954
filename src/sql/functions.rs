//! The SQL functions that SQLite lacks: `ago('5 min')`, a time like those in the column `timestamp`; and `->` and
//! `->>`, which return null for a value that is not JSON instead of ending the query.
//!
//! For JSON they return SQLite's own result, from a second connection.

use super::SqlContext;
use kafkarium_command::values::parse_duration;
use rusqlite::functions::FunctionFlags;
use rusqlite::types::Value;
use rusqlite::{Connection, Error, Result};
use std::ffi::c_uint;
use std::sync::Arc;

/// How SQLite marks text that is JSON (`JSON_SUBTYPE`), so that `json_object` and others take it as it is.
const JSON_SUBTYPE: c_uint = 74;

/// The first integer that SQLite cannot store.
const INTEGER_LIMIT: f64 = 9_223_372_036_854_775_808.0;

/// Registers the functions with a connection.
pub(super) fn register(db: &Connection, shared: &Arc<SqlContext>) -> Result<()> {
    let deterministic = FunctionFlags::SQLITE_UTF8 | FunctionFlags::SQLITE_DETERMINISTIC;
    let clock = Arc::clone(shared);
    // The time is paused while a query runs, so that every record is compared with the same moment.
    db.create_scalar_function("ago", 1, deterministic, move |context| {
        let text: String = context
            .get(0)
            .map_err(|_| Error::UserFunctionError("ago takes a duration as text: ago('5 min')".into()))?;
        let ago = parse_duration(&text).map_err(|reason| Error::UserFunctionError(reason.into()))?;
        Ok(clock.query_start_ms() - i64::try_from(ago.as_millis()).unwrap_or(i64::MAX))
    })?;
    for (operator, subtype) in [("->", Some(JSON_SUBTYPE)), ("->>", None)] {
        let builtin_db = Connection::open_in_memory()?;
        let sql = format!("select ?1 {operator} ?2");
        let flags = deterministic | FunctionFlags::SQLITE_RESULT_SUBTYPE;
        db.create_scalar_function(operator, 2, flags, move |context| {
            let arguments = [context.get_raw(0), context.get_raw(1)];
            let result = builtin_db.prepare_cached(&sql)?.query_row(arguments, |row| row.get::<_, Value>(0));
            match result {
                // SQLite has no integers beyond 64 bits, and would round this one.
                Ok(Value::Real(number)) if subtype.is_none() && number.abs() >= INTEGER_LIMIT => {
                    let digits: String =
                        builtin_db.prepare_cached("select ?1 -> ?2")?.query_row(arguments, |row| row.get(0))?;
                    let is_integer = digits.trim_start_matches('-').bytes().all(|digit| digit.is_ascii_digit());
                    Ok((if is_integer { Value::Text(digits) } else { Value::Real(number) }, None))
                }
                Ok(value) => {
                    let subtype = subtype.filter(|_| value != Value::Null);
                    Ok((value, subtype))
                }
                Err(error) if error.to_string().contains("malformed JSON") => Ok((Value::Null, None)),
                Err(error) => Err(error),
            }
        })?;
    }
    Ok(())
}
