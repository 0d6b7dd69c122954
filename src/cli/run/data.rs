//! `kafkarium data`: prints the path of the data folder, compacts it, or deletes it.
//!
//! Invariants: nothing changes while another kafkarium uses the folder. Nothing is deleted without
//! `--yes` or an answer at a terminal. With `--compose`, only the data of that project are deleted.
//!
//! Not here: the format of the files.

use crate::cli::common::{input, output};
use crate::cli::exit::{CliError, CliResult, ExitStatus};
use crate::cli::hosting::host::identify_project;
use bytesize::ByteSize;
use clap::{Args, Subcommand};
use kafkarium_command::quote_word;
use kafkarium_config::data_dir::{self, DataDir, DataDirError};
use kafkarium_config::options::DataDirLocation;
use kafkarium_config::owners::FolderOwners;
use kafkarium_config::project_folder::{ProjectFolder, all_project_folders};
use kafkarium_storage::{StoreOptions, compact_log_dir, files, used_log_dirs};
use std::collections::BTreeSet;
use std::fs;
use std::io::{self, IsTerminal};
use std::path::{Path, PathBuf};

/// Arguments of `data`.
#[derive(Debug, Args)]
pub(crate) struct DataDirCommandArgs {
    /// The data folder [default: kafkarium in the user's data folder]
    #[arg(long, value_name = "DIR", env = "KAFKARIUM_DATA", global = true)]
    data: Option<PathBuf>,
    /// Only the data of this compose file's project [default: the default folder and those of all
    /// projects]
    #[arg(long, value_name = "FILE", global = true)]
    compose: Vec<PathBuf>,
    /// The subcommand.
    #[command(subcommand)]
    verb: DataDirSubcommand,
}

#[derive(Debug, Subcommand)]
enum DataDirSubcommand {
    /// Print the path of the data folder
    Path,
    /// Return the space of deleted records to the file system
    Compact,
    /// Delete all data
    Reset {
        /// Do not ask for confirmation
        #[arg(long, short)]
        yes: bool,
    },
}

impl From<DataDirError> for CliError {
    fn from(error: DataDirError) -> CliError {
        let exit = match error {
            DataDirError::InUse { .. } => ExitStatus::DataInUse,
            DataDirError::ForeignFiles { .. }
            | DataDirError::NewerFormat { .. }
            | DataDirError::NoHome => ExitStatus::Config,
            DataDirError::Io { .. } | DataDirError::NoRuntimeFolder(_) => ExitStatus::Io,
        };
        CliError::new(exit, error.to_string())
    }
}

/// The folders that a command covers.
struct SelectedFolders {
    /// The folder that a start with the same options uses.
    main: PathBuf,
    /// The folders of compose projects, which can include `main`.
    projects: Vec<PathBuf>,
}

impl SelectedFolders {
    fn only(main: PathBuf) -> SelectedFolders {
        SelectedFolders { main, projects: Vec::new() }
    }

    /// Locks every folder before any is changed, and creates none.
    fn lock_all(
        &self,
        lock: impl Fn(&Path) -> Result<DataDir, DataDirError>,
    ) -> Result<Vec<DataDir>, CliError> {
        let selected = self.projects.iter().chain([&self.main]).map(PathBuf::as_path);
        let existing: BTreeSet<&Path> = selected.filter(|path| path.is_dir()).collect();
        if existing.is_empty() {
            let reason = format!("{} does not exist: there are no data", self.main.display());
            return Err(CliError::new(ExitStatus::NoInput, reason));
        }

        Ok(existing.into_iter().map(lock).collect::<Result<_, _>>()?)
    }
}

impl DataDirCommandArgs {
    /// Runs the subcommand.
    pub(crate) fn run(&self) -> CliResult {
        let folders = self.select_folders()?;
        match self.verb {
            DataDirSubcommand::Path => output::print_text(&folders.main.to_string_lossy()),
            DataDirSubcommand::Compact => {
                let open =
                    |folder: &Path| DataDir::open(&DataDirLocation::Folder(folder.to_owned()));
                compact_stores(&folders.lock_all(open)?)
            }
            DataDirSubcommand::Reset { yes } => {
                let locked = folders.lock_all(DataDir::lock_existing)?;
                locked.iter().try_for_each(|data_dir| self.check_owners(data_dir.folder()))?;
                delete_all_data(&locked, yes)?;

                // Otherwise the folders of former projects would accumulate.
                let projects: BTreeSet<PathBuf> =
                    folders.projects.iter().filter_map(|path| path.canonicalize().ok()).collect();
                let mut emptied = locked.iter().filter(|one| projects.contains(one.folder()));
                Ok(emptied.try_for_each(DataDir::remove_if_empty)?)
            }
        }
    }

    /// With `--compose`, fails unless a folder has only the data of that project.
    fn check_owners(&self, folder: &Path) -> CliResult {
        let Some(file) = self.compose.first() else { return Ok(()) };
        // A reset is the way out of a damaged folder. Its owners then count as not recorded.
        let owners = FolderOwners::read(folder).unwrap_or_default();
        let Some(others) = owners.describe_others(&identify_project(file, None)?, folder) else {
            return Ok(());
        };

        let folder = folder.display();
        Err(CliError::usage(format!(
            "{folder} has the data of {others}, so nothing is deleted: `kafkarium data reset \
             --data {}` without --compose deletes all of it",
            quote_word(&folder.to_string())
        )))
    }

    /// The data folders that the command applies to: that of `--data`, those of the project of
    /// `--compose`, or else the default one and those of all projects.
    fn select_folders(&self) -> Result<SelectedFolders, CliError> {
        if let Some(folder) = &self.data {
            return Ok(SelectedFolders::only(folder.clone()));
        }

        let mut projects = all_project_folders();
        let Some(file) = self.compose.first() else {
            return Ok(SelectedFolders { main: data_dir::default_folder()?, projects });
        };

        match ProjectFolder::locate(&kafkarium_compose::project_file(file)?, None)? {
            ProjectFolder::Own(main) => {
                // Further clusters of the file have an extension.
                projects.retain(|other| other.file_stem() == main.file_name());
                if projects.is_empty() && !file.exists() {
                    return Err(CliError::at_path(
                        ExitStatus::NoInput,
                        file,
                        "there is no such file",
                    ));
                }
                Ok(SelectedFolders { main, projects })
            }
            ProjectFolder::Shared(folder)
                if matches!(self.verb, DataDirSubcommand::Reset { .. }) =>
            {
                Err(CliError::usage(format!(
                    "all compose projects share {}, which an earlier version wrote: `kafkarium \
                     data reset` without --compose deletes the data of all",
                    folder.display()
                )))
            }
            ProjectFolder::Shared(folder) => Ok(SelectedFolders::only(folder)),
        }
    }
}

/// Deletes the clusters in the folders. Unless `is_confirmed`, it asks first.
fn delete_all_data(data_dirs: &[DataDir], is_confirmed: bool) -> CliResult {
    let what = format!(
        "the cluster's data in {}",
        data_dirs.iter().map(describe_folder).collect::<Vec<_>>().join("\n  and ")
    );

    if !is_confirmed {
        if !io::stdin().is_terminal() {
            return Err(CliError::usage(format!("this deletes {what}: confirm with --yes")));
        }
        if !input::confirm(&format!("Delete {what}? Type yes: "))? {
            return Err(CliError::failed("nothing was deleted"));
        }
    }

    // The default folder comes last: it may be empty, and need the space of the others for its
    // mark.
    data_dirs.iter().rev().try_for_each(DataDir::reset)?;
    output::print_notice(&format!("Deleted {what}."));
    Ok(())
}

/// A data folder with its size and its compose projects.
fn describe_folder(one: &DataDir) -> String {
    let projects =
        FolderOwners::read(one.folder()).ok().and_then(|owners| owners.describe_projects());
    let projects = projects.map(|projects| format!(", of {projects}")).unwrap_or_default();
    let entries = one.cluster_entries().unwrap_or_default();
    let size = ByteSize(entries.iter().map(|path| total_used_bytes(path)).sum());
    format!("{} ({size}{projects})", one.folder().display())
}

/// Compacts the store in each log directory, and prints the sizes. Fails at the end if a store
/// could not be compacted.
fn compact_stores(data_dirs: &[DataDir]) -> CliResult {
    let brokers = data_dirs.iter().flat_map(DataDir::broker_directories);
    let log_dirs = brokers.flat_map(|broker| used_log_dirs(&broker));

    let mut total_before_bytes = 0;
    let mut total_after_bytes = 0;
    let mut store_count = 0_u32;
    let mut last_failure = None;
    for log_dir in log_dirs {
        let before_bytes = used_bytes(&log_dir);
        if let Err(error) = compact_log_dir(&log_dir, &StoreOptions::default()) {
            output::print_notice(&error.to_string());
            last_failure = Some(CliError::new(
                ExitStatus::Io,
                format!("{} is not compacted", log_dir.display()),
            ));
            // The other stores may free the space that this one needs in a second attempt.
            continue;
        }

        let after_bytes = used_bytes(&log_dir);
        output::print_notice(&format!(
            "{}: {} to {}",
            log_dir.display(),
            ByteSize(before_bytes),
            ByteSize(after_bytes)
        ));
        total_before_bytes += before_bytes;
        total_after_bytes += after_bytes;
        store_count += 1;
    }

    let before = ByteSize(total_before_bytes);
    let after = ByteSize(total_after_bytes);
    output::print_text(&format!("{store_count} files: {before} before, {after} after"))?;
    last_failure.map_or(Ok(()), Err)
}

/// The space that the files of one folder take on the disk, without its subfolders.
fn used_bytes(folder: &Path) -> u64 {
    let metadata = readable_entries(folder).filter_map(|entry| entry.metadata().ok());
    metadata.filter(fs::Metadata::is_file).map(|file| files::allocated_bytes(&file)).sum()
}

/// The space that a file takes, or a folder with all that is in it; links are not followed.
fn total_used_bytes(path: &Path) -> u64 {
    match path.symlink_metadata() {
        Ok(found) if found.is_dir() => {
            readable_entries(path).map(|entry| total_used_bytes(&entry.path())).sum()
        }
        Ok(found) => files::allocated_bytes(&found),
        Err(_) => 0,
    }
}

/// The entries of a folder. Errors are skipped, because the sizes are only printed.
fn readable_entries(folder: &Path) -> impl Iterator<Item = fs::DirEntry> {
    fs::read_dir(folder).into_iter().flatten().flatten()
}
