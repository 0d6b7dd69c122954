//! The broker: one pure state machine that consists of the metadata quorum, the active controller
//! (on one broker at a time), the replicas and the APIs. It only routes inputs to these parts. A
//! dedicated controller is the same machine, in which only the first two get input.
//!
//! Invariants: a request gets exactly one response, unless it has acks=0 or its connection closes.
//! The metadata image only moves forward along the committed log. No response acknowledges records
//! that are not safe yet. There are no sockets, threads or files here.

use crate::access::BrokerAccessControl;
use crate::access::login::ANONYMOUS;
use crate::active_controller::{ActiveControllerDriver, ControllerRequestOrigin};
use crate::api::auto_create::AutoTopicCreation;
use crate::api::request_context::RequestContext;
use crate::config::BrokerConfig;
use crate::controller::BrokerToControllerRequest;
use crate::controller::image::{MetadataDelta, MetadataImage};
use crate::data_loss::StoreDataLoss;
use crate::group::snapshot::GroupSnapshot;
use crate::group::{GroupCoordinators, OFFSETS_TOPIC};
use crate::injection::PendingTopicErrors;
use crate::injection::fencing::PendingFences;
use crate::io::{Ctx, Effect, Input, LogReadError, LogReader, RequestKey};
use crate::io_meter::BrokerIoMeter;
use crate::lifecycle::BrokerLifecycle;
use crate::observe::{BrokerSnapshot, BrokerSnapshotScope, EventKind, LeaderLogCleanupProgress};
use crate::producer_ids::ProducerIdManager;
use crate::quorum::{CommittedMetadata, Quorum, QuorumRequest};
use crate::quota::QuotaManager;
use crate::replica::{ReplicaManager, ReplicaManagerContext};
use crate::rpc::{PeerRequestResult, RpcPurpose, RpcTracker};
use crate::share::ShareCoordinators;
use crate::share::leader::SharePartitionManager;
use crate::share::shard::ShareStateRequestOrigin;
use crate::share::snapshot::{SharePartitionProgressSnapshot, SharePartitionSnapshot};
use crate::share::state_client::ShareStateClient;
use crate::telemetry::ClientMetricsManager;
use crate::txn::markers::{PendingMarkerWrites, TxnMarkerRequester};
use crate::txn::verification::PendingTxnVerifications;
use crate::txn::{AddPartitionsRequestOrigin, TransactionCoordinators};
use kafkarium_base::acl::BrokerAuthConfig;
use kafkarium_base::mutant::Mutant;
use kafkarium_base::time::{Instant, Wake};
use kafkarium_protocol::codec::Request;
use kafkarium_protocol::error::ErrorCode;
use kafkarium_protocol::ids::{BrokerId, ConnectionId, PartitionId};
use kafkarium_protocol::peer::{
    ForwardResponse, PeerMessage, PeerMessageBody, PeerRequest, PeerResponse,
};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// The state machine of one broker. It owns the quorum, the controller, the replicas and the
/// coordinators, and routes each input to them.
#[derive(Debug, Clone)]
pub struct Broker {
    pub(crate) config: BrokerConfig,
    pub(crate) image: Arc<MetadataImage>,
    pub(crate) rpc: RpcTracker,
    io_meter: BrokerIoMeter,
    pub(crate) quorum: Quorum,
    pub(crate) controller: Option<ActiveControllerDriver>,
    pub(crate) lifecycle: BrokerLifecycle,
    pub(crate) replicas: ReplicaManager,
    pub(crate) producer_ids: ProducerIdManager,
    pub(crate) groups: GroupCoordinators,
    pub(crate) txns: TransactionCoordinators,
    /// The coordinators of share partitions.
    pub(crate) share_coordinators: ShareCoordinators,
    /// The share partitions that this broker leads.
    pub(crate) shares: SharePartitionManager,
    /// Requests to the coordinators of share partitions.
    pub(crate) share_state_client: ShareStateClient,
    /// Markers that are being written for coordinators.
    pub(crate) marker_writes: PendingMarkerWrites,
    /// Requests that wait for a transaction coordinator's verification.
    pub(crate) verifications: PendingTxnVerifications,
    /// Clients' requests for the controller that are in progress, or wait for a controller.
    pub(crate) forwards: crate::api::forward_queue::ForwardingManager,
    /// The logins and rights of clients; `None` while nothing is restricted.
    access: Option<Box<BrokerAccessControl>>,
    /// Metrics that clients push.
    pub(crate) telemetry: ClientMetricsManager,
    /// The usage of clients; `None` without quotas.
    quotas: Option<Box<QuotaManager>>,
    /// Injected errors that wait for their responses.
    pub(crate) topic_errors: PendingTopicErrors,
    /// Injected errors that wait until their producers are fenced.
    pub(crate) fences: PendingFences,
    /// Topics whose automatic creation was requested.
    pub(crate) auto_creating: BTreeMap<String, AutoTopicCreation>,
    /// The controller that gets this broker's own requests.
    pub(crate) last_controller: Option<BrokerId>,
    /// When the next part of the committed metadata is applied, if one step was not enough.
    apply_more_at: Option<Instant>,
    /// A controlled shutdown has completed.
    is_stopped: bool,
    /// Whether clients are served: from when the metadata shows this start of the broker as
    /// unfenced. Earlier responses would show a cluster without brokers or topics, and clients
    /// would drop theirs (`BrokerServer.startup` opens its ports when it has caught up).
    is_serving: bool,
    /// Clients' requests that arrived before that.
    early_requests: Vec<(RequestContext, Request)>,
}

impl Broker {
    /// Starts a broker from its store, which may be empty.
    ///
    /// # Errors
    /// If the store cannot be read.
    pub fn recover_from_store(config: BrokerConfig, mut cx: Ctx) -> Result<Broker, LogReadError> {
        cx.mutant = config.cluster.mutant();
        cx.emit(EventKind::Started { was_clean: cx.log_reader().was_closed_cleanly() });

        let losses = StoreDataLoss::read(cx.log_reader());
        losses.emit_events(&mut cx);
        let mut rng = cx.rng.fork("quorum");
        let quorum = Quorum::recover(&config, cx.log_reader(), &losses, cx.now, &mut rng)?;

        let mut broker = Broker {
            image: Arc::new(MetadataImage::default()),
            rpc: RpcTracker::for_incarnation(config.incarnation),
            io_meter: BrokerIoMeter::default(),
            quorum,
            controller: None,
            lifecycle: BrokerLifecycle::recover(&mut cx, config.is_dedicated_controller, &losses),
            replicas: ReplicaManager::recover(&mut cx, losses)?,
            producer_ids: ProducerIdManager::default(),
            groups: GroupCoordinators::default(),
            txns: TransactionCoordinators::default(),
            share_coordinators: ShareCoordinators::default(),
            shares: SharePartitionManager::default(),
            share_state_client: ShareStateClient::default(),
            marker_writes: PendingMarkerWrites::default(),
            verifications: PendingTxnVerifications::default(),
            forwards: crate::api::forward_queue::ForwardingManager::default(),
            access: config.cluster.has_authorizer.then(Box::default),
            telemetry: ClientMetricsManager::default(),
            quotas: None,
            topic_errors: PendingTopicErrors::default(),
            fences: PendingFences::default(),
            auto_creating: BTreeMap::new(),
            last_controller: None,
            apply_more_at: None,
            is_stopped: false,
            is_serving: false,
            early_requests: Vec::new(),
            config,
        };

        if cx.has_mutant(Mutant::ProducersLostAtRecovery) {
            broker.replicas.clear_producers();
        }

        broker.quorum.start(&mut cx, &mut broker.rpc);
        broker.finish_step(&mut cx);
        broker.io_meter.on_step_end(&mut cx);
        cx.finish_step();
        Ok(broker)
    }

    /// Handles one input. Its effects are pushed to the context.
    pub fn step(&mut self, mut cx: Ctx, input: Input) {
        cx.mutant = self.config.cluster.mutant();
        self.groups.shared.detect_broker_pause(cx.now, &self.config.cluster);
        self.io_meter.on_input(cx.now.as_millis(), &input);

        match input {
            Input::Wake => self.on_wake(&mut cx),
            Input::Request { token, connection, header, request } => {
                let caller = RequestContext {
                    token,
                    connection,
                    header,
                    client: None,
                    login: None,
                    injected: None,
                };
                self.authorize_and_handle(&mut cx, caller, request);
            }
            Input::FailedRequest { token, connection, header, request, error } => {
                let caller = RequestContext {
                    token,
                    connection,
                    header,
                    client: None,
                    login: None,
                    injected: Some(error),
                };
                self.authorize_and_handle(&mut cx, caller, request);
            }
            Input::InjectionStarted { api, error } => {
                self.expire_waiting_fetches(&mut cx, api, &error)
            }
            Input::Rebalance { group, evicted } => self.force_rebalance(&mut cx, &group, &evicted),
            Input::ConnectionOpened { connection, info } => {
                self.access.get_or_insert_default().on_connection_opened(
                    connection,
                    info,
                    &self.config.cluster,
                );
            }
            Input::ConnectionClosed(connection) => self.on_connection_closed(&mut cx, connection),
            Input::ProviderKeys(keys) => self.config.jwt_validator = Some(keys),
            Input::Peer { from, message } => self.on_peer_message(&mut cx, from, message),
            Input::LinkDown { peer } => {
                for result in self.rpc.fail_requests_to(peer) {
                    self.on_rpc_result(&mut cx, result);
                }
            }
            Input::Persisted { seq } => {
                self.quorum.on_persisted(&mut cx, &mut self.rpc, seq);
                self.with_replica_manager(&mut cx, |replicas, cx, rpc, env| {
                    replicas.on_persisted(cx, rpc, env, seq)
                });
            }
            Input::StoreHasCapacity => {
                self.with_replica_manager(&mut cx, |replicas, cx, rpc, env| {
                    replicas.on_store_writable(cx, rpc, env)
                });
            }
            Input::ControlledShutdown => self.lifecycle.begin_shutdown(&mut cx),
        }

        self.finish_step(&mut cx);
        self.start_serving_if_ready(&mut cx);

        // These change the responses of the whole step, so they come after everything that
        // responds.
        self.topic_errors.apply(&mut cx);
        if let Some(access) = &mut self.access {
            access.filter_responses(&mut cx, &self.image, &self.config.cluster);
        }
        if let Some(quotas) = &mut self.quotas {
            quotas.throttle_responses(&mut cx);
        }

        self.io_meter.on_step_end(&mut cx);
        cx.finish_step();
    }

    /// Removes what each part keeps for a connection, with its waiting requests.
    fn on_connection_closed(&mut self, cx: &mut Ctx, connection: ConnectionId) {
        self.topic_errors.on_connection_closed(connection);
        self.fences.on_connection_closed(connection);
        if let Some(access) = &mut self.access {
            access.on_connection_closed(connection);
        }
        if let Some(quotas) = &mut self.quotas {
            quotas.on_connection_closed(connection);
        }
        self.telemetry.on_connection_closed(connection);

        self.early_requests.retain(|(caller, ..)| caller.connection != connection);
        self.verifications.on_connection_closed(connection);
        self.replicas.on_connection_closed(connection);
        if !self.shares.is_idle() {
            self.with_share_partition_manager(cx, |shares, cx, context| {
                shares.on_connection_closed(cx, context, connection)
            });
        }
    }

    /// Starts to serve clients once the metadata shows this start of the broker as unfenced, and
    /// handles the requests that have waited.
    fn start_serving_if_ready(&mut self, cx: &mut Ctx) {
        if self.is_serving {
            return;
        }
        let Some(registered) = self.image.brokers.get(&self.config.broker) else { return };
        if registered.fenced || self.lifecycle.broker_epoch() != Some(registered.broker_epoch) {
            return;
        }

        self.is_serving = true;
        for (caller, request) in std::mem::take(&mut self.early_requests) {
            self.authorize_and_handle(cx, caller, request);
        }
        self.finish_step(cx);
    }

    /// Handles a client's request if the client may send it. Without restrictions this costs the
    /// check of an option.
    fn authorize_and_handle(&mut self, cx: &mut Ctx, caller: RequestContext, request: Request) {
        if !self.is_serving {
            self.early_requests.push((caller, request));
            return;
        }

        let admitted = match &mut self.access {
            None => Some((caller, request)),
            Some(access) => access.authorize_request(
                cx,
                &self.image,
                &self.config.cluster,
                self.config.jwt_validator.as_deref(),
                caller,
                request,
            ),
        };
        let Some((caller, mut request)) = admitted else { return };

        if let Some(quotas) = &mut self.quotas {
            let user = user_name_of(self.access.as_deref(), caller.connection);
            quotas.on_request(
                cx.now,
                RequestKey { connection: caller.connection, token: caller.token },
                user,
                &caller.header,
                &mut request,
            );
        }
        if let Some(error) = &caller.injected {
            let Some(rest) = self.inject_error(cx, &caller, request, error) else { return };
            request = rest;
        }

        self.on_request(cx, caller, request);
    }

    /// The principal of a connection's client.
    pub(crate) fn principal_of(&self, connection: ConnectionId) -> &str {
        principal_of(self.access.as_deref(), connection)
    }

    /// Whether a connection to a secured listener has completed its login. The host limits the time
    /// until then.
    pub fn is_logged_in(&self, connection: ConnectionId) -> bool {
        self.access.as_ref().is_some_and(|access| access.is_logged_in(connection))
    }

    /// Whether a quota limits the time of requests: then the host has to report it with
    /// [`Broker::record_request_time`].
    pub fn needs_request_times(&self) -> bool {
        self.quotas.as_ref().is_some_and(|quotas| quotas.has_request_quota())
    }

    /// The time that a connection's request took on the broker's thread.
    pub fn record_request_time(
        &mut self,
        now: Instant,
        connection: ConnectionId,
        nanoseconds: u64,
    ) {
        if let Some(quotas) = &mut self.quotas {
            quotas.record_request_time(now, connection, nanoseconds);
        }
    }

    /// Writes what the next start needs, before the host closes the store cleanly.
    pub fn prepare_clean_shutdown(&mut self, mut cx: Ctx) {
        cx.mutant = self.config.cluster.mutant();
        self.replicas.on_shutdown(&mut cx);
        cx.finish_step();
    }

    /// When the next timer expires.
    pub fn next_wake(&self) -> Option<Wake> {
        // Requests to the controller need no timer while they cannot be sent.
        let has_controller = self.controller_id().is_some();
        let lifecycle = if has_controller { self.lifecycle.next_wake() } else { None };
        let can_send = has_controller && self.lifecycle.broker_epoch().is_some();
        let producer_ids = if can_send { self.producer_ids.next_attempt_at() } else { None };

        [
            self.rpc.next_wake(),
            self.quorum.next_wake(),
            self.controller.as_ref().and_then(ActiveControllerDriver::next_wake),
            lifecycle,
            self.replicas.next_wake(),
            self.next_coordinator_wake(),
            self.verifications.next_wake(),
            self.forwards.next_wake(),
            self.fences.next_wake(),
            producer_ids.map(|at| Wake { at, reason: "producer ids" }),
            self.apply_more_at.map(|at| Wake { at, reason: "more metadata is applied" }),
        ]
        .into_iter()
        .fold(None, Wake::earlier)
        .filter(|wake| wake.at < Instant::NEVER)
    }

    /// A snapshot of the broker's state.
    pub fn snapshot(
        &self,
        scope: &BrokerSnapshotScope,
        log: &dyn LogReader,
        now: Instant,
    ) -> BrokerSnapshot {
        BrokerSnapshot {
            broker: self.config.broker,
            at: now,
            broker_epoch: self.lifecycle.broker_epoch(),
            is_fenced: self.is_fenced_or_starting(),
            serves_clients: self.is_serving,
            is_shutting_down: self.lifecycle.is_shutting_down(),
            quorum: self.quorum.status(),
            sessions: self
                .controller
                .as_ref()
                .map_or_else(Vec::new, ActiveControllerDriver::broker_session_expiries),
            image: Arc::clone(&self.image),
            bytes_in: self.replicas.bytes_in(),
            records_in: self.replicas.records_in(),
            bytes_out: self.replicas.bytes_out(),
            replicas: self.replicas.snapshot(scope),
            log_detail: scope.log_range.and_then(|range| self.replicas.log_outline(range, log)),
            groups: match &scope.groups {
                None => self.groups.snapshot(&self.image, &self.config.cluster),
                Some(names) => names.iter().filter_map(|name| self.group_snapshot(name)).collect(),
            },
            requested_groups: scope.groups.clone(),
            transactions: if scope.groups.is_none() { self.txns.snapshot() } else { Vec::new() },
            shares: self.shares.snapshot(&self.image, &self.config.cluster),
            stored_shares: self.share_coordinators.stored_progress(),
            parked_requests: self.early_requests.len()
                + self.replicas.parked_request_count()
                + self.shares.parked_request_count()
                + self.forwards.len()
                + self.verifications.len(),
            next_wake: self.next_wake(),
            io: self.io_meter.snapshot(),
        }
    }

    /// The snapshot of a group that it coordinates. The costs do not depend on the number of
    /// groups.
    pub fn group_snapshot(&self, group: &str) -> Option<GroupSnapshot> {
        self.groups.group_snapshot(group, &self.image, &self.config.cluster)
    }

    /// The states of a share group's records in the partitions that it leads.
    pub fn share_partition_snapshots(&self, group: &str) -> Vec<SharePartitionSnapshot> {
        let mut all = self.shares.snapshot(&self.image, &self.config.cluster);
        all.retain(|one| *one.group == *group);
        all
    }

    /// The progress of share groups that it has stored as their coordinator.
    pub fn stored_share_progress(&self) -> Vec<SharePartitionProgressSnapshot> {
        self.share_coordinators.stored_progress()
    }

    /// A copy with an authorizer that only allows what ACLs allow, to find out the responses to
    /// clients without rights.
    #[must_use]
    pub fn clone_with_authorizer(mut self) -> Broker {
        self.config.cluster.has_authorizer = true;
        self.config.cluster.access = BrokerAuthConfig::default();
        self.access.get_or_insert_default();
        self
    }

    /// The log of a partition that this broker leads.
    pub fn leader_log_cleanup_progress(&self, id: PartitionId) -> Option<LeaderLogCleanupProgress> {
        self.replicas.leader_cleanup_progress(id)
    }

    /// Sets the end of the election timer, if there is one. Only for simulated clusters.
    pub fn set_election_timer(&mut self, at: Instant) {
        self.quorum.set_election_timer(at);
    }

    /// Whether this broker is the active controller.
    pub fn is_active_controller(&self) -> bool {
        self.controller.is_some()
    }

    /// Whether clients are served: the metadata shows this start of the broker as registered and
    /// unfenced.
    pub fn serves_clients(&self) -> bool {
        self.is_serving
    }

    /// Whether this start of the node has joined the cluster: a broker serves clients, and a
    /// dedicated controller has the committed metadata.
    pub fn has_joined(&self) -> bool {
        let has_metadata = || {
            self.quorum.leader().is_some()
                && self.image.end_offset >= self.quorum.high_watermark().max(1)
        };
        if self.config.is_dedicated_controller { has_metadata() } else { self.is_serving }
    }

    /// Whether the controller has this broker fenced, as far as the broker knows.
    pub fn is_fenced(&self) -> bool {
        self.lifecycle.is_fenced()
    }

    /// Whether it is fenced, or has not applied the record that unfences it, which clients have to
    /// wait for.
    pub fn is_fenced_or_starting(&self) -> bool {
        let is_starting = !self.is_serving && !self.config.is_dedicated_controller;
        self.is_fenced() || is_starting
    }

    /// Whether a controlled shutdown is in progress.
    pub fn is_shutting_down(&self) -> bool {
        self.lifecycle.is_shutting_down()
    }

    /// The metadata that this broker has applied.
    pub fn metadata_image(&self) -> &Arc<MetadataImage> {
        &self.image
    }

    /// The metadata quorum on this broker.
    pub fn quorum(&self) -> &Quorum {
        &self.quorum
    }

    /// Whether a member of a share group has a session on a connection.
    pub fn has_share_session(&self, connection: ConnectionId) -> bool {
        self.shares.has_session_on(connection)
    }

    /// The replicas on this broker.
    pub fn replica_manager(&self) -> &ReplicaManager {
        &self.replicas
    }

    /// The group coordinators on this broker.
    pub fn group_coordinators(&self) -> &GroupCoordinators {
        &self.groups
    }

    /// The transaction coordinators on this broker.
    pub fn transaction_coordinators(&self) -> &TransactionCoordinators {
        &self.txns
    }

    /// The coordinators of share partitions on this broker.
    pub fn share_coordinators(&self) -> &ShareCoordinators {
        &self.share_coordinators
    }

    /// The share partitions that this broker leads.
    pub fn share_partition_manager(&self) -> &SharePartitionManager {
        &self.shares
    }

    /// The configuration of this broker.
    pub fn config(&self) -> &BrokerConfig {
        &self.config
    }

    /// The controller that this broker knows: itself only while it is active.
    pub(crate) fn controller_id(&self) -> Option<BrokerId> {
        if self.controller.is_some() {
            return Some(self.config.broker);
        }
        self.quorum.leader().filter(|leader| *leader != self.config.broker)
    }

    /// Calls the replicas with their environment.
    pub(crate) fn with_replica_manager<R>(
        &mut self,
        cx: &mut Ctx,
        f: impl FnOnce(&mut ReplicaManager, &mut Ctx, &mut RpcTracker, &ReplicaManagerContext) -> R,
    ) -> R {
        let env = ReplicaManagerContext {
            config: &self.config.cluster,
            broker: self.config.broker,
            broker_epoch: self.lifecycle.broker_epoch(),
            image: &self.image,
            controller: if self.controller.is_some() {
                Some(self.config.broker)
            } else {
                self.quorum.leader()
            },
            is_fenced: self.lifecycle.is_fenced(),
        };
        f(&mut self.replicas, cx, &mut self.rpc, &env)
    }

    /// Runs the timers that are due, in all parts of the broker.
    fn on_wake(&mut self, cx: &mut Ctx) {
        for result in self.rpc.expire(cx.now) {
            self.on_rpc_result(cx, result);
        }

        if self.quorum.next_wake().is_some_and(|wake| wake.at <= cx.now) {
            self.quorum.on_wake(cx, &mut self.rpc);
        }
        if let Some(controller) = &mut self.controller {
            controller.on_wake(cx, &mut self.quorum, &self.config.cluster);
        }

        if self.replicas.next_wake().is_some_and(|wake| wake.at <= cx.now) {
            self.with_replica_manager(cx, |replicas, cx, rpc, env| replicas.on_wake(cx, rpc, env));
        }

        self.run_coordinator_timers(cx);
        self.retry_verifications(cx);
        self.expire_forwards(cx);
        self.continue_due_fences(cx);
    }

    /// Handles another node's request or response. A response that no request waits for any more is
    /// dropped.
    fn on_peer_message(&mut self, cx: &mut Ctx, from: BrokerId, message: PeerMessage) {
        match message.body {
            PeerMessageBody::Request(request) => {
                self.on_peer_request(cx, from, message.correlation_id, request)
            }
            PeerMessageBody::Response(response) => {
                if let Some(request) = self.rpc.take_request(from, message.correlation_id) {
                    self.on_rpc_result(cx, PeerRequestResult { request, outcome: Ok(response) });
                }
            }
        }
    }

    /// Routes another node's request to the part that answers it.
    fn on_peer_request(
        &mut self,
        cx: &mut Ctx,
        from: BrokerId,
        correlation_id: u64,
        request: PeerRequest,
    ) {
        let for_quorum = |broker: &mut Broker, cx: &mut Ctx, request: QuorumRequest| {
            broker.quorum.on_request(cx, &mut broker.rpc, from, correlation_id, request);
        };
        let for_controller =
            |broker: &mut Broker, cx: &mut Ctx, request: BrokerToControllerRequest| {
                let origin = ControllerRequestOrigin::Peer { broker: from, correlation_id };
                broker.send_to_local_controller(cx, origin, &request);
            };

        match request {
            PeerRequest::Vote(request) => for_quorum(self, cx, QuorumRequest::Vote(request)),
            PeerRequest::BeginQuorumEpoch(request) => {
                for_quorum(self, cx, QuorumRequest::BeginEpoch(request))
            }
            PeerRequest::EndQuorumEpoch(request) => {
                for_quorum(self, cx, QuorumRequest::EndEpoch(request))
            }
            PeerRequest::QuorumFetch(request) => {
                for_quorum(self, cx, QuorumRequest::Fetch(request))
            }
            PeerRequest::FetchSnapshot(request) => {
                for_quorum(self, cx, QuorumRequest::FetchSnapshot(request))
            }
            PeerRequest::RegisterBroker(request) => {
                for_controller(self, cx, BrokerToControllerRequest::Register(request))
            }
            PeerRequest::BrokerHeartbeat(request) => {
                for_controller(self, cx, BrokerToControllerRequest::Heartbeat(request))
            }
            PeerRequest::AlterPartition(request) => {
                for_controller(self, cx, BrokerToControllerRequest::AlterPartition(request))
            }
            PeerRequest::AllocateProducerIds(request) => {
                for_controller(self, cx, BrokerToControllerRequest::AllocateProducerIds(request));
            }
            PeerRequest::Forward(forward) => {
                let origin = ControllerRequestOrigin::PeerForward { broker: from, correlation_id };
                self.handle_admin_locally(cx, origin, &forward);
            }
            PeerRequest::AddPartitionsToTxn(request) => {
                self.add_partitions_to_txn(
                    cx,
                    AddPartitionsRequestOrigin::Peer(from, correlation_id),
                    request,
                );
            }
            PeerRequest::WriteTxnMarkers(request) => {
                self.write_markers(
                    cx,
                    TxnMarkerRequester::Peer(from, correlation_id),
                    request.markers,
                );
            }
            PeerRequest::FenceProducer(request) => {
                let response = PeerResponse::FenceProducer(self.fence_producer(cx, &request));
                RpcTracker::send_response(cx, from, correlation_id, response);
            }
            PeerRequest::ShareState(request) => {
                self.on_share_state_request(
                    cx,
                    ShareStateRequestOrigin::Peer(from, correlation_id),
                    &request,
                );
            }
            PeerRequest::ReplicaFetch(fetch) => {
                self.with_replica_manager(cx, |replicas, cx, rpc, env| {
                    replicas.on_follower_fetch(cx, rpc, env, from, correlation_id, fetch);
                });
            }
        }
    }

    /// Passes a request to the controller on this broker; without one the response is
    /// NOT_CONTROLLER.
    pub(crate) fn send_to_local_controller(
        &mut self,
        cx: &mut Ctx,
        origin: ControllerRequestOrigin,
        request: &BrokerToControllerRequest,
    ) {
        if let Some(controller) = &mut self.controller {
            controller.on_broker_request(
                cx,
                &mut self.quorum,
                &self.config.cluster,
                origin,
                request,
            );
        } else if let ControllerRequestOrigin::Peer { broker, correlation_id } = origin {
            RpcTracker::send_response(
                cx,
                broker,
                correlation_id,
                request.error_response(ErrorCode::NotController),
            );
        }
    }

    /// Handles the response to a request of this broker, or its absence.
    pub(crate) fn on_rpc_result(&mut self, cx: &mut Ctx, result: PeerRequestResult) {
        match result.request.purpose {
            RpcPurpose::Quorum => self.quorum.on_rpc_result(cx, &mut self.rpc, result),
            RpcPurpose::Lifecycle => {
                self.lifecycle.on_response(cx, &self.config, result.outcome.ok())
            }
            RpcPurpose::ProducerIds => self.on_producer_id_block(cx, result.outcome.ok()),
            RpcPurpose::Forward(token) => self.on_forward_result(cx, token, result.outcome),
            RpcPurpose::AutoCreate => {
                if let Ok(PeerResponse::Forward(ForwardResponse {
                    response: Some(response), ..
                })) = result.outcome
                {
                    self.on_auto_create_response(&response);
                }
            }
            RpcPurpose::TxnMarkers(number) => {
                self.on_markers_response(cx, number, result.outcome.ok())
            }
            RpcPurpose::Verification(number) => {
                self.on_verification_response(cx, number, result.outcome.ok())
            }
            RpcPurpose::ShareState(number) => {
                self.on_share_state_peer_response(cx, number, result.outcome.ok())
            }
            RpcPurpose::FenceProducer(token) => {
                let is_fenced =
                    matches!(result.outcome, Ok(PeerResponse::FenceProducer(ErrorCode::None)));
                self.on_fence_result(cx, token, is_fenced);
            }
            RpcPurpose::AlterPartition => {
                self.with_replica_manager(cx, |replicas, cx, rpc, env| {
                    replicas.on_alter_partition_result(cx, rpc, env, result);
                })
            }
            RpcPurpose::ReplicaFetch | RpcPurpose::ReplicaFetchProbe => {
                self.with_replica_manager(cx, |replicas, cx, rpc, env| {
                    replicas.on_fetch_result(cx, rpc, env, result)
                });
            }
        }
    }

    /// Ends each step: applies committed metadata, starts or stops the controller, and sends
    /// responses that are ready and new requests.
    fn finish_step(&mut self, cx: &mut Ctx) {
        if !self.apply_committed_metadata(cx) {
            // The process ends with this step, and must not continue with unreadable metadata.
            return;
        }

        self.activate_or_resign_controller(cx);
        // The response to the registration may arrive after the metadata that has it.
        if self.lifecycle.broker_epoch().is_some() && !self.replicas.is_metadata_current() {
            self.with_replica_manager(cx, |replicas, cx, rpc, env| {
                replicas.refresh_metadata_status(cx, rpc, env)
            });
        }

        self.send_controller_requests(cx);
        self.flush_coordinators(cx);

        // The controller learns of lost records from a heartbeat, which does not wait for its
        // interval.
        if self.replicas.damages.take_has_new_damage() {
            self.lifecycle.heartbeat_now(cx.now);
            self.send_controller_requests(cx);
        }

        if self.lifecycle.may_stop() && !self.is_stopped {
            self.is_stopped = true;
            self.replicas.on_shutdown(cx);
            self.quorum.write_shutdown_snapshot(cx, &self.image);
            self.quorum.resign_for_shutdown(cx, &mut self.rpc);
            cx.push_effect(Effect::ShutdownComplete);
        }
    }

    /// Applies a portion of the committed metadata, and passes the changes to the other parts.
    /// False if it cannot be read.
    fn apply_committed_metadata(&mut self, cx: &mut Ctx) -> bool {
        self.apply_more_at = None;
        let committed = match self
            .quorum
            .take_committed(cx.log_reader(), self.config.cluster.partitions_per_step)
        {
            Ok(committed) => committed,
            Err(error) if self.quorum.on_log_damaged(cx, &error) => Vec::new(),
            Err(error) => {
                cx.emit(EventKind::StorageFailed { reason: error.to_string() });
                return false;
            }
        };

        if committed.is_empty() {
            self.quorum.snapshot_if_due(cx, &self.image);
            return true;
        }

        self.apply_more_at = self.quorum.has_unapplied_records().then(|| cx.now.just_after());
        let mut delta = MetadataDelta::default();
        for item in committed {
            match item {
                CommittedMetadata::Records { base_offset, epoch, records } => {
                    let image = Arc::make_mut(&mut self.image);
                    for (offset, record) in (base_offset..).zip(&records) {
                        image.apply(offset, epoch, record, &mut delta);
                    }
                }
                CommittedMetadata::Snapshot(image) => {
                    delta = MetadataImage::diff(&self.image, &image);
                    self.image = Arc::new(image);
                }
            }
        }

        self.quorum.snapshot_if_due(cx, &self.image);

        QuotaManager::apply_image(
            &mut self.quotas,
            &self.image.quotas,
            self.config.cluster.clients.quota,
        );
        self.with_replica_manager(cx, |replicas, cx, rpc, env| {
            replicas.apply_metadata(cx, rpc, env, &delta)
        });
        self.on_topics_deleted(cx, &delta);
        self.auto_creating.retain(|name, creation| {
            !creation.is_expired(cx.now) && !self.image.topic_ids.contains_key(name)
        });
        self.lifecycle.retry_now_if_waiting(cx.now);
        true
    }

    /// Committed metadata removed topics: removes the offsets that groups had committed for them.
    fn on_topics_deleted(&mut self, cx: &mut Ctx, delta: &MetadataDelta) {
        let deleted: BTreeSet<String> = delta
            .removed_topics
            .values()
            .map(|topic| topic.name.clone())
            .filter(|name| name != OFFSETS_TOPIC)
            .collect();

        if deleted.is_empty() {
            return;
        }

        self.with_group_coordinators(cx, |groups, cx, context| {
            groups.for_each_shard(cx, context, |shard, cx, context| {
                shard.remove_deleted_topic_offsets(cx, context, &deleted)
            });
        });
        self.with_share_coordinators(cx, |states, cx, context| {
            states.for_each_shard(cx, context, |shard, cx, context| {
                shard.remove_deleted_topics(cx, context)
            });
        });
    }
}

/// The principal of a connection's client, which is anonymous without a login.
fn principal_of(access: Option<&BrokerAccessControl>, connection: ConnectionId) -> &str {
    access.and_then(|access| access.principal(connection)).unwrap_or(ANONYMOUS)
}

/// The user name, which is the principal without `User:`.
fn user_name_of(access: Option<&BrokerAccessControl>, connection: ConnectionId) -> &str {
    let principal = principal_of(access, connection);
    principal.split_once(':').map_or(principal, |(_, name)| name)
}
