//! The outages on the timeline, compared with the acknowledgements that steady loads get.

use super::failure_tests::run_script;
use super::tests::run_script_in;
use crate::run::SimRun;
use crate::run::timeline::SimTimeline;
use crate::world::{NodeCounts, SimProcessState, wall_time};
use kafkarium_base::config::Timing;
use kafkarium_base::prng::Prng;
use kafkarium_base::time::Instant;
use kafkarium_command::parse_line;
use kafkarium_protocol::ids::BrokerId;
use std::ops::Range;

const DEDICATED: NodeCounts = NodeCounts { brokers: 3, dedicated_controllers: 1 };
/// The topics of a story with their replicas and `min.insync.replicas`. Each has one partition and
/// one load.
const TOPICS: [(&str, &str, u8); 4] =
    [("a", "1:2:3", 2), ("b", "2:3:1", 1), ("c", "3:1", 2), ("d", "2", 1)];
/// How often the acknowledgements are counted, in milliseconds.
const STEP_MS: u64 = 20;
/// The precision of both ends of an outage, in milliseconds: brokers report ten times a second,
/// and a line has tenths of a second.
const MARGIN_MS: u64 = 250;
/// A longer gap in the acknowledgements needs an outage, in milliseconds.
const GAP_MS: u64 = 1_000;
/// How long a producer takes to notice that a partition is back, in milliseconds.
const RETRY_MS: u64 = 1_500;

/// The texts of the outages on the timeline.
fn outage_lines(timeline: &SimTimeline) -> Vec<String> {
    let events = timeline.observer().clone().view(&Default::default()).timeline.events;
    let outages = events.into_iter().filter(|event| event.kind.name() == "writes_unavailable");
    outages.map(|event| event.text).collect()
}

/// The outages of a topic, in milliseconds of the cluster's time.
fn outages_of(timeline: &SimTimeline, topic: &str) -> Vec<Range<u64>> {
    let mut outages = Vec::new();
    for row in timeline.observer().event_log_json() {
        if row["kind"] != "writes_unavailable" || row["topic"] != topic {
            continue;
        }
        let (_, duration) = row["text"].as_str().and_then(|text| text.split_once(" for ")).unwrap();
        let duration = humantime::parse_duration(&duration.replace(' ', "")).expect("a duration");
        let end_ms = row["timestamp"].as_i64().unwrap().abs_diff(wall_time(Instant::ZERO).0);
        outages.push(end_ms - u64::try_from(duration.as_millis()).unwrap()..end_ms);
    }
    outages
}

/// What a load has got in a story. Times are in milliseconds.
#[derive(Default)]
struct LoadHistory {
    acked: u64,
    ack_times: Vec<u64>,
    /// Commands during which it has got acknowledgements, at unknown times.
    unobserved: Vec<Range<u64>>,
    leader: Option<BrokerId>,
    /// When a leader was replaced that still ran. The producer then waits for its own timeout.
    replaced_times: Vec<u64>,
}

/// Lets time pass, and notes the acknowledgements.
fn observe(timeline: &mut SimTimeline, loads: &mut [LoadHistory], duration_ms: u64) {
    for _ in 0..duration_ms / STEP_MS {
        timeline.run_to_time(timeline.now().plus_millis(STEP_MS));
        let world = timeline.world();
        let now_ms = timeline.now().as_millis();

        for (client, load) in world.own_clients().iter().zip(&mut *loads) {
            if std::mem::replace(&mut load.acked, client.acked) < client.acked {
                load.ack_times.push(now_ms);
            }

            let image = timeline.observer().metadata_image();
            let topic = image.topic_by_name(&client.topics[0]);
            let leader = topic.and_then(|topic| topic.partitions[&0].leader);
            let former = std::mem::replace(&mut load.leader, leader);
            let runs = |id| world.nodes[&id].power != SimProcessState::Off;
            if former != leader && former.is_some_and(runs) {
                load.replaced_times.push(now_ms);
            }
        }
    }
}

/// Plays faults that a seed chooses, and compares the outages with the acknowledgements. Returns
/// the number of outages, and adds the contradictions to `errors`.
fn check_story(seed: u64, errors: &mut Vec<String>) -> usize {
    let mut random = Prng::new(seed);
    let counts = NodeCounts { brokers: 3, dedicated_controllers: u8::from(seed.is_multiple_of(2)) };
    let mut timeline = SimTimeline::with_observer(SimRun::interactive(seed, counts));
    for (topic, replicas, min_isr) in TOPICS {
        let setup = format!(
            "topic create {topic} --assignment {replicas} --config min.insync.replicas={min_isr}
             produce {topic} --rate 20/s --acks all --name {topic}"
        );
        run_script_in(&mut timeline, &setup);
    }

    let mut loads: [LoadHistory; TOPICS.len()] = Default::default();
    let mut story = Vec::new();
    observe(&mut timeline, &mut loads, 1_000);
    for _ in 0..2 {
        for _ in 0..=random.next_below(2) {
            let broker = 1 + random.next_below(3);
            let next = broker % 3 + 1;
            let other = next % 3 + 1;
            let line = match random.next_below(6) {
                0 => format!("kill {broker}"),
                1 => format!("stop {broker}"),
                2 => format!("suspend {broker}"),
                3 => format!("link cut {broker} {next},{other}"),
                _ => format!("link cut {broker} {next}"),
            };

            // A command fails if its broker is down already. One that takes time hides the
            // acknowledgements meanwhile.
            story.push(format!("{} ms: {line}", timeline.now().as_millis()));
            execute_unobserved(&mut timeline, &mut loads, &line);
            observe(&mut timeline, &mut loads, 200 + random.next_below(3_000));
        }

        story.push(format!("{} ms: heal", timeline.now().as_millis()));
        execute_unobserved(&mut timeline, &mut loads, "heal");
        observe(&mut timeline, &mut loads, 5_000);
    }

    let mut count = 0;
    for ((topic, ..), load) in TOPICS.iter().zip(&loads) {
        let outages = outages_of(&timeline, topic);
        let context = format!("seed {seed}, {topic}, outages {outages:?}, {story:?}");
        count += outages.len();
        errors.extend(find_contradiction(load, &outages).map(|what| format!("{what}: {context}")));
    }
    count
}

/// Executes a command, and notes the time that it takes.
fn execute_unobserved(timeline: &mut SimTimeline, loads: &mut [LoadHistory], line: &str) {
    let from_ms = timeline.now().as_millis();
    timeline.execute(parse_line(line).expect("a command"));

    for (client, load) in timeline.world().own_clients().iter().zip(loads) {
        if std::mem::replace(&mut load.acked, client.acked) < client.acked {
            load.unobserved.push(from_ms..timeline.now().as_millis());
        }
    }
}

fn find_contradiction(load: &LoadHistory, outages: &[Range<u64>]) -> Option<String> {
    for outage in outages {
        let inside = outage.start + MARGIN_MS..outage.end - MARGIN_MS;
        if let Some(at_ms) = load.ack_times.iter().find(|at_ms| inside.contains(at_ms)) {
            return Some(format!("a write is acknowledged in an outage, at {at_ms}"));
        }
    }

    for &[start, end] in load.ack_times.array_windows().filter(|[start, end]| end - start > GAP_MS)
    {
        let gap = start..end;
        let overlap_ms =
            |other: &Range<u64>| other.end.min(gap.end).saturating_sub(other.start.max(gap.start));
        let outage_ms: u64 = outages.iter().chain(&load.unobserved).map(overlap_ms).sum();

        let is_explained = outage_ms > 0 && gap.end - gap.start <= outage_ms + RETRY_MS;
        let waits_at_former_leader = load.replaced_times.iter().any(|at_ms| gap.contains(at_ms));
        if !is_explained && !waits_at_former_leader {
            return Some(format!("no outage explains {gap:?}"));
        }
    }
    None
}

#[test]
#[ignore = "slow"]
fn outages_are_the_gaps_in_the_acknowledgements() {
    // In 2, 16 and 48, a record is committed between two cuts.
    let is_full = std::env::var_os("FULL_SWEEPS").is_some();
    let seeds = if is_full { Vec::from_iter(1..=60) } else { vec![1, 2, 3, 5, 16, 48] };
    let mut errors = Vec::new();
    let outages: usize = seeds.iter().map(|seed| check_story(*seed, &mut errors)).sum();
    assert!(errors.is_empty(), "{}", errors.join("\n"));
    assert!(outages > seeds.len(), "{outages}");
}

#[test]
fn an_outage_needs_no_client_and_shares_a_line_with_those_that_end_with_it() {
    let script = "topic create both --assignment 1:2:3 --config min.insync.replicas=2
        topic create single --assignment 2,2
        pass 1s
        kill 2
        pass 5s";
    let mut timeline = run_script(DEDICATED, Timing::Lab, script);
    let [line] = &outage_lines(&timeline)[..] else { panic!("{:?}", outage_lines(&timeline)) };
    assert!(line.starts_with("both-0 accepted no writes with acks=all for "), "{line}");

    run_script_in(&mut timeline, "start 2\npass 1s");
    let lines = outage_lines(&timeline);
    let [short, long] = &lines[..] else { panic!("{lines:?}") };
    assert_eq!(short, line);
    assert!(
        long.starts_with("2 partitions of single accepted no writes with acks=all for up to 5."),
        "{long}"
    );
}

#[test]
fn routine_work_slowness_and_an_idle_cut_are_no_outage() {
    let script = "topic create idle --assignment 1:2:3 --config min.insync.replicas=2
        link cut 1 2
        pass 2s
        heal
        topic create busy --assignment 2:3:1 --config min.insync.replicas=2
        produce busy --rate 20/s --acks all
        pass 1s
        restart 1 2 3
        elect preferred
        link delay 2 3 200ms
        pass 2s
        heal
        pass 1s";
    assert_eq!(outage_lines(&run_script(DEDICATED, Timing::Lab, script)), [""; 0]);
}

#[test]
fn a_leader_that_commits_without_the_controller_has_no_outage() {
    let script = "topic create single --assignment 2
        produce single --rate 20/s --acks all
        pass 1s
        link cut 2 101
        pass 3s
        heal
        pass 2s";
    let timeline = run_script(DEDICATED, Timing::Lab, script);
    let outages = outages_of(&timeline, "single");
    assert!(outages.iter().all(|outage| outage.end - outage.start < 2 * MARGIN_MS), "{outages:?}");
}
