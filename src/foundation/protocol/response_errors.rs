//! Finds the error codes in the responses to producers and consumers, without an allocation.

use crate::codec::Response;
use crate::error::ErrorCode;
use crate::ids::TopicId;

/// Whether a code is an error, and no usual step of the protocol.
fn is_error(code: i16) -> bool {
    use ErrorCode::{
        ConcurrentTransactions, MemberIdRequired, RebalanceInProgress, UnstableOffsetCommit,
    };
    let is_step = |error| {
        matches!(
            error,
            MemberIdRequired | RebalanceInProgress | ConcurrentTransactions | UnstableOffsetCommit
        )
    };
    code != 0 && !is_step(ErrorCode::from_code(code))
}

/// Calls `on_error` with the name and id of each topic that has an error, its first such partition,
/// and the code.
pub fn for_each_failed_topic(
    response: &Response,
    mut on_error: impl FnMut(&str, TopicId, Option<i32>, i16),
) {
    match response {
        Response::Produce(body) => {
            for topic in &body.responses {
                if let Some(failed) =
                    topic.partition_responses.iter().find(|one| is_error(one.error_code))
                {
                    on_error(
                        &topic.name,
                        TopicId(topic.topic_id),
                        Some(failed.index),
                        failed.error_code,
                    );
                }
            }
        }
        Response::Fetch(body) => {
            for topic in &body.topics {
                if let Some(failed) = topic.partitions.iter().find(|one| is_error(one.error.code()))
                {
                    on_error(&topic.name, topic.id, Some(failed.partition), failed.error.code());
                }
            }
        }
        Response::ShareFetch(body) => {
            for topic in &body.responses {
                if let Some(failed) = topic.partitions.iter().find(|one| is_error(one.error_code)) {
                    on_error(
                        "",
                        TopicId(topic.topic_id),
                        Some(failed.partition_index),
                        failed.error_code,
                    );
                }
            }
        }
        Response::ListOffsets(body) => {
            for topic in &body.topics {
                if let Some(failed) = topic.partitions.iter().find(|one| is_error(one.error_code)) {
                    on_error(
                        &topic.name,
                        TopicId::NONE,
                        Some(failed.partition_index),
                        failed.error_code,
                    );
                }
            }
        }
        Response::Metadata(body) => {
            for topic in body.topics.iter().filter(|topic| is_error(topic.error_code)) {
                let name = topic.name.as_ref().map_or("", |name| name.as_str());
                on_error(name, TopicId(topic.topic_id), None, topic.error_code);
            }
        }
        _ => {}
    }
}

fn first_error(codes: impl IntoIterator<Item = i16>) -> Option<i16> {
    codes.into_iter().find(|code| is_error(*code))
}

/// The first error of a group's coordinator.
pub fn group_error(response: &Response) -> Option<i16> {
    match response {
        Response::JoinGroup(body) => first_error([body.error_code]),
        Response::SyncGroup(body) => first_error([body.error_code]),
        Response::Heartbeat(body) => first_error([body.error_code]),
        Response::ConsumerGroupHeartbeat(body) => first_error([body.error_code]),
        Response::ShareGroupHeartbeat(body) => first_error([body.error_code]),
        Response::StreamsGroupHeartbeat(body) => first_error([body.error_code]),
        Response::OffsetFetch(body) => {
            first_error(body.groups.iter().map(|one| one.error_code).chain([body.error_code]))
        }
        Response::OffsetCommit(body) => first_error(
            body.topics.iter().flat_map(|topic| &topic.partitions).map(|one| one.error_code),
        ),
        Response::TxnOffsetCommit(body) => first_error(
            body.topics.iter().flat_map(|topic| &topic.partitions).map(|one| one.error_code),
        ),
        _ => None,
    }
}

/// The first error of a transaction's coordinator.
pub fn transaction_error(response: &Response) -> Option<i16> {
    match response {
        Response::InitProducerId(body) => first_error([body.error_code]),
        Response::AddOffsetsToTxn(body) => first_error([body.error_code]),
        Response::EndTxn(body) => first_error([body.error_code]),
        Response::AddPartitionsToTxn(body) => {
            let partitions = body
                .results_by_topic_v3_and_below
                .iter()
                .flat_map(|topic| &topic.results_by_partition);
            first_error(partitions.map(|one| one.partition_error_code))
        }
        _ => None,
    }
}

/// The error of a login, or of the search for a coordinator.
pub fn connection_error(response: &Response) -> Option<i16> {
    match response {
        Response::SaslHandshake(body) => first_error([body.error_code]),
        Response::SaslAuthenticate(body) => first_error([body.error_code]),
        Response::FindCoordinator(body) => {
            first_error(body.coordinators.iter().map(|one| one.error_code).chain([body.error_code]))
        }
        _ => None,
    }
}
