//! The records of the demo workload: customers click, order and pay, each with a key, so that the
//! order per key has a meaning; and the members of the group that reads them.
//!
//! Invariants: record n is the same in every run. All records of a customer are in one partition of
//! a topic. On a live cluster its topics have no size limit, which would delete the records of
//! other clients too. In a simulated cluster they keep only their last 90 seconds.
//!
//! Not here: when records are written (`load`), and deleted (`cluster/live/demo_retention.rs`).

mod placement;

use crate::any_consumer::AnyConsumer;
use crate::ledger::{LedgerTag, TAG_HEADER};
use bytes::Bytes;
use kafka_protocol::messages::CreateTopicsRequest;
use kafka_protocol::messages::create_topics_request::{
    CreatableReplicaAssignment, CreatableTopic, CreatableTopicConfig,
};
use kafka_protocol::messages::metadata_response::MetadataResponseBroker;
use kafka_protocol::protocol::StrBytes;
use kafkarium_base::config::ClusterConfig;
use kafkarium_base::prng::Prng;
use kafkarium_client::consumer::{ConsumerOptions, OffsetResetStrategy};
use kafkarium_client::group::GroupConsumer;
use kafkarium_client::member::GroupMemberClientOptions;
use kafkarium_client::member::assignor::ClientSideAssignor;
use kafkarium_client::metadata::to_topic_name;
use kafkarium_client::producer::ProducerRecord;
use kafkarium_command::values::{KeyValueArg, RateTimeUnit, RecordRate};
use kafkarium_command::{DEMO_TOPICS as TOPICS, DisplayRecord};
use kafkarium_protocol::batch::Batch;
use kafkarium_protocol::codec::{Request, Response};
use kafkarium_protocol::records::{self, Record};
use kafkarium_protocol::requests::{TOPIC_RESOURCE, describe_configs_request};
use std::collections::BTreeMap;

/// Its first rate, over all topics.
pub(crate) const RATE: RecordRate = RecordRate { count: 200, per: RateTimeUnit::Second };
/// The share of each topic in twenty records.
const SHARES: [(&str, u64); 3] = [("clicks", 11), ("orders", 6), ("payments", 3)];
const CUSTOMERS: u64 = 240;
const REGIONS: [&str; 4] = ["eu", "us", "ap", "sa"];
const PAGES: [&str; 6] = ["home", "search", "lamp", "chair", "basket", "checkout"];
/// The size limit of a topic's partitions.
pub const SIZE_LIMIT_CONFIG: &str = "retention.bytes";
const SEGMENT_CONFIG: &str = "segment.bytes";
/// It writes to a topic only while one replica of all partitions together has fewer bytes than
/// this.
pub const TOPIC_BYTES_MAX: u64 = 100_000_000;
/// On a live cluster, a partition keeps this many bytes and at most a segment more. With 14
/// partitions and three replicas that is 168 MB, which leaves room for the databases' overhead
/// within 500 MB. Earlier versions had this value as the size limit.
pub const KEPT_BYTES: u64 = 2_900_000;
/// The `segment.bytes` of its topics on a live cluster. It also identifies them, so it is no value
/// that users commonly choose.
pub const SEGMENT_BYTES: u64 = 1_100_000;
/// The settings of its topics on a live cluster.
const LIVE_TOPIC_CONFIGS: [(&str, u64); 1] = [(SEGMENT_CONFIG, SEGMENT_BYTES)];
/// The same in a simulated cluster, and in the data folders of the first versions.
const LARGE_TOPIC_CONFIGS: [(&str, u64); 2] =
    [(SIZE_LIMIT_CONFIG, 48 * 1024 * 1024), (SEGMENT_CONFIG, 16 * 1024 * 1024)];
/// `retention.ms` and `segment.ms` in a simulated cluster, which has all replicas in memory: about
/// 30 MB a minute.
const SIM_RETENTION_MS: u64 = 90_000;
const SIM_SEGMENT_MS: u64 = 10_000;

/// The group of its readers.
pub const GROUP: &str = "orders-app";
/// Their group if another application has [`GROUP`].
pub const FALLBACK_GROUP: &str = "kafkarium-demo";
/// How many members it has.
pub const CONSUMER_COUNT: usize = 2;

/// The shortest session timeout of its members, in milliseconds.
pub const SESSION_TIMEOUT_MS: u32 = 3_000;
/// A session lasts this many times as long as the cluster needs to detect a dead broker.
const SESSION_FAILOVER_FACTOR: u64 = 3;
/// Between two heartbeats, in milliseconds: how soon a member detects a rebalance.
const HEARTBEAT_INTERVAL_MS: u32 = 300;
/// How long the others wait for a member that does not join again, in milliseconds.
const REBALANCE_TIMEOUT_MS: u32 = 5_000;
/// Between two commits, in milliseconds.
const COMMIT_INTERVAL_MS: u64 = 1_000;

/// The topics and the group that the workload may use, because no other application has their
/// names.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct DemoScope {
    pub topics: Vec<String>,
    pub group: &'static str,
}

/// How many of these settings a topic has.
fn count_matching(configs: &[(&str, u64)], has_config: impl Fn(&str, &str) -> bool) -> usize {
    configs.iter().filter(|(name, value)| has_config(name, &value.to_string())).count()
}

/// Whether the settings of a topic itself include all of these.
fn has_all(own: &BTreeMap<String, String>, configs: &[(&str, u64)]) -> bool {
    configs.iter().all(|(name, value)| own.get(*name) == Some(&value.to_string()))
}

/// Whether the workload deletes its old records in a topic that has one of its names, by the
/// topic's own settings. A size limit is the user's, and decides instead.
pub fn deletes_old_records(own: &BTreeMap<String, String>) -> bool {
    has_all(own, &LIVE_TOPIC_CONFIGS) && !own.contains_key(SIZE_LIMIT_CONFIG)
}

/// The settings that a topic gets when it loses the size limit of an earlier version's workload;
/// `None` if its own settings do not have that limit.
pub fn replace_earlier_limit(
    topic: &str,
    own: &BTreeMap<String, String>,
) -> Option<Vec<KeyValueArg>> {
    let has_own_name = TOPICS.iter().any(|(name, _)| *name == topic);
    // A renamed copy has inherited both settings.
    let is_own_or_copy = has_own_name || has_all(own, &LIVE_TOPIC_CONFIGS);
    if is_own_or_copy && has_all(own, &[(SIZE_LIMIT_CONFIG, KEPT_BYTES)]) {
        return Some(Vec::new());
    }

    // A user may well choose one of these round values, so one alone would not identify the topic.
    let segments = KeyValueArg { key: SEGMENT_CONFIG.to_owned(), value: SEGMENT_BYTES.to_string() };
    (has_own_name && has_all(own, &LARGE_TOPIC_CONFIGS)).then(|| vec![segments])
}

/// The offset after the workload's records at the beginning of these batches of a topic, counted
/// from the offset `start` on. It is `start` if the first record is another client's.
pub fn find_own_records_end(topic: &str, start: i64, batches: &[Batch]) -> i64 {
    let mut end = start;
    for batch in batches {
        let Ok(records) = records::iter_records(batch) else { return end };
        for record in records {
            match record {
                Ok(record) if record.offset < start => {}
                Ok(record) if is_generated(topic, &record) => end = record.offset + 1,
                _ => return end,
            }
        }
    }
    end
}

/// Whether a record is exactly the one that the workload generates for its tag. The tag alone is no
/// proof: background loads have it too, and `copy` passes it on.
fn is_generated(topic: &str, record: &Record) -> bool {
    let [(name, Some(tag))] = record.headers.as_slice() else { return false };
    let Some(tag) = LedgerTag::parse(tag) else { return false };

    let own = generate_record(tag.number, record.timestamp);
    name == TAG_HEADER && own.topic == topic && own.key == record.key && own.value == record.value
}

/// Whether the workload has created a topic, by the topic's own settings and its oldest records.
/// The records are read only if the settings leave a doubt.
pub fn is_own_topic(
    has_config: impl Fn(&str, &str) -> bool,
    read_records: impl FnOnce() -> Vec<DisplayRecord>,
) -> bool {
    // Its oldest records may be those of another producer.
    if count_matching(&LIVE_TOPIC_CONFIGS, &has_config) == LIVE_TOPIC_CONFIGS.len() {
        return true;
    }

    let matching = count_matching(&LARGE_TOPIC_CONFIGS, &has_config);
    // Earlier versions also wrote into the topics of users, so records alone prove nothing.
    if matching == 0 {
        return false;
    }

    let is_own_record = |record: &DisplayRecord| {
        let names_key =
            |(key, value): (&String, &String)| value.contains(&format!(r#""customer":"{key}""#));
        record.headers.iter().any(|(name, _)| name == TAG_HEADER)
            && record.key.as_ref().zip(record.value.as_ref()).is_some_and(names_key)
    };

    let records = read_records();
    if records.is_empty() {
        matching == LARGE_TOPIC_CONFIGS.len()
    } else {
        records.iter().any(is_own_record)
    }
}

/// The name of reader `number`, from 1: what `consume pause` calls it.
pub fn consumer_name(number: usize) -> String {
    format!("{GROUP}-{number}")
}

/// The session timeout with which its members outlast a failover, in milliseconds. A commit waits
/// until the dead broker is fenced, perhaps by a new controller, and heartbeats wait behind it.
pub fn session_timeout_ms(cluster: &ClusterConfig) -> u64 {
    let detection_ms = cluster.quorum_fetch_timeout_ms + cluster.broker_session_timeout_ms;
    (SESSION_FAILOVER_FACTOR * detection_ms)
        .max(SESSION_TIMEOUT_MS.into())
        .max(cluster.group_min_session_timeout_ms)
        .min(cluster.group_max_session_timeout_ms)
}

/// One of its readers. `is_new`: the topics are made for this load, and read from the first record
/// on. See [`ConsumerOptions::fetch_interval_ms`].
pub fn new_consumer(
    scope: &DemoScope,
    session_timeout_ms: u32,
    fetch_interval_ms: u64,
    is_new: bool,
) -> AnyConsumer {
    let member = GroupMemberClientOptions {
        assignors: vec![ClientSideAssignor::CooperativeSticky],
        session_timeout_ms,
        heartbeat_interval_ms: HEARTBEAT_INTERVAL_MS,
        rebalance_timeout_ms: REBALANCE_TIMEOUT_MS,
        auto_commit_interval_ms: Some(COMMIT_INTERVAL_MS),
        ..GroupMemberClientOptions::new(scope.group, &scope.topics)
    };
    let reset = if is_new { OffsetResetStrategy::Earliest } else { OffsetResetStrategy::Latest };
    AnyConsumer::Group(Box::new(GroupConsumer::new(
        member,
        ConsumerOptions { reset, follows: true, fetch_interval_ms, ..ConsumerOptions::default() },
    )))
}

/// The request that creates nothing, and returns the replication factor that new topics would get.
pub fn validate_topics_request() -> Request {
    Request::CreateTopics(create_topics_with_configs(&LIVE_TOPIC_CONFIGS).with_validate_only(true))
}

/// The request that creates the topics on a live cluster, so that the other brokers share the
/// partitions of one that fails. Existing topics stay as they are. The controller places the
/// replicas if the replication factor is unknown, or more than these brokers.
pub fn create_topics_request(
    brokers: &[MetadataResponseBroker],
    replication_factor: Option<usize>,
) -> Request {
    let mut request = create_topics_with_configs(&LIVE_TOPIC_CONFIGS);
    let Some(factor) = replication_factor.filter(|factor| (1..=brokers.len()).contains(factor))
    else {
        return Request::CreateTopics(request);
    };

    let mut placements = placement::place_replicas(brokers, factor);
    for topic in &mut request.topics {
        for (partition, replicas) in (0..topic.num_partitions).zip(&mut placements) {
            let assignment = CreatableReplicaAssignment::default().with_partition_index(partition);
            topic.assignments.push(assignment.with_broker_ids(replicas));
        }
        // Kafka refuses a number beside an assignment.
        topic.num_partitions = -1;
    }
    Request::CreateTopics(request)
}

/// The request that creates the topics on a simulated cluster, with a short retention.
pub fn create_sim_topics_request() -> Request {
    let by_time = [("retention.ms", SIM_RETENTION_MS), ("segment.ms", SIM_SEGMENT_MS)];
    Request::CreateTopics(create_topics_with_configs(&[LARGE_TOPIC_CONFIGS, by_time].concat()))
}

fn create_topics_with_configs(configs: &[(&'static str, u64)]) -> CreateTopicsRequest {
    let config = |(name, value): &(&'static str, u64)| {
        CreatableTopicConfig::default()
            .with_name(StrBytes::from_static_str(name))
            .with_value(Some(StrBytes::from_string(value.to_string())))
    };
    let topic = |(name, partitions): &(&str, i32)| {
        CreatableTopic::default()
            .with_name(to_topic_name(name))
            .with_num_partitions(*partitions)
            .with_replication_factor(-1)
            .with_configs(configs.iter().map(config).collect())
    };

    let topics = TOPICS.iter().map(topic).collect();
    CreateTopicsRequest::default().with_timeout_ms(10_000).with_topics(topics)
}

/// The request for [`has_own_config`].
pub fn own_config_request(topic: &str) -> Request {
    Request::DescribeConfigs(describe_configs_request(TOPIC_RESOURCE, [topic], None))
}

/// Whether a topic has one of the workload's settings; `None` if the response is an error.
pub fn has_own_config(response: &Response) -> Option<bool> {
    let Response::DescribeConfigs(response) = response else { return None };
    let configs = &response.results.first().filter(|result| result.error_code == 0)?.configs;
    let mut numbers = configs
        .iter()
        .filter_map(|config| Some((config.name.as_str(), config.value.as_ref()?.parse().ok()?)));
    Some(numbers.any(|config| {
        LIVE_TOPIC_CONFIGS.contains(&config) || LARGE_TOPIC_CONFIGS.contains(&config)
    }))
}

/// Record `number`, from 1: a click, an order or a payment, with its customer as the key. The
/// number is also the seed of its random values.
pub fn generate_record(number: u64, timestamp_ms: i64) -> ProducerRecord {
    let mut rng = Prng::new(number);
    let customer = rng.next_below(CUSTOMERS);
    let key = format!(
        "{}-{}",
        REGIONS[usize::try_from(customer % 4).expect("below 4")],
        4_400 + customer
    );
    // The number in a tag can be any.
    let order = number.saturating_add(88_000);
    let total = 500 + rng.next_below(40_000);

    let topic = topic_for_record(number);
    let value = match topic {
        "clicks" => {
            let page = rng.choose(&PAGES).expect("there are pages");
            format!(r#"{{"customer":"{key}","page":"{page}","ms":{}}}"#, 20 + rng.next_below(400))
        }
        "orders" => {
            let sku = rng.next_below(900);
            let count = 1 + rng.next_below(4);
            format!(
                r#"{{"id":{order},"customer":"{key}","total":{}.{:02},"items":[{{"sku":"a-{sku}","count":{count}}}]}}"#,
                total / 100,
                total % 100
            )
        }
        _ => {
            let card = if rng.chance(1, 3) { "sepa" } else { "card" };
            format!(
                r#"{{"order":{order},"customer":"{key}","amount":{}.{:02},"by":"{card}"}}"#,
                total / 100,
                total % 100
            )
        }
    };

    ProducerRecord {
        topic: topic.to_owned(),
        partition: None,
        key: Some(Bytes::from(key)),
        value: Some(Bytes::from(value)),
        headers: Vec::new(),
        timestamp_ms,
    }
}

fn topic_for_record(number: u64) -> &'static str {
    // The factor scatters the topics, so that the records of one tick include some of each.
    let slots: u64 = SHARES.iter().map(|(_, share)| share).sum();
    let mut slot = number % slots * 7 % slots;
    for (topic, share) in SHARES {
        match slot.checked_sub(share) {
            Some(left) => slot = left,
            None => return topic,
        }
    }
    unreachable!("the place is below the sum of the shares")
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::ledger::WorkloadId;
    use kafkarium_client::metadata::partition_for_key;
    use kafkarium_protocol::records::BatchBuilder;
    use std::collections::BTreeSet;

    #[test]
    fn every_topic_gets_its_share_and_every_partition_some() {
        let mut partitions_used: BTreeMap<String, BTreeSet<i32>> = BTreeMap::new();
        let mut counts: BTreeMap<String, u64> = BTreeMap::new();
        for number in 1..=2_000 {
            let record = generate_record(number, 0);
            let partitions =
                TOPICS.iter().find(|(name, _)| *name == record.topic).expect("a known topic").1;
            let key = record.key.expect("every record has a key");
            partitions_used
                .entry(record.topic.clone())
                .or_default()
                .insert(partition_for_key(&key, partitions));
            *counts.entry(record.topic).or_default() += 1;
        }
        for (topic, partitions) in TOPICS {
            assert_eq!(
                partitions_used[topic].len(),
                usize::try_from(partitions).expect("positive"),
                "{topic}"
            );
        }
        assert_eq!((counts["clicks"], counts["orders"], counts["payments"]), (1_100, 600, 300));
    }

    fn tag_header(number: u64) -> (String, Option<Bytes>) {
        let tag = LedgerTag { load: WorkloadId(7), number };
        (TAG_HEADER.to_owned(), Some(tag.to_string().into()))
    }

    #[test]
    fn only_the_exact_record_of_a_tag_is_its_own() {
        let tagged = |number| ProducerRecord {
            headers: vec![tag_header(number)],
            ..generate_record(number, 0)
        };
        let own = tagged(2);
        let end_with = |second: &ProducerRecord, start| {
            let mut batch = BatchBuilder::new().with_base_offset(10);
            for record in [&own, second, &own] {
                batch.push(0, record.key.as_deref(), record.value.as_deref(), &record.headers);
            }
            find_own_records_end(&own.topic, start, &[batch.build().expect("a batch")])
        };
        assert_eq!(end_with(&own, 10), 13);

        let of_other_topic = tagged(1);
        assert_ne!(of_other_topic.topic, own.topic);
        let with_headers = |headers| ProducerRecord { headers, ..own.clone() };
        for foreign in [
            of_other_topic,
            ProducerRecord { key: None, ..own.clone() },
            ProducerRecord { value: Some("record 2".into()), ..own.clone() },
            with_headers(Vec::new()),
            with_headers(vec![tag_header(22)]),
            with_headers(vec![tag_header(u64::MAX)]),
            with_headers(vec![tag_header(2), ("trace".to_owned(), None)]),
        ] {
            assert_eq!(
                [10, 11, 12].map(|start| end_with(&foreign, start)),
                [11, 11, 13],
                "{foreign:?}"
            );
        }
    }

    #[test]
    fn values_are_json_and_the_same_in_every_run() {
        for number in 1..200 {
            let record = generate_record(number, 5);
            let value = record.value.clone().expect("every record has a value");
            serde_json::from_slice::<serde_json::Value>(&value).expect("the value is JSON");
            assert_eq!(super::generate_record(number, 5), record);
        }
    }
}
