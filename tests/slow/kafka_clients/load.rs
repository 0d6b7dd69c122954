//! A steady load from an idempotent producer with acks=all, and the ledger of what was
//! acknowledged.
//!
//! Invariants: the records of a partition are numbered from 0 without a gap, so the record at an
//! offset has to be of that number: lost, twice and out of order all show.

use crate::support::kafka_clients::{client_config, read_partition};
use crate::support::{ServerProcess, TIMEOUT};
use parking_lot::{Condvar, Mutex};
use rdkafka::ClientContext;
use rdkafka::error::{KafkaError, RDKafkaErrorCode};
use rdkafka::message::{DeliveryResult, Message};
use rdkafka::producer::{BaseProducer, BaseRecord, Producer, ProducerContext};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

/// Partitions of the load's topic.
pub const PARTITIONS: usize = 6;
/// Records a second, over all partitions. A debug build has enough to do with fewer.
const RATE: u64 = if cfg!(debug_assertions) { 500 } else { 2_000 };
const MAX_IN_FLIGHT: i32 = 20_000;

/// What became of the records.
#[derive(Debug, Default)]
struct Ledger {
    /// Per partition: how many were given to the producer.
    sent: [u64; PARTITIONS],
    /// Per partition: number and offset, as acknowledged; offset -1 where the broker only knew that
    /// it has the record already.
    acknowledged: [Vec<(u64, i64)>; PARTITIONS],
    /// What was given up, and why.
    failed: Vec<String>,
    /// When the last one was acknowledged, and the longest time without one.
    last_ack: Option<Instant>,
    longest_gap: Duration,
}

#[derive(Default)]
struct LoadState {
    ledger: Mutex<Ledger>,
    changed: Condvar,
    is_stopped: AtomicBool,
}

struct DeliveryContext(Arc<LoadState>);

impl ClientContext for DeliveryContext {
    fn log(&self, _: rdkafka::config::RDKafkaLogLevel, _: &str, _: &str) {}

    fn error(&self, error: KafkaError, reason: &str) {
        // A fatal error stops an idempotent producer for good; others are connections that broke.
        if error.rdkafka_error_code() == Some(RDKafkaErrorCode::Fatal) {
            self.0.ledger.lock().failed.push(format!("fatal: {reason}"));
        }
    }
}

impl ProducerContext for DeliveryContext {
    type DeliveryOpaque = Box<u64>;

    fn delivery(&self, result: &DeliveryResult<'_>, number: Box<u64>) {
        let mut ledger = self.0.ledger.lock();
        match result {
            Ok(record) => {
                let partition = usize::try_from(record.partition()).expect("a partition");
                ledger.acknowledged[partition].push((*number, record.offset()));
                let now = Instant::now();
                if let Some(before) = ledger.last_ack.replace(now) {
                    ledger.longest_gap = ledger.longest_gap.max(now - before);
                }
            }
            Err((error, record)) => {
                ledger.failed.push(format!("{}/{number}: {error}", record.partition()))
            }
        }
        self.0.changed.notify_all();
    }
}

/// A load that runs until it is stopped.
pub struct Load {
    topic: String,
    shared: Arc<LoadState>,
    thread: Option<JoinHandle<()>>,
}

impl Load {
    /// Begins to write to a topic of [`PARTITIONS`] partitions.
    pub fn start(server: &ServerProcess, topic: &str) -> Load {
        let shared = Arc::new(LoadState::default());
        let mut config = client_config(server);
        config.set("enable.idempotence", "true").set("acks", "all").set("linger.ms", "2");
        config.set("message.timeout.ms", "120000").set("request.timeout.ms", "5000");
        config.set("retry.backoff.ms", "20").set("topic.metadata.refresh.fast.interval.ms", "50");
        let producer =
            config.create_with_context(DeliveryContext(Arc::clone(&shared))).expect("a producer");
        let thread = std::thread::spawn({
            let shared = Arc::clone(&shared);
            let topic = topic.to_owned();
            move || produce_loop(&producer, &shared, &topic)
        });
        Load { topic: topic.to_owned(), shared, thread: Some(thread) }
    }

    /// Waits until a record that was sent after this call began is acknowledged in every partition.
    ///
    /// # Panics
    /// If there is none, with what the cluster says of itself.
    pub fn await_progress(&self, server: &ServerProcess, what: &str) {
        if let Err(reason) = self.wait_progress(TIMEOUT) {
            let diagnostics =
                ["quorum describe", "broker list", &format!("topic describe {}", self.topic)].map(
                    |line| {
                        format!(
                            "--- {line}\n{}",
                            server.try_ctl(line).unwrap_or_else(|error| error)
                        )
                    },
                );
            panic!("{what}: {reason}\n{}", diagnostics.join("\n"));
        }
    }

    /// Whether a record that was sent after this call began is acknowledged in every partition, in
    /// so much time.
    ///
    /// # Errors
    /// What failed, or where nothing was acknowledged.
    pub fn wait_progress(&self, within: Duration) -> Result<(), String> {
        let mut ledger = self.shared.ledger.lock();
        let sent = ledger.sent;
        let started = Instant::now();
        loop {
            if !ledger.failed.is_empty() {
                return Err(format!("{:?}", ledger.failed));
            }
            let acknowledged = |partition: usize| {
                ledger.acknowledged[partition].last().is_some_and(|last| last.0 >= sent[partition])
            };
            let behind: Vec<usize> =
                (0..PARTITIONS).filter(|&partition| !acknowledged(partition)).collect();
            if behind.is_empty() {
                return Ok(());
            }
            if started.elapsed() > within {
                return Err(format!("nothing is acknowledged in partitions {behind:?}"));
            }
            self.shared.changed.wait_for(&mut ledger, Duration::from_millis(100));
        }
    }

    /// How many are acknowledged.
    pub fn acknowledged(&self) -> usize {
        self.shared.ledger.lock().acknowledged.iter().map(Vec::len).sum()
    }

    /// Ends it when every record is acknowledged; gives how many, and the longest time without an
    /// acknowledgement.
    pub fn stop(&mut self) -> (usize, Duration) {
        self.shared.is_stopped.store(true, Ordering::Relaxed);
        self.thread.take().expect("stopped once").join().expect("the load did not panic");
        let ledger = self.shared.ledger.lock();
        assert!(ledger.failed.is_empty(), "{:?}", ledger.failed);
        let acknowledged = ledger.acknowledged.iter().map(Vec::len).sum();
        assert_eq!(
            acknowledged as u64,
            ledger.sent.iter().sum::<u64>(),
            "every record is acknowledged in the end"
        );
        (acknowledged, ledger.longest_gap)
    }

    /// Reads everything back and holds it against the ledger.
    pub fn verify(&self, server: &ServerProcess) {
        let ledger = self.shared.ledger.lock();
        for (partition, acknowledged) in ledger.acknowledged.iter().enumerate() {
            let name = format!("{}-{partition}", self.topic);
            let found =
                read_partition(server, &self.topic, i32::try_from(partition).expect("small"), 0);
            for (number, record) in (0..).zip(&found) {
                assert_eq!(record.offset, number, "{name}: offsets have no gap");
                assert_eq!(
                    record.value,
                    number.to_string().as_bytes(),
                    "{name}: the record at offset {number}"
                );
            }
            assert_eq!(found.len() as u64, ledger.sent[partition], "{name}: as many as were sent");
            for (number, offset) in acknowledged.iter().filter(|(_, offset)| *offset >= 0) {
                assert_eq!(i64::try_from(*number), Ok(*offset), "{name}: the acknowledged offset");
            }
        }
    }
}

impl Drop for Load {
    fn drop(&mut self) {
        // After a failed test the thread ends by itself, without a check of its records.
        self.shared.is_stopped.store(true, Ordering::Relaxed);
    }
}

fn produce_loop(producer: &BaseProducer<DeliveryContext>, shared: &LoadState, topic: &str) {
    let started = Instant::now();
    let mut sent = 0;
    while !shared.is_stopped.load(Ordering::Relaxed) {
        let due = u64::try_from(started.elapsed().as_millis()).expect("short") * RATE / 1_000;
        if sent >= due || producer.in_flight_count() > MAX_IN_FLIGHT {
            producer.poll(Duration::from_millis(2));
            // What could not be sent while everything stood still is not made up for.
            sent = sent.max(due.saturating_sub(RATE));
            continue;
        }
        let partition = usize::try_from(sent).expect("small") % PARTITIONS;
        let number = {
            let mut ledger = shared.ledger.lock();
            ledger.sent[partition] += 1;
            ledger.sent[partition] - 1
        };
        let value = number.to_string();
        let index = i32::try_from(partition).expect("small");
        let record: BaseRecord<'_, [u8], str, Box<u64>> =
            BaseRecord::with_opaque_to(topic, Box::new(number)).partition(index).payload(&value);
        producer.send(record).map_err(|(error, _)| error).expect("room in the queue");
        sent += 1;
    }
    producer.flush(TIMEOUT).expect("everything is sent");
}
