//! A live cluster with more partitions than one snapshot has.

use crate::support::live::execute_ok;
use crate::support::{start_live_cluster, tolerant_settings};
use kafkarium_config::options::{ClusterOptions, Durability};

/// Snapshots of a large cluster have its partitions in turn, which must not make a condition wait
/// for its turn.
#[test]
fn a_condition_in_a_large_cluster_has_the_present_offsets() {
    let folder = tempfile::tempdir().expect("a folder");
    // On a busy machine, a step over so many partitions takes seconds.
    let settings = tolerant_settings(3);
    let options =
        ClusterOptions { durability: Durability::Memory, settings, ..ClusterOptions::default() };
    let cluster = start_live_cluster(folder.path(), options);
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
