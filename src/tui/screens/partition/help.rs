//! The help of the Partition screen, for `?` and the manual.

/// The paragraphs that explain how to read the screen.
pub(super) const PARAGRAPHS: &[&str] = &[
    "The replicas of a partition on one axis of offsets. The fill shows the leader epoch of a \
     record, so that you see where logs diverge.",
    "┃ is the high watermark: consumers read up to there. ┊ is the last stable offset, where \
     consumers with read_committed stop. A replica will truncate hatched records, because its \
     leader does not have them. Dots after the end of a log are records that the replica lacks.",
    "The time after a lag is how long ago the replica was last caught up. It leaves the ISR when \
     that exceeds replica.lag.time.max.ms.",
];
