//! Small important files: each is written completely or not at all, and exists twice with a
//! checksum.
//!
//! Invariants: a file is synced before it gets its name, so a power loss leaves no empty file. Its
//! folder is synced after that, except by [`replace_unsynced`]. If the two copies differ, the
//! newest one with a correct checksum counts. Files of format 1 have neither checksum nor copy, and
//! are read as they are.

use crate::files::{self, DataFile, with_suffix};
use serde::Serialize;
use serde::de::DeserializeOwned;
use std::io;
use std::path::{Path, PathBuf};

/// The start of a file with a checksum; eight hexadecimal digits and [`CHECKSUM_SUFFIX`] follow.
const CHECKSUM_PREFIX: &str = "{\n  \"checksum\": \"";
const CHECKSUM_SUFFIX: &str = "\",";

/// Writes or replaces a file.
///
/// # Errors
/// The disk's error; the old file remains then.
pub(crate) fn write_atomic(path: &Path, bytes: &[u8]) -> io::Result<()> {
    replace_unsynced(path, bytes)?;
    path.parent().map_or(Ok(()), files::sync_folder)
}

/// [`write_atomic`] without a sync of the folder: a power loss may bring the old file back.
///
/// # Errors
/// The disk's error; the old file remains then.
pub fn replace_unsynced(path: &Path, bytes: &[u8]) -> io::Result<()> {
    let next = with_suffix(path, ".next");
    let file = DataFile::create(&next)?;
    file.write_all_at(bytes, 0)?;
    file.as_file().sync_data()?;
    files::rename(&next, path)
}

/// The path of a file's copy.
pub fn backup_path(path: &Path) -> PathBuf {
    with_suffix(path, ".copy")
}

/// Whether a file and its copy are the same. After a kill between their writes, or after damage,
/// they are not.
pub fn matches_backup(path: &Path) -> bool {
    matches!((std::fs::read(path), std::fs::read(backup_path(path))), (Ok(file), Ok(copy)) if file == copy)
}

/// Writes a value, and a copy of it.
///
/// # Errors
/// The disk's error; the old files, or one of them, remain then.
pub fn write_json_with_backup<T: Serialize>(path: &Path, value: &T) -> io::Result<()> {
    let text = serde_json::to_string_pretty(value)?;
    let rest = text.strip_prefix('{').expect("a value with fields");
    let text = format!(
        "{CHECKSUM_PREFIX}{:08x}{CHECKSUM_SUFFIX}{rest}\n",
        crc32c::crc32c(rest.as_bytes())
    );
    write_atomic(path, text.as_bytes())?;
    write_atomic(&backup_path(path), text.as_bytes())
}

/// The value in a file, or in its copy if the file is damaged or missing. `None` if both are
/// missing.
///
/// # Errors
/// The disk's error; `InvalidData` if both are damaged.
pub fn read_json_or_backup<T: DeserializeOwned>(path: &Path) -> io::Result<Option<T>> {
    let file = ChecksummedFileReadOutcome::read(path)?;
    let copy = ChecksummedFileReadOutcome::read(&backup_path(path))?;
    let exists = file.exists() || copy.exists();
    match (file, copy) {
        (ChecksummedFileReadOutcome::Valid(value), _)
        | (_, ChecksummedFileReadOutcome::Valid(value))
        | (ChecksummedFileReadOutcome::Unchecked(value), _) => Ok(Some(value)),
        _ if !exists => Ok(None),
        _ => Err(io::Error::new(
            io::ErrorKind::InvalidData,
            "the file is damaged, and so is its copy",
        )),
    }
}

enum ChecksummedFileReadOutcome<T> {
    /// Its checksum is correct.
    Valid(T),
    /// It has no checksum, but is valid.
    Unchecked(T),
    Damaged,
    Missing,
}

impl<T: DeserializeOwned> ChecksummedFileReadOutcome<T> {
    fn read(path: &Path) -> io::Result<ChecksummedFileReadOutcome<T>> {
        let bytes = match std::fs::read(path) {
            Ok(bytes) => bytes,
            Err(error) if error.kind() == io::ErrorKind::NotFound => {
                return Ok(ChecksummedFileReadOutcome::Missing);
            }
            Err(error) => return Err(error),
        };

        let text = String::from_utf8_lossy(&bytes);
        let Ok(value) = serde_json::from_str(&text) else {
            return Ok(ChecksummedFileReadOutcome::Damaged);
        };

        let checked =
            text.strip_prefix(CHECKSUM_PREFIX).and_then(|rest| rest.split_once(CHECKSUM_SUFFIX));
        Ok(match checked {
            Some((sum, rest))
                if format!("{:08x}", crc32c::crc32c(rest.trim_end().as_bytes())) == sum =>
            {
                ChecksummedFileReadOutcome::Valid(value)
            }
            Some(_) => ChecksummedFileReadOutcome::Damaged,
            None => ChecksummedFileReadOutcome::Unchecked(value),
        })
    }

    fn exists(&self) -> bool {
        !matches!(self, ChecksummedFileReadOutcome::Missing)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde::Deserialize;

    #[derive(Debug, PartialEq, Serialize, Deserialize)]
    struct TestValue {
        number: u32,
        name: String,
    }

    #[test]
    fn one_intact_copy_is_enough() {
        let folder = tempfile::tempdir().expect("a folder");
        let path = folder.path().join("card.json");
        assert_eq!(read_json_or_backup::<TestValue>(&path).expect("readable"), None);
        let card = TestValue { number: 7, name: "orders".to_owned() };
        write_json_with_backup(&path, &card).expect("written");
        let intact = std::fs::read(&path).expect("there");
        for damaged in [path.clone(), backup_path(&path)] {
            for at in 0..intact.len() {
                let mut bytes = intact.clone();
                bytes[at] ^= 1;
                std::fs::write(&damaged, &bytes).expect("written");
                assert_eq!(
                    read_json_or_backup(&path).expect("readable").as_ref(),
                    Some(&card),
                    "byte {at} of {damaged:?}"
                );
            }
            std::fs::write(&damaged, "").expect("written");
            assert_eq!(
                read_json_or_backup(&path).expect("readable").as_ref(),
                Some(&card),
                "{damaged:?} is empty"
            );
            std::fs::write(&damaged, &intact).expect("written");
        }
        std::fs::write(&path, "").expect("written");
        std::fs::write(backup_path(&path), "").expect("written");
        assert_eq!(
            read_json_or_backup::<TestValue>(&path).expect_err("both are damaged").kind(),
            io::ErrorKind::InvalidData
        );
    }

    #[test]
    fn an_old_file_without_checksum_is_read() {
        let folder = tempfile::tempdir().expect("a folder");
        let path = folder.path().join("card.json");
        std::fs::write(&path, r#"{"number":7,"name":"orders"}"#).expect("written");
        assert_eq!(
            read_json_or_backup::<TestValue>(&path).expect("readable").expect("there").number,
            7
        );
    }
}
