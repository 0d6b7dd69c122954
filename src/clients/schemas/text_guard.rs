//! [`PlainTextGuard`]: keeps `produce` and the inserts of `sql` from writing text where the
//! registry has a schema, because the topic's consumers could not decode it.

use super::TopicSchemas;
use super::cache::RegistryError;
use super::wire::{self, KeyOrValue};
use bytes::Bytes;
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::sync::Arc;

/// Why text is not written. A command adds the options that help.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum TextRefusal {
    #[error(
        "{topic} has the registered schema {subject}, so its consumers cannot decode a {} that is \
         text",
        .part.name()
    )]
    HasSchema { topic: String, part: KeyOrValue, subject: String },
    #[error("it is unknown whether {topic} has a schema ({cause})")]
    Unknown { topic: String, cause: RegistryError },
}

/// Whether the registry has the subject of a topic's keys, and that of its values. `None`: it was
/// not asked yet.
type TopicSubjects = [Option<Result<bool, RegistryError>>; 2];

/// Checks the keys and values that one command writes.
#[derive(Debug)]
pub struct PlainTextGuard {
    schemas: Arc<TopicSchemas>,
    /// For each topic that the command has named.
    subjects: Mutex<BTreeMap<String, TopicSubjects>>,
}

impl PlainTextGuard {
    /// A guard that has not asked the registry yet.
    pub fn new(schemas: Arc<TopicSchemas>) -> PlainTextGuard {
        PlainTextGuard { schemas, subjects: Mutex::default() }
    }

    /// Whether the keys or values of a topic have a schema in the registry, and no schema file.
    /// The registry is asked once.
    fn has_registered_schema(&self, topic: &str, part: KeyOrValue) -> Result<bool, RegistryError> {
        let (Some(registry), None) =
            (&self.schemas.registry, self.schemas.file_serializer(topic, part))
        else {
            return Ok(false);
        };

        let mut subjects = self.subjects.lock();
        let index = usize::from(part == KeyOrValue::Value);
        if let Some(known) = subjects.get(topic).and_then(|parts| parts[index].clone()) {
            return known;
        }
        let found = registry.has_subject(&subject_of(topic, part));
        subjects.entry(topic.to_owned()).or_default()[index] = Some(found.clone());
        found
    }

    /// Whether [`PlainTextGuard::check`] refuses some keys or values of a topic. May wait for the
    /// registry.
    pub fn may_refuse(&self, topic: &str, part: KeyOrValue) -> bool {
        self.has_registered_schema(topic, part) != Ok(false)
    }

    /// Checks a key or value that no schema has encoded, of a record with these headers. May wait
    /// for the registry.
    ///
    /// # Errors
    /// If it is text, and the topic has or may have a registered schema for it.
    pub fn check(
        &self,
        topic: &str,
        part: KeyOrValue,
        bytes: Option<&[u8]>,
        headers: &[(String, Option<Bytes>)],
    ) -> Result<(), TextRefusal> {
        // Encoded bytes can happen to be UTF-8.
        let Some(bytes) = bytes else { return Ok(()) };
        if wire::split_schema_id(bytes).is_some() || std::str::from_utf8(bytes).is_err() {
            return Ok(());
        }

        let unknown = |cause| TextRefusal::Unknown { topic: topic.to_owned(), cause };
        if !self.has_registered_schema(topic, part).map_err(unknown)? {
            return Ok(());
        }

        // Decoded text keeps the header that names its schema, so that alone is no proof.
        if let id_header @ Some(_) = wire::id_header(headers, part) {
            self.schemas.require_schema(topic, part, bytes, id_header).map_err(unknown)?;
            if matches!(self.schemas.decode(topic, part, bytes, id_header), Some(Ok(_))) {
                return Ok(());
            }
        }
        let subject = subject_of(topic, part);
        Err(TextRefusal::HasSchema { topic: topic.to_owned(), part, subject })
    }
}

/// The subject of a topic's keys or values, by Confluent's default strategy.
fn subject_of(topic: &str, part: KeyOrValue) -> String {
    format!("{topic}-{}", part.name())
}
