//! Tests random runs: brokers die, restart and lose power, links are cut, metadata is late, leaders
//! change. Records that were acknowledged with acks=all keep their offsets, and replicas are
//! identical below their high watermarks.

use super::*;
use crate::io::LogReader;
use crate::testing::sweep_size;
use kafkarium_base::prng::Prng;
use kafkarium_protocol::records;
use std::collections::{BTreeMap, BTreeSet};

struct RandomReplicaRun {
    world: World,
    prng: Prng,
    /// Requests that wait, with their value.
    waiting: Vec<(i32, u64, String)>,
    /// The acknowledged values, by offset.
    acknowledged: BTreeMap<i64, String>,
    /// The last high watermark seen, by broker and broker epoch.
    high_watermarks: BTreeMap<(i32, i64), i64>,
    written: u32,
    /// With several log directories: the randomness of the moves between them.
    moves: Option<Prng>,
}

const BROKERS: i32 = 3;

impl RandomReplicaRun {
    fn new(seed: u64) -> RandomReplicaRun {
        let mut world = World::with_topic(BROKERS, &[1, 2, 3]);
        world.config.replica_lag_time_max_ms = 500;
        RandomReplicaRun {
            world,
            prng: Prng::new(seed),
            waiting: Vec::new(),
            acknowledged: BTreeMap::new(),
            high_watermarks: BTreeMap::new(),
            written: 0,
            moves: None,
        }
    }

    /// Brokers with three log directories, and replicas that move between them.
    fn with_dirs(seed: u64) -> RandomReplicaRun {
        let mut run = RandomReplicaRun::new(seed);
        run.world.config.log_dirs = 3;
        run.world.config.replica_fetch_max_bytes = 1;
        run.moves = Some(Prng::new(seed).fork("moves"));
        run
    }

    fn maybe_move(&mut self) {
        let Some(rng) = self.moves.as_mut() else { return };
        let is_now = rng.chance(1, 5);
        let broker = rng.next_between(1, 3);
        let dir = rng.next_between(1, 3);
        let broker = i32::try_from(broker).expect("small");
        let dir = u8::try_from(dir).expect("small");
        if is_now && self.world.is_up(broker) {
            self.world.move_to(broker, dir);
        }
    }

    fn crash(&mut self, broker: i32, power_lost: bool) {
        if power_lost && let Some(rng) = &mut self.moves {
            self.world.lose_power_by_dir(broker, rng);
        }
        if power_lost { self.world.power_loss(broker) } else { self.world.kill(broker) }
    }

    fn any_broker(&mut self) -> i32 {
        1 + i32::try_from(self.prng.next_below(3)).expect("a small number")
    }

    fn step(&mut self) {
        self.maybe_move();
        match self.prng.next_below(21) {
            0..8 => self.produce(),
            8 | 9 => {
                let milliseconds = self.prng.next_between(1, 400);
                self.world.advance(milliseconds);
            }
            10 => self.kill(),
            11 | 12 => self.restart(),
            13 => {
                let a = self.any_broker();
                let b = self.any_broker();
                let link = match self.prng.next_below(4) {
                    0 => (BrokerId(a), CONTROLLER),
                    1 => (CONTROLLER, BrokerId(b)),
                    _ => (BrokerId(a), BrokerId(b)),
                };
                self.world.cut_links.insert(link);
            }
            14 => self.world.cut_links.clear(),
            15 => {
                let broker = self.any_broker();
                self.world.fixture.without_metadata.insert(BrokerId(broker));
            }
            16 => {
                let broker = self.any_broker();
                self.world.catch_up_metadata(broker);
            }
            17 => {
                let broker = self.any_broker();
                if !self.world.slow_disks.remove(&BrokerId(broker)) {
                    self.world.slow_disks.insert(BrokerId(broker));
                }
            }
            18 => self.move_leadership(),
            19 => self.bounce(),
            _ => self.deliver_some(),
        }
        self.collect_responses();
        self.check_invariants();
    }

    fn produce(&mut self) {
        let broker = self.any_broker();
        if !self.world.is_up(broker) {
            return;
        }
        self.written += 1;
        let value = format!("value {}", self.written);
        let token = self.world.produce_batch(broker, -1, 2_000, &batch(&[&value]));
        self.waiting.push((broker, token, value));
        if self.prng.chance(1, 2) {
            self.world.run_until_idle();
        }
    }

    /// Delivers only a few messages, so that the next event interrupts others.
    fn deliver_some(&mut self) {
        for _ in 0..self.prng.next_below(4) {
            self.world.deliver_next();
        }
    }

    fn kill(&mut self) {
        let broker = self.any_broker();
        let up = (1..=BROKERS).filter(|broker| self.world.is_up(*broker)).count();
        if !self.world.is_up(broker) || up == 1 {
            return;
        }
        let power_lost = self.prng.chance(1, 2);
        self.collect_responses();
        self.crash(broker, power_lost);
        self.waiting.retain(|(at, _, _)| *at != broker);
        self.fence(broker);
    }

    /// A broker dies and restarts before it is missed: the controller learns of both from its
    /// registration.
    fn bounce(&mut self) {
        let broker = self.any_broker();
        let others =
            (1..=BROKERS).filter(|other| *other != broker && self.world.is_up(*other)).count();
        if !self.world.is_up(broker) || others == 0 {
            return;
        }
        let power_lost = self.prng.chance(1, 2);
        self.crash(broker, power_lost);
        self.waiting.retain(|(at, _, _)| *at != broker);
        self.fence(broker);
        self.start_broker(broker);
    }

    fn start_broker(&mut self, broker: i32) {
        self.world.fixture.without_metadata.remove(&BrokerId(broker));
        self.world.start(broker);
        let id = BrokerId(broker);
        if self.world.state(P0).leader.is_none() && self.world.state(P0).isr.contains(&id) {
            self.world.change_partition(P0, |state| state.leader = Some(id));
        }
    }

    /// The controller fences a broker: it leaves the ISR unless it is the last member, and an
    /// in-sync replica leads.
    fn fence(&mut self, broker: i32) {
        self.world.set_fenced(broker, true);
        let dead = BrokerId(broker);
        let is_up: BTreeSet<BrokerId> =
            self.world.ids().into_iter().filter(|id| self.world.is_up(*id)).collect();
        self.world.change_partition(P0, |state| {
            if state.isr.len() > 1 {
                state.isr.retain(|id| *id != dead);
            }
            if state.leader == Some(dead) {
                state.leader = state.isr.iter().copied().find(|id| is_up.contains(id));
            }
        });
    }

    fn restart(&mut self) {
        let broker = self.any_broker();
        if !self.world.is_up(broker) {
            self.start_broker(broker);
        }
    }

    fn move_leadership(&mut self) {
        let candidates: Vec<BrokerId> =
            self.world.state(P0).isr.iter().copied().filter(|id| self.world.is_up(*id)).collect();
        if let Some(leader) = self.prng.choose(&candidates).copied() {
            self.world.change_partition(P0, |state| state.leader = Some(leader));
        }
    }

    fn collect_responses(&mut self) {
        for (broker, token, value) in std::mem::take(&mut self.waiting) {
            match self.world.produce_response(token) {
                None => self.waiting.push((broker, token, value)),
                Some(response) if response.error_code == 0 => {
                    let old = self.acknowledged.insert(response.base_offset, value.clone());
                    assert_eq!(
                        old, None,
                        "offset {} was given to {value} and to another",
                        response.base_offset
                    );
                }
                Some(_) => {}
            }
        }
    }

    fn values(&self, broker: i32) -> BTreeMap<i64, (i32, String)> {
        let mut values = BTreeMap::new();
        for batch in self.world.log(broker) {
            for record in records::decode(&batch).expect("records") {
                let value =
                    String::from_utf8(record.value.expect("a value").to_vec()).expect("text");
                values.insert(record.offset, (batch.header.leader_epoch, value));
            }
        }
        values
    }

    fn check_invariants(&mut self) {
        let up: Vec<i32> = (1..=BROKERS).filter(|broker| self.world.is_up(*broker)).collect();
        for broker in &up {
            let replica = self.world.replica(*broker);
            assert!(replica.high_watermark <= replica.log_end, "broker {broker}: {replica:?}");
            let incarnation = (*broker, self.world.process(*broker).broker_epoch);
            let previous =
                self.high_watermarks.insert(incarnation, replica.high_watermark).unwrap_or(0);
            assert!(
                previous <= replica.high_watermark,
                "broker {broker}: from {previous} back to {}",
                replica.high_watermark
            );
        }
        for (a, b) in
            up.iter().flat_map(|a| up.iter().map(move |b| (*a, *b))).filter(|(a, b)| a < b)
        {
            let common =
                self.world.replica(a).high_watermark.min(self.world.replica(b).high_watermark);
            let ours = self.values(a);
            let theirs = self.values(b);
            assert!(
                ours.range(..common).eq(theirs.range(..common)),
                "brokers {a} and {b} differ below {common}"
            );
        }
        // Each replica that the controller may elect has every acknowledged record.
        for id in self.world.state(P0).isr.clone() {
            if !self.world.is_up(id.0) {
                continue;
            }
            let values = self.values(id.0);
            for (offset, value) in &self.acknowledged {
                let found = values.get(offset).map(|(_, value)| value);
                assert_eq!(
                    found,
                    Some(value),
                    "broker {id}, in sync, lacks what was acknowledged at {offset}"
                );
            }
        }
    }

    fn heal(&mut self) {
        self.world.cut_links.clear();
        self.world.slow_disks.clear();
        for broker in 1..=BROKERS {
            if !self.world.is_up(broker) {
                self.start_broker(broker);
            }
            self.world.catch_up_metadata(broker);
        }
        self.world.advance(10_000);
        self.collect_responses();
        self.check_invariants();
    }
}

fn run_seed(seed: u64, steps: u32) -> RandomReplicaRun {
    run_steps(RandomReplicaRun::new(seed), seed, steps)
}

fn run_steps(mut run: RandomReplicaRun, seed: u64, steps: u32) -> RandomReplicaRun {
    for _ in 0..steps {
        run.step();
    }
    run.heal();
    assert_eq!(run.world.isr().len(), 3, "seed {seed}: all replicas are in sync again");
    let leader = run.world.state(P0).leader.expect("a leader").0;
    let end = run.world.replica(leader).log_end;
    for broker in 1..=BROKERS {
        assert_eq!(
            run.world.log(broker),
            run.world.log(leader),
            "seed {seed}: broker {broker} has another log"
        );
        assert_eq!(
            run.world.replica(broker).high_watermark,
            end,
            "seed {seed}: broker {broker} lags"
        );
        assert_eq!(
            run.world.process(broker).replicas.parked_request_count(),
            0,
            "seed {seed}: a request was forgotten"
        );
    }
    let token = run.world.produce(leader, -1, &["the end"]);
    run.world.run_until_idle();
    assert_eq!(error_code(run.world.produce_response(token)), Some(ErrorCode::None));
    run
}

#[test]
#[ignore = "slow"]
fn nothing_acknowledged_is_lost_and_replicas_agree_whatever_happens() {
    let mut acknowledged = 0;
    for seed in 0..u64::from(sweep_size(150)) {
        acknowledged += run_seed(seed, 300).acknowledged.len();
    }

    let least = usize::try_from(sweep_size(500)).expect("small");
    assert!(acknowledged > least, "the runs write too little to show anything: {acknowledged}");
}

#[test]
#[ignore = "slow"]
fn replicas_that_move_between_directories_keep_the_same_rules() {
    let mut moved = 0;
    for seed in 0..u64::from(sweep_size(60)) {
        let run = run_steps(RandomReplicaRun::with_dirs(seed), seed, 300);
        let is_move = |event: &&EventKind| matches!(event, EventKind::LogDirChanged { .. });
        moved += (1..=BROKERS)
            .map(|broker| run.world.events(broker).filter(is_move).count())
            .sum::<usize>();
        for node in run.world.nodes.values() {
            assert_eq!(
                node.harness.store.log_summaries().len(),
                1,
                "seed {seed}: a log was left behind"
            );
        }
    }

    let least = usize::try_from(sweep_size(300)).expect("small");
    assert!(moved > least, "too few moves to show anything: {moved}");
}

#[test]
fn the_same_seed_repeats_the_same_run() {
    let one = run_seed(5, 200);
    let other = run_seed(5, 200);
    for broker in 1..=BROKERS {
        assert_eq!(one.world.log(broker), other.world.log(broker));
        let id = BrokerId(broker);
        assert_eq!(one.world.nodes[&id].events, other.world.nodes[&id].events);
    }
}
