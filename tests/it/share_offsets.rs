//! Commands about a share group, against a coordinator that answers as Kafka's does.

use kafka_protocol::messages::describe_share_group_offsets_response::{
    DescribeShareGroupOffsetsResponseGroup, DescribeShareGroupOffsetsResponsePartition,
    DescribeShareGroupOffsetsResponseTopic,
};
use kafka_protocol::messages::list_offsets_response::{
    ListOffsetsPartitionResponse, ListOffsetsTopicResponse,
};
use kafka_protocol::messages::metadata_response::{
    MetadataResponseBroker, MetadataResponsePartition, MetadataResponseTopic,
};
use kafka_protocol::messages::*;
use kafka_protocol::protocol::StrBytes;
use kafkarium_admin::{Transport, run};
use kafkarium_client::metadata::to_topic_name;
use kafkarium_client::{ClientRequestError, DestinationBroker};
use kafkarium_command::{Reply, parse_line};
use kafkarium_protocol::codec::{Request, Response};
use kafkarium_protocol::error::ErrorCode;
use kafkarium_protocol::requests::EARLIEST_TIMESTAMP;
use serde_json::{Value, json};
use std::time::Duration;

/// A partition of `jobs`, and the progress of the group `queue` in it.
#[derive(Clone, Copy)]
struct Partition {
    end: i64,
    start_offset: i64,
    lag: i64,
    error: ErrorCode,
}

const FINISHED: Partition =
    Partition { end: 300, start_offset: 300, lag: 0, error: ErrorCode::None };
const FINISHED_WITH_OLD_START: Partition = Partition { start_offset: 10, ..FINISHED };
const BEHIND: Partition = Partition { start_offset: 100, lag: 200, ..FINISHED };
const NOT_STARTED: Partition = Partition { start_offset: -1, lag: -1, ..FINISHED };
const EMPTY: Partition = Partition { end: 0, ..NOT_STARTED };
const FAILED: Partition = Partition { error: ErrorCode::CoordinatorNotAvailable, ..NOT_STARTED };

/// One broker with the topic `jobs`, and the share group `queue` without members.
struct ShareCluster<'a>(&'a [Partition]);

impl ShareCluster<'_> {
    fn metadata(&self) -> MetadataResponse {
        let partition = |number| {
            MetadataResponsePartition::default()
                .with_partition_index(number)
                .with_leader_id(BrokerId(1))
                .with_replica_nodes(vec![BrokerId(1)])
                .with_isr_nodes(vec![BrokerId(1)])
        };
        let topic = MetadataResponseTopic::default()
            .with_name(Some(to_topic_name("jobs")))
            .with_partitions((0..).take(self.0.len()).map(partition).collect());
        let broker = MetadataResponseBroker::default().with_node_id(BrokerId(1));
        MetadataResponse::default().with_brokers(vec![broker]).with_topics(vec![topic])
    }

    fn log_offsets(&self, request: &ListOffsetsRequest) -> ListOffsetsResponse {
        let partitions = request.topics[0].partitions.iter().map(|requested| {
            let end = self.0[requested.partition_index.unsigned_abs() as usize].end;
            ListOffsetsPartitionResponse::default()
                .with_partition_index(requested.partition_index)
                .with_offset(if requested.timestamp == EARLIEST_TIMESTAMP { 0 } else { end })
        });
        let topic = ListOffsetsTopicResponse::default()
            .with_name(to_topic_name("jobs"))
            .with_partitions(partitions.collect());
        ListOffsetsResponse::default().with_topics(vec![topic])
    }

    fn share_offsets(&self) -> DescribeShareGroupOffsetsResponse {
        let partitions = (0..).zip(self.0).map(|(number, partition)| {
            let mut reported = DescribeShareGroupOffsetsResponsePartition::default()
                .with_partition_index(number)
                .with_start_offset(partition.start_offset)
                .with_error_code(partition.error.code());
            reported.lag = partition.lag;
            reported
        });
        let topic = DescribeShareGroupOffsetsResponseTopic::default()
            .with_topic_name(to_topic_name("jobs"))
            .with_partitions(partitions.collect());
        let group = DescribeShareGroupOffsetsResponseGroup::default().with_topics(vec![topic]);
        DescribeShareGroupOffsetsResponse::default().with_groups(vec![group])
    }
}

impl Transport for ShareCluster<'_> {
    fn send(
        &mut self,
        _: DestinationBroker,
        request: Request,
    ) -> Result<Response, ClientRequestError> {
        Ok(match request {
            Request::Metadata(_) => Response::Metadata(self.metadata()),
            Request::ListOffsets(request) => Response::ListOffsets(self.log_offsets(&request)),
            Request::DescribeShareGroupOffsets(_) => {
                Response::DescribeShareGroupOffsets(self.share_offsets())
            }
            Request::FindCoordinator(_) => {
                let found = find_coordinator_response::Coordinator::default();
                let found = vec![found.with_node_id(BrokerId(1))];
                Response::FindCoordinator(
                    FindCoordinatorResponse::default().with_coordinators(found),
                )
            }
            Request::ListGroups(_) => {
                let group = list_groups_response::ListedGroup::default()
                    .with_group_id(GroupId(StrBytes::from_static_str("queue")))
                    .with_group_type(StrBytes::from_static_str("share"));
                Response::ListGroups(ListGroupsResponse::default().with_groups(vec![group]))
            }
            Request::DescribeGroups(_) => {
                let group = describe_groups_response::DescribedGroup::default()
                    .with_error_code(ErrorCode::GroupIdNotFound.code());
                Response::DescribeGroups(DescribeGroupsResponse::default().with_groups(vec![group]))
            }
            Request::ConsumerGroupDescribe(_) => {
                Response::ConsumerGroupDescribe(Default::default())
            }
            Request::StreamsGroupDescribe(_) => Response::StreamsGroupDescribe(Default::default()),
            Request::ShareGroupDescribe(_) => Response::ShareGroupDescribe(
                ShareGroupDescribeResponse::default().with_groups(vec![Default::default()]),
            ),
            _ => return Err(ClientRequestError::connection_failed("it does not answer that")),
        })
    }

    fn wait_before_retry(&mut self, _: Duration) -> bool {
        false
    }
}

/// The data and the warnings of a command, or the reason of its failure.
fn execute(line: &str, partitions: &[Partition]) -> Result<(Value, String), String> {
    let command = parse_line(line).expect("a command");
    match run(&command, &mut ShareCluster(partitions)).expect("a command for any cluster") {
        Reply::Done { data, warnings, .. } => Ok((data.into_value(), warnings.join("\n"))),
        Reply::Failed { reason, .. } => Err(reason),
    }
}

#[test]
fn the_lag_of_a_share_group_is_incomplete_if_records_have_no_start_offset() {
    for (partitions, lag, is_incomplete) in [
        ([FINISHED_WITH_OLD_START, FINISHED], json!(0), false),
        ([FINISHED, EMPTY], json!(0), false),
        ([FINISHED, NOT_STARTED], Value::Null, true),
        ([FINISHED, FAILED], Value::Null, true),
        ([BEHIND, FAILED], json!(200), true),
    ] {
        let (data, _) = execute("group list --lag", &partitions).expect("a list");
        let group = &data[0];
        assert_eq!((&group["lag"], &group["lag_is_incomplete"]), (&lag, &json!(is_incomplete)));
    }
}

#[test]
fn a_share_group_is_described_with_the_partitions_whose_start_is_unknown() {
    let partitions = [FINISHED_WITH_OLD_START, NOT_STARTED, EMPTY, FAILED];
    let (data, warnings) = execute("group describe queue", &partitions).expect("a description");

    let rows = data["partitions"].as_array().expect("a list").iter();
    let rows = Vec::from_iter(rows.map(|row| json!([row["partition"], row["start"], row["lag"]])));
    assert_eq!(json!(rows), json!([[0, 10, 0], [1, null, null], [3, null, null]]));
    assert_eq!(
        warnings,
        "the start and the lag of jobs-3 are unknown: the coordinator returns \
         COORDINATOR_NOT_AVAILABLE"
    );
}

#[test]
fn a_share_group_is_shifted_only_from_a_start_offset_that_it_has_not_passed() {
    let after = |line: &str, partitions: &[Partition]| {
        execute(line, partitions).map(|(data, _)| data["partitions"][0]["after"].clone())
    };
    let without_lag = Partition { lag: -1, ..BEHIND };
    for partitions in [[BEHIND, NOT_STARTED], [without_lag, FINISHED]] {
        assert_eq!(after("group reset queue jobs --to +1", &partitions), Ok(json!(101)));
    }

    let partly_finished = Partition { lag: 150, ..BEHIND };
    for (second, reason) in [
        (FINISHED_WITH_OLD_START, "which is 10 in jobs-1, but queue has finished 290 records"),
        (partly_finished, "which is 100 in jobs-1, but queue has finished 50 records"),
        (FAILED, "the start offset of queue in jobs-1: COORDINATOR_NOT_AVAILABLE"),
    ] {
        let partitions = [BEHIND, second];
        for line in ["group reset queue jobs --to +1", "group reset queue jobs --shift-by -5"] {
            let refusal = after(line, &partitions).expect_err("it is refused");
            assert!(refusal.contains(reason), "{refusal}");
        }

        assert_eq!(
            after("group reset queue jobs --partition 0 --to +1", &partitions),
            Ok(json!(101))
        );
        assert_eq!(after("group reset queue jobs --to 7", &partitions), Ok(json!(7)));
    }
}
