//! Protobuf: parses schemas from source or descriptors, compares them, and converts records to JSON
//! and back, with the descriptors and messages of `prost-reflect`.
//!
//! A record starts with the path of its message type in the schema: the index of the message in the
//! file, and those of nested messages.
//!
//! Invariant: a schema keeps its original text, with comments. Python's clients send descriptors:
//! these become source text if that is equivalent.
//!
//! Deviation: options in braces are checked, but have no values in descriptors.

mod builtin;
mod compare;
mod descriptor;
mod from_json;
mod local;
mod message;
mod names;
mod parser;
mod pool;
mod print;
mod rewrite;
mod sample;
mod to_json;
mod validate;
mod work;

pub(crate) use local::{load_descriptor_set, load_source, read_files};
pub(crate) use message::ProtobufMessageType;
pub(crate) use rewrite::is_same_after_sorting;

use super::{Json, SchemaMismatchError};
use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use descriptor::{DEPENDENCY_FIELD, SYNTAX_FIELD, UnresolvedFile, replace_fields};
use kafkarium_protocol::varint;
use pool::ProtoPoolBuilder;
use prost_reflect::prost::Message;
use prost_reflect::prost_types::{Duration, FileDescriptorProto, Timestamp};
use prost_reflect::{DynamicMessage, FileDescriptor, MessageDescriptor};
use std::error::Error;

/// The name of a schema's own file, unless a reference has it. Other files have their names in
/// imports.
const MAIN_FILE_NAME: &str = "schema.proto";
/// The most levels of nested messages.
const DEPTH_MAX: u64 = 32;

/// The uninterpreted options of any declaration.
macro_rules! uninterpreted_options {
    ($declaration:expr) => {
        $declaration.options.as_ref().map_or(&[][..], |options| &options.uninterpreted_option)
    };
}
use uninterpreted_options;

/// A schema.
#[derive(Debug, Clone)]
pub struct ProtobufSchema {
    file: FileDescriptor,
    /// The imports and the syntax as they were written, which can differ from those in the pool.
    dependency: Vec<String>,
    syntax: Option<String>,
    /// The first rule of protoc or limit that it breaks.
    violation: Option<String>,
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
    (-62_135_596_800..=253_402_300_799).contains(&time.seconds)
        && (0..1_000_000_000).contains(&time.nanos)
}

/// Whether a duration is within 10,000 years, and both parts have the same sign.
fn is_valid_duration(duration: &Duration) -> bool {
    let has_one_sign = i64::from(duration.nanos.signum()) * duration.seconds.signum() >= 0;
    duration.seconds.unsigned_abs() <= 315_576_000_000
        && duration.nanos.unsigned_abs() < 1_000_000_000
        && has_one_sign
}

impl ProtobufSchema {
    /// Parses a schema and returns its text. `others` are its imports, by their names there, each
    /// after its own imports.
    ///
    /// # Errors
    /// Why it is invalid.
    pub fn parse(text: &str, others: &[(&str, &str)]) -> Result<(ProtobufSchema, String), String> {
        let mut name = MAIN_FILE_NAME.to_owned();
        while others.iter().any(|(other, _)| *other == name) {
            name.insert(0, '_');
        }
        let main = UnresolvedFile::parse(&name, text)?;

        // Google's own files replace references with their names.
        let others = others
            .iter()
            .filter(|(name, _)| builtin::well_known_pool().get_file_by_name(name).is_none());
        let others = others.map(|(name, text)| {
            UnresolvedFile::parse(name, text).map_err(|reason| format!("{name}: {reason}"))
        });
        let others = others.collect::<Result<Vec<UnresolvedFile>, String>>()?;

        let schema = ProtobufSchema::resolve(&main, &others)?;
        if main.is_descriptor
            && main.edition_source.is_none()
            && let Some(source) = schema.source_if_round_trips(&others)
        {
            return Ok((schema, source));
        }
        Ok((schema, text.to_owned()))
    }

    /// Resolves the names of a file and its imports, and notes the first rule of protoc that the
    /// file breaks.
    fn resolve(main: &UnresolvedFile, others: &[UnresolvedFile]) -> Result<ProtobufSchema, String> {
        let mut pool = ProtoPoolBuilder::for_files(others.iter().chain([main]));
        for other in others {
            let name = other.proto.name();
            if !pool.contains(name) {
                pool.add_file(other, false).map_err(|reason| format!("{name}: {reason}"))?;
            }
        }

        let file = pool.add_file(main, true)?;
        let violation =
            main.violation.clone().or_else(|| validate::validate(&file, main, &pool).err());
        Ok(ProtobufSchema {
            file,
            dependency: main.proto.dependency.clone(),
            syntax: main.proto.syntax.clone(),
            violation,
        })
    }

    /// Its source, if that gives the same file when parsed.
    fn source_if_round_trips(&self, others: &[UnresolvedFile]) -> Option<String> {
        let text = print::format_file(self);
        let again =
            ProtobufSchema::resolve(&UnresolvedFile::parse(self.file.name(), &text).ok()?, others)
                .ok()?;
        (again.file.encode_to_vec() == self.file.encode_to_vec()).then_some(text)
    }

    /// Why a new schema is refused: protoc refuses it, or it exceeds a limit.
    pub(crate) fn registration_error(&self) -> Option<String> {
        self.violation.clone()
    }

    /// The tokens of a text, without comments and white space.
    pub(crate) fn normalize_source(text: &str) -> String {
        parser::normalize_source(text).unwrap_or_else(|_| text.to_owned())
    }

    /// The file's descriptor in Base64, for clients without a parser.
    pub fn descriptor_base64(&self) -> String {
        let pooled = self.file.file_descriptor_proto();
        let mut bytes = self.file.encode_to_vec();
        if pooled.dependency != self.dependency || pooled.syntax != self.syntax {
            let dependency = self.dependency.clone();
            let syntax = self.syntax.clone();
            let written =
                FileDescriptorProto { dependency, syntax, ..FileDescriptorProto::default() };
            bytes = replace_fields(&bytes, &[DEPENDENCY_FIELD, SYNTAX_FIELD], &written)
                .expect("the pool has encoded it");
        }
        BASE64_STANDARD.encode(bytes)
    }

    /// The file with the messages: the imported one if this one only has a public import.
    fn message_defining_file(&self) -> FileDescriptor {
        let mut imported = self.file.public_dependencies();
        match (self.file.messages().len(), imported.next(), imported.next()) {
            (0, Some(only), None) => only,
            _ => self.file.clone(),
        }
    }

    /// The record's value in JSON.
    ///
    /// # Errors
    /// Why it does not fit.
    pub fn decode_to_json(&self, bytes: &[u8]) -> Result<String, SchemaMismatchError> {
        let file = self.message_defining_file();
        let (message, bytes) = split_message_type(&file, file.messages().next(), bytes)?;

        let name = message.full_name().to_owned();
        let message = DynamicMessage::decode(message, bytes);
        let message = message.map_err(|error| {
            SchemaMismatchError::new(format!(
                "it is not a valid {name}: {}",
                format_error_chain(&error)
            ))
        })?;
        to_json::to_json(&message, bytes.len()).map_err(SchemaMismatchError::new)
    }

    /// Encodes a value as the first message of the schema.
    ///
    /// # Errors
    /// Why it does not fit.
    pub fn encode(&self, value: &Json) -> Result<Vec<u8>, SchemaMismatchError> {
        let message = self.message_defining_file().messages().next();
        let message = message
            .ok_or_else(|| SchemaMismatchError::new("its schema has no message".to_owned()))?;
        let message = from_json::parse_message(&message, value)?;
        // The first message is so common that its path is a single byte.
        Ok([vec![0], message.encode_to_vec()].concat())
    }
}

/// The message type of a record, and the rest of the record. Some serializers for JavaScript write
/// no indexes: such a record has the type `default`.
fn split_message_type<'b>(
    file: &FileDescriptor,
    default: Option<MessageDescriptor>,
    bytes: &'b [u8],
) -> Result<(MessageDescriptor, &'b [u8]), SchemaMismatchError> {
    // The number of up to three indexes would be the tag of field 0, which no message has.
    let may_be_message = bytes.first().is_none_or(|first| *first >= 8);
    match (read_message_type(file, bytes), default) {
        (Err(_), Some(message)) if may_be_message => Ok((message, bytes)),
        (result, _) => result,
    }
}

/// The message type that the indexes of a record name, and the rest of the record.
fn read_message_type<'b>(
    file: &FileDescriptor,
    mut bytes: &'b [u8],
) -> Result<(MessageDescriptor, &'b [u8]), SchemaMismatchError> {
    let count = read_message_index(&mut bytes)?;
    if count > DEPTH_MAX {
        return Err(SchemaMismatchError::new(format!(
            "a message does not stand in {count} others"
        )));
    }

    // A count of zero is the short form for the first message.
    let mut indexes = if count == 0 { vec![0] } else { Vec::new() };
    for _ in 0..count {
        indexes.push(read_message_index(&mut bytes)?);
    }

    // The serializers for Python and Go count the entry types of maps. Java's does not if its
    // schema has `map<…>` or is normalized. Only a record's fields can show which one wrote it.
    let with_entries = find_message(file, &indexes, |_| true);
    let without_entries = find_message(file, &indexes, |inner| !inner.is_map_entry());
    let fits = |candidate: &MessageDescriptor| message::fits_exactly(candidate, bytes);
    match (with_entries, without_entries) {
        (Some(one), Some(other)) if one != other && !fits(&one) && fits(&other) => {
            Ok((other, bytes))
        }
        (Some(found), _) | (None, Some(found)) => Ok((found, bytes)),
        (None, None) => {
            Err(SchemaMismatchError::new(format!("its schema has no message {indexes:?}")))
        }
    }
}

/// The message at these indexes, where `is_counted` selects the nested messages that have an index.
/// The entry of a map is never a record.
fn find_message(
    file: &FileDescriptor,
    indexes: &[u64],
    is_counted: fn(&MessageDescriptor) -> bool,
) -> Option<MessageDescriptor> {
    let mut indexes = indexes.iter().map(|index| usize::try_from(*index).unwrap_or(usize::MAX));
    let top_level = file.messages().nth(indexes.next()?)?;
    indexes.try_fold(top_level, |outer, index| {
        outer.child_messages().filter(is_counted).nth(index).filter(|inner| !inner.is_map_entry())
    })
}

/// An index in zigzag encoding. It is never negative.
fn read_message_index(bytes: &mut &[u8]) -> Result<u64, SchemaMismatchError> {
    // Nine bytes have 63 bits, so no bit is dropped.
    let index = varint::take_i64(bytes, 9)
        .map_err(|_| SchemaMismatchError::new("it does not name its message".to_owned()))?;
    u64::try_from(index)
        .map_err(|_| SchemaMismatchError::new("its message has no place".to_owned()))
}

#[cfg(test)]
mod tests;
