//! The events that the observer derives: of findings, settings, partitions and deleted records.

use super::failure_tests::run_script;
use super::tests::run_script_in;
use crate::run::timeline::SimTimeline;
use crate::world::NodeCounts;
use kafkarium_base::config::Timing;
use kafkarium_view::{EventListRequest, ExplanationSubject, ViewRequest};

const THREE_BROKERS: NodeCounts = NodeCounts { brokers: 3, dedicated_controllers: 0 };

fn run(script: &str) -> SimTimeline {
    run_script(THREE_BROKERS, Timing::Lab, script)
}

/// The texts of the events that match a filter, the oldest first.
fn listed(timeline: &SimTimeline, filter: &str) -> Vec<String> {
    let filter = filter.to_owned();
    let event_list = Some(EventListRequest { filter, row_count: 100, ..Default::default() });
    let view = timeline.observer().clone().view(&ViewRequest { event_list, ..Default::default() });
    let rows = view.event_list.expect("it was requested").rows;
    rows.into_iter().rev().map(|event| event.text).collect()
}

#[test]
fn changes_of_settings_partitions_and_records_are_events_but_not_for_programs() {
    let timeline = run("topic create pay --partitions 2 --config retention.ms=7200000
        pass 1s
        config alter topic pay --set retention.ms=3600000 --set segment.ms=60000
        pass 1s
        config alter topic pay --delete segment.ms
        pass 1s
        config alter broker 1 --set ssl.keystore.password=hunter2
        pass 1s
        topic alter pay --partitions 3
        produce pay --count 30
        topic empty pay
        pass 1s");

    let expected = [
        "topic pay: retention.ms 7200000 → 3600000, segment.ms default → 60000",
        "topic pay: segment.ms 60000 → default",
        "broker 1: ssl.keystore.password default → [hidden]",
    ];
    assert_eq!(listed(&timeline, "config_changed →"), expected);
    assert_eq!(
        listed(&timeline, "topic_changed pay"),
        ["topic pay created, 2 partitions", "topic pay has 3 partitions, up from 2"]
    );
    assert_eq!(listed(&timeline, "records_deleted"), ["pay: records were deleted in 3 partitions"]);

    let stream = timeline.observer().events_after(0).events;
    let stream = String::from_iter(stream.iter().map(|event| event.json.to_string()));
    assert!(stream.contains("topic pay created"), "{stream}");
    assert!(!["retention", "up from", "deleted"].iter().any(|text| stream.contains(text)));
}

#[test]
fn retention_is_no_event() {
    let timeline =
        run("topic create logs --partitions 1 --config retention.ms=1000 --config segment.ms=500
        produce logs --rate 20/s
        wait log-start logs-0 > 0 --within 10m
        pass 1s");
    assert_eq!(listed(&timeline, "logs"), ["topic logs created, 1 partition"]);
}

#[test]
#[ignore = "slow"]
fn a_growing_lag_begins_and_ends_and_its_explanation_says_since_when() {
    let mut timeline = run("topic create pay --partitions 1
        produce pay --rate 50/s
        consume pay --group billing --name ann
        pass 20s");
    assert_eq!(listed(&timeline, "problem"), [] as [&str; 0]);

    run_script_in(&mut timeline, "consume slow ann 10/s\npass 60s");
    let [began] = &listed(&timeline, "problem")[..] else { panic!("{:?}", listed(&timeline, "")) };
    assert!(began.contains("billing"), "{began}");

    let explain = Some(ExplanationSubject::Group("billing".into()));
    let view = timeline.observer().clone().view(&ViewRequest { explain, ..Default::default() });
    let steps = view.explanation.expect("the group exists").steps;
    assert!(steps.iter().any(|step| step.text.starts_with("The problem was found ")), "{steps:?}");

    run_script_in(&mut timeline, "heal\npass 60s");
    let lines = listed(&timeline, "problem");
    let [_, ended] = &lines[..] else { panic!("{lines:?}") };
    assert!(ended.starts_with("ended after ") && ended.ends_with(began), "{ended}");
}

#[test]
#[ignore = "slow"]
fn a_finding_that_comes_and_goes_has_one_line() {
    let mut timeline = run("topic create pay --partitions 1
        produce pay --rate 50/s
        consume pay --group billing --name ann
        pass 20s");
    for _ in 0..2 {
        run_script_in(&mut timeline, "consume slow ann 10/s\npass 60s\nheal\npass 40s");
    }

    let lines = listed(&timeline, "problem");
    let [line] = &lines[..] else { panic!("{lines:?}") };
    assert!(line.starts_with("ended after ") && line.contains(", 2 times in "), "{line}");
}

#[test]
#[ignore = "slow"]
fn a_fault_with_an_event_of_its_own_gets_no_second_line() {
    let timeline = run("topic create pay --assignment 1:2:3
        produce pay --rate 20/s
        kill 3
        pass 10s
        start 3
        pass 5s
        disk slow 2 400ms
        pass 20s");
    assert_ne!(timeline.observer().findings(), []);
    assert_eq!(listed(&timeline, "problem"), [] as [&str; 0]);
}
