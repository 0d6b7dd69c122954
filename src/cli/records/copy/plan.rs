//! The plan of a copy: the topics, their names and replicas in the target, and the first and last
//! offsets.
//!
//! Not here: the creation of topics, and the copy itself.

use super::CopyArgs;
use super::patterns::WildcardNamePattern;
use crate::cli::common::output;
use crate::cli::exit::CliError;
use crate::cli::remote::connection::ConnectionArgs;
use crate::cli::remote::name_hints::unknown_name;
use kafkarium_admin::topic_copy::{self, OffsetSpec, TopicConfigs, TopicCopyClusterInfo};
use kafkarium_base::format::format_counted_noun;
use kafkarium_client::copying::CopyCheckpoint;
use kafkarium_client::metadata::TopicPartition;
use kafkarium_command::positions::{ClampedOffsets, NumericTime};
use kafkarium_command::values::{ConsumeStartPosition, KeyValueArg};
use kafkarium_net::wall_ms;
use kafkarium_tasks::retention_guard::RetentionGuard;
use std::collections::{BTreeMap, BTreeSet};
use uuid::Uuid;

/// Offsets of partitions.
type Offsets = BTreeMap<TopicPartition, i64>;

/// A topic to be copied.
#[derive(Debug, Clone)]
pub(crate) struct TopicCopyPlan {
    /// Its name in the source.
    pub from: String,
    /// Its name in the target.
    pub to: String,
    pub id: Uuid,
    /// How many partitions it has.
    pub partition_count: usize,
    /// The replication factor of the target topic, if that has to be created.
    pub replication_factor: usize,
    /// Its settings in the source.
    pub settings: TopicConfigs,
    /// Whether those could be read. If not, they are the defaults.
    pub has_settings: bool,
    /// The settings of the target topic, if that has to be created.
    pub new_settings: Vec<KeyValueArg>,
    /// Whether the target topic exists.
    pub exists: bool,
    /// Whether the source topic has more partitions than the target topic.
    pub lacks_partitions: bool,
}

/// The topics and the offset ranges of a copy, and the names under which it writes.
#[derive(Debug, Clone)]
pub(crate) struct CrossClusterCopyPlan {
    pub topics: Vec<TopicCopyPlan>,
    /// First offset, and the one after the last, of each partition that is copied.
    pub offset_ranges: BTreeMap<TopicPartition, (i64, i64)>,
    /// The name of the copy: the group in the target that stores its progress.
    pub group_id: String,
    /// The transactional id of its producer. Concurrent copies of other topics have other ids.
    pub transactional_id: String,
}

impl CrossClusterCopyPlan {
    /// Decides which topics and offsets are copied, and under which names. It queries both
    /// clusters, and changes nothing.
    pub(crate) fn build(
        copy: &CopyArgs,
        from: &ConnectionArgs,
        to: &ConnectionArgs,
    ) -> Result<CrossClusterCopyPlan, CliError> {
        // This shows at once whether the cluster answers.
        from.connect()?;
        to.connect()?;
        let source = topic_copy::describe_source(&mut from.open_retrying_transport()?)
            .map_err(CliError::failed)?;
        let target = topic_copy::describe_cluster(&mut to.open_retrying_transport()?)
            .map_err(CliError::failed)?;

        let selected = select_topics(copy, &source)?;
        if copy.topics.is_empty() {
            output::print_notice(&format!(
                "{}: all except the internal ones.",
                format_counted_noun(selected.len(), "topic")
            ));
        }
        let pairs =
            resolve_target_names(copy, &selected, source.id.is_some() && source.id == target.id)?;

        let exists = |(_, to): &(String, String)| target.topics.contains_key(to);
        let (old, new): (Vec<_>, Vec<_>) = pairs.iter().cloned().partition(exists);
        let defaults = match new.first() {
            Some((_, name)) => {
                topic_copy::fetch_topic_defaults(name, &mut to.open_retrying_transport()?)
                    .map_err(CliError::failed)?
            }
            None => BTreeMap::new(),
        };

        let names = |topics: Vec<(String, String)>| {
            topics.into_iter().map(|(name, _)| name).collect::<Vec<_>>()
        };
        let mut settings =
            topic_copy::fetch_topic_configs(&names(new), &mut from.open_retrying_transport()?)
                .map_err(CliError::failed)?;
        // An existing topic keeps its settings, so these are not needed.
        settings.extend(
            topic_copy::fetch_readable_configs(&names(old), &mut from.open_retrying_transport()?)
                .map_err(CliError::failed)?,
        );

        let mut topics = Vec::new();
        for (name, to) in pairs {
            let topic = &source.topics[&name];
            let exists = target.topics.get(&to);
            if let Some(found) = exists.filter(|found| found.leaders.len() < topic.leaders.len()) {
                let has = found.leaders.len();
                let needs = topic.leaders.len();
                if !copy.changes.has_written_to(&to) {
                    return Err(CliError::failed(format!(
                        "{to} has {has} partitions there, and {name} has {needs}: --rename it, or \
                         give it more with `topics alter {to} --partitions {needs}`"
                    )));
                }
            }

            let has_settings = settings.contains_key(&name);
            let settings = settings.remove(&name).unwrap_or_default();
            let new_settings = match exists {
                Some(_) => settings.overrides.clone(),
                None => settings.for_copy(&defaults),
            };
            topics.push(TopicCopyPlan {
                id: topic.id,
                partition_count: topic.leaders.len(),
                replication_factor: copy
                    .replication_factor
                    .map_or(topic.replication_factor.min(target.broker_count), usize::from),
                settings,
                has_settings,
                new_settings,
                exists: exists.is_some(),
                from: name,
                to,
                lacks_partitions: exists
                    .is_some_and(|found| found.leaders.len() < topic.leaders.len()),
            });
        }

        if copy.replication_factor.is_none() {
            warn_if_fewer_replicas(&topics, &source, &target);
        }

        let offset_ranges = fetch_offset_ranges(copy, &selected, from)?;
        let origin = source.id.map_or_else(
            || from.connection_config().map(|config| config.bootstrap_servers()),
            Ok,
        )?;

        // Another selection of records from the same topics is another copy. Its end is no part of
        // the identity, so that it can be extended.
        let identity =
            format!("{origin}\n{}\n{}", copy.since, copy.condition.as_deref().unwrap_or_default());
        let group_id = format!("kafkarium-copy-{:08x}", crc32c::crc32c(identity.as_bytes()));
        let copies: Vec<&str> = topics.iter().map(|topic| topic.to.as_str()).collect();
        let transactional_id =
            format!("{group_id}-{:08x}", crc32c::crc32c(copies.join("\n").as_bytes()));
        Ok(CrossClusterCopyPlan { topics, offset_ranges, group_id, transactional_id })
    }

    /// Warns of target topics that change what their originals keep. Returns the guards of those
    /// that delete old records sooner, by their names; with `--yes` there are none.
    pub(crate) fn check_target_settings(
        &self,
        copy: &CopyArgs,
        to: &ConnectionArgs,
    ) -> Result<BTreeMap<String, RetentionGuard>, CliError> {
        let names = Vec::from_iter(self.topics.iter().map(|topic| topic.to.clone()));
        let targets =
            topic_copy::fetch_readable_configs(&names, &mut to.open_retrying_transport()?)
                .unwrap_or_default();

        let mut guards = BTreeMap::new();
        for topic in &self.topics {
            let Some(target) = targets.get(&topic.to) else { continue };
            let name = &topic.to;
            if target.is_compacted && !topic.settings.is_compacted {
                output::print_warning(&format!(
                    "the target {name} is compacted, so it keeps only the last record of each key"
                ));
            }
            if target.uses_append_time {
                output::print_warning(&format!(
                    "the target {name} has LogAppendTime, so the records get new timestamps"
                ));
            }

            if !copy.yes
                && let Some(guard) = RetentionGuard::for_topic(name, target)
                && guard.applies_to_source(topic.has_settings.then_some(&topic.settings))
            {
                guards.insert(name.clone(), guard.with_cluster_options(&copy.target_options()));
            }
        }
        Ok(guards)
    }

    /// The copy's partitions.
    pub(crate) fn target_partitions(&self) -> Vec<TopicPartition> {
        self.partition_pairs().map(|(_, to, _)| to).collect()
    }

    /// Each partition of the original with the copy's, and the topic.
    pub(crate) fn partition_pairs(
        &self,
    ) -> impl Iterator<Item = (&TopicPartition, TopicPartition, &TopicCopyPlan)> {
        let topics: BTreeMap<&str, &TopicCopyPlan> =
            self.topics.iter().map(|topic| (topic.from.as_str(), topic)).collect();
        self.offset_ranges.keys().map(move |from| {
            let topic = topics[from.topic.as_str()];
            (from, TopicPartition::new(&topic.to, from.partition), topic)
        })
    }

    /// The progress of each partition, from the group in the target; new ones start at their first
    /// offset.
    pub(crate) fn resolve_checkpoints(
        &self,
        stored: &BTreeMap<TopicPartition, (i64, String)>,
    ) -> BTreeMap<TopicPartition, (CopyCheckpoint, bool)> {
        self.partition_pairs()
            .map(|(from, to, topic)| {
                let known =
                    stored.get(&to).and_then(|(_, note)| note.parse::<CopyCheckpoint>().ok());
                let known = known.filter(|known| known.source_topic_id == topic.id);
                let begins = CopyCheckpoint {
                    source_topic_id: topic.id,
                    next_offset: self.offset_ranges[from].0,
                    ..CopyCheckpoint::default()
                };
                (from.clone(), known.map_or((begins, false), |known| (known, true)))
            })
            .collect()
    }

    /// Fails if the target topic has records that this copy has not written.
    pub(crate) fn check_target_empty(
        &self,
        progress: &BTreeMap<TopicPartition, (CopyCheckpoint, bool)>,
        copy: &CopyArgs,
        to: &ConnectionArgs,
    ) -> Result<(), CliError> {
        let target: Vec<String> =
            self.topics.iter().filter(|topic| topic.exists).map(|topic| topic.to.clone()).collect();
        if target.is_empty() {
            return Ok(());
        }

        let starts = topic_copy::list_offsets(
            &target,
            OffsetSpec::Earliest,
            &mut to.open_retrying_transport()?,
        )
        .map_err(CliError::failed)?;
        let ends = topic_copy::list_offsets(
            &target,
            OffsetSpec::HighWatermark,
            &mut to.open_retrying_transport()?,
        )
        .map_err(CliError::failed)?;

        let found: BTreeSet<String> = self
            .partition_pairs()
            .filter(|(from, at, _)| {
                !progress[*from].1
                    && ends.get(at).copied().unwrap_or(0) > starts.get(at).copied().unwrap_or(0)
            })
            .map(|(_, at, _)| at.topic)
            .collect();
        // A recreated topic continues after the records of the previous one.
        let found: Vec<String> =
            found.into_iter().filter(|topic| !copy.changes.has_written_to(topic)).collect();
        if found.is_empty() {
            return Ok(());
        }
        let names = found.join(", ");
        Err(CliError::failed(format!(
            "{names}: the target has other records. --append adds to them, --rename gives the \
             copy another name"
        )))
    }
}

/// The selected topics, in order.
fn select_topics(copy: &CopyArgs, source: &TopicCopyClusterInfo) -> Result<Vec<String>, CliError> {
    if let Some(name) = copy
        .topics
        .iter()
        .filter_map(WildcardNamePattern::as_literal)
        .find(|name| !source.topics.contains_key(*name))
    {
        return Err(unknown_name("topic", name, source.topics.keys()));
    }

    let is_selected = |name: &str| {
        copy.topics.is_empty() || copy.topics.iter().any(|pattern| pattern.matches(name))
    };
    let found =
        source.topics.iter().filter(|(name, topic)| !topic.is_internal && is_selected(name));
    let found: Vec<String> = found.map(|(name, _)| name.clone()).collect();

    if found.is_empty() {
        let which = if copy.topics.is_empty() { "" } else { " that match --topics," };
        return Err(CliError::failed(format!(
            "the source has no topics{which} except internal ones"
        )));
    }
    Ok(found)
}

/// The source name and the target name of each topic.
fn resolve_target_names(
    copy: &CopyArgs,
    names: &[String],
    is_same_cluster: bool,
) -> Result<Vec<(String, String)>, CliError> {
    for (rule, number) in copy.rename.iter().zip(1..) {
        if !names.iter().any(|name| rule.apply(name).is_some()) {
            output::print_warning(&format!(
                "rule {number} of --rename matches none of the copied topics"
            ));
        }
    }

    let mut taken: BTreeMap<String, &String> = BTreeMap::new();
    let mut pairs = Vec::new();
    for name in names {
        let to = copy
            .rename
            .iter()
            .find_map(|rename| rename.apply(name))
            .unwrap_or_else(|| name.clone());
        if is_same_cluster && to == *name {
            return Err(CliError::usage(format!(
                "source and target are the same cluster: give the copy another name with --rename \
                 {name}=NAME"
            )));
        }
        if let Some(other) = taken.insert(to.clone(), name) {
            return Err(CliError::usage(format!(
                "the copies of {other} and {name} would both be called {to}"
            )));
        }
        pairs.push((name.clone(), to));
    }

    if is_same_cluster && let Some((_, to)) = pairs.iter().find(|(_, to)| names.contains(to)) {
        return Err(CliError::usage(format!(
            "{to} would be both a source and a target in the same cluster"
        )));
    }
    Ok(pairs)
}

/// Says if new topics get fewer replicas than their originals have.
fn warn_if_fewer_replicas(
    topics: &[TopicCopyPlan],
    source: &TopicCopyClusterInfo,
    target: &TopicCopyClusterInfo,
) {
    let fewer = topics.iter().filter(|topic| {
        !topic.exists && topic.replication_factor < source.topics[&topic.from].replication_factor
    });
    if let Some(first) = fewer.max_by_key(|topic| topic.replication_factor) {
        let brokers = format_counted_noun(target.broker_count, "broker");
        let replicas = format_counted_noun(first.replication_factor, "replica");
        output::print_notice(&format!(
            "The other cluster has {brokers}: copies get {replicas} at most."
        ));
    }
}

/// The offset range to copy of each partition.
fn fetch_offset_ranges(
    copy: &CopyArgs,
    names: &[String],
    from: &ConnectionArgs,
) -> Result<BTreeMap<TopicPartition, (i64, i64)>, CliError> {
    let list_offsets = |which: OffsetSpec| {
        topic_copy::list_offsets(names, which, &mut from.open_retrying_transport()?)
            .map_err(CliError::failed)
    };
    // The order of the requests keeps a record that is written meanwhile from looking like an open
    // transaction.
    let log_starts = list_offsets(OffsetSpec::Earliest)?;
    let high_watermarks = list_offsets(OffsetSpec::HighWatermark)?;
    let ends = list_offsets(OffsetSpec::LastStable)?;
    let open: Vec<String> = ends
        .iter()
        .filter(|(at, end)| high_watermarks[*at] > **end)
        .map(|(at, _)| at.to_string())
        .collect();
    if !open.is_empty() {
        let what = if copy.follow { "waits until they end" } else { "is left out" };
        output::print_notice(&format!(
            "Transactions are open in {}: what comes after their first record {what}.",
            open.join(", ")
        ));
    }

    let timestamp_of =
        |from: ConsumeStartPosition| from.time().map(|time| time.to_epoch_ms_in_utc(wall_ms()));
    let at = |position: ConsumeStartPosition| match position {
        ConsumeStartPosition::Last(count) => {
            let offsets = topic_copy::last_records_start_offsets(
                names,
                count,
                &mut from.open_retrying_transport()?,
            );
            offsets.map(Some).map_err(CliError::failed)
        }
        _ => timestamp_of(position)
            .map(|at_ms| list_offsets(OffsetSpec::Timestamp(at_ms)))
            .transpose(),
    };
    let mut start_position = copy.since;
    if let ConsumeStartPosition::Offset(number) = copy.since
        && let Some(time) = NumericTime::beyond(number, high_watermarks.values().copied())
    {
        output::print_warning(&time.warning());
        start_position = time.position();
    }
    let since = at(start_position)?;
    let until = copy.until.map(at).transpose()?.flatten();

    // If no record is as late as a time, the end offset stands for it.
    let offset_or_end = |offsets: &Offsets, at: &TopicPartition, end: i64| match offsets.get(at) {
        Some(offset @ 0..) => *offset,
        _ => end,
    };
    let mut clamped = ClampedOffsets::default();
    let range_of = |(at, first): (&TopicPartition, &i64)| {
        let end = ends[at];
        let start = match (copy.since, &since) {
            (_, Some(since)) => offset_or_end(since, at, end),
            (ConsumeStartPosition::Latest, _) => end,
            (ConsumeStartPosition::Offset(offset), _) => clamped.clamp(at, offset, *first..end),
            _ => *first,
        };
        let end = until.as_ref().map_or(end, |until| offset_or_end(until, at, end).min(end));
        (at.clone(), (start.clamp(*first, ends[at].max(*first)), end))
    };
    let ranges = log_starts.iter().map(range_of).collect();
    output::print_warnings(clamped.warning());
    Ok(ranges)
}
