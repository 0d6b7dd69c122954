//! The positions of consumer groups: reads the committed offsets in the source, and commits the
//! offsets of the same records in the target. With `--follow` it repeats this.
//!
//! Invariant: a group with members in the target keeps its offsets.
//!
//! Not here: which offset corresponds to which (`client::copying`), and the commit
//! (`admin::groups`).

use super::patterns::WildcardNamePattern;
use super::plan::CrossClusterCopyPlan;
use crate::cli::exit::CliError;
use crate::cli::remote::connection::ConnectionArgs;
use crate::cli::remote::name_hints::{UsedName, unknown_name};
use kafkarium_admin::groups::offsets;
use kafkarium_client::copying::PartitionCopySpec;
use kafkarium_client::metadata::TopicPartition;
use kafkarium_command::Reply;
use parking_lot::{Condvar, Mutex};
use std::collections::BTreeMap;
use std::mem;
use std::time::Duration;

/// How many groups are queried on one connection.
const GROUPS_PER_CONNECTION: usize = 100;
/// How often the positions of groups are read while a copy follows.
const POLL_INTERVAL: Duration = Duration::from_secs(5);

/// An offset of each partition.
type Offsets = BTreeMap<TopicPartition, i64>;
/// The committed offsets of groups in one of the clusters.
pub(crate) type OffsetsByGroup = BTreeMap<String, Offsets>;

/// The committed offsets of the groups that are copied. With `retries` it waits until a dead broker
/// is replaced.
pub(crate) fn fetch_group_offsets(
    patterns: &[WildcardNamePattern],
    plan: &CrossClusterCopyPlan,
    from: &ConnectionArgs,
    retries: bool,
) -> Result<OffsetsByGroup, CliError> {
    if patterns.is_empty() {
        return Ok(OffsetsByGroup::new());
    }

    let transport = || if retries { from.open_retrying_transport() } else { from.open_transport() };
    let names = offsets::list_groups(&mut transport()?).map_err(CliError::failed)?;
    if let Some(name) = patterns
        .iter()
        .filter_map(WildcardNamePattern::as_literal)
        .find(|name| !names.iter().any(|n| n == name))
    {
        return Err(unknown_name("group", name, &names));
    }
    let selected: Vec<String> = names
        .into_iter()
        .filter(|name| patterns.iter().any(|pattern| pattern.matches(name)))
        .collect();

    let mut groups = OffsetsByGroup::new();
    for names in selected.chunks(GROUPS_PER_CONNECTION) {
        // Each chunk gets a new connection, because the retries of a connection have a time limit.
        let mut transport = transport()?;
        for name in names {
            let mut found =
                offsets::fetch_committed_offsets(name, &mut transport).map_err(|reason| {
                    from.explain_names(CliError::failed(reason), &[UsedName::ConsumerGroup(name)])
                })?;
            found.retain(|at, _| plan.offset_ranges.contains_key(at));
            if !found.is_empty() {
                groups.insert(name.clone(), found);
            }
        }
    }
    Ok(groups)
}

/// The offsets in the copy for offsets of the source.
pub(crate) fn translate_offsets<'a>(
    committed: &Offsets,
    partition_copy: impl Fn(&TopicPartition) -> Option<&'a PartitionCopySpec>,
) -> Offsets {
    committed
        .iter()
        .filter_map(|(from, offset)| {
            let partition_copy = partition_copy(from)?;
            // If nothing was copied, the group has nothing to read in this partition.
            let found = partition_copy.progress.offset_map.translate(*offset);
            Some((partition_copy.to.clone(), found.map_or(i64::MAX, |mapped| mapped.offset)))
        })
        .collect()
}

/// The state of a request to translate group offsets, which the copy shares with the thread that
/// syncs them.
#[derive(Debug, Default)]
enum OffsetTranslationRequestState {
    #[default]
    Empty,
    /// The committed offsets in the source.
    Requested(OffsetsByGroup),
    /// The corresponding offsets in the target.
    Translated(OffsetsByGroup),
    /// The copy has ended.
    Closed,
}

/// Updates the positions of groups in the copy as long as the copy follows.
#[derive(Debug, Default)]
pub(crate) struct GroupOffsetSync {
    slot: Mutex<OffsetTranslationRequestState>,
    changed: Condvar,
}

impl GroupOffsetSync {
    /// Called by the copy: returns the offsets for the groups that the sync thread has requested.
    pub(crate) fn translate_pending<'a>(
        &self,
        partition_copy: impl Fn(&TopicPartition) -> Option<&'a PartitionCopySpec>,
    ) {
        let mut slot = self.slot.lock();
        if let OffsetTranslationRequestState::Requested(groups) = &*slot {
            let translated = groups.iter().map(|(name, committed)| {
                (name.clone(), translate_offsets(committed, &partition_copy))
            });
            *slot = OffsetTranslationRequestState::Translated(translated.collect());
            self.changed.notify_all();
        }
    }

    /// The copy has ended.
    pub(crate) fn on_copy_ended(&self) {
        *self.slot.lock() = OffsetTranslationRequestState::Closed;
        self.changed.notify_all();
    }

    /// Updates the positions until the copy has ended. Failures are retried the next time, and
    /// reported at the end.
    pub(crate) fn run(
        &self,
        fetch: impl Fn() -> Result<OffsetsByGroup, CliError>,
        to: &ConnectionArgs,
    ) {
        let mut committed = OffsetsByGroup::new();
        loop {
            let is_open = |slot: &mut OffsetTranslationRequestState| {
                !matches!(slot, OffsetTranslationRequestState::Closed)
            };
            let mut slot = self.slot.lock();
            self.changed.wait_while_for(&mut slot, is_open, POLL_INTERVAL);
            if !is_open(&mut slot) {
                return;
            }
            drop(slot);

            let Ok(groups) = fetch() else { continue };
            let Some(translated) = self.translate_and_wait(groups) else { return };

            for (name, offsets) in translated {
                if committed.get(&name) == Some(&offsets) {
                    continue;
                }
                let Ok(mut transport) = to.open_transport() else { break };
                if let Reply::Done { .. } =
                    offsets::reset_to_offsets(&name, &offsets, true, &mut transport)
                {
                    committed.insert(name, offsets);
                }
            }
        }
    }

    /// Waits until the copy has translated these offsets; `None` once it has ended.
    fn translate_and_wait(&self, groups: OffsetsByGroup) -> Option<OffsetsByGroup> {
        let mut slot = self.slot.lock();
        if matches!(*slot, OffsetTranslationRequestState::Closed) {
            return None;
        }
        *slot = OffsetTranslationRequestState::Requested(groups);
        self.changed.wait_while(&mut slot, |slot| {
            matches!(slot, OffsetTranslationRequestState::Requested(_))
        });
        match mem::take(&mut *slot) {
            OffsetTranslationRequestState::Translated(translated) => Some(translated),
            OffsetTranslationRequestState::Empty
            | OffsetTranslationRequestState::Requested(_)
            | OffsetTranslationRequestState::Closed => None,
        }
    }
}

/// Ends the updates when the copy ends, for any reason.
pub(crate) struct OffsetSyncStopGuard<'a>(pub Option<&'a GroupOffsetSync>);

impl Drop for OffsetSyncStopGuard<'_> {
    fn drop(&mut self) {
        self.0.iter().for_each(|sync| sync.on_copy_ended());
    }
}
