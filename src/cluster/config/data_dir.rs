//! The data folder of a cluster: finds, creates, marks and locks it.
//!
//! Invariants: a [`DataDir`] holds the lock, an advisory lock on the file `lock`, which ends with
//! the process. A new cluster never takes a folder with other files, and a reset deletes only the
//! names that we write. Only the user can read those files. An ephemeral folder is removed when its
//! [`DataDir`] is dropped; if the process was killed, the next one removes it.
//!
//! Not here: the brokers' data (`store`), and the choice of the runtime folder
//! (`runtime_files.rs`).

use crate::options::DataDirLocation;
use crate::runtime_files::{
    SOCKET_FILE, SocketFolder, probe_socket_in, runtime_folder, unique_name,
};
use etcetera::BaseStrategy;
use kafkarium_storage::durable_file;
use kafkarium_storage::files::{self, DataFile};
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use std::ffi::OsStr;
use std::fs::{self, File, TryLockError};
use std::io::{self, Read};
use std::net::IpAddr;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::time::{SystemTime, UNIX_EPOCH};

/// Marks a folder as ours, and names its layout.
const MARKER_FILE: &str = "kafkarium.json";
/// Locked by the process that uses the folder, and describes it.
const LOCK_FILE: &str = "lock";
/// The brokers of the cluster (`live/roster.rs`): proof that a folder is ours if its mark is
/// damaged.
pub(crate) const ROSTER_FILE: &str = "cluster.json";
/// The commands of `--init` that have run.
pub const INIT_PROGRESS_FILE: &str = "init.json";
/// The keys and the client settings of a secured cluster.
pub(crate) const SECURITY_FOLDER: &str = "secure";
/// The entry of the default folder that has the folders of projects.
pub const PROJECTS_FOLDER: &str = "compose-projects";
/// Exists while the folder is emptied: the next process completes a reset that a kill has
/// interrupted.
const RESET_FILE: &str = "resetting";
/// The layout this program writes; it reads every one up to [`ROLES_FORMAT`]
/// (docs/contributing/storage.md lists them).
const FORMAT: u32 = 2;
/// The layout of brokers with several log directories: earlier programs would ignore all but the
/// first.
const JBOD_FORMAT: u32 = 3;
/// The layout of a folder with dedicated controllers.
const ROLES_FORMAT: u32 = 4;

/// Why a folder cannot be used.
#[derive(Debug, thiserror::Error)]
pub enum DataDirError {
    /// Another kafkarium has it.
    #[error("{} is in use by another kafkarium{}", folder.display(), holder.format_hint())]
    InUse { folder: PathBuf, holder: DataDirLockOwner },
    /// It holds something else.
    #[error("{} is not empty and holds no data of kafkarium: name another folder", folder.display())]
    ForeignFiles { folder: PathBuf },
    /// A newer kafkarium has written it.
    #[error(
        "{} was written by a newer kafkarium{} (layout {format}, this one reads up to {ROLES_FORMAT})",
        folder.display(),
        written_by.as_ref().map(|version| format!(", {version}")).unwrap_or_default()
    )]
    NewerFormat {
        folder: PathBuf,
        /// Its layout.
        format: u32,
        /// The version that wrote it, if it says so.
        written_by: Option<String>,
    },
    /// There is no home folder to put it in.
    #[error("no home folder is known: say where with --data DIR")]
    NoHome,
    /// There is no place for an ephemeral folder.
    #[error(transparent)]
    NoRuntimeFolder(io::Error),
    /// The operating system refuses.
    #[error("{}: {source}", path.display())]
    Io {
        /// What was touched.
        path: PathBuf,
        /// Why it failed.
        source: io::Error,
    },
}

fn io_error_mapper(path: &Path) -> impl FnOnce(io::Error) -> DataDirError {
    let path = path.to_owned();
    move |source| DataDirError::Io { path, source }
}

/// The process that holds a folder's lock, according to the lock file.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct DataDirLockOwner {
    /// Its process id; 0 if that is not known.
    pub pid: u32,
    /// When it took the lock, seconds since 1970 UTC.
    pub since_s: u64,
    /// Its control socket.
    pub socket: Option<PathBuf>,
    /// The cluster that it hosts there, by its id.
    pub cluster_id: Option<String>,
    /// The address that the brokers listen on.
    pub listen: Option<IpAddr>,
}

impl DataDirLockOwner {
    fn format_hint(&self) -> String {
        if self.pid == 0 {
            return String::new();
        }
        format!(
            " (process {}). `kafkarium ctl` talks to it; `--data DIR` or `--ephemeral` starts one \
             beside it",
            self.pid
        )
    }
}

#[derive(Serialize, Deserialize)]
struct DataDirFormatFile {
    format: u32,
    /// The program's version.
    #[serde(default)]
    written_by: Option<String>,
}

/// A folder for data, held by this process until it is dropped.
#[derive(Debug)]
pub struct DataDir {
    folder: PathBuf,
    lock: DataFile,
    ephemeral: bool,
    /// What the lock file says.
    holder: DataDirLockOwner,
    /// The link by which it is found among the running ones.
    link: Option<PathBuf>,
    /// The folder of the control socket, if this one cannot hold it.
    socket_folder: Option<SocketFolder>,
}

impl DataDir {
    /// Locks the folder of a location, and creates it if it is missing.
    pub fn open(location: &DataDirLocation) -> Result<DataDir, DataDirError> {
        match location {
            DataDirLocation::Default => DataDir::lock_folder(&default_folder()?, false),
            DataDirLocation::Folder(folder) => DataDir::lock_folder(folder, false),
            DataDirLocation::Ephemeral => {
                let runtime = runtime_folder().map_err(DataDirError::NoRuntimeFolder)?;
                remove_stale_folders(&runtime);
                DataDir::lock_folder(&runtime.join(unique_name()), true)
            }
        }
    }

    fn lock_folder(folder: &Path, ephemeral: bool) -> Result<DataDir, DataDirError> {
        files::create_folder(folder).map_err(io_error_mapper(folder))?;
        let mut held = DataDir::lock_existing(folder)?;
        held.ephemeral = ephemeral;

        // An interrupted reset is completed first, because that frees space.
        if held.folder.join(RESET_FILE).exists() {
            held.reset()?;
        }
        ensure_marker(&held.folder, FORMAT)?;
        Ok(held)
    }

    /// Only locks a folder, which needs no free space. That is enough for [`DataDir::reset`].
    pub fn lock_existing(folder: &Path) -> Result<DataDir, DataDirError> {
        let folder = folder.canonicalize().map_err(io_error_mapper(folder))?;
        check_marker(&folder)?;

        let path = folder.join(LOCK_FILE);
        let lock = DataFile::open_or_create(&path).map_err(io_error_mapper(&path))?;
        match lock.as_file().try_lock() {
            Ok(()) => {}
            Err(TryLockError::WouldBlock) => {
                let mut text = String::new();
                let holder = match lock.as_file().read_to_string(&mut text) {
                    Ok(_) => serde_json::from_str(&text).unwrap_or_default(),
                    Err(_) => DataDirLockOwner::default(),
                };
                return Err(DataDirError::InUse { folder, holder });
            }
            Err(TryLockError::Error(error)) => return Err(io_error_mapper(&path)(error)),
        }

        let mut held = DataDir {
            folder,
            lock,
            ephemeral: false,
            holder: DataDirLockOwner::default(),
            link: None,
            socket_folder: None,
        };
        // The lock holds without the name of its owner.
        let _ = held.record_lock_owner(None);
        Ok(held)
    }

    /// The folder, absolute.
    pub fn folder(&self) -> &Path {
        &self.folder
    }

    /// The folders of the brokers, in order. One that is being wiped is left out.
    pub fn broker_directories(&self) -> Vec<PathBuf> {
        let entries = fs::read_dir(&self.folder).into_iter().flatten().flatten();
        let brokers =
            entries.filter(|entry| is_numbered(&entry.file_name().to_string_lossy(), "broker-"));
        let is_used = |path: &PathBuf| path.is_dir() && !path.with_extension("wiped").exists();
        let mut folders: Vec<PathBuf> = brokers.map(|entry| entry.path()).filter(is_used).collect();
        folders.sort_unstable();
        folders
    }

    /// Chooses the path of the control socket: in this folder if that works, or else in a
    /// [`SocketFolder`] that exists as long as this value. Commands find it after
    /// [`DataDir::record_lock_owner`].
    pub fn default_socket_path(&mut self) -> PathBuf {
        // The link is a short way to the same folder.
        for folder in std::iter::once(&self.folder).chain(&self.link) {
            if let Ok(path) = probe_socket_in(folder) {
                return path;
            }
        }

        match self.socket_folder.take().map_or_else(SocketFolder::create, Ok) {
            Ok(folder) => self.socket_folder.insert(folder).socket_path(),
            // Binding it reports why this folder does not work.
            Err(_) => self.folder.join(SOCKET_FILE),
        }
    }

    /// Writes this process and its control socket into the lock file, for programs that find the
    /// folder locked.
    pub fn record_lock_owner(&mut self, socket: Option<PathBuf>) -> Result<(), DataDirError> {
        let since_s = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default().as_secs();
        self.holder =
            DataDirLockOwner { pid: std::process::id(), since_s, socket, ..self.holder.clone() };
        self.write_lock_file()
    }

    /// Writes the cluster's id and address there, for [`socket_by_cluster_id`] and
    /// [`listen_address_of`].
    pub fn record_cluster(&mut self, cluster_id: &str, listen: IpAddr) -> Result<(), DataDirError> {
        self.holder.listen = Some(listen);
        self.holder.cluster_id = Some(cluster_id.to_owned());
        self.write_lock_file()
    }

    fn write_lock_file(&mut self) -> Result<(), DataDirError> {
        let path = self.folder.join(LOCK_FILE);
        let text = serde_json::to_string(&self.holder).expect("plain data is always JSON");
        self.lock.set_len(0).map_err(io_error_mapper(&path))?;
        self.lock.write_all_at(text.as_bytes(), 0).map_err(io_error_mapper(&path))
    }

    /// Lets [`running_control_sockets`] find the folder at any path, while it is held.
    pub fn register_running(&mut self) {
        let is_default = default_folder()
            .and_then(|folder| folder.canonicalize().map_err(io_error_mapper(&folder)));
        if self.ephemeral || is_default.is_ok_and(|folder| folder == self.folder) {
            return;
        }

        // Without the link, commands have to name the folder.
        let Ok(runtime) = runtime_folder() else { return };
        remove_stale_folders(&runtime);
        let link = runtime.join(format!("{}-folder", std::process::id()));
        // A dead process may have had the same number.
        let _ = files::remove_file(&link);
        if std::os::unix::fs::symlink(&self.folder, &link).is_ok() {
            self.link = Some(link);
        }
    }

    /// Before brokers get several log directories: earlier programs have to refuse the folder from
    /// now on.
    pub fn upgrade_for_log_dirs(&self, log_dirs: u8) -> Result<(), DataDirError> {
        if log_dirs > 1 { ensure_marker(&self.folder, JBOD_FORMAT) } else { Ok(()) }
    }

    /// Makes earlier programs refuse the folder: they would start its brokers without their voters.
    pub fn upgrade_for_dedicated_controllers(&self) -> Result<(), DataDirError> {
        ensure_marker(&self.folder, ROLES_FORMAT)
    }

    /// The files and folders that the cluster has written, without the mark and the lock. The
    /// folder of another cluster is none of them, whatever its name is.
    ///
    /// # Errors
    /// If the folder cannot be read.
    pub fn cluster_entries(&self) -> Result<Vec<PathBuf>, DataDirError> {
        let mut paths = Vec::new();
        for entry in fs::read_dir(&self.folder).map_err(io_error_mapper(&self.folder))? {
            let entry = entry.map_err(io_error_mapper(&self.folder))?;
            let path = entry.path();
            let is_other_cluster = path.join(MARKER_FILE).exists();
            if is_cluster_entry(&entry.file_name().to_string_lossy()) && !is_other_cluster {
                paths.push(path);
            }
        }
        Ok(paths)
    }

    /// Removes the folder itself after a reset, unless it has files of something else.
    ///
    /// # Errors
    /// The error of the disk.
    pub fn remove_if_empty(&self) -> Result<(), DataDirError> {
        if has_foreign_files(&self.folder)? {
            return Ok(());
        }
        files::remove_all(&self.folder).map_err(io_error_mapper(&self.folder))
    }

    /// Deletes the [`DataDir::cluster_entries`]: the next start creates a new cluster.
    pub fn reset(&self) -> Result<(), DataDirError> {
        let resetting = self.folder.join(RESET_FILE);
        let sync = || files::sync_folder(&self.folder);

        let mut created = DataFile::open_or_create(&resetting);
        if created.is_err() {
            // On a full disk the mark's copy makes room. It is written again below.
            let backup = durable_file::backup_path(&self.folder.join(MARKER_FILE));
            files::remove_file(&backup).map_err(io_error_mapper(&resetting))?;
            created = DataFile::open_or_create(&resetting);
        }
        created.and_then(|_| sync()).map_err(io_error_mapper(&resetting))?;

        for path in self.cluster_entries()? {
            files::remove_all(&path).map_err(io_error_mapper(&path))?;
        }

        write_marker(&self.folder, FORMAT)?;
        // If the file came back after a power loss, the next cluster would be deleted.
        files::remove_file(&resetting).and_then(|()| sync()).map_err(io_error_mapper(&resetting))
    }
}

impl Drop for DataDir {
    fn drop(&mut self) {
        if let Some(link) = &self.link {
            let _ = files::remove_file(link);
        }
        if self.ephemeral {
            // No program needs the error; the next ephemeral start removes the rest.
            let _ = files::remove_all(&self.folder);
        } else {
            // The name of the holder should not outlive the lock.
            let _ = self.lock.set_len(0);
        }

        // Closing the file is not enough: a child process that another thread is starting shares
        // the lock until its `exec`.
        let _ = self.lock.as_file().unlock();
    }
}

/// Whether any version writes an entry of this name for a cluster (docs/contributing/storage.md
/// lists them). A name must stay here when it is no longer written.
fn is_cluster_entry(name: &str) -> bool {
    // `durable_file` writes a file and its copy under another name first.
    let file = name.strip_suffix(".next").unwrap_or(name);
    let file = file.strip_suffix(".copy").unwrap_or(file);

    [ROSTER_FILE, INIT_PROGRESS_FILE].contains(&file)
        || [SECURITY_FOLDER, "kafkarium.reserve"].contains(&name)
        || is_numbered(name.strip_suffix(".wiped").unwrap_or(name), "broker-")
        // A killed process may leave the control socket, and the steps towards it.
        || [SOCKET_FILE, ".probe", ".probe-link"].contains(&name)
        || is_numbered(name, ".k")
}

/// Whether a name consists of a prefix and a number, as we print it.
fn is_numbered(name: &str, prefix: &str) -> bool {
    name.strip_prefix(prefix).is_some_and(|digits| {
        digits.parse::<u32>().is_ok_and(|number| number.to_string() == digits)
    })
}

/// Refuses a folder that a newer version has written, or that has files of something else.
fn check_marker(folder: &Path) -> Result<(), DataDirError> {
    let path = folder.join(MARKER_FILE);
    match durable_file::read_json_or_backup::<DataDirFormatFile>(&path) {
        Ok(Some(DataDirFormatFile { format, written_by })) if format > ROLES_FORMAT => {
            Err(DataDirError::NewerFormat { folder: folder.to_owned(), format, written_by })
        }
        Ok(Some(_)) => Ok(()),
        // A start that was interrupted may have left its lock, or a mark without a name.
        Ok(None) if has_foreign_files(folder)? => {
            Err(DataDirError::ForeignFiles { folder: folder.to_owned() })
        }
        Ok(None) => Ok(()),

        // A power loss may have left a mark of format 1 empty, beside intact data.
        Err(error) if error.kind() == io::ErrorKind::InvalidData => {
            let is_ours = folder.join(ROSTER_FILE).exists() || !has_foreign_files(folder)?;
            if is_ours {
                Ok(())
            } else {
                Err(DataDirError::ForeignFiles { folder: folder.to_owned() })
            }
        }
        Err(error) => Err(io_error_mapper(&path)(error)),
    }
}

/// Whether a folder holds files that none of our starts creates before its mark.
fn has_foreign_files(folder: &Path) -> Result<bool, DataDirError> {
    let foreign = |entry: io::Result<fs::DirEntry>| {
        entry.is_ok_and(|entry| !stays_in_empty_folder(&entry.file_name()))
    };
    Ok(fs::read_dir(folder).map_err(io_error_mapper(folder))?.any(foreign))
}

/// Whether a folder with this entry counts as empty: it is our lock or mark, it has other data
/// folders, or a file system or a tool has put it there.
fn stays_in_empty_folder(name: &OsStr) -> bool {
    let name = name.to_string_lossy();
    name == LOCK_FILE
        || name == PROJECTS_FOLDER
        || name.starts_with(MARKER_FILE)
        || files::is_system_entry(&name)
}

/// Marks a folder with its layout, unless it is. With several log directories, or if there are
/// some, the mark never falls.
fn ensure_marker(folder: &Path, least_format: u32) -> Result<(), DataDirError> {
    let path = folder.join(MARKER_FILE);
    let known = durable_file::read_json_or_backup::<DataDirFormatFile>(&path)
        .ok()
        .flatten()
        .map(|marker| marker.format);
    let found = known.or_else(|| has_multiple_log_dirs(folder).then_some(JBOD_FORMAT));
    let format = found.unwrap_or(FORMAT).max(least_format);

    if known == Some(format) && durable_file::matches_backup(&path) {
        return Ok(());
    }
    write_marker(folder, format)
}

fn write_marker(folder: &Path, format: u32) -> Result<(), DataDirError> {
    let path = folder.join(MARKER_FILE);
    let marker =
        DataDirFormatFile { format, written_by: Some(env!("CARGO_PKG_VERSION").to_owned()) };
    durable_file::write_json_with_backup(&path, &marker).map_err(io_error_mapper(&path))
}

/// Whether a broker has more than one log directory.
fn has_multiple_log_dirs(folder: &Path) -> bool {
    let brokers = fs::read_dir(folder).into_iter().flatten().flatten();
    brokers.into_iter().any(|broker| broker.path().join("log-dir-2").exists())
}

/// The default folder for data: `$XDG_DATA_HOME/kafkarium`.
pub fn default_folder() -> Result<PathBuf, DataDirError> {
    let strategy = etcetera::base_strategy::Xdg::new().map_err(|_| DataDirError::NoHome)?;
    Ok(strategy.data_dir().join("kafkarium"))
}

/// The existing folders of all projects, in order. Links are left out.
pub fn all_project_folders() -> Vec<PathBuf> {
    let entries =
        default_folder().ok().and_then(|default| fs::read_dir(default.join(PROJECTS_FOLDER)).ok());
    let paths = entries.into_iter().flatten().flatten().map(|entry| entry.path());
    let mut folders: Vec<PathBuf> =
        paths.filter(|path| path.is_dir() && !path.is_symlink()).collect();
    folders.sort_unstable();
    folders
}

/// The control sockets of all running kafkariums of this user.
pub fn running_control_sockets() -> Vec<PathBuf> {
    candidate_folders().iter().filter_map(|folder| control_socket_of(folder)).collect()
}

/// The folders that a kafkarium of this user may hold. Where folders are shared (root, `sudo`,
/// `/tmp`), those of other users are skipped.
fn candidate_folders() -> BTreeSet<PathBuf> {
    let default = default_folder().ok();
    let ephemeral = runtime_folder()
        .and_then(fs::read_dir)
        .into_iter()
        .flatten()
        .flatten()
        .map(|entry| entry.path());

    // A killed process may have left a link to a folder that is held again.
    let is_own = |folder: &PathBuf| {
        fs::metadata(folder.join(LOCK_FILE))
            .is_ok_and(|lock| lock.uid() == rustix::process::geteuid().as_raw())
    };
    default
        .into_iter()
        .chain(ephemeral)
        .chain(all_project_folders())
        .filter_map(|folder| folder.canonicalize().ok())
        .filter(is_own)
        .collect()
}

/// The control socket of this user's kafkarium that hosts the cluster with an id. Only files are
/// read; no process is asked.
pub fn socket_by_cluster_id(cluster_id: &str) -> Option<PathBuf> {
    let held = candidate_folders();
    let mut holders = held.iter().filter_map(|folder| Some((folder, lock_owner(folder)?)));
    let (folder, holder) =
        holders.find(|(_, holder)| holder.cluster_id.as_deref() == Some(cluster_id))?;
    Some(holder.socket.unwrap_or_else(|| folder.join(SOCKET_FILE)))
}

/// The address on which the brokers of this user's kafkarium with a control socket listen.
pub fn listen_address_of(socket: &Path) -> Option<IpAddr> {
    let resolve = |path: PathBuf| path.canonicalize().unwrap_or(path);
    let socket = Some(resolve(socket.to_owned()));

    let folders = candidate_folders();
    let folder = folders.iter().find(|folder| control_socket_of(folder).map(resolve) == socket)?;
    lock_owner(folder)?.listen
}

/// The control socket of the kafkarium that holds a folder, if one does.
pub fn control_socket_of(folder: &Path) -> Option<PathBuf> {
    Some(lock_owner(folder)?.socket.unwrap_or_else(|| folder.join(SOCKET_FILE)))
}

/// The process that holds a folder, if one does.
fn lock_owner(folder: &Path) -> Option<DataDirLockOwner> {
    if !is_locked(folder) {
        return None;
    }
    let text = fs::read_to_string(folder.join(LOCK_FILE)).unwrap_or_default();
    Some(serde_json::from_str(&text).unwrap_or_default())
}

/// Whether a process holds the folder's lock. It tries a shared lock, so that two checks do not
/// block each other.
fn is_locked(folder: &Path) -> bool {
    let Ok(lock) = File::open(folder.join(LOCK_FILE)) else { return false };
    let result = lock.try_lock_shared();
    // A starting child process could otherwise keep the shared lock.
    let _ = lock.unlock();
    matches!(result, Err(TryLockError::WouldBlock))
}

/// Removes the ephemeral folders of processes that died, and the links of others.
fn remove_stale_folders(runtime: &Path) {
    for entry in fs::read_dir(runtime).into_iter().flatten().flatten() {
        let folder = entry.path();
        if folder.is_symlink() {
            if !is_locked(&folder) {
                let _ = files::remove_file(&folder);
            }
        } else if folder.join(MARKER_FILE).is_file()
            && folder.join(LOCK_FILE).is_file()
            && !is_locked(&folder)
        {
            // Best effort: a folder that cannot be removed is no reason not to start.
            let _ = files::remove_all(&folder);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::assert_matches;

    fn in_folder(folder: &Path) -> Result<DataDir, DataDirError> {
        DataDir::open(&DataDirLocation::Folder(folder.to_owned()))
    }

    #[test]
    fn the_lock_ends_although_a_copy_of_its_descriptor_is_open() {
        let temporary = tempfile::tempdir().expect("a folder");
        let held = DataDir::lock_folder(temporary.path(), false).expect("locked");
        let _inherited = held.lock.as_file().try_clone().expect("a copy");
        assert!(is_locked(temporary.path()));

        drop(held);
        assert!(!is_locked(temporary.path()));
    }

    #[test]
    fn a_locked_folder_names_its_lock_holder() {
        let temporary = tempfile::tempdir().expect("a temporary folder");
        let folder = temporary.path().join("a/b");
        let mut first = in_folder(&folder).expect("the first gets it");
        first.record_lock_owner(Some(PathBuf::from("/run/x.sock"))).expect("told");
        let error = in_folder(&folder).expect_err("the second does not");
        let DataDirError::InUse { holder, .. } = &error else { panic!("{error}") };
        assert_eq!(
            (holder.pid, holder.socket.as_deref()),
            (std::process::id(), Some(Path::new("/run/x.sock")))
        );
        assert!(error.to_string().contains(&format!("process {}", std::process::id())), "{error}");
        assert_eq!(control_socket_of(&folder), Some(PathBuf::from("/run/x.sock")));
        first.record_cluster("mine", [127, 0, 0, 1].into()).expect("told");
        assert_eq!(
            super::lock_owner(&folder).map(|holder| holder.cluster_id),
            Some(Some("mine".to_owned()))
        );
        assert_eq!(control_socket_of(&folder), Some(PathBuf::from("/run/x.sock")));
        drop(first);
        assert_eq!(control_socket_of(&folder), None);
        drop(in_folder(&folder).expect("free again"));
    }

    #[test]
    fn a_registered_folder_is_found_and_removing_a_stale_link_keeps_its_data() {
        let temporary = tempfile::tempdir().expect("a temporary folder");
        let mut held = in_folder(&temporary.path().join("mine")).expect("free");
        held.register_running();
        let folder = held.folder().to_owned();
        let link = held.link.clone().expect("announced");
        let runtime = runtime_folder().expect("a runtime folder");
        let other = runtime.join(format!("{}-older", std::process::id()));
        std::os::unix::fs::symlink(&folder, &other).expect("as an earlier life leaves it");
        assert_eq!(
            running_control_sockets()
                .iter()
                .filter(|socket| **socket == folder.join(SOCKET_FILE))
                .count(),
            1
        );
        held.record_cluster("somebody's", [127, 0, 0, 2].into()).expect("told");
        assert_eq!(listen_address_of(&folder.join(SOCKET_FILE)), Some([127, 0, 0, 2].into()));
        assert_eq!(
            (socket_by_cluster_id("somebody's"), socket_by_cluster_id("nobody's")),
            (Some(folder.join(SOCKET_FILE)), None)
        );
        fs::remove_file(other).expect("made just now");
        remove_stale_folders(&runtime);
        assert!(link.is_symlink(), "it runs");
        drop(held);
        assert!(
            !link.is_symlink() && !running_control_sockets().contains(&folder.join(SOCKET_FILE))
        );
        std::os::unix::fs::symlink(&folder, &link).expect("as a process that was killed leaves it");
        remove_stale_folders(&runtime);
        assert!(!link.is_symlink() && folder.join(MARKER_FILE).is_file());
    }

    #[test]
    fn a_folder_with_foreign_files_is_left_unchanged() {
        let temporary = tempfile::tempdir().expect("a temporary folder");
        fs::write(temporary.path().join("thesis.txt"), "years of work").expect("written");
        assert_matches!(in_folder(temporary.path()), Err(DataDirError::ForeignFiles { .. }));
        assert_eq!(fs::read_dir(temporary.path()).expect("read").count(), 1);
    }

    #[test]
    fn a_new_volume_counts_as_empty_and_a_reset_leaves_its_entries() {
        let temporary = tempfile::tempdir().expect("a temporary folder");
        let entries = ["lost+found/#12", ".DS_Store", ".gitkeep", "._.DS_Store"]
            .map(|name| temporary.path().join(name));
        fs::create_dir(temporary.path().join("lost+found")).expect("made");
        entries.iter().for_each(|path| fs::write(path, "").expect("written"));
        in_folder(temporary.path()).expect("taken").reset().expect("reset");
        assert!(entries.iter().all(|path| path.exists()));
    }

    #[test]
    fn an_interrupted_first_start_can_be_repeated() {
        let temporary = tempfile::tempdir().expect("a temporary folder");
        fs::write(temporary.path().join(LOCK_FILE), "").expect("written");
        let unfinished = temporary.path().join("kafkarium.json.next");
        fs::write(&unfinished, "{\"for").expect("written");
        drop(in_folder(temporary.path()).expect("taken"));
        drop(in_folder(temporary.path()).expect("and marked"));
        assert!(!unfinished.exists());
    }

    #[test]
    fn a_marker_emptied_by_a_power_loss_loses_no_data() {
        let temporary = tempfile::tempdir().expect("a temporary folder");
        fs::write(temporary.path().join(MARKER_FILE), "").expect("written");
        fs::write(temporary.path().join("thesis.txt"), "years of work").expect("written");
        assert_matches!(in_folder(temporary.path()), Err(DataDirError::ForeignFiles { .. }));
        fs::write(temporary.path().join(ROSTER_FILE), "{}").expect("written");
        drop(in_folder(temporary.path()).expect("ours"));
        let marker = durable_file::read_json_or_backup::<DataDirFormatFile>(
            &temporary.path().join(MARKER_FILE),
        )
        .expect("readable")
        .expect("written anew");
        assert_eq!(marker.format, FORMAT);
    }

    #[test]
    fn the_mark_rises_with_the_format_so_that_an_older_program_refuses() {
        let temporary = tempfile::tempdir().expect("a temporary folder");
        fs::write(temporary.path().join(MARKER_FILE), r#"{"format":1}"#).expect("written");
        drop(in_folder(temporary.path()).expect("ours"));
        let text = fs::read_to_string(temporary.path().join(MARKER_FILE)).expect("there");
        assert!(text.contains(&format!("\"format\": {FORMAT}")), "{text}");
    }

    #[test]
    fn only_several_log_directories_raise_the_mark_and_a_reset_lowers_it() {
        let temporary = tempfile::tempdir().expect("a temporary folder");
        let format = || {
            durable_file::read_json_or_backup::<DataDirFormatFile>(
                &temporary.path().join(MARKER_FILE),
            )
            .ok()
            .flatten()
            .map(|marker| marker.format)
        };
        let held = in_folder(temporary.path()).expect("free");
        held.upgrade_for_log_dirs(1).expect("written");
        assert_eq!(format(), Some(FORMAT));
        held.upgrade_for_log_dirs(2).expect("written");
        drop(held);
        let held = in_folder(temporary.path()).expect("free again");
        assert_eq!(format(), Some(JBOD_FORMAT));
        fs::create_dir_all(temporary.path().join("broker-1/log-dir-2")).expect("made");
        fs::write(temporary.path().join(ROSTER_FILE), "{}").expect("written");
        drop(held);
        fs::write(temporary.path().join(MARKER_FILE), "").expect("written");
        fs::write(durable_file::backup_path(&temporary.path().join(MARKER_FILE)), "")
            .expect("written");
        let held = in_folder(temporary.path()).expect("ours");
        assert_eq!(
            format(),
            Some(JBOD_FORMAT),
            "the directories are there, whatever the mark says"
        );
        held.reset().expect("reset");
        assert_eq!(format(), Some(FORMAT));
    }

    #[test]
    fn a_newer_layout_is_refused() {
        let temporary = tempfile::tempdir().expect("a temporary folder");
        fs::write(temporary.path().join(MARKER_FILE), r#"{"format":99}"#).expect("written");
        assert_matches!(
            in_folder(temporary.path()),
            Err(DataDirError::NewerFormat { format: 99, .. })
        );
    }

    #[test]
    fn reset_empties_and_follows_no_link() {
        let temporary = tempfile::tempdir().expect("a temporary folder");
        let folder = temporary.path().join("data");
        let elsewhere = temporary.path().join("elsewhere");
        fs::create_dir(&elsewhere).expect("made");
        fs::write(elsewhere.join("keep"), "").expect("written");
        let held = in_folder(&folder).expect("taken");
        fs::create_dir_all(folder.join("broker-1/x")).expect("made");
        fs::write(folder.join("broker-1/x/log"), "records").expect("written");
        std::os::unix::fs::symlink(&elsewhere, folder.join("broker-2")).expect("linked");
        held.reset().expect("reset");
        let mut left: Vec<_> =
            fs::read_dir(&folder).expect("read").flatten().map(|entry| entry.file_name()).collect();
        left.sort_unstable();
        assert_eq!(left, [MARKER_FILE, "kafkarium.json.copy", LOCK_FILE]);
        assert!(elsewhere.join("keep").exists());
        drop(held);
        drop(in_folder(&folder).expect("usable after a reset"));
    }

    #[test]
    fn a_reset_deletes_our_names_and_spares_the_user_and_other_clusters() {
        let temporary = tempfile::tempdir().expect("a temporary folder");
        let held = in_folder(temporary.path()).expect("taken");
        let ours = "broker-1/x broker-101/x broker-2.wiped cluster.json cluster.json.copy.next \
                    init.json.copy secure/ca.pem kafkarium.reserve control.sock .k17/s";
        let others = ".git/HEAD src/main.py broker-notes/x broker-1.md broker-01/x cluster.json.bak \
                      secure.txt .kube/config second/kafkarium.json broker-9/kafkarium.json";
        for name in ours.split(' ').chain(others.split(' ')) {
            let path = held.folder().join(name);
            fs::create_dir_all(path.parent().expect("a folder")).expect("made");
            fs::write(path, "").expect("written");
        }

        held.reset().and_then(|()| held.remove_if_empty()).expect("reset");
        let exists = |name: &&str| held.folder().join(name).exists();
        assert_eq!(ours.split(' ').find(exists), None);
        assert_eq!(others.split(' ').find(|name| !exists(name)), None);
        drop(held);
        drop(in_folder(temporary.path()).expect("usable after a reset"));
    }

    #[test]
    fn only_folders_of_dead_processes_are_removed() {
        let temporary = tempfile::tempdir().expect("a temporary folder");
        let dead = temporary.path().join("dead");
        drop(in_folder(&dead).expect("taken"));
        let alive = in_folder(&temporary.path().join("alive")).expect("taken");
        fs::create_dir(temporary.path().join("other")).expect("made");
        remove_stale_folders(temporary.path());
        assert!(
            !dead.exists() && alive.folder().exists() && temporary.path().join("other").exists()
        );
    }

    #[test]
    fn an_ephemeral_folder_is_removed_on_drop() {
        let temporary = tempfile::tempdir().expect("a temporary folder");
        let held = DataDir::lock_folder(&temporary.path().join("x"), true).expect("taken");
        let folder = held.folder().to_owned();
        assert!(folder.exists());
        drop(held);
        assert!(!folder.exists());
    }
}
