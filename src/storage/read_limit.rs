//! The limits of one read from the disk.

use kafkarium_protocol::batch::Batch;
use std::time::Instant;

/// When a read stops adding batches. It takes its first batch in any case, because an empty read
/// means the end of the log.
#[derive(Debug, Clone, Copy)]
pub(crate) struct ReadLimit {
    /// The most bytes of all batches together.
    pub max_bytes: usize,
    pub deadline: Option<Instant>,
}

impl ReadLimit {
    pub(crate) const NONE: ReadLimit = ReadLimit { max_bytes: usize::MAX, deadline: None };
    pub(crate) const ONE_BATCH: ReadLimit = ReadLimit { max_bytes: 1, deadline: None };

    pub(crate) fn is_past_deadline(self) -> bool {
        self.deadline.is_some_and(|deadline| Instant::now() >= deadline)
    }

    /// Whether a read that has found these batches has to end for lack of time.
    pub(crate) fn is_out_of_time(self, found: &[Batch]) -> bool {
        !found.is_empty() && self.is_past_deadline()
    }
}
