//! The ready file: it appears when a produce request with acks=all would succeed, and is removed
//! with the cluster.
//!
//! Invariants: the file appears complete (written under another name, then renamed). The first line
//! has the bootstrap servers; the addresses of `--http` and `--schema-registry` follow in this
//! order, if these options are used. A file of an earlier run is removed before the cluster starts,
//! but not that of a running cluster, which holds a lock on it. A secured cluster also has
//! `NAME.secure`, which appears first: the folder with the client settings, and the secured
//! bootstrap servers.
//!
//! Not here: when the cluster is ready.

use crate::cli::exit::{CliError, ExitStatus};
use kafkarium_text::{regular_file_path, replace_file};
use std::fs::{self, File, TryLockError};
use std::io;
use std::path::{Path, PathBuf};
use std::sync::OnceLock;

/// A ready file, removed when it is dropped.
#[derive(Debug)]
pub(crate) struct ReadyFile {
    path: PathBuf,
    /// The locked file, once it is written.
    written: OnceLock<File>,
}

impl ReadyFile {
    /// Removes the file of a cluster that has ended, and checks that a new one can be written.
    pub(crate) fn prepare(path: &Path) -> Result<ReadyFile, CliError> {
        let file = ReadyFile { path: path.to_owned(), written: OnceLock::new() };
        if path.is_dir() {
            return Err(file.io_error(&io::ErrorKind::IsADirectory.into()));
        }
        file.remove_unless_locked().map_err(|error| file.io_error(&error))?;
        if let Some(path) = regular_file_path(path) {
            // Better now than once everything runs. Nothing stays: the folder may be the data's,
            // and a new one has to be empty.
            let folder = path.parent().unwrap_or(Path::new("."));
            let probe = tempfile::Builder::new().make_in(folder, |path| File::create_new(path));
            probe.map_err(|error| file.io_error(&error))?;
        }
        Ok(file)
    }

    /// Writes the addresses, the bootstrap servers first, a line each. `secured`: the secured
    /// bootstrap servers, and the folder with the settings of clients.
    pub(crate) fn write(
        &self,
        addresses: &[String],
        secured: Option<(String, PathBuf)>,
    ) -> Result<(), CliError> {
        let put = |path: &Path, text: String| {
            replace_file(path, text).map_err(|error| self.io_error(&error))
        };
        if let Some((servers, folder)) = secured {
            put(&self.secure_file_path(), format!("{}\n{servers}\n", folder.display()))?;
        }
        let file = put(&self.path, addresses.join("\n") + "\n")?;
        // The reader of a pipe waits for its end. Some file systems have no locks.
        if self.path.is_file() && file.try_lock().is_ok() {
            self.written.get_or_init(|| file);
        }
        Ok(())
    }

    fn remove_unless_locked(&self) -> io::Result<()> {
        let Some(path) = regular_file_path(&self.path) else { return Ok(()) };
        if File::open(&path)
            .is_ok_and(|file| matches!(file.try_lock_shared(), Err(TryLockError::WouldBlock)))
        {
            return Ok(());
        }
        [path, self.secure_file_path()].iter().try_for_each(|path| match fs::remove_file(path) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
            removed => removed,
        })
    }

    fn secure_file_path(&self) -> PathBuf {
        let mut name = self.path.clone().into_os_string();
        name.push(".secure");
        name.into()
    }

    fn io_error(&self, error: &io::Error) -> CliError {
        CliError::at_path(ExitStatus::Io, &self.path, error)
    }
}

impl Drop for ReadyFile {
    fn drop(&mut self) {
        // The next start removes what stays after an error.
        let _ = self.written.get().map(File::unlock);
        let _ = self.remove_unless_locked();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn it_is_there_only_between_ready_and_the_end() {
        let folder = tempfile::tempdir().expect("a temporary folder");
        let path = folder.path().join("ready");
        fs::write(&path, "of an earlier run").expect("written");
        let file = ReadyFile::prepare(&path).expect("it can be made");
        assert_eq!(fs::read_dir(folder.path()).expect("read").count(), 0, "nothing yet");
        file.write(&["127.0.0.1:9092,127.0.0.1:9093".to_owned()], None).expect("written");
        assert_eq!(fs::read_to_string(&path).expect("there"), "127.0.0.1:9092,127.0.0.1:9093\n");
        drop(ReadyFile::prepare(&path).expect("a second start, which is refused later"));
        assert!(path.exists(), "its cluster runs");
        let secured = Some(("127.0.0.1:9192".to_owned(), PathBuf::from("/data/secure")));
        file.write(&["127.0.0.1:9092".to_owned(), "http://127.0.0.1:9308".to_owned()], secured)
            .expect("written");
        let temp_path = fs::read_to_string(folder.path().join("ready.secure")).expect("there");
        assert_eq!(temp_path, "/data/secure\n127.0.0.1:9192\n");
        assert_eq!(
            fs::read_to_string(&path).expect("there"),
            "127.0.0.1:9092\nhttp://127.0.0.1:9308\n"
        );
        drop(file);
        assert_eq!(fs::read_dir(folder.path()).expect("read").count(), 0);
    }

    #[test]
    fn a_missing_folder_is_reported_before_anything_starts() {
        let failure = ReadyFile::prepare(Path::new("/nowhere/ready")).expect_err("no such folder");
        assert_eq!(failure.status, ExitStatus::Io);
    }
}
