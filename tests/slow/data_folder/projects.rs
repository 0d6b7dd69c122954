//! Compose projects on existing data: of an earlier version, or of an earlier state of their file.

use crate::support::projects::{run, run_project, write_project};
use serde_json::Value;
use std::fs;

#[test]
fn the_default_folder_of_an_earlier_version_stays_shared_and_keeps_its_records() {
    let temporary = tempfile::tempdir().expect("a folder");
    let home = temporary.path();
    write_project(home, "shop", "KAFKA_LOG_RETENTION_HOURS: 1");
    // An earlier version ran no controller for ZooKeeper.
    run_project(
        home,
        "shop --dedicated-controllers 0 --data .local/share/kafkarium",
        "produce invoices --value first",
    );
    for name in ["cluster.json", "cluster.json.copy"] {
        let path = home.join(".local/share/kafkarium").join(name);
        let mut roster: serde_json::Map<String, Value> =
            serde_json::from_slice(&fs::read(&path).expect("read")).expect("JSON");
        roster.retain(|field, _| ["cluster_id", "brokers", "voters"].contains(&field.as_str()));
        fs::write(path, Value::from(roster).to_string()).expect("written");
    }
    for _ in 0..2 {
        let printed =
            run_project(home, "shop", "consume invoices\nconfig describe topic invoices --all");
        assert!(
            printed.contains("invoices-0@0 first") && printed.contains("\nretention.ms = -1"),
            "{printed}"
        );
        assert_eq!(printed.matches("warning: all compose projects share").count(), 1, "{printed}");
    }
    assert!(
        run(home, "data reset --yes --compose shop", "").printed().contains("without --compose")
    );
    assert_eq!(run(home, "data reset --yes", "").exit_code(), 0);
    assert!(run_project(home, "shop", "status").contains("compose-projects/shop-"));
}

#[test]
fn a_start_names_what_an_edited_file_does_not_change() {
    let temporary = tempfile::tempdir().expect("a folder");
    let home = temporary.path();
    let start = |topics: &str| {
        write_project(home, "shop", &format!("KAFKA_CREATE_TOPICS: '{topics}'"));
        run_project(home, "shop --data data", "status")
    };
    assert!(start("orders:1:3:compact").contains("orders is created: 1 partition, 1 replica"));
    let unchanged = start("orders:1:3:compact");
    assert!(!unchanged.contains("warning") && !unchanged.contains("created"), "{unchanged}");

    let edited = start("orders:2:1");
    for remedy in
        ["topics alter orders --partitions 2", "config alter topic orders --delete cleanup.policy"]
    {
        assert!(edited.contains(remedy), "{edited}");
    }

    write_project(home, "logs", "");
    assert_eq!(run(home, "data reset --yes --data data --compose logs", "").exit_code(), 2);
    assert_eq!(run(home, "data reset --yes --data data --compose shop", "").exit_code(), 0);
}
