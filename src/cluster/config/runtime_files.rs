//! Decides where the files of a running cluster go: ephemeral data folders, the links by which
//! commands find a cluster, sockets that do not fit into their data folder, and the recordings of
//! failed tests.
//!
//! Invariants: no folder is shared between users. A start and a command with the same environment
//! choose the same runtime folder.
//!
//! Not here: the lock file, which names a cluster's socket wherever it is (`data_dir.rs`).

use rustix::fs::{Access, access};
use rustix::process::geteuid;
use std::fs::{self, DirBuilder, File, Metadata, Permissions};
use std::io;
use std::os::unix::fs::{DirBuilderExt, MetadataExt, PermissionsExt};
use std::os::unix::net::UnixListener;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicU32, Ordering};
use std::time::UNIX_EPOCH;

/// The default name of the control socket.
pub(crate) const SOCKET_FILE: &str = "control.sock";
/// The longest path of a socket that every system accepts.
const SOCKET_PATH_BYTES_MAX: usize = 103;
/// The beginning of the name of a [`SocketFolder`].
const SOCKET_FOLDER_PREFIX: &str = "socket-";
/// Exists in a [`SocketFolder`] once that is locked. Without it, the folder may be too new for a
/// lock.
const LOCKED_FILE: &str = "locked";
/// The bits of a mode that let the group or other users write.
const WRITABLE_BY_OTHERS: u32 = 0o022;

/// The possible runtime folders, the preferred one first. The last one is short on every system.
fn runtime_candidates() -> Vec<PathBuf> {
    let mut folders = Vec::new();
    // After `su` the variable names the folder of another user, in which root could write.
    if let Some(base) = std::env::var_os("XDG_RUNTIME_DIR").map(PathBuf::from)
        && base.is_absolute()
        && fs::metadata(&base).ok().is_none_or(|found| is_own_folder(&found))
    {
        folders.push(base.join("kafkarium"));
    }

    let name = format!("kafkarium-{}", geteuid().as_raw());
    let temporary = std::env::temp_dir();
    // An empty `TMPDIR` would mean the working directory.
    if !temporary.as_os_str().is_empty() {
        folders.extend(std::path::absolute(temporary.join(&name)));
    }
    folders.push(Path::new("/tmp").join(name));
    folders.dedup();
    folders
}

/// Returns the first success of `attempt` in a private one of the folders, or else an error with
/// the reason for each.
fn in_first_usable<T>(
    folders: &[PathBuf],
    attempt: impl Fn(&Path) -> io::Result<T>,
) -> io::Result<T> {
    let mut reasons = Vec::new();
    for folder in folders {
        match ensure_private(folder).and_then(|()| attempt(folder)) {
            Ok(value) => return Ok(value),
            Err(error) => reasons.push(format!("{}: {error}", folder.display())),
        }
    }
    Err(io::Error::other(format!(
        "no folder for runtime files can be used ({}): set XDG_RUNTIME_DIR to a folder of yours",
        reasons.join("; ")
    )))
}

/// The folder for files that exist as long as a process. It is created if it is missing, because
/// only that shows whether it can be used.
///
/// # Errors
/// If no candidate is a private folder of this user.
pub(crate) fn runtime_folder() -> io::Result<PathBuf> {
    in_first_usable(&runtime_candidates(), |folder| Ok(folder.to_owned()))
}

fn is_own_folder(found: &Metadata) -> bool {
    found.is_dir() && found.uid() == geteuid().as_raw()
}

/// Creates a folder if it is missing, and checks that it belongs to this user and is not a link.
fn ensure_own(folder: &Path) -> io::Result<Metadata> {
    DirBuilder::new().recursive(true).mode(0o700).create(folder)?;
    let found = fs::symlink_metadata(folder)?;
    if !is_own_folder(&found) {
        return Err(io::Error::other("it is a link, or belongs to another user"));
    }
    access(folder, Access::WRITE_OK | Access::EXEC_OK)?;
    Ok(found)
}

/// The same, and checks that no other user can replace the files in it.
fn ensure_private(folder: &Path) -> io::Result<()> {
    if ensure_own(folder)?.mode() & WRITABLE_BY_OTHERS != 0 {
        return Err(io::Error::other("other users can write to it"));
    }
    Ok(())
}

/// A name that no other call returns, in any process.
pub(crate) fn unique_name() -> String {
    // A process may need several in one microsecond.
    static COUNT: AtomicU32 = AtomicU32::new(0);
    let number = COUNT.fetch_add(1, Ordering::Relaxed);
    let now = UNIX_EPOCH.elapsed().unwrap_or_default();
    format!("{}-{:x}-{number}", std::process::id(), now.as_micros())
}

/// Returns the path of the control socket in a folder that only this process uses.
///
/// # Errors
/// If the path is too long, or the file system cannot hold the socket, as a Windows folder in WSL.
pub(crate) fn probe_socket_in(folder: &Path) -> io::Result<PathBuf> {
    let path = folder.join(SOCKET_FILE);
    if path.as_os_str().len() > SOCKET_PATH_BYTES_MAX {
        return Err(io::Error::other("the path is too long for a socket"));
    }

    let probe = folder.join(".probe");
    let link = folder.join(".probe-link");
    let remove_both = || {
        let _ = fs::remove_file(&probe);
        let _ = fs::remove_file(&link);
    };

    // A killed process may have left them.
    remove_both();
    // The control socket needs the same three calls.
    let result = UnixListener::bind(&probe)
        .and_then(|_| fs::set_permissions(&probe, Permissions::from_mode(0o600)))
        .and_then(|()| fs::hard_link(&probe, &link));
    remove_both();
    result.map(|()| path)
}

/// A private folder with a short path, for one control socket. It is removed when it is dropped, or
/// else by the next process that creates one.
#[derive(Debug)]
pub struct SocketFolder {
    path: PathBuf,
    /// The folder itself, whose lock shows that its process runs.
    lock: File,
}

impl SocketFolder {
    /// Creates one in the first possible runtime folder that can hold the socket.
    ///
    /// # Errors
    /// If none can. The message has the reason for each.
    pub fn create() -> io::Result<SocketFolder> {
        in_first_usable(&runtime_candidates(), SocketFolder::create_in)
    }

    fn create_in(runtime: &Path) -> io::Result<SocketFolder> {
        remove_stale_socket_folders(runtime);

        let path = runtime.join(format!("{SOCKET_FOLDER_PREFIX}{}", unique_name()));
        DirBuilder::new().mode(0o700).create(&path)?;
        let folder = SocketFolder { lock: File::open(&path)?, path };
        folder.lock.try_lock()?;
        File::create_new(folder.path.join(LOCKED_FILE))?;
        probe_socket_in(&folder.path)?;
        Ok(folder)
    }

    /// The path at which the caller binds its socket.
    pub fn socket_path(&self) -> PathBuf {
        self.path.join(SOCKET_FILE)
    }
}

impl Drop for SocketFolder {
    fn drop(&mut self) {
        // What remains does no harm.
        let _ = fs::remove_dir_all(&self.path);
    }
}

fn remove_stale_socket_folders(runtime: &Path) {
    for entry in fs::read_dir(runtime).into_iter().flatten().flatten() {
        let folder = entry.path();
        if entry.file_name().to_string_lossy().starts_with(SOCKET_FOLDER_PREFIX)
            && folder.join(LOCKED_FILE).exists()
            && File::open(&folder).is_ok_and(|lock| lock.try_lock_shared().is_ok())
        {
            let _ = fs::remove_dir_all(&folder);
        }
    }
}

/// The folder for the recordings of tests and checks: that of `KAFKARIUM_RECORDINGS`, or else
/// `kafkarium` in the temporary folder. If another user has that one, it is a new folder beside it.
/// The kits of the other languages follow the same rule.
///
/// The caller creates the folder if it is missing, and reports why that fails.
pub fn recordings_folder() -> PathBuf {
    match std::env::var_os("KAFKARIUM_RECORDINGS") {
        Some(named) if !named.is_empty() => named.into(),
        _ => recordings_folder_in(&std::env::temp_dir()),
    }
}

fn recordings_folder_in(temporary: &Path) -> PathBuf {
    let usual = temporary.join("kafkarium");
    if ensure_own(&usual).is_ok() {
        return usual;
    }

    let other = temporary.join(format!("kafkarium-{}", unique_name()));
    let _ = DirBuilder::new().mode(0o700).create(&other);
    other
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::os::unix::fs::{chown, symlink};

    /// `TMPDIR` may be too long for a socket.
    fn short_folder() -> tempfile::TempDir {
        tempfile::tempdir_in("/tmp").expect("a temporary folder")
    }

    #[test]
    fn a_socket_goes_into_the_first_folder_that_is_private_and_short() {
        let root = short_folder();
        let at = |name: &str| root.path().join(name);
        fs::write(at("file"), "").expect("written");
        for name in ["open", "foreign", "target"] {
            ensure_private(&at(name)).expect("created");
        }
        fs::set_permissions(at("open"), Permissions::from_mode(0o777)).expect("changed");
        symlink(at("target"), at("link")).expect("linked");
        let mut folders = vec![at("file/below"), at("open"), at("link"), at(&"x".repeat(80))];
        // Only root can give a folder away.
        if chown(at("foreign"), Some(4_711), None).is_ok() {
            folders.push(at("foreign"));
        }

        let error = in_first_usable(&folders, SocketFolder::create_in).expect_err("none is usable");
        for reason in ["other users can write", "is a link", "too long", "set XDG_RUNTIME_DIR"] {
            assert!(error.to_string().contains(reason), "{error}");
        }

        folders.push(at("good"));
        let folder = in_first_usable(&folders, SocketFolder::create_in).expect("the last one");
        assert!(folder.socket_path().starts_with(at("good")));
        assert_eq!(fs::metadata(at("good")).expect("created").mode() & 0o777, 0o700);
        drop(folder);
        assert_eq!(fs::read_dir(at("good")).expect("a folder").count(), 0);
    }

    #[test]
    fn only_the_sockets_of_dead_processes_are_removed() {
        let runtime = short_folder();
        let running = SocketFolder::create_in(runtime.path()).expect("created");
        // A process can end after it has removed its socket, and before it drops the folder.
        let dead = SocketFolder::create_in(runtime.path()).expect("created");
        dead.lock.unlock().expect("unlocked");
        let starting = runtime.path().join("socket-1");
        fs::create_dir(&starting).expect("created");

        SocketFolder::create_in(runtime.path()).expect("created");
        assert!(running.path.exists() && starting.exists() && !dead.path.exists());
    }

    #[test]
    fn recordings_avoid_a_folder_that_is_not_the_users() {
        let temporary = short_folder();
        let usual = temporary.path().join("kafkarium");
        assert_eq!(recordings_folder_in(temporary.path()), usual);

        fs::remove_dir(&usual).expect("it is empty");
        symlink(temporary.path(), &usual).expect("linked");
        let other = recordings_folder_in(temporary.path());
        assert!(other != usual && other.is_dir() && other.starts_with(temporary.path()));
    }
}
