//! What the metadata shows about the topic of a read: whether it exists, and which partitions have
//! no leader. The consumers themselves wait for both without end.

use kafkarium_client::metadata::ClientMetadataCache;
use kafkarium_client::{ClientStateMachineOutput, DestinationBroker, OutgoingClientRequest};
use kafkarium_protocol::codec::Response;
use kafkarium_protocol::error::ErrorCode;

/// A new topic may take this long to reach every broker, in milliseconds.
const PROPAGATION_MS: u64 = 1_000;
/// The pause between two requests, in milliseconds.
const RETRY_BACKOFF_MS: u64 = 100;
/// How long a request may take, in milliseconds.
const REQUEST_TIMEOUT_MS: u64 = 5_000;

/// Reads the Metadata responses of a job, and requests them while its consumer does not run yet.
#[derive(Debug, Clone)]
pub(super) struct TopicLookup {
    topic: String,
    /// Whether a broker has known the topic.
    pub(super) was_found: bool,
    /// Whether brokers have not known it for longer than a new topic needs.
    pub(super) is_missing: bool,
    /// The partitions without a leader in the last response.
    pub(super) leaderless: Vec<i32>,
    unknown_since_ms: Option<u64>,
    /// The ids count down, so that they differ from those of the consumer.
    last_call: u64,
    /// `None` while a request is in flight.
    request_at_ms: Option<u64>,
}

impl TopicLookup {
    pub(super) fn new(topic: &str) -> TopicLookup {
        TopicLookup {
            topic: topic.to_owned(),
            was_found: false,
            is_missing: false,
            leaderless: Vec::new(),
            unknown_since_ms: None,
            last_call: u64::MAX,
            request_at_ms: Some(0),
        }
    }

    /// Requests the metadata, if that is due.
    pub(super) fn poll(&mut self, now_ms: u64) -> ClientStateMachineOutput {
        let mut output = ClientStateMachineOutput::default();
        if self.request_at_ms.is_some_and(|at_ms| now_ms >= at_ms) {
            self.request_at_ms = None;
            self.last_call -= 1;
            output.requests.push(OutgoingClientRequest {
                id: self.last_call,
                to: DestinationBroker::Any,
                request: ClientMetadataCache::build_request(
                    Some(std::slice::from_ref(&self.topic)),
                    false,
                ),
                timeout_ms: REQUEST_TIMEOUT_MS,
                expects_response: true,
            });
        }
        output
    }

    /// Notes the end of a request. Returns whether it was its own.
    pub(super) fn on_request_ended(&mut self, now_ms: u64, call: u64) -> bool {
        let is_own = call == self.last_call;
        if is_own {
            self.request_at_ms = Some(now_ms + RETRY_BACKOFF_MS);
        }
        is_own
    }

    /// Reads a response to any request of the job.
    pub(super) fn on_response(&mut self, now_ms: u64, response: &Response) {
        let Response::Metadata(metadata) = response else { return };
        let mut topics = metadata.topics.iter();
        let found =
            topics.find(|topic| topic.name.as_ref().is_some_and(|name| *name.0 == *self.topic));
        let Some(topic) = found else { return };

        if ErrorCode::from_code(topic.error_code) == ErrorCode::UnknownTopicOrPartition {
            let since_ms = *self.unknown_since_ms.get_or_insert(now_ms);
            self.is_missing = now_ms >= since_ms + PROPAGATION_MS;
            return;
        }

        self.was_found = true;
        self.is_missing = false;
        self.unknown_since_ms = None;
        let leaderless = topic.partitions.iter().filter(|partition| partition.leader_id.0 < 0);
        self.leaderless = leaderless.map(|partition| partition.partition_index).collect();
        self.leaderless.sort_unstable();
    }
}
