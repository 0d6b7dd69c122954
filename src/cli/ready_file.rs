//! The ready file: it appears when a produce request with acks=all would succeed, and is removed with the cluster.
//!
//! Invariants: the file appears complete (written under another name, then renamed). The first line has the bootstrap
//! servers; the addresses of `--http` and `--schema-registry` follow in this order, if these options are used. A file
//! of an earlier run is removed before the cluster starts. A secured cluster also has `NAME.secure`, which appears
//! first: the folder with the client settings, and the secured bootstrap servers.
//!
//! Not here: when the cluster is ready.

use super::exit::{CliError, ExitStatus};
use std::path::{Path, PathBuf};
use std::{fs, io};

/// A ready file, removed when it is dropped.
#[derive(Debug)]
pub(crate) struct ReadyFile {
    path: PathBuf,
}

impl ReadyFile {
    /// Removes an old file, and checks that a new one can be written.
    pub(crate) fn prepare(path: &Path) -> Result<ReadyFile, CliError> {
        let file = ReadyFile { path: path.to_owned() };
        for old in [path.to_owned(), file.secure_file_path()] {
            match fs::remove_file(&old) {
                Err(error) if error.kind() != io::ErrorKind::NotFound => return Err(file.io_error(&error)),
                _ => {}
            }
        }
        // Better now than once everything runs. Nothing stays: the folder may be the data's, and a new one has to be empty.
        let probe = fs::write(file.temp_path(), "").and_then(|()| fs::remove_file(file.temp_path()));
        probe.map_err(|error| file.io_error(&error))?;
        Ok(file)
    }

    /// Writes the addresses, the bootstrap servers first, a line each. `secured`: the secured bootstrap servers, and the folder with the settings of
    /// clients.
    pub(crate) fn write(&self, addresses: &[String], secured: Option<(String, PathBuf)>) -> Result<(), CliError> {
        let put = |path: &Path, text: String| {
            fs::write(self.temp_path(), text)
                .and_then(|()| fs::rename(self.temp_path(), path))
                .map_err(|error| self.io_error(&error))
        };
        if let Some((servers, folder)) = secured {
            put(&self.secure_file_path(), format!("{}\n{servers}\n", folder.display()))?;
        }
        put(&self.path, addresses.join("\n") + "\n")
    }

    fn secure_file_path(&self) -> PathBuf {
        let mut name = self.path.clone().into_os_string();
        name.push(".secure");
        name.into()
    }

    fn temp_path(&self) -> PathBuf {
        let mut name = self.path.file_name().unwrap_or_default().to_owned();
        name.push(format!(".{}", std::process::id()));
        self.path.with_file_name(name)
    }

    fn io_error(&self, error: &io::Error) -> CliError {
        CliError::at_path(ExitStatus::Io, &self.path, error)
    }
}

impl Drop for ReadyFile {
    fn drop(&mut self) {
        // Either may be missing.
        let _ = fs::remove_file(&self.path);
        let _ = fs::remove_file(self.secure_file_path());
        let _ = fs::remove_file(self.temp_path());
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
        let secured = Some(("127.0.0.1:9192".to_owned(), PathBuf::from("/data/secure")));
        file.write(&["127.0.0.1:9092".to_owned(), "http://127.0.0.1:9308".to_owned()], secured).expect("written");
        let temp_path = fs::read_to_string(folder.path().join("ready.secure")).expect("there");
        assert_eq!(temp_path, "/data/secure\n127.0.0.1:9192\n");
        assert_eq!(fs::read_to_string(&path).expect("there"), "127.0.0.1:9092\nhttp://127.0.0.1:9308\n");
        drop(file);
        assert_eq!(fs::read_dir(folder.path()).expect("read").count(), 0);
    }

    #[test]
    fn a_missing_folder_is_reported_before_anything_starts() {
        let failure = ReadyFile::prepare(Path::new("/nowhere/ready")).expect_err("no such folder");
        assert_eq!(failure.status, ExitStatus::Io);
    }
}
