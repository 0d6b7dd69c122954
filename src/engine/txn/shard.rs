//! The coordinator of one partition of `__transaction_state`, on the broker that leads it (Kafka's
//! `TransactionStateManager` and `TransactionMarkerChannelManager`).
//!
//! Invariants:
//! - A decision is appended, and counts when the high watermark has passed it. Until then other
//!   requests that change the same transactional id get CONCURRENT_TRANSACTIONS. Verifications and
//!   descriptions use the committed state.
//! - Markers are sent only when the end of a transaction is committed, and it is complete only when
//!   all are written. A new coordinator continues from the state in the log.

use crate::coordinator::deferred_response::map_write_error;
use crate::coordinator::{CoordinatorContext, CoordinatorPartition, CoordinatorShard};
use crate::io::Ctx;
use crate::mutate::Mutate;
use crate::observe::{EventKind, FailoverDifference, TransactionEvent};
use crate::replica::append::BelowMinIsr;
use crate::txn::metadata::{TopicPartition, TransactionMetadata, TransactionStatus};
use crate::txn::record::TransactionLogRecord;
use crate::txn::requests::{CompletedAddPartitions, CrossShardTxnState};
use crate::txn::{TRANSACTIONS_TOPIC, TxnWriteFollowUp};
use kafkarium_base::config::ClusterConfig;
use kafkarium_base::mutant::Mutant;
use kafkarium_base::time::{Instant, WallTime};
use kafkarium_protocol::batch::Batch;
use kafkarium_protocol::error::ErrorCode;
use kafkarium_protocol::ids::{BrokerId, PartitionId};
use kafkarium_protocol::peer::{FenceProducerRequest, TxnMarker};
use kafkarium_protocol::records::{self, BatchBuilder};
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;

/// The pause before a rejected marker is sent again, in milliseconds.
const MARKER_RETRY_MS: u64 = 50;

/// The markers of a transaction that is ending.
#[derive(Debug, Clone, Default)]
struct PendingTxnMarkers {
    /// Still to be sent.
    unsent: BTreeSet<TopicPartition>,
    /// Sent, without a response yet.
    in_flight: BTreeSet<TopicPartition>,
    /// When the `unsent` ones are sent again. There is one timer for all: with one per response,
    /// each refusal would double the requests.
    retry_at: Option<Instant>,
    /// It has been reported that a marker waits for a leader.
    has_reported_wait: bool,
}

/// One transactional id.
#[derive(Debug, Clone, Default)]
struct TransactionalIdEntry {
    /// The state from the log; `None` after it was removed.
    state: Option<TransactionMetadata>,
    /// If the state is uncommitted: the high watermark that commits it, and the last committed
    /// state.
    pending: Option<(i64, Option<TransactionMetadata>)>,
    markers: Option<PendingTxnMarkers>,
    /// A start time in the future, from a broker with a wrong clock, and the time from which the
    /// transaction counts as open.
    future_start: Option<(i64, i64)>,
}

impl TransactionalIdEntry {
    /// Whether its transaction has exceeded its timeout. If its start time is in the future, the
    /// time since that was noticed counts. Otherwise the transaction would stay open for as long as
    /// the previous coordinator's clock was ahead.
    fn has_timed_out(&mut self, now_ms: i64) -> bool {
        let Some(state) = &self.state else { return false };
        let started_at_ms = state.started_at_ms;
        self.future_start =
            self.future_start.filter(|(future_start, _)| *future_start == started_at_ms);
        if started_at_ms > now_ms && self.future_start.is_none_or(|(_, since)| since > now_ms) {
            self.future_start = Some((started_at_ms, now_ms));
        }
        let since_ms = self.future_start.map_or(started_at_ms, |(_, since)| since);
        state.is_timed_out(now_ms.saturating_sub(since_ms))
    }
}

/// The markers for each broker, with their transactional ids.
type MarkersByBroker = BTreeMap<BrokerId, Vec<(Arc<str>, TxnMarker)>>;

/// The transaction coordinator of one partition of `__transaction_state`, with the states of its
/// transactional ids.
#[derive(Debug, Clone)]
pub struct TxnCoordinatorShard {
    partition: CoordinatorPartition<TxnWriteFollowUp>,
    entries: BTreeMap<Arc<str>, TransactionalIdEntry>,
    /// Uncommitted writes: the high watermark that commits each, and its transactional id.
    uncommitted: VecDeque<(i64, Arc<str>)>,
    /// Transactional ids whose markers are to be sent now.
    to_send: BTreeSet<Arc<str>>,
    retries: BTreeSet<(Instant, Arc<str>)>,
    sweep_at: Instant,
    done: Vec<CompletedAddPartitions>,
}

impl TxnCoordinatorShard {
    pub fn partition_id(&self) -> PartitionId {
        self.partition.id()
    }

    /// Whether it has loaded its partition.
    pub fn is_active(&self) -> bool {
        self.partition.is_loaded()
    }

    /// The committed state of each transactional id, by name.
    pub(crate) fn committed_states(
        &self,
    ) -> impl Iterator<Item = (&Arc<str>, &TransactionMetadata)> {
        self.entries.iter().filter_map(|(id, entry)| {
            let visible = match &entry.pending {
                Some((_, before)) => before.as_ref(),
                None => entry.state.as_ref(),
            };
            visible.map(|state| (id, state))
        })
    }

    /// The latest state of each transactional id, committed or not, by name.
    pub fn latest_states(&self) -> impl Iterator<Item = (&Arc<str>, &TransactionMetadata)> {
        self.entries.iter().filter_map(|(id, entry)| Some((id, entry.state.as_ref()?)))
    }

    /// The committed state of a transactional id.
    pub(crate) fn committed_state(&self, id: &str) -> Option<&TransactionMetadata> {
        let entry = self.entries.get(id)?;
        match &entry.pending {
            Some((_, before)) => before.as_ref(),
            None => entry.state.as_ref(),
        }
    }

    /// The state of a transactional id, for decisions.
    ///
    /// # Errors
    /// `CONCURRENT_TRANSACTIONS` while the last decision is not committed.
    pub(crate) fn settled_state(
        &self,
        id: &str,
    ) -> Result<Option<&TransactionMetadata>, ErrorCode> {
        match self.entries.get(id) {
            Some(entry) if entry.pending.is_some() => Err(ErrorCode::ConcurrentTransactions),
            Some(entry) => Ok(entry.state.as_ref()),
            None => Ok(None),
        }
    }

    /// The state of an existing transactional id, for decisions.
    ///
    /// # Errors
    /// `CONCURRENT_TRANSACTIONS`, or `INVALID_PRODUCER_ID_MAPPING` if the id is unknown.
    pub(crate) fn require_settled_state(
        &self,
        id: &str,
    ) -> Result<&TransactionMetadata, ErrorCode> {
        self.settled_state(id)?.ok_or(ErrorCode::InvalidProducerIdMapping)
    }

    /// The state with which leaders verify that partitions are in a transaction. It is the
    /// committed one, even if a new one is being written
    /// (`TransactionCoordinator.handleVerifyPartitionsInTransaction`; the partition's guard detects
    /// an end in the meantime).
    ///
    /// # Errors
    /// `INVALID_PRODUCER_ID_MAPPING` if the id is unknown; `COORDINATOR_LOAD_IN_PROGRESS` while it
    /// is not certain that an earlier coordinator's write is committed.
    pub(crate) fn state_for_verification(
        &self,
        id: &str,
    ) -> Result<&TransactionMetadata, ErrorCode> {
        let pending = self.entries.get(id).and_then(|entry| entry.pending.as_ref());
        if pending.is_some_and(|(end, _)| self.partition.is_in_loaded_range(*end)) {
            return Err(ErrorCode::CoordinatorLoadInProgress);
        }
        self.committed_state(id).ok_or(ErrorCode::InvalidProducerIdMapping)
    }

    /// Applies a state, in an active coordinator and while one loads. Only this changes a
    /// transactional id.
    fn apply(&mut self, end: i64, id: &Arc<str>, state: Option<TransactionMetadata>) {
        let entry = self.entries.entry(Arc::clone(id)).or_default();
        let before = match entry.pending.take() {
            Some((_, before)) => before,
            None => entry.state.take(),
        };
        entry.state = state;
        entry.pending = Some((end, before));
        entry.markers = None;
        self.uncommitted.push_back((end, Arc::clone(id)));
    }

    /// The markers to send now, by the leaders of their partitions. Deleted partitions need none.
    /// Completes transactions that wait for no marker.
    fn take_markers(&mut self, cx: &mut Ctx, context: &mut CoordinatorContext) -> MarkersByBroker {
        let mut by_broker = MarkersByBroker::new();
        for id in std::mem::take(&mut self.to_send) {
            let Some(entry) = self.entries.get_mut(&id) else { continue };
            let (Some(state), Some(markers)) = (&entry.state, &mut entry.markers) else { continue };
            let marker = TxnMarker {
                producer_id: state.producer_id,
                producer_epoch: state.producer_epoch,
                commits: state.status == TransactionStatus::PrepareCommit,
                coordinator_epoch: self.partition.leader_epoch(),
                transaction_version: state.client_version,
                partitions: Vec::new(),
            };

            let mut by_leader: BTreeMap<BrokerId, Vec<TopicPartition>> = BTreeMap::new();
            for partition in std::mem::take(&mut markers.unsent) {
                let Some(topic) = context.env.image.topic_ids.get(&*partition.0) else { continue };
                let partition_id = PartitionId::new(*topic, partition.1);
                match context.env.image.partition(partition_id).map(|found| found.leader) {
                    None => {}
                    // The partition has no leader, so its marker is sent later.
                    Some(None) => {
                        if !markers.has_reported_wait {
                            markers.has_reported_wait = true;
                            let difference = FailoverDifference::MarkerAwaitsLeader;
                            cx.emit(EventKind::KafkaDiffers {
                                partition: partition_id,
                                difference,
                            });
                        }
                        markers.unsent.insert(partition);
                    }
                    Some(Some(leader)) => {
                        markers.in_flight.insert(partition.clone());
                        by_leader.entry(leader).or_default().push(partition);
                    }
                }
            }

            for (leader, partitions) in by_leader {
                let marker = TxnMarker { partitions, ..marker.clone() };
                by_broker.entry(leader).or_default().push((Arc::clone(&id), marker));
            }

            if !markers.unsent.is_empty() {
                self.retry_markers_later(cx, &id);
            } else if markers.in_flight.is_empty() {
                self.complete_transaction(cx, context, &id);
            }
        }
        by_broker
    }

    fn retry_markers_later(&mut self, cx: &Ctx, id: &Arc<str>) {
        let Some(markers) = self.entries.get_mut(id).and_then(|entry| entry.markers.as_mut())
        else {
            return;
        };
        if markers.retry_at.is_none() {
            let at = cx.now.plus_millis(MARKER_RETRY_MS);
            markers.retry_at = Some(at);
            self.retries.insert((at, Arc::clone(id)));
        }
    }

    /// Completes a transaction whose markers are all written.
    fn complete_transaction(
        &mut self,
        cx: &mut Ctx,
        context: &mut CoordinatorContext,
        id: &Arc<str>,
    ) {
        let entry = &self.entries[id];
        let (Some(state), None) = (&entry.state, &entry.pending) else { return };

        let complete = state.complete(cx.wall.0);
        let commits = complete.status == TransactionStatus::CompleteCommit;
        if self.write_state(cx, context, id, Some(complete), TxnWriteFollowUp::Nothing) {
            let event = TransactionEvent::Ended { transactional_id: id.to_string(), commits };
            cx.emit(EventKind::Transaction(event));
        } else {
            self.retry_markers_later(cx, id);
        }
    }

    /// Handles the results of markers that were sent.
    pub(super) fn on_marker_results(
        &mut self,
        cx: &Ctx,
        id: &Arc<str>,
        marker: &TxnMarker,
        results: &[ErrorCode],
    ) {
        let Some(entry) = self.entries.get_mut(id) else { return };
        let (Some(state), Some(markers)) = (&entry.state, &mut entry.markers) else { return };
        if (state.producer_id, state.producer_epoch) != (marker.producer_id, marker.producer_epoch)
        {
            return;
        }

        // A missing result counts as a failure, so that its marker is sent again.
        let results = results.iter().copied().chain(std::iter::repeat(ErrorCode::NetworkException));
        for (partition, result) in marker.partitions.iter().zip(results) {
            // With `INVALID_PRODUCER_EPOCH` the partition has a later epoch of the producer, so the
            // transaction has ended there.
            let has_ended = matches!(
                result,
                ErrorCode::None
                    | ErrorCode::UnsupportedForMessageFormat
                    | ErrorCode::InvalidProducerEpoch
            );
            let has_ended = cx.mutate(Mutant::MarkerRepetitionRefused, has_ended, || {
                has_ended && result != ErrorCode::InvalidProducerEpoch
            });

            markers.in_flight.remove(partition);
            // Also if there is a newer coordinator: this broker soon learns that, or becomes it
            // again.
            if !has_ended {
                markers.unsent.insert(partition.clone());
            }
        }

        if !markers.unsent.is_empty() {
            self.retry_markers_later(cx, id);
        } else if markers.in_flight.is_empty() {
            self.to_send.insert(Arc::clone(id));
        }
    }

    /// The producers whose transaction has timed out or whose transactional id has expired, unless
    /// a write for them is pending.
    pub(crate) fn overdue_producer_ids(&self, wall: WallTime, config: &ClusterConfig) -> Vec<i64> {
        let expiration_ms =
            i64::try_from(config.transactional_id_expiration_ms).unwrap_or(i64::MAX);
        let is_overdue = |state: &&TransactionMetadata| {
            state.is_timed_out(wall.0.saturating_sub(state.started_at_ms))
                || state.is_expired(wall.0, expiration_ms)
        };

        let settled = self.entries.values().filter(|entry| entry.pending.is_none());
        let states = settled.filter_map(|entry| entry.state.as_ref());
        states.filter(is_overdue).map(|state| state.producer_id).collect()
    }

    /// Aborts transactions after their timeout, and removes expired transactional ids.
    fn enforce_timeouts(&mut self, cx: &mut Ctx, context: &mut CoordinatorContext) {
        let now_ms = cx.wall.0;
        let expiration_ms =
            i64::try_from(context.env.config.transactional_id_expiration_ms).unwrap_or(i64::MAX);

        let mut overdue = Vec::new();
        let mut expired = Vec::new();
        for (id, entry) in self.entries.iter_mut().filter(|(_, entry)| entry.pending.is_none()) {
            if entry.has_timed_out(now_ms) {
                overdue.push(Arc::clone(id));
            } else if entry
                .state
                .as_ref()
                .is_some_and(|state| state.is_expired(now_ms, expiration_ms))
            {
                expired.push(Arc::clone(id));
            }
        }

        for id in overdue {
            // After a failure the next sweep retries.
            if self.abort_if_ongoing(cx, context, &id) {
                let event = TransactionEvent::TimedOut { transactional_id: id.to_string() };
                cx.emit(EventKind::Transaction(event));
            }
        }
        for id in expired {
            self.write_state(cx, context, &id, None, TxnWriteFollowUp::Nothing);
        }
    }

    /// Aborts the open transaction of a transactional id, and fences its producer. Returns whether
    /// that has begun.
    fn abort_if_ongoing(
        &mut self,
        cx: &mut Ctx,
        context: &mut CoordinatorContext,
        id: &Arc<str>,
    ) -> bool {
        let state = self
            .entries
            .get(id)
            .filter(|entry| entry.pending.is_none())
            .and_then(|entry| entry.state.as_ref());
        let Some(state) = state.filter(|state| state.status == TransactionStatus::Ongoing) else {
            return false;
        };

        let Ok(fenced) =
            state.prepare_fencing_abort(cx.wall.0, &mut || context.producer_ids.next_id())
        else {
            context.producer_ids.request_block();
            return false;
        };
        self.write_state(cx, context, id, Some(fenced), TxnWriteFollowUp::Nothing)
    }

    /// Raises a producer's epoch and aborts its transaction. Succeeds once the committed state has
    /// another epoch.
    ///
    /// # Errors
    /// `CONCURRENT_TRANSACTIONS` or `COORDINATOR_LOAD_IN_PROGRESS` until then: the caller repeats
    /// the request.
    pub(crate) fn fence_producer(
        &mut self,
        cx: &mut Ctx,
        context: &mut CoordinatorContext,
        request: &FenceProducerRequest,
    ) -> Result<(), ErrorCode> {
        let id = &request.transactional_id;
        let producer = (request.producer_id, request.producer_epoch);
        let Some(state) =
            self.settled_state(id)?.filter(|state| state.next_id_and_epoch() == producer)
        else {
            return Ok(());
        };

        let fenced =
            state.fence(request.has_successor, cx.wall.0, &mut || context.producer_ids.next_id());
        if fenced == Err(ErrorCode::CoordinatorLoadInProgress) {
            context.producer_ids.request_block();
        }
        self.write_state(cx, context, id, Some(fenced?), TxnWriteFollowUp::Nothing);
        Err(ErrorCode::ConcurrentTransactions)
    }

    /// Appends a state, or a tombstone, of a transactional id, and returns whether that succeeded.
    /// `after` waits for the commit.
    pub(crate) fn write_state(
        &mut self,
        cx: &mut Ctx,
        context: &mut CoordinatorContext,
        id: &Arc<str>,
        state: Option<TransactionMetadata>,
        after: TxnWriteFollowUp,
    ) -> bool {
        let record = TransactionLogRecord { id: Arc::clone(id), value: state };
        let mut builder = BatchBuilder::new();
        builder.push(cx.wall.0, Some(&record.encode_key()), record.encode_value().as_deref(), &[]);
        let appended = match builder.build() {
            Ok(batch) => self.partition.append(cx, context, vec![batch], BelowMinIsr::Refuse),
            Err(_) => Err(ErrorCode::UnknownServerError),
        };

        match appended {
            Ok(end) => {
                self.apply(end, id, record.value);
                let deadline = cx.now.plus_millis(context.env.config.peer_request_timeout_ms);
                self.partition.add_commit_follow_up(end, deadline, after);
                true
            }
            Err(error) => {
                self.complete_write(cx, after, Err(error));
                false
            }
        }
    }

    /// Handles what depends on a write that is committed or has failed.
    fn complete_write(
        &mut self,
        cx: &mut Ctx,
        after: TxnWriteFollowUp,
        result: Result<(), ErrorCode>,
    ) {
        let result = result.map_err(map_write_error);
        match after {
            TxnWriteFollowUp::Respond { token, response } => {
                cx.respond(token, response.into_response(result))
            }
            TxnWriteFollowUp::CompleteAdd { request, index } => {
                self.done.push(CompletedAddPartitions {
                    request,
                    index,
                    error: result.err().unwrap_or(ErrorCode::None),
                });
            }
            TxnWriteFollowUp::Nothing => {}
        }
    }
}

impl CoordinatorShard for TxnCoordinatorShard {
    const TOPIC: &'static str = TRANSACTIONS_TOPIC;
    const LOADING_REASON: &'static str = "a transaction coordinator loads";
    const WRITE_TIMEOUT_REASON: &'static str = "a transaction's write times out";
    type FollowUp = TxnWriteFollowUp;
    type Shared = CrossShardTxnState;

    fn new(
        cx: &Ctx,
        context: &CoordinatorContext,
        partition: CoordinatorPartition<TxnWriteFollowUp>,
    ) -> TxnCoordinatorShard {
        TxnCoordinatorShard {
            partition,
            entries: BTreeMap::new(),
            uncommitted: VecDeque::new(),
            to_send: BTreeSet::new(),
            retries: BTreeSet::new(),
            sweep_at: cx.now.plus_millis(context.env.config.transaction_sweep_interval_ms),
            done: Vec::new(),
        }
    }

    fn partition(&self) -> &CoordinatorPartition<TxnWriteFollowUp> {
        &self.partition
    }

    fn partition_mut(&mut self) -> &mut CoordinatorPartition<TxnWriteFollowUp> {
        &mut self.partition
    }

    fn replay(&mut self, batch: &Batch) {
        let Ok(found) = records::iter_records(batch) else { return };
        if batch.header.is_control() {
            return;
        }
        for record in found.map_while(Result::ok) {
            let Some(key) = record.key else { continue };
            // Skips records that cannot be read: no transaction here could use them.
            if let Ok(Some(read)) = TransactionLogRecord::decode(&key, record.value.as_deref()) {
                self.apply(batch.header.next_offset(), &read.id, read.value);
            }
        }
    }

    fn activate(&mut self, cx: &mut Ctx, _context: &mut CoordinatorContext) {
        if cx.has_mutant(Mutant::PreparedForgotten) {
            self.uncommitted.clear();
            self.entries.values_mut().for_each(|entry| entry.pending = None);
        }
        let transactions = self.entries.len();
        cx.emit(EventKind::Transaction(TransactionEvent::CoordinatorLoaded {
            partition: self.partition_id(),
            transactions,
        }));
    }

    /// Starts to write the markers of transactions whose end is committed.
    fn commit_up_to(&mut self, cx: &mut Ctx, high_watermark: i64) {
        if !self.is_active() {
            return;
        }
        while let Some((end, id)) = self.uncommitted.pop_front_if(|(end, _)| *end <= high_watermark)
        {
            let Some(entry) = self.entries.get_mut(&id) else { continue };
            if entry.pending.as_ref().is_none_or(|(pending, _)| *pending != end) {
                continue;
            }

            entry.pending = None;
            match &entry.state {
                None => {
                    self.entries.remove(&id);
                }
                Some(state) if state.status.is_prepared() => {
                    let commits = state.status == TransactionStatus::PrepareCommit;
                    entry.markers = Some(PendingTxnMarkers {
                        unsent: state.partitions.clone(),
                        ..PendingTxnMarkers::default()
                    });
                    let event =
                        TransactionEvent::Ending { transactional_id: id.to_string(), commits };
                    cx.emit(EventKind::Transaction(event));
                    self.to_send.insert(id);
                }
                Some(_) => {}
            }
        }
    }

    fn on_write_complete(
        &mut self,
        cx: &mut Ctx,
        _context: &mut CoordinatorContext,
        after: TxnWriteFollowUp,
        result: Result<(), ErrorCode>,
    ) {
        self.complete_write(cx, after, result);
    }

    fn next_due(&self) -> Option<(Instant, &'static str)> {
        let retry = self.retries.first().map(|(at, _)| (*at, "transaction markers are sent again"));
        // Without transactional ids there is nothing to sweep.
        let sweep = (!self.entries.is_empty()).then_some((self.sweep_at, "overdue transactions"));
        [retry, sweep].into_iter().flatten().min()
    }

    fn on_due(&mut self, cx: &mut Ctx, context: &mut CoordinatorContext) {
        while let Some((at, id)) = self.retries.first().cloned() {
            if at > cx.now {
                break;
            }
            self.retries.pop_first();
            let markers = self.entries.get_mut(&id).and_then(|entry| entry.markers.as_mut());
            // A different time belongs to an earlier transaction.
            if let Some(markers) = markers.filter(|markers| markers.retry_at == Some(at)) {
                markers.retry_at = None;
                self.to_send.insert(id);
            }
        }
        if self.sweep_at <= cx.now {
            self.sweep_at = cx.now.plus_millis(context.env.config.transaction_sweep_interval_ms);
            self.enforce_timeouts(cx, context);
        }
    }

    fn flush(
        &mut self,
        cx: &mut Ctx,
        context: &mut CoordinatorContext,
        shared: &mut CrossShardTxnState,
    ) {
        let number = self.partition_id().partition;
        for (to, markers) in self.take_markers(cx, context) {
            shared.queue_markers(to, number, markers);
        }
        shared.complete_add_partitions_entries(std::mem::take(&mut self.done));
    }

    fn unload(mut self, cx: &mut Ctx, shared: &mut CrossShardTxnState) {
        let id = self.partition_id();
        for after in self.partition.take_all_follow_ups() {
            self.complete_write(cx, after, Err(ErrorCode::NotCoordinator));
        }
        cx.emit(EventKind::Transaction(TransactionEvent::CoordinatorUnloaded { partition: id }));
        shared.complete_add_partitions_entries(self.done);
        shared.drop_shard_markers(id.partition);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_start_time_in_the_future_counts_from_when_it_was_detected() {
        let ongoing = TransactionMetadata {
            status: TransactionStatus::Ongoing,
            started_at_ms: 100_000,
            ..TransactionMetadata::new(7, 1_000, 0)
        };
        let mut entry = TransactionalIdEntry {
            state: Some(ongoing.clone()),
            ..TransactionalIdEntry::default()
        };
        assert!(
            !entry.has_timed_out(40_000)
                && !entry.has_timed_out(41_000)
                && entry.has_timed_out(41_001)
        );
        entry.state = Some(TransactionMetadata { started_at_ms: 41_500, ..ongoing.clone() });
        assert!(!entry.has_timed_out(42_500) && entry.has_timed_out(42_501));
        let mut entry =
            TransactionalIdEntry { state: Some(ongoing), ..TransactionalIdEntry::default() };
        assert!(!entry.has_timed_out(101_000) && entry.has_timed_out(101_001));
    }
}
