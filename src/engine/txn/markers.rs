//! Transaction markers that this broker writes to the partitions it leads, for a coordinator or an administrator
//! (Kafka's `handleWriteTxnMarkersRequest`).
//!
//! Invariant: each marker of a request has one result, and the response is sent when all have one. A written marker is
//! below the high watermark, and if it ends offsets of groups, these are valid (KAFKA-17507).

use crate::broker::Broker;
use crate::group::OFFSETS_TOPIC;
use crate::io::{Ctx, RequestToken};
use crate::replica::resolve_topic;
use crate::rpc::Rpc;
use indexmap::IndexMap;
use kafka_protocol::messages::write_txn_markers_response as wire;
use kafka_protocol::messages::{ProducerId, TopicName, WriteTxnMarkersResponse as WireResponse};
use kafka_protocol::protocol::StrBytes;
use kafkarium_protocol::batch::Batch;
use kafkarium_protocol::codec::Response;
use kafkarium_protocol::error::ErrorCode;
use kafkarium_protocol::ids::{BrokerId, PartitionId};
use kafkarium_protocol::peer::{PeerResponse, TxnMarker, WriteTxnMarkersResponse};
use kafkarium_protocol::records::BatchBuilder;
use std::collections::BTreeMap;

/// The source of a request for markers.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum MarkerRequester {
    Client(RequestToken),
    /// The coordinator on another broker.
    Peer(BrokerId, u64),
    /// The coordinator on this broker, with the number of its request.
    Local(u64),
}

/// One marker in one partition, by its indexes in a request.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct MarkerId {
    /// The request.
    pub write: u64,
    /// The marker's index in the request.
    pub marker: usize,
    /// The partition's index in the marker.
    pub partition: usize,
}

#[derive(Debug, Clone)]
struct MarkerWrite {
    requester: MarkerRequester,
    markers: Vec<TxnMarker>,
    results: Vec<Vec<ErrorCode>>,
    left: usize,
}

/// All requests for markers in progress.
#[derive(Debug, Clone, Default)]
pub(crate) struct MarkerWrites {
    writes: BTreeMap<u64, MarkerWrite>,
    last: u64,
}

/// The control batch of a marker (`EndTransactionMarker`).
pub(crate) fn marker_batch(marker: &TxnMarker, wall_ms: i64) -> Batch {
    let kind: [u8; 4] = [0, 0, 0, u8::from(marker.commits)];
    let mut value = vec![0, 0];
    value.extend(marker.coordinator_epoch.to_be_bytes());
    let mut builder = BatchBuilder::new().producer(marker.producer_id, marker.producer_epoch, -1);
    builder.push(wall_ms, Some(&kind), Some(&value), &[]);
    builder.transactional().control().build().expect("a batch that is not compressed")
}

impl Broker {
    /// Writes markers. The request is answered when each has its result.
    pub(crate) fn write_markers(&mut self, cx: &mut Ctx, requester: MarkerRequester, markers: Vec<TxnMarker>) {
        self.marker_writes.last += 1;
        let write = self.marker_writes.last;
        let results: Vec<Vec<ErrorCode>> =
            markers.iter().map(|marker| vec![ErrorCode::None; marker.partitions.len()]).collect();
        let left = results.iter().map(Vec::len).sum();
        self.marker_writes.writes.insert(write, MarkerWrite { requester, markers: markers.clone(), results, left });
        for (at, marker) in markers.iter().enumerate() {
            for (index, (topic, number)) in marker.partitions.iter().enumerate() {
                let marker_id = MarkerId { write, marker: at, partition: index };
                if let Err(error) = self.write_marker(cx, topic, *number, marker, marker_id) {
                    self.on_marker_result(cx, marker_id, error);
                }
            }
        }
        if left == 0 {
            self.finish_marker_write(cx, write);
        }
    }

    fn write_marker(
        &mut self,
        cx: &mut Ctx,
        topic: &str,
        number: i32,
        marker: &TxnMarker,
        marker_id: MarkerId,
    ) -> Result<(), ErrorCode> {
        let name = TopicName(StrBytes::from_string(topic.to_owned()));
        let id = PartitionId::new(resolve_topic(&self.image, &name, uuid::Uuid::nil())?, number);
        if topic == OFFSETS_TOPIC {
            return self.with_groups(cx, |groups, cx, context| groups.write_marker(cx, context, id, marker, marker_id));
        }
        self.with_replicas(cx, |replicas, cx, rpc, env| replicas.write_marker(cx, rpc, env, id, marker, marker_id))
    }

    /// Stores the result of a marker.
    pub(crate) fn on_marker_result(&mut self, cx: &mut Ctx, marker_id: MarkerId, error: ErrorCode) {
        let Some(write) = self.marker_writes.writes.get_mut(&marker_id.write) else { return };
        write.results[marker_id.marker][marker_id.partition] = error;
        write.left -= 1;
        if write.left == 0 {
            self.finish_marker_write(cx, marker_id.write);
        }
    }

    fn finish_marker_write(&mut self, cx: &mut Ctx, write: u64) {
        let Some(done) = self.marker_writes.writes.remove(&write) else { return };
        match done.requester {
            MarkerRequester::Client(token) => {
                let response = to_wire_response(&done.markers, &done.results);
                cx.respond(token, Response::WriteTxnMarkers(response));
            }
            MarkerRequester::Peer(broker, correlation_id) => {
                let response = PeerResponse::WriteTxnMarkers(WriteTxnMarkersResponse { results: done.results });
                Rpc::respond(cx, broker, correlation_id, response);
            }
            MarkerRequester::Local(number) => {
                self.with_txns(cx, |txns, cx, context| {
                    txns.on_marker_results(cx, context, number, Some(&done.results))
                });
            }
        }
    }
}

fn to_wire_response(markers: &[TxnMarker], results: &[Vec<ErrorCode>]) -> WireResponse {
    let one = |(marker, results): (&TxnMarker, &Vec<ErrorCode>)| {
        let mut topics: IndexMap<&str, Vec<wire::WritableTxnMarkerPartitionResult>> = IndexMap::new();
        for ((topic, number), error) in marker.partitions.iter().zip(results) {
            let result = wire::WritableTxnMarkerPartitionResult::default()
                .with_partition_index(*number)
                .with_error_code(error.code());
            topics.entry(topic).or_default().push(result);
        }
        let of_topic = |(topic, partitions): (&str, Vec<_>)| {
            wire::WritableTxnMarkerTopicResult::default()
                .with_name(TopicName(StrBytes::from_string(topic.to_owned())))
                .with_partitions(partitions)
        };
        let topics = topics.into_iter().map(of_topic).collect();
        wire::WritableTxnMarkerResult::default().with_producer_id(ProducerId(marker.producer_id)).with_topics(topics)
    };
    WireResponse::default().with_markers(markers.iter().zip(results).map(one).collect())
}
