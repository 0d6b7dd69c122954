//! Resolves a schema and its references in a pool of `prost-reflect`, and adapts each file where
//! that crate differs from protoc.
//!
//! | `prost-reflect` | here |
//! |---|---|
//! | follows one level of `import public`, or without end if files repeat | each file imports all that it sees, and only the schema's own imports are public |
//! | refuses `user_name` beside `username` in proto3 | the file counts as proto2 |
//! | refuses `user_name` beside `userName` in proto2 | these fields have their own names in JSON |
//! | refuses a `json_name` that is another field's name there | all fields of the message have their own names in JSON |

use super::builtin::{builtin_proto_source, well_known_pool};
use super::descriptor::{
    DEPENDENCY_FIELD, PUBLIC_DEPENDENCY_FIELD, SYNTAX_FIELD, UnresolvedFile, replace_fields,
    replace_json_names,
};
use super::names::{default_json_name, qualified_name};
use super::parser::declared_feature;
use super::work::{ParsingWork, STEPS_PER_LOOKUP};
use super::{format_error_chain, uninterpreted_options as options};
use prost_reflect::prost::Message;
use prost_reflect::prost_types::{
    DescriptorProto, EnumDescriptorProto, FileDescriptorProto, UninterpretedOption,
};
use prost_reflect::{
    DescriptorPool, EnumDescriptor, FileDescriptor, Kind, MessageDescriptor, Syntax,
};
use std::collections::{BTreeSet, HashMap, HashSet};
use std::panic::{AssertUnwindSafe, catch_unwind};

#[derive(Default)]
pub(super) struct ProtoPoolBuilder {
    pool: DescriptorPool,
    /// For each file, those that it passes on with `import public`, also indirectly.
    exports: HashMap<String, BTreeSet<String>>,
    /// The files that are proto2 only in the pool.
    converted: HashSet<String>,
    /// The full names of the closed enums of files with an edition.
    closed_enums: HashSet<String>,
    work: ParsingWork,
}

impl ProtoPoolBuilder {
    /// A pool for these files. It has all well-known types, which an `Any` can contain without an
    /// import, unless the files declare some themselves.
    pub(crate) fn for_files<'a>(
        mut files: impl Iterator<Item = &'a UnresolvedFile>,
    ) -> ProtoPoolBuilder {
        let known = well_known_pool();
        let redefines = files.any(|UnresolvedFile { proto, .. }| {
            let messages = proto.message_type.iter().map(DescriptorProto::name);
            let mut names = messages.chain(proto.enum_type.iter().map(|it| it.name()));
            proto.package().starts_with("google.protobuf")
                && names.any(|name| {
                    let name = format!("{}.{name}", proto.package());
                    known.get_message_by_name(&name).is_some()
                        || known.get_enum_by_name(&name).is_some()
                })
        });

        let pool = if redefines { DescriptorPool::new() } else { known.clone() };
        ProtoPoolBuilder { pool, ..ProtoPoolBuilder::default() }
    }

    pub(crate) fn contains(&self, name: &str) -> bool {
        self.pool.get_file_by_name(name).is_some()
    }

    pub(crate) fn pool(&self) -> &DescriptorPool {
        &self.pool
    }

    /// Whether an enum refuses unknown numbers: it was written in proto2, or has that feature.
    pub(crate) fn is_closed_enum(&self, declared: &EnumDescriptor) -> bool {
        let file = declared.parent_file();
        let is_proto2 = file.syntax() == Syntax::Proto2 && !self.converted.contains(file.name());
        is_proto2 || self.closed_enums.contains(declared.full_name())
    }

    /// Notes the closed enums in a scope of a file with an edition. `is_closed` is the file's
    /// default.
    fn add_closed_enums(
        &mut self,
        scope: &str,
        types: (&[EnumDescriptorProto], &[DescriptorProto]),
        is_closed: bool,
    ) {
        let (enums, messages) = types;
        let closed = enums
            .iter()
            .filter(|declared| declares_closed_enums(options!(declared)).unwrap_or(is_closed));
        self.closed_enums.extend(closed.map(|declared| qualified_name(scope, declared.name())));

        for message in messages {
            let scope = qualified_name(scope, message.name());
            self.add_closed_enums(&scope, (&message.enum_type, &message.nested_type), is_closed);
        }
    }

    /// Adds a file, with its imports that need no reference. `is_main`: it is the schema itself.
    /// Drop the result before the next call, which otherwise copies the pool.
    ///
    /// # Errors
    /// Why it is invalid, or the limit that it exceeds.
    pub(crate) fn add_file(
        &mut self,
        file: &UnresolvedFile,
        is_main: bool,
    ) -> Result<FileDescriptor, String> {
        let proto = &file.proto;
        let name = file.proto.name();
        self.work.add_file(proto)?;

        for imported in &proto.dependency {
            if imported == name {
                return Err(format!("{name} imports itself"));
            }
            self.add_builtin(imported)?;
        }

        let bytes = self.adapt_file(file, is_main)?;
        // The pool panics over a `descriptor.proto` whose options have other types than Google's.
        let added = catch_unwind(AssertUnwindSafe(|| {
            self.pool.decode_file_descriptor_proto(bytes.as_slice())
        }));
        added
            .map_err(|_| "its declarations contradict each other")?
            .map_err(|error| format_error_chain(&error))?;

        let added = self.pool.get_file_by_name(name).ok_or("its file is not there")?;
        added.messages().try_for_each(|message| check_map_entries(&message))?;
        Ok(added)
    }

    /// The encoded file with the changes that this module's header lists. Notes which of its enums
    /// are closed, because its syntax in the pool may not show that.
    fn adapt_file(&mut self, file: &UnresolvedFile, is_main: bool) -> Result<Vec<u8>, String> {
        let proto = &file.proto;
        let head =
            FileDescriptorProto { dependency: self.visible_files(proto)?, ..Default::default() };
        let mut removed = vec![DEPENDENCY_FIELD];
        if !is_main {
            removed.push(PUBLIC_DEPENDENCY_FIELD);
        }
        if proto.syntax() == "proto3" && proto.message_type.iter().any(has_similar_field_names) {
            removed.push(SYNTAX_FIELD);
        }

        if file.edition_source.is_some() || removed.contains(&SYNTAX_FIELD) {
            self.converted.insert(proto.name().to_owned());
        }
        if let Some(source) = &file.edition_source {
            let is_closed = declares_closed_enums(options!(source)).unwrap_or(false);
            self.add_closed_enums(
                source.package(),
                (&source.enum_type, &source.message_type),
                is_closed,
            );
        }

        let mut bytes = replace_fields(&file.bytes, &removed, &head)?;
        if proto.message_type.iter().any(has_nested_json_conflict) {
            let mut messages = proto.message_type.clone();
            messages.iter_mut().for_each(separate_json_names);
            bytes = replace_json_names(&bytes, &messages)?;
        }
        Ok(bytes)
    }

    /// Adds the built-in file with this name, if there is one and the pool lacks it.
    fn add_builtin(&mut self, name: &str) -> Result<(), String> {
        if self.contains(name) {
            return Ok(());
        }

        if let Some(known) = well_known_pool().get_file_by_name(name) {
            let proto = known.file_descriptor_proto().clone();
            let bytes = proto.encode_to_vec();
            self.add_file(
                &UnresolvedFile {
                    proto,
                    bytes,
                    edition_source: None,
                    is_descriptor: true,
                    violation: None,
                },
                false,
            )?;
        } else if let Some(source) = builtin_proto_source(name) {
            self.add_file(&UnresolvedFile::parse(name, &source)?, false)?;
        }
        Ok(())
    }

    /// The imports of a file, and after them the files that these pass on. Notes what the file
    /// passes on itself.
    fn visible_files(&mut self, file: &FileDescriptorProto) -> Result<Vec<String>, String> {
        let mut indirect = BTreeSet::new();
        let mut exports = BTreeSet::new();
        for (index, imported) in (0..).zip(&file.dependency) {
            let is_public = file.public_dependency.contains(&index);
            if is_public {
                exports.insert(imported.clone());
            }
            for name in self.exports.get(imported).into_iter().flatten() {
                self.work.add(STEPS_PER_LOOKUP + name.len())?;
                indirect.insert(name.clone());
                if is_public {
                    exports.insert(name.clone());
                }
            }
        }

        self.exports.insert(file.name().to_owned(), exports);
        Ok(file.dependency.iter().cloned().chain(indirect).collect())
    }
}

/// Whether two fields of a message have the same name, apart from case and underscores.
fn has_similar_field_names(message: &DescriptorProto) -> bool {
    let mut seen = HashSet::new();
    message
        .field
        .iter()
        .any(|field| !seen.insert(field.name().replace('_', "").to_ascii_lowercase()))
        || message.nested_type.iter().any(has_similar_field_names)
}

fn declares_closed_enums(options: &[UninterpretedOption]) -> Option<bool> {
    declared_feature(options, "enum_type").map(|value| value == "CLOSED")
}

/// Whether two fields of a message have the same name in JSON, or the same default for it.
fn has_json_conflict(message: &DescriptorProto, by_default: bool) -> bool {
    let mut seen = HashSet::new();
    for field in &message.field {
        let name = match &field.json_name {
            Some(custom) if !by_default => custom.clone(),
            _ => default_json_name(field.name()),
        };
        if !seen.insert(name) {
            return true;
        }
    }
    false
}

fn has_nested_json_conflict(message: &DescriptorProto) -> bool {
    has_json_conflict(message, false)
        || has_json_conflict(message, true)
        || message.nested_type.iter().any(has_nested_json_conflict)
}

/// Gives fields whose default names in JSON are equal their own names, and all fields if that is
/// not enough.
fn separate_json_names(message: &mut DescriptorProto) {
    let mut counts = HashMap::<String, usize>::new();
    for field in &message.field {
        *counts.entry(default_json_name(field.name())).or_default() += 1;
    }

    for field in &mut message.field {
        let default = default_json_name(field.name());
        if counts[&default] > 1 && field.json_name.as_ref().is_none_or(|name| *name == default) {
            field.json_name = field.name.clone();
        }
    }

    if has_json_conflict(message, false) {
        message.field.iter_mut().for_each(|field| field.json_name = field.name.clone());
    }
    message.nested_type.iter_mut().for_each(separate_json_names);
}

/// Checks that each message with the option `map_entry` has a key and a value: `prost-reflect`
/// relies on it.
fn check_map_entries(message: &MessageDescriptor) -> Result<(), String> {
    if message.is_map_entry() {
        let single =
            |number| message.get_field(number).filter(|field| !field.is_list() && !field.is_map());
        let is_key = |kind| {
            !matches!(
                kind,
                Kind::Double | Kind::Float | Kind::Bytes | Kind::Message(_) | Kind::Enum(_)
            )
        };
        if !single(1).is_some_and(|key| is_key(key.kind())) || single(2).is_none() {
            return Err(format!(
                "{} is the entry of a map, but has no valid key and value",
                message.full_name()
            ));
        }
    }

    message.child_messages().try_for_each(|nested| check_map_entries(&nested))
}
