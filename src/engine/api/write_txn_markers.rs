//! WriteTxnMarkers (key 27, versions 1 and 2): the brokers of this program use a message of their
//! own; this API is for administrators who end a hanging transaction that no coordinator knows
//! (KIP-664). The markers of both are written here; `txn/markers.rs` has the requests in progress
//! and the invariant.

use crate::api::{BrokerWideRequestHandler, RequestContext};
use crate::broker::Broker;
use crate::group::OFFSETS_TOPIC;
use crate::io::Ctx;
use crate::replica::resolve_topic_id;
use crate::rpc::RpcTracker;
use crate::txn::markers::{PendingMarkerWrite, TxnMarkerId, TxnMarkerRequester};
use indexmap::IndexMap;
use kafka_protocol::messages::write_txn_markers_request::{
    WritableTxnMarker, WritableTxnMarkerTopic,
};
use kafka_protocol::messages::{
    ProducerId, TopicName, WriteTxnMarkersRequest, WriteTxnMarkersResponse as WireResponse,
    write_txn_markers_response as wire,
};
use kafka_protocol::protocol::StrBytes;
use kafkarium_protocol::codec::Response;
use kafkarium_protocol::error::ErrorCode;
use kafkarium_protocol::ids::PartitionId;
use kafkarium_protocol::peer::{PeerResponse, TxnMarker, WriteTxnMarkersResponse};
use std::sync::Arc;

impl BrokerWideRequestHandler for WriteTxnMarkersRequest {
    fn handle(
        broker: &mut Broker,
        cx: &mut Ctx,
        RequestContext { token, .. }: RequestContext,
        request: Self,
    ) {
        let markers = request.markers.iter().map(parse_marker).collect();
        broker.write_markers(cx, TxnMarkerRequester::Client(token), markers);
    }
}

fn topic_partitions(topic: &WritableTxnMarkerTopic) -> Vec<(Arc<str>, i32)> {
    let name: Arc<str> = Arc::from(topic.name.as_str());
    topic.partition_indexes.iter().map(|number| (Arc::clone(&name), *number)).collect::<Vec<_>>()
}

fn parse_marker(marker: &WritableTxnMarker) -> TxnMarker {
    TxnMarker {
        producer_id: marker.producer_id.0,
        producer_epoch: marker.producer_epoch,
        commits: marker.transaction_result,
        coordinator_epoch: marker.coordinator_epoch,
        // Version 1 does not have it: transaction version 0 applies.
        transaction_version: marker.transaction_version.into(),
        partitions: marker.topics.iter().flat_map(topic_partitions).collect(),
    }
}

impl Broker {
    /// Writes markers. The request is answered when each has its result.
    pub(crate) fn write_markers(
        &mut self,
        cx: &mut Ctx,
        requester: TxnMarkerRequester,
        markers: Vec<TxnMarker>,
    ) {
        self.marker_writes.last += 1;
        let write = self.marker_writes.last;
        let results: Vec<Vec<ErrorCode>> =
            markers.iter().map(|marker| vec![ErrorCode::None; marker.partitions.len()]).collect();
        let left = results.iter().map(Vec::len).sum();
        self.marker_writes.writes.insert(
            write,
            PendingMarkerWrite { requester, markers: markers.clone(), results, left },
        );

        for (at, marker) in markers.iter().enumerate() {
            for (index, (topic, number)) in marker.partitions.iter().enumerate() {
                let marker_id = TxnMarkerId { write, marker: at, partition: index };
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
        marker_id: TxnMarkerId,
    ) -> Result<(), ErrorCode> {
        let name = TopicName(StrBytes::from_string(topic.to_owned()));
        let id = PartitionId::new(resolve_topic_id(&self.image, &name, uuid::Uuid::nil())?, number);
        if topic == OFFSETS_TOPIC {
            return self.with_group_coordinators(cx, |groups, cx, context| {
                groups.write_marker(cx, context, id, marker, marker_id)
            });
        }
        self.with_replica_manager(cx, |replicas, cx, rpc, env| {
            replicas.write_marker(cx, rpc, env, id, marker, marker_id)
        })
    }

    /// Stores the result of a marker.
    pub(crate) fn on_marker_result(
        &mut self,
        cx: &mut Ctx,
        marker_id: TxnMarkerId,
        error: ErrorCode,
    ) {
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
            TxnMarkerRequester::Client(token) => {
                let response = to_wire_response(&done.markers, &done.results);
                cx.respond(token, Response::WriteTxnMarkers(response));
            }
            TxnMarkerRequester::Peer(broker, correlation_id) => {
                let response = PeerResponse::WriteTxnMarkers(WriteTxnMarkersResponse {
                    results: done.results,
                });
                RpcTracker::send_response(cx, broker, correlation_id, response);
            }
            TxnMarkerRequester::Local(number) => {
                self.with_txn_coordinators(cx, |txns, cx, context| {
                    txns.on_marker_results(cx, context, number, Some(&done.results))
                });
            }
        }
    }
}

fn to_wire_response(markers: &[TxnMarker], results: &[Vec<ErrorCode>]) -> WireResponse {
    let markers =
        markers.iter().zip(results).map(|(marker, results)| marker_result(marker, results));
    WireResponse::default().with_markers(markers.collect())
}

fn marker_result(marker: &TxnMarker, results: &[ErrorCode]) -> wire::WritableTxnMarkerResult {
    let mut topics: IndexMap<&str, Vec<wire::WritableTxnMarkerPartitionResult>> = IndexMap::new();
    for ((topic, number), error) in marker.partitions.iter().zip(results) {
        let result = wire::WritableTxnMarkerPartitionResult::default()
            .with_partition_index(*number)
            .with_error_code(error.code());
        topics.entry(topic).or_default().push(result);
    }

    let topics = topics
        .into_iter()
        .map(|(topic, partitions)| {
            wire::WritableTxnMarkerTopicResult::default()
                .with_name(TopicName(StrBytes::from_string(topic.to_owned())))
                .with_partitions(partitions)
        })
        .collect();
    wire::WritableTxnMarkerResult::default()
        .with_producer_id(ProducerId(marker.producer_id))
        .with_topics(topics)
}
