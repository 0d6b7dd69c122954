//! Rules of requests about producers and transactions.

use super::{AuthorizableRequest, Authorizer, AuthzResult, take_denied_items};
use kafka_protocol::messages::add_partitions_to_txn_request::AddPartitionsToTxnTopic;
use kafka_protocol::messages::add_partitions_to_txn_response::{
    AddPartitionsToTxnPartitionResult, AddPartitionsToTxnTopicResult,
};
use kafka_protocol::messages::describe_transactions_response::TransactionState;
use kafka_protocol::messages::txn_offset_commit_request::TxnOffsetCommitRequestTopic;
use kafka_protocol::messages::txn_offset_commit_response::{
    TxnOffsetCommitResponsePartition, TxnOffsetCommitResponseTopic,
};
use kafka_protocol::messages::write_txn_markers_request::WritableTxnMarker;
use kafka_protocol::messages::write_txn_markers_response::{
    WritableTxnMarkerPartitionResult, WritableTxnMarkerResult, WritableTxnMarkerTopicResult,
};
use kafka_protocol::messages::{
    AddOffsetsToTxnRequest, AddOffsetsToTxnResponse, AddPartitionsToTxnRequest,
    AddPartitionsToTxnResponse, DescribeTransactionsRequest, DescribeTransactionsResponse,
    EndTxnRequest, EndTxnResponse, InitProducerIdRequest, InitProducerIdResponse,
    ListTransactionsRequest, ListTransactionsResponse, TransactionalId, TxnOffsetCommitRequest,
    TxnOffsetCommitResponse, WriteTxnMarkersRequest, WriteTxnMarkersResponse,
};
use kafkarium_base::acl::Operation::{
    Alter, ClusterAction, Describe, IdempotentWrite, Read, Write,
};
use kafkarium_protocol::error::ErrorCode;
use kafkarium_protocol::topic_names::is_internal;

const CLUSTER_AUTH_FAILED: i16 = ErrorCode::ClusterAuthorizationFailed as i16;
const GROUP_AUTH_FAILED: i16 = ErrorCode::GroupAuthorizationFailed as i16;
const TXN_ID_AUTH_FAILED: i16 = ErrorCode::TransactionalIdAuthorizationFailed as i16;
const TOPIC_AUTH_FAILED: i16 = ErrorCode::TopicAuthorizationFailed as i16;
/// The first version of AddPartitionsToTxn that only brokers send.
const BROKERS_FROM: i16 = 4;

impl AuthorizableRequest for InitProducerIdRequest {
    type Response = InitProducerIdResponse;

    /// A client that may write to some topic may do so as an idempotent producer.
    fn authorize(&mut self, rights: &Authorizer, _version: i16) -> AuthzResult {
        let (is_allowed, error) = match &self.transactional_id {
            Some(id) => (rights.allows_transactional_id(Write, id), TXN_ID_AUTH_FAILED),
            None => (
                rights.allows_cluster(IdempotentWrite) || rights.allows_any_topic(Write),
                CLUSTER_AUTH_FAILED,
            ),
        };
        AuthzResult::allow_if(is_allowed, || {
            InitProducerIdResponse::default().with_error_code(error).with_producer_epoch(-1)
        })
    }
}

impl AuthorizableRequest for AddPartitionsToTxnRequest {
    type Response = AddPartitionsToTxnResponse;

    /// A broker needs ClusterAction. A producer needs Write on its id and on all topics.
    fn authorize(&mut self, rights: &Authorizer, version: i16) -> AuthzResult {
        if version >= BROKERS_FROM {
            let is_allowed = rights.allows_cluster(ClusterAction);
            return AuthzResult::allow_if(is_allowed, || {
                AddPartitionsToTxnResponse::default().with_error_code(CLUSTER_AUTH_FAILED)
            });
        }

        let topics = &self.v3_and_below_topics;
        if !rights.allows_transactional_id(Write, &self.v3_and_below_transactional_id) {
            return AuthzResult::Denied(
                add_partitions_error_response(topics, |_| TXN_ID_AUTH_FAILED).into(),
            );
        }

        // One refused topic excludes all others.
        let may_write = |topic: &str| !is_internal(topic) && rights.allows_topic(Write, topic);
        let not_attempted = ErrorCode::OperationNotAttempted.code();
        AuthzResult::allow_if(topics.iter().all(|topic| may_write(&topic.name)), || {
            add_partitions_error_response(topics, |topic| {
                if may_write(topic) { not_attempted } else { TOPIC_AUTH_FAILED }
            })
        })
    }
}

fn add_partitions_error_response(
    topics: &[AddPartitionsToTxnTopic],
    error: impl Fn(&str) -> i16,
) -> AddPartitionsToTxnResponse {
    let topic = |topic: &AddPartitionsToTxnTopic| {
        let error = error(&topic.name);
        let partition = |index: &i32| {
            AddPartitionsToTxnPartitionResult::default()
                .with_partition_index(*index)
                .with_partition_error_code(error)
        };
        AddPartitionsToTxnTopicResult::default()
            .with_name(topic.name.clone())
            .with_results_by_partition(topic.partitions.iter().map(partition).collect())
    };
    AddPartitionsToTxnResponse::default()
        .with_results_by_topic_v3_and_below(topics.iter().map(topic).collect())
}

impl AuthorizableRequest for AddOffsetsToTxnRequest {
    type Response = AddOffsetsToTxnResponse;

    fn authorize(&mut self, rights: &Authorizer, _version: i16) -> AuthzResult {
        let error_response = |error| AddOffsetsToTxnResponse::default().with_error_code(error);
        if !rights.allows_transactional_id(Write, &self.transactional_id) {
            return AuthzResult::Denied(error_response(TXN_ID_AUTH_FAILED).into());
        }

        let is_allowed = rights.allows_group(Read, &self.group_id);
        AuthzResult::allow_if(is_allowed, || error_response(GROUP_AUTH_FAILED))
    }
}

impl AuthorizableRequest for EndTxnRequest {
    type Response = EndTxnResponse;

    fn authorize(&mut self, rights: &Authorizer, _version: i16) -> AuthzResult {
        let is_allowed = rights.allows_transactional_id(Write, &self.transactional_id);
        AuthzResult::allow_if(is_allowed, || {
            EndTxnResponse::default().with_error_code(TXN_ID_AUTH_FAILED)
        })
    }
}

impl AuthorizableRequest for WriteTxnMarkersRequest {
    type Response = WriteTxnMarkersResponse;

    /// Needs Alter or ClusterAction on the cluster.
    fn authorize(&mut self, rights: &Authorizer, _version: i16) -> AuthzResult {
        let marker = |marker: &WritableTxnMarker| {
            let partition = |index: &i32| {
                WritableTxnMarkerPartitionResult::default()
                    .with_partition_index(*index)
                    .with_error_code(CLUSTER_AUTH_FAILED)
            };
            let topics = marker.topics.iter().map(|topic| {
                let partitions = topic.partition_indexes.iter().map(partition).collect();
                WritableTxnMarkerTopicResult::default()
                    .with_name(topic.name.clone())
                    .with_partitions(partitions)
            });
            WritableTxnMarkerResult::default()
                .with_producer_id(marker.producer_id)
                .with_topics(topics.collect())
        };

        let is_allowed = rights.allows_cluster(Alter) || rights.allows_cluster(ClusterAction);
        AuthzResult::allow_if(is_allowed, || {
            WriteTxnMarkersResponse::default()
                .with_markers(self.markers.iter().map(marker).collect())
        })
    }
}

impl AuthorizableRequest for TxnOffsetCommitRequest {
    type Response = TxnOffsetCommitResponse;

    /// Needs Write on the transactional id, and Read on the group and on each topic.
    fn authorize(&mut self, rights: &Authorizer, _version: i16) -> AuthzResult {
        let response = |topics: Vec<TxnOffsetCommitRequestTopic>, error| {
            let partition = |index| {
                TxnOffsetCommitResponsePartition::default()
                    .with_partition_index(index)
                    .with_error_code(error)
            };
            let topics = topics.into_iter().map(|topic| {
                let partitions = topic
                    .partitions
                    .iter()
                    .map(|requested| partition(requested.partition_index))
                    .collect();
                TxnOffsetCommitResponseTopic::default()
                    .with_name(topic.name)
                    .with_partitions(partitions)
            });
            TxnOffsetCommitResponse::default().with_topics(topics.collect())
        };

        let error = if !rights.allows_transactional_id(Write, &self.transactional_id) {
            Some(TXN_ID_AUTH_FAILED)
        } else if !rights.allows_group(Read, &self.group_id) {
            Some(GROUP_AUTH_FAILED)
        } else {
            None
        };
        if let Some(error) = error {
            return AuthzResult::Denied(response(std::mem::take(&mut self.topics), error).into());
        }

        let denied =
            take_denied_items(&mut self.topics, |topic| !rights.allows_topic(Read, &topic.name));
        if self.topics.is_empty() {
            return AuthzResult::Denied(response(denied, TOPIC_AUTH_FAILED).into());
        }
        AuthzResult::allow_partially(denied, |denied| response(denied, TOPIC_AUTH_FAILED))
    }

    fn merge_denial_errors(
        response: &mut TxnOffsetCommitResponse,
        denied: TxnOffsetCommitResponse,
    ) {
        response.topics.extend(denied.topics);
    }
}

impl AuthorizableRequest for DescribeTransactionsRequest {
    type Response = DescribeTransactionsResponse;

    fn authorize(&mut self, rights: &Authorizer, _version: i16) -> AuthzResult {
        let denied = take_denied_items(&mut self.transactional_ids, |id| {
            !rights.allows_transactional_id(Describe, id)
        });
        let state = |id: TransactionalId| {
            TransactionState::default()
                .with_transactional_id(id)
                .with_error_code(TXN_ID_AUTH_FAILED)
        };
        AuthzResult::allow_partially(denied, |denied| {
            DescribeTransactionsResponse::default()
                .with_transaction_states(denied.into_iter().map(state).collect())
        })
    }

    fn filter_response(
        response: &mut DescribeTransactionsResponse,
        rights: &Authorizer,
        _version: i16,
    ) {
        for state in &mut response.transaction_states {
            state.topics.retain(|topic| rights.allows_topic(Describe, &topic.topic));
        }
    }

    fn merge_denial_errors(
        response: &mut DescribeTransactionsResponse,
        denied: DescribeTransactionsResponse,
    ) {
        response.transaction_states.extend(denied.transaction_states);
    }
}

impl AuthorizableRequest for ListTransactionsRequest {
    type Response = ListTransactionsResponse;

    fn authorize(&mut self, _rights: &Authorizer, _version: i16) -> AuthzResult {
        AuthzResult::Allowed
    }

    fn filter_response(
        response: &mut ListTransactionsResponse,
        rights: &Authorizer,
        _version: i16,
    ) {
        response
            .transaction_states
            .retain(|state| rights.allows_transactional_id(Describe, &state.transactional_id));
    }
}
