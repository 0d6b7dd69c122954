//! Settings with their sources.

use super::PolledClusterState;
use kafka_protocol::messages::DescribeConfigsResponse;
use kafka_protocol::messages::describe_configs_response::{
    DescribeConfigsResourceResult, DescribeConfigsResult,
};
use kafkarium_admin::permissions::{RequiredAcl, RequiredAclResource};
use kafkarium_base::config::{ClusterConfig, Timing, TopicConfig};
use kafkarium_engine::controller::configs::topic_config;
use kafkarium_engine::controller::record::ConfigResource;
use kafkarium_observer::observation::polled_topic_setting;
use kafkarium_protocol::error::ErrorCode;
use kafkarium_protocol::requests::TOPIC_RESOURCE;
use kafkarium_view::{AttachedClusterDataKind, TopicConfigRow, TopicConfigSourceView};
use std::collections::BTreeMap;

/// Kafka's `DescribeConfigsResponse.ConfigSource`.
const TOPIC_CONFIG: i8 = 1;
const DYNAMIC_BROKER_CONFIG: i8 = 2;
const DYNAMIC_DEFAULT_BROKER_CONFIG: i8 = 3;
const STATIC_BROKER_CONFIG: i8 = 4;

/// How many replicas have to be in sync for a write.
pub(crate) const MIN_ISR: &str = "min.insync.replicas";

fn to_topic_setting(entry: &DescribeConfigsResourceResult) -> Option<TopicConfigRow> {
    // Secrets are not shown, even if the cluster returns them.
    let value =
        if entry.is_sensitive { None } else { entry.value.as_ref().map(ToString::to_string) };
    let set_by = match entry.config_source {
        TOPIC_CONFIG => TopicConfigSourceView::Topic,
        DYNAMIC_BROKER_CONFIG | DYNAMIC_DEFAULT_BROKER_CONFIG => TopicConfigSourceView::Brokers,
        STATIC_BROKER_CONFIG => TopicConfigSourceView::Start,
        _ => TopicConfigSourceView::Default,
    };
    polled_topic_setting(entry.name.as_str(), value, set_by)
}

/// The value of a setting in a sentence.
fn format_value(value: Option<&str>) -> &str {
    match value {
        None => "none",
        Some(value) if value.trim().is_empty() => "empty",
        Some(value) => value,
    }
}

/// The resource whose ACLs decide whether these settings are returned.
fn acl_resource(result: &DescribeConfigsResult) -> RequiredAclResource {
    if result.resource_type == TOPIC_RESOURCE {
        RequiredAclResource::Topic(result.resource_name.to_string())
    } else {
        RequiredAclResource::Cluster
    }
}

impl PolledClusterState {
    /// The configuration of a topic, with Kafka's default for each setting that is not known.
    pub(crate) fn topic_config(&self, topic: &str) -> TopicConfig {
        topic_config(&self.image, &ClusterConfig::for_timing(Timing::Kafka, "", 1), topic)
    }

    /// Whether a topic is known to have `unclean.leader.election.enable=false`.
    pub(crate) fn forbids_unclean_election(&self, topic: &str) -> bool {
        let Some(settings) = self.settings.get(topic) else { return false };
        let setting = settings.iter().find(|one| one.name == "unclean.leader.election.enable");
        setting.is_some_and(|setting| setting.value.as_deref() == Some("false"))
    }

    /// Stores the settings of topics and brokers.
    pub(crate) fn on_describe_configs(&mut self, response: &DescribeConfigsResponse) {
        let part = AttachedClusterDataKind::Settings;
        self.clear_denial_if(part, |denied| {
            response.results.iter().any(|one| one.error_code == 0 && acl_resource(one) == *denied)
        });

        for result in &response.results {
            let is_topic = result.resource_type == TOPIC_RESOURCE;
            let name = result.resource_name.as_str();

            // A deleted topic is no error, whichever response is the first to show that.
            let is_deleted = !self.image.topic_ids.contains_key(name)
                || ErrorCode::from_code(result.error_code) == ErrorCode::UnknownTopicOrPartition;
            if is_topic && is_deleted {
                continue;
            }

            let remedy = if is_topic {
                "DescribeConfigs on the topics shows them"
            } else {
                "DescribeConfigs on the cluster shows those of brokers"
            };
            let right = || RequiredAcl::new("DescribeConfigs", acl_resource(result));
            if !self.check_success_with_acl(part, result.error_code, right, remedy) {
                continue;
            }

            if is_topic {
                self.update_topic_configs(result)
            } else {
                self.update_topic_defaults(result)
            }
        }
    }

    /// Stores the settings of a topic, and puts its overrides into the metadata image.
    fn update_topic_configs(&mut self, result: &DescribeConfigsResult) {
        let name = result.resource_name.to_string();
        let mut settings: Vec<TopicConfigRow> =
            result.configs.iter().filter_map(to_topic_setting).collect();
        settings.sort_by_key(|setting| (setting.set_by, setting.name));

        // Recorded states share the settings until they change.
        if self.settings.get(&name).is_none_or(|known| **known != *settings)
            && let Some(before) = self.settings.insert(name.clone(), settings.as_slice().into())
        {
            self.note_config_changes(&name, &before, &settings);
        }

        // A topic's settings include its inherited `min.insync.replicas`, even if those of brokers
        // are refused.
        let is_inherited = |setting: &TopicConfigRow| {
            setting.name == MIN_ISR && setting.set_by != TopicConfigSourceView::Default
        };
        let own = settings.into_iter().filter(|setting| {
            setting.set_by == TopicConfigSourceView::Topic || is_inherited(setting)
        });
        let own = own
            .map(|setting| (setting.name.to_owned(), setting.value.unwrap_or_default()))
            .collect();
        self.set_configs(ConfigResource::Topic(name), own);
    }

    /// Forgets the settings of a topic.
    pub(super) fn forget_topic_configs(&mut self, name: &str) {
        self.settings.remove(name);
        self.set_configs(ConfigResource::Topic(name.to_owned()), BTreeMap::new());
    }

    /// Describes each setting of a topic that has a new value, for the timeline.
    fn note_config_changes(
        &mut self,
        topic: &str,
        before: &[TopicConfigRow],
        after: &[TopicConfigRow],
    ) {
        for new in after {
            if let Some(old) = before.iter().find(|old| old.name == new.name)
                && old.value != new.value
            {
                let from = format_value(old.value.as_deref());
                let to = format_value(new.value.as_deref());
                self.config_changes.push(format!("{topic}: {} {from} → {to}", new.name));
            }
        }
    }

    /// The defaults of all topics, from the settings of one broker.
    fn update_topic_defaults(&mut self, result: &DescribeConfigsResult) {
        let is_set = |entry: &&DescribeConfigsResourceResult| {
            matches!(
                entry.config_source,
                DYNAMIC_BROKER_CONFIG | DYNAMIC_DEFAULT_BROKER_CONFIG | STATIC_BROKER_CONFIG
            ) && !entry.is_sensitive
        };
        let value = |entry: &DescribeConfigsResourceResult| {
            Some((entry.name.to_string(), entry.value.as_ref()?.to_string()))
        };
        self.set_configs(
            ConfigResource::Cluster,
            result.configs.iter().filter(is_set).filter_map(value).collect(),
        );
    }

    fn set_configs(&mut self, resource: ConfigResource, values: BTreeMap<String, String>) {
        let known = self.image.configs.get(&resource);
        if known.map_or(values.is_empty(), |known| *known == values) {
            return;
        }

        self.update_image(|image| {
            if values.is_empty() {
                image.configs.remove(&resource);
            } else {
                image.configs.insert(resource, values);
            }
        });
    }
}
