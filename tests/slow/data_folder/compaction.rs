//! `kafkarium data compact`, and the start after it.

use super::run;
use crate::support::contents::read_contents;
use crate::support::{ServerProcess, used_bytes};
use std::path::Path;

#[test]
fn compaction_returns_space_and_keeps_every_record() {
    for is_killed in [false, true] {
        let mut server = ServerProcess::start_on(1, &["--log-dirs=2"], |_| ());
        let servers = server.bootstrap();
        run(&server, &["produce", "large", "-b", &servers, "--size", "10KiB", "--count", "600"]);
        run(
            &server,
            &["produce", "orders", "-b", &servers, "--value", "order %n", "--count", "1000"],
        );
        run(&server, &["topics", "delete", "large", "-b", &servers]);
        let expected = read_contents(&servers);
        assert_eq!(
            expected["orders"].partitions.values().map(|one| one.records.len()).sum::<usize>(),
            1000
        );
        if is_killed {
            server.kill_process()
        } else {
            server.stop_process()
        }

        let report = run(&server, &["data", "compact", "--data", "data"]);
        assert!(report.starts_with("2 files:"), "{report}");
        assert!(used_bytes(&server.folder().join("data")) < 2_000_000, "{report}");
        server.start_process();
        assert_eq!(read_contents(&servers), expected);
        assert!(!server.events().contains("_damaged"), "{}", server.stderr());
    }
}

/// Compacts a database as `data compact` did up to ed85fe1: without its checksums.
pub fn compact_without_checksums(database: &Path) {
    redb::Database::open(database)
        .expect("it opens")
        .compact(redb::CompactionMode::Balanced)
        .expect("compacted");
}

#[test]
fn a_folder_that_an_earlier_version_has_compacted_opens_whole() {
    let mut server = ServerProcess::start(&[]);
    let servers = server.bootstrap();
    run(&server, &["produce", "orders", "-b", &servers, "--value", "order %n", "--count", "1000"]);
    let expected = read_contents(&servers);
    server.stop_process();
    for broker in 1..=3 {
        compact_without_checksums(
            &server.folder().join(format!("data/broker-{broker}/store.redb")),
        );
    }
    server.start_process();
    assert_eq!(read_contents(&servers), expected);
    assert!(!server.events().contains("_damaged"), "{}", server.stderr());
}
