//! The broker: one pure state machine that consists of the metadata quorum, the active controller (on one broker at a
//! time), the replicas and the APIs. It only routes inputs to these parts.
//!
//! Invariants: a request gets exactly one response. The metadata image only moves forward along the committed log. No
//! response depends on a write that is not safe yet. There are no sockets, threads or files here.

use crate::engine::access::Access;
use crate::engine::access::acl::Settings;
use crate::engine::access::login::ANONYMOUS;
use crate::engine::active::{ActiveController, Answer, Asker};
use crate::engine::api::Caller;
use crate::engine::config::BrokerConfig;
use crate::engine::controller::image::{MetadataDelta, MetadataImage};
use crate::engine::controller::{BrokerRequest, ControllerReply};
use crate::engine::group::Groups;
use crate::engine::group::snapshot::GroupSnapshot;
use crate::engine::io::{Ctx, Effect, Input, LogRead, ReadError, Wake};
use crate::engine::lifecycle::Lifecycle;
use crate::engine::lost::Losses;
use crate::engine::mutant::Mutant;
use crate::engine::observe::{BrokerSnapshot, EventKind, LedLog, Scope};
use crate::engine::producer_ids::ProducerIds;
use crate::engine::quorum::{Committed, Quorum, QuorumCall};
use crate::engine::quota::Quotas;
use crate::engine::replica::{ReplicaEnv, Replicas};
use crate::engine::rpc::{Purpose, Rpc, RpcResult};
use crate::engine::share::ShareStates;
use crate::engine::share::calls::ShareCalls;
use crate::engine::share::leader::Shares;
use crate::engine::share::shard::StateAsker;
use crate::engine::share::snapshot::SharePartitionSnapshot;
use crate::engine::telemetry::Telemetry;
use crate::engine::time::Instant;
use crate::engine::txn::marking::{MarkerAsker, MarkerWrites};
use crate::engine::txn::verification::Verifications;
use crate::engine::txn::{AddAsker, Transactions};
use crate::protocol::codec::Request;
use crate::protocol::error::ErrorCode;
use crate::protocol::ids::{BrokerId, ConnectionId, PartitionId};
use crate::protocol::peer::{
    AllocateProducerIdsRequest, ForwardResponse, PeerBody, PeerMessage, PeerRequest, PeerResponse,
};
use crate::sorted::LargeMap;
use std::sync::Arc;

/// See the module.
#[derive(Debug, Clone)]
pub struct Broker {
    pub(in crate::engine) config: BrokerConfig,
    pub(in crate::engine) image: Arc<MetadataImage>,
    pub(in crate::engine) rpc: Rpc,
    pub(in crate::engine) quorum: Quorum,
    pub(in crate::engine) controller: Option<ActiveController>,
    pub(in crate::engine) lifecycle: Lifecycle,
    pub(in crate::engine) replicas: Replicas,
    pub(in crate::engine) producer_ids: ProducerIds,
    pub(in crate::engine) groups: Groups,
    pub(in crate::engine) txns: Transactions,
    /// The coordinators of share partitions.
    pub(in crate::engine) share_states: ShareStates,
    /// The share partitions that this broker leads.
    pub(in crate::engine) shares: Shares,
    /// Requests to the coordinators of share partitions.
    pub(in crate::engine) share_calls: ShareCalls,
    /// Markers that are being written for coordinators.
    pub(in crate::engine) marker_writes: MarkerWrites,
    /// Requests that wait for a transaction coordinator's verification.
    pub(in crate::engine) verifications: Verifications,
    /// Clients' requests for the controller that are in progress, or wait for a controller.
    pub(in crate::engine) forwards: crate::engine::api::forward::Forwards,
    /// The logins and rights of clients; `None` while nothing is restricted.
    access: Option<Box<Access>>,
    /// Metrics that clients push.
    pub(in crate::engine) telemetry: Telemetry,
    /// The usage of clients; `None` without quotas.
    quotas: Option<Box<Quotas>>,
    /// Topics whose automatic creation was requested, with the time of the next attempt.
    pub(in crate::engine) auto_creating: LargeMap<String, Instant>,
    /// The controller that gets this broker's own requests.
    asked: Option<BrokerId>,
    /// When the next part of the committed metadata is applied, if one step was not enough.
    applies_more_at: Option<Instant>,
    is_stopped: bool,
    /// Whether clients are served: from when the metadata shows this start of the broker as unfenced. Earlier responses would show a
    /// cluster without brokers or topics, and clients would drop theirs (`BrokerServer.startup` opens its ports when it has caught up).
    is_open: bool,
    /// Clients' requests that arrived before that.
    early: Vec<(Caller, Request)>,
}

impl Broker {
    /// Starts a broker from its store, which may be empty.
    ///
    /// # Errors
    /// If the store cannot be read.
    pub fn recover(config: BrokerConfig, mut cx: Ctx) -> Result<Broker, ReadError> {
        cx.mutant = config.cluster.mutant;
        cx.emit(EventKind::Started { was_clean: cx.log().was_clean() });
        let losses = Losses::noted(cx.log());
        losses.tell(&mut cx);
        let mut rng = cx.rng.fork("quorum");
        let quorum = Quorum::recover(&config, cx.log(), &losses, cx.now, &mut rng)?;
        let mut broker = Broker {
            image: Arc::new(MetadataImage::default()),
            rpc: Rpc::of_life(config.incarnation),
            quorum,
            controller: None,
            lifecycle: Lifecycle::recover(&mut cx, &losses),
            replicas: Replicas::recover(&mut cx, losses)?,
            producer_ids: ProducerIds::default(),
            groups: Groups::default(),
            txns: Transactions::default(),
            share_states: ShareStates::default(),
            shares: Shares::default(),
            share_calls: ShareCalls::default(),
            marker_writes: MarkerWrites::default(),
            verifications: Verifications::default(),
            forwards: crate::engine::api::forward::Forwards::default(),
            access: config.cluster.has_authorizer.then(Box::default),
            telemetry: Telemetry::default(),
            quotas: None,
            auto_creating: LargeMap::new(),
            asked: None,
            applies_more_at: None,
            is_stopped: false,
            is_open: false,
            early: Vec::new(),
            config,
        };
        if cx.has(Mutant::ProducersLostAtRecovery) {
            broker.replicas.forget_producers();
        }
        broker.quorum.start(&mut cx, &mut broker.rpc);
        broker.settle(&mut cx);
        cx.finish();
        Ok(broker)
    }

    /// Handles one input. Its effects are pushed to the context.
    pub fn step(&mut self, mut cx: Ctx, input: Input) {
        cx.mutant = self.config.cluster.mutant;
        self.groups.common.on_step(cx.now, &self.config.cluster);
        match input {
            Input::Wake => self.on_wake(&mut cx),
            Input::Request { token, connection, header, request } => {
                let caller = Caller { token, connection, header, client: None, login: None };
                if self.is_open {
                    self.take_request(&mut cx, caller, request);
                } else {
                    self.early.push((caller, request));
                }
            }
            Input::ConnectionOpened { connection, arrival } => {
                self.access.get_or_insert_default().opened(connection, arrival, &self.config.cluster);
            }
            Input::ConnectionClosed(connection) => {
                if let Some(access) = &mut self.access {
                    access.closed(connection);
                }
                if let Some(quotas) = &mut self.quotas {
                    quotas.closed(connection);
                }
                self.telemetry.closed(connection);
                self.early.retain(|(caller, _)| caller.connection != connection);
                self.verifications.forget(connection);
                self.replicas.on_connection_closed(connection);
                if !self.shares.is_idle() {
                    self.with_shares(&mut cx, |shares, cx, turn| shares.close(cx, turn, connection));
                }
            }
            Input::ProviderKeys(keys) => self.config.cluster.clients.signed_tokens = Some(keys),
            Input::Peer { from, message } => self.on_peer(&mut cx, from, message),
            Input::LinkDown { peer } => {
                for result in self.rpc.fail_peer(peer) {
                    self.on_result(&mut cx, result);
                }
            }
            Input::Persisted { seq } => {
                self.quorum.on_persisted(&mut cx, &mut self.rpc, seq);
                self.with_replicas(&mut cx, |replicas, cx, rpc, env| replicas.on_persisted(cx, rpc, env, seq));
            }
            Input::StoreHasRoom => {
                self.with_replicas(&mut cx, |replicas, cx, rpc, env| replicas.on_room(cx, rpc, env));
            }
            Input::ControlledShutdown => self.lifecycle.begin_shutdown(&mut cx),
        }
        self.settle(&mut cx);
        self.open_when_current(&mut cx);
        if let Some(access) = &mut self.access {
            access.review(&mut cx, &self.image, &self.config.cluster);
        }
        if let Some(quotas) = &mut self.quotas {
            quotas.review(&mut cx);
        }
        cx.finish();
    }

    fn open_when_current(&mut self, cx: &mut Ctx) {
        if self.is_open {
            return;
        }
        let Some(registered) = self.image.brokers.get(&self.config.broker) else { return };
        if registered.fenced || self.lifecycle.broker_epoch() != Some(registered.broker_epoch) {
            return;
        }
        self.is_open = true;
        for (caller, request) in std::mem::take(&mut self.early) {
            self.take_request(cx, caller, request);
        }
        self.settle(cx);
    }

    /// Handles a client's request if the client may send it. Without restrictions this costs the check of an option.
    fn take_request(&mut self, cx: &mut Ctx, caller: Caller, request: Request) {
        let admitted = match &mut self.access {
            None => Some((caller, request)),
            Some(access) => access.admit(cx, &self.image, &self.config.cluster, caller, request),
        };
        if let Some((caller, mut request)) = admitted {
            if let Some(quotas) = &mut self.quotas {
                let user = user_of(self.access.as_deref(), caller.connection);
                quotas.asked(cx.now, (caller.token, caller.connection), user, &caller.header, &mut request);
            }
            self.on_request(cx, caller, request);
        }
    }

    /// The principal of a connection's client.
    pub(in crate::engine) fn principal_of(&self, connection: ConnectionId) -> &str {
        principal_of(self.access.as_deref(), connection)
    }

    /// Whether a connection to a secured listener has completed its login. The host limits the time until then.
    pub fn is_logged_in(&self, connection: ConnectionId) -> bool {
        self.access.as_ref().is_some_and(|access| access.is_logged_in(connection))
    }

    /// Whether a quota limits the time of requests: then the host has to report it with [`Broker::request_took`].
    pub fn times_requests(&self) -> bool {
        self.quotas.as_ref().is_some_and(|quotas| quotas.has_requests())
    }

    /// The time that a connection's request took on the broker's thread.
    pub fn request_took(&mut self, now: Instant, connection: ConnectionId, nanoseconds: u64) {
        if let Some(quotas) = &mut self.quotas {
            quotas.spent(now, connection, nanoseconds);
        }
    }

    /// Writes what the next start needs, before the host closes the store cleanly.
    pub fn close(&mut self, mut cx: Ctx) {
        cx.mutant = self.config.cluster.mutant;
        self.replicas.on_shutdown(&mut cx);
        cx.finish();
    }

    /// When the next timer expires.
    pub fn next_wake(&self) -> Option<Wake> {
        let has_controller = self.controller_id().is_some();
        let lifecycle = if has_controller { self.lifecycle.next_wake() } else { None };
        let may_ask = has_controller && self.lifecycle.broker_epoch().is_some();
        let producer_ids = self.producer_ids.next_attempt().filter(|_| may_ask);
        [
            self.rpc.next_wake(),
            self.quorum.next_wake(),
            self.controller.as_ref().and_then(ActiveController::next_wake),
            lifecycle,
            self.replicas.next_wake(),
            self.next_coordinator_wake(),
            self.verifications.next_wake(),
            self.forwards.next_wake(),
            producer_ids.map(|at| Wake { at, why: "producer ids" }),
            self.applies_more_at.map(|at| Wake { at, why: "more metadata is applied" }),
        ]
        .into_iter()
        .fold(None, Wake::earlier)
    }

    /// A snapshot of the broker's state.
    pub fn snapshot(&self, scope: &Scope, log: &dyn LogRead, now: Instant) -> BrokerSnapshot {
        BrokerSnapshot {
            broker: self.config.broker,
            at: now,
            broker_epoch: self.lifecycle.broker_epoch(),
            is_fenced: self.lifecycle.is_fenced(),
            is_shutting_down: self.lifecycle.is_shutting_down(),
            quorum: self.quorum.snapshot(),
            sessions: self.controller.as_ref().map_or_else(Vec::new, ActiveController::sessions),
            image: Arc::clone(&self.image),
            bytes_in: self.replicas.bytes_in(),
            records_in: self.replicas.records_in(),
            bytes_out: self.replicas.bytes_out(),
            replicas: self.replicas.snapshot(scope),
            inside: scope.inside.and_then(|stretch| self.replicas.inside(stretch, log)),
            groups: match &scope.groups {
                None => self.groups.snapshot(&self.image, &self.config.cluster),
                Some(names) => names.iter().filter_map(|name| self.group_snapshot(name)).collect(),
            },
            asked_groups: scope.groups.clone(),
            transactions: if scope.groups.is_none() { self.txns.snapshot() } else { Vec::new() },
            shares: self.shares.snapshot(&self.image, &self.config.cluster),
            parked_requests: self.early.len()
                + self.replicas.parked()
                + self.shares.parked()
                + self.forwards.len()
                + self.verifications.len(),
            next_wake: self.next_wake(),
        }
    }

    /// The snapshot of a group that it coordinates. The costs do not depend on the number of groups.
    pub fn group_snapshot(&self, group: &str) -> Option<GroupSnapshot> {
        self.groups.snapshot_of(group, &self.image, &self.config.cluster)
    }

    /// The states of a share group's records in the partitions that it leads.
    pub fn shares_of(&self, group: &str) -> Vec<SharePartitionSnapshot> {
        let mut all = self.shares.snapshot(&self.image, &self.config.cluster);
        all.retain(|one| *one.group == *group);
        all
    }

    /// A copy with an authorizer that only allows what ACLs allow, to find out the responses to clients without rights.
    #[must_use]
    pub fn with_authorizer(mut self) -> Broker {
        self.config.cluster.has_authorizer = true;
        self.config.cluster.access = Settings::default();
        self.access.get_or_insert_default();
        self
    }

    /// The log of a partition that this broker leads.
    pub fn led(&self, id: PartitionId) -> Option<LedLog> {
        self.replicas.led(id)
    }

    /// Sets the end of the election timer, if there is one. Only for simulated clusters.
    pub fn set_election_timer(&mut self, at: Instant) {
        self.quorum.set_election_timer(at);
    }

    /// Whether this broker is the active controller.
    pub fn is_active_controller(&self) -> bool {
        self.controller.is_some()
    }

    /// Whether clients are served: the metadata shows this start of the broker as registered and unfenced.
    pub fn serves_clients(&self) -> bool {
        self.is_open
    }

    /// Whether the controller has this broker fenced, as far as the broker knows.
    pub fn is_fenced(&self) -> bool {
        self.lifecycle.is_fenced()
    }

    /// Whether a controlled shutdown is in progress.
    pub fn is_shutting_down(&self) -> bool {
        self.lifecycle.is_shutting_down()
    }

    /// The metadata that this broker has applied.
    pub fn image(&self) -> &Arc<MetadataImage> {
        &self.image
    }

    /// The metadata quorum on this broker.
    pub fn quorum(&self) -> &Quorum {
        &self.quorum
    }

    /// Whether a member of a share group has a session on a connection.
    pub fn has_share_session(&self, connection: ConnectionId) -> bool {
        self.shares.has_session(connection)
    }

    /// The replicas on this broker.
    pub fn replicas(&self) -> &Replicas {
        &self.replicas
    }

    /// The group coordinators on this broker.
    pub fn groups(&self) -> &Groups {
        &self.groups
    }

    /// The transaction coordinators on this broker.
    pub fn transactions(&self) -> &Transactions {
        &self.txns
    }

    /// The coordinators of share partitions on this broker.
    pub fn share_states(&self) -> &ShareStates {
        &self.share_states
    }

    /// The share partitions that this broker leads.
    pub fn shares(&self) -> &Shares {
        &self.shares
    }

    /// The configuration of this broker.
    pub fn config(&self) -> &BrokerConfig {
        &self.config
    }

    /// The controller that this broker knows: itself only while it is active.
    pub(in crate::engine) fn controller_id(&self) -> Option<BrokerId> {
        if self.controller.is_some() {
            return Some(self.config.broker);
        }
        self.quorum.leader().filter(|leader| *leader != self.config.broker)
    }

    /// Calls the replicas with their environment.
    pub(in crate::engine) fn with_replicas<R>(
        &mut self,
        cx: &mut Ctx,
        turn: impl FnOnce(&mut Replicas, &mut Ctx, &mut Rpc, &ReplicaEnv) -> R,
    ) -> R {
        let env = ReplicaEnv {
            config: &self.config.cluster,
            broker: self.config.broker,
            broker_epoch: self.lifecycle.broker_epoch(),
            image: &self.image,
            controller: if self.controller.is_some() { Some(self.config.broker) } else { self.quorum.leader() },
            is_fenced: self.lifecycle.is_fenced(),
        };
        turn(&mut self.replicas, cx, &mut self.rpc, &env)
    }

    fn on_wake(&mut self, cx: &mut Ctx) {
        for result in self.rpc.expire(cx.now) {
            self.on_result(cx, result);
        }
        if self.quorum.next_wake().is_some_and(|wake| wake.at <= cx.now) {
            self.quorum.on_wake(cx, &mut self.rpc);
        }
        if let Some(controller) = &mut self.controller {
            controller.on_wake(cx, &mut self.quorum, &self.config.cluster);
        }
        if self.replicas.next_wake().is_some_and(|wake| wake.at <= cx.now) {
            self.with_replicas(cx, |replicas, cx, rpc, env| replicas.on_wake(cx, rpc, env));
        }
        self.wake_coordinators(cx);
        self.ask_coordinators_again(cx);
        self.expire_forwards(cx);
    }

    fn on_peer(&mut self, cx: &mut Ctx, from: BrokerId, message: PeerMessage) {
        match message.body {
            PeerBody::Request(request) => self.on_peer_request(cx, from, message.correlation_id, request),
            PeerBody::Response(response) => {
                if let Some(request) = self.rpc.take(from, message.correlation_id) {
                    self.on_result(cx, RpcResult { request, outcome: Ok(response) });
                }
            }
        }
    }

    fn on_peer_request(&mut self, cx: &mut Ctx, from: BrokerId, correlation_id: u64, request: PeerRequest) {
        let for_quorum = |broker: &mut Broker, cx: &mut Ctx, request: QuorumCall| {
            broker.quorum.on_request(cx, &mut broker.rpc, from, correlation_id, request);
        };
        let for_controller = |broker: &mut Broker, cx: &mut Ctx, request: BrokerRequest| {
            broker.ask_local_controller(cx, Asker::Peer { broker: from, correlation_id }, &request);
        };
        match request {
            PeerRequest::Vote(request) => for_quorum(self, cx, QuorumCall::Vote(request)),
            PeerRequest::BeginQuorumEpoch(request) => for_quorum(self, cx, QuorumCall::BeginEpoch(request)),
            PeerRequest::EndQuorumEpoch(request) => for_quorum(self, cx, QuorumCall::EndEpoch(request)),
            PeerRequest::QuorumFetch(request) => for_quorum(self, cx, QuorumCall::Fetch(request)),
            PeerRequest::FetchSnapshot(request) => for_quorum(self, cx, QuorumCall::FetchSnapshot(request)),
            PeerRequest::RegisterBroker(request) => for_controller(self, cx, BrokerRequest::Register(request)),
            PeerRequest::BrokerHeartbeat(request) => for_controller(self, cx, BrokerRequest::Heartbeat(request)),
            PeerRequest::AlterPartition(request) => for_controller(self, cx, BrokerRequest::AlterPartition(request)),
            PeerRequest::AllocateProducerIds(request) => {
                for_controller(self, cx, BrokerRequest::AllocateProducerIds(request));
            }
            PeerRequest::Forward(forward) => {
                let asker = Asker::PeerForward { broker: from, correlation_id };
                self.admin_here(cx, asker, &forward);
            }
            PeerRequest::AddPartitionsToTxn(request) => {
                self.add_partitions(cx, AddAsker::Peer(from, correlation_id), request);
            }
            PeerRequest::WriteTxnMarkers(request) => {
                self.write_markers(cx, MarkerAsker::Peer(from, correlation_id), request.markers);
            }
            PeerRequest::ShareState(request) => {
                self.on_share_state_asked(cx, StateAsker::Peer(from, correlation_id), &request);
            }
            PeerRequest::ReplicaFetch(fetch) => {
                self.with_replicas(cx, |replicas, cx, rpc, env| {
                    replicas.on_peer_fetch(cx, rpc, env, from, correlation_id, fetch);
                });
            }
        }
    }

    /// Passes a request to the controller on this broker; without one the response is NOT_CONTROLLER.
    fn ask_local_controller(&mut self, cx: &mut Ctx, asker: Asker, request: &BrokerRequest) {
        if let Some(controller) = &mut self.controller {
            controller.on_request(cx, &mut self.quorum, &self.config.cluster, asker, request);
        } else if let Asker::Peer { broker, correlation_id } = asker {
            Rpc::respond(cx, broker, correlation_id, request.refusal(ErrorCode::NotController));
        }
    }

    /// Handles the response to a request of this broker, or its absence.
    fn on_result(&mut self, cx: &mut Ctx, result: RpcResult) {
        match result.request.purpose {
            Purpose::Quorum => self.quorum.on_result(cx, &mut self.rpc, result),
            Purpose::Lifecycle => self.lifecycle.on_answer(cx, &self.config, result.outcome.ok()),
            Purpose::ProducerIds => self.on_producer_ids(cx, result.outcome.ok()),
            Purpose::Forward(token) => self.on_forward_result(cx, token, result.outcome),
            Purpose::TxnMarkers(number) => self.on_markers_answered(cx, number, result.outcome.ok()),
            Purpose::Verification(number) => self.on_verification_answered(cx, number, result.outcome.ok()),
            Purpose::ShareState(number) => self.on_share_state_answered(cx, number, result.outcome.ok()),
            Purpose::AlterPartition => self.with_replicas(cx, |replicas, cx, rpc, env| {
                replicas.on_alter_partition_result(cx, rpc, env, result);
            }),
            Purpose::ReplicaFetch => {
                self.with_replicas(cx, |replicas, cx, rpc, env| replicas.on_fetch_result(cx, rpc, env, result));
            }
        }
    }

    /// Ends each step: applies committed metadata, starts or stops the controller, and sends responses that are ready
    /// and new requests.
    fn settle(&mut self, cx: &mut Ctx) {
        if !self.apply_committed(cx) {
            // The process ends with this step, and must not continue with unreadable metadata.
            return;
        }
        self.settle_controller(cx);
        if self.lifecycle.broker_epoch().is_some() && !self.replicas.is_current() {
            self.with_replicas(cx, |replicas, cx, rpc, env| replicas.look_at_metadata(cx, rpc, env));
        }
        self.ask_for_itself(cx);
        self.settle_coordinators(cx);
        if self.replicas.damages.take_news() {
            self.lifecycle.tell_at_once(cx.now);
            self.ask_for_itself(cx);
        }
        if self.lifecycle.may_stop() && !self.is_stopped {
            self.is_stopped = true;
            self.replicas.on_shutdown(cx);
            self.quorum.snapshot_to_stop(cx, &self.image);
            self.quorum.resign(cx, &mut self.rpc);
            cx.push(Effect::ShutdownComplete);
        }
    }

    /// Applies committed metadata. False if it cannot be read.
    fn apply_committed(&mut self, cx: &mut Ctx) -> bool {
        self.applies_more_at = None;
        let committed = match self.quorum.take_committed(cx.log(), self.config.cluster.portion) {
            Ok(committed) => committed,
            Err(error) if self.quorum.on_damaged(cx, &error) => Vec::new(),
            Err(error) => {
                cx.emit(EventKind::StorageFailed { reason: error.to_string() });
                return false;
            }
        };
        if committed.is_empty() {
            self.quorum.maybe_snapshot(cx, &self.image);
            return true;
        }
        self.applies_more_at = self.quorum.has_committed().then(|| cx.now.soon());
        let mut delta = MetadataDelta::default();
        for item in committed {
            match item {
                Committed::Records { base_offset, epoch, records } => {
                    let image = Arc::make_mut(&mut self.image);
                    for (offset, record) in (base_offset..).zip(&records) {
                        image.apply(offset, epoch, record, &mut delta);
                    }
                }
                Committed::Snapshot(image) => {
                    delta = MetadataImage::diff(&self.image, &image);
                    self.image = Arc::new(image);
                }
            }
        }
        self.quorum.maybe_snapshot(cx, &self.image);
        Quotas::follow(&mut self.quotas, &self.image.quotas, self.config.cluster.clients.quota);
        self.with_replicas(cx, |replicas, cx, rpc, env| replicas.apply_metadata(cx, rpc, env, &delta));
        self.forget_topics_in_groups(cx, &delta);
        self.auto_creating.retain(|name, until| *until > cx.now && !self.image.topic_ids.contains_key(name));
        self.lifecycle.hurry(cx.now);
        true
    }

    fn settle_controller(&mut self, cx: &mut Ctx) {
        let should_be_active = self.quorum.is_leader() && self.quorum.is_leader_caught_up();
        if !self.quorum.is_leader()
            && let Some(controller) = self.controller.take()
        {
            for answer in controller.abandon() {
                self.deliver(cx, answer);
            }
        }
        if should_be_active && self.controller.is_none() && self.image.end_offset >= self.quorum.high_watermark() {
            let image = MetadataImage::clone(&self.image);
            let mut active = ActiveController::activate(cx, &mut self.quorum, image, &self.config.cluster);
            if self.quorum.take_led_in_doubt() {
                let unknown = self.replicas.unknown_to(&self.image);
                active.restore(cx, &mut self.quorum, &self.config, &unknown);
            }
            self.controller = Some(active);
            self.lifecycle.hurry(cx.now);
        }
        self.resend_forwards(cx);
        // Only after this broker has applied it, so that clients find the change in its metadata.
        let applied_end = self.quorum.applied_end();
        while let Some(controller) = &mut self.controller {
            let answers = controller.take_committed(applied_end);
            if answers.is_empty() {
                break;
            }
            for answer in answers {
                self.deliver(cx, answer);
            }
        }
    }

    /// Sends the controller's response to the origin of the request.
    pub(in crate::engine) fn deliver(&mut self, cx: &mut Ctx, answer: Answer) {
        match (answer.asker, answer.reply) {
            (Asker::Peer { broker, correlation_id }, Some(ControllerReply::Peer(response))) => {
                Rpc::respond(cx, broker, correlation_id, response);
            }
            (Asker::PeerForward { broker, correlation_id }, reply) => {
                let response = match reply {
                    Some(ControllerReply::Client(response)) => {
                        ForwardResponse { error: ErrorCode::None, response: Some(response) }
                    }
                    _ => ForwardResponse { error: ErrorCode::NotController, response: None },
                };
                Rpc::respond(cx, broker, correlation_id, PeerResponse::Forward(response));
            }
            (Asker::Client(token), Some(ControllerReply::Client(response))) => {
                self.forwards.done(token);
                cx.respond(token, response);
            }
            (Asker::Client(token), _) => self.forwards.retry(cx.now, token),
            (Asker::Lifecycle, reply) => {
                self.lifecycle.on_answer(cx, &self.config, reply.and_then(ControllerReply::into_peer));
            }
            (Asker::ProducerIds, reply) => self.on_producer_ids(cx, reply.and_then(ControllerReply::into_peer)),
            (Asker::AlterPartition, reply) => {
                let answer = reply.and_then(ControllerReply::into_peer);
                self.with_replicas(cx, |replicas, cx, rpc, env| {
                    replicas.on_alter_partition_answer(cx, rpc, env, answer);
                });
            }
            // Peers notice a missing response by timeout, or ask the next controller. An automatic topic creation needs none.
            (Asker::Peer { .. } | Asker::AutoCreate, _) => {}
        }
    }

    /// Sends this broker's own requests to the controller: registration and heartbeats, ISR changes, producer ids.
    fn ask_for_itself(&mut self, cx: &mut Ctx) {
        let controller = self.controller_id();
        if controller != self.asked {
            self.give_up_former_controller(cx);
            self.asked = controller;
        }
        let Some(controller) = controller else { return };
        let applied_end = self.replicas.applied_end(&self.image);
        if let Some(request) = self.lifecycle.poll(cx.now, &self.config, applied_end, &self.replicas.damages) {
            self.ask_controller(cx, controller, Purpose::Lifecycle, Asker::Lifecycle, request);
        }
        if let Some(broker_epoch) = self.lifecycle.broker_epoch()
            && self.producer_ids.wants_block(cx.now)
        {
            let ask = AllocateProducerIdsRequest { broker: self.config.broker, broker_epoch };
            let request = BrokerRequest::AllocateProducerIds(ask);
            self.ask_controller(cx, controller, Purpose::ProducerIds, Asker::ProducerIds, request);
        }
        if self.controller.is_some()
            && let Some(alter) = self.replicas.take_local_alter_partition()
        {
            let request = BrokerRequest::AlterPartition(alter);
            self.ask_local_controller(cx, Asker::AlterPartition, &request);
        }
    }

    /// The former controller may not have received this broker's requests. They are given up, because it is safe to
    /// repeat them with the next controller. (Kafka waits for an error or until the connection breaks.)
    fn give_up_former_controller(&mut self, cx: &mut Ctx) {
        let Some(former) = self.asked else { return };
        for result in self.rpc.give_up(former, |purpose| matches!(purpose, Purpose::Lifecycle | Purpose::ProducerIds)) {
            self.on_result(cx, result);
        }
        self.lifecycle.hurry(cx.now);
    }

    fn ask_controller(
        &mut self,
        cx: &mut Ctx,
        controller: BrokerId,
        purpose: Purpose,
        asker: Asker,
        request: BrokerRequest,
    ) {
        if controller == self.config.broker {
            self.ask_local_controller(cx, asker, &request);
            // The controller answers heartbeats of its own broker at once.
            let answers = match &mut self.controller {
                Some(active) => active.take_committed(self.quorum.applied_end()),
                None => Vec::new(),
            };
            for answer in answers {
                self.deliver(cx, answer);
            }
        } else {
            let timeout_ms = match purpose {
                Purpose::Lifecycle => self.config.cluster.broker_session_timeout_ms / 2,
                _ => self.config.cluster.peer_request_timeout_ms,
            };
            self.rpc.send(cx, controller, purpose, request.into(), timeout_ms);
        }
    }

    fn on_producer_ids(&mut self, cx: &mut Ctx, answer: Option<PeerResponse>) {
        let answer = match answer {
            Some(PeerResponse::AllocateProducerIds(answer)) => Some(answer),
            _ => None,
        };
        let backoff_ms = self.config.cluster.broker_heartbeat_interval_ms;
        for (token, producer_id) in self.producer_ids.on_answer(cx.now, backoff_ms, answer.as_ref()) {
            crate::engine::api::init_producer_id::respond(cx, token, producer_id);
        }
    }
}

fn principal_of(access: Option<&Access>, connection: ConnectionId) -> &str {
    access.and_then(|access| access.principal(connection)).unwrap_or(ANONYMOUS)
}

/// The user name, which is the principal without `User:`.
fn user_of(access: Option<&Access>, connection: ConnectionId) -> &str {
    let principal = principal_of(access, connection);
    principal.split_once(':').map_or(principal, |(_, name)| name)
}
