//! DescribeQuorum (key 55), answered by the active controller: the epoch, the high watermark, and
//! the log end offset of each voter and observer (KIP-595, KIP-836, KIP-853).

use crate::api::QuorumAdminRequestHandler;
use crate::controller::image::MetadataImage;
use crate::io::Ctx;
use crate::quorum::Quorum;
use kafka_protocol::messages::describe_quorum_request::TopicData as RequestedTopic;
use kafka_protocol::messages::describe_quorum_response::{
    Listener, Node, PartitionData, ReplicaState, TopicData,
};
use kafka_protocol::messages::{
    BrokerId as WireBrokerId, DescribeQuorumRequest, DescribeQuorumResponse, TopicName,
};
use kafka_protocol::protocol::StrBytes;
use kafkarium_base::time::{Instant, WallTime};
use kafkarium_protocol::codec::Response;
use kafkarium_protocol::error::ErrorCode;
use kafkarium_protocol::ids::BrokerId;

/// The metadata log's name.
const TOPIC: &str = "__cluster_metadata";
/// The first version with the directories of replicas and the listeners of nodes (KIP-853).
const DIRECTORIES_FROM: i16 = 2;

/// Responds with the leader's state of the quorum.
impl QuorumAdminRequestHandler for DescribeQuorumRequest {
    /// Describes the replicas of the metadata log. Any other partition gets an error.
    fn handle(
        quorum: &Quorum,
        image: &MetadataImage,
        cx: &Ctx,
        version: i16,
        request: &Self,
    ) -> Response {
        let is_metadata_log = |topic: &RequestedTopic, number: i32| {
            topic.topic_name.0.as_str() == TOPIC && number == 0
        };
        let is_described = |topic: &RequestedTopic| {
            topic.partitions.iter().any(|one| is_metadata_log(topic, one.partition_index))
        };
        let includes_nodes = version >= DIRECTORIES_FROM && request.topics.iter().any(is_described);

        let topics = request.topics.iter().map(|topic| {
            let partitions = topic.partitions.iter().map(|partition| {
                if is_metadata_log(topic, partition.partition_index) {
                    describe_metadata_partition(quorum, image, cx.now, cx.wall, version)
                } else {
                    PartitionData::default()
                        .with_partition_index(partition.partition_index)
                        .with_error_code(ErrorCode::UnknownTopicOrPartition.code())
                        .with_error_message(Some(StrBytes::from_static_str(
                            "The metadata log is the only partition here.",
                        )))
                }
            });
            TopicData::default()
                .with_topic_name(TopicName(topic.topic_name.0.clone()))
                .with_partitions(partitions.collect())
        });
        let nodes = if includes_nodes {
            image.voters.keys().map(|voter| describe_node(image, *voter)).collect()
        } else {
            Vec::new()
        };

        let response =
            DescribeQuorumResponse::default().with_topics(topics.collect()).with_nodes(nodes);
        Response::DescribeQuorum(response)
    }
}

fn describe_node(image: &MetadataImage, voter: BrokerId) -> Node {
    // A dedicated controller has no port.
    let listener = image.brokers.get(&voter).map(|broker| {
        Listener::default()
            .with_name(StrBytes::from_static_str("CONTROLLER"))
            .with_host(StrBytes::from_string(broker.host.clone()))
            .with_port(broker.port)
    });
    Node::default()
        .with_node_id(WireBrokerId(voter.0))
        .with_listeners(listener.into_iter().collect())
}

/// The leader of the metadata log, and the progress of each voter and observer.
fn describe_metadata_partition(
    quorum: &Quorum,
    image: &MetadataImage,
    now: Instant,
    wall: WallTime,
    version: i16,
) -> PartitionData {
    let snapshot = quorum.status();
    let replicas = quorum
        .describe(now)
        .map(|described| [described.voters, described.observers].concat())
        .unwrap_or_default();
    let to_wall_ms = |at| wall_time_ms(at, now, wall);

    let state = |id: BrokerId| {
        let follower = snapshot.followers.iter().find(|(follower, _, _)| *follower == id);
        let is_self = snapshot.leader == Some(id);
        let log_end =
            if is_self { snapshot.log_end } else { follower.map_or(-1, |(_, end, _)| *end) };
        let fetched_ms = if is_self { wall.0 } else { to_wall_ms(follower.map(|(_, _, at)| *at)) };
        let caught_up = to_wall_ms(
            replicas
                .iter()
                .find(|replica| replica.broker == id)
                .and_then(|replica| replica.last_caught_up),
        );

        let directory =
            image.brokers.get(&id).map(|broker| &broker.directory).or(image.voters.get(&id));
        let directory = match directory {
            Some(directory) if version >= DIRECTORIES_FROM => directory.0,
            _ => uuid::Uuid::nil(),
        };

        ReplicaState::default()
            .with_replica_id(WireBrokerId(id.0))
            .with_replica_directory_id(directory)
            .with_log_end_offset(log_end)
            .with_last_fetch_timestamp(fetched_ms)
            .with_last_caught_up_timestamp(caught_up)
    };

    let observers =
        snapshot.followers.iter().map(|(id, _, _)| *id).filter(|id| !snapshot.voters.contains(id));
    PartitionData::default()
        .with_partition_index(0)
        .with_leader_id(WireBrokerId(snapshot.leader.map_or(-1, |leader| leader.0)))
        .with_leader_epoch(snapshot.epoch)
        .with_high_watermark(snapshot.high_watermark)
        .with_current_voters(snapshot.voters.iter().map(|id| state(*id)).collect())
        .with_observers(observers.map(state).collect())
}

/// The wall time of an earlier instant, or -1 for none.
fn wall_time_ms(at: Option<Instant>, now: Instant, wall: WallTime) -> i64 {
    let Some(at) = at else { return -1 };
    let age_ms = now.duration_since(at).as_millis();
    wall.0 - i64::try_from(age_ms).expect("less than 292 million years")
}

#[cfg(test)]
mod tests {
    use crate::test_cluster::TOPIC;
    use crate::txn::tests::world::World;
    use kafka_protocol::messages::describe_quorum_request::{PartitionData, TopicData};
    use kafka_protocol::messages::{DescribeQuorumRequest, TopicName};
    use kafkarium_protocol::codec::{Request, Response};
    use kafkarium_protocol::messages::to_str_bytes;

    #[test]
    fn a_dead_voter_keeps_the_time_when_it_was_last_caught_up() {
        let mut world = World::new(3);
        let controller = (1..=3)
            .find(|id| world.process(*id).controller_id().is_some_and(|known| known.0 == *id));
        let controller = controller.expect("a controller");
        let dead = controller % 3 + 1;
        world.kill(dead);
        world.advance(3_000);
        assert_ne!(world.leader(TOPIC, 0), dead, "the metadata log has grown since");

        let topic = TopicData::default()
            .with_topic_name(TopicName(to_str_bytes("__cluster_metadata")))
            .with_partitions(vec![PartitionData::default()]);
        let request =
            Request::DescribeQuorum(DescribeQuorumRequest::default().with_topics(vec![topic]));
        let Response::DescribeQuorum(response) = world.request(controller, 1, request) else {
            panic!("another API")
        };
        let quorum = &response.topics[0].partitions[0];
        let voter = |id: i32| {
            quorum.current_voters.iter().find(|voter| voter.replica_id.0 == id).expect("a voter")
        };
        assert!(voter(dead).log_end_offset < quorum.high_watermark);
        let behind_ms =
            voter(controller).last_caught_up_timestamp - voter(dead).last_caught_up_timestamp;
        assert!((3_000..4_000).contains(&behind_ms), "{behind_ms}");
    }
}
