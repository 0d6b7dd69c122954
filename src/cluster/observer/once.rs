//! Serialises values that several states of a recording share only once: the first time with a
//! number, then as that number.
//!
//! `#[serde(with = "crate::once")]` is for an `Arc`, [`option`] and [`values`] for those in an
//! `Option` or a map. They work only inside [`with_write_deduplication`] and
//! [`with_read_deduplication`].
//!
//! Invariant: a number identifies one `Arc`, and is shared again after reading. A reference to
//! nothing, or to another type, is an error.

use serde::de::Error as _;
use serde::ser::Error as _;
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use std::any::Any;
use std::cell::RefCell;
use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;

thread_local! {
    /// The numbers of the written values, by address. Serde has no other way to pass data to every
    /// depth.
    static WRITTEN: RefCell<Option<HashMap<usize, u32>>> = const { RefCell::new(None) };
    /// The values that were read, by number.
    static READ: RefCell<Option<HashMap<u32, Arc<dyn Any + Send + Sync>>>> = const { RefCell::new(None) };
}

/// Writes a recording. All written values have to live until the end, because an `Arc` is
/// identified by its address.
pub(crate) fn with_write_deduplication<T>(write: impl FnOnce() -> T) -> T {
    WRITTEN.set(Some(HashMap::new()));
    let done = write();
    WRITTEN.set(None);
    done
}

/// Reads a recording.
pub(crate) fn with_read_deduplication<T>(read: impl FnOnce() -> T) -> T {
    READ.set(Some(HashMap::new()));
    let done = read();
    READ.set(None);
    done
}

/// A shared value that is written or read.
pub(crate) struct DeduplicatedArc<T>(pub(crate) T);

impl<T: Serialize> Serialize for DeduplicatedArc<&Arc<T>> {
    fn serialize<S: Serializer>(&self, to: S) -> Result<S::Ok, S::Error> {
        let address = Arc::as_ptr(self.0).addr();
        let known = WRITTEN.with_borrow_mut(|written| {
            let written = written.as_mut()?;
            let next = u32::try_from(written.len()).ok()?;
            let number = *written.entry(address).or_insert(next);
            Some((number, number == next))
        });
        let (number, is_new) = known.ok_or_else(|| {
            S::Error::custom("no recording is being written, or one that is too large")
        })?;
        (number, is_new.then_some(&**self.0)).serialize(to)
    }
}

impl<'de, T: Deserialize<'de> + Any + Send + Sync> Deserialize<'de> for DeduplicatedArc<Arc<T>> {
    fn deserialize<D: Deserializer<'de>>(from: D) -> Result<DeduplicatedArc<Arc<T>>, D::Error> {
        let (number, new) = <(u32, Option<T>)>::deserialize(from)?;
        let Some(new) = new else {
            let known = READ.with_borrow(|read| read.as_ref()?.get(&number).cloned());
            let known = known.and_then(|known| known.downcast().ok());
            return known
                .map(DeduplicatedArc)
                .ok_or_else(|| D::Error::custom("it refers to something that is not there"));
        };
        let new = Arc::new(new);
        READ.with_borrow_mut(|read| {
            if let Some(read) = read {
                read.insert(number, Arc::<T>::clone(&new));
            }
        });
        Ok(DeduplicatedArc(new))
    }
}

/// Writes an `Arc`.
pub(crate) fn serialize<T: Serialize, S: Serializer>(
    shared: &Arc<T>,
    to: S,
) -> Result<S::Ok, S::Error> {
    DeduplicatedArc(shared).serialize(to)
}

/// Reads an `Arc`.
pub(crate) fn deserialize<'de, T, D>(from: D) -> Result<Arc<T>, D::Error>
where
    T: Deserialize<'de> + Any + Send + Sync,
    D: Deserializer<'de>,
{
    DeduplicatedArc::deserialize(from).map(|once| once.0)
}

/// The same for an `Option`.
pub(crate) mod option {
    use super::{Any, Arc, DeduplicatedArc, Deserialize, Deserializer, Serialize, Serializer};

    pub(crate) fn serialize<T: Serialize, S: Serializer>(
        shared: &Option<Arc<T>>,
        to: S,
    ) -> Result<S::Ok, S::Error> {
        shared.as_ref().map(DeduplicatedArc).serialize(to)
    }

    pub(crate) fn deserialize<'de, T, D>(from: D) -> Result<Option<Arc<T>>, D::Error>
    where
        T: Deserialize<'de> + Any + Send + Sync,
        D: Deserializer<'de>,
    {
        let read = Option::<DeduplicatedArc<Arc<T>>>::deserialize(from)?;
        Ok(read.map(|once| once.0))
    }
}

/// The same for the values of a map.
pub(crate) mod values {
    use super::{
        Any, Arc, BTreeMap, DeduplicatedArc, Deserialize, Deserializer, Serialize, Serializer,
    };

    pub(crate) fn serialize<K: Serialize, V: Serialize, S: Serializer>(
        map: &BTreeMap<K, Arc<V>>,
        to: S,
    ) -> Result<S::Ok, S::Error> {
        to.collect_map(map.iter().map(|(key, value)| (key, DeduplicatedArc(value))))
    }

    pub(crate) fn deserialize<'de, K, V, D>(from: D) -> Result<BTreeMap<K, Arc<V>>, D::Error>
    where
        K: Deserialize<'de> + Ord,
        V: Deserialize<'de> + Any + Send + Sync,
        D: Deserializer<'de>,
    {
        let read = BTreeMap::<K, DeduplicatedArc<Arc<V>>>::deserialize(from)?;
        Ok(read.into_iter().map(|(key, once)| (key, once.0)).collect())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use rmp_serde::{from_slice, to_vec_named};

    #[derive(Serialize, Deserialize)]
    struct State {
        #[serde(with = "super")]
        name: Arc<String>,
        #[serde(with = "super::option")]
        other: Option<Arc<String>>,
        #[serde(with = "super::values")]
        numbered: BTreeMap<u8, Arc<String>>,
    }

    #[test]
    fn what_is_shared_is_written_once_and_shared_again() {
        let name = Arc::new("a long name that is there once".to_owned());
        let state = State {
            name: Arc::clone(&name),
            other: Some(Arc::clone(&name)),
            numbered: BTreeMap::from([(1, Arc::new("another".to_owned())), (2, name)]),
        };
        let bytes = with_write_deduplication(|| to_vec_named(&state)).expect("written");
        assert_eq!(bytes.windows(6).filter(|part| part == b"a long").count(), 1);
        let read: State = with_read_deduplication(|| from_slice(&bytes)).expect("read");
        assert!(read.other.is_some_and(|other| Arc::ptr_eq(&other, &read.name)));
        assert!(Arc::ptr_eq(&read.numbered[&2], &read.name) && *read.numbered[&1] == "another");
        assert!(to_vec_named(&state).is_err(), "nothing is being written");
        let dangling = to_vec_named(&(7_u32, None::<String>)).expect("written");
        assert!(with_read_deduplication(
            || from_slice::<DeduplicatedArc<Arc<String>>>(&dangling).is_err()
        ));
    }
}
