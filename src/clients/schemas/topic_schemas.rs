//! [`TopicSchemas`]: decodes the keys and values of topics, with schema files and with a registry.
//!
//! Invariant: a record that cannot be decoded is returned with the reason. A caller that selects,
//! counts or commits records first calls [`TopicSchemas::require_schema`], so that it does not take
//! a failure of the registry for a record that does not fit.

use super::cache::{RegistryError, SchemaCache};
use super::local::LocalSchema;
use super::wire::{self, KeyOrValue, SchemaId};
use super::{SchemaMismatchError, SchemaSerializer};
use bytes::Bytes;
use kafkarium_client::consumer::ConsumerRecord;
use kafkarium_command::client_faults::matches_id;
use kafkarium_protocol::records::Record;
use std::sync::Arc;

/// A schema file, and the records that it is for.
#[derive(Debug, Clone)]
pub struct TopicSchemaFile {
    /// A topic's name, or a prefix and `*`.
    topics: String,
    part: KeyOrValue,
    schema: Arc<LocalSchema>,
    serializer: SchemaSerializer,
}

impl TopicSchemaFile {
    /// A file for the keys or values of `topics`: a topic's name, or a prefix and `*`.
    pub fn new(topics: String, part: KeyOrValue, schema: LocalSchema) -> TopicSchemaFile {
        let schema = Arc::new(schema);
        TopicSchemaFile {
            topics,
            part,
            serializer: SchemaSerializer::for_file(Arc::clone(&schema)),
            schema,
        }
    }

    /// Whether it is for these records, unless another file matches more closely.
    pub fn applies_to(&self, topic: &str, part: KeyOrValue) -> bool {
        self.part == part && self.specificity(topic).is_some()
    }

    /// How closely it matches a topic: a name wins over a prefix, and a long prefix over a short
    /// one.
    fn specificity(&self, topic: &str) -> Option<usize> {
        let rank = self.topics.strip_suffix('*').map_or(usize::MAX, str::len);
        matches_id(&self.topics, topic).then_some(rank)
    }
}

/// The schemas of a cluster's records. The default has none.
#[derive(Debug, Clone, Default)]
pub struct TopicSchemas {
    /// For records that start with the id of their schema.
    pub registry: Option<Arc<SchemaCache>>,
    pub files: Vec<TopicSchemaFile>,
}

impl TopicSchemas {
    /// Whether it has neither a registry nor files.
    pub fn is_empty(&self) -> bool {
        self.registry.is_none() && self.files.is_empty()
    }

    fn find_file(&self, topic: &str, part: KeyOrValue) -> Option<&TopicSchemaFile> {
        let files = self.files.iter().filter(|file| file.part == part);
        let best = files
            .filter_map(|file| Some((file.specificity(topic)?, file)))
            .max_by_key(|(rank, _)| *rank);
        best.map(|(_, file)| file)
    }

    /// The serializer of the schema file for the keys or values of a topic, if they have one.
    pub fn file_serializer(&self, topic: &str, part: KeyOrValue) -> Option<&SchemaSerializer> {
        self.find_file(topic, part).map(|file| &file.serializer)
    }

    /// The name of that file, without its folder.
    pub fn file_name(&self, topic: &str, part: KeyOrValue) -> Option<&str> {
        self.find_file(topic, part).map(|file| file.schema.name())
    }

    /// Replaces a key or value by its encoding, if its topic has a schema file for it.
    ///
    /// # Errors
    /// Why it does not fit the schema.
    pub fn encode_in_place(
        &self,
        topic: &str,
        part: KeyOrValue,
        bytes: &mut Option<Bytes>,
    ) -> Result<(), String> {
        match self.file_serializer(topic, part) {
            Some(serializer) => serializer.serialize_in_place(part, bytes),
            None => Ok(()),
        }
    }

    /// The registry that [`TopicSchemas::decode`] asks for a key or value, and the schema's id.
    fn registered_id(
        &self,
        topic: &str,
        part: KeyOrValue,
        bytes: &[u8],
        id_header: Option<&Bytes>,
    ) -> Option<(&SchemaCache, SchemaId)> {
        let registry = self.registry.as_deref()?;
        if let Some((id, _)) = id_header.and_then(|header| wire::split_id_header(header)) {
            return Some((registry, id));
        }

        let (id, _) = wire::split_schema_id(bytes)?;
        let fits_file = |file: &TopicSchemaFile| file.schema.decode_to_json(bytes).is_ok();
        if self.find_file(topic, part).is_some_and(fits_file) {
            return None;
        }
        Some((registry, SchemaId::Number(id)))
    }

    /// Waits until the registry has returned the schema of a key or value, or reported that it has
    /// none. An error of [`TopicSchemas::decode`] then means that the bytes do not fit.
    ///
    /// # Errors
    /// If the registry still fails after some seconds of retries.
    pub fn require_schema(
        &self,
        topic: &str,
        part: KeyOrValue,
        bytes: &[u8],
        id_header: Option<&Bytes>,
    ) -> Result<(), RegistryError> {
        let Some((registry, id)) = self.registered_id(topic, part, bytes, id_header) else {
            return Ok(());
        };
        registry.require_answer(id).map_err(|reason| {
            RegistryError(format!("a {} of {topic} cannot be decoded: {reason}", part.name()))
        })
    }

    /// The same for some parts of a record.
    ///
    /// # Errors
    /// If the registry still fails after some seconds of retries.
    pub fn require_schemas(
        &self,
        read: &ConsumerRecord,
        parts: &[KeyOrValue],
    ) -> Result<(), RegistryError> {
        encoded_parts(&read.record, parts).try_for_each(|(part, bytes, id_header)| {
            self.require_schema(&read.partition.topic, part, bytes, id_header)
        })
    }

    /// Whether a failure of the registry keeps some of these parts of a record from being decoded.
    /// It does not retry.
    pub fn lacks_schemas(&self, read: &ConsumerRecord, parts: &[KeyOrValue]) -> bool {
        encoded_parts(&read.record, parts).any(|(part, bytes, id_header)| {
            self.registered_id(&read.partition.topic, part, bytes, id_header)
                .is_some_and(|(registry, id)| !registry.has_answer(id))
        })
    }

    /// A key or value as JSON, or why it cannot be decoded. `None`: it has no schema. May
    /// wait for the registry. `id_header` is that of [`wire::id_header`].
    pub fn decode(
        &self,
        topic: &str,
        part: KeyOrValue,
        bytes: &[u8],
        id_header: Option<&Bytes>,
    ) -> Option<Result<String, String>> {
        let id_header = id_header.map(|header| &header[..]);
        let by_registry = || self.registry.as_ref()?.decode(bytes, id_header);
        let Some(TopicSchemaFile { schema, .. }) = self.find_file(topic, part) else {
            return by_registry();
        };

        // The registry has the writer's own schema, so it precedes the file.
        let by_writer = || by_registry()?.ok().map(Ok);
        let decoded = match id_header.and_then(wire::split_id_header) {
            Some((_, indexes)) => {
                by_writer().unwrap_or_else(|| schema.decode_after_id(&[indexes, bytes].concat()))
            }
            // A plain Avro value can start like a prefix, so it comes first.
            None => (schema.decode_to_json(bytes)).or_else(|error| {
                by_writer().or_else(|| schema.decode_prefixed(bytes)).unwrap_or(Err(error))
            }),
        };
        Some(decoded.map_err(|error: SchemaMismatchError| format!("{}: {error}", schema.name())))
    }

    /// Replaces a record's key and value by their JSON, and an invalid one by the reason and its
    /// bytes. False if neither has a schema.
    pub fn decode_in_place(&self, record: &mut ConsumerRecord) -> bool {
        self.decode_parts_in_place(record, &KeyOrValue::BOTH)
    }

    /// The same for some of the two.
    pub fn decode_parts_in_place(&self, record: &mut ConsumerRecord, parts: &[KeyOrValue]) -> bool {
        let mut is_any = false;
        let Record { key, value, headers, .. } = &mut record.record;
        for (part, place) in [(KeyOrValue::Key, key), (KeyOrValue::Value, value)] {
            let (Some(bytes), true) = (place, parts.contains(&part)) else { continue };
            let id_header = wire::id_header(headers, part);
            let Some(decoded) = self.decode(&record.partition.topic, part, bytes, id_header) else {
                continue;
            };

            *bytes = decoded.unwrap_or_else(|reason| describe_invalid(&reason, bytes)).into();
            is_any = true;
        }
        is_any
    }
}

/// Those of some parts of a record that are not null, each with the header that names its schema.
fn encoded_parts<'a>(
    record: &'a Record,
    parts: &'a [KeyOrValue],
) -> impl Iterator<Item = (KeyOrValue, &'a [u8], Option<&'a Bytes>)> {
    parts.iter().filter_map(|&part| {
        let bytes = if part == KeyOrValue::Key { &record.key } else { &record.value };
        Some((part, bytes.as_deref()?, wire::id_header(&record.headers, part)))
    })
}

/// `(REASON) BYTES`, for a key or value that cannot be decoded.
fn describe_invalid(reason: &str, bytes: &[u8]) -> String {
    // The reason can contain names from the record, and has to stay on one line.
    let mut escaped = String::new();
    for character in reason.chars() {
        if character.is_control() {
            escaped.extend(character.escape_default());
        } else {
            escaped.push(character);
        }
    }
    format!("({escaped}) {}", bytes.escape_ascii())
}
