//! Replaces a user's file, so that a full disk or a kill leaves its old content.
//!
//! Invariants: links stay links, and a file keeps its owner, its permissions and its extended
//! attributes, which hold the ACL on Linux. A pipe or a device only receives the bytes.
//!
//! Not here: the files of a data folder (`storage/durable_file.rs`).

use std::fs::{self, File};
use std::io::{self, ErrorKind, Seek, SeekFrom, Write};
#[cfg(unix)]
use std::os::unix::fs::{MetadataExt, fchown};
use std::path::{Path, PathBuf};

/// The longest chain of symbolic links, as in Linux.
const LINKS_MAX: usize = 40;
/// What Linux reports for a user or group that the user namespace does not map.
#[cfg(unix)]
const OVERFLOW_ID: u32 = 65_534;

/// Writes a file beside `path`, and renames it. Returns the file, open at its end.
///
/// # Errors
/// If the file is read-only, or the disk refuses. The old content remains then.
pub fn replace_file(path: impl AsRef<Path>, content: impl AsRef<[u8]>) -> io::Result<File> {
    let content = content.as_ref();
    let Some(path) = regular_file_path(path.as_ref()) else {
        let mut stream = File::create(path)?;
        stream.write_all(content)?;
        return Ok(stream);
    };
    let old = match File::options().write(true).open(&path) {
        Err(error) if error.kind() == ErrorKind::NotFound => {
            return write_and_rename(&path, content, None);
        }
        opened => opened?,
    };

    // A rename would leave the other hard links with the old content.
    #[cfg(unix)]
    if old.metadata()?.nlink() > 1 {
        return overwrite(old, content);
    }
    match write_and_rename(&path, content, Some(&old)) {
        Err(error) if is_rename_impossible(&error) => overwrite(old, content),
        replaced => replaced,
    }
}

/// The path of a regular or missing file, without symbolic links at its end. `None` for anything
/// else, such as a pipe or `/dev/stdout`.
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

/// Whether the folder is not writable, a new file cannot get the access rights of the old one, or a
/// container has mounted the file alone.
fn is_rename_impossible(error: &io::Error) -> bool {
    matches!(
        error.kind(),
        ErrorKind::PermissionDenied | ErrorKind::ReadOnlyFilesystem | ErrorKind::ResourceBusy
    )
}

fn write_and_rename(path: &Path, content: &[u8], old: Option<&File>) -> io::Result<File> {
    let folder = path.parent().unwrap_or(Path::new("."));
    // A new file gets the usual permissions, and not those of a temporary one.
    let mut new = tempfile::Builder::new()
        .prefix(".kafkarium")
        .make_in(folder, |path| File::create_new(path))?;
    if let Some(old) = old {
        // Systems refuse this with various errors, such as EINVAL for an ACL with an unmapped user.
        copy_access_rights(old, new.as_file())
            .map_err(|error| io::Error::new(ErrorKind::PermissionDenied, error))?;
    }

    new.as_file_mut().write_all(content)?;
    if old.is_some() {
        new.as_file().sync_data()?;
    }
    Ok(new.persist(path)?)
}

fn copy_access_rights(old: &File, new: &File) -> io::Result<()> {
    let metadata = old.metadata()?;
    #[cfg(unix)]
    {
        // The real id is unknown, and the namespace may map this number to another one.
        if metadata.uid() == OVERFLOW_ID || metadata.gid() == OVERFLOW_ID {
            return Err(ErrorKind::PermissionDenied.into());
        }
        fchown(new, Some(metadata.uid()), Some(metadata.gid()))?;
    }
    #[cfg(any(target_os = "linux", target_os = "macos"))]
    copy_extended_attributes(old, new)?;
    new.set_permissions(metadata.permissions())
}

#[cfg(any(target_os = "linux", target_os = "macos"))]
fn copy_extended_attributes(old: &File, new: &File) -> io::Result<()> {
    let wanted = read_extended_attributes(old)?;
    // A new file inherits the default ACL of its folder, which may allow more than the old file
    // did.
    let inherited = read_extended_attributes(new)?;

    for name in inherited.keys().filter(|name| !wanted.contains_key(*name)) {
        rustix::fs::fremovexattr(new, &name[..])?;
    }
    for (name, value) in wanted.iter().filter(|(name, value)| inherited.get(*name) != Some(*value))
    {
        rustix::fs::fsetxattr(new, &name[..], value, rustix::fs::XattrFlags::empty())?;
    }
    Ok(())
}

/// The values by their names; empty if the file system has none.
#[cfg(any(target_os = "linux", target_os = "macos"))]
fn read_extended_attributes(
    file: &File,
) -> io::Result<std::collections::BTreeMap<Vec<u8>, Vec<u8>>> {
    // The limit of Linux, for the list of names and for a value.
    const BYTES_MAX: usize = 64 << 10;
    let mut names = vec![0_u8; BYTES_MAX];
    let length = match rustix::fs::flistxattr(file, &mut names[..]) {
        Err(rustix::io::Errno::NOTSUP) => 0,
        listed => listed?,
    };

    let mut value = vec![0_u8; BYTES_MAX];
    let read = |name: &[u8]| -> io::Result<_> {
        let length = rustix::fs::fgetxattr(file, name, &mut value[..])?;
        Ok((name.to_vec(), value[..length].to_vec()))
    };
    names[..length].split(|byte| *byte == 0).filter(|name| !name.is_empty()).map(read).collect()
}

/// Writes in place. The part beyond the old end comes first, because only that needs space.
fn overwrite(mut file: File, content: &[u8]) -> io::Result<File> {
    let old_length = file.seek(SeekFrom::End(0))?;
    let (head, tail) =
        content.split_at(content.len().min(usize::try_from(old_length).unwrap_or(usize::MAX)));
    if let Err(error) = file.write_all(tail) {
        file.set_len(old_length)?;
        return Err(error);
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

        // The files of the user with that id are written in place.
        let owner = old.metadata().expect("it exists");
        let is_in_place = [owner.uid(), owner.gid()].contains(&OVERFLOW_ID);
        let expected = if is_in_place { "second" } else { "first" };
        assert_eq!(io::read_to_string(old).expect("read"), expected);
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
    #[cfg(target_os = "linux")]
    fn a_file_keeps_its_acl_and_gets_none_from_its_folder() {
        // Linux's format: a version, then tag, rights and id for the owner, our user, the group,
        // the mask and others.
        let mut acl = 2_u32.to_le_bytes().to_vec();
        let folder = tempfile::tempdir().expect("a folder");
        let user = folder.path().metadata().expect("it exists").uid();
        for (tag, rights) in [(0x01_u16, 6_u16), (0x02, 6), (0x04, 0), (0x10, 6), (0x20, 0)] {
            let id = if tag == 0x02 { user } else { u32::MAX };
            acl.extend([&tag.to_le_bytes()[..], &rights.to_le_bytes(), &id.to_le_bytes()].concat());
        }
        let set_acl = |path: &Path, name: &str| {
            rustix::fs::setxattr(path, name, &acl, rustix::fs::XattrFlags::empty())
        };
        let attributes = |path: &Path| {
            read_extended_attributes(&File::open(path).expect("opened")).expect("read")
        };

        let [shared, private] = ["shared", "private"].map(|name| folder.path().join(name));
        fs::write(&shared, "old").and_then(|()| fs::write(&private, "old")).expect("written");
        match set_acl(&shared, "system.posix_acl_access") {
            Err(rustix::io::Errno::NOTSUP) => return,
            set => set.expect("set"),
        }
        let before = [attributes(&shared), attributes(&private)];
        assert_ne!(before[0], before[1]);

        replace_file(&shared, "new").expect("replaced");
        set_acl(folder.path(), "system.posix_acl_default").expect("set");
        replace_file(&private, "new").expect("replaced");
        assert_eq!([attributes(&shared), attributes(&private)], before);
    }

    #[test]
    fn a_pipe_receives_the_content() {
        let (reader, writer) = io::pipe().expect("a pipe");
        replace_file(format!("/dev/fd/{}", writer.as_raw_fd()), "text").expect("written");
        drop(writer);
        assert_eq!(io::read_to_string(reader).expect("read"), "text");
    }
}
