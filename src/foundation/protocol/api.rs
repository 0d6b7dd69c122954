//! The table of APIs: key, name, supported versions, and the part of a broker that answers.
//! ApiVersions, the codec, the routing of requests and the tests use it. An unsupported API is not
//! in it.
//!
//! The parts:
//!
//! | word | part |
//! |---|---|
//! | `image` | any broker, from the metadata that it has applied |
//! | `replicas` | the replicas on the broker that gets the request |
//! | `groups` | its group coordinators |
//! | `transactions` | its transaction coordinators |
//! | `shares` | the share partitions that it leads |
//! | `broker` | several of its parts together |
//! | `controller` | the active controller, to which any broker forwards the request |
//! | `quorum` | the same broker, as the leader of the metadata quorum |
//! | `voters` | the same, when it changes the quorum's voters |
//!
//! Each word is a function of `engine/api/mod.rs`, which requires a trait of the request's type: an
//! API without a handler does not compile.
//!
//! Versions: from Kafka's own minimum up to the latest that the engine implements. Later ones that
//! `kafka-protocol` knows are neither served nor requested.
//!
//! Produce is advertised from version 0 (KAFKA-18659: librdkafka's detection of compression needs
//! it) and supported from 3, as in Kafka.

/// The table as a macro: variant, key, first and last version, part that answers, types of request
/// and response. Passes it to another macro, after any arguments that follow that macro's name.
#[macro_export]
macro_rules! for_each_api {
    ($then:ident $($first:tt)*) => {
        $then! {
            $($first)*
            Produce = 0, 3, 13, broker, ProduceRequest, ProduceResponse;
            Fetch = 1, 4, 18, replicas, FetchRequest, ClientFetchResponse;
            ListOffsets = 2, 1, 11, replicas, ListOffsetsRequest, ListOffsetsResponse;
            Metadata = 3, 0, 13, broker, MetadataRequest, MetadataResponse;
            OffsetCommit = 8, 2, 10, groups, OffsetCommitRequest, OffsetCommitResponse;
            OffsetFetch = 9, 1, 10, groups, OffsetFetchRequest, OffsetFetchResponse;
            FindCoordinator = 10, 0, 6, broker, FindCoordinatorRequest, FindCoordinatorResponse;
            JoinGroup = 11, 0, 9, groups, JoinGroupRequest, JoinGroupResponse;
            Heartbeat = 12, 0, 4, groups, HeartbeatRequest, HeartbeatResponse;
            LeaveGroup = 13, 0, 5, groups, LeaveGroupRequest, LeaveGroupResponse;
            SyncGroup = 14, 0, 5, groups, SyncGroupRequest, SyncGroupResponse;
            DescribeGroups = 15, 0, 6, groups, DescribeGroupsRequest, DescribeGroupsResponse;
            ListGroups = 16, 0, 5, groups, ListGroupsRequest, ListGroupsResponse;
            SaslHandshake = 17, 0, 1, broker, SaslHandshakeRequest, SaslHandshakeResponse;
            ApiVersions = 18, 0, 4, broker, ApiVersionsRequest, ApiVersionsResponse;
            CreateTopics = 19, 2, 7, controller, CreateTopicsRequest, CreateTopicsResponse;
            DeleteTopics = 20, 1, 6, controller, DeleteTopicsRequest, DeleteTopicsResponse;
            DeleteRecords = 21, 0, 2, replicas, DeleteRecordsRequest, DeleteRecordsResponse;
            InitProducerId = 22, 0, 5, transactions, InitProducerIdRequest, InitProducerIdResponse;
            OffsetForLeaderEpoch = 23, 2, 4, replicas, OffsetForLeaderEpochRequest, OffsetForLeaderEpochResponse;
            AddPartitionsToTxn = 24, 0, 5, transactions, AddPartitionsToTxnRequest, AddPartitionsToTxnResponse;
            AddOffsetsToTxn = 25, 0, 4, broker, AddOffsetsToTxnRequest, AddOffsetsToTxnResponse;
            EndTxn = 26, 0, 5, transactions, EndTxnRequest, EndTxnResponse;
            WriteTxnMarkers = 27, 1, 2, broker, WriteTxnMarkersRequest, WriteTxnMarkersResponse;
            TxnOffsetCommit = 28, 0, 5, broker, TxnOffsetCommitRequest, TxnOffsetCommitResponse;
            DescribeAcls = 29, 1, 3, image, DescribeAclsRequest, DescribeAclsResponse;
            CreateAcls = 30, 1, 3, controller, CreateAclsRequest, CreateAclsResponse;
            DeleteAcls = 31, 1, 3, controller, DeleteAclsRequest, DeleteAclsResponse;
            DescribeConfigs = 32, 1, 4, image, DescribeConfigsRequest, DescribeConfigsResponse;
            AlterConfigs = 33, 0, 2, controller, AlterConfigsRequest, AlterConfigsResponse;
            AlterReplicaLogDirs = 34, 1, 2, replicas, AlterReplicaLogDirsRequest, AlterReplicaLogDirsResponse;
            DescribeLogDirs = 35, 1, 5, replicas, DescribeLogDirsRequest, DescribeLogDirsResponse;
            SaslAuthenticate = 36, 0, 2, broker, SaslAuthenticateRequest, SaslAuthenticateResponse;
            CreatePartitions = 37, 0, 3, controller, CreatePartitionsRequest, CreatePartitionsResponse;
            CreateDelegationToken = 38, 1, 3, controller, CreateDelegationTokenRequest, CreateDelegationTokenResponse;
            RenewDelegationToken = 39, 1, 2, controller, RenewDelegationTokenRequest, RenewDelegationTokenResponse;
            ExpireDelegationToken = 40, 1, 2, controller, ExpireDelegationTokenRequest, ExpireDelegationTokenResponse;
            DescribeDelegationToken = 41, 1, 3, broker, DescribeDelegationTokenRequest, DescribeDelegationTokenResponse;
            DeleteGroups = 42, 0, 2, groups, DeleteGroupsRequest, DeleteGroupsResponse;
            ElectLeaders = 43, 0, 2, controller, ElectLeadersRequest, ElectLeadersResponse;
            IncrementalAlterConfigs = 44, 0, 1, controller,
                IncrementalAlterConfigsRequest, IncrementalAlterConfigsResponse;
            AlterPartitionReassignments = 45, 0, 1, controller,
                AlterPartitionReassignmentsRequest, AlterPartitionReassignmentsResponse;
            ListPartitionReassignments = 46, 0, 0, controller,
                ListPartitionReassignmentsRequest, ListPartitionReassignmentsResponse;
            OffsetDelete = 47, 0, 0, groups, OffsetDeleteRequest, OffsetDeleteResponse;
            DescribeClientQuotas = 48, 0, 1, image, DescribeClientQuotasRequest, DescribeClientQuotasResponse;
            AlterClientQuotas = 49, 0, 1, controller, AlterClientQuotasRequest, AlterClientQuotasResponse;
            DescribeUserScramCredentials = 50, 0, 0, image,
                DescribeUserScramCredentialsRequest, DescribeUserScramCredentialsResponse;
            AlterUserScramCredentials = 51, 0, 0, controller,
                AlterUserScramCredentialsRequest, AlterUserScramCredentialsResponse;
            DescribeQuorum = 55, 0, 2, quorum, DescribeQuorumRequest, DescribeQuorumResponse;
            UpdateFeatures = 57, 0, 2, controller, UpdateFeaturesRequest, UpdateFeaturesResponse;
            DescribeCluster = 60, 0, 2, image, DescribeClusterRequest, DescribeClusterResponse;
            DescribeProducers = 61, 0, 0, replicas, DescribeProducersRequest, DescribeProducersResponse;
            UnregisterBroker = 64, 0, 0, controller, UnregisterBrokerRequest, UnregisterBrokerResponse;
            DescribeTransactions = 65, 0, 0, transactions, DescribeTransactionsRequest, DescribeTransactionsResponse;
            ListTransactions = 66, 0, 2, transactions, ListTransactionsRequest, ListTransactionsResponse;
            ConsumerGroupHeartbeat = 68, 0, 1, groups, ConsumerGroupHeartbeatRequest, ConsumerGroupHeartbeatResponse;
            ConsumerGroupDescribe = 69, 0, 1, groups, ConsumerGroupDescribeRequest, ConsumerGroupDescribeResponse;
            GetTelemetrySubscriptions = 71, 0, 0, broker,
                GetTelemetrySubscriptionsRequest, GetTelemetrySubscriptionsResponse;
            PushTelemetry = 72, 0, 0, broker, PushTelemetryRequest, PushTelemetryResponse;
            ListConfigResources = 74, 0, 1, image, ListConfigResourcesRequest, ListConfigResourcesResponse;
            DescribeTopicPartitions = 75, 0, 0, image, DescribeTopicPartitionsRequest, DescribeTopicPartitionsResponse;
            ShareGroupHeartbeat = 76, 1, 1, groups, ShareGroupHeartbeatRequest, ShareGroupHeartbeatResponse;
            ShareGroupDescribe = 77, 1, 1, groups, ShareGroupDescribeRequest, ShareGroupDescribeResponse;
            ShareFetch = 78, 1, 2, shares, ShareFetchRequest, ShareFetchResponse;
            ShareAcknowledge = 79, 1, 2, shares, ShareAcknowledgeRequest, ShareAcknowledgeResponse;
            AddRaftVoter = 80, 0, 0, voters, AddRaftVoterRequest, AddRaftVoterResponse;
            RemoveRaftVoter = 81, 0, 0, voters, RemoveRaftVoterRequest, RemoveRaftVoterResponse;
            InitializeShareGroupState = 83, 0, 0, broker,
                InitializeShareGroupStateRequest, InitializeShareGroupStateResponse;
            ReadShareGroupState = 84, 0, 0, broker, ReadShareGroupStateRequest, ReadShareGroupStateResponse;
            WriteShareGroupState = 85, 0, 1, broker, WriteShareGroupStateRequest, WriteShareGroupStateResponse;
            DeleteShareGroupState = 86, 0, 0, broker, DeleteShareGroupStateRequest, DeleteShareGroupStateResponse;
            ReadShareGroupStateSummary = 87, 0, 1, broker,
                ReadShareGroupStateSummaryRequest, ReadShareGroupStateSummaryResponse;
            StreamsGroupHeartbeat = 88, 0, 0, broker, StreamsGroupHeartbeatRequest, StreamsGroupHeartbeatResponse;
            StreamsGroupDescribe = 89, 0, 0, groups, StreamsGroupDescribeRequest, StreamsGroupDescribeResponse;
            DescribeShareGroupOffsets = 90, 0, 1, broker,
                DescribeShareGroupOffsetsRequest, DescribeShareGroupOffsetsResponse;
            AlterShareGroupOffsets = 91, 0, 0, broker, AlterShareGroupOffsetsRequest, AlterShareGroupOffsetsResponse;
            DeleteShareGroupOffsets = 92, 0, 0, broker, DeleteShareGroupOffsetsRequest, DeleteShareGroupOffsetsResponse;
        }
    };
}
pub use crate::for_each_api;

/// Passes the rows that the controller's broker answers (`controller`, `quorum` and `voters`) to
/// another macro.
#[macro_export]
macro_rules! for_each_admin_api {
    ($then:ident) => { $crate::for_each_api! { for_each_admin_api @pick $then [] } };
    (@pick $then:ident [$($picked:tt)*]) => { $then! { $($picked)* } };
    (@pick $then:ident [$($picked:tt)*]
        $name:ident = $key:literal, $min:literal, $max:literal, controller, $request:ident, $response:ident;
        $($rest:tt)*) => {
        $crate::for_each_admin_api! { @pick $then [$($picked)* $name, controller, $request;] $($rest)* }
    };
    (@pick $then:ident [$($picked:tt)*]
        $name:ident = $key:literal, $min:literal, $max:literal, quorum, $request:ident, $response:ident;
        $($rest:tt)*) => {
        $crate::for_each_admin_api! { @pick $then [$($picked)* $name, quorum, $request;] $($rest)* }
    };
    (@pick $then:ident [$($picked:tt)*]
        $name:ident = $key:literal, $min:literal, $max:literal, voters, $request:ident, $response:ident;
        $($rest:tt)*) => {
        $crate::for_each_admin_api! { @pick $then [$($picked)* $name, voters, $request;] $($rest)* }
    };
    (@pick $then:ident [$($picked:tt)*]
        $name:ident = $key:literal, $min:literal, $max:literal, $by:ident, $request:ident, $response:ident;
        $($rest:tt)*) => {
        $crate::for_each_admin_api! { @pick $then [$($picked)*] $($rest)* }
    };
}
pub use crate::for_each_admin_api;

macro_rules! define_keys {
    ($($name:ident = $key:literal, $min:literal, $max:literal, $by:ident, $request:ident, $response:ident;)*) => {
        /// An API that clients can use.
        #[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
        #[repr(i16)]
        #[expect(missing_docs, reason = "the names are Kafka's own")]
        pub enum ApiKey { $($name = $key,)* }

        impl ApiKey {
            /// Every API, in order of key.
            pub const ALL: &'static [ApiKey] = &[$(ApiKey::$name,)*];

            /// The API with a key; `None` if it is not supported.
            pub fn from_key(key: i16) -> Option<ApiKey> {
                match key { $($key => Some(ApiKey::$name),)* _ => None }
            }

            /// Kafka's name.
            pub fn name(self) -> &'static str {
                match self { $(ApiKey::$name => stringify!($name),)* }
            }

            /// The first supported version.
            pub fn min_version(self) -> i16 {
                match self { $(ApiKey::$name => $min,)* }
            }

            /// The last supported version.
            pub fn max_version(self) -> i16 {
                match self { $(ApiKey::$name => $max,)* }
            }
        }
    };
}
for_each_api!(define_keys);

impl ApiKey {
    /// The number in the protocol.
    pub fn key(self) -> i16 {
        self as i16
    }

    /// The first version in the response to ApiVersions.
    pub(crate) fn advertised_min_version(self) -> i16 {
        if self == ApiKey::Produce { 0 } else { self.min_version() }
    }

    /// Whether a version is supported.
    pub fn supports_version(self, version: i16) -> bool {
        (self.min_version()..=self.max_version()).contains(&version)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn keys_rise_and_produce_is_advertised_from_zero() {
        assert!(ApiKey::ALL.array_windows().all(|[a, b]| a.key() < b.key()));
        for api in ApiKey::ALL {
            assert_eq!(ApiKey::from_key(api.key()), Some(*api));
            assert!(api.min_version() <= api.max_version());
        }
        assert_eq!(ApiKey::Produce.advertised_min_version(), 0);
        assert!(!ApiKey::Produce.supports_version(2));
        assert_eq!(ApiKey::from_key(4), None);
    }
}
