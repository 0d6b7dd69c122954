//! The help of the Cluster screen, for `?` and the manual.

/// The explanation of the screen, in paragraphs.
pub(super) const PARAGRAPHS: &[&str] = &[
    "Each column is a broker, each row a partition. A cell shows the end of that replica's log: the newest 64, 256, 1,024 … records, so that the \
     largest lag of the row fits. A high block is committed: every in-sync replica (ISR) has it. A low block is above the high watermark. A dot is a \
     record that this replica lacks.",
    "In a failover the diamond moves to another broker, the leader epoch rises by one, and the ISR shrinks. When the broker is back, it catches up \
     and joins the ISR.",
    "K acts on the broker of the selected column, after showing the effect.",
];
