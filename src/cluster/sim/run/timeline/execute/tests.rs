//! Runs every command of the language in a simulated cluster, and checks reply and effect.

use crate::run::SimRun;
use crate::run::timeline::SimTimeline;
use kafkarium_command::parse_line;
use kafkarium_engine::observe::{EventKind, QuorumRole};
use std::time::Duration;

/// Runs lines: `pass D` advances time, `! LINE` has to fail, and every other line has to succeed.
/// The reply has to contain what follows `=>`, if anything does.
fn run_script(seed: u64, lines: &str) {
    run_script_on(3, seed, lines);
}

fn run_script_on(brokers: i32, seed: u64, lines: &str) {
    run_script_in(&mut SimTimeline::new(SimRun::interactive(seed, brokers)), lines);
}

pub(super) fn run_script_in(timeline: &mut SimTimeline, lines: &str) {
    for line in lines.lines().map(str::trim).filter(|line| !line.is_empty()) {
        if let Some(time) = line.strip_prefix("pass ") {
            let time: Duration = humantime::parse_duration(time).expect("a duration");
            timeline.run_to_time(timeline.now() + time);
            continue;
        }
        let (input, expected) = line.split_once("=>").unwrap_or((line, ""));
        let (input, fails) =
            input.trim().strip_prefix("! ").map_or((input.trim(), false), |input| (input, true));
        let reply =
            timeline.execute(parse_line(input).unwrap_or_else(|error| panic!("{input}: {error}")));
        assert_eq!(reply.is_success(), !fails, "{input}: {reply:?}");
        let output = format!("{reply:?}");
        assert!(output.contains(expected.trim()), "{input}: {output}");
    }
    assert_eq!(timeline.first_violation(), None, "{lines}");
}

const SETUP: &str = "topic create orders --partitions 1 --replicas 3 --config min.insync.replicas=2
    wait isr orders-0 = 1,2,3 --within 10s\n";

#[test]
fn a_reset_skips_one_record_of_one_partition() {
    run_script(
        1,
        "topic create t --partitions 2 --replicas 3
        produce t --partition 0 --count 50
        produce t --partition 1 --count 50
        ! group reset g t --to +1 --execute => has none in t
        group reset g t --to 40 --execute
        group reset g t-1 --to +1
        expect lag g = 20
        group reset g t-1 --to +1 --execute
        expect committed g t-0 = 40
        expect committed g t-1 = 41
        group reset g t --partition 0 --to +99 --execute
        expect committed g t-0 = 50
        group reset g t --to -10 --execute
        expect lag g = 20
        ! group reset g t-2 --to +1 => there is no partition t-2",
    );
}

const BACKLOG: &str = "topic create t --partitions 3 --replicas 3
    produce t --partition 0 --count 50
    produce t --partition 1 --count 50\n";

#[test]
fn a_partition_with_records_and_no_commit_makes_the_lag_a_lower_bound() {
    let script = "group reset g t-0 --to 40 --execute
        pipelines g => group g, 0 members
        consume t --group g --name one --reset earliest
        wait state g = stable --within 30s
        ! expect lag g = 10 => at least 10, and the group has no committed offset in 1 partition
        ! expect lag g < 20 => (t-1)
        ! expect lag g != 60
        ! expect lag g > 10
        expect lag g > 9
        expect lag g != 0
        group list --lag => ≥10
        wait lag g = 0 --within 30s
        expect committed g t-1 = 50";
    run_script(1, &[BACKLOG, script].concat());
}

#[test]
fn a_consumer_that_begins_at_the_end_has_no_lag_before_its_first_commit() {
    let script = "consume t --group g --name one --reset latest
        wait lag g = 0 --within 30s
        ! expect committed g t-1 >= 0
        consume pause one
        produce t --partition 1 --count 1
        ! expect lag g = 0 => (t-1)";
    run_script(1, &[BACKLOG, script].concat());
}

#[test]
fn a_load_changes_its_rate_and_a_topic_is_emptied() {
    let script = "produce t --rate 1/m --name shop
        pass 1s
        produce shop --set-rate 20/s
        wait acked > 40 --within 5s
        produce stop shop
        pass 1s
        topic empty t => in 3 partitions
        expect log-start t-0 > 50
        group reset g t --to earliest --execute
        expect lag g = 0
        topic create table --config cleanup.policy=compact
        ! topic empty table => does not include delete";
    run_script(1, &[BACKLOG, script].concat());
}

#[test]
fn describe_and_consume_do_not_believe_a_replaced_leader() {
    for zombie in 1..=3 {
        let [second, third] = [1, 2].map(|step| (zombie + step - 1) % 3 + 1);
        let script = format!(
            "topic create t --assignment {zombie}:{second}:{third}
            wait isr t-0 = 1,2,3 --within 10s
            link cut {zombie} {second},{third}
            wait leader t-0 = {second} --within 20s
            link cut {zombie} clients
            produce t --value acknowledged --acks all
            link heal {zombie} clients
            topic describe t-0 => leader {second}
            consume t => acknowledged"
        );
        run_script(1, &script);
    }
}

#[test]
#[ignore = "slow"]
fn records_are_written_and_read_by_hand() {
    run_script(
        1,
        &format!(
            "{SETUP}
            produce orders --key alice --value hello => Sent 1 record to orders-0 at offset 0
            produce orders --value %n --count 20 --acks 1 => Sent 20 records
            produce orders --value loud --acks 0 --header a=b
            pass 100ms
            consume orders --from earliest => orders-0@0 alice  hello
            consume orders --from -2 => loud
            consume orders --from 5 --max 1 => orders-0@5
            consume orders --group billing --max 10 => orders-0@9
            group describe billing => orders
            consume orders --group billing --max 1 => orders-0@10
            consume orders --group lazy --protocol consumer --max 3 => orders-0@2
            ! consume nothing --from earliest => nothing
            ! consume orders --follow => --follow needs --max
            ! produce orders --value x --partition 7 => orders
            ! expect acked > 0 => acked is not known"
        ),
    );
}

#[test]
fn the_last_records_are_counted_without_markers_and_aborted_records() {
    run_script(
        1,
        &format!(
            "{SETUP}
            produce orders --value old-%n --count 5
            produce orders --value aborted --count 30 --open-transaction checkout
            transaction abort checkout
            pass 1s
            consume orders --from -1 => orders-0@34 aborted
            consume orders --from -2 --read-committed --max 1 => orders-0@3 old-4
            consume orders --from -9 --read-committed --max 1 => orders-0@0 old-1
            group reset billing orders --to -2 --execute
            expect committed billing orders-0 = 3
            consume orders --where 'value ~ old and offset > 1' --max 1 => orders-0@2 old-3
            ! consume orders --where 'price > 1' => price
            produce other --value x => There was no topic other"
        ),
    );
}

#[test]
#[ignore = "slow"]
fn a_quota_slows_its_client_and_no_other() {
    run_script(
        6,
        &format!(
            "{SETUP}
            topic create clicks --assignment 1:2:3
            quota set producer_byte_rate=20000 --client kafkarium-loud => producer_byte_rate = 20000
            produce clicks --rate 100/s --size 10KiB --name loud
            produce orders --rate 100/s --name shop
            pass 20s
            expect log-end clicks-0 < 400
            expect log-end orders-0 > 1900
            pipelines loud => throttled
            kill 1,2,3
            start 1,2,3
            quota list => kafkarium-loud
            quota remove producer_byte_rate --client kafkarium-loud
            pass 1s
            quota list => no quotas
            ! quota set connection_creation_rate=1 --user app => Invalid configuration key"
        ),
    );
}

#[test]
fn describe_does_not_wait_for_offsets_of_a_broker_without_power() {
    let mut timeline = SimTimeline::new(SimRun::interactive(3, 3));
    let mut run = |line: &str| {
        let before_ms = timeline.now().as_millis();
        let reply = timeline.execute(parse_line(line).expect("a command"));
        assert!(reply.is_success(), "{line}: {reply:?}");
        (format!("{reply:?}"), timeline.now().as_millis() - before_ms)
    };
    run("topic create orders --assignment 2");
    run("powerloss 2");
    let (output, took_ms) = run("topic describe orders");
    assert!(output.contains("offsets – to –") && took_ms < 1_000, "{took_ms} ms: {output}");
}

#[test]
fn a_broker_is_drained_and_a_topic_is_spread() {
    run_script(
        7,
        "topic create orders --partitions 8 --replicas 3
        produce orders --value x --count 40
        broker add
        reassign topic orders --to 1,2,3,4 => spread over 1,2,3,4
        pass 5s
        ! broker remove 4 => `drain 4` moves it away
        drain 4 --leaders => Broker 4 leads no partition.
        ! broker remove 4 => `drain 4` moves it away
        drain 4 => 6 partitions were copied to others
        broker remove 4 => no longer part of the cluster
        drain 3 => 8 partitions keep their replicas here: there are no more brokers than replicas
        ! drain 1 2 3 => no other broker runs
        ! reassign topic orders --to 1,2 => cannot hold them
        ! reassign topic nothing --to 1,2,3 => there is no topic nothing",
    );
}

#[test]
#[ignore = "slow"]
fn a_throttled_move_takes_its_time_and_leaves_nothing_behind() {
    run_script(
        11,
        "topic create orders --partitions 4 --replicas 2
        produce orders --size 20KB --rate 50/s --count 200
        wait acked > 199 --within 20s
        broker add
        spread --dry-run => to copy
        spread orders --throttle 200KB/s --batch 1 => to copy
        pass 1s
        reassign list => to copy
        config describe topic orders => leader.replication.throttled.replicas
        pass 1s
        reassign list => adding
        pass 60s
        config describe topic orders => text: \"min.insync.replicas = 2 (brokers)\",
        reassign list => text: \"no reassignment in progress\",
        spread => nothing has to move
        topic replicate orders 4 --throttle 100KB/s
        pass 1s
        reassign cancel => called off
        pass 5s
        reassign list => text: \"no reassignment in progress\",
        topic describe orders => 2 replicas",
    );
}

#[test]
fn a_load_keeps_its_rate_and_its_ledger() {
    run_script(
        2,
        &format!(
            "{SETUP}
            produce orders --rate 50/s --acks all --name shop => `produce stop shop` ends it
            ! produce orders --rate 50/s --name shop => runs already
            produce orders --rate 10/s --acks 1 --name fast
            produce orders --rate 10/s --acks 0
            pass 2s
            expect acked > 110
            expect acked < 130
            produce stop fast => stopped fast
            produce stop orders
            ! produce stop fast => no load fast runs
            kill leader of orders-0
            wait leader orders-0 != none --within 10s
            wait acked > 150 --within 5s
            undo
            produce stop => stopped shop
            pass 2s
            expect lost = 0
            expect duplicated = 0
            expect reordered = 0
            expect readable > 150
            topic delete orders
            produce stop => no load runs"
        ),
    );
}

#[test]
#[ignore = "slow"]
fn members_stay_in_groups_are_stopped_killed_paused_and_slowed() {
    run_script(
        9,
        "topic create orders --partitions 4 --replicas 3
        produce orders --rate 50/s
        consume orders --group app --name one --session-timeout 2s => one reads orders in the group app
        ! consume orders --group app --name one => runs already
        wait members app = 1 --within 10s
        wait state app = stable --within 10s
        consume orders --group app --name two --session-timeout 2s
        wait members app = 2 --within 10s
        wait state app = stable --within 10s
        wait lag app < 60 --within 5s
        group describe app => two
        consume slow one 1/s
        wait lag app > 100 --within 20s
        consume resume one
        wait lag app < 60 --within 10s
        consume pause two
        wait members app = 1 --within 10s
        consume resume two
        wait members app = 2 --within 10s
        consume kill two
        pass 1s
        expect members app = 2
        wait members app = 1 --within 10s
        expect generation app >= 3
        expect committed app orders-0 > 0
        kill coordinator of app
        wait state app = stable --within 20s
        start killed
        consume orders --group new --name three --protocol consumer --rate 5/s
        wait members new = 1 --within 10s
        consume stop one => stopped one
        wait members app = 0 --within 5s
        expect state app = empty
        ! consume pause one => no reader one runs
        group reset app orders --to earliest --execute
        group delete app
        consume stop => stopped three
        consume stop => no reader runs
        expect lost = 0",
    );
}

#[test]
fn brokers_are_stopped_restarted_added_and_removed() {
    run_script(
        3,
        &format!(
            "{SETUP}
            stop 2 => stopped
            ! stop 2 => does not run
            start 2 => up
            kill 3
            restart killed => up
            suspend 1
            ! stop 1 => is suspended
            wait leader orders-0 != 1 --within 10s
            resume 1
            wait isr orders-0 = 1,2,3 --within 20s
            powerloss 2
            start 2
            wait isr orders-0 = 1,2,3 --within 20s
            wipe 3 => empty disk
            start 3
            wait isr orders-0 = 1,2,3 --within 20s
            kill controller
            kill controller
            wait controller = none --within 5s
            start killed
            wait controller != none --within 10s
            broker add => Broker 4 is up
            reassign start orders-0 --to 4,2,3
            wait replicas orders-0 = 4,2,3 --within 10s
            ! broker remove 4 => holds a replica
            ! broker remove 1 => votes
            reassign start orders-0 --to 1,2,3
            wait replicas orders-0 = 1,2,3 --within 20s
            wait isr orders-0 = 1,2,3 --within 20s
            broker remove 4 => no longer part
            ! kill 4 => there is no broker 4
            broker list => 3
            expect alive = 3
            pass 5s"
        ),
    );
}

#[test]
fn links_between_brokers_and_to_clients_are_broken_and_healed() {
    run_script(
        4,
        &format!(
            "{SETUP}
            produce orders --rate 100/s --name shop
            wait acked > 20 --within 5s
            link cut 1 2,3
            wait isr orders-0 = 2,3 --within 20s
            expect faults > 0
            link heal 1 2,3
            wait isr orders-0 = 1,2,3 --within 20s
            expect faults = 0
            link delay 1 2 20ms --jitter 5ms
            link lose 1 to 3 5%
            link throttle 2 3 64KiB/s
            link hold 3 to 2
            pass 500ms
            link release 3 to 2
            heal
            wait isr orders-0 = 1,2,3 --within 20s
            link cut 1,2,3 clients
            expect faults > 0
            pass 1s
            produce stop shop
            link heal 1,2,3 clients
            pass 1s
            ! consume orders --from 100000000 --max 1 --partition 9
            link delay 1,2,3 clients 100ms
            produce orders --value late
            link throttle 1,2,3 clients 1KiB/s
            produce orders --value slow
            heal
            link hold clients to 1,2,3
            link release clients to 1,2,3
            drop next response of Produce
            produce orders --value twice
            expect faults = 0
            drop next request of Fetch --count 2 --broker 1
            heal
            expect lost = 0
            expect duplicated = 0
            ! link cut 1 9 => no broker 9"
        ),
    );
}

#[test]
fn topics_settings_moves_and_elections_are_the_cluster_s_own() {
    run_script(
        5,
        &format!(
            "{SETUP}
            topic list => orders
            topic describe orders-0 => orders-0
            topic alter orders --partitions 3
            wait leader orders-2 != none --within 5s
            topic alter orders --config retention.ms=60000
            config describe topic orders => retention.ms
            config alter topic orders --delete retention.ms
            config alter brokers --set log.retention.ms=100000
            config describe brokers => 100000
            produce orders --partition 0 --count 10
            topic delete-records orders-0 --before 4
            consume orders --partition 0 --max 1 => orders-0@4
            reassign start orders-1 --to 1,2
            wait replicas orders-1 = 1,2 --within 10s
            reassign list
            ! reassign cancel orders-1
            kill 1
            wait leader orders-0 != 1 --within 10s
            start 1
            wait isr orders-0 = 1,2,3 --within 20s
            elect preferred
            produce orders --key alice --tombstone --partition 2
            consume orders --partition 2 => (tombstone)
            kill controller
            elect align
            wait controller != none --within 20s
            start killed
            quorum describe => voter
            group list
            transaction list
            ! transaction describe nobody
            ! group delete nobody
            disk slow 2 20ms
            disk full 3
            produce orders --partition 0 --acks 1
            wait alive = 2 --within 5s
            disk heal 2,3
            start 3
            disk fail 1
            wait alive = 2 --within 5s
            ! start 1
            heal
            expect alive = 3
            kill 2
            heal => Every fault has ended
            expect alive = 3
            ! undo => nothing to undo
            pass 1s
            clock skew 2 +5s
            expect faults = 1
            clock skew 2 +0s
            expect faults = 0
            topic delete orders"
        ),
    );
}

#[test]
#[ignore = "slow"]
fn losses_beyond_kafkas_guarantees_are_reported_and_break_no_rule() {
    run_script_on(
        5,
        6,
        "topic create orders --assignment 3:4:5 --config min.insync.replicas=1
        wait isr orders-0 = 3,4,5 --within 10s
        produce orders --rate 100/s --acks all --name shop
        wait acked > 20 --within 5s
        kill 4 5
        wait isr orders-0 = 3 --within 10s
        pass 1s
        produce stop shop
        pass 1s
        expect lost = 0
        kill 3
        start 4 5
        pass 1s
        elect unclean orders-0
        wait leader orders-0 != none --within 10s
        produce orders --value on
        wait lost > 0 --within 5s
        start 3
        wait isr orders-0 = 3,4,5 --within 20s
        produce orders --value on
        pass 3s
        expect lost > 0",
    );
    run_script(
        7,
        "topic create orders --partitions 1 --replicas 3
        wait isr orders-0 = 1,2,3 --within 10s
        produce orders --rate 100/s --acks all --name shop
        wait acked > 120 --within 5s
        powerloss 1 2 3
        start 1 2 3
        wait leader orders-0 != none --within 20s
        pass 5s
        produce orders --value on
        wait isr orders-0 = 1,2,3 --within 20s
        pass 3s
        expect lost > 0
        heal",
    );
    run_script(
        8,
        "topic create orders --assignment 1:2:3
        wait isr orders-0 = 1,2,3 --within 10s
        link delay 2,3 to 1 200ms
        produce orders --rate 100/s --acks 1 --name shop
        wait acked > 120 --within 5s
        kill 1
        wait leader orders-0 != none --within 10s
        wait lost > 0 --within 5s
        heal
        expect alive = 3
        wait isr orders-0 = 1,2,3 --within 10s
        expect duplicated = 0",
    );
}

#[test]
#[ignore = "slow"]
fn aligned_timers_split_the_vote() {
    let split_votes = |seed: u64, aligns: bool| {
        let mut timeline = SimTimeline::new(SimRun::interactive(seed, 3));
        let mut execute = |line: &str| {
            let reply = timeline.execute(parse_line(line).expect("a command"));
            assert!(reply.is_success(), "{line}: {reply:?}");
            timeline.run_mut().world.observed_events.take()
        };
        execute("wait controller != none");
        execute("kill controller");
        if aligns {
            execute("elect align");
        }
        execute("wait controller = none");
        execute("wait alive = 2");
        timeline.run_mut().world.observed_events = Some(Vec::new());
        timeline.run_to_time(timeline.now().plus_millis(5_000));
        let events = timeline.run_mut().world.observed_events.take().expect("it was kept");
        let candidate_epochs = events.iter().filter_map(|event| match event.kind {
            EventKind::QuorumRole { to: QuorumRole::Candidate, epoch, .. } => Some(epoch),
            _ => None,
        });
        let candidate_epochs: Vec<i32> = candidate_epochs.collect();
        candidate_epochs.array_windows().filter(|[a, b]| a == b).count()
    };
    let seeds = 1..=10;
    let aligned = seeds.clone().filter(|seed| split_votes(*seed, true) > 0).count();
    let left_alone = seeds.filter(|seed| split_votes(*seed, false) > 0).count();
    assert!(aligned >= 8 && left_alone <= 4, "{aligned} and {left_alone} of 10");
}

#[test]
fn a_topic_and_the_first_group_can_be_created_after_a_controlled_shutdown() {
    run_script(
        1,
        "topic create orders --assignment 2:1:3
        produce orders --value hello
        stop 2
        topic create payments --replicas 3 => 3 replicas
        expect isr payments-0 = 1,3
        consume orders --group billing --name reader
        wait members billing = 1 --within 10s",
    );
}

#[test]
#[ignore = "slow"]
fn a_description_agrees_with_the_wait_before_it() {
    let script = "topic create orders --assignment 1:2:3
        wait leader orders-0 = 1
        topic describe orders => leader 1 · epoch 0 · isr 1,2,3 · replicas 1,2,3 · offsets 0 to 0
        topic create payments --assignment 1:3:2
        produce orders --count 10
        kill 1
        wait leader orders-0 = 2
        topic describe orders => leader 2 · epoch 1 · isr 2,3 · replicas 1,2,3 · offsets 0 to 10
        topic describe payments-0 => leader 3 · epoch 1 · isr 3,2 · replicas 1,3,2 · offsets 0 to 0
        start 1
        wait isr orders-0 = 1,2,3
        topic describe orders => isr 2,3,1 · replicas 1,2,3 · offsets 0 to 10
        reassign start orders-0 --to 2,1
        wait replicas orders-0 = 2,1
        topic describe orders => replicas 2,1 · offsets 0 to 10
        wait under-replicated = 0
        kill 2
        wait epoch orders-0 >= 3
        topic describe orders => leader 1 · epoch 3";
    for seed in 1..=24 {
        run_script(seed, script);
    }
}

#[test]
fn a_description_does_not_name_the_leader_that_a_wait_has_found_dead() {
    let script = "topic create orders --assignment 2
        wait leader orders-0 = 2
        kill 2
        wait leader orders-0 = none
        topic describe orders => leader none";
    run_script(1, script);
}

#[test]
fn a_description_that_is_right_takes_no_more_time_after_a_wait() {
    let end_after = |check: &str| {
        let mut timeline = SimTimeline::new(SimRun::interactive(1, 3));
        let script = format!(
            "topic create orders --assignment 2:3:1
            pass 1s
            {check} leader orders-0 = 2
            topic describe orders
            kill 2
            topic describe orders => leader 2"
        );
        run_script_in(&mut timeline, &script);
        timeline.now()
    };
    assert_eq!(end_after("wait"), end_after("expect"));
}
