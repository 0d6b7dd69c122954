//! WriteTxnMarkers (key 27, versions 1 and 2): the brokers of this program use a message of their own; this API is for
//! administrators who end a hanging transaction that no coordinator knows (KIP-664).

use crate::api::{BrokerApi, RequestContext};
use crate::broker::Broker;
use crate::io::Ctx;
use crate::txn::markers::MarkerRequester;
use kafka_protocol::messages::WriteTxnMarkersRequest;
use kafka_protocol::messages::write_txn_markers_request::{WritableTxnMarker, WritableTxnMarkerTopic};
use kafkarium_protocol::newer_versions::MARKER_VERSION;
use kafkarium_protocol::peer::TxnMarker;
use std::sync::Arc;

impl BrokerApi for WriteTxnMarkersRequest {
    fn handle(broker: &mut Broker, cx: &mut Ctx, RequestContext { token, .. }: RequestContext, request: Self) {
        let topic = |topic: &WritableTxnMarkerTopic| {
            let name: Arc<str> = Arc::from(topic.name.as_str());
            topic.partition_indexes.iter().map(|number| (Arc::clone(&name), *number)).collect::<Vec<_>>()
        };
        let marker = |marker: &WritableTxnMarker| TxnMarker {
            producer_id: marker.producer_id.0,
            producer_epoch: marker.producer_epoch,
            commits: marker.transaction_result,
            coordinator_epoch: marker.coordinator_epoch,
            // Version 1 does not have it: transaction version 0 applies.
            transaction_version: i16::try_from(MARKER_VERSION.get(&marker.unknown_tagged_fields)).unwrap_or(0),
            partitions: marker.topics.iter().flat_map(topic).collect(),
        };
        let markers = request.markers.iter().map(marker).collect();
        broker.write_markers(cx, MarkerRequester::Client(token), markers);
    }
}
