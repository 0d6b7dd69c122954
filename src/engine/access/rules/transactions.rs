//! Rules of requests about producers and transactions.

use super::{Admission, Guarded, Rights, take_out};
use crate::engine::access::acl::Operation::{Alter, ClusterAction, Describe, IdempotentWrite, Read, Write};
use crate::engine::controller::topics::is_internal;
use crate::protocol::error::ErrorCode;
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
    AddOffsetsToTxnRequest, AddOffsetsToTxnResponse, AddPartitionsToTxnRequest, AddPartitionsToTxnResponse,
    DescribeTransactionsRequest, DescribeTransactionsResponse, EndTxnRequest, EndTxnResponse, InitProducerIdRequest,
    InitProducerIdResponse, ListTransactionsRequest, ListTransactionsResponse, TransactionalId, TxnOffsetCommitRequest,
    TxnOffsetCommitResponse, WriteTxnMarkersRequest, WriteTxnMarkersResponse,
};

const CLUSTER_REFUSED: i16 = ErrorCode::ClusterAuthorizationFailed as i16;
const GROUP_REFUSED: i16 = ErrorCode::GroupAuthorizationFailed as i16;
const ID_REFUSED: i16 = ErrorCode::TransactionalIdAuthorizationFailed as i16;
const TOPIC_REFUSED: i16 = ErrorCode::TopicAuthorizationFailed as i16;
/// The first version of AddPartitionsToTxn that only brokers send.
const BROKERS_FROM: i16 = 4;

impl Guarded for InitProducerIdRequest {
    type Answer = InitProducerIdResponse;

    /// Whoever may write to some topic may do so as an idempotent producer.
    fn admit(&mut self, rights: &Rights, _version: i16) -> Admission {
        let (may, error) = match &self.transactional_id {
            Some(id) => (rights.may_transaction(Write, id), ID_REFUSED),
            None => (rights.may_cluster(IdempotentWrite) || rights.may_any_topic(Write), CLUSTER_REFUSED),
        };
        Admission::only_if(may, || InitProducerIdResponse::default().with_error_code(error).with_producer_epoch(-1))
    }
}

impl Guarded for AddPartitionsToTxnRequest {
    type Answer = AddPartitionsToTxnResponse;

    fn admit(&mut self, rights: &Rights, version: i16) -> Admission {
        if version >= BROKERS_FROM {
            let may = rights.may_cluster(ClusterAction);
            return Admission::only_if(may, || AddPartitionsToTxnResponse::default().with_error_code(CLUSTER_REFUSED));
        }
        let topics = &self.v3_and_below_topics;
        if !rights.may_transaction(Write, &self.v3_and_below_transactional_id) {
            return Admission::Refused(added(topics, |_| ID_REFUSED).into());
        }
        // One refused topic excludes all others.
        let may_write = |topic: &str| !is_internal(topic) && rights.may_topic(Write, topic);
        let not_attempted = ErrorCode::OperationNotAttempted.code();
        Admission::only_if(topics.iter().all(|topic| may_write(&topic.name)), || {
            added(topics, |topic| if may_write(topic) { not_attempted } else { TOPIC_REFUSED })
        })
    }
}

fn added(topics: &[AddPartitionsToTxnTopic], error: impl Fn(&str) -> i16) -> AddPartitionsToTxnResponse {
    let topic = |topic: &AddPartitionsToTxnTopic| {
        let error = error(&topic.name);
        let partition = |index: &i32| {
            AddPartitionsToTxnPartitionResult::default().with_partition_index(*index).with_partition_error_code(error)
        };
        AddPartitionsToTxnTopicResult::default()
            .with_name(topic.name.clone())
            .with_results_by_partition(topic.partitions.iter().map(partition).collect())
    };
    AddPartitionsToTxnResponse::default().with_results_by_topic_v3_and_below(topics.iter().map(topic).collect())
}

impl Guarded for AddOffsetsToTxnRequest {
    type Answer = AddOffsetsToTxnResponse;

    fn admit(&mut self, rights: &Rights, _version: i16) -> Admission {
        let refusal = |error| move || AddOffsetsToTxnResponse::default().with_error_code(error);
        match rights.may_transaction(Write, &self.transactional_id) {
            true => Admission::only_if(rights.may_group(Read, &self.group_id), refusal(GROUP_REFUSED)),
            false => Admission::only_if(false, refusal(ID_REFUSED)),
        }
    }
}

impl Guarded for EndTxnRequest {
    type Answer = EndTxnResponse;

    fn admit(&mut self, rights: &Rights, _version: i16) -> Admission {
        let may = rights.may_transaction(Write, &self.transactional_id);
        Admission::only_if(may, || EndTxnResponse::default().with_error_code(ID_REFUSED))
    }
}

impl Guarded for WriteTxnMarkersRequest {
    type Answer = WriteTxnMarkersResponse;

    fn admit(&mut self, rights: &Rights, _version: i16) -> Admission {
        let marker = |marker: &WritableTxnMarker| {
            let partition = |index: &i32| {
                WritableTxnMarkerPartitionResult::default()
                    .with_partition_index(*index)
                    .with_error_code(CLUSTER_REFUSED)
            };
            let topics = marker.topics.iter().map(|topic| {
                let partitions = topic.partition_indexes.iter().map(partition).collect();
                WritableTxnMarkerTopicResult::default().with_name(topic.name.clone()).with_partitions(partitions)
            });
            WritableTxnMarkerResult::default().with_producer_id(marker.producer_id).with_topics(topics.collect())
        };
        let may = rights.may_cluster(Alter) || rights.may_cluster(ClusterAction);
        Admission::only_if(may, || {
            WriteTxnMarkersResponse::default().with_markers(self.markers.iter().map(marker).collect())
        })
    }
}

impl Guarded for TxnOffsetCommitRequest {
    type Answer = TxnOffsetCommitResponse;

    fn admit(&mut self, rights: &Rights, _version: i16) -> Admission {
        let answer = |topics: Vec<TxnOffsetCommitRequestTopic>, error| {
            let partition =
                |index| TxnOffsetCommitResponsePartition::default().with_partition_index(index).with_error_code(error);
            let topics = topics.into_iter().map(|topic| {
                let partitions = topic.partitions.iter().map(|asked| partition(asked.partition_index)).collect();
                TxnOffsetCommitResponseTopic::default().with_name(topic.name).with_partitions(partitions)
            });
            TxnOffsetCommitResponse::default().with_topics(topics.collect())
        };
        let error = match rights.may_transaction(Write, &self.transactional_id) {
            true => (!rights.may_group(Read, &self.group_id)).then_some(GROUP_REFUSED),
            false => Some(ID_REFUSED),
        };
        if let Some(error) = error {
            return Admission::Refused(answer(std::mem::take(&mut self.topics), error).into());
        }
        let refused = take_out(&mut self.topics, |topic| !rights.may_topic(Read, &topic.name));
        match self.topics.is_empty() {
            true => Admission::Refused(answer(refused, TOPIC_REFUSED).into()),
            false => Admission::but_for(refused, |refused| answer(refused, TOPIC_REFUSED)),
        }
    }

    fn join(answer: &mut TxnOffsetCommitResponse, refused: TxnOffsetCommitResponse) {
        answer.topics.extend(refused.topics);
    }
}

impl Guarded for DescribeTransactionsRequest {
    type Answer = DescribeTransactionsResponse;

    fn admit(&mut self, rights: &Rights, _version: i16) -> Admission {
        let refused = take_out(&mut self.transactional_ids, |id| !rights.may_transaction(Describe, id));
        let state =
            |id: TransactionalId| TransactionState::default().with_transactional_id(id).with_error_code(ID_REFUSED);
        Admission::but_for(refused, |refused| {
            DescribeTransactionsResponse::default().with_transaction_states(refused.into_iter().map(state).collect())
        })
    }

    fn review(answer: &mut DescribeTransactionsResponse, rights: &Rights, _version: i16) {
        for state in &mut answer.transaction_states {
            state.topics.retain(|topic| rights.may_topic(Describe, &topic.topic));
        }
    }

    fn join(answer: &mut DescribeTransactionsResponse, refused: DescribeTransactionsResponse) {
        answer.transaction_states.extend(refused.transaction_states);
    }
}

impl Guarded for ListTransactionsRequest {
    type Answer = ListTransactionsResponse;

    fn admit(&mut self, _rights: &Rights, _version: i16) -> Admission {
        Admission::Whole
    }

    fn review(answer: &mut ListTransactionsResponse, rights: &Rights, _version: i16) {
        answer.transaction_states.retain(|state| rights.may_transaction(Describe, &state.transactional_id));
    }
}
