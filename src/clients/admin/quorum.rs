//! `quorum describe`.
//!
//! Not here: changes of the voters (`broker add`, `broker remove`, `wipe`).

use super::{AdminError, Transport, check_error, send_request};
use kafka_protocol::messages::DescribeQuorumRequest;
use kafka_protocol::messages::describe_quorum_request::{PartitionData, TopicData};
use kafka_protocol::messages::describe_quorum_response::{self, ReplicaState};
use kafkarium_base::format::format_table;
use kafkarium_client::DestinationBroker;
use kafkarium_client::metadata::to_topic_name;
use kafkarium_command::Reply;
use serde_json::{Value, json};

/// The metadata log's topic.
const METADATA_TOPIC: &str = "__cluster_metadata";

/// The result of `quorum describe`: the state of the metadata log.
pub(super) struct QuorumDescription(describe_quorum_response::PartitionData);

pub(super) fn describe(transport: &mut dyn Transport) -> Result<QuorumDescription, AdminError> {
    let topic = TopicData::default()
        .with_topic_name(to_topic_name(METADATA_TOPIC))
        .with_partitions(vec![PartitionData::default().with_partition_index(0)]);
    let request = DescribeQuorumRequest::default().with_topics(vec![topic]);
    let response = send_request!(transport, DestinationBroker::Any, DescribeQuorum, request)?;
    check_error("quorum", response.error_code, response.error_message.as_ref())?;

    let part = response.topics.iter().flat_map(|topic| &topic.partitions).next();
    let part = part.ok_or_else(|| AdminError::new("the broker has not described the quorum"))?;
    check_error("quorum", part.error_code, part.error_message.as_ref())?;

    Ok(QuorumDescription(part.clone()))
}

impl From<QuorumDescription> for Reply {
    /// The leader, and a table of the voters and observers with their distance from its log end.
    fn from(QuorumDescription(part): QuorumDescription) -> Reply {
        let leader = part.leader_id;
        let leader_end = part
            .current_voters
            .iter()
            .find(|voter| voter.replica_id == leader)
            .map(|voter| voter.log_end_offset);
        let behind =
            |replica: &ReplicaState| leader_end.map(|end| (end - replica.log_end_offset).max(0));
        let voters = part.current_voters.iter().map(|replica| {
            let role = if replica.replica_id == leader { "leader" } else { "voter" };
            replica_row(replica, role, behind(replica))
        });
        let observers = part.observers.iter().map(|replica| {
            let role = if replica.replica_id == leader { "leader" } else { "observer" };
            replica_row(replica, role, behind(replica))
        });

        let rows: Vec<_> = voters.chain(observers).collect();
        let text = format!(
            "leader {} · epoch {} · high watermark {}\n{}",
            leader.0,
            part.leader_epoch,
            part.high_watermark,
            format_table(&["BROKER", "ROLE", "LOG END", "BEHIND"], &rows)
        );

        let list = |replicas: &[ReplicaState]| {
            Value::Array(
                replicas.iter().map(|replica| replica_json(replica, behind(replica))).collect(),
            )
        };

        let data = json!({
            "leader": leader.0,
            "leader_epoch": part.leader_epoch,
            "high_watermark": part.high_watermark,
            "voters": list(&part.current_voters),
            "observers": list(&part.observers),
        });
        Reply::success_with_data(text, data)
    }
}

fn replica_json(replica: &ReplicaState, behind: Option<i64>) -> Value {
    json!({
        "broker": replica.replica_id.0,
        "directory": replica.replica_directory_id.to_string(),
        "log_end_offset": replica.log_end_offset,
        "behind": behind,
        "last_fetch_timestamp": replica.last_fetch_timestamp,
        "last_caught_up_timestamp": replica.last_caught_up_timestamp,
    })
}

fn replica_row(replica: &ReplicaState, role: &str, behind: Option<i64>) -> Vec<String> {
    let behind = behind.map_or_else(|| "–".to_owned(), |behind| behind.to_string());
    vec![
        replica.replica_id.0.to_string(),
        role.to_owned(),
        replica.log_end_offset.to_string(),
        behind,
    ]
}
