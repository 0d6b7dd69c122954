//! Tests that an interactive simulation forgets what its brokers have deleted.

use super::*;
use kafkarium_engine::controller::record::ConfigResource;

fn execute_line(sim: &mut InteractiveSim, line: &str) -> Reply {
    sim.execute(parse_line(line).expect("a command"))
}

fn execute_all(sim: &mut InteractiveSim, lines: &[&str]) {
    for line in lines {
        let reply = execute_line(sim, line);
        assert!(reply.is_success(), "{line}: {reply:?}");
    }
}

fn sim_after(lines: &[&str]) -> InteractiveSim {
    let mut sim = InteractiveSim::new(SimRun::interactive(3, 3), 3);
    execute_all(&mut sim, lines);
    sim
}

/// How many committed batches the rules keep.
fn history_len(sim: &mut InteractiveSim) -> usize {
    sim.timeline
        .run_mut()
        .checkers
        .committed_history()
        .partitions()
        .map(|(_, batches)| batches.len())
        .sum()
}

const SHORT_TOPIC: &str =
    "topic create orders --replicas 3 --config retention.ms=2000 --config segment.ms=500";

#[test]
#[ignore = "slow"]
fn the_rules_forget_deleted_records_also_while_a_broker_is_down() {
    let mut sim =
        sim_after(&[SHORT_TOPIC, "produce orders --rate 20/s", "run 3s", "kill 3", "run 30s"]);
    let kept = history_len(&mut sim);
    assert!((20..200).contains(&kept), "{kept} of more than 600 batches");
    execute_all(
        &mut sim,
        &[
            "run",
            "start 3",
            "run 3s",
            "kill 1",
            "run 3s",
            "run",
            "start 1",
            "topic delete orders",
            "run 11s",
        ],
    );
    assert_eq!((history_len(&mut sim), sim.timeline().first_violation()), (0, None));
}

#[test]
#[ignore = "slow"]
fn the_rules_forget_compacted_records() {
    let topic =
        "topic create prices --replicas 3 --config cleanup.policy=compact --config segment.ms=500";
    let mut sim =
        sim_after(&[topic, "produce prices --key a --rate 20/s", "run 20s", "kill 3", "run 8s"]);
    execute_all(&mut sim, &["run", "start 3", "run 5s"]);
    let kept = history_len(&mut sim);
    assert!(kept < 200, "{kept} of more than 600 batches");
    assert_eq!(sim.timeline().first_violation(), None);
}

#[test]
#[ignore = "slow"]
fn after_many_deletions_rewind_is_refused_with_the_earliest_time() {
    let mut sim = sim_after(&[SHORT_TOPIC, "produce orders --rate 4/s --size 100000", "run 75s"]);
    let limit = sim.timeline().rewind_limit().expect("checkpoints have expired").at;
    let now = sim.timeline().now();
    let hash = sim.timeline().world().trace.hash();
    assert!((60..70).contains(&now.duration_since(limit).as_secs()), "{limit} at {now}");
    let earliest = format!("rewind --to {}s", limit.as_millis() / 1_000 + 1);
    for line in ["rewind 70s", "rewind --to 1s", "step --back 9999999"] {
        let Reply::Failed { reason, .. } = execute_line(&mut sim, line) else {
            panic!("{line} is not refused")
        };
        assert_eq!(sim.timeline().now(), now);
        assert!(reason.ends_with(&format!("`{earliest}`")), "{reason}");
    }
    execute_all(&mut sim, &[&earliest, "rewind --end"]);
    assert_eq!(sim.timeline().world().trace.hash(), hash);
}

#[test]
#[ignore = "slow"]
fn the_topics_of_the_demo_and_of_its_offsets_stay_short() {
    let sim = sim_after(&["demo", "run 3s"]);
    let image = sim.timeline().world().newest_image().expect("metadata");
    let config = |topic: &str, key: &str| {
        image.configs[&ConfigResource::Topic(topic.to_owned())][key].clone()
    };
    assert_eq!(config("clicks", "retention.ms"), "90000");
    assert_eq!(config("__consumer_offsets", "segment.bytes"), "262144");
}
