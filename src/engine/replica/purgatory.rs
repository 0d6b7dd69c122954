//! Waiting requests: Produce for replication or for the disk, DeleteRecords for followers (Kafka's
//! `DelayedProduce` and `DelayedDeleteRecords`), and transaction markers for replication. The
//! partitions store the waiting offsets in order; this module stores the requests.
//!
//! Invariant: a request gets one response: when its last partition is complete, or after its
//! timeout; none if its client has disconnected. Nothing is polled: the code that completes a
//! partition calls this module.

use super::leader::{PartitionLeaderState, PartitionOffsetWaiter};
use super::timers::ReplicaManagerTimer;
use super::{ReplicaManager, ReplicaManagerContext, leader_hint};
use crate::controller::image::MetadataImage;
use crate::io::{Ctx, Effect, RequestToken};
use crate::txn::markers::TxnMarkerId;
use kafka_protocol::messages::produce_response::{LeaderIdAndEpoch, NodeEndpoint};
use kafka_protocol::messages::{BrokerId as WireBroker, DeleteRecordsResponse, ProduceResponse};
use kafka_protocol::protocol::StrBytes;
use kafkarium_base::time::Instant;
use kafkarium_protocol::codec::Response;
use kafkarium_protocol::error::ErrorCode;
use kafkarium_protocol::ids::{ConnectionId, CurrentLeaderHint, PartitionId};
use std::collections::{BTreeMap, BTreeSet};

/// The response to a parked request, filled in as its partitions are done.
#[derive(Debug, Clone, PartialEq)]
pub(crate) enum DelayedOperationResponse {
    Produce(ProduceResponse),
    DeleteRecords(DeleteRecordsResponse),
    /// A marker of a transaction, which no client waits for.
    Marker {
        target: TxnMarkerId,
        error: ErrorCode,
    },
}

/// What a partition of a request waits for.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum PurgatoryCondition {
    /// The high watermark.
    Replicated,
    /// The leader's own disk.
    Persisted,
    /// The log starts of the in-sync replicas.
    Deleted,
}

/// Where a partition is in a response.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) struct ResponseIndex {
    /// The index of its topic.
    pub topic: usize,
    /// Its index within that topic.
    pub partition: usize,
}

/// One partition of a parked request.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct ParkedRequestPartition {
    pub at: ResponseIndex,
    pub partition: PartitionId,
    /// The offset it waits for.
    pub offset: i64,
    pub wait_for: PurgatoryCondition,
    pub is_done: bool,
}

/// The client that waits for a response.
#[derive(Debug, Clone, Copy)]
pub(crate) struct WaitingClient {
    token: RequestToken,
    connection: ConnectionId,
}

/// A request that waits.
#[derive(Debug, Clone)]
pub(crate) struct PurgatoryRequest {
    /// The client's request; `None` for a marker.
    client: Option<WaitingClient>,
    deadline: Option<Instant>,
    pending: DelayedOperationResponse,
    partitions: Vec<ParkedRequestPartition>,
    /// How many of its partitions are not done.
    waiting: usize,
}

/// All requests that wait.
#[derive(Debug, Clone, Default)]
pub(crate) struct Purgatory {
    /// The requests by id.
    parked: BTreeMap<u64, PurgatoryRequest>,
    by_connection: BTreeSet<(ConnectionId, u64)>,
    /// The id of the latest request.
    last: u64,
}

impl Purgatory {
    /// How many wait.
    pub(crate) fn len(&self) -> usize {
        self.parked.len()
    }

    /// The ids of the requests of a connection.
    pub(crate) fn request_ids_for(&self, connection: ConnectionId) -> Vec<u64> {
        self.by_connection
            .range((connection, 0)..=(connection, u64::MAX))
            .map(|(_, parked)| *parked)
            .collect()
    }

    /// Sets the low watermark in a DeleteRecords response.
    pub(crate) fn set_response_low_watermark(
        &mut self,
        wait: PartitionOffsetWaiter,
        low_watermark: i64,
    ) {
        if let Some(parked) = self.parked.get_mut(&wait.parked)
            && let DelayedOperationResponse::DeleteRecords(response) = &mut parked.pending
        {
            let at = parked.partitions[wait.index].at;
            response.topics[at.topic].partitions[at.partition].low_watermark = low_watermark;
        }
    }

    fn remove(&mut self, parked: u64) -> Option<PurgatoryRequest> {
        let taken = self.parked.remove(&parked)?;
        if let Some(WaitingClient { connection, .. }) = taken.client {
            self.by_connection.remove(&(connection, parked));
        }
        Some(taken)
    }
}

impl PartitionLeaderState {
    /// The requests that wait for a condition, in the order of their offsets.
    fn waiters_mut(
        &mut self,
        wait_for: PurgatoryCondition,
    ) -> &mut BTreeSet<PartitionOffsetWaiter> {
        match wait_for {
            PurgatoryCondition::Replicated => &mut self.waits_replicated,
            PurgatoryCondition::Persisted => &mut self.waits_persisted,
            PurgatoryCondition::Deleted => &mut self.waits_deleted,
        }
    }
}

impl ReplicaManager {
    /// Parks a request until each of its partitions is done, and returns its id. Without
    /// partitions, it responds at once and returns `None`.
    pub(crate) fn park_client_request(
        &mut self,
        cx: &mut Ctx,
        token: RequestToken,
        connection: ConnectionId,
        deadline: Option<Instant>,
        pending: DelayedOperationResponse,
        partitions: Vec<ParkedRequestPartition>,
    ) -> Option<u64> {
        self.park_request(
            cx,
            Some(WaitingClient { token, connection }),
            deadline,
            pending,
            partitions,
        )
    }

    /// Parks a client's request, or a marker without a client, as
    /// [`ReplicaManager::park_client_request`] does. This broker has to lead all of the partitions.
    pub(crate) fn park_request(
        &mut self,
        cx: &mut Ctx,
        client: Option<WaitingClient>,
        deadline: Option<Instant>,
        pending: DelayedOperationResponse,
        partitions: Vec<ParkedRequestPartition>,
    ) -> Option<u64> {
        if partitions.is_empty() {
            self.send_pending_response(cx, client, pending);
            return None;
        }

        self.purgatory.last += 1;
        let parked = self.purgatory.last;
        for (index, entry) in partitions.iter().enumerate() {
            let replica = self
                .partitions
                .get_mut(&entry.partition)
                .expect("a request waits for replicas that exist");
            let leader = replica.as_leader_mut().expect("a request waits for leaders");
            leader.waiters_mut(entry.wait_for).insert(PartitionOffsetWaiter {
                offset: entry.offset,
                parked,
                index,
            });
        }

        if let Some(at) = deadline {
            self.timers.set(at, ReplicaManagerTimer::Parked(parked));
        }

        let waiting = partitions.len();
        if let Some(WaitingClient { connection, .. }) = client {
            self.purgatory.by_connection.insert((connection, parked));
        }
        self.purgatory
            .parked
            .insert(parked, PurgatoryRequest { client, deadline, pending, partitions, waiting });
        Some(parked)
    }

    /// One partition of a parked request is done: sets its result, and responds if it was the last.
    /// The caller has removed `wait` from the leader's waiters.
    pub(crate) fn complete_partition_wait(
        &mut self,
        cx: &mut Ctx,
        env: &ReplicaManagerContext,
        id: PartitionId,
        wait: PartitionOffsetWaiter,
        error: ErrorCode,
    ) {
        let Some(parked) = self.purgatory.parked.get_mut(&wait.parked) else { return };
        let entry = &mut parked.partitions[wait.index];
        assert!(
            entry.partition == id && !entry.is_done,
            "a place is finished once, by its own partition"
        );

        entry.is_done = true;
        let at = entry.at;
        set_partition_error(&mut parked.pending, at, error, env.image, id);

        parked.waiting -= 1;
        if parked.waiting == 0 {
            let done = self.purgatory.remove(wait.parked).expect("just seen");
            self.complete_parked_request(cx, wait.parked, done);
        }
    }

    /// A parked request has timed out, with the partitions that are not done.
    pub(super) fn expire_parked_request(
        &mut self,
        cx: &mut Ctx,
        env: &ReplicaManagerContext,
        parked: u64,
    ) {
        let Some(mut expired) = self.purgatory.remove(parked) else { return };
        self.remove_request_waits(parked, &expired);

        for entry in expired.partitions.iter().filter(|entry| !entry.is_done) {
            set_partition_error(
                &mut expired.pending,
                entry.at,
                ErrorCode::RequestTimedOut,
                env.image,
                entry.partition,
            );
        }
        self.complete_parked_request(cx, parked, expired);
    }

    /// A parked request's client has disconnected.
    pub(super) fn cancel_parked_request(&mut self, parked: u64) {
        let Some(cancelled) = self.purgatory.remove(parked) else { return };
        self.remove_request_waits(parked, &cancelled);
        if let Some(at) = cancelled.deadline {
            self.timers.cancel(at, ReplicaManagerTimer::Parked(parked));
        }
    }

    /// This broker no longer leads a partition: ends all requests that wait for it.
    pub(super) fn fail_partition_waits(
        &mut self,
        cx: &mut Ctx,
        env: &ReplicaManagerContext,
        id: PartitionId,
        mut old: PartitionLeaderState,
    ) {
        for wait_for in [
            PurgatoryCondition::Replicated,
            PurgatoryCondition::Persisted,
            PurgatoryCondition::Deleted,
        ] {
            for wait in std::mem::take(old.waiters_mut(wait_for)) {
                self.complete_partition_wait(cx, env, id, wait, ErrorCode::NotLeaderOrFollower);
            }
        }
    }

    /// Removes a request from the waiters of its partitions that are not done.
    fn remove_request_waits(&mut self, parked: u64, request: &PurgatoryRequest) {
        for (index, entry) in
            request.partitions.iter().enumerate().filter(|(_, entry)| !entry.is_done)
        {
            let leader = self
                .partitions
                .get_mut(&entry.partition)
                .and_then(|replica| replica.as_leader_mut());
            if let Some(leader) = leader {
                let wait = PartitionOffsetWaiter { offset: entry.offset, parked, index };
                leader.waiters_mut(entry.wait_for).remove(&wait);
            }
        }
    }

    /// Responds to a request that was removed from the purgatory, and cancels its timer.
    fn complete_parked_request(&mut self, cx: &mut Ctx, parked: u64, done: PurgatoryRequest) {
        if let Some(at) = done.deadline {
            self.timers.cancel(at, ReplicaManagerTimer::Parked(parked));
        }
        self.send_pending_response(cx, done.client, done.pending);
    }

    /// Sends a response to its client. The result of a marker waits for
    /// [`ReplicaManager::take_marker_results`] instead.
    fn send_pending_response(
        &mut self,
        cx: &mut Ctx,
        client: Option<WaitingClient>,
        pending: DelayedOperationResponse,
    ) {
        let response = match pending {
            DelayedOperationResponse::Produce(response) => Response::Produce(response),
            DelayedOperationResponse::DeleteRecords(response) => Response::DeleteRecords(response),
            DelayedOperationResponse::Marker { target, error } => {
                self.marker_results.push((target, error));
                return;
            }
        };

        let token = client.expect("a client waits for a response").token;
        cx.push_effect(Effect::Respond { token, response });
    }
}

/// Writes an error (or none) into a parked response, with the leader if the client would have to
/// ask for it.
pub(crate) fn set_partition_error(
    pending: &mut DelayedOperationResponse,
    at: ResponseIndex,
    error: ErrorCode,
    image: &MetadataImage,
    id: PartitionId,
) {
    match pending {
        DelayedOperationResponse::Produce(response) => {
            let partition = &mut response.responses[at.topic].partition_responses[at.partition];
            partition.error_code = error.code();

            // The next leader may not have the records, so their offsets are withdrawn.
            if matches!(error, ErrorCode::NotLeaderOrFollower | ErrorCode::FencedLeaderEpoch) {
                partition.base_offset = -1;
                partition.log_append_time_ms = -1;
                partition.log_start_offset = -1;
                if let Some(hint) = leader_hint(image, id) {
                    partition.current_leader = leader_hint_to_wire(hint);
                    add_node_endpoint(response, image, hint);
                }
            }
        }
        DelayedOperationResponse::Marker { error: result, .. } => *result = error,
        DelayedOperationResponse::DeleteRecords(response) => {
            let partition = &mut response.topics[at.topic].partitions[at.partition];
            partition.error_code = error.code();
            if !error.is_none() {
                partition.low_watermark = -1;
            }
        }
    }
}

fn leader_hint_to_wire(hint: CurrentLeaderHint) -> LeaderIdAndEpoch {
    LeaderIdAndEpoch::default()
        .with_leader_id(WireBroker(hint.broker.map_or(-1, |broker| broker.0)))
        .with_leader_epoch(hint.epoch)
}

/// Adds a leader's address to a response, once (KIP-951).
fn add_node_endpoint(
    response: &mut ProduceResponse,
    image: &MetadataImage,
    hint: CurrentLeaderHint,
) {
    let Some(leader) = hint.broker else { return };
    let Some(broker) = image.brokers.get(&leader) else { return };
    if response.node_endpoints.iter().any(|endpoint| endpoint.node_id.0 == leader.0) {
        return;
    }

    response.node_endpoints.push(
        NodeEndpoint::default()
            .with_node_id(WireBroker(leader.0))
            .with_host(StrBytes::from_string(broker.host.clone()))
            .with_port(i32::from(broker.port))
            .with_rack(broker.rack.clone().map(StrBytes::from_string)),
    );
}
