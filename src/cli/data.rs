//! `kafkarium data`: prints the path of the data folder, compacts it, or deletes it.
//!
//! Invariants: nothing changes while another kafkarium uses the folder. Nothing is deleted without `--yes` or an answer
//! at a terminal.
//!
//! Not here: the format of the files.

use super::exit::{CliError, CliResult, ExitStatus};
use super::{input, output};
use bytesize::ByteSize;
use clap::{Args, Subcommand};
use kafkarium_config::data_dir::{self, DataDir, DataDirError};
use kafkarium_config::options::DataDirLocation;
use kafkarium_config::project_folder::{PROJECTS_FOLDER, ProjectFolder, all_project_folders};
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
    /// Only the data of this compose file's project [default: the default folder and those of all projects]
    #[arg(long, value_name = "FILE", global = true)]
    compose: Vec<PathBuf>,
    /// What to do.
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
            DataDirError::ForeignFiles { .. } | DataDirError::NewerFormat { .. } | DataDirError::NoHome => {
                ExitStatus::Config
            }
            DataDirError::Io { .. } => ExitStatus::Io,
        };
        CliError::new(exit, error.to_string())
    }
}

impl DataDirCommandArgs {
    /// Runs the subcommand.
    pub(crate) fn run(&self) -> CliResult {
        let (folder, projects) = self.select_folders()?;
        match self.verb {
            DataDirSubcommand::Path => output::print_text(&folder.to_string_lossy()),
            DataDirSubcommand::Compact => {
                let open = |folder: &Path| DataDir::open(&DataDirLocation::Folder(folder.to_owned()));
                compact_stores(&lock_all(&folder, &projects, open)?)
            }
            DataDirSubcommand::Reset { yes } => {
                let locked = lock_all(&folder, &projects, DataDir::lock_existing)?;
                delete_all_data(&locked, yes)?;
                // Otherwise the folders of former projects would accumulate.
                Ok(projects.iter().try_for_each(|folder| files::remove_all(folder))?)
            }
        }
    }

    /// The folder that a start with these options uses, and the folders of projects that the command covers.
    fn select_folders(&self) -> Result<(PathBuf, Vec<PathBuf>), CliError> {
        if let Some(folder) = &self.data {
            return Ok((folder.clone(), Vec::new()));
        }
        let mut projects = all_project_folders();
        let Some(file) = self.compose.first() else { return Ok((data_dir::default_folder()?, projects)) };
        match ProjectFolder::locate(&kafkarium_compose::project_file(file)?, None)? {
            ProjectFolder::Own(folder) => {
                // Further clusters of the file have an extension.
                projects.retain(|other| other.file_stem() == folder.file_name());
                if projects.is_empty() && !file.exists() {
                    return Err(CliError::at_path(ExitStatus::NoInput, file, "there is no such file"));
                }
                Ok((folder, projects))
            }
            ProjectFolder::Shared(folder, _) if matches!(self.verb, DataDirSubcommand::Reset { .. }) => {
                Err(CliError::usage(format!(
                    "all compose projects share {}, which an earlier version wrote: `kafkarium data reset` without --compose deletes the data of all",
                    folder.display()
                )))
            }
            ProjectFolder::Shared(folder, _) => Ok((folder, Vec::new())),
        }
    }
}

/// Locks every folder before any is changed, and creates none.
fn lock_all(
    folder: &Path,
    projects: &[PathBuf],
    lock: impl Fn(&Path) -> Result<DataDir, DataDirError>,
) -> Result<Vec<DataDir>, CliError> {
    let existing: BTreeSet<&Path> =
        projects.iter().map(PathBuf::as_path).chain([folder]).filter(|path| path.is_dir()).collect();
    if existing.is_empty() {
        return Err(CliError::new(
            ExitStatus::NoInput,
            format!("{} does not exist: there are no data", folder.display()),
        ));
    }
    Ok(existing.into_iter().map(lock).collect::<Result<_, _>>()?)
}

fn delete_all_data(data_dirs: &[DataDir], yes: bool) -> CliResult {
    let describe = |one: &DataDir| format!("{} ({})", one.folder().display(), ByteSize(total_used_bytes(one.folder())));
    let what = format!("everything in {}", data_dirs.iter().map(describe).collect::<Vec<_>>().join("\n  and "));
    if !yes {
        if !io::stdin().is_terminal() {
            return Err(CliError::usage(format!("this deletes {what}: confirm with --yes")));
        }
        if !input::confirm(&format!("Delete {what}? Type yes: "))? {
            return Err(CliError::failed("nothing was deleted"));
        }
    }
    // The default folder comes last: it may be empty, and need the space of the others for its mark.
    data_dirs.iter().rev().try_for_each(DataDir::reset)?;
    output::print_notice(&format!("Deleted {what}."));
    Ok(())
}

fn compact_stores(data_dirs: &[DataDir]) -> CliResult {
    let mut before = 0;
    let mut after = 0;
    let mut count = 0_u32;
    let mut failure = None;
    for folder in data_dirs.iter().flat_map(DataDir::broker_directories).flat_map(|broker| used_log_dirs(&broker)) {
        let old_bytes = used_bytes(&folder);
        // The space of the other stores may be what this one lacks.
        if let Err(error) = compact_log_dir(&folder, &StoreOptions::default()) {
            output::print_notice(&error.to_string());
            failure = Some(CliError::new(ExitStatus::Io, format!("{} is not compacted", folder.display())));
            continue;
        }
        let new_bytes = used_bytes(&folder);
        before = before + old_bytes;
        after = after + new_bytes;
        count = count + 1;
        output::print_notice(&format!("{}: {} to {}", folder.display(), ByteSize(old_bytes), ByteSize(new_bytes)));
    }
    output::print_text(&format!("{count} files: {} before, {} after", ByteSize(before), ByteSize(after)))?;
    failure.map_or(Ok(()), Err)
}

/// The space that the files of one folder take on the disk, without its subfolders.
fn used_bytes(folder: &Path) -> u64 {
    let entries = fs::read_dir(folder).into_iter().flatten().flatten().filter_map(|entry| entry.metadata().ok());
    entries.filter(fs::Metadata::is_file).map(|file| files::allocated_bytes(&file)).sum()
}

/// The same with its subfolders, except those of projects; links are not followed.
fn total_used_bytes(folder: &Path) -> u64 {
    let entries = fs::read_dir(folder).into_iter().flatten().flatten();
    let subfolders = entries
        .filter(|entry| entry.file_name() != PROJECTS_FOLDER && entry.file_type().is_ok_and(|kind| kind.is_dir()));
    used_bytes(folder) + subfolders.map(|entry| total_used_bytes(&entry.path())).sum::<u64>()
}
