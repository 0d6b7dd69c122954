//! Checks whether a schema can read the records of another one. The rules and the names of
//! incompatibilities are those of Confluent's registry: fields can be added and removed, as long as
//! a field number keeps its type.
//!
//! Invariant: each pair of messages is compared once, also if they refer to each other. The stack
//! does not grow with a chain of messages.

use super::super::limits;
use super::super::{SchemaCompatibilityOptions, SchemaIncompatibility};
use super::ProtobufSchema;
use prost_reflect::prost_types::field_descriptor_proto::Label;
use prost_reflect::{Cardinality, FieldDescriptor, Kind, MessageDescriptor};
use std::collections::{BTreeMap, HashMap, HashSet, VecDeque};

struct ProtoCompatChecker<'a> {
    context: SchemaCompatibilityOptions<'a>,
    visited: HashSet<(String, String)>,
    /// The writer's and the reader's messages that are not compared yet.
    pending: VecDeque<(MessageDescriptor, MessageDescriptor)>,
    incompatibilities: Vec<SchemaIncompatibility>,
    work: usize,
}

impl ProtobufSchema {
    /// Why records of another schema cannot be read with this one. Empty: they can.
    pub fn incompatibilities(
        &self,
        writer: &ProtobufSchema,
        context: SchemaCompatibilityOptions<'_>,
    ) -> Vec<SchemaIncompatibility> {
        let mut checker = ProtoCompatChecker {
            context,
            visited: HashSet::new(),
            pending: VecDeque::new(),
            incompatibilities: Vec::new(),
            work: 0,
        };

        let old = writer.file.package_name();
        let new = self.file.package_name();
        if old != new {
            let reason = format!(
                "{} has the package {old:?}, and {} {new:?}",
                context.writer, context.reader
            );
            checker.add_incompatibility("PACKAGE_CHANGED", "/", reason);
        }

        checker.compare_messages(
            writer.file.messages().collect(),
            self.file.messages().collect(),
            "",
        );
        while let Some((old, new)) = checker.pending.pop_front() {
            checker.compare_message(
                &old,
                &new,
                &format!("/{}", local_name(&old).replace('.', "/")),
            );
            if checker.work > limits::COMPARISON_WORK.max {
                return vec![limits::COMPARISON_WORK.to_incompatibility()];
            }
        }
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
        self.work += at.len() + reason.len();
        self.incompatibilities.push(SchemaIncompatibility { kind, path: at.to_owned(), reason });
    }

    fn compare_later(&mut self, old: &MessageDescriptor, new: &MessageDescriptor) {
        if self.visited.insert((old.full_name().to_owned(), new.full_name().to_owned())) {
            self.pending.push_back((old.clone(), new.clone()));
        }
    }

    /// Queues the messages of one scope that both schemas have, and reports those that the reader
    /// lacks.
    fn compare_messages(
        &mut self,
        old: Vec<MessageDescriptor>,
        new: Vec<MessageDescriptor>,
        at: &str,
    ) {
        self.work += old.len() + new.len();
        let new: HashMap<&str, &MessageDescriptor> =
            new.iter().map(|message| (message.name(), message)).collect();

        for message in old.iter().filter(|message| !message.is_map_entry()) {
            let at = format!("{at}/{}", message.name());
            match new.get(message.name()) {
                Some(other) => self.compare_later(message, other),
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

    /// Compares the fields of two messages by their numbers, and queues their nested messages.
    fn compare_message(&mut self, old: &MessageDescriptor, new: &MessageDescriptor, at: &str) {
        let by_number = |message: &MessageDescriptor| -> BTreeMap<u32, FieldDescriptor> {
            message.fields().map(|field| (field.number(), field)).collect()
        };
        let before = by_number(old);
        let after = by_number(new);
        self.work += before.len() + after.len() + new.oneofs().len();
        self.compare_oneofs(&before, new, at);

        // The removal of a complete `oneof` is compatible.
        let kept = before
            .values()
            .filter(|field| after.contains_key(&field.number()))
            .filter_map(oneof_name);
        let remaining_oneofs: HashSet<String> =
            kept.chain(new.oneofs().map(|it| it.name().to_owned())).collect();

        let SchemaCompatibilityOptions { reader, writer, .. } = self.context;
        for (number, field) in &before {
            let at = format!("{at}/{number}");
            let name = field.name();
            if let Some(other) = after.get(number) {
                self.compare_field(field, other, &at);
            } else if field.is_required() {
                self.add_incompatibility(
                    "REQUIRED_FIELD_REMOVED",
                    &at,
                    format!("{reader} lacks the required field {name} of {writer}"),
                );
            } else if let Some(choice) =
                oneof_name(field).filter(|choice| remaining_oneofs.contains(choice))
            {
                let reason = format!("{reader} lacks {name} in {choice}, which {writer} allows");
                self.add_incompatibility("ONEOF_FIELD_REMOVED", &at, reason);
            }
        }

        for (number, field) in after
            .iter()
            .filter(|(number, field)| field.is_required() && !before.contains_key(*number))
        {
            let reason =
                format!("{reader} requires the field {}, which {writer} lacks", field.name());
            self.add_incompatibility("REQUIRED_FIELD_ADDED", &format!("{at}/{number}"), reason);
        }

        self.compare_messages(old.child_messages().collect(), new.child_messages().collect(), at);
    }

    /// Reports fields that could all be set at once, and now share a `oneof`.
    fn compare_oneofs(
        &mut self,
        before: &BTreeMap<u32, FieldDescriptor>,
        new: &MessageDescriptor,
        at: &str,
    ) {
        for choice in new.oneofs().filter(|choice| !choice.is_synthetic()) {
            let known: Vec<&FieldDescriptor> =
                choice.fields().filter_map(|field| before.get(&field.number())).collect();

            // The origin of a field is its earlier `oneof`, or else the field itself.
            let mut origins: Vec<String> = known
                .iter()
                .map(|field| oneof_name(field).unwrap_or_else(|| format!("/{}", field.number())))
                .collect();
            let moved = known.iter().filter(|field| oneof_name(field).is_none()).count();
            origins.sort();
            origins.dedup();

            if origins.len() > 1 {
                let kind = if moved > 1 {
                    "MULTIPLE_FIELDS_MOVED_TO_ONEOF"
                } else {
                    "FIELD_MOVED_TO_EXISTING_ONEOF"
                };
                let reason = format!(
                    "{} may have several fields of which {} has one alone",
                    self.context.writer, self.context.reader
                );
                self.add_incompatibility(kind, &format!("{at}/{}", choice.name()), reason);
            }
        }
    }

    /// Compares the types and labels of two fields with the same number.
    fn compare_field(&mut self, old: &FieldDescriptor, new: &FieldDescriptor, at: &str) {
        let SchemaCompatibilityOptions { reader, writer, .. } = self.context;
        let name = new.name();
        let before = old.kind();
        let after = new.kind();

        if old.is_map() != new.is_map()
            || before.as_message().is_some() != after.as_message().is_some()
        {
            let reason = format!("{name} is a message or a map in one of the schemas alone");
            self.add_incompatibility("FIELD_KIND_CHANGED", at, reason);
            return;
        }

        if let (Kind::Message(one), Kind::Message(other)) = (&before, &after) {
            if old.is_map() {
                self.compare_field(
                    &one.map_entry_key_field(),
                    &other.map_entry_key_field(),
                    &format!("{at}/key"),
                );
                self.compare_field(
                    &one.map_entry_value_field(),
                    &other.map_entry_value_field(),
                    &format!("{at}/value"),
                );
            } else if local_name(one) == local_name(other) {
                self.compare_later(one, other);
            } else {
                let reason = format!(
                    "{name} is a {} for {writer}, and a {} for {reader}",
                    local_name(one),
                    local_name(other)
                );
                self.add_incompatibility("FIELD_NAMED_TYPE_CHANGED", at, reason);
            }
            return;
        }

        if wire_type_group(&before) != wire_type_group(&after) {
            let reason = format!(
                "{name} is written as {before:?} by {writer}, and {reader} reads {after:?}"
            );
            self.add_incompatibility("FIELD_SCALAR_KIND_CHANGED", at, reason);
            return;
        }

        // Repeated numbers can be packed, but strings and bytes have one encoding with any label.
        if wire_type_group(&after) != ProtobufEncodingClass::Text
            && let Some(old_label) = explicit_label(old)
            && let Some(new_label) = explicit_label(new)
            && old_label != new_label
        {
            self.add_incompatibility(
                "FIELD_NUMERIC_LABEL_CHANGED",
                at,
                format!("{name} has another label in {reader} than in {writer}"),
            );
        }
    }
}
