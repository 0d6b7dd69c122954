//! A scripted cluster behind the console's door: five brokers, 28 partitions, and broker 2 that
//! died 2.4 s ago.
//!
//! It answers like a host, from a table, and runs nothing. Tests can read the submitted commands.

pub(crate) mod attached;
mod dashboard;
mod faults;
mod groups;
mod pipelines;
mod topics;
mod xray;

use kafkarium_command::{
    CommandCompletionSource, CommandDoc, CompletionCandidate, ConsoleCommandOutcome, DisplayRecord,
    LineCompletion, ProduceFormInput, command_docs, complete,
};
use kafkarium_view::*;
use std::sync::Arc;

/// The state of the scripted cluster.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Scenario {
    /// All in sync.
    Healthy,
    /// Broker 2 died 1.2 s ago and is not fenced yet.
    BeforeFencing,
    /// Broker 2 died 2.4 s ago; the leaders have moved.
    Failover,
    /// Broker 2 is back and copies.
    CatchingUp,
    /// No broker answers.
    NoBroker,
    /// All brokers start.
    Starting,
    /// Too few voters.
    NoController,
    /// Nothing has been created.
    Empty,
    /// Nine brokers, 10,000 partitions.
    Large,
    /// As [`Scenario::Healthy`], with a share group, a group of Kafka Streams, and one whose member
    /// reads from a follower.
    GroupKinds,
}

impl Scenario {
    /// All scenes.
    pub(crate) const ALL: [Scenario; 9] = [
        Scenario::Healthy,
        Scenario::BeforeFencing,
        Scenario::Failover,
        Scenario::CatchingUp,
        Scenario::NoBroker,
        Scenario::Starting,
        Scenario::NoController,
        Scenario::Empty,
        Scenario::Large,
    ];
}

/// Name, epoch, high watermark, rate, replicas as `broker role behind`: `L` leader, `s` in sync,
/// `d` dead, `l` last complete copy, `o` out of sync, `c` catching up.
type PartitionSpec = (&'static str, i32, i64, u64, &'static str);

const UNHEALTHY_PARTITIONS: [PartitionSpec; 7] = [
    ("clicks-1", 4, 88_102, 0, "2l0 5o3100"),
    ("payments-2", 3, 40_418, 0, "4L0 1s3 5s415"),
    ("orders-0", 8, 12_866, 212, "3L0 1s2 2d20"),
    ("orders-3", 6, 12_602, 198, "1L0 2d487 4s1"),
    ("payments-0", 5, 39_977, 88, "4L0 2d8 3s1"),
    ("inventory-1", 3, 5_120, 31, "1L0 2d3 5s0"),
    ("orders-5", 4, 12_711, 205, "5L0 2d504 3s1"),
];

const HEALTHY_PARTITIONS: [PartitionSpec; 21] = [
    ("orders-1", 5, 12_690, 208, "3L0 4s1 5s1"),
    ("orders-2", 5, 12_733, 211, "4L0 1s1 5s1"),
    ("orders-4", 3, 12_655, 201, "5L0 1s1 3s1"),
    ("payments-1", 2, 40_120, 93, "3L0 1s0 4s0"),
    ("payments-3", 2, 40_233, 90, "1L0 3s1 4s2"),
    ("clicks-0", 2, 87_990, 402, "1L0 3s1"),
    ("clicks-2", 2, 88_240, 398, "3L0 4s1"),
    ("clicks-3", 2, 88_051, 405, "4L0 1s1"),
    ("inventory-0", 1, 5_098, 30, "5L0 1s2 3s1"),
    ("__consumer_offsets-17", 2, 2_211, 6, "4L0 1s1 3s1"),
    ("__consumer_offsets-31", 2, 2_308, 7, "1L0 3s2 4s2"),
    ("__transaction_state-4", 2, 2_405, 8, "3L0 1s1 4s1"),
    ("audit-0", 2, 2_502, 9, "1L0 3s2 4s2"),
    ("audit-1", 2, 2_599, 10, "4L0 1s1 3s1"),
    ("audit-2", 2, 2_696, 11, "3L0 1s1 4s2"),
    ("metrics-0", 2, 2_793, 12, "5L0 1s1 4s1"),
    ("metrics-1", 2, 2_890, 13, "1L0 3s1 4s1"),
    ("metrics-2", 2, 2_987, 14, "3L0 4s1 5s1"),
    ("metrics-3", 2, 3_084, 15, "4L0 1s1 5s0"),
    ("sessions-0", 2, 3_181, 16, "5L0 3s1 4s1"),
    ("sessions-1", 2, 3_278, 17, "1L0 4s1 5s1"),
];

/// A console backend that serves a scripted scenario and records the commands that it gets.
#[derive(Debug)]
pub(crate) struct FakeCluster {
    /// What it looks like.
    pub scenario: Scenario,
    /// Paused by a command.
    pub paused: bool,
    /// It was recorded for ten seconds, four times a second, and at its facts.
    pub has_recording: bool,
    /// The cluster is remote.
    pub attached: Option<AttachedClusterStatus>,
    /// Every line that was submitted.
    pub submitted: Vec<String>,
    /// Everything produced by hand.
    pub produced: Vec<ProduceFormInput>,
    /// The commands that asked for records before and after an application.
    pub tapped: Vec<String>,
    /// Passwords that were set.
    pub passwords: Vec<NewScramCredential>,
    /// The current SQL query.
    pub sql_query: Option<String>,
    /// Link faults besides the dead broker, and details of links and commands.
    pub link_faults: bool,
    /// The number of rows built so far: drawing must not need more than are in view.
    pub rows_built: usize,
    commands: Vec<CommandDoc>,
    replies: Vec<ConsoleCommandReply>,
    next_id: u64,
}

pub(crate) const NOW_MS: u64 = 3_600_000;
/// 12:04:31.520 of the day.
const WALL_MS: i64 = 43_471_520;

impl FakeCluster {
    /// A cluster that looks like `scenario`.
    pub(crate) fn new(scenario: Scenario) -> FakeCluster {
        FakeCluster {
            scenario,
            paused: false,
            has_recording: false,
            attached: None,
            submitted: Vec::new(),
            produced: Vec::new(),
            tapped: Vec::new(),
            passwords: Vec::new(),
            sql_query: None,
            link_faults: false,
            rows_built: 0,
            commands: command_docs(),
            replies: Vec::new(),
            next_id: 1,
        }
    }

    fn reply(&mut self, line: &str, outcome: ConsoleCommandOutcome) -> SubmittedCommandId {
        let id = SubmittedCommandId(self.next_id);
        self.next_id += 1;
        self.replies.push(ConsoleCommandReply::new(id, line.to_string(), outcome));
        id
    }

    fn has_dead_broker(&self) -> bool {
        matches!(self.scenario, Scenario::Failover | Scenario::BeforeFencing)
    }

    fn brokers(&self) -> Vec<BrokerCard> {
        let count = match self.scenario {
            Scenario::Empty | Scenario::NoBroker | Scenario::Starting | Scenario::NoController => 3,
            Scenario::Large => 9,
            _ => 5,
        };
        (1..=count).map(|id| self.broker(id)).collect()
    }

    fn broker(&self, id: i32) -> BrokerCard {
        let rates = [900_000, 820_000, 800_000, 900_000, 300_000];
        let rate = rates[(id as usize - 1) % 5];
        let history: Vec<u64> =
            (0..32).map(|n| rate / 2 + (n * 7 + id as u64 * 3) % 5 * rate / 8).collect();
        let mut card = BrokerCard {
            id: BrokerId(id),
            port: 9_091 + id as u16,
            rack: None,
            state: BrokerState::Running,
            since_ms: 0,
            cause: String::new(),
            fenced_at_ms: None,
            last_heartbeat_ms: None,
            quorum: match id {
                1 => QuorumRoleView::Controller,
                2 | 3 => QuorumRoleView::Voter,
                _ => QuorumRoleView::Observer,
            },
            leaders: [8, 4, 8, 8, 3][(id as usize - 1) % 5],
            replicas: [17, 11, 18, 17, 9][(id as usize - 1) % 5],
            bytes_in_per_s: Some(rate),
            bytes_out_per_s: Some(rate * 2),
            records_in_per_s: Rate::per_second(rate / 300),
            in_history: history.clone(),
            out_history: history.iter().rev().copied().collect(),
            disk_bytes: Some(41_000_000 * id as u64),
            disk_used_permille: (id != 3).then_some(380 + 20 * id as u16),
            faults: Vec::new(),
            next_wake: (id == 1)
                .then(|| NextBrokerTimer { at_ms: NOW_MS + 80, why: "heartbeat".into() }),
        };
        if id == 5 && !matches!(self.scenario, Scenario::Large | Scenario::Healthy) {
            card.faults = vec![FaultBadge { kind: FaultGlyphKind::Slow, text: "+200 ms".into() }];
        }
        let kill = |card: &mut BrokerCard, ago: u64, fence: u64| {
            card.state = BrokerState::Killed;
            card.since_ms = NOW_MS - ago;
            card.cause = "kill −9".into();
            card.leaders = 0;
            card.fenced_at_ms = Some(NOW_MS - ago + fence);
        };
        match (self.scenario, id) {
            (Scenario::BeforeFencing, 2) => kill(&mut card, 1_200, 2_000),
            (Scenario::Failover, 2) => kill(&mut card, 2_400, 2_000),
            (Scenario::NoBroker, 1) => {
                card.state =
                    BrokerState::Crashed { message: "high watermark 12 beyond log end 11".into() };
            }
            (Scenario::NoBroker, 3) => card.state = BrokerState::Suspended,
            (Scenario::NoBroker, _) | (Scenario::NoController, 2 | 3) => {
                kill(&mut card, 9_000, 600)
            }
            (Scenario::Starting, _) => {
                card.state = BrokerState::Starting;
                card.since_ms = NOW_MS - 400;
            }
            _ => {}
        }
        card
    }

    fn partition_specs(&self) -> Vec<(PartitionSeverity, PartitionSpec)> {
        let severity = |name: &str| match (self.scenario, name) {
            (Scenario::Healthy, _) => PartitionSeverity::Healthy,
            (_, "clicks-1") => PartitionSeverity::NoLeader,
            (_, "payments-2") => PartitionSeverity::Stalled,
            _ => PartitionSeverity::MissingCopy,
        };
        let mut lines: Vec<_> =
            UNHEALTHY_PARTITIONS.iter().map(|line| (severity(line.0), *line)).collect();
        lines.extend(HEALTHY_PARTITIONS.iter().map(|line| (PartitionSeverity::Healthy, *line)));
        lines
    }

    fn row(&self, severity: PartitionSeverity, line: PartitionSpec) -> PartitionRow {
        let (name, epoch, high_watermark, rate, replicas) = line;
        let (topic, partition) = name.rsplit_once('-').expect("a partition's name");
        let stalled = severity == PartitionSeverity::Stalled;
        let waiting = if stalled { 415 } else { 2 };
        let end = high_watermark + waiting;
        let replicas: Vec<ReplicaView> =
            replicas.split(' ').map(|text| self.replica(text, end)).collect();
        let isr = replicas
            .iter()
            .filter(|replica| replica.in_isr)
            .map(|replica| replica.broker)
            .collect();
        let leader = replicas
            .iter()
            .find(|replica| replica.role == ReplicaSyncStatus::Leader)
            .map(|replica| replica.broker);
        PartitionRow {
            name: PartitionName::new(topic, partition.parse().expect("a number")),
            folded: CollapsedPartitions::default(),
            summary: None,
            severity,
            leader,
            leader_epoch: epoch,
            is_under_replicated: replicas.iter().any(|replica| !replica.in_isr),
            leader_changed_ms: (self.scenario == Scenario::Failover && name == "orders-0")
                .then_some(NOW_MS - 350),
            isr,
            elr: Vec::new(),
            min_isr: 2,
            log_start: 0,
            high_watermark: Some(high_watermark),
            records_per_s: leader.map(|_| Rate::per_second(rate)),
            stalled_since_ms: stalled.then_some(NOW_MS - 3_100),
            reason: String::new(),
            refusal: None,
            replicas,
        }
    }

    fn replica(&self, text: &str, end: i64) -> ReplicaView {
        let (broker, rest) = text.split_at(1);
        let (role, behind) = rest.split_at(1);
        let behind: u64 = behind.parse().expect("a number");
        let healthy = self.scenario == Scenario::Healthy;
        let role = match role {
            "L" => ReplicaSyncStatus::Leader,
            "l" if healthy => ReplicaSyncStatus::Leader,
            "s" => ReplicaSyncStatus::InSync,
            "d" | "o" if healthy => ReplicaSyncStatus::InSync,
            "d" if self.scenario == Scenario::CatchingUp => ReplicaSyncStatus::CatchingUp,
            "d" => ReplicaSyncStatus::Dead,
            "l" => ReplicaSyncStatus::LastComplete,
            _ => ReplicaSyncStatus::OutOfSync,
        };
        let behind = if healthy { behind.min(1) } else { behind };
        ReplicaView {
            broker: BrokerId(broker.parse().expect("a number")),
            role,
            log_start: 0,
            log_end: Some(end - behind as i64),
            behind,
            last_caught_up: None,
            to_truncate: 0,
            in_isr: matches!(
                role,
                ReplicaSyncStatus::Leader
                    | ReplicaSyncStatus::InSync
                    | ReplicaSyncStatus::LastComplete
            ),
        }
    }

    fn rows(&mut self, request: &ViewRequest) -> VisiblePartitionRows {
        if matches!(self.scenario, Scenario::Empty | Scenario::NoBroker | Scenario::Starting) {
            return VisiblePartitionRows::default();
        }
        if self.scenario == Scenario::Large {
            return self.large_rows(request);
        }
        let (invert, text) = match request.filter.strip_prefix('!') {
            Some(text) => (true, text),
            None => (false, &request.filter[..]),
        };
        let kept: Vec<_> = self
            .partition_specs()
            .into_iter()
            .filter(|(_, line)| text.is_empty() || line.0.contains(&text.to_lowercase()) != invert)
            .map(|(severity, line)| self.row(severity, line))
            .collect();
        let all = if request.sort == PartitionRowOrder::Topic {
            dashboard::group_by_topic(kept, request)
        } else {
            kept
        };
        let index_of = |name: &PartitionName| all.iter().position(|row| row.name == *name);
        let selected = request.selected.as_ref();
        let selected_index = selected.and_then(|name| {
            index_of(name).or(index_of(&PartitionName::all_of_topic(&name.topic)))
        });
        let rows: Vec<PartitionRow> =
            all.iter().skip(request.first_row).take(request.row_count).cloned().collect();
        self.rows_built += rows.len();
        VisiblePartitionRows {
            total: all.len(),
            first: request.first_row,
            selected_index,
            rows,
            topics: Vec::new(),
        }
    }

    fn large_rows(&mut self, request: &ViewRequest) -> VisiblePartitionRows {
        const TOTAL: usize = 10_000;
        let rows: Vec<PartitionRow> = (request.first_row
            ..TOTAL.min(request.first_row + request.row_count))
            .map(|index| {
                let mut row = self.row(
                    PartitionSeverity::Healthy,
                    HEALTHY_PARTITIONS[index % HEALTHY_PARTITIONS.len()],
                );
                row.name = PartitionName::new("big", index as i32);
                row
            })
            .collect();
        self.rows_built += rows.len();
        let selected_index = request.selected.as_ref().map(|name| name.partition as usize);
        VisiblePartitionRows {
            total: TOTAL,
            first: request.first_row,
            rows,
            selected_index,
            topics: Vec::new(),
        }
    }

    fn totals(&self) -> PartitionHealthCounts {
        let counts = match self.scenario {
            Scenario::Healthy => (0, 0, 0, 28),
            Scenario::Large => (0, 0, 0, 10_000),
            Scenario::Empty | Scenario::NoBroker | Scenario::Starting => (0, 0, 0, 0),
            Scenario::BeforeFencing => (4, 3, 0, 21),
            Scenario::CatchingUp => (0, 1, 5, 22),
            _ => (1, 1, 5, 21),
        };
        PartitionHealthCounts {
            partitions: counts.0 + counts.1 + counts.2 + counts.3,
            no_leader: counts.0,
            stalled: counts.1,
            missing_copy: counts.2,
            all_in_sync: counts.3,
            bytes_in_per_s: Some(3_100_000),
            bytes_out_per_s: Some(6_400_000),
            records_in_per_s: Rate::per_second(3_412),
            ..PartitionHealthCounts::default()
        }
    }

    fn health_summary(&self) -> HealthSummary {
        let worst = |name: (&str, i32), severity, ago: u64, broker| UnhealthyPartition {
            candidates: kafkarium_view::LeaderCandidates {
                last_leader: None,
                eligible: vec![BrokerId(broker)],
                ineligible: vec![BrokerId(5)],
            },
            name: PartitionName::new(name.0, name.1),
            severity,
            since_ms: NOW_MS - ago,
            waits_for: Some(BrokerId(broker)),
        };
        let clicks = worst(("clicks", 1), PartitionSeverity::NoLeader, 2_400, 2);
        let payments = worst(("payments", 2), PartitionSeverity::Stalled, 3_100, 5);
        let death = |ago: u64, elected, fence_at_ms| OutageSummary {
            earliest_ms: None,
            took_at_least_ms: None,
            broker: BrokerId(2),
            at_ms: NOW_MS - ago,
            state: BrokerState::Killed,
            elected,
            took_ms: 310,
            fence_at_ms,
            back_at_ms: None,
            is_clean: true,
        };
        match self.scenario {
            Scenario::BeforeFencing => HealthSummary {
                last_outage: Some(death(1_200, 0, Some(NOW_MS + 800))),
                worst: vec![clicks, payments],
                ..HealthSummary::default()
            },
            Scenario::Failover => HealthSummary {
                last_outage: Some(death(2_400, 3, None)),
                worst: vec![clicks, payments],
                ..HealthSummary::default()
            },
            Scenario::CatchingUp => HealthSummary {
                catching_up: vec![BrokerCatchUpView {
                    broker: BrokerId(2),
                    replicas: 5,
                    records: 1_022,
                    truncated: 14,
                    is_fetching: true,
                }],
                worst: vec![payments],
                ..HealthSummary::default()
            },
            Scenario::NoController => HealthSummary {
                no_controller_since_ms: Some(NOW_MS - 4_200),
                election: Some(QuorumOutage {
                    voters: 3,
                    needed: 2,
                    up: 1,
                    reachable: 1,
                    ..QuorumOutage::default()
                }),
                ..HealthSummary::default()
            },
            Scenario::Empty => HealthSummary { no_topics: true, ..HealthSummary::default() },
            _ => HealthSummary::default(),
        }
    }

    fn timeline(&self, request: &ViewRequest) -> Timeline {
        let event = |id, ago: u64, ongoing, kind, text: &str, broker: Option<i32>| TimelineEvent {
            cause: None,
            id,
            at_ms: NOW_MS - ago,
            since_ms: None,
            until_ms: None,
            ongoing,
            kind,
            text: text.into(),
            broker: broker.map(BrokerId),
            partition: (kind == TimelineEventKind::IsrShrunk)
                .then(|| PartitionName::new("clicks", 1)),
        };
        let mut events = Vec::new();
        if !matches!(self.scenario, Scenario::Healthy | Scenario::Empty | Scenario::Large) {
            events.push(event(
                1,
                46_000,
                true,
                TimelineEventKind::DiskSlow,
                "broker 5 disk +200 ms",
                Some(5),
            ));
            events.push(event(
                2,
                31_000,
                false,
                TimelineEventKind::IsrShrunk,
                "clicks-1 ISR 2,5 → 2",
                None,
            ));
        }
        if self.has_dead_broker() {
            events.push(event(
                3,
                2_400,
                true,
                TimelineEventKind::BrokerDied,
                "kill −9 broker 2",
                Some(2),
            ));
        }
        if self.scenario == Scenario::Failover {
            events.push(event(
                4,
                1_200,
                false,
                TimelineEventKind::Fenced,
                "fenced 2, 3 leaders",
                Some(2),
            ));
            events.push(event(
                5,
                600,
                false,
                TimelineEventKind::LeaderElected,
                "orders-0 led by 3, epoch 8",
                Some(3),
            ));
        }
        let samples = request.strip_samples as u64;
        Timeline {
            end_ms: request.end_ms.unwrap_or(NOW_MS),
            window_ms: request.window_ms,
            events,
            dropped: 0,
            stalls: (0..samples)
                .map(|n| u32::from(n * 10 > samples * 9) * 4 + u32::from(n * 4 > samples))
                .collect(),
            bytes_in: (0..samples).map(|n| 2_000_000 + n * 7 % 5 * 400_000).collect(),
        }
    }

    fn explain(&self, about: &ExplanationSubject) -> Option<CausalExplanation> {
        let step = |ago: u64, kind, text: &str| CausalExplanationStep {
            at_ms: NOW_MS - ago,
            kind,
            text: text.into(),
            expected: false,
        };
        (self.scenario == Scenario::Failover).then(|| CausalExplanation {
            about: about.clone(),
            question: "Why does payments-2's high watermark stand at 40,418?".into(),
            steps: vec![
                step(46_000, TimelineEventKind::DiskSlow, "You slowed broker 5's disk by 200 ms a write."),
                step(
                    44_200,
                    TimelineEventKind::HighWatermarkStalled,
                    "Its fetches now take 410 ms; it is 412 records behind.",
                ),
                CausalExplanationStep {
                    at_ms: NOW_MS + 26_900,
                    kind: TimelineEventKind::IsrShrunk,
                    text:
                        "If nothing changes, 5 leaves the ISR (replica.lag.time.max.ms = 30 s) and the high watermark \
                           jumps to 40,830."
                            .into(),
                    expected: true,
                },
            ],
            truncated: true,
        })
    }
}

/// The recorded moments: every quarter of a second, and each fact.
fn recorded_times() -> Vec<u64> {
    let mut times: Vec<u64> =
        (1..=40).map(|quarter| NOW_MS - quarter * 250).chain(EVENTS.map(|(_, at)| at)).collect();
    times.sort_unstable();
    times.dedup();
    times
}

/// The facts of a failover that are in the recording, and when they happened.
const EVENTS: [(u64, u64); 3] = [(3, NOW_MS - 2_400), (4, NOW_MS - 1_200), (5, NOW_MS - 600)];

fn recording_range(at_ms: Option<u64>) -> RecordedTimeRange {
    let times = recorded_times();
    let shown = at_ms.unwrap_or(NOW_MS);
    let event_before = EVENTS.into_iter().rfind(|(_, at)| *at < shown);
    RecordedTimeRange {
        first_ms: times[0],
        last_ms: times[times.len() - 1],
        previous_ms: times.iter().copied().rfind(|at| *at < shown),
        next_ms: at_ms.and_then(|at_ms| times.iter().copied().find(|at| *at > at_ms)),
        event_before,
        event_after: at_ms.and_then(|at_ms| EVENTS.into_iter().find(|(_, at)| *at > at_ms)),
    }
}

impl FakeCluster {
    /// The view at a recorded moment: before the kill the cluster is healthy.
    fn view_at(&self, at_ms: u64, request: &ViewRequest) -> ClusterView {
        let at_ms =
            recorded_times().into_iter().rfind(|at| *at <= at_ms).unwrap_or(recorded_times()[0]);
        let behind_ms = NOW_MS - at_ms;
        let scene = if behind_ms > 2_400 { Scenario::Healthy } else { self.scenario };
        let mut then = FakeCluster { has_recording: true, ..FakeCluster::new(scene) };
        let view = then.view(&ViewRequest { at_ms: None, ..request.clone() });
        ClusterView {
            at_ms,
            wall_ms: WALL_MS - i64::try_from(behind_ms).expect("a few seconds"),
            clock: ViewTimeMode::Rewound { behind_ms },
            recorded: Some(recording_range(Some(at_ms))),
            timeline: self.timeline(request),
            partition_detail: view.partition_detail.clone().map(|mut xray| {
                // Only the last second has details.
                let is_known = behind_ms <= 1_000;
                xray.replicas
                    .iter_mut()
                    .filter(|_| !is_known)
                    .for_each(|replica| replica.batches = None);
                xray
            }),
            ..ClusterView::clone(&view)
        }
    }
}

impl FakeCluster {
    fn group_summaries(&self, row_count: usize) -> GroupSummaries {
        dashboard::group_summaries(self.groups(&GroupsViewParameters {
            row_count,
            spark_samples: 12,
            ..Default::default()
        }))
    }

    fn groups(&self, request: &GroupsViewParameters) -> GroupsScreenData {
        let mut groups = groups::view(request, NOW_MS, self.scenario);
        if self.attached.as_ref().is_some_and(|attached| attached.is_loading) {
            groups.rows.iter_mut().for_each(|row| row.lag = kafkarium_view::Measured::Awaited);
        }
        groups
    }
}

impl ConsoleBackend for FakeCluster {
    fn view(&mut self, request: &ViewRequest) -> Arc<ClusterView> {
        let brokers = self.brokers();
        let servers: Vec<String> =
            brokers.iter().map(|card| format!("localhost:{}", card.port)).collect();
        let faults = self.has_dead_broker() as u64;
        if let Some(at_ms) = request.at_ms.filter(|_| self.has_recording) {
            return Arc::new(self.view_at(at_ms, request));
        }
        let detail = request.partition_detail.as_ref();
        let mut view = ClusterView {
            at_ms: NOW_MS,
            wall_ms: WALL_MS,
            recorded: self.has_recording.then(|| recording_range(None)),
            pipelines: request.pipelines.map(|_| Box::new(pipelines::view())),
            partition_detail: detail.and_then(|request| xray::view(request, self.scenario)),
            link: request.link.filter(|_| self.link_faults).map(faults::link_view).map(Box::new),
            link_traffic: request.link.map(|_| faults::link_traffic()).unwrap_or_default(),
            groups: request.groups.as_ref().map(|request| self.groups(request)),
            topics: request.topics.as_ref().map(|request| topics::view(request, self.scenario)),
            group_summaries: request.group_summaries.map(|count| self.group_summaries(count)),
            client_activity: request
                .group_summaries
                .zip(request.client_activity)
                .map(|(count, columns)| {
                    dashboard::client_activity(self.group_summaries(count), columns)
                })
                .unwrap_or_default(),
            clock: if self.paused {
                ViewTimeMode::Paused { stale_ms: None }
            } else {
                ViewTimeMode::default()
            },
            host: ClusterHostView {
                world: None,
                speed_permille: None,
                attached: None,
                http: None,
                settings: None,
                name: "local".into(),
                bootstrap_servers: servers.join(","),
                can: HostCapabilities {
                    pause: true,
                    slow: true,
                    recall: self.has_recording,
                    faults: true,
                    sql: true,
                    ..HostCapabilities::default()
                },
                notice: None,
                quit_loses: (self.scenario == Scenario::Large)
                    .then(|| "The data of this run is removed.".into()),
            },
            totals: self.totals(),
            rows: self.rows(request),
            timeline: self.timeline(request),
            health: HealthSummary {
                client_errors: dashboard::client_errors(self.scenario),
                ..self.health_summary()
            },
            explanation: request.explain.as_ref().and_then(|about| self.explain(about)),
            verdict: kafkarium_view::InvariantVerdict::default(),
            ledger: (self.scenario == Scenario::Failover).then_some(LedgerView {
                acked: 31_240,
                readable: 31_238,
                ..LedgerView::default()
            }),
            faults: (0..faults)
                .map(|_| faults::killed_broker())
                .chain(self.link_faults.then(faults::link_faults).into_iter().flatten())
                .collect(),
            brokers,
            ..ClusterView::default()
        };
        let oldest = view.groups.as_ref().and_then(|groups| groups.transactions.first());
        view.health.long_transaction = oldest.and_then(|row| {
            let kafkarium_view::OpenTransaction { for_ms, timeout_ms, partitions, .. } = row.open?;
            Some(kafkarium_view::LongTransaction {
                id: Some(Arc::clone(&row.id)),
                blocked: None,
                for_ms: Some(for_ms).into(),
                state: kafkarium_view::LongTransactionState::Ongoing { timeout_ms, partitions },
                transaction_count: 1,
            })
        });
        Arc::new(match &self.attached {
            Some(attached) => attached::as_attached(view, attached),
            None => view,
        })
    }

    fn preview_deletion(&self, line: &str) -> Option<DeleteCommandPreview> {
        self.attached.as_ref().and_then(|_| attached::preview(line))
    }

    fn poll_change(&mut self) -> ViewChangeLevel {
        ViewChangeLevel::Nothing
    }

    fn submit_command(&mut self, line: &str) -> SubmittedCommandId {
        self.submitted.push(line.to_string());
        match line {
            "pause" => self.paused = true,
            "run" => self.paused = false,
            "kill 2" => self.scenario = Scenario::Failover,
            _ => {}
        }
        let outcome = match line {
            "topic list" => ConsoleCommandOutcome::Done {
                summary: String::new(),
                output: vec!["orders".into(), "clicks".into()],
                is_notice: false,
            },
            "start 4" => ConsoleCommandOutcome::Failed {
                reason: "Broker 4 is up already".into(),
                hint: String::new(),
            },
            _ => ConsoleCommandOutcome::done(format!("{line}: done")),
        };
        self.reply(line, outcome)
    }

    fn take_replies(&mut self) -> Vec<ConsoleCommandReply> {
        std::mem::take(&mut self.replies)
    }

    fn predict_effect(&self, line: &str) -> Option<PredictedCommandEffect> {
        let (severity, text) = match line {
            "kill 2" if self.has_dead_broker() => {
                (CommandEffectSeverity::Refused, "Broker 2 is dead already.")
            }
            "kill 3" => (
                CommandEffectSeverity::Severe,
                "Leaves 1 of 3 voters: no controller until one returns.",
            ),
            "kill 2" => (CommandEffectSeverity::Notice, "4 partitions get new leaders."),
            "powerloss 3" => {
                (CommandEffectSeverity::Severe, "31 records that are not synced are lost.")
            }
            "topic delete orders" => {
                (CommandEffectSeverity::Severe, "This removes 6 partitions and 610 MB of records.")
            }
            _ => return None,
        };
        Some(PredictedCommandEffect::new(severity, text))
    }

    fn inverse_command(&self, line: &str) -> Option<String> {
        line.strip_prefix("kill ").map(|broker| format!("start {broker}"))
    }

    fn complete_line(&self, line: &str) -> LineCompletion {
        struct FakeNames;
        impl CommandCompletionSource for FakeNames {
            fn broker_candidates(&self) -> Vec<CompletionCandidate> {
                let value = |id: i32| CompletionCandidate {
                    text: id.to_string(),
                    note: if id == 2 { "already dead".into() } else { "up".into() },
                    is_rejected: id == 2,
                };
                (1..=5).map(value).collect()
            }
            fn topic_candidates(&self, start: &str) -> Vec<CompletionCandidate> {
                let names = ["clicks", "orders", "payments"];
                let value = |name: &&str| CompletionCandidate {
                    text: (*name).into(),
                    ..CompletionCandidate::default()
                };
                names.iter().filter(|name| name.starts_with(start)).map(value).collect()
            }
            fn partition_candidates(&self, _: &str) -> Vec<CompletionCandidate> {
                Vec::new()
            }
            fn group_candidates(&self, _: &str) -> Vec<CompletionCandidate> {
                Vec::new()
            }
            fn load_candidates(&self) -> Vec<CompletionCandidate> {
                Vec::new()
            }
            fn consumer_candidates(&self) -> Vec<CompletionCandidate> {
                Vec::new()
            }
            fn transactional_id_candidates(&self, _: &str) -> Vec<CompletionCandidate> {
                Vec::new()
            }
            fn setting_candidates(&self, _: &str) -> Vec<CompletionCandidate> {
                Vec::new()
            }
        }
        complete(line, &FakeNames)
    }

    fn command_docs(&self) -> &[CommandDoc] {
        &self.commands
    }

    fn topics(&self, _containing: &str, limit: usize) -> Vec<TopicSummary> {
        let topic = |(name, partitions)| TopicSummary {
            name: Arc::from(name),
            partitions,
            replicas: 3,
            internal: false,
        };
        [("clicks", 4), ("orders", 6), ("payments", 4)].into_iter().map(topic).take(limit).collect()
    }

    fn produce(&mut self, draft: &ProduceFormInput) -> SubmittedCommandId {
        self.produced.push(draft.clone());
        self.reply("produce", ConsoleCommandOutcome::done("Sent 1 record to orders-3"))
    }

    fn set_password(&mut self, new: &NewScramCredential) -> Option<SubmittedCommandId> {
        self.passwords.push(new.clone());
        Some(SubmittedCommandId(0))
    }

    fn reader(&mut self) -> &mut dyn ConsoleReader {
        self
    }
}

impl ConsoleReader for FakeCluster {
    fn open_tail_reader(&mut self, _request: &TopicTailRequest) -> TailId {
        TailId(1)
    }

    fn poll_tail(&mut self, _tail: TailId, _limit: usize) -> TailUpdate {
        let record = |n: i64| DisplayRecord {
            partition: (n % 6) as i32,
            offset: 12_800 + n,
            timestamp_ms: WALL_MS - 1_000 * (12 - n),
            key: (n % 5 != 0).then(|| format!("eu-{}", 4_400 + n)),
            value: (n != 7).then(|| {
                format!(
                    "{{\"id\":{},\"total\":{}.40,\"items\":[{{\"sku\":\"a-{n}\"}}]}}",
                    88_000 + n,
                    200 + n
                )
            }),
            headers: vec![("source".into(), "web".into())],
            ..DisplayRecord::default()
        };
        TailUpdate { records: (0..12).map(record).collect(), ..TailUpdate::default() }
    }

    fn close_tail(&mut self, _tail: TailId) {}

    fn submit_read_only(&mut self, line: &str) {
        self.tapped.push(line.to_owned());
    }

    fn set_sql_query(&mut self, query: Option<&str>) {
        self.sql_query = query.map(str::to_owned);
    }
}
