//! A client that repeats the creation of topics until they exist, because a new cluster may not
//! have enough brokers yet.

use kafka_protocol::messages::CreateTopicsRequest;
use kafka_protocol::messages::create_topics_request::{CreatableTopic, CreatableTopicConfig};
use kafka_protocol::protocol::StrBytes;
use kafkarium_base::time::Instant;
use kafkarium_client::DestinationBroker;
use kafkarium_client::admin::RetryingAdminRequest;
use kafkarium_client::metadata::to_topic_name;
use kafkarium_protocol::codec::{Request, Response};
use kafkarium_protocol::error::ErrorCode;

/// Wait before a retry, in milliseconds.
const RETRY_BACKOFF_MS: u64 = 50;
/// How long the brokers may take, in milliseconds.
const TIMEOUT_MS: i32 = 5_000;

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct NewTopic {
    pub name: String,
    pub partitions: i32,
    /// How many replicas each has.
    pub replication_factor: i16,
    pub configs: Vec<(&'static str, String)>,
}

/// A simulated client that repeats CreateTopics until the topics exist.
#[derive(Debug, Clone)]
pub struct SimTopicCreator {
    pub(super) admin: RetryingAdminRequest,
    request: Request,
    retry_at: Option<Instant>,
    /// Whether all exist.
    pub(super) is_done: bool,
}

impl SimTopicCreator {
    /// A client that creates topics.
    pub fn new(topics: &[NewTopic]) -> SimTopicCreator {
        let config = |(name, value): &(&'static str, String)| {
            CreatableTopicConfig::default()
                .with_name(StrBytes::from_static_str(name))
                .with_value(Some(StrBytes::from_string(value.clone())))
        };
        let topic = |topic: &NewTopic| {
            CreatableTopic::default()
                .with_name(to_topic_name(&topic.name))
                .with_num_partitions(topic.partitions)
                .with_replication_factor(topic.replication_factor)
                .with_configs(topic.configs.iter().map(config).collect())
        };
        let topics = topics.iter().map(topic).collect();
        let request =
            CreateTopicsRequest::default().with_topics(topics).with_timeout_ms(TIMEOUT_MS);
        SimTopicCreator::from_request(Request::CreateTopics(request))
    }

    /// A client that creates topics with this request.
    pub fn from_request(request: Request) -> SimTopicCreator {
        SimTopicCreator {
            admin: SimTopicCreator::new_retrying_request(&request),
            request,
            retry_at: None,
            is_done: false,
        }
    }

    fn new_retrying_request(request: &Request) -> RetryingAdminRequest {
        RetryingAdminRequest::new(DestinationBroker::Any, request.clone(), u64::MAX)
    }

    pub(super) fn feed_client(&mut self, now: Instant) {
        if self.retry_at.is_some_and(|at| at <= now) {
            self.retry_at = None;
            self.admin = SimTopicCreator::new_retrying_request(&self.request);
        }
    }

    pub(super) fn collect_results(&mut self, now: Instant) {
        if self.is_done || self.retry_at.is_some() {
            return;
        }
        let Some(outcome) = &self.admin.outcome else { return };

        let exists = |code: i16| {
            matches!(ErrorCode::from_code(code), ErrorCode::None | ErrorCode::TopicAlreadyExists)
        };
        self.is_done = match outcome {
            Ok(Response::CreateTopics(response)) => {
                response.topics.iter().all(|topic| exists(topic.error_code))
            }
            _ => false,
        };
        if !self.is_done {
            self.retry_at = Some(now.plus_millis(RETRY_BACKOFF_MS));
        }
    }

    pub(super) fn next_wake(&self) -> Option<Instant> {
        self.retry_at
    }
}
