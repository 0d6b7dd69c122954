//! `expect` and `wait` agree with the logs: right after a fault, a condition that is false of them
//! fails, and one that is true passes.
//!
//! The simulated stories take the truth from the records on the disks, without the audit or the
//! ledger.

use crate::support::live::{execute_err, execute_ok};
use crate::support::{start_live_cluster, sweep_size};
use kafkarium_command::parse_line;
use kafkarium_command::predicate::ClusterMetric;
use kafkarium_config::options::ClusterOptions;
use kafkarium_engine::broker::Broker;
use kafkarium_engine::io::LogReader;
use kafkarium_live::LiveCluster;
use kafkarium_player::{LessonHost, initial_timeline, parse_lesson};
use kafkarium_protocol::ids::{BrokerId, PartitionId};
use kafkarium_protocol::records;
use kafkarium_sim::run::timeline::SimTimeline;
use kafkarium_sim::world::World;
use kafkarium_workload::ledger::{LedgerTag, TAG_HEADER};
use std::collections::BTreeSet;

/// The lines after a fault, each tried in a story of its own.
const WAITS: [&str; 5] =
    ["", "wait leader pay-0 != 2", "wait leader pay-0 = 3", "wait leaderless = 0", "run 2s"];

/// Stories in which broker 2 leads `pay-0` first, and whose load has ended before the last fault.
const LOSS_STORIES: [&str; 8] = [
    // Nothing is lost.
    "topic create pay --assignment 2:3:1 | produce pay --rate 50/s --count 20 | wait acked = 20
     kill 2",
    "topic create pay --assignment 2 | produce pay --rate 50/s --count 20 | wait acked = 20
     kill 2",
    "topic create pay --assignment 2:3:1 | produce pay --rate 50/s --count 20 | wait acked = 20
     wipe 2",
    // Only the old leader has the last records.
    "topic create pay --assignment 2:3:1 | produce pay --rate 50/s --count 20 --acks 1
     wait acked >= 10 | link cut 2 1,3 | wait acked = 20 | kill 2",
    "topic create pay --assignment 2:3 --set min.insync.replicas=1 | run 500ms | kill 3
     wait isr pay-0 = 2 | produce pay --rate 50/s --count 20 | wait acked = 20 | kill 2 | start 3
     wait isr pay-0 != 2 | elect unclean pay-0",
    // The only replica is destroyed, in whole or in part.
    "topic create pay --assignment 2 | produce pay --rate 50/s --count 20 | wait acked = 20
     wipe 2",
    "topic create pay --assignment 2 | produce pay --rate 50/s --count 20 | wait acked = 20
     wipe 2 | start 2",
    "topic create pay --assignment 2 | produce pay --rate 50/s --count 20 | wait acked = 20
     powerloss 2",
];

/// A simulated cluster after the lines of a story. `|` separates lines too.
fn play(seed: u64, story: &str) -> SimTimeline {
    let source =
        format!("---\nseed: {seed}\ndedicated-controllers: 1\n---\n```kafkarium\nheal\n```");
    let mut timeline = initial_timeline(&parse_lesson("story.md", &source).expect("a lesson"));
    for line in story.split(['\n', '|']).map(str::trim) {
        assert!(succeeds(&mut timeline, line), "seed {seed}: `{line}` in {story}");
    }
    timeline
}

fn succeeds(timeline: &mut SimTimeline, line: &str) -> bool {
    if let Some(time) = line.strip_prefix("run ") {
        timeline.advance_time(humantime::parse_duration(time).expect("a time"));
        return true;
    }
    line.is_empty() || timeline.execute(parse_line(line).expect(line)).is_success()
}

/// Calls `check` after the story and each of [`WAITS`] that ends, on several seeds.
fn after_each_wait(story: &str, mut check: impl FnMut(&mut SimTimeline, &str)) {
    for seed in 1..=sweep_size(2, 20) {
        let played = play(seed, story);
        for wait in WAITS {
            let mut timeline = played.clone();
            let limit = if wait.starts_with("wait") { " --within 2s" } else { "" };
            if succeeds(&mut timeline, &format!("{wait}{limit}")) {
                check(&mut timeline, &format!("seed {seed}: {story} | {wait}"));
            }
        }
    }
}

/// Asserts that `expect` and `wait` accept this value of a subject and no other, at once.
fn assert_value(timeline: &mut SimTimeline, subject: &str, value: usize, context: &str) {
    let started_at = timeline.now();
    for (command, holds) in [
        (format!("expect {subject} = {value}"), true),
        (format!("expect {subject} != {value}"), false),
        (format!("wait {subject} = {value} --within 0s"), true),
        (format!("wait {subject} != {value} --within 0s"), false),
    ] {
        let reply = timeline.execute(parse_line(&command).expect("a command"));
        assert_eq!(reply.is_success(), holds, "{context} | {command}: {reply:?}");
    }
    assert_eq!(timeline.now(), started_at, "{context}");
}

/// The numbers of the load's records in a broker's log of `pay-0`, in their order.
fn numbers_on(world: &World, broker: BrokerId) -> Vec<u64> {
    let disk = &world.nodes[&broker].disk;
    let summary = disk.log_summaries().into_iter().find(|log| log.topic == "pay");
    let log = summary.and_then(|summary| disk.log(summary.log));

    let batches = log.into_iter().flat_map(|log| log.batches_from(0));
    let stored = batches.flat_map(|batch| records::decode(batch).expect("a valid batch"));
    stored
        .filter_map(|record| {
            let (_, value) = record.headers.into_iter().find(|(name, _)| name == TAG_HEADER)?;
            Some(LedgerTag::parse(&value?)?.number)
        })
        .collect()
}

/// The running leader of `pay-0`, or else all its replicas.
fn deciding_replicas(world: &World) -> Vec<BrokerId> {
    let image = world.newest_image().expect("metadata");
    let state = image.partition(PartitionId::new(image.topic_ids["pay"], 0)).expect("pay-0");
    let serves =
        |id: &BrokerId| world.nodes[id].broker.as_ref().is_some_and(Broker::serves_clients);
    state.leader.filter(serves).map_or_else(|| state.replicas.clone(), |leader| vec![leader])
}

#[test]
fn lost_is_what_the_logs_lack() {
    let mut counts = BTreeSet::new();
    for story in LOSS_STORIES {
        after_each_wait(story, |timeline, context| {
            let world = timeline.world();
            let replicas = deciding_replicas(world).into_iter();
            let kept: BTreeSet<u64> = replicas.flat_map(|id| numbers_on(world, id)).collect();
            let lost = 20 - kept.len();
            counts.insert(lost);

            let with_acks_1 = if story.contains("--acks 1") { lost } else { 0 };
            assert_value(timeline, "lost", lost, context);
            assert_value(timeline, "lost-acks-1", with_acks_1, context);
            assert_value(timeline, "lost-acks-all", lost - with_acks_1, context);
        });
    }
    assert!(counts.contains(&0) && counts.contains(&20) && counts.len() > 2, "{counts:?}");
}

#[test]
fn nothing_is_lost_under_a_running_load_or_without_one() {
    for write in ["produce pay --rate 50/s | run 500ms", "produce pay --count 5"] {
        for fault in ["kill 2", "stop 2", "suspend 2", "link cut 2 1,3,101", "kill 1 2 3"] {
            let story = format!("topic create pay --assignment 2:3:1 | {write} | {fault}");
            after_each_wait(&story, |timeline, context| assert_value(timeline, "lost", 0, context));
        }
    }
}

#[test]
fn duplicated_includes_what_the_ledger_has_not_read() {
    let story = "topic create pay --assignment 2:3:1
        produce pay --rate 20/s --count 40 --no-idempotence
        run 1s | link delay 2 clients 100ms | run 280ms | kill 2 | wait acked = 40 --within 30s";

    let mut was_ledger_behind = false;
    after_each_wait(story, |timeline, context| {
        let world = timeline.world();
        let duplicated = numbers_on(world, deciding_replicas(world)[0]).len() - 40;
        was_ledger_behind |=
            ClusterMetric::Duplicated.read(world).least() < Some(duplicated as u64);
        assert_value(timeline, "duplicated", duplicated, context);
    });
    assert!(was_ledger_behind);
}

#[test]
fn an_election_does_not_change_a_lag() {
    for replicas in ["2:3:1", "2:3"] {
        let story = format!(
            "topic create pay --assignment {replicas} | produce pay --count 10
             group reset g pay --to latest --execute | produce pay --count 50 | kill 2"
        );
        after_each_wait(&story, |timeline, context| {
            assert!(!succeeds(timeline, "expect lag g < 50"), "{context}");
            if succeeds(timeline, "expect leaderless = 0") {
                // Broker 2 may have been the coordinator too. No broker knows the offsets until its
                // successor has loaded them, and the first lag after that has to be right.
                let loaded = "wait committed g pay-0 = 10 --within 100ms";
                assert!(succeeds(timeline, loaded), "{context}");
                assert_value(timeline, "lag g", 50, context);
            }
        });
    }
}

#[test]
fn the_lag_of_a_share_group_covers_all_partitions() {
    let story = "topic create pay --assignment 2:3:1,3:1:2
        config alter group q --set share.auto.offset.reset=earliest
        produce pay --count 50 --partition 0
        consume pay --group q --protocol share --name worker --rate 1/s";

    for end in ["", "run 2s | kill 2", "run 2s | consume stop worker"] {
        after_each_wait(&format!("{story} | {end}"), |timeline, context| {
            assert!(!succeeds(timeline, "wait lag q < 30 --within 1s"), "{context}");
            assert!(succeeds(timeline, "wait lag q > 30 --within 20s"), "{context}");
        });
    }
}

#[test]
fn a_disk_that_cannot_be_read_makes_lost_a_lower_bound() {
    let mut timeline =
        play(1, "topic create pay --assignment 2 | produce pay --count 5 | kill 2 | disk fail 2");
    let reply = timeline.execute(parse_line("expect lost = 0").expect("a command"));
    assert!(format!("{reply:?}").contains("at least 0: a disk cannot be read"), "{reply:?}");
}

#[test]
fn a_wipe_loses_no_record_that_was_deleted_before() {
    let story = "topic create pay --assignment 2 | produce pay --count 5 | topic empty pay
        produce pay --count 3 | wipe 2";
    after_each_wait(story, |timeline, context| assert_value(timeline, "lost", 3, context));
}

#[test]
fn damage_is_a_loss_also_in_a_compacted_topic() {
    let story = "topic create pay --assignment 2 --set cleanup.policy=compact
        produce pay --rate 20/s --count 40 --key user-%n --name shop | run 500ms
        fail Fetch NOT_LEADER_OR_FOLLOWER --client kafkarium-shop-reader --for 10m
        wait acked = 40 | disk corrupt 2 --partition pay-0 --offset 30";
    let mut timeline = play(7, story);
    assert_value(&mut timeline, "lost", 1, "before any read");

    assert!(succeeds(&mut timeline, "heal") && succeeds(&mut timeline, "run 10s"));
    assert_value(&mut timeline, "lost", 1, "after the repair");
    assert_eq!(timeline.world().ledger_report().map(|report| report.counts.lost), Some(1));
}

#[test]
fn brokers_that_are_down_or_never_start_are_counted_without_a_controller() {
    let story = "topic create pay --assignment 1:2:3 | run 1s | kill 101 3 | run 5s";
    let mut timeline = play(1, story);
    assert_value(&mut timeline, "under-replicated", 1, story);

    assert!(!succeeds(&mut timeline, "start 3"));
    assert_value(&mut timeline, "alive", 2, story);
}

fn run_live(cluster: &LiveCluster, lines: &str) {
    for line in lines.split(['\n', '|']).map(str::trim) {
        let limit = if line.starts_with("wait") { " --within 60s" } else { "" };
        execute_ok(cluster, &format!("{line}{limit}"));
    }
}

#[test]
fn live_brokers_answer_from_their_logs() {
    let folder = tempfile::tempdir().expect("a folder");
    let options = ClusterOptions { dedicated_controllers: Some(1), ..ClusterOptions::default() };
    let cluster = start_live_cluster(folder.path(), options);

    // The follower cannot raise its high watermark alone, and no console has seen the leader's.
    run_live(
        &cluster,
        "topic create pay --assignment 2:3 | topic create only --assignment 2
         produce pay --count 10 | group reset g pay --to latest --execute
         produce only --rate 100/s --count 20 | wait acked = 20 | produce pay --count 50
         kill 2 | expect lost = 0 | expect duplicated = 0
         wait leader pay-0 = 3 | wait lag g = 50 | expect lost = 0
         disk corrupt 2 --partition only-0",
    );
    assert!(execute_ok(&cluster, "expect lost > 0").starts_with("lost is "));

    run_live(&cluster, "wipe 2 | expect lost = 20 | expect lost-acks-all = 20 | start 2");
    assert!(execute_err(&cluster, "wait lost = 0 --within 200ms").contains("lost is 20"));
    cluster.shut_down();
}
