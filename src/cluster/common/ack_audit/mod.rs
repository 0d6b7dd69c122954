//! The ledger for all producers: checks whether acknowledged records can still be read.
//!
//! The host stores the offset, the leader epoch, the checksum and the recipient of each
//! acknowledged batch, 24 bytes. A check compares them with the batch headers in the leader's log:
//! all of them after a change of leaders, otherwise only the new ones.
//!
//! Invariants: the memory is bounded. A broker checks `CHECK_BATCHES_MAX` batches at a time at
//! most, in about `CHECK_BYTES_MAX` of its logs. Records that retention, compaction or the deletion
//! of a topic has removed are not lost.
//!
//! Not here: the partitions for which no leader answers (`disks`), and the program's own producers,
//! whose ledger also finds duplicated and reordered records.

mod compaction;
mod disks;
mod earlier_records;
mod recipient;

use compaction::CompactedTopics;
pub use compaction::{KnownGaps, compacted_end};
pub use disks::{CheckedLosses, CorruptedBatches, DiskLogs};
pub use earlier_records::EarlierRecords;
use recipient::AckRecipient;
pub use recipient::AuditedProducer;

use kafka_protocol::messages::ProduceResponse;
use kafkarium_client::metadata::TopicPartition;
use kafkarium_command::Acks;
use kafkarium_engine::broker::Broker;
use kafkarium_engine::controller::image::MetadataImage;
use kafkarium_engine::io::LogReader;
use kafkarium_engine::log::StoredLog;
use kafkarium_engine::observe::EventKind;
use kafkarium_protocol::batch::BatchHeader;
use kafkarium_protocol::error::ErrorCode;
use kafkarium_protocol::ids::{BrokerId, PartitionId, TopicId};
use kafkarium_view::LedgerView;
use kafkarium_view::accounts::{ConnectionLoss, LostOffsets};
use kafkarium_view::cluster_api::{LostOffsetRange, TopicLedger};
use kafkarium_view::ledger::OwnLosses;
use kafkarium_view::ledger::{AckedRecordLoss, LedgerReport};
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::ops::{ControlFlow, Range};

/// The most batch headers that a broker checks at a time.
const CHECK_BATCHES_MAX: usize = 2_048;
/// The bytes of its logs after which a broker leaves the other batches to the next request. A store
/// reads the records between two headers too.
const CHECK_BYTES_MAX: usize = 4 * 1024 * 1024;
/// What it costs to find the first batch in a log, in the same bytes.
const SEEK_BYTES: usize = 16 * 1024;
/// The most batches of a partition that wait for their acknowledgement. If there are more, the
/// oldest get none.
const UNACKED_MAX: usize = 4_096;
/// The most ranges of lost records that are reported of a topic.
const LOST_RANGES_MAX: usize = 100;
/// The most ranges that are reported with their connection.
const CONNECTION_LOSSES_MAX: usize = 1_000;

/// Where a batch is, and its checksum.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct BatchOffsetsAndChecksum {
    base_offset: i64,
    last_delta: u32,
    crc: u32,
    leader_epoch: i32,
    /// Unknown until it is acknowledged.
    recipient: AckRecipient,
}

const _: () = assert!(size_of::<BatchOffsetsAndChecksum>() == 24);

impl BatchOffsetsAndChecksum {
    fn record_count(self) -> u64 {
        u64::from(self.last_delta) + 1
    }

    /// Counts its records as lost, if its producer is one of this program.
    fn add_to(self, losses: &mut OwnLosses) {
        match self.recipient.own_acks() {
            Some(Acks::Leader) => losses.acks_1 += self.record_count(),
            Some(Acks::All) => losses.acks_all += self.record_count(),
            Some(Acks::None) | None => {}
        }
    }

    fn last_offset(self) -> i64 {
        self.base_offset + i64::from(self.last_delta)
    }
}

/// What a broker has written as leader and not acknowledged yet.
#[derive(Debug, Clone, Default)]
pub struct AckAuditPendingBatches {
    partitions: BTreeMap<PartitionId, VecDeque<BatchOffsetsAndChecksum>>,
    /// With more partitions than this, deleted ones are dropped.
    prune_above: usize,
}

impl AckAuditPendingBatches {
    /// Handles an event of a leader that has this metadata.
    pub fn on_event(&mut self, event: &EventKind, image: &MetadataImage) {
        // As a follower, it may have replaced the batches of its earlier leadership.
        if let EventKind::BecameLeader { partition, .. } = event {
            self.partitions.remove(partition);
        }

        let EventKind::Appended { partition, first, last, crc, leader_epoch, .. } = event else {
            return;
        };
        if self.partitions.len() > self.prune_above {
            self.partitions.retain(|id, _| image.partition(*id).is_some());
            self.prune_above = 2 * self.partitions.len();
        }

        let batches = self.partitions.entry(*partition).or_default();
        // A failed write leaves its offsets to the next one.
        while batches.back().is_some_and(|batch| batch.base_offset >= *first) {
            batches.pop_back();
        }

        if batches.len() >= UNACKED_MAX {
            batches.pop_front();
        }
        batches.push_back(BatchOffsetsAndChecksum {
            base_offset: *first,
            last_delta: u32::try_from(last - first).unwrap_or(0),
            crc: *crc,
            leader_epoch: *leader_epoch,
            recipient: AckRecipient::UNKNOWN,
        });
    }

    /// Removes the acknowledged batch at an offset.
    fn remove(&mut self, id: PartitionId, base_offset: i64) -> Option<BatchOffsetsAndChecksum> {
        let batches = self.partitions.get_mut(&id)?;
        let index = batches.binary_search_by_key(&base_offset, |batch| batch.base_offset).ok()?;
        batches.remove(index)
    }

    /// Records the batches that a response acknowledges. A batch of an earlier request, perhaps to
    /// a leader that failed before it answered, is read from the log. Returns the partitions whose
    /// batch was acknowledged before.
    pub fn acknowledge(
        &mut self,
        audit: &mut AckAudit,
        (broker, store): (&Broker, &dyn LogReader),
        response: &ProduceResponse,
        producer: AuditedProducer,
    ) -> Vec<PartitionId> {
        let mut repeated = Vec::new();
        for topic in &response.responses {
            // Newer versions of Produce name a topic by its id only.
            let by_id = Some(topic.topic_id).filter(|id| !id.is_nil()).map(TopicId);
            let by_name =
                || broker.metadata_image().topic_by_name(topic.name.as_str()).map(|topic| topic.id);
            let Some(topic_id) = by_id.or_else(by_name) else { continue };

            for partition in &topic.partition_responses {
                if partition.error_code != ErrorCode::None.code() {
                    continue;
                }

                let id = PartitionId::new(topic_id, partition.index);
                let pending = self.remove(id, partition.base_offset);
                let retried = || batch_at(broker, store, id, partition.base_offset);
                let Some(batch) = pending.or_else(retried) else { continue };
                if pending.is_none() && audit.was_batch_acked(id, batch) {
                    repeated.push(id);
                    continue;
                }

                let batch = BatchOffsetsAndChecksum { recipient: producer.recipient, ..batch };
                audit.track_batch(id, batch, producer.acks, broker.metadata_image());
            }
        }
        repeated
    }
}

/// Lost batches of which only a summary is kept.
#[derive(Debug, Clone, Copy)]
struct EvictedLoss {
    records: u64,
    own: OwnLosses,
    first_batch: BatchOffsetsAndChecksum,
}

/// The acknowledged batches of one partition, by the result of their check.
#[derive(Debug, Clone, Default)]
struct PartitionAckAudit {
    /// Records that were acknowledged.
    acked: u64,
    /// Not compared yet with the log of the current leader.
    unchecked: VecDeque<BatchOffsetsAndChecksum>,
    /// The batches that the leader has.
    present: VecDeque<BatchOffsetsAndChecksum>,
    /// The batches that the leader lacks.
    missing: Vec<BatchOffsetsAndChecksum>,
    /// The unchecked batches that the previous leader lacked. They stay lost if retention or
    /// compaction has passed their offsets.
    missing_before: BTreeSet<BatchOffsetsAndChecksum>,
    /// The lost batches that were evicted. No later leader is checked for them.
    evicted_loss: Option<EvictedLoss>,
    /// The leader epoch of these results.
    epoch: i32,
    /// A producer has written to it with acks=1.
    has_leader_acks: bool,
    /// A producer of this program has written to it.
    has_own_producer: bool,
    /// The end of the leader's metadata at the first acknowledgement. If metadata this new lacks
    /// the partition, it was deleted.
    metadata_offset: i64,
    /// The newest leader epoch whose log was compared with all batches of its time.
    checked_epoch: i32,
    /// The offset after the batches that were evicted, if there are any.
    evicted_end: Option<i64>,
    /// Some batches were evicted, expired or compacted, and may have been lost before that.
    has_undecided_batches: bool,
}

impl PartitionAckAudit {
    /// Forgets all results, except which batches were missing.
    fn recheck_all(&mut self) {
        self.missing_before.extend(&self.missing);
        self.unchecked.extend(self.missing.drain(..).chain(self.present.drain(..)));
    }

    fn len(&self) -> usize {
        self.unchecked.len() + self.present.len() + self.missing.len()
    }

    /// Adds the counts and the lost ranges of this partition to the ledger of its topic.
    fn add_to_ledger(&self, ledger: &mut TopicLedger, partition: i32, has_leader_responded: bool) {
        ledger.acked += self.acked;
        ledger.lost +=
            count_records(&self.missing) + self.evicted_loss.map_or(0, |loss| loss.records);
        ledger.unchecked += count_records(&self.unchecked);
        if !has_leader_responded {
            // It may have lost what an earlier check has found.
            ledger.unchecked += count_records(&self.present);
        }

        let mut missing = self.missing.clone();
        missing.extend(self.evicted_loss.map(|loss| loss.first_batch));
        missing.sort_unstable_by_key(|batch| batch.base_offset);

        // Batches that touch or overlap form one range.
        let runs = missing.chunk_by(|batch, next| batch.last_offset() + 1 >= next.base_offset);
        for run in runs.take(LOST_RANGES_MAX.saturating_sub(ledger.losses.len())) {
            let last_offset = run.iter().map(|batch| batch.last_offset()).max().unwrap_or(0);
            ledger.losses.push(LostOffsetRange {
                partition,
                first_offset: run[0].base_offset,
                last_offset,
            });
        }
    }

    /// Applies the results for the first unchecked batches. Returns false if that has left some of
    /// them unchecked, or has added further ones.
    fn apply_results(&mut self, result: LeaderAckAuditReply) -> bool {
        let unchecked_before = self.unchecked.len();
        let result_count = result.statuses.len();
        if result.epoch > self.epoch {
            self.epoch = result.epoch;
            // Another leader may lack what the one before had, and have what that one lacked.
            self.recheck_all();
        }

        let mut postponed = Vec::new();
        for status in result.statuses {
            let Some(fingerprint) = self.unchecked.pop_front() else { break };
            let was_missing =
                status != AckedBatchStatus::Unchecked && self.missing_before.remove(&fingerprint);
            match status {
                AckedBatchStatus::Unchecked => postponed.push(fingerprint),
                AckedBatchStatus::Present => self.present.push_back(fingerprint),
                AckedBatchStatus::Missing => self.missing.push(fingerprint),
                _ if was_missing => self.missing.push(fingerprint),
                AckedBatchStatus::Compacted => {
                    self.has_undecided_batches = true;
                    self.present.push_back(fingerprint);
                }
                AckedBatchStatus::Expired => self.has_undecided_batches = true,
            }
        }
        for fingerprint in postponed.into_iter().rev() {
            self.unchecked.push_front(fingerprint);
        }

        // After a change of leaders it had all batches, and would keep the memory for them.
        if self.unchecked.len() <= CHECK_BATCHES_MAX {
            self.unchecked.shrink_to(CHECK_BATCHES_MAX);
        }
        self.unchecked.len() + result_count <= unchecked_before
    }
}

fn count_records<'a>(batches: impl IntoIterator<Item = &'a BatchOffsetsAndChecksum>) -> u64 {
    batches.into_iter().map(|batch| batch.record_count()).sum()
}

/// Tracks the batches that were acknowledged to producers, to check that their leaders still have
/// them.
#[derive(Debug, Clone)]
pub struct AckAudit {
    /// This many batches are kept over all partitions, and as many again until the next clean-up.
    tracked_max: usize,
    partitions: BTreeMap<PartitionId, PartitionAckAudit>,
    /// Batches added since the last clean-up, in case no check follows.
    added_since_prune: usize,
    /// With more partitions than this, deleted ones are dropped. It is twice what was left, so the
    /// cost for each stays constant.
    prune_above: usize,
    gaps: KnownGaps,
    /// Some acknowledged batches were never tracked.
    pub has_missed_acks: bool,
}

/// The progress of one check of all partitions, which takes several requests.
#[derive(Debug, Clone, Default)]
pub struct AckAuditPass {
    /// The partitions whose leaders have not answered the last request. They get no further one.
    silent: BTreeSet<PartitionId>,
    /// The partitions whose leaders have answered at least once.
    responded: BTreeSet<PartitionId>,
    /// The partitions whose last request had all unchecked batches.
    requested_whole: BTreeSet<PartitionId>,
    /// The partitions that need no further request. Later batches are left to the next pass, so a
    /// pass also ends under a load.
    finished: BTreeSet<PartitionId>,
}

/// Whether a leader can lack acknowledged records after an event.
pub fn requires_audit(event: &EventKind) -> bool {
    matches!(
        event,
        EventKind::BecameLeader { .. }
            | EventKind::BecameFollower { .. }
            | EventKind::LeadsWithLoss { .. }
    )
}

/// Whether [`AckAudit::on_event`] needs an event.
pub fn concerns_audit(event: &EventKind) -> bool {
    matches!(event, EventKind::LeadsWithLoss { .. } | EventKind::LogCleaned { .. })
}

/// The result for a batch.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum AckedBatchStatus {
    /// The log has it.
    Present,
    /// Compaction may have changed or removed it.
    Compacted,
    Missing,
    /// It is below the log start offset.
    Expired,
    /// The broker had read enough before it reached the batch.
    Unchecked,
}

/// A leader's results for the first unchecked batches of a partition.
#[derive(Debug, Clone, PartialEq, Eq)]
struct LeaderAckAuditReply {
    epoch: i32,
    statuses: Vec<AckedBatchStatus>,
}

/// The first unchecked batches of the partitions that a broker leads, and the gaps in their logs.
#[derive(Debug, Default)]
pub struct AckAuditRequest(Vec<(PartitionId, Vec<BatchOffsetsAndChecksum>)>, KnownGaps);

/// A broker's results for the requested partitions that it still leads.
#[derive(Debug)]
pub struct AckAuditResponse(Vec<(PartitionId, LeaderAckAuditReply)>);

impl AckAuditRequest {
    /// Looks for the batches in a broker's logs.
    pub fn check(&self, broker: &Broker, store: &dyn LogReader) -> AckAuditResponse {
        let mut bytes_left = CHECK_BYTES_MAX;
        let mut compacted = CompactedTopics::of_broker(broker);
        let results = self.0.iter().filter_map(|(id, batches)| {
            let clean_end = compacted.compacted_end(broker, *id)?.max(self.1.cleaned_end(*id));
            let reply =
                audit_partition_log(broker, store, *id, clean_end, batches, &mut bytes_left);
            Some((*id, reply?))
        });
        AckAuditResponse(results.collect())
    }
}

impl AckAudit {
    /// An audit that keeps up to twice `tracked_max` batches.
    pub fn new(tracked_max: usize) -> AckAudit {
        AckAudit {
            tracked_max,
            partitions: BTreeMap::new(),
            added_since_prune: 0,
            prune_above: 0,
            gaps: KnownGaps::default(),
            has_missed_acks: false,
        }
    }

    /// Handles an event of a broker for which [`concerns_audit`] is true.
    pub fn on_event(&mut self, event: &EventKind) {
        if let EventKind::LogCleaned { partition, end, .. } = *event
            && self.partitions.contains_key(&partition)
        {
            self.gaps.add_compaction(partition, end);
        }

        let EventKind::LeadsWithLoss { partition, from, until, .. } = *event else { return };
        let Some(audit) = self.partitions.get_mut(&partition) else { return };
        audit.recheck_all();

        // Later records get the offsets after a lost end, and are not damaged.
        let acked_end = audit.unchecked.iter().map(|batch| batch.last_offset() + 1).max();
        let damaged = from..until.or(acked_end).unwrap_or(from);
        let in_range = audit.unchecked.iter().filter(|batch| damaged.contains(&batch.base_offset));
        audit.missing_before.extend(in_range);
        self.gaps.add_damage(partition, damaged);
    }

    /// Takes the logs of a disk that is about to be wiped. The batches that retention has deleted
    /// from them are not lost with the disk.
    pub fn forget_expired(&mut self, logs: &[StoredLog]) {
        for log in logs.iter().filter(|log| log.start_offset > 0) {
            let Some(audit) = self.partitions.get_mut(&log.partition) else { continue };
            let is_kept = |batch: &BatchOffsetsAndChecksum| batch.base_offset >= log.start_offset;
            audit.present.retain(is_kept);
            audit.unchecked.retain(|batch| is_kept(batch) || audit.missing_before.contains(batch));
            audit.has_undecided_batches = true;
        }
    }

    pub fn known_gaps(&self) -> KnownGaps {
        self.gaps.clone()
    }

    /// Whether every partition was checked in the leader epoch that `epoch_of` returns for it.
    pub fn has_checked_epochs(&self, epoch_of: &dyn Fn(PartitionId) -> Option<i32>) -> bool {
        self.partitions.iter().all(|(id, audit)| epoch_of(*id) <= Some(audit.checked_epoch))
    }

    /// Whether no existing partition has an acknowledged record.
    pub fn is_empty(&self) -> bool {
        self.partitions.is_empty()
    }

    /// Whether a batch was acknowledged before.
    fn was_batch_acked(&self, id: PartitionId, fingerprint: BatchOffsetsAndChecksum) -> bool {
        let Some(audit) = self.partitions.get(&id) else { return false };
        // A repeated batch is among the last.
        let mut tracked =
            audit.unchecked.iter().rev().chain(audit.present.iter().rev()).chain(&audit.missing);
        tracked.any(|known| {
            *known == BatchOffsetsAndChecksum { recipient: known.recipient, ..fingerprint }
        })
    }

    /// Adds an acknowledged batch to those that wait for a check.
    fn track_batch(
        &mut self,
        id: PartitionId,
        fingerprint: BatchOffsetsAndChecksum,
        acks: Acks,
        image: &MetadataImage,
    ) {
        // Without an observer, no check drops them.
        if self.partitions.len() > self.prune_above {
            self.forget_deleted_partitions(image);
        }

        let new = || PartitionAckAudit {
            metadata_offset: image.end_offset,
            checked_epoch: fingerprint.leader_epoch,
            ..PartitionAckAudit::default()
        };
        let audit = self.partitions.entry(id).or_insert_with(new);
        audit.has_leader_acks |= acks == Acks::Leader;
        audit.has_own_producer |= fingerprint.recipient.own_acks().is_some();
        audit.acked += fingerprint.record_count();
        audit.unchecked.push_back(fingerprint);

        self.added_since_prune += 1;
        if self.added_since_prune > self.tracked_max {
            self.evict_oldest();
        }
    }

    /// Drops batches beyond the limit, first the oldest that were found.
    fn evict_oldest(&mut self) {
        self.added_since_prune = 0;
        self.evict_oldest_losses();

        let limit = self.batch_limit_per_partition();
        for audit in self.partitions.values_mut().filter(|audit| audit.len() > limit) {
            let share = audit.len() - limit;
            let from_present = share.min(audit.present.len());
            let from_unchecked = (share - from_present).min(audit.unchecked.len());

            let evicted =
                audit.present.range(..from_present).chain(audit.unchecked.range(..from_unchecked));
            let evicted_end = evicted.map(|batch| batch.last_offset() + 1).max();
            audit.evicted_end = audit.evicted_end.max(evicted_end);
            audit.has_undecided_batches = true;

            audit.present.drain(..from_present);
            // A known loss stays for its check, because its eviction here would lower the count.
            let lost: Vec<_> = audit
                .unchecked
                .drain(..from_unchecked)
                .filter(|batch| audit.missing_before.contains(batch))
                .collect();
            audit.unchecked.extend(lost);
        }
    }

    /// The most batches that a partition keeps, so that all stay within the limit. Only the largest
    /// give up some, and each keeps one: a load elsewhere must not hide the loss of a quiet one.
    fn batch_limit_per_partition(&self) -> usize {
        let mut lengths: Vec<usize> =
            self.partitions.values().map(PartitionAckAudit::len).collect();
        lengths.sort_unstable();

        let mut room = self.tracked_max;
        for (index, length) in lengths.iter().enumerate() {
            let equal_share = room / (lengths.len() - index);
            if *length > equal_share {
                return equal_share.max(1);
            }
            room -= length;
        }
        usize::MAX
    }

    /// Keeps only the count of the lost batches beyond half of the limit, so that new batches still
    /// get a check.
    fn evict_oldest_losses(&mut self) {
        let lost: usize = self
            .partitions
            .values()
            .map(|audit| audit.missing.len() + audit.missing_before.len())
            .sum();
        let mut excess = lost.saturating_sub(self.tracked_max / 2);

        for audit in self.partitions.values_mut() {
            let count = excess.min(audit.missing.len());
            excess -= count;
            for batch in audit.missing.drain(..count) {
                let loss = audit.evicted_loss.get_or_insert(EvictedLoss {
                    records: 0,
                    own: OwnLosses::default(),
                    first_batch: batch,
                });
                loss.records += batch.record_count();
                batch.add_to(&mut loss.own);
                loss.first_batch = loss.first_batch.min(batch);
            }
        }
    }

    /// Drops batches beyond the limit, and partitions that were deleted.
    fn prune(&mut self, image: &MetadataImage) {
        self.forget_deleted_partitions(image);
        self.evict_oldest();
    }

    fn forget_deleted_partitions(&mut self, image: &MetadataImage) {
        // Metadata that is older than the first acknowledgement may not have the partition yet.
        self.partitions.retain(|id, audit| {
            image.partition(*id).is_some() || image.end_offset < audit.metadata_offset
        });
        self.gaps.retain_partitions(|id| self.partitions.contains_key(id));
        self.prune_above = 2 * self.partitions.len();
    }

    /// The batches that each leader checks next. The first requests of a pass have every partition,
    /// because each may have a new leader.
    pub fn next_requests(
        &mut self,
        pass: &mut AckAuditPass,
        image: &MetadataImage,
    ) -> BTreeMap<BrokerId, AckAuditRequest> {
        self.prune(image);

        let mut requests: BTreeMap<BrokerId, AckAuditRequest> = BTreeMap::new();
        let mut batches_by_leader: BTreeMap<BrokerId, usize> = BTreeMap::new();
        for (id, audit) in &self.partitions {
            if pass.finished.contains(id) {
                continue;
            }
            let Some(leader) = image.partition(*id).and_then(|state| state.leader) else {
                continue;
            };
            let requested = batches_by_leader.entry(leader).or_default();
            let batches: Vec<_> =
                audit.unchecked.iter().copied().take(CHECK_BATCHES_MAX - *requested).collect();

            // A partition counts as silent from its request until the response.
            let needs_request = !batches.is_empty() || !pass.responded.contains(id);
            if needs_request && pass.silent.insert(*id) {
                if batches.len() == audit.unchecked.len() {
                    pass.requested_whole.insert(*id);
                }
                *requested += batches.len();
                let new = || AckAuditRequest(Vec::new(), self.gaps.clone());
                requests.entry(leader).or_insert_with(new).0.push((*id, batches));
            }
        }
        requests
    }

    /// Applies the responses to the last requests. Returns whether the pass continues.
    pub fn apply_responses(
        &mut self,
        pass: &mut AckAuditPass,
        responses: Vec<AckAuditResponse>,
    ) -> bool {
        let has_results = responses.iter().any(|response| !response.0.is_empty());
        for (id, result) in responses.into_iter().flat_map(|response| response.0) {
            pass.silent.remove(&id);
            pass.responded.insert(id);
            let was_whole = pass.requested_whole.remove(&id);
            let Some(audit) = self.partitions.get_mut(&id) else { continue };

            if audit.apply_results(result) && was_whole {
                audit.checked_epoch = audit.checked_epoch.max(audit.epoch);
                pass.finished.insert(id);
            }
        }
        has_results
    }

    /// The results of a pass, by topic.
    pub fn report(&self, pass: &AckAuditPass, image: &MetadataImage) -> Vec<TopicLedger> {
        let mut topics: BTreeMap<String, TopicLedger> = BTreeMap::new();
        for (id, audit) in &self.partitions {
            let Some(topic) = image.topics.get(&id.topic) else { continue };
            let ledger = topics.entry(topic.name.clone()).or_insert_with(|| TopicLedger {
                topic: topic.name.clone(),
                ..TopicLedger::default()
            });
            audit.add_to_ledger(ledger, id.partition, pass.responded.contains(id));
        }
        topics.into_values().collect()
    }

    /// The losses of this program's producers. `None` if they have no acknowledged record, or if
    /// none is lost and one of their leaders has not answered.
    fn own_losses(&self, pass: &AckAuditPass) -> Option<OwnLosses> {
        let mut losses = None;
        let mut is_complete = true;
        for (id, audit) in self.partitions.iter().filter(|(_, audit)| audit.has_own_producer) {
            let losses: &mut OwnLosses = losses.get_or_insert_default();
            audit.missing.iter().for_each(|batch| batch.add_to(losses));
            if let Some(evicted) = audit.evicted_loss {
                losses.acks_1 += evicted.own.acks_1;
                losses.acks_all += evicted.own.acks_all;
            }
            is_complete &= pass.responded.contains(id);
        }
        losses.filter(|losses| is_complete || *losses != OwnLosses::default())
    }

    /// The lost records in runs of consecutive offsets, each of one leader epoch.
    fn lost_runs(&self, image: &MetadataImage) -> Vec<AckedRecordLoss> {
        let mut runs = Vec::new();
        for (id, audit) in self.partitions.iter().filter(|(_, audit)| !audit.missing.is_empty()) {
            let Some(topic) = image.topics.get(&id.topic) else { continue };
            let mut missing = audit.missing.clone();
            missing.sort_unstable_by_key(|batch| (batch.leader_epoch, batch.base_offset));

            let chunks = missing.chunk_by(|batch, next| {
                batch.leader_epoch == next.leader_epoch
                    && batch.last_offset() + 1 == next.base_offset
            });
            runs.extend(chunks.map(|run| AckedRecordLoss {
                count: count_records(run),
                partition: TopicPartition::new(&topic.name, id.partition),
                first_offset: run[0].base_offset,
                last_offset: run[run.len() - 1].last_offset(),
                acks: if audit.has_leader_acks { Acks::Leader } else { Acks::All },
                leader_epoch: Some(run[0].leader_epoch),
            }));
        }
        runs
    }

    /// The lost records of each connection in each leader epoch of a partition.
    fn lost_by_connection(&self, image: &MetadataImage) -> Vec<ConnectionLoss> {
        let mut losses = Vec::new();
        for (id, audit) in self.partitions.iter().filter(|(_, audit)| !audit.missing.is_empty()) {
            let Some(topic) = image.topics.get(&id.topic) else { continue };
            let mut missing = audit.missing.clone();
            missing.sort_unstable_by_key(|one| (one.recipient, one.leader_epoch, one.base_offset));

            let runs = missing.chunk_by(|batch, next| {
                batch.recipient == next.recipient && batch.leader_epoch == next.leader_epoch
            });
            for run in runs {
                let Some(connection) = run[0].recipient.connection() else { continue };
                let offsets = LostOffsets {
                    topic: topic.name.clone(),
                    partition: id.partition,
                    first_offset: run[0].base_offset,
                    last_offset: run[run.len() - 1].last_offset(),
                    records: count_records(run),
                };
                losses.push(ConnectionLoss { connection: connection.0, offsets });
            }
        }
        losses.truncate(CONNECTION_LOSSES_MAX);
        losses
    }

    /// The losses that a pass has found. `None` if nothing was acknowledged, or if it has found
    /// none and a leader has not answered.
    pub fn losses(&self, pass: &AckAuditPass, image: &MetadataImage) -> Option<LedgerReport> {
        let topics = self.report(pass, image);
        let count = topics.iter().map(|topic| topic.lost).sum();

        // The report has the total count, and the offsets of the first partition with a loss.
        let lost = topics.iter().find_map(|topic| {
            let LostOffsetRange { partition, first_offset, .. } = *topic.losses.first()?;
            let in_partition = topic.losses.iter().filter(|range| range.partition == partition);
            let last_offset = in_partition.map(|range| range.last_offset).max()?;
            let id = PartitionId::new(*image.topic_ids.get(&topic.topic)?, partition);
            let audit = self.partitions.get(&id)?;
            let acks = if audit.has_leader_acks { Acks::Leader } else { Acks::All };
            let leader_epoch = audit
                .missing
                .iter()
                .find(|batch| batch.base_offset == first_offset)
                .map(|batch| batch.leader_epoch);
            let partition = TopicPartition::new(&topic.topic, partition);
            Some(AckedRecordLoss {
                count,
                partition,
                first_offset,
                last_offset,
                acks,
                leader_epoch,
            })
        });

        let with_losses = topics.iter().filter(|topic| topic.lost > 0);
        let report = LedgerReport {
            lost_by_topic: with_losses.map(|topic| (topic.topic.clone(), topic.lost)).collect(),
            counts: LedgerView { lost: count, ..LedgerView::default() },
            lost,
            lost_runs: self.lost_runs(image).into(),
            own_losses: self.own_losses(pass),
            lost_by_connection: self.lost_by_connection(image),
            ..LedgerReport::default()
        };

        // "Nothing is lost" needs the answers of all leaders, and a loss does not.
        let is_complete =
            !topics.is_empty() && self.partitions.keys().all(|id| pass.responded.contains(id));
        (is_complete || count > 0).then_some(report)
    }
}

/// The batch that a leader has at an offset.
fn batch_at(
    broker: &Broker,
    store: &dyn LogReader,
    id: PartitionId,
    base_offset: i64,
) -> Option<BatchOffsetsAndChecksum> {
    let mut found = None;
    let visit = &mut |header: &BatchHeader| {
        found = Some(BatchOffsetsAndChecksum {
            base_offset: header.base_offset,
            last_delta: u32::try_from(header.last_offset_delta).unwrap_or(0),
            crc: header.crc,
            leader_epoch: header.leader_epoch,
            recipient: AckRecipient::UNKNOWN,
        });
        ControlFlow::Break(())
    };

    let log = broker.leader_log_cleanup_progress(id)?.log;
    store.scan_headers(log, base_offset, visit).ok()?;
    found.filter(|fingerprint| fingerprint.base_offset == base_offset)
}

/// Looks for acknowledged batches in a broker's log; `None`: it is not the leader, or cannot read.
/// `clean_end` is the [`compacted_end`].
fn audit_partition_log(
    broker: &Broker,
    store: &dyn LogReader,
    id: PartitionId,
    clean_end: i64,
    fingerprints: &[BatchOffsetsAndChecksum],
    bytes_left: &mut usize,
) -> Option<LeaderAckAuditReply> {
    let progress = broker.leader_log_cleanup_progress(id)?;
    // Its successor has acknowledged these batches, so it only believes that it leads.
    if fingerprints.iter().any(|batch| batch.leader_epoch > progress.leader_epoch) {
        return None;
    }

    let log = broker.replica_manager().partition_log(id)?;
    let statuses = find_batches(
        fingerprints,
        log.start_offset()..clean_end,
        bytes_left,
        // A follower counts a gap in a compacted log to the epoch after it, so only the start of
        // its own epoch is exact.
        |offset| log.epoch_at(offset).filter(|epoch| *epoch == progress.leader_epoch),
        |from, visit| store.scan_headers(progress.log, from, visit).is_ok(),
    )?;
    Some(LeaderAckAuditReply { epoch: progress.leader_epoch, statuses })
}

/// Looks for batches among the headers that `scan` visits from an offset on. `compacted` begins at
/// the log start offset. Compaction may have changed or removed the batches in it, so there only
/// another leader epoch proves a loss. The scan ends when it has used up `bytes_left`, but it
/// decides at least one batch unless that is 0.
fn find_batches(
    fingerprints: &[BatchOffsetsAndChecksum],
    compacted: Range<i64>,
    bytes_left: &mut usize,
    epoch_at: impl Fn(i64) -> Option<i32>,
    scan: impl FnOnce(i64, &mut dyn FnMut(&BatchHeader) -> ControlFlow<()>) -> bool,
) -> Option<Vec<AckedBatchStatus>> {
    // Batches below the log start offset are not searched. The others are, in the order of the log.
    let mut statuses = vec![AckedBatchStatus::Expired; fingerprints.len()];
    let mut sought: Vec<usize> = (0..fingerprints.len())
        .filter(|index| fingerprints[*index].base_offset >= compacted.start)
        .collect();
    sought.sort_unstable_by_key(|index| fingerprints[*index].base_offset);

    // First the status that a batch has if no header decides it.
    for index in &sought {
        let batch = fingerprints[*index];
        // A replica that has fetched a compacted log can lack the start of an epoch, so an earlier
        // epoch proves nothing.
        let is_kept = compacted.contains(&batch.base_offset)
            && epoch_at(batch.base_offset) <= Some(batch.leader_epoch);
        statuses[*index] =
            if is_kept { AckedBatchStatus::Compacted } else { AckedBatchStatus::Missing };
    }

    // Then one scan, in which each header is compared with the batches that begin up to its end.
    let Some(first) = sought.first() else { return Some(statuses) };
    let mut rest = sought.iter().copied().peekable();
    let mut is_stopped = *bytes_left == 0;
    let could_read = is_stopped
        || scan(fingerprints[*first].base_offset, &mut |header| {
            while let Some(index) =
                rest.next_if(|index| fingerprints[*index].base_offset <= header.last_offset())
            {
                let batch = fingerprints[index];
                let is_same = batch.base_offset == header.base_offset
                    && batch.last_offset() == header.last_offset()
                    && batch.crc == header.crc;
                let is_overwritten = batch.base_offset >= header.base_offset
                    && batch.leader_epoch != header.leader_epoch;
                if is_same {
                    statuses[index] = AckedBatchStatus::Present;
                } else if is_overwritten {
                    statuses[index] = AckedBatchStatus::Missing;
                }
            }

            *bytes_left = bytes_left.saturating_sub(header.batch_size());
            is_stopped = *bytes_left == 0 || rest.peek().is_none();
            if is_stopped { ControlFlow::Break(()) } else { ControlFlow::Continue(()) }
        });
    *bytes_left = bytes_left.saturating_sub(SEEK_BYTES);

    // If the log has ended instead, the remaining batches are not in it.
    if is_stopped {
        rest.for_each(|index| statuses[index] = AckedBatchStatus::Unchecked);
    }
    could_read.then_some(statuses)
}

#[cfg(test)]
mod tests {
    use super::*;
    use kafkarium_engine::controller::image::TopicImage;
    use kafkarium_engine::controller::record::PartitionState;
    use kafkarium_protocol::batch::HEADER_SIZE;

    const TRACKED_MAX: usize = 1_024;

    pub(super) fn fingerprint(base_offset: i64, crc: u32) -> BatchOffsetsAndChecksum {
        BatchOffsetsAndChecksum {
            base_offset,
            last_delta: 9,
            crc,
            leader_epoch: 0,
            recipient: AckRecipient::UNKNOWN,
        }
    }

    fn batch_header(base_offset: i64, crc: u32) -> BatchHeader {
        BatchHeader {
            base_offset,
            last_offset_delta: 9,
            record_count: 10,
            crc,
            ..BatchHeader::parse(&[0; HEADER_SIZE])
        }
    }

    /// Metadata with a single partition.
    pub(super) fn image_with(id: PartitionId, end_offset: i64) -> MetadataImage {
        let state = PartitionState::new(vec![BrokerId(1)], vec![BrokerId(1)]);
        let partitions = [(id.partition, state.into())].into();
        let topic = TopicImage { name: "orders".to_owned(), id: id.topic, partitions };
        MetadataImage {
            topics: [(id.topic, topic.into())].into(),
            end_offset,
            ..MetadataImage::default()
        }
    }

    pub(super) fn partition_of_topic(number: i64) -> PartitionId {
        PartitionId::new(
            kafkarium_protocol::ids::TopicId(uuid::Uuid::from_u64_pair(1, number.unsigned_abs())),
            0,
        )
    }

    fn appended(partition: PartitionId, first: i64) -> EventKind {
        EventKind::Appended {
            partition,
            leader_epoch: 0,
            first,
            last: first + 9,
            producer_id: -1,
            producer_epoch: -1,
            base_sequence: -1,
            crc: 7,
        }
    }

    #[test]
    fn a_batch_of_an_earlier_leadership_is_not_taken_for_the_acknowledged_one() {
        let partition = partition_of_topic(1);
        let image = image_with(partition, 1);
        let mut pending = AckAuditPendingBatches::default();
        pending.on_event(&appended(partition, 0), &image);
        pending.on_event(
            &EventKind::BecameLeader { partition, leader_epoch: 2, log_end: 20, high_watermark: 0 },
            &image,
        );
        pending.on_event(&appended(partition, 20), &image);

        assert_eq!(pending.remove(partition, 0), None);
        assert!(pending.remove(partition, 20).is_some());
    }

    fn statuses_of(
        fingerprints: &[BatchOffsetsAndChecksum],
        log_start: i64,
        log: &[BatchHeader],
    ) -> Vec<AckedBatchStatus> {
        let mut bytes_left = CHECK_BYTES_MAX;
        let scan = |from, visit: &mut dyn FnMut(&BatchHeader) -> ControlFlow<()>| {
            let _ = log.iter().filter(|header| header.last_offset() >= from).try_for_each(visit);
            true
        };
        find_batches(fingerprints, log_start..log_start, &mut bytes_left, |_| Some(0), scan)
            .expect("it can be read")
    }

    #[test]
    fn a_check_reads_a_limited_part_of_the_log_and_the_next_ones_read_the_rest() {
        let large = |number: i64| BatchHeader { length: 1_000_000, ..batch_header(number * 10, 1) };
        let log: Vec<_> = (0..40).map(large).collect();
        // The newest batches come first after a change of leaders. The log lacks one of them.
        let unchecked = [40, 39].into_iter().chain(0..39).map(|number| fingerprint(number * 10, 1));
        let mut audit =
            PartitionAckAudit { unchecked: unchecked.collect(), ..PartitionAckAudit::default() };

        let mut present = Vec::new();
        while !audit.unchecked.is_empty() {
            let statuses = statuses_of(audit.unchecked.make_contiguous(), 0, &log);
            audit.apply_results(LeaderAckAuditReply { epoch: 0, statuses });
            present.push(audit.present.len());
        }
        assert_eq!(present, [5, 10, 15, 20, 25, 30, 35, 40, 40]);
        assert_eq!(audit.missing, [fingerprint(400, 1)]);
    }

    #[test]
    fn a_batch_is_lost_if_its_offset_is_empty_or_has_another() {
        use AckedBatchStatus::{Expired, Missing, Present};
        let log = [batch_header(10, 1), batch_header(20, 2), batch_header(30, 9)];
        let fingerprints =
            [fingerprint(20, 2), fingerprint(10, 1), fingerprint(30, 3), fingerprint(40, 4)];
        assert_eq!(statuses_of(&fingerprints, 0, &log), [Present, Present, Missing, Missing]);
        assert_eq!(statuses_of(&fingerprints, 20, &log), [Present, Expired, Missing, Missing]);
        assert_eq!(statuses_of(&fingerprints, 50, &log), [Expired; 4]);
        assert_eq!(
            statuses_of(&[fingerprint(30, 3), fingerprint(30, 9)], 0, &log),
            [Missing, Present],
            "two were promised one place"
        );
        assert_eq!(
            find_batches(&fingerprints, 0..0, &mut 1, |_| None, |_, _| false),
            None,
            "a failed read gives no result"
        );
    }

    #[test]
    fn a_new_leader_is_checked_for_every_batch_again() {
        use AckedBatchStatus::{Missing, Present};
        let mut audit = PartitionAckAudit {
            unchecked: VecDeque::from([fingerprint(0, 1), fingerprint(10, 2)]),
            ..PartitionAckAudit::default()
        };
        audit.apply_results(LeaderAckAuditReply { epoch: 0, statuses: vec![Present, Missing] });
        assert_eq!((audit.present.len(), audit.missing.len(), audit.unchecked.len()), (1, 1, 0));
        audit.unchecked.push_back(fingerprint(20, 3));
        audit.apply_results(LeaderAckAuditReply { epoch: 1, statuses: vec![Present] });
        assert_eq!((audit.present.len(), audit.missing.len(), audit.unchecked.len()), (1, 0, 2));
        audit.apply_results(LeaderAckAuditReply { epoch: 1, statuses: vec![Present, Missing] });
        assert_eq!(
            (audit.present.len(), audit.missing.as_slice()),
            (2, &[fingerprint(0, 1)][..]),
            "what was missing turned up"
        );
    }

    #[test]
    fn an_audit_that_never_runs_evicts_the_oldest_batches() {
        let mut audit = AckAudit::new(TRACKED_MAX);
        let partition =
            PartitionId::new(kafkarium_protocol::ids::TopicId(uuid::Uuid::from_u128(1)), 0);
        let image = image_with(partition, 1);
        for first in 0..2 * TRACKED_MAX as i64 + 10 {
            audit.track_batch(partition, fingerprint(first * 10, 1), Acks::All, &image);
        }
        let partitions = &audit.partitions;
        assert!(partitions[&partition].len() <= 2 * TRACKED_MAX);
        assert_eq!(
            partitions[&partition].unchecked.back(),
            Some(&fingerprint((2 * TRACKED_MAX as i64 + 9) * 10, 1))
        );
    }

    #[test]
    fn a_load_evicts_no_batch_of_a_quiet_partition() {
        let mut audit = AckAudit::new(TRACKED_MAX);
        let [quiet, busy] = [1, 2].map(partition_of_topic);
        let mut image = image_with(quiet, 1);
        image.topics.extend(image_with(busy, 1).topics);

        for (id, count) in [(quiet, 20), (busy, 10 * TRACKED_MAX as i64)] {
            for number in 0..count {
                audit.track_batch(id, fingerprint(number * 10, 1), Acks::All, &image);
            }
        }
        audit.prune(&image);
        assert_eq!([quiet, busy].map(|id| audit.partitions[&id].len()), [20, TRACKED_MAX - 20]);
    }

    #[test]
    fn a_pass_ends_although_new_batches_keep_arriving() {
        let mut audit = AckAudit::new(TRACKED_MAX);
        let id = partition_of_topic(1);
        let image = image_with(id, 1);
        let mut pass = AckAuditPass::default();

        audit.track_batch(id, fingerprint(0, 1), Acks::All, &image);
        assert_eq!(audit.next_requests(&mut pass, &image).len(), 1);
        audit.track_batch(id, fingerprint(10, 1), Acks::All, &image);
        let reply = LeaderAckAuditReply { epoch: 0, statuses: vec![AckedBatchStatus::Present] };
        audit.apply_responses(&mut pass, vec![AckAuditResponse(vec![(id, reply)])]);

        assert!(audit.next_requests(&mut pass, &image).is_empty());
        assert!(audit.has_checked_epochs(&|_| Some(0)) && !audit.has_checked_epochs(&|_| Some(1)));
    }

    #[test]
    fn only_acknowledged_batches_are_tracked() {
        let mut written = AckAuditPendingBatches::default();
        let partition =
            PartitionId::new(kafkarium_protocol::ids::TopicId(uuid::Uuid::from_u128(1)), 0);
        for first in [0, 10, 20] {
            written.on_event(&appended(partition, first), &image_with(partition, 1));
        }
        assert_eq!(
            (written.remove(partition, 10), written.remove(partition, 10)),
            (Some(fingerprint(10, 7)), None)
        );
        assert_eq!(written.remove(partition, 0), Some(fingerprint(0, 7)));
    }

    #[test]
    fn deleted_partitions_are_dropped_even_if_no_check_has_seen_them() {
        let mut audit = AckAudit::new(TRACKED_MAX);
        for number in 1..=100 {
            let id = partition_of_topic(number);
            audit.track_batch(id, fingerprint(0, 1), Acks::All, &image_with(id, number));
            assert!(audit.partitions.len() <= 3);
        }
        audit.prune(&image_with(partition_of_topic(99), 99));
        assert!(
            audit.partitions.contains_key(&partition_of_topic(100)),
            "older metadata deletes nothing"
        );
        audit.prune(&image_with(partition_of_topic(101), 101));
        assert!(audit.partitions.is_empty());
    }

    #[test]
    fn pending_batches_of_deleted_partitions_are_dropped() {
        let mut written = AckAuditPendingBatches::default();
        for number in 1..=100 {
            let id = partition_of_topic(number);
            written.on_event(&appended(id, 0), &image_with(id, number));
            assert_eq!(written.partitions.len(), 1);
        }
    }

    #[test]
    fn in_a_compacted_log_only_another_epoch_or_the_log_end_proves_a_loss() {
        use AckedBatchStatus::{Compacted, Missing};
        let of_epoch_1 = [0, 10, 20, 30, 40]
            .map(|offset| BatchOffsetsAndChecksum { leader_epoch: 1, ..fingerprint(offset, 1) });
        let log = [batch_header(0, 2), BatchHeader { leader_epoch: 1, ..batch_header(20, 2) }];
        let epoch_at = |offset| [0, 0, 1, 2, 2].get(offset as usize / 10).copied();
        let statuses = find_batches(&of_epoch_1, 0..40, &mut 1_000_000, epoch_at, |_, visit| {
            log.iter().try_for_each(visit).is_continue()
        });
        assert_eq!(statuses, Some(vec![Missing, Compacted, Compacted, Missing, Missing]));
    }

    #[test]
    fn losses_beyond_the_limit_keep_their_count() {
        let mut audit = AckAudit::new(TRACKED_MAX);
        let id = partition_of_topic(1);
        let image = image_with(id, 1);
        let mut pass = AckAuditPass::default();
        for number in 0..3 * TRACKED_MAX as i32 {
            audit.track_batch(id, fingerprint(i64::from(number) * 10, 1), Acks::Leader, &image);
            // A new leader is checked for the earlier batches in the second round.
            for _ in 0..2 {
                audit.prune(&image);
                let statuses =
                    vec![AckedBatchStatus::Missing; audit.partitions[&id].unchecked.len()];
                let reply = LeaderAckAuditReply { epoch: number / 100, statuses };
                audit.apply_responses(&mut pass, vec![AckAuditResponse(vec![(id, reply)])]);
            }
        }
        assert!(audit.partitions[&id].len() <= TRACKED_MAX);
        let ledger = audit.report(&pass, &image).remove(0);
        assert_eq!((ledger.lost, ledger.losses[0].first_offset), (30 * TRACKED_MAX as u64, 0));
    }
}
