//! The errors that a user injects, and the APIs whose requests can get one.
//!
//! Not here: the responses with such an error (`engine/injection`).

use kafkarium_protocol::api::{ApiKey, for_each_admin_api};
use kafkarium_protocol::error::ErrorCode;

/// The error that an active fault has chosen for a request. The host passes it to the broker.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ChosenError {
    pub error: ErrorCode,
    /// Only this topic of the request fails; `None`: all.
    pub topic: Option<String>,
}

/// The APIs whose errors belong to topics.
pub const TOPIC_APIS: [ApiKey; 7] = [
    ApiKey::Produce,
    ApiKey::Fetch,
    ApiKey::ListOffsets,
    ApiKey::Metadata,
    ApiKey::OffsetCommit,
    ApiKey::AddPartitionsToTxn,
    ApiKey::TxnOffsetCommit,
];

/// The other APIs of producers and consumers that can fail.
const OTHER_APIS: [ApiKey; 14] = [
    ApiKey::OffsetFetch,
    ApiKey::FindCoordinator,
    ApiKey::JoinGroup,
    ApiKey::Heartbeat,
    ApiKey::LeaveGroup,
    ApiKey::SyncGroup,
    ApiKey::InitProducerId,
    ApiKey::AddOffsetsToTxn,
    ApiKey::EndTxn,
    ApiKey::ConsumerGroupHeartbeat,
    ApiKey::ShareGroupHeartbeat,
    ApiKey::ShareFetch,
    ApiKey::ShareAcknowledge,
    ApiKey::StreamsGroupHeartbeat,
];

macro_rules! define_admin_apis {
    ($($name:ident, $by:ident, $request:ident;)*) => {
        const ADMIN_APIS: &[ApiKey] = &[$(ApiKey::$name,)*];
    };
}
for_each_admin_api!(define_admin_apis);

/// The APIs that can get an injected error: those of producers and consumers, and those of the
/// controller.
pub fn injectable_apis() -> impl Iterator<Item = ApiKey> {
    TOPIC_APIS.into_iter().chain(OTHER_APIS).chain(ADMIN_APIS.iter().copied())
}
