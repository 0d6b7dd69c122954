//! The outages of users' partitions: the times in which one would acknowledge no write with
//! `acks=all`. An outage that is over gets a line on the timeline.
//!
//! Invariants: outages share a line if they have the same cause, and end together. Only partitions
//! in an outage, those that wait for their line, and those of the last [`PAST_LINES_MAX`] lines are
//! kept.
//!
//! Not here: what keeps a partition from acknowledging (`partitions/write_obstacle`), and the
//! outages of brokers (`brokers/broker`).

use super::event_ring::{EventRing, NewClusterEvent};
use super::longest_outages::LongestOutages;
use kafkarium_base::format::format_duration_compact;
use kafkarium_engine::observe::CausalEventId;
use kafkarium_protocol::ids::{BrokerId, PartitionId};
use kafkarium_view::{PartitionName, TimelineEventKind};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::sync::Arc;

/// A shorter outage gets no line, in milliseconds.
pub(crate) const REPORTED_FROM_MS: u64 = 100;
/// How long the line of an outage waits for the other partitions with its cause, in milliseconds.
const SHARED_LINE_WAIT_MS: u64 = 2_000;
/// The most faults that are kept as the causes of one outage.
const CAUSES_MAX: usize = 8;
/// The approximate size of an outage in memory.
const OUTAGE_BYTES: usize = 160;
/// Of how many lines the partitions are kept.
const PAST_LINES_MAX: usize = 32;

/// Why a partition has acknowledged no write.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(crate) enum OutageReason {
    NoLeader,
    /// Its ISR was smaller than `min.insync.replicas`.
    BelowMinIsr,
    /// Its leader waited for this follower, which was still in the ISR.
    AwaitsFollower(BrokerId),
}

/// The partitions of some outages, each with its longest reason if that is known.
pub(crate) type OutageReasons = BTreeMap<PartitionId, Option<OutageReason>>;

/// The outages of a line on the timeline.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub(crate) struct PastOutageLine {
    /// The id of the line.
    pub(crate) entry: u64,
    /// When the last of them has ended, in milliseconds.
    pub(crate) until_ms: u64,
    pub(crate) faults: Vec<CausalEventId>,
    #[serde(with = "crate::once")]
    pub(crate) partitions: Arc<OutageReasons>,
}

/// The last lines, the oldest first. Recorded states share them.
pub(crate) type PastOutages = Arc<Vec<PastOutageLine>>;

/// The reasons that an outage no longer has.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub(crate) struct EarlierReasons {
    /// The one that has lasted longest, after its duration in milliseconds.
    longest: Option<(u64, OutageReason)>,
    /// When the last one has ended, in milliseconds.
    until_ms: u64,
}

/// An outage that lasts.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct WriteOutage {
    pub(crate) name: PartitionName,
    pub(crate) since_ms: u64,
    /// The fault that has begun it.
    pub(crate) cause: Option<CausalEventId>,
    /// All faults that have kept the partition from acknowledging meanwhile.
    pub(crate) faults: Vec<CausalEventId>,
    /// The last reason that was known.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) reason: Option<OutageReason>,
    /// The reasons before it.
    #[serde(skip)]
    pub(crate) earlier_reasons: EarlierReasons,
    /// The leader epoch and the high watermark at which a record has waited behind a cut link.
    #[serde(skip)]
    pub(crate) cut_at: Option<(i32, Option<i64>)>,
    /// Only the metadata shows it, which a leader that the controller has lost does not follow.
    #[serde(skip)]
    pub(crate) is_by_metadata: bool,
}

impl WriteOutage {
    pub(crate) fn add_faults(&mut self, faults: &[CausalEventId]) {
        add_distinct(&mut self.faults, faults);
    }

    pub(crate) fn set_reason(&mut self, reason: OutageReason, at_ms: u64) {
        if self.reason.is_some_and(|known| known != reason) {
            let longest = self.longest_reason(at_ms);
            self.earlier_reasons = EarlierReasons { longest, until_ms: at_ms };
        }
        self.reason = Some(reason);
    }

    /// The reason that has lasted longest until `at_ms`, after its duration in milliseconds. The
    /// last one can be brief: a new leader is reported before the ISR that lacks the old one.
    fn longest_reason(&self, at_ms: u64) -> Option<(u64, OutageReason)> {
        let present_ms = at_ms.saturating_sub(self.since_ms.max(self.earlier_reasons.until_ms));
        self.earlier_reasons.longest.max(self.reason.map(|reason| (present_ms, reason)))
    }
}

fn add_distinct(known: &mut Vec<CausalEventId>, faults: &[CausalEventId]) {
    for fault in faults {
        if known.len() < CAUSES_MAX && !known.contains(fault) {
            known.push(*fault);
        }
    }
}

/// The outages that last. Recorded states share them.
pub(crate) type OngoingOutages = Arc<BTreeMap<PartitionId, WriteOutage>>;

/// An outage that is over.
#[derive(Debug, Clone)]
struct EndedOutage {
    id: PartitionId,
    name: PartitionName,
    at_ms: u64,
    duration_ms: u64,
    reason: Option<OutageReason>,
    faults: Vec<CausalEventId>,
}

/// The outages of one cause, until the last of them has its line.
#[derive(Debug, Clone, Default)]
struct SharedLine {
    ongoing_count: usize,
    /// Those that are over, and are in no line yet.
    unreported: Vec<EndedOutage>,
}

/// The outages that last, and those that wait for their line.
#[derive(Debug, Clone, Default)]
pub(crate) struct ObservedOutages {
    ongoing: OngoingOutages,
    lines: BTreeMap<Option<CausalEventId>, SharedLine>,
    past: PastOutages,
    pub(super) longest: LongestOutages,
}

impl ObservedOutages {
    /// From the fields of a recording.
    pub(crate) fn restore(ongoing: OngoingOutages, past: PastOutages) -> ObservedOutages {
        ObservedOutages { ongoing, past, ..ObservedOutages::default() }
    }

    /// A copy without what only later lines need.
    pub(crate) fn clone_for_recording(&self) -> ObservedOutages {
        ObservedOutages::restore(Arc::clone(&self.ongoing), Arc::clone(&self.past))
    }

    /// Their size in memory, unless they are shared with others.
    pub(crate) fn unshared_bytes(&self, other: &ObservedOutages) -> usize {
        let is_shared = Arc::ptr_eq(&self.ongoing, &other.ongoing);
        let ongoing_count = if is_shared { 0 } else { self.ongoing.len() };

        let known_entry = other.past.last().map_or(0, |line| line.entry);
        let new_lines = self.past.iter().filter(|line| line.entry > known_entry);
        let past_count: usize = new_lines.map(|line| line.partitions.len()).sum();
        (ongoing_count + past_count) * OUTAGE_BYTES
    }

    pub(crate) fn ongoing(&self) -> &OngoingOutages {
        &self.ongoing
    }

    pub(crate) fn past(&self) -> &PastOutages {
        &self.past
    }

    /// Whether an outage lasts, or waits for its line.
    pub(crate) fn is_any_open(&self) -> bool {
        !self.lines.is_empty()
    }

    /// Begins the outage of a partition, or updates the one that it has.
    pub(crate) fn set(&mut self, id: PartitionId, outage: WriteOutage) {
        match self.ongoing.get(&id) {
            Some(known) if *known == outage => return,
            Some(_) => {}
            None => self.lines.entry(outage.cause).or_default().ongoing_count += 1,
        }
        Arc::make_mut(&mut self.ongoing).insert(id, outage);
    }

    /// Ends the outage of a partition, if it has one.
    pub(crate) fn end(&mut self, id: PartitionId, at_ms: u64, events: &mut EventRing) {
        if !self.ongoing.contains_key(&id) {
            return;
        }
        let Some(outage) = Arc::make_mut(&mut self.ongoing).remove(&id) else { return };
        let Some(line) = self.lines.get_mut(&outage.cause) else { return };

        line.ongoing_count -= 1;
        let duration_ms = at_ms.saturating_sub(outage.since_ms);
        self.longest.record(id.topic, duration_ms);
        if duration_ms >= REPORTED_FROM_MS {
            let reason = outage.longest_reason(at_ms).map(|(_, reason)| reason);
            let WriteOutage { name, faults, .. } = outage;
            line.unreported.push(EndedOutage { id, name, at_ms, duration_ms, reason, faults });
        }

        if line.ongoing_count == 0 {
            line.report(outage.cause, events, &mut self.past);
            self.lines.remove(&outage.cause);
        }
    }

    /// Reports the outages that have waited long enough for the others with their cause.
    pub(crate) fn report_overdue(&mut self, now_ms: u64, events: &mut EventRing) {
        for (cause, line) in &mut self.lines {
            if line.unreported.first().is_some_and(|one| now_ms >= one.at_ms + SHARED_LINE_WAIT_MS)
            {
                line.report(*cause, events, &mut self.past);
            }
        }
    }
}

impl SharedLine {
    /// Adds the lines of the outages that are over.
    fn report(
        &mut self,
        cause: Option<CausalEventId>,
        events: &mut EventRing,
        past: &mut PastOutages,
    ) {
        let mut ended = std::mem::take(&mut self.unreported);
        ended.sort_by_key(|outage| outage.at_ms);

        // An observer that nobody watches learns of many ends at once.
        let mut rest = &ended[..];
        while let Some(first) = rest.first() {
            let count = rest.partition_point(|one| one.at_ms <= first.at_ms + SHARED_LINE_WAIT_MS);
            let (together, later) = rest.split_at(count);
            rest = later;

            let past = Arc::make_mut(past);
            if past.len() == PAST_LINES_MAX {
                past.remove(0);
            }
            past.extend(add_line(together, cause, events));
        }
    }
}

/// Adds the line of outages that have ended together, the earliest first. `None` if there are none.
fn add_line(
    outages: &[EndedOutage],
    cause: Option<CausalEventId>,
    events: &mut EventRing,
) -> Option<PastOutageLine> {
    let mut singles = Vec::new();
    let mut faults = Vec::new();
    for outage in outages {
        let duration = format_duration_compact(outage.duration_ms);
        let text = format!("{} accepted no writes with acks=all for {duration}", outage.name);
        let kind = TimelineEventKind::WritesUnavailable;
        singles.push(NewClusterEvent {
            cause,
            partition: Some((outage.id, outage.name.clone())),
            ..NewClusterEvent::of_observer(events, outage.at_ms, kind, text)
        });
        add_distinct(&mut faults, &outage.faults);
    }

    let partitions = OutageReasons::from_iter(outages.iter().map(|one| (one.id, one.reason)));
    let longest = outages.iter().max_by_key(|outage| outage.duration_ms)?;
    let duration = format_duration_compact(longest.duration_ms);
    let mut summary = singles.last()?.clone();
    summary.text = match partitions.len() {
        1 => format!("{} accepted no writes with acks=all for {duration}", longest.name),
        _ => {
            summary.partition = None;
            let subject =
                describe_partitions(partitions.len(), outages.iter().map(|one| &one.name));
            format!("{subject} accepted no writes with acks=all for up to {duration}")
        }
    };

    let until_ms = summary.at_ms;
    let entry = events.add_summary(summary, &singles, faults.clone());
    Some(PastOutageLine { entry, until_ms, faults, partitions: Arc::new(partitions) })
}

/// `6 partitions`, with the topic if all of them are in one: `2 partitions of pay`.
pub(super) fn describe_partitions<'a>(
    count: usize,
    mut names: impl Iterator<Item = &'a PartitionName>,
) -> String {
    match names.next() {
        Some(first) if names.all(|name| name.topic == first.topic) => {
            format!("{count} partitions of {}", first.topic)
        }
        _ => format!("{count} partitions"),
    }
}
