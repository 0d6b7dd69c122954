//! The topics of a copy between clusters: reads their settings and offsets in the source, and
//! creates them in the target.
//!
//! Invariants: a partition without a leader is an error, because the copy would lack it. Settings
//! that the target refuses are left out and reported, and so are those with which the target would
//! change or refuse copied records. No default of the target deletes or changes what the source
//! keeps.
//!
//! Not here: records (`client::copying`) and groups (`groups::offsets`).

use super::permissions::is_authorization_error;
use super::topics;
use super::{
    AdminError, TIMEOUT_MS, Transport, check_error, check_read_error, fetch_metadata,
    from_wire_broker_id, retry_or_explain, send_request, str_bytes,
};
use crate::leader_offsets::{LeaderOffsetQueries, ListOffsetsError};
use kafka_protocol::messages as m;
use kafka_protocol::messages::create_topics_request::{CreatableTopic, CreatableTopicConfig};
use kafka_protocol::messages::create_topics_response::CreatableTopicResult;
use kafka_protocol::messages::{
    CreateTopicsRequest, InitProducerIdRequest, ProducerId, TransactionalId,
};
use kafkarium_base::config_table::{deletes_more, split_list};
use kafkarium_client::metadata::ClientMetadataCache;
use kafkarium_client::metadata::{TopicPartition, to_topic_name};
use kafkarium_client::{DestinationBroker, ReadApi};
use kafkarium_command::values::KeyValueArg;
use kafkarium_protocol::error::ErrorCode;
use kafkarium_protocol::ids::BrokerId;
use kafkarium_protocol::requests::{
    EARLIEST_TIMESTAMP, LATEST_TIMESTAMP, OffsetQuery, TOPIC_RESOURCE, TRANSACTION_KEY,
    describe_configs_request, find_coordinator_request,
};
use std::collections::BTreeMap;
use uuid::Uuid;

/// Kafka's `DescribeConfigsResponse.ConfigSource.DYNAMIC_TOPIC_CONFIG`: set for the topic itself.
const DYNAMIC_TOPIC_CONFIG: i8 = 1;
/// Topics in one request for settings.
const TOPICS_PER_REQUEST: usize = 200;
/// The default of `max.message.bytes`: a topic's largest batch, in bytes.
const DEFAULT_MAX_MESSAGE_BYTES: usize = 1_048_588;

const CLEANUP_POLICY: &str = "cleanup.policy";
const TIMESTAMP_TYPE: &str = "message.timestamp.type";
/// The value of [`TIMESTAMP_TYPE`] with which records keep their timestamps.
const CREATE_TIME: &str = "CreateTime";

/// The settings that decide which records are deleted, each with the cleanup policy that uses it.
const RETENTION_CONFIGS: [(&str, &str); 4] = [
    ("retention.ms", "delete"),
    ("retention.bytes", "delete"),
    ("delete.retention.ms", "compact"),
    ("min.compaction.lag.ms", "compact"),
];

/// Settings that are not copied. The first two would refuse old records, the others name brokers of
/// one cluster.
const EXCLUDED_CONFIGS: [&str; 4] = [
    "message.timestamp.before.max.ms",
    "message.timestamp.difference.max.ms",
    "leader.replication.throttled.replicas",
    "follower.replication.throttled.replicas",
];

/// The id, broker count and topics of a cluster.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TopicCopyClusterInfo {
    /// Its id, if it reports one.
    pub id: Option<String>,
    pub broker_count: usize,
    /// Its topics, by name.
    pub topics: BTreeMap<String, TopicInfo>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TopicInfo {
    /// Its id; nil before Kafka 2.8.
    pub id: Uuid,
    /// Whether it is internal to the cluster.
    pub is_internal: bool,
    /// How many replicas each partition has.
    pub replication_factor: usize,
    /// Each partition with its leader.
    pub leaders: BTreeMap<i32, Option<i32>>,
}

/// The settings of a topic.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TopicConfigs {
    /// The settings of the topic itself.
    pub overrides: Vec<KeyValueArg>,
    /// The cleanup policy and the retention that it inherits from its brokers, by name.
    pub inherited_retention: BTreeMap<String, String>,
    /// Its effective `max.message.bytes`.
    pub max_message_bytes: usize,
    /// The age at which its records are deleted, in milliseconds; `None` if they never are.
    pub retention_ms: Option<i64>,
    /// Whether its `cleanup.policy` has `compact`.
    pub is_compacted: bool,
    /// Whether brokers replace the timestamps of its records (`LogAppendTime`).
    pub uses_append_time: bool,
}

impl Default for TopicConfigs {
    /// What is assumed if the settings cannot be read.
    fn default() -> TopicConfigs {
        TopicConfigs {
            overrides: Vec::new(),
            inherited_retention: BTreeMap::new(),
            max_message_bytes: DEFAULT_MAX_MESSAGE_BYTES,
            retention_ms: None,
            is_compacted: false,
            uses_append_time: false,
        }
    }
}

impl TopicConfigs {
    /// The settings for a copy of the topic: its own, and those that it inherits where the target's
    /// `defaults` would delete more. A default that is not known counts as one that would.
    pub fn for_copy(&self, defaults: &BTreeMap<String, String>) -> Vec<KeyValueArg> {
        let setting =
            |key: &str, value: &str| KeyValueArg { key: key.to_owned(), value: value.to_owned() };
        let needed_setting = |key: &str| {
            let value = self.inherited_retention.get(key)?;
            let is_needed = defaults.get(key).is_none_or(|default| deletes_more(default, value));
            is_needed.then(|| setting(key, value))
        };

        let mut settings = self.overrides.clone();
        settings.extend(needed_setting(CLEANUP_POLICY));
        let own_policy = settings.iter().find(|own| own.key == CLEANUP_POLICY);
        let policy = own_policy.map(|own| &own.value).or(defaults.get(CLEANUP_POLICY));
        let policy = policy.cloned().unwrap_or_default();

        for (key, used_by) in RETENTION_CONFIGS {
            if split_list(&policy).any(|part| part == used_by) {
                settings.extend(needed_setting(key));
            }
        }

        let keeps_timestamps = setting(TIMESTAMP_TYPE, CREATE_TIME);
        if defaults.get(TIMESTAMP_TYPE).is_some_and(|default| default != CREATE_TIME) {
            settings.retain(|own| own.key != TIMESTAMP_TYPE);
            settings.push(keeps_timestamps);
        }
        settings
    }
}

/// The id, brokers and topics of a cluster.
///
/// # Errors
/// Why they are unknown.
pub fn describe_cluster(transport: &mut dyn Transport) -> Result<TopicCopyClusterInfo, String> {
    retry_or_explain(transport, |transport| fetch_metadata(None, transport)).map(to_cluster_info)
}

/// The same for the source of a copy, whose replication factors leave out the replicas that moves
/// in progress are adding.
///
/// # Errors
/// Why they are unknown.
pub fn describe_source(transport: &mut dyn Transport) -> Result<TopicCopyClusterInfo, String> {
    let mut response = retry_or_explain(transport, |transport| fetch_metadata(None, transport))?;
    crate::topics::omit_added_replicas(&mut response.topics, transport);
    Ok(to_cluster_info(response))
}

fn to_cluster_info(response: m::MetadataResponse) -> TopicCopyClusterInfo {
    TopicCopyClusterInfo {
        id: kafkarium_client::metadata::cluster_id(&response).map(str::to_owned),
        broker_count: response.brokers.len(),
        topics: response.topics.into_iter().filter_map(to_topic_info).collect(),
    }
}

fn to_topic_info(
    topic: m::metadata_response::MetadataResponseTopic,
) -> Option<(String, TopicInfo)> {
    let leader = |id: m::BrokerId| (id.0 >= 0).then_some(id.0);
    let leaders =
        topic.partitions.iter().map(|part| (part.partition_index, leader(part.leader_id)));
    let found = TopicInfo {
        id: topic.topic_id,
        is_internal: topic.is_internal,
        replication_factor: topic
            .partitions
            .iter()
            .map(|part| part.replica_nodes.len())
            .max()
            .unwrap_or(0),
        leaders: leaders.collect(),
    };
    Some((topic.name?.0.to_string(), found))
}

/// The ids of the brokers.
///
/// # Errors
/// Why they are unknown.
pub fn fetch_broker_ids(transport: &mut dyn Transport) -> Result<Vec<BrokerId>, String> {
    let response = retry_or_explain(transport, |transport| fetch_metadata(None, transport))?;
    Ok(response.brokers.iter().map(|broker| from_wire_broker_id(broker.node_id)).collect())
}

/// The settings of each of these topics.
///
/// # Errors
/// Why they are unknown.
pub fn fetch_topic_configs(
    names: &[String],
    transport: &mut dyn Transport,
) -> Result<BTreeMap<String, TopicConfigs>, String> {
    fetch_configs(names, false, transport)
}

/// The same without topics whose settings we may not read.
///
/// # Errors
/// Why the others are unknown.
pub fn fetch_readable_configs(
    names: &[String],
    transport: &mut dyn Transport,
) -> Result<BTreeMap<String, TopicConfigs>, String> {
    fetch_configs(names, true, transport)
}

fn fetch_configs(
    names: &[String],
    skips_denied: bool,
    transport: &mut dyn Transport,
) -> Result<BTreeMap<String, TopicConfigs>, String> {
    let mut found = BTreeMap::new();
    for names in names.chunks(TOPICS_PER_REQUEST) {
        found.extend(retry_or_explain(transport, |transport| {
            fetch_config_chunk(names, skips_denied, transport)
        })?);
    }
    Ok(found)
}

/// Reads the settings of some topics with one request. With `skips_denied`, a topic whose settings
/// the user may not read is left out instead of being an error.
fn fetch_config_chunk(
    names: &[String],
    skips_denied: bool,
    transport: &mut dyn Transport,
) -> Result<Vec<(String, TopicConfigs)>, AdminError> {
    let request = describe_configs_request(TOPIC_RESOURCE, names, None);
    let response = send_request!(transport, DestinationBroker::Any, DescribeConfigs, request)?;

    let mut found = Vec::new();
    for result in response.results {
        let name = result.resource_name.to_string();
        if skips_denied && is_authorization_error(ErrorCode::from_code(result.error_code)) {
            continue;
        }
        check_error(&name, result.error_code, result.error_message.as_ref())?;

        let own = result
            .configs
            .iter()
            .filter(|config| config.config_source == DYNAMIC_TOPIC_CONFIG && !config.is_sensitive);
        let value_of = |name: &str| {
            let config = result.configs.iter().find(|config| config.name.as_str() == name);
            config.and_then(|config| config.value.as_deref()).unwrap_or_default()
        };
        let decides_retention = |name: &str| {
            name == CLEANUP_POLICY || RETENTION_CONFIGS.iter().any(|(key, _)| *key == name)
        };
        let inherited_retention = result
            .configs
            .iter()
            .filter(|config| config.config_source != DYNAMIC_TOPIC_CONFIG)
            .filter(|config| decides_retention(&config.name))
            .filter_map(|config| {
                Some((config.name.to_string(), config.value.as_ref()?.to_string()))
            })
            .collect();

        let policy = value_of(CLEANUP_POLICY);
        let retention_ms = match value_of("retention.ms").parse() {
            Ok(retention_ms @ 0..) if policy.contains("delete") => Some(retention_ms),
            _ => None,
        };
        found.push((
            name,
            TopicConfigs {
                overrides: own
                    .filter_map(|config| {
                        Some(KeyValueArg {
                            key: config.name.to_string(),
                            value: config.value.as_ref()?.to_string(),
                        })
                    })
                    .collect(),
                inherited_retention,
                max_message_bytes: value_of("max.message.bytes")
                    .parse()
                    .unwrap_or(DEFAULT_MAX_MESSAGE_BYTES),
                retention_ms,
                is_compacted: policy.contains("compact"),
                uses_append_time: value_of(TIMESTAMP_TYPE) == "LogAppendTime",
            },
        ));
    }
    Ok(found)
}

/// Which offset of each partition.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum OffsetSpec {
    /// The log start offset.
    Earliest,
    /// The last stable offset.
    LastStable,
    HighWatermark,
    /// The offset of the first record at or after a time, in milliseconds since 1970; −1 if there
    /// is none.
    Timestamp(i64),
}

/// The offset of every partition of these topics.
///
/// # Errors
/// If a leader is missing or does not report it.
pub fn list_offsets(
    names: &[String],
    spec: OffsetSpec,
    transport: &mut dyn Transport,
) -> Result<BTreeMap<TopicPartition, i64>, String> {
    retry_or_explain(transport, |transport| {
        let topics = describe_topics(names, transport)?;
        try_list_offsets(&topics, spec, transport)
    })
}

/// Where the last `count` committed records of every partition of these topics begin.
///
/// # Errors
/// If a leader is missing or does not return them.
pub fn last_records_start_offsets(
    names: &[String],
    count: u32,
    transport: &mut dyn Transport,
) -> Result<BTreeMap<TopicPartition, i64>, String> {
    retry_or_explain(transport, |transport| {
        let topics = describe_topics(names, transport)?;
        let starts = try_list_offsets(&topics, OffsetSpec::Earliest, transport)?;
        let mut offsets = try_list_offsets(&topics, OffsetSpec::LastStable, transport)?;
        let mut metadata = ClientMetadataCache::default();
        let request = ClientMetadataCache::build_request(Some(names), false);
        metadata.update(
            &transport.send(DestinationBroker::Any, request).map_err(AdminError::no_response)?,
        );

        for (at, offset) in &mut offsets {
            let leader = metadata
                .leader(at)
                .ok_or_else(|| AdminError::new_retriable(format!("{at} has no leader")))?;
            *offset = crate::last_records::find_start_offset(
                (at, leader),
                starts[at]..*offset,
                count,
                transport,
            )?;
        }
        Ok(offsets)
    })
}

fn describe_topics(
    names: &[String],
    transport: &mut dyn Transport,
) -> Result<BTreeMap<String, TopicInfo>, AdminError> {
    let mut topics = to_cluster_info(fetch_metadata(None, transport)?).topics;
    topics.retain(|name, _| names.contains(name));
    match names.iter().find(|name| !topics.contains_key(*name)) {
        Some(name) => Err(AdminError::from_code_and_reason(
            ErrorCode::UnknownTopicOrPartition,
            format!("there is no topic {name}"),
        )),
        None => Ok(topics),
    }
}

/// The offset for `spec` in every partition of the topics, with one request to each leader. Fails
/// if a partition has no leader or an error.
fn try_list_offsets(
    topics: &BTreeMap<String, TopicInfo>,
    spec: OffsetSpec,
    transport: &mut dyn Transport,
) -> Result<BTreeMap<TopicPartition, i64>, AdminError> {
    let (timestamp, is_committed) = match spec {
        OffsetSpec::Earliest => (EARLIEST_TIMESTAMP, false),
        OffsetSpec::LastStable => (LATEST_TIMESTAMP, true),
        OffsetSpec::HighWatermark => (LATEST_TIMESTAMP, false),
        OffsetSpec::Timestamp(at_ms) => (at_ms, true),
    };

    let mut queries = LeaderOffsetQueries::default();
    queries.is_read_committed = is_committed;
    queries.needs_all_leaders = true;
    for (name, topic) in topics {
        for (part, leader) in &topic.leaders {
            let no_leader = || AdminError::new_retriable(format!("{name}-{part} has no leader"));
            let leader = BrokerId(leader.ok_or_else(no_leader)?);
            queries.add(leader, OffsetQuery::new(name, *part, timestamp));
        }
    }

    let mut found = BTreeMap::new();
    for (partition, result) in queries.send(transport) {
        match result {
            Ok(offset) => _ = found.insert(partition, offset),
            Err(ListOffsetsError::Request(error)) => return Err(error),
            Err(ListOffsetsError::Partition(code)) => {
                check_read_error(&partition, ReadApi::ListOffsets, code.code())?
            }
        }
    }
    Ok(found)
}

/// The settings that a new topic of this name would get by default. There are none if the cluster
/// does not report them: before Kafka 2.4, or without the rights to create and describe it.
///
/// # Errors
/// If the cluster does not answer.
pub fn fetch_topic_defaults(
    name: &str,
    transport: &mut dyn Transport,
) -> Result<BTreeMap<String, String>, String> {
    let validated =
        retry_or_explain(transport, |transport| validate_topic_creation(name, &[], transport))?;
    let configs = validated.configs.into_iter().flatten();
    Ok(configs
        .filter_map(|config| Some((config.name.to_string(), config.value?.to_string())))
        .collect())
}

/// Creates a topic with settings of another one. Returns the settings that it does not get.
///
/// # Errors
/// Why it was not created.
pub fn create_topic(
    name: &str,
    partitions: i32,
    replicas: i16,
    settings: &[KeyValueArg],
    transport: &mut dyn Transport,
) -> Result<Vec<KeyValueArg>, String> {
    let (mut wanted, mut left_out): (Vec<KeyValueArg>, Vec<KeyValueArg>) =
        settings.iter().cloned().partition(|setting| is_copied(setting, replicas));

    let mut is_refused = |settings: &[KeyValueArg]| {
        retry_or_explain(transport, |transport| validate_topic_creation(name, settings, transport))
            .map(|validated| validated.error_code == ErrorCode::InvalidConfig.code())
    };
    // The error does not name the setting, so each one is validated alone.
    if is_refused(&wanted)? {
        for setting in std::mem::take(&mut wanted) {
            if is_refused(std::slice::from_ref(&setting))? {
                left_out.push(setting);
            } else {
                wanted.push(setting);
            }
        }
    }

    topics::create(name, Some(partitions), Some(replicas), None, &wanted, transport)
        .map_err(|error| error.into_message(transport))?;
    Ok(left_out)
}

/// Whether a copy with this replication factor gets a setting.
fn is_copied(setting: &KeyValueArg, replicas: i16) -> bool {
    match setting.key.as_str() {
        // No more replicas can be in sync than exist.
        "min.insync.replicas" => {
            setting.value.parse::<i16>().is_ok_and(|minimal| minimal <= replicas)
        }
        TIMESTAMP_TYPE => setting.value == CREATE_TIME,
        key => !EXCLUDED_CONFIGS.contains(&key),
    }
}

/// Validates a topic with these settings.
fn validate_topic_creation(
    name: &str,
    settings: &[KeyValueArg],
    transport: &mut dyn Transport,
) -> Result<CreatableTopicResult, AdminError> {
    let topic = CreatableTopic::default()
        .with_name(to_topic_name(name))
        .with_num_partitions(1)
        .with_replication_factor(1)
        .with_configs(
            settings
                .iter()
                .map(|setting| {
                    CreatableTopicConfig::default()
                        .with_name(str_bytes(&setting.key))
                        .with_value(Some(str_bytes(&setting.value)))
                })
                .collect(),
        );
    let request = CreateTopicsRequest::default()
        .with_timeout_ms(TIMEOUT_MS)
        .with_validate_only(true)
        .with_topics(vec![topic]);
    let response = send_request!(transport, DestinationBroker::Any, CreateTopics, request)?;

    let validated = response.topics.into_iter().next().unwrap_or_default();
    match AdminError::from_code(name, ErrorCode::from_code(validated.error_code), None) {
        failure if failure.is_retriable => Err(failure),
        _ => Ok(validated),
    }
}

/// Fences the producer with this transactional id and aborts its transaction, so that committed
/// offsets are final.
///
/// # Errors
/// Why that is not certain.
pub fn fence_producer(
    transactional_id: &str,
    timeout_ms: i32,
    transport: &mut dyn Transport,
) -> Result<(), String> {
    retry_or_explain(transport, |transport| {
        bump_producer_epoch(transactional_id, timeout_ms, transport)
    })
}

/// One attempt to raise the epoch of a transactional id.
fn bump_producer_epoch(
    transactional_id: &str,
    timeout_ms: i32,
    transport: &mut dyn Transport,
) -> Result<(), AdminError> {
    let request = find_coordinator_request(TRANSACTION_KEY, transactional_id);
    let response = send_request!(transport, DestinationBroker::Any, FindCoordinator, request)?;
    let found = response.coordinators.into_iter().next();
    let found = found.ok_or_else(|| AdminError::new("the broker has named no coordinator"))?;
    check_error(transactional_id, found.error_code, found.error_message.as_ref())?;

    let request = InitProducerIdRequest::default()
        .with_transactional_id(Some(TransactionalId(str_bytes(transactional_id))))
        .with_transaction_timeout_ms(timeout_ms)
        .with_producer_id(ProducerId(-1))
        .with_producer_epoch(-1);
    let response = send_request!(
        transport,
        DestinationBroker::Broker(from_wire_broker_id(found.node_id)),
        InitProducerId,
        request
    )?;
    match ErrorCode::from_code(response.error_code) {
        ErrorCode::ConcurrentTransactions => Err(AdminError::new_retriable(format!(
            "{transactional_id}: its open transaction is being aborted"
        ))),
        _ => check_error(transactional_id, response.error_code, None),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parse(settings: &str) -> Vec<KeyValueArg> {
        settings.split_whitespace().map(|setting| setting.parse().expect("KEY=VALUE")).collect()
    }

    #[test]
    fn a_copy_gets_an_inherited_setting_only_where_the_target_would_delete_more() {
        let by_name = |settings: &str| {
            let usual = parse("cleanup.policy=delete retention.ms=700 retention.bytes=-1");
            usual.into_iter().chain(parse(settings)).map(|one| (one.key, one.value)).collect()
        };

        for (source, target, expected) in [
            ("", "", ""),
            ("retention.ms=-1", "", "retention.ms=-1"),
            ("retention.ms=5", "", ""),
            ("", "retention.ms=5 retention.bytes=9", "retention.ms=700 retention.bytes=-1"),
            ("", "cleanup.policy=compact", "cleanup.policy=delete"),
            ("cleanup.policy=compact retention.ms=-1", "", "cleanup.policy=compact"),
            ("cleanup.policy=compact,delete", "", ""),
            (
                "cleanup.policy=compact delete.retention.ms=9",
                "cleanup.policy=compact delete.retention.ms=1",
                "delete.retention.ms=9",
            ),
            ("", "message.timestamp.type=LogAppendTime", "message.timestamp.type=CreateTime"),
        ] {
            let topic =
                TopicConfigs { inherited_retention: by_name(source), ..TopicConfigs::default() };
            assert_eq!(topic.for_copy(&by_name(target)), parse(expected), "{source} to {target}");
        }

        let topic = TopicConfigs { inherited_retention: by_name(""), ..TopicConfigs::default() };
        assert_eq!(topic.for_copy(&BTreeMap::new()).len(), 3, "unknown defaults");
    }
}
