//! Records every state in which a kill can leave a folder: after each call that changes a file, and
//! after each page of a longer write. The modules `storage`, `damage`, `live` and `formats` start
//! from these states.

use kafkarium_storage::files;
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::fs::{self, File};
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

/// A kill interrupts a write only at a multiple of this, in bytes.
const PAGE_SIZE: usize = 4096;

/// Whether the tests check all crash points, with kills during recovery too:
/// `scripts/long crash-points` sets it.
pub fn is_exhaustive() -> bool {
    std::env::var_os("ALL_CRASH_POINTS").is_some()
}

/// A file: its length, and its pages by number. Pages of zeros are left out.
#[derive(Clone, Default, PartialEq)]
struct FileImage {
    length: usize,
    pages: BTreeMap<usize, Arc<[u8]>>,
}

impl FileImage {
    /// Shares unchanged pages with the content `before`.
    fn new(bytes: &[u8], before: Option<&FileImage>) -> FileImage {
        let page = |(number, page): (usize, &[u8])| {
            let known = before
                .and_then(|before| before.pages.get(&number))
                .filter(|known| ***known == *page);
            (number, known.map_or_else(|| Arc::from(page), Arc::clone))
        };
        let pages = bytes
            .chunks(PAGE_SIZE)
            .enumerate()
            .filter(|(_, page)| **page != [0; PAGE_SIZE][..page.len()]);
        FileImage { length: bytes.len(), pages: pages.map(page).collect() }
    }

    /// The contents between this one and the next, which one write has changed page by page.
    fn torn_states(&self, next: &FileImage) -> Vec<FileImage> {
        let changed =
            next.pages.iter().filter(|(number, page)| self.pages.get(number) != Some(page));
        let mut torn = self.clone();
        let mut contents: Vec<FileImage> = changed
            .map(|(number, page)| {
                torn.length = torn.length.max(number * PAGE_SIZE + page.len());
                torn.pages.insert(*number, Arc::clone(page));
                torn.clone()
            })
            .collect();
        contents.pop();
        contents
    }
}

/// A state of a folder.
#[derive(Clone, Default)]
pub struct CrashPoint {
    /// By relative path; `None` is a folder.
    entries: BTreeMap<PathBuf, Option<FileImage>>,
    /// The last value of the counter that the state has to satisfy.
    pub acknowledged: usize,
    /// Its place and the files that have changed last, for messages.
    pub name: String,
}

impl CrashPoint {
    fn read(folder: &Path, before: &CrashPoint) -> CrashPoint {
        let mut entries = BTreeMap::new();
        let mut folders = vec![PathBuf::new()];
        while let Some(below) = folders.pop() {
            for entry in fs::read_dir(folder.join(&below))
                .expect("a folder")
                .map(|entry| entry.expect("an entry"))
            {
                let path = below.join(entry.file_name());
                let kind = entry.file_type().expect("a type");
                if kind.is_dir() {
                    folders.push(path.clone());
                    entries.insert(path, None);
                } else if kind.is_file() {
                    let known = before.entries.get(&path).and_then(Option::as_ref);
                    let content = FileImage::new(&fs::read(entry.path()).expect("a file"), known);
                    entries.insert(path, Some(content));
                }
            }
        }
        let differs = |path: &&PathBuf| entries.get(*path) != before.entries.get(*path);
        let removed = before.entries.keys().filter(|path| !entries.contains_key(*path));
        let name =
            format!("{:?}", entries.keys().chain(removed).filter(differs).collect::<Vec<_>>());
        CrashPoint { entries, acknowledged: 0, name }
    }

    /// The states within the write that leads to the next one.
    fn torn_writes(&self, next: &CrashPoint) -> Vec<CrashPoint> {
        // A rename changes all pages at once.
        if !self.entries.keys().eq(next.entries.keys()) {
            return Vec::new();
        }
        let mut points = Vec::new();
        for ((path, before), after) in self.entries.iter().zip(next.entries.values()) {
            let Some((before, after)) = before.as_ref().zip(after.as_ref()) else { continue };
            for content in before.torn_states(after) {
                let mut point =
                    CrashPoint { name: format!("a part of {}", next.name), ..self.clone() };
                point.entries.insert(path.clone(), Some(content));
                points.push(point);
            }
        }
        points
    }

    /// Writes the state into a new folder.
    pub fn restore(&self) -> tempfile::TempDir {
        let folder = tempfile::tempdir().expect("a folder");
        for (path, content) in &self.entries {
            let Some(content) = content else {
                fs::create_dir(folder.path().join(path)).expect("a folder");
                continue;
            };
            let file = File::create(folder.path().join(path)).expect("a file");
            file.set_len(content.length as u64).expect("written");
            for (number, page) in &content.pages {
                file.write_all_at(page, (number * PAGE_SIZE) as u64).expect("written");
            }
        }
        folder
    }

    /// The relative path of a file whose name ends so.
    pub fn find_file(&self, ending: &str) -> Option<&Path> {
        self.entries
            .keys()
            .find(|path| path.to_string_lossy().ends_with(ending))
            .map(PathBuf::as_path)
    }
}

/// Runs `work`, and returns the states of a folder from before it to after it. `work` counts what
/// is acknowledged.
pub fn record_crash_points(folder: &Path, work: impl FnOnce(&AtomicUsize)) -> Vec<CrashPoint> {
    let points = Arc::new(Mutex::new(vec![CrashPoint::read(folder, &CrashPoint::default())]));
    let acknowledged = Arc::new(AtomicUsize::new(0));
    let observer = {
        let points = Arc::clone(&points);
        let acknowledged = Arc::clone(&acknowledged);
        let folder = folder.to_owned();
        move || {
            let mut points = points.lock();
            let last = points.last_mut().expect("the first state");
            // Nothing that is acknowledged by now depends on this change: its thread is still here.
            last.acknowledged = acknowledged.load(Ordering::SeqCst);
            let next = CrashPoint::read(&folder, last);
            if next.entries != last.entries {
                let torn = last.torn_writes(&next);
                points.extend(torn);
                points.push(next);
            }
        }
    };
    let guard = files::observe_changes(folder, observer.clone());
    work(&acknowledged);
    drop(guard);
    observer();
    let mut points = std::mem::take(&mut *points.lock());
    for (number, point) in points.iter_mut().enumerate() {
        point.name = format!("crash point {number}, after {}", point.name);
    }
    points
}

/// All points if the test is exhaustive, else about `count` of them at equal distances.
pub fn sample_crash_points(points: Vec<CrashPoint>, count: usize) -> Vec<CrashPoint> {
    let step = if is_exhaustive() { 1 } else { points.len().div_ceil(count) };
    points.into_iter().step_by(step).collect()
}
