//! Nodes that are only controllers, in the whole program.

use crate::support::{ServerProcess, assert_contains};

#[test]
fn a_broker_that_reaches_no_controller_is_fenced() {
    let server = ServerProcess::start(&["--dedicated-controllers", "1"]);
    server.ctl("topic create orders --assignment 1:2:3");
    server.ctl("link cut leader of orders-0 controllers");
    server.ctl("wait isr orders-0 = 2,3 --within 60s");
    assert_contains(&server.ctl("stop controller"), "Controller 101 is stopped.");
    server.ctl("heal");
    server.ctl("wait isr orders-0 = 1,2,3 --within 60s");
}

#[test]
fn the_port_of_a_broker_is_closed_when_the_command_that_ends_it_returns() {
    let server = ServerProcess::start(&["--dedicated-controllers", "1", "--durability=memory"]);
    for (verb, broker) in [("stop", 1), ("kill", 2), ("kill", 3)] {
        server.ctl(&format!("{verb} {broker}"));
        assert!(
            std::net::TcpStream::connect(("127.0.0.1", server.port(broker))).is_err(),
            "{verb} {broker}"
        );
    }
}
