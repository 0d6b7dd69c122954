//! Sends dead letters to their original topics, or to another topic of the same cluster.
//!
//! Invariants: a record is sent once, even if earlier ones were skipped, because the group's commit
//! metadata has the ranges of sent offsets. A record without an original topic is counted, and not
//! sent.

use super::reader::PartitionReader;
use super::{
    CopyOrResendOutcome, DRAIN_TIMEOUT, LargestRecord, POLL_TIMEOUT, detailed_outcome_after_abort,
    find_largest_record, new_transfer_producer,
};
use crate::filtering::RecordSelector;
use kafkarium_admin::groups::topic_lock::MemberIdAndGeneration;
use kafkarium_client::consumer::{
    Consumer, ConsumerOptions, ConsumerRecord, EndOffsetRule, ReadGaps, StartOffset,
};
use kafkarium_client::dead_letter::{DeadLetterOrigin, ResentDeadLetterOffsets, is_error_header};
use kafkarium_client::member::OffsetAndEpoch;
use kafkarium_client::metadata::{TopicPartition, partition_for_key};
use kafkarium_client::producer::ProducerRecord;
use kafkarium_client::transaction::{
    TransactionOutcome, TransactionRecordsAndOffsets, TxnGroupOffsets,
};
use kafkarium_net::config::ConnectionConfig;
use kafkarium_net::topic_lock::GroupBackedTopicLock;
use kafkarium_net::{TcpClientDriver, wall_ms};
use kafkarium_schemas::cache::RegistryError;
use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Instant;

/// The maximum number of records in a transaction.
const TXN_RECORDS_MAX: usize = 1_000;
/// A transaction takes no more records once it has this many bytes. Each partition gets a single
/// batch, which has to fit into `max.message.bytes`.
const TXN_BYTES_MAX: usize = 512 << 10;
/// The maximum length of the commit metadata, in characters (`offset.metadata.max.bytes` is 4096).
const METADATA_CHARS_MAX: usize = 4_000;

/// The metadata that the group commits for each partition.
type CommitMetadata = BTreeMap<TopicPartition, String>;

/// The options of `resend`.
#[derive(Debug, Clone)]
pub struct DeadLetterResendOptions {
    /// How the cluster is reached.
    pub connection: ConnectionConfig,
    /// The topic of dead letters.
    pub from: String,
    /// The group whose committed offsets record which dead letters were sent.
    pub group: String,
    /// The transactional id of the producer.
    pub transactional_id: String,
    /// Selects the dead letters to send.
    pub selector: Arc<RecordSelector>,
    /// The target topic, in place of each record's original one.
    pub to: Option<String>,
    /// Whether the sent records keep the headers about the error.
    pub keeps_headers: bool,
    /// The most records that are sent.
    pub max_records: u64,
    /// Whether it only reports the records that it would send.
    pub is_dry_run: bool,
    /// How many partitions each topic of the cluster has.
    pub topics: BTreeMap<String, i32>,
}

/// A record that was sent.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ResentDeadLetter {
    /// The partition of the dead letter.
    pub from: TopicPartition,
    pub offset: i64,
    /// The partition to which it was sent.
    pub to: TopicPartition,
}

/// The progress in one partition of the dead letter topic.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct DeadLetterResendProgress {
    /// The offsets that were sent, or have no record.
    pub done: ResentDeadLetterOffsets,
    /// Whether the group had an offset when the resend began.
    pub has_commit: bool,
    /// The resend stops before this offset.
    pub end: i64,
}

/// The results so far.
#[derive(Debug, Clone, Default)]
pub struct DeadLetterResendStats {
    /// Records that were sent.
    pub sent: u64,
    /// Records that were compared with the filter, without those that an earlier run has sent.
    pub checked: u64,
    /// Records without an original topic in their headers, or whose topic no longer exists: a
    /// message about the first one, and their number.
    pub without_origin: Option<(String, u64)>,
    /// The dead letters that were deleted before they were read.
    pub gaps: ReadGaps,
}

/// The state of a running resend.
struct DeadLetterResender<'a> {
    config: &'a DeadLetterResendOptions,
    partitions: BTreeMap<TopicPartition, DeadLetterResendProgress>,
    /// The next offset to check in each partition.
    checked_to: BTreeMap<TopicPartition, i64>,

    /// Dead letters that were fetched, and not checked yet.
    waiting: VecDeque<ConsumerRecord>,

    /// The records of the open transaction.
    in_flight: Vec<ResentDeadLetter>,
    /// The state of the partitions once the transaction is committed.
    uncommitted: BTreeMap<TopicPartition, DeadLetterResendProgress>,
    stats: DeadLetterResendStats,
    round_robin: i32,
}

/// A reader of the committed dead letters in some partitions, after those that are all sent.
fn open_reader(
    connection: &ConnectionConfig,
    partitions: &BTreeMap<TopicPartition, DeadLetterResendProgress>,
) -> PartitionReader {
    let options = ConsumerOptions {
        read_committed: true,
        end_rule: EndOffsetRule::Listed,
        reports_gaps: true,
        ..ConsumerOptions::default()
    };
    let mut source = PartitionReader::new(options, connection.clone());
    for (partition, progress) in partitions {
        if progress.done.before < progress.end {
            let consumer = source.consumer();
            consumer.set_listed_end(partition.clone(), progress.end);
            consumer.assign(partition.clone(), StartOffset::Offset(progress.done.before), -1);
        }
    }
    source
}

/// The first dead letter that is older than a time, in milliseconds since 1970, in a partition
/// without a committed offset. It reads the records, because their timestamps have no order.
///
/// # Errors
/// If they cannot be read, or `is_ending` becomes true.
pub async fn find_untracked_before(
    connection: &ConnectionConfig,
    partitions: &BTreeMap<TopicPartition, DeadLetterResendProgress>,
    before_ms: i64,
    is_ending: &AtomicBool,
) -> Result<Option<ConsumerRecord>, String> {
    let mut untracked = partitions.clone();
    untracked.retain(|_, progress| !progress.has_commit);

    let mut source = open_reader(connection, &untracked);
    while source.consumer().positions().next().is_some() && !source.consumer().is_at_end() {
        if is_ending.load(Ordering::Acquire) {
            return Err("interrupted before any record was sent".to_owned());
        }
        source.step().await.map_err(|failure| failure.to_text())?;
        let mut records = source.consumer().take_records().into_iter();
        if let Some(old) = records.find(|read| read.record.timestamp < before_ms) {
            return Ok(Some(old));
        }
    }
    Ok(None)
}

/// Sends dead letters until all are checked, an error occurs, or `is_ending` becomes true. A
/// transaction commits only while `lock` is held; a dry run needs none. `on_sent` gets each record
/// after its commit, and returns false to stop.
pub async fn run_resend(
    config: &DeadLetterResendOptions,
    lock: Option<&GroupBackedTopicLock>,
    partitions: BTreeMap<TopicPartition, DeadLetterResendProgress>,
    stats: &mut DeadLetterResendStats,
    is_ending: &AtomicBool,
    on_sent: &mut dyn FnMut(&ResentDeadLetter) -> bool,
) -> CopyOrResendOutcome {
    let mut source = open_reader(&config.connection, &partitions);
    let mut target = TcpClientDriver::from_config(
        new_transfer_producer(&config.transactional_id),
        config.connection.clone(),
    );

    let mut resender = DeadLetterResender::new(config, partitions, std::mem::take(stats));
    let mut started_at = Instant::now();
    let mut interrupted_at = None;
    let mut largest: LargestRecord = None;
    let end = loop {
        let is_busy = target.client.has_transaction();
        // After an interruption, the open transaction gets some time to commit.
        if is_ending.load(Ordering::Acquire)
            && interrupted_at.get_or_insert_with(Instant::now).elapsed() > DRAIN_TIMEOUT
        {
            break CopyOrResendOutcome::Interrupted;
        }

        if !is_busy {
            if interrupted_at.is_some() {
                break CopyOrResendOutcome::Interrupted;
            }
            let membership = lock.map(GroupBackedTopicLock::member_generation).unwrap_or_default();
            match resender.build_next_transaction(&membership) {
                Ok(Some((transaction, metadata))) if !config.is_dry_run => {
                    started_at = Instant::now();
                    largest = find_largest_record(&transaction.records);
                    target.client.begin(transaction);
                    target.client.set_commit_metadata(metadata);
                    continue;
                }
                // A dry run treats the transaction as committed at once.
                Ok(Some(_)) => {
                    if !resender.on_committed(on_sent) {
                        break CopyOrResendOutcome::Interrupted;
                    }
                    continue;
                }
                Ok(None) if resender.is_done(source.consumer()) => break CopyOrResendOutcome::Done,
                Ok(None) => {}
                Err(reason) => break CopyOrResendOutcome::Failed(reason),
            }
        }

        // The consumer reads at most ten transactions ahead.
        let has_capacity = resender.waiting.len() < 10 * TXN_RECORDS_MAX;
        tokio::select! {
            result = source.step(), if has_capacity => match result {
                Ok(gaps) => resender.stats.gaps.extend(gaps),
                Err(failure) => break CopyOrResendOutcome::Failed(failure.to_text()),
            },
            () = target.step(POLL_TIMEOUT), if is_busy => {}
            else => tokio::task::yield_now().await,
        }
        resender.waiting.extend(source.consumer().take_records());
        if let Some(error) = target.other_cluster_error() {
            break CopyOrResendOutcome::Failed(error.to_string());
        }

        match target.client.take_outcome() {
            None => {}
            Some(TransactionOutcome::Committed(_)) if resender.on_committed(on_sent) => {}
            Some(TransactionOutcome::Committed(_)) => break CopyOrResendOutcome::Interrupted,
            Some(TransactionOutcome::Aborted) => {
                break detailed_outcome_after_abort(
                    target.client.last_abort_reason(),
                    started_at.elapsed(),
                    &largest,
                );
            }
            Some(TransactionOutcome::Unknown(error)) => {
                break CopyOrResendOutcome::Aborted(error.to_string());
            }
        }
    };

    *stats = resender.stats;
    end
}

impl<'a> DeadLetterResender<'a> {
    fn new(
        config: &'a DeadLetterResendOptions,
        partitions: BTreeMap<TopicPartition, DeadLetterResendProgress>,
        stats: DeadLetterResendStats,
    ) -> DeadLetterResender<'a> {
        let checked_to = partitions
            .iter()
            .map(|(partition, progress)| (partition.clone(), progress.done.before))
            .collect();
        DeadLetterResender {
            config,
            partitions,
            checked_to,
            waiting: VecDeque::new(),
            in_flight: Vec::new(),
            uncommitted: BTreeMap::new(),
            stats,
            round_robin: 0,
        }
    }

    /// Whether the limit of records is reached, or every partition was checked to its end.
    fn is_done(&self, consumer: &Consumer) -> bool {
        if self.stats.sent >= self.config.max_records {
            return true;
        }
        self.waiting.is_empty() && (consumer.is_at_end() || consumer.positions().next().is_none())
    }

    /// The next transaction, and the metadata to commit with it. `None` if there is nothing to
    /// send.
    fn build_next_transaction(
        &mut self,
        membership: &MemberIdAndGeneration,
    ) -> Result<Option<(TransactionRecordsAndOffsets, CommitMetadata)>, String> {
        let mut records = Vec::new();
        let mut bytes = 0;
        self.uncommitted = BTreeMap::new();
        let left = usize::try_from(self.config.max_records - self.stats.sent).unwrap_or(usize::MAX);
        while records.len() < left.min(TXN_RECORDS_MAX) && bytes < TXN_BYTES_MAX {
            let Some(read) = self.waiting.pop_front() else { break };
            let record = self.record_to_resend(&read).map_err(|error| error.to_string())?;
            let Some(record) = record else { continue };
            let size = |field: &Option<bytes::Bytes>| field.as_ref().map_or(0, bytes::Bytes::len);
            bytes += size(&record.key) + size(&record.value);
            records.push(record);
        }
        if records.is_empty() {
            return Ok(None);
        }
        // The committed offset is that of the first dead letter that was not sent, and the metadata
        // has the ranges after it.
        let mut positions = BTreeMap::new();
        let mut metadata = CommitMetadata::new();
        for (partition, progress) in &self.uncommitted {
            let ranges = progress.done.to_metadata();
            if ranges.len() > METADATA_CHARS_MAX {
                return Err(format!(
                    "{partition}: the sent records have too many gaps between them to store in a commit; \
                     also send the records before offset {}",
                    progress.done.before + 1
                ));
            }
            positions.insert(
                partition.clone(),
                OffsetAndEpoch { offset: progress.done.before, leader_epoch: -1 },
            );
            metadata.insert(partition.clone(), ranges);
        }

        let offsets = TxnGroupOffsets {
            group: self.config.group.clone(),
            member_id: membership.member_id.clone(),
            instance_id: None,
            generation: membership.generation,
            positions,
        };
        Ok(Some((
            TransactionRecordsAndOffsets { records, offsets: Some(offsets), commits: true },
            metadata,
        )))
    }

    /// Checks a dead letter, and returns the record to send if it matches the filter and was not
    /// sent before. Updates the progress of its partition. Fails if the filter lacks a schema.
    fn record_to_resend(
        &mut self,
        read: &ConsumerRecord,
    ) -> Result<Option<ProducerRecord>, RegistryError> {
        let at = &read.partition;
        let offset = read.record.offset;
        let mut progress = match self.uncommitted.get(at).or(self.partitions.get(at)) {
            Some(progress) if offset < progress.end => progress.clone(),
            _ => return Ok(None),
        };

        // The offsets since the previous record are markers or were compacted, so they count as
        // done.
        let checked_to = self.checked_to.insert(at.clone(), offset + 1).unwrap_or(offset);
        progress.done.add_range(checked_to, offset);

        let is_sent = progress.done.contains(offset);
        self.stats.checked += u64::from(!is_sent);
        let is_selected = !is_sent && self.config.selector.matches(read)?;
        let record = if is_selected { self.build_resent_record(read) } else { None };

        // Only a partition with a sent record is part of the next commit.
        if let Some(record) = &record {
            progress.done.add_range(offset, offset + 1);
            let to = TopicPartition::new(
                &record.topic,
                record.partition.expect("a partition was chosen"),
            );
            self.in_flight.push(ResentDeadLetter { from: at.clone(), offset, to });
            self.uncommitted.insert(at.clone(), progress);
        } else if let Some(known) = self.uncommitted.get_mut(at).or(self.partitions.get_mut(at)) {
            *known = progress;
        }
        Ok(record)
    }

    /// The record to write for a dead letter. `None` if its original topic is unknown or does not
    /// exist, which is counted.
    fn build_resent_record(&mut self, read: &ConsumerRecord) -> Option<ProducerRecord> {
        let origin = match &self.config.to {
            Some(topic) => Some(DeadLetterOrigin { topic: topic.clone(), partition: None }),
            None => DeadLetterOrigin::from_record(&read.record),
        };
        let known =
            origin.as_ref().and_then(|origin| self.config.topics.get(&origin.topic).copied());
        let (Some(DeadLetterOrigin { topic, partition }), Some(partition_count)) =
            (origin.clone(), known)
        else {
            let location = format!("{} at {}", read.partition, read.record.offset);
            let reason = match origin {
                Some(origin) => {
                    format!("{location} came from {}, which does not exist", origin.topic)
                }
                None => format!("{location} has no header with its original topic"),
            };
            self.stats.without_origin.get_or_insert((reason, 0)).1 += 1;
            return None;
        };

        // The record returns to its original partition if that exists, and else goes where a
        // producer would send it.
        let record = &read.record;
        let chosen = match (partition.filter(|partition| *partition < partition_count), &record.key)
        {
            (Some(partition), _) => partition,
            (None, Some(key)) => partition_for_key(key, partition_count),
            (None, None) => {
                self.round_robin = (self.round_robin + 1) % partition_count.max(1);
                self.round_robin
            }
        };
        let headers = record
            .headers
            .iter()
            .filter(|(name, _)| self.config.keeps_headers || !is_error_header(name));
        Some(ProducerRecord {
            topic,
            partition: Some(chosen),
            key: record.key.clone(),
            value: record.value.clone(),
            headers: headers.cloned().collect(),
            timestamp_ms: wall_ms(),
        })
    }

    /// Handles a committed transaction. False if `on_sent` returns false.
    fn on_committed(&mut self, on_sent: &mut dyn FnMut(&ResentDeadLetter) -> bool) -> bool {
        self.partitions.append(&mut self.uncommitted);
        let sent = std::mem::take(&mut self.in_flight);
        self.stats.sent += sent.len() as u64;
        sent.iter().all(on_sent)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use bytes::Bytes;
    use kafkarium_protocol::records::Record;

    fn config(max_records: u64) -> DeadLetterResendOptions {
        DeadLetterResendOptions {
            connection: ConnectionConfig::from_addresses(Vec::new(), "test"),
            from: "dead".to_owned(),
            group: "back".to_owned(),
            transactional_id: "back".to_owned(),
            selector: Arc::default(),
            to: None,
            keeps_headers: false,
            max_records,
            is_dry_run: false,
            topics: [("orders".to_owned(), 4)].into(),
        }
    }

    fn read(offset: i64, topic: &str) -> ConsumerRecord {
        let header =
            |name: &str, value: &str| (name.to_owned(), Some(Bytes::from(value.to_owned())));
        let headers = vec![
            header("source", "web"),
            header("__connect.errors.topic", topic),
            header("__connect.errors.partition", "2"),
        ];
        let record = Record {
            offset,
            value: Some(Bytes::from(offset.to_string())),
            headers,
            ..Record::default()
        };
        ConsumerRecord { partition: TopicPartition::new("dead", 0), record, leader_epoch: 0 }
    }

    #[test]
    fn a_record_goes_back_once_and_what_was_left_out_can_follow() {
        let mut config = config(u64::MAX);
        let filter = kafkarium_command::record_filter::parse_record_filter(
            "value = 3 or value = 6",
            0,
            &Default::default(),
        )
        .expect("a condition");
        config.selector = Arc::new(RecordSelector::new(filter, None));
        let at = TopicPartition::new("dead", 0);
        let partitions: BTreeMap<_, _> = [(
            at.clone(),
            DeadLetterResendProgress {
                done: ResentDeadLetterOffsets::default(),
                has_commit: false,
                end: 9,
            },
        )]
        .into();
        let mut resender =
            DeadLetterResender::new(&config, partitions, DeadLetterResendStats::default());
        // 4 and 5 are markers.
        resender.waiting.extend([1, 2, 3, 6, 7].map(|offset| read(offset, "orders")));
        let (transaction, metadata) = resender
            .build_next_transaction(&MemberIdAndGeneration::default())
            .expect("possible")
            .expect("something");
        assert_eq!(transaction.records.len(), 2);
        let first = &transaction.records[0];
        assert_eq!((first.topic.as_str(), first.partition), ("orders", Some(2)));
        assert_eq!(
            first.headers.iter().map(|(name, _)| name.as_str()).collect::<Vec<_>>(),
            ["source"]
        );
        let offset = transaction.offsets.expect("offsets").positions[&at].offset;
        assert_eq!(offset, 1, "the first that was left out");
        assert!(resender.on_committed(&mut |_| true));

        let done = ResentDeadLetterOffsets::new(offset, &metadata[&at]).expect("it is read back");
        config.selector = Arc::default();
        let mut resender = DeadLetterResender::new(
            &config,
            [(at.clone(), DeadLetterResendProgress { done, has_commit: false, end: 9 })].into(),
            DeadLetterResendStats::default(),
        );
        resender.waiting.extend([1, 2, 3, 6, 7, 8].map(|offset| read(offset, "orders")));
        let (transaction, metadata) = resender
            .build_next_transaction(&MemberIdAndGeneration::default())
            .expect("possible")
            .expect("something");
        let values = transaction.records.iter().filter_map(|record| record.value.clone());
        assert_eq!(values.collect::<Vec<_>>(), ["1", "2", "7", "8"]);
        assert_eq!(
            (transaction.offsets.expect("offsets").positions[&at].offset, metadata[&at].as_str()),
            (9, "")
        );
    }

    #[test]
    fn a_record_without_origin_is_not_resent() {
        let config = config(1);
        let partitions = [(
            TopicPartition::new("dead", 0),
            DeadLetterResendProgress {
                done: ResentDeadLetterOffsets::default(),
                has_commit: false,
                end: 9,
            },
        )]
        .into();
        let mut resender =
            DeadLetterResender::new(&config, partitions, DeadLetterResendStats::default());
        resender.waiting.extend([
            read(0, "gone"),
            read(1, ""),
            read(2, "orders"),
            read(3, "orders"),
        ]);
        let (transaction, _) = resender
            .build_next_transaction(&MemberIdAndGeneration::default())
            .expect("possible")
            .expect("something");
        assert_eq!(transaction.records.len(), 1, "no more were wanted");
        resender.on_committed(&mut |_| true);
        assert_eq!(
            resender.stats.without_origin,
            Some(("dead-0 at 0 came from gone, which does not exist".to_owned(), 2))
        );
        assert_eq!(
            resender.build_next_transaction(&MemberIdAndGeneration::default()).expect("possible"),
            None
        );
    }
}
