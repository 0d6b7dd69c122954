//! The worst groups: those on the first screen, each with the trend of its lag, the order of all,
//! and the worst of each topic.
//!
//! Invariant: groups with the same trend are sorted by lag. Those that keep up are sorted by name,
//! so their rows do not move with each commit. A large lag that lasts comes before them.

use super::{
    COMMIT_DELAY_MS, ObservedGroup, ObservedGroupLookups, ObservedGroups, SAMPLE_MS, SAMPLES,
};
use crate::pipelines::PipelineConsumerGroup;
use kafkarium_view::{
    FIRST_COMMIT_TIMEOUT_MS, GroupLagTrend, GroupSort, GroupState, GroupSummaries, GroupSummary,
    GroupSummaryOrder, GroupSummarySort, GroupsViewParameters, Measured, MemberSummary,
};
use std::cmp::{Ordering, Reverse};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// A group without members and commits is idle after this time, in milliseconds.
const IDLE_MS: u64 = 600_000;
/// A lag of this many records moves a row up even without a finding, if commits do not end it.
const LARGE_LAG: u64 = 1_000;

/// The sections of the list, from its top.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum SummarySection {
    /// Its consumers run, and do not keep up.
    Problem,
    LargeLag,
    Ordinary,
    /// It has no consumer.
    Ended,
}

/// The position of a group's row. The fields are compared in this order.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct SummaryRank {
    section: SummarySection,
    trend: GroupLagTrend,
    lag: Reverse<u64>,
    index_by_name: usize,
}

/// The value of a group in the column that the user sorts by, and its position among equal ones.
struct SummarySortKey {
    value: Option<u64>,
    rank: SummaryRank,
}

impl SummarySortKey {
    fn compare(&self, other: &SummarySortKey, order: GroupSummaryOrder) -> Ordering {
        let worst_first = self.rank.cmp(&other.rank);
        let ascending = match order.sort {
            GroupSummarySort::WorstFirst => worst_first,
            _ => self.value.cmp(&other.value),
        };
        let requested = if order.is_descending { ascending.reverse() } else { ascending };
        requested.then(worst_first)
    }
}

impl ObservedGroups {
    /// The first `count` groups of an order.
    pub(crate) fn summaries(
        &self,
        count: usize,
        order: GroupSummaryOrder,
        now_ms: u64,
        context: &dyn ObservedGroupLookups,
    ) -> GroupSummaries {
        let mut ranked = Vec::with_capacity(self.known.len());
        for (index, known) in self.known.values().enumerate() {
            let value = match order.sort {
                GroupSummarySort::WorstFirst => None,
                GroupSummarySort::Name => Some(index as u64),
                GroupSummarySort::Members => Some(known.snapshot.members.len() as u64),
                GroupSummarySort::Lag => known.summary(now_ms, context).waiting().value(),
                GroupSummarySort::Age => known.oldest_record_age(now_ms).value(),
            };
            ranked.push((SummarySortKey { value, rank: known.summary_rank(index, now_ms) }, known));
        }

        // Only the rows in view are sorted.
        if count < ranked.len() {
            ranked.select_nth_unstable_by(count, |(one, _), (other, _)| one.compare(other, order));
            ranked.truncate(count);
        }
        ranked.sort_by(|(one, _), (other, _)| one.compare(other, order));

        let rows = ranked.iter().map(|(_, known)| known.summary(now_ms, context));
        GroupSummaries { rows: rows.collect(), total: self.known.len() }
    }

    /// The lag that the row of each group shows, if it is current. `is_polled`: a group's offsets
    /// are unknown until they are requested.
    pub(crate) fn current_lags(
        &self,
        now_ms: u64,
        is_polled: bool,
        context: &dyn ObservedGroupLookups,
    ) -> Vec<(Arc<str>, u64)> {
        let mut lags = Vec::new();
        for (name, known) in &self.known {
            if known.has_stale_offsets(now_ms) || (is_polled && known.measured_ms.is_none()) {
                continue;
            }
            if let Measured::Current(lag) | Measured::AtLeast(lag @ 1..) =
                known.summary(now_ms, context).waiting()
            {
                lags.push((Arc::clone(name), lag));
            }
        }
        lags
    }

    /// All groups with their members and topics.
    pub(crate) fn pipeline_groups_without_lag(&self) -> Vec<PipelineConsumerGroup> {
        self.known.values().map(|one| PipelineConsumerGroup::without_lag(&one.snapshot)).collect()
    }

    /// The members of a group.
    pub(crate) fn member_summaries(&self, group: &Arc<str>) -> impl Iterator<Item = MemberSummary> {
        let members = self.known.get(group).into_iter().flat_map(|known| &known.snapshot.members);
        members.map(|member| MemberSummary {
            client_id: Arc::clone(&member.client_id),
            group: Arc::clone(group),
            partitions: member.owns.len(),
        })
    }

    /// All groups in the order of a request.
    pub(super) fn in_order(
        &self,
        request: &GroupsViewParameters,
        now_ms: u64,
    ) -> Vec<(&Arc<str>, &Arc<ObservedGroup>)> {
        let mut groups = Vec::from_iter(&self.known);
        if let Some(ranks) = &request.ranks {
            // Both maps are sorted by name, so one pass finds all ranks. New groups come last.
            let mut ranks = ranks.iter().peekable();
            let mut ranked = Vec::with_capacity(groups.len());
            for (name, known) in groups {
                while ranks
                    .next_if(|(earlier, _)| !Arc::ptr_eq(earlier, name) && *earlier < name)
                    .is_some()
                {}
                let rank =
                    ranks.next_if(|(same, _)| *same == name).map_or(usize::MAX, |(_, rank)| *rank);
                ranked.push((rank, (name, known)));
            }
            ranked.sort_by_key(|(rank, _)| *rank);
            return ranked.into_iter().map(|(_, group)| group).collect();
        }

        match request.sort {
            GroupSort::Name => {}
            GroupSort::WorstFirst => groups.sort_by_cached_key(|(_, known)| {
                (known.summary_rank(0, now_ms), Reverse(known.lag))
            }),
            GroupSort::Lag => groups.sort_by_key(|(_, known)| Reverse(known.lag)),
            GroupSort::Members => {
                groups.sort_by_key(|(_, known)| Reverse(known.snapshot.members.len()))
            }
        }
        if request.is_reversed {
            groups.reverse();
        }
        groups
    }

    /// For each of these topics the largest lag that a group has in it, by the last samples.
    pub(crate) fn worst_lags<'t>(
        &self,
        topics: impl Iterator<Item = &'t Arc<str>>,
        now_ms: u64,
    ) -> BTreeMap<Arc<str>, Measured> {
        let mut worst: BTreeMap<_, _> =
            topics.map(|topic| (Arc::clone(topic), Measured::Unknown)).collect();
        for known in self.known.values() {
            for topic in known.snapshot.offsets.keys() {
                let Some(worst) = worst.get_mut(topic) else { continue };
                let histories =
                    known.histories.range((Arc::clone(topic), 0)..=(Arc::clone(topic), i32::MAX));
                let lags = histories.filter_map(|(_, history)| history.newest_samples(1).pop());

                let Some(records) = lags.map(|sample| sample.lag).reduce(u64::saturating_add)
                else {
                    continue;
                };
                if Some(records) <= worst.value() {
                    continue;
                }

                *worst = if known.has_stale_offsets(now_ms) {
                    known.as_old(Some(records), now_ms)
                } else if known.had_last_known_end || known.uncommitted_topics.contains(topic) {
                    Measured::AtLeast(records)
                } else {
                    Measured::Current(records)
                };
            }
        }
        worst
    }
}

impl ObservedGroup {
    /// Its row on the first screen.
    fn summary(&self, now_ms: u64, context: &dyn ObservedGroupLookups) -> GroupSummary {
        GroupSummary {
            row: self.row(&self.snapshot.group, 0, context),
            topics: self.topics(),
            age_ms: self.oldest_record_age(now_ms),
            trend: self.trend(now_ms),
            cause: None,
            waiting_records: (!self.commits.is_empty()
                && self.current_state(context) != GroupState::NoCoordinator)
                .then(|| self.waiting_records()),
        }
    }

    fn summary_rank(&self, index_by_name: usize, now_ms: u64) -> SummaryRank {
        let trend = self.trend(now_ms);
        // Groups without a problem keep their order, whichever state of a commit they are in.
        let is_without_problem = (GroupLagTrend::KeepsUp..=GroupLagTrend::Unknown).contains(&trend);

        let has_ended = self.has_no_consumer(now_ms);
        let is_harmless = matches!(trend, GroupLagTrend::KeepsUp | GroupLagTrend::Idle);

        let section = if !has_ended && trend < GroupLagTrend::Behind {
            SummarySection::Problem
        } else if !is_harmless && self.has_large_lag() {
            SummarySection::LargeLag
        } else if has_ended {
            SummarySection::Ended
        } else {
            SummarySection::Ordinary
        };
        let lag = self.lag.unwrap_or(0);
        let (trend, lag) = match section {
            SummarySection::LargeLag => (trend.min(GroupLagTrend::NoMember), lag),
            _ if is_without_problem => (GroupLagTrend::KeepsUp, 0),
            _ => (trend, lag),
        };
        SummaryRank { section, trend, lag: Reverse(lag), index_by_name }
    }

    /// Whether its lag has been large for longer than its commit interval explains.
    fn has_large_lag(&self) -> bool {
        let count = ((self.usual_delay_ms() / SAMPLE_MS) as usize).min(SAMPLES);
        let recent = self.lag_history.newest_samples(count);
        recent.len() == count && recent.iter().all(|lag| *lag >= LARGE_LAG)
    }

    /// Whether no consumer has used the group for long. The age of its lag shows that for the time
    /// before it was observed.
    pub(super) fn is_idle(&self, now_ms: u64) -> bool {
        self.state == GroupState::Empty
            && match self.active_ms {
                Some(active_ms) => now_ms >= active_ms + IDLE_MS,
                None => now_ms >= self.since_ms + IDLE_MS || self.behind_ms >= Some(IDLE_MS),
            }
    }

    /// Its lag without the topics that its members have left.
    fn subscribed_lag(&self) -> Option<u64> {
        self.lag.and(self.lag_history.newest_samples(1).pop())
    }

    /// How the group's lag develops: the first description that applies.
    fn trend(&self, now_ms: u64) -> GroupLagTrend {
        let has_no_consumer = self.has_no_consumer(now_ms);

        match self.subscribed_lag() {
            _ if self.is_idle(now_ms) => GroupLagTrend::Idle,
            _ if self.deleted_unread > 0 => GroupLagTrend::RecordsDeleted,
            _ if self.is_lag_growing => GroupLagTrend::Grows,
            _ if self.is_stuck => GroupLagTrend::Stuck,
            _ if self.starts_over => GroupLagTrend::StartsOver,
            Some(0) if has_no_consumer && !self.unassigned.is_empty() => GroupLagTrend::NoMember,
            None | Some(0) if has_no_consumer => GroupLagTrend::Idle,
            _ if has_no_consumer => GroupLagTrend::NoMember,
            None if !self.commits.is_empty() => GroupLagTrend::NoCommitYet,
            None => GroupLagTrend::Unknown,
            // On an attached cluster, the member may have begun at the end of a quiet partition.
            Some(0) if !self.uncommitted_topics.is_empty() && self.measured_ms.is_none() => {
                GroupLagTrend::AwaitsCommit
            }
            Some(0) => GroupLagTrend::KeepsUp,
            Some(_) => self.trend_with_lag(),
        }
    }

    /// The trend of a group that consumes and has a lag, by the time that it is behind.
    fn trend_with_lag(&self) -> GroupLagTrend {
        let Some(behind_ms) = self.behind_ms else { return GroupLagTrend::Unknown };
        if behind_ms <= self.usual_delay_ms() {
            return GroupLagTrend::KeepsUp;
        }
        if behind_ms < FIRST_COMMIT_TIMEOUT_MS && self.commit_interval_ms.is_none() {
            return GroupLagTrend::AwaitsCommit;
        }

        let recent = self.lag_history.newest_samples((COMMIT_DELAY_MS / SAMPLE_MS) as usize);
        match recent[..] {
            [earlier, .., now] if now < earlier => GroupLagTrend::CatchesUp,
            _ => GroupLagTrend::Behind,
        }
    }

    /// The topics that it has committed offsets for, or that its members read.
    fn topics(&self) -> Vec<Arc<str>> {
        let topics: BTreeSet<&Arc<str>> = if self.snapshot.offsets.is_empty() {
            self.owners.keys().chain(self.histories.keys()).map(|(topic, _)| topic).collect()
        } else {
            self.snapshot.offsets.keys().collect()
        };
        topics.into_iter().filter(|topic| self.is_subscribed_to(topic)).cloned().collect()
    }
}
