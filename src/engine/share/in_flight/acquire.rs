//! Which records a member gets (Kafka's `SharePartition.acquire`).
//!
//! A record that was delivered several times may be the one that its consumers fail on. From half
//! the delivery limit on, each delivery has half as many records of its batch as the one before,
//! and the last delivery has one. So a bad record is archived alone.

use super::{AcquisitionLock, InFlightState, ShareInFlightRecords, ShareLogBatchOffsets};

/// A request for records.
#[derive(Debug, Clone)]
pub(crate) struct ShareAcquireParams {
    /// The lock for the records: the member and the expiry.
    pub lock: AcquisitionLock,
    /// The maximum number of records.
    pub max_records: i64,
    /// Whether `max_records` is a strict limit; otherwise the last batch is delivered completely.
    pub is_strict: bool,
    /// The limit of [`ShareInFlightRecords::in_flight_count`]; from there on no new records are
    /// delivered.
    pub max_locks: i64,
    /// The maximum number of deliveries of a record.
    pub delivery_limit: i16,
    /// How many new records form a batch, which is one entry in the response. A strict request gets
    /// one batch.
    pub batch_size: i64,
}

/// Records that a member has acquired.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct AcquiredRecords {
    /// The first offset.
    pub first: i64,
    pub last: i64,
    /// The delivery count, with the current delivery.
    pub delivery_count: i16,
}

impl ShareInFlightRecords {
    /// Acquires records for a member. The batches are all that the log has from
    /// [`ShareInFlightRecords::next_available_offset`] up to the last of them.
    pub(crate) fn acquire(
        &mut self,
        batches: &[ShareLogBatchOffsets],
        request: &ShareAcquireParams,
    ) -> Vec<AcquiredRecords> {
        // At the limit of locks, only records that were delivered before can be acquired.
        let (mut left, until) = match request.max_locks - self.in_flight_count() {
            ..=0 => (request.max_records, self.end_offset - 1),
            free => (request.max_records.min(free), i64::MAX),
        };
        let until = self.last_throttled_offset(request.delivery_limit).unwrap_or(until);

        let mut at = self.next_available_offset();
        let first_new = self.end_offset;
        let mut acquired: Vec<AcquiredRecords> = Vec::new();
        for batch in batches {
            // Records that were first delivered together are delivered together again.
            let continues = |before: &AcquiredRecords| {
                self.batches
                    .range(..=before.last)
                    .next_back()
                    .is_some_and(|(_, last)| *last >= batch.first)
            };
            if left <= 0 && (request.is_strict || !acquired.last().is_some_and(continues)) {
                break;
            }

            // The records between were compacted away.
            self.archive_range(at, batch.first - 1);
            at = at.max(batch.last + 1);
            if batch.is_hidden {
                self.archive_range(batch.first.max(self.start_offset), batch.last);
                continue;
            }
            if batch.first > until {
                break;
            }

            if batch.last >= self.end_offset {
                self.add_batch(
                    batch.last,
                    first_new,
                    if request.is_strict { i64::MAX } else { request.batch_size },
                );
            }
            let mut last = batch.last.min(until);
            if request.is_strict {
                last = self.last_acquirable_offset(batch.first, last, left);
            }

            let starts_batch = self.batches.contains_key(&batch.first);
            let available = self
                .split_ranges_within(batch.first, last)
                .filter(|(_, range)| range.state == InFlightState::Available);
            for (first, range) in available {
                range.delivery_count = range.delivery_count.saturating_add(1);
                range.state = InFlightState::Acquired(request.lock.clone());
                left -= range.last + 1 - first;
                match acquired.last_mut() {
                    Some(before)
                        if before.last + 1 == first
                            && before.delivery_count == range.delivery_count
                            && !(starts_batch && first == batch.first) =>
                    {
                        before.last = range.last;
                    }
                    _ => acquired.push(AcquiredRecords {
                        first,
                        last: range.last,
                        delivery_count: range.delivery_count,
                    }),
                }
            }
        }

        self.merge_ranges();
        acquired
    }

    /// Adds new records up to an offset. Those that one request adds from `first_new` on form
    /// batches of `batch_size`.
    fn add_batch(&mut self, last: i64, first_new: i64, batch_size: i64) {
        let newest = self.batches.last_key_value().map(|(first, _)| *first);
        let open =
            newest.filter(|first| *first >= first_new && self.end_offset - first < batch_size);
        self.batches.insert(open.unwrap_or(self.end_offset), last);
        self.extend_to_offset(last, InFlightState::Available, 0);
    }

    /// The last offset of the next delivery, if records that were delivered often limit it
    /// (`SharePartition.shouldThrottleRecordsDelivery`).
    fn last_throttled_offset(&self, delivery_limit: i16) -> Option<i64> {
        let threshold = (delivery_limit - delivery_limit / 2).max(2);
        let available =
            || self.ranges().filter(|(_, range)| range.state == InFlightState::Available);
        let (throttled, _) = available().find(|(_, range)| range.delivery_count >= threshold)?;
        let (&batch_first, &batch_last) = self.batches.range(..=throttled).next_back()?;

        // The records before the throttled batch are delivered without it.
        if self.next_available_offset() < batch_first {
            return Some(batch_first - 1);
        }

        let mut count = 0;
        let mut max_count = None;
        let mut until = None;
        for (first, range) in available().take_while(|(first, _)| *first <= batch_last) {
            // A record is delivered alone on its last attempt.
            if range.delivery_count >= delivery_limit - 1 {
                return until.or(Some(first));
            }

            // From the threshold on, each attempt halves the part of the batch that is delivered.
            if let Ok(excess) = u32::try_from(range.delivery_count - threshold) {
                max_count
                    .get_or_insert((batch_last + 1 - batch_first).unbounded_shr(excess + 1).max(1));
            }
            let length = range.last.min(batch_last) + 1 - first;
            match max_count.map(|max_count| max_count - count) {
                Some(..=0) => break,
                Some(left) if left <= length => return Some(first + left - 1),
                _ => {
                    count += length;
                    until = Some(first + length - 1);
                }
            }
        }
        until
    }

    /// The last offset within bounds up to which at most this many records are available.
    fn last_acquirable_offset(&self, first: i64, last: i64, mut max_records: i64) -> i64 {
        for (begin, of) in self.ranges().filter(|(begin, of)| of.last >= first && *begin <= last) {
            if of.state != InFlightState::Available {
                continue;
            }
            let begin = begin.max(first);
            let length = of.last.min(last) + 1 - begin;
            if length >= max_records {
                return begin + max_records - 1;
            }
            max_records -= length;
        }
        last
    }
}
