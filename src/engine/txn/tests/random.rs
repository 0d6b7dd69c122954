//! Tests transfers between two accounts, a partition each, while brokers die and markers are lost:
//! a consumer with read_committed sees both halves of a transfer or none, every acknowledged
//! transfer and no aborted one; and at the end no transaction is open (ReadCommitted,
//! NoHangingTransaction).

use super::*;
use kafkarium_base::prng::Prng;
use std::collections::BTreeSet;

/// The outcome of a transfer, according to its producer.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum TransferOutcome {
    Committed,
    Aborted,
    Unknown,
}

struct TransferWorkload {
    world: World,
    rng: Prng,
    dead: Option<i32>,
    producer: Option<ProducerIdAndEpoch>,
    sequences: [i32; 2],
    /// Version 2 of the protocol, else 1.
    uses_v2: bool,
}

impl TransferWorkload {
    fn new(seed: u64) -> TransferWorkload {
        let mut world = World::new(3);
        world.fixture.transaction_timeout_ms = 60_000;
        let rng = Prng::new(seed);
        TransferWorkload {
            world,
            rng,
            dead: None,
            producer: None,
            sequences: [0, 0],
            uses_v2: !seed.is_multiple_of(3),
        }
    }

    /// Crashes or restarts a broker, or loses markers for a while.
    fn inject_fault(&mut self) {
        match (self.rng.next_below(6), self.dead.take()) {
            (0 | 1, None) => {
                let victim = i32::try_from(self.rng.next_between(1, 3)).expect("one of three");
                self.world.kill(victim);
                self.dead = Some(victim);
                self.world.advance(1_500);
            }
            (2 | 3, Some(dead)) => {
                self.world.start(dead);
                self.world.advance(2_500);
            }
            (4, dead) => {
                self.world.fixture.lose_markers = !self.world.fixture.lose_markers;
                self.dead = dead;
            }
            (_, dead) => self.dead = dead,
        }
        let pause = self.rng.next_between(0, 60);
        self.world.advance(pause);
    }

    fn producer(&mut self) -> ProducerIdAndEpoch {
        if let Some(producer) = self.producer {
            return producer;
        }
        self.world.fixture.lose_markers = false;
        self.world.advance(1_500);
        let producer = self.world.init();
        self.sequences = [0, 0];
        self.producer = Some(producer);
        producer
    }

    fn begin(&mut self, producer: ProducerIdAndEpoch) -> Result<(), ErrorCode> {
        if self.uses_v2 {
            return Ok(());
        }
        for _ in 0..20 {
            match self.world.add_partitions(producer, &[0, 1]) {
                ErrorCode::None => return Ok(()),
                ErrorCode::ConcurrentTransactions => self.world.advance(50),
                error => return Err(error),
            }
        }
        Err(ErrorCode::ConcurrentTransactions)
    }

    fn write(
        &mut self,
        producer: ProducerIdAndEpoch,
        partition: usize,
        value: &str,
    ) -> Result<(), ErrorCode> {
        let version = if self.uses_v2 { 12 } else { 11 };
        let number = i32::try_from(partition).expect("few");
        for _ in 0..30 {
            let error =
                self.world.produce(version, producer, number, self.sequences[partition], value);
            match error {
                ErrorCode::None => {
                    self.sequences[partition] += 1;
                    return Ok(());
                }
                ErrorCode::NotLeaderOrFollower
                | ErrorCode::NotEnoughReplicas
                | ErrorCode::NotEnoughReplicasAfterAppend
                | ErrorCode::RequestTimedOut
                | ErrorCode::ConcurrentTransactions => self.world.advance(100),
                other => return Err(other),
            }
        }
        Err(ErrorCode::RequestTimedOut)
    }

    fn finish(&mut self, producer: ProducerIdAndEpoch, commits: bool) -> TransferOutcome {
        let outcome = if commits { TransferOutcome::Committed } else { TransferOutcome::Aborted };
        for _ in 0..30 {
            match self.world.end_txn(if self.uses_v2 { 5 } else { 3 }, producer, commits) {
                (ErrorCode::None, next) => {
                    if self.uses_v2 {
                        self.producer = Some(next);
                        self.sequences = [0, 0];
                    }
                    return outcome;
                }
                (
                    ErrorCode::ConcurrentTransactions
                    | ErrorCode::NotCoordinator
                    | ErrorCode::CoordinatorNotAvailable
                    | ErrorCode::CoordinatorLoadInProgress,
                    _,
                ) => self.world.advance(50),
                _ => break,
            }
        }
        self.producer = None;
        TransferOutcome::Unknown
    }

    fn transfer(&mut self, number: usize) -> TransferOutcome {
        let producer = self.producer();
        let value = format!("transfer {number}");
        let halves = self.begin(producer).and_then(|()| self.write(producer, 0, &value));
        if self.rng.next_below(3) == 0 {
            self.inject_fault();
        }
        if halves.and_then(|()| self.write(producer, 1, &value)).is_err() {
            // The restarted producer will abort this transaction.
            self.producer = None;
            return TransferOutcome::Aborted;
        }
        let commits = self.rng.next_below(4) > 0;
        self.finish(producer, commits)
    }

    /// Heals all faults; afterwards no transaction is open.
    fn heal(&mut self) {
        self.world.fixture.lose_markers = false;
        if let Some(dead) = self.dead.take() {
            self.world.start(dead);
        }
        self.world.advance(4_000);
        self.producer = None;
        self.producer();
        self.world.wait_for_markers();
        self.world.advance(500);
    }

    fn assert_nothing_hangs(&self, seed: u64) {
        for id in self.world.alive() {
            let open: Vec<_> = self.world.process(id).transaction_coordinators().snapshot();
            assert!(open.iter().all(|found| !found.is_open()), "seed {seed}: {open:?}");
            for partition in [0, 1] {
                let partition = self.world.partition(TOPIC, partition);
                let log = self
                    .world
                    .process(id)
                    .replica_manager()
                    .partition_log(partition)
                    .expect("a replica");
                let end = log.end_offset();
                assert_eq!(
                    log.last_stable_offset(end),
                    end,
                    "seed {seed}: {partition} on broker {id}"
                );
            }
        }
    }
}

#[test]
#[ignore = "slow"]
fn a_transfer_is_atomic_whichever_broker_crashes() {
    for seed in 0..12 {
        let mut workload = TransferWorkload::new(seed);
        let mut outcomes = Vec::new();
        for number in 0..15 {
            outcomes.push(workload.transfer(number));
            workload.inject_fault();
        }
        workload.heal();
        let mut accounts = Vec::new();
        for partition in [0, 1] {
            let (_, values) = workload.world.read_committed(partition);
            let found: BTreeSet<String> = values.iter().cloned().collect();
            assert_eq!(found.len(), values.len(), "seed {seed}: a half is there twice: {values:?}");
            accounts.push(found);
        }
        assert_eq!(accounts[0], accounts[1], "seed {seed}: money was made or lost");
        for (number, outcome) in outcomes.iter().enumerate() {
            let is_visible = accounts[0].contains(&format!("transfer {number}"));
            let expected = match outcome {
                TransferOutcome::Committed => true,
                TransferOutcome::Aborted => false,
                TransferOutcome::Unknown => is_visible,
            };
            assert_eq!(is_visible, expected, "seed {seed}: transfer {number} was {outcome:?}");
        }
        assert!(
            outcomes.contains(&TransferOutcome::Committed),
            "seed {seed}: nothing was ever committed"
        );
        workload.assert_nothing_hangs(seed);
    }
}
