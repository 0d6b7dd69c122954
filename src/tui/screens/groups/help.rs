//! The help of the Groups screen, for `?` and the manual.

/// The paragraphs that explain how to read the screen.
pub(super) const PARAGRAPHS: &[&str] = &[
    "The members of each group, their partitions, and the lag: the distance from the committed \
     offset to the log end offset. During a rebalance the table shows which members have joined \
     and which are missing.",
    "A paused background consumer is a fault. It stays in the list after its group has evicted \
     it, until you resume it.",
    "For a share group, whose members read the same partitions, the table counts records by \
     state: available, acquired, acknowledged, archived. A digit in its strip is a record that \
     was delivered so often.",
    "For a Kafka Streams group, the columns are tasks: ■ active, □ standby, ▢ warm-up.",
    "The column REPLICA appears if consumers read from followers in their rack (client.rack).",
    "Below the groups are the transactions. An open transaction holds back consumers with \
     read_committed.",
];
