//! The types that hosts return: an immutable snapshot of the cluster, reports, lessons, and the
//! counts of records. The console gets them through [`ConsoleBackend`], and programs through
//! `ClusterApi`. `event_buffer.rs` describes the stream of events, and `measured.rs` has the type
//! of a number that may be a bound, old or unknown.
//!
//! Invariants: everything in a [`ClusterView`] is of the same moment (`at_ms`). Its size depends on
//! the [`ViewRequest`] and the number of brokers, never on the number of partitions. Counts are
//! exact, and lists are windows. An unknown value is `None`, never 0.
//!
//! Not here: colours, symbols and widths, and how a host gets the data.
//!
//! Units: times are milliseconds of the cluster's clock, which stops while paused and slows down
//! with `speed`, unless the name contains `wall`. Rates are means over the last second of that
//! clock.
#![forbid(unsafe_code)]
// Only the pure core bans clocks, threads and hash tables.
#![allow(clippy::disallowed_types, clippy::disallowed_methods)]

pub mod accounts;
pub mod assessment;
mod attached;
mod backend;
mod brokers;
mod client_activity;
mod client_errors;
mod clock;
pub mod cluster_api;
pub mod command_history;
mod conceal;
mod diagnosis;
mod encodings;
pub mod event_buffer;
mod event_list;
mod faults;
mod forecast;
mod groups;
mod health;
pub mod incident_model;
mod latency;
pub mod ledger;
mod lesson;
pub mod lesson_model;
mod measured;
mod messages;
mod own_clients;
mod paragraph;
mod partition_detail;
mod partition_name;
mod pipelines;
mod quorum;
mod racks;
mod rate;
pub mod record_access;
pub mod record_pairs;
mod recorded;
mod replica_lag;
mod rules;
mod scene;
pub mod search;
mod sql;
pub mod status;
mod tail;
mod time_columns;
mod topic_tree;
mod topics;
mod wall_clock;

pub use attached::{
    AttachedClusterDataKind, AttachedClusterStatus, ClusterReplacement, FaultPrompt,
    UnavailableClusterData,
};
pub use backend::*;
pub use brokers::{BrokerCard, BrokerState, FaultBadge, NextBrokerTimer, NodeName, QuorumRoleView};
pub use client_activity::{
    ChartSubject, ClientActivity, LISTED_PRODUCERS_MAX, MemberSummary, PARTLY_SILENT,
    ProducerSummary,
};
pub use client_errors::{
    ClientError, ClientErrorKey, ClientErrorKind, ClientErrorMeaning, ClientErrorResource,
    ClientErrorSeverity, UNNAMED_CLIENT,
};
pub use clock::{ClusterTime, SimulationInfo, ViewTimeMode, format_time_range};
pub use diagnosis::{ClusterProblemDiagnosis, DiagnosisCause, FaultSuspect, GroupLagDiagnosis};
pub use encodings::{FieldEncoding, TopicEncodings, TopicEncodingsRequest};
pub use event_list::{EventList, EventListRequest};
pub use faults::{LinkTraffic, LinkTrafficTable, NetworkLinkView};
pub use forecast::{
    CommandEffectSeverity, PredictedCommandEffect, PredictedOutcome, format_partition_names,
    partitions_with_verb,
};
pub use groups::{
    FIRST_COMMIT_TIMEOUT_MS, GroupDetail, GroupLagTrend, GroupMember, GroupPartitionView,
    GroupRanks, GroupRebalance, GroupRow, GroupSort, GroupState, GroupSummaries, GroupSummary,
    GroupSummaryOrder, GroupSummarySort, GroupsScreenData, GroupsViewParameters, OpenTransaction,
    RebalanceOutcome, STUCK_AFTER_MS, SharePartitionView, StuckGroup, StuckReason, TransactionRow,
    shorten_member_ids,
};
pub use health::{
    BlockedMove, BrokerCatchUpView, CommitBeyondLogEnd, CommitStall, DiskRecordLossView,
    FailoverSteps, GroupsWithoutCoordinator, HealthSummary, LONG_TRANSACTION_MS, LeaderCandidates,
    LongTransaction, LongTransactionState, LostRecords, MoveObstacle, OutageSummary, SilentBroker,
    StaleLeader, ThrottledClient, UncleanElection, UnhealthyPartition, UnreadableRecords,
    VoterShortage,
};
pub use kafkarium_client::sasl::NewScramCredential;
pub use kafkarium_command::time::LocalTimeZone;
pub use kafkarium_faults::{ActiveFault, FaultGlyphKind, FaultId, FaultKind};
pub use kafkarium_protocol::ids::BrokerId;
pub use latency::{LatencyHistogram, LatencyPeak, SLOW_RECORD_MS};
pub use lesson::{IncidentPhase, LessonPage, LessonReaderAction, LessonState, LessonView};
pub use measured::Measured;
pub use messages::{
    CAPTURED_MESSAGES_MAX, CapturedMessageEndpoint, NetworkMessageDetail, NetworkMessageField,
    NetworkMessageRow, NetworkMessageState, NetworkMessagesRequest, NetworkMessagesView,
    short_client_id,
};
pub use own_clients::{
    CONSOLE_CLIENT_ID, DEMO_RETENTION_CLIENT_ID, OWN_CLIENT_ID, OwnClient, is_own_client_id,
    load_client_id,
};
pub use partition_detail::{
    FollowerFetchConsumer, PartitionDetailRequest, PartitionDetailView, PartitionWriteState,
    ProducerDetailView, ReplicaLogView, TruncationStage, TruncationView, epoch_at,
};
pub use partition_name::{PartitionName, is_internal};
pub use pipelines::{
    ApplicationFramework, LocalProcess, PipelineApplication, PipelineBottleneck, PipelineEdge,
    PipelineGraph, PipelineTopic, labeled_client_metrics,
};
pub use quorum::{
    CandidateVotes, InFlightQuorumRequestView, MetadataRecordRow, QuorumLeaderTerm,
    QuorumMemberView, QuorumOutage, QuorumReachability, QuorumState, QuorumView, VoteHistoryEntry,
    VoterAnswer,
};
pub use racks::{DownRack, RackMember, format_racks_down};
pub use rate::Rate;
pub use recorded::RecordedTimeRange;
pub use recorded::write_recording_file;
pub use replica_lag::{BrokerReplicaLag, LastCaughtUp};
pub use rules::{InvariantVerdict, ObservedInvariantViolation, RULE_NAMES};
pub use scene::{
    RecordTraffic, RecordTrafficKind, SCENE_DIFFERING_VALUES_MAX, SCENE_PARTITIONS_MAX,
    SCENE_VALUES_MAX, SceneLayer, SceneLogCell, SceneRecordState, SceneTopicView,
};
pub use sql::{SqlCell, SqlQueryState, SqlResult};
pub use tail::{
    RecordFileFormat, SaveRecordsRequest, TailDirection, TailId, TailStart, TailTopicState,
    TailUpdate, TopicTailRequest, TransactionMarker,
};
pub use time_columns::TimeColumns;
pub use topic_tree::{
    BrokerReplicaCounts, InternalTopicCounts, PartitionCount, TopicRowSummary, topics_to_expand,
};
pub use topics::{
    AllTopicsTotals, PartitionCommittedOffsetsView, PlacementPreview, PlacementPreviewRequest,
    TopicConfigRow, TopicConfigSourceView, TopicDetail, TopicListView, TopicRow, TopicSort,
    TopicsViewRequest,
};
pub use wall_clock::WallClockHistory;

use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use std::path::PathBuf;
use std::sync::Arc;
use utoipa::ToSchema;

/// The data that the console requests. A host returns exactly this and no more.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ViewRequest {
    /// Index of the first requested row, in the requested order.
    pub first_row: usize,
    /// How many rows are in view. The host returns no more than these.
    pub row_count: usize,
    /// Only partitions whose name contains this, ignoring case; a leading `!` inverts. Empty: all.
    pub filter: String,
    /// The order of the rows.
    pub sort: PartitionRowOrder,
    /// Topics whose partitions have a row each. Other internal topics have a single row, unless a
    /// filter selects some of their partitions. `None`: every partition has a row.
    pub opened: Option<BTreeSet<Arc<str>>>,
    /// For [`PartitionRowOrder::Topic`]: topics that are not `opened` list their partitions as far
    /// as these rows allow.
    pub table_rows: usize,
    /// For [`PartitionRowOrder::Topic`]: the internal topics have no row, unless they are in a
    /// worse state than those of users.
    pub hides_internal: bool,
    /// The selected partition: the host returns its index
    /// ([`VisiblePartitionRows::selected_index`]), in the window or not.
    pub selected: Option<PartitionName>,
    /// Return the causes of this in [`ClusterView::explanation`].
    pub explain: Option<ExplanationSubject>,
    /// View this time in the recording instead of the present. Hosts that do not record
    /// ([`HostCapabilities::recall`]) ignore it.
    pub at_ms: Option<u64>,
    /// Where the timeline ends; `None`: at the viewed time.
    pub end_ms: Option<u64>,
    /// The length of the timeline.
    pub window_ms: u64,
    /// How many samples each timeline strip has.
    pub strip_samples: usize,
    /// How many samples each broker's rate history has.
    pub spark_samples: usize,
    /// Include consumer groups.
    pub groups: Option<GroupsViewParameters>,
    /// Include the summaries of this many groups.
    pub group_summaries: Option<usize>,
    /// The order that decides which groups those are.
    pub group_summary_order: GroupSummaryOrder,
    /// Include [`ClusterView::client_activity`], with this many columns in each chart.
    pub client_activity: Option<usize>,
    /// Include topics.
    pub topics: Option<TopicsViewRequest>,
    /// Include the planned replicas of new partitions.
    pub placement: Option<PlacementPreviewRequest>,
    /// Include the pipelines between applications and topics, with this many samples in each
    /// history.
    pub pipelines: Option<usize>,
    /// Include the page of an application.
    pub application: Option<accounts::ApplicationRequest>,
    /// Include a window of the list of all events.
    pub event_list: Option<EventListRequest>,
    /// Include the metadata quorum.
    pub quorum: bool,
    /// Include messages.
    pub wire: Option<NetworkMessagesRequest>,
    /// Include the replicas of this partition and the groups that read it.
    pub partition: Option<PartitionName>,
    /// Include the details of a partition.
    pub partition_detail: Option<PartitionDetailRequest>,
    /// Include the data of the scene for this partition.
    pub scene: Option<PartitionName>,
    /// Include the details of a link, by its sender and receiver, and the traffic of all links.
    pub link: Option<(BrokerId, BrokerId)>,
    /// Include the lag of this broker's replicas.
    pub replica_lag: Option<BrokerId>,
    /// The zone in which times are shown.
    pub time_zone: LocalTimeZone,
}

impl Default for ViewRequest {
    fn default() -> ViewRequest {
        ViewRequest {
            first_row: 0,
            row_count: 64,
            filter: String::new(),
            sort: PartitionRowOrder::WorstFirst,
            opened: None,
            table_rows: 0,
            hides_internal: false,
            group_summaries: None,
            group_summary_order: GroupSummaryOrder::default(),
            client_activity: None,
            selected: None,
            explain: None,
            at_ms: None,
            end_ms: None,
            window_ms: 60_000,
            strip_samples: 120,
            spark_samples: 16,
            groups: None,
            topics: None,
            placement: None,
            pipelines: None,
            application: None,
            event_list: None,
            quorum: false,
            wire: None,
            partition: None,
            partition_detail: None,
            scene: None,
            link: None,
            replica_lag: None,
            time_zone: LocalTimeZone::UTC,
        }
    }
}

/// The order of the partition rows. Except by topic, rows that need attention come before healthy
/// ones.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Default)]
pub enum PartitionRowOrder {
    /// By severity, then by the lag of unhealthy partitions, then by name.
    #[default]
    WorstFirst,
    Name,
    /// Largest lag first.
    RecordsBehind,
    /// Fastest high watermark first.
    Rate,
    /// By name, below a row for each topic.
    Topic,
}

/// The cluster at one moment.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct ClusterView {
    /// Cluster time of everything in here, from the cluster's start.
    pub at_ms: u64,
    /// The same time in milliseconds since 1970 UTC.
    pub wall_ms: i64,
    /// Converts earlier times: see [`ClusterView::to_wall_ms`].
    pub wall_clock: Arc<WallClockHistory>,
    /// The zone of [`ViewRequest::time_zone`].
    pub time_zone: LocalTimeZone,
    /// Which time this is.
    pub clock: ViewTimeMode,
    pub host: ClusterHostView,
    /// Exact counts over all partitions, whatever the filter.
    pub totals: PartitionHealthCounts,
    /// The share of internal topics in `totals` and `brokers`.
    pub internal: InternalTopicCounts,
    /// All brokers, by id.
    pub brokers: Vec<BrokerCard>,
    /// The dedicated controllers, by id.
    pub controllers: Vec<BrokerCard>,
    /// The requested window of partitions.
    pub rows: VisiblePartitionRows,
    /// The events in the requested window of time.
    pub timeline: Timeline,
    /// The data behind the headline.
    pub health: HealthSummary,
    /// The causes requested in [`ViewRequest::explain`].
    pub explanation: Option<CausalExplanation>,
    /// The result of the rules for the cluster itself.
    pub verdict: InvariantVerdict,
    /// The result for the records of the host's own producers and consumers. `None`: the host has
    /// run no load.
    pub ledger: Option<LedgerView>,
    /// The loads and consumers that run. Recordings do not have them.
    pub own_clients: Vec<OwnClient>,
    /// Every active fault, newest first: `undo` and `heal` end them.
    pub faults: Vec<ActiveFault>,
    /// The recorded range, if there is a recording.
    pub recorded: Option<RecordedTimeRange>,
    /// The open lesson, if there is one.
    pub lesson: Option<LessonView>,
    /// The consumer groups, as far as they were requested.
    pub groups: Option<GroupsScreenData>,
    /// The worst groups, if they were requested.
    pub group_summaries: Option<GroupSummaries>,
    /// Producers, and the charts of rate and lag; only the losses unless they were requested.
    pub client_activity: ClientActivity,
    /// The topics, as far as they were requested.
    pub topics: Option<TopicListView>,
    /// The planned replicas of new partitions, if they were requested.
    pub placement: Option<PlacementPreview>,
    /// The pipelines between applications and topics, if they were requested.
    pub pipelines: Option<Box<PipelineGraph>>,
    /// The application requested in [`ViewRequest::application`].
    pub application: Option<Box<accounts::ApplicationView>>,
    /// The events requested in [`ViewRequest::event_list`].
    pub event_list: Option<Box<EventList>>,
    /// The metadata quorum, if it was requested.
    pub quorum: Option<Box<QuorumView>>,
    /// Messages, if they were requested and the host records them.
    pub wire: Option<NetworkMessagesView>,
    /// The partition requested in [`ViewRequest::partition`].
    pub partition: Option<PartitionCommittedOffsetsView>,
    /// The details of a partition, if they were requested and it exists.
    pub partition_detail: Option<Box<PartitionDetailView>>,
    /// The data of the scene, if it was requested and the partition exists.
    pub scene: Option<SceneTopicView>,
    /// The link requested in [`ViewRequest::link`].
    pub link: Option<Box<NetworkLinkView>>,
    /// The traffic of all links, if one was requested.
    pub link_traffic: LinkTrafficTable,
    /// The lag requested in [`ViewRequest::replica_lag`]; `None` if no replica is known to lag.
    pub replica_lag: Option<BrokerReplicaLag>,
}

/// What a host is and what it can do. The console does not offer anything else.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct ClusterHostView {
    /// `local`, or the name of the attached cluster.
    pub name: String,
    /// `HOST:PORT,…` for clients.
    pub bootstrap_servers: String,
    /// The address of the HTTP interface, if there is one: `http://127.0.0.1:9308`.
    pub http: Option<String>,
    /// The folder with the settings for secured clients, if there is one.
    pub settings: Option<PathBuf>,
    /// What the host can do.
    pub can: HostCapabilities,
    /// Something the user must know about this machine: `machine stalled 1.2 s`.
    pub notice: Option<String>,
    /// What is lost when the user quits, as a sentence: `The data of this run is removed.` `None`:
    /// nothing.
    pub quit_loses: Option<String>,
    /// The simulated cluster that is shown; `None` on a live cluster.
    pub world: Option<SimulationInfo>,
    /// The speed that `speed` has set, in thousandths of real time. Unlike that of the view's
    /// clock, it holds during a pause, and a lesson does not slow it. `None`: it cannot be set.
    pub speed_permille: Option<u32>,
    /// The state of the connection to an attached cluster; `None` if this process hosts the
    /// cluster.
    pub attached: Option<AttachedClusterStatus>,
}

impl ClusterHostView {
    /// Whether this is only a recording: it can be viewed at any recorded time, and there is no
    /// cluster behind it.
    pub fn is_replay(&self) -> bool {
        self.can.recall && !self.can.pause
    }

    /// The bootstrap servers, at least one, with those last whose brokers are known to be down.
    pub fn working_servers_first(&self, brokers: &[BrokerCard]) -> Vec<&str> {
        let is_down = |server: &&str| {
            let port = server.rsplit_once(':').and_then(|(_, port)| port.parse::<u16>().ok());
            brokers.iter().any(|card| Some(card.port) == port && !card.state.is_responsive())
        };

        let mut servers = Vec::from_iter(self.bootstrap_servers.split(','));
        servers.sort_by_key(is_down);
        servers
    }

    /// The options for Kafka's own tools: the `HOST:PORT` of one of these brokers that works, and a
    /// file with the settings if they need one. Empty: they cannot reach the cluster.
    pub fn kafka_tool_options(&self, brokers: &[BrokerCard]) -> String {
        let server = self.working_servers_first(brokers)[0];
        let needs_config = self.attached.as_ref().is_some_and(|attached| attached.needs_config);
        if needs_config { format!("{server} --command-config FILE") } else { server.to_owned() }
    }

    /// Whether commands and forms may change the cluster.
    pub fn may_change_cluster(&self) -> bool {
        !self.is_replay()
            && !self.is_locked_by_lesson()
            && self.attached.as_ref().is_none_or(|attached| attached.may_change)
    }

    /// Whether a lesson on a simulated cluster refuses the reader's changes now.
    pub fn is_locked_by_lesson(&self) -> bool {
        self.world.is_some_and(|world| world.is_locked_by_lesson)
    }
}

/// What a host can do besides showing the cluster.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct HostCapabilities {
    /// Pause and resume the cluster.
    pub pause: bool,
    /// Run the cluster slower than real time.
    pub slow: bool,
    /// Advance the simulation by one event.
    pub step: bool,
    /// Rewind the cluster itself, and let it continue differently from there.
    pub rewind: bool,
    /// Show a recorded time ([`ViewRequest::at_ms`]) while the cluster continues to run.
    pub recall: bool,
    /// Inject faults: kill, suspend, cut and so on.
    pub faults: bool,
    /// Start a demo workload (`demo` on the empty screen).
    pub demo: bool,
    /// The host requests the data periodically, and can do so at once.
    pub refresh: bool,
    /// Query topics in SQL.
    #[serde(default)]
    pub sql: bool,
    /// Clients can connect with TLS and log in.
    #[serde(default)]
    pub secure: bool,
}

/// Exact counts over all partitions.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct PartitionHealthCounts {
    pub partitions: u32,
    pub no_leader: u32,
    /// Partitions whose high watermark does not move although records wait above it.
    pub stalled: u32,
    /// Partitions with fewer in-sync replicas than replicas.
    pub missing_copy: u32,
    /// The partitions that are under-replicated too, among those without a leader and those that
    /// stall.
    #[serde(skip)]
    pub under_replicated_and_worse: u32,
    /// All others.
    pub all_in_sync: u32,
    /// Bytes a second from producers.
    pub bytes_in_per_s: Option<u64>,
    /// Bytes a second to consumers.
    pub bytes_out_per_s: Option<u64>,
    /// Records a second appended by leaders.
    pub records_in_per_s: Rate,
    /// Partitions that are being reassigned to other brokers.
    pub moving: u32,
    /// Bytes that their new replicas have copied.
    pub moving_copied: u64,
    /// Bytes that their new replicas will have.
    pub moving_bytes: u64,
}

/// A window of partition rows in the requested order.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct VisiblePartitionRows {
    /// Rows that match the filter.
    pub total: usize,
    /// Index of `rows[0]`.
    pub first: usize,
    /// The rows in view.
    pub rows: Vec<PartitionRow>,
    /// The index of the selected partition, if it matches the filter.
    pub selected_index: Option<usize>,
    /// The topics of users by name, whatever the filter, each with its number of partitions. Of
    /// more than [`LISTED_TOPICS_MAX`], it has that many at even distances.
    pub topics: Vec<(Arc<str>, u32)>,
}

/// The most topics in [`VisiblePartitionRows::topics`].
pub const LISTED_TOPICS_MAX: usize = 200;

/// How severe a partition's problem is; the worst first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Default, Serialize, Deserialize)]
pub enum PartitionSeverity {
    /// It has no leader.
    NoLeader,
    /// Its high watermark does not move although records wait above it.
    Stalled,
    /// Fewer in-sync replicas than replicas.
    MissingCopy,
    /// All in sync.
    #[default]
    Healthy,
}

/// Partitions of a topic that share one row. With 0 partitions, the row belongs to one partition.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct CollapsedPartitions {
    pub partitions: u32,
    /// How many of them are under-replicated. The others are in sync.
    pub under_replicated: u32,
}

/// One partition with all its replicas.
#[derive(Debug, Clone, PartialEq)]
pub struct PartitionRow {
    /// The partition, or the topic if its partitions share the row.
    pub name: PartitionName,
    /// The partitions that share the row.
    pub folded: CollapsedPartitions,
    /// The sums of a topic's row in [`PartitionRowOrder::Topic`].
    pub summary: Option<TopicRowSummary>,
    pub severity: PartitionSeverity,
    pub leader: Option<BrokerId>,
    pub leader_epoch: i32,
    /// When this leader took over from another broker; `None` if that was not observed.
    pub leader_changed_ms: Option<u64>,
    /// Whether a replica is out of sync; those that a reassignment adds do not count.
    pub is_under_replicated: bool,
    /// The in-sync replicas, in Kafka's order.
    pub isr: Vec<BrokerId>,
    /// The eligible leader replicas (KIP-966).
    pub elr: Vec<BrokerId>,
    /// `min.insync.replicas` of its topic.
    pub min_isr: u32,
    /// Every replica, in the order of the assignment.
    pub replicas: Vec<ReplicaView>,
    /// The first offset kept.
    pub log_start: i64,
    /// The high watermark; `None` if it is not known now.
    pub high_watermark: Option<i64>,
    /// Records a second by which the high watermark grows.
    pub records_per_s: Option<Rate>,
    /// Since when the high watermark does not move although it should.
    pub stalled_since_ms: Option<u64>,
    /// Why it stalls or has no leader, in a few words: `waits for 5`.
    pub reason: String,
    /// Why its leader refuses writes. For a topic, why one of its partitions does.
    pub refusal: Option<WriteRefusal>,
}

/// Why a leader answers writes with an error.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum WriteRefusal {
    /// The ISR is smaller than `min.insync.replicas`, which concerns only writes with `acks=all`.
    NotEnoughReplicas,
    /// Its disk has no space for records.
    DiskFull,
}

impl PartitionRow {
    /// Its in-sync replicas. For a topic, those of the partition that lacks the most.
    pub fn in_sync(&self) -> InSyncCount {
        match &self.summary {
            Some(summary) => summary.in_sync,
            None => {
                InSyncCount::of(self.replicas.iter().map(|replica| (replica.role, replica.in_isr)))
            }
        }
    }

    /// The leader's log end offset, or the highest of any replica while there is no leader.
    pub fn log_end(&self) -> Option<i64> {
        let leader = self.replicas.iter().find(|replica| Some(replica.broker) == self.leader);
        leader
            .and_then(|replica| replica.log_end)
            .or_else(|| self.replicas.iter().filter_map(|r| r.log_end).max())
    }
}

/// One replica of a partition.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ReplicaView {
    pub broker: BrokerId,
    pub role: ReplicaSyncStatus,
    /// Its first offset.
    pub log_start: i64,
    /// Its log end offset; `None` while its store cannot be read.
    pub log_end: Option<i64>,
    /// Records of the leader it does not have. It means nothing without `log_end`.
    pub behind: u64,
    /// `None` at the leader's log end, and while it only waits for its next fetch.
    pub last_caught_up: Option<LastCaughtUp>,
    /// Records at its end that will be truncated, because they diverge from the leader's log.
    pub to_truncate: u64,
    /// Whether it is in the ISR.
    pub in_isr: bool,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum ReplicaSyncStatus {
    Leader,
    /// It follows and is in the ISR.
    InSync,
    /// It follows, out of sync.
    OutOfSync,
    /// It is out of sync, and has fetched records from the leader lately.
    CatchingUp,
    /// It truncates its log to match the leader's.
    Truncating,
    /// Its broker is down.
    Dead,
    /// Its broker is down and the partition waits for it: it is an eligible leader replica, or the
    /// last one in the ISR. The only replica of a partition is just `Dead`.
    LastComplete,
    /// Its broker is suspended.
    Suspended,
    /// Its broker has started, and does not serve its replicas yet.
    Starting,
    /// It has been replaced as the leader and does not know it, so it fetches nothing and still
    /// accepts writes.
    StaleLeader,
}

impl ReplicaSyncStatus {
    /// Whether its broker serves the replica.
    pub fn is_running(self) -> bool {
        use ReplicaSyncStatus::{Dead, LastComplete, Starting, Suspended};
        !matches!(self, Dead | LastComplete | Suspended | Starting)
    }
}

/// The in-sync replicas of a partition. The metadata lists a broker until the controller has fenced
/// it, and without a controller for as long as that lasts.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct InSyncCount {
    /// The members of the ISR whose brokers serve them.
    pub running: usize,
    /// The members of the ISR in the metadata.
    pub listed: usize,
    pub replicas: usize,
}

impl InSyncCount {
    /// Counts replicas, each given by its status and by whether it is in the ISR.
    fn of(replicas: impl Iterator<Item = (ReplicaSyncStatus, bool)>) -> InSyncCount {
        let mut count = InSyncCount::default();
        for (status, in_isr) in replicas {
            count.running += usize::from(in_isr && status.is_running());
            count.listed += usize::from(in_isr);
            count.replicas += 1;
        }
        count
    }

    /// Whether the metadata lists a replica that does not run.
    pub fn is_metadata_outdated(self) -> bool {
        self.running < self.listed
    }
}

/// The events, on one axis of time.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct Timeline {
    /// Where the axis ends: at [`ClusterView::at_ms`], or later if that is in the past.
    pub end_ms: u64,
    /// The length of the axis.
    pub window_ms: u64,
    /// Events, oldest first. If there are too many, the newest are kept, and `dropped` counts the
    /// others.
    pub events: Vec<TimelineEvent>,
    /// Events in the window that were left out.
    pub dropped: u32,
    /// Stalled or leaderless partitions over time, oldest first, one sample per column.
    pub stalls: Vec<u32>,
    /// Bytes a second from producers over time, oldest first; records a second if bytes are not
    /// known.
    pub bytes_in: Vec<u64>,
}

/// An event on the timeline.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TimelineEvent {
    /// Rises with time; an event has the same id in every view.
    pub id: u64,
    /// The id of the event that has caused it, if one is known.
    pub cause: Option<u64>,
    pub at_ms: u64,
    /// Only in an attached cluster: it happened after this time and at `at_ms` at the latest.
    pub since_ms: Option<u64>,
    /// When it ended; `None`: it has no duration, or is still `ongoing`.
    pub until_ms: Option<u64>,
    /// It has not ended.
    pub ongoing: bool,
    pub kind: TimelineEventKind,
    /// One line: `clicks-1 ISR 2,5 → 2`.
    pub text: String,
    pub broker: Option<BrokerId>,
    pub partition: Option<PartitionName>,
}

/// Kinds of event; each has a glyph and a severity.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum TimelineEventKind {
    /// A broker was killed, lost power or crashed.
    BrokerDied,
    /// A broker was stopped cleanly.
    BrokerStopped,
    BrokerStarting,
    /// A broker is up and unfenced.
    BrokerUp,
    /// A broker was suspended.
    Suspended,
    /// A broker was resumed.
    Resumed,
    /// The controller fenced a broker.
    Fenced,
    LinkCut,
    /// A link is slow or throttled.
    LinkSlow,
    /// A link loses or holds messages.
    LinkLossy,
    DiskSlow,
    /// A disk is full or damaged.
    DiskFault,
    /// A fault ended.
    Healed,
    /// A partition has a new leader.
    LeaderElected,
    /// A partition has no leader.
    LeaderLost,
    /// There is a new active controller.
    ControllerElected,
    /// A voter has become a candidate.
    CandidateStands,
    /// There is no active controller.
    ControllerLost,
    /// The ISR shrank.
    IsrShrunk,
    /// The ISR grew.
    IsrExpanded,
    /// A high watermark does not move although it should.
    HighWatermarkStalled,
    /// A replica truncated its log.
    Truncated,
    RecordsLost,
    /// A rule that every cluster keeps was broken.
    RuleBroken,
    /// A topic was created, altered or deleted.
    TopicChanged,
    /// A setting was changed.
    ConfigChanged,
    /// Members of a group have to join again, or partitions move between them.
    GroupRebalances,
    /// Every member of a group reads again.
    GroupStable,
    /// A client has used up a quota, and is throttled.
    Throttled,
    /// The machine stalled, a broker was busy, or the clock was paused or slowed.
    Clock,
    /// A mark of the user.
    Mark,
    /// Clients are refused: a certificate has expired, or a user cannot log in.
    Access,
    /// The same step does harm on Apache Kafka.
    KafkaDiffers,
    /// A broker does not answer an attached console, and nothing else shows that it is down.
    BrokerSilent,
    /// An outage is over, in which partitions would have acknowledged no write with `acks=all`.
    WritesUnavailable,
    /// A client has deleted records. Retention has no event.
    RecordsDeleted,
    /// A finding has begun that no other event tells, such as a growing lag.
    ProblemBegan,
    /// Such a finding has ended. Its cause is its start.
    ProblemEnded,
}

impl TimelineEventKind {
    /// Its name in JSON and in SQL, which does not change.
    pub fn name(self) -> &'static str {
        match self {
            TimelineEventKind::BrokerDied => "broker_died",
            TimelineEventKind::BrokerSilent => "broker_silent",
            TimelineEventKind::BrokerStopped => "broker_stopped",
            TimelineEventKind::BrokerStarting => "broker_starting",
            TimelineEventKind::BrokerUp => "broker_up",
            TimelineEventKind::Suspended => "suspended",
            TimelineEventKind::Resumed => "resumed",
            TimelineEventKind::Fenced => "fenced",
            TimelineEventKind::LinkCut => "link_cut",
            TimelineEventKind::LinkSlow => "link_slow",
            TimelineEventKind::LinkLossy => "link_lossy",
            TimelineEventKind::DiskSlow => "disk_slow",
            TimelineEventKind::DiskFault => "disk_fault",
            TimelineEventKind::Healed => "healed",
            TimelineEventKind::LeaderElected => "leader_elected",
            TimelineEventKind::LeaderLost => "leader_lost",
            TimelineEventKind::ControllerElected => "controller_elected",
            TimelineEventKind::CandidateStands => "candidate_stands",
            TimelineEventKind::ControllerLost => "controller_lost",
            TimelineEventKind::IsrShrunk => "isr_shrunk",
            TimelineEventKind::IsrExpanded => "isr_expanded",
            TimelineEventKind::HighWatermarkStalled => "high_watermark_stalled",
            TimelineEventKind::WritesUnavailable => "writes_unavailable",
            TimelineEventKind::Truncated => "truncated",
            TimelineEventKind::RecordsLost => "records_lost",
            TimelineEventKind::RuleBroken => "rule_broken",
            TimelineEventKind::TopicChanged => "topic_changed",
            TimelineEventKind::ConfigChanged => "config_changed",
            TimelineEventKind::GroupRebalances => "group_rebalances",
            TimelineEventKind::GroupStable => "group_stable",
            TimelineEventKind::Throttled => "throttled",
            TimelineEventKind::Clock => "clock",
            TimelineEventKind::Mark => "mark",
            TimelineEventKind::Access => "access",
            TimelineEventKind::KafkaDiffers => "kafka_differs",
            TimelineEventKind::RecordsDeleted => "records_deleted",
            TimelineEventKind::ProblemBegan => "problem_began",
            TimelineEventKind::ProblemEnded => "problem_ended",
        }
    }
}

/// The ledger's counts of the records of the host's own clients.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize, ToSchema)]
#[schema(as = Ledger)]
pub struct LedgerView {
    /// Acknowledged to the producer.
    pub acked: u64,
    /// Of those, seen readable below the high watermark. Retention and compaction do not lower it.
    pub readable: u64,
    /// Acknowledged and lost.
    pub lost: u64,
    /// Readable more often than sent.
    pub duplicated: u64,
    /// Readable in another order than sent, per key.
    pub reordered: u64,
    /// Of the readable ones, those in partitions that have no leader now.
    #[serde(default)]
    pub unavailable: u64,
    /// Sent with `acks=0`. These records are never acknowledged, so they never count as lost.
    #[serde(default)]
    pub unacked_sent: u64,
    /// Of those, found in a log.
    #[serde(default)]
    pub unacked_found: u64,
    /// Since when events are missing, so that the counts are not reliable.
    pub unknown_since_ms: Option<u64>,
    /// A log with such records no longer starts at offset 0, so `readable` may count deleted ones.
    #[serde(skip)]
    pub has_deleted_records: bool,
}

/// The subject of an explanation.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ExplanationSubject {
    /// The worst problem; without one, the course of the latest loss.
    Headline,
    /// Time that is paused.
    Clock,
    /// An open transaction, by its transactional id.
    Transaction(Arc<str>),
    /// The state of a partition.
    Partition(PartitionName),
    /// The state of a broker.
    Broker(BrokerId),
    /// The state of a consumer group.
    Group(Arc<str>),
    /// Why an application reads fewer records than are written, and what has become of its writes.
    Application(Arc<str>),
    /// The present controller, or why there is none.
    Quorum,
    /// The diagnosis with this cause.
    Diagnosis(DiagnosisCause),
    /// An error that a client receives, and then all other recent ones.
    ClientError(ClientErrorKey),
    /// The event with this id.
    Event(u64),
}

/// A chain of causes, the first cause first.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct CausalExplanation {
    /// The subject, as in the request.
    pub about: ExplanationSubject,
    /// As a question: `Why does payments-2's high watermark stand at 40,418?`
    pub question: String,
    pub steps: Vec<CausalExplanationStep>,
    /// The first cause is no longer kept.
    pub truncated: bool,
}

/// One step in a chain of causes.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct CausalExplanationStep {
    /// When it happened, or will happen if nothing changes (`expected`).
    pub at_ms: u64,
    pub kind: TimelineEventKind,
    /// One or two sentences.
    pub text: String,
    /// It has not happened yet.
    pub expected: bool,
}
