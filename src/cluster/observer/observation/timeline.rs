//! The time of a cluster, and what has happened in it: the events, the strips of stalls and
//! traffic, and the charts of clients.
//!
//! Invariant: a recorded state has only the ongoing events. A view of it borrows the history of the
//! present.
//!
//! Not here: the storage and the texts of events (`events`).

use super::event_ring::{ClusterEvent, EventRing, NewClusterEvent};
use super::events::findings::DerivedEventState;
use crate::chart_history::ChartHistory;
use crate::meter::TimeSeriesRing;
use kafkarium_engine::observe::CausalEventId;
use kafkarium_protocol::ids::BrokerId;
use kafkarium_view::cluster_api::{ClusterEventJson, EventPage, event_to_json};
use kafkarium_view::{
    ClusterTime, LocalTimeZone, TimeColumns, Timeline, TimelineEvent, TimelineEventKind,
    ViewRequest, ViewTimeMode, WallClockHistory, format_time_range,
};
use std::sync::Arc;

/// The interval between samples of the strips, in milliseconds.
const STRIP_EVERY_MS: u64 = 250;
/// How many of them are kept: an hour.
const STRIP_LENGTH: usize = 14_400;

/// An event of the host: an action of it, or something that happened to it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct HostEventDescription {
    pub kind: TimelineEventKind,
    /// One line: `link 1 ⇄ 3 cut`.
    pub text: String,
    pub broker: Option<BrokerId>,
    pub cause: Option<CausalEventId>,
    /// It has a duration, as the event of a fault does.
    pub is_ongoing: bool,
}

/// The present time, and the history up to it.
#[derive(Debug, Clone)]
pub(crate) struct ObservedTimeline {
    time: ClusterTime,
    wall_clock: Arc<WallClockHistory>,
    events: EventRing,
    /// The partitions that stall or have no leader.
    stalls: TimeSeriesRing<u32>,
    /// Bytes a second from producers; records a second in an attached cluster.
    bytes_in: TimeSeriesRing<u64>,
    charts: ChartHistory,
    pub(super) derived: DerivedEventState,
}

impl Default for ObservedTimeline {
    fn default() -> ObservedTimeline {
        ObservedTimeline {
            time: ClusterTime::default(),
            wall_clock: Arc::default(),
            events: EventRing::default(),
            stalls: TimeSeriesRing::new(STRIP_EVERY_MS, STRIP_LENGTH),
            bytes_in: TimeSeriesRing::new(STRIP_EVERY_MS, STRIP_LENGTH),
            charts: ChartHistory::default(),
            derived: DerivedEventState::default(),
        }
    }
}

impl ObservedTimeline {
    /// From the fields of a recording.
    pub(crate) fn restore(
        time: ClusterTime,
        wall_clock: Arc<WallClockHistory>,
        events: EventRing,
        stalls: TimeSeriesRing<u32>,
        bytes_in: TimeSeriesRing<u64>,
        charts: ChartHistory,
    ) -> ObservedTimeline {
        let derived = DerivedEventState::default();
        ObservedTimeline { time, wall_clock, events, stalls, bytes_in, charts, derived }
    }

    /// A copy without the history.
    pub(crate) fn clone_for_recording(&self) -> ObservedTimeline {
        ObservedTimeline {
            time: self.time,
            wall_clock: Arc::clone(&self.wall_clock),
            events: self.events.clone_ongoing(),
            stalls: TimeSeriesRing::new(STRIP_EVERY_MS, 1),
            bytes_in: TimeSeriesRing::new(STRIP_EVERY_MS, 1),
            charts: ChartHistory::default(),
            derived: DerivedEventState::default(),
        }
    }

    pub(crate) fn time(&self) -> ClusterTime {
        self.time
    }

    pub(crate) fn now_ms(&self) -> u64 {
        self.time.at_ms
    }

    pub(crate) fn wall_clock(&self) -> &Arc<WallClockHistory> {
        &self.wall_clock
    }

    pub(crate) fn events(&self) -> &EventRing {
        &self.events
    }

    pub(crate) fn events_mut(&mut self) -> &mut EventRing {
        &mut self.events
    }

    pub(crate) fn stalls(&self) -> &TimeSeriesRing<u32> {
        &self.stalls
    }

    pub(crate) fn bytes_in(&self) -> &TimeSeriesRing<u64> {
        &self.bytes_in
    }

    pub(crate) fn charts(&self) -> &ChartHistory {
        &self.charts
    }

    pub(crate) fn charts_mut(&mut self) -> &mut ChartHistory {
        &mut self.charts
    }

    /// Moves on to a time, and adds a sample to each strip.
    pub(crate) fn advance(
        &mut self,
        time: ClusterTime,
        stalled_partitions: u32,
        bytes_in_per_s: u64,
    ) {
        self.time = time;
        self.stalls.push(time.at_ms, stalled_partitions);
        self.bytes_in.push(time.at_ms, bytes_in_per_s);
    }

    /// Notes if the cluster's time has run differently from the wall clock. Called before
    /// [`Self::advance`].
    pub(crate) fn track_wall_clock(&mut self, time: ClusterTime) {
        if self.wall_clock.has_changed(time) {
            Arc::make_mut(&mut self.wall_clock).record_change(time, self.time.at_ms);
        }
    }

    /// Marks a recorded state as the past of a present time.
    pub(crate) fn mark_rewound(&mut self, present_ms: u64) {
        self.time.clock =
            ViewTimeMode::Rewound { behind_ms: present_ms.saturating_sub(self.time.at_ms) };
    }

    /// Lends the history to a recorded state, or takes it back.
    pub(crate) fn swap_history(&mut self, past: &mut ObservedTimeline) {
        self.events.swap_history(&mut past.events);
        std::mem::swap(&mut self.wall_clock, &mut past.wall_clock);
        std::mem::swap(&mut self.stalls, &mut past.stalls);
        std::mem::swap(&mut self.bytes_in, &mut past.bytes_in);
        std::mem::swap(&mut self.charts, &mut past.charts);
    }

    /// Ends an ongoing event now.
    pub(crate) fn end_event(&mut self, event: CausalEventId) {
        self.events.end_for_event(event, self.time.at_ms);
    }

    /// Adds an event of the host. The returned id is the cause of what follows.
    pub(crate) fn record_host_event(&mut self, note: HostEventDescription) -> CausalEventId {
        let event = self.events.allocate_host_event_id();
        let HostEventDescription { kind, text, broker, cause, is_ongoing } = note;
        let at_ms = self.time.at_ms;
        self.events.add_or_merge(NewClusterEvent {
            event,
            cause,
            at_ms,
            kind,
            text,
            broker,
            partition: None,
            is_ongoing,
        });
        event
    }

    /// Converts cluster time to milliseconds since 1970 UTC.
    pub(crate) fn to_wall_ms(&self, at_ms: u64) -> i64 {
        self.wall_clock.to_wall_ms((self.time.at_ms, self.time.wall_ms), at_ms)
    }

    /// ` (between 12:04:31 and :34)`; empty if the exact time is known.
    pub(crate) fn format_event_time_range(
        &self,
        event: &ClusterEvent,
        zone: &LocalTimeZone,
    ) -> String {
        let Some(since_ms) = event.since_ms else { return String::new() };
        let local_second = |at_ms| zone.local_seconds(self.to_wall_ms(at_ms));
        format!(" ({})", format_time_range(local_second(since_ms), local_second(event.at_ms)))
    }

    /// The events after the one with this number.
    pub(crate) fn events_after(&self, after: u64) -> EventPage {
        let (events, last_id, has_gap) = self.events.events_after(after, self.time.at_ms);
        let to_json = |event: &TimelineEvent| ClusterEventJson {
            at_ms: event.at_ms,
            json: event_to_json(event, |at_ms| self.to_wall_ms(at_ms)),
        };
        EventPage { events: events.iter().map(to_json).collect(), has_gap, last_id }
    }

    /// The id and the time of the first event that a timeline shows at or after a time.
    pub(crate) fn first_event_from(&self, from_ms: u64) -> Option<(u64, u64)> {
        let entries = (1..=self.events.last_id()).rev().map_while(|id| self.events.get(id));
        let mut later = Vec::from_iter(entries.filter(|entry| entry.at_ms >= from_ms));
        later.sort_by_key(|entry| (entry.at_ms, entry.id));

        // A timeline leaves out some events of internal partitions.
        let first = later.into_iter().find(|entry| {
            let shown = self.events.timeline(entry.at_ms, u64::MAX).events;
            shown.iter().any(|event| event.id == entry.id)
        })?;
        Some((first.id, first.at_ms))
    }

    /// The events in the requested window before a time.
    pub(crate) fn view(&self, end_ms: u64, request: &ViewRequest) -> Timeline {
        let most = |samples: &[u32]| samples.iter().copied().max().unwrap_or(0);
        let mean = |samples: &[u64]| samples.iter().sum::<u64>() / (samples.len() as u64).max(1);
        let window_ms = request.window_ms;
        let columns = TimeColumns::new(end_ms, window_ms, request.strip_samples);
        Timeline {
            end_ms,
            stalls: self.stalls.downsample(columns, most),
            bytes_in: self.bytes_in.downsample(columns, mean),
            ..self.events.timeline(end_ms, window_ms)
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_time_range_is_formatted_as_briefly_as_is_clear() {
        let noon = 12 * 3_600 + 4 * 60;
        assert_eq!(format_time_range(noon + 31, noon + 34), "between 12:04:31 and :34");
        assert_eq!(format_time_range(noon + 59, noon + 62), "between 12:04:59 and 12:05:02");
        assert_eq!(format_time_range(noon + 31, noon + 31), "at 12:04:31");
        assert_eq!(format_time_range(86_399, 86_401), "between 23:59:59 and 00:00:01");
    }
}
