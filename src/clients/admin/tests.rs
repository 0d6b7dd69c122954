//! Commands against a cluster with scripted responses: the requests, their targets, and the output.

use super::groups::topic_lock::{MemberIdAndGeneration, TopicLockGroupMember, TopicLockStatus};
use super::runner::NonBlockingAdminClient;
use super::*;
use kafka_protocol::messages::create_topics_response::CreatableTopicResult;
use kafka_protocol::messages::delete_records_response::{
    DeleteRecordsPartitionResult, DeleteRecordsTopicResult,
};
use kafka_protocol::messages::describe_configs_response::{
    DescribeConfigsResourceResult, DescribeConfigsResult,
};
use kafka_protocol::messages::describe_quorum_response::{PartitionData, ReplicaState, TopicData};
use kafka_protocol::messages::elect_leaders_response::{PartitionResult, ReplicaElectionResult};
use kafka_protocol::messages::list_offsets_response::{
    ListOffsetsPartitionResponse, ListOffsetsTopicResponse,
};
use kafka_protocol::messages::metadata_response::{
    MetadataResponsePartition, MetadataResponseTopic,
};
use kafka_protocol::messages::offset_commit_response::{
    OffsetCommitResponsePartition, OffsetCommitResponseTopic,
};
use kafka_protocol::messages::{BrokerId, *};
use kafkarium_client::metadata::TopicPartition;
use kafkarium_client::{Client, ClientRequestError, ClientRequestResult};
use kafkarium_command::parse_line;
use kafkarium_protocol::consumer_protocol::encode_assignment;
use serde_json::{Value, json};
use std::assert_matches;
use std::cell::Cell;
use std::collections::VecDeque;

/// Returns responses, and keeps the requests.
struct ScriptedTransport {
    responses: VecDeque<Response>,
    requests: Vec<(DestinationBroker, Request)>,
    waits: u32,
}

impl Transport for ScriptedTransport {
    fn send(
        &mut self,
        to: DestinationBroker,
        request: Request,
    ) -> Result<Response, ClientRequestError> {
        self.requests.push((to, request));
        self.responses
            .pop_front()
            .ok_or_else(|| ClientRequestError::connection_failed("nobody answers"))
    }

    fn wait_before_retry(&mut self, _: Duration) -> bool {
        self.waits += 1;
        self.waits < 4
    }
}

fn run_script(line: &str, responses: Vec<Response>) -> (Reply, ScriptedTransport) {
    let mut script =
        ScriptedTransport { responses: responses.into(), requests: Vec::new(), waits: 0 };
    let command = parse_line(line).unwrap_or_else(|error| panic!("{line}: {error}"));
    let reply = run(&command, &mut script).expect("a command for any cluster");
    (reply, script)
}

fn expect_done(reply: Reply) -> (String, Value) {
    match reply {
        Reply::Done { text, data, .. } => (text, data.into_value()),
        Reply::Failed { reason, .. } => panic!("failed: {reason}"),
    }
}

fn expect_failure(reply: Reply) -> String {
    match reply {
        Reply::Failed { reason, .. } => reason,
        Reply::Done { text, .. } => panic!("done: {text}"),
    }
}

/// `orders` with two partitions; the second has the given leader.
fn orders_metadata(second_leader: i32) -> Response {
    let wire = |ids: &[i32]| ids.iter().map(|id| BrokerId(*id)).collect::<Vec<_>>();
    let partition = |index, leader| {
        MetadataResponsePartition::default()
            .with_partition_index(index)
            .with_leader_id(BrokerId(leader))
            .with_leader_epoch(3)
            .with_replica_nodes(wire(&[1, 2, 3]))
            .with_isr_nodes(wire(&[1, 3]))
    };
    let topic = MetadataResponseTopic::default()
        .with_name(Some(TopicName(str_bytes("orders"))))
        .with_partitions(vec![partition(0, 1), partition(1, second_leader)]);
    Response::Metadata(MetadataResponse::default().with_topics(vec![topic]))
}

fn unknown_topic_metadata() -> Response {
    let topic =
        MetadataResponseTopic::default().with_error_code(ErrorCode::UnknownTopicOrPartition.code());
    Response::Metadata(MetadataResponse::default().with_topics(vec![topic]))
}

fn offsets(found: &[(i32, i64)]) -> Response {
    let parts = found.iter().map(|(index, offset)| {
        ListOffsetsPartitionResponse::default().with_partition_index(*index).with_offset(*offset)
    });
    let topic = ListOffsetsTopicResponse::default()
        .with_name(TopicName(str_bytes("orders")))
        .with_partitions(parts.collect());
    Response::ListOffsets(ListOffsetsResponse::default().with_topics(vec![topic]))
}

fn create_topics_response(error: ErrorCode, message: Option<&str>) -> Response {
    let result = CreatableTopicResult::default()
        .with_error_code(error.code())
        .with_error_message(message.map(str_bytes));
    Response::CreateTopics(CreateTopicsResponse::default().with_topics(vec![result]))
}

#[test]
fn a_topic_is_described_with_the_offsets_its_leaders_report() {
    let responses = vec![orders_metadata(-1), offsets(&[(0, 5)]), offsets(&[(0, 120)])];
    let (reply, script) = run_script("topic describe orders", responses);
    let (text, data) = expect_done(reply);
    let lines: Vec<&str> = text.lines().collect();
    assert!(lines[0].starts_with("orders · 2 partitions · 3 replicas"), "{text}");
    assert_eq!(
        lines[1],
        "orders-0 · leader 1 · epoch 3 · isr 1,3 · replicas 1,2,3 · offsets 5 to 120"
    );
    assert_eq!(
        lines[2],
        "orders-1 · leader none · epoch 3 · isr 1,3 · replicas 1,2,3 · offsets – to –"
    );
    assert_eq!(data["partitions"][1]["leader"], Value::Null);
    assert_eq!(data["partitions"][0]["high_watermark"], 120);
    assert_eq!(
        script.requests[1].0,
        DestinationBroker::Broker(kafkarium_protocol::ids::BrokerId(1))
    );
}

#[test]
fn a_partition_is_described_where_no_topic_has_that_name() {
    let responses =
        vec![unknown_topic_metadata(), orders_metadata(2), offsets(&[(1, 0)]), offsets(&[(1, 7)])];
    let (text, _) = expect_done(run_script("topic describe orders-1", responses).0);
    assert_eq!(text, "orders-1 · leader 2 · epoch 3 · isr 1,3 · replicas 1,2,3 · offsets 0 to 7");
    let responses = vec![unknown_topic_metadata(), orders_metadata(2)];
    assert_eq!(
        expect_failure(run_script("topic describe orders-9", responses).0),
        "there is no partition orders-9"
    );
    assert_eq!(
        expect_failure(run_script("topic describe nothing", vec![unknown_topic_metadata()]).0),
        "there is no topic nothing"
    );
}

#[test]
fn a_topic_is_created_once_every_partition_has_a_leader() {
    let responses = vec![
        create_topics_response(ErrorCode::None, None),
        unknown_topic_metadata(),
        orders_metadata(-1),
        orders_metadata(2),
    ];
    let line = "topic create orders --partitions 2 --replicas 3 --config retention.ms=1000";
    let (reply, script) = run_script(line, responses);
    assert_eq!(expect_done(reply).0, "orders is created: 2 partitions, 3 replicas.");
    assert_eq!((script.waits, script.requests.len()), (2, 4));
    let Request::CreateTopics(request) = &script.requests[0].1 else {
        panic!("something else was asked")
    };
    let topic = &request.topics[0];
    assert_eq!((topic.num_partitions, topic.replication_factor, topic.configs.len()), (2, 3, 1));
}

#[test]
fn errors_carry_kafkas_name_and_the_brokers_message() {
    let responses = vec![create_topics_response(
        ErrorCode::TopicAlreadyExists,
        Some("Topic 'orders' already exists."),
    )];
    let failed = expect_failure(run_script("topic create orders", responses).0);
    assert_eq!(failed, "orders: TOPIC_ALREADY_EXISTS: Topic 'orders' already exists.");
    assert_eq!(expect_failure(run_script("topic list", vec![]).0), "nobody answers");
}

#[test]
fn only_the_refusal_of_too_many_partitions_gets_their_limit() {
    let refusal = |message| {
        let responses = vec![create_topics_response(ErrorCode::PolicyViolation, Some(message))];
        expect_failure(run_script("topic create orders --partitions 10001", responses).0)
    };
    assert_eq!(
        refusal("Excessively large number of partitions per request."),
        "orders: POLICY_VIOLATION: Excessively large number of partitions per request. One \
         command creates at most 10,000 partitions, and `topic alter` with --partitions adds more."
    );
    assert_eq!(refusal("Ask your team."), "orders: POLICY_VIOLATION: Ask your team.");
}

#[test]
fn the_partitions_of_many_topics_take_as_many_requests_as_those_of_one() {
    let names =
        Vec::from_iter((0..50).map(|number| TopicName(str_bytes(&format!("t{number:02}")))));
    let partition = MetadataResponsePartition::default().with_leader_id(BrokerId(1));
    let topics = names.iter().rev().map(|name| {
        MetadataResponseTopic::default()
            .with_name(Some(name.clone()))
            .with_partitions(vec![partition.clone()])
    });
    let offsets_from = |first: i64| {
        let topics = names.iter().zip(first..).map(|(name, offset)| {
            let part = ListOffsetsPartitionResponse::default().with_offset(offset);
            ListOffsetsTopicResponse::default().with_name(name.clone()).with_partitions(vec![part])
        });
        Response::ListOffsets(ListOffsetsResponse::default().with_topics(topics.collect()))
    };
    let metadata = Response::Metadata(MetadataResponse::default().with_topics(topics.collect()));
    let responses = [metadata, offsets_from(0), offsets_from(100)].into();
    let mut script = ScriptedTransport { responses, requests: Vec::new(), waits: 0 };

    let described = crate::queries::partitions(None, &mut script).expect("described");
    assert_eq!((described.len(), script.requests.len()), (50, 3));
    let partition = &described[7].partitions[0];
    assert_eq!(
        (described[7].topic.name.as_str(), partition.log_start_offset, partition.high_watermark),
        ("t07", Some(7), Some(107))
    );
}

#[test]
fn retriable_errors_are_retried_until_the_timeout() {
    let not_controller = || create_topics_response(ErrorCode::NotController, None);
    let responses = vec![
        not_controller(),
        not_controller(),
        create_topics_response(ErrorCode::None, None),
        orders_metadata(2),
    ];
    let (reply, script) = run_script("topic create orders", responses);
    assert!(reply.is_success() && script.waits == 2);
    let (reply, _) = run_script("topic create orders", (0..9).map(|_| not_controller()).collect());
    assert_eq!(expect_failure(reply), "orders: NOT_CONTROLLER");
}

#[test]
fn a_manual_assignment_is_sent_in_its_order() {
    let responses = vec![create_topics_response(ErrorCode::None, None), orders_metadata(2)];
    let (_, script) = run_script("topic create orders --assignment 3:1,2:3", responses);
    let Request::CreateTopics(request) = &script.requests[0].1 else {
        panic!("something else was asked")
    };
    let manual: Vec<Vec<i32>> = request.topics[0]
        .assignments
        .iter()
        .map(|assignment| assignment.broker_ids.iter().map(|id| id.0).collect())
        .collect();
    assert_eq!(manual, [[3, 1], [2, 3]]);
    assert_eq!(request.topics[0].num_partitions, -1);
}

#[test]
fn settings_of_a_broker_are_requested_from_that_broker() {
    let config = |name: &str, source| {
        DescribeConfigsResourceResult::default()
            .with_name(str_bytes(name))
            .with_value(Some(str_bytes("1")))
            .with_config_source(source)
    };
    let result = DescribeConfigsResult::default().with_configs(vec![
        config("b", 4),
        config("a", 2),
        config("c", 5),
    ]);
    let response = || {
        Response::DescribeConfigs(
            DescribeConfigsResponse::default().with_results(vec![result.clone()]),
        )
    };
    let (reply, script) = run_script("config describe broker 2", vec![response()]);
    assert_eq!(expect_done(reply).0, "a = 1 (broker)\nb = 1 (start-up)");
    assert_eq!(
        script.requests[0].0,
        DestinationBroker::Broker(kafkarium_protocol::ids::BrokerId(2))
    );
    assert_eq!(
        expect_done(run_script("config describe broker 2 --all", vec![response()]).0)
            .0
            .lines()
            .count(),
        3
    );
}

#[test]
fn a_change_of_settings_counts_only_those_that_had_another_value() {
    let config = |name: &str, source| {
        let config = DescribeConfigsResourceResult::default().with_name(str_bytes(name));
        config.with_value(Some(str_bytes("1"))).with_config_source(source)
    };
    let alter = |line: &str, error: ErrorCode| {
        let configs = vec![config("retention.ms", 1), config("segment.ms", 5)];
        let result =
            DescribeConfigsResult::default().with_error_code(error.code()).with_configs(configs);
        let before = Response::DescribeConfigs(
            DescribeConfigsResponse::default().with_results(vec![result]),
        );
        run_script(
            line,
            vec![
                before,
                Response::IncrementalAlterConfigs(IncrementalAlterConfigsResponse::default()),
            ],
        )
        .0
    };
    for (line, expected) in [
        ("config alter topic t --set retention.ms=2,segment.ms=1", "topic t: 2 settings changed."),
        (
            "config alter topic t --set retention.ms=1",
            "topic t: no change (retention.ms had this value).",
        ),
        (
            "config alter topic t --delete retention.ms,segment.ms",
            "topic t: 1 setting changed (segment.ms was not set).",
        ),
        ("topic alter t --set retention.ms=1", "t: no change (retention.ms had this value)."),
    ] {
        assert_eq!(expect_done(alter(line, ErrorCode::None)).0, expected);
    }

    let misspelt =
        expect_failure(alter("config alter topic t --delete retention.mss", ErrorCode::None));
    assert_eq!(misspelt, "topic t has no setting retention.mss: did you mean retention.ms?");
    let (text, data) = expect_done(alter(
        "config alter topic t --set retention.ms=1",
        ErrorCode::TopicAuthorizationFailed,
    ));
    assert!(text.contains("unknown") && data["changed"].is_null(), "{text}");
}

#[test]
fn an_election_that_was_not_needed_is_no_error() {
    let part = |id, error: ErrorCode| {
        PartitionResult::default().with_partition_id(id).with_error_code(error.code())
    };
    let results = ReplicaElectionResult::default()
        .with_topic(TopicName(str_bytes("orders")))
        .with_partition_result(vec![
            part(0, ErrorCode::ElectionNotNeeded),
            part(1, ErrorCode::None),
        ]);
    let response = ElectLeadersResponse::default().with_replica_election_results(vec![results]);
    let (reply, script) = run_script("elect preferred", vec![Response::ElectLeaders(response)]);
    assert_eq!(
        expect_done(reply),
        ("orders-1: new leader.".to_owned(), json!({"elected": ["orders-1"], "unchanged": 1}))
    );
    let Request::ElectLeaders(request) = &script.requests[0].1 else {
        panic!("something else was asked")
    };
    assert_eq!(request.topic_partitions, None, "all partitions");
}

#[test]
fn records_are_deleted_at_the_leader() {
    let part =
        DeleteRecordsPartitionResult::default().with_partition_index(1).with_low_watermark(40);
    let topic = DeleteRecordsTopicResult::default().with_partitions(vec![part]);
    let response =
        Response::DeleteRecords(DeleteRecordsResponse::default().with_topics(vec![topic]));
    let (reply, script) = run_script(
        "topic delete-records orders --partition 1 --before 40",
        vec![orders_metadata(2), response],
    );
    assert_eq!(expect_done(reply).0, "orders-1 begins at offset 40 now.");
    assert_eq!(
        script.requests[1].0,
        DestinationBroker::Broker(kafkarium_protocol::ids::BrokerId(2))
    );
}

fn delete_records_response(results: &[(i32, ErrorCode)]) -> Response {
    let partitions = results.iter().map(|(index, error)| {
        DeleteRecordsPartitionResult::default()
            .with_partition_index(*index)
            .with_error_code(error.code())
    });
    let topic = DeleteRecordsTopicResult::default().with_partitions(partitions.collect());
    Response::DeleteRecords(DeleteRecordsResponse::default().with_topics(vec![topic]))
}

#[test]
fn a_topic_that_is_partly_emptied_names_the_emptied_partitions() {
    let failure = |before: &[Response], responses: Vec<Response>| {
        expect_failure(run_script("topic empty orders", [before, &responses].concat()).0)
    };
    let two_leaders = [orders_metadata(2), offsets(&[(0, 7)]), offsets(&[(1, 9)])];
    let one_leader = [orders_metadata(1), offsets(&[(0, 7), (1, 9)])];
    let first = delete_records_response(&[(0, ErrorCode::None)]);
    let after_first = "the deletion has stopped after emptying orders-0: nobody answers";

    assert_eq!(failure(&two_leaders, vec![]), format!("nobody answers; {UNKNOWN_OUTCOME}"));
    assert_eq!(
        failure(&two_leaders, vec![first.clone()]),
        format!("{after_first}; {UNKNOWN_OUTCOME}")
    );

    // The second attempt fails at its first request.
    let moved = delete_records_response(&[(1, ErrorCode::NotLeaderOrFollower)]);
    assert_eq!(failure(&two_leaders, vec![first.clone(), moved]), after_first);

    let mixed = delete_records_response(&[(0, ErrorCode::KafkaStorageError), (1, ErrorCode::None)]);
    assert_eq!(
        failure(&one_leader, vec![mixed]),
        "the deletion has stopped after emptying orders-1: orders-0: KAFKA_STORAGE_ERROR"
    );

    // The leader has waited in vain for a follower. The retry has the offset of the first attempt.
    let timed_out =
        delete_records_response(&[(0, ErrorCode::RequestTimedOut), (1, ErrorCode::None)]);
    let responses = [&one_leader[..], &[timed_out, orders_metadata(1), first]].concat();
    let (reply, script) = run_script("topic empty orders", responses);
    expect_done(reply);
    let Some((_, Request::DeleteRecords(retry))) = script.requests.last() else { panic!("none") };
    let partitions = retry.topics[0].partitions.iter();
    assert_eq!(Vec::from_iter(partitions.map(|one| (one.partition_index, one.offset))), [(0, 7)]);
}

#[test]
fn no_records_are_deleted_while_the_name_may_be_that_of_a_topic() {
    for (error, deletes) in [
        (ErrorCode::UnknownTopicOrPartition, true),
        (ErrorCode::TopicAuthorizationFailed, true),
        (ErrorCode::InvalidTopicException, true),
        (ErrorCode::UnknownServerError, false),
    ] {
        let topic = MetadataResponseTopic::default().with_error_code(error.code());
        let responses = vec![
            Response::Metadata(MetadataResponse::default().with_topics(vec![topic])),
            orders_metadata(2),
            offsets(&[(1, 7)]),
            delete_records_response(&[(1, ErrorCode::None)]),
        ];

        let (reply, script) = run_script("topic delete-records orders-1", responses);
        assert_eq!(reply.is_success(), deletes, "{error}");
        assert_eq!(script.responses.is_empty(), deletes, "{error}");
    }
}

#[test]
fn the_quorum_is_printed_as_a_table() {
    let state =
        |id, end| ReplicaState::default().with_replica_id(BrokerId(id)).with_log_end_offset(end);
    let part = PartitionData::default()
        .with_leader_id(BrokerId(2))
        .with_leader_epoch(4)
        .with_high_watermark(90)
        .with_current_voters(vec![state(1, 88), state(2, 91)])
        .with_observers(vec![state(4, 91)]);
    let response = DescribeQuorumResponse::default()
        .with_topics(vec![TopicData::default().with_partitions(vec![part])]);
    let (text, data) =
        expect_done(run_script("quorum describe", vec![Response::DescribeQuorum(response)]).0);
    let expected = "leader 2 · epoch 4 · high watermark 90\n\
                    BROKER  ROLE      LOG END  BEHIND\n\
                    1       voter     88       3\n\
                    2       leader    91       0\n\
                    4       observer  91       0";
    assert_eq!(text, expected);
    assert_eq!((data["leader"].clone(), data["voters"][0]["behind"].clone()), (json!(2), json!(3)));
}

#[test]
fn other_commands_are_not_for_any_cluster() {
    let mut script =
        ScriptedTransport { responses: VecDeque::new(), requests: Vec::new(), waits: 0 };
    for line in ["kill 2", "pause", "produce orders", "heal"] {
        assert_eq!(run(&parse_line(line).expect("a command"), &mut script), None, "{line}");
    }
}

#[test]
fn members_without_partitions_are_listed_too() {
    let coordinator = find_coordinator_response::Coordinator::default().with_node_id(BrokerId(2));
    let member = describe_groups_response::DescribedGroupMember::default()
        .with_member_id(str_bytes("w-1"))
        .with_client_id(str_bytes("worker"));
    let group = |kind: &str| {
        describe_groups_response::DescribedGroup::default()
            .with_group_state(str_bytes("Stable"))
            .with_protocol_type(str_bytes(kind))
            .with_members(vec![member.clone()])
    };
    let responses = |kind: &str| {
        vec![
            Response::FindCoordinator(
                FindCoordinatorResponse::default().with_coordinators(vec![coordinator.clone()]),
            ),
            Response::DescribeGroups(
                DescribeGroupsResponse::default().with_groups(vec![group(kind)]),
            ),
            Response::OffsetFetch(
                OffsetFetchResponse::default().with_groups(vec![Default::default()]),
            ),
        ]
    };
    let (text, _) = expect_done(run_script("group describe sinks", responses("connect")).0);
    assert!(text.ends_with("1 member\nnothing committed\nmembers: worker"), "{text}");
    let (text, _) = expect_done(run_script("group describe app", responses("consumer")).0);
    assert!(text.ends_with("1 member\nnothing committed\nwithout a partition: worker"), "{text}");
}

#[test]
fn a_polled_command_has_the_same_requests_and_output() {
    let part =
        DeleteRecordsPartitionResult::default().with_partition_index(1).with_low_watermark(40);
    let topic = DeleteRecordsTopicResult::default().with_partitions(vec![part]);
    let deleted =
        Response::DeleteRecords(DeleteRecordsResponse::default().with_topics(vec![topic]));
    let respond = |response| ClientRequestResult::Response(Box::new(response));
    let leader = |id| DestinationBroker::Broker(kafkarium_protocol::ids::BrokerId(id));
    let mut runner = NonBlockingAdminClient::new(
        parse_line("topic delete-records orders --partition 1 --before 40").expect("a command"),
        7,
        5_000,
    );
    let mut now_ms = 0;
    let mut ends = vec![
        (DestinationBroker::Any, respond(orders_metadata(-1))),
        (DestinationBroker::Any, respond(orders_metadata(2))),
        (
            leader(2),
            ClientRequestResult::Failed(ClientRequestError::connection_failed("connection reset")),
        ),
        // Another may lead now: all requests are repeated.
        (DestinationBroker::Any, respond(orders_metadata(3))),
        (leader(3), respond(deleted)),
    ]
    .into_iter();
    while runner.reply.is_none() {
        let output = runner.poll(now_ms);
        now_ms = output.wake_at_ms.unwrap_or(now_ms);
        for call in output.requests {
            let (to, reply) = ends.next().expect("no further question");
            assert_eq!(call.to, to);
            runner.on_result(now_ms, call.id, reply);
        }
    }
    assert_eq!(
        expect_done(runner.reply.clone().expect("it is done").reply).0,
        "orders-1 begins at offset 40 now."
    );
    assert_eq!((ends.next(), runner.next_request_id()), (None, 13));
}

#[test]
fn a_polled_command_ends_at_its_deadline() {
    let mut runner = NonBlockingAdminClient::new(
        parse_line("topic delete-records orders --partition 1").expect("a command"),
        0,
        5_000,
    );
    let mut now_ms = 0;
    while runner.reply.is_none() {
        let output = runner.poll(now_ms);
        now_ms = output.wake_at_ms.unwrap_or(now_ms);
        output.requests.into_iter().for_each(|call| {
            runner.on_result(
                now_ms,
                call.id,
                ClientRequestResult::Response(Box::new(orders_metadata(-1))),
            )
        });
    }
    assert_eq!(
        expect_failure(runner.reply.expect("it has ended").reply),
        "orders-1: LEADER_NOT_AVAILABLE"
    );
    assert!((5_000..5_200).contains(&now_ms));
}

#[test]
fn a_member_repeats_its_commit_with_the_generation_after_a_rebalance() {
    let commit = |errors: &[ErrorCode]| {
        let responses = errors.iter().flat_map(|error| {
            let coordinator =
                find_coordinator_response::Coordinator::default().with_node_id(BrokerId(1));
            let partition = OffsetCommitResponsePartition::default().with_error_code(error.code());
            let topic = OffsetCommitResponseTopic::default().with_partitions(vec![partition]);
            [
                Response::FindCoordinator(
                    FindCoordinatorResponse::default().with_coordinators(vec![coordinator]),
                ),
                Response::OffsetCommit(OffsetCommitResponse::default().with_topics(vec![topic])),
            ]
        });
        let mut script =
            ScriptedTransport { responses: responses.collect(), requests: Vec::new(), waits: 0 };
        let generation = Cell::new(0);
        let membership = || {
            generation.set(generation.get() + 1);
            MemberIdAndGeneration { member_id: "a".to_owned(), generation: generation.get() }
        };
        let offsets = [(TopicPartition::new("orders", 0), (0, String::new()))].into();
        let result = groups::offsets::commit_as_member("copy", &offsets, membership, &mut script);
        let generations = script.requests.iter().filter_map(|(_, request)| match request {
            Request::OffsetCommit(request) => Some(request.generation_id_or_member_epoch),
            _ => None,
        });
        (result.is_ok(), generations.collect::<Vec<_>>())
    };
    let rebalance = [ErrorCode::RebalanceInProgress, ErrorCode::IllegalGeneration, ErrorCode::None];
    assert_eq!(commit(&rebalance), (true, vec![1, 2, 3]));
    assert_eq!(
        commit(&[ErrorCode::UnknownMemberId, ErrorCode::None]),
        (false, vec![1]),
        "a removed member stops"
    );
}

/// Requests the lock on `orders`, and releases it. Each generation assigns the topic to this member
/// or not. Returns the generation that held the lock, the final status, and the requests.
fn request_topic_lock(assignments: &[bool]) -> (Option<i32>, TopicLockStatus, Vec<Request>) {
    let coordinator = find_coordinator_response::Coordinator::default().with_node_id(BrokerId(1));
    let found = FindCoordinatorResponse::default().with_coordinators(vec![coordinator]);
    let mut responses = VecDeque::from([Response::FindCoordinator(found)]);
    for (generation, is_assigned) in (1..).zip(assignments) {
        let joined = JoinGroupResponse::default()
            .with_member_id(str_bytes("member"))
            .with_generation_id(generation);
        let partitions = if *is_assigned { vec![("orders".to_owned(), 0)] } else { Vec::new() };
        let synced = SyncGroupResponse::default().with_assignment(encode_assignment(&partitions));
        responses.extend([
            Response::JoinGroup(joined),
            Response::SyncGroup(synced),
            Response::LeaveGroup(LeaveGroupResponse::default()),
        ]);
    }
    let mut script = ScriptedTransport { responses, requests: Vec::new(), waits: 0 };

    let held_in = Cell::new(None);
    let on_held = |membership: MemberIdAndGeneration| held_in.set(Some(membership.generation));
    let status = TopicLockGroupMember::new("copy", &[TopicPartition::new("orders", 0)])
        .run_membership(&mut script, on_held, |_| true)
        .expect("the coordinator responds");
    (held_in.get(), status, script.requests.into_iter().map(|(_, request)| request).collect())
}

#[test]
fn a_topic_lock_is_taken_from_a_holder_that_died_during_a_rebalance() {
    let (held_in, _, requests) = request_topic_lock(&[false, true]);
    assert_eq!(held_in, Some(2));

    // Only a new member is sure to start a rebalance.
    let Request::JoinGroup(second_join) = &requests[4] else { panic!("{requests:?}") };
    assert_eq!(second_join.member_id.as_str(), "");
}

#[test]
fn a_topic_lock_is_refused_if_its_holder_joins_two_generations() {
    let (held_in, status, requests) = request_topic_lock(&[false, false]);
    assert_eq!((held_in, status), (None, TopicLockStatus::HeldByOthers));
    assert_matches!(requests.last(), Some(Request::LeaveGroup(_)), "{requests:?}");
}
