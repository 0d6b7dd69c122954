//! ShareFetch (key 78, versions 1 and 2, KIP-932): a member of a share group acknowledges its
//! records, and gets new ones. From version 2 on it can limit the number of records exactly
//! (KIP-1206), and renew its locks (KIP-1222).

use crate::api::{RequestContext, SharePartitionRequestHandler};
use crate::controller::features::SHARE_VERSION;
use crate::coordinator::CoordinatorContext;
use crate::io::Ctx;
use crate::share::in_flight::AcknowledgementBatch;
use crate::share::leader::{ShareMemberKey, SharePartitionManager};
use crate::share::request::{
    InjectedShareErrors, PendingShareRequest, ShareFetchLimits, ShareRequestKind,
};
use crate::share::session::{FINAL_EPOCH, INITIAL_EPOCH};
use kafka_protocol::messages::share_fetch_request::FetchPartition;
use kafka_protocol::messages::{GroupId, ShareFetchRequest, ShareFetchResponse};
use kafka_protocol::protocol::StrBytes;
use kafkarium_protocol::error::ErrorCode;
use kafkarium_protocol::ids::{PartitionId, TopicId};
use std::sync::Arc;

/// Responds at once, or when there are records.
impl SharePartitionRequestHandler for ShareFetchRequest {
    fn handle(
        shares: &mut SharePartitionManager,
        cx: &mut Ctx,
        context: &mut CoordinatorContext,
        caller: &RequestContext,
        request: &Self,
    ) {
        if let Err(error) = start_fetch(shares, cx, context, caller, request) {
            let message = StrBytes::from_static_str(error.name());
            let response = ShareFetchResponse::default().with_error_code(error.code());
            cx.respond(caller.token, response.with_error_message(Some(message)));
        }
    }
}

/// The member that sends a request.
///
/// # Errors
/// `UNSUPPORTED_VERSION` while the cluster has no share groups, `INVALID_REQUEST`.
pub(super) fn member_key(
    context: &CoordinatorContext,
    group: Option<&GroupId>,
    member: Option<&StrBytes>,
) -> Result<ShareMemberKey, ErrorCode> {
    if context.env.image.feature_level(SHARE_VERSION) < 1 {
        return Err(ErrorCode::UnsupportedVersion);
    }
    let group = group.filter(|group| !group.is_empty()).ok_or(ErrorCode::InvalidRequest)?;
    let member = member.filter(|member| !member.is_empty()).ok_or(ErrorCode::InvalidRequest)?;
    Ok((Arc::from(group.as_str()), Arc::from(member.as_str())))
}

/// Updates the share session and its partitions, and passes on the acknowledgements and the limits
/// of the fetch. An error applies to the whole request.
fn start_fetch(
    shares: &mut SharePartitionManager,
    cx: &mut Ctx,
    context: &mut CoordinatorContext,
    caller: &RequestContext,
    request: &ShareFetchRequest,
) -> Result<(), ErrorCode> {
    let member = member_key(context, request.group_id.as_ref(), request.member_id.as_ref())?;
    let epoch = request.share_session_epoch;
    let is_renew_ack = request.is_renew_ack;

    // A renewal gets no records, since the wait for them could outlast the renewed locks.
    if is_renew_ack
        && [request.max_bytes, request.min_bytes, request.max_records, request.max_wait_ms]
            != [0; 4]
    {
        return Err(ErrorCode::InvalidRequest);
    }

    let mut acks = Vec::new();
    let mut ack_batches = Vec::new();
    let mut read = Vec::new();
    for topic in &request.topics {
        for partition in &topic.partitions {
            let id = PartitionId::new(TopicId(topic.topic_id), partition.partition_index);
            read.push(id);
            if !partition.acknowledgement_batches.is_empty() {
                acks.push((id, None));
                ack_batches.push(acknowledgement_batches(partition));
            }
        }
    }
    if epoch == INITIAL_EPOCH && !acks.is_empty() {
        return Err(ErrorCode::InvalidRequest);
    }

    let session = shares.update_session(cx, context, &member, epoch, caller.connection)?;
    if epoch != FINAL_EPOCH {
        for id in read {
            session.add_partition(id);
        }
        for topic in &request.forgotten_topics_data {
            for number in &topic.partitions {
                session.remove_partition(PartitionId::new(TopicId(topic.topic_id), *number));
            }
        }
    }

    let max_bytes = usize::try_from(context.env.config.fetch_max_bytes).unwrap_or(usize::MAX);
    let limit = |bytes: i32| usize::try_from(bytes).unwrap_or(0).min(max_bytes);
    let limits = ShareFetchLimits {
        min_bytes: limit(request.min_bytes).min(limit(request.max_bytes)),
        max_bytes: limit(request.max_bytes),
        max_records: i64::from(request.max_records),
        is_strict: request.share_acquire_mode == 1,
        batch_size: i64::from(request.batch_size.max(1)),
        is_initial: epoch == INITIAL_EPOCH,
    };

    let wait_ms = u64::try_from(request.max_wait_ms).unwrap_or(0);
    let request = PendingShareRequest {
        token: caller.token,
        connection: caller.connection,
        client: caller.client.clone(),
        group: member.0,
        member: member.1,
        kind: ShareRequestKind::Fetch(
            (request.max_records > 0 && epoch != FINAL_EPOCH).then_some(limits),
        ),
        ends_session: epoch == FINAL_EPOCH,
        is_renew_ack,
        deadline: cx.now.plus_millis(wait_ms),
        acks,
        injected: caller
            .injected
            .as_ref()
            .map(|it| InjectedShareErrors::for_fetch(it.error))
            .unwrap_or_default(),
    };
    shares.handle_request(cx, context, request, &ack_batches);
    Ok(())
}

fn acknowledgement_batches(partition: &FetchPartition) -> Vec<AcknowledgementBatch> {
    let batches = partition.acknowledgement_batches.iter();
    batches
        .map(|batch| AcknowledgementBatch {
            first: batch.first_offset,
            last: batch.last_offset,
            types: batch.acknowledge_types.clone(),
        })
        .collect()
}
