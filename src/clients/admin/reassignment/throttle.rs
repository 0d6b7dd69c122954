//! The throttles of moves, with the settings of `kafka-reassign-partitions.sh`: a rate on each
//! broker, and a list of replicas on each topic.
//!
//! Invariants: permanent throttles stay: one for all replicas of a topic (`*`), and the brokers'
//! rates while there is one. The lists of the topics are set first and removed last, so one request
//! finds every throttle that an interrupted move has left. The entries of partitions that still
//! move stay in the lists.
//!
//! Kafka does not record who has set a throttle. So a move reverts only what it has set itself, and
//! all other throttles stay until the user runs `reassign cancel`.
//!
//! Not here: when all moves have ended (`reassigner`).

use super::super::partitions::{self, RunningMoves};
use super::super::{
    AdminError, Transport, configs, fetch_metadata, send_request, unpack_response, with_retries,
};
use kafka_protocol::messages::{DescribeConfigsResponse, MetadataResponse};
use kafkarium_base::config_table::split_list;
use kafkarium_base::format::format_bytes;
use kafkarium_client::DestinationBroker;
use kafkarium_command::placement::{
    PartitionMove, THROTTLED_REPLICAS_BYTES_MAX, format_partition_names,
};
use kafkarium_command::values::{KeyValueArg, join_ids};
use kafkarium_command::{ConfigResourceArg, PartitionArg};
use kafkarium_protocol::codec::Request;
use kafkarium_protocol::ids::BrokerId;
use kafkarium_protocol::requests::{BROKER_RESOURCE, TOPIC_RESOURCE, describe_configs_request};
use std::collections::{BTreeMap, BTreeSet};
use std::iter;

const RATE_CONFIGS: [&str; 2] =
    ["leader.replication.throttled.rate", "follower.replication.throttled.rate"];
const LIST_CONFIGS: [&str; 2] =
    ["leader.replication.throttled.replicas", "follower.replication.throttled.replicas"];
/// All replicas of a topic.
const ALL_REPLICAS: &str = "*";
/// The most topics in one request.
const TOPICS_PER_REQUEST: usize = 500;

/// Throttles that are set.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(super) struct ConfiguredReplicationThrottles {
    /// The brokers with a rate that can be removed.
    brokers: Vec<BrokerId>,
    topics: Vec<String>,
    /// Topics with a permanent throttle. The rates belong to it, and `brokers` is empty.
    permanent: Vec<String>,
    /// The rates on all running brokers.
    rates: DynamicConfigs,
    /// The lists of replicas on `topics`.
    lists: DynamicConfigs,
}

impl ConfiguredReplicationThrottles {
    /// A sentence that names them, and the command that removes them.
    pub(super) fn describe(&self) -> String {
        format!("{}: `reassign cancel` removes them", describe_places(&self.brokers, &self.topics))
    }

    /// Whether moves have left no throttles.
    pub(super) fn is_empty(&self) -> bool {
        self.brokers.is_empty() && self.topics.is_empty()
    }

    /// Reads the throttles of all topics.
    fn fetch_lists(
        &mut self,
        cluster: &MetadataResponse,
        transport: &mut dyn Transport,
    ) -> Result<(), AdminError> {
        let names = cluster.topics.iter().filter_map(|topic| topic.name.as_ref());
        let names = Vec::from_iter(names.map(|name| name.0.to_string()));
        for names in names.chunks(TOPICS_PER_REQUEST) {
            let resources = (TOPIC_RESOURCE, names);
            let to = DestinationBroker::Any;
            self.lists.extend(fetch_dynamic_configs(resources, &LIST_CONFIGS, to, transport)?);
        }

        let for_all = self.lists.iter().filter(|(.., list)| list.trim() == ALL_REPLICAS);
        let permanent = BTreeSet::from_iter(for_all.map(|(topic, ..)| topic.clone()));
        self.lists.retain(|(topic, ..)| !permanent.contains(topic));
        let topics = BTreeSet::from_iter(self.lists.iter().map(|(topic, ..)| topic.clone()));
        self.topics = Vec::from_iter(topics);
        self.permanent = Vec::from_iter(permanent);
        Ok(())
    }

    /// The lowest rate of a broker, in bytes per second.
    fn lowest_rate(&self) -> Option<u64> {
        self.rates.iter().filter_map(|(.., rate)| rate.trim().parse().ok()).min()
    }

    /// The rate at which a broker may receive the new replicas of these topics, in bytes per
    /// second; `None` unless all of them are throttled.
    pub(super) fn follower_rate<'a>(
        &self,
        broker: BrokerId,
        mut topics: impl Iterator<Item = &'a String>,
    ) -> Option<u64> {
        let [_, follower_rate] = RATE_CONFIGS;
        let broker = broker.to_string();
        let (.., rate) =
            self.rates.iter().find(|(name, key, _)| *name == broker && key == follower_rate)?;

        let is_throttled = |topic| self.topics.contains(topic) || self.permanent.contains(topic);
        if topics.all(is_throttled) { rate.trim().parse().ok() } else { None }
    }

    /// The rate that a move with the rate `new` would replace, in bytes per second.
    pub(super) fn rate_replaced_by(&self, new: u64) -> Option<u64> {
        let is_in_use = self.permanent.is_empty() && !self.topics.is_empty();
        self.lowest_rate().filter(|old| is_in_use && *old != new)
    }

    /// A sentence about the rates that no command about moves changes, if there are any.
    pub(super) fn describe_permanent_rates(&self) -> Option<String> {
        if self.permanent.is_empty() {
            return None;
        }

        let rate = self.lowest_rate()?;
        let mut brokers = Vec::from_iter(self.rates.iter().map(|(broker, ..)| broker.as_str()));
        brokers.dedup();
        Some(format!(
            "the throttle rate of {}/s stays on {} {}, because all replicas of {} are throttled \
             (`*`). It applies to moves in place of --throttle; `config alter broker` changes it",
            format_bytes(rate),
            if brokers.len() == 1 { "broker" } else { "brokers" },
            brokers.join(","),
            format_partition_names(&self.permanent)
        ))
    }

    /// Only what belongs to some partitions: their entries in the lists, and the rates if there is
    /// no other entry. The result has the lists as they remain.
    pub(super) fn restricted_to(mut self, partitions: &[PartitionArg]) -> Self {
        let mut has_other_entries = false;
        self.lists.retain_mut(|(topic, _, list)| {
            let (own, others): (Vec<&str>, Vec<&str>) = split_list(list).partition(|entry| {
                partition_of_entry(topic, entry).is_some_and(|named| partitions.contains(&named))
            });
            has_other_entries |= !others.is_empty();
            let is_changed = !own.is_empty();
            *list = others.join(",");
            is_changed
        });

        self.topics.retain(|name| self.lists.iter().any(|(topic, ..)| topic == name));
        if has_other_entries || self.topics.is_empty() {
            self.brokers.clear();
        }
        self
    }

    /// Removes them. With `keeps_lists`, a list that has entries is set to those.
    pub(super) fn remove(
        &self,
        keeps_lists: bool,
        transport: &mut dyn Transport,
    ) -> Result<(), AdminError> {
        for broker in &self.brokers {
            configs::alter_entity(
                &ConfigResourceArg::Broker((*broker).into()),
                &[],
                &RATE_CONFIGS.map(str::to_owned),
                transport,
            )?;
        }

        let of_topic = |name: &String| {
            let entity = ConfigResourceArg::Topic(name.clone());
            if !keeps_lists {
                return (entity, Vec::new(), LIST_CONFIGS.map(str::to_owned).to_vec());
            }
            let lists = self.lists.iter().filter(|(topic, ..)| topic == name);
            let (emptied, rest): (Vec<_>, Vec<_>) = lists.partition(|(.., list)| list.is_empty());
            let set = rest.into_iter().map(|(_, key, list)| new_setting(key, list.clone()));
            (entity, set.collect(), emptied.into_iter().map(|(_, key, _)| key.clone()).collect())
        };
        let changes: Vec<_> = self.topics.iter().map(of_topic).collect();
        changes
            .chunks(TOPICS_PER_REQUEST)
            .try_for_each(|changes| configs::alter_entities(changes, transport))
    }
}

/// Says where throttles are set.
fn describe_places(brokers: &[BrokerId], topics: &[String]) -> String {
    const NAMED_TOPICS_MAX: usize = 10;

    let mut places = Vec::new();
    match brokers {
        [] => {}
        [broker] => places.push(format!("broker {broker}")),
        brokers => places.push(format!("brokers {}", join_ids(brokers))),
    }
    places.extend(topics.iter().take(NAMED_TOPICS_MAX).map(|name| format!("topic {name}")));
    if let more @ 1.. = topics.len().saturating_sub(NAMED_TOPICS_MAX) {
        places.push(format!("and {more} more"));
    }
    format!("throttles are still set on {}", places.join(", "))
}

/// The partition of an entry `PARTITION:BROKER` in a list of a topic.
fn partition_of_entry(topic: &str, entry: &str) -> Option<PartitionArg> {
    let partition = entry.split_once(':')?.0.parse().ok()?;
    Some(PartitionArg { topic: topic.to_owned(), partition })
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
    /// A sentence about those rates.
    pub(super) permanent_rates: Option<String>,
    /// Whether nothing moved before the first batch.
    began_alone: bool,
    /// The topics that got lists of replicas.
    topics: BTreeSet<String>,
    /// The throttles that they have replaced, unless those belonged to other moves.
    replaced: Vec<(ConfigResourceArg, KeyValueArg)>,
}

impl AppliedReassignmentThrottles {
    /// Says where they are set; `None` if nothing was changed.
    pub(super) fn describe(&self) -> Option<String> {
        let topics = Vec::from_iter(self.topics.iter().cloned());
        (!self.brokers.is_empty() || !topics.is_empty())
            .then(|| describe_places(&self.brokers, &topics))
    }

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
        let changes: Vec<_> = existing
            .map(|topic| self.inverse(ConfigResourceArg::Topic(topic.clone()), LIST_CONFIGS))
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
/// it has a permanent throttle. If that fails and nothing is `running` yet, all is undone.
/// `before`: the throttles of earlier batches of the same moves.
pub(super) fn set(
    rate: u64,
    moves: &[&PartitionMove],
    running: &RunningMoves,
    before: Option<&AppliedReassignmentThrottles>,
    transport: &mut dyn Transport,
) -> Result<AppliedReassignmentThrottles, AdminError> {
    let alone = running.is_empty();
    let brokers = fetch_running_brokers(transport)?;
    let mut applied = match before {
        Some(before) => before.clone(),
        None => {
            let found = match fetch(transport) {
                Err(error) if error.may_wait_for_zookeeper => return Err(error),
                // Without the right to read settings we assume no permanent throttle.
                found => found.or_else(AdminError::default_unless_retriable)?,
            };
            AppliedReassignmentThrottles {
                permanent_rates: found.describe_permanent_rates(),
                permanent: found.permanent,
                ..AppliedReassignmentThrottles::default()
            }
        }
    };
    let brokers = if applied.permanent.is_empty() { brokers } else { Vec::new() };

    let mut topics: BTreeMap<&str, [Vec<String>; 2]> = BTreeMap::new();
    for planned in moves {
        let lists = topics.entry(&planned.current.partition.topic).or_default();
        iter::zip(lists, planned.throttled_replicas()).for_each(|(list, new)| list.extend(new));
    }

    let names: Vec<String> = topics.keys().map(|topic| (*topic).to_owned()).collect();
    let topic_overrides = fetch_dynamic_configs(
        (TOPIC_RESOURCE, &names),
        &LIST_CONFIGS,
        DestinationBroker::Any,
        transport,
    );
    let topic_overrides = match topic_overrides {
        Err(error) if error.may_wait_for_zookeeper => return Err(error),
        // Lists that are not read would lose the entries of other moves.
        Err(error) if error.is_retriable && !alone => return Err(error),
        found => found.unwrap_or_default(),
    };
    let is_permanent = |topic: &str| {
        topic_overrides.iter().any(|(name, _, value)| name == topic && value.trim() == ALL_REPLICAS)
    };

    let own = BTreeSet::from_iter(moves.iter().map(|planned| &planned.current.partition));
    let is_other_move = |named: PartitionArg| running.contains_key(&named) && !own.contains(&named);
    let mut changes = Vec::new();
    for (topic, lists) in topics.into_iter().filter(|(topic, _)| !is_permanent(topic)) {
        let mut set = Vec::new();
        for (key, mut entries) in iter::zip(LIST_CONFIGS, lists) {
            let present = topic_overrides.iter().filter(|(name, of, _)| name == topic && of == key);
            let present = present.flat_map(|(.., list)| split_list(list));
            let kept =
                present.filter(|entry| partition_of_entry(topic, entry).is_some_and(is_other_move));
            entries.extend(kept.map(str::to_owned));

            let list = entries.join(",");
            if list.len() > THROTTLED_REPLICAS_BYTES_MAX {
                return Err(AdminError::new(format!(
                    "too many replicas of {topic} would be throttled at once: use a smaller \
                     --batch, or wait for the moves in progress"
                )));
            }
            set.push(new_setting(key, list));
        }
        changes.push((ConfigResourceArg::Topic(topic.to_owned()), set, Vec::new()));
    }

    // Remember what is changed and overwritten, so that it can be reverted.
    applied.topics.extend(names.into_iter().filter(|topic| !is_permanent(topic)));
    if before.map_or(alone, |before| before.began_alone) {
        applied.began_alone = true;
        let is_new = |topic: &String| before.is_none_or(|before| !before.topics.contains(topic));
        let is_idle = |topic: &String| running.keys().all(|named| named.topic != *topic);
        for (topic, key, value) in topic_overrides {
            if is_new(&topic) && is_idle(&topic) {
                applied
                    .replaced
                    .push((ConfigResourceArg::Topic(topic), KeyValueArg { key, value }));
            }
        }
    }
    if alone && before.is_none() {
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
    let mut found = ConfiguredReplicationThrottles::default();
    let running = cluster.brokers.iter().map(|broker| BrokerId(broker.node_id.0));
    for (broker, rates) in fetch_rates(running, transport) {
        let rates = rates?;
        found.brokers.extend((!rates.is_empty()).then_some(broker));
        found.rates.extend(rates);
    }

    found.fetch_lists(&cluster, transport)?;
    if found.brokers.is_empty() {
        // Without rates they have no effect.
        found.permanent.clear();
    } else if !found.permanent.is_empty() {
        found.brokers.clear();
    }
    Ok(found)
}

/// The throttles that a move has left on topics, if nothing moves: a quick check, which skips
/// clusters with more topics than one request asks for.
pub(super) fn fetch_stale_lists(
    transport: &mut dyn Transport,
) -> Result<ConfiguredReplicationThrottles, AdminError> {
    let cluster = fetch_metadata(None, transport)?;
    let mut found = ConfiguredReplicationThrottles::default();
    if cluster.topics.len() <= TOPICS_PER_REQUEST {
        found.fetch_lists(&cluster, transport)?;
    }

    let is_needed = !found.is_empty() && !partitions::fetch_running_moves(transport)?.is_empty();
    Ok(if is_needed { ConfiguredReplicationThrottles::default() } else { found })
}
