//! Requests in flight to other brokers, with their receivers and timeouts. A response that is late,
//! repeated or from another broker is dropped. There are no retries here: the sender decides what
//! follows an error.

use crate::io::{Ctx, RequestToken};
use kafkarium_base::time::{Instant, Wake};
use kafkarium_protocol::ids::BrokerId;
use kafkarium_protocol::peer::{PeerMessage, PeerMessageBody, PeerRequest, PeerResponse};
use std::collections::{BTreeMap, BTreeSet};

/// The part of the broker that gets the response.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum RpcPurpose {
    Quorum,
    /// The broker's lifecycle: registration, heartbeats.
    Lifecycle,
    /// A leader's change of an ISR.
    AlterPartition,
    /// A block of producer ids.
    ProducerIds,
    /// A client's request that was forwarded.
    Forward(RequestToken),
    /// The broker's own request for missing topics.
    AutoCreate,
    /// A follower's fetch from a leader.
    ReplicaFetch,
    /// An empty fetch behind one that is overdue, to find out whether that one is lost.
    ReplicaFetchProbe,
    /// Transaction markers, by their number.
    TxnMarkers(u64),
    /// The verification of a transaction for a leader, by its number.
    Verification(u64),
    /// A request about a share partition, by its number.
    ShareState(u64),
    /// The fencing of a producer whose request gets an injected error.
    FenceProducer(RequestToken),
}

/// A request in flight.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct InFlightRpc {
    /// Its correlation id.
    pub id: u64,
    /// The receiver.
    pub to: BrokerId,
    pub purpose: RpcPurpose,
    /// When it times out.
    pub deadline: Instant,
}

/// Why a request got no response.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum RpcFailure {
    /// Its deadline passed.
    TimedOut,
    /// The connection was reset.
    LinkDown,
}

/// The result of a request.
#[derive(Debug, Clone, PartialEq)]
pub struct PeerRequestResult {
    pub request: InFlightRpc,
    /// The response, or why there is none.
    pub outcome: Result<PeerResponse, RpcFailure>,
}

/// All requests of a broker in flight.
#[derive(Debug, Clone, Default)]
pub struct RpcTracker {
    last_id: u64,
    in_flight: BTreeMap<u64, InFlightRpc>,
    deadlines: BTreeSet<(Instant, u64)>,
}

impl RpcTracker {
    /// Starts with no requests. The ids depend on the incarnation, so that responses to a previous
    /// process match nothing.
    pub(crate) fn for_incarnation(incarnation: uuid::Uuid) -> RpcTracker {
        RpcTracker { last_id: incarnation.as_u64_pair().1 >> 8, ..RpcTracker::default() }
    }

    /// Sends and stores a request. Returns its correlation id.
    pub fn send_request(
        &mut self,
        cx: &mut Ctx,
        to: BrokerId,
        purpose: RpcPurpose,
        request: PeerRequest,
        timeout_ms: u64,
    ) -> u64 {
        assert!(to != cx.broker, "a broker sends no request to itself");
        self.last_id += 1;
        let id = self.last_id;
        // A request that timed out at once would be sent again at the same instant, for ever.
        self.track(InFlightRpc {
            id,
            to,
            purpose,
            deadline: cx.now.plus_millis(timeout_ms.max(1)),
        });

        let message = PeerMessage::new(id, PeerMessageBody::Request(request));
        cx.send_to_peer(to, PeerMessage { timeout_ms: Some(timeout_ms), ..message });
        id
    }

    /// Waits for the response to a request until its deadline. A request that has timed out can be
    /// tracked again.
    pub(crate) fn track(&mut self, request: InFlightRpc) {
        self.deadlines.insert((request.deadline, request.id));
        self.in_flight.insert(request.id, request);
    }

    /// Responds to another broker's request.
    pub fn send_response(cx: &mut Ctx, to: BrokerId, correlation_id: u64, response: PeerResponse) {
        cx.send_to_peer(to, PeerMessage::new(correlation_id, PeerMessageBody::Response(response)));
    }

    /// The request for a response, if it is still in flight.
    pub(crate) fn take_request(&mut self, from: BrokerId, id: u64) -> Option<InFlightRpc> {
        if self.in_flight.get(&id)?.to != from {
            return None;
        }
        let request = self.in_flight.remove(&id)?;
        self.deadlines.remove(&(request.deadline, id));
        Some(request)
    }

    /// Removes and returns requests that have timed out.
    pub fn expire(&mut self, now: Instant) -> Vec<PeerRequestResult> {
        let mut expired = Vec::new();
        while let Some(&(deadline, id)) = self.deadlines.first() {
            if deadline > now {
                break;
            }
            self.deadlines.pop_first();
            let request =
                self.in_flight.remove(&id).expect("a deadline belongs to a request in flight");
            expired.push(PeerRequestResult { request, outcome: Err(RpcFailure::TimedOut) });
        }
        expired
    }

    /// Removes and returns requests to a peer whose connection was reset.
    pub(crate) fn fail_requests_to(&mut self, peer: BrokerId) -> Vec<PeerRequestResult> {
        self.fail_matching(peer, |_| true)
    }

    /// Gives up some requests to a peer, selected by their purpose. They end as if the connection
    /// had been reset.
    pub(crate) fn fail_matching(
        &mut self,
        peer: BrokerId,
        matches: impl Fn(RpcPurpose) -> bool,
    ) -> Vec<PeerRequestResult> {
        let matches = |request: &&InFlightRpc| request.to == peer && matches(request.purpose);
        let ids: Vec<u64> =
            self.in_flight.values().filter(matches).map(|request| request.id).collect();
        ids.into_iter()
            .filter_map(|id| self.take_request(peer, id))
            .map(|request| PeerRequestResult { request, outcome: Err(RpcFailure::LinkDown) })
            .collect()
    }

    /// When the next request times out.
    pub fn next_wake(&self) -> Option<Wake> {
        self.deadlines
            .first()
            .map(|&(at, _)| Wake { at, reason: "request to another broker times out" })
    }
}
