//! A sorted set that knows the rank of its members, so that “rows 400 to 440, the worst first” is
//! cheap with 10,000 partitions.
//!
//! Invariants: members are in strictly ascending order across the chunks. No chunk is empty or
//! longer than [`CHUNK_MAX`]. An insertion, a removal, a rank or the start of a window costs two
//! binary searches and one pass over the chunks (n / 256), never a pass over the members.
//!
//! Not here: the meaning and the order of the members.

use std::sync::Arc;

/// The maximum number of members of a chunk; a longer one is halved.
const CHUNK_MAX: usize = 512;

/// A sorted set that finds the rank of a member, and the member at a rank, cheaply.
#[derive(Debug, Clone)]
pub(crate) struct RankedSet<K> {
    /// Copies share the chunks that neither has changed.
    chunks: Vec<Arc<Vec<K>>>,
    len: usize,
}

impl<K: Ord> Default for RankedSet<K> {
    fn default() -> RankedSet<K> {
        RankedSet { chunks: Vec::new(), len: 0 }
    }
}

impl<K: Ord> FromIterator<K> for RankedSet<K> {
    /// Creates a ranking of many members.
    fn from_iter<I: IntoIterator<Item = K>>(members: I) -> RankedSet<K> {
        let mut members: Vec<K> = members.into_iter().collect();
        members.sort();
        members.dedup();
        let len = members.len();
        let mut chunks = Vec::with_capacity(len / (CHUNK_MAX / 2) + 1);
        let mut members = members.into_iter().peekable();
        while members.peek().is_some() {
            chunks.push(Arc::new(members.by_ref().take(CHUNK_MAX / 2).collect()));
        }
        RankedSet { chunks, len }
    }
}

impl<K: Ord + Clone> RankedSet<K> {
    /// How many members there are.
    pub(crate) fn len(&self) -> usize {
        self.len
    }

    /// The index of the chunk where a key is or would be.
    fn chunk_index(&self, key: &K) -> usize {
        self.chunks.partition_point(|chunk| chunk.last().expect("no chunk is empty") < key)
    }

    /// Adds a member; false if it was there.
    pub(crate) fn insert(&mut self, key: K) -> bool {
        if self.chunks.is_empty() {
            self.chunks.push(Arc::new(vec![key]));
            self.len = 1;
            return true;
        }
        let at = self.chunk_index(&key).min(self.chunks.len() - 1);
        let Err(index) = self.chunks[at].binary_search(&key) else { return false };
        let chunk = Arc::make_mut(&mut self.chunks[at]);
        chunk.insert(index, key);
        self.len += 1;
        if chunk.len() > CHUNK_MAX {
            let upper = chunk.split_off(CHUNK_MAX / 2);
            self.chunks.insert(at + 1, Arc::new(upper));
        }
        true
    }

    /// Removes a member; false if it was not there.
    pub(crate) fn remove(&mut self, key: &K) -> bool {
        let at = self.chunk_index(key);
        let Some(chunk) = self.chunks.get_mut(at) else { return false };
        let Ok(index) = chunk.binary_search(key) else { return false };
        let chunk = Arc::make_mut(chunk);
        chunk.remove(index);
        self.len -= 1;
        if chunk.is_empty() {
            self.chunks.remove(at);
        }
        true
    }

    /// Its size in memory, without what it shares with another and what its members point to.
    pub(crate) fn unshared_bytes(&self, other: &RankedSet<K>) -> usize {
        let mut theirs: Vec<*const Vec<K>> = other.chunks.iter().map(Arc::as_ptr).collect();
        theirs.sort();
        let own =
            self.chunks.iter().filter(|chunk| theirs.binary_search(&Arc::as_ptr(chunk)).is_err());
        self.chunks.capacity() * size_of::<usize>()
            + own.map(|chunk| chunk.capacity() * size_of::<K>()).sum::<usize>()
    }

    /// How many members are less than a key: its index, if it is a member.
    pub(crate) fn rank(&self, key: &K) -> usize {
        self.count_while(|member| member < key)
    }

    /// How many members from the first on satisfy a condition that holds for a prefix of them.
    pub(crate) fn count_while(&self, predicate: impl Fn(&K) -> bool) -> usize {
        let at = self
            .chunks
            .partition_point(|chunk| predicate(chunk.last().expect("no chunk is empty")));
        let before: usize = self.chunks[..at].iter().map(|chunk| chunk.len()).sum();
        before + self.chunks.get(at).map_or(0, |chunk| chunk.partition_point(predicate))
    }

    /// The members from an index on.
    pub(crate) fn iter_from_rank(&self, index: usize) -> impl Iterator<Item = &K> {
        let mut at = 0;
        let mut skip = index;
        while let Some(chunk) = self.chunks.get(at)
            && skip >= chunk.len()
        {
            skip -= chunk.len();
            at += 1;
        }
        self.chunks[at..].iter().flat_map(|chunk| chunk.iter()).skip(skip)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use kafkarium_base::prng::Prng;
    use std::collections::BTreeSet;

    #[test]
    fn it_agrees_with_a_sorted_set_whatever_comes_and_goes() {
        let mut rng = Prng::new(7);
        let mut ranking = RankedSet::default();
        let mut model = BTreeSet::new();
        for step in 0..20_000 {
            let key = rng.next_below(3_000);
            if rng.chance(3, 5) {
                assert_eq!(ranking.insert(key), model.insert(key));
            } else {
                assert_eq!(ranking.remove(&key), model.remove(&key));
            }
            if step % 500 == 0 {
                let first = usize::try_from(rng.next_below(3_000)).expect("small");
                let window: Vec<u64> = ranking.iter_from_rank(first).take(40).copied().collect();
                assert_eq!(window, model.iter().skip(first).take(40).copied().collect::<Vec<_>>());
                assert_eq!(ranking.rank(&key), model.range(..key).count());
                assert_eq!(
                    ranking.count_while(|member| *member <= key),
                    model.range(..=key).count()
                );
                assert_eq!(ranking.len(), model.len());
            }
        }
        for key in model {
            assert!(ranking.remove(&key));
        }
        assert_eq!((ranking.len(), ranking.iter_from_rank(0).count()), (0, 0));
    }

    #[test]
    fn many_at_once_are_sorted_and_each_is_in_once() {
        let ranking: RankedSet<u32> = (0..2_000).rev().chain(500..700).collect();
        assert_eq!(ranking.len(), 2_000);
        assert!(ranking.iter_from_rank(1_998).copied().eq([1_998, 1_999]));
        assert_eq!(ranking.iter_from_rank(5_000).count(), 0);
    }
}
