//! Records the state of a live cluster four times a second and at every event; after a minute it
//! keeps one state per second and one per event.
//!
//! Invariants: times rise strictly. The limits for time, number and bytes are [`LIMITS`]. To stay
//! within them, every second old state is dropped before any recent one, and states with an event
//! last. Recording a state costs only what has changed since the last one. Viewing a state costs as
//! much as a view of the present, and delays no other reader.
//!
//! Not here: the content of a state (`past`), and events, which the present has (`events`).

use super::super::Observer;
use kafkarium_view::{ClusterView, RecordedTimeRange, ViewRequest};
use std::collections::VecDeque;
use std::sync::Arc;

/// How often a state is recorded, in milliseconds of cluster time.
pub const FRAME_INTERVAL_MS: u64 = 250;

/// After this time fewer states are kept, in milliseconds.
pub const FULL_DETAIL_MS: u64 = 60_000;
/// How often an older state is kept, in milliseconds, besides those that first show an event.
pub const OLD_FRAME_INTERVAL_MS: u64 = 1_000;

/// The limits of a recording.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct RecordingLimits {
    /// The maximum time that it covers, in milliseconds.
    pub span_ms: u64,
    pub frames: usize,
    pub bytes: usize,
}

/// Ten minutes in less than 150 MiB.
pub const LIMITS: RecordingLimits =
    RecordingLimits { span_ms: 600_000, frames: 4_800, bytes: 112 << 20 };

/// A recorded state.
#[derive(Debug)]
struct ObserverRecordingFrame {
    at_ms: u64,
    /// The newest event that it shows.
    last_event_id: u64,
    /// It shows an event that the one before does not.
    is_first_after_event: bool,
    /// Its size in memory, without the data that it shares with the one before.
    bytes: usize,
    /// Shared with the writer of a file.
    observer: Arc<Observer>,
}

/// The recorded states of a cluster: see [`ClusterStateRecorder::to_recording`].
#[derive(Debug)]
pub struct ClusterStateRecording {
    pub(crate) frames: Vec<Arc<Observer>>,
    pub(crate) present: Observer,
}

/// Records the observed state of a live cluster several times a second, within limits of time and
/// memory.
#[derive(Debug)]
pub struct ClusterStateRecorder {
    limits: RecordingLimits,
    frames: VecDeque<ObserverRecordingFrame>,
    memory_bytes: usize,
    /// The index up to which the older half has been thinned.
    thinned: usize,
    /// The time up to which states were dropped because of their age.
    aged_ms: u64,
    /// The last viewed state, as it was left, so that scrolling in it sorts the rows only once.
    last_viewed: Option<(u64, Observer)>,
}

impl Default for ClusterStateRecorder {
    fn default() -> ClusterStateRecorder {
        ClusterStateRecorder::new(LIMITS)
    }
}

impl ClusterStateRecorder {
    /// An empty recorder.
    pub fn new(limits: RecordingLimits) -> ClusterStateRecorder {
        ClusterStateRecorder {
            limits,
            frames: VecDeque::new(),
            memory_bytes: 0,
            thinned: 0,
            aged_ms: 0,
            last_viewed: None,
        }
    }

    /// A recorder with the states of a file. It records nothing more.
    pub(crate) fn from_frames(frames: Vec<Arc<Observer>>) -> ClusterStateRecorder {
        let mut recorder = ClusterStateRecorder::default();
        for observer in frames {
            let at_ms = observer.time().at_ms;
            let last_event_id = observer.timeline.events().last_id();
            let is_first_after_event =
                recorder.frames.back().is_none_or(|before| last_event_id > before.last_event_id);
            recorder.frames.push_back(ObserverRecordingFrame {
                at_ms,
                last_event_id,
                is_first_after_event,
                bytes: 0,
                observer,
            });
        }
        recorder
    }

    /// All recorded states and the present one. Costs a pointer per state.
    pub fn to_recording(&self, live: &Observer) -> ClusterStateRecording {
        let frames = self.frames.iter().map(|frame| Arc::clone(&frame.observer)).collect();
        ClusterStateRecording { frames, present: live.clone() }
    }

    /// How many states are kept.
    pub fn len(&self) -> usize {
        self.frames.len()
    }

    /// Whether no state is recorded yet.
    pub fn is_empty(&self) -> bool {
        self.frames.is_empty()
    }

    /// Their approximate size in memory.
    pub fn memory_bytes(&self) -> usize {
        self.memory_bytes
    }

    /// Records a state, if one is due. Called after every round of snapshots.
    pub fn record_if_due(&mut self, live: &Observer) {
        let at_ms = live.time().at_ms;
        let last_event_id = live.timeline.events().last_id();
        if let Some(newest) = self.frames.back() {
            let has_new_event = last_event_id > newest.last_event_id;
            // Events can arrive while the cluster is paused.
            if at_ms < newest.at_ms || (!has_new_event && at_ms < newest.at_ms + FRAME_INTERVAL_MS)
            {
                return;
            }
            if at_ms == newest.at_ms {
                self.pop_back();
            }
        }

        let before = self.frames.back();
        let is_first_after_event = before.is_none_or(|before| last_event_id > before.last_event_id);
        let observer = Arc::new(live.clone_for_recording());
        let bytes = match before {
            Some(before) => observer.unshared_bytes(&before.observer),
            None => observer.unshared_bytes(&observer.empty_clone()),
        };
        self.memory_bytes += bytes;
        self.frames.push_back(ObserverRecordingFrame {
            at_ms,
            last_event_id,
            is_first_after_event,
            bytes,
            observer,
        });

        // Frames leave by age first, then old ones are thinned, and only then do the limits drop
        // more.
        while self.frames.front().is_some_and(|oldest| oldest.at_ms + self.limits.span_ms < at_ms) {
            self.remove_frame(0);
            self.thinned = self.thinned.saturating_sub(1);
        }
        self.downsample_old_frames(at_ms);
        while self.frames.len() > self.limits.frames || self.memory_bytes > self.limits.bytes {
            self.drop_one_frame();
        }
    }

    /// Drops states that can be spared from those that have become old since the last call.
    fn downsample_old_frames(&mut self, now_ms: u64) {
        loop {
            let index = self.frames.partition_point(|frame| frame.at_ms <= self.aged_ms);
            let Some(frame) =
                self.frames.get(index).filter(|frame| frame.at_ms + FULL_DETAIL_MS < now_ms)
            else {
                return;
            };
            self.aged_ms = frame.at_ms;

            let before = index.checked_sub(1).and_then(|index| self.frames.get(index));
            let is_spare =
                before.is_some_and(|before| frame.at_ms < before.at_ms + OLD_FRAME_INTERVAL_MS);
            if is_spare && !frame.is_first_after_event {
                self.remove_frame(index);
            }
        }
    }

    fn pop_back(&mut self) {
        self.memory_bytes -= self.frames.pop_back().map_or(0, |frame| frame.bytes);
    }

    /// Removes a state. What it shared with the next one now counts as the next one's.
    fn remove_frame(&mut self, index: usize) {
        let Some(removed) = self.frames.remove(index) else { return };
        self.memory_bytes -= removed.bytes;

        let before = index.checked_sub(1).and_then(|index| self.frames.get(index));
        let Some(next) = self.frames.get(index) else { return };
        let bytes = match before {
            Some(before) => next.observer.unshared_bytes(&before.observer),
            None => next.observer.unshared_bytes(&next.observer.empty_clone()),
        };

        let next = &mut self.frames[index];
        self.memory_bytes = self.memory_bytes - next.bytes + bytes;
        next.bytes = bytes;
        next.is_first_after_event |= removed.is_first_after_event;
    }

    /// Removes one state: every other one of the older half, in turn. If none can be spared, it
    /// removes the oldest.
    fn drop_one_frame(&mut self) {
        if self.frames.len() <= 1 {
            // A single state is too large: nothing is recorded then.
            self.frames.clear();
            self.memory_bytes = 0;
            return;
        }

        let old = self.frames.len() / 2;
        let spare =
            |from: usize| (from..old).find(|index| !self.frames[*index].is_first_after_event);
        // The states before this index are thinned already. After the end of the older half it
        // restarts.
        let index = spare(self.thinned.max(1)).or_else(|| spare(1));
        self.remove_frame(index.unwrap_or(0));
        // Keeps the next state.
        self.thinned = index.map_or(0, |index| index + 1);
    }

    /// A view of the cluster at a time: the last state recorded by then, or the first if that is
    /// later. `None` without states.
    pub fn view_at(
        &mut self,
        live: &mut Observer,
        request: &ViewRequest,
        at_ms: u64,
    ) -> Option<ClusterView> {
        let index = self.frames.partition_point(|frame| frame.at_ms <= at_ms).saturating_sub(1);
        let frame = self.frames.get(index)?;
        let recorded = self.range_around(Some(index));

        let mut past = match self.last_viewed.take() {
            Some((at_ms, past)) if at_ms == frame.at_ms => past,
            _ => Observer::clone(&frame.observer),
        };
        let mut view = live.view_past(&mut past, request);
        view.recorded = recorded;
        self.last_viewed = Some((frame.at_ms, past));
        Some(view)
    }

    /// The recorded range, seen from the present.
    pub fn range_until_now(&mut self) -> Option<RecordedTimeRange> {
        self.last_viewed = None;
        self.range_around(None)
    }

    /// The recorded range around a state, or around the present.
    fn range_around(&self, index: Option<usize>) -> Option<RecordedTimeRange> {
        let first = self.frames.front()?;
        let last = self.frames.back()?;
        let at = |index: usize| self.frames.get(index).map(|frame| frame.at_ms);
        let position = index.unwrap_or(self.frames.len());
        let before = position.checked_sub(1).and_then(|index| self.frames.get(index));

        // Events before the start of the recording are not in it.
        let event_before = match before.map(|frame| frame.last_event_id) {
            Some(event_id) if event_id > first.last_event_id => {
                let shown = self.frames.partition_point(|frame| frame.last_event_id < event_id);
                at(shown).map(|at_ms| (event_id, at_ms))
            }
            _ => None,
        };
        let newest_known = index.map_or(u64::MAX, |index| self.frames[index].last_event_id);
        let later = self.frames.partition_point(|frame| frame.last_event_id <= newest_known);

        Some(RecordedTimeRange {
            first_ms: first.at_ms,
            last_ms: last.at_ms,
            previous_ms: before.map(|before| before.at_ms),
            next_ms: index.and_then(|index| at(index + 1)),
            event_before,
            event_after: self.frames.get(later).map(|frame| (frame.last_event_id, frame.at_ms)),
        })
    }
}
