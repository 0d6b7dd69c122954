//! `kafkarium status`: the health of a cluster in a few lines, and as one word for scripts.

use super::handle::AttachedCluster;
use kafkarium_base::format::{format_bytes, format_counted_noun};
use kafkarium_cluster::execute::{
    ClusterStatus, LAG_TREND, STALL_TREND_MS, StatusPartitionCounts, with_http_url,
};
use kafkarium_command::Reply;
use kafkarium_command::predicate::{ClusterMetric, ClusterPredicateValueSource};
use kafkarium_view::assessment::{Finding, Problem, assess};
use kafkarium_view::{
    AttachedClusterStatus, BrokerState, DiagnosisCause, PartitionHealthCounts,
    UnavailableClusterData, ViewRequest,
};
use serde_json::{Value, json};
use std::time::Duration;

/// How long `status` waits for the space of the disks. In a large cluster it knows only some by
/// then.
const DISKS_TIMEOUT: Duration = Duration::from_secs(2);
/// How long it waits for DescribeQuorum, which times out on every broker if there is no controller.
const QUORUM_TIMEOUT: Duration = Duration::from_secs(10);

/// The health of a cluster, in one word.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum ClusterHealth {
    /// Every broker answers and has space, no controller is missing, and every partition has a
    /// leader and all its replicas in sync.
    Healthy,
    /// Something is wrong.
    Degraded,
    /// No broker answers.
    Unreachable,
}

impl ClusterHealth {
    /// The word.
    pub fn name(self) -> &'static str {
        match self {
            ClusterHealth::Healthy => "healthy",
            ClusterHealth::Degraded => "degraded",
            ClusterHealth::Unreachable => "silent",
        }
    }
}

/// A cluster's health, and a summary.
pub(super) fn cluster_status(cluster: &AttachedCluster) -> (ClusterHealth, Reply) {
    let knows_quorum = cluster.inner.wait_until(QUORUM_TIMEOUT, |observed| {
        observed.coverage.knows_quorum || !observed.coverage.has_responding_broker
    });
    let now_ms = cluster.inner.now_ms();
    let view = cluster.inner.lock_state().build_view(&ViewRequest::default(), now_ms);
    let attached = view.host.attached.clone().unwrap_or_default();
    let name = &view.host.name;
    let totals = view.totals;
    let up = view.brokers.iter().filter(|card| card.state.is_responsive()).count();
    // A broker that has not answered yet is not silent: another has named it.
    let is_silent = view.brokers.iter().all(|card| card.state.is_dead());
    let full_disks = cluster.inner.lock_state().observer.brokers_with_full_disk();
    let findings = assess(&view);
    let health = match () {
        () if attached.last_response_age_ms.is_none() || is_silent => ClusterHealth::Unreachable,
        () if findings
            .iter()
            .any(|one| one.degrades_cluster() || one.problem == Problem::NoResponse) =>
        {
            ClusterHealth::Degraded
        }

        // A cluster may deny the request for its quorum, but one that does not answer it cannot
        // fail over.
        () if !knows_quorum || attached.is_controller_silent => ClusterHealth::Degraded,
        () => ClusterHealth::Healthy,
    };
    let (controller, under_replicated) = {
        let observed = cluster.inner.lock_state();
        (
            observed.observer.active_controller(),
            observed.observer.cluster_metric(ClusterMetric::UnderReplicated).unwrap_or(0),
        )
    };
    let headline = match (health, controller) {
        (ClusterHealth::Unreachable, _) if attached.is_login_refused => {
            format!("{name}: login refused")
        }
        (ClusterHealth::Unreachable, _) => format!("{name}: no broker answers"),
        (_, Some(id)) => {
            format!("{name}: {up} of {} brokers answer, {id} is the controller", view.brokers.len())
        }
        (_, None) => {
            format!(
                "{name}: {up} of {} brokers answer, {}",
                view.brokers.len(),
                describe_missing_controller(&findings, &attached)
            )
        }
    };
    let describe_state = |state: &BrokerState| match state {
        // A client cannot see that a broker starts.
        BrokerState::Starting => "no answer yet".to_owned(),
        BrokerState::Fenced => "fenced, but it answers clients".to_owned(),
        state => state.description(),
    };
    let counts = StatusPartitionCounts {
        all: totals.partitions.into(),
        leaderless: totals.no_leader.into(),
        under_replicated,
        under_replicated_in_metadata: None,
    };
    // A controller would fence a broker that is down. If it does not, only this client may be cut
    // off from it.
    let silent = view.brokers.iter().filter(|card| card.state.is_dead() && controller.is_none());
    let down: Vec<_> = silent.map(|card| card.id).collect();
    let counts =
        counts.with_brokers_down(cluster.inner.lock_state().observer.metadata_image(), &down);

    let status = ClusterStatus {
        brokers: view
            .brokers
            .iter()
            .map(|card| (card.id, &card.state, card.rack.as_deref()))
            .collect(),
        dedicated_controllers: view.controllers.iter().map(|card| (card.id, &card.state)).collect(),
        controller,
        full_disks,
        partitions: (health != ClusterHealth::Unreachable).then_some(counts),
    };
    let (mut lines, mut data) = status.describe(headline, describe_state);
    if view.brokers.is_empty() {
        lines.extend(
            attached
                .connection_errors
                .iter()
                .map(|(address, reason)| format!("{address}: {reason}")),
        );
    }
    let problems: Vec<String> = findings.iter().filter_map(describe_hidden_problem).collect();
    if !problems.is_empty() {
        data["problems"] = json!(problems);
    }
    lines.extend(problems);
    if let Some(zombie) = &view.health.stale_leader {
        data["zombie"] = json!({ "broker": zombie.broker.0, "partitions": zombie.count.total(), "example": zombie.name.to_string() });
    }
    if status.partitions.is_some() {
        lines.extend(format_reassignment_progress(&totals));
        data["partitions"]["moving"] = json!(totals.moving);
    }
    let (missing, unavailable) = describe_unavailable_data(cluster, &attached);
    lines.extend(missing);
    let errors = attached
        .connection_errors
        .iter()
        .map(|(address, cause)| json!({ "address": address, "why": cause }));
    data["cluster"] = json!(name);
    data["health"] = json!(health.name());
    data["silence"] = errors.collect();
    data["not_seen"] = unavailable.into();
    (
        health,
        with_http_url(Reply::success_with_data(lines.join("\n"), data), view.host.http.as_deref()),
    )
}

fn describe_missing_controller(
    findings: &[Finding],
    attached: &AttachedClusterStatus,
) -> &'static str {
    let is_lost =
        findings.iter().any(|finding| matches!(finding.problem, Problem::NoController { .. }));
    match (is_lost, attached.is_controller_silent) {
        (true, _) => "but no controller does",
        (false, true) => "and the quorum is unknown, because DescribeQuorum times out",
        (false, false) => "and the quorum is unknown",
    }
}

/// A line for a problem that degrades the cluster, and that the states of brokers and the counts of
/// partitions do not show.
fn describe_hidden_problem(finding: &Finding) -> Option<String> {
    match &finding.problem {
        Problem::StaleLeader(_) => Some(format!("zombie: {}", finding.symptom())),
        Problem::Diagnosed(diagnosis)
            if matches!(
                diagnosis.cause,
                DiagnosisCause::DiskFailed | DiagnosisCause::NotEnoughReplicas
            ) =>
        {
            Some(finding.symptom())
        }
        Problem::Stalled { .. } => Some(finding.symptom()),
        _ => None,
    }
}

/// The progress of the reassignment; `None`: there is none.
fn format_reassignment_progress(totals: &PartitionHealthCounts) -> Option<String> {
    let copied = totals.moving_copied;
    let total = totals.moving_bytes;
    let verb = if totals.moving == 1 { "moves" } else { "move" };
    // Sizes are known later than moves.
    let far = if total > 0 {
        format!(": {} of {} copied", format_bytes(copied), format_bytes(total))
    } else {
        String::new()
    };
    (totals.moving > 0).then(|| {
        format!("{} {verb}{far}", format_counted_noun(totals.moving as usize, "partition"))
    })
}

/// The parts that are missing, with the right that would show each: in lines, and as data.
fn describe_unavailable_data(
    cluster: &AttachedCluster,
    attached: &AttachedClusterStatus,
) -> (Vec<String>, Vec<Value>) {
    let missing_rights = cluster.inner.lock_state().coverage.missing_rights.clone();
    let config = &cluster.inner.options.config;
    let line = |unseen: &UnavailableClusterData| match missing_rights.get(&unseen.kind) {
        Some(right) => {
            format!(
                "not seen: {}, for want of {right}:\n  {}",
                unseen.kind.label(),
                config.acl_grant_command(right)
            )
        }
        None => format!("not seen: {}, {}", unseen.kind.label(), unseen.reason),
    };
    let data = |unseen: &UnavailableClusterData| {
        let right = missing_rights.get(&unseen.kind);
        json!({
            "part": unseen.kind.label(),
            "why": unseen.reason,
            "right": right.map(ToString::to_string),
            "grant": right.map(|right| config.acl_grant_command(right)),
        })
    };
    (attached.missing.iter().map(line).collect(), attached.missing.iter().map(data).collect())
}

impl AttachedCluster {
    /// The cluster's health, and a summary.
    pub fn status(&self) -> (ClusterHealth, Reply) {
        self.inner.wait_until(DISKS_TIMEOUT, |observed| {
            observed.coverage.knows_disks || !observed.coverage.is_complete
        });
        self.observe_high_watermarks();
        cluster_status(self)
    }

    /// Waits until it is known whether the records that are uncommitted now get committed. A leader
    /// that is cut off from its followers looks healthy in the metadata until its ISR shrinks,
    /// which takes Kafka 30 s or more.
    fn observe_high_watermarks(&self) {
        let timeout = Duration::from_millis(STALL_TREND_MS);

        // A view selects the partitions whose offsets are requested.
        self.inner.lock_state().build_view(&ViewRequest::default(), self.inner.now_ms());
        self.inner.lock_state().coverage.knows_offsets = false;
        self.inner.wait_until(timeout, |observed| {
            observed.coverage.knows_offsets || !observed.coverage.has_responding_broker
        });

        // A busy cluster always has newer uncommitted records.
        let now_ms = self.inner.now_ms();
        self.inner.wait_until(timeout, |observed| {
            observed.coverage.unconfirmed_stall_ms.is_none_or(|since_ms| since_ms > now_ms)
        });
    }

    /// The same with the cause of each problem. A trend needs several responses, so this first
    /// observes the cluster: for `duration`, or else for as long as the trend of a lag takes, if a
    /// group has one.
    pub fn status_with_diagnosis(&self, duration: Option<Duration>) -> (ClusterHealth, Reply) {
        let started_ms = self.inner.now_ms();
        let limit = duration.unwrap_or(LAG_TREND);
        let limit_ms = u64::try_from(limit.as_millis()).unwrap_or(u64::MAX);
        self.inner.lock_state().all_groups_until_ms =
            started_ms.saturating_add(limit_ms).saturating_add(STALL_TREND_MS);
        self.inner.wait_until(limit, |observed| {
            let is_settled = self.inner.now_ms() >= started_ms + STALL_TREND_MS
                && !observed.coverage.attached.is_loading;
            let is_unreachable = observed.coverage.last_response_ms.is_none();
            is_unreachable
                || (duration.is_none() && is_settled && !observed.observer.any_group_has_lag())
        });
        let (health, status) = cluster_status(self);
        if health == ClusterHealth::Unreachable {
            return (health, status);
        }
        (health, self.inner.lock_state().observer.diagnosis_report().append_to(status))
    }
}
