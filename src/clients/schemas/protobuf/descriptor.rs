//! A file on its way into a pool: from source, or from a descriptor in Base64 as Python's clients
//! send it.
//!
//! Descriptors stay in bytes, because `prost-types` drops the options that other files declare.

use super::{format_error_chain, parser};
use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use prost_reflect::prost::Message;
use prost_reflect::prost::encoding::{DecodeContext, decode_key, skip_field};
use prost_reflect::prost_types::uninterpreted_option::NamePart;
use prost_reflect::prost_types::{DescriptorProto, FileDescriptorProto, UninterpretedOption};
use prost_reflect::{DynamicMessage, ReflectMessage, Value};

/// Field numbers of `FileDescriptorProto`.
const NAME_FIELD: u32 = 1;
pub(super) const DEPENDENCY_FIELD: u32 = 3;
const SOURCE_INFO_FIELD: u32 = 9;
pub(super) const PUBLIC_DEPENDENCY_FIELD: u32 = 10;
pub(super) const SYNTAX_FIELD: u32 = 12;

/// A file whose names are not resolved yet.
pub(super) struct UnresolvedFile {
    pub proto: FileDescriptorProto,
    /// The same in Protobuf's encoding, with all options.
    pub bytes: Vec<u8>,
    /// The file as it was written, if it has an edition. `proto` is then its equivalent in proto2
    /// or proto3.
    pub edition_source: Option<FileDescriptorProto>,
    /// Whether its text is a descriptor.
    pub is_descriptor: bool,
    /// The first rule of protoc that its text breaks, if it can be used anyway.
    pub violation: Option<String>,
}

impl UnresolvedFile {
    /// Parses source text or a descriptor in Base64, and gives the file this name.
    ///
    /// # Errors
    /// Why the text is neither a source file nor a descriptor.
    pub(crate) fn parse(name: &str, text: &str) -> Result<UnresolvedFile, String> {
        // No source is a single word.
        let is_single_word = !text.contains([' ', '\n', ';']);
        if is_single_word && let Ok(bytes) = BASE64_STANDARD.decode(text.trim()) {
            return UnresolvedFile::from_descriptor(name, &bytes);
        }

        let parser::ParsedProtoFile { proto, edition_source, violation } =
            parser::parse(name, text)?;
        let bytes = proto.encode_to_vec();
        Ok(UnresolvedFile { proto, bytes, edition_source, is_descriptor: false, violation })
    }

    /// Decodes a descriptor under a new name, and converts it if it has an edition.
    fn from_descriptor(name: &str, bytes: &[u8]) -> Result<UnresolvedFile, String> {
        let named =
            FileDescriptorProto { name: Some(name.to_owned()), ..FileDescriptorProto::default() };
        let mut bytes = replace_fields(bytes, &[NAME_FIELD, SOURCE_INFO_FIELD], &named)?;
        let mut proto = FileDescriptorProto::decode(bytes.as_slice())
            .map_err(|error| format_error_chain(&error))?;
        if proto == named {
            return Err("there is no message in it".to_owned());
        }

        let edition_source = match proto.syntax.as_deref() {
            None | Some("proto2" | "proto3") => None,
            Some("editions") => Some(decode_edition_descriptor(&bytes)?),
            Some(syntax) => {
                return Err(format!(
                    "the syntax {syntax:?} is unknown: proto2, proto3 and editions are known"
                ));
            }
        };
        if let Some(source) = &edition_source {
            proto = parser::convert_edition_file(source, false)?.0;
            bytes = proto.encode_to_vec();
        }
        Ok(UnresolvedFile { proto, bytes, edition_source, is_descriptor: true, violation: None })
    }
}

/// An encoded descriptor without the fields with these numbers, and with those of `new`.
pub(super) fn replace_fields(
    bytes: &[u8],
    removed: &[u32],
    new: &FileDescriptorProto,
) -> Result<Vec<u8>, String> {
    let mut replaced = new.encode_to_vec();
    let mut rest = bytes;
    while !rest.is_empty() {
        let before = rest;
        let (field, kind) = decode_key(&mut rest).map_err(|error| format_error_chain(&error))?;
        skip_field(kind, field, &mut rest, DecodeContext::default())
            .map_err(|error| format_error_chain(&error))?;
        if !removed.contains(&field) {
            replaced.extend_from_slice(&before[..before.len() - rest.len()]);
        }
    }
    Ok(replaced)
}

/// An encoded descriptor whose fields have the names in JSON of those in `messages`, which are
/// otherwise its own.
pub(super) fn replace_json_names(
    bytes: &[u8],
    messages: &[DescriptorProto],
) -> Result<Vec<u8>, String> {
    fn items<'a>(
        message: &'a mut DynamicMessage,
        list: &str,
    ) -> impl Iterator<Item = &'a mut DynamicMessage> {
        let items = message.get_field_by_name_mut(list).and_then(Value::as_list_mut);
        items.into_iter().flatten().filter_map(Value::as_message_mut)
    }

    fn copy(parent: &mut DynamicMessage, list: &str, messages: &[DescriptorProto]) {
        for (to, from) in items(parent, list).zip(messages) {
            for (to, from) in items(to, "field").zip(&from.field) {
                if let Some(name) = &from.json_name {
                    to.set_field_by_name("json_name", Value::String(name.clone()));
                }
            }
            copy(to, "nested_type", &from.nested_type);
        }
    }

    let kind = FileDescriptorProto::default().descriptor();
    let mut file =
        DynamicMessage::decode(kind, bytes).map_err(|error| format_error_chain(&error))?;
    copy(&mut file, "message_type", messages);
    Ok(file.encode_to_vec())
}

/// A descriptor with an edition as the parser writes it, without custom options.
fn decode_edition_descriptor(bytes: &[u8]) -> Result<FileDescriptorProto, String> {
    let kind = FileDescriptorProto::default().descriptor();
    let mut file =
        DynamicMessage::decode(kind, bytes).map_err(|error| format_error_chain(&error))?;
    uninterpret_features(&mut file);
    file.transcode_to().map_err(|error| format_error_chain(&error))
}

/// Writes the features in all options as the parser does, because `prost-types` has no field for
/// them.
fn uninterpret_features(message: &mut DynamicMessage) {
    let Some(Value::Message(features)) = message.take_field_by_name("features") else {
        for (_, value) in message.fields_mut() {
            match value {
                Value::Message(inner) => uninterpret_features(inner),
                Value::List(items) => items
                    .iter_mut()
                    .filter_map(Value::as_message_mut)
                    .for_each(uninterpret_features),
                _ => {}
            }
        }
        return;
    };

    let options = features.fields().filter_map(|(feature, value)| {
        let value = feature.kind().as_enum()?.get_value(value.as_enum_number()?)?;
        let part = |name: &str| NamePart { name_part: name.to_owned(), is_extension: false };
        let option = UninterpretedOption {
            name: vec![part("features"), part(feature.name())],
            identifier_value: Some(value.name().to_owned()),
            ..UninterpretedOption::default()
        };
        Some(Value::Message(option.transcode_to_dynamic()))
    });
    message.set_field_by_name("uninterpreted_option", Value::List(options.collect()));
}
