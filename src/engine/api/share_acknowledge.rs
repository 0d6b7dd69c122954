//! ShareAcknowledge (key 79, versions 1 and 2, KIP-932): a member of a share group acknowledges its
//! records. The response is sent when this is stored.

use crate::api::share_fetch::member_key;
use crate::api::{RequestContext, SharePartitionRequestHandler};
use crate::coordinator::CoordinatorContext;
use crate::io::Ctx;
use crate::share::in_flight::AcknowledgementBatch;
use crate::share::leader::SharePartitionManager;
use crate::share::request::{InjectedShareErrors, PendingShareRequest, ShareRequestKind};
use crate::share::session::{FINAL_EPOCH, INITIAL_EPOCH};
use kafka_protocol::messages::{ShareAcknowledgeRequest, ShareAcknowledgeResponse};
use kafka_protocol::protocol::StrBytes;
use kafkarium_protocol::error::ErrorCode;
use kafkarium_protocol::ids::{PartitionId, TopicId};

/// Responds when the acknowledgements are stored.
impl SharePartitionRequestHandler for ShareAcknowledgeRequest {
    fn handle(
        shares: &mut SharePartitionManager,
        cx: &mut Ctx,
        context: &mut CoordinatorContext,
        caller: &RequestContext,
        request: &Self,
    ) {
        if let Err(error) = start_acknowledge(shares, cx, context, caller, request) {
            let message = StrBytes::from_static_str(error.name());
            let response = ShareAcknowledgeResponse::default().with_error_code(error.code());
            cx.respond(caller.token, response.with_error_message(Some(message)));
        }
    }
}

/// Advances the share session, and passes the acknowledgements to their partitions. An error
/// applies to the whole request.
fn start_acknowledge(
    shares: &mut SharePartitionManager,
    cx: &mut Ctx,
    context: &mut CoordinatorContext,
    caller: &RequestContext,
    request: &ShareAcknowledgeRequest,
) -> Result<(), ErrorCode> {
    let member = member_key(context, request.group_id.as_ref(), request.member_id.as_ref())?;
    let epoch = request.share_session_epoch;
    if epoch == INITIAL_EPOCH {
        return Err(ErrorCode::InvalidShareSessionEpoch);
    }
    shares.update_session(cx, context, &member, epoch, caller.connection)?;

    let mut acks = Vec::new();
    let mut ack_batches = Vec::new();
    for topic in &request.topics {
        for partition in &topic.partitions {
            acks.push((PartitionId::new(TopicId(topic.topic_id), partition.partition_index), None));
            let batches = partition.acknowledgement_batches.iter();
            ack_batches.push(
                batches
                    .map(|batch| AcknowledgementBatch {
                        first: batch.first_offset,
                        last: batch.last_offset,
                        types: batch.acknowledge_types.clone(),
                    })
                    .collect(),
            );
        }
    }

    let request = PendingShareRequest {
        token: caller.token,
        connection: caller.connection,
        client: caller.client.clone(),
        group: member.0,
        member: member.1,
        kind: ShareRequestKind::Acknowledge,
        ends_session: epoch == FINAL_EPOCH,
        is_renew_ack: request.is_renew_ack,
        deadline: cx.now,
        acks,
        injected: InjectedShareErrors {
            read: None,
            acknowledge: caller.injected.as_ref().map(|it| it.error),
        },
    };
    shares.handle_request(cx, context, request, &ack_batches);
    Ok(())
}
