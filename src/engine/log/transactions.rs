//! The transactions in a log: open ones, those that have ended but may not be replicated yet, and
//! aborted ones. They determine the last stable offset, and the records that a consumer with
//! read_committed skips (KIP-98; `ProducerStateManager`, `TransactionIndex`).
//!
//! Invariants: ended and aborted transactions are ordered by the offset of their marker. A
//! transaction counts as ended only when its marker is below the high watermark.
//!
//! Not here: which transactions may start or end (the coordinators, `txn/`).

use bytes::{Buf, BufMut, Bytes, BytesMut};
use std::collections::{BTreeSet, VecDeque};

const ENCODED_UNREPLICATED_BYTES: usize = 16;
const ENCODED_ABORTED_BYTES: usize = 32;

/// An aborted transaction: consumers with read_committed skip this producer's records from
/// `first_offset` to `last_offset`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct AbortedTransaction {
    pub producer_id: i64,
    /// The offset of its first record.
    pub first_offset: i64,
    /// The offset of its marker.
    pub last_offset: i64,
    /// The last stable offset after its end: all later transactions start there or after.
    pub last_stable_offset: i64,
}

/// A transaction whose marker may not be below the high watermark yet.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct UnreplicatedTxn {
    first_offset: i64,
    marker_offset: i64,
}

/// The transactions of a log.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(super) struct TransactionIndex {
    /// First offset and producer of each open transaction.
    open: BTreeSet<(i64, i64)>,
    unreplicated: VecDeque<UnreplicatedTxn>,
    aborted: Vec<AbortedTransaction>,
}

impl TransactionIndex {
    pub(super) fn is_empty(&self) -> bool {
        self.open.is_empty() && self.unreplicated.is_empty() && self.aborted.is_empty()
    }

    /// Whether a transaction has no marker yet.
    pub(super) fn has_open(&self) -> bool {
        !self.open.is_empty()
    }

    /// Adds a transaction with the offset of its first record.
    pub(super) fn begin_transaction(&mut self, producer_id: i64, first_offset: i64) {
        self.open.insert((first_offset, producer_id));
    }

    /// Ends a transaction with its marker. Returns the last stable offset for a fully replicated
    /// log.
    pub(super) fn end_transaction(
        &mut self,
        producer_id: i64,
        first_offset: i64,
        marker_offset: i64,
    ) -> i64 {
        self.open.remove(&(first_offset, producer_id));
        self.unreplicated.push_back(UnreplicatedTxn { first_offset, marker_offset });
        self.open.first().map_or(marker_offset + 1, |&(first, _)| first)
    }

    /// Adds the transaction that has just ended to the aborted ones.
    pub(super) fn add_aborted(&mut self, aborted: AbortedTransaction) {
        self.aborted.push(aborted);
    }

    /// The first offset below a high watermark whose transaction is undecided, if there is one.
    pub(super) fn first_unstable_offset(&self, high_watermark: i64) -> Option<i64> {
        let replicated =
            self.unreplicated.partition_point(|ended| ended.marker_offset < high_watermark);
        let ended = self.unreplicated.range(replicated..).map(|ended| ended.first_offset).min();
        let open = self.open.first().map(|&(first, _)| first);
        match (ended, open) {
            (Some(ended), Some(open)) => Some(ended.min(open)),
            (ended, open) => ended.or(open),
        }
    }

    /// The producer of the oldest transaction that has no marker, if that begins at or before an
    /// offset.
    pub(super) fn open_producer_at(&self, offset: i64) -> Option<i64> {
        self.open.first().filter(|(first, _)| *first <= offset).map(|&(_, producer)| producer)
    }

    /// Drops transactions that a high watermark has decided, which is final.
    pub(super) fn remove_replicated(&mut self, high_watermark: i64) {
        let replicated =
            self.unreplicated.partition_point(|ended| ended.marker_offset < high_watermark);
        self.unreplicated.drain(..replicated);
    }

    /// The log start offset has risen: drops transactions that ended before it.
    pub(super) fn truncate_from_start(&mut self, start_offset: i64) {
        self.remove_replicated(start_offset);
        let removed = self.aborted.partition_point(|aborted| aborted.last_offset < start_offset);
        self.aborted.drain(..removed);
    }

    /// Compaction has removed these markers and all records of their transactions: consumers have
    /// nothing to skip.
    pub(super) fn remove_aborted(&mut self, marker_offsets: &BTreeSet<i64>) {
        self.aborted.retain(|aborted| !marker_offsets.contains(&aborted.last_offset));
    }

    /// The aborted transactions with records from `from` to before `upper`.
    pub(super) fn aborted_between(&self, from: i64, upper: i64) -> Vec<AbortedTransaction> {
        let first = self.aborted.partition_point(|aborted| aborted.last_offset < from);
        let mut found = Vec::new();
        for aborted in &self.aborted[first..] {
            if aborted.first_offset < upper {
                found.push(*aborted);
            }
            if aborted.last_stable_offset >= upper {
                // All later transactions start at or after this last stable offset.
                break;
            }
        }
        found
    }

    /// Appends the stored form, for a checkpoint.
    pub(super) fn encode(&self, to: &mut BytesMut) {
        // The producers contain the open transactions.
        put_count(to, self.unreplicated.len());
        for ended in &self.unreplicated {
            to.put_i64(ended.first_offset);
            to.put_i64(ended.marker_offset);
        }

        put_count(to, self.aborted.len());
        for aborted in &self.aborted {
            to.put_i64(aborted.producer_id);
            to.put_i64(aborted.first_offset);
            to.put_i64(aborted.last_offset);
            to.put_i64(aborted.last_stable_offset);
        }
    }

    /// Reads [`TransactionIndex::encode`], which has no open transactions; `None` if the bytes are
    /// invalid.
    pub(super) fn decode(from: &mut Bytes) -> Option<TransactionIndex> {
        let mut unreplicated = VecDeque::new();
        for _ in 0..read_count(from, ENCODED_UNREPLICATED_BYTES)? {
            unreplicated.push_back(UnreplicatedTxn {
                first_offset: from.get_i64(),
                marker_offset: from.get_i64(),
            });
        }

        let mut aborted = Vec::new();
        for _ in 0..read_count(from, ENCODED_ABORTED_BYTES)? {
            aborted.push(AbortedTransaction {
                producer_id: from.get_i64(),
                first_offset: from.get_i64(),
                last_offset: from.get_i64(),
                last_stable_offset: from.get_i64(),
            });
        }

        Some(TransactionIndex { open: BTreeSet::new(), unreplicated, aborted })
    }
}

/// Writes the number of entries that follow.
pub(super) fn put_count(to: &mut BytesMut, count: usize) {
    to.put_u32(u32::try_from(count).expect("fewer than 2^32 entries"));
}

/// Reads the number of entries of at least `entry_size` bytes; `None` if fewer bytes follow.
pub(super) fn read_count(from: &mut Bytes, entry_size: usize) -> Option<usize> {
    let count = usize::try_from(from.try_get_u32().ok()?).ok()?;
    (count.checked_mul(entry_size)? <= from.len()).then_some(count)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_ended_transaction_holds_readers_back_until_its_marker_is_replicated() {
        let mut transactions = TransactionIndex::default();
        transactions.begin_transaction(1, 10);
        transactions.begin_transaction(2, 12);
        assert_eq!(transactions.end_transaction(1, 10, 15), 12, "producer 2 is still open");
        assert_eq!(transactions.first_unstable_offset(15), Some(10));
        assert_eq!(transactions.first_unstable_offset(16), Some(12));
        assert_eq!(transactions.end_transaction(2, 12, 17), 18);
        assert_eq!(
            (transactions.first_unstable_offset(17), transactions.first_unstable_offset(18)),
            (Some(12), None)
        );
        transactions.remove_replicated(18);
        assert!(transactions.is_empty());
    }

    #[test]
    fn only_aborted_transactions_that_overlap_the_range_are_returned() {
        let mut transactions = TransactionIndex::default();
        for (producer_id, first_offset, last_offset) in [(1, 0, 5), (2, 3, 9), (3, 20, 25)] {
            transactions.begin_transaction(producer_id, first_offset);
            let last_stable_offset =
                transactions.end_transaction(producer_id, first_offset, last_offset);
            transactions.add_aborted(AbortedTransaction {
                producer_id,
                first_offset,
                last_offset,
                last_stable_offset,
            });
        }
        let producer_ids = |from, upper| -> Vec<i64> {
            transactions
                .aborted_between(from, upper)
                .iter()
                .map(|aborted| aborted.producer_id)
                .collect()
        };
        assert_eq!(producer_ids(0, 30), [1, 2, 3]);
        assert_eq!(producer_ids(6, 20), [2]);
        assert_eq!(producer_ids(0, 3), [1]);
        assert_eq!(producer_ids(10, 20), [0_i64; 0]);
        let mut bytes = BytesMut::new();
        transactions.encode(&mut bytes);
        let mut read = TransactionIndex::decode(&mut bytes.clone().freeze()).expect("readable");
        assert_eq!(read, transactions);
        assert_eq!(TransactionIndex::decode(&mut bytes.freeze().slice(..20)), None);
        read.truncate_from_start(6);
        assert_eq!(read.aborted_between(0, 30).len(), 2);
    }
}
