//! The data folders of compose projects, which are below the default folder.
//!
//! Invariant: the name of a project's folder depends only on the path of its compose file, and is
//! the same in every version.
//!
//! Not here: what is in a data folder (`data_dir.rs`).

pub use crate::data_dir::{PROJECTS_FOLDER, all_project_folders};

use crate::compose_project::ComposeProject;
use crate::data_dir::{DataDirError, ROSTER_FILE, default_folder};
use crate::retention::StoredRetention;
use kafkarium_storage::durable_file;
use serde::Deserialize;
use std::os::unix::ffi::OsStrExt;
use std::path::{Path, PathBuf};
use xxhash_rust::xxh3::xxh3_64;

/// How many characters of a project's or service's name a folder has.
const NAME_CHARS_MAX: usize = 40;

/// Where the cluster of a compose project keeps its data without `--data`.
#[derive(Debug)]
pub enum ProjectFolder {
    /// In a folder for this cluster alone, which may not exist yet.
    Own(PathBuf),
    /// In the default folder, because an earlier version may have written the project's records
    /// there.
    Shared(PathBuf),
}

impl ProjectFolder {
    /// The folder for the absolute path of a compose file. `service` names a cluster other than the
    /// file's first one.
    ///
    /// # Errors
    /// If there is no home folder, or the default folder cannot be read.
    pub fn locate(file: &Path, service: Option<&str>) -> Result<ProjectFolder, DataDirError> {
        #[derive(Deserialize)]
        struct Roster {
            #[serde(default)]
            retention: StoredRetention,
        }

        let default = default_folder()?;
        let own = default.join(PROJECTS_FOLDER).join(folder_name(file, service));
        if own.join(ROSTER_FILE).exists() {
            return Ok(ProjectFolder::Own(own));
        }

        let path = default.join(ROSTER_FILE);
        match durable_file::read_json_or_backup(&path)
            .map_err(|source| DataDirError::Io { path, source })?
        {
            Some(Roster { retention }) if !retention.is_complete => {
                Ok(ProjectFolder::Shared(default))
            }
            _ => Ok(ProjectFolder::Own(own)),
        }
    }
}

/// `shop-HASH` for a file in the folder `shop`, and `shop-HASH.SERVICE` for its further clusters.
fn folder_name(file: &Path, service: Option<&str>) -> String {
    let plain = |name: &str| -> String {
        name.chars()
            .take(NAME_CHARS_MAX)
            .map(|letter| if letter.is_ascii_alphanumeric() { letter } else { '_' })
            .collect()
    };
    let project = file.parent().and_then(Path::file_name).unwrap_or_default().to_string_lossy();
    let extension = service.map(|service| format!(".{}", plain(service))).unwrap_or_default();
    format!("{}-{:016x}{extension}", plain(&project), xxh3_64(file.as_os_str().as_bytes()))
}

/// Whether a folder has the name that [`ProjectFolder::locate`] gives to a cluster of this project.
pub(crate) fn is_folder_of(folder: &Path, project: &ComposeProject) -> bool {
    folder.file_stem().is_some_and(|stem| *stem == *folder_name(Path::new(&project.file), None))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_never_change_and_differ_for_projects_of_the_same_name() {
        let name = |file: &str, service| folder_name(Path::new(file), service);
        assert_eq!(name("/a/my shop/compose.yaml", None), "my_shop-19c5e069bf8dd49c");
        assert_eq!(name("/a/my shop/compose.yaml", Some("../b")), "my_shop-19c5e069bf8dd49c.___b");
        assert_ne!(name("/a/docker/compose.yaml", None), name("/b/docker/compose.yaml", None));
    }
}
