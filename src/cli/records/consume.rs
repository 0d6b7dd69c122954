//! `kafkarium consume`: the options for its output, and the sink that prints the records, one per
//! line.
//!
//! Invariants: the exit code is 0 only if the job is complete or at its limit. Ending `--follow`
//! and closing the pipe are such limits.
//!
//! Not here: the verb's own options (`command`), the job (`workload`), and the format (`format`).

use super::consume_output::RecordOutput;
use super::format::{PrintedRecordField, write_record_text};
use super::shared_verb::{SharedVerb, ShellOptions};
use crate::cli::common::output::{self, OutputFormat};
use crate::cli::common::progress::{CliProgressPrinter, TERMINAL_INTERVAL, format_rate};
use crate::cli::common::runtime::new_runtime;
use crate::cli::common::schema_files::SchemaFileArgs;
use crate::cli::common::signals::Signals;
use crate::cli::exit::{CliError, CliResult, ExitStatus};
use crate::cli::remote::name_hints::UsedName;
use crate::cli::remote::registry_url::RegistryUrlArgs;
use clap::Args;
use kafka_protocol::messages::{ConsumerGroupDescribeRequest, ShareGroupDescribeRequest};
use kafkarium_admin::permissions::RequiredAcl;
use kafkarium_base::format::format_counted_noun;
use kafkarium_base::time::Instant;
use kafkarium_client::consumer::ConsumerRecord;
use kafkarium_client::member::GroupMemberClientEvent;
use kafkarium_command::positions::ConsumeEndPosition;
use kafkarium_command::record_filter::RecordFilter;
use kafkarium_command::values::unescape;
use kafkarium_command::{
    Command, ConsumeCommand, ConsumeOptions, DisplayRecord, Entrance, GroupMembershipArgs,
    GroupProtocolArg, Reply,
};
use kafkarium_net::wall_ms;
use kafkarium_protocol::codec::Request;
use kafkarium_schemas::{KeyOrValue, TopicSchemas, wire};
use kafkarium_tasks::filtering::to_filtered_record;
use kafkarium_tasks::jobs::{ConsumeDriver, connect_consume, step_consume};
use kafkarium_tasks::record_to_json;
use kafkarium_workload::job::{ConsumeJob, ConsumeJobOptions, JobFailure, JobOutcome, RecordSink};
use std::io::{self, IsTerminal};
use std::ops::ControlFlow;
use std::sync::Arc;
use std::time::Duration;

/// After this time without a record a message explains what the command waits for.
const PROGRESS_DELAY: Duration = Duration::from_secs(2);

/// Arguments of `consume`.
pub(crate) type ConsumeArgs = SharedVerb<ConsumeCommand, ConsumeOutputOptions>;

/// The options that the shell adds to `consume`.
#[derive(Debug, Args)]
#[group(skip)]
pub(crate) struct ConsumeOutputOptions {
    #[command(flatten)]
    schemas: RegistryUrlArgs,
    #[command(flatten)]
    schema_files: SchemaFileArgs,
    /// The parts to print before the value, separated by commas
    #[arg(long, value_enum, value_name = "PARTS", value_delimiter = ',', help_heading = "Output")]
    with: Vec<PrintedRecordField>,
    /// The separator between the parts [default: a tab]
    #[arg(long, value_name = "TEXT", help_heading = "Output")]
    separator: Option<String>,
    /// The format of the records; `produce --format json` reads json
    #[arg(long, value_enum, value_name = "FORMAT", default_value_t = OutputFormat::Text, help_heading = "Output")]
    output: OutputFormat,
}

impl ShellOptions for ConsumeOutputOptions {
    const NEEDS_TOPIC_OPTION: bool = false;
}

impl ConsumeArgs {
    /// The entrance whose defaults the line has.
    pub(crate) fn entrance(&self) -> Entrance {
        match &self.verb {
            ConsumeCommand::Records(consume) if self.needs_this_process(consume) => Entrance::Shell,
            ConsumeCommand::Records(_) => self.cluster.entrance(),
            _ => Entrance::ShellToHost,
        }
    }

    /// Whether a host cannot run the read: it has no files and no login, and sends one reply.
    fn needs_this_process(&self, consume: &ConsumeOptions) -> bool {
        let is_endless = consume.follow && consume.max.is_none();
        is_endless || self.shell_option.is_some() || self.cluster.has_client_settings()
    }

    /// Prints records until the end, the limit or an interrupt, or controls a background reader.
    pub(crate) fn run(&self) -> CliResult {
        let ConsumeCommand::Records(consume) = &self.verb else {
            self.refuse_shell_option("--name")?;
            return self.run_on_host();
        };
        if !self.entrance().defaults().prints_values_only {
            return self.run_on_host();
        }

        self.run_here(consume).map_err(|failure| {
            let group = consume.membership.group.as_deref();
            self.cluster.explain_missing_acl(
                failure,
                RequiredAcl::topic_read(&consume.topic),
                group,
            )
        })
    }

    fn run_on_host(&self) -> CliResult {
        self.cluster.execute_on_host(&Command::Consume(self.verb.clone()), self.options.output)
    }

    /// Runs the job in this process.
    fn run_here(&self, consume: &ConsumeOptions) -> CliResult {
        consume.validate().map_err(CliError::usage)?;
        let job = ConsumeJobOptions::from_command(consume, Entrance::Shell, wall_ms())
            .map_err(CliError::usage)?;
        let end = consume.until.and_then(ConsumeEndPosition::time);
        output::print_assumed_zone(
            consume.from.time().into_iter().chain(end).chain(job.filter.times()),
        );
        self.warn_of_ignored_options();

        let options = &self.options;
        let files = options.schema_files.load_for_topic(&consume.topic)?;
        self.check_cluster(consume)?;
        let printer = RecordPrinter {
            out: RecordOutput::new(consume.membership.group.is_none()),
            is_terminal: io::stdout().is_terminal(),
            format: options.output,
            parts: options.with.clone(),
            separator: unescape(options.separator.as_deref().unwrap_or("\t")),
            schemas: options.schemas.build_topic_schemas(&self.cluster, files)?,
            has_failed: false,
            has_decoded: false,
        };

        let runtime = new_runtime().map_err(CliError::internal)?;
        let mut driver =
            runtime.block_on(connect_consume(self.cluster.connection_config()?, job, printer));
        runtime.block_on(drive(&mut driver, consume))?;

        let GroupMembershipArgs { group, protocol, .. } = &consume.membership;
        let consumer_group = match protocol {
            GroupProtocolArg::Share => None,
            _ => group.as_deref().map(UsedName::ConsumerGroup),
        };
        match print_outcome(&driver, consume) {
            Err(refusal) if refusal.code.is_some() => {
                Err(self.cluster.explain_names(refusal, consumer_group.as_slice()))
            }
            result => result,
        }
    }

    fn warn_of_ignored_options(&self) {
        let ConsumeOutputOptions { with, separator, output, .. } = &self.options;
        if *output == OutputFormat::Json && !with.is_empty() {
            output::print_warning("--with has no effect, because JSON has every part of a record");
        } else if with.is_empty() && separator.is_some() {
            output::print_warning("--separator has no effect without --with");
        }
    }

    /// Fails unless the cluster answers, has the topic, and can have such a member.
    fn check_cluster(&self, consume: &ConsumeOptions) -> CliResult {
        self.require_ports("--follow without --max")?;
        if consume.membership.group.is_some() {
            // A member changes what the others of its group get.
            self.cluster.check_writable()?;
        }
        self.cluster.require_topic(&consume.topic, &consume.partition, false)?;
        if let Some(group) = &consume.membership.group {
            self.cluster.warn_if_misspelt(UsedName::Group(group));
        }

        let probe = match consume.membership.protocol {
            GroupProtocolArg::Consumer => {
                Request::ConsumerGroupDescribe(ConsumerGroupDescribeRequest::default())
            }
            GroupProtocolArg::Share => {
                Request::ShareGroupDescribe(ShareGroupDescribeRequest::default())
            }
            GroupProtocolArg::Classic | GroupProtocolArg::Cooperative => return Ok(()),
        };
        self.cluster.check_request_supported(probe)
    }
}

/// Runs the job until it is done. An interrupt ends the read, and one after that the wait for the
/// group.
async fn drive(
    driver: &mut ConsumeDriver<RecordPrinter>,
    consume: &ConsumeOptions,
) -> io::Result<()> {
    let mut signals = Signals::listen()?;
    signals.exit_if_blocked()?;
    let mut warnings = None;
    let mut has_warned_of_repeats = false;
    let mut progress = CliProgressPrinter::new_terminal_only(TERMINAL_INTERVAL);
    let mut last_record_at = Instant::ZERO;

    while !driver.client.is_done() {
        let scanned = driver.client.scanned_count();
        tokio::select! {
            biased;
            _ = signals.next() => {
                if driver.client.outcome().is_some() {
                    break;
                }
                driver.client.interrupt(Instant::from_millis(driver.now_ms()));
            }
            now = step_consume(driver) => driver.client.deliver_records(now),
        }
        print_group_events(driver.client.take_group_events(), consume);
        output::print_warnings(driver.client.take_gap_warning());
        if !has_warned_of_repeats && let Some(warning) = driver.client.repeat_warning() {
            has_warned_of_repeats = true;
            output::print_warning(&warning);
        }

        let job = &driver.client;
        let now = Instant::from_millis(driver.now_ms());
        // A job that follows its topic warns as soon as it has caught up.
        if warnings.is_none() && job.is_at_end() {
            output::print_warnings(&*warnings.insert(collect_warnings(job)));
        }
        if job.scanned_count() > scanned {
            last_record_at = now;
        }
        // If the records go to the same terminal, progress is only shown while more are due and
        // none arrive.
        let is_waiting = now.duration_since(last_record_at) > PROGRESS_DELAY && !job.is_at_end();
        if !job.sink.is_terminal || is_waiting {
            progress.print_if_due(|elapsed| {
                let read = job.selected_count();
                let rate = format_rate(read as f64 / elapsed.as_secs_f64());
                let received = bytesize::ByteSize(driver.received_bytes());
                format!("{read} records, {rate}; {received} received")
            });
        }
    }
    output::clear_progress();

    let printed = warnings.unwrap_or_default();
    output::print_warnings(
        collect_warnings(&driver.client).iter().filter(|warning| !printed.contains(warning)),
    );
    Ok(())
}

/// The warnings of the job, and those for output that may be a dump.
fn collect_warnings(job: &ConsumeJob<RecordPrinter>) -> Vec<String> {
    let mut warnings = job.warnings();
    if job.sink.is_terminal || job.selected_count() == 0 {
        return warnings;
    }

    if job.has_uncommitted_records() {
        warnings.push(format!(
            "{} has records of aborted or open transactions, which look like committed ones in \
             this output: --read-committed leaves them out",
            job.topic()
        ));
    }
    if job.sink.has_decoded {
        let warning = "the records are decoded, so this output lacks their bytes: for an \
                       exact dump, use --schema-registry none and no schema file";
        warnings.push(warning.to_owned());
    }
    warnings
}

/// Whether a schema replaces the key or the value of a record with text.
fn is_decoded(read: &ConsumerRecord, schemas: &TopicSchemas) -> bool {
    let record = &read.record;
    let decode = |part, bytes: Option<&[u8]>| {
        schemas
            .decode(&read.partition.topic, part, bytes?, wire::id_header(&record.headers, part))?
            .ok()
    };
    decode(KeyOrValue::Value, record.value.as_deref()).is_some()
        || decode(KeyOrValue::Key, record.key.as_deref()).is_some()
}

fn print_outcome(driver: &ConsumeDriver<RecordPrinter>, consume: &ConsumeOptions) -> CliResult {
    let job = &driver.client;
    if !job.all_offsets_committed() {
        let group = consume.membership.group.as_deref().unwrap_or_default();
        output::print_notice(&format!(
            "{group}: the last offsets are not committed, so their records may be read again"
        ));
    }

    // Such an error names its topic, partition or group itself.
    if let Some(JobOutcome::Incomplete { cause: JobFailure::Consumer(error), .. }) = job.outcome()
        && job.selected_count() == 0
    {
        return Err(CliError::failed(error).with_code(error.code()));
    }
    // The records are printed already.
    if let Reply::Failed { reason, exit_code, error_code, .. } =
        job.to_reply(Vec::new(), driver.last_error())
    {
        let status =
            if job.sink.has_failed { ExitStatus::Io } else { ExitStatus::from_code(exit_code) };
        return Err(CliError::new(status, reason).with_code(error_code));
    }
    if io::stderr().is_terminal() {
        let records = format_counted_noun(job.selected_count(), "record");
        output::print_notice(&format!("{records} of {}", consume.topic));
    }
    Ok(())
}

/// Prints the events of the group to standard error.
fn print_group_events(events: Vec<GroupMemberClientEvent>, consume: &ConsumeOptions) {
    let group = consume.membership.group.as_deref().unwrap_or_default();
    for event in events {
        let sentence = match event {
            GroupMemberClientEvent::Joined { generation, partitions } => {
                format!(
                    "{group}: generation {generation}, {partitions} partitions of {} are \
                     assigned",
                    consume.topic
                )
            }
            GroupMemberClientEvent::Lost(partitions) => {
                format!(
                    "{group}: the group removed this member; it has lost {} partitions",
                    partitions.len()
                )
            }
            GroupMemberClientEvent::Warning(reason) => format!("{group}: {reason}"),
            GroupMemberClientEvent::Assigned(_) | GroupMemberClientEvent::Revoked(_) => {
                continue;
            }
        };

        if io::stderr().is_terminal() {
            output::print_notice(&sentence);
        }
    }
}

/// The sink that prints records to standard output.
struct RecordPrinter {
    out: RecordOutput,
    is_terminal: bool,
    format: OutputFormat,
    parts: Vec<PrintedRecordField>,
    separator: String,
    schemas: Option<Arc<TopicSchemas>>,
    /// Whether the output has failed, other than by a closed pipe.
    has_failed: bool,
    /// Whether JSON has a key or a value that a schema has decoded.
    has_decoded: bool,
}

impl RecordPrinter {
    fn print(&mut self, record: &ConsumerRecord) -> io::Result<()> {
        let out = &mut self.out.buffer;
        // A pipe may end at the terminal too.
        if out.is_empty() {
            output::clear_progress();
        }

        match (self.format, self.schemas.as_deref()) {
            (OutputFormat::Text, None) => {
                write_record_text(out, record, &self.parts, &self.separator)?
            }
            (OutputFormat::Text, Some(schemas)) => {
                let mut decoded = record.clone();
                schemas.decode_in_place(&mut decoded);
                write_record_text(out, &decoded, &self.parts, &self.separator)?;
            }
            (OutputFormat::Json, schemas) => {
                self.has_decoded =
                    self.has_decoded || schemas.is_some_and(|schemas| is_decoded(record, schemas));
                serde_json::to_writer(out, &record_to_json(record, schemas))?
            }
        }
        self.out.end_record()
    }

    fn end_on_error<T>(&mut self, result: io::Result<T>) -> ControlFlow<JobOutcome, T> {
        match result {
            Ok(value) => ControlFlow::Continue(value),
            // The reader has all that it wants, as in `consume | head`.
            Err(error) if error.kind() == io::ErrorKind::BrokenPipe => {
                ControlFlow::Break(JobOutcome::AtLimit)
            }
            Err(error) => {
                self.has_failed = true;
                ControlFlow::Break(JobFailure::External(format!("standard output: {error}")).into())
            }
        }
    }
}

impl RecordSink for RecordPrinter {
    fn write(&mut self, record: &ConsumerRecord) -> ControlFlow<JobOutcome> {
        let printed = self.print(record);
        self.end_on_error(printed)
    }

    fn capacity(&mut self) -> ControlFlow<JobOutcome, usize> {
        let has_room = self.out.has_room();
        self.end_on_error(has_room.map(usize::from))
    }

    fn flush(&mut self) -> ControlFlow<JobOutcome, bool> {
        let flushed = self.out.flush();
        self.end_on_error(flushed)
    }

    fn decode(
        &self,
        read: &ConsumerRecord,
        filter: &RecordFilter,
    ) -> Result<DisplayRecord, String> {
        to_filtered_record(read, filter, self.schemas.as_deref()).map_err(|error| error.to_string())
    }

    fn require_schemas(&self, read: &ConsumerRecord) -> Result<(), String> {
        let Some(schemas) = &self.schemas else { return Ok(()) };
        schemas.require_schemas(read, &KeyOrValue::BOTH).map_err(|error| error.to_string())
    }
}
