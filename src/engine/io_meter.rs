//! Takes the measurements of `io_metrics.rs` in each step of a broker, and stamps its messages so
//! that their receivers can measure too.

use crate::io::{Ctx, Effect, Input};
use crate::io_metrics::{BrokerIoMetrics, PeerMessageArrivalMetrics};
use kafkarium_protocol::codec::Request;
use kafkarium_protocol::ids::BrokerId;
use kafkarium_protocol::peer::{
    PeerConnection, PeerMessage, PeerMessageBody, PeerResponse, PeerSendStamp,
};
use std::collections::{BTreeMap, VecDeque};

/// Measures the inputs and effects of a broker's steps.
#[derive(Debug, Clone, Default)]
pub(crate) struct BrokerIoMeter {
    metrics: BrokerIoMetrics,
    /// The sequence number and start of writes that are not persisted: only the first of each
    /// millisecond.
    pending_writes: VecDeque<(u64, u64)>,
    /// The sequence number of the last message on each connection to another broker.
    sent_seqs: BTreeMap<(BrokerId, PeerConnection), u64>,
    /// The stamp of the newest message on each connection from another broker.
    received_stamps: BTreeMap<(BrokerId, PeerConnection), PeerSendStamp>,
}

impl BrokerIoMeter {
    pub(crate) fn on_input(&mut self, now_ms: u64, input: &Input) {
        match input {
            Input::Request {
                request: Request::Produce(_) | Request::Fetch(_) | Request::ShareFetch(_),
                ..
            } => {
                self.metrics.last_data_request_ms = Some(now_ms);
            }
            Input::Peer { from, message } => self.record_peer_message(now_ms, *from, message),
            Input::Persisted { seq } => {
                let persisted = self.pending_writes.partition_point(|(pending, _)| pending <= seq);
                if let Some((_, started_ms)) = self.pending_writes.drain(..persisted).next() {
                    self.metrics.last_write_ms = Some((started_ms, now_ms));
                }
            }
            _ => {}
        }
    }

    /// Records when a broker's message has arrived, and counts missing messages by the gaps in the
    /// sequence numbers of its connection.
    fn record_peer_message(&mut self, now_ms: u64, from: BrokerId, message: &PeerMessage) {
        let stamp = message.stamp;
        let first = PeerMessageArrivalMetrics {
            newest: stamp,
            arrived_at_ms: now_ms,
            missing: 0,
            last_fetch_response_ms: None,
        };
        let arrivals = self.metrics.received.entry(from).or_insert(first);
        if stamp.sent_at_ms >= arrivals.newest.sent_at_ms {
            arrivals.newest = stamp;
            arrivals.arrived_at_ms = now_ms;
        }
        if let PeerMessageBody::Response(PeerResponse::ReplicaFetch(response)) = &message.body
            && response.error.is_none()
        {
            arrivals.last_fetch_response_ms = Some((stamp.sent_at_ms, now_ms));
        }

        let newest = self.received_stamps.entry((from, message.connection())).or_insert(stamp);
        if stamp.seq > newest.seq {
            arrivals.missing += stamp.seq - newest.seq - 1;
            *newest = stamp;
        } else if stamp.sent_at_ms > newest.sent_at_ms {
            // The sender has restarted.
            arrivals.missing = 0;
            *newest = stamp;
        } else if stamp.seq < newest.seq {
            // A later message has overtaken it.
            arrivals.missing = arrivals.missing.saturating_sub(1);
        }
        arrivals.missing += u64::from(stamp.retransmissions);
    }

    /// Stamps the messages of a step, and notes its write.
    pub(crate) fn on_step_end(&mut self, cx: &mut Ctx) {
        let now_ms = cx.now.as_millis();
        if cx.has_written()
            && self.pending_writes.back().is_none_or(|(_, started_ms)| *started_ms < now_ms)
        {
            self.pending_writes.push_back((cx.persist_seq(), now_ms));
        }
        for effect in cx.effects_mut() {
            if let Effect::Send { to, message } = effect {
                let seq = self.sent_seqs.entry((*to, message.connection())).or_default();
                *seq += 1;
                message.stamp = PeerSendStamp { seq: *seq, sent_at_ms: now_ms, retransmissions: 0 };
                self.metrics.sent.insert(*to, message.stamp);
            }
        }
    }

    pub(crate) fn snapshot(&self) -> BrokerIoMetrics {
        let oldest_pending_write_ms =
            self.pending_writes.front().map(|(_, started_ms)| *started_ms);
        BrokerIoMetrics { oldest_pending_write_ms, ..self.metrics.clone() }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use kafkarium_protocol::error::ErrorCode;
    use kafkarium_protocol::peer::{BeginQuorumEpochRequest, PeerRequest, ReplicaFetchResponse};

    fn control_message(seq: u64, sent_at_ms: u64) -> PeerMessage {
        let request = PeerRequest::BeginQuorumEpoch(BeginQuorumEpochRequest {
            epoch: 1,
            leader: BrokerId(2),
        });
        let stamp = PeerSendStamp { seq, sent_at_ms, retransmissions: 0 };
        PeerMessage { stamp, ..PeerMessage::new(seq, PeerMessageBody::Request(request)) }
    }

    fn arrivals_after(
        messages: impl IntoIterator<Item = PeerMessage>,
    ) -> PeerMessageArrivalMetrics {
        let mut meter = BrokerIoMeter::default();
        for message in messages {
            meter.record_peer_message(100, BrokerId(2), &message);
        }
        meter.snapshot().received[&BrokerId(2)]
    }

    fn missing_after(stamps: &[(u64, u64)]) -> u64 {
        arrivals_after(stamps.iter().map(|(seq, sent_at_ms)| control_message(*seq, *sent_at_ms)))
            .missing
    }

    #[test]
    fn a_fetch_response_that_heartbeats_overtake_is_slow_and_not_lost() {
        let response =
            ReplicaFetchResponse { error: ErrorCode::None, session_id: 1, partitions: Vec::new() };
        let body = PeerMessageBody::Response(PeerResponse::ReplicaFetch(response));
        let late = PeerMessage { body, ..control_message(1, 10) };

        let arrivals = arrivals_after([control_message(1, 20), control_message(2, 90), late]);
        assert_eq!((arrivals.missing, arrivals.newest.sent_at_ms), (0, 90));
        assert_eq!(arrivals.last_fetch_response_ms, Some((10, 100)));
    }

    #[test]
    fn retransmissions_count_as_loss() {
        let mut message = control_message(2, 20);
        message.stamp.retransmissions = 3;
        assert_eq!(arrivals_after([control_message(1, 10), message]).missing, 3);
    }

    #[test]
    fn a_gap_in_the_sequence_counts_as_loss() {
        assert_eq!(missing_after(&[(1, 10), (2, 11), (5, 12)]), 2);
        assert_eq!(missing_after(&[(1, 10), (3, 12), (2, 11)]), 0, "reordered");
        assert_eq!(missing_after(&[(70, 10), (71, 11)]), 0, "the receiver has restarted");
        assert_eq!(missing_after(&[(70, 10), (1, 50), (2, 51)]), 0, "the sender has restarted");
    }
}
