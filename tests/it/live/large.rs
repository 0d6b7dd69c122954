//! A live cluster with more partitions than one snapshot has.

use super::{execute_ok, start_with};
use kafkarium_cluster::options::Durability;

/// Snapshots of a large cluster have its partitions in turn, which must not make a condition wait for its turn.
#[test]
fn a_condition_in_a_large_cluster_has_the_present_offsets() {
    let folder = tempfile::tempdir().expect("a folder");
    // On a busy machine, a step over so many partitions outlasts the default timeouts, and the brokers fence each other.
    let timeouts = [
        "broker.session.timeout.ms=9000",
        "controller.quorum.fetch.timeout.ms=5000",
        "controller.quorum.election.timeout.ms=1000",
    ];
    let cluster = start_with(folder.path(), Durability::Memory, &timeouts);
    for number in 0..10 {
        execute_ok(&cluster, &format!("topic create many{number} --partitions 250 --replicas 1"));
    }
    for topic in ["a", "z"] {
        execute_ok(&cluster, &format!("topic create {topic} --assignment 1:2:3"));
    }
    let mut lag = 0;
    for topic in ["a", "z"] {
        execute_ok(&cluster, &format!("produce {topic} --value x"));
        execute_ok(&cluster, &format!("group reset billing {topic} --to earliest --execute"));
        for end in 2..=4 {
            execute_ok(&cluster, &format!("produce {topic} --value x"));
            execute_ok(&cluster, &format!("expect lag billing = {}", lag + end));
        }
        for end in 5..=7 {
            execute_ok(&cluster, &format!("produce {topic} --value x"));
            execute_ok(&cluster, &format!("expect log-end {topic}-0 = {end}"));
        }
        lag += 7;
    }
    execute_ok(&cluster, "kill 2");
    execute_ok(&cluster, "wait leaderless > 800 --within 60s");
    execute_ok(&cluster, "wait isr z-0 = 1,3 --within 60s");
    execute_ok(&cluster, "wait under-replicated >= 2 --within 60s");
}
