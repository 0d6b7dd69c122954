//! A sorted map whose copies share their unchanged parts, which makes four recorded states a second
//! affordable.
//!
//! Invariants: keys are in strictly ascending order across the chunks. No chunk is empty or longer
//! than [`CHUNK_MAX`]. A copy costs a pointer per chunk, and a later change one chunk of pointers
//! and the value.
//!
//! Not here: the content (`partitions`, `topics`, `groups`), and how long it is kept (`recorder`).

use crate::once::DeduplicatedArc;
use serde::de::Error as _;
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use std::any::Any;
use std::borrow::Borrow;
use std::ops::{Deref, DerefMut};
use std::sync::Arc;

/// The maximum number of entries of a chunk; a longer one is halved.
const CHUNK_MAX: usize = 64;

/// A few entries in order.
#[derive(Debug, Clone)]
struct CowMapChunk<K, V>(Vec<(K, Arc<V>)>);

impl<K, V> Deref for CowMapChunk<K, V> {
    type Target = Vec<(K, Arc<V>)>;

    fn deref(&self) -> &Vec<(K, Arc<V>)> {
        &self.0
    }
}

impl<K, V> DerefMut for CowMapChunk<K, V> {
    fn deref_mut(&mut self) -> &mut Vec<(K, Arc<V>)> {
        &mut self.0
    }
}

impl<K: Serialize, V: Serialize> Serialize for CowMapChunk<K, V> {
    fn serialize<S: Serializer>(&self, to: S) -> Result<S::Ok, S::Error> {
        to.collect_seq(self.iter().map(|(key, value)| (key, DeduplicatedArc(value))))
    }
}

impl<'de, K, V> Deserialize<'de> for CowMapChunk<K, V>
where
    K: Deserialize<'de>,
    V: Deserialize<'de> + Any + Send + Sync,
{
    fn deserialize<D: Deserializer<'de>>(from: D) -> Result<CowMapChunk<K, V>, D::Error> {
        let entries = Vec::<(K, DeduplicatedArc<Arc<V>>)>::deserialize(from)?;
        Ok(CowMapChunk(entries.into_iter().map(|(key, once)| (key, once.0)).collect()))
    }
}

/// A sorted map whose clones share their unchanged chunks.
#[derive(Debug, Clone)]
pub(crate) struct CowMap<K, V> {
    chunks: Vec<Arc<CowMapChunk<K, V>>>,
    len: usize,
}

impl<K, V> Default for CowMap<K, V> {
    fn default() -> CowMap<K, V> {
        CowMap { chunks: Vec::new(), len: 0 }
    }
}

impl<K: Serialize, V: Serialize> Serialize for CowMap<K, V> {
    fn serialize<S: Serializer>(&self, to: S) -> Result<S::Ok, S::Error> {
        to.collect_seq(self.chunks.iter().map(DeduplicatedArc))
    }
}

impl<'de, K, V> Deserialize<'de> for CowMap<K, V>
where
    K: Deserialize<'de> + Ord + Any + Send + Sync,
    V: Deserialize<'de> + Any + Send + Sync,
{
    fn deserialize<D: Deserializer<'de>>(from: D) -> Result<CowMap<K, V>, D::Error> {
        let chunks: Vec<Arc<CowMapChunk<K, V>>> =
            Vec::<DeduplicatedArc<_>>::deserialize(from)?.into_iter().map(|once| once.0).collect();
        let is_valid = chunks.iter().all(|chunk| !chunk.is_empty());
        let is_sorted = chunks
            .iter()
            .flat_map(|chunk| chunk.iter())
            .is_sorted_by(|(one, _), (next, _)| one < next);
        if !is_valid || !is_sorted {
            return Err(D::Error::custom("entries that are not in order"));
        }
        let len = chunks.iter().map(|chunk| chunk.len()).sum();
        Ok(CowMap { chunks, len })
    }
}

impl<K: Ord + Clone, V: Clone> CowMap<K, V> {
    /// How many entries there are.
    pub(crate) fn len(&self) -> usize {
        self.len
    }

    /// The index of the chunk where a key is or would be.
    fn chunk_index<Q: Ord + ?Sized>(&self, key: &Q) -> usize
    where
        K: Borrow<Q>,
    {
        self.chunks
            .partition_point(|chunk| chunk.last().expect("no chunk is empty").0.borrow() < key)
    }

    /// The position of a key: the index of its chunk, and its index in there.
    fn position_of<Q: Ord + ?Sized>(&self, key: &Q) -> Option<(usize, usize)>
    where
        K: Borrow<Q>,
    {
        let at = self.chunk_index(key);
        let index =
            self.chunks.get(at)?.binary_search_by(|(known, _)| known.borrow().cmp(key)).ok()?;
        Some((at, index))
    }

    fn get_arc<Q: Ord + ?Sized>(&self, key: &Q) -> Option<&Arc<V>>
    where
        K: Borrow<Q>,
    {
        self.position_of(key).map(|(at, index)| &self.chunks[at][index].1)
    }

    /// The value of a key.
    pub(crate) fn get<Q: Ord + ?Sized>(&self, key: &Q) -> Option<&V>
    where
        K: Borrow<Q>,
    {
        self.get_arc(key).map(|value| &**value)
    }

    /// The value of a key, for a change. Copies no longer share it.
    pub(crate) fn get_mut<Q: Ord + ?Sized>(&mut self, key: &Q) -> Option<&mut V>
    where
        K: Borrow<Q>,
    {
        let (at, index) = self.position_of(key)?;
        Some(Arc::make_mut(&mut Arc::make_mut(&mut self.chunks[at])[index].1))
    }

    /// Adds an entry, or replaces it.
    pub(crate) fn insert(&mut self, key: K, value: V) {
        if self.chunks.is_empty() {
            self.chunks.push(Arc::new(CowMapChunk(vec![(key, Arc::new(value))])));
            self.len = 1;
            return;
        }
        let at = self.chunk_index(&key).min(self.chunks.len() - 1);
        let chunk = Arc::make_mut(&mut self.chunks[at]);
        match chunk.binary_search_by(|(known, _)| known.cmp(&key)) {
            Ok(index) => chunk[index].1 = Arc::new(value),
            Err(index) => {
                chunk.insert(index, (key, Arc::new(value)));
                self.len += 1;
                if chunk.len() > CHUNK_MAX {
                    let upper = chunk.split_off(CHUNK_MAX / 2);
                    self.chunks.insert(at + 1, Arc::new(CowMapChunk(upper)));
                }
            }
        }
    }

    /// Removes an entry.
    pub(crate) fn remove<Q: Ord + ?Sized>(&mut self, key: &Q) -> Option<Arc<V>>
    where
        K: Borrow<Q>,
    {
        let (at, index) = self.position_of(key)?;
        let chunk = Arc::make_mut(&mut self.chunks[at]);
        let (_, value) = chunk.remove(index);
        if chunk.is_empty() {
            self.chunks.remove(at);
        }
        self.len -= 1;
        Some(value)
    }

    /// All entries in order.
    pub(crate) fn iter(&self) -> impl Iterator<Item = (&K, &V)> {
        self.chunks.iter().flat_map(|chunk| chunk.iter()).map(|(key, value)| (key, &**value))
    }

    /// All entries from a key on, in order.
    pub(crate) fn iter_from<Q: Ord + ?Sized>(&self, key: &Q) -> impl Iterator<Item = (&K, &V)>
    where
        K: Borrow<Q>,
    {
        let at = self.chunk_index(key);
        let skip = self
            .chunks
            .get(at)
            .map_or(0, |chunk| chunk.partition_point(|(known, _)| known.borrow() < key));
        let entries =
            self.chunks[at.min(self.chunks.len())..].iter().flat_map(|chunk| chunk.iter());
        entries.skip(skip).map(|(key, value)| (key, &**value))
    }

    /// All values in order.
    pub(crate) fn values(&self) -> impl Iterator<Item = &V> {
        self.iter().map(|(_, value)| value)
    }

    /// Its size in memory, without the data that it shares with another. `bytes_of` returns the
    /// size of a value.
    pub(crate) fn unshared_bytes(
        &self,
        other: &CowMap<K, V>,
        bytes_of: impl Fn(&V) -> usize,
    ) -> usize {
        let mut theirs: Vec<*const CowMapChunk<K, V>> =
            other.chunks.iter().map(Arc::as_ptr).collect();
        theirs.sort();
        let own =
            self.chunks.iter().filter(|chunk| theirs.binary_search(&Arc::as_ptr(chunk)).is_err());
        let of_chunk = |chunk: &Arc<CowMapChunk<K, V>>| {
            let is_own = |(key, value): &&(K, Arc<V>)| {
                !other.get_arc(key).is_some_and(|known| Arc::ptr_eq(known, value))
            };
            let values: usize =
                chunk.iter().filter(is_own).map(|(_, value)| 16 + bytes_of(value)).sum();
            chunk.capacity() * size_of::<(K, Arc<V>)>() + values
        };
        self.chunks.capacity() * size_of::<usize>() + own.map(of_chunk).sum::<usize>()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use kafkarium_base::prng::Prng;
    use std::collections::BTreeMap;

    #[test]
    fn it_agrees_with_a_map_and_its_copies_stay_as_they_were() {
        let mut rng = Prng::new(11);
        let mut shared = CowMap::default();
        let mut model = BTreeMap::new();
        let mut copies = Vec::new();
        for step in 0..6_000_u64 {
            let key = rng.next_below(900);
            match rng.next_below(5) {
                0 => assert_eq!(shared.remove(&key).as_deref(), model.remove(&key).as_ref()),
                1 | 2 => {
                    if let Some(value) = shared.get_mut(&key) {
                        *value += step;
                    }
                    model.entry(key).and_modify(|value| *value += step);
                }
                _ => {
                    shared.insert(key, step);
                    model.insert(key, step);
                }
            }
            if step % 400 == 0 {
                copies.push((shared.clone(), model.clone()));
            }
        }
        copies.push((shared, model));
        for (shared, model) in copies {
            assert!(shared.iter().eq(model.iter()), "a copy changed with the original");
            assert_eq!((shared.len(), shared.get(&7)), (model.len(), model.get(&7)));
            assert!(shared.iter_from(&450).eq(model.range(450..)));
        }
    }

    #[test]
    fn what_did_not_change_costs_a_copy_nothing() {
        let mut shared: CowMap<u32, u64> = CowMap::default();
        (0..10_000).for_each(|key| shared.insert(key, 0));
        let before = shared.clone();
        let pointers = before.unshared_bytes(&shared, |_| 1_000);
        assert!(pointers < 10_000, "pointers to chunks alone: {pointers}");
        *shared.get_mut(&5_000).expect("it is there") += 1;
        let changed = shared.unshared_bytes(&before, |_| 1_000);
        assert!(
            (1_000..pointers + 4_000).contains(&changed),
            "one value and one chunk of pointers: {changed}"
        );
        assert!(shared.unshared_bytes(&CowMap::default(), |_| 1_000) > 10_000_000);
    }
}
