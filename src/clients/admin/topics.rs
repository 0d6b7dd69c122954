//! `topic list`, `describe`, `create`, `alter`, `delete`.
//!
//! Invariants: `create` returns when every partition has a leader, `delete` when the topic is no
//! longer in the metadata. A broker repeats a change if the controller fails, so even the first
//! response can refuse what the command itself has done: the outcome is unknown then.
//!
//! Not here: settings of topics (`configs`) and records (`partitions`).

use super::current_metadata::{fetch_current_metadata, fetch_current_metadata_of_topics};
use super::retry::{retry_change, send_read};
use super::topic_results::{
    AlteredTopic, CreatedTopic, ListedTopic, PartitionDescription, TopicDescription, TopicList,
};
use super::{
    AdminError, RETRY_BACKOFF, TIMEOUT_MS, TopicDifference, TopicLookup, Transport,
    check_change_error, fetch_metadata, from_wire_broker_ids, partitions, send_change,
    send_request, str_bytes, to_wire_broker_id, with_retries,
};
use crate::leader_offsets::{LeaderOffsetQueries, ListOffsetsError};
use kafka_protocol::messages::create_partitions_request::CreatePartitionsTopic;
use kafka_protocol::messages::create_topics_request::{
    CreatableReplicaAssignment, CreatableTopic, CreatableTopicConfig,
};
use kafka_protocol::messages::delete_topics_request::DeleteTopicState;
use kafka_protocol::messages::describe_topic_partitions_request::Cursor;
use kafka_protocol::messages::describe_topic_partitions_request::TopicRequest;
use kafka_protocol::messages::metadata_response::{
    MetadataResponsePartition, MetadataResponseTopic,
};
use kafka_protocol::messages::{
    BrokerId as WireBrokerId, CreatePartitionsRequest, CreateTopicsRequest, CreateTopicsResponse,
    DeleteTopicsRequest, DescribeTopicPartitionsRequest, MetadataResponse,
};
use kafka_protocol::protocol::StrBytes;
use kafkarium_base::format::format_thousands;
use kafkarium_client::metadata::{ClientMetadataCache, TopicPartition, to_topic_name};
use kafkarium_client::{ClientRequestErrorKind, DestinationBroker, ReadApi};
use kafkarium_command::values::{KeyValueArg, ReplicaAssignmentArg};
use kafkarium_command::{ConfigResourceArg, NameListArgs, PartitionArg, TopicCommand};
use kafkarium_protocol::codec::{Request, Response};
use kafkarium_protocol::error::ErrorCode;
use kafkarium_protocol::ids::{BrokerId, TopicId};
use kafkarium_protocol::requests::{
    EARLIEST_TIMESTAMP, LATEST_TIMESTAMP, NEW_PARTITIONS_MAX, OffsetQuery,
    TOO_MANY_PARTITIONS_MESSAGE,
};
use std::collections::BTreeMap;

pub(super) fn list<'a>(
    listed: &'a NameListArgs,
    internal: bool,
    transport: &mut dyn Transport,
) -> Result<TopicList<'a>, AdminError> {
    let mut found = fetch_metadata(None, transport)?.topics;
    found.retain(|topic| (internal || !topic.is_internal) && listed.selects(&topic_name_of(topic)));
    omit_added_replicas(&mut found, transport);

    let mut topics = Vec::from_iter(found.iter().map(to_listed));
    topics.sort_by(|a, b| (a.is_internal, &a.name).cmp(&(b.is_internal, &b.name)));
    Ok(TopicList { listed, topics })
}

fn to_listed(topic: &MetadataResponseTopic) -> ListedTopic {
    ListedTopic {
        name: topic_name_of(topic),
        id: topic.topic_id,
        partition_count: topic.partitions.len(),
        replication_factor: replication_factor(topic),
        is_internal: topic.is_internal,
    }
}

pub(super) fn topic_name_of(topic: &MetadataResponseTopic) -> String {
    topic.name.as_ref().map(|name| name.0.to_string()).unwrap_or_default()
}

/// Removes the replicas that moves in progress are adding, which are no part of the replication
/// factor. Such a move always has a replica that is out of sync, so only then it asks for the
/// moves.
pub(super) fn omit_added_replicas(
    topics: &mut [MetadataResponseTopic],
    transport: &mut dyn Transport,
) {
    let mut all = topics.iter().flat_map(|topic| &topic.partitions);
    if all.all(|part| part.isr_nodes.len() >= part.replica_nodes.len()) {
        return;
    }

    let moves = partitions::fetch_running_moves_best_effort(transport);
    for topic in topics {
        let name = topic_name_of(topic);
        for part in &mut topic.partitions {
            let partition = PartitionArg { topic: name.clone(), partition: part.partition_index };
            if let Some(running) = moves.get(&partition) {
                part.replica_nodes.retain(|broker| !running.adding.contains(&BrokerId(broker.0)));
            }
        }
    }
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

/// The same for several topics, without those that have an error.
pub(super) fn fetch_current_topics(
    names: &[String],
    transport: &mut dyn Transport,
) -> Result<Vec<MetadataResponseTopic>, AdminError> {
    let mut topics = fetch_current_metadata_of_topics(Some(names), transport)?.response.topics;
    topics.retain(|topic| {
        let error = ErrorCode::from_code(topic.error_code);
        matches!(error, ErrorCode::None | ErrorCode::LeaderNotAvailable)
    });
    Ok(topics)
}

fn only_topic(name: &str, response: MetadataResponse) -> Result<MetadataResponseTopic, AdminError> {
    let topic =
        response.topics.into_iter().next().ok_or_else(|| {
            AdminError::new(format!("the broker has not described the topic {name}"))
        })?;
    match ErrorCode::from_code(topic.error_code) {
        // The topic exists; a partition without a leader reports this itself.
        ErrorCode::None | ErrorCode::LeaderNotAvailable => Ok(topic),
        ErrorCode::UnknownTopicOrPartition => Err(no_such_topic(name)),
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
        return Err(AdminError::from_code_and_reason(
            ErrorCode::UnknownTopicOrPartition,
            format!("there is no partition {}-{number}", topic_name_of(&topic)),
        ));
    }
    Ok(topic)
}

/// Describes a topic with its own settings, or a single partition if `name` names one.
pub(super) fn describe(
    name: &str,
    transport: &mut dyn Transport,
) -> Result<TopicDescription, AdminError> {
    let (mut topic, only_partition) = fetch_topic_or_partition(name, transport)?;
    topic.partitions.sort_by_key(|partition| partition.partition_index);

    let offsets = fetch_offset_ranges(&topic, transport);
    let eligible = fetch_eligible_leaders(&topic, transport);
    let settings = match only_partition {
        // Without the right to read settings, the rest is still shown.
        None => super::configs::fetch_topic_overrides(name, transport).ok(),
        Some(_) => None,
    };

    Ok(TopicDescription {
        topic: to_listed(&topic),
        partitions: describe_partitions(&topic, &offsets, &eligible),
        is_whole_topic: only_partition.is_none(),
        settings,
    })
}

/// Describes all topics with the internal ones last, or the one of this name if it exists. The
/// number of requests does not depend on that of the topics, because their settings and eligible
/// leaders are left out.
pub(super) fn describe_many(
    only: Option<&str>,
    transport: &mut dyn Transport,
) -> Result<Vec<TopicDescription>, AdminError> {
    let names = only.map(|name| vec![name.to_owned()]);
    let metadata = fetch_current_metadata_of_topics(names.as_deref(), transport)?.response;

    let mut topics = Vec::new();
    for mut topic in metadata.topics {
        topic.partitions.sort_by_key(|partition| partition.partition_index);
        match ErrorCode::from_code(topic.error_code) {
            ErrorCode::None | ErrorCode::LeaderNotAvailable => topics.push(topic),
            // A list of all topics would not have it either.
            ErrorCode::UnknownTopicOrPartition
            | ErrorCode::InvalidTopicException
            | ErrorCode::TopicAuthorizationFailed => {}
            error => return Err(AdminError::from_code(&topic_name_of(&topic), error, None)),
        }
    }
    topics.sort_by_cached_key(|topic| (topic.is_internal, topic_name_of(topic)));

    let offsets = fetch_offset_ranges_of_topics(&topics, transport);
    let descriptions = topics.iter().zip(&offsets).map(|(topic, offsets)| TopicDescription {
        topic: to_listed(topic),
        partitions: describe_partitions(topic, offsets, &BTreeMap::new()),
        is_whole_topic: true,
        settings: None,
    });
    Ok(descriptions.collect())
}

fn describe_partitions(
    topic: &MetadataResponseTopic,
    (starts, ends): &(ListedOffsets, ListedOffsets),
    eligible: &BTreeMap<i32, Vec<WireBrokerId>>,
) -> Vec<PartitionDescription> {
    let mut partitions = Vec::new();
    for partition in &topic.partitions {
        let number = partition.partition_index;
        partitions.push(PartitionDescription {
            number,
            leader: leader_of(partition),
            leader_epoch: partition.leader_epoch,
            isr: from_wire_broker_ids(&partition.isr_nodes),
            eligible_leaders: eligible.get(&number).map(|ids| from_wire_broker_ids(ids)),
            replicas: from_wire_broker_ids(&partition.replica_nodes),
            offline_replicas: from_wire_broker_ids(&partition.offline_replicas),
            log_start_offset: starts.offsets.get(&number).copied(),
            high_watermark: ends.offsets.get(&number).copied(),
            is_leader_unready: [starts, ends]
                .iter()
                .any(|listed| listed.errors.get(&number).is_some_and(|error| error.is_retriable)),
        });
    }
    partitions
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
    map_partition_metadata(names, transport, leader_of)
}

fn leader_of(partition: &MetadataResponsePartition) -> Option<BrokerId> {
    (partition.leader_id.0 >= 0).then_some(BrokerId(partition.leader_id.0))
}

/// What the leaders of a topic have answered to ListOffsets, by partition.
#[derive(Debug, Default)]
pub(super) struct ListedOffsets {
    pub(super) offsets: BTreeMap<i32, i64>,
    errors: BTreeMap<i32, AdminError>,
}

impl ListedOffsets {
    /// The offset of a partition.
    ///
    /// # Errors
    /// The error of its leader, or `no_leader` if none has answered. Lessons compare the latter.
    pub(super) fn require(&self, partition: i32, no_leader: &str) -> Result<i64, AdminError> {
        if let Some(error) = self.errors.get(&partition) {
            let first_failure = Some(no_leader.to_owned());
            return Err(AdminError { first_failure, ..error.clone() });
        }
        self.offsets.get(&partition).copied().ok_or_else(|| AdminError::new_retriable(no_leader))
    }
}

/// The first and the next offset of every partition whose leader answers.
pub(super) fn fetch_offset_ranges(
    topic: &MetadataResponseTopic,
    transport: &mut dyn Transport,
) -> (ListedOffsets, ListedOffsets) {
    fetch_offset_ranges_of_topics(std::slice::from_ref(topic), transport).remove(0)
}

/// The same for each of several topics, with two requests to each leader.
fn fetch_offset_ranges_of_topics(
    topics: &[MetadataResponseTopic],
    transport: &mut dyn Transport,
) -> Vec<(ListedOffsets, ListedOffsets)> {
    let starts = list_offsets_of_topics(topics, EARLIEST_TIMESTAMP, transport);

    // A leader that did not report the first offset is not asked again.
    let mut reachable = topics.to_vec();
    for (topic, starts) in reachable.iter_mut().zip(&starts) {
        topic.partitions.retain(|one| starts.offsets.contains_key(&one.partition_index));
    }
    let ends = list_offsets_of_topics(&reachable, LATEST_TIMESTAMP, transport);
    starts.into_iter().zip(ends).collect()
}

/// The offset at `timestamp`, which can also be `EARLIEST_TIMESTAMP` or `LATEST_TIMESTAMP`, of
/// every partition whose leader answers.
pub(super) fn list_offsets(
    topic: &MetadataResponseTopic,
    timestamp: i64,
    transport: &mut dyn Transport,
) -> ListedOffsets {
    list_offsets_of_topics(std::slice::from_ref(topic), timestamp, transport).remove(0)
}

/// The same for each of several topics, with one request to each leader.
pub(super) fn list_offsets_of_topics(
    topics: &[MetadataResponseTopic],
    timestamp: i64,
    transport: &mut dyn Transport,
) -> Vec<ListedOffsets> {
    let names = Vec::from_iter(topics.iter().map(topic_name_of));
    let mut queries = LeaderOffsetQueries::default();
    for (topic, name) in topics.iter().zip(&names) {
        for partition in topic.partitions.iter().filter(|partition| partition.leader_id.0 >= 0) {
            let query = OffsetQuery::new(name, partition.partition_index, timestamp);
            queries.add(partition.leader_id.into(), query);
        }
    }

    let mut by_topic: BTreeMap<String, ListedOffsets> = BTreeMap::new();
    for (TopicPartition { topic, partition }, result) in queries.send(transport) {
        let found = by_topic.entry(topic.clone()).or_default();
        match result {
            Ok(offset) => _ = found.offsets.insert(partition, offset),
            // If a leader does not answer, its offsets are unknown: the rest is still useful. But
            // no retry helps with a refused login, or with a broker of another cluster.
            Err(ListOffsetsError::Request(error)) => {
                if error.no_response.is_some_and(|kind| !kind.is_temporary()) {
                    found.errors.insert(partition, error);
                }
            }
            Err(ListOffsetsError::Partition(code)) => {
                let name = format!("{topic}-{partition}");
                let error = AdminError::of_read(&name, ReadApi::ListOffsets, code);

                // A partition that one broker lacks is no missing topic.
                let code = if error.is_retriable { None } else { error.code };
                found.errors.insert(partition, AdminError { code, ..error });
            }
        }
    }
    names.iter().map(|name| by_topic.remove(name).unwrap_or_default()).collect()
}

/// Compares an existing topic with what a `topic create` command asks for: its partitions, replicas
/// and settings.
pub(super) fn find_differences(
    create: &TopicCommand,
    transport: &mut dyn Transport,
) -> Result<Vec<TopicDifference>, AdminError> {
    let TopicCommand::Create { name, partitions, replicas, assignment, config, .. } = create else {
        return Err(AdminError::new("the command creates no topic"));
    };
    let mut topic = fetch_topic_metadata(name, transport)?;
    let assigned = assignment.as_ref().map(|assignment| &assignment.0);
    let partitions =
        partitions.and_then(|count| usize::try_from(count).ok()).or(assigned.map(Vec::len));
    let replicas = replicas
        .and_then(|count| usize::try_from(count).ok())
        .or_else(|| assigned?.first().map(Vec::len));
    if replicas.is_some_and(|wanted| wanted < replication_factor(&topic)) {
        omit_added_replicas(std::slice::from_mut(&mut topic), transport);
    }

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

/// Creates a topic, and waits until each of its partitions has a leader. Without `partitions` or
/// `replicas`, the brokers use their default.
pub(super) fn create(
    name: &str,
    partitions: Option<i32>,
    replicas: Option<i16>,
    assignment: Option<&ReplicaAssignmentArg>,
    config: &[KeyValueArg],
    transport: &mut dyn Transport,
) -> Result<CreatedTopic, AdminError> {
    let wanted = TopicCommand::Create {
        name: name.to_owned(),
        partitions,
        replicas,
        assignment: assignment.cloned(),
        config: config.to_vec(),
        if_not_exists: false,
    };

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
    let was_absent = transport.look_up_topic(name) == TopicLookup::Absent;
    let response = retry_change(transport, |transport, may_have_changed| {
        let response =
            send_change!(transport, DestinationBroker::Any, CreateTopics, request.clone())?;
        let Some(topic) = response.topics.first() else { return Ok(response) };

        match check_creation_error(name, topic.error_code, topic.error_message.as_ref()) {
            Err(error) if was_absent && error.code == Some(ErrorCode::TopicAlreadyExists) => {
                if may_have_changed && is_as_requested(&wanted, transport)? {
                    return Ok(response);
                }
                Err(AdminError { may_have_changed: true, ..error })
            }
            result => result.map(|()| response),
        }
    })?;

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

    // A broker that is behind may have described an earlier topic of this name.
    let created_id = response.topics.first().map(|created| created.topic_id);
    let id = created_id.filter(|id| !id.is_nil()).unwrap_or(topic.topic_id);
    let holders = topic.partitions.iter().flat_map(|one| from_wire_broker_ids(&one.replica_nodes));
    transport.wait_for_new_topic(name, TopicId(id), &Vec::from_iter(holders));

    Ok(CreatedTopic { topic: to_listed(&topic), min_isr: created_min_isr(&response) })
}

/// Reads a topic back that the controller has. A producer may have created it with the defaults.
fn is_as_requested(
    create: &TopicCommand,
    transport: &mut dyn Transport,
) -> Result<bool, AdminError> {
    if transport.may_use_zookeeper() {
        return Ok(false);
    }

    match find_differences(create, transport) {
        Ok(differences) => Ok(differences.is_empty()),
        Err(error) if error.is_not_found() => Err(AdminError { is_retriable: true, ..error }),
        Err(_) => Ok(false),
    }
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
    let response = send_change!(
        transport,
        DestinationBroker::Any,
        CreatePartitions,
        request.with_validate_only(validate_only)
    )?;
    response.results.iter().try_for_each(|topic| {
        check_creation_error(name, topic.error_code, topic.error_message.as_ref())
    })
}

/// Checks the response to a request that creates partitions. Kafka's refusal of too many lacks the
/// limit, so this adds it. Lessons compare the refusal alone.
fn check_creation_error(
    name: &str,
    code: i16,
    message: Option<&StrBytes>,
) -> Result<(), AdminError> {
    let Err(error) = check_change_error(name, code, message) else { return Ok(()) };
    if message.is_none_or(|message| message.as_str() != TOO_MANY_PARTITIONS_MESSAGE) {
        return Err(error);
    }

    let reason = format!(
        "{} One command creates at most {} partitions, and `topic alter` with --partitions adds \
         more.",
        error.reason,
        format_thousands(NEW_PARTITIONS_MAX as i64)
    );
    Err(AdminError { reason, first_failure: Some(error.reason.clone()), ..error })
}

pub(super) fn alter<'a>(
    name: &'a str,
    partitions: Option<i32>,
    config: &[KeyValueArg],
    transport: &mut dyn Transport,
) -> Result<AlteredTopic<'a>, AdminError> {
    let mut settings = None;
    if !config.is_empty() {
        if let Some(wanted) = partitions {
            // If the partitions are invalid, the settings do not change either.
            with_retries(transport, |transport| create_partitions(name, wanted, true, transport))
                .map_err(|error| AdminError { may_have_changed: false, ..error })?;
        }
        let entity = ConfigResourceArg::Topic(name.to_owned());
        settings = Some(super::configs::alter(&entity, config, &[], transport)?);
    }

    if let Some(wanted) = partitions {
        add_partitions(name, wanted, transport)?;
    }
    Ok(AlteredTopic { name, partitions, settings })
}

/// Increases the partitions of a topic to `wanted`, with retries.
fn add_partitions(
    name: &str,
    wanted: i32,
    transport: &mut dyn Transport,
) -> Result<(), AdminError> {
    let wanted_count = usize::try_from(wanted).unwrap_or(0);
    let count = transport.look_up_topic(name).partition_count();
    let had_fewer = count.is_some_and(|count| count < wanted_count);

    retry_change(transport, |transport, may_have_changed| {
        match create_partitions(name, wanted, false, transport) {
            Err(error) if had_fewer && error.code == Some(ErrorCode::InvalidPartitions) => {
                let is_done = transport.look_up_topic(name).partition_count() == Some(wanted_count);
                if is_done && may_have_changed {
                    return Ok(());
                }
                Err(AdminError { may_have_changed: is_done, ..error })
            }
            result => result,
        }
    })
}

/// Sends one DeleteTopics request, by the id if there is one.
fn request_deletion(
    name: &str,
    id: Option<TopicId>,
    transport: &mut dyn Transport,
) -> Result<(), AdminError> {
    let topic = match id {
        Some(id) => DeleteTopicState::default().with_name(None).with_topic_id(id.0),
        None => DeleteTopicState::default().with_name(Some(to_topic_name(name))),
    };
    let request =
        DeleteTopicsRequest::default().with_timeout_ms(TIMEOUT_MS).with_topics(vec![topic]);
    let response = send_change!(transport, DestinationBroker::Any, DeleteTopics, request)?;
    let Some(topic) = response.responses.first() else { return Ok(()) };

    match ErrorCode::from_code(topic.error_code) {
        ErrorCode::UnknownTopicOrPartition => Err(no_such_topic(name)),
        _ => check_change_error(name, topic.error_code, topic.error_message.as_ref()),
    }
}

fn no_such_topic(name: &str) -> AdminError {
    let reason = format!("there is no topic {name}");
    AdminError::from_code_and_reason(ErrorCode::UnknownTopicOrPartition, reason)
}

/// The error if the controller lacks the id of a topic at the first attempt. Either the broker has
/// sent the deletion twice, or its metadata was old.
fn explain_unknown_id(name: &str, id: TopicId, transport: &mut dyn Transport) -> AdminError {
    let error = loop {
        match transport.look_up_topic(name) {
            TopicLookup::Absent => break no_such_topic(name),
            TopicLookup::Present { id: found, .. } if found != id => {
                break AdminError::new(format!("another topic has the name {name} now, and stays"));
            }
            _ if transport.wait_before_retry(RETRY_BACKOFF) => {}
            _ => break AdminError::new(format!("the deletion of {name} is not confirmed")),
        }
    };
    AdminError { may_have_changed: true, ..error }
}

/// Looks a topic up at every broker, because a new one may not have reached the first one yet.
fn look_up_at_all_brokers(
    name: &str,
    transport: &mut dyn Transport,
) -> Result<TopicLookup, AdminError> {
    let listed = fetch_metadata(Some(name), transport)?.brokers;
    let brokers = Vec::from_iter(listed.iter().map(|broker| BrokerId(broker.node_id.0)));
    let request = ClientMetadataCache::build_request(Some(&[name.to_owned()]), false);

    let responses = transport.send_to_each(&brokers, &request);
    let mut lookups = responses.iter().map(|(_, response)| TopicLookup::from_metadata(response));
    lookups
        .find(|found| matches!(found, TopicLookup::Present { .. }))
        .ok_or_else(|| no_such_topic(name))
}

/// Deletes a topic, with retries, and waits until the metadata lacks it. A broker that is cut off
/// forwards the request late, when the name can be that of another topic. So it has the id of the
/// topic wherever the broker takes one, and is not sent for a topic that does not exist.
pub(super) fn delete(name: &str, transport: &mut dyn Transport) -> Result<(), AdminError> {
    let mut before = transport.look_up_topic(name);
    let was_absent = before == TopicLookup::Absent;
    if was_absent {
        before = look_up_at_all_brokers(name, transport)?;
    }
    let id = match before {
        TopicLookup::Present { id, .. } if !id.0.is_nil() => Some(id),
        _ => None,
    };

    let mut requested_id = None;
    retry_change(transport, |transport, may_have_changed| {
        // A producer may have created the name again since the first attempt.
        if may_have_changed && id.is_none() {
            fetch_topic_metadata(name, transport)?;
            return Err(AdminError::new(format!("the deletion of {name} is not confirmed")));
        }

        requested_id = id;
        let mut result = request_deletion(name, requested_id, transport);
        let lacks_ids = |error: &AdminError| {
            error.no_response == Some(ClientRequestErrorKind::UnsupportedField)
        };
        if !may_have_changed && result.as_ref().is_err_and(lacks_ids) {
            requested_id = None;
            result = request_deletion(name, None, transport);
        }

        let Err(mut error) = result else { return Ok(()) };
        match requested_id {
            Some(id) if error.code == Some(ErrorCode::UnknownTopicId) => {
                if may_have_changed {
                    // An earlier attempt has deleted it.
                    return Ok(());
                }
                // Only a broker with old metadata has named that id.
                error = if was_absent {
                    no_such_topic(name)
                } else {
                    explain_unknown_id(name, id, transport)
                };
            }
            _ => error.may_have_changed |= id.is_some() && error.is_not_found(),
        }
        Err(error)
    })?;

    let is_deleted_one =
        |topic: MetadataResponseTopic| requested_id.is_none_or(|id| id.0 == topic.topic_id);
    while fetch_topic_metadata(name, transport).is_ok_and(is_deleted_one) {
        if !transport.wait_before_retry(RETRY_BACKOFF) {
            return Err(AdminError::new(format!(
                "{name} is deleted, but not every broker knows it yet"
            )));
        }
    }
    Ok(())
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
        let sent = send_read(
            transport,
            DestinationBroker::Any,
            Request::DescribeTopicPartitions(request.clone()),
        );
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
