//! Writes files with keys and passwords, which only their owner can ever read.
//!
//! Invariant: a file appears under its name with all its content, so a process that is killed leaves the old or the new
//! one.

use std::fs::{self, DirBuilder, File, OpenOptions, Permissions};
use std::io::{self, ErrorKind, Write};
use std::os::unix::fs::{DirBuilderExt, OpenOptionsExt, PermissionsExt};
use std::path::Path;

/// The permissions of the group and of others.
const NOT_OWNER: u32 = 0o077;

#[cfg(test)]
thread_local! {
    /// A test's function that runs at each [`crash_point`].
    pub static AT_CRASH_POINT: std::cell::RefCell<Option<Box<dyn FnMut()>>> = const { std::cell::RefCell::new(None) };
}

/// Follows each call that changes a file or folder. A test starts from the state at each of them.
fn crash_point() {
    #[cfg(test)]
    AT_CRASH_POINT.with_borrow_mut(|observer| observer.iter_mut().for_each(|observe| observe()));
}

/// Creates a folder for its owner only, if it is missing.
///
/// # Errors
/// The error of the disk.
pub fn folder(path: &Path) -> io::Result<()> {
    DirBuilder::new().recursive(true).mode(0o700).create(path).map_err(|error| about(path, &error))?;
    crash_point();
    Ok(())
}

/// Removes the permissions of all but the owner from a folder and its contents, if it exists. Links in it are not followed.
///
/// # Errors
/// The error of the disk.
pub fn restrict(path: &Path) -> io::Result<()> {
    let restricted = || {
        let metadata = fs::metadata(path)?;
        let mode = metadata.permissions().mode();
        if mode & NOT_OWNER != 0 {
            fs::set_permissions(path, Permissions::from_mode(mode & !NOT_OWNER))?;
            crash_point();
        }
        if metadata.is_dir() { fs::read_dir(path)?.collect() } else { Ok(Vec::new()) }
    };
    match restricted() {
        Ok(entries) => {
            let paths = entries.iter().map(fs::DirEntry::path);
            paths.filter(|path| !path.is_symlink()).try_for_each(|path| restrict(&path))
        }
        // What another user owns, or a container has mounted read-only, cannot be changed.
        Err(error)
            if matches!(
                error.kind(),
                ErrorKind::NotFound | ErrorKind::PermissionDenied | ErrorKind::ReadOnlyFilesystem
            ) =>
        {
            Ok(())
        }
        Err(error) => Err(about(path, &error)),
    }
}

/// Makes the names in a folder survive a loss of power.
///
/// # Errors
/// The error of the disk.
pub fn sync_folder(path: &Path) -> io::Result<()> {
    match File::open(path).and_then(|folder| folder.sync_all()) {
        // Some file systems cannot sync a folder.
        Err(error) if !matches!(error.kind(), ErrorKind::InvalidInput | ErrorKind::Unsupported) => {
            Err(about(path, &error))
        }
        _ => Ok(()),
    }
}

/// Writes a file, and replaces an old one.
///
/// # Errors
/// The error of the disk, with the file's name; the old file remains.
pub fn write(path: &Path, contents: &[u8]) -> io::Result<()> {
    let mut next = path.as_os_str().to_owned();
    next.push(".next");
    let written = || {
        // An interrupted write may have left it, with any rights.
        match fs::remove_file(&next) {
            Err(error) if error.kind() != ErrorKind::NotFound => return Err(error),
            _ => {}
        }
        let mut file = OpenOptions::new().write(true).create_new(true).mode(0o600).open(&next)?;
        crash_point();
        file.write_all(contents)?;
        crash_point();
        // Unit tests write thousands of files, and a kill does not lose unsynced ones.
        if !cfg!(test) {
            file.sync_data()?;
        }
        fs::rename(&next, path).inspect(|()| crash_point())
    };
    written().map_err(|error| about(path, &error))
}

/// An error with the file that it is about.
pub fn about(path: &Path, error: &io::Error) -> io::Error {
    io::Error::new(error.kind(), format!("{}: {error}", path.display()))
}
