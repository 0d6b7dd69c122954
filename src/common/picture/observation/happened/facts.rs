//! The ring buffer of events, with their causes and durations.
//!
//! Invariants: at most [`FACTS_MAX`] events and [`LINKS_MAX`] links to causes are kept; the oldest are dropped first.
//! Similar events with the same cause and time are one event with a count, so the death of a broker with a thousand
//! partitions is a handful of events. All decisions of one step of the controller have one cause, in any order. The id
//! of an event does not change.
//!
//! Not here: the meaning of the engine's events (`narrate`), and explanations (`why`).

use super::diary::Diary;
use crate::common::picture::view::{EventKind, PartitionName, Timeline, TimelineEvent};
use crate::engine::observe::EventId;
use crate::protocol::ids::{BrokerId, PartitionId};
use crate::sorted::{LargeMap, SortedSet, Sorting};
use serde::{Deserialize, Serialize};
use std::collections::{HashMap, VecDeque};
use std::sync::Arc;

/// The maximum number of facts that are kept.
pub(in super::super) const FACTS_MAX: usize = 4_096;
/// The maximum number of events whose cause is kept, with or without a fact.
const LINKS_MAX: usize = 65_536;
/// The maximum number of facts in a timeline.
const TIMELINE_MAX: usize = 200;
/// The approximate size in memory of a lasting fact's entry.
const OPEN_BYTES: usize = 48;
/// Similar facts within this time are combined, in milliseconds.
const ONE_MOMENT_MS: u64 = 300;

/// An event with a line of text.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub(in super::super) struct Fact {
    /// Its number, from 1.
    pub(in super::super) id: u64,
    pub(in super::super) event: EventId,
    pub(in super::super) cause: Option<EventId>,
    pub(in super::super) at_ms: u64,
    /// Only in an attached cluster: it happened after this time.
    pub(in super::super) since_ms: Option<u64>,
    pub(in super::super) until_ms: Option<u64>,
    /// How many of the combined facts still last; 0 for a fact without duration.
    open: u32,
    pub(in super::super) kind: EventKind,
    /// The text of the first one.
    text: String,
    pub(in super::super) broker: Option<BrokerId>,
    /// The brokers at the ends of the links it is about.
    pub(in super::super) ends: Vec<BrokerId>,
    pub(in super::super) partition: Option<PartitionName>,
    /// How many similar facts it combines.
    pub(in super::super) count: u32,
}

/// A fact before it is added.
#[derive(Debug, Clone)]
pub(in super::super) struct NewFact {
    pub(in super::super) event: EventId,
    pub(in super::super) cause: Option<EventId>,
    pub(in super::super) at_ms: u64,
    pub(in super::super) kind: EventKind,
    pub(in super::super) text: String,
    pub(in super::super) broker: Option<BrokerId>,
    pub(in super::super) partition: Option<(PartitionId, PartitionName)>,
    /// It lasts until it is closed.
    pub(in super::super) lasts: bool,
}

impl Fact {
    /// In one line.
    pub(in super::super) fn text(&self) -> String {
        let n = self.count;
        match self.kind {
            _ if n == 1 => self.text.clone(),
            EventKind::LeaderElected => format!("{n} partitions have new leaders"),
            EventKind::LeaderLost => format!("{n} partitions have no leader"),
            EventKind::IsrShrunk => format!("ISR of {n} partitions shrank"),
            EventKind::IsrExpanded => format!("ISR of {n} partitions grew"),
            EventKind::HighWatermarkStalled => format!("{n} high watermarks stalled"),
            EventKind::Truncated => match self.broker {
                Some(broker) => format!("broker {broker} truncated {n} logs to match their leaders"),
                None => format!("{n} logs were truncated to match their leaders"),
            },
            EventKind::TopicChanged if n == 2 => format!("{} and one more change of topics", self.text),
            EventKind::TopicChanged => format!("{} and {} more changes of topics", self.text, n - 1),
            _ => format!("{} ×{n}", self.text),
        }
    }

    /// Whether it still lasted at a time.
    pub(in super::super) fn is_ongoing_at(&self, now_ms: u64) -> bool {
        self.open > 0 || self.until_ms.is_some_and(|until| until > now_ms)
    }

    /// The fact as it was at a time.
    fn told(&self, now_ms: u64) -> TimelineEvent {
        TimelineEvent {
            id: self.id,
            at_ms: self.at_ms,
            since_ms: self.since_ms,
            until_ms: self.until_ms.filter(|until| *until <= now_ms),
            ongoing: self.is_ongoing_at(now_ms),
            kind: self.kind,
            text: self.text(),
            broker: self.broker,
            partition: self.partition.clone(),
        }
    }
}

/// Kinds that happen to many partitions at once.
fn is_grouped(kind: EventKind) -> bool {
    use EventKind::{HighWatermarkStalled, IsrExpanded, IsrShrunk, LeaderElected, LeaderLost, TopicChanged, Truncated};
    matches!(
        kind,
        LeaderElected | LeaderLost | IsrShrunk | IsrExpanded | HighWatermarkStalled | Truncated | TopicChanged
    )
}

/// Kinds that the controller decides for many partitions in one step.
fn is_decided(kind: EventKind) -> bool {
    matches!(kind, EventKind::LeaderElected | EventKind::LeaderLost | EventKind::IsrShrunk | EventKind::IsrExpanded)
}

/// What an event is linked to.
#[derive(Debug, Clone, Copy, Serialize, Deserialize)]
enum Link {
    Fact(u64),
    /// Its cause, because it has no fact.
    Cause(Option<EventId>),
}

/// See the module.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub(in super::super) struct Facts {
    ring: VecDeque<Fact>,
    last_id: u64,
    links: HashMap<EventId, Link>,
    order: VecDeque<EventId>,
    /// The lasting facts, by kind and partition.
    #[serde(with = "super::super::once")]
    open: Arc<LargeMap<(EventKind, PartitionId), u64>>,
    #[serde(with = "super::super::once")]
    ongoing: Arc<SortedSet<u64>>,
    last_host_event: u64,
    /// Events that are taken in now happened after this time; `None`: at their own time.
    pub(in super::super) since_ms: Option<u64>,
    /// Rises with every change.
    pub(in super::super) revision: u64,
    /// The facts before they are combined. A recording does not have them.
    #[serde(skip)]
    pub(in super::super) diary: Diary,
}

impl Facts {
    /// A new id for an event of the host.
    pub(in super::super) fn next_host_event(&mut self) -> EventId {
        self.last_host_event += 1;
        EventId { broker: EventId::HOST, seq: self.last_host_event }
    }

    fn link(&mut self, event: EventId, link: Link) {
        if self.links.insert(event, link).is_none() {
            self.order.push_back(event);
        }
        if self.order.len() > LINKS_MAX
            && let Some(oldest) = self.order.pop_front()
        {
            self.links.remove(&oldest);
        }
    }

    /// Stores the cause of an event without a fact.
    pub(in super::super) fn pass(&mut self, event: EventId, cause: Option<EventId>) {
        self.link(event, Link::Cause(cause));
    }

    fn index_of(&self, id: u64) -> Option<usize> {
        let first = self.ring.front()?.id;
        usize::try_from(id.checked_sub(first)?).ok().filter(|index| *index < self.ring.len())
    }

    pub(in super::super) fn get(&self, id: u64) -> Option<&Fact> {
        self.ring.get(self.index_of(id)?)
    }

    /// Adds a fact, and returns the id of the fact that it is or is combined with.
    pub(in super::super) fn add(&mut self, mut new: NewFact) -> u64 {
        self.revision += 1;
        self.diary.add(&new);
        new.cause = self.cause_of_the_step(&new);
        let partition = new.partition.as_ref().map(|(id, _)| *id);
        let id = self.joins(&new).unwrap_or(0);
        let id = match self.index_of(id) {
            Some(index) => {
                let fact = &mut self.ring[index];
                fact.count += 1;
                fact.partition = None;
                fact.open += u32::from(new.lasts);
                fact.id
            }
            None => self.push(&new),
        };
        if new.lasts {
            Arc::make_mut(&mut self.ongoing).insert(id);
            if let Some(partition) = partition {
                Arc::make_mut(&mut self.open).insert((new.kind, partition), id);
            }
        }
        self.link(new.event, Link::Fact(id));
        id
    }

    fn push(&mut self, new: &NewFact) -> u64 {
        self.last_id += 1;
        if self.ring.len() == FACTS_MAX
            && let Some(gone) = self.ring.pop_front()
            && self.ongoing.contains(&gone.id)
        {
            Arc::make_mut(&mut self.ongoing).remove(&gone.id);
            Arc::make_mut(&mut self.open).retain(|_, id| *id != gone.id);
        }
        self.ring.push_back(Fact {
            id: self.last_id,
            event: new.event,
            cause: new.cause,
            at_ms: new.at_ms,
            since_ms: self.since_ms.filter(|since| *since < new.at_ms),
            until_ms: None,
            open: u32::from(new.lasts),
            kind: new.kind,
            text: new.text.clone(),
            broker: new.broker,
            ends: Vec::new(),
            partition: new.partition.as_ref().map(|(_, name)| name.clone()),
            count: 1,
        });
        self.last_id
    }

    /// A broker names its previous event as the cause of the next one in a step. For decisions about several partitions that is not the
    /// cause: it is what made the controller decide.
    fn cause_of_the_step(&self, new: &NewFact) -> Option<EventId> {
        let event = new.cause.filter(|cause| is_decided(new.kind) && cause.broker == new.event.broker);
        let before = event.and_then(|event| self.behind(event).ok().flatten());
        match before.filter(|fact| is_decided(fact.kind) && fact.at_ms == new.at_ms) {
            Some(fact) => fact.cause,
            None => new.cause,
        }
    }

    /// The fact that a new one is combined with.
    fn joins(&self, new: &NewFact) -> Option<u64> {
        if !is_grouped(new.kind) {
            return None;
        }
        let is_one = |fact: &&Fact| {
            fact.kind == new.kind
                && fact.at_ms.abs_diff(new.at_ms) <= ONE_MOMENT_MS
                && fact.cause == new.cause
                && (new.kind != EventKind::Truncated || fact.broker == new.broker)
                && (!new.lasts || fact.open > 0)
        };
        self.ring.iter().rev().take(16).find(is_one).map(|fact| fact.id)
    }

    /// Sets the brokers between which a fact's links are: it is a problem of each.
    pub(in super::super) fn lies_between(&mut self, id: u64, ends: Vec<BrokerId>) {
        if let Some(index) = self.index_of(id) {
            self.ring[index].ends = ends;
        }
    }

    /// Ends the lasting fact of a partition.
    pub(in super::super) fn close(&mut self, kind: EventKind, partition: PartitionId, at_ms: u64) {
        if self.open.contains_key(&(kind, partition))
            && let Some(id) = Arc::make_mut(&mut self.open).remove(&(kind, partition))
        {
            self.shut(id, at_ms);
        }
    }

    /// Ends the lasting fact of an event.
    pub(in super::super) fn end(&mut self, event: EventId, at_ms: u64) {
        if let Some(Link::Fact(id)) = self.links.get(&event).copied() {
            self.shut(id, at_ms);
        }
    }

    /// Ends all lasting facts with this text.
    pub(in super::super) fn end_of(&mut self, text: &str, at_ms: u64) {
        let of = |id: &u64| self.get(*id).is_some_and(|fact| fact.text == text);
        let ended: Vec<u64> = self.ongoing.iter().copied().filter(of).collect();
        ended.into_iter().for_each(|id| self.shut(id, at_ms));
    }

    fn shut(&mut self, id: u64, at_ms: u64) {
        let Some(index) = self.index_of(id) else { return };
        let fact = &mut self.ring[index];
        if fact.open > 0 {
            self.revision += 1;
            fact.open -= 1;
            if fact.open == 0 {
                fact.until_ms = Some(at_ms.max(fact.at_ms));
                Arc::make_mut(&mut self.ongoing).remove(&id);
            }
        }
    }

    /// The fact of an event, or else that of its nearest cause that has one. `Err`: it is no longer kept.
    pub(in super::super) fn behind(&self, event: EventId) -> Result<Option<&Fact>, ()> {
        let mut event = event;
        // A chain is never longer than the links that are kept. A loop would be a bug elsewhere, and must not block the console.
        for _ in 0..LINKS_MAX {
            match self.links.get(&event).ok_or(())? {
                Link::Fact(id) => return self.get(*id).map(Some).ok_or(()),
                Link::Cause(None) => return Ok(None),
                Link::Cause(Some(cause)) => event = *cause,
            }
        }
        Err(())
    }

    /// The facts that follow from an event, directly or not, up to a time, oldest first.
    pub(in super::super) fn following(&self, from: EventId, until_ms: u64) -> Vec<&Fact> {
        let Ok(Some(first)) = self.behind(from) else { return Vec::new() };
        let (mut known, mut found) = (SortedSet::from([first.id]), Vec::new());
        let later = self.index_of(first.id).map_or(self.ring.len(), |index| index + 1);
        for fact in self.ring.range(later..).filter(|fact| fact.at_ms <= until_ms) {
            let cause = fact.cause.and_then(|cause| self.behind(cause).ok().flatten());
            if cause.is_some_and(|cause| known.contains(&cause.id)) {
                known.insert(fact.id);
                found.push(fact);
            }
        }
        found
    }

    /// The lasting fact of a partition.
    pub(in super::super) fn open(&self, kind: EventKind, partition: PartitionId) -> Option<&Fact> {
        self.get(*self.open.get(&(kind, partition))?)
    }

    /// The newest lasting problem of a broker.
    pub(in super::super) fn trouble_of(&self, broker: BrokerId) -> Option<&Fact> {
        let facts = self.ongoing.iter().rev().filter_map(|id| self.get(*id));
        facts.into_iter().find(|fact| {
            (fact.broker == Some(broker) || fact.ends.contains(&broker))
                && !matches!(fact.kind, EventKind::HighWatermarkStalled | EventKind::LeaderLost)
        })
    }

    /// The newest fact of a kind whose text contains a name.
    pub(in super::super) fn newest(&self, kind: EventKind, who: &str) -> Option<&Fact> {
        self.ring.iter().rev().find(|fact| fact.kind == kind && fact.text.contains(who))
    }

    /// The facts of a kind since a time, oldest first.
    pub(in super::super) fn since(&self, kind: EventKind, at_ms: u64) -> impl Iterator<Item = &Fact> {
        self.ring.iter().filter(move |fact| fact.kind == kind && fact.at_ms >= at_ms)
    }

    /// The newest cut of a link that still lasts.
    pub(in super::super) fn newest_cut(&self) -> Option<&Fact> {
        let facts = self.ongoing.iter().rev().filter_map(|id| self.get(*id));
        facts.into_iter().find(|fact| fact.kind == EventKind::LinkCut)
    }

    /// The number of the newest fact; 0 before the first.
    pub(in super::super) fn last_id(&self) -> u64 {
        self.last_id
    }

    /// The facts after the one with this id, the newest id, and whether some in between are no longer kept. After a rewind the newest id can be lower
    /// than `after`: then no fact is returned, and some are reported as missing.
    pub(in super::super) fn after(&self, after: u64, now_ms: u64) -> (Vec<TimelineEvent>, u64, bool) {
        let first = self.ring.front().map_or(self.last_id + 1, |fact| fact.id);
        let has_gap = after > self.last_id || first > after + 1;
        let new = self.ring.iter().filter(|fact| fact.id > after);
        (new.map(|fact| fact.told(now_ms)).collect(), self.last_id, has_gap)
    }

    /// The lasting facts without the ring, for a recording, whose states share one ring.
    pub(in super::super) fn standing(&self) -> Facts {
        Facts {
            ring: VecDeque::new(),
            links: HashMap::new(),
            order: VecDeque::new(),
            last_id: self.last_id,
            open: Arc::clone(&self.open),
            ongoing: Arc::clone(&self.ongoing),
            last_host_event: self.last_host_event,
            since_ms: None,
            revision: self.revision,
            diary: Diary::default(),
        }
    }

    /// Lends the ring to the lasting facts of another time, or takes it back.
    pub(in super::super) fn swap_ring(&mut self, other: &mut Facts) {
        std::mem::swap(&mut self.ring, &mut other.ring);
        std::mem::swap(&mut self.links, &mut other.links);
        std::mem::swap(&mut self.order, &mut other.order);
    }

    /// The size of the lasting facts in memory, without the data that they share with another.
    pub(in super::super) fn standing_bytes_beyond(&self, other: &Facts) -> usize {
        let open = if Arc::ptr_eq(&self.open, &other.open) { 0 } else { self.open.len() * OPEN_BYTES };
        let ongoing = if Arc::ptr_eq(&self.ongoing, &other.ongoing) { 0 } else { self.ongoing.len() * OPEN_BYTES };
        open + ongoing
    }

    /// The facts in the `window_ms` before a time, as they were then.
    pub(in super::super) fn timeline(&self, now_ms: u64, window_ms: u64) -> Timeline {
        let from_ms = now_ms.saturating_sub(window_ms);
        let is_shown = |fact: &&Fact| {
            fact.at_ms <= now_ms
                && (fact.at_ms >= from_ms
                    || fact.is_ongoing_at(now_ms)
                    || fact.until_ms.is_some_and(|until| until >= from_ms))
        };
        let shown: Vec<&Fact> = self.ring.iter().filter(is_shown).collect();
        let dropped = shown.len().saturating_sub(TIMELINE_MAX);
        let mut events: Vec<TimelineEvent> = shown[dropped..].iter().map(|fact| fact.told(now_ms)).collect();
        events.order_by_key(|event| event.at_ms);
        Timeline {
            end_ms: now_ms,
            window_ms,
            events,
            dropped: u32::try_from(dropped).unwrap_or(u32::MAX),
            stalls: Vec::new(),
            bytes_in: Vec::new(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::protocol::ids::TopicId;
    use uuid::Uuid;

    fn partition(number: i32) -> (PartitionId, PartitionName) {
        (PartitionId::new(TopicId(Uuid::from_u128(9)), number), PartitionName::new("orders", number))
    }

    fn new(facts: &mut Facts, at_ms: u64, kind: EventKind, cause: Option<EventId>, number: Option<i32>) -> NewFact {
        NewFact {
            event: facts.next_host_event(),
            cause,
            at_ms,
            kind,
            text: format!("{kind:?} {number:?}"),
            broker: None,
            partition: number.map(partition),
            lasts: kind == EventKind::LeaderLost || kind == EventKind::BrokerDied,
        }
    }

    #[test]
    fn like_facts_of_one_cause_and_moment_are_one_that_ends_with_its_last_part() {
        let mut facts = Facts::default();
        let death = new(&mut facts, 1_000, EventKind::BrokerDied, None, None);
        let cause = Some(death.event);
        facts.add(death);
        for number in 0..50 {
            let lost = new(&mut facts, 1_600, EventKind::LeaderLost, cause, Some(number));
            facts.add(lost);
        }
        let timeline = facts.timeline(2_000, 60_000);
        assert_eq!(timeline.events.len(), 2);
        assert_eq!(timeline.events[1].text, "50 partitions have no leader");
        (0..49).for_each(|number| facts.close(EventKind::LeaderLost, partition(number).0, 3_000));
        assert!(facts.timeline(3_000, 60_000).events[1].ongoing);
        facts.close(EventKind::LeaderLost, partition(49).0, 3_500);
        let lost = facts.timeline(4_000, 60_000).events[1].clone();
        assert_eq!((lost.ongoing, lost.until_ms), (false, Some(3_500)));
    }

    #[test]
    fn facts_of_other_causes_or_moments_stay_apart() {
        let mut facts = Facts::default();
        for (at_ms, number) in [(1_000, 0), (1_400, 1)] {
            let lost = new(&mut facts, at_ms, EventKind::LeaderLost, None, Some(number));
            facts.add(lost);
        }
        let other = facts.next_host_event();
        let lost = new(&mut facts, 1_400, EventKind::LeaderLost, Some(other), Some(2));
        facts.add(lost);
        assert_eq!(facts.timeline(2_000, 60_000).events.len(), 3);
    }

    #[test]
    fn the_ring_is_bounded_and_forgets_the_oldest_with_its_causes() {
        let mut facts = Facts::default();
        let first = new(&mut facts, 0, EventKind::BrokerDied, None, None);
        let first_event = first.event;
        facts.add(first);
        for at_ms in 0..(FACTS_MAX as u64) {
            let mark = new(&mut facts, at_ms, EventKind::Mark, Some(first_event), None);
            facts.add(mark);
        }
        assert_eq!(facts.ring.len(), FACTS_MAX);
        assert!(facts.behind(first_event).is_err(), "the first fact is gone, and says so");
        let timeline = facts.timeline(10_000, 60_000);
        assert_eq!(timeline.events.len() + timeline.dropped as usize, FACTS_MAX);
        assert!(facts.ongoing.is_empty());
    }

    #[test]
    fn a_chain_passes_through_what_is_no_fact() {
        let mut facts = Facts::default();
        let death = new(&mut facts, 1_000, EventKind::BrokerDied, None, None);
        let cause = death.event;
        facts.add(death);
        let (middle, last) = (facts.next_host_event(), facts.next_host_event());
        facts.pass(middle, Some(cause));
        facts.pass(last, Some(middle));
        assert_eq!(facts.behind(last).expect("it is kept").expect("it is a fact").kind, EventKind::BrokerDied);
        let alone = facts.next_host_event();
        facts.pass(alone, None);
        assert!(facts.behind(alone).expect("it is kept").is_none());
    }
}
