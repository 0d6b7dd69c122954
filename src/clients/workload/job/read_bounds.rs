//! Where a read starts and ends in each partition: `--until`, and numbers that may be times.

use crate::share_member::WorkloadShareConsumer;
use kafkarium_client::consumer::{Consumer, ConsumerOptions, EndOffsetRule, StartOffset};
use kafkarium_client::{Client, ClientRequestResult, ClientStateMachineOutput};
use kafkarium_protocol::records::Record;
use std::ops::Range;

/// The first record of a partition that a job does not read.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ReadEnd {
    /// The record with this offset.
    Offset(i64),
    /// The first record with this timestamp or a later one, in milliseconds since 1970.
    Timestamp(i64),
}

impl ReadEnd {
    /// Whether the read of a partition ends before this record.
    pub(super) fn excludes(self, record: &Record) -> bool {
        match self {
            ReadEnd::Offset(offset) => record.offset >= offset,
            ReadEnd::Timestamp(at_ms) => record.timestamp >= at_ms,
        }
    }
}

/// Looks up the end offsets of a topic before the job's consumer starts, or beside a member of a
/// share group, whose protocol has none.
#[derive(Debug, Clone)]
pub(super) struct EndOffsetLookup(Consumer);

impl EndOffsetLookup {
    /// The ids of its requests. A late response must not reach the job's consumer.
    pub(super) const REQUEST_IDS: Range<u64> = 1 << 62..1 << 63;

    /// With `read_committed`, the ends are the last stable offsets.
    pub(super) fn new(
        topic: &str,
        options: ConsumerOptions,
        read_committed: bool,
    ) -> EndOffsetLookup {
        let options = ConsumerOptions {
            start: StartOffset::Latest,
            read_committed,
            end_rule: EndOffsetRule::LastFetched,
            reports_gaps: false,
            ..options
        };
        EndOffsetLookup(Consumer::new(&[topic.to_owned()], options))
    }

    /// The ends of the partitions with a leader, once all are known. After a permanent error, which
    /// the job's consumer gets too, it does not wait.
    pub(super) fn ends(&mut self, leaderless: &[i32]) -> Option<Vec<i64>> {
        self.0.take_batches();
        if !self.0.take_errors().is_empty() {
            return Some(Vec::new());
        }

        self.0.positions().next()?;
        let with_leader = self.0.positions().filter(|(at, ..)| !leaderless.contains(&at.partition));
        with_leader.map(|(_, next, _)| next).collect()
    }

    /// Passes the ends that are listed so far to a member, before any record is fetched from there.
    /// Returns whether the lookup has ended, which it also does after a permanent error.
    pub(super) fn pass_ends_to(&mut self, member: &mut WorkloadShareConsumer) -> bool {
        let listed = self.0.positions().filter_map(|(at, next, _)| Some((at.clone(), next?)));
        let listed = Vec::from_iter(listed);
        for (partition, end) in &listed {
            member.set_end_offset(partition.partition, *end);
            self.0.revoke(partition);
        }

        let has_all = !listed.is_empty() && self.0.positions().next().is_none();
        has_all || !self.0.take_errors().is_empty()
    }
}

impl Client for EndOffsetLookup {
    fn poll(&mut self, now_ms: u64) -> ClientStateMachineOutput {
        let mut output = self.0.poll(now_ms);
        output.requests.iter_mut().for_each(|request| request.id += Self::REQUEST_IDS.start);
        output
    }

    fn on_result(&mut self, now_ms: u64, call: u64, result: ClientRequestResult) {
        self.0.on_result(now_ms, call - Self::REQUEST_IDS.start, result);
    }
}
