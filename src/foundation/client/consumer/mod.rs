//! A consumer with assigned partitions: finds the start offsets, fetches from the leaders or from
//! replicas nearby (`preferred_replica`), and follows them when they change.
//!
//! It reads either all partitions of some topics, or those that [`Consumer::assign`] and
//! [`Consumer::revoke`] set.
//!
//! Invariants: a start offset or a validation that was requested before a partition was revoked and
//! assigned again is ignored. Fetched records count only if the position is still the requested
//! offset, as in Kafka. Before the consumer fetches from a new leader, it compares its position
//! with that leader's log (`validation`).
//!
//! Unlike a complete client it has no group (`client::group`), no fetch session, and one fetch in
//! flight per broker.

pub mod empty_fetches;
mod end_offsets;
mod fetch_size;
mod gaps;
pub mod last_records;
mod local_start;
mod preferred_replica;
mod topic_ids;
pub mod validation;

pub use end_offsets::EndOffsetRule;
pub use gaps::{ReadGap, ReadGaps};

use crate::metadata::{ClientMetadataCache, TopicPartition, to_topic_name};
use crate::producer::is_retriable;
use crate::throttle::ThrottleDeadlines;
use crate::{
    Client, ClientRequestResult, ClientStateMachineOutput, ConsumerError, DestinationBroker,
    InFlightRequests, ReadApi, retries_read,
};
use empty_fetches::{
    EmptyFetches, REMOTE_MAX_WAIT_MS, is_conclusively_empty, unparsable_batch_error,
};
use fetch_size::AdaptiveFetchSize;
use kafka_protocol::messages::fetch_request::{FetchPartition, FetchTopic};
use kafka_protocol::messages::{BrokerId as WireBrokerId, FetchRequest};
use kafka_protocol::protocol::StrBytes;
use kafkarium_protocol::batch::Batch;
use kafkarium_protocol::codec::{Request, Response};
use kafkarium_protocol::error::ErrorCode;
use kafkarium_protocol::fetch::{ClientFetchResponse, FetchReplyPartition};
use kafkarium_protocol::ids::BrokerId;
use kafkarium_protocol::records::{self, Record};
use kafkarium_protocol::requests::{OffsetQuery, list_offsets_request};
use last_records::{LastRecordsSearch, visible_batches};
use preferred_replica::PreferredReadReplica;
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Bound;

/// The start position.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum StartOffset {
    /// At the first available record.
    Earliest,
    /// After the last record.
    Latest,
    /// At an offset.
    Offset(i64),
    /// At the first record at or after a time, in milliseconds.
    Timestamp(i64),
    /// This many offsets before the end.
    BeforeEnd(i64),
    /// At the first of this many last records.
    LastRecords(u32),
}

/// What to do without a committed offset, or if the offset does not exist (`auto.offset.reset`).
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum OffsetResetStrategy {
    /// Start at the first available record.
    #[default]
    Earliest,
    /// Start after the last record.
    Latest,
    /// Report an error.
    Fail,
}

/// The options of a consumer.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ConsumerOptions {
    /// The start position.
    pub start: StartOffset,
    /// The partitions of each topic to read; all if empty.
    pub partitions: Vec<i32>,
    /// What to do when an offset is out of range.
    pub reset: OffsetResetStrategy,
    /// Whether records of aborted and open transactions are left out.
    pub read_committed: bool,
    /// How long a broker may delay a response, in milliseconds (`fetch.max.wait.ms`).
    pub max_wait_ms: u32,
    /// The least time between two fetches from a broker, in milliseconds, unless the first has left
    /// records behind. Unlike `fetch.min.bytes`, this costs the broker nothing in between.
    pub fetch_interval_ms: u64,
    /// The maximum size of a response, in bytes (`fetch.max.bytes`); over a slow connection it is
    /// less.
    pub max_bytes: u32,
    /// Whether it returns unchanged batches ([`Consumer::take_batches`]) instead of records.
    pub raw_batches: bool,
    /// Whether it runs until it is stopped. Then it waits for tiered storage without a limit.
    pub follows: bool,
    /// How long to wait for a response, in milliseconds (`request.timeout.ms`).
    pub request_timeout_ms: u64,
    /// How often to request metadata, in milliseconds (`metadata.max.age.ms`): topics may have more
    /// partitions.
    pub metadata_max_age_ms: u64,
    /// Its rack: it reads from an in-sync replica in the same rack, if there is one
    /// (`client.rack`).
    pub rack: Option<String>,
    /// Which offset is the end of a partition.
    pub end_rule: EndOffsetRule,
    /// Whether it reports missed records ([`Consumer::take_gaps`]), and reads a topic that is
    /// created again from its beginning.
    pub reports_gaps: bool,
    /// Whether it looks up no start offset between a failed Metadata request and the next response.
    /// The leader that it knows may be suspended, which would cost another timeout.
    pub awaits_metadata_after_failure: bool,
}

impl Default for ConsumerOptions {
    fn default() -> ConsumerOptions {
        ConsumerOptions {
            start: StartOffset::Latest,
            partitions: Vec::new(),
            reset: OffsetResetStrategy::Earliest,
            read_committed: false,
            max_wait_ms: 250,
            fetch_interval_ms: 0,
            max_bytes: 8 * 1024 * 1024,
            raw_batches: false,
            follows: false,
            request_timeout_ms: 10_000,
            metadata_max_age_ms: 300_000,
            rack: None,
            end_rule: EndOffsetRule::LastFetched,
            reports_gaps: false,
            awaits_metadata_after_failure: false,
        }
    }
}

/// A fetched record.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ConsumerRecord {
    pub partition: TopicPartition,
    pub record: Record,
    /// The epoch of the leader that wrote it.
    pub leader_epoch: i32,
}

/// A fetched batch that is not decoded.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct FetchedBatch {
    pub partition: TopicPartition,
    pub batch: Batch,
    /// Its records before this offset were not requested.
    pub from: i64,
}

#[derive(Debug, Clone, PartialEq, Eq)]
enum ConsumerRequestKind {
    Metadata,
    /// The start offsets of partitions, for the assignment with this number.
    Offsets(Vec<TopicPartition>, u64),
    /// The ends of partitions, with the time of the request in milliseconds.
    EndOffsets(Vec<TopicPartition>, u64),
    /// Where the local logs of partitions begin on a broker.
    LocalStarts(BrokerId, Vec<TopicPartition>),
    /// Whether positions are in another leader's log.
    Validation(BTreeMap<TopicPartition, validation::PositionValidation>),
    /// With the requested offsets, and the time in milliseconds: a response counts only if the
    /// position has not changed since.
    Fetch(BrokerId, BTreeMap<TopicPartition, i64>, u64),
}

/// The position in an assigned partition.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct ConsumerPartitionFetchState {
    /// The next offset; `None` while it is being looked up.
    next: Option<i64>,
    /// The position before a reset, until the new one is known.
    reset_from: Option<i64>,
    /// The last known high watermark.
    high_watermark: i64,
    /// When the leader last reported that no transaction was open below the high watermark.
    stable_at_ms: Option<u64>,
    not_before_ms: u64,
    /// A request for the start offset, or for the validation of the position, is in flight.
    is_in_flight: bool,
    /// The leader whose log has the position, and its epoch.
    validated_with: Option<validation::LeaderAndEpoch>,
    start: StartOffset,
    /// The leader epoch of the record before the position; −1 if it is not known.
    leader_epoch: i32,
    /// Leaders of an older epoch are ignored: they lack records already read, and return
    /// OFFSET_OUT_OF_RANGE.
    newest_epoch: i32,
    /// The number of its assignment.
    assignment: u64,
    /// The replica that it reads instead of the leader.
    preferred_replica: Option<PreferredReadReplica>,
    /// The broker that has answered the last fetch, and its responses without records.
    fetched_from: Option<BrokerId>,
    empty_fetches: EmptyFetches,
}

impl ConsumerPartitionFetchState {
    fn new(start: StartOffset, assignment: u64) -> ConsumerPartitionFetchState {
        let next = if let StartOffset::Offset(offset) = start { Some(offset) } else { None };
        ConsumerPartitionFetchState {
            next,
            reset_from: None,
            high_watermark: -1,
            stable_at_ms: None,
            not_before_ms: 0,
            is_in_flight: false,
            validated_with: None,
            start,
            leader_epoch: -1,
            newest_epoch: -1,
            assignment,
            preferred_replica: None,
            fetched_from: None,
            empty_fetches: EmptyFetches::default(),
        }
    }

    /// Looks up a new position, as `auto.offset.reset` says.
    fn reset_position(&mut self, reset: OffsetResetStrategy) {
        self.start = if reset == OffsetResetStrategy::Latest {
            StartOffset::Latest
        } else {
            StartOffset::Earliest
        };
        self.reset_from = self.next.take();
        self.leader_epoch = -1;
    }
}

/// A consumer that fetches the records of its assigned partitions.
#[derive(Debug, Clone)]
pub struct Consumer {
    options: ConsumerOptions,
    topics: Vec<String>,
    metadata: ClientMetadataCache,
    /// The partitions are assigned one by one, not by topic.
    is_manually_assigned: bool,
    assignment_count: u64,
    positions: BTreeMap<TopicPartition, ConsumerPartitionFetchState>,
    /// The partitions whose start position is being searched.
    searches: BTreeMap<TopicPartition, LastRecordsSearch>,
    /// The listed ends. They outlast a revocation.
    ends: BTreeMap<TopicPartition, end_offsets::ListedEnd>,
    /// With `reports_gaps`, the partitions that it has begun to read, and the ids of its topics.
    begun: BTreeSet<TopicPartition>,
    topic_ids: BTreeMap<String, topic_ids::TopicIds>,
    gaps: Vec<ReadGap>,
    calls: InFlightRequests<ConsumerRequestKind>,
    fetching_from: BTreeSet<BrokerId>,
    throttled: ThrottleDeadlines,
    sizer: AdaptiveFetchSize,
    needs_metadata: bool,
    /// When the metadata expires.
    metadata_until_ms: u64,
    /// The broker that returned the leader has old metadata: the next request goes to another one.
    has_stale_metadata: bool,
    /// The last Metadata request has had no response.
    has_metadata_failed: bool,
    brokers: BTreeSet<BrokerId>,
    /// The last broker that got such a request.
    last_metadata_broker: Option<BrokerId>,
    not_before_ms: u64,
    records: Vec<ConsumerRecord>,
    batches: Vec<FetchedBatch>,
    errors: Vec<ConsumerError>,
    addresses: Vec<(BrokerId, String, u16)>,
}

/// The pause before a batch that cannot be parsed is fetched again, in milliseconds.
const UNPARSABLE_BACKOFF_MS: u64 = 5_000;
/// The pause before a retry, in milliseconds.
const RETRY_BACKOFF_MS: u64 = 100;

impl Consumer {
    /// A consumer of topics.
    pub fn new(topics: &[String], options: ConsumerOptions) -> Consumer {
        Consumer {
            sizer: AdaptiveFetchSize::new(options.max_bytes),
            options,
            topics: topics.to_vec(),
            metadata: ClientMetadataCache::default(),
            is_manually_assigned: false,
            assignment_count: 0,
            positions: BTreeMap::new(),
            searches: BTreeMap::new(),
            ends: BTreeMap::new(),
            begun: BTreeSet::new(),
            topic_ids: BTreeMap::new(),
            gaps: Vec::new(),
            calls: InFlightRequests::starting_after_id(0),
            fetching_from: BTreeSet::new(),
            throttled: ThrottleDeadlines::default(),
            needs_metadata: true,
            metadata_until_ms: u64::MAX,
            has_stale_metadata: false,
            has_metadata_failed: false,
            brokers: BTreeSet::new(),
            last_metadata_broker: None,
            not_before_ms: 0,
            records: Vec::new(),
            batches: Vec::new(),
            errors: Vec::new(),
            addresses: Vec::new(),
        }
    }

    /// A consumer without assigned partitions.
    pub fn new_unassigned(options: ConsumerOptions) -> Consumer {
        Consumer {
            is_manually_assigned: true,
            needs_metadata: false,
            ..Consumer::new(&[], options)
        }
    }

    /// Assigns a partition, with a start position and the leader epoch of the record before it (−1
    /// if that is unknown): older leaders are ignored. Only for a consumer that was created
    /// [`new_unassigned`](Consumer::new_unassigned).
    pub fn assign(&mut self, partition: TopicPartition, start: StartOffset, leader_epoch: i32) {
        assert!(self.is_manually_assigned, "partitions come with their topics");
        if !self.topics.contains(&partition.topic) {
            self.topics.push(partition.topic.clone());
        }
        self.needs_metadata |= self.metadata.leader(&partition).is_none();
        self.assignment_count += 1;
        self.searches.remove(&partition);
        self.forget_previous_position(&partition);
        let fresh = ConsumerPartitionFetchState::new(start, self.assignment_count);
        self.positions.insert(
            partition,
            ConsumerPartitionFetchState { leader_epoch, newest_epoch: leader_epoch, ..fresh },
        );
    }

    /// Revokes a partition. Drops its records that were fetched but not taken.
    pub fn revoke(&mut self, partition: &TopicPartition) {
        self.positions.remove(partition);
        self.forget_previous_position(partition);
        self.searches.remove(partition);
        self.records.retain(|read| read.partition != *partition);
        self.batches.retain(|read| read.partition != *partition);
    }

    /// Whether a partition is assigned.
    pub fn is_assigned(&self, partition: &TopicPartition) -> bool {
        self.positions.contains_key(partition)
    }

    /// The position in a partition: the next offset, and the leader epoch of the record before it
    /// (−1 if unknown).
    pub fn position(&self, partition: &TopicPartition) -> Option<(i64, i32)> {
        let position = self.positions.get(partition)?;
        Some((position.next?, position.leader_epoch))
    }

    /// The records since the last call, in order within each partition.
    pub fn take_records(&mut self) -> Vec<ConsumerRecord> {
        std::mem::take(&mut self.records)
    }

    /// The batches since the last call, in order within each partition, for `raw_batches`.
    pub fn take_batches(&mut self) -> Vec<FetchedBatch> {
        std::mem::take(&mut self.batches)
    }

    /// Permanent errors since the last call.
    pub fn take_errors(&mut self) -> Vec<ConsumerError> {
        std::mem::take(&mut self.errors)
    }

    /// Whether every partition was read up to its end.
    pub fn is_at_end(&self) -> bool {
        !self.positions.is_empty()
            && self.positions.iter().all(|(at, position)| self.has_reached_end(at, position))
    }

    /// Whether every partition's leader has reported, since a time, that no transaction is open.
    pub fn is_transaction_free_since(&self, at_ms: u64) -> bool {
        self.positions
            .values()
            .all(|position| position.stable_at_ms.is_some_and(|stable_ms| stable_ms >= at_ms))
    }

    /// Every partition with its next offset (`None` while it is being looked up, also after
    /// OFFSET_OUT_OF_RANGE) and its end by the [`EndOffsetRule`] (−1 while that is unknown).
    pub fn positions(&self) -> impl Iterator<Item = (&TopicPartition, Option<i64>, i64)> {
        self.positions
            .iter()
            .map(|(at, position)| (at, position.next, self.end_offset(at, position).unwrap_or(-1)))
    }

    fn send_request(
        &mut self,
        output: &mut ClientStateMachineOutput,
        to: DestinationBroker,
        request: Request,
        pending: ConsumerRequestKind,
    ) {
        self.calls.send(output, to, request, self.options.request_timeout_ms, Some(pending));
    }

    /// The next broker in turn.
    fn next_metadata_target(&mut self) -> DestinationBroker {
        let later =
            |broker: &&BrokerId| self.last_metadata_broker.is_none_or(|last| **broker > last);
        self.last_metadata_broker =
            self.brokers.iter().find(later).or(self.brokers.first()).copied();
        self.last_metadata_broker.map_or(DestinationBroker::Any, DestinationBroker::Broker)
    }

    /// Applies new metadata: notices topics that were recreated, reports missing topics and
    /// partitions, and starts to read new partitions.
    fn on_metadata(&mut self, now_ms: u64, response: &Response) {
        if self.doubts_topic_ids(now_ms, response) {
            self.needs_metadata = true;
            self.has_stale_metadata = true;
            self.not_before_ms = now_ms + RETRY_BACKOFF_MS;
            return;
        }

        let previous_ids: Vec<(String, Option<uuid::Uuid>)> = self
            .topics
            .iter()
            .map(|topic| (topic.clone(), self.metadata.topic_id(topic)))
            .collect();
        let addresses = self.metadata.update(response);
        for (name, _) in previous_ids
            .iter()
            .filter(|(name, id)| id.is_some() && self.metadata.topic_id(name) != *id)
        {
            // Another topic with the same name: its epochs start again, and its leaders have to
            // confirm the position.
            for (_, position) in
                self.positions.iter_mut().filter(|(partition, _)| partition.topic == *name)
            {
                position.newest_epoch = -1;
                position.validated_with = None;
                position.empty_fetches = EmptyFetches::default();
            }
        }
        if self.options.reports_gaps {
            self.restart_recreated_topics();
        }

        self.brokers = addresses.iter().map(|(broker, _, _)| *broker).collect();
        self.addresses.extend(addresses);
        // Without a leader every response arrives at once, so the next request is sent a little
        // later.
        self.not_before_ms = now_ms + RETRY_BACKOFF_MS;
        self.metadata_until_ms = now_ms + self.options.metadata_max_age_ms;

        for topic in &self.topics {
            let is_topic_being_read =
                self.positions.keys().any(|partition| partition.topic == *topic);
            let found = self.metadata.partitions(topic);
            if found.is_empty() {
                self.needs_metadata = true;
                let error = self.metadata.topic_error(topic).unwrap_or(ErrorCode::None);
                if !error.is_none() && !is_retriable(error) {
                    self.errors.push(ConsumerError::from_code(topic, error));
                }
            }
            let is_missing =
                |number: &&i32| !found.iter().any(|partition| partition.partition == **number);
            if !found.is_empty()
                && let Some(number) = self.options.partitions.iter().find(is_missing)
            {
                self.errors.push(ConsumerError::other(format!(
                    "{topic} has {} partitions: there is no {number}",
                    found.len()
                )));
            }

            for partition in found {
                let is_selected = self.options.partitions.is_empty()
                    || self.options.partitions.contains(&partition.partition);
                if is_selected && !self.is_manually_assigned {
                    // A new partition of a known topic is read from its start, because all its
                    // records are new.
                    let start = if is_topic_being_read {
                        StartOffset::Earliest
                    } else {
                        self.options.start
                    };
                    self.positions
                        .entry(partition)
                        .or_insert(ConsumerPartitionFetchState::new(start, 0));
                }
            }
        }
    }

    /// Requests the start offsets from the leaders.
    fn request_start_offsets(&mut self, now_ms: u64, output: &mut ClientStateMachineOutput) {
        if self.has_metadata_failed && self.options.awaits_metadata_after_failure {
            return;
        }

        let mut by_leader: BTreeMap<BrokerId, Vec<(TopicPartition, i64, i32)>> = BTreeMap::new();
        for (partition, position) in &mut self.positions {
            if position.next.is_some() || position.is_in_flight {
                continue;
            }
            if now_ms < position.not_before_ms {
                output.wake_at(position.not_before_ms);
                continue;
            }

            // ListOffsets takes -2 for the earliest offset and -1 for the latest.
            let timestamp = match position.start {
                StartOffset::Earliest => -2,
                StartOffset::Timestamp(at_ms) => at_ms,
                _ => -1,
            };
            match self.metadata.leader(partition) {
                Some(leader) => {
                    position.is_in_flight = true;
                    let epoch = self.metadata.leader_epoch(partition).max(position.newest_epoch);
                    by_leader.entry(leader).or_default().push((
                        partition.clone(),
                        timestamp,
                        epoch,
                    ));
                }
                None => self.needs_metadata = true,
            }
        }

        for (leader, requested) in by_leader {
            let request = self.build_list_offsets_request(&requested);
            let partitions = requested.into_iter().map(|(partition, _, _)| partition).collect();
            let pending = ConsumerRequestKind::Offsets(partitions, self.assignment_count);
            self.send_request(output, DestinationBroker::Broker(leader), request, pending);
        }
    }

    /// A request for partitions, each with a timestamp and its leader epoch.
    fn build_list_offsets_request(&self, requested: &[(TopicPartition, i64, i32)]) -> Request {
        let queries = requested.iter().map(|(partition, timestamp, leader_epoch)| OffsetQuery {
            topic: &partition.topic,
            partition: partition.partition,
            timestamp: *timestamp,
            leader_epoch: *leader_epoch,
        });
        let isolation_level = i8::from(self.options.read_committed);
        Request::ListOffsets(list_offsets_request(queries).with_isolation_level(isolation_level))
    }

    /// Returns the offsets of a response, and reports the errors that a retry cannot solve.
    fn read_listed_offsets(
        &mut self,
        response: Option<&Response>,
    ) -> BTreeMap<TopicPartition, i64> {
        let mut offsets = BTreeMap::new();
        let Some(Response::ListOffsets(response)) = response else { return offsets };

        for topic in &response.topics {
            for part in &topic.partitions {
                let partition = TopicPartition::new(&topic.name.0, part.partition_index);
                let error = ErrorCode::from_code(part.error_code);
                self.detect_stale_metadata(&partition, error);
                if error.is_none() {
                    offsets.insert(partition, part.offset);
                } else if !retries_read(ReadApi::ListOffsets, error) {
                    self.errors.push(ConsumerError::from_code(partition, error));
                }
            }
        }
        offsets
    }

    /// Sets the positions that were looked up, and schedules a retry for the others. A partition
    /// that was assigned again after the request, as `assignments` shows, is left alone.
    fn on_list_offsets(
        &mut self,
        now_ms: u64,
        partitions: &[TopicPartition],
        assignments: u64,
        response: Option<&Response>,
    ) {
        for (partition, offset) in self.read_listed_offsets(response) {
            self.apply_listed_offset(partition, offset, assignments);
        }

        for partition in partitions {
            self.report_skipped_offsets(partition);
            let position = self
                .positions
                .get_mut(partition)
                .filter(|position| position.assignment <= assignments);
            let Some(position) = position else { continue };
            position.is_in_flight = false;
            if position.next.is_none() {
                position.not_before_ms = now_ms + RETRY_BACKOFF_MS;
                self.needs_metadata = true;
            }
        }
    }

    /// Derives a partition's position from the offset that ListOffsets has returned for its start,
    /// or prepares the next lookup. `listed` is negative if no record matches.
    fn apply_listed_offset(&mut self, partition: TopicPartition, listed: i64, assignments: u64) {
        let Some(position) = self.positions.get_mut(&partition) else { return };
        if position.assignment > assignments {
            return;
        }

        let offset = listed.max(0);
        match position.start {
            StartOffset::BeforeEnd(records) => position.next = Some((offset - records).max(0)),
            StartOffset::LastRecords(count) => {
                self.set_listed_end(partition.clone(), offset);
                let search = LastRecordsSearch::new(0..offset, count);
                self.continue_last_records_search(partition, search);
            }
            StartOffset::Earliest => match self.searches.remove(&partition) {
                // The search has asked for an offset that was deleted.
                Some(mut search) => {
                    search.set_log_start(offset);
                    self.continue_last_records_search(partition, search);
                }
                None => position.next = Some(offset),
            },
            // No record is that new, so the partition starts at its end.
            StartOffset::Timestamp(_) if listed < 0 => position.start = StartOffset::Latest,
            // The offset was out of range, but not beyond the end: it is older than the first
            // record.
            StartOffset::Offset(requested) if requested < offset => {
                position.start = StartOffset::Earliest
            }
            _ => position.next = Some(offset),
        }
    }

    /// Sends a Fetch to each broker that has none in flight, with its partitions that have a valid
    /// position and wait for no backoff or throttle.
    fn send_fetches(&mut self, now_ms: u64, output: &mut ClientStateMachineOutput) {
        let mut by_leader: BTreeMap<BrokerId, Vec<FetchTopic>> = BTreeMap::new();
        let mut requested: BTreeMap<BrokerId, BTreeMap<TopicPartition, i64>> = BTreeMap::new();
        let mut reading_remote = BTreeSet::new();
        let first = self.sizer.first_partition_to_fetch();
        let max_bytes = i32::try_from(self.sizer.limit()).unwrap_or(i32::MAX);

        // The partitions take turns at the start of the request, so that none is starved.
        let later =
            self.positions.range::<TopicPartition, _>((Bound::Included(first), Bound::Unbounded));
        for (partition, position) in later.chain(self.positions.range::<TopicPartition, _>(..first))
        {
            let Some(next) = position.next else { continue };
            if self.options.end_rule == EndOffsetRule::Listed
                && self.has_reached_end(partition, position)
            {
                continue;
            }
            if self.metadata.leader(partition).is_some()
                && !self.is_position_valid(partition, position)
            {
                continue;
            }
            if now_ms < position.not_before_ms {
                output.wake_at(position.not_before_ms);
                continue;
            }

            let leader = self.select_read_replica(now_ms, partition, position);
            if let Some(until_ms) =
                leader.and_then(|leader| self.throttled.throttled_until(now_ms, leader))
            {
                output.wake_at(until_ms);
                continue;
            }
            match leader {
                Some(leader) if !self.fetching_from.contains(&leader) => {
                    let part = FetchPartition::default()
                        .with_partition(partition.partition)
                        .with_current_leader_epoch(
                            self.metadata.leader_epoch(partition).max(position.newest_epoch),
                        )
                        .with_fetch_offset(next)
                        .with_log_start_offset(-1)
                        .with_partition_max_bytes(max_bytes);
                    let topics = by_leader.entry(leader).or_default();
                    match topics.iter_mut().find(|topic| *topic.topic.0 == *partition.topic) {
                        Some(topic) => topic.partitions.push(part),
                        None => topics.push(
                            FetchTopic::default()
                                .with_topic(to_topic_name(&partition.topic))
                                .with_topic_id(self.fetch_topic_id(&partition.topic))
                                .with_partitions(vec![part]),
                        ),
                    }
                    requested.entry(leader).or_default().insert(partition.clone(), next);
                    if position.empty_fetches.is_remote(next) {
                        reading_remote.insert(leader);
                    }
                }
                Some(_) => {}
                None => self.needs_metadata = true,
            }
        }

        for (leader, topics) in by_leader {
            let is_remote = reading_remote.contains(&leader);
            let max_wait_ms = if is_remote { REMOTE_MAX_WAIT_MS } else { self.options.max_wait_ms };
            let request = FetchRequest::default()
                .with_replica_id(WireBrokerId(-1))
                .with_max_wait_ms(i32::try_from(max_wait_ms).unwrap_or(i32::MAX))
                .with_min_bytes(1)
                .with_max_bytes(max_bytes)
                .with_isolation_level(i8::from(self.options.read_committed))
                .with_session_epoch(-1)
                .with_rack_id(StrBytes::from_string(self.options.rack.clone().unwrap_or_default()))
                .with_topics(topics);

            self.fetching_from.insert(leader);
            let pending = ConsumerRequestKind::Fetch(
                leader,
                requested.remove(&leader).unwrap_or_default(),
                now_ms,
            );
            self.send_request(
                output,
                DestinationBroker::Broker(leader),
                Request::Fetch(request),
                pending,
            );
        }
    }

    /// Adapts the size and the time of the next fetch to the response to one that was sent at
    /// `sent_ms`.
    fn plan_next_fetch(
        &mut self,
        now_ms: u64,
        sent_ms: u64,
        from: BrokerId,
        reply: &ClientFetchResponse,
    ) {
        let parts = reply
            .topics
            .iter()
            .flat_map(|topic| topic.partitions.iter().map(move |part| (topic, part)));
        let size = |part: &FetchReplyPartition| part.records.iter().map(Batch::size).sum::<usize>();
        let mut bytes = 0;
        let mut served = None;
        let mut is_cut_short = false;
        for (topic, part) in parts.filter(|(_, part)| !part.records.is_empty()) {
            bytes += size(part);
            served.get_or_insert_with(|| TopicPartition::new(&topic.name, part.partition));

            let is_committed = self.options.read_committed;
            let end = if is_committed { part.last_stable_offset } else { part.high_watermark };
            is_cut_short |= part.records.last().is_some_and(|last| last.header.next_offset() < end);
        }

        let latency_ms = now_ms.saturating_sub(sent_ms);
        self.sizer.on_response(latency_ms, bytes, served.as_ref(), is_cut_short);
        if !is_cut_short {
            self.throttled.delay_until(from, sent_ms + self.options.fetch_interval_ms);
        }
    }

    /// Takes the records or handles the error of each partition whose position is still the
    /// `requested` offset.
    fn on_fetch_response(
        &mut self,
        now_ms: u64,
        from: BrokerId,
        requested: &BTreeMap<TopicPartition, i64>,
        reply: ClientFetchResponse,
    ) {
        if !reply.error.is_none() {
            // The error is that of every partition, and the response names none.
            for partition in requested.keys() {
                self.on_fetch_error(now_ms, partition, None, reply.error);
            }
            return;
        }
        let is_empty = is_conclusively_empty(&reply);

        for topic in reply.topics {
            for part in topic.partitions {
                let partition = TopicPartition::new(&topic.name, part.partition);
                let next = self.positions.get(&partition).and_then(|position| position.next);
                let Some(next) = next.filter(|next| requested.get(&partition) == Some(next)) else {
                    // There is another leader since the request, or the position is being looked up
                    // (`FetchCollector.handleInitializeErrors`).
                    continue;
                };

                if let Some(error) = unparsable_batch_error(&partition, next, &part) {
                    self.on_unparsable_batch(now_ms, &partition, error);
                    continue;
                }
                self.count_empty_fetch(now_ms, from, &partition, &part, is_empty);
                self.note_topic_id_result(now_ms, &partition.topic, part.error);

                let is_follower = self.is_from_follower(&partition, from);
                let preferred = part.preferred_read_replica;
                match part.error {
                    ErrorCode::None
                        if self.searches.contains_key(&partition) && preferred.is_none() =>
                    {
                        self.on_last_records_response(partition, &part);
                    }
                    ErrorCode::None => {
                        self.collect_records(now_ms, &partition, part, is_follower);
                        if preferred.is_some() {
                            self.set_preferred_replica(now_ms, &partition, preferred);
                        }
                    }
                    // Only the leader can confirm that.
                    ErrorCode::OffsetOutOfRange if is_follower => {
                        self.set_preferred_replica(now_ms, &partition, None);
                        self.back_off_partition(now_ms, &partition);
                    }
                    error => {
                        self.set_preferred_replica(now_ms, &partition, None);
                        let hint =
                            part.current_leader.and_then(|hint| Some((hint.broker?, hint.epoch)));
                        self.on_fetch_error(now_ms, &partition, hint, error);
                    }
                }
            }
        }
    }

    /// The position stays before the batch, so that no record is skipped.
    fn on_unparsable_batch(
        &mut self,
        now_ms: u64,
        partition: &TopicPartition,
        error: ConsumerError,
    ) {
        self.errors.push(error);
        if let Some(position) = self.positions.get_mut(partition) {
            position.not_before_ms = now_ms + UNPARSABLE_BACKOFF_MS;
            position.empty_fetches.clear();
        }
    }

    /// Handles a partition's error: follows the hint at a new leader, resets a position that is out
    /// of range, and reports what a retry cannot solve.
    fn on_fetch_error(
        &mut self,
        now_ms: u64,
        partition: &TopicPartition,
        leader_hint: Option<(BrokerId, i32)>,
        error: ErrorCode,
    ) {
        let has_new_leader = match leader_hint {
            Some((leader, epoch)) => self.metadata.apply_leader_hint(partition, leader, epoch),
            None => false,
        };
        self.needs_metadata |= !has_new_leader;
        self.detect_stale_metadata(partition, error);

        let Some(position) = self.positions.get_mut(partition) else { return };
        if error == ErrorCode::OffsetOutOfRange {
            // The requested offset was deleted, or does not exist yet.
            match self.options.reset {
                // A search for the last records has asked for a deleted offset. It continues from
                // the log start, whatever the reset strategy is.
                _ if self.searches.contains_key(partition) => {
                    position.reset_position(OffsetResetStrategy::Earliest)
                }
                OffsetResetStrategy::Fail => {
                    self.errors.push(ConsumerError::from_code(partition, error))
                }
                reset => {
                    let is_at_requested_start =
                        position.next.map(StartOffset::Offset) == Some(self.options.start);
                    position.reset_position(reset);
                    if reset == OffsetResetStrategy::Earliest && is_at_requested_start {
                        // The lookup compares the requested start with the log end: a start beyond
                        // it reads only new records, and a deleted one reads from the log start.
                        position.start = self.options.start;
                    }
                }
            }
        } else if !retries_read(ReadApi::Fetch, error) {
            self.errors.push(ConsumerError::from_code(partition, error));
        }
        position.not_before_ms = now_ms + RETRY_BACKOFF_MS;
    }

    /// The leader does not know the epoch of the last record, so the metadata is old.
    fn detect_stale_metadata(&mut self, partition: &TopicPartition, error: ErrorCode) {
        let newest = self.positions.get(partition).map_or(-1, |position| position.newest_epoch);
        self.has_stale_metadata |= error == ErrorCode::UnknownLeaderEpoch
            && newest > self.metadata.leader_epoch(partition);
    }

    /// Delays the next request for a partition.
    fn back_off_partition(&mut self, now_ms: u64, partition: &TopicPartition) {
        if let Some(position) = self.positions.get_mut(partition) {
            position.not_before_ms = now_ms + RETRY_BACKOFF_MS;
        }
    }

    /// Queues the visible records or batches of a fetched partition for the application, and moves
    /// its position past them.
    fn collect_records(
        &mut self,
        now_ms: u64,
        partition: &TopicPartition,
        mut part: FetchReplyPartition,
        is_follower: bool,
    ) {
        let end =
            if self.options.read_committed { part.last_stable_offset } else { part.high_watermark };
        self.mark_begun(partition);
        if !is_follower {
            self.on_leader_end(partition, end);
        }

        let fixed_end = self.fixed_end(partition).unwrap_or(i64::MAX);
        let has_later_batch =
            part.records.last().is_some_and(|last| last.header.base_offset >= fixed_end);
        part.records.retain(|batch| batch.header.base_offset < fixed_end);

        let Some(position) = self.positions.get_mut(partition) else { return };
        let Some(mut next) = position.next else { return };
        if is_follower {
            position.high_watermark = position.high_watermark.max(end);
        } else {
            position.high_watermark = end;
            position.stable_at_ms =
                (part.last_stable_offset == part.high_watermark).then_some(now_ms);
        }

        for batch in visible_batches(&part, self.options.read_committed) {
            let header = &batch.header;
            if self.options.raw_batches {
                self.batches.push(FetchedBatch {
                    partition: partition.clone(),
                    batch: batch.clone(),
                    from: next,
                });
            } else {
                match records::decode(batch) {
                    Ok(decoded) => {
                        let requested = decoded.into_iter().filter(|record| record.offset >= next);
                        let leader_epoch = header.leader_epoch;
                        self.records.extend(requested.map(|record| ConsumerRecord {
                            partition: partition.clone(),
                            record,
                            leader_epoch,
                        }));
                    }
                    Err(error) => self.errors.push(ConsumerError::corrupt_batch(
                        partition,
                        header.base_offset,
                        error,
                    )),
                }
            }
            next = next.max(header.next_offset());
        }

        // The position also moves past the batches that are hidden.
        for header in part.records.iter().map(|batch| &batch.header) {
            next = next.max(header.next_offset());
            position.leader_epoch = header.leader_epoch;
            position.newest_epoch = position.newest_epoch.max(header.leader_epoch);
        }
        if has_later_batch && next < fixed_end {
            // Compaction has removed the last records before the end.
            next = fixed_end;
            position.leader_epoch = -1;
        }
        position.next = Some(next);
    }
}

impl Client for Consumer {
    /// Returns the requests that are due: offset lookups, validations, fetches and metadata.
    fn poll(&mut self, now_ms: u64) -> ClientStateMachineOutput {
        let mut output = ClientStateMachineOutput {
            addresses: std::mem::take(&mut self.addresses),
            ..ClientStateMachineOutput::default()
        };
        self.request_start_offsets(now_ms, &mut output);
        self.request_end_offsets(now_ms, &mut output);
        self.validate_positions(now_ms, &mut output);
        self.request_local_starts(&mut output);
        match self.fetches_wait_until_ms() {
            Some(until_ms) if now_ms < until_ms => output.wake_at(until_ms),
            _ => self.send_fetches(now_ms, &mut output),
        }
        output.wait_reason = self
            .positions
            .iter()
            .find_map(|(partition, position)| position.empty_fetches.wait_reason(partition));

        let has_metadata_request =
            self.calls.any(|pending| *pending == ConsumerRequestKind::Metadata);
        self.needs_metadata |= now_ms >= self.metadata_until_ms;
        if self.needs_metadata && !has_metadata_request {
            if now_ms >= self.not_before_ms {
                self.needs_metadata = false;
                let request = ClientMetadataCache::build_request(Some(&self.topics), false);
                let to = if std::mem::take(&mut self.has_stale_metadata) {
                    self.next_metadata_target()
                } else {
                    DestinationBroker::Any
                };
                self.send_request(&mut output, to, request, ConsumerRequestKind::Metadata);
            } else {
                output.wake_at(self.not_before_ms);
            }
        }
        output
    }

    /// Passes a response to the handler for its request. A failed request is repeated later.
    fn on_result(&mut self, now_ms: u64, call: u64, result: ClientRequestResult) {
        let Some(pending) = self.calls.pending.remove(&call) else { return };

        match (pending, result) {
            (ConsumerRequestKind::Metadata, ClientRequestResult::Response(response)) => {
                self.has_metadata_failed = false;
                self.on_metadata(now_ms, &response)
            }
            (ConsumerRequestKind::Metadata, ClientRequestResult::Failed(_)) => {
                self.has_metadata_failed = true;
                self.needs_metadata = true;
                self.not_before_ms = now_ms + RETRY_BACKOFF_MS;
            }
            (ConsumerRequestKind::Offsets(partitions, assignments), result) => {
                self.on_list_offsets(now_ms, &partitions, assignments, result.response());
            }
            (ConsumerRequestKind::EndOffsets(partitions, _), result) => {
                self.on_end_offsets(now_ms, &partitions, result.response());
            }
            (ConsumerRequestKind::LocalStarts(broker, partitions), result) => {
                self.fetching_from.remove(&broker);
                self.on_local_starts(partitions, &result);
            }
            (ConsumerRequestKind::Validation(requested), result) => {
                self.on_epoch_end_offsets(now_ms, &requested, result.response());
            }
            (
                ConsumerRequestKind::Fetch(leader, requested, sent_ms),
                ClientRequestResult::Response(response),
            ) => {
                self.fetching_from.remove(&leader);
                self.throttled.on_response(now_ms, leader, &response);
                if let Response::Fetch(reply) = *response {
                    self.plan_next_fetch(now_ms, sent_ms, leader, &reply);
                    self.on_fetch_response(now_ms, leader, &requested, reply);
                }
            }
            (ConsumerRequestKind::Fetch(leader, requested, _), ClientRequestResult::Failed(_)) => {
                // A position that the leader has listed needs no fetch to show that it existed.
                for partition in requested.keys() {
                    let start = self.positions.get(partition).map(|position| position.start);
                    if matches!(start, Some(StartOffset::Earliest | StartOffset::Timestamp(_))) {
                        self.mark_begun(partition);
                    }
                }

                self.fetching_from.remove(&leader);
                self.clear_preferred_replica(leader);
                self.sizer.on_timeout();

                // Leaders that fail in turn do not delay a request that already waits.
                if !self.needs_metadata {
                    self.needs_metadata = true;
                    self.not_before_ms = now_ms + RETRY_BACKOFF_MS;
                }

                for (partition, position) in &mut self.positions {
                    if self.metadata.leader(partition) == Some(leader) {
                        position.not_before_ms = now_ms + RETRY_BACKOFF_MS;
                    }
                }
            }
        }
    }
}

#[cfg(test)]
mod tests;
