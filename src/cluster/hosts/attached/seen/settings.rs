//! Settings with their sources.

use super::super::requests::TOPIC;
use super::Seen;
use crate::common::admin::rights::{Resource, Right};
use crate::common::picture::view::{Part, SetBy, TopicSetting};
use crate::engine::controller::config_table::{self, Scope};
use crate::engine::controller::record::ConfigResource;
use crate::sorted::{SortedMap, SortedSet, Sorting};
use kafka_protocol::messages::DescribeConfigsResponse;
use kafka_protocol::messages::describe_configs_response::{DescribeConfigsResourceResult, DescribeConfigsResult};
use std::sync::{Mutex, PoisonError};

/// Kafka's `DescribeConfigsResponse.ConfigSource`.
const OF_TOPIC: i8 = 1;
const OF_BROKER: i8 = 2;
const OF_BROKERS: i8 = 3;
const OF_START: i8 = 4;
/// The most names that are not Kafka's own: a service has a handful.
const FOREIGN_MAX: usize = 1_000;

/// How many replicas have to be in sync for a write.
pub(in super::super) const MIN_ISR: &str = "min.insync.replicas";

/// A name that is not in our table, for as long as the program runs.
fn foreign(name: &str) -> Option<&'static str> {
    static NAMES: Mutex<SortedSet<&'static str>> = Mutex::new(SortedSet::new());
    let mut names = NAMES.lock().unwrap_or_else(PoisonError::into_inner);
    if let Some(known) = names.get(name) {
        return Some(known);
    }
    (names.len() < FOREIGN_MAX).then(|| {
        let name: &'static str = Box::leak(name.to_owned().into_boxed_str());
        names.insert(name);
        name
    })
}

/// What a setting means in Kafka: the text after the semicolon is about our own brokers.
fn meaning(doc: &'static str) -> &'static str {
    doc.split(';').next().unwrap_or(doc).trim_end_matches('.')
}

fn setting(told: &DescribeConfigsResourceResult) -> Option<TopicSetting> {
    let def = config_table::find(Scope::Topic, told.name.as_str());
    // Secrets are not shown, even if the cluster returns them.
    let value = told.value.as_ref().filter(|_| !told.is_sensitive).map(ToString::to_string);
    Some(TopicSetting {
        name: def.map(|def| def.name).or_else(|| foreign(told.name.as_str()))?,
        value,
        set_by: match told.config_source {
            OF_TOPIC => SetBy::Topic,
            OF_BROKER | OF_BROKERS => SetBy::Brokers,
            OF_START => SetBy::Start,
            _ => SetBy::Default,
        },
        default: def.and_then(|def| def.default),
        doc: def.map_or("A setting of this service, not of Kafka's own", |def| meaning(def.doc)),
    })
}

impl Seen {
    /// Takes settings of topics and brokers in.
    pub(in super::super) fn take_settings(&mut self, response: &DescribeConfigsResponse) {
        for result in &response.results {
            let is_topic = result.resource_type == TOPIC;
            let remedy = match is_topic {
                true => "DescribeConfigs on the topics shows them",
                false => "DescribeConfigs on the cluster shows those of brokers",
            };
            // A topic that was deleted after the request is no error.
            let is_gone = is_topic && !self.image.topic_ids.contains_key(result.resource_name.as_str());
            let right = || {
                let name = result.resource_name.to_string();
                Right::new("DescribeConfigs", if is_topic { Resource::Topic(name) } else { Resource::Cluster })
            };
            if is_gone || !self.check_right(Part::Settings, result.error_code, right, remedy) {
                continue;
            }
            if is_topic { self.take_topic_settings(result) } else { self.take_broker_settings(result) }
        }
    }

    fn take_topic_settings(&mut self, result: &DescribeConfigsResult) {
        let name = result.resource_name.to_string();
        let mut settings: Vec<TopicSetting> = result.configs.iter().filter_map(setting).collect();
        settings.order_by_key(|setting| (setting.set_by, setting.name));
        let before = self.settings.insert(name.clone(), settings.as_slice().into());
        for setting in before.iter().flat_map(|_| &settings) {
            let old = before.iter().flat_map(|before| before.iter()).find(|old| old.name == setting.name);
            if let Some(old) = old.filter(|old| old.value != setting.value) {
                let told = |value: &Option<String>| value.clone().unwrap_or_else(|| "none".to_owned());
                self.reset.push(format!("{name}: {} {} → {}", setting.name, told(&old.value), told(&setting.value)));
            }
        }
        // A topic's settings include its inherited `min.insync.replicas`, even if those of brokers are refused.
        let is_inherited = |setting: &TopicSetting| setting.name == MIN_ISR && setting.set_by != SetBy::Default;
        let own = settings.into_iter().filter(|setting| setting.set_by == SetBy::Topic || is_inherited(setting));
        let own = own.map(|setting| (setting.name.to_owned(), setting.value.unwrap_or_default())).collect();
        self.set(ConfigResource::Topic(name), own);
    }

    /// The defaults of all topics, from the settings of one broker.
    fn take_broker_settings(&mut self, result: &DescribeConfigsResult) {
        let is_set = |told: &&DescribeConfigsResourceResult| {
            matches!(told.config_source, OF_BROKER | OF_BROKERS | OF_START) && !told.is_sensitive
        };
        let value =
            |told: &DescribeConfigsResourceResult| Some((told.name.to_string(), told.value.as_ref()?.to_string()));
        self.set(ConfigResource::Cluster, result.configs.iter().filter(is_set).filter_map(value).collect());
    }

    fn set(&mut self, resource: ConfigResource, values: SortedMap<String, String>) {
        let known = self.image.configs.get(&resource);
        if known.map_or(values.is_empty(), |known| *known == values) {
            return;
        }
        self.change(|image| {
            if values.is_empty() {
                image.configs.remove(&resource);
            } else {
                image.configs.insert(resource, values);
            }
        });
    }
}
