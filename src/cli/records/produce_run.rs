//! Drives the job of `kafkarium produce`, and prints its progress and its outcome.
//!
//! Invariant: the exit code is 0 only if every record of the source was acknowledged, or an endless
//! source was stopped. That also holds after a signal, and if the output is closed.

use super::produce_input::ShellRecordSource;
use crate::cli::common::output::{self, OutputFormat};
use crate::cli::common::progress::{CliProgressPrinter, TERMINAL_INTERVAL, format_rate};
use crate::cli::common::runtime::new_runtime;
use crate::cli::common::signals::Signals;
use crate::cli::exit::{CliError, CliResult, ExitStatus};
use crate::cli::remote::name_hints::unknown_partition;
use crate::cli::remote::reply::ReplyPrinter;
use bytesize::ByteSize;
use kafkarium_base::format::format_counted_noun;
use kafkarium_base::time::Instant;
use kafkarium_client::producer::{BatchDeliveryReport, DeliveryError};
use kafkarium_command::{Entrance, ProduceRecordsCommandArgs};
use kafkarium_net::TcpClientDriver;
use kafkarium_net::config::ConnectionConfig;
use kafkarium_protocol::error::ErrorCode;
use kafkarium_tasks::jobs::{ProduceDriver, step_produce};
use kafkarium_text::escape;
use kafkarium_workload::COMMAND_TIMEOUT;
use kafkarium_workload::job::{
    FailedDelivery, JobFailure, JobOutcome, ProduceJob, ProduceJobOptions, ProduceProgress,
    RecordSource,
};
use serde_json::json;
use std::io::{self, BufWriter, Write};
use std::sync::Arc;
use std::time::Duration;

/// After this time without an acknowledgement a message gives the reason.
const STALL_TIMEOUT: Duration = Duration::from_secs(3);

type Driver = ProduceDriver<ShellRecordSource>;

/// A `produce` that runs in this process.
pub(super) struct ProduceRun<'a> {
    pub(super) produce: &'a ProduceRecordsCommandArgs,
    pub(super) entrance: Entrance,
    pub(super) format: OutputFormat,
}

impl ProduceRun<'_> {
    /// Writes the records of a source, and prints the result.
    pub(super) fn write_all(
        &self,
        source: ShellRecordSource,
        config: ConnectionConfig,
    ) -> CliResult {
        let options = ProduceJobOptions::from_command(self.produce, self.entrance);
        // This command reports a stall itself, together with its timeout.
        let config = ConnectionConfig { on_stall: None, ..config };
        let mut driver =
            TcpClientDriver::from_config(ProduceJob::new(options, source, Instant::ZERO), config);

        let runtime = new_runtime().map_err(CliError::internal)?;
        let printed = runtime.block_on(self.drive(&mut driver));
        // The lookup of a host name may still run.
        runtime.shutdown_background();
        output::clear_progress();

        if self.prints_reply() {
            let printer = ReplyPrinter { entrance: self.entrance, format: self.format };
            return printer.print(driver.client.to_reply(driver.last_error()));
        }
        self.print_summary(&driver);
        match printed {
            Ok(()) => self.to_result(&driver, "interrupted"),
            Err(error) if error.kind() == io::ErrorKind::BrokenPipe => {
                self.to_result(&driver, "standard output was closed")
            }
            Err(error) => Err(error.into()),
        }
    }

    /// Whether it prints one reply as `ctl` does, and not the position of each record.
    fn prints_reply(&self) -> bool {
        self.entrance.defaults().wraps_json
    }

    /// Runs the job to its end. An error of the output interrupts the job, and is returned then.
    async fn drive(&self, driver: &mut Driver) -> io::Result<()> {
        let input = driver.client.source.input();
        let arrived = input.map(|input| Arc::clone(&input.arrived)).unwrap_or_default();
        // The progress line would erase what a person types.
        let shows_progress = !input.is_some_and(|input| input.is_typed);
        let prints_positions = self.format == OutputFormat::Json && !self.prints_reply();

        let mut signals = Signals::listen()?;
        if prints_positions {
            signals.exit_if_blocked()?;
        }
        let mut progress = CliProgressPrinter::new_terminal_only(TERMINAL_INTERVAL);
        let mut printed = Ok(());
        // The number of written records when a stall was last reported.
        let mut stalled_at = None;

        while driver.client.outcome().is_none() {
            // The signal is looked at first: it may also have ended the program that writes the
            // input, whose end must not count as the end of the records.
            let mut is_interrupted = false;
            let wake = async {
                tokio::select! {
                    biased;
                    _ = signals.next() => is_interrupted = true,
                    () = arrived.notified() => {}
                }
            };
            let reports = step_produce(driver, wake).await;

            if prints_positions && printed.is_ok() {
                printed = print_positions(&reports);
            }
            let now = Instant::from_millis(driver.now_ms());
            if is_interrupted || printed.is_err() {
                driver.client.interrupt(now);
            }

            // A stall is reported once, and again only after more records were written.
            let &ProduceProgress { written, written_bytes, .. } = driver.client.progress();
            if driver.client.longest_wait(now) <= STALL_TIMEOUT {
                stalled_at.take_if(|before| written > *before);
            } else if stalled_at.replace(written).is_none() {
                self.report_stall(driver);
            }
            if shows_progress {
                progress.print_if_due(|elapsed| {
                    let rate = format_rate(written as f64 / elapsed.as_secs_f64());
                    format!("{written} records ({}), {rate}", ByteSize(written_bytes))
                });
            }
        }
        printed
    }

    fn report_stall(&self, driver: &Driver) {
        let cause = driver.client.last_error().map(ErrorCode::name).or(driver.last_error());
        let cause = cause.map(|reason| format!(" ({reason})")).unwrap_or_default();
        let waited = STALL_TIMEOUT.as_secs();
        let limit = humantime::format_duration(self.produce.within.unwrap_or(COMMAND_TIMEOUT));
        output::print_notice(&format!(
            "Not acknowledged for {waited} s{cause}. Retrying for up to {limit} (--within)."
        ));
    }

    /// Says on standard error how many records were written, and whether any lack an
    /// acknowledgement.
    fn print_summary(&self, driver: &Driver) {
        let job = &driver.client;
        let &ProduceProgress {
            taken, written, written_bytes, unconfirmed, is_source_finished, ..
        } = job.progress();
        let count = match job.source.total() {
            Some(total) => format!("{written} of {total} records"),
            None if is_source_finished || job.source.is_endless() => {
                format!("{written} of {taken} records")
            }
            None if taken == 0 => "0 records".to_owned(),
            None => format!("{written} of the first {taken} records"),
        };
        let seconds = driver.now_ms() as f64 / 1_000.0;
        let size = ByteSize(written_bytes);
        output::print_notice(&format!(
            "{count} written to {} ({size}) in {seconds:.1} s",
            job.topic()
        ));

        if !job.expects_acknowledgements() && written > 0 {
            output::print_notice(
                "With --acks 0 the records are only sent: no broker confirms that it has them.",
            );
        }
        if unconfirmed > 0 {
            output::print_notice(&format!(
                "The topic may also have {} without an acknowledgement.",
                format_counted_noun(unconfirmed, "record")
            ));
        }
    }

    /// The exit status for the outcome. `interruption` is what has stopped the job, if anything
    /// has.
    fn to_result(&self, driver: &Driver, interruption: &str) -> CliResult {
        let job = &driver.client;
        let Some(JobOutcome::Incomplete { cause, .. }) = job.outcome() else { return Ok(()) };
        let progress = job.progress();
        let has_rest = !progress.is_source_finished && !job.source.is_endless();

        let mut reason = match cause {
            JobFailure::Interrupted if progress.pending() == 0 => interruption.to_owned(),
            JobFailure::Interrupted => {
                let pending = format_counted_noun(progress.pending(), "record");
                format!("{interruption} with {pending} not acknowledged")
            }
            JobFailure::Delivery(first) => {
                let first = self.describe_failure(first, driver);
                match progress.failed {
                    1 => format!("1 record failed{first}"),
                    count => format!("{count} records failed, the first one{first}"),
                }
            }
            cause => {
                let status =
                    job.source.input().map_or(ExitStatus::Failed, |input| input.failure_status);
                return Err(CliError::new(status, cause.to_text()));
            }
        };
        if has_rest {
            reason += "; the rest of the input is not sent";
        }
        Err(CliError::failed(reason).with_code(cause.code()).with_advice())
    }

    /// The end of a sentence about a record that has failed: where, and why.
    fn describe_failure(&self, failure: &FailedDelivery, driver: &Driver) -> String {
        let FailedDelivery { partition, payload_bytes, error, .. } = failure;
        let topic = &self.produce.topic;
        if let DeliveryError::NoSuchPartition(_, number, count) = error {
            return format!(
                ": {}",
                unknown_partition(topic, *number, count.unsigned_abs() as usize)
            );
        }

        let place =
            partition.map(|partition| format!(" in {topic}-{partition}")).unwrap_or_default();
        let detail = match (driver.client.broker_message(), error.code(), driver.last_error()) {
            (Some(message), ..) => format!(" ({})", message.trim_end_matches('.')),
            (None, Some(ErrorCode::MessageTooLarge), _) => {
                format!(" (it has {payload_bytes} bytes)")
            }
            (None, None, Some(last)) => format!(" (last error: {last})"),
            _ => String::new(),
        };
        format!("{place}: {error}{detail}")
    }
}

/// Prints a line of JSON for each record.
fn print_positions(reports: &[BatchDeliveryReport]) -> io::Result<()> {
    let mut out = BufWriter::new(escape::sanitized_stdout());
    for report in reports.iter().flat_map(BatchDeliveryReport::per_record) {
        let partition = report.partition.map(|partition| partition.partition);
        let line = match report.outcome {
            Ok(offset) => {
                let offset = (offset >= 0).then_some(offset);
                json!({"record": report.record, "partition": partition, "offset": offset})
            }
            Err(error) => json!({
                "record": report.record, "partition": partition,
                "error": error.to_string(), "may_be_written": report.may_be_written,
            }),
        };
        writeln!(out, "{line}")?;
    }
    out.flush()
}
