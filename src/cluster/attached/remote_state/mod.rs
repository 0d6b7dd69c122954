//! The responses of the brokers, in the form that the observer takes: metadata as an image, and the
//! replicas of each broker.
//!
//! Invariants: a replica's report has 0 for a start or a size that no broker has returned, and
//! comes with the list of the known ones. Refused data has its reason in
//! [`PolledClusterState::unavailable`]. A late response never returns a partition to an earlier
//! leader epoch (KIP-320).
//!
//! Not here: requests (`poller`), and the events that follow from differences (`feed`).

mod configs;
mod groups;
mod metadata;
mod quorum;
mod reassignments;
mod share_and_streams_groups;
mod transactions;

pub(super) use configs::MIN_ISR;
pub(super) use groups::{AttachedClusterGroup, DescribedGroupType};
pub(super) use metadata::MetadataComparison;
use quorum::ControllerOutage;
pub(super) use quorum::{ABSENT_MS, PolledQuorum, denies_controller};
use reassignments::UnconfirmedReassignments;

use kafka_protocol::messages as m;
use kafkarium_admin::permissions::{RequiredAcl, RequiredAclResource, is_authorization_error};
use kafkarium_admin::reassignment::is_cordoned;
use kafkarium_base::log_summary::ProducerStateDetail;
use kafkarium_base::time::Instant;
use kafkarium_engine::controller::image::MetadataImage;
use kafkarium_engine::controller::record::PartitionState;
use kafkarium_engine::observe::{ReplicaRole, ReplicaStateReport};
use kafkarium_engine::txn::snapshot::TransactionalIdSnapshot;
use kafkarium_observer::observation::{DiskUsage, KnownLogValues};
use kafkarium_protocol::error::ErrorCode;
use kafkarium_protocol::ids::{BrokerId, LogId, PartitionId, TopicId};
use kafkarium_protocol::requests::{DEBUGGING_REPLICA_ID, EARLIEST_TIMESTAMP};
use kafkarium_view::{AttachedClusterDataKind, TopicConfigRow, UnavailableClusterData};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// The broker epoch of every broker: clients cannot see the real one.
pub(super) const BROKER_EPOCH: i64 = 0;
/// A broker learns of a decision of the controller within this time unless it is cut off, in
/// milliseconds.
pub(super) const METADATA_DELAY_MS: u64 = 1_000;
/// The leader epoch of a high watermark that no present leader has confirmed.
const NO_LEADER_EPOCH: i32 = -1;
/// Records that are uncommitted in two responses less than this far apart may only be on their way
/// to the followers, in milliseconds.
const REPLICATION_MS: u64 = 300;
/// An ELR is unknown after this long without a response, in milliseconds: four polls.
const ELR_AGE_MAX_MS: u64 = 20_000;
/// A last stable offset is unknown once the high watermark is this much newer, in milliseconds.
const STABLE_OFFSET_AGE_MAX_MS: u64 = 10_000;

/// A broker as the metadata names it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct PolledBroker {
    pub(super) host: String,
    pub(super) port: u16,
    rack: Option<String>,
    /// Whether the newest metadata names it: metadata for clients omits fenced brokers.
    pub(super) is_listed: bool,
}

/// What a broker last returned for its replica of a partition.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
struct PolledReplicaLog {
    log_start: Option<i64>,
    log_end: Option<i64>,
    /// The leader epoch of the partition when `log_end` was returned.
    leader_epoch: i32,
    /// Whether `log_end` has ever been returned. Otherwise it is a high watermark of this broker.
    has_polled_end: bool,
    size_bytes: Option<u64>,
}

/// The log end that a broker has returned while the metadata named it as the leader.
#[derive(Debug, Clone, Copy)]
struct PolledLeaderEnd {
    leader_epoch: i32,
    log_end: i64,
    /// When the request was sent.
    sent_ms: u64,
}

/// What the leader last returned for a partition.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct PolledHighWatermark {
    leader_epoch: i32,
    high_watermark: i64,
    /// The last high watermark of an earlier leader epoch.
    earlier: Option<i64>,
    /// When a leader has last returned it.
    polled_ms: u64,
    /// Since when the leader has had records beyond it.
    uncommitted_since_ms: Option<u64>,
    /// A later response has returned the same high watermark.
    is_stalled: bool,
    /// The size of the ISR at the last response. A change of the ISR can end a stall.
    isr_size: usize,
}

/// The state of an attached cluster, collected from the responses of its brokers.
#[derive(Debug, Default)]
pub(super) struct PolledClusterState {
    pub(super) nodes: BTreeMap<BrokerId, PolledBroker>,
    pub(super) image: Arc<MetadataImage>,
    /// When metadata was last received.
    pub(super) metadata_ms: Option<u64>,
    /// The broker that has returned that metadata; `None` for a bootstrap server.
    pub(super) metadata_source: Option<BrokerId>,
    /// The image has changed because it is from another broker, and not because something has just
    /// happened.
    pub(super) is_metadata_corrected: bool,
    /// The brokers that have replicas, and that no response has listed.
    pub(super) hosts_without_address: BTreeSet<BrokerId>,
    /// The partitions that a zombie still claims to lead, each with its old leader epoch.
    pub(super) stale_leaderships: BTreeMap<BrokerId, BTreeMap<PartitionId, i32>>,
    /// The brokers that have not returned the newest leader epochs yet.
    pub(super) outdated_brokers: BTreeSet<BrokerId>,
    /// The topics in the last metadata of each broker that the known metadata lacked, by name.
    foreign_topics: BTreeMap<BrokerId, BTreeMap<String, TopicId>>,
    /// How many topics have got an id of our own, because the cluster has none.
    invented_topic_ids: u64,
    /// Whether each broker limits `min.insync.replicas` to the number of replicas.
    pub(super) limits_min_isr: BTreeMap<BrokerId, bool>,
    /// The brokers that answer again since the last response with all metadata.
    pub(super) returning_brokers: BTreeSet<BrokerId>,
    /// The console has lost its last broker since the last description of the quorum.
    pub(super) is_quorum_outdated: bool,
    /// The cluster's id shows that it runs an incident for a class.
    pub(super) runs_incident: bool,
    /// The controller that the metadata names. With KRaft it is any broker (KIP-590).
    pub(super) controller: Option<BrokerId>,
    /// The cluster does not support DescribeQuorum, so it uses ZooKeeper.
    pub(super) is_zookeeper: bool,
    /// The cluster is Redpanda, whose metadata can list a dead broker as alive and in sync.
    pub(super) is_redpanda: bool,
    /// The cluster has reported that it has no client quota.
    pub(super) is_without_quotas: bool,
    replica_logs: BTreeMap<BrokerId, BTreeMap<PartitionId, PolledReplicaLog>>,
    /// The replicas whose known log end is old, because their broker has refused the last request
    /// for it, or because it is only their last high watermark as a leader.
    pub(super) outdated_log_ends: BTreeSet<(PartitionId, BrokerId)>,
    /// Some follower has returned an offset, so the cluster does not answer only for leaders.
    has_follower_responded: bool,
    high_watermarks: BTreeMap<PartitionId, PolledHighWatermark>,
    leader_ends: BTreeMap<PartitionId, PolledLeaderEnd>,
    /// The last stable offsets that were below their high watermarks, each with the time of its
    /// response in milliseconds.
    open_transaction_offsets: BTreeMap<PartitionId, (i64, u64)>,
    /// When each broker has last returned a high watermark, in milliseconds.
    pub(super) ends_polled_ms: BTreeMap<BrokerId, u64>,
    /// When a broker has last returned the ELR of each partition that has one, in milliseconds.
    elr_polled_ms: BTreeMap<PartitionId, u64>,
    pub(super) quorum: Option<PolledQuorum>,
    /// When a broker last returned an answer of the controller. It may have been cut off since, and
    /// then its metadata is old.
    pub(super) controller_seen_ms: Option<u64>,
    /// None of the brokers that answer reaches a controller.
    controller_outage: Option<ControllerOutage>,
    /// The brokers that do not answer.
    pub(super) silent_brokers: BTreeSet<BrokerId>,
    pub(super) groups: BTreeMap<BrokerId, BTreeMap<Arc<str>, AttachedClusterGroup>>,
    pub(super) transactions: BTreeMap<BrokerId, BTreeMap<Arc<str>, TransactionalIdSnapshot>>,
    pub(super) disks: BTreeMap<BrokerId, DiskUsage>,
    pub(super) failed_log_dirs: BTreeMap<BrokerId, Vec<String>>,
    /// The brokers whose log directories are all cordoned.
    pub(super) cordoned: BTreeSet<BrokerId>,
    /// The producers of the partition in the detail view.
    pub(super) producers: Option<(PartitionId, Vec<ProducerStateDetail>)>,
    /// Settings of the topics that were in view.
    pub(super) settings: BTreeMap<String, Arc<[TopicConfigRow]>>,
    /// Descriptions of the changes of settings since they were last taken.
    pub(super) config_changes: Vec<String>,
    /// How many partitions move, once it is known.
    pub(super) reassignment_count: Option<usize>,
    unconfirmed: UnconfirmedReassignments,
    /// What is missing, and why.
    pub(super) unavailable: BTreeMap<AttachedClusterDataKind, UnavailableClusterData>,
    /// The first missing ACL for each kind of unavailable data.
    pub(super) missing_rights: BTreeMap<AttachedClusterDataKind, RequiredAcl>,
    /// Brokers that have answered since this set was last taken.
    pub(super) updated_brokers: BTreeSet<BrokerId>,
}

fn to_broker_id(broker: m::BrokerId) -> Option<BrokerId> {
    (broker.0 >= 0).then_some(BrokerId(broker.0))
}

fn to_broker_ids(brokers: &[m::BrokerId]) -> Vec<BrokerId> {
    brokers.iter().copied().filter_map(to_broker_id).collect()
}

/// Whether an error only says that a coordinator or the controller is changing.
fn is_temporary_error(error: ErrorCode) -> bool {
    matches!(
        error,
        ErrorCode::CoordinatorLoadInProgress
            | ErrorCode::CoordinatorNotAvailable
            | ErrorCode::NotCoordinator
            | ErrorCode::NotController
            | ErrorCode::RequestTimedOut
    )
}

fn cluster_describe_acl() -> RequiredAcl {
    RequiredAcl::new("Describe", RequiredAclResource::Cluster)
}

impl PolledClusterState {
    fn update_image(&mut self, change: impl FnOnce(&mut MetadataImage)) {
        let image = Arc::make_mut(&mut self.image);
        change(image);
        image.end_offset += 1;
    }

    /// Marks a part as missing.
    pub(super) fn mark_data_unavailable(
        &mut self,
        kind: AttachedClusterDataKind,
        reason: impl Into<String>,
        hint: &str,
    ) {
        self.unavailable.insert(
            kind,
            UnavailableClusterData { kind, reason: reason.into(), remedy: hint.to_owned() },
        );
    }

    /// Marks a part as known.
    pub(super) fn mark_data_available(&mut self, part: AttachedClusterDataKind) {
        self.unavailable.remove(&part);
        self.missing_rights.remove(&part);
    }

    /// Marks a part as known if a response has data of the resource whose ACL was missing. It has
    /// to run before the errors of that response are recorded, which may deny another resource.
    fn clear_denial_if(
        &mut self,
        part: AttachedClusterDataKind,
        is_granted: impl FnOnce(&RequiredAclResource) -> bool,
    ) {
        if self.missing_rights.get(&part).is_some_and(|right| is_granted(&right.resource)) {
            self.mark_data_available(part);
        }
    }

    /// Like [`Self::check_success`], and records the missing ACL after an authorization error.
    fn check_success_with_acl(
        &mut self,
        part: AttachedClusterDataKind,
        code: i16,
        right: impl FnOnce() -> RequiredAcl,
        hint: &str,
    ) -> bool {
        if is_authorization_error(ErrorCode::from_code(code))
            && !self.missing_rights.contains_key(&part)
        {
            self.missing_rights.insert(part, right());
        }
        self.check_success(part, code, hint)
    }

    /// Records an error. Returns true if there is none.
    fn check_success(&mut self, part: AttachedClusterDataKind, code: i16, hint: &str) -> bool {
        match ErrorCode::from_code(code) {
            ErrorCode::None => true,
            // The known data stays.
            error if is_temporary_error(error) => false,
            error => {
                self.mark_data_unavailable(part, error.name(), hint);
                false
            }
        }
    }

    /// The partitions of a response about topics by name.
    fn partition_id(&self, topic: &str, number: i32) -> Option<PartitionId> {
        self.image.topic_ids.get(topic).map(|id| PartitionId::new(*id, number))
    }

    /// Stores the response to a ListOffsets request with this replica id and timestamp.
    pub(super) fn on_list_offsets(
        &mut self,
        now_ms: u64,
        broker: BrokerId,
        (replica, timestamp): (i32, i64),
        response: &m::ListOffsetsResponse,
    ) {
        self.updated_brokers.insert(broker);
        self.clear_denial_if(AttachedClusterDataKind::Offsets, |denied| {
            let RequiredAclResource::Topic(name) = denied else { return false };
            let topic = response.topics.iter().find(|topic| topic.name.0.as_str() == name.as_str());
            topic.is_some_and(|topic| topic.partitions.iter().any(|one| one.error_code == 0))
        });

        let mut refused = None;
        for topic in &response.topics {
            for reported in &topic.partitions {
                let Some(id) = self.partition_id(topic.name.0.as_str(), reported.partition_index)
                else {
                    continue;
                };
                if self.has_other_topic(broker, topic.name.0.as_str()) {
                    self.outdated_log_ends.insert((id, broker));
                    continue;
                }

                let leads =
                    self.image.partition(id).is_some_and(|state| state.leader == Some(broker));
                match ErrorCode::from_code(reported.error_code) {
                    ErrorCode::None if reported.offset < 0 => {}
                    ErrorCode::None => {
                        self.has_follower_responded |= !leads && replica == DEBUGGING_REPLICA_ID;
                        match (replica, timestamp) {
                            (DEBUGGING_REPLICA_ID, EARLIEST_TIMESTAMP) => {
                                self.replica_log_mut(broker, id).log_start = Some(reported.offset)
                            }
                            (DEBUGGING_REPLICA_ID, _) => {
                                self.set_log_end(now_ms, broker, id, reported.offset, leads)
                            }
                            _ => self.set_high_watermark(now_ms, broker, id, reported.offset),
                        }
                    }
                    ErrorCode::TopicAuthorizationFailed => {
                        let right = || {
                            RequiredAcl::new(
                                "Describe",
                                RequiredAclResource::Topic(topic.name.0.to_string()),
                            )
                        };
                        self.check_success_with_acl(
                            AttachedClusterDataKind::Offsets,
                            reported.error_code,
                            right,
                            "Describe on the topics shows them",
                        );
                    }
                    error if replica == DEBUGGING_REPLICA_ID && !leads => {
                        refused = Some(error);
                        let log = self.replica_logs.get(&broker).and_then(|logs| logs.get(&id));
                        if log.is_some_and(|log| log.log_end.is_some()) {
                            self.outdated_log_ends.insert((id, broker));
                        }
                    }
                    _ => {}
                }
            }
        }

        // A follower also refuses while its metadata is older than ours. A service that answers
        // only for leaders refuses for every follower.
        let part = AttachedClusterDataKind::FollowerOffsets;
        if self.has_follower_responded {
            self.mark_data_available(part);
        } else if let Some(error) = refused
            && matches!(
                error,
                ErrorCode::NotLeaderOrFollower
                    | ErrorCode::UnsupportedVersion
                    | ErrorCode::InvalidRequest
            )
        {
            self.mark_data_unavailable(part, error.name(), "This service reports leaders only");
        }
    }

    /// Keeps the log ends of the partitions that a broker leads, with the time of their request.
    pub(super) fn record_leader_ends(
        &mut self,
        sent_ms: u64,
        broker: BrokerId,
        response: &m::ListOffsetsResponse,
    ) {
        for topic in &response.topics {
            if self.has_other_topic(broker, topic.name.0.as_str()) {
                continue;
            }

            for reported in &topic.partitions {
                if let Some(id) = self.partition_id(topic.name.0.as_str(), reported.partition_index)
                    && let Some(state) = self.image.partition(id)
                    && state.leader == Some(broker)
                    && reported.error_code == ErrorCode::None.code()
                    && reported.offset >= 0
                {
                    let leader_epoch = state.leader_epoch;
                    let end = PolledLeaderEnd { leader_epoch, log_end: reported.offset, sent_ms };
                    self.leader_ends.insert(id, end);
                }
            }
        }
    }

    /// The log end of a leader of this epoch or a later one, by a request from `since_ms` on.
    pub(super) fn leader_log_end(
        &self,
        id: PartitionId,
        leader_epoch: i32,
        since_ms: u64,
    ) -> Option<i64> {
        let end = self.leader_ends.get(&id)?;
        (end.leader_epoch >= leader_epoch && end.sent_ms >= since_ms).then_some(end.log_end)
    }

    /// The last high watermark that a leader before this epoch has returned.
    pub(super) fn high_watermark_before(&self, id: PartitionId, leader_epoch: i32) -> Option<i64> {
        let mark = self.high_watermarks.get(&id)?;
        if mark.leader_epoch < leader_epoch { Some(mark.high_watermark) } else { mark.earlier }
    }

    /// The high watermark of a partition, if its present leader has returned it.
    pub(super) fn present_high_watermark(&self, id: PartitionId) -> Option<i64> {
        let mark = self.high_watermarks.get(&id)?;
        (mark.leader_epoch == self.image.partition(id)?.leader_epoch).then_some(mark.high_watermark)
    }

    /// Stores last stable offsets. Only one below an earlier high watermark shows a transaction.
    pub(super) fn on_last_stable_offsets(
        &mut self,
        now_ms: u64,
        broker: BrokerId,
        response: &m::ListOffsetsResponse,
    ) {
        self.updated_brokers.insert(broker);
        for topic in &response.topics {
            for reported in topic.partitions.iter().filter(|one| one.error_code == 0) {
                let Some(id) = self.partition_id(topic.name.0.as_str(), reported.partition_index)
                else {
                    continue;
                };

                let end = self.high_watermarks.get(&id).map_or(0, |mark| mark.high_watermark);
                if (0..end).contains(&reported.offset) {
                    self.open_transaction_offsets.insert(id, (reported.offset, now_ms));
                } else {
                    self.open_transaction_offsets.remove(&id);
                }
            }
        }
    }

    /// The first offset of a partition's oldest open transaction, if a recent response has it.
    fn open_transaction_offset(&self, id: PartitionId) -> Option<i64> {
        let (offset, polled_ms) = *self.open_transaction_offsets.get(&id)?;
        (self.high_watermark_polled_ms(id)? <= polled_ms + STABLE_OFFSET_AGE_MAX_MS)
            .then_some(offset)
    }

    fn replica_log_mut(&mut self, broker: BrokerId, id: PartitionId) -> &mut PolledReplicaLog {
        self.replica_logs.entry(broker).or_default().entry(id).or_default()
    }

    fn set_log_end(
        &mut self,
        now_ms: u64,
        broker: BrokerId,
        id: PartitionId,
        log_end: i64,
        leads: bool,
    ) {
        let Some(leader_epoch) = self.image.partition(id).map(|state| state.leader_epoch) else {
            return;
        };
        self.outdated_log_ends.remove(&(id, broker));
        let log = self.replica_log_mut(broker, id);
        *log =
            PolledReplicaLog { log_end: Some(log_end), leader_epoch, has_polled_end: true, ..*log };

        if leads && let Some(mark) = self.high_watermarks.get_mut(&id) {
            // The wait also ends without a commit, if a new leader lacks the records.
            mark.uncommitted_since_ms = (log_end > mark.high_watermark)
                .then(|| mark.uncommitted_since_ms.unwrap_or(now_ms));
            mark.is_stalled &= mark.uncommitted_since_ms.is_some();
        }
    }

    /// Stores the high watermark that a leader has returned. The partition is stalled if that has
    /// not moved since an earlier response showed uncommitted records.
    fn set_high_watermark(
        &mut self,
        now_ms: u64,
        leader: BrokerId,
        id: PartitionId,
        high_watermark: i64,
    ) {
        let Some(state) = self.image.partition(id) else { return };
        let leader_epoch = state.leader_epoch;
        let isr_size = state.isr.len();
        self.ends_polled_ms.insert(leader, now_ms);

        // Outside the view only leaders are asked, so the end of a former one does not advance.
        if self.high_watermarks.get(&id).is_some_and(|mark| mark.leader_epoch != leader_epoch) {
            for broker in state.replicas.iter().filter(|broker| **broker != leader) {
                let log = self.replica_logs.get(broker).and_then(|logs| logs.get(&id));
                if log.is_some_and(|log| log.log_end.is_some() && !log.has_polled_end) {
                    self.outdated_log_ends.insert((id, *broker));
                }
            }
        }

        // The leader has at least the records below the high watermark. It may have truncated the
        // log that it had in an earlier epoch.
        let log = self.replica_log_mut(leader, id);
        let known_end = if log.leader_epoch == leader_epoch { log.log_end } else { None };
        let log_end = known_end.max(Some(high_watermark));
        *log = PolledReplicaLog { log_end, leader_epoch, ..*log };

        let new = PolledHighWatermark {
            leader_epoch,
            high_watermark,
            earlier: self.high_watermark_before(id, leader_epoch),
            polled_ms: now_ms,
            uncommitted_since_ms: None,
            is_stalled: false,
            isr_size,
        };
        let mark = self.high_watermarks.entry(id).or_insert(new);
        if (mark.leader_epoch, mark.high_watermark) != (leader_epoch, high_watermark) {
            *mark = new;
        }
        mark.polled_ms = now_ms;
        mark.isr_size = isr_size;
        mark.is_stalled =
            mark.uncommitted_since_ms.is_some_and(|since_ms| since_ms + REPLICATION_MS <= now_ms);
    }

    /// When a leader has last returned the high watermark of a partition.
    pub(super) fn high_watermark_polled_ms(&self, id: PartitionId) -> Option<u64> {
        self.high_watermarks.get(&id).map(|mark| mark.polled_ms)
    }

    /// The leader of a partition, if it has not returned its log end in its present epoch.
    pub(super) fn leader_without_log_end(&self, id: PartitionId) -> Option<BrokerId> {
        let state = self.image.partition(id)?;
        let leader = state.leader?;
        let log = self.replica_logs.get(&leader)?.get(&id)?;
        (log.leader_epoch != state.leader_epoch).then_some(leader)
    }

    /// Since when records have been uncommitted in some partition whose high watermark has not been
    /// requested again.
    pub(super) fn oldest_unconfirmed_stall_ms(&self) -> Option<u64> {
        self.high_watermarks
            .values()
            .filter(|mark| !mark.is_stalled)
            .filter_map(|mark| mark.uncommitted_since_ms)
            .min()
    }

    /// Marks the high watermarks of a leader that does not answer as old. They can move unobserved,
    /// which also ends a stall.
    pub(super) fn expire_high_watermarks(&mut self, leader: BrokerId) {
        for (id, mark) in &mut self.high_watermarks {
            if self.image.partition(*id).is_some_and(|state| state.leader == Some(leader)) {
                *mark = PolledHighWatermark {
                    leader_epoch: NO_LEADER_EPOCH,
                    uncommitted_since_ms: None,
                    is_stalled: false,
                    ..*mark
                };
            }
        }
    }

    /// Stores log sizes; `is_full`: the response lists all logs of the broker.
    pub(super) fn on_log_dirs(
        &mut self,
        broker: BrokerId,
        response: &m::DescribeLogDirsResponse,
        is_full: bool,
    ) {
        let hint = "Describe on the cluster shows them";
        if !self.check_success_with_acl(
            AttachedClusterDataKind::Sizes,
            response.error_code,
            cluster_describe_acl,
            hint,
        ) {
            return;
        }
        self.updated_brokers.insert(broker);

        let mut volumes = Vec::new();
        let mut failed = Vec::new();
        let mut log_bytes = 0_u64;
        for dir in &response.results {
            if ErrorCode::from_code(dir.error_code) == ErrorCode::KafkaStorageError {
                failed.push(dir.log_dir.to_string());
                continue;
            }
            if !self.check_success_with_acl(
                AttachedClusterDataKind::Sizes,
                dir.error_code,
                cluster_describe_acl,
                hint,
            ) {
                return;
            }

            let unsigned = |bytes: i64| u64::try_from(bytes).ok();
            if let (Some(total @ 1..), Some(free)) =
                (unsigned(dir.total_bytes), unsigned(dir.usable_bytes))
            {
                volumes.push(DiskUsage {
                    bytes: total.saturating_sub(free),
                    limit: Some(total),
                    is_full: free == 0,
                });
            }

            for topic in &dir.topics {
                for log in topic.partitions.iter().filter(|log| !log.is_future_key) {
                    let size = unsigned(log.partition_size).unwrap_or(0);
                    log_bytes += size;
                    if let Some(id) = self.partition_id(topic.name.0.as_str(), log.partition_index)
                    {
                        self.replica_log_mut(broker, id).size_bytes = Some(size);
                    }
                }
            }
        }

        if response.results.is_empty() {
            // Before version 3 this is how a broker reports a denial.
            let code = ErrorCode::ClusterAuthorizationFailed.code();
            self.check_success_with_acl(
                AttachedClusterDataKind::Sizes,
                code,
                cluster_describe_acl,
                hint,
            );
            return;
        }
        self.mark_data_available(AttachedClusterDataKind::Sizes);
        self.failed_log_dirs.insert(broker, failed);
        if is_cordoned(response) {
            self.cordoned.insert(broker);
        } else {
            self.cordoned.remove(&broker);
        }

        // Space in one log directory does not help the partitions in another, so the fullest one
        // counts.
        let used_permille = |volume: &DiskUsage| {
            u128::from(volume.bytes) * 1_000 / u128::from(volume.limit.unwrap_or(1))
        };
        if let Some(fullest) = volumes.into_iter().max_by_key(used_permille) {
            self.disks.insert(broker, fullest);
        } else if is_full {
            self.disks.insert(broker, DiskUsage { bytes: log_bytes, ..DiskUsage::default() });
        }
    }

    /// Stores the eligible leader replicas.
    pub(super) fn on_describe_topic_partitions(
        &mut self,
        now_ms: u64,
        response: &m::DescribeTopicPartitionsResponse,
    ) {
        let mut changed = Vec::new();
        for topic in &response.topics {
            let Some(name) = &topic.name else { continue };
            for reported in &topic.partitions {
                let elr = reported
                    .eligible_leader_replicas
                    .as_deref()
                    .map(to_broker_ids)
                    .unwrap_or_default();
                if let Some(id) = self.partition_id(name.0.as_str(), reported.partition_index) {
                    changed.push((id, elr));
                }
            }
        }

        let with_elr = changed.iter().filter(|(_, elr)| !elr.is_empty());
        self.elr_polled_ms.extend(with_elr.map(|(id, _)| (*id, now_ms)));
        self.update_partitions(changed, |state, elr| state.elr = elr);
    }

    /// Forgets the ELRs that no broker has returned for long, which may not fit new metadata.
    fn expire_elrs(&mut self, now_ms: u64) {
        let is_old = |polled_ms: &u64| now_ms > polled_ms + ELR_AGE_MAX_MS;
        let expired = self.elr_polled_ms.iter().filter(|(_, polled_ms)| is_old(polled_ms));
        let expired = expired.map(|(id, _)| (*id, ())).collect();

        self.elr_polled_ms.retain(|_, polled_ms| !is_old(polled_ms));
        self.update_partitions(expired, |state, ()| state.elr.clear());
    }

    /// Applies a value to each of these partitions. The image stays the same unless one changes.
    fn update_partitions<T>(
        &mut self,
        reported: Vec<(PartitionId, T)>,
        change: impl Fn(&mut PartitionState, T),
    ) {
        let mut changed = Vec::new();
        for (id, reported) in reported {
            let Some(known) = self.image.partition(id) else { continue };
            let mut state = known.clone();
            change(&mut state, reported);
            if state != *known {
                changed.push((id, state));
            }
        }

        if changed.is_empty() {
            return;
        }
        self.update_image(|image| {
            for (id, state) in changed {
                if let Some(topic) = image.topics.get_mut(&id.topic) {
                    Arc::make_mut(topic).partitions.insert(id.partition, Arc::new(state));
                }
            }
        });
    }

    /// Stores the producers of the partition in the detail view.
    pub(super) fn on_describe_producers(&mut self, response: &m::DescribeProducersResponse) {
        for topic in &response.topics {
            for reported in &topic.partitions {
                let right = || RequiredAcl::topic_read(&topic.name.0);
                if !self.check_success_with_acl(
                    AttachedClusterDataKind::Producers,
                    reported.error_code,
                    right,
                    "Read on the topic shows them",
                ) {
                    continue;
                }
                self.mark_data_available(AttachedClusterDataKind::Producers);

                let Some(id) = self.partition_id(topic.name.0.as_str(), reported.partition_index)
                else {
                    continue;
                };
                self.updated_brokers
                    .extend(self.image.partition(id).and_then(|state| state.leader));
                let producers = reported
                    .active_producers
                    .iter()
                    .map(transactions::to_producer_detail)
                    .collect();
                self.producers = Some((id, producers));
            }
        }
    }

    /// The replicas of a broker of which enough is known to show them, and which of their starts
    /// and sizes are known.
    pub(super) fn replica_snapshots(
        &self,
        broker: BrokerId,
    ) -> (Vec<ReplicaStateReport>, KnownLogValues) {
        let mut replicas = Vec::new();
        let mut known = KnownLogValues::default();
        for (&id, log) in self.replica_logs.get(&broker).into_iter().flatten() {
            let log_start = log.log_start.or_else(|| self.leader_log_start(id, broker));
            let log = PolledReplicaLog { log_start, ..*log };
            let Some(replica) = self.replica_snapshot(broker, id, log) else { continue };

            replicas.push(replica);
            known.starts.extend(log_start.map(|_| id));
            known.sizes.extend(log.size_bytes.map(|_| id));
        }
        (replicas, known)
    }

    /// The start of the leader's log, which stands for that of a follower.
    fn leader_log_start(&self, id: PartitionId, follower: BrokerId) -> Option<i64> {
        let leader = self.image.partition(id)?.leader.filter(|leader| *leader != follower)?;
        self.replica_logs.get(&leader)?.get(&id)?.log_start
    }

    /// A replica as its broker would report it; `None` while its log end is unknown, or for a
    /// leader, is from an earlier epoch.
    fn replica_snapshot(
        &self,
        broker: BrokerId,
        id: PartitionId,
        log: PolledReplicaLog,
    ) -> Option<ReplicaStateReport> {
        let state = self.image.partition(id)?;
        let leads = state.leader == Some(broker);
        let mark = self.high_watermarks.get(&id);
        let log_end = log.log_end?;
        let high_watermark = mark.map_or(log_end, |mark| mark.high_watermark.min(log_end));

        // A leader has taken over once it returns a high watermark. A broker that is fenced or has
        // old metadata may be a zombie that has not been confirmed yet.
        let claimed_epoch =
            self.stale_leaderships.get(&broker).and_then(|claimed| claimed.get(&id));
        let (role, leader_epoch) = if leads {
            if log.leader_epoch != state.leader_epoch {
                return None;
            }
            (ReplicaRole::Leader, mark.map_or(NO_LEADER_EPOCH, |mark| mark.leader_epoch))
        } else if let Some(epoch) = claimed_epoch {
            (ReplicaRole::Leader, *epoch)
        } else if self.outdated_brokers.contains(&broker) {
            (ReplicaRole::Idle, log.leader_epoch)
        } else if self.is_listed(broker) {
            (ReplicaRole::Follower, log.leader_epoch)
        } else {
            (ReplicaRole::Idle, state.leader_epoch)
        };

        let stalled = mark
            .filter(|mark| leads && mark.leader_epoch == state.leader_epoch && mark.is_stalled)
            .filter(|mark| mark.isr_size == state.isr.len())
            .and_then(|mark| mark.uncommitted_since_ms);

        Some(ReplicaStateReport {
            partition: id,
            log: LogId(0),
            role,
            leader_epoch,
            log_start: log.log_start.unwrap_or(0),
            log_end,
            persisted_end: log_end,
            high_watermark,
            last_stable_offset: self.open_transaction_offset(id).unwrap_or(high_watermark),
            blocking_producer_id: None,
            transactional_end: None,
            size_bytes: log.size_bytes.unwrap_or(0),
            epochs: Vec::new(),
            isr: state.isr.clone(),
            maximal_isr: state.isr.clone(),
            stalled_since: stalled.map(Instant::from_millis),
            last_caught_up: Vec::new(),
        })
    }

    /// Whether the brokers require all of `min.insync.replicas` even of a partition with fewer
    /// replicas. During an upgrade only some do.
    pub(super) fn has_unlimited_min_isr(&self) -> bool {
        let knows_replicas = !self.unavailable.contains_key(&AttachedClusterDataKind::Replicas);
        knows_replicas
            && !self.limits_min_isr.is_empty()
            && self.limits_min_isr.values().all(|limits| !limits)
    }

    /// Whether the metadata that counts lists a broker as alive.
    pub(super) fn is_listed(&self, broker: BrokerId) -> bool {
        self.nodes.get(&broker).is_some_and(|node| node.is_listed)
    }

    /// Forgets replicas of partitions that were deleted or moved.
    pub(super) fn prune_stale_replicas(&mut self) {
        let image = Arc::clone(&self.image);
        let is_hosted = |broker: BrokerId, id: PartitionId| {
            image.partition(id).is_some_and(|state| state.replicas.contains(&broker))
        };
        for (broker, replica_logs) in &mut self.replica_logs {
            replica_logs.retain(|id, _| is_hosted(*broker, *id));
        }
        self.outdated_log_ends.retain(|(id, broker)| is_hosted(*broker, *id));
        self.high_watermarks.retain(|id, _| image.partition(*id).is_some());
        self.leader_ends.retain(|id, _| image.partition(*id).is_some());
        self.open_transaction_offsets.retain(|id, _| image.partition(*id).is_some());
        self.settings.retain(|name, _| image.topic_ids.contains_key(name));
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use kafka_protocol::messages::describe_configs_response::DescribeConfigsResult;
    use kafka_protocol::messages::list_offsets_response::{
        ListOffsetsPartitionResponse, ListOffsetsTopicResponse,
    };
    use kafka_protocol::messages::metadata_response::MetadataResponseTopic;
    use kafka_protocol::protocol::StrBytes;
    use kafkarium_protocol::requests::TOPIC_RESOURCE;

    /// Answers the requests for the metadata, the settings and the offsets of one topic.
    fn respond(state: &mut PolledClusterState, name: &'static str, error: ErrorCode) {
        let name = StrBytes::from_static_str(name);
        let topic = MetadataResponseTopic::default()
            .with_name(Some(m::TopicName(name.clone())))
            .with_error_code(error.code());
        state.on_metadata(0, None, &m::MetadataResponse::default().with_topics(vec![topic]), false);

        let result = DescribeConfigsResult::default()
            .with_resource_type(TOPIC_RESOURCE)
            .with_resource_name(name.clone())
            .with_error_code(error.code());
        state
            .on_describe_configs(&m::DescribeConfigsResponse::default().with_results(vec![result]));

        let partition = ListOffsetsPartitionResponse::default().with_error_code(error.code());
        let topic = ListOffsetsTopicResponse::default()
            .with_name(m::TopicName(name))
            .with_partitions(vec![partition]);
        let offsets = m::ListOffsetsResponse::default().with_topics(vec![topic]);
        state.on_list_offsets(0, BrokerId(1), (DEBUGGING_REPLICA_ID, EARLIEST_TIMESTAMP), &offsets);
    }

    #[test]
    fn a_denial_ends_only_when_the_denied_topic_is_returned() {
        let mut state = PolledClusterState::default();
        respond(&mut state, "orders", ErrorCode::None);
        respond(&mut state, "orders", ErrorCode::TopicAuthorizationFailed);
        respond(&mut state, "payments", ErrorCode::None);
        assert_eq!(state.unavailable.len(), 3, "{:?}", state.unavailable);

        respond(&mut state, "orders", ErrorCode::None);
        assert!(state.unavailable.is_empty(), "{:?}", state.unavailable);
        assert!(state.missing_rights.is_empty());
    }
}
