//! Sends the requests of a [`TopicScan`] to the leaders.
//!
//! Invariants: each broker has at most one request in flight. A broker may hold a fetch only while
//! none of its partitions has a backlog, or while it reads tiered storage, so that paging never
//! waits for new records.

use super::{PartitionScan, ScanIsolation, ScanRequest, TopicScan};
use kafka_protocol::messages::fetch_request::{FetchPartition, FetchTopic};
use kafka_protocol::messages::{BrokerId as WireBrokerId, FetchRequest, ListOffsetsResponse};
use kafkarium_client::ReadApi;
use kafkarium_client::consumer::empty_fetches::{
    EmptyFetches, REMOTE_MAX_WAIT_MS, is_conclusively_empty,
};
use kafkarium_client::metadata::{ClientMetadataCache, to_topic_name};
use kafkarium_client::producer::is_retriable;
use kafkarium_client::{
    Client, ClientRequestResult, ClientStateMachineOutput, DestinationBroker,
    OutgoingClientRequest, retries_read,
};
use kafkarium_protocol::codec::{Request, Response};
use kafkarium_protocol::error::ErrorCode;
use kafkarium_protocol::fetch::ClientFetchResponse;
use kafkarium_protocol::ids::BrokerId;
use kafkarium_protocol::requests::{OffsetQuery, list_offsets_request};
use kafkarium_view::{TailDirection, TailTopicState, TailUpdate};
use std::collections::BTreeMap;

/// How soon a deleted or replaced topic, and a new partition, are noticed.
const METADATA_MAX_AGE_MS: u64 = 3_000;
const REQUEST_TIMEOUT_MS: u64 = 10_000;
const RETRY_BACKOFF_MS: u64 = 100;
/// The pause after an error that a retry is unlikely to remove.
const ERROR_BACKOFF_MS: u64 = 1_000;
/// A partition whose request gets no good response for this long is unavailable.
const UNAVAILABLE_AFTER_MS: u64 = 2_000;
/// `fetch.max.wait.ms` at the end of the logs.
const FETCH_MAX_WAIT_MS: i32 = 250;
/// `fetch.max.bytes`, which all partitions of the topic share.
const FETCH_MAX_BYTES: usize = 4 << 20;
/// The limits of `max.partition.fetch.bytes`.
const PARTITION_BYTES_MIN: usize = 16 << 10;
const PARTITION_BYTES_MAX: usize = 256 << 10;

#[derive(Debug, Clone)]
enum InFlight {
    Metadata,
    /// What each partition has asked of this broker.
    Partitions(BrokerId, BTreeMap<i32, ScanRequest>),
}

/// The client of a scan.
#[derive(Debug, Clone)]
pub struct TopicScanClient {
    pub scan: TopicScan,
    /// Why the metadata of the topic is refused.
    pub topic_error: Option<ErrorCode>,
    metadata: ClientMetadataCache,
    metadata_due_ms: u64,
    addresses: Vec<(BrokerId, String, u16)>,
    in_flight: BTreeMap<u64, InFlight>,
    last_request_id: u64,
    /// When each broker may get its next request, after an error or a throttle.
    not_before_ms: BTreeMap<BrokerId, u64>,
    /// Since when each partition needs a response.
    waiting_since_ms: BTreeMap<i32, u64>,
}

/// Whether the next fetch of a partition is known to read tiered storage.
fn reads_remote_storage(partition: &PartitionScan) -> bool {
    let Some(ScanRequest::Fetch(offset, _)) = partition.next_request() else { return false };
    partition.empty_fetches.is_remote(offset)
}

impl TopicScanClient {
    pub fn new(scan: TopicScan) -> TopicScanClient {
        TopicScanClient {
            scan,
            topic_error: None,
            metadata: ClientMetadataCache::default(),
            metadata_due_ms: 0,
            addresses: Vec::new(),
            in_flight: BTreeMap::new(),
            last_request_id: 0,
            not_before_ms: BTreeMap::new(),
            waiting_since_ms: BTreeMap::new(),
        }
    }

    /// The state of the scan, with the error of its topic.
    pub fn take_status(&mut self) -> TailUpdate {
        let mut status = self.scan.take_status();
        if let Some(error) = self.topic_error {
            status.problem = format!("{}: {error}", self.scan.request.topic);
        }
        status
    }

    fn send(&mut self, output: &mut ClientStateMachineOutput, request: Request, purpose: InFlight) {
        let to = match purpose {
            InFlight::Metadata => DestinationBroker::Any,
            // A fetch that the broker holds must not delay the metadata.
            InFlight::Partitions(broker, _) => DestinationBroker::Coordinator(broker),
        };

        self.last_request_id += 1;
        let id = self.last_request_id;
        self.in_flight.insert(id, purpose);
        let timeout_ms = REQUEST_TIMEOUT_MS;
        output.requests.push(OutgoingClientRequest {
            id,
            to,
            request,
            timeout_ms,
            expects_response: true,
        });
    }

    fn refresh_metadata_soon(&mut self, now_ms: u64) {
        self.metadata_due_ms = self.metadata_due_ms.min(now_ms + RETRY_BACKOFF_MS);
    }

    /// Marks the partitions that have waited too long. Returns the partitions of each leader.
    fn partitions_by_leader(&mut self, now_ms: u64) -> BTreeMap<BrokerId, Vec<i32>> {
        let mut by_leader: BTreeMap<BrokerId, Vec<i32>> = BTreeMap::new();
        let mut lacks_leader = false;
        // A broker that reads tiered storage holds the fetch for all its partitions.
        let reads_remote = self.scan.partitions.values().any(reads_remote_storage);
        let hold_ms = if reads_remote { u64::from(REMOTE_MAX_WAIT_MS) } else { 0 };

        for partition in self.scan.partitions.values_mut() {
            let number = partition.number();
            if partition.next_request().is_some() {
                let since_ms = *self.waiting_since_ms.entry(number).or_insert(now_ms);
                partition.is_unavailable = now_ms >= since_ms + hold_ms + UNAVAILABLE_AFTER_MS;
            }

            match self.metadata.leader(&partition.name) {
                Some(leader) => by_leader.entry(leader).or_default().push(number),
                None => lacks_leader = true,
            }
        }

        if lacks_leader {
            self.metadata_due_ms = self.metadata_due_ms.min(now_ms + ERROR_BACKOFF_MS);
        }
        by_leader
    }

    /// The next request to the leader of some partitions, and what each of them asks in it.
    fn build_request(&mut self, numbers: &[i32]) -> Option<(Request, BTreeMap<i32, ScanRequest>)> {
        let mut partitions =
            Vec::from_iter(numbers.iter().map(|number| &self.scan.partitions[number]));
        // Only the first partition is sure to get a batch, whatever its size.
        partitions.sort_by_key(|partition| !partition.is_starved());
        let has_backlog =
            partitions.iter().any(|partition| partition.has_backlog() && !partition.is_unparsable);

        let mut lookups = Vec::new();
        let mut fetches = Vec::new();
        for partition in partitions {
            match partition.next_request() {
                Some(ScanRequest::ListOffsets(timestamp_ms)) => {
                    lookups.push((partition, timestamp_ms))
                }
                // A partition at its end is not fetched while its broker cannot hold the request.
                Some(ScanRequest::Fetch(..)) if has_backlog && !partition.has_backlog() => {
                    self.waiting_since_ms.remove(&partition.number());
                }
                Some(ScanRequest::Fetch(offset, isolation)) => {
                    fetches.push((partition, offset, isolation))
                }
                None => {}
            }
        }

        if !lookups.is_empty() {
            let asked = lookups
                .iter()
                .map(|(partition, at)| (partition.number(), ScanRequest::ListOffsets(*at)));
            return Some((self.lookup_request(&lookups), asked.collect()));
        }

        let (.., isolation) = *fetches.first()?;
        fetches.retain(|(.., own)| *own == isolation);
        let asked = fetches.iter().map(|(partition, offset, _)| {
            (partition.number(), ScanRequest::Fetch(*offset, isolation))
        });
        Some((self.fetch_request(&fetches, isolation, has_backlog), asked.collect()))
    }

    fn lookup_request(&self, lookups: &[(&PartitionScan, i64)]) -> Request {
        let queries = lookups.iter().map(|(partition, timestamp_ms)| OffsetQuery {
            topic: &self.scan.request.topic,
            partition: partition.number(),
            timestamp: *timestamp_ms,
            leader_epoch: self.metadata.leader_epoch(&partition.name),
        });
        Request::ListOffsets(list_offsets_request(queries))
    }

    /// A fetch of each partition from its offset. With `has_backlog` the broker answers at once,
    /// unless it reads tiered storage.
    fn fetch_request(
        &self,
        fetches: &[(&PartitionScan, i64, ScanIsolation)],
        isolation: ScanIsolation,
        has_backlog: bool,
    ) -> Request {
        let share = (FETCH_MAX_BYTES / self.scan.partitions.len())
            .clamp(PARTITION_BYTES_MIN, PARTITION_BYTES_MAX);
        let parts = fetches.iter().map(|(partition, offset, _)| {
            FetchPartition::default()
                .with_partition(partition.number())
                .with_current_leader_epoch(self.metadata.leader_epoch(&partition.name))
                .with_fetch_offset(*offset)
                .with_log_start_offset(-1)
                .with_partition_max_bytes(share as i32)
        });

        let max_wait_ms = if fetches.iter().any(|(partition, ..)| reads_remote_storage(partition)) {
            REMOTE_MAX_WAIT_MS.cast_signed()
        } else if has_backlog {
            0
        } else {
            FETCH_MAX_WAIT_MS
        };

        // By its name, a bounded scan could continue in a later topic without noticing.
        let id = match self.scan.topic {
            TailTopicState::Exists(id) if self.scan.is_bounded => uuid::Uuid::from_u128(id),
            _ => uuid::Uuid::nil(),
        };
        let topic = FetchTopic::default()
            .with_topic_id(id)
            .with_topic(to_topic_name(&self.scan.request.topic))
            .with_partitions(parts.collect());
        let request = FetchRequest::default()
            .with_replica_id(WireBrokerId(-1))
            .with_max_wait_ms(max_wait_ms)
            .with_min_bytes(1)
            .with_max_bytes(FETCH_MAX_BYTES as i32)
            .with_isolation_level(i8::from(isolation == ScanIsolation::ReadCommitted))
            .with_session_epoch(-1)
            .with_topics(vec![topic]);
        Request::Fetch(request)
    }

    /// Takes over the leaders and partitions of the topic, or its error.
    fn on_metadata(&mut self, response: &Response) {
        let partitions = self.scan.partitions.values();
        let leaders = Vec::from_iter(partitions.map(|one| self.metadata.leader(&one.name)));
        self.addresses = self.metadata.update(response);
        for (partition, leader) in self.scan.partitions.values_mut().zip(leaders) {
            if self.metadata.leader(&partition.name) != leader {
                partition.empty_fetches = EmptyFetches::default();
            }
        }

        let Response::Metadata(response) = response else { return };
        let Some(topic) = response.topics.first() else { return };

        let error = ErrorCode::from_code(topic.error_code);
        self.topic_error = (!error.is_none() && !is_retriable(error)).then_some(error);
        if error == ErrorCode::UnknownTopicOrPartition {
            self.scan.on_topic_missing();
        } else if !topic.partitions.is_empty() {
            self.scan.on_topic(
                topic.topic_id.as_u128(),
                topic.partitions.iter().map(|part| part.partition_index),
            );
        }

        if !self.scan.is_bounded {
            self.expire_log_offsets();
        }
    }

    /// Lets the partitions that are not fetched list their offsets again. While the reader pauses,
    /// nothing else shows how far the logs have grown, and which records were deleted.
    fn expire_log_offsets(&mut self) {
        let is_idle = |partition: &PartitionScan| partition.next_request().is_none();
        let is_forward = self.scan.request.direction == TailDirection::Forward;
        let has_stopped_following = is_forward && self.scan.partitions.values().any(is_idle);

        for partition in self.scan.partitions_mut() {
            partition.is_start_stale |= has_stopped_following || is_idle(partition);
            partition.is_end_stale |= has_stopped_following;
        }
    }

    /// The partition of a response without an error, if it still needs what it has asked for.
    fn accept(
        &mut self,
        now_ms: u64,
        broker: BrokerId,
        (number, asked): (i32, ScanRequest),
        error: ErrorCode,
    ) -> Option<&mut PartitionScan> {
        if !error.is_none() {
            let api = match asked {
                ScanRequest::ListOffsets(_) => ReadApi::ListOffsets,
                ScanRequest::Fetch(..) => ReadApi::Fetch,
            };
            let is_retried = retries_read(api, error);
            let is_permanent = !is_retried && error != ErrorCode::OffsetOutOfRange;
            let backoff_ms = if is_permanent { ERROR_BACKOFF_MS } else { RETRY_BACKOFF_MS };
            self.not_before_ms.insert(broker, now_ms + backoff_ms);
            self.refresh_metadata_soon(now_ms);

            let partition = self.scan.partitions.get_mut(&number)?;
            partition.empty_fetches.clear();
            // An error that lasts is named, unless it only shows a change of the leader.
            let is_lasting = is_retried && !is_retriable(error) && partition.is_unavailable;
            if is_permanent || is_lasting {
                partition.error = Some(format!("{}: {error}", partition.name));
            } else if error == ErrorCode::OffsetOutOfRange {
                partition.on_offset_out_of_range();
            }
            return None;
        }

        self.waiting_since_ms.remove(&number);
        let partition = self.scan.partitions.get_mut(&number)?;
        if std::mem::take(&mut partition.is_unavailable) {
            partition.error = None;
        }
        (partition.next_request() == Some(asked)).then_some(partition)
    }

    fn on_offsets(
        &mut self,
        now_ms: u64,
        broker: BrokerId,
        asked: &BTreeMap<i32, ScanRequest>,
        response: &ListOffsetsResponse,
    ) {
        for part in response.topics.iter().flat_map(|topic| &topic.partitions) {
            let number = part.partition_index;
            let Some(&request @ ScanRequest::ListOffsets(timestamp_ms)) = asked.get(&number) else {
                continue;
            };
            let error = ErrorCode::from_code(part.error_code);
            if let Some(partition) = self.accept(now_ms, broker, (number, request), error) {
                partition.on_offset(timestamp_ms, part.offset);
            }
        }
    }

    /// Gives each partition its part of a fetch response, and sets when the broker is asked again.
    fn on_records(
        &mut self,
        now_ms: u64,
        broker: BrokerId,
        asked: &BTreeMap<i32, ScanRequest>,
        response: &ClientFetchResponse,
    ) {
        if !response.error.is_none() {
            // The error is that of every partition, and the response names none.
            for (number, request) in asked {
                self.accept(now_ms, broker, (*number, *request), response.error);
            }
            return;
        }

        let throttle_ms = u64::try_from(response.throttle_time_ms).unwrap_or(0);
        let had_room = is_conclusively_empty(response);
        let awaits_remote = had_room && self.scan.partitions.values().any(reads_remote_storage);
        let backoff_ms =
            if awaits_remote { throttle_ms.max(RETRY_BACKOFF_MS) } else { throttle_ms };
        self.not_before_ms.insert(broker, now_ms + backoff_ms);

        for part in response.topics.iter().flat_map(|topic| &topic.partitions) {
            let Some(&request @ ScanRequest::Fetch(offset, isolation)) = asked.get(&part.partition)
            else {
                continue;
            };
            if let Some(partition) =
                self.accept(now_ms, broker, (part.partition, request), part.error)
            {
                partition.on_fetched(now_ms, offset, isolation, part, had_room);
            }
        }
    }
}

impl Client for TopicScanClient {
    /// Sends a request to each leader that has none in flight, and renews the metadata when due.
    fn poll(&mut self, now_ms: u64) -> ClientStateMachineOutput {
        let addresses = std::mem::take(&mut self.addresses);
        let mut output =
            ClientStateMachineOutput { addresses, ..ClientStateMachineOutput::default() };

        for (leader, numbers) in self.partitions_by_leader(now_ms) {
            let is_busy = |purpose: &InFlight| matches!(purpose, InFlight::Partitions(broker, _) if *broker == leader);
            if self.in_flight.values().any(is_busy) {
                continue;
            }

            let not_before_ms = self.not_before_ms.get(&leader).copied().unwrap_or(0);
            if now_ms < not_before_ms {
                output.wake_at(not_before_ms);
            } else if let Some((request, asked)) = self.build_request(&numbers) {
                self.send(&mut output, request, InFlight::Partitions(leader, asked));
            }
        }

        let awaits_metadata =
            self.in_flight.values().any(|purpose| matches!(purpose, InFlight::Metadata));
        if now_ms < self.metadata_due_ms {
            output.wake_at(self.metadata_due_ms);
        } else if !awaits_metadata {
            self.metadata_due_ms = now_ms + METADATA_MAX_AGE_MS;
            let request = ClientMetadataCache::build_request(
                Some(std::slice::from_ref(&self.scan.request.topic)),
                false,
            );
            self.send(&mut output, request, InFlight::Metadata);
        }
        output
    }

    fn on_result(&mut self, now_ms: u64, call: u64, result: ClientRequestResult) {
        let Some(purpose) = self.in_flight.remove(&call) else { return };
        let ClientRequestResult::Response(response) = result else {
            if let InFlight::Partitions(broker, _) = purpose {
                self.not_before_ms.insert(broker, now_ms + RETRY_BACKOFF_MS);
            }
            self.refresh_metadata_soon(now_ms);
            return;
        };

        match (purpose, &*response) {
            (InFlight::Metadata, response) => self.on_metadata(response),
            (InFlight::Partitions(broker, asked), Response::ListOffsets(offsets)) => {
                self.on_offsets(now_ms, broker, &asked, offsets);
            }
            (InFlight::Partitions(broker, asked), Response::Fetch(records)) => {
                self.on_records(now_ms, broker, &asked, records);
            }
            (InFlight::Partitions(..), _) => {}
        }
    }
}
