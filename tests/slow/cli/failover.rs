//! Admin commands over TCP while brokers fail or lag, and what they report of that. The simulator
//! has the whole table of faults.

use crate::support::cli::run_with_stdin;
use crate::support::metadata::wait_for_leaders;
use crate::support::runner::Ended;
use crate::support::{ServerProcess, assert_contains, eventually};

#[test]
fn a_command_right_after_a_fault_waits_for_the_failover() {
    for fault in ["kill", "suspend"] {
        let server = ServerProcess::start(&["--dedicated-controllers", "1"]);
        server.ctl("topic create orders --assignment 1:2:3");
        server.ctl("group reset billing orders --to 0 --execute");
        server.ctl(&format!("{fault} coordinator of billing"));

        let words = ["group", "list", "--names", "-b", &server.bootstrap()];
        let ended = run_with_stdin(server.folder(), &words, "");
        let text = ended.printed();
        assert!(ended.code == Some(0) && text.contains("billing"), "{fault}: {text}");
    }
}

#[test]
fn a_broker_behind_a_slow_link_knows_a_topic_once_it_is_created() {
    let server = ServerProcess::start(&["--dedicated-controllers", "1"]);
    server.ctl("link delay 101 3 200ms");
    server.ctl("topic create orders --assignment 3:1");

    let slow_broker = format!("127.0.0.1:{}", server.port(3));
    let text =
        run_with_stdin(server.folder(), &["topics", "list", "-b", &slow_broker], "").printed();
    assert!(text.contains("orders"), "{text}");
}

#[test]
fn a_lost_response_hides_no_offsets_and_moves_a_group_once() {
    let server = ServerProcess::start(&[]);
    server.ctl("topic create orders --partitions 1");
    server.ctl("produce orders --count 50");
    server.ctl("group reset billing orders --to 7 --execute");

    server.ctl("drop next response of ListOffsets");
    assert!(server.ctl("topic describe orders").contains("offsets 0 to 50"));

    server.ctl("drop next response of OffsetCommit");
    server.ctl("group reset billing orders --to +10 --execute");
    server.ctl("wait lag billing = 33 --within 60s");
}

/// Runs a command over TCP, with one broker as its bootstrap server.
fn run_at(server: &ServerProcess, broker: u16, line: &str) -> Ended {
    let address = format!("127.0.0.1:{}", server.port(broker));
    let words = shlex::split(line).expect("words");
    let words = words.iter().map(String::as_str).chain(["-b", &address]);
    run_with_stdin(server.folder(), &Vec::from_iter(words), "")
}

#[test]
fn a_command_outlasts_a_long_failover_and_says_what_it_waits_for() {
    let server = ServerProcess::start(&[
        "--dedicated-controllers=1",
        "--set=broker.session.timeout.ms=14000",
    ]);
    server.ctl("topic create orders --assignment 3:1:2,1:2:3");
    server.ctl("produce orders --count 20 --key k%n");
    server.ctl("kill 3");

    let ended = run_at(&server, 1, "topics empty orders").assert_success();
    assert_contains(&ended.stderr, "Waiting: ");
    assert_eq!(run_at(&server, 1, "consume orders").assert_success().stdout, "");
}

#[test]
fn a_topic_is_emptied_although_the_first_request_is_lost() {
    let server = ServerProcess::start(&[]);
    server.ctl("topic create orders --partitions 1");
    server.ctl("produce orders --count 50");
    server.ctl("drop next request of DeleteRecords");

    run_at(&server, 1, "topics empty orders").assert_success();
    assert_contains(&server.ctl("topic describe orders"), "offsets 50 to 50");
}

#[test]
fn a_deletion_names_an_id_and_is_not_sent_for_a_missing_topic() {
    let server = ServerProcess::start(&["--dedicated-controllers=1"]);
    run_at(&server, 1, "topics delete orders --if-exists").assert_success();
    server.ctl("expect requests kafkarium DeleteTopics = 0");

    // Broker 3 holds the deletion until it reaches the controller again.
    server.ctl("topic create orders --assignment 1:2");
    server.ctl("link cut 3 101");
    std::thread::scope(|scope| {
        let late = scope.spawn(|| run_at(&server, 3, "topics delete orders"));
        server.ctl("wait requests kafkarium DeleteTopics > 0 --within 60s");
        run_at(&server, 1, "topics delete orders --if-exists").assert_success();
        run_at(&server, 1, "topics create orders --assignment 1:2").assert_success();
        server.ctl("heal");
        late.join().expect("it ends");
    });
    assert_contains(&run_at(&server, 1, "topics list").stdout, "orders");
}

#[test]
fn unknown_offsets_are_named_on_standard_error() {
    let server = ServerProcess::start(&[
        "--dedicated-controllers=1",
        "--set=offsets.topic.num.partitions=1",
    ]);
    server.ctl("topic create orders --assignment 1,3");
    server.ctl("group reset billing orders --to 0 --execute");
    let lines = [
        "topics describe orders",
        "group describe billing",
        "sql 'select sum(lag) from kafkarium_groups'",
        "sql 'select sum(high_watermark) from kafkarium_partitions'",
    ];
    for line in lines {
        assert!(!run_at(&server, 1, line).assert_success().stderr.contains("unknown"), "{line}");
    }

    server.ctl("kill 3");
    wait_for_leaders(&format!("127.0.0.1:{}", server.port(1)), "orders", |leaders| {
        leaders[1].is_none()
    });
    for line in lines {
        assert_contains(
            &run_at(&server, 1, line).assert_success().stderr,
            "of orders-1 are unknown",
        );
    }
}

#[test]
fn a_live_cluster_counts_the_losses_of_its_own_producers_by_their_acks() {
    let server = ServerProcess::start(&["--dedicated-controllers=1"]);
    let unknown = server.try_ctl("expect lost-acks-all = 0").expect_err("nothing is written");
    assert_contains(&unknown, "is not known: no record of this program's own producers");

    server.ctl("topic create log --assignment 1:2 --config min.insync.replicas=1");
    server.ctl("stop 2");
    server.ctl("produce log --count 7 --acks all");
    server.ctl("produce log --count 3 --acks 1");
    let settings = server.folder().join("other.properties");
    std::fs::write(&settings, "client.id=checkout\n").expect("a file");
    let line = format!("produce log --count 5 --command-config '{}'", settings.display());
    run_at(&server, 1, &line).assert_success();
    server.ctl("expect lost-acks-all = 0");

    for line in ["stop 1", "start 2", "elect unclean log-0", "wait lost = 15 --within 60s"] {
        server.ctl(line);
    }
    server.ctl("expect lost-acks-all = 7");
    server.ctl("expect lost-acks-1 = 3");
}

/// Waits until `status --why` has a text.
fn wait_for_cause(server: &ServerProcess, cause: &str) {
    eventually(cause, || server.ctl("status --why").contains(cause).then_some(()));
}

#[test]
fn the_groups_and_transactions_of_a_coordinator_that_cannot_write_are_named() {
    let server = ServerProcess::start(&[
        "--dedicated-controllers=1",
        "--set=offsets.topic.num.partitions=1",
        "--set=transaction.state.log.num.partitions=1",
    ]);
    server.ctl("topic create orders --partitions 1");
    server.ctl("group reset billing orders --to 0 --execute");
    server.ctl("produce orders --open-transaction checkout --transaction-timeout 15m");
    server.ctl("stop 3");
    assert!(!server.ctl("status --why").contains("cannot join"));

    server.ctl("stop 2");
    wait_for_cause(&server, "cannot join or commit. That affects billing.");
    wait_for_cause(&server, "cannot begin or end. That affects checkout.");
}

#[test]
fn a_move_whose_new_replica_cannot_fetch_says_so() {
    let server = ServerProcess::start(&["--dedicated-controllers=1"]);
    server.ctl("topic create orders --assignment 1:2");
    server.ctl("produce orders --count 10");
    server.ctl("link cut 1 3");
    server.ctl("reassign start orders-0 --to 1,3");
    wait_for_cause(&server, "orders-0 on broker 3 cannot fetch: its link to the leader 1");

    server.ctl("kill 3");
    wait_for_cause(&server, "orders-0 on broker 3 cannot fetch: that broker is not running");
}
