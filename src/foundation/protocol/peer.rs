//! The messages between brokers: typed, and never encoded, because all brokers are in one process.
//! They correspond to Kafka's inter-broker and quorum APIs, with the same fields and errors; the
//! Wire screen shows them under Kafka's names.

use crate::batch::Batch;
use crate::codec::{AdminRequest, RequestHeader, Response};
use crate::error::ErrorCode;
use crate::ids::{BrokerId, CurrentLeaderHint, DirectoryId, EpochEnd, PartitionId};
use crate::share_state::{ShareStateRequest, ShareStateResponse};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::sync::Arc;

/// The event that caused something: its broker, and its number there. Hosts (commands, links) use
/// [`CausalEventId::HOST`] as the broker.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct CausalEventId {
    /// The broker of the event.
    pub broker: BrokerId,
    /// Its number there, from 1.
    pub seq: u64,
}

impl CausalEventId {
    /// The "broker" of events that a host adds.
    pub const HOST: BrokerId = BrokerId(0);

    /// The number that a broker's events follow. Those of a broker 0 begin far above those of the
    /// host.
    pub fn initial_seq(broker: BrokerId) -> u64 {
        if broker == CausalEventId::HOST { 1 << 40 } else { 0 }
    }

    /// Whether a host has added the event.
    pub fn is_of_host(self) -> bool {
        self.seq < CausalEventId::initial_seq(self.broker)
    }
}

/// One message between two brokers.
#[derive(Debug, Clone, PartialEq)]
pub struct PeerMessage {
    /// Matches a response to its request. The sender chooses it, and never repeats it.
    pub correlation_id: u64,
    pub cause: Option<CausalEventId>,
    /// The sending broker sets it at the end of its step.
    pub stamp: PeerSendStamp,
    /// How long the sender of a request waits for the response, in milliseconds. Then it closes the
    /// connection.
    pub timeout_ms: Option<u64>,
    /// The request or response.
    pub body: PeerMessageBody,
}

impl PeerMessage {
    /// A message without a cause, a stamp or a timeout.
    pub fn new(correlation_id: u64, body: PeerMessageBody) -> PeerMessage {
        PeerMessage {
            correlation_id,
            cause: None,
            stamp: PeerSendStamp::default(),
            timeout_ms: None,
            body,
        }
    }

    /// The connection that carries it.
    pub fn connection(&self) -> PeerConnection {
        match self.body {
            PeerMessageBody::Request(PeerRequest::ReplicaFetch(_))
            | PeerMessageBody::Response(PeerResponse::ReplicaFetch(_)) => {
                PeerConnection::Replication
            }
            _ => PeerConnection::Control,
        }
    }
}

/// The connections between two brokers. Replica fetchers have their own, as in Kafka, so that no
/// heartbeat waits behind records.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum PeerConnection {
    /// The fetches of followers.
    Replication,
    /// All other messages.
    Control,
}

/// The sequence number and send time of a message, from which its receiver measures loss and delay,
/// as TCP does.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct PeerSendStamp {
    /// Counts the messages of the sender's process on this connection, from 1.
    pub seq: u64,
    /// The cluster's monotonic time, in milliseconds.
    pub sent_at_ms: u64,
    /// How often a lossy link has made the connection send the message again.
    pub retransmissions: u32,
}

/// A request or a response.
#[derive(Debug, Clone, PartialEq)]
pub enum PeerMessageBody {
    Request(PeerRequest),
    /// The response to a request.
    Response(PeerResponse),
}

/// A request from one broker to another.
#[derive(Debug, Clone, PartialEq)]
pub enum PeerRequest {
    /// Vote (key 52, with KIP-996's pre-vote).
    Vote(VoteRequest),
    /// BeginQuorumEpoch (key 53).
    BeginQuorumEpoch(BeginQuorumEpochRequest),
    /// EndQuorumEpoch (key 54).
    EndQuorumEpoch(EndQuorumEpochRequest),
    /// Fetch (key 1) on the metadata log.
    QuorumFetch(QuorumFetchRequest),
    /// FetchSnapshot (key 59).
    FetchSnapshot(FetchSnapshotRequest),
    /// BrokerRegistration (key 62).
    RegisterBroker(RegisterBrokerRequest),
    /// BrokerHeartbeat (key 63).
    BrokerHeartbeat(BrokerHeartbeatRequest),
    /// AlterPartition (key 56).
    AlterPartition(AlterPartitionRequest),
    /// AllocateProducerIds (key 67).
    AllocateProducerIds(AllocateProducerIdsRequest),
    /// A client's admin request that a broker forwards to the active controller (Envelope, key 58).
    Forward(Box<ForwardRequest>),
    /// Fetch (key 1) of partitions' replicas.
    ReplicaFetch(ReplicaFetchRequest),
    /// AddPartitionsToTxn (key 24) from a partition's leader.
    AddPartitionsToTxn(AddPartitionsToTxnRequest),
    /// WriteTxnMarkers (key 27).
    WriteTxnMarkers(WriteTxnMarkersRequest),
    /// InitializeShareGroupState to ReadShareGroupStateSummary (keys 83 to 87), of one share
    /// partition.
    ShareState(ShareStateRequest),
    /// Only for injected errors. Kafka has no such request.
    FenceProducer(FenceProducerRequest),
}

/// A response from one broker to another.
#[derive(Debug, Clone, PartialEq)]
#[expect(missing_docs, reason = "each is the answer to the request of the same name")]
pub enum PeerResponse {
    Vote(VoteResponse),
    BeginQuorumEpoch(QuorumEpochResponse),
    EndQuorumEpoch(QuorumEpochResponse),
    QuorumFetch(QuorumFetchResponse),
    FetchSnapshot(FetchSnapshotResponse),
    RegisterBroker(RegisterBrokerResponse),
    BrokerHeartbeat(BrokerHeartbeatResponse),
    AlterPartition(AlterPartitionResponse),
    AllocateProducerIds(AllocateProducerIdsResponse),
    Forward(ForwardResponse),
    ReplicaFetch(ReplicaFetchResponse),
    AddPartitionsToTxn(AddPartitionsToTxnResponse),
    WriteTxnMarkers(WriteTxnMarkersResponse),
    ShareState(ShareStateResponse),
    FenceProducer(ErrorCode),
}

impl PeerRequest {
    /// The name of Kafka's API, for traces, faults ("drop next RESPONSE of API") and the screen.
    pub fn api_name(&self) -> &'static str {
        match self {
            PeerRequest::Vote(_) => "Vote",
            PeerRequest::BeginQuorumEpoch(_) => "BeginQuorumEpoch",
            PeerRequest::EndQuorumEpoch(_) => "EndQuorumEpoch",
            PeerRequest::QuorumFetch(_) => "QuorumFetch",
            PeerRequest::FetchSnapshot(_) => "FetchSnapshot",
            PeerRequest::RegisterBroker(_) => "BrokerRegistration",
            PeerRequest::BrokerHeartbeat(_) => "BrokerHeartbeat",
            PeerRequest::AlterPartition(_) => "AlterPartition",
            PeerRequest::AllocateProducerIds(_) => "AllocateProducerIds",
            PeerRequest::Forward(_) => "Forward",
            PeerRequest::ReplicaFetch(_) => "Fetch",
            PeerRequest::AddPartitionsToTxn(_) => "AddPartitionsToTxn",
            PeerRequest::WriteTxnMarkers(_) => "WriteTxnMarkers",
            PeerRequest::FenceProducer(_) => "FenceProducer",
            PeerRequest::ShareState(request) => request.api_name(),
        }
    }
}

impl PeerResponse {
    /// The name of Kafka's API.
    pub fn api_name(&self) -> &'static str {
        match self {
            PeerResponse::Vote(_) => "Vote",
            PeerResponse::BeginQuorumEpoch(_) => "BeginQuorumEpoch",
            PeerResponse::EndQuorumEpoch(_) => "EndQuorumEpoch",
            PeerResponse::QuorumFetch(_) => "QuorumFetch",
            PeerResponse::FetchSnapshot(_) => "FetchSnapshot",
            PeerResponse::RegisterBroker(_) => "BrokerRegistration",
            PeerResponse::BrokerHeartbeat(_) => "BrokerHeartbeat",
            PeerResponse::AlterPartition(_) => "AlterPartition",
            PeerResponse::AllocateProducerIds(_) => "AllocateProducerIds",
            PeerResponse::Forward(_) => "Forward",
            PeerResponse::ReplicaFetch(_) => "Fetch",
            PeerResponse::AddPartitionsToTxn(_) => "AddPartitionsToTxn",
            PeerResponse::WriteTxnMarkers(_) => "WriteTxnMarkers",
            PeerResponse::FenceProducer(_) => "FenceProducer",
            PeerResponse::ShareState(response) => response.api_name,
        }
    }
}

/// Requests a vote in an epoch. A pre-vote only asks whether the vote would be granted.
#[derive(Debug, Clone, PartialEq)]
pub struct VoteRequest {
    /// The epoch to vote in; with `pre_vote` the candidate's current epoch.
    pub epoch: i32,
    pub candidate: BrokerId,
    /// The candidate's log directory (KIP-853: a voter is an id and a directory).
    pub candidate_directory: DirectoryId,
    /// The voter's log directory, if the candidate knows it.
    pub voter_directory: Option<DirectoryId>,
    /// The epoch of the last record in the candidate's metadata log.
    pub last_epoch: i32,
    /// The log end offset of the candidate's metadata log.
    pub last_epoch_end_offset: i64,
    /// Whether this is a pre-vote, whose response does not bind the voter.
    pub pre_vote: bool,
}

/// The response to [`VoteRequest`].
#[derive(Debug, Clone, PartialEq)]
pub struct VoteResponse {
    /// `None`, or why the voter cannot decide.
    pub error: ErrorCode,
    /// The voter's epoch.
    pub epoch: i32,
    /// The leader of that epoch, if the voter knows one.
    pub leader: Option<BrokerId>,
    /// Whether the vote is granted.
    pub vote_granted: bool,
}

/// A new leader announces itself to the voters.
#[derive(Debug, Clone, PartialEq)]
pub struct BeginQuorumEpochRequest {
    pub epoch: i32,
    pub leader: BrokerId,
}

/// A leader resigns and names its preferred successors, best first.
#[derive(Debug, Clone, PartialEq)]
pub struct EndQuorumEpochRequest {
    pub epoch: i32,
    /// The leader that resigns.
    pub leader: BrokerId,
    /// The other voters, the one with the highest log end offset first.
    pub preferred_candidates: Vec<BrokerId>,
}

/// The response to [`BeginQuorumEpochRequest`] and [`EndQuorumEpochRequest`].
#[derive(Debug, Clone, PartialEq)]
pub struct QuorumEpochResponse {
    /// `None`, or why it failed.
    pub error: ErrorCode,
    /// The responder's epoch.
    pub epoch: i32,
    /// The leader that the responder knows.
    pub leader: Option<BrokerId>,
}

/// A voter or an observer fetches the metadata log.
#[derive(Debug, Clone, PartialEq)]
pub struct QuorumFetchRequest {
    /// The fetching replica's epoch.
    pub epoch: i32,
    /// The fetching replica.
    pub replica: BrokerId,
    /// Its log directory.
    pub directory: DirectoryId,
    /// Its log end offset: it has persisted everything before.
    pub fetch_offset: i64,
    /// The epoch of its last record.
    pub last_fetched_epoch: i32,
    /// The high watermark that it knows.
    pub high_watermark: i64,
    /// How long the leader may delay the response if there are no records.
    pub max_wait_ms: u32,
    /// Its disk has lost records: its offset does not count for commits, even if it is a voter.
    pub is_in_doubt: bool,
}

/// Identifies a snapshot of the metadata: the state after all records below an offset.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct SnapshotId {
    /// The first offset it does not cover.
    pub end_offset: i64,
    /// The epoch of the last record it covers.
    pub epoch: i32,
}

/// The response to [`QuorumFetchRequest`].
#[derive(Debug, Clone, PartialEq)]
pub struct QuorumFetchResponse {
    /// `None`, or why it failed.
    pub error: ErrorCode,
    /// The responder's epoch.
    pub epoch: i32,
    /// The leader that the responder knows.
    pub leader: Option<BrokerId>,
    /// Records from `fetch_offset` on.
    pub batches: Vec<Batch>,
    /// The leader's high watermark.
    pub high_watermark: i64,
    /// The leader's log end offset.
    pub log_end_offset: i64,
    /// The leader's log start offset.
    pub log_start_offset: i64,
    /// Set if the logs diverge: the replica truncates its log.
    pub diverging_epoch: Option<EpochEnd>,
    /// Set if the replica needs records that the leader no longer has: it fetches this snapshot.
    pub snapshot: Option<SnapshotId>,
}

/// Requests a part of a snapshot.
#[derive(Debug, Clone, PartialEq)]
pub struct FetchSnapshotRequest {
    /// The fetching replica's epoch.
    pub epoch: i32,
    /// The fetching replica.
    pub replica: BrokerId,
    pub snapshot: SnapshotId,
    /// The first byte to send.
    pub position: u64,
    pub max_bytes: u32,
}

/// The response to [`FetchSnapshotRequest`].
#[derive(Debug, Clone, PartialEq)]
pub struct FetchSnapshotResponse {
    /// `None`, or why it failed.
    pub error: ErrorCode,
    /// The responder's epoch.
    pub epoch: i32,
    /// The leader that the responder knows.
    pub leader: Option<BrokerId>,
    pub snapshot: SnapshotId,
    /// The size of the complete snapshot.
    pub size: u64,
    /// The position of this part.
    pub position: u64,
    /// The bytes of this part.
    pub bytes: bytes::Bytes,
}

/// A broker registers with the controller.
#[derive(Debug, Clone, PartialEq)]
pub struct RegisterBrokerRequest {
    pub broker: BrokerId,
    /// A new random id for each start.
    pub incarnation: uuid::Uuid,
    /// Its log directory.
    pub directory: DirectoryId,
    /// The advertised host.
    pub host: String,
    /// The advertised port.
    pub port: u16,
    /// Its rack (`broker.rack`).
    pub rack: Option<String>,
    /// The broker epoch of its last registration if its log was closed cleanly, else −1 (KIP-966).
    pub previous_broker_epoch: i64,
    /// Whether it is a voter of the metadata quorum (`process.roles` holds `controller`).
    pub is_controller: bool,
    /// The records that its disk has lost.
    pub damage: DamagedReplicas,
}

/// The replicas of a broker that have lost records.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct DamagedReplicas {
    /// Each with the offset up to which it is complete.
    pub partitions: BTreeMap<PartitionId, i64>,
    /// Whether all other replicas are empty.
    pub everything: bool,
}

/// The response to [`RegisterBrokerRequest`].
#[derive(Debug, Clone, PartialEq)]
pub struct RegisterBrokerResponse {
    /// `None`, `NotController`, `DuplicateBrokerRegistration`, …
    pub error: ErrorCode,
    /// The broker epoch: the offset of the registration's record.
    pub broker_epoch: i64,
}

/// A broker's heartbeat to the controller.
#[derive(Debug, Clone, PartialEq)]
pub struct BrokerHeartbeatRequest {
    pub broker: BrokerId,
    pub broker_epoch: i64,
    /// The last offset of the metadata log that it has applied.
    pub current_metadata_offset: i64,
    /// It wants to be fenced, because it is not ready for clients.
    pub want_fence: bool,
    /// It wants to shut down: the controller has to move its leaderships.
    pub want_shut_down: bool,
    /// Damaged replicas that the metadata does not list yet (as Kafka's `offlineLogDirs`), each
    /// with the offset up to which it is complete.
    pub damaged: BTreeMap<PartitionId, i64>,
}

/// The response to [`BrokerHeartbeatRequest`].
#[derive(Debug, Clone, PartialEq)]
pub struct BrokerHeartbeatResponse {
    /// `None`, `NotController`, `StaleBrokerEpoch`, `BrokerIdNotRegistered`, …
    pub error: ErrorCode,
    /// It has applied its own registration.
    pub is_caught_up: bool,
    pub is_fenced: bool,
    /// It may shut down now.
    pub should_shut_down: bool,
}

/// A leader requests a change of the ISR.
#[derive(Debug, Clone, PartialEq)]
pub struct AlterPartitionRequest {
    /// The leader.
    pub broker: BrokerId,
    pub broker_epoch: i64,
    /// At least one partition.
    pub partitions: Vec<AlterPartitionItem>,
}

/// One partition of an [`AlterPartitionRequest`].
#[derive(Debug, Clone, PartialEq)]
pub struct AlterPartitionItem {
    pub partition: PartitionId,
    /// The leader's epoch.
    pub leader_epoch: i32,
    /// The partition epoch that the leader knows.
    pub partition_epoch: i32,
    /// The new ISR, each replica with the broker epoch of its last fetch (KIP-903).
    pub new_isr: Vec<(BrokerId, i64)>,
    /// It became the leader in an unclean election and is still recovering.
    pub is_recovering: bool,
}

/// The response to [`AlterPartitionRequest`].
#[derive(Debug, Clone, PartialEq)]
pub struct AlterPartitionResponse {
    /// An error for the complete request.
    pub error: ErrorCode,
    pub partitions: Vec<AlterPartitionResult>,
}

/// One partition of an [`AlterPartitionResponse`].
#[derive(Debug, Clone, PartialEq)]
pub struct AlterPartitionResult {
    pub partition: PartitionId,
    /// `None`, or why it failed.
    pub error: ErrorCode,
    /// The current leader.
    pub leader: Option<BrokerId>,
    pub leader_epoch: i32,
    /// The current ISR.
    pub isr: Vec<BrokerId>,
    /// The current eligible leader replicas. Kafka's response does not have them.
    pub elr: Vec<BrokerId>,
    /// The current partition epoch.
    pub partition_epoch: i32,
    /// The leader is still recovering.
    pub is_recovering: bool,
}

/// A broker requests a block of producer ids.
#[derive(Debug, Clone, PartialEq)]
pub struct AllocateProducerIdsRequest {
    pub broker: BrokerId,
    pub broker_epoch: i64,
}

/// The response to [`AllocateProducerIdsRequest`].
#[derive(Debug, Clone, PartialEq)]
pub struct AllocateProducerIdsResponse {
    /// `None`, or why it failed.
    pub error: ErrorCode,
    /// The first id of the block.
    pub first: i64,
    pub length: i32,
}

/// A client's request, forwarded by a broker.
#[derive(Debug, Clone, PartialEq)]
pub struct ForwardRequest {
    pub header: RequestHeader,
    pub request: AdminRequest,
    /// The client's principal (as in Kafka's Envelope). `None` if it is the broker's own request.
    pub principal: Option<String>,
}

/// The response to [`ForwardRequest`].
#[derive(Debug, Clone, PartialEq)]
pub struct ForwardResponse {
    /// `NotController` if the sender has to look for the controller, else `None`.
    pub error: ErrorCode,
    /// The response for the client.
    pub response: Option<Response>,
}

/// A follower fetches partitions, in a session (KIP-227).
#[derive(Debug, Clone, PartialEq)]
pub struct ReplicaFetchRequest {
    /// The follower.
    pub replica: BrokerId,
    /// Its broker epoch (KIP-903).
    pub broker_epoch: i64,
    /// The session; 0 requests a new one.
    pub session_id: i32,
    /// The request's number in the session; 0 starts a session.
    pub session_epoch: i32,
    /// How long the leader may delay the response.
    pub max_wait_ms: u32,
    /// The leader responds when it has this many bytes.
    pub min_bytes: u32,
    /// The maximum number of bytes in total (one batch always fits).
    pub max_bytes: u32,
    /// Partitions that are new in the session, or whose fetch offset changed.
    pub partitions: Vec<ReplicaFetchPartition>,
    /// Partitions that leave the session.
    pub forgotten: Vec<PartitionId>,
}

/// One partition of a [`ReplicaFetchRequest`].
#[derive(Debug, Clone, PartialEq)]
pub struct ReplicaFetchPartition {
    pub partition: PartitionId,
    /// The leader epoch that the follower knows (KIP-320).
    pub current_leader_epoch: i32,
    /// The follower's persisted log end offset.
    pub fetch_offset: i64,
    /// The epoch of its last record, −1 if its log is empty (KIP-595).
    pub last_fetched_epoch: i32,
    pub log_start_offset: i64,
    /// The maximum number of bytes for this partition.
    pub max_bytes: u32,
}

/// The response to [`ReplicaFetchRequest`].
#[derive(Debug, Clone, PartialEq)]
pub struct ReplicaFetchResponse {
    /// An error for the complete session.
    pub error: ErrorCode,
    pub session_id: i32,
    /// Partitions with records or changes.
    pub partitions: Vec<ReplicaFetchResult>,
}

/// One partition of a [`ReplicaFetchResponse`].
#[derive(Debug, Clone, PartialEq)]
pub struct ReplicaFetchResult {
    pub partition: PartitionId,
    /// `None`, or why it failed.
    pub error: ErrorCode,
    /// The leader's high watermark.
    pub high_watermark: i64,
    /// The leader's log start offset.
    pub log_start_offset: i64,
    /// Records from the fetch offset on.
    pub batches: Vec<Batch>,
    /// Set if the logs diverge: the follower truncates its log.
    pub diverging_epoch: Option<EpochEnd>,
    /// With an error: the leader that the responder knows.
    pub current_leader: Option<CurrentLeaderHint>,
}

/// A leader asks a coordinator to verify that partitions are in a transaction, or to add them
/// (KIP-890).
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct AddPartitionsToTxnRequest {
    pub transactional_id: Arc<str>,
    pub producer_id: i64,
    /// The producer's epoch.
    pub producer_epoch: i16,
    /// Whether to verify only, without adding them.
    pub verify_only: bool,
    /// Names of topics, with a partition.
    pub partitions: Vec<(Arc<str>, i32)>,
}

/// The response to [`AddPartitionsToTxnRequest`].
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct AddPartitionsToTxnResponse {
    /// One result for each partition.
    pub results: Vec<ErrorCode>,
}

/// Asks a coordinator to abort a producer's transaction and to raise its epoch.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct FenceProducerRequest {
    pub transactional_id: Arc<str>,
    pub producer_id: i64,
    pub producer_epoch: i16,
    /// Whether to act as if another producer had taken the transactional id; otherwise as after a
    /// timeout.
    pub has_successor: bool,
}

/// A transaction marker, and the partitions that need it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TxnMarker {
    pub producer_id: i64,
    /// Its epoch; with transaction version 2 the epoch after that of the transaction.
    pub producer_epoch: i16,
    /// Whether the transaction commits; otherwise it aborts.
    pub commits: bool,
    /// The leader epoch of the coordinator's partition.
    pub coordinator_epoch: i32,
    /// The transaction version (KIP-1228).
    pub transaction_version: i16,
    /// Names of topics, with a partition.
    pub partitions: Vec<(Arc<str>, i32)>,
}

/// A coordinator sends markers to the leader of their partitions.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct WriteTxnMarkersRequest {
    pub markers: Vec<TxnMarker>,
}

/// The response to [`WriteTxnMarkersRequest`].
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct WriteTxnMarkersResponse {
    /// For each marker one result per partition.
    pub results: Vec<Vec<ErrorCode>>,
}
