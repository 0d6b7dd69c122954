//! The live host: a real client through a stop and a failover, the replies of commands, and clients
//! that misbehave.

mod accounts;
mod changes;
mod clients;
mod console;

use crate::support::live::{
    consume, execute, execute_err, execute_ok, produce, reply_data, run_faults_under_load, start,
};
use crate::support::{TIMEOUT, eventually, spawn_live_cluster, start_live_cluster};
use kafkarium_command::values::ByteSize;
use kafkarium_config::options::{ClusterOptions, Durability};
use kafkarium_engine::observe::EventKind;
use kafkarium_live::{BrokerOrHostEvent, HostHistoryEvent, LiveBackend, LiveCluster};
use kafkarium_protocol::ids::BrokerId;
use kafkarium_view::{ConsoleBackend, ViewRequest};
use std::io::{Read, Write};
use std::net::TcpStream;
use std::time::{Duration, Instant};

#[test]
fn a_real_client_produces_and_consumes_and_the_data_outlive_a_stop() {
    let folder = tempfile::tempdir().expect("a folder");
    let cluster = start(folder.path(), Durability::Process);
    produce(&cluster, "orders", 1_000);
    let before = consume(&cluster, "orders", 1, 1_000);
    assert_eq!(
        before.iter().map(|read| read.2).collect::<Vec<_>>(),
        (0..1_000).collect::<Vec<_>>()
    );
    cluster.shut_down();
    assert_no_controlled_shutdown(&cluster);
    drop(cluster);

    let cluster = start(folder.path(), Durability::Process);
    assert_eq!(consume(&cluster, "orders", 1, 1_000), before);
    assert_eq!(count_clean_starts(&cluster), 3, "every store was closed cleanly");
}

/// While time is paused no timeout of a broker expires, so a stop that waited for one would never
/// end.
#[test]
fn a_cluster_stops_without_waiting_for_a_timeout() {
    let folder = tempfile::tempdir().expect("a folder");
    let cluster = start(folder.path(), Durability::Process);
    execute_ok(&cluster, "topic create orders --partitions 1 --replicas 3");
    execute_ok(&cluster, "produce orders --count 10");
    execute_ok(&cluster, "pause");

    let stop = std::thread::spawn(move || {
        cluster.shut_down();
        assert_no_controlled_shutdown(&cluster);
    });
    eventually("the end of the stop", || stop.is_finished().then_some(()));
    stop.join().expect("no panic");

    assert_eq!(count_clean_starts(&start(folder.path(), Durability::Process)), 3);
}

/// The last brokers have no controller, so their controlled shutdown would last until the host's
/// timeout.
fn assert_no_controlled_shutdown(cluster: &LiveCluster) {
    let events = cluster.events_after(0).0;
    let stopping = events.iter().find(|event| {
        matches!(event.kind, BrokerOrHostEvent::Host(HostHistoryEvent::BrokerStopping { .. }))
    });
    assert!(stopping.is_none(), "{stopping:?}");
}

fn count_clean_starts(cluster: &LiveCluster) -> usize {
    let events = cluster.events_after(0).0;
    let clean = events.iter().filter(|event| {
        matches!(event.kind, BrokerOrHostEvent::Broker(EventKind::Started { was_clean: true }))
    });
    clean.count()
}

#[test]
fn a_real_client_writes_through_a_failover_and_reads_every_record_once() {
    run_faults_under_load(
        Durability::Process,
        &["kill leader of ordeal-0; wait under-replicated > 0 --within 60s; start killed"],
    );
}

#[test]
fn reading_missing_partitions_or_offsets_ends_with_a_result() {
    let folder = tempfile::tempdir().expect("a folder");
    let cluster = start(folder.path(), Durability::Memory);
    execute_ok(&cluster, "topic create orders --partitions 2 --replicas 3");
    execute_ok(&cluster, "produce orders --count 10");
    let reason = execute_err(&cluster, "consume orders --partition 7");
    assert!(reason.contains("orders has 2 partitions: there is no 7"), "{reason}");
    assert_eq!(
        execute_ok(&cluster, "consume orders --from 1000")
            .lines()
            .filter(|line| line.contains('@'))
            .count(),
        0
    );
    execute_ok(&cluster, "topic delete-records orders-0 --before 2");
    let read = execute_ok(&cluster, "consume orders --partition 0 --from 1 --max 1");
    assert!(
        read.starts_with("orders-0@2 "),
        "what is older than the first record begins with it: {read}"
    );
}

/// Nobody has asked for the port that it had.
#[test]
fn a_cluster_that_takes_free_ports_takes_others_when_its_own_are_taken() {
    let folder = tempfile::tempdir().expect("a folder");
    let start = || {
        start_live_cluster(
            folder.path(),
            ClusterOptions { first_port: 0, ..ClusterOptions::default() },
        )
    };
    let cluster = start();
    let before = cluster.bootstrap_servers();
    cluster.shut_down();
    drop(cluster);
    let taken = before.split(',').nth(1).expect("the second's");
    // A child process of another test has a copy of each socket until it executes its program.
    let _holder = eventually("the port is free", || std::net::TcpListener::bind(taken).ok());
    let after = start().bootstrap_servers();
    let same = before.split(',').zip(after.split(',')).map(|(before, after)| before == after);
    assert_eq!(same.collect::<Vec<_>>(), [true, false, true]);
}

/// Whoever deletes a topic wants its records gone: they are no loss, and the load that wrote them
/// does not bring it back.
#[test]
fn a_deleted_topic_takes_its_load_with_it_and_loses_nothing() {
    let folder = tempfile::tempdir().expect("a folder");
    let cluster = start(folder.path(), Durability::Memory);
    execute_ok(&cluster, "topic create short --partitions 2 --replicas 3");
    execute_ok(&cluster, "produce short --rate 200/s");
    let backend = &mut LiveBackend::open(&cluster).expect("a port");
    let acked = |backend: &mut LiveBackend| {
        backend.view(&ViewRequest::default()).ledger.map_or(0, |ledger| ledger.acked)
    };
    eventually("acknowledgements", || (acked(backend) >= 100).then_some(()));
    execute_ok(&cluster, "topic delete short");
    // Whatever was under way has ended when another load has been read.
    execute_ok(&cluster, "topic create other --partitions 1 --replicas 3");
    let before = acked(backend);
    execute_ok(&cluster, "produce other --rate 200/s");
    eventually("acknowledgements of the other load", || {
        (acked(backend) >= before + 200).then_some(())
    });
    assert_eq!(execute_ok(&cluster, "expect lost = 0"), "lost is 0.");
    assert!(!execute_ok(&cluster, "topic list").contains("short"));
}

#[test]
fn commands_report_their_effect_or_their_error() {
    let folder = tempfile::tempdir().expect("a folder");
    let cluster = start(folder.path(), Durability::Process);
    assert_eq!(execute_ok(&cluster, "kill 2"), "Broker 2 is dead.");
    assert_eq!(execute_err(&cluster, "kill 2"), "broker 2 does not run");
    assert_eq!(execute_err(&cluster, "kill 7"), "there is no broker 7");
    assert!(execute_ok(&cluster, "undo").contains("Broker 2 is up."));
    assert_eq!(execute_ok(&cluster, "wait alive = 3 --within 60s"), "alive is 3.");
    assert_eq!(execute_err(&cluster, "undo"), "there is nothing to undo");
    execute_ok(&cluster, "link cut 1 2");
    execute_ok(&cluster, "kill 3");
    execute_ok(&cluster, "start killed");
    assert!(
        execute_ok(&cluster, "undo").starts_with("`link heal 1 2`"),
        "the other was taken back by hand"
    );
    execute_ok(&cluster, "link cut 1 2");
    execute_ok(&cluster, "disk slow 3 5ms");
    execute_ok(&cluster, "clock skew 1 +5s");
    assert_eq!(execute_ok(&cluster, "expect faults = 3"), "faults is 3.");
    execute_ok(&cluster, "undo");
    assert_eq!(execute_ok(&cluster, "expect faults = 2"), "faults is 2.");
    execute_ok(&cluster, "heal");
    assert_eq!(execute_ok(&cluster, "expect faults = 0"), "faults is 0.");
    // If broker 1 or 2 is the controller, the cut may have fenced the other.
    execute_ok(&cluster, "wait alive = 3 --within 60s");
    execute_ok(&cluster, "pause");
    assert!(execute_err(&cluster, "topic create late").contains("paused"));
    execute_ok(&cluster, "run");
    execute_ok(&cluster, "topic create mine --partitions 2");
    let output = execute_ok(&cluster, "produce mine --value hello --partition 1");
    assert_eq!(output, "Sent 1 record to mine-1 at offset 0");
    assert!(execute_ok(&cluster, "consume mine").contains("mine-1@0 hello"));
    assert_eq!(execute_ok(&cluster, "broker add"), "Broker 4 is up.");
    assert!(execute_err(&cluster, "broker remove 1").contains("votes"));
    assert_eq!(
        execute_ok(&cluster, "broker remove 4"),
        "Broker 4 is no longer part of the cluster."
    );
    assert_eq!(cluster.bootstrap_servers().split(',').count(), 3);
}

#[test]
fn a_memory_limit_lets_the_oldest_records_go_and_the_newest_in() {
    let folder = tempfile::tempdir().expect("a folder");
    let memory_limit = Some(ByteSize(6 << 20));
    let options = ClusterOptions {
        durability: Durability::Memory,
        memory_limit,
        ..ClusterOptions::default()
    };
    let cluster = start_live_cluster(folder.path(), options);
    execute_ok(&cluster, "topic create orders --partitions 1 --replicas 3");
    // Four times what each broker may hold.
    execute_ok(&cluster, "produce orders --count 800 --size 10KiB");
    let first = execute_ok(&cluster, "consume orders --max 1");
    assert!(!first.starts_with("orders-0@0 "), "the oldest are gone: {}", &first[..20]);
    assert!(
        execute_ok(&cluster, "consume orders --from -1 --partition 0").starts_with("orders-0@799 ")
    );
}

/// Asks for the versions of the APIs, under a number.
fn send_api_versions(stream: &mut TcpStream, number: u8) {
    stream.write_all(&[0, 0, 0, 10, 0, 18, 0, 0, 0, 0, 0, number, 0xFF, 0xFF]).expect("written");
}

/// The number of the next answer, if there is one within `limit`.
fn read_correlation_id(stream: &mut TcpStream, limit: Duration) -> Option<u8> {
    stream.set_read_timeout(Some(limit)).expect("set");
    let mut head = [0; 4];
    match stream.read_exact(&mut head) {
        Err(error)
            if matches!(
                error.kind(),
                std::io::ErrorKind::WouldBlock | std::io::ErrorKind::TimedOut
            ) =>
        {
            None
        }
        outcome => {
            outcome.expect("neither closed nor reset");
            let mut rest = vec![0; u32::from_be_bytes(head) as usize];
            stream.read_exact(&mut rest).expect("the whole of it");
            Some(rest[3])
        }
    }
}

/// A cut link is silent, keeps its connections, and continues when it is healed; a slow one keeps
/// the order.
#[test]
fn a_link_to_clients_has_its_faults() {
    const SILENCE: Duration = Duration::from_millis(300);
    let folder = tempfile::tempdir().expect("a folder");
    let cluster = start(folder.path(), Durability::Memory);
    let servers = cluster.bootstrap_servers();
    let mut connections: Vec<TcpStream> =
        servers.split(',').map(|address| TcpStream::connect(address).expect("connects")).collect();
    let [first, second, ..] = &mut connections[..] else { panic!("three brokers") };
    send_api_versions(first, 1);
    assert_eq!(read_correlation_id(first, TIMEOUT), Some(1));
    for (number, line) in
        [(2, "link cut 1 clients"), (3, "link cut 1>clients"), (4, "link hold clients to 1")]
    {
        execute_ok(&cluster, line);
        send_api_versions(first, number);
        assert_eq!(read_correlation_id(first, SILENCE), None, "{line}");
        send_api_versions(second, number);
        assert_eq!(read_correlation_id(second, TIMEOUT), Some(number), "the others are served");
        assert!(execute(&cluster, "expect faults = 1").is_success(), "{line}");
        execute_ok(&cluster, if number == 4 { "link release clients to 1" } else { "undo" });
        assert_eq!(read_correlation_id(first, TIMEOUT), Some(number), "{line}");
    }
    execute_ok(&cluster, "link delay 1 clients 120ms --jitter 30ms");
    let started = Instant::now();
    (5..9).for_each(|number| send_api_versions(first, number));
    assert_eq!(
        (5..9).map(|_| read_correlation_id(first, TIMEOUT)).collect::<Vec<_>>(),
        [5, 6, 7, 8].map(Some)
    );
    let late = started.elapsed();
    assert!(late >= Duration::from_millis(240), "there and back: {late:?}");
    execute_ok(&cluster, "link heal 1 clients");
    execute_ok(&cluster, "link throttle clients to 1 100B/s");
    let started = Instant::now();
    (9..12).for_each(|number| send_api_versions(first, number));
    // What was under way stays so, and what comes after it stays behind it.
    assert_eq!(read_correlation_id(first, TIMEOUT), Some(9));
    execute_ok(&cluster, "heal");
    send_api_versions(first, 12);
    assert_eq!(
        (10..13).map(|_| read_correlation_id(first, TIMEOUT)).collect::<Vec<_>>(),
        [10, 11, 12].map(Some)
    );
    assert!(started.elapsed() >= Duration::from_millis(250), "thrice ten bytes at 100 a second");
    assert_eq!(execute_ok(&cluster, "expect faults = 0"), "faults is 0.");
}

#[test]
fn a_broker_may_be_restarted_by_two_at_once_and_two_be_added() {
    let folder = tempfile::tempdir().expect("a folder");
    let cluster = start(folder.path(), Durability::Memory);
    let steps = || {
        ["restart 1", "restart 1", "restart 1", "broker add"]
            .map(|line| drop(execute(&cluster, line)))
    };
    std::thread::scope(|scope| (0..2).for_each(|_| drop(scope.spawn(steps))));
    execute_ok(&cluster, "wait alive = 5 --within 60s");
    assert!(execute_err(&cluster, "disk full 1").contains("no disk"), "nothing would come of it");
}

#[test]
fn a_cluster_that_was_stopped_comes_back_with_its_leaders_where_they_belong() {
    let folder = tempfile::tempdir().expect("a folder");
    let cluster = start(folder.path(), Durability::Process);
    execute_ok(&cluster, "topic create orders --assignment 1:2:3,2:3:1,3:1:2");
    cluster.shut_down();
    drop(cluster);
    let cluster = start(folder.path(), Durability::Process);
    cluster.restore_preferred_leaders();
    for (partition, leader) in [1, 2, 3].into_iter().enumerate() {
        execute_ok(&cluster, &format!("wait leader orders-{partition} = {leader} --within 60s"));
    }
}

/// A start that ran into its timeout would report a broker that is still fenced, and not the crash.
#[test]
fn a_broker_that_cannot_open_its_store_is_reported_at_once() {
    let folder = tempfile::tempdir().expect("a folder");
    start(folder.path(), Durability::Process).shut_down();
    let database = folder.path().join("broker-2/store.redb");
    std::fs::remove_file(&database)
        .and_then(|()| std::fs::create_dir(&database))
        .expect("a folder in its place");
    let cluster = spawn_live_cluster(folder.path(), ClusterOptions::default()).expect("starts");
    let error = cluster.wait_ready(TIMEOUT).expect_err("broker 2 has no store");
    assert!(error.is_final && error.reason.contains("broker 2 crashed: "), "{error}");
    let ended = |kind: &BrokerOrHostEvent| {
        matches!(
            kind,
            BrokerOrHostEvent::Host(HostHistoryEvent::BrokerEnded { broker: BrokerId(2), .. })
        )
    };
    assert!(cluster.events_after(0).0.iter().any(|event| ended(&event.kind)));
    // A manual start reports the same, until the broker has a new disk.
    let reason = execute_err(&cluster, "start 2");
    assert!(reason.starts_with("broker 2 crashed: "), "{reason}");
    execute_ok(&cluster, "wipe 2");
    execute_ok(&cluster, "start 2");
}

/// ApiVersions version 0, answered.
fn assert_api_versions(stream: &mut TcpStream) {
    stream.set_read_timeout(Some(TIMEOUT)).expect("set");
    stream.write_all(&[0, 0, 0, 10, 0, 18, 0, 0, 0, 0, 0, 9, 0xFF, 0xFF]).expect("written");
    let mut head = [0; 4];
    stream.read_exact(&mut head).expect("an answer");
    let mut rest = vec![0; u32::from_be_bytes(head) as usize];
    stream.read_exact(&mut rest).expect("all of it");
    assert_eq!(rest[..6], [0, 0, 0, 9, 0, 0]);
}

#[test]
fn a_large_frame_that_never_arrives_blocks_no_other_client() {
    let folder = tempfile::tempdir().expect("a folder");
    let cluster = start(folder.path(), Durability::Memory);
    let address = cluster.bootstrap_servers().split(',').next().expect("one").to_owned();
    let connect = || TcpStream::connect(&address).expect("connects");
    let mut known = connect();
    assert_api_versions(&mut known);
    let claims: Vec<TcpStream> = (0..3)
        .map(|_| {
            let mut stream = connect();
            // Behind a request that is answered, so that it has been read when the answer is there.
            assert_api_versions(&mut stream);
            stream.write_all(&(64_u32 << 20).to_be_bytes()).expect("written");
            stream
        })
        .collect();
    for _ in 0..50 {
        assert_api_versions(&mut known);
        assert_api_versions(&mut connect());
    }
    drop(claims);
}

#[test]
fn hostile_frames_cost_their_own_connection() {
    let folder = tempfile::tempdir().expect("a folder");
    let cluster = start(folder.path(), Durability::Memory);
    let address = cluster.bootstrap_servers().split(',').next().expect("one").to_owned();
    let hostile: [&[u8]; 4] = [
        &[0xFF, 0xFF, 0xFF, 0xFF],
        &[0x7F, 0xFF, 0xFF, 0xFF],
        // Metadata version 0 with more topics than there are bytes.
        &[0, 0, 0, 14, 0, 3, 0, 0, 0, 0, 0, 1, 0xFF, 0xFF, 0x7F, 0xFF, 0xFF, 0xFF],
        b"GET / HTTP/1.1\r\n\r\n",
    ];
    for bytes in hostile {
        let mut stream = TcpStream::connect(&address).expect("connects");
        stream.set_read_timeout(Some(TIMEOUT)).expect("set");
        stream.write_all(bytes).expect("written");
        // Closed, with or without a reset.
        assert!(!matches!(stream.read(&mut [0; 16]), Ok(1..)), "{bytes:?}");
    }
    // ApiVersions with an unknown version gets a response.
    let mut stream = TcpStream::connect(&address).expect("connects");
    stream.set_read_timeout(Some(TIMEOUT)).expect("set");
    stream.write_all(&[0, 0, 0, 10, 0, 18, 0, 99, 0, 0, 0, 9, 0xFF, 0xFF]).expect("written");
    let mut head = [0; 10];
    stream.read_exact(&mut head).expect("an answer");
    assert_eq!(head[4..], [0, 0, 0, 9, 0, 35], "UNSUPPORTED_VERSION");
    let events = cluster.events_after(0).0;
    let refused = events.iter().filter(|event| {
        matches!(event.kind, BrokerOrHostEvent::Host(HostHistoryEvent::ClientRefused { .. }))
    });
    assert_eq!(refused.count(), hostile.len());
    produce(&cluster, "orders", 10);
}

#[test]
fn xray_reads_the_batches_of_running_brokers_and_of_one_that_is_down() {
    for durability in [Durability::Process, Durability::Memory] {
        let folder = tempfile::tempdir().expect("a folder");
        let cluster = start(folder.path(), durability);
        execute_ok(&cluster, "topic create dump --assignment 1:2:3");
        execute_ok(&cluster, "produce dump --value first");
        execute_ok(&cluster, "stop 1");
        execute_ok(&cluster, "produce dump --value second");
        execute_ok(&cluster, "kill 3");

        let replicas = reply_data(&cluster, "xray dump-0")["replicas"].clone();
        let epochs = |index: usize| {
            let batches =
                replicas[index]["batches"].as_array().unwrap_or_else(|| panic!("{replicas}"));
            Vec::from_iter(batches.iter().filter_map(|batch| batch["leader_epoch"].as_i64()))
        };
        assert_eq!(
            [epochs(0), epochs(1), epochs(2)],
            [vec![0], vec![0, 1], vec![0, 1]],
            "{durability:?}"
        );

        let records = reply_data(&cluster, "xray dump-0 --records")["replicas"][0].clone();
        assert_eq!(records["records"][1]["value"], "second", "{records}");

        // Without a running leader, it reads the disks of all replicas.
        execute_ok(&cluster, "kill 2");
        let replicas = reply_data(&cluster, "xray dump-0 --records")["replicas"].clone();
        let counts = [0, 1, 2].map(|index| replicas[index]["records"].as_array().map(Vec::len));
        assert_eq!(counts, [Some(1), Some(2), Some(2)], "{replicas}");

        execute_ok(&cluster, "start 1 2 3");
        execute_ok(&cluster, "wait log-end dump-0 on 1 = 2 --within 60s");
        cluster.shut_down();
    }
}
