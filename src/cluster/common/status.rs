//! The result of `status` for every cluster, hosted or attached: its health, its text and its JSON.
//!
//! Invariant: `mention_of` is the only list of the problems that degrade a cluster. It has no
//! default, so each new problem or cause needs a decision.
//!
//! Not here: how a host collects the values (`execute`, `kafkarium_attached`).

use kafkarium_base::format::{format_bytes, format_counted_noun, format_internal_note};
use kafkarium_command::predicate::{ClusterFacts, DownRule, PartitionProblem, down_brokers};
use kafkarium_command::{Reply, racks};
use kafkarium_observer::observation::ClusterDiagnosisReport;
use kafkarium_protocol::ids::BrokerId;
use kafkarium_protocol::topic_names::is_internal;
use kafkarium_view::assessment::{Finding, Problem};
use kafkarium_view::status::{
    PartitionCountsReport, StatusReport, UnreachableAddress, ZombieLeader,
};
use kafkarium_view::{
    AttachedClusterStatus, BrokerCard, BrokerState, ClusterProblemDiagnosis, DiagnosisCause,
    PartitionHealthCounts,
};
use serde_json::{Value, json};

pub use kafkarium_view::status::{ClusterHealth, RecordCounts, UnseenPart};

/// A broker as `broker list` shows it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct BrokerListCommandRow {
    pub id: BrokerId,
    /// Where it listens.
    pub port: u16,
    pub state: BrokerState,
    /// How many partitions it leads.
    pub leaders: u32,
    /// How many replicas it has.
    pub replicas: u32,
    pub rack: Option<String>,
}

impl From<&BrokerCard> for BrokerListCommandRow {
    fn from(card: &BrokerCard) -> BrokerListCommandRow {
        BrokerListCommandRow {
            id: card.id,
            port: card.port,
            state: card.state.clone(),
            leaders: card.leaders,
            replicas: card.replicas,
            rack: card.rack.clone(),
        }
    }
}

/// What `status` reports.
pub struct ClusterStatus {
    pub brokers: Vec<BrokerListCommandRow>,
    pub dedicated_controllers: Vec<BrokerListCommandRow>,
    /// The active controller.
    pub controller: Option<BrokerId>,
    /// The brokers whose disk is full.
    pub full_disks: Vec<BrokerId>,
    /// `None` if no broker answers.
    pub partitions: Option<StatusPartitionCounts>,
    /// The assessment, the most important finding first.
    pub findings: Vec<Finding>,
    /// The causes, with `--why`.
    pub diagnosis: Option<ClusterDiagnosisReport>,
    /// The address of the HTTP API.
    pub http_url: Option<String>,
    pub source: StatusSource,
}

/// What only one kind of host knows.
pub enum StatusSource {
    Hosted(HostedStatus),
    Attached(Box<AttachedStatus>),
}

/// What the process that runs the brokers knows.
pub struct HostedStatus {
    pub is_paused: bool,
    /// The number of active faults; `None` while an incident conceals it.
    pub faults: Option<u64>,
    /// `None` if the cluster's own producers have no ledger, and no loss is known.
    pub records: Option<RecordCounts>,
}

/// What a client knows about its own view of a cluster.
pub struct AttachedStatus {
    /// What the cluster is called here.
    pub name: String,
    pub connection: AttachedClusterStatus,
    /// Whether the cluster has answered the request for its quorum, if only with a denial.
    pub knows_quorum: bool,
    pub totals: PartitionHealthCounts,
    pub not_seen: Vec<UnseenPart>,
}

fn describe_unseen(UnseenPart { part, why, right, grant }: &UnseenPart) -> String {
    match (right, grant) {
        (Some(right), Some(grant)) => format!("not seen: {part}, for want of {right}:\n  {grant}"),
        _ => format!("not seen: {part}, {why}"),
    }
}

/// The number of partitions, and of those with a problem.
#[derive(Clone, Copy, Default)]
pub struct StatusPartitionCounts {
    pub all: u64,
    pub leaderless: u64,
    /// A replica on a broker that is down counts as out of sync, even while the ISR lists it.
    pub under_replicated: u64,
    /// The smaller count of the metadata, while no controller has removed such replicas from the
    /// ISRs.
    pub under_replicated_in_metadata: Option<u64>,
    internal: InternalPartitionCounts,
}

/// How many partitions in each of the [`StatusPartitionCounts`] belong to internal topics.
#[derive(Clone, Copy, Default)]
struct InternalPartitionCounts {
    all: usize,
    leaderless: usize,
    under_replicated: usize,
}

impl StatusPartitionCounts {
    /// Counts the partitions of a cluster. An ISR that lists a broker that is down is incomplete.
    pub fn count(cluster: &dyn ClusterFacts) -> StatusPartitionCounts {
        let down = down_brokers(cluster, DownRule::AtOnce);
        let mut counts = StatusPartitionCounts::default();
        let mut in_metadata = 0;

        for partition in cluster.all_partitions() {
            let is_leaderless = PartitionProblem::Leaderless.affects(&partition, &down);
            let is_under_replicated = PartitionProblem::UnderReplicated.affects(&partition, &down);
            counts.all += 1;
            counts.leaderless += u64::from(is_leaderless);
            counts.under_replicated += u64::from(is_under_replicated);
            in_metadata += u64::from(partition.is_under_replicated);

            if is_internal(partition.topic) {
                counts.internal.all += 1;
                counts.internal.leaderless += usize::from(is_leaderless);
                counts.internal.under_replicated += usize::from(is_under_replicated);
            }
        }

        counts.under_replicated_in_metadata =
            (in_metadata < counts.under_replicated).then_some(in_metadata);
        counts
    }

    fn describe(self) -> String {
        let StatusPartitionCounts { leaderless, under_replicated, internal, .. } = self;
        let note = match (self.under_replicated_in_metadata, internal.under_replicated) {
            (None, internal) => format_internal_note(internal),
            (Some(count), 0) => format!(" (the metadata still says {count})"),
            (Some(count), internal) => {
                format!(" ({internal} internal; the metadata still says {count})")
            }
        };
        format!(
            "{}{}, {leaderless} without a leader{}, {under_replicated} under-replicated{note}",
            format_counted_noun(self.all, "partition"),
            format_internal_note(internal.all),
            format_internal_note(internal.leaderless),
        )
    }
}

fn describe_records(RecordCounts { acked, lost, duplicated, reordered }: RecordCounts) -> String {
    if lost > acked {
        let lost = format_counted_noun(lost, "acknowledged record");
        return format!("{lost} lost, counting those of all producers");
    }
    let acked = format_counted_noun(acked, "record");
    format!("{acked} acknowledged, {lost} lost, {duplicated} read twice, {reordered} out of order")
}

/// How `status` names a problem.
enum Mention {
    /// The states of the brokers or the counts of partitions show it.
    InSummary,
    /// It has a line of its own.
    Line(String),
}

/// How `status` names a finding; `None` if it does not degrade the cluster. Clients, past losses
/// and a spare controller do not.
fn mention_of(finding: &Finding) -> Option<Mention> {
    match &finding.problem {
        Problem::NodeDown { node, .. } if node.is_dedicated_controller => None,
        Problem::NodeDown { .. }
        | Problem::Connecting
        | Problem::NoResponse
        | Problem::NoBroker { .. }
        | Problem::NoController { .. }
        | Problem::NotServing { .. }
        | Problem::NoLeader { .. }
        | Problem::UnderReplicated { .. }
        | Problem::UnreadableRecords(_) => Some(Mention::InSummary),
        Problem::BrokerSilent(_) | Problem::Stalled { .. } | Problem::ControllerCannotCommit(_) => {
            Some(Mention::Line(finding.symptom()))
        }
        Problem::StaleLeader(_) => Some(Mention::Line(format!("zombie: {}", finding.symptom()))),
        Problem::Diagnosed(diagnosis) => mention_of_diagnosis(diagnosis),

        Problem::RuleBroken(_)
        | Problem::RecordsLost(_)
        | Problem::DiskLoss(_)
        | Problem::UncleanElection(_)
        | Problem::NoSpareVoter(_)
        | Problem::Reassigning { .. } => None,
        // These come with a problem of a partition, which decides.
        Problem::CatchingUp(_) | Problem::NoCoordinator(_) => None,
        Problem::GroupLag(_)
        | Problem::GroupStuck(_)
        | Problem::CommitBeyondLogEnd(_)
        | Problem::OpenTransaction(_)
        | Problem::Throttled(_)
        | Problem::Bottleneck { .. }
        | Problem::CommitIntervalUnknown { .. } => None,
        // `ClusterStatus::health` distinguishes a timeout from a denial.
        Problem::NotObserved(_) => None,
    }
}

/// The same for a problem of a disk, a link or a client.
fn mention_of_diagnosis(diagnosis: &ClusterProblemDiagnosis) -> Option<Mention> {
    use DiagnosisCause as Cause;

    match diagnosis.cause {
        Cause::DiskFull => Some(Mention::InSummary),
        Cause::DiskFailed | Cause::NotEnoughReplicas => {
            Some(Mention::Line(diagnosis.symptom.clone()))
        }
        Cause::ClientLinkDown => Some(Mention::Line(diagnosis.summary.clone())),
        Cause::LinkDown => {
            diagnosis.separates_isr.then(|| Mention::Line(diagnosis.summary.clone()))
        }

        // Requests still succeed. A stall that follows is a finding of its own.
        Cause::LinkLosesMessages | Cause::SlowDisk | Cause::SlowLink | Cause::SlowClientLink => {
            None
        }
        // The state of the host, or a finding about a node or a partition, decides.
        Cause::Paused
        | Cause::BrokerDown
        | Cause::BrokerUnreachable
        | Cause::DiskDamaged
        | Cause::CatchingUp
        | Cause::Unknown => None,
        // These concern one client or group.
        Cause::TlsHandshakeFailed
        | Cause::LoginFailed
        | Cause::UnsupportedVersion
        | Cause::AccessDenied
        | Cause::RecordTooLarge
        | Cause::InvalidRecord
        | Cause::UnknownTopic
        | Cause::OffsetOutOfRange
        | Cause::ProducerFenced
        | Cause::MemberFenced
        | Cause::RequestsFail
        | Cause::RecordsDeleted
        | Cause::NoLeader
        | Cause::NoMember
        | Cause::Rebalances
        | Cause::OpenTransaction
        | Cause::Quota
        | Cause::HotPartition
        | Cause::StuckConsumer
        | Cause::SlowConsumer => None,
    }
}

impl ClusterStatus {
    /// The health, which decides the exit code of `kafkarium status`.
    pub fn health(&self) -> ClusterHealth {
        let Some(partitions) = self.partitions else { return ClusterHealth::Unreachable };
        let can_fail_over = match &self.source {
            StatusSource::Hosted(hosted) if hosted.is_paused => return ClusterHealth::Unreachable,
            StatusSource::Hosted(_) => self.controller.is_some(),
            StatusSource::Attached(attached) => {
                attached.knows_quorum && !attached.connection.is_controller_silent
            }
        };

        // The summary counts by itself, because a simulated run may have no findings.
        let is_summary_clean =
            self.brokers.iter().all(|broker| broker.state == BrokerState::Running)
                && partitions.leaderless == 0
                && self.full_disks.is_empty();
        let has_problem = self.findings.iter().any(|finding| mention_of(finding).is_some());
        if can_fail_over && is_summary_clean && !has_problem {
            ClusterHealth::Healthy
        } else {
            ClusterHealth::Degraded
        }
    }

    /// Removes what would give away the cause of an incident.
    pub fn conceal_causes(&mut self) {
        if let StatusSource::Hosted(hosted) = &mut self.source {
            hosted.faults = None;
        }
        self.findings.retain(|finding| !matches!(finding.problem, Problem::Diagnosed(_)));
    }

    /// The status for people.
    pub fn to_text(&self) -> String {
        let mut lines = vec![self.headline()];
        lines.extend(self.racks().map(|(line, _)| line));
        lines.extend(self.node_lines());
        lines.extend(self.partitions.map(StatusPartitionCounts::describe));
        lines.extend(self.problem_lines());

        match &self.source {
            StatusSource::Hosted(hosted) => {
                if hosted.is_paused {
                    lines.push(
                        "the brokers are paused, and answer no client: `run` resumes them".into(),
                    );
                }
                lines.extend(hosted.faults.map(format_fault_count));
                lines.extend(hosted.records.map(describe_records));
            }
            StatusSource::Attached(attached) => {
                if self.brokers.is_empty() {
                    let errors = attached.connection.connection_errors.iter();
                    lines.extend(errors.map(|(address, reason)| format!("{address}: {reason}")));
                }
                if self.partitions.is_some() {
                    lines.extend(format_reassignment_progress(&attached.totals));
                }
                lines.extend(attached.not_seen.iter().map(describe_unseen));
            }
        }

        lines.extend(self.http_url.iter().map(|url| format!("HTTP: {url}")));
        lines.extend(self.diagnosis.iter().map(|report| format!("\n{}", report.describe())));
        lines.join("\n")
    }

    /// The status for programs.
    pub fn to_json(&self) -> Value {
        let (hosted, attached) = match &self.source {
            StatusSource::Hosted(hosted) => (Some(hosted), None),
            StatusSource::Attached(attached) => (None, Some(attached)),
        };
        let states = |nodes: &[BrokerListCommandRow]| {
            nodes.iter().map(|node| (node.id.to_string(), node.state.name().to_owned())).collect()
        };

        let partitions = self.partitions.map(|counts| PartitionCountsReport {
            all: counts.all,
            leaderless: counts.leaderless,
            under_replicated: counts.under_replicated,
            under_replicated_in_metadata: counts.under_replicated_in_metadata,
            moving: attached.map(|attached| attached.totals.moving),
        });
        let zombie = self.findings.iter().find_map(|finding| match &finding.problem {
            Problem::StaleLeader(zombie) => Some(ZombieLeader {
                broker: zombie.broker.0,
                partitions: zombie.count.total(),
                example: zombie.name.to_string(),
            }),
            _ => None,
        });
        let silence = attached.map(|attached| {
            let errors = attached.connection.connection_errors.iter().cloned();
            errors.map(|(address, why)| UnreachableAddress { address, why }).collect()
        });

        json!(StatusReport {
            brokers: states(&self.brokers),
            dedicated_controllers: states(&self.dedicated_controllers),
            controller: self.controller.map(|id| id.0),
            partitions,
            racks: self.racks().map(|(_, racks)| racks),
            health: self.health(),
            full_disks: self.full_disks.iter().map(|id| id.0).collect(),
            problems: self.problem_lines(),
            zombie,
            http: self.http_url.clone(),
            why: self.diagnosis.as_ref().map(|report| json!(report)),
            paused: hosted.is_some_and(|hosted| hosted.is_paused),
            faults: hosted.map(|hosted| hosted.faults),
            records: hosted.map(|hosted| hosted.records),
            cluster: attached.map(|attached| attached.name.clone()),
            silence,
            not_seen: attached.map(|attached| attached.not_seen.clone()),
        })
    }

    /// The first line of the text: how many brokers are up, and which is the controller.
    pub fn headline(&self) -> String {
        let all = self.brokers.len();
        let states = self.brokers.iter().map(|broker| &broker.state);
        let controller = self.describe_controller();

        let StatusSource::Attached(attached) = &self.source else {
            let up = states.filter(|state| **state == BrokerState::Running).count();
            return format!("{up} of {all} brokers are up, {controller}");
        };
        let name = &attached.name;
        let up = states.filter(|state| state.is_responsive()).count();
        match self.partitions {
            Some(_) => format!("{name}: {up} of {all} brokers answer, {controller}"),
            None if attached.connection.is_login_refused => format!("{name}: login refused"),
            None => format!("{name}: no broker answers"),
        }
    }

    fn describe_controller(&self) -> String {
        if let Some(id) = self.controller {
            return format!("{id} is the controller");
        }

        let is_lost =
            self.findings.iter().any(|one| matches!(one.problem, Problem::NoController { .. }));
        let clause = match &self.source {
            StatusSource::Hosted(_) => "there is no controller",
            StatusSource::Attached(_) if is_lost => "but no controller does",
            StatusSource::Attached(attached) if attached.connection.is_controller_silent => {
                "and the quorum is unknown, because DescribeQuorum times out"
            }
            StatusSource::Attached(_) => "and the quorum is unknown",
        };
        clause.to_owned()
    }

    fn racks(&self) -> Option<(String, Value)> {
        racks::describe_racks(self.brokers.iter().map(|broker| (broker.id, broker.rack.as_deref())))
    }

    /// The brokers that have a problem, and all dedicated controllers.
    fn node_lines(&self) -> Vec<String> {
        let mut lines = Vec::new();
        for broker in self.brokers.iter().filter(|broker| broker.state != BrokerState::Running) {
            lines.push(format!("broker {}: {}", broker.id, self.describe_state(&broker.state)));
        }

        let controllers: Vec<String> = self
            .dedicated_controllers
            .iter()
            .map(|node| format!("{} {}", node.id, self.describe_state(&node.state)))
            .collect();
        if !controllers.is_empty() {
            lines.push(format!("dedicated controllers: {}", controllers.join(", ")));
        }

        for id in &self.full_disks {
            lines.push(format!("broker {id}: the disk is full, so it accepts no records"));
        }
        lines
    }

    fn describe_state(&self, state: &BrokerState) -> String {
        let is_attached = matches!(self.source, StatusSource::Attached(_));
        match state {
            // A client cannot see that a broker starts.
            BrokerState::Starting if is_attached => "no answer yet".to_owned(),
            BrokerState::Fenced if is_attached => "fenced, but it answers clients".to_owned(),
            state => state.description(),
        }
    }

    fn problem_lines(&self) -> Vec<String> {
        let mut lines = Vec::new();
        for finding in &self.findings {
            if let Some(Mention::Line(line)) = mention_of(finding) {
                lines.push(line);
            }
        }
        lines
    }
}

impl From<ClusterStatus> for Reply {
    fn from(mut status: ClusterStatus) -> Reply {
        let detailed = status.to_text();
        if let Some(counts) = &mut status.partitions {
            counts.internal = InternalPartitionCounts::default();
        }
        Reply::success_with_data(status.to_text(), status.to_json()).with_detailed_text(detailed)
    }
}

fn format_fault_count(faults: u64) -> String {
    match faults {
        0 => "no active fault".to_owned(),
        1 => "1 active fault: `heal` ends it".to_owned(),
        faults => format!("{faults} active faults: `heal` ends them"),
    }
}

/// The progress of the reassignment; `None`: there is none.
fn format_reassignment_progress(totals: &PartitionHealthCounts) -> Option<String> {
    if totals.moving == 0 {
        return None;
    }

    let partitions = format_counted_noun(totals.moving as usize, "partition");
    let verb = if totals.moving == 1 { "moves" } else { "move" };
    // Sizes are known later than moves.
    if totals.moving_bytes == 0 {
        return Some(format!("{partitions} {verb}"));
    }

    let copied = format_bytes(totals.moving_copied);
    let total = format_bytes(totals.moving_bytes);
    Some(format!("{partitions} {verb}: {copied} of {total} copied"))
}
