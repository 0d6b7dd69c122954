//! The throttle time in responses (KIP-219). Versions without the field leave it out.

use crate::codec::Response;

/// The responses that have the field.
macro_rules! define_throttle {
    ($($name:ident)*) => {
        impl Response {
            /// The throttle time in the response, in milliseconds.
            pub fn throttled_ms(&self) -> u64 {
                let told = match self {
                    $(Response::$name(response) => response.throttle_time_ms,)*
                    _ => 0,
                };
                u64::try_from(told).unwrap_or(0)
            }

            /// The field with the throttle time; `None` if the response has none.
            pub fn throttle_ms(&mut self) -> Option<&mut i32> {
                match self {
                    $(Response::$name(response) => Some(&mut response.throttle_time_ms),)*
                    Response::SaslHandshake(_)
                    | Response::SaslAuthenticate(_)
                    | Response::WriteTxnMarkers(_)
                    | Response::DescribeQuorum(_)
                    | Response::InitializeShareGroupState(_)
                    | Response::ReadShareGroupState(_)
                    | Response::WriteShareGroupState(_)
                    | Response::DeleteShareGroupState(_)
                    | Response::ReadShareGroupStateSummary(_) => None,
                }
            }
        }
    };
}
define_throttle! {
    Produce Fetch ListOffsets Metadata OffsetCommit OffsetFetch FindCoordinator JoinGroup Heartbeat LeaveGroup SyncGroup DescribeGroups ListGroups
    ApiVersions CreateTopics DeleteTopics DeleteRecords InitProducerId OffsetForLeaderEpoch AddPartitionsToTxn AddOffsetsToTxn EndTxn TxnOffsetCommit
    DescribeAcls CreateAcls DeleteAcls DescribeConfigs AlterConfigs DescribeLogDirs CreatePartitions CreateDelegationToken RenewDelegationToken
    ExpireDelegationToken DescribeDelegationToken DeleteGroups ElectLeaders IncrementalAlterConfigs AlterPartitionReassignments
    ListPartitionReassignments OffsetDelete DescribeClientQuotas AlterClientQuotas DescribeUserScramCredentials AlterUserScramCredentials UpdateFeatures
    DescribeCluster DescribeProducers UnregisterBroker DescribeTransactions ListTransactions ConsumerGroupHeartbeat ConsumerGroupDescribe
    GetTelemetrySubscriptions PushTelemetry ListConfigResources DescribeTopicPartitions ShareGroupHeartbeat ShareGroupDescribe ShareFetch
    ShareAcknowledge DescribeShareGroupOffsets AlterShareGroupOffsets DeleteShareGroupOffsets AlterReplicaLogDirs AddRaftVoter RemoveRaftVoter
    StreamsGroupHeartbeat StreamsGroupDescribe
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::api::ApiKey;
    use crate::codec::{RequestHeader, decode_response, encode_response};
    use crate::error::ErrorCode;
    use crate::fetch::ClientFetchResponse;
    use kafka_protocol::messages as m;

    #[test]
    fn versions_without_the_field_leave_it_out() {
        let fetch = ClientFetchResponse::from_error(ErrorCode::None);
        let responses: [Response; 4] = [
            m::ProduceResponse::default().into(),
            m::HeartbeatResponse::default().into(),
            fetch.into(),
            m::CreateTopicsResponse::default().into(),
        ];
        for mut response in responses {
            *response.throttle_ms().expect("it has the field") = 1_500;
            let api = response.api();
            for version in api.min_version()..=api.max_version() {
                let header = RequestHeader {
                    api,
                    version,
                    correlation_id: 7,
                    client_id: None,
                    client_host: None,
                };
                let frame = encode_response(&header, &response).expect("written").to_bytes();
                let (_, mut read) = decode_response(api, version, frame.slice(4..)).expect("read");
                let is_left_out = api == ApiKey::Heartbeat && version == 0;
                assert_eq!(
                    read.throttle_ms().copied(),
                    Some(if is_left_out { 0 } else { 1_500 }),
                    "{api:?} {version}"
                );
            }
        }
    }
}
