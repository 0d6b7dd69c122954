//! The bounded buffer in which each stage of the stream of events keeps its newest events.
//!
//! Brokers and the host report events, and the observer derives its timeline from them. Programs
//! read the stream with `ClusterApi::events_after`, in one of two JSON views: a live cluster
//! returns the reported events, and every other cluster returns the timeline (`event_to_json`).
//! SQL's table of events reads the timeline too. The HTTP API caches the encoded view, so that an
//! event is encoded once for all readers, and keeps its id when a simulated cluster is rewound.
//!
//! Invariants: the oldest events are dropped first. Numbers start at 1 and rise by one, so a
//! reader's position is the number of its last event, and the distance to the oldest event is what
//! it has missed.
//!
//! Not here: the content of events, and waiting for new ones.

use serde::{Deserialize, Serialize};
use std::collections::VecDeque;
use std::ops::Deref;

/// An event that has its position in a stream.
pub trait NumberedEvent {
    /// The position, from 1.
    fn number(&self) -> u64;
}

/// The newest `CAPACITY` events, oldest first. A recording stores it as a list.
#[derive(Debug, Clone, Serialize, Deserialize)]
#[serde(transparent)]
pub struct RecentEventBuffer<T, const CAPACITY: usize>(VecDeque<T>);

impl<T, const CAPACITY: usize> Default for RecentEventBuffer<T, CAPACITY> {
    fn default() -> Self {
        RecentEventBuffer(VecDeque::new())
    }
}

impl<T, const CAPACITY: usize> Deref for RecentEventBuffer<T, CAPACITY> {
    type Target = VecDeque<T>;

    fn deref(&self) -> &VecDeque<T> {
        &self.0
    }
}

impl<T, const CAPACITY: usize> RecentEventBuffer<T, CAPACITY> {
    /// Appends an event. A full buffer drops its oldest event, and returns it.
    pub fn push(&mut self, event: T) -> Option<T> {
        let dropped = if self.0.len() >= CAPACITY { self.pop_oldest() } else { None };
        self.0.push_back(event);
        dropped
    }

    /// Drops an event before the buffer is full, for an owner that has a second limit.
    pub fn pop_oldest(&mut self) -> Option<T> {
        self.0.pop_front()
    }
}

impl<T: NumberedEvent, const CAPACITY: usize> RecentEventBuffer<T, CAPACITY> {
    /// The number of the newest event; 0 if there is none.
    pub fn last_number(&self) -> u64 {
        self.0.back().map_or(0, T::number)
    }

    fn index_of(&self, number: u64) -> Option<usize> {
        usize::try_from(number.checked_sub(self.0.front()?.number())?).ok()
    }

    pub fn by_number(&self, number: u64) -> Option<&T> {
        self.0.get(self.index_of(number)?)
    }

    pub fn by_number_mut(&mut self, number: u64) -> Option<&mut T> {
        let index = self.index_of(number)?;
        self.0.get_mut(index)
    }

    /// The retained events after the one with this number, oldest first.
    pub fn events_after(&self, number: u64) -> impl Iterator<Item = &T> {
        let start = self.index_of(number).map_or(0, |index| index.saturating_add(1));
        self.0.range(start.min(self.0.len())..)
    }

    /// How many events after the one with this number were dropped.
    pub fn missed_count_after(&self, number: u64) -> u64 {
        self.0.front().map_or(0, |oldest| oldest.number().saturating_sub(number).saturating_sub(1))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    impl NumberedEvent for u64 {
        fn number(&self) -> u64 {
            *self
        }
    }

    #[test]
    fn a_reader_gets_the_retained_events_and_the_number_of_missed_ones() {
        let mut buffer = RecentEventBuffer::<u64, 3>::default();
        assert_eq!((1..=5).filter_map(|number| buffer.push(number)).collect::<Vec<_>>(), [1, 2]);
        let read = |number| {
            (
                buffer.missed_count_after(number),
                buffer.events_after(number).copied().collect::<Vec<_>>(),
            )
        };
        assert_eq!(
            [read(0), read(2), read(4)],
            [(2, vec![3, 4, 5]), (0, vec![3, 4, 5]), (0, vec![5])]
        );
        assert_eq!([read(5), read(u64::MAX)], [(0, vec![]), (0, vec![])]);
        assert_eq!([2, 3, 6].map(|number| buffer.by_number(number)), [None, Some(&3), None]);
    }
}
