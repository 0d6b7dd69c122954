//! The rules of protoc that need both a declaration as it was written and the resolved types:
//! options, names in JSON, and the features that depend on a field's type.

use super::super::names::{default_json_name, qualified_name};
use super::super::parser::{declared_feature, features};
use super::super::pool::ProtoPoolBuilder;
use super::super::uninterpreted_options as options;
use super::options::{OptionTarget, OptionValidator};
use super::{CheckResult, LEGACY_JSON_OPTION, first_broken, is_set};
use prost_reflect::prost_types::field_descriptor_proto::Label;
use prost_reflect::prost_types::{
    DescriptorProto, EnumDescriptorProto, FieldDescriptorProto, FileDescriptorProto,
    UninterpretedOption,
};
use prost_reflect::{DescriptorPool, Kind};
use std::collections::{HashMap, HashSet};

/// The features that a declaration inherits. Only editions set them.
#[derive(Clone, Copy)]
struct InheritedFeatures {
    /// Whether single fields have no presence.
    is_implicit: bool,
    /// Whether a field's default name in JSON can be another field's name there, as in proto2.
    is_legacy_json: bool,
}

impl InheritedFeatures {
    fn with(self, options: &[UninterpretedOption]) -> InheritedFeatures {
        let is = |name, value| declared_feature(options, name).map(|declared| declared == value);
        InheritedFeatures {
            is_implicit: is("field_presence", "IMPLICIT").unwrap_or(self.is_implicit),
            is_legacy_json: is("json_format", "LEGACY_BEST_EFFORT").unwrap_or(self.is_legacy_json),
        }
    }
}

struct DeclarationValidator<'a> {
    pool: &'a DescriptorPool,
    builder: &'a ProtoPoolBuilder,
    options: OptionValidator<'a>,
}

/// Checks a file of the pool as it was written.
///
/// # Errors
/// The first rule or limit that it breaks.
pub(super) fn check_file(
    file: &FileDescriptorProto,
    is_proto2: bool,
    builder: &ProtoPoolBuilder,
) -> CheckResult {
    let pool = builder.pool();
    let mut validator =
        DeclarationValidator { pool, builder, options: OptionValidator::new(builder) };
    let features =
        InheritedFeatures { is_implicit: false, is_legacy_json: is_proto2 }.with(options!(file));
    let package = file.package();

    validator.options.check(package, OptionTarget::File, options!(file))?;
    file.message_type
        .iter()
        .try_for_each(|message| validator.check_message(package, message, features))?;
    file.enum_type.iter().try_for_each(|declared| validator.check_enum(package, declared))?;
    file.extension.iter().try_for_each(|field| validator.check_extension(package, field))?;

    for service in &file.service {
        let name = qualified_name(package, service.name());
        validator.options.check(&name, OptionTarget::Service, options!(service))?;
        for method in &service.method {
            validator.options.check(
                &qualified_name(&name, method.name()),
                OptionTarget::Method,
                options!(method),
            )?;
        }
    }
    Ok(())
}

impl DeclarationValidator<'_> {
    /// Checks a message and all that it declares. `features` are those of the scope around it.
    fn check_message(
        &mut self,
        scope: &str,
        message: &DescriptorProto,
        features: InheritedFeatures,
    ) -> CheckResult {
        let name = qualified_name(scope, message.name());
        let features = features.with(options!(message));
        let resolved = self
            .pool
            .get_message_by_name(&name)
            .ok_or_else(|| format!("{name} is not resolved"))?;

        self.options.check(&name, OptionTarget::Message, options!(message))?;
        if !is_set(&resolved.options(), LEGACY_JSON_OPTION) {
            check_json_names(&name, &message.field, features.is_legacy_json)?;
        }

        for field in &message.field {
            let Some(known) = resolved.get_field_by_name(field.name()) else { continue };
            let kind = known.kind();
            let is_single = field.label() != Label::Repeated && field.oneof_index.is_none();
            let is_closed = kind.as_enum().is_some_and(|it| self.builder.is_closed_enum(it));
            let is_implicit = is_single && features.with(options!(field)).is_implicit;
            first_broken(
                known.full_name(),
                [(is_implicit && is_closed, "a closed enum has no implicit presence")],
            )?;
            if !resolved.is_map_entry() {
                self.check_field(known.full_name(), field, &kind)?;
            }
        }

        for oneof in &message.oneof_decl {
            self.options.check(
                &qualified_name(&name, oneof.name()),
                OptionTarget::Oneof,
                options!(oneof),
            )?;
        }
        for range in &message.extension_range {
            self.options.check(&name, OptionTarget::ExtensionRange, options!(range))?;
        }

        message
            .nested_type
            .iter()
            .try_for_each(|nested| self.check_message(&name, nested, features))?;
        message.enum_type.iter().try_for_each(|declared| self.check_enum(&name, declared))?;
        message.extension.iter().try_for_each(|field| self.check_extension(&name, field))
    }

    fn check_extension(&mut self, scope: &str, field: &FieldDescriptorProto) -> CheckResult {
        let name = qualified_name(scope, field.name());
        let resolved = self
            .pool
            .get_extension_by_name(&name)
            .ok_or_else(|| format!("{name} is not resolved"))?;
        self.check_field(&name, field, &resolved.kind())
    }

    /// Checks the options of a field, and that its features fit its resolved type.
    fn check_field(
        &mut self,
        name: &str,
        field: &FieldDescriptorProto,
        kind: &Kind,
    ) -> CheckResult {
        self.options.check(name, OptionTarget::Field, options!(field))?;

        let is_message = kind.as_message().is_some();
        let is_packable = !matches!(kind, Kind::String | Kind::Bytes | Kind::Message(_));
        let has_text = match kind.as_message().filter(|message| message.is_map_entry()) {
            Some(entry) => entry.fields().any(|field| field.kind() == Kind::String),
            None => *kind == Kind::String,
        };

        for (feature, value) in features(options!(field)) {
            first_broken(
                name,
                [
                    (value == "IMPLICIT" && is_message, "a message has no implicit presence"),
                    (
                        value == "PACKED" && !is_packable,
                        "only numbers, enums and truth values can be PACKED",
                    ),
                    (
                        feature == "message_encoding" && !is_message,
                        "only a message has features.message_encoding",
                    ),
                    (
                        feature == "utf8_validation" && !has_text,
                        "only strings have features.utf8_validation",
                    ),
                ],
            )?;
        }
        Ok(())
    }

    fn check_enum(&mut self, scope: &str, declared: &EnumDescriptorProto) -> CheckResult {
        self.options.check(
            &qualified_name(scope, declared.name()),
            OptionTarget::Enum,
            options!(declared),
        )?;
        declared.value.iter().try_for_each(|value| {
            self.options.check(
                &qualified_name(scope, value.name()),
                OptionTarget::EnumValue,
                options!(value),
            )
        })
    }
}

/// Checks the names of a message's fields in JSON
/// (`DescriptorBuilder::CheckFieldJsonNameUniqueness`). With `is_legacy`, only two equal
/// `json_name` options are an error.
fn check_json_names(
    message: &str,
    fields: &[FieldDescriptorProto],
    is_legacy: bool,
) -> CheckResult {
    let mut defaults = HashSet::new();
    let mut is_custom_by_name = HashMap::new();
    for field in fields {
        let default = default_json_name(field.name());
        let custom = field.json_name.clone().filter(|name| *name != default);
        let is_custom = custom.is_some();
        let has_brackets =
            custom.as_ref().is_some_and(|name| name.starts_with('[') && name.ends_with(']'));
        let name = custom.unwrap_or_else(|| default.clone());

        let is_other_custom = is_custom_by_name.get(&name).copied();
        is_custom_by_name.entry(name).or_insert(is_custom);
        let is_taken = !defaults.insert(default) || is_other_custom.is_some();
        let is_conflict =
            if is_legacy { is_custom && is_other_custom == Some(true) } else { is_taken };

        first_broken(
            &qualified_name(message, field.name()),
            [
                (is_conflict, "another field has the same name in JSON"),
                (has_brackets, "only extensions have brackets in JSON"),
            ],
        )?;
    }
    Ok(())
}
