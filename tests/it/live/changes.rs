//! The events for changed settings, added partitions and deleted records on live brokers.

use crate::support::eventually;
use crate::support::live::{execute_ok, start};
use kafkarium_config::options::Durability;
use kafkarium_live::LiveCluster;

/// The texts of the events about changes of the topic `pay`, after a look at the cluster.
fn changes(cluster: &LiveCluster) -> Vec<String> {
    let rows = cluster.control_socket_api().recent_events().expect("a live cluster has events");
    let kinds = ["topic_changed", "config_changed", "records_deleted"];
    let of_pay = |row: &&serde_json::Value| {
        row["topic"] == "pay" && kinds.iter().any(|kind| row["kind"] == *kind)
    };
    rows.iter().filter(of_pay).map(|row| row["text"].as_str().unwrap().to_owned()).collect()
}

#[test]
fn each_change_is_an_event_once_and_not_again_at_the_next_start() {
    let folder = tempfile::tempdir().expect("a folder");
    let cluster = start(folder.path(), Durability::Process);
    let steps = [
        ("topic create pay --partitions 1", "topic pay created, 1 partition"),
        ("config alter topic pay --set retention.ms=3600000", "retention.ms default → 3600000"),
        ("produce pay --count 5", ""),
        ("topic empty pay", "pay-0: the records before offset 5 were deleted"),
        ("topic alter pay --partitions 4", "topic pay has 4 partitions, up from 1"),
    ];
    for (line, event) in steps {
        execute_ok(&cluster, line);
        eventually(event, || {
            changes(&cluster).iter().any(|one| one.ends_with(event)).then_some(())
        });
    }
    assert_eq!(changes(&cluster).len(), 4);

    drop(cluster);
    let cluster = start(folder.path(), Durability::Process);
    execute_ok(&cluster, "wait leaderless = 0 --within 60s");
    assert_eq!(changes(&cluster), [] as [&str; 0]);
}
