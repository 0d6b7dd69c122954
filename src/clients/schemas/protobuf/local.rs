//! Reads a message type from a `.proto` file with its imports, or from a descriptor set.
//!
//! Invariant: all files go through [`ProtobufSchema::parse`], so its checks and limits apply to
//! them.

use super::message::ProtobufMessageType;
use super::{ProtobufSchema, builtin, parser, rewrite};
use crate::schema_file::{SchemaFileError, UnorderedFiles, format_choices, read_schema_text};
use crate::{RawSchema, SchemaReference, SchemaType, limits};
use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use prost_reflect::prost::Message;
use prost_reflect::prost::encoding::{self, DecodeContext, decode_key, skip_field};
use prost_reflect::prost_types::FileDescriptorProto;
use prost_reflect::{FileDescriptor, MessageDescriptor};
use std::collections::{BTreeMap, BTreeSet};
use std::path::{Component, Path, PathBuf};

/// A file as [`ProtobufSchema::parse`] takes it: source text or a descriptor in Base64.
struct ProtoFile {
    text: String,
    imports: Vec<String>,
}

/// The message type in a `.proto` file.
pub(crate) fn load_source(
    path: &Path,
    message: Option<&str>,
    import_paths: &[PathBuf],
) -> Result<ProtobufMessageType, SchemaFileError> {
    let SourceFiles { root, files, .. } = read_source_files(path, import_paths)?;
    select_message(&files, &[root.as_str()], message).map_err(|reason| {
        SchemaFileError::invalid(path, reason.strip_prefix(&format!("{root}: ")).unwrap_or(&reason))
    })
}

/// A `.proto` file and its imports as a registry takes them, by their subjects, and the imports
/// that are left out.
pub(crate) fn read_files(
    path: &Path,
    import_paths: &[PathBuf],
) -> Result<(UnorderedFiles, Vec<String>), SchemaFileError> {
    let SourceFiles { root, mut files, missing } = read_source_files(path, import_paths)?;
    // Registries have these themselves.
    files.retain(|name, _| builtin::builtin_proto_source(name).is_none());

    let names: BTreeSet<String> = files.keys().cloned().collect();
    let to_schema = |(name, ProtoFile { text, imports })| {
        let reference = |name: String| SchemaReference { subject: name.clone(), name, version: 1 };
        let references =
            imports.into_iter().filter(|name| names.contains(name)).map(reference).collect();
        (name, RawSchema { references, ..RawSchema::from_text(SchemaType::Protobuf, text) })
    };
    Ok((UnorderedFiles { root, files: files.into_iter().map(to_schema).collect() }, missing))
}

/// A `.proto` file with its imports.
struct SourceFiles {
    /// The name of the file itself.
    root: String,
    files: BTreeMap<String, ProtoFile>,
    /// The imports that are not found, and declare no type that the files use.
    missing: Vec<String>,
}

/// Reads a `.proto` file with its imports. They are searched in `import_paths`, in the file's
/// folder and those above it, and in the working directory.
fn read_source_files(
    path: &Path,
    import_paths: &[PathBuf],
) -> Result<SourceFiles, SchemaFileError> {
    let absolute =
        std::path::absolute(path).map_err(|error| SchemaFileError::unreadable(path, error))?;
    let folders = import_paths
        .iter()
        .map(PathBuf::as_path)
        .chain(absolute.ancestors().skip(1))
        .chain([Path::new(".")]);
    let folders: Vec<&Path> = folders.collect();

    // No import has such a name, since imports are relative.
    let root = absolute.to_string_lossy().into_owned();
    let mut files = BTreeMap::new();
    let mut missing = Vec::new();
    let mut size_bytes = 0;
    let mut unread = vec![(root.clone(), path.to_owned())];
    while let Some((name, path)) = unread.pop() {
        if files.contains_key(&name) {
            continue;
        }

        let invalid = |reason| SchemaFileError::invalid(&path, reason);
        limits::REFERENCES.check(files.len()).map_err(invalid)?;
        let mut text = read_schema_text(&path)?;
        size_bytes += text.len();
        limits::TOTAL_SIZE.check(size_bytes).map_err(invalid)?;

        let mut imports = parser::parse(&name, &text).map_err(invalid)?.proto.dependency;
        let mut not_found = Vec::new();
        for import in imports.iter().filter(|import| !is_google_protobuf_file(import)) {
            match find_import(import, &folders).map_err(invalid)? {
                Some(found) => unread.push((import.clone(), found)),
                None if builtin::builtin_proto_source(import).is_none() => {
                    not_found.push(import.clone())
                }
                None => {}
            }
        }

        // buf keeps dependencies outside the project, and most of them only declare options.
        if !not_found.is_empty() {
            text = rewrite::remove_imports_and_options(&text, &not_found).map_err(invalid)?;
            imports.retain(|import| !not_found.contains(import));
            missing.append(&mut not_found);
        }
        files.insert(name, ProtoFile { text, imports });
    }

    missing.sort();
    missing.dedup();

    // If the files do not resolve without the missing imports, these probably declare a type.
    if !missing.is_empty()
        && let Err(reason) = resolve_files(&files)
    {
        let names = format_choices(missing.iter().map(String::as_str));
        let reason = reason.replace(&format!("{root}: "), "");
        let reason = format!(
            "the import {names} is not found ({reason}): name the folder that has it with \
             --proto-path"
        );
        return Err(SchemaFileError::invalid(path, reason));
    }
    Ok(SourceFiles { root, files, missing })
}

fn is_google_protobuf_file(name: &str) -> bool {
    builtin::well_known_pool().get_file_by_name(name).is_some()
}

/// The path of an import, if a folder has it.
fn find_import(name: &str, folders: &[&Path]) -> Result<Option<PathBuf>, String> {
    // The rule of protoc.
    if !Path::new(name).components().all(|part| matches!(part, Component::Normal(_))) {
        return Err(format!("the import {name} has to be a relative path without . and .."));
    }
    Ok(folders.iter().map(|folder| folder.join(name)).find(|path| path.is_file()))
}

/// The message type in a `FileDescriptorSet`, as `protoc --descriptor_set_out` and `buf build`
/// write it.
pub(crate) fn load_descriptor_set(
    bytes: &[u8],
    message: Option<&str>,
) -> Result<ProtobufMessageType, String> {
    let set = split_descriptor_set(bytes).filter(|set| !set.is_empty());
    let set = set.ok_or(
        "it is not a descriptor set of Protobuf, and its name does not end with .proto, .avsc or \
         .json",
    )?;
    limits::REFERENCES.check(set.len() - 1)?;
    let files: BTreeMap<String, ProtoFile> =
        set.into_iter().filter(|(name, _)| !is_google_protobuf_file(name)).collect();

    let imported: BTreeSet<&str> =
        files.values().flat_map(|file| &file.imports).map(String::as_str).collect();
    let is_missing = |name: &&&str| {
        !files.contains_key(**name)
            && !is_google_protobuf_file(name)
            && builtin::builtin_proto_source(name).is_none()
    };
    if let Some(missing) = imported.iter().find(is_missing) {
        return Err(format!(
            "the import {missing} is not in it: run protoc with --include_imports"
        ));
    }

    let roots: Vec<&str> =
        files.keys().map(String::as_str).filter(|name| !imported.contains(name)).collect();
    select_message(&files, &roots, message)
}

/// The files of a descriptor set with their names. They stay in their bytes, because `prost-types`
/// drops editions.
fn split_descriptor_set(mut bytes: &[u8]) -> Option<Vec<(String, ProtoFile)>> {
    const FILE_FIELD: u32 = 1;
    let mut files = Vec::new();
    while !bytes.is_empty() {
        let (field, wire_type) = decode_key(&mut bytes).ok()?;
        if field != FILE_FIELD {
            skip_field(wire_type, field, &mut bytes, DecodeContext::default()).ok()?;
            continue;
        }

        let mut encoded = Vec::new();
        encoding::bytes::merge(wire_type, &mut encoded, &mut bytes, DecodeContext::default())
            .ok()?;
        let file = FileDescriptorProto::decode(encoded.as_slice()).ok()?;
        files.push((
            file.name?,
            ProtoFile { text: BASE64_STANDARD.encode(encoded), imports: file.dependency },
        ));
    }
    Some(files)
}

/// The names and texts of all files, each after its imports.
fn sort_by_imports(files: &BTreeMap<String, ProtoFile>) -> Result<Vec<(&str, &str)>, String> {
    let mut left: BTreeMap<&str, &ProtoFile> =
        files.iter().map(|(name, file)| (name.as_str(), file)).collect();
    let mut sorted = Vec::new();
    while !left.is_empty() {
        let is_ready = |file: &ProtoFile| {
            file.imports.iter().all(|import| !left.contains_key(import.as_str()))
        };
        let ready = left
            .iter()
            .filter(|(_, file)| is_ready(file))
            .map(|(name, file)| (*name, file.text.as_str()));
        let ready: Vec<(&str, &str)> = ready.collect();
        if ready.is_empty() {
            let is_imported = |name: &&str| {
                left.values().any(|file| file.imports.iter().any(|import| import == name))
            };
            return Err(format!(
                "imports form a cycle: {}",
                format_choices(left.keys().copied().filter(is_imported))
            ));
        }

        for (name, _) in &ready {
            left.remove(name);
        }
        sorted.extend(ready);
    }
    Ok(sorted)
}

/// A schema whose pool has all files. Its own file is a placeholder.
fn resolve_files(files: &BTreeMap<String, ProtoFile>) -> Result<ProtobufSchema, String> {
    let placeholder = "syntax = \"proto3\"; message KafkariumSchemaFile {}";
    let (schema, _) = ProtobufSchema::parse(placeholder, &sort_by_imports(files)?)?;
    Ok(schema)
}

/// The message type with a name, which may lack its package. Without a name, the only one that
/// `roots` declare.
fn select_message(
    files: &BTreeMap<String, ProtoFile>,
    roots: &[&str],
    name: Option<&str>,
) -> Result<ProtobufMessageType, String> {
    let schema = resolve_files(files)?;
    let pool = schema.file.parent_pool();
    let roots: Vec<FileDescriptor> =
        roots.iter().filter_map(|root| pool.get_file_by_name(root)).collect();
    let declared: Vec<MessageDescriptor> =
        roots.iter().flat_map(FileDescriptor::messages).collect();
    let names = |messages: &[MessageDescriptor]| {
        format_choices(messages.iter().map(MessageDescriptor::full_name))
    };

    let candidates = match name.map(|name| name.trim_start_matches('.')) {
        None => declared.clone(),
        Some(name) => {
            let suffix = format!(".{name}");
            let is_candidate = |message: &MessageDescriptor| {
                message.full_name().ends_with(&suffix)
                    && files.contains_key(message.parent_file().name())
            };
            match pool.get_message_by_name(name) {
                Some(exact) => vec![exact],
                None => pool.all_messages().filter(is_candidate).collect(),
            }
        }
    };

    match (candidates.as_slice(), name) {
        ([only], _) => Ok(ProtobufMessageType(only.clone())),
        ([], Some(name)) if !declared.is_empty() => {
            Err(format!("it has no message {name}, but {}", names(&declared)))
        }
        ([], _) => Err("it declares no message".to_owned()),
        (several, _) => Err(format!("choose a message with FILE:MESSAGE: {}", names(several))),
    }
}
