//! Reads an Avro or JSON schema with the files that it needs.
//!
//! Invariants: only files are read, never a URL. A name that several files declare differently is
//! refused. A search has limits.
//!
//! Not here: the imports of Protobuf (`protobuf/local.rs`).

use super::{SchemaFileError, UnorderedFiles, read_schema_text};
use crate::avro::AvroSchema;
use crate::json_schema::resolve_uri;
use crate::{Json, RawSchema, SchemaReference, SchemaType, limits};
use percent_encoding::percent_decode_str;
use std::cell::OnceCell;
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::fs;
use std::path::{Path, PathBuf};

/// The most entries of folders that one search reads.
const ENTRIES_MAX: usize = 10_000;
/// Folders with the files of builds and of other projects.
const SKIPPED_FOLDERS: [&str; 3] = ["build", "node_modules", "target"];

/// The documents of a folder with one extension. They are read when they are first needed.
struct Documents {
    folder: PathBuf,
    /// Whether the folders below it count.
    is_recursive: bool,
    extension: &'static str,
    read: OnceCell<Vec<(PathBuf, Json)>>,
}

impl Documents {
    /// Where the neighbours of a file are searched, in this order: in the folders of the option,
    /// beside the file, below its folder, and below the parent of that.
    fn around(path: &Path, folders: &[PathBuf], extension: &'static str) -> Vec<Documents> {
        let own =
            path.parent().filter(|folder| !folder.as_os_str().is_empty()).unwrap_or(Path::new("."));
        let near = [(own.to_owned(), false), (own.to_owned(), true), (own.join(".."), true)];
        let places = folders.iter().map(|folder| (folder.clone(), true)).chain(near);
        places
            .map(|(folder, is_recursive)| Documents {
                folder,
                is_recursive,
                extension,
                read: OnceCell::new(),
            })
            .collect()
    }

    fn all(&self) -> &[(PathBuf, Json)] {
        self.read.get_or_init(|| {
            let mut found = Vec::new();
            let mut size_bytes = 0;
            for path in self.paths() {
                // A file that is no schema matters only if it should declare a name, and that name
                // is reported.
                let Ok(text) = read_schema_text(&path) else { continue };
                size_bytes += text.len();
                if limits::TOTAL_SIZE.check(size_bytes).is_err() {
                    break;
                }
                found.extend(Json::parse_with_comments(&text).ok().map(|json| (path, json)));
            }
            found
        })
    }

    fn paths(&self) -> Vec<PathBuf> {
        let mut paths = Vec::new();
        let mut folders = VecDeque::from([self.folder.clone()]);
        let mut left = ENTRIES_MAX;
        while let Some(folder) = folders.pop_front() {
            for entry in fs::read_dir(folder).into_iter().flatten().flatten().take(left) {
                left -= 1;
                let path = entry.path();
                let name = entry.file_name().to_string_lossy().into_owned();
                if name.starts_with('.') || SKIPPED_FOLDERS.contains(&name.as_str()) {
                    continue;
                }
                if self.is_recursive && entry.file_type().is_ok_and(|kind| kind.is_dir()) {
                    folders.push_back(path);
                } else if path
                    .extension()
                    .is_some_and(|extension| extension.eq_ignore_ascii_case(self.extension))
                {
                    paths.extend(path.is_file().then_some(path));
                }
            }
        }
        paths.sort();
        paths
    }
}

/// An Avro schema that contains the types of its neighbours, as the classes that Avro generates do.
pub(super) fn read_avro(path: &Path, folders: &[PathBuf]) -> Result<Json, SchemaFileError> {
    let invalid = |reason| SchemaFileError::invalid(path, reason);
    let root = Json::parse_with_comments(&read_schema_text(path)?).map_err(invalid)?;
    if AvroSchema::include_types(&root, BTreeMap::new()).1.is_empty() {
        return Ok(root);
    }
    // A file can use a type before it declares it.
    let mut declarations = AvroSchema::declarations(&root);
    let places = Documents::around(path, folders, "avsc");
    let indexes: Vec<OnceCell<AvroIndex>> = places.iter().map(|_| OnceCell::new()).collect();
    loop {
        let (whole, undefined) = AvroSchema::include_types(&root, declarations.clone());
        if undefined.is_empty() {
            return Ok(whole);
        }
        let known = declarations.len();
        for names in &undefined {
            let in_place = |(place, index): (_, &OnceCell<_>)| {
                let index: &AvroIndex = index.get_or_init(|| index_avro(place));
                names.iter().find_map(|name| Some((name.clone(), index.get(name)?.clone())))
            };
            let Some((name, candidates)) = places.iter().zip(&indexes).find_map(in_place) else {
                continue;
            };
            declarations
                .insert(name.clone(), choose_declaration(&name, candidates).map_err(invalid)?);
        }
        limits::TYPES.check(declarations.len()).map_err(invalid)?;
        if declarations.len() == known {
            let name = &undefined[0][0];
            let reason = format!(
                "no .avsc beside it declares {name}: name the folder that has it with --schema-path"
            );
            return Err(invalid(format!("Undefined name: {reason}")));
        }
    }
}

/// A declaration of a type, with the enclosing namespace, and its file.
type AvroCandidate<'a> = (&'a Json, String, &'a (PathBuf, Json));
/// The declarations in some files, by the full names of their types.
type AvroIndex<'a> = BTreeMap<String, Vec<AvroCandidate<'a>>>;

fn index_avro(place: &Documents) -> AvroIndex<'_> {
    let mut index = AvroIndex::new();
    for file in place.all() {
        for (name, (declaration, namespace)) in AvroSchema::declarations(&file.1) {
            index.entry(name).or_default().push((declaration, namespace, file));
        }
    }
    index
}

/// A type's own file counts before those that contain a copy of it.
fn choose_declaration<'a>(
    name: &str,
    mut candidates: Vec<AvroCandidate<'a>>,
) -> Result<(&'a Json, String), String> {
    let is_own_file =
        |(declaration, _, (_, document)): &AvroCandidate| std::ptr::eq(*declaration, document);
    if candidates.iter().any(is_own_file) {
        candidates.retain(is_own_file);
    }
    let (declaration, namespace, (path, _)) = candidates.swap_remove(0);
    match candidates.iter().find(|(other, ..)| *other != declaration) {
        Some((.., (other, _))) => Err(format!(
            "{} and {} declare {name} differently: name the folder of one with --schema-path",
            path.display(),
            other.display()
        )),
        None => Ok((declaration, namespace)),
    }
}

/// A JSON schema and the files that its `$ref` name, by their paths from its folder. Any other
/// reference stays for the parser.
pub(super) fn read_json_schema(
    path: &Path,
    folders: &[PathBuf],
) -> Result<UnorderedFiles, SchemaFileError> {
    let root = path.file_name().unwrap_or_default().to_string_lossy().into_owned();
    let places = Documents::around(path, folders, "json");
    let mut files = BTreeMap::new();
    let mut size_bytes = 0;
    let mut unread = vec![(root.clone(), path.to_owned())];
    while let Some((subject, path)) = unread.pop() {
        if files.contains_key(&subject) {
            continue;
        }
        let invalid = |reason| SchemaFileError::invalid(&path, reason);
        let text = read_schema_text(&path)?;
        size_bytes += text.len();
        limits::REFERENCES
            .check(files.len())
            .and_then(|()| limits::TOTAL_SIZE.check(size_bytes))
            .map_err(invalid)?;
        let json = Json::parse(&text).map_err(invalid)?;
        let mut names = BTreeSet::new();
        let mut ids = Vec::new();
        let mut references = Vec::new();
        collect_references(&json, &mut names, &mut ids);
        let base = id_of(&json).unwrap_or_default();
        let own: BTreeSet<String> = ids.iter().map(|id| resolve_uri(base, id)).collect();
        names.retain(|name| {
            !own.contains(&resolve_uri(base, name)) && !name.contains("//json-schema.org/")
        });
        limits::REFERENCES.check(names.len()).map_err(invalid)?;
        for name in names {
            let relative = percent_decode_str(name.trim_start_matches("file:")).decode_utf8_lossy();
            let beside = Some(path.with_file_name(&*relative))
                .filter(|found| !name.contains("://") && found.is_file());
            let uri = resolve_uri(base, name);
            let by_id = || {
                places.iter().flat_map(Documents::all).find(|(_, other)| id_of(other) == Some(&uri))
            };
            let found = match beside {
                Some(found) => Some((resolve_uri(&subject, &relative), found)),
                None => by_id().map(|(found, _)| (uri.clone(), found.clone())),
            };
            references.extend(found.iter().map(|(subject, _)| SchemaReference {
                name: name.into(),
                subject: subject.clone(),
                version: 1,
            }));
            unread.extend(found);
        }
        files.insert(
            subject,
            RawSchema { references, ..RawSchema::from_text(SchemaType::Json, text) },
        );
    }
    Ok(UnorderedFiles { root, files })
}

fn id_of(schema: &Json) -> Option<&str> {
    schema.get_str("$id").or_else(|| schema.get_str("id")).map(|id| id.trim_end_matches('#'))
}

/// Collects the documents that the references of a schema name, and its values of `$id`.
fn collect_references<'a>(json: &'a Json, names: &mut BTreeSet<&'a str>, ids: &mut Vec<&'a str>) {
    ids.extend(id_of(json));
    names.extend(
        json.get_str("$ref")
            .and_then(|reference| reference.split('#').next())
            .filter(|name| !name.is_empty()),
    );
    let inner = json.fields().iter().map(|(_, value)| value).chain(json.items());
    inner.for_each(|inner| collect_references(inner, names, ids));
}
