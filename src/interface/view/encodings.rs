//! The schemas with which the consumers of a topic expect its keys and values to be encoded.
//!
//! Not here: the formats, and the requests to a registry (`schemas`).

use kafkarium_command::{DisplayRecord, RawRecordFields};
use std::fmt::Debug;
use std::sync::Arc;

/// The schema of a topic's keys or of its values. No method waits for a registry.
pub trait FieldEncoding: Debug + Send + Sync {
    /// Its format, or the name of its file: `Avro`, `order.proto`.
    fn name(&self) -> &str;

    /// Where it comes from: `orders-value, version 3`.
    fn origin(&self) -> &str;

    /// The bytes for a typed text.
    ///
    /// # Errors
    /// What does not fit the schema.
    fn encode(&self, text: &str) -> Result<Vec<u8>, String>;

    /// The header in which another producer may have named its schema for this field.
    fn id_header_name(&self) -> &'static str;

    /// Whether the field of a record names no schema, although its consumers need that.
    fn is_missing_in(&self, record: &DisplayRecord) -> bool;
}

/// The schemas of a topic. The default has none.
#[derive(Debug, Clone, Default)]
pub struct TopicEncodings {
    pub key: Option<Arc<dyn FieldEncoding>>,
    pub value: Option<Arc<dyn FieldEncoding>>,
    /// Why the registry has not reported whether there is a further one.
    pub registry_error: Option<String>,
}

/// Asks for the schemas of a topic.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TopicEncodingsRequest {
    pub topic: String,
    /// A record that is edited. Its own schemas apply if no subject is named after the topic.
    pub record: Option<RawRecordFields>,
}
