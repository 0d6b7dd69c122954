//! With dedicated controllers the cluster outlives two of three brokers, and its folder keeps the
//! roles of the nodes.

use crate::support::{ServerProcess, assert_contains, timeout_error_with};

#[test]
fn two_of_three_brokers_die_and_the_folder_keeps_its_roles() {
    let mut server = ServerProcess::start(&["--dedicated-controllers", "3", "--racks", "a,b,c"]);
    assert_eq!(server.ctl("broker list").lines().count(), 3);
    assert!(server.try_ctl("topic create misplaced --assignment 1:101").is_err());
    server.ctl("topic create orders --assignment 1:2:3 --set min.insync.replicas=2");
    assert_contains(&server.ctl("kill rack a"), "Broker 1 and controller 101 are dead.");
    server.ctl("wait isr orders-0 = 2,3 --within 60s");
    server.ctl("produce orders --value kept");
    server.ctl("kill 2");
    server.ctl("wait isr orders-0 = 3 --within 60s");
    timeout_error_with("NOT_ENOUGH_REPLICAS", |timeout| {
        server.try_ctl(&format!("produce orders --value refused --within {timeout}"))
    });

    server.kill_process();
    server.start_process_with(3, Vec::new());
    assert_contains(
        &server.ctl("status"),
        "dedicated controllers: 101 running, 102 running, 103 running",
    );
    assert_contains(&server.ctl("broker add"), "Broker 4 is up.");
    server.ctl("wait isr orders-0 = 1,2,3 --within 60s");
    server.ctl("wait high-watermark orders-0 = 1 --within 60s");
    assert_eq!(server.ctl("consume orders").trim(), "orders-0@0 kept");
}
