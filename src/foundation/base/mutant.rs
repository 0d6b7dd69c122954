//! Planted bugs from the history of Kafka and others: each value disables one rule, at the line
//! that implements it. They prove that the simulator finds a broken rule, and lessons can show the
//! old behaviour.
//!
//! Invariants: without a mutant this module has no effect. Each value disables one rule.
//! [`MUTANTS`] has every value, with its effect, its source and the rules that have to find it.
//!
//! A live host cannot plant a bug: only the simulator calls
//! [`ClusterConfig::with_mutant`](crate::config::ClusterConfig::with_mutant), no setting does, and
//! a live host refuses the command `plant`.

/// A planted bug.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, strum::EnumCount)]
#[expect(missing_docs, reason = "each value is described in the table below")]
pub enum Mutant {
    TruncateToHighWatermark,
    NoEpochComparison,
    NoEpochAtLeaderStart,
    EpochCacheNotTruncated,
    NoLeaderEpochFencing,
    LastFetchedEpochLost,
    TruncateToStart,
    DivergingPositionCounts,
    StaleBrokerEpochJoinsIsr,
    FencedReplicaJoinsIsr,
    JoinBelowEpochStart,
    JoinNotWaitedFor,
    ShrinkBeforeController,
    StaleAlterPartition,
    ProgressWiped,
    UncleanReplicaKeepsPlace,
    UncleanReplicaStaysEligible,
    EligibleReplicasNotCleared,
    FencedBeforeItHasLeft,
    LeaderOutsideIsr,
    AckBeforeIsr,
    DuplicateAckedAtOnce,
    HighWatermarkBelowMinIsr,
    FollowerHighWatermarkBeyondEnd,
    FollowerServesBeyondHighWatermark,
    FetchSessionLostUpdate,
    SequenceNotCheckedAfterFailover,
    ProducersNotRebuilt,
    ProducersLostAtRecovery,
    ProducerIdsGivenTwice,
    VoteNotPersisted,
    TwoVotesInAnEpoch,
    VoteForShorterLog,
    NoPreVote,
    FormerEpochCommitted,
    ControllerAnswersBeforeCommit,
    SyncedTooEarly,
    ReplayPastTornRecord,
    TornTailKept,
    WriteErrorIgnored,
    SyncNotAwaited,
    CompactionKeysCollide,
    CompactionBeyondHighWatermark,
    MarkersCompacted,
    OldGenerationCommits,
    OldGenerationCommitsInTransaction,
    AssignedBeforeRevoked,
    CommitAnsweredAtOnce,
    CoordinatorLoadsHalf,
    AbortedOffsetsCount,
    StagedOffsetWins,
    OffsetsMarkerAnsweredAtOnce,
    MarkerAnsweredAtOnce,
    MarkerRepetitionRefused,
    PreparedForgotten,
    DelayedEndEndsNext,
    FencedEpochAccepted,
    StableBeyondOpenTransaction,
    OwnStartNotTold,
    DamagedReplicaKeepsPlace,
    DamagedLeaderFirst,
    DamagedReplicaBeginsAtOnce,
    NoteRemovedTooEarly,
    VoterForgetsItsLoss,
    LossNotCompared,
    AclsNotAsked,
    ShareStateAnsweredAtOnce,
    ShareLocksIgnored,
    MovedTooEarly,
    StoppedBrokerNotCounted,
    PastLagDeadlineIgnored,
    JoinWithoutFetch,
    ThrottlePauseKept,
    RepairedLogNotCompacted,
    NoRollWithoutTimestamps,
    RecoveredSegmentHasNoAge,
    ExpiredProducersRecovered,
    HighWatermarkIgnoresElr,
    WipedReplicaKeepsClaim,
}

/// The description of a mutant.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct MutantInfo {
    pub mutant: Mutant,
    /// Its name on the command line.
    pub name: &'static str,
    /// The rule that it breaks, and how.
    pub breaks: &'static str,
    /// The source of the rule or the bug.
    pub source: &'static str,
    /// The checkers that ought to find it; any of them will do.
    pub checkers: &'static [&'static str],
}

impl Mutant {
    pub fn all() -> impl Iterator<Item = Mutant> {
        MUTANTS.iter().map(|info| info.mutant)
    }

    pub fn by_name(name: &str) -> Option<Mutant> {
        MUTANTS.iter().find(|info| info.name == name).map(|info| info.mutant)
    }

    pub fn info(self) -> &'static MutantInfo {
        MUTANTS.iter().find(|info| info.mutant == self).expect("every mutant has a description")
    }

    pub fn name(self) -> &'static str {
        self.info().name
    }

    /// Whether it shows only on an idle cluster, so that only idle seeds find it.
    pub fn needs_idle_cluster(self) -> bool {
        matches!(
            self,
            Mutant::PastLagDeadlineIgnored
                | Mutant::JoinWithoutFetch
                | Mutant::ThrottlePauseKept
                | Mutant::RepairedLogNotCompacted
                | Mutant::NoRollWithoutTimestamps
                | Mutant::RecoveredSegmentHasNoAge
                | Mutant::ExpiredProducersRecovered
                | Mutant::HighWatermarkIgnoresElr
                | Mutant::WipedReplicaKeepsClaim
        )
    }
}

const fn define_mutant(
    mutant: Mutant,
    name: &'static str,
    breaks: &'static str,
    source: &'static str,
    checkers: &'static [&'static str],
) -> MutantInfo {
    MutantInfo { mutant, name, breaks, source, checkers }
}

/// The descriptions of all mutants: replication, ISR, acknowledgement and reading, producers,
/// quorum and controller, storage, groups, transactions, share groups, idle clusters.
pub const MUTANTS: &[MutantInfo] = &[
    define_mutant(
        Mutant::TruncateToHighWatermark,
        "truncate-to-high-watermark",
        "a new follower truncates its log to its own high watermark, which can be below \
         acknowledged records",
        "KIP-101, KAFKA-1211",
        &["LeaderCandidateCompleteness"],
    ),
    define_mutant(
        Mutant::NoEpochComparison,
        "no-epoch-comparison",
        "a follower truncates to the start of the leader's next epoch, without checking whether \
         it has that epoch itself",
        "KIP-279, KAFKA-6361",
        &["LogMatching", "StrongIsr", "EpochCacheMatchesLog"],
    ),
    define_mutant(
        Mutant::NoEpochAtLeaderStart,
        "no-epoch-at-leader-start",
        "a leader adds its epoch to the log only with its first record",
        "KAFKA-7415",
        &["EpochCacheMatchesLog"],
    ),
    define_mutant(
        Mutant::EpochCacheNotTruncated,
        "epoch-cache-not-truncated",
        "a truncation that removes no record keeps the epochs, and the follower never continues",
        "KAFKA-10706",
        &["Liveness"],
    ),
    define_mutant(
        Mutant::NoLeaderEpochFencing,
        "no-leader-epoch-fencing",
        "a leader accepts fetch positions from another leader epoch, and does not compare the logs",
        "KIP-320, KAFKA-6880",
        &["StrongIsr", "LogMatching", "LeaderCandidateCompleteness"],
    ),
    define_mutant(
        Mutant::LastFetchedEpochLost,
        "last-fetched-epoch-lost",
        "a follower sends the epoch of its last record only with the first fetch of a session",
        "KAFKA-15510",
        &["LogMatching", "StrongIsr"],
    ),
    define_mutant(
        Mutant::TruncateToStart,
        "truncate-to-start",
        "a follower whose log diverges from the leader's starts again at the log start offset",
        "KAFKA-2143",
        &["LeaderCandidateCompleteness"],
    ),
    define_mutant(
        Mutant::DivergingPositionCounts,
        "diverging-position-counts",
        "a leader counts a follower's position although their logs diverge before it",
        "KIP-595 (Partition.fetchRecords)",
        &["StrongIsr", "LeaderCompleteness"],
    ),
    define_mutant(
        Mutant::StaleBrokerEpochJoinsIsr,
        "stale-broker-epoch-joins-isr",
        "a follower that restarted without its last records joins the ISR with its earlier \
         position",
        "KIP-903",
        &["StrongIsr", "LeaderCandidateCompleteness"],
    ),
    define_mutant(
        Mutant::FencedReplicaJoinsIsr,
        "fenced-replica-joins-isr",
        "a fenced follower that still fetches joins the ISR",
        "KIP-841",
        &["ValidIsrAndElr"],
    ),
    define_mutant(
        Mutant::JoinBelowEpochStart,
        "join-below-epoch-start",
        "a follower joins the ISR at the new leader's stale high watermark, before it has reached \
         the epoch's start",
        "KAFKA-7128 (Partition.isFollowerInSync)",
        &["StrongIsr", "LeaderCandidateCompleteness"],
    ),
    define_mutant(
        Mutant::JoinNotWaitedFor,
        "join-not-waited-for",
        "the high watermark does not wait for a replica that is about to join the ISR",
        "KIP-497 (maximal ISR)",
        &["ReplicationQuorumSuperset"],
    ),
    define_mutant(
        Mutant::ShrinkBeforeController,
        "shrink-before-controller",
        "a leader no longer waits for a member of the ISR before the controller has removed it",
        "KIP-497 (maximal ISR)",
        &["ReplicationQuorumSuperset"],
    ),
    define_mutant(
        Mutant::StaleAlterPartition,
        "stale-alter-partition",
        "the controller accepts a change of the ISR from a leader with an older epoch",
        "KIP-497 (ReplicationControlManager.validateAlterPartitionData)",
        &["LeaderInIsr", "ReplicationQuorumSuperset", "LeaderCompleteness"],
    ),
    define_mutant(
        Mutant::ProgressWiped,
        "progress-wiped",
        "a leader forgets the positions of its followers with every change of the ISR",
        "Crabka #308",
        &["Liveness"],
    ),
    define_mutant(
        Mutant::UncleanReplicaKeepsPlace,
        "unclean-replica-keeps-place",
        "a broker that returns after an unclean stop stays in ISR and ELR",
        "KIP-966, KAFKA-14139",
        &["ValidIsrAndElr"],
    ),
    define_mutant(
        Mutant::UncleanReplicaStaysEligible,
        "unclean-replica-stays-eligible",
        "a broker that returns after an unclean stop leaves the ISR, but not the ELR",
        "KAFKA-18106",
        &["ValidIsrAndElr"],
    ),
    define_mutant(
        Mutant::EligibleReplicasNotCleared,
        "eligible-replicas-not-cleared",
        "the ELR is not emptied when the ISR is large enough again",
        "KIP-966, KAFKA-18635",
        &["ValidIsrAndElr"],
    ),
    define_mutant(
        Mutant::FencedBeforeItHasLeft,
        "fenced-before-it-has-left",
        "a broker with many partitions is fenced when the first of them have changed, while it is \
         still in the ISRs of the others",
        "KIP-631 (ReplicationControlManager.handleBrokerFenced)",
        &["ValidIsrAndElr"],
    ),
    define_mutant(
        Mutant::LeaderOutsideIsr,
        "leader-outside-isr",
        "without a live member of ISR or ELR any replica becomes the leader, although unclean \
         elections are off",
        "KIP-106, KAFKA-1211",
        &["LeaderCompleteness"],
    ),
    define_mutant(
        Mutant::AckBeforeIsr,
        "ack-before-isr",
        "acks=all is acknowledged when only the leader has the records",
        "KIP-679 (Partition.checkEnoughReplicasReachOffset)",
        &["NoCommittedRecordLost"],
    ),
    define_mutant(
        Mutant::DuplicateAckedAtOnce,
        "duplicate-acked-at-once",
        "a repeated batch is acknowledged at once, replicated or not",
        "KIP-98 (ReplicaManager.appendRecords)",
        &["NoCommittedRecordLost"],
    ),
    define_mutant(
        Mutant::HighWatermarkBelowMinIsr,
        "high-watermark-below-min-isr",
        "the high watermark advances while fewer replicas than min.insync.replicas are in sync",
        "KIP-966 (strict min ISR)",
        &["LeaderCandidateCompleteness", "LeaderCompleteness"],
    ),
    define_mutant(
        Mutant::FollowerHighWatermarkBeyondEnd,
        "follower-high-watermark-beyond-end",
        "a follower takes over the leader's high watermark even beyond its own log end offset",
        "KAFKA-5634 (UnifiedLog.updateHighWatermark)",
        &["HighWatermarkMonotonic"],
    ),
    define_mutant(
        Mutant::FollowerServesBeyondHighWatermark,
        "follower-serves-beyond-high-watermark",
        "a follower returns uncommitted records to consumers",
        "KIP-392",
        &["ConsistentRead"],
    ),
    define_mutant(
        Mutant::FetchSessionLostUpdate,
        "fetch-session-lost-update",
        "records that arrive while no request of the follower waits are never returned in its \
         session",
        "KIP-227, KAFKA-8950",
        &["Liveness"],
    ),
    define_mutant(
        Mutant::SequenceNotCheckedAfterFailover,
        "sequence-not-checked-after-failover",
        "a new leader accepts a producer's first batch without a check, so a repeated batch is \
         stored twice",
        "KIP-98, librdkafka#4953",
        &["IdempotentAppend"],
    ),
    define_mutant(
        Mutant::ProducersNotRebuilt,
        "producers-not-rebuilt",
        "after a truncation a log still counts removed batches as written, and acknowledges their \
         repetition",
        "KAFKA-7190 (ProducerStateManager.truncateAndReload)",
        &["ReplayEqualsLive"],
    ),
    define_mutant(
        Mutant::ProducersLostAtRecovery,
        "producers-lost-at-recovery",
        "a broker that starts does not rebuild the state of producers from its log",
        "KIP-98, librdkafka#3584",
        &["ReplayEqualsLive"],
    ),
    define_mutant(
        Mutant::ProducerIdsGivenTwice,
        "producer-ids-given-twice",
        "the controller does not store which producer ids it has assigned",
        "KIP-730",
        &["IdempotentAppend"],
    ),
    define_mutant(
        Mutant::VoteNotPersisted,
        "vote-not-persisted",
        "a vote is lost with a restart after its response",
        "Raft §5.2 (QuorumStateStore)",
        &["ElectionSafety"],
    ),
    define_mutant(
        Mutant::TwoVotesInAnEpoch,
        "two-votes-in-an-epoch",
        "a voter votes for every candidate of an epoch",
        "Raft §5.2",
        &["ElectionSafety"],
    ),
    define_mutant(
        Mutant::VoteForShorterLog,
        "vote-for-shorter-log",
        "a voter does not compare its log with the candidate's",
        "Raft §5.4.1",
        &["MetadataLeaderCompleteness"],
    ),
    define_mutant(
        Mutant::NoPreVote,
        "no-pre-vote",
        "a voter without contact to the leader raises the epoch without a pre-vote",
        "KIP-996",
        &["NoDisruptiveCandidate"],
    ),
    define_mutant(
        Mutant::FormerEpochCommitted,
        "former-epoch-committed",
        "a leader of the quorum commits records of former epochs by counting replicas",
        "Raft §5.4.2, KAFKA-16248",
        &["CommitInOwnEpoch"],
    ),
    define_mutant(
        Mutant::ControllerAnswersBeforeCommit,
        "controller-answers-before-commit",
        "the controller responds before its decision is committed",
        "KIP-631 (ControllerPurgatory)",
        &["ReplicationQuorumSuperset", "StrongIsr", "LeaderInIsr"],
    ),
    define_mutant(
        Mutant::SyncedTooEarly,
        "synced-too-early",
        "a write counts as safe before the store confirms it",
        "KAFKA-16541, KIP-966",
        &["LeaderCompleteness", "LeaderCandidateCompleteness", "StrongIsr"],
    ),
    define_mutant(
        Mutant::ReplayPastTornRecord,
        "replay-past-torn-record",
        "after a crash the records after an incomplete one are read as if nothing were missing",
        "ARIES; KAFKA-3919 (log recovery stops at the first invalid batch)",
        &["LogMatching", "StrongIsr", "LeaderCandidateCompleteness"],
    ),
    define_mutant(
        Mutant::TornTailKept,
        "torn-tail-kept",
        "after a crash a batch with only its header counts: it has offsets, but no records",
        "KAFKA-3919 (LogSegment.recover truncates at the first invalid batch)",
        &["LogMatching", "StrongIsr", "LeaderCandidateCompleteness", "LeaderCompleteness"],
    ),
    define_mutant(
        Mutant::WriteErrorIgnored,
        "write-error-ignored",
        "a failed write is reported as persisted, and the broker continues without it",
        "KIP-112 (LogDirFailureChannel), fsyncgate",
        &["LogMatching", "StrongIsr", "LeaderCandidateCompleteness", "LeaderCompleteness"],
    ),
    define_mutant(
        Mutant::SyncNotAwaited,
        "sync-not-awaited",
        "data that has to survive a power loss counts as safe before it is synced",
        "Raft §5.2 (QuorumStateStore, KafkaRaftLog.flush)",
        &["ElectionSafety", "MetadataLeaderCompleteness", "MetadataPrefix"],
    ),
    define_mutant(
        Mutant::CompactionKeysCollide,
        "compaction-keys-collide",
        "compaction treats two keys with the same short hash as one, and removes the last record \
         of one",
        "LogCleaner (SkimpyOffsetMap)",
        &["CompactionKeepsLast"],
    ),
    define_mutant(
        Mutant::CompactionBeyondHighWatermark,
        "compaction-beyond-high-watermark",
        "compaction replaces a committed record by an uncommitted one",
        "LogCleanerManager.cleanableOffsets",
        &["CompactionKeepsLast"],
    ),
    define_mutant(
        Mutant::MarkersCompacted,
        "markers-compacted",
        "compaction treats a producer's markers as records of one key and keeps the last, so \
         committed offsets are lost",
        "redpanda#5163",
        &["ReplayEqualsLive", "CommittedOffsetNeverRegresses", "ExactlyOnce"],
    ),
    define_mutant(
        Mutant::OldGenerationCommits,
        "old-generation-commits",
        "a coordinator accepts commits of removed members, and of older generations",
        "KIP-62 (ClassicGroup.validateOffsetCommit)",
        &["CommittedOffsetNeverRegresses"],
    ),
    define_mutant(
        Mutant::OldGenerationCommitsInTransaction,
        "old-generation-commits-in-transaction",
        "a coordinator accepts offsets in a transaction from removed members",
        "KIP-447 (ClassicGroup.validateOffsetCommit)",
        &["ExactlyOnce", "CommittedOffsetNeverRegresses"],
    ),
    define_mutant(
        Mutant::AssignedBeforeRevoked,
        "assigned-before-revoked",
        "a partition is assigned to its next member before the previous one has revoked it",
        "KIP-848 (CurrentAssignmentBuilder)",
        &["OneOwnerPerPartition"],
    ),
    define_mutant(
        Mutant::CommitAnsweredAtOnce,
        "commit-answered-at-once",
        "a group coordinator responds when only it has the records",
        "KIP-848 (CoordinatorRuntime)",
        &["CommittedOffsetNeverRegresses", "OneOwnerPerPartition"],
    ),
    define_mutant(
        Mutant::CoordinatorLoadsHalf,
        "coordinator-loads-half",
        "a group coordinator works before it has read its whole partition",
        "KAFKA-5600 (CoordinatorLoaderImpl)",
        &["ReplayEqualsLive"],
    ),
    define_mutant(
        Mutant::AbortedOffsetsCount,
        "aborted-offsets-count",
        "offsets of an aborted transaction become valid",
        "KIP-98 (OffsetMetadataManager.completePendingTransactionalOffsets)",
        &["ReplayEqualsLive", "ExactlyOnce", "CommittedOffsetNeverRegresses"],
    ),
    define_mutant(
        Mutant::StagedOffsetWins,
        "staged-offset-wins",
        "an offset in a transaction replaces a later commit without one; after the coordinator \
         has loaded again it does not",
        "redpanda#31483 (OffsetMetadataManager)",
        &["ReplayEqualsLive"],
    ),
    define_mutant(
        Mutant::OffsetsMarkerAnsweredAtOnce,
        "offsets-marker-answered-at-once",
        "the marker of a transaction with offsets is acknowledged before the offsets are valid",
        "KAFKA-17507",
        &["NoHangingTransaction", "CommittedOffsetNeverRegresses", "ExactlyOnce"],
    ),
    define_mutant(
        Mutant::MarkerAnsweredAtOnce,
        "marker-answered-at-once",
        "a marker counts as written when only the leader has it, and an election removes it",
        "KAFKA-20716",
        &["NoHangingTransaction", "TransfersBalance", "ReadCommitted"],
    ),
    define_mutant(
        Mutant::MarkerRepetitionRefused,
        "marker-repetition-refused",
        "a repeated marker is refused, and its coordinator sends it forever",
        "KAFKA-19999",
        &["NoHangingTransaction"],
    ),
    define_mutant(
        Mutant::PreparedForgotten,
        "prepared-forgotten",
        "a new coordinator does not write the missing markers of its predecessor",
        "KIP-98 (TransactionStateManager.loadTransactionsForTxnTopicPartition)",
        &["NoHangingTransaction"],
    ),
    define_mutant(
        Mutant::DelayedEndEndsNext,
        "delayed-end-ends-next",
        "an EndTxn request of an older epoch ends the present transaction",
        "KAFKA-17754, KIP-890",
        &["TransfersBalance", "ReadCommitted", "ExactlyOnce"],
    ),
    define_mutant(
        Mutant::FencedEpochAccepted,
        "fenced-epoch-accepted",
        "coordinator and leaders accept records of an older producer epoch",
        "KIP-98, KIP-360",
        &["TransfersBalance", "ReadCommitted", "IdempotentAppend"],
    ),
    define_mutant(
        Mutant::StableBeyondOpenTransaction,
        "stable-beyond-open-transaction",
        "consumers with read_committed get records of open transactions",
        "KIP-98 (UnifiedLog.fetchLastStableOffsetMetadata)",
        &["ReadCommitted"],
    ),
    define_mutant(
        Mutant::OwnStartNotTold,
        "own-start-not-told",
        "a follower does not report a log start offset that retention has raised, and the leader \
         waits for it to delete records that are gone",
        "KIP-107 (Partition.lowWatermarkIfLeader)",
        &["Liveness"],
    ),
    define_mutant(
        Mutant::DamagedReplicaKeepsPlace,
        "damaged-replica-keeps-place",
        "a replica that has lost records stays the leader, although no consumer can read it",
        "KIP-112 (offline log directories)",
        &["Liveness", "LeaderCompleteness", "LeaderCandidateCompleteness"],
    ),
    define_mutant(
        Mutant::DamagedLeaderFirst,
        "damaged-leader-first",
        "the last leader is elected again although it has lost records, and the followers \
         truncate their logs",
        "KIP-966 (last known leader)",
        &["LeaderCandidateCompleteness", "LeaderCompleteness"],
    ),
    define_mutant(
        Mutant::DamagedReplicaBeginsAtOnce,
        "damaged-replica-begins-at-once",
        "a replica with a damaged batch empties its log before it has left the ISR",
        "KIP-112 (AlterReplicaLogDirs)",
        &["LeaderCandidateCompleteness", "LeaderCompleteness"],
    ),
    define_mutant(
        Mutant::NoteRemovedTooEarly,
        "note-removed-too-early",
        "a note about lost data is removed when the broker starts instead of after the repair, so \
         the next start counts a half-finished repair as complete",
        "protocol-aware recovery (FAST '18)",
        &["LeaderCandidateCompleteness", "LeaderCompleteness"],
    ),
    define_mutant(
        Mutant::VoterForgetsItsLoss,
        "voter-forgets-its-loss",
        "a voter that has lost metadata records or votes continues to vote",
        "protocol-aware recovery (FAST '18)",
        &["MetadataLeaderCompleteness", "MetadataPrefix", "ElectionSafety"],
    ),
    define_mutant(
        Mutant::LossNotCompared,
        "loss-not-compared",
        "a voter that has lost records votes again after a long time without a leader, and \
         compares candidates only with its remaining records",
        "protocol-aware recovery (FAST '18)",
        &["MetadataLeaderCompleteness", "MetadataPrefix", "ElectionSafety"],
    ),
    define_mutant(
        Mutant::AclsNotAsked,
        "acls-not-asked",
        "ACLs are checked for the partitions in a request, and not for those in its fetch session",
        "`KafkaApis.handleFetchRequest`",
        &["NothingWithoutAcl"],
    ),
    define_mutant(
        Mutant::ShareStateAnsweredAtOnce,
        "share-state-answered-at-once",
        "a share coordinator responds when only it has the state of a share partition, so an \
         election loses acknowledgements",
        "KIP-932 (ShareCoordinatorShard)",
        &["AcceptedOnce"],
    ),
    define_mutant(
        Mutant::ShareLocksIgnored,
        "share-locks-ignored",
        "a leader delivers records that another member of the share group holds",
        "KIP-932 (SharePartition.acquire)",
        &["OneMemberPerRecord"],
    ),
    define_mutant(
        Mutant::MovedTooEarly,
        "moved-too-early",
        "a replica's log in another directory takes the place of the current one before it has \
         caught up",
        "KIP-113 (Partition.maybeReplaceCurrentWithFutureReplica)",
        &[
            "LeaderCandidateCompleteness",
            "LeaderCompleteness",
            "LogMatching",
            "NoCommittedRecordLost",
            "ReplayEqualsLive",
        ],
    ),
    define_mutant(
        Mutant::StoppedBrokerNotCounted,
        "stopped-broker-not-counted",
        "a broker gets no replicas after its controlled shutdown, so a topic that needs all \
         brokers cannot be created",
        "`BrokerHeartbeatManager.touch`",
        &["UserActionsSucceed"],
    ),
    define_mutant(
        Mutant::PastLagDeadlineIgnored,
        "past-lag-deadline-ignored",
        "a follower whose lag time has run out while the partition was idle stays in the ISR after \
         the next write",
        "`ReplicaManager.maybeShrinkIsr`",
        &["NothingOverdue", "ClusterSettles"],
    ),
    define_mutant(
        Mutant::JoinWithoutFetch,
        "join-without-fetch",
        "a follower that is unfenced joins the ISR with its old position, although it cannot reach \
         its leader",
        "`Partition.maybeExpandIsr`",
        &["ClusterSettles"],
    ),
    define_mutant(
        Mutant::ThrottlePauseKept,
        "throttle-pause-kept",
        "the pause of a replication throttle continues after the throttle is raised or removed",
        "KIP-73 (ReplicationQuotaManager.updateQuota)",
        &["NothingOverdue"],
    ),
    define_mutant(
        Mutant::RepairedLogNotCompacted,
        "repaired-log-not-compacted",
        "a log that the cleaner could not read is not compacted after its repair",
        "KIP-346 (uncleanable partitions)",
        &["NothingOverdue"],
    ),
    define_mutant(
        Mutant::NoRollWithoutTimestamps,
        "no-roll-without-timestamps",
        "a segment whose first record has no timestamp is not closed after `segment.ms`",
        "`LogSegment.timeWaitedForRoll`",
        &["NothingOverdue"],
    ),
    define_mutant(
        Mutant::RecoveredSegmentHasNoAge,
        "recovered-segment-has-no-age",
        "after a crash, retention never deletes a segment whose records have no timestamps",
        "`LogSegment.largestTimestamp`",
        &["NothingOverdue"],
    ),
    define_mutant(
        Mutant::ExpiredProducersRecovered,
        "expired-producers-recovered",
        "the recovery of a log brings back producers that have expired",
        "`ProducerStateManager.loadFromSnapshot`",
        &["ReplayEqualsLive"],
    ),
    define_mutant(
        Mutant::HighWatermarkIgnoresElr,
        "high-watermark-ignores-elr",
        "a leader that does not know of a raised min.insync.replicas yet commits records that an \
         eligible replica lacks",
        "KIP-966 (Partition.handleAlterPartitionUpdate)",
        &["LeaderCandidateCompleteness"],
    ),
    define_mutant(
        Mutant::WipedReplicaKeepsClaim,
        "wiped-replica-keeps-claim",
        "a broker whose disk is replaced after a restart, or while it is unregistered, is elected \
         in place of a replica that has the records",
        "KIP-966 (last known leader)",
        &["LeaderCompleteness", "LeaderCandidateCompleteness"],
    ),
];

#[cfg(test)]
mod tests {
    use super::*;
    use std::collections::BTreeSet;

    #[test]
    fn every_mutant_has_one_description_and_a_unique_name() {
        let count = <Mutant as strum::EnumCount>::COUNT;
        let mutants: BTreeSet<Mutant> = Mutant::all().collect();
        let names: BTreeSet<&str> = MUTANTS.iter().map(|info| info.name).collect();
        assert_eq!((mutants.len(), names.len(), MUTANTS.len()), (count, count, count));
        for mutant in Mutant::all() {
            assert_eq!(Mutant::by_name(mutant.name()), Some(mutant));
            assert!(!mutant.info().checkers.is_empty(), "{} has no checker", mutant.name());
        }
    }
}
