//! Tests Streams groups (KIP-1071): internal topics, tasks, members, and responses.

use super::{Cluster, GROUP, TOPIC, to_str_bytes};
use kafka_protocol::messages as m;
use kafka_protocol::messages::streams_group_heartbeat_request::{
    KeyValue, Subtopology, TaskIds, TopicInfo, Topology,
};
use kafka_protocol::messages::update_features_request::FeatureUpdateKey;
use kafkarium_protocol::codec::Request;
use kafkarium_protocol::error::ErrorCode;
use kafkarium_protocol::messages::{
    StreamsGroupDescribeRequest, StreamsGroupHeartbeatRequest, StreamsGroupHeartbeatResponse,
};

const COUNTS: &str = "shop-counts-changelog";
const BY_CITY: &str = "shop-city-repartition";
/// The upgrade type of UpdateFeatures that switches a feature off.
const SAFE_DOWNGRADE: i8 = 2;

/// Reads orders, repartitions them by city, and counts them: two subtopologies with a topic
/// between.
fn topology() -> Topology {
    let info = |name: &str, key: &str, value: &str| {
        TopicInfo::default().with_name(to_str_bytes(name).into()).with_topic_configs(vec![
            KeyValue::default().with_key(to_str_bytes(key)).with_value(to_str_bytes(value)),
        ])
    };
    let reads = Subtopology::default()
        .with_subtopology_id(to_str_bytes("0"))
        .with_source_topics(vec![to_str_bytes(TOPIC).into()])
        .with_repartition_sink_topics(vec![to_str_bytes(BY_CITY).into()]);
    let counts = Subtopology::default()
        .with_subtopology_id(to_str_bytes("1"))
        .with_repartition_source_topics(vec![info(BY_CITY, "cleanup.policy", "delete")])
        .with_state_changelog_topics(vec![info(COUNTS, "cleanup.policy", "compact")]);
    Topology::default().with_epoch(0).with_subtopologies(vec![reads, counts])
}

/// A member that takes over its assignment at once.
struct StreamsMember {
    id: &'static str,
    instance: Option<&'static str>,
    epoch: i32,
    active: Vec<TaskIds>,
    standby: Vec<TaskIds>,
    topology: Topology,
}

impl StreamsMember {
    fn new(id: &'static str) -> StreamsMember {
        StreamsMember {
            id,
            instance: None,
            epoch: 0,
            active: Vec::new(),
            standby: Vec::new(),
            topology: topology(),
        }
    }

    fn request(&self) -> StreamsGroupHeartbeatRequest {
        let joins = self.epoch == 0;
        StreamsGroupHeartbeatRequest::default()
            .with_group_id(to_str_bytes(GROUP).into())
            .with_member_id(to_str_bytes(self.id))
            .with_member_epoch(self.epoch)
            .with_instance_id(self.instance.map(to_str_bytes))
            .with_rebalance_timeout_ms(if joins { 10_000 } else { -1 })
            .with_topology(joins.then(|| self.topology.clone()))
            .with_active_tasks(Some(self.active.clone()))
            .with_standby_tasks(Some(self.standby.clone()))
            .with_warmup_tasks(Some(Vec::new()))
            .with_process_id(joins.then(|| to_str_bytes(self.instance.unwrap_or(self.id))))
    }

    fn heartbeat(&mut self, cluster: &mut Cluster) -> StreamsGroupHeartbeatResponse {
        let response = send_heartbeat(cluster, self.request());
        if response.error_code == 0 {
            self.epoch = response.member_epoch;
            self.active =
                response.active_tasks.as_deref().map_or(self.active.clone(), to_owned_tasks);
            self.standby =
                response.standby_tasks.as_deref().map_or(self.standby.clone(), to_owned_tasks);
        }
        response
    }

    /// Its active tasks, in the format of Kafka Streams.
    fn tasks(&self) -> Vec<String> {
        task_names(&self.active)
    }
}

/// The tasks of a response, as the next request reports them.
fn to_owned_tasks(assigned: &[m::streams_group_heartbeat_response::TaskIds]) -> Vec<TaskIds> {
    let owned = assigned.iter().map(|ids| {
        TaskIds::default()
            .with_subtopology_id(ids.subtopology_id.clone())
            .with_partitions(ids.partitions.clone())
    });
    owned.collect()
}

fn task_names(tasks: &[TaskIds]) -> Vec<String> {
    let format_ids = |ids: &TaskIds| {
        ids.partitions
            .iter()
            .map(|number| format!("{}_{number}", ids.subtopology_id.as_str()))
            .collect()
    };
    tasks.iter().flat_map(|ids| -> Vec<String> { format_ids(ids) }).collect()
}

fn send_heartbeat(
    cluster: &mut Cluster,
    request: StreamsGroupHeartbeatRequest,
) -> StreamsGroupHeartbeatResponse {
    call!(cluster, StreamsGroupHeartbeat, 0, request)
}

fn error(response: &StreamsGroupHeartbeatResponse) -> ErrorCode {
    ErrorCode::from_code(response.error_code)
}

fn state(cluster: &mut Cluster) -> String {
    let describe =
        StreamsGroupDescribeRequest::default().with_group_ids(vec![to_str_bytes(GROUP).into()]);
    call!(cluster, StreamsGroupDescribe, 0, describe).groups[0].group_state.to_string()
}

/// A member that has all tasks.
fn start_member(cluster: &mut Cluster) -> StreamsMember {
    let mut first = StreamsMember::new("a");
    let response = first.heartbeat(cluster);
    assert_eq!(
        response.status.as_ref().map(|status| status[0].status_code),
        Some(3),
        "internal topics are missing"
    );
    assert_eq!((first.tasks().len(), state(cluster).as_str()), (0, "NotReady"));
    cluster.advance(100);
    assert_eq!(
        first.heartbeat(cluster).status,
        Some(Vec::new()),
        "null would keep the old statuses"
    );
    assert_eq!(first.tasks(), ["0_0", "0_1", "1_0", "1_1"]);
    first
}

#[test]
fn internal_topics_are_created_before_tasks_are_assigned() {
    let mut cluster = Cluster::new();
    start_member(&mut cluster);
    assert_eq!(state(&mut cluster), "Stable");
    let image = cluster.broker().metadata_image();
    for (name, policy) in [(COUNTS, "compact"), (BY_CITY, "delete")] {
        assert_eq!(image.topic_by_name(name).map(|topic| topic.partitions.len()), Some(2));
        let resource = crate::controller::record::ConfigResource::Topic(name.to_owned());
        assert_eq!(image.config_override(&resource, "cleanup.policy"), Some(policy));
    }
    let mut after = cluster.assert_replay_equals_live();
    assert_eq!(state(&mut after), "Stable");
}

#[test]
fn tasks_move_to_a_new_member_when_they_are_revoked() {
    let mut cluster = Cluster::new();
    let mut first = start_member(&mut cluster);
    let mut second = StreamsMember::new("b");
    second.heartbeat(&mut cluster);
    assert_eq!((second.tasks().len(), state(&mut cluster).as_str()), (0, "Reconciling"));
    for _ in 0..3 {
        first.heartbeat(&mut cluster);
        second.heartbeat(&mut cluster);
    }
    assert_eq!(
        (first.tasks().len(), second.tasks().len(), state(&mut cluster).as_str()),
        (2, 2, "Stable")
    );
    assert_eq!(first.epoch, second.epoch);
    let stale = first.request().with_member_epoch(first.epoch - 2);
    assert_eq!(error(&send_heartbeat(&mut cluster, stale)), ErrorCode::FencedMemberEpoch);
    let left = send_heartbeat(&mut cluster, second.request().with_member_epoch(-1));
    assert_eq!((error(&left), left.member_epoch), (ErrorCode::None, -1));
    first.heartbeat(&mut cluster);
    assert_eq!(first.tasks().len(), 4);
    cluster.advance(11_000);
    assert_eq!(state(&mut cluster), "Empty", "it was silent for too long");
    assert_eq!(error(&first.heartbeat(&mut cluster)), ErrorCode::UnknownMemberId);

    let broker = cluster.broker();
    let groups = broker.group_coordinators().snapshot(broker.metadata_image(), &cluster.config);
    let causes = Vec::from_iter(groups[0].rebalances.iter().map(|one| one.cause.as_str()));
    assert!(causes.windows(2).any(|pair| pair == ["b joined", "b left"]), "{causes:?}");
}

#[test]
fn a_static_member_returns_to_its_tasks_without_a_rebalance() {
    let mut cluster = Cluster::new();
    let mut other = start_member(&mut cluster);
    let instance = |id| StreamsMember { instance: Some("billing-1"), ..StreamsMember::new(id) };
    let mut old = instance("old");
    let mut new = instance("new");
    for _ in 0..3 {
        old.heartbeat(&mut cluster);
        other.heartbeat(&mut cluster);
    }
    assert_eq!(error(&new.heartbeat(&mut cluster)), ErrorCode::UnreleasedInstanceId);
    let leave = |member: &StreamsMember| member.request().with_member_epoch(-2);
    assert_eq!(send_heartbeat(&mut cluster, leave(&old)).member_epoch, -2);
    cluster.advance(6_000);
    other.heartbeat(&mut cluster);
    new.heartbeat(&mut cluster);
    assert_eq!((new.tasks(), new.tasks().len(), new.epoch), (old.tasks(), 2, old.epoch));
    assert_eq!(error(&old.heartbeat(&mut cluster)), ErrorCode::FencedInstanceId);
    cluster.advance(6_000);
    other.heartbeat(&mut cluster);
    assert_eq!(
        (other.epoch, state(&mut cluster).as_str()),
        (old.epoch, "Stable"),
        "the old session has no timer"
    );
    send_heartbeat(&mut cluster, leave(&new));
    cluster.advance(6_000);
    other.heartbeat(&mut cluster);
    assert_eq!(other.tasks().len(), 4, "the session of the static member has expired");
    cluster.assert_replay_equals_live();
}

#[test]
fn the_number_of_standby_tasks_follows_the_config() {
    let mut cluster = Cluster::with_config(|config| {
        config.streams.num_standby_replicas = 1;
    });
    let mut first = start_member(&mut cluster);
    let mut second = StreamsMember::new("b");
    for _ in 0..4 {
        second.heartbeat(&mut cluster);
        first.heartbeat(&mut cluster);
    }
    let standbys = [task_names(&first.standby), task_names(&second.standby)].concat();
    assert_eq!(standbys.len(), 2, "only the counts have state: {standbys:?}");
    assert!(first.tasks().iter().all(|task| !task_names(&first.standby).contains(task)));
}

/// Only the first assignment is delayed, so that not every new member moves tasks.
#[test]
fn a_new_group_waits_for_more_members() {
    let mut cluster = Cluster::with_config(|config| {
        config.streams.initial_rebalance_delay_ms = 500;
    });
    let mut first = StreamsMember::new("a");
    let mut second = StreamsMember::new("b");
    let codes = |response: &StreamsGroupHeartbeatResponse| -> Vec<i8> {
        response.status.iter().flatten().map(|status| status.status_code).collect()
    };
    assert_eq!(codes(&first.heartbeat(&mut cluster)), [5, 3], "it waits, and topics are missing");
    cluster.advance(300);
    assert_eq!(codes(&second.heartbeat(&mut cluster)), [5]);
    assert_eq!(
        (first.tasks().len(), second.tasks().len(), state(&mut cluster).as_str()),
        (0, 0, "Assigning")
    );
    cluster.advance(200);
    assert_eq!(codes(&first.heartbeat(&mut cluster)), [0_i8; 0]);
    second.heartbeat(&mut cluster);
    assert_eq!(
        (first.tasks().len(), second.tasks().len(), state(&mut cluster).as_str()),
        (2, 2, "Stable")
    );
    let mut third = StreamsMember::new("c");
    assert_eq!(codes(&third.heartbeat(&mut cluster)), [0_i8; 0], "it has members");
}

/// An application that fails shuts down all of its instances, even if the member that requests it
/// leaves at once.
#[test]
fn a_member_that_leaves_can_shut_the_others_down() {
    let mut cluster = Cluster::new();
    let mut first = start_member(&mut cluster);
    let mut second = StreamsMember::new("b");
    second.heartbeat(&mut cluster);
    let last = second.request().with_member_epoch(-1).with_shutdown_application(true);
    assert_eq!(error(&send_heartbeat(&mut cluster, last)), ErrorCode::None);
    let response = first.heartbeat(&mut cluster);
    let status = &response.status.expect("it is to shut down")[0];
    assert_eq!(status.status_code, 4);
    assert!(
        status.status_detail.starts_with("Streams group member b "),
        "{}",
        status.status_detail.as_str()
    );
}

#[test]
fn invalid_heartbeats_are_rejected_and_missing_topics_are_reported() {
    let mut cluster = Cluster::new();
    let invalid = |change: &dyn Fn(&mut StreamsGroupHeartbeatRequest), cluster: &mut Cluster| {
        let mut request = StreamsMember::new("a").request();
        change(&mut request);
        error(&send_heartbeat(cluster, request))
    };
    assert_eq!(
        invalid(&|request| request.topology = None, &mut cluster),
        ErrorCode::InvalidRequest
    );
    assert_eq!(
        invalid(&|request| request.standby_tasks = None, &mut cluster),
        ErrorCode::InvalidRequest
    );
    assert_eq!(
        invalid(&|request| request.member_epoch = 3, &mut cluster),
        ErrorCode::InvalidRequest
    );
    assert_eq!(
        invalid(&|request| request.instance_id = Some(to_str_bytes("")), &mut cluster),
        ErrorCode::InvalidRequest
    );
    let fixed = |request: &mut StreamsGroupHeartbeatRequest| {
        request.topology.as_mut().expect("it joins").subtopologies[1].state_changelog_topics[0]
            .partitions = 2;
    };
    assert_eq!(invalid(&fixed, &mut cluster), ErrorCode::StreamsInvalidTopology);
    let without_source = |request: &mut StreamsGroupHeartbeatRequest| {
        request.topology = Some(
            Topology::default().with_epoch(0).with_subtopologies(vec![Subtopology::default()]),
        );
    };
    assert_eq!(invalid(&without_source, &mut cluster), ErrorCode::StreamsInvalidTopology);
    let mut lost = StreamsMember::new("a");
    lost.topology.subtopologies[0].source_topics = vec![to_str_bytes("nothing").into()];
    let response = lost.heartbeat(&mut cluster);
    let status = &response.status.expect("something is wrong")[0];
    assert_eq!(
        (status.status_code, status.status_detail.as_str()),
        (1, "Source topics nothing are missing.")
    );
    let mut other = StreamsMember::new("b");
    assert_eq!(
        error(&other.heartbeat(&mut cluster)),
        ErrorCode::InvalidRequest,
        "another topology of the same epoch"
    );
    let mut off = Cluster::new();
    let downgrade = FeatureUpdateKey::default()
        .with_feature(to_str_bytes("streams.version"))
        .with_upgrade_type(SAFE_DOWNGRADE);
    let update = m::UpdateFeaturesRequest::default().with_feature_updates(vec![downgrade]);
    off.request(1, Request::UpdateFeatures(update));
    assert_eq!(error(&StreamsMember::new("a").heartbeat(&mut off)), ErrorCode::UnsupportedVersion);
}

#[test]
fn the_status_has_the_reason_why_internal_topics_are_not_created() {
    let mut cluster = Cluster::new();
    let mut member = StreamsMember::new("a");
    let changelog = |number| {
        TopicInfo::default()
            .with_name(to_str_bytes(&format!("log-{number}")).into())
            .with_replication_factor(9)
    };
    member.topology.subtopologies[1].state_changelog_topics = (1..=4).map(changelog).collect();
    let mut detail = |cluster: &mut Cluster| {
        member.heartbeat(cluster).status.expect("a list")[0].status_detail.to_string()
    };
    assert_eq!(
        detail(&mut cluster),
        "Internal topics are missing: log-1, log-2, log-3 and 2 additional topics"
    );
    cluster.advance(100);
    let failed = detail(&mut cluster);
    assert!(
        failed.contains("1 additional topics; Creation failed: log-1 (")
            && failed.ends_with(") and 1 more."),
        "{failed}"
    );
    assert!(failed.contains("replication factor"), "{failed}");
}

fn commit(cluster: &mut Cluster, member: &str, epoch: i32, partition: i32) -> ErrorCode {
    let partition = m::offset_commit_request::OffsetCommitRequestPartition::default()
        .with_partition_index(partition);
    let topic = m::offset_commit_request::OffsetCommitRequestTopic::default()
        .with_name(m::TopicName(to_str_bytes(TOPIC)))
        .with_partitions(vec![partition.with_committed_offset(5)]);
    let commit = m::OffsetCommitRequest::default()
        .with_group_id(super::group())
        .with_member_id(to_str_bytes(member))
        .with_generation_id_or_member_epoch(epoch)
        .with_topics(vec![topic]);
    ErrorCode::from_code(call!(cluster, OffsetCommit, 9, commit).topics[0].partitions[0].error_code)
}

#[test]
fn an_older_epoch_commits_for_the_tasks_that_the_member_has_had_since_then() {
    let mut cluster = Cluster::new();
    let mut first = start_member(&mut cluster);
    let old = first.epoch;
    StreamsMember::new("b").heartbeat(&mut cluster);
    first.heartbeat(&mut cluster);
    first.heartbeat(&mut cluster);
    assert_eq!((first.epoch, first.tasks()), (old + 1, vec!["0_0".to_owned(), "1_0".to_owned()]));
    assert_eq!(commit(&mut cluster, "a", old, 0), ErrorCode::None);
    assert_eq!(
        commit(&mut cluster, "a", old, 1),
        ErrorCode::StaleMemberEpoch,
        "it has revoked that task"
    );
    assert_eq!(commit(&mut cluster, "a", old + 2, 0), ErrorCode::StaleMemberEpoch);
    let mut cluster = cluster.assert_replay_equals_live();
    assert_eq!(commit(&mut cluster, "a", old, 0), ErrorCode::None);
    StreamsMember::new("a").heartbeat(&mut cluster);
    assert_eq!(commit(&mut cluster, "a", old, 0), ErrorCode::StaleMemberEpoch, "it has rejoined");
}

#[test]
fn each_revocation_has_its_own_epoch_and_the_whole_rebalance_timeout() {
    let mut cluster = Cluster::new();
    let mut first = start_member(&mut cluster);
    let old = first.epoch;
    let all = first.request();
    let mut others = ["b", "c", "d"].map(StreamsMember::new);
    others[0].heartbeat(&mut cluster);
    first.heartbeat(&mut cluster);
    // The members heartbeat for 8 s of the rebalance timeout of 10 s, while the first one still
    // owns its tasks.
    let mut wait = |request: &StreamsGroupHeartbeatRequest, cluster: &mut Cluster| {
        for _ in 0..8 {
            cluster.advance(1_000);
            others.iter_mut().for_each(|other| assert_eq!(other.heartbeat(cluster).error_code, 0));
            send_heartbeat(cluster, request.clone());
        }
    };
    wait(&all, &mut cluster);
    let two = first.request();
    first.heartbeat(&mut cluster);
    assert_eq!((first.epoch, first.tasks().len()), (old + 1, 1));
    let slow = two.with_member_epoch(first.epoch);
    wait(&slow, &mut cluster);
    assert_eq!(error(&send_heartbeat(&mut cluster, slow.clone())), ErrorCode::None);
    wait(&slow, &mut cluster);
    assert_eq!(error(&send_heartbeat(&mut cluster, slow)), ErrorCode::UnknownMemberId);
}

#[test]
fn a_topology_that_is_not_ready_is_described_and_its_subtopologies_have_no_order() {
    let mut cluster = Cluster::new();
    let mut members = ["a", "b"].map(StreamsMember::new);
    for member in &mut members {
        member.topology.subtopologies[0].source_topics = vec![to_str_bytes("nothing").into()];
    }
    members[1].topology.subtopologies.reverse();
    assert_eq!(
        members.map(|mut member| error(&member.heartbeat(&mut cluster))),
        [ErrorCode::None; 2]
    );
    let describe =
        StreamsGroupDescribeRequest::default().with_group_ids(vec![to_str_bytes(GROUP).into()]);
    let described = call!(cluster, StreamsGroupDescribe, 0, describe).groups[0].topology.clone();
    let subtopologies =
        described.and_then(|topology| topology.subtopologies).expect("its subtopologies");
    assert_eq!(subtopologies[0].source_topics, [to_str_bytes("nothing")]);
}

#[test]
fn only_members_commit_and_the_group_is_listed_by_its_type() {
    let mut cluster = Cluster::new();
    let first = start_member(&mut cluster);
    assert_eq!(commit(&mut cluster, "a", first.epoch, 0), ErrorCode::None);
    assert_eq!(commit(&mut cluster, "a", first.epoch - 1, 0), ErrorCode::StaleMemberEpoch);
    assert_eq!(commit(&mut cluster, "b", first.epoch, 0), ErrorCode::UnknownMemberId);
    let list = m::ListGroupsRequest::default().with_types_filter(vec![to_str_bytes("streams")]);
    let listed = call!(cluster, ListGroups, 5, list);
    assert_eq!((listed.groups.len(), listed.groups[0].group_state.as_str()), (1, "Stable"));
    let delete = m::DeleteGroupsRequest::default().with_groups_names(vec![super::group()]);
    let deleted = call!(cluster, DeleteGroups, 2, delete);
    assert_eq!(deleted.results[0].error_code, ErrorCode::NonEmptyGroup.code());
}

/// A name belongs to one type of group.
#[test]
fn members_of_other_group_types_are_rejected() {
    let mut cluster = Cluster::new();
    let mut first = start_member(&mut cluster);
    let join = |cluster: &mut Cluster, group: &str| {
        let beat = m::ShareGroupHeartbeatRequest::default()
            .with_group_id(m::GroupId(to_str_bytes(group)))
            .with_member_id(to_str_bytes("s"))
            .with_subscribed_topic_names(Some(vec![m::TopicName(to_str_bytes(TOPIC))]));
        ErrorCode::from_code(call!(cluster, ShareGroupHeartbeat, 1, beat).error_code)
    };
    assert_eq!(join(&mut cluster, GROUP), ErrorCode::GroupIdNotFound);
    assert_eq!(error(&first.heartbeat(&mut cluster)), ErrorCode::None);
    assert_eq!(join(&mut cluster, "shared"), ErrorCode::None);
    let streams = StreamsMember::new("a").request().with_group_id(to_str_bytes("shared").into());
    assert_eq!(error(&send_heartbeat(&mut cluster, streams)), ErrorCode::GroupIdNotFound);
    let partition =
        m::offset_commit_request::OffsetCommitRequestPartition::default().with_committed_offset(5);
    let topic = m::offset_commit_request::OffsetCommitRequestTopic::default()
        .with_name(m::TopicName(to_str_bytes(TOPIC)))
        .with_partitions(vec![partition]);
    let commit = m::OffsetCommitRequest::default()
        .with_group_id(m::GroupId(to_str_bytes("shared")))
        .with_generation_id_or_member_epoch(-1)
        .with_topics(vec![topic]);
    let committed = call!(cluster, OffsetCommit, 9, commit);
    assert_eq!(committed.topics[0].partitions[0].error_code, ErrorCode::GroupIdNotFound.code());
    let fetch = |cluster: &mut Cluster, group: &str, member: Option<&str>, epoch| {
        let requested = m::offset_fetch_request::OffsetFetchRequestGroup::default()
            .with_group_id(m::GroupId(to_str_bytes(group)))
            .with_member_id(member.map(to_str_bytes))
            .with_member_epoch(epoch)
            .with_topics(None);
        let request = m::OffsetFetchRequest::default().with_groups(vec![requested]);
        ErrorCode::from_code(call!(cluster, OffsetFetch, 9, request).groups[0].error_code)
    };
    assert_eq!(fetch(&mut cluster, "shared", None, -1), ErrorCode::None, "as for an unknown group");
    assert_eq!(fetch(&mut cluster, GROUP, None, -1), ErrorCode::None);
    assert_eq!(fetch(&mut cluster, GROUP, Some("a"), first.epoch), ErrorCode::None);
    assert_eq!(fetch(&mut cluster, GROUP, Some("a"), first.epoch + 1), ErrorCode::StaleMemberEpoch);
    assert_eq!(fetch(&mut cluster, GROUP, Some("b"), 1), ErrorCode::UnknownMemberId);
}
