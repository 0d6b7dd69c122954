//! Records that a reader has missed, because they were deleted before it reached them.
//!
//! Compaction, aborted records, and records that were gone before the first fetch are no gap.

use super::Consumer;
use crate::metadata::TopicPartition;

use std::fmt;
use std::ops::Range;

/// The most gaps that a message names.
const NAMED_GAPS_MAX: usize = 10;

/// Records that a read has missed.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ReadGap {
    /// Retention, DeleteRecords or an unclean election has removed these offsets.
    Deleted(TopicPartition, Range<i64>),
    /// Another topic has taken this name. The consumer continues at its beginning.
    TopicRecreated(String),
}

impl fmt::Display for ReadGap {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            ReadGap::Deleted(partition, Range { start, end }) if end - start == 1 => {
                write!(f, "offset {start} of {partition} was deleted before it was read")
            }
            ReadGap::Deleted(partition, Range { start, end }) => {
                let last = end - 1;
                write!(
                    f,
                    "offsets {start} to {last} of {partition} were deleted before they were read"
                )
            }
            ReadGap::TopicRecreated(topic) => {
                write!(f, "the topic {topic} was deleted and created again during the read")
            }
        }
    }
}

/// The first gaps of a read, and the number of the others.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct ReadGaps {
    named: Vec<ReadGap>,
    omitted: u64,
}

impl ReadGaps {
    /// The gaps in a sentence; `None` if there are none.
    pub fn to_text(&self) -> Option<String> {
        let named = Vec::from_iter(self.named.iter().map(ReadGap::to_string)).join("; ");
        match self.omitted {
            _ if self.named.is_empty() => None,
            0 => Some(named),
            omitted => Some(format!("{named}; further gaps: {omitted}")),
        }
    }
}

impl Extend<ReadGap> for ReadGaps {
    fn extend<I: IntoIterator<Item = ReadGap>>(&mut self, gaps: I) {
        for gap in gaps {
            if self.named.len() < NAMED_GAPS_MAX {
                self.named.push(gap);
            } else {
                self.omitted += 1;
            }
        }
    }
}

impl Consumer {
    /// The gaps since the last call, with `reports_gaps`.
    pub fn take_gaps(&mut self) -> Vec<ReadGap> {
        std::mem::take(&mut self.gaps)
    }

    pub(super) fn report_gap(&mut self, partition: &TopicPartition, offsets: Range<i64>) {
        if self.options.reports_gaps && !offsets.is_empty() {
            self.gaps.push(ReadGap::Deleted(partition.clone(), offsets));
        }
    }

    /// Reports the offsets that a reset has skipped, once the partition has its new position.
    pub(super) fn report_skipped_offsets(&mut self, partition: &TopicPartition) {
        let end = self.fixed_end(partition).unwrap_or(i64::MAX);
        if let Some(position) = self.positions.get_mut(partition)
            && let Some(next) = position.next
            && let Some(lost) = position.reset_from.take()
            && self.begun.contains(partition)
        {
            self.report_gap(partition, lost..next.min(end));
        }
    }

    /// Notes that the position in a partition has existed, so that its deletion is a gap.
    pub(super) fn mark_begun(&mut self, partition: &TopicPartition) {
        if self.options.reports_gaps && !self.begun.contains(partition) {
            self.begun.insert(partition.clone());
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_first_gaps_are_kept() {
        let mut gaps = ReadGaps::default();
        assert_eq!(gaps.to_text(), None);

        gaps.extend((0..25).map(|number| ReadGap::Deleted(TopicPartition::new("t", number), 4..5)));
        assert_eq!(gaps.named.len(), NAMED_GAPS_MAX);
        let end = "offset 4 of t-9 was deleted before it was read; further gaps: 15";
        assert!(gaps.to_text().unwrap().ends_with(end));
    }
}
