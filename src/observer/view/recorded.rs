//! The recorded range of a live cluster, and the events before and after the viewed time.
//!
//! Invariant: every time in this range can be requested ([`super::ViewRequest::at_ms`]) and is shown exactly.
//!
//! Not here: the recorded states.

/// The recording, as seen from the viewed time. Times are milliseconds of cluster time.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct RecordedTimeRange {
    /// The oldest recorded time.
    pub first_ms: u64,
    /// The newest one.
    pub last_ms: u64,
    /// The recorded time before the viewed one.
    pub previous_ms: Option<u64>,
    /// The recorded time after it; `None`: the present is next.
    pub next_ms: Option<u64>,
    /// The last event before the viewed time, by its number, and the first recorded time that shows it.
    pub event_before: Option<(u64, u64)>,
    /// The first event after the viewed time, and the first recorded time that shows it.
    pub event_after: Option<(u64, u64)>,
}
