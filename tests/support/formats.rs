//! Opens the archives of `tests/formats`. Each has a data folder of an earlier version, and a list
//! of its contents.

use super::ServerProcess;
use super::contents::{ClusterContents, read_contents};
use std::collections::BTreeMap;
use std::fs::File;
use std::path::{Path, PathBuf};

/// What compaction may not take, whenever it looks: the newest record of each key.
pub fn after_compaction(mut contents: ClusterContents) -> ClusterContents {
    let compacted = contents.values_mut().filter(|topic| {
        topic.settings.get("cleanup.policy").is_some_and(|policy| policy == "compact")
    });
    for partition in compacted.flat_map(|topic| topic.partitions.values_mut()) {
        let newest: BTreeMap<_, _> =
            partition.records.iter().map(|record| (record.key.clone(), record.offset)).collect();
        partition.records.retain(|record| newest[&record.key] == record.offset);
        partition.read_committed.retain(|offset| newest.values().any(|newest| newest == offset));
    }
    contents
}

/// The folder of a stored format, unpacked.
pub fn unpack(archive: &Path, into: &Path) -> ClusterContents {
    let file = zstd::Decoder::new(File::open(archive).expect("there")).expect("compressed");
    tar::Archive::new(file).unpack(into).expect("unpacked");
    serde_json::from_slice(&std::fs::read(into.join("contents.json")).expect("there"))
        .expect("contents")
}

pub fn formats_folder() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/formats")
}

/// Starts a cluster on the folder in an archive, and compares what clients read with the archive's
/// list.
pub fn assert_opens_intact(archive: &Path) {
    let mut expected = ClusterContents::new();
    let mut server = ServerProcess::start_on(3, &[], |home| expected = unpack(archive, home));
    let expected = after_compaction(expected);
    assert_eq!(after_compaction(read_contents(&server.bootstrap())), expected, "{archive:?}");

    // And once more as this version has stored it.
    server.stop_process();
    server.start_process();
    assert_eq!(
        after_compaction(read_contents(&server.bootstrap())),
        expected,
        "{archive:?}, stored anew"
    );
}
