//! The calls that change a file of a data folder. The process can end after each of them, so
//! [`observe_changes`] lets tests check every state that a kill can leave. Each can find the disk
//! full, which [`simulate_disk`] lets them check.
//!
//! Invariants: new files and folders are for their owner only, because logs have SCRAM keys and
//! delegation tokens. Other modules change a data folder only through this one (the test `tidy`
//! checks it).

use parking_lot::{Mutex, RwLock};
use std::fs::{self, DirBuilder, File, OpenOptions, Permissions};
use std::io;
use std::os::unix::fs::{DirBuilderExt, FileExt, MetadataExt, OpenOptionsExt, PermissionsExt};
use std::path::{Path, PathBuf};
use std::sync::Arc;

/// The permission bits of a file's group and of other users.
const GROUP_AND_OTHERS: u32 = 0o077;

/// A file in a data folder that only holds space, for the moment when the disk is full.
const RESERVE_FILE: &str = "kafkarium.reserve";
/// How far a file can be below its data folder: `broker-1/log-dir-2/FILE`.
const DEPTH_MAX: usize = 3;

/// What file systems, file managers and version control put into a folder that is otherwise empty.
const SYSTEM_ENTRIES: [&str; 19] = [
    "lost+found",
    ".snapshot",
    ".snapshots",
    ".zfs",
    "@eaDir",
    "#recycle",
    ".DS_Store",
    ".localized",
    ".fseventsd",
    ".Spotlight-V100",
    ".TemporaryItems",
    "Thumbs.db",
    "desktop.ini",
    "System Volume Information",
    "$RECYCLE.BIN",
    ".directory",
    ".gitkeep",
    ".keep",
    ".gitignore",
];

/// What a test does with the changes of a folder.
#[derive(Clone)]
enum TestHook {
    Observer(Arc<Mutex<dyn FnMut() + Send>>),
    Disk(Arc<dyn Fn() -> DiskSpace + Send + Sync>),
}

/// The folders with hooks. Empty outside tests.
static TEST_HOOKS: RwLock<Vec<(PathBuf, TestHook)>> = RwLock::new(Vec::new());

/// Removes the hooks of a folder when it is dropped.
#[derive(Debug)]
pub struct DirectoryWatchGuard(PathBuf);

/// Calls `observer` after each change below a folder. No other change begins there until it
/// returns.
pub fn observe_changes(
    folder: &Path,
    observer: impl FnMut() + Send + 'static,
) -> DirectoryWatchGuard {
    add_hook(folder, TestHook::Observer(Arc::new(Mutex::new(observer))))
}

/// Puts a folder on a disk whose space `measure` reports, before each change too. Without a free
/// byte only removals succeed.
pub fn simulate_disk(
    folder: &Path,
    measure: impl Fn() -> DiskSpace + Send + Sync + 'static,
) -> DirectoryWatchGuard {
    add_hook(folder, TestHook::Disk(Arc::new(measure)))
}

fn add_hook(folder: &Path, hook: TestHook) -> DirectoryWatchGuard {
    TEST_HOOKS.write().push((folder.to_owned(), hook));
    DirectoryWatchGuard(folder.to_owned())
}

fn hook_of(path: &Path) -> Option<TestHook> {
    let hooks = TEST_HOOKS.read();
    hooks.iter().find(|(folder, _)| path.starts_with(folder)).map(|(_, hook)| hook.clone())
}

impl Drop for DirectoryWatchGuard {
    fn drop(&mut self) {
        TEST_HOOKS.write().retain(|(folder, _)| *folder != self.0);
    }
}

/// Runs one call that changes the file or folder at `path`. If the disk is full, runs it again
/// without the reserve file.
pub(super) fn run_observed_change<T>(
    path: &Path,
    mut call: impl FnMut() -> io::Result<T>,
) -> io::Result<T> {
    let mut attempt = || run_if_space(path, &mut call);
    match attempt() {
        Err(error) if is_disk_full(&error) => {
            release_reserve_file(path);
            attempt()
        }
        result => result,
    }
}

/// Runs a call, unless a simulated disk has no free byte.
fn run_if_space<T>(path: &Path, call: impl FnMut() -> io::Result<T>) -> io::Result<T> {
    match hook_of(path) {
        Some(TestHook::Disk(measure)) if measure().free_bytes == 0 => {
            Err(io::ErrorKind::StorageFull.into())
        }
        hook => run_with_hook(hook, call),
    }
}

/// Runs one call that needs no space.
fn run_removal(path: &Path, call: impl FnOnce() -> io::Result<()>) -> io::Result<()> {
    run_with_hook(hook_of(path), call)
}

fn run_with_hook<T>(hook: Option<TestHook>, call: impl FnOnce() -> io::Result<T>) -> io::Result<T> {
    let Some(TestHook::Observer(observer)) = hook else { return call() };
    let mut observer = observer.lock();
    let result = call();
    observer();
    result
}

/// Whether an error says that the disk, or the user's quota on it, is full.
pub(super) fn is_disk_full(error: &io::Error) -> bool {
    matches!(error.kind(), io::ErrorKind::StorageFull | io::ErrorKind::QuotaExceeded)
}

/// The size of a disk.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct DiskSpace {
    pub total_bytes: u64,
    /// What a process without privileges can use.
    pub free_bytes: u64,
}

/// The size of the disk that holds a folder. A disk that reports none has enough.
pub fn disk_space(folder: &Path) -> DiskSpace {
    match (hook_of(folder), rustix::fs::statvfs(folder)) {
        (Some(TestHook::Disk(measure)), _) => measure(),
        (_, Ok(disk)) if disk.f_blocks > 0 => DiskSpace {
            total_bytes: disk.f_blocks.saturating_mul(disk.f_frsize),
            free_bytes: disk.f_bavail.saturating_mul(disk.f_frsize),
        },
        _ => DiskSpace { total_bytes: u64::MAX, free_bytes: u64::MAX },
    }
}

/// Allocates the reserve file of a data folder, unless it has its size. A failed or interrupted
/// allocation leaves a shorter file.
pub(super) fn create_reserve_file(data_folder: &Path, bytes: u64) -> io::Result<()> {
    let path = data_folder.join(RESERVE_FILE);
    if path.metadata().is_ok_and(|file| file.len() >= bytes) {
        return Ok(());
    }
    let allocate = |file: &File| {
        Ok(rustix::fs::fallocate(file, rustix::fs::FallocateFlags::empty(), 0, bytes)?)
    };
    DataFile::open_or_create(&path)?.run_observed_change(allocate)
}

/// Removes the reserve file of the data folder that contains `path`. Its space is free afterwards,
/// also if another thread has removed it.
pub(super) fn release_reserve_file(path: &Path) {
    // A removal frees the name before the space, so other threads wait for its end.
    static REMOVAL: Mutex<()> = Mutex::new(());
    let _removal = REMOVAL.lock();
    let mut candidates =
        path.ancestors().take(DEPTH_MAX + 1).map(|folder| folder.join(RESERVE_FILE));
    if let Some(file) = candidates.find(|file| file.exists()) {
        // The caller measures the disk or repeats its write, and finds out.
        let _ = remove_file(&file);
    }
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

    /// Runs one call that changes the file. It has to be repeatable.
    pub(crate) fn run_observed_change<T>(
        &self,
        mut call: impl FnMut(&File) -> io::Result<T>,
    ) -> io::Result<T> {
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

/// The path of a file whose name is longer by an ending.
pub(super) fn with_suffix(path: &Path, ending: &str) -> PathBuf {
    let mut name = path.as_os_str().to_owned();
    name.push(ending);
    PathBuf::from(name)
}

/// Renames a file, and replaces one that has the new name.
pub fn rename(from: &Path, to: &Path) -> io::Result<()> {
    run_observed_change(to, || fs::rename(from, to))
}

/// Copies a file.
pub(super) fn copy_file(from: &Path, to: &Path) -> io::Result<()> {
    run_observed_change(to, || fs::copy(from, to).map(drop))
}

/// Removes a file, if it exists.
pub fn remove_file(path: &Path) -> io::Result<()> {
    match run_removal(path, || fs::remove_file(path)) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
        removed => removed,
    }
}

/// Removes a file or a folder with its content, if it exists. Does not follow links. A kill can
/// leave any part of a folder.
pub fn remove_all(path: &Path) -> io::Result<()> {
    let is_folder = path.symlink_metadata().is_ok_and(|found| found.is_dir());
    if is_folder { run_removal(path, || fs::remove_dir_all(path)) } else { remove_file(path) }
}

/// Creates a folder and the folders above it, if they are missing. The new ones survive a power
/// loss.
pub fn create_folder(path: &Path) -> io::Result<()> {
    let absolute = std::path::absolute(path)?;
    let missing_count = absolute.ancestors().take_while(|folder| !folder.exists()).count();
    run_observed_change(path, || DirBuilder::new().recursive(true).mode(0o700).create(path))?;

    for parent in absolute.ancestors().skip(1).take(missing_count) {
        match sync_folder(parent) {
            // A user may be allowed to create a folder in one that it cannot open.
            Err(error) if error.kind() == io::ErrorKind::PermissionDenied => {}
            synced => synced?,
        }
    }
    Ok(())
}

/// Whether a folder with an entry of this name can count as empty.
pub fn is_system_entry(name: &str) -> bool {
    // `._NAME` has the attributes of a file on macOS, and `.Trash-1000` the deleted files of a
    // user.
    SYSTEM_ENTRIES.contains(&name) || name.starts_with("._") || name.starts_with(".Trash")
}

/// The space that a file takes on the disk. Parts that were never written take none.
pub fn allocated_bytes(file: &fs::Metadata) -> u64 {
    file.len().min(file.blocks().saturating_mul(512))
}

/// Makes the names in a folder survive a power loss.
pub fn sync_folder(path: &Path) -> io::Result<()> {
    match File::open(path)?.sync_all() {
        // Some file systems cannot sync a folder.
        Err(error)
            if matches!(error.kind(), io::ErrorKind::InvalidInput | io::ErrorKind::Unsupported) =>
        {
            Ok(())
        }
        synced => synced,
    }
}

/// Removes the permissions of group and others from a folder and its content: earlier versions and
/// copies leave them. Does not follow links in the folder.
pub fn restrict_to_owner(path: &Path) {
    let Ok(found) = fs::metadata(path) else { return };
    let mode = found.permissions().mode();
    if mode & GROUP_AND_OTHERS != 0 {
        // Some file systems have no permissions, and the files of a shared volume may have another
        // owner.
        let _ = run_observed_change(path, || {
            fs::set_permissions(path, Permissions::from_mode(mode & !GROUP_AND_OTHERS))
        });
    }
    if found.is_dir() {
        let paths = fs::read_dir(path).into_iter().flatten().flatten().map(|entry| entry.path());
        paths.filter(|path| !path.is_symlink()).for_each(|path| restrict_to_owner(&path));
    }
}
