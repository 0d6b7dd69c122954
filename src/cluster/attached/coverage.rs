//! Reports to the observer which of its values are awaited, old or refused.
//!
//! Not here: what follows from that for views, reports and conditions (`observation/coverage`).

use super::observer_state::STALE_MS;
use super::poller::ClusterPoller;
use super::remote_state::AttachedClusterGroup;
use kafkarium_engine::controller::image::MetadataImage;
use kafkarium_observer::observation::{Freshness, GroupCoverage, Observer, OldOffsets};
use kafkarium_protocol::ids::PartitionId;
use std::collections::BTreeSet;
use std::sync::Arc;

/// Reports the groups, the settings and the refusals in the responses so far.
pub(super) fn report_responses(poller: &ClusterPoller, observer: &mut Observer, now_ms: u64) {
    let groups = poller.remote.groups.values().flatten();
    let groups = groups.map(|(name, one)| (Arc::clone(name), group_coverage(poller, one, now_ms)));
    observer.set_group_coverage(groups.collect());

    observer.set_topic_settings(&poller.remote.settings);
    observer.set_refused_data(poller.missing_data());
}

fn group_coverage(
    poller: &ClusterPoller,
    group: &AttachedClusterGroup,
    now_ms: u64,
) -> GroupCoverage {
    let members = match group.described_ms {
        None => Freshness::Awaited,
        Some(described_ms) if described_ms + STALE_MS < now_ms => Freshness::Old,
        Some(_) => Freshness::Current,
    };
    let offsets = match group.offsets_ms {
        Some(_) => Freshness::Current,
        None if poller.can_fetch_offsets(group.kind) => Freshness::Awaited,
        None => Freshness::Refused,
    };
    GroupCoverage { members, offsets }
}

/// Follows the partitions whose offsets are requested, to find those that have become old.
#[derive(Default)]
pub(super) struct OldOffsetTracker {
    /// The partitions whose offsets are requested, in order.
    polled: Vec<PartitionId>,
    /// Those that were, until their offsets have been returned again. The observer shares the set.
    unpolled: Arc<BTreeSet<PartitionId>>,
}

impl OldOffsetTracker {
    /// Notes the partitions that are requested now, in order. `has_responses`: all of them have
    /// been answered.
    pub(super) fn set_polled(
        &mut self,
        polled: &[PartitionId],
        has_responses: bool,
        image: &MetadataImage,
    ) {
        let is_polled = |id: &PartitionId| polled.binary_search(id).is_ok();
        if self.polled != polled {
            let before = std::mem::replace(&mut self.polled, polled.to_vec());
            let unpolled = Arc::make_mut(&mut self.unpolled);
            unpolled.retain(|id| image.partition(*id).is_some());
            unpolled.extend(before.into_iter().filter(|id| !is_polled(id)));
        }

        if has_responses && polled.iter().any(|id| self.unpolled.contains(id)) {
            Arc::make_mut(&mut self.unpolled).retain(|id| !is_polled(id));
        }
    }

    /// The old offsets: of the partitions that are not requested, and those that a broker no longer
    /// returns. Only the high watermarks of the partitions `in_view` are checked.
    pub(super) fn old_offsets(
        &self,
        poller: &ClusterPoller,
        in_view: &[PartitionId],
        now_ms: u64,
    ) -> OldOffsets {
        let remote = &poller.remote;
        let high_watermarks = poller.with_old_high_watermark(in_view, now_ms);

        let of_leaders = high_watermarks
            .iter()
            .filter_map(|id| Some((*id, remote.leader_without_log_end(*id)?)));
        let log_ends = remote.outdated_log_ends.iter().copied().chain(of_leaders);
        let log_ends =
            log_ends.filter(|(_, broker)| poller.responding.contains_key(broker)).collect();
        OldOffsets { unpolled: Arc::clone(&self.unpolled), high_watermarks, log_ends }
    }
}
