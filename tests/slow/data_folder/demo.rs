//! The demo workload beside the topics and groups of a user or of an earlier version, and in a
//! failover.

use super::run;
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
fn a_start_removes_the_size_limits_of_earlier_demos_and_no_other() {
    let mut server = ServerProcess::start_on(1, &[], |_| ());
    let small = "--set retention.bytes=2900000 --set segment.bytes=1100000";
    let large = "--set retention.bytes=50331648 --set segment.bytes=16777216";
    let changed = "--set retention.bytes=7000000 --set segment.bytes=1100000";
    let topics = [
        ("orders", small, false),
        ("clicks", large, false),
        ("copy-of-orders", small, false),
        ("payments", changed, true),
        ("archive", large, true),
        ("mine", "--set retention.bytes=2900000", true),
    ];
    for (topic, settings, _) in topics {
        server.ctl(&format!("topic create {topic} --partitions 4 {settings}"));
    }
    server.kill_process();
    server.start_process();

    for (topic, _, keeps_limit) in topics {
        let settings = server.ctl(&format!("config describe topic {topic}"));
        assert_eq!(settings.contains("retention.bytes"), keeps_limit, "{topic}: {settings}");
        let is_reported = server.stderr().contains(&format!("of {topic} is removed"));
        assert_eq!(is_reported, !keeps_limit, "{topic}");
    }
    assert_contains(&server.ctl("demo"), "writes orders, payments and clicks");
    await_clicks(&server, 10);
}

#[test]
fn a_topic_of_the_demo_stays_its_own_when_only_other_records_are_left() {
    let server = ServerProcess::start_on(1, &[], |_| ());
    server.ctl("produce orders --value mine");
    server.ctl("topic alter orders --set segment.bytes=1100000");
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

/// Writes a record to partition 0 once the demo has written one there, and then 5 MB of a
/// background load. Returns the offset of that record.
fn write_after_demo(server: &ServerProcess, topic: &str) -> i64 {
    server.ctl(&format!("wait high-watermark {topic}-0 > 0 --within 60s"));
    server.ctl(&format!("produce {topic} --partition 0 --value mine"));
    let records = server.ctl(&format!("consume {topic} --partition 0 --max 10000"));
    let mine = records.lines().find(|line| line.ends_with(" mine")).expect("the record");
    let offset = mine.split(['@', ' ']).nth(1).and_then(|text| text.parse().ok()).expect(mine);

    let load = "--partition 0 --rate 1000/s --count 50 --size 100000";
    server.ctl(&format!("produce {topic} {load} --name to-{topic}"));
    offset
}

#[test]
fn the_demo_deletes_its_old_records_up_to_the_first_of_a_user_unless_the_topic_has_a_limit() {
    let server = ServerProcess::start_on(1, &[], |_| ());
    server.ctl("demo");
    await_clicks(&server, 10);
    server.ctl("topic alter clicks --set retention.bytes=-1");
    write_after_demo(&server, "clicks");

    for topic in ["orders", "payments"] {
        let mine = write_after_demo(&server, topic);
        server.ctl(&format!("wait log-start {topic}-0 = {mine} --within 60s"));
    }

    assert_contains(&server.ctl("consume orders --partition 0 --max 1"), " mine");
    server.ctl("expect log-start clicks-0 = 0");
    server.ctl("expect log-start orders-1 = 0");
    server.ctl("expect lost = 0");
    assert!(!server.stderr().contains("warning"), "{}", server.stderr());
}

#[test]
fn a_failed_deletion_of_the_demo_is_repeated_and_is_no_finding() {
    let server = ServerProcess::start_on(1, &[], |_| ());
    server.ctl("demo");
    await_clicks(&server, 10);
    server.ctl("drop next request of DeleteRecords");

    let mine = write_after_demo(&server, "orders");
    server.ctl(&format!("wait log-start orders-0 = {mine} --within 60s"));
    server.ctl("expect faults = 0");
    assert_eq!(server.stderr().lines().count(), 1, "{}", server.stderr());
    server.ctl("status");
}

#[test]
fn a_topic_of_the_demo_takes_records_without_a_controller_and_keeps_them() {
    let mut server = ServerProcess::start_on(1, &["--dedicated-controllers=1"], |_| ());
    server.ctl("demo");
    server.ctl("wait high-watermark orders-0 > 0 --within 60s");
    server.ctl("kill 101");
    server.ctl("produce orders --partition 0 --key mine --count 50 --size 100000");
    server.kill_process();
    server.start_process();

    server.ctl("demo");
    server.ctl("wait log-start orders-0 > 0 --within 60s");
    let count = "select count(*) n from orders where key = 'mine'";
    assert_eq!(run(&server, &["sql", "-o", "csv", "-b", &server.bootstrap(), count]), "n\n50\n");
}

#[test]
fn the_demo_spares_a_large_topic_and_reports_that_once() {
    let mut server = ServerProcess::start_on(1, &[], |_| ());
    server.ctl("demo");
    await_clicks(&server, 10);
    server.ctl("produce orders --count 201 --size 500000");
    let notice_count = || server.stderr().matches("orders has reached 100 MB").count();
    eventually("the notice", || (notice_count() > 0).then_some(()));
    await_clicks(&server, 100);
    assert_eq!(notice_count(), 1);

    server.stop_process();
    server.start_process();
    let before = last_orders(&server);
    assert_contains(&server.ctl("demo"), "writes orders, payments and clicks");
    await_clicks(&server, 30);
    assert_eq!(last_orders(&server), before);

    server.ctl("topic empty orders");
    eventually("new orders", || last_orders(&server).contains("customer").then_some(()));
}
