//! Tests the state of a group after an injected error.

use super::*;
use crate::access::tests::requests::{consumer_join, share_join, streams_join};
use ErrorCode::{
    FencedInstanceId, IllegalGeneration, NotCoordinator, RebalanceInProgress, UnknownMemberId,
};
use kafkarium_protocol::api::ApiKey;

#[test]
fn an_error_of_a_commit_changes_a_classic_group() {
    for (error, own, other) in [
        (UnknownMemberId, UnknownMemberId, RebalanceInProgress),
        (FencedInstanceId, UnknownMemberId, RebalanceInProgress),
        (IllegalGeneration, RebalanceInProgress, RebalanceInProgress),
        (NotCoordinator, ErrorCode::None, ErrorCode::None),
    ] {
        for api in [ApiKey::OffsetCommit, ApiKey::TxnOffsetCommit] {
            let mut cluster = Cluster::new();
            let (a, b) = cluster.join_two_members();
            let request = match api {
                ApiKey::OffsetCommit => Request::OffsetCommit(
                    m::OffsetCommitRequest::default()
                        .with_group_id(group())
                        .with_member_id(to_str_bytes(&a)),
                ),
                _ => Request::TxnOffsetCommit(
                    m::TxnOffsetCommitRequest::default()
                        .with_group_id(group())
                        .with_member_id(to_str_bytes(&a)),
                ),
            };
            cluster.fail_next(api, error);
            cluster.request(3, request);
            assert_eq!(
                (cluster.heartbeat(&a, 1), cluster.heartbeat(&b, 1)),
                (own, other),
                "{api:?} {error}"
            );
        }
    }
}

#[test]
fn a_member_that_leaves_or_joins_gets_its_error_with_its_id() {
    let mut cluster = Cluster::new();
    let (a, _) = cluster.join_two_members();
    let members =
        vec![m::leave_group_request::MemberIdentity::default().with_member_id(to_str_bytes(&a))];
    cluster.fail_next(ApiKey::LeaveGroup, UnknownMemberId);
    let left = call!(
        cluster,
        LeaveGroup,
        3,
        m::LeaveGroupRequest::default().with_group_id(group()).with_members(members)
    );
    assert_eq!((left.error_code, left.members[0].error_code), (0, UnknownMemberId.code()));
    assert_eq!(cluster.heartbeat(&a, 1), UnknownMemberId);
    cluster.fail_next(ApiKey::JoinGroup, ErrorCode::MemberIdRequired);
    let token = cluster.join(4, "", |_| {});
    assert!(!cluster.join_response(token).member_id.is_empty());
}

#[test]
fn an_unknown_member_is_removed_from_every_type_of_group() {
    let topics = Some(vec![m::TopicName(to_str_bytes(TOPIC))]);
    let consumer = Request::ConsumerGroupHeartbeat(
        consumer_join(GROUP, "a").with_subscribed_topic_names(topics),
    );
    let share = Request::ShareGroupHeartbeat(share_join(GROUP, TOPIC));
    let streams = Request::StreamsGroupHeartbeat(streams_join(GROUP, &[TOPIC], &[]));
    let reader = m::offset_fetch_request::OffsetFetchRequestGroup::default()
        .with_group_id(group())
        .with_member_id(Some(to_str_bytes("a")));
    let fetch = Request::OffsetFetch(m::OffsetFetchRequest::default().with_groups(vec![reader]));
    for (join, failed) in
        [(&consumer, &consumer), (&consumer, &fetch), (&share, &share), (&streams, &streams)]
    {
        let mut cluster = Cluster::new();
        cluster.request(join.api().max_version(), join.clone());
        assert_eq!(cluster.broker().group_member_ids(GROUP), Some(vec!["a".into()]));
        cluster.fail_next(failed.api(), UnknownMemberId);
        cluster.request(failed.api().max_version(), failed.clone());
        assert_eq!(cluster.broker().group_member_ids(GROUP), Some(vec![]));
    }
}
