//! The retention of one start beside the topics of others.

use crate::support::projects::run;
use crate::support::{assert_contains, free_ports, tolerant_flags};
use std::fs;
use std::path::Path;

/// Starts one broker, and returns what the start and these commands have printed.
fn start(home: &Path, options: &str, commands: &str) -> String {
    let flags = tolerant_flags().collect::<Vec<_>>().join(" ");
    let line = format!("up --plain --empty --brokers 1 --port {} {flags} {options}", free_ports(1));
    run(home, line.trim_end(), &format!("{commands}\n")).assert_success().printed()
}

#[test]
fn in_the_default_folder_the_retention_of_a_file_applies_only_to_new_topics() {
    let temporary = tempfile::tempdir().expect("a folder");
    let home = temporary.path();
    fs::write(home.join("other.properties"), "log.retention.ms=1\n").expect("written");
    start(home, "", "produce mine --value tea");

    let commands = "produce theirs --value milk\nwait log-start theirs-0 = 1 --within 60s\n\
                    consume mine";
    let printed = start(home, "--config other.properties", commands);
    assert_contains(&printed, "log.retention.ms=1 applies only to new topics");
    assert_contains(&printed, "mine-0@0 tea");

    let named = "--config other.properties --data .local/share/kafkarium";
    start(home, named, "wait log-start mine-0 = 1 --within 60s");
}

#[test]
fn a_remembered_cleanup_policy_stays_with_the_topics_that_had_it() {
    let temporary = tempfile::tempdir().expect("a folder");
    let home = temporary.path();
    let topics = "topic create state\ntopic create log --set cleanup.policy=delete";
    start(home, "--set log.cleanup.policy=compact", topics);

    let printed = start(home, "", "produce second --value keyless");
    assert_contains(&printed, "existing topics keep cleanup.policy=compact");

    let describe = ["state", "log", "second", "third"]
        .map(|topic| format!("config describe topic {topic} --all"))
        .join("\n");
    let printed = start(home, "", &format!("topic create third\n{describe}"));
    let policies = printed.lines().filter_map(|line| line.strip_prefix("cleanup.policy = "));
    assert_eq!(
        policies.collect::<Vec<_>>(),
        ["compact (topic)", "delete (topic)", "delete (topic)", "delete (default)"]
    );
    assert!(!printed.contains("earlier start"), "{printed}");
}
