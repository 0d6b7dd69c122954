//! A live cluster with more partitions than one snapshot has.

use super::{done, start};
use kafkarium::cluster::hosts::options::Durability;

/// Snapshots of a large cluster have its partitions in turn, which must not make a condition wait for its turn.
#[test]
fn a_condition_in_a_large_cluster_has_the_present_offsets() {
    let folder = tempfile::tempdir().expect("a folder");
    let cluster = start(folder.path(), Durability::Memory);
    done(&cluster, "topic create many --partitions 2500 --replicas 1");
    for topic in ["a", "z"] {
        done(&cluster, &format!("topic create {topic} --assignment 1:2:3"));
    }
    let mut lag = 0;
    for topic in ["a", "z"] {
        done(&cluster, &format!("produce {topic} --value x"));
        done(&cluster, &format!("group reset billing {topic} --to earliest --execute"));
        for end in 2..=4 {
            done(&cluster, &format!("produce {topic} --value x"));
            done(&cluster, &format!("expect lag billing = {}", lag + end));
        }
        for end in 5..=7 {
            done(&cluster, &format!("produce {topic} --value x"));
            done(&cluster, &format!("expect log-end {topic}-0 = {end}"));
        }
        lag += 7;
    }
    done(&cluster, "kill 2");
    done(&cluster, "wait leaderless > 800 --within 60s");
    done(&cluster, "wait isr z-0 = 1,3 --within 60s");
    done(&cluster, "wait under-replicated >= 2 --within 60s");
}
