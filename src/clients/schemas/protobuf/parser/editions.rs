//! Converts files with an edition to equivalent files of proto2 or proto3: features become the
//! options of these versions.
//!
//! proto3 can express files that mix implicit and explicit presence, proto2 everything else.
//! Features that change no record and no reader here (`utf8_validation`, `json_format`, those of
//! single languages) are left out.

use super::add_synthetic_oneofs;
use prost_reflect::prost_types::field_descriptor_proto::{Label, Type};
use prost_reflect::prost_types::{
    DescriptorProto, EnumDescriptorProto, FieldDescriptorProto, FileDescriptorProto,
    UninterpretedOption,
};
use std::collections::HashSet;

/// The features of a field, inherited from the file on.
#[derive(Debug, Clone, Copy)]
struct ProtoEditionFeatures {
    presence: ProtoFieldPresence,
    is_packed: bool,
    is_delimited: bool,
    is_closed_enum: bool,
    /// Whether names follow the style guide.
    checks_names: bool,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum ProtoFieldPresence {
    Explicit,
    Implicit,
    Required,
}

/// The defaults of edition 2023. Edition 2024 also checks names.
const DEFAULT_FEATURES: ProtoEditionFeatures = ProtoEditionFeatures {
    presence: ProtoFieldPresence::Explicit,
    is_packed: true,
    is_delimited: false,
    is_closed_enum: false,
    checks_names: false,
};

/// The features of `descriptor.proto`, with their values.
const FEATURES: [(&str, &[&str]); 8] = [
    ("field_presence", &["EXPLICIT", "IMPLICIT", "LEGACY_REQUIRED"]),
    ("enum_type", &["OPEN", "CLOSED"]),
    ("repeated_field_encoding", &["PACKED", "EXPANDED"]),
    ("utf8_validation", &["VERIFY", "NONE"]),
    ("message_encoding", &["LENGTH_PREFIXED", "DELIMITED"]),
    ("json_format", &["ALLOW", "LEGACY_BEST_EFFORT"]),
    ("enforce_naming_style", &["STYLE2024", "STYLE2026", "STYLE_LEGACY"]),
    ("default_symbol_visibility", &["EXPORT_ALL", "EXPORT_TOP_LEVEL", "LOCAL_ALL", "STRICT"]),
];

/// The styles of names that edition 2024 enforces.
#[derive(Clone, Copy)]
enum NamingStyle {
    Title,
    LowerSnake,
    UpperSnake,
}

impl NamingStyle {
    fn name(self) -> &'static str {
        match self {
            NamingStyle::Title => "TitleCase",
            NamingStyle::LowerSnake => "lower_snake_case",
            NamingStyle::UpperSnake => "UPPER_SNAKE_CASE",
        }
    }

    fn matches(self, name: &str) -> bool {
        let has_words =
            name.split('_').all(|word| word.starts_with(|first: char| first.is_ascii_alphabetic()));
        match self {
            NamingStyle::Title => {
                name.starts_with(|first: char| first.is_ascii_uppercase()) && !name.contains('_')
            }
            NamingStyle::LowerSnake => {
                has_words && !name.contains(|ch: char| ch.is_ascii_uppercase())
            }
            NamingStyle::UpperSnake => {
                has_words && !name.contains(|ch: char| ch.is_ascii_lowercase())
            }
        }
    }
}

/// The uninterpreted options of any declaration.
macro_rules! options {
    ($declaration:expr) => {
        $declaration.options.as_mut().map(|options| &mut options.uninterpreted_option)
    };
}

fn is_feature(option: &UninterpretedOption) -> bool {
    option.name.first().is_some_and(|part| part.name_part == "features" && !part.is_extension)
}

/// Removes the features from some options, and returns their names and values.
fn take_features(options: Option<&mut Vec<UninterpretedOption>>) -> Vec<(String, String)> {
    let Some(options) = options else { return Vec::new() };
    let found = features(options);
    options.retain(|option| !is_feature(option));
    found
}

/// The value of a feature among the options of a declaration.
pub(in super::super) fn declared_feature(
    options: &[UninterpretedOption],
    name: &str,
) -> Option<String> {
    features(options).into_iter().find_map(|(feature, value)| (feature == name).then_some(value))
}

/// The names and values of the features among the options of a declaration.
pub(in super::super) fn features(options: &[UninterpretedOption]) -> Vec<(String, String)> {
    let mut found = Vec::new();
    for option in options.iter().filter(|option| is_feature(option)) {
        match (&option.aggregate_value, option.name.get(1)) {
            (Some(all), None) => {
                let tokens = all.split(|ch: char| ch.is_whitespace() || ":,;".contains(ch));
                let tokens: Vec<&str> = tokens.filter(|token| !token.is_empty()).collect();
                // Other pairs belong to the features of a language, or to comments.
                let pairs = tokens
                    .array_windows()
                    .filter(|[word, _]| FEATURES.iter().any(|(name, _)| name == word));
                found.extend(pairs.map(|&[name, value]| (name.to_owned(), value.to_owned())));
            }
            (_, Some(name)) if !name.is_extension => {
                found.push((name.name_part.clone(), option.identifier_value().to_owned()));
            }
            _ => {}
        }
    }
    found
}

/// The same file in proto2 or proto3, and the first rule of protoc that its features break.
///
/// # Errors
/// If a feature that changes records has an invalid value.
pub(in super::super) fn convert_edition_file(
    file: &FileDescriptorProto,
    is_2024: bool,
) -> Result<(FileDescriptorProto, Option<String>), String> {
    // Only a conversion shows whether a field has implicit presence, which needs proto3.
    let mut to_proto2 = ProtoEditionConverter::default();
    let mut converted = to_proto2.convert_file(file.clone(), is_2024)?;

    if to_proto2.has_implicit && enums_start_at_zero(&file.enum_type, &file.message_type) {
        let mut to_proto3 =
            ProtoEditionConverter { is_proto3: true, ..ProtoEditionConverter::default() };
        converted = to_proto3.convert_file(file.clone(), is_2024)?;
    }
    Ok((converted, to_proto2.violation))
}

/// Whether all enums begin with zero, as proto3 requires.
fn enums_start_at_zero(enums: &[EnumDescriptorProto], messages: &[DescriptorProto]) -> bool {
    enums.iter().all(|one| one.value.first().is_none_or(|first| first.number() == 0))
        && messages.iter().all(|one| enums_start_at_zero(&one.enum_type, &one.nested_type))
}

fn is_map_entry(message: &DescriptorProto) -> bool {
    message.options.as_ref().is_some_and(|options| options.map_entry())
}

#[derive(Default)]
struct ProtoEditionConverter {
    is_proto3: bool,
    has_implicit: bool,
    /// The short names of the file's enums and map entries, which are never delimited.
    enums: HashSet<String>,
    map_entries: HashSet<String>,
    violation: Option<String>,
}

impl ProtoEditionConverter {
    /// The file in the converter's syntax, without the features of any declaration.
    fn convert_file(
        &mut self,
        mut file: FileDescriptorProto,
        is_2024: bool,
    ) -> Result<FileDescriptorProto, String> {
        self.collect_types(&file.enum_type, &file.message_type);

        let defaults = ProtoEditionFeatures { checks_names: is_2024, ..DEFAULT_FEATURES };
        let allowed = FEATURES.map(|(name, _)| name);
        let features = self.apply(defaults, "the file", options!(file), &allowed)?;
        let is_required = features.presence == ProtoFieldPresence::Required;
        self.note_violation(is_required, "the file", "only a field can be LEGACY_REQUIRED");

        file.enum_type.iter_mut().try_for_each(|one| self.convert_enum(one, features))?;
        file.message_type.iter_mut().try_for_each(|one| self.convert_message(one, features))?;
        file.extension.iter_mut().try_for_each(|one| self.convert_field(one, features))?;
        for service in &mut file.service {
            let features = self.apply(features, "a service", options!(service), &[])?;
            self.check_name(features, service.name(), NamingStyle::Title);
            for method in &mut service.method {
                let features = self.apply(features, "a method", options!(method), &[])?;
                self.check_name(features, method.name(), NamingStyle::Title);
            }
        }

        file.syntax = self.is_proto3.then(|| "proto3".to_owned());
        Ok(file)
    }

    fn collect_types(&mut self, enums: &[EnumDescriptorProto], messages: &[DescriptorProto]) {
        self.enums.extend(enums.iter().map(|one| one.name().to_owned()));
        self.map_entries.extend(
            messages.iter().filter(|one| is_map_entry(one)).map(|one| one.name().to_owned()),
        );
        messages.iter().for_each(|one| self.collect_types(&one.enum_type, &one.nested_type));
    }

    fn note_violation(&mut self, is_broken: bool, owner: &str, rule: impl std::fmt::Display) {
        if is_broken && self.violation.is_none() {
            self.violation = Some(format!("{owner}: {rule}"));
        }
    }

    /// Removes the features from the options of `owner`, and applies them to those that it
    /// inherits. It can have the `allowed` ones and the naming style.
    fn apply(
        &mut self,
        mut features: ProtoEditionFeatures,
        owner: &str,
        options: Option<&mut Vec<UninterpretedOption>>,
        allowed: &[&str],
    ) -> Result<ProtoEditionFeatures, String> {
        for (name, value) in take_features(options) {
            let is_known = FEATURES
                .iter()
                .any(|(known, values)| *known == name && values.contains(&value.as_str()));
            self.note_violation(
                !is_known,
                owner,
                format_args!("there is no feature {name} = {value}"),
            );
            let is_allowed = allowed.contains(&name.as_str()) || name == "enforce_naming_style";
            self.note_violation(!is_allowed, owner, format_args!("it cannot have features.{name}"));

            match (name.as_str(), value.as_str()) {
                ("field_presence" | "repeated_field_encoding" | "message_encoding", _)
                    if !is_known =>
                {
                    return Err(format!("features.{name} cannot be {value}"));
                }
                ("field_presence", "EXPLICIT") => features.presence = ProtoFieldPresence::Explicit,
                ("field_presence", "IMPLICIT") => features.presence = ProtoFieldPresence::Implicit,
                ("field_presence", _) => features.presence = ProtoFieldPresence::Required,
                ("repeated_field_encoding", _) => features.is_packed = value == "PACKED",
                ("message_encoding", _) => features.is_delimited = value == "DELIMITED",
                ("enum_type", _) => features.is_closed_enum = value == "CLOSED",
                ("enforce_naming_style", _) => features.checks_names = value != "STYLE_LEGACY",
                _ => {}
            }
        }
        Ok(features)
    }

    fn check_name(&mut self, features: ProtoEditionFeatures, name: &str, style: NamingStyle) {
        let expected = style.name();
        let rule = format_args!(
            "edition 2024 needs a name in {expected}, or features.enforce_naming_style = \
             STYLE_LEGACY"
        );
        self.note_violation(features.checks_names && !style.matches(name), name, rule);
    }

    fn convert_enum(
        &mut self,
        one: &mut EnumDescriptorProto,
        features: ProtoEditionFeatures,
    ) -> Result<(), String> {
        let name = one.name().to_owned();
        let features = self.apply(features, &name, options!(one), &["enum_type", "json_format"])?;

        let starts_at_zero = one.value.first().is_none_or(|first| first.number() == 0);
        self.note_violation(
            !features.is_closed_enum && !starts_at_zero,
            &name,
            "the first value of an open enum is 0",
        );
        self.check_name(features, &name, NamingStyle::Title);

        for value in &mut one.value {
            let features = self.apply(features, &name, options!(value), &[])?;
            self.check_name(features, value.name(), NamingStyle::UpperSnake);
        }
        Ok(())
    }

    /// Converts a message and all that it declares, which inherits its features.
    fn convert_message(
        &mut self,
        message: &mut DescriptorProto,
        features: ProtoEditionFeatures,
    ) -> Result<(), String> {
        let name = message.name().to_owned();
        let features = self.apply(features, &name, options!(message), &["json_format"])?;
        self.check_name(features, &name, NamingStyle::Title);

        message.enum_type.iter_mut().try_for_each(|one| self.convert_enum(one, features))?;
        for nested in &mut message.nested_type {
            if is_map_entry(nested) {
                // protoc copies the features of a map to its key and value.
                for field in &mut nested.field {
                    take_features(options!(field));
                }
            } else {
                self.convert_message(nested, features)?;
            }
        }

        message.extension.iter_mut().try_for_each(|one| self.convert_field(one, features))?;
        for oneof in &mut message.oneof_decl {
            let features = self.apply(features, &name, options!(oneof), &[])?;
            self.check_name(features, oneof.name(), NamingStyle::LowerSnake);
        }
        for range in &mut message.extension_range {
            self.apply(features, &name, options!(range), &[])?;
        }

        message.field.iter_mut().try_for_each(|one| self.convert_field(one, features))?;
        add_synthetic_oneofs(message);
        Ok(())
    }

    /// Replaces the features of a field by the type, label and options with the same effect.
    fn convert_field(
        &mut self,
        field: &mut FieldDescriptorProto,
        features: ProtoEditionFeatures,
    ) -> Result<(), String> {
        let short = field.type_name().rsplit('.').next().unwrap_or_default();
        // A source file has types only for scalars and maps.
        let kind = field.r#type.map(|_| field.r#type());
        let is_map = kind == Some(Type::Message) && self.map_entries.contains(short);
        let is_message = match kind {
            Some(kind) => kind == Type::Message && !is_map,
            None => !self.enums.contains(short),
        };
        let name = field.name().to_owned();
        let is_repeated = field.label() == Label::Repeated;
        let is_plain = field.oneof_index.is_none() && field.extendee.is_none();

        let allowed = [
            ("field_presence", is_plain && !is_repeated),
            ("repeated_field_encoding", is_repeated),
            ("utf8_validation", is_map || kind == Some(Type::String)),
            ("message_encoding", is_message || kind.is_none()),
        ];
        let allowed: Vec<&str> = allowed
            .into_iter()
            .filter_map(|(name, is_allowed)| is_allowed.then_some(name))
            .collect();
        let features = self.apply(features, &name, options!(field), &allowed)?;
        self.check_name(features, &name, NamingStyle::LowerSnake);

        if is_message && features.is_delimited {
            field.r#type = Some(Type::Group.into());
        }
        if is_repeated {
            // Readers accept both encodings, and only numbers can be packed.
            let is_number = kind.is_some_and(|kind| {
                !matches!(kind, Type::String | Type::Bytes | Type::Message | Type::Group)
            });

            // Only a difference from the default needs the option: proto3 packs, and proto2 does
            // not.
            if is_number && features.is_packed != self.is_proto3 {
                field.options.get_or_insert_default().packed = Some(features.is_packed);
            }
            return Ok(());
        }

        if features.presence == ProtoFieldPresence::Required && is_plain {
            field.label = Some(Label::Required.into());
        }
        let is_implicit = features.presence == ProtoFieldPresence::Implicit
            && !is_message
            && field.oneof_index.is_none();
        self.has_implicit |= is_implicit;
        let has_default = is_implicit && is_plain && field.default_value.is_some();
        self.note_violation(has_default, &name, "a field with implicit presence has no default");

        let has_presence = features.presence != ProtoFieldPresence::Implicit && is_plain;
        field.proto3_optional = (self.is_proto3 && has_presence).then_some(true);
        Ok(())
    }
}
