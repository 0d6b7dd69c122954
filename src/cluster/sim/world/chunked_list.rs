//! A list whose copies share everything that does not change. The logs and the committed records of
//! a simulated cluster are such lists, so checkpoints are cheap also in long runs.
//!
//! Invariants: all chunks except the last are full. Items that were removed at the front stay in
//! the first chunk until all of it is removed.

use std::fmt;
use std::ops::{Index, Range};
use std::sync::Arc;

/// So many items are shared, or copied, at once.
const CHUNK_LEN: usize = 64;

/// A list in shared chunks, so that a clone copies only what changes afterwards.
#[derive(Clone)]
pub struct ChunkedList<T> {
    chunks: Vec<Arc<Vec<T>>>,
    /// Removed items of the first chunk.
    skipped: usize,
}

impl<T> ChunkedList<T> {
    /// How many items there are.
    pub fn len(&self) -> usize {
        self.chunks
            .last()
            .map_or(0, |last| (self.chunks.len() - 1) * CHUNK_LEN + last.len() - self.skipped)
    }

    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// The item at an index.
    pub fn get(&self, index: usize) -> Option<&T> {
        let at = index + self.skipped;
        self.chunks.get(at / CHUNK_LEN)?.get(at % CHUNK_LEN)
    }

    /// The last item.
    pub fn last(&self) -> Option<&T> {
        self.get(self.len().checked_sub(1)?)
    }

    /// The items within a range of indices, as far as there are any.
    pub fn range(&self, range: Range<usize>) -> impl DoubleEndedIterator<Item = &T> {
        let to = range.end.min(self.len()) + self.skipped;
        let from = (range.start + self.skipped).min(to);
        let first = from / CHUNK_LEN;
        self.chunks[first..to.div_ceil(CHUNK_LEN).max(first)].iter().enumerate().flat_map(
            move |(number, chunk)| {
                let begin = (first + number) * CHUNK_LEN;
                chunk[from.saturating_sub(begin)..(to - begin).min(chunk.len())].iter()
            },
        )
    }

    pub(crate) fn iter_from(&self, index: usize) -> impl DoubleEndedIterator<Item = &T> {
        self.range(index..usize::MAX)
    }

    pub fn iter(&self) -> impl DoubleEndedIterator<Item = &T> {
        self.iter_from(0)
    }

    /// The first index whose item is not before the wanted one, in a list that is sorted by
    /// `is_before`. Fast near the end.
    pub fn partition_point(&self, is_before: impl Fn(&T) -> bool) -> usize {
        // The search includes the removed items of the first chunk: they came before.
        let holds = |chunk: &Arc<Vec<T>>| chunk.first().is_some_and(&is_before);
        let after = match self.chunks.last() {
            Some(last) if holds(last) => self.chunks.len(),
            _ => self.chunks.partition_point(holds),
        };
        let Some(number) = after.checked_sub(1) else { return 0 };
        (number * CHUNK_LEN + self.chunks[number].partition_point(&is_before))
            .saturating_sub(self.skipped)
    }

    /// Removes all items.
    pub fn clear(&mut self) {
        *self = ChunkedList::default();
    }
}

impl<T: Clone> ChunkedList<T> {
    /// Adds an item.
    pub fn push(&mut self, item: T) {
        match self.chunks.last_mut() {
            Some(last) if last.len() < CHUNK_LEN => {
                let chunk = Arc::make_mut(last);
                chunk.push(item);
                if chunk.len() == CHUNK_LEN {
                    // A chunk that was copied on its way has grown to up to twice its length.
                    chunk.shrink_to_fit();
                }
            }
            _ => self.chunks.push(Arc::new(vec![item])),
        }
    }

    /// The last item, to change it.
    pub fn last_mut(&mut self) -> Option<&mut T> {
        Arc::make_mut(self.chunks.last_mut()?).last_mut()
    }

    /// Keeps the first so many items.
    pub fn truncate(&mut self, keep: usize) {
        if keep >= self.len() {
            return;
        }
        if keep == 0 {
            self.clear();
            return;
        }

        let end = keep + self.skipped;
        self.chunks.truncate(end.div_ceil(CHUNK_LEN));
        if let Some(last) = self.chunks.last_mut() {
            Arc::make_mut(last).truncate((end - 1) % CHUNK_LEN + 1);
        }
    }

    /// Removes the first so many items.
    pub(crate) fn remove_prefix(&mut self, count: usize) {
        if count >= self.len() {
            self.clear();
            return;
        }

        self.skipped += count;
        self.chunks.drain(..self.skipped / CHUNK_LEN);
        self.skipped %= CHUNK_LEN;
    }

    /// Replaces some items with others.
    pub(crate) fn splice(&mut self, range: Range<usize>, items: impl IntoIterator<Item = T>) {
        let rest: Vec<T> = self.iter_from(range.end).cloned().collect();
        self.truncate(range.start);
        self.extend(items);
        self.extend(rest);
    }
}

impl<T: Clone> Extend<T> for ChunkedList<T> {
    fn extend<I: IntoIterator<Item = T>>(&mut self, items: I) {
        items.into_iter().for_each(|item| self.push(item));
    }
}

impl<T: Clone> FromIterator<T> for ChunkedList<T> {
    fn from_iter<I: IntoIterator<Item = T>>(items: I) -> ChunkedList<T> {
        let mut list = ChunkedList::default();
        list.extend(items);
        list
    }
}

impl<T> Default for ChunkedList<T> {
    fn default() -> ChunkedList<T> {
        ChunkedList { chunks: Vec::new(), skipped: 0 }
    }
}

impl<T> Index<usize> for ChunkedList<T> {
    type Output = T;

    fn index(&self, index: usize) -> &T {
        self.get(index).expect("the index is in range")
    }
}

impl<T: PartialEq> PartialEq for ChunkedList<T> {
    fn eq(&self, other: &ChunkedList<T>) -> bool {
        self.iter().eq(other.iter())
    }
}

impl<T: Eq> Eq for ChunkedList<T> {}

impl<T: fmt::Debug> fmt::Debug for ChunkedList<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_list().entries(self.iter()).finish()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use kafkarium_base::prng::Prng;

    fn assert_same(chunks: &ChunkedList<u64>, plain: &[u64]) {
        assert_eq!(chunks.iter().copied().collect::<Vec<_>>(), plain);
        assert!(chunks.iter().rev().eq(plain.iter().rev()));
        assert_eq!((chunks.len(), chunks.last()), (plain.len(), plain.last()));
        assert_eq!(chunks.is_empty(), plain.is_empty());
    }

    #[test]
    fn a_full_chunk_has_no_spare_capacity_after_it_was_shared() {
        let mut list: ChunkedList<usize> = (0..CHUNK_LEN - 1).collect();
        let copy = list.clone();
        list.push(0);
        assert_eq!((list.chunks[0].capacity(), copy.len()), (CHUNK_LEN, CHUNK_LEN - 1));
    }

    #[test]
    fn it_holds_what_a_plain_list_holds_whatever_is_done_to_it() {
        for seed in 0..50 {
            let mut rng = Prng::new(seed);
            let mut chunks = ChunkedList::default();
            let mut plain = Vec::new();
            let mut next = 0;
            for _ in 0..200 {
                let copy = (chunks.clone(), plain.clone());
                let index = |rng: &mut Prng| {
                    usize::try_from(rng.next_between(0, plain.len() as u64 + 2)).expect("small")
                };
                let from = index(&mut rng);
                let to = index(&mut rng);
                match rng.next_between(0, 9) {
                    0 => {
                        chunks.truncate(from);
                        plain.truncate(from);
                    }
                    1 => {
                        chunks.remove_prefix(from);
                        plain.drain(..from.min(plain.len()));
                    }
                    2 if from <= to && to <= plain.len() => {
                        let items = plain[from..to]
                            .iter()
                            .copied()
                            .filter(|item: &u64| item.is_multiple_of(2));
                        let items: Vec<u64> = items.collect();
                        chunks.splice(from..to, items.clone());
                        plain.splice(from..to, items);
                    }
                    _ => {
                        for _ in 0..rng.next_between(0, 60) {
                            next += 1;
                            chunks.push(next);
                            plain.push(next);
                        }
                    }
                }
                assert_same(&chunks, &plain);
                assert_same(&copy.0, &copy.1);
                let target = rng.next_between(0, next + 1);
                assert_eq!(
                    chunks.partition_point(|item| *item < target),
                    plain.partition_point(|item| *item < target)
                );
                assert_eq!(chunks.get(from), plain.get(from));
                let part = plain.get(from..to.min(plain.len())).unwrap_or_default();
                assert!(chunks.range(from..to).eq(part));
            }
        }
    }
}
