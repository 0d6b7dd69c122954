//! The range of a topic that conditions on `partition`, `offset` and `timestamp` select, so that
//! the rest is not read.
//!
//! Invariant: no matching record is left out. SQLite checks every condition again, so the range can
//! be too large but never too small.
//!
//! An upper bound of time does not reduce the range: clients set timestamps, so an older record can
//! follow a newer one.

use rusqlite::types::ValueRef;
use rusqlite::vtab::IndexConstraintOp;
use std::collections::BTreeSet;

/// The indexes of the columns that can narrow a scan.
pub(crate) const PARTITION_COLUMN: i32 = 0;
pub(crate) const OFFSET_COLUMN: i32 = 1;
pub(crate) const TIMESTAMP_COLUMN: i32 = 2;

/// A half-open interval of integers.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct SqlIntegerRange {
    /// The first.
    pub from: i64,
    /// The first that is too large.
    pub to: i64,
}

impl SqlIntegerRange {
    const ALL: SqlIntegerRange = SqlIntegerRange { from: i64::MIN, to: i64::MAX };
    const NONE: SqlIntegerRange = SqlIntegerRange { from: 0, to: 0 };

    fn intersect(&mut self, other: SqlIntegerRange) {
        *self = SqlIntegerRange { from: self.from.max(other.from), to: self.to.min(other.to) };
    }

    /// Whether a number is among them.
    pub(crate) fn contains(self, number: i64) -> bool {
        (self.from..self.to).contains(&number)
    }
}

/// The partitions, offsets and time of a topic that a query reads.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct TopicScanRange {
    pub partitions: SqlIntegerRange,
    /// Only these of them.
    pub partition_set: Option<BTreeSet<i64>>,
    pub offsets: SqlIntegerRange,
    /// Records from this time on, in milliseconds since 1970.
    pub since_ms: i64,
}

impl Default for TopicScanRange {
    fn default() -> TopicScanRange {
        TopicScanRange {
            partitions: SqlIntegerRange::ALL,
            partition_set: None,
            offsets: SqlIntegerRange::ALL,
            since_ms: 0,
        }
    }
}

/// Encodes a constraint as two characters for SQLite's index string; `None` if it cannot narrow a
/// scan.
pub(crate) fn encode_constraint(column: i32, operator: &IndexConstraintOp) -> Option<[char; 2]> {
    let column = match column {
        PARTITION_COLUMN => 'p',
        OFFSET_COLUMN => 'o',
        TIMESTAMP_COLUMN => 't',
        _ => return None,
    };
    let operator = match operator {
        IndexConstraintOp::SQLITE_INDEX_CONSTRAINT_EQ
        | IndexConstraintOp::SQLITE_INDEX_CONSTRAINT_IS => '=',
        IndexConstraintOp::SQLITE_INDEX_CONSTRAINT_GT => '>',
        IndexConstraintOp::SQLITE_INDEX_CONSTRAINT_GE => ']',
        IndexConstraintOp::SQLITE_INDEX_CONSTRAINT_LT => '<',
        IndexConstraintOp::SQLITE_INDEX_CONSTRAINT_LE => '[',
        _ => return None,
    };
    Some([column, operator])
}

/// The integers that compare like this with a number.
fn float_comparison_range(operator: char, number: f64) -> SqlIntegerRange {
    // The cast saturates for a float beyond the range of integers.
    let floor = number.floor() as i64;
    let ceil = number.ceil() as i64;
    comparison_range(operator, floor, ceil)
}

/// The same for a number between `floor` and `ceil`, which are equal for an integer.
fn comparison_range(operator: char, floor: i64, ceil: i64) -> SqlIntegerRange {
    let after = floor.saturating_add(1);
    match operator {
        '>' => SqlIntegerRange { from: after, to: i64::MAX },
        ']' => SqlIntegerRange { from: ceil, to: i64::MAX },
        '<' => SqlIntegerRange { from: i64::MIN, to: ceil },
        '[' => SqlIntegerRange { from: i64::MIN, to: after },
        _ if floor == ceil => SqlIntegerRange { from: floor, to: after },
        _ => SqlIntegerRange::NONE,
    }
}

impl TopicScanRange {
    /// Narrows the range by a constraint from [`encode_constraint`], and the value that it compares
    /// with.
    ///
    /// # Errors
    /// If a time is compared with text that is no number: that would be true or false for every
    /// record.
    pub(crate) fn apply_constraint(
        &mut self,
        [column, operator]: [char; 2],
        value: ValueRef<'_>,
    ) -> Result<(), String> {
        let numbers = match value {
            // No value compares with null.
            ValueRef::Null => SqlIntegerRange::NONE,
            ValueRef::Integer(number) => comparison_range(operator, number, number),
            ValueRef::Real(number) => float_comparison_range(operator, number),
            ValueRef::Text(text) => {
                let text = String::from_utf8_lossy(text);
                match text.trim().parse::<f64>() {
                    Ok(number) => float_comparison_range(operator, number),
                    Err(_) if column == 't' => {
                        return Err(format!(
                            "timestamp is in milliseconds since 1970, and '{text}' is not a \
                             number: write ago('5 min') or unixepoch('2026-01-31 12:00') * 1000"
                        ));
                    }
                    Err(_) => return Ok(()),
                }
            }
            ValueRef::Blob(_) => return Ok(()),
        };

        match column {
            'p' => self.partitions.intersect(numbers),
            'o' => self.offsets.intersect(numbers),
            _ if numbers == SqlIntegerRange::NONE => self.offsets = SqlIntegerRange::NONE,
            _ => self.since_ms = self.since_ms.max(numbers.from),
        }
        Ok(())
    }

    /// Narrows the range by an `IN` constraint.
    pub(crate) fn apply_in_constraint(&mut self, column: char, values: &[i64]) {
        let ends = SqlIntegerRange {
            from: values.iter().copied().min().unwrap_or(0),
            to: values.iter().copied().max().map_or(0, |last| last.saturating_add(1)),
        };

        match column {
            'p' => {
                self.partitions.intersect(ends);
                let values: BTreeSet<i64> = values.iter().copied().collect();
                self.partition_set = Some(match self.partition_set.take() {
                    Some(only) => only.intersection(&values).copied().collect(),
                    None => values,
                });
            }
            'o' => self.offsets.intersect(ends),
            _ => self.since_ms = self.since_ms.max(ends.from),
        }
    }

    /// Whether anything of a partition is read.
    pub(crate) fn has_partition(&self, partition: i32) -> bool {
        let number = i64::from(partition);
        self.partitions.contains(number)
            && self.partition_set.as_ref().is_none_or(|only| only.contains(&number))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn constrained_range(conditions: &[([char; 2], ValueRef<'_>)]) -> TopicScanRange {
        let mut range = TopicScanRange::default();
        for (code, value) in conditions {
            range.apply_constraint(*code, *value).expect("a number");
        }
        range
    }

    #[test]
    fn a_range_keeps_everything_that_matches_its_constraints() {
        let number = ValueRef::Integer;
        let range = constrained_range(&[
            (['o', '>'], number(5)),
            (['o', '['], number(9)),
            (['p', '='], number(2)),
        ]);
        assert_eq!(range.offsets, SqlIntegerRange { from: 6, to: 10 });
        assert_eq!([1, 2, 3].map(|partition| range.has_partition(partition)), [false, true, false]);
        let range = constrained_range(&[
            (['t', ']'], number(100)),
            (['t', '<'], number(200)),
            (['o', '>'], ValueRef::Real(2.5)),
        ]);
        assert_eq!((range.since_ms, range.offsets.from), (100, 3));
        assert_eq!(
            constrained_range(&[(['o', '='], ValueRef::Real(2.5))]).offsets,
            SqlIntegerRange::NONE
        );
        assert_eq!(
            constrained_range(&[(['t', '>'], ValueRef::Null)]).offsets,
            SqlIntegerRange::NONE
        );
        assert_eq!(constrained_range(&[(['o', '<'], ValueRef::Text(b"7"))]).offsets.to, 7);
    }

    #[test]
    fn an_in_constraint_keeps_each_of_its_values() {
        let mut range = TopicScanRange::default();
        range.apply_in_constraint('p', &[3, 1]);
        range.apply_in_constraint('o', &[40, 7]);
        assert_eq!(
            [0, 1, 2, 3].map(|partition| range.has_partition(partition)),
            [false, true, false, true]
        );
        assert_eq!(range.offsets, SqlIntegerRange { from: 7, to: 41 });
    }

    #[test]
    fn a_time_is_a_number() {
        let refused = TopicScanRange::default()
            .apply_constraint(['t', '>'], ValueRef::Text(b"2026-01-31"))
            .expect_err("text");
        assert!(refused.contains("unixepoch("), "{refused}");
    }
}
