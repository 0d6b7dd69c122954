//! The records of `_schemas`, in the format of Confluent's registry: either registry can use the
//! topic of the other.

use super::super::{Json, RawSchema, SchemaReference, SchemaType};
use super::error::{invalid_schema_error, registry_error};
use std::sync::Arc;

/// The key of a record in `_schemas`.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub enum SchemasTopicKey {
    /// A version of a subject.
    Schema(String, i32),
    /// The settings of a subject, or of all (an empty name).
    Config(String),
    /// The mode of a subject, or of all (an empty name).
    Mode(String),
    /// Versions of a subject that are marked as deleted.
    DeleteSubject(String),
    /// Nothing: it only has an offset.
    Noop,
}

/// A record to write.
#[derive(Debug, Clone, PartialEq)]
pub struct SchemasTopicRecord {
    pub key: SchemasTopicKey,
    /// The new value; `None`: a tombstone.
    pub value: Option<Json>,
}

impl SchemasTopicRecord {
    /// The record that removes a key.
    pub(super) fn tombstone(key: SchemasTopicKey) -> SchemasTopicRecord {
        SchemasTopicRecord { key, value: None }
    }
}

/// A field of an object.
pub(super) fn new_json_field(name: &str, value: impl Into<Json>) -> (String, Json) {
    (name.to_owned(), value.into())
}

impl SchemasTopicKey {
    /// Reads a key. `None`: this registry does not know its type.
    pub fn parse(bytes: &[u8]) -> Option<SchemasTopicKey> {
        let json = Json::parse(std::str::from_utf8(bytes).ok()?).ok()?;
        let subject = json.get_str("subject").unwrap_or_default().to_owned();
        Some(match json.get_str("keytype")? {
            "SCHEMA" => SchemasTopicKey::Schema(
                subject,
                i32::try_from(json.get("version")?.as_i64()?).ok()?,
            ),
            "CONFIG" => SchemasTopicKey::Config(subject),
            "MODE" => SchemasTopicKey::Mode(subject),
            "DELETE_SUBJECT" => SchemasTopicKey::DeleteSubject(subject),
            "NOOP" => SchemasTopicKey::Noop,
            _ => return None,
        })
    }

    /// The key's text.
    pub fn serialize(&self) -> String {
        let (kind, subject, version, magic) = match self {
            SchemasTopicKey::Schema(subject, version) => {
                ("SCHEMA", subject.as_str(), Some(*version), 1)
            }
            SchemasTopicKey::Config(subject) => ("CONFIG", subject.as_str(), None, 0),
            SchemasTopicKey::Mode(subject) => ("MODE", subject.as_str(), None, 0),
            SchemasTopicKey::DeleteSubject(subject) => {
                ("DELETE_SUBJECT", subject.as_str(), None, 0)
            }
            SchemasTopicKey::Noop => ("NOOP", "", None, 0),
        };

        let mut fields = vec![new_json_field("keytype", kind)];
        if !subject.is_empty() {
            fields.push(new_json_field("subject", subject));
        }
        fields.extend(version.map(|version| new_json_field("version", version)));
        fields.push(new_json_field("magic", magic));
        Json::Object(fields).to_string()
    }
}

fn parse_references(json: &Json) -> Option<Vec<SchemaReference>> {
    let read = |json: &Json| {
        let version = i32::try_from(json.get("version")?.as_i64()?).ok()?;
        Some(SchemaReference {
            name: json.get_str("name")?.to_owned(),
            subject: json.get_str("subject")?.to_owned(),
            version,
        })
    };
    json.get("references").map_or(&[][..], Json::items).iter().map(read).collect()
}

impl RawSchema {
    /// Reads the fields of a schema from a record or a response.
    ///
    /// # Errors
    /// If there is none, or its language is unknown.
    pub(crate) fn from_json(json: &Json) -> Result<RawSchema, super::RegistryError> {
        let text = RawSchema::from_partial_json(json)?;
        if text.schema.is_empty() {
            return Err(registry_error(42201, "there is no schema in it"));
        }
        Ok(text)
    }

    /// The same for a request, which may omit the schema to keep the last one: then it is empty.
    pub(super) fn from_partial_json(json: &Json) -> Result<RawSchema, super::RegistryError> {
        let name = json.get_str("schemaType").unwrap_or(SchemaType::Avro.name());
        let kind = SchemaType::from_name(name).ok_or_else(|| {
            registry_error(
                42201,
                format!("Invalid schema type {name}: write AVRO, JSON or PROTOBUF"),
            )
        })?;

        // Editors on Windows add a byte-order mark.
        let schema = json.get_str("schema").unwrap_or_default().trim_start_matches('\u{feff}');
        let schema = if schema.trim().is_empty() { String::new() } else { schema.to_owned() };

        let wrong = || invalid_schema_error("a reference has a name, a subject and a version");
        let references = parse_references(json).ok_or_else(wrong)?;
        let optional = |name| json.get(name).filter(|json| **json != Json::Null).cloned();
        Ok(RawSchema {
            kind,
            schema,
            references,
            metadata: optional("metadata"),
            rule_set: optional("ruleSet"),
        })
    }

    /// The same fields as JSON. Avro is the default type.
    pub fn json_fields(&self) -> Vec<(String, Json)> {
        let mut fields = Vec::new();
        if self.kind != SchemaType::Avro {
            fields.push(new_json_field("schemaType", self.kind.name()));
        }
        if !self.references.is_empty() {
            let write = |reference: &SchemaReference| {
                Json::from_fields([
                    ("name", reference.name.as_str().into()),
                    ("subject", reference.subject.as_str().into()),
                    ("version", reference.version.into()),
                ])
            };
            fields.push(new_json_field(
                "references",
                Json::List(self.references.iter().map(write).collect()),
            ));
        }

        fields.extend(self.metadata.clone().map(|metadata| new_json_field("metadata", metadata)));
        fields.extend(self.rule_set.clone().map(|rules| new_json_field("ruleSet", rules)));
        fields.push(new_json_field("schema", self.schema.as_str()));
        fields
    }
}

/// A version of a subject.
#[derive(Debug, Clone, PartialEq)]
pub struct SchemaVersion {
    /// The schema's id.
    pub id: i32,
    pub source: Arc<RawSchema>,
    /// Whether it is marked as deleted: it is found by its id, and otherwise only on request.
    pub is_deleted: bool,
}

impl SchemaVersion {
    /// Reads a version from a record.
    pub(super) fn from_json(json: &Json) -> Option<SchemaVersion> {
        let id = i32::try_from(json.get("id")?.as_i64()?).ok()?;
        let is_deleted = json.get("deleted") == Some(&Json::Bool(true));
        Some(SchemaVersion { id, source: RawSchema::from_json(json).ok()?.into(), is_deleted })
    }

    /// The record of a subject's version.
    pub(super) fn to_record(&self, subject: &str, version: i32) -> SchemasTopicRecord {
        let mut fields =
            vec![new_json_field("subject", subject), new_json_field("version", version)];
        fields.push(new_json_field("id", self.id));
        fields.extend(self.source.json_fields());
        fields.push(new_json_field("deleted", self.is_deleted));
        SchemasTopicRecord {
            key: SchemasTopicKey::Schema(subject.to_owned(), version),
            value: Some(Json::Object(fields)),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn keys_match_confluents_format() {
        for (key, written) in [
            (
                SchemasTopicKey::Schema("a-value".to_owned(), 3),
                r#"{"keytype":"SCHEMA","subject":"a-value","version":3,"magic":1}"#,
            ),
            (SchemasTopicKey::Config(String::new()), r#"{"keytype":"CONFIG","magic":0}"#),
            (
                SchemasTopicKey::Config("a".to_owned()),
                r#"{"keytype":"CONFIG","subject":"a","magic":0}"#,
            ),
            (
                SchemasTopicKey::Mode("a".to_owned()),
                r#"{"keytype":"MODE","subject":"a","magic":0}"#,
            ),
            (
                SchemasTopicKey::DeleteSubject("a".to_owned()),
                r#"{"keytype":"DELETE_SUBJECT","subject":"a","magic":0}"#,
            ),
            (SchemasTopicKey::Noop, r#"{"keytype":"NOOP","magic":0}"#),
        ] {
            assert_eq!(key.serialize(), written);
            assert_eq!(SchemasTopicKey::parse(written.as_bytes()), Some(key));
        }
        assert_eq!(
            SchemasTopicKey::parse(br#"{"keytype":"CONTEXT","context":".a","magic":0}"#),
            None
        );
        assert_eq!(
            SchemasTopicKey::parse(br#"{"keytype":"CONFIG","subject":null,"magic":0}"#),
            Some(SchemasTopicKey::Config(String::new()))
        );
    }
}
