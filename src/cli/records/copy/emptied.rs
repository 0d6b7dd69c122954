//! Finds a target that has lost the records of earlier runs, as after `topics empty`. The copy
//! would resume after them, and succeed with a topic that has none.

use super::plan::{CrossClusterCopyPlan, TopicCopyPlan};
use super::{CopyArgs, SourceAndTargetClusters};
use crate::cli::common::output;
use crate::cli::exit::{CliError, CliResult};
use crate::cli::remote::connection::ConnectionArgs;
use kafkarium_admin::topic_copy::{self, OffsetSpec};
use kafkarium_client::copying::CopyCheckpoint;
use kafkarium_client::metadata::TopicPartition;
use kafkarium_command::quote_word;
use std::collections::{BTreeMap, BTreeSet};

/// Fails if a target topic has none of the records that earlier runs have copied, and its source
/// still has some. A dry run and a copy that follows only warn.
pub(super) fn check_earlier_records(
    copy: &CopyArgs,
    plan: &CrossClusterCopyPlan,
    progress: &BTreeMap<TopicPartition, (CopyCheckpoint, bool)>,
    clusters: &SourceAndTargetClusters,
) -> CliResult {
    let emptied = find_emptied_topics(plan, progress, clusters)?;
    if emptied.is_empty() {
        return Ok(());
    }

    let names = Vec::from_iter(emptied.iter().map(|topic| topic.to.as_str())).join(", ");
    let reason = format!(
        "{names}: the target has none of the records that earlier runs have copied, and this copy \
         resumes after them. To copy them again, first run {}",
        format_reset_commands(copy, plan, emptied.into_iter())
    );
    if copy.follow || copy.dry_run {
        output::print_warning(&reason);
        return Ok(());
    }
    Err(CliError::failed(reason))
}

fn find_emptied_topics<'a>(
    plan: &'a CrossClusterCopyPlan,
    progress: &BTreeMap<TopicPartition, (CopyCheckpoint, bool)>,
    clusters: &SourceAndTargetClusters,
) -> Result<Vec<&'a TopicCopyPlan>, CliError> {
    let has_copies = |from: &TopicPartition| !progress[from].0.offset_map.is_empty();
    let resumed = Vec::from_iter(plan.partition_pairs().filter(|(from, ..)| has_copies(from)));

    let sources = resumed.iter().map(|(.., topic)| topic.from.clone());
    let source_starts = fetch_log_starts(sources.collect(), &clusters.from)?;
    let targets = resumed.iter().filter(|(.., topic)| topic.exists);
    let targets = targets.map(|(.., topic)| topic.to.clone());
    let target_starts = fetch_log_starts(targets.collect(), &clusters.to)?;

    let mut in_source = BTreeSet::new();
    let mut in_target = BTreeSet::new();
    for (from, to, topic) in &resumed {
        let offset_map = &progress[*from].0.offset_map;
        // The offset in the target of the first copied record from an offset of the source on.
        let translate = |offset| offset_map.translate(offset).map_or(0, |mapped| mapped.offset);
        let copied_end = translate(i64::MAX);

        if source_starts.get(*from).is_some_and(|start| translate(*start) < copied_end) {
            in_source.insert(&topic.to);
        }
        if target_starts.get(to).is_some_and(|start| *start < copied_end) {
            in_target.insert(&topic.to);
        }
    }

    let is_emptied =
        |topic: &&TopicCopyPlan| in_source.contains(&topic.to) && !in_target.contains(&topic.to);
    Ok(plan.topics.iter().filter(is_emptied).collect())
}

fn fetch_log_starts(
    topics: BTreeSet<String>,
    cluster: &ConnectionArgs,
) -> Result<BTreeMap<TopicPartition, i64>, CliError> {
    if topics.is_empty() {
        return Ok(BTreeMap::new());
    }
    let mut transport = cluster.open_retrying_transport()?;
    topic_copy::list_offsets(&Vec::from_iter(topics), OffsetSpec::Earliest, &mut transport)
        .map_err(CliError::failed)
}

/// The commands that delete the progress of some topics, in backticks. Other topics have theirs in
/// the same group, which therefore has to stay.
pub(super) fn format_reset_commands<'a>(
    copy: &CopyArgs,
    plan: &CrossClusterCopyPlan,
    topics: impl Iterator<Item = &'a TopicCopyPlan>,
) -> String {
    let command = |topic: &TopicCopyPlan| {
        format!(
            "`kafkarium group delete-offsets {} {} {}`",
            plan.group_id,
            quote_word(&topic.to),
            copy.target_options()
        )
    };
    Vec::from_iter(topics.map(command)).join(" and ")
}
