//! A member of a share group that reads for `consume`: it processes records one after the other, and acknowledges each.
//!
//! Invariants: it requests more records only after it has processed those that it has, as Kafka's consumer does. A new kind of acknowledgement applies to the
//! records that follow.
//!
//! Deliberately not here: the protocol (`client/share`), and how fast it processes (`readers`).

use crate::client::consumer::ConsumerRecord;
use crate::client::share::{Delivered, Fate, ShareConsumer, ShareOptions, Word};
use crate::client::{Answer, Machine, Turn};
use crate::common::language::{Acknowledgement, Consume};
use crate::sorted::Sorting;

/// About how many records it gets at once (`max.poll.records`).
const MAX_RECORDS: i32 = 500;
/// A request without a response has failed after this long, in milliseconds (`request.timeout.ms`).
const REQUEST_TIMEOUT_MS: u64 = 30_000;

/// See the module.
#[derive(Debug, Clone)]
pub struct Sharer {
    machine: ShareConsumer,
    word: Word,
    /// What it was handed and has not acknowledged.
    taken: Vec<Delivered>,
    /// Some acknowledgement was not confirmed.
    is_in_doubt: bool,
}

impl Sharer {
    /// The member that a command wants.
    pub fn new(command: &Consume, group: &str, member: String, max_wait_ms: u32) -> Sharer {
        let options = ShareOptions {
            group: group.to_owned(),
            member,
            topics: vec![command.topic.clone()],
            max_wait_ms,
            request_timeout_ms: REQUEST_TIMEOUT_MS,
            max_records: MAX_RECORDS,
            keeps_records: true,
        };
        let machine = ShareConsumer::new(options, 0);
        Sharer { machine, word: Word::Accept, taken: Vec::new(), is_in_doubt: false }
    }

    /// How it acknowledges records from now on.
    pub fn set_acknowledgement(&mut self, with: Acknowledgement) {
        self.word = match with {
            Acknowledgement::Accept => Word::Accept,
            Acknowledgement::Release => Word::Release,
            Acknowledgement::Reject => Word::Reject,
        };
    }

    /// Sets how many records it processes per second, and requests at once; `None`: no limit.
    pub fn set_pace(&mut self, records_per_s: Option<u32>) {
        let most = records_per_s.and_then(|records| i32::try_from(records).ok());
        self.machine.set_max_records(most.unwrap_or(MAX_RECORDS).clamp(1, MAX_RECORDS));
    }

    /// At most `limit` records, the oldest first.
    pub fn take_records(&mut self, limit: usize) -> Vec<ConsumerRecord> {
        let mut records = Vec::new();
        let mut held: Vec<Delivered> = self.machine.held().to_vec();
        held.order_by(|left, right| {
            (left.asked_ms, &left.partition, left.first).cmp(&(right.asked_ms, &right.partition, right.first))
        });
        for of in held {
            let left = i64::try_from(limit - records.len()).unwrap_or(i64::MAX);
            if left == 0 {
                break;
            }
            let last = of.last.min(of.first.saturating_add(left - 1));
            let part = Delivered { last, ..of };
            records.extend(self.machine.take_records(&part));
            self.taken.push(part);
        }
        records
    }

    /// Acknowledges the last records that were taken.
    pub fn processed(&mut self) {
        for of in std::mem::take(&mut self.taken) {
            self.machine.acknowledge(&of, self.word);
        }
        let in_doubt = |fate: Fate| fate != Fate::Kept;
        self.is_in_doubt |= self.machine.take_settled().iter().any(|settled| in_doubt(settled.fate));
        // What it was given is in what it holds.
        self.machine.take_delivered();
    }

    /// Whether every acknowledgement was confirmed.
    pub fn is_confirmed(&self) -> bool {
        !self.is_in_doubt
    }

    /// The protocol's machine.
    pub fn machine(&self) -> &ShareConsumer {
        &self.machine
    }

    /// Permanent errors since the last call.
    pub fn take_errors(&mut self) -> Vec<String> {
        self.machine.take_errors()
    }

    /// Acknowledges what was processed, gives back the rest, and leaves its group.
    pub fn leave(&mut self) {
        self.machine.leave();
    }
}

impl Machine for Sharer {
    fn turn(&mut self, now_ms: u64) -> Turn {
        let has_records = !self.machine.held().is_empty();
        self.machine.set_full(has_records);
        self.machine.turn(now_ms)
    }

    fn answer(&mut self, now_ms: u64, call: u64, answer: Answer) {
        self.machine.answer(now_ms, call, answer);
    }
}
