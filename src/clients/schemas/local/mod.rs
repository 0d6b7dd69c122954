//! [`LocalSchema`]: a schema from a file of the user, for records without a schema registry.
//!
//! Such records are plain Protobuf messages, Avro values or JSON. Those with the prefix of a
//! registry ([`wire`]) or of Avro's single-object encoding are read too, without a check of the id
//! or fingerprint in the prefix. Its message indexes choose a message of the file. [`SchemaFiles`]
//! reads the same files for a registry.
//!
//! Not here: the topics of a file (`topic_schemas`).

mod neighbours;

pub use super::schema_file::SchemaFileError;

use super::protobuf::{self, ProtobufMessageType};
use super::schema_file::{UnorderedFiles, format_choices, read_schema_bytes};
use super::{
    FieldTypes, Json, ParsedSchema, RawSchema, SchemaMismatchError, SchemaReference, SchemaType,
    ValueTypes, limits, wire,
};
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::Arc;

/// The start of Avro's single-object encoding. The fingerprint of the schema follows it.
const AVRO_SINGLE_OBJECT_MARKER: [u8; 2] = [0xC3, 0x01];
const AVRO_FINGERPRINT_BYTES: usize = 8;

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
    /// Reads a `.proto`, an `.avsc` or a JSON schema (`.json`); a file with another extension is a
    /// descriptor set. `message` is the name of a Protobuf message or an Avro type in it.
    /// `import_paths` are the first folders in which the files that it needs are searched.
    ///
    /// # Errors
    /// If a file cannot be read or is invalid, or `message` is unknown, or missing where the file
    /// has several messages.
    pub fn load(
        path: &Path,
        message: Option<&str>,
        import_paths: &[PathBuf],
    ) -> Result<LocalSchema, SchemaFileError> {
        let invalid = |reason: String| SchemaFileError::invalid(path, reason);
        let parsed = |schema: Result<_, _>| {
            schema.map(Box::new).map(LocalSchemaFormat::Parsed).map_err(invalid)
        };

        let format = match (type_of_file(path), message) {
            (Some(SchemaType::Protobuf), _) => {
                LocalSchemaFormat::Protobuf(protobuf::load_source(path, message, import_paths)?)
            }
            (Some(SchemaType::Avro), _) => {
                parsed(parse_avro(neighbours::read_avro(path, import_paths)?.to_string(), message))?
            }
            (Some(SchemaType::Json), None) => {
                parsed(neighbours::read_json_schema(path, import_paths)?.parse_json_schema())?
            }
            (Some(SchemaType::Json), Some(name)) => {
                return Err(invalid(format!("a JSON schema has no messages: leave :{name} out")));
            }
            (None, _) => LocalSchemaFormat::Protobuf(
                protobuf::load_descriptor_set(&read_schema_bytes(path)?, message)
                    .map_err(invalid)?,
            ),
        };

        Ok(LocalSchema {
            name: path.file_name().unwrap_or_default().to_string_lossy().into_owned(),
            format,
        })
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
    pub(crate) fn decode_prefixed(
        &self,
        bytes: &[u8],
    ) -> Option<Result<String, SchemaMismatchError>> {
        let value = match (wire::split_schema_id(bytes), &self.format) {
            (Some((_, value)), _) => value,
            (None, LocalSchemaFormat::Parsed(_)) => {
                bytes.strip_prefix(&AVRO_SINGLE_OBJECT_MARKER)?.get(AVRO_FINGERPRINT_BYTES..)?
            }
            (None, LocalSchemaFormat::Protobuf(_)) => return None,
        };
        Some(self.decode_after_id(value))
    }

    /// What follows the id of a schema, as JSON.
    pub(crate) fn decode_after_id(&self, bytes: &[u8]) -> Result<String, SchemaMismatchError> {
        match &self.format {
            LocalSchemaFormat::Protobuf(message) => message.decode_after_schema_id(bytes),
            LocalSchemaFormat::Parsed(schema) => schema.decode_to_json(bytes),
        }
    }

    /// The bytes of a value with this JSON text, without a prefix.
    pub(crate) fn encode_json_text(
        &self,
        text: &str,
        value: &Json,
    ) -> Result<Vec<u8>, SchemaMismatchError> {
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

impl UnorderedFiles {
    /// Parses the JSON schema. A file is found by its path from the root's folder, and by each name
    /// that references have for it.
    fn parse_json_schema(&self) -> Result<ParsedSchema, String> {
        let references = self.files.values().flat_map(|file| &file.references);
        let names: BTreeMap<&str, &str> =
            references.clone().map(|one| (&*one.name, &*one.subject)).collect();
        let paths: BTreeMap<&str, &str> =
            references.map(|one| (&*one.subject, &*one.subject)).collect();
        let all = names.iter().filter(|(name, _)| !paths.contains_key(*name)).chain(&paths);

        limits::TOTAL_SIZE
            .check(all.clone().map(|(_, subject)| self.files[*subject].schema.len()).sum())?;
        let others: Vec<_> = all
            .map(|(name, subject)| ((*name).to_owned(), Arc::new(self.files[*subject].clone())))
            .collect();
        ParsedSchema::parse(&mut self.files[&self.root].clone(), &others, false)
    }
}

/// A schema file with those that it needs, as a registry takes them.
#[derive(Debug)]
pub struct SchemaFiles {
    /// Each with its subject, and after those that it needs. The versions in their references are
    /// not known yet.
    pub imports: Vec<(String, RawSchema)>,
    pub root: RawSchema,
    /// The imports of Protobuf that are not found. The files have lost them, and their custom
    /// options.
    pub removed_imports: Vec<String>,
}

impl SchemaFiles {
    /// Reads a file as [`LocalSchema::load`] does. Without `kind`, its extension decides.
    ///
    /// # Errors
    /// If a file cannot be read, has another extension, or cannot be registered with its
    /// references.
    pub fn load(
        path: &Path,
        kind: Option<SchemaType>,
        import_paths: &[PathBuf],
    ) -> Result<SchemaFiles, SchemaFileError> {
        let invalid = |reason: &str| SchemaFileError::invalid(path, reason);
        let kind = kind.or_else(|| type_of_file(path));
        let (UnorderedFiles { root, mut files }, removed_imports) = match kind {
            Some(SchemaType::Protobuf) => protobuf::read_files(path, import_paths)?,
            Some(SchemaType::Json) => {
                (neighbours::read_json_schema(path, import_paths)?, Vec::new())
            }
            Some(SchemaType::Avro) => {
                // An Avro schema includes the types that it uses, so it has no imports.
                let root = RawSchema::from_text(
                    SchemaType::Avro,
                    neighbours::read_avro(path, import_paths)?.to_string(),
                );
                return Ok(SchemaFiles { imports: Vec::new(), root, removed_imports: Vec::new() });
            }
            None => return Err(invalid("a schema's file ends with .avsc, .proto or .json")),
        };

        let mut subjects = BTreeMap::new();
        for SchemaReference { name, subject, .. } in
            files.values().flat_map(|file| &file.references)
        {
            if let Some(other) = subjects.insert(name, subject)
                && other != subject
            {
                return Err(invalid(&format!(
                    "{name} stands for two files, which a registry confuses: rename one"
                )));
            }
        }

        // Each round takes a file whose references are all taken, so the root comes last.
        let mut imports = Vec::new();
        loop {
            let is_ready = |file: &RawSchema| {
                file.references.iter().all(|one| !files.contains_key(&one.subject))
            };
            let next =
                files.iter().find(|(_, file)| is_ready(file)).map(|(subject, _)| subject.clone());
            let Some(next) = next else {
                return Err(invalid(
                    "its references form a cycle, which a registry cannot store: use it with \
                     --schema-file",
                ));
            };

            let (subject, file) = files.remove_entry(&next).expect("it was found");
            if subject == root {
                return Ok(SchemaFiles { imports, root: file, removed_imports });
            }
            imports.push((subject, file));
        }
    }

    /// Parses the schema as a registry would.
    ///
    /// # Errors
    /// Why it is invalid.
    pub fn parse(&self) -> Result<ParsedSchema, String> {
        let find = |reference: &SchemaReference| {
            let found = self.imports.iter().find(|(subject, _)| *subject == reference.subject);
            found
                .map(|(_, import)| Arc::new(import.clone()))
                .ok_or_else(|| "its file is missing".to_owned())
        };
        ParsedSchema::parse(&mut self.root.clone(), &self.root.resolve_references(find)?, false)
    }
}

/// The type that a file's extension stands for.
pub fn type_of_file(path: &Path) -> Option<SchemaType> {
    match path.extension()?.to_ascii_lowercase().to_str()? {
        "avsc" => Some(SchemaType::Avro),
        "json" => Some(SchemaType::Json),
        "proto" => Some(SchemaType::Protobuf),
        _ => None,
    }
}

/// Parses an Avro schema. `type_name` selects one of its named types.
fn parse_avro(text: String, type_name: Option<&str>) -> Result<ParsedSchema, String> {
    let raw = |schema| RawSchema::from_text(SchemaType::Avro, schema);
    let whole = ParsedSchema::parse(&mut raw(text.clone()), &[], false)?;
    let (Some(name), ParsedSchema::Avro(avro)) = (type_name, &whole) else { return Ok(whole) };

    let suffix = format!(".{name}");
    let mut found: Vec<&str> =
        avro.type_names().filter(|full| *full == name || full.ends_with(&suffix)).collect();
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
        [] if avro.type_names().next().is_none() => {
            Err(format!("it has no named types: leave :{name} out"))
        }
        [] => Err(format!("it has no type {name}, but {}", format_choices(avro.type_names()))),
        _ => Err(format!("choose a type by its full name: {}", format_choices(found.into_iter()))),
    }
}

#[cfg(test)]
mod tests;
