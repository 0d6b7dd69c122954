//! Saved queries: a file `NAME.sql` for each in the user's configuration folder.
//!
//! Invariant: a file changes only if the same name is saved again, and only through `replace_file`.

use crate::{FileSizeLimit, read_utf8_file, replace_file};
use etcetera::BaseStrategy;
use std::path::PathBuf;
use std::{fs, io};

/// The tables that describe the cluster.
pub const CLUSTER_TABLES: [&str; 5] = [
    "kafkarium_topics",
    "kafkarium_partitions",
    "kafkarium_groups",
    "kafkarium_settings",
    "kafkarium_facts",
];

/// The folder in the user's configuration folder.
const QUERY_DIR: &str = "kafkarium/queries";
const EXTENSION: &str = "sql";

fn folder() -> Result<PathBuf, String> {
    let strategy =
        etcetera::base_strategy::Xdg::new().map_err(|_| "no home folder is known".to_owned())?;
    Ok(strategy.config_dir().join(QUERY_DIR))
}

/// The file of a query. Its name is one word without a path.
fn query_path(name: &str) -> Result<PathBuf, String> {
    let is_plain = |sign: char| sign.is_alphanumeric() || ['_', '-', '.'].contains(&sign);
    if name.is_empty() || name.starts_with('.') || !name.chars().all(is_plain) {
        return Err(format!(
            "“{name}” is not a valid name for a query: letters, digits, dot, dash and underscore"
        ));
    }
    Ok(folder()?.join(format!("{name}.{EXTENSION}")))
}

/// The names of all saved queries, sorted.
///
/// # Errors
/// Why the folder cannot be read.
pub fn names() -> Result<Vec<String>, String> {
    let folder = folder()?;
    let entries = match fs::read_dir(&folder) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(Vec::new()),
        entries => entries.map_err(|error| format!("{}: {error}", folder.display()))?,
    };

    let paths = entries.flatten().map(|entry| entry.path());
    let ours = paths.filter(|path| path.extension().is_some_and(|ending| ending == EXTENSION));
    let mut names: Vec<String> =
        ours.filter_map(|path| Some(path.file_stem()?.to_str()?.to_owned())).collect();
    names.sort();
    Ok(names)
}

/// The query with this name.
///
/// # Errors
/// If no query has this name, or it cannot be read.
pub fn read(name: &str) -> Result<String, String> {
    let path = query_path(name)?;
    match read_utf8_file(&path, FileSizeLimit::SQL) {
        Ok(sql) => Ok(sql.trim_end().to_owned()),
        Err(error) if error.kind() == io::ErrorKind::NotFound => {
            let known = names()?.join(", ");
            Err(if known.is_empty() {
                "no query is saved yet".to_owned()
            } else {
                format!("no query {name}: there are {known}")
            })
        }
        Err(error) => Err(format!("{}: {error}", path.display())),
    }
}

/// Saves a query under a name. Returns its file.
///
/// # Errors
/// If the name is invalid, or the file cannot be written.
pub fn write(name: &str, sql: &str) -> Result<PathBuf, String> {
    let path = query_path(name)?;
    let written = fs::create_dir_all(folder()?)
        .and_then(|()| replace_file(&path, format!("{}\n", sql.trim_end())));
    written.map_err(|error| format!("{}: {error}", path.display()))?;
    Ok(path)
}
