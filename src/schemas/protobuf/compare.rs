//! Checks whether a schema can read the records of another one. The rules and the names of incompatibilities are those
//! of Confluent's registry: fields can be added and removed, as long as a field number keeps its type.
//!
//! Invariant: each pair of messages is compared once, also if they refer to each other.

use super::super::{SchemaCompatibilityOptions, SchemaIncompatibility};
use super::ProtobufSchema;
use prost_reflect::prost_types::field_descriptor_proto::Label;
use prost_reflect::{Cardinality, FieldDescriptor, Kind, MessageDescriptor};
use std::collections::{BTreeMap, HashSet};

struct ProtoCompatChecker<'a> {
    context: SchemaCompatibilityOptions<'a>,
    visited: HashSet<(String, String)>,
    incompatibilities: Vec<SchemaIncompatibility>,
}

impl ProtobufSchema {
    /// Why records of another schema cannot be read with this one. Empty: they can.
    pub fn incompatibilities(
        &self,
        writer: &ProtobufSchema,
        context: SchemaCompatibilityOptions<'_>,
    ) -> Vec<SchemaIncompatibility> {
        let mut checker = ProtoCompatChecker { context, visited: HashSet::new(), incompatibilities: Vec::new() };
        let (old, new) = (writer.file.package_name(), self.file.package_name());
        if old != new {
            let reason = format!("{} has the package {old:?}, and {} {new:?}", context.writer, context.reader);
            checker.add_incompatibility("PACKAGE_CHANGED", "/", reason);
        }
        checker.compare_messages(writer.file.messages().collect(), self.file.messages().collect(), "");
        checker.incompatibilities
    }
}

/// Types with the same encoding.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum ProtobufEncodingClass {
    Number,
    Signed,
    Text,
    Fixed32,
    Fixed64,
    Float,
    Double,
    Message,
}

fn wire_type_group(kind: &Kind) -> ProtobufEncodingClass {
    match kind {
        Kind::Int32 | Kind::Int64 | Kind::Uint32 | Kind::Uint64 | Kind::Bool | Kind::Enum(_) => {
            ProtobufEncodingClass::Number
        }
        Kind::Sint32 | Kind::Sint64 => ProtobufEncodingClass::Signed,
        Kind::String | Kind::Bytes => ProtobufEncodingClass::Text,
        Kind::Fixed32 | Kind::Sfixed32 => ProtobufEncodingClass::Fixed32,
        Kind::Fixed64 | Kind::Sfixed64 => ProtobufEncodingClass::Fixed64,
        Kind::Float => ProtobufEncodingClass::Float,
        Kind::Double => ProtobufEncodingClass::Double,
        Kind::Message(_) => ProtobufEncodingClass::Message,
    }
}

/// The label before a field; in proto3 most have none.
fn explicit_label(field: &FieldDescriptor) -> Option<Label> {
    let proto = field.field_descriptor_proto();
    let is_implicit = field.cardinality() == Cardinality::Optional
        && !proto.proto3_optional()
        && field.parent_message().parent_file().file_descriptor_proto().syntax() == "proto3";
    (!is_implicit && oneof_name(field).is_none()).then(|| proto.label())
}

/// The `oneof` of a field.
fn oneof_name(field: &FieldDescriptor) -> Option<String> {
    let oneof = field.containing_oneof().filter(|oneof| !oneof.is_synthetic())?;
    Some(oneof.name().to_owned())
}

/// A message's name without its package.
fn local_name(message: &MessageDescriptor) -> &str {
    let name = message.full_name();
    name.strip_prefix(message.package_name()).map_or(name, |name| name.trim_start_matches('.'))
}

impl ProtoCompatChecker<'_> {
    fn add_incompatibility(&mut self, kind: &'static str, at: &str, reason: String) {
        self.incompatibilities.push(SchemaIncompatibility { kind, path: at.to_owned(), reason });
    }

    fn compare_messages(&mut self, old: Vec<MessageDescriptor>, new: Vec<MessageDescriptor>, at: &str) {
        for message in old.iter().filter(|message| !message.is_map_entry()) {
            let at = format!("{at}/{}", message.name());
            match new.iter().find(|other| other.name() == message.name()) {
                Some(other) => self.compare_message(message, other, &at),
                None => {
                    let reason = format!(
                        "{} lacks the message {} of {}",
                        self.context.reader,
                        message.name(),
                        self.context.writer
                    );
                    self.add_incompatibility("MESSAGE_REMOVED", &at, reason);
                }
            }
        }
    }

    fn compare_message(&mut self, old: &MessageDescriptor, new: &MessageDescriptor, at: &str) {
        if !self.visited.insert((old.full_name().to_owned(), new.full_name().to_owned())) {
            return;
        }
        let by_number = |message: &MessageDescriptor| -> BTreeMap<u32, FieldDescriptor> {
            message.fields().map(|field| (field.number(), field)).collect()
        };
        let (before, after) = (by_number(old), by_number(new));
        self.compare_oneofs(&before, new, at);
        let SchemaCompatibilityOptions { reader, writer, .. } = self.context;
        for (number, field) in &before {
            let (at, name) = (format!("{at}/{number}"), field.name());
            if let Some(other) = after.get(number) {
                self.compare_field(field, other, &at);
            } else if field.is_required() {
                self.add_incompatibility(
                    "REQUIRED_FIELD_REMOVED",
                    &at,
                    format!("{reader} lacks the required field {name} of {writer}"),
                );
            } else if let Some(choice) = oneof_name(field) {
                // The removal of a complete `oneof` is compatible.
                let mut others = before.values().filter(|other| oneof_name(other).as_ref() == Some(&choice));
                let is_left = new.oneofs().any(|other| other.name() == choice)
                    || others.any(|other| after.contains_key(&other.number()));
                if is_left {
                    self.add_incompatibility(
                        "ONEOF_FIELD_REMOVED",
                        &at,
                        format!("{reader} lacks {name} in {choice}, which {writer} allows"),
                    );
                }
            }
        }
        for (number, field) in
            after.iter().filter(|(number, field)| field.is_required() && !before.contains_key(*number))
        {
            let reason = format!("{reader} requires the field {}, which {writer} lacks", field.name());
            self.add_incompatibility("REQUIRED_FIELD_ADDED", &format!("{at}/{number}"), reason);
        }
        self.compare_messages(old.child_messages().collect(), new.child_messages().collect(), at);
    }

    /// Fields that could all be set at once, and now share a `oneof`.
    fn compare_oneofs(&mut self, before: &BTreeMap<u32, FieldDescriptor>, new: &MessageDescriptor, at: &str) {
        for choice in new.oneofs().filter(|choice| !choice.is_synthetic()) {
            let known: Vec<&FieldDescriptor> =
                choice.fields().filter_map(|field| before.get(&field.number())).collect();
            let mut origins: Vec<String> =
                known.iter().map(|field| oneof_name(field).unwrap_or_else(|| format!("/{}", field.number()))).collect();
            let moved = known.iter().filter(|field| oneof_name(field).is_none()).count();
            origins.sort();
            origins.dedup();
            if origins.len() > 1 {
                let kind = if moved > 1 { "MULTIPLE_FIELDS_MOVED_TO_ONEOF" } else { "FIELD_MOVED_TO_EXISTING_ONEOF" };
                let reason = format!(
                    "{} may have several fields of which {} has one alone",
                    self.context.writer, self.context.reader
                );
                self.add_incompatibility(kind, &format!("{at}/{}", choice.name()), reason);
            }
        }
    }

    fn compare_field(&mut self, old: &FieldDescriptor, new: &FieldDescriptor, at: &str) {
        let SchemaCompatibilityOptions { reader, writer, .. } = self.context;
        let name = new.name();
        let (before, after) = (old.kind(), new.kind());
        if old.is_map() != new.is_map()
            || (wire_type_group(&before) == ProtobufEncodingClass::Message)
                != (wire_type_group(&after) == ProtobufEncodingClass::Message)
        {
            return self.add_incompatibility(
                "FIELD_KIND_CHANGED",
                at,
                format!("{name} is a message or a map in one of the schemas alone"),
            );
        }
        if let (Kind::Message(one), Kind::Message(other)) = (&before, &after) {
            if old.is_map() {
                self.compare_field(&one.map_entry_key_field(), &other.map_entry_key_field(), &format!("{at}/key"));
                self.compare_field(
                    &one.map_entry_value_field(),
                    &other.map_entry_value_field(),
                    &format!("{at}/value"),
                );
            } else if local_name(one) == local_name(other) {
                self.compare_message(one, other, at);
            } else {
                let reason =
                    format!("{name} is a {} for {writer}, and a {} for {reader}", local_name(one), local_name(other));
                self.add_incompatibility("FIELD_NAMED_TYPE_CHANGED", at, reason);
            }
            return;
        }
        if wire_type_group(&before) != wire_type_group(&after) {
            let reason = format!("{name} is written as {before:?} by {writer}, and {reader} reads {after:?}");
            return self.add_incompatibility("FIELD_SCALAR_KIND_CHANGED", at, reason);
        }
        let labels = (explicit_label(old), explicit_label(new));
        if wire_type_group(&after) != ProtobufEncodingClass::Text
            && labels.0.is_some()
            && labels.1.is_some()
            && labels.0 != labels.1
        {
            self.add_incompatibility(
                "FIELD_NUMERIC_LABEL_CHANGED",
                at,
                format!("{name} has another label in {reader} than in {writer}"),
            );
        }
    }
}
