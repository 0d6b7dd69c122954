//! The requests of transaction coordinators to other brokers, and the responses.

use crate::broker::Broker;
use crate::io::Ctx;
use crate::rpc::{RpcPurpose, RpcTracker};
use crate::txn::markers::TxnMarkerRequester;
use crate::txn::{AddPartitionsRequestOrigin, AddPartitionsResult, OutgoingTxnCoordinatorMessage};
use kafkarium_protocol::error::ErrorCode;
use kafkarium_protocol::peer::{
    AddPartitionsToTxnResponse, PeerRequest, PeerResponse, WriteTxnMarkersRequest,
};

impl Broker {
    /// Sends the requests of coordinators, and passes on the results of markers. False if there
    /// were none.
    pub(crate) fn send_transaction_messages(&mut self, cx: &mut Ctx) -> bool {
        let mut results = self.replicas.take_marker_results();
        results.append(&mut self.groups.shared.marker_results);
        for (marker_id, error) in &results {
            self.on_marker_result(cx, *marker_id, *error);
        }
        let outgoing = self.txns.shared.take_outgoing_messages();
        let has_any = !results.is_empty() || !outgoing.is_empty();
        for message in outgoing {
            self.send_transaction_message(cx, message);
        }
        has_any
    }

    fn send_transaction_message(&mut self, cx: &mut Ctx, message: OutgoingTxnCoordinatorMessage) {
        match message {
            OutgoingTxnCoordinatorMessage::Markers { to, number, markers }
                if to == self.config.broker =>
            {
                self.write_markers(cx, TxnMarkerRequester::Local(number), markers);
            }
            OutgoingTxnCoordinatorMessage::Markers { to, number, markers } => {
                let request = PeerRequest::WriteTxnMarkers(WriteTxnMarkersRequest { markers });
                let timeout_ms = self.config.cluster.peer_request_timeout_ms;
                self.rpc.send_request(cx, to, RpcPurpose::TxnMarkers(number), request, timeout_ms);
            }
            OutgoingTxnCoordinatorMessage::Added { requester, results } => {
                self.respond_add_partitions(cx, requester, results)
            }
        }
    }

    /// Returns the results of AddPartitionsToTxn to the client or the partition leader that asked.
    fn respond_add_partitions(
        &mut self,
        cx: &mut Ctx,
        requester: AddPartitionsRequestOrigin,
        results: Vec<AddPartitionsResult>,
    ) {
        let flat = |results: Vec<AddPartitionsResult>| -> Vec<ErrorCode> {
            results.into_iter().flat_map(|added| added.results).map(|(_, error)| error).collect()
        };

        match requester {
            AddPartitionsRequestOrigin::Client(token, version) => {
                let response = crate::api::add_partitions_to_txn::build_response(version, results);
                cx.respond(token, response);
            }
            AddPartitionsRequestOrigin::Peer(broker, correlation_id) => {
                let response = AddPartitionsToTxnResponse { results: flat(results) };
                RpcTracker::send_response(
                    cx,
                    broker,
                    correlation_id,
                    PeerResponse::AddPartitionsToTxn(response),
                );
            }
            AddPartitionsRequestOrigin::Local(number) => {
                self.on_verification_result(cx, number, Some(flat(results)))
            }
        }
    }

    /// Handles another broker's response to a coordinator's markers; `None` if there was none.
    pub(crate) fn on_markers_response(
        &mut self,
        cx: &mut Ctx,
        number: u64,
        reply: Option<PeerResponse>,
    ) {
        let results = match reply {
            Some(PeerResponse::WriteTxnMarkers(response)) => Some(response.results),
            _ => None,
        };
        self.with_txn_coordinators(cx, |txns, cx, context| {
            txns.on_marker_results(cx, context, number, results.as_deref())
        });
    }

    /// Handles a coordinator's response to a leader's verification request; `None` if there was
    /// none.
    pub(crate) fn on_verification_response(
        &mut self,
        cx: &mut Ctx,
        number: u64,
        reply: Option<PeerResponse>,
    ) {
        let results = match reply {
            Some(PeerResponse::AddPartitionsToTxn(response)) => Some(response.results),
            _ => None,
        };
        self.on_verification_result(cx, number, results);
    }
}
