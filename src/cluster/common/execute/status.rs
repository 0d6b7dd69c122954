//! `status`: the health of the cluster in a few lines.

use super::{ClusterCommandHost, CommandError, CommandResult};
use kafkarium_base::format::format_counted_noun;
use kafkarium_command::Reply;
use kafkarium_command::predicate::{ClusterMetric, ClusterPredicateValueSource};
use kafkarium_command::racks;
use kafkarium_engine::controller::image::MetadataImage;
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
    /// A replica on a broker that is down counts as out of sync, even while the ISR lists it.
    pub under_replicated: u64,
    /// The smaller count of the metadata, while no controller has removed such replicas from the
    /// ISRs.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub under_replicated_in_metadata: Option<u64>,
}

impl StatusPartitionCounts {
    /// Adds the partitions whose ISR is complete only because it lists a broker that is `down`.
    #[must_use]
    pub fn with_brokers_down(
        self,
        image: &MetadataImage,
        down: &[BrokerId],
    ) -> StatusPartitionCounts {
        let states = image.partitions().map(|(.., state)| state);
        let outdated = states.filter(|state| {
            !state.is_under_replicated() && state.isr.iter().any(|id| down.contains(id))
        });

        match outdated.count() as u64 {
            0 => self,
            outdated => StatusPartitionCounts {
                under_replicated: self.all.min(self.under_replicated + outdated),
                under_replicated_in_metadata: Some(self.under_replicated),
                ..self
            },
        }
    }

    fn describe(self) -> String {
        let StatusPartitionCounts {
            all,
            leaderless,
            under_replicated,
            under_replicated_in_metadata,
        } = self;
        let all = format_counted_noun(all, "partition");
        let metadata =
            under_replicated_in_metadata.map(|count| format!(" (the metadata still says {count})"));
        format!(
            "{all}, {leaderless} without a leader, {under_replicated} under-replicated{}",
            metadata.unwrap_or_default()
        )
    }
}

impl ClusterStatus<'_> {
    pub(crate) fn running_broker_count(&self) -> usize {
        self.brokers.iter().filter(|(_, state, _)| **state == BrokerState::Running).count()
    }

    /// The lines of the reply, from `headline` on, and its JSON object. A host appends what only it
    /// knows.
    pub fn describe(
        &self,
        headline: String,
        describe_state: impl Fn(&BrokerState) -> String,
    ) -> (Vec<String>, Value) {
        let (racks_line, racks) =
            racks::describe_racks(self.brokers.iter().map(|(id, _, rack)| (*id, *rack))).unzip();
        let mut lines = vec![headline];
        lines.extend(racks_line);
        for (id, state, _) in &self.brokers {
            if **state != BrokerState::Running {
                lines.push(format!("broker {id}: {}", describe_state(state)));
            }
        }

        let controllers = &self.dedicated_controllers;
        if !controllers.is_empty() {
            let states: Vec<String> = controllers
                .iter()
                .map(|(id, state)| format!("{id} {}", describe_state(state)))
                .collect();
            lines.push(format!("dedicated controllers: {}", states.join(", ")));
        }
        for id in &self.full_disks {
            lines.push(format!("broker {id}: the disk is full, so it accepts no records"));
        }
        lines.extend(self.partitions.map(StatusPartitionCounts::describe));

        let states =
            self.brokers.iter().map(|(id, state, _)| (id.to_string(), json!(state.name())));
        let mut data = json!({
            "racks": racks,
            "brokers": states.collect::<serde_json::Map<_, _>>(),
            "controller": self.controller.map(|id| id.0),
            "partitions": self.partitions,
        });
        if !controllers.is_empty() {
            data["dedicated_controllers"] =
                controllers.iter().map(|(id, state)| (id.to_string(), state.name())).collect();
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

/// The diagnoses and their measurements. With `needs_trends`, a host may first observe the cluster
/// for a while.
pub(super) fn observe(
    host: &mut impl ClusterCommandHost,
    needs_trends: bool,
) -> Result<ClusterDiagnosisReport, CommandError> {
    host.diagnose(needs_trends).ok_or(CommandError::NoObserver)
}

/// The values of `status` that come from the observed state of a cluster.
struct StatusMetrics {
    controller: Option<BrokerId>,
    leaderless: u64,
    under_replicated: u64,
    faults: u64,
    /// `None` if the cluster's own producers have no ledger, and no loss is known.
    records: Option<RecordCounts>,
}

impl StatusMetrics {
    fn read(cluster: &dyn ClusterPredicateValueSource) -> StatusMetrics {
        let count = |metric| cluster.cluster_metric(metric).unwrap_or(0);

        // Lost records of other programs' producers are reported even without a ledger.
        let lost = count(ClusterMetric::Lost);
        let acked = cluster.cluster_metric(ClusterMetric::Acked).or((lost > 0).then_some(0));
        let records = acked.map(|acked| RecordCounts {
            acked,
            lost,
            duplicated: count(ClusterMetric::Duplicated),
            reordered: count(ClusterMetric::Reordered),
        });

        StatusMetrics {
            controller: cluster.controller().flatten(),
            leaderless: count(ClusterMetric::Leaderless),
            under_replicated: count(ClusterMetric::UnderReplicated),
            faults: count(ClusterMetric::Faults),
            records,
        }
    }
}

/// What became of the records of the cluster's own producers. Only `lost` includes those of other
/// producers.
#[derive(Clone, Copy, Serialize)]
struct RecordCounts {
    acked: u64,
    lost: u64,
    duplicated: u64,
    reordered: u64,
}

impl RecordCounts {
    fn describe(self) -> String {
        let RecordCounts { acked, lost, duplicated, reordered } = self;
        if lost > acked {
            return format!(
                "{} lost, counting those of all producers",
                format_counted_noun(lost, "acknowledged record")
            );
        }
        let acked = format_counted_noun(acked, "record");
        format!(
            "{acked} acknowledged, {lost} lost, {duplicated} read twice, {reordered} out of order"
        )
    }
}

/// Brokers, partitions, faults, and the state of our own records.
pub(super) fn execute_status(host: &mut impl ClusterCommandHost) -> Reply {
    host.audit_records();
    let (controllers, brokers): (Vec<_>, Vec<_>) =
        host.list_nodes().into_iter().partition(|node| host.is_dedicated_controller(node.id));
    let image = host.metadata_image().unwrap_or_default();
    let StatusMetrics { controller, leaderless, under_replicated, faults, records } =
        host.query_state(&ClusterReportScope::BROKERS, StatusMetrics::read);

    // If no broker answers, the partitions are not known.
    let is_known = brokers.iter().any(|broker| broker.state.is_responsive());
    let all = image.partitions().count() as u64;
    let counts = StatusPartitionCounts {
        all,
        leaderless,
        under_replicated,
        under_replicated_in_metadata: None,
    };
    let down: Vec<BrokerId> = brokers
        .iter()
        .filter(|broker| !broker.state.is_responsive())
        .map(|broker| broker.id)
        .collect();

    let status = ClusterStatus {
        brokers: brokers
            .iter()
            .map(|broker| (broker.id, &broker.state, broker.rack.as_deref()))
            .collect(),
        dedicated_controllers: controllers.iter().map(|node| (node.id, &node.state)).collect(),
        controller,
        full_disks: host.brokers_with_full_disk(),
        partitions: is_known.then(|| counts.with_brokers_down(&image, &down)),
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
    lines.extend(records.map(RecordCounts::describe));
    data["faults"] = json!(faults);
    data["records"] = json!(records);
    Reply::success_with_data(lines.join("\n"), data)
}
