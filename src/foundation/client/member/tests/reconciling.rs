//! A member of the protocol of KIP-848 against scripted coordinators.

use super::*;
use kafka_protocol::messages::consumer_group_heartbeat_response::{Assignment, TopicPartitions};
use std::assert_matches;
use std::collections::BTreeMap;
use uuid::Uuid;

const ORDERS: Uuid = Uuid::from_u128(77);

impl ScriptedMember {
    fn reconciling(change: impl Fn(&mut GroupMemberClientOptions)) -> ScriptedMember {
        ScriptedMember::new(|options| {
            options.protocol = GroupProtocolChoice::Consumer { member_id: ID.to_owned() };
            change(options);
        })
    }

    /// Responds to its heartbeat; `assigned` is the assignment if it has changed.
    fn respond_assignment(
        &mut self,
        epoch: i32,
        assigned: Option<&[i32]>,
    ) -> m::ConsumerGroupHeartbeatRequest {
        self.respond_consumer_heartbeat(
            m::ConsumerGroupHeartbeatResponse::default().with_member_epoch(epoch).with_assignment(
                assigned.map(|assigned| {
                    let topic = TopicPartitions::default()
                        .with_topic_id(ORDERS)
                        .with_partitions(assigned.to_vec());
                    Assignment::default().with_topic_partitions(if assigned.is_empty() {
                        Vec::new()
                    } else {
                        vec![topic]
                    })
                }),
            ),
        )
    }

    fn respond_consumer_heartbeat(
        &mut self,
        response: m::ConsumerGroupHeartbeatResponse,
    ) -> m::ConsumerGroupHeartbeatRequest {
        let call = self.take_request("a heartbeat", |request| {
            matches!(request, Request::ConsumerGroupHeartbeat(_))
        });
        assert_matches!(call.to, DestinationBroker::Coordinator(_));
        self.respond(
            &call,
            Response::ConsumerGroupHeartbeat(response.with_heartbeat_interval_ms(500)),
        );
        let Request::ConsumerGroupHeartbeat(heartbeat) = call.request else { unreachable!() };
        heartbeat
    }

    fn respond_error(&mut self, error: ErrorCode) -> m::ConsumerGroupHeartbeatRequest {
        self.respond_consumer_heartbeat(
            m::ConsumerGroupHeartbeatResponse::default().with_error_code(error.code()),
        )
    }

    fn respond_topic_names(&mut self) {
        let call = self.take_request("metadata", |request| matches!(request, Request::Metadata(_)));
        let topic_metadata =
            MetadataResponseTopic::default().with_name(Some(topic("orders"))).with_topic_id(ORDERS);
        self.respond(
            &call,
            Response::Metadata(m::MetadataResponse::default().with_topics(vec![topic_metadata])),
        );
        self.wait(RETRY_BACKOFF_MS);
    }

    fn has_heartbeat(&mut self) -> bool {
        self.has_request(|request| matches!(request, Request::ConsumerGroupHeartbeat(_)))
    }
}

/// The partitions that a heartbeat reports; `None` without this field.
fn owned(heartbeat: &m::ConsumerGroupHeartbeatRequest) -> Option<Vec<i32>> {
    let topics = heartbeat.topic_partitions.as_ref()?;
    Some(topics.iter().flat_map(|topic| topic.partitions.iter().copied()).collect())
}

/// A member in epoch 1 that owns these partitions, each committed at 10.
fn stable_member(
    assigned: &[i32],
    change: impl Fn(&mut GroupMemberClientOptions),
) -> ScriptedMember {
    let mut script = ScriptedMember::reconciling(change);
    script.respond_find_coordinator(2);
    script.respond_assignment(1, Some(assigned));
    script.respond_topic_names();
    script.respond_offsets(10);
    script.respond_assignment(1, None);
    script.events();
    script
}

#[test]
fn a_member_joins_in_epoch_zero_and_acknowledges_its_assignment() {
    let mut script = ScriptedMember::reconciling(|_| {});
    script.respond_find_coordinator(2);
    let joins = script.respond_assignment(3, Some(&[0, 1]));
    assert_eq!((joins.member_epoch, joins.member_id.as_str()), (0, ID));
    assert_eq!(joins.subscribed_topic_names, Some(vec![topic("orders")]));
    assert_eq!((owned(&joins), joins.rebalance_timeout_ms), (Some(Vec::new()), 300_000));
    script.respond_topic_names();
    let heartbeat = script.respond_assignment(3, None);
    assert_eq!(
        (heartbeat.member_epoch, owned(&heartbeat), heartbeat.subscribed_topic_names),
        (3, Some(vec![0, 1]), None)
    );
    let call = script.take_request("offsets", |request| matches!(request, Request::OffsetFetch(_)));
    let Request::OffsetFetch(fetch) = &call.request else { unreachable!() };
    assert_eq!((fetch.groups[0].member_id.as_deref(), fetch.groups[0].member_epoch), (Some(ID), 3));
    script.fail(&call);
    script.wait(RETRY_BACKOFF_MS);
    script.respond_find_coordinator(2);
    script.respond_offsets(7);
    let placed = [0, 1].map(|number| (part(number), Some(position_at(7)))).into_iter().collect();
    assert_eq!(
        script.events(),
        [
            GroupMemberClientEvent::Joined { generation: 3, partitions: 2 },
            GroupMemberClientEvent::Assigned(placed)
        ]
    );
    script.wait(500 - 2 * RETRY_BACKOFF_MS);
    assert!(
        !script.has_heartbeat(),
        "the coordinator's interval applies: 500 ms after its response"
    );
    script.wait(RETRY_BACKOFF_MS);
    let quiet = script.respond_assignment(3, None);
    assert_eq!((owned(&quiet), quiet.rebalance_timeout_ms), (None, -1));
}

#[test]
fn revoked_partitions_are_committed_and_released_before_the_acknowledgement() {
    let mut script = stable_member(&[0, 1], |_| {});
    script.member.mark_processed(&part(1), position_at(25));
    script.wait(500);
    script.respond_assignment(1, Some(&[0]));
    assert_eq!(script.events(), [GroupMemberClientEvent::Revoked(parts(&[1]))]);
    assert!(!script.has_heartbeat(), "the commit comes first");
    assert_eq!(script.respond_commit(ErrorCode::None), (BTreeMap::from([(1, 25)]), 1));
    let heartbeat = script.respond_assignment(2, None);
    assert_eq!((heartbeat.member_epoch, owned(&heartbeat)), (1, Some(vec![0])));
    assert_eq!((script.member.owned_partitions(), script.member.generation()), (&parts(&[0]), 2));
    script.wait(500);
    script.respond_assignment(2, Some(&[0, 2]));
    script.respond_offsets(30);
    assert_eq!(
        script.events().last(),
        Some(&GroupMemberClientEvent::Assigned(BTreeMap::from([(part(2), Some(position_at(30)))])))
    );
}

#[test]
fn a_fenced_member_loses_everything_and_joins_under_its_id() {
    for error in [ErrorCode::FencedMemberEpoch, ErrorCode::UnknownMemberId] {
        let mut script = stable_member(&[0], |_| {});
        script.member.mark_processed(&part(0), position_at(25));
        script.wait(500);
        script.respond_error(error);
        assert_eq!(script.events(), [GroupMemberClientEvent::Lost(parts(&[0]))]);
        script.wait(RETRY_BACKOFF_MS);
        let joins = script.respond_assignment(5, Some(&[]));
        assert_eq!(
            (joins.member_epoch, joins.member_id.as_str(), owned(&joins)),
            (0, ID, Some(Vec::new()))
        );
        assert!(!script.has_request(|request| matches!(request, Request::OffsetCommit(_))));
    }
}

#[test]
fn a_member_of_an_unknown_group_rejoins_unless_it_was_joining() {
    let mut script = stable_member(&[0], |_| {});
    script.wait(5_000);
    script.respond_error(ErrorCode::GroupIdNotFound);
    assert_eq!(
        script.events(),
        [GroupMemberClientEvent::Lost(parts(&[0]))],
        "a former coordinator may return this error"
    );
    script.wait(RETRY_BACKOFF_MS);
    script.respond_assignment(1, Some(&[0]));
    assert_eq!(script.member.fatal_error(), None);
    let mut script = ScriptedMember::reconciling(|_| {});
    script.respond_find_coordinator(2);
    script.respond_error(ErrorCode::GroupIdNotFound);
    assert!(script.member.fatal_error().is_some(), "it is a group of the other protocol");
}

#[test]
fn after_a_lost_response_a_full_heartbeat_is_sent() {
    let mut script = stable_member(&[0], |_| {});
    script.wait(500);
    let call = script.take_request("a heartbeat", |request| {
        matches!(request, Request::ConsumerGroupHeartbeat(_))
    });
    script.fail(&call);
    script.wait(RETRY_BACKOFF_MS);
    script.respond_find_coordinator(3);
    let heartbeat = script.respond_assignment(1, None);
    assert_eq!((heartbeat.member_epoch, owned(&heartbeat)), (1, Some(vec![0])));
    assert!(heartbeat.subscribed_topic_names.is_some());
}

#[test]
fn a_full_heartbeat_drops_unreconciled_partitions_until_they_are_assigned_again() {
    let mut script = ScriptedMember::reconciling(|_| {});
    script.respond_find_coordinator(2);
    script.respond_assignment(1, Some(&[0, 1]));
    script.wait(500);
    let call = script.take_request("a heartbeat", |request| {
        matches!(request, Request::ConsumerGroupHeartbeat(_))
    });
    script.fail(&call);
    script.wait(RETRY_BACKOFF_MS);
    script.respond_find_coordinator(3);
    assert!(script.has_heartbeat());
    script.respond_topic_names();
    assert!(script.member.owned_partitions().is_empty(), "it reported no owned partitions");
    let heartbeat = script.respond_assignment(2, Some(&[0]));
    assert_eq!((heartbeat.member_epoch, owned(&heartbeat)), (1, Some(Vec::new())));
    script.poll();
    assert_eq!(script.member.owned_partitions(), &parts(&[0]));
}

#[test]
fn a_commit_in_an_epoch_that_has_passed_is_repeated_in_the_next() {
    let mut script = stable_member(&[0], |_| {});
    script.member.mark_processed(&part(0), position_at(25));
    script.member.request_commit();
    assert_eq!(script.respond_commit(ErrorCode::StaleMemberEpoch).1, 1);
    assert!(
        !script.has_request(|request| matches!(request, Request::OffsetCommit(_))),
        "not in the same one again"
    );
    script.respond_assignment(2, None);
    assert_eq!(script.respond_commit(ErrorCode::None), (BTreeMap::from([(0, 25)]), 2));
    assert!(script.member.has_committed_all());
}

#[test]
fn a_leaving_member_reports_whether_it_leaves_permanently() {
    for (instance, epoch) in [(None, -1), (Some("till-1".to_owned()), -2)] {
        let mut script = stable_member(&[0], |options| options.instance_id.clone_from(&instance));
        script.member.mark_processed(&part(0), position_at(12));
        script.member.leave(script.now_ms, 3_000);
        assert_eq!(script.respond_commit(ErrorCode::None).0, BTreeMap::from([(0, 12)]));
        let heartbeat = script.respond_assignment(epoch, None);
        assert_eq!(
            (heartbeat.member_epoch, heartbeat.instance_id.is_some()),
            (epoch, instance.is_some())
        );
        assert!(script.member.has_left_or_failed());
    }
}

#[test]
fn an_instance_id_in_use_is_rejected_with_a_message() {
    let mut script =
        ScriptedMember::reconciling(|options| options.instance_id = Some("till-1".to_owned()));
    script.respond_find_coordinator(2);
    script.respond_error(ErrorCode::UnreleasedInstanceId);
    assert_eq!(
        script.member.fatal_error().expect("a failure").message,
        "billing: another member of this instance id is in the group"
    );
}
