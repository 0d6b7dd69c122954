//! Compares a log with a model that stores only the batches, and reads all of them for every query.

use crate::log::testing::{TestLog, idempotent_batch, marker, plain_batch, transactional_batch};
use crate::testing::proptest_config;
use kafkarium_base::config::TopicConfig;
use kafkarium_protocol::batch::BatchHeader;
use kafkarium_protocol::ids::EpochEnd;
use proptest::prelude::*;
use std::collections::BTreeMap;

#[derive(Debug, Clone)]
enum LogOperation {
    Plain {
        records: usize,
    },
    /// The next batch of a producer.
    Next {
        producer: i64,
        records: usize,
        in_transaction: bool,
    },
    /// Repeats a producer's earlier batch.
    Duplicate {
        producer: i64,
        back: usize,
    },
    /// A batch of a producer after a gap.
    Gap {
        producer: i64,
    },
    Marker {
        producer: i64,
        commits: bool,
    },
    BeginEpoch,
    /// As a percentage of the log.
    Truncate {
        percent: i64,
    },
    Trim {
        percent: i64,
    },
    Checkpoint,
    /// Persists all writes so far.
    Persist,
    /// A power loss that keeps persisted writes and a part of the others.
    PowerLoss {
        percent: usize,
    },
}

fn steps() -> impl Strategy<Value = Vec<LogOperation>> {
    let producer = 1..4_i64;
    let step = prop_oneof![
        3 => (1..4_usize).prop_map(|records| LogOperation::Plain { records }),
        8 => (producer.clone(), 1..4_usize, any::<bool>())
            .prop_map(|(producer, records, in_transaction)| LogOperation::Next { producer, records, in_transaction }),
        4 => (producer.clone(), 0..8_usize).prop_map(|(producer, back)| LogOperation::Duplicate { producer, back }),
        1 => producer.clone().prop_map(|producer| LogOperation::Gap { producer }),
        3 => (producer, any::<bool>()).prop_map(|(producer, commits)| LogOperation::Marker { producer, commits }),
        1 => Just(LogOperation::BeginEpoch),
        2 => (30..100_i64).prop_map(|percent| LogOperation::Truncate { percent }),
        1 => (0..40_i64).prop_map(|percent| LogOperation::Trim { percent }),
        1 => Just(LogOperation::Checkpoint),
        2 => Just(LogOperation::Persist),
        1 => (0..100_usize).prop_map(|percent| LogOperation::PowerLoss { percent }),
    ];
    prop::collection::vec(step, 1..60)
}

/// A producer's state according to the batches in the log.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
struct ModelProducer {
    /// First sequence number, records, first offset.
    batches: Vec<(i32, i32, i64)>,
    transaction: Option<i64>,
}

/// The batches of a log, and nothing else. Batches below the start stay: producers outlive them.
#[derive(Debug, Clone, Default)]
struct LogModel {
    batches: Vec<(BatchHeader, bool)>,
    end: i64,
    start: i64,
}

impl LogModel {
    fn producer(&self, id: i64) -> ModelProducer {
        let mut producer = ModelProducer::default();
        for (header, _) in self.batches.iter().filter(|(header, _)| header.producer_id == id) {
            if header.is_control() {
                producer.transaction = None;
                continue;
            }
            producer.batches.push((header.base_sequence, header.record_count, header.base_offset));
            if header.is_transactional() {
                producer.transaction.get_or_insert(header.base_offset);
            }
        }
        producer
    }

    fn next_sequence(&self, id: i64) -> i32 {
        self.producer(id).batches.last().map_or(0, |&(sequence, records, _)| sequence + records)
    }

    fn push(&mut self, header: BatchHeader, aborts: bool) {
        self.end = header.next_offset();
        self.batches.push((header, aborts));
    }

    fn truncate(&mut self, end: i64) {
        let first_removed = self
            .batches
            .iter()
            .position(|(header, _)| header.next_offset() > end)
            .unwrap_or(self.batches.len());
        let base = self.batches.get(first_removed).map_or(end, |(header, _)| header.base_offset);
        self.batches.truncate(first_removed);
        self.end = end.min(base).max(self.start);
    }

    /// Epoch and first offset of each run of batches of one epoch.
    fn epoch_end(&self, epoch: i32) -> EpochEnd {
        let inside: Vec<_> = self
            .batches
            .iter()
            .map(|(header, _)| header)
            .filter(|h| h.next_offset() > self.start)
            .collect();
        let next = inside.iter().find(|header| header.leader_epoch > epoch);
        let floor = inside.iter().rev().find(|header| header.leader_epoch <= epoch);
        match (floor, next) {
            (Some(floor), None) if floor.leader_epoch == epoch => {
                EpochEnd { epoch, end_offset: self.end }
            }
            (_, None) => EpochEnd { epoch: -1, end_offset: -1 },
            (Some(floor), Some(next)) => {
                EpochEnd { epoch: floor.leader_epoch, end_offset: next.base_offset }
            }
            (None, Some(next)) => EpochEnd { epoch, end_offset: next.base_offset.max(self.start) },
        }
    }

    fn last_stable_offset(&self, high_watermark: i64) -> i64 {
        let mut open: BTreeMap<i64, i64> = BTreeMap::new();
        for (header, _) in self.batches.iter().filter(|(header, _)| header.is_transactional()) {
            match header.is_control() {
                true if header.base_offset < high_watermark => _ = open.remove(&header.producer_id),
                true => {}
                false => _ = open.entry(header.producer_id).or_insert(header.base_offset),
            }
        }
        open.into_values().chain([high_watermark]).min().expect("the high watermark")
    }

    /// Producer, first offset and marker of each aborted transaction.
    fn aborted(&self) -> Vec<(i64, i64, i64)> {
        let mut open: BTreeMap<i64, i64> = BTreeMap::new();
        let mut aborted = Vec::new();
        for (header, aborts) in self.batches.iter().filter(|(header, _)| header.is_transactional())
        {
            if !header.is_control() {
                open.entry(header.producer_id).or_insert(header.base_offset);
            } else if let Some(first) = open.remove(&header.producer_id)
                && *aborts
                && header.base_offset >= self.start
            {
                aborted.push((header.producer_id, first, header.base_offset));
            }
        }
        aborted
    }
}

struct ModelChecker {
    fixture: TestLog,
    model: LogModel,
    epoch: i32,
    /// The state of the log after each number of writes, for a power loss.
    history: Vec<(usize, LogModel)>,
    persisted_ops: usize,
    /// Whether the log start offset has risen: then only a checkpoint has the state from below it.
    trimmed: bool,
}

impl ModelChecker {
    fn new() -> ModelChecker {
        let fixture =
            TestLog::with_config(TopicConfig { segment_bytes: 600, ..TopicConfig::default() });
        let ops = fixture.harness.store.ops().len();
        let history = vec![(ops, LogModel::default())];
        ModelChecker {
            fixture,
            model: LogModel::default(),
            epoch: 1,
            history,
            persisted_ops: ops,
            trimmed: false,
        }
    }

    fn append_from_client(
        &mut self,
        batch: kafkarium_protocol::batch::Batch,
    ) -> Result<crate::log::LogAppendInfo, ()> {
        let result = self.fixture.append(self.epoch, batch).map_err(|_| ())?;
        if !result.is_duplicate {
            let stored = self.fixture.batches().last().expect("stored").header;
            assert_eq!(stored.base_offset, self.model.end);
            self.model.push(stored, false);
        }
        Ok(result)
    }

    fn apply(&mut self, step: &LogOperation) {
        match *step {
            LogOperation::Plain { records } => {
                _ = self.append_from_client(plain_batch(records)).expect("no rule forbids it")
            }
            LogOperation::Next { producer, records, in_transaction } => {
                let known = self.model.producer(producer);
                let sequence = self.model.next_sequence(producer);
                let batch = match in_transaction || known.transaction.is_some() {
                    true => transactional_batch(producer, 0, sequence, records),
                    false => idempotent_batch(producer, 0, sequence, records),
                };
                assert!(!self.append_from_client(batch).expect("the next in order").is_duplicate);
            }
            LogOperation::Duplicate { producer, back } => self.append_duplicate(producer, back),
            LogOperation::Gap { producer } => {
                if !self.model.producer(producer).batches.is_empty() {
                    let sequence = self.model.next_sequence(producer) + 1;
                    self.append_from_client(transactional_batch(producer, 0, sequence, 1))
                        .expect_err("a gap");
                }
            }
            LogOperation::Marker { producer, commits } => {
                self.fixture
                    .append_internal(self.epoch, vec![marker(producer, 0, commits)])
                    .expect("a marker");
                self.model.push(self.fixture.batches().last().expect("stored").header, !commits);
            }
            LogOperation::BeginEpoch => {
                self.epoch += 1;
                let log = &mut self.fixture.log;
                let epoch = self.epoch;
                self.fixture.harness.step(|cx| log.begin_epoch(cx, epoch));
                assert_eq!(self.fixture.log.last_epoch(), Some(epoch));
            }
            LogOperation::Truncate { percent } => {
                let end = self.model.start + (self.model.end - self.model.start) * percent / 100;
                assert_eq!(self.fixture.truncate(end), end < self.model.end);
                self.model.truncate(end);
                self.epoch += 1;
            }
            LogOperation::Trim { percent } => {
                let start = self.model.start + (self.model.end - self.model.start) * percent / 100;
                self.trimmed |= self.fixture.trim(start);
                self.model.start = start;
            }
            LogOperation::Checkpoint => {
                let log = &mut self.fixture.log;
                self.fixture.harness.step(|cx| log.checkpoint_if_changed(cx));
            }
            LogOperation::Persist => {
                self.persisted_ops = self.fixture.harness.store.ops().len();
                let seq = self.fixture.last_seq();
                self.fixture.log.on_persisted(seq);
                assert_eq!(self.fixture.log.persisted_end(), self.model.end);
            }
            LogOperation::PowerLoss { percent } => self.power_loss(percent),
        }
        self.history.push((self.fixture.harness.store.ops().len(), self.model.clone()));
    }

    fn append_duplicate(&mut self, producer: i64, back: usize) {
        let known = self.model.producer(producer);
        let Some(index) = known.batches.len().checked_sub(back + 1) else { return };
        let (sequence, records, offset) = known.batches[index];
        let batch =
            idempotent_batch(producer, 0, sequence, usize::try_from(records).expect("positive"));
        match self.append_from_client(batch) {
            Ok(appended) => {
                assert!(appended.is_duplicate && back < 5, "{back} back");
                assert_eq!(
                    (appended.first_offset, appended.last_offset),
                    (offset, offset + i64::from(records) - 1)
                );
            }
            Err(()) => assert!(back >= 5, "{back} back"),
        }
    }

    /// Restores the state after some step that follows the last persisted one, and keeps a part of
    /// the next step.
    fn power_loss(&mut self, percent: usize) {
        let total = self.fixture.harness.store.ops().len();
        let ops = self.persisted_ops + (total - self.persisted_ops) * percent / 100;
        let log_end_before = self.fixture.log.persisted_end();
        let index = self.history.partition_point(|(at, _)| *at <= ops) - 1;
        let (at, model) = self.history[index].clone();
        // Only cuts between steps; `recovery/tests.rs` tests cuts within one.
        let exact = if self.trimmed { total } else { at };
        if exact < self.persisted_ops {
            return;
        }
        if exact != total {
            self.model = model;
        }
        self.fixture.power_loss_after(exact);
        self.history.truncate(index + 1);
        self.history.push((exact, self.model.clone()));
        self.persisted_ops = exact;
        assert!(self.fixture.log.end_offset() >= log_end_before.min(self.model.end));
        self.epoch += 1;
    }

    fn check(&self) {
        let log = &self.fixture.log;
        let model = &self.model;
        assert_eq!((log.start_offset(), log.end_offset()), (model.start, model.end));
        assert!(model.start <= log.persisted_end() && log.persisted_end() <= model.end);
        for high_watermark in [model.start, (model.start + model.end) / 2, model.end] {
            assert_eq!(
                log.last_stable_offset(high_watermark).max(model.start),
                model.last_stable_offset(high_watermark).max(model.start)
            );
        }
        let aborted: Vec<_> = log
            .aborted_transactions(model.start, model.end)
            .iter()
            .map(|a| (a.producer_id, a.first_offset, a.last_offset))
            .collect();
        assert_eq!(aborted, model.aborted());
        let known: BTreeMap<i64, _> = log.producers().map(|p| (p.producer_id, p)).collect();
        for id in 1..4 {
            let expected = model.producer(id);
            let last = known.get(&id).map_or(-1, |producer| producer.last_sequence);
            let open = known.get(&id).map_or(-1, |producer| producer.transaction_start_offset);
            assert_eq!(
                (last, open),
                (model.next_sequence(id) - 1, expected.transaction.unwrap_or(-1)),
                "producer {id}"
            );
        }
        self.check_recovery();
    }

    fn check_recovery(&self) {
        let recovered = self.fixture.recovered();
        let model = &self.model;
        assert_eq!((recovered.start_offset(), recovered.end_offset()), (model.start, model.end));
        assert_eq!(recovered.producers, self.fixture.log.producers);
        if !self.trimmed {
            for epoch in 0..=self.epoch {
                assert_eq!(
                    recovered.end_offset_for_epoch(epoch),
                    model.epoch_end(epoch),
                    "epoch {epoch}"
                );
            }
            assert_eq!(recovered.size_bytes(), self.fixture.log.size_bytes());
        }
    }
}

proptest! {
    #![proptest_config(proptest_config(200))]

    #[test]
    #[ignore = "slow"]
    fn the_log_agrees_with_its_model(steps in steps()) {
        let mut run = ModelChecker::new();
        for step in &steps {
            if run.trimmed && matches!(step, LogOperation::Truncate { .. }) {
                // Truncates to before the only checkpoint with the producers from below the log
                // start offset.
                break;
            }
            run.apply(step);
            run.check();
        }
    }
}
