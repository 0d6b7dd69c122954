//! Draws the story of an idle seed: its topics with a few records, and then three to eight steps at
//! a person's pace. A step is a fault, a repair, an admin command or a single record. In later
//! seeds it can also be a sequence of faults that single steps would hardly ever form.
//!
//! Invariant: the story depends only on the seed and on the nodes of the cluster, so a plan can
//! replace its faults and keep the rest.

use super::actions::{IdleAction, SingleRecord};
use crate::clients::NewTopic;
use crate::faults::links::SimLinkFault;
use crate::faults::{FaultPlan, SimDiskFault, SimFault};
use crate::world::NodeCounts;
use crate::world::disk::DiskDamageKind;
use kafkarium_base::prng::Prng;
use kafkarium_base::time::Instant;
use kafkarium_protocol::ids::BrokerId;
use std::collections::BTreeSet;

/// A topic that keeps its records, one with a short retention, and a compacted one.
const KEPT_TOPIC: &str = "kept";
const EXPIRING_TOPIC: &str = "expiring";
const COMPACTED_TOPIC: &str = "compacted";
pub(super) const TOPICS: [&str; 3] = [KEPT_TOPIC, EXPIRING_TOPIC, COMPACTED_TOPIC];

const STEPS_MIN: u64 = 3;
const STEPS_MAX: u64 = 8;
/// The bounds of short, medium and long pauses between two steps, in milliseconds.
const PAUSES_MS: [(u64, u64); 3] = [(300, 1_500), (1_500, 8_000), (8_000, PAUSE_MS_MAX)];
const PAUSE_MS_MAX: u64 = 30_000;
/// When the cluster has its topics, in milliseconds.
const TOPICS_READY_MS: u64 = 2_000;
/// How many records each topic has before the first step.
const FIRST_RECORDS: u64 = 3;
/// The time between the first records of a topic, and between the requests of one step, in
/// milliseconds.
const REQUEST_GAP_MS: u64 = 400;
/// No story is longer, in milliseconds. A step has at most two gaps, unless it is the one sequence.
pub(super) const STORY_MS_MAX: u64 = TOPICS_READY_MS
    + (FIRST_RECORDS + 2 * STEPS_MAX) * REQUEST_GAP_MS
    + (STEPS_MAX + 1) * PAUSE_MS_MAX
    + SEQUENCE_MS_MAX;

/// The bounds of the time between two faults of a sequence, in milliseconds: from less than a
/// broker's session to several of them.
const SEQUENCE_GAP_MS: (u64, u64) = (REQUEST_GAP_MS, 2_000);
/// How many brokers go down in an outage at most.
const OUTAGE_BROKERS_MAX: usize = 3;
/// How many steps follow at most after each of them has had one.
const FURTHER_OUTAGE_STEPS_MAX: u64 = 2;
/// No sequence is longer, in milliseconds. An outage has a gap at its start, one for each broker,
/// and at most three for each step.
const SEQUENCE_MS_MAX: u64 =
    (1 + 4 * OUTAGE_BROKERS_MAX as u64 + 3 * FURTHER_OUTAGE_STEPS_MAX) * SEQUENCE_GAP_MS.1;
/// The longest delay of the messages to a leader whose metadata is late, in microseconds.
const METADATA_DELAY_US: u64 = 250_000;
/// The bounds of the time from a cut to a change that meets the shrink of an ISR, in milliseconds:
/// just within `replica.lag.time.max.ms`.
const BEFORE_SHRINK_MS: (u64, u64) = (600, 1_000);

/// A throttle under which the pause after one record outlasts the run, in bytes per second.
const SLOW_RATE: u64 = 1;
const FAST_RATE: u64 = 1_000_000;
const DAY_MS: i64 = 86_400_000;
/// The ids of the idempotent producers begin here, far from those that the controller assigns.
const FIRST_PRODUCER_ID: i64 = 1_000_000;

/// Everything that happens in an idle seed before its faults are judged.
#[derive(Debug, Default)]
pub(super) struct Story {
    pub topics: Vec<NewTopic>,
    pub plan: FaultPlan,
    pub actions: Vec<(Instant, IdleAction)>,
    /// The end of the pause after the last step.
    pub end: Instant,
}

/// The state of a story so far, which decides the possible repairs.
struct StoryBuilder {
    rng: Prng,
    story: Story,
    nodes: Vec<BrokerId>,
    brokers: Vec<BrokerId>,
    replication_factor: usize,
    has_timestamps: bool,
    has_coordinators: bool,
    /// Whether data may still be destroyed: once, and only with three replicas.
    may_destroy_data: bool,
    /// Whether a sequence of faults may still come: once, and only with several replicas.
    may_add_sequence: bool,
    down: BTreeSet<BrokerId>,
    suspended: BTreeSet<BrokerId>,
    /// The cut directions.
    cuts: BTreeSet<(BrokerId, BrokerId)>,
    throttled_topic: Option<&'static str>,
    skew_ms: i64,
    next_producer_id: i64,
}

/// Draws the story for a cluster. One step can be a sequence of faults.
pub(super) fn draw_story(mut rng: Prng, counts: NodeCounts) -> Story {
    let brokers: Vec<BrokerId> = (1..=counts.brokers).map(BrokerId).collect();
    let replication_factor = brokers.len().min(*rng.choose(&[1, 2, 2, 3, 3, 3]).expect("a choice"));
    let mut builder = StoryBuilder {
        story: Story { end: Instant::from_millis(TOPICS_READY_MS), ..Story::default() },
        nodes: counts.ids().collect(),
        brokers,
        replication_factor,
        has_timestamps: rng.chance(2, 3),
        has_coordinators: rng.chance(1, 3),
        may_destroy_data: replication_factor == 3,
        may_add_sequence: replication_factor > 1,
        down: BTreeSet::new(),
        suspended: BTreeSet::new(),
        cuts: BTreeSet::new(),
        throttled_topic: None,
        skew_ms: 0,
        next_producer_id: FIRST_PRODUCER_ID,
        rng,
    };

    builder.add_topics();
    builder.add_first_records();
    for _ in 0..builder.rng.next_between(STEPS_MIN, STEPS_MAX) {
        builder.add_pause();
        builder.add_step();
    }
    builder.add_pause();
    builder.story
}

impl StoryBuilder {
    fn pick<T: Clone>(&mut self, from: &[T]) -> T {
        self.rng.choose(from).expect("a choice").clone()
    }

    fn add_fault(&mut self, fault: SimFault) {
        self.story.plan.faults.push((self.story.end, fault));
    }

    fn add_action(&mut self, action: IdleAction) {
        self.story.actions.push((self.story.end, action));
    }

    fn wait(&mut self, duration_ms: u64) {
        self.story.end = self.story.end.plus_millis(duration_ms);
    }

    fn add_pause(&mut self) {
        let (shortest_ms, longest_ms) = self.pick(&PAUSES_MS);
        let pause_ms = self.rng.next_between(shortest_ms, longest_ms);
        self.wait(pause_ms);
    }

    fn add_topics(&mut self) {
        let replicas = self.replication_factor as u64;
        let min_isr = ("min.insync.replicas", self.rng.next_between(1, replicas).to_string());
        let segment_ms = ("segment.ms", self.rng.next_between(300, 3_000).to_string());
        let retention_ms = ("retention.ms", self.rng.next_between(2_000, 40_000).to_string());

        let compaction = [
            ("cleanup.policy", self.pick(&["compact", "compact", "compact,delete"]).to_owned()),
            ("min.cleanable.dirty.ratio", self.pick(&["0.01", "0.01", "0.9"]).to_owned()),
            ("min.compaction.lag.ms", self.pick(&["0", "0", "5000"]).to_owned()),
            ("max.compaction.lag.ms", self.pick(&["10000", "86400000"]).to_owned()),
        ];
        let settings = [
            vec![min_isr.clone()],
            vec![min_isr.clone(), segment_ms.clone(), retention_ms],
            [min_isr, segment_ms].into_iter().chain(compaction).collect(),
        ];

        let replication_factor = i16::try_from(replicas).expect("at most three");
        for (name, configs) in TOPICS.into_iter().zip(settings) {
            let name = name.to_owned();
            self.story.topics.push(NewTopic { name, partitions: 1, replication_factor, configs });
        }
    }

    /// Gives the logs and the coordinators something that can expire.
    fn add_first_records(&mut self) {
        if self.has_coordinators {
            self.add_action(IdleAction::FindCoordinators);
        }

        for _ in 0..FIRST_RECORDS {
            self.wait(REQUEST_GAP_MS);
            for topic in TOPICS {
                self.add_record(topic);
            }
            // The first attempt of a coordinator may only request producer ids.
            if self.has_coordinators {
                self.add_action(IdleAction::CommitOffset { topic: KEPT_TOPIC });
                self.add_action(IdleAction::InitTransactions);
            }
        }
    }

    fn add_record(&mut self, topic: &'static str) {
        self.next_producer_id += 1;
        let record = SingleRecord {
            topic,
            key: self.pick(b"ab"),
            waits_for_all: self.rng.chance(2, 3),
            has_timestamp: self.has_timestamps,
            producer_id: self.rng.chance(1, 2).then_some(self.next_producer_id),
        };
        self.add_action(IdleAction::Produce(record));
    }

    fn add_step(&mut self) {
        if self.may_add_sequence && self.rng.chance(1, 3) {
            self.add_sequence();
            return;
        }

        let has_fault = !self.down.is_empty()
            || !self.suspended.is_empty()
            || !self.cuts.is_empty()
            || self.throttled_topic.is_some();

        match self.rng.next_below(10) {
            0..3 if has_fault => self.add_repair(),
            0..6 => self.add_random_fault(),
            6..8 => self.add_admin_command(),
            _ => {
                let topic = self.pick(&TOPICS);
                self.add_record(topic);
            }
        }
    }

    fn add_random_fault(&mut self) {
        let node = self.pick(&self.nodes.clone());
        let others: Vec<BrokerId> = self.nodes.iter().copied().filter(|id| *id != node).collect();

        match self.rng.next_below(10) {
            0..5 if !others.is_empty() => self.add_cut(node, &others),
            5 if self.may_destroy_data => self.add_data_loss(),
            6 => self.add_days(node),
            7 => {
                self.suspended.insert(node);
                self.add_fault(SimFault::Suspend(node));
            }
            _ => {
                let fault = self.pick(&[
                    SimFault::Kill(node),
                    SimFault::Kill(node),
                    SimFault::Stop(node),
                    SimFault::PowerLoss(node),
                    SimFault::Disk(node, SimDiskFault::Full),
                ]);
                self.down.insert(node);
                self.add_fault(fault);
            }
        }
    }

    /// Cuts one direction of a link, both directions, or all links of a node.
    fn add_cut(&mut self, node: BrokerId, others: &[BrokerId]) {
        let other = self.pick(others);
        match self.rng.next_below(3) {
            0 => {
                self.cuts.insert((node, other));
                self.add_fault(SimFault::CutOneWay(node, other));
            }
            1 => {
                self.cuts.extend([(node, other), (other, node)]);
                self.add_fault(SimFault::Cut(node, other));
            }
            _ => {
                self.cuts.extend(others.iter().flat_map(|&other| [(node, other), (other, node)]));
                self.add_fault(SimFault::Isolate(node));
            }
        }
    }

    /// Replaces the disk of a broker, or damages a batch on it.
    fn add_data_loss(&mut self) {
        self.may_destroy_data = false;
        let broker = self.pick(&self.brokers.clone());
        if self.rng.chance(1, 3) {
            self.down.insert(broker);
            self.add_fault(SimFault::Wipe(broker));
            return;
        }

        let place = u32::try_from(self.rng.next_below(1_000)).expect("a small number");
        self.add_fault(SimFault::Disk(broker, SimDiskFault::Damage(DiskDamageKind::Batch, place)));
        // Only a read finds the damage, and the cleaner reads after a write.
        self.wait(REQUEST_GAP_MS);
        self.add_record(COMPACTED_TOPIC);
    }

    /// Lets days pass, for all nodes or for one.
    fn add_days(&mut self, node: BrokerId) {
        self.skew_ms += self.pick(&[1, 2, 8]) * DAY_MS;
        let skewed = if self.rng.chance(3, 4) { self.nodes.clone() } else { vec![node] };
        for id in skewed {
            self.add_fault(SimFault::Skew(id, self.skew_ms));
        }
    }

    /// Ends one fault. The links of an isolated node are healed one at a time.
    fn add_repair(&mut self) {
        let mut repairs: Vec<fn(&mut StoryBuilder)> = Vec::new();
        if !self.down.is_empty() {
            repairs.push(StoryBuilder::start_node);
        }
        if !self.suspended.is_empty() {
            repairs.push(StoryBuilder::resume_node);
        }
        if !self.cuts.is_empty() {
            repairs.push(StoryBuilder::heal_link);
        }
        if self.throttled_topic.is_some() {
            repairs.push(StoryBuilder::relax_throttle);
        }
        self.pick(&repairs)(self);
    }

    fn start_node(&mut self) {
        let node = self.pick(&Vec::from_iter(self.down.iter().copied()));
        self.add_start(node);
    }

    fn add_start(&mut self, node: BrokerId) {
        self.down.remove(&node);
        self.add_fault(SimFault::Disk(node, SimDiskFault::Heal));
        self.add_fault(SimFault::Start(node));
    }

    fn resume_node(&mut self) {
        let node = self.pick(&Vec::from_iter(self.suspended.iter().copied()));
        self.suspended.remove(&node);
        self.add_fault(SimFault::Resume(node));
    }

    fn heal_link(&mut self) {
        let (from, to) = self.pick(&Vec::from_iter(self.cuts.iter().copied()));
        self.cuts.remove(&(from, to));
        self.add_fault(SimFault::HealOneWay(from, to));

        if self.rng.chance(3, 4) && self.cuts.remove(&(to, from)) {
            self.add_fault(SimFault::HealOneWay(to, from));
        }
    }

    /// Raises the rate, or removes the throttle from the brokers or from the topic.
    fn relax_throttle(&mut self) {
        let topic = self.throttled_topic.take().expect("a topic is throttled");
        let action = self.pick(&[
            IdleAction::SetThrottleRate(Some(FAST_RATE)),
            IdleAction::SetThrottleRate(None),
            IdleAction::throttle_replicas(topic, false),
        ]);
        self.add_action(action);
    }

    fn add_admin_command(&mut self) {
        let topic = self.pick(&TOPICS);
        match self.rng.next_below(8) {
            0..3 => self.add_move(topic),
            3 => self.add_action(IdleAction::ElectPreferred),
            4 => self.add_action(IdleAction::DeleteRecords { topic }),
            5 if self.has_coordinators => {
                self.add_action(IdleAction::InitTransactions);
                self.wait(REQUEST_GAP_MS);
                self.add_action(IdleAction::AbandonTransaction { topic });
            }
            _ => {
                let (name, value) = self.pick(&[
                    ("min.insync.replicas", Some("1")),
                    ("min.insync.replicas", Some("2")),
                    ("retention.ms", Some("1000")),
                    ("retention.ms", None),
                    ("retention.bytes", Some("100")),
                    ("segment.ms", Some("200")),
                    ("cleanup.policy", Some("compact")),
                ]);
                let value = value.map(str::to_owned);
                self.add_action(IdleAction::Configure { topic, name, value });
            }
        }
    }

    /// Moves a topic to random brokers, in half of the cases with a throttle.
    fn add_move(&mut self, topic: &'static str) {
        if self.throttled_topic.is_none() && self.rng.chance(1, 2) {
            self.throttled_topic = Some(topic);
            self.add_action(IdleAction::SetThrottleRate(Some(SLOW_RATE)));
            self.add_action(IdleAction::throttle_replicas(topic, true));
            self.wait(REQUEST_GAP_MS);
        }

        let mut to = self.brokers.clone();
        self.rng.shuffle(&mut to);
        to.truncate(self.replication_factor);
        self.add_action(IdleAction::Reassign { topic, to });
    }

    fn add_sequence(&mut self) {
        self.may_add_sequence = false;
        // A replaced disk beside a damaged one could leave no complete replica.
        let has_destroyed_data = self.replication_factor == 3 && !self.may_destroy_data;
        if has_destroyed_data || self.rng.chance(1, 4) {
            self.add_raised_minimum();
        } else {
            self.add_outage();
        }
    }

    fn add_sequence_gap(&mut self) {
        let gap_ms = self.rng.next_between(SEQUENCE_GAP_MS.0, SEQUENCE_GAP_MS.1);
        self.wait(gap_ms);
    }

    /// Takes several brokers down, one after the other. Then they are started, restarted,
    /// unregistered or given new disks, in any order.
    fn add_outage(&mut self) {
        self.may_destroy_data = false;
        let mut brokers = self.brokers.clone();
        self.rng.shuffle(&mut brokers);
        brokers.truncate(self.pick(&[1, 2, OUTAGE_BROKERS_MAX, OUTAGE_BROKERS_MAX]));

        // With a high minimum, the controller knows several complete replicas to choose from.
        if self.rng.chance(2, 3) {
            for topic in TOPICS {
                self.add_action(IdleAction::set_min_isr(topic, self.replication_factor));
            }
            self.add_sequence_gap();
        }
        for &broker in &brokers {
            self.add_kill_or_stop(broker);
        }

        // In the same order, the last leader returns last.
        if self.rng.chance(1, 3) {
            self.rng.shuffle(&mut brokers);
        }
        for &broker in &brokers {
            self.add_outage_step(broker);
        }
        for _ in 0..self.rng.next_between(0, FURTHER_OUTAGE_STEPS_MAX) {
            let broker = self.pick(&brokers);
            self.add_outage_step(broker);
        }
    }

    fn add_kill_or_stop(&mut self, broker: BrokerId) {
        let fault =
            self.pick(&[SimFault::Kill(broker), SimFault::Kill(broker), SimFault::Stop(broker)]);
        self.down.insert(broker);
        self.add_fault(fault);
        self.add_sequence_gap();
    }

    /// Prepares a broker's return in one of several ways, and starts it.
    fn add_outage_step(&mut self, broker: BrokerId) {
        match self.rng.next_below(3) {
            0 => {}
            1 => {
                self.add_action(IdleAction::Unregister(broker));
                self.add_sequence_gap();
            }
            _ => {
                if self.down.contains(&broker) {
                    self.add_start(broker);
                    self.add_sequence_gap();
                }
                self.add_kill_or_stop(broker);
            }
        }

        if self.rng.chance(1, 2) {
            self.add_fault(SimFault::Wipe(broker));
        }
        self.add_start(broker);
        self.add_sequence_gap();
    }

    /// Raises `min.insync.replicas` just when a leader removes a follower from its ISR, while the
    /// messages to that leader are late.
    fn add_raised_minimum(&mut self) {
        let mut replicas = self.brokers.clone();
        self.rng.shuffle(&mut replicas);
        replicas.truncate(self.replication_factor);
        let leader = replicas[0];
        let follower = replicas[1];

        self.add_action(IdleAction::set_min_isr(KEPT_TOPIC, 1));
        self.add_action(IdleAction::Reassign { topic: KEPT_TOPIC, to: replicas });
        self.add_sequence_gap();
        self.add_action(IdleAction::ElectPreferred);
        self.add_sequence_gap();

        let is_delayed = |node: &BrokerId| {
            ![leader, follower].contains(node) && !self.cuts.contains(&(*node, leader))
        };
        let delayed: Vec<BrokerId> = self.nodes.iter().copied().filter(is_delayed).collect();
        for &node in &delayed {
            self.add_fault(SimFault::Link(node, leader, SimLinkFault::Late(METADATA_DELAY_US)));
        }
        self.cuts.extend([(leader, follower), (follower, leader)]);
        self.add_fault(SimFault::Cut(leader, follower));
        self.add_record(KEPT_TOPIC);

        let until_change_ms = self.rng.next_between(BEFORE_SHRINK_MS.0, BEFORE_SHRINK_MS.1);
        self.wait(until_change_ms);
        self.add_action(IdleAction::set_min_isr(KEPT_TOPIC, self.replication_factor));
        self.add_sequence_gap();
        for node in delayed {
            self.add_fault(SimFault::HealOneWay(node, leader));
        }
    }
}
