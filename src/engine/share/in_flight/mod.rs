//! The states of the records of a share partition in its leader (Kafka's `SharePartition` and
//! `InFlightBatch`).
//!
//! Records are not read: neighbours with the same state are one range. The ranges cover all offsets
//! from the first unfinished record to the last one that was ever delivered.
//!
//! Invariants: one member at a time holds a record, and only it can acknowledge it. A finished
//! record stays finished. An acknowledgement is valid when it is stored; until then the member
//! holds the record.

mod acquire;
#[cfg(test)]
mod tests;

pub(crate) use acquire::{AcquiredRecords, ShareAcquireParams};

use kafkarium_base::time::Instant;
use kafkarium_protocol::error::ErrorCode;
use kafkarium_protocol::share_state::{DeliveryState, ShareStateBatch};
use std::collections::BTreeMap;
use std::sync::Arc;

/// An acquisition lock: the member that has acquired a record, and the expiry.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct AcquisitionLock {
    pub member: Arc<str>,
    /// The member has to acknowledge the record before this time.
    pub until: Instant,
}

/// The state of a record.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum InFlightState {
    /// It can be delivered to a member.
    Available,
    /// A member has acquired it.
    Acquired(AcquisitionLock),
    /// The member has acknowledged it, and the write of that is in progress.
    Acknowledging {
        lock: AcquisitionLock,
        /// The state after the write.
        into: DeliveryState,
        /// The number of the write.
        write: u64,
    },
    /// A member has accepted it.
    Acknowledged,
    /// It was rejected, was delivered too often, or is not visible to members.
    Archived,
}

impl InFlightState {
    fn from_delivery(delivery: DeliveryState) -> InFlightState {
        match delivery {
            DeliveryState::Available => InFlightState::Available,
            DeliveryState::Acknowledged => InFlightState::Acknowledged,
            DeliveryState::Archived => InFlightState::Archived,
        }
    }

    fn is_done(&self) -> bool {
        matches!(self, InFlightState::Acknowledged | InFlightState::Archived)
    }
}

/// Adjacent records with the same state.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct ShareInFlightRange {
    pub last: i64,
    /// Their state.
    pub state: InFlightState,
    /// The delivery count, with the current delivery.
    pub delivery_count: i16,
}

/// A batch in the log.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct ShareLogBatchOffsets {
    /// The first offset.
    pub first: i64,
    pub last: i64,
    /// Members do not see it: it is a marker, or part of an aborted transaction.
    pub is_hidden: bool,
}

/// A member's acknowledgement of a range of records.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct AcknowledgementBatch {
    /// The first offset.
    pub first: i64,
    pub last: i64,
    /// One type for all, or one for each: 0 gap, 1 accept, 2 release, 3 reject, 4 renew.
    pub types: Vec<i8>,
}

const GAP: i8 = 0;
const ACCEPT: i8 = 1;
const RELEASE: i8 = 2;
const REJECT: i8 = 3;
const RENEW: i8 = 4;

/// The settings of a group and of a request that affect acknowledgements.
#[derive(Debug, Clone, Copy)]
pub(crate) struct ShareGroupDeliveryConfig {
    /// The maximum number of deliveries of a record.
    pub delivery_limit: i16,
    /// The new expiry of a lock that is renewed; `None` if the group does not allow that.
    pub renewed_until: Option<Instant>,
    /// Whether the request declares that it renews locks (`IsRenewAck`).
    pub is_renew_ack: bool,
}

/// How many records of a share partition are finished since this broker became its leader. The
/// loaded state counts too.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub(crate) struct FinishedShareRecordCounts {
    /// Members have accepted them.
    pub acknowledged: u64,
    /// Members have rejected them, or they were delivered too often.
    pub archived: u64,
}

impl FinishedShareRecordCounts {
    fn add(&mut self, delivery: DeliveryState, records: i64) {
        let records = u64::try_from(records).unwrap_or(0);
        match delivery {
            DeliveryState::Available => {}
            DeliveryState::Acknowledged => self.acknowledged += records,
            DeliveryState::Archived => self.archived += records,
        }
    }
}

/// The records of a share partition between its start offset and its end offset, with their
/// delivery states.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct ShareInFlightRecords {
    start_offset: i64,
    end_offset: i64,
    ranges: BTreeMap<i64, ShareInFlightRange>,
    /// The first and last offsets of records that were first delivered together, or were stored
    /// together (`InFlightBatch`).
    batches: BTreeMap<i64, i64>,
    finished: FinishedShareRecordCounts,
}

impl ShareInFlightRecords {
    /// The states for a start offset, without any records after it.
    pub(crate) fn new(start_offset: i64) -> ShareInFlightRecords {
        ShareInFlightRecords {
            start_offset,
            end_offset: start_offset,
            ranges: BTreeMap::new(),
            batches: BTreeMap::new(),
            finished: FinishedShareRecordCounts::default(),
        }
    }

    /// Loads the stored state. Drops what is above the log end offset, because other records will
    /// be written there.
    pub(crate) fn load(
        start: i64,
        batches: &[ShareStateBatch],
        log_end: i64,
    ) -> ShareInFlightRecords {
        let mut records = ShareInFlightRecords::new(start.min(log_end));
        for batch in batches.iter().filter(|batch| batch.last >= start && batch.first < log_end) {
            let first = batch.first.max(records.end_offset);
            if first > records.end_offset {
                records.batches.insert(records.end_offset, first - 1);
            }

            records.extend_to_offset(first - 1, InFlightState::Available, 0);
            records.batches.insert(first, batch.last.min(log_end - 1));
            // A delivery count of 0 means that these offsets were never visible to members.
            if batch.count > 0 {
                records.finished.add(batch.state, batch.last.min(log_end - 1) + 1 - first);
            }
            records.extend_to_offset(
                batch.last.min(log_end - 1),
                InFlightState::from_delivery(batch.state),
                batch.count,
            );
        }
        records.merge_ranges();
        records
    }

    /// The first unfinished record.
    pub(crate) fn start_offset(&self) -> i64 {
        self.start_offset
    }

    /// The offset after the last record with a state.
    pub(crate) fn end_offset(&self) -> i64 {
        self.end_offset
    }

    /// How many records are finished.
    pub(crate) fn finished_counts(&self) -> FinishedShareRecordCounts {
        self.finished
    }

    /// All ranges, each with its first offset.
    pub(crate) fn ranges(&self) -> impl Iterator<Item = (i64, &ShareInFlightRange)> {
        self.ranges.iter().map(|(first, range)| (*first, range))
    }

    /// The next record that can be delivered, if it exists.
    pub(crate) fn next_available_offset(&self) -> i64 {
        let available = self.ranges().find(|(_, range)| range.state == InFlightState::Available);
        available.map_or(self.end_offset, |(first, _)| first)
    }

    /// How many offsets count towards the limit of record locks: all from the first unfinished
    /// record on, finished ones too (`SharePartition.numInFlightRecords`).
    pub(crate) fn in_flight_count(&self) -> i64 {
        self.end_offset - self.start_offset
    }

    /// Whether a member has acquired a record.
    pub(crate) fn has_locks(&self) -> bool {
        self.ranges.values().any(|of| {
            matches!(of.state, InFlightState::Acquired(_) | InFlightState::Acknowledging { .. })
        })
    }

    /// Adds the records up to an offset, if they have no state yet.
    fn extend_to_offset(&mut self, last: i64, state: InFlightState, delivery_count: i16) {
        if last >= self.end_offset {
            self.ranges.insert(self.end_offset, ShareInFlightRange { last, state, delivery_count });
            self.end_offset = last + 1;
        }
    }

    /// Splits a range at an offset.
    fn split_at(&mut self, at: i64) {
        let Some((first, range)) = self.ranges.range_mut(..at).next_back() else { return };
        if range.last >= at && *first < at {
            let right = range.clone();
            range.last = at - 1;
            self.ranges.insert(at, right);
        }
    }

    /// The ranges within bounds, split there.
    fn split_ranges_within(
        &mut self,
        first: i64,
        last: i64,
    ) -> impl Iterator<Item = (i64, &mut ShareInFlightRange)> {
        self.split_at(first);
        self.split_at(last + 1);
        let bounds = first.min(last + 1)..last + 1;
        self.ranges.range_mut(bounds).map(|(first, range)| (*first, range))
    }

    /// Merges adjacent ranges with the same state, and drops finished ones at the start.
    fn merge_ranges(&mut self) {
        for (first, range) in std::mem::take(&mut self.ranges) {
            let is_done = range.state.is_done();
            if self.ranges.is_empty() && is_done {
                continue;
            }
            if let Some(mut before) = self.ranges.last_entry()
                && before.get().state == range.state
                && (is_done || before.get().delivery_count == range.delivery_count)
            {
                before.get_mut().last = range.last;
                continue;
            }
            self.ranges.insert(first, range);
        }

        self.start_offset =
            self.ranges.first_key_value().map_or(self.end_offset, |(first, _)| *first);
        while let Some(batch) =
            self.batches.first_entry().filter(|batch| *batch.get() < self.start_offset)
        {
            batch.remove();
        }
    }

    /// Archives offsets without records, or without visible ones.
    fn archive_range(&mut self, first: i64, last: i64) {
        for (_, range) in self
            .split_ranges_within(first, last)
            .filter(|(_, of)| of.state == InFlightState::Available)
        {
            range.state = InFlightState::Archived;
        }
        self.extend_to_offset(last, InFlightState::Archived, 0);
    }

    /// The log start offset has risen. Members can still acknowledge deleted records that they have
    /// acquired.
    pub(crate) fn archive_before(&mut self, log_start: i64) {
        if self.start_offset < log_start {
            self.archive_range(self.start_offset, log_start - 1);
            self.merge_ranges();
        }
    }

    /// There are no records for members from the next one up to an offset.
    pub(crate) fn archive_available_until(&mut self, end: i64) {
        self.archive_range(self.next_available_offset(), end - 1);
        self.merge_ranges();
    }

    /// Whether a batch has records that can be delivered.
    pub(crate) fn has_available_in(&self, batch: &ShareLogBatchOffsets) -> bool {
        let is_new = batch.last >= self.end_offset;
        let mut known = self.ranges().skip_while(|(_, of)| of.last < batch.first);
        let is_available =
            |(_, of): (i64, &ShareInFlightRange)| of.state == InFlightState::Available;
        !batch.is_hidden
            && (is_new
                || known.by_ref().take_while(|(first, _)| *first <= batch.last).any(is_available))
    }

    /// Applies a member's acknowledgements, all or none. Returns whether there are changes to
    /// store.
    ///
    /// # Errors
    /// `INVALID_RECORD_STATE` if it has not acquired a record, acknowledges it twice, or may not
    /// renew its lock. `INVALID_REQUEST` if offsets lie after the records in flight, or as for
    /// [`parse_acks`].
    pub(crate) fn acknowledge(
        &mut self,
        member: &str,
        acks: &[AcknowledgementBatch],
        write: u64,
        params: ShareGroupDeliveryConfig,
    ) -> Result<bool, ErrorCode> {
        let mut runs = parse_acks(acks, params.is_renew_ack)?;
        // A repeated acknowledgement of dropped records is valid, because its response may have
        // been lost.
        let start = self.start_offset;
        runs.retain_mut(|(first, last, _)| {
            *first = (*first).max(start);
            *first <= *last
        });

        // Everything is checked before anything changes.
        if runs.array_windows().any(|[(_, last, kind), (next, ..)]| next <= last && *kind != RENEW)
        {
            return Err(ErrorCode::InvalidRecordState);
        }
        let is_owned = |range: &ShareInFlightRange| matches!(&range.state, InFlightState::Acquired(lock) if *lock.member == *member);
        for (first, last, ack_type) in &runs {
            if *last >= self.end_offset && !self.ranges.is_empty() {
                return Err(ErrorCode::InvalidRequest);
            }
            let is_refused_renewal = *ack_type == RENEW && params.renewed_until.is_none();
            let mut covered =
                self.ranges().filter(|(begin, range)| range.last >= *first && begin <= last);
            if *last >= self.end_offset
                || is_refused_renewal
                || !covered.all(|(_, range)| is_owned(range))
            {
                return Err(ErrorCode::InvalidRecordState);
            }
        }

        let mut is_changed = false;
        for (first, last, ack_type) in runs {
            for (_, range) in self.split_ranges_within(first, last) {
                let InFlightState::Acquired(lock) = &range.state else { continue };
                let lock = lock.clone();
                let into = match ack_type {
                    RENEW => {
                        let until = params.renewed_until.unwrap_or(lock.until);
                        range.state = InFlightState::Acquired(AcquisitionLock { until, ..lock });
                        continue;
                    }
                    ACCEPT => DeliveryState::Acknowledged,
                    RELEASE if range.delivery_count < params.delivery_limit => {
                        DeliveryState::Available
                    }
                    _ => DeliveryState::Archived,
                };
                range.state = InFlightState::Acknowledging { lock, into, write };
                is_changed = true;
            }
        }
        self.merge_ranges();
        Ok(is_changed)
    }

    /// A write has ended: its acknowledgements are final, or after a failure the members keep their
    /// locks.
    pub(crate) fn on_write_done(&mut self, number: u64, is_written: bool) {
        for (first, range) in &mut self.ranges {
            if let InFlightState::Acknowledging { lock, into, write } = &range.state
                && *write <= number
            {
                if is_written {
                    self.finished.add(*into, range.last + 1 - first);
                }
                range.state = if is_written {
                    InFlightState::from_delivery(*into)
                } else {
                    InFlightState::Acquired(lock.clone())
                };
            }
        }
        self.merge_ranges();
    }

    /// Releases records whose locks have expired. Returns whether there were any.
    pub(crate) fn expire_locks(&mut self, now: Instant, delivery_limit: i16) -> bool {
        self.release_matching(delivery_limit, |lock| lock.until <= now)
    }

    /// Releases the records of a member that is gone. Returns whether it had any.
    pub(crate) fn release_member_records(&mut self, member: &str, delivery_limit: i16) -> bool {
        self.release_matching(delivery_limit, |lock| *lock.member == *member)
    }

    /// Makes records available again, unless they were delivered too often
    /// (`SharePartition.releaseAcquiredRecords`).
    fn release_matching(
        &mut self,
        delivery_limit: i16,
        is_lost: impl Fn(&AcquisitionLock) -> bool,
    ) -> bool {
        let mut is_any = false;
        for (first, range) in &mut self.ranges {
            if matches!(&range.state, InFlightState::Acquired(lock) if is_lost(lock)) {
                let into = if range.delivery_count >= delivery_limit {
                    DeliveryState::Archived
                } else {
                    DeliveryState::Available
                };
                self.finished.add(into, range.last + 1 - first);
                range.state = InFlightState::from_delivery(into);
                is_any = true;
            }
        }

        if is_any {
            self.merge_ranges();
        }
        is_any
    }

    /// When the next lock expires.
    pub(crate) fn next_lock_expiry(&self) -> Option<Instant> {
        let until = |of: &ShareInFlightRange| match &of.state {
            InFlightState::Acquired(lock) => Some(lock.until),
            _ => None,
        };
        self.ranges.values().filter_map(until).min()
    }

    /// The state to store, with acknowledgements that are being written: the first unfinished
    /// record, how many records after it are finished, and the state of each range. A current
    /// delivery does not count.
    pub(crate) fn to_stored(&self) -> (i64, i32, Vec<ShareStateBatch>) {
        let mut batches: Vec<ShareStateBatch> = Vec::with_capacity(self.ranges.len());
        let mut start = self.end_offset;
        let mut complete = 0_i64;
        for (first, range) in self.ranges() {
            let (state, count) = match &range.state {
                InFlightState::Available => (DeliveryState::Available, range.delivery_count),
                InFlightState::Acquired(_) => {
                    (DeliveryState::Available, range.delivery_count.saturating_sub(1).max(0))
                }
                InFlightState::Acknowledging { into, .. } => (*into, range.delivery_count),
                InFlightState::Acknowledged => (DeliveryState::Acknowledged, range.delivery_count),
                InFlightState::Archived => (DeliveryState::Archived, range.delivery_count),
            };

            let is_done = state != DeliveryState::Available;
            if batches.is_empty() && is_done {
                continue;
            }
            start = start.min(first);
            if is_done {
                complete += range.last + 1 - first;
            }
            match batches.last_mut() {
                Some(before) if (before.state, before.count) == (state, count) => {
                    before.last = range.last
                }
                _ => batches.push(ShareStateBatch { first, last: range.last, state, count }),
            }
        }
        (start, i32::try_from(complete).unwrap_or(i32::MAX), batches)
    }
}

/// The first offset, the last offset and the type of each run of acknowledgements
/// (`KafkaApis.validateAcknowledgementBatches`).
///
/// # Errors
/// `INVALID_REQUEST` if a type is unknown, or the batches are not in order.
pub(crate) fn parse_acks(
    acks: &[AcknowledgementBatch],
    may_renew: bool,
) -> Result<Vec<(i64, i64, i8)>, ErrorCode> {
    if acks.array_windows().any(|[ack, next]| next.first < ack.last) {
        return Err(ErrorCode::InvalidRequest);
    }
    let mut runs = Vec::new();
    acks.iter().try_for_each(|one| parse_ack_types(one, may_renew, &mut runs))?;
    Ok(runs)
}

/// Reads the types of an acknowledgement, each with its offsets.
fn parse_ack_types(
    acks: &AcknowledgementBatch,
    may_renew: bool,
    runs: &mut Vec<(i64, i64, i8)>,
) -> Result<(), ErrorCode> {
    let length =
        acks.last.checked_sub(acks.first).and_then(|more| more.checked_add(1)).unwrap_or(0);
    let is_one_each = usize::try_from(length).is_ok_and(|length| length == acks.types.len());
    let is_valid = length > 0 && acks.first >= 0 && (acks.types.len() == 1 || is_one_each);
    if !is_valid
        || !acks.types.iter().all(|ack_type| match *ack_type {
            GAP | ACCEPT | RELEASE | REJECT => true,
            RENEW => may_renew,
            _ => false,
        })
    {
        return Err(ErrorCode::InvalidRequest);
    }

    if let [ack_type] = acks.types[..] {
        runs.push((acks.first, acks.last, ack_type));
        return Ok(());
    }
    let first_run = runs.len();
    for (offset, ack_type) in (acks.first..).zip(&acks.types) {
        match runs[first_run..].last_mut() {
            Some((_, last, before)) if before == ack_type => *last = offset,
            _ => runs.push((offset, offset, *ack_type)),
        }
    }
    Ok(())
}
