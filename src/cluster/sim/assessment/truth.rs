//! What is true in a simulated cluster at one moment, read from its processes, links, logs and
//! clients.
//!
//! Invariant: it uses nothing of the observer or the assessment.

use crate::world::disk::SimDiskPartitionLog;
use crate::world::{SimBroker, SimProcessState, World, wall_time};
use kafkarium_base::groups::{SHARE_GROUP_TYPE, ShareRecordState};
use kafkarium_base::time::Instant;
use kafkarium_command::Acks;
use kafkarium_engine::broker::Broker;
use kafkarium_engine::controller::configs::min_insync_replicas;
use kafkarium_engine::controller::image::MetadataImage;
use kafkarium_engine::controller::record::PartitionState;
use kafkarium_engine::group::classic::ClassicGroupState;
use kafkarium_engine::group::consumer::image::ConsumerGroupState;
use kafkarium_engine::group::snapshot::GroupSnapshot;
use kafkarium_engine::group::{OFFSETS_TOPIC, coordinator_of};
use kafkarium_engine::observe::{BrokerSnapshotScope, EventKind, ReplicaRole, ReplicaStateReport};
use kafkarium_engine::quota::image::QuotaImage;
use kafkarium_engine::txn::TransactionCoordinators;
use kafkarium_engine::txn::metadata::TransactionStatus;
use kafkarium_faults::{BrokerExit, CLIENTS, Fault, FaultTarget};
use kafkarium_protocol::ids::{BrokerId, PartitionId, TopicId};
use kafkarium_view::PartitionName;
use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::ops::RangeInclusive;
use std::sync::Arc;

/// A decision of the controller counts for this long before it is committed, in milliseconds.
const UNCOMMITTED_DECISION_MS: u64 = 1_000;
/// A hosted broker reports new metadata within this time, unless it ends first, in milliseconds.
const REPORT_DELAY_MS: u64 = 200;
/// How many earlier versions of the metadata a console may be left with when the quorum fails.
const EARLIER_IMAGES_MAX: usize = 32;
/// A follower catches up for this long after its log has grown, in milliseconds.
const CATCHING_UP_MS: u64 = 1_500;

/// The cluster at one moment.
#[derive(Debug)]
pub(super) struct Truth {
    pub(super) at_ms: u64,
    /// The console needs no link to observe the cluster.
    pub(super) is_hosted: bool,
    pub(super) nodes: BTreeMap<BrokerId, NodeTruth>,
    /// The active controller of the newest epoch.
    pub(super) controller: Option<BrokerId>,
    /// The links with a fault in either direction, the lower id first, and whether the fault blocks
    /// every message.
    links: BTreeMap<[BrokerId; 2], bool>,
    /// The committed metadata first. While no console can get that, the older versions that
    /// processes have or had follow.
    images: Vec<Arc<MetadataImage>>,
    /// The committed versions of the last [`REPORT_DELAY_MS`], each with the time at which the next
    /// one replaced it.
    replaced_images: Vec<(u64, Arc<MetadataImage>)>,
    /// When the console was last unable to get the controller's metadata.
    unreachable_at_ms: Option<u64>,
    /// The leaders that a controller has just chosen, and that the metadata does not have yet.
    decided_leaders: BTreeMap<PartitionId, Option<BrokerId>>,
    replicas: BTreeMap<PartitionId, BTreeMap<BrokerId, ReplicaTruth>>,
    /// The brokers that act as the leader of a partition that has been moved away from them.
    removed_leaders: BTreeSet<(PartitionId, BrokerId)>,
    /// A new leader starts below the high watermark of its predecessor, so both are true for a
    /// while.
    high_watermarks: BTreeMap<PartitionId, RangeInclusive<i64>>,
    /// `min.insync.replicas` of the topics that lack a replica in some version of the metadata.
    min_isr: BTreeMap<TopicId, usize>,
    pub(super) groups: BTreeMap<Arc<str>, GroupTruth>,
    /// The producers with `acks=all` that have records in flight, each with its number of
    /// acknowledged batches.
    pub(super) waiting_producers: BTreeMap<u32, usize>,
    /// The ongoing transactions by their id. Those of a coordinator that is down stay as they were.
    pub(super) transactions: BTreeMap<Arc<str>, TransactionTruth>,
}

#[derive(Debug)]
pub(super) struct NodeTruth {
    pub(super) power: SimProcessState,
    pub(super) incarnation: u32,
    pub(super) last_exit: BrokerExit,
    pub(super) is_dedicated_controller: bool,
    /// It runs, and has finished its start. It may be fenced.
    pub(super) serves: bool,
    pub(super) is_stopping: bool,
    /// It runs, and is the leader of the quorum as far as it knows.
    pub(super) leads_quorum: bool,
    /// Its store has lost metadata, so its position does not count for commits.
    pub(super) is_recovering_voter: bool,
    pub(super) has_faulty_disk: bool,
    /// It serves clients, and has not applied the newest metadata.
    pub(super) has_old_metadata: bool,
}

#[derive(Debug)]
pub(super) struct ReplicaTruth {
    /// Its state in the broker; `None` unless the process runs.
    pub(super) state: Option<ReplicaStateReport>,
    pub(super) log_end: i64,
    /// The highest log end that it may have had since the last sample. It is higher than `log_end`
    /// after a truncation or a crash.
    pub(super) peak_end: i64,
    /// When its log has last grown while it was a follower.
    fetched_at_ms: Option<u64>,
    /// For each possible leader, the offset up to which both logs have the same records.
    shared_ends: Vec<(BrokerId, RangeInclusive<i64>)>,
}

/// A group as its coordinator has it, or as the last one had it.
#[derive(Debug, Clone)]
pub(super) struct GroupTruth {
    pub(super) has_coordinator: bool,
    /// Its partition of `__consumer_offsets`.
    pub(super) offsets_partition: PartitionName,
    pub(super) members: usize,
    pub(super) is_stable: bool,
    /// Its generation or group epoch.
    pub(super) generation: i32,
    /// No broker has had it while the metadata named that broker as its coordinator.
    is_only_on_former_coordinator: bool,
    pub(super) is_share_group: bool,
    /// The committed offsets. A share group has finished some records after its start offset, so
    /// its position is a range.
    pub(super) positions: BTreeMap<PartitionId, RangeInclusive<i64>>,
    /// The partitions that its members own.
    pub(super) assigned: BTreeSet<PartitionId>,
    /// All partitions of the topics that its members subscribe to or read, or that it has offsets
    /// for.
    pub(super) subscribed: BTreeSet<PartitionId>,
}

#[derive(Debug, Clone, Copy)]
pub(super) struct TransactionTruth {
    /// It began after this time, by the simulator's clock.
    pub(super) since_ms: u64,
    /// Its start by the wall clock of its coordinator, which tells it from the next one.
    started_at_ms: i64,
    /// Its start by that stamp and the clock of the simulator. It differs from `since_ms` if a
    /// clock is skewed, which no console can know.
    pub(super) stamped_since_ms: i64,
}

/// What brokers have reported, and a process that ends before the next sample would take with it.
#[derive(Debug, Default)]
pub(super) struct ProgressSinceSample {
    /// The last high watermark of the newest leader epoch, with that epoch.
    high_watermarks: BTreeMap<PartitionId, (i32, i64)>,
    decisions: BTreeMap<PartitionId, LeaderDecision>,
    /// The highest offset after a batch that a leader has appended.
    appended_ends: BTreeMap<PartitionId, i64>,
    /// The log ends before truncations.
    truncated_ends: BTreeMap<(PartitionId, BrokerId), i64>,
}

#[derive(Debug)]
struct LeaderDecision {
    at_ms: u64,
    leader: Option<BrokerId>,
    leader_epoch: i32,
}

impl ProgressSinceSample {
    /// Forgets what only describes the time before a sample.
    pub(super) fn on_sample(&mut self) {
        self.appended_ends.clear();
        self.truncated_ends.clear();
    }

    pub(super) fn on_event(&mut self, at_ms: u64, reporter: BrokerId, event: &EventKind) {
        match *event {
            EventKind::Appended { partition, last, .. } => {
                let end = self.appended_ends.entry(partition).or_default();
                *end = (last + 1).max(*end);
            }
            EventKind::Truncated { partition, from, .. } => {
                self.truncated_ends.entry((partition, reporter)).or_insert(from);
            }
            EventKind::HighWatermark { partition, leader_epoch, offset }
            | EventKind::BecameLeader { partition, leader_epoch, high_watermark: offset, .. } => {
                let newest =
                    self.high_watermarks.entry(partition).or_insert((leader_epoch, offset));
                *newest = (leader_epoch, offset).max(*newest);
            }
            EventKind::LeaderElected { partition, leader, leader_epoch, .. } => {
                self.decisions.insert(partition, LeaderDecision { at_ms, leader, leader_epoch });
            }
            _ => {}
        }
    }
}

/// A partition by one version of the metadata.
#[derive(Debug, Clone, Copy)]
pub(super) struct PartitionTruth<'a> {
    pub(super) truth: &'a Truth,
    pub(super) id: PartitionId,
    pub(super) state: &'a PartitionState,
    /// The leader in that metadata, or the one that the controller has just chosen.
    pub(super) leader: Option<BrokerId>,
}

impl<'a> PartitionTruth<'a> {
    pub(super) fn replica(self, broker: BrokerId) -> Option<&'a ReplicaTruth> {
        self.truth.replicas.get(&self.id)?.get(&broker)
    }

    /// The leader, if it serves clients.
    pub(super) fn serving_leader(self) -> Option<BrokerId> {
        self.leader.filter(|leader| self.truth.node_is(*leader, |node| node.serves))
    }

    /// The leader, if the console can observe it.
    pub(super) fn observable_leader(self) -> Option<BrokerId> {
        self.leader.filter(|leader| self.truth.is_observable(*leader))
    }

    /// The state of a replica that acts in this role.
    pub(super) fn acting(
        self,
        broker: BrokerId,
        role: ReplicaRole,
    ) -> Option<&'a ReplicaStateReport> {
        self.replica(broker)?.state.as_ref().filter(|state| state.role == role)
    }

    /// Whether a broker acts as the leader, also if it is no replica any more.
    pub(super) fn acts_as_leader(self, broker: BrokerId) -> bool {
        self.acting(broker, ReplicaRole::Leader).is_some()
            || self.truth.removed_leaders.contains(&(self.id, broker))
    }

    /// The state of the leader, if it has taken over.
    pub(super) fn leader_state(self) -> Option<&'a ReplicaStateReport> {
        self.acting(self.leader?, ReplicaRole::Leader)
    }

    /// The high watermark, if the leader has records above it.
    pub(super) fn pending_high_watermark(self) -> Option<i64> {
        self.leader_state()
            .filter(|leader| leader.log_end > leader.high_watermark)
            .map(|leader| leader.high_watermark)
    }

    /// The last stable offset, if it is below the leader's high watermark.
    pub(super) fn blocked_offset(self) -> Option<i64> {
        let leader = self.leader_state()?;
        Some(leader.last_stable_offset).filter(|offset| *offset < leader.high_watermark)
    }

    /// A new leader returns no high watermark to clients until it has reached the start of its
    /// epoch (KIP-207).
    pub(super) fn has_observable_high_watermark(self) -> bool {
        let is_readable = |leader: &ReplicaStateReport| {
            leader.leader_epoch >= self.state.leader_epoch
                && (self.truth.is_hosted
                    || leader
                        .epochs
                        .last()
                        .is_none_or(|(_, start)| *start <= leader.high_watermark))
        };
        self.observable_leader().is_some() && self.leader_state().is_some_and(is_readable)
    }

    pub(super) fn is_out_of_sync(self, broker: BrokerId) -> bool {
        self.state.replicas.contains(&broker) && !self.state.isr.contains(&broker)
    }

    /// Whether a replica is out of the ISR, or is only listed there while its broker is down.
    pub(super) fn lacks_replica(self) -> bool {
        self.state
            .replicas
            .iter()
            .any(|id| self.is_out_of_sync(*id) || !self.truth.is_observable(*id))
    }

    pub(super) fn is_below_min_isr(self) -> bool {
        self.truth
            .min_isr
            .get(&self.id.topic)
            .is_some_and(|min_isr| self.state.isr.len() < *min_isr)
    }

    /// Whether a replica acts as a follower of the present leader epoch.
    pub(super) fn follows(self, broker: BrokerId) -> bool {
        let state = self
            .acting(broker, ReplicaRole::Follower)
            .or(self.acting(broker, ReplicaRole::Truncating));
        state.is_some_and(|state| state.leader_epoch >= self.state.leader_epoch)
    }

    /// Whether a replica follows a leader that runs, over a link that delivers, or has just fetched
    /// records.
    pub(super) fn fetches(self, broker: BrokerId) -> bool {
        let reaches_leader =
            self.leader.is_some_and(|leader| !self.truth.is_link_blocked(leader, broker));
        let fetched_at_ms = self.replica(broker).and_then(|replica| replica.fetched_at_ms);
        let has_fetched =
            fetched_at_ms.is_some_and(|at_ms| self.truth.at_ms <= at_ms + CATCHING_UP_MS);
        self.follows(broker) && (has_fetched || (self.leader_state().is_some() && reaches_leader))
    }

    /// The offset up to which a replica has the leader's records. Without a leader, no record is
    /// known to diverge.
    pub(super) fn shared_end(self, broker: BrokerId) -> Option<RangeInclusive<i64>> {
        let replica = self.replica(broker)?;
        let shared = replica.shared_ends.iter().find(|(leader, _)| Some(*leader) == self.leader);
        let (least, most) =
            shared.map_or((replica.log_end, replica.log_end), |(_, end)| end.clone().into_inner());

        // The leader keeps no epochs below its log start offset, so divergence cannot be detected
        // there.
        let deleted_end =
            self.leader_state().map_or(0, |leader| leader.log_start.min(replica.log_end));
        Some(least..=most.max(deleted_end))
    }
}

impl Truth {
    /// The versions of a partition that a console may show.
    pub(super) fn partition<'a>(&'a self, name: &PartitionName) -> Vec<PartitionTruth<'a>> {
        let mut versions = Vec::new();
        for topic in self.images.iter().filter_map(|image| image.topic_by_name(&name.topic)) {
            let Some(state) = topic.partitions.get(&name.partition) else { continue };
            let id = PartitionId::new(topic.id, name.partition);
            let committed = PartitionTruth { truth: self, id, state, leader: state.leader };
            versions.push(committed);
            versions.extend(
                self.decided_leaders.get(&id).map(|&leader| PartitionTruth { leader, ..committed }),
            );
        }
        versions
    }

    /// Whether something holds for some version of a partition.
    pub(super) fn may_be(
        &self,
        name: &PartitionName,
        holds: impl FnMut(PartitionTruth<'_>) -> bool,
    ) -> bool {
        self.partition(name).into_iter().any(holds)
    }

    /// Whether something holds for every version of a partition.
    pub(super) fn must_be(
        &self,
        name: &PartitionName,
        holds: impl FnMut(PartitionTruth<'_>) -> bool,
    ) -> bool {
        let versions = self.partition(name);
        let is_in_all = self.images.iter().all(|image| image.topic_ids.contains_key(&*name.topic));
        is_in_all && !versions.is_empty() && versions.into_iter().all(holds)
    }

    /// The partitions of all versions of the metadata.
    pub(super) fn partition_names(&self) -> BTreeSet<PartitionName> {
        let partitions = self.images.iter().flat_map(|image| image.partitions());
        partitions.map(|(id, topic, _)| PartitionName::new(&topic.name, id.partition)).collect()
    }

    pub(super) fn partition_id(&self, name: &PartitionName) -> Option<PartitionId> {
        self.partition(name).first().map(|partition| partition.id)
    }

    /// Whether a console may be left with older metadata than the newest.
    pub(super) fn has_several_versions(&self) -> bool {
        self.images.len() > 1
    }

    pub(super) fn voters(&self) -> Vec<BrokerId> {
        self.images.first().map(|image| image.voters.keys().copied().collect()).unwrap_or_default()
    }

    pub(super) fn has_quotas(&self) -> bool {
        self.images.iter().any(|image| *image.quotas != QuotaImage::default())
    }

    pub(super) fn high_watermark(&self, id: PartitionId) -> Option<RangeInclusive<i64>> {
        self.high_watermarks.get(&id).cloned()
    }

    pub(super) fn highest_log_end(&self, id: PartitionId) -> i64 {
        self.replicas
            .get(&id)
            .into_iter()
            .flatten()
            .map(|(_, replica)| replica.log_end)
            .max()
            .unwrap_or(0)
    }

    /// The replicas of a partition that act as its leader.
    pub(super) fn acting_leaders(
        &self,
        id: PartitionId,
    ) -> impl Iterator<Item = &ReplicaStateReport> {
        let states = self
            .replicas
            .get(&id)
            .into_iter()
            .flatten()
            .filter_map(|(_, replica)| replica.state.as_ref());
        states.filter(|state| state.role == ReplicaRole::Leader)
    }

    pub(super) fn node_is(&self, id: BrokerId, holds: impl FnOnce(&NodeTruth) -> bool) -> bool {
        self.nodes.get(&id).is_some_and(holds)
    }

    pub(super) fn runs(&self, id: BrokerId) -> bool {
        self.node_is(id, |node| node.power == SimProcessState::On)
    }

    pub(super) fn brokers(&self) -> impl Iterator<Item = BrokerId> {
        self.nodes.iter().filter(|(_, node)| !node.is_dedicated_controller).map(|(id, _)| *id)
    }

    /// Whether a broker is fenced, by each version of the metadata.
    pub(super) fn fencing(&self, id: BrokerId) -> impl Iterator<Item = bool> {
        self.images.iter().map(move |image| image.brokers.get(&id).is_none_or(|known| known.fenced))
    }

    /// Whether a broker serves clients, and the console has a path to it.
    pub(super) fn is_observable(&self, id: BrokerId) -> bool {
        self.node_is(id, |node| node.serves)
            && (self.is_hosted || !self.is_link_blocked(id, CLIENTS))
    }

    pub(super) fn is_link_faulty(&self, one: BrokerId, other: BrokerId) -> bool {
        self.links.contains_key(&link_ends(one, other))
    }

    pub(super) fn is_link_blocked(&self, one: BrokerId, other: BrokerId) -> bool {
        self.links.get(&link_ends(one, other)) == Some(&true)
    }

    pub(super) fn has_faulty_link(&self) -> bool {
        !self.links.is_empty()
    }

    /// Whether nothing keeps the controller from committing: it and a majority of the voters have
    /// working links and disks, and have lost no metadata.
    pub(super) fn has_working_quorum(&self) -> bool {
        let (Some(controller), Some(image)) = (self.controller, self.images.first()) else {
            return false;
        };
        let works = |id: BrokerId| {
            self.runs(id)
                && self.node_is(id, |node| !node.has_faulty_disk && !node.is_recovering_voter)
        };
        let connected =
            image.voters.keys().filter(|id| works(**id) && !self.is_link_faulty(controller, **id));
        works(controller) && connected.count() > image.voters.len() / 2
    }

    /// Whether the console can get the controller's metadata. An attached one needs a broker that
    /// passes it on.
    pub(super) fn reaches_controller(&self) -> bool {
        let Some(controller) = self.controller else { return false };
        if !self.has_working_quorum() {
            return false;
        }

        self.is_hosted
            || self
                .brokers()
                .any(|id| self.is_observable(id) && !self.is_link_faulty(id, controller))
    }

    /// Reads the present. `previous` has what processes forget when they end.
    pub(super) fn read(
        world: &World,
        previous: Option<&Truth>,
        progress: &ProgressSinceSample,
        is_hosted: bool,
    ) -> Truth {
        let earlier_images = previous.map_or(&[][..], |previous| &previous.images);
        let newest = newest_metadata(world)
            .into_iter()
            .chain(earlier_images)
            .max_by_key(|image| image.end_offset);
        let controllers = running(world).filter(|(_, broker)| broker.is_active_controller());

        let mut truth = Truth {
            at_ms: world.now.as_millis(),
            is_hosted,
            nodes: world
                .nodes
                .iter()
                .map(|(id, node)| {
                    (*id, read_node(world, node, newest.map_or(0, |image| image.end_offset)))
                })
                .collect(),
            controller: controllers
                .max_by_key(|(_, broker)| broker.quorum().epoch())
                .map(|(id, _)| id),
            links: read_links(world),
            images: newest.into_iter().cloned().collect(),
            replaced_images: Vec::new(),
            unreachable_at_ms: previous.and_then(|previous| previous.unreachable_at_ms),
            decided_leaders: BTreeMap::new(),
            replicas: BTreeMap::new(),
            removed_leaders: BTreeSet::new(),
            high_watermarks: BTreeMap::new(),
            min_isr: BTreeMap::new(),
            groups: BTreeMap::new(),
            waiting_producers: BTreeMap::new(),
            transactions: BTreeMap::new(),
        };
        let Some(image) = newest else { return truth };

        truth.read_older_images(world, image, previous);
        truth.read_decided_leaders(image, progress);

        truth.read_replicas(world);
        if let Some(previous) = previous {
            truth.read_log_changes(previous, progress);
        }
        truth.read_high_watermarks(previous, progress);

        truth.read_groups(world, image, previous);
        truth.read_transactions(world, image, previous);
        truth.read_writes(world, image);
        truth
    }

    /// Adds the older versions of the metadata that a console may be left with while it cannot get
    /// the `newest` from the controller.
    fn read_older_images(
        &mut self,
        world: &World,
        newest: &MetadataImage,
        previous: Option<&Truth>,
    ) {
        let earlier_images = previous.map_or(&[][..], |previous| &previous.images);
        if let Some(previous) = previous {
            let recent = previous
                .replaced_images
                .iter()
                .filter(|(at_ms, _)| self.at_ms <= at_ms + REPORT_DELAY_MS);
            self.replaced_images = recent.cloned().collect();
        }
        if let Some(earlier) = earlier_images.first()
            && earlier.end_offset < newest.end_offset
        {
            self.replaced_images.push((self.at_ms, Arc::clone(earlier)));
        }

        // The last sample was in force until now. A controller that ends at once has reported
        // nothing.
        if !self.reaches_controller()
            || previous.is_some_and(|previous| !previous.reaches_controller())
        {
            self.unreachable_at_ms = Some(self.at_ms);
        }

        if self.unreachable_at_ms.is_some_and(|at_ms| self.at_ms <= at_ms + REPORT_DELAY_MS) {
            let serving = running(world).filter(|(_, broker)| broker.serves_clients());
            self.images.extend(serving.map(|(_, broker)| Arc::clone(broker.metadata_image())));
            self.images.extend(earlier_images.iter().take(EARLIER_IMAGES_MAX).cloned());
            self.images.extend(self.replaced_images.iter().map(|(_, image)| Arc::clone(image)));

            self.images.sort_by_key(|image| Reverse(image.end_offset));
            self.images.dedup_by_key(|image| image.end_offset);
        }
    }

    fn read_decided_leaders(&mut self, image: &MetadataImage, progress: &ProgressSinceSample) {
        for (id, decision) in &progress.decisions {
            let is_ahead = image
                .partition(*id)
                .is_some_and(|state| state.leader_epoch < decision.leader_epoch);
            if is_ahead && self.at_ms <= decision.at_ms + UNCOMMITTED_DECISION_MS {
                self.decided_leaders.insert(*id, decision.leader);
            }
        }
    }

    /// Reads the log of each replica in any version of the metadata from its disk, and its state
    /// from its broker if that runs.
    fn read_replicas(&mut self, world: &World) {
        let mut hosts: BTreeMap<PartitionId, BTreeSet<BrokerId>> = BTreeMap::new();
        let mut leaders: BTreeSet<(PartitionId, BrokerId)> = BTreeSet::new();
        for (id, _, state) in self.images.iter().flat_map(|image| image.partitions()) {
            hosts.entry(id).or_default().extend(&state.replicas);
            let decided = self.decided_leaders.get(&id).copied().flatten();
            leaders.extend(state.leader.into_iter().chain(decided).map(|leader| (id, leader)));
        }

        for (id, brokers) in hosts {
            let log_of = |broker: BrokerId| world.nodes.get(&broker)?.disk.partition_log(id);
            let read = |broker: &BrokerId| {
                let own = log_of(*broker);
                let others = brokers
                    .iter()
                    .filter(|other| *other != broker && leaders.contains(&(id, **other)));
                let shared_ends =
                    others.map(|leader| (*leader, shared_end(own, log_of(*leader)))).collect();

                let log_end = own.map_or(0, |log| log.end_offset);
                let replica = ReplicaTruth {
                    state: None,
                    log_end,
                    peak_end: log_end,
                    fetched_at_ms: None,
                    shared_ends,
                };
                (*broker, replica)
            };
            self.replicas.insert(id, brokers.iter().map(read).collect());
        }

        for (id, broker) in running(world) {
            for state in broker.replica_manager().snapshot(&BrokerSnapshotScope::default()) {
                if let Some(replica) =
                    self.replicas.get_mut(&state.partition).and_then(|all| all.get_mut(&id))
                {
                    replica.state = Some(state);
                } else if state.role == ReplicaRole::Leader {
                    self.removed_leaders.insert((state.partition, id));
                }
            }
        }
    }

    /// Adds new records to the last sample that has a partition or a replica which is deleted by
    /// now. A broker with old metadata still appends to it.
    pub(super) fn add_last_records(&self, earlier: &mut [Truth], progress: &ProgressSinceSample) {
        for (id, &end) in &progress.appended_ends {
            let Some(last) = earlier.iter_mut().rfind(|truth| truth.replicas.contains_key(id))
            else {
                continue;
            };

            let remaining = self.replicas.get(id);
            for (broker, replica) in last.replicas.get_mut(id).into_iter().flatten() {
                if remaining.is_none_or(|remaining| !remaining.contains_key(broker)) {
                    replica.peak_end = replica.peak_end.max(end);
                }
            }

            if remaining.is_none()
                && let Some(range) = last.high_watermarks.get_mut(id)
                && let Some(&(_, offset)) = progress.high_watermarks.get(id)
            {
                *range = hull(range, &(offset..=offset));
            }
        }
    }

    /// Notes how each log has changed since the previous sample.
    fn read_log_changes(&mut self, previous: &Truth, progress: &ProgressSinceSample) {
        for (id, replicas) in &mut self.replicas {
            let written_end = previous
                .highest_log_end(*id)
                .max(progress.appended_ends.get(id).copied().unwrap_or(0));
            for (broker, replica) in replicas {
                let node = self.nodes.get(broker);
                let has_ended = previous.node_is(*broker, |before| {
                    before.power != SimProcessState::Off
                        && node.is_none_or(|now| {
                            now.power == SimProcessState::Off
                                || now.incarnation != before.incarnation
                        })
                });

                let before = previous.replicas.get(id).and_then(|all| all.get(broker));
                let truncated_end = progress.truncated_ends.get(&(*id, *broker)).copied();
                let is_deleted = truncated_end.is_none()
                    && before.is_some_and(|before| before.log_end > replica.log_end);
                let dropped_end =
                    if has_ended || is_deleted { Some(written_end) } else { truncated_end };
                replica.peak_end = replica.log_end.max(dropped_end.unwrap_or(0));

                let follows =
                    replica.state.as_ref().is_some_and(|state| state.role == ReplicaRole::Follower);
                let has_fetched =
                    follows && replica.log_end > before.map_or(0, |before| before.log_end);
                replica.fetched_at_ms = if has_fetched {
                    Some(self.at_ms)
                } else {
                    before.and_then(|before| before.fetched_at_ms)
                };
            }
        }
    }

    fn read_high_watermarks(&mut self, previous: Option<&Truth>, progress: &ProgressSinceSample) {
        for id in self.replicas.keys() {
            let acting =
                self.acting_leaders(*id).map(|leader| (leader.leader_epoch, leader.high_watermark));
            let newest = acting
                .chain(progress.high_watermarks.get(id).copied())
                .max()
                .map_or(0, |(_, offset)| offset);
            let earlier = previous
                .and_then(|previous| previous.high_watermark(*id))
                .map_or(0, |range| *range.end());
            // A leader with a slow disk still commits records after it was replaced.
            let earlier = self
                .acting_leaders(*id)
                .map(|leader| leader.high_watermark)
                .fold(earlier, i64::max);

            // After an unclean election, the log can end below the earlier high watermark.
            let leader = self.acting_leaders(*id).max_by_key(|leader| leader.leader_epoch);
            let kept = leader.map_or(earlier, |leader| earlier.min(leader.log_end));
            self.high_watermarks.insert(*id, newest..=newest.max(kept));
        }
    }

    /// Reads the groups from the running coordinators. Any other group stays as it was in the
    /// previous sample.
    fn read_groups(&mut self, world: &World, image: &MetadataImage, previous: Option<&Truth>) {
        for (name, group) in previous.iter().flat_map(|previous| &previous.groups) {
            self.groups
                .insert(Arc::clone(name), GroupTruth { has_coordinator: false, ..group.clone() });
        }

        // Of several former coordinators the last one counts. A client finds the one that the
        // newest metadata within its reach names.
        let mut brokers: Vec<_> = running(world).collect();
        brokers.sort_by_key(|(id, one)| (self.is_observable(*id), one.metadata_image().end_offset));
        for (id, broker) in brokers {
            for group in broker
                .group_coordinators()
                .snapshot(broker.metadata_image(), &broker.config().cluster)
            {
                let is_coordinator = coordinator_of(image, &group.group) == Some(id);

                // Without a successor, a client with old metadata still finds the former one.
                let is_former = !self.is_hosted
                    && coordinator_of(image, &group.group)
                        .is_none_or(|present| !self.is_observable(present));

                // A group can also be created on a coordinator that has been replaced.
                let is_new = self
                    .groups
                    .get(&group.group)
                    .is_none_or(|known| known.is_only_on_former_coordinator);
                if is_coordinator || is_former || is_new {
                    let read = GroupTruth {
                        has_coordinator: is_coordinator && self.is_observable(id),
                        is_only_on_former_coordinator: is_new && !is_coordinator,
                        ..self.read_group(world, image, &group)
                    };
                    self.groups.insert(group.group, read);
                }
            }
        }
    }

    /// Converts a coordinator's snapshot of a group. The caller decides whether that coordinator is
    /// the present one.
    fn read_group(
        &self,
        world: &World,
        image: &MetadataImage,
        group: &GroupSnapshot,
    ) -> GroupTruth {
        let id_of =
            |topic: &str, number: i32| Some(PartitionId::new(*image.topic_ids.get(topic)?, number));
        let is_share_group = group.protocol_type.as_deref() == Some(SHARE_GROUP_TYPE);

        let mut positions = BTreeMap::new();
        if is_share_group {
            positions = self.read_share_positions(world, group);
        } else {
            for (topic, offsets) in &group.offsets {
                for (number, committed) in offsets {
                    if let Some(id) = id_of(topic, *number) {
                        positions.insert(id, committed.offset..=committed.offset);
                    }
                }
            }
        }

        let owned = group.members.iter().flat_map(|member| &member.owns);
        let named = group.members.iter().flat_map(|member| &member.subscribes);
        let names = named.chain(group.offsets.keys()).map(|topic| &**topic);
        let topics = BTreeSet::from_iter(names.chain(owned.clone().map(|(topic, _)| &**topic)));
        let mut subscribed = BTreeSet::new();
        for topic in topics.into_iter().filter_map(|name| image.topic_by_name(name)) {
            subscribed.extend(topic.partitions.keys().map(|at| PartitionId::new(topic.id, *at)));
        }

        GroupTruth {
            has_coordinator: true,
            is_only_on_former_coordinator: false,
            offsets_partition: PartitionName::new(OFFSETS_TOPIC, group.partition),
            members: group.members.len(),
            generation: group.generation,
            is_share_group,
            is_stable: match &group.consumer {
                Some(consumer) => consumer.state == ConsumerGroupState::Stable,
                None => group.state == ClassicGroupState::Stable,
            },
            positions,
            subscribed,
            assigned: owned.filter_map(|(topic, number)| id_of(topic, *number)).collect(),
        }
    }

    /// The position of a share group in each partition: the range of all that leaders and share
    /// coordinators have. A partition that none of them has keeps its last position.
    fn read_share_positions(
        &self,
        world: &World,
        group: &GroupSnapshot,
    ) -> BTreeMap<PartitionId, RangeInclusive<i64>> {
        let mut reported: BTreeMap<PartitionId, RangeInclusive<i64>> = BTreeMap::new();
        let mut add = |id, position: RangeInclusive<i64>| {
            let known = reported.entry(id).or_insert(position.clone());
            *known = hull(known, &position);
        };

        for (_, broker) in running(world) {
            for share in broker.share_partition_snapshots(&group.group) {
                let is_waiting = |state| {
                    matches!(state, ShareRecordState::Available | ShareRecordState::Acquired)
                };
                let is_contiguous = share.ranges.iter().all(|range| is_waiting(range.state));
                let furthest = if is_contiguous { share.start } else { share.end };
                add(share.partition, share.start..=furthest);
            }

            // A leader stores its progress a little later.
            for stored in broker.stored_share_progress() {
                if stored.group == group.group {
                    add(stored.partition, stored.start..=stored.start + stored.finished);
                }
            }
        }

        let known = self.groups.get(&group.group);
        let mut positions = known.map(|known| known.positions.clone()).unwrap_or_default();
        for (id, position) in reported {
            // A share partition that has appeared since the previous sample has passed earlier
            // offsets meanwhile.
            let earliest = if positions.contains_key(&id) { *position.start() } else { 0 };
            positions.insert(id, earliest..=*position.end());
        }
        positions
    }

    /// Reads the ongoing transactions from the coordinators that the metadata names, and dates the
    /// new ones.
    fn read_transactions(
        &mut self,
        world: &World,
        image: &MetadataImage,
        previous: Option<&Truth>,
    ) {
        let Some(previous) = previous else { return };
        self.transactions.clone_from(&previous.transactions);

        for (node, broker) in running(world) {
            for one in broker.transaction_coordinators().snapshot() {
                let state = TransactionCoordinators::partition_of(image, &one.id)
                    .and_then(|id| image.partition(id));
                if state.is_none_or(|state| state.leader != Some(node)) {
                    continue;
                }

                let started_at_ms = one.state.started_at_ms;
                let same = self
                    .transactions
                    .remove(&one.id)
                    .filter(|known| known.started_at_ms == started_at_ms);
                if one.state.status == TransactionStatus::Ongoing {
                    // A new coordinator can find a transaction that its predecessor began a moment
                    // before it ended.
                    let stamped_since_ms = started_at_ms - wall_time(Instant::ZERO).0;
                    let by_wall_clock = u64::try_from(stamped_since_ms).unwrap_or(0);
                    let is_skewed = world.nodes.values().any(|node| node.skew_ms != 0)
                        || by_wall_clock > self.at_ms;
                    let first_ms =
                        if is_skewed { previous.at_ms } else { by_wall_clock.min(previous.at_ms) };
                    let since_ms = same.map_or(first_ms, |known| known.since_ms);

                    self.transactions.insert(
                        one.id,
                        TransactionTruth { since_ms, started_at_ms, stamped_since_ms },
                    );
                }
            }
        }
    }

    /// Reads which partitions refuse writes, and which producers wait.
    fn read_writes(&mut self, world: &World, image: &MetadataImage) {
        let config = &world.nodes.values().next().expect("a cluster has nodes").config.cluster;
        for (id, topic, state) in self.images.iter().flat_map(|image| image.partitions()) {
            if state.isr.len() < state.replicas.len() {
                let min_isr =
                    || state.effective_min_isr(min_insync_replicas(image, config, &topic.name));
                self.min_isr.entry(id.topic).or_insert_with(min_isr);
            }
        }

        for client in
            world.clients.values().filter(|client| !client.is_paused && !client.drops_responses)
        {
            let Some(producer) = client.as_producer() else { continue };
            let waits = producer.config().acks == Acks::All && producer.pending_count() > 0;
            if waits && image.topic_by_name(&producer.config().topic).is_some() {
                self.waiting_producers.insert(client.id().0, producer.acked.len());
            }
        }
    }
}

fn link_ends(one: BrokerId, other: BrokerId) -> [BrokerId; 2] {
    [one.min(other), one.max(other)]
}

fn running(world: &World) -> impl Iterator<Item = (BrokerId, &Broker)> {
    let nodes = world.nodes.iter().filter(|(_, node)| node.power == SimProcessState::On);
    nodes.filter_map(|(id, node)| Some((*id, node.broker.as_ref()?)))
}

/// The newest metadata that any process has applied.
pub(super) fn newest_metadata(world: &World) -> Option<&Arc<MetadataImage>> {
    let of_processes = world.nodes.values().flat_map(|node| {
        node.broker.as_ref().map(Broker::metadata_image).into_iter().chain(&node.last_image)
    });
    of_processes.max_by_key(|image| image.end_offset)
}

fn read_node(world: &World, node: &SimBroker, metadata_end: i64) -> NodeTruth {
    let disk = FaultTarget::Disk(node.config.broker);
    NodeTruth {
        power: node.power,
        incarnation: node.incarnation,
        last_exit: node.last_exit,
        is_dedicated_controller: node.config.is_dedicated_controller,
        serves: node.power == SimProcessState::On
            && node.broker.as_ref().is_some_and(Broker::serves_clients),
        is_stopping: node.broker.as_ref().is_some_and(Broker::is_shutting_down),
        leads_quorum: node.power == SimProcessState::On
            && node.broker.as_ref().is_some_and(|one| one.quorum().is_leader()),
        is_recovering_voter: node.broker.as_ref().is_some_and(|one| one.quorum().is_recovering()),
        has_old_metadata: node.broker.as_ref().is_some_and(|one| {
            one.serves_clients() && one.metadata_image().end_offset < metadata_end
        }),
        has_faulty_disk: node.has_disk_problem(world.now)
            || world.faults.injected().any(|fault| fault.target() == disk),
    }
}

fn read_links(world: &World) -> BTreeMap<[BrokerId; 2], bool> {
    let mut links: BTreeMap<[BrokerId; 2], bool> = BTreeMap::new();
    let mut add =
        |from, to, is_blocked: bool| *links.entry(link_ends(from, to)).or_default() |= is_blocked;

    for ((from, to), link) in world.network.faulty_links() {
        add(from, to, link.is_cut);
    }

    for fault in world.faults.injected() {
        if let FaultTarget::Link((from, to)) = fault.target() {
            add(from, to, world.links.faults((from, to)).is_blocked());
        }
        if let Fault::DropMessages { broker: Some(broker), .. } = fault {
            for other in world.nodes.keys().filter(|other| *other != broker) {
                add(*broker, *other, false);
            }
        }
    }
    links
}

/// The offset up to which a log has the records of the leader's. It is a range if the leader has
/// cleaned the records that would decide it.
pub(super) fn shared_end(
    own: Option<&SimDiskPartitionLog>,
    leader: Option<&SimDiskPartitionLog>,
) -> RangeInclusive<i64> {
    let Some(own) = own else { return 0..=0 };
    let leader_end = leader.map_or(0, |log| log.end_offset);
    let mut end = own.end_offset.min(leader_end);

    for header in own.batches_from(own.start_offset).rev().map(|batch| &batch.header) {
        if header.base_offset >= end {
            continue;
        }

        let other = leader
            .and_then(|log| log.batches_from(header.base_offset).next())
            .map(|batch| &batch.header);
        match other {
            // One leader writes an epoch, so two logs with the same epoch at an offset are equal up
            // to there (KIP-101).
            Some(other) if other.leader_epoch == header.leader_epoch => {
                let is_adjacent = header.last_offset() + 1 >= end;
                return if is_adjacent { end..=end } else { header.last_offset() + 1..=end };
            }
            Some(other) if other.base_offset <= header.base_offset => end = header.base_offset,
            _ => return 0..=end,
        }
    }
    if own.start_offset == 0 { end..=end } else { 0..=end }
}

/// The smallest range that has both.
pub(super) fn hull(one: &RangeInclusive<i64>, other: &RangeInclusive<i64>) -> RangeInclusive<i64> {
    *one.start().min(other.start())..=*one.end().max(other.end())
}
