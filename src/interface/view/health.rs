//! The observations from which the health of a cluster is assessed.
//!
//! Not here: their ranking and their remedies (`assessment`).

use crate::accounts::LostOffsets;
use crate::{
    BrokerId, BrokerState, ClientError, ClusterProblemDiagnosis, GroupLagDiagnosis, Measured,
    PartitionCount, PartitionName, PartitionSeverity, QuorumOutage, StuckGroup,
};
use std::sync::Arc;

/// The input of the assessment. Fields without a present problem are empty.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct HealthSummary {
    /// The broker that was lost last, if that still has effects or had some within the last half
    /// minute.
    pub last_outage: Option<OutageSummary>,
    /// That broker is back and leads nothing, and a preferred election would change that.
    pub awaits_preferred_election: bool,
    /// The steps of the last broker that failed, until a minute after its repair or the next fault.
    pub failover: Option<FailoverSteps>,
    /// The brokers that do not answer an attached console, although their cluster lists them.
    pub silent_brokers: Vec<SilentBroker>,
    /// Brokers that are back and catching up.
    pub catching_up: Vec<BrokerCatchUpView>,
    /// The worst partitions, a few of each severity except `Healthy`, worst first. Those without a
    /// leader differ in their candidates.
    pub worst: Vec<UnhealthyPartition>,
    /// Since when there is no active controller.
    pub no_controller_since_ms: Option<u64>,
    /// Why the quorum cannot decide, and which voters may be elected.
    pub election: Option<QuorumOutage>,
    pub commit_stall: Option<CommitStall>,
    /// A few groups that make no progress and are not `lagging`, the longest wait first.
    pub stuck: Vec<StuckGroup>,
    /// Records that were lost according to the ledger, with the rule that lost them.
    pub lost: Option<LostRecords>,
    /// The worst loss of records on a disk.
    pub disk: Option<DiskRecordLossView>,
    /// The causes of the cluster's problems, the most severe first, then those of its clients.
    pub diagnoses: Vec<ClusterProblemDiagnosis>,
    /// The recent errors of clients, the most severe first.
    pub client_errors: Vec<ClientError>,
    /// The groups that fall behind, the worst first. A view has a few that are not idle, and the
    /// selected one.
    pub lagging: Vec<GroupLagDiagnosis>,
    /// Groups whose commit interval is not known yet, each with the number of records that wait.
    /// Only `status --why` looks for them.
    pub awaiting_commit: Vec<(Arc<str>, u64)>,
    pub without_coordinator: Option<GroupsWithoutCoordinator>,
    /// At most a few groups, each once.
    pub commits_beyond_log_end: Vec<CommitBeyondLogEnd>,
    pub long_transaction: Option<LongTransaction>,
    pub throttled: Option<ThrottledClient>,
    pub voter_shortage: Option<VoterShortage>,
    /// The replicas outside the ISR of the partition that the diagnosis
    /// [`crate::DiagnosisCause::NotEnoughReplicas`] names.
    pub missing_for_min_isr: Vec<BrokerId>,
    pub unreadable: Option<UnreadableRecords>,
    pub unclean_election: Option<UncleanElection>,
    pub stale_leader: Option<StaleLeader>,
    pub blocked_move: Option<BlockedMove>,
    /// The controller has decided on leaders, and the metadata does not have that yet.
    pub has_uncommitted_elections: bool,
    /// The logs have not been checked for lost records since the last election.
    pub has_unaudited_election: bool,
    /// No broker answers clients. One that is stopped during its start has never done so.
    pub lacks_serving_broker: bool,
    /// There are no topics yet.
    pub no_topics: bool,
}

/// A reassignment whose new replica cannot fetch, or not fast enough.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct BlockedMove {
    pub name: PartitionName,
    /// The broker of the new replica.
    pub broker: BrokerId,
    pub obstacle: MoveObstacle,
}

/// Why a new replica cannot catch up.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum MoveObstacle {
    /// Its broker is down, or has not finished its start.
    NotServing,
    DiskFull,
    NoLeader,
    /// The link to this leader delivers nothing.
    LinkDown(BrokerId),
    /// More is written to the partitions that share a throttle than it lets pass. Both are in bytes
    /// per second.
    Throttled {
        throttle: u64,
        written: u64,
    },
}

/// An active controller whose records do not reach a majority of the voters.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct CommitStall {
    pub controller: BrokerId,
    /// Since when its high watermark has stayed below its log end.
    pub since_ms: u64,
}

/// The loss of a broker, and its effects.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct OutageSummary {
    pub broker: BrokerId,
    pub at_ms: u64,
    /// It began after this time, if only a range up to `at_ms` is known, as in an attached cluster.
    pub earliest_ms: Option<u64>,
    /// How: [`BrokerState::Killed`], `PowerLost`, `Stopped`, `Suspended` or `Crashed`.
    pub state: BrokerState,
    /// Partitions of users that have a new leader because of it.
    pub elected: u32,
    /// From the death to the last of those elections. If their times are ranges, this is the
    /// longest that it can have taken.
    pub took_ms: u64,
    /// The shortest that it can have taken, if that is not known exactly.
    pub took_at_least_ms: Option<u64>,
    /// When the controller will fence it, if it is not fenced yet.
    pub fence_at_ms: Option<u64>,
    /// When it was up again, if it is.
    pub back_at_ms: Option<u64>,
    /// Every leader that was elected since then was in sync.
    pub is_clean: bool,
}

/// What was observed of a broker's failure and its repair. Durations are in milliseconds.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct FailoverSteps {
    pub broker: BrokerId,
    /// How it failed.
    pub state: BrokerState,
    /// From the failure to its fencing; `None` if it was not fenced.
    pub fenced_after_ms: Option<u64>,
    /// Partitions of users that have a new leader because of it.
    pub elected: u32,
    pub is_started: bool,
    /// From its start until all its replicas were in sync; `None` before that.
    pub in_sync_after_ms: Option<u64>,
    /// The highest sum of the lags of its replicas, in records.
    pub missed_records: u64,
}

/// A broker that is back and catching up.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct BrokerCatchUpView {
    pub broker: BrokerId,
    /// Replicas that are not in sync yet.
    pub replicas: u32,
    /// Records that it still has to fetch.
    pub records: u64,
    /// Records that it truncated, because no other replica had them.
    pub truncated: u64,
    /// One of these replicas has fetched records lately.
    pub is_fetching: bool,
}

/// A partition in the headline.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct UnhealthyPartition {
    pub name: PartitionName,
    pub severity: PartitionSeverity,
    pub since_ms: u64,
    /// The broker that blocks the partition: the one with the last complete replica, or a member of
    /// the ISR that has not persisted the next record. `None`: it is not known.
    pub waits_for: Option<BrokerId>,
    pub candidates: LeaderCandidates,
}

/// Records that were lost on a broker's disk, or may be.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct DiskRecordLossView {
    pub broker: BrokerId,
    pub name: PartitionName,
    /// First lost offset.
    pub from: i64,
    /// The offset after the last; `None` if the end of the log is not known.
    pub until: Option<i64>,
    /// The loss is certain.
    pub is_certain: bool,
    /// No other replica has the records.
    pub is_permanent: bool,
}

/// Records that are known to be lost. Partition, offsets and rule are those of the newest loss.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LostRecords {
    /// It is a lower bound while former leaders have more records that they will truncate.
    pub count: Measured,
    /// How many of them earlier elections have lost.
    pub earlier: u64,
    /// The first partition concerned.
    pub name: PartitionName,
    /// The count of each topic that has lost records; empty in earlier recordings.
    pub by_topic: Vec<(String, u64)>,
    /// First lost offset.
    pub first_offset: i64,
    /// Last lost offset.
    pub last_offset: i64,
    /// What each partition has lost, beginning with `name`; empty in earlier recordings.
    pub partitions: Vec<LostOffsets>,
    /// The rule that lost them: `acks=1 and the leader died`.
    pub rule: String,
    /// The count has risen within [`crate::assessment::RECENT_LOSS_MS`].
    pub is_recent: bool,
}

impl LostRecords {
    /// The count of the newest loss.
    pub fn newest_count(&self) -> Measured {
        self.count.map(|count| count.saturating_sub(self.earlier))
    }

    /// Whether the first partition has all records of the newest loss.
    pub fn is_in_one_partition(&self) -> bool {
        self.partitions.len() <= 1
            && self.newest_count().value() <= Some(self.last_offset.abs_diff(self.first_offset) + 1)
    }

    /// The count of one topic; `None` if it is not known to have lost any.
    pub fn in_topic(&self, topic: &str) -> Option<Measured> {
        if self.by_topic.is_empty() {
            return (*self.name.topic == *topic).then_some(self.count);
        }
        let (_, count) = self.by_topic.iter().find(|(name, _)| name == topic)?;
        Some(self.count.map(|_| *count))
    }

    /// The topics concerned: `orders`, or `orders and 2 more`.
    pub fn describe_topics(&self) -> String {
        match self.by_topic.len() {
            ..=1 => self.name.topic.to_string(),
            count => format!("{} and {} more", self.name.topic, count - 1),
        }
    }
}

/// The replicas that can lead a partition, by the metadata.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct LeaderCandidates {
    /// The ISR and the eligible leader replicas, by id.
    pub eligible: Vec<BrokerId>,
    /// The other replicas, by id.
    pub ineligible: Vec<BrokerId>,
    /// The replica that the controller elects when no eligible one is left.
    pub last_leader: Option<BrokerId>,
}

/// A recent election of a replica that was not known to have every committed record.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct UncleanElection {
    pub name: PartitionName,
    pub leader: BrokerId,
    pub at_ms: u64,
    /// How far the new leader's log ended below the earlier high watermark, in offsets.
    pub lost_offsets: u64,
}

/// A broker that acts as the leader of a partition although the controller has replaced it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct StaleLeader {
    pub name: PartitionName,
    pub broker: BrokerId,
    /// All partitions in which that broker does so.
    pub count: PartitionCount,
}

/// The groups whose partition of `__consumer_offsets` has no leader that answers.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct GroupsWithoutCoordinator {
    /// One of them, with members if there is any.
    pub group: Arc<str>,
    /// The last coordinator of that group.
    pub coordinator: BrokerId,
    pub group_count: usize,
}

/// A group whose committed offset is greater than the log end offset of the partition's leader.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct CommitBeyondLogEnd {
    pub group: Arc<str>,
    /// The partition with the largest difference.
    pub partition: PartitionName,
    pub committed: i64,
    pub log_end: i64,
    /// In how many partitions of the group that is so.
    pub partition_count: usize,
}

/// A transaction is reported once it has held readers back for this long, in milliseconds.
pub const LONG_TRANSACTION_MS: u64 = 10_000;

/// The transaction that has held readers back for longest, if that is [`LONG_TRANSACTION_MS`] or
/// more.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LongTransaction {
    /// Its transactional id, if a coordinator knows its producer.
    pub id: Option<Arc<str>>,
    /// The partition whose last stable offset it keeps below the high watermark, and that offset.
    /// An attached cluster does not report them.
    pub blocked: Option<(PartitionName, i64)>,
    /// How long that offset has not moved, in milliseconds. Without one, it is the age of the
    /// transaction by its coordinator's clock.
    pub for_ms: Measured,
    pub state: LongTransactionState,
    /// The number of all such transactions.
    pub transaction_count: usize,
}

/// What the coordinators report of a [`LongTransaction`].
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum LongTransactionState {
    /// Its result is not decided.
    Ongoing { timeout_ms: u64, partitions: usize },
    /// Its result is decided, and its marker is not committed in the partition.
    Ending,
    /// No coordinator will write its marker (KIP-664).
    Hanging,
    /// Its coordinator may be one that is missing.
    Unknown,
}

/// The client with the longest recent throttle time.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ThrottledClient {
    /// Its client id.
    pub client: Arc<str>,
    pub throttle_ms: u64,
    /// The number of client ids that brokers throttle.
    pub client_count: usize,
}

/// A quorum of three or more voters, of which exactly a majority runs and is connected.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct VoterShortage {
    pub voters: usize,
    /// The other voters, by id.
    pub missing: Vec<BrokerId>,
}

/// The partitions below `min.insync.replicas` whose leader has records above the high watermark.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct UnreadableRecords {
    /// One of them, of a user's topic if there is any.
    pub partition: PartitionName,
    pub count: PartitionCount,
    /// The offsets between high watermark and log end, over the users' partitions, or else over the
    /// internal ones.
    pub records: u64,
}

impl HealthSummary {
    /// Whether a broker is one of the [`HealthSummary::silent_brokers`].
    pub fn is_only_silent(&self, id: BrokerId) -> bool {
        self.silent_brokers.iter().any(|silent| silent.broker == id)
    }
}

/// A broker that does not answer this machine, and that current metadata lists as unfenced.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct SilentBroker {
    pub broker: BrokerId,
    /// The partitions that it leads by that metadata.
    pub leaders: PartitionCount,
}

impl SilentBroker {
    /// Both facts in a sentence.
    pub fn sentence(self) -> String {
        format!(
            "Broker {} does not answer this machine; the cluster still lists it, and it leads {}.",
            self.broker, self.leaders
        )
    }
}
