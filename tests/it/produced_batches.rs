//! Odd record batches over the wire, each with what Apache Kafka 4.3.1 answered to the same, or
//! answers by its source: its code is ours, or `docs/contributing/conformance.md` says why not.

use crate::support::http::get_json;
use crate::support::{ServerProcess, TIMEOUT, eventually};
use bytes::Bytes;
use kafka_protocol::messages::produce_request::{PartitionProduceData, TopicProduceData};
use kafka_protocol::messages::produce_response::PartitionProduceResponse;
use kafka_protocol::messages::{ProduceRequest, TopicName, TransactionalId};
use kafka_protocol::protocol::StrBytes;
use kafkarium_protocol::batch::{Batch, BatchHeader, HEADER_SIZE};
use kafkarium_protocol::codec::{self, Request, RequestHeader, Response};
use kafkarium_protocol::error::ErrorCode;
use kafkarium_protocol::records::{BatchBuilder, Compression};
use std::io::{Read, Write};
use std::net::TcpStream;

const PRODUCE_VERSION: i16 = 9;
/// Positions of the CRC, the attributes and the magic byte.
const CRC_AT: usize = 17;
const ATTRIBUTES_AT: usize = 21;
const MAGIC_AT: usize = 16;

/// A leader that is spoken to in frames.
struct LeaderConnection(TcpStream);

impl LeaderConnection {
    /// The leader of a topic's only partition.
    fn connect(server: &ServerProcess, topic: &str) -> LeaderConnection {
        eventually("a leader that takes records", || {
            (1..=3).find_map(|broker| {
                let stream = TcpStream::connect(("127.0.0.1", server.port(broker))).ok()?;
                stream.set_read_timeout(Some(TIMEOUT)).expect("a socket");
                let mut leader = LeaderConnection(stream);
                let response = leader.produce(topic, Some(batch(1).to_bytes()), None);
                (response.error_code == 0).then_some(leader)
            })
        })
    }

    fn produce(
        &mut self,
        topic: &str,
        records: Option<Bytes>,
        id: Option<&str>,
    ) -> PartitionProduceResponse {
        self.try_produce(topic, records, id).expect("an answer")
    }

    /// Fails if the connection ends before the answer.
    fn try_produce(
        &mut self,
        topic: &str,
        records: Option<Bytes>,
        id: Option<&str>,
    ) -> std::io::Result<PartitionProduceResponse> {
        let text = |text: &str| StrBytes::from_string(text.to_owned());
        let data = PartitionProduceData::default().with_index(0).with_records(records);
        let topic = TopicProduceData::default()
            .with_name(TopicName(text(topic)))
            .with_partition_data(vec![data]);
        let request = ProduceRequest::default()
            .with_transactional_id(id.map(|id| TransactionalId(text(id))))
            .with_acks(-1)
            .with_timeout_ms(30_000)
            .with_topic_data(vec![topic]);
        let request = Request::Produce(request);
        let header = RequestHeader {
            api: request.api(),
            version: PRODUCE_VERSION,
            correlation_id: 1,
            client_id: None,
            client_host: None,
        };
        let frame = codec::encode_request(&header, &request).expect("encodes").to_bytes();
        self.0.write_all(&frame).expect("sent");
        let mut length = [0; 4];
        self.0.read_exact(&mut length)?;
        let mut response = vec![0; usize::try_from(u32::from_be_bytes(length)).expect("short")];
        self.0.read_exact(&mut response).expect("a whole answer");
        let (_, response) =
            codec::decode_response(header.api, PRODUCE_VERSION, Bytes::from(response))
                .expect("readable");
        let Response::Produce(mut response) = response else { panic!("the answer to Produce") };
        Ok(response.responses.remove(0).partition_responses.remove(0))
    }
}

/// Records without keys and of the present.
fn batch(records: usize) -> Batch {
    compressed_batch(Compression::None, records)
}

fn compressed_batch(codec: Compression, records: usize) -> Batch {
    let now =
        std::time::SystemTime::now().duration_since(std::time::UNIX_EPOCH).expect("after 1970");
    let now = i64::try_from(now.as_millis()).expect("far ahead");
    let builder = BatchBuilder::new().with_compression(codec);
    (0..records)
        .fold(builder, |builder, _| builder.with_keyless_record(now, b"a value of some length"))
        .build()
        .expect("a batch")
}

fn with_header(records: usize, edit: impl FnOnce(&mut BatchHeader)) -> Bytes {
    let mut header = batch(records).header;
    let body = batch(records).body().clone();
    edit(&mut header);
    Batch::from_parts(header, body).to_bytes()
}

/// With other bytes somewhere, and a CRC that fits them.
fn with_patched_bytes(at: usize, with: &[u8]) -> Bytes {
    let mut bytes = batch(2).to_bytes().to_vec();
    bytes[at..at + with.len()].copy_from_slice(with);
    let crc = crc32c::crc32c(&bytes[ATTRIBUTES_AT..]);
    bytes[CRC_AT..ATTRIBUTES_AT].copy_from_slice(&crc.to_be_bytes());
    bytes.into()
}

/// The same header before another body of the same length.
fn with_body(batch: &Batch, body: Bytes) -> Bytes {
    Batch::from_parts(batch.header, body).to_bytes()
}

/// What a batch is, its bytes, Kafka's code, ours.
type BatchCase = (&'static str, Bytes, i16, ErrorCode);

/// The same code as Kafka.
fn same_as_kafka(name: &'static str, bytes: Bytes, code: ErrorCode) -> BatchCase {
    (name, bytes, code.code(), code)
}

fn malformed_batches() -> Vec<BatchCase> {
    use ErrorCode::{
        CorruptMessage, InvalidRecord, None, TransactionalIdAuthorizationFailed,
        UnsupportedCompressionType,
    };
    let good = batch(2).to_bytes();
    let mut wrong_crc = good.to_vec();
    wrong_crc[CRC_AT] ^= 1;
    let unknown = ErrorCode::UnknownServerError.code();
    vec![
        same_as_kafka("one byte", good.slice(..1), InvalidRecord),
        same_as_kafka("60 bytes", good.slice(..60), InvalidRecord),
        same_as_kafka("cut", good.slice(..good.len() - 1), InvalidRecord),
        same_as_kafka("byte behind", [&good[..], &[0]].concat().into(), None),
        same_as_kafka("another behind", [&good[..], &good[..]].concat().into(), InvalidRecord),
        same_as_kafka("wrong CRC", wrong_crc.into(), CorruptMessage),
        same_as_kafka("magic 0", with_patched_bytes(MAGIC_AT, &[0]), InvalidRecord),
        same_as_kafka("magic 1", with_patched_bytes(MAGIC_AT, &[1]), InvalidRecord),
        same_as_kafka("magic 3", with_patched_bytes(MAGIC_AT, &[3]), CorruptMessage),
        same_as_kafka("magic -1", with_patched_bytes(MAGIC_AT, &[0xFF]), CorruptMessage),
        same_as_kafka(
            "count too high",
            with_header(2, |header| (header.record_count, header.last_offset_delta) = (5, 4)),
            InvalidRecord,
        ),
        same_as_kafka(
            "count too low",
            with_header(2, |header| (header.record_count, header.last_offset_delta) = (1, 0)),
            InvalidRecord,
        ),
        same_as_kafka("count 0", with_header(2, |header| header.record_count = 0), InvalidRecord),
        same_as_kafka("count -1", with_header(2, |header| header.record_count = -1), InvalidRecord),
        same_as_kafka("no records", with_body(&batch(1), Bytes::new()), InvalidRecord),
        same_as_kafka(
            "delta too high",
            with_header(2, |header| header.last_offset_delta = 5),
            InvalidRecord,
        ),
        same_as_kafka(
            "delta too low",
            with_header(2, |header| header.last_offset_delta = 0),
            InvalidRecord,
        ),
        same_as_kafka(
            "delta negative",
            with_header(2, |header| header.last_offset_delta = -1),
            InvalidRecord,
        ),
        same_as_kafka("length too high", with_patched_bytes(8, &[0, 0, 0x10, 0]), InvalidRecord),
        same_as_kafka("length 5", with_patched_bytes(8, &[0, 0, 0, 5]), CorruptMessage),
        same_as_kafka(
            "base offset 5",
            with_header(2, |header| header.base_offset = 5),
            InvalidRecord,
        ),
        same_as_kafka("leader epoch 9", with_header(1, |header| header.leader_epoch = 9), None),
        same_as_kafka("control", with_header(1, |header| header.attributes |= 0x20), InvalidRecord),
        same_as_kafka(
            "transactional",
            with_header(1, |header| header.attributes |= 0x10),
            TransactionalIdAuthorizationFailed,
        ),
        same_as_kafka("append time", with_header(1, |header| header.attributes |= 0x08), None),
        same_as_kafka("delete horizon", with_header(1, |header| header.attributes |= 0x40), None),
        same_as_kafka("attribute 0x80", with_header(1, |header| header.attributes |= 0x80), None),
        same_as_kafka(
            "pid without epoch",
            with_header(1, |header| header.producer_id = 5),
            InvalidRecord,
        ),
        same_as_kafka(
            "sequence without pid",
            with_header(1, |header| header.base_sequence = 5),
            None,
        ),
        same_as_kafka(
            "epoch without pid",
            with_header(1, |header| header.producer_epoch = 5),
            None,
        ),
        (
            "codec 5",
            with_header(1, |header| header.attributes |= 5),
            unknown,
            UnsupportedCompressionType,
        ),
        (
            "codec 7",
            with_header(1, |header| header.attributes |= 7),
            unknown,
            UnsupportedCompressionType,
        ),
        (
            "record garbage",
            with_body(&batch(1), Bytes::from(vec![0xFF; 40])),
            unknown,
            InvalidRecord,
        ),
    ]
}

fn compressed_batches(codec: Compression) -> Vec<BatchCase> {
    let good = compressed_batch(codec, 2);
    let body = good.body().clone();
    let mut too_many = good.header;
    too_many.record_count = 5;
    too_many.last_offset_delta = 4;
    let unknown = ErrorCode::UnknownServerError.code();
    let invalid = ErrorCode::InvalidRecord;
    // To zstd nothing is an empty stream, which holds no record.
    let nothing = if codec == Compression::Zstd { invalid.code() } else { unknown };
    vec![
        same_as_kafka("ok", good.to_bytes(), ErrorCode::None),
        ("garbage", with_body(&good, Bytes::from(vec![0xAB; 40])), unknown, invalid),
        ("cut", with_body(&good, body.slice(..body.len() / 2)), unknown, invalid),
        ("nothing", with_body(&good, Bytes::new()), nothing, invalid),
        same_as_kafka("count too high", Batch::from_parts(too_many, body).to_bytes(), invalid),
    ]
}

#[test]
fn malformed_batches_get_kafkas_error_code_or_a_documented_one() {
    let server = ServerProcess::start(&["--durability=memory"]);
    server.ctl("topic create odd --partitions 1 --replicas 3");
    let mut leader = LeaderConnection::connect(&server, "odd");
    let mut next_offset = 1;
    let mut deviations = Vec::new();
    let compressed = Compression::ALL[1..].iter().flat_map(|codec| compressed_batches(*codec));
    for (name, bytes, kafkas, ours) in malformed_batches().into_iter().chain(compressed) {
        let response = leader.produce("odd", Some(bytes.clone()), None);
        assert_eq!(
            ErrorCode::from_code(response.error_code),
            ours,
            "{name}: {:?}",
            response.error_message
        );
        if ours == ErrorCode::None {
            assert_eq!(response.base_offset, next_offset, "{name}");
            let count =
                bytes[HEADER_SIZE - 4..HEADER_SIZE].try_into().expect("the header's last field");
            next_offset += i64::from(i32::from_be_bytes(count));
        }
        if kafkas != ours.code() {
            deviations.push(name);
        }
    }
    let mut expected = vec!["codec 5", "codec 7", "record garbage"];
    expected.extend(["garbage", "cut", "nothing"].repeat(3));
    expected.extend(["garbage", "cut"]);
    assert_eq!(deviations, expected);
    let response = leader.produce("odd", None, None);
    assert_eq!(
        ErrorCode::from_code(response.error_code),
        ErrorCode::InvalidRecord,
        "Kafka never answers to null"
    );
    // What the log refuses is answered with its start, what is no batch is not
    // (`ReplicaManager.appendToLocalLog`).
    let log_start = |leader: &mut LeaderConnection, bytes| {
        leader.produce("odd", Some(bytes), None).log_start_offset
    };
    assert_eq!(log_start(&mut leader, with_header(2, |header| header.record_count = 0)), 0);
    assert_eq!(log_start(&mut leader, batch(2).to_bytes().slice(..60)), -1);
    let in_no_transaction = with_header(1, |header| header.attributes |= 0x10);
    let response = leader.produce("odd", Some(in_no_transaction), Some("t"));
    assert_eq!(
        ErrorCode::from_code(response.error_code),
        ErrorCode::InvalidRecord,
        "it has no producer"
    );
}

#[test]
fn epochs_and_sequences_are_checked_against_the_producer_state() {
    let server = ServerProcess::start(&["--durability=memory"]);
    server.ctl("topic create known --partitions 1 --replicas 3");
    let mut leader = LeaderConnection::connect(&server, "known");
    let mut send = |epoch: i16, sequence: i32, records: usize| {
        let bytes = with_header(records, |header| {
            header.producer_id = 900;
            header.producer_epoch = epoch;
            header.base_sequence = sequence;
        });
        let response = leader.produce("known", Some(bytes), None);
        (ErrorCode::from_code(response.error_code), response.base_offset)
    };
    use ErrorCode::{InvalidProducerEpoch, InvalidRecord, None as Taken, OutOfOrderSequenceNumber};
    assert_eq!(send(0, 0, 1), (Taken, 1));
    assert_eq!(send(0, 1, 3), (Taken, 2));
    assert_eq!(send(0, 1, 3), (Taken, 2), "again");
    assert_eq!(send(0, 0, 1), (Taken, 1), "the one before again");
    assert_eq!(send(0, 9, 1), (OutOfOrderSequenceNumber, -1), "a gap");
    assert_eq!(send(0, 2, 1), (OutOfOrderSequenceNumber, -1), "a part of an old one");
    assert_eq!(send(-1, 4, 1), (InvalidProducerEpoch, -1), "a negative epoch");
    assert_eq!(send(0, -1, 1), (InvalidRecord, -1), "a negative sequence number");
    assert_eq!(
        send(1, 4, 1),
        (OutOfOrderSequenceNumber, -1),
        "a newer epoch that does not begin with 0"
    );
    assert_eq!(send(1, 0, 1), (Taken, 5));
    assert_eq!(send(0, 4, 1), (InvalidProducerEpoch, -1), "then the old one");
}

#[test]
fn what_a_new_leader_acknowledges_for_the_dead_one_counts_once() {
    let server = ServerProcess::start(&["--durability=memory", "--http", "127.0.0.1:0"]);
    server.ctl("topic create orders --partitions 1 --replicas 3");
    let mut leader = LeaderConnection::connect(&server, "orders");
    let order = with_header(2, |header| {
        (header.producer_id, header.producer_epoch, header.base_sequence) = (900, 0, 0)
    });
    server.ctl("drop next response of Produce");
    leader.try_produce("orders", Some(order.clone()), None).expect_err("nobody was told");
    let acked = || get_json(&server.http(), "/ledger?topic=orders")["acked"].clone();
    assert_eq!(acked(), 1, "the first record of all");
    server.ctl("kill leader of orders-0");
    let mut leader = LeaderConnection::connect(&server, "orders");
    for _ in 0..2 {
        assert_eq!(leader.produce("orders", Some(order.clone()), None).base_offset, 1);
    }
    assert_eq!(acked(), 4, "one to each leader, and two that were sent three times");
}
