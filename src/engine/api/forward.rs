//! Requests for the active controller: handled here if it is on this broker, otherwise forwarded to it, or held for a
//! while if there is none (Kafka's `ForwardingManager`). After the timeout the response is REQUEST_TIMED_OUT, which
//! clients retry.

use crate::active_controller::RequestOrigin;
use crate::api::{AdminApi, RequestContext};
use crate::broker::Broker;
use crate::controller::admin::Requester;
use crate::io::{Ctx, RequestToken, Wake};
use crate::rpc::{Rpc, RpcFailure, RpcPurpose};
use crate::time::Instant;
use kafkarium_protocol::api::for_each_admin_api;
use kafkarium_protocol::codec::{AdminRequest, Response};
use kafkarium_protocol::error::ErrorCode;
use kafkarium_protocol::peer::{ForwardRequest, ForwardResponse, PeerRequest, PeerResponse};
use std::collections::{BTreeMap, BTreeSet};

/// How long an admin request may wait for a controller, in milliseconds (`request.timeout.ms` of Kafka's brokers).
const FORWARD_TIMEOUT_MS: u64 = 30_000;

/// The pause after a failed attempt, in milliseconds: a former controller refuses at once, and would otherwise get the
/// request again immediately.
const RETRY_BACKOFF_MS: u64 = 20;

/// A request in progress.
#[derive(Debug, Clone)]
struct PendingForward {
    request: ForwardRequest,
    deadline: Instant,
}

/// The requests in progress, including those that wait for a controller.
#[derive(Debug, Clone, Default)]
pub struct ForwardQueue {
    pending: BTreeMap<RequestToken, PendingForward>,
    unsent: BTreeSet<RequestToken>,
    /// Requests that wait before a retry, by the time of the retry.
    backing_off: BTreeSet<(Instant, RequestToken)>,
    deadlines: BTreeSet<(Instant, RequestToken)>,
}

impl ForwardQueue {
    pub fn len(&self) -> usize {
        self.pending.len()
    }

    pub fn is_empty(&self) -> bool {
        self.pending.is_empty()
    }

    /// Removes an answered request.
    pub fn complete(&mut self, token: RequestToken) {
        if let Some(forward) = self.pending.remove(&token) {
            self.unsent.remove(&token);
            self.backing_off.retain(|(_, backing_off)| *backing_off != token);
            self.deadlines.remove(&(forward.deadline, token));
        }
    }

    /// Retries a request after a pause, with the controller of that time.
    pub fn retry(&mut self, now: Instant, token: RequestToken) {
        if self.pending.contains_key(&token) {
            self.backing_off.insert((now.plus_millis(RETRY_BACKOFF_MS), token));
        }
    }

    /// Ends the pause of requests that are due for a retry.
    fn end_backoffs(&mut self, now: Instant) {
        while let Some(&(at, token)) = self.backing_off.first()
            && at <= now
        {
            self.backing_off.pop_first();
            self.unsent.insert(token);
        }
    }

    /// When the first pause or timeout ends.
    pub fn next_wake(&self) -> Option<Wake> {
        let over = self.deadlines.first().map(|&(at, _)| Wake { at, reason: "admin request times out" });
        let backoff = self.backing_off.first().map(|&(at, _)| Wake { at, reason: "passes an admin request on again" });
        Wake::earlier(over, backoff)
    }

    fn add(&mut self, token: RequestToken, forward: PendingForward) {
        self.deadlines.insert((forward.deadline, token));
        self.unsent.insert(token);
        self.pending.insert(token, forward);
    }

    fn take_expired(&mut self, now: Instant) -> Vec<(RequestToken, PendingForward)> {
        let mut expired = Vec::new();
        while let Some(&(deadline, token)) = self.deadlines.first() {
            if deadline > now {
                break;
            }
            self.deadlines.pop_first();
            self.unsent.remove(&token);
            self.backing_off.retain(|(_, backing_off)| *backing_off != token);
            expired.extend(self.pending.remove(&token).map(|forward| (token, forward)));
        }
        expired
    }
}

impl Broker {
    /// Accepts a client's request for the controller.
    pub(crate) fn forward(&mut self, cx: &mut Ctx, caller: RequestContext, request: AdminRequest) {
        let deadline = cx.now.plus_millis(FORWARD_TIMEOUT_MS);
        let principal = self.principal_of(caller.connection).to_owned();
        let forward = ForwardRequest { header: caller.header, request, principal: Some(principal) };
        self.forwards.add(caller.token, PendingForward { request: forward, deadline });
        self.resend_forwards(cx);
    }

    /// Sends requests that waited for a controller, if there is one now.
    pub(crate) fn resend_forwards(&mut self, cx: &mut Ctx) {
        self.forwards.end_backoffs(cx.now);
        if self.forwards.unsent.is_empty() {
            return;
        }
        let Some(controller) = self.controller_id() else { return };
        for token in std::mem::take(&mut self.forwards.unsent) {
            let Some(PendingForward { request: forward, .. }) = self.forwards.pending.get(&token).cloned() else {
                continue;
            };
            if controller == self.config.broker {
                self.handle_admin_locally(cx, RequestOrigin::Client(token), &forward);
            } else {
                let request = PeerRequest::Forward(Box::new(forward));
                let timeout_ms = self.config.cluster.peer_request_timeout_ms;
                self.rpc.send(cx, controller, RpcPurpose::Forward(token), request, timeout_ms);
            }
        }
    }

    /// Handles a request as the controller, if this broker still is it.
    pub(crate) fn handle_admin_locally(&mut self, cx: &mut Ctx, origin: RequestOrigin, forward: &ForwardRequest) {
        if self.controller.is_some() {
            self.answer_as_controller(cx, origin, Requester::from_forward(forward), &forward.request);
        } else if let RequestOrigin::PeerForward { broker, correlation_id } = origin {
            let response = ForwardResponse { error: ErrorCode::NotController, response: None };
            Rpc::respond(cx, broker, correlation_id, PeerResponse::Forward(response));
        }
    }

    /// Sends a response to the client, or to the broker that forwarded the request.
    pub(super) fn send_admin_response(&mut self, cx: &mut Ctx, origin: RequestOrigin, response: Response) {
        match origin {
            RequestOrigin::Client(token) => {
                self.forwards.complete(token);
                cx.respond(token, response);
            }
            RequestOrigin::PeerForward { broker, correlation_id } => {
                let forwarded = ForwardResponse { error: ErrorCode::None, response: Some(response) };
                Rpc::respond(cx, broker, correlation_id, PeerResponse::Forward(forwarded));
            }
            _ => {}
        }
    }

    /// Handles the controller's response to a forwarded request.
    pub(crate) fn on_forward_result(
        &mut self,
        cx: &mut Ctx,
        token: RequestToken,
        outcome: Result<PeerResponse, RpcFailure>,
    ) {
        match outcome {
            Ok(PeerResponse::Forward(ForwardResponse { response: Some(response), .. })) => {
                if self.forwards.pending.contains_key(&token) {
                    self.forwards.complete(token);
                    cx.respond(token, response);
                }
            }
            // The request may have succeeded without a response: then the retry gets TOPIC_ALREADY_EXISTS or similar, as in Kafka.
            _ => self.forwards.retry(cx.now, token),
        }
    }

    /// Answers requests that found no controller before the timeout.
    pub(crate) fn expire_forwards(&mut self, cx: &mut Ctx) {
        for (token, forward) in self.forwards.take_expired(cx.now) {
            let ForwardRequest { header, request, .. } = forward.request;
            cx.respond(token, request.error_response(header.version, ErrorCode::RequestTimedOut));
        }
    }
}

/// A function for each part in the API table that is on the controller's broker.
mod dispatch {
    use crate::active_controller::RequestOrigin;
    use crate::api::raft_voters::VotersApi;
    use crate::api::{ControllerApi, QuorumApi};
    use crate::broker::Broker;
    use crate::controller::admin::Requester;
    use crate::io::Ctx;

    pub fn controller(
        broker: &mut Broker,
        cx: &mut Ctx,
        origin: RequestOrigin,
        requester: Requester,
        request: &dyn ControllerApi,
    ) {
        if let Some(controller) = &mut broker.controller {
            controller.on_admin(cx, &mut broker.quorum, &broker.config.cluster, origin, requester, request);
        }
    }

    pub fn quorum<R: QuorumApi>(
        broker: &mut Broker,
        cx: &mut Ctx,
        origin: RequestOrigin,
        requester: Requester,
        request: &R,
    ) {
        let response = R::handle(&broker.quorum, &broker.image, cx, requester.version, request);
        broker.send_admin_response(cx, origin, response);
    }

    pub fn voters<R: VotersApi>(
        broker: &mut Broker,
        cx: &mut Ctx,
        origin: RequestOrigin,
        _requester: Requester,
        request: &R,
    ) {
        broker.change_voters(cx, origin, request);
    }
}

macro_rules! define_admin_routes {
    ($($name:ident, $by:ident, $request:ident;)*) => {
        impl Broker {
            fn answer_as_controller(&mut self, cx: &mut Ctx, origin: RequestOrigin, dispatch: Requester, request: &AdminRequest) {
                match request { $(AdminRequest::$name(request) => dispatch::$by(self, cx, origin, dispatch, request),)* }
            }
        }

        impl AdminApi for AdminRequest {
            fn error_response(&self, version: i16, error: ErrorCode) -> Response {
                match self { $(AdminRequest::$name(request) => request.error_response(version, error),)* }
            }
        }
    };
}
for_each_admin_api!(define_admin_routes);

#[cfg(test)]
mod tests {
    use super::*;
    use kafka_protocol::messages::UpdateFeaturesRequest;
    use kafkarium_protocol::api::ApiKey;
    use kafkarium_protocol::codec::RequestHeader;

    #[test]
    fn a_rejected_request_is_retried_after_a_backoff() {
        let (token, at) = (RequestToken(7), Instant::from_millis);
        let header = RequestHeader {
            api: ApiKey::UpdateFeatures,
            version: 2,
            correlation_id: 1,
            client_id: None,
            client_host: None,
        };
        let request = AdminRequest::UpdateFeatures(UpdateFeaturesRequest::default());
        let mut forwards = ForwardQueue::default();
        let forward = ForwardRequest { header, request, principal: None };
        forwards.add(token, PendingForward { request: forward, deadline: at(30_000) });
        forwards.unsent.clear();
        forwards.retry(at(100), token);
        forwards.end_backoffs(at(100 + RETRY_BACKOFF_MS - 1));
        assert!(forwards.unsent.is_empty());
        assert_eq!(forwards.next_wake().map(|wake| wake.at), Some(at(100 + RETRY_BACKOFF_MS)));
        forwards.end_backoffs(at(100 + RETRY_BACKOFF_MS));
        assert!(forwards.unsent.contains(&token));
        forwards.retry(at(200), token);
        forwards.complete(token);
        assert_eq!(forwards.next_wake(), None);
    }
}
