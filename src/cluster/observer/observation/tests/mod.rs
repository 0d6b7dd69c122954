//! The observer with snapshots and events written by hand.

use super::*;
use crate::observation::inputs::partitions::UNCOMMITTED_MAX_MS;
use crate::observation::partition::PartitionTotalsContribution;
use crate::observation::snapshot_planner::{ATTENTION_MAX, ROUND_ROBIN_PARTITIONS};
use kafkarium_base::config::{ClusterConfig, Timing};
use kafkarium_base::time::Instant;
use kafkarium_client::metadata::TopicPartition;
use kafkarium_command::predicate::{ClusterFacts as _, ClusterMetric, PartitionMetric};
use kafkarium_command::{
    Acks, BrokerSelector, CommandCompletionSource as _, PartitionArg, complete, parse_line,
};
use kafkarium_engine::controller::image::{BrokerImage, MetadataImage, TopicImage};
use kafkarium_engine::controller::record::PartitionState;
use kafkarium_engine::group::classic::ClassicGroupState;
use kafkarium_engine::group::record::CommittedOffset;
use kafkarium_engine::group::snapshot::{GroupMemberSnapshot, GroupSnapshot};
use kafkarium_engine::io_metrics::BrokerIoMetrics;
use kafkarium_engine::log::StoredLog;
use kafkarium_engine::observe::{
    self, BrokerEvent, BrokerSnapshot, CausalEventId, PartitionElectionReason, QuorumNodeStatus,
    QuorumRole as Role, ReplicaRole, ReplicaStateReport, TruncationReason,
};
use kafkarium_protocol::ids::{BrokerId, DirectoryId, LogId, PartitionId, TopicId};
use kafkarium_view::ledger::{AckedRecordLoss, LedgerReport};
use kafkarium_view::{
    BrokerState, ClusterView, CommandEffectSeverity, ExplanationSubject, HostCapabilities,
    LedgerView, PartitionName, PartitionRowOrder, PartitionSeverity, QuorumRoleView,
    TimelineEventKind, TopicSort, TopicsViewRequest, ViewChangeLevel, ViewRequest, ViewTimeMode,
};
use std::collections::BTreeMap;
use uuid::Uuid;

mod causes;
mod churn;
mod folding;
mod groups;
mod recording;
mod stored_names;
mod topics;
mod verdict;

/// A cluster as its host sees it: the source of the observer's data.
struct FakeHost {
    observer: Observer,
    now_ms: u64,
    image: MetadataImage,
    seqs: u64,
    /// Log end offsets by broker and partition. A leader's high watermark is the lowest of its ISR.
    ends: BTreeMap<(BrokerId, PartitionId), i64>,
    stalled: BTreeMap<PartitionId, u64>,
    controller: BrokerId,
    down: Vec<BrokerId>,
}

fn broker_id(id: i32) -> BrokerId {
    BrokerId(id)
}

fn orders(number: i32) -> PartitionId {
    PartitionId::new(TopicId(Uuid::from_u128(100)), number)
}

fn named(name: &str) -> PartitionArg {
    name.parse().expect("a partition")
}

impl FakeHost {
    /// Three running brokers, and `orders` with this many partitions of three replicas, led in
    /// turn.
    fn new(partitions: i32) -> FakeHost {
        let ids = [broker_id(1), broker_id(2), broker_id(3)];
        let cluster = ClusterConfig::for_timing(Timing::Lab, "test", 3);
        let setup = ObservedClusterInfo {
            name: "local".into(),
            bootstrap_servers: "localhost:9092".into(),
            can: HostCapabilities::default(),
            quit_loses: None,
            cluster,
            brokers: ids
                .iter()
                .map(|id| (*id, 9_091 + u16::try_from(id.0).expect("small")))
                .collect(),
        };
        let mut image = MetadataImage { end_offset: 10, epoch: 1, ..MetadataImage::default() };
        for id in ids {
            image.brokers.insert(id, registration(id, false));
            image.voters.insert(id, DirectoryId(Uuid::nil()));
        }
        let mut host = FakeHost {
            observer: Observer::new(setup),
            now_ms: 1_000,
            image,
            seqs: 0,
            ends: BTreeMap::new(),
            stalled: BTreeMap::new(),
            controller: broker_id(1),
            down: Vec::new(),
        };
        host.add_topic("orders", 100, partitions);
        host.advance(0);
        for id in ids {
            host.observer.set_broker_state(id, BrokerState::Starting, None);
            host.observer.set_broker_state(id, BrokerState::Running, None);
        }
        host.report_snapshots();
        host
    }

    fn add_topic(&mut self, name: &str, id: u128, partitions: i32) {
        let topic = TopicId(Uuid::from_u128(id));
        let replicas = |number: i32| {
            (0..3).map(|index| broker_id((number + index) % 3 + 1)).collect::<Vec<_>>()
        };
        let states = (0..partitions).map(|number| {
            (number, Arc::new(PartitionState::new(replicas(number), replicas(number))))
        });
        let image = TopicImage { name: name.into(), id: topic, partitions: states.collect() };
        self.image.topics.insert(topic, Arc::new(image));
        self.image.topic_ids.insert(name.into(), topic);
        self.image.end_offset += 1;
    }

    fn change(&mut self, id: PartitionId, change: impl FnOnce(&mut PartitionState)) {
        let topic = Arc::make_mut(self.image.topics.get_mut(&id.topic).expect("the topic"));
        let state = Arc::make_mut(topic.partitions.get_mut(&id.partition).expect("the partition"));
        change(state);
        state.partition_epoch += 1;
        self.image.end_offset += 1;
    }

    fn fence(&mut self, id: BrokerId, fenced: bool) {
        self.image.brokers.get_mut(&id).expect("registered").fenced = fenced;
        self.image.end_offset += 1;
    }

    /// Lets time pass.
    fn advance(&mut self, ms: u64) {
        self.now_ms += ms;
        self.observer.set_time(ClusterTime {
            at_ms: self.now_ms,
            wall_ms: 0,
            clock: ViewTimeMode::default(),
        });
    }

    /// Every broker that is up reports a snapshot.
    fn report_snapshots(&mut self) {
        for id in [broker_id(1), broker_id(2), broker_id(3)]
            .into_iter()
            .filter(|id| !self.down.contains(id))
        {
            let snapshot = self.snapshot_of(id);
            self.observer.apply_snapshot(&snapshot);
        }
    }

    fn end(&self, broker: BrokerId, partition: PartitionId) -> i64 {
        self.ends.get(&(broker, partition)).copied().unwrap_or(0)
    }

    fn snapshot_of(&self, id: BrokerId) -> BrokerSnapshot {
        let mut replicas = Vec::new();
        for (partition, _, state) in
            self.image.partitions().filter(|(_, _, state)| state.replicas.contains(&id))
        {
            let leads = state.leader == Some(id);
            let committed =
                state.isr.iter().map(|broker| self.end(*broker, partition)).min().unwrap_or(0);
            // A follower that lags knows no high watermark beyond its log end.
            let committed = committed.min(self.end(id, partition));
            replicas.push(ReplicaStateReport {
                partition,
                log: LogId(1),
                role: if leads { ReplicaRole::Leader } else { ReplicaRole::Follower },
                leader_epoch: state.leader_epoch,
                log_start: 0,
                log_end: self.end(id, partition),
                persisted_end: self.end(id, partition),
                high_watermark: committed,
                last_stable_offset: committed,
                blocking_producer_id: None,
                transactional_end: None,
                size_bytes: 100,
                epochs: Vec::new(),
                isr: state.isr.clone(),
                maximal_isr: state.isr.clone(),
                last_caught_up: Vec::new(),
                stalled_since: match self.stalled.get(&partition) {
                    Some(at) if leads => Some(Instant::from_millis(*at)),
                    _ => None,
                },
            });
        }
        let quorum = QuorumNodeStatus {
            role: if self.controller == id { Role::Leader } else { Role::Follower },
            epoch: 1,
            leader: Some(self.controller),
            voted_for: None,
            log_start: 0,
            log_end: 10,
            persisted_end: 10,
            epochs: vec![(1, 0)],
            snapshot_end: None,
            high_watermark: 10,
            voters: vec![broker_id(1), broker_id(2), broker_id(3)],
            votes_granted: Vec::new(),
            votes_refused: Vec::new(),
            failed_elections: 0,
            vote_decisions: Vec::new(),
            requests: Vec::new(),
            timer: None,
            recent_records: Vec::new(),
            followers: Vec::new(),
        };
        BrokerSnapshot {
            broker: id,
            at: Instant::from_millis(self.now_ms),
            broker_epoch: Some(i64::from(id.0)),
            is_fenced: false,
            serves_clients: true,
            is_shutting_down: false,
            quorum,
            sessions: Vec::new(),
            image: Arc::new(self.image.clone()),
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

    fn event(
        &mut self,
        broker: BrokerId,
        cause: Option<CausalEventId>,
        kind: observe::EventKind,
    ) -> CausalEventId {
        self.seqs += 1;
        let id = CausalEventId { broker, seq: self.seqs };
        self.observer.apply_event(&BrokerEvent {
            id,
            cause,
            at: Instant::from_millis(self.now_ms),
            kind,
        });
        id
    }

    /// Kills broker 2. The controller has not noticed yet.
    fn kill_2(&mut self) -> CausalEventId {
        self.advance(100);
        let event = self.observer.set_broker_state(broker_id(2), BrokerState::Killed, None);
        self.down.push(broker_id(2));
        event
    }

    /// The controller fences broker 2 and elects new leaders.
    fn fail_over(&mut self) {
        self.advance(600);
        self.fence(broker_id(2), true);
        let fenced = self.event(
            broker_id(1),
            None,
            observe::EventKind::BrokerFenced {
                broker: broker_id(2),
                reason: observe::FencingReason::SessionExpired,
            },
        );
        let all: Vec<(PartitionId, bool)> = self
            .image
            .partitions()
            .map(|(id, _, state)| (id, state.leader == Some(broker_id(2))))
            .collect();
        // One step of the controller, partition by partition: each event names the previous one as
        // its cause, as brokers do.
        let mut cause = fenced;
        for (id, was_led) in all {
            if was_led {
                let isr = [broker_id(1), broker_id(3)];
                let leader =
                    *isr.iter().max_by_key(|broker| self.end(**broker, id)).expect("two are left");
                self.change(id, |state| {
                    state.leader = Some(leader);
                    state.leader_epoch += 1;
                });
                let leader_epoch = self.image.partition(id).expect("it is there").leader_epoch;
                let leader = Some(leader);
                let reason = PartitionElectionReason::InSync;
                let elected = observe::EventKind::LeaderElected {
                    partition: id,
                    leader,
                    leader_epoch,
                    reason,
                };
                cause = self.event(broker_id(1), Some(cause), elected);
            }
            self.change(id, |state| state.isr.retain(|broker| *broker != broker_id(2)));
            let isr = self.image.partition(id).expect("it is there").isr.clone();
            let changed = observe::EventKind::IsrChanged {
                partition: id,
                isr,
                elr: Vec::new(),
                shrunk: true,
            };
            cause = self.event(broker_id(1), Some(cause), changed);
        }
        self.report_snapshots();
    }

    fn view(&mut self) -> ClusterView {
        self.observer.view(&ViewRequest::default())
    }

    fn predict(&self, line: &str) -> (CommandEffectSeverity, String) {
        let reported =
            self.observer.predict_effect(&parse_line(line).expect("a line of the language"));
        reported.map(|reported| (reported.severity, reported.text)).expect("a prediction")
    }

    fn explain(&mut self, about: ExplanationSubject) -> Vec<String> {
        let request = ViewRequest { explain: Some(about), ..ViewRequest::default() };
        let explanation =
            self.observer.view(&request).explanation.expect("there is an explanation");
        let question = std::iter::once(explanation.question);
        question.chain(explanation.steps.into_iter().map(|step| step.text)).collect()
    }
}

fn registration(id: BrokerId, fenced: bool) -> BrokerImage {
    BrokerImage {
        broker_epoch: i64::from(id.0),
        incarnation: Uuid::nil(),
        directory: DirectoryId(Uuid::nil()),
        host: "localhost".into(),
        port: 9_092,
        rack: None,
        fenced,
        in_controlled_shutdown: false,
        is_controller: true,
    }
}

#[test]
fn a_healthy_cluster_is_shown_as_such() {
    let mut host = FakeHost::new(6);
    for _ in 0..20 {
        host.advance(100);
        for id in 1..=3 {
            for number in 0..6 {
                *host.ends.entry((broker_id(id), orders(number))).or_default() += 10;
            }
        }
        host.report_snapshots();
    }
    let view = host.view();
    assert_eq!((view.totals.partitions, view.totals.all_in_sync), (6, 6));
    assert_eq!(view.totals.records_in_per_s.rounded(), 600);
    assert_eq!(
        (view.totals.bytes_in_per_s, view.totals.bytes_out_per_s),
        (Some(30_000), Some(60_000))
    );
    assert!(
        view.brokers.iter().all(|card| card.state == BrokerState::Running && card.leaders == 2)
    );
    assert_eq!(view.brokers[0].quorum, QuorumRoleView::Controller);
    assert_eq!(view.health.no_controller_since_ms, None);
    let row = &view.rows.rows[0];
    assert_eq!(
        (row.name.to_string(), row.high_watermark, row.records_per_s.map(|rate| rate.rounded())),
        ("orders-0".into(), Some(200), Some(100))
    );
    assert_eq!((row.leader, row.isr.len(), row.min_isr), (Some(broker_id(1)), 3, 2));
}

#[test]
fn a_silent_broker_is_fenced_at_the_session_end_that_the_controller_reports() {
    let mut host = FakeHost::new(6);
    host.kill_2();
    let ends_at = Instant::from_millis(host.now_ms + 250);
    let reported = BrokerSnapshot {
        sessions: vec![(broker_id(2), ends_at)],
        ..host.snapshot_of(broker_id(1))
    };
    host.observer.apply_snapshot(&reported);
    let now_ms = host.now_ms;
    let view = host.view();
    let card = &view.brokers[1];
    assert_eq!(
        (card.fenced_at_ms, card.last_heartbeat_ms),
        (Some(now_ms + 250), Some(now_ms - 350))
    );
}

#[test]
fn between_a_death_and_the_fence_its_partitions_have_no_leader_and_then_they_do() {
    let mut host = FakeHost::new(6);
    host.kill_2();
    let view = host.view();
    assert_eq!((view.totals.no_leader, view.totals.missing_copy), (2, 0));
    let death = view.health.last_outage.expect("2 died");
    assert_eq!(
        (death.broker, death.elected, death.fence_at_ms),
        (broker_id(2), 0, Some(host.now_ms + 600))
    );
    assert!(
        view.rows.rows[..2]
            .iter()
            .all(|row| row.severity == PartitionSeverity::NoLeader && row.reason == "2 is down")
    );
    assert_eq!(view.brokers[1].leaders, 0);

    host.fail_over();
    let view = host.view();
    assert_eq!((view.totals.no_leader, view.totals.missing_copy), (0, 6));
    let death = view.health.last_outage.expect("2 is still dead");
    assert_eq!((death.elected, death.took_ms, death.fence_at_ms), (2, 600, None));
    let texts: Vec<String> = view.timeline.events.iter().map(|event| event.text.clone()).collect();
    for expected in [
        "kill −9 broker 2",
        "fenced 2",
        "2 partitions have new leaders",
        "ISR of 6 partitions shrank",
    ] {
        assert!(texts.iter().any(|text| text == expected), "{expected} is not among {texts:?}");
    }
    let row = &view.rows.rows[0];
    let dead = row
        .replicas
        .iter()
        .find(|replica| replica.broker == broker_id(2))
        .expect("it is still assigned");
    assert_eq!((dead.role, dead.in_isr), (kafkarium_view::ReplicaSyncStatus::Dead, false));
}

#[test]
fn a_death_is_the_cause_of_the_new_leaders() {
    let mut host = FakeHost::new(6);
    host.kill_2();
    host.fail_over();
    let explanation = host.explain(ExplanationSubject::Partition(PartitionName::new("orders", 1)));
    assert_eq!(explanation[0], "Why is 2 not in sync in orders-1?");
    assert_eq!(explanation[1], "Broker 2 was killed (kill −9).");
    assert!(
        explanation[2].contains("no heartbeat from broker 2 in time (0.6 s here, 9 s in Kafka)"),
        "{explanation:?}"
    );
    assert_eq!(explanation.len(), 6);
    assert_eq!(explanation[4], "orders-1 accepted no writes with acks=all for 600 ms.");
    assert_eq!(
        explanation[5],
        "2 joins the ISR when it is started and has fetched what it missed."
    );
    assert_eq!(host.explain(ExplanationSubject::Headline)[0], "Why is broker 2 down?");
}

#[test]
fn before_the_fencing_the_next_step_is_marked_as_expected() {
    let mut host = FakeHost::new(6);
    host.kill_2();
    let explanation = host.explain(ExplanationSubject::Partition(PartitionName::new("orders", 1)));
    assert_eq!(explanation[0], "Why does orders-1 have no leader?");
    assert!(
        explanation[2].contains("fences 2 (broker.session.timeout.ms: 0.6 s here, 9 s in Kafka)"),
        "{explanation:?}"
    );
}

#[test]
fn a_broker_that_comes_back_catches_up_until_it_is_in_sync() {
    let mut host = FakeHost::new(6);
    host.kill_2();
    host.fail_over();
    for number in 0..6 {
        host.ends.insert((broker_id(1), orders(number)), 50);
        host.ends.insert((broker_id(3), orders(number)), 50);
    }
    host.advance(1_000);
    host.observer.set_broker_state(broker_id(2), BrokerState::Starting, None);
    assert_eq!(host.view().brokers[1].state, BrokerState::Starting);
    host.advance(100);
    host.down.clear();
    host.observer.set_broker_state(broker_id(2), BrokerState::Running, None);
    host.fence(broker_id(2), false);
    host.event(broker_id(1), None, observe::EventKind::BrokerUnfenced { broker: broker_id(2) });
    let cut = observe::EventKind::Truncated {
        partition: orders(1),
        from: 14,
        to: 0,
        reason: TruncationReason::DivergingEpoch,
    };
    host.event(broker_id(2), None, cut);
    host.report_snapshots();
    host.advance(100);
    host.report_snapshots();
    let view = host.view();
    let catching_up = view.health.catching_up.first().expect("2 is behind");
    assert_eq!(
        (catching_up.broker, catching_up.replicas, catching_up.records, catching_up.truncated),
        (broker_id(2), 6, 300, 14)
    );
    assert!(view.health.last_outage.as_ref().is_some_and(|death| death.back_at_ms.is_some()));
    let bar = |view: &ClusterView| {
        let row = view
            .rows
            .rows
            .iter()
            .find(|row| row.name.partition == 1)
            .expect("it is in view")
            .clone();
        row.replicas
            .into_iter()
            .find(|replica| replica.broker == broker_id(2))
            .expect("it is assigned")
    };
    // Only a log that grows proves that it reaches its leader.
    assert_eq!(
        (bar(&view).role, bar(&view).behind),
        (kafkarium_view::ReplicaSyncStatus::OutOfSync, 50)
    );
    host.ends.insert((broker_id(2), orders(1)), 20);
    host.advance(100);
    host.report_snapshots();
    let view = host.view();
    assert_eq!(
        (bar(&view).role, bar(&view).behind),
        (kafkarium_view::ReplicaSyncStatus::CatchingUp, 30)
    );

    for number in 0..6 {
        host.ends.insert((broker_id(2), orders(number)), 50);
        host.change(orders(number), |state| state.isr.push(broker_id(2)));
    }
    host.advance(100);
    host.report_snapshots();
    host.report_snapshots();
    let view = host.view();
    assert!(view.health.catching_up.is_empty());
    assert_eq!(
        (view.totals.all_in_sync, bar(&view).role),
        (6, kafkarium_view::ReplicaSyncStatus::InSync)
    );
    let died = view
        .timeline
        .events
        .iter()
        .find(|event| event.text == "kill −9 broker 2")
        .expect("it is kept");
    assert!(!died.ongoing && died.until_ms.is_some());
}

#[test]
fn the_last_complete_copy_is_marked_and_waited_for() {
    let mut host = FakeHost::new(3);
    host.change(orders(1), |state| state.isr = vec![broker_id(2)]);
    host.report_snapshots();
    host.kill_2();
    host.advance(600);
    host.fence(broker_id(2), true);
    host.change(orders(1), |state| {
        state.leader = None;
        state.isr = Vec::new();
        state.elr = vec![broker_id(2)];
        state.leader_epoch += 1;
    });
    let lost = observe::EventKind::LeaderElected {
        partition: orders(1),
        leader: None,
        leader_epoch: 1,
        reason: PartitionElectionReason::NoneEligible,
    };
    host.event(broker_id(1), None, lost);
    host.report_snapshots();
    let view = host.view();
    let row = &view.rows.rows[0];
    assert_eq!(
        (row.name.partition, row.severity, row.reason.as_str()),
        (1, PartitionSeverity::NoLeader, "waits for 2")
    );
    let last =
        row.replicas.iter().find(|replica| replica.broker == broker_id(2)).expect("it is assigned");
    assert_eq!(last.role, kafkarium_view::ReplicaSyncStatus::LastComplete);
    let worst = &view.health.worst[0];
    assert_eq!(
        (worst.severity, worst.waits_for),
        (PartitionSeverity::NoLeader, Some(broker_id(2)))
    );
    assert!(host.explain(ExplanationSubject::Headline).last().is_some_and(|text| !text.is_empty()));
}

#[test]
fn records_that_an_old_leader_alone_has_are_to_be_cut() {
    let mut host = FakeHost::new(3);
    for id in 1..=3 {
        host.ends.insert((broker_id(id), orders(1)), 100);
    }
    host.ends.insert((broker_id(2), orders(1)), 114);
    host.advance(100);
    host.report_snapshots();
    host.kill_2();
    host.fail_over();
    let leader =
        host.image.partition(orders(1)).and_then(|state| state.leader).expect("it has one");
    let began = observe::EventKind::BecameLeader {
        partition: orders(1),
        leader_epoch: 1,
        log_end: 100,
        high_watermark: 100,
    };
    host.event(leader, None, began);
    host.ends.extend([((broker_id(1), orders(1)), 130), ((broker_id(3), orders(1)), 130)]);
    host.advance(100);
    host.report_snapshots();
    let view = host.view();
    let row = view.rows.rows.iter().find(|row| row.name.partition == 1).expect("it is in view");
    let dead =
        row.replicas.iter().find(|replica| replica.broker == broker_id(2)).expect("it is assigned");
    assert_eq!((dead.to_truncate, dead.behind, dead.log_end), (14, 30, Some(114)));
}

#[test]
fn a_power_loss_shows_what_is_left_in_the_store() {
    let mut host = FakeHost::new(3);
    host.ends.insert((broker_id(2), orders(0)), 80);
    host.advance(100);
    host.report_snapshots();
    host.observer.set_broker_state(broker_id(2), BrokerState::PowerLost, None);
    let left = StoredLog {
        log: LogId(1),
        partition: orders(0),
        start_offset: 3,
        end_offset: 60,
        epochs: vec![(0, 3)],
    };
    host.observer.apply_stored_logs(broker_id(2), &[left]);
    let view = host.view();
    let row = view.rows.rows.iter().find(|row| row.name.partition == 0).expect("it is in view");
    let dead =
        row.replicas.iter().find(|replica| replica.broker == broker_id(2)).expect("it is assigned");
    assert_eq!((dead.log_start, dead.log_end), (3, Some(60)));
    assert_eq!(view.brokers[1].cause, "power loss");
    // An earlier snapshot of it is still in flight, and does not count.
    let late = host.snapshot_of(broker_id(2));
    host.observer.apply_snapshot(&late);
    assert_eq!(host.view().brokers[1].state, BrokerState::PowerLost);
}

#[test]
fn an_unreported_replica_of_a_dead_broker_is_read_from_its_store() {
    let mut host = FakeHost::new(3);
    host.down.push(broker_id(2));
    host.report_snapshots();
    host.observer.set_broker_state(broker_id(2), BrokerState::Killed, None);
    let left = StoredLog {
        log: LogId(1),
        partition: orders(0),
        start_offset: 0,
        end_offset: 1,
        epochs: vec![(0, 0)],
    };
    host.observer.apply_stored_logs(broker_id(2), &[left]);
    let view = host.view();
    let row = view.rows.rows.iter().find(|row| row.name.partition == 0).expect("it is in view");
    let dead =
        row.replicas.iter().find(|replica| replica.broker == broker_id(2)).expect("it is assigned");
    assert_eq!(dead.log_end, Some(1));
}

#[test]
fn the_time_without_a_controller_is_shown() {
    let mut host = FakeHost::new(3);
    host.advance(500);
    host.observer.set_broker_state(broker_id(1), BrokerState::Killed, None);
    host.down.push(broker_id(1));
    let since = host.now_ms;
    host.controller = broker_id(9);
    host.advance(400);
    host.report_snapshots();
    let view = host.view();
    assert_eq!(view.health.no_controller_since_ms, Some(since));
    assert_eq!(
        view.health.last_outage.and_then(|death| death.fence_at_ms),
        None,
        "there is no controller to fence it"
    );
    assert_eq!(host.explain(ExplanationSubject::Headline)[1], "Broker 1 was killed (kill −9).");
    host.controller = broker_id(3);
    host.advance(100);
    host.report_snapshots();
    let view = host.view();
    assert_eq!(
        (view.health.no_controller_since_ms, view.brokers[2].quorum),
        (None, QuorumRoleView::Controller)
    );
}

#[test]
fn predicates_use_only_known_values() {
    let mut host = FakeHost::new(3);
    host.kill_2();
    let observer = &host.observer;
    assert_eq!(observer.leader(&named("orders-1")), Some(None), "its leader is dead");
    assert_eq!(observer.leader(&named("orders-0")), Some(Some(broker_id(1))));
    assert_eq!(observer.leader(&named("nothing-0")), None);
    assert_eq!(
        observer.partition_facts(&named("orders-0")).map(|facts| facts.isr.to_vec()),
        Some(vec![broker_id(1), broker_id(2), broker_id(3)])
    );
    assert_eq!(
        observer.partition_metric(PartitionMetric::LeaderEpoch, &named("orders-0"), None),
        Some(0)
    );
    assert_eq!(
        [PartitionMetric::LogEndOffset, PartitionMetric::HighWatermark]
            .map(|metric| observer.partition_metric(metric, &named("orders-1"), None)),
        [Some(0), None],
        "a host knows the log of a dead leader, as the simulator does, but not what it has committed"
    );
    assert_eq!(
        (
            ClusterMetric::Alive.read(observer).least(),
            ClusterMetric::Leaderless.read(observer).least()
        ),
        (Some(2), Some(1))
    );
    assert_eq!(ClusterMetric::Lost.read(observer).least(), None, "there is no ledger");
    assert_eq!(observer.resolve_brokers(&BrokerSelector::Killed), Ok(vec![broker_id(2)]));
    assert_eq!(observer.resolve_brokers(&BrokerSelector::Controller), Ok(vec![broker_id(1)]));
    assert_eq!(
        observer.resolve_brokers(&BrokerSelector::LeaderOf(named("orders-0"))),
        Ok(vec![broker_id(1)])
    );
    assert!(
        observer
            .resolve_brokers(&BrokerSelector::LeaderOf(named("orders-1")))
            .is_err_and(|reason| reason.contains("no leader"))
    );
    assert!(observer.resolve_brokers(&BrokerSelector::Ids(vec![broker_id(7)])).is_err());
}

#[test]
fn effects_are_predicted_before_a_command_runs() {
    let mut host = FakeHost::new(6);
    assert_eq!(
        host.predict("kill 3"),
        (CommandEffectSeverity::Notice, "2 partitions get new leaders.".into())
    );
    assert!(host.predict("kill 1").1.contains("The controller moves."));
    let (severity, text) = host.predict("kill 1 2");
    assert_eq!(severity, CommandEffectSeverity::Severe);
    assert!(text.starts_with("Leaves 1 of 3 voters: no controller."), "{text}");
    assert_eq!(host.predict("start 1").0, CommandEffectSeverity::Refused);
    assert_eq!(
        host.predict("kill 7"),
        (CommandEffectSeverity::Refused, "There is no broker 7.".into())
    );
    assert_eq!(
        host.predict("topic create orders"),
        (CommandEffectSeverity::Refused, "There is a topic orders already.".into())
    );
    assert!(host.predict("topic delete orders").1.starts_with("This removes 6 partitions and "));
    assert_eq!(host.predict("topic create x --replicas 4").0, CommandEffectSeverity::Refused);
    assert!(host.predict("link cut 1 2").1.starts_with("The controller fences broker 2."));
    assert!(host.observer.predict_effect(&parse_line("pause").expect("a line")).is_none());
    host.kill_2();
    host.fail_over();
    assert_eq!(
        host.predict("kill 2"),
        (CommandEffectSeverity::Refused, "Broker 2 is dead already.".into())
    );
    let (severity, text) = host.predict("kill 3");
    assert_eq!(severity, CommandEffectSeverity::Severe);
    assert!(
        text.starts_with("Leaves 1 of 3 voters: no controller.") && !text.contains("new leader"),
        "{text}"
    );
    assert_eq!(
        host.predict("heal"),
        (CommandEffectSeverity::Harmless, "There is nothing to heal.".into())
    );
}

#[test]
fn completions_show_the_state_of_each_name() {
    let mut host = FakeHost::new(3);
    host.add_topic("payments", 200, 2);
    host.report_snapshots();
    host.kill_2();
    let notes: Vec<String> =
        host.observer.broker_candidates().into_iter().map(|value| value.note).collect();
    assert_eq!(notes, ["controller, leads 2", "killed", "leads 1"]);
    let texts = |values: Vec<kafkarium_command::CompletionCandidate>| {
        values.into_iter().map(|value| value.text).collect::<Vec<_>>()
    };
    assert_eq!(
        texts(kafkarium_command::CommandCompletionSource::topic_candidates(&host.observer, "pa")),
        ["payments"]
    );
    assert_eq!(
        texts(host.observer.partition_candidates("payments-")),
        ["payments-0", "payments-1"]
    );
    assert!(
        texts(host.observer.setting_candidates("min.insync"))
            .contains(&"min.insync.replicas".to_owned())
    );
    let found = host.observer.topic_summaries("ent", 10);
    assert_eq!((found.len(), found[0].partitions, found[0].replicas), (1, 2, 3));
}

#[test]
fn a_lost_record_is_shown_with_its_rule_and_a_gap_makes_counts_unknown() {
    let mut host = FakeHost::new(3);
    host.ends.insert((broker_id(1), orders(0)), 5);
    let counts = LedgerView { acked: 9, readable: 7, lost: 2, ..LedgerView::default() };
    let partition = TopicPartition::new("orders", 0);
    let loss = AckedRecordLoss {
        leader_epoch: None,
        count: 2,
        partition,
        first_offset: 3,
        last_offset: 4,
        acks: Acks::Leader,
    };
    host.observer.set_ledger_report(Some(LedgerReport {
        counts,
        lost: Some(loss),
        ..LedgerReport::default()
    }));
    let view = host.view();
    let lost = view.health.lost.expect("two are lost");
    assert_eq!(
        (lost.count.current(), lost.rule.as_str(), lost.last_offset),
        (Some(2), "acks=1 and the leader was replaced", 4)
    );
    assert!(view.timeline.events.iter().any(|event| event.kind == TimelineEventKind::RecordsLost));
    assert_eq!(ClusterMetric::Lost.read(&host.observer).least(), Some(2));
    host.observer.record_event_gap();
    host.advance(1_000);
    host.observer.record_event_gap();
    assert_eq!(
        host.view().ledger.and_then(|ledger| ledger.unknown_since_ms),
        Some(host.now_ms - 1_000)
    );
    assert_eq!(ClusterMetric::Lost.read(&host.observer).least(), None);
}

#[test]
fn rows_can_be_filtered_sorted_and_selected() {
    let mut host = FakeHost::new(6);
    host.add_topic("Payments", 200, 4);
    host.ends.insert((broker_id(1), orders(3)), 30);
    host.change(orders(5), |state| state.isr.retain(|broker| *broker != broker_id(1)));
    host.advance(100);
    host.report_snapshots();
    let names = |view: &ClusterView| {
        view.rows.rows.iter().map(|row| row.name.to_string()).collect::<Vec<_>>()
    };
    let request = ViewRequest { filter: "PAY".into(), ..ViewRequest::default() };
    let view = host.observer.view(&request);
    assert_eq!(
        (view.rows.total, view.totals.partitions, names(&view)[0].as_str()),
        (4, 10, "Payments-0")
    );
    let request =
        ViewRequest { filter: "!pay".into(), first_row: 4, row_count: 1, ..ViewRequest::default() };
    let view = host.observer.view(&request);
    assert_eq!(
        (view.rows.total, names(&view)),
        (6, vec!["orders-3".to_owned()]),
        "orders-5 comes first"
    );
    let selected = Some(PartitionName::new("orders", 3));
    let request = ViewRequest {
        sort: PartitionRowOrder::RecordsBehind,
        row_count: 2,
        selected,
        ..ViewRequest::default()
    };
    let view = host.observer.view(&request);
    assert_eq!(
        (names(&view), view.rows.selected_index),
        (vec!["orders-5".to_owned(), "orders-3".to_owned()], Some(1))
    );
    let topic = host.image.topic_ids.remove("orders").expect("it is there");
    host.image.topics.remove(&topic);
    host.image.end_offset += 1;
    host.report_snapshots();
    assert_eq!(host.view().rows.total, 4);
}

#[test]
fn a_change_is_of_state_or_progress_or_nothing() {
    let mut host = FakeHost::new(3);
    host.view();
    assert_eq!(host.observer.change_since_last_view(), ViewChangeLevel::Nothing);
    host.advance(100);
    host.report_snapshots();
    assert_eq!(host.observer.change_since_last_view(), ViewChangeLevel::Progress);
    host.kill_2();
    assert_eq!(host.observer.change_since_last_view(), ViewChangeLevel::State);
}

/// With 10,000 partitions a view touches only the rows in its window, also during a failover.
#[test]
#[ignore = "slow"]
fn a_view_touches_only_the_rows_in_its_window() {
    let mut host = FakeHost::new(10_000);
    let request = ViewRequest { first_row: 4_000, row_count: 40, ..ViewRequest::default() };
    host.observer.view(&request);
    host.kill_2();
    host.fail_over();
    let before = host.observer.partitions.rows_touched;
    for first_row in [0, 17, 9_980, 20_000] {
        let view = host.observer.view(&ViewRequest { first_row, ..request.clone() });
        assert_eq!((view.rows.total, view.totals.all_in_sync), (10_000, 0));
        assert!(view.rows.rows.len() <= 40 && view.timeline.events.len() < 20);
    }
    assert!(host.observer.partitions.rows_touched - before <= 4 * 40);
    assert_eq!(host.view().health.last_outage.map(|death| death.elected), Some(3_333));
    let scope =
        host.observer.next_snapshot_scope(broker_id(1)).partitions.expect("not everything at once");
    assert!(
        scope.len() <= ROUND_ROBIN_PARTITIONS + ATTENTION_MAX + 64
            && scope.len() >= ROUND_ROBIN_PARTITIONS
    );
    let after =
        host.observer.next_snapshot_scope(broker_id(1)).partitions.expect("not everything at once");
    assert_ne!(scope, after, "the others get their turn");
}

/// A controller that does not know yet that it was replaced continues to elect leaders. They are
/// never committed, and their epochs may be used again.
#[test]
fn elections_that_are_never_committed_are_forgotten() {
    let mut host = FakeHost::new(3);
    let committed = host.view().rows.rows;
    let reason = PartitionElectionReason::InSync;
    for number in 0..3 {
        let reported = observe::EventKind::LeaderElected {
            partition: orders(number),
            leader: None,
            leader_epoch: 7,
            reason,
        };
        host.event(broker_id(2), None, reported);
    }
    host.report_snapshots();
    assert_eq!(host.view().totals.no_leader, 3, "a reported election is shown at once");
    host.advance(UNCOMMITTED_MAX_MS);
    host.report_snapshots();
    let view = host.view();
    assert_eq!((view.totals.no_leader, view.totals.all_in_sync), (0, 3));
    let leaders = |rows: &[kafkarium_view::PartitionRow]| {
        rows.iter().map(|row| (row.name.clone(), row.leader, row.leader_epoch)).collect::<Vec<_>>()
    };
    assert_eq!(leaders(&view.rows.rows), leaders(&committed));
    // The next committed election has a lower epoch than the reported one, and counts.
    host.change(orders(0), |state| (state.leader, state.leader_epoch) = (Some(broker_id(2)), 1));
    host.report_snapshots();
    let row =
        host.view().rows.rows.into_iter().find(|row| row.name == PartitionName::new("orders", 0));
    assert_eq!(row.map(|row| (row.leader, row.leader_epoch)), Some((Some(broker_id(2)), 1)));
}
