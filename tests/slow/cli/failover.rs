//! Admin commands over TCP while brokers fail or lag. The simulator has the whole table of faults.

use crate::support::ServerProcess;
use crate::support::cli::run_with_stdin;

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
