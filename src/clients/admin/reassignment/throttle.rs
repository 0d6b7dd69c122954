//! The throttles of moves, with the settings of `kafka-reassign-partitions.sh`: a rate on each
//! broker, and a list of replicas on each topic.
//!
//! Invariants: permanent throttles stay: one for all replicas of a topic (`*`), and the brokers'
//! rates while there is one. The lists of the topics are set first and removed last, so one request
//! finds every throttle that an interrupted move has left.
//!
//! Kafka does not record who has set a throttle. So a move reverts only what it has set itself, and
//! all other throttles stay until the user runs `reassign cancel`.
//!
//! Not here: when all moves have ended (`reassigner`).

use super::super::{
    AdminError, Transport, configs, fetch_metadata, partitions, send_request, unpack_response,
    with_retries,
};
use kafka_protocol::messages::{DescribeConfigsResponse, MetadataResponse};
use kafkarium_client::DestinationBroker;
use kafkarium_command::values::{KeyValueArg, join_ids};
use kafkarium_command::{ConfigResourceArg, PartitionArg};
use kafkarium_protocol::codec::Request;
use kafkarium_protocol::ids::BrokerId;
use kafkarium_protocol::requests::{BROKER_RESOURCE, TOPIC_RESOURCE, describe_configs_request};
use std::collections::{BTreeMap, BTreeSet};

const RATE_CONFIGS: [&str; 2] =
    ["leader.replication.throttled.rate", "follower.replication.throttled.rate"];
const LEADER_REPLICAS: &str = "leader.replication.throttled.replicas";
const FOLLOWER_REPLICAS: &str = "follower.replication.throttled.replicas";
/// All replicas of a topic.
const ALL_REPLICAS: &str = "*";
/// The most topics in one request.
const TOPICS_PER_REQUEST: usize = 500;

/// A partition that moves: the replicas that send data, and the new ones.
pub(super) struct ThrottledMove<'a> {
    pub(super) partition: &'a PartitionArg,
    pub(super) from: &'a [BrokerId],
    pub(super) to: &'a [BrokerId],
}

/// Throttles that are set.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(super) struct ConfiguredReplicationThrottles {
    pub(super) brokers: Vec<BrokerId>,
    pub(super) topics: Vec<String>,
    /// Topics with a permanent throttle. The rates belong to it, and `brokers` is empty.
    pub(super) permanent: Vec<String>,
}

impl ConfiguredReplicationThrottles {
    /// A sentence that names them, and the command that removes them.
    pub(super) fn describe(&self) -> String {
        const NAMED_TOPICS_MAX: usize = 10;

        let mut places = Vec::new();
        match &self.brokers[..] {
            [] => {}
            [broker] => places.push(format!("broker {broker}")),
            brokers => places.push(format!("brokers {}", join_ids(brokers))),
        }
        places
            .extend(self.topics.iter().take(NAMED_TOPICS_MAX).map(|name| format!("topic {name}")));
        if let more @ 1.. = self.topics.len().saturating_sub(NAMED_TOPICS_MAX) {
            places.push(format!("and {more} more"));
        }

        format!("throttles are still set on {}: `reassign cancel` removes them", places.join(", "))
    }

    /// Whether moves have left no throttles.
    pub(super) fn is_empty(&self) -> bool {
        self.brokers.is_empty() && self.topics.is_empty()
    }
}

fn new_setting(key: &str, value: String) -> KeyValueArg {
    KeyValueArg { key: key.to_owned(), value }
}

/// The brokers that are running.
pub(super) fn fetch_running_brokers(
    transport: &mut dyn Transport,
) -> Result<Vec<BrokerId>, AdminError> {
    let found = fetch_metadata(None, transport)?;
    Ok(found.brokers.iter().map(|broker| BrokerId(broker.node_id.0)).collect())
}

/// The throttles that were set for moves.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(super) struct AppliedReassignmentThrottles {
    /// The brokers that got a rate.
    pub(super) brokers: Vec<BrokerId>,
    /// Topics with a permanent throttle, whose rates apply: no broker got another.
    pub(super) permanent: Vec<String>,
    /// The topics that got lists of replicas.
    topics: BTreeSet<String>,
    /// The throttles that they have replaced, unless those belonged to other moves.
    replaced: Vec<(ConfigResourceArg, KeyValueArg)>,
}

impl AppliedReassignmentThrottles {
    /// Restores the earlier settings. The brokers that are down remain in `brokers`, because only a
    /// broker itself can change its settings (`validateResourceNameIsCurrentNodeId`).
    pub(super) fn revert(&mut self, transport: &mut dyn Transport) -> Result<(), AdminError> {
        let cluster = fetch_metadata(None, transport)?;
        let is_running = |id: &BrokerId| cluster.brokers.iter().any(|one| one.node_id.0 == id.0);
        for broker in self.brokers.iter().copied().filter(is_running) {
            let (entity, set, deleted) =
                self.inverse(ConfigResourceArg::Broker(broker.into()), RATE_CONFIGS);
            configs::alter_entity(&entity, &set, &deleted, transport)?;
        }
        self.brokers.retain(|broker| !is_running(broker));

        // A topic may have been deleted during its move.
        let existing = cluster
            .topics
            .iter()
            .filter_map(|topic| self.topics.get(topic.name.as_ref()?.as_str()));
        let lists = [LEADER_REPLICAS, FOLLOWER_REPLICAS];
        let changes: Vec<_> = existing
            .map(|topic| self.inverse(ConfigResourceArg::Topic(topic.clone()), lists))
            .collect();
        changes
            .chunks(TOPICS_PER_REQUEST)
            .try_for_each(|changes| configs::alter_entities(changes, transport))
    }

    /// What to set and to delete, so that some settings of a resource are as they were.
    fn inverse(
        &self,
        entity: ConfigResourceArg,
        keys: [&str; 2],
    ) -> (ConfigResourceArg, Vec<KeyValueArg>, Vec<String>) {
        let replaced = self.replaced.iter().filter(|(owner, _)| *owner == entity);
        let set: Vec<KeyValueArg> = replaced.map(|(_, setting)| setting.clone()).collect();
        let added = keys.into_iter().filter(|key| set.iter().all(|setting| setting.key != *key));
        let deleted = added.map(str::to_owned).collect();
        (entity, set, deleted)
    }
}

/// Limits what each running broker sends and receives for moves to `rate` bytes per second, unless
/// it has a permanent throttle. If that fails and they are `alone`, because nothing moves yet, all
/// is undone. `before`: the throttles of earlier batches of the same moves.
pub(super) fn set(
    rate: u64,
    moving: &[ThrottledMove<'_>],
    alone: bool,
    before: Option<&AppliedReassignmentThrottles>,
    transport: &mut dyn Transport,
) -> Result<AppliedReassignmentThrottles, AdminError> {
    let brokers = fetch_running_brokers(transport)?;
    let permanent = match before {
        Some(before) => before.permanent.clone(),
        None => match fetch(transport) {
            Err(error) if error.may_wait_for_zookeeper => return Err(error),
            // Without the right to read settings we assume no permanent throttle.
            found => found.or_else(AdminError::default_unless_retriable)?.permanent,
        },
    };
    let brokers = if permanent.is_empty() { brokers } else { Vec::new() };

    // The present replicas are throttled as leaders, and the new ones as followers.
    let mut topics: BTreeMap<&str, [Vec<String>; 2]> = BTreeMap::new();
    for ThrottledMove { partition, from, to } in moving {
        let named = |broker: &BrokerId| format!("{}:{broker}", partition.partition);
        let [leaders, followers] = topics.entry(&partition.topic).or_default();
        leaders.extend(from.iter().map(named));
        followers.extend(to.iter().filter(|broker| !from.contains(broker)).map(named));
    }

    let names: Vec<String> = topics.keys().map(|topic| (*topic).to_owned()).collect();
    let topic_overrides = fetch_dynamic_configs(
        (TOPIC_RESOURCE, &names),
        &[LEADER_REPLICAS, FOLLOWER_REPLICAS],
        DestinationBroker::Any,
        transport,
    );
    let topic_overrides = match topic_overrides {
        Err(error) if error.may_wait_for_zookeeper => return Err(error),
        found => found.unwrap_or_default(),
    };
    let is_permanent = |topic: &str| {
        topic_overrides.iter().any(|(name, _, value)| name == topic && value.trim() == ALL_REPLICAS)
    };
    let changes: Vec<_> = topics
        .into_iter()
        .filter(|(topic, _)| !is_permanent(topic))
        .map(|(topic, [leaders, followers])| {
            let set = vec![
                new_setting(LEADER_REPLICAS, leaders.join(",")),
                new_setting(FOLLOWER_REPLICAS, followers.join(",")),
            ];
            (ConfigResourceArg::Topic(topic.to_owned()), set, Vec::new())
        })
        .collect();

    // Remember what is changed and overwritten, so that it can be reverted.
    let mut applied =
        AppliedReassignmentThrottles { permanent, ..before.cloned().unwrap_or_default() };
    applied.topics.extend(names.into_iter().filter(|topic| !is_permanent(topic)));
    if alone && before.is_none() {
        for (topic, key, value) in topic_overrides {
            applied.replaced.push((ConfigResourceArg::Topic(topic), KeyValueArg { key, value }));
        }
        for (broker, rates) in fetch_rates(brokers.iter().copied(), transport) {
            for (_, key, value) in rates.or_else(AdminError::default_unless_retriable)? {
                applied
                    .replaced
                    .push((ConfigResourceArg::Broker(broker.into()), KeyValueArg { key, value }));
            }
        }
    }

    let topics_result = changes
        .chunks(TOPICS_PER_REQUEST)
        .try_for_each(|changes| configs::alter_entities(changes, transport));
    let result = topics_result.and_then(|()| {
        brokers.iter().try_for_each(|broker| {
            let result = configs::alter_entity(
                &ConfigResourceArg::Broker((*broker).into()),
                &RATE_CONFIGS.map(|key| new_setting(key, rate.to_string())),
                &[],
                transport,
            );
            let may_be_set = result.as_ref().err().is_none_or(|error| error.may_have_changed);
            if may_be_set && !applied.brokers.contains(broker) {
                applied.brokers.push(*broker);
            }
            result
        })
    });

    if let Err(error) = result {
        if alone && !error.may_wait_for_zookeeper {
            // The next attempt would take what remains for earlier settings, and restore it.
            let _ = with_retries(transport, |transport| applied.revert(transport));
        }
        return Err(error);
    }
    Ok(applied)
}

/// The own settings of some resources: resource, name and value.
type DynamicConfigs = Vec<(String, String, String)>;

/// The rates that are set on each of these brokers.
fn fetch_rates(
    brokers: impl Iterator<Item = BrokerId>,
    transport: &mut dyn Transport,
) -> Vec<(BrokerId, Result<DynamicConfigs, AdminError>)> {
    let mut requests = Vec::new();
    for broker in brokers {
        let request =
            describe_configs_request(BROKER_RESOURCE, [broker.to_string()], Some(&RATE_CONFIGS));
        requests.push((broker, Request::DescribeConfigs(request)));
    }

    let mut rates = Vec::new();
    for (broker, result) in transport.send_all(requests, |_| false) {
        let response = unpack_response!(DescribeConfigs, result.map_err(AdminError::no_response));
        rates.push((
            broker,
            response.map(|response| read_dynamic_configs(&response, &RATE_CONFIGS)),
        ));
    }
    rates
}

fn fetch_dynamic_configs(
    (kind, names): (i8, &[String]),
    keys: &[&str],
    to: DestinationBroker,
    transport: &mut dyn Transport,
) -> Result<DynamicConfigs, AdminError> {
    let request = describe_configs_request(kind, names, Some(keys));
    let response = send_request!(transport, to, DescribeConfigs, request)?;
    Ok(read_dynamic_configs(&response, keys))
}

fn read_dynamic_configs(response: &DescribeConfigsResponse, keys: &[&str]) -> DynamicConfigs {
    let mut found = Vec::new();
    for result in &response.results {
        // Kafka's `ConfigSource`: 1 is a topic's own, 2 a broker's own.
        let own = result.configs.iter().filter(|config| matches!(config.config_source, 1 | 2));
        found.extend(own.filter_map(|config| {
            let value = config.value.as_ref()?.to_string();
            let is_requested = keys.contains(&config.name.as_str()) && !value.is_empty();
            is_requested.then(|| (result.resource_name.to_string(), config.name.to_string(), value))
        }));
    }
    found
}

/// The throttles of moves, now or earlier, and the permanent ones.
pub(super) fn fetch(
    transport: &mut dyn Transport,
) -> Result<ConfiguredReplicationThrottles, AdminError> {
    let cluster = fetch_metadata(None, transport)?;
    let mut brokers = Vec::new();
    let running = cluster.brokers.iter().map(|broker| BrokerId(broker.node_id.0));
    for (broker, rates) in fetch_rates(running, transport) {
        brokers.extend((!rates?.is_empty()).then_some(broker));
    }

    let (topics, mut permanent) = fetch_throttled_topics(&cluster, transport)?;
    if brokers.is_empty() {
        // Without rates they have no effect.
        permanent.clear();
    } else if !permanent.is_empty() {
        brokers.clear();
    }
    Ok(ConfiguredReplicationThrottles { brokers, topics, permanent })
}

/// Topics with a throttle for some replicas, and those with one for all.
fn fetch_throttled_topics(
    cluster: &MetadataResponse,
    transport: &mut dyn Transport,
) -> Result<(Vec<String>, Vec<String>), AdminError> {
    let names = cluster.topics.iter().filter_map(|topic| Some(topic.name.as_ref()?.0.to_string()));
    let names: Vec<String> = names.collect();

    let mut some = BTreeSet::new();
    let mut all = BTreeSet::new();
    for names in names.chunks(TOPICS_PER_REQUEST) {
        for (topic, _, value) in fetch_dynamic_configs(
            (TOPIC_RESOURCE, names),
            &[LEADER_REPLICAS, FOLLOWER_REPLICAS],
            DestinationBroker::Any,
            transport,
        )? {
            if value.trim() == ALL_REPLICAS {
                all.insert(topic)
            } else {
                some.insert(topic)
            };
        }
    }
    Ok((some.into_iter().filter(|topic| !all.contains(topic)).collect(), all.into_iter().collect()))
}

/// Topics that a move has left throttled, if nothing moves: a quick check, which skips clusters
/// with more topics than one request asks for.
pub(super) fn fetch_stale_throttled_topics(
    transport: &mut dyn Transport,
) -> Result<Vec<String>, AdminError> {
    let cluster = fetch_metadata(None, transport)?;
    if cluster.topics.len() > TOPICS_PER_REQUEST {
        return Ok(Vec::new());
    }
    let (topics, _) = fetch_throttled_topics(&cluster, transport)?;
    let is_needed =
        !topics.is_empty() && !partitions::fetch_moving_partitions(transport)?.is_empty();
    Ok(if is_needed { Vec::new() } else { topics })
}

/// Removes throttles.
pub(super) fn remove(
    found: &ConfiguredReplicationThrottles,
    transport: &mut dyn Transport,
) -> Result<(), AdminError> {
    for broker in &found.brokers {
        configs::alter_entity(
            &ConfigResourceArg::Broker((*broker).into()),
            &[],
            &RATE_CONFIGS.map(str::to_owned),
            transport,
        )?;
    }
    let keys = || vec![LEADER_REPLICAS.to_owned(), FOLLOWER_REPLICAS.to_owned()];
    let of_topic = |topic: &String| (ConfigResourceArg::Topic(topic.clone()), Vec::new(), keys());
    let changes: Vec<_> = found.topics.iter().map(of_topic).collect();
    changes
        .chunks(TOPICS_PER_REQUEST)
        .try_for_each(|changes| configs::alter_entities(changes, transport))
}
