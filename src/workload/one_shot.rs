//! Writes or reads records once, for commands and the console's forms.
//!
//! Invariants: the reply accounts for every record. Reading ends at the end offset of the start, at
//! the requested number, or after a timeout without records.
//!
//! Not here: background producers (`load`), and following a topic (`tail`).

use super::{acks_number, in_flight_limit};
use crate::any_consumer::AnyConsumer;
use crate::open_transaction::OpenTxnProducer;
use bytes::Bytes;
use kafkarium_base::time::Instant;
use kafkarium_client::consumer::{ConsumerRecord, StartOffset};
use kafkarium_client::metadata::TopicPartition;
use kafkarium_client::producer::{DeliveryError, Producer, ProducerOptions, ProducerRecord};
use kafkarium_client::{Client, ClientRequestResult, ClientStateMachineOutput};
use kafkarium_command::limits::REPLY_BYTES;
use kafkarium_command::record_filter::RecordFilter;
use kafkarium_command::values::{ConsumeStartPosition, KeyValueArg};
use kafkarium_command::{
    Acks, ConsumeOptions, DisplayRecord, ProduceFormInput, ProduceRecordsCommandArgs, Reply,
};
use kafkarium_command::{NULL_ESCAPE, RawRecordFields, decode_byte_escapes};
use kafkarium_protocol::error::ErrorCode;
use kafkarium_protocol::ids::BrokerId;
use serde_json::{Value, json};
use std::collections::BTreeMap;
use std::convert::Infallible;
use std::fmt::Write;
use std::time::Duration;

/// What a record adds to a reply besides its key, value and headers, in bytes.
const REPLY_OVERHEAD_BYTES: u64 = 256;
/// How often a reader checks whether it has waited long enough, in milliseconds.
const CHECK_INTERVAL_MS: u64 = 100;

/// Record `number` of a command.
pub fn generate_record(
    produce: &ProduceRecordsCommandArgs,
    number: u64,
    timestamp_ms: i64,
) -> ProducerRecord {
    let to_bytes =
        |text: String| if produce.escapes { decode_byte_escapes(&text) } else { text.into_bytes() };
    let expand =
        |template: &str| Bytes::from(to_bytes(template.replace("%n", &number.to_string())));
    let mut value = match &produce.records.value {
        Some(value) => Some(expand(value)),
        None => (!produce.records.tombstone).then(|| Bytes::from(format!("record {number}"))),
    };
    if let (Some(size), Some(text)) = (produce.records.size, &value) {
        let mut padded = text.to_vec();
        padded.resize(usize::try_from(size.0).unwrap_or(usize::MAX), b'.');
        value = Some(padded.into());
    }
    let header = |KeyValueArg { key, value }: &KeyValueArg| {
        let is_null = produce.escapes && value == NULL_ESCAPE;
        let name = String::from_utf8_lossy(&to_bytes(key.clone())).into_owned();
        (name, (!is_null).then(|| Bytes::from(to_bytes(value.clone()))))
    };
    ProducerRecord {
        topic: produce.topic.clone(),
        partition: produce.records.partition,
        key: produce.records.key.as_deref().map(expand),
        value,
        headers: produce.records.header.iter().map(header).collect(),
        timestamp_ms,
    }
}

/// Why a single write or read has failed.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct OneShotError {
    pub reason: String,
    /// The error code, if a broker has returned one.
    pub code: Option<ErrorCode>,
}

impl OneShotError {
    pub fn without_code(reason: String) -> OneShotError {
        OneShotError { reason, code: None }
    }

    /// The reply of the command for a topic.
    pub fn to_reply(&self, topic: &str) -> Reply {
        Reply::Failed {
            reason: format!("{topic}: {}", self.reason),
            exit_code: Reply::FAILED,
            error_code: self.code,
        }
    }
}

/// Records to be written.
#[derive(Debug, Clone)]
pub struct OneShotProduceSpec {
    pub acks: Acks,
    count: u64,
    /// The transactional id of the transaction that they are left in.
    transaction: Option<String>,
    template: Box<ProduceRecordsCommandArgs>,
}

impl OneShotProduceSpec {
    pub fn from_command(produce: &ProduceRecordsCommandArgs) -> OneShotProduceSpec {
        let acks = produce.records.acks;
        let count = produce.records.count.unwrap_or(1);
        let transaction = produce.open_transaction.clone();
        OneShotProduceSpec { acks, count, transaction, template: Box::new(produce.clone()) }
    }

    pub fn from_form(draft: &ProduceFormInput) -> OneShotProduceSpec {
        OneShotProduceSpec::from_command(&ProduceRecordsCommandArgs::from_form(draft))
    }

    fn generate_record(&self, number: u64, timestamp_ms: i64) -> ProducerRecord {
        generate_record(&self.template, number, timestamp_ms)
    }
}

/// The producer of a batch.
#[derive(Debug, Clone)]
enum PlainOrHangingProducer {
    /// A producer like any other.
    Plain(Box<Producer>),
    /// One that leaves its transaction open.
    Hanging(Box<OpenTxnProducer>),
}

/// A batch that is being written: its producer, and the results.
#[derive(Debug, Clone)]
pub struct OneShotProducer {
    job: OneShotProduceSpec,
    producer: PlainOrHangingProducer,
    sent: u64,
    summary: ProduceSummary,
}

impl OneShotProducer {
    /// Nothing is written yet.
    pub fn new(job: OneShotProduceSpec) -> OneShotProducer {
        let options = ProducerOptions {
            acks: acks_number(job.acks),
            is_idempotent: !job.template.records.no_idempotence,
            retries: job.template.records.retries,
            max_in_flight: job.template.records.max_in_flight.map_or(1, |count| count as usize),
            delivery_timeout_ms: u64::try_from(super::COMMAND_TIMEOUT.as_millis())
                .expect("seconds"),
            ..ProducerOptions::default()
        };
        let producer = match &job.transaction {
            Some(name) => PlainOrHangingProducer::Hanging(Box::new(OpenTxnProducer::new(
                name,
                job.template.transaction_timeout,
            ))),
            None => PlainOrHangingProducer::Plain(Box::new(Producer::new(options))),
        };
        OneShotProducer { job, producer, sent: 0, summary: ProduceSummary::default() }
    }

    /// Gives the producer as many records as may be in flight.
    pub fn queue_records(&mut self, now_ms: u64, wall_ms: i64) {
        let Ok(()) = self.queue_encoded_records(now_ms, wall_ms, Ok::<_, Infallible>);
    }

    /// The same with a function that converts each record.
    ///
    /// # Errors
    /// The first error of `encode`.
    pub fn queue_encoded_records<E>(
        &mut self,
        now_ms: u64,
        wall_ms: i64,
        encode: impl Fn(ProducerRecord) -> Result<ProducerRecord, E>,
    ) -> Result<(), E> {
        match &mut self.producer {
            PlainOrHangingProducer::Plain(producer) => {
                let limit = in_flight_limit(self.job.template.record_bytes());
                while self.sent < self.job.count && (producer.pending_count() as u64) < limit {
                    self.sent += 1;
                    producer.send(now_ms, encode(self.job.generate_record(self.sent, wall_ms))?);
                }
            }
            PlainOrHangingProducer::Hanging(hanging) => {
                if self.sent == 0 {
                    self.sent = self.job.count;
                    let records = (1..=self.sent)
                        .map(|number| encode(self.job.generate_record(number, wall_ms)));
                    hanging.begin(now_ms, records.collect::<Result<Vec<_>, E>>()?.into_iter());
                }
                hanging.check_timeout(now_ms);
            }
        }
        Ok(())
    }

    /// Collects the delivery results of records.
    ///
    /// # Errors
    /// Why the first one that failed did.
    pub fn collect_deliveries(&mut self) -> Result<(), DeliveryError> {
        let producer = match &mut self.producer {
            PlainOrHangingProducer::Plain(producer) => producer,
            PlainOrHangingProducer::Hanging(hanging) => {
                if let Some(partitions) = hanging.written_counts()? {
                    self.summary = ProduceSummary { count: self.sent, partitions };
                }
                return Ok(());
            }
        };
        for delivery in producer.take_delivery_reports() {
            let offset = delivery.outcome?;
            self.summary.count += 1;
            if let Some(partition) = delivery.partition {
                let entry = self.summary.partitions.entry(partition).or_insert((0, -1));
                *entry = (entry.0 + 1, entry.1.max(offset));
            }
        }
        Ok(())
    }

    /// The last error of a broker for the records that wait.
    pub fn last_error(&self) -> Option<ErrorCode> {
        let PlainOrHangingProducer::Plain(producer) = &self.producer else { return None };
        producer.last_error()
    }

    /// What was written, once all of it is.
    pub fn summary(&self) -> Option<&ProduceSummary> {
        let is_written = match &self.producer {
            PlainOrHangingProducer::Plain(producer) => producer.pending_count() == 0,
            PlainOrHangingProducer::Hanging(_) => self.summary.count == self.job.count,
        };
        (self.sent == self.job.count && is_written).then_some(&self.summary)
    }
}

impl OneShotProducer {
    fn client(&mut self) -> &mut dyn Client {
        match &mut self.producer {
            PlainOrHangingProducer::Plain(producer) => &mut **producer,
            PlainOrHangingProducer::Hanging(hanging) => &mut hanging.producer,
        }
    }
}

impl Client for OneShotProducer {
    fn poll(&mut self, now_ms: u64) -> ClientStateMachineOutput {
        self.client().poll(now_ms)
    }

    fn on_disconnect(&mut self, broker: BrokerId) {
        self.client().on_disconnect(broker);
    }

    fn on_result(&mut self, now_ms: u64, call: u64, result: ClientRequestResult) {
        self.client().on_result(now_ms, call, result);
    }
}

/// Where records went: how many to each partition, and the last offset there (−1 if the broker
/// returned none).
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct ProduceSummary {
    count: u64,
    partitions: BTreeMap<TopicPartition, (u64, i64)>,
}

impl ProduceSummary {
    pub fn to_text(&self, topic: &str) -> String {
        match (self.count, self.partitions.iter().next()) {
            (1, Some((partition, (_, offset)))) if *offset >= 0 => {
                format!("Sent 1 record to {partition} at offset {offset}")
            }
            (1, Some((partition, _))) => format!("Sent 1 record to {partition}"),
            (count, _) => {
                format!(
                    "Sent {count} records to {} of {topic}",
                    format_partition_count(self.partitions.len())
                )
            }
        }
    }

    pub fn to_reply(&self, topic: &str) -> Reply {
        let entry = |(partition, (count, last)): (&TopicPartition, &(u64, i64))| {
            let last = (*last >= 0).then_some(*last);
            json!({"topic": partition.topic, "partition": partition.partition, "records": count, "last_offset": last})
        };
        let partitions: Vec<Value> = self.partitions.iter().map(entry).collect();
        Reply::success_with_data(
            self.to_text(topic),
            json!({ "records": self.count, "partitions": partitions }),
        )
    }
}

fn format_partition_count(count: usize) -> String {
    format!("{count} partition{}", if count == 1 { "" } else { "s" })
}

/// How long a member without partitions waits for some.
const NO_ASSIGNMENT_TIMEOUT: Duration = Duration::from_secs(5);

/// Where a reader begins, at a wall time in milliseconds.
pub fn to_start_offset(from: ConsumeStartPosition, wall_ms: i64) -> StartOffset {
    match from {
        ConsumeStartPosition::Earliest => StartOffset::Earliest,
        ConsumeStartPosition::Latest => StartOffset::Latest,
        ConsumeStartPosition::Offset(offset) => StartOffset::Offset(offset),
        ConsumeStartPosition::Last(count) => StartOffset::LastRecords(count),
        ConsumeStartPosition::Time(time) => {
            StartOffset::Timestamp(time.to_epoch_ms_in_utc(wall_ms))
        }
    }
}

/// Reads until the requested number of records, the end or a timeout is reached.
#[derive(Debug, Clone)]
pub struct OneShotConsumer {
    reader: AnyConsumer,
    consume: ConsumeOptions,
    filter: RecordFilter,
    records: Vec<ConsumerRecord>,
    /// What they take in the reply.
    reply_bytes: u64,
    /// When something came last.
    last_record_at: Instant,
    /// Since when it has been a member without partitions.
    unassigned_since: Option<Instant>,
    check_at: Instant,
    outcome: Option<Result<(), OneShotError>>,
}

impl OneShotConsumer {
    /// A reader that has read nothing. `wall_ms` is the time that a condition such as `time > -5m`
    /// refers to.
    pub fn new(
        reader: AnyConsumer,
        consume: ConsumeOptions,
        now: Instant,
        wall_ms: i64,
    ) -> OneShotConsumer {
        let filter = consume.parse_filter(wall_ms);
        OneShotConsumer {
            reader,
            consume,
            filter: filter.clone().unwrap_or_default(),
            records: Vec::new(),
            reply_bytes: 0,
            last_record_at: now,
            unassigned_since: None,
            check_at: now,
            outcome: filter.err().map(OneShotError::without_code).map(Err),
        }
    }

    /// What it has read, or why it could not, once it is done.
    pub fn outcome(&self) -> Option<Result<&[ConsumerRecord], &OneShotError>> {
        match self.outcome.as_ref()? {
            Ok(()) => Some(Ok(&self.records)),
            Err(reason) => Some(Err(reason)),
        }
    }

    /// Whether it has ended, and left its group if it was in one.
    pub fn is_done(&self) -> bool {
        self.outcome.is_some() && self.reader.has_left()
    }

    /// When it has to be polled next.
    pub fn next_poll_at(&self) -> Instant {
        self.check_at
    }

    /// Collects new records. `failure`: why a connection has failed, if that is known.
    pub fn collect_records(&mut self, now: Instant, failure: Option<&str>) {
        while let Some(fetched) = self.take_fetched(now) {
            for record in fetched {
                self.keep_if_matching(record, to_display_record);
            }
        }
        self.update_outcome(now, failure);
    }

    /// Takes as many fetched records as may still be needed; `None` if there are none.
    pub fn take_fetched(&mut self, now: Instant) -> Option<Vec<ConsumerRecord>> {
        let wanted = self.consume.records_to_take(self.max_records() - self.records.len());
        let is_reading = self.outcome.is_none() && !self.is_reply_full();
        let fetched =
            is_reading.then(|| self.reader.take_records(wanted)).filter(|all| !all.is_empty())?;
        self.last_record_at = now;
        Some(fetched)
    }

    /// Adds a record to the result if its text matches the filter.
    pub fn keep_if_matching(
        &mut self,
        record: ConsumerRecord,
        to_text: impl FnOnce(&ConsumerRecord) -> DisplayRecord,
    ) {
        let is_needed = self.records.len() < self.max_records();
        if is_needed && (self.filter.is_match_all() || self.filter.matches(&to_text(&record))) {
            let fields = &record.record;
            let length = |bytes: &Option<Bytes>| bytes.as_ref().map_or(0, Bytes::len);
            let headers: usize =
                fields.headers.iter().map(|(name, value)| name.len() + length(value)).sum();
            self.reply_bytes += (length(&fields.key) + length(&fields.value) + headers) as u64
                + REPLY_OVERHEAD_BYTES;
            self.records.push(record);
        }
    }

    fn is_reply_full(&self) -> bool {
        self.reply_bytes > REPLY_BYTES.max
    }

    fn max_records(&self) -> usize {
        usize::try_from(self.consume.max.unwrap_or(u64::MAX)).unwrap_or(usize::MAX)
    }

    /// Ends the reader if it is done, after the fetched records were handled.
    pub fn update_outcome(&mut self, now: Instant, failure: Option<&str>) {
        self.check_at = now.plus_millis(CHECK_INTERVAL_MS);
        if self.outcome.is_some() {
            return;
        }
        self.reader.mark_processed();
        let silence = now.duration_since(self.last_record_at);
        // Finding the coordinator may have taken long: only then it is a member, and waits for
        // partitions.
        self.unassigned_since =
            self.reader.has_empty_assignment().then(|| self.unassigned_since.unwrap_or(now));
        let has_nothing_long = self
            .unassigned_since
            .is_some_and(|since| now.duration_since(since) > NO_ASSIGNMENT_TIMEOUT);
        let is_idle = has_nothing_long && !self.consume.follow;
        let is_at_end = !self.consume.follow && self.reader.is_at_end();
        self.outcome = match self.reader.take_errors().into_iter().next() {
            Some(error) => Some(Err(OneShotError { code: error.code(), reason: error.message })),
            None if self.records.len() >= self.max_records() || is_at_end || is_idle => {
                Some(Ok(()))
            }
            // A member has committed its records, so it has to return them. The group's next reader
            // continues there.
            None if self.is_reply_full() && self.consume.membership.group.is_some() => Some(Ok(())),
            None if self.is_reply_full() => {
                let reason =
                    format!("{}: use --max, or `kafkarium consume`", REPLY_BYTES.refusal());
                Some(Err(OneShotError::without_code(reason)))
            }
            None if silence > super::COMMAND_TIMEOUT
                && self.records.is_empty()
                && !self.consume.follow =>
            {
                let reason =
                    self.reader.stall_reason(&self.consume).or_else(|| failure.map(str::to_owned));
                Some(Err(OneShotError::without_code(
                    reason.unwrap_or_else(|| "no leader answers".to_owned()),
                )))
            }
            None if silence > super::COMMAND_TIMEOUT => Some(Ok(())),
            None => None,
        };
        if self.outcome.is_some() {
            self.reader.leave(now.as_millis());
            self.check_at = now.plus_millis(1);
        }
    }
}

impl Client for OneShotConsumer {
    fn poll(&mut self, now_ms: u64) -> ClientStateMachineOutput {
        self.reader.poll(now_ms)
    }

    fn on_result(&mut self, now_ms: u64, call: u64, result: ClientRequestResult) {
        self.reader.on_result(now_ms, call, result);
    }
}

/// Bytes as people can read them: UTF-8, and what is none as `\xNN`.
fn escape_bytes(bytes: &Bytes) -> String {
    let mut text = String::new();
    for chunk in bytes.utf8_chunks() {
        text.push_str(chunk.valid());
        for byte in chunk.invalid() {
            write!(text, "\\x{byte:02x}").expect("a string takes everything");
        }
    }
    text
}

/// A record as the console shows it.
pub fn to_display_record(read: &ConsumerRecord) -> DisplayRecord {
    let header = |(name, value): &(String, Option<Bytes>)| {
        (name.clone(), value.as_ref().map(escape_bytes).unwrap_or_default())
    };
    let is_utf8 = |bytes: &Bytes| std::str::from_utf8(bytes).is_ok();
    let is_text = read.record.key.iter().chain(&read.record.value).all(is_utf8)
        && read.record.headers.iter().all(|(_, value)| value.as_ref().is_some_and(is_utf8));
    DisplayRecord {
        partition: read.partition.partition,
        offset: read.record.offset,
        timestamp_ms: read.record.timestamp,
        key: read.record.key.as_ref().map(escape_bytes),
        value: read.record.value.as_ref().map(escape_bytes),
        headers: read.record.headers.iter().map(header).collect(),
        leader_epoch: read.leader_epoch,
        original: (!is_text).then(|| Box::new(copy_record_bytes(read))),
        ..DisplayRecord::default()
    }
}

/// A copy, because a reference would keep the whole response in memory.
pub fn copy_record_bytes(read: &ConsumerRecord) -> RawRecordFields {
    let copy = |bytes: &Option<Bytes>| bytes.as_deref().map(<[u8]>::to_vec);
    let headers =
        read.record.headers.iter().map(|(name, value)| (name.clone(), copy(value))).collect();
    RawRecordFields { key: copy(&read.record.key), value: copy(&read.record.value), headers }
}

/// A topic's records as a reply: a line each.
pub fn records_reply(topic: &str, records: &[DisplayRecord]) -> Reply {
    let line = |record: &DisplayRecord| {
        let key = record.key.as_ref().map(|key| format!("{key}  ")).unwrap_or_default();
        let value = record.value.as_deref().unwrap_or("(tombstone)");
        format!("{topic}-{}@{} {key}{value}", record.partition, record.offset)
    };
    let value = |record: &DisplayRecord| {
        let headers: Vec<Value> = record
            .headers
            .iter()
            .map(|(name, value)| json!({"key": name, "value": value}))
            .collect();
        json!({
            "partition": record.partition,
            "offset": record.offset,
            "timestamp": record.timestamp_ms,
            "key": record.key,
            "value": record.value,
            "headers": headers,
        })
    };
    let text = if records.is_empty() {
        "no records".to_owned()
    } else {
        records.iter().map(line).collect::<Vec<_>>().join("\n")
    };
    Reply::success_with_data(text, Value::Array(records.iter().map(value).collect()))
}

#[cfg(test)]
mod tests {
    use super::*;
    use kafka_protocol::messages::find_coordinator_response::Coordinator;
    use kafka_protocol::messages::{self};
    use kafka_protocol::protocol::StrBytes;
    use kafkarium_client::consumer::ConsumerOptions;
    use kafkarium_command::{Command, ConsumeCommand, ProduceOrStopCommand, parse_line};
    use kafkarium_protocol::codec::{Request, Response};
    use kafkarium_protocol::consumer_protocol::encode_assignment;
    use kafkarium_protocol::records::Record;

    fn produce(line: &str) -> ProduceRecordsCommandArgs {
        match parse_line(line).expect("a line of the language") {
            Command::Produce(ProduceOrStopCommand::Records(produce)) => produce,
            other => panic!("{other:?}"),
        }
    }

    #[test]
    fn a_command_fills_numbers_in_and_pads_to_a_size() {
        let record = generate_record(
            &produce("produce orders --key user-%n --value %n:%n --header a=b"),
            7,
            5,
        );
        assert_eq!(record.key.as_deref(), Some(&b"user-7"[..]));
        assert_eq!(record.value.as_deref(), Some(&b"7:7"[..]));
        assert_eq!(record.headers, [("a".to_owned(), Some(Bytes::from_static(b"b")))]);
        let sized = generate_record(&produce("produce orders --size 1KiB --partition 2"), 1, 5);
        assert_eq!(
            generate_record(&produce("produce orders --key a --tombstone"), 1, 5).value,
            None
        );
        assert_eq!((sized.value.map(|value| value.len()), sized.partition), (Some(1_024), Some(2)));
    }

    #[test]
    fn large_records_wait_until_earlier_ones_are_acknowledged() {
        let job =
            OneShotProduceSpec::from_command(&produce("produce orders --size 30MiB --count 1000"));
        let mut producer = OneShotProducer::new(job);
        producer.queue_records(0, 0);
        assert_eq!(producer.sent, 2);
    }

    #[test]
    fn a_reader_ends_at_the_limit_of_its_reply_and_a_member_keeps_its_records() {
        let value = Some(Bytes::from(vec![0; 1 << 20]));
        let record = Record { offset: 3, timestamp: 9, key: None, value, headers: Vec::new() };
        let read =
            ConsumerRecord { partition: TopicPartition::new("orders", 1), record, leader_epoch: 0 };
        for (line, is_success) in [("consume orders", false), ("consume orders --group mail", true)]
        {
            let Ok(Command::Consume(ConsumeCommand::Records(consume))) = parse_line(line) else {
                panic!("{line}")
            };
            let consumer =
                AnyConsumer::new(&consume, ConsumerOptions::default(), || "m-1".to_owned());
            let mut reader = OneShotConsumer::new(consumer, consume, Instant::ZERO, 0);
            for _ in 0..256 {
                assert!(reader.outcome().is_none(), "{line}");
                reader.keep_if_matching(read.clone(), to_display_record);
                reader.update_outcome(Instant::ZERO, None);
            }
            assert_eq!(reader.outcome().map(|outcome| outcome.is_ok()), Some(is_success), "{line}");
        }
    }

    #[test]
    fn a_record_that_was_read_is_sent_again_with_the_same_bytes() {
        let bytes = |bytes: &'static [u8]| Some(Bytes::from_static(bytes));
        let header = |name: &str, value| (name.to_owned(), value);
        let odd = vec![
            header("a=b", bytes(b"\xff\0")),
            header("a", None),
            header("a", bytes(br"\N")),
            header("", bytes(b"")),
        ];
        for (key, value, headers) in [
            (bytes(b""), None, Vec::new()),
            (bytes(b"\0\0\0\0\0\0\0*"), bytes("5%n ü \\x41".as_bytes()), Vec::new()),
            (None, bytes(b"\x80\\x80"), odd),
        ] {
            let record = Record { offset: 3, timestamp: 9, key, value, headers };
            let read =
                ConsumerRecord { partition: TopicPartition::new("t", 1), record, leader_epoch: 0 };
            let draft = ProduceFormInput {
                record: to_display_record(&read).original_bytes(),
                ..ProduceFormInput::default()
            };
            let sent = OneShotProduceSpec::from_form(&draft).generate_record(1, 5);
            assert_eq!(
                (sent.key, sent.value, sent.headers),
                (read.record.key, read.record.value, read.record.headers)
            );
        }
    }

    #[test]
    fn invalid_utf8_is_escaped_and_no_byte_is_lost() {
        assert_eq!(escape_bytes(&Bytes::from_static(b"a\xffb\xc3\xa9\x80")), "a\\xffb\u{e9}\\x80");
        let record = Record {
            offset: 3,
            timestamp: 9,
            key: None,
            value: None,
            headers: vec![("h".to_owned(), None)],
        };
        let read =
            ConsumerRecord { partition: TopicPartition::new("t", 1), record, leader_epoch: 0 };
        let Reply::Done { text, data } = records_reply("t", &[to_display_record(&read)]) else {
            panic!("records were read")
        };
        assert_eq!(text, "t-1@3 (tombstone)");
        assert_eq!(data[0]["value"], Value::Null);
    }

    /// The responses of a coordinator on broker 1 to a member without partitions.
    fn coordinator_response(request: &Request) -> Option<Response> {
        let text = StrBytes::from_static_str;
        Some(match request {
            Request::FindCoordinator(_) => {
                let found = Coordinator::default()
                    .with_key(text("mail"))
                    .with_node_id(messages::BrokerId(1));
                let found = found.with_host(text("localhost")).with_port(9_092);
                messages::FindCoordinatorResponse::default().with_coordinators(vec![found]).into()
            }
            Request::JoinGroup(_) => {
                let joined = messages::JoinGroupResponse::default()
                    .with_generation_id(4)
                    .with_member_id(text("m-1"));
                joined.with_protocol_name(Some(text("range"))).with_leader(text("another")).into()
            }
            Request::SyncGroup(_) => {
                let nothing = encode_assignment(&Vec::new());
                messages::SyncGroupResponse::default().with_assignment(nothing).into()
            }
            _ => return None,
        })
    }

    /// When a member ends, and how, if each request is answered from a moment in milliseconds on.
    fn run_until_done(responds_from_ms: impl Fn(&Request) -> u64) -> (u64, Result<usize, String>) {
        let line =
            parse_line("consume orders --group mail --max 1").expect("a line of the language");
        let Command::Consume(ConsumeCommand::Records(consume)) = line else { panic!("{line:?}") };
        let consumer = AnyConsumer::new(&consume, ConsumerOptions::default(), || "m-1".to_owned());
        let mut reader = OneShotConsumer::new(consumer, consume, Instant::ZERO, 0);
        let mut pending = Vec::new();
        for now_ms in (0..60_000).step_by(100) {
            pending.extend(reader.poll(now_ms).requests);
            for call in std::mem::take(&mut pending) {
                match coordinator_response(&call.request) {
                    Some(response) if now_ms >= responds_from_ms(&call.request) => {
                        reader.on_result(
                            now_ms,
                            call.id,
                            ClientRequestResult::Response(Box::new(response)),
                        );
                    }
                    _ => pending.push(call),
                }
            }
            reader.collect_records(Instant::from_millis(now_ms), None);
            if let Some(outcome) = reader.outcome() {
                return (
                    now_ms,
                    outcome.map(<[ConsumerRecord]>::len).map_err(|error| error.reason.clone()),
                );
            }
        }
        panic!("it waits for ever")
    }

    #[test]
    fn a_member_waits_for_its_assignment_however_long_joining_took() {
        let (at_ms, outcome) = run_until_done(|_| 9_000);
        assert_eq!(outcome, Ok(0), "the others have everything");
        assert!(
            (14_000..15_000).contains(&at_ms),
            "another coordinator took over after nine seconds: {at_ms}"
        );
        let (at_ms, outcome) =
            run_until_done(
                |request| if matches!(request, Request::SyncGroup(_)) { 20_000 } else { 0 },
            );
        assert_eq!(outcome, Ok(0));
        assert!(
            (25_000..26_000).contains(&at_ms),
            "its assignment came after twenty seconds: {at_ms}"
        );
        let (_, outcome) =
            run_until_done(
                |request| if matches!(request, Request::JoinGroup(_)) { u64::MAX } else { 0 },
            );
        assert_eq!(
            outcome,
            Err("mail still waits for its other members (REBALANCE_IN_PROGRESS)".to_owned())
        );
    }

    #[test]
    fn the_summary_names_the_count_and_the_partitions() {
        let mut written = ProduceSummary { count: 1, ..ProduceSummary::default() };
        written.partitions.insert(TopicPartition::new("orders", 3), (1, 12));
        assert_eq!(written.to_text("orders"), "Sent 1 record to orders-3 at offset 12");
        written.partitions.insert(TopicPartition::new("orders", 4), (9, -1));
        written.count = 10;
        assert_eq!(written.to_text("orders"), "Sent 10 records to 2 partitions of orders");
    }
}
