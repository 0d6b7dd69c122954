//! Replaces a user's file, so that a full disk or a kill leaves its old content.
//!
//! Invariants: links stay links, and a file keeps its permissions. A pipe or a device only receives the bytes.
//!
//! Not here: the files of a data folder (`storage/durable_file.rs`).

use std::fs::{self, File, Metadata};
use std::io::{self, ErrorKind, Seek, SeekFrom, Write};
#[cfg(unix)]
use std::os::unix::fs::{MetadataExt, fchown};
use std::path::{Path, PathBuf};

/// The longest chain of symbolic links, as in Linux.
const LINKS_MAX: usize = 40;

/// Writes a file beside `path`, and renames it. Returns the file, open at its end.
///
/// # Errors
/// If the file is read-only, or the disk refuses. The old content remains then.
pub fn replace_file(path: impl AsRef<Path>, content: impl AsRef<[u8]>) -> io::Result<File> {
    let content = content.as_ref();
    let Some(path) = regular_file_path(path.as_ref()) else {
        let mut stream = File::create(path)?;
        return stream.write_all(content).map(|()| stream);
    };
    let old = match File::options().write(true).open(&path) {
        Err(error) if error.kind() == ErrorKind::NotFound => return write_and_rename(&path, content, None),
        opened => opened?,
    };
    let metadata = old.metadata()?;
    // A rename would leave the other hard links with the old content.
    #[cfg(unix)]
    if metadata.nlink() > 1 {
        return overwrite(old, content);
    }
    match write_and_rename(&path, content, Some(&metadata)) {
        Err(error) if is_rename_impossible(&error) => overwrite(old, content),
        replaced => replaced,
    }
}

/// The path of a regular or missing file, without symbolic links at its end. `None` for anything else, such as a pipe or
/// `/dev/stdout`.
pub fn regular_file_path(path: &Path) -> Option<PathBuf> {
    let mut path = path.to_owned();
    for _ in 0..LINKS_MAX {
        // A descriptor of this process would keep the old file.
        if path.starts_with("/dev/fd") || path.starts_with("/proc") {
            return None;
        }
        match fs::read_link(&path) {
            Ok(target) => path = path.parent()?.join(target),
            Err(_) => return (path.is_file() || !path.exists()).then_some(path),
        }
    }
    None
}

/// Whether the folder is not writable, the file has another owner, or a container has mounted the file alone.
fn is_rename_impossible(error: &io::Error) -> bool {
    matches!(error.kind(), ErrorKind::PermissionDenied | ErrorKind::ReadOnlyFilesystem | ErrorKind::ResourceBusy)
}

fn write_and_rename(path: &Path, content: &[u8], old: Option<&Metadata>) -> io::Result<File> {
    let folder = path.parent().unwrap_or(Path::new("."));
    // A new file gets the usual permissions, and not those of a temporary one.
    let mut new = tempfile::Builder::new().prefix(".kafkarium").make_in(folder, |path| File::create_new(path))?;
    if let Some(old) = old {
        #[cfg(unix)]
        fchown(new.as_file(), Some(old.uid()), Some(old.gid()))?;
        new.as_file().set_permissions(old.permissions())?;
    }
    new.as_file_mut().write_all(content)?;
    if old.is_some() {
        new.as_file().sync_data()?;
    }
    Ok(new.persist(path)?)
}

/// Writes in place. The part beyond the old end comes first, because only that needs space.
fn overwrite(mut file: File, content: &[u8]) -> io::Result<File> {
    let old_length = file.seek(SeekFrom::End(0))?;
    let (head, tail) = content.split_at(content.len().min(usize::try_from(old_length).unwrap_or(usize::MAX)));
    if let Err(error) = file.write_all(tail) {
        return file.set_len(old_length).and(Err(error));
    }
    file.rewind()?;
    file.write_all(head)?;
    file.set_len(content.len() as u64)?;
    file.seek(SeekFrom::End(0))?;
    Ok(file)
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::os::fd::AsRawFd;
    use std::os::unix::fs::{PermissionsExt, symlink};

    #[test]
    fn links_and_permissions_stay_and_the_old_file_is_not_written() {
        let folder = tempfile::tempdir().expect("a folder");
        let [file, link, hard_link] = ["file", "link", "hard"].map(|name| folder.path().join(name));
        symlink("file", &link).expect("linked");
        replace_file(&link, "first").expect("the target is created");
        fs::set_permissions(&file, fs::Permissions::from_mode(0o640)).expect("set");
        let old = File::open(&file).expect("opened");
        replace_file(&link, "second").expect("replaced");
        assert_eq!(io::read_to_string(old).expect("read"), "first");
        assert_eq!(fs::read_to_string(&file).expect("read"), "second");
        assert!(link.is_symlink());
        assert_eq!(file.metadata().expect("it exists").mode() & 0o777, 0o640);
        fs::hard_link(&file, &hard_link).expect("linked");
        for content in ["a longer text", "short"] {
            replace_file(&file, content).expect("replaced");
            assert_eq!(fs::read_to_string(&hard_link).expect("read"), content);
        }
        assert_eq!(fs::read_dir(folder.path()).expect("read").count(), 3);
    }

    #[test]
    fn a_pipe_receives_the_content() {
        let (reader, writer) = io::pipe().expect("a pipe");
        replace_file(format!("/dev/fd/{}", writer.as_raw_fd()), "text").expect("written");
        drop(writer);
        assert_eq!(io::read_to_string(reader).expect("read"), "text");
    }
}
