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
use kafkarium_cluster::data_dir::{self, DataDir, DataDirError};
use kafkarium_cluster::options::DataDirLocation;
use std::fs;
use std::io::{self, IsTerminal};
use std::path::{Path, PathBuf};

/// Arguments of `data`.
#[derive(Debug, Args)]
pub struct DataDirCommandArgs {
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
    pub fn run(&self) -> CliResult {
        let folder = match &self.data {
            Some(folder) => folder.clone(),
            None => data_dir::default_folder()?,
        };
        match self.verb {
            DataDirSubcommand::Path => output::print_text(&folder.to_string_lossy()),
            DataDirSubcommand::Compact => compact_databases(&open_existing(&folder)?),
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
    let size = ByteSize(list_files(data_dir.folder()).iter().map(|(_, bytes)| bytes).sum());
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

fn compact_databases(data_dir: &DataDir) -> CliResult {
    let databases =
        list_files(data_dir.folder()).into_iter().filter(|(path, _)| path.extension().is_some_and(|end| end == "redb"));
    let (mut before, mut after, mut count) = (0, 0, 0_u32);
    for (path, bytes) in databases {
        let failed = |error: &dyn std::fmt::Display| CliError::at_path(ExitStatus::Io, &path, error);
        let mut database = redb::Database::open(&path).map_err(|error| failed(&error))?;
        database.compact().map_err(|error| failed(&error))?;
        drop(database);
        let now = fs::metadata(&path).map_err(|error| failed(&error))?.len();
        (before, after, count) = (before + bytes, after + now, count + 1);
        output::print_notice(&format!("{}: {} to {}", path.display(), ByteSize(bytes), ByteSize(now)));
    }
    output::print_text(&format!("{count} files: {} before, {} after", ByteSize(before), ByteSize(after)))
}

/// Every file below a folder with its size; links are not followed.
fn list_files(folder: &Path) -> Vec<(PathBuf, u64)> {
    let mut files = Vec::new();
    let mut folders = vec![folder.to_owned()];
    while let Some(folder) = folders.pop() {
        for entry in fs::read_dir(folder).into_iter().flatten().flatten() {
            match entry.metadata() {
                Ok(metadata) if metadata.is_dir() => folders.push(entry.path()),
                Ok(metadata) if metadata.is_file() => files.push((entry.path(), metadata.len())),
                _ => {}
            }
        }
    }
    files.sort();
    files
}
