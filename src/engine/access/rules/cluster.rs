//! Rules of requests about the complete cluster, and of those that need no right.

use super::topics::filter_cluster_operations;
use super::{AuthorizableRequest, Authorizer, AuthzResult};
use crate::api::admin_handler::ToErrorResponse;
use crate::api::find_coordinator::BATCHED_KEYS_FROM;
use crate::api::{alter_replica_log_dirs, describe_acls};
use kafka_protocol::messages as m;
use kafka_protocol::messages::find_coordinator_response::Coordinator;
use kafka_protocol::protocol::StrBytes;
use kafkarium_base::acl::Operation::{
    Alter, AlterConfigs, ClusterAction, Describe, DescribeConfigs,
};
use kafkarium_protocol::error::ErrorCode;
use kafkarium_protocol::requests::{GROUP_KEY, SHARE_KEY, TRANSACTION_KEY};

const CLUSTER_AUTH_FAILED: i16 = ErrorCode::ClusterAuthorizationFailed as i16;

/// Requests that all clients may send.
macro_rules! impl_unrestricted_rules {
    ($($request:ident => $response:ident;)*) => {
        $(impl AuthorizableRequest for m::$request {
            type Response = m::$response;

            fn authorize(&mut self, _rights: &Authorizer, _version: i16) -> AuthzResult {
                AuthzResult::Allowed
            }
        })*
    };
}
impl_unrestricted_rules! {
    ApiVersionsRequest => ApiVersionsResponse;
    GetTelemetrySubscriptionsRequest => GetTelemetrySubscriptionsResponse;
    PushTelemetryRequest => PushTelemetryResponse;
    SaslHandshakeRequest => SaslHandshakeResponse;
    SaslAuthenticateRequest => SaslAuthenticateResponse;
    // These check a client's rights to tokens themselves (`api/delegation_tokens.rs`).
    CreateDelegationTokenRequest => CreateDelegationTokenResponse;
    RenewDelegationTokenRequest => RenewDelegationTokenResponse;
    ExpireDelegationTokenRequest => ExpireDelegationTokenResponse;
    DescribeDelegationTokenRequest => DescribeDelegationTokenResponse;
}

/// Requests to the controller that need one right on the cluster.
macro_rules! impl_cluster_rules {
    ($($request:ident => $response:ident, $operation:ident;)*) => {
        $(impl AuthorizableRequest for m::$request {
            type Response = m::$response;

            fn authorize(&mut self, authorizer: &Authorizer, version: i16) -> AuthzResult {
                let allows = authorizer.allows_cluster($operation);
                AuthzResult::allow_if(allows, || self.error_response(version, ErrorCode::ClusterAuthorizationFailed))
            }
        })*
    };
}
impl_cluster_rules! {
    AddRaftVoterRequest => AddRaftVoterResponse, Alter;
    AlterClientQuotasRequest => AlterClientQuotasResponse, AlterConfigs;
    AlterPartitionReassignmentsRequest => AlterPartitionReassignmentsResponse, Alter;
    AlterUserScramCredentialsRequest => AlterUserScramCredentialsResponse, Alter;
    CreateAclsRequest => CreateAclsResponse, Alter;
    DeleteAclsRequest => DeleteAclsResponse, Alter;
    DescribeQuorumRequest => DescribeQuorumResponse, Describe;
    ElectLeadersRequest => ElectLeadersResponse, Alter;
    ListPartitionReassignmentsRequest => ListPartitionReassignmentsResponse, Describe;
    RemoveRaftVoterRequest => RemoveRaftVoterResponse, Alter;
    UnregisterBrokerRequest => UnregisterBrokerResponse, Alter;
    UpdateFeaturesRequest => UpdateFeaturesResponse, Alter;
}

impl AuthorizableRequest for m::DescribeAclsRequest {
    type Response = m::DescribeAclsResponse;

    fn authorize(&mut self, rights: &Authorizer, _version: i16) -> AuthzResult {
        let denied = || {
            describe_acls::error_response(
                ErrorCode::ClusterAuthorizationFailed,
                "Cluster authorization failed.",
            )
        };
        AuthzResult::allow_if(rights.allows_cluster(Describe), denied)
    }
}

impl AuthorizableRequest for m::DescribeUserScramCredentialsRequest {
    type Response = m::DescribeUserScramCredentialsResponse;

    fn authorize(&mut self, rights: &Authorizer, _version: i16) -> AuthzResult {
        AuthzResult::allow_if(rights.allows_cluster(Describe), || {
            m::DescribeUserScramCredentialsResponse::default()
                .with_error_code(CLUSTER_AUTH_FAILED)
                .with_error_message(None)
        })
    }
}

impl AuthorizableRequest for m::DescribeClientQuotasRequest {
    type Response = m::DescribeClientQuotasResponse;

    fn authorize(&mut self, rights: &Authorizer, _version: i16) -> AuthzResult {
        AuthzResult::allow_if(rights.allows_cluster(DescribeConfigs), || {
            let denied =
                m::DescribeClientQuotasResponse::default().with_error_code(CLUSTER_AUTH_FAILED);
            denied.with_error_message(None).with_entries(None)
        })
    }
}

impl AuthorizableRequest for m::AlterReplicaLogDirsRequest {
    type Response = m::AlterReplicaLogDirsResponse;

    fn authorize(&mut self, rights: &Authorizer, _version: i16) -> AuthzResult {
        let denied = || {
            alter_replica_log_dirs::build_response(self, |_, _, _| {
                ErrorCode::ClusterAuthorizationFailed
            })
        };
        AuthzResult::allow_if(rights.allows_cluster(Alter), denied)
    }
}

impl AuthorizableRequest for m::DescribeLogDirsRequest {
    type Response = m::DescribeLogDirsResponse;

    fn authorize(&mut self, rights: &Authorizer, _version: i16) -> AuthzResult {
        let is_allowed = rights.allows_cluster(Describe);
        AuthzResult::allow_if(is_allowed, || {
            m::DescribeLogDirsResponse::default().with_error_code(CLUSTER_AUTH_FAILED)
        })
    }
}

impl AuthorizableRequest for m::ListConfigResourcesRequest {
    type Response = m::ListConfigResourcesResponse;

    fn authorize(&mut self, rights: &Authorizer, _version: i16) -> AuthzResult {
        let is_allowed = rights.allows_cluster(DescribeConfigs);
        AuthzResult::allow_if(is_allowed, || {
            m::ListConfigResourcesResponse::default().with_error_code(CLUSTER_AUTH_FAILED)
        })
    }
}

impl AuthorizableRequest for m::DescribeClusterRequest {
    type Response = m::DescribeClusterResponse;

    fn authorize(&mut self, _rights: &Authorizer, _version: i16) -> AuthzResult {
        AuthzResult::Allowed
    }

    fn filter_response(
        response: &mut m::DescribeClusterResponse,
        rights: &Authorizer,
        _version: i16,
    ) {
        filter_cluster_operations(&mut response.cluster_authorized_operations, rights);
    }
}

impl AuthorizableRequest for m::FindCoordinatorRequest {
    type Response = m::FindCoordinatorResponse;

    /// Needs Describe on each group or transactional id, and ClusterAction for a share partition.
    fn authorize(&mut self, rights: &Authorizer, version: i16) -> AuthzResult {
        let kind = if version >= 1 { self.key_type } else { GROUP_KEY };
        let denied = |key: &str| match kind {
            GROUP_KEY => {
                (!rights.allows_group(Describe, key)).then_some(ErrorCode::GroupAuthorizationFailed)
            }
            TRANSACTION_KEY => (!rights.allows_transactional_id(Describe, key))
                .then_some(ErrorCode::TransactionalIdAuthorizationFailed),
            SHARE_KEY => (!rights.allows_cluster(ClusterAction))
                .then_some(ErrorCode::ClusterAuthorizationFailed),
            _ => None,
        };

        let no_node = m::BrokerId(-1);
        if version < BATCHED_KEYS_FROM {
            let Some(error) = denied(&self.key) else { return AuthzResult::Allowed };
            let response = m::FindCoordinatorResponse::default()
                .with_error_code(error.code())
                .with_node_id(no_node);
            return AuthzResult::Denied(response.with_port(-1).with_error_message(None).into());
        }

        let mut results = Vec::new();
        self.coordinator_keys.retain(|key| {
            let Some(error) = denied(key) else { return true };
            let result = Coordinator::default()
                .with_key(key.clone())
                .with_error_code(error.code())
                .with_node_id(no_node)
                .with_port(-1)
                .with_error_message(Some(StrBytes::default()));
            results.push(result);
            false
        });
        AuthzResult::allow_partially(results, |results| {
            m::FindCoordinatorResponse::default().with_coordinators(results)
        })
    }

    fn merge_denial_errors(
        response: &mut m::FindCoordinatorResponse,
        refused: m::FindCoordinatorResponse,
    ) {
        response.coordinators.extend(refused.coordinators);
    }
}
