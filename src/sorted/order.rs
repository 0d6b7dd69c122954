//! Sorts slices with one copy of the algorithm.

use std::cmp::Ordering;

/// The stable sorts of the standard library, with the same results.
///
/// The compiler generates `sort_by` again for each closure: about 30 functions and 5 kB each time. These methods share one copy. They
/// sort indexes through an indirect call, and allocate unless the slice is in order, so the path of a record keeps the standard sorts.
pub trait Sorting<T> {
    /// Sorts in ascending order, like [`slice::sort`].
    fn order(&mut self)
    where
        T: Ord,
    {
        self.order_by(T::cmp);
    }

    /// Sorts by a key that is computed for each comparison, like [`slice::sort_by_key`].
    fn order_by_key<K: Ord>(&mut self, key: impl Fn(&T) -> K) {
        self.order_by(|left, right| key(left).cmp(&key(right)));
    }

    /// Sorts by a total order, like [`slice::sort_by`].
    fn order_by(&mut self, compare: impl Fn(&T, &T) -> Ordering);
}

impl<T> Sorting<T> for [T] {
    fn order_by(&mut self, compare: impl Fn(&T, &T) -> Ordering) {
        let swaps = swaps(self.len(), &|left, right| compare(&self[left], &self[right]));
        for (place, other) in swaps.into_iter().enumerate() {
            self.swap(place, other);
        }
    }
}

/// The indexes of `count` items in sorted order. Equal items keep their order.
pub(super) fn order(count: usize, compare: &dyn Fn(usize, usize) -> Ordering) -> Vec<usize> {
    let mut order: Vec<usize> = (0..count).collect();
    order.sort_by(|&left, &right| compare(left, right));
    order
}

/// For each place, from the first on, the place to swap it with. Empty if the items are in order.
fn swaps(count: usize, compare: &dyn Fn(usize, usize) -> Ordering) -> Vec<usize> {
    if (1..count).all(|place| compare(place - 1, place).is_le()) {
        return Vec::new();
    }
    let mut swaps = order(count, compare);
    for place in 0..count {
        // An earlier swap has moved the item if it stood before this place.
        let mut from = swaps[place];
        while from < place {
            from = swaps[from];
        }
        swaps[place] = from;
    }
    swaps
}
