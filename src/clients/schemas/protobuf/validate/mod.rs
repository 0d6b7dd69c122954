//! The rules of protoc's `DescriptorBuilder` that `prost-reflect` does not check. A file that
//! breaks one cannot be registered, but can be used.
//!
//! Not here: the rules that need the source text (`parser`).

mod declarations;
mod options;

use super::super::limits;
use super::descriptor::UnresolvedFile;
use super::names::{capitalize, default_json_name};
use super::pool::ProtoPoolBuilder;
use prost_reflect::prost_types::field_descriptor_proto::{Label, Type};
use prost_reflect::prost_types::field_options::JsType;
use prost_reflect::prost_types::file_options::OptimizeMode;
use prost_reflect::prost_types::{FieldDescriptorProto, FieldOptions};
use prost_reflect::{
    DynamicMessage, EnumDescriptor, ExtensionDescriptor, FileDescriptor, Kind, MessageDescriptor,
};
use std::collections::{HashMap, HashSet};

/// The option that allows names that are equal in JSON.
const LEGACY_JSON_OPTION: &str = "deprecated_legacy_json_field_conflicts";

type CheckResult = Result<(), String>;

struct ProtoValidator<'a> {
    pool: &'a ProtoPoolBuilder,
    is_proto3: bool,
    is_edition: bool,
    types: usize,
    /// The extended messages, each with a number.
    extensions: HashSet<(String, u32)>,
}

/// Checks a resolved file.
///
/// # Errors
/// The first rule or limit that it breaks.
pub(super) fn validate(
    file: &FileDescriptor,
    source: &UnresolvedFile,
    pool: &ProtoPoolBuilder,
) -> CheckResult {
    let is_edition = source.edition_source.is_some();
    let is_proto3 = source.proto.syntax() == "proto3" && !is_edition;
    let mut validator =
        ProtoValidator { pool, is_proto3, is_edition, types: 0, extensions: HashSet::new() };

    let is_lite = |file: &FileDescriptor| {
        file.file_descriptor_proto()
            .options
            .as_ref()
            .is_some_and(|it| it.optimize_for() == OptimizeMode::LiteRuntime)
    };
    let mut imports = file.dependencies().take(source.proto.dependency.len());
    if let Some(lite) = imports.find(|imported| is_lite(imported) && !is_lite(file)) {
        return Err(format!(
            "only a file with optimize_for = LITE_RUNTIME can import {}",
            lite.name()
        ));
    }

    file.messages().try_for_each(|message| validator.check_message(&message))?;
    file.enums().try_for_each(|it| validator.check_enum(&it))?;
    file.extensions().try_for_each(|extension| validator.check_extension(&extension))?;

    let written = source.edition_source.as_ref().unwrap_or(&source.proto);
    declarations::check_file(written, !is_proto3 && !is_edition, pool)
}

/// Fails with the first rule that is broken.
fn first_broken<const N: usize>(name: &str, rules: [(bool, &str); N]) -> CheckResult {
    match rules.iter().find(|(is_broken, _)| *is_broken) {
        Some((_, rule)) => Err(format!("{name}: {rule}")),
        None => Ok(()),
    }
}

/// Whether an option is true. `prost-types` lacks the newer ones.
fn is_set(options: &DynamicMessage, name: &str) -> bool {
    options.get_field_by_name(name).is_some_and(|value| value.as_bool() == Some(true))
}

fn is_message_set(message: &MessageDescriptor) -> bool {
    message
        .descriptor_proto()
        .options
        .as_ref()
        .is_some_and(|options| options.message_set_wire_format())
}

/// Whether two ranges share a number. Each has its first and last number.
fn ranges_overlap(ranges: impl Iterator<Item = (i32, i32)>) -> bool {
    let mut ranges: Vec<(i32, i32)> = ranges.collect();
    ranges.sort_unstable();
    ranges.array_windows().any(|[(_, end), (next_start, _)]| next_start <= end)
}

fn check_reserved_names<'a>(
    owner: &str,
    reserved: &[String],
    mut used: impl Iterator<Item = &'a str>,
) -> CheckResult {
    let names: HashSet<&str> = reserved.iter().map(String::as_str).collect();
    first_broken(owner, [(names.len() < reserved.len(), "a name is reserved twice")])?;

    match used.find(|name| names.contains(name)) {
        Some(name) => Err(format!("{owner}: the name {name} is reserved")),
        None => Ok(()),
    }
}

/// The name of an enum's value in generated code: in PascalCase, and without the enum's name at its
/// start.
fn generated_value_name(enum_name: &str, value: &str) -> String {
    let name = strip_enum_prefix(enum_name, value).unwrap_or(value);
    name.to_ascii_lowercase().split('_').map(capitalize).collect()
}

/// What follows the enum's name in the name of a value, ignoring case and underscores. `None` if
/// the value has no such prefix, or nothing after it.
fn strip_enum_prefix<'a>(enum_name: &str, value: &'a str) -> Option<&'a str> {
    let mut rest = value.trim_start_matches('_');
    for letter in enum_name.chars().filter(|letter| *letter != '_') {
        rest = rest.strip_prefix(|first: char| first.eq_ignore_ascii_case(&letter))?;
        rest = rest.trim_start_matches('_');
    }
    (!rest.is_empty()).then_some(rest)
}

impl ProtoValidator<'_> {
    fn count_type(&mut self) -> CheckResult {
        self.types += 1;
        limits::TYPES.check(self.types)
    }

    /// Checks the ranges, reserved names and fields of a message, and all that it declares.
    fn check_message(&mut self, message: &MessageDescriptor) -> CheckResult {
        self.count_type()?;
        let proto = message.descriptor_proto();
        let name = message.full_name();

        let reserved =
            proto.reserved_range.iter().map(|range| (range.start(), range.end().saturating_sub(1)));
        let extensions = proto
            .extension_range
            .iter()
            .map(|range| (range.start(), range.end().saturating_sub(1)));
        let is_message_set = is_message_set(message);
        let is_beyond_fields = proto.extension_range.iter().any(|range| range.end() > 1 << 29);
        first_broken(
            name,
            [
                (
                    ranges_overlap(reserved.chain(extensions)),
                    "its reserved numbers and extension ranges overlap",
                ),
                (
                    self.is_proto3 && !proto.extension_range.is_empty(),
                    "proto3 has no extension ranges",
                ),
                (is_beyond_fields && !is_message_set, "an extension has a number up to 536870911"),
                (self.is_proto3 && is_message_set, "proto3 has no message sets"),
                (is_message_set && !proto.field.is_empty(), "a message set has only extensions"),
            ],
        )?;
        check_reserved_names(
            name,
            &proto.reserved_name,
            proto.field.iter().map(FieldDescriptorProto::name),
        )?;

        for field in message.fields() {
            let kind = field.kind();
            self.check_field(field.full_name(), field.field_descriptor_proto(), &kind)?;

            let is_other_entry =
                kind.as_message().filter(|it| it.is_map_entry()).is_some_and(|entry| {
                    let name =
                        field.name().split('_').map(capitalize).collect::<String>() + "Entry";
                    !field.is_map() || entry.name() != name
                });
            let is_lazy = field.field_descriptor_proto().options.is_some()
                && is_set(&field.options(), "unverified_lazy");
            let is_map_of_enums = message.is_map_entry()
                && kind.as_enum().is_some_and(|it| it.default_value().number() != 0);
            first_broken(
                field.full_name(),
                [
                    (is_lazy && kind.as_message().is_none(), "only a message can be lazy"),
                    (is_map_of_enums, "the first value of an enum in a map is 0"),
                    (is_other_entry, "the entry of a map is not a type"),
                ],
            )?;
        }

        message.child_messages().try_for_each(|nested| self.check_message(&nested))?;
        message.child_enums().try_for_each(|it| self.check_enum(&it))?;
        message.child_extensions().try_for_each(|extension| self.check_extension(&extension))
    }

    /// Checks that the options, default and label of a field fit its type and the file's syntax.
    fn check_field(&self, name: &str, field: &FieldDescriptorProto, kind: &Kind) -> CheckResult {
        let none = FieldOptions::default();
        let options = field.options.as_ref().unwrap_or(&none);
        let is_repeated = field.label() == Label::Repeated;
        let is_packable =
            is_repeated && !matches!(kind, Kind::String | Kind::Bytes | Kind::Message(_));
        let is_64_bits = matches!(
            kind,
            Kind::Int64 | Kind::Uint64 | Kind::Sint64 | Kind::Fixed64 | Kind::Sfixed64
        );
        let is_closed_enum = kind.as_enum().is_some_and(|it| self.pool.is_closed_enum(it));

        first_broken(
            name,
            [
                (
                    options.packed() && !is_packable,
                    "only repeated numbers, enums and truth values can be packed",
                ),
                (options.lazy() && field.r#type() != Type::Message, "only a message can be lazy"),
                (
                    options.jstype() != JsType::JsNormal && !is_64_bits,
                    "only integers of 64 bits have a jstype",
                ),
                (is_repeated && field.default_value.is_some(), "a repeated field has no default"),
                (self.is_proto3 && field.default_value.is_some(), "proto3 has no defaults"),
                (
                    self.is_proto3 && field.label() == Label::Required,
                    "proto3 has no required fields",
                ),
                (
                    self.is_proto3 && is_closed_enum && field.extendee.is_none(),
                    "proto3 cannot use a closed enum, such as one of proto2",
                ),
            ],
        )
    }

    /// Checks an extension as a field, and against the message that it extends.
    fn check_extension(&mut self, extension: &ExtensionDescriptor) -> CheckResult {
        let field = extension.field_descriptor_proto();
        let extended = extension.containing_message();
        self.check_field(extension.full_name(), field, &extension.kind())?;

        let is_option =
            extended.package_name() == "google.protobuf" && extended.name().ends_with("Options");
        let is_taken =
            !self.extensions.insert((extended.full_name().to_owned(), extension.number()));
        first_broken(
            extension.full_name(),
            [
                (field.label() == Label::Required, "an extension cannot be required"),
                (extension.is_map(), "an extension cannot be a map"),
                (
                    field.json_name() != default_json_name(field.name()),
                    "an extension has no json_name",
                ),
                (self.is_proto3 && !is_option, "proto3 extends only options"),
                (
                    is_message_set(&extended)
                        && (field.r#type() != Type::Message || extension.is_list()),
                    "a message set has only single messages",
                ),
                (is_taken, "another extension has its number"),
            ],
        )
    }

    /// Checks the aliases, names and reservations of an enum's values.
    fn check_enum(&mut self, declared: &EnumDescriptor) -> CheckResult {
        self.count_type()?;
        let proto = declared.enum_descriptor_proto();
        let name = declared.full_name();

        let has_aliases = proto.value.iter().map(|it| it.number()).collect::<HashSet<_>>().len()
            < proto.value.len();
        let allows_alias = proto.options.as_ref().and_then(|options| options.allow_alias);
        let mut numbers = HashMap::new();
        let has_similar_names = proto.value.iter().any(|value| {
            *numbers
                .entry(generated_value_name(proto.name(), value.name()))
                .or_insert(value.number())
                != value.number()
        });
        let is_legacy =
            is_set(&declared.options(), LEGACY_JSON_OPTION) && !self.is_proto3 && !self.is_edition;

        first_broken(
            name,
            [
                (
                    ranges_overlap(proto.reserved_range.iter().map(|it| (it.start(), it.end()))),
                    "its reserved numbers overlap",
                ),
                (
                    allows_alias.is_some() && !has_aliases,
                    "allow_alias has no effect, as no two values have the same number",
                ),
                (
                    has_similar_names && !is_legacy,
                    "two values differ only in case, underscores or the enum's name as a prefix",
                ),
                (
                    self.is_proto3 && declared.default_value().number() != 0,
                    "the first value of an enum is 0 in proto3",
                ),
            ],
        )?;

        check_reserved_names(
            name,
            &proto.reserved_name,
            proto.value.iter().map(|value| value.name()),
        )
    }
}
