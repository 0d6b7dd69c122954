//! Finds the schemas of a topic for the console's form and viewer.
//!
//! Invariant: a schema file comes first, then the subject that is named after the topic, and then
//! the schema of the record that is edited.

use crate::WorkloadTasks;
use kafkarium_command::{DisplayRecord, RawRecordFields};
use kafkarium_schemas::cache::RegisteredSerializer;
use kafkarium_schemas::{KeyOrValue, SchemaSerializer, SchemaType, TopicSchemas, wire};
use kafkarium_view::{FieldEncoding, TopicEncodings, TopicEncodingsRequest};
use std::sync::Arc;
use tokio::sync::oneshot::{self, error::TryRecvError};

/// The search for the schemas that a console has asked for last.
#[derive(Debug, Default)]
pub struct EncodingsLookup {
    pending: Option<(TopicEncodingsRequest, oneshot::Receiver<TopicEncodings>)>,
}

impl EncodingsLookup {
    /// Starts or continues a search. It returns its result once, so the next one is up to date.
    pub fn poll(
        &mut self,
        workload: &WorkloadTasks,
        request: &TopicEncodingsRequest,
    ) -> Option<TopicEncodings> {
        if let Some((asked, receiver)) = &mut self.pending
            && asked == request
        {
            let received = receiver.try_recv();
            if !matches!(received, Err(TryRecvError::Empty)) {
                self.pending = None;
            }
            return received.ok();
        }

        let schemas = workload.schemas().unwrap_or_default();
        if schemas.registry.is_none() {
            return Some(find_encodings(&schemas, request));
        }

        let (sender, receiver) = oneshot::channel();
        let request = request.clone();
        self.pending = Some((request.clone(), receiver));
        workload.runtime.spawn_blocking(move || sender.send(find_encodings(&schemas, &request)));
        None
    }
}

/// May wait for the registry.
fn find_encodings(schemas: &TopicSchemas, request: &TopicEncodingsRequest) -> TopicEncodings {
    let mut registry_error = None;
    let [value, key] = [KeyOrValue::Value, KeyOrValue::Key].map(|part| {
        let mut found = SchemaEncoding::of_file(schemas, &request.topic, part);
        // A registry that does not respond is waited for only once.
        if found.is_none() && registry_error.is_none() {
            match SchemaEncoding::of_registry(schemas, request, part) {
                Ok(registered) => found = registered,
                Err(reason) => registry_error = Some(reason),
            }
        }
        found.map(|encoding| Arc::new(encoding) as Arc<dyn FieldEncoding>)
    });
    TopicEncodings { key, value, registry_error }
}

#[derive(Debug)]
struct SchemaEncoding {
    part: KeyOrValue,
    name: String,
    origin: String,
    serializer: SchemaSerializer,
    /// Records name it by its id.
    is_registered: bool,
}

impl SchemaEncoding {
    fn of_file(schemas: &TopicSchemas, topic: &str, part: KeyOrValue) -> Option<SchemaEncoding> {
        Some(SchemaEncoding {
            part,
            name: schemas.file_name(topic, part)?.to_owned(),
            origin: "a schema file".to_owned(),
            serializer: schemas.file_serializer(topic, part)?.clone(),
            is_registered: false,
        })
    }

    fn of_registry(
        schemas: &TopicSchemas,
        request: &TopicEncodingsRequest,
        part: KeyOrValue,
    ) -> Result<Option<SchemaEncoding>, String> {
        let Some(registry) = &schemas.registry else { return Ok(None) };
        let mut found = registry.find_latest(&format!("{}-{}", request.topic, part.name()))?;

        let edited = request.record.as_ref().and_then(|record| bytes_of(record, part));
        if found.is_none()
            && let Some((id, _)) = edited.and_then(wire::split_schema_id)
        {
            found = registry.find_by_id(id)?;
        }

        let Some(RegisteredSerializer { kind, origin, serializer }) = found else {
            return Ok(None);
        };
        let name = match kind {
            SchemaType::Avro => "Avro",
            SchemaType::Json => "JSON Schema",
            SchemaType::Protobuf => "Protobuf",
        };
        Ok(Some(SchemaEncoding {
            part,
            name: name.to_owned(),
            origin,
            serializer,
            is_registered: true,
        }))
    }
}

fn bytes_of(record: &RawRecordFields, part: KeyOrValue) -> Option<&[u8]> {
    match part {
        KeyOrValue::Key => record.key.as_deref(),
        KeyOrValue::Value => record.value.as_deref(),
    }
}

impl FieldEncoding for SchemaEncoding {
    fn name(&self) -> &str {
        &self.name
    }

    fn origin(&self) -> &str {
        &self.origin
    }

    fn encode(&self, text: &str) -> Result<Vec<u8>, String> {
        self.serializer.serialize(text.as_bytes())
    }

    fn id_header_name(&self) -> &'static str {
        wire::id_header_name(self.part)
    }

    fn is_missing_in(&self, record: &DisplayRecord) -> bool {
        let bytes = match (&record.original, self.part) {
            (Some(original), part) => bytes_of(original, part),
            (None, KeyOrValue::Key) => record.key.as_deref().map(str::as_bytes),
            (None, KeyOrValue::Value) => record.value.as_deref().map(str::as_bytes),
        };
        let lacks_prefix = bytes.is_some_and(|bytes| wire::split_schema_id(bytes).is_none());
        let has_header = record.headers.iter().any(|(name, _)| name == self.id_header_name());
        self.is_registered && lacks_prefix && !has_header
    }
}
