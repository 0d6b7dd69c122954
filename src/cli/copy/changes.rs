//! Changes of the source during a copy: records that were deleted before they were copied, and with `--follow` new
//! topics, recreated topics and new partitions.
//!
//! Invariant: every such change is reported.
//!
//! Not here: how new topics and partitions are copied. The copy starts again and resumes after the records that it has
//! written.

use super::CopyArgs;
use super::plan::{CopyPlan, PlannedTopic};
use crate::cli::connection::ConnectionArgs;
use crate::cli::exit::{CliError, CliResult};
use crate::cli::output;
use kafkarium_admin::topic_copy::{self, ClusterInfo, OffsetSpec};
use kafkarium_client::copying::PartitionCopy;
use kafkarium_client::metadata::TopicPartition;
use kafkarium_command::{Command, Reply, TopicCommand};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError, mpsc};
use std::thread::JoinHandle;
use std::time::Duration;

/// How often the topics of the source are read while a copy follows.
const POLL_INTERVAL: Duration = Duration::from_secs(5);

/// What has changed since the copy was planned.
#[derive(Debug, Default)]
pub struct SourceChanges {
    needs_restart: AtomicBool,
    /// Ends the copy that is under way.
    ending: Mutex<Option<Arc<AtomicBool>>>,
    /// The copy's topics that were written to.
    copied: Mutex<BTreeSet<String>>,
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    // The state is consistent after every operation, also after a panic.
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

impl SourceChanges {
    /// Whether the copy has to restart.
    pub fn needs_restart(&self) -> bool {
        self.needs_restart.load(Ordering::Acquire)
    }

    /// There is something to copy that is not being copied.
    pub fn request_restart(&self) {
        self.needs_restart.store(true, Ordering::Release);
        lock(&self.ending).iter().for_each(|ending| ending.store(true, Ordering::Release));
    }

    /// Restarts. False if nothing has changed.
    pub fn take_restart(&self) -> bool {
        self.needs_restart.swap(false, Ordering::AcqRel)
    }

    /// Whether a topic of the copy has only what was copied to it.
    pub fn has_copied(&self, to: &str) -> bool {
        lock(&self.copied).contains(to)
    }

    /// A copy of these topics is under way, until the flag is set.
    fn on_copy_started(&self, plan: &CopyPlan, is_ending: &Arc<AtomicBool>) {
        *lock(&self.ending) = Some(Arc::clone(is_ending));
        lock(&self.copied).extend(plan.topics.iter().map(|topic| topic.to.clone()));
    }
}

/// Whether records of the source are deleted and were not copied, or topics were created again.
///
/// # Errors
/// If some are gone, unless that is allowed: then the copy goes on behind them.
pub fn check_gaps(
    partitions: &mut BTreeMap<TopicPartition, PartitionCopy>,
    allows_gaps: bool,
    from: &ConnectionArgs,
) -> Result<bool, CliError> {
    let names: BTreeSet<String> = partitions.keys().map(|at| at.topic.clone()).collect();
    let names: Vec<String> = names.into_iter().collect();
    let firsts =
        topic_copy::list_offsets(&names, OffsetSpec::Earliest, &mut from.transport()?).map_err(CliError::failed)?;
    let ends = topic_copy::list_offsets(&names, OffsetSpec::HighWatermark, &mut from.transport()?)
        .map_err(CliError::failed)?;
    let (mut deleted, mut is_recreated) = (Vec::new(), false);
    for (at, partition) in partitions.iter_mut() {
        let (next, first) = (partition.progress.next, firsts.get(at).copied().unwrap_or(0));
        if let Some(end) = ends.get(at).filter(|end| next > **end) {
            let source = topic_copy::describe_cluster(&mut from.transport()?).map_err(CliError::failed)?;
            if source.topics.get(&at.topic).is_some_and(|topic| topic.id == partition.progress.source) {
                output::print_notice(&format!(
                    "{at}: the original has lost its records from {end} on, which were copied."
                ));
                partition.progress.next = *end;
            } else {
                is_recreated = true;
            }
        } else if next < first {
            // What was gone before anything was copied is no part of the copy.
            if partition.progress.copied > 0 {
                deleted.push(format!("{at}, offsets {next} to {}", first - 1));
            }
            partition.progress.next = first;
        }
    }
    if deleted.is_empty() {
        return Ok(is_recreated);
    }
    let message = format!("the original has deleted records that were not copied: {}", deleted.join("; "));
    if !allows_gaps {
        return Err(CliError::failed(format!("{message}. --allow-gaps continues after them")));
    }
    output::print_notice(&format!("Records are missing in the copy: {message}."));
    Ok(is_recreated)
}

/// Adds partitions to the topics of the copy, as many as the source has.
pub fn add_partitions(plan: &CopyPlan, target: &ConnectionArgs) -> CliResult {
    for topic in plan.topics.iter().filter(|topic| topic.lacks_partitions) {
        let (name, partitions) = (topic.to.clone(), i32::try_from(topic.partitions).ok());
        let command = Command::Topic(TopicCommand::Alter { name, partitions, config: Vec::new() });
        match kafkarium_admin::run(&command, &mut target.transport()?) {
            Some(Reply::Failed { reason, .. }) => return Err(CliError::failed(reason)),
            _ => {
                output::print_notice(&format!("{} has {} partitions now, as the original.", topic.to, topic.partitions))
            }
        }
    }
    Ok(())
}

/// Observes the topics of the source until it is dropped, and ends the copy when there is more to copy.
pub struct SourceWatcher {
    /// The thread, and the channel whose end stops it; `None` if the copy does not follow.
    thread: Option<(mpsc::Sender<()>, JoinHandle<()>)>,
}

impl SourceWatcher {
    /// Starts, if the copy follows.
    pub fn start(
        copy: &CopyArgs,
        plan: &CopyPlan,
        from: &ConnectionArgs,
        is_ending: &Arc<AtomicBool>,
    ) -> Result<SourceWatcher, CliError> {
        copy.changes.on_copy_started(plan, is_ending);
        if !copy.follow {
            return Ok(SourceWatcher { thread: None });
        }
        let (mut remote, changes) = (from.transport()?, Arc::clone(&copy.changes));
        let (known, patterns) = (plan.topics.clone(), copy.topics.clone());
        let is_selected = move |name: &str| patterns.is_empty() || patterns.iter().any(|pattern| pattern.matches(name));
        let (stop, stopped) = mpsc::channel();
        let poll = move || {
            while stopped.recv_timeout(POLL_INTERVAL) == Err(mpsc::RecvTimeoutError::Timeout) {
                // The next attempt may succeed; the copy itself reports that it waits.
                let source = topic_copy::describe_cluster(&mut remote);
                if source.is_ok_and(|source| has_changed(&known, &source, &is_selected)) {
                    return changes.request_restart();
                }
            }
        };
        let thread = std::thread::Builder::new().name("topics".to_owned()).spawn(poll)?;
        Ok(SourceWatcher { thread: Some((stop, thread)) })
    }
}

impl Drop for SourceWatcher {
    fn drop(&mut self) {
        if let Some((stop, thread)) = self.thread.take() {
            drop(stop);
            let _ = thread.join();
        }
    }
}

/// Whether there is something to copy that is not being copied.
fn has_changed(known: &[PlannedTopic], source: &ClusterInfo, is_selected: &dyn Fn(&str) -> bool) -> bool {
    // In one cluster the copies are among the topics.
    let is_same_cluster = known.iter().any(|topic| source.topics.contains_key(&topic.to) && topic.to != topic.from);
    source.topics.iter().filter(|(_, topic)| !topic.is_internal).any(|(name, topic)| {
        match known.iter().find(|known| known.from == *name) {
            Some(known) => known.id != topic.id || known.partitions < topic.leaders.len(),
            None => !is_same_cluster && is_selected(name),
        }
    })
}
