//! The ring buffer of events, with their causes and durations.
//!
//! Invariants: at most [`EVENTS_MAX`] events and [`LINKS_MAX`] links to causes are kept; the oldest
//! are dropped first. Similar events with the same cause and time are one event with a count, so
//! the death of a broker with a thousand partitions is a handful of events. All decisions of one
//! step of the controller have one cause, in any order. The id of an event does not change.
//!
//! Not here: the meaning of the engine's events (`describe`), and explanations (`explain`).

mod derived;
#[cfg(test)]
mod tests;

pub(crate) use derived::{Derivation, DerivedFrom, FindingSeries};

use derived::drop_repeated_findings;
use kafkarium_base::format::format_duration_compact;
use kafkarium_engine::observe::{CausalEventId, EventKind, FencingReason, GroupCoordinatorEvent};
use kafkarium_faults::Link;
use kafkarium_protocol::ids::{BrokerId, PartitionId};
use kafkarium_view::event_buffer::{NumberedEvent, RecentEventBuffer};
use kafkarium_view::{
    BrokerState, PartitionCount, PartitionName, Timeline, TimelineEvent, TimelineEventKind,
    is_internal,
};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet, HashMap, VecDeque};
use std::sync::Arc;

/// The maximum number of entries that are kept.
pub(crate) const EVENTS_MAX: usize = 10_000;
/// The maximum number of single events that are kept for entries that combine several.
const COMBINED_MAX: usize = 10_000;
/// The maximum number of events whose cause is kept, with or without an entry.
const LINKS_MAX: usize = 65_536;
/// The maximum number of entries in a timeline.
const TIMELINE_MAX: usize = 200;
/// How many of the newest entries a full timeline keeps, whatever they are about.
const TIMELINE_NEWEST: usize = 50;
/// The approximate size in memory of an ongoing entry.
const OPEN_BYTES: usize = 48;
/// Similar entries within this time are combined, in milliseconds.
const MERGE_WINDOW_MS: u64 = 300;
/// The ISRs of one repair grow within this time, each after a fetch of its own, in milliseconds.
const REPAIR_WINDOW_MS: u64 = 2_000;
/// How many of the newest entries a new event can be combined with.
const MERGE_CANDIDATES: u64 = 16;

/// A cluster event with a line of text, its cause and its duration.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub(crate) struct ClusterEvent {
    /// Its number, from 1.
    pub(crate) id: u64,
    pub(crate) event: CausalEventId,
    pub(crate) cause: Option<CausalEventId>,
    pub(crate) at_ms: u64,
    /// Only in an attached cluster: it happened after this time.
    pub(crate) since_ms: Option<u64>,
    pub(crate) until_ms: Option<u64>,
    /// How many of the combined entries still last; 0 for an entry without duration.
    open: u32,
    pub(crate) kind: TimelineEventKind,
    /// The text of the first one.
    text: String,
    pub(crate) broker: Option<BrokerId>,
    pub(crate) partition: Option<PartitionName>,
    /// How many similar entries it combines.
    pub(crate) count: u32,
    /// How many of them are about internal partitions.
    #[serde(default)]
    internal_count: u32,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) detail: Option<EventDetail>,
    /// The links that its fault acts on.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(crate) links: Vec<Link>,
    /// All faults behind an outage. Its cause is the one that has begun it.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(crate) faults: Vec<CausalEventId>,
    /// What the observer has derived it from, if no broker or host has reported it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    derived: Option<DerivedFrom>,
    /// The events that it combines, if they are still kept. A recording has neither them nor the
    /// following fields.
    #[serde(skip)]
    combined: Vec<ClusterEvent>,
    /// The time of the last event that it combines.
    #[serde(skip)]
    last_at_ms: u64,
    /// Its position among all single events.
    #[serde(skip)]
    pub(super) arrival: u64,
    /// The topic, if it is about all partitions.
    #[serde(skip)]
    pub(super) topic: Option<String>,
    #[serde(skip)]
    pub(super) group: Option<String>,
    /// It is about records that a broker's disk has lost.
    #[serde(skip)]
    is_log_damage: bool,
}

/// What an explanation or a summary needs to know of an event, beyond its kind.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum EventDetail {
    Killed,
    PowerLost,
    Fenced(FencingReason),
    AuthorizationFailed,
    TopicCreated,
    TopicDeleted,
    Reassigned,
    LogDirChanged,
    Compacted,
    Repaired,
}

impl EventDetail {
    pub(crate) fn of_process_state(state: &BrokerState) -> Option<EventDetail> {
        match state {
            BrokerState::Killed => Some(EventDetail::Killed),
            BrokerState::PowerLost => Some(EventDetail::PowerLost),
            _ => None,
        }
    }

    fn of_broker_event(kind: &EventKind) -> Option<EventDetail> {
        match kind {
            EventKind::BrokerFenced { reason, .. } => Some(EventDetail::Fenced(*reason)),
            EventKind::AuthorizationFailed { .. } => Some(EventDetail::AuthorizationFailed),
            // An internal topic does not count among those that a user has created.
            EventKind::TopicCreated { topic, .. } if !is_internal(topic) => {
                Some(EventDetail::TopicCreated)
            }
            EventKind::TopicDeleted { .. } => Some(EventDetail::TopicDeleted),
            EventKind::ReassignmentDone { .. } => Some(EventDetail::Reassigned),
            EventKind::LogDirChanged { .. } => Some(EventDetail::LogDirChanged),
            EventKind::LogCleaned { .. } => Some(EventDetail::Compacted),
            EventKind::LogRepaired { .. } => Some(EventDetail::Repaired),
            _ => None,
        }
    }
}

/// A cluster event before it is added to the ring.
#[derive(Debug, Clone)]
pub(crate) struct NewClusterEvent {
    pub(crate) event: CausalEventId,
    pub(crate) cause: Option<CausalEventId>,
    pub(crate) at_ms: u64,
    pub(crate) kind: TimelineEventKind,
    pub(crate) text: String,
    pub(crate) broker: Option<BrokerId>,
    pub(crate) partition: Option<(PartitionId, PartitionName)>,
    /// It lasts until it is closed.
    pub(crate) is_ongoing: bool,
}

impl NewClusterEvent {
    /// An event without a cause, a subject and a duration, with a new id of the ring.
    pub(crate) fn of_observer(
        ring: &mut EventRing,
        at_ms: u64,
        kind: TimelineEventKind,
        text: String,
    ) -> NewClusterEvent {
        NewClusterEvent {
            event: ring.allocate_host_event_id(),
            cause: None,
            at_ms,
            kind,
            text,
            broker: None,
            partition: None,
            is_ongoing: false,
        }
    }
}

impl NumberedEvent for ClusterEvent {
    fn number(&self) -> u64 {
        self.id
    }
}

impl ClusterEvent {
    /// The line of text: that of the event, or a summary if the entry combines several.
    pub(crate) fn text(&self) -> String {
        let n = self.count;
        let all_partitions = PartitionCount {
            user: n.saturating_sub(self.internal_count),
            internal: self.internal_count,
        };
        let partitions = all_partitions.shortened();

        match &self.derived {
            Some(DerivedFrom::Finding(series)) if series.times > 1 => {
                let span = format_duration_compact(self.at_ms.saturating_sub(series.first_ms));
                return format!("{}, {} times in {span}", self.text, series.times);
            }
            Some(DerivedFrom::Deletion { topic }) if n > 1 => {
                return format!("{topic}: records were deleted in {partitions}");
            }
            _ => {}
        }

        match self.kind {
            _ if n == 1 => self.text.clone(),
            TimelineEventKind::LeaderElected => {
                partitions.with_verb("has a new leader", "have new leaders")
            }
            TimelineEventKind::LeaderLost => {
                partitions.with_verb("has no leader", "have no leader")
            }
            TimelineEventKind::IsrShrunk => format!("ISR of {partitions} shrank"),
            TimelineEventKind::IsrExpanded => format!("ISR of {partitions} grew"),
            TimelineEventKind::HighWatermarkStalled => {
                format!("the high watermark of {partitions} stalled")
            }
            TimelineEventKind::Truncated => match self.broker {
                Some(broker) => format!("broker {broker} truncated its log of {partitions}"),
                None => format!("logs of {partitions} were truncated"),
            },
            TimelineEventKind::DiskFault => match self.broker {
                Some(broker) => format!("broker {broker} may lack records of {all_partitions}"),
                None => format!("replicas of {all_partitions} may lack records"),
            },
            TimelineEventKind::TopicChanged => match self.detail {
                Some(EventDetail::TopicCreated) => format!("{n} topics created"),
                Some(EventDetail::TopicDeleted) => format!("{n} topics deleted"),
                Some(EventDetail::Reassigned) => format!("{partitions} reassigned"),
                Some(EventDetail::LogDirChanged) => format!("{n} logs moved to another directory"),
                Some(EventDetail::Compacted) => format!("{n} logs compacted"),
                Some(EventDetail::Repaired) => format!("{n} logs have all of their records again"),
                // An older recording has merged changes of any kind.
                _ => format!("{n} changes of topics"),
            },
            _ => format!("{} ×{n}", self.text),
        }
    }

    /// The text of its first event, without any count.
    pub(super) fn own_text(&self) -> &str {
        &self.text
    }

    /// Whether it still lasted at a time.
    pub(crate) fn is_ongoing_at(&self, now_ms: u64) -> bool {
        self.open > 0 || self.until_ms.is_some_and(|until| until > now_ms)
    }

    /// The events that it combines. If these are no longer kept, it stands for them.
    pub(crate) fn singles(&self) -> &[ClusterEvent] {
        if self.combined.is_empty() { std::slice::from_ref(self) } else { &self.combined }
    }

    /// The entry as it was at a time.
    fn to_timeline_event(&self, now_ms: u64, ring: &EventRing) -> TimelineEvent {
        let cause = self.cause.and_then(|cause| ring.entry_or_nearest_cause(cause).ok()?);
        TimelineEvent {
            id: self.id,
            cause: cause.map(|cause| cause.id),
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

/// How long a full timeline keeps an entry, the first to leave first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum TimelinePriority {
    /// A stall that is over has neither a line nor a mark.
    Hidden,
    Past,
    /// It describes the present.
    Ongoing,
    PastFault,
    OngoingFault,
    Newest,
}

/// Leaves at most [`TIMELINE_MAX`] entries, in their order. Returns how many visible ones have
/// left.
fn drop_least_important(entries: &mut Vec<&ClusterEvent>, now_ms: u64) -> usize {
    let excess = entries.len().saturating_sub(TIMELINE_MAX);
    if excess == 0 {
        return 0;
    }

    let mut ranked = Vec::new();
    let mut visible_count = 0;
    for entry in entries.iter().rev() {
        let is_ongoing = entry.is_ongoing_at(now_ms);
        let priority = match (is_fault(entry.kind), is_ongoing) {
            (_, false) if entry.kind == TimelineEventKind::HighWatermarkStalled => {
                TimelinePriority::Hidden
            }
            _ if visible_count < TIMELINE_NEWEST => TimelinePriority::Newest,
            _ if entry.kind == TimelineEventKind::WritesUnavailable => TimelinePriority::PastFault,
            (false, false) => TimelinePriority::Past,
            (false, true) => TimelinePriority::Ongoing,
            (true, false) => TimelinePriority::PastFault,
            (true, true) => TimelinePriority::OngoingFault,
        };
        visible_count += usize::from(priority != TimelinePriority::Hidden);
        ranked.push((priority, entry.id));
    }

    ranked.sort();
    ranked.truncate(excess);
    let leaving: BTreeSet<u64> = ranked.iter().map(|(_, id)| *id).collect();
    entries.retain(|entry| !leaving.contains(&entry.id));
    ranked.iter().filter(|(priority, _)| *priority != TimelinePriority::Hidden).count()
}

/// Kinds that a user causes by injecting a fault, or by ending one.
fn is_fault(kind: TimelineEventKind) -> bool {
    use TimelineEventKind as Kind;
    matches!(
        kind,
        Kind::BrokerDied
            | Kind::BrokerStopped
            | Kind::BrokerStarting
            | Kind::Suspended
            | Kind::Resumed
            | Kind::LinkCut
            | Kind::LinkSlow
            | Kind::LinkLossy
            | Kind::DiskSlow
            | Kind::DiskFault
            | Kind::Healed
    )
}

/// Kinds that happen to many partitions at once.
fn is_mergeable(kind: TimelineEventKind) -> bool {
    use TimelineEventKind::{
        HighWatermarkStalled, IsrExpanded, IsrShrunk, LeaderElected, LeaderLost, RecordsDeleted,
        TopicChanged, Truncated,
    };
    matches!(
        kind,
        LeaderElected
            | LeaderLost
            | IsrShrunk
            | IsrExpanded
            | HighWatermarkStalled
            | Truncated
            | TopicChanged
            | RecordsDeleted
    )
}

/// Kinds that the controller decides for many partitions in one step.
fn is_controller_decision(kind: TimelineEventKind) -> bool {
    matches!(
        kind,
        TimelineEventKind::LeaderElected
            | TimelineEventKind::LeaderLost
            | TimelineEventKind::IsrShrunk
            | TimelineEventKind::IsrExpanded
    )
}

/// What an event is linked to.
#[derive(Debug, Clone, Copy, Serialize, Deserialize)]
enum EventCauseLink {
    #[serde(rename = "Fact")]
    Entry(u64),
    /// Its cause, because it has no entry.
    Cause(Option<CausalEventId>),
}

/// A bounded buffer of cluster events with their causes and durations. Similar events are merged.
/// Clones share the entries and links until one of them changes: each checkpoint of a simulated
/// cluster has a clone.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub(crate) struct EventRing {
    ring: Arc<RecentEventBuffer<ClusterEvent, EVENTS_MAX>>,
    /// In a state of a recording, the ring also has later events.
    last_id: u64,
    links: Arc<HashMap<CausalEventId, EventCauseLink>>,
    order: Arc<VecDeque<CausalEventId>>,
    /// The ongoing entries, by kind and partition.
    #[serde(with = "crate::once")]
    #[serde(rename = "open")]
    ongoing_for: Arc<BTreeMap<(TimelineEventKind, PartitionId), u64>>,
    #[serde(with = "crate::once")]
    ongoing: Arc<BTreeSet<u64>>,
    last_host_event: u64,
    /// Events that are taken in now happened after this time; `None`: at their own time.
    pub(crate) since_ms: Option<u64>,
    /// Rises with every change.
    pub(crate) revision: u64,
    /// The number of single events in all entries that combine several.
    #[serde(skip)]
    combined_count: usize,
    /// The partitions in the entries that can still be combined, by the id of the entry.
    #[serde(skip)]
    counted: BTreeSet<(u64, PartitionId)>,
}

impl EventRing {
    /// A new id for an event of the host.
    pub(crate) fn allocate_host_event_id(&mut self) -> CausalEventId {
        self.last_host_event += 1;
        CausalEventId { broker: CausalEventId::HOST, seq: self.last_host_event }
    }

    fn insert_cause_link(&mut self, event: CausalEventId, link: EventCauseLink) {
        let links = Arc::make_mut(&mut self.links);
        let order = Arc::make_mut(&mut self.order);
        if links.insert(event, link).is_none() {
            order.push_back(event);
        }
        if order.len() > LINKS_MAX
            && let Some(oldest) = order.pop_front()
        {
            links.remove(&oldest);
        }
    }

    /// Stores the cause of an event without an entry.
    pub(crate) fn link_cause(&mut self, event: CausalEventId, cause: Option<CausalEventId>) {
        self.insert_cause_link(event, EventCauseLink::Cause(cause));
    }

    pub(crate) fn get(&self, id: u64) -> Option<&ClusterEvent> {
        self.ring.by_number(id)
    }

    /// Adds an event of the host or the observer, and returns the id of the entry that it is or is
    /// combined with.
    pub(crate) fn add_or_merge(&mut self, new: NewClusterEvent) -> u64 {
        self.add_with_source(new, None)
    }

    /// The same for an event that may be made from a broker's, which names its topic or group.
    pub(crate) fn add_with_source(
        &mut self,
        mut new: NewClusterEvent,
        source: Option<&EventKind>,
    ) -> u64 {
        self.revision += 1;
        new.cause = self.controller_decision_cause(&new);
        let single = self.new_entry(&new, source);
        self.insert_entry(&new, single)
    }

    /// Adds the entry of a new event, or combines it with a similar one. Returns the id.
    fn insert_entry(&mut self, new: &NewClusterEvent, single: ClusterEvent) -> u64 {
        let partition = new.partition.as_ref().map(|(id, _)| *id);
        let id = match self.find_merge_target(&single) {
            Some(id) => {
                // An ISR can change twice within one entry, and a log be damaged in two places.
                let is_isr_change = matches!(
                    new.kind,
                    TimelineEventKind::IsrExpanded | TimelineEventKind::IsrShrunk
                );
                let is_deletion = new.kind == TimelineEventKind::RecordsDeleted;
                let is_repeated = (is_isr_change || is_deletion || single.is_log_damage)
                    && partition.is_some_and(|partition| self.counted.contains(&(id, partition)));
                self.merge_into(id, single, is_repeated)
            }
            None => self.push(single),
        };
        self.counted.extend(partition.map(|partition| (id, partition)));

        if new.is_ongoing {
            Arc::make_mut(&mut self.ongoing).insert(id);
            if let Some(partition) = partition {
                Arc::make_mut(&mut self.ongoing_for).insert((new.kind, partition), id);
            }
        }
        self.insert_cause_link(new.event, EventCauseLink::Entry(id));
        id
    }

    /// Adds an entry whose text sums up these single events. Returns its id.
    pub(crate) fn add_summary(
        &mut self,
        summary: NewClusterEvent,
        singles: &[NewClusterEvent],
        faults: Vec<CausalEventId>,
    ) -> u64 {
        self.revision += 1;
        let mut entry = ClusterEvent { faults, ..self.new_entry(&summary, None) };

        if singles.len() <= COMBINED_MAX {
            while self.combined_count + singles.len() > COMBINED_MAX && self.drop_oldest_singles() {
            }
            entry.combined = singles.iter().map(|single| self.new_entry(single, None)).collect();
            self.combined_count += singles.len();
        }

        let id = self.push(entry);
        self.insert_cause_link(summary.event, EventCauseLink::Entry(id));
        id
    }

    /// Notes links that the fault of an event acts on.
    pub(crate) fn add_links(&mut self, event: CausalEventId, links: impl Iterator<Item = Link>) {
        let Ok(Some(entry)) = self.entry_or_nearest_cause(event) else { return };
        let id = entry.id;
        let new = Vec::from_iter(links.filter(|link| !entry.links.contains(link)));

        // Clones share the ring until it changes.
        if !new.is_empty()
            && let Some(entry) = Arc::make_mut(&mut self.ring).by_number_mut(id)
        {
            entry.links.extend(new);
        }
    }

    pub(crate) fn set_detail(&mut self, id: u64, detail: Option<EventDetail>) {
        if let Some(entry) = Arc::make_mut(&mut self.ring).by_number_mut(id) {
            entry.detail = detail;
        }
    }

    /// Derives details from kinds and texts, for a recording that has none.
    pub(crate) fn fill_missing_details(
        &mut self,
        detail: fn(TimelineEventKind, &str) -> Option<EventDetail>,
    ) {
        let missing = self.ring.iter().filter(|entry| entry.detail.is_none());
        let found: Vec<_> = missing
            .filter_map(|entry| Some((entry.id, detail(entry.kind, &entry.text)?)))
            .collect();
        for (id, detail) in found {
            self.set_detail(id, Some(detail));
        }
    }

    /// The entry for a single event, with the next id.
    fn new_entry(&self, new: &NewClusterEvent, source: Option<&EventKind>) -> ClusterEvent {
        use GroupCoordinatorEvent::{Rebalancing, Stable};
        let (topic, group) = match source {
            Some(EventKind::TopicCreated { topic, .. } | EventKind::TopicDeleted { topic }) => {
                (Some(topic), None)
            }
            Some(EventKind::Group(Rebalancing { group, .. } | Stable { group, .. })) => {
                (None, Some(group))
            }
            _ => (None, None),
        };

        ClusterEvent {
            id: self.last_id + 1,
            event: new.event,
            cause: new.cause,
            at_ms: new.at_ms,
            since_ms: self.since_ms.filter(|since| *since < new.at_ms),
            until_ms: None,
            open: u32::from(new.is_ongoing),
            kind: new.kind,
            text: new.text.clone(),
            broker: new.broker,
            partition: new.partition.as_ref().map(|(_, name)| name.clone()),
            count: 1,
            internal_count: new
                .partition
                .as_ref()
                .is_some_and(|(_, name)| name.is_internal())
                .into(),
            detail: source.and_then(EventDetail::of_broker_event),
            links: Vec::new(),
            faults: Vec::new(),
            derived: None,
            combined: Vec::new(),
            last_at_ms: new.at_ms,
            arrival: self.revision,
            topic: topic.cloned(),
            group: group.cloned(),
            is_log_damage: matches!(source, Some(EventKind::LogDamaged { .. })),
        }
    }

    /// Takes the single events from the oldest entry that still has them. False if none has any.
    fn drop_oldest_singles(&mut self) -> bool {
        let oldest = self.ring.iter().find(|entry| !entry.combined.is_empty()).map(|one| one.id);
        let Some(oldest) = oldest.and_then(|id| Arc::make_mut(&mut self.ring).by_number_mut(id))
        else {
            return false;
        };
        self.combined_count -= std::mem::take(&mut oldest.combined).len();
        true
    }

    /// Combines a single event with the entry `id`, and returns that id. `is_repeated`: the entry
    /// has counted the partition of the event before.
    fn merge_into(&mut self, id: u64, single: ClusterEvent, is_repeated: bool) -> u64 {
        if self.combined_count >= COMBINED_MAX {
            self.drop_oldest_singles();
        }

        let entry = Arc::make_mut(&mut self.ring)
            .by_number_mut(id)
            .expect("the entry was found in the ring");

        // The entry becomes a summary, so its own event is kept as the first single one.
        if entry.count == 1 && entry.combined.is_empty() {
            entry.combined.push(entry.clone());
            self.combined_count += 1;
        }

        if !is_repeated {
            entry.count += 1;
            entry.internal_count += single.internal_count;
            entry.partition = None;
        } else if entry.count == 1 {
            entry.text.clone_from(&single.text);
        }

        entry.topic = None;
        entry.last_at_ms = single.at_ms;
        entry.open += single.open;
        if !entry.combined.is_empty() {
            entry.combined.push(single);
            self.combined_count += 1;
        }
        id
    }

    fn push(&mut self, entry: ClusterEvent) -> u64 {
        self.last_id = entry.id;
        while self.counted.first().is_some_and(|(id, _)| id + MERGE_CANDIDATES <= self.last_id) {
            self.counted.pop_first();
        }

        let evicted = Arc::make_mut(&mut self.ring).push(entry);
        self.combined_count -= evicted.as_ref().map_or(0, |evicted| evicted.combined.len());
        if let Some(evicted) = evicted.filter(|evicted| self.ongoing.contains(&evicted.id)) {
            Arc::make_mut(&mut self.ongoing).remove(&evicted.id);
            Arc::make_mut(&mut self.ongoing_for).retain(|_, id| *id != evicted.id);
        }
        self.last_id
    }

    /// A broker names its previous event as the cause of the next one in a step. For decisions
    /// about several partitions that is not the cause: it is what made the controller decide.
    fn controller_decision_cause(&self, new: &NewClusterEvent) -> Option<CausalEventId> {
        if let Some(cause) = new.cause
            && is_controller_decision(new.kind)
            && cause.broker == new.event.broker
            && let Ok(Some(previous)) = self.entry_or_nearest_cause(cause)
            && is_controller_decision(previous.kind)
            && previous.last_at_ms == new.at_ms
        {
            return previous.cause;
        }
        new.cause
    }

    /// The entry that a new one is combined with.
    fn find_merge_target(&self, new: &ClusterEvent) -> Option<u64> {
        // Only the detail says how a topic has changed.
        let is_unspecific = new.kind == TimelineEventKind::TopicChanged && new.detail.is_none();
        if (!is_mergeable(new.kind) && !new.is_log_damage) || is_unspecific {
            return None;
        }

        let is_of_one_broker = new.kind == TimelineEventKind::Truncated || new.is_log_damage;
        let is_similar = |entry: &&ClusterEvent| {
            let distance_ms = entry.at_ms.abs_diff(new.at_ms);
            let is_same_repair =
                new.kind == TimelineEventKind::IsrExpanded && distance_ms <= REPAIR_WINDOW_MS;
            // The steps of one failover follow each other, but all of them can take long.
            let is_next_step = is_controller_decision(new.kind)
                && new.cause.is_some()
                && entry.cause == new.cause
                && entry.last_at_ms.abs_diff(new.at_ms) <= REPAIR_WINDOW_MS;
            // Each topic of one request names an event of the previous topic as its cause.
            let is_same_request = new.kind == TimelineEventKind::TopicChanged
                && entry.event.broker == new.event.broker
                && entry.last_at_ms == new.at_ms;
            (entry.kind, entry.detail, &entry.derived) == (new.kind, new.detail, &new.derived)
                && (is_same_repair
                    || is_same_request
                    || is_next_step
                    || (distance_ms <= MERGE_WINDOW_MS && entry.cause == new.cause))
                && entry.is_log_damage == new.is_log_damage
                && (!is_of_one_broker || entry.broker == new.broker)
                && (new.open == 0 || entry.open > 0)
        };
        let mut candidates = self.ring.iter().rev().take(MERGE_CANDIDATES as usize);
        candidates.find(is_similar).map(|entry| entry.id)
    }

    /// Ends the ongoing entry of a partition.
    pub(crate) fn end_for_partition(
        &mut self,
        kind: TimelineEventKind,
        partition: PartitionId,
        at_ms: u64,
    ) {
        if self.ongoing_for.contains_key(&(kind, partition))
            && let Some(id) = Arc::make_mut(&mut self.ongoing_for).remove(&(kind, partition))
        {
            self.end_by_id(id, at_ms);
        }
    }

    /// Ends the ongoing entry of an event.
    pub(crate) fn end_for_event(&mut self, event: CausalEventId, at_ms: u64) {
        if let Some(EventCauseLink::Entry(id)) = self.links.get(&event).copied() {
            self.end_by_id(id, at_ms);
        }
    }

    pub(super) fn end_by_id(&mut self, id: u64, at_ms: u64) {
        let Some(entry) = Arc::make_mut(&mut self.ring).by_number_mut(id) else { return };
        if entry.open > 0 {
            self.revision += 1;
            entry.open -= 1;
            if entry.open == 0 {
                entry.until_ms = Some(at_ms.max(entry.at_ms));
                Arc::make_mut(&mut self.ongoing).remove(&id);
            }
        }
    }

    /// The entry of an event, or else that of its nearest cause that has one. `Err`: it is no
    /// longer kept.
    pub(crate) fn entry_or_nearest_cause(
        &self,
        event: CausalEventId,
    ) -> Result<Option<&ClusterEvent>, ()> {
        let mut event = event;
        // A chain is never longer than the links that are kept. A loop would be a bug elsewhere,
        // and must not block the console.
        for _ in 0..LINKS_MAX {
            match self.links.get(&event).ok_or(())? {
                EventCauseLink::Entry(id) => return self.get(*id).map(Some).ok_or(()),
                EventCauseLink::Cause(None) => return Ok(None),
                EventCauseLink::Cause(Some(cause)) => event = *cause,
            }
        }
        Err(())
    }

    /// The entries that follow from an event, directly or not, up to a time, oldest first.
    pub(crate) fn consequences_of(&self, from: CausalEventId, until_ms: u64) -> Vec<&ClusterEvent> {
        let Ok(Some(first)) = self.entry_or_nearest_cause(from) else { return Vec::new() };

        let mut known = BTreeSet::from([first.id]);
        let mut found = Vec::new();
        for entry in self.ring.events_after(first.id).filter(|entry| entry.at_ms <= until_ms) {
            let cause =
                entry.cause.and_then(|cause| self.entry_or_nearest_cause(cause).ok().flatten());
            if cause.is_some_and(|cause| known.contains(&cause.id)) {
                known.insert(entry.id);
                found.push(entry);
            }
        }
        found
    }

    /// The ongoing entry of a partition.
    pub(crate) fn ongoing_for_partition(
        &self,
        kind: TimelineEventKind,
        partition: PartitionId,
    ) -> Option<&ClusterEvent> {
        self.get(*self.ongoing_for.get(&(kind, partition))?)
    }

    /// The event that a broker's process has ended, is suspended or starts, while that lasts.
    pub(crate) fn ongoing_outage_of(&self, broker: BrokerId) -> Option<&ClusterEvent> {
        use TimelineEventKind::{
            BrokerDied, BrokerSilent, BrokerStarting, BrokerStopped, Suspended,
        };
        let mut events = self.ongoing.iter().rev().filter_map(|id| self.get(*id));
        events.find(|entry| {
            entry.broker == Some(broker)
                && matches!(
                    entry.kind,
                    BrokerDied | BrokerSilent | BrokerStopped | BrokerStarting | Suspended
                )
        })
    }

    /// The newest entry of a kind whose text contains a name.
    pub(crate) fn newest_mentioning(
        &self,
        kind: TimelineEventKind,
        name: &str,
    ) -> Option<&ClusterEvent> {
        self.ring.iter().rev().find(|entry| entry.kind == kind && entry.text.contains(name))
    }

    /// The newest entry up to a time whose kind is wanted.
    pub(crate) fn newest_until(
        &self,
        at_ms: u64,
        is_wanted: fn(TimelineEventKind) -> bool,
    ) -> Option<&ClusterEvent> {
        self.ring.iter().rev().find(|entry| entry.at_ms <= at_ms && is_wanted(entry.kind))
    }

    /// The entries of a kind since a time, oldest first.
    pub(crate) fn of_kind_since(
        &self,
        kind: TimelineEventKind,
        at_ms: u64,
    ) -> impl Iterator<Item = &ClusterEvent> {
        self.ring.iter().filter(move |entry| entry.kind == kind && entry.at_ms >= at_ms)
    }

    /// Every single event. An entry whose single events are no longer kept stands for them.
    pub(super) fn single_events(&self) -> impl Iterator<Item = &ClusterEvent> {
        self.ring.iter().flat_map(ClusterEvent::singles)
    }

    /// The entries of partitions' outages, the newest first. A state of a recording has none that
    /// came after it.
    pub(crate) fn outages(&self) -> Vec<&ClusterEvent> {
        let all = self.ring.iter().rev().filter(|entry| entry.id <= self.last_id);
        all.filter(|entry| entry.kind == TimelineEventKind::WritesUnavailable).collect()
    }

    /// The entries that had begun at a time and had not ended before it, the oldest first.
    pub(crate) fn ongoing_at(&self, at_ms: u64) -> Vec<&ClusterEvent> {
        let begun = self.ring.iter().filter(|entry| entry.at_ms <= at_ms);
        begun.filter(|entry| entry.is_ongoing_at(at_ms.saturating_sub(1))).collect()
    }

    /// The number of the newest entry; 0 before the first.
    pub(crate) fn last_id(&self) -> u64 {
        self.last_id
    }

    /// The entries after the one with this id, the newest id, and whether some in between are no
    /// longer kept. After a rewind the newest id can be lower than `after`: then no entry is
    /// returned, and some are reported as missing.
    pub(crate) fn events_after(&self, after: u64, now_ms: u64) -> (Vec<TimelineEvent>, u64, bool) {
        let has_gap = after > self.last_id || self.ring.missed_count_after(after) > 0;
        let reported = self.ring.events_after(after).filter(|entry| entry.derived.is_none());
        (reported.map(|one| one.to_timeline_event(now_ms, self)).collect(), self.last_id, has_gap)
    }

    /// Makes the ids of an empty ring follow `last_id`.
    pub(crate) fn start_after(&mut self, last_id: u64) {
        assert!(self.ring.is_empty(), "the ids of a ring have no gap");
        self.last_id = last_id;
    }

    /// The ongoing entries without the ring, for a recording, whose states share one ring.
    pub(crate) fn clone_ongoing(&self) -> EventRing {
        EventRing {
            last_id: self.last_id,
            ongoing_for: Arc::clone(&self.ongoing_for),
            ongoing: Arc::clone(&self.ongoing),
            last_host_event: self.last_host_event,
            revision: self.revision,
            ..EventRing::default()
        }
    }

    /// Lends the ring to the ongoing entries of another time, or takes it back.
    pub(crate) fn swap_history(&mut self, other: &mut EventRing) {
        std::mem::swap(&mut self.ring, &mut other.ring);
        std::mem::swap(&mut self.combined_count, &mut other.combined_count);
        std::mem::swap(&mut self.links, &mut other.links);
        std::mem::swap(&mut self.order, &mut other.order);
    }

    /// The size of the ongoing entries in memory, without the data that they share with another.
    pub(crate) fn ongoing_unshared_bytes(&self, other: &EventRing) -> usize {
        let open = if Arc::ptr_eq(&self.ongoing_for, &other.ongoing_for) {
            0
        } else {
            self.ongoing_for.len() * OPEN_BYTES
        };
        let ongoing = if Arc::ptr_eq(&self.ongoing, &other.ongoing) {
            0
        } else {
            self.ongoing.len() * OPEN_BYTES
        };
        open + ongoing
    }

    /// The entries in the `window_ms` before a time, as they were then.
    pub(crate) fn timeline(&self, now_ms: u64, window_ms: u64) -> Timeline {
        let from_ms = now_ms.saturating_sub(window_ms);
        let is_shown = |entry: &&ClusterEvent| {
            entry.at_ms <= now_ms
                && (entry.at_ms >= from_ms
                    || entry.is_ongoing_at(now_ms)
                    || entry.until_ms.is_some_and(|until| until >= from_ms))
        };
        let mut shown: Vec<&ClusterEvent> = self.ring.iter().filter(is_shown).collect();
        drop_repeated_findings(&mut shown);

        // What happens to internal partitions has an entry only if it happens to no others.
        let of_users = shown.iter().filter(|entry| entry.count > entry.internal_count);
        let of_users: BTreeSet<_> = of_users.map(|entry| (entry.kind, entry.at_ms)).collect();
        shown.retain(|entry| {
            let near = (entry.kind, entry.at_ms.saturating_sub(REPAIR_WINDOW_MS))
                ..=(entry.kind, entry.at_ms + REPAIR_WINDOW_MS);
            entry.count > entry.internal_count
                || !is_mergeable(entry.kind)
                || of_users.range(near).next().is_none()
        });

        let dropped = drop_least_important(&mut shown, now_ms);
        let mut events: Vec<TimelineEvent> =
            shown.iter().map(|entry| entry.to_timeline_event(now_ms, self)).collect();
        events.sort_by_key(|event| event.at_ms);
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
