//! A set of timers with fast access to the next one.

use kafkarium_base::time::Instant;
use std::collections::{BTreeMap, BTreeSet};

/// At most one timer for each key, ordered by deadline.
#[derive(Debug, Clone)]
pub(crate) struct TimerQueue<K> {
    order: BTreeSet<(Instant, K)>,
    set: BTreeMap<K, Instant>,
}

impl<K> Default for TimerQueue<K> {
    fn default() -> TimerQueue<K> {
        TimerQueue { order: BTreeSet::new(), set: BTreeMap::new() }
    }
}

impl<K: Ord + Clone> TimerQueue<K> {
    /// Sets or cancels the timer of a key.
    pub(crate) fn set(&mut self, key: &K, deadline: Option<Instant>) {
        let before = self.set.get(key).copied();
        if deadline == before {
            return;
        }

        if let Some(at) = before {
            self.order.remove(&(at, key.clone()));
            self.set.remove(key);
        }
        if let Some(at) = deadline {
            self.order.insert((at, key.clone()));
            self.set.insert(key.clone(), at);
        }
    }

    /// The earliest timer.
    pub(crate) fn earliest(&self) -> Option<&(Instant, K)> {
        self.order.first()
    }

    /// The next key whose timer has expired. The timer stays set.
    pub(crate) fn first_expired_key(&self, now: Instant) -> Option<K> {
        self.earliest().filter(|(at, _)| *at <= now).map(|(_, key)| key.clone())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_key_has_one_timer_and_the_earliest_is_first() {
        let at = Instant::from_millis;
        let mut timers = TimerQueue::default();
        timers.set(&"a", Some(at(20)));
        timers.set(&"b", Some(at(10)));
        assert_eq!(
            (timers.earliest(), timers.first_expired_key(at(9)), timers.first_expired_key(at(10))),
            (Some(&(at(10), "b")), None, Some("b"))
        );
        timers.set(&"b", Some(at(30)));
        assert_eq!(timers.first_expired_key(at(99)), Some("a"));
        timers.set(&"a", None);
        assert_eq!(timers.first_expired_key(at(99)), Some("b"));
        timers.set(&"b", None);
        assert_eq!(timers.earliest(), None);
    }
}
