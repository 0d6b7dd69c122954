//! The help of the Cluster screen, for `?` and the manual.

/// The explanation of the screen, in paragraphs.
pub(super) const PARAGRAPHS: &[&str] = &[
    "Each column is a broker, below its rack if it has one, and each row a topic or one of its \
     partitions. A cell shows a replica: the leader, in sync, or a bar with its lag in records. A \
     longer bar is more lag, on a logarithmic scale. A wide cell ends with the time since the \
     replica was last caught up. ⊘ marks what refuses writes.",
    "Topics are collapsed if rows are scarce, healthy ones first and never that of the selected \
     partition: ↵ expands one, and Esc collapses it again.",
    "Producers follow with their rate, then the consumer groups with their lag, the worst first. \
     Their charts share the axis of the timeline, on which ✕ marks a fault. An error or a loss \
     stands in the row of its client. ↵ on any row opens its details, and w explains it. Kafka's \
     internal topics have a row with i, or if only they have a problem.",
    "In a failover the diamond moves to another broker, the leader epoch rises by one, and the \
     ISR shrinks. When the broker is back, it catches up and joins the ISR.",
    "v shows the selected topic as a scene: its records travel from the producers through the \
     brokers to the consumers. L adds offsets, the ISR, the high watermark and the leader epoch, \
     one at a time.",
    "K kills the broker in brackets, or the selected client. The row above the keys shows the \
     effect beforehand. After a failure, one more row follows the broker until it is in sync \
     again.",
];
