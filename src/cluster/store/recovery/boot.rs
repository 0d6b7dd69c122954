//! Whether the machine has restarted since the store was last open. If not, all writes are in its files, because the
//! end of a process loses nothing of the page cache.
//!
//! Not here: other damage. Each batch is checked when it is read.

use crate::cluster::store::files::DataFile;
use std::path::Path;

/// The file that names the run in which a store was open last.
const FILE: &str = "boot";
/// The file with the id of the machine's present run, on Linux only.
const PRESENT: &str = "/proc/sys/kernel/random/boot_id";

/// Whether the store was opened since the machine was started.
pub fn is_same_run(directory: &Path) -> bool {
    std::fs::read(PRESENT).is_ok_and(|present| std::fs::read(directory.join(FILE)).is_ok_and(|last| last == present))
}

/// Notes that the store is open, and has lost nothing unnoticed. An interrupted start must not count.
pub fn note_run(directory: &Path) {
    if !is_same_run(directory)
        && let Ok(present) = std::fs::read(PRESENT)
    {
        // Not synced: what a power loss leaves of it cannot name the present run. Without it the next start reads more.
        let _ = DataFile::create(&directory.join(FILE)).and_then(|file| file.write_all_at(&present, 0));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_run_counts_from_when_everything_was_read_until_the_machine_stops() {
        let directory = tempfile::tempdir().expect("a directory");
        assert!(!is_same_run(directory.path()));
        note_run(directory.path());
        assert_eq!(is_same_run(directory.path()), Path::new(PRESENT).exists());
        std::fs::write(directory.path().join(FILE), "another run").expect("written");
        assert!(!is_same_run(directory.path()));
    }
}
