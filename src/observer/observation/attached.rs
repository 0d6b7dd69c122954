//! Observes an attached cluster through client requests. Its brokers report no events, so an event is the difference
//! between two responses and has a range of time. Bytes, votes and sessions are unknown, and rules of replication are
//! not checked, because the responses are from different moments.
//!
//! Not here: the requests (`cluster/attached`).

use super::broker::ObservedBroker;
use super::coordinators::format_member_count;
use super::event_ring::ClusterEvent;
use super::{ATTENTION_MAX, ObservedClusterInfo, Observer};
use kafkarium_engine::controller::image::MetadataImage;
use kafkarium_engine::observe::CausalEventId;
use kafkarium_protocol::ids::{BrokerId, PartitionId};
use kafkarium_view::format_time_range;
use kafkarium_view::{BrokerState, PartitionName, StaleLag, ViewRequest};
use std::sync::Arc;

/// Up to this many partitions of users' topics, all are requested, in view or not.
const POLL_ALL_MAX: usize = 300;

/// The lag of a group in an attached cluster.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum AttachedGroupLag {
    /// No committed offset is known.
    None,
    /// A broker has still to report the end of a partition.
    Pending,
    Records(u64),
}

impl Observer {
    /// An observer of an attached cluster.
    pub fn for_attached(setup: ObservedClusterInfo) -> Observer {
        // Nothing is in view before the console requests a view.
        let last_request = ViewRequest { row_count: 0, ..ViewRequest::default() };
        // Whether there is a controller is not known before a broker reports it.
        Observer { is_attached: true, no_controller_since_ms: None, last_request, ..Observer::new(setup) }
    }

    /// Later events happened after this time, in milliseconds; `None`: at their own time.
    pub fn set_earliest_event_time(&mut self, since_ms: Option<u64>) {
        self.events.since_ms = since_ms;
    }

    /// Sets whether the cluster is known to have no client quota.
    pub fn set_without_quotas(&mut self, is_without_quotas: bool) {
        self.is_without_quotas = is_without_quotas;
    }

    /// Sets the brokers whose last connection was refused.
    pub fn set_refusing_brokers(&mut self, brokers: Vec<BrokerId>) {
        self.refusing_brokers = brokers;
    }

    /// Sets how often high watermarks are requested.
    pub fn set_offsets_period_ms(&mut self, period_ms: u64) {
        self.partitions.poll_period_ms = period_ms;
    }

    /// Adopts the newest metadata, from any broker.
    pub fn set_metadata_image(&mut self, image: Arc<MetadataImage>) {
        self.replace_image(&image);
        self.refresh_brokers();
    }

    /// A new id for an event of a broker that was derived from two responses.
    pub fn allocate_event_id(&mut self, broker: BrokerId) -> CausalEventId {
        CausalEventId { broker, ..self.events.allocate_host_event_id() }
    }

    /// Adds a controller that is not a broker: it is only part of the quorum.
    pub fn add_controller_only_node(&mut self, id: BrokerId, rack: Option<String>) {
        let at_ms = self.time.at_ms;
        let node = self.brokers.entry(id).or_insert_with(|| ObservedBroker::new(id, 0, at_ms));
        node.is_controller_only = true;
        node.rack = rack;
        self.apply_liveness_to_partitions();
    }

    /// All known nodes, and whether each is only a controller.
    pub fn nodes(&self) -> impl Iterator<Item = (BrokerId, bool)> {
        self.brokers.values().map(|broker| (broker.id, broker.is_controller_only))
    }

    /// Sets a broker's port for clients. A node that looked like a controller while it was down may be a broker too.
    pub fn set_broker_port(&mut self, id: BrokerId, port: u16) {
        if let Some(broker) = self.brokers.get_mut(&id) {
            broker.port = port;
            broker.is_controller_only = false;
        }
    }

    /// The names of at most `limit` groups.
    pub fn group_names(&self, limit: usize) -> Vec<Arc<str>> {
        self.groups.names(limit)
    }

    /// Whether any group has a lag.
    pub fn any_group_has_lag(&self) -> bool {
        self.groups.has_lag()
    }

    /// Every partition, in order.
    pub fn partition_ids(&self) -> Vec<PartitionId> {
        self.partitions.ids()
    }

    /// The present users of a topic, a line each: groups that read it, and whether it is written to.
    pub fn describe_topic_usage(&self, topic: &str) -> Vec<String> {
        let groups = self
            .groups
            .groups_reading_topic(topic, &self.group_data_source())
            .into_iter()
            .map(|(name, count, behind)| format!("{name} reads it: {}, lag {behind}", format_member_count(count)));
        let written = self.partitions.iter().filter(|partition| *partition.name.topic == *topic);
        let rate: u64 = written.map(|partition| partition.counted.records_per_s).sum();
        let writes = (rate > 0).then(|| format!("a producer writes to it: {rate} records a second"));
        groups.chain(writes).collect()
    }

    /// How many brokers are running and unfenced.
    pub(super) fn serving_broker_count(&self) -> usize {
        let serves = |broker: &&ObservedBroker| broker.state == BrokerState::Running && !broker.is_controller_only;
        self.brokers.values().filter(serves).count()
    }

    /// Whether the time of a fencing can be predicted. An attached cluster does not report when heartbeats arrived.
    pub(super) fn can_predict_fencing(&self) -> bool {
        self.controller.is_some() && !self.is_attached
    }

    /// The partitions whose offsets to request now: all partitions of users if they are few, else those in view and the worst.
    pub fn partitions_to_poll(&self) -> Vec<PartitionId> {
        let request = &self.last_request;
        let named = [
            request.selected.as_ref(),
            request.partition.as_ref(),
            request.partition_detail.as_ref().map(|detail_partition| &detail_partition.partition),
        ];
        let find = |name: &PartitionName| self.partitions.by_name(&name.topic, name.partition).map(|found| found.id);
        let detail =
            request.groups.as_ref().and_then(|request| self.groups.view(request, &self.group_data_source()).detail);
        let read = detail.iter().flat_map(|group| &group.partitions).filter_map(|one| find(&one.name));
        let own = || self.partitions.iter().filter(|partition| !partition.name.is_internal());
        let is_small = own().take(POLL_ALL_MAX + 1).count() <= POLL_ALL_MAX;
        let small = own().take(if is_small { POLL_ALL_MAX } else { 0 }).map(|partition| partition.id);
        let window = self.partitions.ids_in_window(request);
        let worst = self.partitions.unhealthy().take(ATTENTION_MAX);
        let scene = request.scene.as_ref().and_then(|name| self.scene_topic_view(name));
        let of_scene = scene.iter().flat_map(|scene| &scene.partitions).map(|(partition, _)| &partition.name);
        let named = named.into_iter().flatten().chain(of_scene).filter_map(find);
        let mut ids: Vec<PartitionId> = small.chain(window).chain(worst).chain(named).chain(read).collect();
        ids.sort();
        ids.dedup();
        ids
    }

    /// The partitions with committed offsets of these groups: their lag depends on the ends of these.
    pub fn partitions_read_by(&self, groups: &[Arc<str>]) -> Vec<PartitionId> {
        let mut ids = Vec::new();
        for (topic, partitions) in groups.iter().filter_map(|group| self.groups.committed_offsets(group)).flatten() {
            let Some(id) = self.image.topic_ids.get(&**topic) else { continue };
            ids.extend(partitions.keys().map(|number| PartitionId::new(*id, *number)));
        }
        ids.sort();
        ids.dedup();
        ids
    }

    /// The last known lag of a group, if it is too old to describe the present.
    pub fn stale_group_lag(&self, group: &str) -> Option<StaleLag> {
        self.groups.stale_lag(group, self.time.at_ms)
    }

    /// The lag of a group. It is only known if its offsets are recent, and the end of every partition is known.
    pub fn group_lag(&self, group: &str) -> AttachedGroupLag {
        let is_unreported = |(topic, number): (&Arc<str>, &i32)| {
            let partition = self.partitions.by_name(topic, *number);
            partition.is_some_and(|one| one.high_watermark.is_none() && one.reachable_leader(&self.liveness).is_some())
        };
        if self.groups.has_stale_offsets(group, self.time.at_ms) {
            return AttachedGroupLag::Pending;
        }
        let committed = self.groups.committed_offsets(group).into_iter().flatten();
        let mut keys = committed.flat_map(|(topic, all)| all.keys().map(move |number| (topic, number)));
        match keys.any(is_unreported) {
            true => AttachedGroupLag::Pending,
            false => {
                let end = |topic: &str, partition| self.partitions.by_name(topic, partition)?.high_watermark;
                let stats = self.groups.predicate_stats(group, &self.group_data_source(), end);
                let lag = stats.and_then(|stats| u64::try_from(stats.lag?).ok());
                lag.map_or(AttachedGroupLag::None, AttachedGroupLag::Records)
            }
        }
    }

    /// ` (between 12:04:31 and :34)`; empty if the exact time is known.
    pub(super) fn format_event_time_range(&self, event: &ClusterEvent) -> String {
        let Some(since_ms) = event.since_ms else { return String::new() };
        let second = |at_ms| self.to_wall_ms(at_ms).div_euclid(1_000) + i64::from(self.setup.utc_offset_s);
        format!(" ({})", format_time_range(second(since_ms), second(event.at_ms)))
    }
}

/// A negative partition number of `__consumer_offsets`, for everything that a broker coordinates. An attached cluster reports the coordinator, but
/// not always its partition: services hide that topic.
pub fn coordinator_pseudo_partition(broker: BrokerId) -> i32 {
    -1 - broker.0
}

/// The broker of such a number.
pub(super) fn pseudo_partition_broker(partition: i32) -> Option<BrokerId> {
    (partition < 0).then_some(BrokerId(-1 - partition))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_time_range_is_formatted_as_briefly_as_is_clear() {
        let noon = 12 * 3_600 + 4 * 60;
        assert_eq!(format_time_range(noon + 31, noon + 34), "between 12:04:31 and :34");
        assert_eq!(format_time_range(noon + 59, noon + 62), "between 12:04:59 and 12:05:02");
        assert_eq!(format_time_range(noon + 31, noon + 31), "at 12:04:31");
        assert_eq!(format_time_range(86_399, 86_401), "between 23:59:59 and 00:00:01");
    }
}
