//! The active controller on this broker. Its decisions are appended to the metadata log, and
//! responses wait until they are committed (Kafka's `ControllerWriteEvent` and its purgatory). It
//! exists only while this broker leads the quorum. When it stops leading, every waiting response
//! becomes NOT_CONTROLLER, and the sender asks the next controller.

use crate::api::admin_handler::ControllerAdminRequestHandler;
use crate::config::BrokerConfig;
use crate::controller::admin::AdminRequestOrigin;
use crate::controller::damaged::OrphanLog;
use crate::controller::image::MetadataImage;
use crate::controller::record::MetadataRecord;
use crate::controller::{
    BrokerToControllerRequest, Controller, ControllerDecision, ControllerDecisionContext,
    ControllerDecisionResponse,
};
use crate::io::{Ctx, RequestToken};
use crate::mutate::Mutate;
use crate::observe::EventKind;
use crate::quorum::Quorum;
use kafkarium_base::config::ClusterConfig;
use kafkarium_base::mutant::Mutant;
use kafkarium_base::time::{Instant, Wake};
use kafkarium_protocol::codec::Response;
use kafkarium_protocol::ids::BrokerId;
use std::collections::BTreeMap;

/// The origin of a request to the controller.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum ControllerRequestOrigin {
    /// Another broker, for its own request.
    Peer {
        broker: BrokerId,
        /// The id of its request.
        correlation_id: u64,
    },
    /// Another broker, for a client's request.
    PeerForward {
        broker: BrokerId,
        /// The id of its request.
        correlation_id: u64,
    },
    /// A client of this broker.
    Client(RequestToken),
    /// This broker's own lifecycle.
    Lifecycle,
    /// This broker's own leaders.
    AlterPartition,
    /// This broker's own producer ids.
    ProducerIds,
    /// An automatic topic creation, which needs no response.
    AutoCreate,
}

/// A response that can be sent.
#[derive(Debug, Clone, PartialEq)]
pub(crate) struct ReadyControllerReply {
    pub origin: ControllerRequestOrigin,
    /// The response; `None` if this broker is no longer the controller.
    pub reply: Option<ControllerDecisionResponse>,
}

/// The place of a response in the queue. The derived order decides by the offset, then by arrival.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct ReplyPosition {
    /// The metadata log has to be committed and applied up to this offset, exclusive.
    required_end: i64,
    sequence: u64,
}

#[derive(Debug, Clone)]
struct WaitingReply {
    origin: ControllerRequestOrigin,
    reply: ControllerDecisionResponse,
}

/// Runs the controller while this broker leads the quorum: appends its records to the metadata log,
/// and holds each response until its records are committed.
#[derive(Debug, Clone)]
pub(crate) struct ActiveControllerDriver {
    controller: Controller,
    waiting: BTreeMap<ReplyPosition, WaitingReply>,
    next_sequence: u64,
}

impl ActiveControllerDriver {
    /// Starts the controller when this broker leads the quorum and has committed a record of its
    /// epoch.
    pub(crate) fn activate(
        cx: &mut Ctx,
        quorum: &mut Quorum,
        image: MetadataImage,
        config: &ClusterConfig,
    ) -> ActiveControllerDriver {
        let (controller, decision) =
            Controller::activate(image, &mut build_decision_context(cx, quorum, config));
        let mut active =
            ActiveControllerDriver { controller, waiting: BTreeMap::new(), next_sequence: 0 };
        active.apply_decision(cx, quorum, decision, None);
        active
    }

    /// The metadata log has lost records permanently: creates topics again whose logs this broker
    /// still has.
    pub(crate) fn recreate_orphan_topics(
        &mut self,
        cx: &mut Ctx,
        quorum: &mut Quorum,
        config: &BrokerConfig,
        orphans: &[OrphanLog],
    ) {
        let mut context = build_decision_context(cx, quorum, &config.cluster);
        let decision = self.controller.restore_topics(&mut context, config.broker, orphans);
        self.apply_decision(cx, quorum, decision, None);
    }

    /// Handles a request of a broker, which can be this one.
    pub(crate) fn on_broker_request(
        &mut self,
        cx: &mut Ctx,
        quorum: &mut Quorum,
        config: &ClusterConfig,
        origin: ControllerRequestOrigin,
        request: &BrokerToControllerRequest,
    ) {
        let decision = self
            .controller
            .handle_broker_request(&mut build_decision_context(cx, quorum, config), request);
        self.apply_decision(cx, quorum, decision, Some(origin));
    }

    /// Handles a client's request.
    pub(crate) fn on_admin_request(
        &mut self,
        cx: &mut Ctx,
        quorum: &mut Quorum,
        config: &ClusterConfig,
        origin: ControllerRequestOrigin,
        requester: AdminRequestOrigin,
        request: &dyn ControllerAdminRequestHandler,
    ) {
        let mut context = build_decision_context(cx, quorum, config);
        let decision = self.controller.handle_admin_request(&mut context, requester, request);
        self.apply_decision(cx, quorum, decision, Some(origin));
    }

    /// Makes decisions that depend on time: expired sessions, and the balance of leaders.
    pub(crate) fn on_wake(&mut self, cx: &mut Ctx, quorum: &mut Quorum, config: &ClusterConfig) {
        if self.controller.next_wake().is_some_and(|wake| wake.at <= cx.now) {
            let decision =
                self.controller.decide_due_work(&mut build_decision_context(cx, quorum, config));
            self.apply_decision(cx, quorum, decision, None);
        }
    }

    /// Reports a decision's events, appends its records, and queues its response for `origin`, if
    /// there is one.
    fn apply_decision(
        &mut self,
        cx: &mut Ctx,
        quorum: &mut Quorum,
        decision: ControllerDecision,
        origin: Option<ControllerRequestOrigin>,
    ) {
        if !decision.events.is_empty() && !decision.records.is_empty() {
            let end_offset =
                quorum.log_end().saturating_add_unsigned(decision.records.len() as u64);
            let event_count = decision.events.len();
            cx.emit(EventKind::DecisionAppended { epoch: quorum.epoch(), end_offset, event_count });
        }
        for event in decision.events {
            cx.emit(event);
        }
        if !decision.records.is_empty() {
            self.append_records(cx, quorum, decision.records);
        }

        // Even a decision without records may rest on earlier ones that are not committed, so its
        // response waits for the end of the log.
        let (Some(origin), Some(reply)) = (origin, decision.reply) else { return };
        let required_end = if decision.responds_at_once { 0 } else { quorum.log_end() };
        let required_end = cx.mutate(Mutant::ControllerAnswersBeforeCommit, required_end, || 0);
        self.queue_reply(required_end, origin, reply);
    }

    /// Appends records to the metadata log, and applies them to the controller's image before they
    /// are committed.
    fn append_records(&mut self, cx: &mut Ctx, quorum: &mut Quorum, records: Vec<MetadataRecord>) {
        // The append fails only for a former leader, which decides nothing: `resign` follows in the
        // same step.
        if let Ok(offsets) = quorum.append(cx, &records) {
            self.controller.apply_records(offsets.start, quorum.epoch(), &records);
            quorum.cache_records(offsets.start, records);
        }
    }

    /// Holds the response to a client until the metadata log is committed and applied up to an
    /// offset.
    pub(crate) fn defer_response(
        &mut self,
        required_end: i64,
        origin: ControllerRequestOrigin,
        response: Response,
    ) {
        self.queue_reply(required_end, origin, ControllerDecisionResponse::Client(response));
    }

    fn queue_reply(
        &mut self,
        required_end: i64,
        origin: ControllerRequestOrigin,
        reply: ControllerDecisionResponse,
    ) {
        self.next_sequence += 1;
        let position = ReplyPosition { required_end, sequence: self.next_sequence };
        self.waiting.insert(position, WaitingReply { origin, reply });
    }

    /// The responses whose records are committed and applied.
    pub(crate) fn take_ready_replies(&mut self, applied_end: i64) -> Vec<ReadyControllerReply> {
        let mut responses = Vec::new();
        while let Some(entry) = self.waiting.first_entry() {
            if entry.key().required_end > applied_end {
                break;
            }
            let WaitingReply { origin, reply } = entry.remove();
            responses.push(ReadyControllerReply { origin, reply: Some(reply) });
        }
        responses
    }

    /// This broker no longer leads the quorum: all senders have to retry with the next controller.
    pub(crate) fn resign(self) -> Vec<ReadyControllerReply> {
        self.waiting
            .into_values()
            .map(|waiting| ReadyControllerReply { origin: waiting.origin, reply: None })
            .collect()
    }

    /// The unfenced brokers, each with the expiry of its session.
    pub(crate) fn broker_session_expiries(&self) -> Vec<(BrokerId, Instant)> {
        self.controller.session_expiries().collect()
    }

    /// When the next decision is due.
    pub(crate) fn next_wake(&self) -> Option<Wake> {
        self.controller.next_wake()
    }
}

fn build_decision_context<'a>(
    cx: &'a mut Ctx,
    quorum: &Quorum,
    config: &'a ClusterConfig,
) -> ControllerDecisionContext<'a> {
    ControllerDecisionContext {
        now: cx.now,
        wall_ms: cx.wall.0,
        next_offset: quorum.log_end(),
        epoch: quorum.epoch(),
        rng: cx.rng,
        config,
        high_watermark: quorum.high_watermark(),
    }
}
