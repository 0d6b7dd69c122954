//! Resolves a schema and its references in a pool of `prost-reflect`, and adapts each file where that crate differs from protoc.
//!
//! | `prost-reflect` | here |
//! |---|---|
//! | follows one level of `import public`, or without end if files repeat | each file imports all that it sees, and only the schema's own imports are public |
//! | refuses `user_name` beside `username` in proto3 | the file counts as proto2 |
//! | refuses `user_name` beside `userName` in proto2 | these fields have their own names in JSON |

use super::builtin::{builtin_proto_source, well_known_pool};
use super::descriptor::{
    DEPENDENCY_FIELD, MESSAGE_FIELD, PUBLIC_DEPENDENCY_FIELD, SYNTAX_FIELD, UnresolvedFile, replace_fields,
};
use super::format_error_chain;
use super::work::{ParsingWork, STEPS_PER_LOOKUP};
use prost_reflect::prost::Message;
use prost_reflect::prost_types::{DescriptorProto, FileDescriptorProto};
use prost_reflect::{DescriptorPool, FileDescriptor, Kind, MessageDescriptor, Syntax};
use std::collections::{BTreeSet, HashMap, HashSet};
use std::panic::{AssertUnwindSafe, catch_unwind};

#[derive(Default)]
pub(super) struct ProtoPoolBuilder {
    pool: DescriptorPool,
    /// For each file, those that it passes on with `import public`, also indirectly.
    exports: HashMap<String, BTreeSet<String>>,
    /// The files that are proto2 only in the pool.
    converted: HashSet<String>,
    work: ParsingWork,
}

impl ProtoPoolBuilder {
    /// A pool for these files. It has all well-known types, which an `Any` can contain without an import, unless the files declare some themselves.
    pub fn for_files<'a>(mut files: impl Iterator<Item = &'a UnresolvedFile>) -> ProtoPoolBuilder {
        let known = well_known_pool();
        let redefines = files.any(|UnresolvedFile { proto, .. }| {
            let messages = proto.message_type.iter().map(DescriptorProto::name);
            let mut names = messages.chain(proto.enum_type.iter().map(|it| it.name()));
            proto.package().starts_with("google.protobuf")
                && names.any(|name| {
                    let name = format!("{}.{name}", proto.package());
                    known.get_message_by_name(&name).is_some() || known.get_enum_by_name(&name).is_some()
                })
        });
        let pool = if redefines { DescriptorPool::new() } else { known.clone() };
        ProtoPoolBuilder { pool, ..ProtoPoolBuilder::default() }
    }

    pub fn contains(&self, name: &str) -> bool {
        self.pool.get_file_by_name(name).is_some()
    }

    /// Whether a file was written in proto2, whose enums are closed.
    pub fn is_proto2(&self, file: &FileDescriptor) -> bool {
        file.syntax() == Syntax::Proto2 && !self.converted.contains(file.name())
    }

    /// Adds a file, with its imports that need no reference. `is_main`: it is the schema itself.
    /// Drop the result before the next call, which otherwise copies the pool.
    ///
    /// # Errors
    /// Why it is invalid, or the limit that it exceeds.
    pub fn add_file(&mut self, file: &UnresolvedFile, is_main: bool) -> Result<FileDescriptor, String> {
        let (proto, name) = (&file.proto, file.proto.name());
        self.work.add_file(proto)?;
        for imported in &proto.dependency {
            if imported == name {
                return Err(format!("{name} imports itself"));
            }
            self.add_builtin(imported)?;
        }
        let mut head = FileDescriptorProto { dependency: self.visible_files(proto)?, ..Default::default() };
        let mut removed = vec![DEPENDENCY_FIELD];
        if !is_main {
            removed.push(PUBLIC_DEPENDENCY_FIELD);
        }
        let has_similar_names = proto.message_type.iter().any(has_similar_field_names);
        if has_similar_names && proto.syntax() == "proto3" {
            removed.push(SYNTAX_FIELD);
        }
        if file.is_edition || removed.contains(&SYNTAX_FIELD) {
            self.converted.insert(name.to_owned());
        }
        if has_similar_names {
            head.message_type = proto.message_type.clone();
            if head.message_type.iter_mut().map(separate_json_names).sum::<usize>() > 0 {
                removed.push(MESSAGE_FIELD);
            } else {
                head.message_type.clear();
            }
        }
        let bytes = replace_fields(&file.bytes, &removed, &head)?;
        // It panics over a `descriptor.proto` whose options have other types than Google's.
        let added = catch_unwind(AssertUnwindSafe(|| self.pool.decode_file_descriptor_proto(bytes.as_slice())));
        added.map_err(|_| "its declarations contradict each other")?.map_err(|error| format_error_chain(&error))?;
        let added = self.pool.get_file_by_name(name).ok_or("its file is not there")?;
        added.messages().try_for_each(|message| check_map_entries(&message))?;
        Ok(added)
    }

    fn add_builtin(&mut self, name: &str) -> Result<(), String> {
        if self.contains(name) {
            return Ok(());
        }
        if let Some(known) = well_known_pool().get_file_by_name(name) {
            let proto = known.file_descriptor_proto().clone();
            let bytes = proto.encode_to_vec();
            self.add_file(
                &UnresolvedFile { proto, bytes, is_edition: false, is_descriptor: true, violation: None },
                false,
            )?;
        } else if let Some(source) = builtin_proto_source(name) {
            self.add_file(&UnresolvedFile::parse(name, &source)?, false)?;
        }
        Ok(())
    }

    /// The imports of a file, and after them the files that these pass on. Notes what the file passes on itself.
    fn visible_files(&mut self, file: &FileDescriptorProto) -> Result<Vec<String>, String> {
        let (mut indirect, mut exports) = (BTreeSet::new(), BTreeSet::new());
        for (index, imported) in (0..).zip(&file.dependency) {
            let is_public = file.public_dependency.contains(&index);
            exports.extend(is_public.then(|| imported.clone()));
            for name in self.exports.get(imported).into_iter().flatten() {
                self.work.add(STEPS_PER_LOOKUP + name.len())?;
                indirect.insert(name.clone());
                exports.extend(is_public.then(|| name.clone()));
            }
        }
        self.exports.insert(file.name().to_owned(), exports);
        Ok(file.dependency.iter().cloned().chain(indirect).collect())
    }
}

/// Whether two fields of a message have the same name, apart from case and underscores.
fn has_similar_field_names(message: &DescriptorProto) -> bool {
    let mut seen = HashSet::new();
    message.field.iter().any(|field| !seen.insert(field.name().replace('_', "").to_ascii_lowercase()))
        || message.nested_type.iter().any(has_similar_field_names)
}

/// The name of a field in JSON without the option `json_name`.
pub(super) fn default_json_name(name: &str) -> String {
    let mut words = name.split('_');
    let first = words.next().unwrap_or_default().to_owned();
    first + &words.map(capitalize).collect::<String>()
}

pub(super) fn capitalize(word: &str) -> String {
    let mut chars = word.chars();
    chars.next().map(|first| first.to_ascii_uppercase()).into_iter().chain(chars).collect()
}

/// Gives fields whose default names in JSON are equal their own names. Returns how many there are.
fn separate_json_names(message: &mut DescriptorProto) -> usize {
    let mut counts = HashMap::<String, usize>::new();
    message.field.iter().for_each(|field| *counts.entry(default_json_name(field.name())).or_default() += 1);
    let mut changed = 0;
    for field in &mut message.field {
        let default = default_json_name(field.name());
        if counts[&default] > 1 && field.json_name.as_ref().is_none_or(|name| *name == default) {
            field.json_name = field.name.clone();
            changed += 1;
        }
    }
    changed + message.nested_type.iter_mut().map(separate_json_names).sum::<usize>()
}

/// Checks that each message with the option `map_entry` has a key and a value: `prost-reflect` relies on it.
fn check_map_entries(message: &MessageDescriptor) -> Result<(), String> {
    if message.is_map_entry() {
        let single = |number| message.get_field(number).filter(|field| !field.is_list() && !field.is_map());
        let is_key =
            |kind| !matches!(kind, Kind::Double | Kind::Float | Kind::Bytes | Kind::Message(_) | Kind::Enum(_));
        if !single(1).is_some_and(|key| is_key(key.kind())) || single(2).is_none() {
            return Err(format!("{} is the entry of a map, but has no valid key and value", message.full_name()));
        }
    }
    message.child_messages().try_for_each(|nested| check_map_entries(&nested))
}
