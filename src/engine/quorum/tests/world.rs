//! A simulation of a few quorum members: stores in memory, and a queue of messages and writes with
//! random delays, losses, cut links, and crashes with and without loss of unsynced data. The seed
//! determines everything.
//!
//! After every step it checks ElectionSafety, LeaderCompleteness, identical committed records, that
//! the high watermark only rises and is within the log, and that a majority has synced what a
//! leader commits; from time to time also LogMatching.

use crate::controller::image::{MetadataDelta, MetadataImage};
use crate::controller::record::{ConfigResource, MetadataRecord};
use crate::data_loss::StoreDataLoss;
use crate::io::{Ctx, Effect, Input, LogReader};
use crate::observe::QuorumRole;
use crate::quorum::{CommittedMetadata, Quorum, QuorumRequest};
use crate::rpc::RpcTracker;
use crate::test_cluster::{BrokerNode, Fixture, Latency, TestCluster, rpc_results};
use kafkarium_base::config::{ClusterConfig, Timing};
use kafkarium_base::prng::Prng;
use kafkarium_base::time::Wake;
use kafkarium_protocol::ids::{BrokerId, LogId};
use kafkarium_protocol::peer::{PeerMessage, PeerMessageBody, PeerRequest};
use std::collections::BTreeMap;

/// A running broker.
pub(super) struct QuorumProcess {
    pub(super) quorum: Quorum,
    pub(super) rpc: RpcTracker,
    pub(super) image: MetadataImage,
    high_watermark: i64,
}

/// Runs the quorum alone, and records what the checks need.
#[derive(Default)]
pub(super) struct QuorumFixture {
    /// The most of the log in one response, in bytes.
    pub(super) fetch_max_bytes: usize,
    leaders: BTreeMap<i32, BrokerId>,
    /// What some broker knows to be committed: the epoch and the record at each offset.
    pub(super) committed: BTreeMap<i64, (i32, MetadataRecord)>,
    /// In which epoch that was known first, by offset.
    committed_in: BTreeMap<i64, i32>,
    writes: u64,
}

pub(super) type World = TestCluster<QuorumFixture>;

pub(super) fn id(n: i32) -> BrokerId {
    BrokerId(n)
}

impl Fixture for QuorumFixture {
    type QuorumProcess = QuorumProcess;

    fn start(world: &mut World, id: BrokerId) {
        let config = world.broker_config(id);
        let now = world.now;
        let harness = &mut world.node(id).harness;
        let losses = StoreDataLoss::read(&harness.store);
        let mut quorum = Quorum::recover(&config, &harness.store, &losses, now, &mut harness.rng)
            .expect("readable");
        quorum.settings.fetch_max_bytes = world.fixture.fetch_max_bytes;
        let high_watermark = quorum.high_watermark();
        let process = QuorumProcess {
            quorum,
            rpc: RpcTracker::default(),
            image: MetadataImage::default(),
            high_watermark,
        };
        world.node(id).process = Some(process);
        world.step(id, |process, cx| process.quorum.start(cx, &mut process.rpc));
    }

    fn on_input(world: &mut World, id: BrokerId, input: Input) {
        world.step(id, |QuorumProcess { quorum, rpc, .. }, cx| {
            for result in rpc_results(rpc, cx.now, &input) {
                quorum.on_rpc_result(cx, rpc, result);
            }
            match input {
                Input::Wake => quorum.on_wake(cx, rpc),
                Input::Persisted { seq } => quorum.on_persisted(cx, rpc, seq),
                Input::Peer {
                    from,
                    message:
                        PeerMessage { correlation_id, body: PeerMessageBody::Request(request), .. },
                } => {
                    quorum.on_request(cx, rpc, from, correlation_id, to_quorum_request(request));
                }
                _ => {}
            }
        });
    }

    fn next_wake(process: &QuorumProcess) -> Option<Wake> {
        Wake::earlier(process.quorum.next_wake(), process.rpc.next_wake())
    }
}

impl World {
    /// This many voters and observers, none of them running.
    pub(super) fn new(seed: u64, voters: i32, observers: i32) -> World {
        let mut world = World::stopped(voters, observers);
        let mut rng = Prng::new(seed);
        for (id, node) in &mut world.nodes {
            node.harness.rng = rng.fork(&format!("node {}", id.0));
        }
        world.config = ClusterConfig::for_timing(Timing::Lab, "world", 3);
        world.latency = Some(Latency { rng, loss_percent: 0, delay_us: 1_000, persist_us: 3_000 });
        world.fixture.fetch_max_bytes = 1_000_000;
        world
    }

    /// All of them running.
    pub(super) fn started(seed: u64, voters: i32, observers: i32) -> World {
        let mut world = World::new(seed, voters, observers);
        world.start_all();
        world
    }

    pub(super) fn latency(&mut self) -> &mut Latency {
        self.latency.as_mut().expect("a quorum has delays")
    }

    /// Ends a process silently, and removes a random part of what was not synced.
    pub(super) fn power_loss(&mut self, id: BrokerId) {
        let synced = self.nodes[&id].synced_ops;
        let written = self.store(id).ops().len();
        let left = usize::try_from(self.latency().rng.next_between(synced as u64, written as u64))
            .expect("a count");
        self.power_loss_after(id, left);
    }

    /// Ends a process silently, and removes everything that was not synced.
    pub(super) fn power_loss_of_all_unsynced(&mut self, id: BrokerId) {
        let synced = self.nodes[&id].synced_ops;
        self.power_loss_after(id, synced);
    }

    pub(super) fn quorum(&self, id: BrokerId) -> &Quorum {
        &self.process(id).quorum
    }

    pub(super) fn role(&self, id: BrokerId) -> QuorumRole {
        self.quorum(id).status().role
    }

    /// The leader of the highest epoch, once it may act.
    pub(super) fn leader(&self) -> Option<BrokerId> {
        let running =
            self.nodes.iter().filter_map(|(id, node)| Some((id, &node.process.as_ref()?.quorum)));
        let leaders = running.filter(|(_, quorum)| quorum.is_leader_caught_up());
        leaders.max_by_key(|(_, quorum)| quorum.epoch()).map(|(id, _)| *id)
    }

    /// A broker appends a unique record. Returns false if it does not lead.
    pub(super) fn write(&mut self, id: BrokerId) -> bool {
        self.fixture.writes += 1;
        let value = Some(self.fixture.writes.to_string());
        let record = MetadataRecord::Config {
            resource: ConfigResource::Cluster,
            key: "n".to_owned(),
            value,
        };
        self.step(id, |process, cx| process.quorum.append(cx, &[record]).is_ok())
    }

    /// Lets time pass until a condition holds.
    pub(super) fn run_until(
        &mut self,
        limit_ms: u64,
        what: &str,
        mut condition: impl FnMut(&World) -> bool,
    ) {
        let limit = self.now.plus_millis(limit_ms);
        while !condition(self) {
            assert!(self.run_next(limit), "after {limit_ms} ms: {what}: {}", self.describe());
        }
    }

    pub(super) fn describe(&self) -> String {
        let describe = |(id, node): (&BrokerId, &BrokerNode<QuorumProcess>)| match &node.process {
            Some(process) => format!("\n{id}: {:?}", process.quorum.status()),
            None => format!("\n{id}: down"),
        };
        self.nodes.iter().map(describe).collect()
    }

    /// Runs one step of a broker, and applies what it committed.
    pub(super) fn step<T>(
        &mut self,
        id: BrokerId,
        run: impl FnOnce(&mut QuorumProcess, &mut Ctx<'_>) -> T,
    ) -> T {
        assert!(self.steps < 1_000_000, "the world turns and turns: {}", self.describe());
        let was_leader = self.quorum(id).is_leader();
        let result = self.with_node(id, |node, fixture, _| {
            let process = node.process.as_mut().expect("it runs");
            let result = node.harness.step(|cx| {
                let result = run(process, cx);
                apply_committed(process, cx, &mut fixture.committed);
                result
            });
            let is_for_peers = |effect: &_| {
                matches!(effect, Effect::Send { .. } | Effect::Persist { .. } | Effect::Emit(_))
            };
            assert!(node.harness.effects.iter().all(is_for_peers), "a quorum has no clients");
            for offset in fixture.committed_in.len()..fixture.committed.len() {
                fixture
                    .committed_in
                    .insert(i64::try_from(offset).expect("an offset"), process.quorum.epoch());
            }
            result
        });
        self.check(id, self.quorum(id).is_leader() && !was_leader);
        result
    }

    fn check(&mut self, id: BrokerId, is_new_leader: bool) {
        let node = self.nodes.get_mut(&id).expect("a broker of this world");
        let process = node.process.as_mut().expect("it runs");
        let quorum = &process.quorum;
        let high_watermark = quorum.high_watermark();
        assert!(high_watermark >= process.high_watermark, "HighWatermarkMonotonic: of {id}");
        assert!(
            high_watermark <= quorum.log_end(),
            "the high watermark of {id} lies within its log"
        );
        let has_committed = quorum.is_leader() && high_watermark > process.high_watermark;
        process.high_watermark = high_watermark;
        if quorum.is_leader() {
            let epoch = quorum.epoch();
            let leader = self.fixture.leaders.entry(quorum.epoch()).or_insert(id);
            assert_eq!(*leader, id, "ElectionSafety: two leaders in epoch {epoch}");
        }
        if has_committed {
            let voters = self.quorum(id).voters();
            // A disk that was replaced after its acknowledgement counts: that cannot be undone.
            let holders = voters.iter().filter(|(voter, directory)| {
                let node = &self.nodes[*voter];
                node.synced_end >= high_watermark || node.directory != **directory
            });
            let holders = holders.count();
            assert!(
                holders > voters.len() / 2,
                "{high_watermark} is committed on the disks of {holders} only"
            );
        }
        if is_new_leader {
            self.check_leader_completeness(id);
        }
        if self.steps.is_multiple_of(256) {
            self.check_log_matching();
        }
    }

    /// A leader has what was committed in the epochs before its own. (It may be late: leaders of
    /// later epochs can be further.)
    fn check_leader_completeness(&self, id: BrokerId) {
        let quorum = self.quorum(id);
        let is_required = |(_, epoch): &(&i64, &i32)| **epoch < quorum.epoch();
        let last = self
            .fixture
            .committed_in
            .iter()
            .rev()
            .find(is_required)
            .map_or(0, |(last, _)| last + 1);
        assert!(
            quorum.log_end() >= last,
            "LeaderCompleteness: {id} leads without what is committed below {last}"
        );
        let mut epochs = BTreeMap::new();
        for batch in self.store(id).batches(LogId::METADATA) {
            epochs.extend(
                (batch.header.base_offset..batch.header.next_offset())
                    .map(|o| (o, batch.header.leader_epoch)),
            );
        }
        for (offset, (epoch, _)) in
            self.fixture.committed.range(quorum.status().log_start.min(last)..last)
        {
            assert_eq!(epochs.get(offset), Some(epoch), "LeaderCompleteness: of {id} at {offset}");
        }
    }

    /// If two logs hold a batch of the same offset and epoch, they are the same up to there.
    pub(super) fn check_log_matching(&self) {
        let logs: Vec<_> = self
            .nodes
            .values()
            .filter(|node| !node.harness.store.log_summaries().is_empty())
            .collect();
        for (n, a) in logs.iter().enumerate() {
            for b in &logs[n + 1..] {
                let a = a.harness.store.batches(LogId::METADATA);
                let b = b.harness.store.batches(LogId::METADATA);
                let theirs: BTreeMap<i64, _> =
                    b.iter().map(|batch| (batch.header.base_offset, batch)).collect();
                let shared = a
                    .iter()
                    .filter_map(|batch| Some((batch, *theirs.get(&batch.header.base_offset)?)));
                let mut must_match = false;
                for (ours, theirs) in shared.rev() {
                    must_match |= ours.header.leader_epoch == theirs.header.leader_epoch;
                    assert!(
                        !must_match || ours == theirs,
                        "LogMatching: at {}",
                        ours.header.base_offset
                    );
                }
            }
        }
    }
}

fn apply_committed(
    process: &mut QuorumProcess,
    cx: &mut Ctx<'_>,
    known: &mut BTreeMap<i64, (i32, MetadataRecord)>,
) {
    for committed in process.quorum.take_committed(cx.log_reader(), usize::MAX).expect("readable") {
        match committed {
            CommittedMetadata::Snapshot(image) => process.image = image,
            CommittedMetadata::Records { base_offset, epoch, records } => {
                for (offset, record) in (base_offset..).zip(records) {
                    let agreed = known.entry(offset).or_insert_with(|| (epoch, record.clone()));
                    assert_eq!(
                        *agreed,
                        (epoch, record.clone()),
                        "two brokers differ in what is committed at {offset}"
                    );
                    process.image.apply(offset, epoch, &record, &mut MetadataDelta::default());
                }
            }
        }
    }
    process.quorum.snapshot_if_due(cx, &process.image);
}

fn to_quorum_request(request: PeerRequest) -> QuorumRequest {
    match request {
        PeerRequest::Vote(request) => QuorumRequest::Vote(request),
        PeerRequest::BeginQuorumEpoch(request) => QuorumRequest::BeginEpoch(request),
        PeerRequest::EndQuorumEpoch(request) => QuorumRequest::EndEpoch(request),
        PeerRequest::QuorumFetch(request) => QuorumRequest::Fetch(request),
        PeerRequest::FetchSnapshot(request) => QuorumRequest::FetchSnapshot(request),
        other => panic!("no quorum member sends {}", other.api_name()),
    }
}
