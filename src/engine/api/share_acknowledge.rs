//! ShareAcknowledge (key 79, versions 1 and 2, KIP-932): a member of a share group acknowledges its records. The
//! response is sent when this is stored.

use crate::engine::api::share_fetch::member_of;
use crate::engine::api::{Caller, ShareApi};
use crate::engine::coordinator::Turn;
use crate::engine::io::Ctx;
use crate::engine::share::flight::Said;
use crate::engine::share::leader::{ShareRequest, ShareRequestKind, Shares};
use crate::engine::share::session::{BEGINS, ENDS};
use crate::protocol::error::ErrorCode;
use crate::protocol::ids::{PartitionId, TopicId};
use kafka_protocol::messages::{ShareAcknowledgeRequest, ShareAcknowledgeResponse};
use kafka_protocol::protocol::StrBytes;

/// Responds when the acknowledgements are stored.
impl ShareApi for ShareAcknowledgeRequest {
    fn answer(shares: &mut Shares, cx: &mut Ctx, turn: &mut Turn, caller: &Caller, request: &Self) {
        if let Err(error) = begin(shares, cx, turn, caller, request) {
            let message = StrBytes::from_static_str(error.name());
            let response = ShareAcknowledgeResponse::default().with_error_code(error.code());
            cx.respond(caller.token, response.with_error_message(Some(message)));
        }
    }
}

fn begin(
    shares: &mut Shares,
    cx: &mut Ctx,
    turn: &mut Turn,
    caller: &Caller,
    request: &ShareAcknowledgeRequest,
) -> Result<(), ErrorCode> {
    let member = member_of(turn, request.group_id.as_ref(), request.member_id.as_ref())?;
    let epoch = request.share_session_epoch;
    if epoch == BEGINS {
        return Err(ErrorCode::InvalidShareSessionEpoch);
    }
    shares.session(cx, turn, &member, epoch, caller.connection)?;
    let (mut acks, mut said) = (Vec::new(), Vec::new());
    for topic in &request.topics {
        for partition in &topic.partitions {
            acks.push((PartitionId::new(TopicId(topic.topic_id), partition.partition_index), None));
            let batches = partition.acknowledgement_batches.iter();
            let batch = |batch: &kafka_protocol::messages::share_acknowledge_request::AcknowledgementBatch| Said {
                first: batch.first_offset,
                last: batch.last_offset,
                words: batch.acknowledge_types.clone(),
            };
            said.push(batches.map(batch).collect());
        }
    }
    let request = ShareRequest {
        token: caller.token,
        connection: caller.connection,
        client: caller.client.clone(),
        version: caller.header.version,
        group: member.0,
        member: member.1,
        kind: ShareRequestKind::Acknowledge,
        ends: epoch == ENDS,
        deadline: cx.now,
        acks,
    };
    shares.begin(cx, turn, request, &said);
    Ok(())
}
