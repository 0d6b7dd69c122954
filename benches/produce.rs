//! The cost of the validation of a client's records: a Produce request through one broker, from its
//! frame to the last byte in the database, with and without validation. Without it the batch is
//! handled like a coordinator's. Sockets and followers are left out: a complete cluster spends more
//! on a request, and the validation is a smaller part of that.
//!
//! `cargo bench --bench produce [-- MEGABYTES]`: so many of records (400) before compression for
//! each line; set `TMPDIR` to the disk that is to be measured. Times are the process's CPU, all
//! threads.
#![allow(clippy::disallowed_types, clippy::disallowed_methods)]

use bytes::Bytes;
use kafka_protocol::messages::produce_request::{PartitionProduceData, TopicProduceData};
use kafka_protocol::messages::produce_response::{PartitionProduceResponse, TopicProduceResponse};
use kafka_protocol::messages::{ProduceRequest, ProduceResponse, TopicName};
use kafka_protocol::protocol::StrBytes;
use kafkarium_base::config::TopicConfig;
use kafkarium_base::prng::Prng;
use kafkarium_base::time::{Instant, WallTime};
use kafkarium_engine::io::{Ctx, LogReader, WriteAndEventSequences};
use kafkarium_engine::log::PartitionLog;
use kafkarium_protocol::api::ApiKey;
use kafkarium_protocol::batch::Batch;
use kafkarium_protocol::codec::{self, Request, RequestHeader, Response};
use kafkarium_protocol::ids::{BrokerId, LogId, PartitionId, TopicId};
use kafkarium_protocol::records::{BatchBuilder, Compression};
use kafkarium_storage::{BrokerStore, Durability, StorageThreadEvent, StoreOptions};
use parking_lot::Mutex;
use std::sync::Arc;
use std::sync::mpsc::{Receiver, channel};

const MB: usize = 1_000_000;
/// What a broker writes at once, in bytes.
const GROUP_COMMIT_BYTES: usize = 256 * 1024;
/// Runs with and without validation alternate, so that other load affects both.
const ROUNDS: usize = 5;
const NOW_MS: i64 = 1_704_067_200_000;

fn main() {
    let megabytes =
        std::env::args().filter_map(|argument| argument.parse().ok()).next().unwrap_or(400);
    println!(
        "{:<8} {:>8} {:>8} {:>12} {:>12} {:>7}",
        "codec", "records", "bytes", "without, µs", "with, µs", "more"
    );
    for (records, value_bytes) in [(16, 1_000), (160, 100), (1_000, 1_000)] {
        for &compression in Compression::ALL {
            let batch = batch(compression, records, value_bytes);
            let frame = frame(&batch);
            let count = megabytes * MB / ROUNDS / (records * value_bytes);
            let mut without = 0.0;
            let mut with = 0.0;
            for _ in 0..ROUNDS {
                without += run(&frame, count, false);
                with += run(&frame, count, true);
            }
            let each = 1e6 / (count * ROUNDS) as f64;
            println!(
                "{:<8} {records:>8} {:>8} {:>12.1} {:>12.1} {:>6.0}%",
                format!("{compression:?}"),
                batch.size(),
                without * each,
                with * each,
                100.0 * (with / without - 1.0)
            );
        }
    }
}

/// Records that resemble real orders, and compress about as well.
fn batch(compression: Compression, records: usize, value_bytes: usize) -> Batch {
    let mut random = Prng::new(7);
    let mut builder = BatchBuilder::new().with_compression(compression);
    for number in 0..records {
        let mut value = String::new();
        while value.len() < value_bytes {
            let customer = random.next_below(100_000);
            let cents = random.next_below(1_000_000);
            value.push_str(&format!(
                r#"{{"customer":{customer},"total":{cents},"currency":"EUR","state":"paid"}},"#
            ));
        }
        builder.push(
            NOW_MS,
            Some(number.to_string().as_bytes()),
            Some(&value.as_bytes()[..value_bytes]),
            &[],
        );
    }
    builder.build().expect("a batch")
}

fn header() -> RequestHeader {
    RequestHeader {
        api: ApiKey::Produce,
        version: 11,
        correlation_id: 1,
        client_id: None,
        client_host: None,
    }
}

fn frame(batch: &Batch) -> Bytes {
    let data = PartitionProduceData::default().with_index(0).with_records(Some(batch.to_bytes()));
    let topic = TopicProduceData::default()
        .with_name(TopicName(StrBytes::from_static_str("orders")))
        .with_partition_data(vec![data]);
    let request = ProduceRequest::default()
        .with_acks(-1)
        .with_timeout_ms(30_000)
        .with_topic_data(vec![topic]);
    codec::encode_request(&header(), &Request::Produce(request))
        .expect("encodes")
        .to_bytes()
        .slice(4..)
}

/// Runs this many requests. Returns their CPU time in seconds.
fn run(frame: &Bytes, count: usize, validate: bool) -> f64 {
    let directory = tempfile::tempdir().expect("a directory");
    let (sender, notes) = channel();
    let sender = Mutex::new(sender);
    let notify = Arc::new(move |note| drop(sender.lock().send(note)));
    let options = StoreOptions { durability: Durability::Process, ..StoreOptions::default() };
    let mut store = BrokerStore::open(directory.path(), options, notify).expect("opens");
    let mut random = Prng::new(1);
    let mut sequences = WriteAndEventSequences::default();
    let config = TopicConfig::default();
    let mut out = Vec::new();
    let mut persisted = 0;
    let mut bytes = 0;
    let start = cpu_seconds();
    let mut log = None;
    for number in 0..count {
        let now = Instant::from_millis(0);
        let wall = WallTime(NOW_MS);
        let mut cx = Ctx::new(
            BrokerId(1),
            now,
            wall,
            None,
            &mut random,
            &mut store,
            &mut sequences,
            &mut out,
        );
        let partition = PartitionId::new(TopicId(uuid::Uuid::from_u128(7)), 0);
        let log =
            log.get_or_insert_with(|| PartitionLog::create(&mut cx, LogId(1), partition, "orders"));
        // A frame of its own, as the socket would bring it.
        let (_, request) = codec::decode_request(Bytes::copy_from_slice(frame)).expect("a request");
        let Request::Produce(request) = request else { panic!("another request") };
        let records = request.topic_data[0].partition_data[0].records.as_ref().expect("records");
        let batch = Batch::parse_single(records).expect("a batch");
        bytes += batch.size();
        let appended =
            log.append_as_leader(&mut cx, vec![batch], 0, &config, validate).expect("taken");
        let response = PartitionProduceResponse::default().with_base_offset(appended.first_offset);
        let response = TopicProduceResponse::default().with_partition_responses(vec![response]);
        let response = Response::Produce(ProduceResponse::default().with_responses(vec![response]));
        std::hint::black_box(codec::encode_response(&header(), &response).expect("encodes"));
        cx.finish_step();
        out.clear();
        if bytes >= GROUP_COMMIT_BYTES || number + 1 == count {
            bytes = 0;
            if store.persist(sequences.persist, false) {
                persisted = sequences.persist;
            }
            while persisted < sequences.persist || !store.has_write_capacity() {
                wait_for_note(&notes, &mut persisted);
            }
        }
    }
    drop(store.close().expect("closes"));
    cpu_seconds() - start
}

fn wait_for_note(notes: &Receiver<StorageThreadEvent>, persisted: &mut u64) {
    match notes.recv().expect("the store lives") {
        StorageThreadEvent::Persisted { seq } => *persisted = (*persisted).max(seq),
        StorageThreadEvent::HasCapacity => {}
        StorageThreadEvent::Failed { reason } => panic!("{reason}"),
        StorageThreadEvent::DiskSpaceChanged => panic!("the disk is full"),
    }
}

/// User and system time of this process, from `/proc/self/stat` in hundredths of a second.
fn cpu_seconds() -> f64 {
    let stat = std::fs::read_to_string("/proc/self/stat").expect("Linux");
    let after_name = stat.rsplit(')').next().expect("a name in brackets");
    let ticks = after_name
        .split_whitespace()
        .skip(11)
        .take(2)
        .map(|ticks| ticks.parse::<f64>().expect("ticks"));
    ticks.sum::<f64>() / 100.0
}
