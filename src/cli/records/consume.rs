//! `kafkarium consume TOPIC`: prints the records of any Kafka-compatible cluster, one per line.
//!
//! Invariants: records of a partition are printed in the order of their offsets. Without `--follow`
//! the command ends at the log end offsets that the leaders reported at the start. A closed pipe
//! ends it without an error. A group member commits only offsets of records that were printed, and
//! leaves its group unless it is killed.
//!
//! Not here: the consumer and the group member (`client`), and the output format (`records`).

use super::format::{PrintedRecordField, record_to_text};
use crate::cli::common::output::{self, OutputFormat};
use crate::cli::common::progress::{CliProgressPrinter, TERMINAL_INTERVAL, format_rate};
use crate::cli::common::runtime::new_runtime;
use crate::cli::common::schema_files::SchemaFileArgs;
use crate::cli::exit::{CliError, CliResult};
use crate::cli::remote::connection::ConnectionArgs;
use crate::cli::remote::name_hints::UsedName;
use crate::cli::remote::registry_url::RegistryUrlArgs;
use clap::Args;
use kafka_protocol::messages::{ConsumerGroupDescribeRequest, ShareGroupDescribeRequest};
use kafkarium_admin::permissions::RequiredAcl;
use kafkarium_client::consumer::{ConsumerOptions, ConsumerRecord};
use kafkarium_client::member::GroupMemberClientEvent;
use kafkarium_client::metadata::INTERACTIVE_MAX_AGE_MS;
use kafkarium_command::values::{ConsumeStartPosition, unescape};
use kafkarium_command::{AutoOffsetReset, ConsumeOptions, GroupMembershipArgs, GroupProtocolArg};
use kafkarium_net::{TcpClientDriver, wall_ms};
use kafkarium_protocol::codec::Request;
use kafkarium_schemas::{TopicSchemaFile, TopicSchemas};
use kafkarium_tasks::record_to_json;
use kafkarium_tasks::to_decoded_record;
use kafkarium_text::escape;
use kafkarium_workload::any_consumer::{AnyConsumer, new_member_id};
use kafkarium_workload::to_start_offset;
use std::io::{self, BufWriter, IsTerminal, Write};
use std::time::{Duration, Instant};

/// How long one poll may wait.
const POLL_TIMEOUT: Duration = Duration::from_millis(250);
/// After this time without a record a message explains what the command waits for.
const PROGRESS_DELAY: Duration = Duration::from_secs(2);
/// A member without partitions waits this long for some, unless it follows.
const NO_ASSIGNMENT_TIMEOUT: Duration = Duration::from_secs(5);

/// Arguments of `consume`.
#[derive(Debug, Args)]
#[group(skip)]
pub(crate) struct ConsumeArgs {
    #[command(flatten)]
    wanted: ConsumeOptions,
    #[command(flatten)]
    cluster: ConnectionArgs,
    #[command(flatten)]
    schemas: RegistryUrlArgs,
    #[command(flatten)]
    schema_files: SchemaFileArgs,
    /// The parts to print before the value, separated by commas
    #[arg(long, value_enum, value_name = "PARTS", value_delimiter = ',', help_heading = "Output")]
    with: Vec<PrintedRecordField>,
    /// The separator between the parts [default: a tab]
    #[arg(
        long,
        value_name = "TEXT",
        default_value = "\t",
        hide_default_value = true,
        help_heading = "Output"
    )]
    separator: String,
    /// The format of the records; `produce --format json` reads json
    #[arg(long, value_enum, value_name = "FORMAT", default_value_t = OutputFormat::Text, help_heading = "Output")]
    output: OutputFormat,
}

impl ConsumeArgs {
    /// Reads records until the end, the limit, or an interrupt.
    pub(crate) fn run(&self) -> CliResult {
        let filter = self.wanted.parse_filter(wall_ms()).unwrap_or_default();
        output::print_assumed_zone(self.wanted.from.time().into_iter().chain(filter.times()));

        let ConsumeOptions { topic, membership, .. } = &self.wanted;
        let explained = |failure| {
            self.cluster.explain_missing_acl(
                failure,
                RequiredAcl::topic_read(topic),
                membership.group.as_deref(),
            )
        };
        self.validate_and_consume().map_err(explained)
    }

    fn validate_and_consume(&self) -> CliResult {
        self.wanted.validate().map_err(CliError::usage)?;
        let files = self.schema_files.load_for_topic(&self.wanted.topic)?;
        if self.wanted.membership.group.is_some() {
            // A member changes what the others of its group get.
            self.cluster.check_writable()?;
        }

        self.cluster.require_topic(&self.wanted.topic, false)?;
        let GroupMembershipArgs { group, protocol, .. } = &self.wanted.membership;
        match protocol {
            GroupProtocolArg::Consumer if group.is_some() => {
                self.cluster.check_request_supported(Request::ConsumerGroupDescribe(
                    ConsumerGroupDescribeRequest::default(),
                ))?;
            }
            GroupProtocolArg::Share if group.is_some() => {
                self.cluster.check_request_supported(Request::ShareGroupDescribe(
                    ShareGroupDescribeRequest::default(),
                ))?;
            }
            _ => {}
        }

        let runtime = new_runtime().map_err(CliError::internal)?;
        let group = match protocol {
            GroupProtocolArg::Share => None,
            _ => group.as_deref().map(UsedName::ConsumerGroup),
        };
        runtime
            .block_on(self.connect_and_consume(files))
            .map_err(|failure| self.cluster.explain_names(failure, group.as_slice()))
    }

    async fn connect_and_consume(&self, files: Vec<TopicSchemaFile>) -> CliResult {
        let options = ConsumerOptions {
            start: to_start_offset(self.wanted.from, wall_ms()),
            partitions: self.wanted.partition.clone(),
            read_committed: self.wanted.read_committed,
            rack: self.wanted.rack.clone(),
            metadata_max_age_ms: INTERACTIVE_MAX_AGE_MS,
            ..ConsumerOptions::default()
        };

        let mut driver = TcpClientDriver::from_config(
            AnyConsumer::new(&self.wanted, options, new_member_id),
            self.cluster.connection_config()?.with_current_broker_first(&self.wanted.topic).await,
        );
        let schemas = self.schemas.build_topic_schemas(&self.cluster, files)?;

        let mut out = BufWriter::with_capacity(1 << 16, escape::sanitized_stdout());
        let mut read = 0;
        let ended = self.read_loop(&mut driver, schemas.as_deref(), &mut out, &mut read).await;
        self.leave_group(&mut driver).await;
        if io::stderr().is_terminal() {
            output::print_notice(&format!("{read} records of {}", self.wanted.topic));
        }
        ended
    }

    /// Commits and leaves the group, unless an interrupt cancels this.
    async fn leave_group(&self, driver: &mut TcpClientDriver<AnyConsumer>) {
        let now_ms = driver.now_ms();
        driver.client.leave(now_ms);
        let interrupted = tokio::signal::ctrl_c();
        tokio::pin!(interrupted);
        while !driver.client.has_left() {
            tokio::select! {
                biased;
                _ = &mut interrupted => break,
                () = driver.step(POLL_TIMEOUT) => {}
            }
        }
        if !driver.client.all_offsets_committed() {
            let group = self.wanted.membership.group.as_deref().unwrap_or_default();
            output::print_notice(&format!(
                "{group}: the last offsets are not committed, so their records may be read again"
            ));
        }
    }

    async fn read_loop(
        &self,
        driver: &mut TcpClientDriver<AnyConsumer>,
        schemas: Option<&TopicSchemas>,
        out: &mut impl Write,
        read: &mut usize,
    ) -> CliResult {
        let ConsumeOptions { from, follow, max, membership, .. } = &self.wanted;
        // Records after the end do not exist yet.
        let follows = *follow
            || *from == ConsumeStartPosition::Latest
            || membership.reset == AutoOffsetReset::Latest;
        let max_records = usize::try_from(max.unwrap_or(u64::MAX)).unwrap_or(usize::MAX);
        let filter = self.wanted.parse_filter(wall_ms()).map_err(CliError::usage)?;
        let is_selected = |record: &_| {
            filter.is_match_all() || filter.matches(&to_decoded_record(record, schemas))
        };

        let mut last_record = Instant::now();
        let mut last_assigned = Instant::now();
        let mut progress = CliProgressPrinter::new_terminal_only(TERMINAL_INTERVAL);
        let interrupted = tokio::signal::ctrl_c();
        tokio::pin!(interrupted);
        while *read < max_records {
            tokio::select! {
                biased;
                _ = &mut interrupted => break,
                () = driver.step(POLL_TIMEOUT) => {}
            }
            loop {
                let records =
                    driver.client.take_records(self.wanted.records_to_take(max_records - *read));
                if records.is_empty() {
                    break;
                }
                last_record = Instant::now();
                output::clear_progress();
                for record in records.into_iter().filter(is_selected).take(max_records - *read) {
                    self.print_record(record, schemas, out)?;
                    *read += 1;
                }
            }

            out.flush()?;
            driver.client.mark_processed();
            self.print_group_events(driver.client.take_group_events());

            if let Some(error) = driver.client.take_errors().into_iter().next() {
                return Err(CliError::failed(&error.message).with_code(error.code()));
            }
            if let Some(error) = driver.other_cluster_error() {
                return Err(CliError::failed(error));
            }

            if !driver.client.has_empty_assignment() {
                last_assigned = Instant::now();
            }
            if !follows
                && (driver.client.is_at_end() || last_assigned.elapsed() > NO_ASSIGNMENT_TIMEOUT)
            {
                break;
            }

            let received = driver.received_bytes();
            // If the records go to the same terminal, progress is only shown while more are due and
            // none arrive.
            let is_waiting = last_record.elapsed() > PROGRESS_DELAY && !driver.client.is_at_end();
            if !io::stdout().is_terminal() || is_waiting {
                progress.print_if_due(|elapsed| {
                    let rate = format_rate(*read as f64 / elapsed.as_secs_f64());
                    format!("{read} records, {rate}; {} received", bytesize::ByteSize(received))
                });
            }
        }
        output::clear_progress();
        Ok(())
    }

    /// Prints the events of the group to standard error.
    fn print_group_events(&self, events: Vec<GroupMemberClientEvent>) {
        let group = self.wanted.membership.group.as_deref().unwrap_or_default();
        for event in events {
            let sentence = match event {
                GroupMemberClientEvent::Joined { generation, partitions } => {
                    format!(
                        "{group}: generation {generation}, {partitions} partitions of {} are \
                         assigned",
                        self.wanted.topic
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

    fn print_record(
        &self,
        mut record: ConsumerRecord,
        schemas: Option<&TopicSchemas>,
        out: &mut impl Write,
    ) -> CliResult {
        match self.output {
            OutputFormat::Text => {
                schemas.map(|schemas| schemas.decode_in_place(&mut record));
                out.write_all(&record_to_text(&record, &self.with, &unescape(&self.separator)))?;
            }
            OutputFormat::Json => {
                serde_json::to_writer(&mut *out, &record_to_json(&record, schemas))
                    .map_err(io::Error::from)?
            }
        }
        out.write_all(b"\n").map_err(CliError::from)
    }
}
