//! Creates topics automatically when a Metadata request names an unknown topic and allows it (a
//! flag from version 4 on, before that always), and `auto.create.topics.enable` is on (Kafka's
//! `AutoTopicCreationManager`). The response has the present metadata, and the client repeats the
//! request. `__consumer_offsets`, `__transaction_state` and `__share_group_state` are created in
//! the same way when a client looks for a coordinator, whatever the setting is.

use crate::active_controller::ControllerRequestOrigin;
use crate::broker::Broker;
use crate::group::OFFSETS_TOPIC;
use crate::io::Ctx;
use crate::rpc::RpcPurpose;
use crate::share::SHARE_TOPIC;
use crate::txn::TRANSACTIONS_TOPIC;
use kafka_protocol::messages::create_topics_request::{CreatableTopic, CreatableTopicConfig};
use kafka_protocol::messages::{CreateTopicsRequest, MetadataRequest, TopicName};
use kafka_protocol::protocol::StrBytes;
use kafkarium_base::config::ClusterConfig;
use kafkarium_base::time::Instant;
use kafkarium_protocol::api::ApiKey;
use kafkarium_protocol::codec::{AdminRequest, RequestHeader, Response};
use kafkarium_protocol::error::ErrorCode;
use kafkarium_protocol::peer::{ForwardRequest, PeerRequest};
use std::collections::{BTreeMap, BTreeSet};

/// How long to wait before a topic's creation is requested again, in milliseconds.
const RETRY_AFTER_MS: u64 = 1_000;

/// How long the reason of a failed creation is kept, in milliseconds: two of the longest heartbeat
/// intervals.
const ERROR_RETENTION_MS: u64 = 30_000;

/// A topic whose creation this broker has requested.
#[derive(Debug, Clone)]
pub(crate) struct AutoTopicCreation {
    /// When the request may be repeated.
    retry_at: Instant,
    /// Why the controller refused the last request.
    error: Option<String>,
}

impl AutoTopicCreation {
    /// Whether the broker can forget it.
    pub(crate) fn is_expired(&self, now: Instant) -> bool {
        self.retry_at.plus_millis(ERROR_RETENTION_MS) <= now
    }
}

/// Notes that topics are requested now, and drops expired attempts: a refused topic changes no
/// metadata, which would drop them too.
fn record_attempts(
    creations: &mut BTreeMap<String, AutoTopicCreation>,
    topics: &[CreatableTopic],
    now: Instant,
) {
    let retry_at = now.plus_millis(RETRY_AFTER_MS);
    for topic in topics {
        let creation = creations.entry(topic.name.to_string());
        creation.or_insert(AutoTopicCreation { retry_at, error: None }).retry_at = retry_at;
    }
    creations.retain(|_, creation| !creation.is_expired(now));
}

impl Broker {
    /// Requests the creation of missing topics in a Metadata request.
    pub(crate) fn auto_create_topics(
        &mut self,
        cx: &mut Ctx,
        header: &RequestHeader,
        request: &MetadataRequest,
    ) {
        let allowed = header.version < 4 || request.allow_auto_topic_creation;
        if !allowed || !self.config.cluster.auto_create_topics_enable {
            return;
        }

        let missing: BTreeSet<String> = request
            .topics
            .iter()
            .flatten()
            // With an id, the response and the check of rights ignore the name.
            .filter(|topic| topic.topic_id.is_nil())
            .filter_map(|topic| topic.name.as_ref())
            .map(|name| name.0.to_string())
            .filter(|name| self.should_create_topic(cx, name))
            .filter(|name| kafkarium_protocol::topic_names::is_valid_name(name))
            .collect();
        self.create_topics_with_defaults(cx, header, missing.into_iter().collect());
    }

    /// Creates a topic for coordinators, unless it exists or its creation was just requested.
    pub(crate) fn create_internal_topic(
        &mut self,
        cx: &mut Ctx,
        header: &RequestHeader,
        name: &str,
    ) {
        if self.should_create_topic(cx, name) {
            self.create_topics_with_defaults(cx, header, vec![name.to_owned()]);
        }
    }

    /// Creates the internal topics of a Kafka Streams application.
    pub(crate) fn create_streams_topics(
        &mut self,
        cx: &mut Ctx,
        header: &RequestHeader,
        topics: Vec<CreatableTopic>,
    ) {
        let missing: Vec<CreatableTopic> = topics
            .into_iter()
            .filter(|topic| self.should_create_topic(cx, topic.name.as_str()))
            .collect();
        self.send_create_topics(cx, header, missing);
    }

    /// Keeps the reasons for which the controller has refused topics.
    pub(crate) fn on_auto_create_response(&mut self, response: &Response) {
        let Response::CreateTopics(response) = response else { return };
        for topic in &response.topics {
            let Some(creation) = self.auto_creating.get_mut(topic.name.as_str()) else { continue };
            creation.error = match ErrorCode::from_code(topic.error_code) {
                ErrorCode::None | ErrorCode::TopicAlreadyExists => None,
                error => Some(topic.error_message.as_deref().unwrap_or(error.name()).to_owned()),
            };
        }
    }

    /// The topics whose creation has failed lately, each with the reason.
    pub(crate) fn auto_create_errors(&self, now: Instant) -> BTreeMap<String, String> {
        let recent = self.auto_creating.iter().filter(|(_, creation)| !creation.is_expired(now));
        recent
            .filter_map(|(name, creation)| {
                creation.error.as_ref().map(|error| (name.clone(), error.clone()))
            })
            .collect()
    }

    /// Whether a topic does not exist, and its creation was not just requested. After the pause an
    /// attempt counts as failed.
    fn should_create_topic(&self, cx: &Ctx, name: &str) -> bool {
        let is_in_flight =
            self.auto_creating.get(name).is_some_and(|creation| creation.retry_at > cx.now);
        !is_in_flight && !self.image.topic_ids.contains_key(name)
    }

    fn create_topics_with_defaults(
        &mut self,
        cx: &mut Ctx,
        header: &RequestHeader,
        names: Vec<String>,
    ) {
        let topics =
            names.iter().map(|name| build_creatable_topic(&self.config.cluster, name)).collect();
        self.send_create_topics(cx, header, topics);
    }

    fn send_create_topics(
        &mut self,
        cx: &mut Ctx,
        header: &RequestHeader,
        topics: Vec<CreatableTopic>,
    ) {
        let Some(controller) = self.controller_id() else { return };
        if topics.is_empty() {
            return;
        }
        record_attempts(&mut self.auto_creating, &topics, cx.now);

        let create = CreateTopicsRequest::default().with_topics(topics).with_timeout_ms(30_000);
        let create = AdminRequest::CreateTopics(create);
        let header = RequestHeader { api: ApiKey::CreateTopics, version: 7, ..header.clone() };
        let forward = ForwardRequest { header, request: create, principal: None };

        if controller == self.config.broker {
            self.handle_admin_locally(cx, ControllerRequestOrigin::AutoCreate, &forward);
        } else {
            let request = PeerRequest::Forward(Box::new(forward));
            let timeout_ms = self.config.cluster.peer_request_timeout_ms;
            self.rpc.send_request(cx, controller, RpcPurpose::AutoCreate, request, timeout_ms);
        }
    }
}

/// A topic for automatic creation: with the brokers' defaults, or with `offsets.topic.*`,
/// `transaction.state.log.*` or `share.coordinator.state.topic.*`.
fn build_creatable_topic(config: &ClusterConfig, name: &str) -> CreatableTopic {
    let topic =
        CreatableTopic::default().with_name(TopicName(StrBytes::from_string(name.to_owned())));
    let compacted = topic_config("cleanup.policy", "compact".to_owned());

    match name {
        OFFSETS_TOPIC => topic
            .with_num_partitions(config.offsets_topic_num_partitions)
            .with_replication_factor(config.offsets_topic_replication_factor)
            .with_configs(vec![
                compacted,
                topic_config("compression.type", "producer".to_owned()),
                topic_config("segment.bytes", config.offsets_topic_segment_bytes.to_string()),
            ]),
        TRANSACTIONS_TOPIC => topic
            .with_num_partitions(config.transaction_topic_num_partitions)
            .with_replication_factor(config.transaction_topic_replication_factor)
            .with_configs(vec![
                compacted,
                topic_config("compression.type", "uncompressed".to_owned()),
                topic_config("min.insync.replicas", config.transaction_topic_min_isr.to_string()),
                topic_config("segment.bytes", config.transaction_topic_segment_bytes.to_string()),
                topic_config("unclean.leader.election.enable", "false".to_owned()),
            ]),
        SHARE_TOPIC => topic
            .with_num_partitions(config.share.topic_num_partitions)
            .with_replication_factor(config.share.topic_replication_factor)
            .with_configs(vec![
                compacted,
                topic_config("min.insync.replicas", config.share.topic_min_isr.to_string()),
                topic_config("segment.bytes", config.share.topic_segment_bytes.to_string()),
            ]),
        _ => topic.with_num_partitions(-1).with_replication_factor(-1),
    }
}

fn topic_config(name: &'static str, value: String) -> CreatableTopicConfig {
    CreatableTopicConfig::default()
        .with_name(StrBytes::from_static_str(name))
        .with_value(Some(StrBytes::from_string(value)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn attempts_expire_without_a_change_of_the_metadata() {
        let mut creations = BTreeMap::new();
        for second in 0..1_000 {
            let topic = CreatableTopic::default()
                .with_name(TopicName(StrBytes::from_string(format!("t{second}"))));
            record_attempts(&mut creations, &[topic], Instant::from_millis(second * 1_000));
        }
        assert_eq!(creations.len() as u64, (RETRY_AFTER_MS + ERROR_RETENTION_MS) / 1_000);
    }
}
