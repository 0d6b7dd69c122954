//! The active controller: it decides changes of the cluster's metadata. A decision creates records
//! and a reply. The records go through the quorum's log, and only [`image::MetadataImage::apply`]
//! changes the metadata, on the controller and on all brokers.
//!
//! Invariants: a decision uses the image at the end of the log, which includes earlier decisions
//! that are not committed yet. Its records can be applied in order. Volatile state (sessions,
//! timers) can be lost at any time, and the next controller works without it.
//!
//! The controller does not append, send or wait: the broker does, and drops the controller when it
//! no longer leads the quorum. Decisions about thousands of partitions are split into batches, one
//! per step (`leaders.rs`).

pub(crate) mod access;
pub(crate) mod admin;
pub(crate) mod admin_context;
pub(crate) mod broker_request;
pub(crate) mod brokers;
pub mod config_entries;
pub mod configs;
pub(crate) mod elections;
pub(crate) mod features;
pub mod image;
mod last_resort;
pub(crate) mod partition_health;
pub mod placement;
pub mod record;
pub mod timeouts;
pub(crate) mod topics;

mod alter_configs;
pub(crate) mod damaged;
mod decision_builder;
mod isr;
mod leaders;
mod partition_change;
mod producer_ids;
mod quotas;
mod reassign;

#[cfg(test)]
mod harness;
#[cfg(test)]
mod model_tests;

use crate::api::admin_handler::ControllerAdminRequestHandler;
use crate::controller::admin::AdminRequestOrigin;
use crate::controller::admin_context::ControllerAdminDecisionContext;
pub(crate) use crate::controller::broker_request::BrokerToControllerRequest;
use crate::controller::brokers::BrokerHeartbeatSessions;
use crate::controller::decision_builder::{
    BulkPartitionChangeCause, ControllerDecisionBuilder, FinishedDecision, LeaderAndIsrSweep,
};
use crate::controller::image::{MetadataDelta, MetadataImage};
use crate::controller::record::{ConfigResource, MetadataRecord};
use crate::observe::EventKind;
use crate::quota::mutations::ControllerMutationQuotas;
use kafkarium_base::config::ClusterConfig;
use kafkarium_base::prng::Prng;
use kafkarium_base::time::{Instant, Wake};
use kafkarium_protocol::codec::Response;
use kafkarium_protocol::ids::BrokerId;
use kafkarium_protocol::peer::PeerResponse;
use std::collections::VecDeque;

/// What the controller can use when it decides.
pub struct ControllerDecisionContext<'a> {
    /// Monotonic time.
    pub now: Instant,
    /// Wall time, in milliseconds.
    pub wall_ms: i64,
    /// The offset that the decision's first record will get.
    pub next_offset: i64,
    /// The controller's epoch.
    pub epoch: i32,
    /// Randomness: topic ids, placement.
    pub rng: &'a mut Prng,
    /// The static configuration.
    pub config: &'a ClusterConfig,
    /// The metadata log's high watermark.
    pub high_watermark: i64,
}

/// The response of a decision.
#[derive(Debug, Clone, PartialEq)]
pub enum ControllerDecisionResponse {
    /// To a broker.
    Peer(PeerResponse),
    /// To a client, through the broker that forwarded its request.
    Client(Response),
}

impl ControllerDecisionResponse {
    /// The response, if it is for a broker.
    pub(crate) fn into_peer_response(self) -> Option<PeerResponse> {
        match self {
            ControllerDecisionResponse::Peer(response) => Some(response),
            ControllerDecisionResponse::Client(_) => None,
        }
    }
}

/// What the controller has decided.
#[derive(Debug, Clone, Default)]
pub struct ControllerDecision {
    /// Records to append, all or none, in this order.
    pub records: Vec<MetadataRecord>,
    /// The response, sent once everything appended up to here is committed.
    pub reply: Option<ControllerDecisionResponse>,
    /// Events to report.
    pub events: Vec<EventKind>,
    /// The response depends on nothing uncommitted, so it need not wait (heartbeats that change
    /// nothing).
    pub responds_at_once: bool,
}

/// The active controller's state.
#[derive(Debug, Clone)]
pub struct Controller {
    image: MetadataImage,
    broker_sessions: BrokerHeartbeatSessions,
    /// When preferred leaders are elected next; `None` if `auto.leader.rebalance.enable` is off.
    next_balance: Option<Instant>,
    /// When leaderless partitions are next checked for an unclean election.
    next_unclean_election: Instant,
    /// When to look for expired delegation tokens, if there are any.
    next_token_check: Instant,
    /// Unfinished sweeps, the oldest first.
    sweeps: VecDeque<LeaderAndIsrSweep>,
    /// When the next one continues.
    next_sweep_at: Instant,
    /// Partitions that clients created and deleted, for their quotas.
    mutation_quotas: ControllerMutationQuotas,
}

impl Controller {
    /// Starts a controller with an image of the complete log. The first controller of a new cluster
    /// writes its features and initial configuration.
    pub(crate) fn activate(
        image: MetadataImage,
        env: &mut ControllerDecisionContext,
    ) -> (Controller, ControllerDecision) {
        let no_sweeps = VecDeque::new();
        let mut draft =
            ControllerDecisionBuilder::new(&image, &no_sweeps, env.config, env.next_offset);
        if image.features.is_empty() {
            features::bootstrap_cluster(&mut draft);
        }
        let decision = draft.finish(None).decision;

        let config = env.config;
        let broker_sessions =
            BrokerHeartbeatSessions::from_image(&image, env.now, config.broker_session_timeout_ms);
        let controller = Controller {
            image,
            broker_sessions,
            next_balance: next_leader_balance_at(env),
            next_unclean_election: env
                .now
                .plus_millis(elections::unclean_election_interval_ms(config)),
            next_token_check: env.now.plus_millis(config.clients.tokens.expiry_check_interval_ms),
            // The previous controller may have ended in the middle of a sweep.
            sweeps: VecDeque::from([LeaderAndIsrSweep::new(BulkPartitionChangeCause::Leaderless)]),
            next_sweep_at: env.now.just_after(),
            mutation_quotas: ControllerMutationQuotas::default(),
        };
        (controller, decision)
    }

    /// The image at the end of the log.
    pub fn image(&self) -> &MetadataImage {
        &self.image
    }

    /// The unfenced brokers, each with the end of its session.
    pub(crate) fn session_expiries(&self) -> impl Iterator<Item = (BrokerId, Instant)> {
        self.broker_sessions.unfenced_expiries()
    }

    /// Decides a broker's request.
    pub(crate) fn handle_broker_request(
        &mut self,
        env: &mut ControllerDecisionContext,
        request: &BrokerToControllerRequest,
    ) -> ControllerDecision {
        let mut draft =
            ControllerDecisionBuilder::new(&self.image, &self.sweeps, env.config, env.next_offset);
        let sessions = &mut self.broker_sessions;
        let response = match request {
            BrokerToControllerRequest::Register(request) => PeerResponse::RegisterBroker(
                brokers::register_broker(sessions, &mut draft, env.now, request),
            ),
            BrokerToControllerRequest::Heartbeat(request) => PeerResponse::BrokerHeartbeat(
                brokers::handle_heartbeat(sessions, &mut draft, env.now, request),
            ),
            BrokerToControllerRequest::AlterPartition(request) => {
                PeerResponse::AlterPartition(isr::alter_partitions(&mut draft, request))
            }
            BrokerToControllerRequest::AllocateProducerIds(request) => {
                PeerResponse::AllocateProducerIds(producer_ids::allocate(&mut draft, request))
            }
        };

        let finished = draft.finish(Some(ControllerDecisionResponse::Peer(response)));
        let mut decision = self.queue_leader_isr_sweeps(env.now, finished);
        let is_heartbeat = matches!(request, BrokerToControllerRequest::Heartbeat(_));
        decision.responds_at_once = is_heartbeat && decision.records.is_empty();
        decision
    }

    /// Recreates the topics of logs that the metadata has lost.
    pub(crate) fn restore_topics(
        &mut self,
        env: &mut ControllerDecisionContext,
        broker: BrokerId,
        orphans: &[damaged::OrphanLog],
    ) -> ControllerDecision {
        let mut draft =
            ControllerDecisionBuilder::new(&self.image, &self.sweeps, env.config, env.next_offset);
        damaged::recreate_orphan_topics(&mut draft, broker, orphans);
        let finished = draft.finish(None);
        self.queue_leader_isr_sweeps(env.now, finished)
    }

    /// Decides a client's admin request.
    pub(crate) fn handle_admin_request(
        &mut self,
        env: &mut ControllerDecisionContext,
        requester: AdminRequestOrigin,
        request: &dyn ControllerAdminRequestHandler,
    ) -> ControllerDecision {
        let mut draft =
            ControllerDecisionBuilder::new(&self.image, &self.sweeps, env.config, env.next_offset);
        let windows = env.config.clients.controller_quota;
        let mutation_budget = self.mutation_quotas.budget_for_client(
            &self.image.quotas,
            (requester.user, requester.client_id),
            windows,
            env.now,
        );
        let mut context = ControllerAdminDecisionContext {
            draft: &mut draft,
            sessions: &mut self.broker_sessions,
            rng: env.rng,
            mutation_budget,
            version: requester.version,
            principal: requester.principal,
            wall_ms: env.wall_ms,
        };
        let mut response = request.decide_response(&mut context);

        let throttle_ms = i32::try_from(context.mutation_budget.throttle_ms).unwrap_or(i32::MAX);
        if let Some(field) = response.throttle_ms()
            && throttle_ms > 0
        {
            *field = throttle_ms;
        }

        let finished = draft.finish(Some(ControllerDecisionResponse::Client(response)));
        let decision = self.queue_leader_isr_sweeps(env.now, finished);
        if env.config.elections.unclean_at_once
            && decision.records.iter().any(enables_unclean_elections)
        {
            self.next_unclean_election = env.now;
        }
        decision
    }

    /// Queues the sweeps that a decision has left for later steps, and returns the decision.
    fn queue_leader_isr_sweeps(
        &mut self,
        now: Instant,
        finished: FinishedDecision,
    ) -> ControllerDecision {
        if !finished.deferred_sweeps.is_empty() {
            self.sweeps.extend(finished.deferred_sweeps);
            self.next_sweep_at = now.just_after();
        }
        finished.decision
    }

    /// Decides what is due: continues a sweep, fences brokers with expired sessions, restores
    /// preferred leaders, elects unclean leaders where allowed, and removes expired tokens.
    pub(crate) fn decide_due_work(
        &mut self,
        env: &mut ControllerDecisionContext,
    ) -> ControllerDecision {
        // Only one sweep continues in a step, so that heartbeats do not wait. If it is unfinished,
        // it is queued again.
        let is_sweep_due = self.next_sweep_at <= env.now;
        let sweep = if is_sweep_due { self.sweeps.pop_front() } else { None };
        let mut draft =
            ControllerDecisionBuilder::new(&self.image, &self.sweeps, env.config, env.next_offset);
        if let Some(sweep) = sweep {
            sweep.run_batch(&mut draft);
        }

        brokers::fence_expired_brokers(&mut self.broker_sessions, &mut draft, env.now);

        if self.next_balance.is_some_and(|at| at <= env.now) {
            let is_done = elections::elect_preferred_leaders(&mut draft);
            self.next_balance = if is_done { next_leader_balance_at(env) } else { Some(env.now) };
        }

        if self.next_unclean_election <= env.now {
            LeaderAndIsrSweep::new(BulkPartitionChangeCause::UncleanElection).run_batch(&mut draft);
            self.next_unclean_election =
                env.now.plus_millis(elections::unclean_election_interval_ms(env.config));
        }

        if self.has_delegation_tokens() && self.next_token_check <= env.now {
            access::tokens::remove_expired_tokens(&mut draft, env.wall_ms);
            self.next_token_check =
                env.now.plus_millis(env.config.clients.tokens.expiry_check_interval_ms);
        }

        let finished = draft.finish(None);
        if is_sweep_due {
            self.next_sweep_at = env.now.just_after();
        }
        self.queue_leader_isr_sweeps(env.now, finished)
    }

    fn has_delegation_tokens(&self) -> bool {
        !self.image.access.tokens.is_empty()
    }

    /// When [`Controller::decide_due_work`] has something to do.
    pub fn next_wake(&self) -> Option<Wake> {
        let session = self
            .broker_sessions
            .next_expiry()
            .map(|at| Wake { at, reason: "a broker's session runs out" });
        let balance =
            self.next_balance.map(|at| Wake { at, reason: "preferred leaders are put back" });
        let unclean =
            Wake { at: self.next_unclean_election, reason: "leaderless partitions are looked at" };
        let sweeps = (!self.sweeps.is_empty())
            .then_some(Wake { at: self.next_sweep_at, reason: "more partitions are decided" });
        let tokens = Wake { at: self.next_token_check, reason: "delegation tokens are looked at" };
        let tokens = self.has_delegation_tokens().then_some(tokens);

        [session, balance, sweeps, tokens].into_iter().fold(Some(unclean), Wake::earlier)
    }

    /// Applies appended records, the first at `base_offset`. The next decision builds on them.
    pub fn apply_records(&mut self, base_offset: i64, epoch: i32, records: &[MetadataRecord]) {
        let mut delta = MetadataDelta::default();
        for (offset, record) in (base_offset..).zip(records) {
            self.image.apply(offset, epoch, record, &mut delta);
        }

        for broker in delta.brokers {
            let is_fenced =
                self.image.brokers.get(&broker).is_none_or(|registration| registration.fenced);
            self.broker_sessions.set_fenced(broker, is_fenced);
        }
    }
}

fn next_leader_balance_at(env: &ControllerDecisionContext) -> Option<Instant> {
    let is_on = env.config.auto_leader_rebalance_enable;
    is_on.then(|| env.now.plus_millis(env.config.leader_imbalance_check_interval_ms))
}

fn enables_unclean_elections(record: &MetadataRecord) -> bool {
    matches!(
        record,
        MetadataRecord::Config { resource: ConfigResource::Topic(_) | ConfigResource::Cluster, key, value: Some(value) }
            if key == "unclean.leader.election.enable" && value.trim().eq_ignore_ascii_case("true")
    )
}
