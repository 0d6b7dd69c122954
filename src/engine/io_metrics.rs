//! What a broker measures of its disk, its links to other brokers, and its clients. Kafka has the
//! same in `LogFlushRateAndTimeMs`, `request-latency-avg` and `RequestsPerSec`.
//!
//! Invariant: no decision of the broker depends on these values.
//!
//! Not here: measuring (`io_meter.rs`), and which values are a problem (the observer's
//! `io_anomalies`).

use kafkarium_protocol::ids::BrokerId;
use kafkarium_protocol::peer::PeerSendStamp;
use std::collections::BTreeMap;

/// The measurements of one broker since its start. Times are milliseconds of the cluster's
/// monotonic clock.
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
    /// How many messages before it have not arrived, or had to be retransmitted.
    pub missing: u64,
    /// When the last successful response to a follower's fetch was sent, and when it arrived. On a
    /// throttled link only these are slow.
    pub last_fetch_response_ms: Option<(u64, u64)>,
}
