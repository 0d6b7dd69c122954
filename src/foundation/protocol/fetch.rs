//! The response to Fetch with records by reference: a `Vec<Batch>` for each partition instead of
//! one contiguous field, and an encoder that writes the fields around the records and the records'
//! own pieces.
//!
//! Tests compare it with `kafka-protocol`'s decoder for every version. An empty partition has
//! records of length 0, never null, because librdkafka refuses null.

use crate::batch::{Batch, BatchError, HEADER_SIZE};
use crate::error::ErrorCode;
use crate::ids::{BrokerId, CurrentLeaderHint, EpochEnd, TopicId};
use crate::varint;
use bytes::{BufMut, Bytes, BytesMut};

/// The response to Fetch.
#[derive(Debug, Clone, PartialEq)]
pub struct ClientFetchResponse {
    /// How long the client has to wait before its next request, in milliseconds.
    pub throttle_time_ms: i32,
    /// An error for the complete request.
    pub error: ErrorCode,
    /// The fetch session (KIP-227); 0 for none.
    pub session_id: i32,
    /// The topics with records or errors.
    pub topics: Vec<FetchReplyTopic>,
    /// Addresses of the leaders named in errors (KIP-951, version 16 on).
    pub node_endpoints: Vec<NodeEndpoint>,
}

impl ClientFetchResponse {
    /// An error response without a session.
    pub fn from_error(error: ErrorCode) -> ClientFetchResponse {
        ClientFetchResponse {
            throttle_time_ms: 0,
            error,
            session_id: 0,
            topics: Vec::new(),
            node_endpoints: Vec::new(),
        }
    }
}

/// One topic of a [`ClientFetchResponse`].
#[derive(Debug, Clone, PartialEq)]
pub struct FetchReplyTopic {
    /// Its name, for versions up to 12.
    pub name: String,
    /// Its id, for versions from 13 on.
    pub id: TopicId,
    pub partitions: Vec<FetchReplyPartition>,
}

/// One partition of a [`ClientFetchResponse`].
#[derive(Debug, Clone, PartialEq)]
pub struct FetchReplyPartition {
    pub partition: i32,
    /// `None`, or why there are no records.
    pub error: ErrorCode,
    pub high_watermark: i64,
    /// Where consumers with read_committed stop.
    pub last_stable_offset: i64,
    pub log_start_offset: i64,
    /// Aborted transactions within the records (read_committed only).
    pub aborted: Option<Vec<AbortedTransaction>>,
    /// A closer replica for the next fetches (KIP-392).
    pub preferred_read_replica: Option<BrokerId>,
    pub records: Vec<Batch>,
    /// Why a client cannot parse the bytes that follow `records`. It is not on the wire.
    pub parse_error: Option<BatchError>,
    /// With an error: the current leader (KIP-951).
    pub current_leader: Option<CurrentLeaderHint>,
    /// Where the logs diverge (KIP-595).
    pub diverging_epoch: Option<EpochEnd>,
}

impl FetchReplyPartition {
    /// An error without records.
    pub fn from_error(partition: i32, error: ErrorCode) -> FetchReplyPartition {
        let is_before_replica_access = matches!(
            error,
            ErrorCode::UnknownTopicOrPartition
                | ErrorCode::UnknownTopicId
                | ErrorCode::TopicAuthorizationFailed
                | ErrorCode::InvalidRequest
        );

        FetchReplyPartition {
            partition,
            error,
            high_watermark: -1,
            last_stable_offset: -1,
            log_start_offset: -1,
            // Kafka has an empty list for errors before it accesses a replica
            // (`FetchResponse.partitionResponse`).
            aborted: is_before_replica_access.then(Vec::new),
            preferred_read_replica: None,
            records: Vec::new(),
            parse_error: None,
            current_leader: None,
            diverging_epoch: None,
        }
    }

    /// The size of its records, in bytes.
    pub fn records_size(&self) -> usize {
        self.records.iter().map(Batch::size).sum()
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct AbortedTransaction {
    pub producer_id: i64,
    pub first_offset: i64,
}

/// The address of a broker.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct NodeEndpoint {
    pub broker: BrokerId,
    pub host: String,
    pub port: u16,
    pub rack: Option<String>,
}

/// The first version with compact lengths and tagged fields.
const FLEXIBLE_FROM: i16 = 12;

/// Smaller records of a batch are copied among the fields instead of being a separate piece, in
/// bytes.
const MAX_COPIED_BYTES: usize = 512;
/// The approximate size of the fields around a partition's records, in bytes.
const PARTITION_FIELDS_BYTES: usize = 64;

/// Writes a response as a list of chunks, so that large record batches are shared and not copied.
struct FetchReplyWriter {
    chunks: Vec<Bytes>,
    current: BytesMut,
    flexible: bool,
}

impl FetchReplyWriter {
    fn put_length(&mut self, length: usize) {
        if self.flexible {
            self.put_varint(length + 1);
        } else {
            self.current.put_i32(i32::try_from(length).expect("a response below 2 GiB"));
        }
    }

    fn put_varint(&mut self, value: usize) {
        varint::put_u64(&mut self.current, u64::try_from(value).expect("a length fits 64 bits"));
    }

    fn put_string(&mut self, text: &str) {
        if self.flexible {
            self.put_varint(text.len() + 1);
        } else {
            self.current.put_i16(i16::try_from(text.len()).expect("a name below 32 KiB"));
        }
        self.current.put_slice(text.as_bytes());
    }

    /// Adds a batch's records: by reference, unless a copy costs less than another piece.
    fn put_records(&mut self, body: &Bytes) {
        if body.len() <= MAX_COPIED_BYTES {
            return self.current.put_slice(body);
        }
        self.chunks.push(self.current.split().freeze());
        self.chunks.push(body.clone());
    }

    fn put_tagged_field(&mut self, tag: usize, body: &[u8]) {
        self.put_varint(tag);
        self.put_varint(body.len());
        self.current.put_slice(body);
    }
}

/// Encodes the response's body for a version, as pieces in order.
///
/// # Panics
/// If the response is larger than 2 GiB, or a name than 32 KiB.
pub(crate) fn encode_response_body(reply: &ClientFetchResponse, version: i16) -> Vec<Bytes> {
    // The buffer is sized for everything but the bodies of the batches.
    let mut partitions = 0;
    let mut batches = 0;
    for partition in reply.topics.iter().flat_map(|topic| &topic.partitions) {
        partitions += 1;
        batches += partition.records.len();
    }
    let fields = 256 + PARTITION_FIELDS_BYTES * partitions + HEADER_SIZE * batches;
    let mut to = FetchReplyWriter {
        chunks: Vec::with_capacity(2 * batches + 1),
        current: BytesMut::with_capacity(fields),
        flexible: version >= FLEXIBLE_FROM,
    };

    to.current.put_i32(reply.throttle_time_ms);
    if version >= 7 {
        to.current.put_i16(reply.error.code());
        to.current.put_i32(reply.session_id);
    }

    to.put_length(reply.topics.len());
    for topic in &reply.topics {
        if version >= 13 {
            to.current.put_slice(topic.id.0.as_bytes());
        } else {
            to.put_string(&topic.name);
        }
        to.put_length(topic.partitions.len());
        for partition in &topic.partitions {
            encode_partition(&mut to, partition, version);
        }
        if to.flexible {
            // No tagged fields.
            to.put_varint(0);
        }
    }

    if to.flexible {
        encode_endpoints(&mut to, &reply.node_endpoints, version);
    }

    if !to.current.is_empty() {
        to.chunks.push(to.current.freeze());
    }
    to.chunks
}

/// Writes the fields of a partition that a version has, and its batches.
fn encode_partition(to: &mut FetchReplyWriter, partition: &FetchReplyPartition, version: i16) {
    to.current.put_i32(partition.partition);
    to.current.put_i16(partition.error.code());
    to.current.put_i64(partition.high_watermark);
    to.current.put_i64(partition.last_stable_offset);
    if version >= 5 {
        to.current.put_i64(partition.log_start_offset);
    }

    match &partition.aborted {
        Some(aborted) => {
            to.put_length(aborted.len());
            for transaction in aborted {
                to.current.put_i64(transaction.producer_id);
                to.current.put_i64(transaction.first_offset);
                if to.flexible {
                    // No tagged fields.
                    to.put_varint(0);
                }
            }
        }

        // A null array.
        None if to.flexible => to.put_varint(0),
        None => to.current.put_i32(-1),
    }

    if version >= 11 {
        to.current.put_i32(partition.preferred_read_replica.map_or(-1, |broker| broker.0));
    }

    to.put_length(partition.records_size());
    for batch in &partition.records {
        to.current.put_slice(batch.header_bytes());
        to.put_records(batch.body());
    }

    if to.flexible {
        encode_partition_tags(to, partition);
    }
}

/// Writes the tagged fields of a partition. Each is a structure that ends with its own count of
/// tagged fields, 0.
fn encode_partition_tags(to: &mut FetchReplyWriter, partition: &FetchReplyPartition) {
    to.put_varint(
        usize::from(partition.diverging_epoch.is_some())
            + usize::from(partition.current_leader.is_some()),
    );

    if let Some(end) = partition.diverging_epoch {
        let mut body = BytesMut::with_capacity(13);
        body.put_i32(end.epoch);
        body.put_i64(end.end_offset);
        body.put_u8(0);
        to.put_tagged_field(0, &body);
    }

    if let Some(leader) = partition.current_leader {
        let mut body = BytesMut::with_capacity(9);
        body.put_i32(leader.broker.map_or(-1, |broker| broker.0));
        body.put_i32(leader.epoch);
        body.put_u8(0);
        to.put_tagged_field(1, &body);
    }
}

/// Writes the tagged fields of the response. The only one has the addresses of brokers.
fn encode_endpoints(to: &mut FetchReplyWriter, endpoints: &[NodeEndpoint], version: i16) {
    if version < 16 || endpoints.is_empty() {
        to.put_varint(0);
        return;
    }

    let mut inner =
        FetchReplyWriter { chunks: Vec::new(), current: BytesMut::new(), flexible: true };
    inner.put_length(endpoints.len());
    for endpoint in endpoints {
        inner.current.put_i32(endpoint.broker.0);
        inner.put_string(&endpoint.host);
        inner.current.put_i32(i32::from(endpoint.port));
        match &endpoint.rack {
            Some(rack) => inner.put_string(rack),
            None => inner.put_varint(0),
        }
        inner.put_varint(0);
    }

    to.put_varint(1);
    to.put_tagged_field(0, &inner.current);
}

/// Converts the crate's decoded response, for our own clients.
pub(crate) fn response_from_wire(
    response: kafka_protocol::messages::FetchResponse,
) -> ClientFetchResponse {
    let mut topics = Vec::with_capacity(response.responses.len());
    for topic in response.responses {
        let partitions = topic.partitions.into_iter().map(partition_from_wire).collect();
        topics.push(FetchReplyTopic {
            name: topic.topic.0.to_string(),
            id: TopicId(topic.topic_id),
            partitions,
        });
    }

    let endpoint = |node: kafka_protocol::messages::fetch_response::NodeEndpoint| NodeEndpoint {
        broker: BrokerId(node.node_id.0),
        host: node.host.to_string(),
        port: u16::try_from(node.port).unwrap_or(0),
        rack: node.rack.map(|rack| rack.to_string()),
    };

    ClientFetchResponse {
        throttle_time_ms: response.throttle_time_ms,
        error: ErrorCode::from_code(response.error_code),
        session_id: response.session_id,
        topics,
        node_endpoints: response.node_endpoints.into_iter().map(endpoint).collect(),
    }
}

fn partition_from_wire(
    data: kafka_protocol::messages::fetch_response::PartitionData,
) -> FetchReplyPartition {
    let broker = |id: i32| (id >= 0).then_some(BrokerId(id));
    let diverging = data.diverging_epoch;
    let leader = data.current_leader;
    let (records, parse_error) = parse_complete_batches(&data.records.unwrap_or_default());

    FetchReplyPartition {
        partition: data.partition_index,
        error: ErrorCode::from_code(data.error_code),
        high_watermark: data.high_watermark,
        last_stable_offset: data.last_stable_offset,
        log_start_offset: data.log_start_offset,
        aborted: data.aborted_transactions.map(|aborted| {
            let one =
                |transaction: kafka_protocol::messages::fetch_response::AbortedTransaction| {
                    AbortedTransaction {
                        producer_id: transaction.producer_id.0,
                        first_offset: transaction.first_offset,
                    }
                };
            aborted.into_iter().map(one).collect()
        }),
        preferred_read_replica: broker(data.preferred_read_replica.0),
        records,
        parse_error,
        current_leader: (leader.leader_epoch >= 0).then(|| CurrentLeaderHint {
            broker: broker(leader.leader_id.0),
            epoch: leader.leader_epoch,
        }),
        diverging_epoch: (diverging.end_offset >= 0)
            .then_some(EpochEnd { epoch: diverging.epoch, end_offset: diverging.end_offset }),
    }
}

/// The complete batches, because a broker may cut the last one at the size limit (Kafka's does).
/// An invalid batch ends them, and concerns no other partition of the response.
pub fn parse_complete_batches(bytes: &Bytes) -> (Vec<Batch>, Option<BatchError>) {
    let mut batches = Vec::new();
    let mut at = 0;
    while at < bytes.len() {
        match Batch::parse(bytes, at) {
            Ok(batch) => {
                at += batch.size();
                batches.push(batch);
            }
            Err(BatchError::Truncated) => break,
            Err(error) => return (batches, Some(error)),
        }
    }
    (batches, None)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::batch::BatchHeader;
    use kafka_protocol::messages::FetchResponse;
    use kafka_protocol::protocol::Decodable;

    fn batch(base_offset: i64) -> Batch {
        let header = BatchHeader {
            base_offset,
            length: 0,
            leader_epoch: 2,
            magic: 2,
            crc: 0,
            attributes: 0,
            last_offset_delta: 0,
            base_timestamp: 5,
            max_timestamp: 5,
            producer_id: -1,
            producer_epoch: -1,
            base_sequence: -1,
            record_count: 1,
        };
        let body =
            if base_offset % 2 == 0 { vec![7; 2 * MAX_COPIED_BYTES] } else { b"record".to_vec() };
        Batch::from_parts(header, Bytes::from(body))
    }

    fn reply(version: i16) -> ClientFetchResponse {
        let full = FetchReplyPartition {
            error: ErrorCode::None,
            high_watermark: 9,
            last_stable_offset: 8,
            log_start_offset: if version >= 5 { 1 } else { -1 },
            aborted: Some(vec![AbortedTransaction { producer_id: 3, first_offset: 4 }]),
            preferred_read_replica: (version >= 11).then_some(BrokerId(2)),
            records: vec![batch(6), batch(7)],
            ..FetchReplyPartition::from_error(0, ErrorCode::None)
        };
        let moved = FetchReplyPartition {
            current_leader: (version >= 12)
                .then_some(CurrentLeaderHint { broker: Some(BrokerId(3)), epoch: 7 }),
            diverging_epoch: (version >= 12).then_some(EpochEnd { epoch: 1, end_offset: 4 }),
            ..FetchReplyPartition::from_error(1, ErrorCode::NotLeaderOrFollower)
        };
        let by_id = version >= 13;
        let topic = FetchReplyTopic {
            name: if by_id { String::new() } else { "orders".to_owned() },
            id: if by_id { TopicId(uuid::Uuid::from_u128(77)) } else { TopicId::NONE },
            partitions: vec![full, moved],
        };
        let endpoint = NodeEndpoint {
            broker: BrokerId(3),
            host: "127.0.0.1".to_owned(),
            port: 9094,
            rack: None,
        };
        ClientFetchResponse {
            throttle_time_ms: 250,
            error: ErrorCode::None,
            session_id: if version >= 7 { 12 } else { 0 },
            topics: vec![topic],
            node_endpoints: if version >= 16 { vec![endpoint] } else { Vec::new() },
        }
    }

    #[test]
    fn kafka_protocol_decodes_every_version() {
        for version in 4..=18 {
            let written = encode_response_body(&reply(version), version);
            let mut bytes = Bytes::from(written.concat());
            let read =
                FetchResponse::decode(&mut bytes, version).expect("a response of this version");
            assert!(bytes.is_empty(), "version {version} leaves {} bytes", bytes.len());
            assert_eq!(response_from_wire(read), reply(version), "version {version}");
        }
    }

    #[test]
    fn records_are_not_copied() {
        let reply = reply(16);
        let body = reply.topics[0].partitions[0].records[0].body().clone();
        let chunks = encode_response_body(&reply, 16);
        assert!(chunks.iter().any(|piece| piece.as_ptr() == body.as_ptr()));
        assert_eq!(chunks.len(), 3, "a head and a small body are among the fields");
    }
}
