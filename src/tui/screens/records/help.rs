//! The help of the Records screen, for `?` and the manual.

/// The paragraphs that explain how to read the screen.
pub(super) const PARAGRAPHS: &[&str] = &[
    "The records of a topic, with its partitions merged by time. The list is a window that moves \
     on when you reach its end, and its first row counts the offsets beyond it. Times are local, \
     and have a date unless it is today's.",
    "Records of aborted and of open transactions are marked. A consumer with read_committed gets \
     neither.",
    "K and R act on the broker that the row above the keys names, so you can kill a leader while \
     records arrive.",
];

/// The same for one record on the whole screen.
pub(super) const RECORD_PARAGRAPHS: &[&str] = &["One record with its key, every header and its \
                                                 value, then the replicas that have it and the \
                                                 groups that have read it."];
