//! The broker's side of the active controller: it starts and resigns its own, and routes requests
//! and responses to and from the present one.
//!
//! Not here: the controller's decisions (`controller`), and their replication
//! (`active_controller`).

use crate::active_controller::{
    ActiveControllerDriver, ControllerRequestOrigin, ReadyControllerReply,
};
use crate::broker::Broker;
use crate::controller::image::MetadataImage;
use crate::controller::{BrokerToControllerRequest, ControllerDecisionResponse};
use crate::io::Ctx;
use crate::rpc::{RpcPurpose, RpcTracker};
use kafkarium_protocol::error::ErrorCode;
use kafkarium_protocol::ids::BrokerId;
use kafkarium_protocol::peer::{AllocateProducerIdsRequest, ForwardResponse, PeerResponse};

impl Broker {
    /// Makes this broker's controller follow its role in the quorum: it resigns with the
    /// leadership, and starts once a leader has applied all committed metadata. Then delivers the
    /// responses that are ready.
    pub(crate) fn activate_or_resign_controller(&mut self, cx: &mut Ctx) {
        let should_be_active = self.quorum.is_leader() && self.quorum.is_leader_caught_up();
        if !self.quorum.is_leader()
            && let Some(controller) = self.controller.take()
        {
            for response in controller.resign() {
                self.deliver_controller_response(cx, response);
            }
        }

        if should_be_active
            && self.controller.is_none()
            && self.image.end_offset >= self.quorum.high_watermark()
        {
            let image = MetadataImage::clone(&self.image);
            let mut active =
                ActiveControllerDriver::activate(cx, &mut self.quorum, image, &self.config.cluster);
            if self.quorum.take_elected_with_loss() {
                let orphans = self.replicas.orphan_logs(&self.image);
                active.recreate_orphan_topics(cx, &mut self.quorum, &self.config, &orphans);
            }
            self.controller = Some(active);
            self.lifecycle.retry_now_if_waiting(cx.now);
        }

        self.send_waiting_forwards(cx);

        // A response waits until this broker has applied its records, so that clients find the
        // change in its metadata.
        let applied_end = self.quorum.applied_end();
        while let Some(controller) = &mut self.controller {
            let responses = controller.take_ready_replies(applied_end);
            if responses.is_empty() {
                break;
            }
            for response in responses {
                self.deliver_controller_response(cx, response);
            }
        }
    }

    /// Sends the controller's response to the origin of the request.
    pub(crate) fn deliver_controller_response(
        &mut self,
        cx: &mut Ctx,
        ready: ReadyControllerReply,
    ) {
        match (ready.origin, ready.reply) {
            (
                ControllerRequestOrigin::Peer { broker, correlation_id },
                Some(ControllerDecisionResponse::Peer(response)),
            ) => {
                RpcTracker::send_response(cx, broker, correlation_id, response);
            }
            (ControllerRequestOrigin::PeerForward { broker, correlation_id }, reply) => {
                let response = match reply {
                    Some(ControllerDecisionResponse::Client(response)) => {
                        ForwardResponse { error: ErrorCode::None, response: Some(response) }
                    }
                    _ => ForwardResponse { error: ErrorCode::NotController, response: None },
                };
                RpcTracker::send_response(
                    cx,
                    broker,
                    correlation_id,
                    PeerResponse::Forward(response),
                );
            }

            (
                ControllerRequestOrigin::Client(token),
                Some(ControllerDecisionResponse::Client(response)),
            ) => {
                self.forwards.remove_answered(token);
                cx.respond(token, response);
            }
            (ControllerRequestOrigin::Client(token), _) => {
                self.forwards.schedule_retry(cx.now, token)
            }

            (ControllerRequestOrigin::Lifecycle, reply) => {
                self.lifecycle.on_response(
                    cx,
                    &self.config,
                    reply.and_then(ControllerDecisionResponse::into_peer_response),
                );
            }
            (ControllerRequestOrigin::ProducerIds, reply) => self.on_producer_id_block(
                cx,
                reply.and_then(ControllerDecisionResponse::into_peer_response),
            ),
            (ControllerRequestOrigin::AlterPartition, reply) => {
                let ready = reply.and_then(ControllerDecisionResponse::into_peer_response);
                self.with_replica_manager(cx, |replicas, cx, rpc, env| {
                    replicas.on_local_isr_response(cx, rpc, env, ready);
                });
            }
            (
                ControllerRequestOrigin::AutoCreate,
                Some(ControllerDecisionResponse::Client(response)),
            ) => {
                self.on_auto_create_response(&response);
            }

            // Peers notice a missing response by timeout, or ask the next controller. Clients ask
            // for missing topics again.
            (ControllerRequestOrigin::Peer { .. } | ControllerRequestOrigin::AutoCreate, _) => {}
        }
    }

    /// Sends this broker's own requests to the controller: registration and heartbeats, ISR
    /// changes, producer ids.
    pub(crate) fn send_controller_requests(&mut self, cx: &mut Ctx) {
        let controller = self.controller_id();
        if controller != self.last_controller {
            self.cancel_controller_requests(cx);
            self.last_controller = controller;
        }

        let Some(controller) = controller else {
            self.producer_ids.fail_waiting_requests(cx);
            return;
        };

        let applied_end = self.replicas.applied_metadata_end(&self.image);
        if let Some(request) =
            self.lifecycle.poll_request(cx.now, &self.config, applied_end, &self.replicas.damages)
        {
            self.send_to_controller(
                cx,
                controller,
                RpcPurpose::Lifecycle,
                ControllerRequestOrigin::Lifecycle,
                request,
            );
        }

        if let Some(broker_epoch) = self.lifecycle.broker_epoch()
            && self.producer_ids.poll_block_request(cx.now)
        {
            let allocate = AllocateProducerIdsRequest { broker: self.config.broker, broker_epoch };
            let request = BrokerToControllerRequest::AllocateProducerIds(allocate);
            self.send_to_controller(
                cx,
                controller,
                RpcPurpose::ProducerIds,
                ControllerRequestOrigin::ProducerIds,
                request,
            );
        }

        if self.controller.is_some()
            && let Some(alter) = self.replicas.take_local_alter_partition()
        {
            let request = BrokerToControllerRequest::AlterPartition(alter);
            self.send_to_local_controller(cx, ControllerRequestOrigin::AlterPartition, &request);
        }
    }

    /// The former controller may not have received this broker's requests. They are given up,
    /// because it is safe to repeat them with the next controller. (Kafka waits for an error or
    /// until the connection breaks.)
    pub(crate) fn cancel_controller_requests(&mut self, cx: &mut Ctx) {
        let Some(former) = self.last_controller else { return };
        for result in self.rpc.fail_matching(former, |purpose| {
            matches!(purpose, RpcPurpose::Lifecycle | RpcPurpose::ProducerIds)
        }) {
            self.on_rpc_result(cx, result);
        }
        self.lifecycle.retry_now_if_waiting(cx.now);
    }

    /// Passes a request to this broker's own controller, or sends it to that of another broker.
    fn send_to_controller(
        &mut self,
        cx: &mut Ctx,
        controller: BrokerId,
        purpose: RpcPurpose,
        origin: ControllerRequestOrigin,
        request: BrokerToControllerRequest,
    ) {
        if controller == self.config.broker {
            self.send_to_local_controller(cx, origin, &request);
            // The controller responds to heartbeats of its own broker at once.
            let responses = match &mut self.controller {
                Some(active) => active.take_ready_replies(self.quorum.applied_end()),
                None => Vec::new(),
            };
            for response in responses {
                self.deliver_controller_response(cx, response);
            }
        } else {
            let timeout_ms = match purpose {
                RpcPurpose::Lifecycle => self.config.cluster.broker_session_timeout_ms / 2,
                _ => self.config.cluster.peer_request_timeout_ms,
            };
            self.rpc.send_request(cx, controller, purpose, request.into(), timeout_ms);
        }
    }

    /// Gives ids from a new block to the requests that wait, or fails them if there is no response.
    pub(crate) fn on_producer_id_block(&mut self, cx: &mut Ctx, response: Option<PeerResponse>) {
        let response = match response {
            Some(PeerResponse::AllocateProducerIds(response)) => Some(response),
            _ => None,
        };

        let backoff_ms = self.config.cluster.broker_heartbeat_interval_ms;
        for (token, producer_id) in
            self.producer_ids.on_response(cx.now, backoff_ms, response.as_ref())
        {
            crate::api::init_producer_id::send_producer_id(cx, token, producer_id);
        }

        if response.is_none() {
            self.producer_ids.fail_waiting_requests(cx);
        }
    }
}
