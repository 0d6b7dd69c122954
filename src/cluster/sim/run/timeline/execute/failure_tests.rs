//! What commands do and report while links are faulty or brokers are down.

use super::tests::run_script_in;
use crate::run::SimRun;
use crate::run::timeline::SimTimeline;
use crate::user_actions::{User, UserAction, UserResources, UserTransport};
use crate::world::NodeCounts;
use kafka_protocol::messages::CreateTopicsRequest;
use kafka_protocol::messages::create_topics_request::CreatableTopic;
use kafkarium_base::config::Timing;
use kafkarium_client::metadata::to_topic_name;
use kafkarium_command::racks::Racks;
use kafkarium_command::{Reply, parse_line};
use kafkarium_protocol::codec::{Request, Response};
use kafkarium_protocol::ids::BrokerId;
use kafkarium_view::cluster_api::{ClusterReportScope, FailoverCounts};
use serde_json::{Value, json};
use std::assert_matches;

pub(super) const DEDICATED: NodeCounts = NodeCounts { brokers: 3, dedicated_controllers: 1 };
const COMBINED: NodeCounts = NodeCounts { brokers: 3, dedicated_controllers: 0 };

/// Runs a script in a new cluster, and returns the cluster.
pub(super) fn run_script(counts: NodeCounts, timing: Timing, lines: &str) -> SimTimeline {
    let run = SimRun::interactive_with_config(1, counts, timing, &Racks::default(), |cluster| {
        cluster.offsets_topic_num_partitions = 3;
        cluster.transaction_topic_num_partitions = 3;
    });
    let mut timeline = SimTimeline::with_observer(run);
    run_script_in(&mut timeline, lines);
    timeline
}

fn reply_data(timeline: &mut SimTimeline, line: &str) -> Value {
    match timeline.execute(parse_line(line).expect("a command")) {
        Reply::Done { data, .. } => data.into_value(),
        failed => panic!("{line}: {failed:?}"),
    }
}

#[test]
fn replication_resumes_at_once_after_a_short_and_after_a_long_cut() {
    let script = "topic create t --assignment 1:2:3
        produce t --value one
        link cut 1 3
        pass 2s
        link heal 1 3
        produce t --value two --within 200ms
        expect isr t-0 = 1,2,3
        link cut 1 3
        produce t --value three --acks 1
        wait isr t-0 = 1,2 --within 60s
        pass 7s
        link heal 1 3
        wait isr t-0 = 1,2,3 --within 200ms";
    run_script(DEDICATED, Timing::Kafka, script);
}

#[test]
fn a_broker_that_gets_nothing_from_the_controller_is_fenced_and_only_that_link_is_named() {
    // Broker 1 does not learn that it is replaced, so a write to it has to time out first.
    let script = "topic create t --assignment 1:2:3
        produce t --value one
        link cut 101 to 1
        wait leader t-0 = 2 --within 1s
        produce t --value two --within 20s";
    let mut timeline = run_script(DEDICATED, Timing::Lab, script);

    for _ in 0..5 {
        run_script_in(&mut timeline, "pass 730ms\nexpect isr t-0 = 2,3");
        let report = timeline.execute(parse_line("status --why").expect("a command"));
        let report = format!("{report:?}");
        assert!(report.contains("101 → 1") && !report.contains("1 → 101"), "{report}");
    }
    run_script_in(&mut timeline, "heal\nwait isr t-0 = 1,2,3 --within 1s");
}

#[test]
fn a_short_cut_from_the_controller_fences_no_broker() {
    let script = "topic create t --assignment 1:2:3
        link cut 101 to 1
        pass 6s
        heal
        pass 10s
        expect leader t-0 = 1";
    run_script(DEDICATED, Timing::Kafka, script);
}

#[test]
fn a_move_does_not_wait_for_the_pause_of_a_throttle_that_has_been_removed() {
    // The first partition has left its broker when the throttle is removed.
    let script = "topic create first --assignment 1
        topic create later --assignment 1
        produce first --count 1 --size 100KiB
        produce later --count 1
        config alter broker 1 --set leader.replication.throttled.rate=10
        config alter topic first --set leader.replication.throttled.replicas=*
        reassign start first-0 --to 2
        wait leader first-0 = 2 --within 2s
        config alter broker 1 --delete leader.replication.throttled.rate
        config alter broker 1 --set leader.replication.throttled.rate=10
        config alter topic later --set leader.replication.throttled.replicas=*
        reassign start later-0 --to 2
        wait leader later-0 = 2 --within 2s";
    run_script(DEDICATED, Timing::Lab, script);
}

#[test]
fn a_follower_fetches_again_after_a_lost_response() {
    let script = "topic create t --assignment 1:2:3
        produce t --value one
        drop next response of Fetch --broker 1
        produce t --value two --within 2s
        expect faults = 0
        expect isr t-0 = 1,2,3";
    run_script(DEDICATED, Timing::Kafka, script);
}

#[test]
#[ignore = "slow"]
fn a_throttled_follower_copies_at_the_rate_of_its_link_and_is_not_fenced() {
    let script = "topic create t --assignment 2:1:3
        stop 1
        produce t --count 3000 --size 1KiB
        link throttle 1 2,3 64KiB/s
        start 1
        pass 40s
        expect log-end t-0 on 1 > 1000
        expect log-end t-0 on 1 < 3000
        expect alive = 3
        wait isr t-0 = 1,2,3 --within 15s";
    for counts in [DEDICATED, COMBINED] {
        run_script(counts, Timing::Lab, script);
    }
}

#[test]
fn a_transfer_of_minutes_does_not_outlast_its_throttle() {
    let script = "topic create t --assignment 2:1:3
        stop 1
        produce t --count 300 --size 1KiB
        link throttle 1 2 1KiB/s
        start 1
        pass 2s
        expect log-end t-0 on 1 = 0
        link heal 1 2
        wait isr t-0 = 1,2,3 --within 1s";
    run_script(DEDICATED, Timing::Lab, script);
}

#[test]
fn a_follower_copies_over_a_link_whose_delay_exceeds_every_timeout() {
    let script = "topic create t --assignment 2:1:3
        link delay 1 2 2s
        produce t --count 5 --acks 1
        wait log-end t-0 on 1 = 5 --within 10s";
    run_script(DEDICATED, Timing::Lab, script);
}

#[test]
fn a_forwarded_request_waits_for_the_link_to_the_controller() {
    let mut timeline = run_script(DEDICATED, Timing::Kafka, "topic create t\nlink cut 1 101");
    let topic = CreatableTopic::default()
        .with_name(to_topic_name("late"))
        .with_num_partitions(1)
        .with_replication_factor(2);
    let request = Request::CreateTopics(CreateTopicsRequest::default().with_topics(vec![topic]));
    let id = timeline.run_mut().world.send_admin_request(BrokerId(1), request);

    run_script_in(&mut timeline, "pass 67s\nlink heal 1 101\npass 2s");
    let Some(Some(Response::CreateTopics(response))) =
        timeline.run_mut().world.take_admin_response(id)
    else {
        panic!("no response");
    };
    assert_eq!(response.topics[0].error_code, 0);
}

#[test]
fn a_rolling_restart_waits_for_the_isrs_and_begins_with_brokers_that_are_down() {
    let script = "topic create t --assignment 3:1:2
        produce t --rate 20/s
        link delay 1 3 50ms
        restart 1
        expect isr t-0 = 1,2,3
        kill 2
        wait isr t-0 = 1,3
        restart 1 2 => Brokers 1, 2 are up.
        expect isr t-0 = 1,2,3";
    let mut timeline = run_script(DEDICATED, Timing::Lab, script);
    let events = timeline.observer().events_after(0).events;
    let shrinks = Vec::from_iter(
        events.iter().map(|event| event.json.to_string()).filter(|json| json.contains("t-0 ISR")),
    );
    assert!(
        !shrinks.is_empty() && shrinks.iter().all(|json| !json.contains("→ 3\"")),
        "{shrinks:?}"
    );
    assert_eq!(reply_data(&mut timeline, "restart 101")["out_of_sync"], json!([]));
}

#[test]
fn a_restart_brings_back_a_cluster_without_a_quorum() {
    let script = "topic create t --assignment 3:1:2
        kill 1 2 3
        restart killed => Brokers 1, 2, 3 are up.
        expect isr t-0 = 1,2,3";
    run_script(COMBINED, Timing::Lab, script);
}

#[test]
#[ignore = "slow"]
fn a_rolling_restart_fails_at_a_broker_that_stays_out_of_sync() {
    let script = "topic create t --assignment 3:1:2
        topic create mark --assignment 2:3
        link cut 1 3
        ! restart 1 2 => broker 1 is not back in the ISR of 1 partition (t-0), so the restart has ended before broker 2
        expect epoch mark-0 = 0
        heal
        wait isr t-0 = 1,2,3
        link cut 1 3";
    let mut timeline = run_script(DEDICATED, Timing::Lab, script);

    let last = kafkarium_command::CommandReplyJson::from(
        timeline.execute(kafkarium_command::parse_line("restart 1").expect("a command")),
    );
    assert_eq!(
        (last.ok, &last.data["out_of_sync"]),
        (false, &json!([{ "broker": 1, "partitions": ["t-0"] }]))
    );
}

#[test]
#[ignore = "slow"]
fn a_restart_waits_for_longer_than_its_timeout_while_the_lag_falls() {
    let script = "topic create t --assignment 3:1:2
        kill 1
        wait isr t-0 = 2,3
        produce t --count 6000 --size 10000
        link throttle 3 to 1 1500KB/s";
    let mut timeline = run_script(DEDICATED, Timing::Lab, script);

    let started_at = timeline.now();
    run_script_in(&mut timeline, "restart 1 2 => Brokers 1, 2 are up.\nexpect isr t-0 = 1,2,3");
    assert!(timeline.now().duration_since(started_at).as_secs() > 35);
}

#[test]
fn an_unclean_election_waits_until_the_controller_has_fenced_the_leader() {
    for fault in ["kill 1", "suspend 1"] {
        let script = format!(
            "topic create t --assignment 1:2 --set min.insync.replicas=1
            elect unclean t-0 => no election was needed
            stop 2
            produce t --value one
            {fault}
            start 2
            wait leader t-0 = none
            elect unclean t-0 => t-0: new leader.
            wait leader t-0 = 2 --within 1s"
        );
        run_script(DEDICATED, Timing::Kafka, &script);
    }
}

#[test]
fn the_coordinator_of_a_transactional_id_is_the_one_that_describes_it() {
    let mut timeline = run_script(DEDICATED, Timing::Lab, "topic create t\nproduce t --value one");
    let resources = UserResources::with_prefix("user");
    let world: &mut dyn UserTransport = &mut timeline.run_mut().world;
    let mut user =
        User { transport: world, bootstrap: BrokerId(1), resources: &resources, attempts: 20 };
    assert_eq!(user.run(UserAction::JoinGroup), Ok(()));
    // The coordinators of groups leave two brokers, so that they differ from those of transactions.
    run_script_in(&mut timeline, "restart 1 2");

    for id in ["pay-1", "pay-2", "pay-3"] {
        run_script_in(&mut timeline, &format!("produce t --value two --open-transaction {id}"));
        let coordinator =
            reply_data(&mut timeline, &format!("transaction describe {id}"))["coordinator"].clone();
        let suspended = reply_data(&mut timeline, &format!("suspend coordinator of {id}"));
        assert_eq!(suspended["brokers"], json!([coordinator]), "{id}");
        run_script_in(&mut timeline, "heal");
    }
}

#[test]
#[ignore = "slow"]
fn chaos_in_an_idle_cluster_raises_no_false_alarm_and_leaves_no_fault() {
    let seeds = if std::env::var_os("FULL_SWEEPS").is_some() { 10 } else { 2 };
    for seed in 1..=seeds {
        let script = format!(
            "topic create t --partitions 3\nchaos --seed {seed} --for 1m\nexpect faults = 0"
        );
        run_script(COMBINED, Timing::Lab, &script);
    }
}

#[test]
fn start_reports_the_missing_voters_after_the_time_that_it_names() {
    let mut timeline = run_script(COMBINED, Timing::Kafka, "topic create t\nkill 1 2 3");
    let before = timeline.now();
    run_script_in(
        &mut timeline,
        "! start 1 => still fenced after 20 s: there is no active controller, and brokers 2, 3 are down",
    );
    assert_eq!(timeline.now().duration_since(before).as_secs(), 20);
    run_script_in(&mut timeline, "start 2\nexpect controller != none");
}

#[test]
fn a_new_topic_that_cannot_lose_a_broker_says_so() {
    let mut timeline =
        run_script(COMBINED, Timing::Lab, "topic create two --replicas 2 => min.insync.replicas=2");
    for options in ["--replicas 3", "--replicas 1", "--replicas 2 --set min.insync.replicas=1"] {
        let reply =
            timeline.execute(parse_line(&format!("topic create t {options}")).expect("a command"));
        assert_matches!(&reply, Reply::Done { text, .. } if !text.contains("refuses"));
        run_script_in(&mut timeline, "topic delete t");
    }
}

#[test]
fn xray_and_the_counters_show_an_unclean_election() {
    let script = "topic create t --assignment 1:2 --set min.insync.replicas=1
        produce t --value both
        stop 2
        produce t --value lost
        stop 1
        start 2
        elect unclean t-0
        produce t --value new
        ! xray => the partition is missing
        ! xray t-1 => there is no partition t-1
        xray t-0 => diverges from the leader at offset 1";
    let mut timeline = run_script(DEDICATED, Timing::Lab, script);

    let replicas = reply_data(&mut timeline, "xray t-0 --offset 1")["replicas"].clone();
    let summary = |replica: &Value| {
        let batches = replica["batches"].as_array().expect("batches");
        json!([
            replica["state"],
            batches.len(),
            batches[0]["base_offset"],
            batches[0]["leader_epoch"]
        ])
    };
    assert_eq!(
        [summary(&replicas[0]), summary(&replicas[1])],
        [json!(["down", 1, 1, 0]), json!(["leader", 1, 1, 2])]
    );

    run_script_in(&mut timeline, "start 1\nwait isr t-0 = 1,2\nelect preferred t-0");
    let counts = timeline
        .observer()
        .cluster_report(&ClusterReportScope::BROKERS)
        .failovers
        .expect("they are known");
    assert_eq!(
        counts,
        FailoverCounts {
            isr_shrinks: 2,
            isr_expansions: 2,
            clean_elections: 1,
            unclean_elections: 1
        }
    );
    run_script_in(&mut timeline, "wipe 2\nxray t-0 => broker 2 · down · it has no log");
}

#[test]
fn a_read_does_not_end_at_the_high_watermark_of_a_new_leader_that_is_behind() {
    let script = "topic create t --assignment 1:2:3
        pass 1s
        produce t --value committed
        link cut 2 3
        stop 1
        ! consume t => t-0: OFFSET_NOT_AVAILABLE
        link heal 2 3
        consume t => t-0@0 committed";
    run_script(COMBINED, Timing::Lab, script);
}

#[test]
#[ignore = "slow"]
fn a_reset_names_the_error_of_list_offsets() {
    let script = "topic create t --partitions 1
        fail ListOffsets KAFKA_STORAGE_ERROR --count 10000
        ! group reset g t --to latest => t-0: KAFKA_STORAGE_ERROR";
    run_script(COMBINED, Timing::Lab, script);
}

#[test]
#[ignore = "slow"]
fn a_marker_that_arrives_while_an_acknowledgement_is_stored_leaves_no_lag() {
    let script = "topic create __consumer_offsets --assignment 1 --set cleanup.policy=compact
        topic create __transaction_state --assignment 1 --set cleanup.policy=compact
        topic create __share_group_state --assignment 3 --set cleanup.policy=compact
        topic create orders --assignment 1
        consume orders --group workers --protocol share --name first
        consume orders --group workers --protocol share --name second
        pass 3s
        disk slow 3 500ms";
    let mut timeline = run_script(COMBINED, Timing::Lab, script);

    for delay_ms in [100, 200, 300, 450, 600] {
        let transaction = format!(
            "produce orders --open-transaction payments
            pass {delay_ms}ms
            transaction abort payments
            pass 4s"
        );
        run_script_in(&mut timeline, &transaction);

        let group = reply_data(&mut timeline, "group describe workers");
        assert_eq!(group["partitions"][0]["lag"], 0, "after {delay_ms} ms: {group}");
    }
}
