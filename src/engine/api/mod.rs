//! The handlers of clients' requests, one file for each API or small family of APIs.
//!
//! The table in `protocol/api.rs` assigns each API to a part of the broker: metadata, replicas,
//! groups, transactions, share partitions or the controller.
//! `Broker::on_request` is generated from it. Each part has a trait that its handlers implement,
//! and a function in `dispatch`.

pub(crate) mod add_offsets_to_txn;
pub(crate) mod add_partitions_to_txn;
pub(crate) mod admin_handler;
pub(crate) mod alter_replica_log_dirs;
pub(crate) mod api_versions;
pub(crate) mod auto_create;
pub(crate) mod consumer_group_describe;
pub(crate) mod consumer_group_heartbeat;
pub(crate) mod delegation_tokens;
pub(crate) mod delete_groups;
pub(crate) mod delete_records;
pub(crate) mod describe_acls;
pub(crate) mod describe_client_quotas;
pub(crate) mod describe_cluster;
pub(crate) mod describe_configs;
pub(crate) mod describe_groups;
pub mod describe_log_dirs;
pub(crate) mod describe_producers;
pub(crate) mod describe_quorum;
pub(crate) mod describe_topic_partitions;
pub(crate) mod describe_transactions;
pub(crate) mod describe_user_scram_credentials;
pub(crate) mod end_txn;
pub(crate) mod fetch;
pub(crate) mod find_coordinator;
pub(crate) mod forward;
pub(crate) mod forward_queue;
pub(crate) mod heartbeat;
pub(crate) mod init_producer_id;
pub(crate) mod join_group;
pub(crate) mod leave_group;
pub(crate) mod list_config_resources;
pub(crate) mod list_groups;
pub(crate) mod list_offsets;
pub(crate) mod list_transactions;
pub(crate) mod metadata;
pub(crate) mod metadata_context;
pub(crate) mod offset_commit;
pub(crate) mod offset_delete;
pub(crate) mod offset_fetch;
pub(crate) mod offset_for_leader_epoch;
pub(crate) mod produce;
pub(crate) mod raft_voters;
pub(crate) mod request_context;
pub(crate) mod sasl;
pub(crate) mod share_acknowledge;
pub(crate) mod share_fetch;
pub(crate) mod share_group_describe;
pub(crate) mod share_group_heartbeat;
pub(crate) mod share_group_offsets;
pub(crate) mod share_group_state;
pub(crate) mod streams_group_describe;
pub(crate) mod streams_group_heartbeat;
pub(crate) mod sync_group;
mod telemetry;
pub(crate) mod txn_offset_commit;
mod verification;
pub(crate) mod visible;
pub(crate) mod write_txn_markers;

use crate::api::admin_handler::{ControllerAdminRequestHandler, ToErrorResponse};
use crate::broker::Broker;
use crate::controller::image::MetadataImage;
use crate::coordinator::CoordinatorContext;
use crate::group::GroupCoordinators;
use crate::io::Ctx;
use crate::quorum::Quorum;
use crate::replica::{ReplicaManager, ReplicaManagerContext};
use crate::rpc::RpcTracker;
use crate::share::leader::SharePartitionManager;
use crate::txn::TransactionCoordinators;
use kafkarium_base::secrets;
use kafkarium_protocol::api::for_each_api;
use kafkarium_protocol::codec::{Request, RequestHeader, Response};
pub(crate) use metadata_context::BrokerMetadataContext;
pub(crate) use request_context::RequestContext;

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

/// An admin request that the leader of the metadata quorum handles at once.
pub(crate) trait QuorumAdminRequestHandler: ToErrorResponse {
    fn handle(
        quorum: &Quorum,
        image: &MetadataImage,
        cx: &Ctx,
        version: i16,
        request: &Self,
    ) -> Response;
}

/// One function for each part in the API table.
mod dispatch {
    use super::{
        BrokerWideRequestHandler, ControllerAdminRequestHandler, GroupRequestHandler,
        MetadataBackedRequestHandler, QuorumAdminRequestHandler, ReplicaManagerRequest,
        RequestContext, SharePartitionRequestHandler, TxnCoordinatorRequestHandler,
    };
    use crate::api::raft_voters::VoterChangeApiRequest;
    use crate::broker::Broker;
    use crate::io::Ctx;
    use kafkarium_protocol::codec::AdminRequest;

    pub(crate) fn image<R: MetadataBackedRequestHandler>(
        broker: &mut Broker,
        cx: &mut Ctx,
        caller: RequestContext,
        request: R,
    ) {
        let response = R::handle(&broker.metadata_context(), &caller.header, &request);
        cx.respond(caller.token, response);
    }

    pub(crate) fn replicas<R: ReplicaManagerRequest>(
        broker: &mut Broker,
        cx: &mut Ctx,
        caller: RequestContext,
        request: R,
    ) {
        broker.with_replica_manager(cx, |replicas, cx, rpc, env| {
            replicas.handle_request(cx, rpc, env, &caller, &request)
        });
    }

    pub(crate) fn groups<R: GroupRequestHandler>(
        broker: &mut Broker,
        cx: &mut Ctx,
        caller: RequestContext,
        request: R,
    ) {
        broker.with_group_coordinators(cx, |groups, cx, context| {
            R::handle(groups, cx, context, &caller, &request)
        });
    }

    pub(crate) fn transactions<R: TxnCoordinatorRequestHandler>(
        broker: &mut Broker,
        cx: &mut Ctx,
        caller: RequestContext,
        request: R,
    ) {
        broker.with_txn_coordinators(cx, |txns, cx, context| {
            R::handle(txns, cx, context, &caller, &request)
        });
    }

    pub(crate) fn shares<R: SharePartitionRequestHandler>(
        broker: &mut Broker,
        cx: &mut Ctx,
        caller: RequestContext,
        request: R,
    ) {
        broker.with_share_partition_manager(cx, |shares, cx, context| {
            R::handle(shares, cx, context, &caller, &request)
        });
    }

    pub(crate) fn broker<R: BrokerWideRequestHandler>(
        broker: &mut Broker,
        cx: &mut Ctx,
        caller: RequestContext,
        request: R,
    ) {
        R::handle(broker, cx, caller, request);
    }

    pub(crate) fn controller<R: ControllerAdminRequestHandler + Into<AdminRequest>>(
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

    pub(crate) fn quorum<R: QuorumAdminRequestHandler + Into<AdminRequest>>(
        broker: &mut Broker,
        cx: &mut Ctx,
        caller: RequestContext,
        request: R,
    ) {
        broker.forward_to_controller(cx, caller, request.into());
    }

    pub(crate) fn voters<R: VoterChangeApiRequest + Into<AdminRequest>>(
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
        // Clients send admin requests there, so Kafka names a broker also if the controller is
        // dedicated, or there is none.
        let mut candidates = self
            .controller_id()
            .into_iter()
            .chain([self.config.broker])
            .chain(self.image.brokers.keys().copied());
        let controller =
            candidates.find(|id| self.image.brokers.get(id).is_some_and(|broker| !broker.fenced));
        BrokerMetadataContext {
            image: &self.image,
            config: &self.config.cluster,
            broker: self.config.broker,
            controller,
        }
    }
}
