//! Reads the services of compose files: with `.env`, anchors, `include`, `extends`, and files that
//! override others.
//!
//! Not here: the fields of a service (`service.rs`).

use crate::file::ComposeFile;
use crate::service::{Service, ServiceLayer};
use crate::variables::{interpolate, parse_env_file};
use crate::yaml::as_list;
use crate::{ComposeError, Variables};
use kafkarium_net::client_config::read_text_file;
use std::path::{Path, PathBuf};
use std::rc::Rc;
use yaml_serde::Value;

/// The names under which Compose looks for the file of a folder, in its order of preference.
const DEFAULT_NAMES: [&str; 4] =
    ["compose.yaml", "compose.yml", "docker-compose.yml", "docker-compose.yaml"];
/// The same for the file that it merges into that one.
const OVERRIDE_NAMES: [&str; 4] = [
    "compose.override.yml",
    "compose.override.yaml",
    "docker-compose.override.yml",
    "docker-compose.override.yaml",
];
/// The most files that `include` and `extends` read, and the most services that one extends. Both
/// can form a cycle.
const REFERENCES_MAX: usize = 200;

/// The merged content of compose files.
pub(crate) struct Project {
    /// The name of the first file.
    pub name: String,
    /// In the order of the files. Those of a profile that is not active come last.
    pub services: Vec<Service>,
    /// Those of `COMPOSE_PROFILES`.
    pub profiles: Vec<String>,
    /// What is left out, a sentence each.
    pub remarks: Vec<String>,
}

/// Reads files, each of which is merged into the previous ones.
pub(crate) fn read_services(
    paths: &[PathBuf],
    environment: &Variables,
) -> Result<Project, ComposeError> {
    let mut remarks = Vec::new();
    let mut files = Vec::new();
    for path in paths {
        files.extend(expand_folder(path, &mut remarks)?);
    }
    let name = files.first().map(|path| path.display().to_string()).unwrap_or_default();

    let mut reader =
        ProjectReader { references_left: REFERENCES_MAX, services: Vec::new(), remarks };
    let variables = reader.read_project(&files, environment)?;
    let ProjectReader { mut services, mut remarks, .. } = reader;

    let profiles: Vec<String> = match variables.get("COMPOSE_PROFILES") {
        Some(list) => list.split(',').map(|name| name.trim().to_owned()).collect(),
        None => Vec::new(),
    };
    services.sort_by_key(|service| !service.is_active(&profiles));

    for (variable, remedy) in [
        ("COMPOSE_FILE", "name each file with --compose"),
        ("COMPOSE_ENV_FILES", "export their variables"),
        ("COMPOSE_DISABLE_ENV_FILE", "remove .env"),
    ] {
        if variables.contains_key(variable) {
            remarks.push(format!("{variable} is not read: {remedy}"));
        }
    }
    Ok(Project { name, services, profiles, remarks })
}

/// The absolute path that identifies the project of a compose file or of its folder. Compose's
/// default names count as one. The file need not exist.
///
/// # Errors
/// If the working directory is unknown.
pub fn project_file(path: &Path) -> std::io::Result<PathBuf> {
    let path = std::path::absolute(path)?;
    let parent = if path.is_dir() { None } else { path.parent() };
    let (folder, name) = match parent {
        // The name of a pipe does not identify a project.
        Some(folder) if ["/dev", "/dev/fd", "/proc/self/fd"].map(Path::new).contains(&folder) => {
            (Path::new("."), None)
        }
        Some(folder) => (
            folder,
            path.file_name().filter(|name| !DEFAULT_NAMES.iter().any(|default| name == default)),
        ),
        None => (path.as_path(), None),
    };

    let folder = folder.canonicalize().unwrap_or_else(|_| folder.to_owned());
    Ok(folder.join(name.unwrap_or(DEFAULT_NAMES[0].as_ref())))
}

/// The text of a project's first file. `None`: it is a pipe, which can be read only once, or it
/// cannot be read.
pub fn read_project_text(path: &Path) -> Option<String> {
    let files = expand_folder(path, &mut Vec::new()).ok()?;
    read_text_file(files.first().filter(|file| file.is_file())?).ok()
}

/// The files that Compose reads in a folder; any other path stands for itself. Adds a remark for
/// each file that it passes over.
fn expand_folder(path: &Path, remarks: &mut Vec<String>) -> Result<Vec<PathBuf>, ComposeError> {
    if !path.is_dir() {
        return Ok(vec![path.to_owned()]);
    }

    let mut choose = |names: [&str; 4]| {
        let mut existing = names.into_iter().filter(|name| path.join(name).is_file());
        let chosen = existing.next()?;
        for other in existing {
            let other = path.join(other);
            remarks.push(format!(
                "{} is not read, because Compose prefers {chosen}: remove one, or name the file",
                other.display()
            ));
        }
        Some(path.join(chosen))
    };
    let missing =
        || ComposeError::Invalid(format!("{} has no compose.yaml: name the file", path.display()));
    let main = choose(DEFAULT_NAMES).ok_or_else(missing)?;
    Ok([main].into_iter().chain(choose(OVERRIDE_NAMES)).collect())
}

struct ProjectReader {
    references_left: usize,
    remarks: Vec<String>,
    services: Vec<Service>,
}

impl ProjectReader {
    /// Adds the services of files that are merged, and returns the variables of their
    /// substitutions.
    fn read_project(
        &mut self,
        paths: &[PathBuf],
        outer: &Variables,
    ) -> Result<Rc<Variables>, ComposeError> {
        let folder = paths.first().and_then(|path| path.parent()).unwrap_or(Path::new(""));
        let env_path = folder.join(".env");
        // `.env` is also a usual name of Python's virtual environments.
        let text = if env_path.is_file() { read_text(&env_path)? } else { String::new() };
        let mut variables = parse_env_file(&text, outer)
            .map_err(|reason| ComposeError::Invalid(format!("{}, {reason}", env_path.display())))?;
        variables.extend(outer.clone());

        let mut documents = Vec::new();
        for path in paths {
            documents.extend(read_yaml(path)?.into_iter().map(|root| (path, root)));
        }

        // The last document with a name decides that of the project.
        let name = documents
            .iter()
            .rev()
            .find_map(|(_, root)| interpolate(root["name"].as_str()?, &variables).ok());
        variables
            .entry("COMPOSE_PROJECT_NAME".to_owned())
            .or_insert_with(|| name.unwrap_or_else(|| default_project_name(folder)));
        let variables = Rc::new(variables);

        for (path, root) in documents {
            let file =
                ComposeFile { root, folder: folder.to_owned(), variables: Rc::clone(&variables) };
            for entry in as_list(file.root.get("include")) {
                self.include(entry, &file, path)?;
            }
            for (name, definition) in file.services() {
                self.merge_service(name, definition, &file);
            }
        }
        Ok(variables)
    }

    /// Adds the services of an entry of `include` in the file at `path`.
    fn include(
        &mut self,
        entry: &Value,
        file: &ComposeFile,
        path: &Path,
    ) -> Result<(), ComposeError> {
        let path = path.display();
        for key in ["env_file", "project_directory"] {
            if entry.get(key).is_some() {
                self.remarks.push(format!("the {key} of an include in {path} is not read"));
            }
        }
        self.count_reference()
            .map_err(|reason| ComposeError::Invalid(format!("{path}: {reason}")))?;

        let named = as_list(entry.get("path").or(Some(entry)));
        let included: Vec<PathBuf> = named.iter().filter_map(|value| file.path(value)).collect();
        self.read_project(&included, &file.variables)?;
        Ok(())
    }

    /// Merges a definition into the service of its name, which keeps its place in the order. The
    /// tag `!reset` removes the service, and any other tag replaces it.
    fn merge_service(&mut self, name: &str, definition: &Value, file: &ComposeFile) {
        let known = self.services.iter().position(|service| service.name == name);
        let mut service = match known {
            Some(index) => self.services.remove(index),
            None => Service::new(name),
        };
        match definition {
            Value::Tagged(tagged) if tagged.tag == "reset" => return,
            Value::Tagged(_) => service = Service::new(name),
            _ => {}
        }

        self.apply_with_bases(&mut service, file, definition);
        self.services.insert(known.unwrap_or(self.services.len()), service);
    }

    fn count_reference(&mut self) -> Result<(), String> {
        let reason = || {
            format!(
                "`include` and `extends` are used more than {REFERENCES_MAX} times: remove their \
                 cycle"
            )
        };
        self.references_left = self.references_left.checked_sub(1).ok_or_else(reason)?;
        Ok(())
    }

    /// Applies the service that a definition extends, and then the definition.
    fn apply_with_bases(&mut self, service: &mut Service, file: &ComposeFile, definition: &Value) {
        if let Some(extends) = definition.get("extends")
            && let Err(reason) = self.apply_base(service, file, extends)
        {
            service.errors.push(reason);
        }
        ServiceLayer { service, file }.apply(definition);
    }

    /// Applies the service that `extends` names, which may be in another file.
    fn apply_base(
        &mut self,
        service: &mut Service,
        file: &ComposeFile,
        extends: &Value,
    ) -> Result<(), String> {
        self.count_reference()?;

        let file = match extends.get("file").and_then(|path| file.path(path)) {
            Some(path) => &ComposeFile {
                root: read_yaml(&path).map_err(|error| error.to_string())?.remove(0),
                folder: path.parent().unwrap_or(Path::new("")).to_owned(),
                variables: Rc::clone(&file.variables),
            },
            None => file,
        };

        let name = extends.get("service").unwrap_or(extends).as_str();
        let name = interpolate(name.unwrap_or_default(), &file.variables)?;
        let Some((_, base)) = file.services().find(|(other, _)| *other == name) else {
            return Err(format!("it extends {name}, which does not exist"));
        };
        self.apply_with_bases(service, file, base);
        Ok(())
    }
}

/// Compose names a project after its folder.
fn default_project_name(folder: &Path) -> String {
    let folder = folder.join(".").canonicalize().unwrap_or_default();
    let name = folder.file_name().unwrap_or_default().to_string_lossy().to_lowercase();
    name.replace(|letter: char| !letter.is_ascii_alphanumeric() && !"-_".contains(letter), "")
        .trim_start_matches(['-', '_'])
        .to_owned()
}

fn read_text(path: &Path) -> Result<String, ComposeError> {
    read_text_file(path).map_err(|error| ComposeError::Io { path: path.to_owned(), error })
}

/// The documents of a file; at least one.
fn read_yaml(path: &Path) -> Result<Vec<Value>, ComposeError> {
    let invalid = |reason: String| {
        ComposeError::Invalid(format!("{} is not a compose file: {reason}", path.display()))
    };
    let documents = crate::yaml::parse_documents(&read_text(path)?).map_err(invalid)?;
    if documents.is_empty() || !documents.iter().all(Value::is_mapping) {
        return Err(invalid("it has no `services`".to_owned()));
    }
    Ok(documents)
}
