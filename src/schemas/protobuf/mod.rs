//! Protobuf: parses schemas from source or descriptors, compares them, and converts records to JSON and back, with the descriptors and messages of
//! `prost-reflect`.
//!
//! A record starts with the path of its message type in the schema: the index of the message in the file, and those of nested messages.
//!
//! Invariant: a schema keeps its original text, with comments. Python's clients send descriptors: these become source text if that is equivalent.
//!
//! Deviation: options in braces are checked by name only, and have no values in descriptors.

mod builtin;
mod compare;
mod from_json;
mod local;
mod message;
mod parser;
mod print;
mod sample;
mod to_json;

pub(crate) use local::{load_descriptor_set, load_source};
pub(crate) use message::ProtobufMessageType;

use super::{Json, SchemaMismatchError};
use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use kafkarium_protocol::varint;
use prost_reflect::prost::Message;
use prost_reflect::prost::encoding::{DecodeContext, decode_key, skip_field};
use prost_reflect::prost_types::{Duration, FileDescriptorProto, Timestamp};
use prost_reflect::{DescriptorPool, DynamicMessage, FileDescriptor, MessageDescriptor};
use std::error::Error;

/// The name of a schema's own file; others have their names in imports.
const MAIN_FILE_NAME: &str = "schema.proto";
/// The most levels of nested messages.
const DEPTH_MAX: u64 = 32;

/// A schema.
#[derive(Debug, Clone)]
pub struct ProtobufSchema {
    file: FileDescriptor,
}

/// An error with all its causes.
fn format_error_chain(error: &dyn Error) -> String {
    let mut message = error.to_string();
    let mut next = error.source();
    while let Some(error) = next {
        let more = error.to_string();
        if !message.contains(&more) {
            message = format!("{message}: {more}");
        }
        next = error.source();
    }
    message
}

/// The message type of an `Any`: the text after the last slash.
fn type_name_from_url(url: &str) -> &str {
    url.rsplit('/').next().unwrap_or(url)
}

/// Whether a time is in the years 1 to 9999.
fn is_valid_timestamp(time: &Timestamp) -> bool {
    (-62_135_596_800..=253_402_300_799).contains(&time.seconds) && (0..1_000_000_000).contains(&time.nanos)
}

/// Whether a duration is within 10,000 years, and both parts have the same sign.
fn is_valid_duration(duration: &Duration) -> bool {
    let has_one_sign = i64::from(duration.nanos.signum()) * duration.seconds.signum() >= 0;
    duration.seconds.unsigned_abs() <= 315_576_000_000 && duration.nanos.unsigned_abs() < 1_000_000_000 && has_one_sign
}

/// A descriptor's bytes, if the text is one: no source is a single word.
fn decode_base64_descriptor(text: &str) -> Option<Vec<u8>> {
    (!text.contains([' ', '\n', ';'])).then(|| BASE64_STANDARD.decode(text.trim()).ok()).flatten()
}

/// A descriptor with another name, and without source positions.
fn rename_descriptor(bytes: &[u8], name: &str) -> Result<Vec<u8>, String> {
    const NAME_FIELD: u32 = 1;
    const SOURCE_FIELD: u32 = 9;
    let mut renamed =
        FileDescriptorProto { name: Some(name.to_owned()), ..FileDescriptorProto::default() }.encode_to_vec();
    let mut rest = bytes;
    while !rest.is_empty() {
        let before = rest;
        let (field, kind) = decode_key(&mut rest).map_err(|error| format_error_chain(&error))?;
        skip_field(kind, field, &mut rest, DecodeContext::default()).map_err(|error| format_error_chain(&error))?;
        if field != NAME_FIELD && field != SOURCE_FIELD {
            renamed.extend_from_slice(&before[..before.len() - rest.len()]);
        }
    }
    Ok(renamed)
}

/// Adds a file to the pool, with its imports that need no reference.
fn add_file_to_pool(pool: &mut DescriptorPool, name: &str, text: &str) -> Result<(), String> {
    let bytes = decode_base64_descriptor(text).map(|bytes| rename_descriptor(&bytes, name)).transpose()?;
    let file = match &bytes {
        Some(bytes) => FileDescriptorProto::decode(bytes.as_slice()).map_err(|error| format_error_chain(&error))?,
        None => parser::parse(name, text)?,
    };
    for imported in &file.dependency {
        if let Some(source) =
            builtin::builtin_proto_source(imported).filter(|_| pool.get_file_by_name(imported).is_none())
        {
            add_file_to_pool(pool, imported, &source)?;
        }
    }
    // The bytes contain options that other files declare; the parsed `file` does not.
    let added = match bytes {
        Some(bytes) => pool.decode_file_descriptor_proto(bytes.as_slice()),
        None => pool.add_file_descriptor_proto(file),
    };
    added.map_err(|error| format_error_chain(&error))
}

impl ProtobufSchema {
    /// Parses a schema and returns its text. `others` are its imports, by their names there, each after its own imports.
    ///
    /// # Errors
    /// Why it is invalid.
    pub fn parse(text: &str, others: &[(&str, &str)]) -> Result<(ProtobufSchema, String), String> {
        // The pool contains Google's own files.
        let mut pool = DescriptorPool::global();
        for (name, text) in others {
            if pool.get_file_by_name(name).is_none() {
                add_file_to_pool(&mut pool, name, text).map_err(|reason| format!("{name}: {reason}"))?;
            }
        }
        let before = pool.clone();
        add_file_to_pool(&mut pool, MAIN_FILE_NAME, text)?;
        let file = pool.get_file_by_name(MAIN_FILE_NAME).ok_or("its file is not there")?;
        let declared = file.messages().len() + file.enums().len() + file.extensions().len() + file.services().len();
        if declared + file.public_dependencies().len() == 0 {
            return Err("there is no message in it".to_owned());
        }
        let source = decode_base64_descriptor(text).and_then(|_| source_if_round_trips(&file, before));
        Ok((ProtobufSchema { file }, source.unwrap_or_else(|| text.to_owned())))
    }

    /// The tokens of a text, without comments and white space.
    pub fn normalize_source(text: &str) -> String {
        parser::normalize_source(text).unwrap_or_else(|_| text.to_owned())
    }

    /// The file's descriptor in Base64, for clients without a parser.
    pub fn descriptor_base64(&self) -> String {
        BASE64_STANDARD.encode(self.file.encode_to_vec())
    }

    /// The file with the messages: the imported one if this one only has a public import.
    fn message_defining_file(&self) -> FileDescriptor {
        let mut imported = self.file.public_dependencies();
        match (self.file.messages().len(), imported.next(), imported.next()) {
            (0, Some(only), None) => only,
            _ => self.file.clone(),
        }
    }

    /// The message type of a record, and the rest of the record.
    fn read_message_type<'b>(&self, mut bytes: &'b [u8]) -> Result<(MessageDescriptor, &'b [u8]), SchemaMismatchError> {
        let count = read_message_index(&mut bytes)?;
        if count > DEPTH_MAX {
            return Err(SchemaMismatchError::new(format!("a message does not stand in {count} others")));
        }
        let mut indexes = vec![0; usize::from(count == 0)];
        for _ in 0..count {
            indexes.push(read_message_index(&mut bytes)?);
        }
        let mut found: Option<MessageDescriptor> = None;
        for index in &indexes {
            let index = usize::try_from(*index).unwrap_or(usize::MAX);
            let next = match &found {
                None => self.message_defining_file().messages().nth(index),
                // Java's clients do not count map entries, which are never records themselves.
                Some(outer) => outer
                    .child_messages()
                    .nth(index)
                    .filter(|inner| !inner.is_map_entry())
                    .or_else(|| outer.child_messages().filter(|inner| !inner.is_map_entry()).nth(index)),
            };
            found =
                Some(next.ok_or_else(|| SchemaMismatchError::new(format!("its schema has no message {indexes:?}")))?);
        }
        Ok((found.expect("there is a place at least"), bytes))
    }

    /// The record's value in JSON.
    ///
    /// # Errors
    /// Why it does not fit.
    pub fn decode_to_json(&self, bytes: &[u8]) -> Result<String, SchemaMismatchError> {
        let (message, bytes) = self.read_message_type(bytes)?;
        let name = message.full_name().to_owned();
        let message = DynamicMessage::decode(message, bytes);
        let message = message.map_err(|error| {
            SchemaMismatchError::new(format!("it is not a valid {name}: {}", format_error_chain(&error)))
        })?;
        Ok(to_json::to_json(&message, bytes.len()))
    }

    /// Encodes a value as the first message of the schema.
    ///
    /// # Errors
    /// Why it does not fit.
    pub fn encode(&self, value: &Json) -> Result<Vec<u8>, SchemaMismatchError> {
        let message = self.message_defining_file().messages().next();
        let message = message.ok_or_else(|| SchemaMismatchError::new("its schema has no message".to_owned()))?;
        let message = from_json::parse_message(&message, value)?;
        // The first message is so common that its path is a single byte.
        Ok([vec![0], message.encode_to_vec()].concat())
    }
}

/// The source of a file, if it gives the same file when parsed.
fn source_if_round_trips(file: &FileDescriptor, mut pool: DescriptorPool) -> Option<String> {
    let text = print::format_file(file);
    add_file_to_pool(&mut pool, MAIN_FILE_NAME, &text).ok()?;
    (pool.get_file_by_name(MAIN_FILE_NAME)?.encode_to_vec() == file.encode_to_vec()).then_some(text)
}

/// An index in zigzag encoding. It is never negative.
fn read_message_index(bytes: &mut &[u8]) -> Result<u64, SchemaMismatchError> {
    // Nine bytes have 63 bits, so no bit is dropped.
    let index =
        varint::take_i64(bytes, 9).map_err(|_| SchemaMismatchError::new("it does not name its message".to_owned()))?;
    u64::try_from(index).map_err(|_| SchemaMismatchError::new("its message has no place".to_owned()))
}

#[cfg(test)]
mod tests;
