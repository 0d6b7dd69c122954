//! The responses of the brokers, in the form that the observer takes: metadata as an image, and the replicas of each broker.
//!
//! Invariants: no value is invented. Data that no broker has returned is left out, with the reason in [`PolledClusterState::unavailable`]. A late response
//! never returns a partition to an earlier leader epoch (KIP-320).
//!
//! Not here: requests (`poller`), and the events that follow from differences (`feed`).

mod configs;
mod groups;
mod quorum;
mod share_and_streams_groups;
mod transactions;

pub(super) use configs::MIN_ISR;
pub(super) use groups::DescribedGroupType;
pub(super) use quorum::PolledQuorum;

use super::requests::{DEBUGGING_REPLICA_ID, EARLIEST};
use groups::AttachedClusterGroup;
use kafka_protocol::messages::metadata_response::{MetadataResponsePartition, MetadataResponseTopic};
use kafka_protocol::messages::{self as m, MetadataResponse};
use kafkarium_admin::permissions::{RequiredAcl, RequiredAclResource, is_authorization_error};
use kafkarium_base::log_summary::ProducerStateDetail;
use kafkarium_base::time::Instant;
use kafkarium_cluster::published_incident::CLUSTER_ID_PREFIX;
use kafkarium_engine::controller::image::{BrokerImage, MetadataImage, TopicImage};
use kafkarium_engine::controller::record::PartitionState;
use kafkarium_engine::observe::{ReplicaRole, ReplicaStateReport};
use kafkarium_engine::txn::snapshot::TransactionalIdSnapshot;
use kafkarium_observer::observation::DiskUsage;
use kafkarium_protocol::error::ErrorCode;
use kafkarium_protocol::ids::{BrokerId, DirectoryId, LogId, PartitionId, TopicId};
use kafkarium_view::{AttachedClusterDataKind, TopicConfigRow, UnavailableClusterData};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use uuid::Uuid;

/// The broker epoch of every broker: clients cannot see the real one.
pub(super) const BROKER_EPOCH: i64 = 0;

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
    size_bytes: Option<u64>,
}

/// What the leader last returned for a partition.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct PolledHighWatermark {
    leader_epoch: i32,
    high_watermark: i64,
    /// Since when the leader has had records beyond it.
    uncommitted_since_ms: Option<u64>,
    /// A later response has returned the same high watermark.
    is_stalled: bool,
}

/// The state of an attached cluster, collected from the responses of its brokers.
#[derive(Debug, Default)]
pub(super) struct PolledClusterState {
    pub(super) nodes: BTreeMap<BrokerId, PolledBroker>,
    pub(super) image: Arc<MetadataImage>,
    /// When metadata was last received.
    pub(super) metadata_ms: Option<u64>,
    /// The brokers that answer again since the last response with all metadata.
    pub(super) returning_brokers: BTreeSet<BrokerId>,
    /// The console has lost its last broker since the last description of the quorum.
    pub(super) is_quorum_outdated: bool,
    /// The cluster's id shows that it runs an incident for a class.
    pub(super) runs_incident: bool,
    /// The controller that the metadata names. With KRaft it is any broker (KIP-590).
    controller: Option<BrokerId>,
    /// The cluster does not support DescribeQuorum, so it uses ZooKeeper.
    pub(super) is_zookeeper: bool,
    /// The cluster has reported that it has no client quota.
    pub(super) is_without_quotas: bool,
    replica_logs: BTreeMap<BrokerId, BTreeMap<PartitionId, PolledReplicaLog>>,
    high_watermarks: BTreeMap<PartitionId, PolledHighWatermark>,
    pub(super) quorum: Option<PolledQuorum>,
    /// When a broker last returned an answer of the controller. It may have been cut off since, and then its metadata is old.
    pub(super) controller_seen_ms: Option<u64>,
    /// How many requests for the quorum failed in a row.
    quorum_failures: u32,
    pub(super) groups: BTreeMap<BrokerId, BTreeMap<Arc<str>, AttachedClusterGroup>>,
    pub(super) transactions: BTreeMap<BrokerId, BTreeMap<Arc<str>, TransactionalIdSnapshot>>,
    pub(super) disks: BTreeMap<BrokerId, DiskUsage>,
    /// The producers of the partition in the detail view.
    pub(super) producers: Option<(PartitionId, Vec<ProducerStateDetail>)>,
    /// Settings of the topics that were in view.
    pub(super) settings: BTreeMap<String, Arc<[TopicConfigRow]>>,
    /// Descriptions of the changes of settings since they were last taken.
    pub(super) config_changes: Vec<String>,
    /// How many partitions move, once it is known.
    pub(super) reassignment_count: Option<usize>,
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

/// A topic's id. Clusters before 2.8 have none: a hash of the name replaces it.
fn topic_id_or_hash(name: &str, id: Uuid) -> TopicId {
    if !id.is_nil() {
        return TopicId(id);
    }
    // FNV-1a with 128 bits.
    let hash = name.bytes().fold(0x6c62_272e_07bb_0142_62b8_2175_6295_c58d_u128, |hash, byte| {
        (hash ^ u128::from(byte)).wrapping_mul(0x0000_0000_0100_0000_0000_0000_0000_013b)
    });
    TopicId(Uuid::from_u128(hash))
}

/// A partition from metadata. Fields that only other responses contain keep their known values.
fn to_partition_state(reported: &MetadataResponsePartition, known: Option<&PartitionState>) -> PartitionState {
    let leader = to_broker_id(reported.leader_id);
    let epoch = match known {
        Some(known) if reported.leader_epoch < 0 => known.leader_epoch + i32::from(known.leader != leader),
        _ => reported.leader_epoch.max(0),
    };
    if let Some(known) = known.filter(|known| epoch < known.leader_epoch) {
        return known.clone();
    }
    let isr = to_broker_ids(&reported.isr_nodes);
    let previous =
        |list: fn(&PartitionState) -> &Vec<BrokerId>| known.map(|known| list(known).clone()).unwrap_or_default();
    PartitionState {
        elr: previous(|known| &known.elr).into_iter().filter(|broker| !isr.contains(broker)).collect(),
        last_known_elr: Vec::new(),
        adding: previous(|known| &known.adding),
        removing: previous(|known| &known.removing),
        replicas: to_broker_ids(&reported.replica_nodes),
        isr,
        leader,
        leader_epoch: epoch,
        partition_epoch: 0,
        is_recovering: false,
        last_in_sync: Vec::new(),
        damaged: Vec::new(),
    }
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
        self.unavailable.insert(kind, UnavailableClusterData { kind, reason: reason.into(), remedy: hint.to_owned() });
    }

    /// Marks a part as known.
    pub(super) fn mark_data_available(&mut self, part: AttachedClusterDataKind) {
        self.unavailable.remove(&part);
        self.missing_rights.remove(&part);
    }

    /// Like [`Self::check_success`], and records the missing ACL after an authorization error.
    fn check_success_with_acl(
        &mut self,
        part: AttachedClusterDataKind,
        code: i16,
        right: impl FnOnce() -> RequiredAcl,
        hint: &str,
    ) -> bool {
        if is_authorization_error(ErrorCode::from_code(code)) && !self.missing_rights.contains_key(&part) {
            self.missing_rights.insert(part, right());
        }
        self.check_success(part, code, hint)
    }

    /// Records an error. Returns true if there is none.
    fn check_success(&mut self, part: AttachedClusterDataKind, code: i16, hint: &str) -> bool {
        match ErrorCode::from_code(code) {
            ErrorCode::None => true,
            // These are temporary: the known data stays.
            ErrorCode::CoordinatorLoadInProgress
            | ErrorCode::CoordinatorNotAvailable
            | ErrorCode::NotCoordinator
            | ErrorCode::NotController
            | ErrorCode::RequestTimedOut => false,
            error => {
                self.mark_data_unavailable(part, error.name(), hint);
                false
            }
        }
    }

    /// Stores a Metadata response; `is_full`: it lists all topics.
    pub(super) fn on_metadata(&mut self, now_ms: u64, response: &MetadataResponse, is_full: bool) {
        self.metadata_ms = Some(now_ms);
        if is_full {
            self.updated_brokers.append(&mut self.returning_brokers);
        }
        self.runs_incident = response.cluster_id.as_ref().is_some_and(|id| id.starts_with(CLUSTER_ID_PREFIX));
        self.controller = to_broker_id(response.controller_id);
        self.update_nodes(response);
        let mut topics: Vec<TopicImage> = Vec::new();
        let mut removed: BTreeSet<String> = match is_full {
            true => self.image.topic_ids.keys().cloned().collect(),
            false => BTreeSet::new(),
        };
        for topic in &response.topics {
            let Some(name) = topic.name.as_ref().map(|name| name.0.to_string()) else { continue };
            match ErrorCode::from_code(topic.error_code) {
                ErrorCode::None | ErrorCode::LeaderNotAvailable => {
                    removed.remove(&name);
                    topics.extend(self.topic_if_changed(&name, topic));
                }
                ErrorCode::UnknownTopicOrPartition => _ = removed.insert(name),
                error => {
                    let right = || RequiredAcl::new("Describe", RequiredAclResource::Topic(name));
                    self.check_success_with_acl(
                        AttachedClusterDataKind::Topics,
                        error.code(),
                        right,
                        "Describe on the topics shows them",
                    );
                }
            }
        }
        removed.retain(|name| self.image.topic_ids.contains_key(name));
        if topics.is_empty() && removed.is_empty() {
            return;
        }
        self.update_image(|image| {
            let renewed = topics.iter().map(|topic| topic.name.as_str());
            for name in removed.iter().map(String::as_str).chain(renewed) {
                // Another topic may have its name by now.
                if let Some(id) = image.topic_ids.remove(name) {
                    image.topics.remove(&id);
                }
            }
            for topic in topics {
                image.topic_ids.insert(topic.name.clone(), topic.id);
                image.topics.insert(topic.id, Arc::new(topic));
            }
        });
    }

    /// A topic from metadata, if it differs from the known one.
    fn topic_if_changed(&self, name: &str, reported: &MetadataResponseTopic) -> Option<TopicImage> {
        let id = topic_id_or_hash(name, reported.topic_id);
        let known = self.image.topics.get(&id);
        let partition = |reported: &MetadataResponsePartition| {
            let number = reported.partition_index;
            let known = known.and_then(|known| known.partitions.get(&number));
            (number, to_partition_state(reported, known))
        };
        let topic =
            TopicImage { name: name.to_owned(), id, partitions: reported.partitions.iter().map(partition).collect() };
        known.is_none_or(|known| **known != topic).then_some(topic)
    }

    fn update_nodes(&mut self, response: &MetadataResponse) {
        self.nodes.values_mut().for_each(|node| node.is_listed = false);
        for broker in &response.brokers {
            let node = PolledBroker {
                host: broker.host.to_string(),
                port: u16::try_from(broker.port).unwrap_or(0),
                rack: broker.rack.as_ref().map(ToString::to_string),
                is_listed: true,
            };
            self.nodes.extend(to_broker_id(broker.node_id).map(|id| (id, node)));
        }
        let image = |node: &PolledBroker| BrokerImage {
            broker_epoch: BROKER_EPOCH,
            incarnation: Uuid::nil(),
            directory: DirectoryId(Uuid::nil()),
            host: node.host.clone(),
            port: node.port,
            rack: node.rack.clone(),
            fenced: !node.is_listed,
            in_controlled_shutdown: false,
            is_controller: false,
        };
        let brokers: BTreeMap<BrokerId, BrokerImage> = self.nodes.iter().map(|(id, node)| (*id, image(node))).collect();
        if brokers != self.image.brokers {
            self.update_image(|image| image.brokers = brokers);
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
        let mut refused = None;
        let mut follower_responded = false;
        for topic in &response.topics {
            for reported in &topic.partitions {
                let Some(id) = self.partition_id(topic.name.0.as_str(), reported.partition_index) else { continue };
                let leads = self.image.partition(id).is_some_and(|state| state.leader == Some(broker));
                match ErrorCode::from_code(reported.error_code) {
                    ErrorCode::None if reported.offset < 0 => {}
                    ErrorCode::None => {
                        follower_responded |= !leads && replica == DEBUGGING_REPLICA_ID;
                        match (replica, timestamp) {
                            (DEBUGGING_REPLICA_ID, EARLIEST) => {
                                self.replica_log_mut(broker, id).log_start = Some(reported.offset)
                            }
                            (DEBUGGING_REPLICA_ID, _) => self.set_log_end(now_ms, broker, id, reported.offset, leads),
                            _ => self.set_high_watermark(now_ms, broker, id, reported.offset),
                        }
                    }
                    ErrorCode::TopicAuthorizationFailed => {
                        let right =
                            || RequiredAcl::new("Describe", RequiredAclResource::Topic(topic.name.0.to_string()));
                        self.check_success_with_acl(
                            AttachedClusterDataKind::Offsets,
                            reported.error_code,
                            right,
                            "Describe on the topics shows them",
                        );
                    }
                    error if replica == DEBUGGING_REPLICA_ID && !leads => refused = Some(error),
                    _ => {}
                }
            }
        }
        match refused {
            _ if follower_responded => self.mark_data_available(AttachedClusterDataKind::FollowerOffsets),
            // Its metadata may be a moment older than ours; a service that answers for leaders only always says so.
            Some(ErrorCode::NotLeaderOrFollower | ErrorCode::UnsupportedVersion | ErrorCode::InvalidRequest) => {
                let reason = refused.map_or("", ErrorCode::name);
                self.mark_data_unavailable(
                    AttachedClusterDataKind::FollowerOffsets,
                    reason,
                    "This service reports leaders only",
                );
            }
            _ => {}
        }
    }

    fn replica_log_mut(&mut self, broker: BrokerId, id: PartitionId) -> &mut PolledReplicaLog {
        self.replica_logs.entry(broker).or_default().entry(id).or_default()
    }

    fn set_log_end(&mut self, now_ms: u64, broker: BrokerId, id: PartitionId, log_end: i64, leads: bool) {
        self.replica_log_mut(broker, id).log_end = Some(log_end);
        if let Some(mark) = self.high_watermarks.get_mut(&id).filter(|_| leads) {
            // The wait also ends without a commit, if a new leader lacks the records.
            mark.uncommitted_since_ms =
                (log_end > mark.high_watermark).then(|| mark.uncommitted_since_ms.unwrap_or(now_ms));
            mark.is_stalled &= mark.uncommitted_since_ms.is_some();
        }
    }

    fn set_high_watermark(&mut self, now_ms: u64, leader: BrokerId, id: PartitionId, high_watermark: i64) {
        // The leader has a replica, even if its log end offset was never requested.
        self.replica_log_mut(leader, id);
        let Some(leader_epoch) = self.image.partition(id).map(|state| state.leader_epoch) else { return };
        let new = PolledHighWatermark { leader_epoch, high_watermark, uncommitted_since_ms: None, is_stalled: false };
        let mark = self.high_watermarks.entry(id).or_insert(new);
        if (mark.leader_epoch, mark.high_watermark) != (leader_epoch, high_watermark) {
            *mark = new;
        }
        mark.is_stalled = mark.uncommitted_since_ms.is_some_and(|since_ms| since_ms < now_ms);
    }

    /// Forgets the stalls of a leader that does not answer, because they can end unobserved.
    pub(super) fn forget_stalls(&mut self, leader: BrokerId) {
        for (id, mark) in &mut self.high_watermarks {
            if self.image.partition(*id).is_some_and(|state| state.leader == Some(leader)) {
                mark.uncommitted_since_ms = None;
                mark.is_stalled = false;
            }
        }
    }

    /// Stores log sizes; `is_full`: the response lists all logs of the broker.
    pub(super) fn on_log_dirs(&mut self, broker: BrokerId, response: &m::DescribeLogDirsResponse, is_full: bool) {
        let hint = "Describe on the cluster shows them";
        if !self.check_success_with_acl(AttachedClusterDataKind::Sizes, response.error_code, cluster_describe_acl, hint)
        {
            return;
        }
        self.updated_brokers.insert(broker);
        let mut used = 0_u64;
        let mut total = 0_u64;
        let mut logs = 0_u64;
        for dir in &response.results {
            if !self.check_success_with_acl(AttachedClusterDataKind::Sizes, dir.error_code, cluster_describe_acl, hint)
            {
                return;
            }
            let unsigned = |bytes: i64| u64::try_from(bytes).ok();
            if let (Some(all), Some(free)) = (unsigned(dir.total_bytes), unsigned(dir.usable_bytes)) {
                total += all;
                used += all.saturating_sub(free);
            }
            for topic in &dir.topics {
                for log in topic.partitions.iter().filter(|log| !log.is_future_key) {
                    let size = unsigned(log.partition_size).unwrap_or(0);
                    logs += size;
                    if let Some(id) = self.partition_id(topic.name.0.as_str(), log.partition_index) {
                        self.replica_log_mut(broker, id).size_bytes = Some(size);
                    }
                }
            }
        }
        if response.results.is_empty() {
            // Before version 3 this is how a broker reports a denial.
            let code = ErrorCode::ClusterAuthorizationFailed.code();
            self.check_success_with_acl(AttachedClusterDataKind::Sizes, code, cluster_describe_acl, hint);
            return;
        }
        self.mark_data_available(AttachedClusterDataKind::Sizes);
        if total > 0 {
            self.disks.insert(broker, DiskUsage { bytes: used, limit: Some(total), is_full: used == total });
        } else if is_full {
            self.disks.insert(broker, DiskUsage { bytes: logs, ..DiskUsage::default() });
        }
    }

    /// Stores the eligible leader replicas.
    pub(super) fn on_describe_topic_partitions(&mut self, response: &m::DescribeTopicPartitionsResponse) {
        let mut changed = Vec::new();
        for topic in &response.topics {
            let Some(name) = &topic.name else { continue };
            for reported in &topic.partitions {
                let elr = reported.eligible_leader_replicas.as_deref().map(to_broker_ids).unwrap_or_default();
                let id = self.partition_id(name.0.as_str(), reported.partition_index);
                changed.extend(id.map(|id| (id, elr)));
            }
        }
        self.update_partitions(changed, |state, elr| state.elr = elr);
    }

    /// Stores the reassignments in progress.
    pub(super) fn on_reassignments(&mut self, response: &m::ListPartitionReassignmentsResponse) {
        if !self.check_success_with_acl(
            AttachedClusterDataKind::Reassignments,
            response.error_code,
            cluster_describe_acl,
            "Describe on the cluster shows them",
        ) {
            return;
        }
        self.mark_data_available(AttachedClusterDataKind::Reassignments);
        let mut moves: BTreeMap<PartitionId, (Vec<BrokerId>, Vec<BrokerId>)> = BTreeMap::new();
        for topic in &response.topics {
            for reported in &topic.partitions {
                if let Some(id) = self.partition_id(topic.name.0.as_str(), reported.partition_index) {
                    moves.insert(
                        id,
                        (to_broker_ids(&reported.adding_replicas), to_broker_ids(&reported.removing_replicas)),
                    );
                }
            }
        }
        self.reassignment_count = Some(moves.len());
        let over = self.image.partitions().filter(|(id, _, state)| state.is_reassigning() && !moves.contains_key(id));
        let over: Vec<_> = over.map(|(id, ..)| (id, Default::default())).collect();
        let changed = moves.into_iter().chain(over).collect();
        self.update_partitions(changed, |state, (adding, removing)| {
            (state.adding, state.removing) = (adding, removing)
        });
    }

    fn update_partitions<T>(&mut self, reported: Vec<(PartitionId, T)>, change: impl Fn(&mut PartitionState, T)) {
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
                let topic = image.topics.get_mut(&id.topic).map(Arc::make_mut);
                topic.into_iter().for_each(|topic| _ = topic.partitions.insert(id.partition, state.clone()));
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
                let Some(id) = self.partition_id(topic.name.0.as_str(), reported.partition_index) else { continue };
                self.updated_brokers.extend(self.image.partition(id).and_then(|state| state.leader));
                let producers = reported.active_producers.iter().map(transactions::to_producer_detail).collect();
                self.producers = Some((id, producers));
            }
        }
    }

    /// The replicas of a broker of which enough is known to show them.
    pub(super) fn replica_snapshots(&self, broker: BrokerId) -> Vec<ReplicaStateReport> {
        let replica_logs = self.replica_logs.get(&broker).into_iter().flatten();
        replica_logs.filter_map(|(id, log)| self.replica_snapshot(broker, *id, *log)).collect()
    }

    fn replica_snapshot(&self, broker: BrokerId, id: PartitionId, log: PolledReplicaLog) -> Option<ReplicaStateReport> {
        let state = self.image.partition(id)?;
        let leads = state.leader == Some(broker);
        let mark = self.high_watermarks.get(&id);
        let (log_end, high_watermark) = match (mark, leads) {
            // Without its log end offset, a leader has at least the records below the high watermark.
            (Some(mark), true) => (log.log_end.unwrap_or(0).max(mark.high_watermark), mark.high_watermark),
            (None, true) => return None,
            (mark, false) => {
                let log_end = log.log_end?;
                (log_end, mark.map_or(log_end, |mark| mark.high_watermark.min(log_end)))
            }
        };
        let of_leader = state.leader.and_then(|leader| self.replica_logs.get(&leader)?.get(&id)?.log_start);
        let stalled = mark
            .filter(|mark| leads && mark.leader_epoch == state.leader_epoch && mark.is_stalled)
            .and_then(|mark| mark.uncommitted_since_ms);
        Some(ReplicaStateReport {
            partition: id,
            log: LogId(0),
            role: if leads { ReplicaRole::Leader } else { ReplicaRole::Follower },
            leader_epoch: state.leader_epoch,
            log_start: log.log_start.or(of_leader).unwrap_or(0),
            log_end,
            persisted_end: log_end,
            high_watermark,
            last_stable_offset: high_watermark,
            size_bytes: log.size_bytes.unwrap_or(0),
            epochs: Vec::new(),
            isr: state.isr.clone(),
            maximal_isr: state.isr.clone(),
            stalled_since: stalled.map(Instant::from_millis),
        })
    }

    /// Whether the log start offset of every partition with a known high watermark is known.
    pub(super) fn knows_start_offsets(&self) -> bool {
        self.high_watermarks.keys().all(|id| {
            let leader = self.image.partition(*id).and_then(|state| state.leader);
            let log = leader.and_then(|leader| self.replica_logs.get(&leader)?.get(id));
            leader.is_none() || log.is_some_and(|log| log.log_start.is_some())
        })
    }

    /// Whether the sizes of all logs of a topic's leaders are known.
    pub(super) fn knows_log_sizes(&self, topic: &str) -> bool {
        let Some(topic) = self.image.topic_by_name(topic) else { return false };
        topic.partitions.iter().all(|(number, state)| {
            let id = PartitionId::new(topic.id, *number);
            let replica_logs = state.leader.and_then(|leader| self.replica_logs.get(&leader));
            replica_logs.and_then(|replica_logs| replica_logs.get(&id)).is_some_and(|log| log.size_bytes.is_some())
        })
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
        self.high_watermarks.retain(|id, _| image.partition(*id).is_some());
        self.settings.retain(|name, _| image.topic_ids.contains_key(name));
    }
}
