//! Applications, topics and the data between them, for the console and for programs.
//!
//! Invariants: everything follows from the behaviour of the clients. A guess has its reason
//! (`guessed`). The fields are an interface for programs: they keep their names and meanings, and
//! new ones can be added.
//!
//! Not here: how applications are found (`pipelines`), and the display.

use super::PartitionSeverity;
use super::{Measured, Rate};
use kafkarium_base::format::format_duration;
use kafkarium_command::predicate::PipelinePredicateDirection;
use kafkarium_protocol::telemetry::ClientMetrics;
use serde::{Deserialize, Serialize};
use std::fmt;
use std::sync::Arc;
use utoipa::ToSchema;

/// What clients read and write, over the last minute.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, ToSchema)]
#[schema(as = Pipelines)]
pub struct PipelineGraph {
    /// The applications that write or read, by name.
    pub applications: Vec<PipelineApplication>,
    /// The topics that are written or read, by name.
    pub topics: Vec<PipelineTopic>,
    /// The application with the longest delay, if records wait for any.
    pub bottleneck: Option<PipelineBottleneck>,
}

/// An application: clients that belong together.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, ToSchema)]
#[schema(as = Application)]
pub struct PipelineApplication {
    /// The name of its group, of its framework or of its client.
    pub name: Arc<str>,
    /// The framework that runs it.
    pub kind: ApplicationFramework,
    /// Its consumer groups.
    pub groups: Vec<Arc<str>>,
    /// Members of those groups.
    pub members: usize,
    /// The software of its clients: `librdkafka 2.8.0`.
    pub software: Vec<Arc<str>>,
    /// Its processes on the brokers' machine.
    pub processes: Vec<LocalProcess>,
    /// Why its clients are taken for one application, if they do not report it themselves.
    pub guessed: Option<String>,
    /// What it reads, by topic.
    pub reads: Vec<PipelineEdge>,
    /// What it writes, by topic.
    pub writes: Vec<PipelineEdge>,
    /// Records a second over the last minute, the newest last: what it reads, or writes if it reads
    /// nothing.
    #[serde(skip)]
    pub history: Vec<u64>,
    /// The longest recent time that one of its consumers took before it requested more records, in
    /// milliseconds.
    pub pause_ms: u64,
    /// The longest recent time that brokers throttled it because it has used up a quota, in
    /// milliseconds.
    pub throttle_ms: u64,
    /// The metrics that its clients report, the worst of each.
    #[serde(skip_serializing_if = "ClientMetrics::is_empty")]
    #[schema(value_type = ClientMetricsSchema)]
    pub measured: ClientMetrics,
}

// The schema of `ClientMetrics`. A derive in `protocol` would delay the build of every layer.
/// What the clients of an application measure of themselves (KIP-714), the worst of them.
#[derive(ToSchema)]
#[expect(dead_code, reason = "only the schema is used")]
#[schema(as = Measured)]
struct ClientMetricsSchema {
    /// The mean time that a producer waits for a response, in microseconds.
    #[schema(required = false)]
    request_latency_us: u64,
    /// The mean time that a record waits in a producer before it is sent, in microseconds.
    #[schema(required = false)]
    queue_time_us: u64,
    /// The records that a producer sent again since its last report.
    #[schema(required = false)]
    retries: u64,
    /// The longest time between two polls of a consumer, in microseconds.
    #[schema(required = false)]
    between_polls_us: u64,
    /// The part of its time that a consumer waits for records, in millionths.
    #[schema(required = false)]
    idle_ratio: u64,
    /// The mean time that a consumer waits for the response to a commit, in microseconds.
    #[schema(required = false)]
    commit_latency_us: u64,
}

/// The framework of an application.
#[derive(
    Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Default, Serialize, Deserialize, ToSchema,
)]
#[serde(rename_all = "snake_case")]
#[schema(as = Kind)]
pub enum ApplicationFramework {
    /// None: plain clients.
    #[default]
    Clients,
    /// Kafka Streams.
    Streams,
    /// A connector of Kafka Connect.
    Connect,
    /// Spark's Structured Streaming.
    Spark,
    Flink,
    /// A load or reader that a command of kafkarium started.
    Load,
}

impl ApplicationFramework {
    /// Its name for people; empty for plain clients.
    pub fn label(self) -> &'static str {
        match self {
            ApplicationFramework::Clients => "",
            ApplicationFramework::Streams => "Kafka Streams",
            ApplicationFramework::Connect => "Kafka Connect",
            ApplicationFramework::Spark => "Spark",
            ApplicationFramework::Flink => "Flink",
            ApplicationFramework::Load => "kafkarium",
        }
    }
}

/// A process on the brokers' machine.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, ToSchema)]
#[schema(as = Process)]
pub struct LocalProcess {
    pub pid: u32,
    /// The program, or the script that an interpreter runs.
    pub name: Arc<str>,
}

/// The traffic between an application and a topic.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, ToSchema)]
#[schema(as = Edge)]
pub struct PipelineEdge {
    pub topic: Arc<str>,
    /// Records a second; `None` if they are not counted.
    #[schema(value_type = Option<u64>)]
    pub records_per_s: Option<Rate>,
    /// Records a second that the group commits, averaged over a quarter of a minute.
    #[schema(value_type = Option<u64>)]
    pub commits_per_s: Option<Rate>,
    /// Bytes a second, as they are on the wire.
    pub bytes_per_s: Option<u64>,
    /// The lag of the group's committed offsets, in records.
    #[serde(serialize_with = "serialize_if_current")]
    #[schema(value_type = Option<u64>)]
    pub waits: Measured,
    /// The age of the records when they pass, in milliseconds. For reads: since they were written,
    /// until a group that lags commits them. For writes of an application that also reads: since
    /// the records that they were made from were written.
    pub age_ms: Option<u64>,
    /// No other application writes or reads the topic: it is the application's own state.
    pub own: bool,
}

/// A topic between applications.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, ToSchema)]
#[schema(as = PipedTopic)]
pub struct PipelineTopic {
    pub name: Arc<str>,
    pub partitions: usize,
    /// Records a second that all producers write to it.
    #[schema(value_type = u64)]
    pub records_per_s: Rate,
    /// The severity of its worst partition.
    #[serde(skip)]
    pub severity: PartitionSeverity,
    /// The same over the last minute, the newest last; empty if only its producers report it.
    #[serde(skip)]
    pub history: Vec<u64>,
}

/// An application that reads fewer records than are written.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, ToSchema)]
#[schema(as = Bottleneck)]
pub struct PipelineBottleneck {
    pub application: Arc<str>,
    /// The topic that it lags behind in.
    pub topic: Arc<str>,
    /// The lag in records.
    pub waits: u64,
    /// The age of the oldest record that waits, in milliseconds.
    pub behind_ms: u64,
    /// Records a second that it reads.
    #[schema(value_type = u64)]
    pub takes_per_s: Rate,
    /// Records a second that are written.
    #[schema(value_type = u64)]
    pub offered_per_s: Rate,
}

impl PipelineBottleneck {
    /// The rates at which it reads and at which the topic is written, so that they differ.
    pub fn format_rates(&self, whole: impl Fn(u64) -> String) -> [String; 2] {
        self.takes_per_s.format_pair(self.offered_per_s, whole)
    }
}

impl fmt::Display for PipelineBottleneck {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let PipelineBottleneck { application, topic, waits, .. } = self;
        let [takes_per_s, offered_per_s] = self.format_rates(|whole| whole.to_string());
        write!(
            f,
            "{application} is the bottleneck: it takes {takes_per_s} records/s of {offered_per_s} \
             from {topic}, and {waits} wait."
        )
    }
}

impl PipelineApplication {
    /// The topics that it reads, or those that it writes.
    pub fn edges(&self, access: PipelinePredicateDirection) -> &[PipelineEdge] {
        match access {
            PipelinePredicateDirection::Read => &self.reads,
            PipelinePredicateDirection::Write => &self.writes,
        }
    }
}

/// The metrics that a client reports, each as a name and a value.
pub fn labeled_client_metrics(measured: &ClientMetrics) -> Vec<(&'static str, String)> {
    let time = |us: u64| match us {
        ..10_000 => format!("{}.{} ms", us / 1_000, us / 100 % 10),
        _ => format_duration(us / 1_000),
    };

    let metrics = [
        ("sends take", measured.request_latency_us.map(time)),
        ("queued for", measured.queue_time_us.map(time)),
        ("sent again", measured.retries.map(|records| records.to_string())),
        ("poll every", measured.between_polls_us.map(time)),
        ("idle", measured.idle_ratio.map(|ratio| format!("{} %", ratio / 10_000))),
        ("commits in", measured.commit_latency_us.map(time)),
    ];
    metrics.into_iter().filter_map(|(name, value)| Some((name, value?))).collect()
}

impl PipelineGraph {
    pub fn application(&self, name: &str) -> Option<&PipelineApplication> {
        self.applications.iter().find(|one| *one.name == *name)
    }

    /// The applications that write or read a topic, by name.
    pub fn applications_accessing(
        &self,
        access: PipelinePredicateDirection,
        topic: &str,
    ) -> Vec<String> {
        let is_match =
            |one: &&PipelineApplication| one.edges(access).iter().any(|edge| *edge.topic == *topic);
        self.applications.iter().filter(is_match).map(|one| one.name.to_string()).collect()
    }
}

/// JSON has `null` for an old lag.
pub(crate) fn serialize_if_current<S: serde::Serializer>(
    lag: &Measured,
    serializer: S,
) -> Result<S::Ok, S::Error> {
    lag.lower_bound().serialize(serializer)
}
