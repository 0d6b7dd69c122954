//! The live host with a real client: what is acknowledged is there, whatever happens to one broker.

mod busy;
mod clients;
mod concurrent_commands;
mod counts;
pub(crate) mod crash_points;
mod full_disk;
mod hang_ups;
mod large;
mod shown_logs;

use crate::support::live::{
    consume, execute, execute_err, execute_ok, produce, run_faults_under_load, start,
};
use crate::support::{
    TIMEOUT, eventually, spawn_live_cluster, start_live_cluster, tolerant_settings,
};
use kafkarium_config::options::{ClusterOptions, Durability};
use kafkarium_engine::observe::EventKind;
use kafkarium_live::{BrokerExitReason, BrokerOrHostEvent, HostHistoryEvent};
use kafkarium_protocol::ids::BrokerId;
use std::io::{Read, Write};
use std::net::TcpStream;
use std::time::Duration;

#[test]
fn brokers_with_several_log_directories_keep_them() {
    let folder = tempfile::tempdir().expect("a folder");
    let open = |log_dirs| {
        spawn_live_cluster(folder.path(), ClusterOptions { log_dirs, ..ClusterOptions::default() })
    };
    let cluster = open(Some(3)).expect("starts");
    assert_eq!(cluster.wait_ready(TIMEOUT), Ok(()));
    execute_ok(&cluster, "topic create orders --partitions 6");
    produce(&cluster, "orders", 300);
    let before = consume(&cluster, "orders", 6, 300);
    execute_ok(&cluster, "kill 1");
    execute_ok(&cluster, "start 1");
    cluster.shut_down();
    drop(cluster);
    let stores =
        (2..=3).map(|dir| folder.path().join(format!("broker-1/log-dir-{dir}/store.redb")));
    assert!(stores.into_iter().all(|store| store.exists()));
    let fewer = open(Some(2)).map(|_| ()).expect_err("two would hide the third");
    assert!(fewer.to_string().contains("3 log directories"), "{fewer}");
    let cluster = open(None).expect("starts with all");
    assert_eq!(cluster.wait_ready(TIMEOUT), Ok(()));
    let sorted = |mut read: Vec<(i32, i64, u64)>| {
        read.sort_unstable();
        read
    };
    assert_eq!(sorted(consume(&cluster, "orders", 6, 300)), sorted(before));
}

#[test]
fn nothing_acknowledged_is_lost_when_brokers_die_and_come_back() {
    run_faults_under_load(
        Durability::Process,
        &[
            "kill leader of ordeal-0; start killed",
            "kill controller; start killed",
            "stop 1; start 1",
            "suspend 2; wait under-replicated > 0 --within 60s; resume 2",
            "powerloss 3; wait under-replicated > 0 --within 60s; start 3",
            "link cut 1 2,3; wait under-replicated > 0 --within 60s; heal",
            "kill 2; start 2",
            "restart controller",
        ],
    );
}

#[test]
fn a_leader_that_gets_nothing_from_the_controller_is_replaced() {
    let folder = tempfile::tempdir().expect("a folder");
    let options = ClusterOptions { dedicated_controllers: Some(1), ..ClusterOptions::default() };
    let cluster = start_live_cluster(folder.path(), options);

    for line in [
        "topic create orders --assignment 1:2:3",
        "produce orders --value before",
        "link cut 101 to 1",
        "wait isr orders-0 = 2,3 --within 60s",
        "produce orders --value after --within 60s",
        "heal",
        "wait isr orders-0 = 1,2,3 --within 60s",
    ] {
        execute_ok(&cluster, line);
    }
}

#[test]
fn nothing_acknowledged_is_lost_in_memory_and_with_every_write_synced() {
    run_faults_under_load(
        Durability::Memory,
        &["kill leader of ordeal-1; start killed", "powerloss 2; start 2"],
    );
    run_faults_under_load(
        Durability::Sync,
        &["kill leader of ordeal-1; start killed", "powerloss 2; start 2"],
    );
}

/// A batch on a broker's disk goes bad: its reader is refused by the CRC, another replica leads,
/// and the damaged one fetches its log again.
#[test]
fn a_corrupt_batch_is_detected_on_read_and_repaired_from_a_replica() {
    let folder = tempfile::tempdir().expect("a folder");
    let cluster = start(folder.path(), Durability::Process);
    execute_ok(&cluster, "topic create bad --partitions 1 --replicas 3");
    for number in 0..5 {
        execute_ok(&cluster, &format!("produce bad --value {number}"));
    }
    // An orderly stop flushes: what a broker reads then comes from its database.
    for id in 1..=3 {
        execute_ok(&cluster, &format!("restart {id}"));
        execute_ok(&cluster, "wait under-replicated = 0 --within 60s");
    }
    let leads = |id: &i32| execute(&cluster, &format!("expect leader bad-0 = {id}")).is_success();
    let leader = (1..=3).find(leads).expect("a leader");
    execute_ok(&cluster, &format!("disk corrupt {leader} --partition bad-0 --offset 3"));
    let read = consume(&cluster, "bad", 1, 5);
    assert_eq!(
        read.iter().map(|read| read.2).collect::<Vec<_>>(),
        [0, 1, 2, 3, 4],
        "another replica has it whole"
    );
    let count_events = |is_it: fn(&EventKind) -> bool| {
        let events = cluster.events_after(0).0.into_iter();
        events
            .filter(|event| {
                matches!(&event.kind, BrokerOrHostEvent::Broker(kind) if is_it(kind))
                    && event.id.broker.0 == leader
            })
            .count()
    };
    assert_eq!(
        count_events(|kind| matches!(kind, EventKind::LogDamaged { from: 3, until: Some(4), .. })),
        1
    );
    eventually("the repair", || {
        (count_events(|kind| matches!(kind, EventKind::LogRepaired { .. })) > 0).then_some(())
    });
    execute_ok(&cluster, "expect alive = 3");
    execute_ok(&cluster, "wait under-replicated = 0 --within 60s");
    // What is damaged while its broker is down is found as well.
    execute_ok(&cluster, &format!("stop {leader}"));
    let output =
        execute_ok(&cluster, &format!("disk corrupt {leader} --partition bad-0 --offset 2"));
    assert!(output.contains("the batch of bad-0 at offset 2 is damaged"), "{output}");
    execute_ok(&cluster, &format!("start {leader}"));
    execute_ok(&cluster, "wait under-replicated = 0 --within 60s");
    let replicas: Vec<String> = (0..3).map(|n| ((leader - 1 + n) % 3 + 1).to_string()).collect();
    execute_ok(&cluster, &format!("reassign start bad-0 --to {}", replicas.join(",")));
    execute_ok(&cluster, "elect preferred bad-0");
    execute_ok(&cluster, &format!("wait leader bad-0 = {leader} --within 60s"));
    assert_eq!(consume(&cluster, "bad", 1, 5).len(), 5);
    assert_eq!(
        count_events(|kind| matches!(kind, EventKind::LogDamaged { from: 2, until: Some(3), .. })),
        1
    );
    let reason =
        execute_err(&cluster, &format!("disk corrupt {leader} --partition bad-0 --offset 99"));
    assert!(reason.contains("no such batch"), "{reason}");
    let reason = execute_err(&cluster, "disk corrupt 1 --partition bad-9");
    assert_eq!(reason, "there is no partition bad-9");
}

#[test]
fn a_reader_finds_a_corrupt_batch_that_the_broker_also_has_in_memory() {
    let folder = tempfile::tempdir().expect("a folder");
    let cluster = start(folder.path(), Durability::Process);
    execute_ok(&cluster, "topic create bad --assignment 1:2:3");
    for number in 0..5 {
        execute_ok(&cluster, &format!("produce bad --value {number}"));
    }
    execute_ok(&cluster, "wait leader bad-0 = 1 --within 60s");

    execute_ok(&cluster, "disk corrupt 1 --partition bad-0 --offset 3");
    assert_eq!(consume(&cluster, "bad", 1, 5).len(), 5);
    execute_ok(&cluster, "expect leader bad-0 != 1");

    // The batch that it has fetched again is intact.
    execute_ok(&cluster, "wait under-replicated = 0 --within 60s");
    execute_ok(&cluster, "elect preferred bad-0");
    execute_ok(&cluster, "wait leader bad-0 = 1 --within 60s");
    assert_eq!(consume(&cluster, "bad", 1, 5).len(), 5);
    execute_ok(&cluster, "expect leader bad-0 = 1");
}

/// An isolated broker answers clients with old metadata; the host reports the present state.
#[test]
fn describe_ignores_the_stale_metadata_of_an_isolated_broker() {
    let folder = tempfile::tempdir().expect("a folder");
    let cluster = start(folder.path(), Durability::Memory);
    execute_ok(&cluster, "topic create orders --partitions 1 --replicas 3");
    execute_ok(&cluster, "link cut 1 2,3");
    execute_ok(&cluster, "wait isr orders-0 = 2,3 --within 60s");
    let output = execute_ok(&cluster, "topic describe orders");
    assert!(output.contains("isr 2,3") || output.contains("isr 3,2"), "{output}");
    assert!(execute_ok(&cluster, "quorum describe").contains("leader"));
}

/// Without a controller, `controller` means the next one.
#[test]
fn the_next_controller_is_waited_for() {
    let folder = tempfile::tempdir().expect("a folder");
    let cluster = start(folder.path(), Durability::Memory);
    execute_ok(&cluster, "topic create orders --partitions 1 --replicas 3");
    for _ in 0..2 {
        let first = execute_ok(&cluster, "kill controller");
        let second = execute_ok(&cluster, "suspend controller");
        assert_ne!(first[..8], second[..8], "another one: {first} {second}");
        execute_ok(&cluster, "heal");
        execute_ok(&cluster, "kill leader of orders-0");
        execute_ok(&cluster, "restart leader of orders-0");
        execute_ok(&cluster, "heal");
        execute_ok(&cluster, "wait under-replicated = 0 --within 60s");
    }
    assert_eq!(execute_err(&cluster, "kill leader of orders-7"), "there is no partition orders-7");
}

#[test]
fn a_full_disk_takes_its_broker_down_and_no_other() {
    let folder = tempfile::tempdir().expect("a folder");
    let cluster = start(folder.path(), Durability::Process);
    execute_ok(&cluster, "topic create orders --partitions 3 --replicas 3");
    execute_ok(&cluster, "disk full 2");
    produce(&cluster, "orders", 50);
    execute_ok(&cluster, "wait alive = 2 --within 60s");
    let crashed = cluster.events_after(0).0.into_iter().any(|event| {
        matches!(
            event.kind,
            BrokerOrHostEvent::Host(HostHistoryEvent::BrokerEnded {
                broker: BrokerId(2),
                reason: BrokerExitReason::Crashed { .. }
            })
        )
    });
    assert!(crashed, "and it says so");
    execute_ok(&cluster, "heal");
    execute_ok(&cluster, "wait alive = 3 --within 60s");
    assert_eq!(consume(&cluster, "orders", 3, 50).len(), 50);
}

#[test]
fn a_failing_disk_takes_its_broker_down_until_it_is_healed() {
    let folder = tempfile::tempdir().expect("a folder");
    let cluster = start(folder.path(), Durability::Process);
    execute_ok(&cluster, "topic create orders --partitions 3 --replicas 3");
    produce(&cluster, "orders", 20);
    execute_ok(&cluster, "disk fail 3");
    execute_ok(&cluster, "wait alive = 2 --within 60s");
    produce(&cluster, "orders", 30);
    execute_ok(&cluster, "undo");
    execute_ok(&cluster, "start 3");
    execute_ok(&cluster, "wait under-replicated = 0 --within 60s");
    assert_eq!(consume(&cluster, "orders", 3, 50).len(), 50);
}

#[test]
fn members_that_stay_are_stopped_killed_paused_and_slowed() {
    let folder = tempfile::tempdir().expect("a folder");
    let cluster = start(folder.path(), Durability::Process);
    execute_ok(&cluster, "topic create orders --partitions 4 --replicas 3");
    execute_ok(&cluster, "produce orders --rate 100/s");
    execute_ok(&cluster, "consume orders --group app --name one --session-timeout 2s");
    execute_ok(&cluster, "consume orders --group app --name two --session-timeout 2s");
    execute_ok(&cluster, "wait members app = 2 --within 60s");
    execute_ok(&cluster, "wait state app = stable --within 60s");
    execute_ok(&cluster, "wait committed app orders-0 > 0 --within 60s");
    execute_ok(&cluster, "consume slow one 1/s");
    execute_ok(&cluster, "wait lag app > 200 --within 60s");
    execute_ok(&cluster, "consume resume one");
    execute_ok(&cluster, "wait lag app < 200 --within 60s");
    execute_ok(&cluster, "consume pause two");
    execute_ok(&cluster, "wait members app = 1 --within 60s");
    execute_ok(&cluster, "consume resume two");
    execute_ok(&cluster, "wait members app = 2 --within 60s");
    execute_ok(&cluster, "consume kill two");
    execute_ok(&cluster, "wait members app = 1 --within 60s");
    assert_eq!(execute_ok(&cluster, "consume stop"), "stopped one");
    execute_ok(&cluster, "wait state app = empty --within 60s");
}

#[test]
fn slow_disks_on_all_brokers_do_not_shrink_the_isr() {
    let folder = tempfile::tempdir().expect("a folder");
    // Whether a slow disk counts as a slow follower is the question, and not how busy this machine
    // is.
    let options = ClusterOptions { settings: tolerant_settings(3), ..ClusterOptions::default() };
    let cluster = start_live_cluster(folder.path(), options);
    execute_ok(&cluster, "topic create orders --partitions 3 --replicas 3");
    execute_ok(&cluster, "disk slow 1,2,3 100ms");
    execute_ok(&cluster, "produce orders --count 120 --size 900KiB");
    execute_ok(&cluster, "heal");
    assert_eq!(
        execute_ok(&cluster, "wait under-replicated = 0 --within 60s"),
        "under-replicated is 0."
    );
    let shrunk = |kind: &BrokerOrHostEvent| {
        matches!(kind, BrokerOrHostEvent::Broker(EventKind::IsrChanged { shrunk: true, .. }))
    };
    assert!(
        !cluster.events_after(0).0.iter().any(|event| shrunk(&event.kind)),
        "no follower fell behind"
    );
}

#[test]
fn a_replaced_disk_fills_again() {
    let folder = tempfile::tempdir().expect("a folder");
    let cluster = start(folder.path(), Durability::Process);
    execute_ok(&cluster, "topic create orders --partitions 1 --replicas 3");
    produce(&cluster, "orders", 500);
    execute_ok(&cluster, "wipe 3");
    execute_ok(&cluster, "start 3");
    execute_ok(&cluster, "wait isr orders-0 = 1,2,3 --within 60s");
    assert_eq!(consume(&cluster, "orders", 1, 500).len(), 500);
    let reason = execute_err(&cluster, "wipe 1,2");
    assert!(reason.contains("left on 1 of 3 voters, and 2 must have it"), "{reason}");
    execute_ok(&cluster, "expect alive = 3");
    // Each in its turn, once the quorum has taken the last one in.
    for id in [1, 2, 3] {
        eventually("the one before it votes", || {
            execute(&cluster, &format!("wipe {id}")).is_success().then_some(())
        });
        execute_ok(&cluster, &format!("start {id}"));
        execute_ok(&cluster, "wait under-replicated = 0 --within 60s");
    }
    assert_eq!(consume(&cluster, "orders", 1, 500).len(), 500);
}

/// If a client does not read responses, its requests wait, instead of filling the memory.
#[test]
fn a_client_that_does_not_read_is_not_read_from() {
    let folder = tempfile::tempdir().expect("a folder");
    let cluster = start(folder.path(), Durability::Memory);
    let address = cluster.bootstrap_servers().split(',').next().expect("one").to_owned();
    let mut stream = TcpStream::connect(&address).expect("connects");
    stream.set_write_timeout(Some(Duration::from_secs(1))).expect("set");
    stream.set_read_timeout(Some(TIMEOUT)).expect("set");
    let requests = [0, 0, 0, 10, 0, 18, 0, 0, 0, 0, 0, 1, 0xFF, 0xFF].repeat(1_000);
    let mut written = 0;
    while let Ok(count) = stream.write(&requests[written % requests.len()..]) {
        written += count;
        assert!(written < 40_000_000, "more and more is read");
    }
    let mut responses = vec![0; 1024 * 1024];
    stream.set_write_timeout(Some(Duration::from_millis(10))).expect("set");
    while stream.write(&requests[written % requests.len()..]).is_err() {
        stream.read_exact(&mut responses).expect("what was asked is answered, and it goes on");
    }
}

/// Who leads after a broker was away is for the user to see, even right after the start.
#[test]
fn a_broker_killed_right_after_the_start_does_not_get_its_leaders_back() {
    let folder = tempfile::tempdir().expect("a folder");
    let cluster = start(folder.path(), Durability::Process);
    // The restore waits while the preferred leader is out of sync. Broker 4 is no voter, so the
    // quorum survives the second kill.
    execute_ok(&cluster, "broker add");
    execute_ok(&cluster, "topic create orders --assignment 4:1:2");
    execute_ok(&cluster, "kill 4");
    execute_ok(&cluster, "wait isr orders-0 = 1,2 --within 60s");
    let restore = cluster.restore_preferred_leaders().expect("a thread");
    execute_ok(&cluster, "kill 1");
    execute_ok(&cluster, "wait leader orders-0 = 2 --within 60s");
    execute_ok(&cluster, "start 1");
    execute_ok(&cluster, "start 4");
    execute_ok(&cluster, "wait isr orders-0 = 1,2,4 --within 60s");

    // A restore that had not given up would now elect broker 4, and end after that.
    restore.join().expect("no panic");
    execute_ok(&cluster, "expect leader orders-0 = 2");
}

#[test]
fn a_running_move_does_not_keep_other_partitions_from_their_preferred_leaders() {
    let folder = tempfile::tempdir().expect("a folder");
    let cluster = start(folder.path(), Durability::Process);
    execute_ok(&cluster, "broker add");
    execute_ok(&cluster, "topic create orders --assignment 1:2:3");
    execute_ok(&cluster, "topic create moved --assignment 2");
    execute_ok(&cluster, "stop 4");
    execute_ok(&cluster, "reassign start moved-0 --to 2,4");
    execute_ok(&cluster, "restart 1");
    execute_ok(&cluster, "wait isr orders-0 = 1,2,3 --within 60s");
    execute_ok(&cluster, "wait leader orders-0 = 2 --within 60s");

    cluster.restore_preferred_leaders();
    execute_ok(&cluster, "wait leader orders-0 = 1 --within 60s");
    execute_ok(&cluster, "expect isr moved-0 = 2");
}

#[test]
fn a_batch_that_only_the_journal_has_can_be_corrupted() {
    let folder = tempfile::tempdir().expect("a folder");
    let cluster = start(folder.path(), Durability::Process);
    execute_ok(&cluster, "topic create bad --assignment 1:2:3");
    execute_ok(&cluster, "produce bad --value new");
    execute_ok(&cluster, "kill 2");

    for id in [1, 2] {
        let output = execute_ok(&cluster, &format!("disk corrupt {id} --partition bad-0"));
        assert!(output.contains("the batch of bad-0 at offset 0 is damaged"), "{output}");
    }
}
