//! `kafkarium resend TOPIC`: sends dead letters back to their original topics, each one once.
//!
//! Invariant: the offsets of the sent records are committed for a group in the same transaction;
//! `kafkarium group describe` shows how many are left. Where those offsets may have expired,
//! nothing is sent without `--yes`.
//!
//! Not here: the headers (`client::dead_letter`) and sending (`tasks::transfer`).

use crate::cli::common::output::{self, OutputFormat};
use crate::cli::common::runtime::new_runtime;
use crate::cli::common::schema_files::SchemaFileArgs;
use crate::cli::common::signals::register_shutdown_flag;
use crate::cli::exit::{CliError, CliResult};
use crate::cli::remote::connection::ConnectionArgs;
use crate::cli::remote::name_hints::{UsedName, unknown_name};
use crate::cli::remote::registry_url::RegistryUrlArgs;
use clap::Args;
use kafkarium_admin::configs;
use kafkarium_admin::groups::offsets;
use kafkarium_admin::topic_copy::{self, OffsetSpec};
use kafkarium_base::format::format_counted_noun;
use kafkarium_client::dead_letter::ResentDeadLetterOffsets;
use kafkarium_client::metadata::TopicPartition;
use kafkarium_command::parse_topic_name;
use kafkarium_command::record_filter;
use kafkarium_command::time::LocalTimeZone;
use kafkarium_command::values::format_duration_arg;
use kafkarium_net::tcp_transport::TcpTransport;
use kafkarium_net::topic_lock::{GroupBackedTopicLock, TopicLockAcquireError};
use kafkarium_net::wall_ms;
use kafkarium_tasks::filtering::RecordSelector;
use kafkarium_tasks::transfer::resend::{
    self, DeadLetterResendOptions, DeadLetterResendProgress, DeadLetterResendStats,
    ResentDeadLetter,
};
use kafkarium_tasks::transfer::{CopyOrResendOutcome, TRANSACTION_TIMEOUT_MS};
use kafkarium_workload::COMMAND_TIMEOUT;
use serde_json::json;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::AtomicBool;
use std::time::Duration;
use tokio::runtime::Runtime;

/// How many times in a row the resend is restarted.
const ATTEMPTS_MAX: u32 = 10;
/// Kafka's default for `offsets.retention.minutes`.
const DEFAULT_OFFSETS_RETENTION: Duration = Duration::from_hours(7 * 24);

/// The text below the options in `--help`.
const LONG_HELP: &str = "\
Kafka Connect, Debezium, Kafka Streams, Spring Kafka, Spring Cloud Stream and Quarkus write the \
                         original topic and partition into headers. Records without such headers \
                         are not sent, and are reported.

The command commits the sent records for a consumer group, so the next call sends only the others. \
                         You can widen the condition from call to call.";

/// Arguments of `resend`.
#[derive(Debug, Args)]
#[command(after_long_help = LONG_HELP)]
pub(crate) struct DeadLetterResendArgs {
    /// The dead letter topic
    #[arg(value_name = "TOPIC", value_parser = parse_topic_name)]
    topic: String,
    #[command(flatten)]
    cluster: ConnectionArgs,
    #[command(flatten)]
    schemas: RegistryUrlArgs,
    #[command(flatten)]
    schema_files: SchemaFileArgs,
    /// Send only records that match a filter of the Records screen:
    /// header.kafka_dlt-exception-message ~ timeout
    #[arg(long = "where", value_name = "CONDITION")]
    condition: Option<String>,
    /// Send all records to this topic instead of their original topics
    #[arg(long, value_name = "TOPIC", value_parser = parse_topic_name)]
    to: Option<String>,
    /// The highest number of records to send
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u64).range(1..))]
    max: Option<u64>,
    /// Keep the headers about the error
    #[arg(long)]
    keep_headers: bool,
    /// The consumer group that remembers the sent records
    #[arg(long, value_name = "GROUP", default_value = "kafkarium-resend")]
    #[arg(value_parser = clap::builder::NonEmptyStringValueParser::new())]
    group: String,
    /// Show the records and their targets, and send nothing
    #[arg(long)]
    dry_run: bool,
    /// Send also if the group's offsets may have expired, so that old records can be sent twice
    #[arg(long, short)]
    yes: bool,
    /// json prints each record
    #[arg(long, value_enum, value_name = "FORMAT", default_value_t = OutputFormat::Text, help_heading = "Output")]
    output: OutputFormat,
}

impl DeadLetterResendArgs {
    /// Resends the dead letters up to the current end offsets.
    pub(crate) fn run(&self) -> CliResult {
        let filter = record_filter::parse_record_filter(
            self.condition.as_deref().unwrap_or_default(),
            wall_ms(),
            &LocalTimeZone::UTC,
        );
        let filter = filter.map_err(CliError::usage)?;
        output::print_assumed_zone(filter.times());
        output::print_warnings(filter.warnings());

        if !self.dry_run {
            self.cluster.check_writable()?;
            output::print_warnings(self.cluster.settings()?.partitioner_warning());
        }
        let topics = topic_copy::describe_cluster(&mut self.cluster.connect()?)
            .map_err(CliError::failed)?
            .topics;
        for name in [Some(&self.topic), self.to.as_ref()].into_iter().flatten() {
            if !topics.contains_key(name) {
                return Err(unknown_name("topic", name, topics.keys()));
            }
        }
        if self.to.as_ref() == Some(&self.topic) {
            return Err(CliError::usage(format!(
                "--to names {}, where the dead letters are already",
                self.topic
            )));
        }

        let schemas = if self.condition.is_some() {
            let files = self.schema_files.load_for_topic(&self.topic)?;
            self.schemas.build_topic_schemas(&self.cluster, files)?
        } else {
            None
        };
        let partitions =
            |topic: &topic_copy::TopicInfo| i32::try_from(topic.leaders.len()).unwrap_or(i32::MAX);
        let options = DeadLetterResendOptions {
            connection: self.cluster.connection_config()?,
            from: self.topic.clone(),
            group: self.group.clone(),
            transactional_id: format!("{}-{}", self.group, self.topic),
            selector: Arc::new(RecordSelector::new(filter, schemas)),
            to: self.to.clone(),
            keeps_headers: self.keep_headers,
            max_records: self.max.unwrap_or(u64::MAX),
            is_dry_run: self.dry_run,
            // A dead letter whose original topic is this one would return forever.
            topics: topics
                .iter()
                .filter(|(name, _)| **name != self.topic)
                .map(|(n, t)| (n.clone(), partitions(t)))
                .collect(),
        };

        let mut by_topic: BTreeMap<String, u64> = BTreeMap::new();
        let stats = self.resend_dead_letters(&options, &mut by_topic).map_err(|failure| {
            self.cluster.explain_names(failure, &[UsedName::ConsumerGroup(&self.group)])
        })?;
        output::print_warnings(options.selector.unseen_field_warning());
        self.print_summary(&stats, &by_topic)
    }

    /// A transport that waits for a leader as long as every other read.
    fn open_read_transport(&self) -> Result<TcpTransport, CliError> {
        let mut transport = self.cluster.open_transport()?;
        transport.restart_timeout(COMMAND_TIMEOUT);
        Ok(transport)
    }

    /// The records already resent from each partition, and its current end offset.
    fn fetch_partition_states(
        &self,
    ) -> Result<BTreeMap<TopicPartition, DeadLetterResendProgress>, CliError> {
        let names = [self.topic.clone()];
        let list_offsets = |which| {
            topic_copy::list_offsets(&names, which, &mut self.open_read_transport()?)
                .map_err(CliError::failed)
        };
        let starts = list_offsets(OffsetSpec::Earliest)?;
        let ends = list_offsets(OffsetSpec::LastStable)?;

        let partitions: Vec<TopicPartition> = starts.keys().cloned().collect();
        let committed = offsets::fetch_stable_offsets(
            &self.group,
            &partitions,
            &mut self.cluster.open_transport()?,
        )
        .map_err(CliError::failed)?;
        let committed = committed.ok_or_else(|| {
            CliError::failed(format!(
                "an open transaction still changes the offsets of {}: try again later",
                self.group
            ))
        })?;

        let resend_partition = |(at, start): (TopicPartition, i64)| {
            let known = committed.get(&at).map_or_else(
                || Some(ResentDeadLetterOffsets::default()),
                |(offset, note)| ResentDeadLetterOffsets::new(*offset, note),
            );
            let mut done = known.ok_or_else(|| {
                CliError::failed(format!(
                    "{} has offsets of another program: name another group with --group",
                    self.group
                ))
            })?;
            // Records that retention has deleted count as sent.
            done.add_range(0, start);
            let end = ends.get(&at).copied().unwrap_or(start);
            let has_commit = committed.contains_key(&at);
            Ok((at, DeadLetterResendProgress { done, has_commit, end }))
        };
        starts.into_iter().map(resend_partition).collect()
    }

    /// Fails if a partition has no offset, and a dead letter so old that an offset may have
    /// expired. A dry run only warns.
    fn check_offsets_not_expired(
        &self,
        states: &BTreeMap<TopicPartition, DeadLetterResendProgress>,
        runtime: &Runtime,
        shutdown: &AtomicBool,
    ) -> CliResult {
        if self.yes || states.values().all(|state| state.has_commit) {
            return Ok(());
        }

        let retention =
            configs::fetch_offsets_retention(&self.group, &mut self.cluster.open_transport()?)
                .unwrap_or(DEFAULT_OFFSETS_RETENTION);
        let before_ms = wall_ms() - i64::try_from(retention.as_millis()).unwrap_or(i64::MAX);
        let connection = self.cluster.connection_config()?;
        let search = resend::find_untracked_before(&connection, states, before_ms, shutdown);
        let Some(old) = runtime.block_on(search).map_err(CliError::failed)? else { return Ok(()) };

        let reason = format!(
            "{} has no offset in {}, whose dead letter at offset {} is older than the {} for which \
             offsets are kept, so it may have been sent before. Nothing is sent without --yes, \
             beside which --where can leave out the old records",
            self.group,
            old.partition,
            old.record.offset,
            format_duration_arg(retention)
        );
        if !self.dry_run {
            return Err(CliError::failed(reason));
        }
        output::print_warning(&reason);
        Ok(())
    }

    /// A lock, so that no other process sends dead letters of the topic.
    fn acquire_lock(&self) -> Result<GroupBackedTopicLock, CliError> {
        let starts = topic_copy::list_offsets(
            std::slice::from_ref(&self.topic),
            OffsetSpec::Earliest,
            &mut self.open_read_transport()?,
        );
        let partitions: Vec<TopicPartition> =
            starts.map_err(CliError::failed)?.into_keys().collect();
        GroupBackedTopicLock::acquire(self.cluster.connection_config()?, &self.group, &partitions)
            .map_err(|error| {
                CliError::failed(match error {
                    TopicLockAcquireError::HeldByOthers => {
                        format!("another `resend` is running on {}", self.topic)
                    }
                    TopicLockAcquireError::Other(reason) => reason,
                })
            })
    }

    /// Resends the dead letters under the topic's lock, and counts them by their target in
    /// `by_topic`. After an aborted transaction it starts again from the committed offsets.
    fn resend_dead_letters(
        &self,
        options: &DeadLetterResendOptions,
        by_topic: &mut BTreeMap<String, u64>,
    ) -> Result<DeadLetterResendStats, CliError> {
        let shutdown = register_shutdown_flag().map_err(CliError::internal)?;
        let runtime = new_runtime().map_err(CliError::internal)?;

        let mut output_error = None;
        let mut on_sent = |sent: &ResentDeadLetter| {
            *by_topic.entry(sent.to.topic.clone()).or_default() += 1;
            let printed = match self.output {
                OutputFormat::Text => Ok(()),
                OutputFormat::Json => output::print_json(&json!({
                    "partition": sent.from.partition, "offset": sent.offset,
                    "to": sent.to.topic, "to_partition": sent.to.partition,
                })),
            };
            let is_open = printed.is_ok();
            output_error = printed.err();
            is_open
        };

        let mut stats = DeadLetterResendStats::default();
        let mut lock = None;
        for attempt in 1.. {
            if !self.dry_run {
                if !lock.as_ref().is_some_and(GroupBackedTopicLock::is_held) {
                    lock = Some(self.acquire_lock()?);
                }
                // An earlier process may still have a transaction open.
                let mut transport = self.cluster.open_transport()?;
                topic_copy::fence_producer(
                    &options.transactional_id,
                    TRANSACTION_TIMEOUT_MS,
                    &mut transport,
                )
                .map_err(CliError::failed)?;
            }

            let states = self.fetch_partition_states()?;
            if attempt == 1 {
                self.check_offsets_not_expired(&states, &runtime, &shutdown)?;
            }
            match runtime.block_on(resend::run_resend(
                options,
                lock.as_ref(),
                states,
                &mut stats,
                &shutdown,
                &mut on_sent,
            )) {
                CopyOrResendOutcome::Done => break,
                CopyOrResendOutcome::Interrupted => {
                    let message = format!(
                        "interrupted after sending {}: run the same command again for the others",
                        format_counted_noun(stats.sent, "record")
                    );
                    return Err(output_error.take().unwrap_or_else(|| CliError::failed(message)));
                }
                CopyOrResendOutcome::Replaced => {
                    return Err(CliError::failed(
                        "another process has started to send these dead letters",
                    ));
                }
                CopyOrResendOutcome::Aborted(reason) if attempt >= ATTEMPTS_MAX => {
                    return Err(CliError::failed(reason));
                }
                CopyOrResendOutcome::Aborted(_) => stats.without_origin = None,
                CopyOrResendOutcome::Failed(reason) | CopyOrResendOutcome::Denied(reason) => {
                    return Err(CliError::failed(reason));
                }
            }
        }
        Ok(stats)
    }

    fn print_summary(
        &self,
        stats: &DeadLetterResendStats,
        by_topic: &BTreeMap<String, u64>,
    ) -> CliResult {
        if self.output == OutputFormat::Text {
            let rows: Vec<Vec<String>> = by_topic
                .iter()
                .map(|(topic, count)| vec![topic.clone(), count.to_string()])
                .collect();
            if !rows.is_empty() {
                output::print_text(&kafkarium_base::format::format_table(
                    &["TOPIC", "RECORDS"],
                    &rows,
                ))?;
            }
        }

        let verb = if self.dry_run { "Without --dry-run, this would send" } else { "Sent" };
        let pending = format_counted_noun(stats.checked, "pending dead letter");
        output::print_notice(&format!("{verb} {} of {pending}.", stats.sent));
        let gaps = stats.gaps.to_text();
        match &stats.without_origin {
            None => gaps.map_or(Ok(()), |gaps| Err(CliError::failed(gaps))),
            Some((first, count)) => {
                output::print_warnings(&gaps);
                let (left, them) = if *count == 1 {
                    ("1 record is", "it")
                } else {
                    (&*format!("{count} records are"), "them")
                };
                Err(CliError::failed(format!(
                    "{left} not sent, because {first}: name a topic for {them} with --to"
                )))
            }
        }
    }
}
