//! Rules of requests about the complete cluster, and of those that need no right.

use super::topics::review_cluster;
use super::{Admission, Guarded, Rights, take_out};
use crate::engine::access::acl::Operation::{Alter, AlterConfigs, ClusterAction, Describe, DescribeConfigs};
use crate::engine::api::AdminApi;
use crate::engine::api::alter_replica_log_dirs;
use crate::engine::api::describe_acls;
use crate::engine::api::find_coordinator::{GROUP, MANY_KEYS_FROM, SHARE, TRANSACTION};
use crate::protocol::error::ErrorCode;
use kafka_protocol::messages as m;
use kafka_protocol::messages::find_coordinator_response::Coordinator;
use kafka_protocol::protocol::StrBytes;

const CLUSTER_REFUSED: i16 = ErrorCode::ClusterAuthorizationFailed as i16;

/// Requests that all clients may send.
macro_rules! free {
    ($($request:ident => $response:ident;)*) => {
        $(impl Guarded for m::$request {
            type Answer = m::$response;

            fn admit(&mut self, _rights: &Rights, _version: i16) -> Admission {
                Admission::Whole
            }
        })*
    };
}
free! {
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
macro_rules! of_cluster {
    ($($request:ident => $response:ident, $operation:ident;)*) => {
        $(impl Guarded for m::$request {
            type Answer = m::$response;

            fn admit(&mut self, rights: &Rights, version: i16) -> Admission {
                let may = rights.may_cluster($operation);
                Admission::only_if(may, || self.refusal(version, ErrorCode::ClusterAuthorizationFailed))
            }
        })*
    };
}
of_cluster! {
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

impl Guarded for m::DescribeAclsRequest {
    type Answer = m::DescribeAclsResponse;

    fn admit(&mut self, rights: &Rights, _version: i16) -> Admission {
        let refusal = || describe_acls::refused(ErrorCode::ClusterAuthorizationFailed, "Cluster authorization failed.");
        Admission::only_if(rights.may_cluster(Describe), refusal)
    }
}

impl Guarded for m::DescribeUserScramCredentialsRequest {
    type Answer = m::DescribeUserScramCredentialsResponse;

    fn admit(&mut self, rights: &Rights, _version: i16) -> Admission {
        Admission::only_if(rights.may_cluster(Describe), || {
            m::DescribeUserScramCredentialsResponse::default().with_error_code(CLUSTER_REFUSED).with_error_message(None)
        })
    }
}

impl Guarded for m::DescribeClientQuotasRequest {
    type Answer = m::DescribeClientQuotasResponse;

    fn admit(&mut self, rights: &Rights, _version: i16) -> Admission {
        Admission::only_if(rights.may_cluster(DescribeConfigs), || {
            let refusal = m::DescribeClientQuotasResponse::default().with_error_code(CLUSTER_REFUSED);
            refusal.with_error_message(None).with_entries(None)
        })
    }
}

impl Guarded for m::AlterReplicaLogDirsRequest {
    type Answer = m::AlterReplicaLogDirsResponse;

    fn admit(&mut self, rights: &Rights, _version: i16) -> Admission {
        let refusal = || alter_replica_log_dirs::each(self, |_, _, _| ErrorCode::ClusterAuthorizationFailed);
        Admission::only_if(rights.may_cluster(Alter), refusal)
    }
}

impl Guarded for m::DescribeLogDirsRequest {
    type Answer = m::DescribeLogDirsResponse;

    fn admit(&mut self, rights: &Rights, _version: i16) -> Admission {
        let may = rights.may_cluster(Describe);
        Admission::only_if(may, || m::DescribeLogDirsResponse::default().with_error_code(CLUSTER_REFUSED))
    }
}

impl Guarded for m::ListConfigResourcesRequest {
    type Answer = m::ListConfigResourcesResponse;

    fn admit(&mut self, rights: &Rights, _version: i16) -> Admission {
        let may = rights.may_cluster(DescribeConfigs);
        Admission::only_if(may, || m::ListConfigResourcesResponse::default().with_error_code(CLUSTER_REFUSED))
    }
}

impl Guarded for m::DescribeClusterRequest {
    type Answer = m::DescribeClusterResponse;

    fn admit(&mut self, _rights: &Rights, _version: i16) -> Admission {
        Admission::Whole
    }

    fn review(answer: &mut m::DescribeClusterResponse, rights: &Rights, _version: i16) {
        review_cluster(&mut answer.cluster_authorized_operations, rights);
    }
}

impl Guarded for m::FindCoordinatorRequest {
    type Answer = m::FindCoordinatorResponse;

    fn admit(&mut self, rights: &Rights, version: i16) -> Admission {
        let kind = if version >= 1 { self.key_type } else { GROUP };
        let refusal = |key: &str| match kind {
            GROUP => (!rights.may_group(Describe, key)).then_some(ErrorCode::GroupAuthorizationFailed),
            TRANSACTION => {
                (!rights.may_transaction(Describe, key)).then_some(ErrorCode::TransactionalIdAuthorizationFailed)
            }
            SHARE => (!rights.may_cluster(ClusterAction)).then_some(ErrorCode::ClusterAuthorizationFailed),
            _ => None,
        };
        let nobody = m::BrokerId(-1);
        if version < MANY_KEYS_FROM {
            let Some(error) = refusal(&self.key) else { return Admission::Whole };
            let response = m::FindCoordinatorResponse::default().with_error_code(error.code()).with_node_id(nobody);
            return Admission::Refused(response.with_port(-1).with_error_message(None).into());
        }
        let mut answers = Vec::new();
        take_out(&mut self.coordinator_keys, |key| {
            let error = refusal(key);
            answers.extend(error.map(|error| {
                let coordinator = Coordinator::default().with_key(key.clone()).with_error_code(error.code());
                coordinator.with_node_id(nobody).with_port(-1).with_error_message(Some(StrBytes::default()))
            }));
            error.is_some()
        });
        Admission::but_for(answers, |answers| m::FindCoordinatorResponse::default().with_coordinators(answers))
    }

    fn join(answer: &mut m::FindCoordinatorResponse, refused: m::FindCoordinatorResponse) {
        answer.coordinators.extend(refused.coordinators);
    }
}
