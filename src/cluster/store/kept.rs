//! Small important files: each is written completely or not at all, and exists twice with a checksum.
//!
//! Invariants: a file is synced before it gets its name, and its folder after that, so a power loss leaves no empty
//! file. If the two copies differ, the newest one with a correct checksum counts. Files of 0adaa24 have neither
//! checksum nor copy, and are read as they are.

use crate::cluster::store::files::{self, DataFile};
use serde::Serialize;
use serde::de::DeserializeOwned;
use std::ffi::OsString;
use std::io;
use std::path::{Path, PathBuf};

/// What a file with a checksum begins with; eight hexadecimal digits and [`SUM_END`] follow.
const SUM: &str = "{\n  \"checksum\": \"";
const SUM_END: &str = "\",";

/// Writes or replaces a file.
///
/// # Errors
/// The disk's error; the old file remains then.
pub fn replace(path: &Path, bytes: &[u8]) -> io::Result<()> {
    replace_unsynced(path, bytes)?;
    path.parent().map_or(Ok(()), files::sync_folder)
}

/// [`replace`] without a sync of the folder: a power loss may bring the old file back.
///
/// # Errors
/// The disk's error; the old file remains then.
pub fn replace_unsynced(path: &Path, bytes: &[u8]) -> io::Result<()> {
    let next = with(path, ".next");
    let file = DataFile::create(&next)?;
    file.write_all_at(bytes, 0)?;
    file.as_file().sync_data()?;
    files::rename(&next, path)
}

/// The path of a file's copy.
pub fn copy_of(path: &Path) -> PathBuf {
    with(path, ".copy")
}

/// Whether a file and its copy are the same. After a kill between their writes, or after damage, they are not.
pub fn matches_copy(path: &Path) -> bool {
    matches!((std::fs::read(path), std::fs::read(copy_of(path))), (Ok(file), Ok(copy)) if file == copy)
}

/// Writes a value, and a copy of it.
///
/// # Errors
/// The disk's error; the old files, or one of them, remain then.
pub fn write<T: Serialize>(path: &Path, value: &T) -> io::Result<()> {
    let text = serde_json::to_string_pretty(value)?;
    let rest = text.strip_prefix('{').expect("a value with fields");
    let text = format!("{SUM}{:08x}{SUM_END}{rest}\n", crc32c::crc32c(rest.as_bytes()));
    replace(path, text.as_bytes())?;
    replace(&copy_of(path), text.as_bytes())
}

/// The value in a file, or in its copy if the file is damaged or missing. `None` if both are missing.
///
/// # Errors
/// The disk's error; `InvalidData` if both are damaged.
pub fn read<T: DeserializeOwned>(path: &Path) -> io::Result<Option<T>> {
    let (file, copy) = (Found::read(path)?, Found::read(&copy_of(path))?);
    let is_there = file.is_there() || copy.is_there();
    match (file, copy) {
        (Found::Whole(value), _) | (_, Found::Whole(value)) | (Found::Unchecked(value), _) => Ok(Some(value)),
        _ if !is_there => Ok(None),
        _ => Err(io::Error::new(io::ErrorKind::InvalidData, "the file is damaged, and so is its copy")),
    }
}

enum Found<T> {
    /// Its checksum is correct.
    Whole(T),
    /// It has no checksum, but is valid.
    Unchecked(T),
    Damaged,
    Missing,
}

impl<T: DeserializeOwned> Found<T> {
    fn read(path: &Path) -> io::Result<Found<T>> {
        let bytes = match std::fs::read(path) {
            Ok(bytes) => bytes,
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(Found::Missing),
            Err(error) => return Err(error),
        };
        let text = String::from_utf8_lossy(&bytes);
        let Ok(value) = serde_json::from_str(&text) else { return Ok(Found::Damaged) };
        let checked = text.strip_prefix(SUM).and_then(|rest| rest.split_once(SUM_END));
        Ok(match checked {
            Some((sum, rest)) if format!("{:08x}", crc32c::crc32c(rest.trim_end().as_bytes())) == sum => {
                Found::Whole(value)
            }
            Some(_) => Found::Damaged,
            None => Found::Unchecked(value),
        })
    }

    fn is_there(&self) -> bool {
        !matches!(self, Found::Missing)
    }
}

fn with(path: &Path, ending: &str) -> PathBuf {
    let mut name = OsString::from(path);
    name.push(ending);
    PathBuf::from(name)
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde::Deserialize;

    #[derive(Debug, PartialEq, Serialize, Deserialize)]
    struct Card {
        number: u32,
        name: String,
    }

    #[test]
    fn one_of_two_is_enough() {
        let folder = tempfile::tempdir().expect("a folder");
        let path = folder.path().join("card.json");
        assert_eq!(read::<Card>(&path).expect("readable"), None);
        let card = Card { number: 7, name: "orders".to_owned() };
        write(&path, &card).expect("written");
        let whole = std::fs::read(&path).expect("there");
        for damaged in [path.clone(), copy_of(&path)] {
            for at in 0..whole.len() {
                let mut bytes = whole.clone();
                bytes[at] ^= 1;
                std::fs::write(&damaged, &bytes).expect("written");
                assert_eq!(read(&path).expect("readable").as_ref(), Some(&card), "byte {at} of {damaged:?}");
            }
            std::fs::write(&damaged, "").expect("written");
            assert_eq!(read(&path).expect("readable").as_ref(), Some(&card), "{damaged:?} is empty");
            std::fs::write(&damaged, &whole).expect("written");
        }
        std::fs::write(&path, "").expect("written");
        std::fs::write(copy_of(&path), "").expect("written");
        assert_eq!(read::<Card>(&path).expect_err("both are damaged").kind(), io::ErrorKind::InvalidData);
    }

    #[test]
    fn a_file_of_before_has_no_checksum_and_is_read() {
        let folder = tempfile::tempdir().expect("a folder");
        let path = folder.path().join("card.json");
        std::fs::write(&path, r#"{"number":7,"name":"orders"}"#).expect("written");
        assert_eq!(read::<Card>(&path).expect("readable").expect("there").number, 7);
    }
}
