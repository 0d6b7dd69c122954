//! Routine work, with the responses in the orders that can mislead. The slow tier does such work on
//! a real cluster, where the order is a matter of chance.

use super::remote_state::PolledClusterState;
use super::tests::{FakeCluster, PollerHarness};
use kafka_protocol::messages as m;
use kafka_protocol::messages::describe_configs_response::{
    DescribeConfigsResourceResult, DescribeConfigsResult,
};
use kafka_protocol::messages::list_partition_reassignments_response::{
    OngoingPartitionReassignment, OngoingTopicReassignment,
};
use kafka_protocol::messages::metadata_response::{
    MetadataResponsePartition, MetadataResponseTopic,
};
use kafka_protocol::messages::{
    consumer_group_describe_response as newer, describe_groups_response as classic,
};
use kafka_protocol::protocol::StrBytes;
use kafkarium_client::ClientRequestErrorKind;
use kafkarium_client::metadata::to_topic_name;
use kafkarium_protocol::api::ApiKey;
use kafkarium_protocol::error::ErrorCode;
use kafkarium_protocol::ids::BrokerId;
use kafkarium_protocol::requests::TOPIC_RESOURCE;
use kafkarium_view::assessment::assess;
use kafkarium_view::cluster_api::ClusterReportScope;
use std::collections::BTreeSet;

fn ids(ids: &[i32]) -> Vec<m::BrokerId> {
    ids.iter().copied().map(m::BrokerId).collect()
}

/// Sets the metadata of `orders-0`. The first member of the ISR leads.
fn set_partition(cluster: &mut FakeCluster, epoch: i32, replicas: &[i32], isr: &[i32]) {
    let partition = MetadataResponsePartition::default()
        .with_leader_id(m::BrokerId(isr[0]))
        .with_leader_epoch(epoch)
        .with_replica_nodes(ids(replicas))
        .with_isr_nodes(ids(isr));
    cluster.first_partition = Some(partition);
}

/// Sets the move of `orders-0` in the controller's list. Without replicas, it has none.
fn set_move(cluster: &mut FakeCluster, adding: &[i32], removing: &[i32]) {
    let partition = OngoingPartitionReassignment::default()
        .with_adding_replicas(ids(adding))
        .with_removing_replicas(ids(removing));
    let topic = OngoingTopicReassignment::default()
        .with_name(to_topic_name("orders"))
        .with_partitions(if adding.is_empty() { Vec::new() } else { vec![partition] });
    cluster.reassignments =
        Some(m::ListPartitionReassignmentsResponse::default().with_topics(vec![topic]));
}

/// Four brokers, of which 1 leads `orders-0` and 2 follows.
fn cluster() -> FakeCluster {
    let mut cluster = FakeCluster::new(4);
    cluster.controller = Some(1);
    set_move(&mut cluster, &[], &[]);
    cluster
}

fn observed_cluster() -> PollerHarness {
    let mut harness = PollerHarness::new(cluster(), 100);
    harness.advance(3_000);
    harness
}

/// The kinds of all findings that any view has during this time.
fn findings_during(harness: &mut PollerHarness, duration_ms: u64) -> BTreeSet<&'static str> {
    let mut kinds = BTreeSet::new();
    for _ in 0..duration_ms / 50 {
        harness.advance(50);
        kinds.extend(assess(&harness.view(None)).iter().map(|finding| finding.kind()));
    }
    kinds
}

/// The numbers of clean and of unclean elections.
fn election_counts(harness: &PollerHarness) -> (u64, u64) {
    let report = harness.observer.cluster_report(&ClusterReportScope::BROKERS);
    let counts = report.failovers.expect("the metadata is known");
    (counts.clean_elections, counts.unclean_elections)
}

#[test]
fn an_election_counts_as_unclean_only_if_nothing_else_explains_it() {
    // The replicas and the ISR before and after, and the numbers of clean and unclean elections.
    type Case = (&'static str, [&'static [i32]; 4], (u64, u64));
    let cases: [Case; 6] = [
        ("a follower is removed", [&[1, 2, 3], &[1, 2, 3], &[1, 2], &[1, 2]], (0, 0)),
        ("a move replaces the leader", [&[4, 1], &[1], &[4], &[4]], (1, 0)),
        ("a replica joins, and leads", [&[3, 1, 2], &[1, 2], &[3, 1, 2], &[3, 2]], (1, 0)),
        ("a replica out of sync leads", [&[1, 2, 3], &[1, 2], &[1, 2, 3], &[3]], (0, 1)),
        ("a new replica leads too early", [&[4, 1], &[1], &[4, 1], &[4]], (0, 1)),
        ("the old leader has returned", [&[1, 2], &[1], &[1, 2], &[2, 1]], (0, 1)),
    ];

    for (name, [old_replicas, old_isr, new_replicas, new_isr], expected) in cases {
        let mut cluster = cluster();
        set_partition(&mut cluster, 0, old_replicas, old_isr);
        let mut harness = PollerHarness::new(cluster, 100);
        harness.advance(3_000);

        set_partition(&mut harness.cluster, 1, new_replicas, new_isr);
        harness.advance(2_000);
        assert_eq!(election_counts(&harness), expected, "{name}");
    }
}

#[test]
fn a_replica_that_returns_just_before_the_leader_stops_is_elected_cleanly_if_it_has_to_be() {
    // `unclean.leader.election.enable`, the new epoch and ISR, and whether the election is unclean.
    let cases: [(_, _, &[i32], _); 5] = [
        (Some("false"), 1, &[2], false),
        (Some("false"), 3, &[2, 1], false),
        (Some("false"), 2, &[2], true),
        (Some("true"), 1, &[2], true),
        (None, 1, &[2], true),
    ];

    for (setting, epoch, isr, is_unclean) in cases {
        let mut cluster = cluster();
        set_partition(&mut cluster, 0, &[1, 2], &[1]);
        let mut harness = PollerHarness::new(cluster, 100);
        harness.advance(3_000);
        if let Some(value) = setting {
            let response = describe_topic("unclean.leader.election.enable", value, ErrorCode::None);
            harness.poller.remote.on_describe_configs(&response);
        }

        set_partition(&mut harness.cluster, epoch, &[1, 2], isr);
        harness.advance(2_000);
        let expected = if is_unclean { (0, 1) } else { (1, 0) };
        assert_eq!(election_counts(&harness), expected, "{setting:?} {epoch} {isr:?}");
    }
}

#[test]
fn an_election_that_looks_clean_is_unclean_if_the_leader_lacks_committed_records() {
    // The ISR before and after. The topic forbids unclean elections, and had 100 records.
    let elections: [[&[i32]; 2]; 2] = [[&[1, 3], &[2, 3]], [&[1], &[2, 1]]];

    for [old_isr, new_isr] in elections {
        for (log_end, expected) in [(100, (1, 0)), (10, (0, 1))] {
            let mut cluster = cluster();
            set_partition(&mut cluster, 0, &[1, 2, 3], old_isr);
            let mut harness = PollerHarness::new(cluster, 100);
            harness.advance(3_000);
            let setting =
                describe_topic("unclean.leader.election.enable", "false", ErrorCode::None);
            harness.poller.remote.on_describe_configs(&setting);

            set_partition(&mut harness.cluster, 2, &[1, 2, 3], new_isr);
            harness.cluster.ends.insert(0, log_end);
            harness.poller.mark_all_polls_due();
            let findings = findings_during(&mut harness, 3_000);

            assert_eq!(election_counts(&harness), expected, "{new_isr:?} {log_end}");
            assert_eq!(findings.contains("unclean_election"), log_end < 100, "{findings:?}");
        }
    }
}

#[test]
fn a_new_replica_is_not_out_of_sync_at_the_start_and_the_end_of_its_move() {
    let mut harness = observed_cluster();
    set_partition(&mut harness.cluster, 0, &[1, 2, 3], &[1, 2]);
    set_move(&mut harness.cluster, &[3], &[]);
    assert_eq!(findings_during(&mut harness, 3_000), ["reassigning"].into());

    // The controller knows of the end before the broker.
    set_move(&mut harness.cluster, &[], &[]);
    harness.poller.mark_all_polls_due();
    assert_eq!(findings_during(&mut harness, 500), ["reassigning"].into());
    set_partition(&mut harness.cluster, 0, &[1, 2, 3], &[1, 2, 3]);
    assert!(!findings_during(&mut harness, 2_000).contains("under_replicated"));
    assert!(findings_during(&mut harness, 100).is_empty());
}

#[test]
fn a_new_replica_is_out_of_sync_unless_the_list_confirms_its_move() {
    // An empty list needs newer metadata, which is requested once a second.
    for (error, within_ms) in [
        (ErrorCode::None, 2_200),
        (ErrorCode::ClusterAuthorizationFailed, 200),
        (ErrorCode::RequestTimedOut, 200),
    ] {
        let mut harness = observed_cluster();
        set_partition(&mut harness.cluster, 0, &[1, 2, 3], &[1, 2]);
        harness.cluster.refused.insert(ApiKey::ListPartitionReassignments, error);
        harness.poller.mark_all_polls_due();
        harness.advance(within_ms);
        assert_eq!(findings_during(&mut harness, 3_000), ["under_replicated"].into(), "{error:?}");
    }
}

#[test]
fn the_small_isr_of_a_new_partition_is_no_move_after_an_outage() {
    for (down, expected, unexpected) in [
        ([].into(), "reassigning", "under_replicated"),
        ([1, 2, 3, 4].into(), "under_replicated", "reassigning"),
    ] {
        let mut cluster = cluster();
        cluster.partitions = 0;
        let mut harness = PollerHarness::new(cluster, 100);
        harness.advance(3_000);
        harness.cluster.down = down;
        harness.advance(3_000);

        // The partition is created before the console reaches a broker again.
        harness.cluster.partitions = 1;
        set_partition(&mut harness.cluster, 0, &[1, 2, 3], &[1, 2]);
        harness.cluster.down.clear();
        harness.poller.mark_all_polls_due();
        let findings = findings_during(&mut harness, 500);
        assert!(findings.contains(expected) && !findings.contains(unexpected), "{findings:?}");
    }
}

#[test]
fn a_replica_that_leaves_the_isr_is_reported_without_a_list() {
    let mut harness = observed_cluster();
    set_partition(&mut harness.cluster, 0, &[1, 2], &[1]);
    harness.poller.mark_all_polls_due();
    assert!(findings_during(&mut harness, 50).contains("under_replicated"));
}

#[test]
fn no_broker_is_shown_as_running_before_the_first_list_explains_a_new_replica() {
    let mut cluster = cluster();
    set_partition(&mut cluster, 0, &[1, 2, 3], &[1, 2]);
    set_move(&mut cluster, &[3], &[]);
    let mut harness = PollerHarness::new(cluster, 100);

    for _ in 0..20 {
        harness.advance(50);
        let view = harness.view(None);
        let is_connecting = view.brokers.iter().all(|card| !card.state.is_responsive());
        assert!(is_connecting || view.totals.missing_copy == 0, "{:?}", view.totals);
    }
    assert_eq!(findings_during(&mut harness, 50), ["reassigning"].into());
}

#[test]
fn the_first_metadata_is_requested_again_if_a_move_may_have_ended_since() {
    let mut cluster = cluster();
    set_partition(&mut cluster, 0, &[1, 2, 3], &[1, 2]);
    let mut harness = PollerHarness::new(cluster, 100);
    let is_awaited =
        |harness: &PollerHarness| harness.poller.remote.first_reassignment_check_ms().is_some();

    harness.advance(500);
    assert!(is_awaited(&harness));
    harness.advance(1_000);
    assert!(!is_awaited(&harness));
}

#[test]
fn a_broker_that_returns_is_not_unreachable_until_its_next_probe() {
    for (failure, opens_port, is_reported) in [
        (ClientRequestErrorKind::ConnectionRefused, true, false),
        (ClientRequestErrorKind::ConnectionRefused, false, true),
        (ClientRequestErrorKind::Connection, true, false),
    ] {
        let mut harness = observed_cluster();
        harness.cluster.failure = failure;
        harness.cluster.down.insert(4);
        harness.cluster.has_failed_over = true;
        let mut findings = findings_during(&mut harness, 4_000);
        assert!(findings.contains("node_down"));

        // The controller unfences it before it opens its port.
        harness.cluster.has_failed_over = false;
        harness.poller.mark_all_polls_due();
        findings.extend(findings_during(&mut harness, 500));
        if opens_port {
            harness.cluster.down.clear();
        }
        findings.extend(findings_during(&mut harness, 2_000));
        assert_eq!(findings.contains("broker_silent"), is_reported, "{findings:?}");
    }
}

#[test]
fn a_listed_broker_that_closes_its_port_is_down_if_it_has_left_its_isrs() {
    for (isr, expected, other) in
        [(&[1, 2][..], "node_down", "broker_silent"), (&[1, 2, 3], "broker_silent", "node_down")]
    {
        let mut cluster = FakeCluster::with_partitions(3, 1);
        cluster.controller = Some(1);
        set_partition(&mut cluster, 0, &[1, 2, 3], isr);
        let mut harness = PollerHarness::new(cluster, 100);
        harness.advance(3_000);

        harness.cluster.down.insert(3);
        let findings = findings_during(&mut harness, 4_000);
        assert!(findings.contains(expected) && !findings.contains(other), "{findings:?}");
    }
}

#[test]
fn a_broker_that_restarts_while_it_stays_listed_is_not_unreachable() {
    // The return falls at each point between two probes.
    for down_ms in (2_000..4_000).step_by(250) {
        let mut cluster = FakeCluster::with_partitions(3, 1);
        cluster.controller = Some(1);
        set_partition(&mut cluster, 0, &[1, 2, 3], &[1, 2]);
        let mut harness = PollerHarness::new(cluster, 100);
        harness.advance(3_000);
        harness.cluster.down.insert(3);
        let mut findings = findings_during(&mut harness, down_ms);

        harness.cluster.down.clear();
        set_partition(&mut harness.cluster, 0, &[1, 2, 3], &[1, 2, 3]);
        findings.extend(findings_during(&mut harness, 3_000));
        assert!(!findings.contains("broker_silent"), "after {down_ms} ms: {findings:?}");
    }
}

fn text(text: &'static str) -> StrBytes {
    StrBytes::from_static_str(text)
}

/// A response with one setting of `orders`.
fn describe_topic(
    name: &'static str,
    value: &'static str,
    error: ErrorCode,
) -> m::DescribeConfigsResponse {
    let setting = DescribeConfigsResourceResult::default()
        .with_name(text(name))
        .with_value(Some(text(value)));
    let result = DescribeConfigsResult::default()
        .with_resource_type(TOPIC_RESOURCE)
        .with_resource_name(text("orders"))
        .with_error_code(error.code())
        .with_configs(vec![setting]);
    m::DescribeConfigsResponse::default().with_results(vec![result])
}

/// A cluster whose broker 1 has listed the group `billing`.
fn state_with_group(group_type: &'static str) -> PolledClusterState {
    let listed = m::list_groups_response::ListedGroup::default()
        .with_group_id(m::GroupId(text("billing")))
        .with_group_type(text(group_type));
    let mut state = PolledClusterState::default();
    state.on_list_groups(BrokerId(1), &m::ListGroupsResponse::default().with_groups(vec![listed]));
    state
}

fn rebalance_count(state: &PolledClusterState) -> usize {
    state.group("billing").expect("it is listed").snapshot.rebalances.len()
}

/// A description of a classic group from its state and its member ids. What precedes a colon is
/// the instance id of a static member.
fn describe_classic_group(description: &'static str) -> m::DescribeGroupsResponse {
    let mut words = description.split(' ');
    let state = words.next().expect("a state");
    let member = |id: &'static str| {
        classic::DescribedGroupMember::default()
            .with_member_id(text(id))
            .with_group_instance_id(id.split_once(':').map(|(instance, _)| text(instance)))
    };
    let group = classic::DescribedGroup::default()
        .with_group_id(m::GroupId(text("billing")))
        .with_group_state(text(state))
        .with_members(words.map(member).collect());
    m::DescribeGroupsResponse::default().with_groups(vec![group])
}

#[test]
fn a_rebalance_of_a_classic_group_counts_once() {
    for (descriptions, expected) in [
        ("Stable a, PreparingRebalance a b, CompletingRebalance a b, Stable a b", 1),
        ("Stable a b, PreparingRebalance a, PreparingRebalance a c, Stable a c d", 1),
        ("Stable a, PreparingRebalance a, Stable a", 1),
        ("Stable a, Stable a b, Stable a, Empty", 3),
        ("Stable a, CompletingRebalance a b, PreparingRebalance a b, Stable a b", 2),
        ("Stable a, CompletingRebalance a b, Stable a", 2),
        ("Stable a b, Stable b a", 0),
        ("Stable a:1 b:1, Stable a:2 b:1", 0),
    ] {
        let mut state = state_with_group("classic");
        for (now_ms, description) in (1..).zip(descriptions.split(", ")) {
            state.on_describe_groups(now_ms, BrokerId(1), &describe_classic_group(description));
        }
        assert_eq!(rebalance_count(&state), expected, "{descriptions}");
    }
}

#[test]
fn a_consumer_group_rebalances_once_in_each_epoch() {
    let mut state = state_with_group("consumer");
    for (epoch, member, partitions, expected) in [
        (1, "a", vec![0, 1], 0),
        (2, "a", vec![0, 1], 1),
        (2, "a", vec![0], 1),
        (2, "b", vec![0], 1),
    ] {
        let owned = newer::TopicPartitions::default().with_partitions(partitions);
        let member = newer::Member::default()
            .with_member_id(text(member))
            .with_assignment(newer::Assignment::default().with_topic_partitions(vec![owned]));
        let group = newer::DescribedGroup::default()
            .with_group_id(m::GroupId(text("billing")))
            .with_group_epoch(epoch)
            .with_members(vec![member]);

        let response = m::ConsumerGroupDescribeResponse::default().with_groups(vec![group]);
        state.on_describe_consumer_groups(1, BrokerId(1), &response);
        assert_eq!(rebalance_count(&state), expected);
    }
}

#[test]
fn a_changed_setting_has_both_values_and_belongs_to_one_topic() {
    let mut state = PolledClusterState::default();
    let mut respond = |topic_id: u128, value: &'static str, error: ErrorCode| {
        let topic = MetadataResponseTopic::default()
            .with_name(Some(to_topic_name("orders")))
            .with_topic_id(uuid::Uuid::from_u128(topic_id));
        state.on_metadata(0, None, &m::MetadataResponse::default().with_topics(vec![topic]), true);

        state.on_describe_configs(&describe_topic("cleanup.policy", value, error));
    };

    respond(1, "", ErrorCode::None);
    respond(1, "compact", ErrorCode::None);
    respond(1, "", ErrorCode::None);
    respond(1, "", ErrorCode::UnknownTopicOrPartition);
    respond(2, "delete", ErrorCode::None);

    assert_eq!(
        state.config_changes,
        ["orders: cleanup.policy empty → compact", "orders: cleanup.policy compact → empty"]
    );
    assert!(state.unavailable.is_empty(), "{:?}", state.unavailable);
}
