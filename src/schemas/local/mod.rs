//! [`LocalSchema`]: a schema from a file of the user, for records without a schema registry.
//!
//! Such records are plain Protobuf messages, Avro values or JSON. Those with the prefix of a registry ([`wire`]) or of Avro's single-object
//! encoding are read too, without a check of the id or fingerprint in the prefix.
//!
//! Not here: the topics of a file (`topic_schemas`).

use super::protobuf::{self, ProtobufMessageType};
use super::{FieldTypes, Json, ParsedSchema, RawSchema, SchemaMismatchError, SchemaType, ValueTypes, wire};
use kafkarium_text::{BomDecodingReader, FileSizeLimit, TextFile, read_file, read_whole};
use std::fmt::Display;
use std::fs::File;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

/// The most names that an error lists.
const CHOICES_MAX: usize = 20;
/// The start of Avro's single-object encoding. A fingerprint of eight bytes follows it.
const AVRO_SINGLE_OBJECT_MARKER: [u8; 2] = [0xC3, 0x01];

/// Why a schema file, or a file that it imports, cannot be used.
#[derive(Debug, thiserror::Error)]
pub enum SchemaFileError {
    #[error("{}: {error}", path.display())]
    Unreadable { path: PathBuf, error: io::Error },
    /// It is not a schema, or lacks the wanted type.
    #[error("{}: {reason}", path.display())]
    Invalid { path: PathBuf, reason: String },
}

impl SchemaFileError {
    pub(crate) fn unreadable(path: &Path, error: io::Error) -> SchemaFileError {
        SchemaFileError::Unreadable { path: path.to_owned(), error }
    }

    fn from_read_error(path: &Path, error: io::Error) -> SchemaFileError {
        match error.kind() {
            io::ErrorKind::FileTooLarge => SchemaFileError::invalid(path, error),
            _ => SchemaFileError::unreadable(path, error),
        }
    }

    pub(crate) fn invalid(path: &Path, reason: impl Display) -> SchemaFileError {
        SchemaFileError::Invalid { path: path.to_owned(), reason: reason.to_string() }
    }
}

fn read_schema_bytes(path: &Path) -> Result<Vec<u8>, SchemaFileError> {
    read_file(path, FileSizeLimit::SCHEMA).map_err(|error| SchemaFileError::from_read_error(path, error))
}

/// The text of a file in any usual encoding.
pub(crate) fn read_schema_text(path: &Path) -> Result<String, SchemaFileError> {
    let failed = |error| SchemaFileError::from_read_error(path, error);
    let mut input = BomDecodingReader::new(File::open(path).map_err(failed)?);
    let bytes = read_whole(&mut input, FileSizeLimit::SCHEMA).map_err(failed)?;
    let file = TextFile::from_bytes(bytes, input.encoding());
    Ok(file.map_err(|reason| SchemaFileError::invalid(path, reason))?.text)
}

/// Names for an error, with commas between them.
pub(crate) fn format_choices<'a>(names: impl Iterator<Item = &'a str>) -> String {
    let names: Vec<&str> = names.collect();
    match names.split_at_checked(CHOICES_MAX) {
        Some((first, more @ [_, ..])) => format!("{} and {} more", first.join(", "), more.len()),
        _ => names.join(", "),
    }
}

#[derive(Debug)]
enum LocalSchemaFormat {
    /// Avro or JSON Schema
    Parsed(Box<ParsedSchema>),
    Protobuf(ProtobufMessageType),
}

/// A schema from a file.
#[derive(Debug)]
pub struct LocalSchema {
    /// The file's name without its folder, for errors.
    name: String,
    format: LocalSchemaFormat,
}

impl LocalSchema {
    /// Reads a `.proto`, an `.avsc` or a JSON schema (`.json`); a file with another extension is a descriptor set. `message` is the name
    /// of a Protobuf message or an Avro type in it. `import_paths` are the first folders in which imports are searched.
    ///
    /// # Errors
    /// If a file cannot be read or is invalid, or `message` is unknown, or missing where the file has several messages.
    pub fn load(path: &Path, message: Option<&str>, import_paths: &[PathBuf]) -> Result<LocalSchema, SchemaFileError> {
        let invalid = |reason: String| SchemaFileError::invalid(path, reason);
        let parse = |kind| {
            let parsed = parse_text(kind, read_schema_text(path)?, message).map_err(invalid)?;
            Ok(LocalSchemaFormat::Parsed(Box::new(parsed)))
        };
        let format = match path.extension().unwrap_or_default().to_ascii_lowercase().to_str() {
            Some("proto") => LocalSchemaFormat::Protobuf(protobuf::load_source(path, message, import_paths)?),
            Some("avsc") => parse(SchemaType::Avro)?,
            Some("json") => parse(SchemaType::Json)?,
            _ => LocalSchemaFormat::Protobuf(
                protobuf::load_descriptor_set(&read_schema_bytes(path)?, message).map_err(invalid)?,
            ),
        };
        Ok(LocalSchema { name: path.file_name().unwrap_or_default().to_string_lossy().into_owned(), format })
    }

    /// The file's name without its folder.
    pub fn name(&self) -> &str {
        &self.name
    }

    /// A value without a prefix, as JSON.
    pub(crate) fn decode_to_json(&self, bytes: &[u8]) -> Result<String, SchemaMismatchError> {
        match &self.format {
            LocalSchemaFormat::Parsed(schema) => schema.decode_to_json(bytes),
            LocalSchemaFormat::Protobuf(message) => message.decode_to_json(bytes),
        }
    }

    /// A value with a prefix, as JSON. `None`: it has no prefix.
    pub(crate) fn decode_prefixed(&self, bytes: &[u8]) -> Option<Result<String, SchemaMismatchError>> {
        let after_id = wire::split_schema_id(bytes).map(|(_, value)| value);
        match &self.format {
            LocalSchemaFormat::Protobuf(message) => Some(message.decode_after_schema_id(after_id?)),
            LocalSchemaFormat::Parsed(schema) => {
                let after_fingerprint = || bytes.strip_prefix(&AVRO_SINGLE_OBJECT_MARKER)?.get(8..);
                Some(schema.decode_to_json(after_id.or_else(after_fingerprint)?))
            }
        }
    }

    /// The bytes of a value with this JSON text, without a prefix.
    pub(crate) fn encode_json_text(&self, text: &str, value: &Json) -> Result<Vec<u8>, SchemaMismatchError> {
        match &self.format {
            LocalSchemaFormat::Parsed(schema) => schema.encode_json_text(text, value),
            LocalSchemaFormat::Protobuf(message) => message.encode(value),
        }
    }

    pub(crate) fn value_types(&self) -> ValueTypes {
        match &self.format {
            LocalSchemaFormat::Parsed(schema) => schema.value_types(),
            LocalSchemaFormat::Protobuf(message) => message.value_types(),
        }
    }

    pub(crate) fn field_types(&self, name: &str) -> Option<FieldTypes> {
        match &self.format {
            LocalSchemaFormat::Parsed(schema) => schema.field_types(name),
            LocalSchemaFormat::Protobuf(message) => message.field_types(name),
        }
    }
}

/// Reads a `.proto`, an `.avsc` or a JSON schema (`.json`) for a registry. It is the last of the result. The others are the
/// files that it imports, each with its subject and after those that it needs.
///
/// # Errors
/// If a file cannot be read, or has another extension.
pub fn load_for_registry(path: &Path) -> Result<Vec<(String, RawSchema)>, SchemaFileError> {
    let kind = match path.extension().unwrap_or_default().to_ascii_lowercase().to_str() {
        Some("proto") => return protobuf::load_for_registry(path),
        Some("avsc") => SchemaType::Avro,
        Some("json") => SchemaType::Json,
        _ => return Err(SchemaFileError::invalid(path, "a schema's file ends with .avsc, .proto or .json")),
    };
    let schema =
        RawSchema { kind, schema: read_schema_text(path)?, references: Vec::new(), metadata: None, rule_set: None };
    Ok(vec![(path.display().to_string(), schema)])
}

/// Parses Avro or JSON Schema. `type_name` selects one of the named types of Avro.
fn parse_text(kind: SchemaType, text: String, type_name: Option<&str>) -> Result<ParsedSchema, String> {
    let raw = |schema| RawSchema { kind, schema, references: Vec::new(), metadata: None, rule_set: None };
    let whole = ParsedSchema::parse(&mut raw(text.clone()), &[], false)?;
    let Some(name) = type_name else { return Ok(whole) };
    let ParsedSchema::Avro(avro) = &whole else {
        return Err(format!("a JSON schema has no messages: leave :{name} out"));
    };
    let suffix = format!(".{name}");
    let mut found: Vec<&str> = avro.type_names().filter(|full| *full == name || full.ends_with(&suffix)).collect();
    if found.contains(&name) {
        found = vec![name];
    }
    match found.as_slice() {
        // A schema that is only a name refers to that type of its references.
        [only] => ParsedSchema::parse(
            &mut raw(Json::from(*only).to_string()),
            &[(name.to_owned(), Arc::new(raw(text)))],
            false,
        ),
        [] if avro.type_names().next().is_none() => Err(format!("it has no named types: leave :{name} out")),
        [] => Err(format!("it has no type {name}, but {}", format_choices(avro.type_names()))),
        _ => Err(format!("choose a type by its full name: {}", format_choices(found.into_iter()))),
    }
}

#[cfg(test)]
mod tests;
