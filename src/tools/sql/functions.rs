//! The SQL function `ago('5 min')`, which SQLite lacks: a time like those in the column
//! `timestamp`.

use super::context::SqlContext;
use kafkarium_command::values::parse_duration;
use rusqlite::functions::FunctionFlags;
use rusqlite::{Connection, Error, Result};
use std::sync::Arc;

/// Registers the function with a connection.
pub(super) fn register(db: &Connection, shared: &Arc<SqlContext>) -> Result<()> {
    let deterministic = FunctionFlags::SQLITE_UTF8 | FunctionFlags::SQLITE_DETERMINISTIC;
    let clock = Arc::clone(shared);
    // The time is paused while a query runs, so that every record is compared with the same moment.
    db.create_scalar_function("ago", 1, deterministic, move |context| {
        let text: String = context.get(0).map_err(|_| {
            Error::UserFunctionError("ago takes a duration as text: ago('5 min')".into())
        })?;
        let ago =
            parse_duration(&text).map_err(|reason| Error::UserFunctionError(reason.into()))?;
        Ok(clock.query_start_ms() - i64::try_from(ago.as_millis()).unwrap_or(i64::MAX))
    })
}
