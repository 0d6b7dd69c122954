//! `kafkarium produce TOPIC`: writes records from a file, standard input or a generator to any
//! Kafka-compatible cluster.
//!
//! Invariants: with acks=all the producer is idempotent, so no record is written twice. The number
//! of records in memory is bounded, however fast the input is. The exit code is 0 only if every
//! record was acknowledged.
//!
//! Not here: the producer (`client::producer`) and the input format (`records`).

use super::csv_input;
use super::format::{
    DecimalSign, InputRecordParser, KeyValueSerializers, ProduceInputFormat,
    substitute_record_number,
};
use super::send_window::ProduceInFlightLimit;
use crate::cli::common::input;
use crate::cli::common::output::{self, OutputFormat};
use crate::cli::common::progress::{CliProgressPrinter, TERMINAL_INTERVAL, format_rate};
use crate::cli::common::runtime::new_runtime;
use crate::cli::common::schema_files::SchemaFileArgs;
use crate::cli::exit::{CliError, CliResult, ExitStatus};
use crate::cli::remote::connection::ConnectionArgs;
use crate::cli::remote::registry_url::RegistryUrlArgs;
use bytes::Bytes;
use clap::{Arg, Args, ValueEnum};
use kafkarium_admin::permissions::RequiredAcl;
use kafkarium_admin::topic_copy;
use kafkarium_client::producer::{
    DeliveryError, DeliveryReport, Producer, ProducerOptions, ProducerRecord,
};
use kafkarium_command::limits;
use kafkarium_command::values::{KeyValueArg, unescape};
use kafkarium_command::{Acks, ProduceRecordOptions};
use kafkarium_net::config::ConnectionConfig;
use kafkarium_net::{TcpClientDriver, wall_ms};
use kafkarium_protocol::error::ErrorCode;
use kafkarium_protocol::records::Compression;
use kafkarium_schemas::{KeyOrValue, TopicSchemas};
use serde_json::json;
use std::collections::BTreeMap;
use std::fs::File;
use std::io::{self, BufRead, BufReader, IsTerminal, Read};
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};
use tokio::sync::mpsc;

/// The most records in flight.
const IN_FLIGHT_MAX: usize = 20_000;
/// How long in-flight records may take after an interrupt.
const DRAIN_TIMEOUT: Duration = Duration::from_millis(800);
/// After this time without an acknowledgement a message gives the reason.
const STALL_TIMEOUT: Duration = Duration::from_secs(3);
/// How long a row of CSV from a pipe waits for the rows that show its decimal sign.
const LOOKAHEAD_TIMEOUT: Duration = Duration::from_secs(2);
/// The longest line that is read, in bytes; no topic takes such a record unless its own limit was
/// raised, and the limit bounds memory.
const LINE_BYTES_MAX: u64 = 64 << 20;

/// `--compression`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
enum CompressionArg {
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

/// The text below the options in `--help`.
const LONG_HELP: &str = "\
Input is UTF-8, or UTF-16 with a byte-order mark. Lines end with LF or CRLF. An empty line is an \
                         empty value in text; JSON and CSV skip it.

CSV needs a header line. Cells are separated by commas, semicolons or tabs. These columns are \
                         parts of the record, in upper or lower case:

- key: the record's key; an empty cell means no key
- value: the record's value; an empty cell is an empty value
- headers: NAME=VALUE, separated by commas, or a JSON object
- partition: the partition's number
- timestamp: milliseconds since 1970, or a time such as 2026-01-31T12:00:00Z, in UTC unless it has \
                         an offset

All other columns become fields of a JSON object, which is the value. Numbers and booleans stay as \
                         they are, empty cells become null, and the rest becomes text. With a \
                         schema, the type of a field decides. Spaces around a cell are ignored \
                         unless they are in quotes. Errors are reported with line and column.

With semicolons or tabs, a column has decimal commas if its cells show that, as in sql: beside \
                         12,5 the cell 1.200 is 1200. A number that can be read in two ways is \
                         refused, and --decimal-sign decides it.";

/// The options that generate records instead of reading them.
const GENERATOR_OPTIONS: [&str; 4] = ["value", "tombstone", "size", "count"];

/// Unlike a load, this command has no ledger, reads keys from its input, and may write no record.
fn adapt_shared_option(option: Arg) -> Arg {
    match option.get_id().as_str() {
        "rate" => option.help("The highest rate"),
        "key" => option.help("The key of records without one; %n is the record's number"),
        "count" => option.value_parser(limits::RECORD_COUNT.count_parser::<u64>(0)),
        _ => option,
    }
}

/// Arguments of `produce`.
#[derive(Debug, Args)]
#[command(after_long_help = LONG_HELP)]
#[command(mut_args = adapt_shared_option)]
pub(crate) struct ProduceArgs {
    /// The topic
    pub(crate) topic: String,
    #[command(flatten)]
    cluster: ConnectionArgs,
    #[command(flatten)]
    schemas: RegistryUrlArgs,
    #[command(flatten)]
    schema_files: SchemaFileArgs,
    /// Read records from this file, one per line; - reads standard input
    #[arg(long, value_name = "FILE", conflicts_with_all = GENERATOR_OPTIONS, help_heading = "Input")]
    file: Option<PathBuf>,
    /// The format of the input
    #[arg(long, value_enum, default_value_t = ProduceInputFormat::Text, help_heading = "Input")]
    format: ProduceInputFormat,
    /// The separator between key and value in text; \t is a tab
    #[arg(long, value_name = "TEXT", value_parser = parse_escaped, help_heading = "Input")]
    key_separator: Option<String>,
    /// The text that means null in text and CSV: a null value is a tombstone
    #[arg(long, value_name = "TEXT", value_parser = parse_escaped, help_heading = "Input")]
    null: Option<String>,
    /// The separator of CSV [default: comma, semicolon or tab, as in the header]
    #[arg(long, value_name = "CHARACTER", value_parser = parse_separator, help_heading = "Input")]
    separator: Option<u8>,
    /// The decimal sign of numbers in CSV [default: with semicolons or tabs that of each column,
    /// else point]
    #[arg(long, value_enum, value_name = "SIGN", help_heading = "Input")]
    decimal_sign: Option<DecimalSign>,
    /// Treat the CSV column `value` as a field of the JSON object, like other columns
    #[arg(long, help_heading = "Input")]
    object: bool,
    #[command(flatten, next_help_heading = "Records")]
    records: ProduceRecordOptions,
    /// Encode values, which have to be JSON, with the latest schema of this subject
    #[arg(long, value_name = "SUBJECT", conflicts_with = "schema_file", help_heading = "Records")]
    schema: Option<String>,
    /// Encode keys with the latest schema of this subject
    #[arg(
        long,
        value_name = "SUBJECT",
        conflicts_with = "key_schema_file",
        help_heading = "Records"
    )]
    key_schema: Option<String>,
    /// The compression of record batches
    #[arg(long, value_enum, value_name = "CODEC", default_value_t = CompressionArg::None, help_heading = "Records")]
    compression: CompressionArg,
    /// The timeout for the acknowledgement of a record
    #[arg(long = "within", value_name = "DURATION", default_value = "30s", value_parser = limits::DURATION.duration_parser())]
    #[arg(help_heading = "Records")]
    timeout: Duration,
    /// json prints the partition and offset of each record
    #[arg(long, value_enum, value_name = "FORMAT", default_value_t = OutputFormat::Text, help_heading = "Output")]
    output: OutputFormat,
}

/// Where records come from.
enum ProduceInputSource {
    /// Lines of an input, read by a thread of their own.
    Lines(mpsc::Receiver<Result<ProducerRecord, CliError>>),
    /// Generated records, with the number that remain; `None`: unlimited.
    Generated { left: Option<u64>, parser: Box<InputRecordParser> },
}

/// The counters and in-flight records of a `produce` command.
#[derive(Default)]
struct ProduceCommandProgress {
    sent: u64,
    written: u64,
    written_bytes: u64,
    failed: u64,
    /// The failed records that may be in the log all the same.
    unconfirmed: u64,
    first_failure: Option<(String, Option<ErrorCode>)>,
    input_failure: Option<CliError>,
    window: ProduceInFlightLimit,
    /// The size and the send time of each in-flight record.
    in_flight: BTreeMap<u64, (usize, Instant)>,
    /// The current stall was reported.
    is_stall_reported: bool,
}

impl ProduceCommandProgress {
    /// Whether the oldest record has waited too long, and that was not reported yet.
    fn take_unreported_stall(&mut self) -> bool {
        let oldest = self.in_flight.first_key_value();
        let waits = oldest.is_some_and(|(_, (_, since))| since.elapsed() > STALL_TIMEOUT);
        waits && !std::mem::replace(&mut self.is_stall_reported, true)
    }
}

fn parse_escaped(text: &str) -> Result<String, String> {
    Ok(unescape(text))
}

fn parse_separator(text: &str) -> Result<u8, String> {
    match *unescape(text).as_bytes() {
        [one] if !b"\"\r\n ".contains(&one) => Ok(one),
        _ => Err("cells are separated by one character: , ; | or \\t".to_owned()),
    }
}

fn record_size(record: &ProducerRecord) -> usize {
    record.key.as_ref().map_or(0, Bytes::len) + record.value.as_ref().map_or(0, Bytes::len)
}

impl ProduceArgs {
    /// Writes everything, and prints the result.
    pub(crate) fn run(&self) -> CliResult {
        if self.topic == "stop" {
            output::print_notice(
                "This writes to the topic stop. `kafkarium ctl produce stop` stops all loads.",
            );
        }
        let explained = |failure| {
            self.cluster.explain_missing_acl(failure, RequiredAcl::topic_write(&self.topic), None)
        };
        self.produce_all().map_err(explained)
    }

    fn produce_all(&self) -> CliResult {
        self.validate()?;
        self.cluster.check_writable()?;
        // Before the metadata request, which creates the topic.
        let file = self.input_file().map(input::open).transpose()?;
        let encoders = self.load_schema_encoders()?;
        self.cluster.require_topic(&self.topic, true)?;
        let parser = self.build_record_parser(encoders, self.fetch_max_message_bytes()?);
        let runtime = new_runtime().map_err(CliError::internal)?;
        let source = self.open_input_source(file, parser)?;
        let outcome = runtime.block_on(self.produce_loop(source));
        // A thread that still waits for a line would keep an orderly end waiting.
        runtime.shutdown_background();
        outcome
    }

    /// The file of `--file`, unless that is standard input.
    fn input_file(&self) -> Option<&Path> {
        self.file.as_deref().filter(|path| path.as_os_str() != "-")
    }

    /// The largest batch that the topic accepts, if it is known and limits the size of a record:
    /// compression makes batches smaller.
    fn fetch_max_message_bytes(&self) -> Result<Option<usize>, CliError> {
        if self.compression != CompressionArg::None {
            return Ok(None);
        }
        let settings = topic_copy::fetch_topic_configs(
            std::slice::from_ref(&self.topic),
            &mut self.cluster.open_transport()?,
        );
        // A producer need not have the right to read settings. Then the leader reports records that
        // are too large.
        Ok(settings.ok().and_then(|settings| {
            settings.get(&self.topic).map(|settings| settings.max_message_bytes)
        }))
    }

    /// The encoders for records with schemas.
    fn load_schema_encoders(&self) -> Result<KeyValueSerializers, CliError> {
        let files =
            TopicSchemas { registry: None, files: self.schema_files.load_for_topic(&self.topic)? };

        let serializer = |part, subject: &Option<String>| {
            let Some(subject) = subject else {
                return Ok(files.file_serializer(&self.topic, part).cloned());
            };
            let cache = self.schemas.build_schema_cache(&self.cluster)?.ok_or_else(|| {
                CliError::usage(
                    "the schema registry is missing: use --schema-registry, or \
                     schema.registry.url in the cluster's entry; without a registry use \
                     --schema-file",
                )
            })?;
            cache.fetch_serializer(subject).map(Some).map_err(CliError::failed)
        };

        Ok(KeyValueSerializers {
            key: serializer(KeyOrValue::Key, &self.key_schema)?,
            value: serializer(KeyOrValue::Value, &self.schema)?,
        })
    }

    fn build_record_parser(
        &self,
        encoders: KeyValueSerializers,
        bytes_max: Option<usize>,
    ) -> InputRecordParser {
        let header =
            |header: &KeyValueArg| (header.key.clone(), Some(Bytes::from(header.value.clone())));
        InputRecordParser {
            encoders,
            bytes_max,
            topic: self.topic.clone(),
            format: self.format,
            key_separator: self.key_separator.clone(),
            key: self.records.key.clone(),
            headers: self.records.header.iter().map(header).collect(),
            partition: self.records.partition,
            null: self.null.clone(),
            separator: self.separator,
            decimal_sign: self.decimal_sign,
            lookahead_timeout: (!self.input_file().is_some_and(Path::is_file))
                .then_some(LOOKAHEAD_TIMEOUT),
            is_object: self.object,
        }
    }

    /// Fails if an option has no effect with the other options.
    fn validate(&self) -> CliResult {
        let is_text = self.format == ProduceInputFormat::Text;
        let is_csv = self.format == ProduceInputFormat::Csv;
        let unused = [
            (
                "--key-separator",
                self.key_separator.is_some() && !is_text,
                "text: in other formats the key has its own place",
            ),
            (
                "--null",
                self.null.is_some() && !is_text && !is_csv,
                "text and CSV: JSON has its own null",
            ),
            (
                "--separator",
                self.separator.is_some() && !is_csv,
                "CSV; in text --key-separator is between key and value",
            ),
            ("--decimal-sign", self.decimal_sign.is_some() && !is_csv, "CSV"),
            ("--object", self.object && !is_csv, "CSV"),
        ];
        match unused.iter().find(|(_, is_unused, _)| *is_unused) {
            Some((option, _, of)) => Err(CliError::usage(format!("{option} is for {of}"))),
            None => Ok(()),
        }
    }

    fn open_input_source(
        &self,
        file: Option<File>,
        parser: InputRecordParser,
    ) -> Result<ProduceInputSource, CliError> {
        if self.records.value.is_some()
            || self.records.tombstone
            || self.records.size.is_some()
            || self.records.count.is_some()
        {
            let left =
                self.records.count.or(if self.records.rate.is_some() { None } else { Some(1) });
            return Ok(ProduceInputSource::Generated { left, parser: Box::new(parser) });
        }

        let input: Box<dyn Read + Send> = match file {
            Some(file) => Box::new(file),
            None => {
                if io::stdin().is_terminal() {
                    output::print_notice("A line is a record. Ctrl-D ends.");
                }
                Box::new(io::stdin())
            }
        };

        let (send, receive) = mpsc::channel(1_024);
        std::thread::Builder::new()
            .name("input".to_owned())
            .spawn(move || read_records(input::BomDecodingReader::new(input), &parser, &send))
            .map_err(CliError::internal)?;
        Ok(ProduceInputSource::Lines(receive))
    }

    fn generate_record(
        &self,
        number: u64,
        parser: &InputRecordParser,
    ) -> Result<ProducerRecord, CliError> {
        let value = match (&self.records.value, self.records.size) {
            (Some(value), _) => substitute_record_number(value, number),
            (None, Some(size)) => {
                let size = usize::try_from(size.0).unwrap_or(usize::MAX);
                // The number comes first, so that records differ.
                let mut value = format!("record {number} ").into_bytes();
                value.resize(size, b'x');
                Bytes::from(value)
            }
            (None, None) => Bytes::from(format!("record {number}")),
        };

        let mut record = parser.default_record(number, wall_ms());
        record.value = (!self.records.tombstone).then_some(value);
        let written = parser.encoders.encode(&mut record).and_then(|()| parser.check_size(&record));
        written.map_err(|reason| CliError::failed(format!("record {number}: {reason}")))?;
        Ok(record)
    }

    fn producer_options(&self) -> ProducerOptions {
        let acks = match self.records.acks {
            Acks::All => -1,
            Acks::Leader => 1,
            Acks::None => 0,
        };
        let compression = match self.compression {
            CompressionArg::None => Compression::None,
            CompressionArg::Gzip => Compression::Gzip,
            CompressionArg::Snappy => Compression::Snappy,
            CompressionArg::Lz4 => Compression::Lz4,
            CompressionArg::Zstd => Compression::Zstd,
        };

        let delivery_timeout_ms = u64::try_from(self.timeout.as_millis()).unwrap_or(u64::MAX / 2);
        ProducerOptions {
            acks,
            compression,
            is_idempotent: !self.records.no_idempotence,
            retries: self.records.retries,
            delivery_timeout_ms,
            ..ProducerOptions::default()
        }
    }

    async fn produce_loop(&self, mut source: ProduceInputSource) -> CliResult {
        // This command reports a stall itself, together with its timeout.
        let config = ConnectionConfig { on_stall: None, ..self.cluster.connection_config()? };
        let mut driver =
            TcpClientDriver::from_config(Producer::new(self.producer_options()), config);

        let mut stats = ProduceCommandProgress::default();
        let started_at = Instant::now();
        let mut progress = CliProgressPrinter::new_terminal_only(TERMINAL_INTERVAL);
        // The progress line would erase what a person types.
        let is_typed = matches!(source, ProduceInputSource::Lines(_))
            && self.input_file().is_none()
            && io::stdin().is_terminal();
        let mut next_at = tokio::time::Instant::now();
        let mut ended = None;

        let interrupted = tokio::signal::ctrl_c();
        tokio::pin!(interrupted);
        // After an interrupt, the records in flight get a short time to be acknowledged.
        let mut leave_at: Option<Instant> = None;

        loop {
            let has_capacity =
                driver.client.pending_count() < IN_FLIGHT_MAX && stats.window.has_capacity();
            let is_over = leave_at.is_some_and(|at| Instant::now() >= at);
            if ended.is_some() && (driver.client.pending_count() == 0 || is_over) {
                break;
            }
            tokio::select! {
                biased;
                _ = &mut interrupted, if leave_at.is_none() => {
                    leave_at = Some(Instant::now() + DRAIN_TIMEOUT);
                    ended.get_or_insert(Ok(()));
                }
                next = next_record(self, &mut source, stats.sent, next_at), if has_capacity && ended.is_none() => match next {
                    Some(Ok(record)) => {
                        self.send_record(&mut driver, record, &mut stats);
                        if let Some(rate) = self.records.rate {
                            next_at += rate.interval();
                        }
                        // Waiting records go into the same batches; one record per turn would fill
                        // none.
                        self.send_available_records(&mut driver, &mut source, &mut stats);
                    }
                    Some(Err(failure)) => ended = Some(Err(failure)),
                    None => ended = Some(Ok(())),
                },
                () = driver.step(Duration::from_millis(100)) => {}
            }

            // With waiting input, each further window would take another timeout. A steady load
            // outlasts an outage.
            if self.collect_results(&mut driver, &mut stats)?
                && !has_capacity
                && self.records.rate.is_none()
                && ended.is_none()
            {
                output::print_notice(
                    "Records have timed out, so the rest of the input is not sent.",
                );
                ended = Some(Ok(()));
            }

            if let Some(error) = driver.other_cluster_error() {
                ended = Some(Err(CliError::failed(error)));
                break;
            }
            if !is_typed {
                progress.print_if_due(|elapsed| {
                    let rate = format_rate(stats.written as f64 / elapsed.as_secs_f64());
                    format!(
                        "{} records ({}), {rate}",
                        stats.written,
                        bytesize::ByteSize(stats.written_bytes)
                    )
                });
            }
        }

        if self.records.acks == Acks::None && leave_at.is_none() {
            driver.flush_and_close().await;
        }
        let ended = stats.input_failure.take().map_or(ended.unwrap_or(Ok(())), Err);
        self.print_summary(&stats, started_at, driver.last_error(), ended)
    }

    /// Counts the delivery reports, and reports a stall. Returns whether a record has timed out.
    fn collect_results(
        &self,
        driver: &mut TcpClientDriver<Producer>,
        stats: &mut ProduceCommandProgress,
    ) -> Result<bool, CliError> {
        let deliveries = driver.client.take_delivery_reports();
        deliveries.iter().try_for_each(|delivery| self.on_delivery(delivery, stats))?;
        if stats.take_unreported_stall() {
            let last_error = driver.client.last_error().map(|error| error.to_string());
            self.report_stall(last_error.as_deref().or(driver.last_error()));
        }
        Ok(deliveries
            .iter()
            .any(|delivery| matches!(delivery.outcome, Err(DeliveryError::TimedOut(_)))))
    }

    fn send_record(
        &self,
        driver: &mut TcpClientDriver<Producer>,
        record: ProducerRecord,
        stats: &mut ProduceCommandProgress,
    ) {
        let size = record_size(&record);
        let now_ms = driver.now_ms();
        let number = driver.client.send(now_ms, record);
        stats.sent += 1;
        stats.window.on_sent(size);
        stats.in_flight.insert(number, (size, Instant::now()));
    }

    /// Takes waiting records, unless the rate limit has a later time for the next one.
    fn send_available_records(
        &self,
        driver: &mut TcpClientDriver<Producer>,
        source: &mut ProduceInputSource,
        stats: &mut ProduceCommandProgress,
    ) {
        while self.records.rate.is_none()
            && driver.client.pending_count() < IN_FLIGHT_MAX
            && stats.window.has_capacity()
        {
            let record = match source {
                ProduceInputSource::Lines(lines) => match lines.try_recv() {
                    Ok(Ok(record)) => record,
                    // The input has ended with this; what was read before it still goes out.
                    Ok(Err(failure)) => {
                        stats.input_failure = Some(failure);
                        return;
                    }
                    Err(_) => return,
                },
                ProduceInputSource::Generated { left: Some(0), .. } => return,
                ProduceInputSource::Generated { left, parser } => {
                    // The next call returns the error.
                    let Ok(record) = self.generate_record(stats.sent, parser) else { return };
                    *left = left.map(|left| left - 1);
                    record
                }
            };
            self.send_record(driver, record, stats);
        }
    }

    fn on_delivery(
        &self,
        delivery: &DeliveryReport,
        stats: &mut ProduceCommandProgress,
    ) -> Result<(), CliError> {
        let (size, since) =
            stats.in_flight.remove(&delivery.record).unwrap_or_else(|| (0, Instant::now()));
        stats.window.on_completed(size, since.elapsed());
        let partition = delivery.partition.as_ref().map(|partition| partition.partition);

        match &delivery.outcome {
            Ok(offset) => {
                stats.written += 1;
                stats.is_stall_reported = false;
                stats.written_bytes += size as u64;
                if self.output == OutputFormat::Json {
                    let offset = Some(*offset).filter(|offset| *offset >= 0);
                    output::print_json(
                        &json!({"record": delivery.record, "partition": partition, "offset": offset}),
                    )?;
                }
            }
            Err(reason) => {
                stats.failed += 1;
                stats.unconfirmed += u64::from(delivery.may_be_written);
                let at =
                    delivery.partition.as_ref().map(|at| format!("{at}: ")).unwrap_or_default();
                let message = || match reason {
                    DeliveryError::Rejected(ErrorCode::MessageTooLarge) => {
                        format!(
                            "{at}{reason}: a record of {size} bytes, and the topic's \
                             max.message.bytes is less"
                        )
                    }
                    _ => format!("{at}{reason}"),
                };
                stats.first_failure.get_or_insert_with(|| (message(), reason.code()));
                if self.output == OutputFormat::Json {
                    output::print_json(
                        &json!({"record": delivery.record, "partition": partition, "error": reason.to_string(), "may_be_written": delivery.may_be_written}),
                    )?;
                }
            }
        }
        Ok(())
    }

    fn report_stall(&self, cause: Option<&str>) {
        let cause = cause.map(|reason| format!(" ({reason})")).unwrap_or_default();
        let waited = STALL_TIMEOUT.as_secs();
        let limit = humantime::format_duration(self.timeout);
        output::print_notice(&format!(
            "Not acknowledged for {waited} s{cause}. A record is tried again for {limit}: --within"
        ));
    }

    fn print_summary(
        &self,
        stats: &ProduceCommandProgress,
        started_at: Instant,
        last_error: Option<&str>,
        ended: CliResult,
    ) -> CliResult {
        let seconds = started_at.elapsed().as_secs_f64();
        let size = bytesize::ByteSize(stats.written_bytes);
        output::print_notice(&format!(
            "{} of {} records written to {} ({size}) in {seconds:.1} s",
            stats.written, stats.sent, self.topic
        ));

        if self.records.acks == Acks::None && stats.written > 0 {
            output::print_notice(
                "With --acks 0 that means sent: no broker confirms that it has them",
            );
        }
        if stats.unconfirmed > 0 {
            output::print_notice(&format!(
                "{} more were sent and not acknowledged: they may be there, too",
                stats.unconfirmed
            ));
        }

        ended?;
        let unknown = stats.sent - stats.written - stats.failed;
        if unknown > 0 {
            return Err(CliError::failed(format!(
                "{unknown} records were not acknowledged when it was interrupted"
            )));
        }
        if stats.failed == 0 {
            return Ok(());
        }

        let (reason, code) = stats
            .first_failure
            .as_ref()
            .map_or(("unknown", None), |(reason, code)| (reason, *code));
        let last_error = match last_error {
            Some(reason) if code.is_none() => format!(" (last: {reason})"),
            _ => String::new(),
        };
        Err(CliError::failed(format!(
            "{} records failed; the first: {reason}{last_error}",
            stats.failed
        ))
        .with_code(code))
    }
}

/// The next record, once it is due. `None`: there are no more.
async fn next_record(
    produce: &ProduceArgs,
    source: &mut ProduceInputSource,
    number: u64,
    due: tokio::time::Instant,
) -> Option<Result<ProducerRecord, CliError>> {
    if produce.records.rate.is_some() {
        tokio::time::sleep_until(due).await;
    }
    match source {
        ProduceInputSource::Lines(lines) => lines.recv().await,
        ProduceInputSource::Generated { left: Some(0), .. } => None,
        ProduceInputSource::Generated { left, parser } => {
            *left = left.map(|left| left - 1);
            Some(produce.generate_record(number, parser))
        }
    }
}

type RecordChannel = mpsc::Sender<Result<ProducerRecord, CliError>>;

/// Reads records until the input ends, a record is invalid, or the receiver has closed.
fn read_records(
    input: impl Read + Send + 'static,
    parser: &InputRecordParser,
    send: &RecordChannel,
) {
    let read = match parser.format {
        ProduceInputFormat::Csv => {
            let take = |record| send.blocking_send(Ok(record)).is_ok();
            csv_input::read_records(input, parser, wall_ms, take).map_err(CliError::failed)
        }
        ProduceInputFormat::Text | ProduceInputFormat::Json => read_lines(input, parser, send),
    };
    if let Err(failure) = read {
        // The receiver may be closed.
        let _ = send.blocking_send(Err(failure));
    }
}

fn read_lines(input: impl Read, parser: &InputRecordParser, send: &RecordChannel) -> CliResult {
    let mut input = BufReader::with_capacity(1 << 16, input);
    let mut line = Vec::new();
    let mut record = 0;
    let mut early = 0_u64;

    for number in 1_u64.. {
        line.clear();
        let wrong = |reason| CliError::failed(format!("line {number}: {reason}"));
        let read = input.by_ref().take(LINE_BYTES_MAX + 1).read_until(b'\n', &mut line);
        if read.map_err(|error| CliError::new(ExitStatus::Io, format!("line {number}: {error}")))?
            == 0
        {
            break;
        }
        if line.len() as u64 > LINE_BYTES_MAX {
            return Err(wrong(format!(
                "it has more than {LINE_BYTES_MAX} bytes, and a line is a record"
            )));
        }

        let end = line
            .strip_suffix(b"\n")
            .map_or(line.len(), |line| line.strip_suffix(b"\r").unwrap_or(line).len());
        let line = &line[..end];
        // JSON has no empty records. In text, an empty line is an empty value.
        if parser.format == ProduceInputFormat::Json && line.trim_ascii().is_empty() {
            continue;
        }
        let next = parser.parse_line(line, record, wall_ms()).map_err(wrong)?;
        record += 1;

        if looks_like_epoch_seconds(next.timestamp_ms) {
            early += 1;
            if early == 1 {
                let at = next.timestamp_ms;
                output::print_notice(&format!(
                    "Line {number}: the timestamp {at} is in the first months of 1970, so \
                     retention deletes the record. If it is in seconds, write {at}000: a \
                     timestamp has milliseconds"
                ));
            }
        }

        if send.blocking_send(Ok(next)).is_err() {
            break;
        }
    }

    if early > 1 {
        output::print_notice(&format!("{early} records have such timestamps"));
    }
    Ok(())
}

/// Whether a time looks like seconds since 1970: as milliseconds it is in the first months of that
/// year, as seconds between 2001 and 2286.
fn looks_like_epoch_seconds(timestamp_ms: i64) -> bool {
    (1_000_000_000..10_000_000_000).contains(&timestamp_ms)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    #[ignore = "slow"]
    fn a_line_is_one_record_or_none() {
        let read = |input: Box<dyn Read + Send>| {
            let (send, mut receive) = mpsc::channel(10);
            std::thread::scope(|scope| {
                let parser =
                    scope.spawn(|| read_lines(input, &InputRecordParser::default(), &send));
                parser.join().expect("it does not panic").map_err(|failure| failure.reason)
            })?;
            let next = receive.try_recv().expect("a record").expect("one that is read");
            Ok::<_, String>(next.value.map(|value| value.len()))
        };
        let line = |length| Box::new(io::repeat(b'x').take(length)) as Box<dyn Read + Send>;
        assert_eq!(read(line(LINE_BYTES_MAX)), Ok(usize::try_from(LINE_BYTES_MAX).ok()));
        let refused = read(line(LINE_BYTES_MAX + 1)).expect_err("too long");
        assert_eq!(refused, "line 1: it has more than 67108864 bytes, and a line is a record");
        assert!(
            looks_like_epoch_seconds(1_767_225_600)
                && !looks_like_epoch_seconds(1_767_225_600_000)
                && !looks_like_epoch_seconds(5)
        );
    }

    #[test]
    fn a_stall_is_reported_once_however_many_records_fail() {
        let mut stats = ProduceCommandProgress::default();
        let long_ago = Instant::now()
            .checked_sub(STALL_TIMEOUT * 2)
            .expect("the machine has run for some seconds");
        stats.in_flight.insert(1, (1, long_ago));
        assert!(stats.take_unreported_stall());
        stats.in_flight.clear();
        assert!(!stats.take_unreported_stall());
        stats.in_flight.insert(2, (1, long_ago));
        assert!(!stats.take_unreported_stall(), "none was written since");
    }
}
