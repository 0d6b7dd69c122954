//! Requests to the coordinators of share partitions (KIP-932): InitializeShareGroupState (key 83),
//! ReadShareGroupState (84), WriteShareGroupState (85), DeleteShareGroupState (86) and
//! ReadShareGroupStateSummary (87). The brokers of this program use messages of their own
//! (`protocol/share_state.rs`); these are for other programs.

use crate::api::{BrokerWideRequestHandler, RequestContext};
use crate::broker::Broker;
use crate::io::Ctx;
use crate::share::state_client::{
    ShareStateExchange, ShareStateOperationPurpose, ShareStateRequestBatch,
};
use kafka_protocol::messages as m;
use kafka_protocol::protocol::StrBytes;
use kafkarium_protocol::api::ApiKey;
use kafkarium_protocol::codec::Response;
use kafkarium_protocol::error::ErrorCode;
use kafkarium_protocol::ids::{PartitionId, TopicId};
use kafkarium_protocol::share_state::{
    DeliveryState, ShareStateBatch, ShareStateOperation, ShareStateRequest, ShareStateResponse,
};
use std::sync::Arc;

/// A request to the coordinator of share partitions.
pub(crate) trait ShareStateApiRequest {
    const API: ApiKey;

    /// The requests for each partition.
    fn partition_requests(&self) -> Vec<ShareStateRequest>;
}

macro_rules! define_state_apis {
    ($($api:ident, $request:ident, $partition:ident => $ask:expr;)*) => {
        $(impl ShareStateApiRequest for m::$request {
            const API: ApiKey = ApiKey::$api;

            fn partition_requests(&self) -> Vec<ShareStateRequest> {
                let group: Arc<str> = Arc::from(self.group_id.as_str());
                let mut asks = Vec::new();
                for topic in &self.topics {
                    asks.extend(topic.partitions.iter().map(|$partition| ShareStateRequest {
                        group: Arc::clone(&group),
                        partition: PartitionId::new(TopicId(topic.topic_id), $partition.partition),
                        op: $ask,
                    }));
                }
                asks
            }
        }

        impl BrokerWideRequestHandler for m::$request {
            fn handle(broker: &mut Broker, cx: &mut Ctx, caller: RequestContext, request: Self) {
                let kind = ShareStateOperationPurpose::State { token: caller.token, api: Self::API };
                broker.begin_share_operation(cx, ShareStateRequestBatch { kind, requests: request.partition_requests() });
            }
        })*
    };
}
define_state_apis! {
    InitializeShareGroupState, InitializeShareGroupStateRequest, partition => ShareStateOperation::Initialize {
        state_epoch: partition.state_epoch,
        start_offset: partition.start_offset,
    };
    ReadShareGroupState, ReadShareGroupStateRequest, partition => ShareStateOperation::Read {
        leader_epoch: partition.leader_epoch,
    };
    WriteShareGroupState, WriteShareGroupStateRequest, partition => parse_write_op(partition);
    DeleteShareGroupState, DeleteShareGroupStateRequest, partition => ShareStateOperation::Delete;
    ReadShareGroupStateSummary, ReadShareGroupStateSummaryRequest, partition => ShareStateOperation::Summary;
}

fn parse_write_op(
    partition: &m::write_share_group_state_request::PartitionData,
) -> ShareStateOperation {
    let batches = partition.state_batches.iter().map(|batch| ShareStateBatch {
        first: batch.first_offset,
        last: batch.last_offset,
        state: DeliveryState::from_code(batch.delivery_state),
        count: batch.delivery_count,
    });
    ShareStateOperation::Write {
        number: None,
        state_epoch: partition.state_epoch,
        leader_epoch: partition.leader_epoch,
        start_offset: partition.start_offset,
        complete_count: partition.delivery_complete_count,
        batches: batches.collect(),
    }
}

/// The results of a response, by topic.
macro_rules! results {
    ($answers:expr, $module:ident::$result:ident, $partition:expr) => {{
        let mut results: Vec<m::$module::$result> = Vec::new();
        for (asked, answer) in $answers {
            let topic = asked.partition.topic.0;
            if results.last().is_none_or(|last| last.topic_id != topic) {
                results.push(m::$module::$result::default().with_topic_id(topic));
            }
            let message =
                (!answer.error.is_none()).then(|| StrBytes::from_static_str(answer.error.name()));
            let partition = m::$module::PartitionResult::default()
                .with_partition(asked.partition.partition)
                .with_error_code(answer.error.code())
                .with_error_message(message);
            let told: fn(
                m::$module::PartitionResult,
                &ShareStateResponse,
            ) -> m::$module::PartitionResult = $partition;
            results.last_mut().expect("just made").partitions.push(told(partition, answer));
        }
        results
    }};
}

/// The response if the complete request is refused.
pub(crate) fn error_response(
    api: ApiKey,
    requests: Vec<ShareStateRequest>,
    error: ErrorCode,
) -> Response {
    let with_error = |request: ShareStateRequest| {
        let response = ShareStateResponse::from_error(request.api_name(), error);
        (request, response)
    };
    build_response(api, &requests.into_iter().map(with_error).collect::<Vec<ShareStateExchange>>())
}

/// The response of one of the five APIs for the state of share partitions, with a result for each
/// partition.
pub(crate) fn build_response(api: ApiKey, responses: &[ShareStateExchange]) -> Response {
    match api {
        ApiKey::InitializeShareGroupState => {
            let results = results!(
                responses,
                initialize_share_group_state_response::InitializeStateResult,
                |result, _| result
            );
            m::InitializeShareGroupStateResponse::default().with_results(results).into()
        }
        ApiKey::ReadShareGroupState => {
            let results = results!(
                responses,
                read_share_group_state_response::ReadStateResult,
                |result, state| {
                    let batches = state.batches.iter().map(|batch| {
                        m::read_share_group_state_response::StateBatch::default()
                            .with_first_offset(batch.first)
                            .with_last_offset(batch.last)
                            .with_delivery_state(batch.state.code())
                            .with_delivery_count(batch.count)
                    });
                    let result = result
                        .with_state_epoch(state.state_epoch)
                        .with_start_offset(state.start_offset);
                    result.with_state_batches(batches.collect())
                }
            );
            m::ReadShareGroupStateResponse::default().with_results(results).into()
        }
        ApiKey::WriteShareGroupState => {
            let results = results!(
                responses,
                write_share_group_state_response::WriteStateResult,
                |result, _| result
            );
            m::WriteShareGroupStateResponse::default().with_results(results).into()
        }
        ApiKey::DeleteShareGroupState => {
            let results = results!(
                responses,
                delete_share_group_state_response::DeleteStateResult,
                |result, _| result
            );
            m::DeleteShareGroupStateResponse::default().with_results(results).into()
        }
        _ => {
            let results = results!(
                responses,
                read_share_group_state_summary_response::ReadStateSummaryResult,
                |result, state| {
                    result
                        .with_state_epoch(state.state_epoch)
                        .with_leader_epoch(state.leader_epoch)
                        .with_start_offset(state.start_offset)
                        .with_delivery_complete_count(state.complete_count)
                }
            );
            m::ReadShareGroupStateSummaryResponse::default().with_results(results).into()
        }
    }
}
