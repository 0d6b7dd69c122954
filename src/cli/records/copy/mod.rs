//! `kafkarium copy FROM TO`: copies topics, their records and the positions of consumer groups from
//! one cluster to another.
//!
//! Invariants: each record is written once, however often the copy is interrupted and resumed. The
//! command changes nothing else: an existing topic keeps its settings, and a group with members
//! keeps its offsets.
//!
//! Not here: which topics and records are copied (`plan`), reading and writing (`tasks::transfer`).

mod changes;
mod emptied;
mod groups;
mod lock;
mod patterns;
mod permissions;
mod plan;
mod progress;

use crate::cli::common::output::{self, OutputFormat};
use crate::cli::common::runtime::new_runtime;
use crate::cli::common::schema_files::SchemaFileArgs;
use crate::cli::common::signals::register_shutdown_flag;
use crate::cli::exit::{CliError, CliResult};
use crate::cli::remote::connection::ConnectionArgs;
use crate::cli::remote::registry_url::RegistryUrlArgs;
use changes::{CopySourceChanges, CopySourceWatcher};
use clap::Args;
use groups::{GroupOffsetSync, OffsetSyncStopGuard, OffsetsByGroup};
use kafkarium_admin::groups::offsets;
use kafkarium_admin::topic_copy;
use kafkarium_base::format::format_counted_noun;
use kafkarium_client::copying::{CopyCheckpoint, PartitionCopySpec, TopicCopier};
use kafkarium_client::metadata::TopicPartition;
use kafkarium_command::positions::NumericTime;
use kafkarium_command::record_filter;
use kafkarium_command::time::LocalTimeZone;
use kafkarium_command::values::ConsumeStartPosition;
use kafkarium_command::{Reply, quote_word};
use kafkarium_net::topic_lock::GroupBackedTopicLock;
use kafkarium_net::wall_ms;
use kafkarium_tasks::filtering::RecordSelector;
use kafkarium_tasks::transfer::CopyOrResendOutcome;
use kafkarium_tasks::transfer::copy::{self, TopicCopyOptions};
use lock::fetch_stored_progress;
use patterns::{TopicRenameRule, WildcardNamePattern};
use plan::CrossClusterCopyPlan;
use progress::CopyProgressPrinter;
use serde_json::{Value, json};
use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

/// How many times in a row a copy without progress is restarted.
const ATTEMPTS_MAX: u32 = 10;
/// The pause before that.
const RETRY_BACKOFF: Duration = Duration::from_millis(500);

/// The text below the options in `--help`.
const LONG_HELP: &str = "\
The copy writes in transactions that also commit its progress. After an interruption, run the same \
                         command again: it resumes, and writes no record twice. Keys, headers, \
                         timestamps and partitions stay the same, offsets do not. Records of \
                         aborted transactions are not copied. Schemas, by default those of the \
                         source's registry, only decode records for --where.";

/// Arguments of `copy`.
#[derive(Debug, Args)]
#[command(after_long_help = LONG_HELP)]
pub(crate) struct CopyArgs {
    /// The source cluster: a name from `kafkarium clusters`, or bootstrap servers
    #[arg(value_name = "FROM")]
    from: String,
    /// The target cluster, in the same form
    #[arg(value_name = "TO")]
    to: String,
    /// The topics, separated by commas; 'orders-*' matches a prefix [default: all except internal
    /// topics]
    #[arg(long, value_name = "NAMES", value_delimiter = ',', help_heading = "Source")]
    topics: Vec<WildcardNamePattern>,
    /// The first record: earliest, an offset, -1000 (the last thousand of each partition), 2h (the
    /// last two hours) or a timestamp
    #[arg(
        long,
        value_name = "WHERE",
        default_value = "earliest",
        allow_hyphen_values = true,
        help_heading = "Source"
    )]
    since: ConsumeStartPosition,
    /// The last record: 1h (an hour ago) or a timestamp [default: the end when the copy starts]
    #[arg(long, value_name = "WHEN", value_parser = parse_time, help_heading = "Source")]
    until: Option<ConsumeStartPosition>,
    /// Copy only records that match a filter of the Records screen: value.total > 100 and key ~
    /// "eu-"
    #[arg(long = "where", value_name = "CONDITION", help_heading = "Source")]
    condition: Option<String>,
    /// The highest number of records per partition
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u64).range(1..), help_heading = "Source")]
    max: Option<u64>,
    /// Copy the positions of these consumer groups, separated by commas; '*' matches all
    #[arg(long, value_name = "NAMES", value_delimiter = ',', help_heading = "Source")]
    groups: Vec<WildcardNamePattern>,
    /// Keep copying new records until interrupted
    #[arg(long, conflicts_with = "until", help_heading = "Source")]
    follow: bool,
    /// New names for topics, separated by commas: orders=orders-copy or '*=copy-*'
    #[arg(long, value_name = "OLD=NEW", value_delimiter = ',', help_heading = "Target")]
    rename: Vec<TopicRenameRule>,
    /// Replication factor of new topics [default: as in the source, at most the number of brokers]
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u16).range(1..), help_heading = "Target")]
    replication_factor: Option<u16>,
    /// Append to topics that already have other records
    #[arg(long, help_heading = "Target")]
    append: bool,
    /// Copy also records that are older than the target's retention, which soon deletes them
    #[arg(long, short, help_heading = "Target")]
    yes: bool,
    /// Continue after records that the source has deleted before they were copied [default: stop
    /// there]
    #[arg(long, help_heading = "Source")]
    allow_gaps: bool,
    /// Show what would be copied, and copy nothing
    #[arg(long)]
    dry_run: bool,
    #[arg(skip)]
    changes: Arc<CopySourceChanges>,
    /// A client configuration for FROM, with TLS and login settings
    #[arg(long, value_name = "FILE", help_heading = "Connection")]
    from_config: Option<PathBuf>,
    /// A client configuration for TO
    #[arg(long, value_name = "FILE", help_heading = "Connection")]
    to_config: Option<PathBuf>,
    /// Accept any certificate of both clusters. Insecure: others on the network can read and change
    /// the traffic
    #[arg(long, help_heading = "Connection")]
    insecure: bool,
    #[command(flatten)]
    schemas: RegistryUrlArgs,
    #[command(flatten)]
    schema_files: SchemaFileArgs,
    /// The format of the result
    #[arg(long, value_enum, value_name = "FORMAT", default_value_t = OutputFormat::Text, help_heading = "Output")]
    output: OutputFormat,
}

/// Parses a time; offsets are rejected.
fn parse_time(text: &str) -> Result<ConsumeStartPosition, String> {
    let time = match text.parse() {
        Ok(time @ ConsumeStartPosition::Time(_)) => Some(time),
        Ok(ConsumeStartPosition::Offset(number)) => {
            NumericTime::plausible(number).map(NumericTime::position)
        }
        _ => None,
    };
    time.ok_or_else(|| {
        format!("`{text}` is not a time: write 1h (an hour ago) or 2026-01-31T12:00:00Z")
    })
}

/// A number of records for each topic of the source.
type RecordCounts = BTreeMap<String, u64>;

/// Both clusters.
struct SourceAndTargetClusters {
    from: ConnectionArgs,
    to: ConnectionArgs,
}

impl CopyArgs {
    /// Copies until the end or an interrupt. With `--follow` it restarts after its records when the
    /// source gets new partitions or topics.
    pub(crate) fn run(&self) -> CliResult {
        let mut copied = RecordCounts::new();
        self.run_once(&mut copied)?;
        while self.changes.take_restart_request() {
            output::print_notice(
                "The original has other topics or partitions than before: the copy continues with \
                 them.",
            );
            self.run_once(&mut copied)?;
        }
        Ok(())
    }

    /// The options with which another command reaches the target.
    fn target_options(&self) -> String {
        let option = if self.to.contains(':') { "-b" } else { "-c" };
        let mut options = format!("{option} {}", quote_word(&self.to));
        if let Some(file) = &self.to_config {
            options += &format!(" --command-config {}", quote_word(&file.to_string_lossy()));
        }
        if self.insecure {
            options += " --insecure";
        }
        options
    }

    /// Plans the copy, creates the missing topics, copies the records from the stored checkpoints
    /// on, and commits the offsets of the groups. A dry run only prints the plan. It adds the
    /// records that it writes to `copied`.
    fn run_once(&self, copied: &mut RecordCounts) -> CliResult {
        let text = self.condition.as_deref().unwrap_or_default();
        let filter = record_filter::parse_record_filter(text, wall_ms(), &LocalTimeZone::UTC)
            .map_err(CliError::usage)?;
        let positions = [Some(self.since), self.until].into_iter().flatten();
        output::print_assumed_zone(
            positions.filter_map(ConsumeStartPosition::time).chain(filter.times()),
        );
        output::print_warnings(filter.warnings());

        let clusters = SourceAndTargetClusters {
            from: ConnectionArgs::from_name_or_address(
                &self.from,
                self.from_config.as_ref(),
                self.insecure,
            )?,
            to: ConnectionArgs::from_name_or_address(
                &self.to,
                self.to_config.as_ref(),
                self.insecure,
            )?,
        };
        clusters.to.check_writable()?;
        let schemas = if self.condition.is_some() {
            self.schemas.build_topic_schemas(&clusters.from, self.schema_files.load()?)?
        } else {
            None
        };
        let plan = CrossClusterCopyPlan::build(self, &clusters.from, &clusters.to)?;
        let groups = groups::fetch_group_offsets(&self.groups, &plan, &clusters.from, true)?;

        let lock = (!self.dry_run).then(|| lock::acquire(&plan, &clusters.to)).transpose()?;
        let stored = fetch_stored_progress(&plan, &clusters.to)?;
        let progress = plan.resolve_checkpoints(&stored);
        if !self.append {
            plan.check_target_empty(&progress, self, &clusters.to)?;
        }
        emptied::check_earlier_records(self, &plan, &progress, &clusters)?;
        let Some(lock) = lock else { return self.print_dry_run(&plan, &progress, &groups) };

        create_missing_topics(&plan, &clusters.to)?;
        let options = TopicCopyOptions {
            from: clusters.from.connection_config()?,
            to: clusters.to.connection_config()?,
            group: plan.group_id.clone(),
            transactional_id: plan.transactional_id.clone(),
            selector: Arc::new(RecordSelector::new(filter, schemas)),
            retention_guards: plan.check_target_settings(self, &clusters.to)?,
        };
        store_start_offsets(&plan, &progress, &lock, &clusters.to)?;
        let (copies, end) =
            self.copy_with_offset_sync(&plan, &options, &groups, &clusters, lock)?;

        for (from, copy) in &copies {
            let count = copy.progress.copied.saturating_sub(progress[from].0.copied);
            *copied.entry(from.topic.clone()).or_default() += count;
        }
        self.print_summary(&plan, copied)?;
        if end == CopyOrResendOutcome::Done
            && let Some(warning) = options.selector.unseen_field_warning()
        {
            output::print_warning(&format!(
                "{warning}. The next run continues after them, also with another schema, unless \
                 you run {}",
                emptied::format_reset_commands(self, &plan, plan.topics.iter())
            ));
        }
        if end == CopyOrResendOutcome::Interrupted && !self.follow {
            return Err(CliError::failed(
                "interrupted before the end: run the same command again to resume",
            ));
        }

        // The groups may have committed further offsets while the copy followed the source.
        let groups = if self.follow {
            groups::fetch_group_offsets(&self.groups, &plan, &clusters.from, true)?
        } else {
            groups
        };
        self.commit_group_offsets(&groups, &copies, &clusters.to)
    }

    /// Prints what would be copied.
    fn print_dry_run(
        &self,
        plan: &CrossClusterCopyPlan,
        progress: &BTreeMap<TopicPartition, (CopyCheckpoint, bool)>,
        groups: &OffsetsByGroup,
    ) -> CliResult {
        let mut rows = Vec::new();
        for topic in &plan.topics {
            let ranges = plan.offset_ranges.iter().filter(|(at, _)| at.topic == topic.from);
            let left = ranges
                .map(|(at, (_, end))| u64::try_from(end - progress[at].0.next_offset).unwrap_or(0));
            let left = left.map(|left| left.min(self.max.unwrap_or(u64::MAX))).sum::<u64>();
            let settings: BTreeMap<&str, &str> = topic
                .new_settings
                .iter()
                .map(|setting| (setting.key.as_str(), setting.value.as_str()))
                .collect();

            let replicas = if topic.exists {
                "as it is".to_owned()
            } else {
                topic.replication_factor.to_string()
            };
            let row = [
                topic.from.clone(),
                topic.to.clone(),
                topic.partition_count.to_string(),
                replicas,
                left.to_string(),
            ];
            let data = json!({
                "topic": topic.from, "copy": topic.to, "partitions": topic.partition_count, "exists": topic.exists,
                "replicas": topic.replication_factor, "settings": settings, "records_at_most": left,
            });
            rows.push((row, data));
        }

        self.print_table(["TOPIC", "COPY", "PARTITIONS", "REPLICAS", "RECORDS AT MOST"], rows)?;
        if !groups.is_empty() {
            output::print_notice(&format!(
                "Groups: {}.",
                groups.keys().cloned().collect::<Vec<_>>().join(", ")
            ));
        }
        output::print_notice("Nothing has changed: leave out --dry-run to copy this.");
        Ok(())
    }

    fn print_table<const N: usize>(
        &self,
        heading: [&str; N],
        rows: Vec<([String; N], Value)>,
    ) -> CliResult {
        if self.output == OutputFormat::Json {
            return rows.iter().try_for_each(|(_, data)| output::print_json(data));
        }
        let rows: Vec<Vec<String>> = rows.into_iter().map(|(row, _)| row.to_vec()).collect();
        output::print_text(&kafkarium_base::format::format_table(&heading, &rows))
    }

    /// The range to copy of each partition, as far as it is known.
    fn build_partition_tasks(
        &self,
        plan: &CrossClusterCopyPlan,
        groups: &OffsetsByGroup,
        clusters: &SourceAndTargetClusters,
    ) -> Result<BTreeMap<TopicPartition, PartitionCopySpec>, CliError> {
        let mut progress = plan.resolve_checkpoints(&fetch_stored_progress(plan, &clusters.to)?);
        let names: Vec<String> = plan.topics.iter().map(|topic| topic.to.clone()).collect();
        let settings =
            topic_copy::fetch_readable_configs(&names, &mut clusters.to.open_retrying_transport()?)
                .map_err(CliError::failed)?;

        let mut copies = plan
            .partition_pairs()
            .map(|(from, to, topic)| {
                let mut pinned_offsets: Vec<i64> =
                    groups.values().filter_map(|offsets| offsets.get(from).copied()).collect();
                pinned_offsets.sort();
                let bytes_max =
                    settings.get(&to.topic).map_or(topic.settings.max_message_bytes, |settings| {
                        settings.max_message_bytes
                    });
                let copy = PartitionCopySpec {
                    to,
                    end: (!self.follow).then_some(plan.offset_ranges[from].1),
                    max_records: self.max.unwrap_or(u64::MAX),
                    bytes_max,
                    pinned_offsets,
                    progress: progress.remove(from).expect("every partition has one").0,
                };
                (from.clone(), copy)
            })
            .collect();

        if changes::check_source_data_loss(&mut copies, self.allow_gaps, &clusters.from)? {
            self.changes.request_restart();
        }
        Ok(copies)
    }

    /// Copies, and updates the positions of groups meanwhile.
    fn copy_with_offset_sync(
        &self,
        plan: &CrossClusterCopyPlan,
        options: &TopicCopyOptions,
        groups: &OffsetsByGroup,
        clusters: &SourceAndTargetClusters,
        lock: GroupBackedTopicLock,
    ) -> Result<(BTreeMap<TopicPartition, PartitionCopySpec>, CopyOrResendOutcome), CliError> {
        let sync = (self.follow && !self.groups.is_empty()).then(GroupOffsetSync::default);
        std::thread::scope(|scope| {
            if let Some(sync) = &sync {
                scope.spawn(|| {
                    sync.run(
                        || groups::fetch_group_offsets(&self.groups, plan, &clusters.from, false),
                        &clusters.to,
                    )
                });
            }
            let _ending = OffsetSyncStopGuard(sync.as_ref());
            self.copy_with_retries((plan, options, groups), clusters, lock, sync.as_ref())
        })
    }

    /// Copies, and continues after a transaction was aborted.
    fn copy_with_retries(
        &self,
        (plan, options, groups): (&CrossClusterCopyPlan, &TopicCopyOptions, &OffsetsByGroup),
        clusters: &SourceAndTargetClusters,
        mut lock: GroupBackedTopicLock,
        sync: Option<&GroupOffsetSync>,
    ) -> Result<(BTreeMap<TopicPartition, PartitionCopySpec>, CopyOrResendOutcome), CliError> {
        let shutdown = register_shutdown_flag().map_err(CliError::internal)?;
        let _watch = CopySourceWatcher::start(self, plan, &clusters.from, &shutdown)?;
        let runtime = new_runtime().map_err(CliError::internal)?;

        let starts: BTreeMap<TopicPartition, i64> =
            plan.partition_pairs().map(|(from, to, _)| (to, plan.offset_ranges[from].0)).collect();
        let start = |copy: &PartitionCopySpec| starts.get(&copy.to).copied().unwrap_or(0);
        let mut attempts = 0;
        let mut progress = CopyProgressPrinter::new();
        let mut written = 0;

        loop {
            let mut copier = TopicCopier::new(self.build_partition_tasks(plan, groups, clusters)?);
            let before = sum_next_offsets(&copier);
            let copied_before = count_copied(&copier);
            let mut on_progress = |copier: &TopicCopier| {
                progress.print_if_due(copier, start, self.follow);
                sync.iter()
                    .for_each(|sync| sync.translate_pending(|from| copier.partition_copy(from)));
            };

            let end = runtime.block_on(copy::run_copy(
                options,
                &mut copier,
                &lock,
                &shutdown,
                &mut on_progress,
            ));
            output::clear_progress();

            written += count_copied(&copier) - copied_before;
            let failure = |reason: &str| {
                CliError::failed(format!(
                    "{reason}\nThis run has copied {}. Run the same command again to resume the \
                     copy.",
                    format_counted_noun(written, "record")
                ))
            };
            match end {
                CopyOrResendOutcome::Done | CopyOrResendOutcome::Interrupted => {
                    let copies = copier
                        .partition_copies()
                        .map(|(from, copy)| (from.clone(), copy.clone()))
                        .collect();
                    return Ok((copies, end));
                }
                CopyOrResendOutcome::Failed(reason) => return Err(failure(&reason)),
                CopyOrResendOutcome::Denied(reason) => {
                    return Err(failure(&permissions::explain_missing_acl(plan, clusters, reason)));
                }
                CopyOrResendOutcome::Replaced if lock.is_held() => {
                    return Err(failure(&format!(
                        "another producer has the transactional id {}",
                        plan.transactional_id
                    )));
                }
                CopyOrResendOutcome::Aborted(reason) => {
                    // Only attempts without progress add up.
                    attempts = if sum_next_offsets(&copier) == before { attempts + 1 } else { 1 };
                    if attempts > ATTEMPTS_MAX {
                        return Err(failure(&format!("{reason}, {ATTEMPTS_MAX} times")));
                    }
                    std::thread::sleep(RETRY_BACKOFF);
                }
                CopyOrResendOutcome::Replaced => {}
            }
            // After a long suspension the lock has to be acquired again.
            lock = lock::renew(lock, plan, &clusters.to)?;
        }
    }

    /// Prints what this command has copied, without the records of earlier runs.
    fn print_summary(&self, plan: &CrossClusterCopyPlan, counts: &RecordCounts) -> CliResult {
        if self.changes.needs_restart() {
            return Ok(());
        }

        let rows = plan.topics.iter().map(|topic| {
            let copied = counts.get(&topic.from).copied().unwrap_or(0);
            let row = [
                topic.from.clone(),
                topic.to.clone(),
                topic.partition_count.to_string(),
                copied.to_string(),
            ];
            let data = json!({
                "topic": topic.from, "copy": topic.to,
                "partitions": topic.partition_count, "records": copied,
            });
            (row, data)
        });
        self.print_table(["TOPIC", "COPY", "PARTITIONS", "RECORDS"], rows.collect())
    }

    /// Commits the position of each group in the copy.
    fn commit_group_offsets(
        &self,
        groups: &OffsetsByGroup,
        copies: &BTreeMap<TopicPartition, PartitionCopySpec>,
        to: &ConnectionArgs,
    ) -> CliResult {
        if self.changes.needs_restart() {
            return Ok(());
        }

        let mut error = None;
        for (name, committed) in groups {
            let offsets = groups::translate_offsets(committed, |from| copies.get(from));
            let is_early = |(from, offset): (&TopicPartition, &i64)| {
                copies[from]
                    .progress
                    .offset_map
                    .translate(*offset)
                    .is_some_and(|mapped| !mapped.is_exact)
            };
            if committed.iter().any(is_early) {
                output::print_notice(&format!(
                    "{name} has moved on since the copy began, so it reads some records again."
                ));
            }

            match offsets::reset_to_offsets(name, &offsets, true, &mut to.open_transport()?) {
                Reply::Done { data, .. } if self.output == OutputFormat::Json => {
                    output::print_json(&data)?
                }
                Reply::Done { text, .. } => output::print_text(&format!("\n{name}\n{text}"))?,
                Reply::Failed { reason, .. } => {
                    output::print_notice(&reason);
                    error.get_or_insert_with(|| {
                        CliError::failed("the offsets of some groups were not committed")
                    });
                }
            }
        }
        error.map_or(Ok(()), Err)
    }
}

/// The records that all runs of a copy have committed.
fn count_copied(copier: &TopicCopier) -> u64 {
    copier.partition_copies().map(|(_, copy)| copy.progress.copied).sum()
}

fn sum_next_offsets(copier: &TopicCopier) -> i64 {
    copier.partition_copies().map(|(_, copy)| copy.progress.next_offset).sum()
}

/// Creates the missing topics in the target.
fn create_missing_topics(plan: &CrossClusterCopyPlan, to: &ConnectionArgs) -> CliResult {
    changes::add_target_partitions(plan, to)?;

    for topic in plan.topics.iter().filter(|topic| !topic.exists) {
        let partitions = i32::try_from(topic.partition_count).unwrap_or(i32::MAX);
        let replicas = i16::try_from(topic.replication_factor).unwrap_or(i16::MAX);
        let left_out = topic_copy::create_topic(
            &topic.to,
            partitions,
            replicas,
            &topic.new_settings,
            &mut to.open_transport()?,
        );
        let left_out = left_out.map_err(CliError::failed)?;

        if !left_out.is_empty() {
            let settings: Vec<String> = left_out.iter().map(ToString::to_string).collect();
            output::print_notice(&format!(
                "{} was created without {}.",
                topic.to,
                settings.join(", ")
            ));
        }
    }
    Ok(())
}

/// Stores the start offset of each partition, so that a resumed copy starts there too.
fn store_start_offsets(
    plan: &CrossClusterCopyPlan,
    progress: &BTreeMap<TopicPartition, (CopyCheckpoint, bool)>,
    lock: &GroupBackedTopicLock,
    to: &ConnectionArgs,
) -> CliResult {
    let fresh = plan.partition_pairs().filter(|(from, ..)| !progress[*from].1);
    let stored: BTreeMap<TopicPartition, (i64, String)> =
        fresh.map(|(from, to, _)| (to, (0, progress[from].0.to_string()))).collect();
    if stored.is_empty() {
        return Ok(());
    }
    offsets::commit_as_member(
        &plan.group_id,
        &stored,
        || lock.member_generation(),
        &mut to.open_retrying_transport()?,
    )
    .map_err(CliError::failed)
}
