//! The state of the whole cluster at one moment for programs, and the trait [`ClusterApi`] through
//! which they read it.
//!
//! Invariants: unknown values are `None` or missing, never zero. Reading the state does not slow
//! down a console. The fields are an interface: they keep their names and meanings, and new ones
//! can be added. Their comments are the descriptions in the OpenAPI document, and `#[schema(as)]`
//! keeps the names that generated clients use.
//!
//! Not here: the state for people, which has only the visible part (`view`), and the transport
//! (`http`).
//!
//! Units: offsets count records, `_ms` are milliseconds of the cluster's clock, `bytes` are bytes.

use crate::partition_name::is_internal;
use crate::record_access::{RecordAccessError, RecordPosition, RecordQuery, RecordToProduce};
use crate::{GroupState, LedgerView, PartitionRow, PartitionSeverity, TimelineEvent};
use kafkarium_command::{Command, DisplayRecord, Reply};
use serde::Serialize;
use serde_json::{Value, json};
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;
use utoipa::ToSchema;

/// The program that waits for the reply to a command. The default one never hangs up.
#[derive(Clone, Default)]
pub struct Caller(Option<Arc<dyn Fn() -> bool + Send + Sync>>);

impl Caller {
    /// A caller that can hang up. `has_hung_up` must not block.
    pub fn new(has_hung_up: impl Fn() -> bool + Send + Sync + 'static) -> Caller {
        Caller(Some(Arc::new(has_hung_up)))
    }

    /// Whether the reply can no longer reach it.
    pub fn has_hung_up(&self) -> bool {
        self.0.as_ref().is_some_and(|has_hung_up| has_hung_up())
    }
}

impl std::fmt::Debug for Caller {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Caller").finish_non_exhaustive()
    }
}

/// A cluster as other programs access it: they run commands, read its state and receive events.
/// Calls come from several threads at once.
pub trait ClusterApi: Send + Sync {
    /// Executes a command, and blocks until it is done: `kill 2` until the broker is dead,
    /// `start 2` until it answers on its port and is unfenced, `wait` until its time is over.
    fn execute(&self, command: Command) -> Reply;

    /// The same for a caller that can hang up. A live cluster then cancels `consume` and `wait`.
    /// Every other command completes.
    fn execute_for(&self, command: Command, _caller: &Caller) -> Reply {
        self.execute(command)
    }

    /// Whether commands run with rights that other users of the machine lack: a login, a client
    /// certificate or a node command.
    fn has_private_access(&self) -> bool {
        false
    }

    /// The recent states of the cluster, as a file that `kafkarium open` shows.
    ///
    /// # Errors
    /// If nothing is recorded.
    fn recording_file_bytes(&self) -> Result<Vec<u8>, String> {
        Err("nothing is recorded of this cluster".to_owned())
    }

    /// The recent events, an object each, as the table `kafkarium_facts` has them.
    ///
    /// # Errors
    /// If the host keeps no events.
    fn recent_events(&self) -> Result<Vec<Value>, String> {
        Err("this cluster does not remember what has happened".to_owned())
    }

    /// The present state. Takes as long as the slowest broker's response, 200 ms at most.
    fn report(&self, scope: &ClusterReportScope) -> ClusterReport;

    /// How many records were acknowledged to producers, and how many of them are lost, by topic,
    /// since the API was started. `None`: acknowledgements are not observed. Takes some seconds if
    /// there is much to check.
    fn topic_ledgers(&self) -> Option<Vec<TopicLedger>> {
        None
    }

    /// Writes records with `acks=all`, and returns their positions in the same order.
    ///
    /// # Errors
    /// Why the first record failed. Others may be written.
    fn produce_records(
        &self,
        _topic: &str,
        _records: Vec<RecordToProduce>,
    ) -> Result<Vec<RecordPosition>, RecordAccessError> {
        Err(RecordAccessError::Unsupported)
    }

    /// Reads the records that a query selects, ordered by partition and offset.
    ///
    /// # Errors
    /// If the query is invalid, the result is too large, or the time is over.
    fn consume_records(
        &self,
        _query: RecordQuery,
    ) -> Result<Vec<DisplayRecord>, RecordAccessError> {
        Err(RecordAccessError::Unsupported)
    }

    /// The events after the one with this number; 0: all that are retained. If there are none, it
    /// may wait for one until `timeout`. It sends no request to a broker.
    fn events_after(&self, after: u64, timeout: Duration) -> EventPage;

    /// Whether a produce with `acks=all` would succeed.
    ///
    /// # Errors
    /// The reason, as a sentence.
    fn check_ready(&self) -> Result<(), String>;

    /// Sets the URL where programs reach the cluster over HTTP, for hosts that display it.
    fn set_http_url(&self, _url: &str) {}

    /// How many connections other programs may have open, so that file descriptors remain for the
    /// rest.
    fn max_connections(&self) -> usize {
        512
    }
}

/// The events since the last request.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct EventPage {
    /// The events, oldest first.
    pub events: Vec<ClusterEventJson>,
    /// Some events in between are no longer kept.
    pub has_gap: bool,
    /// The number for the next request.
    pub last_id: u64,
}

/// An event in the form for programs.
#[derive(Debug, Clone, PartialEq)]
pub struct ClusterEventJson {
    /// When it happened, in cluster time.
    pub at_ms: u64,
    /// The event as an object, with its name in `event`.
    pub json: Value,
}

/// An event of an attached or simulated cluster as an object: it happened after `after_ms` and at
/// `at_ms` at the latest, both in milliseconds since 1970 UTC. `wall` converts cluster time to
/// that.
pub fn event_to_json(event: &TimelineEvent, wall: impl Fn(u64) -> i64) -> Value {
    json!({
        "event": event.kind.name(),
        "after_ms": event.since_ms.map(&wall),
        "at_ms": wall(event.at_ms),
        "text": event.text,
        "broker": event.broker.map(|broker| broker.0),
        "partition": event.partition.as_ref().map(ToString::to_string),
    })
}

/// Which items of a kind to include.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub enum ReportItemSelection {
    #[default]
    All,
    /// The items of this name.
    One(String),
    None,
}

/// What to include besides the brokers. The rest costs nothing, and is missing from the
/// [`ClusterReport`].
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct ClusterReportScope {
    /// Partitions, by the name of their topic.
    pub partitions: ReportItemSelection,
    /// Groups, by name.
    pub groups: ReportItemSelection,
}

impl ClusterReportScope {
    /// The brokers alone.
    pub const BROKERS: ClusterReportScope = ClusterReportScope {
        partitions: ReportItemSelection::None,
        groups: ReportItemSelection::None,
    };

    /// Whether its cost does not depend on the size of the cluster.
    pub fn has_bounded_cost(&self) -> bool {
        self.partitions != ReportItemSelection::All && self.groups != ReportItemSelection::All
    }
}

/// The state of the cluster at one moment, for other programs: brokers, partitions, groups and the
/// ledger.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct ClusterReport {
    /// The time since the cluster's start.
    pub at_ms: u64,
    /// The active controller; `None` if there is none or it is not known.
    pub controller: Option<i32>,
    /// Whether it is known that there is no active controller.
    pub lacks_controller: bool,
    /// All brokers, by id.
    pub brokers: Vec<BrokerReport>,
    /// The partitions, by name.
    pub partitions: Vec<PartitionReport>,
    /// The consumer groups, by name.
    pub groups: Vec<GroupReport>,
    /// The counts of the records of the host's own loads.
    pub ledger: Option<LedgerView>,
    /// `None` before any metadata is known.
    pub failovers: Option<FailoverCounts>,
}

/// The changes of ISRs and leaders in all partitions, since the observation began.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct FailoverCounts {
    /// How often replicas have left an ISR.
    pub isr_shrinks: u64,
    /// How often replicas have joined one.
    pub isr_expansions: u64,
    /// Elections of a replica that was in sync or eligible.
    pub clean_elections: u64,
    /// Elections of a replica that may lack acknowledged records.
    pub unclean_elections: u64,
}

/// The state and the load of a broker.
#[derive(Debug, Clone, PartialEq, Default, Serialize, ToSchema)]
#[schema(as = BrokerCensus)]
pub struct BrokerReport {
    pub id: i32,
    /// Its address for clients, `HOST:PORT`.
    pub address: Option<String>,
    /// Its state: `Running`, `Killed`, `Suspended`.
    pub state: String,
    /// Whether it answers clients, and is not fenced.
    pub is_up: bool,
    /// Whether the metadata of an attached cluster lists it as unfenced, although it has not
    /// answered. It is for the metrics.
    #[serde(skip)]
    pub is_only_listed: bool,
    /// Whether requests to it have failed while it is only listed.
    #[serde(skip)]
    pub is_unreachable: bool,
    /// Partitions that it leads.
    pub leaders: u32,
    /// Replicas that it has, led ones included.
    pub replicas: u32,
    /// Its counters since its start; `None` if it does not run or they are not known.
    pub counts: Option<BrokerCounters>,
}

/// What a broker has done for clients since its start.
#[derive(Debug, Clone, PartialEq, Default, Serialize, ToSchema)]
#[schema(as = Counts)]
pub struct BrokerCounters {
    /// Bytes of records from producers.
    pub bytes_in: u64,
    /// Records from producers.
    pub records_in: u64,
    /// Bytes of records to consumers.
    pub bytes_out: u64,
    /// Requests received, by the name of their API.
    pub requests: BTreeMap<&'static str, u64>,
    /// The latency of their responses, by the name of their API.
    pub took: BTreeMap<&'static str, ResponseLatency>,
}

/// The latency of responses since the arrival of the request. For a Fetch it includes the wait for
/// records.
#[derive(Debug, Clone, PartialEq, Default, Serialize, ToSchema)]
#[schema(as = Took)]
pub struct ResponseLatency {
    /// Responses since the broker's start.
    pub count: u64,
    /// Quantiles of the latency over the last five to ten minutes, in milliseconds, by name:
    /// `0.50`, `0.99` and so on.
    pub quantiles: BTreeMap<&'static str, f64>,
}

/// A topic, with sums over its partitions.
#[derive(Debug, Clone, PartialEq, Serialize, ToSchema)]
#[schema(as = TopicCensus)]
pub struct TopicReport {
    pub name: Arc<str>,
    /// Whether it is internal.
    pub internal: bool,
    pub partitions: u32,
    /// Replicas of each partition, the fewest if they differ.
    pub replicas: u32,
    /// Partitions without a leader.
    pub leaderless: u32,
    /// Partitions with fewer in-sync replicas than replicas; replicas that a reassignment adds do
    /// not count.
    pub under_replicated: u32,
    /// Records that can be read, over all partitions; with compaction it is an upper bound.
    pub records: Option<u64>,
    /// Bytes in the leaders' logs.
    pub bytes: Option<u64>,
}

/// The leader, the replicas and the offsets of a partition.
#[derive(Debug, Clone, PartialEq, Serialize, ToSchema)]
#[schema(as = PartitionCensus)]
pub struct PartitionReport {
    pub topic: Arc<str>,
    pub partition: i32,
    /// `healthy`, `under_replicated`, `stalled` (its high watermark does not move although records
    /// wait above it) or `leaderless`.
    pub state: &'static str,
    /// The leader, if it can be reached.
    pub leader: Option<i32>,
    /// Rises with each new leader.
    pub leader_epoch: i32,
    /// The in-sync replicas.
    pub isr: Vec<i32>,
    /// Whether it has fewer in-sync replicas than replicas; replicas that a reassignment adds do
    /// not count.
    pub under_replicated: bool,
    /// How many have to be in sync for a write with `acks=all`.
    pub min_isr: Option<u32>,
    /// The first offset that is kept.
    pub log_start: Option<i64>,
    /// The high watermark: the offset after the last record that consumers can read.
    pub high_watermark: Option<i64>,
    /// Every replica, the preferred leader first.
    pub replicas: Vec<ReplicaReport>,
}

/// The log of a partition on one broker.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, ToSchema)]
#[schema(as = ReplicaCensus)]
pub struct ReplicaReport {
    pub broker: i32,
    /// The log end offset.
    pub log_end: Option<i64>,
    /// Records of the leader that it does not have.
    pub behind: Option<u64>,
    /// Bytes in its log.
    pub bytes: Option<u64>,
}

/// A consumer group.
#[derive(Debug, Clone, PartialEq, Serialize, ToSchema)]
#[schema(as = GroupCensus)]
pub struct GroupReport {
    pub name: Arc<str>,
    /// Kafka's name of its state: `Stable`, `Empty`, `PreparingRebalance`; `NoCoordinator` while it
    /// has no coordinator.
    pub state: &'static str,
    /// Its coordinator, or the last one.
    pub coordinator: i32,
    /// Its members; `None` if they are not known.
    pub members: Option<Vec<GroupMemberReport>>,
    /// The lag in records; `None` if no committed offset is known.
    pub lag: Option<u64>,
    /// Its committed offsets.
    pub offsets: Vec<CommittedOffsetReport>,
}

/// A member of a group.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, ToSchema)]
#[schema(as = MemberCensus)]
pub struct GroupMemberReport {
    pub id: Arc<str>,
    /// Its client id.
    pub client: Arc<str>,
    /// The address of its client.
    pub host: Arc<str>,
    /// The partitions that it reads: `orders-0`.
    pub owns: Vec<String>,
}

/// A group's committed offset in a partition.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, ToSchema)]
#[schema(as = OffsetCensus)]
pub struct CommittedOffsetReport {
    pub topic: Arc<str>,
    pub partition: i32,
    /// The next offset to read.
    pub committed: i64,
    /// The offset after the last record that consumers can read.
    pub high_watermark: Option<i64>,
    /// Records between the two.
    pub lag: Option<u64>,
}

/// How many records of a topic were acknowledged to its producers, and how many of them are lost.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, ToSchema)]
pub struct TopicLedger {
    pub topic: String,
    /// Records that were acknowledged.
    pub acked: u64,
    /// Of those, records that can no longer be read although neither retention nor compaction
    /// removed them.
    pub lost: u64,
    /// Of those, records that could not be checked: their partition has no leader, or there are too
    /// many.
    pub unchecked: u64,
    /// The ranges of the lost records, the first 100.
    pub losses: Vec<LostOffsetRange>,
}

/// Lost records.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, ToSchema)]
#[schema(as = LostStretch)]
pub struct LostOffsetRange {
    /// The number of the partition.
    pub partition: i32,
    /// The offset of the first lost record.
    pub first_offset: i64,
    /// The offset of the last lost record, inclusive.
    pub last_offset: i64,
}

/// Kafka's name of a group's state.
pub fn group_state_name(state: GroupState) -> &'static str {
    match state {
        GroupState::Empty => "Empty",
        GroupState::Preparing => "PreparingRebalance",
        GroupState::Completing => "CompletingRebalance",
        GroupState::Assigning => "Assigning",
        GroupState::Reconciling => "Reconciling",
        GroupState::Stable => "Stable",
        GroupState::NoCoordinator => "NoCoordinator",
    }
}

/// A partition's state, as `status` names it.
pub fn partition_state_name(row: &PartitionRow) -> &'static str {
    match row.severity {
        PartitionSeverity::NoLeader => "leaderless",
        PartitionSeverity::Stalled => "stalled",
        PartitionSeverity::MissingCopy => "under_replicated",
        PartitionSeverity::Healthy => "healthy",
    }
}

impl PartitionReport {
    /// Bytes in the leader's log.
    pub fn size_bytes(&self) -> Option<u64> {
        self.replicas.iter().find(|replica| Some(replica.broker) == self.leader)?.bytes
    }

    /// Records between its first offset and the high watermark.
    fn record_count(&self) -> Option<u64> {
        u64::try_from(self.high_watermark? - self.log_start?).ok()
    }
}

impl ClusterReport {
    /// The topics, by name.
    pub fn topics(&self) -> Vec<TopicReport> {
        let of_topic = self.partitions.chunk_by(|one, next| one.topic == next.topic);
        let count = |partitions: &[PartitionReport], counts: fn(&PartitionReport) -> bool| {
            u32::try_from(partitions.iter().filter(|one| counts(one)).count()).unwrap_or(u32::MAX)
        };

        let topic = |partitions: &[PartitionReport]| TopicReport {
            name: Arc::clone(&partitions[0].topic),
            internal: is_internal(&partitions[0].topic),
            partitions: count(partitions, |_| true),
            replicas: partitions
                .iter()
                .map(|one| one.replicas.len())
                .min()
                .and_then(|fewest| u32::try_from(fewest).ok())
                .unwrap_or(0),
            leaderless: count(partitions, |one| one.leader.is_none()),
            under_replicated: count(partitions, |one| one.under_replicated),
            records: partitions.iter().map(PartitionReport::record_count).sum(),
            bytes: partitions.iter().map(PartitionReport::size_bytes).sum(),
        };

        of_topic.map(topic).collect()
    }
}
