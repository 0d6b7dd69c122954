//! The projects whose data a folder has, which it records at each start.
//!
//! Invariant: the settings of a compose file or a `server.properties` delete no records of another
//! project, however the folder was chosen. Only a compose file identifies its project, so other
//! starts count as one project in a folder that the user has named, and each as its own in the
//! default folder.
//!
//! Not here: the choice of a folder (`project_folder.rs`), and the settings that delete
//! (`retention.rs`).

pub use crate::compose_project::ComposeProject;

use crate::StartMessages;
use crate::data_dir::{DataDirError, ROSTER_FILE};
use crate::options::{ClusterOptions, DataDirLocation};
use crate::project_folder::is_folder_of;
use crate::retention::{StoredRetention, is_in_default_folder_without_project};
use kafkarium_command::quote_word;
use kafkarium_command::values::KeyValueArg;
use kafkarium_storage::durable_file;
use serde::{Deserialize, Serialize};
use std::fmt;
use std::path::Path;

/// The most owners that a folder records. Two already make it shared, so more would only add names
/// to messages.
const OWNERS_MAX: usize = 8;

/// What has written to a data folder.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
enum FolderOwner {
    /// A version that did not record its starts.
    Unrecorded,
    /// A start without `--compose`.
    NoProject,
    Project(ComposeProject),
}

impl FolderOwner {
    fn of(options: &ClusterOptions) -> FolderOwner {
        options.project.clone().map_or(FolderOwner::NoProject, FolderOwner::Project)
    }

    fn is_same_as(&self, recorded: &FolderOwner) -> bool {
        match (self, recorded) {
            (FolderOwner::Project(own), FolderOwner::Project(other)) => {
                own.has_file_of(other) && own.service == other.service
            }
            _ => self == recorded,
        }
    }

    fn is_project(&self) -> bool {
        matches!(self, FolderOwner::Project(_))
    }
}

impl fmt::Display for FolderOwner {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            FolderOwner::Unrecorded => {
                f.write_str("an earlier version, which did not record its project")
            }
            FolderOwner::NoProject => f.write_str("a start without --compose"),
            FolderOwner::Project(ComposeProject { file, service, .. }) => {
                // The name stands for all of Compose's default names, so only the folder is
                // certain.
                write!(f, "the project {}", file.strip_suffix("/compose.yaml").unwrap_or(file))?;
                if let Some(service) = service {
                    write!(f, " with --compose-service {service}")?;
                }
                Ok(())
            }
        }
    }
}

/// The owners of a data folder, as a part of `cluster.json`. The default is that of an earlier
/// version's folder.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct FolderOwners(Vec<FolderOwner>);

impl Default for FolderOwners {
    fn default() -> FolderOwners {
        FolderOwners(vec![FolderOwner::Unrecorded])
    }
}

impl FolderOwners {
    /// Those of a folder without a cluster.
    pub fn none() -> FolderOwners {
        FolderOwners(Vec::new())
    }

    /// Reads what a folder has recorded.
    ///
    /// # Errors
    /// If its `cluster.json` and the copy cannot be read.
    pub fn read(folder: &Path) -> Result<FolderOwners, DataDirError> {
        #[derive(Deserialize)]
        struct Roster {
            #[serde(default)]
            owners: FolderOwners,
        }

        let path = folder.join(ROSTER_FILE);
        let roster: Option<Roster> = durable_file::read_json_or_backup(&path)
            .map_err(|source| DataDirError::Io { path, source })?;
        Ok(roster.map_or_else(FolderOwners::none, |roster| roster.owners))
    }

    /// The compose projects among them, in words. `None`: there are none.
    pub fn describe_projects(&self) -> Option<String> {
        describe(self.0.iter().filter(|owner| owner.is_project()))
    }

    /// The owners of `folder` besides the clusters of a project, in words. `None`: all its data are
    /// the project's.
    pub fn describe_others(&self, project: &ComposeProject, folder: &Path) -> Option<String> {
        describe(self.0.iter().filter(|owner| match owner {
            FolderOwner::Unrecorded => !is_folder_of(folder, project),
            FolderOwner::NoProject => true,
            FolderOwner::Project(other) => !project.has_file_of(other),
        }))
    }

    /// Protects the data of other owners from a start in `folder`, and warns of them. Returns what
    /// to store for the next start.
    pub fn admit(
        &self,
        options: &mut ClusterOptions,
        retention: &StoredRetention,
        folder: &Path,
        messages: &mut StartMessages,
    ) -> FolderOwners {
        let own = FolderOwner::of(options);
        let mut others: Vec<FolderOwner> =
            self.0.iter().filter(|owner| !own.is_same_as(owner)).cloned().collect();
        if options.project.as_ref().is_some_and(|project| is_folder_of(folder, project)) {
            others.retain(|owner| *owner != FolderOwner::Unrecorded);
        }

        let is_shared =
            others.iter().chain([&own]).any(FolderOwner::is_project) && !others.is_empty();
        // `StoredRetention::apply` protects the other topics of the default folder.
        let withheld = if is_shared && !is_in_default_folder_without_project(options) {
            retention.protect_existing_topics(options)
        } else {
            Vec::new()
        };

        // Most folders of earlier versions have one project. A start that deletes nothing of them
        // takes them over.
        if withheld.is_empty() && retention.is_complete {
            others.retain(|owner| *owner != FolderOwner::Unrecorded);
        }
        if is_shared && !others.is_empty() {
            // The console shows the first one.
            messages
                .warnings
                .insert(0, sharing_warning(options, &others, &withheld, retention, folder));
        }

        others.truncate(OWNERS_MAX - 1);
        others.push(own);
        // In a fixed order, so that a start by a known owner changes no file.
        others.sort_by_key(ToString::to_string);
        FolderOwners(others)
    }
}

fn describe<'a>(owners: impl IntoIterator<Item = &'a FolderOwner>) -> Option<String> {
    let names: Vec<String> = owners.into_iter().map(ToString::to_string).collect();
    (!names.is_empty()).then(|| names.join(" and of "))
}

/// The warning that a folder has the topics of `others`, with the `withheld` settings, which do not
/// apply to those, and the way to separate the projects.
fn sharing_warning(
    options: &ClusterOptions,
    others: &[FolderOwner],
    withheld: &[KeyValueArg],
    retention: &StoredRetention,
    folder: &Path,
) -> String {
    let is_in_named_folder =
        options.project.as_ref().is_some_and(|project| !is_folder_of(folder, project));
    let folder = folder.display();
    let is_default_folder = options.data_location == DataDirLocation::Default;
    let not_applied: String =
        withheld.iter().map(|setting| format!(" {setting} does not apply to them.")).collect();

    if !retention.is_complete {
        let data_option = if is_default_folder {
            String::new()
        } else {
            format!(" --data {}", quote_word(&folder.to_string()))
        };
        return format!(
            "all compose projects share {folder}, which an earlier version wrote. To separate \
             them, use --data DIR, or delete its data with `kafkarium data reset{data_option}`. \
             Until then, a compose file expires no records of existing topics.{not_applied}"
        );
    }

    let owners = describe(others).unwrap_or_default();
    let set_options: String = withheld.iter().map(|setting| format!(" --set {setting}")).collect();
    let remedy = if others == [FolderOwner::Unrecorded] {
        format!(
            "If they are all of this project, start once with{set_options}. Otherwise use --data \
             with another folder"
        )
    } else if is_in_named_folder {
        "Without --data and KAFKARIUM_DATA, this project gets a folder of its own".to_owned()
    } else {
        "Use --data with another folder, or --ephemeral".to_owned()
    };

    let by_option = retention.find_deleting_settings(options);
    let applied: String =
        by_option.iter().map(|setting| format!(" --set {setting} applies to them too.")).collect();
    format!("{folder} has the topics of {owners}.{not_applied}{applied} {remedy}.")
}

#[cfg(test)]
mod tests {
    use super::*;

    const ONE_HOUR: &str = "log.retention.hours=1";

    fn project(file: &str) -> ComposeProject {
        ComposeProject::new(Path::new(file), None, Some(file.rsplit('/').next().expect("a name")))
    }

    /// Starts with an hour of retention, from a file or from `--set`. Returns whether that applies,
    /// and the warnings.
    fn start(
        owners: &mut FolderOwners,
        project: Option<ComposeProject>,
        is_imported: bool,
    ) -> (bool, String) {
        let setting: KeyValueArg = ONE_HOUR.parse().expect("a setting");
        let imported_keys = is_imported.then(|| setting.key.clone()).into_iter().collect();
        let mut options = ClusterOptions {
            project,
            settings: vec![setting],
            imported_keys,
            data_location: DataDirLocation::Folder("/data".into()),
            ..Default::default()
        };
        let retention = StoredRetention { is_complete: true, ..StoredRetention::default() };
        let mut messages = StartMessages::default();
        *owners = owners.admit(&mut options, &retention, Path::new("/data"), &mut messages);
        (!options.settings.is_empty(), messages.warnings.concat())
    }

    #[test]
    fn the_retention_of_a_file_applies_only_while_its_project_is_alone() {
        let mut owners = FolderOwners::none();
        for _ in 0..2 {
            assert_eq!(
                start(&mut owners, Some(project("/shop.yaml")), true),
                (true, String::new())
            );
        }
        assert_eq!(owners.describe_others(&project("/shop.yaml"), Path::new("/data")), None);

        for (own, other) in [
            (Some("/logs.yaml"), "/shop.yaml"),
            (Some("/shop.yaml"), "/logs.yaml"),
            (None, "/shop.yaml"),
        ] {
            let (applies, warning) = start(&mut owners, own.map(project), true);
            assert!(!applies && warning.contains(other) && warning.contains(ONE_HOUR), "{warning}");
        }
        assert!(owners.describe_others(&project("/shop.yaml"), Path::new("/data")).is_some());

        let (applies, warning) = start(&mut owners, None, false);
        assert!(applies && warning.contains("applies to them too"), "{warning}");
    }

    #[test]
    fn the_folder_of_an_earlier_version_is_taken_over_by_a_start_that_withholds_nothing() {
        assert_eq!(start(&mut FolderOwners::default(), None, true), (true, String::new()));

        let mut owners = FolderOwners::default();
        for _ in 0..2 {
            let (applies, warning) = start(&mut owners, Some(project("/shop.yaml")), true);
            assert!(
                !applies && warning.contains(&format!("once with --set {ONE_HOUR}")),
                "{warning}"
            );
        }
        for is_imported in [false, true] {
            assert_eq!(
                start(&mut owners, Some(project("/shop.yaml")), is_imported),
                (true, String::new())
            );
        }
    }

    #[test]
    fn a_moved_project_stays_the_owner_and_a_copy_does_not() {
        let mut owners = FolderOwners::none();
        start(&mut owners, Some(project("/no longer there/shop.yaml")), true);
        assert_eq!(start(&mut owners, Some(project("/shop.yaml")), true), (true, String::new()));
        assert!(!start(&mut owners, Some(project("/copy/shop.yaml")), true).0);
    }

    #[test]
    fn the_number_of_owners_has_a_limit() {
        let mut owners = FolderOwners::none();
        for number in 0..2 * OWNERS_MAX {
            start(&mut owners, Some(project(&format!("/{number}.yaml"))), true);
        }
        assert_eq!(owners.0.len(), OWNERS_MAX);
    }
}
