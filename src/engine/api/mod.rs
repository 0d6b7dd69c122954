//! The handlers of clients' requests, one file for each API or small family of APIs.
//!
//! The table in `protocol/api.rs` assigns each API to a part of the broker: metadata, replicas, groups, transactions, share partitions or the
//! controller.
//! `Broker::on_request` is generated from it. Each part has a trait that its handlers implement, and a function in `dispatch`.

pub mod add_offsets_to_txn;
pub mod add_partitions_to_txn;
pub mod alter_replica_log_dirs;
pub mod api_versions;
pub mod auto_create;
pub mod consumer_group_describe;
pub mod consumer_group_heartbeat;
pub mod delegation_tokens;
pub mod delete_groups;
pub mod delete_records;
pub mod describe_acls;
pub mod describe_client_quotas;
pub mod describe_cluster;
pub mod describe_configs;
pub mod describe_groups;
pub mod describe_log_dirs;
pub mod describe_producers;
pub mod describe_quorum;
pub mod describe_topic_partitions;
pub mod describe_transactions;
pub mod describe_user_scram_credentials;
pub mod end_txn;
pub mod fetch;
pub mod find_coordinator;
pub mod forward;
pub mod forward_queue;
pub mod heartbeat;
pub mod init_producer_id;
pub mod join_group;
pub mod leave_group;
pub mod list_config_resources;
pub mod list_groups;
pub mod list_offsets;
pub mod list_transactions;
pub mod metadata;
pub mod offset_commit;
pub mod offset_delete;
pub mod offset_fetch;
pub mod offset_for_leader_epoch;
pub mod produce;
pub mod raft_voters;
pub(crate) mod request_context;
pub mod sasl;
pub mod share_acknowledge;
pub mod share_fetch;
pub mod share_group_describe;
pub mod share_group_heartbeat;
pub mod share_group_offsets;
pub mod share_group_state;
pub mod streams_group_describe;
pub mod streams_group_heartbeat;
pub mod sync_group;
mod telemetry;
pub mod txn_offset_commit;
mod verification;
pub mod visible;
pub mod write_txn_markers;

use crate::broker::Broker;
use crate::config::ClusterConfig;
use crate::controller::admin_context::ControllerAdminDecisionContext;
use crate::controller::image::MetadataImage;
use crate::controller::secrets;
use crate::coordinator::CoordinatorContext;
use crate::group::GroupCoordinators;
use crate::io::Ctx;
use crate::quorum::Quorum;
use crate::replica::{ReplicaManager, ReplicaManagerContext};
use crate::rpc::RpcTracker;
use crate::share::leader::SharePartitionManager;
use crate::txn::TransactionCoordinators;
use kafkarium_protocol::api::for_each_api;
use kafkarium_protocol::codec::{Request, RequestHeader, Response};
use kafkarium_protocol::error::ErrorCode;
use kafkarium_protocol::ids::BrokerId;
pub(crate) use request_context::RequestContext;

/// What every broker knows about the cluster.
#[derive(Debug, Clone, Copy)]
pub(crate) struct BrokerMetadataContext<'a> {
    /// The metadata that it has applied.
    pub image: &'a MetadataImage,
    /// The configuration that all brokers share.
    pub config: &'a ClusterConfig,
    /// The broker itself.
    pub broker: BrokerId,
    /// The active controller.
    pub controller: Option<BrokerId>,
}

/// A request that every broker handles from its metadata.
pub(crate) trait MetadataBackedRequestHandler {
    fn handle(view: &BrokerMetadataContext, header: &RequestHeader, request: &Self) -> Response;
}

/// A request that the replicas on a broker handle, at once or later.
pub(crate) trait ReplicaManagerRequest {
    fn handle(
        replicas: &mut ReplicaManager,
        cx: &mut Ctx,
        env: &ReplicaManagerContext,
        caller: &RequestContext,
        request: &Self,
    );
}

impl ReplicaManager {
    /// Handles a client's request about replicas.
    pub(crate) fn handle_request<R: ReplicaManagerRequest>(
        &mut self,
        cx: &mut Ctx,
        rpc: &mut RpcTracker,
        env: &ReplicaManagerContext,
        caller: &RequestContext,
        request: &R,
    ) {
        self.with_step(cx, rpc, env, |replicas, cx| R::handle(replicas, cx, env, caller, request));
    }
}

/// A request that group coordinators handle, at once or later.
pub(crate) trait GroupRequestHandler {
    fn handle(
        groups: &mut GroupCoordinators,
        cx: &mut Ctx,
        context: &mut CoordinatorContext,
        caller: &RequestContext,
        request: &Self,
    );
}

/// A request that transaction coordinators handle, at once or later.
pub(crate) trait TxnCoordinatorRequestHandler {
    fn handle(
        txns: &mut TransactionCoordinators,
        cx: &mut Ctx,
        context: &mut CoordinatorContext,
        caller: &RequestContext,
        request: &Self,
    );
}

/// A request that the leaders of share partitions handle, at once or later.
pub(crate) trait SharePartitionRequestHandler {
    fn handle(
        shares: &mut SharePartitionManager,
        cx: &mut Ctx,
        context: &mut CoordinatorContext,
        caller: &RequestContext,
        request: &Self,
    );
}

/// A request that needs several parts of a broker.
pub(crate) trait BrokerWideRequestHandler {
    fn handle(broker: &mut Broker, cx: &mut Ctx, caller: RequestContext, request: Self);
}

/// Builds the error response of an admin request. The controller's broker handles such a request, whichever broker
/// gets it.
pub(crate) trait ToErrorResponse {
    /// The response with an error in every part, for a version.
    fn error_response(&self, version: i16, error: ErrorCode) -> Response;
}

/// An admin request that the active controller decides.
pub(crate) trait ControllerAdminRequestHandler: ToErrorResponse {
    /// The checks of the receiving broker before it forwards the request.
    fn validate_on_broker(&self, _view: &BrokerMetadataContext, _caller: &RequestContext) -> Option<Response> {
        None
    }
    /// Decides the request. The response waits until the records are committed.
    fn decide_response(&self, context: &mut ControllerAdminDecisionContext) -> Response;
}

/// An admin request that the leader of the metadata quorum handles at once.
pub(crate) trait QuorumAdminRequestHandler: ToErrorResponse {
    fn handle(quorum: &Quorum, image: &MetadataImage, cx: &Ctx, version: i16, request: &Self) -> Response;
}

/// One function for each part in the API table.
mod dispatch {
    use super::{
        BrokerWideRequestHandler, ControllerAdminRequestHandler, GroupRequestHandler, MetadataBackedRequestHandler,
        QuorumAdminRequestHandler, ReplicaManagerRequest, RequestContext, SharePartitionRequestHandler,
        TxnCoordinatorRequestHandler,
    };
    use crate::api::raft_voters::VoterChangeApiRequest;
    use crate::broker::Broker;
    use crate::io::Ctx;
    use kafkarium_protocol::codec::AdminRequest;

    pub fn image<R: MetadataBackedRequestHandler>(
        broker: &mut Broker,
        cx: &mut Ctx,
        caller: RequestContext,
        request: R,
    ) {
        let response = R::handle(&broker.metadata_context(), &caller.header, &request);
        cx.respond(caller.token, response);
    }

    pub fn replicas<R: ReplicaManagerRequest>(broker: &mut Broker, cx: &mut Ctx, caller: RequestContext, request: R) {
        broker.with_replica_manager(cx, |replicas, cx, rpc, env| {
            replicas.handle_request(cx, rpc, env, &caller, &request)
        });
    }

    pub fn groups<R: GroupRequestHandler>(broker: &mut Broker, cx: &mut Ctx, caller: RequestContext, request: R) {
        broker.with_group_coordinators(cx, |groups, cx, context| R::handle(groups, cx, context, &caller, &request));
    }

    pub fn transactions<R: TxnCoordinatorRequestHandler>(
        broker: &mut Broker,
        cx: &mut Ctx,
        caller: RequestContext,
        request: R,
    ) {
        broker.with_txn_coordinators(cx, |txns, cx, context| R::handle(txns, cx, context, &caller, &request));
    }

    pub fn shares<R: SharePartitionRequestHandler>(
        broker: &mut Broker,
        cx: &mut Ctx,
        caller: RequestContext,
        request: R,
    ) {
        broker
            .with_share_partition_manager(cx, |shares, cx, context| R::handle(shares, cx, context, &caller, &request));
    }

    pub fn broker<R: BrokerWideRequestHandler>(broker: &mut Broker, cx: &mut Ctx, caller: RequestContext, request: R) {
        R::handle(broker, cx, caller, request);
    }

    pub fn controller<R: ControllerAdminRequestHandler + Into<AdminRequest>>(
        broker: &mut Broker,
        cx: &mut Ctx,
        caller: RequestContext,
        request: R,
    ) {
        match request.validate_on_broker(&broker.metadata_context(), &caller) {
            Some(response) => cx.respond(caller.token, response),
            None => broker.forward_to_controller(cx, caller, request.into()),
        }
    }

    pub fn quorum<R: QuorumAdminRequestHandler + Into<AdminRequest>>(
        broker: &mut Broker,
        cx: &mut Ctx,
        caller: RequestContext,
        request: R,
    ) {
        broker.forward_to_controller(cx, caller, request.into());
    }

    pub fn voters<R: VoterChangeApiRequest + Into<AdminRequest>>(
        broker: &mut Broker,
        cx: &mut Ctx,
        caller: RequestContext,
        request: R,
    ) {
        broker.forward_to_controller(cx, caller, request.into());
    }
}

macro_rules! define_routes {
    ($($name:ident = $key:literal, $min:literal, $max:literal, $by:ident, $request:ident, $response:ident;)*) => {
        impl Broker {
            /// Passes a client's request to the part that handles it. Removes secrets first.
            pub(crate) fn on_request(&mut self, cx: &mut Ctx, caller: RequestContext, request: Request) {
                let request = secrets::strip_secrets(&request).unwrap_or(request);
                match request { $(Request::$name(request) => dispatch::$by(self, cx, caller, request),)* }
            }
        }
    };
}
for_each_api!(define_routes);

impl Broker {
    /// What this broker knows about the cluster.
    pub(crate) fn metadata_context(&self) -> BrokerMetadataContext<'_> {
        let controller = self.controller_id();
        BrokerMetadataContext {
            image: &self.image,
            config: &self.config.cluster,
            broker: self.config.broker,
            controller,
        }
    }
}
