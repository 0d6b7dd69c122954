//! The longest outage of each topic, for the condition `outage`.
//!
//! Invariant: there is one entry for each existing topic that has had an outage.
//!
//! Not here: when an outage begins and ends (`inputs/outages`).

use super::Observer;
use super::outages::OngoingOutages;
use kafkarium_protocol::ids::TopicId;
use std::collections::BTreeMap;
use std::sync::Arc;

/// The longest outage that is over, in milliseconds, by its topic. Copies share them.
#[derive(Debug, Clone, Default)]
pub(crate) struct LongestOutages(Arc<BTreeMap<TopicId, u64>>);

impl LongestOutages {
    pub(crate) fn record(&mut self, topic: TopicId, duration_ms: u64) {
        if self.0.get(&topic).is_none_or(|longest_ms| *longest_ms < duration_ms) {
            Arc::make_mut(&mut self.0).insert(topic, duration_ms);
        }
    }

    pub(crate) fn forget(&mut self, topic: TopicId) {
        if self.0.contains_key(&topic) {
            Arc::make_mut(&mut self.0).remove(&topic);
        }
    }
}

/// The outages that an observer has measured so far. A copy is cheap.
#[derive(Debug, Clone)]
pub struct OutageTimes {
    ended: LongestOutages,
    ongoing: OngoingOutages,
}

impl OutageTimes {
    /// The longest outage of a topic's partitions in milliseconds, also one that lasts at `now_ms`.
    pub fn longest_ms(&self, topic: TopicId, now_ms: u64) -> u64 {
        let ongoing = self.ongoing.iter().filter(|(id, _)| id.topic == topic);
        let durations = ongoing.map(|(_, outage)| now_ms.saturating_sub(outage.since_ms));
        durations.chain(self.ended.0.get(&topic).copied()).max().unwrap_or(0)
    }
}

impl Observer {
    pub fn outage_times(&self) -> OutageTimes {
        OutageTimes {
            ended: self.outages.longest.clone(),
            ongoing: Arc::clone(self.outages.ongoing()),
        }
    }
}
