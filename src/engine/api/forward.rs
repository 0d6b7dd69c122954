//! Requests for the active controller: handled here if it is on this broker, otherwise forwarded to
//! it, or held for a while if there is none (Kafka's `ForwardingManager`). After the timeout the
//! response is REQUEST_TIMED_OUT, which clients retry.

use crate::active_controller::ControllerRequestOrigin;
use crate::api::RequestContext;
use crate::api::admin_handler::ToErrorResponse;
use crate::api::forward_queue::ForwardedRequest;
use crate::broker::Broker;
use crate::controller::admin::AdminRequestOrigin;
use crate::io::{Ctx, RequestToken};
use crate::rpc::{RpcFailure, RpcPurpose, RpcTracker};
use kafkarium_protocol::api::for_each_admin_api;
use kafkarium_protocol::codec::{AdminRequest, Response};
use kafkarium_protocol::error::ErrorCode;
use kafkarium_protocol::peer::{ForwardRequest, ForwardResponse, PeerRequest, PeerResponse};

/// How long an admin request may wait for a controller, in milliseconds. Kafka retries for 60 s
/// (`retryTimeoutMs` in `BrokerServer`), and its last attempt can take 30 s more.
const FORWARD_TIMEOUT_MS: u64 = 90_000;

impl Broker {
    /// Accepts a client's request for the controller.
    pub(crate) fn forward_to_controller(
        &mut self,
        cx: &mut Ctx,
        caller: RequestContext,
        request: AdminRequest,
    ) {
        let deadline = cx.now.plus_millis(FORWARD_TIMEOUT_MS);
        let principal = self.principal_of(caller.connection).to_owned();
        let forward = ForwardRequest { header: caller.header, request, principal: Some(principal) };
        self.forwards.enqueue(caller.token, ForwardedRequest { request: forward, deadline });
        self.send_waiting_forwards(cx);
    }

    /// Sends requests that waited for a controller, if there is one now.
    pub(crate) fn send_waiting_forwards(&mut self, cx: &mut Ctx) {
        self.forwards.end_backoffs(cx.now);
        if self.forwards.unsent.is_empty() {
            return;
        }

        let Some(controller) = self.controller_id() else { return };
        for token in std::mem::take(&mut self.forwards.unsent) {
            let Some(ForwardedRequest { request: forward, .. }) =
                self.forwards.pending.get(&token).cloned()
            else {
                continue;
            };
            if controller == self.config.broker {
                self.handle_admin_locally(cx, ControllerRequestOrigin::Client(token), &forward);
            } else {
                let request = PeerRequest::Forward(Box::new(forward));
                let timeout_ms = self.config.cluster.peer_request_timeout_ms;
                self.rpc.send_request(
                    cx,
                    controller,
                    RpcPurpose::Forward(token),
                    request,
                    timeout_ms,
                );
            }
        }
    }

    /// Handles a request as the controller, if this broker still is it.
    pub(crate) fn handle_admin_locally(
        &mut self,
        cx: &mut Ctx,
        origin: ControllerRequestOrigin,
        forward: &ForwardRequest,
    ) {
        if self.controller.is_some() {
            self.answer_as_controller(
                cx,
                origin,
                AdminRequestOrigin::from_forward(forward),
                &forward.request,
            );
        } else if let ControllerRequestOrigin::PeerForward { broker, correlation_id } = origin {
            let response = ForwardResponse { error: ErrorCode::NotController, response: None };
            RpcTracker::send_response(cx, broker, correlation_id, PeerResponse::Forward(response));
        }
    }

    /// Sends a response to the client, or to the broker that forwarded the request.
    pub(super) fn send_admin_response(
        &mut self,
        cx: &mut Ctx,
        origin: ControllerRequestOrigin,
        response: Response,
    ) {
        match origin {
            ControllerRequestOrigin::Client(token) => {
                self.forwards.remove_answered(token);
                cx.respond(token, response);
            }
            ControllerRequestOrigin::PeerForward { broker, correlation_id } => {
                let forwarded =
                    ForwardResponse { error: ErrorCode::None, response: Some(response) };
                RpcTracker::send_response(
                    cx,
                    broker,
                    correlation_id,
                    PeerResponse::Forward(forwarded),
                );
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
                    self.forwards.remove_answered(token);
                    cx.respond(token, response);
                }
            }
            // The request may have succeeded without a response: then the retry gets
            // TOPIC_ALREADY_EXISTS or similar, as in Kafka.
            _ => self.forwards.schedule_retry(cx.now, token),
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
    use crate::active_controller::ControllerRequestOrigin;
    use crate::api::raft_voters::VoterChangeApiRequest;
    use crate::api::{ControllerAdminRequestHandler, QuorumAdminRequestHandler};
    use crate::broker::Broker;
    use crate::controller::admin::AdminRequestOrigin;
    use crate::io::Ctx;

    pub(crate) fn controller(
        broker: &mut Broker,
        cx: &mut Ctx,
        origin: ControllerRequestOrigin,
        requester: AdminRequestOrigin,
        request: &dyn ControllerAdminRequestHandler,
    ) {
        if let Some(controller) = &mut broker.controller {
            controller.on_admin_request(
                cx,
                &mut broker.quorum,
                &broker.config.cluster,
                origin,
                requester,
                request,
            );
        }
    }

    pub(crate) fn quorum<R: QuorumAdminRequestHandler>(
        broker: &mut Broker,
        cx: &mut Ctx,
        origin: ControllerRequestOrigin,
        requester: AdminRequestOrigin,
        request: &R,
    ) {
        let response = R::handle(&broker.quorum, &broker.image, cx, requester.version, request);
        broker.send_admin_response(cx, origin, response);
    }

    pub(crate) fn voters<R: VoterChangeApiRequest>(
        broker: &mut Broker,
        cx: &mut Ctx,
        origin: ControllerRequestOrigin,
        _requester: AdminRequestOrigin,
        request: &R,
    ) {
        broker.change_voters(cx, origin, request);
    }
}

macro_rules! define_admin_routes {
    ($($name:ident, $by:ident, $request:ident;)*) => {
        impl Broker {
            fn answer_as_controller(&mut self, cx: &mut Ctx, origin: ControllerRequestOrigin, dispatch: AdminRequestOrigin, request: &AdminRequest) {
                match request { $(AdminRequest::$name(request) => dispatch::$by(self, cx, origin, dispatch, request),)* }
            }
        }

        impl ToErrorResponse for AdminRequest {
            fn error_response(&self, version: i16, error: ErrorCode) -> Response {
                match self { $(AdminRequest::$name(request) => request.error_response(version, error),)* }
            }
        }
    };
}
for_each_admin_api!(define_admin_routes);
