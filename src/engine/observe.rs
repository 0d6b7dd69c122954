//! The reports of a broker: events as they happen, and snapshots on request. Events show changes;
//! snapshots are the exact state.

use crate::access::failure::LoginError;
use crate::controller::image::MetadataImage;
use crate::controller::record::MetadataRecord;
use crate::group::snapshot::GroupSnapshot;
use crate::io_metrics::BrokerIoMetrics;
use crate::quota::limit::{QuotaLimit, QuotaType};
use crate::share::snapshot::{SharePartitionProgressSnapshot, SharePartitionSnapshot};
use crate::txn::snapshot::TransactionalIdSnapshot;
use kafkarium_base::acl::{Operation, ResourceType};
use kafkarium_base::log_summary::{BatchSummary, ProducerStateDetail};
use kafkarium_base::time::{Instant, Wake};
use kafkarium_protocol::ids::{BrokerId, LogId, PartitionId, TopicId};
use kafkarium_protocol::sasl::SaslMechanism;
use serde::{Deserialize, Serialize};
use std::sync::Arc;

pub use kafkarium_protocol::peer::CausalEventId;

/// An event on a broker.
#[derive(Debug, Clone, PartialEq)]
pub struct BrokerEvent {
    pub id: CausalEventId,
    /// The event that caused it, if known.
    pub cause: Option<CausalEventId>,
    /// The broker's time of the event.
    pub at: Instant,
    pub kind: EventKind,
}

/// The roles of KRaft (Kafka's `QuorumState`).
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[expect(missing_docs, reason = "the names are Kafka's own")]
pub enum QuorumRole {
    Unattached,
    Prospective,
    Candidate,
    Follower,
    Observer,
    Leader,
    Resigned,
}

/// Why the controller has fenced a broker.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum FencingReason {
    /// No heartbeat arrived within `broker.session.timeout.ms`.
    SessionExpired,
    /// A new process of the broker has asked to register.
    Restarted,
    /// The broker has handed over its partitions, and may end.
    ControlledShutdown,
    /// The broker's heartbeat has asked for it (KIP-631).
    Requested,
    /// An UnregisterBroker request has removed the broker.
    Unregistered,
}

/// Why a log was truncated.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum TruncationReason {
    /// The leader returned the offset from which the logs diverge (KIP-595, KIP-279).
    DivergingEpoch,
    /// The log ends before the leader's log start offset, and was restarted there.
    OutOfRange,
    /// A metadata snapshot replaced it.
    Snapshot,
    /// The records after a damaged range are removed, to be fetched again.
    Damaged,
}

/// Why the controller elected a leader.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum PartitionElectionReason {
    /// The partition is new.
    Created,
    /// The leader was fenced, stopped or removed, and an in-sync replica replaced it.
    InSync,
    /// The ISR was empty, and an eligible leader replica became the leader (KIP-966).
    EligibleLeaderReplica,
    /// ISR and ELR were empty, and the last known leader returned.
    LastKnownLeader,
    /// The preferred leader leads again.
    Preferred,
    /// A replica that was not in sync became the leader: acknowledged records may be lost.
    Unclean,
    /// The replicas were reassigned.
    Reassignment,
    /// No replica can lead.
    NoneEligible,
}

/// A case in which kafkarium recovers from a failure, and Kafka does not.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum FailoverDifference {
    /// `min.insync.replicas` changed while the partition had no leader. Kafka clears the eligible
    /// replicas.
    EligibleReplicasKept,
    /// The last leader returned with an empty disk. Kafka still elects it as the last resort.
    EmptyLeaderExcluded(BrokerId),
    /// A transaction ends while one of its partitions has no leader. Kafka completes it without
    /// that marker (KAFKA-20734).
    MarkerAwaitsLeader,
    /// A topic was deleted while a group had no coordinator. Kafka keeps the group's offsets, also
    /// for a new topic of that name.
    DeletedTopicOffsetsRemoved,
    /// A log has been cut below the start offset of a share group. Kafka keeps that offset, and
    /// skips the new records before it.
    ShareStartOffsetLowered,
    /// A producer repeats a batch from before a restart that is not its last one. Kafka has
    /// forgotten it.
    OlderBatchRecognized,
}

impl FailoverDifference {
    /// Its name in JSON.
    pub fn name(self) -> &'static str {
        match self {
            FailoverDifference::EligibleReplicasKept => "eligible_replicas_kept",
            FailoverDifference::EmptyLeaderExcluded(_) => "empty_leader_excluded",
            FailoverDifference::MarkerAwaitsLeader => "marker_awaits_leader",
            FailoverDifference::DeletedTopicOffsetsRemoved => "deleted_topic_offsets_removed",
            FailoverDifference::ShareStartOffsetLowered => "share_start_offset_lowered",
            FailoverDifference::OlderBatchRecognized => "older_batch_recognized",
        }
    }
}

/// The result of a compaction pass.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct CleanerStats {
    /// The number of records before the pass, up to its end offset.
    pub records_before: u64,
    /// The number of records after the pass.
    pub records_after: u64,
    pub bytes_before: u64,
    /// The size after the pass, in bytes.
    pub bytes_after: u64,
}

/// All events. State changes are rare and never dropped; progress may be coalesced.
#[derive(Debug, Clone, PartialEq)]
#[expect(missing_docs, reason = "the fields are named for what they hold")]
pub enum EventKind {
    /// The broker has recovered its store and is running.
    Started { was_clean: bool },
    /// The broker's registration was accepted.
    Registered { broker_epoch: i64 },
    /// From the controller: a broker was fenced.
    BrokerFenced { broker: BrokerId, reason: FencingReason },
    /// From the controller: a broker was unfenced.
    BrokerUnfenced { broker: BrokerId },
    /// The broker started a controlled shutdown.
    ShutdownBegan,
    /// The broker's role in the metadata quorum changed.
    QuorumRole {
        from: QuorumRole,
        to: QuorumRole,
        epoch: i32,
        leader: Option<BrokerId>,
        reason: &'static str,
    },
    /// The broker voted for a candidate.
    Voted { epoch: i32, candidate: BrokerId },
    /// From the leader: metadata is committed up to this offset (progress). `epochs` are the newest
    /// ones of its log, each with its first offset.
    MetadataCommitted { offset: i64, epochs: Vec<(i32, i64)> },
    /// From the controller: its next `event_count` events hold once its records up to `end_offset`
    /// are committed (progress).
    DecisionAppended { epoch: i32, end_offset: i64, event_count: usize },
    /// A metadata snapshot was written.
    SnapshotWritten { end_offset: i64 },
    /// A metadata snapshot was loaded.
    SnapshotLoaded { end_offset: i64 },
    /// The voters of the quorum changed.
    VotersChanged { voters: Vec<BrokerId> },
    /// From the controller: a partition's leader changed.
    LeaderElected {
        partition: PartitionId,
        leader: Option<BrokerId>,
        leader_epoch: i32,
        reason: PartitionElectionReason,
    },
    /// From the controller: a partition's ISR changed.
    IsrChanged { partition: PartitionId, isr: Vec<BrokerId>, elr: Vec<BrokerId>, shrunk: bool },
    /// From the controller.
    TopicCreated { topic: String, id: TopicId, partitions: i32 },
    /// From the controller.
    TopicDeleted { topic: String },
    /// From the controller.
    ReassignmentDone { partition: PartitionId, replicas: Vec<BrokerId> },
    /// The same step does harm on Kafka.
    KafkaDiffers { partition: PartitionId, difference: FailoverDifference },
    /// This broker became the leader of a partition.
    BecameLeader { partition: PartitionId, leader_epoch: i32, log_end: i64, high_watermark: i64 },
    /// This broker became a follower of a partition.
    BecameFollower { partition: PartitionId, leader_epoch: i32, leader: Option<BrokerId> },
    /// A log was truncated.
    Truncated { partition: PartitionId, from: i64, to: i64, reason: TruncationReason },
    /// A log start offset rose (retention, DeleteRecords).
    LogStartMoved { partition: PartitionId, to: i64 },
    /// A log was compacted up to an offset.
    LogCleaned { partition: PartitionId, end: i64, stats: CleanerStats },
    /// The broker refused writes because too few replicas are in sync.
    NotEnoughReplicas { partition: PartitionId },
    /// A leader wrote records (progress).
    Appended {
        partition: PartitionId,
        leader_epoch: i32,
        first: i64,
        last: i64,
        producer_id: i64,
        producer_epoch: i16,
        base_sequence: i32,
        crc: u32,
    },
    /// A leader's high watermark rose (progress).
    HighWatermark { partition: PartitionId, leader_epoch: i32, offset: i64 },
    /// An event of a group, or of its coordinator on this broker.
    Group(GroupCoordinatorEvent),
    /// An event of a transaction, or of its coordinator on this broker.
    Transaction(TransactionEvent),
    /// A client has exceeded a quota and is throttled, for the first time after a while.
    ClientThrottled {
        user: String,
        client_id: String,
        quota: QuotaType,
        limit: QuotaLimit,
        throttle_ms: u64,
    },
    /// A login was refused. It has the user only if the cluster or a verified token knows that
    /// name.
    AuthenticationFailed {
        host: String,
        mechanism: Option<SaslMechanism>,
        user: Option<String>,
        error: LoginError,
    },
    /// A request was refused because the client lacks a right: an ACL denies it, or none allows it.
    AuthorizationFailed {
        principal: String,
        host: String,
        operation: Operation,
        resource: ResourceType,
        name: String,
        is_denied: bool,
    },
    /// The store failed: the broker goes offline.
    StorageFailed { reason: String },
    /// Named values of the store may be outdated, or nothing in the store could be read.
    StoreDamaged { everything: bool, reason: String },
    /// A replica has moved to another log directory of its broker; the numbers are those of the
    /// directories.
    LogDirChanged { partition: PartitionId, from: u8, to: u8 },
    /// A log has lost records, or may have: from an offset on, up to another one if that is known.
    LogDamaged {
        partition: PartitionId,
        from: i64,
        until: Option<i64>,
        is_certain: bool,
        reason: String,
    },
    /// A damaged log has recovered all of its records.
    LogRepaired { partition: PartitionId },
    /// No other replica is left: this broker leads with the rest, and the missing records are lost
    /// permanently.
    LeadsWithLoss { partition: PartitionId, from: i64, until: Option<i64>, is_certain: bool },
}

/// Events of groups, from their coordinator.
#[derive(Debug, Clone, PartialEq, Eq)]
#[expect(missing_docs, reason = "the fields are named for what they hold")]
pub enum GroupCoordinatorEvent {
    /// This broker became the coordinator for a partition of `__consumer_offsets`.
    CoordinatorLoaded { partition: PartitionId, groups: usize },
    /// This broker is no longer its coordinator.
    CoordinatorUnloaded { partition: PartitionId },
    /// All members have to rejoin; the generation is the one that ends.
    Rebalancing { group: String, generation: i32, cause: String },
    /// All members have an assignment.
    Stable { group: String, generation: i32, members: usize },
    /// The last member has left.
    Empty { group: String, generation: i32 },
    /// An administrator deleted it.
    Deleted { group: String },
}

/// Events of transactions, from their coordinator.
#[derive(Debug, Clone, PartialEq, Eq)]
#[expect(missing_docs, reason = "the fields are named for what they hold")]
pub enum TransactionEvent {
    /// This broker became the coordinator for a partition of `__transaction_state`.
    CoordinatorLoaded { partition: PartitionId, transactions: usize },
    /// This broker is no longer its coordinator.
    CoordinatorUnloaded { partition: PartitionId },
    /// The end of a transaction is committed, and its markers are being written (progress).
    Ending { transactional_id: String, commits: bool },
    /// All markers are written (progress).
    Ended { transactional_id: String, commits: bool },
    /// It exceeded its timeout, and is being aborted.
    TimedOut { transactional_id: String },
}

impl EventKind {
    /// Whether it is a state change, which is never dropped; progress is coalesced.
    pub fn is_state_change(&self) -> bool {
        !matches!(
            self,
            EventKind::Appended { .. }
                | EventKind::HighWatermark { .. }
                | EventKind::MetadataCommitted { .. }
                | EventKind::DecisionAppended { .. }
                | EventKind::Transaction(
                    TransactionEvent::Ending { .. } | TransactionEvent::Ended { .. }
                )
        )
    }
}

/// The requested content of a snapshot.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct BrokerSnapshotScope {
    /// The requested partitions; `None` for all.
    pub partitions: Option<Vec<PartitionId>>,
    /// The log whose content is requested.
    pub log_range: Option<PartitionOffsetRange>,
    /// The requested groups, by name; `None` for all, and for all transactional ids.
    pub groups: Option<Vec<Arc<str>>>,
}

/// A requested range of a log.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct PartitionOffsetRange {
    pub partition: PartitionId,
    /// The first offset.
    pub from: i64,
    /// The offset after the last.
    pub to: i64,
}

/// A snapshot of a broker's state.
#[derive(Debug, Clone)]
pub struct BrokerSnapshot {
    pub broker: BrokerId,
    /// The broker's time of the snapshot.
    pub at: Instant,
    /// The broker epoch of its registration.
    pub broker_epoch: Option<i64>,
    /// Whether it is fenced, as far as it knows. After a start, it serves no client until its own
    /// metadata shows it as unfenced.
    pub is_fenced: bool,
    /// Whether it has finished its start. It then keeps serving clients while it is fenced.
    pub serves_clients: bool,
    /// Whether a controlled shutdown is in progress.
    pub is_shutting_down: bool,
    /// Its state in the quorum.
    pub quorum: QuorumNodeStatus,
    /// As the active controller: the unfenced brokers, each with the expiry of its session.
    pub sessions: Vec<(BrokerId, Instant)>,
    /// The metadata that it has applied.
    pub image: Arc<MetadataImage>,
    /// Bytes received from clients since its start.
    pub bytes_in: u64,
    /// Records received from clients since its start.
    pub records_in: u64,
    /// Bytes sent to clients since its start.
    pub bytes_out: u64,
    /// Its replicas within the scope.
    pub replicas: Vec<ReplicaStateReport>,
    /// The content of the log in [`BrokerSnapshotScope::log_range`], if it has a replica of it.
    pub log_detail: Option<ReplicaLogOutline>,
    /// The groups that it coordinates, within the scope.
    pub groups: Vec<GroupSnapshot>,
    /// [`BrokerSnapshotScope::groups`] of the request: the snapshot omits all other groups.
    pub requested_groups: Option<Vec<Arc<str>>>,
    /// The transactional ids that it coordinates, if the scope has all groups.
    pub transactions: Vec<TransactionalIdSnapshot>,
    /// The partitions that it leads and that share groups read, with their records' states.
    pub shares: Vec<SharePartitionSnapshot>,
    /// The share partitions that it coordinates.
    pub stored_shares: Vec<SharePartitionProgressSnapshot>,
    /// The number of waiting requests.
    pub parked_requests: usize,
    /// Its next timer.
    pub next_wake: Option<Wake>,
    /// What it measures of its disk, links and clients.
    pub io: BrokerIoMetrics,
}

/// A broker's state in the metadata quorum.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct QuorumNodeStatus {
    pub role: QuorumRole,
    pub epoch: i32,
    /// The leader that it knows.
    pub leader: Option<BrokerId>,
    /// Its vote in this epoch.
    pub voted_for: Option<BrokerId>,
    /// The log start offset of its metadata log.
    pub log_start: i64,
    /// The log end offset of its metadata log.
    pub log_end: i64,
    /// The offset up to which that is persisted.
    pub persisted_end: i64,
    /// The high watermark that it knows.
    pub high_watermark: i64,
    /// The latest leader epochs in its log, each with its first offset.
    pub epochs: Vec<(i32, i64)>,
    /// The end offset of its latest metadata snapshot.
    pub snapshot_end: Option<i64>,
    /// The voters according to its log.
    pub voters: Vec<BrokerId>,
    /// The voters that granted their vote to it as a candidate.
    pub votes_granted: Vec<BrokerId>,
    /// The voters that refused their vote to it as a candidate.
    pub votes_refused: Vec<BrokerId>,
    /// The number of consecutive elections that it has lost.
    pub failed_elections: u32,
    /// Its last responses to vote requests, the newest last.
    #[serde(rename = "answers")]
    pub vote_decisions: Vec<VoteDecision>,
    /// Its requests in flight.
    pub requests: Vec<(BrokerId, PendingQuorumRequestKind)>,
    /// When it starts an election, ends it, or resigns, unless something happens before.
    pub timer: Option<Wake>,
    /// The latest records that it knows, in order: as the leader all, otherwise the committed ones.
    #[serde(skip)]
    pub recent_records: Vec<MetadataLogEntry>,
    /// As the leader: the fetch offset of each voter and observer, and the time of its last fetch.
    pub followers: Vec<(BrokerId, i64, Instant)>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum ReplicaRole {
    Leader,
    /// It follows, and fetches records.
    Follower,
    /// It follows, and is truncating its log.
    Truncating,
    /// It has no leader to fetch from.
    Idle,
}

/// One replica on one broker.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ReplicaStateReport {
    pub partition: PartitionId,
    pub log: LogId,
    pub role: ReplicaRole,
    pub leader_epoch: i32,
    /// The log start offset.
    pub log_start: i64,
    /// The log end offset.
    pub log_end: i64,
    /// The offset up to which it is as durable as the durability mode promises.
    pub persisted_end: i64,
    pub high_watermark: i64,
    /// Where consumers with read_committed stop.
    pub last_stable_offset: i64,
    /// The producer whose transaction begins there, and has no marker in this log.
    pub blocking_producer_id: Option<i64>,
    /// No batch from this offset on belongs to a transaction; `None` if that is not known.
    pub transactional_end: Option<i64>,
    /// The size of the log, in bytes.
    pub size_bytes: u64,
    /// The newest leader epochs of the log with their first offsets, the oldest first. Empty if
    /// they are not known.
    pub epochs: Vec<(i32, i64)>,
    /// As the leader: the ISR that the controller has confirmed.
    pub isr: Vec<BrokerId>,
    /// As the leader: the ISR with requested additions (Kafka's maximal ISR).
    pub maximal_isr: Vec<BrokerId>,
    /// As the leader: since when the high watermark has not moved although there are records above
    /// it.
    pub stalled_since: Option<Instant>,
    /// As the leader: the followers that lack records, each with the time when it last had all.
    /// Those that never had them in this leader epoch are left out.
    pub last_caught_up: Vec<(BrokerId, Instant)>,
}

/// The content of a replica's log that shows how two logs differ, without any record. Its size is
/// bounded.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ReplicaLogOutline {
    pub partition: PartitionId,
    /// Where consumers with read_committed stop.
    pub last_stable_offset: i64,
    /// The first offset of the requested range.
    pub from: i64,
    /// The first batches of that range, in order.
    pub batches: Vec<BatchSummary>,
    /// The latest leader epochs with their start offsets, in order.
    pub epochs: Vec<(i32, i64)>,
    /// Producers: those with an open transaction, then those with the latest batches.
    pub producers: Vec<ProducerStateDetail>,
    /// The number of remembered producers.
    pub producer_count: usize,
}

/// A log that a broker leads.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct LeaderLogCleanupProgress {
    pub log: LogId,
    /// The leader epoch of this broker.
    pub leader_epoch: i32,
    /// Retention or compaction may have removed records below this offset. A follower can fetch a
    /// log that its leader has compacted, so in a compacted topic this is the log end offset.
    pub clean_end: i64,
}

/// Why a vote is refused.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum VoteRejection {
    /// The request is for a voter with another log directory (KIP-853).
    OtherDirectory,
    /// The candidate is not a voter.
    NotAVoter,
    /// The voter has lost data, and does not vote until it has caught up.
    #[serde(rename = "InDoubt")]
    Recovering,
    /// The voter is in a later epoch.
    StaleEpoch { epoch: i32 },
    /// The candidate's log is behind the voter's (Raft §5.4.1): epoch of the last record and log
    /// end of each.
    LogBehind {
        /// The candidate's.
        theirs: (i32, i64),
        /// The voter's.
        ours: (i32, i64),
    },
    /// The voter has voted for this broker.
    VotedFor(BrokerId),
    /// The epoch has a leader, or the voter can reach the one it follows (KIP-996).
    HasLeader(BrokerId),
}

/// A vote request, and the voter's decision.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct VoteDecision {
    /// When, by the voter's clock.
    pub at: Instant,
    pub epoch: i32,
    pub candidate: BrokerId,
    /// It was a pre-vote (KIP-996).
    pub is_pre_vote: bool,
    /// The reason for a refusal; `None` if the vote was granted.
    #[serde(rename = "refusal")]
    pub rejection: Option<VoteRejection>,
}

/// A pending request to another broker.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum PendingQuorumRequestKind {
    /// Requests a vote.
    Vote {
        /// The candidate's epoch.
        epoch: i32,
        /// It is a pre-vote.
        is_pre_vote: bool,
    },
    /// Announces its epoch (BeginQuorumEpoch).
    Begin,
    /// Announces the end of its epoch (EndQuorumEpoch).
    End,
    /// Fetches records.
    Fetch {
        /// From this offset on.
        offset: i64,
    },
    /// Fetches a snapshot.
    Snapshot,
}

/// A record of the metadata log.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct MetadataLogEntry {
    pub offset: i64,
    /// The epoch of the leader that wrote it.
    pub epoch: i32,
    pub record: Arc<MetadataRecord>,
}
