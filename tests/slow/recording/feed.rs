//! A cluster that writes to all its partitions, as its host reports it to an observer: fake
//! snapshots, at any speed.

use kafkarium_base::config::{ClusterConfig, Timing};
use kafkarium_base::time::Instant;
use kafkarium_engine::controller::image::{BrokerImage, MetadataImage, TopicImage};
use kafkarium_engine::controller::record::PartitionState;
use kafkarium_engine::io_metrics::BrokerIoMetrics;
use kafkarium_engine::observe::{
    BrokerSnapshot, QuorumNodeStatus, QuorumRole, ReplicaRole, ReplicaStateReport,
};
use kafkarium_observer::observation::{ClusterTime, ObservedClusterInfo, Observer};
use kafkarium_protocol::ids::{BrokerId, DirectoryId, LogId, PartitionId, TopicId};
use kafkarium_view::{BrokerState, HostCapabilities, ViewTimeMode};
use std::collections::BTreeSet;
use std::sync::Arc;
use uuid::Uuid;

/// Partitions of one topic.
const PARTITIONS_PER_TOPIC: usize = 20;

/// A fake cluster that feeds generated broker snapshots to an observer.
pub(crate) struct SnapshotFeed {
    pub observer: Observer,
    pub now_ms: u64,
    brokers: Vec<BrokerId>,
    image: Arc<MetadataImage>,
    /// So many partitions are written to.
    busy: usize,
}

impl SnapshotFeed {
    /// A cluster with these brokers and partitions, with three replicas each.
    pub(crate) fn new(brokers: i32, partitions: usize, busy: usize) -> SnapshotFeed {
        let brokers: Vec<BrokerId> = (1..=brokers).map(BrokerId).collect();
        let setup = ObservedClusterInfo {
            name: "local".into(),
            bootstrap_servers: "localhost:9092".into(),
            can: HostCapabilities { recall: true, ..HostCapabilities::default() },
            quit_loses: None,
            cluster: ClusterConfig::for_timing(Timing::Lab, "test", brokers.len()),
            brokers: brokers.iter().map(|id| (*id, 9_092)).collect(),
        };
        let mut image = MetadataImage { end_offset: 10, epoch: 1, ..MetadataImage::default() };
        for id in &brokers {
            image.brokers.insert(*id, registration(*id));
            image.voters.insert(*id, DirectoryId(Uuid::nil()));
        }
        for first in (0..partitions).step_by(PARTITIONS_PER_TOPIC) {
            let name = format!("topic-{first}");
            let id = TopicId(Uuid::from_u128(1 + first as u128));
            let count = PARTITIONS_PER_TOPIC.min(partitions - first);
            let replicas = |number: usize| {
                (0..3).map(|index| brokers[(number + index) % brokers.len()]).collect()
            };
            let state = |number: usize| PartitionState::new(replicas(number), replicas(number));
            let partitions = (0..count)
                .map(|number| (i32::try_from(number).expect("few"), Arc::new(state(number))))
                .collect();
            image.topic_ids.insert(name.clone(), id);
            image.topics.insert(id, Arc::new(TopicImage { name, id, partitions }));
        }
        let mut feed = SnapshotFeed {
            observer: Observer::new(setup),
            now_ms: 1_000,
            brokers,
            image: Arc::new(image),
            busy,
        };
        feed.set_observer_time();
        for id in feed.brokers.clone() {
            feed.observer.set_broker_state(id, BrokerState::Running, None);
        }
        feed.advance(0);
        feed
    }

    fn set_observer_time(&mut self) {
        let at_ms = self.now_ms;
        let wall_ms = i64::try_from(self.now_ms).expect("a few hours");
        self.observer.set_time(ClusterTime { at_ms, wall_ms, clock: ViewTimeMode::default() });
    }

    /// Advances the time, with reports from all.
    pub(crate) fn advance(&mut self, ms: u64) {
        self.now_ms += ms;
        self.set_observer_time();
        for id in self.brokers.clone() {
            let scope = self.observer.next_snapshot_scope(id).partitions;
            let snapshot =
                self.snapshot(id, scope.map(|partitions| partitions.into_iter().collect()));
            self.observer.apply_snapshot(&snapshot);
        }
    }

    fn snapshot(&self, id: BrokerId, scope: Option<BTreeSet<PartitionId>>) -> BrokerSnapshot {
        let now = i64::try_from(self.now_ms).expect("a few hours");
        let mut replicas = Vec::new();
        for (number, (partition, _, state)) in self.image.partitions().enumerate() {
            let is_wanted = scope.as_ref().is_none_or(|partitions| partitions.contains(&partition));
            if !is_wanted || !state.replicas.contains(&id) {
                continue;
            }
            let leads = state.leader == Some(id);
            let end = if number < self.busy { now * (1 + number as i64 % 7) } else { 0 };
            replicas.push(ReplicaStateReport {
                partition,
                log: LogId(1),
                role: if leads { ReplicaRole::Leader } else { ReplicaRole::Follower },
                leader_epoch: state.leader_epoch,
                log_start: 0,
                log_end: end,
                persisted_end: end,
                high_watermark: (end - 3).max(0),
                last_stable_offset: end,
                blocking_producer_id: None,
                transactional_end: None,
                size_bytes: end.unsigned_abs() * 100,
                epochs: Vec::new(),
                isr: state.isr.clone(),
                maximal_isr: state.isr.clone(),
                stalled_since: None,
                last_caught_up: Vec::new(),
            });
        }
        BrokerSnapshot {
            broker: id,
            at: Instant::from_millis(self.now_ms),
            broker_epoch: Some(i64::from(id.0)),
            is_fenced: false,
            serves_clients: true,
            is_shutting_down: false,
            quorum: self.quorum(id, now),
            sessions: Vec::new(),
            image: Arc::clone(&self.image),
            bytes_in: self.now_ms * 10,
            records_in: self.now_ms,
            bytes_out: self.now_ms * 20,
            replicas,
            log_detail: None,
            transactions: Vec::new(),
            groups: Vec::new(),
            shares: Vec::new(),
            stored_shares: Vec::new(),
            requested_groups: None,
            parked_requests: 0,
            io: BrokerIoMetrics::default(),
            next_wake: None,
        }
    }

    fn quorum(&self, id: BrokerId, now: i64) -> QuorumNodeStatus {
        QuorumNodeStatus {
            role: if id.0 == 1 { QuorumRole::Leader } else { QuorumRole::Follower },
            epoch: 1,
            leader: Some(BrokerId(1)),
            voted_for: None,
            log_start: 0,
            log_end: now / 500,
            persisted_end: now / 500,
            epochs: vec![(1, 0)],
            snapshot_end: None,
            high_watermark: now / 500,
            voters: self.brokers.clone(),
            votes_granted: Vec::new(),
            votes_refused: Vec::new(),
            failed_elections: 0,
            vote_decisions: Vec::new(),
            requests: Vec::new(),
            timer: None,
            recent_records: Vec::new(),
            followers: Vec::new(),
        }
    }
}

fn registration(id: BrokerId) -> BrokerImage {
    BrokerImage {
        broker_epoch: i64::from(id.0),
        incarnation: Uuid::nil(),
        directory: DirectoryId(Uuid::nil()),
        host: "localhost".into(),
        port: 9_092,
        rack: None,
        fenced: false,
        in_controlled_shutdown: false,
        is_controller: true,
    }
}
