//! Completes a pass of the audit for a condition. It decides the batches for which no leader has
//! answered, by the offsets and leader epochs of the logs: all logs that have an epoch are the same
//! up to its end (KIP-101). That needs no scan, and no running broker.
//!
//! A batch is lost if the log of the leader that the metadata names lacks it, whether or not that
//! broker knows that it leads. Without a running leader, it is lost if no replica's disk has it.
//!
//! Invariant: these results hold for one check only, so they change only a copy of the audit.

use super::{
    AckAudit, AckAuditPass, AckedBatchStatus, BatchOffsetsAndChecksum, CompactedTopics, KnownGaps,
    LeaderAckAuditReply, PartitionAckAudit,
};
use kafkarium_base::config::ClusterConfig;
use kafkarium_command::predicate::{Count, LossScope, RecordMetric};
use kafkarium_engine::controller::image::MetadataImage;
use kafkarium_engine::io::LogReader;
use kafkarium_engine::log::StoredLog;
use kafkarium_observer::accounts::AccountReader;
use kafkarium_protocol::ids::{BrokerId, PartitionId};
use kafkarium_view::LedgerView;
use kafkarium_view::accounts::{ConnectionLoss, LoadAccounts};
use kafkarium_view::cluster_api::TopicLedger;
use kafkarium_view::ledger::{LedgerReport, LossEvidence, OwnLosses};
use std::collections::{BTreeMap, BTreeSet};

/// Why a count of records is a lower bound.
const UNREADABLE_DISK: &str = "a disk cannot be read";
const OLD_BATCHES_DROPPED: &str = "the audit has only the newest batches";
const EARLIER_RECORDS_LOST: &str = "records from before this start of the program are missing";

/// The first offsets of the batches that a fault has damaged, on any replica. A broker finds such
/// damage only when it reads the batch.
pub type CorruptedBatches = BTreeSet<(PartitionId, i64)>;

/// The logs on the disk of one broker.
#[derive(Debug, Clone, Default)]
pub struct DiskLogs {
    logs: BTreeMap<PartitionId, StoredLog>,
    unreadable: CorruptedBatches,
    is_serving: bool,
}

impl DiskLogs {
    /// The logs of an undamaged disk whose broker is down.
    pub fn new(logs: impl IntoIterator<Item = StoredLog>) -> DiskLogs {
        let logs = logs.into_iter().map(|log| (log.partition, log)).collect();
        DiskLogs { logs, ..DiskLogs::default() }
    }

    /// Reads the logs of a store, and of their batches only the `corrupted` ones. `is_serving`:
    /// its broker has finished its start, so it is a running leader where the metadata names it.
    pub fn read(store: &dyn LogReader, corrupted: &CorruptedBatches, is_serving: bool) -> DiskLogs {
        let disk = DiskLogs::new(StoredLog::read_all(store));
        let is_unreadable = |(id, offset): &(PartitionId, i64)| {
            disk.logs.get(id).is_some_and(|log| store.read(log.log, *offset, 1).is_err())
        };
        let unreadable = corrupted.iter().copied().filter(is_unreadable).collect();
        DiskLogs { unreadable, is_serving, ..disk }
    }

    /// The end offset of its log of a partition; 0 without one.
    pub(super) fn end_offset(&self, id: PartitionId) -> i64 {
        self.logs.get(&id).map_or(0, |log| log.end_offset)
    }

    /// The result for a batch; `None` if the disk has it, but damaged.
    fn status_of(
        &self,
        id: PartitionId,
        batch: BatchOffsetsAndChecksum,
        is_compacted: bool,
    ) -> Option<AckedBatchStatus> {
        let Some(log) = self.logs.get(&id) else { return Some(AckedBatchStatus::Missing) };
        if batch.base_offset < log.start_offset {
            return Some(AckedBatchStatus::Expired);
        }
        if batch.last_offset() >= log.end_offset {
            return Some(AckedBatchStatus::Missing);
        }

        let epoch = log.epochs.iter().rfind(|(_, start)| *start <= batch.base_offset);
        if epoch.is_some_and(|(epoch, _)| *epoch == batch.leader_epoch) {
            let is_damaged = self.unreadable.contains(&(id, batch.base_offset));
            return (!is_damaged).then_some(AckedBatchStatus::Present);
        }

        // A replica that has fetched a compacted log counts a gap to a neighbouring epoch.
        let has_reached_epoch =
            log.epochs.last().is_some_and(|(newest, _)| *newest >= batch.leader_epoch);
        Some(if is_compacted && has_reached_epoch {
            AckedBatchStatus::Compacted
        } else {
            AckedBatchStatus::Missing
        })
    }
}

/// The disks of the replicas of one partition.
struct ReplicaDisks<'a> {
    id: PartitionId,
    leader_epoch: i32,
    /// The offset below which compaction may have removed batches.
    compacted_end: i64,
    running_leader: Option<&'a DiskLogs>,
    /// `None` for a disk that cannot be read.
    all: Vec<Option<&'a DiskLogs>>,
}

impl ReplicaDisks<'_> {
    fn status_of(&self, batch: BatchOffsetsAndChecksum) -> AckedBatchStatus {
        // The metadata does not name the leader that has written it.
        if batch.leader_epoch > self.leader_epoch {
            return AckedBatchStatus::Present;
        }

        // A leader that finds a damaged batch hands the partition over.
        let is_compacted = batch.base_offset < self.compacted_end;
        let status_on = |disk: &DiskLogs| disk.status_of(self.id, batch, is_compacted);
        if let Some(status) = self.running_leader.and_then(status_on) {
            return status;
        }

        let mut statuses = self.all.iter().flatten().filter_map(|disk| status_on(disk));
        match statuses.find(|status| *status != AckedBatchStatus::Missing) {
            Some(status) => status,
            None if self.all.iter().any(Option::is_none) => AckedBatchStatus::Unchecked,
            None => AckedBatchStatus::Missing,
        }
    }
}

impl PartitionAckAudit {
    /// Decides all batches again, by these disks.
    fn decide_by_disks(
        &mut self,
        disks: &ReplicaDisks,
        gaps: &KnownGaps,
        has_leader_responded: bool,
    ) {
        self.recheck_all();

        // Only another leader can bring a lost batch back, and not one that damage has removed.
        let has_new_leader = disks.running_leader.is_some() && !has_leader_responded;
        let status_of = |batch: &BatchOffsetsAndChecksum| {
            let stays_lost = self.missing_before.contains(batch)
                && (!has_new_leader || gaps.is_damaged(disks.id, batch.base_offset));
            if stays_lost { AckedBatchStatus::Missing } else { disks.status_of(*batch) }
        };

        let statuses = self.unchecked.iter().map(status_of).collect();
        self.apply_results(LeaderAckAuditReply { epoch: self.epoch, statuses });
    }
}

/// The result of a check of all acknowledged records.
#[derive(Debug, Clone, Default)]
pub struct CheckedLosses {
    pub topics: Vec<TopicLedger>,
    /// What [`EarlierRecords`](super::EarlierRecords) has found. Only a live host has such records.
    pub topics_lacking_earlier_records: BTreeSet<String>,
    by_connection: Vec<ConnectionLoss>,
    /// `None` if no producer of this program has an acknowledged record.
    own: Option<OwnLosses>,
    /// The topics with records that only a disk which cannot be read may have.
    unreadable_topics: BTreeSet<String>,
    own_unknown: OwnLosses,
    /// A loss reaches back to batches that the audit no longer has.
    has_older_losses: bool,
    /// Every acknowledged batch was found present or missing.
    is_exhaustive: bool,
}

impl CheckedLosses {
    /// The number of lost records. The `ledger` may know of losses that the audit has missed.
    pub fn count(&self, scope: LossScope, ledger: Option<&LedgerReport>) -> Count {
        let (audited, has_unknown) = match scope {
            LossScope::All => (
                self.topics.iter().map(|topic| topic.lost).reduce(u64::saturating_add),
                !self.unreadable_topics.is_empty(),
            ),
            LossScope::Acks(acks) => {
                (self.own.map(|own| own.with_acks(acks)), self.own_unknown.with_acks(acks) > 0)
            }
            LossScope::Topic(name) => (
                self.topics.iter().find(|topic| topic.topic == name).map(|topic| topic.lost),
                self.unreadable_topics.contains(name),
            ),
        };
        let in_ledger = ledger.and_then(|ledger| ledger.lost_in(scope));
        let is_audit_conclusive = self.is_exhaustive && !has_unknown;
        let lost = LossEvidence { in_ledger, audited, is_audit_conclusive }.lost();

        let lacks_earlier_records = match scope {
            LossScope::All => !self.topics_lacking_earlier_records.is_empty(),
            LossScope::Topic(name) => self.topics_lacking_earlier_records.contains(name),
            // It counts the producers of this start.
            LossScope::Acks(_) => false,
        };
        if lacks_earlier_records {
            return Count::AtLeast(lost.unwrap_or(0), EARLIER_RECORDS_LOST.into());
        }

        let lacks_old_losses = self.has_older_losses && audited > in_ledger.or(Some(0));
        RecordMetric::Lost(scope)
            .to_count(lost)
            .at_least_if(has_unknown.then_some(UNREADABLE_DISK))
            .at_least_if(lacks_old_losses.then_some(OLD_BATCHES_DROPPED))
    }

    /// The number of lost records of one producer. `accounts` knows whose connections they had.
    pub fn count_by(&self, name: &str, accounts: AccountReader) -> Count {
        let load = accounts.loads.get(name);
        let in_ledger = load.map(|load| load.losses.iter().map(|loss| loss.records).sum());

        // This check replaces the cached one, and has also decided the partitions without a leader.
        let total = self.topics.iter().map(|topic| topic.lost).sum();
        let report = LedgerReport {
            counts: LedgerView { lost: total, ..LedgerView::default() },
            lost_by_connection: self.by_connection.clone(),
            ..LedgerReport::default()
        };
        let no_loads = LoadAccounts::new();
        let brokers = AccountReader {
            loads: &no_loads,
            audit: Some(&report),
            loss_doubt: None,
            has_leader: Box::new(|_| true),
            ..accounts
        };
        let account = if self.topics.is_empty() { None } else { brokers.account(name) };
        let Some(account) = account else {
            return RecordMetric::LostBy(name).to_count(in_ledger);
        };

        let has_unknown = !account.topics.is_disjoint(&self.unreadable_topics);
        let is_attributed = matches!(account.lost, Count::Exact(_));
        let is_audit_conclusive = self.is_exhaustive && !has_unknown && is_attributed;
        let audited = account.lost.least();
        let lost = LossEvidence { in_ledger, audited, is_audit_conclusive }.lost();
        if let (Some(lost), Count::AtLeast(_, reason)) = (lost, account.lost) {
            return Count::AtLeast(lost, reason);
        }

        // The batches that the audit has dropped may be of any producer of their topic.
        let has_topic_with_loss =
            self.topics.iter().any(|one| one.lost > 0 && account.topics.contains(&one.topic));
        let lacks_old_losses = self.has_older_losses && has_topic_with_loss;
        RecordMetric::LostBy(name)
            .to_count(lost)
            .at_least_if(has_unknown.then_some(UNREADABLE_DISK))
            .at_least_if(lacks_old_losses.then_some(OLD_BATCHES_DROPPED))
    }
}

impl AckAudit {
    /// The partitions that a pass has not decided, or whose headers may hide damage.
    fn undecided_partitions(
        &self,
        pass: &AckAuditPass,
        corrupted: &CorruptedBatches,
    ) -> Vec<PartitionId> {
        let is_undecided = |id: &PartitionId| {
            let mut damage = corrupted.range((*id, i64::MIN)..=(*id, i64::MAX));
            !pass.finished.contains(id) || damage.next().is_some()
        };
        self.partitions.keys().copied().filter(is_undecided).collect()
    }

    /// The result of a pass that needs no disk; `None` if [`AckAudit::check_disks`] has to follow.
    pub fn complete_result(
        &self,
        pass: &AckAuditPass,
        image: &MetadataImage,
        corrupted: &CorruptedBatches,
    ) -> Option<CheckedLosses> {
        self.undecided_partitions(pass, corrupted).is_empty().then(|| self.summarize(pass, image))
    }

    /// Decides what a pass has left open. `read_disk` is called once for each broker that is
    /// needed, and returns `None` if its disk cannot be read.
    pub fn check_disks(
        mut self,
        mut pass: AckAuditPass,
        (image, config): (&MetadataImage, &ClusterConfig),
        corrupted: &CorruptedBatches,
        mut read_disk: impl FnMut(BrokerId) -> Option<DiskLogs>,
    ) -> CheckedLosses {
        let mut disks: BTreeMap<BrokerId, Option<DiskLogs>> = BTreeMap::new();
        let mut compacted = CompactedTopics::new(image, config);
        let mut unreadable_topics = BTreeSet::new();
        let mut own_unknown = OwnLosses::default();

        for id in self.undecided_partitions(&pass, corrupted) {
            let has_leader_responded = !pass.responded.insert(id);
            let (Some(state), Some(audit)) = (image.partition(id), self.partitions.get_mut(&id))
            else {
                continue;
            };

            for broker in &state.replicas {
                disks.entry(*broker).or_insert_with(|| read_disk(*broker));
            }
            let disk_of = |broker: &BrokerId| disks.get(broker)?.as_ref();
            let replicas = ReplicaDisks {
                id,
                leader_epoch: state.leader_epoch,
                compacted_end: if compacted.contains(id.topic) {
                    i64::MAX
                } else {
                    self.gaps.cleaned_end(id)
                },
                running_leader: state.leader.as_ref().and_then(disk_of).filter(|of| of.is_serving),
                all: state.replicas.iter().map(disk_of).collect(),
            };
            audit.decide_by_disks(&replicas, &self.gaps, has_leader_responded);

            if !audit.unchecked.is_empty() {
                unreadable_topics.insert(image.topics[&id.topic].name.clone());
            }
            audit.unchecked.iter().for_each(|batch| batch.add_to(&mut own_unknown));
        }
        CheckedLosses { unreadable_topics, own_unknown, ..self.summarize(&pass, image) }
    }

    fn summarize(&self, pass: &AckAuditPass, image: &MetadataImage) -> CheckedLosses {
        let has_older_losses = |audit: &PartitionAckAudit| {
            let is_oldest = |batch: &BatchOffsetsAndChecksum| {
                audit.evicted_end.is_some_and(|end| batch.base_offset <= end)
            };
            audit.missing.iter().any(is_oldest)
        };

        CheckedLosses {
            topics: self.report(pass, image),
            by_connection: self.lost_by_connection(image),
            own: self.own_losses(pass),
            has_older_losses: self.partitions.values().any(has_older_losses),
            is_exhaustive: !self.has_missed_acks
                && self.partitions.values().all(|audit| !audit.has_undecided_batches),
            ..CheckedLosses::default()
        }
    }
}

#[cfg(test)]
mod tests {
    use super::super::tests::{fingerprint, image_with, partition_of_topic};
    use super::*;
    use kafkarium_base::config::Timing;
    use kafkarium_command::Acks;
    use kafkarium_protocol::ids::LogId;
    use std::sync::Arc;

    /// A disk whose log ends at `end_offset`.
    fn disk(end_offset: i64, epochs: &[(i32, i64)], is_serving: bool) -> Option<DiskLogs> {
        let partition = partition_of_topic(1);
        let log = StoredLog {
            log: LogId(1),
            partition,
            start_offset: 0,
            end_offset,
            epochs: epochs.into(),
        };
        Some(DiskLogs { is_serving, ..DiskLogs::new([log]) })
    }

    /// The lost ones of 30 records of epoch 0 on brokers 1 and 2, and whether that is exact. The
    /// metadata names 1 as the leader.
    fn lost(disks: [Option<DiskLogs>; 2]) -> (u64, bool) {
        let id = partition_of_topic(1);
        let mut image = image_with(id, 1);
        let topic = Arc::make_mut(image.topics.get_mut(&id.topic).expect("a topic"));
        let state = Arc::make_mut(topic.partitions.get_mut(&0).expect("a partition"));
        state.replicas.push(BrokerId(2));

        let mut audit = AckAudit::new(100);
        for offset in [0, 10, 20] {
            audit.track_batch(id, fingerprint(offset, 1), Acks::Leader, &image);
        }
        let config = ClusterConfig::for_timing(Timing::Kafka, "", 1);
        let read_disk = |broker: BrokerId| disks[broker.0 as usize - 1].clone();
        let losses = audit.check_disks(
            AckAuditPass::default(),
            (&image, &config),
            &CorruptedBatches::new(),
            read_disk,
        );

        let count = losses.count(LossScope::All, None);
        let topic = &image.topics[&id.topic].name;
        assert_eq!(losses.count(LossScope::Topic(topic), None), count);
        assert_eq!(losses.count(LossScope::Topic("other"), None).least(), None);
        (count.least().expect("records were acknowledged"), matches!(count, Count::Exact(_)))
    }

    #[test]
    fn a_running_leader_decides_alone() {
        let whole = disk(30, &[(0, 0)], false);
        assert_eq!(lost([disk(30, &[(0, 0)], true), None]), (0, true));
        assert_eq!(lost([disk(20, &[(0, 0)], true), whole.clone()]), (10, true));
        assert_eq!(lost([disk(40, &[(0, 0), (1, 10)], true), whole]), (20, true));
    }

    #[test]
    fn without_a_running_leader_any_disk_counts() {
        let wiped = Some(DiskLogs::default());
        assert_eq!(lost([wiped.clone(), disk(30, &[(0, 0)], true)]), (0, true));
        assert_eq!(lost([disk(10, &[(0, 0)], false), disk(20, &[(0, 0)], false)]), (10, true));
        assert_eq!(lost([wiped.clone(), wiped]), (30, true));
    }

    #[test]
    fn an_unreadable_disk_matters_only_for_batches_that_no_other_has() {
        assert_eq!(lost([None, disk(30, &[(0, 0)], false)]), (0, true));
        assert_eq!(lost([None, disk(20, &[(0, 0)], false)]), (0, false));
    }

    #[test]
    fn a_damaged_batch_is_lost_unless_another_replica_has_it() {
        let unreadable = CorruptedBatches::from([(partition_of_topic(1), 10)]);
        let damaged = disk(30, &[(0, 0)], true).map(|disk| DiskLogs { unreadable, ..disk });
        assert_eq!(lost([damaged.clone(), disk(30, &[(0, 0)], true)]), (0, true));
        assert_eq!(lost([damaged, disk(10, &[(0, 0)], true)]), (10, true));
    }
}
