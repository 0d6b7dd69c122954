//! `topic list`, `describe`, `create`, `alter`, `delete`.
//!
//! Invariants: `create` returns when every partition has a leader, `delete` when the topic is no
//! longer in the metadata.
//!
//! Not here: settings of topics (`configs`) and records (`partitions`).

use super::current_metadata::fetch_current_metadata;
use super::{
    AdminError, RETRY_BACKOFF, TIMEOUT_MS, TopicDifference, Transport, check_error, fetch_metadata,
    format_broker_ids, format_counted_noun, send_request, str_bytes, to_wire_broker_id,
    with_retries,
};
use kafka_protocol::messages::create_partitions_request::CreatePartitionsTopic;
use kafka_protocol::messages::create_topics_request::{
    CreatableReplicaAssignment, CreatableTopic, CreatableTopicConfig,
};
use kafka_protocol::messages::delete_topics_request::DeleteTopicState;
use kafka_protocol::messages::describe_topic_partitions_request::Cursor;
use kafka_protocol::messages::describe_topic_partitions_request::TopicRequest;
use kafka_protocol::messages::list_offsets_request::{ListOffsetsPartition, ListOffsetsTopic};
use kafka_protocol::messages::metadata_response::{
    MetadataResponsePartition, MetadataResponseTopic,
};
use kafka_protocol::messages::{
    BrokerId as WireBrokerId, CreatePartitionsRequest, CreateTopicsRequest, CreateTopicsResponse,
    DeleteTopicsRequest, DescribeTopicPartitionsRequest, ListOffsetsRequest, MetadataResponse,
};
use kafkarium_base::format::format_table;
use kafkarium_client::DestinationBroker;
use kafkarium_client::metadata::{ClientMetadataCache, to_topic_name};
use kafkarium_command::values::{KeyValueArg, ReplicaAssignmentArg};
use kafkarium_command::{ConfigResourceArg, PartitionArg, Reply, TopicCommand};
use kafkarium_protocol::codec::{Request, Response};
use kafkarium_protocol::error::ErrorCode;
use kafkarium_protocol::ids::BrokerId;
use serde_json::{Value, json};
use std::collections::BTreeMap;

/// The timestamps with which ListOffsets requests the first and the next offset.
pub(super) const EARLIEST: i64 = -2;
pub(super) const LATEST: i64 = -1;

pub(super) fn list(internal: bool, transport: &mut dyn Transport) -> Result<Reply, AdminError> {
    let mut topics = fetch_metadata(None, transport)?.topics;
    topics.retain(|topic| internal || !topic.is_internal);
    topics.sort_by(|a, b| (a.is_internal, &a.name).cmp(&(b.is_internal, &b.name)));

    let rows: Vec<Vec<String>> = topics
        .iter()
        .map(|topic| {
            vec![
                topic_name_of(topic),
                topic.partitions.len().to_string(),
                replication_factor(topic).to_string(),
            ]
        })
        .collect();
    let data = topics.iter().map(|topic| {
        json!({
            "name": topic_name_of(topic),
            "id": topic.topic_id.to_string(),
            "partitions": topic.partitions.len(),
            "replicas": replication_factor(topic),
            "internal": topic.is_internal,
        })
    });
    let text = if rows.is_empty() {
        "no topics".to_owned()
    } else {
        format_table(&["TOPIC", "PARTITIONS", "REPLICAS"], &rows)
    };
    Ok(Reply::success_with_data(text, Value::Array(data.collect())))
}

pub(super) fn topic_name_of(topic: &MetadataResponseTopic) -> String {
    topic.name.as_ref().map(|name| name.0.to_string()).unwrap_or_default()
}

fn replication_factor(topic: &MetadataResponseTopic) -> usize {
    topic.partitions.iter().map(|partition| partition.replica_nodes.len()).max().unwrap_or(0)
}

/// One topic of the metadata; an error if there is none.
pub(super) fn fetch_topic_metadata(
    name: &str,
    transport: &mut dyn Transport,
) -> Result<MetadataResponseTopic, AdminError> {
    only_topic(name, fetch_metadata(Some(name), transport)?)
}

/// The same from a broker that is not cut off, for commands that show or use its leaders' offsets.
pub(super) fn fetch_current_topic(
    name: &str,
    transport: &mut dyn Transport,
) -> Result<MetadataResponseTopic, AdminError> {
    only_topic(name, fetch_current_metadata(name, transport)?.response)
}

fn only_topic(name: &str, response: MetadataResponse) -> Result<MetadataResponseTopic, AdminError> {
    let topic = response
        .topics
        .into_iter()
        .next()
        .ok_or_else(|| AdminError::new(format!("{name}: no answer")))?;
    match ErrorCode::from_code(topic.error_code) {
        // The topic exists; a partition without a leader reports this itself.
        ErrorCode::None | ErrorCode::LeaderNotAvailable => Ok(topic),
        ErrorCode::UnknownTopicOrPartition => Err(AdminError::from_code_and_reason(
            ErrorCode::UnknownTopicOrPartition,
            format!("there is no topic {name}"),
        )),
        error => Err(AdminError::from_code(name, error, None)),
    }
}

/// The metadata of a topic. If there is no such topic and the name is that of a partition, it has
/// only that partition, whose number is returned too.
pub(super) fn fetch_topic_or_partition(
    name: &str,
    transport: &mut dyn Transport,
) -> Result<(MetadataResponseTopic, Option<i32>), AdminError> {
    match (fetch_current_topic(name, transport), name.parse::<PartitionArg>()) {
        (Ok(topic), _) => Ok((topic, None)),
        // Without a response, a topic of that name may exist.
        (Err(error), Ok(PartitionArg { topic, partition }))
            if error.code.is_some() && !error.is_retriable =>
        {
            Ok((
                select_partition(fetch_current_topic(&topic, transport)?, partition)?,
                Some(partition),
            ))
        }
        (Err(error), _) => Err(error),
    }
}

/// The metadata of a topic with only one of its partitions.
pub(super) fn select_partition(
    mut topic: MetadataResponseTopic,
    number: i32,
) -> Result<MetadataResponseTopic, AdminError> {
    topic.partitions.retain(|partition| partition.partition_index == number);
    if topic.partitions.is_empty() {
        return Err(AdminError::new(format!(
            "there is no partition {}-{number}",
            topic_name_of(&topic)
        )));
    }
    Ok(topic)
}

pub(super) fn describe(name: &str, transport: &mut dyn Transport) -> Result<Reply, AdminError> {
    let (mut topic, only) = fetch_topic_or_partition(name, transport)?;
    let name = topic_name_of(&topic);
    topic.partitions.sort_by_key(|partition| partition.partition_index);

    let (starts, ends) = fetch_offset_ranges(&topic, transport);
    let eligible = fetch_eligible_leaders(&topic, transport);
    let mut lines = Vec::new();
    if only.is_none() {
        let partitions = format_counted_noun(topic.partitions.len(), "partition");
        lines.push(format!(
            "{name} · {partitions} · {} · id {}",
            format_counted_noun(replication_factor(&topic), "replica"),
            topic.topic_id
        ));
    }
    let mut data = Vec::new();
    for partition in &topic.partitions {
        let number = partition.partition_index;
        let start = starts.get(&number).copied();
        let end = ends.get(&number).copied();
        let shown = |offset: Option<i64>| {
            offset.map_or_else(|| "–".to_owned(), |offset| offset.to_string())
        };
        let elr = eligible.get(&number);

        lines.push(format!(
            "{name}-{number} · leader {} · epoch {} · isr {} · replicas {} · offsets {} to {}",
            format_broker_ids(leader_as_list(partition).as_slice()),
            partition.leader_epoch,
            format_isr(&partition.isr_nodes, elr.map_or(&[], Vec::as_slice)),
            format_broker_ids(&partition.replica_nodes),
            shown(start),
            shown(end),
        ));
        let list = |brokers: &[WireBrokerId]| brokers.iter().map(|id| id.0).collect::<Vec<_>>();
        data.push(json!({
            "partition": number,
            "leader": leader_as_list(partition).first().map(|id| id.0),
            "leader_epoch": partition.leader_epoch,
            "isr": list(&partition.isr_nodes),
            "eligible_leader_replicas": elr.map(|ids| list(ids)),
            "replicas": list(&partition.replica_nodes),
            "offline_replicas": list(&partition.offline_replicas),
            "log_start_offset": start,
            "high_watermark": end,
        }));
    }
    let mut data = json!({"name": name, "id": topic.topic_id.to_string(), "internal": topic.is_internal, "partitions": data});
    if only.is_none() {
        // Without the right to read settings, the rest is still shown.
        let own = super::configs::fetch_topic_overrides(&name, transport).ok();
        let output = match own.as_deref() {
            None => "–".to_owned(),
            Some([]) => "the cluster's".to_owned(),
            Some(own) => own.iter().map(ToString::to_string).collect::<Vec<_>>().join(", "),
        };
        lines.push(format!("settings: {output}"));
        let map = |own: Vec<KeyValueArg>| {
            own.into_iter().map(|setting| (setting.key, Value::String(setting.value)))
        };
        data["settings"] = own.map_or(Value::Null, |own| Value::Object(map(own).collect()));
    }
    Ok(Reply::success_with_data(lines.join("\n"), data))
}

/// A value for each partition of these topics, without topics that do not exist.
fn map_partition_metadata<T>(
    names: &[String],
    transport: &mut dyn Transport,
    extract: impl Fn(&MetadataResponsePartition) -> Option<T>,
) -> Result<BTreeMap<PartitionArg, T>, AdminError> {
    let request = ClientMetadataCache::build_request(Some(names), false);
    let Request::Metadata(request) = request else { return Ok(BTreeMap::new()) };
    let response = send_request!(transport, DestinationBroker::Any, Metadata, request)?;
    let mut found = BTreeMap::new();
    for topic in &response.topics {
        for part in &topic.partitions {
            let partition =
                PartitionArg { topic: topic_name_of(topic), partition: part.partition_index };
            found.extend(extract(part).map(|output| (partition, output)));
        }
    }
    Ok(found)
}

/// The replicas of each partition of these topics.
pub(super) fn fetch_replicas(
    names: &[String],
    transport: &mut dyn Transport,
) -> Result<BTreeMap<PartitionArg, Vec<BrokerId>>, AdminError> {
    map_partition_metadata(names, transport, |part| {
        Some(part.replica_nodes.iter().map(|id| BrokerId(id.0)).collect())
    })
}

/// The leader of each partition of these topics.
pub(super) fn fetch_leaders(
    names: &[String],
    transport: &mut dyn Transport,
) -> Result<BTreeMap<PartitionArg, BrokerId>, AdminError> {
    map_partition_metadata(names, transport, |part| {
        leader_as_list(part).first().map(|id| BrokerId(id.0))
    })
}

fn leader_as_list(partition: &MetadataResponsePartition) -> Vec<WireBrokerId> {
    Some(partition.leader_id).filter(|id| id.0 >= 0).into_iter().collect()
}

/// The first and the next offset of every partition whose leader answers.
pub(super) fn fetch_offset_ranges(
    topic: &MetadataResponseTopic,
    transport: &mut dyn Transport,
) -> (BTreeMap<i32, i64>, BTreeMap<i32, i64>) {
    let starts = list_offsets(topic, EARLIEST, transport);
    // A leader that did not report the first offset is not asked again.
    let mut reachable = topic.clone();
    reachable.partitions.retain(|partition| starts.contains_key(&partition.partition_index));
    let ends = list_offsets(&reachable, LATEST, transport);
    (starts, ends)
}

/// The first or the next offset of every partition whose leader answers.
pub(super) fn list_offsets(
    topic: &MetadataResponseTopic,
    timestamp: i64,
    transport: &mut dyn Transport,
) -> BTreeMap<i32, i64> {
    let mut by_leader: BTreeMap<i32, Vec<ListOffsetsPartition>> = BTreeMap::new();
    for partition in topic.partitions.iter().filter(|partition| partition.leader_id.0 >= 0) {
        let wanted = ListOffsetsPartition::default()
            .with_partition_index(partition.partition_index)
            .with_timestamp(timestamp);
        by_leader.entry(partition.leader_id.0).or_default().push(wanted);
    }

    let mut found = BTreeMap::new();
    for (leader, partitions) in by_leader {
        let topic = ListOffsetsTopic::default()
            .with_name(to_topic_name(&topic_name_of(topic)))
            .with_partitions(partitions);
        let request = ListOffsetsRequest::default()
            .with_replica_id(WireBrokerId(-1))
            .with_topics(vec![topic]);
        // If a leader does not answer, its offsets are unknown: the rest is still useful.
        let result = transport.send_best_effort(
            DestinationBroker::Broker(BrokerId(leader)),
            Request::ListOffsets(request),
        );
        let Ok(Response::ListOffsets(response)) = result else { continue };
        let partitions = response.topics.into_iter().flat_map(|topic| topic.partitions);
        found.extend(
            partitions
                .filter(|part| part.error_code == 0)
                .map(|part| (part.partition_index, part.offset)),
        );
    }
    found
}

pub(super) fn find_differences(
    create: &TopicCommand,
    transport: &mut dyn Transport,
) -> Result<Vec<TopicDifference>, AdminError> {
    let TopicCommand::Create { name, partitions, replicas, assignment, config, .. } = create else {
        return Err(AdminError::new("the command creates no topic"));
    };
    let topic = fetch_topic_metadata(name, transport)?;
    let assigned = assignment.as_ref().map(|assignment| &assignment.0);
    let partitions =
        partitions.and_then(|count| usize::try_from(count).ok()).or(assigned.map(Vec::len));
    let replicas = replicas
        .and_then(|count| usize::try_from(count).ok())
        .or_else(|| assigned?.first().map(Vec::len));

    let mut differences = Vec::new();
    let found = topic.partitions.len();
    differences.extend(
        partitions
            .filter(|wanted| *wanted != found)
            .map(|wanted| TopicDifference::Partitions { found, wanted }),
    );
    let found = replication_factor(&topic);
    differences.extend(
        replicas
            .filter(|wanted| *wanted != found)
            .map(|wanted| TopicDifference::Replicas { found, wanted }),
    );

    let mut overrides = super::configs::fetch_topic_overrides(name, transport)?;
    for wanted in config {
        let found = overrides.iter().find(|own| own.key == wanted.key).map(|own| own.value.clone());
        if !found.as_ref().is_some_and(|found| super::configs::is_same_value(found, &wanted.value))
        {
            differences.push(TopicDifference::Setting { found, wanted: wanted.clone() });
        }
    }

    // A reassignment sets the throttles, and removes them at its end.
    overrides.retain(|own| {
        config.iter().all(|wanted| wanted.key != own.key)
            && !own.key.ends_with(".throttled.replicas")
    });
    differences.extend(overrides.into_iter().map(TopicDifference::FurtherSetting));
    Ok(differences)
}

pub(super) fn create(
    name: &str,
    partitions: Option<i32>,
    replicas: Option<i16>,
    assignment: Option<&ReplicaAssignmentArg>,
    config: &[KeyValueArg],
    transport: &mut dyn Transport,
) -> Result<Reply, AdminError> {
    let manual = assignment.iter().flat_map(|assignment| assignment.0.iter().zip(0_i32..)).map(
        |(brokers, index)| {
            let brokers = brokers.iter().copied().map(to_wire_broker_id).collect();
            CreatableReplicaAssignment::default()
                .with_partition_index(index)
                .with_broker_ids(brokers)
        },
    );
    let config = config.iter().map(|setting| {
        CreatableTopicConfig::default()
            .with_name(str_bytes(&setting.key))
            .with_value(Some(str_bytes(&setting.value)))
    });
    let topic = CreatableTopic::default()
        .with_name(to_topic_name(name))
        .with_num_partitions(partitions.unwrap_or(-1))
        .with_replication_factor(replicas.unwrap_or(-1))
        .with_assignments(manual.collect())
        .with_configs(config.collect());
    let request =
        CreateTopicsRequest::default().with_timeout_ms(TIMEOUT_MS).with_topics(vec![topic]);
    let response = send_request!(transport, DestinationBroker::Any, CreateTopics, request)?;
    for topic in &response.topics {
        check_error(name, topic.error_code, topic.error_message.as_ref())?;
    }
    let has_leaders = |topic: &MetadataResponseTopic| {
        topic.partitions.iter().all(|partition| partition.leader_id.0 >= 0)
    };
    let topic = loop {
        match fetch_topic_metadata(name, transport) {
            Ok(topic) if has_leaders(&topic) && !topic.partitions.is_empty() => break topic,
            // It exists: any error now only means that not every broker knows it yet.
            _ if transport.wait_before_retry(RETRY_BACKOFF) => {}
            _ => {
                return Err(AdminError::new(format!(
                    "{name} is created, but not every partition has a leader yet"
                )));
            }
        }
    };
    let partitions = topic.partitions.len();
    let replicas = replication_factor(&topic);
    let mut output = format!(
        "{name} is created: {}, {}.",
        format_counted_noun(partitions, "partition"),
        format_counted_noun(replicas, "replica")
    );

    // A partition with one replica is offline without its broker, whatever the setting is.
    let min_isr = created_min_isr(&response);
    if let Some(min_isr) = min_isr.filter(|min_isr| replicas > 1 && *min_isr >= replicas) {
        output.push_str(&format!(
            " With min.insync.replicas={min_isr}, it refuses writes with acks=all while one of \
             its brokers is down."
        ));
    }

    let data = json!({
        "name": name,
        "id": topic.topic_id.to_string(),
        "partitions": partitions,
        "replicas": replicas,
        "min_insync_replicas": min_isr,
    });
    Ok(Reply::success_with_data(output, data))
}

/// The `min.insync.replicas` of a new topic. The response lacks it before Kafka 2.4, and without
/// the right to describe settings.
fn created_min_isr(response: &CreateTopicsResponse) -> Option<usize> {
    let settings = response.topics.first()?.configs.as_ref()?;
    let setting = settings.iter().find(|setting| setting.name.as_str() == "min.insync.replicas")?;
    setting.value.as_ref()?.parse().ok()
}

/// Increases the partitions of a topic to `wanted`, or only validates this.
fn create_partitions(
    name: &str,
    wanted: i32,
    validate_only: bool,
    transport: &mut dyn Transport,
) -> Result<(), AdminError> {
    let topic = CreatePartitionsTopic::default()
        .with_name(to_topic_name(name))
        .with_count(wanted)
        .with_assignments(None);
    let request =
        CreatePartitionsRequest::default().with_timeout_ms(TIMEOUT_MS).with_topics(vec![topic]);
    let response = send_request!(
        transport,
        DestinationBroker::Any,
        CreatePartitions,
        request.with_validate_only(validate_only)
    )?;
    response
        .results
        .iter()
        .try_for_each(|topic| check_error(name, topic.error_code, topic.error_message.as_ref()))
}

pub(super) fn alter(
    name: &str,
    partitions: Option<i32>,
    config: &[KeyValueArg],
    transport: &mut dyn Transport,
) -> Result<Reply, AdminError> {
    let mut output = Vec::new();
    let mut data = json!({"name": name, "partitions": partitions, "settings": config.len()});
    if !config.is_empty() {
        if let Some(wanted) = partitions {
            // If the partitions are invalid, the settings do not change either.
            with_retries(transport, |transport| create_partitions(name, wanted, true, transport))?;
        }
        let outcome = super::configs::alter_and_compare(
            &ConfigResourceArg::Topic(name.to_owned()),
            config,
            &[],
            transport,
        )?;
        output.push(outcome.text);
        data["changed"] = json!(outcome.changed_count);
    }

    if let Some(wanted) = partitions {
        with_retries(transport, |transport| create_partitions(name, wanted, false, transport))?;
        output.push(format!("{wanted} partitions now"));
    }
    Ok(Reply::success_with_data(format!("{name}: {}.", output.join(", ")), data))
}

pub(super) fn delete(name: &str, transport: &mut dyn Transport) -> Result<Reply, AdminError> {
    let topic = DeleteTopicState::default().with_name(Some(to_topic_name(name)));
    let request =
        DeleteTopicsRequest::default().with_timeout_ms(TIMEOUT_MS).with_topics(vec![topic]);
    let response = send_request!(transport, DestinationBroker::Any, DeleteTopics, request)?;
    for topic in &response.responses {
        if ErrorCode::from_code(topic.error_code) == ErrorCode::UnknownTopicOrPartition {
            return Err(AdminError::from_code_and_reason(
                ErrorCode::UnknownTopicOrPartition,
                format!("there is no topic {name}"),
            ));
        }
        check_error(name, topic.error_code, topic.error_message.as_ref())?;
    }

    while fetch_topic_metadata(name, transport).is_ok() {
        if !transport.wait_before_retry(RETRY_BACKOFF) {
            return Err(AdminError::new(format!(
                "{name} is deleted, but not every broker knows it yet"
            )));
        }
    }
    Ok(Reply::success_with_data(format!("{name} is deleted."), json!({"name": name})))
}

fn format_isr(isr: &[WireBrokerId], eligible: &[WireBrokerId]) -> String {
    let isr = format_broker_ids(isr);
    if eligible.is_empty() {
        isr
    } else {
        format!("{isr} · eligible {}", format_broker_ids(eligible))
    }
}

/// The eligible leader replicas of each partition for which they are known (KIP-966). Kafka reports
/// them from 3.8 on.
fn fetch_eligible_leaders(
    topic: &MetadataResponseTopic,
    transport: &mut dyn Transport,
) -> BTreeMap<i32, Vec<WireBrokerId>> {
    let in_sync = topic
        .partitions
        .iter()
        .filter(|partition| partition.isr_nodes.len() == partition.replica_nodes.len());
    let mut eligible: BTreeMap<_, _> =
        in_sync.map(|partition| (partition.partition_index, Vec::new())).collect();
    if eligible.len() == topic.partitions.len() {
        return eligible;
    }

    // A broker limits the partitions in a response, and returns a cursor for the rest. Each
    // response has at least one.
    let topics = vec![TopicRequest::default().with_name(topic.name.clone().unwrap_or_default())];
    let mut request = DescribeTopicPartitionsRequest::default().with_topics(topics);
    let states: BTreeMap<_, _> = topic
        .partitions
        .iter()
        .map(|one| (one.partition_index, (one.leader_epoch, &one.isr_nodes)))
        .collect();
    for _ in &topic.partitions {
        let sent = transport
            .send(DestinationBroker::Any, Request::DescribeTopicPartitions(request.clone()));
        let Ok(Response::DescribeTopicPartitions(response)) = sent else { break };

        // A broker that is cut off describes an earlier state.
        let partitions = response.topics.into_iter().flat_map(|topic| topic.partitions);
        let partitions = partitions.filter(|one| {
            states.get(&one.partition_index) == Some(&(one.leader_epoch, &one.isr_nodes))
        });
        eligible.extend(
            partitions.filter_map(|one| Some((one.partition_index, one.eligible_leader_replicas?))),
        );

        let Some(next) = response.next_cursor else { break };
        request.cursor = Some(
            Cursor::default()
                .with_topic_name(next.topic_name)
                .with_partition_index(next.partition_index),
        );
    }
    eligible
}
