//! The demo workload beside the topics and groups of a user or of an earlier version, and in a
//! failover.

use crate::support::{ServerProcess, assert_contains, eventually};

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

#[test]
fn a_topic_of_an_earlier_demo_is_used_and_keeps_its_retention() {
    let server = ServerProcess::start_on(1, &[], |_| ());
    server.ctl("topic create clicks --partitions 4");
    server.ctl("topic alter clicks --set retention.bytes=50331648 --set segment.bytes=16777216");

    assert_contains(&server.ctl("demo"), "writes orders, payments and clicks");
    await_clicks(&server, 10);
    assert_contains(&server.ctl("topic describe clicks"), "50331648");
    assert_contains(&server.ctl("topic describe orders"), "2900000");
}

#[test]
fn a_topic_of_the_demo_stays_its_own_when_only_other_records_are_left() {
    let server = ServerProcess::start_on(1, &[], |_| ());
    server.ctl("produce orders --value mine");
    server.ctl("topic alter orders --set retention.bytes=2900000 --set segment.bytes=1100000");
    assert_contains(&server.ctl("demo"), "writes orders, payments and clicks");
}

#[test]
fn the_members_of_the_demo_outlast_a_slow_failover() {
    let server = ServerProcess::start(&["--set=broker.session.timeout.ms=5000"]);
    server.ctl("demo");
    server.ctl("wait members orders-app = 2 --within 60s");
    await_clicks(&server, 30);

    // At least one of them is a follower of the coordinator, so commits wait for it.
    for id in [1, 2] {
        server.ctl(&format!("kill {id}"));
        server.ctl("wait under-replicated > 0 --within 60s");
        await_clicks(&server, 10);
        server.ctl(&format!("start {id}"));
        server.ctl("wait under-replicated = 0 --within 60s");
    }
    let events = server.events();
    let mut rebalances = events.lines().filter(|line| line.contains("group_rebalancing"));
    assert_eq!(rebalances.find(|line| line.contains("was silent")), None);
}

/// The last record of each partition of `orders`.
fn last_orders(server: &ServerProcess) -> String {
    server.ctl("consume orders --from -1")
}

#[test]
fn the_size_limit_ends_with_the_first_record_of_a_user_and_the_demo_spares_a_large_topic() {
    let mut server = ServerProcess::start_on(1, &[], |_| ());
    server.ctl("demo");
    await_clicks(&server, 10);
    server.ctl("produce payments --rate 100/s --name load");
    server.ctl("topic alter clicks --set retention.bytes=7000000");
    server.ctl("produce clicks --value mine");

    server.ctl("produce orders --partition 0 --key mine --count 5000 --size 1000");
    let limit_of = |topic: &str| server.ctl(&format!("config describe topic {topic}"));
    assert!(!limit_of("orders").contains("retention.bytes"));
    assert_contains(&limit_of("payments"), "retention.bytes = 2900000");
    assert_contains(&limit_of("clicks"), "retention.bytes = 7000000");
    assert_contains(&server.ctl("consume orders --partition 0 --max 1"), "orders-0@0 ");
    eventually("the notice", || server.stderr().contains("size limit").then_some(()));
    assert_eq!(server.stderr().matches("size limit").count(), 1);

    server.ctl("produce orders --count 200 --size 500000");
    server.stop_process();
    server.start_process();
    let before = last_orders(&server);
    assert_contains(&server.ctl("demo"), "writes orders, payments and clicks");
    await_clicks(&server, 30);
    assert_eq!(last_orders(&server), before);

    server.ctl("topic empty orders");
    eventually("new orders", || last_orders(&server).contains("customer").then_some(()));
}

#[test]
fn a_producer_without_acknowledgements_ends_the_size_limit_of_a_stopped_demo() {
    let server = ServerProcess::start_on(1, &[], |_| ());
    server.ctl("demo");
    await_clicks(&server, 10);
    server.ctl("produce stop");

    server.ctl("produce orders --key mine --value tea --acks 0");
    eventually("the record", || server.ctl("consume orders").contains("mine  tea").then_some(()));
    assert!(!server.ctl("config describe topic orders").contains("retention.bytes"));
}
