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
use kafkarium_storage::{StoreOptions, compact_log_dir, files, used_log_dirs};
use std::fs;
use std::io::{self, IsTerminal};
use std::path::{Path, PathBuf};

/// Arguments of `data`.
#[derive(Debug, Args)]
pub(crate) struct DataDirCommandArgs {
    /// The data folder [default: kafkarium in the user's data folder]
    #[arg(long, value_name = "DIR", env = "KAFKARIUM_DATA", global = true)]
    data: Option<PathBuf>,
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
        let folder = match &self.data {
            Some(folder) => folder.clone(),
            None => data_dir::default_folder()?,
        };
        match self.verb {
            DataDirSubcommand::Path => output::print_text(&folder.to_string_lossy()),
            DataDirSubcommand::Compact => compact_stores(&open_existing(&folder)?),
            DataDirSubcommand::Reset { yes } => delete_all_data(&open_existing(&folder)?, yes),
        }
    }
}

/// Opens a data folder, but does not create one.
fn open_existing(folder: &Path) -> Result<DataDir, CliError> {
    if !folder.is_dir() {
        return Err(CliError::new(
            ExitStatus::NoInput,
            format!("{} does not exist: there are no data", folder.display()),
        ));
    }
    Ok(DataDir::open(&DataDirLocation::Folder(folder.to_owned()))?)
}

fn delete_all_data(data_dir: &DataDir, yes: bool) -> CliResult {
    let size = ByteSize(total_used_bytes(data_dir.folder()));
    let what = format!("everything in {} ({size})", data_dir.folder().display());
    if !yes {
        if !io::stdin().is_terminal() {
            return Err(CliError::usage(format!("this deletes {what}: confirm with --yes")));
        }
        if !input::confirm(&format!("Delete {what}? Type yes: "))? {
            return Err(CliError::failed("nothing was deleted"));
        }
    }
    data_dir.reset()?;
    output::print_notice(&format!("Deleted {what}."));
    Ok(())
}

fn compact_stores(data_dir: &DataDir) -> CliResult {
    let (mut before, mut after, mut count, mut failure) = (0, 0, 0_u32, None);
    for folder in data_dir.broker_directories().iter().flat_map(|broker| used_log_dirs(broker)) {
        let old_bytes = used_bytes(&folder);
        // The space of the other stores may be what this one lacks.
        if let Err(error) = compact_log_dir(&folder, &StoreOptions::default()) {
            output::print_notice(&error.to_string());
            failure = Some(CliError::new(ExitStatus::Io, format!("{} is not compacted", folder.display())));
            continue;
        }
        let new_bytes = used_bytes(&folder);
        (before, after, count) = (before + old_bytes, after + new_bytes, count + 1);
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

/// The same with its subfolders; links are not followed.
fn total_used_bytes(folder: &Path) -> u64 {
    let entries = fs::read_dir(folder).into_iter().flatten().flatten();
    let subfolders = entries.filter(|entry| entry.file_type().is_ok_and(|kind| kind.is_dir()));
    used_bytes(folder) + subfolders.map(|entry| total_used_bytes(&entry.path())).sum::<u64>()
}
