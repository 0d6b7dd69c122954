//! A set of numbers that arrive almost in order, stored as ranges.
//!
//! Invariants: ranges do not touch. The memory depends on the number of gaps.

use std::collections::BTreeMap;

/// A set of numbers, stored as disjoint ranges.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(super) struct RangeSet {
    /// First number of each range, and the one after its last.
    ranges: BTreeMap<u64, u64>,
}

impl RangeSet {
    fn range_containing(&self, number: u64) -> Option<(u64, u64)> {
        let (first, end) = self.ranges.range(..=number).next_back()?;
        (number < *end).then_some((*first, *end))
    }

    pub(super) fn contains(&self, number: u64) -> bool {
        self.range_containing(number).is_some()
    }

    /// Adds a number; false if it was there.
    pub(super) fn insert(&mut self, number: u64) -> bool {
        if self.contains(number) {
            return false;
        }

        // It joins the ranges that end just before it and begin just after it.
        let first = match self.ranges.range(..number).next_back() {
            Some((first, end)) if *end == number => *first,
            _ => number,
        };
        let end = self.ranges.remove(&(number + 1)).unwrap_or(number + 1);
        self.ranges.insert(first, end);
        true
    }

    /// Removes a number; false if it was not there.
    pub(super) fn remove(&mut self, number: u64) -> bool {
        let Some((first, end)) = self.range_containing(number) else { return false };
        self.ranges.remove(&first);
        if first < number {
            self.ranges.insert(first, number);
        }
        if number + 1 < end {
            self.ranges.insert(number + 1, end);
        }
        true
    }

    /// How many ranges there are.
    pub(super) fn range_count(&self) -> usize {
        self.ranges.len()
    }

    /// Drops the lowest ranges, so that at most this many stay.
    pub(super) fn keep_last_ranges(&mut self, count: usize) {
        while self.ranges.len() > count {
            self.ranges.pop_first();
        }
    }

    /// Every number, in order.
    pub(super) fn numbers(&self) -> impl Iterator<Item = u64> {
        self.ranges.iter().flat_map(|(first, end)| *first..*end)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use kafkarium_base::prng::Prng;
    use std::collections::BTreeSet;

    #[test]
    fn it_agrees_with_a_plain_set() {
        let mut rng = Prng::new(3);
        let mut ranges = RangeSet::default();
        let mut model = BTreeSet::new();
        for _ in 0..20_000 {
            let number = rng.next_below(200);
            if rng.chance(1, 2) {
                assert_eq!(ranges.insert(number), model.insert(number));
            } else {
                assert_eq!(ranges.remove(number), model.remove(&number));
            }
            assert_eq!(ranges.contains(number), model.contains(&number));
            let starts = model
                .iter()
                .filter(|number| **number == 0 || !model.contains(&(**number - 1)))
                .count();
            assert_eq!(ranges.range_count(), starts);
        }
    }
}
