//! Consumer groups, assembled from the reports of their coordinators.
//!
//! Invariants: a group stays when its coordinator is gone, until another coordinator reports it, or its own coordinator no longer does. The cost of a
//! view depends on its window and on the one group in detail. Histories are ring buffers.
//!
//! Not here: log end offsets, which belong to the partitions and are passed in.

use super::super::meter::Samples;
use crate::common::language::Partition;
use crate::common::language::predicate::{GroupFacts, GroupPhase};
use crate::common::picture::pipelines::GroupSight;
use crate::common::picture::view::{
    BEHIND_MAX_MS, GroupDetail, GroupEffect, GroupMember, GroupPartition, GroupRebalance, GroupRow, GroupState,
    GroupsRequest, GroupsView, OTHER_KINDS, PartitionName, STANDS_MS, StuckGroup,
};
use crate::engine::group::classic::GroupState as Classic;
use crate::engine::group::consumer::image::ConsumerState;
use crate::engine::group::offsets::lag;
use crate::engine::group::record::CommittedOffset;
use crate::engine::group::snapshot::{GroupSnapshot, MemberSnapshot, SHARE, STREAMS};
use crate::engine::observe::EventId;
use crate::engine::time::Instant;
use crate::protocol::ids::BrokerId;
use crate::protocol::telemetry::Measured;
use crate::sorted::{SortedMap, SortedSet, Sorting};
use serde::{Deserialize, Serialize};
use std::sync::Arc;

/// The interval between lag samples, and their number: a minute in total.
const SAMPLE_MS: u64 = 1_000;
const SAMPLES: usize = 60;
/// The same for each partition.
const PARTITION_SAMPLE_MS: u64 = 2_000;
const PARTITION_SAMPLES: usize = 30;
/// How many of these samples the commit rate is measured over: most groups commit every five seconds.
const COMMITS_SAMPLES: usize = 8;
/// How many events are kept for groups that are not known yet.
const EARLY_MAX: usize = 256;
/// How many rebalances are kept for each group.
const REBALANCES_MAX: usize = 16;

/// How many groups without progress are compared to find the one with the longest wait.
const STUCK_MAX: usize = 8;
/// If a group's offsets are older than this, in milliseconds, it is not known whether it makes progress.
const OFFSETS_OLD_MS: u64 = 10_000;

/// The approximate sizes of a map entry and of a member.
const PLACE_BYTES: usize = 64;
const MEMBER_BYTES: usize = 512;

/// A partition, by its topic's name and its number.
type NamedPartition = (Arc<str>, i32);

/// The state of one group.
#[derive(Debug, Clone, Serialize, Deserialize)]
struct Known {
    #[serde(with = "super::super::once")]
    told: Arc<GroupSnapshot>,
    coordinator: BrokerId,
    coordinator_before: Option<BrokerId>,
    state: GroupState,
    since_ms: u64,
    stable_until_ms: Option<u64>,
    lag: Option<u64>,
    lag_history: Samples<u64>,
    /// The newest last.
    #[serde(with = "super::super::once")]
    rebalances: Arc<Vec<GroupRebalance>>,
    /// The assignment when the group was last stable or empty.
    #[serde(with = "super::super::once")]
    owners: Arc<SortedMap<NamedPartition, Arc<str>>>,
    /// Lag and high watermark of each partition with a committed offset.
    histories: SortedMap<NamedPartition, Samples<(u64, i64)>>,
    /// Whether a member made no progress, at the last check.
    is_stuck: bool,
    /// The time of that check, in samples of its partitions.
    looked_at: u64,
    /// When the offsets behind its lag were reported, in milliseconds.
    #[serde(skip)]
    measured_ms: Option<u64>,
}

/// The facts that explain the state of a group.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(in super::super) struct Story {
    pub(in super::super) state: GroupState,
    pub(in super::super) coordinator: BrokerId,
    pub(in super::super) since_ms: u64,
    pub(in super::super) rebalancing: Option<EventId>,
}

/// The data that groups need from partitions and coordinators.
pub(in super::super) trait Ends {
    fn high_watermark(&self, topic: &str, partition: i32) -> Option<i64>;
    /// The coordinator of the groups in a partition of `__consumer_offsets`; `None` if there is none now.
    fn coordinator(&self, partition: i32) -> Option<BrokerId>;
    /// When a group's offsets were reported, in milliseconds; `None` if its coordinator always reports them. Attached clusters are only asked for
    /// the groups in view.
    fn offsets_told_ms(&self, _group: &str) -> Option<u64> {
        None
    }
    /// The lag of a share group in records; `None` if no leader reports it.
    fn shared_lag(&self, _group: &str) -> Option<u64> {
        None
    }
}

/// See the module.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub(in super::super) struct Groups {
    #[serde(with = "super::super::once::values")]
    known: SortedMap<Arc<str>, Arc<Known>>,
    /// When their coordinators last reported them.
    #[serde(skip)]
    heard: SortedMap<Arc<str>, u64>,
    /// The events of their last rebalances. An event can arrive before the group is known.
    rebalancing: SortedMap<Arc<str>, EventId>,
}

/// The state of a group, as its coordinator reports it.
pub fn state_of(told: &GroupSnapshot) -> GroupState {
    match (&told.consumer, told.state) {
        (Some(consumer), _) => match consumer.state {
            ConsumerState::Empty => GroupState::Empty,
            ConsumerState::Assigning => GroupState::Assigning,
            ConsumerState::Reconciling => GroupState::Reconciling,
            ConsumerState::Stable => GroupState::Stable,
        },
        (None, Classic::Empty) => GroupState::Empty,
        (None, Classic::PreparingRebalance) => GroupState::Preparing,
        (None, Classic::CompletingRebalance) => GroupState::Completing,
        (None, Classic::Stable) => GroupState::Stable,
    }
}

/// The facts about a group for predicates. `None` while it has no coordinator: the last report may be outdated, and clients get
/// `COORDINATOR_NOT_AVAILABLE`.
pub fn facts_of(
    told: &GroupSnapshot,
    state: GroupState,
    high_watermark: impl Fn(&str, i32) -> Option<i64>,
) -> Option<GroupFacts> {
    let phase = match state {
        GroupState::NoCoordinator => return None,
        GroupState::Empty => GroupPhase::Empty,
        GroupState::Stable => GroupPhase::Stable,
        GroupState::Preparing | GroupState::Completing | GroupState::Assigning | GroupState::Reconciling => {
            GroupPhase::Rebalancing
        }
    };
    let committed: Vec<(Partition, i64)> = told
        .offsets
        .iter()
        .flat_map(|(topic, all)| {
            let named = |partition: &i32| Partition { topic: topic.to_string(), partition: *partition };
            all.iter().map(move |(partition, committed)| (named(partition), committed.offset))
        })
        .collect();
    let behind = committed
        .iter()
        .map(|(partition, offset)| Some(lag(*offset, high_watermark(&partition.topic, partition.partition)?)));
    // The sum is only known if the lag of every partition is.
    let lag = behind.sum::<Option<u64>>().filter(|_| !committed.is_empty()).and_then(|lag| i64::try_from(lag).ok());
    let generation = (told.generation >= 0).then_some(told.generation);
    Some(GroupFacts { phase, members: told.members.len(), generation, lag, committed, shared: None })
}

impl Groups {
    /// A copy without the data that only the next report needs.
    pub(in super::super) fn frozen(&self) -> Groups {
        let (known, rebalancing) = (self.known.clone(), self.rebalancing.clone());
        Groups { known, rebalancing, heard: SortedMap::new() }
    }

    /// Their size in memory, without the data that they share with others.
    pub(in super::super) fn bytes_beyond(&self, other: &Groups) -> usize {
        let is_own = |(name, known): &(&Arc<str>, &Arc<Known>)| {
            !other.known.get(*name).is_some_and(|other| Arc::ptr_eq(other, known))
        };
        let own: usize = self.known.iter().filter(is_own).map(|(_, known)| known.bytes_held()).sum();
        own + (self.known.len() + self.rebalancing.len()) * PLACE_BYTES
    }

    /// Takes in a coordinator's report of its groups: of all, or of those in `asked`.
    pub(in super::super) fn hear(
        &mut self,
        broker: BrokerId,
        at_ms: u64,
        told: &[GroupSnapshot],
        asked: Option<&[Arc<str>]>,
        ends: &dyn Ends,
    ) {
        let names: SortedSet<&str> = told.iter().map(|group| &*group.group).collect();
        // The broker is still the coordinator and does not report the group: it was deleted, or never persisted.
        let is_gone = |name: &str, known: &Known| {
            known.coordinator == broker
                && !names.contains(name)
                && ends.coordinator(known.told.partition) == Some(broker)
        };
        match asked {
            None => {
                self.known.retain(|name, known| !is_gone(name, known));
                self.heard.retain(|name, _| self.known.contains_key(name));
            }
            Some(asked) => {
                for name in asked {
                    if self.known.get(name).is_some_and(|known| is_gone(name, known)) {
                        self.known.remove(name);
                        self.heard.remove(name);
                    }
                }
            }
        }
        for group in told {
            // A former coordinator that does not know yet that it was replaced is ignored.
            let is_in_office = ends.coordinator(group.partition).is_none_or(|coordinator| coordinator == broker);
            let new = || Arc::new(Known::new(group, broker, at_ms));
            let known = self.known.entry(Arc::clone(&group.group)).or_insert_with(new);
            if known.coordinator != broker && !is_in_office {
                continue;
            }
            let heard_ms = self.heard.insert(Arc::clone(&group.group), at_ms).unwrap_or(at_ms);
            if !known.is_still(group, broker, at_ms, ends) {
                Arc::make_mut(known).hear(group, broker, heard_ms, at_ms, ends);
            }
        }
    }

    /// The window of rows, and one group in detail. Other groups cost only a comparison.
    pub(in super::super) fn view(&self, want: &GroupsRequest, ends: &dyn Ends) -> GroupsView {
        let (is_inverted, wanted) = match want.filter.strip_prefix('!') {
            Some(wanted) => (true, wanted),
            None => (false, &want.filter[..]),
        };
        let wanted = wanted.to_lowercase();
        let passes = |name: &str| wanted.is_empty() || name.to_lowercase().contains(&wanted) != is_inverted;
        let mut shown: Vec<(&Arc<str>, &Arc<Known>)> = self.known.iter().filter(|(name, _)| passes(name)).collect();
        if want.by_lag {
            shown.order_by_key(|(_, known)| std::cmp::Reverse(known.lag));
        }
        let is_selected = |(name, _): &(&Arc<str>, &Arc<Known>)| want.selected.as_ref() == Some(*name);
        let selected_index = shown.iter().position(is_selected).unwrap_or(0);
        let rows = shown.iter().skip(want.first_row).take(want.row_count);
        let detail = shown.get(selected_index).map(|(_, known)| known.detail(want.spark_samples, ends));
        GroupsView {
            rows: rows.map(|(name, known)| known.row(name, want.spark_samples, ends)).collect(),
            first_row: want.first_row,
            total: shown.len(),
            known: self.known.len(),
            selected_index,
            detail: detail.map(Box::new),
            transactions: Vec::new(),
            transactional_ids: 0,
        }
    }

    /// The group that has made no progress for longest.
    pub(in super::super) fn stuck(&self, now_ms: u64, ends: &dyn Ends) -> Option<StuckGroup> {
        let stuck = self.known.values().filter(|known| known.is_stuck).take(STUCK_MAX);
        stuck.filter_map(|known| known.detail(1, ends).stuck(now_ms)).max_by_key(|stuck| stuck.stands_ms)
    }

    pub(in super::super) fn detail(&self, name: &str, ends: &dyn Ends) -> Option<GroupDetail> {
        Some(self.known.get(name)?.detail(1, ends))
    }

    /// At most `limit` groups that have committed an offset in a partition, by name.
    pub(in super::super) fn readers_of(&self, name: &PartitionName, limit: usize) -> Vec<(Arc<str>, i64)> {
        let committed = |known: &Known| Some(known.told.offsets.get(&name.topic)?.get(&name.partition)?.offset);
        let readers = self.known.iter().filter_map(|(group, known)| Some((Arc::clone(group), committed(known)?)));
        readers.take(limit).collect()
    }

    /// The groups that have committed an offset for a topic or read it: their names, numbers of members and lags there. Groups with members come
    /// first.
    pub(in super::super) fn users_of(&self, topic: &str, ends: &dyn Ends) -> Vec<(Arc<str>, usize, u64)> {
        let user = |(name, known): (&Arc<str>, &Arc<Known>)| {
            let reads = known.told.members.iter().any(|member| member.owns.iter().any(|(owned, _)| owned == topic));
            let committed = known.told.offsets.get(topic);
            if committed.is_none() && !reads {
                return None;
            }
            let committed = committed.into_iter().flatten();
            let behind = committed.filter_map(|(partition, committed)| {
                Some(lag(committed.offset, ends.high_watermark(topic, *partition)?))
            });
            Some((Arc::clone(name), known.told.members.len(), behind.sum()))
        };
        let mut users: Vec<_> = self.known.iter().filter_map(user).collect();
        users.order_by_key(|(_, members, _)| *members == 0);
        users
    }

    /// The committed offsets of a group, by topic and partition.
    pub(in super::super) fn committed_by(
        &self,
        name: &str,
    ) -> Option<&SortedMap<Arc<str>, SortedMap<i32, CommittedOffset>>> {
        Some(&self.known.get(name)?.told.offsets)
    }

    /// The data about groups that pipelines need.
    pub(in super::super) fn sights(&self, ends: &dyn Ends) -> Vec<GroupSight> {
        let high_watermark = |topic: &str, partition| ends.high_watermark(topic, partition);
        let sight = |known: &Arc<Known>| {
            let mut sight = GroupSight::of(&known.told, high_watermark);
            for (topic, waiting) in &mut sight.waiting {
                waiting.commits_per_s = known.commits_per_s(topic);
            }
            sight
        };
        self.known.values().map(sight).collect()
    }

    /// How many groups are known.
    pub(in super::super) fn len(&self) -> usize {
        self.known.len()
    }

    /// The names of at most `limit` groups.
    pub(in super::super) fn names(&self, limit: usize) -> Vec<Arc<str>> {
        self.known.keys().take(limit).cloned().collect()
    }

    pub(in super::super) fn told_of_rebalance(&mut self, group: &str, event: EventId) {
        self.rebalancing.insert(Arc::from(group), event);
        if self.rebalancing.len() > self.known.len() + EARLY_MAX {
            self.rebalancing.retain(|group, _| self.known.contains_key(group));
        }
    }

    /// The state of a group, its present or last coordinator, the time of its last change of state, and the event of its last
    /// rebalance.
    pub(in super::super) fn story(&self, group: &str, ends: &dyn Ends) -> Option<Story> {
        let known = self.known.get(group)?;
        Some(Story {
            state: known.state_now(ends),
            coordinator: known.coordinator,
            since_ms: known.since_ms,
            rebalancing: self.rebalancing.get(group).copied(),
        })
    }

    /// The facts about a group for predicates.
    pub(in super::super) fn facts(
        &self,
        name: &str,
        ends: &dyn Ends,
        high_watermark: impl Fn(&str, i32) -> Option<i64>,
    ) -> Option<GroupFacts> {
        let known = self.known.get(name)?;
        facts_of(&known.told, known.state_now(ends), high_watermark)
    }

    /// The groups with this prefix, and their states.
    pub(in super::super) fn starting_with<'a>(
        &'a self,
        start: &'a str,
    ) -> impl Iterator<Item = (&'a Arc<str>, GroupState)> {
        self.known.iter().filter(move |(name, _)| name.starts_with(start)).map(|(name, known)| (name, known.state))
    }
}

impl Known {
    fn new(told: &GroupSnapshot, coordinator: BrokerId, at_ms: u64) -> Known {
        Known {
            told: Arc::new(told.clone()),
            coordinator,
            coordinator_before: None,
            state: state_of(told),
            since_ms: at_ms,
            stable_until_ms: None,
            lag: None,
            lag_history: Samples::new(SAMPLE_MS, SAMPLES),
            rebalances: Arc::default(),
            owners: Arc::new(owners_of(told)),
            histories: SortedMap::new(),
            is_stuck: false,
            looked_at: 0,
            measured_ms: None,
        }
    }

    /// Whether a report brings nothing new, so that it can be skipped.
    fn is_still(&self, told: &GroupSnapshot, broker: BrokerId, at_ms: u64, ends: &dyn Ends) -> bool {
        let is_same = || self.coordinator == broker && *self.told == *told;
        let lags = || told.offsets.iter().flat_map(|(topic, all)| all.iter().map(move |one| (topic, one)));
        let is_read = |(topic, (partition, committed)): (&Arc<str>, (&i32, &CommittedOffset))| {
            let known = self.histories.get(&(Arc::clone(topic), *partition));
            match (ends.high_watermark(topic, *partition), known) {
                (Some(end), Some(known)) => known.is_still(at_ms, (lag(committed.offset, end), end)),
                (None, known) => known.is_none(),
                (Some(_), None) => false,
            }
        };
        let is_judged = !self.is_stuck || ends.offsets_told_ms(&told.group).is_none();
        is_same() && is_judged && self.lag_history.is_still(at_ms, self.lag.unwrap_or(0)) && lags().all(is_read)
    }

    /// Its approximate size in memory.
    fn bytes_held(&self) -> usize {
        let places = self.histories.len().next_multiple_of(11) * size_of::<(NamedPartition, Samples<(u64, i64)>)>();
        let histories = places + self.histories.values().map(Samples::bytes).sum::<usize>();
        let (members, offsets) =
            (self.told.members.len(), self.told.offsets.values().map(SortedMap::len).sum::<usize>());
        let rebalances = self.rebalances.capacity() * size_of::<GroupRebalance>();
        size_of::<Known>()
            + histories
            + self.lag_history.bytes()
            + members * MEMBER_BYTES
            + offsets * 3 * PLACE_BYTES
            + rebalances
    }

    /// Takes in a report; `heard_ms` is the time of the previous one.
    fn hear(&mut self, told: &GroupSnapshot, broker: BrokerId, heard_ms: u64, at_ms: u64, ends: &dyn Ends) {
        if self.coordinator != broker {
            let cause = format!("coordinator moved {} → {broker}", self.coordinator);
            self.coordinator_before = Some(std::mem::replace(&mut self.coordinator, broker));
            // No partition moves. It took as long as there was no coordinator, if that was observed.
            let is_watched = ends.offsets_told_ms(&told.group).is_none()
                || self.measured_ms.is_some_and(|ms| heard_ms <= ms + OFFSETS_OLD_MS);
            let took_ms = is_watched.then(|| at_ms.saturating_sub(heard_ms));
            let effect = Some(GroupEffect { took_ms, moved: 0, members: told.members.len() });
            self.remember(GroupRebalance { at_ms, generation: None, cause, effect });
        }
        let state = state_of(told);
        if state != self.state {
            self.stable_until_ms = match (self.state, state) {
                (_, GroupState::Stable) => None,
                (GroupState::Stable, _) => Some(at_ms),
                _ => self.stable_until_ms,
            };
            (self.state, self.since_ms) = (state, at_ms);
        }
        for rebalance in &told.rebalances {
            let at_ms = rebalance.at.as_millis();
            let (generation, cause) = (Some(rebalance.generation), rebalance.cause.clone());
            self.remember(GroupRebalance { at_ms, generation, cause, effect: None });
        }
        if *self.told != *told {
            self.told = Arc::new(told.clone());
        }
        if matches!(state, GroupState::Stable | GroupState::Empty) {
            self.settle();
        }
        match ends.offsets_told_ms(&told.group) {
            // Against a newer high watermark, an old committed offset would look like a lack of progress.
            Some(told_ms) if self.measured_ms == Some(told_ms) && self.lag.is_some() => {
                self.is_stuck &= at_ms.saturating_sub(told_ms) <= OFFSETS_OLD_MS;
            }
            told_ms => {
                let before_ms = std::mem::replace(&mut self.measured_ms, told_ms);
                if told_ms.zip(before_ms).is_some_and(|(now, before)| now > before + OFFSETS_OLD_MS) {
                    // Commits in between were not observed: that is no lack of progress.
                    self.histories.clear();
                }
                self.measure(at_ms, ends);
            }
        }
    }

    /// The group is stable or empty: sets the effect of its last rebalance.
    fn settle(&mut self) {
        let owners = owners_of(&self.told);
        let (since_ms, members) = (self.since_ms, self.told.members.len());
        let moved = owners.iter().filter(|(name, owner)| self.owners.get(*name) != Some(*owner)).count();
        let left = self.owners.keys().filter(|name| !owners.contains_key(*name)).count();
        if self.rebalances.last().is_some_and(|last| last.effect.is_none())
            && let Some(last) = Arc::make_mut(&mut self.rebalances).last_mut()
        {
            let took_ms = Some(since_ms.saturating_sub(last.at_ms));
            last.effect = Some(GroupEffect { took_ms, moved: moved + left, members });
        }
        if *self.owners != owners {
            self.owners = Arc::new(owners);
        }
    }

    fn measure(&mut self, at_ms: u64, ends: &dyn Ends) {
        let partitions = self.told.offsets.iter().flat_map(|(topic, all)| all.iter().map(move |one| (topic, one)));
        let is_share = self.told.protocol_type.as_deref() == Some(SHARE);
        self.lag = if is_share { ends.shared_lag(&self.told.group) } else { None };
        for (topic, (partition, committed)) in partitions {
            let Some(end) = ends.high_watermark(topic, *partition) else { continue };
            let lag = lag(committed.offset, end);
            self.lag = Some(self.lag.unwrap_or(0) + lag);
            let history = self.histories.entry((Arc::clone(topic), *partition));
            let empty = || Samples::new(PARTITION_SAMPLE_MS, PARTITION_SAMPLES);
            history.or_insert_with(empty).push(at_ms, (lag, end));
        }
        self.lag_history.push(at_ms, self.lag.unwrap_or(0));
        // A lack of progress takes seconds to see, so the histories are not checked each time.
        let sample = at_ms / PARTITION_SAMPLE_MS;
        if sample != std::mem::replace(&mut self.looked_at, sample) {
            self.is_stuck = self.stands(at_ms);
        }
    }

    /// Whether a member reads a partition and commits nothing although records wait.
    fn stands(&self, at_ms: u64) -> bool {
        if self.state != GroupState::Stable || at_ms.saturating_sub(self.since_ms) < STANDS_MS || self.lag == Some(0) {
            return false;
        }
        self.told.offsets.iter().any(|(topic, all)| {
            all.iter().any(|(partition, committed)| {
                let name = PartitionName { topic: Arc::clone(topic), partition: *partition };
                self.owners.contains_key(&(Arc::clone(topic), *partition))
                    && self.stands_ms(&name, committed.offset) >= STANDS_MS
            })
        })
    }

    /// How long ago an offset was the end of a partition, in milliseconds.
    fn behind_ms(&self, name: &PartitionName, committed: i64, end: i64) -> Option<u64> {
        if committed >= end {
            return Some(0);
        }
        let history = self.histories.get(&(Arc::clone(&name.topic), name.partition))?.newest(PARTITION_SAMPLES);
        let slots = history.iter().rev().position(|(_, end)| *end <= committed);
        match slots {
            Some(slots) => Some(slots as u64 * PARTITION_SAMPLE_MS),
            None if history.len() == PARTITION_SAMPLES => Some(BEHIND_MAX_MS),
            // The history is too short to know.
            None => None,
        }
    }

    /// How long nothing was committed while the partition grew; 0 if the group usually waits that long: some commit only twice a minute.
    fn stands_ms(&self, name: &PartitionName, committed: i64) -> u64 {
        let Some(history) = self.histories.get(&(Arc::clone(&name.topic), name.partition)) else { return 0 };
        let history = history.newest(PARTITION_SAMPLES);
        let stood_at = |(lag, end): &(u64, i64)| i64::try_from(*lag).ok().filter(|lag| *lag > 0).map(|lag| end - lag);
        let slots = history.iter().rev().take_while(|sample| stood_at(sample) == Some(committed)).count();
        let (before, now) = history.split_at(history.len() - slots);
        let has_grown = slots > 1 && now[0].1 < now[slots - 1].1;
        let stands = before.chunk_by(|one, next| stood_at(one).is_some() && stood_at(one) == stood_at(next));
        let is_usual = stands.map(<[_]>::len).max().is_some_and(|longest| slots * 2 <= longest * 3);
        if has_grown && !is_usual { (slots as u64 - 1) * PARTITION_SAMPLE_MS } else { 0 }
    }

    /// The rate of its commits in a topic, in records a second, over several commits.
    fn commits_per_s(&self, topic: &Arc<str>) -> Option<u64> {
        let of_topic = self.histories.range((Arc::clone(topic), 0)..).take_while(|((name, _), _)| name == topic);
        let rates = of_topic.filter_map(|(_, history)| {
            let lately = history.newest(COMMITS_SAMPLES);
            let (first, last) = (lately.first()?, lately.last()?);
            let committed = |(lag, end): &(u64, i64)| end - i64::try_from(*lag).unwrap_or(0);
            let passed_ms = (lately.len() as u64 - 1) * PARTITION_SAMPLE_MS;
            let records = u64::try_from(committed(last) - committed(first)).unwrap_or(0);
            (lately.len() == COMMITS_SAMPLES).then(|| records * 1_000 / passed_ms)
        });
        rates.reduce(|one, other| one + other)
    }

    fn lags_of(&self, name: &PartitionName, samples: usize) -> Vec<u64> {
        let Some(history) = self.histories.get(&(Arc::clone(&name.topic), name.partition)) else { return Vec::new() };
        let most = |samples: &[(u64, i64)]| samples.iter().copied().max_by_key(|(lag, _)| *lag).unwrap_or((0, 0));
        let window_ms = PARTITION_SAMPLE_MS * PARTITION_SAMPLES as u64;
        history.columns(window_ms, samples.max(1), most).into_iter().map(|(lag, _)| lag).collect()
    }

    fn remember(&mut self, rebalance: GroupRebalance) {
        let is_same = |known: &GroupRebalance| {
            (known.at_ms, known.generation, &known.cause) == (rebalance.at_ms, rebalance.generation, &rebalance.cause)
        };
        if !self.rebalances.iter().any(is_same) {
            let rebalances = Arc::make_mut(&mut self.rebalances);
            rebalances.push(rebalance);
            rebalances.order_by_key(|rebalance| rebalance.at_ms);
            let beyond = rebalances.len().saturating_sub(REBALANCES_MAX);
            rebalances.drain(..beyond);
        }
    }

    fn state_now(&self, ends: &dyn Ends) -> GroupState {
        if ends.coordinator(self.told.partition).is_none() { GroupState::NoCoordinator } else { self.state }
    }

    fn row(&self, name: &Arc<str>, samples: usize, ends: &dyn Ends) -> GroupRow {
        let most = |samples: &[u64]| samples.iter().copied().max().unwrap_or(0);
        let window_ms = SAMPLE_MS * SAMPLES as u64;
        GroupRow {
            name: Arc::clone(name),
            state: self.state_now(ends),
            members: Some(self.told.members.len()),
            lag: self.lag,
            is_lag_awaited: false,
            is_stuck: self.is_stuck && self.state_now(ends) == GroupState::Stable,
            lag_history: self.lag_history.columns(window_ms, samples.max(1), most),
        }
    }

    fn detail(&self, samples: usize, ends: &dyn Ends) -> GroupDetail {
        let mut members: Vec<GroupMember> = self.told.members.iter().map(member).collect();
        members.order_by(|left, right| (&left.client, &left.id).cmp(&(&right.client, &right.id)));
        let committed = self.told.offsets.iter().flat_map(|(topic, partitions)| {
            partitions.keys().map(|partition| PartitionName { topic: Arc::clone(topic), partition: *partition })
        });
        let read = members.iter().flat_map(|member| member.owns.iter().chain(&member.awaits).cloned());
        let names: SortedSet<PartitionName> = committed.chain(read).collect();
        let partition = |name: PartitionName| {
            let offsets = self.told.offsets.get(&name.topic);
            let committed = offsets.and_then(|offsets| offsets.get(&name.partition)).map(|committed| committed.offset);
            let end = ends.high_watermark(&name.topic, name.partition);
            GroupPartition {
                owner: members.iter().position(|member| member.owns.contains(&name)),
                follower: None,
                behind_ms: committed.zip(end).and_then(|(committed, end)| self.behind_ms(&name, committed, end)),
                stands_ms: committed.map_or(0, |committed| self.stands_ms(&name, committed)),
                lag_history: self.lags_of(&name, samples),
                committed,
                end,
                name,
            }
        };
        // Kafka's eager assignors revoke all partitions first (KIP-429).
        let is_eager = self.told.protocol.as_deref().is_none_or(|protocol| !protocol.contains("cooperative"));
        GroupDetail {
            name: Arc::clone(&self.told.group),
            state: self.state_now(ends),
            since_ms: self.since_ms,
            stable_until_ms: self.stable_until_ms,
            state_ends_ms: self.told.state_ends_at.map(Instant::as_millis),
            reads_on: self.told.consumer.is_some() || !is_eager,
            is_consumer_protocol: self.told.consumer.is_some(),
            is_streams: self.told.protocol_type.as_deref() == Some(STREAMS) && self.told.consumer.is_some(),
            other_kind: self
                .told
                .protocol_type
                .clone()
                .filter(|kind| OTHER_KINDS.contains(&&**kind) && self.told.consumer.is_none()),
            assignor: self.told.protocol.clone(),
            generation: self.told.generation,
            target_epoch: self.told.consumer.as_ref().map(|consumer| consumer.target_epoch),
            coordinator: self.coordinator,
            coordinator_before: self.coordinator_before,
            partitions: names.into_iter().map(partition).collect(),
            members,
            rebalances: self.rebalances.iter().rev().cloned().collect(),
            // They come from the partitions' leaders.
            shared: Vec::new(),
        }
    }
}

/// The member that reads each partition.
fn owners_of(told: &GroupSnapshot) -> SortedMap<NamedPartition, Arc<str>> {
    let owned = told.members.iter().flat_map(|member| member.owns.iter().map(move |name| (name, &member.member)));
    owned.map(|((topic, number), member)| ((Arc::from(topic.as_str()), *number), Arc::clone(member))).collect()
}

fn member(told: &MemberSnapshot) -> GroupMember {
    let names = |partitions: &[(String, i32)]| -> Vec<PartitionName> {
        let mut names: Vec<_> = partitions.iter().map(|(topic, number)| PartitionName::new(topic, *number)).collect();
        names.order();
        names
    };
    let owns = names(&told.owns);
    let target = told.progress.as_ref().map(|progress| names(&progress.target)).unwrap_or_default();
    GroupMember {
        id: Arc::clone(&told.member),
        client: Arc::clone(&told.client_id),
        instance: told.instance.clone(),
        seen_ms: told.expires_at.map(|at| at.as_millis().saturating_sub(told.session_timeout_ms)),
        session_timeout_ms: told.session_timeout_ms,
        host: Arc::clone(&told.host),
        subscribes: told.subscribes.clone(),
        rebalance_timeout_ms: told.rebalance_timeout_ms,
        epoch: told.progress.as_ref().map(|progress| progress.epoch),
        gives_back: told.progress.as_ref().map(|progress| names(&progress.gives_back)).unwrap_or_default(),
        awaits: target.into_iter().filter(|name| !owns.contains(name)).collect(),
        owns,
        measured: Measured::default(),
        throttle_ms: 0,
        tasks: told.tasks.clone(),
    }
}

#[cfg(test)]
mod tests;
