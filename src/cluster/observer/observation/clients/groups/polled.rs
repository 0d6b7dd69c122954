//! The members, the offsets and the lag of a group, as far as the host knows them now. An attached
//! host requests each on its own, and only for some groups.
//!
//! Invariant: every view, report and condition takes these three values from here.

use super::{ObservedGroup, ObservedGroupLookups, ObservedGroups, each_committed_offset};
use crate::observation::coverage::{Coverage, Freshness};
use kafkarium_base::groups::lag;
use kafkarium_view::{GroupState, Measured};

impl ObservedGroups {
    /// The number of a group's members.
    pub(crate) fn member_count(&self, name: &str, context: &dyn ObservedGroupLookups) -> Measured {
        self.known.get(name).map_or(Measured::Unknown, |known| known.member_count(context))
    }

    /// The lag of a group in records.
    pub(crate) fn lag(&self, name: &str, context: &dyn ObservedGroupLookups) -> Measured {
        self.known.get(name).map_or(Measured::Unknown, |known| known.measured_lag(context))
    }

    /// How many groups show a lag that was true once.
    pub(crate) fn count_old_lags(&self, now_ms: u64) -> usize {
        let stale = self.known.values().filter(|known| known.has_stale_offsets(now_ms));
        stale
            .filter(|known| matches!(known.as_old(known.lag, now_ms), Measured::Old { .. }))
            .count()
    }
}

impl ObservedGroup {
    fn has_coordinator(&self, context: &dyn ObservedGroupLookups) -> bool {
        self.current_state(context) != GroupState::NoCoordinator
    }

    /// The number of its members. Without a coordinator the last known one stays, beside that mark.
    pub(super) fn member_count(&self, context: &dyn ObservedGroupLookups) -> Measured {
        let count = Measured::Current(self.snapshot.members.len() as u64);
        let Some(coverage) = context.coverage() else { return count };

        let has_coordinator = self.has_coordinator(context);
        match coverage.group(&self.snapshot.group).members {
            Freshness::Current => count,
            Freshness::Old if !has_coordinator => count,
            Freshness::Old | Freshness::Awaited => coverage.missing_group_value(has_coordinator),
            Freshness::Refused => Measured::Unknown,
        }
    }

    /// Whether its committed offsets count. Without a coordinator old ones stay too.
    pub(super) fn has_usable_offsets(&self, context: &dyn ObservedGroupLookups) -> bool {
        !self.has_stale_offsets(context.now_ms()) || !self.has_coordinator(context)
    }

    /// Its committed offset in a partition, if it has one that counts.
    pub(super) fn committed_offset(
        &self,
        topic: &str,
        partition: i32,
        context: &dyn ObservedGroupLookups,
    ) -> Option<i64> {
        let offset = self.snapshot.offsets.get(topic)?.get(&partition)?.offset;
        self.has_usable_offsets(context).then_some(offset)
    }

    /// Its lag in records.
    pub(super) fn measured_lag(&self, context: &dyn ObservedGroupLookups) -> Measured {
        let Some(coverage) = context.coverage() else { return self.current_lag(context) };
        match self.polled_lag(coverage, context) {
            Measured::Awaited => coverage.missing_group_value(self.has_coordinator(context)),
            lag => lag,
        }
    }

    /// Its lag in an attached cluster, which needs recent offsets and the end of every partition.
    fn polled_lag(&self, coverage: &Coverage, context: &dyn ObservedGroupLookups) -> Measured {
        match coverage.group(&self.snapshot.group).offsets {
            Freshness::Awaited => return Measured::Awaited,
            Freshness::Refused => return Measured::Unknown,
            Freshness::Current | Freshness::Old => {}
        }
        if self.has_stale_offsets(context.now_ms()) {
            return self.as_old(self.lag, context.now_ms());
        }

        let committed = || each_committed_offset(&self.snapshot);
        if committed().any(|(topic, number, _)| context.awaits_high_watermark(topic, number)) {
            return Measured::Awaited;
        }

        // The sum is only known if the lag of every partition is.
        let total: Option<u64> = if self.has_coordinator(context) && committed().next().is_some() {
            committed()
                .map(|(topic, number, at)| Some(lag(at, context.high_watermark(topic, number)?)))
                .sum()
        } else {
            None
        };
        match total {
            _ if !self.uncommitted_topics.is_empty() => Measured::AtLeast(total.unwrap_or(0)),
            Some(total) if self.has_last_known_end(context) => Measured::AtLeast(total),
            total => total.into(),
        }
    }
}
