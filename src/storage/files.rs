//! The calls that change a file of a data folder. The process can end after each of them, so [`observe_changes`] lets tests check
//! every state that a kill can leave.
//!
//! Invariants: new files and folders are for their owner only, because logs have SCRAM keys and delegation tokens. Other
//! modules change a data folder only through this one (the test `tidy` checks it).

use crate::lock_unpoisoned;
use std::fs::{self, DirBuilder, File, OpenOptions, Permissions};
use std::io;
use std::os::unix::fs::{DirBuilderExt, FileExt, OpenOptionsExt, PermissionsExt};
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, PoisonError, RwLock};

/// The permission bits of a file's group and of other users.
const GROUP_AND_OTHERS: u32 = 0o077;

type FileChangeObserver = Arc<Mutex<dyn FnMut() + Send>>;

/// The observed folders. Empty outside tests.
static OBSERVERS: RwLock<Vec<(PathBuf, FileChangeObserver)>> = RwLock::new(Vec::new());

/// Ends the observation of a folder when it is dropped.
#[derive(Debug)]
pub struct DirectoryWatchGuard(PathBuf);

/// Calls `observer` after each change below a folder. No other change begins there until it returns.
pub fn observe_changes(folder: &Path, observer: impl FnMut() + Send + 'static) -> DirectoryWatchGuard {
    let observer: FileChangeObserver = Arc::new(Mutex::new(observer));
    OBSERVERS.write().unwrap_or_else(PoisonError::into_inner).push((folder.to_owned(), observer));
    DirectoryWatchGuard(folder.to_owned())
}

impl Drop for DirectoryWatchGuard {
    fn drop(&mut self) {
        OBSERVERS.write().unwrap_or_else(PoisonError::into_inner).retain(|(folder, _)| *folder != self.0);
    }
}

/// Runs one call that changes the file or folder at `path`.
pub(super) fn run_observed_change<T>(path: &Path, call: impl FnOnce() -> io::Result<T>) -> io::Result<T> {
    let observers = OBSERVERS.read().unwrap_or_else(PoisonError::into_inner);
    let observer = observers.iter().find(|(folder, _)| path.starts_with(folder)).map(|(_, found)| Arc::clone(found));
    drop(observers);
    let Some(observer) = observer else { return call() };
    let mut observer = lock_unpoisoned(&observer);
    let result = call();
    observer();
    result
}

/// A file that is open for reading and writing. Every method returns the disk's error.
#[derive(Debug)]
pub struct DataFile {
    file: File,
    path: PathBuf,
}

impl DataFile {
    /// Opens a file that exists.
    pub fn open(path: &Path) -> io::Result<DataFile> {
        Ok(DataFile { file: owner_only_options().open(path)?, path: path.to_owned() })
    }

    /// Opens a file, or creates an empty one.
    pub fn open_or_create(path: &Path) -> io::Result<DataFile> {
        let file = run_observed_change(path, || owner_only_options().create(true).open(path))?;
        Ok(DataFile { file, path: path.to_owned() })
    }

    /// Creates an empty file, in the place of any other.
    pub fn create(path: &Path) -> io::Result<DataFile> {
        // A file that an interrupted write has left may have other permissions.
        remove_file(path)?;
        DataFile::open_or_create(path)
    }

    /// The file, for calls that do not change it: reads, syncs and locks.
    pub fn as_file(&self) -> &File {
        &self.file
    }

    /// Runs one call that changes the file.
    pub fn run_observed_change<T>(&self, call: impl FnOnce(&File) -> io::Result<T>) -> io::Result<T> {
        run_observed_change(&self.path, || call(&self.file))
    }

    /// Writes bytes at a position. A kill can interrupt it at the end of a page.
    pub fn write_all_at(&self, bytes: &[u8], position: u64) -> io::Result<()> {
        self.run_observed_change(|file| file.write_all_at(bytes, position))
    }

    /// Truncates the file, or extends it with zeros.
    pub fn set_len(&self, length: u64) -> io::Result<()> {
        self.run_observed_change(|file| file.set_len(length))
    }
}

fn owner_only_options() -> OpenOptions {
    let mut open_options = OpenOptions::new();
    open_options.read(true).write(true).mode(0o600);
    open_options
}

/// Renames a file, and replaces one that has the new name.
pub fn rename(from: &Path, to: &Path) -> io::Result<()> {
    run_observed_change(to, || fs::rename(from, to))
}

/// Removes a file, if it exists.
pub fn remove_file(path: &Path) -> io::Result<()> {
    match run_observed_change(path, || fs::remove_file(path)) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
        removed => removed,
    }
}

/// Removes a file or a folder with its content, if it exists. Does not follow links. A kill can leave any part of a folder.
pub fn remove_all(path: &Path) -> io::Result<()> {
    let is_folder = path.symlink_metadata().is_ok_and(|found| found.is_dir());
    if is_folder { run_observed_change(path, || fs::remove_dir_all(path)) } else { remove_file(path) }
}

/// Creates a folder and the folders above it, if they are missing.
pub fn create_folder(path: &Path) -> io::Result<()> {
    run_observed_change(path, || DirBuilder::new().recursive(true).mode(0o700).create(path))
}

/// Makes the names in a folder survive a power loss.
pub fn sync_folder(path: &Path) -> io::Result<()> {
    match File::open(path)?.sync_all() {
        // Some file systems cannot sync a folder.
        Err(error) if matches!(error.kind(), io::ErrorKind::InvalidInput | io::ErrorKind::Unsupported) => Ok(()),
        synced => synced,
    }
}

/// Removes the permissions of group and others from a folder and its content: earlier versions and copies leave them.
/// Does not follow links in the folder.
pub fn restrict_to_owner(path: &Path) {
    let Ok(found) = fs::metadata(path) else { return };
    let mode = found.permissions().mode();
    if mode & GROUP_AND_OTHERS != 0 {
        // Some file systems have no permissions, and the files of a shared volume may have another owner.
        let _ =
            run_observed_change(path, || fs::set_permissions(path, Permissions::from_mode(mode & !GROUP_AND_OTHERS)));
    }
    if found.is_dir() {
        let paths = fs::read_dir(path).into_iter().flatten().flatten().map(|entry| entry.path());
        paths.filter(|path| !path.is_symlink()).for_each(|path| restrict_to_owner(&path));
    }
}
