//! The entries that the observer derives from its other data, and the list of all entries.
//!
//! Invariant: they are on the timeline and in queries, but not in the stream of events for
//! programs.

use super::{ClusterEvent, EventRing, NewClusterEvent};
use kafkarium_view::{EventList, EventListRequest, NodeName};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::sync::Arc;

/// What an entry is derived from.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum DerivedFrom {
    /// The difference between two states of the metadata.
    Metadata,
    /// A response to DeleteRecords.
    Deletion { topic: Arc<str> },
    /// The start or the end of a finding.
    Finding(FindingSeries),
}

/// A finding, with the earlier times that it has come and gone.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct FindingSeries {
    /// The same for all findings about one problem.
    pub(crate) key: Arc<str>,
    /// The label of its diagnosis when it began. With another one, a new series begins.
    pub(crate) cause: Option<String>,
    /// When it first began, in milliseconds.
    pub(crate) first_ms: u64,
    /// How often it has begun.
    pub(crate) times: u32,
}

/// What a derived entry has beyond the others.
#[derive(Debug, Clone)]
pub(crate) struct Derivation {
    pub(crate) from: DerivedFrom,
    /// It happened after this time, in milliseconds; `None`: at its own time.
    pub(crate) since_ms: Option<u64>,
    pub(crate) topic: Option<String>,
    pub(crate) group: Option<String>,
}

impl ClusterEvent {
    /// The finding whose start or end it is.
    pub(crate) fn finding(&self) -> Option<&FindingSeries> {
        match &self.derived {
            Some(DerivedFrom::Finding(series)) => Some(series),
            _ => None,
        }
    }
}

/// Leaves a finding that has come and gone only its newest entry.
pub(super) fn drop_repeated_findings(entries: &mut Vec<&ClusterEvent>) {
    let mut newest_ids = BTreeMap::new();
    for entry in entries.iter() {
        if let Some(series) = entry.finding().filter(|series| series.times > 1) {
            newest_ids.insert((Arc::clone(&series.key), series.first_ms), entry.id);
        }
    }

    entries.retain(|entry| {
        let Some(series) = entry.finding() else { return true };
        newest_ids.get(&(Arc::clone(&series.key), series.first_ms)).is_none_or(|id| *id == entry.id)
    });
}

impl EventRing {
    /// Adds a derived event, or combines it with a similar one.
    pub(crate) fn add_derived(&mut self, new: &NewClusterEvent, derivation: Derivation) {
        self.revision += 1;
        let Derivation { from, since_ms, topic, group } = derivation;
        let derived = Some(from);
        let single = ClusterEvent { derived, since_ms, topic, group, ..self.new_entry(new, None) };
        self.insert_entry(new, single);
    }

    /// The starts of the findings that last.
    pub(crate) fn ongoing_findings(&self) -> impl Iterator<Item = (&ClusterEvent, &FindingSeries)> {
        self.ongoing.iter().filter_map(|id| self.get(*id)).filter_map(|entry| {
            let series = entry.finding()?;
            Some((entry, series))
        })
    }

    /// The newest entry about a finding, if it is from a time or later.
    pub(crate) fn last_of_finding(&self, key: &str, from_ms: u64) -> Option<&FindingSeries> {
        let recent = self.ring.iter().rev().filter(|entry| entry.at_ms >= from_ms);
        recent.filter_map(ClusterEvent::finding).find(|series| *series.key == *key)
    }

    /// A window of all entries up to a time, as they were then.
    pub(crate) fn list(
        &self,
        now_ms: u64,
        request: &EventListRequest,
        name_of: impl Fn(kafkarium_view::BrokerId) -> NodeName,
    ) -> EventList {
        let mut listed = Vec::from_iter(self.ring.iter().filter(|entry| entry.at_ms <= now_ms));
        drop_repeated_findings(&mut listed);
        listed.retain(|entry| {
            let broker = || entry.broker.map(|id| name_of(id).to_string()).unwrap_or_default();
            request.includes(entry.kind, || [entry.text(), broker()])
        });

        // Some events are noticed late, and dated back.
        listed.sort_by_key(|entry| entry.at_ms);
        listed.reverse();

        let to_row = |entry: &&ClusterEvent| entry.to_timeline_event(now_ms, self);
        let selected = request.selected.and_then(|id| listed.iter().position(|one| one.id == id));
        let first_row = request.first_row.min(listed.len().saturating_sub(request.row_count));
        EventList {
            total: listed.len(),
            first_row,
            rows: listed.iter().skip(first_row).take(request.row_count).map(to_row).collect(),
            selected: selected.map(|index| (index, to_row(&listed[index]))),
            is_truncated: self.ring.len() == super::EVENTS_MAX,
        }
    }
}
