//! Reads an Avro or JSON schema with the files that it needs.
//!
//! Invariants: only files are read, never a URL. A name that several files declare differently is
//! refused. A search has limits.
//!
//! Not here: the imports of Protobuf (`protobuf/local.rs`).

use crate::avro::AvroSchema;
use crate::json_schema::resolve_uri;
use crate::schema_file::{SchemaFileError, UnorderedFiles, read_schema_text};
use crate::{Json, RawSchema, SchemaReference, SchemaType, limits};
use percent_encoding::percent_decode_str;
use std::cell::OnceCell;
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::fs;
use std::path::{Path, PathBuf};

/// The maximum number of directory entries that one search reads.
const ENTRIES_MAX: usize = 10_000;
/// Folders with the files of builds and of other projects.
const SKIPPED_FOLDERS: [&str; 3] = ["build", "node_modules", "target"];

/// The JSON documents with one extension in a folder. They are read when they are first needed.
struct Documents {
    folder: PathBuf,
    /// Whether the folders below it count.
    is_recursive: bool,
    extension: &'static str,
    read: OnceCell<Vec<(PathBuf, Json)>>,
}

impl Documents {
    /// The places in which to search for the files that a schema at `path` needs, in this order:
    /// the folders of `--schema-path`, the schema's own folder, the folders below it, and those
    /// below its parent.
    fn around(path: &Path, folders: &[PathBuf], extension: &'static str) -> Vec<Documents> {
        let own = match path.parent() {
            Some(folder) if !folder.as_os_str().is_empty() => folder,
            _ => Path::new("."),
        };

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

    /// Every valid document, with its path.
    fn all(&self) -> &[(PathBuf, Json)] {
        self.read.get_or_init(|| self.read_all())
    }

    /// Reads the documents, up to the limit for the total size of schemas.
    fn read_all(&self) -> Vec<(PathBuf, Json)> {
        let mut documents = Vec::new();
        let mut size_bytes = 0;
        for path in self.paths() {
            // An unreadable or invalid file matters only if it should declare a name, and then that
            // name is reported as undefined.
            let Ok(text) = read_schema_text(&path) else { continue };
            size_bytes += text.len();
            if limits::TOTAL_SIZE.check(size_bytes).is_err() {
                break;
            }

            if let Ok(json) = Json::parse_with_comments(&text) {
                documents.push((path, json));
            }
        }
        documents
    }

    /// The sorted paths of the files with the extension, from a breadth-first search.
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

                let has_extension = path
                    .extension()
                    .is_some_and(|extension| extension.eq_ignore_ascii_case(self.extension));
                if self.is_recursive && entry.file_type().is_ok_and(|kind| kind.is_dir()) {
                    folders.push_back(path);
                } else if has_extension && path.is_file() {
                    paths.push(path);
                }
            }
        }

        paths.sort();
        paths
    }
}

/// Reads an Avro schema, and includes the types that it uses from other files, as the classes that
/// Avro generates do.
///
/// # Errors
/// If a file is invalid, or a name is declared nowhere or in conflicting ways.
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

    // An included type can use further ones, so this repeats until no name is undefined.
    loop {
        let (whole, undefined) = AvroSchema::include_types(&root, declarations.clone());
        if undefined.is_empty() {
            return Ok(whole);
        }

        let known = declarations.len();
        for names in &undefined {
            let Some((name, candidates)) = find_declarations(names, &places, &indexes) else {
                continue;
            };
            let declaration = choose_declaration(&name, candidates).map_err(invalid)?;
            declarations.insert(name, declaration);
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

/// A declaration of a type, and its file.
type AvroCandidate<'a> = (&'a Json, &'a (PathBuf, Json));
/// The declarations in some files, by the full names of their types.
type AvroIndex<'a> = BTreeMap<String, Vec<AvroCandidate<'a>>>;

fn index_avro(place: &Documents) -> AvroIndex<'_> {
    let mut index = AvroIndex::new();
    for file in place.all() {
        for (name, declaration) in AvroSchema::declarations(&file.1) {
            index.entry(name).or_default().push((declaration, file));
        }
    }
    index
}

/// The declarations of one of `names` in the first place that has any. `names` are the possible
/// full names of one type, and `indexes` has the index of each place once it was needed.
fn find_declarations<'a>(
    names: &[String],
    places: &'a [Documents],
    indexes: &[OnceCell<AvroIndex<'a>>],
) -> Option<(String, Vec<AvroCandidate<'a>>)> {
    for (place, index) in places.iter().zip(indexes) {
        let index = index.get_or_init(|| index_avro(place));
        for name in names {
            if let Some(candidates) = index.get(name) {
                return Some((name.clone(), candidates.clone()));
            }
        }
    }
    None
}

/// Chooses among the declarations of a type. A file whose top level is this type has priority over
/// files that contain a copy of it.
///
/// # Errors
/// If the remaining declarations differ.
fn choose_declaration<'a>(
    name: &str,
    mut candidates: Vec<AvroCandidate<'a>>,
) -> Result<&'a Json, String> {
    let is_own_file =
        |(declaration, (_, document)): &AvroCandidate| std::ptr::eq(*declaration, document);
    if candidates.iter().any(is_own_file) {
        candidates.retain(is_own_file);
    }

    let (declaration, (path, _)) = candidates.swap_remove(0);
    match candidates.iter().find(|(other, _)| *other != declaration) {
        Some((_, (other, _))) => Err(format!(
            "{} and {} declare {name} differently: name the folder of one with --schema-path",
            path.display(),
            other.display()
        )),
        None => Ok(declaration),
    }
}

/// Reads a JSON schema and the files that its `$ref`s name, each under its path from the schema's
/// folder. References that name no file are left to the parser.
///
/// # Errors
/// If a file is invalid, or the files exceed a limit.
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
        let names = external_references(&json);
        limits::REFERENCES.check(names.len()).map_err(invalid)?;

        let base = id_of(&json).unwrap_or_default();
        let mut references = Vec::new();
        for name in names {
            // A reference is a path beside this file, or else the `$id` of a document nearby.
            let relative = percent_decode_str(name.trim_start_matches("file:")).decode_utf8_lossy();
            let beside = path.with_file_name(&*relative);
            let (target, target_path) = if !name.contains("://") && beside.is_file() {
                (resolve_uri(&subject, &relative), beside)
            } else {
                let uri = resolve_uri(base, name);
                let mut documents = places.iter().flat_map(Documents::all);
                let Some((found, _)) = documents.find(|(_, other)| id_of(other) == Some(&uri))
                else {
                    continue;
                };
                (uri, found.clone())
            };

            references.push(SchemaReference {
                name: name.into(),
                subject: target.clone(),
                version: 1,
            });
            unread.push((target, target_path));
        }

        files.insert(
            subject,
            RawSchema { references, ..RawSchema::from_text(SchemaType::Json, text) },
        );
    }
    Ok(UnorderedFiles { root, files })
}

/// The other documents that a schema refers to: neither its own parts nor a meta-schema.
fn external_references(schema: &Json) -> BTreeSet<&str> {
    let mut names = BTreeSet::new();
    let mut ids = Vec::new();
    collect_references(schema, &mut names, &mut ids);

    let base = id_of(schema).unwrap_or_default();
    let own: BTreeSet<String> = ids.iter().map(|id| resolve_uri(base, id)).collect();
    names.retain(|name| {
        !own.contains(&resolve_uri(base, name)) && !name.contains("//json-schema.org/")
    });
    names
}

/// The `$id` of a schema, which is `id` in draft 4.
fn id_of(schema: &Json) -> Option<&str> {
    schema.get_str("$id").or_else(|| schema.get_str("id")).map(|id| id.trim_end_matches('#'))
}

/// Collects the documents that the references of a schema name, and its values of `$id`.
fn collect_references<'a>(json: &'a Json, names: &mut BTreeSet<&'a str>, ids: &mut Vec<&'a str>) {
    ids.extend(id_of(json));
    if let Some(reference) = json.get_str("$ref") {
        let document = reference.split('#').next().unwrap_or_default();
        if !document.is_empty() {
            names.insert(document);
        }
    }

    let inner = json.fields().iter().map(|(_, value)| value).chain(json.items());
    inner.for_each(|inner| collect_references(inner, names, ids));
}
