//! The result of an SQL query for the console.

use std::sync::Arc;

/// A cell of a result.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct SqlCell {
    /// Its text: one line without control characters.
    pub text: String,
    /// Its number, if it is one.
    pub number: Option<f64>,
}

/// A result.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct SqlResult {
    /// The names of its columns.
    pub columns: Vec<String>,
    /// Its first rows, limited for a reader.
    pub rows: Vec<Vec<SqlCell>>,
    /// There are more.
    pub has_more: bool,
    /// Why there is no result, or an old one; empty: no problem.
    pub problem: String,
    /// Values that are not JSON although they should be.
    pub not_json: u64,
}

/// The state of an SQL query that runs repeatedly.
#[derive(Debug, Clone, Default)]
pub struct SqlQueryState {
    /// The newest result; `None`: there is none yet.
    pub result: Option<Arc<SqlResult>>,
    pub result_count: u64,
    /// How much the next run has read, in percent; `None`: none is running.
    pub percent: Option<u64>,
}

impl SqlQueryState {
    /// Whether another state shows the same.
    pub fn shows_same_as(&self, other: &SqlQueryState) -> bool {
        (self.result_count, self.percent) == (other.result_count, other.percent)
    }
}
