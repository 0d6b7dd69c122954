//! The shared state of a broker's transaction coordinators: AddPartitionsToTxn requests for several
//! of them, and their outgoing requests.

use crate::io::RequestToken;
use crate::txn::metadata::TopicPartition;
use kafkarium_protocol::error::ErrorCode;
use kafkarium_protocol::ids::BrokerId;
use kafkarium_protocol::peer::TxnMarker;
use std::collections::BTreeMap;
use std::sync::Arc;

/// A part of an AddPartitionsToTxn that is done.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct CompletedAddPartitions {
    pub request: u64,
    /// Which of its transactions.
    pub index: usize,
    pub error: ErrorCode,
}

/// The origin of a request to add partitions to transactions.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum AddPartitionsRequestOrigin {
    /// A client, in a version of the API.
    Client(RequestToken, i16),
    /// Another broker.
    Peer(BrokerId, u64),
    /// A leader on this broker, with the number of its request.
    Local(u64),
}

/// The partitions of one transaction in an AddPartitionsToTxn, with their results.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct AddPartitionsResult {
    /// The transactional id.
    pub id: Arc<str>,
    pub results: Vec<(TopicPartition, ErrorCode)>,
}

/// A message from a coordinator.
#[derive(Debug, Clone)]
pub(crate) enum OutgoingTxnCoordinatorMessage {
    /// Markers for a broker; the response has this number.
    Markers {
        /// The broker that leads the partitions.
        to: BrokerId,
        number: u64,
        markers: Vec<TxnMarker>,
    },
    /// An AddPartitionsToTxn is done.
    Added { requester: AddPartitionsRequestOrigin, results: Vec<AddPartitionsResult> },
}

#[derive(Debug, Clone)]
struct PendingAddPartitions {
    requester: AddPartitionsRequestOrigin,
    results: Vec<AddPartitionsResult>,
    left: usize,
}

/// Markers that were sent, without a response yet.
#[derive(Debug, Clone)]
pub(super) struct InFlightTxnMarkers {
    /// The partition of the coordinator that sent them.
    pub shard: i32,
    /// The markers, with the transactional ids that they belong to.
    pub markers: Vec<(Arc<str>, TxnMarker)>,
}

/// The state that a broker's transaction coordinators share: pending AddPartitionsToTxn requests,
/// sent markers, and outgoing messages.
#[derive(Debug, Clone, Default)]
pub struct CrossShardTxnState {
    adds: BTreeMap<u64, PendingAddPartitions>,
    sent: BTreeMap<u64, InFlightTxnMarkers>,
    last: u64,
    outgoing: Vec<OutgoingTxnCoordinatorMessage>,
}

impl CrossShardTxnState {
    /// Adds a coordinator's markers for a broker.
    pub(super) fn queue_markers(
        &mut self,
        to: BrokerId,
        shard: i32,
        markers: Vec<(Arc<str>, TxnMarker)>,
    ) {
        self.last += 1;
        let to_send = markers.iter().map(|(_, marker)| marker.clone()).collect();
        self.sent.insert(self.last, InFlightTxnMarkers { shard, markers });
        self.outgoing.push(OutgoingTxnCoordinatorMessage::Markers {
            to,
            number: self.last,
            markers: to_send,
        });
    }

    /// Removes and returns sent markers after a response or a failure.
    pub(super) fn take_sent_markers(&mut self, number: u64) -> Option<InFlightTxnMarkers> {
        self.sent.remove(&number)
    }

    /// Drops the requests of an unloaded coordinator.
    pub(super) fn drop_shard_markers(&mut self, shard: i32) {
        self.sent.retain(|_, sent| sent.shard != shard);
    }

    /// Registers an AddPartitionsToTxn and returns its number. It is done with its last
    /// transaction.
    pub(crate) fn begin_add_partitions(
        &mut self,
        requester: AddPartitionsRequestOrigin,
        results: Vec<AddPartitionsResult>,
    ) -> u64 {
        self.last += 1;
        let left = results.len();
        self.adds.insert(self.last, PendingAddPartitions { requester, results, left });
        if left == 0 {
            self.finish_add_partitions(self.last);
        }
        self.last
    }

    /// The partitions of one transaction each have a result of their own.
    pub(crate) fn set_add_partitions_results(
        &mut self,
        request: u64,
        index: usize,
        results: impl Fn(&TopicPartition) -> ErrorCode,
    ) {
        let Some(add) = self.adds.get_mut(&request) else { return };
        for (partition, result) in &mut add.results[index].results {
            if result.is_none() {
                *result = results(partition);
            }
        }
        add.left -= 1;
        if add.left == 0 {
            self.finish_add_partitions(request);
        }
    }

    /// Transactions of such requests are done.
    pub(super) fn complete_add_partitions_entries(&mut self, done: Vec<CompletedAddPartitions>) {
        for CompletedAddPartitions { request, index, error } in done {
            self.set_add_partitions_results(request, index, |_| error);
        }
    }

    fn finish_add_partitions(&mut self, request: u64) {
        let add = self.adds.remove(&request).expect("a request that is in progress");
        self.outgoing.push(OutgoingTxnCoordinatorMessage::Added {
            requester: add.requester,
            results: add.results,
        });
    }

    /// Removes and returns the coordinators' messages.
    pub(crate) fn take_outgoing_messages(&mut self) -> Vec<OutgoingTxnCoordinatorMessage> {
        std::mem::take(&mut self.outgoing)
    }
}
