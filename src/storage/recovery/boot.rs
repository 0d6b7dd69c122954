//! Whether the machine has restarted since the store was last open. If not, all writes are in its
//! files, because the end of a process loses nothing of the page cache.
//!
//! Not here: other damage. Each batch is checked when it is read.

use crate::files::DataFile;
use std::path::Path;

/// The file with the id of the boot in which the store was last open.
const BOOT_FILE: &str = "boot";
/// The file with the id of the machine's current boot, on Linux only.
const BOOT_ID_PATH: &str = "/proc/sys/kernel/random/boot_id";

/// Whether the store was opened since the machine was started.
pub(crate) fn is_same_boot(directory: &Path) -> bool {
    std::fs::read(BOOT_ID_PATH).is_ok_and(|present| {
        std::fs::read(directory.join(BOOT_FILE)).is_ok_and(|last| last == present)
    })
}

/// Records that the store is open, and has lost nothing unnoticed. An interrupted start must not
/// count.
pub(crate) fn record_boot(directory: &Path) {
    if !is_same_boot(directory)
        && let Ok(present) = std::fs::read(BOOT_ID_PATH)
    {
        // Not synced: what a power loss leaves of it cannot name the present run. Without it the
        // next start reads more.
        let _ = DataFile::create(&directory.join(BOOT_FILE))
            .and_then(|file| file.write_all_at(&present, 0));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_boot_id_matches_from_its_recording_until_a_reboot() {
        let directory = tempfile::tempdir().expect("a directory");
        assert!(!is_same_boot(directory.path()));
        record_boot(directory.path());
        assert_eq!(is_same_boot(directory.path()), Path::new(BOOT_ID_PATH).exists());
        std::fs::write(directory.path().join(BOOT_FILE), "another run").expect("written");
        assert!(!is_same_boot(directory.path()));
    }
}
