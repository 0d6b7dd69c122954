//! Maps and sets in the order of their keys, with the interface of [`BTreeMap`](std::collections::BTreeMap) and
//! [`BTreeSet`](std::collections::BTreeSet), and the same results in the same order.
//!
//! [`SortedMap`] and [`SortedSet`] are vectors, for collections that are small or grow at their end: a change in the
//! middle moves all later entries. Queues, indexes and collections with thousands of changing entries use [`LargeMap`]
//! and [`LargeSet`].
//!
//! They make the program smaller, and the compiler faster: with the usual methods a `LargeMap` is half as much code for
//! LLVM as a `BTreeMap` of the same types, a `SortedMap` a third, and there are hundreds of pairs of types. [`Sorting`] sorts slices
//! for the same reason.
#![deny(clippy::disallowed_types, clippy::disallowed_methods)]

pub mod large;
mod large_set;
mod map;
mod order;
mod set;
mod shared;

use std::ops::{Bound, Range, RangeBounds};

pub use large::LargeMap;
pub use large_set::LargeSet;
pub use map::SortedMap;
pub use order::Sorting;
use order::order;
pub use set::SortedSet;
pub use shared::Entry;

/// The places of `range` among `count` sorted things: `before` tells how many of them are less than a bound, or, if told so, equal to it.
fn places<T: ?Sized>(count: usize, range: &impl RangeBounds<T>, before: impl Fn(&T, bool) -> usize) -> Range<usize> {
    let first = match range.start_bound() {
        Bound::Included(from) => before(from, false),
        Bound::Excluded(from) => before(from, true),
        Bound::Unbounded => 0,
    };
    let end = match range.end_bound() {
        Bound::Included(to) => before(to, true),
        Bound::Excluded(to) => before(to, false),
        Bound::Unbounded => count,
    };
    first..end.max(first)
}

#[cfg(test)]
#[expect(clippy::disallowed_types, reason = "they are compared with these collections")]
mod tests;
