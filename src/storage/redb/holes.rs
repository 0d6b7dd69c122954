//! The unreadable offsets of each log. They are stored in the database until other data replaces
//! them.

use super::Result;
use crate::flush::UnflushedLogChanges;
use kafkarium_protocol::ids::LogId;
use redb::{ReadTransaction, ReadableTable, Table, TableDefinition, TableError};
use std::collections::BTreeMap;
use std::ops::Range;

/// By log and first offset: the offset after the last.
pub(super) const TABLE: TableDefinition<(u64, i64), i64> = TableDefinition::new("damaged");

/// The unreadable offset ranges of each log. The ranges of a log do not overlap.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct DamagedOffsetRanges {
    by_log: BTreeMap<LogId, BTreeMap<i64, i64>>,
}

impl DamagedOffsetRanges {
    pub(super) fn load(read: &ReadTransaction) -> Result<DamagedOffsetRanges> {
        let mut holes = DamagedOffsetRanges::default();
        let table = match read.open_table(TABLE) {
            Ok(table) => table,
            Err(TableError::TableDoesNotExist(_)) => return Ok(holes),
            Err(error) => return Err(error.into()),
        };
        for entry in table.iter()? {
            let (key, end) = entry?;
            let (log, start) = key.value();
            holes.add(LogId(log), start..end.value());
        }
        Ok(holes)
    }

    /// Whether nothing is known to be unreadable.
    pub(super) fn is_empty(&self) -> bool {
        self.by_log.is_empty()
    }

    /// The first hole of each log.
    pub(crate) fn first_of_each_log(&self) -> impl Iterator<Item = (LogId, Range<i64>)> {
        self.by_log.iter().filter_map(|(log, holes)| {
            holes.first_key_value().map(|(start, end)| (*log, *start..*end))
        })
    }

    /// The first hole that touches some offsets.
    pub(super) fn first_within(&self, log: LogId, within: &Range<i64>) -> Option<Range<i64>> {
        let holes = self.by_log.get(&log)?;
        let before =
            holes.range(..=within.start).next_back().filter(|(_, end)| **end > within.start);
        let found =
            before.or_else(|| holes.range(within.start..within.end.max(within.start)).next());
        found.map(|(start, end)| *start..*end)
    }

    /// Adds a hole, and merges it with those it touches.
    pub(super) fn add(&mut self, log: LogId, mut hole: Range<i64>) {
        let holes = self.by_log.entry(log).or_default();
        holes.retain(|start, end| {
            let is_apart = *end < hole.start || *start > hole.end;
            if !is_apart {
                hole = hole.start.min(*start)..hole.end.max(*end);
            }
            is_apart
        });
        holes.insert(hole.start, hole.end);
    }

    pub(super) fn remove_log(&mut self, log: LogId) {
        self.by_log.remove(&log);
    }

    /// Removes the holes that a flush deletes or replaces.
    pub(super) fn remove_overwritten(&mut self, log: LogId, change: &UnflushedLogChanges) {
        if change.cleared {
            self.remove_log(log);
        }
        if !self.by_log.contains_key(&log) {
            return;
        }
        for removed in change.rewrites.iter().map(|rewrite| rewrite.range.clone()) {
            self.remove_range(log, &removed);
        }
        self.remove_range(log, &(i64::MIN..change.bounds.start));
        if let Some(end) = change.truncate_to {
            self.remove_range(log, &(end..i64::MAX));
        }
    }

    fn remove_range(&mut self, log: LogId, removed: &Range<i64>) {
        let Some(holes) = self.by_log.remove(&log) else { return };
        let parts = holes
            .into_iter()
            .flat_map(|(start, end)| [start..end.min(removed.start), start.max(removed.end)..end]);
        let left: BTreeMap<i64, i64> =
            parts.filter(|part| part.start < part.end).map(|part| (part.start, part.end)).collect();
        if !left.is_empty() {
            self.by_log.insert(log, left);
        }
    }

    /// Replaces the stored holes with these.
    pub(super) fn save(&self, table: &mut Table<'_, (u64, i64), i64>) -> Result<()> {
        table.retain(|_, _| false)?;
        for (log, holes) in &self.by_log {
            for (start, end) in holes {
                table.insert((log.0, *start), *end)?;
            }
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const LOG: LogId = LogId(3);

    #[test]
    fn adjacent_holes_merge_and_ranges_can_be_removed() {
        let mut holes = DamagedOffsetRanges::default();
        holes.add(LOG, 10..20);
        holes.add(LOG, 40..50);
        holes.add(LOG, 20..25);
        assert_eq!(holes.first_within(LOG, &(0..100)), Some(10..25));
        assert_eq!(holes.first_within(LOG, &(24..30)), Some(10..25));
        assert_eq!(holes.first_within(LOG, &(25..40)), None);
        assert_eq!(holes.first_within(LOG, &(25..41)), Some(40..50));
        holes.remove_range(LOG, &(15..45));
        assert_eq!(
            (holes.first_within(LOG, &(0..99)), holes.first_within(LOG, &(16..99))),
            (Some(10..15), Some(45..50))
        );
        holes.remove_range(LOG, &(i64::MIN..99));
        assert_eq!(holes, DamagedOffsetRanges::default());
    }
}
