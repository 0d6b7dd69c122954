//! `topic list`, `describe`, `create`, `alter`, `delete`.
//!
//! Invariants: `create` returns when every partition has a leader, `delete` when the topic is no longer in the
//! metadata.
//!
//! Not here: settings of topics (`configs`) and records (`partitions`).

use super::{Ask, PAUSE, TIMEOUT_MS, Trouble, answer_to, broker, check, count, ids, metadata, table, text};
use crate::client::Target;
use crate::client::metadata::{Metadata, topic_name};
use crate::common::language::values::{Assignment, Setting};
use crate::common::language::{ConfigEntity, Partition, Reply};
use crate::protocol::codec::{Request, Response};
use crate::protocol::error::ErrorCode;
use crate::protocol::ids::BrokerId;
use crate::sorted::{SortedMap, Sorting};
use kafka_protocol::messages::create_partitions_request::CreatePartitionsTopic;
use kafka_protocol::messages::create_topics_request::{
    CreatableReplicaAssignment, CreatableTopic, CreatableTopicConfig,
};
use kafka_protocol::messages::delete_topics_request::DeleteTopicState;
use kafka_protocol::messages::list_offsets_request::{ListOffsetsPartition, ListOffsetsTopic};
use kafka_protocol::messages::metadata_response::{MetadataResponsePartition, MetadataResponseTopic};
use kafka_protocol::messages::{
    BrokerId as WireBrokerId, CreatePartitionsRequest, CreateTopicsRequest, DeleteTopicsRequest, ListOffsetsRequest,
};
use serde_json::{Value, json};

/// The timestamps with which ListOffsets requests the first and the next offset.
pub(super) const EARLIEST: i64 = -2;
pub(super) const LATEST: i64 = -1;

pub(super) fn list(internal: bool, ask: &mut dyn Ask) -> Result<Reply, Trouble> {
    let mut topics = metadata(None, ask)?.topics;
    topics.retain(|topic| internal || !topic.is_internal);
    topics.order_by(|a, b| (a.is_internal, &a.name).cmp(&(b.is_internal, &b.name)));
    let rows: Vec<Vec<String>> = topics
        .iter()
        .map(|topic| vec![name_of(topic), topic.partitions.len().to_string(), replication_factor(topic).to_string()])
        .collect();
    let data = topics.iter().map(|topic| {
        json!({
            "name": name_of(topic),
            "id": topic.topic_id.to_string(),
            "partitions": topic.partitions.len(),
            "replicas": replication_factor(topic),
            "internal": topic.is_internal,
        })
    });
    let text =
        if rows.is_empty() { "no topics".to_owned() } else { table(&["TOPIC", "PARTITIONS", "REPLICAS"], &rows) };
    Ok(Reply::told(text, Value::Array(data.collect())))
}

fn name_of(topic: &MetadataResponseTopic) -> String {
    topic.name.as_ref().map(|name| name.0.to_string()).unwrap_or_default()
}

fn replication_factor(topic: &MetadataResponseTopic) -> usize {
    topic.partitions.iter().map(|partition| partition.replica_nodes.len()).max().unwrap_or(0)
}

/// One topic of the metadata; an error if there is none.
pub(super) fn find(name: &str, ask: &mut dyn Ask) -> Result<MetadataResponseTopic, Trouble> {
    let response = metadata(Some(name), ask)?;
    let topic = response.topics.into_iter().next().ok_or_else(|| Trouble::of(format!("{name}: no answer")))?;
    match ErrorCode::from_code(topic.error_code) {
        // The topic exists; a partition without a leader reports this itself.
        ErrorCode::None | ErrorCode::LeaderNotAvailable => Ok(topic),
        ErrorCode::UnknownTopicOrPartition => Err(Trouble::of(format!("there is no topic {name}"))),
        error => Err(Trouble::kafka(name, error, None)),
    }
}

pub(super) fn describe(name: &str, ask: &mut dyn Ask) -> Result<Reply, Trouble> {
    let (mut topic, only) = match (find(name, ask), name.parse::<Partition>()) {
        (Ok(topic), _) => (topic, None),
        (Err(_), Ok(partition)) => (find(&partition.topic, ask)?, Some(partition.partition)),
        (Err(trouble), Err(_)) => return Err(trouble),
    };
    let name = name_of(&topic);
    topic.partitions.order_by_key(|partition| partition.partition_index);
    if let Some(number) = only {
        topic.partitions.retain(|partition| partition.partition_index == number);
        if topic.partitions.is_empty() {
            return Err(Trouble::of(format!("there is no partition {name}-{number}")));
        }
    }
    let (starts, ends) = spans(&topic, ask);
    let mut lines = Vec::new();
    if only.is_none() {
        let partitions = count(topic.partitions.len(), "partition");
        lines.push(format!(
            "{name} · {partitions} · {} · id {}",
            count(replication_factor(&topic), "replica"),
            topic.topic_id
        ));
    }
    let mut data = Vec::new();
    for partition in &topic.partitions {
        let number = partition.partition_index;
        let (start, end) = (starts.get(&number).copied(), ends.get(&number).copied());
        let shown = |offset: Option<i64>| offset.map_or_else(|| "–".to_owned(), |offset| offset.to_string());
        lines.push(format!(
            "{name}-{number} · leader {} · epoch {} · isr {} · replicas {} · offsets {} to {}",
            ids(leader(partition).as_slice()),
            partition.leader_epoch,
            ids(&partition.isr_nodes),
            ids(&partition.replica_nodes),
            shown(start),
            shown(end),
        ));
        let list = |brokers: &[WireBrokerId]| brokers.iter().map(|id| id.0).collect::<Vec<_>>();
        data.push(json!({
            "partition": number,
            "leader": leader(partition).first().map(|id| id.0),
            "leader_epoch": partition.leader_epoch,
            "isr": list(&partition.isr_nodes),
            "replicas": list(&partition.replica_nodes),
            "offline_replicas": list(&partition.offline_replicas),
            "log_start_offset": start,
            "high_watermark": end,
        }));
    }
    let mut data =
        json!({"name": name, "id": topic.topic_id.to_string(), "internal": topic.is_internal, "partitions": data});
    if only.is_none() {
        // Without the right to read settings, the rest is still shown.
        let own = super::configs::own(&name, ask).ok();
        let told = match own.as_deref() {
            None => "–".to_owned(),
            Some([]) => "the cluster's".to_owned(),
            Some(own) => own.iter().map(ToString::to_string).collect::<Vec<_>>().join(", "),
        };
        lines.push(format!("settings: {told}"));
        let map = |own: Vec<Setting>| own.into_iter().map(|setting| (setting.key, Value::String(setting.value)));
        data["settings"] = own.map_or(Value::Null, |own| Value::Object(map(own).collect()));
    }
    Ok(Reply::told(lines.join("\n"), data))
}

/// A value for each partition of these topics, without topics that do not exist.
fn each_of<T>(
    names: &[String],
    ask: &mut dyn Ask,
    tell: impl Fn(&MetadataResponsePartition) -> Option<T>,
) -> Result<SortedMap<Partition, T>, Trouble> {
    let request = Metadata::request(Some(names), false);
    let Request::Metadata(request) = request else { return Ok(SortedMap::new()) };
    let response = answer_to!(ask, Target::Any, Metadata, request)?;
    let mut found = SortedMap::new();
    for topic in &response.topics {
        for part in &topic.partitions {
            let partition = Partition { topic: name_of(topic), partition: part.partition_index };
            found.extend(tell(part).map(|told| (partition, told)));
        }
    }
    Ok(found)
}

/// The replicas of each partition of these topics.
pub(super) fn replicas(names: &[String], ask: &mut dyn Ask) -> Result<SortedMap<Partition, Vec<BrokerId>>, Trouble> {
    each_of(names, ask, |part| Some(part.replica_nodes.iter().map(|id| BrokerId(id.0)).collect()))
}

/// The leader of each partition of these topics.
pub(super) fn leaders(names: &[String], ask: &mut dyn Ask) -> Result<SortedMap<Partition, BrokerId>, Trouble> {
    each_of(names, ask, |part| leader(part).first().map(|id| BrokerId(id.0)))
}

fn leader(partition: &MetadataResponsePartition) -> Vec<WireBrokerId> {
    Some(partition.leader_id).filter(|id| id.0 >= 0).into_iter().collect()
}

/// The first and the next offset of every partition whose leader answers.
pub(super) fn spans(topic: &MetadataResponseTopic, ask: &mut dyn Ask) -> (SortedMap<i32, i64>, SortedMap<i32, i64>) {
    let starts = offsets(topic, EARLIEST, ask);
    // A leader that did not report the first offset is not asked again.
    let mut answered = topic.clone();
    answered.partitions.retain(|partition| starts.contains_key(&partition.partition_index));
    let ends = offsets(&answered, LATEST, ask);
    (starts, ends)
}

/// The first or the next offset of every partition whose leader answers.
pub(super) fn offsets(topic: &MetadataResponseTopic, mark: i64, ask: &mut dyn Ask) -> SortedMap<i32, i64> {
    let mut by_leader: SortedMap<i32, Vec<ListOffsetsPartition>> = SortedMap::new();
    for partition in topic.partitions.iter().filter(|partition| partition.leader_id.0 >= 0) {
        let wanted =
            ListOffsetsPartition::default().with_partition_index(partition.partition_index).with_timestamp(mark);
        by_leader.entry(partition.leader_id.0).or_default().push(wanted);
    }
    let mut found = SortedMap::new();
    for (leader, partitions) in by_leader {
        let topic = ListOffsetsTopic::default().with_name(topic_name(&name_of(topic))).with_partitions(partitions);
        let request = ListOffsetsRequest::default().with_replica_id(WireBrokerId(-1)).with_topics(vec![topic]);
        // If a leader does not answer, its offsets are unknown: the rest is still useful.
        let answer = ask.ask_briefly(Target::Broker(BrokerId(leader)), Request::ListOffsets(request));
        let Ok(Response::ListOffsets(response)) = answer else { continue };
        let partitions = response.topics.into_iter().flat_map(|topic| topic.partitions);
        found.extend(partitions.filter(|part| part.error_code == 0).map(|part| (part.partition_index, part.offset)));
    }
    found
}

pub(super) fn create(
    name: &str,
    partitions: Option<i32>,
    replicas: Option<i16>,
    assignment: Option<&Assignment>,
    config: &[Setting],
    ask: &mut dyn Ask,
) -> Result<Reply, Trouble> {
    let by_hand = assignment.iter().flat_map(|assignment| assignment.0.iter().zip(0_i32..)).map(|(brokers, index)| {
        let brokers = brokers.iter().copied().map(broker).collect();
        CreatableReplicaAssignment::default().with_partition_index(index).with_broker_ids(brokers)
    });
    let config = config.iter().map(|setting| {
        CreatableTopicConfig::default().with_name(text(&setting.key)).with_value(Some(text(&setting.value)))
    });
    let topic = CreatableTopic::default()
        .with_name(topic_name(name))
        .with_num_partitions(partitions.unwrap_or(-1))
        .with_replication_factor(replicas.unwrap_or(-1))
        .with_assignments(by_hand.collect())
        .with_configs(config.collect());
    let request = CreateTopicsRequest::default().with_timeout_ms(TIMEOUT_MS).with_topics(vec![topic]);
    let response = answer_to!(ask, Target::Any, CreateTopics, request)?;
    for topic in &response.topics {
        check(name, topic.error_code, topic.error_message.as_ref())?;
    }
    let led = |topic: &MetadataResponseTopic| topic.partitions.iter().all(|partition| partition.leader_id.0 >= 0);
    let topic = loop {
        match find(name, ask) {
            Ok(topic) if led(&topic) && !topic.partitions.is_empty() => break topic,
            // It exists: any error now only means that not every broker knows it yet.
            _ if ask.wait(PAUSE) => {}
            _ => return Err(Trouble::of(format!("{name} is created, but not every partition has a leader yet"))),
        }
    };
    let (partitions, replicas) = (topic.partitions.len(), replication_factor(&topic));
    let told = format!("{name} is created: {}, {}.", count(partitions, "partition"), count(replicas, "replica"));
    let data = json!({"name": name, "id": topic.topic_id.to_string(), "partitions": partitions, "replicas": replicas});
    Ok(Reply::told(told, data))
}

/// Increases the partitions of a topic to `wanted`, or only validates this.
fn grow(name: &str, wanted: i32, only_asks: bool, ask: &mut dyn Ask) -> Result<(), Trouble> {
    let topic = CreatePartitionsTopic::default().with_name(topic_name(name)).with_count(wanted).with_assignments(None);
    let request = CreatePartitionsRequest::default().with_timeout_ms(TIMEOUT_MS).with_topics(vec![topic]);
    let response = answer_to!(ask, Target::Any, CreatePartitions, request.with_validate_only(only_asks))?;
    response.results.iter().try_for_each(|topic| check(name, topic.error_code, topic.error_message.as_ref()))
}

pub(super) fn alter(
    name: &str,
    partitions: Option<i32>,
    config: &[Setting],
    ask: &mut dyn Ask,
) -> Result<Reply, Trouble> {
    let mut told = Vec::new();
    if let Some(wanted) = partitions.filter(|_| !config.is_empty()) {
        // If the partitions are invalid, the settings do not change either.
        grow(name, wanted, true, ask)?;
    }
    if !config.is_empty() {
        super::configs::set(&ConfigEntity::Topic(name.to_owned()), config, &[], ask)?;
        told.push(format!("{} changed", count(config.len(), "setting")));
    }
    if let Some(wanted) = partitions {
        grow(name, wanted, false, ask)?;
        told.push(format!("{wanted} partitions now"));
    }
    let data = json!({"name": name, "partitions": partitions, "settings": config.len()});
    Ok(Reply::told(format!("{name}: {}.", told.join(", ")), data))
}

pub(super) fn delete(name: &str, ask: &mut dyn Ask) -> Result<Reply, Trouble> {
    let topic = DeleteTopicState::default().with_name(Some(topic_name(name)));
    let request = DeleteTopicsRequest::default().with_timeout_ms(TIMEOUT_MS).with_topics(vec![topic]);
    let response = answer_to!(ask, Target::Any, DeleteTopics, request)?;
    for topic in &response.responses {
        if ErrorCode::from_code(topic.error_code) == ErrorCode::UnknownTopicOrPartition {
            return Err(Trouble::of(format!("there is no topic {name}")));
        }
        check(name, topic.error_code, topic.error_message.as_ref())?;
    }
    while find(name, ask).is_ok() {
        if !ask.wait(PAUSE) {
            return Err(Trouble::of(format!("{name} is deleted, but not every broker knows it yet")));
        }
    }
    Ok(Reply::told(format!("{name} is deleted."), json!({"name": name})))
}
