//! Converts files with an edition to equivalent files of proto2 or proto3: features become the options of these
//! versions.
//!
//! proto3 can express files that mix implicit and explicit presence, proto2 everything else. Features that change no
//! record and no reader here (`utf8_validation`, `json_format`, those of single languages) are left out.

use super::add_synthetic_oneofs;
use prost_reflect::prost_types::field_descriptor_proto::{Label, Type};
use prost_reflect::prost_types::{
    DescriptorProto, EnumDescriptorProto, FieldDescriptorProto, FileDescriptorProto, UninterpretedOption,
};

/// The features of a field, inherited from the file on.
#[derive(Debug, Clone, Copy)]
struct ProtoEditionFeatures {
    presence: ProtoFieldPresence,
    is_packed: bool,
    is_delimited: bool,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum ProtoFieldPresence {
    Explicit,
    Implicit,
    Required,
}

/// The defaults of the editions 2023 and 2024.
const DEFAULT_FEATURES: ProtoEditionFeatures =
    ProtoEditionFeatures { presence: ProtoFieldPresence::Explicit, is_packed: true, is_delimited: false };

impl ProtoEditionFeatures {
    /// Removes the features from some options, and applies them.
    ///
    /// # Errors
    /// If a feature has an invalid value.
    fn apply_options(mut self, options: Option<&mut Vec<UninterpretedOption>>) -> Result<ProtoEditionFeatures, String> {
        let Some(options) = options else { return Ok(self) };
        let is_feature = |option: &UninterpretedOption| {
            option.name.first().is_some_and(|part| part.name_part == "features" && !part.is_extension)
        };
        for option in options.extract_if(.., |option| is_feature(option)) {
            match (&option.aggregate_value, option.name.get(1)) {
                (Some(all), None) => {
                    let tokens: Vec<&str> = all
                        .split(|ch: char| ch.is_whitespace() || ":,;".contains(ch))
                        .filter(|token| !token.is_empty())
                        .collect();
                    for pair in tokens.chunks(2) {
                        self.set(pair[0], pair.get(1).copied().unwrap_or_default())?;
                    }
                }
                (_, Some(name)) if !name.is_extension => {
                    self.set(&name.name_part, option.identifier_value.as_deref().unwrap_or_default())?;
                }
                _ => {}
            }
        }
        Ok(self)
    }

    fn set(&mut self, name: &str, value: &str) -> Result<(), String> {
        match (name, value) {
            ("field_presence", "EXPLICIT") => self.presence = ProtoFieldPresence::Explicit,
            ("field_presence", "IMPLICIT") => self.presence = ProtoFieldPresence::Implicit,
            ("field_presence", "LEGACY_REQUIRED") => self.presence = ProtoFieldPresence::Required,
            ("repeated_field_encoding", "PACKED" | "EXPANDED") => self.is_packed = value == "PACKED",
            ("message_encoding", "DELIMITED" | "LENGTH_PREFIXED") => self.is_delimited = value == "DELIMITED",
            ("field_presence" | "repeated_field_encoding" | "message_encoding", _) => {
                return Err(format!("features.{name} cannot be {value}"));
            }
            _ => {}
        }
        Ok(())
    }
}

/// The same file in proto2 or proto3.
///
/// # Errors
/// If a feature has an invalid value.
pub(super) fn convert_edition_file(file: FileDescriptorProto) -> Result<FileDescriptorProto, String> {
    let lower = |mut file: FileDescriptorProto, is_proto3| {
        let options = file.options.as_mut().map(|options| &mut options.uninterpreted_option);
        let features = DEFAULT_FEATURES.apply_options(options)?;
        let mut converter = ProtoEditionConverter { is_proto3, has_implicit: false, enums: Vec::new() };
        file.enum_type.iter().for_each(|one| converter.enums.push(one.name().to_owned()));
        file.message_type.iter().for_each(|one| converter.collect_enums(one));
        file.enum_type.iter_mut().try_for_each(|one| convert_enum(one, features))?;
        file.message_type.iter_mut().try_for_each(|one| converter.convert_message(one, features))?;
        file.extension.iter_mut().try_for_each(|one| converter.convert_field(one, features))?;
        file.syntax = is_proto3.then(|| "proto3".to_owned());
        Ok::<_, String>((file, converter.has_implicit))
    };
    let (as_proto2, has_implicit) = lower(file.clone(), false)?;
    if has_implicit && enums_start_at_zero(&file.enum_type, &file.message_type) {
        Ok(lower(file, true)?.0)
    } else {
        Ok(as_proto2)
    }
}

/// Whether all enums begin with zero, as proto3 requires.
fn enums_start_at_zero(enums: &[EnumDescriptorProto], messages: &[DescriptorProto]) -> bool {
    enums.iter().all(|one| one.value.first().is_none_or(|first| first.number() == 0))
        && messages.iter().all(|one| enums_start_at_zero(&one.enum_type, &one.nested_type))
}

fn convert_enum(one: &mut EnumDescriptorProto, features: ProtoEditionFeatures) -> Result<(), String> {
    let features = features.apply_options(one.options.as_mut().map(|options| &mut options.uninterpreted_option))?;
    let mut values = one.value.iter_mut().filter_map(|value| value.options.as_mut());
    values.try_for_each(|options| features.apply_options(Some(&mut options.uninterpreted_option)).map(drop))
}

struct ProtoEditionConverter {
    is_proto3: bool,
    has_implicit: bool,
    /// The short names of the file's enums, which are never delimited.
    enums: Vec<String>,
}

impl ProtoEditionConverter {
    fn collect_enums(&mut self, message: &DescriptorProto) {
        self.enums.extend(message.enum_type.iter().map(|one| one.name().to_owned()));
        message.nested_type.iter().for_each(|one| self.collect_enums(one));
    }

    fn convert_message(&mut self, message: &mut DescriptorProto, features: ProtoEditionFeatures) -> Result<(), String> {
        let features =
            features.apply_options(message.options.as_mut().map(|options| &mut options.uninterpreted_option))?;
        message.enum_type.iter_mut().try_for_each(|one| convert_enum(one, features))?;
        for nested in &mut message.nested_type {
            if !nested.options.as_ref().is_some_and(|options| options.map_entry()) {
                self.convert_message(nested, features)?;
            }
        }
        message.extension.iter_mut().try_for_each(|one| self.convert_field(one, features))?;
        for oneof in &mut message.oneof_decl {
            features.apply_options(oneof.options.as_mut().map(|options| &mut options.uninterpreted_option))?;
        }
        message.field.iter_mut().try_for_each(|one| self.convert_field(one, features))?;
        add_synthetic_oneofs(message);
        Ok(())
    }

    fn convert_field(
        &mut self,
        field: &mut FieldDescriptorProto,
        features: ProtoEditionFeatures,
    ) -> Result<(), String> {
        let features =
            features.apply_options(field.options.as_mut().map(|options| &mut options.uninterpreted_option))?;
        let short = field.type_name().rsplit('.').next().unwrap_or_default();
        let is_message = field.r#type.is_none() && !self.enums.iter().any(|name| name == short);
        if is_message && features.is_delimited {
            field.r#type = Some(Type::Group.into());
        }
        let is_text = field.r#type.is_some() && matches!(field.r#type(), Type::String | Type::Bytes);
        if field.label() == Label::Repeated {
            // Readers accept both encodings, and only numbers can be packed.
            let is_number =
                field.r#type.is_some() && !is_text && !matches!(field.r#type(), Type::Message | Type::Group);
            if is_number && features.is_packed != self.is_proto3 {
                field.options.get_or_insert_default().packed = Some(features.is_packed);
            }
            return Ok(());
        }
        if features.presence == ProtoFieldPresence::Required && field.oneof_index.is_none() && field.extendee.is_none()
        {
            field.label = Some(Label::Required.into());
        }
        let is_implicit =
            features.presence == ProtoFieldPresence::Implicit && !is_message && field.oneof_index.is_none();
        self.has_implicit |= is_implicit;
        let is_explicit = features.presence == ProtoFieldPresence::Explicit
            && field.oneof_index.is_none()
            && field.extendee.is_none();
        field.proto3_optional = (self.is_proto3 && is_explicit).then_some(true);
        Ok(())
    }
}
