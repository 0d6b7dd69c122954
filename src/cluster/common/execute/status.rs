//! `status`: the health of the cluster in a few lines.

use super::{ClusterCommandHost, CommandError, CommandResult};
use kafkarium_base::format::format_counted_noun;
use kafkarium_command::Reply;
use kafkarium_command::predicate::ClusterMetric;
use kafkarium_command::racks;
use kafkarium_observer::observation::ClusterDiagnosisReport;
use kafkarium_protocol::ids::BrokerId;
use kafkarium_view::BrokerState;
use kafkarium_view::cluster_api::ClusterReportScope;
use serde::Serialize;
use serde_json::{Value, json};

/// What `status` reports for every cluster, hosted or attached.
pub struct ClusterStatus<'a> {
    /// The id, the state and the rack of each broker.
    pub brokers: Vec<(BrokerId, &'a BrokerState, Option<&'a str>)>,
    pub dedicated_controllers: Vec<(BrokerId, &'a BrokerState)>,
    /// The active controller.
    pub controller: Option<BrokerId>,
    /// The brokers whose disk is full.
    pub full_disks: Vec<BrokerId>,
    /// `None` if no broker answers.
    pub partitions: Option<StatusPartitionCounts>,
}

/// The number of partitions, and of those with a problem.
#[derive(Clone, Copy, Serialize)]
pub struct StatusPartitionCounts {
    pub all: u64,
    pub leaderless: u64,
    pub under_replicated: u64,
}

impl ClusterStatus<'_> {
    pub(crate) fn running_broker_count(&self) -> usize {
        self.brokers.iter().filter(|(_, state, _)| **state == BrokerState::Running).count()
    }

    /// The lines of the reply, from `headline` on, and its JSON object. A host appends what only it knows.
    pub fn describe(&self, headline: String, describe_state: impl Fn(&BrokerState) -> String) -> (Vec<String>, Value) {
        let (racks_line, racks) = racks::describe_racks(self.brokers.iter().map(|(id, _, rack)| (*id, *rack))).unzip();
        let mut lines: Vec<String> = [headline].into_iter().chain(racks_line).collect();
        let not_running = self.brokers.iter().filter(|(_, state, _)| **state != BrokerState::Running);
        lines.extend(not_running.map(|(id, state, _)| format!("broker {id}: {}", describe_state(state))));
        let controllers = self.dedicated_controllers.iter();
        if !self.dedicated_controllers.is_empty() {
            let states: Vec<String> =
                controllers.clone().map(|(id, state)| format!("{id} {}", describe_state(state))).collect();
            lines.push(format!("dedicated controllers: {}", states.join(", ")));
        }
        let full_disk = |id| format!("broker {id}: the disk is full, so it accepts no records");
        lines.extend(self.full_disks.iter().map(full_disk));
        lines.extend(self.partitions.map(|StatusPartitionCounts { all, leaderless, under_replicated }| {
            format!(
                "{}, {leaderless} without a leader, {under_replicated} under-replicated",
                format_counted_noun(all as usize, "partition")
            )
        }));
        let states = self.brokers.iter().map(|(id, state, _)| (id.to_string(), json!(state.name())));
        let mut data = json!({
            "racks": racks,
            "brokers": states.collect::<serde_json::Map<_, _>>(),
            "controller": self.controller.map(|id| id.0),
            "partitions": self.partitions,
        });
        if !self.dedicated_controllers.is_empty() {
            data["dedicated_controllers"] = controllers.map(|(id, state)| (id.to_string(), state.name())).collect();
        }
        if !self.full_disks.is_empty() {
            data["full_disks"] = json!(self.full_disks);
        }
        (lines, data)
    }
}

fn format_fault_count(faults: u64) -> String {
    match faults {
        0 => "no active fault".to_owned(),
        1 => "1 active fault: `heal` ends it".to_owned(),
        faults => format!("{faults} active faults: `heal` ends them"),
    }
}

/// Removes the number of active faults from the reply of `status`.
pub fn without_fault_count(status: Reply) -> Reply {
    let Reply::Done { text, mut data } = status else { return status };
    let hidden = data["faults"].take().as_u64().map(format_fault_count);
    let lines: Vec<&str> = text.lines().filter(|line| Some(*line) != hidden.as_deref()).collect();
    Reply::Done { text: lines.join("\n"), data }
}

/// Adds the address of the HTTP API.
pub fn with_http_url(status: Reply, url: Option<&str>) -> Reply {
    match (status, url) {
        (Reply::Done { text, mut data }, Some(url)) => {
            data["http"] = json!(url);
            Reply::Done { text: format!("{text}\nHTTP: {url}"), data }
        }
        (status, _) => status,
    }
}

/// The status, and the cause of each problem.
pub(super) fn execute_status_with_diagnosis(host: &mut impl ClusterCommandHost) -> CommandResult {
    Ok(observe(host, true)?.append_to(execute_status(host)))
}

/// The diagnoses and their measurements. With `needs_trends`, a host may first observe the cluster for a while.
pub(super) fn observe(
    host: &mut impl ClusterCommandHost,
    needs_trends: bool,
) -> Result<ClusterDiagnosisReport, CommandError> {
    host.diagnose(needs_trends).ok_or(CommandError::NoObserver)
}

/// Brokers, partitions, faults, and the state of our own records.
pub(super) fn execute_status(host: &mut impl ClusterCommandHost) -> Reply {
    host.audit_records();
    let (controllers, brokers): (Vec<_>, Vec<_>) =
        host.list_nodes().into_iter().partition(|node| host.is_dedicated_controller(node.id));
    let partitions = host.metadata_image().map_or(0, |image| image.partitions().count());
    let (controller, [leaderless, out_of_sync, faults], ledger) =
        host.query_state(&ClusterReportScope::BROKERS, |cluster| {
            let counts = |wanted: [ClusterMetric; 3]| wanted.map(|what| cluster.cluster_metric(what).unwrap_or(0));
            let has_loss = cluster.cluster_metric(ClusterMetric::Lost).is_some_and(|lost| lost > 0);
            let ledger = cluster.cluster_metric(ClusterMetric::Acked).or(has_loss.then_some(0)).map(|acked| {
                (acked, counts([ClusterMetric::Lost, ClusterMetric::Duplicated, ClusterMetric::Reordered]))
            });
            (
                cluster.controller().flatten(),
                counts([ClusterMetric::Leaderless, ClusterMetric::UnderReplicated, ClusterMetric::Faults]),
                ledger,
            )
        });
    // If no broker answers, the partitions are not known.
    let is_known = brokers.iter().any(|broker| broker.state.is_responsive());
    let status = ClusterStatus {
        brokers: brokers.iter().map(|broker| (broker.id, &broker.state, broker.rack.as_deref())).collect(),
        dedicated_controllers: controllers.iter().map(|node| (node.id, &node.state)).collect(),
        controller,
        full_disks: host.brokers_with_full_disk(),
        partitions: is_known.then_some(StatusPartitionCounts {
            all: partitions as u64,
            leaderless,
            under_replicated: out_of_sync,
        }),
    };
    let up = status.running_broker_count();
    let all = brokers.len();
    let headline = match controller {
        Some(id) => format!("{up} of {all} brokers are up, {id} is the controller"),
        None => format!("{up} of {all} brokers are up, there is no controller"),
    };
    let (mut lines, mut data) = status.describe(headline, BrokerState::description);
    if host.is_paused() {
        lines.push("the brokers are paused, and answer no client: `run` resumes them".to_owned());
        data["paused"] = json!(true);
    }
    lines.push(format_fault_count(faults));
    lines.extend(ledger.map(|(acked, [lost, duplicated, reordered])| {
        if lost > acked {
            return format!("{lost} acknowledged records lost, counting those of all producers");
        }
        format!("{acked} records acknowledged, {lost} lost, {duplicated} read twice, {reordered} out of order")
    }));
    data["faults"] = json!(faults);
    data["records"] = json!(ledger.map(|(acked, [lost, duplicated, reordered])| {
        json!({ "acked": acked, "lost": lost, "duplicated": duplicated, "reordered": reordered })
    }));
    Reply::success_with_data(lines.join("\n"), data)
}
