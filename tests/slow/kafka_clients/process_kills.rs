//! SIGKILL of the program under load: acknowledged records are there after a restart.

use super::load::{Load, PARTITIONS};
use super::replicas;
use crate::support::kafka_clients::create_topic;
use crate::support::{ServerProcess, env_number};

fn kill_repeatedly(mode: &str, kills: u64) {
    let mut server = ServerProcess::start(&[&format!("--durability={mode}")]);
    create_topic(&server, "orders", PARTITIONS);
    let mut load = Load::start(&server, "orders");
    let mut opened = Vec::new();
    for _ in 0..kills {
        load.await_progress(&server, "between two kills");
        server.kill_process();
        server.start_process();
        opened.push(server.startup_time);
    }
    load.await_progress(&server, "after the last kill");
    let (acknowledged, gap) = load.stop();
    assert!(!server.stderr().contains("damaged"), "{}", server.stderr());
    load.verify(&server);
    server.ctl("wait under-replicated = 0 --within 60s");
    replicas::assert_equal(&server, "orders", PARTITIONS);
    opened.sort();
    let middle = opened[opened.len() / 2];
    let longest = opened[opened.len() - 1];
    println!(
        "mode {mode}: {kills} kills, {acknowledged} records acknowledged, open again in {middle:.2?} (median), {longest:.2?} at most; \
         at most {gap:.2?} without an acknowledgement"
    );
}

#[test]
fn nothing_acknowledged_is_lost_when_the_program_is_killed_in_mode_process() {
    kill_repeatedly("process", env_number("PROCESS_KILLS", 3));
}

#[test]
fn nothing_acknowledged_is_lost_when_the_program_is_killed_in_mode_sync() {
    kill_repeatedly("sync", env_number("SYNC_KILLS", 3));
}

/// Two of three brokers have everything, and the third fetches it from them.
#[test]
fn a_lost_store_is_rebuilt_from_the_other_brokers() {
    let mut server = ServerProcess::start(&["--durability=process"]);
    create_topic(&server, "orders", PARTITIONS);
    server.kill_process();
    server.damage_store(2);
    server.start_process();
    server.ctl("wait under-replicated = 0 --within 60s");
}

#[test]
fn a_damaged_store_is_reported_in_one_line_that_counts_internal_partitions() {
    let mut server = ServerProcess::start(&["--durability=process"]);
    server.ctl("topic create orders --partitions 2");
    server.ctl("produce orders --value lamp");
    server.ctl("consume orders --group billing --max 1");
    server.stop_process();
    server.damage_store(2);
    server.start_process();
    server.ctl("wait under-replicated = 0 --within 60s");
    server.stop_process();

    let stderr = server.stderr();
    let is_about_damage = |line: &&str| line.contains("damaged") || line.contains("lack");
    let lines: Vec<&str> = stderr.lines().filter(is_about_damage).collect();
    let [line] = lines[..] else { panic!("{stderr}") };
    assert!(line.starts_with("kafkarium: the store of broker 2 is damaged: "), "{line}");
    assert!(line.ends_with("of orders-1 and records of 50 internal partitions"), "{line}");
}
