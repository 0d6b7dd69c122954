//! The state of the whole cluster for programs: fills the report, and requests what it needs from
//! the brokers.
//!
//! Not here: the meaning of the fields (`cluster_api`).

use super::Observer;
use super::broker::ObservedBroker;
use super::groups::ObservedGroupLookups;
use super::partition::ObservedPartition;
use super::queries::partition_facts;
use super::snapshot_planner::is_small_cluster;
use crate::observation::brokers::ObservedBrokers;
use crate::observation::brokers::controller::ObservedController;
use crate::observation::clients::ClientReader;
use crate::observation::coverage::Coverage;
use crate::observation::groups::ObservedGroups;
use crate::observation::ledger::ObservedLedger;
use crate::observation::partition::LivenessByBroker;
use crate::observation::partitions::ObservedPartitions;
use crate::observation::partitions::elections::ObservedElections;
use kafkarium_command::predicate::{PartitionProblem, certainly_down_brokers};
use kafkarium_engine::controller::image::MetadataImage;
use kafkarium_engine::observe::BrokerSnapshotScope;
use kafkarium_protocol::ids::{BrokerId, PartitionId};
use kafkarium_view::cluster_api::{
    BrokerCounters, BrokerReport, ClusterReport, ClusterReportScope, CommittedOffsetReport,
    GroupMemberReport, GroupReport, PartitionReport, ReplicaReport, ReportItemSelection,
    group_state_name, partition_state_name,
};
use kafkarium_view::{
    BrokerState, ClusterTime, GroupDetail, GroupPartitionView, Measured, PartitionName, ReplicaView,
};
use std::sync::Arc;

fn raw_broker_ids(brokers: &[BrokerId]) -> Vec<i32> {
    brokers.iter().map(|broker| broker.0).collect()
}

/// Builds the reports for programs.
pub(crate) struct ReportReader<'a> {
    is_attached: bool,
    time: ClusterTime,
    brokers: &'a ObservedBrokers,
    liveness: &'a LivenessByBroker,
    controller: &'a ObservedController,
    image: &'a MetadataImage,
    partitions: &'a ObservedPartitions,
    coverage: &'a Coverage,
    elections: &'a ObservedElections,
    groups: &'a ObservedGroups,
    ledger: &'a ObservedLedger,
    clients: ClientReader<'a>,
    /// The brokers that are out of sync although ISRs may list them.
    down: Vec<BrokerId>,
}

impl<'a> ReportReader<'a> {
    pub(crate) fn new(observer: &'a Observer) -> ReportReader<'a> {
        ReportReader {
            is_attached: observer.host.is_attached(),
            time: observer.timeline.time(),
            brokers: &observer.brokers,
            liveness: observer.brokers.liveness(),
            controller: &observer.controller,
            image: observer.metadata.image(),
            partitions: &observer.partitions,
            coverage: &observer.coverage,
            elections: &observer.elections,
            groups: observer.coordinators.groups(),
            ledger: &observer.ledger,
            clients: ClientReader::new(observer),
            down: certainly_down_brokers(observer),
        }
    }

    /// The present state.
    pub(crate) fn cluster_report(&self, scope: &ClusterReportScope) -> ClusterReport {
        let names: Vec<&PartitionName> = match &scope.partitions {
            ReportItemSelection::All => self.partitions.names_with_prefix("").collect(),
            ReportItemSelection::One(topic) => self.partitions.names_in_topic(topic).collect(),
            ReportItemSelection::None => Vec::new(),
        };
        let partitions =
            names.iter().filter_map(|name| self.partitions.by_name(&name.topic, name.partition));

        let groups = match &scope.groups {
            ReportItemSelection::All => self.groups.names(usize::MAX),
            ReportItemSelection::One(group) => vec![Arc::from(group.as_str())],
            ReportItemSelection::None => Vec::new(),
        };
        let groups = groups
            .iter()
            .filter_map(|name| self.groups.detail(name, &self.clients.group_lookups()));

        ClusterReport {
            at_ms: self.time.at_ms,
            controller: self.controller.active().map(|broker| broker.0),
            lacks_controller: self.controller.missing_since_ms().is_some(),
            brokers: self
                .brokers
                .iter()
                .filter(|broker| !broker.is_controller_only)
                .map(|one| self.broker_report(one))
                .collect(),
            partitions: partitions.map(|partition| self.partition_report(partition)).collect(),
            groups: groups.map(|group| self.group_report(&group)).collect(),
            ledger: self.ledger.report().map(|report| report.counts),
            failovers: (!self.image.brokers.is_empty()).then(|| self.elections.counts()),
        }
    }

    /// The required content of a broker's snapshot. The lag of a group needs the ends of the
    /// partitions that it reads.
    pub(crate) fn snapshot_scope_for_report(
        &self,
        scope: &ClusterReportScope,
    ) -> BrokerSnapshotScope {
        // In all of these lists, `None` stands for all.
        let groups: Option<Vec<Arc<str>>> = match &scope.groups {
            ReportItemSelection::All => None,
            ReportItemSelection::One(group) => Some(vec![Arc::from(group.as_str())]),
            ReportItemSelection::None => Some(Vec::new()),
        };

        // A group that was not seen yet may have committed offsets in any partition.
        let known_groups =
            groups.as_ref().filter(|groups| groups.iter().all(|group| self.groups.contains(group)));
        let read = known_groups.map(|groups| self.clients.partitions_read_by(groups));
        let requested: Option<Vec<PartitionId>> = match &scope.partitions {
            ReportItemSelection::All => None,
            ReportItemSelection::One(name) => self.image.topic_by_name(name).map(|topic| {
                topic.partitions.keys().map(|number| PartitionId::new(topic.id, *number)).collect()
            }),
            ReportItemSelection::None => Some(Vec::new()),
        };
        let partitions = match (read, requested) {
            (Some(read), Some(requested)) if !is_small_cluster(self.partitions) => {
                Some([read, requested].concat())
            }
            _ => None,
        };

        BrokerSnapshotScope { partitions, log_range: None, groups }
    }

    fn broker_report(&self, broker: &ObservedBroker) -> BrokerReport {
        let partitions = self.partitions.broker_partition_counts(broker.id);
        let is_up = matches!(broker.state, BrokerState::Running | BrokerState::Stopping);
        let (bytes_in, records_in, bytes_out) = broker.traffic_totals;
        let counts =
            BrokerCounters { bytes_in, records_in, bytes_out, ..BrokerCounters::default() };
        BrokerReport {
            id: broker.id.0,
            address: None,
            state: broker.state.name(),
            is_up,
            is_only_listed: broker.is_only_listed(),
            is_unreachable: broker.is_unreachable(),
            leaders: partitions.leaders,
            replicas: partitions.replicas,
            counts: (broker.state.is_responsive() && !self.is_attached).then_some(counts),
        }
    }

    /// A partition with the offsets and the size of each replica, as far as they are reported.
    fn partition_report(&self, partition: &ObservedPartition) -> PartitionReport {
        let row = partition.row(self.liveness, self.coverage);
        let replica = |replica: &ReplicaView| ReplicaReport {
            broker: replica.broker.0,
            log_end: replica.log_end,
            behind: replica.log_end.map(|_| replica.behind),
            bytes: replica.log_end.and(self.coverage.size_bytes(partition, replica.broker)),
        };

        let name = (&*row.name.topic, row.name.partition);
        let facts = partition_facts(name, &partition.state, row.leader, None);

        PartitionReport {
            topic: Arc::clone(&row.name.topic),
            partition: row.name.partition,
            state: partition_state_name(&row),
            leader: row.leader.map(|leader| leader.0),
            leader_epoch: row.leader_epoch,
            isr: raw_broker_ids(&row.isr),
            under_replicated: PartitionProblem::UnderReplicated.affects(&facts, &self.down),
            // An attached cluster does not report the effective value.
            min_isr: (!self.is_attached).then_some(row.min_isr),
            log_start: partition.log_start(row.leader, self.coverage),
            high_watermark: row.high_watermark,
            replicas: row.replicas.iter().map(replica).collect(),
        }
    }

    fn group_report(&self, group: &GroupDetail) -> GroupReport {
        let lookups = self.clients.group_lookups();
        let mut report = group_report(group, self.groups.member_count(&group.name, &lookups));

        // A share group has no committed offsets. Its start offsets take their place.
        for one in lookups.share_partition_lags(&group.name) {
            report.lag = Some(report.lag.unwrap_or(0) + one.lag);
            let PartitionName { topic, partition } = one.name;
            let high_watermark = Some(one.end);
            let lag = Some(one.lag);
            report.offsets.push(CommittedOffsetReport {
                topic,
                partition,
                committed: one.start,
                high_watermark,
                lag,
            });
        }

        if self.coverage.is_polled() {
            report.lag = match self.groups.lag(&group.name, &lookups) {
                Measured::Current(lag) | Measured::AtLeast(lag @ 1..) => Some(lag),
                _ => None,
            };
        }

        // An old committed offset and a new end would give a lag that the group does not have.
        if self.groups.has_stale_offsets(&group.name, self.time.at_ms) {
            report.offsets.iter_mut().for_each(|offset| offset.lag = None);
        }
        report
    }
}

fn group_report(group: &GroupDetail, member_count: Measured) -> GroupReport {
    let offset = |one: &GroupPartitionView| {
        Some(CommittedOffsetReport {
            topic: Arc::clone(&one.name.topic),
            partition: one.name.partition,
            committed: one.committed?,
            high_watermark: one.end.value().map(u64::cast_signed),
            lag: one.lag().value(),
        })
    };
    let offsets: Vec<CommittedOffsetReport> = group.partitions.iter().filter_map(offset).collect();

    let members = group.members.iter().map(|member| GroupMemberReport {
        id: Arc::clone(&member.id),
        client: Arc::clone(&member.client),
        host: Arc::clone(&member.host),
        owns: member.owns.iter().map(ToString::to_string).collect(),
    });
    GroupReport {
        name: Arc::clone(&group.name),
        state: group_state_name(group.state),
        coordinator: group.coordinator.0,
        members: member_count.current().map(|_| members.collect()),
        lag: offsets.iter().filter_map(|offset| offset.lag).reduce(|one, other| one + other),
        offsets,
    }
}
