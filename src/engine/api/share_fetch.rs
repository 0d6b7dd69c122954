//! ShareFetch (key 78, versions 1 and 2, KIP-932): a member of a share group acknowledges its records, and gets new
//! ones. From version 2 on it can limit the number of records exactly (KIP-1206), and renew its locks (KIP-1222).

use crate::engine::api::{Caller, ShareApi};
use crate::engine::controller::features::SHARE_VERSION;
use crate::engine::coordinator::Turn;
use crate::engine::io::Ctx;
use crate::engine::share::flight::Said;
use crate::engine::share::leader::{MemberKey, ShareRequest, ShareRequestKind, Shares, Wants};
use crate::engine::share::session::{BEGINS, ENDS};
use crate::protocol::error::ErrorCode;
use crate::protocol::ids::{PartitionId, TopicId};
use crate::protocol::later::{ACQUIRE_MODE, FETCH_RENEWS};
use kafka_protocol::messages::share_fetch_request::FetchPartition;
use kafka_protocol::messages::{GroupId, ShareFetchRequest, ShareFetchResponse};
use kafka_protocol::protocol::StrBytes;
use std::sync::Arc;

/// Responds at once, or when there are records.
impl ShareApi for ShareFetchRequest {
    fn answer(shares: &mut Shares, cx: &mut Ctx, turn: &mut Turn, caller: &Caller, request: &Self) {
        if let Err(error) = begin(shares, cx, turn, caller, request) {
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
pub(super) fn member_of(
    turn: &Turn,
    group: Option<&GroupId>,
    member: Option<&StrBytes>,
) -> Result<MemberKey, ErrorCode> {
    if turn.env.image.feature(SHARE_VERSION) < 1 {
        return Err(ErrorCode::UnsupportedVersion);
    }
    let group = group.filter(|group| !group.is_empty()).ok_or(ErrorCode::InvalidRequest)?;
    let member = member.filter(|member| !member.is_empty()).ok_or(ErrorCode::InvalidRequest)?;
    Ok((Arc::from(group.as_str()), Arc::from(member.as_str())))
}

fn begin(
    shares: &mut Shares,
    cx: &mut Ctx,
    turn: &mut Turn,
    caller: &Caller,
    request: &ShareFetchRequest,
) -> Result<(), ErrorCode> {
    let member = member_of(turn, request.group_id.as_ref(), request.member_id.as_ref())?;
    let epoch = request.share_session_epoch;
    let (mut acks, mut said, mut read) = (Vec::new(), Vec::new(), Vec::new());
    for topic in &request.topics {
        for partition in &topic.partitions {
            let id = PartitionId::new(TopicId(topic.topic_id), partition.partition_index);
            read.push(id);
            if !partition.acknowledgement_batches.is_empty() {
                acks.push((id, None));
                said.push(said_of(partition));
            }
        }
    }
    if epoch == BEGINS && !acks.is_empty() {
        return Err(ErrorCode::InvalidRequest);
    }
    let session = shares.session(cx, turn, &member, epoch, caller.connection)?;
    if epoch != ENDS {
        read.into_iter().for_each(|id| session.add(id));
        for topic in &request.forgotten_topics_data {
            let ids = topic.partitions.iter().map(|number| PartitionId::new(TopicId(topic.topic_id), *number));
            ids.for_each(|id| session.remove(id));
        }
    }
    let only_renews = FETCH_RENEWS.of(&request.unknown_tagged_fields) != 0;
    let most = usize::try_from(turn.env.config.fetch_max_bytes).unwrap_or(usize::MAX);
    let limit = |bytes: i32| usize::try_from(bytes).unwrap_or(0).min(most);
    let wants = Wants {
        min_bytes: limit(request.min_bytes).min(limit(request.max_bytes)),
        max_bytes: limit(request.max_bytes),
        max_records: i64::from(request.max_records.max(1)),
        is_strict: ACQUIRE_MODE.of(&request.unknown_tagged_fields) == 1,
        batch_size: i64::from(request.batch_size.max(1)),
    };
    let wait_ms = u64::try_from(request.max_wait_ms).unwrap_or(0);
    let request = ShareRequest {
        token: caller.token,
        connection: caller.connection,
        client: caller.client.clone(),
        version: caller.header.version,
        group: member.0,
        member: member.1,
        kind: ShareRequestKind::Fetch((!only_renews && epoch != ENDS).then_some(wants)),
        ends: epoch == ENDS,
        deadline: cx.now.plus_millis(wait_ms),
        acks,
    };
    shares.begin(cx, turn, request, &said);
    Ok(())
}

fn said_of(partition: &FetchPartition) -> Vec<Said> {
    let batches = partition.acknowledgement_batches.iter();
    batches
        .map(|batch| Said {
            first: batch.first_offset,
            last: batch.last_offset,
            words: batch.acknowledge_types.clone(),
        })
        .collect()
}
