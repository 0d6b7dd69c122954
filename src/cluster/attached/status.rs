//! `status` on an attached cluster: collects the values of a [`ClusterStatus`] from the responses.

use super::handle::AttachedCluster;
use kafkarium_cluster::execute::{LAG_TREND, STALL_TREND_MS};
use kafkarium_cluster::status::{
    AttachedStatus, ClusterHealth, ClusterStatus, StatusPartitionCounts, StatusSource, UnseenPart,
};
use kafkarium_view::ViewRequest;
use kafkarium_view::assessment::assess;
use std::time::Duration;

/// How long `status` waits for the space of the disks. In a large cluster it knows only some by
/// then.
const DISKS_TIMEOUT: Duration = Duration::from_secs(2);
/// How long to wait for DescribeQuorum, which times out on every broker if there is no controller.
const QUORUM_TIMEOUT: Duration = Duration::from_secs(10);

/// The status by the responses so far.
pub(super) fn cluster_status(cluster: &AttachedCluster) -> ClusterStatus {
    let knows_quorum = cluster.wait_for_quorum();

    let mut observed = cluster.inner.lock_state();
    let view = observed.build_view(&ViewRequest::default(), cluster.inner.now_ms());
    let connection = view.host.attached.clone().unwrap_or_default();
    let observer = &observed.observer;
    let controller = observer.active_controller();

    // A broker that has not answered yet is not silent: another has named it.
    let is_reachable = connection.last_response_age_ms.is_some()
        && view.brokers.iter().any(|card| !card.state.is_dead());

    let counts = StatusPartitionCounts::count(observer);

    let mut not_seen = Vec::new();
    for unseen in &connection.missing {
        let right = observed.poll_status.missing_rights.get(&unseen.kind);
        not_seen.push(UnseenPart {
            part: unseen.kind.label().to_owned(),
            why: unseen.reason.clone(),
            right: right.map(ToString::to_string),
            grant: right.map(|right| cluster.inner.options.config.acl_grant_command(right)),
        });
    }

    ClusterStatus {
        brokers: view.brokers.iter().map(Into::into).collect(),
        dedicated_controllers: view.controllers.iter().map(Into::into).collect(),
        controller,
        full_disks: observer.brokers_with_full_disk(),
        partitions: is_reachable.then_some(counts),
        findings: assess(&view),
        diagnosis: None,
        http_url: view.host.http,
        source: StatusSource::Attached(Box::new(AttachedStatus {
            name: view.host.name,
            connection,
            knows_quorum,
            totals: view.totals,
            not_seen,
        })),
    }
}

impl AttachedCluster {
    /// The status, after the responses about disks and high watermarks.
    pub fn status(&self) -> ClusterStatus {
        self.inner.wait_until(DISKS_TIMEOUT, |observed| {
            observed.poll_status.knows_disks || !observed.poll_status.is_complete
        });
        self.observe_high_watermarks();
        cluster_status(self)
    }

    /// Waits until it is known whether there is a controller, or no broker answers. Returns `false`
    /// if neither is so after [`QUORUM_TIMEOUT`].
    pub(super) fn wait_for_quorum(&self) -> bool {
        self.inner.wait_until(QUORUM_TIMEOUT, |observed| {
            observed.poll_status.knows_quorum || !observed.poll_status.has_responding_broker
        })
    }

    /// Waits until it is known whether the records that are uncommitted now get committed. A leader
    /// that is cut off from its followers looks healthy in the metadata until its ISR shrinks,
    /// which takes Kafka 30 s or more.
    fn observe_high_watermarks(&self) {
        let timeout = Duration::from_millis(STALL_TREND_MS);

        // A view selects the partitions whose offsets are requested.
        self.inner.lock_state().build_view(&ViewRequest::default(), self.inner.now_ms());
        self.inner.lock_state().poll_status.knows_offsets = false;
        self.inner.wait_until(timeout, |observed| {
            observed.poll_status.knows_offsets || !observed.poll_status.has_responding_broker
        });

        // A busy cluster always has newer uncommitted records.
        let now_ms = self.inner.now_ms();
        self.inner.wait_until(timeout, |observed| {
            observed.poll_status.unconfirmed_stall_ms.is_none_or(|since_ms| since_ms > now_ms)
        });
    }

    /// The same with the cause of each problem. A trend needs several responses, so this first
    /// observes the cluster: for `duration`, or else for as long as the trend of a lag takes, if a
    /// group has one.
    pub fn status_with_diagnosis(&self, duration: Option<Duration>) -> ClusterStatus {
        let started_ms = self.inner.now_ms();
        let limit = duration.unwrap_or(LAG_TREND);
        let limit_ms = u64::try_from(limit.as_millis()).unwrap_or(u64::MAX);
        self.inner.lock_state().all_groups_until_ms =
            started_ms.saturating_add(limit_ms).saturating_add(STALL_TREND_MS);

        self.inner.wait_until(limit, |observed| {
            let is_settled = self.inner.now_ms() >= started_ms + STALL_TREND_MS
                && !observed.poll_status.attached.is_loading;
            let is_unreachable = observed.poll_status.last_response_ms.is_none();
            is_unreachable
                || (duration.is_none() && is_settled && !observed.observer.any_group_has_lag())
        });

        let mut status = cluster_status(self);
        if status.health() != ClusterHealth::Unreachable {
            status.diagnosis = Some(self.inner.lock_state().observer.diagnosis_report());
        }
        status
    }
}
