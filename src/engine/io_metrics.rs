//! What a broker measures of its disk, its links to other brokers, and its clients. Kafka has the same in
//! `LogFlushRateAndTimeMs`, `request-latency-avg` and `RequestsPerSec`.
//!
//! Invariant: no decision of the broker depends on these values.
//!
//! Not here: which values are a problem (the observer's `diagnosis`).

use crate::io::{Ctx, Effect, Input};
use kafkarium_protocol::codec::Request;
use kafkarium_protocol::ids::BrokerId;
use kafkarium_protocol::peer::PeerSendStamp;
use std::collections::{BTreeMap, VecDeque};

/// The measurements of one broker since its start. Times are milliseconds of the cluster's monotonic clock.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct BrokerIoMetrics {
    /// The start of the oldest write that is not persisted yet.
    pub oldest_pending_write_ms: Option<u64>,
    /// The start and the end of the last persisted write.
    pub last_write_ms: Option<(u64, u64)>,
    /// The stamp of the last message to each broker.
    pub sent: BTreeMap<BrokerId, PeerSendStamp>,
    pub received: BTreeMap<BrokerId, PeerMessageArrivalMetrics>,
    /// When a client last sent Produce, Fetch or ShareFetch.
    pub last_data_request_ms: Option<u64>,
}

/// The messages that have arrived from one other broker.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct PeerMessageArrivalMetrics {
    /// The stamp of the message that was sent last.
    pub newest: PeerSendStamp,
    /// When that message arrived.
    pub arrived_at_ms: u64,
    /// How many messages before it have not arrived.
    pub missing: u64,
}

/// Measures the inputs and effects of a broker's steps.
#[derive(Debug, Clone, Default)]
pub(crate) struct BrokerIoMeter {
    metrics: BrokerIoMetrics,
    /// The sequence number and start of writes that are not persisted: only the first of each millisecond.
    pending_writes: VecDeque<(u64, u64)>,
}

impl BrokerIoMeter {
    pub(crate) fn on_input(&mut self, now_ms: u64, input: &Input) {
        match input {
            Input::Request { request: Request::Produce(_) | Request::Fetch(_) | Request::ShareFetch(_), .. } => {
                self.metrics.last_data_request_ms = Some(now_ms);
            }
            Input::Peer { from, message } => self.record_peer_message(now_ms, *from, message.stamp),
            Input::Persisted { seq } => {
                let persisted = self.pending_writes.partition_point(|(pending, _)| pending <= seq);
                if let Some((_, started_ms)) = self.pending_writes.drain(..persisted).next() {
                    self.metrics.last_write_ms = Some((started_ms, now_ms));
                }
            }
            _ => {}
        }
    }

    fn record_peer_message(&mut self, now_ms: u64, from: BrokerId, stamp: PeerSendStamp) {
        let first = PeerMessageArrivalMetrics { newest: stamp, arrived_at_ms: now_ms, missing: 0 };
        let known = self.metrics.received.entry(from).or_insert(first);
        if stamp.seq > known.newest.seq {
            *known = PeerMessageArrivalMetrics { missing: known.missing + (stamp.seq - known.newest.seq - 1), ..first };
        } else if stamp.sent_at_ms > known.newest.sent_at_ms {
            // The sender has restarted.
            *known = first;
        } else {
            // A later message has overtaken it.
            known.missing = known.missing.saturating_sub(1);
        }
    }

    /// Stamps the messages of a step, and notes its write.
    pub(crate) fn on_step_end(&mut self, cx: &mut Ctx) {
        let now_ms = cx.now.as_millis();
        if cx.has_written() && self.pending_writes.back().is_none_or(|(_, started_ms)| *started_ms < now_ms) {
            self.pending_writes.push_back((cx.persist_seq(), now_ms));
        }
        for effect in cx.effects_mut() {
            if let Effect::Send { to, message } = effect {
                let last = self.metrics.sent.entry(*to).or_default();
                *last = PeerSendStamp { seq: last.seq + 1, sent_at_ms: now_ms };
                message.stamp = *last;
            }
        }
    }

    pub(crate) fn snapshot(&self) -> BrokerIoMetrics {
        let oldest_pending_write_ms = self.pending_writes.front().map(|(_, started_ms)| *started_ms);
        BrokerIoMetrics { oldest_pending_write_ms, ..self.metrics.clone() }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn missing_after(stamps: &[(u64, u64)]) -> u64 {
        let mut meter = BrokerIoMeter::default();
        for (seq, sent_at_ms) in stamps.iter().copied() {
            meter.record_peer_message(100, BrokerId(2), PeerSendStamp { seq, sent_at_ms });
        }
        meter.snapshot().received[&BrokerId(2)].missing
    }

    #[test]
    fn only_a_gap_in_the_sequence_counts_as_loss() {
        assert_eq!(missing_after(&[(1, 10), (2, 11), (5, 12)]), 2);
        assert_eq!(missing_after(&[(1, 10), (3, 12), (2, 11)]), 0, "reordered");
        assert_eq!(missing_after(&[(70, 10), (71, 11)]), 0, "the receiver has restarted");
        assert_eq!(missing_after(&[(70, 10), (1, 50), (2, 51)]), 0, "the sender has restarted");
    }
}
