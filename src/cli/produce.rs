//! `kafkarium produce TOPIC`: writes records from a file, standard input or a generator to any Kafka-compatible
//! cluster.
//!
//! Invariants: with acks=all the producer is idempotent, so no record is written twice. The number of records in memory
//! is bounded, however fast the input is. The exit code is 0 only if every record was acknowledged.
//!
//! Not here: the producer (`client::producer`) and the input format (`records`).

use super::exit::{Exit, Failure, Outcome};
use super::output::{self, Format};
use super::records::{InputFormat, Reading, Writers, numbered};
use super::remote::Bootstrap;
use super::schemas::SchemaArgs;
use super::window::Window;
use super::{input, table};
use crate::cli::version::rate;
use crate::client::producer::{Delivery, Producer, ProducerOptions, ProducerRecord, Refusal};
use crate::common::admin::copies;
use crate::common::admin::dial::Driver;
use crate::common::admin::rights::Right;
use crate::common::escape;
use crate::common::language::values::{Rate, Setting, Size, duration, unescaped};
use crate::common::language::{Acks, acks};
use crate::protocol::error::ErrorCode;
use crate::protocol::records::Compression;
use crate::sorted::LargeMap;
use bytes::Bytes;
use clap::{Args, ValueEnum};
use serde_json::json;
use std::fs::File;
use std::io::{self, BufRead, BufReader, IsTerminal, Read};
use std::path::PathBuf;
use std::time::{Duration, Instant, SystemTime, UNIX_EPOCH};
use tokio::sync::mpsc;

/// Records that may be on their way at once.
const UNFINISHED_MAX: usize = 20_000;
/// How long records on their way may take after an interruption.
const INTERRUPTED_TIME: Duration = Duration::from_millis(800);
/// After this time without an acknowledgement a message gives the reason.
const LONG_WAIT: Duration = Duration::from_secs(3);
/// The longest line that is read, in bytes; no topic takes such a record unless its own limit was raised, and memory has an end.
const LINE_BYTES_MAX: u64 = 64 << 20;

/// `--compression`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
enum Codec {
    /// None
    None,
    /// Gzip
    Gzip,
    /// Snappy
    Snappy,
    /// LZ4
    Lz4,
    /// Zstandard
    Zstd,
}

/// What there is to know of input beyond the options.
const INPUT: &str = "\
Input is UTF-8, or UTF-16 with a byte-order mark. Lines end with LF or CRLF. An empty line is an empty value in text; JSON and CSV skip it.

CSV needs a header line. Cells are separated by commas, semicolons or tabs. These columns are parts of the record, in upper or lower case:

- key: the record's key; an empty cell means no key
- value: the record's value; an empty cell is an empty value
- headers: NAME=VALUE, separated by commas, or a JSON object
- partition: the partition's number
- timestamp: milliseconds since 1970, or a time such as 2026-01-31T12:00:00Z, in UTC unless it has an offset

All other columns become fields of a JSON object, which is the value. Numbers and booleans stay as they are, empty cells become null, and the rest \
becomes text. Spaces around a cell are ignored unless they are in quotes. Errors are reported with line and column.";

/// Arguments of `produce`.
#[derive(Debug, Args)]
#[command(after_long_help = INPUT)]
pub struct Produce {
    /// The topic
    topic: String,
    #[command(flatten)]
    cluster: Bootstrap,
    #[command(flatten)]
    schemas: SchemaArgs,
    /// Read records from this file, one per line; - reads standard input
    #[arg(long, value_name = "FILE", help_heading = "Input")]
    file: Option<PathBuf>,
    /// The format of the input
    #[arg(long, value_enum, default_value_t = InputFormat::Text, help_heading = "Input")]
    format: InputFormat,
    /// The separator between key and value in text; \t is a tab
    #[arg(long, value_name = "TEXT", value_parser = escaped, help_heading = "Input")]
    key_separator: Option<String>,
    /// The text that means null in text and CSV: a null value is a tombstone
    #[arg(long, value_name = "TEXT", value_parser = escaped, help_heading = "Input")]
    null: Option<String>,
    /// The separator of CSV [default: comma, semicolon or tab, as in the header]
    #[arg(long, value_name = "CHARACTER", value_parser = character, help_heading = "Input")]
    separator: Option<u8>,
    /// Treat the CSV column `value` as a field of the JSON object, like other columns
    #[arg(long, help_heading = "Input")]
    object: bool,
    /// Generate records with this value; %n is the record's number
    #[arg(long, value_name = "TEXT", conflicts_with_all = ["file", "size"], help_heading = "Generated records")]
    value: Option<String>,
    /// Generate tombstones: records with a null value, which delete their key in a compacted topic
    #[arg(long, conflicts_with_all = ["file", "value", "size"], help_heading = "Generated records")]
    tombstone: bool,
    /// Generate records of this size
    #[arg(long, value_name = "SIZE", conflicts_with = "file", help_heading = "Generated records")]
    size: Option<Size>,
    /// Number of records to generate [default: 1, with --rate unlimited]
    #[arg(long, value_name = "N", conflicts_with = "file", help_heading = "Generated records")]
    count: Option<u64>,
    /// The highest rate
    #[arg(long, value_name = "N/s", help_heading = "Records")]
    rate: Option<Rate>,
    /// The key of records without one; %n is the record's number
    #[arg(long, value_name = "TEXT", help_heading = "Records")]
    key: Option<String>,
    /// A header for every record; repeat the option for more
    #[arg(long, value_name = "KEY=VALUE", help_heading = "Records")]
    header: Vec<Setting>,
    /// The partition [default: by key; without a key in turn]
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(i32).range(0..), help_heading = "Records")]
    partition: Option<i32>,
    /// Encode values, which have to be JSON, with the latest schema of this subject
    #[arg(long, value_name = "SUBJECT", help_heading = "Records")]
    schema: Option<String>,
    /// Encode keys with the latest schema of this subject
    #[arg(long, value_name = "SUBJECT", help_heading = "Records")]
    key_schema: Option<String>,
    /// The acknowledgement to wait for: all, 1 or 0
    #[arg(long, value_name = "ACKS", default_value = "all", value_parser = acks, help_heading = "Records")]
    acks: Acks,
    /// The compression of record batches
    #[arg(long, value_enum, value_name = "CODEC", default_value_t = Codec::None, help_heading = "Records")]
    compression: Codec,
    /// The timeout for the acknowledgement of a record
    #[arg(long, value_name = "DURATION", default_value = "30s", value_parser = duration, help_heading = "Records")]
    timeout: Duration,
    /// json prints the partition and offset of each record
    #[arg(long, value_enum, value_name = "FORMAT", default_value_t = Format::Text, help_heading = "Output")]
    output: Format,
}

/// Where records come from.
enum Source {
    /// Lines of an input, read by a thread of their own.
    Lines(mpsc::Receiver<Result<ProducerRecord, Failure>>),
    /// Made up: so many are still to come; `None` is without end.
    MadeUp { left: Option<u64>, reading: Reading },
}

/// What has happened so far.
#[derive(Default)]
struct Tally {
    taken: u64,
    written: u64,
    written_bytes: u64,
    failed: u64,
    /// The failed records that were sent: whether they were written is unknown.
    doubtful: u64,
    first_failure: Option<String>,
    input_failure: Option<Failure>,
    window: Window,
    /// Records on their way: their size, and since when.
    under_way: LargeMap<u64, (usize, Instant)>,
    /// The user knows that he waits.
    told_of_wait: bool,
}

impl Tally {
    /// Whether the oldest record waits for long, and this was not reported since the last output.
    fn begins_to_wait(&mut self) -> bool {
        let oldest = self.under_way.first_key_value();
        let waits = oldest.is_some_and(|(_, (_, since))| since.elapsed() > LONG_WAIT);
        waits && !std::mem::replace(&mut self.told_of_wait, true)
    }
}

fn escaped(text: &str) -> Result<String, String> {
    Ok(unescaped(text))
}

fn character(text: &str) -> Result<u8, String> {
    match *unescaped(text).as_bytes() {
        [one] if !b"\"\r\n ".contains(&one) => Ok(one),
        _ => Err("cells are separated by one character: , ; | or \\t".to_owned()),
    }
}

/// Wall time, in milliseconds since 1970.
pub(super) fn now_ms() -> i64 {
    let since = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
    i64::try_from(since.as_millis()).unwrap_or(i64::MAX)
}

fn size_of(record: &ProducerRecord) -> usize {
    record.key.as_ref().map_or(0, Bytes::len) + record.value.as_ref().map_or(0, Bytes::len)
}

impl Produce {
    /// Writes everything, and prints the result.
    pub fn run(&self) -> Outcome {
        let explained = |failure| self.cluster.explained(failure, Right::to_write(&self.topic), None);
        self.write_all().map_err(explained)
    }

    fn write_all(&self) -> Outcome {
        self.check()?;
        self.cluster.may_change()?;
        // Before the cluster is asked for the topic, which makes it.
        let file = self.file.as_deref().filter(|path| path.as_os_str() != "-").map(input::open).transpose()?;
        let writers = self.writers()?;
        self.cluster.find_topic(&self.topic, true)?;
        let reading = self.reading(writers, self.bytes_max()?);
        let runtime = tokio::runtime::Builder::new_current_thread()
            .enable_all()
            .build()
            .map_err(|error| Failure::new(Exit::Internal, error.to_string()))?;
        let source = self.source(file, reading)?;
        let outcome = runtime.block_on(self.write(source));
        // A thread that still waits for a line would keep an orderly end waiting.
        runtime.shutdown_background();
        outcome
    }

    /// The largest batch that the topic accepts, if it is known and limits the size of a record: compression makes
    /// batches smaller.
    fn bytes_max(&self) -> Result<Option<usize>, Failure> {
        if self.compression != Codec::None {
            return Ok(None);
        }
        let settings = copies::settings(std::slice::from_ref(&self.topic), &mut self.cluster.remote()?);
        // A producer need not have the right to read settings. Then the leader reports records that are too large.
        Ok(settings.ok().and_then(|settings| settings.get(&self.topic).map(|settings| settings.bytes_max)))
    }

    /// The encoders for records with schemas.
    fn writers(&self) -> Result<Writers, Failure> {
        if self.schema.is_none() && self.key_schema.is_none() {
            return Ok(Writers::default());
        }
        let lexicon = self.schemas.lexicon(&self.cluster)?.ok_or_else(|| {
            Failure::new(
                Exit::Usage,
                "the schema registry is missing: use --schema-registry, or schema.registry.url in the cluster's entry",
            )
        })?;
        let writer = |subject: &Option<String>| subject.as_ref().map(|subject| lexicon.writer(subject)).transpose();
        let failed = |reason| Failure::new(Exit::Failed, reason);
        Ok(Writers { key: writer(&self.key_schema).map_err(failed)?, value: writer(&self.schema).map_err(failed)? })
    }

    fn reading(&self, writers: Writers, bytes_max: Option<usize>) -> Reading {
        Reading {
            writers,
            bytes_max,
            topic: self.topic.clone(),
            format: self.format,
            key_separator: self.key_separator.clone(),
            key: self.key.clone(),
            headers: self.headers(),
            partition: self.partition,
            null: self.null.clone(),
            separator: self.separator,
            is_object: self.object,
        }
    }

    /// Whether every option has something to act on.
    fn check(&self) -> Outcome {
        let (is_text, is_csv) = (self.format == InputFormat::Text, self.format == InputFormat::Csv);
        let idle = [
            (
                "--key-separator",
                self.key_separator.is_some() && !is_text,
                "text: in other formats the key has its own place",
            ),
            ("--null", self.null.is_some() && !is_text && !is_csv, "text and CSV: JSON has its own null"),
            (
                "--separator",
                self.separator.is_some() && !is_csv,
                "CSV; in text --key-separator is between key and value",
            ),
            ("--object", self.object && !is_csv, "CSV"),
        ];
        match idle.iter().find(|(_, is_idle, _)| *is_idle) {
            Some((option, _, of)) => Err(Failure::new(Exit::Usage, format!("{option} is for {of}"))),
            None => Ok(()),
        }
    }

    fn headers(&self) -> Vec<(String, Option<Bytes>)> {
        self.header.iter().map(|header| (header.key.clone(), Some(Bytes::from(header.value.clone())))).collect()
    }

    fn source(&self, file: Option<File>, reading: Reading) -> Result<Source, Failure> {
        if self.value.is_some() || self.tombstone || self.size.is_some() || self.count.is_some() {
            let left = self.count.or(if self.rate.is_some() { None } else { Some(1) });
            return Ok(Source::MadeUp { left, reading });
        }
        let input: Box<dyn Read + Send> = match file {
            Some(file) => Box::new(file),
            None => {
                if io::stdin().is_terminal() {
                    output::narrate("A line is a record. Ctrl-D ends.");
                }
                Box::new(io::stdin())
            }
        };
        let (send, receive) = mpsc::channel(1_024);
        std::thread::Builder::new()
            .name("input".to_owned())
            .spawn(move || read_records(input::Decoded::new(input), &reading, &send))
            .map_err(|error| Failure::new(Exit::Internal, error.to_string()))?;
        Ok(Source::Lines(receive))
    }

    fn made_up(&self, number: u64, reading: &Reading) -> Result<ProducerRecord, Failure> {
        let value = match (&self.value, self.size) {
            (Some(value), _) => numbered(value, number),
            (None, Some(size)) => {
                let size = usize::try_from(size.0).unwrap_or(usize::MAX);
                // The number comes first, so that records differ.
                let mut value = format!("record {number} ").into_bytes();
                value.resize(size, b'x');
                Bytes::from(value)
            }
            (None, None) => Bytes::from(format!("record {number}")),
        };
        let mut record = ProducerRecord {
            topic: self.topic.clone(),
            partition: self.partition,
            key: self.key.as_deref().map(|key| numbered(key, number)),
            value: (!self.tombstone).then_some(value),
            headers: self.headers(),
            timestamp_ms: now_ms(),
        };
        let written = reading.writers.write(&mut record).and_then(|()| reading.check_size(&record));
        written.map_err(|why| Failure::new(Exit::Failed, format!("record {number}: {why}")))?;
        Ok(record)
    }

    fn options(&self) -> ProducerOptions {
        let acks = match self.acks {
            Acks::All => -1,
            Acks::Leader => 1,
            Acks::None => 0,
        };
        let compression = match self.compression {
            Codec::None => Compression::None,
            Codec::Gzip => Compression::Gzip,
            Codec::Snappy => Compression::Snappy,
            Codec::Lz4 => Compression::Lz4,
            Codec::Zstd => Compression::Zstd,
        };
        let delivery_timeout_ms = u64::try_from(self.timeout.as_millis()).unwrap_or(u64::MAX / 2);
        ProducerOptions { acks, compression, delivery_timeout_ms, ..ProducerOptions::default() }
    }

    async fn write(&self, mut source: Source) -> Outcome {
        let mut driver = Driver::open(Producer::new(self.options()), self.cluster.access()?);
        let mut tally = Tally::default();
        let (began, mut shown) = (Instant::now(), Instant::now());
        let mut next_at = tokio::time::Instant::now();
        let mut ended = None;
        let interrupted = tokio::signal::ctrl_c();
        tokio::pin!(interrupted);
        // After an interruption what is on its way gets a moment, and no more.
        let mut leave_at: Option<Instant> = None;
        loop {
            let room = driver.machine.unfinished() < UNFINISHED_MAX && tally.window.has_room();
            let is_over = leave_at.is_some_and(|at| Instant::now() >= at);
            if ended.is_some() && (driver.machine.unfinished() == 0 || is_over) {
                break;
            }
            tokio::select! {
                biased;
                _ = &mut interrupted, if leave_at.is_none() => {
                    leave_at = Some(Instant::now() + INTERRUPTED_TIME);
                    ended.get_or_insert(Ok(()));
                }
                next = next_record(self, &mut source, tally.taken, next_at), if room && ended.is_none() => match next {
                    Some(Ok(record)) => {
                        self.take(&mut driver, record, &mut tally);
                        if let Some(rate) = self.rate {
                            next_at += rate.interval();
                        }
                        // Waiting records go into the same batches; one record per turn would fill none.
                        self.take_more(&mut driver, &mut source, &mut tally);
                    }
                    Some(Err(failure)) => ended = Some(Err(failure)),
                    None => ended = Some(Ok(())),
                },
                () = driver.step(Duration::from_millis(100)) => {}
            }
            for delivery in driver.machine.take_deliveries() {
                self.settle(&delivery, &mut tally)?;
            }
            if tally.begins_to_wait() {
                let refusal = driver.machine.last_refusal().map(|error| error.to_string());
                self.tell_of_wait(refusal.as_deref().or(driver.last_failure()));
            }
            if shown.elapsed() > Duration::from_secs(1) && io::stderr().is_terminal() {
                shown = Instant::now();
                progress(&tally, began);
            }
        }
        if self.acks == Acks::None && leave_at.is_none() {
            driver.finish().await;
        }
        let ended = tally.input_failure.take().map_or(ended.unwrap_or(Ok(())), Err);
        self.finish(&tally, began, driver.last_failure(), ended)
    }

    fn take(&self, driver: &mut Driver<Producer>, record: ProducerRecord, tally: &mut Tally) {
        let size = size_of(&record);
        let now_ms = driver.now_ms();
        let number = driver.machine.send(now_ms, record);
        tally.taken += 1;
        tally.window.sent(size);
        tally.under_way.insert(number, (size, Instant::now()));
    }

    /// Takes waiting records, unless the rate limit has a later time for the next one.
    fn take_more(&self, driver: &mut Driver<Producer>, source: &mut Source, tally: &mut Tally) {
        while self.rate.is_none() && driver.machine.unfinished() < UNFINISHED_MAX && tally.window.has_room() {
            let record = match source {
                Source::Lines(lines) => match lines.try_recv() {
                    Ok(Ok(record)) => record,
                    // The input has ended with this; what was read before it still goes out.
                    Ok(Err(failure)) => {
                        tally.input_failure = Some(failure);
                        return;
                    }
                    Err(_) => return,
                },
                Source::MadeUp { left: Some(0), .. } => return,
                Source::MadeUp { left, reading } => {
                    // The next call returns the error.
                    let Ok(record) = self.made_up(tally.taken, reading) else { return };
                    *left = left.map(|left| left - 1);
                    record
                }
            };
            self.take(driver, record, tally);
        }
    }

    fn settle(&self, delivery: &Delivery, tally: &mut Tally) -> Result<(), Failure> {
        let (size, since) = tally.under_way.remove(&delivery.record).unwrap_or_else(|| (0, Instant::now()));
        tally.window.ended(size, since.elapsed());
        let partition = delivery.partition.as_ref().map(|partition| partition.partition);
        match &delivery.outcome {
            Ok(offset) => {
                tally.written += 1;
                tally.told_of_wait = false;
                tally.written_bytes += size as u64;
                if self.output == Format::Json {
                    let offset = Some(*offset).filter(|offset| *offset >= 0);
                    output::json(&json!({"record": delivery.record, "partition": partition, "offset": offset}))?;
                }
            }
            Err(reason) => {
                tally.failed += 1;
                // It was in a batch, and no answer came to that.
                tally.doubtful += u64::from(matches!(reason, Refusal::TooLate(_)) && delivery.crc.is_some());
                let at = delivery.partition.as_ref().map(|at| format!("{at}: ")).unwrap_or_default();
                let told = || match reason {
                    Refusal::Error(ErrorCode::MessageTooLarge) => {
                        format!("{at}{reason}: a record of {size} bytes, and the topic's max.message.bytes is less")
                    }
                    _ => format!("{at}{reason}"),
                };
                tally.first_failure.get_or_insert_with(told);
                if self.output == Format::Json {
                    output::json(
                        &json!({"record": delivery.record, "partition": partition, "error": reason.to_string()}),
                    )?;
                }
            }
        }
        Ok(())
    }

    fn tell_of_wait(&self, why: Option<&str>) {
        escape::progress("");
        let why = why.map(|reason| format!(" ({reason})")).unwrap_or_default();
        let (waited, limit) = (LONG_WAIT.as_secs(), humantime::format_duration(self.timeout));
        output::narrate(&format!(
            "Not acknowledged for {waited} s{why}. A record is tried again for {limit}: --timeout"
        ));
    }

    fn finish(&self, tally: &Tally, began: Instant, connection: Option<&str>, ended: Outcome) -> Outcome {
        let seconds = began.elapsed().as_secs_f64();
        let size = bytesize::ByteSize(tally.written_bytes);
        escape::progress("");
        output::narrate(&format!(
            "{} of {} records written to {} ({size}) in {seconds:.1} s",
            tally.written, tally.taken, self.topic
        ));
        if tally.doubtful > 0 {
            output::narrate(&format!(
                "{} more were sent and not acknowledged in time: they may be there, too",
                tally.doubtful
            ));
        }
        ended?;
        let unknown = tally.taken - tally.written - tally.failed;
        if unknown > 0 {
            return Err(Failure::new(
                Exit::Failed,
                format!("{unknown} records were not acknowledged when it was interrupted"),
            ));
        }
        if tally.failed == 0 {
            return Ok(());
        }
        let reason = tally.first_failure.as_deref().unwrap_or("unknown");
        let connection = connection.map(|reason| format!(" (last: {reason})")).unwrap_or_default();
        Err(Failure::new(Exit::Failed, format!("{} records failed; the first: {reason}{connection}", tally.failed)))
    }
}

/// The next record, once it is due. `None`: there are no more.
async fn next_record(
    produce: &Produce,
    source: &mut Source,
    number: u64,
    due: tokio::time::Instant,
) -> Option<Result<ProducerRecord, Failure>> {
    if produce.rate.is_some() {
        tokio::time::sleep_until(due).await;
    }
    match source {
        Source::Lines(lines) => lines.recv().await,
        Source::MadeUp { left: Some(0), .. } => None,
        Source::MadeUp { left, reading } => {
            *left = left.map(|left| left - 1);
            Some(produce.made_up(number, reading))
        }
    }
}

type Records = mpsc::Sender<Result<ProducerRecord, Failure>>;

/// Reads records until the input ends, a record is invalid, or the receiver has closed.
fn read_records(input: impl Read, reading: &Reading, send: &Records) {
    let read = match reading.format {
        InputFormat::Csv => {
            let take = |record| send.blocking_send(Ok(record)).is_ok();
            table::read(input, reading, now_ms, take).map_err(|reason| Failure::new(Exit::Failed, reason))
        }
        InputFormat::Text | InputFormat::Json => read_lines(input, reading, send),
    };
    if let Err(failure) = read {
        // The receiver may be closed.
        let _ = send.blocking_send(Err(failure));
    }
}

fn read_lines(input: impl Read, reading: &Reading, send: &Records) -> Outcome {
    let mut input = BufReader::with_capacity(1 << 16, input);
    let (mut line, mut record, mut early) = (Vec::new(), 0, 0_u64);
    for number in 1_u64.. {
        line.clear();
        let wrong = |reason| Failure::new(Exit::Failed, format!("line {number}: {reason}"));
        let read = input.by_ref().take(LINE_BYTES_MAX + 1).read_until(b'\n', &mut line);
        if read.map_err(|error| Failure::new(Exit::Io, format!("line {number}: {error}")))? == 0 {
            break;
        }
        if line.len() as u64 > LINE_BYTES_MAX {
            return Err(wrong(format!("it has more than {LINE_BYTES_MAX} bytes, and a line is a record")));
        }
        let end = line.strip_suffix(b"\n").map_or(line.len(), |line| line.strip_suffix(b"\r").unwrap_or(line).len());
        let line = &line[..end];
        // In text it is an empty value.
        if reading.format == InputFormat::Json && line.trim_ascii().is_empty() {
            continue;
        }
        let next = reading.record(line, record, now_ms()).map_err(wrong)?;
        record += 1;
        if is_in_seconds(next.timestamp_ms) {
            early += 1;
            if early == 1 {
                escape::progress("");
                let at = next.timestamp_ms;
                output::narrate(&format!(
                    "Line {number}: the timestamp {at} is in the first months of 1970, so retention deletes the record. If it is in seconds, \
                     write {at}000: a timestamp has milliseconds"
                ));
            }
        }
        if send.blocking_send(Ok(next)).is_err() {
            break;
        }
    }
    if early > 1 {
        output::narrate(&format!("{early} records have such timestamps"));
    }
    Ok(())
}

/// Whether a time looks like seconds since 1970: as milliseconds it is in the first months of that year, as seconds between 2001 and 2286.
fn is_in_seconds(timestamp_ms: i64) -> bool {
    (1_000_000_000..10_000_000_000).contains(&timestamp_ms)
}

fn progress(tally: &Tally, began: Instant) {
    let seconds = began.elapsed().as_secs_f64();
    let rate = rate(tally.written as f64 / seconds);
    let size = bytesize::ByteSize(tally.written_bytes);
    escape::progress(&format!("{} records ({size}), {rate}", tally.written));
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_line_is_one_record_or_none() {
        let read = |input: Box<dyn Read + Send>| {
            let (send, mut receive) = mpsc::channel(10);
            std::thread::scope(|scope| {
                let reading = scope.spawn(|| read_lines(input, &Reading::default(), &send));
                reading.join().expect("it does not panic").map_err(|failure| failure.reason)
            })?;
            let next = receive.try_recv().expect("a record").expect("one that is read");
            Ok::<_, String>(next.value.map(|value| value.len()))
        };
        let line = |length| Box::new(io::repeat(b'x').take(length)) as Box<dyn Read + Send>;
        assert_eq!(read(line(LINE_BYTES_MAX)), Ok(usize::try_from(LINE_BYTES_MAX).ok()));
        let refused = read(line(LINE_BYTES_MAX + 1)).expect_err("too long");
        assert_eq!(refused, "line 1: it has more than 67108864 bytes, and a line is a record");
        assert!(is_in_seconds(1_767_225_600) && !is_in_seconds(1_767_225_600_000) && !is_in_seconds(5));
    }

    #[test]
    fn whoever_waits_is_told_so_once_however_many_records_are_given_up() {
        let mut tally = Tally::default();
        let long_ago = Instant::now().checked_sub(LONG_WAIT * 2).expect("the machine has run for some seconds");
        tally.under_way.insert(1, (1, long_ago));
        assert!(tally.begins_to_wait());
        tally.under_way.clear();
        assert!(!tally.begins_to_wait());
        tally.under_way.insert(2, (1, long_ago));
        assert!(!tally.begins_to_wait(), "none was written since");
    }
}
