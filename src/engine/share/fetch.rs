//! Records for members of share groups (Kafka's `DelayedShareFetch`): whole batches from the log,
//! with the offsets that the member has acquired.
//!
//! Deviation from Kafka: the acknowledgements in a fetch are stored before it returns new records.

use crate::coordinator::CoordinatorContext;
use crate::io::{Ctx, FETCH_READ_TIME};
use crate::log::AbortedTransaction;
use crate::replica::{ReplicaManager, RequiredReplicaRole};
use crate::share::SharePartitionKey;
use crate::share::in_flight::{
    AcquiredRecords, AcquisitionLock, ShareAcquireParams, ShareLogBatchOffsets,
};
use crate::share::leader::{ShareMemberKey, SharePartitionManager, served_leader_epoch};
use crate::share::partition::SharePartitionPhase;
use crate::share::request::{ShareFetchLimits, ShareFetchResult};
use crate::share::settings::{ShareGroupConfig, share_group_config};
use bytes::{Bytes, BytesMut};
use kafkarium_base::mutant::Mutant;
use kafkarium_base::time::Instant;
use kafkarium_protocol::batch::Batch;
use kafkarium_protocol::error::ErrorCode;
use std::sync::Arc;
use std::time::Duration;

/// The result of reading a partition for a member.
enum ShareLogReadOutcome {
    /// It cannot be read on this broker.
    Error(ErrorCode),
    /// No records yet.
    Empty,
    /// Batches with records that can be delivered.
    Batches(Vec<Batch>, Vec<ShareLogBatchOffsets>),
}

impl SharePartitionManager {
    /// Acquires records for a member, if there are enough; `None` if the request has to wait.
    /// `number` identifies the pending request, and `must_respond` says that it may not wait any
    /// longer.
    pub(super) fn try_fetch(
        &mut self,
        cx: &mut Ctx,
        context: &mut CoordinatorContext,
        member: &ShareMemberKey,
        limits: &ShareFetchLimits,
        number: u64,
        must_respond: bool,
    ) -> Option<Vec<ShareFetchResult>> {
        let settings = share_group_config(context.env.image, context.env.config, &member.0);
        let order = self
            .sessions
            .get_mut(member)
            .map(|session| session.rotated_partitions())
            .unwrap_or_default();

        let mut results = Vec::new();
        let mut batches = Vec::new();
        let mut bytes = 0;
        let mut time_left = FETCH_READ_TIME;
        for id in &order {
            let key = SharePartitionKey::new(&member.0, *id);
            let left = limits.max_bytes.saturating_sub(bytes);
            if (left == 0 || time_left.is_zero()) && bytes > 0 {
                break;
            }
            let request = &self.requests[&number];
            let outcome = match (request.is_read_authorized(context, *id), request.injected.read) {
                (true, Some(error)) => ShareLogReadOutcome::Error(error),
                (true, None) => self.read_partition(
                    cx,
                    context,
                    &key,
                    &member.1,
                    left,
                    &mut time_left,
                    &settings,
                ),
                (false, _) => ShareLogReadOutcome::Error(ErrorCode::TopicAuthorizationFailed),
            };
            match outcome {
                ShareLogReadOutcome::Error(error) => {
                    results.push(ShareFetchResult {
                        id: *id,
                        error,
                        records: Bytes::new(),
                        acquired: Vec::new(),
                    });
                }
                ShareLogReadOutcome::Empty => {}
                ShareLogReadOutcome::Batches(found, ranges) => {
                    bytes += found.iter().map(Batch::size).sum::<usize>();
                    batches.push((key, found, ranges));
                }
            }
        }

        // A partition without the right stays in the session. If it ended the wait for others, the
        // client would spin.
        let is_urgent = |found: &ShareFetchResult| {
            found.error != ErrorCode::TopicAuthorizationFailed || results.len() == order.len()
        };
        let may_wait_for_more = bytes < limits.min_bytes && !time_left.is_zero();
        let is_enough = results.iter().any(is_urgent) || (bytes > 0 && !may_wait_for_more);
        if !is_enough && !must_respond {
            for id in order {
                if let Some(partition) =
                    self.partitions.get_mut(&SharePartitionKey::new(&member.0, id))
                {
                    partition.waiting.insert(number);
                }
            }
            return None;
        }

        let mut left = limits.max_records;
        for (key, found, ranges) in batches {
            if left <= 0 {
                break;
            }
            let lock = AcquisitionLock {
                member: Arc::clone(&member.1),
                until: cx.now.plus_millis(settings.lock_ms),
            };
            let request = ShareAcquireParams {
                lock,
                max_records: left,
                is_strict: limits.is_strict,
                max_locks: settings.max_locks,
                delivery_limit: settings.delivery_limit,
                batch_size: limits.batch_size,
            };

            let Some(partition) = self.partitions.get_mut(&key) else { continue };
            let acquired = partition.in_flight.acquire(&ranges, &request);
            left -= acquired.iter().map(|acquired| acquired.last + 1 - acquired.first).sum::<i64>();
            self.schedule_lock_timer(&key);
            let records = acquired_batches(&found, &acquired);
            context.replicas.count_bytes_out(records.len());
            results.push(ShareFetchResult {
                id: key.partition,
                error: ErrorCode::None,
                records,
                acquired,
            });
        }

        // The first response of a session also has the partitions without records, unless their
        // state is still being read. Only that shows a member that it has missed none.
        if limits.is_initial && results.is_empty() {
            for id in order {
                let partition = self.partitions.get(&SharePartitionKey::new(&member.0, id));
                if partition.is_some_and(|one| matches!(one.phase, SharePartitionPhase::Active)) {
                    results.push(ShareFetchResult {
                        id,
                        error: ErrorCode::None,
                        records: Bytes::new(),
                        acquired: Vec::new(),
                    });
                }
            }
        }
        Some(results)
    }

    /// Reads the next batches of a share partition that have available records, without acquiring
    /// them. Records that cannot be delivered are archived on the way.
    fn read_partition(
        &mut self,
        cx: &mut Ctx,
        context: &mut CoordinatorContext,
        key: &SharePartitionKey,
        member: &Arc<str>,
        max_bytes: usize,
        time_left: &mut Duration,
        settings: &ShareGroupConfig,
    ) -> ShareLogReadOutcome {
        let leader_epoch = match served_leader_epoch(context, key.partition) {
            Ok(leader_epoch) => leader_epoch,
            Err(error) => return ShareLogReadOutcome::Error(error),
        };

        let partition = self.get_or_load(context.replicas, key, leader_epoch);
        partition.members.insert(Arc::clone(member));
        match partition.phase {
            SharePartitionPhase::Loading | SharePartitionPhase::Initializing => {
                return ShareLogReadOutcome::Empty;
            }
            SharePartitionPhase::Failed(error) => {
                self.partitions.remove(key);
                return ShareLogReadOutcome::Error(error);
            }
            SharePartitionPhase::Active => {}
        }

        let Ok(replica) = context.replicas.find_serving_replica(
            context.env,
            key.partition,
            -1,
            RequiredReplicaRole::Leader,
        ) else {
            return ShareLogReadOutcome::Empty;
        };

        if cx.has_mutant(Mutant::ShareLocksIgnored) {
            partition.in_flight.expire_locks(Instant(u64::MAX), i16::MAX);
        }
        let start = partition.in_flight.start_offset();
        partition.in_flight.archive_before(replica.log.start_offset());
        let limit = replica.readable_end(settings.read_committed);

        let outcome = loop {
            let from = partition.in_flight.next_available_offset();
            let is_new = from == partition.in_flight.end_offset();
            if from >= limit
                || (is_new && partition.in_flight.in_flight_count() >= settings.max_locks)
            {
                break ShareLogReadOutcome::Empty;
            }

            let results =
                match replica.log.read_timed(cx.log_reader(), from, max_bytes, limit, time_left) {
                    Ok(results) => results,
                    Err(error) => {
                        break ShareLogReadOutcome::Error(ReplicaManager::on_read_error(
                            cx, &error,
                        ));
                    }
                };
            let Some(last) = results.last() else {
                partition.in_flight.archive_available_until(limit);
                continue;
            };

            let end = last.header.next_offset();
            let aborted = if settings.read_committed {
                replica.log.aborted_transactions(from, end)
            } else {
                Vec::new()
            };
            let ranges: Vec<ShareLogBatchOffsets> =
                results.iter().map(|batch| to_batch_range(batch, &aborted)).collect();
            // If no record of these batches can be delivered, they are skipped, and the search goes
            // on.
            if ranges.iter().any(|batch| partition.in_flight.has_available_in(batch)) {
                break ShareLogReadOutcome::Batches(results, ranges);
            }
            partition.in_flight.archive_available_until(end);
        };

        if partition.in_flight.start_offset() != start {
            // The coordinator reports the lag of the group, so it has to get the new start.
            partition.is_dirty = true;
            self.queue_state_write(key);
        }
        outcome
    }
}

/// A batch as members see it: markers and records of aborted transactions are hidden.
fn to_batch_range(batch: &Batch, aborted: &[AbortedTransaction]) -> ShareLogBatchOffsets {
    let header = &batch.header;
    let is_aborted = |of: &AbortedTransaction| {
        of.producer_id == header.producer_id
            && (of.first_offset..=of.last_offset).contains(&header.base_offset)
    };
    let is_hidden =
        header.is_control() || (header.is_transactional() && aborted.iter().any(is_aborted));
    ShareLogBatchOffsets { first: header.base_offset, last: header.last_offset(), is_hidden }
}

/// The batches with the records that a member has acquired, one after another.
fn acquired_batches(batches: &[Batch], acquired: &[AcquiredRecords]) -> Bytes {
    let is_acquired = |batch: &&Batch| {
        let next = acquired.partition_point(|acquired| acquired.last < batch.header.base_offset);
        acquired.get(next).is_some_and(|acquired| acquired.first <= batch.header.last_offset())
    };
    let mut records = BytesMut::new();
    batches
        .iter()
        .filter(is_acquired)
        .for_each(|batch| records.extend_from_slice(&batch.to_bytes()));
    records.freeze()
}
