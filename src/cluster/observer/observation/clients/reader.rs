//! Reads groups together with the partitions that they use: their lag, and the readers of a topic.

use super::super::Observer;
use super::coordinator_snapshots::CoordinatorSnapshots;
use super::coordinators::{GroupObservationInputs, format_member_count};
use super::shares::{share_partition_lags, share_partitions, sum_share_stats};
use crate::observation::coordinators::ObservedCoordinators;
use crate::observation::coverage::Coverage;
use crate::observation::groups::{ObservedGroups, TopicReader};
use crate::observation::partition::LivenessByBroker;
use crate::observation::partitions::ObservedPartitions;
use crate::pipelines::client_traffic::ObservedClientTraffic;
use kafkarium_base::config::ClusterConfig;
use kafkarium_command::predicate::ShareRecordCounts;
use kafkarium_engine::controller::configs::topic_config;
use kafkarium_engine::controller::image::MetadataImage;
use kafkarium_protocol::ids::PartitionId;
use kafkarium_view::{
    ClusterTime, GroupPartitionView, GroupsScreenData, GroupsViewParameters, Measured,
    PartitionCommittedOffsetsView, PartitionName, Rate, TopicListView, TopicRow, TopicSort,
};
use std::collections::BTreeMap;
use std::sync::Arc;

/// Combines groups and clients with the partitions that they use.
pub(crate) struct ClientReader<'a> {
    pub(super) time: ClusterTime,
    pub(super) is_attached: bool,
    pub(super) liveness: &'a LivenessByBroker,
    pub(super) image: &'a MetadataImage,
    pub(super) partitions: &'a ObservedPartitions,
    pub(super) coverage: &'a Coverage,
    pub(super) coordinators: &'a ObservedCoordinators,
    pub(super) coordinated: &'a CoordinatorSnapshots,
    pub(super) groups: &'a ObservedGroups,
    pub(super) traffic: &'a ObservedClientTraffic,
}

impl<'a> ClientReader<'a> {
    pub(crate) fn new(observer: &'a Observer) -> ClientReader<'a> {
        ClientReader {
            time: observer.timeline.time(),
            is_attached: observer.host.is_attached(),
            liveness: observer.brokers.liveness(),
            image: observer.metadata.image(),
            partitions: &observer.partitions,
            coverage: &observer.coverage,
            coordinators: &observer.coordinators,
            coordinated: observer.coordinators.snapshots(),
            groups: observer.coordinators.groups(),
            traffic: observer.clients.traffic(),
        }
    }

    /// What [`ObservedGroups`] needs to know about partitions and coordinators.
    pub(crate) fn group_lookups(&self) -> GroupObservationInputs<'_> {
        self.coordinators.group_lookups(
            self.partitions,
            self.liveness,
            self.coverage,
            self.time.at_ms,
        )
    }

    /// The present users of a topic, a line each: groups that read it, and whether it is written
    /// to.
    pub(crate) fn describe_topic_usage(&self, topic: &str) -> Vec<String> {
        let mut lines = Vec::new();
        for TopicReader { group, members, lag } in
            self.groups.groups_reading_topic(topic, &self.group_lookups())
        {
            let members = match members.current().map(usize::try_from) {
                Some(Ok(count)) => format_member_count(count),
                _ => format!("members {}", members.describe(|count| count.to_string())),
            };
            let lag = match lag {
                Measured::AtLeast(lag) => format!("at least {lag}"),
                lag => lag.describe(|lag| lag.to_string()),
            };
            lines.push(format!("{group} reads it: {members}, lag {lag}"));
        }

        let partitions = self.partitions.iter().filter(|partition| *partition.name.topic == *topic);
        let records_per_s: Rate = partitions.map(|partition| partition.counted.records_per_s).sum();
        if !records_per_s.is_zero() {
            lines.push(format!("a producer writes to it: {records_per_s} records a second"));
        }
        lines
    }

    /// The partitions that these groups have committed offsets for or read: their lag depends on
    /// the ends of these.
    pub(crate) fn partitions_read_by(&self, groups: &[Arc<str>]) -> Vec<PartitionId> {
        let mut ids = Vec::new();
        for (topic, partitions) in
            groups.iter().filter_map(|group| self.groups.committed_offsets(group)).flatten()
        {
            let Some(id) = self.image.topic_ids.get(&**topic) else { continue };
            ids.extend(partitions.keys().map(|number| PartitionId::new(*id, *number)));
        }
        let subscribed = groups.iter().flat_map(|group| self.groups.subscribed_topics(group));
        for topic in subscribed.filter_map(|name| self.image.topic_by_name(name)) {
            ids.extend(topic.partitions.keys().map(|number| PartitionId::new(topic.id, *number)));
        }

        ids.sort();
        ids.dedup();
        ids
    }

    /// Adds the values that depend on single partitions and groups to the topics in view.
    pub(crate) fn complete_topic_list(&self, topics: &mut TopicListView) {
        let names = topics.rows.iter().map(|row| &row.name);
        let lags = self.groups.worst_lags(names, self.time.at_ms);
        for row in &mut topics.rows {
            row.lag = lags.get(&row.name).copied().unwrap_or_default();
            row.records = self.topic_record_count(&row.name, self.coverage);
            row.bytes = self.topic_bytes(row);
        }
        if let Some(detail) = &mut topics.detail {
            detail.row.bytes = self.topic_bytes(&detail.row);
        }

        for (totals, is_internal) in [(&mut topics.own, false), (&mut topics.internal, true)] {
            let summed = self.partitions.iter().filter(|one| one.name.is_internal() == is_internal);
            if !self.coverage.knows_sizes(summed) {
                totals.bytes = None;
            }
        }
    }

    /// The size of a topic, unless its sum leaves out a partition.
    fn topic_bytes(&self, row: &TopicRow) -> Option<u64> {
        let names = self.partitions.names_in_topic(&row.name);
        let summed = names.filter_map(|name| self.partitions.by_name(&name.topic, name.partition));
        if self.coverage.knows_sizes(summed) { row.bytes } else { None }
    }

    /// The known values of all topics for an order; none if the list of topics has them itself.
    pub(crate) fn topic_sort_values(
        &self,
        sort: TopicSort,
        cluster: &ClusterConfig,
    ) -> BTreeMap<Arc<str>, u64> {
        let names = || self.image.topic_ids.keys().map(|name| Arc::<str>::from(name.as_str()));
        let of_each = |value: &dyn Fn(&str) -> Option<u64>| {
            names().filter_map(|name| value(&name).map(|value| (name, value))).collect()
        };

        match sort {
            TopicSort::Records => {
                // The starts of logs are requested only in view, so the order takes the last known
                // offsets of all topics.
                let last_known = Coverage::default();
                of_each(&|name| self.topic_record_count(name, &last_known))
            }
            TopicSort::Lag => {
                let lags = self.groups.worst_lags(Vec::from_iter(names()).iter(), self.time.at_ms);
                of_each(&|name| lags.get(name)?.value())
            }
            TopicSort::Replicas => {
                of_each(&|name| Some(self.partitions.by_name(name, 0)?.state.replicas.len() as u64))
            }
            TopicSort::MinIsr => of_each(&|name| {
                u64::try_from(topic_config(self.image, cluster, name).min_insync_replicas).ok()
            }),
            TopicSort::WorstFirst
            | TopicSort::Name
            | TopicSort::Size
            | TopicSort::Partitions
            | TopicSort::Rate => BTreeMap::new(),
        }
    }

    fn topic_record_count(&self, topic: &str, coverage: &Coverage) -> Option<u64> {
        self.partitions.names_in_topic(topic).map(|name| self.record_count(name, coverage)).sum()
    }

    /// The offsets below the high watermark of a partition. Without a leader, a host knows the log
    /// of the last one.
    fn record_count(&self, name: &PartitionName, coverage: &Coverage) -> Option<u64> {
        let partition = self.partitions.by_name(&name.topic, name.partition)?;
        let last_leader = if coverage.is_polled() { None } else { partition.last_leader };
        let start = coverage.log_start(partition, partition.state.leader.or(last_leader)?)?;
        Some(u64::try_from(coverage.high_watermark(partition)? - start).unwrap_or(0))
    }

    /// A partition with its replicas, and the groups that read it.
    pub(crate) fn partition_with_committed_offsets(
        &self,
        name: &PartitionName,
        lost_offsets: Vec<std::ops::RangeInclusive<i64>>,
    ) -> Option<PartitionCommittedOffsetsView> {
        let row =
            self.partitions.by_name(&name.topic, name.partition)?.row(self.liveness, self.coverage);
        Some(PartitionCommittedOffsetsView {
            row,
            groups: self.groups.committed_offsets_in_partition(name, &self.group_lookups()),
            lost_offsets,
        })
    }

    /// The groups and transactional ids.
    pub(crate) fn groups_view(&self, request: &GroupsViewParameters) -> GroupsScreenData {
        let mut view = self.groups.view(request, &self.group_lookups());
        if let Some(detail) = &mut view.detail {
            for member in &mut detail.members {
                member.measured = self.traffic.client_metrics(&member.client, &member.host);
                member.throttle_ms = self.traffic.max_throttle_ms(&member.client, &member.host);
            }
            self.fill_read_replicas(detail);
        }
        self.fill_share_partitions(&mut view);

        let count = if request.lists_all_transactions { usize::MAX } else { request.row_count };
        let (transactions, transactional_ids) =
            self.coordinated.transaction_rows(self.liveness, count, self.time.wall_ms);
        GroupsScreenData { transactions, transactional_ids, ..view }
    }

    /// Adds the records of share groups to the groups in view.
    fn fill_share_partitions(&self, view: &mut GroupsScreenData) {
        let Some(detail) = view.detail.as_mut().filter(|detail| detail.is_share_group()) else {
            return;
        };
        detail.shared =
            share_partitions(self.coordinated, self.partitions, self.liveness, &detail.name);

        for one in
            share_partition_lags(self.coordinated, self.partitions, self.liveness, &detail.name)
        {
            // It may have no reader at the moment.
            if !detail.partitions.iter().any(|partition| partition.name == one.name) {
                detail.partitions.push(GroupPartitionView {
                    committed: Some(one.start),
                    ..empty_partition_view(one.name)
                });
            }
        }
        detail.partitions.sort_by(|left, right| left.name.cmp(&right.name));
    }

    /// The statistics of a share group for predicates; `None` if no leader reports it.
    pub(crate) fn share_group_stats(&self, group: &str) -> Option<ShareRecordCounts> {
        sum_share_stats(&share_partitions(self.coordinated, self.partitions, self.liveness, group))
    }
}

fn empty_partition_view(name: PartitionName) -> GroupPartitionView {
    GroupPartitionView {
        name,
        committed: None,
        end: Measured::Unknown,
        owner: None,
        follower: None,
        age_ms: Measured::Unknown,
        stalled_ms: 0,
        stuck_reason: None,
        lag_history: Vec::new(),
    }
}
