//! The demo workload beside the topics and groups of a user.

use crate::support::{ServerProcess, eventually};

/// Waits until the demo has written so many further records to `clicks-0`.
fn await_clicks(server: &ServerProcess, count: usize) {
    let line = format!("consume clicks --partition 0 --from latest --follow --max {count}");
    eventually("clicks", || {
        server.try_ctl(&line).ok().filter(|records| records.lines().count() == count)
    });
}

#[test]
fn the_demo_leaves_out_the_topic_and_the_group_of_a_user_also_after_a_restart() {
    let mut server = ServerProcess::start_on(1, &[], |_| ());
    server.ctl("produce orders --value mine");
    server.ctl("consume orders --group orders-app");
    for _ in 0..2 {
        let reply = server.ctl("demo");
        assert!(
            reply.contains("leaves out orders, which") && reply.contains("reads as kafkarium-demo"),
            "{reply}"
        );
        await_clicks(&server, 10);
        server.ctl("wait members kafkarium-demo = 2 --within 60s");
        assert_eq!(server.ctl("consume orders"), "orders-0@0 mine");
        assert!(!server.ctl("group describe orders-app").contains("clicks"));
        // Neither makes the topic the user's.
        server.ctl("produce clicks --value mine");
        server.ctl("topic alter clicks --set retention.bytes=-1");
        server.stop_process();
        server.start_process();
    }
}

#[test]
fn a_topic_that_replaces_one_of_the_running_demo_gets_no_record() {
    let server = ServerProcess::start_on(1, &[], |_| ());
    server.ctl("demo");
    await_clicks(&server, 10);
    server.ctl("topic delete orders");
    server.ctl("topic create orders --partitions 6");
    await_clicks(&server, 30);
    assert_eq!(server.ctl("consume orders"), "no records");
}
