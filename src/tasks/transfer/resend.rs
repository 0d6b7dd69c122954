//! Sends dead letters to their original topics, or to another topic of the same cluster.
//!
//! Invariants: a record is sent once, also if earlier ones were skipped: the group remembers
//! ranges. A record without an original topic stays, and is counted.

use super::{
    CopyOrResendOutcome, DRAIN_TIMEOUT, LargestRecord, POLL_TIMEOUT, detailed_outcome_after_abort,
    find_largest_record, new_transfer_producer,
};
use kafkarium_admin::groups::topic_lock::MemberIdAndGeneration;
use kafkarium_client::ConsumerError;
use kafkarium_client::consumer::{Consumer, ConsumerOptions, ConsumerRecord, StartOffset};
use kafkarium_client::dead_letter::{DeadLetterOrigin, ResentDeadLetterOffsets, is_error_header};
use kafkarium_client::member::OffsetAndEpoch;
use kafkarium_client::metadata::{TopicPartition, partition_for_key};
use kafkarium_client::producer::ProducerRecord;
use kafkarium_client::transaction::{
    TransactionOutcome, TransactionRecordsAndOffsets, TxnGroupOffsets,
};
use kafkarium_command::record_filter::RecordFilter;
use kafkarium_net::config::ConnectionConfig;
use kafkarium_net::topic_lock::GroupBackedTopicLock;
use kafkarium_net::{TcpClientDriver, wall_ms};
use kafkarium_workload::to_display_record;
use std::collections::{BTreeMap, VecDeque};
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Instant;

/// Records that a transaction sends at most.
const TXN_RECORDS_MAX: usize = 1_000;
/// Bytes that it sends at most, unless one record is larger: each partition gets one batch
/// (`max.message.bytes`).
const TXN_BYTES_MAX: usize = 512 << 10;
/// The longest text that a commit keeps, in characters (`offset.metadata.max.bytes` is 4096).
const METADATA_CHARS_MAX: usize = 4_000;

/// The metadata that the group commits for each partition.
type CommitMetadata = BTreeMap<TopicPartition, String>;

/// What is to be sent.
#[derive(Debug, Clone)]
pub struct DeadLetterResendOptions {
    /// How the cluster is reached.
    pub connection: ConnectionConfig,
    /// The topic of dead letters.
    pub from: String,
    /// The group whose committed offsets show which were sent.
    pub group: String,
    /// The producer's name.
    pub transactional_id: String,
    /// Which are wanted.
    pub filter: RecordFilter,
    /// Another topic than the original one.
    pub to: Option<String>,
    /// Headers about the error go along.
    pub keeps_headers: bool,
    /// The most records that are sent.
    pub max_records: u64,
    /// Nothing is sent: it only reports what would be.
    pub is_dry_run: bool,
    /// How many partitions each topic of the cluster has.
    pub topics: BTreeMap<String, i32>,
}

/// A record that was sent.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ResentDeadLetter {
    /// Where it was.
    pub from: TopicPartition,
    pub offset: i64,
    /// Where it is again.
    pub to: TopicPartition,
}

/// A partition of dead letters.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct DeadLetterResendProgress {
    /// Which of them were sent.
    pub done: ResentDeadLetterOffsets,
    /// It ends before this offset.
    pub end: i64,
}

/// The results so far.
#[derive(Debug, Clone, Default)]
pub struct DeadLetterResendStats {
    /// Records that were sent.
    pub sent: u64,
    /// Records that were checked and not sent before.
    pub checked: u64,
    /// Records without an original topic in their headers, or of a topic that is gone: the first,
    /// and how many.
    pub without_origin: Option<(String, u64)>,
}

/// The state of a running resend.
struct DeadLetterResender<'a> {
    config: &'a DeadLetterResendOptions,
    partitions: BTreeMap<TopicPartition, DeadLetterResendProgress>,
    /// Up to here each partition was checked.
    checked_to: BTreeMap<TopicPartition, i64>,
    waiting: VecDeque<ConsumerRecord>,
    in_flight: Vec<ResentDeadLetter>,
    /// The state of the partitions once the transaction is committed.
    uncommitted: BTreeMap<TopicPartition, DeadLetterResendProgress>,
    stats: DeadLetterResendStats,
    round_robin: i32,
}

/// Sends until everything is done, it fails, or `is_ending` becomes true. What it sends is
/// committed only while its `lock` holds; a dry run needs none. `on_sent` gets each record that was
/// sent.
pub async fn run_resend(
    config: &DeadLetterResendOptions,
    lock: Option<&GroupBackedTopicLock>,
    partitions: BTreeMap<TopicPartition, DeadLetterResendProgress>,
    stats: &mut DeadLetterResendStats,
    is_ending: &AtomicBool,
    on_sent: &mut dyn FnMut(&ResentDeadLetter) -> bool,
) -> CopyOrResendOutcome {
    let options = ConsumerOptions { read_committed: true, ..ConsumerOptions::default() };
    let mut source =
        TcpClientDriver::from_config(Consumer::new_unassigned(options), config.connection.clone());
    for (partition, partition_state) in partitions
        .iter()
        .filter(|(_, partition_state)| partition_state.done.before < partition_state.end)
    {
        source.client.assign(
            partition.clone(),
            StartOffset::Offset(partition_state.done.before),
            -1,
        );
    }
    let mut target = TcpClientDriver::from_config(
        new_transfer_producer(&config.transactional_id),
        config.connection.clone(),
    );
    let mut resender = DeadLetterResender::new(config, partitions, std::mem::take(stats));
    let mut started_at = Instant::now();
    let mut leaving = None;
    let mut largest: LargestRecord = None;
    let end = loop {
        let is_busy = target.client.has_transaction();
        if is_ending.load(Ordering::Acquire)
            && leaving.get_or_insert_with(Instant::now).elapsed() > DRAIN_TIMEOUT
        {
            break CopyOrResendOutcome::Interrupted;
        }
        if !is_busy {
            if leaving.is_some() {
                break CopyOrResendOutcome::Interrupted;
            }
            match resender.build_next_transaction(
                &lock.map(GroupBackedTopicLock::member_generation).unwrap_or_default(),
            ) {
                Ok(Some((transaction, metadata))) if !config.is_dry_run => {
                    started_at = Instant::now();
                    largest = find_largest_record(&transaction.records);
                    target.client.begin(transaction);
                    target.client.set_commit_metadata(metadata);
                    continue;
                }
                Ok(Some(_)) => {
                    if !resender.on_committed(on_sent) {
                        break CopyOrResendOutcome::Interrupted;
                    }
                    continue;
                }
                Ok(None) if resender.is_done(&source.client) => break CopyOrResendOutcome::Done,
                Ok(None) => {}
                Err(reason) => break CopyOrResendOutcome::Failed(reason),
            }
        }
        tokio::select! {
            () = source.step(POLL_TIMEOUT), if resender.waiting.len() < 10 * TXN_RECORDS_MAX => {}
            () = target.step(POLL_TIMEOUT), if is_busy => {}
            else => tokio::task::yield_now().await,
        }
        resender.waiting.extend(source.client.take_records());
        if let Some(ConsumerError { message: reason, .. }) =
            source.client.take_errors().into_iter().next()
        {
            break CopyOrResendOutcome::Failed(reason);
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
            .map(|(at, partition_state)| (at.clone(), partition_state.done.before))
            .collect();
        let waiting = VecDeque::new();
        let in_flight = Vec::new();
        let uncommitted = BTreeMap::new();
        DeadLetterResender {
            config,
            partitions,
            checked_to,
            waiting,
            in_flight,
            uncommitted,
            stats,
            round_robin: 0,
        }
    }

    /// Whether everything was checked.
    fn is_done(&self, consumer: &Consumer) -> bool {
        let is_read = |(at, partition_state): (&TopicPartition, &DeadLetterResendProgress)| {
            let read_to = consumer.position(at).map_or(-1, |(next, _)| next);
            partition_state.done.before >= partition_state.end
                || read_to >= partition_state.end
                || self.checked_to[at] >= partition_state.end
        };
        self.stats.sent >= self.config.max_records
            || (self.waiting.is_empty() && self.partitions.iter().all(is_read))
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
            let Some(record) = self.record_to_resend(&read) else { continue };
            let size = |field: &Option<bytes::Bytes>| field.as_ref().map_or(0, bytes::Bytes::len);
            bytes += size(&record.key) + size(&record.value);
            records.push(record);
        }
        if records.is_empty() {
            return Ok(None);
        }
        let metadata: CommitMetadata = self
            .uncommitted
            .iter()
            .map(|(at, partition_state)| (at.clone(), partition_state.done.to_metadata()))
            .collect();
        if let Some((at, _)) = metadata.iter().find(|(_, note)| note.len() > METADATA_CHARS_MAX) {
            return Err(format!(
                "{at}: too many records that were left out lie between those that were sent to \
                 remember all of them; send the ones before offset {} as well",
                self.uncommitted[at].done.before + 1
            ));
        }
        let position = |partition_state: &DeadLetterResendProgress| OffsetAndEpoch {
            offset: partition_state.done.before,
            leader_epoch: -1,
        };
        let offsets = TxnGroupOffsets {
            group: self.config.group.clone(),
            member_id: membership.member_id.clone(),
            instance_id: None,
            generation: membership.generation,
            positions: self
                .uncommitted
                .iter()
                .map(|(at, partition_state)| (at.clone(), position(partition_state)))
                .collect(),
        };
        Ok(Some((
            TransactionRecordsAndOffsets { records, offsets: Some(offsets), commits: true },
            metadata,
        )))
    }

    /// What to send for a dead letter, if it is wanted and was not sent before.
    fn record_to_resend(&mut self, read: &ConsumerRecord) -> Option<ProducerRecord> {
        let at = &read.partition;
        let offset = read.record.offset;
        let partition_state = self
            .uncommitted
            .get(at)
            .or(self.partitions.get(at))
            .filter(|partition_state| offset < partition_state.end)?;
        let mut partition_state = partition_state.clone();
        // Between two records there are none: markers, and what compaction left.
        let checked_to = self.checked_to.insert(at.clone(), offset + 1).unwrap_or(offset);
        partition_state.done.add_range(checked_to, offset);
        let is_sent = partition_state.done.contains(offset);
        self.stats.checked += u64::from(!is_sent);
        let record = match !is_sent && self.config.filter.matches(&to_display_record(read)) {
            true => self.build_resent_record(read),
            false => None,
        };
        if let Some(record) = &record {
            partition_state.done.add_range(offset, offset + 1);
            let to = TopicPartition::new(
                &record.topic,
                record.partition.expect("a partition was chosen"),
            );
            self.in_flight.push(ResentDeadLetter { from: at.clone(), offset, to });
            self.uncommitted.insert(at.clone(), partition_state);
        } else if let Some(known) = self.uncommitted.get_mut(at).or(self.partitions.get_mut(at)) {
            *known = partition_state;
        }
        record
    }

    /// The record for its original topic. `None` if that is not known.
    fn build_resent_record(&mut self, read: &ConsumerRecord) -> Option<ProducerRecord> {
        let origin = match &self.config.to {
            Some(topic) => Some(DeadLetterOrigin { topic: topic.clone(), partition: None }),
            None => DeadLetterOrigin::from_record(&read.record),
        };
        let known =
            origin.as_ref().and_then(|origin| self.config.topics.get(&origin.topic).copied());
        let (Some(DeadLetterOrigin { topic, partition }), Some(count)) = (origin.clone(), known)
        else {
            let location = format!("{} at {}", read.partition, read.record.offset);
            let reason = match origin {
                Some(origin) => {
                    format!("{location} came from {}, which is not there", origin.topic)
                }
                None => format!("{location} does not say where it came from"),
            };
            self.stats.without_origin.get_or_insert((reason, 0)).1 += 1;
            return None;
        };
        let record = &read.record;
        let chosen = match (partition.filter(|partition| *partition < count), &record.key) {
            (Some(partition), _) => partition,
            (None, Some(key)) => partition_for_key(key, count),
            (None, None) => {
                self.round_robin = (self.round_robin + 1) % count.max(1);
                self.round_robin
            }
        };
        let stays = |(name, _): &&(String, Option<bytes::Bytes>)| {
            self.config.keeps_headers || !is_error_header(name)
        };
        Some(ProducerRecord {
            topic,
            partition: Some(chosen),
            key: record.key.clone(),
            value: record.value.clone(),
            headers: record.headers.iter().filter(stays).cloned().collect(),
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
            filter: RecordFilter::default(),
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
        config.filter = kafkarium_command::record_filter::parse_record_filter(
            "value = 3 or value = 6",
            0,
            &Default::default(),
        )
        .expect("a condition");
        let at = TopicPartition::new("dead", 0);
        let partitions: BTreeMap<_, _> = [(
            at.clone(),
            DeadLetterResendProgress { done: ResentDeadLetterOffsets::default(), end: 9 },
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
        config.filter = RecordFilter::default();
        let mut resender = DeadLetterResender::new(
            &config,
            [(at.clone(), DeadLetterResendProgress { done, end: 9 })].into(),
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
            DeadLetterResendProgress { done: ResentDeadLetterOffsets::default(), end: 9 },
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
            Some(("dead-0 at 0 came from gone, which is not there".to_owned(), 2))
        );
        assert_eq!(
            resender.build_next_transaction(&MemberIdAndGeneration::default()).expect("possible"),
            None
        );
    }
}
