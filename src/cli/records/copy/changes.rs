//! Changes of the source during a copy: records that were deleted before they were copied, and with
//! `--follow` new topics, recreated topics and new partitions.
//!
//! Invariant: every such change is reported.
//!
//! Not here: how new topics and partitions are copied. The copy starts again and resumes after the
//! records that it has written.

use super::CopyArgs;
use super::plan::{CrossClusterCopyPlan, TopicCopyPlan};
use crate::cli::common::output;
use crate::cli::exit::{CliError, CliResult};
use crate::cli::remote::connection::ConnectionArgs;
use kafkarium_admin::topic_copy::{self, OffsetSpec, TopicCopyClusterInfo};
use kafkarium_client::copying::PartitionCopySpec;
use kafkarium_client::metadata::TopicPartition;
use kafkarium_command::{Command, Reply, TopicCommand};
use parking_lot::Mutex;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, mpsc};
use std::thread::JoinHandle;
use std::time::Duration;

/// How often the topics of the source are read while a copy follows.
const POLL_INTERVAL: Duration = Duration::from_secs(5);

/// What has changed since the copy was planned.
#[derive(Debug, Default)]
pub(crate) struct CopySourceChanges {
    needs_restart: AtomicBool,
    /// Stops the running copy.
    stop_flag: Mutex<Option<Arc<AtomicBool>>>,
    /// The copy's topics that were written to.
    copied: Mutex<BTreeSet<String>>,
}

impl CopySourceChanges {
    /// Whether the copy has to restart.
    pub(crate) fn needs_restart(&self) -> bool {
        self.needs_restart.load(Ordering::Acquire)
    }

    /// Stops the running copy, so that it restarts with the new topics or partitions.
    pub(crate) fn request_restart(&self) {
        self.needs_restart.store(true, Ordering::Release);
        self.stop_flag.lock().iter().for_each(|ending| ending.store(true, Ordering::Release));
    }

    /// Returns whether a restart was requested, and clears the request.
    pub(crate) fn take_restart_request(&self) -> bool {
        self.needs_restart.swap(false, Ordering::AcqRel)
    }

    /// Whether this command has already written to the target topic.
    pub(crate) fn has_written_to(&self, to: &str) -> bool {
        self.copied.lock().contains(to)
    }

    /// Records the target topics of a copy that has started, and the flag that stops it.
    fn on_copy_started(&self, plan: &CrossClusterCopyPlan, shutdown: &Arc<AtomicBool>) {
        *self.stop_flag.lock() = Some(Arc::clone(shutdown));
        self.copied.lock().extend(plan.topics.iter().map(|topic| topic.to.clone()));
    }
}

/// Checks whether the source has deleted records that were not copied yet. Returns whether one of
/// its topics was recreated.
///
/// # Errors
/// If records are missing, unless `allows_gaps`: then the copy continues after them.
pub(crate) fn check_source_data_loss(
    partitions: &mut BTreeMap<TopicPartition, PartitionCopySpec>,
    allows_gaps: bool,
    from: &ConnectionArgs,
) -> Result<bool, CliError> {
    let names: BTreeSet<String> = partitions.keys().map(|at| at.topic.clone()).collect();
    let names: Vec<String> = names.into_iter().collect();
    let firsts =
        topic_copy::list_offsets(&names, OffsetSpec::Earliest, &mut from.open_transport()?)
            .map_err(CliError::failed)?;
    let ends =
        topic_copy::list_offsets(&names, OffsetSpec::HighWatermark, &mut from.open_transport()?)
            .map_err(CliError::failed)?;

    let mut deleted = Vec::new();
    let mut is_recreated = false;
    for (at, partition) in partitions.iter_mut() {
        let next = partition.progress.next_offset;
        let first = firsts.get(at).copied().unwrap_or(0);
        if let Some(end) = ends.get(at).filter(|end| next > **end) {
            let source = topic_copy::describe_cluster(&mut from.open_transport()?)
                .map_err(CliError::failed)?;
            if source
                .topics
                .get(&at.topic)
                .is_some_and(|topic| topic.id == partition.progress.source_topic_id)
            {
                output::print_notice(&format!(
                    "{at}: the original has lost its records from {end} on, which were copied."
                ));
                partition.progress.next_offset = *end;
            } else {
                is_recreated = true;
            }
        } else if next < first {
            // Records that were deleted before the first one was copied are not part of the copy.
            if partition.progress.copied > 0 {
                deleted.push(format!("{at}, offsets {next} to {}", first - 1));
            }
            partition.progress.next_offset = first;
        }
    }

    if deleted.is_empty() {
        return Ok(is_recreated);
    }
    let message =
        format!("the original has deleted records that were not copied: {}", deleted.join("; "));
    if !allows_gaps {
        return Err(CliError::failed(format!("{message}. --allow-gaps continues after them")));
    }
    output::print_notice(&format!("Records are missing in the copy: {message}."));
    Ok(is_recreated)
}

/// Adds partitions to the topics of the copy, as many as the source has.
pub(crate) fn add_target_partitions(
    plan: &CrossClusterCopyPlan,
    target: &ConnectionArgs,
) -> CliResult {
    for topic in plan.topics.iter().filter(|topic| topic.lacks_partitions) {
        let name = topic.to.clone();
        let partitions = i32::try_from(topic.partition_count).ok();
        let command = Command::Topic(TopicCommand::Alter { name, partitions, config: Vec::new() });
        match kafkarium_admin::run(&command, &mut target.open_transport()?) {
            Some(Reply::Failed { reason, .. }) => return Err(CliError::failed(reason)),
            _ => output::print_notice(&format!(
                "{} has {} partitions now, as the original.",
                topic.to, topic.partition_count
            )),
        }
    }
    Ok(())
}

/// Observes the topics of the source until it is dropped, and ends the copy when there is more to
/// copy.
pub(crate) struct CopySourceWatcher {
    /// The thread, and the channel whose end stops it; `None` if the copy does not follow.
    thread: Option<(mpsc::Sender<()>, JoinHandle<()>)>,
}

impl CopySourceWatcher {
    /// Starts, if the copy follows.
    pub(crate) fn start(
        copy: &CopyArgs,
        plan: &CrossClusterCopyPlan,
        from: &ConnectionArgs,
        shutdown: &Arc<AtomicBool>,
    ) -> Result<CopySourceWatcher, CliError> {
        copy.changes.on_copy_started(plan, shutdown);
        if !copy.follow {
            return Ok(CopySourceWatcher { thread: None });
        }

        let mut transport = from.open_transport()?;
        let changes = Arc::clone(&copy.changes);
        let known = plan.topics.clone();
        let patterns = copy.topics.clone();
        let is_selected = move |name: &str| {
            patterns.is_empty() || patterns.iter().any(|pattern| pattern.matches(name))
        };

        let (stop, stopped) = mpsc::channel();
        let poll = move || {
            while stopped.recv_timeout(POLL_INTERVAL) == Err(mpsc::RecvTimeoutError::Timeout) {
                // The next attempt may succeed; the copy itself reports that it waits.
                let source = topic_copy::describe_cluster(&mut transport);
                if source.is_ok_and(|source| has_new_partitions(&known, &source, &is_selected)) {
                    return changes.request_restart();
                }
            }
        };
        let thread = std::thread::Builder::new().name("topics".to_owned()).spawn(poll)?;
        Ok(CopySourceWatcher { thread: Some((stop, thread)) })
    }
}

impl Drop for CopySourceWatcher {
    fn drop(&mut self) {
        if let Some((stop, thread)) = self.thread.take() {
            drop(stop);
            let _ = thread.join();
        }
    }
}

/// Whether the source has selected topics or partitions that the plan lacks.
fn has_new_partitions(
    known: &[TopicCopyPlan],
    source: &TopicCopyClusterInfo,
    is_selected: &dyn Fn(&str) -> bool,
) -> bool {
    // In one cluster the copies are among the topics.
    let is_same_cluster =
        known.iter().any(|topic| source.topics.contains_key(&topic.to) && topic.to != topic.from);
    source.topics.iter().filter(|(_, topic)| !topic.is_internal).any(|(name, topic)| {
        match known.iter().find(|known| known.from == *name) {
            Some(known) => known.id != topic.id || known.partition_count < topic.leaders.len(),
            None => !is_same_cluster && is_selected(name),
        }
    })
}
