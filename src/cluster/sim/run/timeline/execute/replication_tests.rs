//! What replication guarantees to a user: no acknowledged record is lost, a loss by damage is
//! reported as one, and a throttle limits what a broker receives.

use super::failure_tests::{DEDICATED, run_script};
use super::tests::run_script_in;
use crate::run::SimRun;
use crate::run::timeline::SimTimeline;
use crate::world::NodeCounts;
use kafkarium_base::config::Timing;
use kafkarium_command::racks::Racks;

const FOUR_BROKERS: NodeCounts = NodeCounts { brokers: 4, dedicated_controllers: 0 };

#[test]
#[ignore = "slow"]
fn a_minimum_that_is_raised_while_the_isr_shrinks_loses_no_record() {
    for until_change_ms in (2_600..=3_200).step_by(100) {
        let run = SimRun::interactive_with_config(
            1,
            DEDICATED,
            Timing::Kafka,
            &Racks::default(),
            |cluster| {
                cluster.replica_lag_time_max_ms = 3_000;
            },
        );
        let script = format!(
            "topic create orders --assignment 3:2 --config min.insync.replicas=1
            produce orders --rate 20/s
            link delay 101 3 250ms
            pass 2s
            link cut 3 2
            pass {until_change_ms}ms
            config alter topic orders --set min.insync.replicas=2
            wait isr orders-0 = 3 --within 10s
            pass 3s
            kill 3
            pass 12s
            expect lost = 0"
        );
        run_script_in(&mut SimTimeline::with_observer(run), &script);
    }
}

#[test]
fn a_replica_that_is_wiped_after_a_restart_does_not_erase_the_last_copy() {
    let script = "topic create orders --assignment 1:2:3 --config min.insync.replicas=3
        produce orders --count 10
        kill 3
        pass 1s
        kill 2
        pass 1s
        kill 1
        pass 1s
        start 3
        start 2
        pass 1s
        wipe 2
        start 2
        pass 2s
        wipe 1
        start 1
        wait isr orders-0 = 1,2,3 --within 5s
        expect leader orders-0 = 3
        expect log-end orders-0 on 1 = 10
        expect lost = 0";
    run_script(DEDICATED, Timing::Lab, script);
}

#[test]
fn a_command_that_only_looks_does_not_wait_for_a_suspended_follower() {
    // Clients ask the broker with the lowest id first.
    for follower in [1, 3] {
        let script = format!(
            "topic create orders --assignment 2:1:3
            produce orders --count 10
            produce orders --rate 100/s
            pass 1s
            suspend {follower}
            topic describe orders
            topic list
            consume orders
            expect isr orders-0 = 1,2,3
            wait isr orders-0 = 2,{} --within 10s",
            4 - follower
        );
        run_script(DEDICATED, Timing::Lab, &script);
    }
}

#[test]
fn a_wait_for_whole_isrs_ends_when_the_leaders_know_them_too() {
    let script = "topic create last --assignment 1:2:3 --config min.insync.replicas=2
        stop 3
        produce last --count 5 --acks all
        stop 2
        powerloss 1 --lose-unsynced
        start 1
        wait elr last-0 = 2
        start killed
        wait under-replicated = 0 --within 20s
        expect high-watermark last-0 = 5";
    for seed in 1..=6 {
        let racks = Racks::default();
        let run = SimRun::interactive_with_config(seed, DEDICATED, Timing::Lab, &racks, |_| {});
        run_script_in(&mut SimTimeline::with_observer(run), script);
    }
}

#[test]
fn each_corrupt_batch_of_an_only_replica_is_a_loss_and_breaks_no_rule() {
    let script = "topic create orders --assignment 1
        produce orders --value one
        produce orders --value two
        disk corrupt 1 --partition orders-0
        consume orders
        pass 3s
        expect lost = 1
        produce orders --value three
        produce orders --value four
        disk corrupt 1 --partition orders-0
        consume orders
        pass 3s
        restart 1
        produce orders --value five
        pass 3s
        expect lost = 2";
    run_script(DEDICATED, Timing::Lab, script);
}

#[test]
fn a_corrupt_batch_of_the_last_member_of_the_isr_breaks_no_rule() {
    let script = "topic create orders --assignment 1:2 --config min.insync.replicas=1
        produce orders --value one
        produce orders --value two
        kill 2
        wait isr orders-0 = 1 --within 2s
        disk corrupt 1 --partition orders-0
        consume orders
        pass 3s
        start 2
        wait isr orders-0 = 1,2 --within 5s
        produce orders --value three
        stop 1
        wait leader orders-0 = 2 --within 2s
        pass 1s";
    run_script(DEDICATED, Timing::Lab, script);
}

#[test]
#[ignore = "slow"]
fn a_throttle_limits_what_a_broker_receives_from_several_leaders() {
    // The 3 MB take 30 s, in few large partitions as in many that fit into one response each.
    for partitions_per_leader in [1, 12] {
        let assignment = vec!["1,2,3"; partitions_per_leader].join(",");
        let mut script = format!("topic create orders --assignment {assignment}\n");
        let count = 100 / partitions_per_leader;
        let mut names = Vec::new();
        for partition in 0..3 * partitions_per_leader {
            let line = format!("produce orders --partition {partition} --size 10000 --count 1\n");
            script.push_str(&line.repeat(count));
            names.push(format!("orders-{partition}"));
        }

        script.push_str(&format!(
            "config alter brokers --set leader.replication.throttled.rate=100000
            config alter brokers --set follower.replication.throttled.rate=100000
            config alter topic orders --set leader.replication.throttled.replicas=*
            config alter topic orders --set follower.replication.throttled.replicas=*
            reassign start {} --to 4
            pass 22s
            reassign list => orders-
            pass 10s
            reassign list => no reassignment",
            names.join(" ")
        ));
        run_script(FOUR_BROKERS, Timing::Lab, &script);
    }
}

/// A cluster whose broker 2 has to pause for minutes before it fetches more of `moved`.
fn cluster_with_paused_follower() -> SimTimeline {
    let fill = "produce moved --count 1 --size 1000\n".repeat(5);
    let script = format!(
        "topic create moved --assignment 1
        topic create in-sync --assignment 1:2 --config min.insync.replicas=2
        topic create unthrottled --assignment 1
        {fill}
        produce unthrottled --count 3
        config alter broker 2 --set follower.replication.throttled.rate=10
        config alter topic moved --set follower.replication.throttled.replicas=0:2
        config alter topic in-sync --set follower.replication.throttled.replicas=*
        reassign start moved-0 --to 2
        pass 3s
        expect log-end moved-0 on 2 = 2"
    );
    run_script(DEDICATED, Timing::Lab, &script)
}

#[test]
fn a_throttled_follower_still_fetches_its_other_partitions() {
    let script = "produce in-sync --count 3 --size 1000 --within 200ms
        produce in-sync --count 3 --size 1000 --within 200ms
        reassign start unthrottled-0 --to 2
        wait leader unthrottled-0 = 2 --within 500ms
        expect log-end moved-0 on 2 = 2";
    run_script_in(&mut cluster_with_paused_follower(), script);
}

#[test]
fn the_pause_of_a_follower_ends_when_its_throttle_is_raised_or_removed() {
    for change in [
        "broker 2 --set follower.replication.throttled.rate=1000000",
        "broker 2 --delete follower.replication.throttled.rate",
        "topic moved --delete follower.replication.throttled.replicas",
    ] {
        let script = format!("config alter {change}\nwait leader moved-0 = 2 --within 500ms");
        run_script_in(&mut cluster_with_paused_follower(), &script);
    }
}
