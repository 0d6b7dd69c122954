//! Transaction markers that this broker writes to the partitions it leads, for a coordinator or an
//! administrator (Kafka's `handleWriteTxnMarkersRequest`): the requests in progress.
//! `api/write_txn_markers.rs` executes them.
//!
//! Invariant: each marker of a request has one result, and the response is sent when all have one.
//! A written marker is below the high watermark, and if it ends offsets of groups, these are valid
//! (KAFKA-17507).

use crate::io::RequestToken;
use kafkarium_protocol::batch::Batch;
use kafkarium_protocol::error::ErrorCode;
use kafkarium_protocol::ids::BrokerId;
use kafkarium_protocol::peer::TxnMarker;
use kafkarium_protocol::records::BatchBuilder;
use std::collections::BTreeMap;

/// The source of a request for markers.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum TxnMarkerRequester {
    Client(RequestToken),
    /// The coordinator on another broker.
    Peer(BrokerId, u64),
    /// The coordinator on this broker, with the number of its request.
    Local(u64),
}

/// One marker in one partition, by its indexes in a request.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct TxnMarkerId {
    /// The request.
    pub write: u64,
    /// The marker's index in the request.
    pub marker: usize,
    /// The partition's index in the marker.
    pub partition: usize,
}

#[derive(Debug, Clone)]
pub(crate) struct PendingMarkerWrite {
    pub(crate) requester: TxnMarkerRequester,
    pub(crate) markers: Vec<TxnMarker>,
    pub(crate) results: Vec<Vec<ErrorCode>>,
    pub(crate) left: usize,
}

/// All requests for markers in progress.
#[derive(Debug, Clone, Default)]
pub(crate) struct PendingMarkerWrites {
    pub(crate) writes: BTreeMap<u64, PendingMarkerWrite>,
    pub(crate) last: u64,
}

/// The control batch of a marker (`EndTransactionMarker`).
pub(crate) fn marker_batch(marker: &TxnMarker, wall_ms: i64) -> Batch {
    let kind: [u8; 4] = [0, 0, 0, u8::from(marker.commits)];
    let mut value = vec![0, 0];
    value.extend(marker.coordinator_epoch.to_be_bytes());
    let mut builder =
        BatchBuilder::new().with_producer(marker.producer_id, marker.producer_epoch, -1);
    builder.push(wall_ms, Some(&kind), Some(&value), &[]);
    builder.mark_transactional().mark_control().build().expect("a batch that is not compressed")
}
