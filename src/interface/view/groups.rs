//! Consumer groups in the console.
//!
//! Invariants: the rows are those in view, and the details those of one group. Lag is measured up
//! to the high watermark.
//!
//! Not here: the display.

use super::{BrokerId, ClusterProblemDiagnosis, DiagnosisCause, Measured, PartitionName};
use kafkarium_base::groups::{SHARE_GROUP_TYPE, ShareRecordRange, lag, member_label};
use kafkarium_protocol::telemetry::ClientMetrics;
use serde::{Deserialize, Serialize};
use std::mem::discriminant;
use std::sync::Arc;
use uuid::Uuid;
use uuid::fmt::Hyphenated;

/// The index of each group in an order.
pub type GroupRanks = std::collections::BTreeMap<Arc<str>, usize>;

/// An order of groups.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum GroupSort {
    #[default]
    Name,
    /// As on the first screen, and then by lag.
    WorstFirst,
    /// The largest lag first.
    Lag,
    /// The one with the most members first.
    Members,
}

/// The data about groups that the console requests.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct GroupsViewParameters {
    /// Text that the name contains, or after `!` does not contain; empty: all.
    pub filter: String,
    pub sort: GroupSort,
    /// An earlier order, which replaces any other.
    pub ranks: Option<Arc<GroupRanks>>,
    /// Return the order in [`GroupsScreenData::ranks`].
    pub wants_ranks: bool,
    /// The last group of that order comes first.
    pub is_reversed: bool,
    /// Every transactional id is listed, and not only `row_count` of them.
    pub lists_all_transactions: bool,
    /// Index of the first requested row.
    pub first_row: usize,
    /// How many rows are in view.
    pub row_count: usize,
    /// The group to show in detail; the first one if it does not exist.
    pub selected: Option<Arc<str>>,
    /// How many samples a history of lag has.
    pub spark_samples: usize,
}

/// The groups at one moment.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct GroupsScreenData {
    /// The window of rows, in the requested order.
    pub rows: Vec<GroupRow>,
    /// Index of the first of them.
    pub first_row: usize,
    /// How many groups pass the filter.
    pub total: usize,
    pub known: usize,
    /// The order of all groups, if it was requested.
    pub ranks: Option<Arc<GroupRanks>>,
    /// Index of the group in detail.
    pub selected_index: usize,
    pub detail: Option<Box<GroupDetail>>,
    /// The requested transactional ids: those with open transactions first, the oldest at the top.
    pub transactions: Vec<TransactionRow>,
    pub transactional_ids: usize,
}

/// A transactional id in a line.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TransactionRow {
    pub id: Arc<str>,
    /// Its transaction coordinator.
    pub coordinator: BrokerId,
    /// Its transaction; `None` if it has none.
    pub open: Option<OpenTransaction>,
}

/// A transaction that has not ended.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct OpenTransaction {
    /// For how long it has been open, in milliseconds.
    pub for_ms: u64,
    /// After how long its coordinator aborts it, in milliseconds.
    pub timeout_ms: u64,
    pub partitions: usize,
    /// Its result is decided, and its markers are being written.
    pub is_ending: bool,
}

/// A group in a line.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct GroupRow {
    pub name: Arc<str>,
    /// What it is doing.
    pub state: GroupState,
    /// How many members it has. Without that number, its state is the last known one.
    pub members: Measured,
    /// Records up to the high watermark that it has not read; unknown without a committed offset.
    pub lag: Measured,
    /// It commits nothing in a partition although records wait.
    pub is_stuck: bool,
    /// The lag of the last minute, the newest last.
    pub lag_history: Vec<u64>,
}

/// The value by which [`GroupSummaries`] are sorted.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum GroupSummarySort {
    #[default]
    WorstFirst,
    Name,
    Members,
    /// [`GroupSummary::waiting`].
    Lag,
    /// [`GroupSummary::age_ms`].
    Age,
}

/// The order of [`GroupSummaries`]. Among equal values, the worst group is first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct GroupSummaryOrder {
    pub sort: GroupSummarySort,
    pub is_descending: bool,
}

/// The first groups of a cluster, in the requested order.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct GroupSummaries {
    pub rows: Vec<GroupSummary>,
    /// The number of all groups.
    pub total: usize,
}

/// A group with the trend of its lag.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct GroupSummary {
    pub row: GroupRow,
    /// The topics that it reads, by name.
    pub topics: Vec<Arc<str>>,
    /// The age of the oldest record that it has not committed, in milliseconds. A current one can
    /// be two seconds too low.
    pub age_ms: Measured,
    pub trend: GroupLagTrend,
    /// The records that wait for a commit in the topics that it still reads.
    pub waiting_records: Option<u64>,
    /// Why its lag grows if that is certain, or that its coordinator is unreachable.
    pub cause: Option<DiagnosisCause>,
}

impl GroupSummary {
    /// The lag without the topics that the group has left, and with the records that wait for a
    /// first commit.
    pub fn waiting(&self) -> Measured {
        match (self.row.lag, self.waiting_records) {
            (Measured::Unknown, waiting) => waiting.into(),
            (lag @ (Measured::Current(_) | Measured::AtLeast(_)), Some(waiting)) => {
                lag.map(|_| waiting)
            }
            (lag, _) => lag,
        }
    }
}

/// How the lag of a group develops, the worst first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum GroupLagTrend {
    /// A log starts after the group's committed offset.
    RecordsDeleted,
    Grows,
    /// A member commits nothing although records wait.
    Stuck,
    /// It keeps moving its committed offsets back.
    StartsOver,
    /// It has a lag and no consumer.
    NoMember,
    /// Its lag is larger than its commits explain, and does not grow.
    Behind,
    /// It is behind, and its lag falls.
    CatchesUp,
    KeepsUp,
    /// Its members have never committed.
    NoCommitYet,
    /// Records wait for a first or a rare commit, so it is not known whether the group keeps up.
    AwaitsCommit,
    /// It has no offsets, or they were not observed for long enough.
    Unknown,
    /// It has no consumer and nothing to read, or has had no consumer for long.
    Idle,
}

/// How a group fails to advance in a partition.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum StuckReason {
    /// Its committed offset does not move.
    NoCommit,
    /// The group is stable, and has no committed offset in any partition.
    NeverCommitted,
    /// The group subscribes to the topic, but has assigned the partition to no member.
    Unassigned,
    /// Its committed offset has moved back twice, this many milliseconds apart.
    StartsOver { period_ms: u64 },
}

/// A group with members that makes no progress although records wait, whatever its state.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct StuckGroup {
    pub name: Arc<str>,
    /// The partition whose committed offset has not moved for longest.
    pub partition: PartitionName,
    /// How many partitions have no new commits.
    pub partitions: usize,
    /// For how long it could have committed there, in milliseconds.
    pub stalled_ms: u64,
    /// How many records wait there.
    pub behind: u64,
    pub reason: StuckReason,
    /// The cause, if it was looked for. Only [`StuckReason::NoCommit`] has one.
    pub diagnosis: Option<ClusterProblemDiagnosis>,
}

impl StuckGroup {
    /// The usual cause of unassigned partitions, as a sentence.
    pub const UNASSIGNED_CAUSE: &str = "Consumers find new partitions only when they refresh their \
                                        metadata, by default every 5 minutes.";
}

/// What a group is doing. Classic groups prepare and complete a rebalance, those of KIP-848 assign
/// and reconcile.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Default, Serialize, Deserialize)]
pub enum GroupState {
    /// It has no members.
    #[default]
    Empty,
    /// It waits for its members to join.
    Preparing,
    /// It waits for its leader's assignment.
    Completing,
    /// The coordinator computes the assignment.
    Assigning,
    /// Members are changing to their new assignment.
    Reconciling,
    /// Every member reads its partitions.
    Stable,
    /// Its coordinator is down, and no other broker has taken over yet.
    NoCoordinator,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct GroupDetail {
    pub name: Arc<str>,
    /// What it is doing.
    pub state: GroupState,
    pub since_ms: u64,
    /// When it was last stable, if it no longer is.
    pub stable_until_ms: Option<u64>,
    /// The deadline of its state: members that miss it are removed.
    pub state_ends_ms: Option<u64>,
    /// Whether its members read while it rebalances: those of KIP-848 do, and those of cooperative
    /// assignors.
    pub reads_during_rebalance: bool,
    /// Whether it is a group of KIP-848.
    pub is_consumer_protocol: bool,
    /// Whether it is a group of Kafka Streams whose tasks are known (KIP-1071).
    pub is_streams: bool,
    /// `share` or `streams`; `None`: a consumer group. In an attached cluster only the state of
    /// such groups is known.
    pub other_kind: Option<Arc<str>>,
    /// The assignor, as far as it is known.
    pub assignor: Option<Arc<str>>,
    /// Generation or group epoch.
    pub generation: i32,
    /// The epoch that the targets of a group of KIP-848 are for.
    pub target_epoch: Option<i32>,
    /// Its coordinator, or the last one.
    pub coordinator: BrokerId,
    /// Its previous coordinator.
    pub coordinator_before: Option<BrokerId>,
    /// Its members, by client and id.
    pub members: Vec<GroupMember>,
    /// The partitions that it has committed offsets for or reads, by name.
    pub partitions: Vec<GroupPartitionView>,
    /// The last rebalances, the newest first.
    pub rebalances: Vec<GroupRebalance>,
    /// The delivery state of the records that a share group reads, by name.
    pub shared: Vec<SharePartitionView>,
}

/// A partition as a share group reads it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SharePartitionView {
    pub name: PartitionName,
    /// The first record that is not yet acknowledged or archived.
    pub start: i64,
    /// The high watermark.
    pub end: i64,
    /// How many records from there on are available to members.
    pub available: u64,
    /// How many are acquired by a member.
    pub acquired: u64,
    /// How many members have accepted since the partition's leader was elected.
    pub acknowledged: u64,
    /// How many were rejected, or delivered too often, since then.
    pub archived: u64,
    /// The maximum number of deliveries of a record.
    pub delivery_limit: i16,
    /// The delivery states of the records from `start` to `end`, in order.
    pub ranges: Vec<ShareRecordRange>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct GroupMember {
    pub id: Arc<str>,
    /// Its client id.
    pub client: Arc<str>,
    /// Its `group.instance.id`.
    pub instance: Option<Arc<str>>,
    /// The time of its last request; `None` while it waits for the coordinator's response, and
    /// without [`GroupMember::has_session`].
    pub last_request_ms: Option<u64>,
    /// Its session timeout, in milliseconds.
    pub session_timeout_ms: u64,
    /// The address of its client.
    pub host: Arc<str>,
    /// The topics that it subscribes to, or the expression for their names.
    pub subscribes: Vec<Arc<str>>,
    /// How long it may take to join again, or to give partitions back, in milliseconds.
    pub rebalance_timeout_ms: u64,
    /// Its epoch, in a group of KIP-848.
    pub epoch: Option<i32>,
    /// The partitions that it reads.
    pub owns: Vec<PartitionName>,
    pub revoking: Vec<PartitionName>,
    /// The partitions that it is assigned and does not read yet.
    pub pending_assignment: Vec<PartitionName>,
    /// The metrics that its client reports.
    pub measured: ClientMetrics,
    /// How long brokers throttle its client after a request, because it has used up a quota, in
    /// milliseconds; 0: not at all.
    pub throttle_ms: u64,
    /// Its tasks, if the group is one of Kafka Streams.
    pub tasks: Vec<String>,
}

impl GroupMember {
    /// Whether its requests and timeouts are known. Kafka does not report them to clients.
    pub fn has_session(&self) -> bool {
        self.session_timeout_ms > 0
    }

    /// Its name for people: its instance id, or its client id with the end of its member id.
    pub fn label(&self) -> String {
        match &self.instance {
            Some(instance) => instance.to_string(),
            // A paused consumer that has left its group has a row, and no id.
            None if self.id.is_empty() => self.client.to_string(),
            None => member_label(&self.client, &self.id),
        }
    }
}

/// Whether a word looks like a UUID in base 64, which clients choose as their id with KIP-848.
fn is_encoded_uuid(word: &str) -> bool {
    const LENGTH: usize = 22;

    // The last character has only two bits of the UUID.
    word.len() == LENGTH
        && word.ends_with(['A', 'Q', 'g', 'w'])
        && word.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-_+/".contains(&byte))
        && word.bytes().any(|byte| byte.is_ascii_uppercase())
}

/// Shortens the ids of members in a sentence as [`GroupMember::label`] does.
pub fn shorten_member_ids(text: &str) -> String {
    let shortened = |word: &str| {
        if text.starts_with(word) && is_encoded_uuid(word) {
            return Some(member_label("member", word));
        }

        // A client's name is followed by `-` and a UUID.
        let (client, id) = word.split_at_checked(word.len().checked_sub(Hyphenated::LENGTH)?)?;
        Uuid::try_parse(id).ok()?;

        if client.is_empty() {
            // The ids of members in KIP-848 do not contain the client id.
            return Some(member_label("member", id));
        }
        Some(member_label(client.strip_suffix('-')?, id))
    };

    let words = text.split(' ').map(|word| shortened(word).unwrap_or_else(|| word.to_owned()));
    words.collect::<Vec<_>>().join(" ")
}

/// A partition that a group reads or has read.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct GroupPartitionView {
    pub name: PartitionName,
    /// The committed offset.
    pub committed: Option<i64>,
    /// The high watermark. While no leader reports it, the last known one is a lower bound.
    pub end: Measured,
    /// The member that reads it, by its index in [`GroupDetail::members`].
    pub owner: Option<usize>,
    /// The follower that this member reads it from, if it does not read from the leader (KIP-392).
    pub follower: Option<BrokerId>,
    /// The age of the record at the committed offset, in milliseconds; 0 if there is none.
    pub age_ms: Measured,
    /// How long the committed offset has not moved although it could have, in milliseconds; 0
    /// unless a commit is overdue there.
    pub stalled_ms: u64,
    /// How the group fails to advance there, if it does. [`GroupDetail::stuck_summary`] decides
    /// whether the partition is unassigned.
    pub stuck_reason: Option<StuckReason>,
    /// The lag of the last minute, the newest last.
    pub lag_history: Vec<u64>,
}

/// Members commit every five seconds by default (`auto.commit.interval.ms`). A member that commits
/// nothing for longer than this, in milliseconds, may be stuck.
pub const STUCK_AFTER_MS: u64 = 8_000;
/// How long a group may commit nothing while its commit interval is not known, in milliseconds.
pub const FIRST_COMMIT_TIMEOUT_MS: u64 = 90_000;

impl GroupDetail {
    /// How many members have joined the present rebalance; `None` if that is not reported.
    pub fn joined_members(&self) -> Option<usize> {
        let joined = self.members.iter().filter(|member| member.last_request_ms.is_none());
        self.members.iter().all(GroupMember::has_session).then(|| joined.count())
    }

    /// The members for which its rebalance waits, as far as that is reported: they have not joined
    /// again, or have not reached the new epoch.
    pub fn awaited_members(&self) -> Vec<&GroupMember> {
        let is_awaited = |member: &&GroupMember| match (self.state, member.epoch) {
            (GroupState::Preparing, _) => member.last_request_ms.is_some(),
            (GroupState::Reconciling, Some(epoch)) => Some(epoch) < self.target_epoch,
            _ => false,
        };
        self.members.iter().filter(is_awaited).collect()
    }

    /// A member's name in a sentence: its client id, or its label if others have the same.
    pub fn member_name(&self, member: &GroupMember) -> String {
        let namesakes = self.members.iter().filter(|other| other.client == member.client);
        if member.client.is_empty() || namesakes.count() > 1 {
            member.label()
        } else {
            member.client.to_string()
        }
    }

    /// The cause of a rebalance, in which present members have their short names.
    pub fn describe_cause(&self, rebalance: &GroupRebalance) -> String {
        let members = self.members.iter().filter(|member| !member.id.is_empty());
        let cause = members.fold(rebalance.cause.clone(), |cause, member| {
            cause.replace(&*member.id, &member.label())
        });
        shorten_member_ids(&cause)
    }

    /// Whether its members share records.
    pub fn is_share_group(&self) -> bool {
        self.other_kind.as_deref() == Some(SHARE_GROUP_TYPE)
    }

    /// Whether more than its state is known.
    pub fn knows_more_than_state(&self) -> bool {
        self.other_kind.is_none() || self.assignor.is_some()
    }

    /// The partitions without progress, if there are any. It names the one with the longest wait.
    pub fn stuck_summary(&self, now_ms: u64) -> Option<StuckGroup> {
        if self.state == GroupState::NoCoordinator {
            return None;
        }

        // Around a rebalance, a partition is only between two owners.
        let is_settled =
            self.state == GroupState::Stable && now_ms >= self.since_ms + STUCK_AFTER_MS;
        let reason_of = |one: &GroupPartitionView| match one.stuck_reason? {
            _ if is_settled && one.owner.is_none() && one.stalled_ms > 0 => {
                Some(StuckReason::Unassigned)
            }
            reason => Some(reason),
        };

        let mut stalled =
            Vec::from_iter(self.partitions.iter().filter(|one| one.stuck_reason.is_some()));
        stalled.sort_by_key(|one| std::cmp::Reverse(one.stalled_ms));
        let worst = *stalled.first()?;
        let reason = reason_of(worst)?;
        stalled.retain(|one| {
            reason_of(one).is_some_and(|other| discriminant(&other) == discriminant(&reason))
        });
        Some(StuckGroup {
            name: Arc::clone(&self.name),
            partition: worst.name.clone(),
            partitions: stalled.len(),
            stalled_ms: worst.stalled_ms,
            behind: stalled.iter().filter_map(|one| one.lag().value()).sum(),
            reason,
            diagnosis: None,
        })
    }
}

impl GroupPartitionView {
    /// The lag in records.
    pub fn lag(&self) -> Measured {
        let Some(committed) = self.committed else { return Measured::Unknown };
        self.end.map(|end| lag(committed, end.cast_signed()))
    }
}

/// A rebalance that has begun.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct GroupRebalance {
    pub at_ms: u64,
    /// The generation that it ended; `None`: only the coordinator changed, and the generation is
    /// still valid.
    pub generation: Option<i32>,
    pub cause: String,
    /// Its result; `None` while it runs, and if another rebalance began before its end.
    pub effect: Option<RebalanceOutcome>,
}

/// The result of a rebalance.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct RebalanceOutcome {
    /// Until every member read again, in milliseconds; `None`: it was not observed.
    pub took_ms: Option<u64>,
    /// How many partitions moved to another member.
    pub moved: usize,
    pub members: usize,
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ids_of_members_are_as_short_as_their_labels() {
        let id = "31834560-f924-4b1a-9c1e-28b07aaabbaf";
        assert_eq!(
            shorten_member_ids(&format!("billing-{id} was silent")),
            "billing …bbaf was silent"
        );
        assert_eq!(shorten_member_ids(&format!("{id} joined")), "member …bbaf joined");
        assert_eq!(shorten_member_ids("MYNFYPkkSxqcHiiweqq7rw left"), "member …q7rw left");
        assert_eq!(shorten_member_ids("coordinator moved 2 → 3"), "coordinator moved 2 → 3");
    }

    #[test]
    fn members_with_their_own_names_get_distinct_labels() {
        let label = |client: &str, id: &str| {
            let member = GroupMember { client: Arc::from(client), id: Arc::from(id), ..blank() };
            member.label()
        };
        assert_eq!(
            label("billing", "billing-31834560-f924-4b1a-9c1e-28b07aaabbaf"),
            "billing …bbaf"
        );
        assert_eq!(label("", "-31834560-f924-4b1a-9c1e-28b07aaabbaf"), "…bbaf");
        assert_eq!(label("", "sharers-10-1"), "…10-1");
        assert_eq!(label("reports", "left"), "reports …left");
    }

    fn blank() -> GroupMember {
        GroupMember {
            id: Arc::from(""),
            client: Arc::from(""),
            instance: None,
            last_request_ms: None,
            session_timeout_ms: 0,
            host: Arc::from(""),
            subscribes: Vec::new(),
            rebalance_timeout_ms: 0,
            epoch: None,
            owns: Vec::new(),
            revoking: Vec::new(),
            pending_assignment: Vec::new(),
            measured: ClientMetrics::default(),
            throttle_ms: 0,
            tasks: Vec::new(),
        }
    }
}
