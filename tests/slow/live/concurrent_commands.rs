//! Commands that change the life of brokers at the same moment.

use crate::support::live::{execute, execute_ok, start};
use crate::support::{eventually, start_live_cluster};
use kafkarium_config::options::{ClusterOptions, Durability};
use kafkarium_live::LiveCluster;
use std::sync::Barrier;
use std::thread;

const COMMANDS: [&str; 7] = ["wipe", "kill", "stop", "start", "suspend", "heal", "broker remove"];

/// Runs two lines at the same moment. Returns whether each has succeeded.
fn execute_at_once(cluster: &LiveCluster, lines: [&str; 2]) -> [bool; 2] {
    let barrier = &Barrier::new(lines.len());
    thread::scope(|scope| {
        let threads = lines.map(|line| {
            scope.spawn(move || {
                barrier.wait();
                execute(cluster, line).is_success()
            })
        });
        threads.map(|thread| thread.join().expect("no panic"))
    })
}

/// Checks that every broker runs, and that the three first ones vote and have all records.
fn assert_whole(cluster: &LiveCluster, after: &str) {
    for condition in ["controller != none", "isr orders-0 = 1,2,3", "faults = 0"] {
        let reply = execute(cluster, &format!("wait {condition} --within 60s"));
        assert!(reply.is_success(), "{after}: {reply:?}");
    }
    eventually(&format!("all brokers run after {after}"), || {
        let brokers = execute_ok(cluster, "broker list");
        brokers.lines().all(|line| line.ends_with("running")).then_some(())
    });
    assert!(execute_ok(cluster, "consume orders").contains("kept"), "{after}");
}

fn start_with_record(folder: &std::path::Path) -> LiveCluster {
    let cluster = start_live_cluster(folder, ClusterOptions::default());
    execute_ok(&cluster, "topic create orders --assignment 1:2:3");
    execute_ok(&cluster, "produce orders --value kept");
    cluster
}

fn restart_folder(cluster: LiveCluster, folder: &std::path::Path) -> LiveCluster {
    cluster.shut_down();
    drop(cluster);
    start_live_cluster(folder, ClusterOptions::default())
}

#[test]
fn heal_makes_the_cluster_whole_after_each_pair_of_commands() {
    let folder = tempfile::tempdir().expect("a folder");
    let mut cluster = start_with_record(folder.path());

    let mut has_fourth = false;
    for (index, first) in COMMANDS.into_iter().enumerate() {
        for second in &COMMANDS[index..] {
            // Only a broker that does not vote can be removed.
            if !has_fourth {
                execute_ok(&cluster, "broker add");
            }
            if [first, second].contains(&"start") {
                execute_ok(&cluster, "kill 4");
            }

            let lines = [first, second]
                .map(|name| if name == "heal" { name.to_owned() } else { format!("{name} 4") });
            let results = execute_at_once(&cluster, [&lines[0], &lines[1]]);
            has_fourth =
                !(*second == "broker remove" && (results[1] || (first == *second && results[0])));

            let after = format!("{lines:?}");
            execute_ok(&cluster, "heal");
            assert_whole(&cluster, &after);
            let count = execute_ok(&cluster, "broker list").lines().count();
            assert_eq!(count, 3 + usize::from(has_fourth), "{after}");
        }

        cluster = restart_folder(cluster, folder.path());
        assert_whole(&cluster, &format!("the pairs with `{first}`, and a restart"));
    }
}

#[test]
fn only_one_of_two_wipes_passes_the_guard_of_the_quorum() {
    for _ in 0..5 {
        let folder = tempfile::tempdir().expect("a folder");
        let cluster = start_with_record(folder.path());
        let [first, second] = execute_at_once(&cluster, ["wipe 2", "wipe 3"]);
        assert_ne!(first, second);

        execute_ok(&cluster, "heal");
        assert_whole(&cluster, "two wipes");
        assert_whole(&restart_folder(cluster, folder.path()), "two wipes and a restart");
    }
}

#[test]
fn chaos_continues_after_another_command_has_started_its_broker() {
    let folder = tempfile::tempdir().expect("a folder");
    let cluster = start(folder.path(), Durability::Memory);

    let mut has_started = false;
    thread::scope(|scope| {
        let chaos = scope.spawn(|| execute_ok(&cluster, "chaos --seed 1 --for 15s"));
        eventually("the end of chaos", || {
            has_started |= execute(&cluster, "start killed").is_success();
            chaos.is_finished().then_some(())
        });
    });
    assert!(has_started, "this seed ends no broker");
}
