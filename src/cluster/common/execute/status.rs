//! `status` on a host with brokers: collects the values of a [`ClusterStatus`].

use super::{CommandError, HostQueries, HostTime, ObservationTime};
use crate::status::{
    ClusterStatus, HostedStatus, RecordCounts, StatusPartitionCounts, StatusSource,
};
use kafkarium_command::StatusOptions;
use kafkarium_command::predicate::{ClusterFacts, LossScope, RecordMetric};
use kafkarium_protocol::ids::BrokerId;
use kafkarium_view::cluster_api::ClusterReportScope;

/// The values of `status` that come from the observed state of a cluster.
struct StatusMetrics {
    controller: Option<BrokerId>,
    faults: u64,
    /// `None` if the cluster's own producers have no ledger, and no loss is known.
    records: Option<RecordCounts>,
}

impl StatusMetrics {
    fn read(cluster: &dyn ClusterFacts, lost: u64) -> StatusMetrics {
        let count = |metric| cluster.record_count(metric).least();

        // Lost records of other programs' producers are reported even without a ledger.
        let acked = count(RecordMetric::Acked).or((lost > 0).then_some(0));
        let records = acked.map(|acked| RecordCounts {
            acked,
            lost,
            duplicated: count(RecordMetric::Duplicated).unwrap_or(0),
            reordered: count(RecordMetric::Reordered).unwrap_or(0),
        });

        StatusMetrics {
            controller: cluster.controller(),
            faults: cluster.fault_count() as u64,
            records,
        }
    }
}

/// Brokers, partitions, faults, and the state of our own records.
///
/// # Errors
/// If the host cannot observe the cluster as `--why` asks.
pub fn read_status(
    host: &mut (impl HostQueries + HostTime),
    options: StatusOptions,
) -> Result<ClusterStatus, CommandError> {
    let report =
        if options.why {
            Some(host.diagnose(
                options.observe_for.map_or(ObservationTime::Trends, ObservationTime::For),
            )?)
        } else {
            // A run without an observer still has the states of its brokers and partitions.
            host.diagnose(ObservationTime::Now).ok()
        };

    let lost = host.count_in_logs(RecordMetric::Lost(LossScope::All)).least().unwrap_or(0);
    let (controllers, brokers): (Vec<_>, Vec<_>) =
        host.list_nodes().into_iter().partition(|node| host.is_dedicated_controller(node.id));

    // If no broker answers, the partitions are not known.
    let is_known = brokers.iter().any(|broker| broker.state.is_responsive());
    let (StatusMetrics { controller, faults, records }, counts) = host
        .query_state(&ClusterReportScope::BROKERS, |cluster| {
            (StatusMetrics::read(cluster, lost), StatusPartitionCounts::count(cluster))
        });

    Ok(ClusterStatus {
        brokers,
        dedicated_controllers: controllers,
        controller,
        full_disks: host.brokers_with_full_disk(),
        partitions: is_known.then_some(counts),
        findings: report.as_ref().map(|report| report.findings.clone()).unwrap_or_default(),
        diagnosis: if options.why { report } else { None },
        http_url: None,
        source: StatusSource::Hosted(HostedStatus {
            is_paused: host.is_paused(),
            faults: Some(faults),
            records,
        }),
    })
}
